//! Benchmarks the unsigned varint of KIP-482 against prost, four Kafka codecs and three varint crates. It uses a million values,
//! so that the branch predictor cannot memorise them. The varints of kafka-protocol and odradek are private or generic
//! over buffers, so the other benches measure them inside messages.

use bytes::{Bytes, BytesMut};
use codec::wire::{Reader, Writer};
use integer_encoding::VarInt;
use kafka_conform_benches::peers::Buffer;
use kafka_conform_benches::timing::{Bench, Group};
use kafka_conform_benches::uvarints::{bytes, mostly_short, values};
use kafka_wire_core::{DecodeLimits, Decoder, Encoder};
use std::hint::black_box;

const VALUES: usize = 1_000_000;

/// Name and values of each shape.
fn shapes() -> [(&'static str, Vec<u32>); 5] {
    let values = |size| values(VALUES, size);
    [
        ("1-byte", values(|_| 1)),
        ("95-5-mix", values(mostly_short)),
        ("50-50-mix", values(|random| random % 2 + 1)),
        ("uniform-1-5-byte", values(|random| random % 5 + 1)),
        ("5-byte", values(|_| 5)),
    ]
}

type Decode = fn(&'static [u8]) -> u64;
type Encode<B = Vec<u8>> = fn(&[u32], &mut B);

/// Declares a decoder. `$input` is the remaining input, by default a slice; `$next` returns one value and advances it.
macro_rules! decoder {
    (|$input:ident| $next:expr) => {
        decoder!(std::convert::identity, <[u8]>::len, |$input| $next)
    };
    ($open:expr, $left:expr, |$input:ident| $next:expr) => {{
        #[inline(never)]
        fn decode(bytes: &'static [u8]) -> u64 {
            let (mut $input, mut sum) = ($open(bytes), 0_u64);
            while $left(&$input) > 0 {
                let value: u32 = $next;
                sum = sum.wrapping_mul(CHECK).wrapping_add(value.into());
            }
            sum
        }
        decode as Decode
    }};
}

/// Makes the sum depend on the order of values; one multiplication, the same for all.
const CHECK: u64 = 3;

#[inline(never)]
fn decode_ours(bytes: &[u8]) -> u64 {
    let mut reader = Reader::new(bytes);
    let mut sum = 0_u64;
    while reader.left() > 0 {
        let value = reader.uvarint().expect("a varint").value;
        sum = sum.wrapping_mul(CHECK).wrapping_add(value.into());
    }
    sum
}

fn kafka_wire_decoder(bytes: &'static [u8]) -> Decoder {
    Decoder::new(Bytes::from_static(bytes), DecodeLimits::default()).expect("a frame within the limits")
}

fn decoders() -> [(&'static str, Decode); 9] {
    [
        ("ours", decode_ours),
        ("prost", decoder!(|bytes| prost::encoding::decode_varint(&mut bytes).expect("a varint") as u32)),
        ("krabka", decoder!(|bytes| krabka_protocol::primitives::varint::get_uvarint(&mut bytes).expect("a varint"))),
        (
            "kafka-wire-codec",
            decoder!(Bytes::from_static, Bytes::len, |bytes| {
                kafka_wire_codec::codec::get_uvarint32(&mut bytes).expect("a varint")
            }),
        ),
        (
            "kacrab",
            decoder!(Bytes::from_static, Bytes::len, |bytes| {
                kacrab_protocol::primitives::read_unsigned_varint(&mut bytes).expect("a varint")
            }),
        ),
        (
            "kafka-wire",
            decoder!(kafka_wire_decoder, Decoder::remaining, |all| all.read_unsigned_varint().expect("a varint")),
        ),
        (
            "unsigned-varint",
            decoder!(|bytes| {
                let (value, rest) = unsigned_varint::decode::u32(bytes).expect("a varint");
                bytes = rest;
                value
            }),
        ),
        ("leb128", decoder!(|bytes| leb128::read::unsigned(&mut bytes).expect("a varint") as u32)),
        (
            "integer-encoding",
            decoder!(|bytes| {
                let (value, size) = u32::decode_var(bytes).expect("a varint");
                bytes = &bytes[size..];
                value
            }),
        ),
    ]
}

fn encoders() -> [(&'static str, Encode); 6] {
    fn encode_integer(values: &[u32], out: &mut Vec<u8>) {
        let mut bytes = [0; 10];
        values.iter().for_each(|&value| {
            let size = value.encode_var(&mut bytes);
            out.extend_from_slice(&bytes[..size]);
        });
    }
    [
        ("ours", |values, out| {
            let start = out.len();
            let mut writer = Writer::new(std::mem::take(out));
            let end = values.iter().fold(start, |at, &value| writer.uvarint(at, value));
            *out = writer.into_bytes(end);
        }),
        ("prost", |values, out| values.iter().for_each(|&value| prost::encoding::encode_varint(value.into(), out))),
        ("krabka", |values, out| {
            values.iter().for_each(|&value| krabka_protocol::primitives::varint::put_uvarint(out, value))
        }),
        ("unsigned-varint", |values, out| {
            let mut bytes = unsigned_varint::encode::u32_buffer();
            values.iter().for_each(|&value| out.extend_from_slice(unsigned_varint::encode::u32(value, &mut bytes)));
        }),
        ("leb128", |values, out| {
            values.iter().for_each(|&value| _ = leb128::write::unsigned(out, value.into()).expect("written"))
        }),
        ("integer-encoding", encode_integer),
    ]
}

const OF_BYTES_MUT: [(&str, Encode<BytesMut>); 3] = [
    ("kafka-wire-codec", |values, out| {
        values.iter().for_each(|&value| kafka_wire_codec::codec::put_uvarint(out, value.into()))
    }),
    ("kacrab", |values, out| {
        values.iter().for_each(|&value| kacrab_protocol::primitives::write_unsigned_varint(out, value))
    }),
    ("kafka-wire", |values, out| {
        let mut encoder = Encoder::new(out);
        values.iter().for_each(|&value| encoder.write_unsigned_varint(value).expect("written"));
    }),
];

fn add_encoders<'f, B: Buffer + 'f>(
    group: &mut Group<'f>,
    encoders: &[(&'static str, Encode<B>)],
    values: &'f [u32],
    bytes: &[u8],
) {
    for &(name, encode) in encoders {
        assert!(B::written(|out| encode(values, out)) == bytes, "{name}");
        B::add(group, name, move |out| encode(black_box(values), out));
    }
}

fn main() {
    let bench = &Bench::from_arguments();
    for (shape, values) in shapes() {
        let bytes = &*bytes(&values).leak();
        let sum = values.iter().fold(0_u64, |sum, &value| sum.wrapping_mul(CHECK).wrapping_add(value.into()));
        let mut group = bench.group(format!("uvarint/decode/{shape}"));
        for (name, decode) in decoders() {
            assert_eq!(decode(bytes), sum, "{name}");
            group.add(name, move || decode(black_box(bytes)));
        }
        group.finish();
        let mut group = bench.group(format!("uvarint/encode/{shape}"));
        add_encoders(&mut group, &encoders(), &values, bytes);
        add_encoders(&mut group, &OF_BYTES_MUT, &values, bytes);
        group.finish();
    }
}
