//! Judges a check that varies a written case. It only observes the answers, so all that fails it is harm.

use super::Judge;
use crate::judge::invariants::Violation;
use crate::traffic::Purpose;
use crate::transcript::Transcript;
use base::judge::Judgement;
use base::rows::{Kind, Level, Reason, Symptom, Verdict};

/// The invariants that hold in the probe, whatever the broker was sent before.
const KEEP_DATA: [&str; 3] = ["lost-write", "end-behind", "corruption"];

impl Judge<'_> {
    /// Completes the judgement of the steps. The error is final, because the broker has not reached the variation.
    pub(super) fn with_variation(
        &self,
        mut judgement: Judgement,
        transcript: &Transcript,
    ) -> Result<Judgement, Box<Judgement>> {
        let Some(first) = self.case.first_varied_step() else { return Ok(judgement) };
        // A fault of the setup has no step, and neither has one of the probe.
        let is_early = |symptom: &Symptom| symptom.step.map_or(transcript.steps.is_empty(), |number| number <= first);
        if judgement.symptom().is_some_and(is_early) {
            let unjudged = Judgement::of(Verdict::Unsupported, self.case.why_not_varied());
            return Err(Judgement { reason: Some(Reason::BaseFailed), ..unjudged }.into());
        }
        if let Some(symptom) = judgement.symptom().filter(|symptom| symptom.kind == Kind::NoResponse) {
            // Only its sender waits for the response to hostile input. Apache Kafka takes many seconds for one.
            let is_own_harm = self.case.input().is_some() && symptom.step.is_some();
            judgement.level = Some(if is_own_harm { Level::Should } else { Level::Must });
        }
        Ok(judgement)
    }

    /// Whether a violation counts. In a variation, only its steps do. After invalid input, only a loss of data does.
    pub(super) fn counts(&self, purpose: Purpose, violation: &Violation) -> bool {
        let shows_loss = matches!(purpose, Purpose::After(_)) && KEEP_DATA.contains(&&*violation.rule.name);
        let is_due = self.case.input().is_none() || shows_loss;
        is_due && self.case.first_varied_step().is_none_or(|first| purpose.step().is_some_and(|index| index >= first))
    }
}
