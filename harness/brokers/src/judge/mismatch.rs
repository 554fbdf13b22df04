//! Differences between a response and its expectation.

use super::invariants::Violation;
use crate::message::Answer;
use base::api;
use base::case::expect::{Datum, Expect, Found, Matcher, Path};
use base::rows::{Class, Kind, Level, Symptom, WrongField};
use serde_json::Value as Json;
use show::error_name;

/// The name suffix of fields that hold error codes.
pub(crate) const ERROR_CODE: &str = "ErrorCode";

/// A difference between a response and its expectation.
pub(crate) struct Mismatch {
    pub class: Class,
    pub symptom: Box<Symptom>,
    pub values: Vec<WrongValue>,
    /// Whether the response is well-formed and only its values are wrong.
    pub well_formed: bool,
    /// Whether the level is `must` regardless of the case, as for a leaked secret or a protocol violation.
    pub must: bool,
    /// The error code with which the broker's environment blocked the request. If set, the case is not judged.
    pub blocked_by: Option<i16>,
    /// Whether the only problem is a config that the broker does not have.
    pub lacking: bool,
    /// Whether the suite cannot tell who is right, as beyond one of its own limits. If so, the case is not judged.
    pub undecided: bool,
}

impl Mismatch {
    pub fn at_case_level(class: Class, what: Symptom) -> Mismatch {
        Mismatch {
            class,
            symptom: what.into(),
            values: Vec::new(),
            well_formed: false,
            must: false,
            blocked_by: None,
            lacking: false,
            undecided: false,
        }
    }

    /// A response that the suite cannot judge.
    pub fn undecided(why: String) -> Mismatch {
        Mismatch { undecided: true, ..Mismatch::at_case_level(Class::WrongAnswer, Kind::Unjudged.saying(why)) }
    }

    /// A mismatch for wrong values in a well-formed response. `values` must not be empty.
    pub fn of_values(values: Vec<WrongValue>) -> Mismatch {
        // An error code is the most informative value.
        let told = values.iter().find(|value| value.path.last_field() == ERROR_CODE).unwrap_or(&values[0]);
        let (class, mut what) = (values[0].class(), told.symptom());
        what.fields.extend(values.iter().filter(|value| value.path != told.path).map(|value| value.path.to_string()));
        Mismatch { values, well_formed: true, ..Mismatch::at_case_level(class, what) }
    }

    /// A mismatch for a broken invariant. A `must` holds in every case, and any other has the level of its case.
    pub fn of_violation(Violation { rule, kind, what, .. }: Violation) -> Mismatch {
        let symptom = kind.saying(what);
        match rule.level {
            Level::Must => Mismatch::always_must(Class::WrongValue, symptom),
            _ => Mismatch::at_case_level(Class::WrongAnswer, symptom),
        }
    }

    /// A mismatch for a well-formed response that contradicts itself, which is always a `must`.
    pub fn always_must(class: Class, what: Symptom) -> Mismatch {
        Mismatch { well_formed: true, must: true, ..Mismatch::at_case_level(class, what) }
    }

    /// Whether the broker has refused the request as expected, only with other codes. A timeout or an unknown error is no refusal.
    pub fn is_another_refusal(&self, api: &str) -> bool {
        let refuses = |code: &Json| {
            let facts = api::named(api).zip(code.as_i64());
            facts.is_some_and(|(facts, code)| code > 0 && !facts.is_retriable(code))
        };
        let is_other_code = |wrong: &WrongValue| match (&wrong.matcher, &wrong.found) {
            (Matcher::Is(due), Found::One(found)) => {
                wrong.path.last_field().ends_with(ERROR_CODE) && *due != 0 && refuses(found)
            }
            _ => false,
        };
        !self.values.is_empty() && self.values.iter().all(is_other_code)
    }
}

pub(crate) struct WrongValue {
    pub path: Path,
    pub matcher: Matcher,
    pub found: Found,
}

impl WrongValue {
    /// Wrong or changed state is `WrongValue`. A wrong code, echo or type is `WrongAnswer`. Success instead of an
    /// expected error is `ErrorHidden`.
    pub fn class(&self) -> Class {
        match self.path.last_field() {
            "ErrorCode" if self.found == Found::One(0.into()) => Class::ErrorHidden,
            "Value" | "ConfigSource" | "IsDefault" | "ReadOnly" | "IsSensitive" | "Source" => Class::WrongValue,
            name if name.ends_with("Offset") || self.path.to_string().contains(".Records[") => Class::WrongValue,
            _ => Class::WrongAnswer,
        }
    }

    fn symptom(&self) -> Symptom {
        let (path, got) = (self.path.to_string(), self.found.to_json());
        let error = WrongField { path: &path, got: &got, want: &self.matcher.to_json() }.error();
        Kind::WrongValue.saying(self.describe()).at(&path, Some(&error.map_or(got, Json::from)))
    }

    pub fn describe(&self) -> String {
        match &self.found {
            Found::Nothing => format!("{} is missing", self.path),
            Found::One(Json::Number(number)) => {
                let code = number.as_i64().filter(|code| *code != 0 && self.path.last_field() == ERROR_CODE);
                let name = code.and_then(error_name).map(|name| format!(" {name}")).unwrap_or_default();
                format!("{} is {number}{name}, expected {}", self.path, self.matcher.to_json())
            }
            Found::One(_) | Found::Several(_) => format!("{} does not have the expected value", self.path),
        }
    }
}

/// Checks that the top-level error code is `code`. Without that field, there must be at least one result, and every
/// result must have `code`.
pub(crate) fn has_error(api: &str, answer: &Answer, code: i16) -> Result<(), Mismatch> {
    let codes = api::named(api).map(|facts| facts.error_codes.as_slice()).unwrap_or_default();
    let body = answer.body();
    let there = codes.iter().find(|path| path.find(body).next().is_some()).or(codes.first());
    let path = there.cloned().unwrap_or_else(|| Path::parse("ErrorCode").expect("a path"));
    let is_due = |value: Datum<'_>| value.number() == Some(code.into());
    if path.find(body).next().is_some() && path.find(body).all(is_due) {
        return Ok(());
    }
    let found = Found::at(&path, body);
    Err(Mismatch::of_values(vec![WrongValue { path, matcher: Matcher::Is(code.into()), found }]))
}

/// Checks that no fatal error makes a client discard the values that a step has found, if the step says nothing about errors.
pub(crate) fn has_usable_values(expect: &Expect, api: &str, answer: &Answer) -> Result<(), Mismatch> {
    let Expect::Values(values) = expect else { return Ok(()) };
    if values.is_empty() || values.keys().any(|path| path.contains("Error")) {
        return Ok(());
    }
    let Some(facts) = api::named(api).filter(|facts| facts.values_need_success) else { return Ok(()) };
    let is_fatal = |code: i64| code != 0 && !facts.is_retriable(code) && !facts.earlier_errors.contains(&code);
    let body = answer.body();
    let Some(path) = facts.error_codes.iter().find(|path| path.find(body).filter_map(Datum::number).any(is_fatal))
    else {
        return Ok(());
    };
    let wrong = WrongValue { path: path.clone(), matcher: Matcher::Is(0.into()), found: Found::at(path, body) };
    Err(Mismatch::of_values(vec![wrong]))
}
