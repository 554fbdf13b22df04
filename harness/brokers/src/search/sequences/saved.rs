//! Turns a sequence into an ordinary case, which expects what the first broker answered.

use std::collections::BTreeMap;

use codec::Protocol;
use messages::owned::{ConsumerGroupHeartbeatRequest, Request as _};
use serde_json::{Value as Json, json};
use sha2::{Digest as _, Sha256};

use super::view::STAND_INS;
use super::{ASSIGNMENT_INTERVAL, AT_ONCE_MS, CLEANER, Common, Move, Sequence, Timing};
use crate::case::Source;
use crate::case::configs::Need;
use crate::case::template::texts_in;
use crate::search::difference::Difference;
use crate::{Case, Consent};
use base::api;
use base::case::expect::Datum;
use base::case::file::HeadSource;

/// The path of a difference in when a response comes, and its two values.
pub(crate) const WHEN: &str = "the time of the response";
pub(crate) const TIMES: [&str; 2] = ["at once", "after the wait"];
/// The pause that a saved case gives a change to take effect.
pub(crate) const PACE_MS: u64 = 300;

/// A shrunk sequence, and what two brokers answered.
pub(crate) struct Witness<'w> {
    pub sequence: &'w Sequence,
    /// The views of both responses to each step.
    pub views: &'w [[Json; 2]],
    /// The step that shows the difference.
    pub step: usize,
    pub difference: &'w Difference,
    /// The name of the first broker.
    pub reference: &'w str,
}

/// What the step that shows a difference expects.
struct Ending {
    expect: Json,
    deadline_ms: Option<u64>,
}

impl Ending {
    fn of(expect: Json) -> Ending {
        Ending { expect, deadline_ms: None }
    }
}

impl Witness<'_> {
    /// Returns case files that may tell the brokers apart, the most precise first, each with its case.
    pub fn cases(&self, protocol: &Protocol, common: &Common) -> Vec<(Json, Case)> {
        self.endings().into_iter().filter_map(|ending| self.case(protocol, common, ending).ok()).collect()
    }

    /// The ways to expect what the first broker did in the step that shows the difference.
    fn endings(&self) -> Vec<Ending> {
        let Difference { path, values: [want, got] } = self.difference;
        let usual = self.codes(self.step);
        if path == WHEN {
            let waits = want.as_ref().is_some_and(|want| want == TIMES[1]);
            return vec![if waits {
                Ending::of("silent".into())
            } else {
                Ending { expect: usual, deadline_ms: Some(AT_ONCE_MS) }
            }];
        }
        if path.is_empty() {
            return vec![Ending::of(usual)];
        }
        let own = Vec::from_iter(self.sequence.moves[self.step].keep.iter().map(|(name, _)| format!("${name}")));
        let can_say = |value: &Json| is_plain(value) && !own.iter().any(|name| value == name);
        let mut expected = Vec::new();
        match (want, got) {
            // A view has them as one text.
            (Some(Json::String(headers)), _) if path.ends_with(".Headers") => {
                let headers: Vec<Json> = serde_json::from_str(headers).unwrap_or_default();
                for field in ["Key", "Value"] {
                    let values = Json::from_iter(headers.iter().map(|header| header[field].clone()));
                    expected.push((format!("{path}[].{field}"), json!({ "in_order": values })));
                }
            }
            (Some(want), _) if path.ends_with(".hex") => {
                expected.push((path.trim_end_matches(".hex").to_owned(), json!({ "hex": want })));
            }
            (Some(want), _) if can_say(want) => expected.push((path.clone(), want.clone())),
            (Some(Json::Object(fields)), None) => {
                let field = fields.iter().find(|(_, value)| value.is_string() && can_say(value));
                expected.extend(field.map(|(name, value)| (format!("{path}.{name}"), value.clone())));
            }
            (None, _) => expected.push((path.clone(), json!({ "absent": true }))),
            (_, Some(got)) if can_say(got) || got.is_null() => expected.push((path.clone(), json!({ "not": got }))),
            _ => {}
        }
        // A selector may be ambiguous, so the next best is all values of one field, in any order.
        let [want, got] = self.views[self.step].each_ref().map(columns);
        let near = without_selectors(path);
        let differing =
            want.keys().chain(got.keys()).filter(|path| path.contains("[]") && want.get(*path) != got.get(*path));
        let mut differing = Vec::from_iter(differing);
        differing.sort_by_key(|path| !path.starts_with(&near));
        let values = differing.into_iter().map(|path| (path.clone(), want.get(path).cloned().unwrap_or_default()));
        expected.extend(
            values.filter(|(_, values)| values.iter().all(can_say)).take(2).map(|(path, values)| (path, values.into())),
        );
        expected.into_iter().map(|(path, value)| Ending::of(json!({ path: value }))).collect()
    }

    fn codes(&self, step: usize) -> Json {
        codes(&self.sequence.moves[step], &self.views[step][0])
    }

    /// Returns a case file, and its case.
    fn case(&self, protocol: &Protocol, common: &Common, ending: Ending) -> anyhow::Result<(Json, Case)> {
        let (moves, last) = (&self.sequence.moves, &self.sequence.moves[self.step]);
        let path = &self.difference.path;
        let what = if path.is_empty() { "the response".to_owned() } else { without_selectors(path) };
        let head = HeadSource {
            versions: last.version.to_string(),
            cite: vec![format!("{}Response", last.api)],
            requires: format!("After these steps, {what} is as on {}.", self.reference),
            ..HeadSource::default()
        };
        let mut source = self.sequence.source(protocol, common, last.api, head);
        // A coordinator learns of the new topic a little later than its leader.
        let first_pause = if moves.iter().any(|one| one.api.contains("Group")) { PACE_MS } else { 0 };
        for (index, step) in source.steps.iter_mut().enumerate() {
            let pause = moves[..index].last().map_or(first_pause, |before| before.pause_ms(PACE_MS));
            (step.after_ms, step.expect) = ((pause > 0).then_some(pause), self.codes(index));
        }
        let step = &mut source.steps[self.step];
        (step.expect, step.deadline_ms) = (ending.expect, ending.deadline_ms);
        let text = json!([source.steps, self.sequence.configs]).to_string();
        source.head.id = format!("sequence-{}", codec::hex(&Sha256::digest(text)[..4]));
        if moves.iter().any(|one| one.timing == Timing::Compacts) {
            source.needs.insert(CLEANER.0.to_owned(), Need::AtMost(CLEANER.1 as i64));
        }
        if self.sequence.sends(ConsumerGroupHeartbeatRequest::API) {
            source.needs.insert(ASSIGNMENT_INTERVAL.to_owned(), Need::AtMost(0));
        }
        forget_unused(&mut source);
        let load = |source: &Source| source.load(protocol).map_err(anyhow::Error::msg);
        let is_hostile = load(&source)?.needed.contains(&Consent::Hostile);
        source.consent = Some(if is_hostile { Consent::Hostile } else { Consent::Writes });
        let case = load(&source)?;
        case.lints(protocol).pop().map_or(Ok((source.to_file(), case)), |lint| Err(anyhow::Error::msg(lint)))
    }
}

/// Expects the error codes in the view of a response.
fn codes(asked: &Move, view: &Json) -> Json {
    if asked.is_unanswered() {
        return "nothing".into();
    }
    if !view.is_object() {
        return view.clone();
    }
    let paths = api::named(asked.api).into_iter().flat_map(|facts| &facts.error_codes);
    let expected = paths.filter_map(|path| {
        let (text, codes) = (path.to_string(), Vec::from_iter(path.find(view).map(Datum::json)));
        let first = codes.first()?.clone();
        let value = match text.contains("[]") {
            true if codes.iter().all(|code| *code == first) => json!({ "all": first }),
            true => codes.into(),
            false => first,
        };
        Some((text, value))
    });
    Json::Object(expected.collect())
}

/// Removes the variables that no step uses.
fn forget_unused(source: &mut Source) {
    let texts = texts_in(&json!(source)).join(" ");
    for step in &mut source.steps {
        step.keep.retain(|name, _| texts.contains(&format!("${name}")));
    }
}

/// Whether a case can expect this value as it is.
fn is_plain(value: &Json) -> bool {
    !value.is_object() && !value.is_array() && !STAND_INS.iter().any(|text| value == text)
}

/// Turns `Topics[Name=t].Partitions[0].Offset` into `Topics[].Partitions[].Offset`.
pub(crate) fn without_selectors(path: &str) -> String {
    let pieces = path.split('[').map(|piece| piece.rsplit_once(']').map_or(piece, |(_, rest)| rest));
    Vec::from_iter(pieces).join("[]")
}

/// The sorted values at each path without selectors.
fn columns(view: &Json) -> BTreeMap<String, Vec<Json>> {
    fn collect(path: &str, value: &Json, all: &mut BTreeMap<String, Vec<Json>>) {
        match value {
            Json::Object(fields) if !fields.contains_key("hex") => {
                let dot = if path.is_empty() { "" } else { "." };
                fields.iter().for_each(|(name, value)| collect(&format!("{path}{dot}{name}"), value, all));
            }
            Json::Array(elements) => elements.iter().for_each(|element| collect(&format!("{path}[]"), element, all)),
            _ => all.entry(path.to_owned()).or_default().push(value.clone()),
        }
    }
    let mut all = BTreeMap::new();
    collect("", view, &mut all);
    all.values_mut().for_each(|values| values.sort_by_cached_key(Json::to_string));
    all
}
