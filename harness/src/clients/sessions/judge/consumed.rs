//! Compares what consumers returned and committed with the log.

use std::collections::BTreeMap;

use messages::owned::{OffsetCommitRequest, Request as _};
use serde_json::Value as Json;

use super::Wrong;
use crate::clients::sessions::plan::{Due, Plan, Who};
use crate::clients::sessions::record::{Event, Offsets, Ran};
use crate::peer::session::Consumed;
use crate::rows::Class;
use crate::server::model::{Change, Standing, Stored};

/// How far the application has got in a partition.
#[derive(Clone, Copy, Debug, Default)]
struct Place {
    /// The offset after all records that it has.
    next: i64,
    /// The offset after the last record that a poll returned.
    last: Option<i64>,
    /// The lowest offset to which a group may go back: its last commit, or an offset that its coordinator gave it.
    floor: i64,
    /// The lowest offset that the coordinator gave it since the first record.
    given: Option<i64>,
}

struct Reader<'r> {
    plan: &'r Plan,
    ran: &'r Ran,
    log: usize,
    places: BTreeMap<i32, Place>,
    /// Whether the client has told its application of an error since the log was replaced.
    is_warned: bool,
}

type Checked = Result<(), (Class, &'static str)>;

pub(super) fn check(plan: &Plan, ran: &Ran) -> Result<(), Wrong> {
    let start =
        |(partition, offset): (&i32, &i64)| (*partition, Place { next: *offset, floor: *offset, ..Place::default() });
    let mut reader = Reader { plan, ran, log: 0, places: plan.committed.iter().map(start).collect(), is_warned: false };
    // Whether the last commit succeeded, and whether the trap struck it.
    let (mut commit, mut is_struck) = (None, false);
    for (at, event) in ran.events.iter().enumerate() {
        reader.is_warned |= reader.log > 0 && event.is_report();
        let mut checked = Ok(());
        match event {
            Event::Moved(only, next) => {
                (0..plan.partitions).filter(|at| only.is_none_or(|only| only == *at)).for_each(|at| {
                    reader.places.insert(at, Place { next: *next, ..Place::default() });
                })
            }
            Event::Changed(Change::Recreate) => reader.cut(0),
            Event::Changed(Change::Truncate(offset)) => reader.cut(*offset),
            Event::Changed(Change::DeleteBefore(_)) => reader.log += 1,
            Event::Asked(offsets) => reader.give(offsets),
            Event::Polled(who, polled) => {
                checked = polled.records.iter().try_for_each(|record| reader.take(*who, record))
            }
            Event::Struck { .. } => {
                is_struck = plan.trap.as_ref().is_some_and(|trap| trap.api == OffsetCommitRequest::API)
            }
            Event::Call { op, failure, .. } if op == "commit" => commit = Some(failure.is_none()),
            Event::Committed(offsets) => {
                let is_struck = std::mem::take(&mut is_struck);
                checked = commit.take().map_or(Ok(()), |is_done| reader.commit(offsets, is_done, is_struck));
            }
            _ => {}
        }
        checked.map_err(|(class, what)| Wrong { class, what: what.to_owned(), at })?;
    }
    Ok(())
}

impl<'r> Reader<'r> {
    fn stored(&self, partition: i32) -> &'r [Stored] {
        let found = usize::try_from(partition).ok().and_then(|partition| self.ran.logs.get(self.log)?.get(partition));
        found.map_or(&[], |records| records)
    }

    /// The first record from an offset on that the application has to get.
    fn due(&self, partition: i32, from: i64) -> Option<i64> {
        let is_shown = |record: &&Stored| record.standing == Standing::Committed || !self.plan.is_set("read_committed");
        self.stored(partition).iter().filter(is_shown).map(|record| record.offset).find(|offset| *offset >= from)
    }

    /// The log has other records from this offset on.
    fn cut(&mut self, offset: i64) {
        self.log += 1;
        for place in self.places.values_mut() {
            *place = Place { next: place.next.min(offset), floor: 0, last: None, given: Some(0) };
        }
    }

    fn give(&mut self, offsets: &Offsets) {
        for (partition, place) in self.places.iter_mut().filter(|(_, place)| place.last.is_some()) {
            let offset = offsets.get(partition).copied().unwrap_or(0);
            place.given = Some(place.given.map_or(offset, |given| given.min(offset)));
        }
    }

    fn take(&mut self, who: Who, record: &Consumed) -> Checked {
        let (&Consumed { partition, offset, .. }, is_group) = (record, self.plan.is_set("group"));
        let place = self.places.get(&partition).copied().unwrap_or_default();
        let Some(stored) = self.stored(partition).iter().find(|stored| stored.offset == offset) else {
            return Err((Class::WrongValue, "the consumer returns a record at an offset that has none"));
        };
        let floor = if is_group { place.floor.min(place.given.unwrap_or(i64::MAX)) } else { place.next };
        if (&record.key, &record.value) != (&Json::from(stored.key.clone()), &Json::from(stored.value.clone())) {
            return Err((
                Class::WrongValue,
                "the consumer returns a record with another key or value than the log has",
            ));
        } else if self.due(partition, offset) != Some(offset) {
            return Err((Class::WrongValue, "the consumer of committed records returns one of an aborted transaction"));
        } else if self.is_warned && self.plan.due == Due::Either {
            // The application knows that its position is void.
        } else if self.due(partition, place.next).is_some_and(|due| due < offset) {
            return Err((Class::WrongValue, "the consumer skips records"));
        } else if offset < floor && is_group {
            return Err((Class::WrongValue, "the consumer returns records from before its group's committed offset"));
        } else if offset < floor {
            let again = "the consumer returns a record again";
            let early = "the consumer returns a record from before the offset that it was given";
            return Err((Class::WrongValue, if place.last.is_some() { again } else { early }));
        }
        let last = if who == Who::Consumer { Some(offset + 1) } else { place.last };
        self.places.insert(partition, Place { next: place.next.max(offset + 1), last, ..place });
        Ok(())
    }

    fn commit(&mut self, offsets: &Offsets, is_done: bool, is_struck: bool) -> Checked {
        for (partition, place) in self.places.clone() {
            let (Some(last), stored) = (place.last, offsets.get(&partition).copied().unwrap_or(0)) else { continue };
            // After a rebalance, a commit may leave out a partition that was taken away meanwhile.
            let is_owed = is_done && (is_struck && self.plan.due != Due::Rejoin || self.is_steady());
            if self.log == 0 && self.due(partition, place.next).is_some_and(|due| due < stored) {
                return Err((Class::WrongValue, "the consumer commits an offset beyond the records that it returned"));
            } else if is_owed && stored < last {
                return Err((Class::ErrorHidden, "the consumer reports a commit that the coordinator does not have"));
            }
            self.places.insert(partition, Place { floor: stored.min(place.next), ..place });
        }
        Ok(())
    }

    /// Whether the group never rebalanced. After a rebalance, a member asks for its offsets again.
    fn is_steady(&self) -> bool {
        let is_trouble = |event: &Event| matches!(event, Event::Struck { .. } | Event::Changed(_));
        let has_records = |event: &Event| matches!(event, Event::Polled(_, polled) if !polled.records.is_empty());
        let mut at_work = self.ran.events.iter().skip_while(|event| !has_records(event));
        !at_work.any(|event| matches!(event, Event::Asked(_))) && !self.ran.events.iter().any(is_trouble)
    }
}
