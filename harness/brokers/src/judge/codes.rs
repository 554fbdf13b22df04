//! Compares the error codes of each step with those that Apache Kafka gives at that step.

use contract::{Class, Codes, Found};

use super::Judge;
use crate::transcript::{Received, Transcript};
use base::judge::Judgement;
use base::rows::Verdict;

const SUCCESS: Class = Class::Exactly(0);

impl Judge<'_> {
    /// Each code that is unlike Apache Kafka's, with the index of its step. `judgement` is that of the steps.
    pub(super) fn unlike_codes(&self, judgement: &Judgement, transcript: &Transcript) -> Vec<(usize, Found)> {
        let (head, has_verdict) =
            (&self.case.head, [Verdict::Pass, Verdict::Variant, Verdict::Fail].contains(&judgement.verdict));
        let key = head.origin.listed_name(&head.slug).map(|name| format!("{}/{name}", cases::kebab(&head.api)));
        let Some(codes) = key.filter(|_| has_verdict).and_then(|key| Codes::of(&key)) else { return Vec::new() };
        let failed = judgement.symptom().and_then(|symptom| symptom.step?.checked_sub(1));
        let mut all = Vec::new();
        for (index, round_trip) in transcript.steps.iter().enumerate() {
            let Received::Frame(frame) = &round_trip.received else { continue };
            let Some(found) = codes.compare(index, &round_trip.sent, frame, |code| self.case.expects(index, code))
            else {
                continue;
            };
            let is_accepted = found.deviation.class == SUCCESS;
            // The case itself reports a success in place of an error, and the reverse.
            let is_reported = Some(index) == failed && (is_accepted || found.of_kafka == [SUCCESS]);
            // No client needs a particular error for input that it never sends.
            if !is_reported && (is_accepted || self.case.input().is_none()) {
                all.push((index, found));
            }
        }
        all
    }
}
