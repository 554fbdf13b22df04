//! The part of a case that involves nodes: it reaches them, ends one, moves a leader, and heals the cluster.

use std::net::ToSocketAddrs as _;
use std::time::{Duration, Instant};

use anyhow::{Context as _, anyhow};
use codec::ErrorCode;
use messages::owned::{ElectLeadersRequest, Request as _};

use super::LiveBroker;
use super::conversation::CaseRun;
use crate::case::cluster::NODES;
use crate::transcript::{Presence, Stopped};
use crate::{Recipient, Send, Step, Upset, route_of};
use base::driver::cluster::{self, Health};
use base::driver::{Caller, Driver, Error, Node};
use base::interrupt::{Urgency, interrupted, pause};
use base::peer::control::{NodeAddress, Outage};
use base::rows::Verdict;
use base::timeouts::{FAILOVER, MOVE};
use base::wire::connection::Connection;

impl LiveBroker<'_> {
    /// The broker under test and the next nodes.
    fn near(&self) -> &[NodeAddress] {
        self.nodes.get().map_or(&[], |nodes| &nodes.near)
    }

    fn open_to(&self, node: &NodeAddress) -> anyhow::Result<Connection> {
        let open =
            || {
                let access = self.target.access.of_node(&node.host).map_err(anyhow::Error::msg)?;
                let none = Err(std::io::ErrorKind::AddrNotAvailable.into());
                let addresses = (node.host.trim_matches(['[', ']']), node.port.try_into()?).to_socket_addrs()?;
                anyhow::Ok(addresses.fold(none, |last, address| {
                    last.or_else(|_| access.connect(self.protocol, address, Urgency::Case))
                })?)
            };
        open().map_err(|why| anyhow!("cannot reach node {} at the address that it advertises: {why}", node.id))
    }

    /// Does `work` at the node under test. If that leaves it to the controller, does it there.
    pub(super) fn at_controller<T>(
        &self,
        own: &mut dyn Caller,
        work: impl Fn(&mut dyn Caller) -> Result<T, Error>,
    ) -> Result<T, Error> {
        match work(own) {
            Err(Error::Refused(_, ErrorCode::NOT_CONTROLLER)) if self.nodes().is_ok_and(|nodes| nodes.count > 1) => {
                work(&mut self.driver())
            }
            done => done,
        }
    }

    /// Returns a client that starts at this node.
    fn driver_at(&self, node: &NodeAddress) -> anyhow::Result<Driver> {
        let own = Node::new(vec![self.address], self.target.access.security.clone(), self.settings.consents.clone());
        Ok(Driver::new(vec![own.sibling(&node.host, node.port)?]))
    }
}

impl CaseRun<'_, '_> {
    /// Returns the verdict and reason if the case needs more of a cluster than this broker offers.
    pub(super) fn lack_of_cluster(&self) -> Option<(Verdict, String)> {
        let (case, broker) = (self.case, self.broker);
        let can = |outage| broker.target.control.as_ref().is_some_and(|control| control.can(outage));
        if case.restarts() && !can(Outage::Stop) {
            return Some(match broker.is_external() {
                true => (Verdict::NotRun, "the case restarts the broker: give --start or --control".to_owned()),
                false => (Verdict::Unsupported, "the case restarts the broker: give --start".to_owned()),
            });
        }
        let count = case
            .cluster
            .filter(|_| !broker.is_gone() && broker.given_up().is_none())
            .and_then(|_| broker.nodes().ok())?
            .count;
        let moves = case.steps.iter().any(|step| step.before == Some(Upset::MoveLeader));
        let (verdict, why) = match () {
            () if count < case.nodes() => {
                (Verdict::Unsupported, format!("the case needs a cluster of {} nodes", case.nodes()))
            }
            () if moves && broker.highest(ElectLeadersRequest::API).is_none() => {
                (Verdict::Unsupported, format!("the case needs {}", ElectLeadersRequest::API))
            }
            () if !case.kills() || can(Outage::Kill) => return None,
            () if broker.is_external() => (Verdict::NotRun, "the case kills a node: give --control".to_owned()),
            () => (Verdict::Unsupported, "the case kills a node, but one process serves them all".to_owned()),
        };
        Some((verdict, why))
    }

    /// Sets the variables for the ids of the nodes.
    pub(super) fn name_nodes(&mut self) -> Result<(), Stopped> {
        const LACK: &str = "the nodes of the cluster are not known";
        if self.case.cluster.is_some() || self.case.restarts() {
            let nodes = self.broker.nodes().map_err(|failed| Stopped::Unprepared(LACK.to_owned(), failed))?;
            if nodes.near.len() < self.case.nodes() {
                return Err(Stopped::Unasked(Verdict::NotRun, format!("{LACK}: {}", self.broker.unmatched(nodes))));
            }
            let ids = NODES.iter().zip(&nodes.near).map(|(name, node)| (name.to_string(), node.id.into()));
            self.transcript.variables.kept.extend(ids);
        }
        Ok(())
    }

    /// Replaces the connections that lead to the follower and the bystander.
    pub(super) fn reach_other_nodes(&self, connections: &mut [Connection]) -> anyhow::Result<()> {
        for to in [Recipient::Follower, Recipient::Bystander] {
            if let Some(step) = self.case.steps.iter().find(|step| step.to == Some(to)) {
                connections[to as usize] = self.open_for(step)?;
            }
        }
        Ok(())
    }

    /// Does what has to happen before a step.
    pub(super) fn before(&mut self, index: usize, connections: &mut [Connection]) -> anyhow::Result<()> {
        let (step, broker) = (&self.case.steps[index], self.broker);
        self.gather_before(index)?;
        self.await_effect_of_config(index);
        match step.before.map(Upset::outage) {
            None => {}
            Some(None) => {
                let moved = cluster::move_leader(&mut broker.driver(), &self.partition(), Instant::now() + MOVE);
                moved.map_err(|why| anyhow!("the leader did not move: {why}"))?;
            }
            Some(Some((victim, outage))) => {
                let control = broker.target.control.as_ref().context("the suite cannot kill its nodes")?;
                let node = &broker.near()[victim];
                self.killed = Some((node.clone(), Health::of(&mut broker.driver())?));
                control.cause(outage, node)?;
            }
        }
        if step.before.is_some_and(Upset::restarts) {
            self.heal();
            broker.why_gone().map_or(Ok(()), |why| Err(anyhow!(why)))?;
            for connection in connections.iter_mut() {
                *connection = broker.open(Urgency::Case)?;
            }
        }
        if step.to == Some(Recipient::Successor) {
            connections[step.connection] = self.open_for(step)?;
        }
        Ok(())
    }

    /// Opens a new connection to the node that gets a step.
    pub(super) fn open_for(&self, step: &Step) -> anyhow::Result<Connection> {
        match (step.to, &step.send) {
            (Some(Recipient::Successor), Send::Value(body)) => self.broker.open_to(&self.successor(&step.api, body)?),
            (Some(to @ (Recipient::Follower | Recipient::Bystander)), _) => {
                self.broker.open_to(&self.broker.near()[to as usize])
            }
            _ => Ok(self.broker.open(Urgency::Case)?),
        }
    }

    /// Waits until a node other than the one under test serves a request.
    fn successor(&self, api: &str, body: &serde_json::Value) -> anyhow::Result<NodeAddress> {
        let (route, near) = (route_of(api, &self.transcript.variables.value(body)), self.broker.near());
        let (mut driver, deadline) = (self.broker.driver_at(&near[1])?, Instant::now() + FAILOVER);
        while Instant::now() < deadline && !interrupted() {
            driver.reroute();
            if let Ok(Some(id)) = driver.node_for(&route)
                && id != near[0].id
                && let Some(node) = cluster::nodes(&mut driver).into_iter().flatten().find(|node| node.id == id)
            {
                return Ok(node);
            }
            pause(Duration::from_millis(200));
        }
        Err(anyhow!("no other node took over within {} s", FAILOVER.as_secs()))
    }

    /// Starts the node that the case killed, and gives it back its partitions. Later cases need it to coordinate groups.
    pub(super) fn heal(&mut self) {
        let (broker, Some((node, before))) = (self.broker, self.killed.take()) else { return };
        let heal = || {
            broker.target.control.iter().try_for_each(|control| control.heal(Outage::Kill, &node))?;
            let mut drivers =
                broker.near().iter().map(|node| broker.driver_at(node)).collect::<anyhow::Result<Vec<_>>>()?;
            let deadline = Instant::now() + FAILOVER;
            let is_whole = Health::wait(&mut drivers, deadline, |now| now.is_as_whole_as(before));
            anyhow::ensure!(is_whole, "its replicas did not catch up within {} s", FAILOVER.as_secs());
            if cluster::elect_preferred(&mut broker.driver(), None).is_ok() {
                Health::wait(&mut drivers, Instant::now() + MOVE, |now| now.displaced <= before.displaced);
            }
            Ok(())
        };
        if let Err(why) = broker.cleaning_up(heal) {
            // The user's command or the port may be at fault. A process that cannot start on its own data is.
            let has_exited = broker.target.last_words().is_some();
            self.presence = self.presence.or((self.case.restarts() && !has_exited).then_some(Presence::There));
            broker.abandon(&format!(
                "node {} did not come back after {}: {why}",
                node.id,
                self.case.head.id(self.version)
            ));
        }
    }
}
