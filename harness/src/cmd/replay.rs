//! `replay`: runs one case against one peer and shows the exchange.

use super::matrix::{Select, select_cases};
use super::options::Format;
use super::{Adapters, CommandResult, Exit, Failure, globs, unknown_peer};
use crate::record::Recorder;
use crate::report::{failure, matrix::Matrix, success, words};
use crate::session::{Candidate, Session};
use base::interrupt;
use base::output;
use base::rows::Status;
use indicatif::ProgressDrawTarget;
use show::text::visible_json;
use std::io::IsTerminal as _;
use std::path::PathBuf;

/// Run one case against one peer, and show the input, the expected result and the actual result.
#[derive(clap::Args)]
#[command(after_help = "Example:
  kafka-conform replay codec/alter-configs-request/v2/smallest --peer kafka-protocol")]
pub struct Args {
    /// The case's id, or a glob
    #[arg(value_parser = super::selection::case_id)]
    case: String,
    /// The peer, by name or name@version
    #[arg(long, value_name = "NAME")]
    peer: String,
    /// Seed for correlation ids, scratch names and generated requests
    #[arg(long, value_name = "N", default_value_t = 1)]
    seed: u64,
    /// Also load cases from this folder, which is laid out like vectors/; repeatable
    #[arg(long, value_name = "DIR")]
    vectors: Vec<PathBuf>,
    #[command(flatten)]
    adapters: Adapters,
    /// Print every line that the suite and the adapter exchange
    #[arg(long)]
    trace: bool,
    /// The form of the outcomes. The default is text on a terminal, and JSON otherwise
    #[arg(long, value_enum)]
    format: Option<Format>,
}

/// Runs the command.
pub fn run(mut args: Args) -> CommandResult {
    if args.trace {
        output::trace();
    }
    let select = Select { case: vec![args.case], vectors: args.vectors, seed: args.seed, ..Select::default() };
    let cases = select.cases(&[])?;
    let selected = select_cases(&cases, &[], &select)?;
    let all = args.adapters.candidates_with([&mut args.peer])?;
    let globs = globs(std::slice::from_ref(&args.peer))?;
    let roles: Vec<_> =
        cases.list().into_iter().filter(|case| selected.contains(&case.id)).map(|case| case.role).collect();
    let named: Vec<Candidate> = all.iter().filter(|candidate| globs.matches(&candidate.name())).cloned().collect();
    if named.is_empty() {
        return Err(unknown_peer(&args.peer, &all));
    }
    let peers: Vec<Candidate> = named.into_iter().filter(|candidate| roles.contains(&candidate.role())).collect();
    if peers.is_empty() {
        return Err(Failure::nothing_selected(format!("{} is not judged by cases of this kind", args.peer)));
    }
    interrupt::catch_interrupts()?;
    let plan = select.plan(1, false);
    let session = Session::new(&cases, &plan, selected, Recorder::in_memory(), ProgressDrawTarget::stderr());
    let results = session.run(&peers)?;
    let (infos, program) = (cases.infos(), results.run.program());
    let is_text = args.format.map_or(std::io::stdout().is_terminal(), |format| format == Format::Text);
    for outcome in &results.outcomes {
        let text = match results.peers.iter().find(|peer| peer.peer == outcome.peer && peer.role == outcome.role) {
            Some(peer) if is_text => {
                let again = words::replay(&program, outcome, peer);
                let shown = failure::text(outcome, infos.get(&outcome.case), &again);
                format!("{} {}", words::sign(outcome.verdict), shown)
            }
            _ => visible_json(&serde_json::to_string_pretty(outcome)?) + "\n",
        };
        output::print(&text)?;
    }
    if let Some(peer) = results.peers.iter().find(|peer| peer.status == Status::NotRun) {
        return Err(anyhow::anyhow!("{} did not run: {}", peer.peer, peer.why.as_deref().unwrap_or_default()).into());
    }
    let success = success::of(&Matrix::of(&results));
    if success.incomplete.is_some() {
        output::tell(format_args!("result: {success}"));
    }
    Ok(Exit::from(&success))
}
