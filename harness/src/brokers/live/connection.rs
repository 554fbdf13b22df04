//! A blocking connection with timeouts. Ctrl-C ends every wait early.

use std::io::{self, Read as _, Write as _};
use std::time::{Duration, Instant};

use super::ANSWER;
use super::stream::{Stream, is_pause};
use crate::brokers::transcript::Received;
use crate::peer::time_limit::{HEARD, Urgency};

/// The maximum response size, 16 MiB. A thousand configs with documentation need far less.
const ANSWER_LIMIT: u32 = 16 * 1024 * 1024;
/// A blocking connection with timeouts.
pub struct Connection {
    stream: Stream,
    /// The bytes sent, with one entry per request or group of requests. Consecutive duplicates are stored once.
    sent: Vec<Vec<u8>>,
    urgency: Urgency,
}

impl std::fmt::Debug for Connection {
    /// Omits the bytes, which may contain secrets.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Connection")
    }
}

impl Connection {
    /// Wraps an established stream.
    pub(super) fn over(stream: Stream, urgency: Urgency) -> Connection {
        Connection { stream, sent: Vec::new(), urgency }
    }

    /// Discards the log of sent bytes, which contains a secret after a login.
    pub(super) fn forget_sent(&mut self) {
        self.sent.clear();
    }

    /// The bytes sent so far, in order.
    pub fn sent(&self) -> &[Vec<u8>] {
        &self.sent
    }

    /// Sends bytes. If the broker has closed the connection or does not read, the next `receive` shows it.
    pub fn send(&mut self, bytes: &[u8]) {
        self.send_as(bytes, bytes);
    }

    /// Sends `bytes`, but logs `shown` for reports.
    pub fn send_as(&mut self, bytes: &[u8], shown: &[u8]) {
        if self.sent.last().is_none_or(|last| last != shown) {
            self.sent.push(shown.to_vec());
        }
        let deadline = Instant::now() + ANSWER;
        let mut rest = bytes;
        while !rest.is_empty() {
            match self.wait(deadline, |stream| stream.write(rest)) {
                Some(Ok(written @ 1..)) => rest = &rest[written..],
                _ => return,
            }
        }
    }

    /// Waits at most `timeout` for a complete frame.
    pub fn receive(&mut self, timeout: Duration) -> Received {
        let deadline = Instant::now() + timeout;
        let mut size = [0; 4];
        match self.fill(&mut size, deadline) {
            Filled::All => {}
            Filled::Part(0, ended) => return if ended { Received::Closed } else { Received::Silent },
            Filled::Part(_, ended) => return if ended { Received::Cut } else { Received::Unfinished },
        }
        let length = match u32::try_from(i32::from_be_bytes(size)) {
            Ok(length) if length <= ANSWER_LIMIT => length as usize,
            // A TLS alert record of any TLS version.
            _ if size.starts_with(&[0x15, 3]) => return Received::Alert,
            _ => return Received::Broken(not_a_size(size)),
        };
        let mut frame = vec![0; 4 + length];
        frame[..4].copy_from_slice(&size);
        match self.fill(&mut frame[4..], deadline) {
            Filled::All => Received::Frame(frame),
            Filled::Part(_, ended) => {
                if ended {
                    Received::Cut
                } else {
                    Received::Unfinished
                }
            }
        }
    }

    fn fill(&mut self, buffer: &mut [u8], deadline: Instant) -> Filled {
        let mut filled = 0;
        while filled < buffer.len() {
            let rest = &mut buffer[filled..];
            match self.wait(deadline, |stream| stream.read(rest)) {
                None => return Filled::Part(filled, false),
                Some(Ok(0) | Err(_)) => return Filled::Part(filled, true),
                Some(Ok(count)) => filled += count,
            }
        }
        Filled::All
    }

    /// Reads or writes. Returns `None` if no byte is transferred before the deadline.
    fn wait(
        &mut self,
        deadline: Instant,
        mut act: impl FnMut(&mut Stream) -> io::Result<usize>,
    ) -> Option<io::Result<usize>> {
        loop {
            let left = self.urgency.left(deadline);
            if left.is_zero() || self.stream.limit(left.min(HEARD)).is_err() {
                return None;
            }
            match act(&mut self.stream) {
                Err(error) if is_pause(&error) => {}
                done => return Some(done),
            }
        }
    }
}

/// Describes the first bytes of a response that are not a valid size.
fn not_a_size(bytes: [u8; 4]) -> String {
    match &bytes {
        b"HTTP" => "the response is from an HTTP server, not a Kafka broker".to_owned(),
        _ => format!("the response claims a size of {}", i32::from_be_bytes(bytes)),
    }
}

/// How much of a buffer was filled, and whether the connection ended.
enum Filled {
    All,
    Part(usize, bool),
}
