//! The ports of a broker's nodes, and the placeholders that stand for them in a manifest.

use std::collections::BTreeMap;
use std::io;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::sync::Arc;

use super::links::Links;
use crate::wire::port::{self, Port};

const NAMES: [&str; 6] = ["port", "port2", "port3", "sasl_port", "scram_port", "tls_port"];

/// Free ports for each node. Nodes are numbered from 0 here, and from 1 in a manifest.
pub(super) struct Ports {
    ports: BTreeMap<(usize, &'static str), u16>,
    /// The port of the relay to each port that has one.
    relays: BTreeMap<u16, u16>,
    links: Arc<Links>,
    nodes: usize,
    /// Listens on the ports until the nodes start, so that no other program takes one.
    held: Vec<(TcpListener, Port)>,
}

impl Ports {
    pub fn find(nodes: usize, links: Arc<Links>) -> io::Result<Ports> {
        let mut found = Ports { ports: BTreeMap::new(), relays: BTreeMap::new(), links, nodes, held: Vec::new() };
        for key in (0..nodes).flat_map(|node| NAMES.map(|name| (node, name))) {
            let (listener, lease) = port::listen_anew()?;
            found.ports.insert(key, listener.local_addr()?.port());
            found.held.push((listener, lease));
        }
        Ok(found)
    }

    /// Lets the nodes bind their ports. That takes seconds, so the caller must keep the leases.
    pub fn release(&mut self) -> Vec<Port> {
        let (listeners, leases): (Vec<_>, _) = self.held.drain(..).unzip();
        listeners.into_iter().for_each(port::close);
        leases
    }

    pub fn address(&self, node: usize, name: &'static str) -> SocketAddr {
        (Ipv4Addr::LOCALHOST, self.ports[&(node, name)]).into()
    }

    /// Replaces `{node}`, `{port}`, `{port@2}`, `{link:port@2}` and their like in a text of the node `own`.
    pub fn fill(&mut self, own: usize, text: &str) -> io::Result<String> {
        let mut text = text.replace("{node}", &(own + 1).to_string());
        let nodes = (0..self.nodes).map(|node| (node, format!("@{}", node + 1))).chain([(own, String::new())]);
        for (node, at) in nodes {
            for name in NAMES {
                let (port, link) = (self.ports[&(node, name)], format!("{{link:{name}{at}}}"));
                text = text.replace(&format!("{{{name}{at}}}"), &port.to_string());
                if text.contains(&link) {
                    if !self.relays.contains_key(&port) {
                        self.relays.insert(port, self.links.relay(node, port)?);
                    }
                    text = text.replace(&link, &self.relays[&port].to_string());
                }
            }
        }
        Ok(text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[cfg(target_os = "linux")]
    #[test]
    fn a_copy_of_a_released_port_does_not_listen() {
        let mut ports = Ports::find(1, Arc::default()).unwrap();
        let copy = ports.held[0].0.try_clone().unwrap();
        ports.release();
        assert!(!rustix::net::sockopt::socket_acceptconn(&copy).unwrap());
    }

    #[test]
    fn brokers_that_have_not_bound_their_ports_yet_share_none() {
        let start = |_| {
            let mut ports = Ports::find(3, Arc::default()).unwrap();
            (ports.release(), ports.ports)
        };
        let starting = Vec::from_iter((0..20).map(start));
        let distinct = std::collections::BTreeSet::from_iter(starting.iter().flat_map(|(_, ports)| ports.values()));
        assert_eq!(distinct.len(), 20 * 18);
    }

    #[test]
    fn no_outgoing_connection_gets_the_port_of_a_node() {
        // The first port for outgoing connections is 32,768 on Linux and 49,152 on macOS.
        let ports = Ports::find(3, Arc::default()).unwrap();
        let distinct = std::collections::BTreeSet::from_iter(ports.ports.values());
        assert!(distinct.len() == 18 && distinct.iter().all(|port| (1024..32_768).contains(*port)), "{distinct:?}");
    }

    #[test]
    fn all_nodes_agree_on_each_port_and_each_relay() {
        let links = Arc::new(Links::default());
        let mut ports = Ports::find(2, links.clone()).unwrap();
        let [first, second] = [0, 1].map(|node| ports.address(node, "port2").port());
        assert_eq!(ports.fill(1, "{node} {port2} {port2@1} {other}").unwrap(), format!("2 {second} {first} {{other}}"));
        assert!(!links.exist());
        let relay = ports.fill(0, "{link:port2@2}").unwrap();
        assert_eq!(ports.fill(1, "{link:port2}").unwrap(), relay);
        assert!(links.exist() && relay.parse::<u16>().unwrap() != second);
        links.close();
    }
}
