//! Finds the bugs behind a peer's deviations, from the evidence in their rows.
//!
//! The checks come in order, the simplest first. One that shows a [`Clue`] of an earlier finding is a consequence of it. Any
//! other starts a finding. A consequence adds no clues of its own, so two bugs do not merge through a check that meets both.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use super::way::{Broken, Way, expected_errors};
use crate::summary::state::is_judged;
use crate::words::deviates;
use base::pattern::matches;
use base::peer::is_severe;
use base::profile::{Edition, Rule};
use base::rows::{Class, Kind, Level, Op, Origin, Outcome, Race, Reason, Role, Verdict, without_amounts};
use cases::kebab;

/// A broker that breaks the framing in so many APIs has one fault there.
const FRAMING: usize = 5;
/// A fault in the cases of so many rules may have nothing to do with any of them.
const WIDESPREAD: usize = 3;
/// The invariants that compare a log with the offsets that Produce has returned.
const MISPLACED: [&str; 2] = ["end-behind", "inconsistent-offset"];
/// The anomalies of `stress` in which a consumer lacks records.
const MISSING: [&str; 3] = ["lost-write", "unseen-write", "poll-skip"];

/// The bundled codec cases with the plainest values.
const PLAINEST: &str = "{smallest,each-field}*";

/// What the checks of one bug have in common.
#[derive(Clone, PartialEq, Eq, Hash)]
enum Clue<'a> {
    /// The same known deviation, or the same words of the judge.
    Words(Verdict, Option<Class>, String),
    Broken(Broken<'a>),
    /// The response of this API is wrong in this way.
    Wrong(&'a str, Way<'a>),
    /// This API accepts a request that must get this error, or any.
    Accepts(&'a str, Option<i64>),
    /// Cases of this rule go wrong about this API.
    Subject(&'static str, &'a str),
    /// Cases of this rule go wrong in this way.
    Rule(&'static str, Way<'a>),
    /// The plain case passes, and fails in these settings.
    Settings(&'a [String]),
    Framing,
    /// The response of this API is wrong in this way while other requests run, whatever the case is about.
    Race(&'a str, Way<'a>),
    /// A codec has another layout for this version of a message.
    Layout(&'a str, i16),
    /// A codec fails this case in another direction too.
    Case(&'a str),
    /// A client is stuck after it has reported this error.
    StuckAfter(String),
    /// A client is stuck in this way in this work, although it has no trouble.
    StuckAnyway(&'a str, Kind),
    /// A client is stuck in the trouble of this rule and API. The text is the start of its error, if it has one.
    StuckIn(Option<&'static str>, &'a str, Option<String>),
}

/// What only the whole run shows.
struct Overview<'a> {
    has_broken_framing: bool,
    /// The APIs and the blank ways in which they fail whatever the request is.
    ordinary: HashSet<(&'a str, Way<'a>)>,
    /// The messages and versions whose plainest value a codec encodes so that nobody can read it.
    wrong_layouts: HashSet<(&'a str, i16)>,
}

/// Groups the deviations among a peer's outcomes. Each group starts with the check that shows its bug best.
pub(crate) fn bugs<'a>(outcomes: &[&'a Outcome]) -> Vec<Vec<&'a Outcome>> {
    let mut deviations = Vec::from_iter(outcomes.iter().copied().filter(|outcome| deviates(outcome.verdict)));
    let overview = Overview::of(outcomes, &deviations);
    deviations.sort_by_cached_key(|outcome| complexity(outcome, &overview));
    let mut bugs: Vec<Vec<&Outcome>> = Vec::new();
    let mut explained: HashMap<Clue, usize> = HashMap::new();
    for outcome in deviations {
        let shown = overview.clues(outcome);
        let bug = shown.iter().chain(&needs(outcome)).find_map(|clue| explained.get(clue)).copied();
        let bug = bug.unwrap_or(bugs.len());
        if bug == bugs.len() {
            bugs.push(Vec::new());
            explained.extend(same_case(outcome).map(|clue| (clue, bug)));
        }
        bugs[bug].push(outcome);
        if shows_directly(bugs[bug][0], outcome) {
            for clue in shown.into_iter().chain(implies(outcome)) {
                explained.entry(clue).and_modify(|first| *first = bug.min(*first)).or_insert(bug);
            }
        }
    }
    // A finding may have got the clue of a later one only after that had begun.
    for later in (0..bugs.len()).rev() {
        let first = overview.clues(bugs[later][0]).iter().filter_map(|clue| explained.get(clue)).min().copied();
        if let Some(first) = first.filter(|first| *first < later) {
            let consequences = std::mem::take(&mut bugs[later]);
            bugs[first].extend(consequences);
        }
    }
    bugs.retain(|bug| !bug.is_empty());
    // With `--level should`, a lesser deviation fails too. It must not lead a bug that breaks a `must`.
    let rank = |outcome: &&Outcome| (outcome.verdict != Verdict::Differs).then_some(outcome.level == Level::Must);
    bugs.iter_mut().for_each(|bug| bug.sort_by_key(|outcome| Reverse(rank(outcome))));
    bugs
}

/// Whether a check of a finding is about the same thing as its first one, and so is no mere consequence.
fn shows_directly(first: &Outcome, other: &Outcome) -> bool {
    let broken = Broken::of(first);
    let is_as_bad = first.verdict == other.verdict;
    is_as_bad && (rule_id(first) == rule_id(other) || broken.is_some() && broken == Broken::of(other))
}

impl<'a> Overview<'a> {
    fn of(outcomes: &[&'a Outcome], deviations: &[&'a Outcome]) -> Overview<'a> {
        let with_ways = || deviations.iter().copied().filter_map(|outcome| Some((outcome, Way::of(outcome)?)));
        let misframed = with_ways().filter(|(_, way)| way.is_of_framing()).map(|(outcome, _)| outcome.failed_api());
        let mut blanks: HashMap<_, Vec<&Outcome>> = HashMap::new();
        for (outcome, way) in with_ways().filter(|(_, way)| way.is_blank()) {
            blanks.entry((outcome.failed_api(), way)).or_default().push(outcome);
        }
        blanks.retain(|_, failed| {
            failed.iter().any(|one| one.blames_helper()) || !mostly_failing(failed, outcomes).is_empty()
        });
        let unreadable = deviations.iter().filter(|outcome| shows_wrong_layout(outcome));
        Overview {
            has_broken_framing: BTreeSet::from_iter(misframed).len() >= FRAMING,
            ordinary: blanks.into_keys().collect(),
            wrong_layouts: unreadable.map(|outcome| (&*outcome.message, outcome.version)).collect(),
        }
    }

    /// The most telling comes first.
    fn clues(&self, outcome: &'a Outcome) -> Vec<Clue<'a>> {
        // One fault may break a `must` in one case and a `should` in another.
        let verdict = if outcome.verdict == Verdict::Differs { Verdict::Fail } else { outcome.verdict };
        let words = |text| vec![Clue::Words(verdict, outcome.class, text)];
        if let Some(why) = &outcome.known {
            return vec![Clue::Words(verdict, None, why.clone())];
        }
        if outcome.class.is_some_and(|class| class.severity() == 1) {
            // Each check that was open shows the same end of the peer.
            let is_bystander = outcome.rate().is_some_and(|rate| rate.unconfirmed);
            return words(if is_bystander { outcome.clue_without_api() } else { outcome.clue() });
        }
        if verdict != Verdict::Fail {
            return words(outcome.clue());
        }
        let stall = outcome.symptom().and_then(|symptom| symptom.stall.as_ref());
        if let Some(way) = Way::of(outcome).filter(|_| !is_lenient_with_invalid_input(outcome)) {
            self.clues_of_response(outcome, way)
        } else if let Some(stall) = stall {
            let error = stall.error.as_deref();
            let start = error.and_then(|error| error.split(':').next()).map(without_amounts);
            let trouble = Clue::StuckIn(rule_id(outcome), &outcome.api, start);
            error.map(|error| Clue::StuckAfter(without_amounts(error))).into_iter().chain([trouble]).collect()
        } else if let Some(broken) = Broken::of(outcome) {
            vec![Clue::Broken(broken)]
        } else if self.has_wrong_layout(outcome) {
            [vec![Clue::Layout(&outcome.message, outcome.version)], words(outcome.clue())].concat()
        } else {
            words(outcome.clue())
        }
    }

    fn clues_of_response(&self, outcome: &'a Outcome, way: Way<'a>) -> Vec<Clue<'a>> {
        if self.has_broken_framing && way.is_of_framing() {
            return vec![Clue::Framing];
        }
        let api = outcome.failed_api();
        match outcome.race() {
            Some(Race::InParallel) => return vec![Clue::Race(api, way)],
            Some(Race::AtTimes) => return vec![Clue::Wrong(api, way)],
            None => {}
        }
        let mut clues = Vec::from_iter(Broken::of(outcome).map(Clue::Broken));
        let settings = settings(outcome);
        clues.extend((!settings.is_empty()).then_some(Clue::Settings(settings)));
        let rule = rule_id(outcome).filter(|_| !outcome.blames_helper() && !is_about_any_request(outcome));
        match (way, &expected_errors(outcome)[..]) {
            (Way::Accepts, []) => clues.push(Clue::Accepts(api, None)),
            (Way::Accepts, errors) => clues.extend(errors.iter().map(|error| Clue::Accepts(api, Some(*error)))),
            _ if way.is_blank() && rule.is_some() && !self.ordinary.contains(&(api, way)) => {}
            _ => clues.push(Clue::Wrong(api, way)),
        }
        let is_own_failure = outcome.broken_invariant().is_none() && (settings.is_empty() || way.is_blank());
        if let Some(rule) = rule.filter(|_| is_own_failure) {
            clues.push(Clue::Rule(rule, way));
            clues.extend(outcome.wrong_field().map(|_| Clue::Subject(rule, &outcome.api)));
        }
        clues
    }

    fn has_wrong_layout(&self, outcome: &Outcome) -> bool {
        self.wrong_layouts.contains(&(&*outcome.message, outcome.version)) && outcome.class != Some(Class::Panic)
    }
}

/// What else a check's fault explains.
fn implies(outcome: &Outcome) -> Vec<Clue<'_>> {
    let is_unconditional =
        outcome.symptom().is_some_and(|symptom| symptom.when.is_empty() && symptom.only_in.is_empty());
    match Way::of(outcome) {
        _ if outcome.known.is_some() || outcome.race().is_some() => Vec::new(),
        _ if session(outcome).is_some_and(|(_, trouble)| trouble.is_empty()) => Vec::from_iter(stuck_anyway(outcome)),
        Some(Way::Accepts) => vec![Clue::Accepts(outcome.failed_api(), None)],
        Some(Way::Value("BaseOffset")) if is_unconditional => {
            // A record that was acknowledged for another offset seems to be there twice.
            let names = MISPLACED.into_iter().chain(["duplicate"]);
            names.map(|name| Clue::Broken(Broken { name, place: None })).collect()
        }
        _ => Vec::new(),
    }
}

/// What else may explain a check. A fault that needs one setting explains a check that fails in that and further ones.
fn needs(outcome: &Outcome) -> Vec<Clue<'_>> {
    let single_settings = settings(outcome).chunks(1).filter(|_| may_be_consequence(outcome)).map(Clue::Settings);
    // Under load, a broker that misplaces records seems to lose them.
    let misses_records = Broken::of(outcome).is_some_and(|broken| MISSING.contains(&broken.name));
    let misplaced = MISPLACED.iter().filter(|_| outcome.is_of_load() && misses_records && may_be_consequence(outcome));
    single_settings
        .chain(same_case(outcome))
        .chain(stuck_anyway(outcome).filter(|_| may_be_consequence(outcome)))
        .chain(misplaced.map(|name| Clue::Broken(Broken { name, place: None })))
        .collect()
}

/// A client that is stuck without any trouble is stuck in each trouble of the same work.
fn stuck_anyway(outcome: &Outcome) -> Option<Clue<'_>> {
    let symptom = outcome.symptom().filter(|symptom| symptom.stall.is_some())?;
    Some(Clue::StuckAnyway(session(outcome)?.0, symptom.kind))
}

/// The work and the trouble of a generated session.
fn session(outcome: &Outcome) -> Option<(&str, &str)> {
    if let Origin::Session { work, trouble } = &outcome.origin { Some((work, trouble)) } else { None }
}

fn same_case(outcome: &Outcome) -> Option<Clue<'_>> {
    let is_wrong_value = matches!(outcome.class, Some(Class::WrongValue | Class::WrongBytes));
    (outcome.role == Role::Codec && is_wrong_value && may_be_consequence(outcome)).then_some(Clue::Case(&outcome.case))
}

/// A known deviation, a race and the end of a peer are findings of their own, whatever leads to them.
fn may_be_consequence(outcome: &Outcome) -> bool {
    outcome.known.is_none()
        && outcome.race().is_none()
        && matches!(outcome.verdict, Verdict::Fail | Verdict::Differs)
        && outcome.severity != Some(1)
}

/// Lower for a check that shows a fault more plainly.
fn complexity(outcome: &Outcome, overview: &Overview) -> impl Ord + use<> {
    let standing = (outcome.verdict == Verdict::Differs, outcome.in_baseline, outcome.invalid_input().is_some());
    // A fault that also shows in an ordinary case can be public.
    let circumstances = (is_severe(outcome), outcome.is_of_load(), outcome.blames_helper());
    let settings = settings(outcome).len();
    let in_settings = (settings > 0, settings > 0 && Broken::of(outcome).is_none(), settings);
    let has_trouble = session(outcome).is_some_and(|(_, trouble)| !trouble.is_empty());
    let conversation = (
        has_trouble,
        outcome.failed_step(),
        outcome.broken_invariant().is_some(),
        outcome.role != Role::Codec && !Edition::latest().is_essential(&outcome.case),
        outcome.failed_api() != outcome.api,
        Rule::of_its_case(outcome).map_or(usize::MAX, Rule::number),
    );
    let message = (
        overview.has_wrong_layout(outcome) && !shows_wrong_layout(outcome),
        outcome.role != Role::Broker && !is_about_its_place(outcome),
        outcome.op != Op::Encode,
        outcome.op == Op::Recode,
        // The formats 0 and 1 are the shortest, but few readers know them.
        outcome.message == "RecordBatch" && outcome.version < 2,
    );
    // A case with a longer name has a further condition, as `by-time-in-a-compressed-batch` has. Clients use the newest version.
    let rest = match outcome.role {
        Role::Codec => (size(outcome), 0),
        Role::Broker | Role::Client | Role::App => (slug(outcome).matches('-').count(), -i32::from(outcome.version)),
    };
    (standing, circumstances, in_settings, conversation, message, rest)
}

/// Whether a bug shows in the cases of many rules, so that the first of them says little about it.
pub(crate) fn is_widespread(bug: &[&Outcome]) -> bool {
    let plain = bug.iter().filter(|one| settings(one).is_empty() && one.verdict == bug[0].verdict);
    let cases = BTreeSet::from_iter(plain.map(|one| (rule_id(one), &one.api, slug(one))));
    let own = cases.iter().filter(|(rule, ..)| *rule == rule_id(bug[0])).count();
    BTreeSet::from_iter(cases.iter().map(|(rule, ..)| rule)).len() >= WIDESPREAD && 2 * own < cases.len()
}

/// The invariant that the first check of a bug breaks, or else that a third of its checks break.
pub(crate) fn broken<'a>(bug: &[&'a Outcome]) -> Option<Broken<'a>> {
    Broken::of(bug[0]).or_else(|| {
        let all = Vec::from_iter(bug.iter().copied().filter_map(Broken::of));
        let first = *all.first()?;
        (3 * all.iter().filter(|one| **one == first).count() >= bug.len()).then_some(first)
    })
}

/// The rule that a bug breaks.
pub(crate) fn rule(bug: &[&Outcome]) -> Option<&'static Rule> {
    let is_only_under_load = |rule: &&Rule| matches!(&rule.cases[..], [only] if only.starts_with("stress/"));
    let general = || match Way::of(bug[0]) {
        _ if bug[0].race() == Some(Race::InParallel) => None,
        Some(Way::Whole(kind)) => Rule::of_symptom(Role::Broker, kind),
        // No plain check can lead to such a rule.
        _ => Rule::of_invariant(broken(bug)?.name).filter(is_only_under_load),
    };
    (is_widespread(bug) || is_about_any_request(bug[0])).then(general).flatten().or_else(|| Rule::of_outcome(bug[0]))
}

/// The APIs and versions at which more than half of the judged checks with valid input are among `failed`.
pub(crate) fn mostly_failing<'a>(failed: &[&'a Outcome], all: &[&'a Outcome]) -> Vec<(&'a str, i16)> {
    let mut counts: BTreeMap<(&str, i16), usize> = BTreeMap::new();
    for outcome in failed.iter().filter(|one| one.invalid_input().is_none() && one.failed_api() == one.column().0) {
        *counts.entry(outcome.column()).or_default() += 1;
    }
    let judged = |column| {
        all.iter().filter(|one| one.column() == column && is_judged(one) && one.invalid_input().is_none()).count()
    };
    counts.into_iter().filter(|(column, count)| 2 * count > judged(*column)).map(|(column, _)| column).collect()
}

/// The settings without which the broker passes the case.
pub(crate) fn settings(outcome: &Outcome) -> &[String] {
    outcome.symptom().map_or(&[], |symptom| &symptom.only_in)
}

/// The size of an outcome's evidence, in bytes.
pub fn size(outcome: &Outcome) -> usize {
    let values = [&outcome.given, &outcome.want, &outcome.got].into_iter().flatten();
    outcome.sent.as_ref().map_or(0, String::len) + values.map(|value| value.to_string().len()).sum::<usize>()
}

fn rule_id(outcome: &Outcome) -> Option<&'static str> {
    Rule::of_its_case(outcome).map(|rule| &*rule.id)
}

fn slug(outcome: &Outcome) -> &str {
    outcome.case.rsplit('/').next().unwrap_or_default()
}

/// Whether its rule holds for each API, and so does not tie their faults together.
fn is_about_any_request(outcome: &Outcome) -> bool {
    Rule::of_its_case(outcome).is_some_and(|rule| rule.symptoms.contains(&Kind::NoResponse))
}

/// One parser serves all APIs, and a missing rejection always looks the same. So the input tells the cause.
fn is_lenient_with_invalid_input(outcome: &Outcome) -> bool {
    let expects_close = outcome.want.as_ref().is_some_and(|want| want == "closed");
    outcome.invalid_input().is_some() && (outcome.class == Some(Class::TooLenient) || expects_close)
}

fn shows_wrong_layout(outcome: &Outcome) -> bool {
    let is_plainest = outcome.listed().is_some_and(|id| matches(PLAINEST, id.name));
    let is_unreadable = outcome.op == Op::Encode && outcome.reason() == Some(Reason::MalformedOutput);
    outcome.verdict == Verdict::Fail && is_plainest && is_unreadable
}

/// Whether the case is named after the field in which the outcome deviates.
fn is_about_its_place(outcome: &Outcome) -> bool {
    let Some(at) = &outcome.at else { return false };
    let field = kebab(at.path.rsplit('.').next().and_then(|field| field.split('[').next()).unwrap_or_default());
    field.rsplit('-').next().is_some_and(|last| !last.is_empty() && slug(outcome).split('-').any(|word| word == last))
}
