#![no_main]
//! Any bytes as any message. Decoding stays within its memory bound, and gives what an independent judge expects. The target
//! `laws` checks the encoder too.

use codec::properties::decode_is_bounded;
use codec::{Anomalies, Layout, NodeKind, NodeRef, Tree, View};
use kafka_conform_fuzz::{MESSAGES, judge, mutator};
use libfuzzer_sys::Corpus;

/// Longer inputs are checked but not kept, because their mutations would take most of the time.
const LONGEST_KEPT: usize = 1_024;

libfuzzer_sys::fuzz_mutator!(|data: &mut [u8], size: usize, max_size: usize, seed: u32| {
    mutator::mutate(data, size, max_size, seed)
});

libfuzzer_sys::fuzz_target!(|data: &[u8]| -> Corpus {
    let Some((layout, bytes)) = MESSAGES.named(data) else { return Corpus::Reject };
    let mut tree = Tree::new();
    agrees_with_the_judge(layout, data, data.len() - bytes.len(), &mut tree);

    let counts = (tree.nodes().len(), tree.anomaly_count());
    let _ = decode_is_bounded(layout, bytes, &mut tree);
    assert_eq!((tree.nodes().len(), tree.anomaly_count()), counts, "{layout}: nodes and anomalies of a reused tree");
    if data.len() <= LONGEST_KEPT { Corpus::Keep } else { Corpus::Reject }
});

/// In a failure, the decoder's result is on the left.
fn agrees_with_the_judge(layout: &Layout, input: &[u8], start: usize, tree: &mut Tree) {
    let expected = judge::decode(layout.spec(), layout.version(), input, start);
    let end = expected.as_ref().map(|message| &message.end);
    let mut validated = Anomalies::new();
    assert_eq!(codec::decode_into(layout, input, start, tree).as_ref(), end, "{layout}: the end or the error");
    assert_eq!(codec::validate(layout, input, start, &mut validated).as_ref(), end, "{layout}: validate");
    assert_eq!(codec::count_nodes(layout, input, start), tree.nodes().len(), "{layout}: count_nodes");
    let Ok(expected) = expected else { return };

    let count = expected.anomalies.len();
    let anomalies = (&expected.anomalies[..count.min(Anomalies::KEPT)], count);
    assert_eq!((tree.anomalies(), tree.anomaly_count()), anomalies, "{layout}: the anomalies");
    assert_eq!((validated.kept(), validated.count()), anomalies, "{layout}: the anomalies of validate");
    let spans: Vec<_> = tree.nodes().iter().map(|node| node.start as usize..node.end as usize).collect();
    assert_eq!(spans, expected.spans, "{layout}: the bytes of each node");
    let view = View::new(layout, input, tree);
    assert_eq!(view.value(), expected.value, "{layout}: the value");
    assert!(marks_elements(view.root(), false), "{layout}: exactly the children of arrays are elements");
}

fn marks_elements(parent: NodeRef, is_in_array: bool) -> bool {
    let node = parent.node();
    node.element == is_in_array && parent.children().all(|child| marks_elements(child, node.kind == NodeKind::Array))
}
