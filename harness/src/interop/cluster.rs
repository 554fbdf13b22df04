//! The suite's connections to the other nodes of a cluster.

use std::collections::BTreeMap;
use std::net::ToSocketAddrs as _;

use serde_json::Value as Json;

use super::settings;
use crate::application::{self, Route};
use crate::brokers::live::{LiveBroker, Target};

/// A broker, and the nodes that it lists.
pub struct Cluster<'b> {
    bootstrap: &'b LiveBroker<'b>,
    /// Each node by id, or why the suite cannot reach it. Empty for a single broker, which gets all requests at the
    /// address that the user gave.
    nodes: BTreeMap<i64, Result<LiveBroker<'static>, String>>,
    /// Why the nodes are unknown, if they are and the run must clean up.
    unlisted: Option<String>,
}

impl<'b> Cluster<'b> {
    /// Connects to the nodes that `bootstrap` lists. With a `run_id`, they can clean up after that run.
    pub fn of(bootstrap: &'b LiveBroker<'b>, run_id: Option<&str>) -> Cluster<'b> {
        let listed = application::nodes(&mut |api, body| super::send(bootstrap, api, body));
        let unlisted = listed.as_ref().err().filter(|_| run_id.is_some()).cloned();
        let listed = listed.unwrap_or_default();
        let connect = |(id, (host, port)): (i64, (String, u16))| {
            let name = format!("node {id} at {host}:{port}");
            let addresses = (host.trim_matches(['[', ']']), port).to_socket_addrs();
            let node = addresses.map_err(|error| format!("{name}: {error}")).and_then(|addresses| {
                let run_id = run_id.map(str::to_owned);
                let access = bootstrap.access().of_node(&host)?;
                let target =
                    Target { host: Some(host.clone()), run_id, access, ..Target::new(addresses.collect(), name) };
                LiveBroker::connect(target, definitions::bundled(), settings()).map_err(|error| error.to_string())
            });
            (id, node.map_err(|why| format!("cannot reach {why}")))
        };
        let nodes = if listed.len() > 1 { listed.into_iter().map(connect).collect() } else { BTreeMap::new() };
        Cluster { bootstrap, nodes, unlisted }
    }

    /// Returns the nodes that can answer a request: the leader or the coordinator if it needs one, and otherwise all.
    pub(super) fn serving(&self, api: &str, body: &Json) -> Result<Vec<&LiveBroker<'b>>, String> {
        if self.nodes.is_empty() {
            return Ok(vec![self.bootstrap]);
        }
        let nodes = match application::route(api, body, &mut |api, body| super::send(self.bootstrap, api, body))? {
            Route::Any => self.nodes.values().collect(),
            Route::Node(id) => vec![self.nodes.get(&id).ok_or_else(|| format!("{api} needs the unlisted node {id}"))?],
            // The error code of this node tells the caller to retry.
            Route::Unknown => return Ok(vec![self.bootstrap]),
        };
        nodes.into_iter().map(|node| node.as_ref().map_err(String::clone)).collect()
    }

    /// Returns one node that can answer a request.
    pub(super) fn one_serving(&self, api: &str, body: &Json) -> Result<&LiveBroker<'b>, String> {
        Ok(match self.serving(api, body)?[..] {
            [node] => node,
            _ => self.bootstrap,
        })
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
        let of_node = |node: Result<&LiveBroker, &String>| match node.map(|node| (node.clean_up(), node.given_up())) {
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
