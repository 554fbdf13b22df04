//! The work of group members: those that consume and commit, and those that copy in transactions.

use std::time::Duration;

use codec::ErrorCode;

use super::PARTITIONS;
use super::readers::{LARGE, Position, read, read_each};
use super::seat::{OUTDATED, Seat};
use super::worker::{REQUEST, STEP, Worker, is_in_doubt, phase};
use crate::stress::event::{Op, Phase};
use base::driver::Error;
use base::driver::consumer::Limits;
use base::driver::producer::Producer;

/// The most records that one transaction copies.
const COPIED: u32 = 500;

/// Reads, commits, and reads half of its commits back.
pub fn consume(worker: &mut Worker) {
    let mut seat = Seat::new(worker);
    while worker.goes_on() {
        let Some((mut positions, _)) = seat.positions(worker) else { continue };
        while worker.goes_on() && seat.is_kept(worker) {
            read_each(worker, &mut positions);
            let Some(&Position { place, offset, .. }) = positions.get(worker.choose(positions.len() as u64) as usize)
            else {
                continue;
            };
            let (at, partition) = (
                worker.begin(Op::SetOffset { group: worker.part, partition: place, offset, transaction: None }),
                worker.partition(place),
            );
            let committed = worker.once(REQUEST, |caller| seat.member.commit(caller, &[(partition, offset)]));
            worker.done(
                at,
                phase(&committed, committed.as_ref().is_err_and(|error| is_in_doubt(error, &OUTDATED))),
                &committed,
            );
            seat.coordinator = committed.is_ok().then_some((worker.driver.last_node, at)).or(seat.coordinator);
            seat.after(worker, &committed);
            if worker.choose(2) == 0 {
                seat.committed(worker, place);
            }
        }
    }
    seat.leave(worker);
}

/// Copies the first topic to the second, as Kafka Streams does with exactly-once.
pub fn copy(worker: &mut Worker) {
    let (mut seat, id) = (Seat::new(worker), worker.stage.workload.named(&worker.name));
    let mut producer = None;
    while worker.goes_on() {
        producer = producer.or_else(|| worker.start_producer(Some(id.clone())));
        let Some((mut positions, node)) = producer.as_ref().and_then(|_| seat.positions(worker)) else { continue };
        // An application asks for its offsets again whenever it starts, aborts or rebalances. This one starts often,
        // because a wrong offset shows only if it is read before the next commit.
        while worker.goes_on() && seat.is_kept(worker) && worker.choose(3) > 0 {
            let next = worker.choose(positions.len() as u64) as usize;
            match positions.get_mut(next).map(|position| copy_once(worker, &mut seat, &mut producer, position, node)) {
                Some(true) => {}
                Some(false) => break,
                None => worker.back_off(),
            }
        }
    }
    seat.leave(worker);
}

/// Copies one fetch in one transaction. Returns whether the position is still the committed one. `node` told it.
fn copy_once(
    worker: &mut Worker,
    seat: &mut Seat,
    slot: &mut Option<Producer>,
    position: &mut Position,
    node: Option<i32>,
) -> bool {
    let Some(values) = read(worker, position, Limits { bytes: 8 << 10, ..LARGE }, None) else {
        base::interrupt::pause(Duration::from_millis(10));
        return true;
    };
    let Some(mut producer) = (!values.is_empty()).then(|| slot.take()).flatten() else { return values.is_empty() };
    let (transaction, place, offset) = (worker.begin(Op::Begin), position.place, position.offset);
    // A broker may return more than was asked for.
    let mut records = 0;
    let fits = |_: &(u64, u32), (_, count): &(u64, u32)| {
        records = if records + count > COPIED { 0 } else { records + count };
        records > 0
    };
    for inputs in values.chunk_by(fits) {
        let count = inputs.iter().map(|(_, count)| count).sum();
        if worker.send(&mut producer, PARTITIONS + place, count, Some(transaction), inputs.to_vec()).phase != Phase::Ok
        {
            return false;
        }
    }
    let at =
        worker.begin(Op::SetOffset { group: worker.part, partition: place, offset, transaction: Some(transaction) });
    let (partition, is_busy) =
        (worker.partition(place), |error: &Error| error.code() == Some(ErrorCode::CONCURRENT_TRANSACTIONS));
    let sent = worker.insist(STEP, is_busy, |caller| producer.send_offset(caller, &seat.member, partition, offset));
    worker.done(at, phase(&sent, true), &sent);
    seat.after(worker, &sent);
    // If another node takes the offset, the position may have come from a coordinator that was replaced.
    let commits = worker.driver.last_node == node && worker.choose(8) > 0;
    let (has_ended, goes_on) =
        if sent.is_ok() { worker.end(&mut producer, transaction, commits) } else { (false, false) };
    seat.coordinator = (has_ended && commits).then_some((node, at)).or(seat.coordinator);
    *slot = goes_on.then_some(producer);
    goes_on && commits
}
