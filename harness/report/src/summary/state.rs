//! The result of a run or of a peer. [`success`](super::success) decides it.

use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::json;

use base::rows::{Outcome, Verdict, word};

/// The result of a run, or of one peer in it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum State {
    /// The suite judged what the user asked for, and found no new failure.
    Passed,
    /// A check failed, and neither a known deviation nor the baseline excuses it.
    Failed,
    /// The suite did not judge all that the user asked for.
    Incomplete,
}

/// Whether a run or a peer succeeded, and how much was judged.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Success {
    /// The result.
    pub state: State,
    /// The findings and how much was judged, on one line. It contains no text of a peer.
    pub headline: String,
    /// Why the judging is incomplete. A run that failed may be incomplete too.
    pub incomplete: Option<String>,
}

impl Success {
    /// The verdict to show for a group of checks whose worst verdict is `worst`. An incomplete run gets no tick.
    pub fn shown(&self, worst: Verdict) -> Verdict {
        let is_tick = matches!(worst, Verdict::Pass | Verdict::Variant);
        if is_tick && self.incomplete.is_some() { Verdict::NotRun } else { worst }
    }

    /// The text of `badge.json`, an endpoint badge of shields.io. Green is for certificates alone.
    pub fn badge(&self) -> String {
        let color = if self.state == State::Passed { "lightgrey" } else { "red" };
        let label = "Kafka test run, no certificate";
        let badge = json!({ "schemaVersion": 1, "label": label, "message": self.headline, "color": color });
        format!("{badge}\n")
    }
}

impl fmt::Display for Success {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.state, &self.incomplete) {
            (State::Failed, Some(why)) => write!(f, "failed, and incomplete: {why}"),
            (state, Some(why)) => write!(f, "{}: {why}", word(state)),
            (state, None) => f.write_str(&word(state)),
        }
    }
}

/// Whether the outcome says something about the peer's behaviour.
pub fn is_judged(outcome: &Outcome) -> bool {
    !matches!(outcome.verdict, Verdict::Unsupported | Verdict::NotRun | Verdict::HarnessError | Verdict::AdapterGap)
        && !outcome.lacks_precondition()
}
