//! The screen at the end of a run: the findings, what the run leaves open, and the verdict.

use std::collections::{BTreeMap, BTreeSet};

use super::{failure, table};
use crate::diff::Diff;
use crate::findings::bug_report::BugReport;
use crate::findings::shut_out;
use crate::findings::{self, Finding};
use crate::summary::cells::Cells;
use crate::summary::profiles::Claimed;
use crate::summary::score::{self, Keeping};
use crate::summary::stages::{self, Progress};
use crate::summary::success::State;
use crate::summary::verdict::{self, name};
use crate::summary::{PeerSummary, Summary};
use crate::summary::{areas, profiles, selection, unlike};
use base::profile::Standing;
use base::rows::{CaseInfo, Outcome, Results, Role, Verdict};
use show::text::{counted, visible_line};

/// How many new faults are told in full, across all peers.
const IN_FULL: usize = 5;
/// How many further findings of a single peer get a line.
const IN_A_LINE: usize = 5;
/// How many reasons for checks without a verdict are given.
const REASONS: usize = 3;

/// How much the screen says.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Depth {
    Brief,
    /// Each finding with its bytes, and what works.
    Details,
}

/// Formats the new faults, a line for some other findings, what the run leaves open, and the verdict. The last line is the
/// result of the run. A fault is new if it is neither a known deviation nor in the baseline, and if `since` lists it as new.
///
/// Colours are ANSI escapes. Print through `anstream`, which strips them when the output does not support them.
pub fn summary(results: &Results, cases: &BTreeMap<String, CaseInfo>, since: Option<&Diff>) -> String {
    let summary = Summary::of(results);
    let screen = Screen { summary: &summary, cases, since, depth: Depth::Brief };
    format!("{}{}result: {}\n", screen.text(results), last_line(&summary), summary.success)
}

/// All of the screen that comes before the paths of the report and [`last_line`].
pub fn body(results: &Results, summary: &Summary, cases: &BTreeMap<String, CaseInfo>, depth: Depth) -> String {
    let why = summary.success.incomplete.as_ref().map(|why| format!("incomplete: {why}\n")).unwrap_or_default();
    Screen { summary, cases, since: None, depth }.text(results) + &why
}

/// The verdict, with which each command that judges ends.
pub fn last_line(summary: &Summary) -> String {
    let colour = match summary.success.state {
        State::Passed => 1,
        State::Failed => 31,
        State::Incomplete => 33,
    };
    format!("\x1b[1;{colour}mverdict:\x1b[0m {}\n", verdict::of_run(summary))
}

/// The ids of the cases whose text [`summary`] shows.
pub fn shown_cases(results: &Results) -> Vec<&str> {
    let summary = Summary::of(results);
    let first = summary.rows().flat_map(|row| row.findings.iter().take(IN_FULL + 1));
    first.map(|finding| &*finding.one().case).collect()
}

struct Screen<'s, 'a> {
    summary: &'s Summary<'a>,
    cases: &'s BTreeMap<String, CaseInfo>,
    since: Option<&'s Diff>,
    depth: Depth,
}

impl Screen<'_, '_> {
    /// Paragraphs, each with an empty line after it.
    fn text(&self, results: &Results) -> String {
        let rows = Vec::from_iter(self.summary.rows().filter(|row| row.ran()));
        let has_table = rows.len() > 1
            || rows.iter().any(|row| !row.peer.certified && row.standings().iter().any(Standing::is_whole));
        let mut paragraphs = Vec::from_iter(has_table.then(|| table::of(self.summary)));
        let mut room = if self.depth == Depth::Details { usize::MAX } else { IN_FULL };
        let mut in_short = String::new();
        for row in &rows {
            let (told, others) = self.choose(row, &mut room);
            let whose = if rows.len() > 1 { format!("{}: ", name(row)) } else { String::new() };
            paragraphs.extend(
                (1..).zip(&told).map(|(number, finding)| self.in_full(row, finding, &format!("{number}. {whose}"))),
            );
            in_short += &match rows.len() {
                1 => in_lines(&others, told.len()),
                _ => worst_of(&others, &whose),
            };
        }
        paragraphs.push(in_short);
        paragraphs.extend(rows.iter().filter(|_| self.depth == Depth::Details).map(|row| what_works(row)));
        paragraphs.extend(rows.iter().map(|row| self.left_open(row, rows.len() > 1)));
        paragraphs.push(self.notes(results));
        paragraphs.extend(rows.iter().map(|row| stages_of(row)));
        let paragraphs = paragraphs.iter().map(|text| text.trim_matches('\n')).filter(|text| !text.is_empty());
        "\n".to_owned() + &String::from_iter(paragraphs.map(|text| format!("{text}\n\n")))
    }

    /// Divides the findings of a peer into those that are told in full, and the others.
    fn choose<'a>(&self, row: &PeerSummary<'a>, room: &mut usize) -> (Vec<Finding<'a>>, Vec<Finding<'a>>) {
        let is_new =
            |outcome: &&Outcome| outcome.is_new_failure() && self.since.is_none_or(|diff| diff.is_new(outcome));
        let mut has_error = false;
        row.findings.iter().cloned().partition(|finding| {
            // One error of the suite is enough to see that the run is broken.
            let is_error = finding.one().verdict == Verdict::HarnessError && !std::mem::replace(&mut has_error, true);
            let is_news = finding.is_missing() && self.since.is_none() || finding.outcomes.iter().any(is_new);
            let is_wanted = self.depth == Depth::Details || is_error || is_news;
            let fits = is_wanted && *room > 0;
            *room -= usize::from(fits);
            fits
        })
    }

    fn in_full(&self, row: &PeerSummary, finding: &Finding, start: &str) -> String {
        let one = finding.one();
        let bytes = || failure::text(one, self.cases.get(&one.case), &row.replay(one));
        let (heading, mut lines) = match one.class {
            _ if one.class.is_some() || finding.is_missing() => {
                let report = BugReport::of(row, finding, self.cases);
                let standing = if finding.is_new() { String::new() } else { format!(" ({})", finding.label()) };
                (report.heading() + &standing, report.lines())
            }
            _ if self.depth == Depth::Brief => {
                (finding.sentence(), vec![format!("Repeat: {}", visible_line(&row.replay(one)))])
            }
            _ => (finding.sentence(), Vec::new()),
        };
        if self.depth == Depth::Details && !finding.is_missing() {
            lines.extend(finding.advice().map(|advice| format!("For its users: {}", visible_line(&advice))));
            lines.extend(bytes().lines().map(str::to_owned));
        }
        paragraph(&format!("{start}{heading}"), &lines)
    }

    /// What keeps a peer from its profiles, or else the checks that did not run, and the clients that cannot use it.
    fn left_open(&self, row: &PeerSummary, is_one_of_many: bool) -> String {
        let most = if self.depth == Depth::Details { usize::MAX } else { REASONS };
        let incomplete = self.summary.success.incomplete.as_deref().unwrap_or_default();
        let mut text = String::new();
        if let Some(claimed) = &row.claimed {
            let missing = Vec::from_iter(row.findings.iter().filter_map(|finding| Some(finding.missing?.api)));
            let is_told =
                |gap: &String| gap.starts_with("it lacks ") && gap.split(' ').any(|word| missing.contains(&word));
            // After --fail-fast, nearly all checks are open.
            let gaps = claimed.standings.iter().filter(|_| !row.run.failed_fast).flat_map(|standing| {
                profiles::gaps(standing, &BTreeSet::new())
                    .into_iter()
                    .filter(|gap| !is_told(gap))
                    .take(most)
                    .map(|gap| (standing.profile.title(), gap))
            });
            text.extend(
                gaps.filter(|(_, gap)| !incomplete.contains(gap)).map(|(profile, gap)| format!("{profile}: {gap}\n")),
            );
            text.extend(untried_rules(row, claimed));
        } else if row.peer.certified && !row.run.failed_fast {
            text += &verdict::skipped_for(row, most);
        }
        let skipped = BTreeMap::from_iter(selection::skipped(row.run).iter().filter(|_| row.peer.role == Role::Broker));
        text.extend(skipped.iter().map(|(area, what)| format!("{area}: {what}\n")));
        if row.peer.certified && (self.depth == Depth::Details || row.run.profiles.is_empty()) {
            text.extend(shut_out::sentences(row).iter().take(most).map(|sentence| format!("{sentence}\n")));
        }
        let unlike_kafka = unlike::sentence(&row.unlike_kafka).filter(|_| !is_one_of_many);
        text.extend(unlike_kafka.map(|sentence| visible_line(&sentence) + "\n"));
        // The last lines give only one reason.
        let why = row.success.incomplete.as_ref().filter(|why| is_one_of_many && !incomplete.contains(*why));
        text.extend(why.map(|why| format!("{} is incomplete: {why}\n", name(row))));
        text + &row.limits()
    }

    /// The peers that did not run, and what the run as a whole leaves out.
    fn notes(&self, results: &Results) -> String {
        let absent = self.summary.rows().filter(|row| !row.ran());
        let absent = absent.map(|row| format!("{} did not run: {}", name(row), visible_line(row.why())));
        let interrupted = results
            .run
            .early_end()
            .filter(|_| !results.run.failed_fast)
            .map(|end| format!("The run {end}: the remaining cases were not judged."));
        let notes = absent.chain(crate::summary::void::excused(results)).chain(self.summary.unselected_messages());
        notes.chain(interrupted).map(|note| note + "\n").collect()
    }
}

/// A finding in full.
pub(super) fn paragraph(heading: &str, lines: &[String]) -> String {
    format!("\x1b[1m{heading}\x1b[0m\n{}", String::from_iter(lines.iter().map(|line| format!("   {line}\n"))))
}

/// `✓ connections   ✓ topics   ✗ log   · producers`
fn stages_of(row: &PeerSummary) -> String {
    let told = |stage: stages::Reached| match stage.result {
        Progress::Passed => format!("{} {}", paint(Verdict::Pass), stage.name),
        Progress::Failed => format!("{} {}", paint(Verdict::Fail), stage.name),
        Progress::Open => format!("· {}", stage.name),
    };
    Vec::from_iter(stages::of(row, &row.findings).into_iter().map(told)).join("   ")
}

/// A line for each of the next findings. After faults in full, lesser findings are only counted.
fn in_lines(findings: &[Finding], in_full: usize) -> String {
    let worthy = findings.iter().take_while(|finding| in_full == 0 || finding.is_new()).count();
    let listed = findings::listed(findings, worthy.min(IN_A_LINE));
    let line = |(number, finding): (usize, &&Finding)| match (finding.is_new(), finding.rule()) {
        (true, Some(rule)) => format!("{number}. {} (rule {}).\n", finding.title(), rule.id),
        _ => format!("{number}. {}\n", finding.sentence()),
    };
    let text = String::from_iter((in_full + 1..).zip(&listed).map(line));
    match findings.len() - listed.len() {
        0 => text,
        more => format!("{text}The report has {}, and --details prints all.\n", counted(more, "more finding")),
    }
}

/// The worst fault of one of many peers that is not told in full.
fn worst_of(findings: &[Finding], whose: &str) -> String {
    let faults = Vec::from_iter(findings.iter().filter(|finding| finding.is_fault()));
    let Some(worst) = faults.first() else { return String::new() };
    let more = if faults.len() > 1 { format!("; the report has {} more", faults.len() - 1) } else { String::new() };
    format!("{whose}{} ({}{more}).\n", worst.title(), worst.kind())
}

/// Names the rules that the score of a peer without faults counts as not shown.
fn untried_rules(row: &PeerSummary, claimed: &Claimed) -> Option<String> {
    let keepings = score::keepings(&Vec::from_iter(claimed.demanded()), &row.findings);
    let mut untried = Vec::from_iter(keepings.iter().filter(|(_, (keeping, _))| *keeping != Keeping::Kept));
    let is_all = untried.iter().all(|(_, (keeping, _))| *keeping == Keeping::Untried);
    untried.sort_by_key(|(id, _)| (id.len(), **id));
    let ids = Vec::from_iter(untried.iter().map(|(id, _)| **id)).join(", ");
    (is_all && !untried.is_empty())
        .then(|| format!("not shown, because they are about versions or options that it lacks: {ids}\n"))
}

/// A line such as `✗ librdkafka 2.16.0 (client): 2 faults in 206 checks, 9 APIs judged`, and then the result of each use.
fn what_works(row: &PeerSummary) -> String {
    let success = &row.success;
    let worst = success.shown(findings::worst(row, &row.findings));
    let mut text = format!("{} {}: {}\n", paint(worst), name(row), success.headline);
    let cells = Cells::of(row, success);
    text.extend(cells.compatibility().map(|told| format!("    With correct peers: {}\n", visible_line(&told))));
    text.extend(cells.robustness().map(|told| format!("    With invalid input: {told}\n")));
    for judged in areas::shown(row, success) {
        text += &format!("    {} {}: {}\n", paint(judged.worst), judged.area.name, judged.sentence());
    }
    text
}

/// A coloured bullet. The words after it say what it stands for.
fn paint(verdict: Verdict) -> String {
    let (code, bullet) = match verdict {
        Verdict::Pass | Verdict::Variant => (32, '✓'),
        Verdict::Fail | Verdict::UnexpectedPass | Verdict::HarnessError => (31, '✗'),
        Verdict::Known => (31, '•'),
        Verdict::Differs | Verdict::Flaky | Verdict::AdapterGap => (33, '•'),
        Verdict::Unsupported | Verdict::NotRun => (90, '○'),
    };
    format!("\x1b[{code}m{bullet}\x1b[0m")
}
