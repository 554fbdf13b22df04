//! Compares two runs.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use crate::findings::comparison::{Age, Comparison, KeyRef, Upgraded, checks, passes, upgraded};
use crate::words::{deviates, rank, word};
use base::rows::{Class, Kind, Op, Outcome, Repeats, Results, Role, Status, Verdict};
use base::stored::{ids, releases::Release};
use show::text::visible_line;

/// Identifies an outcome across runs.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
pub struct Key {
    /// The peer's role.
    pub role: Role,
    /// `name@version`.
    pub peer: String,
    /// Case id.
    pub case: String,
    /// API version.
    pub version: i16,
    /// The requested operation.
    pub op: Op,
}

impl KeyRef<'_> {
    fn to_key(&self) -> Key {
        let KeyRef { role, peer, version, op, .. } = *self;
        Key { role, peer: peer.to_owned(), case: self.case.to_string(), version, op }
    }
}

/// The parts of an outcome that are compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
pub struct Judgement {
    /// The verdict.
    pub verdict: Verdict,
    /// The class of fault.
    pub class: Option<Class>,
}

impl Judgement {
    fn of(outcome: &Outcome) -> Judgement {
        Judgement { verdict: outcome.verdict, class: outcome.class }
    }
}

/// An outcome that changed.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
pub struct Change {
    /// The outcome's key.
    pub key: Key,
    /// The old judgement, or `None` if the first run lacks the check.
    pub before: Option<Judgement>,
    /// The new judgement, or `None` if the second run lacks the check.
    pub after: Option<Judgement>,
}

/// A peer that one of the runs lacks, or that did not run in one of them.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
pub struct PeerChange {
    /// The peer's role.
    pub role: Role,
    /// `name@version`.
    pub peer: String,
    /// The old status, or `None` if the first run lacks the peer.
    pub before: Option<Status>,
    /// The new status, or `None` if the second run lacks the peer.
    pub after: Option<Status>,
}

/// The differences between two runs. `Display` formats them for people.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize)]
pub struct Diff {
    /// A sentence for each reason why the runs are only partly comparable.
    pub cautions: Vec<String>,
    /// Peers that were added or removed, or whose status changed.
    pub peers: Vec<PeerChange>,
    /// Checks that fail with a new cause, or that the peer now keeps from being judged, sorted by key. Includes new cases
    /// and new peers.
    pub new_fails: Vec<Change>,
    /// Checks that deviated and are now `pass` or `variant`.
    pub fixed: Vec<Change>,
    /// Every other change of verdict, class or cause.
    pub other: Vec<Change>,
    /// Outcomes that are missing from the second run although their peer ran.
    pub vanished: Vec<Change>,
    /// The number of new outcomes that do not fail.
    pub added: usize,
    /// The cases that were corrected or replaced between the releases that made the runs.
    pub changed_cases: BTreeSet<String>,
}

/// Compares run `b` with the earlier run `a`.
pub fn diff(a: &Results, b: &Results) -> Diff {
    diff_with((a, &Repeats::default()), (b, &Repeats::default()))
}

/// Like [`diff`], for runs of which the repeats have a part.
pub fn diff_with((a, of_a): (&Results, &Repeats), (b, of_b): (&Results, &Repeats)) -> Diff {
    let comparison = Comparison::new((a, of_a), (b, of_b));
    let Comparison { upgraded, before, after, .. } = &comparison;
    let mut diff = Diff { cautions: cautions(a, b), peers: peer_changes(a, b, upgraded), ..Diff::default() };
    diff.cautions.extend(upgraded.iter().map(|((_, old), new)| format!("{new} is compared with {old}")));
    for (key, outcome) in after {
        let (then, now) = (before.get(key).copied().map(Judgement::of), Judgement::of(outcome));
        let change = || Change { key: key.to_key(), before: then, after: Some(now) };
        match (comparison.age(key, outcome), then) {
            (Age::NoLongerJudged, _) => diff.new_fails.push(change()),
            (Age::NewFault, _) if is_fail(now.verdict) => diff.new_fails.push(change()),
            (Age::OldFault | Age::NoFault, Some(then)) if then == now => {}
            (_, Some(then)) if passes(now.verdict) && rank(then.verdict) < rank(Verdict::NotRun) => {
                diff.fixed.push(change())
            }
            (_, None) if !is_fail(now.verdict) => diff.added += 1,
            _ => diff.other.push(change()),
        }
    }
    // A peer that was removed or did not run gets one line, instead of one per outcome.
    let lost = |key: &KeyRef| {
        diff.peers
            .iter()
            .any(|peer| (peer.role, &*peer.peer, peer.after != Some(Status::Ran)) == (key.role, key.peer, true))
    };
    let vanished = before.iter().filter(|(key, _)| !after.contains_key(key) && !lost(key));
    let vanished = vanished
        .map(|(key, &then)| Change { key: key.to_key(), before: Some(Judgement::of(then)), after: None })
        .collect();
    diff.vanished = vanished;
    diff.changed_cases = changed_cases(a, b);
    diff
}

fn changed_cases(a: &Results, b: &Results) -> BTreeSet<String> {
    let (then, now) = (Release::of(&a.run), Release::of(&b.run));
    if then == now {
        return BTreeSet::new();
    }
    // A fault can raise the level of an outcome, so only the level of a check without one is that of its case.
    let levels = |results: &Results| -> BTreeMap<String, _> {
        let plain = results.outcomes.iter().filter(|outcome| outcome.class.is_none());
        plain.map(|outcome| (outcome.case.clone(), outcome.level)).collect()
    };
    let (before, after) = (levels(a), levels(b));
    let ids: BTreeSet<&String> = a.outcomes.iter().chain(&b.outcomes).map(|outcome| &outcome.case).collect();
    let changed = |id: &String| {
        let has_other_level = before.get(id).zip(after.get(id)).is_some_and(|(before, after)| before != after);
        ids::changed(&then, &now, id).or_else(|| has_other_level.then(|| id.clone()))
    };
    ids.into_iter().filter_map(changed).collect()
}

/// Marks the failures of `results` whose cause `baseline` has too. A check that passed there fails if the peer or its
/// adapter now keeps it from being judged.
pub fn mark_baseline(baseline: &Results, results: &mut Results) {
    mark(baseline, results);
}

/// Removes the deviations that are not new since `baseline`, at any level.
pub fn keep_new(baseline: &Results, results: &mut Results) {
    let mut ages = mark(baseline, results).into_iter();
    results
        .outcomes
        .retain(|one| matches!(ages.next(), Some(Age::NewFault | Age::NoLongerJudged)) || !deviates(one.verdict));
}

/// Returns the age of each outcome.
fn mark(baseline: &Results, results: &mut Results) -> Vec<Age> {
    let no_repeats = Repeats::default();
    let comparison = Comparison::new((baseline, &no_repeats), (results, &no_repeats));
    let ages =
        Vec::from_iter(results.named().map(|(peer, outcome)| comparison.age(&KeyRef::of(outcome, peer), outcome)));
    for (outcome, age) in results.outcomes.iter_mut().zip(&ages) {
        match age {
            Age::OldFault => outcome.in_baseline |= outcome.is_new_failure(),
            Age::NoLongerJudged => outcome.fail_because(Kind::NoLongerJudged),
            Age::NewFault | Age::NoFault => outcome.in_baseline = false,
        }
    }
    ages
}

/// The peers of `results` that have a check in common with `baseline`.
pub fn covered_peers<'r>(baseline: &Results, results: &'r Results) -> BTreeSet<(Role, &'r str)> {
    let before = checks(baseline.named().collect(), &upgraded(baseline, results));
    let both = results.named().filter(|(peer, outcome)| before.contains_key(&KeyRef::of(outcome, peer)));
    both.map(|(peer, outcome)| (outcome.role, peer)).collect()
}

fn is_fail(verdict: Verdict) -> bool {
    matches!(verdict, Verdict::Fail | Verdict::UnexpectedPass | Verdict::HarnessError)
}

fn cautions(a: &Results, b: &Results) -> Vec<String> {
    let mut cautions = Vec::new();
    if a.run.cases_sha256 != b.run.cases_sha256 {
        cautions.push("the runs used different cases, so a change may come from a case and not from the peer".into());
    }
    if a.run.level != b.run.level {
        cautions.push(format!("judged at level {} before, {} after", word(a.run.level), word(b.run.level)));
    }
    for (run, name) in [(&a.run, "first"), (&b.run, "second")] {
        if run.partial {
            cautions.push(format!("the {name} run was interrupted: the remaining cases were not judged"));
        }
    }
    cautions
}

fn peer_changes(a: &Results, b: &Results, upgraded: &Upgraded) -> Vec<PeerChange> {
    let mut statuses: BTreeMap<(Role, &str), [Option<Status>; 2]> = BTreeMap::new();
    for (side, results) in [a, b].into_iter().enumerate() {
        for peer in &results.peers {
            let name = &*peer.peer;
            let name = if side == 0 { upgraded.get(&(peer.role, name)).copied().unwrap_or(name) } else { name };
            statuses.entry((peer.role, name)).or_default()[side] = Some(peer.status);
        }
    }
    let changed = statuses.into_iter().filter(|(_, [before, after])| before != after);
    changed.map(|((role, peer), [before, after])| PeerChange { role, peer: peer.to_string(), before, after }).collect()
}

impl Diff {
    /// Whether an outcome of the second run is among [`Diff::new_fails`].
    pub fn is_new(&self, outcome: &Outcome) -> bool {
        let key = KeyRef::of(outcome, &outcome.peer).to_key();
        self.new_fails.binary_search_by(|change| change.key.cmp(&key)).is_ok()
    }

    /// The checks that passed, and now neither pass nor fail.
    pub fn weakened(&self) -> impl Iterator<Item = &Change> {
        self.other.iter().filter(|change| match (change.before, change.after) {
            (Some(then), Some(now)) => passes(then.verdict) && !passes(now.verdict) && !is_fail(now.verdict),
            _ => false,
        })
    }

    /// Whether both runs have the same checks with the same judgements.
    pub fn is_empty(&self) -> bool {
        *self == Diff { cautions: self.cautions.clone(), changed_cases: self.changed_cases.clone(), ..Diff::default() }
    }
}

impl fmt::Display for Diff {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        for caution in &self.cautions {
            writeln!(f, "note: {caution}")?;
        }
        for change in &self.peers {
            writeln!(f, "{change}")?;
        }
        let parts = [
            ("new failures", &self.new_fails),
            ("fixed", &self.fixed),
            ("other changes", &self.other),
            ("vanished", &self.vanished),
        ];
        for (title, changes) in parts.into_iter().filter(|(_, changes)| !changes.is_empty()) {
            writeln!(f, "{title} ({}):", changes.len())?;
            for change in changes {
                let note = if self.changed_cases.contains(&change.key.case) { " (the case changed)" } else { "" };
                writeln!(f, "  {change}{note}")?;
            }
        }
        if self.added > 0 {
            writeln!(f, "new outcomes that do not fail: {}", self.added)?;
        }
        if self.is_empty() {
            writeln!(f, "no change")?;
        }
        Ok(())
    }
}

impl fmt::Display for PeerChange {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let what = match (self.before, self.after) {
            (None, Some(Status::Ran)) => "new peer",
            (None, Some(Status::NotRun)) => "new peer, not run",
            (_, None) => "peer vanished",
            (Some(_), Some(Status::Ran)) => "peer ran, did not before",
            (Some(_), Some(Status::NotRun)) => "peer did not run, did before",
        };
        write!(f, "{what}: {} ({})", visible_line(&self.peer), word(self.role))
    }
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let Key { peer, case, version, op, .. } = &self.key;
        write!(f, "{} {} v{version} {}: ", visible_line(peer), visible_line(case), word(op))?;
        let side = |judgement: Option<Judgement>| match judgement {
            None => "absent".to_string(),
            Some(Judgement { verdict, class: None }) => word(verdict),
            Some(Judgement { verdict, class: Some(class) }) => format!("{} ({})", word(verdict), word(class)),
        };
        let note = if self.before == self.after { ", with another cause" } else { "" };
        write!(f, "{} -> {}{note}", side(self.before), side(self.after))
    }
}
