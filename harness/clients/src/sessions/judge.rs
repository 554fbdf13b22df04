//! Judges the record of a session. Harm to data comes first, and has the level of the case. So has a client that cannot do
//! its plain work, or stays stuck. One that gives up in trouble or is slow breaks at most a `should`, because no source says
//! how long it has to try, or how soon.

mod consumed;
mod gist;
mod manners;
mod produced;
mod rebalances;
mod stall;
mod stalled;
mod story;
#[cfg(test)]
mod tests;

use codec::ApiVersion;
use messages::owned::{ApiVersionsRequest, FindCoordinatorRequest, MetadataRequest, OffsetCommitRequest, Request as _};

use super::damage::Damage;
use super::fault::{Fault, Lasts};
use super::plan::{Due, Plan, Step};
use super::record::{Event, Ran, Record};
use super::{SessionCase, dialects, offers, partitioner, transactions};
use crate::server::model::Change;
use base::judge::Judgement;
use base::peer::session::NoValue;
use base::peer::{self, Answer, CLOSE};
use base::rows::{About, CaseKind, Class, Kind, Level, Reason, Symptom, Verdict};
use base::timeouts::PATIENCE;

/// A deviation, and the index of the event at which it shows.
struct Wrong {
    class: Class,
    /// Known deviations match its sentence, so that has nothing that varies between runs.
    symptom: Box<Symptom>,
    /// The record or the offset that it is about.
    instance: Option<String>,
    at: usize,
}

impl Wrong {
    fn new(class: Class, symptom: impl Into<Symptom>, at: usize) -> Wrong {
        Wrong { class, symptom: Box::new(symptom.into()), instance: None, at }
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
    let request = chosen.map(|&version| About::new(&case.head.api, version));
    judgement.about_request(request).placed(&case.head.api, version, Some(CaseKind::Session))
}

fn judge_events(case: &SessionCase, version: ApiVersion, ran: &Ran) -> Judgement {
    let plan = &case.plan;
    let against = |wrong: Wrong| {
        let wrong = Wrong {
            instance: wrong.instance.clone().or_else(|| unoffered(plan, ran)).or_else(|| stalled::told(ran, &wrong)),
            ..wrong
        };
        let (lines, frames) = story::of(plan, ran, &wrong);
        Judgement { got: Some(lines.into()), frames, ..Judgement::showing(wrong.class, *wrong.symptom) }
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
    } else if plan.is_about_deviation && ran.shown.is_empty() {
        // The session without the deviation shows whatever else goes wrong.
        let why = "the client gets no response that this deviation applies to";
        return Judgement { reason: Some(Reason::LacksFault), ..Judgement::of(Verdict::Unsupported, why) };
    } else if let Err(wrong) = check_data(plan, ran) {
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
        (Err(_), _) if let Some(release) = declined_release(case, ran) => {
            let why = format!("the client needs newer versions than Apache Kafka {release} has");
            Judgement { reason: Some(Reason::LacksVersion), ..Judgement::of(Verdict::Unsupported, why) }
        }
        (Err(_), _) if let Some(api) = declined_api(plan, ran) => {
            let why = format!("the client needs a newer version of {api} than the broker has");
            Judgement { reason: Some(Reason::LacksVersion), ..Judgement::of(Verdict::Unsupported, why) }
        }
        (Err(wrong), _) if needs_cluster(ran, wrong.at) => {
            let why = "a call needs the cluster, so the application does not get to close during the outage";
            Judgement { reason: Some(Reason::LacksFault), ..Judgement::of(Verdict::Unsupported, why) }
        }
        (Err(Wrong { class: Class::NoAnswer, at, .. }), _) if let Some(what) = &ran.stuck => {
            against(Wrong::new(Class::NoAnswer, stall::for_good(plan, ran, at, what), at))
        }
        (Err(wrong), _) if plan.is_calm() && wrong.class != Class::NoAnswer => against(wrong),
        (Err(mut wrong), _) => {
            if !plan.faults.is_empty() && strike.is_none_or(|strike| strike > wrong.at) {
                wrong.symptom.text = Some(format!("{}, before the fault of this case", wrong.symptom.sentence()));
            }
            at_most_should(wrong)
        }
        (Ok(()), _)
            if let Err(wrong) = manners::check(plan, ran).and_then(|()| rebalances::check_manners(plan, ran)) =>
        {
            at_most_should(wrong)
        }
        (Ok(()), _) if let Some(fault) = unmet_fault(plan, ran) => {
            let why = format!("the client sends no {} request that this fault applies to", fault.api);
            Judgement { reason: Some(Reason::LacksFault), ..Judgement::of(Verdict::Unsupported, why) }
        }
        (Ok(()), _) => {
            let logs = ran.logs.last().filter(|_| plan.steps.contains(&Step::SendKeys));
            Judgement { got: logs.map(|logs| partitioner::profile(logs)), ..Judgement::pass() }
        }
    }
}

/// Names the first request whose version the release or the dialect of the case does not have.
fn unoffered(plan: &Plan, ran: &Ran) -> Option<String> {
    let offer = plan.release.as_deref().and_then(offers::find);
    ran.events.iter().find_map(|event| match event {
        // A client has to ask before it can know.
        Event::Request { api, version, .. } if api != ApiVersionsRequest::API => {
            let offered = offer.map_or_else(|| plan.dialect.cap(api), |offer| offer.of(api));
            let broker = || offer.map_or("the broker".to_owned(), |offer| format!("Apache Kafka {}", offer.release));
            let told = || format!("it sends {api} v{version}, and {} has the versions {offered}", broker());
            (!offered.contains(ApiVersion(*version))).then(told)
        }
        _ => None,
    })
}

/// The API at which the client stops and says so, if the dialect of the case has cut off some of its versions.
fn declined_api(plan: &Plan, ran: &Ran) -> Option<&'static str> {
    let unsent = Vec::from_iter(dialects::requests(plan).into_iter().filter(|api| !ran.versions.contains_key(*api)));
    // A member may join its group before it asks for metadata.
    let is_ahead =
        unsent.first() == Some(&MetadataRequest::API) && ran.versions.contains_key(FindCoordinatorRequest::API);
    let is_honest = ran.events.iter().any(Event::is_report) && unoffered(plan, ran).is_none();
    unsent.into_iter().take(1 + usize::from(is_ahead)).find(|api| is_honest && plan.dialect.caps.contains_key(*api))
}

/// The release of the case, if the client stops short of its last request because that release is too old for it.
fn declined_release<'c>(case: &'c SessionCase, ran: &Ran) -> Option<&'c str> {
    let release = case.plan.release.as_deref()?;
    let is_short = !ran.versions.contains_key(&case.head.api) && unoffered(&case.plan, ran).is_none();
    (is_short && offers::find(release)?.is_old()).then_some(release)
}

/// Whether the event is that of another call than `close`, while the cluster is down until the application closes.
fn needs_cluster(ran: &Ran, at: usize) -> bool {
    let switch = |event: &Event| match event {
        Event::Changed(change @ (Change::StopAll | Change::StartAll)) => Some(*change),
        _ => None,
    };
    ran.events.iter().take(at).rev().find_map(switch) == Some(Change::StopAll)
        && matches!(ran.events.get(at), Some(Event::Call { op, .. }) if op != CLOSE)
}

fn check_data(plan: &Plan, ran: &Ran) -> Result<(), Wrong> {
    produced::check(plan, ran)?;
    if !plan.has_fault(|fault| fault.damage().is_some_and(Damage::misleads)) {
        consumed::check(plan, ran)?;
    }
    rebalances::check_owners(ran)
}

/// The index of the event at which a fault was first injected.
fn first_injection(ran: &Ran, index: usize) -> Option<usize> {
    ran.events.iter().position(|event| matches!(event, Event::Struck { fault, .. } if *fault == index))
}

/// The first fault that the case needs, and that no request got.
fn unmet_fault<'p>(plan: &'p Plan, ran: &Ran) -> Option<&'p Fault> {
    let is_unmet = |(index, fault): &(usize, &Fault)| !fault.is_optional && first_injection(ran, *index).is_none();
    plan.faults.iter().enumerate().find(is_unmet).map(|(_, fault)| fault)
}

/// Returns the deviation if a call ended the client, and the judgement if it leaves nothing to judge.
fn loss(at: usize, event: &Event) -> Option<Result<Wrong, Box<Judgement>>> {
    let Event::Call { op, failure: Some(failure), .. } = event else { return None };
    let wrong = |class, what: Symptom| Ok(Wrong::new(class, what, at));
    let unjudged = |verdict, why: &str| Err(Box::new(Judgement::of(verdict, why)));
    Some(match failure {
        NoValue::Failed(_) | NoValue::Lost(Answer::Hung(_) | Answer::Line(_)) => return None,
        NoValue::Panic(what) => {
            wrong(Class::Panic, Kind::Panic.saying(format!("panic in {op}")).in_call(op).quoting(what))
        }
        NoValue::Lost(Answer::Crashed(how)) => wrong(Class::Crash, Kind::Death.saying("the client died").quoting(how)),
        NoValue::Lost(Answer::Memory(_) | Answer::Reserved { .. }) => {
            wrong(Class::Memory, Kind::OverMemory.saying("the client exceeded its memory cap"))
        }
        NoValue::Unsupported(why) if op == "send" => {
            let hint = "if the library chooses each partition itself, declare `no_partition_choice` in `sessions`";
            unjudged(Verdict::Unsupported, &format!("{why}; {hint}"))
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
    // Damage has no error that the client could hide, so there a stall is judged as any other.
    let lasts = plan.has_fault(|fault| fault.lasts == Lasts::UntilReported) && !plan.has_damage();
    let is_stall =
        |event: &Event| matches!(event, Event::Stalled(_) | Event::Call { failure: Some(NoValue::Lost(_)), .. });
    if let (Some(strike), None) = (strike, report)
        && unmet_fault(plan, ran).is_none()
        && (plan.due == Due::Report || lasts && events[strike..].iter().any(is_stall))
    {
        let what = Kind::SilentError;
        return Err(Wrong::new(Class::ErrorHidden, what, events.len()));
    }
    // The transactions from the first fault to the last may fail.
    let last = events.iter().rposition(|event| matches!(event, Event::Struck { .. }));
    let is_end = |event: &Event| matches!(event, Event::Committed(_));
    let aborts =
        last.filter(|_| plan.due == Due::Abort).and_then(|from| Some(from + events[from..].iter().position(is_end)?));
    // Under traffic, a commit may also meet a rebalance.
    let commits_retry = plan.has_fault(|fault| fault.api == OffsetCommitRequest::API)
        && plan.due != Due::Rejoin
        && plan.traffic.is_none();
    // An abort fails the records that were not sent yet.
    let mut is_aborted = false;
    for (at, event) in events.iter().enumerate().take(report.filter(|_| plan.due.may_end()).unwrap_or(usize::MAX)) {
        is_aborted = event.is_done("abort_transaction") || is_aborted && !event.is_done("begin");
        let may_fail = Some(at) >= strike && Some(at) < aborts;
        let (op, error, code) = match event {
            Event::Stalled(_) if let Some(reported) = stall::failing_poll(ran, at) => {
                ("poll", &reported.error, reported.code)
            }
            Event::Stalled(what) => {
                return Err(Wrong::new(Class::NoAnswer, stall::symptom(plan, ran, at, what), at));
            }
            Event::Call { op, failure: Some(NoValue::Lost(lost)), .. } => {
                let seconds = match lost {
                    Answer::Hung(limit) if op == CLOSE => limit.as_secs(),
                    _ => seconds,
                };
                let what = format!("{op} does not return within {seconds} s");
                return Err(Wrong::new(Class::NoAnswer, stall::symptom(plan, ran, at, &what), at));
            }
            Event::Call { op, failure: Some(NoValue::Failed(reported)), .. } => match &**op {
                // The suite goes on after a failed poll or commit, and sees whether the client does.
                "poll" if !plan.is_quiet => continue,
                "commit" if !commits_retry => continue,
                op if may_fail && op != "abort_transaction" => continue,
                op if reported.retriable && op != "poll" && !plan.due.may_end() => {
                    let what =
                        Kind::EndlessRetry.saying(format!("{op} still asks for a retry after {seconds} s")).in_call(op);
                    return Err(Wrong::new(Class::NoAnswer, what, at));
                }
                op => (op, &reported.error, reported.code),
            },
            Event::Polled(_, polled) if plan.is_quiet && Some(at) > trouble && !polled.errors.is_empty() => {
                ("poll", &polled.errors[0].error, polled.errors[0].code)
            }
            Event::Flushed(receipts) if !may_fail && !is_aborted => {
                match receipts.iter().find_map(|receipt| receipt.error.as_ref()) {
                    Some(error) => ("send", error, None),
                    None => continue,
                }
            }
            _ => continue,
        };
        let what = match op {
            "poll" if !matches!(event, Event::Stalled(_)) => Kind::ErrorInPoll.into(),
            _ => Kind::GivesUp.saying(format!("the client gives up in {op}")).in_call(op),
        };
        let what = what.quoting(error.lines().next().unwrap_or_default()).passing_on(code);
        return Err(Wrong::new(Class::TooStrict, what, at));
    }
    Ok(())
}
