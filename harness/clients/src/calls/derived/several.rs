//! Derived cases in which a call names several resources, and their results are missing, repeated or reordered. Every
//! response is well-formed.

use serde_json::{Value as Json, json};

use super::{Baseline, Call};
use crate::calls::operation_facts;
use base::api::{self, OperationFacts};

/// The names of the resources. The call asks for the first [`ASKED`] of them.
const NAMES: [&str; 4] = ["t", "u", "v", "other"];
const ASKED: usize = 3;
/// The resource of the second call. Every response has exactly one result for it.
const INTACT: usize = 1;

/// A response: its id, its results as indexes into [`NAMES`], the allowed outcomes, and the requirement.
type Shape = (&'static str, &'static [usize], &'static [&'static str], &'static str);

const SHAPES: [Shape; 7] = [
    (Baseline::Several.slug(), &[0, 1, 2], &["answer"], "The client returns the result of each of three resources."),
    (
        "answer-several-reordered",
        &[2, 0, 1],
        &["answer"],
        "If the results are in another order than the request, the client matches each to its resource.",
    ),
    (
        "answer-several-first-missing",
        &[1, 2],
        &["partly", "failed"],
        "If the first of three resources has no result, the client reports a failure for it and handles the next call.",
    ),
    (
        "answer-several-last-missing",
        &[0, 1],
        &["partly", "failed"],
        "If the last of three resources has no result, the client reports a failure for it and handles the next call.",
    ),
    (
        "answer-several-one-repeated",
        &[0, 1, 2, 0],
        &["answer", "failed"],
        "If a resource has two results, the client survives, reports no false success and handles the next call.",
    ),
    (
        "answer-several-one-repeated-one-missing",
        &[0, 1, 0],
        &["partly", "failed"],
        "If one resource has two results and another has none, the client reports a failure for the latter.",
    ),
    (
        "answer-several-one-unrequested",
        &[3, 1, 2],
        &["partly", "failed"],
        "If a result for another resource replaces a requested one, the client reports a failure for the latter.",
    ),
];

/// Returns the cases of a call, without their versions. A call that lists all resources has none.
pub(super) fn cases(call: &Call, response: &str) -> Vec<Json> {
    let kind = operation_facts(call.operation, call.api).filter(|kind| kind.is_asked());
    let (Some(kind), Some(facts)) = (kind, api::named(call.api)) else { return Vec::new() };
    let sample = &call.drive["resources"][0];
    let Some(name) = kind.same_by.iter().find(|field| sample[field].is_string()) else { return Vec::new() };
    let field = facts.results_in();
    let drive = |indexes: &[usize], timeout_ms: u64| {
        let resource = |index: &usize| {
            let mut resource = sample.clone();
            resource[name] = NAMES[*index].into();
            resource
        };
        json!({ "op": call.operation, "resources": Vec::from_iter(indexes.iter().map(resource)), "timeout_ms": timeout_ms })
    };
    let answer = |indexes: &[usize]| {
        let mut answer = call.answer.clone();
        let result = |index: &usize| result(kind, &call.answer[field][0], name, *index);
        answer[field] = indexes.iter().map(result).collect();
        answer
    };
    let case = |(slug, results, outcome, requires): Shape| {
        // The broker drops the results that a request does not name, so a client may split the call into requests.
        let mut replies = vec![json!({ "value": answer(results) })];
        if results.iter().any(|index| *index >= ASKED) {
            replies.insert(0, json!({ "value": answer(results), "unasked": true, "times": 1 }));
        }
        // Use a short timeout if failure is allowed, since a client may fail only when its timeout expires.
        let timeout_ms = if outcome.contains(&"failed") { 1_000 } else { 5_000 };
        json!({
            "id": slug,
            "level": "must",
            "cite": [format!("{response}.{field}")],
            "requires": requires,
            "baseline": Baseline::Several,
            "drive": drive(&Vec::from_iter(0..ASKED), timeout_ms),
            "broker": { "replies": replies },
            "expect": { "outcome": outcome },
            "then": [{ "drive": drive(&[INTACT], 5_000) }],
        })
    };
    SHAPES.into_iter().map(case).collect()
}

/// Returns the result of one resource. Its values are its own, so that a result under the wrong name shows.
fn result(kind: &OperationFacts, usual: &Json, name: &str, index: usize) -> Json {
    fn mark(json: &mut Json, index: usize) {
        match json {
            Json::Array(elements) => elements.iter_mut().for_each(|element| mark(element, index)),
            Json::Object(fields) => fields.iter_mut().for_each(|(field, value)| match field.as_str() {
                "Value" => *value = NAMES[index].into(),
                "Offset" => *value = (100 + index).into(),
                "OldStyleOffsets" => *value = json!([100 + index]),
                "TopicId" => *value = format!("00000000-0000-0001-0000-00000000001{index}").into(),
                _ => mark(value, index),
            }),
            _ => {}
        }
    }
    let mut result = usual.clone();
    kind.set(&mut result, name, &NAMES[index].into());
    mark(&mut result, index);
    result
}
