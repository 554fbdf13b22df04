//! Says in one plain sentence what a product does wrong.

use std::collections::BTreeSet;

use serde::de::DeserializeOwned;

use super::values::{cut, error_names, label, value};
use super::way::{Way, expected_errors};
use super::{advice, diagnosis, wording};
use crate::render::evidence::timeline;
use base::rows::{Contradiction, Kind, Op, Outcome, Race, Role, Stall, Symptom, When, word};
use brokers::judge::invariants::{HARMS_CLIENTS, is_must};
use brokers::stage::Setting;
use messages::owned::{FetchRequest, JoinGroupRequest, ProduceRequest, Request as _, SyncGroupRequest};
use show::text::counted;

/// How many characters of a client's own error a title has.
const ERROR: usize = 120;
/// The requests that a broker holds until something happens.
const MAY_WAIT: [&str; 3] = [FetchRequest::API, JoinGroupRequest::API, SyncGroupRequest::API];

/// The sentence, without a full stop. The first check of a bug shows it best.
pub(crate) fn of(bug: &[&Outcome]) -> String {
    let one = bug[0];
    if let Some(why) = &one.known {
        return why.clone();
    }
    let sentence = match one.role {
        _ if one.class.is_none() => None,
        _ if one.is_of_load() => of_invariant(bug).map(|title| format!("Under load, {}", lowered(&title))),
        // The judge has said who suffers.
        Role::Broker if one.broken_must_invariant() == Some(HARMS_CLIENTS) => Some(in_words_of_judge(one).to_owned()),
        Role::Broker => of_broker(bug).map(|title| title + &conditions(bug) + after_restart(bug)),
        Role::Client => one.symptom().map(|symptom| of_client(one, symptom)),
        Role::Codec => of_codec(bug),
        Role::App => Some(in_words_of_judge(one).to_owned()),
    };
    let subject = || match one.role {
        Role::Codec => format!("{} {}", word(one.op), one.message),
        _ if one.is_of_load() => one.case.rsplit('/').next().unwrap_or_default().to_owned(),
        _ => one.failed_api().to_owned(),
    };
    let sentence = sentence.unwrap_or_else(|| format!("{}: {}", subject(), in_words_of_judge(one)));
    match one.race() {
        Some(Race::InParallel) => format!("{sentence}, and fails only while other requests run"),
        Some(Race::AtTimes) => format!("{sentence}, but only at times"),
        None => sentence,
    }
}

/// Whether the case of a broker's first check names what is wrong. Otherwise that case has only met the bug on its way.
pub(crate) fn is_about_its_case(bug: &[&Outcome]) -> bool {
    let one = bug[0];
    let has_earlier_cause = |symptom: &Symptom| {
        symptom.origin().is_some_and(|origin| origin.step < symptom.step || !symptom.only_in.is_empty())
    };
    let is_aside = one.blames_helper() || one.broken_invariant().is_some() || one.is_of_load();
    let is_aside = is_aside || one.race().is_some();
    !is_aside && !one.symptom().is_some_and(has_earlier_cause) && !diagnosis::is_widespread(bug)
}

fn of_invariant(bug: &[&Outcome]) -> Option<String> {
    let broken = diagnosis::broken(bug)?;
    let says = wording::of_contradiction(broken.name)?.says.as_ref()?;
    let place = broken.place.map(|(api, field)| format!(": {field} in {api}")).unwrap_or_default();
    Some(format!("The {} {says}{place}", word(bug[0].role)))
}

fn of_broker(bug: &[&Outcome]) -> Option<String> {
    let (one, request) = (bug[0], subject(bug));
    if one.lacks_precondition() {
        let found = one.wrong_field().map(|field| {
            let [got, want] = [field.got, field.want].map(|json| value(json, field.is_error_code()));
            format!(": {} is {got}, and the case needs {want}", label(&field))
        });
        return Some(format!("A case cannot go on after {request}{}", found.unwrap_or_default()));
    }
    let way = Way::to_tell(one)?;
    // An error code says more than any prepared sentence.
    let has_own_words = !matches!(way, Way::Error(_)) && !way.is_of_framing() && !way.is_blank();
    let effect = advice::effect(one).filter(|_| has_own_words && is_about_its_case(bug));
    // An invariant that is only odd, in a response that did its job, is not what has failed a later step.
    // Nor is one in a response that should have been a refusal.
    let is_aside = |symptom: &Symptom| {
        symptom.origin().is_some_and(|origin| is_harmless(origin) || way == Way::Accepts && origin.step == symptom.step)
    };
    let is_beside = one.broken_invariant().is_none() && one.symptom().is_some_and(is_aside);
    let of_invariant = || of_invariant(bug).filter(|_| !is_beside && (has_own_words || !is_about_its_case(bug)));
    if let Some(title) = effect.map(|effect| format!("The broker {effect}")).or_else(of_invariant) {
        return Some(title);
    }
    let expected = Some(expected_errors(one)).filter(|errors| !errors.is_empty()).map(|errors| error_names(&errors));
    let with_error = expected.as_ref().map(|errors| format!(" with {errors}")).unwrap_or_default();
    let does = match way {
        Way::Error(code) => match &expected {
            Some(_) if expected_errors(one).contains(&code) => {
                format!("answers {request} with {} for the whole response, and not in a result", error_names(&[code]))
            }
            Some(expected) => format!("answers {request} with {} instead of {expected}", error_names(&[code])),
            None if one.wrong_field().is_none_or(|field| field.wants_success()) => {
                format!("refuses a valid {request} with {}", error_names(&[code]))
            }
            None => format!("answers {request} with {}", error_names(&[code])),
        },
        Way::Accepts => format!("accepts a request to {request} that it must refuse{with_error}"),
        Way::LacksResult | Way::Whole(Kind::IncompleteResponse) => {
            format!("leaves a result out of its response to {request}")
        }
        Way::FewerRecords => format!("returns too few records in {request}"),
        Way::MoreRecords => format!("returns too many records in {request}"),
        Way::Value(_) => format!("returns a wrong {} in {request}", label(&one.wrong_field()?)),
        Way::Whole(Kind::ConnectionClosed) if one.want.as_ref().is_some_and(|want| want == "silent") => {
            format!("closes the connection after {request}")
        }
        Way::Whole(Kind::ConnectionClosed) => {
            format!("closes the connection instead of answering {request}{with_error}")
        }
        Way::Whole(Kind::NoResponse) => format!("does not answer {request}{with_error}"),
        Way::Whole(Kind::ConnectionKept) => {
            format!("keeps the connection open after a request to {request} that must end it")
        }
        Way::Whole(Kind::UnexpectedResponse) if MAY_WAIT.contains(&one.failed_api()) => {
            format!("answers {request} before its wait is over")
        }
        Way::Whole(Kind::UnexpectedResponse) => format!("answers a request to {request} that must get no response"),
        Way::Whole(Kind::BytesAfterResponse) => format!("sends further bytes after its response to {request}"),
        Way::Whole(Kind::WrongCorrelationId) => format!("answers {request} with a wrong correlation id"),
        Way::Whole(Kind::MalformedResponse | Kind::NoFrame | Kind::ResponseCut) => {
            format!("answers {request} with bytes that do not decode")
        }
        Way::Whole(Kind::MalformedRecords) => format!("returns records that do not decode in {request}"),
        Way::Whole(Kind::ResultsDoNotMatch) => format!("answers {request} for other resources than the request names"),
        Way::Whole(Kind::ContradictsSynonyms) => "describes a config that contradicts its own synonyms".to_owned(),
        Way::Whole(Kind::Death | Kind::StopsServing | Kind::OverMemory) => {
            let after = in_words_of_judge(one).rsplit("afterwards: ").next()?;
            return Some(capitalized(after));
        }
        Way::Whole(_) => return None,
    };
    Some(format!("The broker {does}"))
}

/// Whether a contradiction breaks only a `should`, and is not about what the broker has stored.
pub(super) fn is_harmless(contradiction: &Contradiction) -> bool {
    !contradiction.is_about_data && !is_must(&contradiction.invariant)
}

/// Says what sets all these checks apart from those that pass. It is empty if they share nothing.
fn conditions(bug: &[&Outcome]) -> String {
    fn shared<T: DeserializeOwned>(bug: &[&Outcome], of: fn(&Symptom) -> &[String]) -> Vec<T> {
        let mut lists = bug.iter().map(|outcome| outcome.symptom().map(of).unwrap_or_default());
        let mut words = lists.next().unwrap_or_default().to_vec();
        lists.for_each(|list| words.retain(|word| list.contains(word)));
        // A later release may have words that this one lacks.
        words.into_iter().filter_map(|word| serde_json::from_value(word.into()).ok()).collect()
    }
    let mut proven = Vec::from_iter(shared(bug, |symptom| &symptom.only_in).into_iter().map(Setting::phrase));
    let either = either_of_two_settings(bug);
    proven.extend(either.as_deref());
    let seen = Vec::from_iter(shared(bug, |symptom| &symptom.when).into_iter().map(When::phrase));
    let has_effect = advice::effect(bug[0]).is_some() && is_about_its_case(bug) && bug[0].wrong_field().is_some();
    // The setting has only brought the wrong request with it.
    let origin = bug[0].symptom().and_then(Symptom::origin);
    let is_of_setting = origin.is_some_and(|origin| origin.step.is_none() && origin.api != ProduceRequest::API);
    match (&proven[..], &seen[..]) {
        _ if is_of_setting || bug[0].race().is_some() => String::new(),
        ([], seen) if seen.is_empty() || has_effect => String::new(),
        ([], seen) => format!(" {}", seen.join(" and ")),
        (proven, _) => format!(", only {}", proven.join(" and ")),
    }
}

fn after_restart(bug: &[&Outcome]) -> &'static str {
    if bug.iter().all(|one| one.listed().is_some_and(|id| id.case().contains("/restart-"))) {
        ", after a restart"
    } else {
        ""
    }
}

/// Says so if each check of a bug needs one of two settings.
fn either_of_two_settings(bug: &[&Outcome]) -> Option<String> {
    let needed = BTreeSet::from_iter(bug.iter().map(|outcome| diagnosis::settings(outcome)));
    let [[one], [other]] = Vec::from_iter(needed)[..] else { return None };
    let phrase = |word: &str| serde_json::from_value(word.into()).ok().map(Setting::phrase);
    Some(format!("{}, or {}", phrase(one)?, phrase(other)?))
}

fn of_client(one: &Outcome, symptom: &Symptom) -> String {
    let says = wording::of_kind(symptom.kind).and_then(|words| words.says.as_ref());
    let mut title = match (says, &symptom.stall) {
        (Some(says), stall) if stall.as_ref().is_none_or(|stall| stall.stuck) => format!("The client {says}"),
        _ if [Kind::MalformedRequest, Kind::IrregularRequest].contains(&symptom.kind) => {
            format!("The client sends a malformed request: {}", in_words_of_judge(one))
        }
        _ => capitalized(in_words_of_judge(one)),
    };
    if !one.is_of_session() {
        return if title.contains(&one.api) { title } else { format!("In {}, {}", one.api, lowered(&title)) };
    }
    if let Some(trouble) = timeline(one).into_iter().flatten().find_map(trouble_in) {
        title = format!("After {trouble}, {}", lowered(&title));
    }
    match &symptom.stall {
        Some(Stall { error: Some(error), .. }) => format!("{title}, and reports \"{}\"", cut(error, ERROR)),
        Some(Stall { repeats, .. }) if !repeats.is_empty() => {
            format!("{title}, and keeps sending {}", repeats.join(" and "))
        }
        _ => title,
    }
}

/// The trouble that a line of a session's timeline tells of, as it follows "after".
fn trouble_in(line: &str) -> Option<&str> {
    const CHANGES: [(&str, &str); 3] = [
        ("MoveLeaders", "the leaders move"),
        ("MoveCoordinators", "the coordinators move"),
        ("StopNode", "a node stops"),
    ];
    let line = line.strip_suffix(" times)").and_then(|rest| Some(rest.rsplit_once(" (")?.0)).unwrap_or(line);
    match line.split_once("CHANGE: ") {
        Some((_, change)) => CHANGES.into_iter().find(|(name, _)| *name == change).map(|(_, words)| words),
        None => Some(line.split_once("FAULT at node ")?.1.split_once(": ")?.1),
    }
}

fn of_codec(bug: &[&Outcome]) -> Option<String> {
    let (one, message) = (bug[0], subject(bug));
    let symptom = one.symptom()?;
    let says = match wording::of_kind(symptom.kind).and_then(|words| words.says.as_ref()) {
        Some(says) => says.replace("{message}", &message),
        None if symptom.kind == Kind::WrongValue => {
            let field = one.at.as_ref().and_then(|at| at.path.rsplit('.').next()?.split('[').next());
            let verb = if one.op == Op::Decode { "reads" } else { "writes" };
            format!("{verb} a wrong {} in {message}", field.filter(|name| !name.is_empty()).unwrap_or("value"))
        }
        None => return None,
    };
    let error = symptom.message.as_ref().map(|error| format!(": {error}")).unwrap_or_default();
    Some(format!("The codec {says}{error}"))
}

/// The request or message of the first check. It has the version if all checks have the same, and counts the others.
fn subject(bug: &[&Outcome]) -> String {
    fn name(outcome: &Outcome) -> &str {
        if outcome.role == Role::Codec { &outcome.message } else { outcome.failed_api() }
    }
    let one = bug[0];
    let is_alike = |other: &&&Outcome| match Way::of(one).zip(Way::of(other)) {
        Some((own, its)) => own == its || own.is_of_framing() && its.is_of_framing(),
        None => other.class == one.class,
    };
    let others = BTreeSet::from_iter(bug.iter().filter(is_alike).map(|other| name(other))).len() - 1;
    let has_one_version = one.role != Role::Client
        && bug.iter().all(|other| other.column() == one.column() && other.failed_api() == other.column().0);
    match others {
        0 if has_one_version => format!("{} v{}", name(one), one.column().1),
        0 => name(one).to_owned(),
        _ => format!(
            "{} (and {})",
            name(one),
            counted(others, if one.role == Role::Codec { "other message" } else { "other API" })
        ),
    }
}

pub(crate) fn in_words_of_judge(outcome: &Outcome) -> &str {
    Some(outcome.what_happened().trim_end()).filter(|text| !text.is_empty()).unwrap_or("no reason is given")
}

fn capitalized(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().into_iter().flat_map(char::to_uppercase).chain(letters).collect()
}

/// Lets a sentence go on after a comma. The name of an API or a field keeps its capital.
fn lowered(sentence: &str) -> String {
    match sentence.split_once(' ') {
        Some((first @ ("The" | "A" | "An" | "Two" | "Only" | "There" | "Stuck"), rest)) => {
            format!("{} {rest}", first.to_lowercase())
        }
        _ => sentence.to_owned(),
    }
}
