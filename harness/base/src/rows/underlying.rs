//! What a check gives apart from the invariant that it breaks. That counts in an edition which lacks the invariant.

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use super::{About, Kind, Level, Outcome, Reason, Symptom, Verdict};

const UNKNOWN: &str = "a later invariant hides the result of their steps: run them again";
const HIDDEN: &str = "their steps have no verdict, and they break a later invariant";

/// The key `about.symptom.underlying` of a row.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Underlying {
    /// The name of the broken invariant.
    pub invariant: String,
    /// Never `fail`, because a broken `must` of the case comes before the invariants.
    pub verdict: Verdict,
    /// The version at which the case ran.
    pub version: i16,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kind: Option<Kind>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<Reason>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub blocked_by: Option<i16>,
}

impl Outcome {
    fn underlying(&self) -> Option<&Underlying> {
        self.symptom()?.underlying.as_deref()
    }

    /// The name of the invariant whose `must` it breaks.
    pub fn broken_must_invariant(&self) -> Option<&str> {
        let symptom = self.symptom().filter(|_| self.level == Level::Must)?;
        let of_symptom = || symptom.call.as_deref().filter(|_| symptom.kind == Kind::BrokenInvariant);
        self.underlying().map(|underlying| &*underlying.invariant).or_else(of_symptom)
    }

    /// Whether it differs only in a precondition, and so says nothing about the subject of its case.
    pub fn lacks_precondition(&self) -> bool {
        self.symptom().is_some_and(|symptom| symptom.kind == Kind::UnmetPrecondition)
    }

    /// The outcome that the check would have if its invariant did not exist.
    pub(crate) fn without_invariant(&self) -> Outcome {
        let bare = Outcome { class: None, severity: None, got: None, frames: Vec::new(), about: None, ..self.clone() };
        let Some(underlying) = self.underlying() else {
            return Outcome { verdict: Verdict::NotRun, detail: Some(UNKNOWN.to_owned()), ..bare };
        };
        let symptom = underlying.kind.map(|kind| Box::new(Symptom::from(kind)));
        Outcome {
            verdict: underlying.verdict,
            reason: underlying.reason,
            blocked_by: underlying.blocked_by,
            got: symptom.is_some().then_some(Json::Null),
            about: Some(Box::new(About { symptom, ..About::new(&self.api, underlying.version) })),
            detail: Some(HIDDEN.to_owned()),
            ..bare
        }
    }

    /// A broken invariant ends the retries, so a fault of an earlier attempt stays unsettled.
    pub(super) fn after_attempts<'o>(mut self, mut attempts: impl Iterator<Item = &'o Outcome>) -> Outcome {
        let fails_its_steps = |one: &Outcome| {
            one.verdict == Verdict::Fail && one.level == Level::Must && one.broken_must_invariant().is_none()
        };
        if let Some(underlying) = self.symptom_mut().and_then(|symptom| symptom.underlying.as_mut())
            && attempts.any(fails_its_steps)
        {
            underlying.verdict = Verdict::Flaky;
        }
        self
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::rows::attempts::{Attempt, Ran, settle};

    fn attempt(verdict: &str, symptom: Json) -> Attempt {
        let always_must = symptom["kind"] == "broken-invariant";
        let row = json!({ "peer": "p@1", "role": "broker", "message": "", "api": "Fetch", "version": 4, "case": "c", "op": "exchange",
            "level": "must", "verdict": verdict, "class": "wrong-answer", "severity": 3, "always_must": always_must, "elapsed_ms": 0,
            "about": { "api": "Fetch", "version": 4, "symptom": symptom } });
        Attempt::new(serde_json::from_value(row).unwrap(), Ran::Alone)
    }

    #[test]
    fn an_invariant_does_not_hide_that_an_earlier_attempt_failed_its_steps() {
        let underlying = json!({ "invariant": "new", "verdict": "pass", "version": 4 });
        let last = attempt("fail", json!({ "kind": "broken-invariant", "underlying": underlying }));
        let after = |first| {
            settle(&[attempt(first, json!({ "kind": "wrong-value" })), last.clone()]).without_invariant().verdict
        };
        assert_eq!(["fail", "differs"].map(after), [Verdict::Flaky, Verdict::Pass]);
    }
}
