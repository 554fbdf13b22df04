//! A member's place in a consumer group of either protocol: how it gets, keeps and loses its partitions.

use std::time::{Duration, Instant};

use codec::ErrorCode;

use super::PARTITIONS;
use super::readers::Position;
use super::worker::{REQUEST, Worker, may_pass};
use crate::stress::event::{Op, Part, Place, Time};
use base::driver::group::{JOINS, LEAVES, Member, member_id};
use base::driver::{Error, admin};

const HEARTBEAT: Duration = Duration::from_millis(300);
/// After it has left, a member of KIP-848 stays away until the others have taken its partitions. Otherwise it would get
/// them back at once, and nobody would have to release any.
const ABSENCE: Duration = HEARTBEAT.saturating_mul(2);
/// A join waits for the other members, and for the sessions of those that are gone.
const JOIN: Duration = Duration::from_secs(20);
/// With these, the coordinator refuses a member's request before it acts.
pub const OUTDATED: [ErrorCode; 4] = [
    ErrorCode::ILLEGAL_GENERATION,
    ErrorCode::UNKNOWN_MEMBER_ID,
    ErrorCode::REBALANCE_IN_PROGRESS,
    ErrorCode::STALE_MEMBER_EPOCH,
];
/// With these, a coordinator refuses a member because the others have another protocol.
const UNMIXED: [ErrorCode; 2] = [ErrorCode::INCONSISTENT_GROUP_PROTOCOL, ErrorCode::GROUP_ID_NOT_FOUND];

/// The partitions of the first topic that have these indexes, in order.
pub fn places(indexes: impl IntoIterator<Item = i32>) -> Vec<Place> {
    let indexes = Vec::from_iter(indexes);
    (0..PARTITIONS).filter(|place| indexes.contains(&(*place).into())).collect()
}

pub struct Seat {
    pub member: Member,
    /// Whether it has the classic protocol, and not that of KIP-848.
    is_classic: bool,
    /// The partitions that a KIP-848 coordinator last told it to own.
    due: Vec<Place>,
    /// The generation and the id of its last assignment.
    synced: Option<(i32, String)>,
    /// The partitions that it owns, or `None` if it has to join.
    assigned: Option<Vec<Place>>,
    /// When it began to ask for the next assignment.
    joining_since: Option<Time>,
    /// The node that last acknowledged a write for the group, and when that write began.
    pub coordinator: Option<(Option<i32>, Time)>,
    heard: Instant,
    leaves: Instant,
    /// The earliest time at which the member joins again.
    returns: Instant,
}

impl Seat {
    pub fn new(worker: &mut Worker) -> Seat {
        let workload = worker.stage.workload;
        let group = workload.named(&base::rows::word(worker.part));
        let mut seat = Seat {
            member: Member::new(&group, vec![workload.settings.name.clone()]),
            is_classic: true,
            due: Vec::new(),
            synced: None,
            assigned: None,
            joining_since: None,
            coordinator: None,
            heard: Instant::now(),
            leaves: Instant::now(),
            returns: Instant::now(),
        };
        seat.start_anew(worker);
        seat
    }

    /// Chooses the protocol and the length of its next stay.
    fn start_anew(&mut self, worker: &mut Worker) {
        self.is_classic = match worker.part {
            Part::ConsumerGroups => false,
            Part::MixedGroups => worker.choose(2) == 0,
            _ => true,
        };
        self.member.id = if self.is_classic { String::new() } else { member_id(worker.choose(u64::MAX)) };
        // A member of KIP-848 does not stop the others, so it can come and go often. A short stay ends during a handover.
        let stay = if self.is_classic { 4000 + worker.choose(16_000) } else { 500 << worker.choose(5) };
        self.leaves = self.returns.max(Instant::now()) + Duration::from_millis(stay);
    }

    fn own(&mut self, worker: &Worker, places: Option<Vec<Place>>) {
        if self.assigned != places {
            worker.note(Op::Owns { partitions: places.clone().unwrap_or_default() });
            self.assigned = places;
        }
    }

    /// Sends a heartbeat if one is due, and now and then leaves. Returns whether the assignment still holds.
    pub fn is_kept(&mut self, worker: &mut Worker) -> bool {
        let Some(before) = self.assigned.clone() else { return false };
        if Instant::now() >= self.leaves {
            self.leave(worker);
        } else if self.heard.elapsed() >= HEARTBEAT && self.is_classic {
            let beat = worker.once(REQUEST, |caller| self.member.heartbeat(caller));
            self.heard = Instant::now();
            self.after(worker, &beat);
        } else if self.heard.elapsed() >= HEARTBEAT {
            self.reconcile(worker);
        }
        self.assigned == Some(before)
    }

    /// Acts on the result of one of the member's requests.
    pub fn after<T>(&mut self, worker: &mut Worker, result: &Result<T, Error>) {
        let Some(code) = result.as_ref().err().and_then(Error::code) else { return };
        if OUTDATED.contains(&code) {
            self.own(worker, None);
        }
        if UNMIXED.contains(&code) && self.assigned.is_none() {
            self.start_anew(worker);
        } else if code == ErrorCode::UNKNOWN_MEMBER_ID && self.is_classic {
            self.member.id.clear();
        }
    }

    pub fn leave(&mut self, worker: &mut Worker) {
        self.own(worker, None);
        let member = &mut self.member;
        if !self.is_classic {
            member.generation = LEAVES;
            // Otherwise its partitions have no owner for 45 seconds.
            let _ = worker.insist(REQUEST, may_pass, |caller| member.report(caller, &[]));
            self.returns = Instant::now() + ABSENCE;
        } else if !member.id.is_empty() {
            let _ = worker.once(REQUEST, |caller| admin::remove_member(caller, &member.group, &member.id));
        }
        self.start_anew(worker);
    }

    /// Sends a heartbeat of KIP-848, and takes what is new. Like a busy application, it is slow to release a partition.
    fn reconcile(&mut self, worker: &mut Worker) {
        let mut owned = self.assigned.clone().unwrap_or_default();
        if worker.choose(3) == 0 {
            owned.retain(|place| self.due.contains(place));
            self.own(worker, Some(owned.clone()));
        }
        let partitions = Vec::from_iter(owned.iter().map(|place| worker.partition(*place)));
        let heard = worker.once(REQUEST, |caller| self.member.report(caller, &partitions));
        self.heard = Instant::now();
        match heard {
            Ok(None) => self.own(worker, Some(owned)),
            Ok(Some(indexes)) => {
                self.due = places(indexes);
                self.own(worker, Some(places(owned.iter().chain(&self.due).map(|place| (*place).into()))));
            }
            Err(_) => {
                self.own(worker, None);
                self.after(worker, &heard);
                worker.back_off();
            }
        }
    }

    /// Asks for an assignment.
    fn join(&mut self, worker: &mut Worker) {
        if Instant::now() < self.returns {
            return worker.back_off();
        }
        if !self.is_classic {
            self.member.generation = JOINS;
            return self.reconcile(worker);
        }
        let since = *self.joining_since.get_or_insert_with(|| worker.stage.log.now());
        let joined = worker.once(JOIN, |caller| self.member.join(caller).and_then(|()| self.member.assigned()));
        self.after(worker, &joined);
        let Ok(assigned) = joined else { return worker.back_off() };
        let now = (self.member.generation, self.member.id.clone());
        // A coordinator stores each new generation. It can repeat an old one from memory.
        if self.synced.replace(now.clone()) != Some(now) {
            self.coordinator = Some((worker.driver.last_node, since));
        }
        self.own(worker, Some(places(assigned.into_iter().map(|(_, index)| index))));
        (self.joining_since, self.heard) = (None, Instant::now());
    }

    /// Reads the group's offset for a partition.
    pub fn committed(&self, worker: &mut Worker, place: Place) -> Option<i64> {
        let partition = worker.partition(place);
        // A short wait, so that the session does not expire.
        let offset =
            worker.insist(Duration::from_secs(2), may_pass, |caller| self.member.committed(caller, partition)).ok()?;
        let since = self.coordinator.filter(|(node, _)| *node == worker.driver.last_node).map_or(0, |(_, since)| since);
        worker.note(Op::GotOffset { group: worker.part, partition: place, offset, since });
        Some(offset)
    }

    /// Returns the committed position of each assigned partition, and the node that knew them.
    pub fn positions(&mut self, worker: &mut Worker) -> Option<(Vec<Position>, Option<i32>)> {
        if !self.is_kept(worker) && self.assigned.is_none() {
            self.join(worker);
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
