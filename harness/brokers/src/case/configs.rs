//! The broker settings that a case depends on. A default is no rule, so a case fits itself to the broker's limits, or is
//! skipped with the setting to change.

use std::collections::BTreeMap;
use std::convert::Infallible;

use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use base::api::{self, Limit};

/// A timeout is not shortened below this many milliseconds, because it could expire during the case.
const SHORTEST_MS: i64 = 5000;
/// The length of the longest string of the protocol.
const LONGEST_TEXT: i64 = 32_767;

/// The field of CreateTopics and of a streams topology, in requests and in responses.
pub(crate) const REPLICATION_FACTOR: &str = "ReplicationFactor";

/// What a case needs of one broker config.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Need {
    /// This number or a higher one.
    AtLeast(i64),
    /// This number or a lower one.
    AtMost(i64),
    /// One of these values.
    OneOf(Vec<String>),
    /// Any value but this one.
    Not(String),
    /// No value.
    Unset,
}

impl Need {
    /// Checks the broker's value of `config`. The error says what to change.
    pub(crate) fn check(&self, config: &str, value: &str) -> Result<(), Unmet> {
        let number = value.parse::<i64>().ok();
        let (is_met, wanted) = match self {
            Need::AtLeast(least) => (number.is_none_or(|number| number >= *least), format!("{least} or more")),
            Need::AtMost(most) => (number.is_none_or(|number| number <= *most), format!("{most} or less")),
            Need::OneOf(values) => (values.iter().any(|one| one.eq_ignore_ascii_case(value)), values.join(" or ")),
            Need::Not(other) => (other != value, "another value".to_owned()),
            Need::Unset => (false, String::new()),
        };
        let remedy = if matches!(self, Need::Unset) { "remove it".to_owned() } else { format!("set it to {wanted}") };
        if is_met { Ok(()) } else { Err(Unmet { setting: format!("{config}={value}"), remedy }) }
    }
}

/// A setting of the broker that keeps a case from running.
#[derive(Debug, thiserror::Error)]
#[error("the broker has {setting}: {remedy} to run this case")]
pub(crate) struct Unmet {
    setting: String,
    remedy: String,
}

/// A transcript stores the reason for a skipped case as text.
impl From<Unmet> for String {
    fn from(unmet: Unmet) -> String {
        unmet.to_string()
    }
}

/// The limits that apply to requests of an API.
pub(crate) fn limits_of(api: &str) -> &'static [Limit] {
    api::named(api).map_or(&[], |facts| &facts.limits)
}

/// Fits a request to the broker's limits, which `configs` holds by name. If `expects` holds for the error of a limit, the
/// request must exceed that limit. The error says which setting to change if the request cannot fit.
pub(crate) fn fit(
    api: &str,
    body: &mut Json,
    configs: &BTreeMap<String, i64>,
    expects: &dyn Fn(i16) -> bool,
) -> Result<(), Unmet> {
    limits_of(api).iter().try_for_each(|limit| {
        let bound = |name: &String| Some((name.clone(), *configs.get(name)?));
        let (min, max) = (limit.min.as_ref().and_then(bound), bound(&limit.max));
        let fit = if expects(limit.error) { exceed } else { stay_within };
        each_field(body, &limit.field, &mut |value| fit(value, min.as_ref(), max.as_ref()))
    })
}

/// Puts the partitions that a request creates on `node`. In a cluster, another node might lead them otherwise.
pub(crate) fn place_on(replicas: &[i64], body: &mut Json) {
    for topic in body.get_mut("Topics").and_then(Json::as_array_mut).into_iter().flatten() {
        let (total, added) = (topic["NumPartitions"].as_i64(), topic["Count"].as_i64());
        if let Some(count @ 1..) =
            total.filter(|_| topic["ReplicationFactor"] == 1 && topic["Assignments"] == json!([]))
        {
            (topic["NumPartitions"], topic["ReplicationFactor"]) = ((-1).into(), (-1).into());
            topic["Assignments"] =
                (0..count).map(|index| json!({ "PartitionIndex": index, "BrokerIds": replicas })).collect();
        } else if let Some(count) = added.filter(|_| topic["Assignments"].is_null()) {
            // A scratch topic starts with one partition.
            topic["Assignments"] = (1..count).map(|_| json!({ "BrokerIds": replicas })).collect();
        }
    }
}

/// Asks for so many replicas wherever a request asks for one.
pub(crate) fn replicate(replicas: i16, body: &mut Json) {
    let Ok(()) = each_field::<Infallible>(body, REPLICATION_FACTOR, &mut |factor| {
        if *factor == 1 {
            *factor = replicas.into();
        }
        Ok(())
    });
}

/// The name and the value of a config.
type Bound<'b> = Option<&'b (String, i64)>;

fn require(bound: Bound, need: Need) -> Result<(), Unmet> {
    bound.map_or(Ok(()), |(config, value)| need.check(config, &value.to_string()))
}

fn stay_within(value: &mut Json, min: Bound, max: Bound) -> Result<(), Unmet> {
    if let Some(text) = value.as_str() {
        // Later steps expect this text, so it cannot be shortened.
        return require(max, Need::AtLeast(text.len() as i64));
    }
    let Some(number) = value.as_i64() else { return Ok(()) };
    require(max, Need::AtLeast(number.min(SHORTEST_MS)))?;
    let raised = min.map_or(number, |(_, min)| number.max(*min));
    *value = max.map_or(raised, |(_, max)| raised.min(*max)).into();
    Ok(())
}

fn exceed(value: &mut Json, min: Bound, max: Bound) -> Result<(), Unmet> {
    match value {
        // It belongs to an item that the broker has to accept.
        Json::String(text) if text.is_empty() => Ok(()),
        Json::String(text) => {
            require(max, Need::AtMost(LONGEST_TEXT - 1))?;
            if let Some((_, max)) = max {
                *text = "m".repeat(usize::try_from(max + 1).unwrap_or(1));
            }
            Ok(())
        }
        _ => match value.as_i64() {
            Some(number) if min.is_some_and(|(_, min)| number < *min) => Ok(()),
            Some(number) if number < SHORTEST_MS => require(min, Need::AtLeast(number + 1)),
            Some(number) => require(max, Need::AtMost(number - 1)),
            None => Ok(()),
        },
    }
}

fn each_field<E>(json: &mut Json, name: &str, change: &mut dyn FnMut(&mut Json) -> Result<(), E>) -> Result<(), E> {
    match json {
        Json::Object(fields) => fields
            .iter_mut()
            .try_for_each(|(field, value)| if field == name { change(value) } else { each_field(value, name, change) }),
        Json::Array(elements) => elements.iter_mut().try_for_each(|element| each_field(element, name, change)),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fitted(api: &str, mut body: Json, configs: &[(&str, i64)], is_rejected: bool) -> Result<Json, String> {
        let configs = configs.iter().map(|(name, value)| ((*name).to_owned(), *value)).collect();
        fit(api, &mut body, &configs, &|_| is_rejected).map(|()| body).map_err(String::from)
    }

    #[test]
    fn the_topics_of_a_topology_get_the_replicas_of_the_policy() {
        let topology = |factor: i16| {
            let topics = json!([{ "ReplicationFactor": factor }, { "ReplicationFactor": 0 }]);
            json!({ "Topology": { "Subtopologies": [{ "StateChangelogTopics": topics }] } })
        };
        let mut body = topology(1);
        replicate(3, &mut body);
        assert_eq!(body, topology(3));
    }

    #[test]
    fn timeouts_move_inside_the_limits() {
        let limits = [("group.min.session.timeout.ms", 20_000), ("group.max.session.timeout.ms", 25_000)];
        for (given, sent) in [(10_000, 20_000), (22_000, 22_000), (30_000, 25_000)] {
            let body = fitted("JoinGroup", json!({ "SessionTimeoutMs": given }), &limits, false);
            assert_eq!(body, Ok(json!({ "SessionTimeoutMs": sent })));
        }
        let too_short = [("transaction.max.timeout.ms", 900)];
        let error = fitted("InitProducerId", json!({ "TransactionTimeoutMs": 60_000 }), &too_short, false).unwrap_err();
        assert_eq!(error, "the broker has transaction.max.timeout.ms=900: set it to 5000 or more to run this case");
    }

    #[test]
    fn a_request_that_must_be_rejected_exceeds_the_limit_or_is_skipped() {
        let commit = |text: &str| json!({ "Topics": [{ "Partitions": [{ "CommittedMetadata": text }] }] });
        let with = |limit| fitted("OffsetCommit", commit("mm"), &[("offset.metadata.max.bytes", limit)], true);
        assert_eq!(with(4), Ok(commit("mmmmm")));
        assert_eq!(fitted("OffsetCommit", commit(""), &[("offset.metadata.max.bytes", 4)], true), Ok(commit("")));
        assert!(with(1 << 20).unwrap_err().contains("set it to 32766 or less"));
        let join =
            |min| fitted("JoinGroup", json!({ "SessionTimeoutMs": 1 }), &[("group.min.session.timeout.ms", min)], true);
        assert!(join(2).is_ok() && join(1).is_err());
    }
}
