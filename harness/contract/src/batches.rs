//! The places within record batches that the broker fills: the leader epoch of each batch, and all of a transaction's marker.
//! The rest of a batch is the producer's, and the invariants compare it with what was written.

use codec::{Fixed, Value, WireType};
use records::{Budget, OwnedBatch};

use crate::class::Sort;

const LENGTH_AT: usize = 8;
const EPOCH_AT: usize = 12;
const MAGIC_AT: usize = 16;
/// The low byte of the attributes, and its bit for a control batch.
const CONTROL: (usize, u8) = (22, 0x20);

const NUMBER: Sort = Sort::Wire(WireType::Fixed(Fixed::Int64));

/// Sees a value with its name below the field of the records, and may change it.
type Visit<'v> = &'v mut dyn FnMut(&str, Sort, &mut Value);

pub(crate) fn walk(bytes: &mut Vec<u8>, visit: Visit) {
    let mut start = 0;
    while let Some(length) = whole_length(&bytes[start..]) {
        let batch = &mut bytes[start..start + length];
        let mut end = start + length;
        if batch[MAGIC_AT] == 2 {
            let epoch = int32(batch, EPOCH_AT).unwrap_or(-1);
            let epoch = visited(visit, "Batch.PartitionLeaderEpoch", NUMBER, epoch.into()) as i32;
            batch[EPOCH_AT..MAGIC_AT].copy_from_slice(&epoch.to_be_bytes());
            let is_marker = batch.get(CONTROL.0).is_some_and(|attributes| attributes & CONTROL.1 != 0);
            if let Some(changed) = is_marker.then(|| walk_marker(batch, visit)).flatten() {
                let old = start..std::mem::replace(&mut end, start + changed.len());
                bytes.splice(old, changed);
            }
        }
        start = end;
    }
}

/// The length of the first batch, unless it is cut off.
fn whole_length(bytes: &[u8]) -> Option<usize> {
    let length = EPOCH_AT + usize::try_from(int32(bytes, LENGTH_AT)?).ok()?;
    (MAGIC_AT < length && length <= bytes.len()).then_some(length)
}

fn int32(bytes: &[u8], at: usize) -> Option<i32> {
    Some(i32::from_be_bytes(*bytes.get(at..)?.first_chunk()?))
}

/// Visits a number, and returns what has become of it.
fn visited(visit: Visit, name: &str, sort: Sort, number: i64) -> i64 {
    let mut value = Value::Integer(number);
    visit(name, sort, &mut value);
    if let Value::Integer(changed) = value { changed } else { number }
}

/// Returns the bytes of the marker if a visit has changed it.
fn walk_marker(bytes: &[u8], visit: Visit) -> Option<Vec<u8>> {
    let original = OwnedBatch::read_all(bytes, &mut Budget::default()).ok()?.pop()?;
    let mut marker = original.clone();
    let mut flag = Value::Bool(marker.is_transactional);
    visit("Marker.IsTransactional", Sort::Wire(WireType::Fixed(Fixed::Bool)), &mut flag);
    marker.is_transactional = flag == Value::Bool(true);
    let mut visit = |name: &str, sort, number: i64| visited(visit, &format!("Marker.{name}"), sort, number);
    marker.last_offset_delta = visit("LastOffsetDelta", NUMBER, marker.last_offset_delta.into()) as i32;
    marker.producer_id = visit("ProducerId", NUMBER, marker.producer_id);
    marker.producer_epoch = visit("ProducerEpoch", NUMBER, marker.producer_epoch.into()) as i16;
    marker.base_sequence = visit("BaseSequence", NUMBER, marker.base_sequence.into()) as i32;
    for record in &mut marker.records {
        for (name, part) in [("Key", &mut record.key), ("Value", &mut record.value)] {
            let length = part.as_ref().map_or(-1, |bytes| bytes.len() as i64);
            let length = usize::try_from(visit(&format!("{name}Length"), Sort::Code, length)).ok();
            *part = part.take().zip(length).map(|(bytes, length)| bytes.into_iter().take(length).collect());
            if let Some(version) = part.as_mut().and_then(|bytes| bytes.first_chunk_mut()) {
                let number = visit(&format!("{name}Version"), Sort::Code, i16::from_be_bytes(*version).into());
                *version = (number as i16).to_be_bytes();
            }
        }
    }
    (marker != original).then(|| marker.encode().ok())?
}
