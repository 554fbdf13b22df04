//! Starts a broker or a cluster from its manifest with fresh data and free ports, breaks its nodes, and stops it.

mod command;
pub mod data;
mod links;
mod node;
mod ports;

pub use self::command::StartCommand;
use self::links::Links;
use self::node::{Greeting, Node, greeting};
use self::ports::Ports;
use super::control::{Control, LastWords, NodeAddress, Outage};
use super::{Launch, Manifest, PeerVersion};
use crate::parallel::in_parts;
use crate::wire::port::Port;
use crate::wire::sasl::Login;
use crate::{files, output};
use anyhow::{Context as _, bail};
use rustix::process::Signal;
use std::fs;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

/// How long a broker may take to start alone, and to end after its last use.
const START_DEADLINE: Duration = Duration::from_secs(60);
const STOP_DEADLINE: Duration = Duration::from_secs(10);
/// Another process may take a free port before the broker binds it.
const START_ATTEMPTS: usize = 3;

/// A broker's listeners other than the unauthenticated plaintext listener.
#[derive(Clone, Debug, Default)]
pub struct Listeners {
    /// The SASL listener and its credentials.
    pub sasl: Option<(SocketAddr, Vec<Login>)>,
    /// The listener for SCRAM, if it is not the SASL listener.
    pub scram: Option<SocketAddr>,
    /// Another SASL user, who has only the permissions that ACLs grant.
    pub guest: Option<Login>,
    /// The TLS listener.
    pub tls: Option<SocketAddr>,
    /// For mutual TLS: a PEM file with the client's certificate, its key, and the CA of both sides.
    pub identity: Option<PathBuf>,
}

/// The processes of a broker. One process may serve several nodes.
#[derive(Debug, Default)]
struct Processes {
    all: Vec<Node>,
    /// The plaintext listener of each node.
    addresses: Vec<SocketAddr>,
    links: Arc<Links>,
    /// No other run gets these ports, even while a node is down.
    leases: Vec<Port>,
    /// Whether a node is meant to keep its data when it starts again.
    keep_data: bool,
}

impl Processes {
    /// Starts all at once, because a node may wait for the others. Returns false if another process took a port.
    fn start(&self) -> anyhow::Result<bool> {
        let has_failed = AtomicBool::new(false);
        let started = in_parts(self.all.len(), |node| {
            let started = self.all[node].start(&|| has_failed.load(Ordering::Relaxed));
            has_failed.fetch_or(!matches!(started, Ok(true)), Ordering::Relaxed);
            started
        });
        started.into_iter().try_fold(true, |all, started| Ok(started? && all))
    }
}

impl Drop for Processes {
    fn drop(&mut self) {
        self.links.close();
    }
}

/// Acts on the nodes of a broker while it runs.
#[derive(Debug)]
struct OfStarted(Weak<Processes>);

impl OfStarted {
    fn with(
        &self,
        node: &NodeAddress,
        act: impl FnOnce(&Processes, usize) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        let processes = self.0.upgrade().context("the broker has been stopped")?;
        let is_it = |own: &Node| processes.all.len() == 1 || i32::from(own.address.port()) == node.port;
        let number = processes.all.iter().position(is_it);
        act(&processes, number.with_context(|| format!("node {} does not advertise its {{port}}", node.id))?)
    }
}

impl Control for OfStarted {
    fn can(&self, outage: Outage) -> bool {
        self.0.upgrade().is_some_and(|processes| {
            let has_means = match outage {
                Outage::Isolate => processes.links.exist(),
                Outage::Stop => processes.keep_data,
                Outage::Kill | Outage::Pause => true,
            };
            processes.all.len() == processes.addresses.len() && has_means
        })
    }

    fn cause(&self, outage: Outage, node: &NodeAddress) -> anyhow::Result<()> {
        self.with(node, |Processes { all, links, .. }, number| {
            anyhow::ensure!(!all[number].report_exit(), "node {} exited by itself", node.id);
            match outage {
                Outage::Kill => all[number].kill(),
                Outage::Stop => _ = all[number].stop(None),
                Outage::Pause => all[number].signal(Signal::STOP),
                Outage::Isolate => links.cut(number, all[number].pid().map_or(0, |pid| pid.as_raw_nonzero().get())),
            }
            let has_ended = matches!(outage, Outage::Kill | Outage::Stop);
            anyhow::ensure!(
                !has_ended || greeting(all[number].address) != Greeting::Right,
                "the broker outlives its command, as a container does: start it yourself, and give --control"
            );
            Ok(())
        })
    }

    fn heal(&self, outage: Outage, node: &NodeAddress) -> anyhow::Result<()> {
        self.with(node, |Processes { all, links, .. }, number| {
            match outage {
                Outage::Kill | Outage::Stop if all[number].pid().is_some() => {}
                Outage::Kill | Outage::Stop => anyhow::ensure!(
                    all[number].start(&|| false)?,
                    "node {} did not restart: its port is in use",
                    node.id
                ),
                Outage::Pause => all[number].signal(Signal::CONT),
                Outage::Isolate => links.heal(number),
            }
            Ok(())
        })
    }

    fn last_words(&self) -> Option<LastWords> {
        self.0.upgrade()?.all.first()?.last_words()
    }
}

/// A running broker or cluster. Dropping it kills it, and the broker behind it.
#[derive(Debug)]
pub struct Broker {
    processes: Arc<Processes>,
    name: String,
    listeners: Listeners,
    /// The broker that a proxy passes requests to.
    behind: Option<Box<Broker>>,
}

impl Broker {
    /// Starts a built peer in a new folder on free loopback ports, and waits until it answers ApiVersions. Errors
    /// contain no paths or ports.
    pub fn start(peer: &PeerVersion) -> anyhow::Result<Broker> {
        Broker::start_before(peer, None)
    }

    /// Takes the broker behind a proxy that has crashed, if it still answers. Starting a new one takes seconds.
    pub fn take_orphan(&mut self) -> Option<Box<Broker>> {
        self.behind
            .take_if(|behind| self.processes.all[0].has_exited() && greeting(behind.address()) == Greeting::Right)
    }

    /// Like [`Broker::start`], but a proxy uses `behind` if that is given.
    pub fn start_before(peer: &PeerVersion, mut behind: Option<Box<Broker>>) -> anyhow::Result<Broker> {
        if behind.is_none() {
            behind = peer.behind().map(|behind| Broker::start(behind).map(Box::new)).transpose()?;
        }
        for _ in 0..START_ATTEMPTS {
            if let Some(broker) = Broker::try_start(peer, &mut behind)? {
                return Ok(broker);
            }
        }
        bail!("{} did not start: other processes took its ports {START_ATTEMPTS} times: try again", peer.name())
    }

    /// Returns `None` if another process took one of its ports.
    fn try_start(peer: &PeerVersion, behind: &mut Option<Box<Broker>>) -> anyhow::Result<Option<Broker>> {
        let (nodes, count) = peer.manifest.nodes_and_processes();
        let mut processes = Processes::default();
        let mut ports = Ports::find(nodes, processes.links.clone()).context("finding free ports on 127.0.0.1")?;
        processes.addresses.extend((0..nodes).map(|node| ports.address(node, "port")));
        let mut prepares = Vec::new();
        for number in 0..count {
            let (node, prepare) = laid_out(peer, number, &mut ports, behind.as_deref())?;
            processes.all.push(node);
            prepares.push(prepare);
        }
        (processes.leases, processes.keep_data) = (ports.release(), peer.release().is_some());
        let prepared = in_parts(count, |node| {
            let mut commands = prepares[node].iter().zip(&peer.manifest.prepare);
            commands.try_for_each(|(command, shown)| processes.all[node].prepare(command, &shown.join(" ")))
        });
        prepared.into_iter().collect::<anyhow::Result<()>>()?;
        if !processes.start()? {
            return Ok(None);
        }
        let Manifest { logins, scram_listener, guest, tls, identity, home, .. } = &*peer.manifest;
        let listeners = Listeners {
            sasl: (!logins.is_empty()).then(|| (ports.address(0, "sasl_port"), logins.clone())),
            scram: scram_listener.then(|| ports.address(0, "scram_port")),
            guest: guest.clone(),
            tls: tls.then(|| ports.address(0, "tls_port")),
            identity: identity.as_ref().zip(home.as_ref()).map(|(file, home)| home.folder.join(file)),
        };
        Ok(Some(Broker { processes: Arc::new(processes), name: peer.name(), listeners, behind: behind.take() }))
    }

    /// `name@version`.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The address of the plaintext listener of its first node.
    pub fn address(&self) -> SocketAddr {
        self.processes.addresses[0]
    }

    /// The other listeners of its first node.
    pub fn listeners(&self) -> &Listeners {
        &self.listeners
    }

    /// The process id of its first node. `None` while that is killed, or if it runs in a container.
    pub fn pid(&self) -> Option<u32> {
        self.processes.all[0].server().map(|pid| pid.as_raw_nonzero().get().unsigned_abs())
    }

    /// Returns the means to break and heal its nodes.
    pub fn control(&self) -> Arc<dyn Control> {
        Arc::new(OfStarted(Arc::downgrade(&self.processes)))
    }

    /// Whether one of its processes has exited by itself.
    pub fn has_exited(&self) -> bool {
        self.processes.all.iter().any(Node::has_exited) || self.behind.as_deref().is_some_and(Broker::has_exited)
    }

    /// Kills all nodes without warning and restarts them with the same data and ports.
    pub fn kill_and_start(&mut self) -> anyhow::Result<()> {
        self.processes.all.iter().for_each(Node::kill);
        anyhow::ensure!(self.processes.start()?, "{} did not restart: its port is in use", self.name);
        Ok(())
    }

    /// Ends a broker that is lost. Only the file of the peers' output gets its log, because a finding has the end of that.
    pub fn discard(&self) {
        for node in &self.processes.all {
            node.last_words().inspect(|last| output::aside_in_file(&format!("{}: {}", self.name, last.how), &last.log));
            node.stop(Some(Duration::from_secs(1)));
        }
    }

    /// Sends SIGTERM, and kills the broker after ten seconds or an interrupt. Returns true if SIGTERM stopped it. If
    /// the broker had already exited, reports the tail of its log. A cluster of several processes is killed at once,
    /// because its last nodes would wait for the others.
    pub fn stop(mut self) -> bool {
        if self.processes.all.iter().filter(|node| node.report_exit()).count() > 0 {
            return false;
        }
        let ended = match &self.processes.all[..] {
            [only] => only.stop(Some(STOP_DEADLINE)),
            _ => true,
        };
        // The proxy stops first, so that it does not lose its broker.
        self.behind.take().is_none_or(|behind| behind.stop()) && ended
    }
}

/// Writes the files of one process into a new folder. Returns the process, which does not run yet, and its commands of
/// `prepare`.
fn laid_out(
    peer: &PeerVersion,
    number: usize,
    ports: &mut Ports,
    behind: Option<&Broker>,
) -> anyhow::Result<(Node, Vec<Vec<String>>)> {
    let data = data::DataFolder::new().context("creating a temporary folder for the broker's data")?;
    let mut values = vec![("{data}", data.path().display().to_string())];
    if let Some(behind @ Broker { listeners, .. }) = behind {
        values.push(("{behind}", behind.address().to_string()));
        values.extend(listeners.sasl.as_ref().map(|(address, _)| ("{behind_sasl}", address.to_string())));
        values.extend(listeners.tls.map(|address| ("{behind_tls}", address.to_string())));
    }
    let address = ports.address(number, "port");
    let mut fill = |text: &String| -> anyhow::Result<String> {
        Ok(values.iter().fold(ports.fill(number, text)?, |text, (name, value)| text.replace(name, value)))
    };
    for (file, template) in peer.files()? {
        let text = files::read_text(&template).with_context(|| format!("reading {file}"))?;
        fs::write(data.path().join(file), fill(&text)?).with_context(|| format!("writing {file}"))?;
    }
    let mut words = |command: &[String]| command.iter().map(&mut fill).collect::<anyhow::Result<Vec<String>>>();
    let Launch { command, env, .. } = peer.launch()?;
    let prepare = peer.manifest.prepare.iter().map(|command| words(&peer.fill(command)?));
    let prepare = prepare.collect::<anyhow::Result<_>>()?;
    let among: u32 = peer.manifest.nodes_and_processes().1.try_into()?;
    let name = if among > 1 { format!("node {} of {}", number + 1, peer.name()) } else { peer.name() };
    // The processes of a cluster start at once, and share the machine.
    let (command, patience) = (words(&command)?, START_DEADLINE * among);
    Ok((Node { name, command, env, address, patience, is_users: false, process: None.into(), data }, prepare))
}
