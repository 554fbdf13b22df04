//! A blocking connection with timeouts. Ctrl-C ends every wait early.

use std::io::{self, Read, Write as _};
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};

use super::frame::{self, NoFrame};
use super::stream::{Stream, is_pause};
use crate::interrupt::{HEARD, Urgency};
use crate::timeouts::{ANSWER, HEAVY_ANSWER};

/// The maximum response size, 16 MiB. A thousand configs with documentation need far less.
pub(crate) const ANSWER_LIMIT: usize = 16 * 1024 * 1024;
/// A larger size is believed once this many bytes have followed it.
const PROOF_OF_SIZE: u64 = 1 << 20;
/// No size from this one on is believed. It is what a text starts with.
const ABSURD_SIZE: i32 = 1 << 29;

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
    /// A frame of this size, which exceeds a limit of the suite. That is no fault of the broker.
    TooLarge(i32),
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
            Received::TooLarge(size) => format!("the response has {size} bytes, which is more than the suite reads"),
        }
    }
}

/// A blocking connection with timeouts.
pub struct Connection {
    stream: Stream,
    /// The bytes sent, with one entry per request or group of requests. Consecutive duplicates are stored once.
    sent: Vec<Vec<u8>>,
    urgency: Urgency,
    /// When the login is due again, and how to renew it.
    renewal: Option<(Instant, LogIn)>,
    /// The number of requests without a response. A login must not come between the two.
    in_flight: usize,
    /// Whether a renewal failed. The connection then counts as closed.
    is_locked_out: bool,
}

/// Logs in, and returns how long that lasts.
type LogIn = Box<dyn Fn(&mut Connection) -> io::Result<Option<Duration>> + Send + Sync + UnwindSafe + RefUnwindSafe>;

impl std::fmt::Debug for Connection {
    /// Omits the bytes, which may contain secrets.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Connection")
    }
}

impl Connection {
    /// Wraps an established stream.
    pub(super) fn over(stream: Stream, urgency: Urgency) -> Connection {
        Connection { stream, sent: Vec::new(), urgency, renewal: None, in_flight: 0, is_locked_out: false }
    }

    /// Logs in again before the first request that follows half of `lifetime`, or that could outlast it. A broker reads
    /// a pipelined request only after it has answered the one before, and closes the connection if the login has expired.
    pub(super) fn renew_login(&mut self, lifetime: Duration, log_in: LogIn) {
        let unrenewed = (lifetime / 2).min(lifetime.saturating_sub(ANSWER));
        // Apache Kafka closes a connection that logs in again twice within a second.
        let due = Instant::now().checked_add(unrenewed.max(Duration::from_secs(1)));
        self.renewal = due.map(|due| (due, log_in));
    }

    /// Says that the last request has no response.
    pub fn expect_nothing(&mut self) {
        self.in_flight = self.in_flight.saturating_sub(1);
    }

    /// Closes it, as a client does that gives up or dies.
    pub fn hang_up(&mut self) {
        self.stream.close();
    }

    /// Discards the log of sent bytes.
    pub fn forget_sent(&mut self) {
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
        if let Some((_, log_in)) = self.renewal.take_if(|(due, _)| self.in_flight == 0 && *due <= Instant::now()) {
            match log_in(self) {
                Ok(Some(lifetime)) => self.renew_login(lifetime, log_in),
                Ok(None) => {}
                Err(_) => self.is_locked_out = true,
            }
        }
        if self.is_locked_out {
            return;
        }
        self.in_flight += count_frames(bytes);
        let deadline = Instant::now() + if bytes.len() > 2 << 20 { HEAVY_ANSWER } else { ANSWER };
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
        self.receive_up_to(ANSWER_LIMIT, timeout)
    }

    /// Like [`Connection::receive`], with another limit on the size.
    pub fn receive_up_to(&mut self, limit: usize, timeout: Duration) -> Received {
        if self.is_locked_out {
            return Received::Closed;
        }
        let mut stream = Until { connection: self, deadline: Instant::now() + timeout, has_begun: false };
        match frame::read(&mut stream, limit) {
            Ok(frame) => {
                self.in_flight = self.in_flight.saturating_sub(1);
                Received::Frame(frame)
            }
            Err(NoFrame::Closed) => Received::Closed,
            Err(NoFrame::Silent) => Received::Silent,
            Err(NoFrame::Cut) => Received::Cut,
            Err(NoFrame::Unfinished) => Received::Unfinished,
            Err(NoFrame::Size(size)) => match &size.to_be_bytes() {
                // A TLS alert record of any TLS version.
                [0x15, 3, ..] => Received::Alert,
                b"HTTP" => Received::Broken("the response is from an HTTP server, not a Kafka broker".to_owned()),
                _ if (0..ABSURD_SIZE).contains(&size) && stream.delivers(PROOF_OF_SIZE) => Received::TooLarge(size),
                _ => Received::Broken(format!("the response claims a size of {size}")),
            },
        }
    }

    /// Whether the broker has neither closed this connection nor sent unasked bytes. It does not wait.
    pub fn is_quiet(&self) -> bool {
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

/// Counts the frames that start in these bytes.
fn count_frames(mut bytes: &[u8]) -> usize {
    let mut count = 0;
    while let Ok(Some((_, rest))) = codec::split_frame(bytes, codec::FRAME_SIZE_LIMIT) {
        bytes = rest;
        count += 1;
    }
    count + usize::from(!bytes.is_empty())
}

/// Reads from a connection until a deadline.
struct Until<'c> {
    connection: &'c mut Connection,
    deadline: Instant,
    has_begun: bool,
}

/// A response that begins just before the deadline has this long to end. It would count as broken otherwise.
const TIME_TO_END: Duration = Duration::from_millis(250);

impl Until<'_> {
    /// Whether so many more bytes arrive. It drops them.
    fn delivers(&mut self, count: u64) -> bool {
        io::copy(&mut self.take(count), &mut io::sink()).is_ok_and(|read| read == count)
    }
}

impl Read for Until<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.connection.wait(self.deadline, |stream| stream.read(buffer)).ok_or(io::ErrorKind::TimedOut)?;
        if !std::mem::replace(&mut self.has_begun, true) {
            self.deadline = self.deadline.max(Instant::now() + TIME_TO_END);
        }
        read
    }
}
