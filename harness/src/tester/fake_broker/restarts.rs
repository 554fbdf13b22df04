//! Brokers that lose one kind of state at a restart, and the checks that catch them.

use std::fmt;
use std::sync::{Arc, Mutex};

use super::{Script, at_once};
use crate::catalogue::Catalogue;
use base::parallel::{in_parts, locked};
use base::peer::control::{Control, NodeAddress, Outage};
use base::rows::{Level, Outcome, Verdict};
use brokers::run::{LiveBroker, Settings, Target};
use brokers::{Case, Consent};
use clients::server::Server;
use clients::server::model::Memory;

struct Forgetful {
    server: Mutex<Server>,
    /// What it loses, and after which outage.
    loses: Option<(Memory, Outage)>,
}

impl fmt::Debug for Forgetful {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        self.loses.fmt(f)
    }
}

impl Control for Forgetful {
    fn can(&self, _: Outage) -> bool {
        true
    }

    fn cause(&self, outage: Outage, _: &NodeAddress) -> anyhow::Result<()> {
        if let Some((memory, _)) = self.loses.filter(|(_, after)| *after == outage) {
            locked(&self.server).with_model(|model| model.lose(memory));
        }
        Ok(())
    }

    fn heal(&self, _: Outage, _: &NodeAddress) -> anyhow::Result<()> {
        Ok(())
    }
}

fn judged(case: &Case, loses: Option<(Memory, Outage)>) -> Outcome {
    let server = Server::model(&Script::default(), 0, None).unwrap();
    let address = server.address();
    let control = Arc::new(Forgetful { server: Mutex::new(server), loses });
    let target = Target { control: Some(control), ..Target::new(vec![address], "fake") };
    let settings = Settings { seed: 1, consents: Consent::ALL.into(), level: Level::Must };
    let broker = LiveBroker::connect(target, definitions::bundled(), settings).unwrap();
    broker.run_case(case, case.head.versions.lowest().unwrap())
}

#[test]
fn each_check_of_a_restart_fails_the_broker_that_loses_its_state_and_passes_the_correct_one() {
    let states = [
        ("log", Memory::Records),
        ("committed-offset", Memory::Offsets),
        ("sequence", Memory::Sequences),
        ("used-producer-ids", Memory::ProducerIds),
        ("epoch-bump", Memory::Epochs),
        ("open-transaction", Memory::OpenTransactions),
        ("aborted-transaction", Memory::AbortedTransactions),
        ("topic-config", Memory::Configs),
    ];
    let cases = at_once(&Vec::from_iter(Catalogue::shared().brokers.iter().filter(|case| case.restarts()).cloned()));
    assert_eq!(cases.len(), 2 * states.len());
    in_parts(cases.len(), |at| {
        let case = &cases[at];
        let (state, way) = case.head.slug.strip_prefix("restart-").unwrap().split_once("-after-a-").unwrap();
        let (_, memory) = states.iter().find(|(name, _)| *name == state).unwrap();
        let outage = if way == "kill" { Outage::Kill } else { Outage::Stop };
        for (loses, due) in [(None, Verdict::Pass), (Some((*memory, outage)), Verdict::Fail)] {
            let outcome = judged(case, loses);
            assert_eq!(outcome.verdict, due, "{}: {:?}", outcome.case, outcome.detail);
        }
    });
}
