//! Sends hundreds of malformed requests. The broker may answer in any way, but it must stay up and must not allocate
//! memory for the sizes that they claim. They are derived from the definitions, like the codec cases that a codec may
//! reject.

use std::time::Duration;

use anyhow::Context as _;
use cases::changes;
use codec::{AbsentFields, ApiVersion, MessageKind, MessageSpec, Protocol, StructValue, Value, header_version};

use super::LiveBroker;
use super::health::LastSent;
use super::own_request::CORRELATION_OF_OUR_OWN;
use crate::message::Request;
use crate::transcript::{Presence, Received};
use base::api::{self, Access};
use base::case::rule::{Expected, Rule};
use base::interrupt::interrupted;
use base::peer::time_limit::Urgency;
use base::wire::frame::set_size;

/// How long to wait for a response before checking that the broker is still up.
const TIMEOUT: Duration = Duration::from_millis(50);

/// A request with one defect.
struct Malformed {
    /// The whole frame, including the size.
    frame: Vec<u8>,
    /// A description of the defect, such as a count that exceeds the remaining bytes.
    wrong: String,
}

/// Generates requests for an API, each with one defect in the header or body. `is_ours` means that the broker has no
/// data to lose. Otherwise, a writing API gets nothing that a lenient broker could read as "everything", such as a null
/// list.
fn requests(protocol: &Protocol, api: &str, version: ApiVersion, is_ours: bool) -> anyhow::Result<Vec<Malformed>> {
    let unknown = || format!("no definition of {api}");
    let (facts, request) = (api::named(api), protocol.api(api, MessageKind::Request).with_context(unknown)?);
    let layout = protocol.layout(&request.name, version)?;
    // Use one element in each list, and the numbers from the harmless request in `apis.toml`.
    let mut body = named(layout.smallest_instance()).to_json();
    for (name, field) in body.as_object_mut().into_iter().flatten() {
        let stated = facts.and_then(|facts| facts.harmless_request.get(name)).filter(|value| !value.is_array());
        stated.into_iter().for_each(|value| field.clone_from(value));
    }
    let whole = Request::new(protocol, api, version, CORRELATION_OF_OUR_OWN, &body)?;
    let (header, rest) = whole.parts();

    let reads = facts.is_some_and(|facts| facts.access(None) == Access::Read);
    let may_be_sent = |rule: &str| match Rule::bundled(rule).map(|rule| rule.result) {
        Some(Expected::Invalid) => is_ours || reads || !rule.starts_with("null-"),
        Some(Expected::Acceptable) => is_ours || reads,
        _ => false,
    };
    // Append `rest` to each mutation, except to truncations.
    let changed = |spec: &MessageSpec, version, value: &Value, rest: &[u8]| -> anyhow::Result<Vec<(Vec<u8>, String)>> {
        let mut all = Vec::new();
        for case in changes(protocol, spec, version, api::codec_cases(&spec.name), value)? {
            let Some(bytes) = case.bytes.filter(|_| may_be_sent(case.rule)) else { continue };
            let cut = |&at: &usize| Some((bytes.get(..at)?.to_vec(), format!("truncated at byte {at}")));
            // Truncating at every third position still hits most fields.
            all.extend(case.cuts.iter().step_by(3).filter_map(cut));
            if case.cuts.is_empty() {
                all.push(([&bytes, rest].concat(), case.mutation.unwrap_or(case.requires)));
            }
        }
        Ok(all)
    };
    let body_value = Value::from_json(&layout, &body, AbsentFields::Keep)?;
    let bodies = changed(request, version, &body_value, &[])?;
    let bodies = bodies.into_iter().map(|(bytes, wrong)| ([header, &bytes].concat(), format!("in the body, {wrong}")));
    // A broker parses the header before it dispatches by API, so testing the bootstrap APIs is enough.
    let headers = match facts.is_some_and(|facts| facts.bootstrap.is_some()) {
        true => {
            let spec = protocol.message("RequestHeader").with_context(unknown)?;
            let layout = protocol.layout(&spec.name, header_version(request, version))?;
            let value = codec::decode(&layout, header)?.view().value();
            changed(spec, layout.version(), &value, rest)?
        }
        false => Vec::new(),
    };
    let headers = headers.into_iter().map(|(bytes, wrong)| (bytes, format!("in the header, {wrong}")));
    let framed = |(bytes, wrong): (Vec<u8>, String)| {
        let mut frame = [&[0; 4], &bytes[..]].concat();
        set_size(&mut frame);
        Malformed { frame, wrong }
    };
    Ok(bodies.chain(headers).map(framed).collect())
}

/// Replaces empty strings with a name that exists on no broker.
fn named(value: Value) -> Value {
    match value {
        Value::String(text) if text.is_empty() => Value::String("kafka-conform-none".to_owned()),
        Value::Array(elements) => Value::Array(elements.into_iter().map(named).collect()),
        Value::Struct(StructValue { fields, tags }) => {
            let fields = fields.into_iter().map(|(name, value)| (name, named(value))).collect();
            Value::Struct(StructValue { fields, tags })
        }
        other => other,
    }
}

impl LiveBroker<'_> {
    /// Sends malformed requests for an API, each on a new connection, until one causes a fault. Records that request,
    /// or the one that consumed the most memory. Returns the broker's state if it went down.
    pub(super) fn send_malformed_requests(
        &self,
        case: &str,
        api: &str,
        version: ApiVersion,
    ) -> anyhow::Result<Option<Presence>> {
        let mut worst = (0, LastSent::default());
        for request in requests(self.protocol, api, version, !self.is_external())? {
            if self.permit(&request.frame).is_err() {
                continue;
            }
            if interrupted() {
                break;
            }
            let before = self.health.memory.growth();
            let received = self.open(Urgency::Case).ok().map(|mut connection| {
                let Malformed { frame, wrong } = &request;
                let sent = LastSent { by: case.to_owned(), bytes: frame.clone(), wrong: Some(wrong.clone()) };
                self.health.last_sent.replace(sent);
                connection.send(frame);
                connection.receive(TIMEOUT)
            });
            let taken = self.health.memory.growth().saturating_sub(before);
            if taken > worst.0 {
                worst = (taken, self.health.last_sent.borrow().clone());
            }
            if matches!(received, None | Some(Received::Silent | Received::Unfinished)) {
                match self.presence() {
                    // More requests would only slow the broker down further.
                    Presence::There if self.health.memory.has_grown().is_some() && self.health.memory.is_growing() => {
                        break;
                    }
                    Presence::There => {}
                    away => return Ok(Some(away)),
                }
            }
        }
        if self.health.memory.has_grown().is_some() {
            self.health.last_sent.replace(worst.1);
        }
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture;

    #[test]
    fn each_request_of_each_api_is_malformed_or_a_liberty_and_a_stranger_gets_no_null_list() {
        let protocol = definitions::bundled();
        let cases: Vec<_> = fixture::cases().iter().filter(|case| case.is_malformed()).collect();
        assert!(cases.len() > api::all().len(), "{}", cases.len());
        for case in cases {
            let (api, version) = (&*case.head.api, case.head.versions.lowest().unwrap());
            let layout = protocol.frame_layout(protocol.api(api, MessageKind::Request).unwrap(), version).unwrap();
            let ours = requests(protocol, api, version, true).unwrap();
            assert!(ours.len() > 3, "{api} {version}: {}", ours.len());
            for Malformed { frame, wrong } in &ours {
                let is_plain = codec::decode_frame(&layout, frame).is_ok_and(|decoded| {
                    let trees = [&decoded.header, &decoded.body];
                    decoded.end == frame.len() && trees.iter().all(|tree| tree.anomalies().is_empty())
                });
                // Every NaN bit pattern is valid.
                assert!(!is_plain || wrong.contains("NaN"), "{api} {version}: {wrong}");
            }
            let strangers = requests(protocol, api, version, false).unwrap();
            let reads = api::named(api).unwrap().access(None) == Access::Read;
            assert!(reads || strangers.len() < ours.len(), "{api} {version}");
            assert!(
                reads || !strangers.iter().any(|request| request.wrong.ends_with(" set to null")),
                "{api} {version}"
            );
        }
    }
}
