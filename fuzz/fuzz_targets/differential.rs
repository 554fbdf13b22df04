#![no_main]
//! Compares our codec with the crate kafka-protocol. If we find the bytes canonical, it must accept them, decode the
//! same value and encode the same bytes. The input format is that of `decode`.
//!
//! The target skips bytes that our codec rejects or accepts with an anomaly, because kafka-protocol aborts if a count
//! exceeds the input. `adapters/kafka-protocol/adapter.toml` lists that deviation with its proof.

use bytes::{Bytes, BytesMut};
use codec::{AbsentFields, Value, View};
use kafka_conform_fuzz::MESSAGES;
use kafka_protocol_adapter::adapter::MessageType;

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    let Some((layout, bytes)) = MESSAGES.named(data) else { return };
    let version = layout.version().0;
    let kind = MessageType::named(&layout.spec().name);
    let Some(kind) = kind.filter(|kind| kind.versions.contains(&version)) else { return };
    let Ok(decoded) = codec::decode(layout, bytes) else { return };
    if decoded.tree.anomaly_count() > 0 {
        return;
    }
    let theirs = match (kind.read)(&mut Bytes::copy_from_slice(bytes), version) {
        Ok(theirs) => theirs,
        // A decoder may reject a tag that only other versions declare: see the rule `tag-of-other-version`.
        Err(error) if has_refused_tag(decoded.view(), &format!("{error:#}")) => return,
        Err(error) => panic!("{layout}: kafka-protocol rejects canonical bytes: {error:#}"),
    };
    let ours = decoded.view().value().to_json();
    let json = theirs.show();
    let read = Value::from_json(layout, &json, AbsentFields::Drop)
        .unwrap_or_else(|error| panic!("{layout}: kafka-protocol's value is invalid in this version: {error}: {json}"));
    assert_eq!(read.to_json(), ours, "{layout}: kafka-protocol reads another value");
    let mut again = BytesMut::new();
    match theirs.write(&mut again, version) {
        Ok(()) => assert_eq!(codec::hex(&again), codec::hex(bytes), "{layout}: kafka-protocol writes other bytes"),
        Err(error) => panic!("{layout}: kafka-protocol does not write what it read: {error:#}"),
    }
});

/// Whether the error is about a tag that the message has, and that is unknown to us too in this version.
fn has_refused_tag(view: View<'_>, error: &str) -> bool {
    let mut is_found = false;
    view.walk(&mut |_, _, node| {
        is_found |=
            node.unknown_tag().is_some_and(|(tag, _)| error.contains(&format!("Tag {tag} is not valid for version")));
    });
    is_found
}
