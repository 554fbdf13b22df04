//! Each written case that reads its topic, once more on a log with a history: earlier records, which are deleted.
//! All offsets of the case move up by their number.

use codec::{ApiVersion, VersionRange};
use serde_json::{Value as Json, json};

use super::requests::logs::delete_records;
use super::step::version_of;
use crate::case::bundled;

const READERS: [&str; 5] = ["Fetch", "ListOffsets", "OffsetForLeaderEpoch", "DescribeProducers", "ShareFetch"];
/// After these a case has a second log, whose offsets start at 0.
const CREATORS: [&str; 3] = ["CreateTopics", "CreatePartitions", "DeleteTopics"];
/// The topic of the first refuses old records. In the second, Apache Kafka finds the greatest timestamp in a deleted one.
const EXCUSED: [&str; 2] = ["timestamp-too-far-back", "time-in-an-empty-topic"];
/// The number of earlier records.
const EARLIER: i64 = 7;

/// Returns the API, the id and the case of each cell.
pub(super) fn cases() -> Vec<(&'static str, String, Json)> {
    let mut all = Vec::new();
    for (_, text) in bundled::texts("broker") {
        let file: Json = serde_json::from_str(text).unwrap_or_default();
        let Some((api, usual)) = file["api"].as_str().and_then(version_of) else { continue };
        for case in file["cases"].as_array().into_iter().flatten().filter(|case| can_age(api, case)) {
            let versions = case["versions"].as_str().and_then(|text| text.parse::<VersionRange>().ok());
            let nearest = versions.and_then(|all| all.iter().min_by_key(|version| version.0.abs_diff(usual)));
            let (Some(version), Some(slug)) = (nearest, case["id"].as_str()) else { continue };
            let slug = format!("aged-{slug}");
            all.push((
                api,
                format!("broker/{}/v{version}/{slug}", cases::kebab(api)),
                aged(case.clone(), &slug, version),
            ));
        }
    }
    all
}

fn can_age(api: &str, case: &Json) -> bool {
    let steps = || case["steps"].as_array().into_iter().flatten();
    let sends = |apis: &[&str]| steps().any(|step| apis.contains(&step["api"].as_str().unwrap_or(api)));
    let (given, configs) = (&case["given"], &case["given"]["topic"]);
    // A compacted topic refuses DeleteRecords, and retention would race with it.
    let cleans_itself = ["cleanup.policy", "retention.ms", "retention.bytes"].iter().any(|key| !configs[key].is_null());
    let is_plain = given["cluster"].is_null() && given["listener"].is_null() && case["consent"] != "hostile";
    let is_excused = EXCUSED.iter().any(|slug| case["id"] == *slug);
    configs.is_object() && !is_excused && is_plain && !cleans_itself && sends(&READERS) && !sends(&CREATORS)
}

fn aged(mut case: Json, slug: &str, version: ApiVersion) -> Json {
    shift("", &mut case);
    let record = json!({ "Key": "old", "Value": "old", "Timestamp": 1 });
    let earlier = [3, EARLIER as usize - 3].map(|count| json!({ "Records": vec![&record; count] }));
    prepend(&mut case["given"]["records"], earlier);
    prepend(&mut case["steps"], [delete_records(EARLIER).needed().into_json()]);
    for variant in case.get_mut("variants").and_then(Json::as_array_mut).into_iter().flatten() {
        variant["step"] = variant["step"].as_u64().map(|step| step + 1).into();
    }
    let requires = case["requires"].as_str().unwrap_or_default().trim_end_matches('.');
    case["requires"] = format!("{requires} (after {EARLIER} deleted records, which add to each offset).").into();
    (case["id"], case["versions"]) = (slug.into(), version.to_string().into());
    // The written case and the table `history` judge what is a must. Here each such fault would fail a second time.
    if case["level"] == "must" {
        case["level"] = "should".into();
    }
    if case["consent"].is_null() || case["consent"] == "describe" {
        case["consent"] = "writes".into();
    }
    case.as_object_mut().into_iter().for_each(|keys| keys.retain(|key, _| key != "harm" && key != "stated"));
    case
}

fn prepend(list: &mut Json, first: impl IntoIterator<Item = Json>) {
    *list = first.into_iter().chain(list.as_array().cloned().unwrap_or_default()).collect();
}

/// Raises each offset of a log. `field` is the name or the path of the value.
fn shift(field: &str, json: &mut Json) {
    let name = field.trim_end_matches("[]");
    let is_offset = ["Offset", "Watermark", "OldStyleOffsets"].iter().any(|end| name.ends_with(end));
    match json {
        // A producer numbers its records from 0.
        _ if field.eq_ignore_ascii_case("records") => {}
        Json::Array(elements) => elements.iter_mut().for_each(|element| shift(field, element)),
        // Below an offset, an object is a matcher.
        Json::Object(fields) => {
            fields.iter_mut().for_each(|(key, value)| shift(if is_offset { field } else { key }, value))
        }
        _ if is_offset && let Some(offset @ 0..) = json.as_i64() => *json = offset.saturating_add(EARLIER).into(),
        _ => {}
    }
}
