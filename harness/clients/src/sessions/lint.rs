//! Finds the mistakes in a session case. Most of them would otherwise look like faults of the client.

use std::collections::BTreeSet;

use anyhow::{Context as _, bail, ensure};
use codec::Protocol;
use messages::owned::{FetchRequest, Request as _};
use serde_json::{Value as Json, json};

use super::damage::Damage;
use super::fault::{Effect, Fault, Lasts};
use super::plan::{Plan, Step, Who};
use super::{PREFIX, SessionCase, errors, offers, partial, versions};
use crate::server::model::Change;
use base::case::cite;
use base::case::file::{LONGEST_MS, Wrong};
use base::peer::session::Feature;
use base::rows::word;

const MOST_PARTITIONS: i32 = 16;
const MOST_TOPICS: usize = 4;
/// The limits of one round of traffic, in all partitions.
const ROUND_RECORDS: usize = 2_000;
const ROUND_BYTES: usize = 1 << 20;
/// The same after the step `volume`. The results of more records do not fit into one reply.
const VOLUME_RECORDS: usize = 12_000;
const VOLUME_BYTES: usize = 4 << 20;
const HIGHEST_OFFSET: i64 = i32::MAX as i64;
const NODES: std::ops::RangeInclusive<i32> = 1..=3;
/// A consumer that returns far more records than this counts as one that repeats them.
const MOST_RECORDS: usize = 600;

/// The settings that the work decides, and those that are a time.
const OF_WORK: [&str; 4] = ["idempotent", "transactional_id", "group", "protocol"];
const TIMES: [&str; 9] = [
    "revoke_ms",
    "request_timeout_ms",
    "metadata_age_ms",
    "delivery_timeout_ms",
    "linger_ms",
    "auto_commit_ms",
    "session_timeout_ms",
    "heartbeat_ms",
    "rebalance_timeout_ms",
];

type Checked = anyhow::Result<()>;

pub fn of_written(protocol: &Protocol, case: &SessionCase) -> Vec<Wrong> {
    let mut wrong = check(protocol, case);
    if super::all().iter().any(|other| (&other.head.api, &other.head.slug) == (&case.head.api, &case.head.slug)) {
        wrong.push(("id".to_owned(), "a bundled case has this id: choose another".to_owned()));
    }
    wrong
}

pub fn check(protocol: &Protocol, case: &SessionCase) -> Vec<Wrong> {
    let (plan, mut wrong) = (&case.plan, case.head.lint(protocol, &|_| cite::About::Message));
    let mut note = |place: String, checked: Checked| wrong.extend(checked.err().map(|what| (place, what.to_string())));
    note(String::new(), check_head(protocol, case));
    note(String::new(), check_cluster(plan));
    note("dialect".to_owned(), check_dialect(plan));
    for (key, value) in &plan.settings {
        note(format!("settings.{key}"), check_setting(plan, key, value));
    }
    for (index, fault) in plan.faults.iter().enumerate() {
        note(format!("faults[{index}]"), check_fault(index, fault).and_then(|()| check_traffic_fault(plan, fault)));
    }
    let partitions = plan.partitions.saturating_mul(plan.topics.min(MOST_TOPICS) as i32);
    let mut walk =
        Walk { plan, partitions, open: [].into(), reading: [].into(), stopped: 0, records: 0, has_backlog: false };
    match plan.steps.iter().enumerate().find_map(|(index, step)| Some((index, walk.take(*step).err()?))) {
        Some((index, what)) => note(format!("steps[{index}]"), Err(what)),
        None => note("steps".to_owned(), check_steps(plan)),
    }
    wrong
}

fn check_head(protocol: &Protocol, SessionCase { head, plan, .. }: &SessionCase) -> Checked {
    ensure!(head.slug.starts_with(PREFIX), "start the id of a session with {PREFIX:?}");
    check_api(&head.api)?;
    let mut offered = versions::of_server(protocol, &head.api);
    if let Some(name) = &plan.release {
        let names = || Vec::from_iter(offers::all().iter().map(|offer| offer.release)).join(", ");
        let offer = offers::find(name).with_context(|| format!("release must be one of {}", names()))?;
        offered = offered.intersect(offer.of(&head.api));
    }
    ensure!(!head.versions.is_none() && offered.includes(head.versions), "versions must lie within {offered}");
    Ok(())
}

fn check_api(api: &str) -> Checked {
    let all = || Vec::from_iter(errors::table().iter().map(|request| &*request.api)).join(", ");
    ensure!(errors::find(api).is_some(), "a session has no {api} request, only {}", all());
    Ok(())
}

fn check_cluster(plan: &Plan) -> Checked {
    ensure!((1..=MOST_PARTITIONS).contains(&plan.partitions), "partitions must be 1 to {MOST_PARTITIONS}");
    ensure!((1..=MOST_TOPICS).contains(&plan.topics), "topics must be 1 to {MOST_TOPICS}");
    if let Some(traffic) = plan.traffic {
        let records = traffic.records.saturating_mul(plan.topics * plan.partitions as usize);
        ensure!(records > 0, "traffic.records must be at least 1");
        let fits = records <= ROUND_RECORDS && records.saturating_mul(traffic.bytes) <= ROUND_BYTES;
        ensure!(
            fits,
            "traffic is at most {ROUND_RECORDS} records and {ROUND_BYTES} bytes in a round, in all partitions"
        );
        ensure!(!plan.uses(Feature::MemberOffsets), "this work has no traffic");
    }
    ensure!(plan.committed.keys().all(|one| (0..plan.partitions).contains(one)), "committed names no partition");
    plan.committed.values().chain(&plan.breaks).try_for_each(|offset| check_offset(*offset))?;
    records::write(&json!(plan.log)).map_err(|what| anyhow::anyhow!("log: {what}"))?;
    if let Some(login) = plan.login {
        let mechanisms = [Feature::Plain, Feature::ScramSha256, Feature::ScramSha512];
        ensure!(mechanisms.contains(&login.mechanism), "login.mechanism must be plain, scram-sha-256 or scram-sha-512");
    }
    plan.work_ms.into_iter().chain(plan.login.and_then(|login| login.lifetime_ms)).try_for_each(check_time)
}

fn check_dialect(plan: &Plan) -> Checked {
    ensure!(!plan.is_about_deviation || !plan.dialect.deviations.is_empty(), "needs_deviation needs a deviation here");
    plan.dialect.check()
}

fn check_setting(plan: &Plan, key: &str, value: &Json) -> Checked {
    match key {
        _ if OF_WORK.contains(&key) => {
            ensure!(plan.work.blank().settings.get(key) == Some(value), "`work` decides this")
        }
        _ if TIMES.contains(&key) => {
            ensure!(value.as_u64().is_some_and(|time| i32::try_from(time).is_ok()), "must be a number of milliseconds");
        }
        "read_committed" | "batch_reads" | "end_events" => ensure!(value.is_boolean(), "must be true or false"),
        "compression" => ensure!(value == "gzip", "must be \"gzip\""),
        "rack" => ensure!(value.is_string(), "must be a name, such as \"rack-1\""),
        "assignor" => {
            ensure!(plan.assignor().is_some(), "must be one of {}", Feature::ASSIGNORS.map(Feature::name).join(", "));
            ensure!(plan.uses(Feature::Group), "only a classic group has an assignor");
        }
        "buffer_bytes" => {
            ensure!(value.as_u64().is_some_and(|size| (1 << 20..1 << 30).contains(&size)), "must be 1 MiB to 1 GiB")
        }
        _ => bail!(
            "unknown setting: use read_committed, compression, rack, assignor, buffer_bytes, batch_reads, end_events, {}",
            TIMES.join(", ")
        ),
    }
    let lacks_partner = key == "delivery_timeout_ms" && !plan.settings.contains_key("request_timeout_ms");
    ensure!(!lacks_partner, "also set a shorter request_timeout_ms");
    Ok(())
}

fn check_fault(index: usize, fault: &Fault) -> Checked {
    use Change::*;
    check_api(&fault.api)?;
    ensure!(fault.after.is_none_or(|after| after < index), "after_fault must name an earlier fault, counted from 0");
    ensure!(fault.after.is_some() || !fault.is_at_same_node, "same_node needs after_fault");
    ensure!(index > 0 || !fault.is_optional, "the first fault cannot be optional");
    ensure!(fault.lasts != Lasts::Times(0), "times must be at least 1");
    ensure!(fault.node.is_none_or(|node| NODES.contains(&node)), "the cluster has no node {}", fault.node.unwrap_or(0));
    ensure!(fault.part.is_none() || fault.error().is_some(), "part needs an error");
    ensure!(fault.part.is_none_or(|part| partial::has(&fault.api, part)), "{} has no such part", fault.api);
    let is_of_batch = fault.damage().is_some_and(|damage| Damage::OF_BATCHES.contains(&damage));
    ensure!(!is_of_batch || fault.api == FetchRequest::API, "only a Fetch response has batches");
    ensure!(fault.damage().is_none() || fault.change.is_none(), "damage brings no change: use afterwards");
    let of_faults = [
        MoveLeaders,
        MoveCoordinators,
        Evict,
        Rebalance,
        Fence,
        ForgetFetchSessions,
        ForgetProducers,
        AddTopic,
        Disconnect,
        StopAll,
    ];
    let names = || of_faults.map(word).join(", ");
    for change in [fault.change, fault.afterwards].into_iter().flatten() {
        match change {
            Outage(time) => check_time(time)?,
            _ => ensure!(of_faults.contains(&change), "make this change a step, or use outage, {}", names()),
        }
    }
    if let Lasts::Millis(time) = fault.lasts {
        check_time(time)?;
    }
    fault.delay_ms.map_or(Ok(()), check_time)
}

/// The steps of `meanwhile` can come at any time, so they must not depend on other steps.
fn check_traffic_fault(plan: &Plan, fault: &Fault) -> Checked {
    use Step::*;
    let needs_traffic = fault.effect == Effect::Queued || !fault.meanwhile.is_empty();
    ensure!(!needs_traffic || plan.traffic.is_some(), "queued and meanwhile need the step \"run\"");
    let (is_member, is_producer) = (plan.work.is_member(), plan.work.is_producer());
    if fault.meanwhile == plan.work.restart() && !plan.work.has_transactions() {
        return Ok(());
    }
    for (index, step) in fault.meanwhile.iter().enumerate() {
        let is_fit = match *step {
            Close(Who::Consumer) => is_member && fault.meanwhile.get(index + 1) == Some(&Join(Who::Consumer)),
            Join(who) | Close(who) => is_member && who != Who::Producer,
            Flush => is_producer && !plan.work.has_transactions(),
            Seek(offset) => !is_member && !is_producer && check_offset(offset).is_ok(),
            SetPaused(_) => !is_member && !is_producer,
            Linger(time) => !is_producer && check_time(time).is_ok(),
            _ => false,
        };
        ensure!(is_fit, "meanwhile cannot have {} here: see docs/maintainers/session-cases.md", json!(step));
    }
    Ok(())
}

fn check_steps(plan: &Plan) -> Checked {
    ensure!(plan.steps.iter().any(|step| matches!(step, Step::Open(_) | Step::Join(_))), "no step opens a client");
    let replaces_log = |step: &Step| match step {
        Step::Change(change) => change.removes_records(),
        step => matches!(step, Step::Overtake(_)),
    };
    let has_topics = plan.uses(Feature::Topics);
    ensure!(!has_topics || !plan.steps.iter().any(replaces_log), "removing records needs a session with one topic");
    let has_outage = plan.changes().any(|change| matches!(change, Change::Outage(_)));
    ensure!(!has_outage || plan.changes().all(|one| one != Change::StopAll), "use either outage or stop-all");
    ensure!(plan.faults.is_empty() || plan.steps.contains(&Step::Arm), "add the step \"arm\" where the faults begin");
    Ok(())
}

fn check_time(millis: u64) -> Checked {
    ensure!(millis <= LONGEST_MS, "a time must be at most {LONGEST_MS} ms");
    Ok(())
}

fn check_offset(offset: i64) -> Checked {
    ensure!((0..=HIGHEST_OFFSET).contains(&offset), "an offset must be 0 to {HIGHEST_OFFSET}");
    Ok(())
}

/// What the steps so far have done.
struct Walk<'p> {
    plan: &'p Plan,
    partitions: i32,
    open: BTreeSet<Who>,
    /// The consumers that have partitions or a subscription.
    reading: BTreeSet<Who>,
    stopped: i32,
    records: usize,
    has_backlog: bool,
}

impl Walk<'_> {
    fn take(&mut self, step: Step) -> Checked {
        use Step::*;
        let has_transactions = self.plan.is_set("transactional_id");
        match step {
            Open(who) => self.open(who),
            Close(who) => self.close(who),
            Leave => self.need_member(Who::Consumer).and_then(|()| self.close(Who::Consumer)),
            Finish => self.close(Who::Producer),
            Arm | Disarm | AwaitRecovery | AppendMarker(_) => Ok(()),
            Volume(volume) => {
                let records = volume.records.saturating_mul(self.partitions.unsigned_abs() as usize);
                let fits =
                    (1..=VOLUME_RECORDS).contains(&records) && records.saturating_mul(volume.bytes) <= VOLUME_BYTES;
                ensure!(
                    fits,
                    "a volume is 1 to {VOLUME_RECORDS} records and at most {VOLUME_BYTES} bytes, in all partitions"
                );
                ensure!(self.plan.work.is_producer(), "only a producer has a volume");
                Ok(())
            }
            Begin => {
                ensure!(has_transactions, "this work has no transactions");
                self.need_open(Who::Producer)
            }
            Change(change) => self.change(change),
            Pause(time) => check_time(time),
            Send | SendTo(_) | SendKeys | SendAnywhere if has_transactions => {
                bail!("this work sends records only in \"transact\"")
            }
            Send | SendKeys | SendAnywhere | Flush => self.need_open(Who::Producer),
            SendTo(partition) => self.need_open(Who::Producer).and_then(|()| self.need_partition(partition)),
            Transact(transaction) | TransactUnflushed(transaction) => {
                ensure!(has_transactions, "this work has no transactions");
                ensure!(!transaction.has_offsets || self.partitions > 1, "offsets need two partitions");
                self.need_open(Who::Producer)
            }
            Backlog => {
                let is_first = !std::mem::replace(&mut self.has_backlog, true);
                ensure!(
                    is_first && self.partitions <= 2,
                    "a session has at most one backlog, in at most two partitions"
                );
                self.need_reader(Who::Consumer)
            }
            Append | AppendOpen => self.append(1),
            Overtake(age_ms) => {
                ensure!(u32::try_from(age_ms).is_ok(), "the age must be 0 to {} ms", u32::MAX);
                self.append(3)
            }
            Assign(offset) => {
                ensure!(!self.plan.is_set("group"), "a member of a group takes \"subscribe\"");
                self.reading.insert(Who::Consumer);
                self.need_open(Who::Consumer).and_then(|()| check_offset(offset))
            }
            Subscribe(who) => {
                ensure!(who != Who::Producer, "only a consumer subscribes");
                self.reading.insert(who);
                self.need_member(who)
            }
            Seek(offset) => self.need_reader(Who::Consumer).and_then(|()| check_offset(offset)),
            AwaitFaults if self.plan.traffic.is_some() => self.need_worker(),
            Run(time) => self.need_worker().and_then(|()| check_time(time)),
            Join(who) => self.take(Open(who)).and_then(|()| self.take(Subscribe(who))),
            Drain | AwaitFaults | SetPaused(_) | LookUp(_) => self.need_reader(Who::Consumer),
            Linger(time) => self.need_reader(Who::Consumer).and_then(|()| check_time(time)),
            Settle => self.need_member(Who::Consumer),
            Share => self.need_member(Who::Second),
            Stay(time) | StayBusy(time) | Busy(time) => self.need_member(Who::Consumer).and_then(|()| check_time(time)),
        }
    }

    fn open(&mut self, who: Who) -> Checked {
        let feature = if who == Who::Producer { Feature::Producer } else { Feature::Consumer };
        ensure!(self.plan.work.blank().uses(feature), "this work has no {}", feature.name());
        ensure!(self.open.insert(who), "{:?} is already open", who.name());
        Ok(())
    }

    fn close(&mut self, who: Who) -> Checked {
        self.need_open(who)?;
        self.open.remove(&who);
        self.reading.remove(&who);
        Ok(())
    }

    fn append(&mut self, batches: usize) -> Checked {
        self.records += 3 * batches * self.partitions.unsigned_abs() as usize;
        ensure!(self.records <= MOST_RECORDS, "a session appends at most {MOST_RECORDS} records");
        Ok(())
    }

    fn change(&mut self, change: Change) -> Checked {
        use Change::*;
        match change {
            Grow => self.partitions = self.partitions.saturating_add(1),
            StopNode => {
                self.stopped += 1;
                ensure!(self.stopped < *NODES.end(), "one node must stay");
            }
            Outage(time) => check_time(time)?,
            Leaderless(partition) => self.need_partition(partition)?,
            Truncate(offset) | DeleteBefore(offset) | PendOffset(offset) => check_offset(offset)?,
            Readdress(node) => ensure!(NODES.contains(&node), "the cluster has no node {node}"),
            FallBehind(node) | DropReplica(node) => {
                ensure!(NODES.contains(&node) && node > self.stopped, "the cluster has no node {node}");
            }
            _ => {}
        }
        Ok(())
    }

    fn need_partition(&self, partition: i32) -> Checked {
        ensure!((0..self.partitions).contains(&partition), "the topic has no partition {partition}");
        Ok(())
    }

    fn need_open(&self, who: Who) -> Checked {
        ensure!(self.open.contains(&who), "this step needs {} before it", json!(Step::Open(who)));
        Ok(())
    }

    /// Each open consumer polls in a round of traffic.
    fn need_worker(&self) -> Checked {
        if self.plan.work.is_producer() {
            return self.need_open(Who::Producer);
        }
        let first = self.open.first().copied().unwrap_or(Who::Consumer);
        self.open.iter().chain([&first]).try_for_each(|who| self.need_reader(*who))
    }

    fn need_reader(&self, who: Who) -> Checked {
        self.need_open(who)?;
        ensure!(self.reading.contains(&who), "this step needs \"assign\" or \"subscribe\" before it");
        Ok(())
    }

    fn need_member(&self, who: Who) -> Checked {
        ensure!(self.plan.is_set("group"), "this work has no group");
        self.need_reader(who)
    }
}
