//! Which node does what, and the APIs that tell a client so.

use codec::{ErrorCode, VersionRange};
use messages::owned::describe_cluster_response::DescribeClusterBroker;
use messages::owned::metadata_request::MetadataRequestTopic;
use messages::owned::{api_versions_response::*, find_coordinator_response::*, metadata_response::*, *};
use serde::Deserialize;

use super::log::Log;
use super::{Call, Done, Model, TopicId, access, default, distinct, each, message, require, topics};

const CLUSTER: &str = "fake-cluster";
/// The key types of FindCoordinator.
pub(super) const GROUP: i8 = 0;
pub(super) const TRANSACTION: i8 = 1;
const SHARE: i8 = 2;
/// The endpoint types of DescribeCluster (KIP-919).
const BROKERS: i8 = 1;
const CONTROLLERS: i8 = 2;
/// The bit mask of all operations on a topic (KIP-430).
pub const TOPIC_OPERATIONS: i32 = 0b1101_1111_1000;

/// Gives a role to another node.
#[derive(Clone, Debug, Deserialize)]
#[serde(untagged, deny_unknown_fields, expecting = "`to`, with `topic` and `partition`, `group` or `transaction`")]
#[allow(missing_docs, reason = "each field is the key of that name in a script")]
pub enum Move {
    /// The leader of a partition. Its epoch grows by one.
    Leader { topic: String, partition: i32, to: i32 },
    /// The coordinator of a group.
    Group { group: String, to: i32 },
    /// The coordinator of a transactional id.
    Transaction { transaction: String, to: i32 },
}

impl Move {
    pub(crate) fn node(&self) -> i32 {
        let (Move::Leader { to, .. } | Move::Group { to, .. } | Move::Transaction { to, .. }) = self;
        *to
    }
}

/// A bit for each operation on a cluster: CREATE (5), and ALTER (7) to IDEMPOTENT_WRITE (12).
const CLUSTER_OPERATIONS: i32 = 1 << 5 | 0b11_1111 << 7;

fn refused_metadata(listed: &[MetadataRequestTopic], error_code: ErrorCode) -> MetadataResponse {
    let topics = each(listed, |topic| {
        let name = Some(topic.name.clone().unwrap_or_default());
        MetadataResponseTopic { error_code, name, topic_id: topic.topic_id, ..default() }
    });
    MetadataResponse { topics, error_code, ..default() }
}

impl Model {
    /// Moves a role. Nothing happens if the partition or the node does not exist.
    pub fn apply(&mut self, change: &Move) {
        let now = self.clock.now();
        match change.clone() {
            _ if !self.addresses.contains_key(&change.node()) => {}
            Move::Leader { topic, partition, to } => {
                self.log(&topic, partition).into_iter().for_each(|log| log.elect(to))
            }
            Move::Group { group, to } => {
                self.groups.get_mut(&group).into_iter().for_each(|group| group.reload(now));
                self.coordinators.insert((GROUP, group), to);
            }
            Move::Transaction { transaction, to } => drop(self.coordinators.insert((TRANSACTION, transaction), to)),
        }
    }

    /// Returns a partition if the called node leads it in the client's epoch. With racks, a follower serves Fetch too.
    pub(super) fn led(&mut self, call: &Call, topic: &Done<String>, index: i32, epoch: i32) -> Done<&mut Log> {
        let may_follow = self.has_racks && call.key == FetchRequest::KEY && call.version.0 >= 11;
        let log = self.log(&topic.clone()?, index)?;
        require(epoch == -1 || epoch >= log.epoch(), ErrorCode::FENCED_LEADER_EPOCH)?;
        require(epoch <= log.epoch(), ErrorCode::UNKNOWN_LEADER_EPOCH)?;
        let serves = log.leader() == call.node || may_follow && log.is_followed_by(call.node);
        require(serves && !log.is_leaderless, ErrorCode::NOT_LEADER_OR_FOLLOWER).map(|()| log)
    }

    /// After an error that a new leader explains: that leader, and its epoch (KIP-951).
    pub(super) fn hint(
        &mut self,
        code: ErrorCode,
        topic: &Done<String>,
        index: i32,
    ) -> Option<(MetadataResponseBroker, i32)> {
        [ErrorCode::NOT_LEADER_OR_FOLLOWER, ErrorCode::FENCED_LEADER_EPOCH].contains(&code).then_some(())?;
        let log = self.log(topic.as_ref().ok()?, index).ok().filter(|log| !log.is_leaderless && !log.has_no_epoch)?;
        let (leader, epoch) = (log.leader(), log.epoch());
        Some((self.broker(leader), epoch))
    }

    /// The sum of a key's bytes picks its coordinator, until that is moved.
    pub(super) fn coordinator(&self, kind: i8, key: &str) -> i32 {
        let usual = self.up[key.bytes().map(usize::from).sum::<usize>() % self.up.len()];
        self.coordinators.get(&(kind, key.to_owned())).copied().unwrap_or(usual)
    }

    pub(super) fn coordinates(&self, call: &Call, kind: i8, key: &str) -> Done {
        self.may_use_key(call, kind, key)?;
        require(self.coordinator(kind, key) == call.node, ErrorCode::NOT_COORDINATOR)
    }

    fn may_use_key(&self, call: &Call, kind: i8, key: &str) -> Done {
        self.may(call, if kind == TRANSACTION { access::TRANSACTION } else { access::GROUP }, key)
    }

    fn cluster_id(&self) -> String {
        if self.predecessors == 0 { CLUSTER.to_owned() } else { format!("{CLUSTER}-{}", self.predecessors + 1) }
    }

    fn rack(&self, node: i32) -> Option<String> {
        self.has_racks.then(|| format!("rack-{node}"))
    }

    pub(super) fn node_in_rack(&self, rack: &str) -> Option<i32> {
        self.addresses.keys().copied().find(|node| self.rack(*node).is_some_and(|own| own == rack))
    }

    fn broker(&self, node_id: i32) -> MetadataResponseBroker {
        let address = self.addresses[&node_id];
        MetadataResponseBroker {
            node_id,
            host: address.ip().to_string(),
            port: address.port().into(),
            rack: self.rack(node_id),
        }
    }

    pub(super) fn find_coordinator(&self, call: &Call, asked: &FindCoordinatorRequest) -> FindCoordinatorResponse {
        let find = |key: &String| {
            let none = Coordinator { key: key.clone(), node_id: -1, port: -1, ..default() };
            let is_known = require((GROUP..=SHARE).contains(&asked.key_type), ErrorCode::INVALID_REQUEST);
            if let Err(error_code) = is_known.and(self.may_use_key(call, asked.key_type, key)) {
                return Coordinator { error_code, ..none };
            }
            let MetadataResponseBroker { node_id, host, port, .. } = self.broker(self.coordinator(asked.key_type, key));
            Coordinator { node_id, host, port, ..none }
        };
        let Coordinator { error_code, node_id, host, port, .. } = find(&asked.key);
        let coordinators = each(&asked.coordinator_keys, find);
        FindCoordinatorResponse { error_code, node_id, host, port, coordinators, ..default() }
    }

    pub(super) fn metadata(&mut self, call: &Call, asked: &MetadataRequest) -> MetadataResponse {
        // Version 0 has no null, so an empty list means all topics.
        let mut topics = match asked.topics.as_ref().filter(|topics| call.version.0 > 0 || !topics.is_empty()) {
            Some(listed) => match self.listed_topics(call, listed, asked.allow_auto_topic_creation) {
                Ok(topics) => topics,
                Err(code) => return refused_metadata(listed, code),
            },
            None => {
                let names = Vec::from_iter(self.topics.keys().cloned());
                names.iter().filter_map(|name| self.topic_metadata(call, name, false).ok()).collect()
            }
        };
        for topic in topics.iter_mut().filter(|topic| asked.include_topic_authorized_operations && topic.name.is_some())
        {
            topic.topic_authorized_operations = TOPIC_OPERATIONS;
        }
        let listed = self.addresses.keys().filter(|node| Some(**node) != self.unlisted);
        let brokers = listed.map(|node| self.broker(*node)).collect();
        let mut answer = MetadataResponse {
            brokers,
            cluster_id: Some(self.cluster_id()),
            controller_id: *self.up.iter().find(|node| Some(**node) != self.unlisted).unwrap_or(&self.up[0]),
            topics,
            ..default()
        };
        if asked.include_cluster_authorized_operations {
            answer.cluster_authorized_operations = if call.is_guest { 0 } else { CLUSTER_OPERATIONS };
        }
        answer
    }

    pub(super) fn describe_cluster(&self, call: &Call, request: &DescribeClusterRequest) -> DescribeClusterResponse {
        let error_code = match request.endpoint_type {
            BROKERS => ErrorCode::NONE,
            CONTROLLERS => ErrorCode::MISMATCHED_ENDPOINT_TYPE,
            _ => ErrorCode::UNSUPPORTED_ENDPOINT_TYPE,
        };
        if error_code != ErrorCode::NONE {
            return DescribeClusterResponse { error_code, error_message: message(error_code), ..default() };
        }
        let brokers = self.addresses.keys().map(|node| {
            let MetadataResponseBroker { node_id, host, port, rack } = self.broker(*node);
            DescribeClusterBroker { broker_id: node_id, host, port, rack, is_fenced: false }
        });
        let (cluster_id, controller_id) = (self.cluster_id(), self.up[0]);
        let mut response =
            DescribeClusterResponse { cluster_id, controller_id, brokers: brokers.collect(), ..default() };
        if request.include_cluster_authorized_operations {
            response.cluster_authorized_operations = if call.is_guest { 0 } else { CLUSTER_OPERATIONS };
        }
        response
    }

    /// If a request has any topic id, its names do not count.
    fn listed_topics(
        &mut self,
        call: &Call,
        listed: &[MetadataRequestTopic],
        may_create: bool,
    ) -> Done<Vec<MetadataResponseTopic>> {
        let ids = distinct(listed, |topic| topic.topic_id).into_iter().map(|topic| topic.topic_id);
        let ids = Vec::from_iter(ids.filter(|id| *id != TopicId::default()));
        let has_names = listed.iter().all(|topic| topic.name.is_some());
        require(call.version.0 >= 12 || has_names && ids.is_empty(), ErrorCode::INVALID_REQUEST)?;
        if !ids.is_empty() {
            return Ok(each(&ids, |&topic_id| {
                let found = self.name_of_id(topic_id).and_then(|name| self.topic_metadata(call, &name, false));
                found.unwrap_or_else(|error_code| MetadataResponseTopic {
                    error_code,
                    name: None,
                    topic_id,
                    ..default()
                })
            }));
        }
        require(has_names, ErrorCode::UNKNOWN_SERVER_ERROR)?;
        Ok(each(&distinct(listed, |topic| &topic.name), |MetadataRequestTopic { name, .. }| {
            let found = self.topic_metadata(call, name.as_deref().unwrap_or_default(), may_create);
            found.unwrap_or_else(|error_code| MetadataResponseTopic { error_code, name: name.clone(), ..default() })
        }))
    }

    fn topic_metadata(&mut self, call: &Call, name: &str, may_create: bool) -> Done<MetadataResponseTopic> {
        topics::check_name(name)?;
        self.may(call, access::TOPIC, name)?;
        if !self.topics.contains_key(name) && may_create {
            self.allows(call, access::CREATE, access::TOPIC, name)?;
            self.add_topic(name, self.spread(0..1, 1));
            // A broker does not wait for the controller.
            return Err(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION);
        }
        let topic = self.topics.get(name).ok_or(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)?;
        let partitions = (0..).zip(&topic.logs).map(|(partition_index, log)| MetadataResponsePartition {
            partition_index,
            error_code: ErrorCode::of(&require(!log.is_leaderless, ErrorCode::LEADER_NOT_AVAILABLE)),
            leader_id: if log.is_leaderless { -1 } else { log.leader() },
            leader_epoch: if log.has_no_epoch { -1 } else { log.epoch() },
            replica_nodes: log.listed_replicas().to_vec(),
            isr_nodes: log.in_sync().collect(),
            ..default()
        });
        Ok(MetadataResponseTopic {
            name: Some(name.to_owned()),
            topic_id: topic.id,
            partitions: partitions.collect(),
            ..default()
        })
    }

    /// Whether the cluster advertises this version of an API.
    pub fn advertises(&self, call: &Call) -> bool {
        self.caps.get(&call.key.0).is_some_and(|range| range.contains(call.version))
    }

    pub(super) fn api_versions(&self, call: &Call, asked: &ApiVersionsRequest) -> ApiVersionsResponse {
        let entry = |(key, range): (&i16, &VersionRange)| {
            Some(ApiVersion { api_key: *key, min_version: range.lowest()?.0, max_version: range.highest()?.0 })
        };
        let mut api_keys: Vec<ApiVersion> = self.caps.iter().filter_map(entry).collect();
        if !self.advertises(call) {
            api_keys.retain(|api| api.api_key == call.key.0);
            return ApiVersionsResponse { error_code: ErrorCode::UNSUPPORTED_VERSION, api_keys, ..default() };
        }
        // KIP-511: letters and digits, and dots and dashes between them.
        let is_legal = |text: &str| {
            let inner = |c: char| c.is_ascii_alphanumeric() || ".-".contains(c);
            !text.is_empty() && text.chars().all(inner) && !text.starts_with(['.', '-']) && !text.ends_with(['.', '-'])
        };
        let is_named = is_legal(&asked.client_software_name) && is_legal(&asked.client_software_version);
        let done = match (asked.cluster_id.as_deref(), asked.node_id) {
            _ if call.version.0 >= 3 && !is_named => Err(ErrorCode::INVALID_REQUEST),
            (None, -1) => Ok(()),
            (None, _) | (_, -1) => Err(ErrorCode::INVALID_REQUEST),
            expected => require(expected == (Some(&*self.cluster_id()), call.node), ErrorCode::REBOOTSTRAP_REQUIRED),
        };
        if let Err(error_code) = done {
            return ApiVersionsResponse { error_code, ..default() };
        }
        ApiVersionsResponse { api_keys, ..self.features(call) }
    }

    fn features(&self, call: &Call) -> ApiVersionsResponse {
        let mut answer = ApiVersionsResponse { finalized_features_epoch: 1, ..default() };
        for (name, min_version, max_version, level) in [
            ("group.version", 0, 1, 1),
            ("kraft.version", 0, 1, 0),
            ("metadata.version", 7, 33, 33),
            ("transaction.version", 0, 2, self.transaction_version),
        ] {
            // KAFKA-17492: older clients cannot read a feature whose minimum is 0.
            if call.version.0 > 3 || min_version > 0 {
                answer.supported_features.push(SupportedFeatureKey { name: name.into(), min_version, max_version });
            }
            if level > 0 {
                let key = FinalizedFeatureKey { name: name.into(), min_version_level: level, max_version_level: level };
                answer.finalized_features.push(key);
            }
        }
        answer
    }
}
