//! `durability`: checks that acknowledged records survive when a broker is killed.

use super::ending::Ending;
use super::matrix::Select;
use super::side::side;
use super::{Adapters, CommandResult, Failure};
use base::interrupt;
use base::output;
use brokers::run::{Options, durability_with_history};
use brokers::stress;
use indicatif::{ProgressBar, ProgressStyle};
use show::text::{counted, visible};

/// Kill a broker repeatedly while producers write, and check that no acknowledged record is lost.
///
/// Four idempotent producers write with acks -1. At random times, the suite kills the broker (SIGKILL) and restarts it
/// with the same data. At the end, every acknowledged record must be present exactly once and in order. Power loss is
/// not tested.
#[derive(clap::Args)]
#[command(after_help = "Examples:
  kafka-conform durability apache-kafka@4.4.0
  kafka-conform durability apache-kafka@4.4.0 --kills 50 --seed 7

Exit codes: 0 all records are intact; 1 a record is lost, duplicated or out of order, or the broker stalls or breaks the protocol; \
2 usage error; 3 the broker did not run.")]
pub struct Args {
    /// A broker from `peers list`. The suite can only kill brokers that it starts
    #[arg(value_name = "NAME")]
    broker: String,
    /// How many times to kill the broker. Apache Kafka takes about 12 s to restart
    #[arg(long, value_name = "N", default_value_t = 10)]
    kills: u32,
    /// Seed for the timing of the kills and for the records
    #[arg(long, value_name = "N", default_value_t = 1)]
    seed: u64,
    #[command(flatten)]
    output: super::options::Output,
    #[command(flatten)]
    adapters: Adapters,
}

/// Runs the command.
pub fn run(args: Args) -> CommandResult {
    args.output.apply();
    interrupt::catch_interrupts()?;
    if args.broker.contains(':') {
        return Err(Failure::usage(
            "the suite can only kill brokers that it starts: choose one from `kafka-conform peers list`",
        ));
    }
    let side = side(&args.broker, &Options::default(), &args.adapters)?;
    let Some(mut broker) = side.started else { unreachable!("addresses were rejected above") };
    let style = ProgressStyle::with_template("{elapsed} killed {pos} of {len} times").expect("the template is valid");
    let bar = base::progress::counting(ProgressBar::new(args.kills.into()).with_style(style), "kills");
    let mut kill = || {
        broker.kill_and_start()?;
        bar.inc(1);
        Ok(())
    };
    let scratch = tempfile::tempdir()?;
    let history = scratch.path().join(stress::FILE);
    let kept = durability_with_history(&side.target, "conform-durability", args.kills, args.seed, &mut kill, &history);
    let killed = bar.position();
    bar.finish_and_clear();
    broker.stop();
    let kept = kept?;
    let mut ending = Ending::default();
    ending.has_findings = !kept.faults.is_empty();
    if !ending.has_findings && (kept.acknowledged == 0 || killed == 0) {
        ending.stop("nothing was judged: the broker must acknowledge records and be killed at least once".to_owned());
        return ending.exit();
    }
    for fault in &kept.faults {
        output::print(&visible(&format!("{fault}\n")))?;
    }
    let what = match kept.faults.is_empty() {
        true => "every record is present, once and in order",
        false => "the faults are listed above",
    };
    let name = &args.broker;
    let text = format!(
        "{name} acknowledged {} and was killed {}: {what}\n",
        counted(kept.acknowledged, "record"),
        counted(killed, "time")
    );
    let faults = || Vec::from_iter(kept.faults.iter().map(ToString::to_string));
    output::result(
        &text,
        || serde_json::json!({ "broker": name, "acknowledged": kept.acknowledged, "kills": killed, "faults": faults() }),
    )?;
    if ending.has_findings {
        let folder = Select::default().folder()?;
        let proof = folder.join(stress::FILE);
        crate::report::folder::write(&folder, stress::FILE, std::fs::read(history)?)?;
        output::tell(format_args!("history: {}. `rejudge` makes a report of it", proof.display()));
    }
    ending.exit()
}
