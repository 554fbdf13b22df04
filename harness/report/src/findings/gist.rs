//! The fields of a request or a response that matter to a reader, with the values that were on the wire.

use codec::{ApiVersion, MessageKind, Value};
use messages::owned::{JoinGroupRequest, Request as _};
use records::{Budget, Codec, OwnedBatch};
use serde_json::Value as Json;
use show::text::counted;

use super::values::{cut, error_names, scratch_name, short, value};
use base::wire::header::start_of_header;

/// Fields that each request has, and that rarely explain a fault.
const PLUMBING: [&str; 15] = [
    "HighWatermark",
    "TimeoutMs",
    "timeoutMs",
    "TransactionTimeoutMs",
    "SessionTimeoutMs",
    "RebalanceTimeoutMs",
    "ReplicaId",
    "MaxBytes",
    "PartitionMaxBytes",
    "MinBytes",
    "MaxNumOffsets",
    "ClientSoftwareName",
    "ClientSoftwareVersion",
    "ProtocolType",
    "ReplicationFactor",
];
/// Fields in which 0, -1 or false says something. Elsewhere it stands for no value.
const TELLING: [&str; 9] = [
    "FetchOffset",
    "Offset",
    "BaseOffset",
    "CommittedOffset",
    "Timestamp",
    "GenerationId",
    "GenerationIdOrMemberEpoch",
    "MemberEpoch",
    "Committed",
];
/// What a later step may depend on, in a response that is right.
const RESULTS: [&str; 10] = [
    "MemberId",
    "Leader",
    "BaseOffset",
    "ProducerId",
    "ProducerEpoch",
    "GenerationId",
    "MemberEpoch",
    "LowWatermark",
    "Offset",
    "CommittedOffset",
];
/// What says who sends a request, and so is told even if it has not changed.
const SENDERS: [&str; 2] = ["member ", "ClientId "];
/// The fields with the id of a member.
const MEMBERS: [&str; 2] = ["MemberId", "Leader"];
/// How many fields of one message are told.
const TOLD: usize = 5;
/// How many characters of a string.
const TEXT: usize = 28;

/// A decoded message: the name and the value of each field without parts, in their order.
#[derive(Clone)]
pub(crate) struct Gist {
    pub api: String,
    pub version: ApiVersion,
    leaves: Vec<(String, Value)>,
}

impl Gist {
    pub fn of_request(frame: &[u8]) -> Option<Gist> {
        let (key, version, _) = start_of_header(frame)?;
        let api = definitions::bundled().api_by_key(key, MessageKind::Request)?.api_name().to_owned();
        // A request may be malformed on purpose, or have a version without a definition.
        Gist::of(&api, MessageKind::Request, version, frame).or(Some(Gist { api, version, leaves: Vec::new() }))
    }

    /// A request that was too large to keep, from a note such as `step 1: Produce version 8: 990123 bytes are omitted`.
    pub fn of_omitted(note: &str) -> Option<Gist> {
        let [_, named, omitted] = Vec::from_iter(note.split(": "))[..] else { return None };
        let (api, version) = named.split_once(" version ")?;
        let size = Value::Integer(omitted.split(' ').next()?.parse().ok()?);
        let leaves = vec![("Bytes".to_owned(), size)];
        Some(Gist { api: api.to_owned(), version: ApiVersion(version.parse().ok()?), leaves })
    }

    pub fn of(api: &str, kind: MessageKind, version: ApiVersion, frame: &[u8]) -> Option<Gist> {
        let protocol = definitions::bundled();
        let layout = protocol.frame_layout(protocol.api(api, kind)?, version).ok()?;
        let mut leaves = Vec::new();
        let decoded = codec::decode_frame(&layout, frame).ok()?;
        add_leaves("", decoded.body().value(), &mut leaves);
        // Some brokers tell new members apart by their client id.
        if kind == MessageKind::Request && is_of_new_member(api, &leaves) {
            let mut header = Vec::new();
            add_leaves("", decoded.header().value(), &mut header);
            leaves.splice(0..0, header.into_iter().filter(|(name, _)| name == "ClientId"));
        }
        Some(Gist { api: api.to_owned(), version, leaves })
    }

    /// Tells a request. Of one that follows another of its API, only what is new matters.
    pub fn as_request(&self, earlier: Option<&Gist>) -> String {
        let before = earlier.map(|earlier| earlier.told(Gist::matters_in_request)).unwrap_or_default();
        let has_changed = |name: &str, value: &Value| {
            let before = Vec::from_iter(earlier.iter().flat_map(|one| &one.leaves).filter(|(other, _)| other == name));
            PLUMBING.contains(&name) && !before.is_empty() && before.iter().all(|(_, other)| other != value)
        };
        let own = self.told(|name, value| Gist::matters_in_request(name, value) || has_changed(name, value));
        let is_new = |part: &&String| !before.contains(part) || SENDERS.iter().any(|sender| part.starts_with(sender));
        let new = Vec::from_iter(own.iter().filter(is_new).take(TOLD).map(String::as_str));
        match earlier {
            Some(_) if is_of_new_member(&self.api, &self.leaves) => [&["a new member"], &new[..]].concat().join(", "),
            Some(earlier) if earlier.leaves == self.leaves => "the same again".to_owned(),
            _ if new.is_empty() => own[..own.len().min(TOLD)].join(", "),
            _ => new.join(", "),
        }
    }

    /// Tells a response that is right: its errors, or else what it gives.
    pub fn as_response(&self) -> String {
        let mut errors = self.numbers_in(|name| name.ends_with("ErrorCode"));
        errors.retain(|code| *code != 0);
        errors.dedup();
        let results =
            self.told(|name, value| RESULTS.contains(&name) && (is_telling(name, value) || !is_nothing(value)));
        match (&errors[..], &results[..]) {
            ([], []) => "ok".to_owned(),
            ([], results) => results.join(", "),
            (errors, _) => Vec::from_iter(errors.iter().take(TOLD).map(|code| error_names(&[*code]))).join(", "),
        }
    }

    /// The first error message of a response, without the random parts of scratch names.
    pub fn error_message(&self) -> Option<String> {
        let message = self.leaves.iter().find_map(|(name, value)| match value {
            Value::String(text) if name.ends_with("ErrorMessage") && text.contains(char::is_alphabetic) => Some(text),
            _ => None,
        })?;
        let word = |word: &str| {
            if word.starts_with("***") {
                word.replacen('*', "…", 1).replace('*', "")
            } else {
                scratch_name(word).to_string()
            }
        };
        Some(message.split_inclusive([' ', '\'', '"']).map(word).collect())
    }

    /// The error of a response that has no other error code.
    pub fn error_of_whole(&self) -> Option<i64> {
        let [code] = self.numbers_in(|name| name.ends_with("ErrorCode"))[..] else { return None };
        (code != 0).then_some(code)
    }

    /// The integers in the fields with such a name, also inside batches.
    pub fn numbers_in(&self, is_meant: impl Fn(&str) -> bool) -> Vec<i64> {
        let of_leaf = |(name, value): &(String, Value)| match value {
            Value::Integer(number) if is_meant(name) => vec![*number],
            Value::Bytes(bytes) if name == "Records" && is_meant("Offset") => {
                batches(bytes).iter().flat_map(|batch| &batch.records).map(|record| record.offset).collect()
            }
            Value::Bytes(bytes) if name == "Records" && is_meant("BaseOffset") => {
                batches(bytes).iter().map(|batch| batch.base_offset).collect()
            }
            _ => Vec::new(),
        };
        self.leaves.iter().flat_map(of_leaf).collect()
    }

    fn matters_in_request(name: &str, value: &Value) -> bool {
        // Nearly each case has one topic and one group of its own.
        let is_usual_name =
            matches!(value, Value::String(text) if ["…topic", "…group-0"].contains(&&*scratch_name(text)));
        match value {
            Value::Integer(0) if name == "Acks" => true,
            Value::Integer(bytes) if name.ends_with("MaxBytes") => *bytes < 1 << 16,
            Value::Integer(wait) if name == "MaxWaitMs" => *wait > 1000,
            Value::Null | Value::Array(_) => ["Topics", "ConfigurationKeys"].contains(&name),
            Value::Uuid(_) => false,
            Value::Bytes(_) => name == "Records",
            _ => is_telling(name, value) || !PLUMBING.contains(&name) && !is_nothing(value) && !is_usual_name,
        }
    }

    /// Each field that matters, once, with all its values.
    fn told(&self, matters: impl Fn(&str, &Value) -> bool) -> Vec<String> {
        let mut fields: Vec<(&str, Vec<String>)> = Vec::new();
        for (name, leaf) in self.leaves.iter().filter(|(name, leaf)| matters(name, leaf)) {
            let text = match leaf {
                Value::Bytes(bytes) => of_batches(&batches(bytes)),
                Value::Integer(number) => number.to_string(),
                Value::String(text) if MEMBERS.contains(&&**name) && text.len() == 1 => text.to_string(),
                Value::String(text) => value(&cut(&scratch_name(text), TEXT).into(), false),
                other => value(&other.to_json(), false),
            };
            match fields.iter_mut().find(|(earlier, _)| earlier == name) {
                Some((_, values)) => values.push(text),
                None => fields.push((name, vec![text])),
            }
        }
        let field = |(name, values): (&str, Vec<String>)| match (name, &values[..]) {
            ("MemberId", [own, all @ ..]) if own.len() == 1 => {
                let others = Vec::from_iter(all.iter().filter(|other| *other != own).map(String::as_str));
                format!("member {own}{}{}", if others.is_empty() { "" } else { " with " }, short(&others.join(" and ")))
            }
            ("Leader", [only]) if only.len() == 1 => format!("leader {only}"),
            ("Records", [only]) => only.clone(),
            ("Records", [first, more @ ..]) => format!("{first}, and {}", counted(more.len(), "more partition")),
            (_, [only]) => format!("{name} {only}"),
            (_, [first, _, _, ..]) if values.iter().all(|one| one == first) => {
                format!("{name} {first} for all {}", values.len())
            }
            _ => format!("{name} {}", short(&values.join(" and "))),
        };
        fields.into_iter().map(field).collect()
    }
}

/// The ids that a broker has given to members, in the order in which they appear. A story calls them A, B and so on.
pub(crate) struct Members(Vec<String>);

impl Members {
    pub fn of(messages: impl Iterator<Item = Gist>) -> Members {
        let mut ids = Vec::new();
        for (name, value) in messages.flat_map(|message| message.leaves) {
            if let Value::String(id) = value
                && name == "MemberId"
                && !id.is_empty()
                && !ids.contains(&id.to_string())
            {
                ids.push(id.to_string());
            }
        }
        Members(ids)
    }

    fn letters(&self) -> impl Iterator<Item = (&String, String)> {
        self.0.iter().zip(('A'..='Z').map(String::from))
    }

    pub fn named(&self, message: &Gist) -> Gist {
        let mut named = message.clone();
        for (_, value) in named.leaves.iter_mut().filter(|(name, _)| MEMBERS.contains(&&**name)) {
            let letter = self.letters().find(|(id, _)| matches!(&value, Value::String(own) if **own == ***id));
            letter.into_iter().for_each(|(_, letter)| *value = Value::String(letter));
        }
        named
    }

    /// Names the members among the values of a text.
    pub fn in_text(&self, text: &str) -> String {
        self.letters()
            .fold(text.to_owned(), |text, (id, letter)| text.replace(&value(&id.as_str().into(), false), &letter))
    }
}

fn add_leaves(name: &str, value: Value, leaves: &mut Vec<(String, Value)>) {
    match value {
        Value::Struct(all) => {
            // "Name" alone would not say of what.
            let parent = name;
            for (name, value) in all.fields {
                add_leaves(if &*name == "Name" && !parent.is_empty() { parent } else { &name }, value, leaves);
            }
        }
        Value::Array(all) if !all.is_empty() => all.into_iter().for_each(|value| add_leaves(name, value, leaves)),
        leaf => leaves.push((name.to_owned(), leaf)),
    }
}

fn is_of_new_member(api: &str, request: &[(String, Value)]) -> bool {
    api == JoinGroupRequest::API && request.iter().any(|(name, value)| name == "MemberId" && is_nothing(value))
}

fn is_telling(name: &str, value: &Value) -> bool {
    TELLING.contains(&name) || name.ends_with("ProducerEpoch") && *value == Value::Integer(0)
}

fn is_nothing(value: &Value) -> bool {
    [Json::Null, false.into(), 0.into(), (-1).into(), "".into()].contains(&value.to_json())
}

fn batches(bytes: &[u8]) -> Vec<OwnedBatch> {
    OwnedBatch::read_all(bytes, &mut Budget::default()).unwrap_or_default()
}

/// `producer 90, sequence 0, 2 records`.
fn of_batches(batches: &[OwnedBatch]) -> String {
    let Some(first) = batches.first() else { return "no readable batch".to_owned() };
    let records = Vec::from_iter(batches.iter().flat_map(|batch| &batch.records));
    let mut parts = Vec::new();
    if first.producer_id >= 0 {
        parts.push(format!("producer {}", first.producer_id));
        parts.push(format!("epoch {}", first.producer_epoch));
        parts.push(format!("sequence {}", first.base_sequence));
    }
    parts.push(counted(records.len(), if first.is_control { "control record" } else { "record" }));
    let headers: usize = records.iter().map(|record| record.headers.len()).sum();
    parts.extend((headers > 0).then(|| counted(headers, "header")));
    parts.extend((first.codec != Codec::None).then(|| format!("{:?}", first.codec).to_lowercase()));
    parts.join(", ")
}
