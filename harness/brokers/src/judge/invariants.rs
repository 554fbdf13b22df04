//! Judges each response against its request and against the earlier traffic, whatever a case expects. It does no I/O and
//! has no clock. `vectors/invariants.toml` lists the rules, and docs/maintainers/judging.md explains them.

// What the invariants do not hold against a broker:
//
// - Nothing is judged in a case whose input no correct client sends.
// - A step with `within_ms` may show an earlier state, such as an end of the log before the last write.
// - Records may go if a request deletes them, or if their topic has retention or compaction.
// - A broker may skip offsets, omit a leader epoch, and return null for empty metadata.
// - The rules about a topic apply only if the suite has created it with CreateTopics.
// - The high watermark or the last stable offset of one response may lag behind a concurrent write, as on Apache Kafka.
//   The next fetch from that node must show the new end. This rule leaves out consumers with a rack, because a follower
//   may be behind.
// - Apache Kafka reads some fields of a response at different moments, such as the leaders and the live nodes. So in
//   `proxy`, `stress` and a case about a cluster, two fields that disagree count only if the node's next response to
//   that API shows the same.
// - A quota may hit any response first. The throttle time of an error is needless only if the broker serves the next
//   request on that connection at once, and does not throttle it. That rule leaves out the APIs with a quota of bytes
//   or partitions.
// - A broker serves the requests of a connection one at a time, so the wait of a fetch begins after the previous
//   response. Only the node that has acknowledged a write must wake its fetches, and only on a connection that no quota
//   holds up.
// - One late fetch is a violation only if it is 3 seconds late. Otherwise it takes three fetches that are 200 ms late
//   and return exactly at `MaxWaitMs`. These must outnumber the late fetches that return at other times, which point to
//   a slow broker or a busy machine.

mod commits;
mod doubts;
mod early;
mod ends;
mod fields;
mod generations;
mod known_code;
mod like_kafka;
mod log;
mod one_value;
mod pace;
mod reads;
mod results;
mod rules;
mod shares;
#[cfg(test)]
mod tests;
mod timing;
mod topics;
mod transactions;
mod watcher;

use std::net::SocketAddr;

use codec::{MessageKind, Protocol};
use records::{Budget, OwnedBatch};

use self::commits::Commits;
use self::doubts::Doubts;
pub(crate) use self::early::Early;
use self::ends::Ends;
use self::generations::Generations;
pub(crate) use self::known_code::unlisted;
pub use self::like_kafka::HARMS_CLIENTS;
pub(crate) use self::like_kafka::harm_of;
use self::pace::Pace;
pub(crate) use self::rules::Rule;
pub use self::rules::is_must;
use self::shares::Shares;
use self::timing::Timing;
use self::topics::Topics;
use self::transactions::Transactions;
pub use self::watcher::{Watcher, noting_violations};
use crate::message::{Answer, Request};
use crate::partition_fields::{PARTITION_INDEXES, PARTITION_LISTS, TOPIC_LISTS, TOPIC_NAMES};
use base::case::expect::Datum;
use base::rows::Kind;

/// What a client stores with an offset, or tells the leader of its group.
const METADATA_FIELD: &str = "Metadata";

/// Microseconds since any start.
pub(crate) type Micros = u64;

/// The address of the node that answers. `None` if that is always the node under test.
pub type Node = Option<SocketAddr>;

/// The connection of a write that a broker has no reason to refuse, so that it stores it also with `Acks` 0.
pub(crate) type Queue = Option<usize>;

/// A message with more values is not judged, because a faulty peer may send millions.
const MOST_VALUES: usize = 200_000;

/// How much of a broker's traffic the checker gets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scope {
    /// Each request about the topics that it sees created, and about its groups and producers. One node answers them.
    Whole,
    /// Any part. Only the rules about one exchange and about time apply.
    Part,
}

/// A response that breaks a rule.
#[derive(Clone, Debug)]
pub struct Violation {
    pub rule: &'static Rule,
    /// The kind of its symptom, if the judge of a step finds it.
    pub kind: Kind,
    /// The name of the wrong field.
    pub field: String,
    /// What is wrong, without the content of records.
    pub what: String,
    /// Whether a broker that is only behind would answer so too.
    pub may_be_lag: bool,
    /// When the request was sent, if the wrong response is an earlier one than that which proves it.
    pub of_earlier_request: Option<Micros>,
}

impl Violation {
    fn new(rule: &str, field: &str, what: String) -> Violation {
        Violation {
            rule: Rule::named(rule),
            kind: Kind::BrokenInvariant,
            field: field.to_owned(),
            what,
            may_be_lag: false,
            of_earlier_request: None,
        }
    }
}

/// How a request reached its broker.
#[derive(Clone, Copy, Debug, Default)]
pub struct Way {
    pub node: Node,
    /// The number of its connection, if the checker gets the other exchanges of that connection too.
    pub connection: Option<usize>,
    /// When the previous response on the connection arrived. A broker serves a connection's requests one at a time.
    pub previous_response: Micros,
    /// Whether the connection has had a request without a response. A quota mutes such a connection without notice.
    pub may_be_muted: bool,
}

/// What one response shows.
#[derive(Default)]
pub struct Found {
    /// The worst comes first.
    pub violations: Vec<Violation>,
    /// The limit of the checker that kept it from applying all rules.
    pub limit: Option<&'static str>,
    /// Each way in which it is unlike Apache Kafka's, harmful or not.
    pub unlike_kafka: Vec<contract::Found>,
    doubts: Vec<Violation>,
}

impl Found {
    fn add(&mut self, rule: &str, field: &str, what: String) {
        self.add_unless_lag(false, rule, field, what);
    }

    fn add_unless_lag(&mut self, may_be_lag: bool, rule: &str, field: &str, what: String) {
        self.keep(Violation { may_be_lag, ..Violation::new(rule, field, what) });
    }

    /// Notes that two fields disagree. See [`Doubts`].
    fn doubt(&mut self, rule: &str, field: &str, what: String) {
        if self.doubts.iter().all(|earlier| earlier.rule.name != rule || earlier.field != field) {
            self.doubts.push(Violation::new(rule, field, what));
        }
    }

    /// Keeps the first violation of each rule.
    fn keep(&mut self, violation: Violation) {
        let is_news = |earlier: &Violation| {
            earlier.rule.name != violation.rule.name || earlier.may_be_lag && !violation.may_be_lag
        };
        if self.violations.iter().all(is_news) {
            self.violations.push(violation);
        }
    }
}

/// A decoded request. The time at which it was sent identifies it.
#[derive(Clone, Copy)]
struct Sent<'m> {
    api: &'m str,
    version: i16,
    body: Datum<'m>,
    at: Micros,
    queue: Queue,
}

/// A decoded request and its response.
#[derive(Clone, Copy)]
struct Answered<'m> {
    request: Sent<'m>,
    way: Way,
    body: Datum<'m>,
    at: Micros,
}

/// Follows a conversation. Give it the requests and the responses in the order of time.
pub(crate) struct Checker<'p> {
    protocol: &'p Protocol,
    early: &'p [Early],
    timing: Timing,
    ends: Ends,
    doubts: Doubts,
    /// `None` if it may have missed a request.
    memory: Option<Memory>,
}

/// What was written, committed, joined and configured.
#[derive(Default)]
struct Memory {
    topics: Topics,
    transactions: Transactions,
    commits: Commits,
    generations: Generations,
    shares: Shares,
    pace: Pace,
}

impl<'p> Checker<'p> {
    /// It applies all invariants but those that are missing in `early`.
    pub fn new(protocol: &'p Protocol, scope: Scope, early: &'p [Early]) -> Checker<'p> {
        Checker {
            protocol,
            early,
            timing: Timing::default(),
            ends: Ends::default(),
            doubts: Doubts::default(),
            memory: (scope == Scope::Whole).then(Memory::default),
        }
    }

    /// Notes a request, which may take effect from now on. No two requests may have the same time.
    pub fn send(&mut self, frame: &[u8], at: Micros, queue: Queue) {
        let Some(memory) = &mut self.memory else { return };
        let Some((request, body)) = decoded(self.protocol, frame).filter(|(_, body)| body.values() <= MOST_VALUES)
        else {
            self.memory = None;
            return;
        };
        let sent = Sent { api: &request.api, version: request.version.0, body: body.body(), at, queue };
        memory.transactions.send(sent);
        memory.commits.send(sent, &memory.topics);
        memory.generations.send(sent);
        memory.shares.send(sent);
        memory.pace.send(sent, frame.len());
        memory.topics.send(sent);
    }

    /// Judges the response to a request. Other checks report one that does not decode.
    pub fn receive(&mut self, (frame, sent): (&[u8], Micros), (response, at): (&[u8], Micros), way: Way) -> Found {
        let mut found = Found::default();
        let Some((request, body)) = decoded(self.protocol, frame) else { return found };
        let is_usable = |answer: &Answer| answer.correlation_id == request.correlation_id && answer.left.is_none();
        let Some(answer) = Answer::read(self.protocol, &request, response).ok().filter(is_usable) else {
            return found;
        };
        if body.values().max(answer.values()) > MOST_VALUES {
            return Found { limit: Some("the message has too many values"), ..found };
        }
        let sent = Sent { api: &request.api, version: request.version.0, body: body.body(), at: sent, queue: None };
        let answered = Answered { request: sent, way, body: answer.body(), at };
        if let Some(memory) = &mut self.memory {
            memory.transactions.receive(answered, &mut found);
            memory.topics.receive(answered, &mut found);
            reads::check(answered, &mut memory.topics, &memory.transactions, &mut found);
            memory.commits.receive(answered, &memory.topics, &memory.transactions, &mut found);
            memory.generations.receive(answered, &mut found);
            memory.shares.receive(answered, &mut found);
            memory.pace.receive(answered, &mut found);
        }
        fields::check(answered, &mut found);
        like_kafka::check(&body, &answer, &mut found);
        early::check(self.early, self.protocol, (request.clone(), &body), &answer, &mut found);
        self.ends.receive(answered, &mut found);
        self.timing.receive(answered, &mut found);
        match self.memory {
            // Nobody else changes what these requests are about.
            Some(_) => std::mem::take(&mut found.doubts).into_iter().for_each(|violation| found.keep(violation)),
            None => self.doubts.settle(answered, &mut found),
        }
        found.violations.sort_by_key(|violation| violation.rule.level);
        found
    }
}

/// Decodes the frame of a well-formed request.
fn decoded<'f>(protocol: &Protocol, frame: &'f [u8]) -> Option<(Request, Answer<'f>)> {
    let request = Request::named_by(protocol, frame)?;
    let spec = protocol.api(&request.api, MessageKind::Request)?;
    let body = Answer::decode(protocol.frame_layout(spec, request.version).ok()?, frame).ok()?;
    Some((request, body))
}

/// The error code of a response or of one of its results.
fn error_of(result: Datum) -> i64 {
    result.number_of("ErrorCode").unwrap_or(0)
}

/// Whether the broker cannot have applied a request that got this error.
fn is_refusal(code: i64) -> bool {
    use codec::ErrorCode;
    let code = ErrorCode(i16::try_from(code).unwrap_or(-1));
    code.0 > 0 && !code.is_retriable() && code != ErrorCode::DUPLICATE_SEQUENCE_NUMBER
}

/// A partition in a request or a response.
#[derive(Clone, Copy)]
struct Item<'m> {
    /// The struct that names its topic.
    topic: Datum<'m>,
    index: i64,
    body: Datum<'m>,
}

impl Item<'_> {
    /// The name of its topic, or else the id.
    fn topic_key(&self) -> String {
        topic_key(self.topic)
    }

    /// The same partition among `others`.
    fn among<'o>(&self, others: &[Item<'o>]) -> Option<Item<'o>> {
        let key = self.topic_key();
        let mut same = others.iter().filter(|other| other.index == self.index && other.topic_key() == key);
        // If a request names a partition twice, nobody can tell which result belongs to which.
        same.next().copied().filter(|_| same.next().is_none())
    }

    fn batches(&self) -> Option<Vec<OwnedBatch>> {
        OwnedBatch::read_all(bytes_of(self.body, "Records"), &mut Budget::default()).ok()
    }
}

fn topic_key(topic: Datum) -> String {
    let name = TOPIC_NAMES.into_iter().find_map(|field| topic.text_of(field));
    name.map(str::to_owned).or_else(|| topic_id(topic)).unwrap_or_default()
}

fn topic_id(topic: Datum) -> Option<String> {
    topic.field("TopicId")?.json().as_str().filter(|id| *id != base::api::NO_ID).map(str::to_owned)
}

/// The partitions of all topics in a message, or in one of its groups.
fn items(body: Datum<'_>) -> Vec<Item<'_>> {
    let mut items = Vec::new();
    for topic in TOPIC_LISTS.into_iter().flat_map(|list| body.elements_of(list)) {
        for body in PARTITION_LISTS.into_iter().flat_map(|list| topic.elements_of(list)) {
            let index = PARTITION_INDEXES.into_iter().find_map(|field| body.number_of(field));
            items.extend(index.map(|index| Item { topic, index, body }));
        }
    }
    items
}

/// The content of a field with bytes or records. Null is empty.
fn bytes_of<'m>(parent: Datum<'m>, field: &str) -> &'m [u8] {
    match parent.field(field) {
        Some(Datum::Node(node)) => node.octets().unwrap_or_default(),
        _ => &[],
    }
}

fn is_true(parent: Datum, field: &str) -> bool {
    parent.field(field).is_some_and(|value| value.is(&true.into()))
}
