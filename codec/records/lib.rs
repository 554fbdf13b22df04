//! Reads and writes record batches, the content of a `records` field.
//!
//! [`Batches`] and [`BatchWriter`] borrow keys and values, and allocate nothing per record:
//!
//! ```
//! use records::{BatchHeader, BatchWriter, Batches, Budget, NewRecord};
//!
//! let mut bytes = Vec::new();
//! let mut writer = BatchWriter::new(&mut bytes, BatchHeader { base_offset: 7, ..BatchHeader::default() });
//! writer.push(NewRecord { offset: 7, timestamp: 1_000, key: None, value: Some(b"one") });
//! writer.push(NewRecord { offset: 8, timestamp: 1_001, key: Some(b"k"), value: Some(b"two") });
//! writer.finish()?;
//!
//! let mut values = Vec::<u8>::new();
//! for batch in Batches::new(&bytes, &mut Budget::default()) {
//!     batch?.records().for_each(|record| values.extend(record.value.unwrap_or_default()));
//! }
//! assert_eq!(values, b"onetwo");
//! # Ok::<(), records::ReadError>(())
//! ```
//!
//! [`OwnedBatch`] can be stored and changed, and also holds the legacy messages. Cases specify batches as JSON, and the
//! judge reads the batches in a broker's responses as JSON. `batch.json` defines the fields.

mod append;
mod batch;
mod batches;
mod compression;
mod decompress;
mod error;
mod fields;
mod legacy;
mod owned;
mod read;
mod stated;
mod usual;
mod write;
mod writer;

use std::sync::LazyLock;

use codec::{FieldSpec, FieldType, MessageSpec, hex, parse_hex};
use serde_json::{Value as Json, json};

pub use batch::{Batch, Record};
pub use batches::Batches;
pub use compression::Codec;
pub use error::ReadError;
pub use owned::{OwnedBatch, OwnedRecord};
pub use read::{Budget, Read as ReadBatch, number, read, read_each, try_read, verify};
pub use stated::write;
pub use writer::{BatchHeader, BatchWriter, NewRecord};

/// The definition of the JSON form that cases and reports use for records.
static SPEC: LazyLock<MessageSpec> =
    LazyLock::new(|| MessageSpec::parse(include_str!("batch.json")).expect("batch.json is valid"));

/// The default record timestamp: 2023-11-14 22:13:20 UTC.
const TIMESTAMP: i64 = 1_700_000_000_000;
/// The size of the offset and length fields, which the length of a batch or message does not include.
const BEFORE: usize = 12;
/// The offset of a batch's CRC. The CRC covers everything from `ATTRIBUTES_AT` to the end.
const CRC_AT: usize = 17;
const ATTRIBUTES_AT: usize = 21;
/// The size of a batch header.
const HEADER: usize = 61;
const LOG_APPEND_TIME: i16 = 1 << 3;
const TRANSACTIONAL: i16 = 1 << 4;
const CONTROL: i16 = 1 << 5;

/// Computes the CRC-32C that batches use.
pub fn crc32c(bytes: &[u8]) -> u32 {
    // Both use the processor's instruction. Only crc-fast also uses AVX-512, and without it crc32c is faster.
    #[cfg(target_arch = "x86_64")]
    if std::arch::is_x86_feature_detected!("avx512vl") {
        return crc_fast::crc32_iscsi(bytes);
    }
    crc32c::crc32c(bytes)
}

/// Computes the CRC-32 that the legacy message formats use.
pub fn crc32(bytes: &[u8]) -> u32 {
    let mut crc = flate2::Crc::new();
    crc.update(bytes);
    crc.sum()
}

/// Maps `records` to the type of an array of batches. Returns other types unchanged.
pub fn opened(field_type: &FieldType) -> &FieldType {
    if *field_type == FieldType::Records { &SPEC.fields[0].field_type } else { field_type }
}

/// Returns the fields of a struct in `batch.json`.
pub fn fields_of(name: &str) -> Option<&'static [FieldSpec]> {
    SPEC.structs.get(name).map(|structure| structure.fields.as_slice())
}

/// Whether a message has a `records` field.
pub fn are_in(spec: &MessageSpec) -> bool {
    let structs = spec.structs.values().flat_map(|structure| &structure.fields);
    spec.fields.iter().chain(structs).any(|field| field.field_type == FieldType::Records)
}

/// Replaces the JSON batches in a message body with their bytes.
pub fn packed(spec: &MessageSpec, mut body: Json) -> Result<Json, String> {
    if are_in(spec) {
        change(spec, &spec.fields, &mut body, &mut |records| match records {
            Json::Array(_) => Ok(json!({ "hex": hex(&write(records)?) })),
            _ => Ok(records.clone()),
        })
        .map_err(|error| error.to_string())?;
    }
    Ok(body)
}

/// Like [`try_unpacked`], with the error as text. Do not judge a peer by this error, which may be our own limit.
pub fn unpacked(spec: &MessageSpec, body: Json) -> Result<Json, String> {
    try_unpacked(spec, body).map_err(|error| error.to_string())
}

/// Replaces the bytes of each `records` field in a message body with JSON batches. Fails at the first unreadable batch.
pub fn try_unpacked(spec: &MessageSpec, mut body: Json) -> Result<Json, ReadError> {
    let mut left = Budget::default();
    change(spec, &spec.fields, &mut body, &mut |records| match records["hex"].as_str() {
        Some(hex) => try_read(&parse_hex(hex)?, &mut left),
        None => Ok(records.clone()),
    })?;
    Ok(body)
}

/// Applies `f` to each field of type `records`.
fn change(
    spec: &MessageSpec,
    fields: &[FieldSpec],
    json: &mut Json,
    f: &mut dyn FnMut(&Json) -> Result<Json, ReadError>,
) -> Result<(), ReadError> {
    for field in fields {
        let Some(value) = json.get_mut(&*field.name) else { continue };
        if field.field_type == FieldType::Records {
            *value = f(value).map_err(|error| error.map(|what| format!("{}: {what}", field.name)))?;
        }
        let Some(structure) = field.field_type.struct_name().and_then(|name| spec.structs.get(name)) else { continue };
        match value {
            Json::Array(elements) => {
                elements.iter_mut().try_for_each(|element| change(spec, &structure.fields, element, f))?;
            }
            one => change(spec, &structure.fields, one, f)?,
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read_whole(bytes: &[u8]) -> Result<Json, String> {
        read(bytes, &mut Budget::default())
    }

    /// A number beyond 2^53 is a string in JSON.
    const BIG: &str = "2213727029360907285";

    fn batch(codec: &str) -> Json {
        json!([{ "Codec": codec, "ProducerId": BIG, "ProducerEpoch": 1, "BaseSequence": 3, "Records": [
            { "Key": "k", "Value": "v", "Headers": [{ "Key": "h", "Value": null }, { "Key": "h", "Value": "" }] },
            { "Key": null, "Value": "ab".repeat(1000), "Timestamp": 1_700_000_000_005_i64 },
        ] }])
    }

    #[test]
    fn records_come_back_from_their_bytes_in_each_codec() {
        for codec in ["none", "gzip", "snappy", "lz4", "zstd"] {
            let bytes = write(&batch(codec)).unwrap();
            let read = read_whole(&bytes).unwrap();
            let one = &read[0];
            assert_eq!(one["Codec"], codec);
            assert_eq!(
                (&one["ProducerId"], &one["RecordsCount"], &one["LastOffsetDelta"]),
                (&json!(BIG), &json!(2), &json!(1))
            );
            assert_eq!(
                one["Records"][0]["Headers"],
                json!([{ "Key": "h", "Value": null }, { "Key": "h", "Value": "" }])
            );
            assert_eq!(one["Records"][1]["Value"], "ab".repeat(1000));
            assert_eq!(one["Records"][1]["Offset"], 1);
            assert_eq!(one["MaxTimestamp"], 1_700_000_000_005_i64);
            // The decoded JSON specifies every field, so it encodes to the same bytes.
            assert_eq!(write(&read).unwrap(), bytes, "{codec}");
        }
    }

    #[test]
    fn old_formats_are_written_and_read() {
        for magic in [0, 1] {
            let bytes =
                write(&json!([{ "Magic": magic, "Records": [{ "Value": "a" }, { "Key": "k", "Value": "b" }] }]));
            let read = read_whole(&bytes.unwrap()).unwrap();
            let values: Vec<&Json> = read.as_array().unwrap().iter().map(|one| &one["Records"][0]["Value"]).collect();
            assert_eq!(values, ["a", "b"]);
            assert_eq!(read[1]["Records"][0]["Timestamp"], if magic == 0 { -1 } else { TIMESTAMP });
        }
    }

    #[test]
    fn faults_are_found_by_whoever_reads() {
        let wrong = |field: &str, value: Json| {
            let mut batch = batch("none");
            batch[0][field] = value;
            read_whole(&write(&batch).unwrap()).unwrap_err()
        };
        assert!(wrong("Crc", json!(1)).contains("CRC"));
        assert!(wrong("RecordsCount", json!(3)).contains("3 records"));
        assert!(wrong("RecordsCount", json!(1)).contains("left over"));
        assert!(wrong("BatchLength", json!(20)).contains("length"));
        assert!(wrong("Magic", json!(3)).contains("magic"));
        assert!(write(&json!([{ "Record": [] }])).unwrap_err().contains("unknown field"));
        // A broker may truncate a batch that does not fit in the response.
        let bytes = write(&batch("none")).unwrap();
        assert_eq!(read_whole(&bytes[..bytes.len() - 1]), Ok(json!([])));
    }

    #[test]
    fn negative_counts_and_offsets_past_the_batch_are_rejected() {
        let error = |batch: Json| read_whole(&write(&json!([batch])).unwrap()).unwrap_err();
        assert!(error(json!({ "RecordsCount": -1, "Records": [] })).contains("record count is -1"));
        assert!(
            error(json!({ "BaseOffset": BIG, "LastOffsetDelta": 0, "Records": [{}, {}] })).contains("LastOffsetDelta")
        );
        // The last byte is the header count, and 1 is -1 in zigzag.
        let mut bytes = write(&json!([{ "Records": [{}] }])).unwrap();
        *bytes.last_mut().unwrap() = 1;
        let crc = crc32c(&bytes[ATTRIBUTES_AT..]);
        bytes[CRC_AT..ATTRIBUTES_AT].copy_from_slice(&crc.to_be_bytes());
        assert!(read_whole(&bytes).unwrap_err().contains("header count is -1"));
    }

    #[test]
    fn all_that_the_records_of_a_message_unpack_to_has_one_limit() {
        let spec = definitions::bundled().message("ProduceRequest").unwrap();
        let bytes = write(&json!([{ "Codec": "snappy", "Records": [{ "Value": "a".repeat(1 << 20) }] }])).unwrap();
        let partition = json!({ "Records": { "hex": hex(&bytes) } });
        let body = |count| json!({ "TopicData": [{ "PartitionData": vec![partition.clone(); count] }] });
        assert!(unpacked(spec, body(31)).is_ok());
        assert!(matches!(try_unpacked(spec, body(32)), Err(ReadError::OverBudget(_))));
    }

    #[test]
    fn each_codec_stops_at_the_limit() {
        for codec in [Codec::Gzip, Codec::Snappy, Codec::Lz4, Codec::Zstd] {
            let bytes = codec.compress(&[7; 100_000]).unwrap();
            assert!(codec.decompress(&bytes, 2, &mut 100_000).is_ok());
            assert!(matches!(codec.decompress(&bytes, 2, &mut 99_999), Err(ReadError::OverBudget(_))));
        }
    }

    #[test]
    fn many_records_in_few_bytes_take_no_memory() {
        let headers = vec![json!({ "Key": "", "Value": null }); 100];
        let records = vec![json!({ "Headers": headers }); 2_100];
        let bytes = write(&json!([{ "Codec": "gzip", "Records": records }])).unwrap();
        assert!(bytes.len() < 10_000, "{} bytes", bytes.len());
        assert!(read_whole(&bytes).unwrap_err().contains("more than 200000 records and headers"));
        assert!(matches!(try_read(&bytes, &mut Budget::default()), Err(ReadError::OverBudget(_))));
        assert_eq!(verify(&bytes, &mut Budget::default()), Ok(()));
    }

    #[test]
    fn a_message_is_packed_and_unpacked() {
        let protocol = definitions::bundled();
        let spec = protocol.message("ProduceRequest").unwrap();
        let body = |records: Json| json!({ "TopicData": [{ "PartitionData": [{ "Index": 0, "Records": records }] }] });
        let bytes = packed(spec, body(batch("gzip"))).unwrap();
        assert!(bytes["TopicData"][0]["PartitionData"][0]["Records"]["hex"].is_string());
        let again = unpacked(spec, bytes).unwrap();
        assert_eq!(again["TopicData"][0]["PartitionData"][0]["Records"][0]["Records"][0]["Key"], "k");
        assert_eq!(packed(spec, body(Json::Null)), Ok(body(Json::Null)));
        assert!(!are_in(protocol.message("MetadataRequest").unwrap()));
    }
}
