//! `kafka-conform decode`: decodes bytes into fields and reports anomalies and errors.

use super::layout::{check_version, messages, unknown_api, version};
use super::{CommandResult, Exit, Failure};
use crate::capture::{self, Captured};
use crate::{files, output};
use codec::{ApiKey, ApiVersion, DecodeErrorKind, MessageKind, MessageSpec, Protocol, View, hex};
use serde_json::{Value as Json, json};
use show::pasted;
use show::text::counted;
use show::{Message, Parts};
use std::fmt::Write as _;
use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;

/// Decode a message and explain every byte
///
/// Prints the bytes, marked by kind, and an object tree with the type, value, position and meaning of each field. Bytes
/// that a decoder may either accept or reject are listed as anomalies. If the bytes are invalid, the tree ends where
/// decoding stopped.
#[derive(clap::Args)]
#[command(
    group = clap::ArgGroup::new("kind").args(["request", "response"]),
    after_help = "A request frame contains its own API key and version. An ApiVersions response with error 35 is \
decoded as v0, regardless of the requested version (KIP-511).

Bytes can be hex (with spaces, colons or 0x), an escaped string (\\x00), base64, a list as Go, Rust, Java, Python or Node prints it, \
or the output of xxd, hexdump -C, od -tx1 or Wireshark. A file can also hold raw bytes, or be a capture (.pcap, .pcapng, \
also gzipped). A capture needs no options: the request \
determines the version of its response. The last lines show how much data was skipped, and why.

Asterisks replace passwords, tokens and secret configs, unless you add --show-secrets. Records are not redacted.

The text of a huge message shows its start, its anomalies and its errors, unless you add --all. JSON is always complete.

JSON output: {message, version, header, value, nodes: [{path, type, offset, length}], anomalies: [{rule, what, path, \
offset, length}], error: null or {path, offset, kind, text}}. Offsets count from the first byte given. Paths of body \
fields are as in the definition (Results[0].Configs[2].Value), those of header fields start with \"header.\" \
(header.CorrelationId); the size of the frame is \"size\", the body itself \"\". A tag section is \"_tags\" and the \
count of an array \"length\", appended to the path of the struct or array. A capture produces one line for each \
message, starting with the keys packet, from and to.

Exit codes: 0 the bytes decode, even with anomalies; 1 they do not; 2 usage error, unknown API or version.

Examples:
  kafka-conform decode --request 000000100012000300000001ffff000278023100
  kafka-conform decode --response --api DescribeConfigs --version 4 @frame.bin
  kafka-conform decode --response --api 33 --version 2 --body --format json 0000000001 00
  kafka-conform decode --request - < frame.hex
  kafka-conform decode @trace.pcapng --format list
  kafka-conform decode @trace.pcapng --filter DescribeConfigs --filter 9092"
)]
pub struct Args {
    /// The bytes are a request
    #[arg(long)]
    request: bool,
    /// The bytes are a response
    #[arg(long)]
    response: bool,
    /// Name or key of the API
    #[arg(long)]
    api: Option<String>,
    /// Version of the API
    #[arg(long, value_parser = version, allow_hyphen_values = true)]
    version: Option<ApiVersion>,
    /// The bytes are only a body, without size and header
    #[arg(long)]
    body: bool,
    /// The bytes start with the header, without a size prefix
    #[arg(long)]
    no_size: bool,
    /// In a capture, show only this API (by name) or port; repeatable
    #[arg(long, value_name = "API|PORT")]
    filter: Vec<String>,
    /// Output format
    #[arg(long, value_enum, default_value_t = Format::Text)]
    format: Format,
    /// Print passwords, tokens and secret configs instead of asterisks
    #[arg(long)]
    show_secrets: bool,
    /// Print the whole text of a huge message, which may take gigabytes
    #[arg(long)]
    all: bool,
    /// The bytes as text; `-` reads them from standard input, `@FILE` from a file
    #[arg(required = true, value_name = "BYTES")]
    bytes: Vec<String>,
}

#[derive(Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum Format {
    /// Human-readable text
    Text,
    /// One line of JSON for each message
    Json,
    /// A one-line summary of each message
    List,
}

/// Runs the command.
pub fn run(args: Args) -> CommandResult {
    let protocol = definitions::bundled();
    let parts = Parts { size: !args.body && !args.no_size, header: !args.body };
    let mut bytes = input(&args.bytes.join(" "))?;
    if parts.size && capture::is_capture(&bytes) {
        return captured(&args, protocol, &bytes);
    }
    if !args.filter.is_empty() {
        return Err(Failure::usage("--filter works only on captures; give a .pcap or .pcapng file as @FILE"));
    }
    let wanted = target(&args, protocol)?;
    if let Some(payload) = capture::payload(&bytes).filter(|_| parts.size) {
        output::tell("The bytes are a whole network packet. Decoding only its TCP payload.");
        bytes = payload.to_vec();
    }
    let secrets = !args.show_secrets && show::redact_undecodable(protocol, parts, &mut bytes);
    let mut hidden = Hidden { secrets, lines: false };
    let (spec, message, unknown) = match wanted.or_frame(&bytes, parts, protocol) {
        Named::Message(spec, version) => {
            check_version(&spec, version)?;
            let message = read(protocol, &spec, version, parts, &bytes).map_err(Failure::usage)?;
            (Some((spec, version)), message, None)
        }
        Named::Unknown(unknown) => (None, Message::read_request_start(protocol, parts.size, &bytes)?, unknown),
    };
    let mut redacted = Vec::new();
    let output = Output { spec, message: hidden.apply(&args, message, &mut redacted), unknown, place: None };
    output::print_with(|out| output.print(args.format, protocol, out))?;
    hidden.tell();
    if let Some((spec, version)) = output.spec.as_ref().filter(|_| !output.message.errors().is_empty())
        && let Some(how) = show::otherwise(protocol, spec, *version, parts, &bytes)
    {
        output::tell(format_args!("the bytes are valid {how}"));
    }
    match (output.message.errors().is_empty(), output.unknown) {
        (false, _) => Ok(Exit::Failed),
        (true, Some(_)) if args.format == Format::Json => Ok(Exit::Usage),
        (true, Some(unknown)) => Err(unknown.failure),
        (true, None) => Ok(Exit::Expected),
    }
}

/// Decodes a message, unless that would need too much memory.
fn read<'b>(
    protocol: &Protocol,
    spec: &MessageSpec,
    version: ApiVersion,
    parts: Parts,
    bytes: &'b [u8],
) -> Result<Message<'b>, String> {
    match show::count_values(protocol, spec, version, parts, bytes) {
        count if count > show::MAX_VALUES => {
            Err(format!("the {} has {count} values; the limit is {}", spec.name, show::MAX_VALUES))
        }
        _ => Message::read(protocol, spec, version, parts, bytes).map_err(|error| error.to_string()),
    }
}

/// What the output leaves out.
#[derive(Default)]
struct Hidden {
    secrets: bool,
    lines: bool,
}

impl Hidden {
    /// Redacts and abridges a message, as far as the options ask for that.
    fn apply<'b>(&mut self, args: &Args, mut message: Message<'b>, redacted: &'b mut Vec<u8>) -> Message<'b> {
        if !args.show_secrets && args.format != Format::List && !message.secrets().is_empty() {
            self.secrets = true;
            message = message.redacted(redacted);
        }
        if !args.all && args.format == Format::Text {
            message = message.abridged();
            self.lines |= message.is_cut();
        }
        message
    }

    fn tell(&self) {
        if self.secrets {
            output::tell("Asterisks replace secrets. Add --show-secrets to print them.");
        }
        if self.lines {
            output::tell("Parts of a huge message are not shown. Add --all to print them.");
        }
    }
}

/// Prints the messages in a capture, followed by counts of the skipped data.
fn captured(args: &Args, protocol: &Protocol, file: &[u8]) -> CommandResult {
    if args.api.is_some() || args.version.is_some() {
        return Err(Failure::usage("a capture needs no --api or --version; choose messages with --filter"));
    }
    let (mut ports, mut names) = (Vec::new(), Vec::new());
    for filter in &args.filter {
        match filter.parse() {
            Ok(port) => ports.push(port),
            Err(_) => names.extend(messages(protocol, filter, None)?.iter().map(|spec| &spec.name)),
        }
    }
    let capture = capture::read(file, &ports, protocol).map_err(Failure::usage)?;
    let wanted = |message: &&Captured| {
        let kind = message.spec.kind;
        (names.is_empty() || names.contains(&&message.spec.name))
            && (!args.request || kind == MessageKind::Request)
            && (!args.response || kind == MessageKind::Response)
    };
    let (mut count, mut failed, mut hidden, mut redacted) = (0, false, Hidden::default(), Vec::new());
    let mut refused = None;
    output::print_with(|out| {
        for message in capture.messages.iter().filter(wanted) {
            let (spec, version) = (message.spec.clone(), message.version);
            let parts = Parts { size: true, header: true };
            let read = read(protocol, &spec, version, parts, capture.bytes(message));
            let place = Place { packet: message.packet, from: message.from, to: message.to };
            let read = match read {
                Ok(read) => hidden.apply(args, read, &mut redacted),
                Err(why) => {
                    refused = Some(format!("cannot decode packet {}: {why}", place.packet));
                    continue;
                }
            };
            failed |= !read.errors().is_empty();
            if count > 0 && args.format == Format::Text {
                writeln!(out)?;
            }
            count += 1;
            let output = Output { spec: Some((spec, version)), message: read, unknown: None, place: Some(place) };
            output.print(args.format, protocol, out)?;
        }
        Ok(())
    })?;
    for ((why, what), count) in &capture.left_out {
        output::tell(format_args!(
            "left out: {count} {}: {why}",
            if *count == 1 { &what[..what.len() - 1] } else { what }
        ));
    }
    hidden.tell();
    if let Some(why) = refused {
        return Err(Failure::usage(why));
    }
    match (count, failed) {
        (0, _) => Err(Failure::nothing_selected(
            "found no Kafka message; check --filter, and capture whole packets of a listener without TLS",
        )),
        (_, true) => Ok(Exit::Failed),
        (_, false) => Ok(Exit::Expected),
    }
}

/// The message as specified on the command line.
struct Target {
    kind: MessageKind,
    spec: Option<Arc<MessageSpec>>,
    version: Option<ApiVersion>,
}

/// The result of identifying the message.
enum Named {
    Message(Arc<MessageSpec>, ApiVersion),
    /// A request frame with an unknown API key or version, or too short to contain them.
    Unknown(Option<Unknown>),
}

/// An unknown API key or version in a request frame.
struct Unknown {
    /// The header field with the unknown value.
    field: &'static str,
    /// The error kind in JSON output.
    kind: &'static str,
    failure: Failure,
}

fn target(args: &Args, protocol: &Protocol) -> Result<Target, Failure> {
    if !args.request && !args.response {
        return Err(Failure::usage("the message type is missing: add --request or --response"));
    }
    let kind = if args.request { MessageKind::Request } else { MessageKind::Response };
    let spec = match &args.api {
        Some(api) => messages(protocol, api, Some(kind))?.first().map(|&spec| spec.clone()),
        None => None,
    };
    if spec.as_ref().is_some_and(|spec| spec.kind == MessageKind::Header) && !args.body {
        return Err(Failure::usage("a header has no frame of its own; add --body to decode one alone"));
    }
    let what = if args.body { "a body" } else { "a response" };
    if (args.response || args.body) && (spec.is_none() || args.version.is_none()) {
        let missing = match (&spec, args.version) {
            (None, None) => "--api and --version",
            (None, _) => "--api",
            _ => "--version",
        };
        return Err(Failure::usage(format!("{what} does not contain its API and version: add {missing}")));
    }
    Ok(Target { kind, spec, version: args.version })
}

impl Target {
    /// Reads the API and version from the request frame, unless the command line specifies them.
    fn or_frame(self, bytes: &[u8], parts: Parts, protocol: &Protocol) -> Named {
        let start = if parts.size { 4 } else { 0 };
        let number = |at: usize| bytes.get(at..at + 2).and_then(|two| two.try_into().ok()).map(i16::from_be_bytes);
        let key = number(start).map(ApiKey);
        let version = self.version.or_else(|| number(start + 2).map(ApiVersion));
        let spec = self.spec.or_else(|| protocol.api_by_key(key?, self.kind).cloned());
        match (spec, version) {
            (Some(spec), Some(version)) if self.version.is_some() || spec.valid_versions.contains(version) => {
                Named::Message(spec, version)
            }
            (Some(spec), Some(version)) => Named::Unknown(check_version(&spec, version).err().map(|failure| Unknown {
                field: "RequestApiVersion",
                kind: "unknown-version",
                failure,
            })),
            (None, Some(_)) => Named::Unknown(key.map(|key| Unknown {
                field: "RequestApiKey",
                kind: "unknown-api",
                failure: unknown_api(protocol, &key.to_string()),
            })),
            (_, None) => Named::Unknown(None),
        }
    }
}

struct Output<'b> {
    spec: Option<(Arc<MessageSpec>, ApiVersion)>,
    message: Message<'b>,
    unknown: Option<Unknown>,
    place: Option<Place>,
}

/// The location of a message in a capture.
struct Place {
    packet: usize,
    from: SocketAddr,
    to: SocketAddr,
}

impl Output<'_> {
    fn print(&self, format: Format, protocol: &Protocol, out: &mut dyn io::Write) -> io::Result<()> {
        match format {
            Format::Text => self.text(protocol, out),
            Format::List => writeln!(out, "{}", self.headline()),
            Format::Json => self.json(out),
        }
    }

    fn text(&self, protocol: &Protocol, out: &mut dyn io::Write) -> io::Result<()> {
        let message = &self.message;
        let bold = anstyle::Style::new().bold();
        writeln!(out, "{bold}{}{bold:#}", self.headline())?;
        if let (Some((spec, asked)), Some(body)) = (&self.spec, message.body())
            && body.layout().version() != *asked
        {
            writeln!(out, "Error 35: the response is in v0 form, not {} v{asked} (KIP-511).", spec.name)?;
        }
        writeln!(out)?;
        show::byte_rows(message, out)?;
        writeln!(out, "{}", show::legend(message))?;
        show::object_tree(message, Some(protocol), output::width(), out)?;
        let remarks = message.remarks();
        if !remarks.is_empty() {
            writeln!(out, "\nanomalies")?;
        }
        for remark in &remarks {
            let anomaly = &remark.anomaly;
            let at = if remark.path.is_empty() { String::new() } else { format!("{} ", remark.path) };
            let rule = anomaly.kind.rule();
            writeln!(out, "  {at}at {:#x}: {} (rule {rule})", anomaly.start, anomaly.kind)?;
        }
        let more = message.anomaly_count() - remarks.len();
        if more > 0 {
            writeln!(out, "  and {more} more")?;
        }
        for (index, error) in message.errors().iter().enumerate() {
            let gap = if index == 0 { "\n" } else { "" };
            writeln!(out, "{gap}invalid: {error}")?;
        }
        if let Some(DecodeErrorKind::FrameLength { .. }) = message.errors().first().map(|error| error.kind) {
            writeln!(out, "If the bytes have no size prefix, add --no-size.")?;
        }
        Ok(())
    }

    fn headline(&self) -> String {
        let verdict = match (self.message.errors().is_empty(), self.message.is_valid(), &self.unknown) {
            (false, ..) => "invalid".to_owned(),
            (_, _, Some(_)) => "unknown API or version".to_owned(),
            (_, false, _) => "acceptable, not valid".to_owned(),
            (_, true, _) => "valid".to_owned(),
        };
        let mut what = match (self.message.body(), &self.spec) {
            (Some(body), _) => body.layout().to_string(),
            (None, Some((spec, version))) => format!("{} v{version}", spec.name),
            (None, None) => "request".to_owned(),
        };
        if let Some(header) = self.message.header() {
            let _ = write!(what, ", header v{}", header.layout().version());
        }
        let length = self.message.bytes().len();
        let place =
            self.place.as_ref().map(|place| format!("packet {}, {} to {}: ", place.packet, place.from, place.to));
        let place = place.unwrap_or_default();
        format!("{place}{what}, {}: {verdict}", counted(length, "byte"))
    }

    fn json(&self, out: &mut dyn io::Write) -> io::Result<()> {
        let message = &self.message;
        let errors = message.errors();
        let anomalies: Vec<Json> = message
            .remarks()
            .iter()
            .map(|remark| {
                let anomaly = &remark.anomaly;
                json!({
                    "rule": anomaly.kind.rule(), "what": anomaly.kind.to_string(), "path": remark.path,
                    "offset": anomaly.start, "length": anomaly.end - anomaly.start,
                })
            })
            .collect();
        let error = match (errors.first(), &self.unknown) {
            (Some(error), _) => json!({
                "path": error.path, "offset": error.offset, "kind": kind_name(error.kind), "text": error.to_string(),
            }),
            (None, Some(Unknown { field, kind, failure })) => {
                let offset = message.header().and_then(|header| header.get(field)).map_or(0, |node| node.node().start);
                let text = failure.error.to_string();
                json!({ "path": format!("header.{field}"), "offset": offset, "kind": kind, "text": text })
            }
            (None, None) => Json::Null,
        };
        let (name, version) = match (message.body(), &self.spec) {
            (Some(body), _) => (json!(&*body.layout().spec().name), json!(body.layout().version().0)),
            (None, Some((spec, version))) => (json!(&*spec.name), json!(version.0)),
            (None, None) => (Json::Null, Json::Null),
        };
        write!(out, "{{")?;
        if let Some(Place { packet, from, to }) = &self.place {
            write!(out, r#""packet":{packet},"from":"{from}","to":"{to}","#)?;
        }
        let whole = |view: Option<View<'_>>, out: &mut dyn io::Write| match view {
            Some(view) if !view.root().node().is_open() => show::write_value(view, out),
            _ => write!(out, "null"),
        };
        write!(out, r#""message":{name},"version":{version},"header":"#)?;
        whole(message.header(), out)?;
        write!(out, r#","value":"#)?;
        whole(message.body().filter(|_| errors.is_empty()), out)?;
        write!(out, r#","nodes":"#)?;
        show::write_nodes(message, out)?;
        writeln!(out, r#","anomalies":{},"error":{error}}}"#, Json::from(anomalies))
    }
}

/// Returns the machine-readable name of an error kind.
fn kind_name(kind: DecodeErrorKind) -> &'static str {
    match kind {
        DecodeErrorKind::Truncated { .. } => "truncated",
        DecodeErrorKind::VarintTruncated => "varint-truncated",
        DecodeErrorKind::VarintTooLong => "varint-too-long",
        DecodeErrorKind::LengthExceedsInput { .. } => "length-exceeds-input",
        DecodeErrorKind::CountExceedsInput { .. } => "count-exceeds-input",
        DecodeErrorKind::NegativeLength(_) => "negative-length",
        DecodeErrorKind::NullNotAllowed => "null-not-allowed",
        DecodeErrorKind::TagSectionMissing => "tag-section-missing",
        DecodeErrorKind::TagExceedsInput { .. } => "tag-exceeds-input",
        DecodeErrorKind::FrameSize { .. } => "frame-size",
        DecodeErrorKind::FrameLength { .. } => "frame-length",
        DecodeErrorKind::InputTooLarge => "input-too-large",
    }
}

/// Reads the bytes that the BYTES argument specifies.
pub(super) fn input(text: &str) -> Result<Vec<u8>, Failure> {
    const HELP: &str = "give hex digits, - for standard input, or @FILE for a file; --help lists other formats";
    let (bytes, place) = match text.strip_prefix('@') {
        Some(path) => (pasted::read(unzipped(read_file(path)?)?), format!("{path}: ")),
        None if text == "-" => (pasted::read(unzipped(read_stdin()?)?), "standard input: ".to_owned()),
        None => (pasted::parse(text), String::new()),
    };
    let help = if Path::new(text).is_file() { format!("did you mean @{text}?") } else { HELP.to_owned() };
    bytes.map_err(|error| Failure::usage(format!("{place}{error}; {help}")))
}

/// Decompresses the content of a file, if it is gzip.
fn unzipped(content: Vec<u8>) -> Result<Vec<u8>, Failure> {
    if !content.starts_with(&[0x1f, 0x8b, 8]) {
        return Ok(content);
    }
    files::read_all(flate2::read::MultiGzDecoder::new(&content[..]), files::MESSAGE_LIMIT)
        .map_err(|error| Failure::usage(format!("cannot decompress the input: {error}")))
}

/// Reads a file named on the command line.
pub(super) fn read_file(path: &str) -> Result<Vec<u8>, Failure> {
    files::read(Path::new(path), files::MESSAGE_LIMIT)
        .map_err(|error| Failure::usage(format!("cannot read {path}: {error}")))
}

/// Reads all of standard input.
pub(super) fn read_stdin() -> Result<Vec<u8>, Failure> {
    files::read_all(io::stdin().lock(), files::MESSAGE_LIMIT)
        .map_err(|error| Failure::usage(format!("cannot read standard input: {error}")))
}

/// Formats bytes as a line of hex.
pub(super) fn hex_line(bytes: &[u8]) -> String {
    format!("{}\n", hex(bytes))
}
