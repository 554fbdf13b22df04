//! `kafka-conform decode`: decodes bytes into fields and reports anomalies and errors.

mod alone;
mod batches;
mod choices;
mod evidence;
mod exchange;
mod guess;
mod input;
mod other_files;
mod print;
mod printer;
mod reading;
mod segment;
mod trace;
mod traffic;

use super::layout::{check_version, messages, version};
use super::{CommandResult, Failure};
use base::{capture, files, output};
use choices::Choices;
use codec::{ApiVersion, MessageKind, MessageSpec, Protocol, hex};
use guess::Guess;
use input::{Content, Expected};
use printer::Printer;
use reading::{Reading, key_and_version};
use show::Parts;
use std::io;
use std::path::Path;
use std::sync::Arc;
use trace::Piece;

/// Decode a message and explain every byte
///
/// Prints the bytes, marked by kind, and an object tree with the type, value, position and meaning of each field. Bytes
/// that a decoder may either accept or reject are listed as anomalies. If the bytes are invalid, the tree ends where
/// decoding stopped.
#[derive(clap::Args)]
#[command(
    group = clap::ArgGroup::new("kind").args(["request", "response"]),
    after_help = "Without options, decode shows the most plausible reading, even of a damaged message. If that is a guess, its first \
line says \"guessed\". Standard error says which versions fit and what else could, or that the bytes are TLS or HTTP. A request frame \
contains its own API key and version, and a response goes with the open request that it fits. An ApiVersions response with error 35 is \
decoded as v0, regardless of the requested version (KIP-511).

If one of the usual mistakes in a size or a header explains the bytes, decode names it, and reads the body as it was meant.

Bytes can be hex (with spaces, colons or 0x), an escaped string (\\x00), base64, a list as Go, Rust, Java, Python, Node or Erlang prints it, \
or a dump such as that of xxd, hexdump -C, tcpdump -x or Wireshark. They may be several frames in a row, or stand in a log, in source \
code, beside words, or in the output of strace or tshark -T json. A file can also hold raw bytes, and may be gzipped or in UTF-16 with a byte order mark.

These need no options: a capture (.pcap, .pcapng), a stream that Wireshark followed, and a broker's log segment (.log). \
The request determines the version of its response. The last lines show how much data was skipped, and why. A capture is read \
in windows of 2 MiB, so a message that spans several may be printed after later ones, and a TCP segment that is more than one window \
late counts as missing. Beyond 40,000 open connections, decode stops following the older half.

Asterisks replace passwords, tokens and secret configs, unless you add --show-secrets. A config is secret if it is marked as \
sensitive, has the type of a password, is named like one, or has a login in its value. In a damaged or guessed message, they replace \
everything from the first sign of a secret on. Records are not redacted.

Beyond 100,000 lines, or 2 MiB of hex dump or of one record, the text of a message shows only anomalies and errors, unless you add \
--all. JSON is always complete. Input other than a capture or a log may have 256 MiB, and need 10,000 guesses. A message may have 16,777,216 values. Records are \
not read if those of a message or of a batch exceed 32 MiB when decompressed, or 200,000 records and headers.

JSON output: {message, version, header, value, nodes: [{path, type, offset, length}], anomalies: [{rule, what, path, \
offset, length}], error: null or {path, offset, kind, text}}. Offsets count from the first byte given. Paths of body \
fields are as in the definition (Results[0].Configs[2].Value), those of header fields start with \"header.\" \
(header.CorrelationId); the size of the frame is \"size\", the body itself \"\". A tag section is \"_tags\" and the \
count of an array \"length\", appended to the path of the struct or array. A section with tags has \"_tags.count\", and \"_tags[9]\" \
with \".tag\", \".size\" and, for an unknown tag, \".payload\". A length prefix is part of its field. If decoding stops early, header or \
value is null, and nodes lists what was read. A message with secrets has \"redacted\":true. A capture produces one line for each \
message, starting with the keys packet, from, to and time (UTC). A log produces one for each batch: {position, length, batches, error}. \
Beside its hex, a field of bytes may have the key batches (or error), subscription, assignment or offsets. `encode` takes these lines.

A guess has the key guessed, which lists what the input does not state: message, version, framing (which parts it has), header (which \
mistakes it has) or bytes (which parts of the text it is). Its key alternatives lists the options for other readings. A message with \
mistakes in its header has the key mistakes, in the form of errors, and its header is null. If data was skipped, the last line is \
{left_out: [{count, unit, why}]}.

Kinds of errors: truncated, varint-truncated, varint-too-long, length-exceeds-input, count-exceeds-input, negative-length, \
null-not-allowed, tag-section-missing, tag-exceeds-input, frame-size, frame-length, input-too-large, unknown-api, unknown-version, \
records-malformed, records-limit.

Kinds of mistakes: size-counts-itself, size-omits-header, size-zero, size-little-endian, size-twice, key-version-swapped, \
key-version-int32, little-endian, key-in-response, correlation-id-first, correlation-id-missing, correlation-id-int16, \
correlation-id-int64, client-id-missing, client-id-compact, client-id-plus-one, client-id-int32, tags-missing, tags-surplus, \
tags-plus-one, tags-int32.

With --consumer-offsets, a record is {Offset, Timestamp, Type, Name, Key, Version, Value}. In a tombstone, Version and Value are \
null. A key or value of an unknown type or version is {hex}. So is an invalid one, for which Error says why, and a log exits with 1. \
The markers of transactions are not opened.

Exit codes: 0 all bytes decode, even with anomalies; 1 a message or its records do not, or bytes are left over after its last field; \
2 usage error, no plausible reading, unknown API or version, skipped data, or a limit is exceeded; 4 a capture or a filter yields no message.

Examples:
  kafka-conform decode 000000100012000300000001ffff000278023100
  kafka-conform decode --response --api DescribeConfigs --version 4 @frame.bin
  kafka-conform decode --response --api 33 --version 2 --body --format json 0000000001 00
  kafka-conform decode --request - < frame.hex
  kafka-conform decode @trace.pcapng --format list
  kafka-conform decode @trace.pcapng --filter DescribeConfigs --filter 9092
  kafka-conform decode @00000000000000000000.log
  kafka-conform decode @__consumer_offsets-7/00000000000000000000.log --consumer-offsets
  kafka-conform decode --as subscription 0000 00000001 000174 ffffffff"
)]
pub struct Args {
    /// The bytes are a request
    #[arg(long)]
    request: bool,
    /// The bytes are a response
    #[arg(long)]
    response: bool,
    /// Name or key of the API, or the name of one of its messages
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
    /// The bytes are no message, but this
    #[arg(long = "as", value_name = "WHAT", conflicts_with_all = ["kind", "api", "version", "body", "no_size", "filter"])]
    what: Option<As>,
    /// The key of the record, for --as offsets-value
    #[arg(long, value_name = "BYTES", requires = "what")]
    key: Option<String>,
    /// Open all records as those of the topic __consumer_offsets
    #[arg(long)]
    consumer_offsets: bool,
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
    /// A one-line summary of each message, with the errors that it reports
    List,
}

#[derive(Clone, Copy, clap::ValueEnum)]
enum As {
    /// A consumer's subscription, as in JoinGroup
    Subscription,
    /// A consumer's assignment, as in SyncGroup
    Assignment,
    /// Record batches or old message sets, if they are not recognized
    Batches,
    /// The key of a record in __consumer_offsets
    OffsetsKey,
    /// The value of a record in __consumer_offsets; needs --key
    OffsetsValue,
}

impl Args {
    fn parts(&self) -> Parts {
        Parts { size: !self.body && !self.no_size, header: !self.body }
    }

    /// Whether any option says what the bytes are.
    fn has_hints(&self) -> bool {
        self.request || self.response || self.api.is_some() || !self.parts().size
    }
}

/// Runs the command.
pub fn run(args: Args) -> CommandResult {
    if let Some(what) = args.what {
        return alone::print(&args, what);
    }
    let may_be_segment = !args.has_hints() && args.filter.is_empty();
    let expected = Expected { traffic: args.parts().size, pieces: true, segment: may_be_segment };
    let mut printer = Printer::new(&args, definitions::bundled())?;
    match input::open(&args.bytes.join(" "), expected)? {
        Content::Segment(file) => return segment::print(file, &args, false),
        Content::Capture(file) => traffic::capture(&mut printer, file)?,
        Content::Conversation(parts) => traffic::conversation(&mut printer, &parts)?,
        Content::Trace(mut found) => {
            if found.unreadable > 0 {
                printer.leave_out("its bytes are mistyped or shortened".to_owned(), "literals", found.unreadable);
            }
            match found.pieces.len() {
                1 => of_piece(&mut printer, found.pieces.remove(0))?,
                _ => traffic::trace(&mut printer, found.pieces)?,
            }
        }
        Content::Bytes(bytes) => of_piece(&mut printer, Piece::of(bytes))?,
    }
    printer.end()
}

/// Prints bytes that are one message, or several frames in a row.
fn of_piece(printer: &mut Printer, piece: Piece) -> Result<(), Failure> {
    let (args, protocol, bytes) = (printer.args, printer.protocol, &piece.bytes[..]);
    if piece.is_shortened {
        output::tell(traffic::SHORTENED);
    }
    if args.parts().size && traffic::in_a_row(printer, bytes)? {
        return Ok(());
    }
    if !args.filter.is_empty() {
        return Err(Failure::usage("--filter works only on captures; give a .pcap or .pcapng file as @FILE"));
    }
    let guess = match target(args, protocol) {
        Ok(_) if args.parts().size && capture::payload(bytes).is_some() => Guess::certain(Reading::Packet, false),
        Ok(wanted) => {
            guess::given(&Choices::of(args, protocol)?, wanted.reading(bytes, args.parts(), protocol)?, bytes)
        }
        Err(unclear) => guess::best(&Choices::of(args, protocol)?, bytes)
            .ok_or_else(|| if args.has_hints() { unclear } else { Failure::usage(guess::nothing_fits(bytes)) })?,
    };
    match guess.reading {
        Reading::Other(what) => Err(Failure::usage(what)),
        Reading::Packet => {
            output::tell("The bytes are a whole network packet. Decoding only its TCP payload.");
            of_piece(printer, Piece::whole(capture::payload(bytes).unwrap_or_default()))
        }
        _ => printer.pasted(guess::of_piece(guess, &piece), bytes),
    }
}

/// The message as specified on the command line.
struct Target {
    kind: MessageKind,
    spec: Option<Arc<MessageSpec>>,
    version: Option<ApiVersion>,
}

fn target(args: &Args, protocol: &Protocol) -> Result<Target, Failure> {
    let kind = match (args.request, args.response, args.api.as_deref().map(|name| super::message(protocol, name))) {
        (true, ..) => MessageKind::Request,
        (_, true, _) => MessageKind::Response,
        (.., Some(Ok(spec))) => spec.kind,
        _ => return Err(Failure::usage("the message type is missing: add --request or --response")),
    };
    let spec = match &args.api {
        Some(api) => messages(protocol, api, Some(kind))?.first().map(|&spec| spec.clone()),
        None => None,
    };
    if spec.as_ref().is_some_and(|spec| spec.kind == MessageKind::Header) && !args.body {
        return Err(Failure::usage("a header has no frame of its own; add --body to decode one alone"));
    }
    let what = if args.body { "a body" } else { "a response" };
    if (kind == MessageKind::Response || args.body) && (spec.is_none() || args.version.is_none()) {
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
    fn reading(&self, bytes: &[u8], parts: Parts, protocol: &Protocol) -> Result<Reading, Failure> {
        let stated = key_and_version(parts, bytes);
        let spec = self.spec.clone().or_else(|| protocol.api_by_key(stated?.0, self.kind).cloned());
        if let (Some(spec), Some(version)) = (&spec, self.version) {
            check_version(spec, version)?;
            return Ok(Reading::Message(spec.clone(), version, parts));
        }
        let stated = stated.map(|(key, version)| (spec.and_then(|spec| spec.api_key).unwrap_or(key), version));
        Ok(Reading::of(protocol, self.kind, stated, parts))
    }
}

/// Reads the bytes that the BYTES argument specifies.
pub(super) fn input(text: &str) -> Result<Vec<u8>, Failure> {
    match input::open(text, Expected { traffic: false, pieces: false, segment: false })? {
        Content::Bytes(bytes) => Ok(bytes),
        _ => unreachable!("only bytes are expected"),
    }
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
