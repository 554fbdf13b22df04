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
use rustix::process::{Pid, Signal, kill_process_group};

use crate::interrupt::interrupted;
use crate::parallel::locked;
use crate::peer::process::Guarded;
use crate::{files, output, system};

/// The timeout for one command of `prepare`, and for the start, if one process starts at a time.
const DEADLINE: Duration = Duration::from_secs(60);
const POLL: Duration = Duration::from_millis(20);

/// A process of a broker, and the settings for starting it in its folder.
#[derive(Debug)]
pub(super) struct Node {
    pub name: String,
    /// Program and arguments.
    pub command: Vec<String>,
    pub env: BTreeMap<String, String>,
    pub address: SocketAddr,
    /// How many processes start at once. They share the machine, so each gets as many times the timeout.
    pub among: u32,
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
        // Several brokers of one kind run side by side, and must not share files.
        command.args(arguments).env("TMPDIR", self.data.path()).envs(&self.env).current_dir(self.data.path());
        Guarded::spawn_broker(&command, log).with_context(|| format!("starting {program}"))
    }

    /// Runs a command of `prepare`. `shown` is the command without paths and ports.
    pub fn prepare(&self, command: &[String], shown: &str) -> anyhow::Result<()> {
        match self.spawn(command)?.wait(DEADLINE * self.among) {
            Some(status) if status.success() => Ok(()),
            _ => Err(self.failed(&format!("a command of `prepare` failed: {shown}"))),
        }
    }

    /// Starts the process and waits until it answers ApiVersions. Returns false if another process took a port, or if
    /// `is_in_vain` says so.
    pub fn start(&self, is_in_vain: &dyn Fn() -> bool) -> anyhow::Result<bool> {
        let (mut process, limit) = (self.spawn(&self.command)?, DEADLINE * self.among);
        let deadline = Instant::now() + limit;
        while !answers_api_versions(self.address) {
            if process.end(POLL).is_some() {
                // This message is the same across operating systems and languages.
                let port_taken = tail(&self.log()).to_lowercase().contains("address already in use");
                return if port_taken { Ok(false) } else { Err(self.failed("the process exited")) };
            }
            if interrupted() {
                bail!("{} did not start: the run was interrupted", self.name);
            }
            if is_in_vain() {
                return Ok(false);
            }
            if Instant::now() > deadline {
                return Err(self.failed(&format!("it did not answer ApiVersions within {} s", limit.as_secs())));
            }
        }
        let is_ours = system::listens(process.pid().as_raw_nonzero().get(), self.address.port()) != Some(false);
        *locked(&self.process) = is_ours.then_some(process);
        Ok(is_ours)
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

    /// Like `has_exited`, and reports the tail of its log if so.
    pub fn report_exit(&self) -> bool {
        let Some(process) = &mut *locked(&self.process) else { return false };
        let Some(status) = process.end(5 * POLL) else { return false };
        let how = match process.memory() {
            Some(bytes) => format!("the suite killed it for using {} GiB of memory", bytes >> 30),
            None => status.to_string(),
        };
        output::aside(&format!("{} exited during the run: {how}", self.name), &tail(&self.log()));
        true
    }
}

/// Whether something at `address` answers an ApiVersions v0 request with the same correlation id and error 0.
pub(super) fn answers_api_versions(address: SocketAddr) -> bool {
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

/// The tail of a log, long enough for a Java stack trace and the lines after it.
fn tail(log: &Path) -> String {
    const LINES: usize = 200;
    let text = files::end_of_log(log).unwrap_or_default();
    let lines: Vec<&str> = text.lines().collect();
    lines[lines.len().saturating_sub(LINES)..].join("\n")
}
