//! `interop`: tests which clients work with which brokers.

use super::access::AccessArgs;
use super::ending::{Ending, tell};
use super::side::{OWN, Side, own_or_named};
use super::start::Start;
use super::{Adapters, CommandResult, Failure};
use crate::interop::page::{self, Pair, SUITE};
use crate::interop::schedule::{column, with_applications};
use crate::interop::{Scenario, bundled, settings};
use crate::session::Candidate;
use base::interrupt::{self, interrupted};
use base::output;
use base::pattern::{Globs, is_glob};
use base::peer::{self, PeerVersion};
use base::rows::{Class, Role};
use brokers::run::lease::Lease;
use std::path::PathBuf;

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
    #[command(flatten)]
    start: Start,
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

/// The number of topics that a client creates in one scenario, including retries.
const TOPICS: usize = 3;

/// Runs the command.
pub fn run(mut args: Args) -> CommandResult {
    args.output.apply();
    let all = args.adapters.candidates_with(args.clients.iter_mut().chain(&mut args.brokers))?;
    let (clients, applications) = match args.applications.is_empty() {
        true => (selected(in_role(&all, Role::Client), &args.clients)?, Vec::new()),
        false => (Vec::new(), selected(peer::applications(&args.adapters.outside)?, &args.applications)?),
    };
    let (mut addresses, names): (Vec<String>, Vec<String>) =
        args.brokers.iter().cloned().partition(|broker| broker.contains(':'));
    addresses.extend(args.start.is_given().then(|| OWN.to_owned()));
    if !addresses.is_empty() && !args.allow_writes {
        return Err(Failure::usage(format!("the scenarios write to {}: add --allow-writes", addresses[0])));
    }
    args.access.warn_unused(!addresses.is_empty(), &["--guest"]);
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
    super::options::warn_unmatched(
        "--scenario",
        &args.scenarios,
        &Vec::from_iter(scenarios.iter().map(|one| &one.id)),
        "scenario",
    )?;
    if clients.is_empty() && applications.is_empty() || brokers.is_empty() {
        let missing = if brokers.is_empty() { "broker" } else { "client" };
        let advice = "run this command in a checkout of kafka-conform, or add --adapters DIR";
        return Err(anyhow::anyhow!("nothing was judged: there is no {missing} to test; {advice}").into());
    }
    let options = args.access.options()?;
    interrupt::catch_interrupts()?;
    report::folder::begin(&args.out, &[])?;
    output::keep_asides(&args.out, false);
    let mut pairs: Vec<Pair> = Vec::new();
    let bar = &base::progress::counting(indicatif::ProgressBar::hidden(), "scenarios tried with a client");
    let mut ending = Ending::default();
    let side = |name: &str| own_or_named(&args.start, (name != OWN).then_some(name), &options, &args.adapters);
    for name in &brokers {
        let peer = known.iter().find(|peer| peer.name() == *name);
        let lasts = peer.and_then(|peer| peer.manifest.cases_per_start).unwrap_or(usize::MAX);
        // A broker that fails to run is reported only once.
        let not_run = |why: String| {
            vec![Pair { client: SUITE.to_owned(), broker: name.clone(), not_run: Some(why), ..Pair::default() }]
        };
        if !applications.is_empty() && !interrupted() {
            let ran = side(name).and_then(|side| {
                leasing(side, peer, &mut ending, |side| {
                    let count = show::text::counted(applications.len(), "application");
                    tell(&format!("{name}: {count}, which take up to two minutes each"));
                    Ok(with_applications(name, peer, &side.target, &applications, &args.out, bar))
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
                false => side(name)
                    .and_then(|side| {
                        leasing(side, peer, &mut ending, |side| {
                            Ok(column(name, peer, (&side.target, &mut side.started), some, &scenarios, &args.out, bar)?)
                        })
                    })
                    .unwrap_or_else(|failure| not_run(format!("{:#}", failure.error))),
            });
        }
    }
    // Print first, so that the user sees the results even if the page cannot be written.
    output::print(&page::terminal(&pairs, &args.out))?;
    pairs.iter().filter(|_| output::is_json()).try_for_each(|pair| output::json(&serde_json::json!(pair)))?;
    page::write(&args.out, &pairs)?;
    ending.has_findings |= pairs.iter().any(|pair| pair.failures().any(|(tried, _)| tried.known.is_none()));
    ending.require(page::has_verdict(&pairs), "nothing was judged: no scenario ran with a client");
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
    globs.any(|of_api| base::pattern::matches(of_api, &cases::kebab(api)))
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
