//! Compares two runs.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use super::words::{rank, word};
use crate::case::history::{self, Release};
use crate::rows::{Class, Named, Op, Outcome, Reason, Repeats, Results, Role, Status, Verdict};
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

/// A [`Key`] that borrows its texts. A run may have a million.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct KeyRef<'r> {
    role: Role,
    peer: &'r str,
    case: Cow<'r, str>,
    version: i16,
    op: Op,
}

impl<'r> KeyRef<'r> {
    /// The key of `outcome`, with `peer` as the peer's name. A retired case goes by the id of its successor.
    fn of(outcome: &'r Outcome, peer: &'r str) -> KeyRef<'r> {
        let Outcome { role, case, version, op, .. } = outcome;
        let case = history::successor(case).map_or(Cow::Borrowed(&**case), Cow::Owned);
        KeyRef { role: *role, peer, case, version: *version, op: *op }
    }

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
    /// Checks that fail now and did not before, sorted by key. Includes new cases and new peers.
    pub new_fails: Vec<Change>,
    /// Checks that deviated and are now `pass` or `variant`.
    pub fixed: Vec<Change>,
    /// Every other change of verdict or class.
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
pub(crate) fn diff_with((a, of_a): (&Results, &Repeats), (b, of_b): (&Results, &Repeats)) -> Diff {
    let upgraded = upgraded(a, b);
    let mut diff = Diff { cautions: cautions(a, b), peers: peer_changes(a, b, &upgraded), ..Diff::default() };
    diff.cautions.extend(upgraded.iter().map(|((_, old), new)| format!("{new} is compared with {old}")));
    let (before, after) = (judgements(of_a.with(a), &upgraded), judgements(of_b.with(b), &Upgraded::new()));
    for (key, &now) in &after {
        let change = Change { key: key.to_key(), before: before.get(key).copied(), after: Some(now) };
        match change.before {
            Some(then) if then == now => {}
            Some(then) if is_fail(now.verdict) && !is_fail(then.verdict) => diff.new_fails.push(change),
            Some(then) if is_good(now.verdict) && rank(then.verdict) < rank(Verdict::NotRun) => diff.fixed.push(change),
            Some(_) => diff.other.push(change),
            None if is_fail(now.verdict) => diff.new_fails.push(change),
            None => diff.added += 1,
        }
    }
    // A peer that was removed or did not run gets one line, instead of one per outcome.
    let lost = |key: &KeyRef| {
        diff.peers
            .iter()
            .any(|peer| (peer.role, &*peer.peer, peer.after != Some(Status::Ran)) == (key.role, key.peer, true))
    };
    let vanished = before.iter().filter(|(key, _)| !after.contains_key(key) && !lost(key));
    let vanished = vanished.map(|(key, &then)| Change { key: key.to_key(), before: Some(then), after: None }).collect();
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
        history::changed(&then, &now, id).or_else(|| has_other_level.then(|| id.clone()))
    };
    ids.into_iter().filter_map(changed).collect()
}

/// Marks the failures of `results` that `baseline` has too. A check that fails in another way is a new failure, and
/// so is one that passed there and that the peer no longer supports.
pub fn mark_baseline(baseline: &Results, results: &mut Results) {
    let before = in_baseline(baseline, results);
    // The machine decides whether an exhausted peer crashes, hangs or runs out of memory.
    let kind = |class: Option<Class>| class.map(|class| if class.severity() == 1 { Class::Crash } else { class });
    for (outcome, then) in results.outcomes.iter_mut().zip(before) {
        let Some(then) = then else { continue };
        if outcome.is_new_failure() {
            // The same deviation only differs in a run at a lower level.
            let is_by_level = then.verdict == Verdict::Differs && outcome.level > baseline.run.level;
            let verdict = if is_by_level { Verdict::Fail } else { then.verdict };
            outcome.in_baseline = (verdict, kind(then.class)) == (outcome.verdict, kind(outcome.class));
        } else if is_good(then.verdict) && lacks_feature(outcome) {
            let why = outcome.detail.take().unwrap_or_default();
            outcome.detail = Some(format!("the check passed in the baseline, but now {why}"));
            outcome.verdict = Verdict::Fail;
            outcome.class = Some(Class::TooStrict);
            outcome.severity = outcome.class.map(Class::severity);
        }
    }
}

/// The judgement that `baseline` has for each outcome of `results`.
fn in_baseline(baseline: &Results, results: &Results) -> Vec<Option<Judgement>> {
    let before = judgements(baseline.named(), &upgraded(baseline, results));
    results.named().map(|(peer, outcome)| before.get(&KeyRef::of(outcome, peer)).copied()).collect()
}

/// The peers of `results` that have a check in common with `baseline`.
pub(crate) fn covered_peers<'r>(baseline: &Results, results: &'r Results) -> BTreeSet<(Role, &'r str)> {
    let both = results.outcomes.iter().zip(in_baseline(baseline, results)).filter(|(_, then)| then.is_some());
    both.map(|(outcome, _)| (outcome.role, &*outcome.peer)).collect()
}

/// Whether the peer itself lacks what a check is about. The options of a run, or its timing, can also make one `unsupported`.
fn lacks_feature(outcome: &Outcome) -> bool {
    let detail = outcome.detail.as_deref().unwrap_or_default();
    // These details are about the client's handshake.
    let is_undeclared = || detail.starts_with("the client does not support ") || detail.starts_with("the client's ");
    outcome.verdict == Verdict::Unsupported
        && (outcome.role == Role::Codec
            || matches!(outcome.reason(), Some(Reason::LacksApi | Reason::LacksVersion))
            || is_undeclared())
}

fn is_fail(verdict: Verdict) -> bool {
    matches!(verdict, Verdict::Fail | Verdict::UnexpectedPass | Verdict::HarnessError)
}

fn is_good(verdict: Verdict) -> bool {
    matches!(verdict, Verdict::Pass | Verdict::Variant)
}

/// Maps the role and `name@version` of a peer in the first run to its `name@version` in the second.
type Upgraded<'r> = BTreeMap<(Role, &'r str), &'r str>;

/// Finds upgraded peers: each run has exactly one version of the peer, and the versions differ.
fn upgraded<'r>(a: &'r Results, b: &'r Results) -> Upgraded<'r> {
    let of = |results: &'r Results| {
        let mut versions: BTreeMap<(Role, &'r str), Vec<&'r str>> = BTreeMap::new();
        for peer in &results.peers {
            let name = crate::pattern::name_and_version(&peer.peer).0;
            versions.entry((peer.role, name)).or_default().push(&peer.peer);
        }
        versions
    };
    let after = of(b);
    let pair = |((role, name), old): ((Role, &'r str), Vec<&'r str>)| match (&*old, &**after.get(&(role, name))?) {
        (&[old], &[new]) if old != new => Some(((role, old), new)),
        _ => None,
    };
    of(a).into_iter().filter_map(pair).collect()
}

fn judgements<'r>(
    outcomes: impl IntoIterator<Item = Named<'r>>,
    upgraded: &Upgraded<'r>,
) -> BTreeMap<KeyRef<'r>, Judgement> {
    let judged = |(peer, outcome): Named<'r>| {
        let key = KeyRef::of(outcome, upgraded.get(&(outcome.role, peer)).copied().unwrap_or(peer));
        (key, Judgement { verdict: outcome.verdict, class: outcome.class })
    };
    // Several retired cases may have one successor. The worst judgement stands for them.
    let mut all: Vec<(KeyRef, Judgement)> = outcomes.into_iter().map(judged).collect();
    all.sort_by_key(|(_, judgement)| std::cmp::Reverse(rank(judgement.verdict)));
    all.into_iter().collect()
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
    pub(crate) fn weakened(&self) -> impl Iterator<Item = &Change> {
        let passes = |judgement: Option<Judgement>| judgement.is_some_and(|judgement| is_good(judgement.verdict));
        self.other.iter().filter(move |change| passes(change.before) && !passes(change.after))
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
        write!(f, "{} -> {}", side(self.before), side(self.after))
    }
}
