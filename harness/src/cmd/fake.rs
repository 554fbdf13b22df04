//! `fake`: peers with one deliberate fault, used to test the suite itself.

use super::{CommandResult, Exit, Failure};
use crate::tester::fake_broker;
use crate::tester::fake_client::{self, FakeClient};
use crate::tester::fake_codec::{self, Deed, FAULTS, Fault};
use base::output;
use base::peer::Answer;
use serde_json::Value as Json;
use std::io::{BufRead as _, Write as _};
use std::time::Duration;

/// Run a peer with one deliberate fault, to check that the suite catches it.
#[derive(clap::Args)]
#[command(after_help = "Examples:
  kafka-conform fake codec --list
  kafka-conform certify codec -- kafka-conform fake codec --fault liar
  kafka-conform fake broker --fault unasked-topics --listen 9092")]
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
    #[arg(long, conflicts_with = "fault")]
    list: bool,
    /// The fault to inject. By default, the peer has no fault
    #[arg(long, value_name = "NAME")]
    fault: Option<String>,
}

/// Runs the command.
pub fn run(args: Args) -> CommandResult {
    if let What::Broker { which, port } = &args.what {
        super::options::warn_unused(*port != 0 && which.list, "--listen", "with --list");
    }
    match args.what {
        What::Codec(Which { list: true, .. }) => {
            list(FAULTS.iter().map(|fault| (fault.name(), fault.what, fault.reports)))
        }
        What::Codec(Which { fault, .. }) => serve_codec(fault.as_deref()),
        What::Broker { which: Which { list: true, .. }, .. } => list(
            fake_broker::FAULTS
                .iter()
                .chain(fake_broker::RARE)
                .chain(fake_broker::RACES)
                .chain(fake_broker::legal_variants())
                .map(|fault| (fault.name.to_owned(), fault.what, fault.reports)),
        ),
        What::Broker { which: Which { fault, .. }, port } => serve_broker(fault.as_deref(), port),
        What::Client(Which { list: true, .. }) => {
            list(fake_client::FAULTS.iter().map(|fault| (fault.name.to_owned(), fault.what, fault.reports)))
        }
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
