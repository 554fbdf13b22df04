//! The subcommands of `kafka-conform`, one file each.

use crate::session::{Candidate, candidates};
use ::report::summary::success::{State, Success};
use base::pattern::{Globs, nearest};
use clap::{Parser, Subcommand};
use codec::{MessageSpec, Protocol};
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;

pub use access::properties;
pub use program::program;

mod access;
pub mod adapter;
mod arguments;
mod audit;
mod baseline;
pub mod broker;
mod causes;
mod certify;
mod certify_app;
pub mod compare;
pub mod decode;
pub mod diff_brokers;
pub mod encode;
mod ending;
pub mod explain;
pub mod fake;
pub mod fuzz;
mod fuzz_client;
mod fuzz_peer;
mod help;
pub mod interop;
mod job;
pub mod keystore;
mod last_screen;
pub mod layout;
mod like;
pub mod list;
mod load;
pub mod matrix;
mod next;
mod only_failed;
pub mod options;
pub mod peers;
mod program;
pub mod proxy;
pub mod rejudge;
mod releases;
pub mod report;
mod sample;
mod saved_case;
mod saved_run;
pub mod select;
pub mod selection;
mod short_help;
mod side;
mod start;
mod stress;
mod submitted;
pub mod vectors;
pub mod verify;

/// The exit status of a command. See "Exit codes" in docs/reading.md.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exit {
    /// Everything went as expected.
    Expected,
    /// A verdict was `fail` or `unexpected-pass`, or the bytes did not decode.
    Failed,
    /// A usage error or an unknown name.
    Usage,
    /// The environment caused an error, or a peer requested by name did not run.
    Environment,
    /// A glob or filter selected nothing.
    NothingSelected,
}

impl Exit {
    /// Returns the status of a command that only reads a run. It may find failures there, but needs the whole run.
    pub fn of_reading(success: &Success) -> Exit {
        if success.incomplete.is_some() { Exit::Environment } else { Exit::Expected }
    }

    /// Returns the status of a search for faults. An interrupted search never succeeds, since it may have missed one.
    pub fn of_search(found: bool) -> Exit {
        match (found, base::interrupt::interrupted()) {
            (true, _) => Exit::Failed,
            (false, true) => Exit::Environment,
            (false, false) => Exit::Expected,
        }
    }
}

impl From<&Success> for Exit {
    fn from(success: &Success) -> Exit {
        match success.state {
            State::Passed => Exit::Expected,
            State::Failed => Exit::Failed,
            State::Incomplete => Exit::Environment,
        }
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> ExitCode {
        ExitCode::from(match exit {
            Exit::Expected => 0,
            Exit::Failed => 1,
            Exit::Usage => 2,
            Exit::Environment => 3,
            Exit::NothingSelected => 4,
        })
    }
}

/// A fatal error and its exit code.
#[derive(Debug)]
pub struct Failure {
    /// The exit code.
    pub exit: Exit,
    /// What went wrong and what to do about it.
    pub error: anyhow::Error,
}

impl Failure {
    /// Creates a usage error.
    pub fn usage(text: impl Into<String>) -> Failure {
        Failure { exit: Exit::Usage, error: anyhow::Error::msg(text.into()) }
    }

    /// Makes any error a usage error.
    fn of_usage(error: anyhow::Error) -> Failure {
        Failure { exit: Exit::Usage, error }
    }

    /// Creates the error for an empty selection.
    pub fn nothing_selected(text: impl Into<String>) -> Failure {
        Failure { exit: Exit::NothingSelected, error: anyhow::Error::msg(text.into()) }
    }

    /// Creates the error for an unknown name, and suggests the most similar known names.
    pub fn unknown<'n>(what: &str, name: &str, known: impl IntoIterator<Item = &'n str>) -> Failure {
        let near = nearest(name, known);
        let hint = if near.is_empty() { String::new() } else { format!("; nearest: {}", near.join(", ")) };
        Failure::usage(format!("no {what} is called {name:?}{hint}"))
    }
}

/// Looks up one message by its name in any spelling. The error suggests similar names.
pub fn message<'p>(protocol: &'p Protocol, name: &str) -> Result<&'p Arc<MessageSpec>, Failure> {
    match layout::messages(protocol, name, None).as_deref() {
        Ok([spec]) => Ok(spec),
        Ok([one, other]) => {
            Err(Failure::usage(format!("{name} has two messages: give {} or {}", one.name, other.name)))
        }
        _ => Err(Failure::unknown("message", name, protocol.messages().map(|spec| &*spec.name))),
    }
}

/// Compiles the globs that the user gave.
pub fn globs(texts: &[String]) -> Result<Globs, Failure> {
    Globs::new(texts).map_err(Failure::of_usage)
}

/// Creates the error for an unknown peer, and suggests the most similar of `all`.
fn unknown_peer(name: &str, all: &[Candidate]) -> Failure {
    let names: Vec<String> = all.iter().map(Candidate::name).collect();
    Failure::unknown("peer", name, names.iter().map(String::as_str))
}

impl<E: Into<anyhow::Error>> From<E> for Failure {
    fn from(error: E) -> Failure {
        let error: anyhow::Error = error.into();
        let is_refused = error.chain().filter_map(|cause| cause.downcast_ref()).any(base::writer::is_refusal);
        Failure { exit: if is_refused { Exit::Usage } else { Exit::Environment }, error }
    }
}

/// Peers that are not in this repository.
#[derive(clap::Args, Default)]
pub struct Adapters {
    /// Also load peers from this folder, which holds one adapter or several adapter folders; repeatable
    #[arg(long = "adapters", value_name = "DIR", global = true)]
    pub outside: Vec<PathBuf>,
}

impl Adapters {
    /// Replaces the name of a product, such as `java-client`, with those of its peers. The name of a peer in these roles stays.
    fn with_products(&self, names: &[String], roles: &[base::rows::Role]) -> Result<Vec<String>, Failure> {
        let mut all = self.candidates()?;
        all.retain(|candidate| roles.is_empty() || roles.contains(&candidate.role()));
        let mut replaced = Vec::new();
        for name in names {
            let own = globs(std::slice::from_ref(name))?;
            let of_product = Vec::from_iter(all.iter().filter(|one| one.is_product(name)).map(Candidate::name));
            if of_product.is_empty() || all.iter().any(|one| own.matches(&one.name())) {
                replaced.push(name.clone());
            } else {
                replaced.extend(of_product);
            }
        }
        Ok(replaced)
    }

    /// Returns every peer in each of its roles. An invalid manifest is a usage error.
    fn candidates(&self) -> Result<Vec<Candidate>, Failure> {
        candidates(&self.outside).map_err(Failure::of_usage)
    }
}

/// The result of a command.
pub type CommandResult = Result<Exit, Failure>;

/// A conformance suite for the Kafka protocol. It judges codecs, brokers and clients, and shows the bytes as evidence.
#[derive(Parser)]
#[command(name = "kafka-conform", version = env!("KAFKA_CONFORM_VERSION"), max_term_width = 110, help_template = help::template())]
pub struct Cli {
    #[command(subcommand)]
    command: Command,
    /// Log connections, routing and retries to standard error
    #[arg(long, global = true, display_order = 900)]
    verbose: bool,
}

#[derive(Subcommand)]
enum Command {
    Matrix(matrix::Args),
    Certify(certify::Args),
    DiffBrokers(diff_brokers::Args),
    Fuzz(fuzz::Args),
    Stress(Box<stress::Args>),
    Proxy(proxy::Args),
    Interop(interop::Args),
    Broker(broker::Args),
    Adapter(adapter::Args),
    List(list::Args),
    Explain(explain::Args),
    Rejudge(rejudge::Args),
    Decode(decode::Args),
    Encode(encode::Args),
    Compare(compare::Args),
    Layout(layout::Args),
    Peers(peers::Args),
    Fake(fake::Args),
    Vectors(vectors::Args),
    Report(report::Args),
    Verify(verify::Args),
    Completions(help::Completions),
}

impl Cli {
    /// Runs the command.
    pub fn run(self) -> CommandResult {
        if self.verbose {
            base::output::be_verbose();
        }
        let result = match self.command {
            Command::Matrix(args) => matrix::run(args),
            Command::Certify(args) => certify::run(args),
            Command::DiffBrokers(args) => diff_brokers::run(args),
            Command::Fuzz(args) => fuzz::run(args),
            Command::Stress(args) => stress::run(*args),
            Command::Proxy(args) => proxy::run(args),
            Command::Interop(args) => interop::run(args),
            Command::Broker(args) => broker::run(args),
            Command::Adapter(args) => adapter::run(args),
            Command::List(args) => list::run(args),
            Command::Explain(args) => explain::run(args),
            Command::Rejudge(args) => rejudge::run(args),
            Command::Decode(args) => decode::run(args),
            Command::Encode(args) => encode::run(args),
            Command::Compare(args) => compare::run(args),
            Command::Layout(args) => layout::run(args),
            Command::Peers(args) => peers::run(args),
            Command::Fake(args) => fake::run(args),
            Command::Vectors(args) => vectors::run(args),
            Command::Report(args) => report::run(args),
            Command::Verify(args) => verify::run(args),
            Command::Completions(args) => help::completions(&args),
        };
        let is_refused = |failure: &Failure| matches!(failure.exit, Exit::Usage | Exit::NothingSelected);
        ::report::folder::give_up(result.as_ref().is_err_and(is_refused));
        result
    }
}
