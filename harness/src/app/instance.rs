//! Starts, stops and kills one instance of an application.

use std::fs::OpenOptions;
use std::io::Write as _;
use std::path::PathBuf;
use std::process::{Command, ExitStatus};
use std::sync::mpsc::{Sender, channel};
use std::time::Duration;

use anyhow::Context as _;
use rustix::process::{Signal, kill_process_group};

use base::files;
use base::peer::process::Guarded;

pub(crate) struct Instance {
    command: Command,
    /// It gets both output streams, and outlasts a restart.
    log: PathBuf,
    process: Guarded,
    /// Leads to its standard input.
    input: Option<Sender<Vec<u8>>>,
}

impl Instance {
    pub fn start(command: Command, log: PathBuf) -> anyhow::Result<Instance> {
        let (process, input) = spawn(&command, &log)?;
        Ok(Instance { command, log, process, input: Some(input) })
    }

    /// Kills it if it still runs.
    pub fn start_again(&mut self) -> anyhow::Result<()> {
        self.kill();
        let (process, input) = spawn(&self.command, &self.log)?;
        (self.process, self.input) = (process, Some(input));
        Ok(())
    }

    pub fn kill(&mut self) {
        self.process.kill();
    }

    /// Sends SIGTERM, also to its children, because the command may only be a wrapper.
    pub fn terminate(&mut self) {
        if self.status().is_none() {
            let _ = kill_process_group(self.process.pid(), Signal::TERM);
        }
    }

    /// How it has ended, unless it still runs.
    pub fn status(&mut self) -> Option<ExitStatus> {
        self.process.end(Duration::ZERO)
    }

    pub fn write_input(&self, bytes: Vec<u8>) {
        self.input.iter().for_each(|input| _ = input.send(bytes.clone()));
    }

    pub fn close_input(&mut self) {
        self.input = None;
    }

    /// The end of its output.
    pub fn log(&self) -> String {
        files::end_of_log(&self.log).unwrap_or_default()
    }
}

/// `exit status 1`, or `signal 9 (SIGKILL)`.
pub(super) fn in_words(status: ExitStatus) -> String {
    status.to_string().replacen(':', "", 1)
}

fn spawn(command: &Command, log: &PathBuf) -> anyhow::Result<(Guarded, Sender<Vec<u8>>)> {
    let log = OpenOptions::new().create(true).append(true).open(log)?;
    let started = Guarded::spawn_fed(command, log);
    let (process, mut pipe) = started.with_context(|| format!("{} cannot start", command.get_program().display()))?;
    let (input, pending) = channel::<Vec<u8>>();
    // A program that does not read must not block the suite.
    std::thread::spawn(move || pending.iter().try_for_each(|bytes| pipe.write_all(&bytes)));
    Ok((process, input))
}
