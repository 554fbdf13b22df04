//! Benchmarks a whole message against the peers: DescribeConfigsResponse at every version, with 300 or 12 configs (53
//! kB or 2 kB at version 4). `README.md` explains each function.

use codec::{
    Anomalies, Layout, NodeKind, NodeRef, Tree, Value, View, decode_into, deserialize, encode_into, serialize_into,
};
use kafka_conform_benches::describe_configs::{DEFINITION, Response, SHAPES, Shape, bytes, response};
use kafka_conform_benches::peers::{Buffer, Input, Peer};
use kafka_conform_benches::timing::{Bench, Group};
use kafka_conform_benches::{for_each_peer, layout, sum_of_fields, yardstick};
use messages::{Decode, DescribeConfigsResponse, Message};
use std::hint::black_box;

/// One message in all the forms it is measured in.
struct Case {
    name: &'static str,
    version: i16,
    layout: Layout,
    bytes: Vec<u8>,
    input: Input,
    response: Response<'static>,
    value: Value,
}

impl Case {
    fn new(shape: Shape) -> Case {
        let Shape { name, version, .. } = shape;
        let layout = layout(DEFINITION, version);
        let response = response(shape);
        let bytes = bytes(&response, version);
        let mut tree = Tree::new();
        decode_into(&layout, &bytes, 0, &mut tree).expect("a message");
        let value = View::new(&layout, &bytes, &tree).value();
        Case { name, version, layout, input: Input::new(&bytes), bytes, response, value }
    }

    fn group<'f>(&self, bench: &Bench, what: &str) -> Group<'f> {
        bench.group(format!("describe-configs/{what}/{}", self.name))
    }

    /// Whether the version has all fields of [`Response`].
    fn has_all_fields(&self) -> bool {
        self.version >= 3
    }

    /// Whether the peers have the version.
    fn is_of_peers(&self) -> bool {
        self.version >= 1
    }
}

/// Reads every field, and sums all integers and string lengths. If `length` asks for a `&str`, the string is validated
/// as UTF-8 a second time.
fn sum(node: NodeRef<'_>, length: fn(NodeRef<'_>) -> Option<usize>) -> i64 {
    let mut total = 0;
    for child in node.children() {
        total += match child.node().kind {
            NodeKind::Null => 0,
            NodeKind::Leaf => match child.integer() {
                Some(integer) => integer,
                None => length(child).expect("text") as i64,
            },
            _ => sum(child, length),
        };
    }
    total
}

fn octets(node: NodeRef<'_>) -> Option<usize> {
    node.octets().map(<[u8]>::len)
}

fn text(node: NodeRef<'_>) -> Option<usize> {
    node.text().map(str::len)
}

/// Checks that all codecs decode the same values, compute the same sum and write the same bytes.
fn check(case: &Case) {
    let Case { version, layout, bytes, .. } = case;
    let mut tree = Tree::new();
    let end = decode_into(layout, bytes, 0, &mut tree).expect("a message");
    assert_eq!((end, tree.anomaly_count()), (bytes.len(), 0));
    let mut anomalies = Anomalies::new();
    assert_eq!(codec::validate(layout, bytes, 0, &mut anomalies), Ok(bytes.len()));
    assert_eq!(anomalies.count(), 0);
    let view = View::new(layout, bytes, &tree);
    let want = json(&case.response, *version);
    assert_eq!(case.value.to_json(), want);
    // From version 1 on, ConfigSource replaces IsDefault.
    let defaults = if *version >= 1 { 0 } else { 2 * case.response.results[0].configs.len() as i64 };
    for length in [octets as fn(NodeRef<'_>) -> Option<usize>, text] {
        assert_eq!(sum(view.root(), length) - defaults, sum_of_fields!(&case.response));
    }
    assert_eq!(yardstick::decode(bytes, *version).as_ref(), Some(&case.response));

    let mut out = Vec::new();
    encode_into(layout, &case.value, &mut out).expect("a value that was read");
    assert_eq!(&out, bytes);
    out.clear();
    encode_into(layout, view.root(), &mut out).expect("a tree that was read");
    assert_eq!(&out, bytes);

    out.clear();
    let message: DescribeConfigsResponse = deserialize(view).expect("a message");
    message.encode_into(layout.version(), &mut out).expect("a message");
    assert_eq!(&out, bytes);
    assert_eq!(DescribeConfigsResponse::decode(layout.version(), bytes), Ok(message));

    if case.has_all_fields() {
        assert_eq!(deserialize(view).as_ref(), Ok(&case.response));
    }
    if *version > 0 {
        out.clear();
        serialize_into(layout, &case.response, &mut out).expect("a message");
        assert_eq!(&out, bytes);
    }

    if case.is_of_peers() {
        for_each_peer!(P {
            let message = P::decode_configs(&case.input, *version);
            let mut read = P::response(&message);
            // Codecs use different defaults for a string that the version lacks.
            let configs = read.results.iter_mut().flat_map(|result| &mut result.configs);
            configs.filter(|_| *version < 3).for_each(|config| config.documentation = None);
            assert!(read == case.response, "{}", P::NAME);
            assert_eq!(P::sum(&message), sum_of_fields!(&case.response), "{}", P::NAME);
            assert!(Buffer::written(|out| P::encode_configs(&message, *version, out)) == *bytes, "{}", P::NAME);
        });
    }
}

/// The message as JSON, with only the fields of its version.
fn json(response: &Response<'_>, version: i16) -> serde_json::Value {
    let mut json = serde_json::to_value(response).expect("a value");
    for config in json["Results"][0]["Configs"].as_array_mut().expect("an array") {
        let config = config.as_object_mut().expect("an object");
        let lacking: &[&str] = match version {
            3.. => &[],
            1.. => &["ConfigType", "Documentation"],
            _ => &["ConfigType", "Documentation", "ConfigSource", "Synonyms"],
        };
        config.retain(|name, _| !lacking.contains(&name.as_str()));
        if version == 0 {
            config.insert("IsDefault".to_owned(), true.into());
        }
    }
    json
}

/// Benchmarks the peers' decoders. Several of our functions are compared with them.
fn decode_of_peers<'f>(group: &mut Group<'f>, case: &'f Case) {
    let Case { input, version, .. } = case;
    if case.is_of_peers() {
        for_each_peer!(P {
            group.add(P::NAME, || P::decode_configs(black_box(input), *version));
        });
    }
}

fn decode(bench: &Bench, case: &Case) {
    let Case { layout, bytes, version, .. } = case;
    let mut tree = Tree::new();
    let mut group = case.group(bench, "decode");
    group.add("ours", || decode_into(black_box(layout), black_box(bytes), 0, black_box(&mut tree)));
    group.add("yardstick", || yardstick::decode(black_box(bytes), *version));
    decode_of_peers(&mut group, case);
    group.finish();
}

fn validate(bench: &Bench, case: &Case) {
    let Case { layout, bytes, version, .. } = case;
    let mut anomalies = Anomalies::new();
    let mut group = case.group(bench, "validate");
    group.add("ours", || codec::validate(black_box(layout), black_box(bytes), 0, black_box(&mut anomalies)));
    group.add("yardstick", || yardstick::decode(black_box(bytes), *version));
    group.finish();
}

fn decode_and_read(bench: &Bench, case: &Case) {
    let Case { layout, bytes, version, input, .. } = case;
    let mut group = case.group(bench, "decode-and-read");
    for (name, length) in [("ours", octets as fn(NodeRef<'_>) -> Option<usize>), ("ours-as-str", text)] {
        let mut tree = Tree::new();
        group.add(name, move || {
            let read = decode_into(black_box(layout), black_box(bytes), 0, black_box(&mut tree));
            read.map(|_| sum(View::new(layout, bytes, &tree).root(), length))
        });
    }
    group.add("yardstick", || yardstick::decode(black_box(bytes), *version).map(|message| sum_of_fields!(&message)));
    if case.is_of_peers() {
        for_each_peer!(P {
            let read = || P::sum(&P::decode_configs(black_box(input), *version));
            group.add(P::NAME, read);
        });
    }
    group.finish();
}

/// Decodes into user-defined structs like the peers', at the versions that have all their fields.
fn decode_typed(bench: &Bench, case: &Case) {
    let Case { layout, bytes, version, .. } = case;
    let mut tree = Tree::new();
    let mut group = case.group(bench, "decode-typed");
    group.add("ours", || {
        let read = decode_into(black_box(layout), black_box(bytes), 0, black_box(&mut tree));
        read.map(|_| _ = black_box(deserialize::<Response>(View::new(layout, bytes, &tree))))
    });
    group.add("yardstick", || yardstick::decode(black_box(bytes), *version));
    decode_of_peers(&mut group, case);
    group.finish();
}

/// Decodes into the generated struct, which is the equivalent of the peers' decoders.
fn decode_message(bench: &Bench, case: &Case) {
    let Case { layout, bytes, version, .. } = case;
    let mut group = case.group(bench, "decode-message");
    group.add("ours", || DescribeConfigsResponse::decode(black_box(layout.version()), black_box(bytes)));
    group.add("yardstick", || yardstick::decode(black_box(bytes), *version));
    decode_of_peers(&mut group, case);
    group.finish();
}

fn encode(bench: &Bench, case: &Case) {
    let Case { layout, bytes, version, input, value, response, .. } = case;
    let mut tree = Tree::new();
    decode_into(layout, bytes, 0, &mut tree).expect("a message");
    let view = View::new(layout, bytes, &tree);
    let message: DescribeConfigsResponse = deserialize(view).expect("a message");
    let mut group = case.group(bench, "encode");
    group.add_writer("ours-from-tree", |out| encode_into(black_box(layout), black_box(view).root(), out));
    group.add_writer("ours-from-value", |out| encode_into(black_box(layout), black_box(value), out));
    group.add_writer("ours-from-message", |out| black_box(&message).encode_into(layout.version(), out));
    group.add_writer("ours-from-struct", |out| serialize_into(black_box(layout), black_box(response), out));
    if case.is_of_peers() {
        for_each_peer!(P {
            let message = P::decode_configs(input, *version);
            Buffer::add(&mut group, P::NAME, move |out| P::encode_configs(black_box(&message), *version, out));
        });
    }
    group.finish();
}

fn main() {
    let bench = &Bench::from_arguments();
    for case in SHAPES.map(Case::new) {
        check(&case);
        decode(bench, &case);
        validate(bench, &case);
        decode_and_read(bench, &case);
        if case.has_all_fields() {
            decode_typed(bench, &case);
        }
        decode_message(bench, &case);
        encode(bench, &case);
    }
}
