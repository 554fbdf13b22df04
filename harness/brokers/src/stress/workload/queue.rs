//! The work of the members of a share group.

use std::time::{Duration, Instant};

use super::readers::offsets_in;
use super::seat::places;
use super::worker::{REQUEST, Worker};
use crate::stress::event::{Op, Place};
use base::driver::group::{JOINS, LEAVES, Member, member_id};
use base::driver::share::{Acknowledgement, Acquired, Session, heartbeat};
use base::interrupt::pause;

/// How long a member stays with one partition, between two heartbeats.
const SPELL: Duration = Duration::from_millis(500);

/// Takes records from its partitions in turn. Now and then it leaves, and joins as a new member.
pub fn consume(worker: &mut Worker) {
    let workload = worker.stage.workload;
    let mut member = Member::new(&workload.named("sharers"), vec![workload.settings.name.clone()]);
    while worker.goes_on() {
        (member.id, member.generation) = (member_id(worker.choose(u64::MAX)), JOINS);
        let mut assigned = Vec::new();
        while worker.goes_on()
            && worker.choose(40) > 0
            && let Ok(news) = worker.once(REQUEST, |caller| heartbeat(caller, &mut member))
        {
            assigned = news.map_or(assigned, places);
            match assigned.get(worker.choose(assigned.len() as u64) as usize) {
                Some(place) => work_on(worker, &member, *place),
                None => worker.back_off(),
            }
        }
        member.generation = LEAVES;
        let _ = worker.once(REQUEST, |caller| heartbeat(caller, &mut member));
        worker.back_off();
    }
}

fn work_on(worker: &mut Worker, member: &Member, place: Place) {
    let (mut session, until) = (Session::new(member, worker.partition(place)), Instant::now() + SPELL);
    while worker.goes_on() && Instant::now() < until && take(worker, &mut session, place) {
        pause(Duration::from_millis(10));
    }
    let _ = worker.once(REQUEST, |caller| session.close(caller));
    worker.back_off();
}

/// Fetches once, and mostly accepts what it gets. Returns whether the session goes on.
fn take(worker: &mut Worker, session: &mut Session, partition: Place) -> bool {
    let since = worker.stage.log.now();
    let Acquired { offsets, batches, .. } = match worker.once(REQUEST, |caller| session.fetch(caller)) {
        Ok(acquired) if acquired.offsets.is_empty() => {
            // Apache Kafka empties a throttled response after it has acquired the records, which then stay locked.
            if acquired.is_throttled {
                worker.note(Op::Acquired { partition, since, offsets: None });
            }
            return true;
        }
        Ok(acquired) => acquired,
        Err(error) => {
            if error.is_in_doubt() {
                worker.note(Op::Acquired { partition, since, offsets: None });
            }
            return false;
        }
    };
    // An application gets the records that are both acquired and in the response.
    let mut delivered = Vec::new();
    for (first, last) in offsets_in(worker, partition, batches) {
        let overlaps = offsets.iter().map(|acquired| (first.max(*acquired.start()), last.min(*acquired.end())));
        delivered.extend(overlaps.filter(|(first, last)| first <= last));
    }
    let of = worker.note(Op::Acquired { partition, since, offsets: Some(delivered) });
    let how = match worker.choose(20) {
        // It leaves them to the end of its session.
        0 => return false,
        1..3 => Acknowledgement::Release,
        _ => Acknowledgement::Accept,
    };
    let is_confirmed = worker.once(REQUEST, |caller| session.acknowledge(caller, &offsets, how)).is_ok();
    if is_confirmed && how == Acknowledgement::Accept {
        worker.note(Op::Accepted { of });
    }
    is_confirmed
}
