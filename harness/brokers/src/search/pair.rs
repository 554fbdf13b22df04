//! Sends the same requests to two brokers, either generated or taken from cases.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use codec::{ApiVersion, Protocol};

use super::difference::{Difference, Found, in_answers, in_case, is_for_another_node};
use super::generated::Generator;
use crate::judge::Judge;
use crate::message::Request;
use crate::run::LiveBroker;
use crate::run::Repeating;
use crate::run::conversation::CaseRun;
use crate::transcript::Received;
use crate::{Case, Consent, Coordinated};
use base::driver::timeout_for;
use base::peer::time_limit::{Urgency, pause};
use base::wire::connection::Connection;

/// The delays before the retries that check whether a difference persists.
const AGAIN: [Duration; 2] = [Duration::from_millis(20), Duration::from_millis(200)];

/// Two brokers to compare.
pub struct Pair<'b, 'p> {
    brokers: [&'b LiveBroker<'p>; 2],
    connections: [Option<Connection>; 2],
    generator: Rc<Generator<'p>>,
    /// The setup on each broker, kept for cleanup.
    given: Vec<CaseRun<'b, 'p>>,
    unrouted: Cell<u64>,
}

/// Returns whether a difference in the responses to a request has not been seen before.
pub type IsNew<'n> = &'n dyn Fn(&Request, &Difference) -> bool;

impl<'b, 'p> Pair<'b, 'p> {
    /// Creates a pair whose generated requests are limited by `consents`. If a case with records can run, its topic and
    /// records are created on both brokers.
    pub fn new(brokers: [&'b LiveBroker<'p>; 2], cases: &'b [Case], consents: BTreeSet<Consent>) -> Pair<'b, 'p> {
        let has_records = |case: &&Case| {
            !case.records.is_empty() && case.coordinated == Coordinated::default() && case.cluster.is_none()
        };
        let given = |broker: &'b LiveBroker<'p>| {
            let case = cases.iter().find(has_records)?;
            let version = broker.advertised(&case.head.api).intersect(case.head.versions).highest()?;
            let mut run = CaseRun::new(broker, case, version);
            (run.obstacle().is_none() && run.set_up().is_ok()).then_some(run)
        };
        let given: Vec<CaseRun> = brokers.iter().filter_map(|broker| given(broker)).collect();
        Pair {
            brokers,
            connections: [None, None],
            generator: Rc::new(Generator::new(&brokers, consents)),
            given,
            unrouted: Cell::new(0),
        }
    }

    fn protocol(&self) -> &'p Protocol {
        self.brokers[0].protocol
    }

    /// Undoes the setup on both brokers. Returns a message for each thing that remains.
    pub fn clean_up(self) -> Vec<String> {
        self.given.iter().for_each(CaseRun::clean_up);
        self.brokers.iter().flat_map(|broker| broker.clean_up()).collect()
    }

    /// Sends the request generated from `number` to both brokers. Returns a minimized request for each new difference.
    pub fn generated(&mut self, number: u64, is_new: IsNew) -> Vec<Found> {
        let Some(request) = self.generator.request(number) else { return Vec::new() };
        let mut differences = self.ask(&request).0;
        differences.retain(|difference| is_new(&request, difference));
        for wait in AGAIN {
            if differences.is_empty() {
                return Vec::new();
            }
            pause(wait);
            // Ignore values that change on their own, such as the length of a log.
            let again = self.ask(&request).0;
            differences.retain(|difference| again.contains(difference));
        }
        differences.iter().filter_map(|difference| self.smallest(request.clone(), &difference.about())).collect()
    }

    /// The smallest request that shows a difference.
    fn smallest(&mut self, mut request: Request, about: &str) -> Option<Found> {
        let generator = Rc::clone(&self.generator);
        request = generator
            .smallest(request, &mut |smaller| self.ask(smaller).0.iter().any(|difference| difference.about() == about));
        let (differences, received) = self.ask(&request);
        let difference = differences.into_iter().find(|difference| difference.about() == about)?;
        Some(Found::new(self.protocol(), request, difference, received.each_ref()))
    }

    fn ask(&mut self, request: &Request) -> (Vec<Difference>, [Received; 2]) {
        // Send to both brokers before reading, so that they work in parallel.
        for (broker, connection) in self.brokers.iter().zip(&mut self.connections) {
            *connection = connection.take().or_else(|| broker.open(Urgency::Case).ok());
            if let Some(connection) = connection {
                connection.send(&request.frame);
                connection.forget_sent();
            }
        }
        let received = self.connections.each_mut().map(|connection| {
            let received = connection
                .as_mut()
                .map_or(Received::Closed, |connection| connection.receive(timeout_for(&request.api)));
            connection.take_if(|_| !matches!(received, Received::Frame(_)));
            received
        });
        for (broker, one) in self.brokers.iter().zip(&received) {
            broker.watch().check(&request.frame, one);
        }
        let proves_nothing = |(broker, one): (&&LiveBroker, &Received)| match one {
            Received::Frame(_) => false,
            Received::TooLarge(_) => true,
            _ => broker.is_out_of_reach(&format!("{} version {}", request.api, request.version)),
        };
        if self.brokers.iter().zip(&received).any(proves_nothing) {
            return (Vec::new(), received);
        }
        let is_routed = self.brokers.iter().zip(&received).any(|(broker, received)| broker.sends_on(request, received));
        self.unrouted.update(|count| count + u64::from(is_routed));
        let mut differences =
            if is_routed { Vec::new() } else { in_answers(self.protocol(), request, received.each_ref()) };
        differences.retain(|difference| self.counts(difference));
        (differences, received)
    }

    fn counts(&self, difference: &Difference) -> bool {
        let is_cluster = |broker: &&LiveBroker| broker.nodes().is_ok_and(|nodes| nodes.count > 1);
        !(difference.is_choice_of_a_cluster() && self.brokers.iter().any(is_cluster))
    }

    /// The number of requests that were not compared, because they were meant for another node of a cluster.
    pub fn unrouted(&self) -> u64 {
        self.unrouted.get()
    }

    /// Whether both are nodes of one cluster.
    pub fn are_one_cluster(brokers: [&LiveBroker; 2]) -> bool {
        let members = |broker: &LiveBroker| {
            let listed = broker.own(|broker| base::driver::admin::metadata(broker, Some(&[]))).ok()?.brokers;
            let nodes: BTreeSet<_> = listed.into_iter().map(|node| (node.node_id, node.host, node.port)).collect();
            (nodes.len() > 1).then_some(nodes)
        };
        matches!(brokers.map(members), [Some(one), Some(other)] if one == other)
    }

    /// Runs a case on both brokers. Returns the new differences that appear in every attempt.
    pub fn case(&self, case: &Case, version: ApiVersion, is_new: IsNew) -> Vec<Found> {
        persistent(|| self.conversations(case, version, is_new))
    }

    fn conversations(&self, case: &Case, version: ApiVersion, is_new: IsNew) -> Vec<Found> {
        let broker = self.brokers[0];
        let [one, other] = self.brokers.map(|broker| Repeating::new(broker, case, version).one_round().transcript);
        let (protocol, facts, secrets) = (broker.protocol, &broker.facts, broker.secrets());
        let judge = Judge { protocol, case, version, facts, variables: &one.variables, secrets: &secrets };
        for (broker, transcript) in self.brokers.iter().zip([&one, &other]) {
            let request = |index: usize| judge.request(index, &case.steps[index]).ok();
            let mut steps = transcript.steps.iter().enumerate();
            if steps
                .any(|(index, step)| request(index).is_some_and(|request| broker.sends_on(&request, &step.received)))
            {
                self.unrouted.update(|count| count + 1);
                return Vec::new();
            }
        }
        let mut found = in_case(&judge, [&one, &other]);
        found.retain(|found| self.counts(&found.difference) && is_new(&found.request, &found.difference));
        found
    }
}

impl LiveBroker<'_> {
    /// Whether the broker is a node of a cluster and refers this request to another node.
    pub(super) fn sends_on(&self, request: &Request, received: &Received) -> bool {
        is_for_another_node(self.protocol, request, received) && self.nodes().is_ok_and(|nodes| nodes.count > 1)
    }
}

/// Repeats a comparison, and returns the differences that appear in every attempt.
pub fn persistent(mut compare: impl FnMut() -> Vec<Found>) -> Vec<Found> {
    let mut found = compare();
    for wait in AGAIN {
        if found.is_empty() {
            break;
        }
        pause(wait);
        let about = |found: &Found| (found.request.api.clone(), found.difference.about());
        let before: BTreeSet<(String, String)> = found.iter().map(about).collect();
        found = compare();
        found.retain(|found| before.contains(&about(found)));
    }
    found
}
