//! The file format that broker and client cases share: `{"api": ..., "cases": [...]}`. Each case is parsed separately,
//! so that every error has a location.

use cases::kebab;
use codec::{ApiVersion, MessageKind, MessageSpec, Protocol, VersionRange};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json};
use std::collections::BTreeMap;

use super::cite::{self, About, Authority};
use super::{Lint, ids, ledger};
use crate::judge::Subject;
use crate::rows::{Basis, CaseInfo, Level, Op, Origin, Role};

/// The longest time that a case may ask for, in milliseconds.
pub const LONGEST_MS: u64 = 60_000;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RawFile {
    #[serde(rename = "$schema")]
    _schema: Option<String>,
    #[serde(default, rename = "format")]
    _format: crate::format::Format,
    api: String,
    cases: Vec<Json>,
}

/// Returns the API that a case file names, if any.
pub fn api(text: &str) -> Option<String> {
    #[derive(Deserialize)]
    struct File {
        api: String,
    }
    serde_json::from_str(text).ok().map(|File { api }| api)
}

/// A hash of what a case sends and expects. It ignores wording, citations and the basis. It also ignores the versions,
/// because the id of each check includes its version.
pub fn content_hash(mut case: Json) -> String {
    for variant in case.get_mut("variants").and_then(Json::as_array_mut).into_iter().flatten() {
        variant.as_object_mut().into_iter().for_each(|variant| drop(variant.remove("note")));
    }
    if let Some(case) = case.as_object_mut() {
        case.retain(|key, _| key == "level" || !HeadSource::KEYS.contains(&key.as_str()));
    }
    ids::hash(case)
}

/// The API and the cases of a file, as it has them.
pub fn cases_in((file, text): (&str, &str)) -> Result<(String, Vec<Json>), String> {
    let raw: RawFile = crate::format::from_json(text).map_err(|error| format!("{file}: {error}"))?;
    Ok((raw.api, raw.cases))
}

/// A location in a case and an error message.
pub type Wrong = (String, String);

/// Adds a location to the error of `result`.
pub fn at<T>(place: impl Into<String>, result: Result<T, impl ToString>) -> Result<T, Wrong> {
    result.map_err(|what| (place.into(), what.to_string()))
}

/// The fields that every broker and client case has.
#[derive(Clone, Debug)]
pub struct Head {
    /// The role that the case is for.
    pub role: Role,
    /// The file that contains the case.
    pub file: String,
    /// The last part of its ids, unique within its API: `unknown-topic`.
    pub slug: String,
    pub origin: Origin,
    /// The API under test.
    pub api: String,
    /// The versions of that API that the case runs at.
    pub versions: VersionRange,
    /// The requirement level.
    pub level: Level,
    /// Definition fields, KIPs, guide sections, public reports.
    pub cite: Vec<String>,
    /// What justifies its level, if the case says so.
    pub basis: Option<Basis>,
    /// One sentence: what a correct peer does.
    pub requires: String,
    /// A hash of the case's requests and setup, without its expectations. A recorded run can be judged again as long as
    /// this hash is unchanged.
    pub sends: String,
}

/// The keys that every broker and client case has in a file.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HeadSource {
    pub id: String,
    pub versions: String,
    pub level: Level,
    pub cite: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stated: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub harm: Option<String>,
    pub requires: String,
}

impl HeadSource {
    const KEYS: [&str; 7] = ["id", "versions", "level", "cite", "stated", "harm", "requires"];

    /// Removes these keys from `case` and parses them.
    pub fn take(case: &mut Map<String, Json>) -> Result<HeadSource, Wrong> {
        let own = HeadSource::KEYS.iter().filter_map(|key| case.remove_entry(*key)).collect();
        at("", HeadSource::deserialize(Json::Object(own)))
    }
}

impl Head {
    /// Removes the common keys from `case` and parses them. The role parses the remaining keys.
    pub fn take(role: Role, file: &str, api: &str, case: &mut Map<String, Json>) -> Result<Head, Wrong> {
        let raw = HeadSource::take(case)?;
        let versions = at("versions", raw.versions.parse())?;
        let basis = Basis::of_keys(raw.stated, raw.harm.as_deref()).or_else(|(key, what)| at(key, Err(what)))?;
        let origin = ledger::origin_in_file(&format!("{}/{}/{}", role.name(), kebab(api), raw.id), versions);
        Ok(Head {
            role,
            file: file.to_owned(),
            slug: raw.id,
            api: api.to_owned(),
            origin,
            versions,
            level: raw.level,
            cite: raw.cite,
            basis,
            requires: raw.requires,
            sends: ids::hash(without_expectations(case)),
        })
    }

    /// Returns the subject of a check of this case at `version`.
    pub fn subject(&self, protocol: &Protocol, version: ApiVersion, op: Op) -> Subject {
        let request = protocol.api(&self.api, MessageKind::Request);
        Subject {
            role: self.role,
            case: self.id(version),
            origin: self.origin.clone(),
            api: self.api.clone(),
            message: request.map_or_else(|| self.api.clone(), |spec| spec.name.to_string()),
            version,
            op,
            level: self.level,
        }
    }

    /// The id at one version: `broker/describe-configs/v4/unknown-topic`.
    pub fn id(&self, version: ApiVersion) -> String {
        format!("{}/{}/v{version}/{}", self.role.name(), kebab(&self.api), self.slug)
    }

    /// Returns the description of the case for reports.
    pub fn info(&self) -> CaseInfo {
        CaseInfo {
            requires: self.requires.clone(),
            cite: self.cite.clone(),
            basis: self.basis.clone(),
            events: Default::default(),
        }
    }

    /// Returns all lint errors. `about` returns how the case uses a cited message.
    pub fn lint(&self, protocol: &Protocol, about: &dyn Fn(&MessageSpec) -> About) -> Vec<Wrong> {
        let mut wrong = Vec::new();
        let mut say = |place: &str, what: &str| wrong.push((place.to_owned(), what.to_owned()));
        let allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
        if self.slug.is_empty() || !self.slug.chars().all(allowed) {
            say("id", "use only lower-case letters, digits and hyphens in an id");
        }
        if !self.requires.ends_with('.') || self.requires.lines().count() != 1 || self.requires.len() < 20 {
            say("requires", "write one sentence with a full stop, of at least 20 characters");
        }
        let checked: Vec<_> = self.cite.iter().map(|cite| cite::check(protocol, cite, about)).collect();
        let needs_binding = self.level == Level::Must && !matches!(self.basis, Some(Basis::Harm(_)));
        if checked.is_empty() || needs_binding && !checked.contains(&Ok(Authority::Binding)) {
            say(
                "cite",
                "cite a source; a must needs a binding one: a definition, the protocol guide or a KIP. Or give `harm`",
            );
        }
        checked.into_iter().filter_map(Result::err).for_each(|what| say("cite", &what));
        wrong
    }
}

/// A copy without the keys that only the judge reads.
fn without_expectations(members: &Map<String, Json>) -> Json {
    fn copy(json: &Json) -> Json {
        match json {
            Json::Object(members) => without_expectations(members),
            Json::Array(elements) => elements.iter().map(copy).collect(),
            other => other.clone(),
        }
    }
    let sent = members.iter().filter(|(name, _)| !["expect", "variants", "needs", "consent"].contains(&name.as_str()));
    Json::Object(sent.map(|(name, member)| (name.clone(), copy(member))).collect())
}

/// A function that lints a case, given the request definition of its API.
pub type Check<'c, C> = &'c dyn Fn(&MessageSpec, &C) -> Vec<Wrong>;

/// Loads files, given as name and contents. `read` parses a case from file name, API and JSON, and `lint` validates it.
/// On failure, returns all errors.
pub fn load<C: AsRef<Head>>(
    files: &[(&str, &str)],
    protocol: &Protocol,
    read: &dyn Fn(&str, &str, &Json) -> Result<C, Wrong>,
    lint: Check<C>,
) -> Result<Vec<C>, Vec<Lint>> {
    load_some(files, protocol, |_| true, read, lint)
}

/// Like [`load`], for files that may have cases of several kinds.
pub fn load_some<C: AsRef<Head>>(
    files: &[(&str, &str)],
    protocol: &Protocol,
    is_of_kind: fn(&Json) -> bool,
    read: &dyn Fn(&str, &str, &Json) -> Result<C, Wrong>,
    lint: Check<C>,
) -> Result<Vec<C>, Vec<Lint>> {
    let (mut cases, mut errors) = (Vec::new(), Vec::new());
    for file in files {
        load_file(*file, protocol, is_of_kind, read, lint, &mut cases, &mut errors);
    }
    errors.extend(duplicates(&cases));
    if errors.is_empty() { Ok(cases) } else { Err(errors) }
}

/// An error for each case that has the id of an earlier one.
pub fn duplicates<C: AsRef<Head>>(cases: &[C]) -> Vec<Lint> {
    let (mut seen, mut errors) = (BTreeMap::new(), Vec::new());
    for case in cases {
        let Head { file, api, slug, versions, .. } = case.as_ref();
        // A derived case may have another form at other versions.
        let earlier: &mut Vec<VersionRange> = seen.entry((api, slug)).or_default();
        let overlaps = earlier.iter().any(|other| !other.intersect(*versions).is_none());
        earlier.push(*versions);
        if overlaps {
            let what = format!("there is another case of {api} with this id");
            errors.push(Lint { file: file.clone(), case: slug.clone(), place: "id".into(), what });
        }
    }
    errors
}

fn load_file<C>(
    (file, text): (&str, &str),
    protocol: &Protocol,
    is_of_kind: fn(&Json) -> bool,
    read: &dyn Fn(&str, &str, &Json) -> Result<C, Wrong>,
    lint: Check<C>,
    cases: &mut Vec<C>,
    errors: &mut Vec<Lint>,
) {
    let file_error =
        |place: &str, what: String| Lint { file: file.to_owned(), case: String::new(), place: place.into(), what };
    let raw: RawFile = match crate::format::from_json(text) {
        Ok(raw) => raw,
        Err(error) => return errors.push(file_error("", error)),
    };
    let (Some(request), Some(_)) =
        (protocol.api(&raw.api, MessageKind::Request), protocol.api(&raw.api, MessageKind::Response))
    else {
        return errors.push(file_error("api", format!("there is no definition of {:?}", raw.api)));
    };
    for (number, json) in raw.cases.iter().enumerate().filter(|(_, json)| is_of_kind(json)) {
        let id = json.get("id").and_then(Json::as_str).map_or_else(|| format!("cases[{number}]"), str::to_owned);
        let error = |(place, what)| Lint { file: file.to_owned(), case: id.clone(), place, what };
        match read(file, &raw.api, json) {
            Ok(case) => {
                errors.extend(lint(request, &case).into_iter().map(error));
                cases.push(case);
            }
            Err(wrong) => errors.push(error(wrong)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    const HARM: &str = "A consumer skips records.";

    fn case(more: Json) -> Map<String, Json> {
        let case = json!({ "id": "a", "versions": "0", "level": "must", "cite": ["KAFKA-14935"],
            "requires": "The broker answers the request.", "steps": [] });
        [case, more].iter().filter_map(Json::as_object).flat_map(Map::clone).collect()
    }

    fn head(more: Json) -> Result<Head, Wrong> {
        Head::take(Role::Broker, "fetch.json", "Fetch", &mut case(more))
    }

    #[test]
    fn only_a_must_that_rests_on_harm_needs_no_binding_source() {
        let lints = |more| head(more).unwrap().lint(definitions::bundled(), &|_| About::Message).len();
        assert_eq!([json!({}), json!({ "stated": true }), json!({ "harm": HARM })].map(lints), [1, 1, 0]);
        assert_eq!(lints(json!({ "harm": HARM, "cite": [] })), 1);
        assert_eq!(lints(json!({ "stated": true, "cite": ["guide:record-batch", "guide:message-format"] })), 0);
    }

    #[test]
    fn rejects_an_unclear_basis() {
        let wrong = [json!({ "stated": false }), json!({ "stated": true, "harm": HARM }), json!({ "harm": "Bad." })];
        assert_eq!(wrong.map(|more| head(more).unwrap_err().0), ["stated", "harm", "harm"]);
    }

    #[test]
    fn a_basis_changes_no_hash() {
        let hashes = |more: Json| (content_hash(case(more.clone()).into()), head(more).unwrap().sends);
        assert_eq!(hashes(json!({ "stated": true })), hashes(json!({})));
        assert_eq!(hashes(json!({ "harm": HARM })), hashes(json!({})));
    }
}
