//! Session cases: a producer or a consumer works for a while, and the cluster fails or changes meanwhile.
//!
//! A case is a [`Plan`]. [`run`] plays it against the model and returns a [`Record`], and [`judge`] compares what the
//! client told its application with what the cluster holds. See docs/maintainers/judging.md.

// An id is `session-WORK-TROUBLE`. In each kind of work, the client:
//
// - `producer`, `idempotent`, `login`: sends several batches without waiting: with its defaults, with idempotence, or
//   after a login.
// - `commit`, `abort`, `offsets`: ends transactions, also with a group's offsets.
// - `copy`, `new-copy`: commits offsets in transactions for a member of a classic or a KIP-848 group (KIP-447).
// - `consumer`: reads assigned partitions.
// - `group`: reads and commits in a classic group.
// - `new-group`, `new-member`: does that in a KIP-848 group. The trouble comes as it joins, or later.
//
// The troubles:
//
// - none: The work runs at each version of its API.
// - the name of an error: A request gets this error. `vectors/client-errors.toml` has Apache Kafka's errors for each
//   request, and what the client has to do. Each request also gets -1 and `error-999`, which no release has.
// - `...-lasting`, `...-once`: The error has another duration than usual.
// - `retries-...`: A retriable error comes once. The client may report it, but only passes if it retries.
// - `late`, `unanswered`, `closed`: The response comes after 1.2 s or never, or the connection closes.
// - `...-applied`: The same, after the broker has applied the request.
// - `...-on-retry`: The request is applied, its connection closes, and its retry gets the error.
// - `late-at-close`: The application closes a consumer while a response of its first join is late.
// - `denied-then-late`: A request of a transaction is denied, and the next is answered late.
// - `expiry-...`: Writes fail until the producer gives up on their records, in all partitions or in one. New records
//   follow.
// - `leaders-move`, `coordinators-move`, `node-stops`, `leaderless`: Roles move between the nodes, or a partition has
//   no leader.
// - `nodes-return-elsewhere`: Two nodes restart at other ports, and the client sees nothing of their outage.
// - `replica-...`: The follower that the consumer reads from (KIP-392) falls behind, is removed, or stops.
// - `evicted`, `pending-offset`: The group drops the member of a transaction, or an open transaction holds a new
//   member's offset.
// - `overrun`: The application does not poll for 7.5 s, although its maximum poll interval is 6 s.
// - `leaderless-while-busy`: One partition has no leader for 9 s, while records keep arriving in the other.
// - `new-partition`, `topic-created-again`, `log-truncated`, `offset-out-of-range`, `overtaken`, `...-in-next-epoch`:
//   The topic changes.
// - `new-partition-late`: The member joins again for a new partition, and a response of that rebalance is late.
// - `plain-closed`, `...-expires`: A connection closes after its login, or a login lasts one second.
// - `second-member`, `idle-member`: A second member joins and leaves.
//
// Further parts of an id:
//
// - `in-CALL`: The trouble strikes during this call, and an error response takes 2 s. The calls are `finish`,
//   `unflushed-end`, `seek`, `pause`, `close`, `position`, `committed` or `end-offset`. With `early`, the application
//   looks up an offset while the new member's own request for it is still unanswered.
// - `with-SETTING`: The client has `batching`, `gzip`, `auto-commit`, a `pattern`, a `rack`, or `slow-polls`. Settings
//   that fit the same work are also tested in pairs.
// - `tv2`: The cluster has transaction version 2 (KIP-890), as Kafka 4 does by default. The other cases have version 1.
//   A client that stays with version 1 is `unsupported` here.
//
// How long an error lasts, without a suffix and with one:
//
// - One that the client must report, such as a failed authorization: It lasts until the client reports it. `-once`: it
//   comes once.
// - One that the client must resolve itself, for example by joining again: It comes once. `-lasting`: it comes three
//   times.
// - -1 (UNKNOWN_SERVER_ERROR), except in LeaveGroup: It comes once. `-lasting`: it lasts until the client reports it.
// - Any other: It comes once. `-lasting`: it lasts 1.5 s.

mod backoffs;
mod batches;
mod calls;
mod changes;
mod damage;
mod dialects;
mod errors;
mod fault;
mod faults;
mod freedoms;
mod hash;
mod judge;
mod lasting;
mod lint;
mod meetings;
mod offers;
mod orders;
mod outages;
mod part;
mod partial;
mod partitioner;
mod plan;
mod reading;
mod record;
mod releases;
mod run;
mod sample;
mod schedule;
pub mod search;
mod settings;
mod shapes;
mod step;
#[cfg(test)]
mod tests;
mod transactions;
mod troubles;
mod versions;
mod warm_up;
mod watch;
pub mod witness;
mod workloads;
mod works;
pub mod written;

use std::sync::LazyLock;

use cases::kebab;
use codec::{ApiVersion, Protocol, VersionRange};

pub use self::errors::FILE;
use self::fault::{Effect, Fault, Lasts};
pub use self::judge::judge;
pub use self::plan::Work;
use self::plan::{Plan, Step};
pub use self::run::{Abilities, run, run_patiently};
pub use self::sample::outside_of_sample;
pub use self::warm_up::warm_up;
pub use self::written::{is_session, load};
use crate::server::model;
use base::case::file::Head;
use base::pattern::Patterns;
use base::peer::session::Feature;
use base::rows::{Basis, Level, Origin, Role};

/// The start of each id, by which users select sessions.
const PREFIX: &str = "session-";

const HARM: &str =
    "An application loses, repeats or reorders records, or acts on a transaction that did not end as it was told.";

/// A session case, covering a range of versions. The broker offers no version of its API above that of the check.
#[derive(Clone, Debug)]
pub struct SessionCase {
    pub head: Head,
    pub plan: Plan,
    /// The transaction version, if its trouble exists in only one.
    only_transactions: Option<u8>,
    /// The covering sample has one case of each family for each kind of work.
    family: Option<String>,
}

impl AsRef<Head> for SessionCase {
    fn as_ref(&self) -> &Head {
        &self.head
    }
}

/// What a case is about.
struct About<'a> {
    api: &'a str,
    /// The lowest version, if the case also runs below the one in `vectors/client-errors.toml`.
    since: Option<i16>,
    cite: &'a str,
}

impl<'a> About<'a> {
    const fn new(api: &'a str, cite: &'a str) -> About<'a> {
        About { api, since: None, cite }
    }

    /// Returns a `must`. The judge lowers the level of a deviation that only costs time.
    fn case(&self, (work, trouble): (&str, &str), requires: String, plan: Plan) -> SessionCase {
        let version = errors::request(self.api).version;
        let head = Head {
            role: Role::Client,
            file: FILE.to_owned(),
            slug: format!("{PREFIX}{}", joined(work, trouble)),
            origin: Origin::Session { work: work.into(), trouble: trouble.into() },
            api: self.api.to_owned(),
            versions: VersionRange::new(ApiVersion(self.since.unwrap_or(version)), ApiVersion(version)),
            level: Level::Must,
            cite: vec![self.cite.to_owned()],
            basis: Some(Basis::Harm(HARM.to_owned())),
            requires,
            sends: String::new(),
        };
        SessionCase::new(head, plan)
    }
}

/// Joins two parts of a name, of which one may be empty.
fn joined(first: &str, second: &str) -> String {
    format!("{first}-{second}").trim_matches('-').to_owned()
}

impl SessionCase {
    fn new(head: Head, plan: Plan) -> SessionCase {
        SessionCase { head, plan, only_transactions: None, family: None }
    }

    /// The last step in making a case, and the slowest.
    fn hashed(self) -> SessionCase {
        SessionCase { head: Head { sends: hash::of(&self.plan), ..self.head }, ..self }
    }

    /// The case at each of its versions.
    pub fn checks(&self) -> impl Iterator<Item = (&SessionCase, ApiVersion)> {
        self.head.versions.iter().map(move |version| (self, version))
    }

    /// Returns the same case under one more condition, which `plan` has.
    fn varied(&self, slug: &str, condition: &str, plan: Plan) -> SessionCase {
        let mut origin = self.head.origin.clone();
        if let Origin::Session { trouble, .. } = &mut origin {
            *trouble = joined(trouble, slug).into();
        }
        let head = Head {
            slug: joined(&self.head.slug, slug),
            origin,
            requires: format!("{}, with {condition}.", self.head.requires.trim_end_matches('.')),
            ..self.head.clone()
        };
        SessionCase {
            only_transactions: self.only_transactions,
            family: self.family.clone(),
            ..SessionCase::new(head, plan)
        }
    }

    fn of_family(self, family: &str) -> SessionCase {
        SessionCase { family: Some(family.to_owned()), ..self }
    }

    /// Gives it a family of its own, so that the covering sample has it.
    fn always(self) -> SessionCase {
        SessionCase { family: Some(self.head.slug.clone()), ..self }
    }

    /// `None` keeps the library's default.
    fn with_assignor(self, assignor: Option<Feature>) -> SessionCase {
        let Some(assignor) = assignor else { return self };
        let name = assignor.name().replace('_', "-");
        self.varied(&format!("with-{name}"), &format!("the assignor {name}"), self.plan.clone().with_assignor(assignor))
    }

    fn at_level(self, level: Level) -> SessionCase {
        SessionCase { head: Head { level, basis: None, ..self.head }, ..self }
    }

    /// A sort key by which the cases that are most likely to wait for a timeout come first.
    pub fn turn(&self) -> impl Ord + use<> {
        use Step::{Change, Join, Overtake, Share, Stay, Subscribe, Transact};
        let Plan { faults, steps, log, is_about_version, .. } = &self.plan;
        let has = |is_it: fn(&Step) -> bool| steps.iter().any(is_it);
        let joins = has(|step| matches!(step, Subscribe(_) | Join(_)));
        // A stalled client may spin. Such stalls waste the least CPU time if they overlap.
        let is_long = |fault: &Fault| {
            let lasts = matches!(fault.lasts, Lasts::Millis(_) | Lasts::UntilReported) && !fault.lasts.is_brief();
            lasts || joins && fault.effect == Effect::Never
        };
        let closes_in_outage = self.plan.changes().any(|change| change == model::Change::StopAll);
        let is_first = closes_in_outage || faults.iter().any(is_long) || log.iter().any(shapes::is_rare);
        let is_slow = self.has_traffic()
            || faults.iter().any(Fault::is_slow)
            || has(|step| matches!(step, Stay(_) | Change(_) | Overtake(_) | Share | Transact(_)));
        (!is_first, !is_slow, !is_slow && !joins, !is_slow && *is_about_version)
    }
}

/// The generated cases. `Cases::sessions` also has the written ones.
pub fn all() -> &'static [SessionCase] {
    static ALL: LazyLock<Vec<SessionCase>> = LazyLock::new(|| generate(definitions::bundled()));
    &ALL
}

/// At least the generated cases whose ids match.
pub fn like(patterns: &Patterns) -> &'static [SessionCase] {
    let may_match = |request: &errors::Request| patterns.may_match(&format!("client/{}/", kebab(&request.api)));
    if patterns.takes_all("client/") {
        return all();
    } else if !patterns.may_match("client/") || !errors::table().iter().any(may_match) {
        return &[];
    }
    let matches = |case: &SessionCase| case.checks().any(|(_, version)| patterns.matches(&case.head.id(version)));
    // A command selects its cases once, and needs them until it exits.
    Vec::from_iter(unhashed(definitions::bundled()).into_iter().filter(matches).map(SessionCase::hashed)).leak()
}

pub fn generate(protocol: &Protocol) -> Vec<SessionCase> {
    unhashed(protocol).into_iter().map(SessionCase::hashed).collect()
}

fn unhashed(protocol: &Protocol) -> Vec<SessionCase> {
    let all = [
        works::cases(),
        faults::cases(),
        changes::cases(),
        shapes::cases(),
        vec![partitioner::case()],
        calls::cases(),
        settings::cases(),
        workloads::cases(),
        orders::cases(),
        batches::cases(),
        backoffs::cases(),
        outages::cases(),
        releases::cases(),
        reading::cases(),
        partial::cases(),
        meetings::cases(),
        lasting::cases(),
        dialects::cases(),
    ];
    let all = Vec::from_iter(all.into_iter().flatten());
    let freedoms = freedoms::cases(&all);
    let mut all = Vec::from_iter(all.into_iter().chain(freedoms).flat_map(transactions::in_each_version));
    let later = Vec::from_iter(all.iter().filter_map(|case| versions::at_later_versions(protocol, case)));
    all.extend(later);
    all
}

/// Each generated case at each of its versions.
pub fn checks() -> impl Iterator<Item = (&'static SessionCase, ApiVersion)> {
    all().iter().flat_map(SessionCase::checks)
}
