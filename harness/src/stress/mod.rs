//! Runs a workload on a broker while faults strike, and writes its history.

mod liveness;
mod network;
mod nodes;
pub mod own;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use indicatif::ProgressBar;

use self::network::Network;
use self::nodes::Nodes;
use base::driver::{Driver, Node, cluster};
use base::interrupt::{interrupted, pause};
use base::output;
use base::peer::control::{NodeAddress, Outage};
use base::rows::{Peer, Role, Run};
use base::wire::security::Security;
use brokers::Consent;
use brokers::judge::invariants::noting_violations;
use brokers::run::Target;
use brokers::stress::event::{Head, Loss, Op, Part};
use brokers::stress::workload::{SUITE, Settings, Stage, Unanswered, Workload, follow_end};
use brokers::stress::{FILE, Log};
use clients::server::Server;
use report::explain;

/// A kind of fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Fault {
    Delay,
    Drop,
    Cut,
    Replay,
    Kill,
    Pause,
    Isolate,
    Move,
}

impl Fault {
    pub const OF_NETWORK: [Fault; 4] = [Fault::Delay, Fault::Drop, Fault::Cut, Fault::Replay];
    pub const OF_NODES: [Fault; 4] = [Fault::Kill, Fault::Pause, Fault::Isolate, Fault::Move];

    fn outage(self) -> Option<Outage> {
        match self {
            Fault::Kill => Some(Outage::Kill),
            Fault::Pause => Some(Outage::Pause),
            Fault::Isolate => Some(Outage::Isolate),
            _ => None,
        }
    }

    /// Says why this fault cannot strike a broker that has so many nodes.
    pub fn obstacle(self, target: &Target, nodes: usize) -> Option<&'static str> {
        match (self.outage(), &target.control) {
            _ if nodes < 2 && [Fault::Isolate, Fault::Move].contains(&self) => Some("the broker has one node"),
            (Some(_), None) => Some("the suite did not start the broker: add --control COMMAND"),
            (Some(outage), Some(control)) if !control.can(outage) => {
                Some("its manifest does not let the suite do that to one node")
            }
            _ => None,
        }
    }
}

/// The faults in an order that depends on the seed, again and again, so that each comes once before any comes twice.
fn in_turns(faults: &BTreeSet<Fault>, of_kind: [Fault; 4], seed: u64) -> impl Iterator<Item = Fault> + use<> {
    let (mut order, mut choose) =
        (Vec::from_iter(of_kind.into_iter().filter(|fault| faults.contains(fault))), choices(seed));
    order.sort_by_cached_key(|_| choose(1 << 20));
    order.into_iter().cycle()
}

/// Close seeds give unlike choices.
fn choices(seed: u64) -> impl FnMut(u64) -> u64 {
    codec::properties::choices(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(29))
}

/// The ways into a broker.
pub struct Entry {
    /// The first is the address that the user gave.
    first: Vec<std::net::SocketAddr>,
    security: Security,
    pub nodes: Vec<NodeAddress>,
}

impl Entry {
    pub fn of(target: &Target) -> anyhow::Result<Entry> {
        Entry::at(target.addresses.clone(), target.access.security.clone())
    }

    fn at(first: Vec<std::net::SocketAddr>, security: Security) -> anyhow::Result<Entry> {
        let entry = Entry { first, security, nodes: Vec::new() };
        Ok(Entry { nodes: cluster::nodes(&mut entry.driver())?, ..entry })
    }

    fn node(&self) -> Node {
        Node::new(self.first.clone(), self.security.clone(), [Consent::Describe, Consent::Writes].into())
    }

    /// Each node of a cluster, or the only one at the user's address, because its port may be mapped.
    fn each_node(&self) -> Vec<Node> {
        let others = self
            .nodes
            .iter()
            .filter(|_| self.nodes.len() > 1)
            .filter_map(|one| self.node().sibling(&one.host, one.port).ok());
        Some(Vec::from_iter(others)).filter(|nodes| !nodes.is_empty()).unwrap_or_else(|| vec![self.node()])
    }

    pub fn driver(&self) -> Driver {
        Driver::new(self.each_node())
    }

    /// Fails if a node cannot be reached, because its partitions would look broken.
    fn check(&self) -> anyhow::Result<()> {
        self.nodes.iter().filter(|_| self.nodes.len() > 1).try_for_each(|node| {
            let reach =
                || anyhow::Ok(cluster::nodes(&mut Driver::new(vec![self.node().sibling(&node.host, node.port)?]))?);
            reach().map(drop).with_context(|| {
                format!("cannot reach node {} at {}:{}, which it advertises", node.id, node.host, node.port)
            })
        })
    }
}

/// One run.
pub struct Plan<'p> {
    pub target: &'p Target,
    pub entry: &'p Entry,
    pub settings: Settings,
    pub time: Duration,
    /// How much longer it may work until a group has read a commit back.
    pub overtime: Duration,
    pub faults: BTreeSet<Fault>,
    /// The folder of the report.
    pub folder: &'p Path,
    /// The broker, if it is the suite's own.
    pub own: Option<&'p Server>,
    /// Whether a process of the broker has exited by itself.
    pub has_exited: &'p (dyn Fn() -> bool + Sync),
}

impl Plan<'_> {
    /// Creates the topics, runs the workload and the faults, and heals the broker. The rest is the first line of the history.
    pub fn run(self, run: Run, peer: Peer, repeat: Vec<String>, bar: &ProgressBar) -> anyhow::Result<()> {
        let Plan { target, entry, settings, time, overtime, faults, folder, own, has_exited } = self;
        entry.check()?;
        let settings = Settings { has_replays: faults.contains(&Fault::Replay), ..settings };
        let is_broker = peer.role == Role::Broker;
        let loss = |may_probe: bool| match has_exited() {
            _ if !is_broker || interrupted() => None,
            true => Some((None, Loss::Crash)),
            false => may_probe.then(|| entry.lost_node())?,
        };
        let mut workload = match Workload::prepare(settings, &mut entry.driver()) {
            Ok(workload) => workload,
            Err(error) => {
                let Some((node, how)) = loss(true) else { return Err(error) };
                let log = Log::create(&folder.join(FILE), &Head::without_work(run, peer, repeat))?;
                let what = format!("{} during the setup: {error:#}", describe(node, how));
                log.note(SUITE, node, Op::Lost { how, what, open: Vec::new() });
                return Ok(log.close()?);
            }
        };
        bar.suspend(|| workload.notes.iter().for_each(output::tell));
        // The proxy also logs in for a real client.
        let has_network =
            Fault::OF_NETWORK.iter().any(|fault| faults.contains(fault)) || workload.settings.client.is_some();
        let network =
            has_network.then(|| Network::start(target, &workload)).transpose().context("cannot start the proxy")?;
        let proxied =
            network.as_ref().map(|network| Entry::at(vec![network.address()], Security::default())).transpose()?;
        workload.bootstrap = network.iter().map(|network| network.address().to_string()).collect();
        let (path, nodes) = (folder.join(FILE), Nodes::new(target, entry, folder)?);
        let log = Log::create(&path, &workload.head(run, peer, repeat)).map_err(|error| explain(&path, error))?;
        let through = || proxied.as_ref().unwrap_or(entry).driver();
        let mut is_healed = false;
        let meanwhile = |stage: &Stage| {
            std::thread::scope(|scope| {
                scope.spawn(|| network.iter().for_each(|network| network.strike(stage, &faults)));
                scope.spawn(|| network.iter().for_each(|network| network.replay(stage)));
                scope.spawn(|| follow_end(stage, &mut entry.driver()));
                scope.spawn(|| match own {
                    Some(server) if faults.contains(&Fault::Move) => own::keep_moving(server, stage),
                    _ => nodes.strike(stage, &faults),
                });
                watch(stage, (time, overtime), bar, has_exited, &entry.security);
                bar.set_message("healing the faults");
            });
            is_healed = !stage.has_stopped() || faults.iter().all(|fault| fault.outage().is_none());
            bar.set_message("reading all records again");
        };
        let watches = Vec::from_iter(proxied.iter().chain([entry]).map(|entry| &entry.security.watch));
        let unanswered =
            noting_violations(&log, &watches, || workload.run(&log, &through, &|| entry.driver(), meanwhile));
        // A node that the suite has not healed is down through no fault of its own.
        if let Some((node, how)) = loss(is_healed) {
            log.note(SUITE, node, loss_event(node, how, unanswered));
        } else if has_exited() {
            log.note(SUITE, None, Op::Stopped { why: EXITED.to_owned() });
        }
        Ok(log.close().map_err(|error| explain(&path, error))?)
    }
}

const EXITED: &str = "a process of the broker exited by itself";

fn describe(node: Option<i32>, how: Loss) -> String {
    let who = node.map_or("the broker".to_owned(), |node| format!("node {node}"));
    format!("{who} {}", if how == Loss::Crash { "died" } else { "stopped answering" })
}

fn loss_event(node: Option<i32>, how: Loss, mut unanswered: Unanswered) -> Op {
    unanswered.retain(|(_, to), _| node.is_none() || node == *to);
    let (open, apis): (BTreeSet<_>, BTreeSet<_>) = unanswered.into_values().unzip();
    let apis = if apis.is_empty() { "none".to_owned() } else { Vec::from_iter(apis).join(", ") };
    Op::Lost {
        how,
        what: format!("{} under load; open requests: {apis}", describe(node, how)),
        open: Vec::from_iter(open),
    }
}

/// Shows the progress until the time is up.
fn watch(
    stage: &Stage,
    (time, overtime): (Duration, Duration),
    bar: &ProgressBar,
    has_exited: &dyn Fn() -> bool,
    security: &Security,
) {
    let began = Instant::now();
    let mut logged_in = began;
    let has_no_group = !stage.workload.has(Part::Groups);
    let end = || if has_no_group || stage.log.has_read_commit() { time } else { time.saturating_add(overtime) };
    while began.elapsed() < end() && !stage.has_stopped() {
        let (seconds, sent) = (began.elapsed().as_secs(), stage.log.values());
        bar.set_message(if began.elapsed() > time {
            format!("{seconds} s, {sent} records sent, waiting for a group to read its commit")
        } else {
            format!("{seconds} of {} s, {sent} records sent", time.as_secs())
        });
        pause(end().saturating_sub(began.elapsed()).min(Duration::from_millis(500)));
        if has_exited() {
            stage.stop(EXITED.to_owned());
        }
        match security.watch.failed_login() {
            Some(why) if logged_in.elapsed() > stage.workload.settings.patience => stage.stop(why),
            Some(_) => {}
            None => logged_in = Instant::now(),
        }
    }
    stage.end();
}
