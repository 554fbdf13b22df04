//! A peer's findings, one for each bug, the worst first.

pub mod advice;
pub mod basis;
pub(crate) mod bug_report;
pub(crate) mod comparison;
pub(crate) mod diagnosis;
pub(crate) mod exchanges;
pub(crate) mod gist;
pub(crate) mod harm;
pub(crate) mod missing;
pub(crate) mod shut_out;
pub(crate) mod title;
pub(crate) mod values;
pub(crate) mod way;
pub(crate) mod wording;

use std::collections::HashMap;

use crate::findings::harm::Harm;
use crate::findings::missing::Missing;
use crate::summary::matrix::Row;
use crate::words::rank;
use base::case::input::Input;
use base::peer::{is_severe, is_withheld};
use base::profile::{Rule, Stage};
use base::rows::{Class, Outcome, Rate, Role, Verdict, kept};
use show::text::{counted, visible_line};

/// How much of a finding's sentence is shown, in bytes.
const SENTENCE: usize = 400;
/// What a page says in place of a severe fault that is not reported yet.
pub(super) const SEVERE: &str = "A severe fault, whose details wait until its maintainers have them";

/// One or more outcomes of a peer that appear to have the same cause.
#[derive(Clone)]
pub struct Finding<'a> {
    /// The [`Outcome::cause`] of the first outcome. No other finding of the peer has the same.
    pub cause: String,
    /// The outcomes, from the one that shows the cause most plainly. Those that only differ come last.
    pub outcomes: Vec<&'a Outcome>,
    /// Set if these checks could not run, because the broker lacks their API.
    pub(crate) missing: Option<Missing>,
}

/// All findings of a peer. A missing API that fails the run comes first, and any other follows the new faults.
pub(crate) fn of<'a>(row: &Row<'a>) -> Vec<Finding<'a>> {
    let (mut findings, missing) = (among(row.outcomes()), missing::of(row));
    let at =
        if missing.iter().any(Finding::is_new) { 0 } else { findings.iter().take_while(|one| one.is_new()).count() };
    findings.splice(at..at, missing);
    findings
}

/// A peer's findings, worst first: new faults, other faults, checks that could not be judged, then the rest. In each group a
/// `must` comes before a `should`, and a confirmed fault before a timeout that the suite could not try again. What locks clients out leads, and lost data, crashes, stalls and wrong answers follow.
pub fn among<'a>(outcomes: impl Iterator<Item = &'a Outcome>) -> Vec<Finding<'a>> {
    let all = Vec::from_iter(outcomes);
    let mut causes: HashMap<_, usize> = HashMap::new();
    let mut findings = Vec::new();
    for outcomes in diagnosis::bugs(&all) {
        let (one, mut cause) = (outcomes[0], outcomes[0].clue());
        let count = causes.entry((one.class, cause.clone())).or_default();
        *count += 1;
        if *count > 1 {
            // Different bugs can end in the same way.
            cause += &format!(", as in {}", one.case.rsplit('/').next().unwrap_or_default());
        }
        findings.push(Finding { cause, outcomes, missing: None });
    }
    findings.sort_by_cached_key(|finding| {
        let (one, bug) = (finding.one(), &finding.outcomes[..]);
        let group = (!finding.is_new(), if finding.is_fault() { 0 } else { rank(one.verdict) });
        let harm = (
            shut_out::lockouts(bug, &all).is_none_or(|tasks| tasks.is_empty()),
            Harm::of(bug),
            one.invalid_input().is_some(),
        );
        let is_doubtful = harm.1 >= Harm::Stall && Rate::over(bug).is_some_and(|rate| rate.unconfirmed);
        // Among equals the simpler one stays in front, because it may cause the other.
        (group, is_doubtful, one.level, harm)
    });
    findings
}

/// Counts findings by their standing: `1 fault and 2 known faults`.
pub fn tally<'f>(findings: impl IntoIterator<Item = &'f Finding<'f>>) -> String {
    let mut counts: Vec<(&str, usize)> = Vec::new();
    for standing in findings.into_iter().map(Finding::standing) {
        match counts.iter_mut().find(|(earlier, _)| *earlier == standing) {
            Some((_, count)) => *count += 1,
            None => counts.push((standing, 1)),
        }
    }
    let parts = Vec::from_iter(counts.into_iter().map(|(standing, count)| counted(count, standing)));
    if parts.is_empty() {
        "no finding".to_owned()
    } else {
        show::text::listed(&Vec::from_iter(parts.iter().map(|part| &**part)), "and")
    }
}

/// The advice for each outcome that has some, by its address. The addresses are never dereferenced.
pub(super) type Advised = HashMap<*const Outcome, String>;

pub(super) fn advised<'f>(findings: impl IntoIterator<Item = &'f Finding<'f>>) -> Advised {
    let mut advised = Advised::new();
    for (finding, advice) in findings.into_iter().filter_map(|finding| Some((finding, finding.advice()?))) {
        advised.extend(finding.outcomes.iter().map(|&outcome| (std::ptr::from_ref(outcome), advice.clone())));
    }
    advised
}

/// The first `most` findings and all declared ones, which a report never hides.
pub fn listed<'f, 'a>(findings: &'f [Finding<'a>], most: usize) -> Vec<&'f Finding<'a>> {
    let declared = findings.iter().skip(most).filter(|finding| finding.outcomes[0].declared.is_some());
    findings.iter().take(most).chain(declared).collect()
}

/// A peer's overall verdict: the verdict of its worst finding, if it has any.
pub fn worst(row: &Row, findings: &[Finding]) -> Verdict {
    let judged = || row.outcomes().any(|outcome| matches!(outcome.verdict, Verdict::Pass | Verdict::Variant));
    match findings.iter().find(|finding| finding.is_new() || !finding.is_missing()) {
        Some(finding) if finding.is_missing() => Verdict::Fail,
        Some(finding) => finding.one().verdict,
        None if !row.ran() => Verdict::NotRun,
        None if judged() => Verdict::Pass,
        None => Verdict::Unsupported,
    }
}

impl<'a> Finding<'a> {
    /// The outcome that best explains the finding.
    pub fn one(&self) -> &'a Outcome {
        self.outcomes[0]
    }

    /// The rule that the bug breaks. The rules of its other checks are not shown by them.
    pub fn rule(&self) -> Option<&'static Rule> {
        // The rule of a severe fault would lead to its cases.
        diagnosis::rule(&self.outcomes).filter(|_| !is_withheld(self.one()) && self.one().class.is_some())
    }

    /// The stage in which a broker has to mend it. That of a severe fault would lead to its cases.
    pub(crate) fn stage(&self) -> Option<Stage> {
        let one = Some(self.one()).filter(|one| one.role == Role::Broker && !is_withheld(one))?;
        (!one.is_of_load()).then(|| Stage::of(one.failed_api(), self.rule()))
    }

    /// Whether it is about an API that the broker lacks.
    pub fn is_missing(&self) -> bool {
        self.missing.is_some()
    }

    /// Whether the peer breaks a rule that others rely on, or lacks an API that they need. Known deviations count too.
    pub fn is_fault(&self) -> bool {
        self.is_missing()
            || matches!(self.outcomes[0].verdict, Verdict::Fail | Verdict::Known | Verdict::UnexpectedPass)
    }

    /// Whether its checks violate a binding rule in this run. Unlike [`Finding::is_fault`], an unexpected pass does not count.
    pub fn is_violation(&self) -> bool {
        matches!(self.outcomes[0].verdict, Verdict::Fail | Verdict::Known)
    }

    /// Whether each of its checks failed in the same way in the run of `--baseline`.
    pub fn is_in_baseline(&self) -> bool {
        self.outcomes[0].in_baseline && !self.is_new()
    }

    /// Whether its bytes may be an exploit, so that a public page must not lead to them.
    pub fn is_withheld(&self) -> bool {
        is_severe(self.one())
    }

    /// Whether it fails the run.
    pub(super) fn is_new(&self) -> bool {
        self.missing.is_some_and(|missing| missing.is_demanded) || self.outcomes.iter().any(|one| one.is_new_failure())
    }

    /// The kind of invalid input, if the finding needs some.
    pub(super) fn invalid_input(&self) -> Option<&'static Input> {
        self.one().invalid_input().map(Input::named)
    }

    fn standing(&self) -> &'static str {
        match self.outcomes[0].verdict {
            _ if self.is_missing() => "missing API",
            _ if self.is_in_baseline() => "baseline fault",
            Verdict::Fail => "fault",
            Verdict::Known => "known fault",
            Verdict::UnexpectedPass => "outdated known deviation",
            Verdict::Flaky => "flaky result",
            Verdict::AdapterGap => "adapter gap",
            Verdict::HarnessError => "harness error",
            _ => "lesser deviation",
        }
    }

    /// Its [`Finding::label`] and how often it shows.
    pub(super) fn kind(&self) -> String {
        self.label() + &Rate::over(&self.outcomes).map(|rate| format!(", {rate}")).unwrap_or_default()
    }

    /// Its standing, its harm and its input: `known fault, crash on invalid input`.
    pub(super) fn label(&self) -> String {
        let one = self.one();
        let mut kind = self.standing().to_owned();
        if self.is_missing() {
            return kind;
        }
        match Harm::of(&self.outcomes) {
            _ if one.class == Some(Class::Panic) => kind += ", panic or exception",
            harm @ (Harm::Crash | Harm::Stall) => kind += &format!(", {}", harm.name()),
            harm if self.is_violation() => kind += &format!(", {}", harm.name()),
            _ => {}
        }
        if one.invalid_input().is_some() {
            kind += " on invalid input";
        }
        kind.extend(one.declared.as_deref().map(|date| format!(", declared on {}", visible_line(date))));
        kind
    }

    /// What went wrong, on one line of limited length.
    pub fn title(&self) -> String {
        let title = self.missing.map_or_else(|| title::of(&self.outcomes), Missing::title);
        let title = kept(visible_line(&title), SENTENCE);
        // An ellipsis marks a cut, and stays.
        title.strip_suffix('.').filter(|rest| !rest.ends_with('.')).unwrap_or(&title).to_owned()
    }

    /// The title, the kind and the number of checks.
    pub fn sentence(&self) -> String {
        self.sentence_with(&self.title())
    }

    fn sentence_with(&self, title: &str) -> String {
        format!("{title} ({}; {})", self.kind(), counted(self.outcomes.len(), "check"))
    }

    /// Like [`Finding::title`], for a page that may be published.
    pub(super) fn public_title(&self) -> String {
        if is_withheld(self.one()) { SEVERE.to_owned() } else { self.title() }
    }

    /// Like [`Finding::sentence`], for a page that may be published.
    pub fn public_sentence(&self) -> String {
        self.sentence_with(&self.public_title())
    }

    /// What the product's users can do about it.
    pub(super) fn advice(&self) -> Option<String> {
        let is_general = self.one().class.is_some_and(|class| class.severity() == 1 || class == Class::WrongBytes);
        advice::advice(self.one())
            .filter(|_| !self.is_missing())
            .filter(|_| is_general || title::is_about_its_case(&self.outcomes))
    }
}
