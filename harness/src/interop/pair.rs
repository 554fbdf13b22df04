//! The rows of `interop.jsonl`.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::{Scenario, ScenarioResult};

/// The first row, with the suite as the client. A scenario that does not work here is skipped for all clients.
pub const SUITE: &str = "the suite itself";

/// The results of one client with one broker.
#[derive(Debug, Default, Deserialize, Serialize)]
pub struct Pair {
    /// The format of the file.
    #[serde(default)]
    pub format: crate::format::Format,
    /// `name@version`, or [`SUITE`].
    pub client: String,
    /// `name@version` or an address.
    pub broker: String,
    /// Set if the client is an application: its name for readers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub title: Option<String>,
    /// The reason why no scenario ran.
    pub not_run: Option<String>,
    /// The results by scenario.
    pub scenarios: Vec<Tried>,
    /// The proxy's remarks on requests and responses.
    pub remarks: BTreeSet<String>,
}

/// The result of one scenario.
#[derive(Debug, Default, Deserialize, Serialize)]
pub struct Tried {
    /// The scenario's id.
    pub id: String,
    /// The outcome.
    #[serde(flatten)]
    pub came: ScenarioResult,
    /// For a failure: the matching known deviation, which has a proof that runs without this suite.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub known: Option<String>,
    /// For a failure: the relevant requests and responses, one per line.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub said: String,
    /// For a failure: the capture file with all messages.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub capture: Option<String>,
    /// For a scenario that worked only in its retry: why the first attempt failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub flaky: Option<String>,
}

impl Pair {
    /// The failed scenarios, each with its reason.
    pub fn failures(&self) -> impl Iterator<Item = (&Tried, &str)> {
        self.scenarios.iter().filter_map(|tried| match &tried.came {
            ScenarioResult::Fails(what) => Some((tried, what.as_str())),
            _ => None,
        })
    }

    /// Whether any of `scenarios` has not run, or went wrong without being a known deviation.
    pub fn lacks_result_of(&self, scenarios: &[&Scenario]) -> bool {
        let is_settled = |tried: &Tried| !tried.came.may_be_chance() || tried.known.is_some();
        let has = |scenario: &&&Scenario| self.scenarios.iter().any(|one| one.id == scenario.id && is_settled(one));
        self.not_run.is_none() && scenarios.iter().filter(has).count() < scenarios.len()
    }

    /// The scenarios that the suite could not judge, each with the reason.
    pub(crate) fn unjudged(&self) -> impl Iterator<Item = (&Tried, &str)> {
        self.scenarios.iter().filter_map(|tried| match &tried.came {
            ScenarioResult::NotRun(why) => Some((tried, why.as_str())),
            _ => None,
        })
    }

    /// Whether the pair, or one of its scenarios, did not run.
    pub fn is_incomplete(&self) -> bool {
        self.not_run.is_some() || self.unjudged().next().is_some()
    }
}
