//! The cases of `vectors/broker/` as JSON, from which others are derived.

use std::sync::LazyLock;

use codec::{ApiVersion, VersionRange};
use serde_json::{Value as Json, json};

use super::tables::step::version_of;
use crate::Case;
use base::api::{self, Access};
use base::case::bundled;
use base::case::input::Input;

/// A case that sleeps or waits for longer takes too long to be repeated.
const LONGEST_PAUSE_MS: u64 = 1000;
const LONGEST_WAIT_MS: u64 = 15_000;

pub(crate) struct Written {
    pub api: &'static str,
    pub case: Json,
}

/// Those of the APIs that the tables use.
pub(crate) fn all() -> &'static [Written] {
    static ALL: LazyLock<Vec<Written>> = LazyLock::new(|| {
        let mut all = Vec::new();
        for (_, text) in bundled::texts("broker") {
            let mut file: Json = serde_json::from_str(text).unwrap_or_default();
            if let (Some((api, _)), Json::Array(cases)) =
                (file["api"].as_str().and_then(version_of), file["cases"].take())
            {
                all.extend(cases.into_iter().map(|case| Written { api, case }));
            }
        }
        all
    });
    &ALL
}

/// Loads one of them.
pub(crate) fn case(api: &str, slug: &str) -> Option<Case> {
    let written = all().iter().find(|one| one.api == api && one.slug() == slug)?;
    let file = json!({ "api": api, "cases": [written.case] }).to_string();
    crate::load_linted(&[(api, &file)], definitions::bundled()).ok()?.pop()
}

pub(crate) fn id(api: &str, version: impl std::fmt::Display, slug: &str) -> String {
    format!("broker/{}/v{version}/{slug}", cases::kebab(api))
}

impl Written {
    pub fn slug(&self) -> &str {
        self.case["id"].as_str().unwrap_or_default()
    }

    pub fn steps(&self) -> &[Json] {
        self.case["steps"].as_array().map_or(&[], Vec::as_slice)
    }

    pub fn api_of<'s>(&'s self, step: &'s Json) -> &'s str {
        step["api"].as_str().unwrap_or(self.api)
    }

    fn versions(&self) -> VersionRange {
        self.case["versions"].as_str().and_then(|text| text.parse().ok()).unwrap_or(VersionRange::NONE)
    }

    /// That of its versions which is nearest to the one that most brokers have.
    pub fn usual_version(&self) -> Option<ApiVersion> {
        let (_, usual) = version_of(self.api)?;
        self.versions().iter().min_by_key(|version| version.0.abs_diff(usual))
    }

    /// The highest may have further fields.
    pub fn usual_and_highest_version(&self) -> impl Iterator<Item = ApiVersion> + use<> {
        let usual = self.usual_version();
        usual.into_iter().chain(self.versions().highest().filter(|highest| Some(*highest) != usual))
    }

    /// The version of a step if the case runs at its usual one. `None` stands for the broker's highest.
    pub fn version_of(&self, step: &Json) -> Option<i64> {
        let of_case = self.usual_version().filter(|_| step["version"].is_null() && self.api_of(step) == self.api);
        of_case.map(|version| version.0.into()).or(step["version"].as_i64())
    }

    pub fn changes_state(&self, step: &Json) -> bool {
        let api = self.api_of(step);
        api != "Fetch" && api::named(api).is_some_and(|facts| facts.access(Some(&step["send"])) != Access::Read)
    }

    /// Other cases share the group of `given.member`, and a recipe hides the fields of what it repeats.
    pub fn can_be_varied(&self) -> bool {
        is_ordinary(self.api, &self.case)
            && self.case["given"]["member"].is_null()
            && !self.case["steps"].to_string().contains("\"repeat\"")
    }
}

/// Whether a case is a short conversation of a correct client with one node.
pub(crate) fn is_ordinary(api: &str, case: &Json) -> bool {
    let steps = || case["steps"].as_array().into_iter().flatten();
    let is_raw = |step: &Json| {
        ["cut", "append", "header", "header_version"].iter().any(|key| !step[key].is_null())
            || ["hex", "frame", "token", "malformed"].iter().any(|key| !step["send"][key].is_null())
    };
    let milliseconds = |key| steps().filter_map(move |step| step[key].as_u64());
    ["cluster", "listener", "guest"].iter().all(|key| case["given"][key].is_null())
        && [None, Some("describe"), Some("writes")].contains(&case["consent"].as_str())
        && case["unadvertised"].is_null()
        && !Input::lists_broker_case(api, case["id"].as_str().unwrap_or_default())
        && !steps().any(is_raw)
        && ["given", "steps", "needs"].iter().all(|key| !case[key].to_string().contains("Quota"))
        && milliseconds("after_ms").sum::<u64>() <= LONGEST_PAUSE_MS
        && milliseconds("within_ms").all(|time| time <= LONGEST_WAIT_MS)
}

/// Whether a step expects a response, and no error in it.
pub(crate) fn succeeds(step: &Json) -> bool {
    let mut codes = step["expect"].as_object().into_iter().flatten().filter(|(path, _)| path.ends_with("ErrorCode"));
    step["expect"] == 0 || step["expect"].is_object() && codes.all(|(_, code)| *code == 0 || code["all"] == 0)
}

/// Whether the response to a step is read before the next is sent.
pub(crate) fn is_sent_alone(step: &Json) -> bool {
    step["pipelined"].is_null() && !step["expect"].is_string()
}

/// A step without all that concerns its response or its time.
pub(crate) fn request_of(step: &Json) -> Json {
    ["api", "version", "connection", "send"].into_iter().filter_map(|key| Some((key, step.get(key)?.clone()))).collect()
}

/// The variables that a step sets, with their `$`.
pub(crate) fn kept_by(step: &Json) -> Vec<String> {
    step["keep"].as_object().into_iter().flatten().map(|(name, _)| format!("${name}")).collect()
}

/// The variable that a step sets to this field of its response.
pub(crate) fn kept_from(step: &Json, field: &str) -> Option<String> {
    step["keep"].as_object()?.iter().find(|(_, path)| *path == field).map(|(name, _)| format!("${name}"))
}
