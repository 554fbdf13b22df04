//! Tells a node that lags behind its cluster from one that has lost a change.
//!
//! The controller acknowledges a change before the other nodes have it. Those apply changes in order, so slow work for one
//! case, or for another user, delays all later changes. A node that shows a topic of this moment has caught up.

use std::time::{Duration, Instant};

use messages::owned::create_topics_request::CreatableTopic;

use super::conversation::CaseRun;
use super::own_request::DESCRIBE_CONFIGS;
use crate::{Consent, Step};
use base::driver::{Error, admin};
use base::interrupt::{interrupted, pause};
use base::timeouts::FAILOVER;

const PAUSE: Duration = Duration::from_millis(100);

impl CaseRun<'_, '_> {
    /// Waits until the node under test has all changes so far. Returns false if the suite cannot tell.
    pub(super) fn let_node_catch_up(&self) -> bool {
        let broker = self.broker;
        let is_cluster = || broker.nodes().is_ok_and(|nodes| nodes.count > 1);
        if interrupted() || broker.quirks.lag.never_catches_up() || !broker.may(Consent::Writes) || !is_cluster() {
            return false;
        }
        let name = format!("{}-marker-{}", self.transcript.variables.prefix, broker.quirks.lag.next_marker());
        let replication_factor = broker.policy().replicas.unwrap_or(1);
        let marker = CreatableTopic { name: name.clone(), num_partitions: 1, replication_factor, ..Default::default() };
        let created = broker.own(|node| broker.at_controller(node, |node| admin::create_topic(node, &marker)));
        let has_caught_up = created.is_ok() && self.shows_topic(&name);
        broker.discard_topic(name);
        has_caught_up
    }

    /// A node describes a new config before it acts on it. So a step that depends on one waits until the node has caught up.
    pub(super) fn await_effect_of_config(&self, index: usize) {
        let is_about_configs = |step: &Step| step.api.ends_with("Configs");
        if let [.., earlier, step] = &self.case.steps[..=index]
            && earlier.api == DESCRIBE_CONFIGS
            && earlier.within_ms > 0
            && !is_about_configs(step)
        {
            self.let_node_catch_up();
        }
    }

    fn shows_topic(&self, name: &str) -> bool {
        let deadline = Instant::now() + FAILOVER;
        while Instant::now() < deadline && !interrupted() {
            let is_listed = self.broker.own(|node| -> Result<bool, Error> {
                Ok(admin::metadata(node, Some(&[name]))?.topics.iter().any(|topic| !topic.partitions.is_empty()))
            });
            match is_listed {
                Ok(true) => return true,
                Ok(false) => pause(PAUSE),
                Err(_) => return false,
            }
        }
        self.broker.quirks.lag.miss_marker();
        false
    }
}
