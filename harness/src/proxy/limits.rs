//! The limits at which the proxy changes or skips traffic. It makes a remark at each, and docs/probing.md lists them.

use std::time::Duration;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// Larger frames are forwarded without being decoded.
pub(super) const READ: usize = 16 << 20;
/// If all connections together buffer more bytes than this, incomplete frames are also forwarded undecoded.
pub(super) const HELD: usize = 128 << 20;
/// The most requests in flight on one connection.
pub(super) const WAITING: usize = 10_000;
/// The most bytes of requests in flight that a connection keeps, for the invariants.
pub(super) const KEPT: usize = 16 << 20;
/// The most broker addresses that the proxy serves.
pub(super) const BROKERS: usize = 100;
/// How long a broker may keep sending after the client has closed its side.
pub(super) const LAST_WORDS: Duration = Duration::from_secs(30);

/// Each connection has two threads.
const CONNECTIONS: u64 = 4096;
/// A connection has a socket to each side, and two more if the proxy logs in for it.
const FILES_OF_A_CONNECTION: u64 = 4;
/// For the listeners, the probes and the output.
const OTHER_FILES: u64 = BROKERS as u64 + 28;

/// The most connections that the proxy serves at a time.
pub(super) fn connections() -> usize {
    let files = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    (files.saturating_sub(OTHER_FILES) / FILES_OF_A_CONNECTION).clamp(1, CONNECTIONS) as usize
}

/// Raises this process's limit of open files to what the proxy can use, as far as the system allows.
pub(crate) fn raise_file_limit() {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let wanted = (CONNECTIONS * FILES_OF_A_CONNECTION + OTHER_FILES).min(maximum.unwrap_or(u64::MAX));
    // macOS refuses a value above its own maximum, which the hard limit does not show.
    let smaller = std::iter::successors(Some(wanted), |files| Some(files / 2));
    for files in smaller.take_while(|files| current.is_some_and(|current| *files > current)) {
        if setrlimit(Resource::Nofile, Rlimit { current: Some(files), maximum }).is_ok() {
            break;
        }
    }
}
