//! Decides when a check gets another attempt, and what its attempts add up to. All roles and `rejudge` share these
//! rules. See "Retries" in docs/maintainers/judging.md.

pub mod races;
#[cfg(test)]
mod tests;

use std::cmp::Reverse;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use super::{Circumstances, Class, Done, First, Level, Outcome, Rate, Reason, Role, Verdict};
use crate::interrupt::interrupted;
use crate::parallel::locked;
use crate::starvation;

/// The number of attempts from which a race gets its rate.
const SAMPLE: usize = 15;
/// How long one check is repeated to see whether its fault recurs, and how long if only the rate is still open.
const SEARCH_MS: u64 = 30_000;
const RATE_MS: u64 = 10_000;
/// So much starvation explains a timeout, and so much a wrong answer after one of the broker's timers has run out.
const TIMEOUT_MARGIN_MS: u64 = 250;
const TIMER_MARGIN_MS: u64 = 1000;
/// The maximum number of attempts after faults that are quick to retry. A long timeout gets two attempts.
const RUNS: usize = 4;
/// The number of attempts after which a session's lost or wrong data counts as steady, unless they are slower than this.
const LOOKS: usize = 3;
const LOOK_MS: u64 = 12_000;
/// How often such a session is repeated to see whether its fault recurs.
const REPEATS_OF_LOSS: usize = 4;

/// How an attempt runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ran {
    /// Other cases run on the same broker, and may disturb it.
    InParallel,
    Alone,
    /// No earlier case has used the client's process.
    InFreshProcess,
    /// A client that has stalled gets enough time to show whether it is only slow.
    Patiently,
}

/// One run of a check.
#[derive(Clone, Debug)]
pub struct Attempt {
    pub outcome: Outcome,
    pub ran: Ran,
    /// Whether the peer was lost afterwards.
    pub is_lost: bool,
    pub circumstances: Circumstances,
}

impl Attempt {
    pub fn new(outcome: Outcome, ran: Ran) -> Attempt {
        Attempt { outcome, ran, is_lost: false, circumstances: Circumstances::default() }
    }

    /// Makes an attempt. `judge` also returns whether the peer is lost.
    pub fn make(ran: Ran, judge: impl FnOnce() -> (Outcome, bool)) -> Attempt {
        let ((outcome, is_lost), starved) = starvation::measure(judge);
        let mut attempt = Attempt { is_lost, ..Attempt::new(outcome, ran) };
        if attempt.outcome.may_be_chance() || attempt.was_refused() {
            attempt.circumstances.starved_ms = starved.as_millis() as u64;
        }
        attempt
    }

    /// Whether the broker died or hung while this case and others were open. Any of them may be the cause.
    pub fn shares_a_death(&self) -> bool {
        self.ran == Ran::InParallel && self.is_lost && self.outcome.blames() && self.outcome.always_must
    }

    /// Whether it shows what the case does to the peer without other cases.
    pub fn was_judged_alone(&self) -> bool {
        self.ran != Ran::InParallel && (self.passes() || self.outcome.blames())
    }

    fn passes(&self) -> bool {
        self.outcome.verdict.is_expected()
    }

    /// Whether it did not run because of an answer that no client retries. Only such an outcome has evidence.
    fn was_refused(&self) -> bool {
        self.outcome.verdict == Verdict::NotRun && self.outcome.got.is_some() && !self.is_starved()
    }

    /// Whether it has a fault that needs no second look, or can get none.
    fn is_conclusive(&self) -> bool {
        let is_last = self.is_lost && self.ran != Ran::InParallel;
        self.outcome.blames() && !self.shares_a_death() && (is_last || !self.outcome.may_be_chance())
    }

    /// Whether a session has lost or wrong data. That stands, but a baseline has to know whether it recurs.
    fn may_be_proven_race(&self) -> bool {
        let outcome = &self.outcome;
        self.is_conclusive() && outcome.is_of_session() && outcome.severity == Some(2)
    }

    /// Whether our own machine can explain its fault.
    pub fn is_starved(&self) -> bool {
        let margin = if self.outcome.timed_out() { TIMEOUT_MARGIN_MS } else { TIMER_MARGIN_MS };
        let has_died = self.is_lost || matches!(self.outcome.class, Some(Class::Crash | Class::Memory));
        self.circumstances.starved_ms >= margin && !has_died
    }

    /// Whether its fault is in two attempts that nothing else explains.
    fn recurs_in(&self, all: &[Attempt]) -> bool {
        let counts =
            |other: &&Attempt| !other.is_starved() && !other.shares_a_death() && !other.circumstances.bad_network;
        let same = all.iter().filter(counts).filter(|other| other.outcome.has_fault_of(&self.outcome));
        self.circumstances.death_recurs || same.count() > 1
    }
}

/// The time that the checks of one peer may spend on repeating races.
#[derive(Debug)]
pub struct RepeatTime(Mutex<Duration>);

impl RepeatTime {
    /// For so many checks that run side by side.
    pub fn for_jobs(jobs: usize) -> RepeatTime {
        RepeatTime(Mutex::new(Duration::from_secs(180 * jobs as u64)))
    }

    fn spend(&self, attempt: impl FnOnce() -> Attempt) -> Attempt {
        let (started, made) = (Instant::now(), attempt());
        let mut left = locked(&self.0);
        *left = left.saturating_sub(started.elapsed());
        made
    }
}

/// Says how the next attempt must run, or `None` if these attempts are enough.
pub fn next(so_far: &[Attempt]) -> Option<Ran> {
    let Some(last) = so_far.last() else { return Some(Ran::Alone) };
    if last.ran == Ran::InParallel {
        return (!last.passes() && !last.is_conclusive()).then_some(Ran::Alone);
    }
    if let Some(harm) = so_far.iter().position(Attempt::may_be_proven_race) {
        return (!last.is_lost && is_loss_in_doubt(so_far, harm)).then_some(Ran::Alone);
    }
    let has_verdict = last.passes() || last.outcome.blames();
    if last.is_lost || last.is_conclusive() || !has_verdict {
        None
    } else if last_without_fault(so_far).is_some() {
        next_of_race(so_far)
    } else {
        next_retry(so_far, last)
    }
}

/// The last attempt that passes. Beside another fault, one that was only late does too.
fn last_without_fault(all: &[Attempt]) -> Option<&Attempt> {
    let has_other_fault = all.iter().any(|attempt| attempt.outcome.blames() && !attempt.outcome.is_only_late());
    all.iter().rfind(|attempt| attempt.passes() || has_other_fault && attempt.outcome.is_only_late())
}

/// Whether it is still open if the lost or wrong data of this attempt recurs, or if it needs a race.
fn is_loss_in_doubt(so_far: &[Attempt], first: usize) -> bool {
    let (loss, repeats) = (&so_far[first].outcome, &so_far[first + 1..]);
    if repeats.iter().any(Attempt::may_be_proven_race) {
        return !so_far.iter().any(Attempt::passes) && 1 + repeats.len() < LOOKS && loss.elapsed_ms < LOOK_MS;
    }
    repeats.len() < REPEATS_OF_LOSS && repeats.iter().map(|attempt| attempt.outcome.elapsed_ms).sum::<u64>() < SEARCH_MS
}

/// Retries a fault that may be transient.
fn next_retry(so_far: &[Attempt], last: &Attempt) -> Option<Ran> {
    if last.outcome.ends_client() {
        return (last.ran != Ran::InFreshProcess).then_some(Ran::InFreshProcess);
    }
    let (parallel, alone): (Vec<_>, Vec<_>) = so_far.iter().partition(|attempt| attempt.ran == Ran::InParallel);
    let is_in_doubt = match alone.iter().filter(|attempt| !attempt.outcome.ends_client()).count() {
        1 => !parallel.iter().any(|attempt| attempt.outcome.is_like(&last.outcome)),
        count => count < RUNS && last.outcome.is_quick_to_retry(),
    };
    is_in_doubt.then_some(if last.outcome.stalls() { Ran::Patiently } else { Ran::Alone })
}

/// Repeats a check that has both passed and failed.
fn next_of_race(so_far: &[Attempt]) -> Option<Ran> {
    let Some(fault) = worst_fault(so_far.iter().filter(|attempt| !attempt.shares_a_death()), so_far) else {
        // Some more attempts show whether a refused setup needs other requests.
        return (so_far.iter().any(Attempt::was_refused) && so_far.len() <= RUNS).then_some(Ran::Alone);
    };
    let repeats = so_far.iter().skip_while(|attempt| !attempt.passes());
    let spent: u64 = repeats.map(|attempt| attempt.outcome.elapsed_ms).sum();
    let has_time = spent < if fault.recurs_in(so_far) { RATE_MS } else { SEARCH_MS };
    (has_time && so_far.len() < SAMPLE).then_some(if fault.outcome.stalls() { Ran::Patiently } else { Ran::Alone })
}

/// The fault that a check shows: a `must`, then one that fails before one that differs, then one that recurs, then the most
/// severe. The `must` comes first, because with `--level should` a lesser deviation would otherwise hide it.
fn worst_fault<'a>(among: impl Iterator<Item = &'a Attempt>, all: &[Attempt]) -> Option<&'a Attempt> {
    // A broker that has answered at once in another attempt was only busy.
    among.filter(|attempt| attempt.outcome.blames() && !attempt.outcome.is_only_late()).max_by_key(|attempt| {
        let Outcome { level, verdict, class, .. } = attempt.outcome;
        let fails = verdict == Verdict::Fail;
        (fails && level == Level::Must, fails, attempt.recurs_in(all), Reverse(class))
    })
}

/// Returns the outcome of a check from its attempts, of which there must be one.
pub fn settle(all: &[Attempt]) -> Outcome {
    let last = all.last().expect("every check has an attempt");
    let outcome = match last_without_fault(all) {
        Some(pass) => settle_race(all, pass),
        None => settle_without_pass(all, last),
    };
    let outcome = outcome.after_attempts(all.iter().map(|attempt| &attempt.outcome));
    // A check keeps a crash beside another fault, so that reports withhold the bytes.
    match all.iter().find(|attempt| attempt.outcome.ends_client()) {
        Some(crash) if outcome.blames() && !outcome.ends_client() => {
            Outcome { first: Some(crash.outcome.as_first()), ..outcome }
        }
        _ => outcome,
    }
}

/// A fault that recurs has its usual level. Any other is `flaky`, unless it is a timeout that our machine explains.
fn settle_race(all: &[Attempt], pass: &Attempt) -> Outcome {
    let counted = all.iter().filter(|attempt| !(attempt.outcome.timed_out() && attempt.is_starved()));
    let conclusive = all.iter().filter(|attempt| attempt.is_conclusive());
    let Some(fault) = worst_fault(conclusive, all).or_else(|| worst_fault(counted.clone(), all)) else {
        // The pass shows that no setting and no missing feature had caused a fatal answer in the setup.
        return match all.iter().find(|attempt| attempt.was_refused() && pass.outcome.verdict != Verdict::Unsupported) {
            Some(refused) => {
                let rate = Rate { faults: 1, attempts: all.len(), unconfirmed: false };
                refused.outcome.clone().with_rate(rate).into_flaky()
            }
            None => pass.outcome.clone(),
        };
    };
    // One race may lose a record in one attempt, and reorder records in the next.
    let has_fault = |one: &Outcome| one.has_fault_of(&fault.outcome) || one.harms_data() && fault.outcome.harms_data();
    let rate = Rate {
        faults: counted.clone().filter(|attempt| has_fault(&attempt.outcome)).count(),
        attempts: counted.filter(|attempt| attempt.passes() || attempt.outcome.blames()).count(),
        unconfirmed: false,
    };
    let outcome = as_reported(fault).with_rate(rate);
    if fault.is_conclusive() || fault.recurs_in(all) {
        outcome
    } else if fault.ran == Ran::InParallel && !fault.shares_a_death() {
        let what = outcome.detail.as_deref().unwrap_or_default();
        let detail = Some(format!("the case passed alone, but not while other cases ran: {what}"));
        Outcome { detail, ..outcome.into_flaky() }
    } else {
        outcome.into_flaky()
    }
}

/// The last fault stands, because it had the longest try or the fresh process.
fn settle_without_pass(all: &[Attempt], last: &Attempt) -> Outcome {
    // A recording may go on after a conclusive fault, if the rules of its release were more lenient.
    if let Some(conclusive) = all.iter().find(|attempt| attempt.is_conclusive()) {
        return conclusive.outcome.clone();
    }
    let fault = match all.iter().rfind(|attempt| attempt.outcome.blames()) {
        Some(fault) if !last.outcome.blames() => fault,
        _ => return least_starved_like(last, all).outcome.clone(),
    };
    // The retry got no verdict.
    let is_parallel = fault.ran == Ran::InParallel;
    let has_other_cause = last.outcome.verdict == Verdict::HarnessError || is_parallel && !last.is_lost;
    if has_other_cause && fault.outcome.is_cut_off() && !fault.shares_a_death() {
        return last.outcome.clone();
    }
    let outcome = as_reported(fault).with_rate(Rate::UNCONFIRMED);
    if is_parallel && !last.is_lost && !fault.circumstances.death_recurs { outcome.into_flaky() } else { outcome }
}

/// A timeout on a starving machine may hide the peer's own fault, so the attempt that starved least stands for it.
fn least_starved_like<'a>(last: &'a Attempt, all: &'a [Attempt]) -> &'a Attempt {
    if !(last.outcome.timed_out() && last.is_starved()) {
        return last;
    }
    let kind = |attempt: &Attempt| (attempt.outcome.verdict, attempt.outcome.class, attempt.ran);
    let alike = all.iter().rev().filter(|other| kind(other) == kind(last));
    alike.min_by_key(|other| other.circumstances.starved_ms).unwrap_or(last)
}

/// All checks that were open at a broker's death show it in the same words, so that it is one finding.
fn as_reported(fault: &Attempt) -> Outcome {
    let mut outcome = fault.outcome.clone();
    if fault.shares_a_death()
        && let Some(what) = outcome.got.as_ref().and_then(|got| got.as_str())
    {
        outcome.detail = Some(format!("{what}; any of the cases that were open may be the cause"));
        outcome.reason = Some(Reason::BrokerGone);
    }
    outcome
}

/// Adds attempts to `all` until they are enough, and settles them.
pub fn run(all: &mut Vec<Attempt>, time: &RepeatTime, attempt: &mut dyn FnMut(Ran) -> Attempt) -> Outcome {
    while let Some(ran) = next(all) {
        let is_repeat = all.iter().any(|attempt| attempt.passes() || attempt.is_conclusive());
        if is_repeat && (locked(&time.0).is_zero() || interrupted()) {
            break;
        }
        let new = if is_repeat { time.spend(|| attempt(ran)) } else { attempt(ran) };
        // Ctrl-C ends all waits early, so this attempt neither confirms nor refutes the others.
        if interrupted() && !new.passes() {
            return if is_repeat { settle(all) } else { new.outcome };
        }
        all.push(new);
    }
    settle(all)
}

/// Whether one of these attempts at a session has lost or wrong data.
pub fn have_loss(all: &[Attempt]) -> bool {
    all.iter().any(Attempt::may_be_proven_race)
}

/// Repeats a session that has kept its data, although the client has lost some in others. Only a loss counts: without one,
/// `all` stays as it is.
pub fn look_for_loss(all: &mut Vec<Attempt>, time: &RepeatTime, attempt: &mut dyn FnMut(Ran) -> Attempt) -> Outcome {
    let (first, mut spent_ms) = (all.len(), 0);
    while all.len() < first + SAMPLE && spent_ms < SEARCH_MS && !locked(&time.0).is_zero() && !interrupted() {
        let new = time.spend(|| attempt(Ran::Alone));
        if interrupted() || new.is_lost {
            break;
        }
        spent_ms += new.outcome.elapsed_ms;
        all.push(new);
        if have_loss(all) {
            return run(all, time, attempt);
        }
    }
    all.truncate(first);
    settle(all)
}

/// Adds the circumstances and the outcome of each attempt to its record.
pub fn recorded(all: &[Attempt], mut records: Vec<Done>) -> Vec<Done> {
    for (record, attempt) in records.iter_mut().zip(all) {
        record.set_circumstances(attempt.circumstances);
        record.set_outcome(&attempt.outcome);
    }
    records
}

/// Judges a case, and retries it if the fault may be transient. A fault that does not recur is `flaky`. `judge` also
/// returns whether the peer is lost, which ends the retries.
pub fn with_retries(judge: &mut dyn FnMut() -> (Outcome, bool)) -> Outcome {
    run(&mut Vec::new(), &RepeatTime::for_jobs(1), &mut |ran| Attempt::make(ran, &mut *judge))
}

impl Outcome {
    /// Whether this is a lost connection or a timeout, which a bad network or a busy machine could cause. Crashes,
    /// hangs and excessive memory use of codecs and clients do not count.
    fn is_cut_off(&self) -> bool {
        self.timed_out() || self.class == Some(Class::Closed)
    }

    fn timed_out(&self) -> bool {
        let hangs = self.role == Role::Broker && self.class == Some(Class::Hang);
        self.gave_up() || hangs || self.reason == Some(Reason::TimedOut) || self.class == Some(Class::NoAnswer)
    }

    fn is_only_late(&self) -> bool {
        self.symptom().is_some_and(|symptom| symptom.call.as_deref() == Some("late-answer"))
    }

    /// Whether both have the same fault. The words for a crash or a stall vary with its moment.
    fn has_fault_of(&self, other: &Outcome) -> bool {
        let words_vary = self.stalls() || self.class.is_some_and(|class| class.severity() == 1);
        let cause = |outcome| super::Cause::of(outcome).without_further_fields();
        self.blames() && self.class == other.class && (words_vary || cause(self) == cause(other))
    }

    fn as_first(&self) -> Box<First> {
        Box::new(First { verdict: self.verdict, class: self.class, got: self.got.clone(), detail: self.detail.clone() })
    }

    /// Keeps the level, the words and the bytes of the fault.
    fn into_flaky(self) -> Outcome {
        Outcome { verdict: Verdict::Flaky, class: None, severity: None, first: Some(self.as_first()), ..self }
    }

    /// Whether the fault may be transient, so that the case is retried. This applies to most faults of a broker:
    /// changes propagate with a delay, so a response can be briefly wrong on a busy machine. It also applies to wrong
    /// bytes from a client, because a port scanner may have sent them to the scripted broker, and to the end of a client's
    /// process, which an earlier case in that process may have caused.
    pub fn may_be_chance(&self) -> bool {
        let by_stranger = self.role == Role::Client && self.class == Some(Class::WrongBytes);
        let is_uncertain = self.role == Role::Broker || by_stranger || self.ends_client() || self.is_cut_off();
        self.blames() && !self.breaks_protocol() && is_uncertain
    }

    fn stalls(&self) -> bool {
        self.role == Role::Client && self.class == Some(Class::NoAnswer)
    }

    fn ends_client(&self) -> bool {
        self.role == Role::Client && matches!(self.class, Some(Class::Crash | Class::Memory))
    }

    /// Whether a broker sent a response that no delay or load can explain, such as one that does not decode. Once is
    /// enough to break a client, so no retry forgives it.
    pub fn breaks_protocol(&self) -> bool {
        self.blames() && self.always_must && !self.is_cut_off() && self.severity != Some(1)
    }

    /// Whether the connection was lost, or a client gave up soon. A busy machine can cause that twice in a row.
    fn is_quick_to_retry(&self) -> bool {
        self.class == Some(Class::Closed) || self.gave_up() && self.elapsed_ms < 2000
    }

    /// Whether a client reported a failed call, as it does after a timeout.
    fn gave_up(&self) -> bool {
        self.role == Role::Client && self.class == Some(Class::TooStrict)
    }

    fn blames(&self) -> bool {
        matches!(self.verdict, Verdict::Fail | Verdict::Differs)
    }

    /// Whether both outcomes have the same verdict, class and detail.
    pub fn is_like(&self, other: &Outcome) -> bool {
        (self.verdict, self.class, &self.detail) == (other.verdict, other.class, &other.detail)
    }

    /// Combines an outcome with its retry. Returns `second` if they agree, and otherwise `flaky` with both judgements.
    /// A retry that is `not-run` is ignored.
    pub fn repeated(self, second: Outcome) -> Outcome {
        if second.verdict == Verdict::NotRun {
            return self;
        }
        if (self.verdict, self.class) == (second.verdict, second.class) {
            return second;
        }
        let detail = second.detail.as_deref().map(|detail| format!(": {detail}")).unwrap_or_default();
        let first = self.as_first();
        Outcome {
            verdict: Verdict::Flaky,
            class: None,
            severity: None,
            sent: second.sent.or(self.sent),
            given: second.given.or(self.given),
            want: second.want.or(self.want),
            detail: Some(format!("a retry had a different result{detail}")),
            reason: None,
            first: Some(first),
            ..second
        }
    }
}
