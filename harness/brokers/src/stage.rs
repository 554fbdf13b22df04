//! Stands between a case and the wire. A case speaks of one small partition whose offsets count from 0 without a gap. The stage
//! changes its requests as the settings say, and turns each response back into what the case would have seen. It does no I/O.
//! See docs/maintainers/generated-cases.md.

mod batches;
mod neighbours;
mod offsets;
mod places;
mod session;
mod setting;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use codec::{AbsentFields, ApiVersion, ErrorCode, MessageKind, Protocol, Value};
use messages::owned::{Request as _, *};
use serde_json::Value as Json;

use self::batches::Sequences;
use self::neighbours::Neighbours;
pub use self::offsets::SHIFTS;
pub(crate) use self::offsets::{FAR, OffsetMap};
pub(crate) use self::places::Places;
use self::session::Session;
pub use self::setting::{FurtherTopic, Setting};
use crate::partition_fields::{PARTITION_INDEXES, PARTITION_LISTS, TOPIC_LISTS, TOPIC_NAMES};

/// The APIs that name partitions in a way that the stage can renumber, or name none.
pub(crate) const RENUMBERED: [&str; 24] = [
    ProduceRequest::API,
    FetchRequest::API,
    ListOffsetsRequest::API,
    OffsetForLeaderEpochRequest::API,
    DeleteRecordsRequest::API,
    DescribeProducersRequest::API,
    MetadataRequest::API,
    OffsetCommitRequest::API,
    OffsetFetchRequest::API,
    OffsetDeleteRequest::API,
    DeleteGroupsRequest::API,
    FindCoordinatorRequest::API,
    JoinGroupRequest::API,
    SyncGroupRequest::API,
    HeartbeatRequest::API,
    LeaveGroupRequest::API,
    InitProducerIdRequest::API,
    AddPartitionsToTxnRequest::API,
    AddOffsetsToTxnRequest::API,
    TxnOffsetCommitRequest::API,
    EndTxnRequest::API,
    DescribeTransactionsRequest::API,
    ListTransactionsRequest::API,
    DescribeGroupsRequest::API,
];
/// A higher index stands for a partition that does not exist, and stays as it is.
const MOST_PARTITIONS: i64 = 1000;
const TOO_LARGE: [ErrorCode; 2] = [ErrorCode::MESSAGE_TOO_LARGE, ErrorCode::RECORD_LIST_TOO_LARGE];

/// A topic as requests name it.
#[derive(Clone, Debug, Default)]
pub struct TopicName {
    pub name: String,
    pub id: Option<String>,
}

/// Identifies a request across its retries, so that a batch keeps its sequence number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Turn {
    Setup(usize),
    Step(usize),
}

/// A response in the terms of the case.
pub struct Heard {
    pub body: Vec<u8>,
    /// Whether a client would now send the request again, because the response was only about the setting.
    pub is_preliminary: bool,
    /// Whether the broker has a lower limit on batches than the setting `full` needs.
    pub is_too_large: bool,
}

#[derive(Clone, Debug, Default)]
pub struct Stage {
    pub settings: BTreeSet<Setting>,
    pub topic: TopicName,
    /// For each partition of the case, by the case's number.
    pub offsets: BTreeMap<i64, OffsetMap>,
    /// A case has either these or neighbours.
    pub places: Option<Places>,
    neighbours: Neighbours,
    sequences: Option<Sequences>,
    session: Session,
    /// The only write that grows to a megabyte, or to many records.
    first_write: Option<Turn>,
}

impl Stage {
    pub fn new(settings: BTreeSet<Setting>) -> Stage {
        Stage { settings, ..Stage::default() }
    }

    pub fn has(&self, setting: Setting) -> bool {
        self.settings.contains(&setting)
    }

    /// The number on the broker of a partition of the case.
    pub fn index_of(&self, partition: i32) -> i32 {
        match &self.places {
            Some(places) => places.on_broker(partition.into()) as i32,
            None => partition + i32::from(self.has(Setting::Busy)),
        }
    }

    /// From now on, requests also name so many partitions of a further topic. With `busy`, they also name partition 0 of the scratch topic.
    pub fn add_neighbours(&mut self, setting: Setting, topic: &TopicName, partitions: i32) {
        if setting == Setting::Busy {
            self.neighbours.add(setting, self.topic.clone(), 0);
        }
        (0..partitions).for_each(|index| self.neighbours.add(setting, topic.clone(), index.into()));
    }

    pub fn count_of_neighbours(&self) -> usize {
        self.neighbours.count()
    }

    /// From now on, batches are those of this producer, and count from 0.
    pub fn write_as(&mut self, id: i64, epoch: i16) {
        self.sequences = Some(Sequences::new(id, epoch));
    }

    /// The body of the request that ends the fetch session, if there is one, and its version.
    pub fn end_of_session(&self) -> Option<(ApiVersion, Json)> {
        self.session.last_request()
    }

    /// Whether it changes nothing.
    pub fn is_idle(&self) -> bool {
        self.settings.is_empty() && self.places.is_none() && self.offsets.values().all(OffsetMap::is_plain)
    }

    /// Returns the body that goes on the wire, unless that is the case's own.
    pub fn request(&mut self, protocol: &Protocol, request: Named, turn: Turn, body: &[u8]) -> Option<Vec<u8>> {
        if self.is_idle() {
            return None;
        }
        request.change(protocol, MessageKind::Request, body, |body| {
            self.each_own_partition(body, |stage, index, partition| {
                stage.offsets.get(&index).inspect(|offsets| offsets.to_broker(partition));
                if request.api == ProduceRequest::API { stage.change_batches(turn, index, partition) } else { Some(()) }
            })?;
            if let Some(level) = body.get_mut("IsolationLevel").filter(|_| self.has(Setting::ReadCommitted)) {
                *level = 1.into();
            }
            self.neighbours.add_to(&self.topic, (request.api, self.first_write == Some(turn)), body)?;
            if let Some(places) = &self.places {
                places.to_broker(&self.topic, body)?;
            }
            if request.api == FetchRequest::API && self.has(Setting::Session) {
                self.session.request(request.version, body);
            }
            Some(())
        })
    }

    /// Returns what the case would have seen, unless that is the response itself. A malformed one stays as it is.
    pub fn response(&mut self, protocol: &Protocol, request: Named, body: &[u8]) -> Option<Heard> {
        if self.is_idle() {
            return None;
        }
        let (mut is_preliminary, mut is_too_large) = (false, false);
        let body = request.change(protocol, MessageKind::Response, body, |body| {
            // The neighbours keep their positions, so the next request reads their records again.
            if request.api == FetchRequest::API && self.has(Setting::Session) && !self.session.response(body) {
                is_preliminary = true;
                return Some(());
            }
            if self.neighbours.count() > 0 {
                is_preliminary = self.neighbours.remove_from(&self.topic, body)?;
            }
            if let Some(places) = &self.places {
                places.to_case(&self.topic, body);
            }
            self.each_own_partition(body, |stage, index, partition| {
                is_too_large |=
                    stage.has(Setting::Full) && TOO_LARGE.iter().any(|code| partition["ErrorCode"] == code.0);
                let offsets = stage.offsets.get(&index).cloned().unwrap_or_default();
                offsets.to_case(partition);
                batches::change(partition, |batches| {
                    offsets.batches_to_case(batches);
                    batches.iter_mut().for_each(batches::remove_padding);
                })
            })
        })?;
        Some(Heard { body, is_preliminary, is_too_large })
    }

    fn change_batches(&mut self, turn: Turn, index: i64, partition: &mut Json) -> Option<()> {
        let is_first = *self.first_write.get_or_insert(turn) == turn;
        batches::change(partition, |all| {
            for batch in all {
                if is_first && self.has(Setting::Huge) {
                    batches::pad(batch, batches::HUGE);
                } else if is_first && self.has(Setting::Full) {
                    batches::pad(batch, batches::FULL);
                } else if self.has(Setting::Large) {
                    batches::pad(batch, batches::LARGE);
                }
                if self.has(Setting::Compressed) {
                    batch.codec = records::Codec::Gzip;
                }
                if let Some(sequences) = &mut self.sequences {
                    sequences.number(turn, index, batch);
                }
            }
        })
    }

    /// Passes each partition of the scratch topic to `change`, with its index.
    fn each_own_partition(
        &mut self,
        body: &mut Json,
        mut change: impl FnMut(&mut Stage, i64, &mut Json) -> Option<()>,
    ) -> Option<()> {
        let own = self.topic.clone();
        let topics = topic_lists(body).into_iter().flatten().filter(|topic| own.is_of(topic));
        for partition in topics.filter_map(partitions_of).flatten().filter(|partition| partition.is_object()) {
            change(self, index_of(partition).as_i64()?, partition)?;
        }
        Some(())
    }
}

/// The API and the version of a request.
#[derive(Clone, Copy)]
pub struct Named<'a> {
    pub api: &'a str,
    pub version: ApiVersion,
}

impl Named<'_> {
    /// Decodes a body, changes it and encodes it again. `None` if it does not decode.
    fn change(
        self,
        protocol: &Protocol,
        kind: MessageKind,
        body: &[u8],
        change: impl FnOnce(&mut Json) -> Option<()>,
    ) -> Option<Vec<u8>> {
        let layout = protocol.layout(&protocol.api(self.api, kind)?.name, self.version).ok()?;
        let mut json = codec::decode(&layout, body).ok()?.view().root().value().to_json();
        change(&mut json)?;
        self.encode(protocol, kind, &json)
    }

    /// Encodes a body, without the fields that this version lacks.
    pub(crate) fn encode(self, protocol: &Protocol, kind: MessageKind, body: &Json) -> Option<Vec<u8>> {
        let layout = protocol.layout(&protocol.api(self.api, kind)?.name, self.version).ok()?;
        codec::encode(&layout, &Value::from_json(&layout, body, AbsentFields::Drop).ok()?).ok()
    }
}

impl TopicName {
    fn is_of(&self, topic: &Json) -> bool {
        TOPIC_NAMES.iter().any(|field| topic[field] == *self.name)
            || self.id.as_ref().is_some_and(|id| topic["TopicId"] == **id)
    }

    /// Lets an entry of another topic name this one.
    fn write_into(&self, topic: &mut Json) {
        for field in TOPIC_NAMES {
            topic.get_mut(field).into_iter().for_each(|name| *name = self.name.clone().into());
        }
        if let Some((field, id)) = topic.get_mut("TopicId").zip(self.id.clone()) {
            *field = id.into();
        }
    }
}

/// The lists of topics in a message.
fn topic_lists(body: &mut Json) -> Vec<&mut Vec<Json>> {
    let mut lists = Vec::new();
    for (name, value) in body.as_object_mut().into_iter().flatten() {
        let Json::Array(list) = value else { continue };
        match name.as_str() {
            name if TOPIC_LISTS.contains(&name) => lists.push(list),
            "Groups" | "Transactions" | "ResultsByTransaction" | "TransactionStates" => {
                lists.extend(list.iter_mut().flat_map(topic_lists));
            }
            _ => {}
        }
    }
    lists
}

fn partitions_of(topic: &mut Json) -> Option<&mut Vec<Json>> {
    let list = PARTITION_LISTS.into_iter().find(|list| topic[list].is_array())?;
    topic[list].as_array_mut()
}

/// The index of a partition, which may be a struct or only that number.
fn index_of(partition: &mut Json) -> &mut Json {
    match PARTITION_INDEXES.into_iter().find(|field| partition.get(field).is_some()) {
        Some(field) => &mut partition[field],
        None => partition,
    }
}
