//! The work of group members: those that consume and commit, and those that copy in transactions.

use std::time::{Duration, Instant};

use codec::ErrorCode;

use super::PARTITIONS;
use super::readers::{LARGE, Position, read, read_each};
use super::worker::{REQUEST, STEP, Worker, is_in_doubt, may_pass, phase};
use crate::driver::consumer::Limits;
use crate::driver::group::Member;
use crate::driver::producer::Producer;
use crate::driver::{Error, admin};
use crate::history::event::{Op, Part, Phase, Place, Time};

const HEARTBEAT: Duration = Duration::from_millis(300);
/// A join waits for the other members, and for the sessions of those that are gone.
const JOIN: Duration = Duration::from_secs(20);
/// With these, the coordinator refuses a member's request before it acts.
const OUTDATED: [ErrorCode; 3] =
    [ErrorCode::ILLEGAL_GENERATION, ErrorCode::UNKNOWN_MEMBER_ID, ErrorCode::REBALANCE_IN_PROGRESS];
/// The most records that one transaction copies.
const COPIED: u32 = 500;

/// A member's place in its group.
struct Seat {
    member: Member,
    group: Part,
    /// The generation and the id of its last assignment.
    synced: Option<(i32, String)>,
    /// The partitions of that assignment, or `None` if it has to join.
    assigned: Option<Vec<Place>>,
    /// When it began to ask for the next assignment.
    joining_since: Option<Time>,
    /// The node that last acknowledged a write for the group, and when that write began.
    coordinator: Option<(Option<i32>, Time)>,
    heard: Instant,
    leaves: Instant,
}

impl Seat {
    fn new(worker: &mut Worker, group: Part, name: &str) -> Seat {
        let workload = worker.stage.workload;
        let (member, now) = (Member::new(&workload.named(name), vec![workload.settings.name.clone()]), Instant::now());
        Seat {
            member,
            group,
            synced: None,
            assigned: None,
            joining_since: None,
            coordinator: None,
            heard: now,
            leaves: now + Seat::stay(worker),
        }
    }

    fn stay(worker: &mut Worker) -> Duration {
        Duration::from_millis(4000 + worker.choose(16_000))
    }

    /// Sends a heartbeat if one is due, and now and then leaves. Returns whether the assignment still holds.
    fn is_kept(&mut self, worker: &mut Worker) -> bool {
        if self.assigned.is_some() && Instant::now() >= self.leaves {
            self.leave(worker);
        } else if self.assigned.is_some() && self.heard.elapsed() >= HEARTBEAT {
            let beat = worker.once(REQUEST, |caller| self.member.heartbeat(caller));
            self.heard = Instant::now();
            self.after(&beat);
        }
        self.assigned.is_some()
    }

    fn after<T>(&mut self, result: &Result<T, Error>) {
        let code = result.as_ref().err().and_then(Error::code);
        self.assigned.take_if(|_| code.is_some_and(|code| OUTDATED.contains(&code)));
        if code == Some(ErrorCode::UNKNOWN_MEMBER_ID) {
            self.member.id.clear();
        }
    }

    fn leave(&mut self, worker: &mut Worker) {
        let (id, stay) = (std::mem::take(&mut self.member.id), Seat::stay(worker));
        if !id.is_empty() {
            let _ = worker.once(REQUEST, |caller| admin::remove_member(caller, &self.member.group, &id));
        }
        (self.assigned, self.leaves) = (None, Instant::now() + stay);
    }

    /// Takes part in a rebalance. Returns whether it has an assignment.
    fn join(&mut self, worker: &mut Worker) -> bool {
        let since = *self.joining_since.get_or_insert_with(|| worker.stage.log.now());
        let joined = worker.once(JOIN, |caller| self.member.join(caller).and_then(|()| self.member.assigned()));
        self.after(&joined);
        let Ok(assigned) = joined.inspect_err(|_| worker.back_off()) else { return false };
        let now = (self.member.generation, self.member.id.clone());
        // A coordinator stores each new generation. It can repeat an old one from memory.
        if self.synced.replace(now.clone()) != Some(now) {
            self.coordinator = Some((worker.driver.last_node, since));
        }
        let places = assigned
            .into_iter()
            .filter_map(|(_, index)| Place::try_from(index).ok().filter(|place| *place < PARTITIONS));
        (self.assigned, self.joining_since, self.heard) = (Some(places.collect()), None, Instant::now());
        true
    }

    /// Reads the group's offset for a partition.
    fn committed(&self, worker: &mut Worker, place: Place) -> Option<i64> {
        let partition = worker.partition(place);
        // A short wait, so that the session does not expire.
        let offset =
            worker.insist(Duration::from_secs(2), may_pass, |caller| self.member.committed(caller, partition)).ok()?;
        let since = self.coordinator.filter(|(node, _)| *node == worker.driver.last_node).map_or(0, |(_, since)| since);
        worker.note(Op::GotOffset { group: self.group, partition: place, offset, since });
        Some(offset)
    }

    /// Returns the committed position of each assigned partition, and the node that knew them.
    fn positions(&mut self, worker: &mut Worker) -> Option<(Vec<Position>, Option<i32>)> {
        if !self.is_kept(worker) && !self.join(worker) {
            return None;
        }
        let (mut positions, mut nodes) = (Vec::new(), Vec::new());
        for place in self.assigned.clone()? {
            positions.push(Position::new(
                place,
                self.committed(worker, place)
                    .or_else(|| {
                        worker.back_off();
                        None
                    })?
                    .max(0),
            ));
            nodes.push(worker.driver.last_node);
        }
        nodes.dedup();
        (nodes.len() <= 1).then(|| (positions, nodes.pop().flatten()))
    }
}

/// Reads, commits, and reads half of its commits back.
pub fn consume(worker: &mut Worker) {
    let mut seat = Seat::new(worker, Part::Groups, "members");
    while worker.goes_on() {
        let Some((mut positions, _)) = seat.positions(worker) else { continue };
        while worker.goes_on() && seat.is_kept(worker) {
            read_each(worker, &mut positions);
            let Some(&Position { place, offset, .. }) = positions.get(worker.choose(positions.len() as u64) as usize)
            else {
                continue;
            };
            let (at, partition) = (
                worker.begin(Op::SetOffset { group: seat.group, partition: place, offset, transaction: None }),
                worker.partition(place),
            );
            let committed = worker.once(REQUEST, |caller| seat.member.commit(caller, &[(partition, offset)]));
            worker.done(
                at,
                phase(&committed, committed.as_ref().is_err_and(|error| is_in_doubt(error, &OUTDATED))),
                &committed,
            );
            seat.coordinator = committed.is_ok().then_some((worker.driver.last_node, at)).or(seat.coordinator);
            seat.after(&committed);
            if worker.choose(2) == 0 {
                seat.committed(worker, place);
            }
        }
    }
    seat.leave(worker);
}

/// Copies the first topic to the second, as Kafka Streams does with exactly-once.
pub fn copy(worker: &mut Worker) {
    let (mut seat, id) = (Seat::new(worker, Part::Copy, "copiers"), worker.stage.workload.named(&worker.name));
    let mut producer = None;
    while worker.goes_on() {
        producer = producer.or_else(|| worker.start_producer(Some(id.clone())));
        let Some((mut positions, node)) = producer.as_ref().and_then(|_| seat.positions(worker)) else { continue };
        // An application asks for its offsets again whenever it starts, aborts or rebalances.
        while worker.goes_on() && seat.is_kept(worker) && worker.choose(8) > 0 {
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
        crate::interrupt::pause(Duration::from_millis(10));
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
        worker.begin(Op::SetOffset { group: seat.group, partition: place, offset, transaction: Some(transaction) });
    let (partition, is_busy) =
        (worker.partition(place), |error: &Error| error.code() == Some(ErrorCode::CONCURRENT_TRANSACTIONS));
    let sent = worker.insist(STEP, is_busy, |caller| producer.send_offset(caller, &seat.member, partition, offset));
    worker.done(at, phase(&sent, true), &sent);
    seat.after(&sent);
    // If another node takes the offset, the position may have come from a coordinator that was replaced.
    let commits = worker.driver.last_node == node && worker.choose(8) > 0;
    let (has_ended, goes_on) =
        if sent.is_ok() { worker.end(&mut producer, transaction, commits) } else { (false, false) };
    seat.coordinator = (has_ended && commits).then_some((node, at)).or(seat.coordinator);
    *slot = goes_on.then_some(producer);
    goes_on && commits
}
