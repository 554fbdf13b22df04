//! Compares what consumers returned and committed with the log.

use std::collections::{BTreeMap, BTreeSet};

use messages::owned::{FetchRequest, OffsetCommitRequest, Request as _};
use serde_json::Value as Json;

use super::Wrong;
use crate::server::model::{Change, Standing, Stored};
use crate::sessions::plan::{Due, Lookup, Plan, Who};
use crate::sessions::record::{Event, Offsets, Ran, name_of, offset_name};
use base::peer::session::{Consumed, Feature};
use base::rows::{Class, Kind, Symptom};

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
    /// Whether any member has returned a record.
    is_read: bool,
}

/// A member under traffic, since it was opened.
#[derive(Default)]
struct Member {
    /// The group's offsets whenever any member asked for them.
    given: Vec<Offsets>,
    /// The partitions from which it has returned a record.
    read: BTreeSet<i32>,
    /// Whether it has told its application of a rebalance.
    tells_of_rebalances: bool,
    /// For each of those partitions: where it restarts if its first records were from before a rebalance.
    restarts: Offsets,
}

struct Reader<'r> {
    plan: &'r Plan,
    ran: &'r Ran,
    log: usize,
    places: BTreeMap<i32, Place>,
    members: BTreeMap<Who, Member>,
    /// Whether the client has told its application of an error since the log was replaced or damaged.
    is_warned: bool,
    /// The index of the current event.
    at: usize,
}

type Checked = Result<(), Wrong>;

pub(super) fn check(plan: &Plan, ran: &Ran) -> Result<(), Wrong> {
    let start =
        |(partition, offset): (&i32, &i64)| (*partition, Place { next: *offset, floor: *offset, ..Place::default() });
    let mut reader = Reader {
        plan,
        ran,
        log: 0,
        places: plan.committed.iter().map(start).collect(),
        members: BTreeMap::new(),
        is_warned: false,
        at: 0,
    };
    // Whether the last commit succeeded, and whether the fault struck it.
    let (mut commit, mut is_struck) = (None, false);
    for (at, event) in ran.events.iter().enumerate() {
        reader.is_warned |= (reader.log > 0 || plan.has_damage()) && event.is_report();
        reader.at = at;
        match event {
            Event::Moved(only, next) => (0..plan.partitions * plan.topics as i32)
                .filter(|at| only.is_none_or(|only| only == *at))
                .for_each(|at| {
                    reader.places.insert(at, Place { next: *next, ..Place::default() });
                }),
            Event::Changed(Change::Recreate | Change::ReplaceCluster) => reader.cut(0),
            Event::Changed(Change::Truncate(offset)) => reader.cut(*offset),
            Event::Changed(Change::DeleteBefore(_)) => reader.log += 1,
            Event::Call { who, op, .. } if op == "open" && plan.traffic.is_some() => {
                reader.members.insert(*who, Member::default());
            }
            Event::Asked(offsets) => reader.give(offsets),
            Event::Polled(who, polled) => {
                if !polled.rebalances.is_empty() {
                    reader.hear_of_rebalance(*who);
                }
                polled.records.iter().try_for_each(|record| reader.take(*who, record))?;
            }
            // Under traffic, the commit may be that of another member.
            Event::Struck { fault, .. } if plan.traffic.is_none() => {
                is_struck |= plan.api_of_fault(*fault) == OffsetCommitRequest::API
            }
            Event::Call { op, failure, .. } if op == "commit" => commit = Some(failure.is_none()),
            Event::Committed(offsets) => {
                let is_struck = std::mem::take(&mut is_struck);
                // An automatic commit promises nothing about its time.
                if let Some(is_done) = commit.take().or(plan.uses(Feature::AutoCommit).then_some(false)) {
                    reader.commit(offsets, is_done, is_struck)?;
                }
            }
            Event::Left { offsets, .. } => reader.commit(offsets, false, false)?,
            Event::Changed(Change::PendOffset(offset)) => reader.places.extend([start((&0, offset))]),
            Event::Found { lookup: Lookup::Position, offset, .. } => reader.check_position(*offset)?,
            Event::Found { lookup, offset, actual } if offset != actual => {
                let what = Kind::WrongLookup
                    .saying(format!("{} returns another offset than the broker has", lookup.feature().name()))
                    .in_call(&lookup.feature().name());
                return Err(reader.wrong(what, format!("{} instead of {}", offset_name(*offset), offset_name(*actual))));
            }
            _ => {}
        }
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
        self.since(partition, from).iter().find(is_shown).map(|record| record.offset)
    }

    fn at_offset(&self, partition: i32, offset: i64) -> Option<&'r Stored> {
        self.since(partition, offset).first().filter(|stored| stored.offset == offset)
    }

    fn since(&self, partition: i32, offset: i64) -> &'r [Stored] {
        let stored = self.stored(partition);
        &stored[stored.partition_point(|stored| stored.offset < offset)..]
    }

    /// The log has other records from this offset on.
    fn cut(&mut self, offset: i64) {
        self.log += 1;
        for place in self.places.values_mut() {
            *place = Place { next: place.next.min(offset), floor: 0, last: None, given: Some(0), is_read: false };
        }
    }

    /// A member may begin a partition at any offset that it may have been given, although another has committed since.
    /// Its first records may also be from before a rebalance of which it tells later, or never. It then restarts at the
    /// offset that the coordinator gave it.
    fn begin(&mut self, who: Who, partition: i32, offset: i64) {
        let Some(member) = self.members.get_mut(&who) else { return };
        if !member.read.insert(partition) {
            return;
        }
        let place = self.places.entry(partition).or_default();
        let given = member.given.iter().map(|offsets| offsets.get(&partition).copied().unwrap_or(0));
        let start = given.clone().find(|given| *given == offset && place.is_read);
        let restart = given.skip(1).min();
        member.restarts.extend(restart.map(|offset| (partition, offset)));
        let untold = restart.filter(|_| !member.tells_of_rebalances);
        place.given = [untold, start, place.given].into_iter().flatten().min();
    }

    fn hear_of_rebalance(&mut self, who: Who) {
        let Some(member) = self.members.get_mut(&who) else { return };
        member.tells_of_rebalances = true;
        for (partition, offset) in std::mem::take(&mut member.restarts) {
            let place = self.places.entry(partition).or_default();
            place.given = Some(place.given.map_or(offset, |given| given.min(offset)));
        }
    }

    fn give(&mut self, offsets: &Offsets) {
        self.members.values_mut().for_each(|member| member.given.push(offsets.clone()));
        for (partition, place) in self.places.iter_mut().filter(|(_, place)| place.is_read) {
            let offset = offsets.get(partition).copied().unwrap_or(0);
            place.given = Some(place.given.map_or(offset, |given| given.min(offset)));
        }
    }

    fn wrong(&self, what: impl Into<Symptom>, instance: String) -> Wrong {
        Wrong::new(Class::WrongValue, what, self.at).about(instance)
    }

    fn told(&self, partition: i32, offset: i64) -> String {
        let stored = self.at_offset(partition, offset);
        let name = stored.map(|stored| format!(" ({})", name_of(&stored.key, &stored.value))).unwrap_or_default();
        format!("{partition}@{offset}{name}")
    }

    /// The lowest offset at which the consumer may go on.
    fn floor(&self, place: Place) -> i64 {
        if self.plan.is_set("group") { place.floor.min(place.given.unwrap_or(i64::MAX)) } else { place.next }
    }

    /// The first record below an offset that the application has yet to get.
    fn missed(&self, partition: i32, below: i64) -> Option<String> {
        let next = self.places.get(&partition).map_or(0, |place| place.next);
        let due = self.due(partition, next).filter(|due| *due < below)?;
        Some(format!("no poll has returned {}", self.told(partition, due)))
    }

    /// Some libraries know no position until they have returned a record.
    fn check_position(&self, position: Option<i64>) -> Checked {
        let place = self.places.get(&0).copied().unwrap_or_default();
        let Some(position) = position else { return Ok(()) };
        let lowest = if self.is_steady() { place.next } else { self.floor(place) };
        if position < lowest || self.missed(0, position).is_some() {
            let instance = format!("{position} instead of {}", place.next);
            return Err(self.wrong(Kind::WrongPosition, instance));
        }
        Ok(())
    }

    fn take(&mut self, who: Who, record: &Consumed) -> Checked {
        let (&Consumed { partition, offset, .. }, is_group) = (record, self.plan.is_set("group"));
        self.begin(who, partition, offset);
        let place = self.places.get(&partition).copied().unwrap_or_default();
        let wrong = |what| Err(self.wrong(what, self.told(partition, offset)));
        let Some(stored) = self.at_offset(partition, offset) else {
            return wrong(Kind::PhantomRecord);
        };
        let is_early = offset < self.floor(place);
        if (&record.key, &record.value) != (&Json::from(stored.key.clone()), &Json::from(stored.value.clone())) {
            return wrong(Kind::ChangedRecord);
        } else if self.due(partition, offset) != Some(offset) {
            return wrong(Kind::AbortedRead);
        } else if self.is_warned && self.plan.due == Due::Either {
            // The application knows that its position is void.
        } else if let Some(missed) = self.missed(partition, offset) {
            return Err(self.wrong(Kind::SkippedRecords, missed));
        } else if is_early && is_group {
            return wrong(Kind::ReadBeforeCommit);
        } else if is_early && place.last.is_some() {
            return wrong(Kind::RepeatedRecord);
        } else if is_early {
            return wrong(Kind::ReadBeforeStart);
        }
        let last = if who == Who::Consumer { Some(offset + 1) } else { place.last };
        self.places.insert(partition, Place { next: place.next.max(offset + 1), last, is_read: true, ..place });
        Ok(())
    }

    fn commit(&mut self, offsets: &Offsets, is_done: bool, is_struck: bool) -> Checked {
        let missed = offsets.iter().find_map(|(partition, stored)| self.missed(*partition, *stored));
        if let Some(missed) = missed.filter(|_| self.log == 0) {
            return Err(self.wrong(Kind::CommitAhead, missed));
        }
        for (partition, place) in self.places.clone() {
            let (Some(last), stored) = (place.last, offsets.get(&partition).copied().unwrap_or(0)) else { continue };
            // After a rebalance, a commit may leave out a partition that was taken away meanwhile.
            let is_owed = is_done && (is_struck && !self.plan.must_rejoin() || self.is_steady());
            if is_owed && stored < last {
                let what = Kind::LostCommit;
                let instance = format!("partition {partition} has {stored} instead of {last}");
                return Err(Wrong::new(Class::ErrorHidden, what, self.at).about(instance));
            }
            self.places.insert(partition, Place { floor: stored.min(place.next), ..place });
        }
        Ok(())
    }

    /// Whether the group never rebalanced. After a rebalance, a member asks for its offsets again.
    fn is_steady(&self) -> bool {
        let has_begun = |event: &Event| match event {
            Event::Polled(_, polled) => !polled.records.is_empty(),
            // Other members may join before a poll returns what was fetched.
            Event::Request { api, .. } => api == FetchRequest::API && self.plan.traffic.is_some(),
            _ => false,
        };
        let mut at_work = self.ran.events.iter().skip_while(|event| !has_begun(event));
        !at_work.any(|event| matches!(event, Event::Asked(_))) && !self.ran.events.iter().any(Event::is_trouble)
    }
}
