//! Prints one decoded message as text, as JSON or as one line.

use super::Format;
use super::guess::Guess;
use super::reading::Reading;
use crate::cmd::layout::{check_version, unknown_api};
use base::output;
use chrono::{DateTime, SecondsFormat, Utc};
use codec::{DecodeErrorKind, MessageKind, Protocol, View};
use records::ReadError;
use serde_json::{Value as Json, json};
use show::Message;
use show::text::counted;
use std::fmt::Write as _;
use std::io;
use std::net::SocketAddr;

/// What standard output can show.
#[derive(Clone, Copy)]
pub(super) struct Screen {
    width: usize,
    pub has_colours: bool,
}

impl Screen {
    pub fn current() -> Screen {
        Screen { width: output::width(), has_colours: output::has_colours() }
    }

    pub fn bold(self) -> anstyle::Style {
        if self.has_colours { anstyle::Style::new().bold() } else { anstyle::Style::new() }
    }
}

pub(super) struct Output<'b> {
    pub guess: &'b Guess,
    pub message: Message<'b>,
    pub undefined: Option<Undefined>,
    /// The offset of the records that cannot be read, and why.
    pub records: Option<(usize, ReadError)>,
    pub place: Option<Place>,
    /// Whether asterisks replace some of its bytes.
    pub is_redacted: bool,
}

/// An unknown API key or version.
pub(super) struct Undefined {
    /// The field of a request's header that has the unknown value.
    field: &'static str,
    /// The error kind in JSON output.
    kind: &'static str,
    pub text: String,
}

impl Undefined {
    pub fn of(protocol: &Protocol, reading: &Reading) -> Option<Undefined> {
        let (key, _) = reading.numbers().filter(|_| matches!(reading, Reading::Unknown(_)))?;
        let (field, kind, failure) = match reading.definition() {
            Some((spec, version)) => ("RequestApiVersion", "unknown-version", check_version(&spec, version).err()?),
            None => ("RequestApiKey", "unknown-api", unknown_api(protocol, &key.to_string())),
        };
        Some(Undefined { field, kind, text: failure.error.to_string() })
    }
}

/// The location of a message in a capture.
pub(super) struct Place {
    pub packet: usize,
    pub time: Option<DateTime<Utc>>,
    pub from: SocketAddr,
    pub to: SocketAddr,
}

impl Place {
    fn time(&self) -> Option<String> {
        self.time.map(|time| time.to_rfc3339_opts(SecondsFormat::Micros, true))
    }
}

impl Output<'_> {
    pub fn print(
        &self,
        format: Format,
        screen: Screen,
        protocol: &Protocol,
        out: &mut dyn io::Write,
    ) -> io::Result<()> {
        match format {
            Format::Text => self.text(screen, protocol, out),
            Format::List => {
                let mistakes = self.message.mistakes().iter().map(|made| format!("; {}", made.mistake.words()[2]));
                writeln!(out, "{}{}{}", self.headline(), String::from_iter(mistakes), self.error_codes())
            }
            Format::Json => self.json(out),
        }
    }

    fn text(&self, screen: Screen, protocol: &Protocol, out: &mut dyn io::Write) -> io::Result<()> {
        let message = &self.message;
        let bold = screen.bold();
        writeln!(out, "{bold}{}{bold:#}", self.headline())?;
        if let (Some((spec, asked)), Some(body)) = (&self.guess.reading.definition(), message.body())
            && body.layout().version() != *asked
        {
            writeln!(out, "Error 35: the response is in v0 form, not {} v{asked} (KIP-511).", spec.name)?;
        }
        writeln!(out)?;
        show::byte_rows(message, out)?;
        writeln!(out, "{}", show::legend(message))?;
        show::object_tree(message, Some(protocol), screen.width, out)?;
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
        let faults = message
            .mistakes()
            .iter()
            .map(ToString::to_string)
            .chain(message.errors().into_iter().map(|error| error.to_string()));
        let of_records = self.records.as_ref().map(|(offset, error)| {
            let what = if matches!(error, ReadError::Malformed(_)) { "invalid" } else { "not read" };
            format!("{what}: records at {offset:#x}: {error}")
        });
        for (index, line) in faults.map(|fault| format!("invalid: {fault}")).chain(of_records).enumerate() {
            writeln!(out, "{}{line}", if index == 0 { "\n" } else { "" })?;
        }
        Ok(())
    }

    fn headline(&self) -> String {
        let (message, reading) = (&self.message, &self.guess.reading);
        let verdict = match (&self.records, &self.undefined) {
            _ if !message.errors().is_empty() || !message.mistakes().is_empty() => "invalid",
            (Some((_, ReadError::Malformed(_))), _) => "invalid records",
            (Some(_), _) => "its records exceed a limit",
            (_, Some(_)) => "unknown API or version",
            _ if message.is_valid() => "valid",
            _ => "acceptable, not valid",
        };
        let mut what = match (message.body(), reading.definition()) {
            (Some(body), _) => body.layout().to_string(),
            (None, Some((spec, version))) => format!("{} v{version}", spec.name),
            _ if reading.kind() == Some(MessageKind::Response) => "response".to_owned(),
            _ => "request".to_owned(),
        };
        // Otherwise only the start of the header is decoded.
        if let Some(header) = message.header().filter(|_| matches!(reading, Reading::Message(..))) {
            let _ = write!(what, ", header v{}", header.layout().version());
        }
        let guessed = if self.guess.guessed.is_empty() { "" } else { ", guessed" };
        let length = self.message.bytes().len();
        let place =
            self.place.as_ref().map(|place| format!("packet {}, {} to {}: ", place.packet, place.from, place.to));
        let place = place.unwrap_or_default();
        let time = self.place.as_ref().and_then(Place::time).map(|time| format!(", at {time}")).unwrap_or_default();
        format!("{place}{what}, {}{time}{guessed}: {verdict}", counted(length, "byte"))
    }

    /// The end of a line in a list, which names the errors that the message reports.
    fn error_codes(&self) -> String {
        const SHOWN: usize = 5;
        let codes = self.message.error_codes();
        let name = |code: &i64| show::error_name(*code).map_or_else(|| format!("error {code}"), str::to_owned);
        let mut names = Vec::from_iter(codes.iter().take(SHOWN).map(name));
        names.extend((codes.len() > SHOWN).then(|| format!("{} more", codes.len() - SHOWN)));
        if names.is_empty() { String::new() } else { format!("; reports {}", names.join(", ")) }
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
        let error = |path: &str, offset: usize, kind: &str, text: String| json!({ "path": path, "offset": offset, "kind": kind, "text": text });
        let mistakes = Vec::from_iter(message.mistakes().iter().map(|made| {
            let [kind, path, _] = made.mistake.words();
            error(path, made.span.start, kind, made.to_string())
        }));
        let error = match (mistakes.first(), errors.first(), &self.undefined, &self.records) {
            (Some(mistake), ..) => mistake.clone(),
            (_, Some(first), ..) => error(&first.path, first.offset, kind_name(first.kind), first.to_string()),
            (_, _, Some(Undefined { field, kind, text }), _) => {
                let offset = message.header().and_then(|header| header.get(field)).map_or(0, |node| node.node().start);
                error(&format!("header.{field}"), offset as usize, kind, text.clone())
            }
            (.., Some((offset, why))) => {
                let kind = if matches!(why, ReadError::Malformed(_)) { "records-malformed" } else { "records-limit" };
                error("", *offset, kind, format!("records at {offset:#x}: {why}"))
            }
            _ => Json::Null,
        };
        let (name, version) = match (message.body(), self.guess.reading.definition()) {
            (Some(body), _) => (json!(&*body.layout().spec().name), json!(body.layout().version().0)),
            (None, Some((spec, version))) => (json!(&*spec.name), json!(version.0)),
            (None, None) => (Json::Null, Json::Null),
        };
        write!(out, "{{")?;
        if let Some(place @ Place { packet, from, to, .. }) = &self.place {
            write!(out, r#""packet":{packet},"from":"{from}","to":"{to}","time":{},"#, json!(place.time()))?;
        }
        let whole = |view: Option<View<'_>>, out: &mut dyn io::Write| match view {
            Some(view) if !view.root().node().is_open() => message.write_opened(view, out),
            _ => write!(out, "null"),
        };
        write!(out, r#""message":{name},"version":{version},"#)?;
        if !self.guess.guessed.is_empty() {
            write!(
                out,
                r#""guessed":{},"alternatives":{},"#,
                json!(self.guess.guessed),
                json!(self.guess.alternatives)
            )?;
        }
        write!(out, r#""header":"#)?;
        whole(message.header().filter(|_| mistakes.is_empty()), out)?;
        write!(out, r#","value":"#)?;
        whole(message.body().filter(|_| errors.is_empty()), out)?;
        if self.is_redacted {
            write!(out, r#","redacted":true"#)?;
        }
        if !mistakes.is_empty() {
            write!(out, r#","mistakes":{}"#, Json::from(mistakes))?;
        }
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
