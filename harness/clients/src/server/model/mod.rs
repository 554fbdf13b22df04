//! A small in-memory cluster that behaves like Apache Kafka 4.4. It does no I/O and never blocks.
//!
//! To add an API, write its handler in the file of its family, and give it a line in `apis!` below.

mod access;
mod catalog;
mod cluster;
mod configs;
mod credentials;
mod events;
mod fetch;
mod fetch_sessions;
mod groups;
mod log;
pub mod login;
mod operating;
mod produce;
mod producers;
mod refusals;
mod replicas;
mod restart;
#[cfg(test)]
mod tests;
mod topics;
mod transactions;
mod validation;

use std::any::Any;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use codec::{ApiKey, ApiVersion, EncodeErrorKind, ErrorCode, MessageKind, Protocol, VersionRange};
use messages::owned::*;

pub(crate) use access::has_unknown_code;
pub use cluster::{Move, TOPIC_OPERATIONS};
pub use events::{Change, GroupState, Stale, topic_name};
pub use log::{Log, Standing, Stored};
pub use refusals::can_refuse;
pub use restart::Memory;

macro_rules! apis {
    ($($request:ident $lowest:literal..=$highest:tt => $handler:ident,)*) => {
        /// The key of each API that the model has, with its lowest and highest version.
        const SUPPORTED: &[(ApiKey, i16, i16)] = &[$(($request::KEY, $lowest, $highest),)*];

        /// Decodes the body of a request. The model also answers valid versions that it does not advertise.
        pub fn decode(key: ApiKey, version: ApiVersion, body: &[u8]) -> Result<Box<dyn AnyRequest>, Rejected> {
            match key {
                $($request::KEY if $request::VERSIONS.contains(&version.0) => {
                    Ok(Box::new($request::decode(version, body).or(Err(Rejected::Malformed))?))
                })*
                _ => Err(Rejected::Lacks),
            }
        }

        $(impl Api for $request {
            fn answer(&self, model: &mut Model, call: &mut Call) -> Self::Response {
                call.waits = Duration::ZERO;
                model.expire();
                model.$handler(call, self)
            }
        })*
    };
}

/// Stands for the newest version that has a definition.
const NEWEST: i16 = i16::MAX;

apis! {
    ProduceRequest 3..=NEWEST => produce,
    FetchRequest 4..=NEWEST => fetch,
    ListOffsetsRequest 1..=NEWEST => list_offsets,
    MetadataRequest 0..=NEWEST => metadata,
    OffsetCommitRequest 1..=NEWEST => commit_offsets,
    OffsetFetchRequest 1..=NEWEST => fetch_offsets,
    FindCoordinatorRequest 0..=NEWEST => find_coordinator,
    JoinGroupRequest 0..=NEWEST => join_group,
    HeartbeatRequest 0..=NEWEST => heartbeat,
    LeaveGroupRequest 0..=NEWEST => leave_group,
    SyncGroupRequest 0..=NEWEST => sync_group,
    DescribeGroupsRequest 0..=NEWEST => describe_groups,
    ListGroupsRequest 0..=NEWEST => list_groups,
    SaslHandshakeRequest 0..=NEWEST => sasl_handshake,
    ApiVersionsRequest 0..=NEWEST => api_versions,
    CreateTopicsRequest 0..=NEWEST => create_topics,
    DeleteTopicsRequest 0..=NEWEST => delete_topics,
    DeleteRecordsRequest 0..=NEWEST => delete_records,
    InitProducerIdRequest 0..=5 => init_producer_id,
    OffsetForLeaderEpochRequest 2..=NEWEST => end_of_epoch,
    AddPartitionsToTxnRequest 0..=3 => add_partitions,
    AddOffsetsToTxnRequest 0..=NEWEST => add_offsets,
    EndTxnRequest 0..=NEWEST => end_transaction,
    TxnOffsetCommitRequest 0..=NEWEST => commit_in_transaction,
    DescribeAclsRequest 1..=NEWEST => describe_acls,
    CreateAclsRequest 1..=NEWEST => create_acls,
    DeleteAclsRequest 1..=NEWEST => delete_acls,
    DescribeConfigsRequest 0..=NEWEST => describe_configs,
    AlterConfigsRequest 0..=NEWEST => replace_configs,
    SaslAuthenticateRequest 0..=NEWEST => sasl_authenticate,
    CreatePartitionsRequest 0..=NEWEST => create_partitions,
    DeleteGroupsRequest 0..=2 => delete_groups,
    ElectLeadersRequest 0..=NEWEST => elect_leaders,
    IncrementalAlterConfigsRequest 0..=NEWEST => alter_configs,
    AlterPartitionReassignmentsRequest 0..=NEWEST => reassign,
    ListPartitionReassignmentsRequest 0..=NEWEST => list_reassignments,
    OffsetDeleteRequest 0..=NEWEST => delete_offsets,
    DescribeClientQuotasRequest 0..=NEWEST => describe_quotas,
    AlterClientQuotasRequest 0..=NEWEST => alter_quotas,
    DescribeUserScramCredentialsRequest 0..=NEWEST => describe_credentials,
    AlterUserScramCredentialsRequest 0..=NEWEST => alter_credentials,
    DescribeClusterRequest 0..=NEWEST => describe_cluster,
    DescribeTransactionsRequest 0..=NEWEST => describe_transactions,
    ConsumerGroupHeartbeatRequest 0..=NEWEST => consumer_heartbeat,
    ConsumerGroupDescribeRequest 0..=NEWEST => describe_consumer_groups,
}

/// The message that goes with an error code.
fn message(code: ErrorCode) -> Option<String> {
    code.name().filter(|_| code != ErrorCode::NONE).map(str::to_owned)
}

/// Returns the names and versions of the supported APIs.
pub fn advertised(protocol: &Protocol) -> impl Iterator<Item = (String, VersionRange)> {
    supported(protocol).map(|(_, name, versions)| (name.to_owned(), versions))
}

/// Returns the versions that the model advertises, by API key.
pub fn versions() -> BTreeMap<i16, VersionRange> {
    supported(definitions::bundled()).map(|(key, _, versions)| (key.0, versions)).collect()
}

/// The same for one API.
pub fn versions_of(api: &str) -> VersionRange {
    supported(definitions::bundled())
        .find(|(_, name, _)| *name == api)
        .map_or(VersionRange::NONE, |(.., versions)| versions)
}

fn supported(protocol: &Protocol) -> impl Iterator<Item = (ApiKey, &str, VersionRange)> {
    SUPPORTED.iter().filter_map(|&(key, lowest, highest)| {
        let spec = protocol.api_by_key(key, MessageKind::Request)?;
        Some((
            key,
            spec.api_name(),
            spec.valid_versions.intersect(VersionRange::new(ApiVersion(lowest), ApiVersion(highest))),
        ))
    })
}

/// Why the model does not answer a request.
#[derive(Debug, PartialEq, thiserror::Error)]
pub enum Rejected {
    #[error("the API or its version is not supported")]
    Lacks,
    #[error("the request is malformed")]
    Malformed,
}

/// A request that the model answers.
pub trait Api: Request {
    fn answer(&self, model: &mut Model, call: &mut Call) -> Self::Response;
}

/// A request of any [`Api`].
pub trait AnyRequest: Any {
    fn respond(&self, model: &mut Model, call: &mut Call) -> Box<dyn AnyResponse>;

    fn body(&self, version: ApiVersion) -> Result<Vec<u8>, EncodeErrorKind>;
}

impl<R: Api> AnyRequest for R {
    fn respond(&self, model: &mut Model, call: &mut Call) -> Box<dyn AnyResponse> {
        Box::new(self.answer(model, call))
    }

    fn body(&self, version: ApiVersion) -> Result<Vec<u8>, EncodeErrorKind> {
        self.encode(version)
    }
}

/// A response of any [`Api`].
pub trait AnyResponse {
    fn bytes(&self, version: ApiVersion) -> Result<Vec<u8>, EncodeErrorKind>;
}

impl<M: Message> AnyResponse for M {
    fn bytes(&self, version: ApiVersion) -> Result<Vec<u8>, EncodeErrorKind> {
        self.encode(version)
    }
}

/// The circumstances of a request, and what its handler says about the response.
#[derive(Debug)]
pub struct Call {
    pub api: &'static str,
    pub key: ApiKey,
    pub version: ApiVersion,
    /// The node that received the request.
    pub node: i32,
    /// Identifies the request. A request that waits is handled again under the same number.
    pub number: u64,
    /// When the hooks saw it, by the model's clock. The clock may jump before the request is handled.
    pub arrived: Option<Instant>,
    pub client: String,
    /// The login of the connection.
    pub stage: login::Stage,
    /// Whether ACLs apply.
    pub is_guest: bool,
    /// Whether its connection leads to a retired cluster.
    pub is_retired: bool,
    /// How long after its arrival the request may wait for a better response, such as one with new records.
    pub waits: Duration,
    /// Whether the request gets no response.
    pub is_silent: bool,
}

impl Call {
    /// Returns a call without a client id, on a listener without a login.
    pub fn new(api: &'static str, key: ApiKey, version: ApiVersion, node: i32) -> Call {
        let (client, stage, waits) = (String::new(), login::Stage::Open, Duration::ZERO);
        Call {
            api,
            key,
            version,
            node,
            number: 0,
            arrived: None,
            client,
            stage,
            is_guest: false,
            is_retired: false,
            waits,
            is_silent: false,
        }
    }

    /// Returns the id of a topic if this version names topics by id.
    fn id_since(&self, version: i16, id: TopicId) -> Option<TopicId> {
        (self.version.0 >= version).then_some(id)
    }
}

/// The model's only source of time. It runs with the real clock, and can jump ahead.
#[derive(Debug, Default)]
pub struct Clock {
    ahead: Duration,
}

impl Clock {
    pub fn advance(&mut self, time: Duration) {
        self.ahead += time;
    }

    pub fn now(&self) -> Instant {
        Instant::now() + self.ahead
    }

    fn unix_ms(&self) -> i64 {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default() + self.ahead;
        i64::try_from(now.as_millis()).unwrap_or(i64::MAX)
    }
}

/// The state of the cluster. All nodes share it, so a replica lags only if it is told to.
#[derive(Debug, Default)]
pub struct Model {
    pub clock: Clock,
    /// The advertised versions, by API key.
    pub caps: BTreeMap<i16, VersionRange>,
    /// What a listener with a login offers.
    pub sasl: Option<login::Sasl>,
    addresses: Addresses,
    /// The nodes that get leaders and coordinators. The first is the controller.
    up: Vec<i32>,
    /// The coordinators that were moved, by key type and key.
    coordinators: BTreeMap<(i8, String), i32>,
    pub topics: BTreeMap<String, topics::Topic>,
    /// Configs by resource type and name.
    pub settings: BTreeMap<(i8, String), Settings>,
    /// The number of topics created so far.
    created: u64,
    groups: BTreeMap<String, groups::Group>,
    /// The number of producer ids assigned so far.
    producers: i64,
    /// By transactional id.
    transactions: BTreeMap<String, transactions::Transaction>,
    /// Fetch sessions by node and id.
    sessions: BTreeMap<(i32, i32), fetch_sessions::Session>,
    /// The maximum number of fetch sessions. Further clients get full responses without a session.
    pub session_slots: usize,
    /// The interval of heartbeats in the protocol of KIP-848.
    pub heartbeat_ms: i32,
    /// The session timeout in that protocol.
    pub session_ms: i32,
    /// The finalized level of the feature `transaction.version`, by which a producer chooses its protocol (KIP-890).
    pub transaction_version: i16,
    /// Whether each node has a rack of its own, and followers serve the consumers in theirs (KIP-392).
    pub has_racks: bool,
    pub acls: Vec<create_acls_request::AclCreation>,
    pub quotas: access::Quotas,
    credentials: credentials::Credentials,
    /// Whether the cluster accepts no more connections.
    pub has_ended: bool,
    /// Whether the server has yet to close all connections.
    pub is_disconnecting: bool,
    /// What it has yet to make of them otherwise.
    pub stale: Option<Stale>,
    /// The node that Metadata leaves out.
    unlisted: Option<i32>,
    /// How many clusters were at these addresses before this one.
    predecessors: usize,
    /// The values of [`contract::LIMITS`] that are not the defaults.
    limits: BTreeMap<String, i64>,
    /// When the last outage of the whole cluster ends.
    down_until: Option<Instant>,
    /// Whether the server has yet to tell its listeners of that outage.
    pub is_going_down: bool,
}

impl Model {
    /// Creates a cluster without topics. At least one node must be up.
    pub fn new(addresses: Addresses, up: Vec<i32>) -> Model {
        // The controller sets this for the cluster, because eligible leader replicas are on (KIP-966).
        let settings = [((catalog::BROKER, String::new()), [("min.insync.replicas".into(), "1".into())].into())].into();
        Model {
            settings,
            caps: versions(),
            addresses,
            up,
            heartbeat_ms: 5000,
            session_ms: 45_000,
            transaction_version: 2,
            ..default()
        }
    }

    pub fn set_limits(&mut self, limits: &BTreeMap<String, i64>) {
        self.limits = limits.clone();
        // Topics inherit this one.
        let largest = limits.get_key_value("message.max.bytes").map(|(name, size)| (name.clone(), size.to_string()));
        self.settings.entry((catalog::BROKER, String::new())).or_default().extend(largest);
    }

    /// The value of one of [`contract::LIMITS`].
    fn limit(&self, name: &str) -> i64 {
        let usual = || contract::LIMITS.iter().find(|(own, _)| *own == name).map(|(_, value)| value);
        *self.limits.get(name).or_else(usual).expect("the model asks only for limits")
    }

    /// Applies the timeouts that have passed.
    fn expire(&mut self) {
        let now = self.clock.now();
        self.groups.values_mut().for_each(|group| group.expire(&self.topics, now));
        self.abort_overdue();
    }

    /// Returns the first time after `now` at which a timeout can change the response to a waiting request.
    pub fn next_timeout(&self, now: Instant) -> Option<Instant> {
        let of_groups = self.groups.values().flat_map(groups::Group::timeouts);
        let of_transactions = self.transactions.values().filter_map(|known| known.deadline);
        of_groups.chain(of_transactions).filter(|time| *time > now).min()
    }
}

/// The address of each node.
pub type Addresses = BTreeMap<i32, SocketAddr>;
/// Settings of one resource.
type Settings = BTreeMap<String, String>;
/// The result of one part of a request, or its error code.
type Done<T = ()> = Result<T, ErrorCode>;
type TopicId = [u8; 16];
/// A topic and a partition of it.
type Place = (String, i32);

fn default<T: Default>() -> T {
    T::default()
}

/// Returns a result for each part of a request.
fn each<'p, P, R>(parts: &'p [P], result: impl FnMut(&'p P) -> R) -> Vec<R> {
    parts.iter().map(result).collect()
}

/// Collects the values of each key. The keys stay in the order in which they first come.
fn grouped<K: Clone + Ord, V>(pairs: impl IntoIterator<Item = (K, V)>) -> Vec<(K, Vec<V>)> {
    let (mut places, mut groups) = (BTreeMap::new(), Vec::new());
    for (key, value) in pairs {
        let at = *places.entry(key.clone()).or_insert(groups.len());
        if at == groups.len() {
            groups.push((key, Vec::new()));
        }
        groups[at].1.push(value);
    }
    groups
}

/// Apache Kafka reads the parts of most requests into a map, so a repeated part replaces the earlier one.
fn last_of_each<K: Clone + Ord, V>(pairs: impl IntoIterator<Item = (K, V)>) -> Vec<(K, V)> {
    grouped(pairs).into_iter().filter_map(|(key, mut values)| Some((key, values.pop()?))).collect()
}

/// Returns one part of a request for each key.
fn distinct<'p, P, K: Clone + Ord>(parts: &'p [P], key: impl Fn(&'p P) -> K) -> Vec<&'p P> {
    last_of_each(parts.iter().map(|part| (key(part), part))).into_iter().map(|(_, part)| part).collect()
}

fn require(condition: bool, otherwise: ErrorCode) -> Done {
    if condition { Ok(()) } else { Err(otherwise) }
}

/// Rejects a part of a request if several are the same.
fn only_once<P>(parts: &[P], is_same: impl Fn(&P) -> bool) -> Done {
    require(parts.iter().filter(|part| is_same(part)).count() == 1, ErrorCode::INVALID_REQUEST)
}

/// A negative time counts as none.
fn millis(number: i32) -> Duration {
    Duration::from_millis(number.try_into().unwrap_or_default())
}
