//! The owned structs accept, read and write what the interpreter does.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use codec::wire::Reader;
use codec::{AbsentFields, AnomalyKind, ApiVersion, ErrorCode, Layout, MessageSpec, Tree, Value, View};
use codec::{decode_prefix_into, encode, hex, properties};
use messages::owned::{self, Message};
use std::sync::Arc;

mod odd {
    use messages::owned::*;
    include!(concat!(env!("OUT_DIR"), "/owned_tests.rs"));
}

fn layouts(spec: &Arc<MessageSpec>) -> Vec<Layout> {
    spec.valid_versions.iter().map(|version| Layout::new(spec, version).unwrap()).collect()
}

/// Decodes with both, and compares the length and what each encodes again. Returns whether the bytes are valid.
fn agree<M: Message>(layout: &Layout, bytes: &[u8]) -> bool {
    let (mut tree, mut reader) = (Tree::new(), Reader::new(bytes));
    let (end, message) =
        (decode_prefix_into(layout, bytes, 0, &mut tree), M::decode_from(layout.version(), &mut reader));
    let place = format!("{layout}: {}", hex(bytes));
    assert_eq!(end.as_ref().ok().copied(), message.is_ok().then(|| reader.position()), "{place}: {end:?}");
    let Ok(message) = message else { return false };
    if !tree.anomalies().iter().any(|anomaly| anomaly.kind == AnomalyKind::NotUtf8) {
        let mut value = View::new(layout, bytes, &tree).value();
        properties::clear_unknown_tags(&mut value);
        assert_eq!(hex(&message.encode(layout.version()).unwrap()), hex(&encode(layout, &value).unwrap()), "{place}");
    }
    true
}

fn check<M: Message>(spec: &Arc<MessageSpec>) -> usize {
    let mut rejected = 0;
    for layout in &layouts(spec) {
        let default = encode(layout, &layout.default_value()).map_err(|error| error.kind);
        assert_eq!(M::default().encode(layout.version()), default, "{layout}");
        for seed in 0..8 {
            let bytes = encode(layout, &properties::seeded_value(layout, seed)).unwrap();
            assert!(agree::<M>(layout, &bytes));
            let mut choose = properties::choices(seed);
            for _ in 0..if bytes.is_empty() || bytes.len() > 2_000 { 0 } else { 6 } {
                let (mut changed, at) = (bytes.clone(), choose(bytes.len() as u64) as usize);
                changed[at] = [0, 1, 2, 0x7f, 0x80, 0xfe, 0xff][choose(7) as usize];
                rejected += usize::from(!agree::<M>(layout, &changed));
                assert!(!agree::<M>(layout, &bytes[..at]));
            }
        }
    }
    rejected
}

#[test]
fn valid_changed_and_cut_bytes_are_read_as_the_interpreter_reads_them() {
    macro_rules! all {
        ($($message:ident),*) => {
            0 $(+ check::<owned::$message>(definitions::bundled().message(stringify!($message)).unwrap()))*
        };
    }
    assert!(messages::for_each_owned_message!(all) > 1_000);
    let odd = MessageSpec::parse(include_str!("definitions/Odd.json")).unwrap();
    assert!(check::<odd::Odd>(&Arc::new(odd)) > 0);
}

#[test]
fn a_field_that_the_version_lacks_is_dropped() {
    let request = owned::FindCoordinatorRequest { key: "a".into(), key_type: 1, coordinator_keys: vec!["b".into()] };
    let json = serde_json::json!({ "Key": "a", "KeyType": 1, "CoordinatorKeys": ["b"] });
    for layout in &layouts(definitions::bundled().message("FindCoordinatorRequest").unwrap()) {
        let value = Value::from_json(layout, &json, AbsentFields::Drop).unwrap();
        assert_eq!(request.encode(layout.version()).unwrap(), encode(layout, &value).unwrap(), "{layout}");
    }
    assert!(request.encode(ApiVersion(99)).is_err());
}

#[test]
fn the_error_of_a_message_comes_before_those_of_its_parts() {
    use owned::metadata_response::MetadataResponseTopic;
    let topic = MetadataResponseTopic { error_code: ErrorCode::INVALID_TOPIC_EXCEPTION, ..Default::default() };
    let error_code = ErrorCode::REBOOTSTRAP_REQUIRED;
    let (mut response, mut codes) =
        (owned::MetadataResponse { topics: vec![topic], error_code, ..Default::default() }, vec![]);
    response.each_error_code(&mut |code| codes.push(code.0));
    assert_eq!(codes, [129, 17]);
}
