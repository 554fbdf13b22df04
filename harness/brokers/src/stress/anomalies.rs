//! The anomalies of a history. Each is a case of the broker role, and most are one of the client role too. Only `stress`
//! runs them.
//!
//! They follow Jepsen's Kafka workload, with additions from Antithesis, Redpanda's kgo-verifier and Apache Kafka's system tests.

use super::checks::{
    Checker, Found, consumers, copies, liveness, offsets, order, owners, polls, producers, progress, queues, responses,
    transactions, visibility,
};
use super::event::Part;
use base::rows::{Basis, CaseInfo, Class, Level, Role};

/// What stands for the API in their ids and outcomes.
pub const API: &str = base::rows::LOAD_API;

/// Where the others are the fault of the protocol, and not of the broker.
pub(super) const LATE_END: &str = "late-end-txn";

pub(super) const WRONG_ANSWER: &str = "wrong-answer";
pub(super) const ODD_ANSWER: &str = "odd-answer";
pub(super) const TWO_OWNERS: &str = "two-owners";
pub(super) const FORGOTTEN_PRODUCER: &str = "forgotten-producer";
pub(super) const STOPPED_CONSUMER: &str = "stopped-consumer";
pub(super) const WRONG_COMMIT: &str = "wrong-commit";

pub struct Anomaly {
    pub slug: &'static str,
    pub(super) class: Class,
    /// The work without which it cannot show.
    pub(super) needs: Part,
    pub(super) check: Checker,
    cite: &'static [&'static str],
    requires: &'static str,
    harm: &'static str,
}

impl Anomaly {
    pub fn id(&self) -> String {
        self.id_in(Role::Broker)
    }

    pub fn id_in(&self, role: Role) -> String {
        format!("{}/stress/v0/{}", role.name(), self.slug)
    }

    /// Whether a peer in this role can cause it, in the work that it does.
    pub fn is_of(&self, role: Role) -> bool {
        let of_brokers = [
            "falling-epoch",
            "read-cycle",
            "wrong-copy",
            "changed-offset",
            "malformed-response",
            "crash",
            "hang",
            WRONG_ANSWER,
            ODD_ANSWER,
            TWO_OWNERS,
            FORGOTTEN_PRODUCER,
        ];
        match role {
            Role::Broker => ![STOPPED_CONSUMER, WRONG_COMMIT].contains(&self.slug),
            _ => !(of_brokers.contains(&self.slug) || self.needs == Part::ShareGroups),
        }
    }

    /// Whether only idempotence rules it out.
    pub(super) fn needs_idempotence(&self) -> bool {
        ["duplicate", "non-monotonic-send"].contains(&self.slug)
    }

    pub fn level(&self) -> Level {
        match self.slug {
            LATE_END => Level::Observed,
            ODD_ANSWER => Level::Should,
            _ => Level::Must,
        }
    }

    pub fn info(&self) -> CaseInfo {
        let cite = self.cite.iter().map(|cite| cite.to_string()).collect();
        CaseInfo {
            requires: self.requires.to_owned(),
            cite,
            basis: Some(Basis::Harm(self.harm.to_owned())),
            events: Default::default(),
        }
    }

    /// Whether it is wrong with any setting.
    pub(super) fn is_never_legal(&self) -> bool {
        ["phantom", "corruption", "malformed-response", "crash", "hang"].contains(&self.slug)
    }

    /// Whether a quota can cause it.
    pub(super) fn is_about_time(&self) -> bool {
        ["unseen-write", "no-progress", STOPPED_CONSUMER].contains(&self.slug)
    }
}

macro_rules! anomalies {
    ($($slug:expr, $class:ident, $needs:ident, $check:expr, $cite:tt, $requires:literal, $harm:literal;)*) => {
        &[$(Anomaly { slug: $slug, class: Class::$class, needs: Part::$needs, check: $check, cite: &$cite, requires: $requires, harm: $harm },)*]
    };
}

/// Each anomaly in each of its roles.
pub fn in_roles() -> impl Iterator<Item = (Role, &'static Anomaly)> {
    let all = [Role::Broker, Role::Client].into_iter().flat_map(|role| ANOMALIES.iter().map(move |one| (role, one)));
    all.filter(|(role, one)| one.is_of(*role))
}

pub const ANOMALIES: &[Anomaly] = anomalies! {
    "lost-write", WrongValue, Produce, visibility::lost_write, ["ProduceRequest.Acks"],
        "A consumer that reads past the place of a committed record gets that record.",
        "An application loses data that the broker has acknowledged.";
    "unseen-write", NoAnswer, Produce, visibility::unseen_write, ["ProduceRequest.Acks"],
        "Once all faults are healed and all transactions have ended, a consumer can read up to the last committed record.",
        "Consumers never get records that the broker has acknowledged.";
    "duplicate", WrongValue, Produce, order::duplicate, ["KIP-98"],
        "A record that the application sent once has one offset, whatever the producer retried.",
        "An application processes a record twice.";
    "inconsistent-offset", WrongValue, Produce, order::inconsistent_offset, ["ProduceResponse.Responses.PartitionResponses.BaseOffset"],
        "All acknowledgements and reads put the same record at an offset.",
        "Consumers of one partition see different records, and a committed offset means nothing.";
    "non-monotonic-send", WrongValue, Produce, order::non_monotonic_send, ["KIP-98"],
        "The acknowledged records of one producer are in the order in which it sent them.",
        "An older update replaces a newer one.";
    "poll-skip", WrongValue, Produce, polls::poll_skip, ["FetchResponse.Responses.Partitions.Records"],
        "A fetch leaves out no record that another fetch returns between the same offsets.",
        "A consumer misses records without an error.";
    "non-monotonic-poll", WrongValue, Produce, polls::non_monotonic_poll, ["FetchResponse.Responses.Partitions.Records"],
        "The offsets that a consumer gets only rise, unless it seeks.",
        "A consumer processes records twice or out of order, or drops them as old.";
    "phantom", InventedValue, Produce, visibility::phantom, ["FetchResponse.Responses.Partitions.Records"],
        "A partition has only records that a producer sent to it.",
        "An application acts on data that nobody wrote, or that belongs to others.";
    "corruption", WrongValue, Produce, visibility::corruption, ["guide:record-batch"],
        "Each batch is well-formed, and each record has the key, value and headers that were sent.",
        "An application acts on wrong data, or its consumer stops at the batch.";
    "malformed-response", WrongBytes, Produce, responses::malformed_response, ["ResponseHeader.CorrelationId"],
        "Each response is whole, decodes, and has the correlation id of its request.",
        "A client drops the connection or crashes, and cannot tell whether its writes took effect.";
    WRONG_ANSWER, WrongAnswer, Produce, responses::wrong_answer, ["KIP-35"],
        "No response breaks a `must` of the invariants that hold without all traffic.",
        "A client fails on the response, or acts on records that it must not see yet.";
    ODD_ANSWER, WrongAnswer, Produce, responses::odd_answer, ["KIP-219"],
        "No response breaks a `should` of those invariants, such as a fetch that waits although its records are there.",
        "Clients wait for no reason, or tools show nonsense.";
    "falling-epoch", WrongValue, Produce, order::falling_epoch, ["guide:record-batch"],
        "No batch has a lower leader epoch than an earlier batch of its partition.",
        "Consumers and followers cannot tell where a log was truncated.";
    "no-progress", NoAnswer, Produce, progress::no_progress, ["ProduceRequest.Acks"],
        "While no fault is on, each partition takes writes.",
        "Producers time out and drop their records.";
    FORGOTTEN_PRODUCER, WrongAnswer, Produce, producers::forgotten_producer, ["KIP-98"],
        "After a node was killed, the broker takes the next batch of each idempotent producer.",
        "A producer fails, or starts with a new id and may then store a record twice.";
    "crash", Crash, Produce, liveness::crash, ["ProduceRequest.Acks"],
        "No process of the broker exits under the load of correct clients.",
        "All clients of the node lose their service until somebody restarts it.";
    "hang", Hang, Produce, liveness::hang, ["KIP-35"],
        "After the load of correct clients, each node still answers ApiVersions on a new connection.",
        "All clients of the node time out until somebody restarts it.";
    "aborted-read", WrongValue, Transactions, visibility::aborted_read, ["KIP-98"],
        "A consumer of committed records gets none whose send failed or whose transaction did not commit.",
        "An application acts on data that its writer took back.";
    "precommitted-read", WrongValue, Transactions, transactions::precommitted_read, ["KIP-98"],
        "A consumer of committed records gets none before its transaction asks to commit.",
        "An application acts on data that its writer may still take back.";
    "read-cycle", WrongValue, Transactions, transactions::read_cycle, ["KIP-98"],
        "No committed transactions read each other's records in a cycle.",
        "Results depend on each other, so that no order of the transactions explains them.";
    "torn-transaction", WrongValue, Transactions, transactions::torn_transaction, ["KIP-98"],
        "Consumers of committed records get all records of a transaction, or none.",
        "An application sees half of a change.";
    "wrong-copy", WrongValue, Copy, copies::wrong_copy, ["KIP-98", "TxnOffsetCommitRequest.Topics.Partitions.CommittedOffset"],
        "A copy that commits its offsets in transactions has each input once, and in order.",
        "An application that should process each record exactly once skips or repeats some.";
    "changed-offset", WrongValue, Groups, offsets::changed_offset, ["OffsetCommitRequest.Topics.Partitions.CommittedOffset"],
        "A coordinator returns the offset that was committed last.",
        "A consumer skips or repeats records after a rebalance.";
    TWO_OWNERS, WrongValue, Groups, owners::two_owners, ["KIP-848"],
        "No member of a consumer group gets a partition that another member has not released.",
        "Two consumers process the same records, and overwrite each other's offsets.";
    "accepted-twice", WrongValue, ShareGroups, queues::accepted_twice, ["KIP-932"],
        "A share group does not get a record again after the broker has confirmed that a member accepted it.",
        "An application repeats work that it has finished.";
    "undelivered", WrongValue, ShareGroups, queues::undelivered, ["KIP-932"],
        "A share group gets each committed record between two records that it gets.",
        "A record is never processed, and nobody is told.";
    STOPPED_CONSUMER, NoAnswer, Produce, consumers::stopped_consumer, ["FetchRequest.Topics.Partitions.FetchOffset"],
        "After the last fault, each consumer still returns the next record of each partition.",
        "An application gets no more records until it restarts.";
    WRONG_COMMIT, WrongValue, Produce, consumers::wrong_commit, ["OffsetCommitRequest.Topics.Partitions.CommittedOffset"],
        "A consumer that reports a commit has committed the records that it returned, and no others.",
        "The next member skips or repeats records.";
    LATE_END, WrongValue, Transactions, |_| Found::default(), ["KAFKA-17754", "KIP-890"],
        "An EndTxn that arrives late does not end the next transaction; before EndTxn version 5, no broker can prevent that.",
        "Committed records are lost, aborted ones are read, and transactions are torn.";
};

/// The ids of the anomalies of brokers.
pub fn broker_ids() -> impl Iterator<Item = String> {
    ANOMALIES.iter().filter(|anomaly| anomaly.is_of(Role::Broker)).map(Anomaly::id)
}
