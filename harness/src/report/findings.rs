//! Groups a peer's deviations into findings, one per cause.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::advice::effect;
use super::matrix::Row;
use super::words::{deviates, rank, word};
use crate::rows::{Class, Op, Outcome, Role, Verdict, kept};
use cases::kebab;
use show::text::{counted, visible_line};

/// How much of a finding's sentence is shown, in bytes.
const SENTENCE: usize = 400;

/// One or more outcomes of a peer that appear to have the same cause.
pub struct Finding<'a> {
    /// The shared [`Outcome::cause`].
    pub cause: String,
    /// The outcomes, in file order.
    pub outcomes: Vec<&'a Outcome>,
}

/// A peer's findings, worst first: faults by severity, then checks that could not be judged, then the rest. Within each
/// group, the finding with the most checks comes first.
pub fn of<'a>(row: &Row<'a>) -> Vec<Finding<'a>> {
    among(row.outcomes())
}

/// Like [`of`], for a subset of a peer's outcomes.
pub fn among<'a>(outcomes: impl Iterator<Item = &'a Outcome>) -> Vec<Finding<'a>> {
    let mut causes: BTreeMap<(Verdict, Option<Class>, String), Vec<&Outcome>> = BTreeMap::new();
    for outcome in outcomes.filter(|outcome| deviates(outcome.verdict)) {
        causes.entry((outcome.verdict, outcome.class, outcome.cause())).or_default().push(outcome);
    }
    let mut findings: Vec<_> = causes.into_iter().map(|((.., cause), outcomes)| Finding { cause, outcomes }).collect();
    findings.sort_by_key(|finding| {
        let one = finding.one();
        let severity = if finding.is_fault() { one.class.map_or(0, Class::severity) } else { u8::MAX };
        (severity, if finding.is_fault() { 0 } else { rank(one.verdict) }, Reverse(finding.outcomes.len()))
    });
    findings
}

/// The first `most` findings and all declared ones, which a report never hides.
pub fn listed<'f, 'a>(findings: &'f [Finding<'a>], most: usize) -> Vec<&'f Finding<'a>> {
    let declared = findings.iter().skip(most).filter(|finding| finding.outcomes[0].declared.is_some());
    findings.iter().take(most).chain(declared).collect()
}

/// A peer's overall verdict: the verdict of its worst finding, if it has any.
pub fn worst(row: &Row, findings: &[Finding]) -> Verdict {
    let judged = || row.outcomes().any(|outcome| matches!(outcome.verdict, Verdict::Pass | Verdict::Variant));
    match findings.first() {
        Some(finding) => finding.one().verdict,
        None if !row.ran() => Verdict::NotRun,
        None if judged() => Verdict::Pass,
        None => Verdict::Unsupported,
    }
}

/// The size of an outcome's evidence, in bytes.
pub fn size(outcome: &Outcome) -> usize {
    let values = [&outcome.given, &outcome.want, &outcome.got].into_iter().flatten();
    outcome.sent.as_ref().map_or(0, String::len) + values.map(|value| value.to_string().len()).sum::<usize>()
}

/// Whether the case is named after the field in which the outcome deviates.
fn is_about_its_place(outcome: &Outcome) -> bool {
    let (Some(at), Some(slug)) = (&outcome.at, outcome.case.rsplit('/').next()) else { return false };
    let field = kebab(at.path.rsplit('.').next().and_then(|field| field.split('[').next()).unwrap_or_default());
    field.rsplit('-').next().is_some_and(|last| !last.is_empty() && slug.split('-').any(|word| word == last))
}

impl<'a> Finding<'a> {
    /// Picks the outcome that best explains the finding. Prefers a case about the deviating field, then an outcome that
    /// shows both value and bytes, then the shortest evidence.
    pub fn one(&self) -> &'a Outcome {
        let best = self.outcomes.iter().min_by_key(|outcome| {
            (!is_about_its_place(outcome), outcome.op != Op::Encode, outcome.op == Op::Recode, size(outcome))
        });
        best.expect("a finding has an outcome")
    }

    /// Whether the peer breaks a rule that others rely on. Known deviations count too.
    pub fn is_fault(&self) -> bool {
        matches!(self.one().verdict, Verdict::Fail | Verdict::Known | Verdict::UnexpectedPass)
    }

    /// Whether its checks violate a binding rule in this run. Unlike [`Finding::is_fault`], an unexpected pass does not count.
    pub fn is_violation(&self) -> bool {
        matches!(self.outcomes[0].verdict, Verdict::Fail | Verdict::Known)
    }

    /// Whether each of its checks failed in the same way in the run of `--baseline`.
    pub fn is_in_baseline(&self) -> bool {
        self.outcomes.iter().all(|outcome| outcome.in_baseline)
    }

    /// A one-line summary of limited length, such as `crashes: the process ended (3 checks)`. It starts with the effect.
    pub fn sentence(&self) -> String {
        let one = self.one();
        let what = one.known.as_ref().or(one.detail.as_ref()).map_or("no reason is given", String::as_str);
        let what = kept(visible_line(what), SENTENCE);
        // The sentence of a known deviation is its effect.
        let effect = match effect(one) {
            Some(_) if one.known.is_some() || one.verdict == Verdict::Known => String::new(),
            effect => effect.unwrap_or_else(|| word(one.verdict)) + ": ",
        };
        let listed = match &one.declared {
            Some(date) => &format!(", declared on {}", visible_line(date)),
            None if one.verdict == Verdict::Known => ", known",
            None if self.is_in_baseline() => ", as in the baseline",
            None => "",
        };
        // A broker's detail, such as a timeout, does not say what was asked.
        let case = match (one.role, &one.known, self.outcomes.len()) {
            (Role::Broker, None, 1) => format!(": {}", visible_line(&one.case)),
            (Role::Broker, None, _) => format!(", such as {}", visible_line(&one.case)),
            _ => String::new(),
        };
        // An ellipsis marks a cut, and stays.
        let what = what.strip_suffix('.').filter(|rest| !rest.ends_with('.')).unwrap_or(&what);
        format!("{effect}{what} ({}{listed}{case})", counted(self.outcomes.len(), "check"))
    }
}
