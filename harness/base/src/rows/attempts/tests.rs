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
    assert_eq!((first.verdict, first.class, first.got), (Verdict::Fail, Some(Class::Closed), Some("closed".into())));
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
    // and number of attempts. The last outcome repeats.
    let check = |runs: Vec<Outcome>, lost: bool, due: (Verdict, Option<Class>, usize)| {
        let (mut count, last) = (0, runs.len());
        let outcome = with_retries(&mut || {
            count += 1;
            (runs[count.min(last) - 1].clone(), lost && count == last)
        });
        assert_eq!((outcome.verdict, outcome.class, count), due);
    };
    use Class::{Closed, Crash, Hang, NoAnswer, WrongValue};
    check(vec![pass()], false, (Verdict::Pass, None, 1));
    check(vec![fail(WrongValue)], false, (Verdict::Fail, Some(WrongValue), 1));
    check(vec![fail(NoAnswer), pass()], false, (Verdict::Flaky, None, 15));
    check(vec![fail(NoAnswer), fail(NoAnswer)], false, (Verdict::Fail, Some(NoAnswer), 2));
    check(vec![fail(Closed), fail(Closed), fail(Closed), pass()], false, (Verdict::Fail, Some(Closed), 15));
    check(vec![fail(Closed); 4], false, (Verdict::Fail, Some(Closed), 4));
    let gave_up = |elapsed_ms| Outcome { role: Role::Client, elapsed_ms, ..fail(Class::TooStrict) };
    check(vec![gave_up(1000), gave_up(1000), pass()], false, (Verdict::Fail, Some(Class::TooStrict), 15));
    check(vec![gave_up(5000); 2], false, (Verdict::Fail, Some(Class::TooStrict), 2));
    // Not transient: a different fault on the retry, or a peer that is lost for good.
    check(vec![fail(Closed), fail(Crash)], false, (Verdict::Fail, Some(Crash), 2));
    check(vec![fail(Hang)], true, (Verdict::Fail, Some(Hang), 1));
    // A codec that hangs once is to blame. A broker may have been cut off.
    check(vec![fail(Hang)], false, (Verdict::Fail, Some(Hang), 1));
    let cut_off = Outcome { role: Role::Broker, ..fail(Hang) };
    check(vec![cut_off, pass()], false, (Verdict::Flaky, None, 15));
    check(vec![fail(Closed), fail(Hang)], true, (Verdict::Fail, Some(Hang), 2));
    // A broker may have been late with a change.
    let wrong = Outcome { role: Role::Broker, ..fail(WrongValue) };
    check(vec![wrong.clone(), pass()], false, (Verdict::Flaky, None, 15));
    check(vec![wrong.clone(), wrong], false, (Verdict::Fail, Some(WrongValue), 2));
    // A client that timed out.
    let gave_up = Outcome { role: Role::Client, ..fail(Class::TooStrict) };
    check(vec![gave_up, pass()], false, (Verdict::Flaky, None, 15));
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
        let settled = with_retries(&mut || (attempts.next().unwrap_or(pass.clone()), false));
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
        let settled = run(&mut vec![Attempt::new(slow.clone(), Ran::Alone)], &RepeatTime::for_jobs(1), &mut |ran| {
            assert_eq!(ran, Ran::Patiently);
            Attempt::new(second.clone(), ran)
        });
        assert_eq!(settled.verdict, due);
    }
}

#[test]
fn a_fault_beside_other_cases_is_at_least_flaky() {
    let of = |verdict, class| Outcome { role: Role::Broker, verdict, class, ..outcome(json!(0), String::new()) };
    let pass = of(Verdict::Pass, None);
    let refused = of(Verdict::NotRun, None);
    let skipped = Outcome { got: None, ..refused.clone() };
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
        (&wrong, false, vec![&pass, &pass, &wrong], Verdict::Fail),
        (&refused, false, vec![&pass], Verdict::Flaky),
        (&wrong, false, vec![&skipped], Verdict::Flaky),
        // What stopped the retry, such as a quota, may also have closed the connection.
        (&closed, false, vec![&skipped], Verdict::NotRun),
    ] {
        let first = Attempt { is_lost, ..Attempt::new(parallel.clone(), Ran::InParallel) };
        let mut alone = alone.into_iter().cloned();
        let mut attempt = |ran| Attempt::new(alone.next().unwrap_or(pass.clone()), ran);
        let settled = run(&mut vec![first], &RepeatTime::for_jobs(1), &mut attempt);
        assert_eq!((settled.verdict, alone.next()), (due, None), "{parallel:?}");
        assert_eq!(settled.first.is_some(), due == Verdict::Flaky);
    }
}

#[test]
fn a_stricter_level_does_not_hide_a_must_behind_a_should() {
    let of = |verdict, class, level| {
        let outcome = Outcome { role: Role::Broker, verdict, class, level, ..outcome(json!(0), String::new()) };
        Attempt::new(outcome, Ran::Alone)
    };
    let should = of(Verdict::Fail, Some(Class::WrongValue), Level::Should);
    let must = of(Verdict::Fail, Some(Class::WrongAnswer), Level::Must);
    let settled = settle(&[must, of(Verdict::Pass, None, Level::Must), should.clone(), should]);
    assert_eq!((settled.verdict, settled.level), (Verdict::Flaky, Level::Must));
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
        with_retries(&mut || (attempts.next().unwrap_or(pass.clone()), false)).verdict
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

/// An attempt of a client: `.` passes, `c` crashes, `s` stalls for a while, and `t` times out. A capital letter starved.
fn of_letter(letter: char, ran: Ran) -> Attempt {
    let (verdict, class) = match letter.to_ascii_lowercase() {
        'c' => (Verdict::Fail, Some(Class::Crash)),
        's' => (Verdict::Differs, Some(Class::NoAnswer)),
        't' => (Verdict::Fail, Some(Class::TooStrict)),
        _ => (Verdict::Pass, None),
    };
    let outcome = Outcome { role: Role::Client, verdict, class, ..outcome(json!(0), format!("{class:?}")) };
    let mut attempt = Attempt::new(outcome, ran);
    attempt.circumstances.starved_ms = if letter.is_uppercase() { 5000 } else { 0 };
    attempt
}

#[test]
fn a_race_has_a_rate_and_its_usual_level_if_it_recurs() {
    for (letters, verdict, rate) in [
        ("c..c.c....c", Verdict::Fail, Some((4, 15))),
        ("c", Verdict::Flaky, Some((1, 15))),
        ("s.s", Verdict::Differs, Some((2, 15))),
        ("s.c", Verdict::Flaky, Some((1, 15))),
        ("TT..T", Verdict::Pass, None),
        ("T.t", Verdict::Flaky, Some((1, 14))),
        ("T.t.t", Verdict::Fail, Some((2, 14))),
        ("C.C", Verdict::Fail, Some((2, 15))),
    ] {
        let mut rest = letters.chars();
        let mut attempt = |ran| of_letter(rest.next().unwrap_or('.'), ran);
        let settled = run(&mut Vec::new(), &RepeatTime::for_jobs(1), &mut attempt);
        assert_eq!(
            (settled.verdict, settled.rate().map(|rate| (rate.faults, rate.attempts))),
            (verdict, rate),
            "{letters}"
        );
        assert_eq!(settled.detail.unwrap().contains("Crash"), letters.to_lowercase().contains('c'), "{letters}");
    }
}

#[test]
fn a_starved_timeout_does_not_replace_the_fault_of_a_calmer_attempt() {
    for (starved_ms, stands) in [([400, 2000], "0"), ([2000, 400], "1"), ([0, 100], "1")] {
        let attempts = [0, 1].map(|number| {
            let mut attempt = of_letter('t', Ran::Alone);
            (attempt.outcome.detail, attempt.circumstances.starved_ms) = (Some(number.to_string()), starved_ms[number]);
            attempt
        });
        assert_eq!(settle(&attempts).detail.unwrap(), stands, "{starved_ms:?}");
    }
}

#[test]
fn repeats_end_with_the_time_of_the_check_or_of_the_peer() {
    for (jobs, elapsed_ms, attempts) in [(1, 10_000, 4), (0, 0, 2)] {
        let mut all = vec![of_letter('c', Ran::Alone)];
        run(&mut all, &RepeatTime::for_jobs(jobs), &mut |ran| {
            Attempt::new(Outcome { elapsed_ms, ..of_letter('.', ran).outcome }, ran)
        });
        assert_eq!(all.len(), attempts);
    }
}

#[test]
fn a_session_that_lost_data_is_repeated_and_no_pass_forgives_it() {
    for (letters, elapsed_ms, attempts, rate) in [
        ("l.", 0, 5, Some((1, 5))),
        ("l..l", 0, 4, Some((2, 4))),
        ("ll.", 0, 3, Some((2, 3))),
        ("lll.", 0, 3, None),
        ("l.", 20_000, 3, Some((1, 3))),
        ("ll.", 20_000, 2, None),
    ] {
        let (mut rest, mut all) = (letters.chars(), Vec::new());
        let settled = run(&mut all, &RepeatTime::for_jobs(1), &mut |ran| {
            let case = "client/produce/v9/session-commit".to_owned();
            let pass = Outcome {
                case,
                origin: crate::rows::Origin::Session { work: "commit".into(), trouble: "closed".into() },
                elapsed_ms,
                ..of_letter('.', ran).outcome
            };
            let class = Some(Class::ErrorHidden);
            let loss = Outcome { verdict: Verdict::Fail, class, severity: class.map(Class::severity), ..pass.clone() };
            Attempt::new(if rest.next() == Some('l') { loss } else { pass }, ran)
        });
        let seen = settled.rate().map(|rate| (rate.faults, rate.attempts));
        assert_eq!((settled.verdict, all.len(), seen), (Verdict::Fail, attempts, rate), "{letters}");
    }
}

#[test]
fn a_second_look_at_a_session_keeps_only_a_loss() {
    for (letters, elapsed_ms, made, verdict, kept) in [
        ("...l.l", 0, 6, Verdict::Fail, 7),
        ("", 0, 15, Verdict::Pass, 1),
        ("..s", 0, 15, Verdict::Pass, 1),
        ("..l", 20_000, 2, Verdict::Pass, 1),
    ] {
        let case = "client/produce/v9/session-commit".to_owned();
        let origin = crate::rows::Origin::Session { work: "commit".into(), trouble: "closed".into() };
        let pass = Outcome { case, origin, elapsed_ms, ..of_letter('.', Ran::Alone).outcome };
        let fail = |class: Class| Outcome {
            verdict: Verdict::Fail,
            class: Some(class),
            severity: Some(class.severity()),
            ..pass.clone()
        };
        let (mut all, mut count) = (vec![Attempt::new(pass.clone(), Ran::Alone)], 0);
        let settled = look_for_loss(&mut all, &RepeatTime::for_jobs(1), &mut |ran| {
            count += 1;
            let outcome = match letters.chars().nth(count - 1) {
                Some('l') => fail(Class::ErrorHidden),
                Some('s') => fail(Class::NoAnswer),
                _ => pass.clone(),
            };
            Attempt::new(outcome, ran)
        });
        assert_eq!((count, settled.verdict, all.len()), (made, verdict, kept), "{letters}");
    }
}
