//! `vectors promote`: makes a codec case from bytes that a fuzzer found.

mod find;
mod opinion;

use self::find::Find;
use self::opinion::{Opinion, opinion};
use anyhow::Context as _;
use base::rows::{Role, Verdict, word};
use base::{files, interrupt, output, peer};
use cases::{Part, kebab};
use codec::{ApiVersion, MessageSpec, properties::named_message};
use kafka_conform::cmd::layout::{check_version, version};
use kafka_conform::cmd::selection::cases_like;
use kafka_conform::cmd::{CommandResult, Exit, Failure};
use kafka_conform::codecs::{Expected, Files, Vector, Vectors};
use serde_json::{Value as Json, json};
use show::text::visible;
use std::collections::BTreeSet;
use std::path::PathBuf;

/// Make a codec case from bytes that a fuzzer found
///
/// The bytes are shrunk while the reference codec reads them alike. Every codec that is built is asked about the case.
/// The case goes to standard output, and what the codecs say goes to standard error.
#[derive(clap::Args)]
#[command(after_help = "Examples:
  cargo xtask vectors promote fuzz/artifacts/decode/crash-1f2e
  cargo xtask vectors promote body.bin --api DescribeConfigsResponse --version 4 --write

Exit codes: 0 other codecs confirm the case: two families if it is valid, otherwise one; 1 they do not, or the bytes
make no new case; 2 usage error.")]
pub struct Args {
    /// The raw bytes
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// Their message. By default, the file is an input of the fuzz target `decode`, which names message and version
    #[arg(long = "api", value_name = "API", requires = "version")]
    message: Option<String>,
    /// The version of the message
    #[arg(long, value_name = "N", requires = "message", value_parser = version)]
    version: Option<ApiVersion>,
    /// The part of the message that the bytes are
    #[arg(long, value_name = "PART", default_value = "body", value_parser = ["body", "header", "frame"])]
    part: String,
    /// The id of the case. By default, it is made from the field and the rule
    #[arg(long, value_name = "ID")]
    id: Option<String>,
    /// Add the case to vectors/codec in the checkout, if other codecs confirm it
    #[arg(long)]
    write: bool,
}

/// Runs the command.
pub fn run(args: Args) -> CommandResult {
    let protocol = definitions::bundled();
    let input =
        files::read(&args.file, files::TEXT_LIMIT).with_context(|| format!("reading {}", args.file.display()))?;
    let (spec, version, bytes) = match (&args.message, args.version) {
        (Some(name), Some(version)) => (kafka_conform::cmd::message(protocol, name)?.clone(), version, &input[..]),
        _ => {
            let named = named_message(protocol, &input);
            let (layout, bytes) = named.ok_or_else(|| Failure::usage("the file names no message: give --api"))?;
            (layout.spec().clone(), layout.version(), bytes)
        }
    };
    check_version(&spec, version)?;
    let part: Part = serde_json::from_value(args.part.into())?;
    let mut find = Find::new(protocol, &spec, version, part, bytes)?;
    interrupt::catch_interrupts()?;
    find.shrink();
    output::tell(format_args!("{} bytes, {} of them needed", bytes.len(), find.bytes().len()));
    let all = cases_like(&[format!("codec/{}/**", kebab(&spec.name))], &[])?.vectors;
    let mut case = match find.case(&all, args.id) {
        Ok(case) => case,
        Err(why) => {
            output::tell(format_args!("no case: {why}"));
            return Ok(Exit::Failed);
        }
    };
    let objections = confirm(&mut case, &find, &spec, &all)?;
    objections.iter().for_each(|objection| output::tell(visible(objection)));
    if args.write && objections.is_empty() {
        append(&spec, &case)?;
    } else {
        output::print(&format!("{case:#}\n"))?;
    }
    Ok(if objections.is_empty() { Exit::Expected } else { Exit::Failed })
}

/// Asks the codecs, and adds the value and the authors to the case. Returns the reasons not to publish it.
fn confirm(case: &mut Json, find: &Find, spec: &MessageSpec, all: &Vectors) -> anyhow::Result<Vec<String>> {
    let result = case["rule"].as_str().and_then(|rule| all.rules.get(rule)).context("the case has no rule")?.result;
    if result == Expected::Valid {
        case["value"] = find.value().into();
    }
    let opinions = match linted(case, spec, all) {
        Ok(vector) => opinions(&vector)?,
        Err(lints) => return Ok(lints),
    };
    let is_listed = |opinion: &Opinion| {
        let (name, version) = opinion.author.split_once('@').unwrap_or_default();
        all.sources.get(name).is_some_and(|source| source.versions.iter().any(|known| known == version))
    };
    // Only the authors of a valid case must be listed in sources.json.
    let confirming: Vec<&Opinion> = opinions
        .iter()
        .filter(|opinion| opinion.confirms && (result != Expected::Valid || is_listed(opinion)))
        .collect();
    let reads_it = |opinion: &&Opinion| opinion.outcomes.iter().all(|outcome| outcome.verdict == Verdict::Pass);
    match result {
        Expected::Valid => case["source"] = confirming.iter().map(|opinion| &*opinion.author).collect(),
        Expected::Acceptable if confirming.iter().any(reads_it) => case["value"] = find.value().into(),
        _ => {}
    }
    let mut objections = linted(case, spec, all).err().unwrap_or_default();
    let families = confirming.iter().map(|opinion| &opinion.family).collect::<BTreeSet<_>>().len();
    let needed = if result == Expected::Valid { 2 } else { 1 };
    if families < needed {
        objections.push(format!("not vouched for: {families} of {needed} families"));
    }
    for opinion in opinions.iter().filter(|opinion| opinion.is_unreported) {
        objections
            .push(format!("do not publish it before the maintainers of {} have it (SECURITY.md)", opinion.author));
    }
    Ok(objections)
}

/// Loads the case as a run would. The error holds the lints.
fn linted(case: &Json, spec: &MessageSpec, all: &Vectors) -> Result<Vector, Vec<String>> {
    let file = json!({ "message": &*spec.name, "cases": [case] }).to_string();
    let loaded = all.unasked(definitions::bundled(), &Files::read(&[(&format!("{}.json", kebab(&spec.name)), &file)]));
    let loaded = loaded.map_err(|lints| lints.iter().map(ToString::to_string).collect::<Vec<_>>())?;
    loaded.cases.into_iter().next().ok_or_else(|| vec!["the case has no version".to_owned()])
}

/// Asks every codec that is built, and prints what each does.
fn opinions(case: &Vector) -> anyhow::Result<Vec<Opinion>> {
    let mut opinions = Vec::new();
    for (_, peer) in peer::in_roles(&[])?.iter().filter(|(role, _)| *role == Role::Codec) {
        let name = peer.name();
        let asked = peer.is_built().then(|| opinion(definitions::bundled(), peer, case));
        match asked.unwrap_or_else(|| Err(anyhow::anyhow!("it is not built: kafka-conform peers build {name}"))) {
            Ok(opinion) => {
                for outcome in &opinion.outcomes {
                    let detail = outcome.detail.as_ref().map(|detail| format!(": {detail}")).unwrap_or_default();
                    output::tell(visible(&format!("{name}: {}: {}{detail}", word(outcome.op), word(outcome.verdict))));
                }
                opinions.push(opinion);
            }
            Err(error) => output::tell(visible(&format!("{name}: not asked: {error:#}"))),
        }
    }
    anyhow::ensure!(!interrupt::interrupted(), "interrupted: nothing was changed");
    Ok(opinions)
}

/// Adds the case at the end of its message's file in the checkout, with one key on each line.
fn append(spec: &MessageSpec, case: &Json) -> anyhow::Result<()> {
    const END: &str = "\n  ]\n}\n";
    let checkout = peer::checkout().context("cases are written to a checkout of this repository: run it there")?;
    let path = checkout.join(format!("vectors/codec/{}.json", kebab(&spec.name)));
    let text = match path.exists() {
        true => files::read_text(&path).with_context(|| format!("reading {}", path.display()))?,
        false => format!("{{\n  \"message\": {:?},\n  \"cases\": [{END}", &*spec.name),
    };
    let start = text.strip_suffix(END).with_context(|| format!("{} does not end as case files do", path.display()))?;
    let keys = case.as_object().into_iter().flatten().map(|(name, value)| format!("      {name:?}: {value}"));
    let (comma, keys) = (if start.ends_with('[') { "" } else { "," }, keys.collect::<Vec<_>>().join(",\n"));
    base::writer::edit(&path, &format!("{start}{comma}\n    {{\n{keys}\n    }}{END}"))
        .with_context(|| format!("writing {}", path.display()))?;
    output::tell(format_args!("{}: {} added", path.display(), case["id"].as_str().unwrap_or_default()));
    Ok(())
}
