//! The generated structs must write the golden bytes, which other codecs produced.

use cases::PartLayout;
use codec::{Layout, View, decode, deserialize, hex};
use kafka_conform::catalogue::Catalogue;
use kafka_conform::codecs::Expected;
use messages::Message;

macro_rules! by_name {
    ($($message:ident),*) => {
        /// Decodes into the message's generated struct and encodes it again. Returns `None` if there is no such struct.
        fn written(layout: &Layout, view: View<'_>) -> Option<Vec<u8>> {
            match &*layout.spec().name {
                $(stringify!($message) => {
                    let message: messages::$message = deserialize(view).unwrap_or_else(|error| panic!("{error}"));
                    Some(message.encode(layout.version()).unwrap_or_else(|error| panic!("{error}")))
                })*
                _ => None,
            }
        }
    };
}

messages::for_each_message!(by_name);

#[test]
fn golden_bytes_are_written_again() {
    let cases = Catalogue::shared();
    let (mut written_again, mut with_unknown_tags) = (0, 0);
    for case in cases.vectors.cases.iter().filter(|case| !case.is_batches()) {
        let (Expected::Valid, PartLayout::Single(layout), Some(bytes)) = (case.rule.result, &case.layout, &case.bytes)
        else {
            continue;
        };
        let decoded = decode(layout, bytes).unwrap_or_else(|error| panic!("{}: {error}", case.id));
        // A struct cannot represent unknown tags, or a tagged field that was sent with its default.
        if case.value().is_some_and(|value| value.to_string().contains("\"_tags\"")) || decoded.tree.anomaly_count() > 0
        {
            with_unknown_tags += 1;
            continue;
        }
        let Some(written) = written(layout, decoded.view()) else { continue };
        assert_eq!(hex(&written), hex(bytes), "{}", case.id);
        written_again += 1;
    }
    assert!(written_again > 2_500 && with_unknown_tags > 50, "{written_again} {with_unknown_tags}");
}
