//! The rules `one-value` and `stale-synonym`: a response must not contradict itself.

use std::collections::HashMap;

use super::Violation;
use crate::config_codes::{DYNAMIC_TOPIC_CONFIG, TOPIC};
use base::case::expect::Datum;
use base::rows::Kind;

const DEFAULT_CONFIG: i64 = 5;
/// Apache Kafka up to 3.9 overrides the value of this config if it is too old.
const OVERRULED: &str = "message.format.version";
const OTHER_VALUE: &str = "has a different value than its first synonym";

/// If a DescribeConfigs result lists a config twice, both entries must have the same value.
pub(super) fn config_twice(response: Datum) -> Option<Violation> {
    for (number, result) in response.elements_of("Results").enumerate() {
        let mut values = HashMap::new();
        for config in result.elements_of("Configs") {
            let (name, value) = (config.text_of("Name").unwrap_or_default(), config.text_of("Value"));
            if values.insert(name, value).is_some_and(|other| other != value) {
                let what = format!("Results[{number}].Configs has a config twice, with different values");
                return Some(Violation { kind: Kind::ConfigTwice, ..Violation::new("one-value", "", what) });
            }
        }
    }
    None
}

/// If ApiVersions lists an API twice, both entries must have the same versions: kafka-clients uses the last entry, and
/// other clients use the first. An exact duplicate is harmless, so a `should` case covers it.
pub(super) fn api_twice(response: Datum) -> Option<Violation> {
    let mut ranges = HashMap::new();
    for api in response.elements_of("ApiKeys") {
        let (key, range) = (api.number_of("ApiKey"), (api.number_of("MinVersion"), api.number_of("MaxVersion")));
        if ranges.insert(key, range).is_some_and(|other| other != range) {
            let what = format!("ApiKeys has API {} twice, with different versions", key.unwrap_or_default());
            return Some(Violation { kind: Kind::ApiTwice, ..Violation::new("one-value", "", what) });
        }
    }
    None
}

/// A DescribeConfigs entry must agree with its synonyms, which are listed in order of precedence (KIP-226). The entry
/// must have the first synonym's source, and the value that somebody has set there. A synonym that is set on the topic
/// itself must have the entry's name.
pub(super) fn contradicted_synonym(response: Datum) -> Option<Violation> {
    for (number, result) in response.elements_of("Results").enumerate() {
        let resource_type = result.number_of("ResourceType");
        for entry in result.elements_of("Configs") {
            if let Some(what) = contradiction(resource_type, entry) {
                let name = entry.text_of("Name").unwrap_or("?");
                let what = format!("Results[{number}].Configs[Name={name}] {what}");
                return Some(Violation { kind: Kind::ContradictsSynonyms, ..Violation::new("one-value", "", what) });
            }
        }
    }
    None
}

fn contradiction(resource_type: Option<i64>, entry: Datum<'_>) -> Option<&'static str> {
    let first = entry.elements_of("Synonyms").next()?;
    let name = entry.text_of("Name");
    let of_topic = |synonym: &Datum<'_>| synonym.number_of("Source") == Some(DYNAMIC_TOPIC_CONFIG);
    if entry.elements_of("Synonyms").filter(of_topic).any(|synonym| synonym.text_of("Name") != name) {
        return Some("has a topic-level synonym that belongs to another config");
    }
    if entry.number_of("ConfigSource") != first.number_of("Source") {
        return Some("has a different source than its first synonym");
    }
    (has_other_value(resource_type, entry) && !may_be_derived(resource_type, entry)).then_some(OTHER_VALUE)
}

/// Describes the first entry whose value is right although its first synonym has another. That misleads only a person
/// who wants to know where the value comes from.
pub(super) fn stale_synonym(response: Datum) -> Option<String> {
    response.elements_of("Results").enumerate().find_map(|(number, result)| {
        let kind = result.number_of("ResourceType");
        let is_stale = |entry: &Datum| has_other_value(kind, *entry) && may_be_derived(kind, *entry);
        let name = result.elements_of("Configs").find(is_stale)?.text_of("Name")?;
        Some(format!("Results[{number}].Configs[Name={name}] {OTHER_VALUE}"))
    })
}

fn has_other_value(resource_type: Option<i64>, entry: Datum<'_>) -> bool {
    let Some(first) = entry.elements_of("Synonyms").next() else { return false };
    let names = entry.text_of("Name").zip(first.text_of("Name"));
    let is_shown = entry.field("IsSensitive").is_some_and(|sensitive| sensitive.is(&false.into()));
    names.is_some_and(|(name, synonym)| is_same_setting(resource_type, name, synonym))
        && is_shown
        && !is_same_value(entry.text_of("Value"), first.text_of("Value"))
}

/// Whether a broker may have derived the value of a topic from another config, or normalized it. Apache Kafka does so in
/// `KafkaConfig.extractLogConfigMap`, and lists its synonyms as they were written.
fn may_be_derived(resource_type: Option<i64>, entry: Datum<'_>) -> bool {
    let Some(first) = entry.elements_of("Synonyms").next().filter(|_| resource_type == Some(TOPIC)) else {
        return false;
    };
    let written = first.text_of("Value").and_then(|value| value.trim().parse::<i64>().ok());
    match (first.number_of("Source"), entry.text_of("Name")) {
        (Some(DEFAULT_CONFIG), _) => true,
        (Some(DYNAMIC_TOPIC_CONFIG), _) => false,
        // At their default, these give way to the deprecated log.message.timestamp.difference.max.ms (KIP-937).
        (_, Some("message.timestamp.before.max.ms" | "message.timestamp.after.max.ms")) => written == Some(i64::MAX),
        (_, Some("retention.ms")) => written.is_some_and(i64::is_negative) && entry.text_of("Value") == Some("-1"),
        _ => false,
    }
}

/// Whether a synonym must have the entry's value. For a broker config the names must be equal: log.retention.ms is
/// unset if log.retention.hours is set. A topic config also inherits a broker config in the same unit, as retention.ms
/// does log.retention.ms.
fn is_same_setting(resource_type: Option<i64>, entry: &str, synonym: &str) -> bool {
    let unit = |name: &str| name.rsplit('.').next().map(str::to_owned);
    let inherited = resource_type == Some(TOPIC) && unit(entry) == unit(synonym);
    entry != OVERRULED && (entry == synonym || inherited)
}

/// Whether two strings mean the same value. A synonym may keep the spelling of a file: spaces, `TRUE` or `0.50`.
fn is_same_value(entry: Option<&str>, synonym: Option<&str>) -> bool {
    let (Some(entry), Some(synonym)) = (entry, synonym) else { return entry == synonym };
    let elements = |text: &str| text.split(',').map(|element| element.trim().to_owned()).collect::<Vec<_>>();
    let is_bool = |text: &str| ["true", "false"].iter().any(|word| text.eq_ignore_ascii_case(word));
    let same = |(one, other): (&String, &String)| {
        let numbers = || match (one.parse::<i64>(), other.parse::<i64>()) {
            (Ok(one), Ok(other)) => one == other,
            _ => matches!((one.parse::<f64>(), other.parse::<f64>()), (Ok(one), Ok(other)) if one == other),
        };
        one == other || is_bool(one) && one.eq_ignore_ascii_case(other) || numbers()
    };
    let (entry, synonym) = (elements(entry), elements(synonym));
    entry.len() == synonym.len() && entry.iter().zip(&synonym).all(same)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config_codes::BROKER;
    use serde_json::{Value as Json, json};

    /// Checks an entry (name, value, source) against synonyms of the same shape.
    fn says(resource_type: i64, entry: (&str, Json, i64), synonyms: &[(&str, Json, i64)]) -> Option<&'static str> {
        let synonym =
            |(name, value, source): &(&str, Json, i64)| json!({ "Name": name, "Value": value, "Source": source });
        let (name, value, source) = entry;
        let synonyms: Vec<Json> = synonyms.iter().map(synonym).collect();
        let entry = json!({
            "Name": name, "Value": value, "ConfigSource": source, "IsSensitive": false, "Synonyms": synonyms,
        });
        contradiction(Some(resource_type), (&entry).into())
    }

    #[test]
    fn what_is_in_force_is_the_first_synonym() {
        let own = ("retention.ms", json!("6"), 1);
        let inherited = ("log.retention.ms", json!("7"), 5);
        let synonyms = [own.clone(), inherited.clone()];
        assert_eq!(says(TOPIC, own.clone(), &synonyms), None);
        assert!(says(TOPIC, ("retention.ms", json!("7"), 1), &synonyms).unwrap().contains("value"));
        assert!(says(TOPIC, ("retention.ms", json!(null), 1), &synonyms).unwrap().contains("value"));
        assert!(says(TOPIC, ("retention.ms", json!("6"), 5), &synonyms).unwrap().contains("source"));
        assert!(says(TOPIC, ("segment.ms", json!("6"), 1), &synonyms).unwrap().contains("another config"));
        // After a DELETE, and with the broker's value changed by one digit.
        assert_eq!(says(TOPIC, ("retention.ms", json!("7"), 5), std::slice::from_ref(&inherited)), None);
        assert!(says(TOPIC, ("retention.ms", json!("71"), 4), &[("log.retention.ms", json!("7"), 4)]).is_some());
        assert_eq!(says(TOPIC, ("flush.ms", json!("9"), 5), &[]), None);
    }

    /// Apache Kafka 3.9.2 gives the first three answers.
    #[test]
    fn a_derived_value_is_no_contradiction() {
        let (before, longest) = ("message.timestamp.before.max.ms", json!(i64::MAX.to_string()));
        for (name, value, written, source, is_legal) in [
            (before, "86400000", longest.clone(), 5, true),
            (before, "86400000", longest, 4, true),
            ("retention.ms", "-1", json!("-5"), 4, true),
            (before, "86400000", json!("1000"), 4, false),
            ("retention.ms", "1000", json!("-5"), 4, false),
        ] {
            let said = says(TOPIC, (name, json!(value), source), &[(&format!("log.{name}"), written, source)]);
            assert_eq!(said.is_none(), is_legal, "{name} = {value} from source {source}");
        }
    }

    #[test]
    fn a_synonym_in_another_unit_has_another_value() {
        let hours = [("log.retention.hours", json!("168"), 4)];
        assert_eq!(says(TOPIC, ("retention.ms", json!("604800000"), 4), &hours), None);
        assert_eq!(says(BROKER, ("log.retention.ms", json!(null), 4), &hours), None);
        assert!(says(BROKER, ("log.retention.hours", json!("169"), 4), &hours).is_some());
        let scheduler = [("log.flush.scheduler.interval.ms", json!("5"), 4)];
        assert_eq!(says(BROKER, ("log.flush.interval.ms", json!(null), 4), &scheduler), None);
    }

    #[test]
    fn a_value_may_be_written_otherwise_in_a_file() {
        for (entry, synonym) in [("true", "TRUE"), ("0.5", "0.50 "), ("a,b", "a, b"), ("168", " 168"), ("", " ")] {
            assert!(is_same_value(Some(entry), Some(synonym)), "{entry}");
        }
        for (entry, synonym) in
            [("gzip", "GZIP"), ("1", "true"), ("a,b", "b,a"), ("9007199254740993", "9007199254740992")]
        {
            assert!(!is_same_value(Some(entry), Some(synonym)), "{entry}");
        }
    }
}
