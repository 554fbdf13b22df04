//! `junit.xml`, for CI systems. Each peer is a test suite. It has one test case for the passing checks of each API
//! version, and one for each finding.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quick_junit::{NonSuccessKind, Property, Report, TestCase, TestCaseStatus, TestSuite};

use crate::findings::Finding;
use crate::findings::basis;
use crate::findings::bug_report::BugReport;
use crate::summary::matrix::Counts;
use crate::summary::{PeerSummary, Summary};
use crate::words::{place, word};
use base::rows::{CaseInfo, Outcome, Verdict, kept};
use show::text::visible;

/// How many cases of a finding are named.
const NAMED: usize = 50;
/// The maximum displayed length of a piece of evidence, in bytes.
const EVIDENCE: usize = 4 << 10;

/// Renders `junit.xml`. `fail`, `unexpected-pass` and `harness-error` are failures. `known`, `adapter-gap`, `flaky` and
/// peers that did not run are skipped, with the reason. `differs` succeeds, with the evidence in its output. Checks
/// that were not judged are omitted. A failure that the baseline has too is skipped, and an incomplete run is an error.
pub fn render(summary: &Summary, cases: &BTreeMap<String, CaseInfo>) -> String {
    let mut report = Report::new("kafka-conform");
    report.add_test_suites(summary.rows().map(|row| suite(row, cases)));
    if let Some(why) = &summary.success.incomplete {
        let mut status = TestCaseStatus::non_success(NonSuccessKind::Error);
        status.set_type("incomplete").set_message(clean(why));
        let mut suite = TestSuite::new("run");
        let mut case = TestCase::new("the run is complete", status);
        case.set_classname("run");
        suite.add_test_case(case);
        report.add_test_suite(suite);
    }
    report.to_string().expect("quick-junit writes any report into memory")
}

fn suite(row: &PeerSummary, cases: &BTreeMap<String, CaseInfo>) -> TestSuite {
    let role = word(row.peer.role);
    let mut suite = TestSuite::new(format!("{role} {}", clean(&row.peer.peer)));
    suite.add_property(Property::new("role", &role));
    suite.add_property(Property::new("language", clean(&row.peer.language)));
    suite.add_property(Property::new("internal", row.peer.internal.to_string()));
    suite.add_property(Property::new("headline", &row.success.headline));
    let mut add = |name: String, status, said: Option<String>, took| {
        let mut case = TestCase::new(clean(&name), status);
        case.set_classname(clean(&row.peer.peer)).set_time(took);
        said.iter().for_each(|said| _ = case.set_system_out(clean(said)));
        suite.add_test_case(case);
    };
    if let Some(why) = if row.ran() { row.given_up() } else { Some(row.why()) } {
        // Without a test case the peer would look as if nothing were missing.
        let mut status = TestCaseStatus::skipped();
        status.set_message(format!("not run: {}", clean(why)));
        add("peer runs".to_owned(), status, None, Duration::ZERO);
    }
    if let Some(claimed) = &row.claimed {
        let status = match claimed.is_refuted() {
            true => TestCaseStatus::non_success(NonSuccessKind::Failure),
            false if claimed.why_incomplete().is_some() => TestCaseStatus::skipped(),
            false => TestCaseStatus::success(),
        };
        add(
            format!("profiles of edition {}", claimed.claim.edition.name),
            status,
            Some(claimed.summary()),
            Duration::ZERO,
        );
    }
    for ((api, version), outcomes) in &row.cells {
        let right = Counts::of(outcomes.iter().copied()).right();
        if right > 0 {
            let said = Some(format!("{right} checks pass"));
            add(format!("{api} v{version}"), TestCaseStatus::success(), said, elapsed(outcomes));
        }
    }
    for finding in &row.findings {
        let one = finding.one();
        let class = one.class.map_or_else(|| word(one.verdict), word);
        // The cause has no numbers, so the name is stable and CI can track the test across runs.
        let name = format!("{class}: {}", finding.cause);
        let evidence = evidence(finding, row, cases);
        let status = status(finding, &evidence);
        add(name, status, (one.verdict == Verdict::Differs).then_some(evidence), elapsed(&finding.outcomes));
    }
    suite.set_time(elapsed(&row.outcomes().collect::<Vec<_>>()));
    suite
}

fn status(finding: &Finding, evidence: &str) -> TestCaseStatus {
    let one = finding.one();
    let mut status = match one.verdict {
        verdict if finding.is_new() || verdict == Verdict::HarnessError && !finding.is_in_baseline() => {
            let mut status = TestCaseStatus::non_success(NonSuccessKind::Failure);
            status.set_type(one.class.map_or_else(|| word(one.verdict), word));
            status.set_description(clean(evidence));
            status
        }
        Verdict::Differs => return TestCaseStatus::success(),
        _ => TestCaseStatus::skipped(),
    };
    status.set_message(clean(&finding.sentence()));
    status
}

/// Describes a finding as the screen does. Then come the evidence of one outcome and the list of cases.
fn evidence(finding: &Finding, row: &PeerSummary, cases: &BTreeMap<String, CaseInfo>) -> String {
    let (outcome, report) = (finding.one(), BugReport::of(row, finding, cases));
    let mut lines = [vec![report.heading()], report.lines(), vec![String::new()]].concat();
    lines.push(format!("level: {}", word(outcome.level)));
    lines.extend(basis::of_outcome(outcome, cases.get(&outcome.case)).map(|basis| format!("basis: {basis}")));
    lines.extend(place(outcome).map(|place| format!("place: {place}")));
    let values = [("given", &outcome.given), ("want", &outcome.want), ("got", &outcome.got)];
    let values = values.into_iter().filter_map(|(name, value)| Some((name, value.as_ref()?.to_string())));
    for (name, text) in outcome.sent.iter().map(|sent| ("sent", sent.clone())).chain(values) {
        lines.push(format!("{name}: {}", kept(text, EVIDENCE)));
    }
    lines.push(format!("replay: {}", row.replay(outcome)));
    let cases: BTreeSet<&str> = finding.outcomes.iter().map(|outcome| outcome.case.as_str()).collect();
    lines.push(format!("{} cases:", cases.len()));
    lines.extend(cases.iter().take(NAMED).map(|case| format!("  {case}")));
    if cases.len() > NAMED {
        lines.push(format!("  and {} more", cases.len() - NAMED));
    }
    lines.join("\n")
}

/// XML cannot hold U+FFFE and U+FFFF in any form.
fn clean(text: &str) -> String {
    visible(text).replace(['\u{fffe}', '\u{ffff}'], "\u{fffd}")
}

fn elapsed(outcomes: &[&Outcome]) -> Duration {
    // An untrusted file may contain numbers that overflow the sum.
    outcomes
        .iter()
        .map(|outcome| Duration::from_millis(outcome.elapsed_ms))
        .fold(Duration::ZERO, Duration::saturating_add)
}
