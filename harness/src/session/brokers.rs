//! Schedules the cases of one broker.
//!
//! Cases that touch only their own topics and groups run in parallel first. A case that does not pass there runs again
//! alone, because another case may have disturbed it. Both attempts count. All other cases run alone.

mod deaths;
mod finished;
mod formats;
mod notices;
mod overlap;
mod topics;

use self::deaths::Deaths;
use self::finished::{Finished, LateJudge};
use self::formats::Formats;
use self::notices::Notices;
pub(crate) use self::overlap::OVERLAP;
use self::topics::Budget;
use super::{Session, others_go_on, show_case};
use base::parallel::{in_parts, locked};
use base::peer::{self, PeerVersion, time_limit};
use base::rows::attempts::races::Races;
use base::rows::attempts::{self, Attempt, Ran, RepeatTime};
use base::rows::{Class, Done, Offers, Outcome, Peer, Role};
use base::secrets::Secrets;
use brokers::run::lease::Lease;
use brokers::run::{LiveBroker, Settings, Target, USED_TOPICS, forecast};
use brokers::transcript::{Facts, Transcript};
use brokers::{Case, Consent};
use codec::{ApiKey, ApiVersion, MessageKind, VersionRange};
use indicatif::ProgressBar;
use messages::owned::{DeleteTopicsRequest, Request as _};
use show::text::counted;
use std::cell::RefCell;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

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

/// What the owner of a broker allows, apart from the consents.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Leeway {
    /// Whether the cases run that could harm other users.
    pub may_disrupt: bool,
    /// The most scratch topics at one time.
    pub most_topics: Option<usize>,
}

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

/// Returns the selected checks, least risky first, so that a broker that crashes has had the harmless ones.
pub(super) fn checks<'c>(session: &'c Session) -> impl Iterator<Item = Check<'c>> {
    let mut cases: Vec<&Case> = session.cases.brokers.iter().collect();
    cases.sort_by_cached_key(|case| {
        (case.kills(), case.is_disruptive, case.needs().last().copied(), case.is_malformed(), case.soaks())
    });
    let checks = cases.into_iter().flat_map(|case| {
        let shared = Arc::default();
        let check = move |version| Check {
            case,
            version,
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
}

impl<'s> Schedule<'s> {
    pub fn new(session: &'s Session, peer: String, consents: BTreeSet<Consent>, bar: &'s ProgressBar) -> Schedule<'s> {
        let serial = Mutex::new(checks(session).collect());
        Schedule {
            session,
            peer,
            consents,
            bar,
            serial,
            secrets: Mutex::default(),
            facts: OnceLock::new(),
            limits: OnceLock::new(),
            formats: Formats::default(),
            deaths: Deaths::default(),
            races: Mutex::default(),
            repeat_time: RepeatTime::for_jobs(1),
            notices: Notices::default(),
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

    /// Judges a broker that somebody else runs, with up to `jobs` cases at once. Returns its row.
    pub fn judge_external(&self, target: &Target, jobs: usize, leeway: Leeway) -> anyhow::Result<Peer> {
        let tell = |line: &str| self.session.warn(line);
        let lease = Lease::open_node(target.clone(), self.settings(self.session.plan.seed), &tell)?;
        let broker = lease.broker();
        broker.may_disrupt.set(leeway.may_disrupt);
        broker.most_topics.set(leeway.most_topics);
        if self.consents.contains(&Consent::Writes) {
            self.tell_forecast(broker, jobs, leeway);
        }
        self.follow(broker);
        broker.limit(self.session.time_limit(Role::Broker));
        let mut crashed = None;
        let needs_sample = jobs < OVERLAP && self.consents.contains(&Consent::Writes);
        let phases = [needs_sample.then_some((true, OVERLAP)), (jobs > 1).then_some((false, jobs))];
        for (is_sample, jobs) in phases.into_iter().flatten() {
            let checks = self.take_parallel(is_sample);
            if is_sample && checks.is_empty() {
                continue;
            }
            let (suspects, unasked) = self.run_parallel(lease.target(), checks, jobs, leeway.most_topics);
            locked(&self.serial).extend(unasked);
            if !suspects.is_empty() {
                let why = "it stopped serving while cases ran in parallel";
                broker.abandon(why);
                let cases = Vec::from_iter(suspects).join(",");
                if broker.watch().failed_login().is_none() {
                    crashed = Some(format!(
                        "{why}. Check the network. If the broker is down, restart it and run again with --jobs 1 --case '{{{cases}}}'"
                    ));
                }
                break;
            }
        }
        if leeway.most_topics.is_none_or(|most| most > 2 * OVERLAP) && !broker.is_gone() {
            let (mut serial, target) = (locked(&self.serial), lease.target());
            let tried =
                serial.iter_mut().filter_map(|check| Some((check.case, check.version, check.parallel.as_mut()?)));
            let seed = |job| self.session.plan.seed.wrapping_add(1 + job as u64);
            overlap::mark_limits(tried, |job| self.connect(target, seed(job)).ok());
        }
        let turn = Turn { cases: 0, most: usize::MAX, may_start: &|| false, at_work: &AtomicUsize::new(1) };
        let given_up = self.run_serial(broker, &mut None, turn).or(broker.lack_of_room());
        let left = lease.close();
        self.finish();
        let unrestored = left.unrestored.is_some();
        let why = left.unrestored.or(crashed).or(given_up).or(left.lost);
        Ok(Peer { why, unrestored, offers: self.offers(), ..Peer::that_ran(self.peer.clone(), Role::Broker) })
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

    /// Says how long the run takes, how many topics it needs, and which rights are missing.
    fn tell_forecast(&self, broker: &LiveBroker, jobs: usize, leeway: Leeway) {
        let serial = locked(&self.serial);
        let runs = |check: &&Check| {
            let case = check.case;
            let is_allowed = case.needs().is_subset(&self.consents) && (leeway.may_disrupt || !case.may_harm_others());
            is_allowed && broker.advertised(&case.head.api).contains(check.version) != case.unadvertised
        };
        let cases = || serial.iter().filter(runs).map(|check| check.case);
        let topics_of = |case: &Case| case.topics(leeway.most_topics);
        let at_once = |case: &Case| match (self.can_run_in_parallel(case), topics_of(case)) {
            (false, _) => 1,
            (true, 0) => jobs,
            (true, topics) => leeway.most_topics.map_or(jobs, |most| jobs.min(most / topics)),
        };
        let distance = broker.distance();
        let time = forecast::run_time(cases().map(|case| (case, at_once(case))), distance);
        let of_one = cases().map(topics_of).max().unwrap_or(0);
        let of_all = jobs * (of_one + if jobs > 1 { USED_TOPICS } else { 0 });
        let topics = leeway.most_topics.map_or(of_all, |most| most.clamp(of_one.min(of_all), of_all));
        self.session.warn(&format!(
            "the cases take about {} at {} ms round trips, and need up to {} at a time (--max-topics)",
            time_limit::told(time.max(Duration::from_secs(1))),
            distance.round_trip.as_millis(),
            counted(topics.min(cases().map(topics_of).sum()), "topic"),
        ));
        let ids = serial.iter().filter(runs).map(|check| (check.case.head.id(check.version), check.case));
        self.notices.expect(ids);
        if of_one > 0 && broker.advertised(DeleteTopicsRequest::API).is_none() {
            self.session.warn("the broker has no DeleteTopics, so the topics of the cases stay");
        }
        // Without TLS and a login there is no user to grant rights to.
        if !broker.access().is_open() {
            for lack in broker.missing_rights() {
                self.session.warn(&format!("the user lacks {lack}: grant that, or the cases that need it do not run"));
            }
        }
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
        self.facts.get_or_init(|| broker.facts().clone());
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
        let (mut parallel, rest): (Queue, Queue) = serial.drain(..).partition(is_taken);
        *serial = rest;
        // Start the cases that sleep early, so that the phase does not end with idle threads.
        let seconds = |case: &Case| case.steps.iter().map(|step| step.after_ms).sum::<u64>() / 1000;
        // A soak would slow the others down, or use up their quota.
        let rank = |case: &Case| (case.soaks(), case.consent, Reverse(seconds(case)));
        parallel.make_contiguous().sort_by_cached_key(|check| rank(check.case));
        parallel
    }

    /// Runs checks in parallel, and queues those that do not pass for a serial run. Returns the cases that were
    /// running if the broker was lost, as globs, and the checks that did not start.
    fn run_parallel(
        &self,
        target: &Target,
        checks: Queue<'s>,
        jobs: usize,
        most_topics: Option<usize>,
    ) -> (BTreeSet<String>, Queue<'s>) {
        let phase = self.deaths.next_number();
        let budget = most_topics.map(Budget::of);
        let (checks, suspects) = (Mutex::new(checks), Mutex::new(BTreeSet::new()));
        let is_lost = || !locked(&suspects).is_empty();
        let parts = in_parts(jobs, |_| {
            let mut retries = Vec::new();
            // Names depend on the seed, and a serial retry needs fresh ones.
            let Ok(broker) = self.connect(target, !self.session.plan.seed) else { return retries };
            broker.most_topics.set(most_topics);
            broker.deleting_in_batches(|| {
                while !self.session.stopped()
                    && !is_lost()
                    && broker.given_up().is_none()
                    && let Some(check) = pop(&checks)
                {
                    let share = budget.as_ref().map(|budget| budget.take(check.case, &broker));
                    let attempt = self.attempt(&broker, &check, Ran::InParallel);
                    if let Some(_share) = share {
                        broker.delete_used_topics();
                    }
                    let outcome = &attempt.outcome;
                    let glob = outcome.case.replacen(&format!("/v{}/", check.version), "/*/", 1);
                    let runs_away = !outcome.verdict.is_expected() && !broker.is_external() && broker.runs_away();
                    if attempts::next(std::slice::from_ref(&attempt)).is_none() {
                        show_case(self.bar, &self.peer, &outcome.case);
                        let all = vec![attempt];
                        self.record(&broker, &check, attempts::settle(&all), all);
                    } else {
                        self.learn_secrets(&broker, &mut locked(&self.secrets));
                        let death = attempt.shares_a_death().then_some(phase);
                        retries.push(Check { parallel: Some(attempt), death, ..check });
                    }
                    if runs_away || broker.is_gone() || is_lost() {
                        locked(&suspects).insert(glob);
                    }
                }
            });
            broker.leave_group();
            retries
        });
        let mut serial = locked(&self.serial);
        *serial = parts.into_iter().flatten().chain(std::mem::take(&mut *serial)).collect();
        (std::mem::take(&mut *locked(&suspects)), std::mem::take(&mut *locked(&checks)))
    }

    /// Runs queued checks one by one until the turn ends. `next` carries a check over to the next broker process.
    /// Returns the reason if the suite gave up; the remaining checks are then `not-run`.
    fn run_serial(&self, broker: &LiveBroker, next: &mut Option<Check<'s>>, turn: Turn) -> Option<String> {
        let mut given_up = None;
        for number in turn.cases..turn.most {
            let (now, is_over) = (broker.given_up(), self.session.stopped() || broker.is_gone() && (turn.may_start)());
            if is_over || now.is_some() && others_go_on(turn.at_work) {
                break;
            }
            let Some(check) = next.take().or_else(|| pop(&self.serial)) else { break };
            given_up = now;
            show_case(self.bar, &self.peer, &check.case.head.id(check.version));
            let waits = broker.waits();
            let first = self.attempt(broker, &check, Ran::Alone);
            // An earlier case may have caused the memory growth, so start again on a fresh process.
            let runs_away = !first.outcome.verdict.is_expected() && (turn.may_start)() && broker.runs_away();
            if runs_away && number > 0 {
                check.transcripts.borrow_mut().pop();
                *next = Some(check);
                break;
            }
            // The same outcome at another version rules out a transient fault.
            let is_confirmed = !first.outcome.verdict.is_expected()
                && locked(&check.other_version)
                    .as_ref()
                    .is_some_and(|seen| seen.rate().is_none() && seen.is_like(&first.outcome));
            let mut all: Vec<Attempt> = check.parallel.iter().cloned().chain([first]).collect();
            let mut outcome = if is_confirmed || runs_away {
                attempts::settle(&all)
            } else {
                attempts::run(&mut all, &self.repeat_time, &mut |ran| self.attempt(broker, &check, ran))
            };
            let is_race = outcome.rate().is_some_and(|rate| !rate.unconfirmed);
            if is_race && outcome.class == Some(Class::Closed) && !broker.is_gone() && broker.has_bad_network() {
                for attempt in &mut all {
                    attempt.circumstances.bad_network = attempt.outcome.class == Some(Class::Closed);
                }
                outcome = attempts::settle(&all);
            }
            locked(&check.other_version).replace(outcome.clone());
            self.record(broker, &check, outcome, all);
            self.session.warn_of_waits(&self.peer, waits, broker.waits());
            if runs_away {
                break;
            }
        }
        given_up
    }

    /// Runs a check once, and adds its transcript if the run is recorded.
    fn attempt(&self, broker: &LiveBroker, check: &Check, ran: Ran) -> Attempt {
        let keep = |done| check.transcripts.borrow_mut().push(Done { in_parallel: ran == Ran::InParallel, ..done });
        Attempt::make(ran, || broker.judge(check.case, check.version, self.session.recorder.keeps().then_some(&keep)))
    }

    fn record(&self, broker: &LiveBroker, check: &Check<'s>, outcome: Outcome, attempts: Vec<Attempt>) {
        self.notices.after(&outcome.case, broker).iter().for_each(|line| self.session.warn(line));
        broker.known_limits().into_iter().for_each(|limits| _ = self.limits.set(limits));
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
        self.session.recorder.outcome(outcome.without(secrets));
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
