//! Judges the record of a session. Harm to data comes first, and has the level of the case. So has a client that cannot do
//! its plain work, or stays stuck. One that gives up in trouble or is slow breaks at most a `should`, because no source says
//! how long it has to try, or how soon.

mod consumed;
mod gist;
mod manners;
mod produced;
mod story;
#[cfg(test)]
mod tests;

use codec::ApiVersion;
use messages::owned::{OffsetCommitRequest, Request as _};

use super::plan::{Due, Plan, Step};
use super::record::{Event, Ran, Record};
use super::trap::Lasts;
use super::{SessionCase, partitioner, transactions};
use crate::judge::Judgement;
use crate::peer::session::NoValue;
use crate::peer::{self, Answer};
use crate::rows::{About, Class, Level, Reason, Verdict};
use crate::timeouts::{PATIENCE, STUCK};

/// A deviation, and the index of the event at which it shows.
struct Wrong {
    class: Class,
    /// The kind of deviation. Known deviations match this text, so it has nothing that varies between runs.
    what: String,
    /// The record or the offset that it is about.
    instance: Option<String>,
    at: usize,
}

impl Wrong {
    fn new(class: Class, what: impl Into<String>, at: usize) -> Wrong {
        Wrong { class, what: what.into(), instance: None, at }
    }

    fn about(self, instance: String) -> Wrong {
        Wrong { instance: Some(instance), ..self }
    }
}

pub fn judge(case: &SessionCase, version: ApiVersion, record: &Record) -> Judgement {
    let ran = match record {
        Record::Unasked(verdict, why) => return Judgement::unasked(*verdict, why),
        Record::Ran(ran) => ran,
    };
    let judgement = judge_events(case, version, ran);
    let chosen = ran.versions.get(&case.head.api).filter(|_| judgement.verdict != Verdict::Unsupported);
    Judgement { about: chosen.map(|&version| About::new(&case.head.api, version)), ..judgement }
}

fn judge_events(case: &SessionCase, version: ApiVersion, ran: &Ran) -> Judgement {
    let plan = &case.plan;
    let against = |wrong: Wrong| {
        let (lines, frames) = story::of(plan, ran, &wrong);
        Judgement { got: Some(lines.into()), frames, ..Judgement::against(wrong.class, wrong.what) }
    };
    let at_most_should = |wrong| Judgement { level: Some(case.head.level.max(Level::Should)), ..against(wrong) };
    let api = &case.head.api;
    if let Some(lost) = ran.events.iter().enumerate().find_map(|(at, event)| loss(at, event)) {
        return lost.map_or_else(|unjudged| *unjudged, against);
    } else if plan.is_about_version && ran.versions.get(api).is_some_and(|highest| *highest < version.0) {
        let why = format!("the client does not support version {version} of {api}");
        return Judgement { reason: Some(Reason::LacksVersion), ..Judgement::of(Verdict::Unsupported, why) };
    } else if transactions::is_declined(plan, &ran.versions) {
        let why = "the client stays with transaction version 1";
        return Judgement { reason: Some(Reason::LacksVersion), ..Judgement::of(Verdict::Unsupported, why) };
    } else if let Err(wrong) = produced::check(plan, ran).and_then(|()| consumed::check(plan, ran)) {
        return against(wrong);
    }
    let strike = ran.events.iter().position(|event| matches!(event, Event::Struck { .. }));
    let is_old = Some(version) != case.head.versions.highest();
    match (progress(plan, ran, strike), strike) {
        // A broker that is too old for a client is no fault of that client.
        (Err(_), _) if plan.is_about_version && !ran.versions.contains_key(api) && is_old => {
            let why = format!("the client does not support version {version} of {api}");
            Judgement { reason: Some(Reason::LacksVersion), ..Judgement::of(Verdict::Unsupported, why) }
        }
        (Err(Wrong { class: Class::NoAnswer, at, .. }), _) if let Some(what) = &ran.stuck => {
            let what = format!("stuck for {} s on a healthy cluster: {what}", STUCK.as_secs());
            against(Wrong::new(Class::NoAnswer, what, at))
        }
        (Err(wrong), _) if plan.is_calm() && wrong.class != Class::NoAnswer => against(wrong),
        (Err(mut wrong), _) => {
            if plan.trap.is_some() && strike.is_none_or(|strike| strike > wrong.at) {
                wrong.what += ", before the fault of this case";
            }
            at_most_should(wrong)
        }
        (Ok(()), _) if let Err(wrong) = manners::check(plan, ran) => at_most_should(wrong),
        (Ok(()), None) if plan.trap.is_some() => {
            let why = format!("the client sends no {api} request that this fault applies to");
            Judgement { reason: Some(Reason::LacksFault), ..Judgement::of(Verdict::Unsupported, why) }
        }
        (Ok(()), _) => {
            let logs = ran.logs.last().filter(|_| plan.steps.contains(&Step::SendKeys));
            Judgement { got: logs.map(|logs| partitioner::profile(logs)), ..Judgement::pass() }
        }
    }
}

/// Returns the deviation if a call ended the client, and the judgement if it leaves nothing to judge.
fn loss(at: usize, event: &Event) -> Option<Result<Wrong, Box<Judgement>>> {
    let Event::Call { op, failure: Some(failure), .. } = event else { return None };
    let wrong = |class, what: String| Ok(Wrong::new(class, what, at));
    let unjudged = |verdict, why: &str| Err(Box::new(Judgement::of(verdict, why)));
    Some(match failure {
        NoValue::Failed(_) | NoValue::Lost(Answer::Hung(_) | Answer::Line(_)) => return None,
        NoValue::Panic(what) => wrong(Class::Panic, format!("panic in {op}: {what}")),
        NoValue::Lost(Answer::Crashed(how)) => wrong(Class::Crash, format!("the client died: {how}")),
        NoValue::Lost(Answer::Memory(_) | Answer::Reserved { .. }) => {
            wrong(Class::Memory, "the client exceeded its memory cap".to_owned())
        }
        NoValue::Unsupported(why) => unjudged(Verdict::Unsupported, why),
        NoValue::Gap(why) => unjudged(Verdict::AdapterGap, why),
        NoValue::Broken(what) | NoValue::Lost(Answer::Garbage(what)) => {
            unjudged(Verdict::HarnessError, &peer::broke_protocol(what))
        }
        NoValue::Lost(Answer::Gone(why)) => unjudged(Verdict::NotRun, why),
    })
}

/// Checks that the client did what is due about its trouble, and got through its steps.
fn progress(plan: &Plan, ran: &Ran, strike: Option<usize>) -> Result<(), Wrong> {
    let (events, seconds) = (&ran.events, PATIENCE.as_secs());
    let trouble = strike.or_else(|| events.iter().position(|event| matches!(event, Event::Changed(_))));
    let report = trouble.and_then(|from| Some(from + events[from..].iter().position(Event::is_report)?));
    let lasts = plan.trap.as_ref().is_some_and(|trap| trap.lasts == Lasts::UntilReported);
    let is_stall =
        |event: &Event| matches!(event, Event::Stalled(_) | Event::Call { failure: Some(NoValue::Lost(_)), .. });
    if let (Some(strike), None) = (strike, report)
        && (plan.due == Due::Report || lasts && events[strike..].iter().any(is_stall))
    {
        let what = "the client does not tell its application of an error that no retry can mend";
        return Err(Wrong::new(Class::ErrorHidden, what, events.len()));
    }
    // The transaction that the trouble strikes may fail.
    let is_end = |event: &Event| matches!(event, Event::Committed(_));
    let aborts =
        strike.filter(|_| plan.due == Due::Abort).and_then(|from| Some(from + events[from..].iter().position(is_end)?));
    let commits_retry =
        plan.trap.as_ref().is_some_and(|trap| trap.api == OffsetCommitRequest::API) && plan.due != Due::Rejoin;
    // An abort fails the records that were not sent yet.
    let mut is_aborted = false;
    for (at, event) in events.iter().enumerate().take(report.filter(|_| plan.due.may_end()).unwrap_or(usize::MAX)) {
        is_aborted = event.is_done("abort_transaction") || is_aborted && !event.is_done("begin");
        let may_fail = Some(at) >= strike && Some(at) < aborts;
        let (op, error) = match event {
            Event::Stalled(what) => {
                return Err(Wrong::new(Class::NoAnswer, what, at));
            }
            Event::Call { op, failure: Some(NoValue::Lost(_)), .. } => {
                return Err(Wrong::new(Class::NoAnswer, format!("{op} does not return within {seconds} s"), at));
            }
            Event::Call { op, failure: Some(NoValue::Failed(reported)), .. } => match &**op {
                // The suite goes on after a failed poll or commit, and sees whether the client does.
                "poll" if !plan.is_quiet => continue,
                "commit" if !commits_retry => continue,
                op if may_fail && op != "abort_transaction" => continue,
                op if reported.retriable && op != "poll" && !plan.due.may_end() => {
                    let what = format!("{op} still asks for a retry after {seconds} s");
                    return Err(Wrong::new(Class::NoAnswer, what, at));
                }
                op => (op, &reported.error),
            },
            Event::Polled(_, polled) if plan.is_quiet && Some(at) > trouble && !polled.errors.is_empty() => {
                ("poll", &polled.errors[0].error)
            }
            Event::Flushed(receipts) if !may_fail && !is_aborted => {
                match receipts.iter().find_map(|receipt| receipt.error.as_ref()) {
                    Some(error) => ("send", error),
                    None => continue,
                }
            }
            _ => continue,
        };
        let deed = if op == "poll" { "bothers its application in" } else { "gives up in" };
        let what = format!("the client {deed} {op}: {}", error.lines().next().unwrap_or_default());
        return Err(Wrong::new(Class::TooStrict, what, at));
    }
    Ok(())
}
