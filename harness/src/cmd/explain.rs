//! `explain`: shows one case in full.

mod rules;

use super::selection::{cases_like, unknown_case};
use super::{CommandResult, Exit, Failure};
use crate::catalogue::Listed;
use crate::codecs::Vector;
use base::output;
use base::profile::{Edition, Profile, Rule};
use base::rows::Level;
use cases::{Part, PartLayout};
use report::findings::basis;
use report::words::word;
use show::{Message, Parts};

/// Show a case in full: its requirement, citations, annotated bytes and value, and who confirmed it. Or show a
/// rule of the profiles, or what cites a KIP.
#[derive(clap::Args)]
#[command(after_help = "Examples:
  kafka-conform explain codec/alter-configs-request/v2/smallest
  kafka-conform explain client/end-txn/v4/session-commit-closed-applied
  kafka-conform explain B30
  kafka-conform explain KIP-227")]
pub struct Args {
    #[command(flatten)]
    output: super::options::Output,
    /// The case's id, which `kafka-conform list` shows. Or the number of a rule or a KIP
    #[arg(value_parser = super::selection::case_id)]
    case: String,
    /// Also load cases from this folder, which is laid out like vectors/; repeatable
    #[arg(long, value_name = "DIR")]
    vectors: Vec<std::path::PathBuf>,
}

/// Runs the command.
pub fn run(args: Args) -> CommandResult {
    args.output.apply();
    if let Some(result) = rules::run(&args.case, &args.vectors) {
        return result;
    }
    let cases = cases_like(std::slice::from_ref(&args.case), &args.vectors)?;
    let list = cases.list_with_load();
    let Some(case) = list.iter().find(|case| case.id == args.case) else {
        return Err(unknown_case(&args.case));
    };
    let mut text = format!("{}\n\n{}\n\n", case.id, case.info.requires);
    text += &format!("level     {}\ncites     {}\n", word(case.level), case.info.cite.join(", "));
    text.extend(basis::of_case(case.level, &case.info).map(|basis| format!("basis     {basis}\n")));
    let rule = case.origin.listed(&case.id).and_then(Rule::of_listed);
    text.extend(rule.map(|rule| format!("rule      {}: {}\ncontext   {}\n", rule.id, rule.says, rule.place)));
    text += &place_in_profiles(case);
    if let Some(vector) = cases.vector(&case.id) {
        text += &format!("rule      {}: {}\n", vector.rule.id, vector.rule.sentence);
        text += &format!("authority {}\n", vector.rule.authority);
        if !vector.source.is_empty() {
            text += &format!("bytes by  {}\n", vector.source.join(", "));
        }
        if let Some(value) = vector.value() {
            text += &format!("\nvalue\n{}\n", serde_json::to_string_pretty(&value).unwrap_or_default());
        }
        if let Some(bytes) = &vector.bytes {
            text += &format!("\nbytes ({})\n{}", bytes.len(), dissect(vector, bytes)?);
        }
    } else if let Some(json) = cases.source(case, &args.vectors) {
        text += &format!("\n{}\n", serde_json::to_string_pretty(&json).unwrap_or_default());
    }
    output::result(&text, || {
        let mut json = super::list::as_json(case);
        (json["api"], json["version"]) = (case.api.clone().into(), case.version.0.into());
        json["profile_rule"] = rule.map(|rule| &*rule.id).into();
        json["case"] = match cases.vector(&case.id) {
            Some(vector) => {
                let bytes = vector.bytes.as_deref().map(codec::hex);
                serde_json::json!({ "rule": vector.rule.id, "value": vector.value(), "bytes": bytes, "source": vector.source })
            }
            None => serde_json::json!(cases.source(case, &args.vectors)),
        };
        json
    })?;
    Ok(Exit::Expected)
}

/// The lines that say which profiles have a check, or why an edition has it in none.
fn place_in_profiles(case: &Listed) -> String {
    let mut lines = String::new();
    for edition in Edition::all() {
        let titles = edition.with_check(case.role, &case.id).map(Profile::title);
        lines.extend(titles.map(|title| format!("profile   {title}\n")));
        let why = edition.why_outside(case.role, &case.id).filter(|_| case.level == Level::Must);
        lines.extend(why.map(|why| format!("profile   none in {}. {why}\n", edition.name)));
    }
    lines
}

/// Formats the bytes, the object tree, and any anomalies and errors.
fn dissect(vector: &Vector, bytes: &[u8]) -> Result<String, Failure> {
    if vector.is_batches() {
        let rows: String = bytes.chunks(32).map(|row| codec::hex(row) + "\n").collect();
        let error = cases::batches::read(bytes, vector.version).err().map(|error| format!("\n{error}\n"));
        return Ok(rows + &error.unwrap_or_default());
    }
    let protocol = definitions::home(definitions::bundled(), &vector.spec.name);
    let whole = vector.part == Part::Frame;
    let parts = Parts { size: whole, header: whole };
    let (spec, version) = match (&vector.layout, vector.part) {
        (PartLayout::Single(header), Part::Header) => (header.spec().clone(), header.version()),
        _ => (vector.spec.clone(), vector.version),
    };
    let message = Message::read(protocol, &spec, version, parts, bytes)?;
    let mut dump = Vec::new();
    show::byte_rows(&message, &mut dump)?;
    dump.push(b'\n');
    show::object_tree(&message, Some(protocol), output::width(), &mut dump)?;
    let mut text = String::from_utf8_lossy(&dump).into_owned();
    for remark in message.remarks() {
        text += &format!("\n{} at {:#x}: {}", remark.path, remark.anomaly.start, remark.anomaly.kind);
    }
    for error in message.errors() {
        text += &format!("\n{error}");
    }
    Ok(text + "\n")
}
