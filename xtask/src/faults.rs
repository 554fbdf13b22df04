//! `faults`: checks that the suite catches each faulty peer, and lets the correct ones pass.

mod broker;
pub mod client;
pub mod codec;
mod hunted;
mod legal;
mod rare;
mod titles;

use self::codec::Found;
use base::output;
use brokers::search::hunt::Cause;
use cases::kebab;
use kafka_conform::cmd::selection::{bundled_cases, cases_like};
use kafka_conform::cmd::{CommandResult, Exit};
use kafka_conform::tester::fake_codec::FAULTS;
use kafka_conform::tester::{fake_broker, fake_client};
use std::time::Duration;

/// Test each fault of `kafka-conform fake`, and print the case that caught it
#[derive(clap::Args)]
#[command(
    after_help = "Exits with 1 if a fault is not caught by a case that targets it, or if the fault-free peer deviates."
)]
pub struct Args {
    #[command(subcommand)]
    what: What,
}

#[derive(clap::Subcommand)]
enum What {
    /// Test the faulty codecs
    Codec,
    /// Test the faulty brokers, and those that make a legal choice
    Broker {
        /// Test the rare faults, each by a `stress` run of 30 s with this seed
        #[arg(long, value_name = "SEED")]
        stress: Option<u64>,
        /// Compare each faulty broker with the correct one in up to N generated sequences, and use no case
        #[arg(long, value_name = "N", conflicts_with = "stress")]
        sequences: Option<u64>,
    },
    /// Test the faulty clients
    Client,
}

/// Runs the command.
pub fn run(args: Args) -> CommandResult {
    match args.what {
        What::Codec => check_codec(),
        What::Broker { stress: Some(seed), .. } => check_rare(seed),
        What::Broker { sequences: Some(count), .. } => check_sequences(count),
        What::Broker { .. } => check_broker(),
        What::Client => check_client(),
    }
}

/// Judges each faulty broker, the fault-free control and the legal variants.
fn check_broker() -> CommandResult {
    let cases = cases_like(&["broker/**".to_owned()], &[])?.brokers;
    let faults = fake_broker::FAULTS;
    let found = broker::check(faults, &cases)?;
    let control = broker::control(&cases)?;
    let mut text = String::new();
    for (fault, case) in faults.iter().zip(&found) {
        text += &format!("{} caught-by {}\n", fault.name, case.as_deref().unwrap_or("NOTHING"));
    }
    for bad in &control {
        text += &format!("control: {}: {}\n", bad.case, bad.detail.as_deref().unwrap_or_default());
    }
    let wrongs = legal::check_legal(&cases)?;
    text.extend(wrongs.iter().map(|wrong| format!("control: {wrong}\n")));
    if wrongs.is_empty() {
        text.extend(fake_broker::legal_variants().iter().map(|variant| format!("{} left alone\n", variant.name)));
    }
    summary(text, found.iter().flatten().count(), faults.len(), control.is_empty() && wrongs.is_empty())
}

/// Stresses each broker that has a rare fault, and the fault-free control.
fn check_rare(seed: u64) -> CommandResult {
    let (found, control) = rare::check_rare(seed, Duration::from_secs(30))?;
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
    let found = hunted::hunt_all(fake_broker::FAULTS, count, &bar);
    bar.set_message("the correct broker");
    let control = hunted::hunt(None, count)?;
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
    let checked = client::check(&cases_like(&["client/**".to_owned()], &[])?)?;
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

/// Judges each faulty codec and the fault-free control.
fn check_codec() -> CommandResult {
    let cases = bundled_cases()?;
    let program = std::env::current_exe()?.to_string_lossy().into_owned();
    let found = codec::check(FAULTS, &cases, &program)?;
    let control = codec::control(&cases, &program)?;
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
