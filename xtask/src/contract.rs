//! `contract`: renews the files in `vectors/contract/`. docs/maintainers/contract.md explains them.

mod journal;
mod learn;
mod search;
mod trials;

use std::path::PathBuf;

use contract::Trials;
use kafka_conform::cmd::{CommandResult, Exit};
use serde_json::json;

/// Learn what Apache Kafka answers, and try each deviation from that on real clients
#[derive(clap::Args)]
pub struct Args {
    #[command(subcommand)]
    task: Task,
}

#[derive(clap::Subcommand)]
enum Task {
    /// Write answers.txt and codes.txt in vectors/contract/ from recordings of Apache Kafka. tools/answers makes those, and calls this
    Learn {
        /// The folders of --record
        #[arg(required = true, value_name = "RECORDING")]
        recordings: Vec<PathBuf>,
    },
    Try(trials::Args),
    /// Print each deviation that a conformant broker may show, as a line of JSON. tools/pairs draws from them
    Freedoms,
}

/// Runs the command.
pub fn run(args: Args) -> CommandResult {
    match args.task {
        Task::Learn { recordings } => learn::run(&recordings),
        Task::Try(args) => trials::run(&args),
        Task::Freedoms => {
            let lines = Trials::bundled().freedoms().map(|deviation| format!("{}\n", json!(deviation)));
            base::output::print(&String::from_iter(lines))?;
            Ok(Exit::Expected)
        }
    }
}
