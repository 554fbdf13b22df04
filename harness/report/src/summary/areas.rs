//! A broker's results by application area, for readers who evaluate the broker.

use std::collections::{BTreeMap, BTreeSet};

use super::matrix::{Counts, Row};
use super::selection;
use super::state::{Success, is_judged};
use crate::findings::{self, Finding};
use crate::words::sign;
use base::api::{self, Area, areas};
use base::case::input::Input;
use base::pattern::matches;
use base::profile::Edition;
use base::rows::{Outcome, Reason, Role, Verdict};
use show::text::visible_line;

/// A broker's results in one area.
pub struct Judged<'a> {
    /// The area.
    pub area: &'static Area,
    /// The verdict of the worst finding. Without findings, it is `pass` only if the essential cases pass.
    pub worst: Verdict,
    /// Whether each essential case was judged, whatever its verdict, and `--skip` left out no check.
    pub has_essentials: bool,
    /// The number of checks that pass.
    pub right: usize,
    /// The number of checks that could pass.
    pub all: usize,
    /// The APIs of the area that the broker does not advertise.
    pub missing: Vec<&'static str>,
    /// The most frequent reason why an essential case was not judged.
    pub not_run: &'a str,
    /// The findings, worst first.
    pub findings: Vec<Finding<'a>>,
    /// The broken areas that this one needs.
    pub broken_needs: Vec<&'static str>,
}

impl<'a> Judged<'a> {
    /// The symbol of the worst verdict.
    pub fn sign(&self) -> &'static str {
        sign(self.worst)
    }

    /// Whether a check violates a `must`, or a weaker level that the run made binding.
    pub fn is_broken(&self) -> bool {
        self.findings.iter().any(Finding::is_violation)
    }

    /// A summary such as `works`, `is broken in 3 of 40 checks` or `was judged in part: REASON`.
    pub fn sentence(&self) -> String {
        let why = visible_line(self.not_run);
        let told = match self.worst {
            Verdict::Pass => "works".to_owned(),
            Verdict::Unsupported => "is not available".to_owned(),
            Verdict::NotRun if self.right == 0 => return format!("was not judged: {why}"),
            Verdict::NotRun => return format!("was judged in part: {why}"),
            _ if self.is_broken() => format!("is broken in {} of {} checks", self.failing(), self.all),
            Verdict::Differs => {
                format!("differs in {} of {} checks without breaking a binding rule", self.all - self.right, self.all)
            }
            _ => format!("is in doubt in {} of {} checks", self.all - self.right, self.all),
        };
        let told = match self.is_broken() || self.has_essentials || self.worst == Verdict::Unsupported {
            true => told,
            false => format!("{told}, but was judged only in part: {why}"),
        };
        let told = match &self.broken_needs[..] {
            needs @ [_, ..] if !self.is_broken() && self.worst != Verdict::Unsupported => {
                format!("{told}; its users also need \"{}\"", needs.join("\" and \""))
            }
            _ => told,
        };
        if self.missing.is_empty() {
            told
        } else {
            format!("{told}; the broker does not advertise {}", self.missing.join(", "))
        }
    }

    fn failing(&self) -> usize {
        let counts = Counts::of(self.findings.iter().flat_map(|finding| &finding.outcomes).copied());
        counts.get(Verdict::Fail) + counts.get(Verdict::Known)
    }

    /// The summaries of the worst finding and of all declared ones.
    pub fn listed(&self) -> Vec<String> {
        findings::listed(&self.findings, 1).into_iter().map(Finding::public_sentence).collect()
    }

    /// The advice for the worst finding.
    pub fn advice(&self) -> Option<String> {
        self.findings.first()?.advice()
    }
}

/// The area that gets the credit or the blame. What a broker does with invalid input says nothing about most areas.
fn area_of(outcome: &Outcome) -> Option<&'static Area> {
    if outcome.invalid_input().is_some_and(|input| !Input::named(input).guards_area) {
        return None;
    }
    api::area_of(
        if outcome.blames_helper() || outcome.listed().is_none() { "" } else { &outcome.case },
        outcome.column().0,
    )
}

/// The areas in which the broker has at least one outcome.
pub fn of<'a>(row: &Row<'a>) -> Vec<Judged<'a>> {
    let mut by_area: BTreeMap<&str, Vec<&Outcome>> = BTreeMap::new();
    for (area, outcome) in row.outcomes().filter_map(|outcome| Some((area_of(outcome)?, outcome))) {
        by_area.entry(&area.name).or_default().push(outcome);
    }
    let mut hindered = BTreeSet::new();
    for outcome in row.outcomes().filter(|outcome| outcome.blames_helper()) {
        hindered.extend(api::area_of(&outcome.case, &outcome.api).map(|area| &*area.name));
    }
    for name in &hindered {
        by_area.entry(name).or_default();
    }
    let of_area = |area: &'static Area| {
        let outcomes = by_area.get(&*area.name)?;
        let is_tested = || outcomes.iter().any(|outcome| outcome.verdict != Verdict::Unsupported);
        (!area.optional || is_tested()).then(|| judged(area, outcomes))
    };
    let mut all: Vec<Judged> = areas().iter().filter_map(of_area).collect();
    let broken: Vec<&'static str> = all.iter().filter(|one| one.is_broken()).map(|one| &*one.area.name).collect();
    let skipped = selection::skipped(row.run);
    for one in &mut all {
        if hindered.contains(&*one.area.name) {
            one.not_run = "requests that prepare its cases failed";
        }
        if let Some(why) = skipped.get(&*one.area.name).filter(|_| one.has_essentials) {
            one.not_run = why;
            one.has_essentials = false;
            if one.worst == Verdict::Pass {
                one.worst = Verdict::NotRun;
            }
        }
        one.broken_needs =
            broken.iter().copied().filter(|name| one.area.needs.iter().any(|need| need == name)).collect();
    }
    all
}

/// Like [`of`], for display. No area works if the peer's run is incomplete, or if its load was too short for the profile that
/// tests it. A run of some profiles has only a part of each area, and shows none.
pub fn shown<'a>(row: &Row<'a>, success: &Success) -> Vec<Judged<'a>> {
    if row.peer.role != Role::Broker || !row.run.profiles.is_empty() {
        return Vec::new();
    }
    let of_load = api::area_of("broker/stress/v0/lost-write", brokers::stress::API).map(|area| &area.name);
    let is_short = Edition::latest().of_role(Role::Broker).any(|profile| profile.lacks_time(&row.peer));
    let says_too_much = |one: &Judged| is_short && Some(&one.area.name) == of_load && one.findings.is_empty();
    let show = |judged: Judged<'a>| match success.shown(judged.worst) {
        worst if worst == judged.worst => judged,
        worst => Judged { worst, not_run: "the run is incomplete", ..judged },
    };
    of(row).into_iter().filter(|one| !says_too_much(one)).map(show).collect()
}

fn judged<'a>(area: &'static Area, outcomes: &[&'a Outcome]) -> Judged<'a> {
    // `unsupported` alone does not prove that an API is missing: the suite may lack a listener for it.
    let is_missing =
        |api: &&str| outcomes.iter().any(|outcome| outcome.api == *api && outcome.reason() == Some(Reason::LacksApi));
    let missing: Vec<&str> = area.apis.iter().map(String::as_str).filter(is_missing).collect();
    let of_glob = |glob: &String| outcomes.iter().copied().filter(|outcome| matches(glob, &outcome.case)).collect();
    let mut unjudged: Vec<Vec<&Outcome>> = area.essential.iter().map(of_glob).collect();
    let has_essentials = unjudged.iter().all(|outcomes| outcomes.iter().copied().any(is_judged));
    unjudged.retain(|outcomes| Counts::of(outcomes.iter().copied()).right() == 0);
    let lacks_api = unjudged.iter().flatten().any(|outcome| missing.contains(&&*outcome.api));
    let findings = findings::among(outcomes.iter().copied().filter(|outcome| !outcome.lacks_precondition()));
    let worst = match findings.first() {
        Some(finding) => finding.one().verdict,
        None if unjudged.is_empty() => Verdict::Pass,
        None if lacks_api && unjudged.len() == area.essential.len() => Verdict::Unsupported,
        None => Verdict::NotRun,
    };
    let mut reasons: BTreeMap<(bool, &str), usize> = BTreeMap::new();
    for outcome in unjudged.into_iter().flatten() {
        *reasons
            .entry((outcome.verdict == Verdict::NotRun, outcome.detail.as_deref().unwrap_or_default()))
            .or_default() += 1;
    }
    // Some versions are always unsupported, so a reason for `not-run` says more.
    let not_run = reasons.into_iter().max_by_key(|&((not_run, _), times)| (not_run, times));
    let not_run = not_run.map_or("the run did not include all essential cases", |((_, why), _)| why);
    let counts = Counts::of(outcomes.iter().copied());
    Judged {
        area,
        worst,
        has_essentials,
        right: counts.right(),
        all: counts.claimed(),
        missing,
        not_run,
        findings,
        broken_needs: Vec::new(),
    }
}
