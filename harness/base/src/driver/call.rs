//! A call, where it goes, and the three ways in which it ends: answered, not sent, or unknown.

use std::ops::RangeInclusive;
use std::time::{Duration, Instant};

use codec::{ApiKey, ApiVersion, EncodeErrorKind, ErrorCode};
use messages::owned::{ApiVersionsRequest, Message as _, Request};

use crate::api::Waiter;
use crate::interrupt::{interrupted, pause};
use crate::output::verbose;
use crate::wire::connection::Received;
use crate::wire::quota::Quota;
use crate::wire::response::Breach;

/// The delay before a retry.
const PAUSE: Duration = Duration::from_millis(20);

/// The node that serves a request.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Route {
    Any,
    Controller,
    /// The leader of a topic's partition.
    Leader(String, i32),
    /// The coordinator of a group.
    Group(String),
    /// The coordinator of a transactional id.
    Transaction(String),
}

/// A partition of a topic.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Partition {
    pub topic: String,
    /// All zeros if the broker gave the topic no id.
    pub topic_id: [u8; 16],
    pub index: i32,
}

impl Partition {
    pub fn leader(&self) -> Route {
        Route::Leader(self.topic.clone(), self.index)
    }

    /// The highest version of an API that can name this topic. Versions above `last_with_names` need its id (KIP-516).
    pub fn highest(&self, last_with_names: i16) -> i16 {
        if self.topic_id == [0; 16] { last_with_names } else { i16::MAX }
    }
}

/// A request whose version is not yet chosen.
#[derive(Clone)]
pub struct Outgoing<'r> {
    pub key: ApiKey,
    pub api: &'static str,
    pub versions: RangeInclusive<i16>,
    /// A higher version is used only if the broker has no other.
    pub preferred: i16,
    pub encode: &'r dyn Fn(ApiVersion) -> Result<Vec<u8>, EncodeErrorKind>,
}

impl Outgoing<'_> {
    /// Chooses a version from those that the broker advertises.
    pub fn version(&self, advertised: Option<(i16, i16)>) -> Result<ApiVersion, NotSent> {
        let (lowest, highest) = advertised.ok_or(NotSent::Unsupported(self.api))?;
        let mut common = self.versions.clone().filter(|version| (lowest..=highest).contains(version));
        let version = common.clone().rfind(|version| *version <= self.preferred).or_else(|| common.next_back());
        version.map(ApiVersion).ok_or(NotSent::Unsupported(self.api))
    }
}

/// The body of a response.
pub struct Answered {
    pub version: ApiVersion,
    pub body: Vec<u8>,
}

impl Answered {
    pub fn decode<R: Request>(self) -> Result<R::Response, CallError> {
        let malformed =
            |error: codec::DecodeErrorKind| Unknown::Breach(Breach::Malformed(error.to_string()), Vec::new());
        R::Response::decode(self.version, &self.body)
            .map_err(|error| CallError::Unknown(R::API.into(), self.version, malformed(error)))
    }
}

/// Why a call has no answer.
#[derive(Debug, thiserror::Error)]
pub enum CallError {
    /// The broker cannot have applied the request.
    #[error(transparent)]
    NotSent(#[from] NotSent),
    /// The broker may or may not have applied the request.
    #[error("{0} version {1}: {2}")]
    Unknown(String, ApiVersion, Unknown),
    /// A caller that keeps its own errors has failed. The outcome is unknown too.
    #[error("the call failed")]
    Elsewhere,
}

#[derive(Debug, thiserror::Error)]
pub enum NotSent {
    #[error("requires {0}")]
    NoConsent(&'static str),
    #[error("the broker does not support {0}")]
    Unsupported(&'static str),
    #[error("cannot encode the request: {0}")]
    Unencodable(#[from] EncodeErrorKind),
    /// The kind `PermissionDenied` means a failed TLS handshake or login, whose text has the remedy.
    #[error("{}", if .0.kind() == std::io::ErrorKind::PermissionDenied { .0.to_string() } else { format!("no connection: {}", .0.kind()) })]
    NoConnection(#[from] std::io::Error),
    #[error("cannot reach node {0}: {1}")]
    Unreachable(i32, String),
    #[error("the broker throttles {0}")]
    Throttled(&'static str),
    /// A request that had to come first has failed.
    #[error(transparent)]
    Before(Box<Error>),
}

#[derive(Debug, thiserror::Error)]
pub enum Unknown {
    #[error("{}", .0.describe())]
    NoFrame(Received),
    /// The response breaks the protocol. Holds its frame, if it is one.
    #[error("{0}")]
    Breach(Breach, Vec<u8>),
    #[error("the response has {0} values; the suite's limit is {1}")]
    TooLarge(usize, usize),
}

/// Why an operation of the admin, the producer or the consumer failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Call(#[from] CallError),
    #[error("{0}: error {1}")]
    Refused(&'static str, ErrorCode),
    /// The response has no error, but lacks its result. The text starts with a verb.
    #[error("{0}: the response {1}")]
    Lacking(&'static str, &'static str),
    #[error("Records: {0}")]
    Records(#[from] records::ReadError),
}

impl From<NotSent> for Error {
    fn from(why: NotSent) -> Error {
        Error::Call(why.into())
    }
}

impl Error {
    /// The broker's error code, if it answered with one.
    pub fn code(&self) -> Option<ErrorCode> {
        if let Error::Refused(_, code) = self { Some(*code) } else { None }
    }

    /// Whether the broker said that a topic, its leader or a coordinator is not ready yet.
    pub fn is_transient(&self) -> bool {
        match self {
            Error::Call(CallError::NotSent(NotSent::Before(error))) => error.is_transient(),
            _ => self.code().is_some_and(|code| Waiter::Driver.waits_for(code)),
        }
    }

    /// The error itself, or that of the request which had to come first.
    pub fn origin(&self) -> &Error {
        match self {
            Error::Call(CallError::NotSent(NotSent::Before(error))) => error.origin(),
            error => error,
        }
    }

    /// Whether the suite could not even open a conversation. The network or its login may be the cause.
    pub fn is_unreachable(&self) -> bool {
        match self.origin() {
            Error::Call(CallError::NotSent(NotSent::NoConnection(_) | NotSent::Unreachable(..))) => true,
            Error::Call(CallError::Unknown(api, _, Unknown::NoFrame(_))) => api == ApiVersionsRequest::API,
            _ => false,
        }
    }

    /// Whether a write may have been applied despite the error.
    pub fn is_in_doubt(&self) -> bool {
        const IN_DOUBT: [ErrorCode; 4] = [
            ErrorCode::REQUEST_TIMED_OUT,
            ErrorCode::NETWORK_EXCEPTION,
            ErrorCode::NOT_ENOUGH_REPLICAS_AFTER_APPEND,
            ErrorCode::KAFKA_STORAGE_ERROR,
        ];
        matches!(self, Error::Call(CallError::Unknown(..) | CallError::Elsewhere))
            || self.code().is_some_and(|code| IN_DOUBT.contains(&code))
    }
}

/// Carries requests to a broker.
pub trait Caller {
    /// Sends a request and waits for its response. No caller sends records twice.
    fn send(&mut self, to: &Route, request: &Outgoing) -> Result<Answered, CallError>;

    /// Forgets where leaders and coordinators are.
    fn reroute(&mut self) {}

    /// The quota from which its requests pay for the partitions that they create or delete.
    fn quota(&mut self) -> Quota {
        Quota::default()
    }
}

impl dyn Caller + '_ {
    /// Sends a request at the highest common version. Any error code in the response is an error.
    pub fn call<R: Request>(&mut self, to: Route, request: &R) -> Result<R::Response, Error> {
        self.call_up_to(i16::MAX, to, request)
    }

    /// Like `call`, but avoids versions above `preferred`.
    pub fn call_up_to<R: Request>(&mut self, preferred: i16, to: Route, request: &R) -> Result<R::Response, Error> {
        let mut response = self.exchange::<R>(preferred, to, &|version| request.encode(version))?;
        let mut first = Ok(());
        response.each_error_code(&mut |code| first = first.and(code.ok()));
        self.check::<R>(first.err().unwrap_or_default()).map(|()| response)
    }

    /// Like `call`, but leaves the error codes to the caller, who passes those that count to `check`.
    pub fn ask<R: Request>(&mut self, to: Route, request: &R) -> Result<R::Response, CallError> {
        self.exchange::<R>(i16::MAX, to, &|version| request.encode(version))
    }

    /// Like `ask`, for a request that depends on its version.
    pub fn exchange<R: Request>(
        &mut self,
        preferred: i16,
        to: Route,
        encode: &dyn Fn(ApiVersion) -> Result<Vec<u8>, EncodeErrorKind>,
    ) -> Result<R::Response, CallError> {
        let request = Outgoing { key: R::KEY, api: R::API, versions: R::VERSIONS, preferred, encode };
        self.send(&to, &request)?.decode::<R>()
    }

    /// Turns an error code into an error. After a retriable one, the next request looks its node up again.
    pub fn check<R: Request>(&mut self, code: ErrorCode) -> Result<(), Error> {
        if code.is_retriable() {
            self.reroute();
        }
        code.ok().map_err(|code| Error::Refused(R::API, code))
    }
}

/// Repeats `work` after each error that `may_retry` allows, until the deadline or an interrupt.
pub fn retrying<T>(
    deadline: Instant,
    mut may_retry: impl FnMut(&Error) -> bool,
    mut work: impl FnMut() -> Result<T, Error>,
) -> Result<T, Error> {
    loop {
        match work() {
            Err(error) if may_retry(&error) && Instant::now() + PAUSE < deadline && !interrupted() => {
                verbose(format_args!("retrying after: {error}"));
                pause(PAUSE);
            }
            done => return done,
        }
    }
}
