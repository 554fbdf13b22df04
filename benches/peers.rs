//! A common interface to the peers that read and write whole messages. All are generated from the definitions of Apache
//! Kafka 4, so none supports DescribeConfigs version 0.

use crate::describe_configs::Response;
use crate::timing::Group;
use crate::{response_of, sum_of_fields};
use bytes::{Bytes, BytesMut};
use kafka_wire_core::{ApiVersion, DecodeLimits, KafkaDecode, KafkaEncode};
use std::hint::black_box;
use std::ops::Deref;

/// Input bytes, in a form that every decoder accepts.
pub struct Input(Bytes);

impl Input {
    /// A copy of the bytes.
    pub fn new(bytes: &[u8]) -> Input {
        Input(Bytes::copy_from_slice(bytes))
    }
}

/// What an encoder appends to.
pub trait Buffer: Default + Deref<Target = [u8]> {
    /// Adds an encoder to a group. It gets an empty buffer that is reused.
    fn add<'f>(group: &mut Group<'f>, name: &'static str, encode: impl Fn(&mut Self) + 'f);

    /// The bytes of one call.
    fn written(encode: impl Fn(&mut Self)) -> Vec<u8> {
        let mut out = Self::default();
        encode(&mut out);
        out.to_vec()
    }
}

impl Buffer for Vec<u8> {
    fn add<'f>(group: &mut Group<'f>, name: &'static str, encode: impl Fn(&mut Self) + 'f) {
        group.add_writer(name, encode);
    }
}

impl Buffer for BytesMut {
    fn add<'f>(group: &mut Group<'f>, name: &'static str, encode: impl Fn(&mut Self) + 'f) {
        let mut out = BytesMut::new();
        group.add(name, move || {
            out.clear();
            encode(black_box(&mut out));
        });
    }
}

/// A codec that is compared with ours. Its methods panic on failure: the benches check all results before timing.
pub trait Peer {
    /// The name in the results.
    const NAME: &'static str;
    /// Its DescribeConfigsResponse.
    type Configs<'a>;
    /// Its DeleteTopicsRequest.
    type Names<'a>;
    /// What it writes into.
    type Out: Buffer;

    /// Decodes a DescribeConfigsResponse.
    fn decode_configs(input: &Input, version: i16) -> Self::Configs<'_>;
    /// Appends the encoded message to `out`.
    fn encode_configs(message: &Self::Configs<'_>, version: i16, out: &mut Self::Out);
    /// Reads every field.
    fn sum(message: &Self::Configs<'_>) -> i64;
    /// Converts the message to a [`Response`].
    fn response<'m>(message: &'m Self::Configs<'_>) -> Response<'m>;
    /// Decodes a DeleteTopicsRequest v4.
    fn decode_names(input: &Input) -> Self::Names<'_>;
    /// Appends the encoded message to `out`.
    fn encode_names(message: &Self::Names<'_>, out: &mut Self::Out);
    /// The names it read.
    fn names(message: &Self::Names<'_>) -> Vec<String>;
}

/// Declares a peer: its message types, its buffer, how to read its strings, and how it decodes and encodes them. All peers use the same field names.
macro_rules! peer {
    (
        $(#[$doc:meta])* $peer:ident, $name:literal, $configs:ty, $names:ty, $buffer:ty, $text:expr,
        |$input:ident, $version:ident| $decode:expr,
        |$message:ident, $out:ident, $at:ident| $encode:expr $(,)?
    ) => {
        $(#[$doc])*
        pub struct $peer;

        impl Peer for $peer {
            const NAME: &'static str = $name;
            type Configs<'a> = $configs;
            type Names<'a> = $names;
            type Out = $buffer;

            fn decode_configs($input: &Input, $version: i16) -> Self::Configs<'_> {
                $decode.expect("a message")
            }

            fn encode_configs($message: &Self::Configs<'_>, $at: i16, $out: &mut Self::Out) {
                $encode.expect("a value that was read");
            }

            fn sum(message: &Self::Configs<'_>) -> i64 {
                sum_of_fields!(message)
            }

            fn response<'m>(message: &'m Self::Configs<'_>) -> Response<'m> {
                response_of!(message, $text)
            }

            fn decode_names($input: &Input) -> Self::Names<'_> {
                let $version = 4;
                $decode.expect("a message")
            }

            fn encode_names($message: &Self::Names<'_>, $out: &mut Self::Out) {
                let $at = 4;
                $encode.expect("a value that was read");
            }

            fn names(message: &Self::Names<'_>) -> Vec<String> {
                message.topic_names.iter().map(|name| name.to_string()).collect()
            }
        }
    };
}

peer!(
    /// krabka-protocol, in its zero-copy flavour.
    Krabka,
    "krabka",
    krabka_protocol::borrowed::describe_configs_response::DescribeConfigsResponse<'a>,
    krabka_protocol::borrowed::delete_topics_request::DeleteTopicsRequest<'a>,
    Vec<u8>,
    Deref::deref,
    |input, version| krabka_protocol::DecodeBorrow::decode_borrow(&mut &*input.0, version),
    |message, out, version| krabka_protocol::Encode::encode(message, out, version),
);

peer!(
    /// kafka-protocol.
    KafkaProtocol,
    "kafka-protocol",
    kafka_protocol::messages::DescribeConfigsResponse,
    kafka_protocol::messages::DeleteTopicsRequest,
    Vec<u8>,
    Deref::deref,
    |input, version| kafka_protocol::protocol::Decodable::decode(&mut input.0.clone(), version),
    |message, out, version| kafka_protocol::protocol::Encodable::encode(message, out, version),
);

peer!(
    /// odradek-protocol.
    Odradek,
    "odradek",
    odradek_protocol::messages::describe_configs_response::DescribeConfigsResponse,
    odradek_protocol::messages::delete_topics_request::DeleteTopicsRequest,
    Vec<u8>,
    Deref::deref,
    |input, version| odradek_protocol::Message::decode(&mut input.0.clone(), version),
    |message, out, version| message.encode(out, version),
);

peer!(
    /// kafka-wire-codec.
    KafkaWireCodec,
    "kafka-wire-codec",
    kafka_wire_codec::generated::describe_configs_response::DescribeConfigsResponse,
    kafka_wire_codec::generated::delete_topics_request::DeleteTopicsRequest,
    BytesMut,
    Deref::deref,
    |input, version| kafka_wire_codec::Encodable::read(version, &mut input.0.clone()),
    |message, out, version| message.encode(version, out),
);

/// The messages of kacrab-protocol share no trait.
trait Read: Sized {
    fn read(input: &mut Bytes, version: i16) -> kacrab_protocol::Result<Self>;
}

impl Read for kacrab_protocol::generated::DescribeConfigsResponseData {
    fn read(input: &mut Bytes, version: i16) -> kacrab_protocol::Result<Self> {
        Self::read(input, version)
    }
}

impl Read for kacrab_protocol::generated::DeleteTopicsRequestData {
    fn read(input: &mut Bytes, version: i16) -> kacrab_protocol::Result<Self> {
        Self::read(input, version)
    }
}

peer!(
    /// kacrab-protocol.
    Kacrab,
    "kacrab",
    kacrab_protocol::generated::DescribeConfigsResponseData,
    kacrab_protocol::generated::DeleteTopicsRequestData,
    BytesMut,
    kacrab_protocol::KafkaString::as_str,
    |input, version| Read::read(&mut input.0.clone(), version),
    |message, out, version| message.write(out, version),
);

peer!(
    /// kafka-wire.
    KafkaWire,
    "kafka-wire",
    kafka_wire::DescribeConfigsResponse,
    kafka_wire::DeleteTopicsRequest,
    BytesMut,
    Deref::deref,
    |input, version| KafkaDecode::decode_from_bytes(input.0.clone(), ApiVersion::new(version), DecodeLimits::default()),
    |message, out, version| message.encode(&mut kafka_wire_core::Encoder::new(out), ApiVersion::new(version)),
);

/// Runs the block once per peer, with the given name as an alias for the peer's type.
#[macro_export]
macro_rules! for_each_peer {
    ($peer:ident $block:block) => {
        $crate::for_each_peer!($peer $block Krabka KafkaProtocol Odradek KafkaWireCodec Kacrab KafkaWire)
    };
    ($peer:ident $block:block $($name:ident)+) => {{
        $({
            type $peer = $crate::peers::$name;
            $block
        })+
    }};
}
