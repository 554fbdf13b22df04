//! `contract try`: lets real clients meet each deviation, and writes what became of them.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::time::Duration;

use anyhow::Context as _;
use base::interrupt::{self, interrupted, pause};
use base::parallel::{cores, in_parts, locked};
use base::pattern::matches;
use base::peer::{self, Adapter, Launch, PeerVersion};
use base::rows::Role;
use base::timeouts::PATIENCE;
use base::{output, writer};
use clients::calls::{self, Client, ClientCase};
use clients::sessions::witness::{End, Testimony};
use clients::sessions::{self, Abilities, warm_up};
use contract::{Answers, CLIENTS, Deviation, Fate, Harm, Ruling, Trials};
use kafka_conform::catalogue::{Catalogue, Selection};
use kafka_conform::cmd::{CommandResult, Exit};

use super::journal::{Entry, Journal};
use super::search;

const FILE: &str = "vectors/contract/trials.txt";

const HEAD: &str = "\
# What became of real clients that met each deviation. `cargo xtask contract try` writes this file.
# docs/maintainers/contract.md explains it. The clients:
";

/// Let real clients meet each deviation, and write vectors/contract/trials.txt. It resumes after a stop
#[derive(clap::Args)]
pub(super) struct Args {
    /// Only go on with the trials of this client, and write nothing; repeatable
    #[arg(long, value_parser = CLIENTS.map(|(name, _)| name))]
    client: Vec<String>,
    /// Only try the fields of these APIs, write nothing, and exit with 1 if a ruling would change; repeatable
    #[arg(long, conflicts_with = "client")]
    check: Vec<String>,
    /// Look again for which deviations each case has room, after the answers or the notes have changed
    #[arg(long)]
    anew: bool,
    /// The folder of the results so far. It names the clients that crash, so keep it private
    #[arg(long, value_name = "DIR", default_value = "target/contract/trials")]
    journals: PathBuf,
    /// Run N sessions at once, each in a process of its own [default: 12 for each core]
    #[arg(long, value_name = "N")]
    jobs: Option<usize>,
}

pub(super) fn run(args: &Args) -> CommandResult {
    interrupt::catch_interrupts()?;
    std::fs::create_dir_all(&args.journals).with_context(|| args.journals.display().to_string())?;
    let mut journals = Vec::new();
    for (name, _) in
        CLIENTS.into_iter().filter(|(name, _)| args.client.is_empty() || args.client.iter().any(|one| one == name))
    {
        let mut peers = peer::in_roles(&[])?.into_iter();
        let (_, newest) =
            peers.rfind(|(role, peer)| *role == Role::Client && peer.manifest.name == name).context(name)?;
        let journal = try_client(args, &newest).with_context(|| newest.name())?;
        journals.push((newest, journal));
    }
    let trials = merged(&journals);
    if !args.check.is_empty() {
        return check(&trials, &args.check);
    } else if args.client.is_empty() {
        let names = String::from_iter(journals.iter().map(|(peer, _)| format!("#   {}\n", peer.name())));
        writer::edit(Path::new(FILE), &format!("{HEAD}{names}\n{trials}")).context(FILE)?;
    }
    Ok(Exit::Expected)
}

fn merged(journals: &[(PeerVersion, Journal)]) -> Trials {
    let (mut trials, mut severe) = (Trials::default(), Vec::new());
    for (peer, journal) in journals {
        for (deviation, fate) in journal.fates.iter().filter(|(one, _)| Answers::bundled().is_worth_a_trial(one)) {
            trials.add(deviation.clone(), &peer.manifest.name, fate.clone());
            severe.extend(matches!(fate, Fate::Suffers(Harm::Severe, _)).then_some(deviation));
        }
    }
    severe.into_iter().for_each(|deviation| trials.forget_who_copes(deviation));
    trials
}

/// Reports each deviation that only one of these trials and the bundled ones forbids.
fn check(trials: &Trials, apis: &[String]) -> CommandResult {
    let both = [trials, Trials::bundled()];
    let tried = BTreeSet::from_iter(both.iter().flat_map(|one| one.fates()).map(|(deviation, ..)| deviation));
    let mut has_changed = false;
    for deviation in tried.into_iter().filter(|deviation| apis.iter().any(|api| api == deviation.api())) {
        let [now, before] = both.map(|one| matches!(one.ruling(deviation), Ruling::MustNot(_)));
        if now != before {
            output::print(&format!("{deviation}: {}\n", if now { "it harms now" } else { "it harms no longer" }))?;
            has_changed = true;
        }
    }
    Ok(Exit::of_search(has_changed))
}

/// A case in which a client meets deviations.
#[derive(Clone, Copy)]
enum Witness {
    Session(sessions::witness::Witness),
    Call(&'static ClientCase),
}

impl Witness {
    fn all() -> anyhow::Result<Vec<Witness>> {
        let calls = Catalogue::select(&Selection::like([calls::witness::CASES]));
        let calls = calls.map_err(|lints| anyhow::anyhow!(lints.join("\n")))?.clients.leak().iter();
        let calls = calls.filter(|case| {
            case.head.versions.iter().any(|version| matches(calls::witness::CASES, &case.head.id(version)))
        });
        Ok(sessions::witness::all().into_iter().map(Witness::Session).chain(calls.map(Witness::Call)).collect())
    }

    fn id(self) -> String {
        match self {
            Witness::Session(session) => session.id(),
            Witness::Call(case) => format!("{}/{}", cases::kebab(&case.head.api), case.head.slug),
        }
    }
}

/// A witness, and the deviations that it is to try. Without any, it finds out for which it has room.
type Job = (Witness, Vec<Deviation>);

/// The trials of one client.
struct Bench {
    launch: Launch,
    abilities: Abilities,
    client: Client,
    journal: Mutex<Journal>,
    /// One for each worker. A process starts when it is first needed.
    adapters: Vec<Mutex<Option<Adapter>>>,
    /// Processes that all start at once would starve the sessions.
    starting: Mutex<()>,
}

fn try_client(args: &Args, peer: &PeerVersion) -> anyhow::Result<Journal> {
    peer.build_if_changed()?;
    let (launch, jobs) = (peer.launch()?, args.jobs.unwrap_or(12 * cores()));
    let mut first = Adapter::start(launch.clone())?;
    let (abilities, operations) = (Abilities::of(&first), first.handshake().operations.clone());
    let drive = &mut |message, limit| first.call(message, limit);
    let client = Client::meet(definitions::bundled(), &peer.name(), &operations, drive)?;
    first.stop();
    let journal = Mutex::new(Journal::open(&args.journals.join(format!("{}.jsonl", peer.name())))?);
    let adapters = Vec::from_iter((0..jobs).map(|_| Mutex::default()));
    let (bench, witnesses) =
        (Bench { launch, abilities, client, journal, adapters, starting: Mutex::default() }, Witness::all()?);
    let unknown = witnesses.iter().filter(|one| args.anew || !locked(&bench.journal).knows(&one.id()));
    bench.work(unknown.map(|one| (*one, Vec::new())).collect())?;
    // Most harm shows in any session. So each deviation first meets one, and only the harmless ones meet the others.
    for is_first in [true, false] {
        let jobs = open_jobs(&locked(&bench.journal), &witnesses, &args.check, is_first);
        output::tell(format_args!("{}: {} sessions have deviations to try", peer.name(), jobs.len()));
        bench.work(jobs)?;
    }
    bench.adapters.iter().filter_map(|adapter| locked(adapter).take()).for_each(|adapter| _ = adapter.stop());
    Ok(std::mem::take(&mut *locked(&bench.journal)))
}

fn open_jobs(journal: &Journal, witnesses: &[Witness], apis: &[String], is_first: bool) -> VecDeque<Job> {
    let mut taken = BTreeSet::new();
    let job = |witness: &Witness| {
        let left =
            journal.left_for(&witness.id()).filter(|one| apis.is_empty() || apis.iter().any(|api| api == one.api()));
        let left = left.filter(|one| !is_first || !journal.fates.contains_key(one) && taken.insert(*one));
        (*witness, Vec::from_iter(left.filter(|one| Answers::bundled().is_worth_a_trial(one)).cloned()))
    };
    witnesses.iter().map(job).filter(|(_, left)| !left.is_empty()).collect()
}

impl Bench {
    /// Does these jobs, and all that follow from them.
    fn work(&self, jobs: VecDeque<Job>) -> anyhow::Result<()> {
        let queue = Mutex::new((jobs, BTreeMap::new()));
        let ended = in_parts(self.adapters.len(), |worker| {
            while !interrupted() {
                let mut guard = locked(&queue);
                let (waiting, at_work) = &mut *guard;
                let job = waiting.pop_front();
                at_work.insert(worker, job.is_some());
                let is_over = !at_work.values().any(|is_busy| *is_busy);
                drop(guard);
                match job.map(|job| self.run(worker, job)) {
                    Some(Ok(further)) => further.into_iter().for_each(|job| locked(&queue).0.push_front(job)),
                    Some(Err(error)) => {
                        locked(&queue).1.remove(&worker);
                        return Err(error);
                    }
                    None if is_over => return Ok(()),
                    None => pause(Duration::from_millis(100)),
                }
            }
            anyhow::bail!("the trials were interrupted")
        });
        ended.into_iter().collect()
    }

    fn run(&self, worker: usize, (witness, mut wanted): Job) -> anyhow::Result<Vec<Job>> {
        let is_control = wanted.is_empty();
        wanted.retain(|one| !locked(&self.journal).suffers_from(one));
        if wanted.is_empty() && !is_control {
            return Ok(Vec::new());
        }
        let mut broken = Ok(());
        let mut meet = |deviations: &[Deviation], patience| {
            self.meet(worker, witness, deviations, patience).unwrap_or_else(|error| {
                broken = Err(error);
                Testimony { met: BTreeSet::new(), end: End::Unclear }
            })
        };
        let (entry, further) = match is_control {
            true => (Some(room(witness, meet(&[], PATIENCE))), Vec::new()),
            false => search::step(&wanted, &mut meet),
        };
        broken?;
        if let Some(entry) = entry.filter(|_| !interrupted()) {
            locked(&self.journal).add(&witness.id(), entry)?;
        }
        Ok(further.into_iter().filter(|set| !set.is_empty()).map(|set| (witness, set)).collect())
    }

    fn meet(
        &self,
        worker: usize,
        witness: Witness,
        wanted: &[Deviation],
        patience: Duration,
    ) -> anyhow::Result<Testimony> {
        let mut slot = locked(&self.adapters[worker]);
        let adapter = match &mut *slot {
            Some(adapter) if adapter.is_running() && adapter.given_up().is_none() => adapter,
            slot => {
                let _turn = locked(&self.starting);
                let adapter = slot.insert(Adapter::start(self.launch.clone())?);
                warm_up(&self.abilities, &mut |message, limit| adapter.call(message, limit));
                adapter
            }
        };
        let drive = &mut |message, limit| adapter.call(message, limit);
        Ok(match witness {
            Witness::Session(session) => session.meet(wanted, patience, &self.abilities, drive),
            Witness::Call(case) => calls::witness::meet(case, wanted, &self.client, drive),
        })
    }
}

/// The deviations that a session is to try, from one run without any.
fn room(witness: Witness, Testimony { mut met, end }: Testimony) -> Entry {
    let is_about_an_error = matches!(witness, Witness::Session(session) if session.is_about_an_error());
    met.retain(|one| end == End::Works && (one.error != 0 || !is_about_an_error));
    Entry::Room(met)
}
