//! What a broker has to remember after its process has ended, in order or without warning.

use serde_json::json;

use super::state::State;
use super::{producers, states};
use crate::Upset;
use crate::generate::tables::cell::{Cell, Table};
use crate::generate::tables::requests::configs::TOPIC;
use crate::generate::tables::requests::logs::*;
use crate::generate::tables::requests::transactions::init;
use crate::generate::tables::step::Step;

/// The states of `memory` that meet a restart. Each costs two, so a state that is stored with another has none.
const KEPT: [&str; 6] =
    ["log", "committed offset", "sequence", "open transaction", "aborted transaction", "epoch bump"];
/// The end of the id, and that of the requirement.
const WAYS: [(Upset, &str, &str); 2] = [
    (Upset::Restart, "after a stop", "it is stopped in order and started again"),
    (Upset::Crash, "after a kill", "its process is killed and started again"),
];
/// Apache Kafka's default maximum. A broker that needs minutes to start may abort a transaction with the usual timeout.
const TRANSACTION_TIMEOUT_MS: i64 = 900_000;

fn config() -> State {
    let (key, value) = ("retention.bytes", "2000000000");
    State::new("topic config", &[], [TOPIC.set(key, value), TOPIC.has(key, value)])
        .harm("A topic falls back to the defaults, and may lose records that it was meant to keep.")
        .survives(&[], [TOPIC.has(key, value)])
}

/// A broker that counts anew gives the same id after each start.
fn producer_ids(upset: Upset) -> State {
    let first = [restart(upset), producers::idempotent().soon()];
    // A second attempt would get the next id, and hide the fault.
    let next = init().with("TransactionalId", ()).shows("ProducerId", json!({ "not": "$producer" }));
    State::new("used producer ids", &[], first)
        .harm("Two producers get one id, so the batches of one are dropped as retries of the other's.")
        .cite(&["KIP-98"])
        .survives(&[], [next])
}

fn restart(upset: Upset) -> Step {
    metadata("$topic").whatever().before(upset)
}

fn with_long_timeout(step: Step) -> Step {
    if step.api == "InitProducerId" { step.with("TransactionTimeoutMs", TRANSACTION_TIMEOUT_MS) } else { step }
}

fn cell(state: State, (upset, form, when): (Upset, &str, &str)) -> Cell {
    let State { name, harm, cite, prepare, set, kept, cleanup, .. } = state;
    let about = kept.iter().find(|step| !step.is_needed()).expect("a probe judges a step");
    let requires = format!("A broker keeps the {name} when {when}.");
    let cell = Table { name: "restart", harm, cite }.cell(about, &format!("{name} {form}"), requires);
    // A broker that has lost the topic must not get by on a precondition.
    let is_back = [restart(upset), list_offset(0, EARLIEST).soon()];
    prepare(cell).after(set.into_iter().map(with_long_timeout)).then(is_back).then(kept).finally(cleanup)
}

pub fn cells() -> Vec<Cell> {
    let of_way = |way: (Upset, &'static str, &'static str)| {
        let of_memory = states().filter(|state| KEPT.contains(&&*state.name));
        of_memory.chain([config(), producer_ids(way.0)]).map(move |state| cell(state, way))
    };
    WAYS.into_iter().flat_map(of_way).collect()
}
