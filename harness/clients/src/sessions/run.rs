//! Plays a session case: starts its cluster, and takes the client through its steps.

mod append;
mod calls;
mod consume;
mod patience;
mod produce;
mod topics;
mod traffic;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use codec::{ApiVersion, MessageKind, VersionRange};
use messages::owned::{EndTxnRequest, FetchRequest, ListOffsetsRequest, MetadataRequest, ProduceRequest, Request as _};
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::{Value as Json, json};

use self::patience::METADATA_AGE_MS;
use super::fault::Lasts;
use super::offers::Offer;
use super::plan::{HEARTBEAT_MS, Plan, Step, Traffic, Who};
use super::record::{Event, Offsets, Ran, Record, abridge};
use super::transactions::NEW_END;
use super::watch::Watch;
use super::{SessionCase, dialects, offers};
use crate::calls::judge::masked;
use crate::server::model::login::{PASSWORD, Sasl, USER};
use crate::server::model::{self, Change, GroupState, Stored};
use crate::server::{Script, Server};
use base::case::expect::map_text;
use base::interrupt::pause;
use base::peer::session::{Ask, Feature, NoValue, value_of};
use base::peer::{Answer, CLOSE, OperationSupport};
use base::rows::{Level, Verdict};
use base::timeouts::{LONG_PATIENCE, PATIENCE};

/// The pause before a call is repeated.
const BACKOFF: Duration = Duration::from_millis(50);

/// Below a version of Metadata, no broker has an API above a version. Those need topic ids or leader epochs.
const WITH_OLD_METADATA: [(i16, &str, i16); 5] = [
    (10, ProduceRequest::API, 8),
    (10, FetchRequest::API, 12),
    (7, ProduceRequest::API, 6),
    (7, FetchRequest::API, 8),
    (7, ListOffsetsRequest::API, 3),
];

/// What a client has declared.
#[derive(Clone, Debug, Default)]
pub struct Abilities {
    pub features: BTreeSet<Feature>,
    /// Says which compression codecs it cannot read.
    pub consume: OperationSupport,
}

impl Abilities {
    /// Those of a running adapter.
    pub fn of(adapter: &base::peer::Adapter) -> Abilities {
        let consume = adapter.handshake().operations.get("consume").cloned().unwrap_or_default();
        Abilities { features: adapter.features().clone(), consume }
    }

    /// Says why the client cannot run a case.
    pub fn lacks(&self, case: &SessionCase) -> Option<String> {
        if self.features.is_empty() {
            return Some("the client's adapter has no sessions".to_owned());
        }
        let missing = case.plan.needs.difference(&self.features).next();
        let codecs = case.plan.log.iter().filter_map(|batch| batch["Codec"].as_str());
        let missing = missing.map(|feature| format!("the client's sessions lack {}", feature.name()));
        missing.or_else(|| self.consume.lacks("consume", std::iter::empty(), codecs))
    }

    /// Says how many of these checks each further feature would unlock by itself.
    pub fn advice<'c>(&self, checks: impl Iterator<Item = &'c SessionCase>) -> Option<String> {
        let mut unlocked: BTreeMap<Feature, usize> = BTreeMap::new();
        for case in checks {
            if let [only] = Vec::from_iter(case.plan.needs.difference(&self.features))[..] {
                *unlocked.entry(*only).or_default() += 1;
            }
        }
        let listed = Vec::from_iter(unlocked.iter().map(|(feature, count)| format!("{} ({count})", feature.name())));
        let listed = (!listed.is_empty()).then(|| listed.join(", "))?;
        Some(format!(
            "more checks run if the adapter declares these in `sessions`: {listed}. See docs/session-protocol.md"
        ))
    }
}

/// The session cannot go on. Its events say why.
struct Over;

struct Player<'p> {
    plan: &'p Plan,
    /// Unique, so that a client that outlives an earlier case cannot take part in this one.
    name: String,
    /// The API and the version without which the case is `unsupported`.
    about: Option<(&'p str, ApiVersion)>,
    server: Server,
    watch: Arc<Watch>,
    ask: Ask<'p>,
    open: BTreeSet<Who>,
    logs: Vec<Vec<Vec<Stored>>>,
    /// How many records were made.
    records: usize,
    /// What each partition gets in a round.
    volume: Traffic,
    /// For each record that waits for a flush, the number of the first partition of its topic.
    unflushed: Vec<i32>,
    /// Whether the library can be told the partition of a record.
    can_choose_partition: bool,
    /// The members that have returned records since their last commit in a round of traffic.
    uncommitted: BTreeSet<Who>,
    /// Whether the last round of polls has returned records.
    is_flowing: bool,
    /// As it was last noted.
    group: GroupState,
    last_look: Option<Instant>,
    has_overrun: bool,
    transactions: i32,
    /// The highest offset that a poll returned, by partition.
    reached: BTreeMap<i32, i64>,
    leaderless: BTreeSet<i32>,
    has_second_read: bool,
    /// Whether partition 0 is paused.
    is_paused: bool,
    /// The group's offsets as they were last noted.
    offsets: Offsets,
    /// Why the suite itself could not go on.
    broken: Option<String>,
    /// Whether a consumer has lost a partition in a rebalance. `settle` clears it when it appends new records.
    has_given_up: bool,
    returned: usize,
    /// Whether this is the second try after a stall.
    is_patient: bool,
    /// How long a call may take in the first try.
    usual_patience: Duration,
    has_stalled: bool,
    stuck: Option<String>,
}

/// How a case is played.
pub(super) struct Manner {
    pub is_patient: bool,
    pub usual_patience: Duration,
    /// Whether the record gets the deviations that the cluster could have shown, if it shows none.
    pub surveys: bool,
}

const USUAL: Manner = Manner { is_patient: false, usual_patience: PATIENCE, surveys: false };

pub fn run(case: &SessionCase, version: ApiVersion, abilities: &Abilities, ask: Ask) -> Record {
    play(case, version, abilities, ask, USUAL)
}

/// Runs the second try after a stall. It is longer if the case can fail.
pub fn run_patiently(case: &SessionCase, version: ApiVersion, abilities: &Abilities, ask: Ask) -> Record {
    let is_patient = case.head.level == Level::Must && !case.plan.has_old_format();
    play(case, version, abilities, ask, Manner { is_patient, ..USUAL })
}

pub(super) fn play(case: &SessionCase, version: ApiVersion, abilities: &Abilities, ask: Ask, manner: Manner) -> Record {
    static NUMBER: AtomicU64 = AtomicU64::new(0);
    if let Some(why) = abilities.lacks(case).or_else(|| dialects::lack(case, version)) {
        return Record::Unasked(Verdict::Unsupported, why);
    }
    let (plan, name) =
        (&case.plan, format!("session-{}-{}", std::process::id(), NUMBER.fetch_add(1, Ordering::Relaxed)));
    let watch = Arc::new(Watch::new(&name, plan));
    let script = script(case, version, &name).speaking(&plan.dialect);
    let showing = script.showing.clone().or_else(|| manner.surveys.then(Arc::default));
    let server = match Server::hooked(Script { showing: showing.clone(), ..script }, watch.clone()) {
        Ok(server) => server,
        Err(error) => return Record::Unasked(Verdict::HarnessError, format!("the cluster did not start: {error}")),
    };
    server.with_model(|model| {
        model.heartbeat_ms = HEARTBEAT_MS;
        model.transaction_version = if plan.has_new_transactions { 2 } else { 1 };
        model.has_racks = plan.uses(Feature::Rack);
        // A fetch in a session need not name a partition, and would escape an error that lasts or is about that partition.
        if plan.has_fault(|fault| !matches!(fault.lasts, Lasts::Once | Lasts::Times(_)) || fault.part.is_some()) {
            model.session_slots = 0;
        }
        (1..plan.topics).for_each(|_| model.undergo(&name, Change::AddTopic));
        // The group and the transactions start on the first node, whatever their name.
        model.apply(&model::Move::Group { group: name.clone(), to: 1 });
        model.apply(&model::Move::Transaction { transaction: name.clone(), to: 1 });
        plan.committed.iter().for_each(|(partition, offset)| model.set_committed(&name, *partition, *offset));
        model.logs(&name).iter_mut().for_each(|log| (log.breaks, log.cuts) = (plan.breaks.clone(), plan.cuts));
    });
    let mut player = Player {
        plan,
        name,
        about: plan.is_about_version.then_some((&case.head.api, version)),
        server,
        watch,
        ask,
        open: BTreeSet::new(),
        logs: Vec::new(),
        records: 0,
        volume: plan.traffic.unwrap_or_default(),
        unflushed: Vec::new(),
        can_choose_partition: !abilities.features.contains(&Feature::NoPartitionChoice),
        uncommitted: BTreeSet::new(),
        is_flowing: false,
        group: GroupState::default(),
        last_look: None,
        has_overrun: false,
        transactions: 0,
        reached: BTreeMap::new(),
        leaderless: BTreeSet::new(),
        has_second_read: false,
        is_paused: false,
        offsets: plan.committed.clone(),
        broken: None,
        has_given_up: false,
        returned: 0,
        is_patient: manner.is_patient,
        usual_patience: manner.usual_patience,
        has_stalled: false,
        stuck: None,
    };
    let mut steps = Vec::new();
    let (Ok(()) | Err(Over)) = plan.steps.iter().try_for_each(|step| {
        steps.push(player.watch.seen().events.len());
        player.take(*step)
    });
    while let Some(who) = player.open.last() {
        let (Ok(()) | Err(Over)) = player.take(Step::Close(*who));
    }
    player.keep_logs();
    if let Some(why) = player.broken.or(player.server.await_listeners().err()) {
        return Record::Unasked(Verdict::HarnessError, why);
    }
    let mut seen = player.watch.seen();
    Record::Ran(Ran {
        events: std::mem::take(&mut seen.events),
        logs: player.logs,
        versions: seen.versions.clone(),
        stuck: player.stuck,
        times: std::mem::take(&mut seen.times),
        exchanges: std::mem::take(&mut seen.exchanges),
        shown: showing.map(|showing| showing.met()).unwrap_or_default(),
        steps,
    })
}

fn script(case: &SessionCase, version: ApiVersion, name: &str) -> Script {
    let plan = &case.plan;
    let mut caps = plan.release.as_deref().and_then(offers::find).map_or_else(model::versions, Offer::of_server);
    let older =
        WITH_OLD_METADATA.into_iter().filter(|(since, ..)| case.head.api == MetadataRequest::API && version.0 < *since);
    let old_end = (!plan.has_new_transactions).then_some((EndTxnRequest::API, NEW_END - 1));
    for (api, highest) in
        older.map(|(_, api, highest)| (api, highest)).chain(old_end).chain([(&*case.head.api, version.0)])
    {
        let key = definitions::bundled().api(api, MessageKind::Request).and_then(|spec| spec.api_key);
        if let Some(range) = key.and_then(|key| caps.get_mut(&key.0)) {
            *range = range.intersect(VersionRange::new(ApiVersion(0), ApiVersion(highest)));
        }
    }
    let log = |partition| if partition == 0 { plan.log.clone() } else { Vec::new() };
    let sasl = plan.login.map(|login| Sasl {
        mechanisms: vec![login.mechanism.name().to_uppercase()],
        wrong: None,
        binary_salt: false,
        session: login.lifetime_ms.map(Duration::from_millis),
    });
    let records = Some((0..plan.partitions.into()).map(|partition| (partition, log(partition))).collect());
    Script { caps, topics: vec![name.to_owned()], nodes: [1, 2, 3].into(), records, sasl, ..Script::default() }
}

impl Player<'_> {
    fn take(&mut self, step: Step) -> Result<(), Over> {
        match step {
            Step::Open(who) => self.open(who)?,
            Step::Close(who) if !self.open.contains(&who) => {}
            Step::Close(who) => self.close(who)?,
            Step::Arm => self.watch.seen().schedule.arm(),
            Step::Disarm => self.watch.seen().schedule.disarm(),
            Step::Volume(volume) => self.volume = volume,
            Step::Begin => self.begin(true)?,
            Step::Change(change) => self.change(change)?,
            Step::Pause(millis) => pause(Duration::from_millis(millis)),
            Step::Send => self.send(0..self.partitions())?,
            Step::SendTo(partition) => self.send_to(partition)?,
            Step::SendKeys => self.send_keys()?,
            Step::SendAnywhere => self.send_anywhere()?,
            Step::Flush => _ = self.results_of("flush")?,
            Step::Finish => _ = self.results_of("finish")?,
            Step::Transact(transaction) => self.transact(transaction)?,
            Step::Append => self.append(),
            Step::AppendOpen => self.append_open(),
            Step::AppendMarker(commits) => self.append_marker(commits),
            Step::Overtake(age_ms) => self.overtake(age_ms),
            Step::Assign(offset) => self.assign(offset)?,
            Step::Subscribe(who) => self.subscribe(who)?,
            Step::Seek(offset) => self.seek(offset)?,
            Step::Backlog => self.begin_backlog()?,
            Step::Drain => self.drain()?,
            Step::Settle => self.settle()?,
            Step::Share => self.share()?,
            Step::Stay(millis) => self.stay(Duration::from_millis(millis), Self::poll)?,
            Step::StayBusy(millis) => self.stay(Duration::from_millis(millis), Self::feed)?,
            Step::Linger(millis) => self.linger(Duration::from_millis(millis))?,
            Step::AwaitFaults => self.await_faults()?,
            Step::AwaitRecovery => pause(self.time_to_recovery()),
            Step::TransactUnflushed(transaction) => self.transact_unflushed(transaction)?,
            Step::SetPaused(is_paused) => self.set_paused(is_paused)?,
            Step::LookUp(lookup) => self.look_up(lookup)?,
            Step::Leave => self.leave()?,
            Step::Join(who) => self.join(who)?,
            Step::Run(millis) => self.run_for(Duration::from_millis(millis))?,
            Step::Busy(millis) => self.stay_away(Duration::from_millis(millis))?,
        }
        Ok(())
    }

    fn open(&mut self, who: Who) -> Result<(), Over> {
        let bootstrap = Vec::from_iter(self.server.addresses().values().map(ToString::to_string)).join(",");
        let (own, other) =
            if who == Who::Producer { ("transactional_id", "group") } else { ("group", "transactional_id") };
        let mut settings = self.plan.settings.clone();
        settings.remove(other);
        let mut message = Json::from(settings);
        if self.plan.is_set(own) {
            message[own] = self.name.clone().into();
        }
        if self.is_patient && message["metadata_age_ms"].is_null() {
            message["metadata_age_ms"] = METADATA_AGE_MS.into();
        }
        message["kind"] = if who == Who::Producer { "producer" } else { "consumer" }.into();
        message["bootstrap"] = bootstrap.into();
        if let Some(login) = self.plan.login {
            let mechanism = login.mechanism.name().to_uppercase();
            message["sasl"] = json!({ "mechanism": mechanism, "user": USER, "password": PASSWORD });
        }
        // An adapter may keep a client that failed to start.
        self.open.insert(who);
        self.must(who, "open", message)
    }

    fn close(&mut self, who: Who) -> Result<(), Over> {
        self.open.remove(&who);
        if who == Who::Producer {
            self.unflushed.clear();
        }
        if self.plan.traffic.is_some() || self.server.is_down() {
            self.note(Event::Call { who, op: CLOSE.to_owned(), failure: None });
        }
        // A change of the model wakes the requests that wait.
        self.server.with_model(|_| self.watch.seen().is_closing = self.open.is_empty());
        // A client may try to reach its cluster until a timeout of its own.
        let patience = if self.server.is_down() { LONG_PATIENCE } else { self.usual_patience };
        let answer = (self.ask)(json!({ "op": CLOSE, "client": who.name() }), patience);
        self.watch.seen().is_closing = false;
        if let Answer::Crashed(_) | Answer::Hung(_) | Answer::Memory(_) = answer {
            self.open.clear();
            self.note(Event::Call { who, op: CLOSE.to_owned(), failure: Some(NoValue::Lost(answer)) });
            return Err(Over);
        }
        Ok(())
    }

    fn change(&mut self, change: Change) -> Result<(), Over> {
        match change {
            Change::Readdress(node) => {
                if let Err(error) = self.server.readdress(node) {
                    self.broken = Some(format!("a node got no new port: {error}"));
                    return Err(Over);
                }
            }
            Change::Leaderless(partition) => _ = self.leaderless.insert(partition),
            Change::Elect => self.leaderless.clear(),
            _ if change.removes_records() => {
                self.keep_logs();
                self.reached.clear();
            }
            _ => {}
        }
        self.server.with_model(|model| {
            model.undergo(&self.name, change);
            self.watch.seen().note(Event::Changed(change));
        });
        self.server.close_stopped();
        self.server.await_listeners().or(Err(Over))
    }

    fn time_to_recovery(&self) -> Duration {
        self.watch.seen().schedule.time_to_recovery()
    }

    fn keep_logs(&mut self) {
        let mut logs = self.server.with_model(|model| model.stored(&self.name));
        logs.iter_mut().flatten().flat_map(|record| &mut record.value).for_each(abridge);
        self.logs.push(logs);
    }

    fn note(&self, event: Event) {
        self.watch.seen().note(event);
    }

    fn committed(&self) -> Offsets {
        self.server.with_model(|model| model.committed(&self.name))
    }

    fn note_offsets(&mut self) {
        self.offsets = self.committed();
        self.note(Event::Committed(self.offsets.clone()));
    }

    /// Makes a call, and again while the library asks for that. `None` if the library reports an error.
    fn call<T: DeserializeOwned>(&mut self, who: Who, op: &str, mut message: Json) -> Result<Option<T>, Over> {
        (message["op"], message["client"]) = (op.into(), who.name().into());
        let (started, ports) =
            (Instant::now(), self.server.addresses().values().map(|address| address.port()).collect());
        loop {
            let answer = match self.ask_in_time(op, message.clone()) {
                Answer::Line(line) => {
                    let mut line = map_text(&line, &|text| masked(&text.replace(&self.name, topics::MASKED), &ports));
                    let has_topics = op == "poll" && self.plan.uses(Feature::Topics);
                    let numbered = if has_topics { self.number_partitions(&mut line) } else { Ok(()) };
                    numbered.map_or_else(Answer::Garbage, |()| Answer::Line(line))
                }
                lost => lost,
            };
            let failure = match value_of(answer) {
                Ok(value) => return Ok(Some(value)),
                Err(NoValue::Failed(reported))
                    if reported.retriable && op != "poll" && started.elapsed() < self.usual_patience =>
                {
                    // An application that is told to repeat a call has heard of the error.
                    if self.plan.due.may_end() {
                        self.note(Event::Call { who, op: op.to_owned(), failure: Some(NoValue::Failed(reported)) });
                    }
                    pause(BACKOFF);
                    continue;
                }
                Err(failure) => failure,
            };
            let goes_on = matches!(failure, NoValue::Failed(_));
            // The process is gone, and its clients with it.
            if matches!(failure, NoValue::Lost(_)) {
                self.open.clear();
            }
            self.note(Event::Call { who, op: op.to_owned(), failure: Some(failure) });
            return if goes_on { Ok(None) } else { Err(Over) };
        }
    }

    /// Makes a call without a value. Returns whether it succeeded.
    fn tries(&mut self, who: Who, op: &str, message: Json) -> Result<bool, Over> {
        let is_done = self.call::<IgnoredAny>(who, op, message)?.is_some();
        if is_done {
            self.note(Event::Call { who, op: op.to_owned(), failure: None });
        }
        Ok(is_done)
    }

    /// Makes a call without which the session cannot go on.
    fn must(&mut self, who: Who, op: &str, message: Json) -> Result<(), Over> {
        if self.tries(who, op, message)? { Ok(()) } else { Err(Over) }
    }
}
