//! The cases of `vectors/broker/`, from which others are derived.

use std::collections::HashMap;
use std::sync::{LazyLock, OnceLock};

use codec::{ApiVersion, VersionRange};
use serde_json::{Value as Json, json};

use super::tables::version_of;
use crate::case::source::{Source, StepSource};
use crate::{Case, Consent};
use base::api::{self, Access};
use base::case::input::Input;
use base::case::{bundled, file};

/// A case that sleeps or waits for longer takes too long to be repeated.
const LONGEST_PAUSE_MS: u64 = 1000;
const LONGEST_WAIT_MS: u64 = 15_000;

/// The files of an API, and their cases once somebody has asked for them.
#[derive(Default)]
struct Files {
    texts: Vec<(&'static str, &'static str)>,
    cases: OnceLock<Vec<Source>>,
}

static BY_API: LazyLock<HashMap<String, Files>> = LazyLock::new(|| {
    let mut by_api: HashMap<String, Files> = HashMap::new();
    for (name, text) in bundled::texts("broker") {
        by_api.entry(file::api(text).unwrap_or_default()).or_default().texts.push((name, text));
    }
    by_api
});

/// Those of an API. Loading the files reports each case that cannot be parsed, so this skips them.
pub(super) fn of(api: &str) -> &'static [Source] {
    let parse = |case| if let Json::Object(keys) = case { Source::parse(api, keys).ok() } else { None };
    let read = |file| file::cases_in(file).into_iter().flat_map(|(_, cases)| cases).filter_map(parse);
    BY_API
        .get(api)
        .map_or(&[], |files| files.cases.get_or_init(|| files.texts.iter().copied().flat_map(read).collect()))
}

pub(super) fn named(api: &str, name: &str) -> Option<&'static Source> {
    of(api).iter().find(|case| case.head.id == name)
}

/// Loads one of them.
pub(crate) fn case(api: &str, name: &str) -> Option<Case> {
    named(api, name)?.load(definitions::bundled()).ok()
}

impl Source {
    fn versions(&self) -> VersionRange {
        self.head.versions.parse().unwrap_or(VersionRange::NONE)
    }

    /// That of its versions which is nearest to the one that most brokers have.
    pub(super) fn usual_version(&self) -> Option<ApiVersion> {
        let (_, usual) = version_of(&self.api)?;
        self.versions().iter().min_by_key(|version| version.0.abs_diff(usual))
    }

    /// The highest may have further fields.
    pub(super) fn usual_and_highest_version(&self) -> impl Iterator<Item = ApiVersion> + use<> {
        let usual = self.usual_version();
        usual.into_iter().chain(self.versions().highest().filter(|highest| Some(*highest) != usual))
    }

    /// Whether a step is sent at the version of the check.
    pub(super) fn sets_version_of(&self, step: &StepSource) -> bool {
        step.version.is_none() && self.api_of(step) == self.api
    }

    pub(super) fn changes_state(&self, step: &StepSource) -> bool {
        let api = self.api_of(step);
        api != "Fetch" && api::named(api).is_some_and(|facts| facts.access(Some(&step.send)) != Access::Read)
    }

    /// Its setup and its steps as text, in which to look for the fields and configs that it is about.
    pub(super) fn text(&self) -> String {
        serde_json::to_string(&(&self.given, &self.steps, &self.needs)).expect("each key is a string")
    }

    /// Other cases share the group of `given.member`, and a recipe hides the fields of what it repeats.
    pub(super) fn can_be_varied(&self) -> bool {
        self.is_ordinary() && !self.given().member && !json!(self.steps).to_string().contains("\"repeat\"")
    }

    /// Whether it is a short conversation of a correct client with one node.
    pub(super) fn is_ordinary(&self) -> bool {
        let is_raw = |step: &StepSource| {
            let is_damaged = step.cut > 0 || !step.append.is_empty();
            let has_own_header = !step.header.is_empty() || step.header_version.is_some();
            is_damaged
                || has_own_header
                || ["hex", "frame", "token", "malformed"].iter().any(|key| !step.send[key].is_null())
        };
        let given = self.given();
        (given.cluster.is_none() && given.listener.is_none() && given.guest.is_none())
            && matches!(self.consent, None | Some(Consent::Describe | Consent::Writes))
            && !self.unadvertised
            && !Input::lists_broker_case(&self.api, &self.head.id)
            && !self.steps.iter().any(is_raw)
            && !self.text().contains("Quota")
            && self.steps.iter().filter_map(|step| step.after_ms).sum::<u64>() <= LONGEST_PAUSE_MS
            && self.steps.iter().filter_map(|step| step.within_ms).all(|time| time <= LONGEST_WAIT_MS)
    }
}
