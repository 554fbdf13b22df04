//! `vectors`: exports the codec cases.

use super::select::{Select, select_cases};
use super::selection::cases_like;
use super::{CommandResult, Exit};
use crate::codecs::{Allowed, Expected, Vector, Vectors};
use anyhow::Context as _;
use base::output;
use base::rows::{Level, Role};
use base::writer::{Draft, Kind};
use codec::hex;
use serde::Serialize;
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
use std::path::PathBuf;

/// Export the codec cases.
#[derive(clap::Args)]
pub struct Args {
    #[command(subcommand)]
    what: What,
}

#[derive(clap::Subcommand)]
enum What {
    Export(Export),
}

/// Print codec vectors as JSON lines, with recipes expanded
#[derive(clap::Args)]
#[command(after_help = "Examples:
  kafka-conform vectors export --out vectors.jsonl
  kafka-conform vectors export --case 'codec/metadata-*'")]
struct Export {
    /// Export only these cases, by id or glob; repeatable. Defaults to all
    #[arg(long, value_name = "ID|GLOB")]
    case: Vec<String>,
    /// Output format
    #[arg(long, value_name = "FORMAT", default_value = "jsonl", value_parser = ["jsonl"])]
    format: String,
    /// Output file. Defaults to standard output
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
}

/// A line of the export.
#[derive(Serialize)]
struct Exported<'c> {
    id: &'c str,
    message: &'c str,
    api_key: Option<i16>,
    version: i16,
    part: &'static str,
    rule: &'c str,
    result: Expected,
    level: Level,
    outcomes: &'c [Allowed],
    requires: &'c str,
    cite: &'c [String],
    bytes: Option<String>,
    value: Option<Json>,
    values: Vec<Json>,
    source: &'c [String],
    parent: Option<String>,
    mutation: Option<&'c str>,
    derived: bool,
}

/// Runs the command.
pub fn run(args: Args) -> CommandResult {
    let What::Export(Export { case, format: _, out }) = args.what;
    let cases = cases_like(&case, &[])?;
    let selected = select_cases(&cases, &[Role::Codec], &Select { case, ..Select::default() })?;
    match out {
        None => output::print_with(|out| write_export(&cases.vectors, &selected, out))?,
        Some(path) => Draft::new(&path, Kind::Vectors, |out| write_export(&cases.vectors, &selected, out))
            .and_then(|draft| draft.publish().map(drop))
            .with_context(|| format!("{} cannot be written", path.display()))?,
    }
    Ok(Exit::Expected)
}

/// Writes one line for each case. The output is streamed, because it adds up to tens of megabytes.
fn write_export(vectors: &Vectors, selected: &BTreeSet<String>, out: &mut dyn Write) -> std::io::Result<()> {
    let ids: BTreeMap<&str, &Vector> = vectors.cases.iter().map(|case| (case.id.as_str(), case)).collect();
    // If a case has several versions, the highest wins.
    let mut by_version: Vec<&Vector> = vectors.cases.iter().collect();
    by_version.sort_by_key(|case| case.version.0);
    let places: BTreeMap<(&str, &str), &str> = by_version.iter().map(|case| (case.place(), &*case.id)).collect();
    for case in vectors.cases.iter().filter(|case| selected.contains(&case.id)) {
        let line = Exported {
            id: &case.id,
            message: &case.spec.name,
            api_key: case.spec.api_key.map(|key| key.0),
            version: case.version.0,
            part: case.part.name(),
            rule: &case.rule.id,
            result: case.rule.result,
            level: case.level,
            outcomes: &case.rule.outcomes,
            requires: &case.info.requires,
            cite: &case.info.cite,
            bytes: case.bytes.as_deref().map(hex),
            value: case.value(),
            values: case.values(),
            source: &case.source,
            parent: case.parent.as_deref().map(|parent| full_id(case, parent, &ids, &places)),
            mutation: case.mutation.as_deref(),
            derived: case.derived,
        };
        serde_json::to_writer(&mut *out, &line)?;
        out.write_all(b"\n")?;
    }
    Ok(())
}

/// Returns the full id of a case's parent, at the case's own version if the parent has that version.
fn full_id(
    case: &Vector,
    parent: &str,
    ids: &BTreeMap<&str, &Vector>,
    places: &BTreeMap<(&str, &str), &str>,
) -> String {
    let message = case.place().0;
    let own = format!("codec/{message}/v{}/{parent}", case.version);
    match (ids.contains_key(parent), ids.contains_key(own.as_str())) {
        (true, _) => parent.to_owned(),
        (false, true) => own,
        (false, false) => places.get(&(message, parent)).map_or(own, |id| (*id).to_owned()),
    }
}
