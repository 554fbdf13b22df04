//! The kinds of session, and a case for each without any trouble.

use messages::owned::{
    ConsumerGroupHeartbeatRequest, EndTxnRequest, FetchRequest, HeartbeatRequest, JoinGroupRequest, ProduceRequest,
    Request as _, TxnOffsetCommitRequest,
};

use super::plan::Step::{self, *};
pub use super::plan::Work;
use super::plan::{Plan, Transaction, Who};
use super::{About, SessionCase};
use base::peer::session::Feature;

pub const COMMIT: Transaction = Transaction { has_records: true, has_offsets: false, commits: true };
pub const ABORT: Transaction = Transaction { commits: false, ..COMMIT };
pub const OFFSETS: Transaction = Transaction { has_offsets: true, ..COMMIT };

/// Several batches of one partition are on their way at the same time.
pub const PIPELINE: [Step; 6] = [Send, Pause(40), Send, Pause(40), Send, Flush];

impl Work {
    /// Its part of an id, and who does the work.
    pub fn named(self) -> (&'static str, &'static str) {
        match self {
            Work::Producer => ("producer", "A producer"),
            Work::Idempotent => ("idempotent", "An idempotent producer"),
            Work::Login => ("login", "A producer that logs in"),
            Work::Commit => ("commit", "A producer that commits transactions"),
            Work::Abort => ("abort", "A producer that aborts a transaction"),
            Work::Offsets => ("offsets", "A producer that commits offsets in transactions"),
            Work::Consumer => ("consumer", "A consumer without a group"),
            Work::Group => ("group", "A member of a classic group"),
            Work::NewGroup => ("new-group", "A consumer that joins a KIP-848 group"),
            Work::NewMember => ("new-member", "A member of a KIP-848 group"),
            Work::Copy => ("copy", "A producer that commits offsets for a member of a classic group"),
            Work::NewCopy => ("new-copy", "A producer that commits offsets for a member of a KIP-848 group"),
        }
    }

    pub fn is_producer(self) -> bool {
        !matches!(self, Work::Consumer | Work::Group | Work::NewGroup | Work::NewMember)
    }

    /// What the client achieves.
    pub fn goal(self) -> &'static str {
        match self {
            Work::Producer | Work::Login => "writes each record that it acknowledges",
            Work::Idempotent => "writes each record that it acknowledges once and in order",
            Work::Commit | Work::Abort | Work::Offsets | Work::Copy | Work::NewCopy => {
                "ends each transaction as it says"
            }
            Work::Consumer => "returns each record once and in order",
            Work::Group | Work::NewGroup | Work::NewMember => "returns each record from the committed offset on",
        }
    }

    /// The steps that bring the client to work.
    pub fn start(self) -> Vec<Step> {
        let (producer, consumer) = (Open(Who::Producer), Open(Who::Consumer));
        match self {
            Work::Producer | Work::Idempotent | Work::Login => vec![producer, Send, Flush],
            Work::Commit | Work::Abort => vec![producer, Transact(COMMIT)],
            Work::Offsets => vec![producer, Transact(OFFSETS)],
            Work::Copy | Work::NewCopy => {
                vec![Append, consumer, Subscribe(Who::Consumer), Stay(0), Append, Drain, producer, Transact(OFFSETS)]
            }
            Work::Consumer => vec![Append, Append, Append, consumer, Assign(3), Drain],
            Work::Group | Work::NewGroup | Work::NewMember => {
                vec![Append, Append, Append, consumer, Subscribe(Who::Consumer), Settle]
            }
        }
    }

    /// The steps that meet the trouble, and then show whether the client still works.
    pub fn going_on(self) -> Vec<Step> {
        match self {
            Work::Producer | Work::Idempotent | Work::Login => [&PIPELINE[..], &[Send, Flush]].concat(),
            Work::Commit => vec![Transact(COMMIT), Transact(COMMIT)],
            Work::Abort => vec![Transact(ABORT), Transact(COMMIT)],
            Work::Offsets | Work::Copy | Work::NewCopy => vec![Transact(OFFSETS), Transact(OFFSETS)],
            Work::Consumer => vec![Append, Drain, AwaitFaults, Append, Drain],
            Work::Group | Work::NewGroup | Work::NewMember => vec![Append, Settle, AwaitFaults, Append, Settle],
        }
    }

    /// Returns a session without steps.
    pub fn blank(self) -> Plan {
        let plan = Plan { topics: 1, partitions: 2, breaks: [3, 6].into(), ..Plan::default() };
        let plan = plan.needing(if self.is_producer() { Feature::Producer } else { Feature::Consumer });
        // Partition 1 has no offset, so the client has to find its start.
        let member = |plan: Plan| Plan { committed: [(0, 3)].into(), ..plan.with("group", true) };
        let plan = match self {
            Work::Producer | Work::Consumer => plan,
            Work::Idempotent => plan.needing(Feature::Idempotent).with("idempotent", true),
            Work::Login => plan.with_login(Feature::Plain, None),
            Work::Commit | Work::Abort => plan.needing(Feature::Transactions).with("transactional_id", true),
            Work::Offsets => Work::Commit.blank().needing(Feature::SendOffsets),
            Work::Copy => with_producer(Work::Group.blank()),
            Work::NewCopy => with_producer(Work::NewGroup.blank()),
            Work::Group => member(plan.needing(Feature::Group))
                .with("protocol", "classic")
                .with("session_timeout_ms", 6_000)
                .with("rebalance_timeout_ms", 6_000)
                .with("heartbeat_ms", 300),
            Work::NewGroup | Work::NewMember => {
                member(plan.needing(Feature::ConsumerProtocol)).with("protocol", "consumer")
            }
        };
        Plan { work: self, ..plan }
    }

    /// Returns a session with steps before the client's start, and others once it is at work.
    pub fn around(self, before: &[Step], between: &[Step]) -> Plan {
        Plan { steps: [before, &self.start(), between, &self.going_on()].concat(), ..self.blank() }
    }

    /// Returns a case in which the client reaches its goal. `when` is the rest of that sentence.
    pub(super) fn case(self, about: &About, (slug, when): (&str, &str), plan: Plan) -> SessionCase {
        let (name, who) = self.named();
        about.case((name, slug), format!("{who} {}{when}.", self.goal()), plan)
    }
}

/// Gives a member a producer. The member does not poll while that works.
fn with_producer(mut plan: Plan) -> Plan {
    plan.needs.extend([Feature::Producer, Feature::Transactions, Feature::MemberOffsets]);
    plan.with("transactional_id", true).with("rebalance_timeout_ms", 120_000)
}

pub fn cases() -> Vec<SessionCase> {
    let at_versions = |work: Work, api, since, cite| {
        work.case(
            &About { api, since: Some(since), cite },
            ("", ""),
            Plan { is_about_version: true, ..work.around(&[], &[]) },
        )
    };
    let mut cases = vec![
        at_versions(Work::Producer, ProduceRequest::API, 3, "ProduceRequest.Acks"),
        at_versions(Work::Idempotent, ProduceRequest::API, 3, "KIP-98"),
        at_versions(Work::Commit, EndTxnRequest::API, 0, "KIP-98"),
        at_versions(Work::Abort, EndTxnRequest::API, 0, "KIP-98"),
        at_versions(Work::Offsets, TxnOffsetCommitRequest::API, 0, "KIP-98"),
        at_versions(Work::Consumer, FetchRequest::API, 4, "FetchResponse.Responses.Partitions.Records"),
        at_versions(Work::Group, JoinGroupRequest::API, 1, "JoinGroupRequest.GroupId"),
        at_versions(Work::NewGroup, ConsumerGroupHeartbeatRequest::API, 0, "KIP-848"),
    ];
    let ending = About::new(EndTxnRequest::API, "KIP-98");
    for (work, slug, when, first) in [
        (Work::Commit, "empty", ", also an empty one", Transaction { has_records: false, ..COMMIT }),
        (Work::Abort, "empty", ", also an empty one", Transaction { has_records: false, ..ABORT }),
        (Work::Offsets, "alone", ", also one without records", Transaction { has_records: false, ..OFFSETS }),
        (Work::Offsets, "aborted", ", also one that aborts", Transaction { commits: false, ..OFFSETS }),
    ] {
        let steps = vec![Open(Who::Producer), Transact(first), Transact(COMMIT), Transact(first), Transact(COMMIT)];
        cases.push(work.case(&ending, (slug, when), Plan { steps, ..work.blank() }));
    }
    let fetching = About::new(FetchRequest::API, "FetchRequest.Topics.Partitions.FetchOffset");
    let seeks = Work::Consumer.around(&[], &[Seek(1), Drain, Append, Append, Pause(200), Seek(13), Drain]);
    cases.push(Work::Consumer.case(&fetching, ("seeks", " after a seek"), seeks.needing(Feature::Seek)));
    let second = [Open(Who::Second), Subscribe(Who::Second), Share, Close(Who::Second)];
    for (work, api, cite) in [
        (Work::Group, JoinGroupRequest::API, "JoinGroupRequest.GroupId"),
        (Work::NewMember, ConsumerGroupHeartbeatRequest::API, "KIP-848"),
    ] {
        let told = ("second-member", " while a second member joins and leaves");
        cases.push(work.case(&About::new(api, cite), told, work.around(&[], &second)));
    }
    let idle = [Open(Who::Second), Subscribe(Who::Second), Stay(7_000), Close(Who::Second)];
    let about = About::new(HeartbeatRequest::API, "JoinGroupRequest.SessionTimeoutMs");
    let told = ("idle-member", ", and a member without partitions stays in the group");
    cases.push(Work::Group.case(&about, told, Plan { partitions: 1, ..Work::Group.around(&[], &idle) }));
    cases
}
