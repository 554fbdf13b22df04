//! Generated sequences of requests, for `diff-brokers --sequences`. A sequence is a broker case without expectations.
//! This module makes sequences and compares their responses, and `live` plays them.

// The kinds of sequence, and their steps:
//
// - logs: Write, also with several requests in flight; roll segments, delete records, compact, fetch with and without a
//   session, search by time.
// - transactions: Idempotent writes, their retries and pipelines, both transaction protocols, offsets in transactions,
//   fencing.
// - groups: Join, sync, leave and come back, as dynamic and static members of classic groups; commit, also after a
//   rebalance; list and delete.
// - administration: Create, grow and delete topics, sometimes with `validateOnly`; change any config of a topic or a
//   group in configs.toml; create, list and delete ACLs.
// - consumers: Join, subscribe, release, claim and leave in KIP-848 groups with the assignor `range`, beside classic
//   members.
// - queues: Join a share group, acquire, acknowledge, close the session, move and delete the group's offset.
// - guest: Grant and revoke rights of a second user, who tries the requests of all other kinds.
//
// - Three sequences in four start with three filled partitions, and every fourth request about partitions names them
//   all.
// - About every third action also sends a variant of its request with one field changed: a field of the request, or of
//   its batch header. Where hostile requests are allowed, that may be a boundary value.
// - After every third action that changes a log or an offset, the next step reads it.
// - Some batches have 200 records or 300 kB, and some writes come in a burst of nine with `Acks` 0.
// - The suite remembers each sequence that reached a new shape or a new pair of shapes in one request. A shape is the
//   size class of a field, the state, or the error codes. Half of the later sequences reuse the start of one of these.
//   So a seed does not repeat a run exactly.
// - Fields that could reach other users' data keep their values: replica ids, session ids, resource types and names,
//   and principals.
// - Hostile requests go only to two brokers that the suite started: a wrong CRC, an undefined enum value, or offsets
//   outside their transaction.
// - Sequences compact only if both brokers have `log.cleaner.backoff.ms` at 500 or less.
// - KIP-848 groups need `group.consumer.assignment.interval.ms=0` on a broker that has this config. On a broker that
//   you run, the guest's sequences need `--guest`.
// - Only brokers that the suite started get configs of groups, because those would outlive a killed run.
// - No sequence sets a quota or a config of a node, because that would affect the sequences that run in parallel. None
//   uses streams groups.
//
// The suite deletes the topics, groups and ACLs. Transactional ids stay until the broker expires them.
//
// Brokers that the suite starts keep their files in `/dev/shm` if there is room: 2 GiB plus 256 KiB for each sequence,
// and at most half of the available memory. Set `TMPDIR` to choose another folder. The next run removes the files of a
// killed one.
//
// Every field counts, and for a Fetch with a long wait also whether it returns at once. These may differ:
//
// - Ids of topics, producers, members and sessions: The suite compares where an id first appeared, not its value. So it
//   is a difference if only one broker hands out an id twice.
// - Nodes, ports, partitions of internal topics, the broker's clock, error messages: Only their kind is compared, or
//   nothing.
// - Assignments and epochs in share groups: Not compared.
// - Listings: Entries of other users are left out.
// - Results beside an error, such as offsets: Not compared.
// - The number of batches in a Fetch response: Any number from one up, unless the request has a tight limit.
// - Batches that compaction has emptied: A broker may keep or drop them.
//
// A sequence ends when a write gets different error codes, because the states then differ.
//
// From a difference to a case:
//
// 1. The sequence runs again on new resources, with 300 ms after each change. That rules out most races.
// 2. The suite removes steps, configs and variations while the difference stays.
// 3. The result runs twice more, with 300 ms and with 1 s after each change. No other sequence starts during a run with
//   such pauses, so that load cannot delay the change.
// 4. The suite saves a case if the first broker passes it and the second does not. Otherwise it only prints the
//   difference.
//
// The suite reports at most three causes for each response field. It skips a sequence that differs in the same field as
// a reported one, and has each API, varied field and config of that one.
//
// If a broker that the suite started stops serving, the suite restarts it, finds and shrinks the sequence, and goes on
// without it. That sequence is not saved: see SECURITY.md.
//
// Limits:
//
// - The generator was tuned on the faulty brokers of `fake broker`, so expect it to find a lower share of other faults.
// - About half of the missed faults need a second user, a quota, a cluster or malformed bytes.
// - Between two releases of Apache Kafka, a new seed may show an effect of a known change that `releases.toml` does not
//   list yet.
// - An entry of `releases.toml` matches by field and error code, so it can hide another difference there.
//
// Our server leaves out some faults of Apache Kafka on purpose. For example, it answers an AlterConfigs request that names
// a resource twice.

mod admin;
mod configs;
mod consumers;
mod groups;
mod guest;
mod logs;
mod operators;
mod queues;
pub(super) mod saved;
mod scene;
pub(super) mod shapes;
mod shrink;
#[cfg(test)]
mod tests;
mod transactions;
mod twist;
pub(super) mod view;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use codec::{ApiVersion, Protocol, VersionRange};
use messages::owned::{ApiVersionsRequest, ConsumerGroupHeartbeatRequest, Request as _, ShareGroupHeartbeatRequest};
use serde_json::Value as Json;

use self::scene::{Acts, Scene};
use crate::Case;
use crate::case::source::{Given, NamedVersion, Source, StepSource};
use crate::case::template::texts_in;
use base::case::file::HeadSource;
use base::rows::{Level, Origin};

/// A sequence ends with the act that reaches this number of steps.
const STEPS: usize = 40;
/// How long a broker may take to answer a step, in milliseconds. A join may wait three seconds for other members.
pub(super) const DEADLINE_MS: u64 = 5000;
/// The `MaxWaitMs` of a Fetch whose time is compared, and the time until which its response comes "at once".
const LONG_WAIT_MS: u64 = 1000;
pub(super) const AT_ONCE_MS: u64 = 600;
/// How long a broker may pause between two runs of its log cleaner, if sequences are to compact.
pub(super) const CLEANER: (&str, u64) = ("log.cleaner.backoff.ms", 500);

/// With another value than 0, what a heartbeat gets depends on the clock.
pub(super) const ASSIGNMENT_INTERVAL: &str = "group.consumer.assignment.interval.ms";
/// The number of the guest's connection. Connection 1 is for requests that block.
pub(super) const GUEST: usize = 2;

/// What both brokers offer.
#[derive(Clone, Debug, Default)]
pub struct Common {
    /// The versions of each API.
    pub versions: BTreeMap<String, VersionRange>,
    /// Whether both clean their logs within [`CLEANER`].
    pub compacts: bool,
    /// Whether a batch may contradict itself, and an enum may have an undefined value.
    pub may_be_hostile: bool,
    /// Whether both have a user without rights.
    pub has_guest: bool,
    /// Whether the suite has started both. The configs of a group would outlive a killed run.
    pub are_ours: bool,
    /// The releases of those that are Apache Kafka.
    pub releases: Vec<String>,
}

/// One request of a sequence. Strings of its body may contain variables.
#[derive(Clone, Debug, Default)]
pub struct Move {
    pub api: &'static str,
    pub version: i16,
    pub body: Json,
    /// The variables that its response sets, each with its path.
    pub keep: Vec<(String, &'static str)>,
    /// What is unusual about it, such as the field that was varied. Empty if nothing is.
    pub oddity: String,
    /// The body before a field was varied.
    pub plain: Option<Json>,
    /// A summary of the state that it is meant to meet.
    pub state: u8,
    pub timing: Timing,
    /// Whether the guest sends it.
    pub is_of_guest: bool,
    /// Whether varying it would make later responses depend on the clock.
    is_fixed: bool,
}

/// When a request is answered, and when it takes effect.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Timing {
    #[default]
    Plain,
    /// It may take effect shortly after its response.
    Lags,
    /// It takes effect when the log cleaner runs next.
    Compacts,
    /// It has no response.
    Unanswered,
    /// It has no response, and the next request follows at once.
    InBurst,
    /// Its response may wait for the next request, so it has a connection of its own.
    Blocks,
    /// The next request follows on its connection before the response is read.
    Pipelined,
    /// Whether its response comes at once is compared too.
    MayWait,
}

impl Move {
    /// Names the kind of step.
    pub fn label(&self) -> String {
        format!("{} {}", self.api, self.oddity).trim_end().to_owned()
    }

    /// The pause before the next request, if brokers are given `pace_ms` for a change to take effect.
    pub fn pause_ms(&self, pace_ms: u64) -> u64 {
        match self.timing {
            Timing::Plain | Timing::InBurst | Timing::Pipelined | Timing::MayWait => 0,
            Timing::Lags | Timing::Unanswered | Timing::Blocks => pace_ms,
            Timing::Compacts => 2 * (CLEANER.1 + pace_ms),
        }
    }

    pub(super) fn is_unanswered(&self) -> bool {
        matches!(self.timing, Timing::Unanswered | Timing::InBurst)
    }

    /// Whether the next request is sent before its response is read.
    fn is_open(&self) -> bool {
        matches!(self.timing, Timing::Blocks | Timing::Pipelined)
    }

    fn uses(&self, variable: &str) -> bool {
        texts_in(&self.body).iter().any(|text| text.strip_prefix('$') == Some(variable))
    }

    /// The step of a case.
    fn to_step(&self) -> StepSource {
        let connection = if self.is_of_guest { GUEST } else { usize::from(self.timing == Timing::Blocks) };
        StepSource {
            api: Some(self.api.to_owned()),
            version: Some(NamedVersion::Exact(ApiVersion(self.version))),
            connection: (connection > 0).then_some(connection),
            send: self.body.clone(),
            pipelined: self.is_open(),
            keep: self.keep.iter().map(|(name, path)| (name.clone(), (*path).to_owned())).collect(),
            ..StepSource::default()
        }
    }
}

/// Requests on a new scratch topic, and on groups and transactions of their own.
#[derive(Clone, Debug, Default)]
pub struct Sequence {
    /// The configs of `$topic`.
    pub configs: BTreeMap<String, String>,
    pub moves: Vec<Move>,
}

impl Sequence {
    /// Generates a sequence. The first seed chooses the topic and the kinds of act, and each further seed one act. So two
    /// lists of seeds with the same start give sequences with the same start. Also returns the number of seeds used.
    pub fn generate(protocol: &Protocol, common: &Common, seeds: &[u64]) -> (Sequence, usize) {
        let mut scene = Scene::new(protocol, common, seeds[0]);
        let configs = logs::configs(&mut scene);
        // Leaving out whole families lets the others go deeper.
        let offered = common.families();
        let families = Vec::from_iter((0..=scene.choose(3)).map(|_| scene.pick(&offered)));
        let acts = scene::weighted(families.into_iter().flatten().chain(logs::ALWAYS));
        if !scene.one_in(4) {
            scene.act(seeds[0], &[operators::fill]);
        }
        let mut used = 1;
        while used < seeds.len() && scene.moves.len() < STEPS && !scene.is_over {
            let first = scene.moves.len();
            scene.act(seeds[used], &acts);
            twist::twist(&mut scene, first);
            if !scene.is_over && scene.one_in(3) {
                operators::probe(&mut scene, first);
            }
            used += 1;
        }
        (Sequence { configs, moves: scene.moves }, used)
    }

    /// The kinds of its steps, and the names of its configs.
    pub fn labels(&self) -> BTreeSet<String> {
        self.moves.iter().map(Move::label).chain(self.configs.keys().cloned()).collect()
    }

    /// Returns the start that ends with this step. A blocked request keeps the one that releases it.
    pub fn up_to(&self, last: usize) -> Sequence {
        Sequence { configs: self.configs.clone(), moves: self.moves[..self.sent_with(last).end].to_vec() }
    }

    /// This step, and those that are sent before its response is read.
    pub fn sent_with(&self, first: usize) -> Range<usize> {
        let open = self.moves[first..].iter().take_while(|one| one.is_open()).count();
        first..self.moves.len().min(first + open + 1)
    }

    /// The requests that remove what it may have created, apart from `$topic`.
    fn cleanup(&self, protocol: &Protocol, common: &Common) -> Vec<Move> {
        let mut scene = Scene::new(protocol, common, 0);
        for clean_up in [
            guest::clean_up,
            logs::clean_up,
            transactions::clean_up,
            consumers::clean_up,
            queues::clean_up,
            groups::clean_up,
            configs::clean_up,
            admin::clean_up,
        ] {
            clean_up(&mut scene, self);
        }
        scene.moves
    }

    /// Whether a step contains this text.
    fn names(&self, text: &str) -> bool {
        self.moves.iter().any(|one| texts_in(&one.body).contains(&text))
    }

    fn sends(&self, api: &str) -> bool {
        self.moves.iter().any(|one| one.api == api)
    }

    /// The variables that hold this kind of value.
    fn variables(&self, kind: &str) -> Vec<String> {
        let names = self.moves.iter().flat_map(|one| &one.keep).map(|(name, _)| format!("${name}"));
        names.filter(|name| scene::kind_of(name) == Some(kind)).collect()
    }

    /// A case about `api` with its steps, which expect nothing.
    fn source(&self, protocol: &Protocol, common: &Common, api: &str, head: HeadSource) -> Source {
        let has_guest = self.names(guest::PRINCIPAL) || self.moves.iter().any(|one| one.is_of_guest);
        let given = Given {
            topic: Some(self.configs.clone()),
            group: groups::NAMES.iter().any(|name| self.names(name)),
            transaction: transactions::NAMES.iter().any(|name| self.names(name)),
            guest: has_guest.then_some(GUEST),
            ..Given::default()
        };
        Source {
            api: api.to_owned(),
            origin: Origin::Own,
            head: HeadSource { level: Level::Observed, ..head },
            given: Some(given),
            steps: self.moves.iter().map(Move::to_step).collect(),
            finally: Some(self.cleanup(protocol, common).iter().map(Move::to_step).collect()),
            ..Source::default()
        }
    }

    /// The case that plays it. The scratch names follow from `number`.
    pub fn case(&self, protocol: &Protocol, common: &Common, number: u64) -> anyhow::Result<Case> {
        let head =
            HeadSource { id: format!("sequence-{number}"), versions: VERSION.to_string(), ..HeadSource::default() };
        self.source(protocol, common, ApiVersionsRequest::API, head).load(protocol).map_err(anyhow::Error::msg)
    }
}

impl Common {
    /// The families of acts that both brokers allow.
    fn families(&self) -> Vec<Acts> {
        let has = |api: &str| self.versions.get(api).is_some_and(|versions| !versions.is_none());
        let mut families = vec![logs::ACTS, transactions::ACTS, groups::ACTS, admin::ACTS];
        families.extend(has(ConsumerGroupHeartbeatRequest::API).then_some(consumers::ACTS));
        families.extend(has(ShareGroupHeartbeatRequest::API).then_some(queues::ACTS));
        families.extend(self.has_guest.then_some(guest::ACTS));
        families
    }

    /// That of two brokers which offer everything.
    fn all(protocol: &Protocol) -> Common {
        let requests = protocol.messages().filter(|spec| spec.kind == codec::MessageKind::Request);
        let versions = requests.map(|spec| (spec.api_name().to_owned(), spec.valid_versions)).collect();
        Common { versions, compacts: true, may_be_hostile: true, has_guest: true, are_ours: true, releases: Vec::new() }
    }
}

/// Generates this many sequences for brokers that offer everything.
fn samples(protocol: &Protocol, count: u64) -> impl Iterator<Item = Sequence> {
    let common = Common::all(protocol);
    (0..count)
        .map(move |number| Sequence::generate(protocol, &common, &Vec::from_iter(number << 8..(number + 1) << 8)).0)
}

/// The APIs that sequences send.
pub fn apis(protocol: &Protocol) -> BTreeSet<&'static str> {
    samples(protocol, 300).flat_map(|sequence| sequence.moves).map(|one| one.api).collect()
}

/// The version at which [`Sequence::case`] runs.
pub(super) const VERSION: ApiVersion = ApiVersion(0);
