//! Tries the ways to read bytes whose direction, framing or API the user does not know.

use std::collections::BTreeMap;
use std::sync::Arc;

use codec::{ApiKey, ApiVersion, MessageKind, MessageSpec, Protocol};
use show::Parts;
use show::text::counted;

use super::{Args, Target, read};
use crate::cmd::Failure;
use crate::cmd::layout::messages;

pub(super) const FRAME: Parts = Parts { size: true, header: true };
const WITHOUT_SIZE: Parts = Parts { size: false, header: true };
const BODY: Parts = Parts { size: false, header: false };
/// An error lists so many messages that fit.
const LISTED: usize = 12;

/// A way in which the bytes are valid.
pub(super) struct Reading {
    pub spec: Arc<MessageSpec>,
    pub version: ApiVersion,
    pub parts: Parts,
}

fn option_for(parts: Parts) -> &'static str {
    match parts {
        FRAME => "",
        WITHOUT_SIZE => " --no-size",
        _ => " --body",
    }
}

pub(super) fn is_valid(
    protocol: &Protocol,
    spec: &MessageSpec,
    version: ApiVersion,
    parts: Parts,
    bytes: &[u8],
) -> bool {
    read(protocol, spec, version, parts, bytes).is_ok_and(|message| message.is_valid())
}

/// Returns the only reading that fits the options. `unclear` says what they lack, and is the error if none or several fit.
pub(super) fn only(
    args: &Args,
    protocol: &Protocol,
    given: Parts,
    bytes: &[u8],
    unclear: Failure,
) -> Result<Reading, Failure> {
    let specs: Vec<&Arc<MessageSpec>> = match &args.api {
        Some(api) => messages(protocol, api, None)?,
        None => protocol.messages().collect(),
    };
    let kinds = [(MessageKind::Request, args.response), (MessageKind::Response, args.request)];
    let kinds = Vec::from_iter(kinds.into_iter().filter(|(_, is_excluded)| !is_excluded).map(|(kind, _)| kind));
    // Nearly any bytes are the body of some message.
    let framings = [FRAME, WITHOUT_SIZE, BODY].into_iter().skip_while(|parts| *parts != given);
    let framings = framings.filter(|parts| parts.header || args.api.is_some());
    // A size that fits and a request's header are strong evidence, so those readings come first.
    let mut found = framings
        .flat_map(|parts| kinds.iter().map(move |kind| (parts, *kind)))
        .map(|(parts, kind)| {
            let specs = specs.iter().copied().filter(|spec| spec.kind == kind);
            fitting(protocol, specs, args.version, parts, bytes)
        })
        .find(|found| !found.is_empty())
        .unwrap_or_default();
    match found.len() {
        0 if args.api.is_none() => Err(Failure::usage(format!(
            "{}. No reading of the {} is valid",
            unclear.error,
            counted(bytes.len(), "byte")
        ))),
        0 => Err(unclear),
        1 => Ok(found.remove(0)),
        _ => Err(Failure::usage(format!("{}. These fit:{}", unclear.error, listed(&found)))),
    }
}

fn fitting<'p>(
    protocol: &Protocol,
    specs: impl Iterator<Item = &'p Arc<MessageSpec>>,
    only: Option<ApiVersion>,
    parts: Parts,
    bytes: &[u8],
) -> Vec<Reading> {
    let start = if parts.size { 4 } else { 0 };
    let number = |at: usize| Some(i16::from_be_bytes(*bytes.get(start + at..)?.first_chunk()?));
    let named = (number(0).map(ApiKey), number(2).map(ApiVersion));
    let versions = specs.flat_map(|spec| spec.valid_versions.iter().map(move |version| (spec, version)));
    versions
        .filter(|(_, version)| only.is_none_or(|only| only == *version))
        .filter(|(spec, version)| {
            spec.kind != MessageKind::Request || !parts.header || named == (spec.api_key, Some(*version))
        })
        .filter(|(spec, version)| is_valid(protocol, spec, *version, parts, bytes))
        .map(|(spec, version)| Reading { spec: spec.clone(), version, parts })
        .collect()
}

/// A line of options for each message, with its versions.
fn listed(readings: &[Reading]) -> String {
    let mut versions: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for Reading { spec, version, parts } in readings {
        versions.entry(format!("--api {}{}", spec.name, option_for(*parts))).or_default().push(version.to_string());
    }
    let line = |(options, versions): (&String, &Vec<String>)| format!("\n  {options} --version {}", versions.join("|"));
    let more = versions.len().checked_sub(LISTED).filter(|more| *more > 0).map(|more| format!("\n  and {more} more"));
    versions.iter().take(LISTED).map(line).chain(more).collect()
}

/// Names the option with which invalid bytes are the wanted message.
pub(super) fn other_framing(protocol: &Protocol, wanted: &Target, given: Parts, bytes: &[u8]) -> Option<String> {
    let is_wanted =
        |spec: &MessageSpec| wanted.spec.as_ref().map_or(spec.kind == wanted.kind, |one| one.name == spec.name);
    let specs = || protocol.messages().filter(|spec| is_wanted(spec));
    let others = [FRAME, WITHOUT_SIZE, BODY].into_iter().filter(|parts| *parts != given);
    let parts = others
        .filter(|parts| parts.header || wanted.spec.is_some() && wanted.version.is_some())
        .find(|parts| !fitting(protocol, specs(), wanted.version, *parts, bytes).is_empty())?;
    Some(match parts {
        FRAME => format!("as a whole frame: leave out{}", option_for(given)),
        WITHOUT_SIZE => "without a size prefix: add --no-size".to_owned(),
        _ => "as a body alone: add --body".to_owned(),
    })
}
