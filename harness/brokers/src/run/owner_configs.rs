//! Keeps the configs of an external broker's owner safe while cases alter the broker.
//!
//! A case runs only if it cannot remove, replace or override a config that the owner set. Afterwards the suite restores
//! the keys that the case named, and reads them back.

use std::collections::BTreeMap;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context as _, anyhow, bail, ensure};
use codec::ErrorCode;
use serde_json::Value as Json;
use show::text::visible_line;

use super::LiveBroker;
use super::journal::{Change, Journal, SET};
use super::own_request::INCREMENTAL_ALTER_CONFIGS;
use crate::config_codes::{BROKER, BROKER_LOGGER, TOPIC};
use crate::message::Request;
use base::driver::{Error, admin};
use base::output;
use base::timeouts::VISIBLE;

/// The sources from which a broker inherits a config: the cluster-wide default, the file, and the built-in default.
const INHERITED: [i8; 3] = [3, 4, DEFAULT_CONFIG];
const DEFAULT_CONFIG: i8 = 5;
/// The levels that a request can give a logger (KIP-412). A broker's own files can also set others, such as OFF.
const LEVELS: [&str; 6] = ["FATAL", "ERROR", "WARN", "INFO", "DEBUG", "TRACE"];

/// A config as DescribeConfigs shows it.
struct Described {
    /// `None` for a secret.
    value: Option<String>,
    /// Whether it is set on the resource itself.
    is_own: bool,
    is_default: bool,
    is_read_only: bool,
}

/// The resources of a request whose configs belong to the broker, not to a scratch topic.
pub(super) fn altered(body: &Json) -> impl Iterator<Item = &Json> {
    let resources = body["Resources"].as_array().into_iter().flatten();
    resources.filter(|resource| resource["Configs"].is_array() && resource["ResourceType"] != TOPIC)
}

fn identity(resource: &Json) -> (i64, &str) {
    (resource["ResourceType"].as_i64().unwrap_or_default(), resource["ResourceName"].as_str().unwrap_or_default())
}

fn named(resource: &Json) -> impl Iterator<Item = (&str, &Json)> {
    let configs = resource["Configs"].as_array().into_iter().flatten();
    configs.filter_map(|config| Some((config["Name"].as_str()?, config)))
}

/// Whether a value of `config` takes the place of one that is set under another name. Apache Kafka does not describe such
/// a synonym while `config` itself is unset.
fn overrides(config: &str, other: &str) -> bool {
    const FALLBACKS: [(&str, &str); 3] = [
        ("log.flush.interval.ms", "log.flush.scheduler.interval.ms"),
        ("log.message.timestamp.before.max.ms", "log.message.timestamp.difference.max.ms"),
        ("log.message.timestamp.after.max.ms", "log.message.timestamp.difference.max.ms"),
    ];
    let unit = config.strip_suffix(".ms").and_then(|stem| other.strip_prefix(stem));
    matches!(unit, Some(".seconds" | ".minutes" | ".hours")) || FALLBACKS.contains(&(config, other))
}

/// Whether a condition holds now and for this long.
fn lasts(time: Duration, holds: impl Fn() -> bool) -> bool {
    let deadline = Instant::now() + time;
    while holds() {
        if Instant::now() >= deadline {
            return true;
        }
        sleep(Duration::from_millis(5));
    }
    false
}

impl LiveBroker<'_> {
    /// Returns the changes that `requests` can make, and writes them to the journal. On error, none may be sent.
    pub(super) fn prepare_changes(&self, requests: &[Request]) -> anyhow::Result<Vec<Change>> {
        let resources: Vec<&Json> =
            requests.iter().filter_map(|request| request.body.as_ref()).flat_map(altered).collect();
        if resources.is_empty() {
            return Ok(Vec::new());
        }
        let journal = self.traces.journal().context("cannot write the journal that restores the broker's configs")?;
        ensure!(!journal.shared, "another run is using this broker");
        ensure!(!journal.is_stuck.get(), "the configs of an earlier case could not be restored");
        if self.highest(INCREMENTAL_ALTER_CONFIGS).is_none() {
            bail!("the broker lacks {INCREMENTAL_ALTER_CONFIGS}, which is needed to restore configs");
        }
        // A value of the last case may still be visible.
        let earlier = journal.last.borrow().clone();
        requests.iter().try_for_each(|request| self.spares_owner(request, &earlier))?;
        let mut changes: Vec<Change> = Vec::new();
        for resource in resources {
            let (kind, resource_name) = identity(resource);
            // Every logger has a level. Any other key was absent, or the case would not run.
            let levels = if kind == BROKER_LOGGER { self.describe(kind, resource_name)? } else { BTreeMap::new() };
            for (name, config) in named(resource) {
                if let Some(logger) = levels.get(name) {
                    let level = logger.value.as_deref().unwrap_or("null");
                    ensure!(
                        LEVELS.contains(&level),
                        "the logger {name} has the level {level}, which no request can restore"
                    );
                }
                let is_it = |change: &Change| change.is_of(kind, resource_name, name);
                let at = changes.iter().position(is_it).unwrap_or_else(|| {
                    let before = levels.get(name).and_then(|level| level.value.clone());
                    let (resource, name) = (resource_name.to_owned(), name.to_owned());
                    changes.push(Change { kind, resource, name, before, written: Some(Vec::new()) });
                    changes.len() - 1
                });
                let is_set = config["ConfigOperation"].as_i64().is_none_or(|operation| operation == SET);
                match (&mut changes[at].written, config["Value"].as_str()) {
                    (Some(written), Some(value)) if is_set => written.push(value.to_owned()),
                    // The result of any other operation depends on the value before.
                    (written, value) if kind == BROKER_LOGGER || value.is_some() => *written = None,
                    _ => {}
                }
            }
        }
        journal.write(&changes).map_err(|error| anyhow!("cannot write the journal: {error}"))?;
        journal.last.replace(changes.clone());
        self.tell_undo(journal, &changes);
        Ok(changes)
    }

    /// A machine that vanishes takes the journal with it, but not the log of its job. Each command is told once.
    fn tell_undo(&self, journal: &Journal, changes: &[Change]) {
        for change in changes {
            let command = change.command(&self.address.to_string());
            let mut told = journal.told.borrow_mut();
            if told.is_empty() {
                output::tell(
                    "the suite changes configs of the broker, and restores each. If it is killed, these commands do that:",
                );
            }
            if told.insert(command.clone()) {
                output::tell(format_args!("  {}", visible_line(&command)));
            }
        }
    }

    /// Checks that a request cannot touch a config that the owner has set now. `ours` are the suite's own changes.
    pub(super) fn spares_owner(&self, request: &Request, ours: &[Change]) -> anyhow::Result<()> {
        let replaces = request.api != INCREMENTAL_ALTER_CONFIGS;
        let node = self.nodes().ok().and_then(|nodes| nodes.own).map(|node| node.to_string());
        for resource in
            request.body.iter().flat_map(altered).filter(|resource| resource["ResourceType"] != BROKER_LOGGER)
        {
            let (kind, resource_name) = identity(resource);
            // A cluster-wide default overrides the node's file, and a faulty broker may take any name for its own.
            let node = node.as_deref().filter(|node| kind == BROKER && *node != resource_name);
            for affected in [resource_name].into_iter().chain(node) {
                for (name, config) in self.describe(kind, affected)? {
                    let is_ours =
                        |change: &Change| change.name == name && change.may_have_written(config.value.as_deref());
                    let is_named = named(resource).any(|(named, _)| named == name);
                    let is_set = config.is_own || !config.is_default && !config.is_read_only;
                    let is_synonym = !config.is_default && named(resource).any(|(named, _)| overrides(named, &name));
                    let harm = match (replaces && config.is_own, is_named && is_set || is_synonym) {
                        _ if ours.iter().any(is_ours) => continue,
                        (true, _) => "remove",
                        (_, true) => "override",
                        _ => continue,
                    };
                    bail!("the case could {harm} {name}, which the owner has set: test a broker without it");
                }
            }
        }
        Ok(())
    }

    /// Undoes changes and reads them back. Returns those that the broker still has. The journal keeps them, and also those
    /// whose undo the broker rejected, because a change may show late.
    pub(super) fn set_back(&self, changes: &[Change]) -> Vec<Change> {
        let (mut left, mut unconfirmed) = (Vec::new(), Vec::new());
        for change in changes {
            if self.has_value_of_owner(change) {
                continue;
            }
            // Send configs one by one, because one rejected config fails its whole resource.
            let resource = (change.kind.try_into().unwrap_or(-1), &*change.resource);
            let is_accepted =
                self.own(|broker| admin::set_config(broker, resource, &change.name, change.before.as_deref())).is_ok();
            let remains = lasts(if is_accepted { VISIBLE } else { Duration::ZERO }, || self.remains(change));
            left.extend(remains.then(|| change.clone()));
            unconfirmed.extend((remains || !is_accepted).then(|| change.clone()));
        }
        if let Some(journal) = self.traces.journal() {
            journal.is_stuck.set(journal.is_stuck.get() || !left.is_empty());
            let mut kept = journal.unconfirmed.take();
            kept.retain(|earlier| !unconfirmed.contains(earlier));
            journal.unconfirmed.replace([kept, unconfirmed].concat());
            let _ = journal.write(&[]);
        }
        left
    }

    /// Whether the owner has set another value since. That has to last: while Apache Kafka applies our change, it shows
    /// the new source with the old value.
    fn has_value_of_owner(&self, change: &Change) -> bool {
        let is_foreign = |value: Option<String>| value != change.before && !change.may_have_written(value.as_deref());
        lasts(VISIBLE, || self.own_value(change).is_ok_and(|now| now.is_some_and(is_foreign)))
    }

    /// Whether a change is in force, or may be because the broker does not say.
    pub(super) fn remains(&self, change: &Change) -> bool {
        match self.own_value(change) {
            Ok(None) => change.before.is_some(),
            Ok(Some(value)) => (value.is_none() || value != change.before) && change.may_have_written(value.as_deref()),
            Err(_) => true,
        }
    }

    /// The value that is set on the resource itself, if there is one. A secret has no value.
    fn own_value(&self, change: &Change) -> anyhow::Result<Option<Option<String>>> {
        let config = self.describe(change.kind, &change.resource)?.remove(&change.name);
        Ok(config.filter(|config| config.is_own).map(|config| config.value))
    }

    /// Returns all configs of a resource by name.
    fn describe(&self, kind: i64, name: &str) -> anyhow::Result<BTreeMap<String, Described>> {
        let resource = (kind.try_into().unwrap_or(-1), name);
        let configs = self.own(|broker| match admin::configs(broker, resource, None) {
            // A resource that does not exist has no configs. Configs that cannot be read must not be changed.
            Err(Error::Refused(_, ErrorCode::INVALID_REQUEST)) => Ok(Vec::new()),
            configs => configs,
        });
        let mut described = BTreeMap::new();
        for config in configs.map_err(|failed| anyhow!("the broker's configs cannot be read: {}", failed.what))? {
            let (source, is_read_only) = (config.config_source, config.read_only);
            ensure!(source >= 0, "the broker does not report which configs were set");
            let is_own = name.is_empty() || !INHERITED.contains(&source);
            described.insert(
                config.name,
                Described { value: config.value, is_own, is_default: source == DEFAULT_CONFIG, is_read_only },
            );
        }
        Ok(described)
    }
}
