//! Record batches as the value of a codec case. `schemas/payloads/RecordBatch.json` defines that value. Their bytes
//! follow no definition, so the crate `records` reads and writes them.

mod compare;
mod random;

use codec::{AbsentFields, ApiVersion, EncodeError, MessageSpec, Value, hex};
use records::{Budget, OwnedBatch, OwnedRecord, ReadError, number};
use serde_json::{Value as Json, json};

pub use compare::{Comparison, Difference, compare, records_only};
pub use random::{is_ordinary, random};

/// The name of record batches in case files and in the adapter protocol.
pub const NAME: &str = "RecordBatch";

/// The size of an entry's offset and length.
const BEFORE: usize = 12;
/// Where an entry of any format has its magic.
const MAGIC_AT: usize = 16;

/// Whether this definition is that of record batches.
pub fn are(spec: &MessageSpec) -> bool {
    &*spec.name == NAME
}

/// Returns a value with every field of `version`, and each in its usual JSON form.
pub fn complete(value: &Json, version: ApiVersion) -> Result<Json, EncodeError> {
    let layout = definitions::payloads().layout(NAME, version).expect("the caller checked the version");
    Ok(Value::from_json(&layout, value, AbsentFields::Drop)?.to_json())
}

/// Splits bytes into whole batches or messages, and returns them with the rest.
pub fn entries(mut bytes: &[u8]) -> (Vec<&[u8]>, &[u8]) {
    let mut entries = Vec::new();
    let size = |bytes: &[u8]| usize::try_from(i32::from_be_bytes(*bytes.get(8..)?.first_chunk()?)).ok();
    while let Some(entry) = size(bytes).and_then(|size| bytes.split_off(..BEFORE + size)) {
        entries.push(entry);
    }
    (entries, bytes)
}

/// Returns an entry with the length and the checksum that fit its content.
pub fn sealed(entry: &[u8]) -> Vec<u8> {
    let mut bytes = entry.to_vec();
    let (at, crc) = match entry.get(MAGIC_AT) {
        Some(0 | 1) => (BEFORE, records::crc32(&entry[MAGIC_AT..])),
        Some(_) if entry.len() >= MAGIC_AT + 5 => (MAGIC_AT + 1, records::crc32c(&entry[MAGIC_AT + 5..])),
        _ => return bytes,
    };
    bytes[at..at + 4].copy_from_slice(&crc.to_be_bytes());
    bytes[8..BEFORE].copy_from_slice(&i32::try_from(entry.len() - BEFORE).unwrap_or(i32::MAX).to_be_bytes());
    bytes
}

/// Reads bytes as kafka-clients does. Returns their value at `version`, and the size of a last batch that is cut.
pub fn read(bytes: &[u8], version: ApiVersion) -> Result<(Json, usize), ReadError> {
    // This names the batch that is wrong, and rejects a negative length.
    records::verify(bytes, &mut Budget::default())?;
    let (entries, rest) = entries(bytes);
    let (mut batches, mut left) = (Vec::new(), Budget::default());
    for entry in entries {
        // A compressed message comes back as one batch for each message in it.
        let inner = OwnedBatch::read_all(entry, &mut left)?;
        let records = inner.iter().flat_map(|batch| &batch.records).map(record_json).collect();
        batches.extend(inner.first().map(|batch| batch_json(batch, records)));
    }
    let value = complete(&json!({ "Batches": batches }), version).map_err(|error| error.to_string())?;
    Ok((value, rest.len()))
}

fn batch_json(batch: &OwnedBatch, records: Json) -> Json {
    let timestamp_type = if batch.has_log_append_time { "LogAppendTime" } else { "CreateTime" };
    if batch.magic < 2 {
        return json!({ "Magic": batch.magic, "Codec": batch.codec, "TimestampType": timestamp_type, "Records": records });
    }
    json!({
        "Magic": batch.magic, "Codec": batch.codec, "TimestampType": timestamp_type,
        "IsTransactional": batch.is_transactional, "IsControl": batch.is_control,
        "BaseOffset": batch.base_offset, "LastOffsetDelta": batch.last_offset_delta,
        "PartitionLeaderEpoch": batch.partition_leader_epoch,
        "BaseTimestamp": batch.base_timestamp, "MaxTimestamp": batch.max_timestamp,
        "ProducerId": batch.producer_id, "ProducerEpoch": batch.producer_epoch, "BaseSequence": batch.base_sequence,
        "Records": records,
    })
}

fn record_json(record: &OwnedRecord) -> Json {
    let bytes = |bytes: &[u8]| json!({ "hex": hex(bytes) });
    let header = |(key, value): &(Vec<u8>, Option<Vec<u8>>)| {
        let key = std::str::from_utf8(key).map_or_else(|_| bytes(key), Json::from);
        json!({ "Key": key, "Value": value.as_deref().map(bytes) })
    };
    json!({
        "Offset": record.offset, "Timestamp": record.timestamp,
        "Key": record.key.as_deref().map(bytes), "Value": record.value.as_deref().map(bytes),
        "Headers": Json::from_iter(record.headers.iter().map(header)),
    })
}

/// Writes a value that [`complete`] returned.
pub fn write(value: &Json) -> Result<Vec<u8>, String> {
    records::write(&value["Batches"])
}

/// The elements of an array, or none.
pub fn list(json: &Json) -> &[Json] {
    json.as_array().map_or(&[], Vec::as_slice)
}

/// The magic of each batch in a complete value.
pub fn magics(value: &Json) -> impl Iterator<Item = ApiVersion> {
    list(&value["Batches"]).iter().filter_map(|batch| batch["Magic"].as_i64()?.try_into().ok()).map(ApiVersion)
}

/// Names the fields of a complete value that a producer's encoder would fill in otherwise, because a broker or a
/// compaction set them. `Offset` means that the records do not count up from the base, and `Records` that there are none.
pub fn unusual(value: &Json) -> Vec<&'static str> {
    let mut names = Vec::new();
    for batch in list(&value["Batches"]) {
        let records = list(&batch["Records"]);
        let all = |name: &'static str| records.iter().filter_map(move |record| number(&record[name]));
        let is_new = batch["Magic"] == 2;
        let base = number(&batch["BaseOffset"]).filter(|_| is_new).unwrap_or(0);
        let differs = |name: &str, usual: Option<i64>| is_new && usual.is_some() && number(&batch[name]) != usual;
        let found = [
            ("TimestampType", batch["TimestampType"] == "LogAppendTime"),
            ("IsControl", batch["IsControl"] == true),
            ("BaseOffset", differs("BaseOffset", Some(0))),
            (
                "LastOffsetDelta",
                differs("LastOffsetDelta", all("Offset").next_back().map(|last| last.wrapping_sub(base))),
            ),
            ("PartitionLeaderEpoch", differs("PartitionLeaderEpoch", Some(-1))),
            ("BaseTimestamp", differs("BaseTimestamp", all("Timestamp").next())),
            ("MaxTimestamp", differs("MaxTimestamp", all("Timestamp").max())),
            ("Offset", (0..).zip(all("Offset")).any(|(index, offset)| offset.wrapping_sub(base) != index)),
            ("Records", records.is_empty()),
        ];
        names.extend(found.into_iter().filter_map(|(name, is_unusual)| is_unusual.then_some(name)));
    }
    names.sort_unstable();
    names.dedup();
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    fn value(batches: Json) -> Json {
        complete(&json!({ "Batches": batches }), ApiVersion(2)).unwrap()
    }

    #[test]
    fn generated_values_come_back_from_their_bytes() {
        for number in 0..600 {
            let version = ApiVersion(i16::try_from(number % 3).unwrap());
            let value = random(version, &mut codec::properties::choices(number));
            let bytes = write(&value).unwrap();
            assert!(is_ordinary(&value, &bytes, version), "number {number}");
            assert_eq!(read(&bytes, version), Ok((value, 0)), "number {number}");
        }
    }

    #[test]
    fn what_only_a_broker_sets_is_unusual() {
        let of = |batch: Json| unusual(&value(json!([batch])));
        assert_eq!(of(json!({ "ProducerId": 7, "LastOffsetDelta": 1, "Records": [{}, { "Offset": 1 }] })), [""; 0]);
        assert_eq!(of(json!({ "BaseOffset": 5, "Records": [{ "Offset": 5 }] })), ["BaseOffset"]);
        assert_eq!(of(json!({ "LastOffsetDelta": 4, "Records": [{ "Offset": 2 }] })), ["LastOffsetDelta", "Offset"]);
        assert_eq!(of(json!({ "Records": [{ "Timestamp": 1 }] })), ["BaseTimestamp", "MaxTimestamp"]);
        assert_eq!(of(json!({ "Magic": 1, "Records": [{ "Offset": 5, "Timestamp": 1 }] })), ["Offset"]);
        assert_eq!(of(json!({ "IsControl": true })), ["IsControl", "Records"]);
    }

    #[test]
    fn a_changed_entry_is_readable_once_it_is_sealed() {
        for magic in 0..=2 {
            let mut bytes =
                write(&value(json!([{ "Magic": magic, "Records": [{ "Value": { "hex": "6161" } }] }]))).unwrap();
            let at = bytes.iter().rposition(|byte| *byte == b'a').unwrap();
            bytes[at] = b'b';
            assert!(read(&bytes, ApiVersion(2)).is_err());
            let (read, _) = read(&sealed(&bytes), ApiVersion(2)).unwrap();
            assert_eq!(read["Batches"][0]["Records"][0]["Value"]["hex"], "6162");
        }
    }
}
