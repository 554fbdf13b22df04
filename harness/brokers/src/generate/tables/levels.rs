//! Every config whose effect shows in a log, after changes at the levels of topic, node and cluster.

use codec::ErrorCode;
use serde_json::{Value as Json, json};

use super::cell::{Cell, Table};
use super::requests::configs::{CLUSTER, NODE, Resource, TOPIC};
use super::requests::logs::{BASE_OFFSET, batch_with_value_of, fetch, produce, starts_at};
use super::step::{Step, variable};
use crate::case::configs::Need;

const LEVELS: Table = Table {
    name: "levels",
    harm: Some("The broker accepts, refuses or changes records against the config that it shows to its operator."),
    cite: &["KIP-226", "KAFKA-9254"],
};

const ANY_TIME: &str = "9223372036854775807";
/// A config of a node that no client notices.
const UNRELATED: &str = "log.index.interval.bytes";

/// A config, and a write that shows which of two values is in force.
struct Probe {
    of_topic: &'static str,
    of_node: &'static str,
    on: &'static str,
    off: &'static str,
    batch: Json,
    /// What the value `on` does to that batch.
    effect: Effect,
}

enum Effect {
    Refuses(ErrorCode),
    Stamps,
    Compresses,
}

fn probes() -> [Probe; 7] {
    let probe = |of_topic, of_node, [on, off]: [&'static str; 2], batch, effect| Probe {
        of_topic,
        of_node,
        on,
        off,
        batch,
        effect,
    };
    let plain = || batch_with_value_of(2000);
    let mut compressed = plain();
    compressed["Codec"] = "gzip".into();
    let from_2100 = json!({ "Records": [{ "Value": "a", "Timestamp": 4_102_444_800_000_i64 }] });
    let too_large = Effect::Refuses(ErrorCode::MESSAGE_TOO_LARGE);
    let invalid = || Effect::Refuses(ErrorCode::INVALID_RECORD);
    let untimely = || Effect::Refuses(ErrorCode::INVALID_TIMESTAMP);
    let an_hour = ["3600000", ANY_TIME];
    [
        probe("max.message.bytes", "message.max.bytes", ["1500", "900000"], plain(), too_large),
        probe(
            "max.decompressed.message.bytes",
            "max.decompressed.message.bytes",
            ["1500", "900000"],
            compressed,
            invalid(),
        ),
        probe("cleanup.policy", "log.cleanup.policy", ["compact", "delete"], plain(), invalid()),
        probe("message.timestamp.before.max.ms", "log.message.timestamp.before.max.ms", an_hour, plain(), untimely()),
        probe("message.timestamp.after.max.ms", "log.message.timestamp.after.max.ms", an_hour, from_2100, untimely()),
        probe(
            "message.timestamp.type",
            "log.message.timestamp.type",
            ["LogAppendTime", "CreateTime"],
            plain(),
            Effect::Stamps,
        ),
        probe("compression.type", "compression.type", ["gzip", "lz4"], plain(), Effect::Compresses),
    ]
}

impl Probe {
    /// The steps which show that a value is described and in force. `round` counts the calls for one cell.
    fn finds(&self, value: &str, round: usize) -> Vec<Step> {
        const STAMP: &str = "Responses[0].PartitionResponses[0].LogAppendTimeMs";
        let stamp = |is_stamped| if is_stamped { json!({ "at_least": 0 }) } else { json!(-1) };
        let described = TOPIC.has(self.of_topic, value);
        let write = produce(0, self.batch.clone());
        let write = match (&self.effect, value == self.on) {
            (Effect::Refuses(code), true) => write.gets(*code).or_another_error(),
            (Effect::Refuses(_), false) => write,
            (Effect::Stamps, is_on) => write.shows(STAMP, stamp(is_on)),
            (Effect::Compresses, _) => {
                // A broker describes a config before it acts on it, and a case cannot repeat two steps until it has.
                // But it applies changes in order, so the effect of a later change shows that it has.
                let is_stamped = round.is_multiple_of(2);
                let offset = variable("offset", round);
                return vec![
                    described,
                    TOPIC
                        .set("message.timestamp.type", if is_stamped { "LogAppendTime" } else { "CreateTime" })
                        .needed(),
                    write.shows(STAMP, stamp(is_stamped)).keeps(&offset, BASE_OFFSET).soon().needed(),
                    fetch(offset).shows("Responses[0].Partitions[0].Records[0].Codec", value).should(),
                ];
            }
        };
        vec![described, write.soon()]
    }

    fn cell(&self, name: &str, changes: &str) -> Cell {
        let key = self.of_topic;
        let requires = format!("After {changes}, the {key} that a broker describes for a topic is the one in force.");
        // No client suffers if a compacted topic keeps a record without a key.
        LEVELS.cell(&TOPIC.delete(key), &format!("{key} {name}"), requires).when(key == "cleanup.policy", Cell::should)
    }
}

pub(super) fn cells() -> Vec<Cell> {
    let of_writes =
        probes().into_iter().flat_map(|probe| [of_topic(&probe), beside_changes_above(&probe), inherited(&probe)]);
    // The records of the tables are years old.
    let limits = [("retention.ms", "2592000000"), ("retention.bytes", "0")];
    of_writes
        .chain(
            limits
                .into_iter()
                .flat_map(|limit| [("node", NODE), ("cluster", CLUSTER)].map(|level| retention(limit, level))),
        )
        .collect()
}

/// A limit at a higher level spares a topic that has its own, and deletes its records once it inherits the limit.
fn retention((key, limit): (&str, &str), (word, level): (&str, Resource)) -> Cell {
    const CHECK_MS: u64 = 500;
    let above = &format!("log.{key}");
    let requires = format!("The {above} of the {word} deletes records only of topics that are described with it.");
    LEVELS
        .cell(&TOPIC.delete(key), &format!("{key} of the {word}"), requires)
        .in_topic(&[(key, "-1")])
        .needs("log.retention.check.interval.ms", Need::AtMost(CHECK_MS as i64))
        .after([NODE.offers(above), produce(0, batch_with_value_of(100))])
        .after(change(level, above, Some(limit), NODE))
        .then([starts_at(0, 0).after_ms(2 * CHECK_MS)])
        .after(change(level, above, Some("-1"), NODE))
        .after([TOPIC.delete(key), TOPIC.has_from(level, key, "-1")])
        .then([starts_at(0, 0).after_ms(2 * CHECK_MS)])
        .after([level.set(above, limit), TOPIC.has(key, limit)])
        // No definition says when a broker deletes.
        .then([starts_at(0, 1).soon().should()])
        // A faulty broker keeps the last value, which must not disturb later cases.
        .finally([level.set(above, "-1"), level.delete(above)])
        .disruptive()
}

fn of_topic(probe: &Probe) -> Cell {
    let Probe { of_topic: key, on, off, .. } = *probe;
    let changes = [
        (TOPIC.set(key, on), on),
        (TOPIC.set(key, off), off),
        (TOPIC.set(key, on).with("ValidateOnly", true), off),
        (TOPIC.set(key, on), on),
        (TOPIC.set("retention.bytes", "2000000000"), on),
        (TOPIC.set(key, "nonsense").gets_not(ErrorCode::NONE), on),
    ];
    let cell = probe.cell("of a topic", "each change to the topic").after([TOPIC.offers(key)]);
    let add = |cell: Cell, (round, (change, value))| cell.after([change]).then(probe.finds(value, round));
    changes.into_iter().enumerate().fold(cell, add)
}

/// The topic keeps its own value while an unrelated config of the cluster and of the node is set, changed and deleted.
fn beside_changes_above(probe: &Probe) -> Cell {
    let mut cell = probe
        .cell("beside other changes", "changes to other configs of the node and the cluster")
        .after([TOPIC.offers(probe.of_topic), NODE.offers(UNRELATED), TOPIC.set(probe.of_topic, probe.on)])
        .after(probe.finds(probe.on, 0));
    let changes =
        [CLUSTER, NODE].into_iter().flat_map(|level| [Some("8192"), Some("16384"), None].map(|value| (level, value)));
    for (round, (level, value)) in (1..).zip(changes) {
        cell = cell.after(change(level, UNRELATED, value, NODE)).then(probe.finds(probe.on, round));
    }
    cell.finally([NODE.delete(UNRELATED), CLUSTER.delete(UNRELATED)]).alters_broker()
}

/// Sets or deletes a config, and waits until `witness` shows that.
fn change(level: Resource, key: &str, value: Option<&str>, witness: Resource) -> [Step; 2] {
    match value {
        Some(value) => [level.set(key, value), witness.has_from(level, key, value)],
        None => [level.delete(key), witness.has_none_from(level, key)],
    }
}

/// Sets, changes and deletes the config at each level, both while a lower level hides it and while none does.
fn inherited(probe: &Probe) -> Cell {
    const BY_PRECEDENCE: [Resource; 3] = [TOPIC, NODE, CLUSTER];
    let (on, off) = (Some(probe.on), Some(probe.off));
    let changes = [
        (TOPIC, off),
        (CLUSTER, on),
        (TOPIC, None),
        (NODE, off),
        (TOPIC, on),
        (CLUSTER, off),
        (NODE, None),
        (TOPIC, None),
        (NODE, on),
        (CLUSTER, None),
        // A faulty broker keeps the last value, which must not disturb later cases.
        (NODE, off),
    ];
    let mut cell = probe.cell("at each level", "each change at any level").after([NODE.offers(probe.of_node)]);
    let mut values = [None; 3];
    for (round, (level, value)) in changes.into_iter().enumerate() {
        values[BY_PRECEDENCE.iter().take_while(|lower| **lower != level).count()] = value;
        let in_force = values.iter().flatten().next().expect("one level always has a value");
        let key = if level == TOPIC { probe.of_topic } else { probe.of_node };
        cell = cell.after(change(level, key, value, level)).then(probe.finds(in_force, round));
    }
    cell.finally([NODE.delete(probe.of_node), CLUSTER.delete(probe.of_node)]).disruptive()
}
