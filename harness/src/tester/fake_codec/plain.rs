//! A second, simple codec over the same layouts. It works value by value, without spans, and has a switch for each
//! common implementation mistake. Without a switch it behaves like the reference codec. The control run of
//! `cargo xtask faults codec` verifies this on every case.

mod decode;
mod encode;

pub(super) use {decode::decode, encode::encode};

use super::Switch::{self, *};
use cases::{Part, PartLayout};
use codec::{
    ApiVersion, Field, FrameLayout, Layout, MessageKind, MessageSpec, Protocol, SpecError, StructLayout, Value,
    VersionRange, WireType, header_version,
};
use std::sync::Arc;

/// Why an operation has no result.
pub enum Stop {
    /// The codec rejected the input.
    Rejected(String),
    /// The codec panicked, which its adapter would catch.
    Panicked(&'static str),
    /// The process dies.
    Aborted,
    /// The codec hangs.
    Hung,
}

type Done<T> = Result<T, Stop>;

fn rejected<T>(why: &str) -> Done<T> {
    Err(Stop::Rejected(why.to_owned()))
}

/// Returns the layouts that a codec with this fault uses for a part of a message.
pub(super) fn layout(
    fault: Option<Switch>,
    protocol: &Protocol,
    spec: &MessageSpec,
    version: ApiVersion,
    part: Part,
) -> Result<PartLayout, SpecError> {
    let body = match fault {
        Some(DeclaredTagInEveryVersion) => Arc::new(Layout::new(&Arc::new(tags_in_every_version(spec)), version)?),
        _ => protocol.layout(&spec.name, body_version(fault, spec, version))?,
    };
    if part == Part::Body {
        return Ok(PartLayout::Single(body));
    }
    let request = spec.kind == MessageKind::Request;
    let header = match fault {
        Some(ApiVersionAsHeaderVersion) => ApiVersion(version.0.min(if request { 2 } else { 1 })),
        Some(RequestHeaderStaysOld) if request => ApiVersion(1),
        Some(ResponseHeaderStaysOld) if !request => ApiVersion(0),
        Some(ApiVersionsHeaderFlexible) if !request => ApiVersion(spec.flexible_versions.contains(version).into()),
        _ => header_version(spec, version),
    };
    let header = protocol.layout(if request { "RequestHeader" } else { "ResponseHeader" }, header)?;
    Ok(match part {
        Part::Header => PartLayout::Single(header),
        _ => PartLayout::Frame(FrameLayout { header, body }),
    })
}

/// Returns the definition with each tagged field extended back to the first flexible version.
fn tags_in_every_version(spec: &MessageSpec) -> MessageSpec {
    let mut spec = spec.clone();
    let lowest = spec.flexible_versions.lowest();
    let structs = spec.structs.values_mut().flat_map(|structure| &mut structure.fields);
    for field in spec.fields.iter_mut().chain(structs) {
        // Skip fields that are untagged in some versions.
        let ever_tagged = !field.tagged_versions.is_none() && field.tagged_versions.includes(field.versions);
        if let (true, Some(lowest), Some(highest)) = (ever_tagged, lowest, field.versions.highest()) {
            (field.versions, field.tagged_versions) =
                (VersionRange::new(lowest, highest), VersionRange::new(lowest, highest));
        }
    }
    spec
}

fn body_version(fault: Option<Switch>, spec: &MessageSpec, version: ApiVersion) -> ApiVersion {
    let described = &*spec.name == "DescribeConfigsResponse";
    match (fault, version.0) {
        (Some(VersionTwoReadAsThree), 2) if described => ApiVersion(3),
        (Some(VersionThreeReadAsTwo), 3) if described => ApiVersion(2),
        (Some(FlexibleVersionReadAsPlain), above @ 1..) if spec.flexible_versions.contains(version) => {
            let plain = (0..above)
                .rev()
                .map(ApiVersion)
                .find(|&version| spec.valid_versions.contains(version) && !spec.flexible_versions.contains(version));
            plain.unwrap_or(version)
        }
        _ => version,
    }
}

/// The field that a fault leaves out.
fn left_out(fault: Option<Switch>) -> Option<&'static str> {
    Some(match fault? {
        ThrottleTimeForgotten => "ThrottleTimeMs",
        DocumentationMissing => "Documentation",
        ConfigTypeMissing => "ConfigType",
        SynonymsMissing => "Synonyms",
        _ => return None,
    })
}

/// Whether a struct of a message has a tag section.
fn has_tag_section(fault: Option<Switch>, structure: &StructLayout, depth: usize) -> bool {
    structure.flexible && !(fault == Some(InnerTagSectionForgotten) && depth > 0)
}

/// Whether a field's length or count uses the compact encoding.
fn is_compact(fault: Option<Switch>, layout: &Layout, field: &Field, compact: bool, depth: usize) -> bool {
    match fault {
        Some(ClientIdCompact) if &*field.name == "ClientId" => layout.flexible(),
        Some(InnerCountPlain) if matches!(field.wire, WireType::Array { .. }) => compact && depth == 0,
        _ => compact,
    }
}

/// Applies the fault to a string, for both decoding and encoding.
fn tidied(fault: Option<Switch>, text: String) -> String {
    match fault {
        Some(TextTrimmed) => text.trim().to_owned(),
        // One pair is enough to simulate Unicode normalization (NFC).
        Some(AccentsComposed) => text.replace("e\u{301}", "\u{e9}"),
        Some(ByteOrderMarkDropped) => text.strip_prefix('\u{feff}').unwrap_or(&text).to_owned(),
        Some(LineEndsUnified) => text.replace("\r\n", "\n"),
        _ => text,
    }
}

/// Applies the fault to an array, for both decoding and encoding.
fn listed(fault: Option<Switch>, mut elements: Vec<Value>) -> Vec<Value> {
    match fault {
        Some(IntegerListsSorted) => elements.sort_by_key(|element| match element {
            Value::Integer(number) => Some(*number),
            _ => None,
        }),
        Some(LongListsCut) => elements.truncate(1_000),
        Some(VeryLongListsCut) => elements.truncate(10_000),
        _ => {}
    }
    elements
}

#[derive(Clone, Copy, PartialEq)]
enum Kind {
    Text,
    Bytes,
    Array,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tagged_field_is_declared_in_every_version_that_has_tags() {
        let definition = r#"{ "apiKey": 999, "type": "request", "name": "SomeRequest", "validVersions": "0-4",
            "listeners": ["broker"], "flexibleVersions": "2+", "fields": [
            { "name": "Plain", "type": "int8", "versions": "3+" },
            { "name": "Later", "type": "int8", "versions": "4+", "taggedVersions": "4+", "tag": 0 },
            { "name": "Inner", "type": "[]Inner", "versions": "0+", "fields": [
                { "name": "Name", "type": "string", "versions": "0+" },
                { "name": "Always", "type": "int8", "versions": "2+", "taggedVersions": "2+", "tag": 0 },
                { "name": "Later", "type": "int8", "versions": "3+", "taggedVersions": "3+", "tag": 1 }] }] }"#;
        let protocol = Protocol::parse([("SomeRequest.json", definition)]).unwrap();
        let spec = protocol.message("SomeRequest").unwrap();
        let tagged = |fault, version| {
            let layout = layout(fault, &protocol, spec, ApiVersion(version), Part::Body).unwrap();
            let [(_, layout)] = layout.layouts()[..] else { unreachable!("a body is one") };
            let fields = layout.fields().iter();
            fields.filter(|field| field.tag.is_some()).map(|field| field.name.to_string()).collect::<Vec<_>>()
        };
        let fault = Some(DeclaredTagInEveryVersion);
        assert_eq!((tagged(None, 2).len(), tagged(None, 3).len(), tagged(None, 4).len()), (1, 2, 3));
        for version in 2..=4 {
            assert_eq!(tagged(fault, version).len(), 3, "{version}");
        }
        assert!(tagged(fault, 0).is_empty() && tagged(fault, 1).is_empty());
    }
}
