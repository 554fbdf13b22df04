//! `coverage`: finds what the codec cases or the broker cases do not test.

pub mod mutants;

use self::mutants::{Coverage, measure};
use base::output;
use brokers::case::reach::Reach;
use kafka_conform::catalogue::{Catalogue, Sample, Selection};
use kafka_conform::cmd::selection::{cases_like, loaded};
use kafka_conform::cmd::{CommandResult, Exit, Failure};

/// Show what the codec cases or the broker cases do not test
///
/// For codecs, every mutant (a layout with one fault) must be caught by a case. For brokers, it lists the APIs that no
/// written case sends, the request fields that none varies, the response fields that none asserts, and the error codes
/// that none expects. Each field comes with the reason.
#[derive(clap::Args)]
#[command(after_help = "Examples:
  cargo xtask coverage DescribeConfigsResponse
  cargo xtask coverage --role broker Fetch

Exits with 1 if a mutant survives, which means that its rule is untested. The lists for brokers exit with 0.")]
pub struct Args {
    /// Measure only these messages
    #[arg(value_name = "MESSAGE")]
    messages: Vec<String>,
    /// Whose cases to measure
    #[arg(long, default_value = "codec", value_parser = ["codec", "broker"])]
    role: String,
    #[command(flatten)]
    output: kafka_conform::cmd::options::Output,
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
        .map(|name| kafka_conform::cmd::layout::messages(protocol, name, None))
        .collect::<Result<Vec<_>, _>>()?;
    let names: Vec<String> = names.concat().iter().map(|spec| spec.name.to_string()).collect();
    if args.role == "broker" {
        return of_brokers(&names);
    }
    let mut patterns = Vec::new();
    for name in &names {
        // The frames of all messages count for a header.
        let is_header = kafka_conform::cmd::message(protocol, name)?.api_key.is_none();
        patterns.push(if is_header { "codec/**".to_owned() } else { format!("codec/{}/**", cases::kebab(name)) });
    }
    let cases = loaded(Catalogue::select(&Selection { sample: Sample::Small, ..Selection::like(&patterns) }), &[])?;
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

/// Lists what the written broker cases leave out of these messages, or of all.
fn of_brokers(messages: &[String]) -> CommandResult {
    let mut cases = cases_like(&["broker/**".to_owned()], &[])?.brokers;
    cases.retain(|case| case.head.origin.is_bundled());
    let is_wanted = |spec: &codec::MessageSpec| messages.is_empty() || messages.iter().any(|name| **name == *spec.name);
    let reach = Reach::of(definitions::bundled(), &cases, &is_wanted);
    let shares = [
        (&reach.apis, "APIs", "sent"),
        (&reach.request_fields, "request fields", "varied"),
        (&reach.response_fields, "response fields", "asserted"),
        (&reach.error_codes, "error codes", "expected"),
    ];
    // An error code belongs to no message.
    let shares = &shares[..if messages.is_empty() { 4 } else { 3 }];
    let left = shares.iter().flat_map(|(share, _, verb)| {
        let why = |name: &String| share.reasons.get(name).map(|why| format!(" ({why})")).unwrap_or_default();
        share.left.iter().map(move |name| format!("not {verb}: {name}{}\n", why(name)))
    });
    let sums = shares
        .iter()
        .map(|(share, what, verb)| format!("{} of {} {what} are {verb}\n", share.used, share.used + share.left.len()));
    output::result(&left.chain(sums).collect::<String>(), || serde_json::json!(reach))?;
    Ok(Exit::Expected)
}
