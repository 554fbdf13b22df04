//! `cargo xtask`.

use clap::Parser as _;
use kafka_conform::cmd::{Cli, program};
use std::process::ExitCode;
use xtask::Task;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The commands of the suite that proofs and faulty codecs need. Cargo does not build the suite's own program for a task.
const OF_SUITE: [&str; 3] = ["explain", "fake", "peers"];

fn main() -> ExitCode {
    match std::env::args_os().nth(1).is_some_and(|word| OF_SUITE.iter().any(|name| word == *name)) {
        true => program(Cli::of_arguments, Cli::run),
        false => program(Task::try_parse, Task::run),
    }
}
