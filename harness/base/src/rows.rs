//! `results.jsonl`: a run's results, one JSON object per line. Every report is a function of these rows and the cases.

mod aspect;
pub mod attempts;
mod basis;
mod blocked_by;
mod case_info;
mod cause;
mod check_id;
mod circumstances;
mod clue;
mod conformance;
mod kind;
mod loss;
mod origin;
mod rate;
mod reason;
mod recorded;
mod repeats;
mod results;
mod shared;
mod story;
mod symptom;
mod underlying;
mod unlike;

pub use self::aspect::CaseKind;
pub use self::aspect::{About, Aspect};
pub use self::attempts::with_retries;
pub use self::basis::Basis;
pub use self::case_info::{CaseInfo, Events};
pub use self::cause::{Cause, WrongField, field_name, segments, without_amounts};
pub use self::check_id::CheckId;
pub(crate) use self::circumstances::Circumstances;
pub use self::conformance::Conformance;
pub use self::kind::Kind;
pub use self::loss::is_data_field;
pub use self::origin::{Operator, Origin};
pub use self::rate::Rate;
pub use self::reason::Reason;
pub use self::repeats::{Named, Repeats};
pub use self::results::Results;
pub use self::story::{Operation, Period, Story, Timeline};
pub use self::symptom::{Contradiction, Race, Stall, Symptom, When};
pub(crate) use self::underlying::Underlying;
pub use self::unlike::{Offers, Unlike};
use crate::format::Format;
use crate::secrets::Secrets;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use show::text::visible_json;
use std::path::Path;
use std::time::Duration;

/// The peer name of our own codec.
pub const REFERENCE_CODEC: &str = "reference";

/// The default name of this program in the commands that reports show.
pub const PROGRAM: &str = "kafka-conform";

/// The `detail` for a codec's output that cannot be decoded. Our decoder's error may follow it.
pub const UNREADABLE: &str = "malformed output";

/// The start of the `detail` of a broker's check that did not run because the broker died.
pub const BROKER_GONE: &str = "the broker is gone";

/// The start of the `detail` of a client's check that did not run because the client fails the case that it varies.
pub const UNPASSED_BASE: &str = "the client does not pass ";

/// A part of a broker's `why` if the suite could not restore what its owner had set.
pub const NOT_RESTORED: &str = "not restored";

/// The name that results.jsonl uses, `unexpected-pass`.
pub fn word(value: impl Serialize) -> String {
    match serde_json::to_value(value) {
        Ok(serde_json::Value::String(word)) => word,
        _ => unreachable!("verdicts, classes, roles, levels and operations are unit variants"),
    }
}

/// One line of `results.jsonl`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "lowercase")]
#[allow(clippy::large_enum_variant, reason = "rows are made one at a time and outcomes are nearly all of them")]
pub enum Row {
    /// The first line: the run's metadata.
    Run(Run),
    /// One judged implementation.
    Peer(Peer),
    /// One case at one version against one peer.
    Outcome(Outcome),
}

impl Row {
    /// Serializes the row as a line of `results.jsonl`, with invisible characters escaped.
    pub fn to_line(&self) -> String {
        visible_json(&serde_json::to_string(self).expect("rows are plain data")) + "\n"
    }
}

/// What the rows of `stress` have in place of an API.
pub const LOAD_API: &str = "Stress";

/// The metadata of a run. It shows whether two files are comparable.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Run {
    /// The format of the file.
    #[serde(default)]
    pub format: Format,
    /// Version of this suite.
    pub suite: String,
    /// SHA-256 of all cases, definitions and editions, in hex. Results with different hashes are not comparable.
    pub cases_sha256: String,
    /// Seed of correlation ids, scratch names and generated requests.
    pub seed: u64,
    /// The weakest level at which a deviation is a `fail`.
    pub level: Level,
    /// The start time, such as `2026-01-31 23:59 UTC`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub started: Option<String>,
    /// The command line, quoted for a shell, without the absolute paths of the machine.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub command: Option<String>,
    /// True if the run was interrupted, so that some checks may be missing.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub partial: bool,
    /// True if `--fail-fast` made it partial.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub failed_fast: bool,
    /// The profiles that `certify` was asked for, such as `core@2027.3`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub profiles: Vec<String>,
    /// The peers whose results come from other people's bundles, such as `broker/acme@1.0`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub submitted: Vec<String>,
    /// If its edition is withdrawn: what its certificate says about each profile that it demanded. No row has that.
    #[serde(skip)]
    pub claimed: Vec<(String, Conformance)>,
}

impl Run {
    /// How it came to be partial, if it is. The words follow "the run".
    pub fn early_end(&self) -> Option<&'static str> {
        self.partial.then_some(if self.failed_fast { "ended at its first finding" } else { "was interrupted" })
    }

    /// The path by which this program was invoked, quoted for a shell. It is valid in the run's working directory. Any
    /// other program is replaced by [`PROGRAM`], because results may be untrusted and people paste these commands.
    pub fn program(&self) -> String {
        let called = self.command.as_ref().and_then(|command| shell_words::split(command).ok()?.into_iter().next());
        let called = called.filter(|program| Path::new(program).file_name().is_some_and(|name| name == PROGRAM));
        called.map_or_else(|| PROGRAM.to_owned(), |program| crate::shell::quote(&program))
    }
}

/// One judged implementation, `name@version`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Peer {
    /// `name@version`, `reference` for our own codec.
    pub peer: String,
    /// The role in which it was judged.
    pub role: Role,
    /// The language it is written in, lower case.
    pub language: String,
    /// Whether it ran.
    pub status: Status,
    /// Why it did not run and what to do, in one sentence. If it ran: why the suite gave up on it.
    pub why: Option<String>,
    /// True if the suite could not restore what the owner of the broker had set.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unrestored: bool,
    /// True if the adapter uses library internals that the library's users cannot call.
    #[serde(default)]
    pub internal: bool,
    /// True if `certify` judged it. The peer or its owner then chose the name, and only the owner can start it again.
    #[serde(default)]
    pub certified: bool,
    /// True if the suite found the process that `--start` had started.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub measured: bool,
    /// True if its manifest says that it is Apache Kafka's own broker. Such brokers decide which checks are void.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub apache: bool,
    /// True if the user selected it with `--peer` or `--require`. The run is then incomplete unless it ran.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub named: bool,
    /// True if `--require` names it without a glob. The run is then incomplete if it has an `adapter-gap`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub required: bool,
    /// The arguments of `certify`, quoted for a shell: options that affect verdicts, the broker's connection settings,
    /// or `--` and the adapter's command. Options that select cases or output paths are omitted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub options: Vec<String>,
    /// The course of its `stress` run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub timeline: Option<Timeline>,
    /// What a broker has said about itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub offers: Option<Offers>,
}

impl Peer {
    /// Its role and name, as [`Run::submitted`] has them.
    pub fn in_role(&self) -> String {
        format!("{}/{}", self.role.name(), self.peer)
    }

    /// Whether the suite knew its process, as it does for each broker that it starts.
    pub fn has_pid(&self) -> bool {
        !self.certified || self.measured || self.options.iter().any(|option| option.starts_with("--pid "))
    }

    /// A peer that ran, and of which nothing else is known.
    pub fn that_ran(peer: String, role: Role) -> Peer {
        Peer {
            peer,
            role,
            language: String::new(),
            status: Status::Ran,
            why: None,
            unrestored: false,
            internal: false,
            certified: false,
            measured: false,
            apache: false,
            named: false,
            required: false,
            options: Vec::new(),
            timeline: None,
            offers: None,
        }
    }
}

/// Whether a peer ran.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Status {
    /// It was judged.
    Ran,
    /// It was not judged. `Peer::why` has the reason.
    NotRun,
}

/// The role in which a peer is judged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    /// A library that turns bytes into values and back.
    Codec,
    /// A server on a port.
    Broker,
    /// A client library.
    Client,
    /// A program that uses a client.
    App,
}

impl Role {
    /// Its name in ids and options.
    pub fn name(self) -> &'static str {
        match self {
            Role::Codec => "codec",
            Role::Broker => "broker",
            Role::Client => "client",
            Role::App => "app",
        }
    }
}

/// How binding a case is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Level {
    /// A deviation can harm or mislead a correct peer.
    #[default]
    Must,
    /// The definition requires it, but a lenient reader does no harm.
    Should,
    /// The behaviour of the named Apache Kafka releases.
    Observed,
}

/// The operation requested of a peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Op {
    /// Bytes to value.
    Decode,
    /// Value to bytes.
    Encode,
    /// Bytes to bytes inside the library.
    Recode,
    /// A scripted conversation with a broker.
    Exchange,
    /// A scripted conversation with a client.
    Drive,
}

/// The judgement of one case at one version against one peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verdict {
    /// The peer behaves as required.
    Pass,
    /// The peer violates a `must`.
    Fail,
    /// The peer violates a `should`, or differs from the named Apache Kafka releases.
    Differs,
    /// The peer uses an allowed alternative, which `detail` describes.
    Variant,
    /// The peer declares that it does not support the feature.
    Unsupported,
    /// The check did not run. `detail` has the reason.
    NotRun,
    /// A `fail` that is a known deviation with a proof. The report still shows it in red.
    Known,
    /// A known deviation did not occur.
    UnexpectedPass,
    /// A fault showed in one attempt, and did not recur. `Outcome::first` holds its judgement.
    Flaky,
    /// The library supports the feature, but our adapter does not expose it. The library is not judged.
    AdapterGap,
    /// An error in the suite itself.
    HarnessError,
}

impl Verdict {
    /// Whether it raises no doubt about the peer.
    pub fn is_expected(self) -> bool {
        matches!(self, Verdict::Pass | Verdict::Variant | Verdict::Unsupported)
    }

    /// The verdict before known deviations were marked.
    pub fn without_known(self) -> Verdict {
        match self {
            Verdict::Known => Verdict::Fail,
            Verdict::UnexpectedPass => Verdict::Pass,
            verdict => verdict,
        }
    }
}

/// The kind of fault behind a `fail`, `differs` or `known`, worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Class {
    /// The process died.
    Crash,
    /// The peer did not answer within the timeout.
    Hang,
    /// The peer exceeded its memory cap.
    Memory,
    /// A panic or unchecked exception that the library's user must catch.
    Panic,
    /// The peer silently returned a value that does not match the bytes.
    WrongValue,
    /// The peer returned values that are not in the input.
    InventedValue,
    /// The peer wrote bytes that do not match the value.
    WrongBytes,
    /// An error reported as success.
    ErrorHidden,
    /// An expected response did not arrive.
    NoAnswer,
    /// The peer closed the connection instead of answering.
    Closed,
    /// The response is not the expected one.
    WrongAnswer,
    /// Part of the value was dropped.
    Lossy,
    /// The peer rejected input that it must accept.
    TooStrict,
    /// The peer accepted input that it must reject.
    TooLenient,
}

impl Class {
    /// The severity, from 1 (worst) to 4. It is defined only here.
    pub fn severity(self) -> u8 {
        match self {
            Class::Crash | Class::Hang | Class::Memory => 1,
            Class::Panic | Class::WrongValue | Class::InventedValue | Class::WrongBytes | Class::ErrorHidden => 2,
            Class::NoAnswer | Class::Closed | Class::WrongAnswer | Class::Lossy => 3,
            Class::TooStrict | Class::TooLenient => 4,
        }
    }
}

/// The location of a deviation in a message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct At {
    /// Field path, `Results[0].Configs[2].Value`.
    pub path: String,
    /// Offset into `sent` (or `want` when nothing was sent), in bytes.
    pub offset: Option<u64>,
    /// Length in bytes.
    pub length: Option<u64>,
}

/// One case at one version against one peer.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Outcome {
    /// `name@version`.
    pub peer: String,
    /// The peer's role.
    pub role: Role,
    /// The message the case is about; for an exchange the request under test.
    pub message: String,
    /// The API it belongs to, `DescribeConfigs`; a header's own name for headers.
    pub api: String,
    /// The API version.
    pub version: i16,
    /// Case id, `codec/describe-configs-response/v4/null-documentation`.
    pub case: String,
    /// Where the case comes from.
    #[serde(default, skip_serializing_if = "Origin::is_bundled")]
    pub origin: Origin,
    /// The requested operation.
    pub op: Op,
    /// How binding the case is.
    pub level: Level,
    /// The question that the case asks. A stored row may lack it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub aspect: Option<Aspect>,
    /// For robustness: the kind of input, an id of `vectors/robustness.toml`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub input: Option<String>,
    /// The request that the outcome is about: a broker's helping step that failed, or the one that a client sent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub about: Option<Box<About>>,
    /// The judgement.
    pub verdict: Verdict,
    /// The kind of fault, for `fail`, `differs` and `known`.
    pub class: Option<Class>,
    /// `Class::severity`.
    pub severity: Option<u8>,
    /// The location of the deviation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<At>,
    /// The bytes sent to the peer, in hex.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sent: Option<String>,
    /// The value that a codec was given to encode.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub given: Option<Json>,
    /// The expected result.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub want: Option<Json>,
    /// The actual result.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub got: Option<Json>,
    /// A one-sentence explanation. It contains no port, process id, path or time of day.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub detail: Option<String>,
    /// What `detail` says, if reports have to tell it from other details.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<Reason>,
    /// The matching known deviation, in one sentence. Each known deviation is one fault.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub known: Option<String>,
    /// The date on which the peer's owner declared the known deviation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub declared: Option<String>,
    /// Whether a broker's fault violates a `must` in any case, as a crash or a malformed response does.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub always_must: bool,
    /// Whether the check failed in the same way in the run of `--baseline`. It then does not fail this run.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub in_baseline: bool,
    /// The redacted conversation behind a broker's deviation.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub frames: Vec<Frame>,
    /// Where a broker's responses to the steps are unlike Apache Kafka's, whatever the verdict.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unlike_kafka: Vec<Unlike>,
    /// The operations that prove an anomaly of `stress`, or the fault of an application.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub story: Option<Box<Story>>,
    /// The judgement of a fault that did not recur.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first: Option<Box<First>>,
    /// For `not-run`: the error code with which the broker's environment blocked the request, such as 29 for a missing
    /// ACL.
    #[serde(flatten, with = "blocked_by")]
    pub blocked_by: Option<i16>,
    /// The end of the log of a broker that has died. It may have paths and secrets, so only the screen shows it.
    #[serde(skip)]
    pub log: Vec<String>,
    /// How long the peer took, in milliseconds: the only field in which two runs of one commit differ.
    pub elapsed_ms: u64,
}

/// Bytes that the suite sent to a peer, or received from it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Frame {
    /// The zero-based index of the connection.
    pub connection: u8,
    /// Whether the suite sent them.
    pub sent: bool,
    /// The bytes, including the size. Empty if no frame arrived, or if it is too large to keep.
    #[serde(with = "crate::as_hex")]
    pub bytes: Vec<u8>,
    /// The step, and the reason if there are no bytes.
    pub note: String,
}

/// The first judgement of a case whose retry had a different result.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct First {
    /// The judgement.
    pub verdict: Verdict,
    /// The kind of fault.
    pub class: Option<Class>,
    /// The actual result.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub got: Option<Json>,
    /// A one-sentence explanation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub detail: Option<String>,
}

/// The size limit for an expected or actual result, in bytes. It exceeds the longest correct result of any case.
pub const EVIDENCE_KEPT: usize = 192 << 10;
/// The size limit for a sentence or a path, in bytes. It also applies to evidence once a peer has used up its budget.
pub const SENTENCE_KEPT: usize = 4 << 10;

impl Outcome {
    /// Whether it fails the run.
    pub fn is_new_failure(&self) -> bool {
        matches!(self.verdict, Verdict::Fail | Verdict::UnexpectedPass) && !self.in_baseline
    }

    /// Whether its case is a whole session of a client, and not a single call.
    pub fn is_of_session(&self) -> bool {
        matches!(self.origin, Origin::Session { .. })
            || self.about.as_ref().is_some_and(|about| about.case_kind.is_some())
    }

    /// Whether the workload of `stress` gave it, and not a case with requests of its own.
    pub fn is_of_load(&self) -> bool {
        self.api == LOAD_API
    }

    /// Fails a check that the judge left without a verdict. The judge's reason becomes the message of the symptom.
    pub fn fail_because(&mut self, kind: Kind) {
        let (case_kind, reason) =
            (self.is_of_session().then_some(CaseKind::Session), self.detail.take().unwrap_or_default());
        self.detail = Some(format!("{} {reason}", kind.sentence()));
        let about = self.about.get_or_insert_with(|| Box::new(About::of_case(&self.api, self.version)));
        about.symptom = Some(Box::new(Symptom { message: Some(reason), ..kind.into() }));
        about.case_kind = case_kind;
        self.verdict = Verdict::Fail;
        self.class = Some(Class::TooStrict);
        self.severity = self.class.map(Class::severity);
    }

    /// Redacts secrets from the expected and actual results, the path and the details.
    pub fn without(mut self, secrets: &Secrets) -> Outcome {
        if let Some(symptom) = self.symptom_mut() {
            symptom.map_texts(|text| secrets.blanked_text(&text));
        }
        let [want, got] = [self.want, self.got].map(|json| json.map(|json| secrets.blanked_json(json)));
        let text = |text: String| secrets.blanked_text(&text);
        let at = self.at.map(|at| At { path: text(at.path), ..at });
        let first = self.first.map(|first| {
            let (got, detail) = (first.got.map(|json| secrets.blanked_json(json)), first.detail.map(text));
            Box::new(First { got, detail, ..*first })
        });
        let frames = self.frames.into_iter().filter(|_| !secrets.is_full());
        let frames = frames
            .map(|frame| Frame { bytes: secrets.blanked(frame.bytes), note: text(frame.note), ..frame })
            .collect();
        let log = self.log.into_iter().map(text).collect();
        self.story.iter_mut().for_each(|story| story.map_texts(text));
        Outcome { at, want, got, detail: self.detail.map(text), first, frames, log, ..self }
    }

    /// Limits each piece of evidence to `most` bytes, and also returns its estimated memory use. Longer evidence
    /// becomes a truncated string that ends with the original length. A peer may return megabytes for every case, and
    /// all outcomes of a run stay in memory.
    pub fn bounded(mut self, most: usize) -> (Outcome, usize) {
        if let Some(symptom) = self.symptom_mut() {
            symptom.map_texts(|text| kept(text, SENTENCE_KEPT));
        }
        let mut taken = 0;
        let mut evidence = |json: Json| {
            let (json, takes) = bounded(json, most);
            taken += takes;
            json
        };
        let [want, got] = [self.want, self.got].map(|json| json.map(&mut evidence));
        // `given` comes from the case, so a peer cannot inflate it. The row needs it to show the input.
        let given = self.given.map(|json| bounded(json, EVIDENCE_KEPT).0);
        let at = self.at.map(|at| At { path: kept(at.path, SENTENCE_KEPT), ..at });
        let detail = self.detail.map(|text| kept(text, SENTENCE_KEPT));
        let first = self.first.map(|first| {
            let (got, detail) = (first.got.map(&mut evidence), first.detail.map(|text| kept(text, SENTENCE_KEPT)));
            Box::new(First { got, detail, ..*first })
        });
        // The last frames show the deviation, so they get the space first. A byte takes two hex digits.
        let (mut frames, mut left) = (self.frames, most / 2);
        for frame in frames.iter_mut().rev() {
            if frame.bytes.len() > left {
                frame.note += &format!(": {} bytes are omitted", std::mem::take(&mut frame.bytes).len());
            }
            left -= frame.bytes.len();
            taken += frame.bytes.len();
        }
        // The start of a message alone would read as a malformed one.
        let sent = self.sent.filter(|hex| hex.len() <= 4 << 20);
        (Outcome { sent, at, given, want, got, detail, first, frames, ..self }, taken)
    }

    /// The sort key, which is unique within a run.
    pub fn key(&self) -> (Role, &str, &str, i16, Op) {
        self.key_for(&self.peer)
    }

    /// The key that it has as an outcome of `peer`.
    fn key_for<'a>(&'a self, peer: &'a str) -> (Role, &'a str, &'a str, i16, Op) {
        (self.role, peer, &self.case, self.version, self.op)
    }
}

/// Limits evidence to `most` bytes, and also returns its estimated memory use. A two-byte JSON value needs about a
/// hundred bytes when parsed, so even short evidence may have to become a string.
fn bounded(json: Json, most: usize) -> (Json, usize) {
    let text = match json {
        Json::String(text) => text,
        json => {
            let text = json.to_string();
            let takes = text.len() + 100 * cases::count_values(&text);
            if text.len() <= most && takes <= 4 * most {
                return (json, takes);
            }
            text
        }
    };
    let text = kept(text, most);
    let takes = text.len();
    (Json::String(text), takes)
}

/// Truncates `text` to `most` bytes. It copies the prefix, because shrinking a large block fragments the heap.
pub fn kept(text: String, most: usize) -> String {
    match text.len() {
        length if length > most => cut_short(&text[..text.floor_char_boundary(most)], length),
        _ => text,
    }
}

/// Marks `beginning` as truncated from a total length of `bytes`.
pub fn cut_short(beginning: &str, bytes: usize) -> String {
    format!("{beginning}... (cut, {bytes} bytes in all)")
}

/// The record of one check.
#[derive(Debug, Deserialize, Serialize)]
pub struct Done {
    /// The case's id.
    pub case: String,
    /// The requested operation.
    pub op: Op,
    /// A hash of the case's input. If the input changes, this record cannot be judged again.
    pub sends: String,
    /// How long it took.
    pub elapsed_ms: u64,
    /// Whether the peer was lost after this check.
    pub lost: bool,
    /// Whether other cases ran on the same broker meanwhile.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub in_parallel: bool,
    /// The input for the role's judge, or null if there was nothing to record.
    pub record: Json,
}

impl Done {
    /// Creates a record, with the secrets of our environment redacted.
    pub fn new(case: &str, op: Op, sends: String, elapsed: Duration, lost: bool, record: &impl Serialize) -> Done {
        let record = serde_json::to_value(record).expect("records are plain data");
        Done {
            case: case.to_owned(),
            op,
            sends,
            elapsed_ms: u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX),
            lost,
            in_parallel: false,
            record: Secrets::of_environment().blanked_json(record),
        }
    }
}

#[cfg(test)]
pub mod tests;
