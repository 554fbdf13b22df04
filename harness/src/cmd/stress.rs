//! `stress`: runs producers, transactions and groups on a broker under faults, and checks their history.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, anyhow};
use clap::builder::ArgPredicate;
use indicatif::MultiProgress;

use super::access::AccessArgs;
use super::ending::Ending;
use super::last_screen::finish;
use super::select::Select;
use super::selection::cases_like;
use super::side::{OWN, Side, built, is_address, own_or_named};
use super::start::Start;
use super::{Adapters, CommandResult, Exit, Failure};
use crate::catalogue::Catalogue;
use crate::interop;
use crate::session::{Candidate, mark};
use crate::stress::{Entry, Fault, Plan, own};
use base::peer::control::ByCommand;
use base::peer::session::Feature;
use base::peer::{Adapter, Broker, Launch, check_name, longest_line};
use base::rows::{Level, Peer, Role, Run, word};
use base::{interrupt, output, progress};
use brokers::run::lease::Lease;
use brokers::run::{Target, new_run_id};
use brokers::stress::event::Part;
use brokers::stress::workload::{Client, Settings};
use brokers::stress::{self, FILE};

/// Check whether a broker or a client loses, repeats or reorders records under load and faults.
///
/// Idempotent producers, transactions that commit and abort, an exactly-once copy, consumer groups of both protocols and
/// a share group run at the same time. The suite writes each operation to a history, reads all records again at the end,
/// and checks the history. It leaves out what the broker does not support. Each second writes up to 10 MB to each
/// replica; the topics are deleted at the end.
///
/// With --client or a COMMAND, a real client does the work and is judged. Without a broker, it runs on three nodes of the
/// suite's own server, with all faults that they allow.
#[derive(clap::Args)]
#[command(after_help = "Faults:
  delay, drop, cut, replay   on the way to any broker, through the suite's proxy (together: network)
  kill, pause, isolate       of one node at a time, if the suite started it or has --control
  move                       of the leaders of the suite's own partitions (together with the line above: nodes)
  all                        each of these that the broker allows

With `--faults kill --work produce`, a node starts again at once, and the next kill comes as soon as each producer has written.

Examples:
  kafka-conform stress 127.0.0.1:9092 --allow-writes
  kafka-conform stress apache-kafka-cluster --faults all --seed 7
  kafka-conform stress apache-kafka@4.4.0 --faults kill --work produce --seconds 120
  kafka-conform stress b1:9092,b2:9092 --allow-writes --faults all --allow-node-faults --control ./compose-control
  kafka-conform stress --client kadm
  kafka-conform stress apache-kafka-cluster --faults network,move -- python3 my_client.py

Exit codes: 0 no anomaly; 1 an anomaly; 2 usage error; 3 the run is incomplete, or the broker did not run.")]
pub struct Args {
    /// A broker from `peers list`, or the addresses of a running one, with commas
    #[arg(value_name = "NAME|HOST:PORT", required_unless_present_any = ["client", "command", "start"], conflicts_with = "start")]
    broker: Option<String>,
    #[command(flatten)]
    start: Start,
    /// Judge this client from `peers list`
    #[arg(long, value_name = "NAME", conflicts_with_all = ["command", "acks", "old_transactions"])]
    client: Option<String>,
    /// Judge the client whose adapter this command starts. It needs sessions (docs/session-protocol.md)
    #[arg(last = true, value_name = "COMMAND", conflicts_with_all = ["acks", "old_transactions"])]
    command: Vec<String>,
    /// Allow the suite to create, fill and delete scratch topics and groups on a broker that it did not start
    #[arg(long)]
    allow_writes: bool,
    /// How long the clients work
    #[arg(long, value_name = "N", default_value_t = 60, value_parser = clap::value_parser!(u64).range(1..=86_400))]
    seconds: u64,
    /// Seed for the records, the choices of the clients and the faults. Timing still differs between runs
    #[arg(long, value_name = "N", default_value_t = 1)]
    seed: u64,
    /// Output folder for the history and the report. By default, each run gets a new folder in conform-report
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// The faults to cause, with commas
    #[arg(long, value_name = "LIST", value_delimiter = ',', value_parser = faults)]
    faults: Vec<Faults>,
    /// Allow faults of nodes on a broker that the suite did not start. They disturb all its users
    #[arg(long)]
    allow_node_faults: bool,
    /// A command that breaks and heals your nodes. It gets an action, and a node's id, host and port (docs/stress.md)
    #[arg(long, value_name = "COMMAND", requires = "allow_node_faults", conflicts_with = "start")]
    control: Option<String>,
    /// Run only this work, with commas. Producers always run
    #[arg(long, value_name = "LIST", value_delimiter = ',')]
    work: Vec<Part>,
    /// The most records to send in a second. For a real client, the default is 2000
    #[arg(long, value_name = "N", default_value_t = 100_000, value_parser = clap::value_parser!(u64).range(10..))]
    #[arg(default_value_ifs = [("client", ArgPredicate::IsPresent, "2000"), ("command", ArgPredicate::IsPresent, "2000")])]
    rate: u64,
    /// How long writes, or the final read, may make no progress without a fault
    #[arg(long, value_name = "SECONDS", default_value_t = 60, value_parser = clap::value_parser!(u64).range(1..=3600))]
    patience: u64,
    /// Whom a write waits for. With 1, Kafka may lose records, so a loss only differs
    #[arg(long, default_value = "all", value_parser = ["all", "1"])]
    acks: String,
    /// Set a config of the scratch topics; repeatable
    #[arg(long, value_name = "NAME=VALUE", value_parser = config)]
    topic_config: Vec<(String, String)>,
    /// Use the transaction protocol from before KIP-890, as older clients do, even if the broker has the new one
    #[arg(long)]
    old_transactions: bool,
    /// The lowest level at which an anomaly counts as a failure: must, should or observed
    #[arg(long, value_name = "LEVEL", default_value = "must", value_parser = super::select::level)]
    level: Level,
    /// The name of a running broker in the report
    #[arg(long, default_value = "broker", value_name = "NAME")]
    name: String,
    /// The version of a running broker in the report
    #[arg(long, default_value = "unknown", value_name = "VERSION")]
    broker_version: String,
    #[command(flatten)]
    output: super::options::Output,
    #[command(flatten)]
    details: super::options::Details,
    #[command(flatten)]
    adapters: Adapters,
    #[command(flatten)]
    access: AccessArgs,
}

/// One word of `--faults`. A group leaves out what cannot strike.
#[derive(Clone)]
struct Faults {
    word: String,
    meant: Vec<Fault>,
}

fn faults(text: &str) -> anyhow::Result<Faults> {
    let all = [Fault::OF_NETWORK, Fault::OF_NODES].concat();
    let meant = match text {
        "all" => all.clone(),
        "network" => Fault::OF_NETWORK.into(),
        "nodes" => Fault::OF_NODES.into(),
        _ => all.iter().copied().filter(|fault| word(fault) == text).collect(),
    };
    anyhow::ensure!(
        !meant.is_empty(),
        "the faults are {}, network, nodes and all",
        Vec::from_iter(all.iter().map(word)).join(", ")
    );
    Ok(Faults { word: text.to_owned(), meant })
}

fn config(text: &str) -> anyhow::Result<(String, String)> {
    let (name, value) = text.split_once('=').context("give NAME=VALUE, such as min.insync.replicas=3")?;
    Ok((name.to_owned(), value.to_owned()))
}

impl Args {
    /// The broker in messages.
    fn broker(&self) -> &str {
        self.broker.as_deref().unwrap_or(if self.start.is_given() { OWN } else { "the suite's server" })
    }

    fn is_external(&self) -> bool {
        self.start.is_given() || is_address(self.broker())
    }

    fn uses_own_server(&self) -> bool {
        self.broker.is_none() && !self.start.is_given()
    }

    /// Rejects what is wrong whatever the broker is like.
    fn check(&self) -> Result<(), Failure> {
        for (option, text) in [("--name", &self.name), ("--broker-version", &self.broker_version)] {
            check_name(text).map_err(|why| Failure::usage(format!("{option} {why}")))?;
        }
        let of_nodes =
            self.faults.iter().find(|faults| faults.meant.iter().any(|fault| Fault::OF_NODES.contains(fault)));
        Err(Failure::usage(match (self.is_external(), of_nodes) {
            (true, _) if !self.allow_writes => {
                format!("the suite writes to {}: add --allow-writes, and use a test broker", self.broker())
            }
            (true, Some(Faults { word, .. })) if !self.allow_node_faults => {
                format!(
                    "--faults {word} disturbs all users of the broker: add --allow-node-faults, or choose --faults network"
                )
            }
            (false, _) if self.control.is_some() => "--control is for a broker that you give by its address".to_owned(),
            (_, None) if self.control.is_some() => {
                "--control has no effect without a fault of nodes: add --faults nodes".to_owned()
            }
            _ if self.rate.saturating_mul(self.seconds) > stress::MOST_RECORDS => {
                format!("a history holds at most {} records: lower --rate or --seconds", stress::MOST_RECORDS)
            }
            _ => return Ok(()),
        }))
    }

    /// The faults that can strike this broker.
    fn faults(&self, side: &Side, entry: &Entry) -> Result<BTreeSet<Fault>, Failure> {
        let of_own = BTreeSet::from_iter(Fault::OF_NETWORK.into_iter().chain([Fault::Move]));
        let mut chosen =
            if self.uses_own_server() && self.faults.is_empty() { of_own.clone() } else { BTreeSet::new() };
        for (Faults { meant, .. }, fault) in
            self.faults.iter().flat_map(|faults| faults.meant.iter().map(move |fault| (faults, *fault)))
        {
            let is_alien = self.broker.is_none() && !of_own.contains(&fault);
            let obstacle = is_alien.then_some("it needs a real cluster, such as apache-kafka-cluster");
            match obstacle.or_else(|| fault.obstacle(&side.target, entry.nodes.len())) {
                None => drop(chosen.insert(fault)),
                Some(why) if meant.len() > 1 => output::tell(format_args!("left out the fault {}: {why}", word(fault))),
                Some(why) => return Err(Failure::usage(format!("--faults {}: {why}", word(fault)))),
            }
        }
        Ok(chosen)
    }

    fn settings(&self, target: &Target) -> Settings {
        let named = Target { run_id: target.run_id.clone().or_else(|| Some(new_run_id())), ..target.clone() };
        let usual =
            Settings::new(&named.scratch_prefix([0; 6]), self.seed, self.rate, Duration::from_secs(self.patience));
        let is_of_broker = self.client.is_none() && self.command.is_empty();
        let all = Part::all().filter(|part| is_of_broker || !Part::OF_OWN_CLIENTS.contains(part));
        Settings {
            parts: if self.work.is_empty() { all.collect() } else { self.work.iter().copied().collect() },
            trusts_leader: self.acks == "1",
            old_transactions: self.old_transactions,
            topic_configs: BTreeMap::from_iter(self.topic_config.clone()),
            ..usual
        }
    }

    /// The arguments that repeat the run, each quoted for a shell. Defaults are left out.
    fn repeated(&self) -> Vec<String> {
        let list = |words: Vec<String>| words.join(",");
        let valued = [
            ("--seconds", self.seconds.to_string(), "60"),
            ("--seed", self.seed.to_string(), "1"),
            ("--faults", list(self.faults.iter().map(|faults| faults.word.clone()).collect()), ""),
            ("--control", self.control.clone().unwrap_or_default(), ""),
            ("--work", list(self.work.iter().map(word).collect()), ""),
            ("--rate", self.rate.to_string(), "100000"),
            ("--patience", self.patience.to_string(), "60"),
            ("--acks", self.acks.clone(), "all"),
            ("--level", word(self.level), "must"),
            ("--client", self.client.clone().unwrap_or_default(), ""),
        ];
        let configs = self.topic_config.iter().map(|(name, value)| ("--topic-config", format!("{name}={value}"), ""));
        let outside = self.adapters.outside.iter().map(|folder| ("--adapters", folder.display().to_string(), ""));
        let valued = valued.into_iter().chain(configs).chain(outside).filter(|(_, value, default)| value != default);
        let flags = [
            ("--allow-writes", self.allow_writes),
            ("--allow-node-faults", self.allow_node_faults),
            ("--old-transactions", self.old_transactions),
        ];
        let flags = flags.into_iter().filter(|(_, is_given)| *is_given).map(|(flag, _)| flag.to_owned());
        let valued = valued.map(|(option, value, _)| format!("{option} {}", shell_words::quote(&value)));
        self.reached().into_iter().chain(flags).chain(valued).chain(self.started_by()).map(without_secrets).collect()
    }

    fn started_by(&self) -> Option<String> {
        (!self.command.is_empty()).then(|| format!("-- {}", shell_words::join(&self.command)))
    }

    fn reached(&self) -> Vec<String> {
        let broker = self.broker.iter().map(|broker| shell_words::quote(broker).into_owned());
        broker.chain(self.start.option()).chain(self.access.repeated()).collect()
    }

    /// Builds and meets the real client, if there is one.
    fn client(&self) -> Result<Option<(Client, Peer)>, Failure> {
        let (launch, listed) = match &self.client {
            Some(name) => {
                let peer = built(name, Role::Client, &self.adapters)?;
                (peer.launch()?, Some(Candidate::Manifest(peer, Role::Client).that_ran()))
            }
            None if self.command.is_empty() => return Ok(None),
            None => {
                let (command, longest_line) = (self.command.clone(), longest_line(&[Role::Client]));
                (Launch { command, env: BTreeMap::new(), reserves: None, longest_line }, None)
            }
        };
        let adapter = Adapter::start(launch.clone())?;
        let (client, handshake) =
            (Client { launch, features: adapter.features().clone() }, adapter.handshake().clone());
        adapter.stop();
        if !(client.has(Feature::Producer) && client.has(Feature::Consumer)) {
            let lack = "has no sessions with `producer` and `consumer`: see docs/session-protocol.md";
            return Err(Failure::usage(format!("the adapter of {} {lack}", handshake.peer)));
        }
        let stranger = || Peer {
            language: handshake.language.clone(),
            certified: true,
            options: self.started_by().into_iter().map(without_secrets).collect(),
            ..Peer::that_ran(format!("{}@{}", handshake.peer, handshake.version), Role::Client)
        };
        Ok(Some((client, listed.unwrap_or_else(stranger))))
    }

    fn peer(&self, side: &Side) -> Result<Peer, Failure> {
        let name = side.started.as_ref().map(Broker::name);
        let listed = self
            .adapters
            .candidates_with(&mut name.map(str::to_owned))?
            .into_iter()
            .find(|one| one.role() == Role::Broker && Some(&*one.name()) == name);
        Ok(listed.as_ref().map(Candidate::that_ran).unwrap_or_else(|| Peer {
            language: "unknown".to_owned(),
            certified: true,
            options: self.reached().into_iter().map(without_secrets).collect(),
            ..Peer::that_ran(format!("{}@{}", self.name, self.broker_version), Role::Broker)
        }))
    }
}

fn without_secrets(option: String) -> String {
    base::secrets::Secrets::of_environment().blanked_command(&option)
}

/// Runs the command.
pub fn run(args: Args) -> CommandResult {
    args.output.apply();
    args.check()?;
    let control = args
        .control
        .as_deref()
        .map(ByCommand::new)
        .transpose()
        .map_err(|why| Failure::usage(format!("--control: {why}")))?;
    args.access.warn_unused(args.is_external(), &["--guest"]);
    let is_named = args.is_external() && args.client.is_none() && args.command.is_empty();
    for (option, is_given) in
        [("--name", args.name != "broker"), ("--broker-version", args.broker_version != "unknown")]
    {
        super::options::warn_unused(is_given && !is_named, option, "unless the run judges a broker at an address");
    }
    let options = args.access.options()?;
    interrupt::catch_interrupts()?;
    let select = Select { out: args.out.clone(), seed: args.seed, level: args.level, ..Select::default() };
    let (cases, folder) = (cases()?, select.folder()?);
    output::keep_asides(&folder, true);
    let bar = progress::in_lines(
        progress::spinner(&MultiProgress::new(), "starting".to_owned()),
        indicatif::ProgressBar::message,
    );
    let (client, of_client) = bar.suspend(|| args.client())?.unzip();
    let own = args.uses_own_server().then(own::start).transpose().context("the suite's server did not start")?;
    let mut side = match &own {
        Some(server) => {
            Side { target: Target::new(vec![server.address()], args.broker()), started: None, running: None }
        }
        None => bar.suspend(|| own_or_named(&args.start, args.broker.as_deref(), &options, &args.adapters))?,
    };
    side.target.control = control.map(|control| Arc::new(control) as _).or(side.target.control);
    let tell = |line: &str| bar.suspend(|| super::ending::tell(line));
    let lease = Lease::open(side.target.clone(), interop::settings(), &tell)?;
    if args.control.is_some()
        && let Err(why) = lease.broker().check_no_owner_records()
    {
        return Err(anyhow::anyhow!("a fault of a node could cost other people's records, and {why}").into());
    }
    let entry = Entry::of(&side.target)?;
    let (faults, peer) = (bar.suspend(|| args.faults(&side, &entry))?, of_client.map_or_else(|| args.peer(&side), Ok)?);
    let plan = Plan {
        target: &side.target,
        entry: &entry,
        settings: Settings { client, is_external: args.is_external(), ..args.settings(&side.target) },
        time: Duration::from_secs(args.seconds),
        overtime: Duration::ZERO,
        faults,
        folder: &folder,
        own: own.as_ref(),
        has_exited: &|| side.has_exited(),
    };
    let topics = plan.settings.topics();
    let ran = plan.run(select.plan(1, false).row(&cases, true), peer, args.repeated(), &bar);
    bar.finish_and_clear();
    if args.is_external() && !lease.broker().is_out_of_reach("the workload") {
        // These are large, so they go even if the broker has too many topics to list.
        lease.broker().delete_topics(&topics);
    }
    let mut ending = Ending::default();
    // The history has the responses to the workload. Faults of the suite may also cut others.
    let has_history = ran.is_ok();
    ending.leave_excusing(lease, &|_| has_history)?;
    let last_words = side.target.last_words();
    side.started.map(Broker::stop);
    match ran {
        Ok(()) => {
            match report(&folder.join(FILE), &folder, &args.adapters, &args.details, last_words, Failure::from)? {
                Exit::Environment => return Ok(Exit::Environment),
                exit => ending.has_findings = exit == Exit::Failed,
            }
        }
        Err(why) => ending.stop(format!("{}: {why:#}", args.broker())),
    }
    ending.exit()
}

fn cases() -> Result<Catalogue, Failure> {
    cases_like(&["broker/stress/**".to_owned(), "client/stress/**".to_owned()], &[])
}

/// Judges a history, and writes the report. `unreadable` turns an error in the file into a failure.
pub(super) fn report(
    history: &Path,
    out: &Path,
    adapters: &Adapters,
    details: &super::options::Details,
    last_words: Option<base::peer::control::LastWords>,
    unreadable: fn(anyhow::Error) -> Failure,
) -> CommandResult {
    let judged = stress::judge(history).map_err(|why| unreadable(anyhow!("{}: {why:#}", history.display())))?;
    let (cases, mut results) = (cases()?, judged.results);
    super::load::add_log(&mut results, last_words);
    results.run =
        Run { suite: env!("CARGO_PKG_VERSION").to_owned(), cases_sha256: cases.sha256.clone(), ..results.run };
    if !results.peers.iter().any(|peer| peer.certified) {
        // A run may miss a rare fault, so it cannot show that a known one is gone.
        let candidates = adapters.candidates_of_run(&results)?;
        mark(&mut results, &candidates, false, true);
    }
    output::print(&format!("{}\nhistory: {}\n", judged.summary, history.display()))?;
    finish(&results, &cases, out, details)
}
