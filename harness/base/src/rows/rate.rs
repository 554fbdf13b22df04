//! How often the attempts of a check showed its fault.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::{About, Kind, Outcome, Verdict};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rate {
    pub faults: usize,
    pub attempts: usize,
    /// Whether the peer was lost before the check could run again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unconfirmed: bool,
}

impl Rate {
    pub const UNCONFIRMED: Rate = Rate { faults: 1, attempts: 1, unconfirmed: true };

    /// The rate over several checks of one fault, if any has one. Each of the others counts as one faulty attempt.
    pub fn over(outcomes: &[&Outcome]) -> Option<Rate> {
        outcomes.iter().find_map(|outcome| outcome.rate())?;
        let certain = Rate { unconfirmed: false, ..Rate::UNCONFIRMED };
        let sum = outcomes.iter().map(|outcome| outcome.rate().unwrap_or(certain)).reduce(|sum, rate| Rate {
            faults: sum.faults.saturating_add(rate.faults),
            attempts: sum.attempts.saturating_add(rate.attempts),
            unconfirmed: sum.unconfirmed && rate.unconfirmed,
        })?;
        (sum.unconfirmed || sum.faults < sum.attempts).then_some(sum)
    }
}

impl fmt::Display for Rate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.unconfirmed {
            true => f.write_str("unconfirmed"),
            false => write!(f, "in {} of {} attempts", self.faults, self.attempts),
        }
    }
}

impl Outcome {
    pub fn rate(&self) -> Option<Rate> {
        self.about.as_ref()?.rate
    }

    /// Whether its check may as well pass. A busy machine can hide that a client retries without a pause.
    pub fn is_unsteady(&self) -> bool {
        self.verdict == Verdict::Flaky
            || self.rate().is_some_and(|rate| rate.faults < rate.attempts)
            || self.symptom().is_some_and(|symptom| symptom.kind == Kind::NoBackoff)
    }

    pub(super) fn with_rate(mut self, rate: Rate) -> Outcome {
        self.about.get_or_insert_with(|| About::of_case(&self.api, self.version).into()).rate = Some(rate);
        self
    }
}
