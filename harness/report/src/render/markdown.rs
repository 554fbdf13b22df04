//! `matrix.md`: the findings and the tables, for a repository page or a mail.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

use crate::NON_AFFILIATION;
use crate::findings::bug_report::BugReport;
use crate::findings::{basis, exchanges, shut_out};
use crate::summary::cells::Cells;
use crate::summary::matrix::Counts;
use crate::summary::success::Success;
use crate::summary::verdict;
use crate::summary::{PeerSummary, RoleSummary, Summary};
pub(crate) use crate::words::markdown_text as text;
use crate::words::ranges;
use crate::words::{deviates, plural, sign, word};
use base::case::input::Input;
use base::peer::is_withheld;
use base::rows::{CaseInfo, Outcome, Role, Verdict};
use show::text::visible_line;

/// The text of `matrix.md`.
pub fn render(summary: &Summary, cases: &BTreeMap<String, CaseInfo>) -> String {
    let mut page = String::new();
    let (ran, not_run) = summary.ran_and_not_run();
    let run = summary.run;
    let _ = write!(
        page,
        "# Kafka protocol conformance\n\n{}\n\n\
         Suite {}, cases {}, level {}. Peers: {ran} ran, {not_run} not run. Outcomes: {}.\n\n",
        text(&verdict::of_run(summary)),
        text(&run.suite),
        code(&run.cases_sha256),
        word(run.level),
        summary.counts().sentence()
    );
    let _ = write!(page, "**Result: {}**\n\n", text(&summary.success.to_string()));
    page += &crate::summary::ranking::markdown(summary);
    for row in summary.rows().filter(|row| row.ran()) {
        let headline = &row.success.headline;
        let _ = writeln!(page, "- {} ({}): {headline}", text(&row.peer.peer), word(row.peer.role));
        page.extend(shut_out::sentences(row).iter().map(|sentence| format!("  - {}\n", text(sentence))));
    }
    page.push('\n');
    page.extend(crate::summary::void::sentence(summary).map(|void| void + "\n\n"));
    page.extend(summary.unselected_messages().map(|note| text(&note) + "\n\n"));
    page.extend(run.early_end().map(|end| format!("**The run {end}: the remaining cases were not judged.**\n\n")));
    // One product's findings come before its tables.
    let findings = of_findings(summary, cases);
    let (early, late) = if ran == 1 { (&*findings, "") } else { ("", &*findings) };
    page += early;
    page += "\n## Results by API\n\n";
    let signs: Vec<_> =
        crate::words::WORST_FIRST.iter().map(|&verdict| format!("{} {}", sign(verdict), word(verdict))).collect();
    let _ = write!(
        page,
        "A cell shows its worst verdict and how many of the supported checks pass. The first tables show compatibility.\n\
         Symbols: {}.\n\n{NON_AFFILIATION}\n",
        signs.join(", ")
    );
    page += "\n<!-- summary -->\n";
    for role in &summary.roles {
        overview(&mut page, role);
    }
    page += "\n<!-- /summary -->\n";
    for role in &summary.roles {
        robustness(&mut page, role);
    }
    page += "\n<details><summary>By version</summary>\n\nThese tables count the checks of both aspects.\n";
    for role in &summary.roles {
        table(&mut page, role);
    }
    page += "\n</details>\n";
    page += &crate::summary::kip569::markdown(summary);
    page += &crate::summary::partitioners::markdown(summary);
    if summary.rows().any(|row| !row.ran()) {
        page += "\n## Not run\n\n";
        for row in summary.rows().filter(|row| !row.ran()) {
            let _ = writeln!(page, "- {} ({}): {}", text(&row.peer.peer), word(row.peer.role), text(row.why()));
        }
    }
    if summary.rows().any(|row| row.given_up().is_some()) {
        page += "\n## Incomplete\n\n";
        for (row, why) in summary.rows().filter_map(|row| Some((row, row.given_up()?))) {
            let _ = writeln!(page, "- {} ({}): {}", text(&row.peer.peer), word(row.peer.role), text(why));
        }
    }
    page + late
}

fn of_findings(summary: &Summary, cases: &BTreeMap<String, CaseInfo>) -> String {
    let deviating = summary.rows().filter(|row| row.outcomes().any(|outcome| deviates(outcome.verdict)));
    let text = String::from_iter(deviating.map(|row| of_peer(row, cases)));
    format!("\n## Findings\n{}", if text.is_empty() { "\nNone.\n" } else { &text })
}

/// Writes a table with one column per API, narrow enough for a README.
fn overview(page: &mut String, role: &RoleSummary) {
    let _ = write!(page, "\n| {} | language |", plural(role.role));
    let apis: Vec<&str> = role.apis().into_keys().collect();
    for api in &apis {
        let _ = write!(page, " {} |", text(api));
    }
    let _ = write!(page, "\n| --- | --- |{}\n", " --- |".repeat(apis.len()));
    for row in &role.rows {
        let _ = write!(page, "| {} | {} |", text(&row.peer.peer), text(&row.peer.language));
        for api in &apis {
            let _ = write!(page, " {} |", versions_cell(row, api));
        }
        page.push('\n');
    }
}

/// Writes a table with one column per kind of invalid input.
fn robustness(page: &mut String, role: &RoleSummary) {
    let rows = Vec::from_iter(role.rows.iter().map(|row| (row, Cells::of(row, &row.success).by_input)));
    let occurs = |input: &&Input| rows.iter().any(|(_, cells)| cells.contains_key(&*input.id));
    let inputs = Vec::from_iter(Input::all().iter().filter(occurs));
    if inputs.is_empty() {
        return;
    }
    let _ = write!(page, "\n| {}: robustness |", plural(role.role));
    page.extend(inputs.iter().map(|input| format!(" {} |", input.title)));
    let _ = write!(page, "\n| --- |{}\n", " --- |".repeat(inputs.len()));
    for (row, cells) in &rows {
        let _ = write!(page, "| {} |", text(&row.peer.peer));
        for input in &inputs {
            let cell = cells.get(&*input.id).map(|cell| format!("{} {}", cell.mark.word(), cell.extent));
            let _ = write!(page, " {} |", cell.unwrap_or_default().trim_end());
        }
        page.push('\n');
    }
}

fn table(page: &mut String, role: &RoleSummary) {
    let _ = write!(page, "\n### {} by version\n\n| peer | language |", plural(role.role));
    for (api, version) in &role.columns {
        let _ = write!(page, " {} v{version} |", text(api));
    }
    let _ = write!(page, "\n| --- | --- |{}\n", " --- |".repeat(role.columns.len()));
    for row in &role.rows {
        let success = &row.success;
        let internal = if row.peer.internal { " (internals)" } else { "" };
        let _ = write!(page, "| {}{internal} | {} |", text(&row.peer.peer), text(&row.peer.language));
        for column in &role.columns {
            let cell = match row.cells.get(column) {
                Some(outcomes) => cell(&Counts::of(outcomes.iter().copied()), success),
                None if row.ran() => String::new(),
                None => format!("{} not-run", sign(Verdict::NotRun)),
            };
            let _ = write!(page, " {cell} |");
        }
        page.push('\n');
    }
}

/// Formats a cell as `✗ fail 29/34`, `✓ 34/34` or `– unsupported`.
fn cell(counts: &Counts, success: &Success) -> String {
    match counts.worst().map(|worst| success.shown(worst)) {
        None => String::new(),
        Some(verdict @ Verdict::Unsupported) => format!("{} unsupported", sign(verdict)),
        Some(verdict) => {
            let is_all_right = counts.claimed() > 0 && verdict == Verdict::NotRun || verdict == Verdict::Pass;
            let word = if is_all_right { String::new() } else { word(verdict) + " " };
            format!("{} {word}{}/{}", sign(verdict), counts.right(), counts.claimed())
        }
    }
}

fn of_peer(row: &PeerSummary, cases: &BTreeMap<String, CaseInfo>) -> String {
    /// How many checks of a finding are named.
    const NAMED: usize = 10;
    let mut page = format!("\n### {} ({})\n", text(&row.peer.peer), word(row.peer.role));
    for (number, finding) in (1..).zip(&row.findings) {
        let (one, report) = (finding.one(), BugReport::of(row, finding, cases));
        let _ = writeln!(page, "\n**{number}. {}** ({})\n", text(&report.heading()), text(&finding.label()));
        let expected = report.expected.as_ref().map(|expected| format!("Expected: {expected}"));
        let basis = basis::of_outcome(one, cases.get(&one.case)).filter(|_| !is_withheld(one));
        let cure = report.cure.as_ref().map(|cure| format!("The usual cure: {cure}"));
        let sentences = report.harm.iter().chain(&expected).chain(&cure).chain(&report.extent).cloned();
        page.extend(
            sentences.chain(basis.map(|basis| format!("Basis: {basis}"))).map(|one| format!("- {}\n", text(&one))),
        );
        if let Some(case) = cases.get(&one.case).filter(|_| !is_withheld(one)) {
            let _ = writeln!(page, "- Source of its case: {}", text(&case.cite.join("; ")));
        }
        let public = BTreeSet::from_iter(finding.outcomes.iter().filter(|one| !is_withheld(one)).map(|one| &*one.case));
        if let Some(command) = &report.repeat {
            let named = Vec::from_iter(public.iter().take(NAMED).map(|case| code(case))).join(", ");
            let _ = writeln!(page, "- Checks: {named}{}", if public.len() > NAMED { ", and more" } else { "" });
            let _ = writeln!(page, "- Repeat: {}", code(command));
        }
        let lines = Vec::from_iter(exchanges::text(&report.evidence).iter().map(|line| text(line)));
        page.extend((!lines.is_empty()).then(|| format!("- Evidence:<br>{}\n", lines.join("<br>"))));
    }
    page
}

/// A code span that keeps the backticks of its text, which may be a quoted command.
pub fn code(raw: &str) -> String {
    let text = visible_line(raw);
    match text.split(|letter| letter != '`').map(str::len).max().unwrap_or_default() {
        0 => format!("`{text}`"),
        longest => {
            // Somebody may paste the fence too. To a shell, pairs of backticks are empty.
            let fence = "``".repeat(longest / 2 + 1);
            format!("{fence} {text} {fence}")
        }
    }
}

/// Formats a cell as `34/34 v0-4`. A second line has the count and versions of the worst verdict: `✗ 5 fail v3-4`.
fn versions_cell(row: &PeerSummary, api: &str) -> String {
    if !row.ran() {
        return format!("{} not run", sign(Verdict::NotRun));
    }
    let outcomes: Vec<&Outcome> =
        row.outcomes().filter(|outcome| outcome.column().0 == api && outcome.invalid_input().is_none()).collect();
    let counts = Counts::of(outcomes.iter().copied());
    let offered = crate::summary::cells::Offered::of(api, outcomes.iter().copied());
    let is_unspoken = |outcome: &Outcome| {
        outcome.role != Role::Codec && outcome.verdict == Verdict::Pass && !offered.is_spoken(outcome.column().1)
    };
    let versions = |keep: &dyn Fn(Verdict) -> bool| {
        let kept = outcomes.iter().filter(|outcome| keep(outcome.verdict) && !is_unspoken(outcome));
        let mut versions = Vec::from_iter(kept.map(|outcome| outcome.column().1));
        versions.sort_unstable();
        versions.dedup();
        ranges(&versions)
    };
    let Some(worst) = counts.worst() else { return String::new() };
    if worst == Verdict::Unsupported {
        return format!("{} {}", sign(worst), word(worst));
    }
    let claimed = versions(&|verdict| verdict != Verdict::Unsupported);
    let claimed = if claimed.is_empty() { claimed } else { format!(" v{claimed}") };
    let mut text = format!("{}/{}{claimed}", counts.right(), counts.claimed());
    if worst != Verdict::Pass {
        let here = versions(&|verdict| verdict == worst);
        text += &format!("<br>{} {} {} v{here}", sign(worst), counts.get(worst), word(worst));
    }
    text
}
