//! Benchmarks compact strings of 8 to 40 bytes against the peers. Some peers keep their string types private, so all
//! use DeleteTopicsRequest v4, which is almost only compact strings. `ours-primitive` measures just our string reader.

use codec::wire::{Reader, Texts};
use codec::{Layout, Tree, Value, View, decode_into, deserialize, encode_into};
use kafka_conform_benches::names::{ASCII, DEFINITION, bytes, names};
use kafka_conform_benches::peers::{Buffer, Input, Peer};
use kafka_conform_benches::timing::Bench;
use kafka_conform_benches::{for_each_peer, layout};
use messages::{Decode, DeleteTopicsRequest, Message};
use std::hint::black_box;

/// The names, read as the codec reads them, without a tree.
fn read_names(bytes: &[u8], mut each: impl FnMut(&str)) {
    let (mut reader, mut texts) = (Reader::new(bytes), Texts::new(bytes));
    let count = reader.uvarint().expect("a count").value - 1;
    for _ in 0..count {
        let length = reader.uvarint().expect("a length").value - 1;
        let from = reader.position();
        reader.take(length as usize).expect("a name");
        each(texts.get(from, reader.position()).expect("UTF-8"));
    }
}

fn main() {
    let bench = &Bench::from_arguments();
    let layout = layout(DEFINITION, 4);
    for (shape, characters) in
        [("8-40-ascii", ASCII), ("8-40-multi-byte", "größe-ñandú-数据-x"), ("8-40-cyrillic", "заказыиплатежи")]
    {
        let names = names(characters);
        let bytes = bytes(&names);
        let input = Input::new(&bytes);
        let value = check(&layout, &names, &bytes, &input);

        let mut tree = Tree::new();
        decode_into(&layout, &bytes, 0, &mut tree).expect("a message");
        let mut group = bench.group(format!("compact-string/decode/{shape}"));
        group.add("ours", || decode_into(black_box(&layout), black_box(&bytes), 0, black_box(&mut tree)));
        group.add("ours-into-message", || DeleteTopicsRequest::decode(layout.version(), black_box(&bytes)));
        group.add("ours-primitive", || read_names(black_box(&bytes), |name| _ = black_box(name)));
        for_each_peer!(P {
            group.add(P::NAME, || P::decode_names(black_box(&input)));
        });
        group.finish();

        let view = View::new(&layout, &bytes, &tree);
        let message: DeleteTopicsRequest = deserialize(view).expect("a message");
        let mut group = bench.group(format!("compact-string/encode/{shape}"));
        group.add_writer("ours-from-tree", |out| encode_into(black_box(&layout), black_box(view).root(), out));
        group.add_writer("ours-from-value", |out| encode_into(black_box(&layout), black_box(&value), out));
        group.add_writer("ours-from-message", |out| black_box(&message).encode_into(layout.version(), out));
        for_each_peer!(P {
            let message = P::decode_names(&input);
            Buffer::add(&mut group, P::NAME, move |out| P::encode_names(black_box(&message), out));
        });
        group.finish();
    }
}

/// Checks that all codecs read the same names and write the same bytes. Returns our value, for the encode bench.
fn check(layout: &Layout, names: &[String], bytes: &[u8], input: &Input) -> Value {
    let mut tree = Tree::new();
    decode_into(layout, bytes, 0, &mut tree).expect("a message");
    assert_eq!(tree.anomaly_count(), 0);
    let view = View::new(layout, bytes, &tree);
    let ours: Vec<_> = view.get("TopicNames").expect("a field").elements().filter_map(|name| name.text()).collect();
    assert_eq!(ours, names);
    let mut primitive = Vec::new();
    read_names(bytes, |name| primitive.push(name.to_owned()));
    assert_eq!(primitive, names);

    let value = view.value();
    let mut out = Vec::new();
    encode_into(layout, &value, &mut out).expect("a value that was read");
    assert_eq!(out, bytes);
    out.clear();
    encode_into(layout, view.root(), &mut out).expect("a tree that was read");
    assert_eq!(out, bytes);

    out.clear();
    let message: DeleteTopicsRequest = deserialize(view).expect("a message");
    message.encode_into(layout.version(), &mut out).expect("a message");
    assert_eq!(out, bytes);
    assert_eq!(DeleteTopicsRequest::decode(layout.version(), bytes), Ok(message));

    for_each_peer!(P {
        let message = P::decode_names(input);
        assert_eq!(P::names(&message), names, "{}", P::NAME);
        assert_eq!(Buffer::written(|out| P::encode_names(&message, out)), bytes, "{}", P::NAME);
    });
    value
}
