//! Measures what the written broker cases leave out: request fields, response fields and error codes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use codec::{ErrorCode, FieldDefault, FieldSpec, MessageKind, MessageSpec, Protocol};
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use crate::judge::environment::names;
use crate::{Case, Send};
use base::api;
use base::case::bundled;
use base::case::expect::Expect;
use base::pattern::matches;

/// How many of some things the cases use, and the others.
#[derive(Debug, Default, Serialize)]
pub struct Share {
    pub used: usize,
    pub left: Vec<String>,
    /// Why no case has them, for those that `vectors/unreached.toml` lists.
    pub reasons: BTreeMap<String, &'static str>,
}

/// An entry of `vectors/unreached.toml`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Unreached {
    fields: Vec<String>,
    why: String,
}

static UNREACHED: LazyLock<Vec<Unreached>> = LazyLock::new(|| {
    let file = toml::from_str::<BTreeMap<String, Vec<Unreached>>>(bundled::text("unreached.toml"));
    file.unwrap_or_else(|error| unreachable!("unreached.toml is tested: {error}")).into_values().flatten().collect()
});

impl Share {
    fn add(&mut self, is_used: bool, name: String) {
        self.used += usize::from(is_used);
        if !is_used {
            let entry = UNREACHED.iter().find(|entry| entry.fields.iter().any(|glob| matches(glob, &name)));
            self.reasons.extend(entry.map(|entry| (name.clone(), &*entry.why)));
            self.left.push(name);
        }
    }
}

/// The reach of the cases. Fields count only in the APIs that some case sends.
#[derive(Debug, Default, Serialize)]
pub struct Reach {
    /// Used means that a case sends it.
    pub apis: Share,
    /// Used means that a case gives it another value than its default.
    pub request_fields: Share,
    /// Used means that an expectation names it, or that the judge compares it with the request.
    pub response_fields: Share,
    pub error_codes: Share,
}

impl Reach {
    /// Measures the APIs whose messages are wanted.
    pub fn of(protocol: &Protocol, cases: &[Case], is_wanted: &dyn Fn(&MessageSpec) -> bool) -> Reach {
        let (mut sent, mut expected) = (BTreeMap::<&str, Vec<&Json>>::new(), BTreeMap::<&str, Vec<&Expect>>::new());
        for case in cases {
            for (index, step) in case.steps.iter().enumerate() {
                let variants = case.variants.iter().filter(|variant| variant.step == index);
                let expects = step.expect.iter().chain(variants.map(|variant| &variant.expect));
                expected.entry(&step.api).or_default().extend(expects);
                if let Send::Value(body) = &step.send {
                    sent.entry(&step.api).or_default().push(body);
                }
            }
        }
        let mut reach = Reach::default();
        for facts in api::all() {
            let [Some(request), Some(response)] =
                [MessageKind::Request, MessageKind::Response].map(|kind| protocol.api(&facts.name, kind))
            else {
                continue;
            };
            let expects = expected.get(&*facts.name);
            if is_wanted(request) || is_wanted(response) {
                reach.apis.add(expects.is_some(), facts.name.clone());
            }
            let Some(expects) = expects else { continue };
            let bodies = sent.get(&*facts.name).map_or(&[][..], Vec::as_slice);
            for (path, field) in leaves(request, &request.fields).into_iter().filter(|_| is_wanted(request)) {
                let is_varied = bodies.iter().any(|body| varies(body, &path, field));
                reach.request_fields.add(is_varied, format!("{}.{path}", request.name));
            }
            let asserted = expects.iter().flat_map(|expect| asserted(facts, expect));
            let asserted = BTreeSet::from_iter(asserted.chain(facts.answers.values().flat_map(echoed)));
            for (path, _) in leaves(response, &response.fields).into_iter().filter(|_| is_wanted(response)) {
                // A path may go on into the records of a field.
                let is_asserted = asserted.iter().any(|one| *one == path || one.starts_with(&format!("{path}.")));
                reach.response_fields.add(is_asserted, format!("{}.{path}", response.name));
            }
        }
        for (code, name) in (-1..i16::from(u8::MAX)).filter_map(|code| Some((code, ErrorCode(code).name()?))) {
            let is_expected = expected.values().flatten().any(|expect| names(expect, code.into()));
            reach.error_codes.add(is_expected, format!("{code} {name}"));
        }
        reach
    }
}

/// The fields that are no structs, each after its path.
fn leaves<'s>(spec: &'s MessageSpec, fields: &'s [FieldSpec]) -> Vec<(String, &'s FieldSpec)> {
    let of = |field: &'s FieldSpec| match field.field_type.struct_name().and_then(|name| spec.structs.get(name)) {
        Some(inner) => leaves(spec, &inner.fields)
            .into_iter()
            .map(|(path, leaf)| (format!("{}.{path}", field.name), leaf))
            .collect(),
        None => vec![(field.name.to_string(), field)],
    };
    fields.iter().flat_map(of).collect()
}

/// Whether a body has another value than the default at a path.
fn varies(json: &Json, path: &str, field: &FieldSpec) -> bool {
    let (name, rest) = path.split_once('.').unwrap_or((path, ""));
    match (json, &field.default) {
        (Json::Array(elements), _) if !path.is_empty() => elements.iter().any(|element| varies(element, path, field)),
        _ if !path.is_empty() => json.get(name).is_some_and(|inner| varies(inner, rest, field)),
        (_, FieldDefault::Null) => !json.is_null(),
        (_, FieldDefault::Integer(number)) => json.as_bool().map(i64::from).or(json.as_i64()) != Some(*number),
        (_, FieldDefault::Text(text)) => json != text,
        _ => !["0", "false", "\"\"", "[]"].contains(&&*json.to_string()),
    }
}

/// The paths of the fields that identify results.
fn echoed(lists: &api::Nesting) -> Vec<String> {
    let mut path = String::new();
    let keys = |list: &api::List| {
        path += &format!("{}.", list.field);
        list.keys.iter().map(|key| format!("{path}{key}")).collect::<Vec<_>>()
    };
    lists.0.iter().flat_map(keys).collect()
}

/// The paths of the fields that an expectation names, also in its selectors.
fn asserted(facts: &api::ApiFacts, expect: &Expect) -> Vec<String> {
    let paths = match expect {
        Expect::Error(_) => facts.error_codes.iter().map(ToString::to_string).collect(),
        Expect::Values(values) => values.keys().cloned().collect(),
        _ => Vec::new(),
    };
    let mut all = Vec::new();
    for path in paths {
        let mut plain = String::new();
        for piece in path.split('[') {
            let (selector, rest) = piece.rsplit_once(']').unwrap_or(("", piece));
            let keys = selector.split(',').filter_map(|pair| pair.split_once('='));
            all.extend(keys.map(|(key, _)| format!("{plain}.{key}")));
            plain += rest;
        }
        all.push(plain);
    }
    all
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_default_varies_nothing_and_a_selector_asserts() {
        let send = json!({ "Resources": [{ "ResourceType": 2, "ResourceName": "$prefix" }], "IncludeSynonyms": false });
        let expect = json!({ "Results[ResourceType=2].ErrorCode": 3, "Results[0].Configs[Name=a.b].Value": "1" });
        let case = json!({ "id": "a", "versions": "4", "level": "should", "cite": [], "requires": "", "steps": [{ "send": send, "expect": expect }] });
        let file = json!({ "api": "DescribeConfigs", "cases": [case] }).to_string();
        let cases = crate::load_linted(&[("a", &file)], definitions::bundled()).unwrap();
        let reach = Reach::of(definitions::bundled(), &cases, &|_| true);
        let left = ["Resources.ConfigurationKeys", "IncludeSynonyms", "IncludeDocumentation"];
        assert_eq!(reach.request_fields.left, left.map(|field| format!("DescribeConfigsRequest.{field}")));
        assert_eq!((reach.apis.used, reach.response_fields.used, reach.error_codes.used), (1, 5, 1));
    }

    #[test]
    fn nine_fields_in_ten_are_reached_and_the_others_have_a_reason() {
        let written = crate::fixture::cases().iter().filter(|case| case.head.origin.is_bundled());
        let reach = Reach::of(definitions::bundled(), &written.cloned().collect::<Vec<_>>(), &|_| true);
        let shares = [reach.request_fields, reach.response_fields];
        for share in &shares {
            assert!(share.used >= 9 * share.left.len(), "{} are used, and {} left", share.used, share.left.len());
            let unexplained = Vec::from_iter(share.left.iter().filter(|name| !share.reasons.contains_key(*name)));
            assert!(unexplained.is_empty(), "add a case, or a reason to vectors/unreached.toml: {unexplained:?}");
        }
        for glob in UNREACHED.iter().flat_map(|entry| &entry.fields) {
            assert!(shares.iter().flat_map(|share| &share.left).any(|name| matches(glob, name)), "{glob} is reached");
        }
    }
}
