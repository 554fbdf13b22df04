//! Finds the node id of the broker under test. A broker serves only the configs of its own node id.

use std::collections::{HashMap, HashSet};
use std::net::{IpAddr, ToSocketAddrs};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use messages::owned::metadata_response::MetadataResponseBroker as Listed;

use super::own_request::METADATA;
use super::settings::BROKER;
use super::{LiveBroker, Target};
use crate::transcript::FailedRequest;
use base::driver::{Error, admin};
use base::parallel::locked;
use base::peer::control::NodeAddress;
use base::peer::time_limit::{HEARD, Urgency};

/// The total timeout and the concurrency of DNS lookups. An unresponsive name server would take longer.
const LOOK_UP: Duration = Duration::from_secs(5);
const LOOK_UPS: usize = 32;

/// Node ids of a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Nodes {
    /// The id of the broker under test, if it is known.
    pub own: Option<i64>,
    /// The number of listed brokers.
    pub count: usize,
    /// An id that no broker in the cluster has.
    pub other: i64,
    /// The broker under test and the next nodes by id, up to three. Empty if its id is unknown.
    pub near: Vec<NodeAddress>,
}

/// The result of looking for the broker under test among the listed brokers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Own {
    /// A certain match.
    Sure(i64),
    /// Only the port matches.
    ByPort(i64),
    /// No unique match.
    Unknown,
}

impl LiveBroker<'_> {
    /// Returns the node ids from Metadata. Failures are not cached, so each affected case gets its own evidence.
    pub(crate) fn nodes(&self) -> Result<&Nodes, FailedRequest> {
        if let Some(nodes) = self.nodes.get() {
            return Ok(nodes);
        }
        let (highest, brokers) = self.own(|broker| {
            let brokers = admin::metadata(broker, Some(&[]))?.brokers;
            let highest = brokers.iter().map(|broker| i64::from(broker.node_id)).max();
            Ok((highest.ok_or(Error::Lacking(METADATA, "lists no broker"))?, brokers))
        })?;
        let host = self.target.host.as_deref();
        let own = match own_node(&brokers, host, self.address.ip(), self.address.port(), &|names, port| {
            resolved(names, move |name| addresses(name, port), LOOK_UP)
        }) {
            Own::Sure(node) => Some(node),
            Own::ByPort(node) => self.owns_configs_of(node).then_some(node),
            Own::Unknown => None,
        };
        // Leave a gap, because a broker that is down may have an id close to the listed ones.
        let other = if highest <= i64::from(i32::MAX) - 98 { highest + 98 } else { free_below(&brokers) };
        let count = brokers.len();
        let mut near = Vec::from_iter(brokers.into_iter().map(|one| NodeAddress {
            id: one.node_id,
            host: one.host,
            port: one.port,
        }));
        near.sort_by_key(|node| (Some(i64::from(node.id)) < own, node.id));
        near.dedup_by_key(|node| node.id);
        near.truncate(if own.is_some() { 3 } else { 0 });
        Ok(self.nodes.get_or_init(|| Nodes { own, other, count, near }))
    }

    /// Whether Metadata is answered, but with no broker in it.
    pub fn lists_no_node(&self) -> bool {
        let is_empty =
            || self.own(|broker| admin::metadata(broker, Some(&[]))).is_ok_and(|listed| listed.brokers.is_empty());
        self.nodes.get().is_none() && !self.is_gone() && is_empty()
    }

    /// Connects to a node that the cluster advertises, if this address is none of them. A load balancer may give each
    /// connection another node, which leads and coordinates other things.
    pub(crate) fn advertised_node(&self) -> Option<Self> {
        self.nodes().ok().filter(|nodes| nodes.own.is_none() && self.is_external() && self.target.pid.is_none())?;
        let cluster = |broker: &LiveBroker| broker.own(|broker| admin::metadata(broker, Some(&[]))).ok();
        let listed = cluster(self).filter(|listed| listed.cluster_id.is_some())?;
        let first = listed.brokers.iter().min_by_key(|node| node.node_id)?;
        let port = u16::try_from(first.port).ok()?;
        let host = first.host.trim_matches(['[', ']']).to_owned();
        let found = resolved([host.clone()].into(), move |name| addresses(name, port), LOOK_UP).remove(&host)?;
        let target = Target {
            addresses: found.into_iter().map(|address| (address, port).into()).collect(),
            access: self.target.access.of_node(&host).ok()?,
            host: Some(host),
            ..self.target.clone()
        };
        let node = LiveBroker::connect(target, self.protocol, self.settings.clone()).ok()?;
        // Behind a tunnel, the advertised address may belong to another cluster.
        (cluster(&node)?.cluster_id == listed.cluster_id).then_some(node)
    }

    /// Says why the broker's own id is not among these.
    pub(super) fn unmatched(&self, nodes: &Nodes) -> String {
        let named = self.target.host.as_ref().map(|host| format!("{host}:{}", self.address.port()));
        let (address, count) = (named.unwrap_or_else(|| self.address.to_string()), nodes.count);
        format!(
            "Metadata lists {count} brokers, but none clearly matches {address}: use the host name and port that the broker advertises"
        )
    }

    /// Whether the broker serves this node's configs, which only the node itself does.
    fn owns_configs_of(&self, node: i64) -> bool {
        self.own(|broker| admin::configs(broker, (BROKER, &node.to_string()), Some(&[]))).is_ok()
    }
}

/// The highest id that no listed broker has.
fn free_below(brokers: &[Listed]) -> i64 {
    let taken: HashSet<i64> = brokers.iter().map(|broker| broker.node_id.into()).collect();
    (0..i64::from(i32::MAX)).rev().find(|id| !taken.contains(id)).unwrap_or_default()
}

/// Resolves a host name. Returns no addresses on failure.
fn addresses(host: &str, port: u16) -> Vec<IpAddr> {
    (host, port).to_socket_addrs().map(|all| all.map(|address| address.ip()).collect()).unwrap_or_default()
}

/// Resolves as many names as possible within `limit`. A lookup cannot be cancelled, so slower threads stay detached
/// until `look_up` returns.
fn resolved(
    names: HashSet<String>,
    look_up: impl Fn(&str) -> Vec<IpAddr> + Send + Sync + 'static,
    limit: Duration,
) -> HashMap<String, Vec<IpAddr>> {
    let deadline = Instant::now() + limit;
    let threads = LOOK_UPS.min(names.len());
    let shared = Arc::new((Mutex::new(names.into_iter()), look_up));
    let (sender, receiver) = channel();
    for _ in 0..threads {
        let (shared, sender) = (shared.clone(), sender.clone());
        std::thread::spawn(move || {
            loop {
                let next = locked(&shared.0).next();
                let Some(name) = next else { return };
                let found = (shared.1)(&name);
                // The caller has stopped waiting.
                if sender.send((name, found)).is_err() {
                    return;
                }
            }
        });
    }
    drop(sender);
    let mut found = HashMap::new();
    loop {
        let left = Urgency::Case.left(deadline);
        match receiver.recv_timeout(left.min(HEARD)) {
            Ok((name, addresses)) => drop(found.insert(name, addresses)),
            Err(RecvTimeoutError::Timeout) if !left.is_zero() => {}
            Err(_) => return found,
        }
    }
}

/// Finds the listed broker that listens at `host` and `port`. `host` is the name that the user gave, and `address` is
/// the connected address. Compares names first, then resolved addresses. A unique port is only a hint.
fn own_node(
    brokers: &[Listed],
    host: Option<&str>,
    address: IpAddr,
    port: u16,
    resolve: &dyn Fn(HashSet<String>, u16) -> HashMap<String, Vec<IpAddr>>,
) -> Own {
    if let [only] = brokers {
        // Ignore the advertised address, because the port may be mapped.
        return Own::Sure(only.node_id.into());
    }
    let name = |broker: &Listed| broker.host.trim_matches(['[', ']']).to_owned();
    let same_port: Vec<&Listed> = brokers.iter().filter(|broker| broker.port == i32::from(port)).collect();
    let only = |is: &dyn Fn(&str) -> bool| match same_port.iter().filter(|b| is(&name(b))).collect::<Vec<_>>()[..] {
        [one] => Some(one.node_id.into()),
        _ => None,
    };
    let named = |listed: &str| {
        let given = host.is_some_and(|host| host.trim_matches(['[', ']']).eq_ignore_ascii_case(listed));
        given || listed.parse() == Ok(address)
    };
    let by_address = || {
        let found = resolve(same_port.iter().map(|broker| name(broker)).collect(), port);
        only(&|listed| found.get(listed).is_some_and(|found| found.contains(&address)))
    };
    match (only(&named).or_else(by_address), same_port.len()) {
        (Some(node), _) => Own::Sure(node),
        (None, 1) => only(&|_| true).map_or(Own::Unknown, Own::ByPort),
        _ => Own::Unknown,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn brokers(listed: &[(i32, &str, u16)]) -> Vec<Listed> {
        listed
            .iter()
            .map(|&(node_id, host, port)| Listed { node_id, host: host.into(), port: port.into(), rack: None })
            .collect()
    }

    fn found(listed: &[(i32, &str, u16)], host: &str, port: u16) -> Own {
        let address = "10.0.0.7".parse().unwrap();
        // A fake name server: "seven" resolves to the connected address, and "eight" does not.
        let resolve = |names: HashSet<String>, _| {
            let look_up = move |host: &str| match host {
                "seven.example" | "seven" => vec![address],
                "eight.example" | "eight" => vec!["10.0.0.8".parse().unwrap()],
                _ => Vec::new(),
            };
            resolved(names, look_up, Duration::from_secs(60))
        };
        own_node(&brokers(listed), Some(host), address, port, &resolve)
    }

    #[test]
    fn the_name_that_was_given_tells_the_broker() {
        let listed = [(0, "broker0.internal", 9092), (1, "VM", 9092)];
        assert_eq!(found(&listed, "vm", 9092), Own::Sure(1));
        assert_eq!(found(&[(0, "10.0.0.8", 9092), (1, "10.0.0.7", 9092)], "vm", 9092), Own::Sure(1));
        assert_eq!(found(&[(0, "vm", 9093), (1, "vm", 9092)], "vm", 9092), Own::Sure(1));
    }

    #[test]
    fn advertised_names_are_resolved() {
        assert_eq!(found(&[(0, "eight", 9092), (1, "seven", 9092)], "seven.example", 9092), Own::Sure(1));
        assert_eq!(found(&[(0, "eight", 9092), (1, "other", 9092)], "seven.example", 9092), Own::Unknown);
    }

    #[test]
    fn a_port_of_its_own_is_a_hint_and_others_are_none() {
        assert_eq!(found(&[(0, "a.internal", 9092), (1, "b.internal", 9094)], "localhost", 9094), Own::ByPort(1));
        assert_eq!(found(&[(0, "a.internal", 9092), (1, "b.internal", 9092)], "localhost", 9092), Own::Unknown);
        assert_eq!(found(&[(0, "a.internal", 9092), (1, "b.internal", 9093)], "localhost", 19092), Own::Unknown);
    }

    #[test]
    fn names_that_nobody_resolves_are_given_up_and_others_found() {
        let address: IpAddr = "10.0.0.7".parse().unwrap();
        let (ends, end) = std::sync::mpsc::channel::<()>();
        let end = Mutex::new(end);
        let names = (0..400).map(|number| format!("name{number}")).chain(["seven".to_owned()]).collect();
        let look_up = move |host: &str| {
            if host == "seven" {
                return vec![address];
            }
            // Block until the test ends.
            let _ = end.lock().unwrap().recv();
            Vec::new()
        };
        let started = Instant::now();
        let found = resolved(names, look_up, Duration::from_millis(300));
        assert!(started.elapsed() < Duration::from_secs(30), "{:?}", started.elapsed());
        assert!(found.len() < 400, "{}", found.len());
        drop(ends);
    }

    #[test]
    fn the_only_broker_is_it_whatever_it_is_called() {
        assert_eq!(found(&[(5, "c.internal", 9092)], "localhost", 32768), Own::Sure(5));
    }
}
