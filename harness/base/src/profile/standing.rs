//! Decides whether a peer is conformant to a profile, from its outcomes alone.
//!
//! Each frozen check has to be there and pass, unless its list lets a newer version stand for it. So nothing else that leaves
//! a check out, or excuses its failure in a run, helps.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet, HashMap};

use codec::{ApiVersion, ErrorCode, VersionRange};

use super::blame::Blame;
use super::spared::Spared;
use super::{CORE, Check, Edition, Load, Profile};
use crate::pattern::matches;
use crate::rows::{Conformance, Level, Outcome, Peer, Reason, Role, Run, Timeline, Verdict};

/// A peer's results in one profile.
pub struct Standing<'o> {
    pub profile: &'static Profile,
    /// The check that shows best why the run found no trace of the profile's feature.
    pub absence: Option<Outcome>,
    /// Whether the process id belongs to the setup that the profile needs, and the run lacks it.
    is_unmeasured: bool,
    /// Whether it is about a long load, and the run's load was a shorter one for another purpose.
    is_short: bool,
    /// The checks that break a `must`.
    pub violations: Vec<&'o Outcome>,
    /// The number of checks that break an invariant which is younger than the edition, by its name.
    pub later: BTreeMap<&'o str, usize>,
    /// The number of checks that fail only because of a fault in another profile, by the name of that.
    pub not_shown: BTreeMap<&'static str, usize>,
    /// The number of checks that are not applicable only because of the run's options, by reason.
    pub left_out: BTreeMap<String, usize>,
    /// What the profile needs and the peer lacks.
    pub lacks: BTreeSet<String>,
    /// The ids of the checks that need an API among those.
    pub lacking: BTreeSet<&'static str>,
    /// The ids of the checks without a verdict, by reason.
    pub gaps: BTreeMap<String, BTreeSet<&'static str>>,
    /// Why the run as a whole does not count.
    pub doubt: Option<String>,
    /// The checks that pass.
    pub passed: Vec<&'o Outcome>,
    /// The number of checks that deviate only below the level `must`.
    pub tolerated: usize,
    /// The number of checks for versions and optional features that the peer does not have.
    pub inapplicable: usize,
}

/// The outcomes of one peer by case id. A codec has one for each operation.
type ById<'o> = HashMap<&'o str, Vec<&'o Outcome>>;

/// With fewer topics at a time, too few cases overlap to show a race.
pub const FEWEST_TOPICS: usize = 10;

const ABSENT: &str = "the run left them out";
const UNSTEADY: &str = "they failed once and passed on a retry";

impl<'o> Standing<'o> {
    /// Judges one peer in each of these profiles.
    pub fn in_each(
        profiles: impl Iterator<Item = &'static Profile>,
        (run, peer): (&Run, &Peer),
        outcomes: impl Iterator<Item = &'o Outcome>,
    ) -> Vec<Standing<'o>> {
        let mut by_id = ById::new();
        for outcome in outcomes {
            by_id.entry(&outcome.case).or_default().push(outcome);
        }
        let mut blames = HashMap::new();
        let standing = |profile: &'static Profile| {
            let blame = blames.entry(profile.edition).or_insert_with(|| blame_in(profile.own_edition(), &by_id));
            Standing::of(profile, (run, peer), &by_id, blame)
        };
        profiles.map(standing).collect()
    }

    fn of(profile: &'static Profile, (run, peer): (&Run, &Peer), by_id: &ById<'o>, blame: &Blame) -> Standing<'o> {
        let interrupted = || run.early_end().map(|end| format!("the run {end}"));
        let mut standing = Standing {
            profile,
            absence: None,
            is_unmeasured: profile.needs_pid && !peer.has_pid(),
            is_short: profile.lacks_time(peer) && peer.why.is_none() && !run.partial,
            violations: Vec::new(),
            later: BTreeMap::new(),
            not_shown: BTreeMap::new(),
            left_out: BTreeMap::new(),
            lacks: BTreeSet::new(),
            lacking: BTreeSet::new(),
            gaps: BTreeMap::new(),
            doubt: peer.why.clone().or_else(interrupted).or_else(|| too_little(profile, peer)),
            passed: Vec::new(),
            tolerated: 0,
            inapplicable: 0,
        };
        let mut counted: HashMap<&str, Vec<Cow<Outcome>>> = HashMap::new();
        let outcomes_of = |check: &Check| by_id.get(&*check.id).cloned().unwrap_or_default();
        let spared = Spared::in_profile(profile, outcomes_of, |one| passes(one) || is_violation(one));
        for check in profile.checks() {
            match by_id.get(&*check.id) {
                Some(all) => {
                    _ = counted.insert(&check.id, all.iter().map(|one| standing.count(check, one, blame)).collect())
                }
                None if spared.has(check) => _ = counted.insert(&check.id, Vec::new()),
                None => standing.add_gap(ABSENT, check),
            }
        }
        let of_checks = |is_meant: &dyn Fn(&str) -> bool| -> Option<Vec<&Outcome>> {
            let checks = profile.checks().iter().filter(|check| is_meant(&check.id));
            let found: Option<Vec<_>> = checks.map(|check| counted.get(&*check.id)).collect();
            Some(found?.into_iter().flatten().map(|outcome| &**outcome).collect())
        };
        let mut absence = None;
        for glob in &profile.offered_if {
            let outcomes = of_checks(&|id| matches(glob, id)).unwrap_or_default();
            let withheld = || first_of_withheld(&outcomes).filter(|_| profile.needs_setup);
            absence = absence.or(most_telling_of_unsupported(&outcomes)).or_else(withheld);
        }
        // An adapter without any of the essential messages is for another part of the product, such as its record batches.
        if profile.role == Role::Codec {
            let essential = of_checks(&|id| profile.essential().any(|glob| matches(glob, id))).unwrap_or_default();
            absence = absence.or(most_telling_of_unsupported(&essential));
        }
        standing.absence = absence.cloned();
        for glob in profile.essential() {
            let name = glob.rsplit('/').next().unwrap_or(glob);
            standing.require(of_checks(&|id| matches(glob, id)), |why| format!("the essential case {name} ({why})"));
        }
        for (name, range) in &profile.versions {
            let versions = range.parse().unwrap_or(VersionRange::NONE);
            let start = format!("{}/{}/", profile.role.name(), cases::kebab(name));
            let mut outcomes = of_checks(&|id| id.starts_with(&start));
            // A check may have run at another version than its id names.
            let sent = |one: &Outcome| {
                if one.role == Role::Broker && !one.blames_helper() { one.column().1 } else { one.version }
            };
            outcomes.iter_mut().for_each(|all| all.retain(|one| versions.contains(ApiVersion(sent(one)))));
            standing.require(outcomes, |_| format!("{name} in one of the versions {range}"));
        }
        standing
    }

    /// Returns the outcome as it counts in the profile's edition.
    fn count(&mut self, check: &'static Check, outcome: &'o Outcome, blame: &Blame) -> Cow<'o, Outcome> {
        if let Some(invariant) = self.profile.own_edition().later_invariant(outcome) {
            *self.later.entry(invariant).or_default() += 1;
            let underlying = outcome.without_invariant();
            if passes(&underlying) {
                self.tolerated += 1;
            } else {
                self.count_undecisive(check, &underlying);
            }
            return Cow::Owned(underlying);
        }
        if outcome.lacks_precondition() {
            let unjudged = Outcome { verdict: Verdict::Unsupported, ..outcome.clone() };
            self.count_undecisive(check, &unjudged);
            return Cow::Owned(unjudged);
        }
        if is_violation(outcome)
            && let Some(other) = blame.other_than(self.profile, outcome)
        {
            *self.not_shown.entry(&other.name).or_default() += 1;
            self.inapplicable += 1;
            let detail = Some(format!("not shown, because of a fault in {}", other.name));
            return Cow::Owned(Outcome { verdict: Verdict::NotRun, detail, about: None, ..outcome.clone() });
        }
        if passes(outcome) {
            self.passed.push(outcome);
        } else if is_violation(outcome) {
            self.violations.push(outcome);
        } else {
            self.count_undecisive(check, outcome);
        }
        Cow::Borrowed(outcome)
    }

    /// Counts an outcome that neither passes nor breaks a `must`.
    fn count_undecisive(&mut self, check: &'static Check, outcome: &Outcome) {
        match (outcome.verdict, outcome.reason()) {
            // A loss under load only differs if the topic's settings allow it, and those prove nothing.
            (Verdict::Fail | Verdict::Known | Verdict::Differs, _) if !outcome.is_of_load() => self.tolerated += 1,
            (Verdict::Unsupported, Some(Reason::LacksVersion | Reason::OtherVersions | Reason::LacksFault)) => {
                self.inapplicable += 1;
            }
            // The profile also has the case without its settings, and that one counts.
            (Verdict::Unsupported, Some(Reason::BaseFailed)) if outcome.role == Role::Broker => self.inapplicable += 1,
            (Verdict::Unsupported, _) if check.is_optional || is_by_choice(outcome) => self.leave_out(outcome),
            (Verdict::Unsupported, Some(Reason::LacksApi)) => {
                self.lacks.insert(outcome.api.clone());
                self.lacking.insert(&check.id);
            }
            (Verdict::NotRun, _) if may_be_left_out(self.profile, check, outcome) => self.leave_out(outcome),
            (Verdict::Flaky, _) if outcome.level != Level::Must && outcome.rate().is_some() => self.tolerated += 1,
            (Verdict::Flaky, _) => self.add_gap(UNSTEADY, check),
            _ => self.add_gap(detail_of(outcome), check),
        }
    }

    fn leave_out(&mut self, outcome: &Outcome) {
        self.inapplicable += 1;
        let names_an_option = detail_of(outcome).split(' ').any(|word| word.starts_with("--"));
        if names_an_option {
            *self.left_out.entry(detail_of(outcome).to_owned()).or_default() += 1;
        }
    }

    fn add_gap(&mut self, why: &str, check: &'static Check) {
        self.gaps.entry(why.to_owned()).or_default().insert(&check.id);
    }

    /// Demands that one of these checks passes. `None` if the run left some out, which are gaps already.
    fn require(&mut self, outcomes: Option<Vec<&Outcome>>, lack: impl Fn(&str) -> String) {
        let Some(outcomes) = outcomes else { return };
        let is_of_versions = |one: &&Outcome| {
            matches!(one.reason(), Some(Reason::LacksApi | Reason::LacksVersion | Reason::OtherVersions))
        };
        if outcomes
            .iter()
            .any(|one| passes(one) || is_by_choice(one) || meets_its_case(one) || self.lacks.contains(&one.api))
        {
            return;
        }
        match most_telling_of_unsupported(&outcomes).map(detail_of) {
            Some(why) if outcomes.iter().all(is_of_versions) => _ = self.lacks.insert(lack(why)),
            // Without another obstacle, the peer would get by on checks that are excused or only tolerated.
            why if self.gaps.is_empty() => {
                let lack = lack(why.unwrap_or("no check of it passes"));
                self.doubt.get_or_insert(format!("the profile needs {lack}"));
            }
            _ => {}
        }
    }

    pub fn conformance(&self) -> Conformance {
        if let Some(absence) = &self.absence {
            if is_answer_of_product(absence) { Conformance::NotOffered } else { Conformance::NotTested }
        } else if self.is_unmeasured {
            Conformance::NotTested
        } else if !self.violations.is_empty() || !self.lacks.is_empty() {
            Conformance::NotConformant
        } else if self.is_short {
            Conformance::NotTested
        } else if !self.gaps.is_empty() || self.doubt.is_some() {
            Conformance::Incomplete
        } else {
            Conformance::Conformant
        }
    }

    /// Whether all that keeps the peer from the profile is a fault that comes and goes.
    pub fn fails_only_at_times(&self) -> bool {
        self.conformance() == Conformance::Incomplete && self.doubt.is_none() && self.gaps.keys().eq([UNSTEADY])
    }

    /// Whether the run has each check of the profile.
    pub fn is_whole(&self) -> bool {
        !self.gaps.contains_key(ABSENT)
    }

    /// Whether the checks of the workload are all that keeps the peer from the profile.
    pub fn lacks_only_load(&self) -> bool {
        let has_only_load = self.gaps.iter().all(|(why, ids)| why == ABSENT && ids.iter().all(|id| is_of_load(id)));
        self.conformance() == Conformance::Incomplete && self.doubt.is_none() && has_only_load
    }

    /// Whether the run has any check of the profile.
    pub fn was_tried(&self) -> bool {
        self.gaps.get(ABSENT).is_none_or(|ids| ids.len() < self.profile.checks().len())
    }
}

fn is_of_load(id: &str) -> bool {
    id.split('/').nth(1) == Some("stress")
}

impl Profile {
    /// Whether it is an extension that needs a longer load than the peer had.
    pub fn lacks_time(&self, peer: &Peer) -> bool {
        let is_shorter = |(load, timeline): (Load, &Timeline)| timeline.seconds() < load.seconds;
        self.name != CORE && self.load.zip(peer.timeline.as_ref()).is_some_and(is_shorter)
    }
}

/// Looks at each profile of the edition, because a run may have checks of those that nobody has asked about.
fn blame_in<'o>(edition: &'static Edition, by_id: &ById<'o>) -> Blame<'o> {
    let outcomes = edition.of_role(Role::Broker).flat_map(|profile| {
        let of_profile = profile.checks().iter().filter_map(|check| by_id.get(&*check.id)).flatten();
        of_profile.map(move |outcome| (profile, *outcome))
    });
    Blame::of(outcomes.filter(|(_, outcome)| is_violation(outcome) && edition.later_invariant(outcome).is_none()))
}

fn passes(outcome: &Outcome) -> bool {
    matches!(outcome.verdict, Verdict::Pass | Verdict::Variant | Verdict::UnexpectedPass)
}

/// Whether only a legal choice of the peer keeps the check from passing. Such a check counts as held.
pub fn is_by_choice(outcome: &Outcome) -> bool {
    outcome.symptom().is_some_and(|symptom| symptom.kind.is_choice())
}

/// Whether a check that did not run is no gap: a policy forbids it, or it is optional and the setup lacks what it needs.
fn may_be_left_out(profile: &Profile, check: &Check, outcome: &Outcome) -> bool {
    let is_blocked_by = |error: ErrorCode| outcome.blocked_by == Some(error.0);
    // A policy may forbid a request to name the nodes of a topic. Another node may then lead one that a case creates.
    let is_by_policy = is_blocked_by(ErrorCode::POLICY_VIOLATION)
        || check.is_optional && is_blocked_by(ErrorCode::NOT_LEADER_OR_FOLLOWER);
    let is_by_setup = outcome.blocked_by.is_none() && outcome.got.is_none();
    let may_be_forbidden = profile.yields_to_policies.iter().any(|glob| matches(glob, &check.id));
    may_be_forbidden && is_by_policy || profile.needs_setup && check.is_optional && is_by_setup
}

/// Whether the broker did all that the case expects, and broke only a `should` of the invariants.
fn meets_its_case(outcome: &Outcome) -> bool {
    outcome.level == Level::Should && outcome.broken_invariant().is_some()
}

/// Whether the outcome makes a peer not conformant to each profile that has its check.
pub fn is_violation(outcome: &Outcome) -> bool {
    matches!(outcome.verdict, Verdict::Fail | Verdict::Known) && outcome.level == Level::Must
}

/// One of these checks, if the peer supports none. Some versions are always unsupported, so another reason says more.
fn most_telling_of_unsupported<'o>(outcomes: &[&'o Outcome]) -> Option<&'o Outcome> {
    let most_telling = outcomes.iter().min_by_key(|one| one.reason() == Some(Reason::LacksVersion))?;
    outcomes.iter().all(|one| one.verdict == Verdict::Unsupported).then_some(most_telling)
}

/// One of these checks, if a consent, a right or a setting has kept the suite from running any.
fn first_of_withheld<'o>(outcomes: &[&'o Outcome]) -> Option<&'o Outcome> {
    let first = outcomes.iter().find(|one| one.verdict == Verdict::NotRun)?;
    outcomes.iter().all(|one| matches!(one.verdict, Verdict::NotRun | Verdict::Unsupported)).then_some(first)
}

/// Whether a broker's versions or responses made the check unsupported. Of a library, the suite hears only its adapter.
fn is_answer_of_product(outcome: &Outcome) -> bool {
    let has_answer = outcome.reason().is_some() || outcome.symptom().is_some();
    outcome.role == Role::Broker && outcome.verdict == Verdict::Unsupported && has_answer
}

pub fn detail_of(outcome: &Outcome) -> &str {
    outcome.detail.as_deref().unwrap_or("no reason is given")
}

/// Says why the run could not have shown a fault, although it has each check.
fn too_little(profile: &Profile, peer: &Peer) -> Option<String> {
    if profile.needs_pid && !peer.has_pid() {
        return Some("the broker's memory was not measured: run on its machine, and add --pid".to_owned());
    }
    let most_topics = peer.options.iter().find_map(|option| option.strip_prefix("--max-topics ")?.parse().ok());
    if most_topics.is_some_and(|most: usize| most < FEWEST_TOPICS) {
        return Some(format!("too few cases overlapped to show a race: raise --max-topics to {FEWEST_TOPICS}"));
    }
    too_light(profile.load?, peer)
}

/// Says why a run of `stress` is too small to count.
fn too_light(load: Load, peer: &Peer) -> Option<String> {
    let timeline = peer.timeline.as_ref()?;
    let seconds = timeline.seconds();
    let records = timeline.written.iter().copied().fold(0, u64::saturating_add);
    (seconds < load.seconds || records < load.records).then(|| {
        format!("the load wrote {records} records in {seconds} s, and needs {} in {} s", load.records, load.seconds)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::profile::Claim;
    use crate::rows::{About, Kind, Origin, Symptom, Underlying};
    use serde_json::json;

    /// Judges a broker that passes each check of a profile, after `change` has had each outcome. `false` drops one.
    fn conformance(name: &str, change: impl Fn(&mut Outcome) -> bool) -> Conformance {
        conformance_of(&Peer::that_ran("p@1".to_owned(), Role::Broker), name, change)
    }

    fn conformance_of(peer: &Peer, name: &str, change: impl Fn(&mut Outcome) -> bool) -> Conformance {
        judged(peer, name, change, |standing| standing.conformance())
    }

    fn judged<T>(peer: &Peer, name: &str, change: impl Fn(&mut Outcome) -> bool, ask: fn(&Standing) -> T) -> T {
        let (profile, _) = Claim::parse(peer.role, &[name.to_owned()]).unwrap().profiles[0];
        let row = json!({ "peer": "p@1", "role": peer.role, "message": "", "api": "", "version": 0, "case": "",
            "op": "exchange", "level": "must", "verdict": "pass", "class": null, "severity": null, "elapsed_ms": 0 });
        let passed: Outcome = serde_json::from_value(row).unwrap();
        let outcome = |check: &Check| {
            let mut parts = check.id.split('/').skip(1);
            let (api, version) = (parts.next().unwrap().to_owned(), parts.next().unwrap()[1..].parse().unwrap());
            Outcome { api, version, case: check.id.clone(), ..passed.clone() }
        };
        let mut outcomes: Vec<Outcome> = profile.checks().iter().map(outcome).collect();
        outcomes.retain_mut(|outcome| change(outcome));
        ask(&Standing::in_each([profile].into_iter(), (&Run::default(), peer), outcomes.iter())[0])
    }

    fn with(glob: &str, verdict: Verdict, reason: Option<Reason>) -> impl Fn(&mut Outcome) -> bool {
        move |outcome| {
            if matches(glob, &outcome.case) {
                (outcome.verdict, outcome.reason) = (verdict, reason);
            }
            true
        }
    }

    #[test]
    fn each_verdict_of_one_check_has_its_effect() {
        use Conformance::*;
        let one = "broker/fetch/v11/at-the-end";
        for (verdict, reason, due) in [
            (Verdict::Pass, None, Conformant),
            (Verdict::Variant, None, Conformant),
            (Verdict::UnexpectedPass, None, Conformant),
            (Verdict::Differs, None, Conformant),
            (Verdict::Unsupported, Some(Reason::LacksVersion), Conformant),
            (Verdict::Unsupported, Some(Reason::LacksApi), NotConformant),
            (Verdict::Fail, None, NotConformant),
            (Verdict::Known, None, NotConformant),
            (Verdict::Unsupported, None, Incomplete),
            (Verdict::Flaky, None, Incomplete),
            (Verdict::NotRun, None, Incomplete),
            (Verdict::AdapterGap, None, Incomplete),
            (Verdict::HarnessError, None, Incomplete),
        ] {
            assert_eq!(conformance("core", with(one, verdict, reason)), due, "{verdict:?} {reason:?}");
        }
        assert_eq!(conformance("core", |outcome| outcome.case != one), Incomplete);
        let excused_by_baseline = |outcome: &mut Outcome| {
            outcome.in_baseline = true;
            with(one, Verdict::Fail, None)(outcome)
        };
        assert_eq!(conformance("core", excused_by_baseline), NotConformant);
    }

    #[test]
    fn only_a_verdict_at_a_newer_version_stands_for_a_spare_check() {
        use Conformance::*;
        use Reason::{BaseFailed, LacksVersion};
        let (newest, in_settings) =
            ("broker/produce/v13/timestamps-are-kept", "broker/produce/v8/setting-1-timestamps-are-kept");
        let without = |absent: &'static str, id, verdict, reason| {
            conformance("core@2027.4-draft", |outcome| {
                if outcome.case == in_settings {
                    outcome.origin = Origin::InSettings { base: "timestamps-are-kept".into() };
                }
                !matches(absent, &outcome.case) && with(id, verdict, reason)(outcome)
            })
        };
        let older = "broker/produce/v{3,8,12}/timestamps-are-kept";
        assert_eq!(without(older, newest, Verdict::Pass, None), Conformant);
        assert_eq!(without(older, newest, Verdict::Fail, None), NotConformant);
        assert_eq!(without(older, newest, Verdict::Unsupported, Some(LacksVersion)), Incomplete);
        assert_eq!(without(older, in_settings, Verdict::Unsupported, Some(BaseFailed)), Incomplete);
        assert_eq!(without(newest, newest, Verdict::Pass, None), Incomplete);
        assert_eq!(without("broker/produce/v3/headers-are-kept", newest, Verdict::Pass, None), Incomplete);
        let fails_older = with("broker/produce/v3/timestamps-are-kept", Verdict::Fail, None);
        assert_eq!(conformance("core@2027.4-draft", fails_older), NotConformant);
    }

    #[test]
    fn a_peer_needs_a_version_that_common_clients_speak() {
        let lacks = |glob| conformance("core", with(glob, Verdict::Unsupported, Some(Reason::LacksVersion)));
        assert_eq!(lacks("broker/find-coordinator/v{0,1,3}/*"), Conformance::Conformant);
        assert_eq!(lacks("broker/find-coordinator/v{0,1,2}/*"), Conformance::NotConformant);
        assert_eq!(lacks("broker/**"), Conformance::NotConformant);
    }

    #[test]
    fn a_codec_without_any_essential_message_is_not_tested() {
        let codec = Peer::that_ran("p@1".to_owned(), Role::Codec);
        let without =
            |name, glob| conformance_of(&codec, name, with(glob, Verdict::Unsupported, Some(Reason::OtherVersions)));
        for name in ["core", "robustness"] {
            assert_eq!(without(name, "codec/*-{request,response}/**"), Conformance::NotTested);
            assert_eq!(without(name, "codec/fetch-response/**"), Conformance::NotConformant);
        }
    }

    #[test]
    fn memory_needs_a_run_that_measures_it() {
        let with = |name, option: &str| {
            let peer = Peer::that_ran("p@1".to_owned(), Role::Broker);
            conformance_of(&Peer { certified: true, options: vec![option.to_owned()], ..peer }, name, |_| true)
        };
        assert_eq!(with("memory", "--pid 7"), Conformance::Conformant);
        assert_eq!(with("memory", "--name '--pid 7'"), Conformance::NotTested);
        assert_eq!(with("robustness", "--allow-hostile"), Conformance::Conformant);
    }

    #[test]
    fn no_option_leaves_checks_out_in_silence() {
        let with_topics = |most| Peer {
            options: vec![format!("--max-topics {most}")],
            ..Peer::that_ran("p@1".to_owned(), Role::Broker)
        };
        assert_eq!(conformance_of(&with_topics(9), "groups", |_| true), Conformance::Incomplete);
        let without_room = |outcome: &mut Outcome| {
            if outcome.case.contains("/setting-9-") {
                (outcome.verdict, outcome.detail) = (Verdict::Unsupported, Some("--max-topics has no room".to_owned()));
            }
            true
        };
        let found = judged(&with_topics(10), "core", without_room, |one| (one.conformance(), one.left_out.clone()));
        assert_eq!(found.0, Conformance::Conformant);
        assert_eq!(Vec::from_iter(found.1.keys()), ["--max-topics has no room"]);
    }

    #[test]
    fn the_short_load_of_core_does_not_test_the_profile_load() {
        let after = |seconds, why: Option<&str>| Peer {
            timeline: Some(Timeline { step_seconds: 1, written: vec![2000; seconds], ..Timeline::default() }),
            why: why.map(str::to_owned),
            ..Peer::that_ran("p@1".to_owned(), Role::Broker)
        };
        assert_eq!(conformance_of(&after(6, None), "load", |_| true), Conformance::NotTested);
        assert_eq!(conformance_of(&after(6, Some("it is gone")), "load", |_| true), Conformance::Incomplete);
        assert_eq!(conformance_of(&after(30, None), "load", |_| true), Conformance::Conformant);
    }

    #[test]
    fn a_setup_that_the_run_lacks_leaves_a_profile_not_tested() {
        let withheld = |name| conformance(name, with("broker/**", Verdict::NotRun, None));
        assert_eq!(withheld("node-configs"), Conformance::NotTested);
        assert_eq!(withheld("configs"), Conformance::Incomplete);
        let without = |glob| conformance("node-configs", with(glob, Verdict::NotRun, None));
        assert_eq!(without("broker/*/*/broker-precedence"), Conformance::Incomplete);
        assert_eq!(without("broker/*/*/keys-*"), Conformance::Conformant);
    }

    #[test]
    fn a_cluster_may_choose_the_leaders_of_a_further_topic() {
        let led_elsewhere = |glob| {
            conformance("core@2027.3", move |outcome| {
                outcome.blocked_by = Some(ErrorCode::NOT_LEADER_OR_FOLLOWER.0);
                with(glob, Verdict::NotRun, None)(outcome)
            })
        };
        assert_eq!(led_elsewhere("broker/fetch/*/*revoked-partitions"), Conformance::Conformant);
        assert_eq!(led_elsewhere("broker/fetch/*/several-partitions"), Conformance::Incomplete);
    }

    #[test]
    fn a_policy_may_forbid_some_configs_but_no_promise() {
        let forbidden = |name, glob| {
            conformance(name, move |outcome| {
                outcome.blocked_by = Some(ErrorCode::POLICY_VIOLATION.0);
                with(glob, Verdict::NotRun, None)(outcome)
            })
        };
        assert_eq!(forbidden("configs", "broker/*/*/keys-*"), Conformance::Conformant);
        assert_eq!(forbidden("configs", "broker/*/*/set-then-describe"), Conformance::Incomplete);
        assert_eq!(forbidden("groups", "broker/*/*/names-*"), Conformance::Incomplete);
        assert_eq!(forbidden("core", "broker/fetch/*/turns-of-*"), Conformance::Conformant);
        assert_eq!(forbidden("core", "broker/fetch/*/at-the-end"), Conformance::Incomplete);
    }

    #[test]
    fn only_a_broker_that_passes_the_other_checks_lacks_only_the_load() {
        let peer = Peer::that_ran("p@1".to_owned(), Role::Broker);
        let lacks_only_load = |verdict| {
            let change = |outcome: &mut Outcome| {
                with("**/at-the-end", verdict, None)(outcome) && !outcome.case.contains("/stress/")
            };
            judged(&peer, "core", change, |standing| standing.lacks_only_load())
        };
        assert!(lacks_only_load(Verdict::Pass));
        assert!(!lacks_only_load(Verdict::Fail) && !lacks_only_load(Verdict::NotRun));
        assert!(!judged(&peer, "core", |_| true, |standing| standing.lacks_only_load()));
    }

    #[test]
    fn a_promise_needs_a_check_that_passes() {
        let tolerated = with("broker/produce/*/wrong-crc", Verdict::Differs, None);
        assert_eq!(conformance("robustness", tolerated), Conformance::Incomplete);
    }

    #[test]
    fn tolerated_deviations_alone_are_not_enough() {
        assert_eq!(conformance("core", with("broker/**", Verdict::Differs, None)), Conformance::Incomplete);
    }

    #[test]
    fn a_legal_choice_holds_an_essential_case() {
        let because = |verdict, kind: Kind| {
            conformance("core", move |outcome| {
                if outcome.case.ends_with("/offset-and-metadata-are-kept") {
                    let about =
                        About { symptom: Some(Box::new(kind.into())), ..About::of_case(&outcome.api, outcome.version) };
                    (outcome.verdict, outcome.about) = (verdict, Some(about.into()));
                }
                true
            })
        };
        assert_eq!(because(Verdict::Differs, Kind::LegalChoice), Conformance::Conformant);
        assert_eq!(because(Verdict::Unsupported, Kind::RuledOutByChoice), Conformance::Conformant);
        assert_eq!(because(Verdict::Differs, Kind::WrongValue), Conformance::Incomplete);
        assert_eq!(because(Verdict::Unsupported, Kind::WrongValue), Conformance::Incomplete);
    }

    #[test]
    fn a_later_invariant_leaves_a_check_the_result_of_its_steps() {
        let breaking = |invariant: &'static str, steps: Option<Verdict>| {
            conformance("core@2027.3", move |outcome| {
                if outcome.case.ends_with("/records-in-order") {
                    let underlying = steps.map(|verdict| Underlying {
                        invariant: invariant.to_owned(),
                        verdict,
                        version: outcome.version,
                        kind: None,
                        reason: None,
                        blocked_by: None,
                    });
                    let symptom = Symptom::from(Kind::BrokenInvariant).in_call(invariant);
                    let symptom = Some(Box::new(Symptom { underlying: underlying.map(Box::new), ..symptom }));
                    let about = About { symptom, ..About::new("Metadata", 0) };
                    (outcome.verdict, outcome.about) = (Verdict::Fail, Some(about.into()));
                }
                true
            })
        };
        use Conformance::*;
        for (invariant, steps, due) in [
            ("value-is-present", Some(Verdict::Pass), NotConformant),
            ("value-is-present", None, NotConformant),
            ("not-written-yet", Some(Verdict::Pass), Conformant),
            // It was only a `should` when the edition was frozen.
            ("late-fetch", Some(Verdict::Pass), Conformant),
            // The case is essential.
            ("not-written-yet", Some(Verdict::Differs), Incomplete),
            ("not-written-yet", Some(Verdict::NotRun), Incomplete),
            ("not-written-yet", Some(Verdict::Flaky), Incomplete),
            ("not-written-yet", None, Incomplete),
        ] {
            assert_eq!(breaking(invariant, steps), due, "{invariant} {steps:?}");
        }
    }

    /// The profiles that refuse a broker which passes all checks but these.
    /// Each of them fails in a request of the named API, and in the named way.
    fn refusing(failures: &[(&str, &str, Kind)]) -> Vec<&'static str> {
        let claim = Claim::parse(Role::Broker, &["all".to_owned()]).unwrap();
        let about = |(_, api, kind): &(&str, &str, Kind)| {
            About { symptom: Some(Box::new((*kind).into())), ..About::new(*api, 0) }.into()
        };
        let outcome = |id: &str| {
            let parts = Vec::from_iter(id.split('/'));
            let failure = failures.iter().find(|(glob, ..)| matches(glob, id));
            let row = json!({ "peer": "p@1", "role": "broker", "message": "", "api": parts[1], "case": id, "op": "exchange",
                "version": parts[2][1..].parse::<i16>().unwrap(), "level": "must", "class": null, "severity": null,
                "verdict": if failure.is_some() { "fail" } else { "pass" }, "elapsed_ms": 0 });
            Outcome { about: failure.map(about), ..serde_json::from_value(row).unwrap() }
        };
        let outcomes = Vec::from_iter(BTreeSet::from_iter(claim.ids()).into_iter().map(outcome));
        let peer = Peer::that_ran("p@1".to_owned(), Role::Broker);
        let all = Standing::in_each(claim.profiles.iter().map(|one| one.0), (&Run::default(), &peer), outcomes.iter());
        Vec::from_iter(
            all.iter().filter(|one| one.conformance() == Conformance::NotConformant).map(|one| &*one.profile.name),
        )
    }

    #[test]
    fn a_fault_costs_the_profile_that_tests_its_request() {
        let own = ("broker/create-partitions/*/more-partitions", "create-partitions", Kind::WrongValue);
        let helping = (
            "broker/{fetch/*/several-partitions,list-groups/*/group-with-a-member}",
            "create-partitions",
            Kind::WrongValue,
        );
        assert_eq!(refusing(&[own, helping]), ["topics"]);
        // No other profile answers for it.
        assert_eq!(refusing(&[helping]), ["core", "groups"]);
        let in_another_way = (helping.0, helping.1, Kind::NoResponse);
        assert_eq!(refusing(&[own, in_another_way]), ["core", "topics", "groups"]);
        let another = ("broker/end-txn/*/fenced-producer", "end-txn", Kind::WrongValue);
        assert_eq!(refusing(&[own, another]), ["topics", "transactions"]);
        let of_two_rules = ("broker/produce/*/{headers-are-kept,wrong-crc}", "produce", Kind::WrongValue);
        assert_eq!(refusing(&[of_two_rules]), ["core", "robustness"]);
    }

    #[test]
    fn a_check_that_needs_a_broken_rule_of_another_profile_is_not_shown() {
        let failing = |glob| (glob, "produce", Kind::WrongValue);
        let plain = failing("broker/produce/*/old-producer-epoch");
        let after_events = failing("broker/produce/*/memory-producer-epoch-{after-growth,after-reconfiguration,at-*}");
        assert_eq!(refusing(&[plain, after_events]), ["core"]);
        // This broker keeps an epoch until the topic grows.
        assert_eq!(refusing(&[failing("broker/produce/*/memory-producer-epoch-after-growth")]), ["topics"]);
        // A check that is not shown answers for no other one of its rule.
        let second_fault = failing("broker/produce/*/memory-sequence-after-reconfiguration");
        assert_eq!(refusing(&[plain, after_events, second_fault]), ["core", "configs"]);
    }

    #[test]
    fn an_extension_is_not_offered_only_if_all_of_it_is_missing() {
        let lacks = |glob| conformance("transactions", with(glob, Verdict::Unsupported, Some(Reason::LacksApi)));
        assert_eq!(lacks("broker/**"), Conformance::NotOffered);
        assert_eq!(lacks("broker/txn-offset-commit/**"), Conformance::NotConformant);
    }

    #[test]
    fn a_gap_in_the_setup_is_not_tested() {
        let found = conformance("clusters", with("broker/**", Verdict::Unsupported, None));
        assert_eq!((found.words(), json!(found)), ("not tested", json!("not-tested")));
    }
}
