//! The supervisor: a second instance of this program that is the parent of each process the suite starts.
//!
//! It adopts the peer's orphans, so it can find and kill every descendant. It exits when the peer exits, and kills the
//! peer when the suite exits. Its standard error is a socket, on which suite and supervisor detect each other's exit.

use crate::system;
use rustix::io::Errno;
use rustix::process::{
    Pid, Signal, WaitOptions, getpid, kill_process, kill_process_group, setpriority_process, setsid, wait, waitpid,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs;
use std::io::{self, Read, Write as _};
use std::os::fd::AsFd as _;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt as _;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, channel};
use std::thread;
use std::time::{Duration, Instant};

/// The first argument that makes this program a supervisor.
pub const WORD: &str = "supervise";
/// The mode (second argument) that caps a peer's memory and keeps its standard error.
pub const WATCHED: &str = "watched";
/// The mode that redirects standard error to standard output.
pub const LOGGED: &str = "logged";
/// The mode for brokers: like [`LOGGED`], but with a memory cap.
pub const BROKER: &str = "broker";

/// The cap on the resident memory of a watched peer and its descendants: 1 GiB.
pub const MEMORY_LIMIT: u64 = 1 << 30;
/// The size at which a log is emptied: 256 MiB.
const LOG_LIMIT: u64 = 256 << 20;
/// The minimum memory charged per process, because a thousand idle processes also harm a machine.
const MEMORY_OF_ANY: u64 = 1 << 20;
/// How often memory use is checked.
const LOOK: Duration = Duration::from_millis(100);
/// How much of a peer's standard error is kept.
const WORDS_KEPT: usize = 4096;
/// How long to wait for EOF on a peer's standard error after all its processes have exited.
const LAST_WORDS: Duration = Duration::from_secs(1);

/// The peer's memory use in bytes, if it exceeded the cap.
static MEMORY: AtomicU64 = AtomicU64::new(0);
/// Whether the peer has exited, so that its process id may have been reused.
static ENDED: AtomicBool = AtomicBool::new(false);

/// A message from the supervisor to the suite, one per line.
#[derive(Debug, Deserialize, Serialize)]
pub enum Report {
    /// The peer runs and has this process id.
    Started(i32),
    /// The peer failed to start with this errno.
    Failed(i32),
    /// The peer and all its descendants have exited.
    Ended(End),
}

/// How a process ended.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct End {
    /// The raw wait status.
    pub status: i32,
    /// Its memory use in bytes, if it was killed for exceeding the cap.
    pub memory: Option<u64>,
    /// The tail of its standard error, if that was kept.
    pub words: String,
}

/// Runs a command and returns when it and all its descendants have exited. `arguments` are a mode such as [`WATCHED`]
/// or [`LOGGED`], the program and its arguments.
pub fn run(mut arguments: impl Iterator<Item = OsString>) -> io::Result<()> {
    let control = UnixStream::from(io::stderr().as_fd().try_clone_to_owned()?);
    let suite = control.try_clone()?;
    let tell = |report: Report| (&control).write_all((serde_json::to_string(&report)? + "\n").as_bytes());
    adopt_orphans();
    // A new session has no terminal that the peer could write to or inject input into.
    let _ = setsid();
    let mode = arguments.next().unwrap_or_default();
    let watched = mode == WATCHED;
    let limit = match mode.to_str() {
        Some(WATCHED) => Some(MEMORY_LIMIT),
        Some(BROKER) => system::total_memory().map(|all| all / 4),
        _ => None,
    };
    let mut command = Command::new(arguments.next().unwrap_or_default());
    let errors = if watched { Stdio::piped() } else { io::stdout().as_fd().try_clone_to_owned()?.into() };
    let mut peer = match command.args(arguments).stderr(errors).process_group(0).spawn() {
        Ok(peer) => peer,
        Err(error) => return tell(Report::Failed(error.raw_os_error().unwrap_or_default())),
    };
    let log = if watched { None } else { Some(fs::File::from(io::stdout().as_fd().try_clone_to_owned()?)) };
    // Close our copy of the pipe, so that the suite notices when the peer closes its output.
    rustix::stdio::dup2_stdout(fs::File::open("/dev/null")?)?;
    let pid = Pid::from_child(&peer);
    if watched {
        // If the machine runs out of memory, Linux then ends a peer, and no other program of the user.
        let _ = fs::write(format!("/proc/{}/oom_score_adj", peer.id()), "1000");
    }
    // This fails if the suite has exited, which `watch` detects.
    let _ = tell(Report::Started(pid.as_raw_nonzero().get()));
    let words = peer.stderr.take().map(last_words);
    // Raise our priority if permitted, because a fork bomb would starve the supervisor.
    let _ = setpriority_process(None, -20);
    thread::spawn(move || {
        MEMORY.store(watch(suite, log.as_ref(), limit), Ordering::Relaxed);
        if !ENDED.load(Ordering::Relaxed) {
            let _ = kill_process(pid, Signal::KILL);
        }
    });
    let status = loop {
        match wait(WaitOptions::empty()) {
            Ok(Some((ended, status))) if ended == pid => break status.as_raw(),
            // An orphan that we adopted.
            Ok(_) | Err(Errno::INTR) => {}
            Err(error) => return Err(error.into()),
        }
    };
    ENDED.store(true, Ordering::Relaxed);
    // Kill the whole group at once, so that no member can escape by forking.
    let _ = kill_process_group(pid, Signal::KILL);
    end_children(&BTreeSet::new(), None)?;
    let memory = Some(MEMORY.load(Ordering::Relaxed)).filter(|&bytes| bytes > 0);
    let words = words.and_then(|words| words.recv_timeout(LAST_WORDS).ok()).unwrap_or_default();
    tell(Report::Ended(End { status, memory, words }))
}

/// Makes this process the parent of all orphaned descendants.
pub fn adopt_orphans() {
    #[cfg(target_os = "linux")]
    let _ = rustix::process::set_child_subreaper(Some(getpid()));
}

/// Kills all descendants except the `spared` children and their descendants. Fails if the deadline passes or a peer has
/// made this process unable to open files. Some descendants may then survive.
pub fn end_children(spared: &BTreeSet<i32>, deadline: Option<Instant>) -> io::Result<()> {
    let signal = |pid, signal| _ = Pid::from_raw(pid).map(|pid| kill_process(pid, signal));
    let ours = || -> io::Result<Vec<i32>> {
        let mut ours = children(getpid().as_raw_nonzero().get())?;
        ours.retain(|child| !spared.contains(child));
        Ok(ours)
    };
    let in_time = || match deadline {
        Some(deadline) if Instant::now() > deadline => Err(io::Error::from(io::ErrorKind::TimedOut)),
        _ => Ok(()),
    };
    loop {
        // Stop all before killing any, because a fork bomb replaces processes faster than they die.
        let mut stopped = BTreeSet::new();
        loop {
            in_time()?;
            let mut found = ours()?;
            found.retain(|child| !stopped.contains(child));
            if found.is_empty() {
                break;
            }
            while let Some(pid) = found.pop() {
                if stopped.insert(pid) {
                    signal(pid, Signal::STOP);
                    found.extend(children(pid)?);
                }
            }
        }
        if stopped.is_empty() {
            return Ok(());
        }
        stopped.iter().for_each(|&pid| signal(pid, Signal::KILL));
        for child in ours()?.into_iter().filter(|child| stopped.contains(child)).filter_map(Pid::from_raw) {
            while let Ok(None) = waitpid(Some(child), WaitOptions::NOHANG) {
                in_time()?;
                thread::sleep(Duration::from_millis(1));
            }
        }
    }
}

/// The children of a process. Empty if the process has exited or the system does not list children.
fn children(pid: i32) -> io::Result<Vec<i32>> {
    let gone =
        |error: &io::Error| error.kind() == io::ErrorKind::NotFound || Errno::from_io_error(error) == Some(Errno::SRCH);
    let mut children = Vec::new();
    let threads = match fs::read_dir(format!("/proc/{pid}/task")) {
        Err(error) if gone(&error) => return Ok(children),
        threads => threads?,
    };
    for thread in threads {
        let list = thread.and_then(|thread| fs::read_to_string(thread.path().join("children")));
        match list {
            Err(error) if gone(&error) => {}
            list => children.extend(list?.split_whitespace().filter_map(|child| child.parse::<i32>().ok())),
        }
    }
    Ok(children)
}

/// Returns 0 when the suite exits or asks to kill the peer. Returns the peer's memory use in bytes when it exceeds the
/// cap. Meanwhile, keeps the log from filling the disk.
fn watch(mut suite: UnixStream, log: Option<&fs::File>, limit: Option<u64>) -> u64 {
    let mut pause = LOOK;
    loop {
        let _ = suite.set_read_timeout(Some(pause));
        match suite.read(&mut [0]) {
            Err(error) if matches!(error.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::Interrupted) => {}
            _ => return 0,
        }
        if let Some(log) = log {
            // The log is in append mode, so the next write goes to the start of the emptied file.
            if log.metadata().is_ok_and(|found| found.len() > LOG_LIMIT) {
                let _ = log.set_len(0);
            }
        }
        let Some(limit) = limit else { continue };
        // Brokers are the only capped processes that have a log. Cases judge a broker's memory use, so the supervisor
        // kills it only if the machine runs short of memory, which several brokers may cause together.
        if log.is_some() && system::available_memory().is_some_and(|left| left >= limit) {
            continue;
        }
        let started = Instant::now();
        let taken = memory_taken(limit);
        if taken > limit {
            return taken;
        }
        // Measuring many processes is slow, so do it less often.
        pause = LOOK.max(20 * started.elapsed());
    }
}

/// The resident memory of all descendants in bytes. Above `limit`, measures again and counts shared pages once.
fn memory_taken(limit: u64) -> u64 {
    let mut family = children(getpid().as_raw_nonzero().get()).unwrap_or_default();
    let mut next = 0;
    while let Some(&member) = family.get(next) {
        family.extend(children(member).unwrap_or_default());
        next += 1;
    }
    // A process may be listed twice if its parent thread exits during the scan.
    family.sort_unstable();
    family.dedup();
    let sum = |of: fn(i32) -> u64| -> u64 { family.iter().map(|&member| of(member).max(MEMORY_OF_ANY)).sum() };
    let taken = sum(resident);
    if taken > limit && family.len() > 1 { sum(proportional) } else { taken }
}

/// Resident memory of a process in bytes.
fn resident(pid: i32) -> u64 {
    system::resident_memory(pid).unwrap_or(0)
}

/// The proportional set size of a process in bytes: each shared page is divided among its users.
fn proportional(pid: i32) -> u64 {
    system::proportional_memory(pid).unwrap_or_else(|| resident(pid))
}

/// Reads `stderr` to EOF in a thread, then sends its tail.
fn last_words(mut stderr: impl Read + Send + 'static) -> Receiver<String> {
    let (sender, words) = channel();
    thread::spawn(move || {
        let (mut kept, mut chunk) = (Vec::new(), [0; 1024]);
        while let Ok(read @ 1..) = stderr.read(&mut chunk) {
            kept.extend_from_slice(&chunk[..read]);
            kept.drain(..kept.len().saturating_sub(WORDS_KEPT));
        }
        let _ = sender.send(String::from_utf8_lossy(&kept).into_owned());
    });
    words
}
