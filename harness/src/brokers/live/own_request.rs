//! The suite's own requests, which identify the broker, create scratch topics and check that the broker is still up.
//! Each is well-formed and uses a version that both sides support. A missing response is the broker's fault. An error
//! code is not.

use std::io::ErrorKind;
use std::time::Duration;

use codec::ApiVersion;
use serde_json::{Value as Json, json};

use super::retry::throttle_of;
use super::{LiveBroker, timeout_for};
use crate::brokers::evidence::{evidence, masked, unreadable};
use crate::brokers::message::{Answer, Request};
use crate::brokers::transcript::{FailedRequest, Received, Seen, Why};
use crate::interrupt::interrupted;
use crate::peer::time_limit::Urgency;
use crate::rows::Class;
use crate::wire::connection::Connection;

/// The APIs that the suite itself calls. Each case names the APIs that it tests.
pub(super) const API_VERSIONS: &str = "ApiVersions";
pub(super) const METADATA: &str = "Metadata";
pub(super) const DESCRIBE_CONFIGS: &str = "DescribeConfigs";
pub(super) const INCREMENTAL_ALTER_CONFIGS: &str = "IncrementalAlterConfigs";
pub(super) const CREATE_TOPICS: &str = "CreateTopics";
pub(super) const PRODUCE: &str = "Produce";
pub(super) const FETCH: &str = "Fetch";
pub(super) const INIT_PRODUCER_ID: &str = "InitProducerId";
pub(super) const LIST_OFFSETS: &str = "ListOffsets";
pub(super) const FIND_COORDINATOR: &str = "FindCoordinator";
pub(super) const JOIN_GROUP: &str = "JoinGroup";
pub(super) const SYNC_GROUP: &str = "SyncGroup";
pub(super) const HEARTBEAT: &str = "Heartbeat";
pub(super) const LEAVE_GROUP: &str = "LeaveGroup";
pub(super) const DELETE_GROUPS: &str = "DeleteGroups";
pub(super) const DELETE_TOPICS: &str = "DeleteTopics";
pub(super) const LIST_GROUPS: &str = "ListGroups";
pub(super) const DESCRIBE_GROUPS: &str = "DescribeGroups";
pub(super) const CONSUMER_GROUP_DESCRIBE: &str = "ConsumerGroupDescribe";
pub(super) const CONSUMER_GROUP_HEARTBEAT: &str = "ConsumerGroupHeartbeat";
pub(super) const DESCRIBE_ACLS: &str = "DescribeAcls";
pub(super) const DELETE_ACLS: &str = "DeleteAcls";
pub(super) const DESCRIBE_CLIENT_QUOTAS: &str = "DescribeClientQuotas";
pub(super) const ALTER_CLIENT_QUOTAS: &str = "AlterClientQuotas";
pub(super) const SASL_HANDSHAKE: &str = "SaslHandshake";

pub(super) const CORRELATION_OF_OUR_OWN: i32 = 7;
/// The writes that have the same effect however often a broker receives them.
const IDEMPOTENT: [&str; 6] = [METADATA, FIND_COORDINATOR, HEARTBEAT, DELETE_TOPICS, DELETE_GROUPS, LEAVE_GROUP];
/// How long to watch a used connection for unsolicited bytes.
const QUIET: Duration = Duration::from_millis(1);
/// The maximum number of attempts if the connection is lost.
const ATTEMPTS: usize = 3;
/// The maximum number of values in a response. These responses describe one resource, list brokers, or list at most
/// 65,536 APIs.
const VALUES: usize = 300_000;

/// Lets consecutive requests share a connection.
#[derive(Debug, Default)]
pub(super) struct OwnConnection {
    is_shared: bool,
    /// A connection whose last request got a valid response.
    idle: Option<Connection>,
}

/// One of the suite's own requests, with its response.
pub(super) struct Asked {
    request: Request,
    frame: Vec<u8>,
    /// The response body.
    pub body: Json,
    /// Whether bytes follow the body. The cases of the API report that.
    pub has_trailing_bytes: bool,
}

impl Asked {
    /// Reports a well-formed response that lacks required content. `what` starts with a verb: "lists no broker".
    pub fn lacking(&self, broker: &LiveBroker, what: &str) -> FailedRequest {
        let what = format!("the response to {} version {} {what}", self.request.api, self.request.version);
        answered(broker, &self.request, &self.frame, Why::Lacking, what)
    }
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

    /// Sends a request at the highest common version and returns the response body.
    pub fn answer_to(&self, api: &str, body: &Json) -> Result<Json, String> {
        let asked = match api {
            CREATE_TOPICS => self.ask_for_topic(body).map(|(asked, _)| asked),
            _ => self.ask(api, body),
        };
        asked.map(|asked| asked.body).map_err(|failed| failed.what)
    }

    /// Like [`Self::answer_to`], at a given version.
    pub fn answer_at(&self, api: &str, version: ApiVersion, body: &Json) -> Result<Json, String> {
        self.ask_at(api, version, body).map(|asked| asked.body).map_err(|failed| failed.what)
    }

    /// Sends the requests of `work` on one connection, as a client does. Otherwise each request opens its own, which may
    /// cost a TLS handshake and a login.
    pub(super) fn on_one_connection<T>(&self, work: impl FnOnce() -> T) -> T {
        self.own_connection.borrow_mut().is_shared = true;
        let result = work();
        self.own_connection.take();
        result
    }

    /// Sends a request at the highest common version (version 0 for ApiVersions).
    pub(super) fn ask(&self, api: &str, body: &Json) -> Result<Asked, FailedRequest> {
        let version = if api == API_VERSIONS { Some(ApiVersion(0)) } else { self.highest(api) };
        let version = version.ok_or_else(|| FailedRequest::unsent(format!("{api} is not advertised")))?;
        match self.ask_at(api, version, body) {
            Err(failed)
                if failed.why == Why::Misread
                    && self.may_repeat(api, version, body)
                    && self.avoid_malformed_versions(api) =>
            {
                self.ask(api, body)
            }
            answered => answered,
        }
    }

    /// Whether sending a request twice does no more than sending it once.
    fn may_repeat(&self, api: &str, version: ApiVersion, body: &Json) -> bool {
        let request = || Request::new(self.protocol, api, version, CORRELATION_OF_OUR_OWN, body);
        self.urgency.get() == Urgency::CleaningUp
            || IDEMPOTENT.contains(&api)
            || request().is_ok_and(|request| self.only_reads(&request.frame))
    }

    /// Sends a request at `version`. Retries if the connection is lost, and after a timeout only during cleanup or on a used
    /// connection. Never sends a write again, because the broker may have applied it.
    pub(super) fn ask_at(&self, api: &str, version: ApiVersion, body: &Json) -> Result<Asked, FailedRequest> {
        let cleans_up = self.urgency.get() == Urgency::CleaningUp;
        for attempt in 1.. {
            let request = Request::new(self.protocol, api, version, CORRELATION_OF_OUR_OWN, body)
                .map_err(|error| FailedRequest::unsent(error.into()))?;
            self.remember(|| format!("the suite's own request, {api} version {version}"), &[&request.frame]);
            // An earlier request may have broken the connection. The report must blame a request that fails alone.
            self.own_connection.borrow_mut().idle.take_if(|idle| idle.receive(QUIET) != Received::Silent);
            let was_used = self.own_connection.borrow().idle.is_some();
            match self.round_trip(request) {
                Err(FailedRequest { why, .. })
                    if why.is_lost()
                        && (why != Why::Silent || cleans_up || was_used)
                        && attempt < ATTEMPTS
                        && !interrupted()
                        && self.may_repeat(api, version, body) => {}
                answered => return answered,
            }
        }
        unreachable!("the last attempt always returns")
    }

    /// Records a timeout if the expected response did not arrive in time.
    pub(super) fn waited(&self, time: Duration, received: &Received) {
        if matches!(received, Received::Silent | Received::Unfinished) && !interrupted() {
            self.waits_left.borrow_mut().passed(time);
        }
    }

    /// Sends a request and reads the response.
    pub(super) fn round_trip(&self, request: Request) -> Result<Asked, FailedRequest> {
        self.permit(&request.frame).map_err(FailedRequest::unsent)?;
        let idle = self.own_connection.borrow_mut().idle.take();
        let mut connection = idle.map_or_else(|| self.open(self.urgency.get()), Ok).map_err(|error| FailedRequest {
            what: match error.kind() {
                // These are the suite's own TLS and login errors.
                ErrorKind::PermissionDenied => error.to_string(),
                kind => format!("no connection: {kind}"),
            },
            why: Why::NoConnection(error.kind()),
            seen: None,
        })?;
        connection.send(&request.frame);
        let asked = format!("{} version {}", request.api, request.version);
        let timeout = timeout_for(&request.api);
        let received = connection.receive(timeout);
        let why = match received {
            Received::Frame(frame) => {
                let (why, what) = match Answer::read(self.protocol, &request, &frame) {
                    Ok(answer) if answer.correlation_id != request.correlation_id => {
                        (Why::OtherId, "the response has the wrong correlation id".to_owned())
                    }
                    Ok(answer) if answer.values() > VALUES => {
                        (Why::Lacking, format!("the response has {} values; the limit is {VALUES}", answer.values()))
                    }
                    Ok(answer) => {
                        self.secrets.borrow_mut().shown_in(&answer);
                        let body = answer.body().json();
                        let mut own = self.own_connection.borrow_mut();
                        // A broker does not read from a connection while it throttles it.
                        let is_throttled = throttle_of(&answer).is_some();
                        self.throttles.update(|count| count + u64::from(is_throttled));
                        own.idle = (own.is_shared && !is_throttled).then_some(connection);
                        let has_trailing_bytes = answer.left.is_some();
                        return Ok(Asked { request, frame, body, has_trailing_bytes });
                    }
                    Err(what) if frame.get(4..8) == Some(&request.correlation_id.to_be_bytes()) => {
                        (Why::Misread, what.into())
                    }
                    Err(what) => (Why::Unreadable(Class::WrongBytes), what.into()),
                };
                return Err(answered(self, &request, &frame, why, format!("{asked}: {what}")));
            }
            Received::Closed => Why::Closed,
            Received::Silent => Why::Silent,
            Received::Unfinished => Why::Unreadable(Class::NoAnswer),
            Received::Cut => Why::Unreadable(Class::Closed),
            Received::Alert | Received::Broken(_) | Received::Unreadable(..) => Why::Unreadable(Class::WrongBytes),
        };
        self.waited(timeout, &received);
        let came = received.describe();
        Err(without_answer(self, &request, why, format!("{asked}: {came}"), came.into()))
    }
}
