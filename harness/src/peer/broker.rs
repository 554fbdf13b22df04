//! Starts a broker from its manifest with fresh data and free ports, waits until it is ready, and stops it.

use super::process::Guarded;
use super::{Launch, Manifest, PeerVersion};
use crate::interrupt::interrupted;
use crate::wire::sasl::Login;
use crate::{files, output};
use anyhow::{Context as _, bail};
use rustix::process::{Pid, Signal, kill_process};
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Read as _, Write as _};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};
use tempfile::TempDir;

/// The timeout for one command of `prepare`.
const PREPARE_DEADLINE: Duration = Duration::from_secs(60);
const START_DEADLINE: Duration = Duration::from_secs(60);
const STOP_DEADLINE: Duration = Duration::from_secs(10);
/// Another process may take a free port before the broker binds it.
const START_ATTEMPTS: usize = 3;
const POLL: Duration = Duration::from_millis(20);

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

/// The settings for starting a broker in its folder.
#[derive(Debug)]
struct Start {
    /// Program and arguments.
    command: Vec<String>,
    env: BTreeMap<String, String>,
    folder: PathBuf,
    log: PathBuf,
}

impl Start {
    fn spawn(&self, command: &[String]) -> anyhow::Result<Guarded> {
        let log = File::options().create(true).append(true).open(&self.log).context("opening a log file")?;
        let (program, arguments) = command.split_first().context("its command is empty")?;
        let mut command = Command::new(program);
        // Several brokers of one kind run side by side, and must not share files.
        command.args(arguments).env("TMPDIR", &self.folder).envs(&self.env).current_dir(&self.folder);
        Guarded::spawn_broker(&command, log).with_context(|| format!("starting {program}"))
    }

    /// Starts the broker and waits until it answers ApiVersions. Returns `None` if another process took a port.
    fn run(&self, name: &str, address: SocketAddr) -> anyhow::Result<Option<Guarded>> {
        let mut process = self.spawn(&self.command)?;
        let deadline = Instant::now() + START_DEADLINE;
        while !answers_api_versions(address) {
            if process.end(POLL).is_some() {
                // This message is the same across operating systems and languages.
                let port_taken = tail(&self.log).to_lowercase().contains("address already in use");
                return if port_taken { Ok(None) } else { Err(self.failed(name, "the process exited")) };
            }
            if interrupted() {
                bail!("{name} did not start: the run was interrupted");
            }
            if Instant::now() > deadline {
                let reason = format!("it did not answer ApiVersions within {} s", START_DEADLINE.as_secs());
                return Err(self.failed(name, &reason));
            }
        }
        Ok((listens(process.pid(), address.port()) != Some(false)).then_some(process))
    }

    fn failed(&self, name: &str, reason: &str) -> anyhow::Error {
        output::aside(&format!("starting {name}"), &tail(&self.log));
        anyhow::anyhow!("{name} did not start: {reason}")
    }
}

/// A running broker. Dropping it kills it, and the broker behind it.
#[derive(Debug)]
pub struct Broker {
    process: Guarded,
    start: Start,
    name: String,
    address: SocketAddr,
    listeners: Listeners,
    /// The broker that a proxy passes requests to.
    behind: Option<Box<Broker>>,
    // Declared last, so that the folder is removed after the process is killed.
    _data: TempDir,
}

impl Broker {
    /// Starts a built peer in a new folder on free loopback ports, and waits until it answers ApiVersions. Errors
    /// contain no paths or ports.
    pub fn start(peer: &PeerVersion) -> anyhow::Result<Broker> {
        Broker::start_before(peer, None)
    }

    /// Takes the broker behind a proxy that has crashed, if it still answers. Starting a new one takes seconds.
    pub fn take_orphan(&mut self) -> Option<Box<Broker>> {
        self.behind.take_if(|behind| self.process.end(POLL).is_some() && answers_api_versions(behind.address))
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
        let name = peer.name();
        let data = tempfile::Builder::new().prefix("kafka-conform-broker-").tempdir();
        let data = data.context("creating a temporary folder for the broker's data")?;
        let [port, port2, sasl_port, scram_port, tls_port] = free_ports().context("finding free ports on 127.0.0.1")?;
        let mut values = vec![
            ("{data}", data.path().display().to_string()),
            ("{port}", port.to_string()),
            ("{port2}", port2.to_string()),
            ("{sasl_port}", sasl_port.to_string()),
            ("{scram_port}", scram_port.to_string()),
            ("{tls_port}", tls_port.to_string()),
        ];
        if let Some(Broker { address, listeners, .. }) = behind.as_deref() {
            values.push(("{behind}", address.to_string()));
            values.extend(listeners.sasl.as_ref().map(|(address, _)| ("{behind_sasl}", address.to_string())));
            values.extend(listeners.tls.map(|address| ("{behind_tls}", address.to_string())));
        }
        let fill = |text: &str| values.iter().fold(text.to_owned(), |text, (name, value)| text.replace(name, value));

        for (file, template) in peer.files()? {
            let text = files::read_text(&template).with_context(|| format!("reading {file}"))?;
            fs::write(data.path().join(file), fill(&text)).with_context(|| format!("writing {file}"))?;
        }
        let words = |command: &[String]| command.iter().map(|word| fill(word)).collect::<Vec<String>>();
        let Launch { command, env, .. } = peer.launch()?;
        let folder = data.path().to_owned();
        let start = Start { command: words(&command), env, log: folder.join("broker.log"), folder };
        for command in &peer.manifest.prepare {
            let ended = start.spawn(&words(&peer.fill(command)?))?.wait(PREPARE_DEADLINE);
            if !ended.is_some_and(|status| status.success()) {
                let reason = format!("a command of `prepare` failed: {}", command.join(" "));
                return Err(start.failed(&name, &reason));
            }
        }
        let at = |port: u16| SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        let address = at(port);
        let Some(process) = start.run(&name, address)? else { return Ok(None) };
        let Manifest { logins, scram_listener, guest, tls, identity, home, .. } = &*peer.manifest;
        let listeners = Listeners {
            sasl: (!logins.is_empty()).then(|| (at(sasl_port), logins.clone())),
            scram: scram_listener.then(|| at(scram_port)),
            guest: guest.clone(),
            tls: tls.then(|| at(tls_port)),
            identity: identity.as_ref().zip(home.as_ref()).map(|(file, home)| home.folder.join(file)),
        };
        Ok(Some(Broker { process, start, name, address, listeners, behind: behind.take(), _data: data }))
    }

    /// `name@version`.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The address of its plaintext listener.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Its other listeners.
    pub fn listeners(&self) -> &Listeners {
        &self.listeners
    }

    /// Its process id.
    pub fn pid(&self) -> u32 {
        self.process.pid().as_raw_nonzero().get().unsigned_abs()
    }

    /// Kills the broker without warning and restarts it with the same data and ports.
    pub fn kill_and_start(&mut self) -> anyhow::Result<()> {
        self.process.kill();
        let started = self.start.run(&self.name, self.address)?;
        self.process = started.with_context(|| format!("{} did not restart: its port is in use", self.name))?;
        Ok(())
    }

    /// Sends SIGTERM, and kills the broker after ten seconds or an interrupt. Returns true if SIGTERM stopped it. If
    /// the broker had already exited, reports the tail of its log.
    pub fn stop(mut self) -> bool {
        if let Some(status) = self.process.end(5 * POLL) {
            let how = match self.process.memory() {
                Some(bytes) => format!("the suite killed it for using {} GiB of memory", bytes >> 30),
                None => status.to_string(),
            };
            output::aside(&format!("{} exited during the run: {how}", self.name), &tail(&self.start.log));
            return false;
        }
        let _ = kill_process(self.process.pid(), Signal::TERM);
        let ended = self.process.wait(STOP_DEADLINE).is_some();
        // The proxy stops first, so that it does not lose its broker.
        self.behind.take().is_none_or(|behind| behind.stop()) && ended
    }
}

/// Finds ports that are currently free.
fn free_ports<const N: usize>() -> io::Result<[u16; N]> {
    // The listeners stay open until the end, so that the ports differ.
    let (mut ports, mut listeners) = ([0; N], Vec::new());
    for port in &mut ports {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        *port = listener.local_addr()?.port();
        listeners.push(listener);
    }
    Ok(ports)
}

/// Whether something at `address` answers an ApiVersions v0 request with the same correlation id and error 0.
fn answers_api_versions(address: SocketAddr) -> bool {
    // Size, API key 18, version 0, correlation id, client id "up".
    const REQUEST: [u8; 16] = *b"\x00\x00\x00\x0c\x00\x12\x00\x00\x75\x70\x75\x70\x00\x02up";
    let ask = || -> io::Result<bool> {
        // The timeout is short because Ctrl-C goes unnoticed during it. The caller retries.
        let wait = Duration::from_millis(500);
        let mut stream = TcpStream::connect_timeout(&address, wait)?;
        stream.set_read_timeout(Some(wait))?;
        stream.set_write_timeout(Some(wait))?;
        stream.write_all(&REQUEST)?;
        let mut answer = [0; 10];
        stream.read_exact(&mut answer)?;
        Ok(answer[4..10] == *b"\x75\x70\x75\x70\x00\x00")
    };
    ask().unwrap_or(false)
}

/// Whether process `pid` holds the socket that listens on `port`: its inode is in `/proc/net/tcp` or `tcp6`, and among the
/// process's descriptors. `None` if there is no `/proc`.
fn listens(pid: Pid, port: u16) -> Option<bool> {
    let tables: Vec<String> =
        ["/proc/net/tcp", "/proc/net/tcp6"].iter().filter_map(|table| fs::read_to_string(table).ok()).collect();
    if tables.is_empty() {
        return None;
    }
    let sockets: Vec<String> = tables
        .iter()
        .flat_map(|table| table.lines().skip(1))
        .filter_map(|line| listening_inode(line, port))
        .map(|inode| format!("socket:[{inode}]"))
        .collect();
    let descriptors = fs::read_dir(format!("/proc/{}/fd", pid.as_raw_nonzero())).ok()?;
    let held = descriptors.filter_map(|entry| fs::read_link(entry.ok()?.path()).ok());
    Some(held.into_iter().any(|target| sockets.iter().any(|socket| target == Path::new(socket))))
}

/// The inode of one line of `/proc/net/tcp` if it is a socket listening on `port`. Columns: number, local address:port in
/// hex, remote, state (0A is LISTEN), queues, timer, retransmits, uid, timeout, inode.
fn listening_inode(line: &str, port: u16) -> Option<&str> {
    let columns: Vec<&str> = line.split_whitespace().collect();
    let (_, local_port) = columns.get(1)?.rsplit_once(':')?;
    let is_it = *columns.get(3)? == "0A" && u16::from_str_radix(local_port, 16) == Ok(port);
    is_it.then_some(*columns.get(9)?)
}

/// The tail of a log, long enough for a Java stack trace and the lines after it.
fn tail(log: &Path) -> String {
    const LINES: usize = 200;
    let text = files::end_of_log(log).unwrap_or_default();
    let lines: Vec<&str> = text.lines().collect();
    lines[lines.len().saturating_sub(LINES)..].join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn listening_inode_wants_state_and_port() {
        let line =
            "   0: 0100007F:A3B1 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 31337 1 0";
        assert_eq!(listening_inode(line, 0xa3b1), Some("31337"));
        assert_eq!(listening_inode(line, 0xa3b2), None);
        assert_eq!(listening_inode(&line.replace(" 0A ", " 01 "), 0xa3b1), None);
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn own_listener_is_recognised_and_other_ports_are_not() {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let port = listener.local_addr().unwrap().port();
        let us = rustix::process::getpid();
        assert_eq!(listens(us, port), Some(true));
        let client = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        assert_eq!(listens(us, client.local_addr().unwrap().port()), Some(false));
    }
}
