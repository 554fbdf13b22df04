//! Builds the request of a step. The run sends it, and the judge needs it again to read the response.

use codec::{ApiVersion, FieldSpec, MessageKind, MessageSpec, Protocol, VersionRange};
use serde::Deserialize as _;
use serde_json::{Value as Json, json};

use super::Judge;
use crate::case::configs::{Unmet, fit, place_on, replicate};
use crate::case::{ROUND, times};
use crate::judge::negotiation;
use crate::message::{Body, Request};
use crate::{Send, Step, StepVersion};
use base::case::expect::{Expect, map};
use base::driver::group;

/// The placeholder for a login token in reports.
const TOKEN_SHOWN: &[u8] = b"********";

impl Judge<'_> {
    /// The version at which the requests under test are sent.
    pub(super) fn real_version(&self) -> ApiVersion {
        negotiation::of_check(self.protocol, self.facts, self.case, self.version)
    }

    /// The version of a step's request. If the topic has no id, `max` falls back to a version that uses topic names, as
    /// clients do (KIP-516).
    pub(super) fn version_of(&self, step: &Step) -> Option<ApiVersion> {
        match step.version {
            StepVersion::Case => Some(self.real_version()),
            StepVersion::Exact(named) => Some(negotiation::version(self.protocol, self.facts, self.case, step, named)),
            StepVersion::Max => {
                let highest = self.facts.highest(self.protocol, &step.api)?;
                let highest = self.variables.sound_versions.get(&step.api).copied().map_or(highest, ApiVersion);
                let by_id = self.by_missing_id(step);
                Some((0..=highest.0).rev().map(ApiVersion).find(|&version| !by_id.contains(version)).unwrap_or(highest))
            }
        }
    }

    /// Whether a step requires a topic id although the topic has no id.
    pub fn lacks_id(&self, step: &Step) -> bool {
        self.version_of(step).is_some_and(|version| self.by_missing_id(step).contains(version))
    }

    /// The versions at which a step requires a topic id that is missing.
    fn by_missing_id(&self, step: &Step) -> VersionRange {
        match (&step.send, self.protocol.api(&step.api, MessageKind::Request)) {
            (Send::Value(json), Some(spec)) if !self.variables.has_topic_id() => {
                versions_with(spec, &spec.fields, json, "$topic_id").unwrap_or(VersionRange::NONE)
            }
            _ => VersionRange::NONE,
        }
    }

    /// No two steps have the same one, and no two rounds of a step.
    pub(crate) fn correlation_id(&self, index: usize, step: &Step) -> i32 {
        let round = self.variables.kept.get(ROUND).and_then(Json::as_i64).filter(|_| step.times > 1).unwrap_or(0);
        self.variables.correlation ^ i32::try_from(index as i64 ^ (round << 10)).unwrap_or(0)
    }

    /// Encodes a step's request, with a placeholder for any login token.
    pub fn request(&self, index: usize, step: &Step) -> Result<Request, String> {
        self.request_with(index, step, None)
    }

    /// Encodes a step's request, with `sent_token` if the step sends a token.
    pub fn request_with(&self, index: usize, step: &Step, sent_token: Option<&[u8]>) -> Result<Request, String> {
        let named;
        let step = match map(&step.header.clone().into(), &|text| self.filled(text)) {
            Json::Object(header) if header != step.header => {
                named = Step { header, ..step.clone() };
                &named
            }
            _ => step,
        };
        let version = self.version_of(step).ok_or("no common version")?;
        let correlation = self.correlation_id(index, step);
        let protocol = self.protocol;
        let mut request = match &step.send {
            Send::Frame(frame) => {
                let mut request = Request::raw(protocol, &step.api, version, correlation, self.begun_frame(index))?;
                request.frame.clone_from(frame);
                request
            }
            Send::Value(json) => {
                let body = packed(protocol, &step.api, self.fitted(index, json)?)?;
                Request::with(protocol, &step.api, version, correlation, step, Body::Value(&body))?
            }
            Send::Body(bodies) => {
                let body =
                    bodies.iter().find(|(range, _)| range.contains(version)).ok_or("no bytes for this version")?;
                Request::with(protocol, &step.api, version, correlation, step, Body::Bytes(&body.1))?
            }
            Send::Malformed => Request::raw(protocol, &step.api, version, correlation, Vec::new())?,
            Send::Token(token) => {
                let sent = sent_token.unwrap_or(TOKEN_SHOWN);
                Request::with_token(protocol, &step.api, version, correlation, step, (token, sent))?
            }
        };
        request.mutate(step.cut, &step.append);
        Ok(request)
    }

    /// The body of a step, with its variables replaced and fitted to the broker's limits. The error names the setting to
    /// change.
    pub(crate) fn fitted(&self, index: usize, json: &Json) -> Result<Json, Unmet> {
        let shifted = self.variables.time_shift.map(|shift| times::in_body(json, shift));
        let mut body = map(shifted.as_ref().unwrap_or(json), &|text| self.filled(text));
        if !self.case.has_edge_at(index) {
            fit(&self.case.steps[index].api, &mut body, &self.variables.limits, &|code| {
                self.case.expects(index, code)
            })?;
        }
        if self.variables.leader.is_some() && self.case.steps[index].api != self.case.head.api {
            place_on(&self.variables.replicas(), &mut body);
        }
        if let Some(replicas) = self.variables.replicas {
            replicate(replicas, &mut body);
        }
        Ok(body)
    }

    /// Joins the pieces of a frame that is sent over several steps, up to step `index`. The earlier steps expect
    /// silence.
    fn begun_frame(&self, index: usize) -> Vec<u8> {
        let mut pieces = Vec::new();
        for (number, step) in self.case.steps[..=index].iter().enumerate().rev() {
            match &step.send {
                Send::Frame(frame) if number == index || step.expect == Some(Expect::Silent) => pieces.push(frame),
                _ => break,
            }
        }
        pieces.into_iter().rev().flatten().copied().collect()
    }
}

/// Encodes the record batches and the subscriptions in a request body as bytes.
pub fn packed(protocol: &Protocol, api: &str, mut body: Json) -> Result<Json, String> {
    let request = protocol.api(api, MessageKind::Request).ok_or_else(|| format!("no definition of {api}"))?;
    let protocols = body.get_mut("Protocols").and_then(Json::as_array_mut).into_iter().flatten();
    for metadata in protocols.filter_map(|protocol| protocol.get_mut("Metadata")) {
        if let Some(topics) = metadata.get("subscription") {
            let topics = Vec::deserialize(topics).map_err(|_| "a subscription is an array of topic names")?;
            *metadata = json!({ "hex": codec::hex(&group::subscription(topics)) });
        }
    }
    records::packed(request, body)
}

/// The versions of the first field whose value is `text`.
fn versions_with(spec: &MessageSpec, fields: &[FieldSpec], json: &Json, text: &str) -> Option<VersionRange> {
    fields.iter().find_map(|field| match (json.get(&*field.name)?, field.field_type.struct_name()) {
        (value, None) => (value == text).then_some(field.versions),
        (value, Some(name)) => {
            let values = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
            values.iter().find_map(|value| versions_with(spec, &spec.structs.get(name)?.fields, value, text))
        }
    })
}
