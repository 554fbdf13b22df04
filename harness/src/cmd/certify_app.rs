//! `certify app`: tests an unmodified program.

use std::path::PathBuf;
use std::sync::Mutex;
use std::time::Duration;

use show::text::visible_line;

use super::access::AccessArgs;
use super::baseline::{check_peers, compare_with, has_one_peer};
use super::ending::tell;
use super::last_screen::finish;
use super::like::Like;
use super::options::{Details, Output};
use super::select::Select;
use super::selection::no_cases;
use super::side::{at_address, is_address};
use super::{CommandResult, Failure, globs};
use crate::app::form::{Form, USUAL_TEMPLATE};
use crate::app::situations::{self, RUNS_THERE, Situation};
use crate::app::{NoVerdict, Plan, Program, Real, There, Tries, last_lines};
use crate::interop;
use base::interrupt::{self, interrupted};
use base::parallel::locked;
use base::rows::{Outcome, Peer, Results, Role};
use base::secrets::Secrets;
use base::{files, output, shell};
use brokers::run::lease::Lease;
use report::words::sign;

#[derive(clap::Args)]
#[command(after_help = format!("The program gets its broker's address in KAFKA_BOOTSTRAP_SERVERS. Its command may have:
  {{bootstrap}}   that address
  {{dir}}         a folder that is empty in each situation, and outlasts a kill
  {{port}}        a free port
  {{instance}}    1, or 2 for a second instance
  {{input}}       a file that gets the records as lines, for a program that only writes
The command of --outputs may have {{dir}}, and {{log}} for the file with all that the program has printed.

Situations:
{}
Exit codes: 0 no fault; 1 a new fault; 2 usage error; 3 no verdict, or a situation could not be played.
See docs/test-your-application.md.", situations()))]
pub(super) struct Args {
    /// The value of an input record. {id} becomes twelve digits, which the output has to keep. An n in braces counts from 1
    #[arg(long, value_name = "TEMPLATE", default_value = USUAL_TEMPLATE)]
    record: String,
    /// Values in a binary format, each in hex on one line. The id in each is the text 000000000000
    #[arg(long, value_name = "FILE", conflicts_with = "record")]
    samples: Option<PathBuf>,
    /// The topic to feed, if the program reads several or subscribes by a pattern
    #[arg(long, value_name = "TOPIC")]
    topic: Option<String>,
    /// A shell command that prints what the program has written outside of Kafka, a line for each record
    #[arg(long, value_name = "COMMAND")]
    outputs: Option<String>,
    /// Fail if a record comes out twice
    #[arg(long)]
    exactly_once: bool,
    /// Play these situations only, by name or glob; repeatable
    #[arg(long, value_name = "NAME|GLOB")]
    case: Vec<String>,
    /// Skip these situations, by name or glob; repeatable
    #[arg(long, value_name = "NAME|GLOB")]
    skip: Vec<String>,
    #[command(flatten)]
    like: Like,
    /// Also run it calmly on this broker, through a proxy that gives its topics and groups scratch names
    #[arg(long, value_name = "HOST:PORT", conflicts_with = "like")]
    broker: Option<String>,
    /// Allow the program and the suite to create, fill and delete scratch topics and groups on that broker
    #[arg(long, requires = "broker")]
    allow_writes: bool,
    /// How long it may make no progress. It has half of that to connect
    #[arg(long, value_name = "SECONDS", default_value_t = 30, value_parser = clap::value_parser!(u64).range(2..=1800))]
    patience: u64,
    /// The most situations at a time
    #[arg(long, value_name = "N", default_value_t = 9, value_parser = clap::value_parser!(u8).range(1..))]
    jobs: u8,
    /// The program's name in the report
    #[arg(long, default_value = "application", value_name = "NAME")]
    name: String,
    /// Output folder for the report. By default, each run gets a new folder in conform-report
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// The report folder or results.jsonl of an earlier run. Only faults that are new since then make this run fail
    #[arg(long, value_name = "DIR")]
    baseline: Option<PathBuf>,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    details: Details,
    /// The command that starts your program
    #[arg(last = true, required = true, value_name = "COMMAND")]
    command: Vec<String>,
    #[command(flatten)]
    access: AccessArgs,
}

fn situations() -> String {
    let all = situations::ALL.iter().chain([&RUNS_THERE]);
    all.map(|situation| format!("  {:25}{}\n", situation.name, situation.when)).collect()
}

impl Args {
    fn program(&self) -> Result<Program, Failure> {
        let form = match &self.samples {
            Some(path) => {
                let form = files::read_text(path).map_err(anyhow::Error::from).and_then(|text| Form::samples(&text));
                form.map_err(|why| Failure::usage(format!("--samples {}: {why:#}", path.display())))?
            }
            None => Form::template(&self.record).map_err(|why| Failure::usage(format!("--record: {why}")))?,
        };
        let (command, topic, outputs) = (self.command.clone(), self.topic.clone(), self.outputs.clone());
        Ok(Program { command, form, topic, outputs, patience: Duration::from_secs(self.patience) })
    }

    fn situations(&self) -> Result<Vec<&'static Situation>, Failure> {
        let every = || situations::ALL.iter().chain([&situations::CALM, &RUNS_THERE]);
        for pattern in self.case.iter().chain(&self.skip) {
            let glob = globs(std::slice::from_ref(pattern))?;
            if !every().any(|one| glob.matches(one.name) || glob.matches(&one.id())) {
                return Err(Failure::unknown("situation", pattern, every().map(|one| one.name)));
            }
        }
        let (wanted, skipped) = (globs(&self.case)?, globs(&self.skip)?);
        let is_chosen = |one: &&Situation| {
            let [is_wanted, is_skipped] =
                [&wanted, &skipped].map(|globs| globs.matches(one.name) || globs.matches(&one.id()));
            (is_wanted || self.case.is_empty()) && !is_skipped
        };
        Ok(situations::ALL.iter().filter(is_chosen).collect())
    }

    fn check(&self) -> Result<(), Failure> {
        base::peer::check_name(&self.name).map_err(|why| Failure::usage(format!("--name {why}")))?;
        match &self.broker {
            Some(broker) if !is_address(broker) => {
                Err(Failure::usage("--broker: give HOST:PORT, such as 127.0.0.1:9092"))
            }
            Some(broker) if !self.allow_writes => Err(Failure::usage(format!(
                "the program writes to {broker}: add --allow-writes, and use a test broker"
            ))),
            _ => Ok(()),
        }
    }

    /// The arguments that repeat a check, each quoted for a shell. Defaults are left out.
    fn repeated(&self) -> Vec<String> {
        let path = |path: &Option<PathBuf>| path.as_ref().map(|path| path.display().to_string());
        let unless = |value: String, default: &str| Some(value).filter(|value| value != default);
        let valued = [
            ("--record", unless(self.record.clone(), USUAL_TEMPLATE)),
            ("--samples", path(&self.samples)),
            ("--topic", self.topic.clone()),
            ("--outputs", self.outputs.clone()),
            ("--like", path(&self.like.like)),
            ("--broker", self.broker.clone()),
            ("--patience", unless(self.patience.to_string(), "30")),
        ];
        let valued =
            valued.into_iter().filter_map(|(option, value)| Some(format!("{option} {}", shell::quote(&value?))));
        let flags = [("--exactly-once", self.exactly_once), ("--allow-writes", self.allow_writes)];
        let flags = flags.into_iter().filter(|(_, is_given)| *is_given).map(|(flag, _)| flag.to_owned());
        let all = valued
            .chain(flags)
            .chain(self.access.repeated())
            .chain([format!("-- {}", shell_words::join(&self.command))]);
        all.map(|option| Secrets::of_environment().blanked_command(&option)).collect()
    }
}

/// The line of a situation that has ended.
fn tell_outcome(outcome: &Outcome) {
    let (name, detail) =
        (outcome.case.rsplit('/').next().unwrap_or_default(), outcome.detail.as_deref().unwrap_or_default());
    let first = detail.split_inclusive(". ").next().unwrap_or_default();
    output::tell(format_args!("{} {name:24} {}", sign(outcome.verdict), visible_line(first.trim_end())));
}

pub(super) fn run(args: Args) -> CommandResult {
    args.output.apply();
    args.check()?;
    args.access.warn_unused(args.broker.is_some(), &["--guest"]);
    let (program, situations, peer) = (args.program()?, args.situations()?, format!("{}@unknown", args.name));
    let select = Select { out: args.out.clone(), baseline: args.baseline.clone(), ..Select::default() };
    let baseline = select.baseline()?;
    if let Some(baseline) = baseline.as_ref().filter(|baseline| !has_one_peer(baseline, Role::App)) {
        check_peers(baseline, &[(Role::App, peer.clone())])?;
    }
    let like = args.like.like.is_some().then(|| args.like.dialect()).transpose()?;
    let target = args.broker.as_ref().map(|address| at_address(address, &args.access.options()?)).transpose()?;
    interrupt::catch_interrupts()?;
    let lease = target.map(|target| Lease::open(target, interop::settings(), &tell)).transpose()?;
    let (cases, folder) = (no_cases()?, select.folder()?);
    let outcomes = Mutex::new(Vec::new());
    let plan = Plan {
        tries: Tries::new(program),
        situations,
        there: like.map(There::Like).or_else(|| lease.as_ref().map(|lease| There::Real(Real::of(lease)))),
        jobs: args.jobs.into(),
        is_exactly_once: args.exactly_once,
        peer: peer.clone(),
        tell: &|line| output::tell(visible_line(line)),
        conclude: &|outcome| {
            tell_outcome(&outcome);
            locked(&outcomes).push(outcome);
        },
    };
    let no_verdict = plan.run().err().filter(|_| !interrupted());
    drop(plan);
    let left = lease.map(Lease::close).and_then(|left| left.unrestored);
    no_verdict.iter().for_each(tell_log);
    let why = no_verdict.map(|NoVerdict { why, .. }| Secrets::of_environment().blanked_text(&why)).or(left);
    let peer = Peer { why, certified: true, options: args.repeated(), ..Peer::that_ran(peer, Role::App) };
    let (run, outcomes) = (select.plan(1, false).row(&cases, interrupted()), std::mem::take(&mut *locked(&outcomes)));
    let mut results = Results { run, peers: vec![peer], outcomes };
    results.sort();
    baseline.iter().for_each(|baseline| compare_with(baseline, &mut results));
    finish(&results, &cases, &folder, &args.details)
}

fn tell_log(NoVerdict { log, .. }: &NoVerdict) {
    let lines = last_lines(&Secrets::of_environment().blanked_text(log));
    if !lines.is_empty() {
        output::tell("Its output ends with:");
        lines.iter().for_each(|line| output::tell(format_args!("  {}", visible_line(line))));
    }
}
