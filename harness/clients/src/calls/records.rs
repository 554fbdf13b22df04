//! Judges the records that a client reads or writes: their content, their order and any duplicates.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use codec::{MessageKind, Protocol, decode_frame};
use messages::owned::{FetchRequest, Message as _};
use serde_json::{Value as Json, json};

use super::ClientCase;
use super::compare::{Deviation, deviation, differs};
use super::record::Driven;
use crate::server::ServedRequest;
use base::rows::{Class, Kind};
use base::wire::header::Header;

/// Records by partition.
type ByPartition = BTreeMap<i64, Vec<Json>>;

/// The fields that every record has, even if a case or an adapter omits them.
const FIELDS: [(&str, Json); 2] = [("Key", Json::Null), ("Value", Json::Null)];

fn elements<'j>(json: &'j Json, field: &str) -> &'j [Json] {
    json[field].as_array().map_or(&[], Vec::as_slice)
}

fn number(json: &Json) -> i64 {
    records::number(json).unwrap_or(-1)
}

/// Returns the client's records by partition, and the first result with an error, if any.
pub(crate) fn shown(results: &[Json]) -> (ByPartition, Option<&Json>) {
    let mut all = ByPartition::new();
    for result in results {
        all.entry(number(&result["Partition"])).or_default().extend_from_slice(elements(result, "Records"));
    }
    let failed = |result: &&Json| !result["error"].is_null() || !matches!(result["ErrorCode"].as_i64(), None | Some(0));
    (all, results.iter().find(failed))
}

/// Checks that the client returned exactly the expected records. If it `failed`, a prefix of them is enough.
pub(crate) fn read(case: &ClientCase, driven: &Driven, got: &ByPartition, failed: bool) -> Result<(), Box<Deviation>> {
    let due = case.expect.records.clone().unwrap_or_default();
    let shows = |field: &str| field == "Offset" || driven.shows.as_ref().is_none_or(|shows| shows.contains(field));
    compare(&due, got, &shows, failed, ["the client does not return", "the client returns"])
}

/// Whether a Fetch request starts after this offset in any partition.
pub(crate) fn fetches_past(exchange: &ServedRequest, offset: i64) -> bool {
    let request = exchange.api.and_then(|(key, version)| {
        let body = Header { key, version, correlation_id: 0 }.request_body(&exchange.request).ok()?;
        FetchRequest::decode(version, body).ok()
    });
    let mut partitions = request.iter().flat_map(|request| &request.topics).flat_map(|topic| &topic.partitions);
    partitions.any(|partition| partition.fetch_offset > offset)
}

/// Checks that the broker received each expected record exactly once.
pub(crate) fn written(protocol: &Protocol, case: &ClientCase, driven: &Driven) -> Result<(), Box<Deviation>> {
    let asked = || {
        let of = |resource: &Json| (number(&resource["Partition"]), elements(resource, "Records").to_vec());
        case.operation.resources().iter().map(of).collect()
    };
    let due = case.expect.records.clone().unwrap_or_else(asked);
    let mut log: BTreeMap<i64, BTreeMap<i64, Vec<Json>>> = BTreeMap::new();
    for exchange in &driven.exchanges {
        let Some(((key, version), Ok(request))) = exchange.api.zip(Some(&exchange.decoded)) else { continue };
        if !exchange.is_of(protocol, case.operation.api) {
            continue;
        }
        let specs = [MessageKind::Request, MessageKind::Response].map(|kind| protocol.api_by_key(key, kind));
        let ([Some(spec), Some(answer)], Some(frame)) = (specs, &exchange.answer) else { continue };
        let body = records::unpacked(spec, request.body.clone()).map_err(|what| {
            deviation(
                Class::WrongBytes,
                Kind::MalformedRecords.saying(format!("{} contains malformed records: {what}", spec.name)),
            )
        })?;
        let Ok(layout) = protocol.frame_layout(answer, version) else { continue };
        let Ok(decoded) = decode_frame(&layout, frame) else { continue };
        let answered = decoded.body().value().to_json();
        let results = elements(&answered, "Responses").iter().flat_map(|topic| elements(topic, "PartitionResponses"));
        let results: Vec<&Json> = results.collect();
        for partition in elements(&body, "TopicData").iter().flat_map(|topic| elements(topic, "PartitionData")) {
            let index = number(&partition["Index"]);
            let Some(result) = results.iter().find(|result| number(&result["Index"]) == index) else { continue };
            if number(&result["ErrorCode"]) == 0 {
                // A duplicate batch gets its original offset, so it replaces the earlier entry.
                let batch = elements(partition, "Records")
                    .iter()
                    .flat_map(|batch| elements(batch, "Records"))
                    .cloned()
                    .collect();
                log.entry(index).or_default().insert(number(&result["BaseOffset"]), batch);
            }
        }
    }
    let got = log.into_iter().map(|(index, batches)| (index, batches.into_values().flatten().collect())).collect();
    compare(&due, &got, &|field| field != "Offset", false, ["the client does not write", "the client writes"])
}

fn compare(
    due: &ByPartition,
    got: &ByPartition,
    shows: &dyn Fn(&str) -> bool,
    in_part: bool,
    [lacks, has]: [&str; 2],
) -> Result<(), Box<Deviation>> {
    let none = Vec::new();
    let partitions = due.keys().chain(got.keys().filter(|index| !due.contains_key(index)));
    for index in partitions {
        let (due, got) = (due.get(index).unwrap_or(&none), got.get(index).unwrap_or(&none));
        let path = |number: usize| format!("Partitions[{index}].Records[{number}]");
        for (number, due) in due.iter().enumerate() {
            let Some(record) = got.get(number) else {
                if in_part {
                    break;
                }
                return Err(differs(
                    Class::Lossy,
                    &path(number),
                    due,
                    &Json::Null,
                    Kind::MissingRecord.saying(format!("{lacks} a record")),
                ));
            };
            let Some((field, want, shown)) = difference(due, record, shows) else { continue };
            // Leave fields that the case does not state out of the evidence.
            let record = &stated(record, due);
            let is_later = || got[number..].iter().any(|later| difference(due, later, shows).is_none());
            let order = due["Offset"].as_i64().zip(record["Offset"].as_i64()).map(|(due, got)| got.cmp(&due));
            return Err(match order.unwrap_or(if is_later() { Ordering::Less } else { Ordering::Equal }) {
                Ordering::Less => differs(
                    Class::InventedValue,
                    &path(number),
                    due,
                    record,
                    Kind::InventsRecord.saying(format!("{has} an unexpected record")),
                ),
                Ordering::Equal => {
                    let at = format!("{}.{field}", path(number));
                    differs(
                        Class::WrongValue,
                        &at,
                        &want,
                        &shown,
                        Kind::WrongRecordField.saying(format!("{has} the wrong {field}")),
                    )
                }
                Ordering::Greater => differs(
                    Class::Lossy,
                    &path(number),
                    due,
                    record,
                    Kind::MissingRecord.saying(format!("{lacks} a record")),
                ),
            });
        }
        if let Some(more) = got.get(due.len()) {
            return Err(differs(
                Class::InventedValue,
                &path(due.len()),
                &Json::Null,
                more,
                Kind::InventsRecord.saying(format!("{has} an extra record")),
            ));
        }
    }
    Ok(())
}

/// Returns `record` with only the fields that `other` states and those that every record has.
fn stated(record: &Json, other: &Json) -> Json {
    let mut record = record.clone();
    if let Some(fields) = record.as_object_mut() {
        fields.retain(|field, _| !other[field].is_null() || FIELDS.iter().any(|(always, _)| field == always));
    }
    record
}

/// Returns the first field in which a record differs from the expected one.
fn difference(due: &Json, got: &Json, shows: &dyn Fn(&str) -> bool) -> Option<(String, Json, Json)> {
    let mut due = due.as_object().cloned().unwrap_or_default();
    for (field, value) in FIELDS {
        due.entry(field).or_insert(value);
    }
    let is_shown = |field: &str| ["Key", "Value"].contains(&field) || shows(field);
    let wrong = |(field, want): (&String, &Json)| {
        let (want, shown) = (normal(want), normal(&got[field]));
        (want != shown).then(|| (field.clone(), want, shown))
    };
    due.iter().filter(|(field, _)| is_shown(field)).find_map(wrong)
}

/// Normalizes a value for comparison. Numbers above 2^53 may be strings, and headers may omit a null value.
fn normal(value: &Json) -> Json {
    match value {
        Json::Array(headers) => headers.iter().map(|header| json!([header["Key"], normal(&header["Value"])])).collect(),
        Json::Number(number) => number.to_string().into(),
        other => other.clone(),
    }
}
