//! Hashes what each bundled check sends, for `vectors/requests.txt`.
//!
//! It leaves out the derived codec cases, because `vectors derive` gives one with other bytes a new id by itself.

use std::collections::{BTreeMap, HashMap};

use cases::kebab;
use codec::Protocol;
use serde_json::{Value as Json, json};

use super::{Catalogue, Texts};
use crate::codecs::judge::{operations, request};
use base::case::ids::hash;
use base::case::requests::{Requests, Sent, check_of};
use base::rows::Op;
use brokers::case::rehearsal;
use brokers::generate::in_settings::Extent;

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

impl Texts<'_> {
    /// `cases` are those of [`Texts::lint`].
    pub(crate) fn requests(&self, protocol: &Protocol, cases: &Catalogue) -> Result<Requests, String> {
        let mut written = HashMap::new();
        for (name, text) in self.clone().with_ids_like(&["broker/**".to_owned()]).with_cells(&[], Extent::All).broker {
            let file: Json = serde_json::from_str(text).map_err(|error| format!("{name}: {error}"))?;
            let text_of = |json: &Json| json.as_str().unwrap_or_default().to_owned();
            for case in file["cases"].as_array().into_iter().flatten() {
                let key =
                    (kebab(&text_of(&file["api"])), text_of(&case["id"]), text_of(&case["versions"]).parse().ok());
                written.insert(key, hash(written_requests(case)));
            }
        }
        let mut all = BTreeMap::new();
        let mut add = |id: String, hash: String, recorded_as: Vec<String>| {
            all.extend(check_of(&id).map(|check| (check, Sent { hash, recorded_as })));
        };
        for case in &cases.brokers {
            let head = &case.head;
            let own = &written[&(kebab(&head.api), head.slug.clone(), Some(head.versions))];
            for version in head.versions.iter() {
                let hash = match case.settings.is_empty() {
                    true => own.clone(),
                    false => hash(json!([own, rehearsal::requests(protocol, case, version)?])),
                };
                add(head.id(version), hash, vec![head.sends.clone()]);
            }
        }
        for head in cases.clients.iter().map(|case| &case.head).chain(cases.sessions().map(|case| &case.head)) {
            head.versions.iter().for_each(|version| add(head.id(version), head.sends.clone(), Vec::new()));
        }
        for case in cases.vectors.cases.iter().filter(|case| !case.derived) {
            let value = operations(case).contains(&Op::Encode).then(|| request(case, Op::Encode)["value"].take());
            let bytes = case.bytes.as_deref().map(codec::hex);
            add(case.id.clone(), hash(json!([case.part.name(), bytes, value])), Vec::new());
        }
        Ok(Requests(all))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::catalogue::{Sample, Selection};
    use base::case::{bundled, requests};

    #[test]
    fn each_bundled_case_sends_what_the_ledger_says() {
        let (protocol, texts) = (definitions::bundled(), Texts::bundled());
        let current = texts.requests(protocol, &Catalogue::select(&Selection::of(Sample::All)).unwrap()).unwrap();
        let lints = Requests::parse(bundled::text(requests::FILE)).unwrap().lints(&current);
        assert!(lints.is_empty(), "{} cases: {:#?}", lints.len(), &lints[..lints.len().min(20)]);
    }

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
