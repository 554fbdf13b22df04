//! The faults in record batches. Each changes what the reference codec is asked, or what it answers.

use cases::batches::{entries, list, sealed};
use codec::{Protocol, hex, parse_hex};
use records::{Codec, number};
use serde_json::{Value as Json, json};

use super::Switch::{self, *};
use crate::codecs::reference;

/// The size of a batch's header, and where its checksum and its compression are.
const HEADER: usize = 61;
const CRC: std::ops::Range<usize> = 17..21;
const CODEC_AT: usize = 22;
/// The size of the header of snappy-java's stream.
const STREAM_HEADER: usize = 16;

pub(super) fn answer(protocol: &Protocol, fault: Option<Switch>, request: &Json) -> Json {
    let Some(fault) = fault else { return reference::answer(protocol, request) };
    let mut request = request.clone();
    if let Some(bytes) = request["bytes"].as_str().and_then(|text| parse_hex(text).ok()) {
        let Some(bytes) = seen(fault, &bytes) else { return json!({ "error": "cannot read the batch" }) };
        request["bytes"] = hex(&bytes).into();
    } else if fault == MaxTimestampOfLast {
        for batch in batches(&mut request) {
            batch["MaxTimestamp"] = list(&batch["Records"]).last().map_or(0.into(), |last| last["Timestamp"].clone());
        }
    }
    let mut answer = reference::answer(protocol, &request);
    batches(&mut answer).for_each(|batch| misread(fault, batch));
    if let Some(mut bytes) = answer["bytes"].as_str().and_then(|text| parse_hex(text).ok())
        && fault == BatchChecksumOfZero
    {
        bytes.get_mut(CRC).into_iter().flatten().for_each(|byte| *byte = 0);
        answer["bytes"] = hex(&bytes).into();
    }
    answer
}

fn batches(line: &mut Json) -> impl Iterator<Item = &mut Json> {
    line.pointer_mut("/value/Batches").and_then(Json::as_array_mut).into_iter().flatten()
}

/// Returns the bytes that a faulty reader acts on, or `None` if it rejects them.
fn seen(fault: Switch, bytes: &[u8]) -> Option<Vec<u8>> {
    let (entries, cut) = entries(bytes);
    let mut seen = Vec::new();
    for entry in entries {
        let is_new = entry.len() >= HEADER && entry[CRC.start - 1] == 2;
        let snappy = (is_new && Codec::of(entry[CODEC_AT].into()) == Ok(Codec::Snappy)).then(|| &entry[HEADER..]);
        let stream = snappy.filter(|snappy| snappy.starts_with(b"\x82SNAPPY"));
        match fault {
            SnappyStreamRefused if stream.is_some() => return None,
            RawSnappyRefused if snappy.is_some() && stream.is_none() => return None,
            FirstSnappyBlockOnly if stream.is_some() => {
                let first = u32::from_be_bytes(*stream?.get(STREAM_HEADER..)?.first_chunk()?) as usize;
                seen.extend(sealed(entry.get(..HEADER + STREAM_HEADER + 4 + first)?));
            }
            BatchChecksumIgnored => seen.extend(sealed(entry)),
            EmptyBatchEndsReading if is_new && entry.len() == HEADER => return Some(seen),
            FirstBatchOnly => return Some(entry.to_vec()),
            _ => seen.extend(entry),
        }
    }
    (fault != CutBatchRefused || cut.is_empty()).then(|| [&seen, cut].concat())
}

fn misread(fault: Switch, batch: &mut Json) {
    let (base_offset, base_time) = (number(&batch["BaseOffset"]), number(&batch["BaseTimestamp"]));
    let is_wrapper = batch["Magic"] == 1 && batch["Codec"] != "none";
    if fault == ControlFlagLost {
        batch["IsControl"] = false.into();
    }
    for (index, record) in (0_i64..).zip(batch["Records"].as_array_mut().into_iter().flatten()) {
        match (fault, base_offset, base_time.zip(number(&record["Timestamp"]))) {
            (TimestampDeltaInt32, _, Some((base, time))) => {
                record["Timestamp"] = base.wrapping_add((time.wrapping_sub(base) as i32).into()).into();
            }
            (OffsetGapsClosed, Some(base), _) => record["Offset"] = base.wrapping_add(index).into(),
            (WrappedOffsetsRelative, ..) if is_wrapper => record["Offset"] = index.into(),
            (NullRecordValueEmpty, ..) if record["Value"].is_null() => record["Value"] = json!({ "hex": "" }),
            (RepeatedHeadersMerged, Some(_), _) => {
                record["Headers"].as_array_mut().into_iter().for_each(|all| all.dedup_by(|a, b| a["Key"] == b["Key"]));
            }
            _ => {}
        }
    }
}
