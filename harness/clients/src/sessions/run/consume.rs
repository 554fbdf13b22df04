//! The steps of a consumer.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use messages::owned::{LeaveGroupRequest, Request as _};
use serde_json::{Value as Json, json};

use super::patience::SHORT_PATIENCE;
use super::{BACKOFF, Over, Player};
use crate::server::model::{Standing, Stored};
use crate::sessions::plan::{Due, Who};
use crate::sessions::record::{Event, abridge};
use base::interrupt::pause;
use base::peer::session::{Feature, Polled, Rebalance};
use base::rows::Kind;
use base::timeouts::{BACKGROUND, REPLAY};

const POLL_MS: u64 = 200;
/// The same under traffic, where a member that waits holds up the others: after a round with records, and after one without.
const BUSY_POLL_MS: u64 = 10;
const IDLE_POLL_MS: u64 = 100;
/// No case without traffic has so many records, so a client that returns more repeats them.
const MOST_RECORDS: usize = 2_000;
/// The size of a backlog in each partition. The Java client and kafka-python return 500 records in a poll.
const BACKLOG: usize = 520;
/// Under traffic, it may also return each record so many times.
const MOST_REPEATS: usize = 10;

impl Player<'_> {
    pub(super) fn assign(&mut self, offset: i64) -> Result<(), Over> {
        let partition = |(topic, index)| json!({ "Topic": topic, "Partition": index, "Offset": offset });
        let message = json!({ "partitions": self.places().into_iter().map(partition).collect::<Json>() });
        self.reached.clear();
        self.note(Event::Moved(None, offset));
        self.must(Who::Consumer, "assign", message)
    }

    pub(super) fn subscribe(&mut self, who: Who) -> Result<(), Over> {
        let message = match self.plan.uses(Feature::Pattern) {
            true => json!({ "pattern": format!("^{}.*", self.name) }),
            false => json!({ "topics": self.first_topics() }),
        };
        self.must(who, "subscribe", message)
    }

    pub(super) fn seek(&mut self, offset: i64) -> Result<(), Over> {
        self.reached.remove(&0);
        self.note(Event::Moved(Some(0), offset));
        self.must(Who::Consumer, "seek", json!({ "Topic": self.name, "Partition": 0, "Offset": offset }))
    }

    /// Polls each consumer once.
    pub(super) fn poll(&mut self) -> Result<(), Over> {
        self.act_meanwhile()?;
        let timeout_ms = match (self.plan.traffic, std::mem::take(&mut self.is_flowing)) {
            (None, _) => POLL_MS,
            (Some(_), true) => BUSY_POLL_MS,
            (Some(_), false) => IDLE_POLL_MS,
        };
        for who in self.consumers() {
            self.note_automatic_commits();
            let started = Instant::now();
            let mut polled: Polled = self.call(who, "poll", json!({ "timeout_ms": timeout_ms }))?.unwrap_or_default();
            self.note_group();
            for record in &mut polled.records {
                let reached = self.reached.entry(record.partition).or_default();
                *reached = record.offset.max(*reached);
                if let Json::String(value) = &mut record.value {
                    abridge(value);
                }
                self.is_flowing = true;
                self.uncommitted.insert(who);
            }
            self.has_second_read |= who == Who::Second && !polled.records.is_empty();
            self.has_given_up |= polled.rebalances.iter().any(|change| match change {
                Rebalance::Assigned(_) => false,
                Rebalance::Revoked(partitions) | Rebalance::Lost(partitions) => !partitions.is_empty(),
            });
            self.returned += polled.records.len();
            let rest = match polled.records.is_empty() {
                true => BACKOFF.min(Duration::from_millis(timeout_ms)).saturating_sub(started.elapsed()),
                false => Duration::from_millis(self.plan.work_ms.unwrap_or(0)),
            };
            if polled != Polled::default() {
                self.note(Event::Polled(who, polled));
            }
            pause(rest);
        }
        let most = MOST_RECORDS + self.plan.traffic.map_or(0, |_| MOST_REPEATS * self.records);
        if self.returned > most { Err(self.stalled(Kind::EndlessRecords)) } else { Ok(()) }
    }

    fn consumers(&self) -> Vec<Who> {
        self.open.iter().copied().filter(|who| *who != Who::Producer).collect()
    }

    fn note_automatic_commits(&mut self) {
        if self.plan.uses(Feature::AutoCommit) && self.committed() != self.offsets {
            self.note_offsets();
        }
    }

    /// Appends and polls, at a pace that keeps a case below `MOST_RECORDS`.
    pub(super) fn feed(&mut self) -> Result<(), Over> {
        self.append();
        pause(BACKOFF);
        self.poll()
    }

    pub(super) fn stalled(&self, what: Kind) -> Over {
        self.note(Event::Stalled(what.sentence().to_owned()));
        Over
    }

    /// The offset of the last record that the consumer has to return, in each partition that has a leader and is not paused.
    fn last_offsets(&self) -> BTreeMap<i32, i64> {
        let is_shown = |record: &&Stored| record.standing == Standing::Committed || !self.plan.is_set("read_committed");
        let partitions = (0..).zip(self.server.with_model(|model| model.stored(&self.name)));
        let led = partitions.filter(|(partition, _)| !self.leaderless.contains(partition));
        let led = led.skip(self.is_paused.into());
        led.filter_map(|(partition, records)| Some((partition, records.iter().rfind(is_shown)?.offset))).collect()
    }

    pub(super) fn drain(&mut self) -> Result<(), Over> {
        let (mut started, last) = (Instant::now(), self.last_offsets());
        let mut reached = self.reached.clone();
        while last.iter().any(|(partition, last)| self.reached.get(partition) < Some(last)) {
            // A backlog takes its time on a busy machine.
            if self.plan.traffic.is_some() && reached != self.reached {
                (started, reached) = (Instant::now(), self.reached.clone());
            }
            if let Err(over) = self.check_time(started, Kind::RecordsStall) {
                self.reveal_skip()?;
                return Err(over);
            }
            self.poll()?;
        }
        Ok(())
    }

    pub(super) fn begin_backlog(&mut self) -> Result<(), Over> {
        let (started, before) = (Instant::now(), self.last_offsets().get(&0).copied());
        let usual = std::mem::replace(&mut self.volume.records, BACKLOG);
        self.append();
        self.volume.records = usual;
        while self.reached.get(&0).copied() <= before {
            self.check_time(started, Kind::RecordsStall)?;
            self.poll()?;
        }
        Ok(())
    }

    /// A consumer that has skipped to the end of the log looks stalled, until it returns a newer record.
    fn reveal_skip(&mut self) -> Result<(), Over> {
        if self.may_have_ended() {
            return Ok(());
        }
        self.append();
        self.linger(SHORT_PATIENCE)
    }

    pub(super) fn settle(&mut self) -> Result<(), Over> {
        self.drain()?;
        let (started, last) = (Instant::now(), self.last_offsets());
        loop {
            if self.plan.uses(Feature::AutoCommit) {
                self.note_automatic_commits();
            } else {
                self.consumers().into_iter().try_for_each(|who| self.commit(who))?;
            }
            if last.iter().all(|(partition, last)| self.offsets.get(partition) > Some(last)) {
                return Ok(());
            }
            self.check_time(started, Kind::CommitStalls)?;
            if started.elapsed() > REPLAY && std::mem::take(&mut self.has_given_up) {
                // An application forgets its offset with the partition, but the library may keep its position.
                self.append();
            }
            self.poll()?;
        }
    }

    pub(super) fn share(&mut self) -> Result<(), Over> {
        let started = Instant::now();
        while !self.has_second_read {
            self.check_time(started, Kind::SecondMemberStalls)?;
            self.append();
            self.linger(Duration::from_millis(POLL_MS))?;
        }
        self.drain()
    }

    /// The generation of the group, if it has all open consumers and does not rebalance.
    pub(super) fn generation(&self) -> Option<i32> {
        let (generation, members) = self.server.with_model(|model| model.stable_group(&self.name))?;
        (members >= self.open.len()).then_some(generation)
    }

    pub(super) fn await_generation(&mut self) -> Result<i32, Over> {
        let started = Instant::now();
        loop {
            if let Some(generation) = self.generation() {
                return Ok(generation);
            }
            self.check_time(started, Kind::JoinStalls)?;
            self.poll()?;
        }
    }

    pub(super) fn stay(&mut self, time: Duration, work: fn(&mut Self) -> Result<(), Over>) -> Result<(), Over> {
        self.await_generation()?;
        // A member may ask for one more rebalance once it knows the topic.
        self.linger(Duration::from_secs(1))?;
        let (generation, started) = (self.await_generation()?, Instant::now());
        while started.elapsed() < time {
            work(self)?;
            if self.generation() != Some(generation) {
                return Err(self.stalled(Kind::NeedlessRebalance));
            }
        }
        Ok(())
    }

    pub(super) fn linger(&mut self, time: Duration) -> Result<(), Over> {
        let started = Instant::now();
        while started.elapsed() < time {
            self.poll()?;
        }
        Ok(())
    }

    pub(super) fn await_faults(&mut self) -> Result<(), Over> {
        let started = Instant::now();
        // A client only leaves when it closes.
        let is_pending =
            |player: &Player| player.watch.seen().schedule.pending().any(|fault| fault.api != LeaveGroupRequest::API);
        while is_pending(self) && started.elapsed() < BACKGROUND {
            self.work()?;
        }
        if self.plan.due == Due::Either && self.plan.traffic.is_none() {
            self.linger(self.time_to_recovery())?;
        }
        let has_struck = |player: &Player| player.watch.seen().schedule.has_injected() && !is_pending(player);
        while self.plan.due == Due::Report && has_struck(self) && !self.watch.seen().is_reported {
            self.check_time(started, Kind::ReportStalls)?;
            self.work()?;
        }
        Ok(())
    }
}
