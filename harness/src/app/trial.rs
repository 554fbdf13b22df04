//! One start of a program on a cluster of its own. It feeds the program, collects its output, and restarts it as an
//! orchestrator would.

mod feeding;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::process::{Command, ExitStatus};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant, SystemTime};

use anyhow::{Context as _, bail, ensure};
use codec::ApiVersion;
use contract::Dialect;
use show::text::listed;
use tempfile::TempDir;

use super::cluster::{Cluster, PARTITIONS, Trouble};
use super::elsewhere::{self, Listing};
use super::fence::{Barred, Fence, Real};
use super::form::{Form, Ids, MOST_RECORDS};
use super::instance::{Instance, in_words};
use super::ledger::{Gap, Ledger, RECORDS, Usual};
use super::topics::Topics;
use super::traffic::Traffic;
use crate::proxy::Proxy;
use base::driver::consent::Consent;
use base::driver::{Driver, Node, Partition};
use base::interrupt::{interrupted, pause};
use base::parallel::{cores, locked};
use base::shell;
use base::wire::port::{Port, listen_anew};

/// The records that have to come out before a situation begins.
const PRELUDE: usize = 60;
const TICK: Duration = Duration::from_millis(50);
/// The time between SIGTERM and SIGKILL, as in Docker.
const GRACE: Duration = Duration::from_secs(10);
/// How long an instance that has ended by itself stays away.
const RESTART: Duration = Duration::from_secs(1);
/// A program that ends so often without progress does not recover.
const ENDINGS: usize = 3;
/// How long a record may still come after its group has committed past it. A client may be in a backoff.
const STRAGGLING: Duration = Duration::from_secs(3);

/// The user's program, and what the user has said about it.
pub(crate) struct Program {
    pub command: Vec<String>,
    pub form: Form,
    /// The topic to feed.
    pub topic: Option<String>,
    /// The line of `--outputs`.
    pub outputs: Option<String>,
    /// How long it may make no progress.
    pub patience: Duration,
}

/// What all trials of a run share.
pub(crate) struct Tries {
    pub program: Program,
    /// Makes the ids of this run its own.
    run: u32,
    count: AtomicUsize,
    /// Programs that all start at once would starve each other.
    turns: Vec<Mutex<()>>,
}

impl Tries {
    pub fn new(program: Program) -> Tries {
        let turns = Vec::from_iter((0..cores()).map(|_| Mutex::new(())));
        Tries { program, run: chrono::Utc::now().timestamp_subsec_nanos() / 1_000, count: AtomicUsize::new(0), turns }
    }
}

impl Program {
    pub(super) fn reads_a_file(&self) -> bool {
        self.command.iter().any(|word| word.contains("{input}"))
    }

    /// Whether all its trials write to one database, or to another place outside of Kafka.
    pub(super) fn has_one_store(&self) -> bool {
        self.outputs.as_ref().is_some_and(|line| !line.contains("{dir}") && !line.contains("{log}"))
    }
}

/// Where a program gets its records.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Source {
    /// The partitions that it reads, and how many the topic has.
    Topic { name: String, partitions: Vec<i32>, count: usize },
    /// Lines in the file `{input}`.
    File,
    /// Lines on its standard input.
    Stdin,
}

/// What the first trial has shown.
#[derive(Debug)]
pub(super) struct Flow {
    pub source: Source,
    /// The further topics that it reads.
    pub unfed: Vec<String>,
    pub groups: BTreeSet<String>,
    pub written: BTreeSet<String>,
    /// The topics that it expects to exist.
    pub provided: BTreeSet<String>,
    pub used: Vec<(&'static str, ApiVersion)>,
    /// The APIs and codes of the errors that it gets anywhere.
    pub refusals: BTreeSet<(&'static str, i16)>,
    /// How long it takes to start.
    pub startup: Duration,
}

impl Flow {
    pub fn sentence(&self) -> String {
        let names = |all: &mut dyn Iterator<Item = &String>| listed(&Vec::from_iter(all.map(String::as_str)), "and");
        let reads = match (&self.source, self.groups.len()) {
            (Source::Topic { name, .. }, 0) => format!("{name} without a group"),
            (Source::Topic { name, .. }, _) => format!("{name} as the group {}", names(&mut self.groups.iter())),
            (Source::File, _) => "the lines of {input}".to_owned(),
            (Source::Stdin, _) => "lines from its standard input".to_owned(),
        };
        let writes = if self.written.is_empty() { "no topic".to_owned() } else { names(&mut self.written.iter()) };
        let unfed = format!(" It also reads {}, which --topic can choose.", names(&mut self.unfed.iter()));
        format!("It reads {reads}, and writes {writes}.{}", if self.unfed.is_empty() { "" } else { &unfed })
    }
}

#[derive(Clone, Copy)]
pub(super) enum Venue<'v> {
    /// If the trials share a state, each has other offsets, because the program may remember those that it has seen.
    Own {
        dialect: &'v Dialect,
        shares_state: bool,
    },
    Real(&'v Real<'v>),
}

enum Backend {
    Own(Cluster),
    Real(Proxy, Arc<Fence>),
}

/// How the wait for the last records has ended.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Ending {
    /// Each record has come out, or never will.
    Settled,
    Stalled(Duration),
    /// It ends again and again. The status is the last one.
    Crashing(ExitStatus),
    /// It reads its standard input, and has told its caller of a failure.
    Failed(ExitStatus),
}

pub(super) struct Trial<'t> {
    pub program: &'t Program,
    // The instances end before their cluster and their folder.
    first: Instance,
    second: Option<Instance>,
    backend: Backend,
    folder: TempDir,
    ports: Vec<Port>,
    pub ids: Ids,
    traffic: Arc<Mutex<Traffic>>,
    topics: Topics,
    pub source: Option<Source>,
    /// The first offset of the input.
    base: i64,
    /// The partitions of each topic that the suite writes or reads.
    partitions: BTreeMap<String, Vec<Partition>>,
    listing: Option<Listing>,
    /// Why the last run of `--outputs` has failed.
    pub unlisted: Option<anyhow::Error>,
    pub ledger: Ledger,
    began: SystemTime,
    pub patience: Duration,
    /// When a judged record last came out, or the program started.
    moved: Instant,
    /// When any record did.
    stirred: Instant,
    /// How the first instance has ended by itself since the last progress, each time.
    endings: Vec<ExitStatus>,
    pub has_ever_ended: bool,
    /// Since when it is away. The suite then starts it again.
    away: Option<Instant>,
    /// Whether the suite has ended it.
    is_stopped: bool,
    turn: Option<MutexGuard<'t, ()>>,
}

/// The places of a trial that the user's commands can name.
fn placeholders(folder: &TempDir) -> [(&'static str, String); 3] {
    ["{dir}", "{input}", "{log}"]
        .map(|name| (name, folder.path().join(name.trim_matches(['{', '}'])).display().to_string()))
}

fn instance(program: &Program, backend: &Backend, folder: &TempDir, ports: &mut Vec<Port>) -> anyhow::Result<Instance> {
    let (listener, port) = listen_anew()?;
    let number = listener.local_addr()?.port();
    base::wire::port::close(listener);
    ports.push(port);
    let bootstrap = backend.address().to_string();
    let own =
        [("{bootstrap}", bootstrap.clone()), ("{port}", number.to_string()), ("{instance}", ports.len().to_string())];
    let values = Vec::from_iter(placeholders(folder).into_iter().chain(own));
    let filled = |word: &String| values.iter().fold(word.clone(), |word, (name, value)| word.replace(name, value));
    let mut command = Command::new(filled(&program.command[0]));
    command.args(program.command[1..].iter().map(filled)).env("KAFKA_BOOTSTRAP_SERVERS", bootstrap);
    Instance::start(command, folder.path().join("log"))
}

impl Backend {
    fn address(&self) -> std::net::SocketAddr {
        match self {
            Backend::Own(cluster) => cluster.address(),
            Backend::Real(proxy, _) => proxy.address(),
        }
    }

    /// Makes what a program finds in production: its topics, and the offsets of an earlier run.
    fn prepare(&self, topics: &mut Topics, program: &Program, flow: Option<&Flow>, base: i64) -> anyhow::Result<()> {
        match (self, flow.map(|flow| (flow, &flow.source))) {
            (Backend::Own(cluster), Some((flow, Source::Topic { name, count, .. }))) => cluster.with_model(|model| {
                model.add_topic_from(name, *count, base);
                flow.groups.iter().for_each(|group| model.commit_all(group, name, base));
            }),
            (Backend::Own(cluster), None) => {
                program
                    .topic
                    .iter()
                    .for_each(|name| cluster.with_model(|model| model.add_topic_from(name, PARTITIONS, 0)));
            }
            (Backend::Real(..), Some((flow, _))) => {
                for name in &flow.provided {
                    topics.create(name, PARTITIONS as i32).context("the suite cannot create the program's topics")?;
                }
            }
            _ => {}
        }
        Ok(())
    }
}

impl Drop for Trial<'_> {
    /// Files get stand-ins for the program's topics and groups.
    fn drop(&mut self) {
        let (traffic, mut names) = (locked(&self.traffic), base::private::names());
        let read = traffic.positions.keys().map(|(topic, _)| topic).chain(&self.program.topic);
        read.chain(&traffic.written).chain(&traffic.groups).for_each(|name| names.learn(name.as_bytes()));
    }
}

impl<'t> Trial<'t> {
    /// Without `is_patient`, it waits half as long.
    pub fn start(tries: &'t Tries, venue: Venue, flow: Option<&Flow>, is_patient: bool) -> anyhow::Result<Trial<'t>> {
        let (program, number) = (&tries.program, tries.count.fetch_add(1, Ordering::Relaxed));
        let turn = Some(locked(&tries.turns[number % tries.turns.len()]));
        ensure!(!interrupted(), "the run was interrupted");
        let ids = Ids::new(tries.run, number);
        let traffic = Arc::new(Mutex::new(Traffic::new(ids.clone())));
        let (backend, base) = match venue {
            Venue::Own { dialect, shares_state } => {
                let base = if shares_state { number * MOST_RECORDS } else { 0 };
                (Backend::Own(Cluster::start(dialect, traffic.clone())?), base as i64)
            }
            Venue::Real(real) => {
                real.fence_in(traffic.clone()).map(|(proxy, fence)| (Backend::Real(proxy, fence), 0))?
            }
        };
        let node = Node::new(vec![backend.address()], Default::default(), [Consent::Describe, Consent::Writes].into());
        let mut topics = Topics::new(Driver::new(vec![node]));
        backend.prepare(&mut topics, program, flow, base)?;
        let (folder, mut ports, began) = (tempfile::tempdir()?, Vec::new(), SystemTime::now());
        std::fs::create_dir(folder.path().join("dir"))?;
        std::fs::write(folder.path().join("input"), "")?;
        let quoted = |line: String, (name, path): (&str, String)| line.replace(name, &shell::quote(&path));
        let line = program.outputs.clone().map(|line| placeholders(&folder).into_iter().fold(line, quoted));
        let patience = if is_patient { program.patience } else { program.patience / 2 };
        Ok(Trial {
            program,
            first: instance(program, &backend, &folder, &mut ports)?,
            second: None,
            listing: line.map(|line| Listing::new(line, folder.path().join("list"))),
            unlisted: None,
            source: flow.map(|flow| flow.source.clone()),
            partitions: BTreeMap::new(),
            ledger: Ledger::default(),
            patience: patience + flow.map_or(Duration::ZERO, |flow| 2 * flow.startup),
            moved: Instant::now(),
            stirred: Instant::now(),
            endings: Vec::new(),
            has_ever_ended: false,
            away: None,
            is_stopped: false,
            backend,
            folder,
            ports,
            ids,
            traffic,
            topics,
            base,
            began,
            turn,
        })
    }

    pub fn traffic(&self) -> MutexGuard<'_, Traffic> {
        locked(&self.traffic)
    }

    /// Situations play only there.
    pub fn cluster(&self) -> &Cluster {
        let Backend::Own(cluster) = &self.backend else { unreachable!("a real broker gets only a calm run") };
        cluster
    }

    /// What the fence before a real broker has stopped.
    pub fn barred(&self) -> Option<Barred> {
        if let Backend::Real(_, fence) = &self.backend { *locked(&fence.barred) } else { None }
    }

    pub fn log(&self) -> String {
        self.first.log()
    }

    /// How the program has last ended by itself, unless it has made progress since.
    pub fn last_ending(&self) -> Option<ExitStatus> {
        self.endings.last().copied()
    }

    pub fn idle(&self) -> Duration {
        self.moved.elapsed()
    }

    /// Lets a little time pass.
    pub fn tick(&mut self) -> anyhow::Result<()> {
        pause(TICK);
        ensure!(!interrupted(), "the run was interrupted");
        self.collect(false)?;
        if self.is_stopped {
            return Ok(());
        }
        match self.away {
            None if let Some(status) = self.first.status() => {
                self.traffic().note_event(&format!("it ends with {}", in_words(status)));
                self.endings.push(status);
                (self.away, self.has_ever_ended) = (Some(Instant::now()), true);
                self.bury(&BTreeSet::new());
            }
            // The lines that it has read are gone.
            Some(since) if since.elapsed() >= RESTART && self.source != Some(Source::Stdin) => self.start_again()?,
            _ => {}
        }
        Ok(())
    }

    fn bury(&self, spared: &BTreeSet<String>) {
        if let Backend::Own(cluster) = &self.backend {
            cluster.bury(spared);
        }
    }

    pub fn kill(&mut self) {
        self.first.kill();
        self.is_stopped = true;
        self.traffic().note_event("it is killed");
        self.bury(&BTreeSet::new());
    }

    /// Sends SIGTERM, or ends its input. [`Trial::await_end`] follows.
    pub fn ask_to_stop(&mut self) {
        self.is_stopped = true;
        if self.source == Some(Source::Stdin) { self.first.close_input() } else { self.first.terminate() }
    }

    pub fn has_ended(&mut self) -> bool {
        self.first.status().is_some()
    }

    /// Returns `None` if it had to be killed.
    pub fn await_end(&mut self) -> anyhow::Result<Option<ExitStatus>> {
        self.wait(GRACE, Trial::has_ended)?;
        let status = self.first.status();
        self.first.kill();
        self.bury(&BTreeSet::new());
        Ok(status)
    }

    pub fn start_again(&mut self) -> anyhow::Result<()> {
        self.traffic().note_event("it is started again");
        (self.is_stopped, self.away, self.moved) = (false, None, Instant::now());
        self.first.start_again()
    }

    pub fn start_second(&mut self) -> anyhow::Result<()> {
        self.traffic().note_event("a second instance starts");
        self.second = Some(instance(self.program, &self.backend, &self.folder, &mut self.ports)?);
        Ok(())
    }

    pub fn has_second_ended(&mut self) -> bool {
        self.second.as_mut().is_none_or(|second| second.status().is_some())
    }

    /// The members and transactions of the first instance are `spared`.
    pub fn stop_second(&mut self, spared: &BTreeSet<String>) -> anyhow::Result<()> {
        self.traffic().note_event("the second instance gets SIGTERM");
        self.second.iter_mut().for_each(Instance::terminate);
        self.wait(GRACE, Trial::has_second_ended)?;
        self.second = None;
        self.bury(spared);
        Ok(())
    }

    /// Returns whether `is_done` came true within the time.
    pub fn wait(&mut self, time: Duration, is_done: impl FnMut(&mut Self) -> bool) -> anyhow::Result<bool> {
        self.flow(0, time, is_done)
    }

    /// Waits as long as the program makes progress. Further records keep coming, because it may wait for a full batch.
    pub fn await_progress(&mut self, mut is_done: impl FnMut(&mut Self) -> bool) -> anyhow::Result<Ending> {
        self.moved = Instant::now();
        while !is_done(self) {
            let most = if self.source == Some(Source::Stdin) { 1 } else { ENDINGS };
            match self.last_ending() {
                Some(status) if self.endings.len() >= most => return Ok(Ending::Crashing(status)),
                _ if self.idle() > self.patience => return Ok(Ending::Stalled(self.patience)),
                _ => self.fill().and_then(|()| self.tick())?,
            }
        }
        Ok(Ending::Settled)
    }

    /// Waits until it asks for the end of each of its partitions. A new group skips what was written before.
    pub fn await_reader(&mut self) -> anyhow::Result<bool> {
        let is_ready = |trial: &Trial| {
            let Some(Source::Topic { name, partitions, .. }) = &trial.source else { return true };
            let positions = &trial.traffic().positions;
            partitions.iter().all(|index| positions.get(&(name.clone(), *index)) >= Some(&trial.base))
        };
        self.wait(self.patience, |trial| is_ready(trial) || trial.endings.len() >= ENDINGS)?;
        Ok(is_ready(self))
    }

    /// Shows that the program works as usual, so that what follows is due to the situation.
    pub fn warm_up(&mut self, usual: &Usual) -> anyhow::Result<()> {
        ensure!(self.await_reader()?, "it did not start to read");
        self.feed(PRELUDE)?;
        let ending = self.await_progress(|trial| trial.ledger.missing(usual).is_empty())?;
        ensure!(ending == Ending::Settled, "it did not put out its usual records before the situation began");
        self.turn = None;
        Ok(())
    }

    /// Feeds all records, waits until they are through, and stops the program.
    pub fn run_calmly(&mut self) -> anyhow::Result<()> {
        if self.await_reader()? {
            self.feed(RECORDS)?;
            // Another sink may still get its first record.
            self.await_progress(|trial| trial.idle() > RESTART && trial.ledger.is_through())?;
        }
        self.turn = None;
        self.stop().map(drop)
    }

    /// Ends the trouble, feeds the remaining records, waits for them, and stops the program.
    pub fn finish(&mut self, usual: &Usual) -> anyhow::Result<Ending> {
        if let Backend::Own(cluster) = &self.backend {
            cluster.cause(Trouble::None);
        }
        // An end is a fair answer to a trouble. Only those after it count.
        if self.source != Some(Source::Stdin) {
            self.endings.clear();
        }
        self.feed(RECORDS)?;
        let ending = self.await_progress(|trial| {
            let missing = trial.ledger.missing(usual);
            let is_final = trial.idle() > STRAGGLING && trial.has_group() && !trial.traffic().has_stages();
            missing.is_empty() || is_final && trial.lost(usual) == missing
        })?;
        let status = self.stop()?;
        if let Some(error) = self.unlisted.take() {
            bail!(error);
        }
        let failure = status.filter(|status| !status.success() && self.source == Some(Source::Stdin));
        Ok(failure.map_or(ending, Ending::Failed))
    }

    fn stop(&mut self) -> anyhow::Result<Option<ExitStatus>> {
        self.ask_to_stop();
        let status = self.await_end()?;
        self.collect(true).map(|()| status)
    }

    fn has_group(&self) -> bool {
        matches!((&self.backend, &self.source), (Backend::Own(_), Some(Source::Topic { .. })))
            && !self.traffic().groups.is_empty()
    }

    /// The missing records that no restart reads again.
    pub fn committed_past<'u>(&self, usual: &'u Usual) -> Vec<Gap<'u>> {
        let (Backend::Own(cluster), Some(Source::Topic { name, .. })) = (&self.backend, &self.source) else {
            return Vec::new();
        };
        let (groups, mut missing) = (cluster.committed(name, self.base), self.ledger.missing(usual));
        missing.retain(|gap| {
            let input = self.ledger.inputs[&gap.index];
            !groups.is_empty() && groups.iter().all(|offsets| offsets.get(&input.partition) > Some(&input.offset))
        });
        missing
    }

    /// The missing records that the program has left behind. Without a later output, they could wait in a topic of its own.
    pub fn lost<'u>(&self, usual: &'u Usual) -> Vec<Gap<'u>> {
        self.ledger.overtaken(if self.has_group() { self.committed_past(usual) } else { self.ledger.missing(usual) })
    }

    /// A file in which the program may keep these records.
    pub fn file_with(&self, gaps: &[Gap]) -> Option<PathBuf> {
        let (indexes, own) = (gaps.iter().map(|gap| gap.index).collect(), self.folder.path().join("dir"));
        let file = elsewhere::file_with(&indexes, &self.ids, &[&own, ".".as_ref()], self.began)?;
        Some(file.strip_prefix(own).map_or_else(|_| file.clone(), |name| PathBuf::from("{dir}").join(name)))
    }
}
