//! One process of a broker: prepares it, starts it, and waits until it is ready.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use super::data::DataFolder;
use anyhow::{Context as _, bail};
use rustix::process::{Pid, Signal, kill_process, kill_process_group};

use crate::interrupt::interrupted;
use crate::parallel::locked;
use crate::peer::control::LastWords;
use crate::peer::process::Guarded;
use crate::{files, output, system};

/// How long a process may take to end after SIGTERM.
const STOP_DEADLINE: Duration = Duration::from_secs(30);
const POLL: Duration = Duration::from_millis(20);

/// A process of a broker, and the settings for starting it in its folder.
#[derive(Debug)]
pub(super) struct Node {
    pub name: String,
    /// Program and arguments.
    pub command: Vec<String>,
    pub env: BTreeMap<String, String>,
    pub address: SocketAddr,
    /// The timeout for one command of `prepare`, and for the start.
    pub patience: Duration,
    /// Whether the user wrote its command. It then runs in the user's folder, and may start the broker as a child or in a
    /// container. That broker may want a login, or answer ApiVersions wrongly.
    pub is_users: bool,
    /// `None` before its start, and after the suite killed it.
    pub process: Mutex<Option<Guarded>>,
    // Declared last, so that the folder is removed after the process is killed.
    pub data: DataFolder,
}

impl Node {
    fn log(&self) -> PathBuf {
        self.data.path().join("broker.log")
    }

    fn spawn(&self, command: &[String]) -> anyhow::Result<Guarded> {
        let log = File::options().create(true).append(true).open(self.log()).context("opening a log file")?;
        let (program, arguments) = command.split_first().context("its command is empty")?;
        let mut command = Command::new(program);
        command.args(arguments);
        if !self.is_users {
            // Several brokers of one kind run side by side, and must not share files.
            command.env("TMPDIR", self.data.path()).envs(&self.env).current_dir(self.data.path());
        }
        Guarded::spawn_broker(&command, log).with_context(|| format!("starting {program}"))
    }

    /// Runs a command of `prepare`. `shown` is the command without paths and ports.
    pub fn prepare(&self, command: &[String], shown: &str) -> anyhow::Result<()> {
        match self.spawn(command)?.wait(self.patience) {
            Some(status) if status.success() => Ok(()),
            _ => Err(self.failed(&format!("a command of `prepare` failed: {shown}"))),
        }
    }

    /// Starts the process and waits until it answers ApiVersions. Returns false if another process took a port, or if
    /// `is_in_vain` says so.
    pub fn start(&self, is_in_vain: &dyn Fn() -> bool) -> anyhow::Result<bool> {
        let (mut process, deadline) = (self.spawn(&self.command)?, Instant::now() + self.patience);
        while !self.is_ready(&process) {
            if let Some(status) = process.end(POLL) {
                // This message is the same across operating systems and languages.
                if tail(&self.log()).to_lowercase().contains("address already in use") {
                    return Ok(false);
                }
                *locked(&self.process) = Some(process);
                return Err(self.failed(&match status.success() && self.is_users {
                    true => "its command ended at once: let the broker stay in the foreground".to_owned(),
                    false => format!("the process exited with {status}"),
                }));
            }
            if interrupted() {
                bail!("{} did not start: the run was interrupted", self.name);
            }
            if is_in_vain() {
                return Ok(false);
            }
            if Instant::now() > deadline {
                let place = if self.is_users { " at 127.0.0.1:{port}" } else { "" };
                let seconds = self.patience.as_secs();
                return Err(self.failed(&format!("it did not answer ApiVersions{place} within {seconds} s")));
            }
        }
        let is_ours = self.is_users || system::listens(raw(process.pid()), self.address.port()) != Some(false);
        *locked(&self.process) = is_ours.then_some(process);
        Ok(is_ours)
    }

    /// The port of a container closes each connection until its broker is up, so a close counts only from the broker itself.
    fn is_ready(&self, process: &Guarded) -> bool {
        match greeting(self.address) {
            Greeting::Right => true,
            Greeting::Wrong => self.is_users,
            Greeting::Closed => {
                self.is_users && system::listener_below(raw(process.pid()), self.address.port()).is_some()
            }
            Greeting::None => false,
        }
    }

    /// The process that listens, if it is the one that was started or a descendant.
    pub fn server(&self) -> Option<Pid> {
        let started = self.pid()?;
        if self.is_users {
            Pid::from_raw(system::listener_below(raw(started), self.address.port())?)
        } else {
            Some(started)
        }
    }

    /// Sends SIGTERM, and waits for the end. Returns false if the process had to be killed.
    pub fn stop(&self, patience: Option<Duration>) -> bool {
        // A shell would end at once, and its children with it.
        let pid = self.server().or(self.pid());
        locked(&self.process).take().zip(pid).is_some_and(|(mut process, pid)| {
            // The id of a process that has exited may be another's by now.
            if process.end(Duration::ZERO).is_none() {
                let _ = kill_process(pid, Signal::TERM);
            }
            process.wait(patience.unwrap_or(STOP_DEADLINE)).is_some()
        })
    }

    fn failed(&self, reason: &str) -> anyhow::Error {
        output::aside(&format!("starting {}", self.name), &tail(&self.log()));
        anyhow::anyhow!("{} did not start: {reason}", self.name)
    }

    pub fn pid(&self) -> Option<Pid> {
        locked(&self.process).as_ref().map(Guarded::pid)
    }

    pub fn kill(&self) {
        locked(&self.process).take();
    }

    /// Signals the process and its children, unless it has exited.
    pub fn signal(&self, signal: Signal) {
        if let Some(process) = &mut *locked(&self.process)
            && process.end(Duration::ZERO).is_none()
        {
            let _ = kill_process_group(process.pid(), signal);
        }
    }

    /// Whether the process has exited by itself.
    pub fn has_exited(&self) -> bool {
        locked(&self.process).as_mut().is_some_and(|process| process.end(POLL).is_some())
    }

    /// If the process has exited by itself: how, and the tail of its log.
    pub fn last_words(&self) -> Option<LastWords> {
        let mut process = locked(&self.process);
        let process = process.as_mut()?;
        let status = process.end(5 * POLL)?;
        let how = match process.memory() {
            Some(bytes) => format!("the suite killed it for using {} GiB of memory", bytes >> 30),
            None => status.to_string(),
        };
        Some(LastWords { how, log: files::end_of_log(&self.log()).unwrap_or_default() })
    }

    /// Like `has_exited`, and reports the tail of its log if so.
    pub fn report_exit(&self) -> bool {
        let report = |LastWords { how, .. }| {
            output::aside(&format!("{} exited during the run: {how}", self.name), &tail(&self.log()))
        };
        self.last_words().map(report).is_some()
    }
}

fn raw(pid: Pid) -> i32 {
    pid.as_raw_nonzero().get()
}

/// What an ApiVersions v0 request gets.
#[derive(PartialEq)]
pub(super) enum Greeting {
    /// The same correlation id, and error 0.
    Right,
    Wrong,
    Closed,
    None,
}

pub(super) fn greeting(address: SocketAddr) -> Greeting {
    // Size, API key 18, version 0, correlation id, client id "up".
    const REQUEST: [u8; 16] = *b"\x00\x00\x00\x0c\x00\x12\x00\x00\x75\x70\x75\x70\x00\x02up";
    let ask = || -> io::Result<Vec<u8>> {
        // The timeout is short because Ctrl-C goes unnoticed during it. The caller retries.
        let wait = Duration::from_millis(500);
        let mut stream = TcpStream::connect_timeout(&address, wait)?;
        stream.set_read_timeout(Some(wait))?;
        stream.set_write_timeout(Some(wait))?;
        stream.write_all(&REQUEST)?;
        let mut answer = Vec::new();
        stream
            .take(10)
            .read_to_end(&mut answer)
            .map(drop)
            .or_else(|error| if answer.is_empty() { Err(error) } else { Ok(()) })?;
        Ok(answer)
    };
    match ask().as_deref() {
        Ok([_, _, _, _, 0x75, 0x70, 0x75, 0x70, 0, 0]) => Greeting::Right,
        Ok([]) => Greeting::Closed,
        Ok(_) => Greeting::Wrong,
        Err(error) if error.kind() == io::ErrorKind::ConnectionReset => Greeting::Closed,
        Err(_) => Greeting::None,
    }
}

/// The tail of a log, long enough for a Java stack trace and the lines after it.
fn tail(log: &Path) -> String {
    const LINES: usize = 200;
    let text = files::end_of_log(log).unwrap_or_default();
    let lines: Vec<&str> = text.lines().collect();
    lines[lines.len().saturating_sub(LINES)..].join("\n")
}
