//! The decoders of the borrowed structs accept and return what the interpreter does.
//!
//! This is a module of `messages.rs`, so that the serde code of each message is compiled only once.

use super::odd;
use codec::{AnomalyKind, ApiVersion, DecodeErrorKind, Layout, Tree, View};
use codec::{decode_prefix_into, deserialize, encode, hex, properties};
use messages::{Decode, DeleteTopicsRequest, Message, Undecodable};
use std::fmt::Debug;

/// Decodes with both, and compares the length and the value. Returns whether the bytes were accepted.
fn agree<'a, M>(layout: &'a Layout, bytes: &'a [u8], tree: &'a mut Tree) -> bool
where
    M: Decode<'a> + serde::Deserialize<'a> + PartialEq + Debug,
{
    let end = decode_prefix_into(layout, bytes, 0, tree).ok();
    let is_utf8 = !tree.anomalies().iter().any(|anomaly| anomaly.kind == AnomalyKind::NotUtf8);
    let compiled = M::decode_prefix(layout.version(), bytes);
    let compiled_end = compiled.as_ref().ok().map(|(_, rest)| bytes.len() - rest.len());
    assert_eq!(compiled_end, end.filter(|_| is_utf8), "{layout}: {}: {compiled:?}", hex(bytes));
    let Ok((compiled, _)) = compiled else { return false };
    let interpreted: M = deserialize(View::new(layout, bytes, tree)).unwrap();
    // NaN does not equal itself.
    if compiled != interpreted {
        assert_eq!(format!("{compiled:?}"), format!("{interpreted:?}"), "{layout}: {}", hex(bytes));
    }
    true
}

/// Tries valid, changed and cut bytes at each version. Returns how many changed ones were rejected and accepted.
fn check<M: Message>(seeds: u64, agree: fn(&Layout, &[u8], &mut Tree) -> bool) -> [usize; 2] {
    let replacements: [&[u8]; 11] = [
        &[0],
        &[1],
        &[2],
        &[0x7f],
        &[0x80],
        &[0xfe],
        &[0xff],
        &[0x80, 0],
        &[0x81, 0x80, 0],
        &[0x80, 0x80, 0x80, 0x80, 0x10],
        // A tag section in which a tag is repeated.
        &[2, 1, 2, 2, b'a', 1, 2, 2, b'b'],
    ];
    let (mut tree, mut counts) = (Tree::new(), [0; 2]);
    for layout in M::VERSIONS.map(|version| M::layout(ApiVersion(version)).unwrap()) {
        for seed in 0..seeds {
            let bytes = encode(&layout, &properties::seeded_value(&layout, seed)).unwrap();
            assert!(agree(&layout, &bytes, &mut tree));
            let mut choose = properties::choices(seed);
            for _ in 0..if bytes.len() > 2_000 { 0 } else { bytes.len().min(40) } {
                let at = choose(bytes.len() as u64) as usize;
                let changed = [&bytes[..at], replacements[choose(11) as usize], &bytes[at + 1..]].concat();
                counts[usize::from(agree(&layout, &changed, &mut tree))] += 1;
                assert!(!agree(&layout, &bytes[..at], &mut tree));
            }
        }
    }
    counts
}

#[test]
fn valid_changed_and_cut_bytes_are_read_as_the_interpreter_reads_them() {
    macro_rules! all {
        ($($message:ident),*) => {
            [$(check::<messages::$message>(12, |layout, bytes, tree| agree::<messages::$message>(layout, bytes, tree))),*]
        };
    }
    let counts = messages::for_each_message!(all);
    let [rejected, accepted] = [0, 1].map(|kind| counts.iter().map(|counts| counts[kind]).sum::<usize>());
    assert!(rejected > 5_000 && accepted > 5_000, "{rejected} {accepted}");
    let [rejected, accepted] = check::<odd::Odd>(200, |layout, bytes, tree| agree::<odd::Odd>(layout, bytes, tree));
    assert!(rejected > 2_000 && accepted > 2_000, "{rejected} {accepted}");
}

#[test]
fn an_error_says_what_is_wrong_and_where() {
    let error = |version, bytes: &[u8]| DeleteTopicsRequest::decode(ApiVersion(version), bytes).unwrap_err();
    // Version 4 has a compact array of compact strings, an int32 and a tag section.
    assert_eq!(error(99, &[]), Undecodable::NoSuchVersion(99));
    assert_eq!(error(4, &[2, 2, 0xff, 0, 0, 0, 0, 0]), Undecodable::NotUtf8(2));
    for (bytes, offset, kind) in [
        (
            &[0xff, 0xff, 0xff, 0xff, 0x07][..],
            0,
            DecodeErrorKind::CountExceedsInput { claimed: (1 << 31) - 2, left: 0 },
        ),
        (&[2, 0], 1, DecodeErrorKind::NullNotAllowed),
        (&[2, 4, b'a'], 1, DecodeErrorKind::LengthExceedsInput { claimed: 3, left: 1 }),
        (&[2, 0x80], 1, DecodeErrorKind::VarintTruncated),
        (&[1, 0, 0], 1, DecodeErrorKind::Truncated { needed: 4, left: 2 }),
        (&[1, 0, 0, 0, 0], 5, DecodeErrorKind::TagSectionMissing),
        (&[1, 0, 0, 0, 0, 1, 7, 2, 0], 6, DecodeErrorKind::TagExceedsInput { tag: 7, claimed: 2, left: 1 }),
    ] {
        assert_eq!(error(4, bytes), Undecodable::Invalid(offset, kind));
    }
    assert_eq!(error(1, &[0xff, 0xff, 0xff, 0xfe]), Undecodable::Invalid(0, DecodeErrorKind::NegativeLength(-2)));
}
