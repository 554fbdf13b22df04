//! The clients of a run. Each is a thread with a driver of its own, and notes what it does in the history.

mod client;
mod group;
mod payload;
mod queue;
mod readers;
mod seat;
mod setup;
mod worker;
mod writers;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use records::Codec;

pub use self::client::Client;
pub use self::readers::follow_end;
use self::worker::Worker;
use super::Log;
use super::event::{Head, Op, Part, Place, Process, Time, TroubleKind};
use base::driver::producer::Transactions;
use base::driver::{Driver, Partition};
use base::interrupt::{interrupted, pause};
use base::parallel::{in_parts, locked};
use base::peer::session::Feature;
use base::rows::{Peer, Run};
use base::wire::watch::Watch;

/// The process that stands for the suite itself, with its faults.
pub const SUITE: Process = 0;
/// The partitions of each topic.
const PARTITIONS: Place = 4;

/// What the user chose.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The name of the first topic, and the start of all other names.
    pub name: String,
    pub seed: u64,
    pub parts: BTreeSet<Part>,
    /// The most records that all producers together send in a second.
    pub rate: u64,
    /// How long a write or the final read may make no progress.
    pub patience: Duration,
    /// Acks 1.
    pub trusts_leader: bool,
    /// Whether to use transaction version 1 even if the broker has 2.
    pub old_transactions: bool,
    pub topic_configs: BTreeMap<String, String>,
    /// Whether the network may send a request again, so that a refusal is not final.
    pub has_replays: bool,
    /// The real client that does the work in place of the suite's own.
    pub client: Option<Client>,
    /// Whether a network and a login that the suite does not control lie between it and the broker.
    pub is_external: bool,
}

impl Settings {
    /// All parts, with the guarantees that Kafka offers.
    pub fn new(name: &str, seed: u64, rate: u64, patience: Duration) -> Settings {
        let (name, parts) = (name.to_owned(), Part::all().collect());
        Settings {
            name,
            seed,
            parts,
            rate,
            patience,
            trusts_leader: false,
            old_transactions: false,
            topic_configs: BTreeMap::new(),
            has_replays: false,
            client: None,
            is_external: false,
        }
    }

    /// How long the final read may take after work of this length, also if it makes progress.
    fn final_read_limit(&self, work: Duration) -> Duration {
        (2 * (work + self.patience)).max(Duration::from_secs(60))
    }

    /// Says what to do if the broker denies access.
    fn rights(&self) -> String {
        let prefix = self.name.rsplit_once("conform-").unwrap_or_default().0;
        format!(
            "grant the suite's user all rights on the topics, groups and transactional ids named {prefix}conform-*, \
             or give the start of the user's own names with --prefix"
        )
    }

    /// The name of the first topic, and that of its copy.
    pub fn topics(&self) -> [String; 2] {
        [self.name.clone(), format!("{}-copies", self.name)]
    }
}

/// Returns a new client of the broker.
pub type Connect<'c> = &'c (dyn Fn() -> Driver + Sync);

/// What a process does.
#[derive(Clone, Copy)]
struct Job {
    part: Part,
    name: &'static str,
    count: usize,
    work: fn(&mut Worker),
}

const JOBS: [Job; 9] = [
    Job { part: Part::Produce, name: "producer", count: 4, work: writers::produce },
    Job { part: Part::Produce, name: "reader", count: 1, work: readers::follow },
    Job { part: Part::Transactions, name: "transactor", count: 2, work: writers::transact },
    Job { part: Part::Copy, name: "copier", count: 2, work: group::copy },
    Job { part: Part::Groups, name: "member", count: 3, work: group::consume },
    Job { part: Part::Pipeline, name: "pipeliner", count: 1, work: writers::pipeline },
    Job { part: Part::ConsumerGroups, name: "consumer", count: 3, work: group::consume },
    Job { part: Part::MixedGroups, name: "mixed-member", count: 3, work: group::consume },
    // With more members than partitions, they share each.
    Job { part: Part::ShareGroups, name: "sharer", count: PARTITIONS as usize + 1, work: queue::consume },
];

/// What a real client does, each with the feature that it takes. Without that, the suite's own client stands in.
const JOBS_OF_CLIENT: [(Feature, Job); 4] = [
    (Feature::Producer, Job { count: 2, work: client::produce, ..JOBS[0] }),
    (Feature::Consumer, Job { work: client::follow, ..JOBS[1] }),
    (Feature::Transactions, Job { count: 1, work: client::transact, ..JOBS[2] }),
    (Feature::Group, Job { count: 2, work: client::consume, ..JOBS[4] }),
];

/// The topics of a run, and the work that its broker supports.
#[derive(Debug)]
pub struct Workload {
    pub settings: Settings,
    /// Those of the first topic, and then those of its copy.
    pub partitions: Vec<Partition>,
    pub replicas: usize,
    pub is_idempotent: bool,
    /// What the user should know about this run.
    pub notes: Vec<String>,
    /// The address that a real client gets.
    pub bootstrap: String,
    /// Whether its group has the protocol of KIP-848.
    has_new_groups: bool,
    transactions: Transactions,
    codecs: Vec<Codec>,
    left_out: BTreeMap<Part, String>,
    weakened_by: Option<String>,
}

/// A run in progress.
pub struct Stage<'s> {
    pub log: &'s Log,
    pub workload: &'s Workload,
    is_over: AtomicBool,
    /// When the next record may be sent.
    pace: Mutex<Instant>,
    /// The number of batches that each process has had acknowledged.
    acknowledged: Vec<AtomicU64>,
    has_stopped: AtomicBool,
    /// The offset after all that a real client's group has read, by partition.
    reached_by_group: Mutex<[i64; PARTITIONS as usize]>,
    unanswered: Mutex<Unanswered>,
}

/// For each process and node, the first request without a response since the last response: the time of its error, and its API.
pub type Unanswered = BTreeMap<(Process, Option<i32>), (Time, String)>;

impl Stage<'_> {
    /// Whether the run has to end early.
    pub fn has_stopped(&self) -> bool {
        self.has_stopped.load(Ordering::Relaxed) || interrupted() || self.log.has_failed()
    }

    /// Ends the run without a final read.
    pub fn stop(&self, why: String) {
        if !self.has_stopped.swap(true, Ordering::Relaxed) {
            self.log.note(SUITE, None, Op::Stopped { why });
        }
    }

    /// Whether the clients have to end their work.
    pub fn is_over(&self) -> bool {
        self.is_over.load(Ordering::Relaxed) || self.has_stopped()
    }

    /// Tells the clients to end their work.
    pub fn end(&self) {
        self.is_over.store(true, Ordering::Relaxed);
    }

    /// Sleeps, unless the work is over sooner.
    pub fn sleep(&self, time: Duration) {
        let until = Instant::now() + time;
        while !self.is_over() && Instant::now() < until {
            pause(until.saturating_duration_since(Instant::now()).min(Duration::from_millis(50)));
        }
    }

    /// How many batches each idempotent producer has had acknowledged.
    pub fn acknowledged(&self) -> Vec<u64> {
        self.acknowledged[1..=JOBS[0].count].iter().map(|count| count.load(Ordering::Relaxed)).collect()
    }

    /// Waits until the rate allows this many records.
    fn wait_for_turn(&self, records: u32) {
        let (now, share) =
            (Instant::now(), Duration::from_secs(records.into()).div_f64(self.workload.settings.rate as f64));
        let turn = {
            let mut pace = locked(&self.pace);
            // A short stall may be made up for.
            let turn = now.checked_sub(Duration::from_millis(100)).map_or(*pace, |earliest| earliest.max(*pace));
            *pace = turn + share;
            turn
        };
        self.sleep(turn.saturating_duration_since(now));
    }
}

/// Runs a workload, and adds the breaches that its workers cannot note: those of the setup, and those that gave no error.
pub fn noting_breaches<T>(log: &Log, watches: &[&Watch], run: impl FnOnce() -> T) -> T {
    let note = |is_usable| {
        let breaches = watches.iter().flat_map(|watch| watch.breaches());
        for breach in breaches.filter(|breach| breach.is_usable() == is_usable) {
            let kind = Some(TroubleKind::Breach);
            log.note(SUITE, None, Op::Trouble { part: Part::Produce, what: breach.to_string(), kind });
        }
    };
    note(false);
    let result = run();
    note(true);
    result
}

impl Workload {
    pub fn has(&self, part: Part) -> bool {
        !self.left_out.contains_key(&part)
    }

    /// Each process after the suite's, with its name.
    fn jobs(&self) -> impl Iterator<Item = (Job, String)> {
        let of_client = |own: Job| {
            let has = |feature| self.settings.client.as_ref().is_some_and(|client| client.has(feature));
            JOBS_OF_CLIENT
                .into_iter()
                .find(|(feature, job)| job.name == own.name && has(*feature))
                .map_or(own, |(_, job)| job)
        };
        let jobs = JOBS.into_iter().filter(|job| self.has(job.part)).map(of_client);
        jobs.flat_map(|job| (1..=job.count).map(move |number| (job, format!("{}-{number}", job.name))))
    }

    /// The process that uses a transactional id.
    pub fn process_of(&self, transactional_id: &str) -> Option<Process> {
        (1..).zip(self.jobs()).find(|(_, (_, name))| self.named(name) == transactional_id).map(|(process, _)| process)
    }

    /// The group and the transactional ids of a real client.
    pub fn coordinated(&self) -> impl Iterator<Item = String> {
        let transactors = self.jobs().filter(|(job, _)| job.part == Part::Transactions);
        transactors.map(|(_, name)| self.named(&name)).chain([self.named("group")])
    }

    fn named(&self, what: &str) -> String {
        format!("{}-{what}", self.settings.name)
    }

    pub fn head(&self, run: Run, peer: Peer, repeat: Vec<String>) -> Head {
        let name =
            |place: Place| format!("{}-{}", if place < PARTITIONS { "events" } else { "copies" }, place % PARTITIONS);
        let jobs = self.jobs().map(|(_, name)| name);
        Head {
            format: base::format::CURRENT,
            run,
            peer,
            repeat,
            partitions: (0..).take(self.partitions.len()).map(name).collect(),
            processes: ["suite".to_owned()].into_iter().chain(jobs).chain(["final-reader".to_owned()]).collect(),
            left_out: self.left_out.clone(),
            weakened_by: self.weakened_by.clone(),
            may_repeat: self.settings.client.is_some() && !self.is_idempotent,
            patience_seconds: self.settings.patience.as_secs(),
        }
    }

    /// Runs the clients, which `through` connects, until `meanwhile` returns. That must have healed its faults by then.
    /// A last client, which `direct` connects, then writes to each partition and reads it from its start.
    pub fn run(&self, log: &Log, through: Connect, direct: Connect, meanwhile: impl FnOnce(&Stage)) -> Unanswered {
        let last = 1 + self.jobs().count() as Process;
        let stage = &Stage {
            log,
            workload: self,
            is_over: false.into(),
            pace: Instant::now().into(),
            acknowledged: (0..=last).map(|_| 0.into()).collect(),
            has_stopped: false.into(),
            reached_by_group: Mutex::default(),
            unanswered: Mutex::default(),
        };
        let began = Instant::now();
        std::thread::scope(|scope| {
            for (process, (job, name)) in (1..).zip(self.jobs()) {
                scope.spawn(move || (job.work)(&mut Worker::new(stage, process, job.part, name, through())));
            }
            meanwhile(stage);
            stage.end();
        });
        let finisher = || {
            let mut worker = Worker::new(stage, last, Part::Produce, String::new(), direct());
            worker.is_last = true;
            worker
        };
        // A new producer aborts the transaction that an old one left open.
        let transactional =
            Vec::from_iter(self.jobs().filter(|(job, _)| [Part::Transactions, Part::Copy].contains(&job.part)));
        in_parts(transactional.len(), |number| {
            finisher().start_producer(Some(self.named(&transactional[number].1))).is_some()
        });
        let limit = self.settings.final_read_limit(began.elapsed());
        let whole = in_parts(self.partitions.len(), |place| readers::finish(&mut finisher(), place as Place, limit));
        if !stage.has_stopped() {
            log.note(
                last,
                None,
                Op::Finished { whole: (0..).zip(whole).filter(|(_, whole)| *whole).map(|(place, _)| place).collect() },
            );
        }
        std::mem::take(&mut locked(&stage.unanswered))
    }
}
