//! Deliberately faulty codecs that test the suite itself. A simple codec uses the reference codec's layouts, and a
//! switch enables one fault. [`check`] verifies that a case written for that fault catches it.

mod batches;
mod faults;
mod plain;

pub use faults::{FAULTS, Switch};

use crate::catalogue::Catalogue;
use crate::codecs::Vector;
use crate::codecs::judge::{self, Observation};
use crate::codecs::reference;
use crate::record::Recorder;
use crate::session::{Plan, Session};
use base::pattern::Globs;
use base::peer::{Answer, LINE_LIMIT, Launch};
use base::rows::{Class, Level, Outcome, Role, Verdict};
use cases::{Part, kebab};
use codec::{AbsentFields, ApiVersion, Protocol};
use indicatif::ProgressDrawTarget;
use plain::Stop;
use serde_json::{Value as Json, json};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

/// A fault and how the suite must detect it.
#[derive(Clone, Copy, Debug)]
pub struct Fault {
    name: &'static str,
    /// A short description of the fault.
    pub what: &'static str,
    /// Public reports of such a fault.
    pub reports: &'static [&'static str],
    /// How the suite must detect it.
    pub due: Due,
    /// The switch that enables it. `None` for a correct peer.
    pub switch: Option<Switch>,
}

/// How a fault must be detected. A failure counts only if the case targets that fault.
#[derive(Clone, Copy, Debug)]
pub enum Due {
    /// A case of this rule whose id matches the glob must report a deviation of this class.
    Case {
        /// Id of the rule.
        rule: &'static str,
        /// Glob of case ids.
        cases: &'static str,
        /// The class.
        class: Class,
    },
    /// The suite must report a violation of the adapter protocol.
    Adapter,
}

impl Fault {
    /// No fault at all: the control.
    pub const CONTROL: Fault = Fault { name: "None", what: "no fault", reports: &[], due: Due::Adapter, switch: None };

    /// Returns the fault's name on the command line.
    pub fn name(&self) -> String {
        kebab(self.name)
    }

    /// Whether detecting the fault requires a separate process.
    fn needs_a_process(&self) -> bool {
        matches!(self.due, Due::Adapter | Due::Case { class: Class::Crash | Class::Hang, .. })
    }
}

/// A faulty peer's reaction to a request.
#[derive(Clone, Debug, PartialEq)]
pub enum Deed {
    /// Send this reply.
    Answer(Json),
    /// Exit with a failure status.
    Ends,
    /// Abort the process.
    Aborts,
    /// Never reply.
    Hangs,
    /// Repeat this unsolicited line forever.
    Floods(&'static str),
}

/// Returns how a peer with this fault reacts to a request. `number` counts requests after the handshake, from 1.
pub fn act(protocol: &Protocol, fault: Option<Switch>, request: Json, number: usize) -> Deed {
    // The probe is request 1, so request 3 is the second request of a case.
    let third = number == 3;
    match fault {
        Some(Switch::Echo) => return Deed::Answer(request),
        Some(Switch::Crasher) if third => return Deed::Ends,
        Some(Switch::Sleeper) if third => return Deed::Hangs,
        Some(Switch::Flooder) if third => return Deed::Floods(r#"{"id":0,"value":{}}"#),
        Some(Switch::BlankLines) if third => return Deed::Floods(""),
        Some(Switch::Liar) => return Deed::Answer(lie(protocol, &request)),
        _ => {}
    }
    let mut answer = match answer(protocol, fault, &request) {
        Ok(answer) => answer,
        Err(Stop::Rejected(why)) => json!({ "error": why }),
        Err(Stop::Panicked(what)) => json!({ "panic": what }),
        Err(Stop::Aborted) => return Deed::Aborts,
        Err(Stop::Hung) => return Deed::Hangs,
    };
    answer["id"] = request["id"].clone();
    match fault {
        Some(Switch::WrongIds) => answer["id"] = (request["id"].as_u64().unwrap_or(0) + 1).into(),
        Some(Switch::ValueAndError) if answer["value"].is_object() => answer["error"] = "but something is wrong".into(),
        Some(Switch::Bloated) if answer["value"].is_object() => answer["value"] = "x".repeat(LINE_LIMIT - 100).into(),
        _ => {}
    }
    Deed::Answer(answer)
}

/// The handshake of a peer with this fault.
pub fn handshake(protocol: &Protocol, fault: &Fault) -> Json {
    let mut handshake = reference::handshake(protocol);
    handshake["peer"] = format!("fake-{}", fault.name()).into();
    if fault.switch == Some(Switch::BadRanges) {
        handshake["supports"]["DescribeConfigsResponse"]["decode"] = "0..4".into();
    }
    handshake
}

fn answer(protocol: &Protocol, fault: Option<Switch>, request: &Json) -> Result<Json, Stop> {
    let op = request["op"].as_str().unwrap_or_default();
    let name = request["message"].as_str().unwrap_or_default();
    if name == cases::batches::NAME {
        return Ok(batches::answer(protocol, fault, request));
    }
    let protocol = definitions::home(protocol, name);
    let spec = protocol.message(name);
    let version = request["version"].as_i64().and_then(|version| i16::try_from(version).ok()).map(ApiVersion);
    let part = serde_json::from_value::<Part>(request["part"].clone());
    let (Some(spec), Some(version), Ok(part), "decode" | "encode" | "recode") = (spec, version, part, op) else {
        return Ok(json!({ "unsupported": "no such message, version, part or operation" }));
    };
    let rejected = |why: String| Stop::Rejected(why);
    let mut layout =
        plain::layout(fault, protocol, spec, version, part).map_err(|error| rejected(error.to_string()))?;
    if op == "encode" {
        let value = layout.from_json(&request["value"], AbsentFields::Keep);
        let bytes = plain::encode(fault, &layout, &value.map_err(|error| rejected(error.to_string()))?)?;
        return Ok(json!({ "bytes": codec::hex(&bytes) }));
    }
    let bytes = codec::parse_hex(request["bytes"].as_str().unwrap_or_default()).map_err(rejected)?;
    let is_rejection = bytes.starts_with(&codec::ErrorCode::UNSUPPORTED_VERSION.0.to_be_bytes());
    if fault == Some(Switch::RejectionInAskedVersion) && part == Part::Body && is_rejection {
        let asked = spec.valid_versions.iter().last().unwrap_or(version);
        layout = plain::layout(fault, protocol, spec, asked, part).map_err(|error| rejected(error.to_string()))?;
    }
    let (values, left) = plain::decode(fault, &layout, &bytes)?;
    if op == "recode" {
        return Ok(json!({ "bytes": codec::hex(&plain::encode(fault, &layout, &values)?) }));
    }
    Ok(json!({ "value": layout.to_json(&values), "left": left }))
}

/// Replies with the all-defaults value, whatever the request contains.
fn lie(protocol: &Protocol, request: &Json) -> Json {
    let mut request = request.clone();
    let op = request["op"].clone();
    request["op"] = "encode".into();
    request["value"] = json!({});
    let encoded = reference::answer(protocol, &request);
    if op != "decode" || encoded.get("bytes").is_none() {
        return encoded;
    }
    request["op"] = op;
    request["bytes"] = encoded["bytes"].clone();
    reference::answer(protocol, &request)
}

/// Whether and how the suite detected a fault.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Found {
    /// A case that targets the fault caught it. Holds the case id and the class.
    By(String, Class),
    /// The suite rejected the adapter.
    Disbelieved(String),
    /// No case that targets the fault caught it. Holds another case that failed, if any.
    Nothing(Option<String>),
}

impl Found {
    /// Whether the fault was caught in the required way.
    pub fn is_caught(&self) -> bool {
        !matches!(self, Found::Nothing(_))
    }
}

impl fmt::Display for Found {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Found::By(case, class) => write!(f, "{case} ({})", kebab(&format!("{class:?}"))),
            Found::Disbelieved(why) => write!(f, "the probe ({why})"),
            Found::Nothing(None) => f.write_str("NOTHING"),
            Found::Nothing(Some(other)) => write!(f, "NOTHING that targets it, only {other}"),
        }
    }
}

/// Tests each fault. `program` is the path of this binary, which runs the faults that need a separate process.
pub fn check(faults: &[Fault], cases: &Catalogue, program: &str) -> anyhow::Result<Vec<Found>> {
    let found = |fault: &Fault| match fault.needs_a_process() {
        true => outside(fault, cases, program),
        false => within(fault, cases),
    };
    std::thread::scope(|scope| {
        // Run the separate processes concurrently, because they mostly wait for a timeout.
        let waiting: Vec<_> =
            faults.iter().map(|fault| fault.needs_a_process().then(|| scope.spawn(move || found(fault)))).collect();
        let pairs = faults.iter().zip(waiting);
        pairs
            .map(|(fault, waiting)| match waiting {
                Some(thread) => thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)),
                None => found(fault),
            })
            .collect()
    })
}

/// Returns the failures of a correct peer, which must be empty. Variants that a rule allows are not failures.
pub fn control(cases: &Catalogue, program: &str) -> anyhow::Result<Vec<String>> {
    let few = selected(&Fault { due: Due::Adapter, ..Fault::CONTROL }, cases)?;
    let outcomes = certify(&Fault::CONTROL.name(), few, cases, program)?;
    let within = cases.vectors.cases.iter().flat_map(|case| outcomes_of(case, None));
    let bad = within.chain(outcomes).filter(|outcome| !matches!(outcome.verdict, Verdict::Pass | Verdict::Variant));
    Ok(bad.map(|outcome| format!("{}: {}", outcome.case, outcome.detail.unwrap_or_default())).collect())
}

/// Tests a fault in this process, starting with the cases that target it.
fn within(fault: &Fault, cases: &Catalogue) -> anyhow::Result<Found> {
    let due = Caught::new(fault)?;
    let (about, others): (Vec<&Vector>, Vec<&Vector>) = cases.vectors.cases.iter().partition(|case| due.is_about(case));
    let mut outcomes = about.iter().flat_map(|case| outcomes_of(case, fault.switch));
    if let Some(outcome) = outcomes.find(|outcome| due.is_it(outcome)) {
        return Ok(Found::By(outcome.case, due.class));
    }
    let outcomes = about.iter().chain(&others).flat_map(|case| outcomes_of(case, fault.switch));
    let mut outcomes = outcomes.filter(|outcome| outcome.class.is_some());
    Ok(Found::Nothing(outcomes.next().map(|outcome| named(&outcome))))
}

fn named(outcome: &Outcome) -> String {
    let class = outcome.class.map_or_else(|| "harness-error".to_owned(), |class| kebab(&format!("{class:?}")));
    format!("{} ({class})", outcome.case)
}

/// The outcomes of a case with a peer that has this fault.
fn outcomes_of(case: &Vector, fault: Option<Switch>) -> impl Iterator<Item = Outcome> {
    judge::operations(case).iter().map(move |&op| {
        let seen = match act(definitions::bundled(), fault, judge::request(case, op), 0) {
            Deed::Answer(answer) => Observation::from(Answer::Line(answer)),
            Deed::Ends | Deed::Aborts => Observation::Crashed("simulated crash".to_owned()),
            Deed::Hangs => Observation::Hung(Duration::ZERO),
            Deed::Floods(_) => Observation::Broken("endless replies".to_owned()),
        };
        judge::judge(case, op, &seen, "fake", Level::Observed, Duration::ZERO)
    })
}

/// Tests a fault in a separate process, with a case that targets it.
fn outside(fault: &Fault, cases: &Catalogue, program: &str) -> anyhow::Result<Found> {
    let name = fault.switch.map_or_else(|| Fault::CONTROL.name(), |_| fault.name());
    let outcomes = certify(&name, selected(fault, cases)?, cases, program);
    if let Due::Adapter = fault.due {
        return Ok(match outcomes {
            Err(error) => Found::Disbelieved(format!("{error:#}")),
            Ok(outcomes) => {
                let error = outcomes.into_iter().find(|outcome| outcome.verdict == Verdict::HarnessError);
                error.map_or(Found::Nothing(None), |outcome| Found::Disbelieved(outcome.detail.unwrap_or_default()))
            }
        });
    }
    let (due, outcomes) = (Caught::new(fault)?, outcomes?);
    Ok(match outcomes.iter().find(|outcome| due.is_it(outcome)) {
        Some(outcome) => Found::By(outcome.case.clone(), due.class),
        None => Found::Nothing(outcomes.iter().find(|outcome| outcome.verdict != Verdict::Pass).map(named)),
    })
}

/// Selects one case that targets the fault, or that every peer must pass. A hang costs one timeout per case.
fn selected(fault: &Fault, cases: &Catalogue) -> anyhow::Result<BTreeSet<String>> {
    let due = match fault.due {
        Due::Case { .. } => Caught::new(fault)?,
        Due::Adapter => Caught::new(&Fault { due: ANY, ..*fault })?,
    };
    Ok(cases.vectors.cases.iter().filter(|case| due.is_about(case)).take(1).map(|case| case.id.clone()).collect())
}

/// A case that applies to every peer.
const ANY: Due = Due::Case { rule: "well-formed", cases: "codec/describe-configs-response/*", class: Class::Crash };

fn certify(fault: &str, selected: BTreeSet<String>, cases: &Catalogue, program: &str) -> anyhow::Result<Vec<Outcome>> {
    let plan = Plan { level: Level::Must, jobs: 1, seed: 1, publish: false, time_limit: None, all_cases: false };
    let session = Session::new(cases, &plan, selected, Recorder::in_memory(), ProgressDrawTarget::hidden());
    let command = [program, "fake", "codec", "--fault", fault].map(str::to_owned).to_vec();
    let launch = Launch { command, env: BTreeMap::new(), reserves: None, longest_line: LINE_LIMIT };
    Ok(session.certify(Role::Codec, launch)?.outcomes)
}

/// A fault's [`Due::Case`], ready to be compared.
struct Caught {
    rule: &'static str,
    cases: Globs,
    class: Class,
}

impl Caught {
    fn new(fault: &Fault) -> anyhow::Result<Caught> {
        let Due::Case { rule, cases, class } = fault.due else { anyhow::bail!("{} has no case", fault.name()) };
        Ok(Caught { rule, cases: Globs::new(&[cases.to_owned()])?, class })
    }

    fn is_about(&self, case: &Vector) -> bool {
        case.rule.id == self.rule && self.cases.matches(&case.id)
    }

    /// Whether the outcome has the expected deviation. A peer that hangs after several requests passes the retry, so
    /// only its first attempt has the class.
    fn is_it(&self, outcome: &Outcome) -> bool {
        let first = outcome.first.as_ref().and_then(|first| first.class);
        outcome.class.or(first) == Some(self.class)
    }
}
