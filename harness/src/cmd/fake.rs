//! `fake`: peers with one deliberate fault, used to test the suite itself.

use super::selection::{bundled_cases, cases_like};
use super::{CommandResult, Exit, Failure};
use crate::tester::fake_broker;
use crate::tester::fake_client::{self, FakeClient};
use crate::tester::fake_codec::{self, Deed, FAULTS, Fault, Found};
use base::output;
use base::peer::Answer;
use brokers::search::hunt::Cause;
use cases::kebab;
use serde_json::Value as Json;
use std::io::{BufRead as _, Write as _};
use std::time::Duration;

/// Run a peer with one deliberate fault, to check that the suite catches it.
#[derive(clap::Args)]
#[command(after_help = "Examples:
  kafka-conform fake codec --list
  kafka-conform certify codec -- kafka-conform fake codec --fault liar
  kafka-conform fake codec --check
  kafka-conform fake broker --fault unasked-topics --listen 9092
  kafka-conform fake client --check

`--check` exits with 1 if a fault is not caught by a case that targets it, or if the fault-free peer deviates.")]
pub struct Args {
    #[command(subcommand)]
    what: What,
}

#[derive(clap::Subcommand)]
enum What {
    /// Run a simple codec as an adapter, correct except for the chosen fault
    Codec(Which),
    /// Run a small broker on 127.0.0.1 until Ctrl-C, correct except for the chosen fault
    Broker {
        #[command(flatten)]
        which: Which,
        /// With --check: test the rare faults, each by a `stress` run of 30 s with this seed
        #[arg(long, value_name = "SEED", requires = "check")]
        stress: Option<u64>,
        /// With --check: compare each faulty broker with the correct one in up to N generated sequences, and use no case
        #[arg(long, value_name = "N", requires = "check", conflicts_with = "stress")]
        sequences: Option<u64>,
        /// The port to listen on; 0 picks a free port
        #[arg(long = "listen", value_name = "PORT", default_value_t = 0, value_parser = super::options::local_port)]
        port: u16,
    },
    /// Run a small client as an adapter, correct except for the chosen fault
    Client(Which),
}

#[derive(clap::Args)]
struct Which {
    /// List the available faults, each with a description and public reports of similar bugs
    #[arg(long, conflicts_with_all = ["fault", "check"])]
    list: bool,
    /// The fault to inject. By default, the peer has no fault
    #[arg(long, value_name = "NAME", conflicts_with = "check")]
    fault: Option<String>,
    /// Test each fault and print the case that caught it
    #[arg(long)]
    check: bool,
}

/// Runs the command.
pub fn run(args: Args) -> CommandResult {
    if let What::Broker { which, port, .. } = &args.what {
        super::options::warn_unused(*port != 0 && (which.list || which.check), "--listen", "with --list or --check");
    }
    match args.what {
        What::Codec(Which { list: true, .. }) => {
            list(FAULTS.iter().map(|fault| (fault.name(), fault.what, fault.reports)))
        }
        What::Codec(Which { check: true, .. }) => check_codec(),
        What::Codec(Which { fault, .. }) => serve_codec(fault.as_deref()),
        What::Broker { which: Which { list: true, .. }, .. } => list(
            fake_broker::FAULTS
                .iter()
                .chain(fake_broker::RARE)
                .chain(fake_broker::RACES)
                .chain(fake_broker::legal_variants())
                .map(|fault| (fault.name.to_owned(), fault.what, fault.reports)),
        ),
        What::Broker { stress: Some(seed), .. } => check_rare(seed),
        What::Broker { sequences: Some(count), .. } => check_sequences(count),
        What::Broker { which: Which { check: true, .. }, .. } => check_broker(),
        What::Broker { which: Which { fault, .. }, port, .. } => serve_broker(fault.as_deref(), port),
        What::Client(Which { list: true, .. }) => {
            list(fake_client::FAULTS.iter().map(|fault| (fault.name.to_owned(), fault.what, fault.reports)))
        }
        What::Client(Which { check: true, .. }) => check_client(),
        What::Client(Which { fault, .. }) => serve_client(fault.as_deref()),
    }
}

/// Speaks the adapter protocol as a codec. The fault-free control can also be selected by name.
fn serve_codec(fault: Option<&str>) -> CommandResult {
    let name = fault.map_or_else(|| Fault::CONTROL.name(), str::to_owned);
    let Some(fault) = FAULTS.iter().chain([&Fault::CONTROL]).find(|fault| fault.name() == name) else {
        let names: Vec<String> = FAULTS.iter().map(Fault::name).collect();
        return Err(Failure::unknown("fault", &name, names.iter().map(String::as_str)));
    };
    let protocol = definitions::bundled();
    serve(&fake_codec::handshake(protocol, fault), |request, number| {
        fake_codec::act(protocol, fault.switch, request, number)
    })
}

/// Prints the name and description of each fault, with public reports of similar bugs.
fn list(faults: impl Iterator<Item = (String, &'static str, &'static [&'static str])>) -> CommandResult {
    let line = |(name, what, reports): (String, &str, &[&str])| {
        let line = format!("{name:30} {what} ({})", reports.join(", "));
        line.trim_end_matches(" ()").to_owned() + "\n"
    };
    output::print(&faults.map(line).collect::<String>())?;
    Ok(Exit::Expected)
}

/// Looks up the fault that the user named, if any.
fn named<'f, F>(name: Option<&str>, faults: &'f [F], name_of: fn(&F) -> &str) -> Result<Option<&'f F>, Failure> {
    let Some(name) = name else { return Ok(None) };
    let fault = faults.iter().find(|fault| name_of(fault) == name);
    fault.map(Some).ok_or_else(|| Failure::unknown("fault", name, faults.iter().map(name_of)))
}

/// Serves until the process is terminated.
fn serve_broker(fault: Option<&str>, port: u16) -> CommandResult {
    let faults = fake_broker::FAULTS.iter().chain(fake_broker::RARE).chain(fake_broker::RACES);
    let all = Vec::from_iter(faults.chain(fake_broker::legal_variants()));
    let (address, _) = fake_broker::start(port, named(fault, &all, |fault| fault.name)?.copied())?;
    output::print(&format!("{address}\n"))?;
    loop {
        std::thread::park();
    }
}

/// Judges each faulty broker, the fault-free control and the legal variants.
fn check_broker() -> CommandResult {
    let cases = cases_like(&["broker/**".to_owned()], &[])?.brokers;
    let faults = fake_broker::FAULTS;
    let found = fake_broker::check(faults, &cases)?;
    let control = fake_broker::control(&cases)?;
    let mut text = String::new();
    for (fault, case) in faults.iter().zip(&found) {
        text += &format!("{} caught-by {}\n", fault.name, case.as_deref().unwrap_or("NOTHING"));
    }
    for bad in &control {
        text += &format!("control: {}: {}\n", bad.case, bad.detail.as_deref().unwrap_or_default());
    }
    let wrongs = fake_broker::check_legal(&cases)?;
    text.extend(wrongs.iter().map(|wrong| format!("control: {wrong}\n")));
    if wrongs.is_empty() {
        text.extend(fake_broker::legal_variants().iter().map(|variant| format!("{} left alone\n", variant.name)));
    }
    summary(text, found.iter().flatten().count(), faults.len(), control.is_empty() && wrongs.is_empty())
}

/// Stresses each broker that has a rare fault, and the fault-free control.
fn check_rare(seed: u64) -> CommandResult {
    let (found, control) = fake_broker::check_rare(seed, Duration::from_secs(30))?;
    let lines = fake_broker::RARE
        .iter()
        .zip(&found)
        .map(|(fault, case)| format!("{} caught-by {}\n", fault.name, case.unwrap_or("NOTHING")));
    let text = lines.chain(control.iter().map(|bad| format!("control: {bad}\n"))).collect();
    summary(text, found.iter().flatten().count(), found.len(), control.is_empty())
}

/// Compares the faulty brokers with the correct one. No sequence logs in or kills a node, so four of five must do.
fn check_sequences(count: u64) -> CommandResult {
    let spinner = base::progress::spinner(&indicatif::MultiProgress::new(), "starting".to_owned());
    let bar = base::progress::in_lines(spinner, indicatif::ProgressBar::message);
    let found = fake_broker::hunt_all(fake_broker::FAULTS, count, &bar);
    bar.set_message("the correct broker");
    let control = fake_broker::hunt(None, count)?;
    bar.finish_and_clear();
    let steps = |cause: &Cause| Vec::from_iter(cause.sequence.moves.iter().map(|one| one.label())).join(", ");
    let line = |(fault, cause): &(&fake_broker::Fault, Option<Box<Cause>>)| match cause {
        Some(cause) => format!(
            "{} caught-by {}{}\n",
            fault.name,
            steps(cause),
            if cause.case.is_some() { "" } else { " (no case)" }
        ),
        None => format!("{} caught-by NOTHING\n", fault.name),
    };
    let text =
        found.iter().map(line).chain(control.iter().map(|cause| format!("control: {}\n", steps(cause)))).collect();
    let caught = found.iter().filter(|(_, cause)| cause.is_some()).count();
    summary(text, caught, found.len(), control.is_none())?;
    Ok(if caught * 5 >= found.len() * 4 && control.is_none() { Exit::Expected } else { Exit::Failed })
}

/// Prints the results. Succeeds if every fault was caught and the control is clean.
fn summary(text: String, caught: usize, faults: usize, is_clean: bool) -> CommandResult {
    let control = if is_clean { "clean" } else { "NOT CLEAN" };
    output::print(&format!("{text}{caught} of {faults}, control {control}\n"))?;
    Ok(if caught == faults && is_clean { Exit::Expected } else { Exit::Failed })
}

/// Judges each faulty client and the fault-free control.
fn check_client() -> CommandResult {
    let checked = fake_client::check(&cases_like(&["client/**".to_owned()], &[])?)?;
    let faults = fake_client::FAULTS;
    let line = |fault: &fake_client::Fault, found: Result<&String, &String>| match (found, fault.class) {
        (Ok(cases), None) => format!("{} left alone by {cases}\n", fault.name),
        (Ok(case), Some(class)) => format!("{} caught-by {case} ({})\n", fault.name, kebab(&format!("{class:?}"))),
        (Err(other), _) => format!("{} NOT AS EXPECTED: {other}\n", fault.name),
    };
    let mut text: String =
        faults.iter().zip(&checked.found).map(|(fault, found)| line(fault, found.as_ref())).collect();
    checked.control.iter().for_each(|bad| text += &format!("control: {bad}\n"));
    let caught = checked.found.iter().filter(|found| found.is_ok()).count();
    summary(text, caught, faults.len(), checked.control.is_empty())
}

/// Speaks the adapter protocol as a client.
fn serve_client(fault: Option<&str>) -> CommandResult {
    let mut client =
        FakeClient::new(named(fault, fake_client::FAULTS, |fault| fault.name)?.map_or("", |fault| fault.name));
    serve(&client.handshake(), |request, _| match client.drive(&request) {
        Answer::Line(mut answer) => {
            answer["id"] = request["id"].clone();
            Deed::Answer(answer)
        }
        Answer::Hung(_) => Deed::Hangs,
        _ => Deed::Aborts,
    })
}

/// Speaks the adapter protocol until a `stop` request arrives. Calls `act` with each request and its number.
fn serve(handshake: &Json, mut act: impl FnMut(Json, usize) -> Deed) -> CommandResult {
    let mut out = std::io::stdout().lock();
    for (number, line) in std::io::stdin().lock().lines().enumerate() {
        let request: Json = match line.map_err(anyhow::Error::from).and_then(|line| Ok(serde_json::from_str(&line)?)) {
            Ok(request) => request,
            Err(error) => return Err(Failure::usage(format!("an input line is not JSON: {error}"))),
        };
        let answer = match request["op"].as_str() {
            Some("start") if request["protocol"] != 1 => {
                return Err(Failure::usage("this peer speaks protocol 1 only"));
            }
            Some("start") => handshake.clone(),
            Some("stop") => return Ok(Exit::Expected),
            _ => match act(request, number) {
                Deed::Answer(answer) => answer,
                Deed::Ends => return Ok(Exit::Failed),
                Deed::Aborts => std::process::abort(),
                Deed::Hangs => loop {
                    std::thread::sleep(Duration::from_secs(3600));
                },
                Deed::Floods(line) => loop {
                    if writeln!(out, "{line}").is_err() {
                        return Ok(Exit::Failed);
                    }
                },
            },
        };
        if writeln!(out, "{answer}").and_then(|()| out.flush()).is_err() {
            break;
        }
    }
    Ok(Exit::Expected)
}

/// Judges each faulty codec and the fault-free control.
fn check_codec() -> CommandResult {
    let cases = bundled_cases()?;
    let program = std::env::current_exe()?.to_string_lossy().into_owned();
    let found = fake_codec::check(FAULTS, &cases, &program)?;
    let control = fake_codec::control(&cases, &program)?;
    let mut text = String::new();
    for (fault, found) in FAULTS.iter().zip(&found) {
        text += &format!("{} caught-by {found}\n", fault.name());
    }
    for bad in &control {
        text += &format!("control: {bad}\n");
    }
    let caught = found.iter().filter(|found| Found::is_caught(found)).count();
    summary(text, caught, FAULTS.len(), control.is_empty())
}
