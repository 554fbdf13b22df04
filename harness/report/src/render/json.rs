//! `matrix.json`: the verdicts of a run, for scripts.

use std::collections::BTreeMap;

use serde::Serialize;
use serde_json::json;

use crate::findings::Finding;
use crate::findings::bug_report::BugReport;
use crate::findings::{exchanges, shut_out};
use crate::summary::matrix::{Counts, Row};
use crate::summary::score::{self, Score};
use crate::summary::success::Success;
use crate::summary::{PeerSummary, Summary};
use crate::summary::{profiles, stages};
use crate::{names, words};
use base::case::bundled;
use base::peer::is_withheld;
use base::profile::{Edition, Stage, Standing};
use base::rows::{CaseInfo, Conformance, Peer, Role, Verdict};
use show::text;

/// A peer in the words of the first page.
#[derive(Serialize)]
struct Overview<'a> {
    title: &'a str,
    about: String,
    faults: usize,
    profiles: Vec<InProfile>,
}

#[derive(Serialize)]
struct InProfile {
    name: &'static str,
    edition: &'static str,
    result: &'static str,
    nearness: String,
    /// What is kept, and of how many.
    #[serde(skip_serializing_if = "Option::is_none")]
    count: Option<[usize; 2]>,
    #[serde(skip_serializing_if = "Option::is_none")]
    score: Option<Score>,
}

/// All that the screen says about a finding. A severe one that is withheld has only the first four keys.
#[derive(Serialize)]
struct Found<'a> {
    title: String,
    rule: Option<&'static str>,
    is_fault: bool,
    checks: usize,
    #[serde(flatten)]
    more: Option<More<'a>>,
}

#[derive(Serialize)]
struct More<'a> {
    kind: String,
    rule_text: Option<&'static str>,
    rule_free: Option<&'static str>,
    spec: Option<&'static str>,
    stage: Option<String>,
    harm: Option<String>,
    locks_out: Vec<serde_json::Value>,
    expected: Option<String>,
    story: Vec<exchanges::Line>,
    #[serde(skip_serializing_if = "Option::is_none")]
    cure: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    log: Vec<String>,
    case: &'a str,
    field: Option<serde_json::Value>,
    extent: Option<String>,
    repeat: Option<String>,
}

impl<'a> Found<'a> {
    fn of(row: &Row, finding: &Finding<'a>, cases: &BTreeMap<String, CaseInfo>) -> Found<'a> {
        let BugReport { title, rule, harm, lockouts, expected, evidence, cure, log, extent, repeat } =
            BugReport::of(row, finding, cases);
        let (one, stage) = (finding.one(), finding.stage());
        let more = More {
            kind: finding.label(),
            rule_text: rule.map(|rule| &*rule.says),
            rule_free: rule.and_then(|rule| rule.free.as_deref()),
            spec: rule.map(|rule| &*rule.place).or(stage.map(Stage::path)),
            stage: stage.map(Stage::name),
            harm,
            locks_out: lockouts.iter().map(|(task, clients)| json!({ "cannot": task, "clients": clients })).collect(),
            expected,
            story: evidence,
            cure,
            log,
            case: &one.case,
            field: one.wrong_field().map(|field| json!({ "path": field.path, "got": field.got, "want": field.want })),
            extent,
            repeat,
        };
        Found {
            title,
            rule: rule.map(|rule| &*rule.id),
            is_fault: finding.is_violation() || finding.is_missing(),
            checks: finding.outcomes.len(),
            more: (!is_withheld(one)).then_some(more),
        }
    }
}

/// The line of `--format json` for one finding.
pub(super) fn line(row: &Row, finding: &Finding, cases: &BTreeMap<String, CaseInfo>) -> serde_json::Value {
    #[derive(Serialize)]
    #[serde(tag = "type", rename = "finding")]
    struct Line<'a> {
        #[serde(flatten)]
        found: Found<'a>,
    }
    json!(Line { found: Found::of(row, finding, cases) })
}

impl<'a> Overview<'a> {
    fn of<'o>(row: &'a PeerSummary<'o>) -> Overview<'a> {
        let findings = &row.findings;
        let (title, about) = names::heading(&row.peer);
        let in_profile = |standing: &Standing<'o>| {
            let nearness = score::nearness(standing, findings);
            InProfile {
                name: &standing.profile.name,
                edition: standing.profile.edition,
                result: profiles::result(standing).1,
                nearness: nearness.map_or_else(str::to_owned, |score| {
                    format!("{} of {} {}", score.kept, score.all(), words::word(score.counts))
                }),
                count: nearness.ok().map(|score| [score.kept, score.all()]),
                score: nearness.ok(),
            }
        };
        let faults = findings.iter().filter(|finding| finding.is_violation()).count();
        Overview { title, about, faults, profiles: row.standings().iter().map(in_profile).collect() }
    }
}

impl Summary<'_> {
    /// The text of `matrix.json`: every peer with its verdict counts for each API and version.
    pub fn to_json(&self, cases: &BTreeMap<String, CaseInfo>) -> String {
        #[derive(Serialize)]
        struct Document<'a> {
            format: base::format::Format,
            suite: &'a str,
            started: Option<&'a str>,
            cases_sha256: &'a str,
            level: base::rows::Level,
            partial: bool,
            result: &'a Success,
            peers: Vec<Entry<'a>>,
            #[serde(skip_serializing_if = "Option::is_none")]
            coverage: Option<serde_json::Value>,
        }
        #[derive(Serialize)]
        struct Entry<'a> {
            #[serde(flatten)]
            peer: &'a Peer,
            result: &'a Success,
            verdict: String,
            findings: Vec<Found<'a>>,
            #[serde(skip_serializing_if = "Vec::is_empty")]
            stages: Vec<stages::Reached>,
            #[serde(skip_serializing_if = "<[_]>::is_empty")]
            unlike_kafka: &'a [crate::summary::unlike::Line<'a>],
            #[serde(skip_serializing_if = "Vec::is_empty")]
            clients_shut_out: Vec<shut_out::ShutOut>,
            #[serde(skip_serializing_if = "<[_]>::is_empty")]
            clients: &'a [crate::summary::clients::Forecast],
            #[serde(skip_serializing_if = "BTreeMap::is_empty")]
            profiles: BTreeMap<String, Conformance>,
            #[serde(skip_serializing_if = "std::ops::Not::not")]
            submitted: bool,
            #[serde(skip_serializing_if = "Option::is_none")]
            summary: Option<Overview<'a>>,
            apis: BTreeMap<&'a str, BTreeMap<i16, BTreeMap<Verdict, usize>>>,
        }
        fn entry<'r>(row: &'r PeerSummary, cases: &BTreeMap<String, CaseInfo>) -> Entry<'r> {
            let mut apis: BTreeMap<&str, BTreeMap<_, _>> = BTreeMap::new();
            for (&(api, version), outcomes) in &row.cells {
                let counts = Counts::of(outcomes.iter().copied());
                // Include zero counts, so that readers need not handle missing keys.
                let all = words::WORST_FIRST.iter().map(|&verdict| (verdict, counts.get(verdict))).collect();
                apis.entry(api).or_default().insert(version, all);
            }
            // Programs may read the keys of an earlier edition.
            let frozen = Edition::all().iter().filter(|edition| !edition.is_draft());
            let unclaimed = if row.run.profiles.is_empty() { profiles::unclaimed(row, frozen) } else { Vec::new() };
            let tried = row
                .claimed
                .iter()
                .flat_map(|claimed| &claimed.standings)
                .chain(&unclaimed)
                .filter(|one| one.was_tried());
            let named = |one: &Standing| (format!("{}@{}", one.profile.name, one.profile.edition), one.conformance());
            let findings = &row.findings;
            Entry {
                findings: findings.iter().map(|finding| Found::of(row, finding, cases)).collect(),
                stages: stages::of(row, findings),
                unlike_kafka: &row.unlike_kafka,
                profiles: tried.map(named).collect(),
                submitted: row.is_submitted(),
                summary: (!row.peer.certified || row.is_submitted()).then(|| Overview::of(row)),
                peer: &row.peer,
                result: &row.success,
                verdict: crate::summary::verdict::sentence(row),
                clients_shut_out: shut_out::of(row),
                clients: &row.forecasts,
                apis,
            }
        }
        let has_codecs = self.roles.iter().any(|table| table.role == Role::Codec);
        let document = Document {
            format: self.run.format,
            suite: &self.run.suite,
            started: self.run.started.as_deref(),
            cases_sha256: &self.run.cases_sha256,
            level: self.run.level,
            partial: self.run.partial,
            result: &self.success,
            peers: self.rows().map(|row| entry(row, cases)).collect(),
            coverage: serde_json::from_str(bundled::text(bundled::COVERAGE)).ok().filter(|_| has_codecs),
        };
        text::visible_json(&serde_json::to_string_pretty(&document).expect("counts are plain data")) + "\n"
    }
}
