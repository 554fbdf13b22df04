//! `kafka-conform encode`: encodes a JSON value as bytes.

mod decoded;

use super::decode::{hex_line, read_file, read_stdin};
use super::layout::{check_version, messages, version};
use super::{CommandResult, Exit, Failure};
use base::output;
use codec::{AbsentFields, ApiVersion, EncodeError, Layout, MessageKind, MessageSpec, Value, encode, encode_frame};
use serde_json::{Value as Json, json};
use std::sync::Arc;

/// Encode a JSON value as a message and print it as hex
///
/// Omitted fields get their defaults. If the version cannot represent a value, the command rejects it and prints its
/// path. The lines of `decode --format json` need no options, and each becomes one line of hex.
#[derive(clap::Args)]
#[command(
    group = clap::ArgGroup::new("kind").args(["request", "response"]),
    after_help = "Bytes are written as {\"hex\": \"..\"}, unknown tagged fields as \"_tags\": [{\"tag\": 9, \"hex\": \"..\"}].
`kafka-conform layout API VERSION --diagram` prints the schema and an example to start from.

Exit codes: 0 success; 1 the value cannot be encoded; 2 usage error, unknown API or version, or invalid JSON.

Examples:
  kafka-conform encode --request --api DescribeConfigs --version 4 \\
    --header '{\"CorrelationId\": 7, \"ClientId\": \"lab\"}' \\
    '{\"Resources\": [{\"ResourceType\": 2, \"ResourceName\": \"t1\"}]}'
  kafka-conform encode --response --api AlterConfigs --version 2 --body '{}'
  kafka-conform encode --request --api ApiVersions --version 3 @request.json
  kafka-conform decode @trace.pcap --format json | kafka-conform encode -"
)]
pub struct Args {
    /// The value is a request
    #[arg(long)]
    request: bool,
    /// The value is a response
    #[arg(long)]
    response: bool,
    /// Name or key of the API, or the name of one of its messages
    #[arg(long)]
    api: Option<String>,
    /// Version of the API
    #[arg(long, value_parser = version, allow_hyphen_values = true)]
    version: Option<ApiVersion>,
    /// Header fields to set; the others get their defaults. A request's API key and version are filled in
    #[arg(long, value_name = "JSON", conflicts_with = "body")]
    header: Option<String>,
    /// Print only the body, without size and header
    #[arg(long)]
    body: bool,
    /// Omit the size prefix
    #[arg(long)]
    no_size: bool,
    /// The body's value, or {"header": .., "body": ..}; `-` reads it from standard input, `@FILE` from a file
    #[arg(value_name = "JSON")]
    value: String,
}

/// Runs the command.
pub fn run(args: Args) -> CommandResult {
    let text = |bytes: Vec<u8>, place: &str| {
        let error = || Failure::usage(format!("{place} is not text; give the value as JSON in UTF-8"));
        show::text::decoded(&bytes).map(String::from).ok_or_else(error)
    };
    let text = match (args.value.as_str(), args.value.strip_prefix('@')) {
        ("-", _) => text(read_stdin()?, "standard input")?,
        (_, Some(path)) => text(read_file(path)?, path)?,
        (text, None) => text.to_owned(),
    };
    let mut lines = String::new();
    for wanted in wanted(&args, &text)? {
        lines += &hex_line(&encoded(wanted?)?);
    }
    output::print(&lines)?;
    Ok(Exit::Expected)
}

/// A message to encode.
struct Wanted {
    spec: &'static Arc<MessageSpec>,
    version: ApiVersion,
    body: Json,
    /// The header, unless only the body is wanted.
    header: Option<Json>,
    has_size: bool,
}

type Messages<'t> = Box<dyn Iterator<Item = Result<Wanted, Failure>> + 't>;

/// Reads one value, or the lines that `decode` printed.
fn wanted<'t>(args: &'t Args, text: &'t str) -> Result<Messages<'t>, Failure> {
    let (first, rest) = text.split_once('\n').unwrap_or((text, ""));
    let rest = rest.lines().filter(|line| !line.trim().is_empty());
    let first = parse(first, "the value").ok().filter(|first| decoded::is_one(first) || rest.clone().next().is_none());
    let Some(first) = first else {
        return Ok(Box::new(std::iter::once(with_options(args, parse(text, "the value")?))));
    };
    let lines = std::iter::once(Ok(first)).chain(rest.map(|line| parse(line, "a line")));
    let lines = lines.filter(|json| !json.as_ref().is_ok_and(decoded::is_left_out));
    Ok(Box::new(lines.map(|json| with_options(args, json?))))
}

/// Applies the options to a value, or to a message that `decode` printed. They override what it says.
fn with_options(args: &Args, json: Json) -> Result<Wanted, Failure> {
    let kind = (args.request || args.response).then_some(if args.request {
        MessageKind::Request
    } else {
        MessageKind::Response
    });
    let named = |name: &str, kind| messages(definitions::bundled(), name, kind).map(|specs| specs[0]);
    let mut wanted = if decoded::is_one(&json) {
        let mut wanted = decoded::wanted(json, &|name| named(name, kind))?;
        if let Some(api) = &args.api
            && named(api, Some(wanted.spec.kind))?.name != wanted.spec.name
        {
            return Err(Failure::usage(format!("--api is {api}, but the JSON is a {}", wanted.spec.name)));
        }
        if let (Some(version), Some(Json::Object(header))) = (args.version, &mut wanted.header) {
            header.entry("RequestApiVersion").and_modify(|own| *own = version.0.into());
        }
        Wanted { version: args.version.unwrap_or(wanted.version), ..wanted }
    } else {
        let has_kind = |api: &&String| kind.is_some() || super::message(definitions::bundled(), api).is_ok();
        let (Some(api), Some(version)) = (args.api.as_ref().filter(has_kind), args.version) else {
            return Err(Failure::usage(
                "a value does not name its message: add --request or --response, --api and --version",
            ));
        };
        let (header, body) = header_and_body(json);
        Wanted { spec: named(api, kind)?, version, body, header: Some(header), has_size: true }
    };
    check_version(wanted.spec, wanted.version)?;
    if let Some(text) = &args.header {
        wanted.header = Some(parse(text, "--header")?);
    }
    wanted.header = wanted.header.filter(|_| !args.body);
    if wanted.spec.kind == MessageKind::Header && wanted.header.is_some() {
        return Err(Failure::usage("a header has no frame of its own; add --body to encode one alone"));
    }
    Ok(Wanted { has_size: wanted.has_size && !args.no_size, ..wanted })
}

/// Splits a frame. Any other value is a body: no field of a message has a name in lower case.
fn header_and_body(json: Json) -> (Json, Json) {
    match json {
        Json::Object(mut frame) if frame.keys().all(|key| key == "header" || key == "body") => {
            let mut part = |key| frame.remove(key).unwrap_or_else(|| json!({}));
            (part("header"), part("body"))
        }
        body => (json!({}), body),
    }
}

fn encoded(Wanted { spec, version, mut body, header, has_size }: Wanted) -> Result<Vec<u8>, Failure> {
    let protocol = definitions::bundled();
    let layout = protocol.layout(&spec.name, version)?;
    let json = decoded::close(&mut body).and_then(|()| records::packed(spec, body).map_err(anyhow::Error::msg));
    let body = value(&layout, &json.map_err(|error| Failure { exit: Exit::Failed, error })?)?;
    let Some(mut json) = header else { return encode(&layout, &body).map_err(rejected) };
    let frame = protocol.frame_layout(spec, version)?;
    let in_header = |error: EncodeError| {
        let path = if error.path.is_empty() { "header".to_owned() } else { format!("header.{}", error.path) };
        rejected(EncodeError { path, ..error })
    };
    if let (MessageKind::Request, Some(header)) = (spec.kind, json.as_object_mut()) {
        header.entry("RequestApiKey").or_insert(spec.api_key.map(|key| key.0).into());
        header.entry("RequestApiVersion").or_insert(version.0.into());
    }
    let header = Value::from_json(&frame.header, &json, AbsentFields::Keep).map_err(in_header)?;
    // Encode the header separately first, so that its errors get a `header.` path.
    encode(&frame.header, &header).map_err(in_header)?;
    let mut bytes = encode_frame(&frame, &header, &body).map_err(rejected)?;
    if !has_size {
        bytes.drain(..4);
    }
    Ok(bytes)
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
