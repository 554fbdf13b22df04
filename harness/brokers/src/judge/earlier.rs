//! Tells a response that is only late from one that is wrong.
//!
//! A step may wait for a change to show. Until then the broker may give a retriable error, or show the state before that
//! change. A client would act on any other answer, so that answer counts even if the next one is right.

use std::collections::BTreeSet;

use serde_json::Value as Json;

use super::{Judge, codes, unpacked};
use crate::judge::environment::names;
use crate::judge::mismatch::{ERROR_CODE, Mismatch, WrongValue};
use crate::message::{Answer, Request};
use crate::{Send, Step};
use base::api::{self, Access, Blocker, NO_ID};
use base::case::expect::{Datum, Expect, Matcher};

/// The fields with a position in a log. It only grows, unless records are deleted or the leader changes.
const LOG_OFFSETS: [&str; 6] =
    ["Offset", "OldStyleOffsets", "BaseOffset", "HighWatermark", "LastStableOffset", "LogStartOffset"];
const COMMITTED_OFFSET: &str = "CommittedOffset";

/// A well-formed response to one step, and the values in it that the step did not expect.
pub(super) struct Unexpected<'u> {
    pub judge: &'u Judge<'u>,
    pub index: usize,
    pub request: &'u Request,
    pub answer: &'u Answer<'u>,
    pub values: &'u [WrongValue],
}

impl Judge<'_> {
    /// Whether a step that waits for a change may get this answer before it gets the one that `mismatch` misses.
    pub(super) fn may_be_early(
        &self,
        index: usize,
        request: &Request,
        answer: Option<&Answer>,
        mismatch: &Mismatch,
    ) -> bool {
        let waits = self.case.steps[index].within_ms > 0 && !mismatch.values.is_empty() && !mismatch.must;
        answer.is_some_and(|answer| {
            waits && Unexpected { judge: self, index, request, answer, values: &mismatch.values }.may_be_early()
        })
    }
}

impl Unexpected<'_> {
    /// Whether a correct broker may answer so for a while.
    pub fn may_be_early(&self) -> bool {
        // The other fields mean nothing beside an error, or where an error is still to come.
        let errors = self.errors();
        if !errors.is_empty() {
            errors.into_iter().all(|code| self.is_early_error(code))
        } else if self.values.iter().any(|wrong| is_error_code(wrong) && self.found(wrong).contains(&0.into())) {
            self.follows_a_change() || api::named(&self.request.api).is_some_and(|facts| facts.succeeds_while_loading)
        } else {
            self.values.iter().all(|wrong| self.is_early_value(wrong))
        }
    }

    /// Whether a response without errors lacks a record that the case wrote and expects.
    pub fn lacks_records(&self) -> bool {
        let lacks = |wrong: &WrongValue| {
            let found = self.found(wrong);
            expected_values(&wrong.matcher).iter().any(|record| !found.contains(record))
        };
        self.errors().is_empty() && self.values.iter().filter(|wrong| is_of_record(wrong)).any(lacks)
    }

    /// The error codes in the response that the step does not accept.
    fn errors(&self) -> BTreeSet<i64> {
        let mut errors: BTreeSet<i64> = codes(&self.request.api, self.answer).filter(|code| *code != 0).collect();
        let Some(expect) = &self.step().expect else { return errors };
        errors.retain(|code| !names(expect, *code));
        let Expect::Values(expected) = expect else { return errors };
        // A matcher such as `{"not": 0}` accepts codes that it does not name.
        for path in expected.keys().map(|path| self.judge.path(path)) {
            if path.last_field().ends_with(ERROR_CODE) && self.values.iter().all(|wrong| wrong.path != path) {
                errors.retain(|code| path.find(self.answer.body()).all(|accepted| accepted.number() != Some(*code)));
            }
        }
        for wrong in self.values.iter().filter(|wrong| is_error_code(wrong)) {
            let found = wrong.path.find(self.answer.body()).filter_map(Datum::number);
            errors
                .extend(found.filter(|code| *code != 0 && !expected_values(&wrong.matcher).contains(&(*code).into())));
        }
        errors
    }

    fn is_early_error(&self, code: i64) -> bool {
        let api = &self.request.api;
        let Some(facts) = api::named(api) else { return false };
        if facts.is_retriable(code) {
            return true;
        }
        let is_guest = self.judge.case.is_of_guest(self.step().connection);
        let lacks_right = is_guest && Blocker::of(api, code).is_some_and(Blocker::is_of_user);
        let was_expected = |step: &Step| step.api == *api && step.expect.as_ref().is_some_and(|one| names(one, code));
        self.follows_a_change()
            && (facts.earlier_errors.contains(&code) || lacks_right || self.earlier_steps().iter().any(was_expected))
    }

    fn is_early_value(&self, wrong: &WrongValue) -> bool {
        let field = wrong.path.last_field();
        let found = self.found(wrong);
        let expected = expected_values(&wrong.matcher);
        if is_of_record(wrong) && !expected.is_empty() {
            // Records become visible in order, and a log may still have some that are to go.
            let mut after_gap = expected.iter().skip_while(|record| found.contains(record));
            let has_gap =
                matches!(wrong.matcher, Matcher::InOrder(_)) && after_gap.any(|record| found.contains(record));
            !has_gap && found.iter().all(|record| expected.contains(record) || self.was_sent(field, record))
        } else if field == COMMITTED_OFFSET {
            found.iter().all(|offset| *offset == -1 || self.was_sent(field, offset))
        } else if LOG_OFFSETS.contains(&field) {
            let highest = expected.iter().filter_map(Json::as_i64).max();
            let is_ahead = highest.is_some() && found.iter().any(|offset| offset.as_i64() > highest);
            self.follows_a_change() && (!is_ahead || self.may_have_shrunk())
        } else {
            let topic = self.judge.case.topic.as_ref();
            // The setup has set configs, or has moved the leader to the node under test.
            let was_changed_in_setup =
                topic.is_some_and(|configs| !configs.is_empty()) || self.judge.variables.leader.is_some();
            self.follows_a_change() || was_changed_in_setup || topic.is_some() && found.iter().all(is_unset)
        }
    }

    fn step(&self) -> &Step {
        &self.judge.case.steps[self.index]
    }

    fn earlier_steps(&self) -> &[Step] {
        &self.judge.case.steps[..self.index]
    }

    /// Whether the case has done more than create an empty topic on one node.
    fn follows_a_change(&self) -> bool {
        let case = self.judge.case;
        let writes = |step: &Step| api::named(&step.api).is_none_or(|facts| facts.access(None) != Access::Read);
        case.cluster.is_some()
            || case.restarts()
            || case.coordinated.member
            || !case.records.is_empty()
            || self.earlier_steps().iter().any(writes)
    }

    /// Whether a log may have had higher offsets than it has now.
    fn may_have_shrunk(&self) -> bool {
        let case = self.judge.case;
        let deletes = |step: &Step| step.api.starts_with("Delete") || step.api.ends_with("Configs");
        case.cluster.is_some() || self.earlier_steps().iter().any(deletes)
    }

    /// Whether the setup or an earlier step sent this value in a field of this name.
    fn was_sent(&self, field: &str, value: &Json) -> bool {
        let has = |json: &Json| has_field(&self.judge.variables.value(json), field, value);
        let sends = |step: &Step| matches!(&step.send, Send::Value(body) if has(body));
        self.judge.case.records.iter().any(has) || self.earlier_steps().iter().any(sends)
    }

    /// The values at a wrong place, whole and in order. A list gives its elements.
    fn found(&self, wrong: &WrongValue) -> Vec<Json> {
        /// More than any case writes. A faulty broker may send millions.
        const MOST: usize = 10_000;
        let records = unpacked(self.request, self.answer).ok().flatten();
        let body = records.as_ref().map_or_else(|| self.answer.body(), Datum::from);
        wrong.path.find(body).flat_map(|value| elements(&value.json()).to_vec()).take(MOST).collect()
    }
}

fn is_error_code(wrong: &WrongValue) -> bool {
    wrong.path.last_field().ends_with(ERROR_CODE)
}

/// Whether it is the key or the value of a record.
pub(super) fn is_of_record(wrong: &WrongValue) -> bool {
    matches!(wrong.path.last_field(), "Key" | "Value") && wrong.path.to_string().contains(".Records[")
}

/// The values that a matcher demands, if it names them.
fn expected_values(matcher: &Matcher) -> &[Json] {
    match matcher {
        Matcher::Is(value) => elements(value),
        Matcher::InOrder(values) | Matcher::Includes(values) => values,
        _ => &[],
    }
}

fn elements(json: &Json) -> &[Json] {
    json.as_array().map_or(std::slice::from_ref(json), Vec::as_slice)
}

/// Whether a value says that there is none yet.
fn is_unset(value: &Json) -> bool {
    value.is_null() || *value == -1 || *value == NO_ID
}

fn has_field(json: &Json, name: &str, value: &Json) -> bool {
    match json {
        Json::Object(fields) => {
            fields.get(name) == Some(value) || fields.values().any(|inner| has_field(inner, name, value))
        }
        Json::Array(elements) => elements.iter().any(|element| has_field(element, name, value)),
        _ => false,
    }
}
