//! Finds the names of a broker's owner in messages, and replaces them with stand-ins.

use std::ops::Range;

use codec::{ApiKey, ApiVersion, MessageKind, NodeRef, WireType, decode_frame, response_version};

use super::header::start_of_header;
use crate::private::{self, LISTENER, Names, Text};

/// The API and the version of a request, and so of its response.
pub type Api = (ApiKey, ApiVersion);

/// What a field may tell about the owner.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Tells {
    /// It names the thing that its struct is about.
    Subject,
    /// It names a machine or a cluster.
    Place,
    /// It is the owner's if its struct, or one around it, is about a thing of the owner.
    Detail,
    /// A type, a colon and a name.
    Principal,
    /// The name of a config, which may be that of one listener.
    Listener,
    Within(Text),
    Nothing,
}

/// The field with what a member subscribes to, or with the text beside a committed offset.
const METADATA_FIELD: &str = "Metadata";
/// The `ConfigSource` of a value that nobody has set.
const DEFAULT_CONFIG: i64 = 5;

/// Whether a struct is about a node or its loggers, and names that node by its id.
fn is_config_of_node(resource: NodeRef) -> bool {
    let is_id =
        resource.field("ResourceName").and_then(|name| name.text()).is_some_and(|name| name.parse::<i32>().is_ok());
    is_id && matches!(resource.field("ResourceType").and_then(|kind| kind.integer()), Some(4 | 8))
}

/// `parent` is the struct that has the field.
fn tells(field: &str, parent: NodeRef) -> Tells {
    let is_config_or_feature =
        || ["Value", "MinVersion", "MinVersionLevel"].iter().any(|one| parent.field(one).is_some());
    let number = |names: &[&str]| names.iter().find_map(|name| parent.field(name)?.integer());
    match field {
        "Name" if is_config_or_feature() => Tells::Listener,
        "ResourceName" if is_config_of_node(parent) => Tells::Nothing,
        // A default is the product's, but some brokers call each value a default.
        "Value" if number(&["ConfigSource", "Source"]) == Some(DEFAULT_CONFIG) => Tells::Within(Text::Sentence),
        "Name"
        | "Topic"
        | "TopicName"
        | "SubscribedTopicNames"
        | "SourceTopics"
        | "SinkTopic"
        | "RepartitionSinkTopics"
        | "GroupId"
        | "TransactionalId"
        | "ResourceName"
        | "EntityName"
        | "User"
        | "PrincipalName"
        | "TokenRequesterPrincipalName" => Tells::Subject,
        "Host" | "Rack" | "RackId" | "ClusterId" | "LogDir" | "ClientHost" | "ReplicaDirectoryId" => Tells::Place,
        "TopicId"
        | "MemberId"
        | "ClientId"
        | "GroupInstanceId"
        | "InstanceId"
        | "ProcessId"
        | "TokenId"
        | METADATA_FIELD
        | "MemberMetadata"
        | "MemberAssignment"
        | "SubscribedTopicRegex"
        | "Stores" => Tells::Detail,
        "Principal" => Tells::Principal,
        "Value" | "ProtocolType" | "ProtocolData" | "RequestedMetrics" => Tells::Within(Text::Value),
        _ if field.ends_with("ErrorMessage") || field == "StatusDetail" => Tells::Within(Text::Sentence),
        _ => Tells::Nothing,
    }
}

/// A string, an id or bytes other than records.
struct Leaf {
    tells: Tells,
    /// The place of its content in the frame.
    place: Range<usize>,
    is_id: bool,
}

/// The leaves of a struct, and the structs within it.
#[derive(Default)]
struct Part {
    leaves: Vec<Leaf>,
    parts: Vec<Part>,
}

impl Part {
    /// Returns `None` for a frame that does not decode. Otherwise also returns where its message ends.
    fn of_frame(kind: MessageKind, (key, version): Api, frame: &[u8]) -> Option<(Part, usize)> {
        let protocol = definitions::bundled();
        let spec = protocol.api_by_key(key, kind)?;
        let body = frame.get(8..).unwrap_or_default();
        let version = if kind == MessageKind::Response { response_version(spec, version, body) } else { version };
        let layout = protocol.frame_layout(spec, version).ok()?;
        let decoded = decode_frame(&layout, frame).ok()?;
        Some((Part::of(decoded.body().root()), decoded.end))
    }

    fn of(structure: NodeRef) -> Part {
        let mut part = Part::default();
        structure.children().for_each(|child| part.add(child, structure));
        part
    }

    fn add(&mut self, node: NodeRef, parent: NodeRef) {
        let (end, id) = (node.node().end as usize, node.uuid());
        let has_records = matches!(node.wire(), Some(WireType::Bytes { records: true, .. }));
        let content = node.octets().or(node.unknown_tag().map(|(_, bytes)| bytes)).filter(|_| !has_records);
        if let Some(length) = content.map(<[u8]>::len).or(id.map(|id| id.len())) {
            let tells = node.layout_field().map_or(Tells::Nothing, |field| tells(&field.name, parent));
            self.leaves.push(Leaf { tells, place: end - length..end, is_id: id.is_some() });
        } else if node.structure().is_some() {
            self.parts.push(Part::of(node));
        } else {
            node.children().for_each(|element| self.add(element, parent));
        }
    }

    fn each_leaf(&self, visit: &mut impl FnMut(&Leaf)) {
        self.leaves.iter().for_each(&mut *visit);
        self.parts.iter().for_each(|part| part.each_leaf(visit));
    }

    fn hear(&self, frame: &[u8], names: &mut Names, mut is_owners: bool) {
        for leaf in self.leaves.iter().filter(|leaf| leaf.tells == Tells::Subject) {
            is_owners |= names.hear(&frame[leaf.place.clone()]);
        }
        for leaf in &self.leaves {
            let content = &frame[leaf.place.clone()];
            match (leaf.tells, content.try_into().ok().filter(|_| leaf.is_id)) {
                (Tells::Subject | Tells::Nothing, _) => {}
                (Tells::Detail, _) if !is_owners => {}
                (_, Some(id)) => names.learn_id(id),
                (Tells::Place | Tells::Detail, _) => _ = names.hear(content),
                (Tells::Principal, _) => {
                    names.hear(content.splitn(2, |byte| *byte == b':').last().unwrap_or(content));
                }
                (Tells::Listener, _) => {
                    let listener = content.strip_prefix(LISTENER.as_bytes()).unwrap_or_default();
                    names.hear_text(listener.split(|byte| *byte == b'.').next().unwrap_or_default(), Text::Value);
                }
                (Tells::Within(kind), _) => names.hear_text(content, kind),
            }
        }
        self.parts.iter().for_each(|part| part.hear(frame, names, is_owners));
    }
}

/// The API in the header of a request.
pub fn api_of(request: &[u8]) -> Option<Api> {
    start_of_header(request).map(|(key, version, _)| (key, version))
}

/// Learns from a request and its response, if the broker is the user's.
pub fn hear_exchange(request: &[u8], response: &[u8]) {
    if let Some(api) = api_of(request) {
        hear(MessageKind::Request, api, request);
        hear(MessageKind::Response, api, response);
    }
}

/// Learns from one message, if the broker is the user's.
pub fn hear(kind: MessageKind, api: Api, frame: &[u8]) {
    if let Some((part, _)) = private::has_users_broker().then(|| Part::of_frame(kind, api, frame)).flatten() {
        let names = &mut private::names();
        match kind {
            MessageKind::Response => part.hear(frame, names, false),
            _ => part.each_leaf(&mut |leaf| names.note_sent(&frame[leaf.place.clone()])),
        }
    }
}

/// Replaces the names in a frame. If it decodes, its numbers and records stay as they are.
pub fn hide(kind: MessageKind, api: Option<Api>, frame: &mut [u8]) {
    let (part, end) = api.and_then(|api| Part::of_frame(kind, api, frame)).unwrap_or_default();
    let names = &mut private::names();
    part.each_leaf(&mut |leaf| match leaf.tells {
        // The random bytes of an id may look like a short name with its length.
        _ if leaf.is_id => _ = names.in_whole(&mut frame[leaf.place.clone()]),
        Tells::Listener | Tells::Within(_) | Tells::Nothing => names.in_bytes(&mut frame[leaf.place.clone()]),
        _ => names.in_name(&mut frame[leaf.place.clone()]),
    });
    names.in_bytes(&mut frame[end..]);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_short_name_is_replaced_as_a_name_and_not_within_an_id() {
        // DeleteTopics version 6, for the topic `~` with an id that has the bytes of that name.
        let frame = |name: u8| {
            [&[0, 0, 0, 36, 0, 20, 0, 6, 0, 0, 0, 1, 255, 255, 0, 2, 2, name][..], &[2, b'~'].repeat(8), &[0; 6]]
                .concat()
        };
        let mut shown = frame(b'~');
        private::names().learn(b"~");
        hide(MessageKind::Request, api_of(&frame(b'~')), &mut shown);
        assert_eq!(shown, frame(b'B'));
    }
}
