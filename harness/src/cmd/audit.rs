//! Checks somebody's bundle: its results and its certificate have to follow from its transcripts.
//!
//! The hash of a bundle shows only accidents, because anybody can compute it again. This check shows edits. It cannot show
//! that the transcripts come from the product that they name.

// What is checked in a bundle of this release, and in one of another release or with other cases:
//
// - The zip file: It has only the names of a bundle, its directory matches its files, and nothing follows it. The same
//   holds for another release.
// - Verdicts: Each equals that of its transcript. One whose transcript had a secret is not checked. From another
//   release: They may differ, and are then not checked. The bundle is refused if its transcripts refute its
//   certificate, or fail a run that it reports as passed.
// - The rest of `results.jsonl`: Details that the transcripts do not give are not checked. Neither are the marks of
//   `--known` and `--baseline`. Durations are not compared. The same holds for another release.
// - The certificate: Each value follows from the results. From another release: It lists no version that did not pass.
//   Counts, and the wording of faults, may differ, and are then not checked. One of a withdrawn edition is only tied to
//   its rows.
// - Pages: A bundle has none. Those that an earlier release has added are never read.

mod certificate;
mod rows;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use anyhow::{anyhow, bail, ensure};
use show::text::visible_line;

use super::{Exit, Failure, rejudge, saved_run};
use crate::catalogue::Catalogue;
use crate::codecs::judge::{is_asked, operations};
use base::profile::{Claim, tolerate_later_invariants};
use base::rows::{Op, Outcome, Results, Run, Verdict, word};
use base::stored::{editions::withdrawn_in, releases};
use report::ROWS;
use report::bundle::{self, Archive};

/// A bundle that has passed the check.
pub(super) struct Audit {
    /// The results as the bundle states them.
    pub stated: Results,
    /// The results that its transcripts give by today's rules. `None` for a bundle of another release that has no usable ones.
    pub judged: Option<Results>,
    /// Whether it was made by this release and with its cases, so that each verdict had to be the same.
    pub has_same_rules: bool,
    /// The case of each stated verdict that the transcripts do not confirm. Such a transcript had a secret, or its case has changed.
    pub unconfirmed: Vec<String>,
    /// Its `certificate.json`.
    pub certificate: Option<serde_json::Value>,
    /// The pages that an earlier release has added.
    pub ignored: Vec<String>,
    /// The files that could not be checked in full, by the reason.
    pub unchecked: BTreeMap<String, Vec<String>>,
    archive: Archive,
}

/// The error says why the bundle is refused.
pub(super) fn audit(file: &Path) -> Result<Audit, Failure> {
    let name = file.display();
    if file.is_dir()
        || file.is_file() && file.extension().is_some_and(|end| end == "jsonl") && !saved_run::is_bundle(file)
    {
        let remedy = "a report has no transcripts, so give the zip file that `certify --bundle FILE` writes";
        return Err(Failure::usage(format!("{name} is not a bundle: {remedy}")));
    }
    if !file.is_file() {
        return Err(Failure::usage(format!("there is no file {name}")));
    }
    let refused = |error: anyhow::Error| Failure {
        exit: Exit::Failed,
        error: anyhow!("{name}: {}", visible_line(&format!("{error:#}"))),
    };
    let archive = Archive::open(file).map_err(refused)?;
    let stated = match bundle::short_rows(&archive) {
        Err(error) if error.is::<bundle::Newer>() => return Err(Failure::usage(format!("{name}: {error}"))),
        read => read.map_err(refused)?,
    };
    if let Some(Err(why)) = stated.peers.first().and_then(|peer| Claim::of_run(&stated.run, peer.role))
        && withdrawn_in(&stated.run).is_none()
    {
        return Err(Failure::usage(format!("{name}: {}", visible_line(&why.to_string()))));
    }
    let ignored = bundle::pages(&archive).map_err(refused)?;
    let own_cases = super::selection::no_cases()?.sha256.clone();
    let has_same_rules = stated.run.cases_sha256 == own_cases && stated.run.suite == env!("CARGO_PKG_VERSION");
    let is_strict = has_same_rules || !stated.run.profiles.is_empty();
    let has_transcripts = releases::has_lasting_transcripts(&stated.run) && !stated.outcomes.is_empty();
    let judged = match judged_again(&stated, &archive, is_strict) {
        Ok(judged) => Some(judged),
        Err(error) if has_transcripts || !stated.run.profiles.is_empty() => {
            return Err(refused(error.context("its transcripts do not support its results")));
        }
        Err(_) => None,
    };
    let mut audit = Audit {
        stated,
        judged,
        has_same_rules,
        unconfirmed: Vec::new(),
        certificate: None,
        ignored,
        unchecked: BTreeMap::new(),
        archive,
    };
    audit.check().map_err(refused)?;
    Ok(audit)
}

fn judged_again(stated: &Results, archive: &Archive, is_strict: bool) -> anyhow::Result<Results> {
    let (cases, mut judged, mut notes) = rejudge::of_bundle(archive, &[], rejudge::Keep::Nothing)?;
    // A profile shows its own gaps, and does not need a case that an erratum has withdrawn since.
    notes.unjudged.retain(|_, _| stated.run.profiles.is_empty());
    notes.mark_incomplete(&mut judged);
    if is_strict {
        has_each_operation(&cases, &judged)?;
    }
    let peers = |results: &Results| Vec::from_iter(results.peers.iter().map(|peer| (peer.role, peer.peer.clone())));
    ensure!(peers(&judged) == peers(stated), "they are about another peer");
    let is_own =
        |outcome: &Outcome| judged.peers.iter().any(|peer| (peer.role, &peer.peer) == (outcome.role, &outcome.peer));
    ensure!(judged.outcomes.iter().all(is_own), "they are about several peers");
    // The rows may leave out what the load gives on the side.
    if let Some(Ok(claim)) = stated.peers.first().and_then(|peer| Claim::of_run(&stated.run, peer.role)) {
        let is_stated = |outcome: &Outcome| stated.outcomes.iter().any(|one| one.case == outcome.case);
        judged.outcomes.retain(|outcome| !claim.has_no_use_for(outcome) || is_stated(outcome));
    }
    judged.run.profiles.clone_from(&stated.run.profiles);
    judged.run.partial |= stated.run.partial;
    judged.run.claimed.clone_from(&stated.run.claimed);
    tolerate_later_invariants(&mut judged, &stated.run);
    if withdrawn_in(&stated.run).is_some() {
        tolerate_as_stated(&mut judged, stated);
    }
    Ok(judged)
}

/// Only its rows still say which invariants a withdrawn edition has tolerated.
fn tolerate_as_stated(judged: &mut Results, stated: &Results) {
    let failures = stated.outcomes.iter().filter(|one| one.verdict.without_known() == Verdict::Fail);
    let failed = BTreeSet::from_iter(failures.map(|one| &one.case));
    for outcome in judged.outcomes.iter_mut().filter(|one| one.verdict == Verdict::Fail) {
        if outcome.broken_must_invariant().is_some() && !failed.contains(&outcome.case) {
            outcome.verdict = Verdict::Differs;
        }
    }
}

/// A profile names cases, so it would not miss one operation of a codec's case.
fn has_each_operation(cases: &Catalogue, results: &Results) -> anyhow::Result<()> {
    let mut done: BTreeMap<&str, BTreeSet<Op>> = BTreeMap::new();
    for outcome in &results.outcomes {
        done.entry(&outcome.case).or_default().insert(outcome.op);
    }
    for case in cases.vectors.cases.iter().filter(|_| !results.run.partial) {
        let Some(done) = done.get(&*case.id) else { continue };
        if let Some(op) = operations(case).iter().find(|op| is_asked(case, **op, None) && !done.contains(op)) {
            bail!("{} lacks the operation {}", case.id, word(op));
        }
    }
    Ok(())
}

impl Audit {
    /// The results to show. A bundle's word is never taken for a profile, so there the transcripts overrule it.
    pub fn shown(&self) -> &Results {
        let is_doubtful = !self.stated.run.profiles.is_empty() && !self.unconfirmed.is_empty();
        self.judged.as_ref().filter(|_| is_doubtful).unwrap_or(&self.stated)
    }

    /// The results for pages, with all their evidence. They are those of the transcripts if the rows say more than these.
    pub fn for_pages(&self) -> anyhow::Result<Results> {
        let is_doubtful = self.unchecked.values().flatten().any(|file| file == ROWS);
        self.judged.clone().filter(|_| is_doubtful).map_or_else(|| bundle::whole_rows(&self.archive), Ok)
    }

    fn leave_unchecked(&mut self, file: &str, why: &str) {
        self.unchecked.entry(why.to_owned()).or_default().push(file.to_owned());
    }

    fn check(&mut self) -> anyhow::Result<()> {
        let origin = |run: &Run| (run.seed, run.level, run.started.clone(), run.partial);
        let is_same_run = self.judged.as_ref().is_none_or(|judged| origin(&judged.run) == origin(&self.stated.run));
        ensure!(is_same_run, "its results and its transcripts are of different runs");
        self.unconfirmed = self.compare_verdicts()?;
        if self.judged.is_none() {
            let history = self.archive.has(brokers::stress::FILE).then_some(brokers::stress::FILE);
            let files = [ROWS].into_iter().chain(self.archive.transcripts()).chain(history).map(str::to_owned);
            let why = "the bundle has no transcripts that this release can judge";
            self.unchecked.insert(why.to_owned(), files.collect());
            // The evidence takes much memory, and there is nothing to compare it with.
            return self.ensure_no_certificate();
        }
        if !self.unconfirmed.is_empty() {
            self.leave_unchecked(ROWS, "the transcripts do not confirm each verdict");
        }
        let rows = bundle::whole_rows(&self.archive)?;
        self.compare_details(&rows);
        self.check_certificate(&rows.sorted())
    }
}
