//! The one way in which a command opens a broker and leaves it.
//!
//! On an external broker, opening cleans up after killed runs and starts the journal. Leaving removes what the run created,
//! also after Ctrl-C, an error or a panic. A broker that the suite started needs neither, because its data ends with it.

use std::time::Duration;

use super::{LiveBroker, Settings, Target, Unreachable};
use crate::Consent;
use base::interrupt::{Hold, interrupted};
use base::wire::watch::Witnessed;

/// How long a write that Ctrl-C cut short may take to show in the broker's lists.
const LAST_WRITE: Duration = Duration::from_millis(500);

/// The use of a broker for one run, within the consents of its owner.
pub struct Lease<'t> {
    broker: LiveBroker<'static>,
    /// Shows a line to the user.
    tell: &'t dyn Fn(&str),
    /// Set until the cleanup, if the run may write to an external broker.
    hold: Option<Hold>,
}

/// How a run left its broker.
pub struct Left {
    /// The responses that broke the protocol, without secrets.
    pub breaches: Vec<Witnessed>,
    /// Why the suite lost the broker.
    pub lost: Option<String>,
    /// What the owner has to repair.
    pub unrestored: Option<String>,
}

impl<'t> Lease<'t> {
    /// For work that finds the leaders and coordinators itself.
    pub fn open(target: Target, settings: Settings, tell: &'t dyn Fn(&str)) -> Result<Lease<'t>, Unreachable> {
        Ok(Lease::begin(LiveBroker::connect(target, definitions::bundled(), settings)?, tell))
    }

    /// For work whose connections must all reach the same node. [`Lease::target`] then leads to one.
    pub fn open_node(target: Target, settings: Settings, tell: &'t dyn Fn(&str)) -> Result<Lease<'t>, Unreachable> {
        let broker = LiveBroker::connect(target, definitions::bundled(), settings)?;
        let Some(node) = broker.advertised_node() else { return Ok(Lease::begin(broker, tell)) };
        let lease = Lease::begin(node, tell);
        lease.say(&format!(
            "no node advertises {}, so the suite tests the node at {}",
            broker.address, lease.broker.address
        ));
        Ok(lease)
    }

    fn begin(broker: LiveBroker<'static>, tell: &'t dyn Fn(&str)) -> Lease<'t> {
        let writes = broker.may(Consent::Writes) || broker.may(Consent::BrokerWrites);
        let lease = Lease { hold: (writes && broker.is_external()).then(Hold::new), broker, tell };
        for line in lease.broker.clean_up_after_killed_runs() {
            lease.say(&line);
        }
        lease
    }

    pub fn broker(&self) -> &LiveBroker<'static> {
        &self.broker
    }

    /// The address and the login, for further connections.
    pub fn target(&self) -> &Target {
        &self.broker.target
    }

    /// Cleans up, and tells the user what remains.
    pub fn close(mut self) -> Left {
        self.clean_up();
        let secrets = self.broker.secrets();
        let redacted = |breach: Witnessed| Witnessed { sent: secrets.blanked(breach.sent), ..breach };
        Left {
            breaches: self.broker.watch().breaches().into_iter().map(redacted).collect(),
            lost: self.broker.why_lost(),
            unrestored: self.broker.unrestored(),
        }
    }

    /// Leaves a broker that is gone. The lease of its next process removes the scratch topics and groups that it still has.
    pub fn close_for_successor(mut self) -> Left {
        if self.hold.take().is_some() {
            self.broker.restore_configs().inspect(|line| self.say(line));
        }
        self.close()
    }

    fn clean_up(&mut self) {
        let Some(_hold) = self.hold.take() else { return };
        if interrupted() {
            self.say("removing what the run created");
            std::thread::sleep(LAST_WRITE);
        }
        for line in self.broker.clean_up() {
            self.say(&line);
        }
    }

    fn say(&self, line: &str) {
        (self.tell)(&format!("{}: {line}", self.broker.target.peer));
    }
}

impl Drop for Lease<'_> {
    fn drop(&mut self) {
        self.clean_up();
    }
}
