//! The suite's connections to the other nodes of a cluster.

use std::collections::BTreeMap;
use std::net::ToSocketAddrs as _;

use anyhow::anyhow;
use messages::owned::metadata_response::MetadataResponseBroker as Listed;
use serde_json::Value as Json;

use super::settings;
use base::driver::admin;
use brokers::route_of;
use brokers::run::{LiveBroker, Target};

/// A broker, and the nodes that it lists.
pub struct Cluster<'b> {
    bootstrap: &'b LiveBroker<'b>,
    /// Each node by id, or why the suite cannot reach it. Empty for a single broker, which gets all requests at the
    /// address that the user gave.
    nodes: BTreeMap<i32, anyhow::Result<LiveBroker<'static>>>,
}

impl<'b> Cluster<'b> {
    /// Connects to the nodes that `bootstrap` lists. A `run_id` marks them as external.
    pub fn of(bootstrap: &'b LiveBroker<'b>, run_id: Option<&str>) -> Cluster<'b> {
        let listed = admin::metadata(&mut bootstrap.driver(), Some(&[])).unwrap_or_default().brokers;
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
        Cluster { bootstrap, nodes }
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
        self.bootstrap.clean_up_after_killed_runs()
    }

    /// Removes what the run created on all nodes, and returns a message for anything that may remain.
    pub fn clean_up(&self) -> Vec<String> {
        self.bootstrap.clean_up()
    }
}
