//! `fuzz`: fuzzes a broker. See [`fuzz_peer`] for codecs and clients.

use super::access::AccessArgs;
use super::ending::{Ending, tell};
use super::side::{is_address, own_or_named};
use super::start::Start;
use super::{Adapters, CommandResult, Failure, fuzz_client, fuzz_peer};
use base::interrupt::{self, interrupted};
use base::output;
use base::rows::{Level, Role, kept};
use brokers::Consent;
use brokers::run::Settings;
use brokers::run::lease::Lease;
use brokers::search::fuzz::{Fault, Fuzzer};
use codec::hex;
use indicatif::{ProgressBar, ProgressStyle};
use serde_json::json;
use show::text::{counted, visible};
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

/// Fuzz a broker, codec or client, and show the smallest inputs that it mishandles.
#[derive(clap::Args)]
pub struct Args {
    #[command(flatten)]
    output: super::options::Output,
    #[command(subcommand)]
    what: What,
}

#[derive(clap::Subcommand)]
enum What {
    Broker(Box<BrokerArgs>),
    /// Fuzz a codec with generated values and mutated bytes of all its messages
    ///
    /// Half of the inputs are values, which the codec must encode, decode and re-encode. The other half have mutated
    /// bytes. The results are judged by the same rules as the cases. Each cause is shown once, with its smallest input.
    Codec(fuzz_peer::Args),
    /// Fuzz a client with generated responses, and with faults in its sessions
    ///
    /// With a generated or mutated response, the client must survive, must not report a false success, and must serve the
    /// next call. Each cause is shown once, with its smallest input. Addresses are never mutated: if a response contains
    /// any, the input is the part after the last address.
    ///
    /// In sessions, producers and consumers work under traffic, while requests are held or fail and the cluster changes.
    /// Each deviation is repeated for its rate, and shrunk into a case file (see docs/probing.md).
    Client(fuzz_client::Args),
}

/// Fuzz a broker with generated and mutated requests.
///
/// Half of the requests are well-formed, and the responses to them must be well-formed too. The other half are mutated,
/// and the broker may answer them in any way. No request may crash the broker, or make it allocate memory for data that
/// was announced but never sent.
#[derive(clap::Args)]
#[command(after_help = "Examples:
  kafka-conform fuzz broker apache-kafka@4.4.0 --seconds 60
  kafka-conform fuzz broker 127.0.0.1:9092 --allow-hostile --pid 4711

Exit codes: 0 nothing found; 1 at least one fault; 2 usage error; 3 the broker did not run, or the run is incomplete.")]
struct BrokerArgs {
    /// A broker from `peers list`, or the address of a running broker
    #[arg(value_name = "NAME|HOST:PORT", required_unless_present = "start", conflicts_with = "start")]
    broker: Option<String>,
    #[command(flatten)]
    start: Start,
    /// Allow malformed requests to a broker that the suite did not start. It may crash, so make sure that nobody
    /// depends on it
    #[arg(long)]
    allow_hostile: bool,
    /// Allow requests to create, change and delete anything on a broker that the suite did not start. The suite refuses
    /// that while a topic holds records
    #[arg(long)]
    allow_any_writes: bool,
    /// The process id of a broker that the suite did not start, to monitor its memory use
    #[arg(long, value_name = "PID", conflicts_with = "start")]
    pid: Option<u32>,
    /// Stop after N seconds
    #[arg(long, value_name = "N", default_value_t = 60)]
    seconds: u64,
    /// Stop after N requests, with no time limit
    #[arg(long = "inputs", value_name = "N", conflicts_with = "seconds")]
    requests: Option<u64>,
    /// Seed for the requests. The same seed generates the same requests
    #[arg(long, value_name = "N", default_value_t = 1)]
    seed: u32,
    #[command(flatten)]
    adapters: Adapters,
    #[command(flatten)]
    access: AccessArgs,
}

/// The maximum length of a printed request, in hex digits.
const SHOWN: usize = 4000;

/// Runs the command.
pub fn run(args: Args) -> CommandResult {
    args.output.apply();
    match args.what {
        What::Broker(args) => run_broker(*args),
        What::Codec(args) => fuzz_peer::run(&args, Role::Codec),
        What::Client(args) => fuzz_client::run(&args),
    }
}

fn run_broker(args: BrokerArgs) -> CommandResult {
    interrupt::catch_interrupts()?;
    let is_external = args.broker.as_deref().is_none_or(is_address);
    args.access.warn_unused(is_external, &["--guest"]);
    super::options::warn_unused(args.pid.is_some() && !is_external, "--pid", "on a broker that the suite starts");
    let is_invisible = args.pid.is_some_and(|pid| !std::path::Path::new(&format!("/proc/{pid}/status")).exists());
    super::options::warn_unused(is_invisible && is_external, "--pid", "because no such process is visible in /proc");
    let options = args.access.options()?;
    let mut side = own_or_named(&args.start, args.broker.as_deref(), &options, &args.adapters)?;
    let is_ours = side.started.is_some();
    if !is_ours && !args.allow_hostile {
        return Err(Failure::usage(
            "malformed requests may crash a broker: add --allow-hostile if nobody relies on it",
        ));
    }
    side.target.pid = side.target.pid.or(args.pid);
    let mut consents = BTreeSet::from([Consent::Describe, Consent::Hostile]);
    consents.extend((is_ours || args.allow_any_writes).then_some(Consent::Writes));
    let settings = Settings { seed: args.seed.into(), consents, level: Level::Must };
    let lease = Lease::open(side.target.clone(), settings, &tell)?;
    let broker = lease.broker();
    if args.allow_any_writes
        && let Err(why) = broker.check_no_owner_records()
    {
        return Err(anyhow::anyhow!("--allow-any-writes could delete other people's records, and {why}").into());
    }
    let mut fuzzer = Fuzzer::new(broker);
    let mut faulty_apis = BTreeSet::new();

    let bar = base::progress::counting(ProgressBar::new_spinner(), "requests");
    bar.set_style(ProgressStyle::with_template("{elapsed} {pos} requests, {per_sec}").expect("the template is valid"));
    let (started, mut faults) = (Instant::now(), 0);
    let is_over = || match args.requests {
        Some(requests) => bar.position() >= requests,
        None => started.elapsed() >= Duration::from_secs(args.seconds),
    };
    let numbers = (u64::from(args.seed) << 32)..;
    for number in numbers.take_while(|_| !interrupted() && !broker.is_gone() && !is_over()) {
        // An interrupted wait looks like a broker that does not answer.
        let fault = fuzzer.send(number).filter(|_| !interrupted());
        bar.inc(1);
        if let Some(fault) = fault {
            faults += 1;
            faulty_apis.insert(fault.asked.0.clone());
            let text = broker.secrets().blanked_text(&described(&fault));
            let json = || {
                let (api, version) = &fault.asked;
                let fault = json!({ "type": "fault", "api": api, "version": version.0, "what": fault.what, "mutation": fault.mutation, "sent": hex(&fault.sent) });
                broker.secrets().blanked_json(fault)
            };
            bar.suspend(|| output::result(&visible(&text), json))?;
        }
    }
    let sent = bar.position();
    let was_silent = fuzzer.sent() == 0;
    bar.finish_and_clear();
    if !fuzzer.closed.is_empty() {
        let closed: Vec<String> = fuzzer.closed.iter().map(|(api, count)| format!("{api} {count}")).collect();
        output::print(&format!(
            "well-formed requests that the broker rejected by closing the connection: {}\n",
            closed.join(", ")
        ))?;
    }
    let is_gone = broker.is_gone() && broker.watch().failed_login().is_none();
    let closed = std::mem::take(&mut fuzzer.closed);
    let mut ending = Ending::default();
    ending.has_findings = faults > 0;
    ending.require(!was_silent, "nothing was judged: no request was sent");
    faults += ending.leave_excusing(lease, &|api| faulty_apis.contains(api))?;
    let stopped = if is_gone { "the broker is gone: " } else { "" };
    output::result(
        &format!("{stopped}{} in {}\n", counted(faults, "fault"), counted(sent, "request")),
        || json!({ "type": "summary", "faults": faults, "inputs": sent, "closed": closed, "gone": is_gone }),
    )?;
    if let Some(broker) = side.started {
        broker.stop();
    }
    ending.exit()
}

/// Formats a fault: the broker's behavior and the request that caused it.
fn described(fault: &Fault) -> String {
    let (api, version) = &fault.asked;
    let form = fault.mutation.as_ref().map_or_else(|| "well-formed".to_owned(), |how| format!("mutated: {how}"));
    let bytes = hex(&fault.sent);
    format!("{api} version {version}: {}\n  {form}\n  sent {}\n\n", fault.what, kept(bytes, SHOWN))
}
