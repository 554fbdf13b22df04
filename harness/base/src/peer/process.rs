//! Child processes that never outlive the suite.

mod supervisor;

use crate::interrupt::interrupted;
use crate::parallel::locked;
use crate::socket::unless_closed;
use crate::{files, output};
use anyhow::{Context as _, bail};
use rustix::process::{Pid, Signal, kill_process, kill_process_group};
use signal_hook::consts::SIGXFSZ;
use std::collections::BTreeSet;
use std::fs::{File, OpenOptions};
use std::io::{self, BufRead as _, BufReader};
use std::net::Shutdown;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, ChildStdout, Command, ExitCode, ExitStatus, Stdio};
use std::sync::{Arc, Mutex, MutexGuard, Once, OnceLock};
use std::time::{Duration, Instant};
pub use supervisor::MEMORY_LIMIT;
use supervisor::{End, Report};

/// How often a wait checks for an interrupt.
const POLL: Duration = Duration::from_millis(50);
/// The timeout for starting a supervisor. It allows for a busy machine.
const STARTING: Duration = Duration::from_secs(30);
/// The timeout for a killed process to exit. Only a process stuck in the kernel needs longer.
const DYING: Duration = Duration::from_secs(2);
/// The path of this program, if its `main` called [`supervise_if_asked`].
static PROGRAM: OnceLock<PathBuf> = OnceLock::new();
/// The process ids of the running supervisors.
static SUPERVISORS: Mutex<BTreeSet<i32>> = Mutex::new(BTreeSet::new());

/// Call this first in `main`. If the program was started as a supervisor, runs it and returns its exit code.
pub fn supervise_if_asked() -> Option<ExitCode> {
    let mut arguments = std::env::args_os().skip(1);
    if arguments.next().is_some_and(|word| word == supervisor::WORD) {
        return Some(supervisor::run(arguments).map_or(ExitCode::FAILURE, |()| ExitCode::SUCCESS));
    }
    allow_open_files();
    // This link stays valid even if the program is rebuilt while it runs.
    let link = PathBuf::from("/proc/self/exe");
    if let Some(program) = if link.exists() { Some(link) } else { std::env::current_exe().ok() } {
        let _ = PROGRAM.set(program);
        // If a peer kills its supervisor, the suite must clean up the peer's descendants.
        supervisor::adopt_orphans();
    }
    None
}

/// The program to start as a supervisor. A test binary finds it in a folder above its own.
fn program() -> io::Result<PathBuf> {
    if let Some(program) = PROGRAM.get() {
        return Ok(program.clone());
    }
    let test = std::env::current_exe()?;
    let found = test.ancestors().map(|folder| folder.join("kafka-conform")).find(|program| program.is_file());
    found.ok_or_else(|| io::Error::other("kafka-conform is not built: run `cargo build` with the same profile"))
}

/// A child process without a terminal. `Drop` kills it and its descendants. If the suite dies without dropping it, its
/// [`supervisor`] kills them.
#[derive(Debug)]
pub struct Guarded {
    supervisor: Child,
    control: BufReader<UnixStream>,
    /// An incomplete line from the supervisor.
    heard: Vec<u8>,
    pid: Pid,
    end: Option<End>,
}

impl Guarded {
    /// Starts a command with piped input and output. Caps its memory and keeps the tail of its standard error.
    pub fn spawn(command: &Command) -> io::Result<Guarded> {
        Guarded::start(command, supervisor::WATCHED, Stdio::piped(), Stdio::piped())
    }

    /// Starts a command without input and writes both its output streams to `log`.
    pub fn spawn_logged(command: &Command, log: File) -> io::Result<Guarded> {
        Guarded::start(command, supervisor::LOGGED, Stdio::null(), log.into())
    }

    /// Like [`Guarded::spawn_logged`], with the memory cap for brokers.
    pub fn spawn_broker(command: &Command, log: File) -> io::Result<Guarded> {
        Guarded::start(command, supervisor::BROKER, Stdio::null(), log.into())
    }

    /// Like [`Guarded::spawn_broker`], with a pipe to its input.
    pub fn spawn_fed(command: &Command, log: File) -> io::Result<(Guarded, ChildStdin)> {
        let mut process = Guarded::start(command, supervisor::BROKER, Stdio::piped(), log.into())?;
        let input = process.supervisor.stdin.take().expect("it is a pipe");
        Ok((process, input))
    }

    fn start(command: &Command, mode: &str, stdin: Stdio, stdout: Stdio) -> io::Result<Guarded> {
        static WARNED: Once = Once::new();
        if mode != supervisor::LOGGED {
            WARNED.call_once(|| uncapped_warning(Path::new("/proc")).into_iter().for_each(output::tell));
        }
        let (control, theirs) = UnixStream::pair()?;
        let supervisor = {
            let mut supervisor = Command::new(program()?);
            supervisor.args([supervisor::WORD, mode]).arg(command.get_program()).args(command.get_args());
            for (name, value) in command.get_envs() {
                match value {
                    Some(value) => supervisor.env(name, value),
                    None => supervisor.env_remove(name),
                };
            }
            if let Some(folder) = command.get_current_dir() {
                supervisor.current_dir(folder);
            }
            supervisor.stdin(stdin).stdout(stdout).stderr(OwnedFd::from(theirs));
            let mut supervisors = supervisors();
            let supervisor = supervisor.spawn()?;
            supervisors.insert(id(&supervisor).as_raw_nonzero().get());
            supervisor
        };
        let pid = id(&supervisor);
        let mut process = Guarded { supervisor, control: BufReader::new(control), heard: Vec::new(), pid, end: None };
        match process.hear(STARTING)? {
            Some(Report::Started(pid)) => process.pid = Pid::from_raw(pid).unwrap_or(process.pid),
            Some(Report::Failed(error)) => return Err(io::Error::from_raw_os_error(error)),
            Some(Report::Ended(_)) | None => return Err(io::ErrorKind::TimedOut.into()),
        }
        Ok(process)
    }

    /// Takes its input and output, if they are pipes.
    pub fn pipes(&mut self) -> Option<(ChildStdin, ChildStdout)> {
        self.supervisor.stdin.take().zip(self.supervisor.stdout.take())
    }

    /// Its process id.
    pub fn pid(&self) -> Pid {
        self.pid
    }

    /// Waits up to `limit` for the supervisor's next report.
    fn hear(&mut self, limit: Duration) -> io::Result<Option<Report>> {
        // A socket rejects a timeout of 0.
        unless_closed(self.control.get_ref().set_read_timeout(Some(limit.max(Duration::from_millis(1)))))?;
        loop {
            match self.control.read_until(b'\n', &mut self.heard) {
                Ok(_) if self.heard.ends_with(b"\n") => {
                    // Skip other lines: the dynamic loader also writes here, for example about a missing LD_PRELOAD.
                    if let Ok(report) = serde_json::from_slice(&std::mem::take(&mut self.heard)) {
                        return Ok(Some(report));
                    }
                }
                Ok(_) => return Err(io::ErrorKind::UnexpectedEof.into()),
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Ok(None),
                Err(error) => return Err(error),
            }
        }
    }

    /// Waits up to `limit` for the exit status. Once it is returned, all descendants have exited too.
    pub fn end(&mut self, limit: Duration) -> Option<ExitStatus> {
        if self.end.is_none() {
            self.end = match self.hear(limit) {
                Ok(Some(Report::Ended(end))) => {
                    let _ = self.dismiss();
                    Some(end)
                }
                Ok(_) => None,
                Err(_) => Some(self.unsupervised()),
            };
        }
        self.end.as_ref().map(|end| ExitStatus::from_raw(end.status))
    }

    /// Kills a peer and its descendants when its supervisor is dead or blocked. Only the peer can have caused that.
    fn unsupervised(&mut self) -> End {
        let deadline = Instant::now() + DYING;
        let _ = self.supervisor.kill();
        let status = loop {
            // If the peer traces its supervisor, the supervisor cannot be reaped until the peer exits.
            let mut supervisors = supervisors();
            let status = self.supervisor.try_wait();
            let _ = kill_process_group(self.pid, Signal::KILL);
            // Other programs, such as tests, have children that are not supervisors.
            if PROGRAM.get().is_some() {
                let _ = supervisor::end_children(&supervisors, Some(deadline));
            }
            if !matches!(status, Ok(None)) || Instant::now() > deadline {
                supervisors.remove(&id(&self.supervisor).as_raw_nonzero().get());
                break status.ok().flatten();
            }
            drop(supervisors);
            std::thread::sleep(Duration::from_millis(1));
        };
        End {
            status: status.map_or(Signal::KILL.as_raw(), ExitStatusExt::into_raw),
            memory: None,
            words: String::new(),
        }
    }

    /// Reaps the supervisor, which is about to exit.
    fn dismiss(&mut self) -> io::Result<ExitStatus> {
        let mut supervisors = supervisors();
        let status = self.supervisor.wait();
        supervisors.remove(&id(&self.supervisor).as_raw_nonzero().get());
        status
    }

    /// Waits for the process to exit. Returns `None` after a timeout or an interrupt.
    pub fn wait(&mut self, limit: Duration) -> Option<ExitStatus> {
        let deadline = Instant::now() + limit;
        loop {
            let left = deadline.saturating_duration_since(Instant::now());
            let ended = self.end(POLL.min(left));
            if ended.is_some() || left.is_zero() || interrupted() {
                return ended;
            }
        }
    }

    /// Kills the process and its descendants, and waits a limited time for them to exit.
    pub fn kill(&mut self) {
        if self.end.is_none() {
            let _ = self.control.get_ref().shutdown(Shutdown::Write);
            // The peer may have stopped its supervisor.
            let _ = kill_process(id(&self.supervisor), Signal::CONT);
            if self.end(DYING).is_none() && PROGRAM.get().is_some() {
                // The peer keeps stopping its supervisor.
                self.end = Some(self.unsupervised());
            }
        }
    }

    /// Its memory use in bytes, if it was killed for exceeding the cap.
    pub fn memory(&self) -> Option<u64> {
        self.end.as_ref()?.memory
    }

    /// The tail of its standard error, once it has exited.
    pub fn words(&self) -> &str {
        self.end.as_ref().map_or("", |end| &end.words)
    }
}

impl Drop for Guarded {
    fn drop(&mut self) {
        self.kill();
    }
}

/// Returns a warning if the supervisor cannot find and measure its descendants in `proc`.
fn uncapped_warning(proc: &Path) -> Option<String> {
    let own = proc.join(format!("self/task/{}", std::process::id()));
    let missing = ["status", "children"].into_iter().find(|file| !own.join(file).exists())?;
    Some(format!(
        "warning: the memory cap for peers is off, because this system has no /proc/PID/task/TID/{missing}. \
         A peer can exhaust this machine, and the suite may miss its memory faults"
    ))
}

fn supervisors() -> MutexGuard<'static, BTreeSet<i32>> {
    locked(&SUPERVISORS)
}

fn id(child: &Child) -> Pid {
    Pid::from_child(child)
}

/// Lets the suite open the connections of many sessions at once. By default, macOS allows 256 files, and Linux 1,024.
fn allow_open_files() {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
    const ENOUGH: u64 = 4096;
    let limit = getrlimit(Resource::Nofile);
    let wanted = limit.maximum.map_or(ENOUGH, |maximum| maximum.min(ENOUGH));
    if limit.current.is_some_and(|current| current < wanted) {
        let _ = setrlimit(Resource::Nofile, Rlimit { current: Some(wanted), ..limit });
    }
}

/// Makes a write beyond the file size limit return an error, like a full disk, instead of killing the suite.
pub fn outlive_file_limit() -> io::Result<()> {
    // Use a no-op handler, because children would inherit an ignored signal.
    signal_hook::flag::register(SIGXFSZ, Arc::default()).map(|_| ())
}

/// Runs a command to completion and returns the output of both streams. If it fails, passes its last lines to
/// [`output::aside`].
pub fn run_to_end(command: &[String], folder: &Path, limit: Duration) -> anyhow::Result<String> {
    let (status, text) = run(command, folder, limit)?;
    if !status.success() {
        output::aside(&command.join(" "), &text);
        bail!("{} ended with {status}", command[0]);
    }
    Ok(text)
}

/// Runs a command to completion. Returns its exit status and the output of both streams, or the tail of long output.
pub(super) fn run(command: &[String], folder: &Path, limit: Duration) -> anyhow::Result<(ExitStatus, String)> {
    let Some((program, arguments)) = command.split_first() else { bail!("the command is empty") };
    let output = tempfile::NamedTempFile::new().context("creating a file for a command's output")?;
    let log = OpenOptions::new().append(true).open(output.path())?;
    let mut process = Guarded::spawn_logged(Command::new(program).args(arguments).current_dir(folder), log)
        .with_context(|| format!("starting {program}"))?;
    // Lower its priority, because peers with short timeouts are judged at the same time. Linux may divide CPU time
    // between sessions first, and this process has its own session.
    let _ = rustix::process::setpriority_process(Some(process.pid()), 10);
    let _ = std::fs::write(format!("/proc/{}/autogroup", process.pid().as_raw_nonzero()), "10");
    let Some(status) = process.wait(limit) else {
        anyhow::ensure!(!interrupted(), "{program} was interrupted");
        bail!("{program} did not finish within {} s", limit.as_secs());
    };
    Ok((status, files::end_of_log(output.path())?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warns_if_proc_cannot_enforce_the_memory_cap() {
        let proc = tempfile::tempdir().unwrap();
        let own = proc.path().join(format!("self/task/{}", std::process::id()));
        std::fs::create_dir_all(&own).unwrap();
        for file in ["status", "children"] {
            assert!(uncapped_warning(proc.path()).is_some_and(|warning| warning.contains(file)));
            std::fs::write(own.join(file), "").unwrap();
        }
        assert_eq!(uncapped_warning(proc.path()), None);
    }
}
