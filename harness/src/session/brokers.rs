//! Schedules the cases of one broker.
//!
//! Cases that touch only their own topics and groups run in parallel first. A case that does not pass there runs again
//! alone, because another case may have disturbed it. Both attempts count. All other cases run alone.
//! The plainest checks come first, in the order of the specification.

mod deaths;
mod external;
mod finished;
mod first_fault;
mod formats;
mod notices;
mod overlap;
mod spares;
mod topics;

use self::deaths::Deaths;
pub(crate) use self::external::Leeway;
use self::finished::{Finished, LateJudge};
use self::first_fault::FirstFault;
use self::formats::Formats;
use self::notices::Notices;
pub(crate) use self::overlap::OVERLAP;
use self::spares::Spares;
use self::topics::{Budget, is_long, next_series};
use super::{Session, others_go_on, show_case};
use base::parallel::{in_parts, locked};
use base::peer::{self, PeerVersion, time_limit};
use base::profile::{Edition, Rule, Stage};
use base::rows::attempts::races::Races;
use base::rows::attempts::{self, Attempt, Ran, RepeatTime};
use base::rows::{Class, Done, Offers, Origin, Outcome, Role};
use base::secrets::Secrets;
use brokers::run::{LiveBroker, Settings, Target};
use brokers::transcript::{Facts, Transcript};
use brokers::{Case, Consent};
use codec::{ApiKey, ApiVersion, MessageKind, VersionRange};
use indicatif::ProgressBar;
use std::cell::RefCell;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, OnceLock, RwLock};

/// The maximum number of starts for a broker that keeps crashing.
const STARTS: usize = 200;
/// The usual number of parallel cases on a broker that the suite starts.
pub(super) const JOBS: usize = 8;
/// A case runs in parallel if it needs no other consent than these.
const PARALLEL: [Consent; 2] = [Consent::Describe, Consent::Writes];

/// A broker case at one of its versions.
pub(super) struct Check<'c> {
    case: &'c Case,
    version: ApiVersion,
    /// Its place in the parallel phase.
    number: usize,
    /// Its attempt in the parallel phase, if it had one.
    parallel: Option<Attempt>,
    /// The number of the broker's death during that attempt.
    death: Option<usize>,
    /// The transcript of each attempt, if the run is recorded.
    transcripts: RefCell<Vec<Done>>,
    /// The last confirmed outcome of the same case at another version.
    other_version: Arc<Mutex<Option<Outcome>>>,
}

type Queue<'c> = VecDeque<Check<'c>>;

/// A broker that the suite started.
struct Started {
    broker: peer::Broker,
    target: Target,
    /// The number of cases that ran on it.
    cases: usize,
}

/// Limits the use of one broker process.
struct Turn<'t> {
    /// The number of cases that ran on it.
    cases: usize,
    /// The number of cases after which it is replaced.
    most: usize,
    /// Whether a new process can replace it.
    may_start: &'t dyn Fn() -> bool,
    /// The number of processes that share the queue.
    at_work: &'t AtomicUsize,
}

fn stage_of(case: &Case) -> Stage {
    let id = case.head.versions.lowest().map(|version| case.head.id(version)).unwrap_or_default();
    Stage::of(&case.head.api, case.head.origin.listed(&id).and_then(Rule::of_listed))
}

fn seconds_asleep(case: &Case) -> u64 {
    case.steps.iter().map(|step| step.after_ms).sum::<u64>() / 1000
}

/// Returns the selected checks, least risky first, so that a broker that crashes has had the harmless ones.
fn in_order<'c>(session: &'c Session) -> Queue<'c> {
    let mut checks = Queue::from_iter(checks(session));
    checks.make_contiguous().sort_by_cached_key(|Check { case, .. }| {
        let risk = (case.kills(), case.is_disruptive, case.needs().last().copied(), case.is_malformed(), case.soaks());
        (risk, stage_of(case))
    });
    checks
}

pub(super) fn checks<'c>(session: &'c Session) -> impl Iterator<Item = Check<'c>> {
    let cases = &session.cases.brokers;
    let checks = cases.iter().flat_map(|case| {
        let shared = Arc::default();
        let check = move |version| Check {
            case,
            version,
            number: 0,
            parallel: None,
            death: None,
            transcripts: RefCell::default(),
            other_version: Arc::clone(&shared),
        };
        case.head.versions.iter().map(check)
    });
    checks.filter(|check| session.selected.contains(&check.case.head.id(check.version)))
}

/// The state that all threads share while they judge one broker.
pub(super) struct Schedule<'s> {
    session: &'s Session<'s>,
    peer: String,
    consents: BTreeSet<Consent>,
    bar: &'s ProgressBar,
    /// The checks that have to run alone.
    serial: Mutex<Queue<'s>>,
    spares: Spares<'s>,
    /// The secrets that any thread has seen.
    secrets: Mutex<Secrets>,
    /// What the broker advertised at first.
    facts: OnceLock<Facts>,
    limits: OnceLock<BTreeMap<String, i64>>,
    formats: Formats<'s>,
    deaths: Deaths<'s>,
    races: Mutex<Races>,
    repeat_time: RepeatTime,
    notices: Notices,
    first_fault: FirstFault,
}

impl<'s> Schedule<'s> {
    pub fn new(session: &'s Session, peer: String, consents: BTreeSet<Consent>, bar: &'s ProgressBar) -> Schedule<'s> {
        let serial = Mutex::new(in_order(session));
        Schedule {
            session,
            peer,
            consents,
            bar,
            serial,
            spares: Spares::default(),
            secrets: Mutex::default(),
            facts: OnceLock::new(),
            limits: OnceLock::new(),
            formats: Formats::default(),
            deaths: Deaths::default(),
            races: Mutex::default(),
            repeat_time: RepeatTime::for_jobs(1),
            notices: Notices::default(),
            first_fault: FirstFault::default(),
        }
    }

    /// Starts a broker and judges it, with a restart after each crash. Returns the reason if the suite gave up.
    pub fn judge_started(&self, peer: &PeerVersion) -> anyhow::Result<Option<String>> {
        let given_up = self.start_and_run(peer);
        self.finish();
        given_up
    }

    fn start_and_run(&self, peer: &PeerVersion) -> anyhow::Result<Option<String>> {
        let starts = AtomicUsize::new(0);
        let start = |behind| -> anyhow::Result<Started> {
            self.bar.set_message(format!("starting {}", self.peer));
            let started = peer::Broker::start_before(peer, behind);
            // If it has started before, a failure is probably caused by a busy machine.
            let again = starts.fetch_add(1, Ordering::Relaxed) > 0;
            let broker = if again { started.or_else(|_| peer::Broker::start(peer)) } else { started }?;
            Ok(Started { target: Target::of_started(&broker, peer), broker, cases: 0 })
        };
        let may_start = || starts.load(Ordering::Relaxed) < STARTS;
        let most = peer.manifest.cases_per_start.unwrap_or(usize::MAX);
        let (mut parallel, mut running) = (self.take_parallel(false), None);
        while !parallel.is_empty() && !self.session.stopped() {
            let mut started = start(None)?;
            self.set_spares_aside(&mut parallel, self.connect(&started.target, self.session.plan.seed)?.facts());
            let later = parallel.split_off(most.min(parallel.len()));
            let together = std::mem::replace(&mut parallel, later);
            started.cases = together.len();
            let (suspects, unasked) = self.run_parallel(&started.target, together, self.session.overlap, None);
            let survived = suspects.is_empty();
            if survived || !may_start() {
                locked(&self.serial).extend(unasked);
            } else {
                parallel = unasked.into_iter().chain(parallel).collect();
            }
            if survived && parallel.is_empty() && started.cases < most {
                running = Some(started);
            } else {
                started.broker.stop();
            }
        }
        let processes = processes_for(&locked(&self.serial)).div_ceil(peer.manifest.nodes_and_processes().1);
        let (running, at_work) = (Mutex::new(running), AtomicUsize::new(processes));
        let given_up = in_parts(processes, |_| -> anyhow::Result<Option<String>> {
            let (mut next, mut given_up, mut behind) = (None, None, None);
            while (next.is_some() || !locked(&self.serial).is_empty()) && given_up.is_none() && !self.session.stopped()
            {
                let running = locked(&running).take();
                let Started { mut broker, target, cases } = running.map_or_else(|| start(behind.take()), Ok)?;
                let turn = Turn { cases, most, may_start: &may_start, at_work: &at_work };
                let live = self.connect(&target, self.session.plan.seed);
                let judged = live.map(|live| self.run_serial(&live, &mut next, turn));
                behind = broker.take_orphan();
                broker.stop();
                given_up = judged?;
            }
            Ok(given_up)
        });
        Ok(given_up.into_iter().collect::<anyhow::Result<Vec<_>>>()?.into_iter().flatten().next())
    }

    /// What the broker has said about itself so far.
    pub fn offers(&self) -> Option<Offers> {
        let of_api = |(key, (lowest, highest)): (&i16, &(i16, i16))| {
            let spec = self.session.protocol.api_by_key(ApiKey(*key), MessageKind::Request)?;
            Some((spec.api_name().to_owned(), VersionRange::new(ApiVersion(*lowest), ApiVersion(*highest)).to_string()))
        };
        let versions = self.facts.get()?.advertised.iter().filter_map(of_api).collect();
        Some(Offers { versions, limits: self.limits.get().cloned().unwrap_or_default() })
    }

    fn can_run_in_parallel(&self, case: &Case) -> bool {
        let is_allowed = |consent| PARALLEL.contains(consent) && self.consents.contains(consent);
        // It would hold up the others, and the memory that it takes would be blamed on them.
        let is_heavy = case.settings.iter().any(|setting| setting.is_heavy());
        case.needs().iter().all(is_allowed) && !case.kills() && !case.minds_other_quotas() && !is_heavy
    }

    fn settings(&self, seed: u64) -> Settings {
        Settings { seed, consents: self.consents.clone(), level: self.session.plan.level }
    }

    fn connect(&self, target: &Target, seed: u64) -> anyhow::Result<LiveBroker<'static>> {
        let broker = LiveBroker::connect(target.clone(), self.session.protocol, self.settings(seed))?;
        self.follow(&broker);
        broker.limit(self.session.time_limit(Role::Broker));
        Ok(broker)
    }

    fn follow(&self, broker: &LiveBroker) {
        self.formats.follow(broker.watch());
        self.facts.get_or_init(|| {
            self.set_spares_aside(&mut locked(&self.serial), broker.facts());
            broker.facts().clone()
        });
    }

    fn set_spares_aside(&self, queue: &mut Queue<'s>, facts: &Facts) {
        self.bar.dec_length(self.spares.take_from(queue, self.session, facts) as u64);
    }

    /// Takes the checks that can run in parallel from the serial queue, or a sample of them.
    fn take_parallel(&self, is_sample: bool) -> Queue<'s> {
        const WORTH_IT: usize = 30;
        let mut serial = locked(&self.serial);
        let can = |check: &Check| check.parallel.is_none() && self.can_run_in_parallel(check.case);
        let count = serial.iter().filter(|check| can(check)).count();
        if count < WORTH_IT {
            return Queue::new();
        }
        let mut sample = overlap::sample(count);
        let is_taken = |check: &Check| can(check) && (!is_sample || sample.next() == Some(true));
        let (parallel, rest): (Queue, Queue) = serial.drain(..).partition(is_taken);
        *serial = rest;
        parallel
    }

    /// Puts one check of each plain case first, stage by stage. Most faults show there.
    fn arrange(&self, checks: &mut Queue) {
        let advertised = |case: &Case| Some(self.facts.get()?.advertised(self.session.protocol, &case.head.api));
        let mut newest = BTreeMap::new();
        for Check { case, version, .. } in checks.iter() {
            let own = (advertised(case).is_none_or(|offered| offered.contains(*version)), version.0);
            let best = newest.entry((&case.head.api, &case.head.slug)).or_insert(own);
            *best = own.max(*best);
        }
        let rank = |Check { case, version, .. }: &Check| {
            let seconds = seconds_asleep(case);
            let is_plain =
                matches!(case.head.origin, Origin::Bundled | Origin::Own) && case.settings.is_empty() && seconds == 0;
            let is_first = is_plain && newest[&(&case.head.api, &case.head.slug)].1 == version.0;
            let is_essential = is_first && Edition::latest().is_essential(&case.head.id(*version));
            // A soak would slow the others down, or use up their quota. The cases that wait start early, so that the phase
            // does not end with idle threads.
            (case.soaks(), !is_first, Reverse((!is_first && is_long(case), seconds)), stage_of(case), !is_essential)
        };
        let mut ranked = Vec::from_iter(std::mem::take(checks).into_iter().map(|check| (rank(&check), check)));
        ranked.sort_by_key(|(rank, _)| *rank);
        checks.extend(ranked.into_iter().enumerate().map(|(number, (_, check))| Check { number, ..check }));
    }

    /// Runs checks in parallel, and queues those that do not pass for a serial run. Returns the cases that were
    /// running if the broker was lost, as globs, and the checks that did not start.
    fn run_parallel(
        &self,
        target: &Target,
        mut checks: Queue<'s>,
        jobs: usize,
        most_topics: Option<usize>,
    ) -> (BTreeSet<String>, Queue<'s>) {
        let phase = self.deaths.next_number();
        let budget = most_topics.map(Budget::of);
        self.arrange(&mut checks);
        let (checks, suspects, retries) = (Mutex::new(checks), Mutex::new(BTreeSet::new()), Mutex::new(Vec::new()));
        let is_lost = || !locked(&suspects).is_empty();
        let suspect = |outcome: &Outcome| {
            locked(&suspects).insert(outcome.case.replacen(&format!("/v{}/", outcome.version), "/*/", 1));
        };
        let goes_on = |broker: &LiveBroker| !self.session.stopped() && !is_lost() && broker.given_up().is_none();
        // Whoever writes it has the broker alone, apart from cases that mostly sleep.
        let floor = RwLock::new(());
        // Returns whether the check may show the first fault of the run.
        let run_next = |broker: &LiveBroker, series: &mut Queue<'s>| {
            let shared = floor.read();
            let check = goes_on(broker).then(|| series.pop_front())??;
            let _shared = (seconds_asleep(check.case) == 0).then_some(shared);
            let attempt = self.attempt(broker, &check, Ran::InParallel);
            if budget.is_some() {
                broker.delete_used_topics();
            }
            let runs_away = !attempt.outcome.verdict.is_expected() && !broker.is_external() && broker.runs_away();
            if runs_away || broker.is_gone() || is_lost() {
                suspect(&attempt.outcome);
            }
            if attempts::next(std::slice::from_ref(&attempt)).is_none()
                || self.first_fault.explains(self.session, &attempt)
                || broker.has_met_broken() && attempt.outcome.class.is_none()
            {
                self.show(&attempt.outcome.case);
                let all = vec![attempt];
                self.record(broker, &check, attempts::settle(&all), all);
                return Some(false);
            }
            self.learn_secrets(broker, &mut locked(&self.secrets));
            let (death, is_wanted) =
                (attempt.shares_a_death().then_some(phase), self.first_fault.wants(self.session, &attempt));
            self.notices.expect_again(&attempt.outcome);
            locked(&retries).push(Check { parallel: Some(attempt), death, ..check });
            Some(is_wanted)
        };
        let run_series = |broker: &LiveBroker, series: &mut Queue<'s>| {
            while let Some(is_wanted) = run_next(broker, series) {
                if is_wanted {
                    let _alone = floor.write();
                    let fatal = (!is_lost()).then(|| self.confirm_first_fault(target, &mut locked(&retries)));
                    fatal.flatten().inspect(suspect);
                }
            }
        };
        let jobs = jobs.min(locked(&checks).len());
        in_parts(jobs, |_| {
            // Names depend on the seed, and a serial retry needs fresh ones.
            let Ok(broker) = self.connect(target, !self.session.plan.seed) else { return };
            broker.most_topics.set(most_topics);
            broker.deleting_in_batches(|| {
                while goes_on(&broker) {
                    let mut series = next_series(&mut locked(&checks));
                    let Some(first) = series.front() else { break };
                    let _share = budget.as_ref().map(|budget| budget.take(first.case, &broker));
                    broker.sharing_topics(|| run_series(&broker, &mut series));
                    locked(&checks).append(&mut series);
                }
            });
            broker.leave_group();
        });
        let (mut serial, mut retries) = (locked(&self.serial), std::mem::take(&mut *locked(&retries)));
        retries.sort_by_key(|check| check.number);
        *serial = retries.into_iter().chain(std::mem::take(&mut *serial)).collect();
        (std::mem::take(&mut *locked(&suspects)), std::mem::take(&mut *locked(&checks)))
    }

    /// Runs queued checks one by one until the turn ends. `next` carries a check over to the next broker process.
    /// Returns the reason if the suite gave up; the remaining checks are then `not-run`.
    fn run_serial(&self, broker: &LiveBroker, next: &mut Option<Check<'s>>, turn: Turn) -> Option<String> {
        broker.sharing_topics(|| self.run_one_by_one(broker, next, turn))
    }

    fn run_one_by_one(&self, broker: &LiveBroker, next: &mut Option<Check<'s>>, turn: Turn) -> Option<String> {
        let mut given_up = None;
        for number in turn.cases..turn.most {
            let (now, is_over) = (broker.given_up(), self.session.stopped() || broker.is_gone() && (turn.may_start)());
            if is_over || now.is_some() && others_go_on(turn.at_work) {
                break;
            }
            let Some(check) = next.take().or_else(|| pop(&self.serial)) else { break };
            given_up = now;
            self.show(&check.case.head.id(check.version));
            if let Some(attempt) = check.parallel.clone().filter(|one| self.first_fault.explains(self.session, one)) {
                let all = vec![attempt];
                self.record(broker, &check, attempts::settle(&all), all);
                continue;
            }
            let waits = broker.waits();
            let first = self.attempt(broker, &check, Ran::Alone);
            // An earlier case may have caused the memory growth, so start again on a fresh process.
            let runs_away = !first.outcome.verdict.is_expected() && (turn.may_start)() && broker.runs_away();
            if runs_away && number > 0 {
                check.transcripts.borrow_mut().pop();
                *next = Some(check);
                break;
            }
            self.conclude(broker, &check, first, runs_away);
            self.session.warn_of_waits(&self.peer, waits, broker.waits());
            if runs_away {
                break;
            }
        }
        given_up
    }

    /// Adds the attempts that the `first` one alone calls for, and records the outcome.
    fn conclude(&self, broker: &LiveBroker, check: &Check<'s>, first: Attempt, is_last: bool) {
        // The same outcome at another version rules out a transient fault.
        let is_confirmed = !first.outcome.verdict.is_expected()
            && locked(&check.other_version)
                .as_ref()
                .is_some_and(|seen| seen.rate().is_none() && seen.is_like(&first.outcome));
        let mut all: Vec<Attempt> = check.parallel.iter().cloned().chain([first]).collect();
        let mut outcome = if is_confirmed || is_last {
            attempts::settle(&all)
        } else {
            attempts::run(&mut all, &self.repeat_time, &mut |ran| self.attempt(broker, check, ran))
        };
        let is_race = outcome.rate().is_some_and(|rate| !rate.unconfirmed);
        if is_race && outcome.class == Some(Class::Closed) && !broker.is_gone() && broker.has_bad_network() {
            for attempt in &mut all {
                attempt.circumstances.bad_network = attempt.outcome.class == Some(Class::Closed);
            }
            outcome = attempts::settle(&all);
        }
        locked(&check.other_version).replace(outcome.clone());
        self.first_fault.note(self.session, &outcome);
        self.record(broker, check, outcome, all);
    }

    /// Advances the progress to this check.
    fn show(&self, id: &str) {
        let left = self.notices.time_left().map(|left| format!(", about {} left", time_limit::told(left)));
        show_case(self.bar, &format!("{}{}", self.peer, left.unwrap_or_default()), id);
    }

    /// Runs a check once, and adds its transcript if the run is recorded.
    fn attempt(&self, broker: &LiveBroker, check: &Check, ran: Ran) -> Attempt {
        let keep = |done| check.transcripts.borrow_mut().push(Done { in_parallel: ran == Ran::InParallel, ..done });
        broker.expect_broken(locked(&self.first_fault.broken).clone());
        let judge = || broker.judge(check.case, check.version, self.session.recorder.keeps().then_some(&keep));
        self.session.waits.during(&self.peer, check.case.head.id(check.version), || Attempt::make(ran, judge))
    }

    fn record(&self, broker: &LiveBroker, check: &Check<'s>, outcome: Outcome, attempts: Vec<Attempt>) {
        self.notices.after(&outcome.case, broker).iter().for_each(|line| self.session.warn(line));
        broker.known_limits().into_iter().for_each(|limits| _ = self.limits.set(limits));
        let due = self.spares.due_after(check.case, &outcome);
        self.bar.inc_length(due.len() as u64);
        locked(&self.serial).extend(due);
        let mut secrets = locked(&self.secrets);
        let transcripts = check.transcripts.take();
        let finished = Finished { case: check.case, facts: broker.facts().clone(), outcome, attempts, transcripts };
        let is_new = secrets.merge(&broker.secrets());
        if let Some(finished) = self.deaths.pass_on(finished, check.death).and_then(|one| self.formats.pass_on(one)) {
            self.write(finished, &secrets);
        }
        if is_new {
            self.redact_earlier_rows(&secrets);
        }
    }

    fn write(&self, Finished { facts, outcome, attempts, transcripts, .. }: Finished, secrets: &Secrets) {
        locked(&self.races).note(&attempts, &outcome);
        self.session.recorder.exchanged(&self.peer, &facts, attempts::recorded(&attempts, transcripts));
        self.session.conclude(outcome.without(secrets));
    }

    /// Records the checks that waited for the end of the run.
    fn finish(&self) {
        let Some(facts) = self.facts.get() else { return };
        let secrets = locked(&self.secrets);
        let judge = LateJudge { peer: &self.peer, facts, secrets: &secrets, level: self.session.plan.level };
        let mut checks = self.deaths.settle();
        if !self.session.stopped() {
            // The queue is empty unless the broker did not start again.
            for check in locked(&self.serial).drain(..).filter(|check| check.parallel.is_some()) {
                let mut finished = judge.check(check.case, check.version, &Transcript::without_broker(), true);
                finished.prepend(check.parallel, check.transcripts.take());
                checks.push(finished);
            }
        }
        for check in checks.into_iter().filter_map(|check| self.formats.pass_on(check)) {
            self.write(check, &secrets);
        }
        for check in self.formats.settle(&judge) {
            self.write(check, &secrets);
        }
        self.session.recorder.settle(&self.peer, &locked(&self.races));
        self.redact_earlier_rows(&secrets);
    }

    fn learn_secrets(&self, broker: &LiveBroker, secrets: &mut Secrets) {
        if secrets.merge(&broker.secrets()) {
            self.redact_earlier_rows(secrets);
        }
    }

    /// A broker may show a value long before it marks that value as sensitive.
    fn redact_earlier_rows(&self, secrets: &Secrets) {
        if secrets.count() > 0 {
            self.session.recorder.blank(&self.peer, secrets);
        }
    }
}

/// Returns how many broker processes should share the serial checks. A check that was slow in the parallel phase mostly
/// waited, and will wait again.
fn processes_for(checks: &Queue) -> usize {
    const MOST: usize = 4;
    const WORTH_A_PROCESS_MS: u64 = 30_000;
    let waits: u64 = checks.iter().filter_map(|check| Some(check.parallel.as_ref()?.outcome.elapsed_ms)).sum();
    usize::try_from(waits / WORTH_A_PROCESS_MS).unwrap_or(MOST).clamp(1, MOST)
}

/// Releases the lock before it returns, unlike `pop_front` in the condition of a loop.
fn pop<'c>(queue: &Mutex<Queue<'c>>) -> Option<Check<'c>> {
    locked(queue).pop_front()
}
