//! `kafka-conform layout`: shows the wire format of a message.

use super::{CommandResult, Exit, Failure};
use crate::explorer::{self, Form};
use anyhow::anyhow;
use base::output;
use codec::{ApiVersion, MessageKind, MessageSpec, Protocol};
use show::Message;
use std::fmt::Write as _;
use std::io::Write as _;
use std::path::PathBuf;
use std::sync::Arc;

/// Show what a message looks like on the wire: facts, bytes, object tree and definition, or a diagram
///
/// The bytes show the smallest legal instance: numbers are zero, strings and bytes are empty, each array has one
/// element, and records are one empty batch.
#[derive(clap::Args)]
#[command(after_help = "Examples:
  kafka-conform layout AlterConfigs 2
  kafka-conform layout DescribeConfigs 4 --response --diagram
  kafka-conform layout 44 1 --request
  kafka-conform layout RequestHeader 2
  kafka-conform layout --all --out site
  kafka-conform layout --all --out site --report conform-report/latest")]
pub struct Args {
    /// Name of the API, its key, or the name of a message: DescribeConfigs, 32, DescribeConfigsRequest, RequestHeader
    #[arg(required_unless_present = "all")]
    api: Option<String>,
    /// Version of the API
    #[arg(value_parser = version, allow_hyphen_values = true, required_unless_present = "all")]
    version: Option<ApiVersion>,
    /// Write a static site, with a page for each API and version and a page that decodes pasted bytes
    #[arg(long, conflicts_with_all = ["api", "request", "response", "diagram"], requires = "out")]
    all: bool,
    /// Output folder for the site; the start page is index.html
    #[arg(long, value_name = "DIR", requires = "all")]
    out: Option<PathBuf>,
    /// List the peers that deviate on each page, using this report folder, results.jsonl or bundle
    #[arg(long, value_name = "DIR", requires = "all")]
    report: Option<PathBuf>,
    /// Show only the request
    #[arg(long)]
    request: bool,
    /// Show only the response
    #[arg(long, conflicts_with = "request")]
    response: bool,
    /// Show a wire diagram, the schema and an example instead of the bytes, tree and definition
    #[arg(long)]
    diagram: bool,
}

/// Runs the command.
pub fn run(args: Args) -> CommandResult {
    let protocol = definitions::bundled();
    let (Some(api), Some(version)) = (&args.api, args.version) else { return site(&args) };
    let only = match (args.request, args.response) {
        (true, _) => Some(MessageKind::Request),
        (_, true) => Some(MessageKind::Response),
        _ => None,
    };
    let specs = messages(protocol, api, only)?;
    for spec in &specs {
        check_version(spec, version)?;
    }
    let form = Form { protocol, version };
    let text = if args.diagram { diagrams(&form, &specs)? } else { page(&form, &specs)? };
    output::print(&text)?;
    Ok(Exit::Expected)
}

/// Writes the protocol explorer.
fn site(args: &Args) -> CommandResult {
    let Some(out) = &args.out else { return Err(Failure::usage("--all needs --out DIR")) };
    let results =
        args.report.as_deref().map(|run| super::saved_run::load_for_pages(run, &mut Default::default())).transpose()?;
    let decoder = explorer::decoder();
    if let Err(why) = &decoder {
        output::tell(format_args!("skipping the page that decodes pasted bytes: {why:#}"));
    }
    let pages = explorer::write(out, results.as_ref(), decoder.ok().as_deref())?;
    output::print(&format!("{pages} pages: {}\n", out.join("index.html").display()))?;
    Ok(Exit::Expected)
}

/// Parses a version such as `4` or `v4`.
pub fn version(text: &str) -> anyhow::Result<ApiVersion> {
    let number = text.strip_prefix('v').unwrap_or(text).parse();
    number.map(ApiVersion).map_err(|_| anyhow!("{text:?} is not a version such as 4"))
}

/// Looks up a single message, or the request and response of an API, by name or key. `only` filters by kind.
pub fn messages<'p>(
    protocol: &'p Protocol,
    name: &str,
    only: Option<MessageKind>,
) -> Result<Vec<&'p Arc<MessageSpec>>, Failure> {
    let name = spelled(protocol, name);
    if let Some(spec) = protocol.message(name) {
        return match only {
            Some(kind) if spec.kind != kind && spec.kind != MessageKind::Header => {
                let (what, other) =
                    if kind == MessageKind::Request { ("request", "response") } else { ("response", "request") };
                Err(Failure::usage(format!(
                    "{name} is a {other}, but --{what} is given; {} is the API",
                    spec.api_name()
                )))
            }
            _ => Ok(vec![spec]),
        };
    }
    let kinds = [MessageKind::Request, MessageKind::Response];
    let found: Vec<_> = kinds
        .into_iter()
        .filter(|kind| only.is_none_or(|only| only == *kind))
        .filter_map(|kind| protocol.api(name, kind))
        .collect();
    if found.is_empty() { Err(unknown_api(protocol, name)) } else { Ok(found) }
}

/// Returns the definitions in which a command about codecs looks for `name`: those of the payloads, or the bundled ones.
pub(super) fn of_codecs(name: &str) -> &'static Protocol {
    definitions::home(definitions::bundled(), spelled(definitions::payloads(), name))
}

/// Returns the name of an API or message as its definition has it, whatever the case and the separators of `name`.
fn spelled<'n>(protocol: &'n Protocol, name: &'n str) -> &'n str {
    if name.parse::<i64>().is_ok()
        || protocol.message(name).or_else(|| protocol.api(name, MessageKind::Request)).is_some()
    {
        return name;
    }
    let letters = name.replace(['-', '_', ' ', '.'], "");
    let mut names = protocol.messages().flat_map(|spec| [&*spec.name, spec.api_name()]);
    names.find(|own| own.eq_ignore_ascii_case(&letters)).unwrap_or(name)
}

/// Returns the error for an unknown API, with the most similar names or the range of valid keys.
pub(super) fn unknown_api(protocol: &Protocol, name: &str) -> Failure {
    if name.parse::<i64>().is_ok() {
        let highest = protocol.messages().filter_map(|spec| spec.api_key).max().map_or(0, |key| key.0);
        return Failure::usage(format!("no API has key {name}; API keys go from 0 to {highest}"));
    }
    let whole = name.ends_with("Request") || name.ends_with("Response");
    let names = protocol.messages().map(|spec| if whole { &*spec.name } else { spec.api_name() });
    Failure::unknown("API", name, names)
}

/// Rejects a version that the message does not have.
pub fn check_version(spec: &MessageSpec, version: ApiVersion) -> Result<(), Failure> {
    if spec.valid_versions.contains(version) {
        return Ok(());
    }
    Err(Failure::usage(match spec.valid_versions.is_none() {
        true => format!("{} has no versions any more: the API was removed", spec.name),
        false => format!("{} has no version {version}; its versions are {}", spec.name, spec.valid_versions),
    }))
}

/// Formats the API's facts, then each message with its bytes, tree and definition.
fn page(form: &Form, specs: &[&Arc<MessageSpec>]) -> Result<String, Failure> {
    let mut text = head(form, specs)?;
    let _ = writeln!(
        text,
        "\nThe bytes are the smallest legal instance: numbers are zero, strings and bytes are empty, each array has\n\
         one element, records are one empty batch of 61 bytes. Sizes include the four bytes of the frame's size."
    );
    for spec in specs {
        let bytes = form.smallest(spec)?;
        let message = Message::read(form.protocol, spec, form.version, explorer::parts(spec), &bytes)?;
        section(&mut text, &form.title(spec, bytes.len()));
        let mut dump = Vec::new();
        write!(dump, "\n{}", heading("byte layout"))?;
        show::byte_rows(&message, &mut dump)?;
        write!(dump, "{}\n{}", show::legend(&message), heading("object tree"))?;
        show::object_tree(&message, Some(form.protocol), output::width(), &mut dump)?;
        text += &String::from_utf8_lossy(&dump);
        let _ = write!(text, "\n{}{}", heading("definition"), explorer::definition(spec));
    }
    Ok(text)
}

fn diagrams(form: &Form, specs: &[&Arc<MessageSpec>]) -> Result<String, Failure> {
    let mut text = head(form, specs)?;
    for spec in specs {
        let layout = form.protocol.layout(&spec.name, form.version)?;
        section(&mut text, &format!("{layout}"));
        let diagram = show::wire_diagram(&layout, form.frame(spec)?.as_ref());
        let _ = write!(text, "\n{}{diagram}", heading("wire diagram"));
        let _ = writeln!(text, "4B: 4 bytes. 1B+: at least one byte. ?: may be null.");
        let _ = writeln!(text, "\n{}{}", heading("schema"), show::schema_text(&layout));
        let example = show::example_value(&layout);
        let _ = writeln!(text, "\n{}{}", heading("example"), show::json_text(&example));
    }
    Ok(text)
}

/// Formats the name, the description and the facts.
fn head(form: &Form, specs: &[&Arc<MessageSpec>]) -> Result<String, Failure> {
    let Some(first) = specs.first() else { unreachable!("a name resolves to at least one message") };
    let name = if specs.len() > 1 { first.api_name() } else { &first.name };
    let bold = anstyle::Style::new().bold();
    let mut text = format!("{bold}{name}{bold:#}\n\n");
    if let Some(about) = &first.about {
        let _ = writeln!(text, "{about}\n");
    }
    for (name, value) in form.facts(first)? {
        let _ = writeln!(text, "  {name:18}  {value}");
    }
    Ok(text)
}

fn section(text: &mut String, title: &str) {
    let bold = anstyle::Style::new().bold();
    let _ = writeln!(text, "\n{bold}{title}\n{}{bold:#}", "=".repeat(title.chars().count()));
}

fn heading(title: &str) -> String {
    let underline = anstyle::Style::new().underline();
    format!("{underline}{title}{underline:#}\n")
}
