//! `interop`: tests which clients work with which brokers.

mod applications;
mod traffic;

use super::access::AccessArgs;
use super::ending::{Ending, tell};
use super::peers::build_one;
use super::proxy::lines;
use super::side::{Side, side};
use super::{Adapters, CommandResult, Failure};
use crate::brokers::lease::Lease;
use crate::brokers::live::{LiveBroker, Settings, Target, scratch_prefix};
use crate::clients::needs;
use crate::interop::{Meeting, Scenario, ScenarioResult, Shown, TIMEOUT_MS, bundled, by_suite, settings};
use crate::interrupt::{self, interrupted};
use crate::parallel::{in_parts, locked};
use crate::pattern::{Globs, is_glob};
use crate::peer::{self, Adapter, CLOSE, PeerVersion, known_failure};
use crate::proxy::{Event, What};
use crate::report::interop::{self, Pair, SUITE, Tried, is_marked};
use crate::rows::{Class, Role};
use crate::session::Candidate;
use crate::{api, output};
use serde_json::{Map, Value as Json};
use std::cell::Cell;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Barrier, Mutex, PoisonError};
use std::time::Duration;
use traffic::Traffic;

/// Run real clients against real brokers, and show which pairs work together
///
/// Each client performs typical application tasks, such as altering a topic. The suite then queries the broker directly
/// to check the effect. A proxy between client and broker records the traffic. A scenario does not count as a failure
/// if either side lacks the feature, or if it also fails with the suite as the client.
///
/// The proxy adds TLS and the login on its way to a HOST:PORT, so the clients need neither.
#[derive(clap::Args)]
#[command(after_help = "Examples:
  kafka-conform interop
  kafka-conform interop --client librdkafka --client kadm --broker apache-kafka@4.4.0 --broker kfake
  kafka-conform interop --broker 127.0.0.1:9092 --allow-writes
  kafka-conform interop --broker 127.0.0.1:9092 --allow-writes --application '*'

Exit codes: 0 all pairs work, apart from known deviations; 1 a new failure; 2 usage error; 3 a client, a broker or a scenario \
did not run, or nothing was judged.")]
pub struct Args {
    /// A client from `peers list`, by name or glob; repeatable. Defaults to all clients
    #[arg(long = "client", value_name = "NAME|GLOB")]
    clients: Vec<String>,
    /// A broker from `peers list`, by name or glob, or the address of a running broker; repeatable. Defaults to all
    /// listed brokers
    #[arg(long = "broker", value_name = "NAME|GLOB|HOST:PORT")]
    brokers: Vec<String>,
    /// A scenario, by name or glob; repeatable. Defaults to all scenarios
    #[arg(long = "scenario", value_name = "NAME|GLOB")]
    scenarios: Vec<String>,
    /// Run a real application instead of the clients, and kill it once: kafka-streams, kafka-streams-new-protocol,
    /// kafka-connect, share-consumer or flink. By name or glob; repeatable
    #[arg(long = "application", value_name = "NAME|GLOB", conflicts_with_all = ["clients", "scenarios"])]
    applications: Vec<String>,
    /// Allow the suite to create, alter and delete topics on brokers that it did not start
    #[arg(long)]
    allow_writes: bool,
    /// Output folder for the report page and the captures
    #[arg(long, value_name = "DIR", default_value = "conform-report/interop")]
    out: PathBuf,
    #[command(flatten)]
    output: super::options::Output,
    #[command(flatten)]
    adapters: Adapters,
    #[command(flatten)]
    access: AccessArgs,
}

/// A client counts as hung if it does not reply within three times its timeout plus this margin.
const SPARE: Duration = Duration::from_secs(5);
/// The number of clients that run concurrently. They spend most of their time waiting.
const AT_ONCE: usize = 4;
/// The number of topics that a client creates in one scenario, including retries.
const TOPICS: usize = 3;
/// The number of applications that run concurrently.
const APPLICATIONS_AT_ONCE: usize = 2;
/// The maximum number of events kept for each scenario.
const EVENTS: usize = 2_000;

/// Runs the command.
pub fn run(args: Args) -> CommandResult {
    args.output.apply();
    let all = args.adapters.candidates()?;
    let (clients, applications) = match args.applications.is_empty() {
        true => (selected(in_role(&all, Role::Client), &args.clients)?, Vec::new()),
        false => (Vec::new(), selected(peer::applications(&args.adapters.outside)?, &args.applications)?),
    };
    let (addresses, names): (Vec<String>, Vec<String>) =
        args.brokers.iter().cloned().partition(|broker| broker.contains(':'));
    if !addresses.is_empty() && !args.allow_writes {
        return Err(Failure::usage(format!("the scenarios write to {}: add --allow-writes", addresses[0])));
    }
    let known = match names.is_empty() && !addresses.is_empty() {
        true => Vec::new(),
        false => selected(in_role(&all, Role::Broker), &names)?,
    };
    let brokers: Vec<String> = known.iter().map(PeerVersion::name).chain(addresses).collect();
    let globs = Globs::new(&args.scenarios).map_err(|error| Failure::usage(format!("{error:#}")))?;
    let is_meant = |scenario: &&Scenario| args.scenarios.is_empty() || globs.matches(&scenario.id);
    let scenarios: Vec<&Scenario> = bundled().scenarios.iter().filter(is_meant).collect();
    if scenarios.is_empty() {
        return Err(Failure::nothing_selected("no scenario is selected: vectors/interop.json lists the scenarios"));
    }
    if clients.is_empty() && applications.is_empty() || brokers.is_empty() {
        let missing = if brokers.is_empty() { "broker" } else { "client" };
        let advice = "run this command in a checkout of kafka-conform, or add --adapters DIR";
        return Err(anyhow::anyhow!("nothing was judged: there is no {missing} to test; {advice}").into());
    }
    let options = args.access.options()?;
    interrupt::catch_interrupts()?;
    fs::create_dir_all(&args.out)?;
    output::keep_asides(&args.out, false);
    let mut pairs: Vec<Pair> = Vec::new();
    let bar = &crate::progress::counting(indicatif::ProgressBar::hidden(), "scenarios tried with a client");
    let mut ending = Ending::default();
    for name in &brokers {
        let peer = known.iter().find(|peer| peer.name() == *name);
        let lasts = peer.and_then(|peer| peer.manifest.cases_per_start).unwrap_or(usize::MAX);
        // A broker that fails to run is reported only once.
        let not_run = |why: String| {
            vec![Pair { client: SUITE.to_owned(), broker: name.clone(), not_run: Some(why), ..Pair::default() }]
        };
        if !applications.is_empty() && !interrupted() {
            let ran = side(name, &options, &args.adapters).and_then(|side| {
                leasing(side, peer, &mut ending, |side| {
                    Ok(with_applications(name, peer, side, &applications, &args.out, bar))
                })
            });
            pairs.extend(ran.unwrap_or_else(|failure| not_run(format!("{:#}", failure.error))));
        }
        // A broker with a `cases_per_start` limit is restarted for each batch of clients.
        for some in clients.chunks((lasts / TOPICS / scenarios.len()).max(1)) {
            output::tell(format_args!("{name}: {} clients", some.len()));
            pairs.retain(|pair| (pair.client.as_str(), &pair.broker) != (SUITE, name));
            pairs.extend(match interrupted() {
                true => not_run("the run was interrupted".to_owned()),
                false => side(name, &options, &args.adapters)
                    .and_then(|side| {
                        leasing(side, peer, &mut ending, |side| {
                            column(name, peer, side, some, &scenarios, &args.out, bar)
                        })
                    })
                    .unwrap_or_else(|failure| not_run(format!("{:#}", failure.error))),
            });
        }
    }
    // Print first, so that the user sees the results even if the page cannot be written.
    output::print(&interop::terminal(&pairs, &args.out))?;
    pairs.iter().filter(|_| output::is_json()).try_for_each(|pair| output::json(&serde_json::json!(pair)))?;
    interop::write(&args.out, &pairs)?;
    ending.has_findings |= pairs.iter().any(|pair| pair.failures().any(|(tried, _)| tried.known.is_none()));
    ending.require(interop::has_verdict(&pairs), "nothing was judged: no scenario ran with a client");
    ending.require(!pairs.iter().any(Pair::is_incomplete), "a client, a broker or a scenario did not run");
    ending.exit()
}

/// Does `work` under a lease on the broker, and then stops the broker if the suite started it.
fn leasing(
    mut side: Side,
    peer: Option<&PeerVersion>,
    ending: &mut Ending,
    work: impl FnOnce(&mut Side) -> Result<Vec<Pair>, Failure>,
) -> Result<Vec<Pair>, Failure> {
    let lease = Lease::open(side.target.clone(), settings(), &tell)?;
    let pairs = work(&mut side);
    ending.leave_excusing(lease, &|api| peer.is_some_and(|peer| is_known_to_garble(peer, api)))?;
    if let Some(broker) = side.started {
        broker.stop();
    }
    pairs
}

/// Whether a broker has a known deviation about malformed responses of an API.
fn is_known_to_garble(broker: &PeerVersion, api: &str) -> bool {
    let entries =
        broker.manifest.known.iter().filter(|entry| entry.class == Class::WrongBytes && entry.is_for(&broker.version));
    let mut globs = entries.flat_map(|entry| &entry.cases).filter_map(|glob| glob.split('/').nth(1));
    globs.any(|of_api| crate::pattern::matches(of_api, &cases::kebab(api)))
}

fn in_role(all: &[Candidate], role: Role) -> Vec<PeerVersion> {
    let peers = all.iter().filter_map(|candidate| match candidate {
        Candidate::Manifest(peer, of) if *of == role => Some(peer.clone()),
        _ => None,
    });
    peers.collect()
}

/// Returns the peers that match `names`, or all of them if `names` is empty.
fn selected(peers: Vec<PeerVersion>, names: &[String]) -> Result<Vec<PeerVersion>, Failure> {
    let matches = |name: &String| -> Result<Globs, Failure> {
        Globs::new(std::slice::from_ref(name)).map_err(|error| Failure::usage(format!("{error:#}")))
    };
    let globs = names.iter().map(matches).collect::<Result<Vec<Globs>, Failure>>()?;
    for (name, glob) in names.iter().zip(&globs) {
        if !peers.iter().any(|peer| glob.matches(&peer.name())) {
            let known: Vec<String> = peers.iter().map(PeerVersion::name).collect();
            return Err(match is_glob(name) {
                true => Failure::nothing_selected(format!("{name} selects nothing")),
                false => Failure::unknown("peer", name, known.iter().map(String::as_str)),
            });
        }
    }
    let is_meant = |peer: &PeerVersion| globs.is_empty() || globs.iter().any(|glob| glob.matches(&peer.name()));
    Ok(peers.into_iter().filter(is_meant).collect())
}

/// Runs the applications against one broker.
fn with_applications(
    name: &str,
    peer: Option<&PeerVersion>,
    side: &Side,
    all: &[PeerVersion],
    out: &Path,
    bar: &indicatif::ProgressBar,
) -> Vec<Pair> {
    tell(&format!("{name}: {}, which take up to two minutes each", show::text::counted(all.len(), "application")));
    let run = scratch_prefix(side.target.run_id.as_deref(), [0; 6]);
    let host = applications::Host { name, peer, target: &side.target, out };
    let mut pairs: Vec<Pair> = all.iter().map(|_| Pair::default()).collect();
    each(pairs.iter_mut().zip(all).enumerate().collect(), APPLICATIONS_AT_ONCE, |(number, (pair, application))| {
        *pair = host.run(application, &format!("{run}-{number}"));
        bar.inc(1);
    });
    pairs
}

/// Runs the scenarios against one broker, with the suite and with each client.
fn column(
    name: &str,
    peer: Option<&PeerVersion>,
    side: &mut Side,
    clients: &[PeerVersion],
    scenarios: &[&'static Scenario],
    out: &Path,
    bar: &indicatif::ProgressBar,
) -> Result<Vec<Pair>, Failure> {
    let settings = settings();
    let connect = || LiveBroker::connect(side.target.clone(), definitions::bundled(), settings.clone());
    let (broker, suite) = (connect()?, by_suite(&side.target, &settings));
    let started = Mutex::new(&mut side.started);
    let restart = || match locked(&started).as_mut().map(peer::Broker::kill_and_start) {
        None => ScenarioResult::Lacks("the suite can only restart a broker that it started".to_owned()),
        Some(Ok(())) => ScenarioResult::Works,
        Some(Err(error)) => ScenarioResult::NotRun(format!("{error:#}")),
    };
    let run = scratch_prefix(side.target.run_id.as_deref(), [0; 6]);
    let try_own = |(scenario, tried): &mut (&Scenario, &mut Tried)| {
        let came = connect().map(|broker| {
            twice(|again| {
                let topic = &format!("{run}-suite{again}-{}", scenario.id);
                bundled().run_control(scenario, &Meeting { broker: &broker, topic, drive: &suite, restart: &restart })
            })
        });
        tried.came = match came {
            // This failure concerns only the broker, so it is left to the broker cases.
            Ok(ScenarioResult::Fails(what)) => ScenarioResult::Lacks(what),
            // The suite controls the settings of a broker that it started, so no user can remove the obstacle.
            Ok(ScenarioResult::NotRun(what)) if peer.is_some() && !interrupted() => ScenarioResult::Lacks(what),
            Ok(came) => came,
            Err(unreachable) => ScenarioResult::NotRun(unreachable.to_string()),
        };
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
            let (topic, target, settings) = (format!("{run}-{number}{again}"), &side.target, &settings);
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

/// The context for testing one client against one broker.
struct ClientTrial<'p> {
    client: &'p PeerVersion,
    name: &'p str,
    /// The broker's manifest, if the suite started the broker.
    peer: Option<&'p PeerVersion>,
    target: &'p Target,
    settings: &'p Settings,
    topic: String,
    restart: &'p dyn Fn() -> ScenarioResult,
    out: &'p Path,
    bar: &'p indicatif::ProgressBar,
}

impl ClientTrial<'_> {
    /// Runs the scenarios for which the pair has no result yet, or only a failure that may be transient.
    fn judge(&self, scenarios: &[&Scenario], pair: &mut Pair) -> anyhow::Result<()> {
        anyhow::ensure!(!interrupted(), "the run was interrupted");
        build_one(self.client).map_err(|failure| failure.error)?;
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
            let answer = adapter.ask(message.into(), Duration::from_millis(3 * limit) + SPARE);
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
                    *earlier = tried;
                }
                None => pair.scenarios.push(tried),
            }
        }
        idle.into_inner().unwrap_or_else(PoisonError::into_inner).into_iter().for_each(|adapter| _ = adapter.stop());
        Ok(())
    }
}

/// Runs a scenario, and retries it once if machine load may have caused a failure.
fn twice(mut run: impl FnMut(&str) -> ScenarioResult) -> ScenarioResult {
    match run("") {
        came if came.may_be_chance() && !interrupted() => run("-again"),
        came => came,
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
