//! Decides which clients and applications run when, on one broker.

use std::cell::Cell;
use std::path::Path;
use std::sync::{Barrier, Mutex};

use super::host::Host;
use super::pair::{Pair, SUITE, Tried};
use super::trial::ClientTrial;
use super::{Meeting, Scenario, ScenarioResult, bundled, by_suite, settings};
use base::interrupt::interrupted;
use base::parallel::{in_parts, locked};
use base::peer::{self, PeerVersion};
use brokers::run::{LiveBroker, Target};

/// The number of clients that run concurrently. They spend most of their time waiting.
const AT_ONCE: usize = 4;
/// The number of applications that run concurrently.
const APPLICATIONS_AT_ONCE: usize = 2;

/// Runs the applications against one broker.
pub(crate) fn with_applications(
    name: &str,
    peer: Option<&PeerVersion>,
    target: &Target,
    all: &[PeerVersion],
    out: &Path,
    bar: &indicatif::ProgressBar,
) -> Vec<Pair> {
    let run = target.scratch_prefix([0; 6]);
    let host = Host { name, peer, target, out };
    let mut pairs: Vec<Pair> = all.iter().map(|_| Pair::default()).collect();
    each(pairs.iter_mut().zip(all).enumerate().collect(), APPLICATIONS_AT_ONCE, |(number, (pair, application))| {
        *pair = host.run(application, &format!("{run}-{number}"));
        bar.inc(1);
    });
    pairs
}

/// Runs the scenarios against one broker, with the suite and with each client.
pub(crate) fn column(
    name: &str,
    peer: Option<&PeerVersion>,
    (target, started): (&Target, &mut Option<peer::Broker>),
    clients: &[PeerVersion],
    scenarios: &[&'static Scenario],
    out: &Path,
    bar: &indicatif::ProgressBar,
) -> anyhow::Result<Vec<Pair>> {
    let settings = settings();
    let connect = || LiveBroker::connect(target.clone(), definitions::bundled(), settings.clone());
    let (broker, suite) = (connect()?, by_suite(target, &settings));
    let started = Mutex::new(started);
    let restart = || match locked(&started).as_mut().map(peer::Broker::kill_and_start) {
        None => ScenarioResult::Lacks("the suite can only restart a broker that it started".to_owned()),
        Some(Ok(())) => ScenarioResult::Works,
        Some(Err(error)) => ScenarioResult::NotRun(format!("{error:#}")),
    };
    let run = target.scratch_prefix([0; 6]);
    let try_own = |(scenario, tried): &mut (&Scenario, &mut Tried)| {
        let broker = match connect() {
            Ok(broker) => broker,
            Err(unreachable) => {
                tried.came = ScenarioResult::NotRun(unreachable.to_string());
                return;
            }
        };
        let attempt = |again: &str| {
            let topic = &format!("{run}-suite{again}-{}", scenario.id);
            let meeting = Meeting { broker: &broker, topic, drive: &suite, restart: &restart };
            Tried { id: scenario.id.clone(), came: bundled().run_control(scenario, &meeting), ..Tried::default() }
        };
        let first = attempt("");
        let settled = if first.needs_retry() && !interrupted() { attempt("-again").after(&first) } else { first };
        let came = match settled.came {
            // This failure concerns only the broker, so it is left to the broker cases.
            ScenarioResult::Fails(what) => ScenarioResult::Lacks(what),
            // The suite controls the settings of a broker that it started, so no user can remove the obstacle.
            ScenarioResult::NotRun(what) if peer.is_some() && !interrupted() => ScenarioResult::Lacks(what),
            came => came,
        };
        **tried = Tried { came, ..settled };
    };
    let pair = |client: &str| Pair { client: client.to_owned(), broker: name.to_owned(), ..Pair::default() };
    let mut pairs: Vec<Pair> = clients.iter().map(|client| pair(&client.name())).collect();
    let mut round = |scenarios: &[&Scenario], again: &str, at_once: usize| {
        let is_due = |(_, (pair, _)): &(usize, (&mut Pair, &PeerVersion))| pair.lacks_result_of(scenarios);
        let due: Vec<_> = pairs.iter_mut().zip(clients).enumerate().filter(is_due).collect();
        let (gathering, came) = (Barrier::new(due.len()), Mutex::new(ScenarioResult::Works));
        // Wait until all clients reach this point, then kill the broker once for all of them.
        let restart = || {
            if gathering.wait().is_leader() {
                *locked(&came) = restart();
            }
            gathering.wait();
            locked(&came).clone()
        };
        each(due, at_once, |(number, (pair, client))| {
            let has_gathered = Cell::new(!scenarios.iter().any(|scenario| scenario.restarts()));
            let restart = || {
                has_gathered.set(true);
                restart()
            };
            let (topic, settings) = (format!("{run}-{number}{again}"), &settings);
            let trial = ClientTrial { client, name, peer, target, settings, topic, restart: &restart, out, bar };
            if let Err(why) = trial.judge(scenarios, pair) {
                pair.not_run = Some(format!("{why:#}"));
            }
            // The other clients are waiting for this one at the barrier.
            if !has_gathered.get() {
                restart();
            }
        });
    };
    let tried = |scenario: &&Scenario| Tried { id: scenario.id.clone(), ..Tried::default() };
    let mut own = Pair { scenarios: scenarios.iter().map(tried).collect(), ..pair(SUITE) };
    let (killing, mut lasting): (Vec<_>, Vec<_>) =
        scenarios.iter().copied().zip(&mut own.scenarios).partition(|(scenario, _)| scenario.restarts());
    each(lasting.iter_mut().collect(), AT_ONCE, try_own);
    lasting.retain(|(_, tried)| tried.came == ScenarioResult::Works);
    let lasting: Vec<&Scenario> = lasting.into_iter().map(|(scenario, _)| scenario).collect();
    // Retry failures once, one client at a time, in case machine load caused them.
    round(&lasting, "", AT_ONCE);
    round(&lasting, "-again", 1);
    // Scenarios that kill the broker run last, because some brokers fail to restart.
    for mut one in killing {
        try_own(&mut one);
        for again in ["", "-again"] {
            if one.1.came == ScenarioResult::Works && connect().is_ok() {
                round(&[one.0], again, clients.len());
            }
        }
    }
    if own.scenarios.iter().all(|tried| tried.came != ScenarioResult::Works) {
        own.not_run = Some("no scenario works, even with the suite as the client".to_owned());
    }
    for pair in &mut pairs {
        pair.not_run = pair.not_run.take().map(|why| broker.secrets().blanked_text(&why));
    }
    pairs.insert(0, own);
    Ok(pairs)
}

/// Calls `call` for each item, on up to `at_once` threads.
fn each<T: Send>(all: Vec<T>, at_once: usize, call: impl Fn(T) + Sync) {
    let (workers, all) = (at_once.min(all.len()), Mutex::new(all.into_iter()));
    let following = || locked(&all).next();
    in_parts(workers, |_| {
        while let Some(one) = following() {
            call(one);
        }
    });
}
