//! Checks somebody's bundle: its results, its pages and its certificate have to follow from its transcripts.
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
// - The certificate and its badge: Each byte follows from the results. From another release: The three files agree, and
//   list no version that did not pass. Counts, and the wording of the reasons against a profile, may differ, and are
//   then not checked.
// - Other pages, and `evidence/`: Each byte follows from the results. From another release: A file that differs is not
//   checked. It is refused if it hides that the run failed, or wrongly claims conformance.

mod pages;
mod rows;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use anyhow::{Context as _, anyhow, bail, ensure};
use show::text::visible_line;

use super::{Exit, Failure, rejudge, saved_run};
use crate::catalogue::Catalogue;
use crate::codecs::judge::{is_asked, operations};
use crate::report::bundle::{self, Archive};
use crate::report::certificate::{self, Certificate, Issued};
use crate::report::matrix::Matrix;
use crate::report::{BADGE, ROWS};
use base::case::history::Release;
use base::profile::{Claim, Conformance, tolerate_later_invariants};
use base::rows::{Op, Outcome, Results, Run, word};

/// The most bytes of a certificate's file.
const CERTIFICATE_LIMIT: u64 = 1 << 20;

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
    pub certificate: Option<Certificate>,
    /// The files that could not be checked in full, by the reason.
    pub unchecked: BTreeMap<String, Vec<String>>,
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
    if let Some(Err(why)) = stated.peers.first().and_then(|peer| Claim::of_run(&stated.run, peer.role)) {
        return Err(Failure::usage(format!("{name}: {}", visible_line(&why.to_string()))));
    }
    archive.check_names().map_err(refused)?;
    let own_cases = super::selection::cases_like(&["none/".to_owned()], &[])?.sha256.clone();
    let has_same_rules = stated.run.cases_sha256 == own_cases && stated.run.suite == env!("CARGO_PKG_VERSION");
    let is_strict = has_same_rules || !stated.run.profiles.is_empty();
    // Every later release can judge the transcripts of 0.3.0.
    let has_transcripts = Release::of(&stated.run) >= Release::named("0.3.0") && !stated.outcomes.is_empty();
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
        unchecked: BTreeMap::new(),
    };
    audit.check(&archive).map_err(refused)?;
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
    // Releases before 0.6.0 kept each outcome of the load.
    if let Some(Ok(claim)) = stated.peers.first().and_then(|peer| Claim::of_run(&stated.run, peer.role)) {
        let is_stated = |outcome: &Outcome| stated.outcomes.iter().any(|one| one.case == outcome.case);
        judged.outcomes.retain(|outcome| !claim.has_no_use_for(outcome) || is_stated(outcome));
    }
    judged.run.profiles.clone_from(&stated.run.profiles);
    judged.run.partial |= stated.run.partial;
    tolerate_later_invariants(&mut judged, &stated.run);
    Ok(judged)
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

    fn leave_unchecked(&mut self, file: &str, why: &str) {
        self.unchecked.entry(why.to_owned()).or_default().push(file.to_owned());
    }

    fn check(&mut self, archive: &Archive) -> anyhow::Result<()> {
        let origin = |run: &Run| (run.seed, run.level, run.started.clone(), run.partial);
        let is_same_run = self.judged.as_ref().is_none_or(|judged| origin(&judged.run) == origin(&self.stated.run));
        ensure!(is_same_run, "its results and its transcripts are of different runs");
        self.unconfirmed = self.compare_verdicts()?;
        self.certificate = self.check_certificate(archive)?;
        if self.judged.is_none() {
            let history = archive.has(brokers::stress::FILE).then_some(brokers::stress::FILE);
            for name in [ROWS].into_iter().chain(archive.transcripts()).chain(history) {
                self.leave_unchecked(name, "the bundle has no transcripts that this release can judge");
            }
        } else if !self.unconfirmed.is_empty() {
            self.leave_unchecked(ROWS, "the transcripts do not confirm each verdict");
        }
        // The evidence takes much memory, so it is read only if there is something to compare it with.
        if self.judged.is_none() && archive.pages().next().is_none() {
            return Ok(());
        }
        let rows = bundle::whole_rows(archive)?;
        self.compare_details(&rows);
        self.check_pages(archive, &rows)
    }

    fn check_certificate(&self, archive: &Archive) -> anyhow::Result<Option<Certificate>> {
        let Some(issued) = Issued::of(&Matrix::of(&self.stated)) else {
            let has_one = archive.has(certificate::JSON) || archive.has(certificate::PAGE);
            ensure!(!has_one, "it has a certificate, but its results ask for no profile of a named product");
            return Ok(None);
        };
        let text = |name| anyhow::Ok(String::from_utf8(archive.read(name, CERTIFICATE_LIMIT)?)?);
        let held = issued
            .check(&self.stated.outcomes, [&text(certificate::JSON)?, &text(certificate::PAGE)?, &text(BADGE)?])?;
        let again =
            self.judged.as_ref().and_then(|judged| Issued::of(&Matrix::of(judged))).context("no transcripts")?;
        for entry in held.profiles.iter().filter(|entry| entry.result == Conformance::Conformant) {
            let found = again.certificate.profiles.iter().find(|other| other.name == entry.name);
            let result = found.map_or(Conformance::NotOffered, |other| other.result);
            // An edition is frozen, so every release records each of its checks.
            let is_undecided =
                result == Conformance::Incomplete && !self.unconfirmed.is_empty() && again.is_whole(&entry.name);
            ensure!(
                result == Conformance::Conformant || is_undecided,
                "its certificate says conformant to {}, but its transcripts give {}",
                entry.name,
                result.words()
            );
        }
        Ok(Some(held))
    }
}
