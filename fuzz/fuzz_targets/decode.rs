#![no_main]
//! Any bytes as any message. Decoding stays within its memory bound, and its anomalies are true. The target `laws` checks the
//! laws that take longer.

use codec::properties::decode_is_bounded;
use codec::{AnomalyKind, NodeRef, Tree, View, WireType};
use kafka_conform_fuzz::{MESSAGES, mutator};

libfuzzer_sys::fuzz_mutator!(|data: &mut [u8], size: usize, max_size: usize, seed: u32| {
    mutator::mutate(data, size, max_size, seed)
});

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    let Some((layout, bytes)) = MESSAGES.named(data) else { return };
    let mut tree = Tree::new();
    if decode_is_bounded(layout, bytes, &mut tree).is_ok() && tree.anomaly_count() <= Tree::ANOMALIES_KEPT {
        anomalies_are_true(View::new(layout, bytes, &tree));
    }
});

/// Checks the anomalies against the encoder, and against the standard library's UTF-8.
fn anomalies_are_true(view: View) {
    use AnomalyKind::{NotUtf8, StringLong, TagReserved};
    let layout = view.layout();
    let kinds = || view.tree().anomalies().iter().map(|anomaly| anomaly.kind);

    let encoded = codec::encode(layout, &view.value()).expect("a decoded value can be encoded");
    let is_canonical = kinds().all(|kind| matches!(kind, NotUtf8 | StringLong | TagReserved));
    assert_eq!(encoded == view.bytes(), is_canonical, "{layout}: only an anomaly changes bytes in a round trip");

    let reported = kinds().filter(|kind| *kind == NotUtf8).count();
    assert_eq!(reported, count_invalid_strings(view.root()), "{layout}: strings that are not UTF-8");
}

fn count_invalid_strings(node: NodeRef) -> usize {
    match (node.wire(), node.octets()) {
        (Some(WireType::String { .. }), Some(text)) => str::from_utf8(text).is_err().into(),
        _ => node.children().map(count_invalid_strings).sum(),
    }
}
