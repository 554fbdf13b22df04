//! Decides when a check gets another attempt, and what its attempts add up to. All roles and `rejudge` share these
//! rules. See "Retries" in docs/verdicts.md.

use super::{Class, First, Outcome, Reason, Role, Verdict};
use crate::interrupt::interrupted;

/// The maximum number of attempts after faults that are quick to retry. A long timeout gets two attempts.
const RUNS: usize = 4;

/// How an attempt runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Ran {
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
pub(crate) struct Attempt {
    pub outcome: Outcome,
    pub ran: Ran,
    /// Whether the peer was lost afterwards.
    pub is_lost: bool,
}

/// Says how the next attempt must run, or `None` if these attempts are enough.
pub(crate) fn next(so_far: &[Attempt]) -> Option<Ran> {
    let Some(last) = so_far.last() else { return Some(Ran::Alone) };
    if last.ran == Ran::InParallel {
        // No other case can cause a response that breaks the protocol, unless it ends the broker.
        let is_certain = last.outcome.verdict.is_expected() || last.outcome.breaks_protocol() && !last.is_lost;
        return (!is_certain).then_some(Ran::Alone);
    }
    if last.is_lost || !last.outcome.may_be_chance() {
        return None;
    }
    if last.outcome.ends_client() {
        return (last.ran != Ran::InFreshProcess).then_some(Ran::InFreshProcess);
    }
    let (parallel, alone) = split(so_far);
    let is_in_doubt = match alone.iter().filter(|attempt| !attempt.outcome.ends_client()).count() {
        1 => !parallel.iter().any(|attempt| attempt.outcome.is_like(&last.outcome)),
        count => count < RUNS && last.outcome.is_quick_to_retry(),
    };
    is_in_doubt.then_some(if last.outcome.stalls() { Ran::Patiently } else { Ran::Alone })
}

/// Returns the outcome of a check from its attempts, of which there must be one. A fault that a pass follows is `flaky`.
pub(crate) fn settle(all: &[Attempt]) -> Outcome {
    let (parallel, alone) = split(all);
    let outcome = settle_retries(if alone.is_empty() { parallel } else { alone });
    match parallel.iter().find(|attempt| attempt.outcome.blames()) {
        Some(fault) if outcome.verdict.is_expected() => {
            let what = fault.outcome.detail.as_deref().unwrap_or_default();
            Outcome {
                detail: Some(format!("the case passed alone, but not while other cases ran: {what}")),
                frames: fault.outcome.frames.clone(),
                ..fault.outcome.clone().repeated(outcome)
            }
        }
        _ => outcome,
    }
}

/// Separates the parallel attempts, which come first, from the others.
fn split(all: &[Attempt]) -> (&[Attempt], &[Attempt]) {
    all.split_at(all.iter().take_while(|attempt| attempt.ran == Ran::InParallel).count())
}

fn settle_retries(all: &[Attempt]) -> Outcome {
    // A recording may go on after such a response, if the rules of its release were more lenient.
    if let Some(breach) = all.iter().find(|attempt| attempt.outcome.breaks_protocol()) {
        return breach.outcome.clone();
    }
    let (last, earlier) = all.split_last().expect("every check has an attempt");
    let outcome = last.outcome.clone();
    let faults = || earlier.iter().map(|attempt| &attempt.outcome).filter(|outcome| outcome.blames());
    // The longer try decides whether a stall that recurs is tolerable.
    if outcome.stalls() && faults().all(Outcome::stalls) {
        return outcome;
    }
    // A lost peer has already been confirmed, and other faults do not count as transient on a retry.
    let is_certain = outcome.blames() && (last.is_lost || !outcome.is_cut_off());
    let first = faults().next().filter(|_| !is_certain && outcome.verdict != Verdict::HarnessError);
    let Some(first) = first else { return outcome };
    let settled = first.clone().repeated(outcome.clone());
    match faults().find(|fault| fault.ends_client()) {
        // A flaky check shows its crash, so that reports withhold the bytes.
        Some(crash) if settled.verdict == Verdict::Flaky => crash.clone().repeated(outcome),
        _ => settled,
    }
}

/// Adds attempts to `all` until they are enough, and settles them.
pub(crate) fn run(mut all: Vec<Attempt>, attempt: &mut dyn FnMut(Ran) -> Attempt) -> Outcome {
    while let Some(ran) = next(&all) {
        let new = attempt(ran);
        // Ctrl-C ends all waits early, so this attempt neither confirms nor refutes the others.
        if interrupted() && !new.outcome.verdict.is_expected() {
            return new.outcome;
        }
        all.push(new);
    }
    settle(&all)
}

/// Judges a case, and retries it if the fault may be transient. A fault that does not recur is `flaky`. `judge` also
/// returns whether the peer is lost, which ends the retries.
pub fn with_retries(judge: &mut dyn FnMut() -> (Outcome, bool)) -> Outcome {
    run(Vec::new(), &mut |ran| {
        let (outcome, is_lost) = judge();
        Attempt { outcome, ran, is_lost }
    })
}

impl Outcome {
    /// Whether this is a lost connection or a timeout, which a bad network or a busy machine could cause. Crashes,
    /// hangs and excessive memory use of codecs and clients do not count.
    fn is_cut_off(&self) -> bool {
        let hangs = self.role == Role::Broker && self.class == Some(Class::Hang);
        let timed_out = self.reason == Some(Reason::TimedOut);
        self.gave_up() || hangs || timed_out || matches!(self.class, Some(Class::NoAnswer | Class::Closed))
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
        let first = First { verdict: self.verdict, class: self.class, got: self.got, detail: self.detail };
        Outcome {
            verdict: Verdict::Flaky,
            class: None,
            severity: None,
            sent: second.sent.or(self.sent),
            given: second.given.or(self.given),
            want: second.want.or(self.want),
            detail: Some(format!("a retry had a different result{detail}")),
            reason: None,
            first: Some(Box::new(first)),
            ..second
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rows::tests::outcome;
    use serde_json::json;

    #[test]
    fn a_case_that_is_judged_differently_when_repeated_is_flaky_and_keeps_both() {
        let lost =
            || Outcome { class: Some(Class::Closed), ..outcome(json!("closed"), "the connection was lost".to_owned()) };
        let passed = Outcome { verdict: Verdict::Pass, got: None, detail: None, ..outcome(json!(0), String::new()) };
        assert!(lost().may_be_chance() && !passed.may_be_chance());
        assert_eq!(lost().repeated(lost()), lost());
        let flaky = lost().repeated(passed);
        assert_eq!((flaky.verdict, flaky.class), (Verdict::Flaky, None));
        let first = flaky.first.unwrap();
        assert_eq!(
            (first.verdict, first.class, first.got),
            (Verdict::Fail, Some(Class::Closed), Some("closed".into()))
        );
        let wrong = Outcome { class: Some(Class::WrongValue), ..lost() };
        assert!(!wrong.may_be_chance(), "a wrong value is not transient");
        let bytes = Outcome { role: Role::Client, class: Some(Class::WrongBytes), ..lost() };
        assert!(bytes.may_be_chance(), "a stranger may have sent them");
        assert_eq!(lost().repeated(wrong).verdict, Verdict::Flaky);
        assert_eq!(lost().repeated(Outcome { verdict: Verdict::NotRun, ..lost() }), lost());
    }

    #[test]
    fn blamed_is_what_shows_again() {
        let of = |verdict, class| Outcome { verdict, class, ..outcome(json!(0), String::new()) };
        let fail = |class| of(Verdict::Fail, Some(class));
        let pass = || of(Verdict::Pass, None);
        // Arguments: the outcome of each attempt, whether the last one loses the peer, and the expected verdict, class
        // and number of attempts.
        let check = |runs: Vec<Outcome>, lost: bool, due: (Verdict, Option<Class>, usize)| {
            let (mut count, last) = (0, runs.len());
            let outcome = with_retries(&mut || {
                count += 1;
                (runs[count - 1].clone(), lost && count == last)
            });
            assert_eq!((outcome.verdict, outcome.class, count), due);
        };
        use Class::{Closed, Crash, Hang, NoAnswer, WrongValue};
        check(vec![pass()], false, (Verdict::Pass, None, 1));
        check(vec![fail(WrongValue)], false, (Verdict::Fail, Some(WrongValue), 1));
        check(vec![fail(NoAnswer), pass()], false, (Verdict::Flaky, None, 2));
        check(vec![fail(NoAnswer), fail(NoAnswer)], false, (Verdict::Fail, Some(NoAnswer), 2));
        check(vec![fail(Closed), fail(Closed), fail(Closed), pass()], false, (Verdict::Flaky, None, 4));
        check(vec![fail(Closed); 4], false, (Verdict::Fail, Some(Closed), 4));
        let gave_up = |elapsed_ms| Outcome { role: Role::Client, elapsed_ms, ..fail(Class::TooStrict) };
        check(vec![gave_up(1000), gave_up(1000), pass()], false, (Verdict::Flaky, None, 3));
        check(vec![gave_up(5000); 2], false, (Verdict::Fail, Some(Class::TooStrict), 2));
        // Not transient: a different fault on the retry, or a peer that is lost for good.
        check(vec![fail(Closed), fail(Crash)], false, (Verdict::Fail, Some(Crash), 2));
        check(vec![fail(Hang)], true, (Verdict::Fail, Some(Hang), 1));
        // A codec that hangs once is to blame. A broker may have been cut off.
        check(vec![fail(Hang)], false, (Verdict::Fail, Some(Hang), 1));
        let cut_off = Outcome { role: Role::Broker, ..fail(Hang) };
        check(vec![cut_off, pass()], false, (Verdict::Flaky, None, 2));
        check(vec![fail(Closed), fail(Hang)], true, (Verdict::Fail, Some(Hang), 2));
        // A broker may have been late with a change.
        let wrong = Outcome { role: Role::Broker, ..fail(WrongValue) };
        check(vec![wrong.clone(), pass()], false, (Verdict::Flaky, None, 2));
        check(vec![wrong.clone(), wrong], false, (Verdict::Fail, Some(WrongValue), 2));
        // A client that timed out.
        let gave_up = Outcome { role: Role::Client, ..fail(Class::TooStrict) };
        check(vec![gave_up, pass()], false, (Verdict::Flaky, None, 2));
    }

    #[test]
    fn the_end_of_a_client_counts_only_if_a_fresh_process_has_it() {
        let pass = Outcome { role: Role::Client, verdict: Verdict::Pass, ..outcome(json!(0), String::new()) };
        let [crash, memory, stall] = [Class::Crash, Class::Memory, Class::NoAnswer].map(|class| Outcome {
            verdict: Verdict::Fail,
            class: Some(class),
            ..pass.clone()
        });
        for (attempts, due) in [
            (vec![&crash, &crash], (Verdict::Fail, Some(Class::Crash))),
            (vec![&crash, &memory], (Verdict::Fail, Some(Class::Memory))),
            (vec![&crash, &pass], (Verdict::Flaky, None)),
            (vec![&memory, &pass], (Verdict::Flaky, None)),
            (vec![&stall, &crash, &crash], (Verdict::Fail, Some(Class::Crash))),
            (vec![&stall, &crash, &stall], (Verdict::Fail, Some(Class::NoAnswer))),
            (vec![&stall, &crash, &pass], (Verdict::Flaky, None)),
        ] {
            let mut attempts = attempts.into_iter().cloned();
            let settled = with_retries(&mut || (attempts.next().unwrap(), false));
            assert_eq!((settled.verdict, settled.class), due);
            assert!(attempts.next().is_none());
        }
    }

    #[test]
    fn the_longer_try_decides_about_a_stall() {
        let pass = Outcome { role: Role::Client, verdict: Verdict::Pass, ..outcome(json!(0), String::new()) };
        let slow = Outcome { verdict: Verdict::Differs, class: Some(Class::NoAnswer), ..pass.clone() };
        let stuck = Outcome { verdict: Verdict::Fail, ..slow.clone() };
        for (second, due) in [(&pass, Verdict::Flaky), (&slow, Verdict::Differs), (&stuck, Verdict::Fail)] {
            let first = Attempt { outcome: slow.clone(), ran: Ran::Alone, is_lost: false };
            let settled = run(vec![first], &mut |ran| {
                assert_eq!(ran, Ran::Patiently);
                Attempt { outcome: second.clone(), ran, is_lost: false }
            });
            assert_eq!(settled.verdict, due);
        }
    }

    #[test]
    fn a_fault_beside_other_cases_is_at_least_flaky() {
        let of = |verdict, class| Outcome { role: Role::Broker, verdict, class, ..outcome(json!(0), String::new()) };
        let pass = of(Verdict::Pass, None);
        let skipped = of(Verdict::NotRun, None);
        let wrong = of(Verdict::Fail, Some(Class::WrongValue));
        let differs = of(Verdict::Differs, Some(Class::WrongValue));
        let closed = of(Verdict::Fail, Some(Class::Closed));
        let malformed = Outcome { always_must: true, ..of(Verdict::Fail, Some(Class::WrongBytes)) };
        // The parallel attempt, whether it lost the broker, the attempts that must follow, and the verdict.
        for (parallel, is_lost, alone, due) in [
            (&pass, false, vec![], Verdict::Pass),
            (&malformed, false, vec![], Verdict::Fail),
            (&wrong, false, vec![&pass], Verdict::Flaky),
            (&differs, false, vec![&pass], Verdict::Flaky),
            (&closed, false, vec![&pass], Verdict::Flaky),
            (&wrong, false, vec![&wrong], Verdict::Fail),
            (&closed, false, vec![&wrong, &wrong], Verdict::Fail),
            (&closed, false, vec![&wrong, &pass], Verdict::Flaky),
            (&skipped, false, vec![&pass], Verdict::Pass),
            (&malformed, true, vec![&pass], Verdict::Flaky),
            // Any of the running cases may have ended the broker.
            (&closed, true, vec![&skipped], Verdict::NotRun),
        ] {
            let first = Attempt { outcome: parallel.clone(), ran: Ran::InParallel, is_lost };
            let mut alone = alone.into_iter().cloned();
            let settled = run(vec![first], &mut |ran| Attempt { outcome: alone.next().unwrap(), ran, is_lost: false });
            assert_eq!((settled.verdict, alone.next()), (due, None), "{parallel:?}");
            assert_eq!(settled.first.is_some(), due == Verdict::Flaky);
        }
    }

    #[test]
    fn no_retry_forgives_a_response_that_breaks_the_protocol() {
        let pass = Outcome { role: Role::Broker, verdict: Verdict::Pass, ..outcome(json!(0), String::new()) };
        let fail = |class: Class| Outcome {
            verdict: Verdict::Fail,
            class: Some(class),
            severity: Some(class.severity()),
            always_must: true,
            ..pass.clone()
        };
        let verdict = |attempts: Vec<Outcome>| {
            let mut attempts = attempts.into_iter();
            with_retries(&mut || (attempts.next().unwrap(), false)).verdict
        };
        // A wrong correlation id, a body that does not decode, and a leaked secret.
        for class in [Class::WrongAnswer, Class::WrongBytes, Class::WrongValue] {
            assert_eq!(verdict(vec![fail(class), pass.clone()]), Verdict::Fail, "{class:?}");
            assert_eq!(verdict(vec![fail(Class::Closed), fail(class), pass.clone()]), Verdict::Fail, "{class:?}");
            let of_case = Outcome { always_must: false, ..fail(class) };
            assert_eq!(verdict(vec![of_case, pass.clone()]), Verdict::Flaky, "{class:?}");
        }
        // A busy machine or a bad network can cause these.
        for class in [Class::Closed, Class::NoAnswer, Class::Hang] {
            assert_eq!(verdict(vec![fail(class), pass.clone()]), Verdict::Flaky, "{class:?}");
        }
    }
}
