//! Reads the settings of a live broker, so that cases can fit themselves to them.

use std::collections::BTreeMap;

use super::LiveBroker;
use super::conversation::CaseRun;
use super::own_request::{CREATE_TOPICS, DELETE_TOPICS};
use crate::case::configs::{Need, limits_of};
use crate::config_codes;
use crate::stage::Setting;
use crate::{Send, Step};
use base::driver::admin;

/// Resource types, as the driver takes them.
pub(super) const TOPIC: i8 = config_codes::TOPIC as i8;
pub(super) const BROKER: i8 = config_codes::BROKER as i8;

const DELETION: &str = "delete.topic.enable";
const ANY_TIME: &str = "9223372036854775807";
/// The topic configs with which a broker accepts our records, and stores and keeps them unchanged. A case sets its own
/// value where it tests another.
const PLAIN_LOG: [(&str, &str); 13] = [
    ("cleanup.policy", "delete"),
    ("compression.type", "producer"),
    ("delete.retention.ms", "86400000"),
    ("max.compaction.lag.ms", ANY_TIME),
    ("max.message.bytes", "1048588"),
    ("message.timestamp.before.max.ms", ANY_TIME),
    ("message.timestamp.difference.max.ms", ANY_TIME),
    ("message.timestamp.type", "CreateTime"),
    ("min.compaction.lag.ms", "0"),
    ("min.insync.replicas", "1"),
    ("retention.bytes", "-1"),
    // A batch must fit into one segment.
    ("segment.bytes", "1073741824"),
    // The timestamps of a case must not start a segment that the case does not ask for.
    ("segment.ms", "604800000"),
];
/// A value of at least this size needs no change.
const ENOUGH: [(&str, i64); 3] =
    [("max.message.bytes", 1_000_000), ("segment.bytes", 2_000_000), ("segment.ms", 600_000)];
/// How long the files of a removed segment stay. The folder of a deleted topic stays for the broker's default of this
/// config, and Apache Kafka can shut down if both go at the same time (KAFKA-13403). So a topic gets half of the default.
const FILE_DELAY: &str = "file.delete.delay.ms";

/// The configs that a topic needs for the suite's records, if it has these by default.
fn lacks(defaults: &BTreeMap<String, String>) -> BTreeMap<String, String> {
    let number = |name: &str| defaults.get(name)?.parse::<i64>().ok();
    let is_enough = |name: &str| ENOUGH.iter().any(|(key, least)| *key == name && number(name) >= Some(*least));
    // The broker may reject a config that it does not list or whose value it hides.
    let differs =
        |(name, value): &(&str, &str)| defaults.get(*name).is_some_and(|own| own != value && !is_enough(name));
    let plain = PLAIN_LOG.into_iter().filter(differs).map(|(name, value)| (name.to_owned(), value.to_owned()));
    let file_delay = number(FILE_DELAY).filter(|delay| *delay > 0);
    plain.chain(file_delay.map(|delay| (FILE_DELAY.to_owned(), (delay / 2).to_string()))).collect()
}

impl LiveBroker<'_> {
    /// Returns the visible configs of a resource by name, or `None` if the broker does not describe it.
    fn configs_of(&self, kind: i8, name: &str) -> Option<BTreeMap<String, String>> {
        let configs = self.own(|broker| admin::configs(broker, (kind, name), None)).ok()?;
        Some(configs.into_iter().filter_map(|config| Some((config.name, config.value?))).collect())
    }

    /// The broker's value of a config, if it describes it.
    pub(crate) fn config(&self, name: &str) -> Option<&String> {
        let read = || self.configs_of(BROKER, &self.nodes().ok()?.own?.to_string());
        self.quirks.probes.configs(|| read().unwrap_or_default()).get(name)
    }

    /// The limits that a client would meet, if a case has already needed the broker's configs.
    pub fn known_limits(&self) -> Option<BTreeMap<String, i64>> {
        let configs = self.quirks.probes.known_configs().filter(|configs| !configs.is_empty())?;
        let value = |(name, _): &(&str, i64)| Some(((*name).to_owned(), configs.get(*name)?.parse().ok()?));
        Some(contract::LIMITS.iter().filter_map(value).collect())
    }

    /// The broker's limits for requests of these APIs, by config name.
    pub(super) fn limits<'a>(&self, apis: impl Iterator<Item = &'a str>) -> BTreeMap<String, i64> {
        let names = apis.flat_map(limits_of).flat_map(|limit| limit.min.iter().chain([&limit.max]));
        names.filter_map(|name| Some((name.clone(), self.config(name)?.parse().ok()?))).collect()
    }

    /// Topic configs that make this broker store records unchanged, where it does not by default.
    pub(super) fn plain_log(&self) -> Option<&BTreeMap<String, String>> {
        self.target.access.plain_log.get()
    }

    /// Learns those from a new topic, unless they are known.
    pub(super) fn learn_plain_log(&self, topic: &str) -> Option<&BTreeMap<String, String>> {
        let learn = |missing| self.target.access.plain_log.get_or_init(|| missing);
        self.plain_log().or_else(|| self.lacks_of_plain_log(topic).map(learn))
    }

    /// Returns the configs that a topic with the broker's defaults needs to accept and store records unchanged.
    /// `None` if the broker does not describe the topic, which may only be late.
    pub(super) fn lacks_of_plain_log(&self, topic: &str) -> Option<BTreeMap<String, String>> {
        self.configs_of(TOPIC, topic).as_ref().map(lacks)
    }
}

impl CaseRun<'_, '_> {
    /// Whether the case could get a wrong verdict without this config of a plain log. The others are precautions.
    pub(super) fn depends_on(&self, config: &str) -> bool {
        match config {
            // Too few replicas get an error that blocks the case, and only closed segments go by size.
            "min.insync.replicas" | "retention.bytes" => false,
            // These change an answer only through a fault of the broker.
            "segment.ms" | FILE_DELAY => false,
            // No other batch exceeds 1 MiB, the smallest segment of Apache Kafka 4.
            "segment.bytes" => self.stage.borrow().has(Setting::Huge),
            "delete.retention.ms" | "max.compaction.lag.ms" | "min.compaction.lag.ms" => self.case.mentions("compact"),
            "retention.ms" | "message.timestamp.before.max.ms" | "message.timestamp.difference.max.ms" => {
                self.transcript.variables.time_shift.is_none()
            }
            _ => true,
        }
    }

    /// Checks what the case needs of the broker's settings, and records the limits that its requests must fit. The error
    /// names the setting to change.
    pub(super) fn fit_to_settings(&mut self) -> anyhow::Result<()> {
        for (name, need) in &self.case.configs {
            self.broker.config(name).map_or(Ok(()), |value| need.check(name, value))?;
        }
        let is_about_topics = |step: &Step| [CREATE_TOPICS, DELETE_TOPICS].contains(&&*step.api);
        let has_topics =
            self.case.topic.is_some() || self.case.steps.iter().chain(&self.case.finally).any(is_about_topics);
        if has_topics
            && self.broker.is_external()
            && let Some(value) = self.broker.config(DELETION)
        {
            // Each scratch topic would stay for ever.
            Need::OneOf(vec!["true".to_owned()]).check(DELETION, value)?;
        }
        let bodies = self.case.steps.iter().enumerate().filter_map(|(index, step)| match &step.send {
            Send::Value(body) => Some((index, step, body)),
            _ => None,
        });
        let has_field = |api: &str, body: &str| limits_of(api).iter().any(|limit| body.contains(&limit.field));
        let mut limited = bodies.filter(|(_, step, body)| {
            self.fits_limits && !limits_of(&step.api).is_empty() && has_field(&step.api, &body.to_string())
        });
        self.transcript.variables.limits = self.broker.limits(limited.clone().map(|(_, step, _)| &*step.api));
        limited
            .try_for_each(|(index, _, body)| self.judge(&self.broker.secrets.borrow()).fitted(index, body).map(drop))
            .map_err(anyhow::Error::from)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn map(configs: &[(&str, &str)]) -> BTreeMap<String, String> {
        configs.iter().map(|(name, value)| (name.to_string(), value.to_string())).collect()
    }

    #[test]
    fn the_files_of_a_segment_go_before_the_folder_of_a_deleted_topic() {
        for (default, own) in [("60000", "30000"), ("1001", "500"), ("1", "0")] {
            assert_eq!(lacks(&map(&[(FILE_DELAY, default)])), map(&[(FILE_DELAY, own)]));
        }
        for default in ["0", "-1", "soon"] {
            assert_eq!(lacks(&map(&[(FILE_DELAY, default)])), map(&[]));
        }
    }

    #[test]
    fn only_a_config_that_the_broker_lists_is_set() {
        let defaults = [("cleanup.policy", "compact"), ("segment.bytes", "2000000"), ("segment.ms", "often")];
        assert_eq!(lacks(&map(&defaults)), map(&[("cleanup.policy", "delete"), ("segment.ms", "604800000")]));
        assert_eq!(lacks(&map(&[])), map(&[]));
    }
}
