//! Lets a program use a real broker, and touch nothing that is already there.
//!
//! The proxy puts the run's scratch prefix before each topic, group and transactional id of a request, and takes it off in the
//! response. So the program has a part of the broker to itself, which the lease removes in the end.

use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, Mutex};

use codec::{ApiKey, FieldSpec, FieldType, MessageKind, MessageSpec, StructValue, Value};
use codec::{decode_frame, encode_frame};
use messages::owned::*;

use super::traffic::{Traffic, is_own};
use crate::proxy::{Gate, Proxy};
use base::parallel::locked;
use base::wire::header::{Header, start_of_header};
use brokers::run::Target;
use brokers::run::lease::Lease;
use brokers::transcript::Facts;
use clients::server::model;

/// The APIs whose requests name all that they touch. The program is told that the broker has no others.
pub(super) const APIS: [ApiKey; 32] = [
    AddOffsetsToTxnRequest::KEY,
    AddPartitionsToTxnRequest::KEY,
    AlterConfigsRequest::KEY,
    ApiVersionsRequest::KEY,
    ConsumerGroupDescribeRequest::KEY,
    ConsumerGroupHeartbeatRequest::KEY,
    CreatePartitionsRequest::KEY,
    CreateTopicsRequest::KEY,
    DeleteGroupsRequest::KEY,
    DeleteRecordsRequest::KEY,
    DeleteTopicsRequest::KEY,
    DescribeClusterRequest::KEY,
    DescribeConfigsRequest::KEY,
    DescribeGroupsRequest::KEY,
    EndTxnRequest::KEY,
    FetchRequest::KEY,
    FindCoordinatorRequest::KEY,
    HeartbeatRequest::KEY,
    IncrementalAlterConfigsRequest::KEY,
    InitProducerIdRequest::KEY,
    JoinGroupRequest::KEY,
    LeaveGroupRequest::KEY,
    ListGroupsRequest::KEY,
    ListOffsetsRequest::KEY,
    MetadataRequest::KEY,
    OffsetCommitRequest::KEY,
    OffsetDeleteRequest::KEY,
    OffsetFetchRequest::KEY,
    OffsetForLeaderEpochRequest::KEY,
    ProduceRequest::KEY,
    SyncGroupRequest::KEY,
    TxnOffsetCommitRequest::KEY,
];
/// The `ResourceType` of a topic's configs.
const TOPIC: i64 = 2;
const NO_ID: [u8; 16] = [0; 16];

/// A broker on which the suite may write.
#[derive(Clone, Copy)]
pub(crate) struct Real<'r> {
    pub target: &'r Target,
    pub facts: &'r Facts,
}

/// Why the fence has stopped a request.
#[derive(Clone, Copy, Debug, PartialEq, thiserror::Error)]
pub(super) enum Barred {
    #[error("a request that could touch more than its own topics and groups")]
    Request,
    #[error("a subscription by a pattern, which could match other people's topics")]
    Pattern,
}

pub(super) struct Fence {
    prefix: String,
    traffic: Arc<Mutex<Traffic>>,
    /// The requests that await a response, as the program sent them, by connection and correlation id.
    open: Mutex<HashMap<(usize, i32), Vec<u8>>>,
    /// The ids of the program's own topics.
    ids: Mutex<BTreeSet<[u8; 16]>>,
    pub barred: Mutex<Option<Barred>>,
}

impl<'r> Real<'r> {
    pub fn of(lease: &'r Lease) -> Real<'r> {
        Real { target: lease.target(), facts: lease.broker().facts() }
    }

    pub(super) fn fence_in(&self, traffic: Arc<Mutex<Traffic>>) -> anyhow::Result<(Proxy, Arc<Fence>)> {
        let fence = Arc::new(Fence::new(self.target.scratch_prefix([0; 6]) + "-", traffic));
        let proxy = Proxy::before(self.target, false, Box::new(drop))?;
        proxy.guard(fence.clone());
        Ok((proxy, fence))
    }
}

fn is_name(field: &FieldSpec) -> bool {
    matches!(field.entity_type.as_deref(), Some("topicName" | "groupId" | "transactionalId"))
}

/// The fields of the structs that a field holds.
fn inner<'s>(spec: &'s MessageSpec, kind: &FieldType) -> &'s [FieldSpec] {
    match kind {
        FieldType::Array(element) => inner(spec, element),
        FieldType::Struct(name) => &spec.structs[name].fields,
        _ => &[],
    }
}

/// The elements of an array, or any other value itself.
fn elements(value: &mut Value) -> &mut [Value] {
    match value {
        Value::Array(all) => all,
        one => std::slice::from_mut(one),
    }
}

/// Each field of a struct, with its definition.
fn defined<'v>(
    all: &'v mut StructValue,
    fields: &'v [FieldSpec],
) -> impl Iterator<Item = (&'v FieldSpec, &'v mut Value)> {
    all.fields.iter_mut().filter_map(|(name, value)| Some((fields.iter().find(|one| one.name == *name)?, value)))
}

impl Fence {
    pub fn new(prefix: String, traffic: Arc<Mutex<Traffic>>) -> Fence {
        Fence { prefix, traffic, open: Mutex::default(), ids: Mutex::default(), barred: Mutex::default() }
    }

    /// Decodes a frame, lets `change` have its body, and encodes it again.
    fn changed(
        (header, kind): (Header, MessageKind),
        frame: &[u8],
        change: impl FnOnce(&MessageSpec, &mut StructValue) -> Result<(), Barred>,
    ) -> Result<Vec<u8>, Barred> {
        let protocol = definitions::bundled();
        let spec =
            protocol.api_by_key(header.key, kind).filter(|_| APIS.contains(&header.key)).ok_or(Barred::Request)?;
        let layout = protocol.frame_layout(spec, header.version).or(Err(Barred::Request))?;
        let decoded = decode_frame(&layout, frame).or(Err(Barred::Request))?;
        let Value::Struct(mut body) = decoded.body().value() else { return Err(Barred::Request) };
        change(spec, &mut body)?;
        encode_frame(&layout, &decoded.header().value(), &Value::Struct(body)).or(Err(Barred::Request))
    }

    fn confine(&self, spec: &MessageSpec, fields: &[FieldSpec], all: &mut StructValue) -> Result<(), Barred> {
        // A later release of Kafka may name a resource there.
        all.tags.clear();
        let resource = all.get("ResourceType").cloned();
        let is_topic = resource == Some(Value::Integer(TOPIC));
        if resource.is_some() && !is_topic && spec.api_key != Some(DescribeConfigsRequest::KEY) {
            return Err(Barred::Request);
        }
        for (field, value) in defined(all, fields) {
            let is_named = is_name(field) || ["Key", "CoordinatorKeys"].contains(&&*field.name);
            let is_named = is_named || is_topic && &*field.name == "ResourceName";
            // No topic has the empty name, but a group may.
            let may_be_empty = field.entity_type.as_deref() != Some("topicName");
            for one in elements(value) {
                match one {
                    Value::Struct(one) => self.confine(spec, inner(spec, &field.field_type), one)?,
                    Value::String(name) if is_named && (may_be_empty || !name.is_empty()) => {
                        name.insert_str(0, &self.prefix)
                    }
                    // It is not UTF-8.
                    Value::Bytes(_) if is_named => return Err(Barred::Request),
                    Value::Uuid(id) if *id != NO_ID && !locked(&self.ids).contains(id) => return Err(Barred::Request),
                    Value::String(_) | Value::Bytes(_) if &*field.name == "SubscribedTopicRegex" => {
                        one.is_text("").then_some(()).ok_or(Barred::Pattern)?;
                    }
                    _ => {}
                }
            }
        }
        Ok(())
    }

    /// Whether a struct of a response is about somebody else's resource, or offers an API that the program may not use.
    fn is_hidden(&self, fields: &[FieldSpec], all: &StructValue) -> bool {
        let is_foreign = |name: &str| !name.is_empty() && !name.starts_with(&self.prefix);
        let mut names = fields.iter().filter(|field| is_name(field)).filter_map(|field| all.get(&field.name));
        let is_barred = |key: &Value| APIS.iter().all(|own| *key != Value::Integer(own.0.into()));
        names.any(|name| matches!(name, Value::String(name) if is_foreign(name)))
            || all.get("ApiKey").is_some_and(is_barred)
    }

    fn release(&self, spec: &MessageSpec, fields: &[FieldSpec], all: &mut StructValue) {
        for (field, value) in defined(all, fields) {
            let fields = inner(spec, &field.field_type);
            if let Value::Array(all) = value {
                all.retain(|one| one.as_struct().is_none_or(|one| !self.is_hidden(fields, one)));
            }
            for one in elements(value) {
                match one {
                    Value::Struct(one) => self.release(spec, fields, one),
                    Value::String(text) => *text = text.replace(&self.prefix, ""),
                    Value::Uuid(id) => _ = locked(&self.ids).insert(*id),
                    _ => {}
                }
            }
        }
    }

    fn request(&self, connection: usize, frame: &[u8]) -> Result<Vec<u8>, Barred> {
        let (key, version, correlation_id) = start_of_header(frame).ok_or(Barred::Request)?;
        let header = Header { key, version, correlation_id };
        if let Some(spec) = definitions::bundled().api_by_key(key, MessageKind::Request).filter(|_| !is_own(frame)) {
            let mut traffic = locked(&self.traffic);
            traffic.note_use(spec.api_name(), version);
            let request = header.request_body(frame).ok().and_then(|body| model::decode(key, version, body).ok());
            request.into_iter().for_each(|request| traffic.asked(&*request));
        }
        locked(&self.open).insert((connection, correlation_id), frame.to_vec());
        if key == ApiVersionsRequest::KEY {
            return Ok(frame.to_vec());
        }
        Fence::changed((header, MessageKind::Request), frame, |spec, body| self.confine(spec, &spec.fields, body))
    }

    fn response(&self, connection: usize, frame: &[u8]) -> Option<Vec<u8>> {
        let correlation_id = i32::from_be_bytes(*frame.get(4..)?.first_chunk()?);
        let request = locked(&self.open).remove(&(connection, correlation_id))?;
        let (key, version, _) = start_of_header(&request)?;
        let released =
            Fence::changed((Header { key, version, correlation_id }, MessageKind::Response), frame, |spec, body| {
                self.release(spec, &spec.fields, body);
                Ok(())
            });
        // The refusal of a version of ApiVersions has the form of version 0.
        let released = released.ok().or_else(|| (key == ApiVersionsRequest::KEY).then(|| frame.to_vec()))?;
        if !is_own(&request) {
            locked(&self.traffic).answered(&request, Some(&released));
        }
        Some(released)
    }
}

impl Gate for Fence {
    fn pass(&self, connection: usize, by_client: bool, frame: &[u8]) -> Option<Vec<u8>> {
        match by_client {
            true => self.request(connection, frame).map_err(|why| *locked(&self.barred) = Some(why)).ok(),
            false => self.response(connection, frame),
        }
    }
}
