//! The transcript of one case on one broker. The conversation writes it and the judge reads it, possibly from a file.

use std::collections::BTreeMap;
use std::io::ErrorKind;

use codec::{ApiKey, ApiVersion, MessageKind, Protocol, VersionRange};
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use crate::case::template::Template;
use crate::substitute;
use base::api::Blocker;
use base::api::NO_ID;
use base::case::expect::map;
use base::rows::{BROKER_GONE, Class, Reason, Verdict};
use base::secrets::Secrets;
pub use base::wire::connection::Received;
use base::wire::response::Breach;
use base::wire::watch::Witnessed;

/// The reason that stands in place of a transcript with secrets.
pub const WITHHELD: &str = "the transcript cannot be judged with its secrets redacted";

/// The facts known about a broker before the first case.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct Facts {
    /// The release, if the broker is known to be Apache Kafka. It selects the variants that apply.
    pub release: Option<String>,
    /// The broker's port, which reports redact.
    pub port: u16,
    /// The lowest and highest advertised version of each API, by API key.
    pub advertised: BTreeMap<i16, (i16, i16)>,
    /// The `ApiKeys` array of the first ApiVersions response.
    pub listed: Json,
}

impl Facts {
    /// Whether `advertised` is what `listed` says. A recording may have been edited.
    pub fn is_consistent(&self) -> bool {
        let number = |api: &Json, name: &str| api[name].as_i64().and_then(|number| i16::try_from(number).ok());
        let range = |api| Some((number(api, "ApiKey")?, (number(api, "MinVersion")?, number(api, "MaxVersion")?)));
        let listed = BTreeMap::from_iter(self.listed.as_array().into_iter().flatten().filter_map(range));
        listed.iter().all(|(key, range)| self.advertised.get(key) == Some(range))
    }

    /// The versions of an API that the broker advertises.
    pub fn advertised(&self, protocol: &Protocol, api: &str) -> VersionRange {
        let key = protocol.api(api, MessageKind::Request).and_then(|spec| spec.api_key);
        let range = key.and_then(|ApiKey(key)| self.advertised.get(&key));
        range.map_or(VersionRange::NONE, |&(low, high)| VersionRange::new(ApiVersion(low), ApiVersion(high)))
    }

    /// The highest version of an API that both sides support.
    pub fn highest(&self, protocol: &Protocol, api: &str) -> Option<ApiVersion> {
        let request = protocol.api(api, MessageKind::Request)?;
        self.advertised(protocol, api).intersect(request.valid_versions).highest()
    }
}

/// One case at one version on one broker.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct Transcript {
    /// Why the conversation did not take place.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stopped: Option<Stopped>,
    /// The reason in `stopped`, if reports have to tell it from others.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<Reason>,
    /// The values of the case's variables.
    pub variables: Variables,
    /// The steps that ran, in order. For a retried step, only the last attempt is kept.
    pub steps: Vec<RoundTrip>,
    /// The result of an extra read after the last response, if one was made.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub behind: Option<Received>,
    /// The broker's state after the case, if it was checked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after: Option<After>,
}

impl Transcript {
    /// A placeholder for a transcript that would reveal secrets.
    pub fn withheld() -> Transcript {
        Transcript { stopped: Some(Stopped::Unasked(Verdict::NotRun, WITHHELD.to_owned())), ..Transcript::default() }
    }

    /// The transcript of a check that could not run, because its broker did not start again.
    pub fn without_broker() -> Transcript {
        let stopped = Stopped::Unasked(Verdict::NotRun, format!("{BROKER_GONE}: it did not start again"));
        Transcript { stopped: Some(stopped), reason: Some(Reason::BrokerGone), ..Transcript::default() }
    }

    /// Records a response that broke the protocol outside the steps of any case.
    pub fn of_breach(breach: &Witnessed, secrets: &Secrets) -> Transcript {
        let why = if breach.kind == Some(Breach::OtherId) { Why::OtherId } else { Why::Misread };
        let seen = Seen {
            sent: codec::hex(&secrets.blanked(breach.sent.clone())),
            want: format!("a response to {} version {}", breach.api, breach.version).into(),
            got: secrets.blanked_text(&breach.what).into(),
        };
        let failed = FailedRequest { what: secrets.blanked_text(&breach.to_string()), why, seen: Some(Box::new(seen)) };
        let place = "in the setup or cleanup of another case".to_owned();
        Transcript { stopped: Some(Stopped::Unprepared(place, failed)), ..Transcript::default() }
    }

    /// Whether any response contains one of these secrets.
    pub fn shows(&self, secrets: &Secrets) -> bool {
        self.steps.iter().any(|exchange| match &exchange.received {
            Received::Frame(frame) => secrets.blanked(frame.clone()) != *frame,
            _ => false,
        })
    }
}

/// Why a conversation did not take place.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub enum Stopped {
    /// The suite skipped the case, with this verdict and reason.
    Unasked(Verdict, String),
    /// The case's setup failed. Holds a description and the failed request.
    Unprepared(String, FailedRequest),
}

/// The values of the variables for one case at one version.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct Variables {
    /// The prefix of all scratch names.
    pub prefix: String,
    /// The broker's node id, if the case needs it.
    pub node: Option<i64>,
    /// A node id that no broker has, if the case needs it.
    pub other_node: Option<i64>,
    /// Correlation id of the first request.
    pub correlation: i32,
    /// The id of the scratch topic, if the broker returned one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub topic_id: Option<String>,
    /// Response values that later requests use, by variable name. Each is an example value until its response arrives.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub kept: BTreeMap<String, Json>,
    /// In a cluster: the node on which the case's partitions are placed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leader: Option<i64>,
    /// The nodes that have their other replicas.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub followers: Vec<i64>,
    /// The broker's limits that the requests were fitted to, by config name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub limits: BTreeMap<String, i64>,
    /// The version that `max` stands for, for each API whose highest versions have malformed responses.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub sound_versions: BTreeMap<String, i16>,
    /// The replication factor that stands for 1, if the broker refuses topics with one replica.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replicas: Option<i16>,
    /// The milliseconds that are added to each timestamp of the case, if its topic cannot keep old records.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_shift: Option<i64>,
}

impl Variables {
    /// The scratch topic.
    pub fn topic(&self) -> String {
        format!("{}-topic", self.prefix)
    }

    /// The replicas of the case's partitions, with the leader first. Empty if the broker places them.
    pub(super) fn replicas(&self) -> Vec<i64> {
        self.leader.into_iter().chain(self.followers.iter().copied()).collect()
    }

    /// Whether the scratch topic has an id. Older brokers do not assign topic ids.
    pub fn has_topic_id(&self) -> bool {
        self.topic_id.as_ref().is_some_and(|id| id != NO_ID)
    }

    /// Substitutes the built-in variables in a string.
    pub fn text(&self, text: &str) -> String {
        substitute(text, &|name| self.built_in(name))
    }

    /// The value of a built-in variable. One without a value stands for itself.
    pub(super) fn built_in(&self, name: &str) -> String {
        let id = |name: &str, id: Option<i64>| id.map_or_else(|| format!("${name}"), |id| id.to_string());
        match name {
            "topic" => self.topic(),
            "topic_id" => self.topic_id.clone().unwrap_or_else(|| NO_ID.to_owned()),
            "prefix" => self.prefix.clone(),
            "longest_name" => format!("{:x<249}", self.prefix),
            "node" => id(name, self.node),
            "other_node" => id(name, self.other_node),
            name => format!("${name}"),
        }
    }

    /// Substitutes the variables in all strings of a value.
    pub fn value(&self, json: &Json) -> Json {
        map(json, &|text| self.in_text(text))
    }

    /// Substitutes all variables in a string. A string that is exactly one variable may become a value of any type.
    pub fn in_text(&self, text: &str) -> Json {
        Template::parse(text, &self.kept).value(&self.kept, &|name| self.built_in(name))
    }
}

/// A request and its result.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct RoundTrip {
    /// The whole request frame, including the size.
    #[serde(with = "base::as_hex")]
    pub sent: Vec<u8>,
    /// The result of waiting for the response.
    pub received: Received,
    /// Whether the response contained a known password in plaintext. The bytes may since have been redacted.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub shows_secret: bool,
}

impl RoundTrip {
    /// Stands for a step without a request of its own.
    pub(crate) const UNSENT: RoundTrip =
        RoundTrip { sent: Vec::new(), received: Received::Silent, shows_secret: false };
}

/// One of the suite's own requests that got no usable response.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct FailedRequest {
    /// A description of the failure.
    pub what: String,
    /// The kind of failure.
    pub why: Why,
    /// The evidence, if any was recorded.
    pub seen: Option<Box<Seen>>,
}

/// The evidence for a failed request.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct Seen {
    /// The request, in hex.
    pub sent: String,
    /// The expected result.
    pub want: Json,
    /// The actual result.
    pub got: Json,
}

impl FailedRequest {
    /// The request could not be sent.
    pub fn unsent(what: String) -> FailedRequest {
        FailedRequest { what, why: Why::Unsent, seen: None }
    }

    /// The broker answered with an error.
    pub fn by_error(api: &str, error: i64) -> FailedRequest {
        let blocker = Blocker::of(api, error);
        let error = blocker.map_or_else(|| format!("error {error}"), Blocker::text);
        let why = Why::Error(blocker.map(|blocker| blocker.code));
        FailedRequest { what: format!("{api} returned {error}"), why, seen: None }
    }
}

/// The reason why one of the suite's own requests failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Why {
    /// The request was not sent, because of an error in the suite or because the API is not advertised. A response
    /// above the suite's own limits counts as this too.
    Unsent,
    /// Connecting failed.
    NoConnection(#[serde(with = "error_kind")] ErrorKind),
    /// The broker returned an error. Holds the code if the broker's environment caused it.
    Error(Option<i16>),
    /// The broker does not support a config or its value.
    Config,
    /// The connection was closed.
    Closed,
    /// The request timed out.
    Silent,
    /// The bytes received are not a frame, are incomplete, or cannot be decoded.
    Unreadable(Class),
    /// The response has the right correlation id but cannot be decoded.
    Misread,
    /// The response has the wrong correlation id.
    OtherId,
    /// The response lacks required content.
    Lacking,
}

impl Why {
    /// Whether a broker did answer an ApiVersions request that failed this way. That request needs no advertised version,
    /// so `Unsent` means that the response exceeded the suite's limits.
    pub(crate) fn answers_api_versions(self) -> bool {
        self.is_of_a_broker() || self == Why::Unsent
    }

    /// Whether the faulty response is recognizably from a Kafka broker.
    pub fn is_of_a_broker(self) -> bool {
        matches!(self, Why::Misread | Why::OtherId | Why::Lacking)
    }

    /// Whether the connection was lost or the request timed out.
    pub fn is_lost(self) -> bool {
        matches!(self, Why::Closed | Why::Silent | Why::Unreadable(Class::Closed))
    }

    /// Whether a service that limits the rate of connections may fail a request in this way.
    pub(crate) fn may_be_refusal(self) -> bool {
        use ErrorKind::{ConnectionAborted, ConnectionReset};
        matches!(self, Why::Closed | Why::NoConnection(ConnectionAborted | ConnectionReset))
    }

    /// Returns the class of the fault and whether it violates the protocol, which is always a `must`. Returns `None` if
    /// the broker is not at fault.
    pub fn fault(self) -> Option<(Class, bool)> {
        match self {
            Why::Unsent | Why::NoConnection(_) | Why::Error(_) | Why::Config => None,
            Why::Closed => Some((Class::Closed, false)),
            Why::Silent => Some((Class::NoAnswer, false)),
            Why::Unreadable(class) => Some((class, true)),
            Why::Misread => Some((Class::WrongBytes, true)),
            Why::OtherId => Some((Class::WrongAnswer, true)),
            Why::Lacking => Some((Class::WrongAnswer, false)),
        }
    }
}

/// Serializes the `ErrorKind` of a connection failure by name.
mod error_kind {
    use super::ErrorKind::{self, *};
    use serde::{Deserialize as _, Deserializer, Serializer};

    const KINDS: [ErrorKind; 8] = [
        ConnectionRefused,
        ConnectionReset,
        ConnectionAborted,
        TimedOut,
        PermissionDenied,
        HostUnreachable,
        NetworkUnreachable,
        AddrNotAvailable,
    ];

    pub fn serialize<S: Serializer>(kind: &ErrorKind, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_str(&kind.to_string())
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<ErrorKind, D::Error> {
        let name = String::deserialize(from)?;
        Ok(KINDS.into_iter().find(|kind| kind.to_string() == name).unwrap_or(Other))
    }
}

/// The broker's state after a case.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct After {
    /// Whether the broker is still up.
    pub presence: Presence,
    /// Whether the broker has a loopback address.
    pub is_local: bool,
    /// The case or request that was sent last.
    pub last: String,
    /// The bytes that were sent last.
    #[serde(with = "base::as_hex")]
    pub sent: Vec<u8>,
    /// The defect in those bytes, if they are one of a series of malformed requests.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub wrong: Option<String>,
    /// The broker's memory growth in bytes, if it exceeds [`MEMORY_BOUND`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub grown: Option<u64>,
}

/// The maximum growth of a broker's resident memory in a hostile case, in bytes. By default, Apache Kafka accepts a
/// request of 100 MiB and allocates its full size.
pub const MEMORY_BOUND: u64 = 128 << 20;

/// Whether a broker is still up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Presence {
    /// The broker answers.
    There,
    /// Connections were refused and then accepted again, so the broker exited and was restarted.
    CameBack,
    /// The broker answers ApiVersions, but closes every connection at Metadata.
    Wedged,
    /// The broker does not answer despite retries. Holds the last failure.
    Gone(Why),
}
