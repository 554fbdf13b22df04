//! What a run must have for a case. `list --format json` shows it, and `tools/freeze-edition` chooses by it.

use std::collections::BTreeSet;

use serde::Serialize;

use crate::{ANY_WRITES, Case, Listener};

#[derive(Debug, Serialize)]
pub struct Requisites<'c> {
    /// Options of `certify broker`.
    options: BTreeSet<&'static str>,
    /// The APIs without which its steps cannot run.
    apis: BTreeSet<&'c str>,
    transactions: bool,
    /// The configs that its scratch topic has.
    topic_configs: Vec<&'c str>,
    /// The configs of the node on whose values it depends.
    node_configs: Vec<&'c str>,
    nodes: usize,
    kills_a_node: bool,
    /// About how many partitions one check creates or deletes, unless it only reads those of another.
    partitions: u32,
    only_reads: bool,
}

impl Case {
    pub fn requisites(&self) -> Requisites<'_> {
        let consents = self.needs().into_iter().filter_map(|consent| consent.option());
        let of_listener = self.listener.map(|listener| match listener {
            Listener::Sasl => "--sasl",
            Listener::Tls => "--tls",
            Listener::Certificate | Listener::NoCertificate => "--cert",
        });
        let others = [self.may_harm_others().then_some(ANY_WRITES), self.guest.map(|_| "--guest"), of_listener];
        Requisites {
            options: consents.chain(others.into_iter().flatten()).collect(),
            apis: self.steps_without(self.growth()).map(|(_, step)| &*step.api).collect(),
            transactions: self.coordinated.transaction,
            topic_configs: self.topic.iter().flat_map(|configs| configs.keys()).map(String::as_str).collect(),
            node_configs: self.configs.keys().map(String::as_str).collect(),
            nodes: self.nodes(),
            kills_a_node: self.kills(),
            partitions: self.partitions(),
            only_reads: self.only_reads(),
        }
    }
}
