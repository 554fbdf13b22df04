//! Tells each finding of `certify` while the run goes on, and ends the run for `--fail-fast`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, OnceLock};

use messages::owned::{CreateTopicsRequest, DescribeConfigsRequest, Request as _};

use super::Job;
use crate::catalogue::Catalogue;
use crate::session::Listener;
use base::parallel::locked;
use base::pattern::Globs;
use base::peer::Known;
use base::rows::{CaseInfo, Cause, Level, Outcome, Peer, Reason, Results, Role, Run, Verdict};
use base::{interrupt, output};
use report::render::live::{self, Told};

/// How often the findings are worked out during a run. The last screen has the others.
const LOOKS: usize = 60;
/// A run with fewer checks gets to its last screen as soon.
const WORTH_TELLING: usize = 30;
/// These responses have the values of configs. A broker may show one long before it calls that a secret.
const WITH_CONFIGS: [&str; 2] = [DescribeConfigsRequest::API, CreateTopicsRequest::API];

pub(super) struct Herald<'j> {
    job: &'j Job,
    is_long: bool,
    /// The checks and the causes that a known deviation or the baseline may excuse. Only the whole run decides that.
    known: Globs,
    has_known_races: bool,
    old_checks: BTreeSet<&'j str>,
    old_causes: BTreeSet<Cause>,
    cases: OnceLock<BTreeMap<String, CaseInfo>>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    so_far: Results,
    clues: BTreeSet<String>,
    told: SoFar,
}

/// What a herald has done.
#[derive(Default)]
pub(super) struct SoFar {
    /// The check that began each finding which was told.
    checks: BTreeSet<String>,
    /// Whether `--fail-fast` has ended the run.
    pub has_ended: bool,
}

impl<'j> Herald<'j> {
    /// `bundled` has the known deviations of a manifest.
    pub fn new(job: &'j Job, run: Run, checks: usize, bundled: &[Known]) -> anyhow::Result<Herald<'j>> {
        let entries = || job.terms.known.iter().chain(bundled);
        let old = || job.terms.baseline.iter().flat_map(|old| &old.outcomes).filter(|one| !one.verdict.is_expected());
        Ok(Herald {
            job,
            is_long: checks >= WORTH_TELLING,
            known: Globs::new(&Vec::from_iter(entries().flat_map(|entry| entry.cases.clone())))?,
            has_known_races: entries().any(|entry| entry.varies),
            old_checks: old().map(|outcome| &*outcome.case).collect(),
            old_causes: old().map(Cause::of).collect(),
            cases: OnceLock::new(),
            state: Mutex::new(State { so_far: Results { run, ..Results::default() }, ..State::default() }),
        })
    }

    fn cases(&self) -> &BTreeMap<String, CaseInfo> {
        self.cases.get_or_init(|| self.job.cases.infos())
    }

    pub fn into_told(self) -> SoFar {
        std::mem::take(&mut locked(&self.state).told)
    }
}

impl SoFar {
    /// Prints the lines of JSON for the findings that only the whole run has shown.
    pub fn complete(&self, results: &Results, cases: &Catalogue) -> std::io::Result<()> {
        let is_untold = |bug: &[&Outcome]| !bug.iter().any(|outcome| self.checks.contains(&outcome.case));
        let infos = OnceLock::new();
        let rest = output::is_json().then(|| live::told(results, is_untold, || infos.get_or_init(|| cases.infos())));
        rest.iter().flatten().try_for_each(|told| output::json(&told.json))
    }
}

impl Listener for Herald<'_> {
    fn meet(&self, peer: &Peer) {
        let so_far = &mut locked(&self.state).so_far;
        so_far.peers = vec![peer.clone()];
        self.job.name_terms(so_far);
    }

    fn fails_run(&self, outcome: &Outcome) -> bool {
        let claim = self.job.terms.claim.as_ref().filter(|_| self.job.select.level == Level::Must);
        let is_tolerated = claim.is_some_and(|claim| claim.edition.later_invariant(outcome).is_some());
        let may_be_excused = || {
            self.known.matches(&outcome.case)
                || self.has_known_races && outcome.is_unsteady()
                || self.old_checks.contains(&*outcome.case)
                || self.old_causes.contains(&Cause::of(outcome))
        };
        outcome.verdict == Verdict::Fail && !is_tolerated && !may_be_excused()
    }

    fn hear(&self, outcome: &Outcome, say: &dyn Fn(&str)) {
        let mut state = locked(&self.state);
        let (fails, lacks_api) = (self.fails_run(outcome), outcome.reason() == Some(Reason::LacksApi));
        let is_broker = outcome.role == Role::Broker;
        if state.told.has_ended || state.clues.len() >= LOOKS && !lacks_api {
            return;
        }
        let clue = || if fails { outcome.clue() } else { outcome.api.clone() };
        let may_be_news = fails && state.clues.insert(clue())
            || is_broker && lacks_api && !state.so_far.outcomes.iter().any(|earlier| earlier.api == outcome.api);
        // What a broker passes shows which clients a fault locks out.
        if may_be_news || is_broker && outcome.verdict.is_expected() {
            state.so_far.outcomes.push(outcome.clone());
        }
        let begins = |bug: &[&Outcome]| matches!(bug, [only] if (&only.case, only.op) == (&outcome.case, outcome.op));
        let news = if may_be_news { live::told(&state.so_far, begins, || self.cases()).pop() } else { None };
        let Some(Told { heading, text, json, is_new }) = news else { return };
        if self.job.terms.args.fail_fast && is_new && (fails || self.job.terms.is_strict()) {
            state.told.has_ended = true;
            return interrupt::end_early();
        }
        if fails && is_broker && outcome.frames.iter().any(has_configs) {
            return;
        }
        if output::is_json() {
            // The last line reports an output that fails.
            let _ = output::json(&json);
        } else if self.is_long {
            say(&format!("found: {}", if state.told.checks.is_empty() { text.trim_end() } else { &heading }));
        }
        state.told.checks.insert(outcome.case.clone());
    }
}

fn has_configs(frame: &base::rows::Frame) -> bool {
    let api = base::wire::header::start_of_header(&frame.bytes).and_then(|(key, ..)| base::api::with_key(key.0));
    frame.sent && frame.note.contains("step") && api.is_some_and(|api| WITH_CONFIGS.contains(&&*api.name))
}
