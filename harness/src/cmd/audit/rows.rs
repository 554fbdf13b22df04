//! Compares the rows of a bundle with those that its transcripts give.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{bail, ensure};
use show::text::counted;

use super::Audit;
use base::rows::{Op, Outcome, Results, Verdict, word};
use base::stored::releases::Release;
use brokers::transcript::WITHHELD;
use report::ROWS;

fn by_check(results: &Results) -> BTreeMap<(&str, Op), &Outcome> {
    results.outcomes.iter().map(|outcome| ((&*outcome.case, outcome.op), outcome)).collect()
}

impl Audit {
    /// Returns the case of each verdict that stays unconfirmed.
    pub(super) fn compare_verdicts(&self) -> anyhow::Result<Vec<String>> {
        let Some(judged) = &self.judged else {
            return Ok(self.stated.outcomes.iter().map(|one| one.case.clone()).collect());
        };
        let (stated, again) = (by_check(&self.stated), by_check(judged));
        ensure!(stated.len() == self.stated.outcomes.len(), "its results were edited: a check has two results");
        let has_passed = !self.stated.run.partial && !self.stated.outcomes.iter().any(Outcome::is_new_failure);
        let is_corrected = |case| Release::of(&self.stated.run).differs_in(&Release::current(), case);
        let (mut edits, mut unconfirmed) = (Vec::new(), Vec::new());
        for key @ (case, _) in BTreeSet::from_iter(stated.keys().chain(again.keys())) {
            let [said, shown] = [&stated, &again].map(|all| all.get(key).map(|one| one.verdict.without_known()));
            match (said, shown) {
                _ if said == shown => {}
                // A baseline fails a check whose feature is gone.
                (Some(Verdict::Fail), Some(Verdict::Unsupported | Verdict::AdapterGap)) => {}
                (Some(Verdict::Fail), Some(Verdict::NotRun)) if again[key].symptom().is_some() => {}
                (Some(_), Some(Verdict::NotRun)) if again[key].detail.as_deref() == Some(WITHHELD) => {
                    unconfirmed.push(case.to_string())
                }
                // A later release looks for more anomalies in the same history.
                (None, _)
                    if !self.has_same_rules
                        && again[key].api == brokers::stress::API
                        && shown != Some(Verdict::Fail) => {}
                (None | Some(Verdict::Pass | Verdict::Variant), Some(Verdict::Fail))
                    if !self.has_same_rules && has_passed && !is_corrected(case) =>
                {
                    bail!(
                        "it reports no failure, but the transcript of {case} fails: it was edited, or its release missed the fault"
                    );
                }
                // Rules change between releases, and Ctrl-C ends a check without its retries.
                _ if !self.has_same_rules || self.stated.run.partial => unconfirmed.push(case.to_string()),
                (Some(said), Some(shown)) => {
                    edits.push(format!("{case} is `{}`, but its transcript gives `{}`", word(said), word(shown)));
                }
                (Some(_), None) => edits.push(format!("{case} has no transcript")),
                (None, _) => edits.push(format!("{case} has a transcript, but no result")),
            }
        }
        match edits.first() {
            Some(first) => bail!("its results were edited in {}: {first}", counted(edits.len(), "check")),
            None => Ok(unconfirmed),
        }
    }

    /// Names what the rows say beside their verdicts, and the transcripts do not. `rows` has all evidence.
    pub(super) fn compare_details(&mut self, rows: &Results) {
        let Some(judged) = &self.judged else { return };
        let again = by_check(judged);
        let is_excused = |one: &&Outcome| {
            one.in_baseline
                || one.known.is_some()
                || one.declared.is_some()
                || one.verdict != one.verdict.without_known()
        };
        let differs = |one: &&Outcome| {
            again.get(&(&*one.case, one.op)).is_some_and(|own| !has_same_details(one, own, self.has_same_rules))
        };
        let mut doubts = Vec::new();
        for (outcomes, what) in [
            (Vec::from_iter(rows.outcomes.iter().filter(is_excused)), "its author's baseline or known deviations mark"),
            (Vec::from_iter(rows.outcomes.iter().filter(differs)), "the transcripts give other details in"),
        ] {
            let checks = counted(outcomes.len(), "check");
            doubts.extend(outcomes.first().map(|first| format!("{what} {checks}, such as {}", first.case)));
        }
        let [said, shown] = [rows, judged].map(|all| (&all.run.command, &all.run.submitted, &all.peers));
        if said != shown {
            doubts.push("the transcripts describe the run or the peer differently".to_owned());
        }
        for doubt in doubts {
            self.leave_unchecked(ROWS, &doubt);
        }
    }
}

fn has_same_details(stated: &Outcome, judged: &Outcome, has_same_rules: bool) -> bool {
    let judged = &if stated.symptom().is_some() { judged.clone() } else { without_symptom(judged.clone(), stated) };
    let Outcome { verdict, elapsed_ms, .. } = *judged;
    // The rows of earlier releases do not compare their responses with Apache Kafka's.
    let unlike_kafka = if stated.unlike_kafka.is_empty() { judged } else { stated }.unlike_kafka.clone();
    // Nor do their timelines end with the place of a stall.
    let lines = [stated, judged].map(|one| one.got.as_ref().and_then(|got| got.as_array()));
    let lacks_last = matches!(lines, [Some(own), Some(all)] if all.split_last().is_some_and(|(_, rest)| rest == own));
    let is_stall = stated.symptom().is_some_and(|symptom| symptom.stall.is_some());
    let unmarked = Outcome {
        got: if lacks_last && is_stall && !has_same_rules { judged } else { stated }.got.clone(),
        verdict,
        elapsed_ms,
        unlike_kafka,
        known: None,
        declared: None,
        in_baseline: false,
        ..stated.clone()
    };
    // A file cannot tell a null from an absent value.
    let stored = || serde_json::to_value(judged).and_then(serde_json::from_value::<Outcome>);
    unmarked == *judged || stored().is_ok_and(|stored| stored == unmarked)
}

/// A stated symptom that only quotes the detail says nothing beyond that.
fn without_symptom(mut judged: Outcome, stated: &Outcome) -> Outcome {
    if (judged.column(), judged.rate()) == (stated.column(), stated.rate()) {
        judged.about.clone_from(&stated.about);
    }
    judged
}
