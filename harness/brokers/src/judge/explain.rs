//! Turns a mismatch into a deviation with its evidence, and decides whether it counts against the broker.

use serde_json::{Map, Value as Json, json};

use super::choices::{says_feature_is_off, sentence};
use super::earlier::Unexpected;
use super::{Deviation, Judge, codes};
use crate::Step;
use crate::judge::evidence::{VARYING_FIELDS, evidence, masked};
use crate::judge::mismatch::{ERROR_CODE, Mismatch, WrongValue};
use crate::message::{Answer, Request};
use crate::releases::later_change;
use crate::transcript::Received;
use base::api::Waiter;
use base::case::expect::{Expect, Found, map_text};
use base::rows::{Kind, Level, Symptom, Verdict};

impl Judge<'_> {
    #[allow(clippy::too_many_arguments, reason = "each is a part of one round trip")]
    pub(super) fn explain(
        &self,
        index: usize,
        step: &Step,
        request: &Request,
        expect: &Expect,
        received: &Received,
        answer: Option<&Answer>,
        mismatch: Mismatch,
    ) -> Deviation {
        let (mut want, mut got) = (Map::new(), Map::new());
        let masked = answer.map(|answer| (answer, masked(answer, Some(self.facts.port), self.secrets)));
        let has_records = records::are_in(&request.response);
        for WrongValue { path, matcher, found } in &mismatch.values {
            want.insert(path.to_string(), matcher.to_json());
            let shown = match &masked {
                Some(_) if has_records || VARYING_FIELDS.contains(&path.last_field()) => {
                    map_text(&found.to_json(), &|text| self.secrets.blanked_text(text))
                }
                Some((answer, frame)) => Found::at(path, answer.body_in(frame)).to_json(),
                None => Json::Null,
            };
            got.insert(path.to_string(), shown);
        }
        let got_values = (!got.is_empty()).then_some(Json::Object(got));
        let got = match (received, &masked) {
            (Received::Frame(_), Some((_, frame))) => json!({ "values": got_values, "frame": evidence(frame) }),
            (Received::Unreadable(_, frame), _) => json!({ "values": null, "frame": evidence(frame) }),
            _ => received.describe().into(),
        };
        let place = match self.case.steps.len() {
            _ if step.times > 1 => {
                format!(
                    "step {} ({} version {}, round {}): ",
                    index + 1,
                    request.api,
                    request.version,
                    self.filled("$round")
                )
            }
            1 => String::new(),
            _ => format!("step {} ({} version {}): ", index + 1, request.api, request.version),
        };
        let (may_be_early, lacks_records) = match answer {
            Some(answer) if step.within_ms > 0 && !mismatch.values.is_empty() => {
                let unexpected = Unexpected { judge: self, index, request, answer, values: &mismatch.values };
                (unexpected.may_be_early(), unexpected.lacks_records())
            }
            _ => (mismatch.well_formed, false),
        };
        // No missing feature and no slow cleaner explains a lost record.
        let moot = (step.needs || mismatch.lacking) && mismatch.well_formed && !mismatch.must && !lacks_records;
        let is_late = moot && is_late(step, request, answer, &mismatch);
        let why = match (moot, is_late) {
            (_, true) if may_be_early => " (a precondition of the case, which a slow broker may meet later)",
            (true, _) => " (a precondition of the case)",
            _ => "",
        };
        let code = mismatch.values.iter().find(|wrong| moot && wrong.path.to_string().ends_with("ErrorCode"));
        let change = code.zip(self.facts.release.as_deref()).and_then(|(wrong, release)| {
            later_change(release, &format!("{}: {}", request.api, wrong.path), wrong.found.to_json().as_i64()?)
        });
        let change = change.map(|change| format!(". {change}")).unwrap_or_default();
        let instead = if mismatch.blocked_by.is_some() || mismatch.undecided || is_late {
            Some(Verdict::NotRun)
        } else {
            moot.then_some(Verdict::Unsupported)
        };
        let text = format!("{}{why}{change}", mismatch.symptom.sentence());
        let is_final = instead.is_some() && !(is_late && may_be_early);
        let choice = answer.and_then(|answer| self.ruling_out(request, answer, &mismatch, is_final));
        let (instead, blocked_by, kind, text) = match choice {
            Some(choice) => {
                let found = mismatch.blocked_by.map_or(text, |code| format!("the error is {code}"));
                (Some(Verdict::Unsupported), None, Kind::RuledOutByChoice, format!("{found}. {}", sentence(choice)))
            }
            None if instead == Some(Verdict::Unsupported) && self.is_unexcused(request, answer, &mismatch) => {
                (None, None, Kind::UnmetPrecondition, text)
            }
            None => (instead, mismatch.blocked_by, mismatch.symptom.kind, text),
        };
        let is_unmet = moot && step.needs && !is_late && choice.is_none();
        let needs_setup = answer.filter(|_| is_unmet).and_then(|answer| self.lacking_setup(request, answer, &mismatch));
        let level = match kind {
            Kind::UnmetPrecondition => Some(Level::Observed),
            _ => mismatch.must.then_some(Level::Must).or_else(|| self.case.steps.get(index)?.level),
        };
        Deviation {
            class: mismatch.class,
            path: mismatch.values.first().map(|wrong| wrong.path.to_string()),
            detail: format!("{place}{text}"),
            symptom: Symptom {
                kind,
                step: Some(index + 1),
                lacks_change: may_be_early && step.within_ms > 0,
                text: (!place.is_empty()).then_some(text),
                ..mismatch.symptom.in_request(&request.api)
            },
            sent: self.evidence(&request.frame),
            want: if want.is_empty() { expect.to_json() } else { Json::Object(want) },
            got,
            again: may_be_early,
            needs_setup,
            instead,
            blocked_by,
            level,
        }
    }

    /// Whether a missing precondition is more than a legal choice, or a feature that the broker says it lacks. A release
    /// of Apache Kafka lacks one only by its age or its settings.
    fn is_unexcused(&self, request: &Request, answer: Option<&Answer>, mismatch: &Mismatch) -> bool {
        let names_its_lack = answer.is_some_and(|answer| codes(&request.api, answer).any(says_feature_is_off));
        self.facts.release.is_none() && !mismatch.lacking && !mismatch.symptom.kind.is_choice() && !names_its_lack
    }
}

/// Whether an unmet precondition may only be late: the broker is not ready, or a change that the step waited for has not
/// shown. A value that is there and different means that the broker lacks a feature.
fn is_late(step: &Step, request: &Request, answer: Option<&Answer>, mismatch: &Mismatch) -> bool {
    let is_settled = |wrong: &WrongValue| {
        let field = wrong.path.last_field();
        matches!(wrong.found, Found::One(_)) && !field.ends_with(ERROR_CODE) && !field.ends_with("Offset")
    };
    answer.is_some_and(|answer| codes(&request.api, answer).any(|code| Waiter::Precondition.waits_for(code)))
        || step.within_ms > 0 && !mismatch.values.iter().all(is_settled)
}
