//! What the messages of a program tell about it.

use std::any::Any;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::time::Instant;

use codec::{ApiVersion, ErrorCode, MessageKind};
use messages::owned::*;
use records::{Budget, OwnedBatch};
use serde_json::Value as Json;
use show::text::counted;

use super::form::Ids;
use base::api;
use base::rows::Operation;
use base::wire::header::{CLIENT_ID, Header, start_of_header};
use clients::server::model::AnyRequest;

/// A program that retries without a pause must not fill the memory.
const MOST_EXCHANGES: usize = 50_000;
/// Each member meets these on the way into its group.
const OF_REBALANCES: [ErrorCode; 5] = [
    ErrorCode::MEMBER_ID_REQUIRED,
    ErrorCode::REBALANCE_IN_PROGRESS,
    ErrorCode::ILLEGAL_GENERATION,
    ErrorCode::UNKNOWN_MEMBER_ID,
    ErrorCode::STALE_MEMBER_EPOCH,
];

/// A topic and one of its partitions.
pub(super) type Place = (String, i32);

/// A part of an exchange, or something that has happened to the program.
#[derive(Debug)]
pub(super) struct Seen {
    pub told: Operation,
    pub about: About,
}

#[derive(Debug, PartialEq)]
pub(super) enum About {
    Read(Place, RangeInclusive<i64>),
    /// The outputs of these inputs.
    Write(BTreeSet<usize>),
    Commit(Place, i64),
    Event,
}

/// The last request of an API that got one error.
#[derive(Debug)]
pub(super) struct Refusal {
    pub version: ApiVersion,
    pub size: usize,
    pub request: Json,
    pub response: Json,
}

#[derive(Debug)]
pub(super) struct Traffic {
    ids: Ids,
    started: Instant,
    /// Each API and version, in the order of their first use.
    pub used: Vec<(&'static str, ApiVersion)>,
    /// The offset of the last Fetch.
    pub positions: BTreeMap<Place, i64>,
    pub groups: BTreeSet<String>,
    /// The topics that it has tried to write to.
    pub written: BTreeSet<String>,
    /// By API and code. An error that passes is gone once its API succeeds.
    pub refusals: BTreeMap<(&'static str, i16), Refusal>,
    pub seen: Vec<Seen>,
    names: BTreeMap<[u8; 16], String>,
}

/// Whether the suite's own client has sent a request.
pub(super) fn is_own(request: &[u8]) -> bool {
    let client = request.get(12..).and_then(|rest| rest.strip_prefix(&(CLIENT_ID.len() as u16).to_be_bytes()));
    client.is_some_and(|client| client.starts_with(CLIENT_ID.as_bytes()))
}

/// The bodies of a request and of its response.
struct Bodies<'b> {
    header: Header,
    request: &'b [u8],
    response: Option<&'b [u8]>,
}

impl Bodies<'_> {
    fn of<R: Request>(&self) -> Option<(R, Option<R::Response>)> {
        let version = (self.header.key == R::KEY).then_some(self.header.version)?;
        let response = self.response.and_then(|body| R::Response::decode(version, body).ok());
        Some((R::decode(version, self.request).ok()?, response))
    }

    fn json(&self, kind: MessageKind) -> Option<Json> {
        let protocol = definitions::bundled();
        let layout = protocol.layout(&protocol.api_by_key(self.header.key, kind)?.name, self.header.version).ok()?;
        let body = if kind == MessageKind::Request { self.request } else { self.response? };
        Some(codec::decode(&layout, body).ok()?.view().value().to_json())
    }
}

pub(super) fn name_of(code: ErrorCode) -> String {
    match code.name() {
        _ if code == ErrorCode::NONE => "no error".to_owned(),
        Some(name) => name.to_owned(),
        None => format!("error {}", code.0),
    }
}

fn result_of(code: Option<ErrorCode>) -> String {
    code.map_or_else(|| "no response".to_owned(), name_of)
}

fn batches(bytes: &Option<Vec<u8>>) -> Vec<OwnedBatch> {
    OwnedBatch::read_all(bytes.as_deref().unwrap_or_default(), &mut Budget::default()).unwrap_or_default()
}

impl Traffic {
    pub fn new(ids: Ids) -> Traffic {
        let (used, positions, groups, written, refusals, seen, names) = Default::default();
        Traffic { ids, started: Instant::now(), used, positions, groups, written, refusals, seen, names }
    }

    pub fn has_used(&self, api: &str) -> bool {
        self.used.iter().any(|(own, _)| *own == api)
    }

    /// Whether it reads a topic that it writes. A record may wait there while later ones come out.
    pub fn has_stages(&self) -> bool {
        self.positions.keys().any(|(topic, _)| self.written.contains(topic))
    }

    pub fn note_use(&mut self, api: &'static str, version: ApiVersion) {
        if !self.used.contains(&(api, version)) {
            self.used.push((api, version));
        }
    }

    pub fn note_event(&mut self, what: &str) {
        self.note("", what.to_owned(), String::new(), About::Event);
    }

    fn note(&mut self, api: &str, what: String, result: String, about: About) {
        if self.seen.len() < MOST_EXCHANGES || about == About::Event {
            let (at_us, process) = (self.started.elapsed().as_micros() as u64, api.to_owned());
            let told = Operation { at_us, process, node: None, what, result, bytes: String::new() };
            self.seen.push(Seen { told, about });
        }
    }

    /// Newer versions name a topic only by its id.
    fn place(&self, name: &str, id: [u8; 16], partition: i32) -> Place {
        (self.names.get(&id).filter(|_| name.is_empty()).map_or(name, String::as_str).to_owned(), partition)
    }

    /// Hears a request when it arrives, because its response may take seconds.
    pub fn asked(&mut self, request: &dyn AnyRequest) {
        let request: &dyn Any = request;
        if let Some(FetchRequest { topics, .. }) = request.downcast_ref() {
            for (topic, one) in topics.iter().flat_map(|topic| topic.partitions.iter().map(move |one| (topic, one))) {
                self.positions.insert(self.place(&topic.topic, topic.topic_id, one.partition), one.fetch_offset);
            }
        } else if let Some(ProduceRequest { topic_data, .. }) = request.downcast_ref() {
            let names = Vec::from_iter(topic_data.iter().map(|topic| self.place(&topic.name, topic.topic_id, 0).0));
            self.written.extend(names);
        } else if let Some(OffsetFetchRequest { group_id, groups, .. }) = request.downcast_ref() {
            let ids = groups.iter().map(|group| &group.group_id).chain([group_id]);
            self.groups.extend(ids.filter(|id| !id.is_empty()).cloned());
        } else if let Some(JoinGroupRequest { group_id, .. }) = request.downcast_ref() {
            self.groups.insert(group_id.clone());
        }
        self.positions.retain(|(topic, _), _| !topic.is_empty());
        self.written.remove("");
    }

    /// Hears the frames of a request and of its response, if it gets one.
    pub fn answered(&mut self, request: &[u8], response: Option<&[u8]>) -> Option<()> {
        let (key, version, correlation_id) = start_of_header(request)?;
        let api = definitions::bundled().api_by_key(key, MessageKind::Request)?.api_name();
        self.note_use(api, version);
        let header = Header { key, version, correlation_id };
        let response = response.and_then(|frame| Some(header.response_body(frame).ok()?.1));
        let bodies = Bodies { header, request: header.request_body(request).ok()?, response };
        let code = self.hear_errors(api, &bodies);
        if let Some((_, Some(listed))) = bodies.of::<MetadataRequest>() {
            self.names.extend(listed.topics.into_iter().filter_map(|topic| Some((topic.topic_id, topic.name?))));
        } else if let Some((_, Some(fetched))) = bodies.of::<FetchRequest>() {
            self.hear_reads(&fetched);
        } else if let Some((request, response)) = bodies.of::<ProduceRequest>() {
            let results = Vec::from_iter(response.into_iter().flat_map(|all| all.responses));
            self.hear_writes(&request, |name, id, index| {
                let topic = results.iter().find(|topic| topic.name == name && topic.topic_id == id);
                let own = topic.and_then(|topic| topic.partition_responses.iter().find(|one| one.index == index));
                result_of(own.map(|own| own.error_code))
            });
        } else if let Some((OffsetCommitRequest { topics, .. }, _)) = bodies.of() {
            for (topic, one) in topics.iter().flat_map(|topic| topic.partitions.iter().map(move |one| (topic, one))) {
                self.hear_commit(
                    api,
                    self.place(&topic.name, topic.topic_id, one.partition_index),
                    one.committed_offset,
                    code,
                );
            }
        } else if let Some((TxnOffsetCommitRequest { topics, .. }, _)) = bodies.of() {
            for (topic, one) in topics.iter().flat_map(|topic| topic.partitions.iter().map(move |one| (topic, one))) {
                self.hear_commit(
                    api,
                    self.place(&topic.name, topic.topic_id, one.partition_index),
                    one.committed_offset,
                    code,
                );
            }
        }
        Some(())
    }

    /// Returns the first error of the response, or `NONE`.
    fn hear_errors(&mut self, api: &'static str, bodies: &Bodies) -> Option<ErrorCode> {
        let response = bodies.json(MessageKind::Response)?;
        let error = api::codes(api, (&response).into()).find(|code| *code != 0);
        let code = ErrorCode(error.and_then(|code| code.try_into().ok()).unwrap_or_default());
        if code == ErrorCode::NONE {
            self.refusals.retain(|(own, code), _| *own != api || !ErrorCode(*code).is_retriable());
        } else if !OF_REBALANCES.contains(&code) {
            let (version, size, request) =
                (bodies.header.version, bodies.request.len(), bodies.json(MessageKind::Request)?);
            self.refusals.insert((api, code.0), Refusal { version, size, request, response });
        }
        Some(code)
    }

    fn hear_reads(&mut self, response: &FetchResponse) {
        for (topic, one) in
            response.responses.iter().flat_map(|topic| topic.partitions.iter().map(move |one| (topic, one)))
        {
            let batches = batches(&one.records);
            let records =
                Vec::from_iter(batches.iter().filter(|batch| !batch.is_control).flat_map(|batch| &batch.records));
            let (Some(first), Some(last)) = (records.first(), records.last()) else { continue };
            let place = self.place(&topic.topic, topic.topic_id, one.partition_index);
            let what = format!("{}/{}, offsets {} to {}", place.0, place.1, first.offset, last.offset);
            self.note(
                FetchRequest::API,
                what,
                counted(records.len(), "record"),
                About::Read(place, first.offset..=last.offset),
            );
        }
    }

    /// `result` gets the name and the id of a topic, and a partition.
    pub fn hear_writes(&mut self, request: &ProduceRequest, result: impl Fn(&str, [u8; 16], i32) -> String) {
        for (topic, one) in
            request.topic_data.iter().flat_map(|topic| topic.partition_data.iter().map(move |one| (topic, one)))
        {
            let records = Vec::from_iter(batches(&one.records).into_iter().flat_map(|batch| batch.records));
            let (name, index) = self.place(&topic.name, topic.topic_id, one.index);
            let about = About::Write(records.iter().flat_map(|record| self.ids.in_record(record)).collect());
            let what = format!("{name}/{index}, {}", counted(records.len(), "record"));
            self.note(ProduceRequest::API, what, result(&topic.name, topic.topic_id, index), about);
        }
    }

    fn hear_commit(&mut self, api: &str, place: Place, offset: i64, code: Option<ErrorCode>) {
        let what = format!("{}/{}, offset {offset}", place.0, place.1);
        // A refused commit moves nothing.
        let moved_to = if code.is_none_or(|code| code == ErrorCode::NONE) { offset } else { -1 };
        self.note(api, what, result_of(code), About::Commit(place, moved_to));
    }
}
