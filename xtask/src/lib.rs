//! The commands for maintainers, one file each. They test the suite itself, and keep its cases in order.

pub mod contract;
pub mod coverage;
pub mod faults;
pub mod known;
pub mod vectors;

use kafka_conform::cmd::CommandResult;

/// The commands for maintainers of kafka-conform (see docs/maintainers/maintaining.md).
#[derive(clap::Parser)]
#[command(bin_name = "cargo xtask", max_term_width = 110)]
#[expect(missing_docs, reason = "the help of each command is that of its arguments")]
pub enum Task {
    Vectors(vectors::Args),
    Known(known::Args),
    Faults(faults::Args),
    Coverage(coverage::Args),
    Contract(contract::Args),
}

impl Task {
    /// Runs the command.
    pub fn run(self) -> CommandResult {
        match self {
            Task::Vectors(args) => vectors::run(args),
            Task::Known(args) => known::run(args),
            Task::Faults(args) => faults::run(args),
            Task::Contract(args) => contract::run(args),
            Task::Coverage(args) => coverage::run(args),
        }
    }
}
