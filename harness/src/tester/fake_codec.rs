//! Deliberately faulty codecs that test the suite itself. A simple codec uses the reference codec's layouts, and a
//! switch enables one fault. `cargo xtask faults` verifies that a case written for that fault catches it.

mod batches;
mod faults;
mod plain;

pub use faults::{FAULTS, Switch};

use crate::codecs::reference;
use base::peer::LINE_LIMIT;
use base::rows::Class;
use cases::{Part, kebab};
use codec::{AbsentFields, ApiVersion, Protocol};
use plain::Stop;
use serde_json::{Value as Json, json};

/// A fault and how the suite must detect it.
#[derive(Clone, Copy, Debug)]
pub struct Fault {
    /// Its name in camel case.
    pub name: &'static str,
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
