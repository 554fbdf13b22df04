//! The main job: runs the selected cases on the selected peers, and collects the results.

mod adapters;
mod brokers;
mod client_sessions;
mod clients;
mod crew;
mod waits;

use self::brokers::Schedule;
pub(crate) use self::brokers::{Leeway, OVERLAP};
use self::waits::Waits;
use crate::catalogue::Catalogue;
use crate::record::Recorder;
use ::brokers::{Consent, run};
use base::interrupt::interrupted;
use base::output;
use base::parallel::{cores, locked};
use base::pattern::Globs;
use base::peer::time_limit::{self, WaitsLeft};
use base::peer::{self, Adapter, Handshake, Known, Launch, Manifest, PeerVersion};
use base::rows::{Level, Outcome, Peer, Results, Role, Row, Run, Status};
use base::secrets::Secrets;
use codec::Protocol;
use indicatif::{MultiProgress, ProgressBar, ProgressDrawTarget};
use report::{ROWS, findings, folder, words};
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, LazyLock, Mutex};
use std::time::{Duration, Instant};

/// The reason for peers that did not run because of Ctrl-C.
const INTERRUPTED: &str = "the run was interrupted";

/// The options of a run.
#[derive(Clone, Debug)]
pub struct Plan {
    /// The lowest level that gives `fail`.
    pub level: Level,
    /// The number of peers that are judged at once. For `certify broker`, the number of cases.
    pub jobs: usize,
    /// The seed of everything that is generated.
    pub seed: u64,
    /// Whether the results may be published. They then omit unreported bytes that crash, hang or exhaust a peer.
    pub publish: bool,
    /// The user's time limit for all cases of one peer.
    pub time_limit: Option<Duration>,
    /// Whether the run has all default cases of its roles. Only then can it tell that a known deviation is gone.
    pub all_cases: bool,
}

/// When the first run of this process began.
static STARTED: LazyLock<String> = LazyLock::new(|| chrono::Utc::now().format("%Y-%m-%d %H:%M UTC").to_string());

impl Plan {
    /// The options of `certify` that reproduce this plan. Defaults are left out.
    fn options(&self) -> Vec<String> {
        let level = (self.level != Level::Must).then(|| format!("--level {}", words::word(self.level)));
        let seed = (self.seed != 1).then(|| format!("--seed {}", self.seed));
        level.into_iter().chain(seed).collect()
    }

    /// Returns the first row of the results.
    pub fn row(&self, cases: &Catalogue, partial: bool) -> Run {
        let mut words = Vec::from_iter(std::env::args_os().map(|argument| argument.to_string_lossy().into_owned()));
        // Commands are shown with the program as its user calls it. Whoever gives its whole path is a script.
        if let Some(program) = words.first_mut().filter(|program| program.starts_with('/')) {
            *program = program.rsplit('/').next().unwrap_or_default().to_owned();
        }
        let command = shell_words::join(words);
        Run {
            format: base::format::Format,
            suite: env!("CARGO_PKG_VERSION").to_owned(),
            cases_sha256: cases.sha256.clone(),
            seed: self.seed,
            level: self.level,
            started: Some(STARTED.clone()),
            command: Some(Secrets::of_environment().blanked_command(&command)),
            partial,
            ..Run::default()
        }
    }
}

/// Advances the progress bar to this case.
fn show_case(bar: &ProgressBar, peer: &str, case: &str) {
    bar.inc(1);
    let all = bar.length().unwrap_or_default();
    bar.set_message(format!("judging {peer}, {} of {all}: {case}", bar.position().min(all)));
}

/// A peer in one role.
#[derive(Clone, Debug)]
pub enum Candidate {
    /// Our own codec.
    Reference,
    /// A peer with a manifest.
    Manifest(PeerVersion, Role),
}

impl Candidate {
    /// `name@version`, or `reference`.
    pub fn name(&self) -> String {
        match self {
            Candidate::Reference => base::rows::REFERENCE_CODEC.to_owned(),
            Candidate::Manifest(peer, _) => peer.name(),
        }
    }

    /// The role in which it is judged.
    pub fn role(&self) -> Role {
        match self {
            Candidate::Reference => Role::Codec,
            Candidate::Manifest(_, role) => *role,
        }
    }

    /// Whether it belongs to the product with this name, which may end with a version.
    pub(crate) fn is_product(&self, name: &str) -> bool {
        let Candidate::Manifest(peer, _) = self else { return false };
        let (product, version) = name.split_once('@').unwrap_or((name, &peer.version));
        version == peer.version && peer.manifest.is_titled(product)
    }

    /// Returns a filter for this candidate's outcomes.
    fn own(&self) -> impl Fn(&Outcome) -> bool {
        let (role, name) = (self.role(), self.name());
        move |outcome| outcome.role == role && outcome.peer == name
    }

    /// Whether a run without options includes it.
    pub fn is_default(&self) -> bool {
        match self {
            Candidate::Reference => true,
            Candidate::Manifest(peer, _) => peer.manifest.default.contains(&peer.version),
        }
    }

    /// Whether `--all` includes it.
    pub fn is_in_all(&self) -> bool {
        !matches!(self, Candidate::Manifest(peer, _) if peer.manifest.only_named)
    }

    /// Its row in the results of a run that judged it.
    pub(crate) fn that_ran(&self) -> Peer {
        self.row(Status::Ran, None)
    }

    fn row(&self, status: Status, why: Option<String>) -> Peer {
        let (language, internal, options) = match self {
            Candidate::Reference => ("rust".to_owned(), false, Vec::new()),
            Candidate::Manifest(peer, _) => {
                let Manifest { language, internal, home, .. } = &*peer.manifest;
                let outside = home.as_ref().filter(|home| home.is_outside);
                let option = outside.map(|home| home.folder.display().to_string());
                let option = option.map(|folder| format!("--adapters {}", shell_words::quote(&folder)));
                (language.clone(), *internal, option.into_iter().collect())
            }
        };
        let apache = matches!(self, Candidate::Manifest(peer, Role::Broker) if peer.release().is_some());
        Peer { language, status, why, internal, apache, options, ..Peer::that_ran(self.name(), self.role()) }
    }
}

/// Every peer in each of its roles, with those in the folders `outside` of this repository.
pub fn candidates(outside: &[PathBuf]) -> anyhow::Result<Vec<Candidate>> {
    Ok(candidates_of(&peer::manifests(outside)?))
}

/// Our own codec, and each of these peers in each of its roles.
pub(crate) fn candidates_of(manifests: &[std::sync::Arc<Manifest>]) -> Vec<Candidate> {
    let mut all = vec![Candidate::Reference];
    all.extend(peer::roles_of(manifests).into_iter().map(|(role, peer)| Candidate::Manifest(peer, role)));
    all.sort_by_key(|candidate| (candidate.role(), candidate.name()));
    all
}

/// The error of a run that stopped because it could not write its rows.
#[derive(Debug)]
pub struct Unwritten {
    /// A partial run.
    pub results: Results,
    error: std::io::Error,
}

impl std::fmt::Display for Unwritten {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "the run was stopped: {}", self.error)
    }
}

impl std::error::Error for Unwritten {}

/// Follows the run of one peer.
pub trait Listener: Sync {
    /// Comes before the peer's first outcome.
    fn meet(&self, peer: &Peer);

    /// Whether an outcome fails the run, whatever the others are.
    fn fails_run(&self, outcome: &Outcome) -> bool;

    /// Gets each outcome once it is final. `say` prints above the progress.
    fn hear(&self, outcome: &Outcome, say: &dyn Fn(&str));
}

/// The inputs and shared state of a run.
pub struct Session<'a> {
    /// Definitions.
    pub protocol: &'static Protocol,
    /// Cases.
    pub cases: &'a Catalogue,
    /// The plan.
    pub plan: &'a Plan,
    /// The cases that the plan selects.
    pub selected: BTreeSet<String>,
    /// Those of them that need not run if their case passes at a newer version.
    pub spare: HashSet<&'static str>,
    /// Collects and writes the rows.
    pub recorder: Recorder,
    /// The progress bars. They are hidden if stderr is not a terminal.
    pub progress: MultiProgress,
    /// The peers that have had a timeout.
    pub waited_for: Mutex<BTreeSet<String>>,
    /// The number of cases that run at once on a broker that the suite starts.
    pub overlap: usize,
    /// Hears the outcomes while the run goes on.
    pub listener: Option<&'a dyn Listener>,
    waits: Arc<Waits>,
}

impl<'a> Session<'a> {
    /// A run with the bundled definitions.
    pub fn new(
        cases: &'a Catalogue,
        plan: &'a Plan,
        selected: BTreeSet<String>,
        recorder: Recorder,
        bars: ProgressDrawTarget,
    ) -> Session<'a> {
        let (protocol, progress) = (definitions::bundled(), MultiProgress::with_draw_target(bars));
        Session {
            protocol,
            cases,
            plan,
            selected,
            spare: HashSet::new(),
            recorder,
            progress,
            waited_for: Mutex::default(),
            overlap: brokers::JOBS,
            listener: None,
            waits: Arc::default(),
        }
    }

    /// Judges each candidate as soon as it is built. Returns the results, with known deviations marked.
    pub fn run(self, candidates: &[Candidate]) -> anyhow::Result<Results> {
        let mut order: Vec<&Candidate> = candidates.iter().collect();
        // Peers that need no build give the first verdicts. Brokers and clients mostly wait, so the codecs are built
        // and judged meanwhile.
        order.sort_by_key(|candidate| match candidate {
            Candidate::Reference => (false, false, false),
            Candidate::Manifest(peer, role) => (!peer.is_built(), *role == Role::Codec, *role == Role::Client),
        });
        let jobs = self.plan.jobs.clamp(1, candidates.len().max(1));
        // No peer follows the last one, so it may use the cores that the others leave.
        let last = order.last().copied();
        let share = |candidate: &Candidate| match last.is_some_and(|last| std::ptr::eq(last, candidate)) {
            true => cores(),
            false => (cores() / jobs).max(1),
        };
        let not_run =
            |candidate: &Candidate, why| self.recorder.peer(candidate.row(Status::NotRun, Some(why)), self.stopped());
        let (built, ready) = std::sync::mpsc::channel();
        let ready = Mutex::new(ready);
        let next = || locked(&ready).recv().ok();
        std::thread::scope(|scope| {
            for _ in 0..jobs {
                scope.spawn(|| {
                    while let Some(candidate) = next() {
                        match self.stopped() {
                            true => not_run(candidate, INTERRUPTED.to_owned()),
                            false => self.judge(candidate, share(candidate)),
                        }
                    }
                });
            }
            for candidate in order {
                match if self.stopped() { Err(anyhow::anyhow!(INTERRUPTED)) } else { self.prepare(candidate) } {
                    Ok(()) => built.send(candidate).expect("the judges wait for more"),
                    Err(error) => not_run(candidate, why_not_run(&error)),
                }
            }
            drop(built);
        });
        let (publish, is_whole) = (self.plan.publish, self.has_all_cases_of());
        let (mut results, trouble) = self.gathered();
        mark_with(&mut results, candidates, &is_whole, publish);
        written(results, trouble)
    }

    /// Returns whether the run has all default cases of a known deviation. A sample has those of only some.
    fn has_all_cases_of(&self) -> impl Fn(&Known) -> bool + use<> {
        let missing = (self.plan.all_cases && !self.stopped()).then(|| left_out(self.cases, &self.selected));
        move |entry| {
            let (Some(missing), Ok(listed)) = (&missing, Globs::new(&entry.cases)) else { return false };
            !missing.iter().any(|id| listed.matches(id))
        }
    }

    /// Whether the run must stop, because of Ctrl-C or a write error.
    fn stopped(&self) -> bool {
        interrupted() || self.recorder.failed()
    }

    /// Returns the sorted results, and the write error if there was one.
    fn gathered(self) -> (Results, Option<std::io::Error>) {
        let partial = self.stopped();
        let Session { cases, plan, recorder, .. } = self;
        let gathered = recorder.into_rows();
        let mut results = Results { run: plan.row(cases, partial), peers: gathered.peers, outcomes: gathered.outcomes };
        results.sort();
        (results, gathered.trouble)
    }

    /// Records the final outcome of a check.
    fn conclude(&self, outcome: Outcome) {
        if let Some(listener) = self.listener {
            listener
                .hear(&outcome, &|text| self.progress.suspend(|| output::tell(show::text::visible_but_colours(text))));
        }
        self.recorder.outcome(outcome);
    }

    /// Whether it is already certain that an outcome fails the run.
    fn is_failed_by(&self, outcome: &Outcome) -> bool {
        self.listener.is_some_and(|listener| listener.fails_run(outcome))
    }

    fn meet(&self, peer: Peer) -> Peer {
        self.listener.inspect(|listener| listener.meet(&peer));
        peer
    }

    /// Prints a progress message. `certify` prints these only on a terminal.
    fn say(&self, text: &str) {
        if !self.progress.is_hidden() || self.plan.publish {
            self.warn(text);
        }
    }

    fn warn(&self, text: &str) {
        let text = &show::text::visible(text);
        match self.progress.is_hidden() {
            true => output::tell(text),
            false => drop(self.progress.println(text)),
        }
    }

    /// Explains once why the run is slow, at a peer's first timeout.
    fn warn_of_waits(&self, peer: &str, before: u32, now: u32) {
        let is_new = || locked(&self.waited_for).insert(peer.to_owned());
        if before == 0 && now > 0 && is_new() {
            let limit = (WaitsLeft::WAITS * WaitsLeft::WAIT).as_secs();
            self.warn(&format!(
                "{peer} did not answer a request in time; the suite gives up on it after {limit} s of timeouts"
            ));
        }
    }

    /// How long all cases of a peer may take.
    fn time_limit(&self, role: Role) -> Duration {
        self.plan.time_limit.unwrap_or_else(|| time_limit::time_limit(role, self.count(role)))
    }

    /// How many cases are selected in a role.
    fn count(&self, role: Role) -> usize {
        match role {
            Role::Codec => self.vectors().count(),
            Role::Broker => brokers::checks(self).count(),
            Role::Client => self.client_cases().count() + self.session_cases().count(),
            Role::App => 0,
        }
    }

    /// Describes the run: the number of cases in each role, and the time limit.
    pub fn about(&self) -> String {
        let cases = |role: Role| {
            let count = self.count(role);
            (count > 0).then(|| format!("{count} {} {}", role.name(), if count == 1 { "case" } else { "cases" }))
        };
        let roles = [Role::Codec, Role::Broker, Role::Client];
        let limit = roles.into_iter().map(|role| self.time_limit(role)).max().unwrap_or_default();
        let cases = roles.into_iter().filter_map(cases).collect::<Vec<_>>().join(", ");
        format!("{cases}; the time limit for each peer is {} (--time-limit)", time_limit::told(limit))
    }

    /// The progress of `peer`. It also says what the run waits for.
    fn spinner(&self, verb: &str, peer: &str) -> ProgressBar {
        let (waits, name) = (self.waits.clone(), peer.to_owned());
        let note = move || show::text::visible_line(&waits.longest(&name, Instant::now()));
        let bar = base::progress::spinner_with(
            &self.progress,
            show::text::visible_line(&format!("{verb} {peer}")),
            note.clone(),
        );
        base::progress::in_lines(bar, move |bar| bar.message() + &note())
    }

    /// Builds a peer if needed. The error says why it cannot run.
    fn prepare(&self, candidate: &Candidate) -> anyhow::Result<()> {
        let Candidate::Manifest(peer, _) = candidate else { return Ok(()) };
        if let Some(missing) = peer.missing_tool() {
            anyhow::bail!(missing);
        }
        let started = Instant::now();
        let bar = self.spinner("building", &peer.name());
        if !peer.is_built() {
            self.say(&format!("building {} (once; it may take minutes)", peer.name()));
        }
        let built = peer.build_if_changed();
        bar.finish_and_clear();
        if started.elapsed() > Duration::from_secs(2) {
            self.say(&format!("built {} in {:.0} s", peer.name(), started.elapsed().as_secs_f32()));
        }
        built
    }

    /// Judges a candidate on up to `cores` cores.
    fn judge(&self, candidate: &Candidate, cores: usize) {
        let started = Instant::now();
        let bar = self.spinner("judging", &self.meet(candidate.that_ran()).peer);
        bar.set_length(self.count(candidate.role()) as u64);
        let mut offers = None;
        let judged = match candidate {
            Candidate::Reference => {
                self.judge_reference(&bar, cores);
                Ok(None)
            }
            Candidate::Manifest(peer, role) => match role {
                Role::Codec => peer.launch().and_then(|launch| self.judge_codec(candidate, launch, &bar, cores)),
                Role::Broker => {
                    let schedule = Schedule::new(self, peer.name(), Consent::ALL.into(), &bar);
                    schedule.judge_started(peer).inspect(|_| offers = schedule.offers())
                }
                Role::Client => peer.launch().and_then(|launch| self.judge_client(candidate, launch, &bar)),
                Role::App => Err(anyhow::anyhow!("only `certify app` runs an application")),
            },
        };
        bar.finish_and_clear();
        let took = started.elapsed().as_secs_f32();
        match judged {
            // The interrupt came between its start and its first case.
            Ok(_) if self.stopped() && !self.recorder.rows().outcomes.iter().any(candidate.own()) => {
                self.recorder.peer(candidate.row(Status::NotRun, Some(INTERRUPTED.to_owned())), true);
            }
            Ok(given_up) => {
                self.recorder.peer(Peer { offers, ..candidate.row(Status::Ran, given_up) }, self.stopped());
                self.say(&format!("judged {} in {took:.1} s: {}", candidate.name(), self.tally(candidate)));
            }
            Err(error) => {
                // Outcomes from before the error still count.
                let begun = self.recorder.rows().outcomes.iter().any(candidate.own());
                let status = if begun { Status::Ran } else { Status::NotRun };
                self.recorder.peer(candidate.row(status, Some(why_not_run(&error))), self.stopped());
            }
        }
    }

    /// Counts a candidate's findings as the end of the run will.
    fn tally(&self, candidate: &Candidate) -> String {
        let own = candidate.own();
        let outcomes = self.recorder.rows().outcomes.iter().filter(|outcome| own(outcome)).cloned().collect();
        let mut results = Results { run: Run::default(), peers: vec![candidate.that_ran()], outcomes };
        results.sort();
        mark_with(&mut results, std::slice::from_ref(candidate), &self.has_all_cases_of(), self.plan.publish);
        findings::tally(&findings::among(results.outcomes.iter()))
    }

    /// Judges a codec or client that somebody else's command starts.
    pub fn certify(self, role: Role, launch: Launch) -> anyhow::Result<Results> {
        self.certify_after(role, launch, |_, _| {})
    }

    /// Like [`Session::certify`]. `select` sees the adapter's handshake first, and may change the selected cases.
    pub fn certify_after(
        mut self,
        role: Role,
        launch: Launch,
        select: impl FnOnce(&mut Self, &Handshake),
    ) -> anyhow::Result<Results> {
        let bar = self.spinner("starting", "the adapter");
        let command = format!("-- {}", shell_words::join(&launch.command));
        let adapter = Adapter::start(launch.clone())?;
        let handshake = adapter.handshake().clone();
        adapter.stop();
        bar.finish_and_clear();
        select(&mut self, &handshake);
        peer::without_definition(&handshake, self.protocol).into_iter().for_each(output::tell);
        let peer = PeerVersion {
            manifest: Arc::new(Manifest::of_stranger(&handshake, role)),
            version: handshake.version.clone(),
        };
        let candidate = Candidate::Manifest(peer, role);
        let options = self.plan.options().into_iter().chain([command]).collect();
        let row = self.meet(Peer { certified: true, options, ..candidate.that_ran() });
        let bar = self.spinner("judging", &row.peer);
        bar.set_length(self.count(role) as u64);
        let given_up = match role {
            Role::Codec => self.judge_codec(&candidate, launch, &bar, 1)?,
            Role::Client => self.judge_client(&candidate, launch, &bar)?,
            Role::Broker | Role::App => unreachable!("it has no adapter"),
        };
        bar.finish_and_clear();
        self.recorder.peer(Peer { why: given_up, ..row }, self.stopped());
        let (results, trouble) = self.gathered();
        written(results, trouble)
    }

    /// Judges an external broker. `reached` holds the arguments that `certify broker` needs to connect again.
    pub(crate) fn certify_broker(
        self,
        target: run::Target,
        reached: Vec<String>,
        consents: BTreeSet<Consent>,
        leeway: Leeway,
    ) -> anyhow::Result<Results> {
        let bar = self.spinner("judging", &target.peer);
        bar.set_length(self.count(Role::Broker) as u64);
        let allowed = consents
            .iter()
            .filter_map(|consent| consent.option())
            .chain(leeway.may_disrupt.then_some(::brokers::ANY_WRITES))
            .map(str::to_owned);
        let options = reached.into_iter().chain(self.plan.options()).chain(allowed).collect();
        let measured = leeway.replace.is_some() && target.pid.is_some();
        let row = Peer::that_ran(target.peer.clone(), Role::Broker);
        let row = self.meet(Peer { language: "unknown".to_owned(), certified: true, measured, options, ..row });
        let row = Schedule::new(&self, row.peer.clone(), consents, &bar).judge_external(
            target,
            self.plan.jobs,
            leeway,
            row,
        )?;
        bar.finish_and_clear();
        self.recorder.peer(row, self.stopped());
        let (results, trouble) = self.gathered();
        written(results, trouble)
    }
}

/// Marks known deviations and void checks. `whole` says that the run had all cases. With `publish`, it also
/// removes bytes that can crash a peer.
pub fn mark(results: &mut Results, candidates: &[Candidate], whole: bool, publish: bool) {
    mark_with(results, candidates, &|_| whole, publish);
}

fn mark_with(results: &mut Results, candidates: &[Candidate], is_whole: &dyn Fn(&Known) -> bool, publish: bool) {
    let manifests: BTreeMap<&str, &Manifest> = candidates
        .iter()
        .filter_map(|candidate| match candidate {
            Candidate::Reference => None,
            Candidate::Manifest(peer, _) => Some((&*peer.manifest.name, &*peer.manifest)),
        })
        .collect();
    for manifest in manifests.into_values() {
        peer::mark_entries(results, &manifest.name, &manifest.known, is_whole);
        if let Some(gaps) = manifest.allowed_gaps() {
            peer::fail_unlisted_gaps(results, &manifest.name, gaps);
        }
        if publish {
            peer::withhold(results, manifest);
        }
    }
    // This comes last, so that the counts of known deviations do not depend on the other peers in the run.
    report::summary::void::mark(results);
}

/// The ids of the loaded cases that are not selected, although others of their role are.
pub(crate) fn left_out(cases: &Catalogue, selected: &BTreeSet<String>) -> Vec<String> {
    let (chosen, others): (Vec<_>, Vec<_>) = cases.list().into_iter().partition(|case| selected.contains(&case.id));
    let roles = BTreeSet::from_iter(chosen.iter().map(|case| case.role));
    others.into_iter().filter(|case| roles.contains(&case.role)).map(|case| case.id).collect()
}

fn written(results: Results, trouble: Option<std::io::Error>) -> anyhow::Result<Results> {
    match trouble {
        None => Ok(results),
        Some(error) => Err(Unwritten { results, error }.into()),
    }
}

/// Returns whether a thread that gives up may exit. The last thread stays to record the remaining cases as `not-run`.
fn others_go_on(at_work: &AtomicUsize) -> bool {
    at_work.try_update(Ordering::Relaxed, Ordering::Relaxed, |count| (count > 1).then(|| count - 1)).is_ok()
}

/// Returns the reason why a peer did not run. Ctrl-C causes errors that are not the peer's fault.
fn why_not_run(error: &anyhow::Error) -> String {
    if interrupted() { INTERRUPTED.to_owned() } else { one_line(&format!("{error:#}")) }
}

/// A text without line breaks or paths of this machine, for `why`.
fn one_line(text: &str) -> String {
    let lines: Vec<&str> = text.lines().map(str::trim).filter(|line| !line.is_empty()).collect();
    let mut text = lines.join(" | ");
    if let Some(cache) = peer::cache() {
        text = text.replace(&*cache.to_string_lossy(), "CACHE");
    }
    for folder in std::env::current_dir().ok().into_iter().chain(peer::checkout()) {
        text = text.replace(&*folder.to_string_lossy(), ".");
    }
    peer::cut(&text)
}

/// Creates `results.jsonl` with its first row.
pub fn open_results(out: &Path, run: &Run) -> std::io::Result<File> {
    folder::write(out, ROWS, Row::Run(run.clone().shared()).to_line())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn the_last_that_gives_up_a_peer_stays_to_the_end() {
        let at_work = AtomicUsize::new(3);
        let others: Vec<bool> = (0..6).map(|_| others_go_on(&at_work)).collect();
        assert_eq!(others, [true, true, false, false, false, false]);
    }

    #[test]
    fn what_a_broker_calls_a_secret_later_on_is_blanked_too() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("results.jsonl");
        let (run, to) = (Run::default(), folder.path().to_owned());
        let recorder = Recorder::appending(move || open_results(&to, &run));
        let shown = json!({ "peer": "peer@1", "role": "broker", "message": "M", "api": "M", "version": 0, "case": "c",
            "op": "exchange", "level": "must", "verdict": "fail", "class": null, "severity": null, "elapsed_ms": 0,
            "got": "hunter2", "detail": "it says hunter2" });
        let outcome = |case: &str| Outcome { case: case.to_owned(), ..serde_json::from_value(shown.clone()).unwrap() };
        recorder.outcome(outcome("a"));
        let mut secrets = Secrets::default();
        secrets.add(b"hunter2");
        recorder.blank("peer@1", &secrets);
        recorder.outcome(outcome("b").without(&secrets));
        let kept = recorder.rows().outcomes.clone();
        assert_eq!((&kept[0].got, kept[0].detail.as_deref()), (&Some(json!("*******")), Some("it says *******")));
        // As a run leaves it that is killed here.
        let written = Results::from_jsonl(&*std::fs::read(path).unwrap()).unwrap();
        assert_eq!(written.outcomes, kept);
    }

    #[test]
    fn a_run_whose_rows_cannot_be_written_stops_and_keeps_what_it_found() {
        let cases = Catalogue::shared();
        let selected: BTreeSet<String> =
            cases.list().into_iter().filter(|case| case.role == Role::Codec).map(|case| case.id).collect();
        let all = selected.len();
        let plan = Plan { level: Level::Must, jobs: 1, seed: 1, publish: false, time_limit: None, all_cases: false };
        // Rows go down a pipe whose reader leaves after the first hundred.
        let (reader, writer) = std::io::pipe().unwrap();
        let reading = std::thread::spawn(move || {
            std::io::BufRead::lines(std::io::BufReader::with_capacity(64, reader)).take(100).for_each(drop);
        });
        let file = File::from(std::os::fd::OwnedFd::from(writer));
        let session =
            Session::new(cases, &plan, selected, Recorder::appending(move || Ok(file)), ProgressDrawTarget::hidden());
        let error = session.run(&[Candidate::Reference]).unwrap_err();
        assert!(error.to_string().contains("cannot write results.jsonl"), "{error}");
        let kept = error.downcast::<Unwritten>().unwrap().results;
        assert!(kept.run.partial && kept.peers.len() == 1);
        assert!(kept.outcomes.len() >= 100 && kept.outcomes.len() < all, "{} of {all}", kept.outcomes.len());
        reading.join().unwrap();
    }
}
