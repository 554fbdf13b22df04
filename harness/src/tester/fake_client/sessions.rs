//! The sessions of the fake client: the suite's own driver, which sends its records at each `flush`.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};
use codec::ErrorCode;
use messages::owned::{ApiVersionsRequest, JoinGroupRequest, Request as _};
use records::{OwnedBatch, OwnedRecord};
use serde::Deserialize as _;
use serde_json::{Value as Json, json};

use base::driver::consent::Consent;
use base::driver::consumer::fetch;
use base::driver::group::Member;
use base::driver::producer::Producer;
use base::driver::{Caller, Driver, Error, Node, Partition, Route, admin, retrying};
use base::peer::session::Feature::{self, Consumer, Group, Idempotent, ReadCommitted, Seek, SendOffsets, Transactions};
use base::peer::session::{Position, Produced};
use base::wire::security::Security;

/// What its sessions can do.
pub const FEATURES: [Feature; 12] = [
    Feature::Producer,
    Idempotent,
    Transactions,
    SendOffsets,
    Consumer,
    Seek,
    ReadCommitted,
    Group,
    Feature::Pause,
    Feature::Committed,
    Feature::Linger,
    Feature::EndEvents,
];
/// How long it repeats a request.
const PATIENCE: Duration = Duration::from_secs(10);
/// The limits of a batch.
const BATCH_RECORDS: usize = 10_000;
const BATCH_BYTES: usize = 900_000;

pub struct Session {
    fault: &'static str,
    settings: Json,
    driver: Driver,
    producer: Producer,
    unsent: Vec<Produced>,
    /// Whether the transaction has neither records nor offsets, so that the broker knows nothing of it.
    is_empty: bool,
    member: Option<Member>,
    topic: String,
    positions: BTreeMap<i32, i64>,
    paused: Option<i32>,
    /// The partitions whose last fetch has failed.
    failed: BTreeSet<i32>,
}

fn text(json: &Json) -> String {
    json.as_str().unwrap_or_default().to_owned()
}

fn as_record(Produced { key, value, headers, .. }: Produced) -> OwnedRecord {
    let headers = headers.into_iter().map(|header| (header.key.into(), Some(header.value.into()))).collect();
    let timestamp = chrono::Utc::now().timestamp_millis();
    OwnedRecord { key: key.map(Into::into), value: value.map(Into::into), timestamp, headers, offset: 0 }
}

/// Splits the records of one partition at the limits of a batch. Each batch but the last is full.
fn batches(records: &[Produced]) -> impl Iterator<Item = (&[Produced], bool)> {
    let longest = records.iter().filter_map(|record| record.value.as_ref()).map(String::len).max().unwrap_or(0);
    let most = (BATCH_BYTES / longest.max(1)).clamp(1, BATCH_RECORDS);
    records.chunks(most).map(move |batch| (batch, batch.len() == most))
}

fn may_pass(error: &Error) -> bool {
    error.is_transient() || error.code().is_none_or(ErrorCode::is_retriable)
}

/// Repeats a request after each error that may pass.
fn insist<T>(driver: &mut Driver, mut work: impl FnMut(&mut Driver) -> Result<T, Error>) -> Result<T, Error> {
    retrying(Instant::now() + PATIENCE, may_pass, || {
        // A case holds a late error back for two seconds. An attempt that ends then would sometimes miss it.
        driver.deadline = Some(Instant::now() + Duration::from_secs(3));
        work(driver).inspect_err(|_| driver.ask_another())
    })
}

impl Session {
    pub fn open(fault: &'static str, settings: &Json) -> anyhow::Result<Session> {
        let node = |server: &str| Ok(Node::new(vec![server.parse()?], Security::default(), Consent::ALL.into()));
        let mut driver = Driver::new(text(&settings["bootstrap"]).split(',').map(node).collect::<anyhow::Result<_>>()?);
        let id = settings["transactional_id"].as_str().map(str::to_owned);
        let producer = match settings["idempotent"] == true || id.is_some() {
            true => insist(&mut driver, |driver| Producer::start(driver, id.clone()))?,
            false => Producer::default(),
        };
        let (settings, topic, positions) = (settings.clone(), String::new(), BTreeMap::new());
        Ok(Session {
            fault,
            settings,
            driver,
            producer,
            unsent: Vec::new(),
            is_empty: true,
            member: None,
            topic,
            positions,
            paused: None,
            failed: BTreeSet::new(),
        })
    }

    fn is(&self, fault: &str) -> bool {
        self.fault == fault
    }

    fn partition(&mut self, index: i32) -> anyhow::Result<Partition> {
        let all = insist(&mut self.driver, |driver| admin::partitions(driver, &[&self.topic]))?;
        all.into_iter().find(|one| one.index == index).context("there is no such partition")
    }

    pub fn perform(&mut self, message: &Json) -> anyhow::Result<Json> {
        let op = message["op"].as_str().unwrap_or_default();
        self.is_empty &= !matches!(op, "send" | "send_offsets");
        match op {
            "send" => self.unsent.extend(Vec::<Produced>::deserialize(&message["records"])?),
            "flush" => return self.flush(),
            "begin" => self.is_empty = true,
            "commit_transaction" | "abort_transaction" if self.is_empty => {}
            "send_offsets" => self.send_offset(&message["group"], Position::deserialize(&message["offsets"][0])?)?,
            "commit_transaction" => self.end(true)?,
            "abort_transaction" => self.end(false)?,
            "assign" => {
                Vec::deserialize(&message["partitions"])?.into_iter().for_each(|partition| self.seek(partition))
            }
            "seek" if self.is("ignores-seeks") => {}
            "seek" if self.is("retries-from-before-a-seek") && !self.failed.is_empty() => {}
            "seek" => self.seek(Position::deserialize(message)?),
            "subscribe" if self.is("needs-old-joins") && !self.offers_old_joins()? => bail!("JoinGroup v1 is gone"),
            "subscribe" => {
                self.topic = text(&message["topics"][0]);
                self.member = Some(Member::new(&text(&self.settings["group"]), vec![self.topic.clone()]));
            }
            "pause" if self.is("ignores-pauses") => {}
            "pause" => self.paused = Some(i32::deserialize(&message["Partition"])?),
            "resume" => self.paused = None,
            "committed" => return self.committed(i32::deserialize(&message["Partition"])?),
            "poll" => return self.poll(),
            "commit" => self.commit()?,
            other => bail!("a session has no operation {other}"),
        }
        Ok(json!({}))
    }

    fn offers_old_joins(&mut self) -> anyhow::Result<bool> {
        let caller: &mut dyn Caller = &mut self.driver;
        let offered = caller.call_up_to(0, Route::Any, &ApiVersionsRequest::default())?.api_keys;
        Ok(offered.iter().any(|api| api.api_key == JoinGroupRequest::KEY.0 && api.min_version <= 1))
    }

    fn reaches_a_node(&mut self) -> bool {
        self.driver.deadline = None;
        admin::partitions(&mut self.driver, &[&self.topic]).is_ok()
    }

    /// Whether its process ends as it closes.
    pub fn dies_at_close(&mut self) -> bool {
        self.is("dies-closing-in-an-outage") && !self.reaches_a_node()
    }

    fn flush(&mut self) -> anyhow::Result<Json> {
        if self.is("drops-records-in-an-outage") && !self.topic.is_empty() && !self.reaches_a_node() {
            return Ok(json!({ "Sent": Json::from_iter(self.unsent.drain(..).map(|_| json!({}))) }));
        }
        let (records, mut receipts) = (std::mem::take(&mut self.unsent), Vec::new());
        let partitions = records.chunk_by(|one, next| one.partition == next.partition);
        let mut batches = Vec::from_iter(partitions.flat_map(batches).enumerate());
        if self.is("sends-last-first") {
            batches.reverse();
        }
        for (index, (batch, is_full)) in batches {
            self.topic = batch[0].topic.clone();
            let to = self.partition(batch[0].partition.unwrap_or(0))?;
            let written = self.write(&to, &OwnedBatch::new(batch.iter().cloned().map(as_record).collect()), is_full);
            let step = i64::from(!self.is("one-offset-a-batch"));
            receipts.extend((0..batch.len() as i64).map(|at| match &written {
                Ok(offset) => (index, json!({ "Partition": to.index, "Offset": offset + at * step })),
                Err(_) if self.is("hides-failed-sends") => (index, json!({})),
                Err(error) => (index, json!({ "error": error.to_string() })),
            }));
        }
        receipts.sort_by_key(|(index, _)| *index);
        Ok(json!({ "Sent": Json::from_iter(receipts.into_iter().map(|(_, receipt)| receipt)) }))
    }

    fn write(&mut self, to: &Partition, batch: &OwnedBatch, is_full: bool) -> Result<i64, Error> {
        if self.is("never-retries") {
            return self.producer.send(&mut self.driver, to, batch.clone());
        }
        let renews = self.is("new-id-for-a-retry") || self.is("new-id-for-a-full-batch") && is_full;
        let (renews, mut is_retry) = (renews && self.settings["idempotent"] == true, false);
        insist(&mut self.driver, |driver| {
            if std::mem::replace(&mut is_retry, true) && renews {
                self.producer = Producer::start(driver, None)?;
            }
            self.producer.send(driver, to, batch.clone())
        })
    }

    fn send_offset(&mut self, group: &Json, Position { topic, partition, offset }: Position) -> anyhow::Result<()> {
        self.topic = topic;
        let mut member = Member::new(&text(group), Vec::new());
        member.generation = -1;
        let of = self.partition(partition)?;
        let is_outside = self.is("offsets-outside-transactions");
        Ok(insist(&mut self.driver, |driver| match is_outside {
            true => member.commit(driver, &[(&of, offset)]),
            false => self.producer.send_offset(driver, &member, &of, offset),
        })?)
    }

    fn end(&mut self, commits: bool) -> Result<(), Error> {
        let commits = commits || self.is("commits-for-an-abort");
        let ended = insist(&mut self.driver, |driver| self.producer.end(driver, commits));
        if self.is("hides-failed-ends") { Ok(()) } else { ended }
    }

    fn seek(&mut self, to: Position) {
        self.topic = to.topic;
        self.positions.insert(to.partition, to.offset);
    }

    /// Joins the group unless it is in it, and finds its positions.
    fn stay_in_group(&mut self) -> anyhow::Result<()> {
        let Some(mut member) = self.member.clone() else { return Ok(()) };
        if !member.id.is_empty() && insist(&mut self.driver, |driver| member.heartbeat(driver)).is_ok() {
            return Ok(());
        }
        let joined = insist(&mut self.driver, |driver| member.join(driver));
        self.member = Some(member.clone());
        self.positions.clear();
        for (_, index) in joined.and_then(|()| member.assigned())? {
            let of = self.partition(index)?;
            let committed = insist(&mut self.driver, |driver| member.committed(driver, &of))?;
            self.positions.insert(index, if self.is("ignores-commits") { 0 } else { committed.max(0) });
        }
        Ok(())
    }

    fn poll(&mut self) -> anyhow::Result<Json> {
        self.stay_in_group()?;
        let (mut records, is_committed) =
            (Vec::new(), self.settings["read_committed"] == true && !self.is("polls-aborted"));
        for (index, offset) in self.positions.clone() {
            if self.paused == Some(index) || self.is("stops-reading") && offset > 6 {
                continue;
            }
            let from = self.partition(index)?;
            self.driver.deadline = Some(Instant::now() + Duration::from_secs(2));
            self.failed.insert(index);
            let fetched = match fetch(&mut self.driver, &from, offset, is_committed) {
                Ok(fetched) => fetched,
                Err(error) if may_pass(&error) || self.is("hides-failed-fetches") => {
                    let step = i64::from(self.is("skips-after-errors")) - i64::from(self.is("repeats-after-errors"));
                    self.positions.insert(index, (offset + step).max(0));
                    continue;
                }
                Err(error) => return Ok(json!({ "Records": records, "Errors": [{ "error": error.to_string() }] })),
            };
            self.failed.remove(&index);
            let last = fetched.records.last().map_or(offset, |record| record.offset + 1);
            self.positions.insert(index, if self.is("stops-at-empty-batches") { last } else { fetched.next });
            let shown = |bytes: Option<Vec<u8>>| bytes.map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
            records.extend(fetched.records.into_iter().map(|record| {
                json!({ "Partition": index, "Offset": record.offset, "Key": shown(record.key), "Value": shown(record.value) })
            }));
        }
        Ok(json!({ "Records": records }))
    }

    fn committed(&mut self, index: i32) -> anyhow::Result<Json> {
        let (member, of) = (self.member.clone().context("the consumer has no group")?, self.partition(index)?);
        let offset = match insist(&mut self.driver, |driver| member.committed(driver, &of)) {
            Err(_) if self.is("hides-failed-lookups") => -1,
            found => found?,
        };
        Ok(json!({ "Offset": (offset >= 0).then_some(offset) }))
    }

    fn commit(&mut self) -> anyhow::Result<()> {
        let member = self.member.clone().context("the consumer has no group")?;
        let ahead =
            i64::from(self.is("commits-ahead") || self.is("counts-end-events") && self.settings["end_events"] == true);
        let offsets =
            self.positions.clone().into_iter().map(|(index, offset)| Ok((self.partition(index)?, offset + ahead)));
        let offsets: Vec<_> = offsets.collect::<anyhow::Result<_>>()?;
        let offsets = Vec::from_iter(offsets.iter().map(|(of, offset)| (of, *offset)));
        let done = insist(&mut self.driver, |driver| member.commit(driver, &offsets));
        if self.is("hides-failed-commits") { Ok(()) } else { Ok(done?) }
    }
}
