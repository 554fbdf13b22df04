//! The work of idempotent producers and of transactions.

use super::PARTITIONS;
use super::readers::{Position, SMALL, read};
use super::worker::Worker;
use crate::stress::event::{Op, Phase, Place, SECOND};
use base::driver::producer::Producer;

/// The partition and the size of the next batch.
fn next_batch(worker: &mut Worker) -> (Place, u32) {
    // At a low rate, large batches would leave few requests.
    let largest = (worker.stage.workload.settings.rate / 250).clamp(20, 400);
    let most = match worker.choose(20) {
        0..5 => 1,
        5..12 => 20,
        _ => largest,
    };
    (worker.choose(PARTITIONS.into()) as Place, 1 + worker.choose(most) as u32)
}

/// One producer lives as long as its writes succeed.
pub fn produce(worker: &mut Worker) {
    while worker.goes_on() {
        let Some(mut producer) = worker.start_producer(None) else { continue };
        while worker.goes_on() {
            let (place, count) = next_batch(worker);
            if worker.send(&mut producer, place, count, None, Vec::new()).phase != Phase::Ok {
                break;
            }
        }
    }
}

/// Like `produce`, with up to five requests in flight. A broker recognizes that many batches of a producer.
pub fn pipeline(worker: &mut Worker) {
    while worker.goes_on() {
        let Some(mut producer) = worker.start_producer(None) else { continue };
        // A partition that does not know a producer takes any sequence number, so the first batch goes alone.
        let mut is_known = [false; PARTITIONS as usize];
        while worker.goes_on() {
            let place = next_batch(worker).0;
            let in_flight =
                if std::mem::replace(&mut is_known[usize::from(place)], true) { 2 + worker.choose(4) } else { 1 };
            let counts = Vec::from_iter((0..in_flight).map(|_| next_batch(worker).1));
            if !worker.send_at_once(&mut producer, place, &counts) {
                break;
            }
        }
    }
}

pub fn transact(worker: &mut Worker) {
    let id = worker.stage.workload.named(&worker.name);
    while worker.goes_on() {
        let Some(mut producer) = worker.start_producer(Some(id.clone())) else { continue };
        while worker.goes_on() && one_transaction(worker, &mut producer) {}
    }
}

/// Writes a few batches, reads at their places, and mostly commits. Returns whether the producer can go on.
fn one_transaction(worker: &mut Worker, producer: &mut Producer) -> bool {
    let (transaction, mut written) = (worker.begin(Op::Begin), Vec::new());
    for _ in 0..=worker.choose(4) {
        let (place, count) = next_batch(worker);
        let sent = worker.send(producer, place, count, Some(transaction), Vec::new());
        if sent.phase != Phase::Ok {
            return false;
        }
        written.extend(sent.offset.map(|offset| (place, offset)));
    }
    // A cycle needs two transactions that overlap and both read, so the time decides which ones read.
    if !(transaction / SECOND).is_multiple_of(4) {
        for (place, offset) in written {
            // Other transactions have written shortly before and after.
            let mut position = Position::new(place, (offset - worker.choose(500) as i64).max(0));
            read(worker, &mut position, SMALL, Some(transaction));
        }
    }
    let commits = worker.choose(5) > 0;
    worker.end(producer, transaction, commits).1
}
