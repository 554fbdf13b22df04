//! The suite's own requests, which identify the broker, create scratch topics and check that the broker is still up.
//! The driver builds and carries them, always to the node under test. This file judges what comes back, and keeps the
//! evidence. A missing response is the broker's fault. An error code is not.

use std::time::Duration;

use codec::ApiVersion;
use messages::owned::{self, Request as _};
use serde_json::{Value as Json, json};

use super::LiveBroker;
use super::quirks::Hindrances;
use crate::judge::evidence::{evidence, masked, unreadable};
use crate::message::{Answer, Request};
use crate::transcript::{FailedRequest, Received, Seen, Why};
use base::driver::{Answered, CallError, Caller, Error, NotSent, Outgoing, Route, Unknown, timeout_for};
use base::interrupt::{Urgency, interrupted};
use base::output::verbose;
use base::rows::Class;
use base::timeouts::GRANTED;
use base::wire::header::Header;
use base::wire::quota::Quota;
use base::wire::response::Breach;

/// The APIs that the suite itself needs. Each case names the APIs that it tests.
pub(super) const API_VERSIONS: &str = owned::ApiVersionsRequest::API;
pub(super) const METADATA: &str = owned::MetadataRequest::API;
pub(super) const DESCRIBE_CONFIGS: &str = owned::DescribeConfigsRequest::API;
pub(super) const INCREMENTAL_ALTER_CONFIGS: &str = owned::IncrementalAlterConfigsRequest::API;
pub(super) const CREATE_TOPICS: &str = owned::CreateTopicsRequest::API;
pub(super) const PRODUCE: &str = owned::ProduceRequest::API;
pub(super) const FETCH: &str = owned::FetchRequest::API;
pub(super) const LIST_OFFSETS: &str = owned::ListOffsetsRequest::API;
pub(super) const FIND_COORDINATOR: &str = owned::FindCoordinatorRequest::API;
pub(super) const JOIN_GROUP: &str = owned::JoinGroupRequest::API;
pub(super) const LEAVE_GROUP: &str = owned::LeaveGroupRequest::API;
pub(super) const DELETE_TOPICS: &str = owned::DeleteTopicsRequest::API;

pub(super) const CORRELATION_OF_OUR_OWN: i32 = 7;
/// The writes that have the same effect however often a broker receives them.
const IDEMPOTENT: [&str; 6] = [
    METADATA,
    FIND_COORDINATOR,
    DELETE_TOPICS,
    owned::HeartbeatRequest::API,
    owned::DeleteGroupsRequest::API,
    owned::LeaveGroupRequest::API,
];
/// How long to watch a used connection for unsolicited bytes.
const QUIET: Duration = Duration::from_millis(1);
/// The maximum number of attempts if the connection is lost.
const ATTEMPTS: usize = 3;

/// Encodes a request at a version.
type Build<'b> = &'b dyn Fn(ApiVersion) -> Result<Request, FailedRequest>;

/// One of the suite's own requests, with its well-formed response.
pub(super) struct Asked {
    request: Request,
    frame: Vec<u8>,
    /// Whether bytes follow the body. The cases of the API report that.
    pub has_trailing_bytes: bool,
    is_throttled: bool,
}

/// Carries the driver's requests to the node under test, whatever their route.
struct Own<'b> {
    broker: &'b LiveBroker<'b>,
    /// How the last request ended.
    last: Result<Asked, FailedRequest>,
}

impl Caller for Own<'_> {
    fn send(&mut self, _: &Route, request: &Outgoing) -> Result<Answered, CallError> {
        let (broker, api) = (self.broker, request.api);
        let header = |version| Header { key: request.key, version, correlation_id: CORRELATION_OF_OUR_OWN };
        let build = |version| {
            let body = (request.encode)(version).map_err(unsent)?;
            let frame = header(version).request(&body);
            Request::raw(broker.protocol, api, version, CORRELATION_OF_OUR_OWN, frame).map_err(unsent)
        };
        self.last = match request.version(broker.facts.advertised.get(&request.key.0).copied()) {
            Ok(version) if request.preferred < i16::MAX => broker.ask_at(version, &build),
            _ => broker.ask(api, &build),
        };
        let Asked { request: sent, frame, .. } = self.last.as_ref().map_err(|_| CallError::Elsewhere)?;
        let version = codec::response_version(&sent.response, sent.version, &frame[8..]);
        let body = header(version).response_body(frame).map_err(|_| CallError::Elsewhere)?.1;
        Ok(Answered { version, body: body.to_vec() })
    }

    fn quota(&mut self) -> Quota {
        self.broker.quirks.hindrances.update(|met| Hindrances { has_mutated: true, ..met });
        self.broker.quota().clone()
    }
}

pub(super) fn unsent(why: impl ToString) -> FailedRequest {
    FailedRequest::unsent(why.to_string())
}

fn without_answer(broker: &LiveBroker, request: &Request, why: Why, what: String, got: Json) -> FailedRequest {
    let want = format!("a response to {} version {}", request.api, request.version).into();
    FailedRequest { what, why, seen: Some(Box::new(Seen { sent: broker.evidence(&request.frame), want, got })) }
}

fn answered(broker: &LiveBroker, request: &Request, frame: &[u8], why: Why, what: String) -> FailedRequest {
    let shown = match Answer::read(broker.protocol, request, frame) {
        Ok(answer) => evidence(&broker.masked(&answer)),
        Err(_) => evidence(&unreadable(frame, request, &broker.secrets.borrow())),
    };
    without_answer(broker, request, why, what, json!({ "frame": shown }))
}

impl LiveBroker<'_> {
    /// Formats sent bytes as hex, redacted and possibly truncated.
    fn evidence(&self, sent: &[u8]) -> String {
        evidence(&self.secrets.borrow().blanked(sent.to_vec()))
    }

    /// Returns the bytes of a response, redacted for a report.
    fn masked(&self, answer: &Answer) -> Vec<u8> {
        masked(answer, Some(self.address.port()), &self.secrets.borrow())
    }

    /// Lets the driver work on this broker. A failure comes with its evidence.
    pub(crate) fn own<T>(&self, work: impl FnOnce(&mut dyn Caller) -> Result<T, Error>) -> Result<T, FailedRequest> {
        let mut own = Own { broker: self, last: Err(FailedRequest::unsent(String::new())) };
        work(&mut own).map_err(|error| own.explain(error))
    }

    /// Sends a request at the highest common version and returns the response body.
    pub fn answer_to(&self, api: &str, body: &Json) -> Result<Json, String> {
        self.body_of(self.ask(api, &|version| self.encoded(api, version, body))).map_err(|failed| failed.what)
    }

    /// Like [`Self::answer_to`], at a given version.
    pub fn answer_at(&self, api: &str, version: ApiVersion, body: &Json) -> Result<Json, String> {
        self.body_of(self.ask_at(version, &|version| self.encoded(api, version, body))).map_err(|failed| failed.what)
    }

    pub(super) fn encoded(&self, api: &str, version: ApiVersion, body: &Json) -> Result<Request, FailedRequest> {
        Request::new(self.protocol, api, version, CORRELATION_OF_OUR_OWN, body).map_err(unsent)
    }

    fn body_of(&self, asked: Result<Asked, FailedRequest>) -> Result<Json, FailedRequest> {
        let Asked { request, frame, .. } = asked?;
        Ok(Answer::read(self.protocol, &request, &frame).map_err(unsent)?.body().json())
    }

    /// Sends the requests of `work` on one connection, as a client does. Otherwise each request opens its own, which may
    /// cost a TLS handshake and a login.
    pub(crate) fn on_one_connection<T>(&self, work: impl FnOnce() -> T) -> T {
        self.shares_connection.set(true);
        let result = work();
        self.shares_connection.set(false);
        self.node.borrow_mut().hang_up();
        result
    }

    /// Sends a request at the highest common version (version 0 for ApiVersions). After a malformed response, it goes on
    /// at a lower version if that is safe.
    fn ask(&self, api: &str, build: Build) -> Result<Asked, FailedRequest> {
        let version = match api {
            API_VERSIONS => Some(ApiVersion(0)),
            CREATE_TOPICS => self.quirks.versions.of_create_topics().or_else(|| self.highest(api)),
            _ => self.highest(api),
        };
        let version = version.ok_or_else(|| FailedRequest::unsent(format!("{api} is not advertised")))?;
        let failed = match self.ask_at(version, build) {
            Err(failed) if failed.why == Why::Misread => failed,
            answered => return answered,
        };
        if api == CREATE_TOPICS {
            // The request has no harmless form to probe with. The topic may exist by now.
            let mut lower =
                (0..version.0).rev().map(ApiVersion).filter(|version| self.advertised(api).contains(*version));
            let asked = lower.find_map(|version| self.ask_at(version, build).ok()).ok_or(failed)?;
            self.quirks.versions.create_topics_at(asked.request.version);
            return Ok(asked);
        }
        let may_repeat = self.urgency.get() == Urgency::CleaningUp || self.only_reads(&build(version)?.frame);
        if may_repeat && self.avoid_malformed_versions(api) { self.ask(api, build) } else { Err(failed) }
    }

    /// Sends a request at `version`. Retries if the connection is lost, and after a timeout only during cleanup or on a used
    /// connection. Never sends a write again, because the broker may have applied it.
    fn ask_at(&self, version: ApiVersion, build: Build) -> Result<Asked, FailedRequest> {
        let (request, cleans_up) = (build(version)?, self.urgency.get() == Urgency::CleaningUp);
        let may_repeat = || cleans_up || IDEMPOTENT.contains(&&*request.api) || self.only_reads(&request.frame);
        let (mut attempt, mut slowdowns) = (1, self.slowdowns());
        loop {
            self.remember(|| format!("the suite's own request, {} version {version}", request.api), &[&request.frame]);
            // An earlier request may have broken the connection. The report must blame a request that fails alone.
            let was_used = self.node.borrow_mut().is_connected(QUIET);
            let failed = match self.round_trip(request.clone()) {
                Err(failed) if !interrupted() => failed,
                ended => return ended,
            };
            let is_lost = failed.why.is_lost() && (failed.why != Why::Silent || cleans_up || was_used);
            if is_lost && attempt < ATTEMPTS && may_repeat() {
                attempt += 1;
            } else if failed.why.may_be_refusal() && self.has_refused_since(slowdowns) && may_repeat() {
                (attempt, slowdowns) = (1, self.slowdowns());
            } else {
                return Err(failed);
            }
            verbose(format_args!("retrying after: {}", failed.what));
        }
    }

    /// Records a timeout if the expected response did not arrive in time.
    pub(super) fn waited(&self, time: Duration, received: &Received) {
        if matches!(received, Received::Silent | Received::Unfinished) && !interrupted() {
            self.health.waits_left.borrow_mut().passed(time);
        }
    }

    /// Sends a request once, and checks its response.
    pub(super) fn round_trip(&self, request: Request) -> Result<Asked, FailedRequest> {
        // A slow broker that keeps to the request's own timeout must get the time to say so.
        let granted = if [CREATE_TOPICS, PRODUCE].contains(&&*request.api) { GRANTED } else { Duration::ZERO };
        let (mut node, timeout) = (self.node.borrow_mut(), self.staging.timeout(granted + timeout_for(&request.api)));
        let sent = self.staging.send_own(&request.frame);
        let came = node.exchange((&request.api, request.version), &request.frame, timeout, self.urgency.get());
        if let (Some(sent), Ok(frame)) = (sent, &came) {
            self.staging.tape.borrow_mut().receive(sent, frame);
        }
        let asked = match came {
            Ok(frame) => self.learn_from(request, frame),
            Err(error) => Err(self.lost(&request, &error, timeout)),
        };
        // A broker does not read from a connection while it throttles it.
        if !self.shares_connection.get() || !asked.as_ref().is_ok_and(|asked| !asked.is_throttled) {
            node.hang_up();
        }
        asked
    }

    fn learn_from(&self, request: Request, frame: Vec<u8>) -> Result<Asked, FailedRequest> {
        let answer = Answer::read(self.protocol, &request, &frame).map_err(unsent)?;
        self.secrets.borrow_mut().shown_in(&answer);
        let is_throttled = self.hear_throttle(&request.api, &answer).is_some();
        let has_trailing_bytes = answer.left.is_some();
        Ok(Asked { request, frame, has_trailing_bytes, is_throttled })
    }

    fn breached(&self, request: &Request, breach: &Breach, frame: &[u8], what: String) -> FailedRequest {
        let why = match breach {
            Breach::OtherId => Why::OtherId,
            _ if frame.get(4..8) == Some(&request.correlation_id.to_be_bytes()) => Why::Misread,
            _ => Why::Unreadable(Class::WrongBytes),
        };
        match breach {
            Breach::NoFrame(got) => without_answer(self, request, why, what, json!(got)),
            _ => answered(self, request, frame, why, what),
        }
    }

    fn lost(&self, request: &Request, error: &CallError, timeout: Duration) -> FailedRequest {
        let received = match error {
            CallError::Unknown(.., Unknown::Breach(breach, frame)) => {
                return self.breached(request, breach, frame, error.to_string());
            }
            // The suite's own limits are no fault of the broker.
            CallError::Unknown(.., Unknown::TooLarge(..) | Unknown::NoFrame(Received::TooLarge(_))) => {
                return FailedRequest { what: error.to_string(), why: Why::Unsent, seen: None };
            }
            CallError::Unknown(.., Unknown::NoFrame(received)) => received,
            CallError::NotSent(NotSent::NoConnection(cause)) => {
                return FailedRequest { what: error.to_string(), why: Why::NoConnection(cause.kind()), seen: None };
            }
            _ => return unsent(error),
        };
        self.waited(timeout, received);
        self.wants_tls.set(*received == Received::Alert);
        let why = match received {
            Received::Closed => Why::Closed,
            Received::Silent => Why::Silent,
            Received::Unfinished => Why::Unreadable(Class::NoAnswer),
            Received::Cut => Why::Unreadable(Class::Closed),
            _ => Why::Unreadable(Class::WrongBytes),
        };
        without_answer(self, request, why, error.to_string(), received.describe().into())
    }
}

impl Own<'_> {
    fn explain(self, error: Error) -> FailedRequest {
        match (error, self.last) {
            (Error::Refused(api, code), Ok(Asked { request, frame, .. }))
                if request.api == api && !code.is_retriable() =>
            {
                let FailedRequest { what, why, .. } = FailedRequest::by_error(api, code.into());
                answered(self.broker, &request, &frame, why, what)
            }
            (Error::Refused(api, code), _) => FailedRequest::by_error(api, code.into()),
            (Error::Call(CallError::Elsewhere), Err(failed)) => failed,
            (Error::Lacking(api, what), Ok(Asked { request, frame, .. })) => {
                let what = format!("the response to {api} version {} {what}", request.version);
                answered(self.broker, &request, &frame, Why::Lacking, what)
            }
            (error, _) => unsent(error),
        }
    }
}
