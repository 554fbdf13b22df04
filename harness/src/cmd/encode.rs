//! `kafka-conform encode`: encodes a JSON value as bytes.

use super::decode::{hex_line, read_file, read_stdin};
use super::layout::{check_version, messages, version};
use super::{CommandResult, Exit, Failure};
use crate::output;
use codec::{AbsentFields, ApiVersion, EncodeError, Layout, MessageKind, Value, encode, encode_frame};
use serde_json::{Value as Json, json};

/// Encode a JSON value as a message and print it as hex
///
/// Omitted fields get their defaults. If the version cannot represent a value, the command rejects it and prints its
/// path.
#[derive(clap::Args)]
#[command(
    group = clap::ArgGroup::new("kind").required(true).args(["request", "response"]),
    after_help = "Bytes are written as {\"hex\": \"..\"}, unknown tagged fields as \"_tags\": [{\"tag\": 9, \"hex\": \"..\"}].
`kafka-conform layout API VERSION --diagram` prints the schema and an example to start from.

Exit codes: 0 success; 1 the value cannot be encoded; 2 usage error, unknown API or version, or invalid JSON.

Examples:
  kafka-conform encode --request --api DescribeConfigs --version 4 \\
    --header '{\"CorrelationId\": 7, \"ClientId\": \"lab\"}' \\
    '{\"Resources\": [{\"ResourceType\": 2, \"ResourceName\": \"t1\"}]}'
  kafka-conform encode --response --api AlterConfigs --version 2 --body '{}'
  kafka-conform encode --request --api ApiVersions --version 3 @request.json"
)]
pub struct Args {
    /// The value is a request
    #[arg(long)]
    request: bool,
    /// The value is a response
    #[arg(long)]
    response: bool,
    /// Name or key of the API
    #[arg(long)]
    api: String,
    /// Version of the API
    #[arg(long, value_parser = version, allow_hyphen_values = true)]
    version: ApiVersion,
    /// Header fields to set; the others get their defaults. A request's API key and version are filled in
    #[arg(long, value_name = "JSON", conflicts_with = "body")]
    header: Option<String>,
    /// Print only the body, without size and header
    #[arg(long)]
    body: bool,
    /// Omit the size prefix
    #[arg(long)]
    no_size: bool,
    /// The body's value; `-` reads it from standard input, `@FILE` from a file
    #[arg(value_name = "JSON")]
    value: String,
}

/// Runs the command.
pub fn run(args: Args) -> CommandResult {
    let protocol = definitions::bundled();
    let kind = if args.request { MessageKind::Request } else { MessageKind::Response };
    let specs = messages(protocol, &args.api, Some(kind))?;
    let Some(&spec) = specs.first() else { unreachable!("a name resolves to at least one message") };
    check_version(spec, args.version)?;
    if spec.kind == MessageKind::Header && !args.body {
        return Err(Failure::usage("a header has no frame of its own; add --body to encode one alone"));
    }
    let text = |bytes: Vec<u8>, place: &str| {
        let error = || Failure::usage(format!("{place} is not text; give the value as JSON in UTF-8"));
        show::text::decoded(&bytes).map(String::from).ok_or_else(error)
    };
    let text = match (args.value.as_str(), args.value.strip_prefix('@')) {
        ("-", _) => text(read_stdin()?, "standard input")?,
        (_, Some(path)) => text(read_file(path)?, path)?,
        (text, None) => text.to_owned(),
    };
    let layout = protocol.layout(&spec.name, args.version)?;
    let json = records::packed(spec, parse(&text, "the value")?);
    let body = value(&layout, &json.map_err(|why| Failure { exit: Exit::Failed, error: anyhow::Error::msg(why) })?)?;
    let bytes = if args.body {
        encode(&layout, &body).map_err(rejected)?
    } else {
        let frame = protocol.frame_layout(spec, args.version)?;
        let mut json = args.header.as_deref().map_or(Ok(json!({})), |text| parse(text, "--header"))?;
        let in_header = |error: EncodeError| {
            let path = if error.path.is_empty() { "header".to_owned() } else { format!("header.{}", error.path) };
            rejected(EncodeError { path, ..error })
        };
        if let (MessageKind::Request, Some(header)) = (spec.kind, json.as_object_mut()) {
            header.entry("RequestApiKey").or_insert(spec.api_key.map(|key| key.0).into());
            header.entry("RequestApiVersion").or_insert(args.version.0.into());
        }
        let header = Value::from_json(&frame.header, &json, AbsentFields::Keep).map_err(in_header)?;
        // Encode the header separately first, so that its errors get a `header.` path.
        encode(&frame.header, &header).map_err(in_header)?;
        let mut bytes = encode_frame(&frame, &header, &body).map_err(rejected)?;
        if args.no_size {
            bytes.drain(..4);
        }
        bytes
    };
    output::print(&hex_line(&bytes))?;
    Ok(Exit::Expected)
}

/// The maximum number of JSON values in a message. Each one uses a few hundred bytes of memory.
const VALUES: usize = 1 << 20;

fn parse(text: &str, what: &str) -> Result<Json, Failure> {
    if cases::count_values(text) > VALUES {
        return Err(Failure::usage(format!("{what} has more than {VALUES} JSON values, the limit for `encode`")));
    }
    serde_json::from_str(text).map_err(|error| {
        Failure::usage(format!(
            "{what} is not JSON: {error}; quote it for the shell, as in '{{\"ThrottleTimeMs\": 0}}'"
        ))
    })
}

fn value(layout: &Layout, json: &Json) -> Result<Value, Failure> {
    Value::from_json(layout, json, AbsentFields::Keep).map_err(rejected)
}

/// Reports a value that cannot be encoded. This is not a usage error.
fn rejected(error: EncodeError) -> Failure {
    Failure { exit: Exit::Failed, error: error.into() }
}
