//! The suite's connections to the other nodes of a cluster.

use std::collections::BTreeMap;
use std::net::ToSocketAddrs as _;

use anyhow::anyhow;
use messages::owned::metadata_response::MetadataResponseBroker as Listed;
use serde_json::Value as Json;

use super::settings;
use crate::brokers::live::{LiveBroker, Target};
use crate::brokers::route_of;
use crate::driver::admin;

/// A broker, and the nodes that it lists.
pub struct Cluster<'b> {
    bootstrap: &'b LiveBroker<'b>,
    /// Each node by id, or why the suite cannot reach it. Empty for a single broker, which gets all requests at the
    /// address that the user gave.
    nodes: BTreeMap<i32, anyhow::Result<LiveBroker<'static>>>,
    /// Why the nodes are unknown, if they are and the run must clean up.
    unlisted: Option<String>,
}

impl<'b> Cluster<'b> {
    /// Connects to the nodes that `bootstrap` lists. With a `run_id`, they can clean up after that run.
    pub fn of(bootstrap: &'b LiveBroker<'b>, run_id: Option<&str>) -> Cluster<'b> {
        let listed = admin::metadata(&mut bootstrap.driver(), Some(&[]));
        let unlisted = listed.as_ref().err().filter(|_| run_id.is_some()).map(ToString::to_string);
        let listed = listed.unwrap_or_default().brokers;
        let connect = |node: Listed| {
            let name = format!("node {} at {}:{}", node.node_id, node.host, node.port);
            let connect = || {
                let resolved = (node.host.trim_matches(['[', ']']), node.port.try_into()?).to_socket_addrs();
                let addresses = resolved.map_err(|error| anyhow!("{name}: {error}"))?.collect();
                let access = bootstrap.access().of_node(&node.host).map_err(anyhow::Error::msg)?;
                let (host, run_id) = (Some(node.host.clone()), run_id.map(str::to_owned));
                let target = Target { host, run_id, access, ..Target::new(addresses, &name) };
                anyhow::Ok(LiveBroker::connect(target, definitions::bundled(), settings())?)
            };
            (node.node_id, connect().map_err(|why| anyhow!("cannot reach {why}")))
        };
        let nodes = if listed.len() > 1 { listed.into_iter().map(connect).collect() } else { BTreeMap::new() };
        Cluster { bootstrap, nodes, unlisted }
    }

    /// Returns the nodes that can answer a request: the leader or the coordinator if it needs one, and otherwise all.
    pub(super) fn serving(&self, api: &str, body: &Json) -> anyhow::Result<Vec<&LiveBroker<'b>>> {
        if self.nodes.is_empty() {
            return Ok(vec![self.bootstrap]);
        }
        let nodes = match self.bootstrap.driver().node_for(&route_of(api, body)) {
            Ok(None) => self.nodes.values().collect(),
            Ok(Some(id)) => vec![self.nodes.get(&id).ok_or_else(|| anyhow!("{api} needs the unlisted node {id}"))?],
            // The error code of this node tells the caller to retry.
            Err(error) if error.code().is_some() => return Ok(vec![self.bootstrap]),
            Err(error) => return Err(error.into()),
        };
        nodes.into_iter().map(|node| node.as_ref().map_err(|why| anyhow!("{why}"))).collect()
    }

    /// Cleans up after killed runs, and starts this run's journal. Returns a message for each action.
    pub fn clean_up_after_killed_runs(&self) -> Vec<String> {
        let mut told = self.bootstrap.clean_up_after_killed_runs();
        if !told.is_empty() && !self.nodes.is_empty() {
            told.push("groups named conform-* of earlier runs may remain on the other nodes".to_owned());
        }
        told
    }

    /// Removes what the run created, and returns a message for anything that may remain. Each node lists only the
    /// groups that it coordinates.
    pub fn clean_up(&self) -> Vec<String> {
        let of_node =
            |node: Result<&LiveBroker, &anyhow::Error>| match node.map(|node| (node.clean_up(), node.given_up())) {
                Ok((left, None)) => left,
                Ok((_, Some(why))) => vec![format!("topics and groups named conform-* may remain: {why}")],
                Err(why) => vec![format!("groups named conform-* may remain: {why}")],
            };
        let mut left = Vec::new();
        for (id, node) in &self.nodes {
            left.extend(of_node(node.as_ref()).into_iter().map(|what| format!("node {id}: {what}")));
        }
        left.extend(of_node(Ok(self.bootstrap)));
        left.extend(self.unlisted.iter().map(|why| format!("groups named conform-* may remain on other nodes: {why}")));
        left
    }
}
