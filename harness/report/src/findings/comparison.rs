//! Decides what is new in a run since an earlier one. `--baseline`, `report diff` and the nightly's news all ask here.
//! See docs/maintainers/judging.md.

#[cfg(test)]
mod tests;

use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use crate::summary::state::is_judged;
use crate::words::rank;
use base::peer::{is_severe, is_withheld};
use base::rows::{Cause, Kind, Level, Named, Op, Outcome, Reason, Repeats, Results, Role, Verdict, without_amounts};
use base::stored::ids;
use base::stored::releases::have_other_words;

/// Identifies a check across runs. It borrows its texts, because a run may have a million.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct KeyRef<'r> {
    pub role: Role,
    pub peer: &'r str,
    pub case: Cow<'r, str>,
    pub version: i16,
    pub op: Op,
}

impl<'r> KeyRef<'r> {
    /// The key of `outcome`, with `peer` as the peer's name. A retired case goes by the id of its successor.
    pub fn of(outcome: &'r Outcome, peer: &'r str) -> KeyRef<'r> {
        let Outcome { role, case, version, op, .. } = outcome;
        let case = ids::successor(case).map_or(Cow::Borrowed(&**case), Cow::Owned);
        KeyRef { role: *role, peer, case, version: *version, op: *op }
    }
}

/// How an outcome relates to the earlier run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Age {
    /// The earlier run has its fault: in this check or in another.
    OldFault,
    NewFault,
    /// The check passed, and now the peer or its adapter keeps it from being judged.
    NoLongerJudged,
    NoFault,
}

type Checks<'r> = BTreeMap<KeyRef<'r>, &'r Outcome>;

pub(crate) struct Comparison<'r> {
    pub upgraded: Upgraded<'r>,
    pub before: Checks<'r>,
    pub after: Checks<'r>,
    /// The peers that have symptoms in both runs.
    typed: BTreeSet<(Role, &'r str)>,
    has_other_words: bool,
    spreads: BTreeMap<(Role, &'r str, Cause), Spread<'r>>,
    /// Each peer, with each API of which a session was judged in the later run.
    session_apis: BTreeSet<(&'r str, &'r str)>,
}

/// Where one cause shows in the two runs.
#[derive(Default)]
struct Spread<'r> {
    /// Its strictest level in the earlier run, if that has it.
    earlier_level: Option<Level>,
    /// The APIs in which the earlier run has it, each with the peer's own words there.
    earlier_apis: BTreeMap<&'r str, BTreeSet<Option<String>>>,
    /// For each of its stalls in the earlier run, the requests that the client sent last.
    earlier_stalls: BTreeSet<Vec<&'r String>>,
    /// The checks in which it comes and goes: between attempts, or from the earlier run to the later.
    unsteady: usize,
    /// The checks that lacked it, and now have it in each attempt.
    newly_steady: usize,
}

impl Spread<'_> {
    /// Whether an earlier stall has a last request in common with this one. Without such requests, nothing tells two apart.
    fn has_stall_like(&self, outcome: &Outcome) -> bool {
        let now = last_requests(outcome);
        let is_like = |then: &Vec<&String>| then.is_empty() || then.iter().any(|api| now.contains(api));
        now.is_empty() || self.earlier_stalls.iter().any(is_like)
    }
}

impl<'r> Comparison<'r> {
    pub fn new((a, of_a): (&'r Results, &'r Repeats), (b, of_b): (&'r Results, &'r Repeats)) -> Comparison<'r> {
        let upgraded = upgraded(a, b);
        let (before, after) = (checks(of_a.with(a), &upgraded), checks(of_b.with(b), &Upgraded::new()));
        let typed = |checks: &Checks<'r>| {
            BTreeSet::from_iter(
                checks.iter().filter(|(_, one)| one.symptom().is_some()).map(|(key, _)| (key.role, key.peer)),
            )
        };
        let sessions = after.iter().filter(|(_, one)| is_judged(one) && one.is_of_session());
        let session_apis = sessions.map(|(key, one)| (key.peer, &*one.api)).collect();
        let typed = &typed(&before) & &typed(&after);
        let has_other_words = have_other_words(&a.run, &b.run);
        let comparison =
            Comparison { upgraded, before, after, typed, has_other_words, session_apis, spreads: BTreeMap::new() };
        Comparison { spreads: comparison.spreads(), ..comparison }
    }

    pub fn age(&self, key: &KeyRef<'r>, now: &Outcome) -> Age {
        let then = self.before.get(key);
        let is_old = match now.verdict {
            Verdict::UnexpectedPass | Verdict::HarnessError => then.is_some_and(|then| then.verdict == now.verdict),
            _ if has_fault(now) => self.had_same_fault(key, now) || self.had_it_elsewhere(key, now),
            _ if then.is_some_and(|then| passes(then.verdict)) && self.evades(key, now) => return Age::NoLongerJudged,
            _ => return Age::NoFault,
        };
        if is_old { Age::OldFault } else { Age::NewFault }
    }

    fn cause(&self, key: &KeyRef<'r>, outcome: &Outcome) -> (Role, &'r str, Cause) {
        let is_typed = self.typed.contains(&(key.role, key.peer));
        (key.role, key.peer, if is_typed { Cause::of(outcome) } else { Cause::of_words(outcome) })
    }

    /// A fault that has reached a stricter level is not the same: a client that was slow is now stuck.
    fn had_same_fault(&self, key: &KeyRef<'r>, now: &Outcome) -> bool {
        match self.before.get(key).filter(|then| has_fault(then) && then.level <= now.level) {
            None => false,
            Some(then) if self.has_other_words || is_withheld(then) || is_withheld(now) => {
                Cause::of_class(then) == Cause::of_class(now)
            }
            Some(then) => {
                let stops_elsewhere = silent_after(then).zip(silent_after(now)).is_some_and(|(then, now)| then != now);
                // One race may lose a record in one run, and only reorder records in the next.
                let kinds = [*then, now].map(|outcome| outcome.symptom().map(|symptom| symptom.kind));
                let is_milder = kinds == [Some(Kind::LostRecord), Some(Kind::ReorderedRecords)];
                self.cause(key, then) == self.cause(key, now) && !stops_elsewhere || is_milder
            }
        }
    }

    /// Whether the earlier run has the cause in another check, and could not have shown it in this one for sure.
    fn had_it_elsewhere(&self, key: &KeyRef<'r>, now: &Outcome) -> bool {
        let Some(spread) = self.spreads.get(&self.cause(key, now)) else { return false };
        let words_in_api = spread.earlier_apis.get(&*now.api);
        // A race may hit each attempt of a check by chance, but not of more checks than those in which it comes and goes.
        // A fault with few attempts gets one check more, if its API had it in the same words.
        let gets_one_more = has_few_attempts(now) && words_in_api.is_some_and(|words| words.contains(&message(now)));
        let is_race = now.is_unsteady() || spread.newly_steady <= spread.unsteady + usize::from(gets_one_more);
        // The suite has gained a case, or the peer a version.
        let is_new_check = !self.before.get(key).is_some_and(|then| passes(then.verdict) || has_fault(then));
        // Two bugs that lose data look alike, so a race excuses only a loss that does not recur.
        let is_further_loss = now.keeps_harming_data() && !is_new_check;
        spread.earlier_level.is_some_and(|level| level <= now.level)
            && !is_further_loss
            && (now.is_unsteady() || spread.has_stall_like(now))
            && (is_race || is_new_check && words_in_api.is_some() && !is_severe(now))
    }

    fn spreads(&self) -> BTreeMap<(Role, &'r str, Cause), Spread<'r>> {
        let mut spreads: BTreeMap<_, Spread> = BTreeMap::new();
        for (key, then) in self.before.iter().filter(|(_, then)| has_fault(then)) {
            let spread = spreads.entry(self.cause(key, then)).or_default();
            spread.earlier_level = spread.earlier_level.into_iter().chain([then.level]).min();
            spread.earlier_apis.entry(&then.api).or_default().insert(message(then));
            spread.earlier_stalls.insert(last_requests(then));
            // Elsewhere a check that passes now is more likely to be mended.
            let has_left = then.is_of_session() && self.after.get(key).is_some_and(|now| passes(now.verdict));
            spread.unsteady += usize::from(then.is_unsteady() || has_left);
        }
        for (key, now) in self.after.iter().filter(|(_, now)| has_fault(now)) {
            let spread = spreads.entry(self.cause(key, now)).or_default();
            if now.is_unsteady() {
                spread.unsteady += 1;
            } else if !self.had_same_fault(key, now) {
                spread.newly_steady += 1;
            }
        }
        spreads
    }

    /// Whether the peer or its adapter is why a check has no verdict. The options of a run, or its timing, can be too.
    fn evades(&self, key: &KeyRef<'r>, now: &Outcome) -> bool {
        match (now.verdict, now.role, now.reason()) {
            (Verdict::AdapterGap, ..) => true,
            _ if now.lacks_precondition() => true,
            // A client may skip one request by chance, but not each of its API.
            (Verdict::Unsupported, _, Some(Reason::LacksFault)) => !self.session_apis.contains(&(key.peer, &*now.api)),
            (Verdict::Unsupported, Role::Codec | Role::Client | Role::App, _) | (Verdict::Unsupported, _, Some(_)) => {
                true
            }
            // Such a check has a symptom only if an answer of the broker has stopped it.
            (Verdict::Unsupported | Verdict::NotRun, Role::Broker, _) => now.symptom().is_some(),
            _ => false,
        }
    }
}

pub fn passes(verdict: Verdict) -> bool {
    matches!(verdict, Verdict::Pass | Verdict::Variant)
}

fn has_fault(outcome: &Outcome) -> bool {
    matches!(outcome.verdict, Verdict::Fail | Verdict::Known | Verdict::Differs | Verdict::Flaky)
}

/// Whether a session waits so long for its fault that it is tried only twice: it stalls, or a call gives up.
fn has_few_attempts(outcome: &Outcome) -> bool {
    outcome.symptom().is_some_and(|symptom| symptom.stall.is_some() || symptom.kind == Kind::GivesUp)
}

fn message(outcome: &Outcome) -> Option<String> {
    outcome.symptom()?.message.as_deref().map(without_amounts)
}

fn last_requests(outcome: &Outcome) -> Vec<&String> {
    let stall = outcome.symptom().and_then(|symptom| symptom.stall.as_ref());
    stall.into_iter().flat_map(|stall| stall.repeats.iter().chain(&stall.after)).collect()
}

/// The request after which a client fell silent for good. Where a slow one was at the end of the wait is chance.
fn silent_after(outcome: &Outcome) -> Option<&String> {
    outcome.symptom()?.stall.as_ref().filter(|stall| stall.stuck)?.after.as_ref()
}

pub fn checks<'r>(outcomes: Vec<Named<'r>>, upgraded: &Upgraded<'r>) -> Checks<'r> {
    let keyed = |(peer, outcome): Named<'r>| {
        (KeyRef::of(outcome, upgraded.get(&(outcome.role, peer)).copied().unwrap_or(peer)), outcome)
    };
    // Several retired cases may have one successor. The worst outcome stands for them.
    let mut all = Vec::from_iter(outcomes.into_iter().map(keyed));
    all.sort_by_key(|(_, outcome)| Reverse(rank(outcome.verdict)));
    all.into_iter().collect()
}

/// Maps the role and `name@version` of a peer in the first run to its `name@version` in the second.
pub(crate) type Upgraded<'r> = BTreeMap<(Role, &'r str), &'r str>;

/// Finds upgraded peers: each run has exactly one version of the peer, and the versions differ.
pub(crate) fn upgraded<'r>(a: &'r Results, b: &'r Results) -> Upgraded<'r> {
    let of = |results: &'r Results| {
        let mut versions: BTreeMap<(Role, &'r str), Vec<&'r str>> = BTreeMap::new();
        for peer in &results.peers {
            let name = base::pattern::name_and_version(&peer.peer).0;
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
