//! `coverage`: finds rules that the codec cases do not test.

use super::selection::loaded;
use super::{CommandResult, Exit, Failure};
use crate::all_cases::Cases;
use crate::output;
use crate::tester::coverage::{Coverage, measure};

/// Measure the coverage of the codec cases: every mutant (a layout with one fault) must be caught by a case
#[derive(clap::Args)]
#[command(after_help = "Example:
  kafka-conform coverage DescribeConfigsResponse

Exits with 1 if a mutant survives, which means that its rule is untested.")]
pub struct Args {
    /// Measure only these messages
    #[arg(value_name = "MESSAGE")]
    messages: Vec<String>,
    #[command(flatten)]
    output: super::options::Output,
    /// Also print the case that caught each mutant
    #[arg(long)]
    verbose: bool,
}

/// Runs the command.
pub fn run(args: Args) -> CommandResult {
    args.output.apply();
    let protocol = definitions::bundled();
    let names = args
        .messages
        .iter()
        .map(|name| super::layout::messages(protocol, name, None))
        .collect::<Result<Vec<_>, _>>()?;
    let names: Vec<String> = names.concat().iter().map(|spec| spec.name.to_string()).collect();
    let mut patterns = Vec::new();
    for name in &names {
        // The frames of all messages count for a header.
        let is_header = super::message(protocol, name)?.api_key.is_none();
        patterns.push(if is_header { "codec/**".to_owned() } else { format!("codec/{}/**", cases::kebab(name)) });
    }
    let cases = loaded(Cases::usual(protocol, &patterns, &[]), &[])?;
    let wanted = |message: &str| names.is_empty() || names.iter().any(|name| name == message);
    let covered = measure(protocol, &cases.vectors)?;
    let covered: Vec<_> = covered.into_iter().filter(|mutant| wanted(&mutant.message)).collect();
    if let Some(name) = names.iter().find(|name| covered.iter().all(|mutant| mutant.message != **name)) {
        return Err(Failure::nothing_selected(format!("{name} has no codec cases yet")));
    }
    let mut text = String::new();
    for mutant in &covered {
        match &mutant.caught_by {
            None => text += &format!("untested: {mutant}\n"),
            Some(case) if args.verbose => text += &format!("caught: {mutant}: {case}\n"),
            Some(_) => {}
        }
    }
    let coverage = Coverage::of(&covered);
    for (message, tally) in &coverage.messages {
        text += &format!("{message}: {tally}\n");
    }
    text += &format!("{}\n", coverage.all);
    output::result(&text, || serde_json::json!(coverage))?;
    Ok(if coverage.untested.is_empty() { Exit::Expected } else { Exit::Failed })
}
