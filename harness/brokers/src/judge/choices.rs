//! Answers that are not Apache Kafka's, but legal: the choices of the contract, and those in `vectors/preconditions.toml`.

use std::sync::LazyLock;

use contract::{Choice, choices};
use serde::Deserialize;
use serde_json::Value as Json;

use super::earlier::is_of_record;
use super::{Judge, unpacked};
use crate::judge::mismatch::{ERROR_CODE, Mismatch, WrongValue};
use crate::message::{Answer, Request};
use crate::{Step, StepVersion};
use base::api;
use base::case::bundled;
use base::case::expect::{Matcher, Path};
use base::pattern::matches;
use base::rows::{Kind, Level, Outcome, Symptom};

const BEFORE_NAME: &str = "This is a legal choice: ";

static PRECONDITIONS: LazyLock<Preconditions> =
    LazyLock::new(|| toml::from_str(bundled::text("preconditions.toml")).expect("a test reads the file"));

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Preconditions {
    feature_is_off: Vec<i64>,
    not_applicable: Vec<Choice>,
    needs_setup: Vec<Choice>,
}

/// Names a choice in the detail of an outcome.
pub(super) fn sentence(choice: &Choice) -> String {
    format!("{BEFORE_NAME}{}. {}", choice.name, choice.why)
}

/// Whether a client gets from this body what the case expects.
fn explains(choice: &Choice, wrong: &WrongValue, body: &Json) -> bool {
    match (&choice.answer, &choice.means) {
        (Matcher::Is(answer), Some(means)) => holds_if_read_as(wrong, body, answer, means),
        _ => wrong.path.find(body).next().is_some() && choice.answer.check(&wrong.path, body).is_ok(),
    }
}

/// Whether a broker says with this error that it does not offer a feature.
pub(super) fn says_feature_is_off(code: i64) -> bool {
    PRECONDITIONS.feature_is_off.contains(&code)
}

/// The name of the legal choice that an outcome shows. Certificates store it, so it comes from the row and not from today's list.
pub fn choice_in(outcome: &Outcome) -> Option<&str> {
    match outcome.symptom()?.kind {
        Kind::SkipsOffsets => Some("a transaction takes offsets that consumers skip"),
        kind if kind.is_choice() => outcome.detail.as_deref()?.rsplit_once(BEFORE_NAME)?.1.split(". ").next(),
        _ => None,
    }
}

/// Whether an expectation is met if each `answer` in its field is read as `means`.
fn holds_if_read_as(wrong: &WrongValue, body: &Json, answer: &Json, means: &Json) -> bool {
    fn replace(json: &mut Json, field: &str, answer: &Json, means: &Json) {
        match json {
            Json::Array(elements) => elements.iter_mut().for_each(|inner| replace(inner, field, answer, means)),
            Json::Object(fields) => {
                fields.values_mut().for_each(|inner| replace(inner, field, answer, means));
                fields.get_mut(field).filter(|value| *value == answer).into_iter().for_each(|it| it.clone_from(means));
            }
            _ => {}
        }
    }
    let mut body = body.clone();
    replace(&mut body, wrong.path.last_field(), answer, means);
    wrong.matcher.check(&wrong.path, &body).is_ok()
}

/// Why the unexpected values of a response break no rule.
pub(super) enum Excuse {
    /// They are the error codes of the older version that the request has moved to.
    OlderErrors,
    Chosen(&'static Choice),
}

impl Excuse {
    /// What remains to be reported of a mismatch.
    pub fn applied_to(&self, mismatch: Mismatch) -> Option<Mismatch> {
        let Excuse::Chosen(choice) = self else { return None };
        let text = Some(format!("{}. {}", mismatch.symptom.sentence(), sentence(choice)));
        let symptom = Symptom { kind: Kind::LegalChoice, text, ..*mismatch.symptom };
        Some(Mismatch { symptom: symptom.into(), ..mismatch })
    }
}

impl Judge<'_> {
    fn is_about(&self, choice: &Choice, request: &Request, path: &Path) -> bool {
        let is_of_case = |glob: &String| self.case.base_name().is_some_and(|name| matches(glob, name));
        choice.names(&request.api, path.last_field())
            && (choice.cases.is_empty() || choice.cases.iter().any(is_of_case))
            && choice.request.iter().all(|form| request.body.as_ref().is_some_and(|body| form.fits(body)))
    }

    fn shows(&self, choice: &Choice, request: &Request, answer: &Answer, path: &Path) -> bool {
        self.is_about(choice, request, path) && choice.answer.check(path, answer.body()).is_ok()
    }

    /// Returns an excuse if there is one for each unexpected value. A case below the level `must` needs none for a choice.
    pub(super) fn excuse(
        &self,
        index: usize,
        step: &Step,
        request: &Request,
        answer: &Answer,
        mismatch: &Mismatch,
    ) -> Option<Excuse> {
        let named = match step.version {
            StepVersion::Case => self.version,
            StepVersion::Exact(named) => named,
            StepVersion::Max => request.version,
        };
        let older = Vec::from_iter(api::named(&request.api)?.older_errors(named, request.version));
        let is_observed = self.case.steps.get(index).is_some_and(|step| step.level == Some(Level::Observed));
        let is_binding = self.case.head.level == Level::Must && !is_observed;
        let body = std::cell::LazyCell::new(|| {
            unpacked(request, answer).ok().flatten().unwrap_or_else(|| answer.body().json())
        });
        let mut excuse = None;
        for wrong in &mismatch.values {
            let is_older = |&(before, code): &(i16, i16)| {
                wrong.path.last_field().ends_with(ERROR_CODE)
                    && holds_if_read_as(wrong, &body, &before.into(), &code.into())
            };
            if older.iter().any(is_older) {
                excuse.get_or_insert(Excuse::OlderErrors);
                continue;
            }
            let mut choices = choices().iter().filter(|_| is_binding);
            let choice =
                choices.find(|choice| self.is_about(choice, request, &wrong.path) && explains(choice, wrong, &body));
            excuse = Some(Excuse::Chosen(choice?));
        }
        excuse
    }

    /// What the owner of the broker has to set up, if its lack explains each value of an unmet precondition.
    pub(super) fn lacking_setup(
        &self,
        request: &Request,
        answer: &Answer,
        mismatch: &Mismatch,
    ) -> Option<&'static str> {
        let explains = |choice: &&Choice| {
            let shows = |wrong: &WrongValue| self.shows(choice, request, answer, &wrong.path);
            !mismatch.values.is_empty() && mismatch.values.iter().all(shows)
        };
        PRECONDITIONS.needs_setup.iter().find(explains).map(|choice| &*choice.name)
    }

    /// The choice that explains why a case gets no verdict from this response. `is_moot` says that it gets none anyway.
    pub(super) fn ruling_out(
        &self,
        request: &Request,
        answer: &Answer,
        mismatch: &Mismatch,
        is_moot: bool,
    ) -> Option<&'static Choice> {
        let of_errors = api::named(&request.api)?.error_codes.iter().filter(|_| mismatch.blocked_by.is_some());
        let paths = Vec::from_iter(mismatch.values.iter().map(|wrong| &wrong.path).chain(of_errors));
        // The records that a response lacks follow from its other values.
        let beside_records = mismatch.values.iter().filter(|wrong| !is_of_record(wrong));
        let is_alone = beside_records.count() == 1 && !mismatch.must;
        PRECONDITIONS.not_applicable.iter().filter(|choice| is_moot || choice.always && is_alone).find(|choice| {
            let shows = |path: &&Path| self.shows(choice, request, answer, path);
            paths.iter().any(shows)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture;

    #[test]
    fn each_choice_concerns_a_step_of_a_case() {
        for choice in choices().iter().chain(&PRECONDITIONS.not_applicable).chain(&PRECONDITIONS.needs_setup) {
            assert!(choice.means.is_none() || matches!(choice.answer, Matcher::Is(_)), "{}", choice.name);
            assert!(choice.apis.iter().all(|api| api::named(api).is_some()), "{}", choice.name);
            for glob in &choice.cases {
                let mut cases = fixture::cases().iter().filter(|case| matches(glob, &case.head.slug));
                assert!(cases.any(|case| case.steps.iter().any(|step| choice.apis.contains(&step.api))), "{glob}");
            }
        }
    }
}
