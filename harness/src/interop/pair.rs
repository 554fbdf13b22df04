//! The rows of `interop.jsonl`.

use std::collections::BTreeSet;
use std::time::Duration;

use codec::ApiVersion;
use serde::{Deserialize, Serialize};

use super::{Scenario, ScenarioResult};
use base::judge::{Judgement, Subject, outcome_of};
use base::private;
use base::rows::attempts::{self, Attempt, Ran};
use base::rows::{Level, Op, Role, Verdict};

/// The first row, with the suite as the client. A scenario that does not work here is skipped for all clients.
pub const SUITE: &str = "the suite itself";

/// The results of one client with one broker.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct Pair {
    /// The format of the file.
    #[serde(default)]
    pub format: base::format::Format,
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

/// The scenarios of the tasks that a broker's report predicts.
const BASIC: [&str; 4] = ["write-records", "write-idempotently", "read-records", "go-on-in-a-group"];

impl Pair {
    /// Whether the client could write, read and commit, as far as it has those tasks. `None` if that was not tried.
    pub(crate) fn works(&self) -> Option<bool> {
        let results =
            Vec::from_iter(self.scenarios.iter().filter(|one| BASIC.contains(&&*one.id)).map(|one| &one.came));
        if results.iter().any(|came| matches!(came, ScenarioResult::Fails(_))) {
            return Some(false);
        }
        let is_whole =
            results.len() == BASIC.len() && !results.iter().any(|came| matches!(came, ScenarioResult::NotRun(_)));
        (is_whole && results.iter().any(|came| **came == ScenarioResult::Works)).then_some(true)
    }

    /// The row as files have it: with stand-ins for what belongs to the user.
    pub(crate) fn shared(self) -> Pair {
        let hidden = |text: String| private::text(&text);
        let of_scenario = |one: Tried| Tried {
            came: one.came.told(hidden),
            said: hidden(one.said),
            flaky: one.flaky.map(hidden),
            ..one
        };
        Pair {
            broker: private::arguments::address(&self.broker),
            not_run: self.not_run.map(hidden),
            scenarios: self.scenarios.into_iter().map(of_scenario).collect(),
            remarks: self.remarks.into_iter().map(hidden).collect(),
            ..self
        }
    }
}

/// The result of one scenario.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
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

impl Tried {
    /// This result as an attempt of a check. Either side may have been late, so the rules are those for a broker.
    fn attempt(&self, ran: Ran) -> Attempt {
        let judgement = match &self.came {
            ScenarioResult::Works => Judgement::pass(),
            ScenarioResult::Lacks(why) => Judgement::of(Verdict::Unsupported, why),
            ScenarioResult::Fails(what) => Judgement::of(Verdict::Fail, what),
            ScenarioResult::NotRun(why) => Judgement::of(Verdict::NotRun, why),
        };
        let subject = Subject {
            origin: base::rows::Origin::Bundled,
            role: Role::Broker,
            case: self.id.clone(),
            api: String::new(),
            message: String::new(),
            version: ApiVersion(0),
            op: Op::Drive,
            level: Level::Must,
        };
        Attempt::new(outcome_of(subject, "", judgement, Level::Must, Duration::ZERO), ran)
    }

    /// Whether this first attempt, beside other clients, calls for a second one.
    pub(super) fn needs_retry(&self) -> bool {
        self.known.is_none() && attempts::next(&[self.attempt(Ran::InParallel)]).is_some()
    }

    /// Returns this retry, marked as flaky if only the first attempt failed.
    pub(super) fn after(self, first: &Tried) -> Tried {
        let settled = attempts::settle(&[first.attempt(Ran::InParallel), self.attempt(Ran::Alone)]);
        Tried { flaky: settled.first.and_then(|first| first.detail), ..self }
    }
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
        let has = |scenario: &&&Scenario| self.scenarios.iter().any(|one| one.id == scenario.id && !one.needs_retry());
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

#[cfg(test)]
mod tests {
    use super::*;
    use ScenarioResult::{Fails, Lacks, NotRun, Works};

    #[test]
    fn a_retry_does_not_hide_the_first_failure() {
        let tried = |came| Tried { came, ..Tried::default() };
        let text = str::to_owned;
        assert!(!tried(Works).needs_retry() && !tried(Lacks(text("a"))).needs_retry());
        for (first, second, flaky) in [
            (Fails(text("a")), Works, Some("a")),
            (Fails(text("a")), Lacks(text("b")), Some("a")),
            (Fails(text("a")), Fails(text("b")), None),
            (NotRun(text("a")), Works, None),
        ] {
            let first = tried(first);
            assert!(first.needs_retry());
            let settled = tried(second.clone()).after(&first);
            assert_eq!((settled.came, settled.flaky.as_deref()), (second, flaky));
        }
    }
}
