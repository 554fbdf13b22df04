//! `fuzz codec` and `fuzz client`: fuzz a peer through its adapter.

use super::decode::input;
use super::ending::Ending;
use super::layout::{check_version, messages, of_codecs, version};
use super::peers::{build_one, selected};
use super::{Adapters, CommandResult, Failure, message};
use crate::codecs;
use crate::session::Candidate;
use base::interrupt::{self, interrupted};
use base::mutation::{Ask, Cause, Fault, Fuzzer, Input, smallest_fault};
use base::output;
use base::parallel::{cores, in_parts, locked};
use base::peer::{Adapter, Answer, Launch, check_adapter, longest_line};
use base::rows::{Role, Verdict, kept};
use base::secrets::Secrets;
use clients::calls::Client;
use codec::{ApiVersion, MessageSpec, hex};
use indicatif::{ProgressBar, ProgressStyle};
use report::render::failure;
use report::words::word;
use serde_json::{Value as Json, json};
use show::text::{counted, visible};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::{Duration, Instant};

/// Options shared by `fuzz codec` and `fuzz client`.
#[derive(clap::Args)]
#[command(after_help = "Examples:
  kafka-conform fuzz codec --seconds 60 -- python3 my_codec.py
  kafka-conform fuzz codec --api DescribeConfigsResponse -- ./my-adapter
  kafka-conform fuzz codec --peer kmsg
  kafka-conform fuzz client -- python3 my_client.py
  kafka-conform fuzz client --only sessions --seconds 300 -- python3 my_client.py

Exit codes: 0 nothing found; 1 at least one fault; 2 usage error;
3 the adapter did not run, violated the adapter protocol, or took no input.")]
pub struct Args {
    /// Fuzz a peer from `peers list` instead of running COMMAND
    #[arg(long, value_name = "NAME", conflicts_with = "command", required_unless_present = "command")]
    peer: Option<String>,
    /// Stop after N seconds
    #[arg(long, value_name = "N", default_value_t = 60)]
    pub(super) seconds: u64,
    /// Stop after N inputs, with no time limit
    #[arg(long, value_name = "N", conflicts_with = "seconds")]
    pub(super) inputs: Option<u64>,
    /// Seed for the inputs. The same seed generates the same inputs
    #[arg(long, value_name = "N", default_value_t = 1)]
    pub(super) seed: u32,
    /// Fuzz only this API, or only one of its messages, such as MetadataResponse. A codec also has RecordBatch
    #[arg(long = "api", value_name = "API")]
    pub(super) message: Option<String>,
    /// Fuzz only this version of the message
    #[arg(long, value_parser = version, allow_hyphen_values = true, requires = "message")]
    version: Option<ApiVersion>,
    /// Replay a single input, given as text or as @FILE
    #[arg(long, value_name = "BYTES", requires = "version")]
    bytes: Option<String>,
    #[command(flatten)]
    adapters: Adapters,
    /// The command that starts the adapter
    #[arg(last = true, value_name = "COMMAND")]
    command: Vec<String>,
}

/// The maximum number of messages listed for each cause.
const NAMED: usize = 5;

/// How often a cause occurred, and in which messages.
#[derive(Default)]
struct Seen {
    count: u64,
    messages: BTreeSet<String>,
}

/// Results collected from all processes of the peer.
#[derive(Default)]
struct Found {
    causes: BTreeMap<Cause, Seen>,
    /// Messages that brought the peer down. They are skipped from then on, since each repeat would cost a restart.
    lost: BTreeSet<(String, i16)>,
    broken: bool,
}

/// Runs the command for a codec or a client.
pub fn run(args: &Args, role: Role) -> CommandResult {
    interrupt::catch_interrupts()?;
    let protocol = definitions::bundled();
    let named = args.message.as_deref().filter(|_| role == Role::Codec).map_or(protocol, of_codecs);
    let only = args.message.as_deref().map(|name| messages(named, name, None)).transpose()?;
    if let Some(version) = args.version {
        only.iter().flatten().try_for_each(|spec| check_version(spec, version))?;
    }
    let layout = match (&args.message, args.version, &args.bytes) {
        (Some(name), Some(version), Some(_)) => Some(named.layout(&message(named, name)?.name, version)?),
        _ => None,
    };
    let bytes = args.bytes.as_deref().map(input).transpose()?;
    for (option, is_given) in
        [("--seconds", args.seconds != 60), ("--inputs", args.inputs.is_some()), ("--seed", args.seed != 1)]
    {
        super::options::warn_unused(is_given && bytes.is_some(), option, "with --bytes");
    }
    super::options::warn_unused(
        !args.adapters.outside.is_empty() && args.peer.is_none(),
        "--adapters",
        "without --peer",
    );
    let (peer, mut ending) = (launch(args, role)?, Ending::default());
    let aim = Aim { only, input: layout.zip(bytes).map(|(layout, bytes)| Input { layout, bytes }), is_optional: false };
    fuzz(args, role, &peer, &aim, Duration::from_secs(args.seconds), &mut ending)?;
    ending.exit()
}

/// Sends a client responses. Returns `false` if its adapter has no call that reads them.
pub(super) fn fuzz_if_able(args: &Args, peer: &Fuzzed, time: Duration, ending: &mut Ending) -> anyhow::Result<bool> {
    fuzz(args, Role::Client, peer, &Aim { only: None, input: None, is_optional: true }, time, ending)
}

/// What a run sends.
struct Aim<'p> {
    /// The messages, if not all.
    only: Option<Vec<&'p Arc<MessageSpec>>>,
    /// The one input to replay.
    input: Option<Input>,
    /// Whether the run is also complete if the peer takes no input.
    is_optional: bool,
}

/// Returns whether the peer took any input.
fn fuzz(
    args: &Args,
    role: Role,
    peer: &Fuzzed,
    aim: &Aim,
    time: Duration,
    ending: &mut Ending,
) -> anyhow::Result<bool> {
    let (protocol, Fuzzed { launch, again, .. }, Aim { only, .. }) = (definitions::bundled(), peer, aim);
    let found = Mutex::new(Found::default());
    let has_judged = AtomicBool::new(false);
    let bar = base::progress::counting(ProgressBar::new_spinner(), "inputs");
    bar.set_style(ProgressStyle::with_template("{elapsed} {pos} inputs, {per_sec}").expect("the template is valid"));
    // The clock starts at the first input, because some peers take seconds to start.
    let began = OnceLock::new();
    let first = u64::from(args.seed) << 32;
    let numbers = first..args.inputs.map_or(u64::MAX, |inputs| first + inputs);
    let since = || began.get_or_init(Instant::now).elapsed();
    let is_over = || since() >= time && args.inputs.is_none();
    let processes = if aim.input.is_some() { 1 } else { cores() };
    let ran = in_parts(processes, |part| -> anyhow::Result<Option<String>> {
        let mut adapter = Adapter::start(launch.clone())?;
        check_adapter(protocol, &mut adapter)?;
        let handshake = adapter.handshake().clone();
        let mut ask = |request: Json, limit: Duration| -> Answer { adapter.ask(request, limit) };
        let wanted = |name: &str, version: ApiVersion| {
            only.as_ref().is_none_or(|only| only.iter().any(|spec| *spec.name == *name))
                && args.version.is_none_or(|only| only == version)
        };
        let fuzzer: Box<dyn Fuzzer> = if role == Role::Codec {
            let fuzzer = codecs::fuzz::Fuzzer::new(protocol, &handshake, &wanted);
            anyhow::ensure!(
                !fuzzer.is_empty(),
                "the codec declares no such message: check `supports` in its handshake"
            );
            Box::new(fuzzer)
        } else {
            let client = Client::meet(protocol, &handshake.peer, &handshake.operations, &mut ask)?;
            let fuzzer = clients::calls::fuzz::Fuzzer::new(protocol, client, &wanted);
            if aim.is_optional && fuzzer.is_empty() {
                return Ok(None);
            }
            anyhow::ensure!(
                !fuzzer.is_empty(),
                "the client reads no such response: check `operations` in its handshake"
            );
            Box::new(fuzzer)
        };
        let judge = |input: &Input, ask: Ask| -> anyhow::Result<()> {
            let fault = fuzzer.fault(input, &mut |request, limit| {
                let answer = ask(request, limit);
                has_judged.fetch_or(!is_skipped(&answer), Ordering::Relaxed);
                answer
            });
            let Some(fault) = fault else { return Ok(()) };
            if locked(&found).is_new(&fault) {
                let fault = smallest_fault(&*fuzzer, fault, ask);
                let json = || json!({ "type": "fault", "input": hex(&fault.input.bytes), "outcome": fault.outcome });
                bar.suspend(|| output::result(&visible(&described(&fault, role, again)), json))?;
            }
            Ok(())
        };
        if let Some(input) = &aim.input {
            bar.inc(1);
            judge(input, &mut ask)?;
            return Ok(None);
        }
        for number in numbers.clone().skip(part).step_by(processes) {
            if interrupted() || is_over() {
                break;
            }
            let is_lost = |input: &Input| locked(&found).lost.contains(&message_of(input));
            if let Some(input) = fuzzer.input(number).filter(|input| !is_lost(input)) {
                judge(&input, &mut ask)?;
            }
            bar.inc(1);
        }
        let given_up = adapter.given_up().map(str::to_owned);
        adapter.stop();
        Ok(given_up)
    });
    let inputs = bar.position();
    bar.finish_and_clear();
    let given_up = ran.into_iter().collect::<anyhow::Result<Vec<_>>>()?.into_iter().flatten().next();
    let Found { causes, broken, .. } = found.into_inner().unwrap_or_else(PoisonError::into_inner);
    let has_judged = has_judged.into_inner();
    if aim.is_optional && !has_judged && !broken {
        return Ok(false);
    }
    let json = || json!({ "type": "summary", "faults": causes.len(), "inputs": inputs, "given_up": given_up });
    output::result(&visible(&summary(&causes, inputs, since(), given_up.as_deref())), json)?;
    // A cause without a class is a mistake of the adapter.
    ending.has_findings = causes.keys().any(|Cause(class, ..)| class.is_some());
    ending.require(!broken, "the adapter violated the adapter protocol");
    ending.require(has_judged, "nothing was judged: the peer got no input that it supports");
    if let Some(why) = given_up {
        ending.stop(format!("the suite gave up on the peer: {why}"));
    }
    Ok(has_judged)
}

/// Whether the library never saw the input.
fn is_skipped(answer: &Answer) -> bool {
    match answer {
        Answer::Line(line) => ["unsupported", "gap"].iter().any(|key| !line[key].is_null()),
        other => matches!(other, Answer::Gone(_)),
    }
}

/// Returns the name and version of the input's message.
fn message_of(input: &Input) -> (String, i16) {
    (input.layout.spec().name.to_string(), input.layout.version().0)
}

/// The peer of a run.
pub(super) struct Fuzzed {
    pub launch: Launch,
    /// The command-line arguments that select it again.
    pub again: String,
    /// Whether it has a manifest.
    pub is_named: bool,
}

pub(super) fn launch(args: &Args, role: Role) -> Result<Fuzzed, Failure> {
    let Some(name) = &args.peer else {
        let (command, longest_line) = (args.command.clone(), longest_line(&[role]));
        let launch = Launch { command, env: BTreeMap::new(), reserves: None, longest_line };
        let again = format!("-- {}", shell_words::join(&args.command));
        return Ok(Fuzzed { launch, again: Secrets::of_environment().blanked_command(&again), is_named: false });
    };
    let mut names = [name.clone()];
    let mut peers = args.adapters.candidates_with(&mut names)?;
    peers.retain(|candidate| candidate.role() == role);
    // If several versions match, use the newest.
    let candidate = selected(&names, peers)?.pop().expect("at least one is selected");
    let Candidate::Manifest(peer, _) = &candidate else {
        return Err(Failure::usage("the reference codec is this fuzzer's oracle: fuzz it with `cargo fuzz run laws`"));
    };
    build_one(peer)?;
    Ok(Fuzzed {
        launch: peer.launch()?,
        again: format!("--peer {}", shell_words::quote(&candidate.name())),
        is_named: true,
    })
}

impl Found {
    /// Counts a fault. Returns whether it is the first with its cause.
    fn is_new(&mut self, fault: &Fault) -> bool {
        let (name, version) = message_of(&fault.input);
        if fault.outcome.severity == Some(1) {
            self.lost.insert((name.clone(), version));
        }
        self.broken |= fault.outcome.verdict == Verdict::HarnessError;
        let seen = self.causes.entry(fault.cause.clone()).or_default();
        seen.count += 1;
        seen.messages.insert(name);
        seen.count == 1
    }
}

/// Formats a fault with its evidence and the command that reproduces it.
fn described(fault: &Fault, role: Role, again: &str) -> String {
    let ((name, version), bytes) = (message_of(&fault.input), hex(&fault.input.bytes));
    let (role, again) = (role.name(), base::shell::requote(again));
    let again = format!("kafka-conform fuzz {role} --api {name} --version {version} --bytes '{bytes}' {again}");
    failure::text(&fault.outcome, Some(&fault.info), &again) + "\n"
}

/// Formats one line for each cause, most frequent first, followed by the totals.
fn summary(causes: &BTreeMap<Cause, Seen>, inputs: u64, took: Duration, given_up: Option<&str>) -> String {
    let mut text = String::new();
    let mut sorted: Vec<_> = causes.iter().collect();
    sorted.sort_by_key(|(_, seen)| Reverse(seen.count));
    for (Cause(class, rule, what, kind), seen) in sorted {
        let class = class.map_or_else(|| "harness-error".to_owned(), word);
        let kind = if kind.is_empty() { String::new() } else { format!(" of type {kind}") };
        let named: Vec<&str> = seen.messages.iter().take(NAMED).map(String::as_str).collect();
        let more = match seen.messages.len().saturating_sub(NAMED) {
            0 => String::new(),
            more => format!(" and {more} more"),
        };
        let what = kept(what.clone(), 200);
        let rule = if rule.is_empty() { String::new() } else { format!(" (rule {rule})") };
        text += &format!("{} x {class}: {what}{kind}{rule}, in {}{more}\n", seen.count, named.join(", "));
    }
    if let Some(why) = given_up {
        text += &format!("the suite gave up on the peer: {why}\n");
    }
    let rate = inputs as f64 / took.as_secs_f64().max(0.001);
    let found = if causes.is_empty() { "no fault".to_owned() } else { counted(causes.len(), "fault") };
    text + &format!("{found} in {}, {rate:.0} per second\n", counted(inputs, "input"))
}
