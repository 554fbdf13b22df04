//! Opens the subscriptions and assignments of consumers, which are opaque bytes to the codec.

use std::sync::{Arc, LazyLock};

use codec::{AbsentFields, ApiVersion, Layout, NodeRef, Protocol, Tree, Value, View, decode_into, encode};
use serde_json::Value as Json;

static DEFINITIONS: LazyLock<Protocol> =
    LazyLock::new(|| Protocol::lazy([include_str!("subscription.json"), include_str!("assignment.json")]));
/// The newest version of both.
pub(super) const NEWEST: i16 = 3;
/// Larger fields stay closed, because their values take many times as much memory.
const LARGEST: usize = 1 << 20;

/// The content of a field.
pub(super) struct Opened<'a> {
    /// `subscription` or `assignment`.
    pub(super) name: &'a str,
    layout: Arc<Layout>,
    bytes: &'a [u8],
    tree: Tree,
}

impl Opened<'_> {
    pub(super) fn view(&self) -> View<'_> {
        View::new(&self.layout, self.bytes, &self.tree)
    }
}

/// Decodes a field of bytes, if it is a subscription or an assignment. Some messages do not name their protocol type,
/// so the bytes must fit exactly.
pub(super) fn open<'a>(view: View<'a>, node: NodeRef<'a>) -> Option<Opened<'a>> {
    let name = match (view.layout().spec().api_name(), &*node.layout_field()?.name) {
        ("JoinGroup", "Metadata") | ("DescribeGroups", "MemberMetadata") => "subscription",
        ("SyncGroup", "Assignment") | ("DescribeGroups", "MemberAssignment") => "assignment",
        ("GroupMetadataValue", "Subscription") | ("ConsumerGroupMemberMetadataValue", "Metadata") => "subscription",
        ("GroupMetadataValue", "Assignment") => "assignment",
        _ => return None,
    };
    let protocol_type = view.get("ProtocolType").and_then(|node| node.text());
    let content = node.octets().filter(|_| protocol_type.is_none_or(|of| of == "consumer"))?;
    let end = node.node().end as usize;
    decoded(name, view.bytes().get(..end)?, end - content.len())
}

/// Decodes the bytes from `start` on: a version, and then the fields.
fn decoded<'a>(name: &'a str, bytes: &'a [u8], start: usize) -> Option<Opened<'a>> {
    let content = bytes.get(start..).filter(|content| content.len() <= LARGEST)?;
    let (layout, mut tree) = (layout(name, i16::from_be_bytes(*content.first_chunk()?))?, Tree::new());
    decode_into(&layout, bytes, start + 2, &mut tree).ok()?;
    (tree.anomaly_count() == 0).then_some(Opened { name, layout, bytes, tree })
}

pub(super) fn layout(name: &str, version: i16) -> Option<Arc<Layout>> {
    let definition = match name {
        "subscription" => "ConsumerProtocolSubscription",
        "assignment" => "ConsumerProtocolAssignment",
        _ => return None,
    };
    DEFINITIONS.layout(definition, ApiVersion(version)).ok()
}

/// Decodes a `subscription` or an `assignment`. Its first key is `Version`.
pub fn to_json(name: &str, bytes: &[u8]) -> Option<Json> {
    let opened = decoded(name, bytes, 0)?;
    let Json::Object(fields) = opened.view().value().to_json() else { return None };
    Some(std::iter::once(("Version".to_owned(), opened.layout.version().0.into())).chain(fields).collect())
}

/// Encodes what [`to_json`] returns.
pub fn from_json(name: &str, json: &Json) -> Result<Vec<u8>, String> {
    let mut fields = json.as_object().cloned().unwrap_or_default();
    let version = fields.remove("Version").and_then(|version| version.as_i64()?.try_into().ok());
    let layout =
        version.and_then(|version| layout(name, version)).ok_or(format!("`{name}` needs a Version from 0 to 3"))?;
    let bytes = Value::from_json(&layout, &fields.into(), AbsentFields::Keep).and_then(|value| encode(&layout, &value));
    Ok([&layout.version().0.to_be_bytes()[..], &bytes.map_err(|error| format!("{name}: {error}"))?].concat())
}
