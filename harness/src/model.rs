//! A small in-memory broker that behaves like a single node of Apache Kafka 4.4. It backs the deliberately faulty
//! brokers, the scripted broker for client cases, and the `broker` command. Message bodies are JSON, so that a fault
//! can modify requests and responses.

mod access;
mod configs;
mod consumers;
mod groups;
mod log;
pub mod login;
mod sessions;
mod transactions;

use crate::api::NO_ID;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};

use codec::{ApiKey, ApiVersion, MessageKind, Protocol, UNSUPPORTED_VERSION, VersionRange};
use serde_json::{Value as Json, json};

use configs::{BROKER, CLIENT_METRICS, Config, GROUP, LOGGER, TOPIC};
use groups::Group;
use log::Log;
use transactions::Transaction;

/// The broker's node id.
const NODE: i64 = 1;
const CLUSTER: &str = "fake-cluster";
/// Means that the authorized operations were not requested (KIP-430).
const UNKNOWN_OPERATIONS: i32 = i32::MIN;

/// The supported API keys, with their lowest and highest versions.
pub(crate) const APIS: [(i16, i16, i16); 35] = [
    (0, 3, 13),
    (1, 4, 18),
    (2, 1, 11),
    (3, 0, 13),
    (8, 1, 10),
    (9, 1, 10),
    (10, 0, 6),
    (11, 0, 9),
    (12, 0, 4),
    (13, 0, 5),
    (14, 0, 5),
    (17, 0, 1),
    (18, 0, 5),
    (19, 0, 7),
    (20, 0, 6),
    (21, 0, 2),
    (22, 0, 5),
    (23, 2, 4),
    (24, 0, 3),
    (25, 0, 3),
    (26, 0, 4),
    (28, 0, 5),
    (29, 1, 3),
    (30, 1, 3),
    (31, 1, 3),
    (32, 0, 4),
    (33, 0, 2),
    (36, 0, 2),
    (37, 0, 3),
    (42, 0, 2),
    (44, 0, 1),
    (48, 0, 1),
    (49, 0, 1),
    (65, 0, 0),
    (68, 0, 1),
];

/// Returns the names and versions of the supported APIs.
pub fn advertised(protocol: &Protocol) -> impl Iterator<Item = (String, VersionRange)> {
    let of = |(key, lowest, highest)| {
        let spec = protocol.api_by_key(ApiKey(key), MessageKind::Request)?;
        Some((spec.api_name().to_owned(), VersionRange::new(ApiVersion(lowest), ApiVersion(highest))))
    };
    APIS.into_iter().filter_map(of)
}

/// Returns a unique number for a request.
pub fn next_request() -> u64 {
    static REQUESTS: AtomicU64 = AtomicU64::new(1);
    REQUESTS.fetch_add(1, Ordering::Relaxed)
}

/// Settings of one resource.
pub(crate) type Settings = BTreeMap<String, String>;

/// The state of the broker.
#[derive(Debug)]
pub struct Model {
    port: u16,
    pub(crate) topics: BTreeMap<String, Topic>,
    /// Configs by resource type and name.
    pub(crate) settings: BTreeMap<(i64, String), Settings>,
    /// The number of topics created so far.
    pub(crate) created: u64,
    pub(crate) groups: BTreeMap<String, Group>,
    /// The number of producer ids assigned so far.
    producers: usize,
    /// By transactional id.
    transactions: BTreeMap<String, Transaction>,
    consumers: Vec<consumers::Consumer>,
    /// Fetch sessions by id.
    sessions: BTreeMap<i64, sessions::Session>,
    /// The maximum number of fetch sessions. Further clients get full responses without a session.
    pub(crate) session_slots: usize,
    acls: Vec<Json>,
    pub(crate) quotas: access::Quotas,
    /// The number of the current request. A waiting request is processed repeatedly with the same number.
    pub request: u64,
    /// The API of the current request.
    api: String,
    /// The client id of the current request.
    pub client: String,
    /// Whether the current request comes from the guest user, who is subject to ACLs.
    pub is_guest: bool,
    /// How long the last request may wait for a better response, such as one with new records.
    pub waits_ms: u64,
    /// Whether the broker has stopped serving requests.
    pub(crate) has_ended: bool,
}

#[derive(Debug)]
pub(crate) struct Topic {
    pub id: String,
    pub partitions: usize,
    pub logs: BTreeMap<i64, Log>,
}

/// The result of one part of a request, or its error code.
pub(crate) type Done<T = ()> = Result<T, i16>;

pub(crate) fn elements<'j>(json: &'j Json, field: &str) -> &'j [Json] {
    json[field].as_array().map_or(&[], Vec::as_slice)
}

pub(crate) fn text<'j>(json: &'j Json, field: &str) -> &'j str {
    json[field].as_str().unwrap_or_default()
}

/// Whether another element has the same fields.
fn is_repeated(all: &[Json], one: &Json, fields: &[&str]) -> bool {
    all.iter().filter(|other| fields.iter().all(|field| other[field] == one[field])).count() > 1
}

pub(crate) fn code(done: &Done) -> i16 {
    done.err().unwrap_or(0)
}

fn legal_topic(name: &str) -> Done {
    let legal = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
    let good = !name.is_empty() && name != "." && name != ".." && name.len() <= 249 && name.chars().all(legal);
    if good { Ok(()) } else { Err(17) }
}

impl Model {
    /// Creates a broker without topics that advertises `port`.
    pub fn new(port: u16) -> Model {
        Model {
            port,
            topics: BTreeMap::new(),
            settings: BTreeMap::new(),
            created: 0,
            groups: BTreeMap::new(),
            producers: 0,
            transactions: BTreeMap::new(),
            consumers: Vec::new(),
            sessions: BTreeMap::new(),
            session_slots: 0,
            acls: Vec::new(),
            quotas: access::Quotas::default(),
            request: 0,
            api: String::new(),
            client: String::new(),
            is_guest: false,
            waits_ms: 0,
            has_ended: false,
        }
    }

    /// Handles a request for the named API and returns the response body.
    pub fn answer(&mut self, api: &str, version: ApiVersion, asked: &Json) -> Json {
        self.waits_ms = 0;
        self.abort_overdue();
        api.clone_into(&mut self.api);
        if ["Fetch", "ListOffsets"].contains(&api) {
            self.tidy();
        }
        match api {
            "CreateAcls" if self.is_guest => json!({ "Results": [{ "ErrorCode": 31 }] }),
            "DescribeAcls" if self.is_guest => json!({ "ErrorCode": 31 }),
            "CreateAcls" => self.create_acls(asked),
            "DescribeAcls" => self.describe_acls(asked),
            "DeleteAcls" => self.delete_acls(asked),
            "DescribeClientQuotas" => self.describe_quotas(asked),
            "AlterClientQuotas" => self.alter_quotas(asked),
            "Produce" => self.produce(version, asked),
            "Fetch" => self.fetch_in_session(version, asked),
            "ListOffsets" => self.list_offsets(asked),
            "DeleteRecords" => self.delete_records(asked),
            "InitProducerId" => self.init_producer_id(asked),
            "OffsetForLeaderEpoch" => self.end_of_epoch(asked),
            "AddPartitionsToTxn" => self.add_partitions(version, asked),
            "AddOffsetsToTxn" => self.add_offsets(asked),
            "EndTxn" => self.end_transaction(asked),
            "TxnOffsetCommit" => self.commit_in_transaction(asked),
            "DescribeTransactions" => self.describe_transactions(asked),
            "JoinGroup" => self.join_group(version, asked),
            "ConsumerGroupHeartbeat" => self.consumer_heartbeat(asked),
            "SyncGroup" => self.sync_group(asked),
            "Heartbeat" => self.heartbeat(asked),
            "LeaveGroup" => self.leave_group(asked),
            "OffsetCommit" => self.commit_offsets(asked),
            "OffsetFetch" => self.fetch_offsets(asked),
            "DeleteGroups" => self.delete_groups(asked),
            "CreatePartitions" => {
                let topics = elements(asked, "Topics").to_vec();
                let validate_only = asked["ValidateOnly"] == true;
                let create = |topic| self.create_partitions(topic, validate_only);
                json!({ "Results": topics.iter().map(create).collect::<Vec<_>>() })
            }
            "ApiVersions" => api_versions(version, asked),
            "Metadata" => self.metadata(version, asked),
            "FindCoordinator" => self.find_coordinator(version, asked),
            "CreateTopics" => {
                let topics = elements(asked, "Topics");
                let create = |topic| self.create_topic(topic, topics, asked["validateOnly"] == true);
                json!({ "Topics": topics.iter().map(create).collect::<Vec<_>>() })
            }
            "DeleteTopics" => self.delete_topics(asked),
            "DescribeConfigs" => {
                let describe = |resource| self.describe(resource, asked);
                json!({ "Results": elements(asked, "Resources").iter().map(describe).collect::<Vec<_>>() })
            }
            _ => self.alter_all(asked, api == "IncrementalAlterConfigs"),
        }
    }

    fn metadata(&mut self, version: ApiVersion, asked: &Json) -> Json {
        let wanted = elements(asked, "Topics");
        let all = asked["Topics"].is_null() || version.0 == 0 && wanted.is_empty();
        let wanted = match all {
            true => {
                let seen = self.topics.keys().filter(|name| self.may(access::TOPIC, name));
                seen.map(|name| json!({ "Name": name })).collect()
            }
            false => wanted.to_vec(),
        };
        let may_create = asked["AllowAutoTopicCreation"] != false;
        let operations = if asked["IncludeTopicAuthorizedOperations"] == true { 3576 } else { UNKNOWN_OPERATIONS };
        let topics: Vec<Json> = wanted
            .iter()
            .map(|topic| {
                let mut answer = self.topic_metadata(topic, may_create);
                answer["TopicAuthorizedOperations"] = operations.into();
                answer
            })
            .collect();
        let broker = json!({ "NodeId": NODE, "Host": "127.0.0.1", "Port": self.port });
        json!({ "Brokers": [broker], "ClusterId": CLUSTER, "ControllerId": NODE, "Topics": topics })
    }

    fn topic_metadata(&mut self, asked: &Json, may_create: bool) -> Json {
        let (name, id) = (text(asked, "Name"), text(asked, "TopicId"));
        if asked["Name"].is_null() {
            let Some((name, _)) = self.topics.iter().find(|(_, topic)| topic.id == id) else {
                return json!({ "ErrorCode": 100, "Name": null, "TopicId": id });
            };
            return self.topic_metadata(&json!({ "Name": name }), false);
        }
        let error = |code: i16| json!({ "ErrorCode": code, "Name": name });
        if let Err(code) = legal_topic(name) {
            return error(code);
        }
        if !self.may(access::TOPIC, name) {
            return error(29);
        }
        if !self.topics.contains_key(name) && may_create {
            if !self.allows(access::CREATE, access::TOPIC, name) {
                return error(29);
            }
            self.add_topic(name, 1);
        }
        let Some(topic) = self.topics.get(name) else { return error(3) };
        let partition = |index| json!({ "PartitionIndex": index, "LeaderId": NODE, "LeaderEpoch": 0, "ReplicaNodes": [NODE], "IsrNodes": [NODE] });
        let partitions: Vec<Json> = (0..topic.partitions).map(partition).collect();
        json!({ "Name": name, "TopicId": topic.id, "Partitions": partitions })
    }

    /// Adds an empty topic.
    pub fn add_topic(&mut self, name: &str, partitions: usize) {
        self.created += 1;
        let id = format!("00000000-0000-4000-8000-{:012x}", self.created);
        self.topics.insert(name.to_owned(), Topic { id, partitions, logs: BTreeMap::new() });
    }

    /// Stores batches in the partitions of a topic without validating them.
    pub fn fill(&mut self, topic: &str, records: &BTreeMap<i64, Vec<Json>>) {
        for (partition, batches) in records {
            if let Ok(log) = self.log(&Ok(topic.to_owned()), *partition) {
                batches.iter().for_each(|batch| log.keep(batch.clone()));
            }
        }
    }

    fn find_coordinator(&self, version: ApiVersion, asked: &Json) -> Json {
        let known = (0..=2).contains(&asked["KeyType"].as_i64().unwrap_or(0));
        let coordinator = match known {
            true => json!({ "NodeId": NODE, "Host": "127.0.0.1", "Port": self.port }),
            false => json!({ "ErrorCode": 42, "NodeId": -1, "Host": "", "Port": -1 }),
        };
        if version.0 < 4 {
            return coordinator;
        }
        let of_key = |key: &Json| {
            let mut coordinator = coordinator.clone();
            coordinator["Key"] = key.clone();
            coordinator
        };
        json!({ "Coordinators": elements(asked, "CoordinatorKeys").iter().map(of_key).collect::<Vec<_>>() })
    }

    fn create_topic(&mut self, topic: &Json, all: &[Json], validate_only: bool) -> Json {
        let name = text(topic, "Name");
        if !self.allows(access::CREATE, access::TOPIC, name) {
            return json!({ "Name": name, "ErrorCode": 29 });
        }
        let partitions = match self.check_topic(topic, all) {
            Ok(partitions) => partitions,
            Err(code) => return json!({ "Name": name, "ErrorCode": code, "ErrorMessage": "no" }),
        };
        let own: Settings =
            elements(topic, "Configs").iter().map(|c| (text(c, "Name").into(), text(c, "Value").into())).collect();
        let entries = configs::of(TOPIC).map(|config| {
            let mut entry = self.entry(config, &own);
            // A CreateTopics response has only these config fields.
            let shown = ["Name", "Value", "ReadOnly", "ConfigSource", "IsSensitive"];
            entry
                .as_object_mut()
                .into_iter()
                .for_each(|entry| entry.retain(|field, _| shown.contains(&field.as_str())));
            entry
        });
        let mut answer = json!({
            "Name": name, "TopicId": NO_ID, "NumPartitions": partitions, "ReplicationFactor": 1,
            "Configs": entries.collect::<Vec<_>>(),
        });
        if !validate_only {
            self.add_topic(name, partitions);
            self.settings.insert((TOPIC, name.to_owned()), own);
            answer["TopicId"] = self.topics[name].id.clone().into();
        }
        answer
    }

    /// Validates a topic to be created and returns its partition count.
    fn check_topic(&self, topic: &Json, all: &[Json]) -> Done<usize> {
        let name = text(topic, "Name");
        let number = |field: &str| topic[field].as_i64().unwrap_or(-1);
        let metric = |name: &str| name.replace('.', "_");
        if is_repeated(all, topic, &["Name"]) {
            return Err(42);
        }
        legal_topic(name)?;
        if self.topics.contains_key(name) {
            return Err(36);
        }
        if self.topics.keys().any(|other| metric(other) == metric(name)) {
            return Err(17);
        }
        for config in elements(topic, "Configs") {
            let value = config["Value"].as_str().ok_or(40_i16)?;
            configs::find(TOPIC, text(config, "Name")).ok_or(40_i16)?.check(value)?;
        }
        let (partitions, replicas) = (number("NumPartitions"), number("ReplicationFactor"));
        let assigned = elements(topic, "Assignments");
        if !assigned.is_empty() {
            let in_order =
                |(index, one): (usize, &Json)| one["PartitionIndex"] == index && one["BrokerIds"] == json!([NODE]);
            return match (partitions, replicas) {
                (-1, -1) if assigned.iter().enumerate().all(in_order) => Ok(assigned.len()),
                (-1, -1) => Err(39),
                _ => Err(42),
            };
        }
        if ![-1, 1].contains(&replicas) {
            return Err(38);
        }
        if partitions == -1 { Ok(1) } else { number_of_partitions(partitions) }
    }

    fn create_partitions(&mut self, asked: &Json, validate_only: bool) -> Json {
        let count = number_of_partitions(asked["Count"].as_i64().unwrap_or_default());
        let done = match (self.topics.get_mut(text(asked, "Name")), count) {
            (None, _) => Err(3),
            (_, Err(code)) => Err(code),
            (Some(topic), Ok(count)) if count <= topic.partitions => Err(37),
            _ if validate_only => Ok(()),
            (Some(topic), Ok(count)) => {
                topic.partitions = count;
                Ok(())
            }
        };
        json!({ "Name": asked["Name"], "ErrorCode": code(&done) })
    }

    fn delete_topics(&mut self, asked: &Json) -> Json {
        let by_name = elements(asked, "TopicNames").iter().map(|name| json!({ "Name": name, "TopicId": NO_ID }));
        let wanted: Vec<Json> = by_name.chain(elements(asked, "Topics").iter().cloned()).collect();
        let delete = |topic: &Json| {
            let (name, id) = (&topic["Name"], text(topic, "TopicId"));
            let has_id = ![NO_ID, ""].contains(&id);
            let is_bad = is_repeated(&wanted, topic, &["Name", "TopicId"]) || has_id != name.is_null();
            let found = if is_bad { Err(42) } else { self.name_of(topic, "Name") };
            let done = found.inspect(|name| drop(self.topics.remove(name)));
            let name = done.as_ref().map_or_else(|_| name.clone(), |name| json!(name));
            if let Ok(name) = &done {
                self.settings.remove(&(TOPIC, name.clone()));
                self.forget_offsets(name);
            }
            json!({ "Name": name, "TopicId": id, "ErrorCode": done.err().unwrap_or(0) })
        };
        json!({ "Responses": wanted.iter().map(delete).collect::<Vec<_>>() })
    }

    /// Verifies that the user is authorized and that the resource exists, if its type requires that.
    fn resource(&self, kind: i64, name: &str) -> Done {
        let (secured, of, denial) = match kind {
            TOPIC => (access::TOPIC, name, 29),
            GROUP => (access::GROUP, name, 30),
            _ => (access::CLUSTER, "kafka-cluster", 31),
        };
        if !self.may(secured, of) {
            return Err(denial);
        }
        let is_known = match kind {
            TOPIC => {
                legal_topic(name)?;
                return self.topics.contains_key(name).then_some(()).ok_or(3);
            }
            BROKER => name.is_empty() || name == NODE.to_string(),
            LOGGER => name == NODE.to_string(),
            CLIENT_METRICS | GROUP => !name.is_empty(),
            _ => false,
        };
        is_known.then_some(()).ok_or(42)
    }

    fn own(&self, kind: i64, name: &str) -> Settings {
        self.settings.get(&(kind, name.to_owned())).cloned().unwrap_or_default()
    }

    fn describe(&self, resource: &Json, asked: &Json) -> Json {
        let (kind, name) = (resource["ResourceType"].as_i64().unwrap_or(0), text(resource, "ResourceName"));
        let known = self.resource(kind, name);
        let own = self.own(kind, name);
        let mut entries: Vec<Json> = match (known, kind, name) {
            (Err(_), ..) => Vec::new(),
            // The empty name lists only the configs that were set cluster-wide.
            (_, BROKER, "") => own
                .iter()
                .map(|(name, value)| {
                    json!({ "Name": name, "Value": value, "ConfigSource": 3, "Synonyms": [{ "Name": name, "Value": value, "Source": 3 }] })
                })
                .collect(),
            _ => {
                let unknown = own.keys().filter(|name| kind == BROKER && configs::find(BROKER, name).is_none());
                let unknown = unknown.map(|name| self.entry(&configs::unknown(name), &own));
                configs::of(kind).map(|config| self.entry(config, &own)).chain(unknown).collect()
            }
        };
        if let Some(keys) = resource["ConfigurationKeys"].as_array().filter(|keys| !keys.is_empty()) {
            entries.retain(|entry| keys.contains(&entry["Name"]));
        }
        for entry in &mut entries {
            if asked["IncludeSynonyms"] != true {
                entry["Synonyms"] = json!([]);
            }
            let documentation = (asked["IncludeDocumentation"] == true).then_some("What it is for.");
            entry["Documentation"] = documentation.into();
        }
        let name = &resource["ResourceName"];
        json!({ "ErrorCode": code(&known), "ResourceType": kind, "ResourceName": name, "Configs": entries })
    }

    /// Returns a config entry for DescribeConfigs and CreateTopics. `own` holds the resource's settings.
    fn entry(&self, config: &Config<'_>, own: &Settings) -> Json {
        let mut synonyms: Vec<(i64, &str, String)> = Vec::new();
        // A logger without its own level inherits the root logger's.
        let of_root = || own.get("root").filter(|_| config.of == LOGGER);
        let value = own.get(config.name).or_else(of_root);
        synonyms.extend(value.map(|value| (configs::source(config.of), config.name, value.clone())));
        if !config.at_broker.is_empty() {
            let of_broker = |name: &str| self.settings.get(&(BROKER, name.to_owned()))?.get(config.at_broker).cloned();
            let levels = [(2, of_broker("1")), (3, of_broker(""))];
            let levels = levels.into_iter().filter(|(source, _)| config.of != BROKER || *source != 2);
            synonyms.extend(levels.filter_map(|(source, value)| Some((source, config.at_broker, value?))));
        }
        let inherited = if config.at_broker.is_empty() { config.name } else { config.at_broker };
        let source = if config.is_static { 4 } else { 5 };
        synonyms.extend(config.default.map(|value| (source, inherited, value.to_owned())));
        let shown = |value: &String| if config.is_sensitive() { Json::Null } else { json!(value) };
        let source = synonyms.first().map_or(5, |(source, ..)| *source);
        let value = synonyms.first().map_or(Json::Null, |(.., value)| shown(value));
        let is_logger = config.of == LOGGER;
        let synonyms = synonyms.iter().filter(|_| !is_logger);
        let synonym = |(source, name, value): &(i64, &str, String)| json!({ "Name": name, "Value": shown(value), "Source": source });
        json!({
            "Name": config.name, "Value": value, "ReadOnly": config.read_only, "IsDefault": source == 5,
            "ConfigSource": if is_logger { 6 } else { source }, "IsSensitive": config.is_sensitive(),
            "Synonyms": synonyms.map(synonym).collect::<Vec<_>>(), "ConfigType": config.kind.number(),
        })
    }

    fn alter_all(&mut self, asked: &Json, incremental: bool) -> Json {
        let resources = elements(asked, "Resources");
        let alter = |resource: &Json| {
            let (kind, name) = (resource["ResourceType"].as_i64().unwrap_or(0), text(resource, "ResourceName"));
            let done = match is_repeated(resources, resource, &["ResourceType", "ResourceName"]) {
                true => Err(42),
                false => self.altered(kind, name, elements(resource, "Configs"), incremental),
            };
            let answer =
                json!({ "ErrorCode": done.as_ref().err().unwrap_or(&0), "ResourceType": kind, "ResourceName": name });
            if let (Ok(settings), false) = (done, asked["ValidateOnly"] == true) {
                self.settings.insert((kind, name.to_owned()), settings);
            }
            answer
        };
        json!({ "Responses": resources.iter().map(alter).collect::<Vec<_>>() })
    }

    /// The settings that a resource has after these changes.
    fn altered(&self, kind: i64, name: &str, changes: &[Json], incremental: bool) -> Done<Settings> {
        const SET: i64 = 0;
        const DELETE: i64 = 1;
        const APPEND: i64 = 2;
        const SUBTRACT: i64 = 3;
        let mut settings = if incremental { self.own(kind, name) } else { Settings::new() };
        if kind == TOPIC && name.is_empty() || kind == LOGGER && !incremental {
            return Err(42);
        }
        if let Err(code) = self.resource(kind, name)
            && code != 3
        {
            return Err(code);
        }
        for change in changes {
            let key = text(change, "Name");
            let operation = change["ConfigOperation"].as_i64().unwrap_or(SET);
            let value = change["Value"].as_str();
            let bad = is_repeated(changes, change, &["Name"]) || !(SET..=SUBTRACT).contains(&operation);
            if bad || value.is_none() && operation != DELETE || kind == LOGGER && operation > DELETE {
                return Err(42);
            }
            let config = configs::find(kind, key);
            if operation == DELETE {
                if kind == LOGGER && key == "root" {
                    return Err(42);
                }
                settings.remove(key);
                continue;
            }
            let Some(config) = config else {
                match kind {
                    // A broker stores unknown configs, because a plugin may use them.
                    BROKER => drop(settings.insert(key.to_owned(), value.unwrap_or_default().to_owned())),
                    CLIENT_METRICS => return Err(42),
                    _ => return Err(40),
                }
                continue;
            };
            if config.read_only {
                return Err(42);
            }
            let value = value.unwrap_or_default().trim();
            let value = match operation {
                SET => value.to_owned(),
                _ if !config.is_list() => return Err(40),
                operation => {
                    let now = self.entry(config, &settings);
                    let mut list: Vec<&str> = text(&now, "Value").split(',').filter(|one| !one.is_empty()).collect();
                    list.retain(|one| operation == APPEND || !value.split(',').any(|other| other == *one));
                    let new: Vec<&str> =
                        value.split(',').filter(|one| operation == APPEND && !list.contains(one)).collect();
                    [list, new].concat().join(",")
                }
            };
            config.check(&value).map_err(|code| if kind == CLIENT_METRICS { 42 } else { code })?;
            settings.insert(key.to_owned(), value);
        }
        self.resource(kind, name).map(|()| settings)
    }
}

fn api_versions(version: ApiVersion, asked: &Json) -> Json {
    let range = |(key, lowest, highest)| json!({ "ApiKey": key, "MinVersion": lowest, "MaxVersion": highest });
    let own = APIS.iter().find(|(key, ..)| *key == 18).copied();
    if version.0 < 0 || own.is_some_and(|(.., highest)| version.0 > highest) {
        return json!({ "ErrorCode": UNSUPPORTED_VERSION, "ApiKeys": own.map(range).into_iter().collect::<Vec<_>>() });
    }
    // KIP-511: letters and digits, and dots and dashes between them.
    let is_legal = |text: &str| {
        let inner = |c: char| c.is_ascii_alphanumeric() || ".-".contains(c);
        !text.is_empty() && text.chars().all(inner) && !text.starts_with(['.', '-']) && !text.ends_with(['.', '-'])
    };
    let named = ["ClientSoftwareName", "ClientSoftwareVersion"].iter().all(|field| is_legal(text(asked, field)));
    let (cluster, node) = (asked["ClusterId"].as_str(), asked["NodeId"].as_i64().filter(|node| *node != -1));
    let error = match (cluster, node) {
        _ if version.0 >= 3 && !named => 42,
        (None, None) => 0,
        (Some(CLUSTER), Some(NODE)) => 0,
        (Some(_), Some(_)) => 129,
        _ => 42,
    };
    if error != 0 {
        return json!({ "ErrorCode": error });
    }
    // KAFKA-17492: older clients cannot read a feature whose minimum is 0.
    let features = [("kraft.version", 0, 1), ("metadata.version", 7, 29)];
    let features = features.iter().filter(|(_, lowest, _)| version.0 > 3 || *lowest > 0);
    let feature = |(name, lowest, highest): &(&str, i16, i16)| json!({ "Name": name, "MinVersion": lowest, "MaxVersion": highest });
    json!({ "ApiKeys": APIS.map(range).to_vec(), "SupportedFeatures": features.map(feature).collect::<Vec<_>>() })
}

/// Validates a partition count. As in Apache Kafka, there is a limit, because each partition uses memory.
fn number_of_partitions(asked: i64) -> Done<usize> {
    match usize::try_from(asked) {
        Ok(count @ 1..=10_000) => Ok(count),
        Ok(10_001..) => Err(44),
        _ => Err(37),
    }
}
