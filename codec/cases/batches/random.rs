//! Generates record batches for the fuzzer. They hold only what a broker with default settings can serve, so that a
//! codec must read each of them.

use codec::{ApiVersion, hex};
use records::number;
use serde_json::{Value as Json, json};

use super::{complete, list, write};

type Choose<'c> = &'c mut dyn FnMut(u64) -> u64;

const NOW: u64 = 1_700_000_000_000;

/// Returns a complete value whose batches all have the magic `version`. `choose(n)` returns a number below `n`.
pub fn random(version: ApiVersion, choose: Choose) -> Json {
    // Half of the values are as a producer writes them, because many encoders can write nothing else.
    let is_produced = choose(2) == 0;
    let mut next = if is_produced { 0 } else { spread(40, choose) };
    let count = if is_produced { 1 } else { 1 + choose(3) };
    let batches: Vec<Json> = (0..count).map(|_| batch(version.0, is_produced, &mut next, choose)).collect();
    complete(&json!({ "Batches": batches }), version).expect("the value follows the definition")
}

/// Whether `bytes`, which hold `value`, are such as [`random`] generates. Mutated bytes can be readable, and still have
/// a negative offset or another value that no broker serves.
pub fn is_ordinary(value: &Json, bytes: &[u8], version: ApiVersion) -> bool {
    let within = |json: &Json, lowest: i64, bits: u32| number(json).is_none_or(|it| (lowest..1 << bits).contains(&it));
    let mut last = -1;
    let is_ordinary = |batch: &Json| {
        let records = list(&batch["Records"]);
        let all = |name: &'static str| records.iter().filter_map(move |record| number(&record[name]));
        let is_idempotent = batch["ProducerId"] != -1;
        let producer = [("ProducerId", 41), ("ProducerEpoch", 15), ("BaseSequence", 31)];
        let mut headers = records.iter().flat_map(|record| list(&record["Headers"]));
        batch["Magic"] == version.0
            && batch["IsControl"] != true
            && (batch["IsTransactional"] != true || is_idempotent)
            && producer
                .iter()
                .all(|(name, bits)| if is_idempotent { within(&batch[name], 0, *bits) } else { batch[name] == -1 })
            && within(&batch["PartitionLeaderEpoch"], -1, 31)
            && number(&batch["BaseOffset"])
                .is_none_or(|base| (last + 1..=all("Offset").next().unwrap_or(-1)).contains(&base))
            && number(&batch["MaxTimestamp"]).is_none_or(|max| Some(max) == all("Timestamp").max())
            && within(&batch["BaseTimestamp"], 0, 41)
            && records.iter().all(|record| within(&record["Offset"], 0, 41) && within(&record["Timestamp"], 0, 41))
            && all("Offset").all(|offset| std::mem::replace(&mut last, offset) < offset)
            && headers.all(|header| header["Key"].is_string())
    };
    list(&value["Batches"]).iter().all(is_ordinary) && write(value).is_ok_and(|written| written == bytes)
}

/// A number of up to `bits` bits, at most 40. Each size is as likely as any other.
fn spread(bits: u64, choose: Choose) -> u64 {
    let bits = choose(bits + 1);
    // One choice has at most 31 bits.
    (choose(1 << 20) << 20 | choose(1 << 20)) % (1 << bits)
}

fn bytes(choose: Choose) -> Json {
    if choose(5) == 0 {
        return Json::Null;
    }
    // Few different bytes, so that there is something to compress.
    let (length, kinds) = (spread(9, choose), 1 + spread(8, choose));
    json!({ "hex": hex(&Vec::from_iter((0..length).map(|_| choose(kinds).to_le_bytes()[0]))) })
}

fn batch(magic: i16, is_produced: bool, next: &mut u64, choose: Choose) -> Json {
    let codecs = &["none", "gzip", "snappy", "lz4", "zstd"][..if magic == 2 { 5 } else { 4 }];
    let codec = if choose(2) == 0 { "none" } else { codecs[choose(codecs.len() as u64) as usize] };
    let appended = (!is_produced && magic > 0 && choose(4) == 0).then(|| NOW + spread(30, choose));
    let count = if magic < 2 && codec == "none" { 1 } else { 1 + spread(3, choose) };
    let base = *next;
    let record = |_| {
        let gap = if is_produced || choose(3) > 0 { 0 } else { spread(16, choose) };
        *next += gap + 1;
        let timestamp = appended.unwrap_or_else(|| NOW - spread(40, choose));
        let header = |index| json!({ "Key": format!("h{index}{}", "é".repeat(spread(6, choose) as usize)), "Value": bytes(choose) });
        let headers: Vec<Json> = (0..*next % 3).map(header).collect();
        json!({ "Offset": *next - 1, "Timestamp": timestamp, "Key": bytes(choose), "Value": bytes(choose), "Headers": headers })
    };
    let records: Vec<Json> = (0..count).map(record).collect();
    let mut batch = json!({
        "Magic": magic, "Codec": codec, "TimestampType": if appended.is_some() { "LogAppendTime" } else { "CreateTime" },
        "BaseOffset": base, "LastOffsetDelta": *next - 1 - base, "BaseTimestamp": records[0]["Timestamp"],
        "MaxTimestamp": records.iter().filter_map(|record| record["Timestamp"].as_u64()).max(),
        "PartitionLeaderEpoch": if is_produced { -1 } else { spread(20, choose).cast_signed() },
        "Records": records,
    });
    if choose(2) == 0 {
        batch["ProducerId"] = spread(40, choose).into();
        batch["ProducerEpoch"] = spread(14, choose).into();
        batch["BaseSequence"] = spread(30, choose).into();
        batch["IsTransactional"] = (choose(2) == 0).into();
    }
    batch
}
