//! Reads the settings of a live broker, so that cases can fit themselves to them.

use std::collections::BTreeMap;

use super::LiveBroker;
use super::conversation::CaseRun;
use super::own_request::{CREATE_TOPICS, DELETE_TOPICS};
use crate::brokers::checks;
use crate::brokers::settings::{Need, limits_of};
use crate::brokers::stage::Setting;
use crate::brokers::{Send, Step};
use crate::driver::admin;

/// Resource types, as the driver takes them.
pub(super) const TOPIC: i8 = checks::TOPIC as i8;
pub(super) const BROKER: i8 = checks::BROKER as i8;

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

    /// The broker's limits for requests of these APIs, by config name.
    pub(super) fn limits<'a>(&self, apis: impl Iterator<Item = &'a str>) -> BTreeMap<String, i64> {
        let names = apis.flat_map(limits_of).flat_map(|limit| limit.min.iter().chain([&limit.max]));
        names.filter_map(|name| Some((name.clone(), self.config(name)?.parse().ok()?))).collect()
    }

    /// Learns from a new topic which configs all topics for records need. Returns them the first time that it succeeds.
    pub(super) fn learn_plain_log(&self, topic: &str) -> Option<&BTreeMap<String, String>> {
        if self.quirks.topics.plain_log().is_some() {
            return None;
        }
        self.lacks_of_plain_log(topic).map(|missing| self.quirks.topics.note_plain_log(missing))
    }

    /// Returns the configs that a topic with the broker's defaults needs to accept and store records unchanged.
    /// `None` if the broker does not describe the topic, which may only be late.
    pub(super) fn lacks_of_plain_log(&self, topic: &str) -> Option<BTreeMap<String, String>> {
        let configs = self.configs_of(TOPIC, topic)?;
        let is_enough = |name: &str, own: &str| {
            ENOUGH.iter().any(|(key, least)| *key == name && own.parse().is_ok_and(|own: i64| own >= *least))
        };
        // The broker may reject a config that it does not list or whose value it hides.
        let differs =
            |(name, value): &(&str, &str)| configs.get(*name).is_some_and(|own| own != value && !is_enough(name, own));
        Some(PLAIN_LOG.into_iter().filter(differs).map(|(name, value)| (name.to_owned(), value.to_owned())).collect())
    }
}

impl CaseRun<'_, '_> {
    /// Whether the case could get a wrong verdict without this config of a plain log. The others are precautions.
    pub(super) fn depends_on(&self, config: &str) -> bool {
        match config {
            // Too few replicas get an error that blocks the case, and only closed segments go by size.
            "min.insync.replicas" | "retention.bytes" => false,
            // A new segment changes an answer only through a fault of the broker.
            "segment.ms" => false,
            // Apache Kafka allows no segment below 1 MiB.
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
