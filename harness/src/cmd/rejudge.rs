//! `rejudge`: judge a recorded run again, without its peers.

mod notes;

pub(super) use self::notes::{FEW, Notes, some_of};
use super::last_screen::finish;
use super::selection::{cases_like, pattern_for};
use super::{Adapters, CommandResult, Failure};
use crate::catalogue::{Catalogue, earlier};
use crate::codecs::{self, Vector, judge::Observation};
use crate::record::{self, Line, Recorder};
use crate::session::mark;
use anyhow::Context as _;
use base::case::{ids, ledger};
use base::judge::{Judgement, outcome_of};
use base::rows::attempts::races::Races;
use base::rows::attempts::{self, Attempt, Ran};
use base::rows::{CheckId, Done};
use base::rows::{Outcome, Results, Role, Run, Verdict};
use base::secrets::Secrets;
use base::stored::ids::is_retired;
use base::stored::{self, recordings};
use brokers::stress;
use brokers::transcript::Facts;
use clients::sessions;
use codec::ApiVersion;
use report::bundle::{Archive, EVIDENCE_LIMIT};
use report::merge::add_load;
use serde::Deserialize as _;
use serde::de::DeserializeOwned;
use std::collections::{BTreeSet, HashMap};
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Judge a run saved with --record, or the history of `stress`, again, using the current rules and without running its peers.
///
/// A check whose case is gone or sends other requests keeps its recorded verdict. The command names each such check.
#[derive(clap::Args)]
#[command(after_help = "Examples:
  kafka-conform matrix --peer kfake --record kept
  kafka-conform rejudge kept --out report
  kafka-conform rejudge conform-report/latest/history.jsonl")]
pub struct Args {
    /// The folder that was given to --record, a bundle, or the report folder or history.jsonl of `stress`
    record: PathBuf,
    /// Output folder for the report
    #[arg(long, value_name = "DIR", default_value = "conform-report/rejudged")]
    out: PathBuf,
    /// Also load cases from this folder, which is laid out like vectors/; repeatable
    #[arg(long, value_name = "DIR")]
    vectors: Vec<PathBuf>,
    #[command(flatten)]
    output: super::options::Output,
    #[command(flatten)]
    details: super::options::Details,
    #[command(flatten)]
    adapters: Adapters,
}

/// The most attempts of one check. No release makes that many.
const MOST_ATTEMPTS: usize = 64;
/// The memory for the attempts of one check, in bytes.
const ATTEMPTS_MEMORY: usize = 640 << 20;
/// The most APIs, messages and bundled checks of brokers that records may name. There are half as many.
const MOST_PATTERNS: usize = 20_000;
/// The most checks of one peer whose cases this release lacks, and the longest id of one, in bytes.
const MOST_UNKNOWN: usize = 20_000;
const LONGEST_ID: usize = 1000;

/// Which checks keep their recorded outcome, if they cannot be judged again.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Keep {
    All,
    /// The author of a bundle could otherwise pass any check, by making its transcript unreadable.
    OfUnknownCases,
    Nothing,
}

/// Runs the command.
pub fn run(args: Args) -> CommandResult {
    args.output.apply();
    let begin = || report::folder::begin(&args.out, std::slice::from_ref(&args.record));
    if super::saved_run::is_bundle(&args.record) {
        let judged =
            Archive::open(&args.record).and_then(|archive| of_bundle(&archive, &args.vectors, Keep::OfUnknownCases));
        let (cases, mut results, notes) =
            judged.with_context(|| args.record.display().to_string()).map_err(Failure::of_usage)?;
        notes.mark_incomplete(&mut results);
        notes.tell();
        begin()?;
        return finish(&results, &cases, &args.out, &args.details);
    }
    let history = if args.record.is_dir() { args.record.join(stress::FILE) } else { args.record.clone() };
    if args.record.ends_with(report::ROWS) || !history.is_file() && args.record.join(report::ROWS).is_file() {
        let remedy = "give the folder of --record or a bundle, or use `report render`";
        return Err(Failure::usage(format!("{}: a report has no transcripts: {remedy}", args.record.display())));
    }
    if history.is_file() {
        begin()?;
        return super::stress::report(&history, &args.out, &args.adapters, &args.details, None, Failure::of_usage);
    }
    let unreadable = |what: String| Failure::usage(format!("{}: {what}", args.record.display()));
    let entries = fs::read_dir(&args.record).map_err(|error| unreadable(error.to_string()))?;
    let mut files: Vec<PathBuf> = entries.flatten().map(|entry| entry.path()).collect();
    files.retain(|path| path.extension().is_some_and(|extension| extension == "jsonl"));
    files.sort();
    let cases = cases_in(&files, &args.vectors)?;
    let judged = judge(&cases, &files, Keep::All)?;
    let (mut results, whole, notes) =
        judged.ok_or_else(|| unreadable("there is no record: give a folder written by --record".to_owned()))?;
    notes.mark_incomplete(&mut results);
    notes.tell();
    // Peers judged by `certify` have no manifest here.
    if !results.peers.iter().any(|peer| peer.certified) {
        let candidates = args.adapters.candidates_of_run(&results)?;
        mark(&mut results, &candidates, whole, true);
    }
    begin()?;
    finish(&results, &cases, &args.out, &args.details)
}

/// Judges the transcripts and the history of a bundle, without known deviations.
pub(super) fn of_bundle(
    archive: &Archive,
    vectors: &[PathBuf],
    keep: Keep,
) -> anyhow::Result<(Catalogue, Results, Notes)> {
    let name = archive.transcripts().context("the bundle has no transcripts")?;
    let transcripts = archive.extract(name, EVIDENCE_LIMIT)?;
    let files = [transcripts.path().to_owned()];
    let in_bundle =
        |error: anyhow::Error| anyhow::anyhow!(format!("{error:#}").replace(&*files[0].to_string_lossy(), name));
    let cases = cases_in(&files, vectors).map_err(|failure| in_bundle(failure.error))?;
    let (mut results, _, notes) = judge(&cases, &files, keep).map_err(in_bundle)?.context("there is no record")?;
    if archive.has(stress::FILE) {
        let file = archive.extract(stress::FILE, EVIDENCE_LIMIT)?;
        add_load(&mut results, stress::judge(file.path()).context(stress::FILE)?.results)?;
    }
    Ok((cases, results, notes))
}

/// Loads the cases that these records may name.
fn cases_in(files: &[PathBuf], vectors: &[PathBuf]) -> Result<Catalogue, Failure> {
    let mut selected = BTreeSet::new();
    for path in files {
        for line in record::lines(path)? {
            selected.extend(case_in(&line?).map(pattern_for));
            if selected.len() > MOST_PATTERNS {
                return Err(Failure::usage(format!("{}: too many APIs: not a file from --record", path.display())));
            }
        }
    }
    cases_like(&Vec::from_iter(selected), vectors)
}

/// The id in a line of the type `case`.
fn case_in(line: &str) -> Option<&str> {
    line.strip_prefix("{\"type\":\"case\",\"case\":\"")?.split('"').next()
}

/// Judges the records of a run. Also returns whether the run covered all cases.
fn judge(cases: &Catalogue, files: &[PathBuf], keep: Keep) -> anyhow::Result<Option<(Results, bool, Notes)>> {
    let (judge, mut notes) = (Judge::new(cases, keep), Notes::default());
    let recorder = Recorder::in_memory();
    let mut first = None;
    let mut is_partial = false;
    for path in files {
        let (run, whole, ended) =
            judge.file(path, &recorder, &mut notes).with_context(|| path.display().to_string())?;
        is_partial |= !ended;
        first.get_or_insert((run, whole));
    }
    let Some((run, whole)) = first else { return Ok(None) };
    let (suite, cases_sha256) = (env!("CARGO_PKG_VERSION").to_owned(), cases.sha256.clone());
    let gathered = recorder.into_rows();
    let run = Run { suite, cases_sha256, partial: is_partial, ..run };
    let mut results = Results { run, peers: gathered.peers, outcomes: gathered.outcomes };
    results.sort();
    stored::ids::add_aspects(&mut results.outcomes, &cases.inputs());
    Ok(Some((results, whole && !is_partial, notes)))
}

/// The cases, indexed by id.
struct Judge<'c> {
    vectors: HashMap<&'c str, &'c Vector>,
    exchanges: HashMap<String, (&'c brokers::Case, ApiVersion)>,
    clients: HashMap<String, (&'c clients::calls::ClientCase, ApiVersion)>,
    sessions: HashMap<String, (&'c sessions::SessionCase, ApiVersion)>,
    keep: Keep,
}

fn by_id<'c, C: AsRef<base::case::file::Head>>(
    cases: impl IntoIterator<Item = &'c C>,
) -> HashMap<String, (&'c C, ApiVersion)> {
    let versions = |case: &C| case.as_ref().versions.iter();
    cases.into_iter().flat_map(|case| versions(case).map(move |v| (case.as_ref().id(v), (case, v)))).collect()
}

impl<'c> Judge<'c> {
    fn new(cases: &'c Catalogue, keep: Keep) -> Judge<'c> {
        let vectors = cases.vectors.cases.iter().map(|case| (&*case.id, case)).collect();
        Judge {
            vectors,
            exchanges: by_id(&cases.brokers),
            clients: by_id(&cases.clients),
            sessions: by_id(cases.sessions()),
            keep,
        }
    }

    /// Judges one peer's record. Returns the run, whether it selected all cases, and whether it finished.
    fn file(&self, path: &Path, recorder: &Recorder, notes: &mut Notes) -> anyhow::Result<(Run, bool, bool)> {
        let mut lines = record::lines(path)?;
        let first = lines.next().context("the file is empty")??;
        let Line::Run { run, whole, role, peer } = base::format::from_json(&first).map_err(anyhow::Error::msg)? else {
            anyhow::bail!("the first line is not of type \"run\"");
        };
        let format = stored::format_of(first.as_bytes());
        let (mut facts, mut secrets) = (Facts::default(), Secrets::of_broker());
        let (mut repeated, mut ended, mut row): (Vec<Done>, _, _) = (Vec::new(), false, None);
        let mut races = Races::default();
        let mut judge = |repeated: &mut Vec<Done>, facts: &Facts| {
            let attempt = |mut done: Done| {
                let circumstances = done.take_circumstances();
                let outcome = self.outcome((role, &peer, &run), &mut done, (facts, &mut secrets), notes)?;
                let ran = if done.in_parallel { Ran::InParallel } else { Ran::Alone };
                Some(Attempt {
                    outcome: recordings::with_reason(format, outcome),
                    ran,
                    is_lost: done.lost,
                    circumstances,
                })
            };
            let all = Vec::from_iter(repeated.drain(..).filter_map(attempt));
            if !all.is_empty() {
                let outcome = attempts::settle(&all);
                races.note(&all, &outcome);
                recorder.outcome(outcome);
            }
        };
        let (mut seen, mut memory, mut unknown) = (BTreeSet::new(), 0, 0);
        for (number, text) in (2_u64..).zip(lines) {
            let text = text?;
            let line = match recordings::line(format, &text) {
                Ok(line) => line,
                Err(_) if text.trim().is_empty() => continue,
                // The last line is truncated if the run was killed.
                Err(_) if !text.ends_with('\n') && row.is_none() => break,
                Err(error) => anyhow::bail!("line {number}: {error}"),
            };
            match line {
                Line::Case(done) => {
                    if repeated.last().is_some_and(|last| (&last.case, last.op) != (&done.case, done.op)) {
                        judge(&mut repeated, &facts);
                    }
                    if repeated.is_empty() {
                        memory = 0;
                        let is_known = self.subject(role, &done).is_some();
                        unknown += usize::from(!is_known);
                        anyhow::ensure!(unknown <= MOST_UNKNOWN, "more than {MOST_UNKNOWN} checks have an unknown id");
                        anyhow::ensure!(is_known || done.case.len() <= LONGEST_ID, "line {number}: the id is too long");
                        let is_new = seen.insert((done.case.clone(), done.op));
                        anyhow::ensure!(is_new, "line {number}: {} is recorded twice", done.case);
                    }
                    memory += text.len() + 250 * cases::count_values(&text);
                    anyhow::ensure!(
                        repeated.len() < MOST_ATTEMPTS && memory <= ATTEMPTS_MEMORY,
                        "line {number}: {:.200} has more than {MOST_ATTEMPTS} attempts, or they need more than {} MiB",
                        done.case,
                        ATTEMPTS_MEMORY >> 20
                    );
                    repeated.push(done);
                }
                Line::Met { facts: met } => {
                    judge(&mut repeated, &facts);
                    facts = Facts::deserialize(met)?;
                    anyhow::ensure!(facts.is_consistent(), "the broker's versions are not those that it listed");
                }
                Line::Peer { peer, partial } => {
                    ended = !partial;
                    row = Some((peer, partial));
                }
                Line::Run { .. } => anyhow::bail!("the file contains more than one run"),
            }
        }
        judge(&mut repeated, &facts);
        recorder.settle(&peer, &races);
        if let Some((row, partial)) = row {
            recorder.peer(row, partial);
        }
        Ok((run, whole, ended))
    }

    /// The outcome of one attempt. `None` if its case is unknown, and no recorded outcome stands for it.
    fn outcome(
        &self,
        (role, peer, run): (Role, &str, &Run),
        done: &mut Done,
        (facts, secrets): (&Facts, &mut Secrets),
        notes: &mut Notes,
    ) -> Option<Outcome> {
        let (recorded, subject) = (done.take_outcome(), self.subject(role, done));
        let elapsed = Duration::from_millis(done.elapsed_ms);
        let why = match subject.clone().map(|subject| (subject, self.judge(role, done, facts, secrets, notes))) {
            Some((subject, Ok(judgement))) => return Some(outcome_of(subject, peer, judgement, run.level, elapsed)),
            Some((_, Err(why))) => Some(why.to_string()),
            None => None,
        };
        let may_keep = self.keep == Keep::All || self.keep == Keep::OfUnknownCases && subject.is_none();
        if let Some(recorded) = recorded.filter(|_| may_keep) {
            notes.kept.insert(done.case.clone());
            return Some(Outcome { role, peer: peer.to_owned(), ..recorded });
        }
        notes.unjudged.entry((role, peer.to_owned())).or_default().insert(done.case.clone());
        let outcome = outcome_of(subject?, peer, Judgement::of(Verdict::NotRun, why?), run.level, elapsed);
        Some(Outcome { aspect: None, ..outcome })
    }

    /// The case of a broker's check. A retired one has the form in which it was recorded.
    fn exchange(&self, done: &Done) -> Option<(&'c brokers::Case, ApiVersion)> {
        self.exchanges.get(&done.case).copied().or_else(|| {
            let version = CheckId::parse(&done.case).filter(|_| is_retired(&done.case))?.version;
            Some((earlier::of_broker(&done.case, version, &done.sends)?, version))
        })
    }

    fn subject(&self, role: Role, done: &Done) -> Option<base::judge::Subject> {
        let protocol = definitions::bundled();
        match role {
            Role::Codec => self.vectors.get(&*done.case).map(|case| codecs::judge::subject(case, done.op)),
            Role::Broker => self.exchange(done).map(|(case, version)| case.head.subject(protocol, version, done.op)),
            Role::Client => {
                let of_call = self.clients.get(&done.case).map(|(case, version)| (&case.head, version));
                let found = of_call.or(self.sessions.get(&done.case).map(|(case, version)| (&case.head, version)));
                found.map(|(head, version)| head.subject(protocol, *version, done.op))
            }
            Role::App => None,
        }
    }

    /// Judges one recorded check. The case must exist. The error says why the record is of no use.
    fn judge(
        &self,
        role: Role,
        done: &Done,
        facts: &Facts,
        secrets: &mut Secrets,
        notes: &mut Notes,
    ) -> anyhow::Result<Judgement> {
        let protocol = definitions::bundled();
        match role {
            Role::Codec => {
                let case = self.vectors[&*done.case];
                read(done, &ids::hash(codecs::judge::request(case, done.op)), |answer: Result<_, _>| {
                    codecs::judge::judgement(case, done.op, &Observation::from(answer))
                })
            }
            Role::Broker => {
                let (case, version) = self.exchange(done).context("there is no such case")?;
                let is_current = done.sends == case.head.sends || ledger::is_unchanged(&done.case, &done.sends);
                let earlier = (!is_current).then(|| earlier::of_broker(&done.case, version, &done.sends)).flatten();
                notes.by_earlier_form.extend(earlier.map(|_| done.case.clone()));
                let case = earlier.unwrap_or(case);
                secrets.set_by(case);
                read(
                    done,
                    if is_current { &done.sends } else { &case.head.sends },
                    |record: brokers::traffic::Record| {
                        let variables = &record.transcript.variables;
                        brokers::judge::Judge { protocol, case, version, facts, variables, secrets }
                            .judge_record(&record)
                    },
                )
            }
            Role::Client if let Some((case, version)) = self.sessions.get(&done.case) => {
                read(done, &case.head.sends, |record| sessions::judge(case, *version, &record))
            }
            Role::Client => {
                let (case, version) = self.clients[&done.case];
                let is_current = done.sends == case.head.sends;
                let earlier = (!is_current).then(|| earlier::of_client(&done.case, version, &done.sends)).flatten();
                notes.by_earlier_form.extend(earlier.map(|_| done.case.clone()));
                let case = earlier.unwrap_or(case);
                read(done, &case.head.sends, |record| clients::calls::judge(protocol, case, version, &record))
            }
            Role::App => anyhow::bail!("no run of an application is recorded"),
        }
    }
}

/// Judges a record, unless the case's input has changed.
fn read<R: DeserializeOwned>(
    done: &Done,
    sends: &str,
    judge: impl FnOnce(R) -> Judgement,
) -> anyhow::Result<Judgement> {
    anyhow::ensure!(done.sends == sends, "the case's input has changed since it was recorded");
    R::deserialize(&done.record).map(judge).map_err(|error| anyhow::anyhow!("the record cannot be read: {error}"))
}
