//! `contract`: renews the files in `vectors/contract/`. docs/maintainers/contract.md explains them.

mod journal;
mod learn;
mod search;
mod trials;

use std::path::PathBuf;

use kafka_conform::cmd::CommandResult;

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
}

/// Runs the command.
pub fn run(args: Args) -> CommandResult {
    match args.task {
        Task::Learn { recordings } => learn::run(&recordings),
        Task::Try(args) => trials::run(&args),
    }
}
