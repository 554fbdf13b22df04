//! Findings as bug reports for a peer's maintainers: the impact, how to repeat it, and the proof of a known deviation.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use super::markdown::{code, text as escaped};
use super::{captures, evidence};
use crate::findings::basis;
use crate::findings::{self, Finding};
use crate::summary::{PeerSummary, Summary};
use crate::words::ranges;
use crate::words::{class_meaning, word};
use base::peer::{Known, Manifest, Proof, is_breach};
use base::rows::{CaseInfo, Class};
use show::text::{counted, visible, visible_line};

/// Renders each fault of a run as a Markdown section, worst first. If an unreported fault is severe, the
/// steps to reproduce it are for the maintainers only, and appear only if `told` is true.
pub fn render(summary: &Summary, cases: &BTreeMap<String, CaseInfo>, manifests: &[&Manifest], told: bool) -> String {
    let mut faults: Vec<(&PeerSummary, &Finding)> =
        summary.rows().flat_map(|row| row.findings.iter().map(move |finding| (row, finding))).collect();
    faults.retain(|(_, finding)| finding.is_fault() && !finding.is_missing());
    faults.sort_by_key(|(_, finding)| (severity(finding), Reverse(finding.outcomes.len())));
    let mut text = String::new();
    for (row, finding) in &faults {
        text += &section(row, finding, cases.get(&finding.one().case), manifests, told);
    }
    match &summary.success.incomplete {
        Some(why) => visible(&format!("{text}The run is incomplete, so faults may be missing: {}\n", escaped(why))),
        None if faults.is_empty() => "No peer breaks a rule that others rely on.\n".to_owned(),
        None => visible(&text),
    }
}

fn severity(finding: &Finding) -> u8 {
    finding.one().class.map_or(u8::MAX, Class::severity)
}

fn section(
    row: &PeerSummary,
    finding: &Finding,
    case: Option<&CaseInfo>,
    manifests: &[&Manifest],
    told: bool,
) -> String {
    let one = finding.one();
    let (name, version) = base::pattern::name_and_version(&row.peer.peer);
    let listed: Vec<&Known> = manifests
        .iter()
        .filter(|manifest| manifest.name == name)
        .flat_map(|manifest| &manifest.known)
        .filter(|entry| Some(&entry.why) == one.known.as_ref())
        .collect();
    let here = listed.iter().find(|entry| entry.is_for(version));
    let is_severe = finding.is_withheld() || here.is_some_and(|entry| entry.severe);
    let is_withheld = is_severe && !told && here.is_none_or(|entry| entry.reported == "never");
    // To say that a broker takes any password is to give the proof.
    let is_told_by_name = is_withheld && is_breach(one);
    // A title may quote the input.
    let plain = one.known.as_ref().or(one.detail.as_ref().filter(|_| is_severe));
    let what = if is_told_by_name { findings::SEVERE } else { &plain.cloned().unwrap_or_else(|| finding.title()) };
    let mut text =
        format!("## {} {} ({}): {}\n\n", escaped(name), escaped(version), word(row.peer.role), escaped(what));
    let mut line = |name: &str, value: String| _ = writeln!(text, "- {name}: {value}");
    if let Some(class) = one.class.filter(|_| !is_told_by_name) {
        line("Impact", format!("{} ({}, severity {})", class_meaning(class), word(class), class.severity()));
    }
    let mut apis: BTreeMap<&str, BTreeSet<i16>> = BTreeMap::new();
    for (api, version) in finding.outcomes.iter().map(|outcome| outcome.column()) {
        apis.entry(api).or_default().insert(version);
    }
    let apis =
        apis.into_iter().map(|(api, versions)| format!("{} {}", escaped(api), ranges(&Vec::from_iter(versions))));
    let apis = apis.collect::<Vec<_>>().join(", ");
    line("Affects", format!("{} in {apis}", counted(finding.outcomes.len(), "check")));
    let others: Vec<&str> = listed.iter().map(|entry| &*entry.version).filter(|other| *other != version).collect();
    if !others.is_empty() {
        line("Also in", escaped(&others.join(", ")));
    }
    line("Reported", here.map_or_else(|| "never".to_owned(), |entry| entry.reported.clone()));
    let basis = basis::of_outcome(one, case).filter(|_| !is_told_by_name);
    basis.into_iter().for_each(|basis| line("Basis", escaped(&basis)));
    if is_withheld {
        line("Proof", "withheld until the maintainers have it (SECURITY.md); `--private` adds it".to_owned());
        return text + "\n";
    }
    if let Some(rule) = one.broken_invariant() {
        line("Required", escaped(rule));
    } else if let Some(case) = case {
        line("Required", escaped(&format!("{} ({})", case.requires, case.cite.join("; "))));
    }
    line("Bytes", code(&row.replay(one)));
    if let Some(proof) = here.and_then(|entry| entry.proof.as_ref()) {
        line("Without this suite", proof_line(proof, name, version));
    }
    if let Some(stem) = captures::stem(one) {
        line("Capture", format!("`{stem}.pcap` in the report"));
    }
    if let Some(lines) = evidence::timeline(one) {
        text += "\nSteps, with each record as partition@offset:\n\n";
        text.extend(lines.into_iter().map(|step| format!("    {}\n", visible_line(step))));
    }
    text + "\n"
}

/// The command of a proof and what it prints. It has the paths of a checkout in which the peer is built.
pub fn proof_line(proof: &Proof, name: &str, version: &str) -> String {
    let fill = |word: &String| {
        word.replace("{dir}", &format!("adapters/{name}"))
            .replace("{build}", &format!("target/peers/{name}/{version}"))
            .replace("{version}", version)
    };
    format!("{} prints {}", code(&base::shell::join(proof.run.iter().map(fill))), code(&proof.shows))
}

#[cfg(test)]
mod tests {
    use super::*;
    use base::rows::Results;
    use base::rows::{Outcome, Run, Verdict};
    use serde_json::json;

    #[test]
    fn what_can_end_a_peer_is_shown_to_its_maintainers_first() {
        let outcome = |class: &str, detail: &str| -> Outcome {
            serde_json::from_value(
                json!({ "peer": "some@1", "role": "codec", "message": "FetchRequest", "api": "Fetch",
                "version": 4, "case": "codec/c", "op": "decode", "level": "must", "verdict": "fail", "class": class,
                "severity": null, "elapsed_ms": 0, "detail": detail }),
            )
            .unwrap()
        };
        let outcomes = vec![outcome("too-strict", "refuses a tag"), outcome("crash", "it died")];
        let results = Results { run: Run::default(), peers: Vec::new(), outcomes };
        assert!(results.outcomes.iter().all(|outcome| outcome.verdict == Verdict::Fail));
        let [public, private] = [false, true].map(|told| render(&Summary::of(&results), &BTreeMap::new(), &[], told));
        assert!(public.find("it died") < public.find("refuses a tag"), "{public}");
        assert_eq!((public.matches("kafka-conform certify").count(), public.matches("SECURITY.md").count()), (1, 1));
        assert_eq!(private.matches("kafka-conform certify").count(), 2);
    }
}
