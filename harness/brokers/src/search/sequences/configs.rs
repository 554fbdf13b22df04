//! Changes any configs of a topic or a group, several at a time. Those of a node would reach into other sequences.

use std::collections::BTreeMap;

use messages::owned::*;
use serde_json::{Value as Json, json};

use super::scene::Scene;
use super::{Sequence, Timing};
use crate::Releases;
use crate::case::numbers;
use crate::generate::configs::{CATALOGUE, Key};

/// The oddity of a DescribeConfigs of which only the resource's own configs count. The others are the owner's choice.
pub(super) const OWN: &str = "of own configs";
/// The `ConfigSource` of those, for a topic and for a group.
pub(super) const OWN_SOURCES: [i64; 2] = [1, 8];

/// The type and the name of a topic without records, and of a group without members.
pub(super) const TOPIC: (i8, &str) = (2, "$prefix-tuned");
const GROUP: (i8, &str) = (32, "$prefix-tuned-group");

/// Chooses a key that both brokers should have, an operation and a value.
fn change(scene: &mut Scene, keys: &BTreeMap<String, Key>) -> Option<Json> {
    let releases = &scene.common.releases;
    let is_common =
        |key: &Key| releases.iter().all(|release| numbers(release) >= key.since.as_deref().and_then(numbers));
    let (name, key) = scene.any(&Vec::from_iter(keys.iter().filter(|(_, key)| is_common(key))))?;
    let lenient = key.lenient.as_deref().and_then(|range| Releases::parse(range).ok());
    let has_bounds = lenient.is_none_or(|lenient| !releases.iter().any(|release| lenient.contain(release)));
    let unusual = match scene.choose(10) {
        0 => key.invalid().map(str::to_owned).collect(),
        1 if has_bounds => key.beyond_bounds(),
        2 | 3 => key.at_bounds(),
        _ => Vec::new(),
    };
    let value = scene.any(&unusual).or_else(|| scene.any(&key.values));
    let operation = if scene.one_in(6) { 1 + scene.choose(3) } else { 0 };
    Some(json!({ "Name": name, "ConfigOperation": operation, "Value": value }))
}

pub(super) fn tune(scene: &mut Scene) -> Option<()> {
    let is_of_group = scene.common.are_ours && scene.one_in(3);
    let ((kind, name), keys) = if is_of_group { (GROUP, &CATALOGUE.group) } else { (TOPIC, &CATALOGUE.topic) };
    if !is_of_group && scene.moves.iter().all(|one| one.body["Topics"][0]["Name"] != name) {
        let topic = json!({ "Name": name, "NumPartitions": 1, "ReplicationFactor": 1 });
        let body = json!({ "Topics": [topic], "timeoutMs": 5000 });
        let said = scene.say::<CreateTopicsRequest>(..=4, body)?;
        (said.timing, said.is_fixed) = (Timing::Lags, true);
    }
    let configs = (0..=scene.choose(4)).map(|_| change(scene, keys)).collect::<Option<Json>>()?;
    let resource = json!({ "ResourceType": kind, "ResourceName": name, "Configs": configs, "ConfigurationKeys": null });
    let body = json!({ "Resources": [resource] });
    let said = match scene.one_in(3) {
        true => scene.say::<AlterConfigsRequest>(.., body.clone()),
        false => scene.say::<IncrementalAlterConfigsRequest>(.., body.clone()),
    }?;
    (said.timing, said.is_fixed) = (Timing::Lags, true);
    let said = scene.say::<DescribeConfigsRequest>(1.., body)?;
    (said.oddity, said.is_fixed) = (OWN.to_owned(), true);
    Some(())
}

pub(super) fn clean_up(scene: &mut Scene, sequence: &Sequence) {
    if sequence.names(GROUP.1) {
        let resource = json!({ "ResourceType": GROUP.0, "ResourceName": GROUP.1, "Configs": [] });
        scene.say::<AlterConfigsRequest>(.., json!({ "Resources": [resource] }));
    }
}
