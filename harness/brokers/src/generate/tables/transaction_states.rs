//! Every request of a producer in every lasting state of its transaction, in both transaction versions (KIP-890).
//!
//! The codes are those of Apache Kafka's transaction coordinator, and a broker should use them. What a consumer of
//! committed records can read must agree with its answers.

use codec::ErrorCode;
use serde_json::json;

use super::cell::{Cell, Table};
use super::requests::configs::NODE;
use super::requests::logs::ends_at;
use super::requests::transactions::{Producer, init, is_in_state, start};
use super::step::{Step, send};

const STATES: Table = Table {
    name: "states",
    harm: Some(
        "A consumer of committed records reads a transaction that is open, or waits for ever behind one that has ended.",
    ),
    cite: &["KIP-98", "KIP-890"],
};

const NONE: ErrorCode = ErrorCode::NONE;
const WRONG_STATE: ErrorCode = ErrorCode::INVALID_TXN_STATE;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Phase {
    Empty,
    Ongoing,
    Committed,
    Aborted,
    /// Another producer took over the id while the transaction was open.
    Replaced,
}

use Phase::*;

#[derive(Clone, Copy)]
struct State {
    phase: Phase,
    /// In transaction version 2, a write adds its partition, and each end starts a new epoch.
    is_version_2: bool,
}

impl State {
    fn write(self, producer: &Producer, sequence: i64) -> Step {
        let write = producer.write(sequence, "a");
        if self.is_version_2 { write.at(12) } else { write }
    }

    fn end(self, producer: &Producer, commits: bool) -> Step {
        let end = if commits { producer.commit() } else { producer.abort() };
        if self.is_version_2 { end.at(5) } else { end }
    }

    /// Whether the epoch `$epoch` has given way to `$next`.
    fn has_new_epoch(self) -> bool {
        self.phase == Replaced || self.is_version_2 && matches!(self.phase, Committed | Aborted)
    }

    fn producer(self) -> Producer {
        Producer::in_epoch(if self.has_new_epoch() { "$next" } else { "$epoch" })
    }

    fn setup(self) -> Vec<Step> {
        let own = Producer::own();
        let features =
            send("ApiVersions", json!({ "ClientSoftwareName": "kafka-conform", "ClientSoftwareVersion": "1" }))
                .at(4)
                .shows("FinalizedFeatures[Name=transaction.version].MaxVersionLevel", json!({ "at_least": 2 }));
        let mut steps = Vec::from_iter(self.is_version_2.then_some(features));
        steps.push(start());
        if self.phase != Empty {
            steps.extend((!self.is_version_2).then(|| own.add_partition()));
            steps.push(self.write(&own, 0));
        }
        let last = match self.phase {
            Empty | Ongoing => return steps,
            Committed | Aborted => self.end(&own, self.phase == Committed),
            Replaced => init().soon(),
        };
        steps.push(if self.has_new_epoch() { last.keeps("$next", "ProducerEpoch") } else { last });
        steps.extend([stable_at(2), is_in_state(self.word())]);
        steps
    }

    fn word(self) -> &'static str {
        match self.phase {
            Empty | Replaced => "Empty",
            Ongoing => "Ongoing",
            Committed => "CompleteCommit",
            Aborted => "CompleteAbort",
        }
    }

    /// The end of the log, and the end of what is stable. An ended transaction has one record and its marker.
    fn log(self) -> (i64, i64) {
        match self.phase {
            Empty => (0, 0),
            Ongoing => (1, 0),
            _ => (2, 2),
        }
    }

    fn is_untouched(self) -> [Step; 2] {
        let (end, stable) = self.log();
        [ends_at(0, end), stable_at(stable)]
    }

    fn cell(self, about: &Step, form: &str) -> Cell {
        let name =
            format!("{:?} transaction of version {}", self.phase, 1 + u8::from(self.is_version_2)).to_lowercase();
        let requires = format!("A broker answers {} as Apache Kafka does in this state: {name}.", about.api);
        STATES.cell(about, &format!("{name} {form}"), requires).finally([init()])
    }

    /// Starts the cell of a request to the coordinator, which refuses it from everybody but the current producer.
    fn fenced_cell(self, form: &str, request: impl Fn(&Producer) -> Step) -> Cell {
        let stranger = Producer { id: json!(4_000_000_000_000_i64), ..self.producer() };
        let mut refused = vec![
            request(&stranger).gets(ErrorCode::INVALID_PRODUCER_ID_MAPPING),
            request(&Producer::in_epoch(99)).gets(ErrorCode::PRODUCER_FENCED),
        ];
        refused.extend((self.phase == Replaced).then(|| request(&Producer::own()).gets(ErrorCode::PRODUCER_FENCED)));
        let ends_it = self.phase == Ongoing && refused[0].api == "EndTxn";
        self.cell(&refused[0], form)
            .after(self.setup())
            .then(refused.into_iter().map(if ends_it { Step::or_another_error } else { Step::should }))
            .then(self.is_untouched())
    }
}

fn stable_at(offset: i64) -> Step {
    ends_at(0, offset).with("IsolationLevel", 1).soon()
}

pub(super) fn cells() -> Vec<Cell> {
    let mut cells = Vec::new();
    for phase in [Empty, Ongoing, Committed, Aborted, Replaced] {
        let [first, second] = [false, true].map(|is_version_2| State { phase, is_version_2 });
        cells.extend([adds(first, Producer::add_partition), adds(first, Producer::add_group), lists(first)]);
        for state in [first, second] {
            cells.extend([ends(state, true), ends(state, false), renews(state), writes(state)]);
        }
    }
    cells
}

fn adds(state: State, add: fn(&Producer) -> Step) -> Cell {
    state.fenced_cell("", add).then([add(&state.producer()), is_in_state("Ongoing").should()])
}

fn ends(state: State, commits: bool) -> Cell {
    let is_repeated = state.phase == if commits { Committed } else { Aborted };
    let mut cell = state.fenced_cell(if commits { "commit" } else { "abort" }, |producer| state.end(producer, commits));
    if matches!(state.phase, Committed | Aborted) {
        // A producer that got no response sends its request again, in the same epoch. It cannot change its mind.
        let again = state.end(&Producer::own(), commits);
        cell = cell.then([if is_repeated { again.should() } else { again.gets(WRONG_STATE).or_another_error() }]);
    }
    let end = state.end(&state.producer(), commits);
    match state.phase {
        Ongoing => cell.then([end, stable_at(2)]),
        Committed | Aborted if !state.is_version_2 => cell.then(state.is_untouched()),
        // In version 2, a producer does not know whether a write has opened a transaction, so it may always abort.
        _ => cell
            .then([end.gets(if state.is_version_2 && !commits { NONE } else { WRONG_STATE }).should()])
            .then(state.is_untouched()),
    }
}

/// A new epoch aborts what is open.
fn renews(state: State) -> Cell {
    let version = if state.is_version_2 { 5 } else { 4 };
    let fenced = Producer::in_epoch(99).renew().at(version).gets(ErrorCode::PRODUCER_FENCED).should();
    // Apache Kafka aborts an open transaction before it looks at the epoch.
    state
        .cell(&fenced, "")
        .after(state.setup())
        .then((state.phase != Ongoing).then_some(fenced))
        .then(state.is_untouched())
        .then([
            state
                .producer()
                .renew()
                .at(version)
                .shows("ProducerId", "$producer")
                .or_in("2.5-4.0", ErrorCode::PRODUCER_FENCED)
                .soon()
                .should(),
            stable_at(if state.phase == Empty { 0 } else { 2 }),
        ])
}

/// A write that belongs to no open transaction would never get a marker.
fn writes(state: State) -> Cell {
    let sequence = i64::from(state.phase != Empty && !state.has_new_epoch());
    let write = state.write(&state.producer(), sequence);
    let late = state.write(&Producer::own(), 1).gets(ErrorCode::INVALID_PRODUCER_EPOCH).or_another_error();
    let is_accepted = state.is_version_2 || state.phase == Ongoing;
    let cell = state
        .cell(&write, "")
        .after((!is_accepted).then(|| NODE.has("transaction.partition.verification.enable", "true").within_ms(0)))
        .after(state.setup())
        .then(state.has_new_epoch().then_some(late));
    let (end, stable) = state.log();
    match is_accepted {
        true => cell.then([write, ends_at(0, end + 1), stable_at(stable)]),
        false => cell.then([write.gets(WRONG_STATE).or_another_error()]).then(state.is_untouched()),
    }
}

/// Each filter lists the transaction exactly if it names its state.
fn lists(state: State) -> Cell {
    const LISTED: &str = "TransactionStates[TransactionalId=$transaction].TransactionState";
    let lists = ["Empty", "Ongoing", "CompleteCommit", "CompleteAbort"].map(|word| {
        let list = send("ListTransactions", json!({ "StateFilters": [word] })).should();
        if word == state.word() { list.shows(LISTED, word) } else { list.lacks(LISTED) }
    });
    state.cell(&lists[0], "").after(state.setup()).then(lists)
}
