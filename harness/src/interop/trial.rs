//! Takes one client through the scenarios with one broker.

use std::fs;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use serde_json::{Map, Value as Json};

use super::pair::{Pair, Tried};
use super::traffic::{self, Traffic};
use super::{Meeting, Scenario, ScenarioResult, Shown, TIMEOUT_MS, bundled};
use crate::proxy::text::{is_marked, lines};
use crate::proxy::{Event, What};
use base::api;
use base::interrupt::interrupted;
use base::parallel::locked;
use base::peer::{Adapter, CLOSE, PeerVersion, known_failure};
use base::timeouts::HANG_GRACE;
use brokers::run::{LiveBroker, Settings, Target};
use clients::calls::needs;

/// The maximum number of events kept for each scenario.
const EVENTS: usize = 2_000;

/// The context for testing one client against one broker.
pub(super) struct ClientTrial<'p> {
    pub client: &'p PeerVersion,
    pub name: &'p str,
    /// The broker's manifest, if the suite started the broker.
    pub peer: Option<&'p PeerVersion>,
    pub target: &'p Target,
    pub settings: &'p Settings,
    pub topic: String,
    pub restart: &'p dyn Fn() -> ScenarioResult,
    pub out: &'p Path,
    pub bar: &'p indicatif::ProgressBar,
}

impl ClientTrial<'_> {
    /// Runs the scenarios for which the pair has no result yet, or only a failure that may be transient.
    pub fn judge(&self, scenarios: &[&Scenario], pair: &mut Pair) -> anyhow::Result<()> {
        anyhow::ensure!(!interrupted(), "the run was interrupted");
        self.client.prepare()?;
        let client = self.client;
        let broker = LiveBroker::connect(self.target.clone(), definitions::bundled(), self.settings.clone())?;
        let adapter = Adapter::start(client.launch()?)?;
        let has = adapter.handshake().operations.clone();
        let traffic = Traffic::start(self.target, EVENTS)?;
        let bootstrap = traffic.bootstrap();
        // A pool of idle adapters. If all are busy, another one is started.
        let idle = Mutex::new(vec![adapter]);
        // Whether a response crashed or hung an adapter.
        let ended = AtomicBool::new(false);
        let drive = |mut message: Map<String, Json>, needed: &[String]| {
            let operation = message["op"].as_str().unwrap_or_default();
            if operation != CLOSE {
                let Some(has) = has.get(operation) else {
                    return Shown::Lacks(format!("the client has no {operation}"));
                };
                if let Some(lack) = has.lacks(operation, needs(&message), needed.iter().map(String::as_str)) {
                    return Shown::Lacks(lack);
                }
            }
            message.insert("bootstrap".to_owned(), bootstrap.as_str().into());
            let limit = message.entry("timeout_ms").or_insert(TIMEOUT_MS.into()).as_u64().unwrap_or(TIMEOUT_MS);
            let ready = locked(&idle).pop();
            let mut adapter = match ready.map_or_else(|| Adapter::start(client.launch()?), Ok) {
                Ok(adapter) => adapter,
                Err(error) => return Shown::Lost(format!("{error:#}")),
            };
            let answer = adapter.ask(message.into(), Duration::from_millis(3 * limit) + HANG_GRACE);
            locked(&idle).push(adapter);
            let shown = Shown::of(&answer);
            ended.fetch_or(matches!(shown, Shown::Lost(_)), Ordering::Relaxed);
            shown
        };
        let due: Vec<_> = scenarios.iter().filter(|scenario| pair.lacks_result_of(&[scenario])).collect();
        for scenario in due {
            // Start all adapters in advance. Otherwise the first client may time out while the second is starting.
            while locked(&idle).len() < scenario.clients() {
                let another = Adapter::start(client.launch()?)?;
                locked(&idle).push(another);
            }
            let topic = format!("{}-{}", self.topic, scenario.id);
            let meeting = Meeting { broker: &broker, topic: &topic, drive: &drive, restart: self.restart };
            let came = bundled().run(scenario, &meeting);
            self.bar.inc(1);
            let events = traffic.take();
            // Any reply from a client may quote secrets.
            let came = came.told(|what| broker.secrets().blanked_text(&what).replace(&topic, "$topic"));
            pair.remarks.extend(traffic::remarks(&events));
            let mut tried = Tried { id: scenario.id.clone(), came, ..Tried::default() };
            let may_be_shown = !ended.swap(false, Ordering::Relaxed);
            if let ScenarioResult::Fails(what) = &tried.came {
                // Bytes that crash or hang a client must be disclosed to its maintainers first.
                if may_be_shown {
                    tried.said = said(&events);
                    tried.capture = Some(traffic::save(self.out, [&client.name(), self.name, &scenario.id], &events)?);
                }
                let of_broker = |broker| known_failure(broker, &client.name(), &scenario.id, what);
                tried.known =
                    known_failure(client, self.name, &scenario.id, what).or_else(|| self.peer.and_then(of_broker));
            }
            let earlier = pair.scenarios.iter_mut().find(|earlier| earlier.id == tried.id);
            match earlier {
                Some(earlier) => {
                    if let (Some(capture), None) = (&earlier.capture, &tried.capture) {
                        fs::remove_file(self.out.join(capture))?;
                    }
                    *earlier = tried.after(earlier);
                }
                None => pair.scenarios.push(tried),
            }
        }
        idle.into_inner().unwrap_or_else(PoisonError::into_inner).into_iter().for_each(|adapter| _ = adapter.stop());
        Ok(())
    }
}

/// Formats the traffic of the operation under test. Other traffic is included only if something is wrong with it.
fn said(events: &[Event]) -> String {
    let is_operation = |event: &Event| match event.what {
        What::Frame { api: Some((key, _)), .. } => {
            api::with_key(key.0).is_some_and(|facts| facts.operation.is_some() && facts.bootstrap.is_none())
        }
        _ => false,
    };
    let all: Vec<(&Event, String)> = events.iter().map(|event| (event, lines(event, true))).collect();
    let matters = |(event, text): &&(&Event, String)| is_operation(event) || is_marked(text);
    let told: String = all.iter().filter(matters).map(|(_, text)| text.as_str()).collect();
    // Some clients and brokers disconnect before they reach the operation.
    if told.is_empty() { all.into_iter().map(|(_, text)| text).collect() } else { told }
}
