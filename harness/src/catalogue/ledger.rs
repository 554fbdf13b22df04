//! Hashes each bundled case, for the ledger.
//!
//! It leaves out the derived codec cases, because `vectors derive` gives one with other bytes a new id by itself.

use std::collections::HashMap;

use cases::kebab;
use serde_json::{Value as Json, json};

use super::{Catalogue, Sample, Texts, broker_sources};
use crate::codecs::judge::{operations, request};
use crate::codecs::rule_contents;
use base::case::file::{self, Head, content_hash};
use base::case::ids::hash;
use base::case::ledger::{Content, Ledger, Sent};
use base::pattern::Patterns;
use base::rows::{CheckId, Op, Origin};
use brokers::case::rehearsal;
use brokers::stress;

/// The keys of a broker's step that say only how its response is judged.
const JUDGING: [&str; 5] = ["expect", "needs", "level", "within_ms", "deadline_ms"];

/// The setup and the steps of a broker case. Its cleanup is not judged, so it may change.
fn written_requests(case: &Json) -> Json {
    let mut steps = case["steps"].clone();
    for step in steps.as_array_mut().into_iter().flatten().filter_map(Json::as_object_mut) {
        step.retain(|key, _| !JUDGING.contains(&key.as_str()));
    }
    json!([case["given"], case["unadvertised"], steps])
}

fn key(role: &str, api: &str, name: &str) -> String {
    format!("{role}/{}/{name}", kebab(api))
}

/// The cases of some files by their keys.
fn by_key(role: &str, files: &[(&str, &str)]) -> Result<Vec<(String, Json)>, String> {
    let mut all = Vec::new();
    for (api, cases) in files.iter().copied().map(file::cases_in).collect::<Result<Vec<_>, _>>()? {
        all.extend(cases.into_iter().map(|case| (key(role, &api, case["id"].as_str().unwrap_or_default()), case)));
    }
    Ok(all)
}

/// The ledger while it is filled.
#[derive(Default)]
struct Current(Ledger);

impl Current {
    fn add_content(&mut self, key: String, hash: String) -> Result<(), String> {
        let before = std::mem::replace(&mut self.0.0.entry(key.clone()).or_default().content, Content::Hash(hash));
        if before == Content::Unhashed { Ok(()) } else { Err(format!("there is another case with the id {key}")) }
    }

    fn add_check(&mut self, id: &str, origin: &Origin, sent: Sent) {
        let Some(id) = CheckId::parse(id) else { return };
        let entry = self.0.0.entry(id.key()).or_default();
        // A new case of a bundled file is bundled from now on.
        entry.origin = if *origin == Origin::Own { Origin::Bundled } else { origin.clone() };
        entry.sent.insert(id.version.0, sent);
    }

    fn add_brokers(&mut self, texts: &Texts, cases: &[brokers::Case]) -> Result<(), String> {
        let protocol = definitions::bundled();
        let sources = broker_sources(protocol, &Patterns::default(), Sample::All);
        let generated = sources.iter().map(|source| (key("broker", &source.api, &source.head.id), json!(source)));
        let mut sources =
            HashMap::<String, Json>::from_iter(by_key("broker", &texts.broker)?.into_iter().chain(generated));
        for case in cases {
            let (head, key) = (&case.head, key("broker", &case.head.api, &case.head.slug));
            let source = sources.remove(&key).ok_or_else(|| format!("there is another case with the id {key}"))?;
            let own = hash(written_requests(&source));
            for version in head.versions.iter() {
                let hash = match case.settings.is_empty() {
                    true => own.clone(),
                    false => hash(json!([own, rehearsal::requests(protocol, case, version)?])),
                };
                self.add_check(&head.id(version), &head.origin, Sent { hash, recorded_as: vec![head.sends.clone()] });
            }
            if !case.follows_definitions() {
                self.add_content(key, content_hash(source))?;
            }
        }
        Ok(())
    }

    fn add_clients(&mut self, texts: &Texts, cases: &Catalogue) -> Result<(), String> {
        let heads = cases.clients.iter().map(|case| &case.head).chain(cases.sessions().map(|case| &case.head));
        for head in heads {
            for version in head.versions.iter() {
                self.add_check(
                    &head.id(version),
                    &head.origin,
                    Sent { hash: head.sends.clone(), recorded_as: Vec::new() },
                );
            }
        }
        // A session may have another plan at later versions.
        let of_session = |Head { api, slug, sends, .. }: &Head| (key("client", api, slug), sends.clone());
        let mut contents =
            HashMap::<String, String>::from_iter(cases.generated_sessions.iter().map(|case| of_session(&case.head)));
        contents.extend(by_key("client", &texts.client)?.into_iter().map(|(key, case)| (key, content_hash(case))));
        contents.into_iter().try_for_each(|(key, hash)| self.add_content(key, hash))
    }

    fn add_codecs(&mut self, texts: &Texts, cases: &Catalogue) -> Result<(), String> {
        for case in cases.vectors.cases.iter().filter(|case| !case.derived) {
            let value = operations(case).contains(&Op::Encode).then(|| request(case, Op::Encode)["value"].take());
            let hash = hash(json!([case.part.name(), case.bytes.as_deref().map(codec::hex), value]));
            self.add_check(&case.id, &Origin::Bundled, Sent { hash, recorded_as: Vec::new() });
        }
        let contents = texts.files().map_err(|error| error.to_string())?.contents()?;
        contents.into_iter().chain(rule_contents(texts.rules)?).try_for_each(|(key, hash)| self.add_content(key, hash))
    }
}

impl Texts<'_> {
    /// The entries that the ledger has to have. `cases` are all those of these files.
    pub fn ledger(&self, cases: &Catalogue) -> Result<Ledger, String> {
        let mut current = Current::default();
        current.add_brokers(self, &cases.brokers)?;
        current.add_clients(self, cases)?;
        current.add_codecs(self, cases)?;
        // Their checkers are code, so only the ids are recorded.
        for (role, stress::Anomaly { slug, .. }) in stress::in_roles() {
            current.add_content(format!("{}/stress/{slug}", role.name()), hash((*slug).into()))?;
        }
        Ok(current.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_correction_may_change_the_judging_of_a_step_but_not_its_request() {
        let with = |key: &str, value: Json| {
            let mut case = json!({ "given": { "topic": {} }, "steps": [{ "send": { "Acks": 1 }, "expect": 0 }] });
            case["steps"][0][key] = value;
            written_requests(&case)
        };
        let before = with("expect", json!(0));
        for (key, value) in [("expect", json!(3)), ("within_ms", json!(5000)), ("level", json!("should"))] {
            assert_eq!(with(key, value), before, "{key}");
        }
        for (key, value) in [("send", json!({ "Acks": -1 })), ("pipelined", json!(true)), ("after_ms", json!(10))] {
            assert_ne!(with(key, value), before, "{key}");
        }
    }
}
