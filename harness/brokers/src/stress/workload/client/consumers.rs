//! The work of a real client's consumers. The suite's own client checks their commits, and that they read to the end.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use serde::de::IgnoredAny;
use serde_json::{Value as Json, json};

use super::{Session, sessions};
use crate::stress::event::{Op, Place, Span};
use crate::stress::workload::PARTITIONS;
use crate::stress::workload::worker::{REQUEST, Worker};
use base::driver::consumer::fetch;
use base::driver::group::Member;
use base::parallel::locked;
use base::peer::broke_protocol;
use base::peer::session::{Consumed, Feature, Polled};

/// A member that was killed holds up its group for this long.
const SESSION_MS: u64 = 10_000;

/// The offset after the records that were returned, by partition.
type Positions = [i64; PARTITIONS as usize];

impl Session<'_, '_> {
    /// Polls once. Returns the records of each partition, or `None` if the client is gone.
    fn poll(&mut self) -> Option<BTreeMap<Place, Vec<Span>>> {
        let polled: Polled = self.call("poll", json!({ "timeout_ms": 200 })).unwrap_or_default();
        polled.errors.into_iter().for_each(|reported| _ = self.trouble(format!("poll: {}", reported.error)));
        if polled.records.is_empty() {
            base::interrupt::pause(Duration::from_millis(10));
        }
        let mut spans: BTreeMap<Place, Vec<Span>> = BTreeMap::new();
        for Consumed { partition, offset, key, value } in polled.records {
            let Some(place) = Place::try_from(partition).ok().filter(|place| *place < PARTITIONS) else {
                self.worker.stage.stop(broke_protocol(&format!("poll returned the partition {partition}")));
                return None;
            };
            let (number, defect) = self.worker.payloads.check_json(&key, &value);
            if let Some(defect) = defect {
                let what = base::output::cut(&format!("the client returned the key {key} and the value {value}"));
                self.worker.begin(Op::Defect {
                    partition: place,
                    offset,
                    defect,
                    count: 1,
                    what,
                    bytes: String::new(),
                });
            }
            spans.entry(place).or_default().extend(number.map(|number| Span(offset, number, 1, -1, String::new())));
        }
        self.is_open.then_some(spans)
    }

    /// Notes a read from an offset on, and returns the offset after it.
    fn read(&self, partition: Place, from: i64, seek: bool, spans: Vec<Span>) -> i64 {
        let next = spans.iter().map(|span| span.0.saturating_add(1)).fold(from, i64::max);
        self.worker.begin(Op::Read { partition, from, next, seek, transaction: None, spans });
        next
    }

    /// Polls a member once. Returns the offset after its new records in each partition that has some.
    fn poll_in_group(&mut self) -> Option<BTreeMap<Place, i64>> {
        let mut returned = BTreeMap::new();
        for (place, spans) in self.poll()? {
            let reached = &mut locked(&self.worker.stage.reached_by_group)[usize::from(place)];
            for rising in spans.chunk_by(|one, next| one.0 < next.0) {
                let next = self.read(place, rising[0].0.min(*reached), true, rising.to_vec());
                *reached = next.max(*reached);
                returned.insert(place, next);
            }
        }
        Some(returned)
    }

    fn read_back(&mut self, returned: BTreeMap<Place, i64>) {
        let outsider = Member::new(&self.worker.stage.workload.named("group"), Vec::new());
        for (place, returned) in returned {
            let partition = self.worker.partition(place);
            // A long wait would cost the member its place.
            let committed = self.worker.once(Duration::from_secs(1), |caller| outsider.committed(caller, partition));
            let Ok(offset) = committed else { return };
            // The other member notes its records before it commits them.
            let reached = locked(&self.worker.stage.reached_by_group)[usize::from(place)];
            self.worker.note(Op::ReadBack { partition: place, offset, returned, reached });
        }
    }

    /// The first committed record from an offset on, as the suite's own client finds it.
    fn next_record(&mut self, place: Place, mut from: i64) -> Option<(Place, i64)> {
        let partition = self.worker.partition(place);
        loop {
            let fetched = self.worker.once(REQUEST, |caller| fetch(caller, partition, from, true)).ok()?;
            if !fetched.records.is_empty() || fetched.next <= from {
                return fetched.records.first().map(|first| (place, first.offset));
            }
            from = fetched.next;
        }
    }

    /// Polls until the consumer has returned one more record of each partition that has one.
    fn await_next(&mut self, mut poll: impl FnMut(&mut Self) -> Option<Positions>) -> Option<()> {
        let (stage, mut positions) = (self.worker.stage, poll(self)?);
        let all = (0..).zip(positions).filter(|_| !stage.has_stopped());
        let mut missing = Vec::from_iter(all.filter_map(|(place, from)| self.next_record(place, from)));
        let mut last_progress = Instant::now();
        while !missing.is_empty() && last_progress.elapsed() < stage.workload.settings.patience && !stage.has_stopped()
        {
            let before = std::mem::replace(&mut positions, poll(self)?);
            if positions != before {
                last_progress = Instant::now();
            }
            missing.retain(|(place, offset)| positions[usize::from(*place)] <= *offset);
        }
        (!stage.has_stopped()).then(|| _ = self.worker.begin(Op::Awaited { missing }))
    }
}

fn consumer(worker: &Worker) -> Json {
    let client = worker.stage.workload.settings.client.as_ref();
    json!({ "kind": "consumer", "read_committed": client.is_some_and(|client| client.has(Feature::ReadCommitted)) })
}

/// Reads all partitions from their start, without a group.
pub fn follow(worker: &mut Worker) {
    let topic = worker.stage.workload.settings.name.clone();
    let partitions =
        Json::from_iter((0..PARTITIONS).map(|place| json!({ "Topic": topic, "Partition": place, "Offset": 0 })));
    sessions(worker, consumer(worker), |session| {
        session.call::<IgnoredAny>("assign", json!({ "partitions": partitions })).ok()?;
        let mut positions = Positions::default();
        let mut poll = |session: &mut Session| {
            for (place, spans) in session.poll()? {
                let position = &mut positions[usize::from(place)];
                *position = session.read(place, *position, *position == 0, spans);
            }
            Some(positions)
        };
        while session.worker.goes_on() {
            poll(session)?;
        }
        session.await_next(poll)
    });
}

/// Reads and commits in a group, and leaves it now and then. A member may go back, but the group must skip nothing.
pub fn consume(worker: &mut Worker) {
    let (workload, mut settings) = (worker.stage.workload, consumer(worker));
    (settings["group"], settings["protocol"]) = (workload.named("group").into(), "consumer".into());
    if !workload.has_new_groups {
        (settings["protocol"], settings["heartbeat_ms"]) = ("classic".into(), 500.into());
        (settings["session_timeout_ms"], settings["rebalance_timeout_ms"]) = (SESSION_MS.into(), SESSION_MS.into());
    }
    sessions(worker, settings, |session| {
        session.call::<IgnoredAny>("subscribe", json!({ "topics": [workload.settings.name] })).ok()?;
        let until = Instant::now() + Duration::from_secs(8 + session.worker.choose(12));
        while session.worker.goes_on() {
            if Instant::now() >= until {
                return None;
            }
            let returned = session.poll_in_group()?;
            let commits = !returned.is_empty() && session.worker.choose(4) == 0;
            if commits && session.call::<IgnoredAny>("commit", json!({})).is_ok() {
                session.read_back(returned);
            }
        }
        session.await_next(|session| session.poll_in_group().map(|_| *locked(&session.worker.stage.reached_by_group)))
    });
}
