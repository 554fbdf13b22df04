//! A blocking connection with timeouts. Ctrl-C ends every wait early.

use std::io::{self, Read, Write as _};
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};

use super::ANSWER;
use super::frame::{self, NoFrame};
use super::stream::{Stream, is_pause};
use crate::interrupt::{HEARD, Urgency};

/// The maximum response size, 16 MiB. A thousand configs with documentation need far less.
const ANSWER_LIMIT: usize = 16 * 1024 * 1024;

/// The result of waiting for a response.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Received {
    /// A response frame, including the size.
    Frame(#[serde(with = "crate::as_hex")] Vec<u8>),
    /// The connection was closed before any byte arrived.
    Closed,
    /// Nothing arrived before the timeout.
    Silent,
    /// Only part of a frame arrived before the timeout.
    Unfinished,
    /// The connection was closed in the middle of a frame.
    Cut,
    /// A TLS alert from a listener that received plaintext.
    Alert,
    /// Bytes that are not a frame.
    Broken(String),
    /// A frame that cannot be decoded: the error and the bytes. Strings are redacted, because they may be secrets.
    Unreadable(String, #[serde(with = "crate::as_hex")] Vec<u8>),
}

impl Received {
    /// A short description for a report.
    pub fn describe(&self) -> String {
        match self {
            Received::Frame(_) | Received::Unreadable(..) => "a response".to_owned(),
            Received::Closed => "closed".to_owned(),
            Received::Silent => "silent".to_owned(),
            Received::Unfinished => "timed out in the middle of a response".to_owned(),
            Received::Cut => "the broker closed the connection in the middle of a response".to_owned(),
            Received::Alert => "the listener uses TLS: add --tls".to_owned(),
            Received::Broken(what) => what.clone(),
        }
    }
}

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

    /// Discards the log of sent bytes.
    pub(crate) fn forget_sent(&mut self) {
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
        if !shown.is_empty() && self.sent.last().is_none_or(|last| last != shown) {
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
        match frame::read(&mut Until(self, Instant::now() + timeout), ANSWER_LIMIT) {
            Ok(frame) => Received::Frame(frame),
            Err(NoFrame::Closed) => Received::Closed,
            Err(NoFrame::Silent) => Received::Silent,
            Err(NoFrame::Cut) => Received::Cut,
            Err(NoFrame::Unfinished) => Received::Unfinished,
            Err(NoFrame::Size(size)) => match &size.to_be_bytes() {
                // A TLS alert record of any TLS version.
                [0x15, 3, ..] => Received::Alert,
                b"HTTP" => Received::Broken("the response is from an HTTP server, not a Kafka broker".to_owned()),
                _ => Received::Broken(format!("the response claims a size of {size}")),
            },
        }
    }

    /// Whether the broker has neither closed this connection nor sent unasked bytes. It does not wait.
    pub(crate) fn is_quiet(&self) -> bool {
        self.stream.is_quiet()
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

/// Reads from a connection until a deadline.
struct Until<'c>(&'c mut Connection, Instant);

impl Read for Until<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.wait(self.1, |stream| stream.read(buffer)).unwrap_or_else(|| Err(io::ErrorKind::TimedOut.into()))
    }
}
