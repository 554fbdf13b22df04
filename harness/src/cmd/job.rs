//! The one way from a selection of cases to the last screen. `matrix` and `certify` differ only in their [`Subject`].

mod adapter;
mod broker;
mod bundled;
mod herald;
mod known_file;
mod recording;
mod terms;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, anyhow};

pub(super) use self::adapter::OwnAdapter;
pub(super) use self::broker::{OwnBroker, OwnerArgs};
pub(super) use self::bundled::Bundled;
use self::herald::Herald;
pub(super) use self::terms::TermArgs;
use self::terms::Terms;
use super::baseline::{compare_with, decide_alone};
use super::last_screen::{conclude, show};
use super::only_failed::OnlyFailed;
use super::options::Details;
use super::select::{LATEST, Select, select_cases};
use super::selection::cases_like;
use super::{CommandResult, Exit, Failure};
use crate::catalogue::Catalogue;
use crate::codecs::Vector;
use crate::session::{Plan, Session};
use base::pattern::name_and_version;
use base::peer::{Known, mark_entries};
use base::profile::{Claim, tolerate_later_invariants};
use base::rows::{Peer, Results, Role, Status};
use base::{api, output};
use cases::HowMany;
use report::bundle::certificate;
use report::summary::success::{NOTHING_JUDGED, is_judged};
use report::summary::verdict;
use report::summary::{PeerSummary, Summary};

#[derive(clap::Args)]
pub(super) struct JobArgs {
    #[command(flatten)]
    select: Select,
    #[command(flatten)]
    only_failed: OnlyFailed,
    #[command(flatten)]
    details: Details,
}

/// Whom a run judges.
pub(super) trait Subject {
    /// Whether it says itself which cases apply to it, so that all of its role have to be loaded.
    fn declares_its_cases(&self) -> bool {
        false
    }

    /// The known deviations of its manifest. `None` if it is no single peer that its owner watches.
    fn known(&self) -> Option<&[Known]> {
        Some(&[])
    }

    /// Fits the job to the peers, and rejects what is wrong before anything starts.
    fn prepare(&mut self, job: &mut Job) -> Result<Plan, Failure>;

    /// Runs the cases.
    fn judge(&mut self, job: &Job, session: Session) -> anyhow::Result<Results>;

    /// Adds what the cases do not give, such as the checks under load.
    fn complete(&mut self, job: &mut Job, results: &mut Results, folder: &Path) -> Result<(), Failure>;
}

/// What the user has asked for.
pub(super) struct Job {
    select: Select,
    details: Details,
    terms: Terms,
    cases: Catalogue,
    selected: BTreeSet<String>,
    /// The options that would let the suite judge more, the mildest first.
    lacking: Vec<&'static str>,
}

/// Judges `subject` in these roles, or in all if there are none.
pub(super) fn run(args: JobArgs, terms: TermArgs, roles: &[Role], subject: &mut dyn Subject) -> CommandResult {
    let JobArgs { mut select, only_failed, details } = args;
    select.output.apply();
    only_failed.narrow(&mut select.case, roles)?;
    // A bundle needs transcripts, even without --record.
    let scratch = (terms.bundle.is_some() && select.record.is_none()).then(tempfile::tempdir).transpose()?;
    if let Some(scratch) = &scratch {
        select.record = Some(scratch.path().join("record"));
    }
    let terms = Terms::read(terms, roles, &select)?;
    let cases = match (&terms.claim, roles) {
        _ if !select.case.is_empty() => select.cases(roles)?,
        // A profile may have cases that the sample of its role lacks.
        (Some(claim), _) => cases_like(&Vec::from_iter(claim.ids().map(str::to_owned)), &select.vectors)?,
        (None, [Role::Codec]) if subject.declares_its_cases() => cases_like(&["codec/**".to_owned()], &select.vectors)?,
        (None, _) => select.cases(roles)?,
    };
    let mut selected = select_cases(&cases, roles, &select)?;
    if let Some(claim) = &terms.claim {
        selected = claim.ids().filter(|id| selected.contains(*id)).map(str::to_owned).collect();
    }
    let mut job = Job { select, details, terms, cases, selected, lacking: Vec::new() };
    let plan = subject.prepare(&mut job)?;
    job.imitate()?;
    let selected = std::mem::take(&mut job.selected);
    let known = subject.known().filter(|_| !job.terms.args.is_sample);
    let herald = known.map(|known| Herald::new(&job, plan.row(&job.cases, true), selected.len(), known)).transpose()?;
    let (folder, mut results) = recording::recorded(&job.cases, &plan, selected, &job.select, |mut session| {
        session.listener = herald.as_ref().map(|herald| herald as _);
        session.spare = job.terms.claim.iter().flat_map(Claim::spare_ids).collect();
        subject.judge(&job, session)
    })?;
    let told = herald.map(Herald::into_told);
    results.run.failed_fast = results.run.partial && told.as_ref().is_some_and(|told| told.has_ended);
    subject.complete(&mut job, &mut results, &folder)?;
    job.name_terms(&mut results);
    job.apply_terms(&mut results);
    told.iter().try_for_each(|told| told.complete(&results, &job.cases))?;
    job.end(results, &folder)
}

/// Whether the `count` of a known deviation includes this case.
fn is_default(case: &Vector) -> bool {
    !case.derived || api::codec_cases(&case.spec.name) != HowMany::Few
}

impl Job {
    /// Whether the user has named neither cases nor profiles.
    fn is_by_default(&self) -> bool {
        self.select.case.is_empty() && self.terms.claim.is_none()
    }

    fn has_all_cases(&self) -> bool {
        self.select.has_all_cases() && self.terms.claim.is_none() && self.terms.args.like.is_none()
    }

    /// Applies `--like` to the cases.
    fn imitate(&mut self) -> Result<(), Failure> {
        let Some(path) = &self.terms.args.like else { return Ok(()) };
        let dialect = super::like::read(path)?;
        output::tell("single calls keep their scripted answers, and run only at the versions that it offers");
        for head in self.cases.clients.iter().map(|case| &case.head) {
            let lacking = head.versions.iter().filter(|version| !dialect.cap(&head.api).contains(*version));
            lacking.for_each(|version| _ = self.selected.remove(&head.id(version)));
        }
        self.cases.imitate(&dialect);
        Ok(())
    }

    fn plan(&self, jobs: usize) -> Plan {
        Plan { all_cases: self.has_all_cases(), ..self.select.plan(jobs, false) }
    }

    /// Notes the profiles, and the options that a command needs to repeat a check.
    fn name_terms(&self, results: &mut Results) {
        let option = |name: &str, path: &PathBuf| format!("{name} {}", base::shell::quote(&path.to_string_lossy()));
        let like = self.terms.args.like.iter().map(|path| option("--like", path));
        let options = Vec::from_iter(like.chain(self.select.vectors.iter().map(|path| option("--vectors", path))));
        results.peers.iter_mut().for_each(|peer| _ = peer.options.splice(0..0, options.clone()));
        results.run.profiles = self.terms.claim.iter().flat_map(|claim| claim.words.clone()).collect();
    }

    /// Applies the profiles, the file of known deviations and the baseline.
    fn apply_terms(&self, results: &mut Results) {
        if let Some(claim) = &self.terms.claim {
            results.outcomes.retain(|outcome| !claim.has_no_use_for(outcome));
            tolerate_later_invariants(results, &results.run.clone());
        }
        if !self.terms.known.is_empty() {
            self.mark_known(results);
        }
        if let Some(baseline) = &self.terms.baseline {
            compare_with(baseline, results);
        }
    }

    fn mark_known(&self, results: &mut Results) {
        let (cases, terms) = (&self.cases, &self.terms);
        let peer = results.peers.first().map(|peer| peer.peer.clone()).unwrap_or_default();
        let (name, version) = name_and_version(&peer);
        // `count_all` is the number for a run with more than the default cases.
        let more =
            cases.vectors.cases.iter().filter(|case| !is_default(case)).map(|case| &case.id).collect::<BTreeSet<_>>();
        let has_more = results.outcomes.iter().any(|outcome| more.contains(&outcome.case));
        let has_all = self.has_all_cases() && !results.run.partial;
        mark_entries(results, name, &terms.known, &|entry| has_all && !(has_more && entry.count_all.is_some()));
        let others = terms.known.iter().filter(|entry| !entry.is_for(version)).count();
        if others > 0 {
            output::tell(format_args!(
                "--known: {others} entries are ignored: their version is not {version}. `version` may be a range, such as \">=1.2, <2\""
            ));
        }
    }

    /// Writes the report and the other files, prints the last screen, and decides the exit code.
    fn end(&self, results: Results, folder: &Path) -> CommandResult {
        let Job { select, terms, cases, .. } = self;
        let summary = Summary::of(&results);
        let exit = show(&results, &summary, cases, folder, &self.details)?;
        self.write_files(&results, folder)?;
        let idleness = self.why_nothing_was_judged(&results, &summary);
        if !terms.args.is_sample {
            let mut own = summary.rows().filter(|row| row.peer.certified && idleness.is_none());
            own.try_for_each(|row| self.print_next(row, exit, folder))?;
            conclude(&summary)?;
        }
        if let Some(why) = idleness {
            return Err(Failure {
                exit: if exit == Exit::Expected { Exit::Environment } else { exit },
                error: anyhow!(why),
            });
        }
        match terms.baseline.as_ref().zip(terms.claim.as_ref()).filter(|_| terms.args.exit_by_baseline) {
            Some((baseline, claim)) => {
                let mut spared = claim.spare_ids();
                results.outcomes.iter().for_each(|outcome| _ = spared.remove(&*outcome.case));
                let guarded = claim.ids().filter(|id| select.has_all_cases() && !spared.contains(id)).collect();
                decide_alone(baseline, results, &guarded, cases, folder)
            }
            None => Ok(exit),
        }
    }

    fn write_files(&self, results: &Results, folder: &Path) -> Result<(), Failure> {
        let page = folder.join(certificate::PAGE);
        if page.is_file() {
            output::print(&format!("certificate: {}\n", page.display()))?;
        }
        if let Some(path) = &self.terms.args.write_known {
            known_file::write(path, results)?;
        }
        if let Some(bundle) = &self.terms.args.bundle {
            report::bundle::write(bundle, folder, self.select.record.as_deref())
                .with_context(|| format!("--bundle {}", bundle.display()))?;
            output::print(&format!("bundle: {}\n", bundle.display()))?;
        }
        Ok(())
    }

    fn why_nothing_was_judged(&self, results: &Results, summary: &Summary) -> Option<String> {
        if results.outcomes.iter().any(is_judged) {
            return None;
        }
        let has_none_run = results.peers.iter().all(|peer| peer.status != Status::Ran);
        if has_none_run && results.run.partial {
            return Some("the run was interrupted before a peer was judged".to_owned());
        } else if has_none_run {
            let why = |peer: &Peer| format!("\n  {}: {}", peer.peer, peer.why.as_deref().unwrap_or_default());
            let lines = String::from_iter(results.peers.iter().map(why));
            return Some(format!("no peer could run; see the README for the prerequisites:{lines}"));
        }
        let is_stopped = results.run.partial || results.peers.iter().any(|peer| peer.why.is_some());
        let why = match !self.lacking.is_empty() && !is_stopped {
            true => format!("all cases for the broker's versions need consent: {}", self.lacking.join(", ")),
            false => summary.success.incomplete.clone().unwrap_or_default(),
        };
        Some(format!("{NOTHING_JUDGED}{}", why.strip_prefix(NOTHING_JUDGED).unwrap_or(&why)))
    }

    /// Tells the owner of a peer what to run next.
    fn print_next(&self, row: &PeerSummary, exit: Exit, folder: &Path) -> std::io::Result<()> {
        // The link to the latest report stays the same from run to run.
        let report = self.select.out.clone().unwrap_or_else(|| folder.with_file_name(LATEST));
        let next = match self.terms.claim.is_some() && exit == Exit::Expected {
            true => verdict::next_when_conformant(row, self.terms.args.bundle.as_deref()),
            false => {
                verdict::after_a_fix(row, &report).unwrap_or_else(|| verdict::next(row, self.lacking.first().copied()))
            }
        };
        if self.terms.claim.is_none() && exit == Exit::Expected {
            output::print("This run is no certificate: only a run with --profile gives one.\n")?;
        }
        let arguments = Vec::from_iter(std::env::args_os().map(|word| word.to_string_lossy().into_owned()));
        output::print(&format!("next: {}\n", super::next::with_options(&next, row.peer.role, &arguments)))
    }
}
