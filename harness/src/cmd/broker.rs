//! `broker`: a small Kafka broker for other projects' tests.

use super::like::Like;
use super::{CommandResult, Failure};
use crate::tester::fake_broker::{Script, play};
use base::{files, output};
use std::path::{Path, PathBuf};

/// Run a small scriptable broker to test your client against
///
/// The broker keeps topics, records, groups, transactions and configs in memory, and answers like Apache Kafka. A
/// script can override its responses with errors, delays, closed connections or arbitrary bytes. The command prints the
/// broker's address and runs until Ctrl-C.
#[derive(clap::Args)]
#[command(after_help = "Examples:
  kafka-conform broker --listen 9092 --topic orders
  kafka-conform broker --cap DescribeConfigs=0-1 --cap Fetch=4-11
  kafka-conform broker --script throttled.json
  kafka-conform broker --like acme.zip

A script has the format of `broker` in a client case (see docs/maintainers/write-cases.md):
  { \"topics\": [\"orders\"], \"replies\": [
      { \"api\": \"CreateTopics\", \"times\": 1, \"value\": { \"Topics\": [{ \"Name\": \"a\", \"ErrorCode\": 41 }] } },
      { \"api\": \"Fetch\", \"after\": \"CreateTopics\", \"delay_ms\": 3000 },
      { \"api\": \"ListGroups\", \"close\": true } ] }")]
pub struct Args {
    /// The port to listen on at 127.0.0.1; 0 picks a free port
    #[arg(long = "listen", value_name = "PORT", default_value_t = 0, value_parser = super::options::local_port)]
    port: u16,
    /// Set the supported versions of an API, such as DescribeConfigs=0-1 or DescribeConfigs=none; repeatable
    #[arg(long, value_name = "API=RANGE", value_parser = cap)]
    cap: Vec<(String, String)>,
    /// Create this topic at startup, with one partition; repeatable
    #[arg(long, value_name = "NAME")]
    topic: Vec<String>,
    /// A JSON script that overrides the broker's responses
    #[arg(long, value_name = "FILE")]
    script: Option<PathBuf>,
    #[command(flatten)]
    like: Like,
}

fn cap(text: &str) -> Result<(String, String), &'static str> {
    let (api, range) = text.split_once('=').ok_or("give an API and its versions, such as Fetch=4-11")?;
    let named = super::layout::messages(definitions::bundled(), api, None);
    Ok((named.map_or(api, |specs| specs[0].api_name()).to_owned(), range.to_owned()))
}

/// Runs the command.
pub fn run(args: Args) -> CommandResult {
    let mut script = args.script.as_deref().map_or(Ok(Script::default()), read)?;
    script.like = args.like.dialect()?;
    script.caps.extend(args.cap);
    script.topics.extend(args.topic);
    script.check().map_err(Failure::usage)?;
    let (address, _) = play(args.port, None, script)?;
    output::print(&format!("{address}\n"))?;
    loop {
        std::thread::park();
    }
}

fn read(path: &Path) -> Result<Script, Failure> {
    let wrong = |what: String| Failure::usage(format!("--script {}: {what}", path.display()));
    let text = files::read_text(path).map_err(|error| wrong(error.to_string()))?;
    base::format::from_json(&text).map_err(wrong)
}
