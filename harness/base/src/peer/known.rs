//! Known deviations of a peer, and what reports may show of its faults.

mod cause;
pub mod entries;
pub(super) mod gaps;
pub(super) mod listed;
pub(super) mod shared;
pub(super) mod versions;

pub use cause::cause_of;

use super::{Manifest, PeerVersion};
use crate::case::severe;
use crate::pattern::Globs;
use crate::rows::{Class, Kind, Outcome, Peer, Results, Role, Verdict};
use cause::{Sentence, can_end_peer, sentences};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};
use std::collections::HashSet;

/// A known deviation: one entry is one fault.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Known {
    /// Case ids or globs.
    #[serde(default)]
    pub cases: Vec<String>,
    /// Patterns for what went wrong. Every symptom of an outcome must match one. Without them, any outcome matches.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cause: Vec<String>,
    /// The number of failing checks. One more is a `fail`, and one fewer an `unexpected-pass`. Crashes, hangs and memory
    /// faults depend on the machine, so one failing check is enough for them. With a `cause`, they need no count.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub count: usize,
    /// Where the fault shows in `interop`: the other side, a slash and a scenario, or globs.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub interop: Vec<String>,
    /// The same as `count`, for a run that selects the codec cases of every API.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub count_all: Option<usize>,
    /// The peer's version, or a range of versions.
    pub version: String,
    /// The class of the failing checks.
    pub class: Class,
    /// What is wrong, in one sentence.
    pub why: String,
    /// `never`, a date, or a link.
    #[serde(deserialize_with = "text_or_date")]
    pub reported: String,
    /// The date on which the peer's owner declared the deviation. `why` is then the owner's reason.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "some_text_or_date")]
    pub declared: Option<String>,
    /// Whether the number depends on timing: then `count` is the highest, and an entry with a `cause` needs none. Only the
    /// proof can show that the fault is gone.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub varies: bool,
    /// Whether the fault is a vulnerability, whatever its class.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub severe: bool,
    /// A reproduction without this suite. A manifest may omit it only for a severe fault that was not reported yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proof: Option<Proof>,
    /// Whether its `cases` come from [`listed`]. It then needs no `count`.
    #[serde(skip)]
    pub is_listed: bool,
}

/// Reads a string, or a date without quotes, which is a type of its own in TOML.
fn text_or_date<'de, D: Deserializer<'de>>(from: D) -> Result<String, D::Error> {
    match toml::Value::deserialize(from)? {
        toml::Value::String(text) => Ok(text),
        toml::Value::Datetime(date) => Ok(date.to_string()),
        other => Err(D::Error::custom(format!("expected a string or a date, found {other}"))),
    }
}

fn some_text_or_date<'de, D: Deserializer<'de>>(from: D) -> Result<Option<String>, D::Error> {
    text_or_date(from).map(Some)
}

fn is_zero(count: &usize) -> bool {
    *count == 0
}

impl Known {
    /// Whether it is about this version of its peer.
    pub fn is_for(&self, version: &str) -> bool {
        versions::contains(&self.version, version)
    }

    /// Whether the fault is severe in each of its cases.
    pub fn is_severe(&self) -> bool {
        self.severe || can_end_peer(self.class)
    }

    /// Whether the peer only [shares](shared) the fault of a library that it wraps.
    pub fn is_of_library(&self) -> bool {
        self.why.contains(shared::OF_LIBRARY)
    }

    /// Whether the proof stays private, because it would be an exploit that the maintainers do not know.
    pub fn withholds_proof(&self) -> bool {
        self.proof.is_none() && self.severe && self.reported == "never"
    }

    /// Whether it covers this class. Bytes that exhaust a peer cost it time or memory, depending on the machine. So
    /// the same fault may show as either, as a late answer, or as a broker that the system ended.
    fn is_of(&self, class: Option<Class>) -> bool {
        let also = match self.class {
            Class::Hang => [Class::Memory, Class::NoAnswer],
            Class::Memory => [Class::Hang, Class::Crash],
            same => [same, same],
        };
        class.is_some_and(|class| class == self.class || also.contains(&class))
    }

    /// Whether its cause matches everything that went wrong.
    fn has_cause_of(&self, sentences: &[Sentence]) -> bool {
        self.cause.is_empty()
            || sentences.iter().all(|sentence| self.cause.iter().any(|pattern| sentence.matches(pattern)))
    }

    /// Whether an outcome of one of its cases shows this fault.
    fn explains(&self, outcome: &Outcome) -> bool {
        // If the fault shows as time instead of memory or the reverse, the outcome says nothing about the cause.
        let is_other_resource = outcome.class != Some(self.class) && outcome.class != Some(Class::Crash);
        let has_symptom = || self.cause.iter().any(|pattern| cause::matches_symptom(pattern, outcome));
        self.is_of(outcome.class) && (is_other_resource || has_symptom() || self.has_cause_of(&sentences(outcome)))
    }

    /// Whether it is a race that has struck this outcome, in whichever case. Two severe faults may have the same words,
    /// and so may two losses of data.
    fn is_race_in(&self, outcome: &Outcome) -> bool {
        let is_race = self.varies && !self.cause.is_empty() && !self.severe && !is_severe(outcome);
        let is_chance = outcome.is_unsteady() && !outcome.keeps_harming_data();
        is_race && outcome.class == Some(self.class) && is_chance && self.explains(outcome)
    }

    fn excuse(&self, outcome: &mut Outcome) {
        outcome.verdict = Verdict::Known;
        (outcome.known, outcome.declared) = (Some(self.why.clone()), self.declared.clone());
        let seen = outcome.detail.take().unwrap_or_default();
        outcome.detail = Some(if seen.is_empty() { self.why.clone() } else { format!("{} ({seen})", self.why) });
    }

    /// Marks the outcomes of its listed checks. A part of a run may lack what leads to the fault.
    fn mark_listed(&self, outcomes: Vec<&mut Outcome>, is_whole: bool) {
        // A codec may fail only one operation of a case.
        let not_passed = HashSet::<String>::from_iter(
            outcomes.iter().filter(|one| !listed::passes(one)).map(|one| one.case.clone()),
        );
        for outcome in outcomes {
            match outcome.verdict {
                Verdict::Fail if self.explains(outcome) => self.excuse(outcome),
                Verdict::Differs if self.declared.is_some() && self.explains(outcome) => {
                    (outcome.known, outcome.declared) = (Some(self.why.clone()), self.declared.clone());
                }
                _ if is_whole && !not_passed.contains(&outcome.case) => {
                    (outcome.verdict, outcome.known) = (Verdict::UnexpectedPass, Some(self.why.clone()));
                    let advice = "`report causes REPORT --write-known` removes it";
                    outcome.detail = Some(format!("{} lists this check, and {advice}: {}", listed::FILE, self.why));
                }
                _ => {}
            }
        }
    }

    /// Whether the cause alone limits what it excuses: it names symptoms, or the number of outcomes depends on the machine.
    fn is_uncounted(&self) -> bool {
        let has_count = self.count > 0 || self.count_all.is_some();
        let is_typed = self.cause.iter().all(|pattern| cause::names_symptom(pattern));
        !has_count && !self.cause.is_empty() && (is_typed || self.varies || self.class.severity() == 1)
    }

    /// The number of outcomes that a run of the default cases must show.
    fn default_count(&self) -> usize {
        if self.is_uncounted() { 1 } else { self.count }
    }

    /// Checks the entry against the existing case ids, and returns its errors. A mistyped entry would excuse nothing, or
    /// too much.
    pub fn lint<'c>(&self, ids: impl Iterator<Item = &'c str> + Clone) -> Vec<String> {
        let mut wrong = Vec::new();
        let is_of_cases = self.interop.is_empty();
        if self.is_listed {
            wrong.extend(self.lint_listed(ids.clone()));
        } else if self.cases.is_empty() && is_of_cases {
            wrong.push("cases is empty".to_owned());
        }
        for pattern in self.cases.iter().filter(|_| !self.is_listed) {
            match Globs::new(std::slice::from_ref(pattern)) {
                Err(error) => wrong.push(format!("cases: {error:#}")),
                // An entry with only `count_all` refers to cases that are not loaded.
                Ok(globs) if self.default_count() > 0 && !ids.clone().any(|id| globs.matches(id)) => {
                    wrong.push(format!("cases: no case has an id like {pattern:?}: `kafka-conform list` shows all"));
                }
                Ok(_) => {}
            }
        }
        let is_private = self.reported == "never" && self.is_severe();
        wrong.extend(self.cause.iter().filter_map(|pattern| cause::lint(pattern, is_private)));
        if self.default_count().max(self.count_all.unwrap_or_default()) == 0 && is_of_cases && !self.is_listed {
            wrong.push("count is 0: an entry stands for at least one outcome".to_owned());
        }
        if self.proof.as_ref().is_some_and(|proof| proof.run.is_empty() || proof.shows.is_empty()) {
            wrong.push(
                "proof is not filled in: `run`, the command that shows the fault, and `shows`, what it prints"
                    .to_owned(),
            );
        }
        let digits = |text: &str, count| text.len() == count && text.bytes().all(|byte| byte.is_ascii_digit());
        let date = |text: &str| {
            let parts: Vec<&str> = text.split('-').collect();
            matches!(parts[..], [year, month, day] if digits(year, 4) && digits(month, 2) && digits(day, 2))
        };
        let link = |text: &str| text.starts_with("https://") || text.starts_with("http://");
        if self.reported != "never" && !date(&self.reported) && !link(&self.reported) {
            let due = "never, a date such as 2026-01-31, or a link";
            wrong.push(format!("reported is {:?}, and should be {due}", self.reported));
        }
        if self.declared.as_ref().is_some_and(|declared| !date(declared) || self.why.trim().is_empty()) {
            wrong.push("declared needs a date such as 2026-01-31, and a reason in `why`".to_owned());
        }
        wrong
    }

    fn lint_listed<'c>(&self, ids: impl Iterator<Item = &'c str>) -> Option<String> {
        if self.varies || self.is_severe() {
            return Some("a race, a crash and a severe fault need `cases`".to_owned());
        }
        if self.cases.is_empty() && self.interop.is_empty() {
            return Some(format!(
                "{} has no check of it: `report causes REPORT --write-known` adds them",
                listed::FILE
            ));
        }
        let mut unknown = HashSet::<&str>::from_iter(self.cases.iter().map(String::as_str));
        ids.for_each(|id| _ = unknown.remove(id));
        unknown.into_iter().min().map(|id| format!("{} has {id}, which is no check", listed::FILE))
    }
}

/// Returns the known deviation of `peer` that explains why an `interop` scenario with `other` failed with `what`.
pub fn known_failure(peer: &PeerVersion, other: &str, scenario: &str, what: &str) -> Option<String> {
    listed_for(peer, other, scenario, |entry| entry.has_cause_of(&[Sentence::of_text(what)]))
}

/// Returns the first known deviation of `peer` that lists an `interop` scenario with `other`, whatever its cause. To
/// excuse a failure, use [`known_failure`].
pub fn known_of(peer: &PeerVersion, other: &str, scenario: &str) -> Option<String> {
    listed_for(peer, other, scenario, |_| true)
}

fn listed_for(peer: &PeerVersion, other: &str, scenario: &str, fits: impl Fn(&Known) -> bool) -> Option<String> {
    let met = format!("{other}/{scenario}");
    let is_it = |entry: &&Known| {
        // What a client does wrong with a broker, it does wrong with a cluster of it.
        let is_met = |globs: Globs| globs.matches(&met) || globs.matches(&met.replace("-cluster@", "@"));
        entry.is_for(&peer.version) && Globs::new(&entry.interop).is_ok_and(is_met) && fits(entry)
    };
    peer.manifest.known.iter().find(is_it).map(|entry| format!("{}: {}", peer.manifest.name, entry.why))
}

/// A command that shows a fault without this suite.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Proof {
    /// The command, in the peer's folder; `{dir}`, `{build}` and `{version}` are filled in.
    pub run: Vec<String>,
    /// Its output if the fault is present.
    pub shows: String,
}

/// Marks listed deviations: `known` in place of `fail`, and `unexpected-pass` if one did not occur. Failures
/// with another cause, or beyond the listed count, stay `fail`. Call it before [`withhold`], which removes the cause.
pub fn mark_known(results: &mut Results, name: &str, known: &[Known], whole: bool) {
    mark_entries(results, name, known, &|_| whole);
}

/// Like [`mark_known`]. `is_whole` says whether the run has all default cases of an entry.
pub fn mark_entries(results: &mut Results, name: &str, known: &[Known], is_whole: &dyn Fn(&Known) -> bool) {
    mark_listed_cases(results, name, known, is_whole);
    for outcome in results.outcomes.iter_mut().filter(|outcome| outcome.verdict == Verdict::Fail) {
        let (own, version) = crate::pattern::name_and_version(&outcome.peer);
        if let Some(race) = known.iter().find(|entry| own == name && entry.is_for(version) && entry.is_race_in(outcome))
        {
            race.excuse(outcome);
        }
    }
}

fn mark_listed_cases(results: &mut Results, name: &str, known: &[Known], is_whole: &dyn Fn(&Known) -> bool) {
    let peers = results.outcomes.iter().filter_map(|outcome| outcome.peer.strip_prefix(name)?.strip_prefix('@'));
    let versions: Vec<String> = std::collections::BTreeSet::from_iter(peers).into_iter().map(str::to_owned).collect();
    let pairs = known.iter().flat_map(|entry| versions.iter().map(move |version| (entry, version)));
    for (entry, version) in pairs.filter(|(entry, version)| entry.is_for(version)) {
        let peer = format!("{name}@{version}");
        let Ok(globs) = Globs::new(&entry.cases) else { continue };
        let whole = is_whole(entry);
        if entry.is_listed {
            let listed =
                results.outcomes.iter_mut().filter(|outcome| outcome.peer == peer && globs.matches(&outcome.case));
            entry.mark_listed(listed.collect(), whole);
            continue;
        }
        let count = if whole { entry.default_count() } else { entry.count_all.unwrap_or(entry.count) };
        let (mut selected, mut shown, mut doubtful) = (0, 0, 0);
        let (mut beyond_count, mut shows_in_session) = (0, false);
        let is_listed = |outcome: &&mut Outcome| outcome.peer == peer && globs.matches(&outcome.case);
        let mut listed = Vec::from_iter(results.outcomes.iter_mut().filter(is_listed));
        // At `--level should`, the lesser deviations must not use up a count that stands for the others.
        listed.sort_by_key(|outcome| outcome.level);
        for outcome in listed {
            selected += 1;
            doubtful += usize::from(matches!(outcome.verdict, Verdict::Flaky | Verdict::NotRun));
            // An owner may also declare a deviation that does not fail at this run's level.
            if outcome.verdict == Verdict::Differs && entry.declared.is_some() && entry.explains(outcome) {
                (outcome.known, outcome.declared) = (Some(entry.why.clone()), entry.declared.clone());
                doubtful += 1;
            }
            // Only `count_all` includes the everyday messages, although a default run has them.
            let is_everyday = whole && outcome.role == Role::Codec && crate::api::is_everyday(&outcome.message);
            let (counted, most) = match entry.count_all.filter(|_| is_everyday) {
                Some(all) => (&mut beyond_count, all.saturating_sub(count)),
                None => (&mut shown, count),
            };
            if outcome.verdict == Verdict::Fail && (*counted < most || entry.is_uncounted()) && entry.explains(outcome)
            {
                entry.excuse(outcome);
                shows_in_session |= outcome.is_of_session();
                *counted += 1;
            }
        }
        // A flaky or skipped check does not prove that the fault is gone.
        let left = count.saturating_sub(shown + doubtful);
        // Crashes and timeouts also depend on the machine, and a client may escape its fault in one session by luck.
        let varies = entry.varies || entry.class.severity() == 1 && shown > 0 || shows_in_session;
        // A run of some cases, or of a peer that did not run, says nothing about those that are missing.
        if left == 0 || selected == 0 || !whole || varies {
            continue;
        }
        let passing = |outcome: &&mut Outcome| {
            outcome.peer == peer && globs.matches(&outcome.case) && outcome.verdict == Verdict::Pass
        };
        if let Some(outcome) = results.outcomes.iter_mut().find(passing) {
            outcome.verdict = Verdict::UnexpectedPass;
            outcome.known = Some(entry.why.clone());
            outcome.detail = Some(format!("{shown} of {count} listed deviations show: {}", entry.why));
        }
    }
}

/// How the detail of an outcome starts whose bytes were left out.
const WITHHELD: &str = "The report omits the bytes until the maintainers have them.";

/// Leaves out the bytes of severe faults, unless the peer's manifest says that they were reported. A fault is severe if it can
/// end the peer, or if its case or a known deviation says so.
pub fn withhold(results: &mut Results, manifest: &Manifest) {
    for outcome in &mut results.outcomes {
        if crate::pattern::name_and_version(&outcome.peer).0 == manifest.name {
            withhold_one(outcome, &manifest.known);
        }
    }
    withhold_in_reasons(results);
}

/// The reason why the suite gave up on a peer may name the case that ended it.
fn withhold_in_reasons(results: &mut Results) {
    for outcome in results.outcomes.iter().filter(|outcome| is_withheld(outcome)) {
        let reasons = results.peers.iter_mut().filter(|peer| peer.peer == outcome.peer).flat_map(|peer| &mut peer.why);
        reasons.for_each(|why| *why = why.replace(&outcome.case, "a case"));
    }
}

/// Like [`withhold`], for peers without a manifest, whose maintainers may not know of any fault.
pub fn withhold_all(results: &mut Results) {
    results.outcomes.iter_mut().for_each(|outcome| withhold_one(outcome, &[]));
    withhold_in_reasons(results);
}

/// Like [`withhold`], for the results of an earlier release that publish a breach. Such a release withheld only the other kinds.
pub fn withhold_breaches(results: &mut Results) -> anyhow::Result<()> {
    let is_public = |peer: &&Peer| !peer.certified || results.run.submitted.contains(&peer.in_role());
    let public = Vec::from_iter(results.peers.iter().filter(is_public).map(|peer| peer.peer.clone()));
    let breaches =
        Vec::from_iter(results.outcomes.iter_mut().filter(|one| is_breach(one) && public.contains(&one.peer)));
    let manifests = if breaches.is_empty() { Vec::new() } else { super::manifests(&[])? };
    for outcome in breaches {
        let name = crate::pattern::name_and_version(&outcome.peer).0;
        let manifest = manifests.iter().find(|manifest| manifest.name == name);
        withhold_one(outcome, manifest.map_or(&[], |manifest| &manifest.known));
    }
    withhold_in_reasons(results);
    Ok(())
}

/// Whether the bytes of an outcome may be an exploit, as far as its row shows. A known deviation may say so of others.
pub fn is_severe(outcome: &Outcome) -> bool {
    let can_end_it = outcome.severity == Some(1) || classes(outcome).into_iter().flatten().any(can_end_peer);
    can_end_it || is_withheld(outcome) || is_breach(outcome)
}

/// Whether an outcome may show a way past a login or an ACL, a leaked secret, or a client that trusts an impostor.
pub fn is_breach(outcome: &Outcome) -> bool {
    // A closed connection lets nobody in.
    let may_let_in = classes(outcome).into_iter().flatten().any(|class| class != Class::Closed);
    // Rows of every format have this sentence.
    let shows_secret = || outcome.detail.as_ref().is_some_and(|detail| detail.contains(Kind::SecretShown.sentence()));
    may_let_in && outcome.role != Role::Codec && (shows_secret() || severe::lists(&outcome.case))
}

/// The class that a public page may name. `error-hidden` beside the API of a login would tell the whole fault.
pub fn public_class(outcome: &Outcome) -> Option<Class> {
    outcome.class.filter(|class| can_end_peer(*class) || !is_withheld(outcome))
}

pub fn is_withheld(outcome: &Outcome) -> bool {
    outcome.detail.as_deref().is_some_and(|detail| detail.starts_with(WITHHELD))
}

/// A flaky outcome has the bytes of its first attempt.
fn classes(outcome: &Outcome) -> [Option<Class>; 2] {
    [outcome.class, outcome.first.as_ref().and_then(|first| first.class)]
}

fn withhold_one(outcome: &mut Outcome, known: &[Known]) {
    let (_, version) = crate::pattern::name_and_version(&outcome.peer);
    let lists = |entry: &&Known| {
        let matches = || Globs::new(&entry.cases).is_ok_and(|globs| globs.matches(&outcome.case));
        classes(outcome).iter().any(|class| entry.is_of(*class)) && entry.is_for(version) && matches()
    };
    let listed = || known.iter().filter(lists);
    let may_end_it = is_severe(outcome) || listed().any(|entry| entry.severe || entry.class.severity() == 1);
    // An entry of another class or cause may describe another fault.
    let is_reported = listed()
        .any(|entry| Some(entry.class) == outcome.class && entry.reported != "never" && entry.explains(outcome));
    if may_end_it && !is_reported {
        (outcome.sent, outcome.at, outcome.frames, outcome.story) = (None, None, Vec::new(), None);
        (outcome.given, outcome.want, outcome.got) = (None, None, None);
        outcome.first.iter_mut().for_each(|first| (first.got, first.detail) = (None, None));
        outcome.detail = Some(format!("{WITHHELD} `certify` with its case shows them."));
        outcome.unlike_kafka.clear();
        outcome.forget_symptom();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rows::{Frame, Run};
    use serde_json::json;

    #[test]
    fn everyday_messages_use_only_the_part_of_count_all_beyond_count() {
        let entry = json!([{ "cases": ["*"], "count": 1, "count_all": 2, "version": "1", "class": "lossy", "why": "Why.",
            "reported": "never" }]);
        let entries: Vec<Known> = serde_json::from_value(entry).unwrap();
        let verdicts = |messages: [&str; 2]| {
            let failure =
                |message: &str| Outcome { message: message.into(), ..outcome("c", Verdict::Fail, Some(Class::Lossy)) };
            let mut results =
                Results { run: Run::default(), peers: Vec::new(), outcomes: messages.map(failure).into() };
            mark_known(&mut results, "peer", &entries, true);
            results.outcomes[1].verdict
        };
        assert_eq!(verdicts(["FetchRequest", "MetadataRequest"]), Verdict::Known);
        assert_eq!(verdicts(["MetadataRequest", "MetadataRequest"]), Verdict::Fail);
        assert_eq!(verdicts(["FetchRequest", "FetchRequest"]), Verdict::Fail);
    }

    fn outcome(case: &str, verdict: Verdict, class: Option<Class>) -> Outcome {
        let row = json!({ "peer": "peer@1", "role": "codec", "message": "M", "api": "M", "version": 0, "case": case,
            "op": "decode", "level": "must", "verdict": verdict, "class": class, "severity": class.map(Class::severity),
            "sent": "00", "detail": "seen", "elapsed_ms": 0 });
        let frames = vec![Frame { connection: 0, sent: true, bytes: vec![0], note: String::new() }];
        Outcome { frames, ..serde_json::from_value(row).unwrap() }
    }

    fn results(outcomes: Vec<Outcome>) -> Results {
        let run = Run::default();
        Results { run, peers: Vec::new(), outcomes }
    }

    #[test]
    fn bytes_are_withheld_after_a_crash_that_did_not_recur() {
        let mut manifest = crate::peer::manifests(&[]).unwrap().into_iter().find(|one| one.name == "kadm").unwrap();
        let flaky = |class| {
            let first = outcome("client/x", Verdict::Fail, Some(class));
            Outcome { peer: "kadm@1".to_owned(), ..first.repeated(outcome("client/x", Verdict::Pass, None)) }
        };
        let mut results = results(vec![flaky(Class::Crash), flaky(Class::NoAnswer)]);
        withhold(&mut results, &manifest);
        let shown =
            |one: &Outcome| [one.sent.is_some(), !one.frames.is_empty(), one.first.as_ref().unwrap().detail.is_some()];
        assert_eq!(Vec::from_iter(results.outcomes.iter().map(shown)), [[false; 3], [true; 3]]);
        // A listed hang may show as a late answer.
        std::sync::Arc::get_mut(&mut manifest).unwrap().known = vec![known(&["client/x"], 1, "hang", "never")];
        withhold(&mut results, &manifest);
        assert_eq!(shown(&results.outcomes[1]), [false; 3]);
    }

    fn known(cases: &[&str], count: usize, class: &str, reported: &str) -> Known {
        let entry = json!({ "cases": cases, "count": count, "version": "1", "class": class, "why": "w", "reported": reported,
            "proof": { "run": [], "shows": "" } });
        serde_json::from_value(entry).unwrap()
    }

    fn verdicts(results: &Results) -> Vec<Verdict> {
        results.outcomes.iter().map(|outcome| outcome.verdict).collect()
    }

    #[test]
    fn listed_deviations_are_known_and_one_more_is_a_fail() {
        use Verdict::*;
        let fail = |case| outcome(case, Fail, Some(Class::WrongValue));
        let mut run = results(vec![fail("codec/a"), fail("codec/b"), fail("codec/c"), fail("other/d")]);
        mark_known(&mut run, "peer", &[known(&["codec/*"], 2, "wrong-value", "never")], true);
        assert_eq!(verdicts(&run), [Known, Known, Fail, Fail]);
    }

    #[test]
    fn a_listed_deviation_of_another_class_or_version_is_a_fail() {
        let mut run = results(vec![outcome("codec/a", Verdict::Fail, Some(Class::Crash))]);
        mark_known(&mut run, "peer", &[known(&["codec/a"], 1, "wrong-value", "never")], true);
        assert_eq!(verdicts(&run), [Verdict::Fail]);
        let mut other = results(vec![Outcome {
            peer: "peer@2".to_owned(),
            ..outcome("codec/a", Verdict::Fail, Some(Class::WrongValue))
        }]);
        mark_known(&mut other, "peer", &[known(&["codec/a"], 1, "wrong-value", "never")], true);
        assert_eq!(verdicts(&other), [Verdict::Fail]);
    }

    #[test]
    fn a_listed_deviation_that_does_not_show_is_an_unexpected_pass_in_a_whole_run_only() {
        use Verdict::*;
        let entry = [known(&["codec/*"], 2, "wrong-value", "never")];
        let outcomes = || vec![outcome("codec/a", Fail, Some(Class::WrongValue)), outcome("codec/b", Pass, None)];
        let mut whole = results(outcomes());
        mark_known(&mut whole, "peer", &entry, true);
        assert_eq!(verdicts(&whole), [Known, UnexpectedPass]);
        let mut part = results(outcomes());
        mark_known(&mut part, "peer", &entry, false);
        assert_eq!(verdicts(&part), [Known, Pass]);
    }

    #[test]
    fn a_listed_deviation_that_shows_now_and_then_is_no_unexpected_pass() {
        use Verdict::*;
        for doubtful in [Flaky, NotRun] {
            let mut run = results(vec![outcome("codec/a", doubtful, None), outcome("codec/b", Pass, None)]);
            mark_known(&mut run, "peer", &[known(&["codec/*"], 1, "wrong-value", "never")], true);
            assert_eq!(verdicts(&run), [doubtful, Pass]);
        }
    }

    #[test]
    fn what_exhausts_a_peer_may_show_as_either_class_and_less_often() {
        use Verdict::*;
        let entry = [known(&["codec/*"], 3, "memory", "never")];
        let outcomes = |first| vec![first, outcome("codec/b", Fail, Some(Class::Hang)), outcome("codec/c", Pass, None)];
        let mut run = results(outcomes(outcome("codec/a", Fail, Some(Class::Memory))));
        mark_known(&mut run, "peer", &entry, true);
        assert_eq!(verdicts(&run), [Known, Known, Pass]);
        let varying = super::Known { varies: true, ..known(&["codec/*"], 3, "wrong-value", "never") };
        let mut run = results(outcomes(outcome("codec/a", Fail, Some(Class::WrongValue))));
        mark_known(&mut run, "peer", std::slice::from_ref(&varying), true);
        assert_eq!(verdicts(&run), [Known, Fail, Pass]);
        let mut gone = results(vec![outcome("codec/a", Pass, None)]);
        mark_known(&mut gone, "peer", &[varying], true);
        assert_eq!(verdicts(&gone), [Pass]);
        let mut none = results(vec![outcome("codec/a", Pass, None)]);
        mark_known(&mut none, "peer", &entry, true);
        assert_eq!(verdicts(&none), [UnexpectedPass]);
        let mut other = results(outcomes(outcome("codec/a", Fail, Some(Class::WrongValue))));
        mark_known(&mut other, "peer", &entry, true);
        assert_eq!(verdicts(&other), [Fail, Known, Pass]);
    }

    fn caused(entry: Known, cause: &str) -> Known {
        Known { cause: vec![cause.to_owned()], ..entry }
    }

    fn failed(case: &str, class: Class, detail: &str) -> Outcome {
        Outcome { detail: Some(detail.to_owned()), ..outcome(case, Verdict::Fail, Some(class)) }
    }

    #[test]
    fn another_cause_is_a_fail_although_the_count_is_not_used_up() {
        let entry = [caused(known(&["codec/*"], 50, "wrong-value", "never"), "wrong value at Name")];
        let wrong = |case, path| failed(case, Class::WrongValue, &format!("wrong value at {path}"));
        for whole in [true, false] {
            let mut run = results(vec![wrong("codec/a", "Value"), wrong("codec/b", "Name")]);
            mark_known(&mut run, "peer", &entry, whole);
            assert_eq!(verdicts(&run), [Verdict::Fail, Verdict::Known]);
        }
    }

    #[test]
    fn an_entry_that_names_its_symptom_covers_new_cases_and_no_other_stall() {
        let entry = |cause| Known { proof: None, ..caused(known(&["codec/*"], 0, "no-answer", "never"), cause) };
        let lints = ["symptom: records-stall after Sync*", "symptom: *", "symptom: record-stall", "it stalls"];
        assert_eq!(lints.map(|cause| entry(cause).lint(["codec/a"].into_iter()).len()), [0, 1, 1, 1]);
        let stall = |api| {
            let symptom = json!({ "kind": "records-stall", "stall": { "stuck": true, "repeats": [], "after": api } });
            let about = serde_json::from_value(json!({ "api": "M", "version": 0, "symptom": symptom })).unwrap();
            Outcome { about, ..failed("codec/a", Class::NoAnswer, "it stalls") }
        };
        let mut run = results(["SyncGroup", "Fetch", "SyncGroup"].map(stall).into());
        mark_known(&mut run, "peer", &[entry(lints[0])], true);
        assert_eq!(verdicts(&run), [Verdict::Known, Verdict::Fail, Verdict::Known]);
    }

    #[test]
    fn a_known_race_is_excused_wherever_its_check_also_passes() {
        let verdict = |entry: &Known, class, detail, faults| {
            let about = json!({ "api": "M", "version": 0, "rate": { "faults": faults, "attempts": 3 } });
            let about = serde_json::from_value(about).unwrap();
            let mut run = results(vec![Outcome { about, ..failed("codec/elsewhere", class, detail) }]);
            mark_known(&mut run, "peer", std::slice::from_ref(entry), true);
            run.outcomes[0].verdict
        };
        let steady = caused(known(&["codec/a"], 1, "lossy", "never"), "it loses *");
        let race = Known { varies: true, ..steady.clone() };
        assert_eq!(verdict(&race, Class::Lossy, "it loses one", 1), Verdict::Known);
        for (entry, class, detail, faults) in [
            (race.clone(), Class::Lossy, "it loses one", 3),
            (race.clone(), Class::Lossy, "it invents one", 1),
            (steady, Class::Lossy, "it loses one", 1),
            (Known { cause: Vec::new(), ..race.clone() }, Class::Lossy, "it loses one", 1),
            (Known { severe: true, ..race.clone() }, Class::Lossy, "it loses one", 1),
            (Known { class: Class::Crash, ..race }, Class::Crash, "it loses its life", 1),
        ] {
            assert_eq!(verdict(&entry, class, detail, faults), Verdict::Fail, "{entry:?} {detail} {faults}");
        }
    }

    #[test]
    fn a_known_race_excuses_no_loss_that_recurs_outside_its_cases() {
        let entry = caused(known(&["client/produce/v9/session-a"], 0, "error-hidden", "never"), "it loses *");
        let race = [Known { varies: true, ..entry }];
        let loss = |(slug, faults)| {
            let about = json!({ "api": "M", "version": 0, "case_kind": "session", "rate": { "faults": faults, "attempts": 5 } });
            let row = failed(&format!("client/produce/v9/session-{slug}"), Class::ErrorHidden, "it loses one");
            Outcome { role: Role::Client, about: serde_json::from_value(about).unwrap(), ..row }
        };
        let mut run = results([("a", 2), ("b", 1), ("c", 2)].map(loss).into());
        mark_known(&mut run, "peer", &race, true);
        assert_eq!(verdicts(&run), [Verdict::Known, Verdict::Known, Verdict::Fail]);
    }

    #[test]
    fn a_breach_is_withheld_until_an_entry_says_that_it_was_reported() {
        let wrong_password = "broker/sasl-authenticate/v2/plain-with-wrong-password";
        let is_hidden = |role, case: &str, class, detail: &str, entries| {
            let mut run = results(vec![Outcome { role, ..failed(case, class, detail) }]);
            withhold(&mut run, &manifest(entries));
            run.outcomes[0].frames.is_empty()
        };
        let listed = |reported| vec![known(&[wrong_password], 1, "error-hidden", reported)];
        assert!(is_hidden(Role::Broker, wrong_password, Class::ErrorHidden, "", Vec::new()));
        assert!(is_hidden(Role::Broker, wrong_password, Class::ErrorHidden, "", listed("never")));
        assert!(!is_hidden(Role::Broker, wrong_password, Class::ErrorHidden, "", listed("2026-11-30")));
        assert!(!is_hidden(Role::Broker, wrong_password, Class::Closed, "", Vec::new()));
        assert!(!is_hidden(Role::Broker, "broker/sasl-authenticate/v2/plain", Class::WrongAnswer, "", Vec::new()));
        assert!(is_hidden(Role::Client, "client/api-versions/v3/tls-expired", Class::ErrorHidden, "", Vec::new()));
        let leak = "step 1 (Metadata version 1): the response contains a secret in plaintext";
        assert!(is_hidden(Role::Broker, "broker/metadata/v1/answered", Class::WrongValue, leak, Vec::new()));
    }

    #[test]
    fn a_lucky_session_is_no_unexpected_pass_while_another_has_the_fault() {
        use Verdict::*;
        let entry = [known(&["client/*"], 2, "lossy", "never")];
        let lucky = || outcome("client/fetch/v4/session-b", Pass, None);
        let origin = crate::rows::Origin::Session { work: "commit".into(), trouble: "closed".into() };
        let mut run =
            results(vec![Outcome { origin, ..failed("client/fetch/v4/session-a", Class::Lossy, "") }, lucky()]);
        mark_known(&mut run, "peer", &entry, true);
        assert_eq!(verdicts(&run), [Known, Pass]);
        let mut mended = results(vec![lucky()]);
        mark_known(&mut mended, "peer", &entry, true);
        assert_eq!(verdicts(&mended), [UnexpectedPass]);
    }

    #[test]
    fn a_sample_shows_that_an_entry_is_gone_only_if_it_has_all_its_cases() {
        let entries = ["codec/a", "codec/b"].map(|case| known(&[case], 1, "lossy", "never"));
        let mut run = results(["codec/a", "codec/b"].map(|case| outcome(case, Verdict::Pass, None)).into());
        mark_entries(&mut run, "peer", &entries, &|entry| entry.cases == ["codec/b"]);
        assert_eq!(verdicts(&run), [Verdict::Pass, Verdict::UnexpectedPass]);
    }

    #[test]
    fn a_count_goes_to_the_strictest_level_first() {
        let must = failed("codec/b", Class::Lossy, "");
        let mut run = results(vec![Outcome { level: crate::rows::Level::Should, ..must.clone() }, must]);
        mark_known(&mut run, "peer", &[known(&["codec/*"], 1, "lossy", "never")], true);
        assert_eq!(verdicts(&run), [Verdict::Fail, Verdict::Known]);
    }

    #[test]
    fn a_fault_that_depends_on_the_machine_needs_a_cause_but_no_count() {
        use Verdict::*;
        let entry = [caused(known(&["codec/*"], 0, "memory", "never"), "the codec allocates *")];
        assert_eq!(super::Known { proof: None, ..entry[0].clone() }.lint(["codec/a"].into_iter()), [""; 0]);
        let mut run = results(vec![
            failed("codec/a", Class::Memory, "the codec allocates 9 GB"),
            failed("codec/b", Class::Memory, "the codec allocates 8 GB"),
            failed("codec/c", Class::Hang, "no reply within 2000 ms"),
            failed("codec/d", Class::Crash, "the process ended: SIGSEGV"),
        ]);
        mark_known(&mut run, "peer", &entry, true);
        assert_eq!(verdicts(&run), [Known, Known, Known, Fail]);
        // A count that is given is still a limit.
        let mut run = results(vec![failed("codec/a", Class::Hang, ""), failed("codec/b", Class::Hang, "")]);
        mark_known(&mut run, "peer", &[super::Known { count: 1, ..entry[0].clone() }], true);
        assert_eq!(verdicts(&run), [Known, Fail]);
        let mut fixed = results(vec![outcome("codec/a", Pass, None)]);
        mark_known(&mut fixed, "peer", &entry, true);
        assert_eq!(verdicts(&fixed), [UnexpectedPass]);
    }

    #[test]
    fn each_listed_check_must_show_the_fault_in_a_whole_run() {
        use Verdict::{Fail, Known, Pass, UnexpectedPass};
        let entry = known(&["codec/a", "codec/b", "codec/c"], 0, "wrong-value", "never");
        let entry = super::Known { is_listed: true, ..entry };
        let entry = [caused(entry, "old")];
        for (whole, of_pass) in [(true, UnexpectedPass), (false, Pass)] {
            let mut run = results(vec![
                failed("codec/a", Class::WrongValue, "old"),
                outcome("codec/a", Pass, None),
                failed("codec/b", Class::WrongValue, "new"),
                outcome("codec/c", Pass, None),
                failed("codec/d", Class::WrongValue, "old"),
            ]);
            mark_known(&mut run, "peer", &entry, whole);
            assert_eq!(verdicts(&run), [Known, Pass, Fail, of_pass, Fail]);
        }
    }

    fn manifest(known: Vec<Known>) -> Manifest {
        let handshake = serde_json::from_value(json!({ "protocol": 1, "peer": "peer", "version": "1" })).unwrap();
        Manifest { known, ..Manifest::of_stranger(&handshake, Role::Codec) }
    }

    #[test]
    fn a_reported_crash_does_not_publish_the_bytes_of_another() {
        let manifest = manifest(vec![caused(known(&["codec/*"], 0, "crash", "2026-11-30"), "*SIGABRT")]);
        let mut run = results(vec![
            failed("codec/a", Class::Crash, "the process ended: SIGABRT"),
            failed("codec/b", Class::Crash, "the process ended: SIGSEGV"),
        ]);
        mark_known(&mut run, "peer", &manifest.known, true);
        withhold(&mut run, &manifest);
        let shown: Vec<_> = run.outcomes.iter().map(|outcome| (outcome.verdict, outcome.sent.is_some())).collect();
        assert_eq!(shown, [(Verdict::Known, true), (Verdict::Fail, false)]);
    }

    #[test]
    fn an_interop_entry_excuses_only_its_own_failure() {
        let entry = Known { interop: vec!["other@*/read".to_owned()], ..known(&[], 0, "wrong-value", "never") };
        let peer = |entry| PeerVersion { manifest: manifest(vec![entry]).into(), version: "1".to_owned() };
        let excuses = |peer: &PeerVersion, what| known_failure(peer, "other@2", "read", what).is_some();
        let (any, narrow) = (peer(entry.clone()), peer(caused(entry, "*unknown codec*")));
        assert!(known_of(&any, "other-cluster@2", "read").is_some() && known_of(&any, "other-one@2", "read").is_none());
        assert!(excuses(&narrow, "the operation failed: unknown codec 4") && !excuses(&narrow, "a record is missing"));
        assert!(excuses(&any, "a record is missing"));
    }

    #[test]
    fn bytes_of_severe_faults_are_withheld_until_they_are_reported() {
        let mut manifest = Manifest::of_stranger(
            &serde_json::from_value(json!({ "protocol": 1, "peer": "peer", "version": "1" })).unwrap(),
            Role::Codec,
        );
        let crash = || {
            results(vec![
                outcome("codec/a", Verdict::Fail, Some(Class::Crash)),
                outcome("codec/c", Verdict::Fail, Some(Class::Panic)),
                outcome("codec/b", Verdict::Fail, Some(Class::WrongValue)),
            ])
        };
        let sent = |results: &Results| {
            results
                .outcomes
                .iter()
                .map(|outcome| outcome.sent.is_some() || !outcome.frames.is_empty())
                .collect::<Vec<_>>()
        };
        let mut run = crash();
        withhold(&mut run, &manifest);
        assert_eq!(sent(&run), [false, false, true]);
        manifest.known = vec![known(&["codec/a"], 1, "crash", "never")];
        let mut run = crash();
        withhold(&mut run, &manifest);
        assert_eq!(sent(&run), [false, false, true]);
        manifest.known = vec![known(&["codec/a"], 1, "crash", "2026-11-30")];
        let mut run = crash();
        withhold(&mut run, &manifest);
        assert_eq!(sent(&run), [true, false, true]);
        // Another crash is another fault, whatever was reported about memory. A hang may show as an answer that comes late.
        manifest.known = vec![known(&["codec/*"], 1, "memory", "2026-11-30")];
        let mut run = crash();
        withhold(&mut run, &manifest);
        assert_eq!(sent(&run), [false, false, true]);
        manifest.known = vec![known(&["codec/a"], 1, "hang", "never")];
        let mut run = results(vec![outcome("codec/a", Verdict::Fail, Some(Class::NoAnswer))]);
        withhold(&mut run, &manifest);
        assert_eq!(sent(&run), [false]);
        manifest.known = vec![Known { severe: true, ..known(&["codec/b"], 1, "wrong-value", "never") }];
        let mut run = crash();
        withhold(&mut run, &manifest);
        assert_eq!(sent(&run), [false, false, false]);
    }
}
