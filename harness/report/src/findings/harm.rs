//! What a bug costs the users of a peer. Findings are listed in this order.

use std::collections::BTreeMap;

use super::way::{Way, expected_errors};
use super::wording::{self, Data, Words};
use super::{basis, diagnosis, title};
use base::profile::Rule;
use base::rows::{Basis, CaseInfo, Class, Kind, Outcome, Role};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Harm {
    LostData,
    WrongData,
    Crash,
    Stall,
    Answer,
}

impl Harm {
    pub fn of(bug: &[&Outcome]) -> Harm {
        let mut under_load = bug.iter().filter(|outcome| outcome.is_of_load()).filter_map(|outcome| words(&[outcome]));
        let loses_data = under_load.any(|words| matches!(words.data, Some(Data::Lost)));
        match (bug[0].class, if loses_data { Some(Data::Lost) } else { words(bug).and_then(|words| words.data) }) {
            (Some(Class::Crash | Class::Memory | Class::Panic), _) => Harm::Crash,
            _ if bug[0].symptom().is_some_and(|symptom| symptom.kind == Kind::KeepsEnding) => Harm::Crash,
            (_, Some(Data::Lost)) => Harm::LostData,
            (_, Some(Data::Wrong)) => Harm::WrongData,
            (Some(Class::Hang | Class::NoAnswer), _) => Harm::Stall,
            _ if has_wrong_data(bug[0]) => Harm::WrongData,
            _ => Harm::Answer,
        }
    }

    pub fn name(self) -> &'static str {
        match self {
            Harm::LostData => "lost data",
            Harm::WrongData => "wrong data",
            Harm::Crash => "crash",
            Harm::Stall => "stall",
            Harm::Answer => "wrong answer",
        }
    }
}

fn words(bug: &[&Outcome]) -> Option<&'static Words> {
    let of_invariant = diagnosis::broken(bug).and_then(|broken| wording::of_contradiction(broken.name));
    of_invariant.or_else(|| wording::of_kind(bug[0].symptom()?.kind))
}

/// Whether a wrong value is a part of a record, or says where one is.
fn has_wrong_data(outcome: &Outcome) -> bool {
    let is_silent = matches!(outcome.class, Some(Class::WrongValue | Class::InventedValue | Class::Lossy));
    let is_of_record = outcome.wrong_field().is_some_and(|field| field.path.contains(".Records["));
    match (outcome.role, Way::of(outcome)) {
        (Role::Codec, _) => is_silent && outcome.message == "RecordBatch",
        (_, Some(Way::Value("Key" | "Value"))) => is_of_record,
        (_, Some(Way::Value("BaseOffset" | "CommittedOffset"))) => is_silent,
        _ => false,
    }
}

/// Says what an application suffers. The harm that a case names counts only if the bug is what that case is about.
pub fn sentence(bug: &[&Outcome], cases: &BTreeMap<String, CaseInfo>) -> Option<String> {
    let one = bug[0];
    let way = Way::to_tell(one);
    let is_about_its_case = match (one.role, way) {
        _ if basis::own_class(one).is_some() => false,
        (_, Some(Way::Error(_) | Way::LacksResult | Way::Whole(_))) => false,
        (Role::Broker, _) => {
            let id = |rule: Option<&'static Rule>| rule.map(|rule| &rule.id);
            title::is_about_its_case(bug) && id(diagnosis::rule(bug)) == id(Rule::of_its_case(one))
        }
        _ => one.symptom().is_none_or(|symptom| wording::of_kind(symptom.kind).is_none()) && !one.is_of_load(),
    };
    let of_case = || match &cases.get(&one.case)?.basis {
        Some(Basis::Harm(harm)) => Some(harm.clone()),
        _ => Rule::of_its_case(one)?.harm.clone(),
    };
    let of_way = || match way {
        Some(Way::Error(_)) if !expected_errors(one).is_empty() => {
            Some("A client chooses its next step by the error, and so takes the wrong one.")
        }
        Some(Way::Error(_)) => Some("A correct application gets an error instead of its result."),
        Some(Way::Accepts) => Some("An application believes in a success, and does not learn of its mistake."),
        Some(Way::LacksResult) => Some(&*wording::of_kind(Kind::IncompleteResponse)?.harm),
        Some(Way::FewerRecords) => Some("A consumer does not get these records."),
        _ => Some(of_class(one.class?)),
    };
    let general = || words(bug).map(|words| &*words.harm).or_else(of_way).map(str::to_owned);
    is_about_its_case.then(of_case).flatten().or_else(general)
}

fn of_class(class: Class) -> &'static str {
    let like = |kind| wording::of_kind(kind).map_or("", |words| &*words.harm);
    match class {
        Class::Crash | Class::Hang | Class::Memory => like(Kind::Death),
        Class::Panic => like(Kind::Panic),
        Class::Closed => like(Kind::ConnectionClosed),
        Class::WrongBytes => like(Kind::WrongBytes),
        Class::ErrorHidden => like(Kind::ErrorAsSuccess),
        Class::TooStrict => like(Kind::CallFails),
        Class::NoAnswer => "An application waits for a result that does not come.",
        Class::TooLenient => "A mistake of the other side goes unnoticed.",
        Class::Lossy => "An application gets only a part of the result.",
        Class::WrongValue | Class::InventedValue | Class::WrongAnswer => "An application acts on a wrong result.",
    }
}
