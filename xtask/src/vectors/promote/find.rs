//! Shrinks bytes that a fuzzer found, and names the rule that they fall under and the valid case that is nearest to them.

use anyhow::bail;
use base::mutation::{each_shorter, smallest};
use cases::{Part, PartLayout, fields_of, kebab, recipe};
use codec::{
    AnomalyKind, ApiVersion, DecodeError, DecodeErrorKind, Element, Layout, MessageKind, MessageSpec, Protocol, Tree,
    Value, View, WireType,
};
use kafka_conform::codecs::{Expected, Vector, Vectors};
use serde_json::{Value as Json, json};
use std::collections::BTreeSet;

/// The memory for the candidates of one step of shrinking, in bytes.
const CANDIDATE_BYTES: usize = 32 << 20;

/// How our codec reads bytes: what stays the same while they are made smaller.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Reading {
    /// Why, without how many bytes are left, and the field.
    Refused(DecodeErrorKind, Place),
    /// The liberties they take.
    Liberties(BTreeSet<AnomalyKind>),
    /// They are valid: what they say.
    Valid(Vec<Value>),
}

/// Where bytes are refused.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Place {
    /// In the header of a frame.
    header: bool,
    /// Path of the field, without indexes.
    path: String,
    /// An element of the array of that path, not the array itself.
    element: bool,
    /// The input has what is missing, but the tagged field that it belongs to ends before.
    beyond_tag: bool,
}

/// Bytes of one part of a message at one version.
pub struct Find<'p> {
    spec: &'p MessageSpec,
    version: ApiVersion,
    part: Part,
    layout: PartLayout,
    bytes: Vec<u8>,
}

impl<'p> Find<'p> {
    /// The error says why the part has no layout.
    pub fn new(
        protocol: &Protocol,
        spec: &'p MessageSpec,
        version: ApiVersion,
        part: Part,
        bytes: &[u8],
    ) -> Result<Find<'p>, codec::SpecError> {
        let layout = PartLayout::new(protocol, spec, version, part)?;
        Ok(Find { spec, version, part, layout, bytes: bytes.to_vec() })
    }

    /// The bytes.
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Shrinks the bytes while our codec reads them alike. Valid bytes stay, because their value is what was found.
    pub fn shrink(&mut self) {
        let want = self.read(&self.bytes);
        if matches!(want, Reading::Valid(_)) {
            return;
        }
        // A correct frame size stays correct.
        let is_sized = self.part == Part::Frame && size(&self.bytes) == self.bytes.len().checked_sub(4);
        let whole = |rest: &[u8]| match u32::try_from(rest.len()) {
            Ok(size) if is_sized => [&size.to_be_bytes(), rest].concat(),
            _ => rest.to_vec(),
        };
        let rest = self.bytes.get(if is_sized { 4 } else { 0 }..).unwrap_or_default().to_vec();
        let smaller = |rest: &Vec<u8>| each_shorter(rest).take(CANDIDATE_BYTES / rest.len().max(1)).collect();
        self.bytes = whole(&smallest(rest, &smaller, &mut |rest| self.read(&whole(rest)) == want));
    }

    fn read(&self, bytes: &[u8]) -> Reading {
        let refused = |error: DecodeError, header| {
            use DecodeErrorKind::*;
            // A length stands before what it claims, in five bytes at most; what is left counts from its end.
            let rest = bytes.len().saturating_sub(error.offset);
            let beyond_tag = match error.kind {
                Truncated { needed, left } => left < rest && needed <= rest,
                LengthExceedsInput { claimed, left } | CountExceedsInput { claimed, left } => {
                    left + 5 < rest && claimed + 5 <= rest as u64
                }
                _ => false,
            };
            let kind = match error.kind {
                Truncated { needed, .. } => Truncated { needed, left: 0 },
                LengthExceedsInput { claimed, .. } => LengthExceedsInput { claimed, left: 0 },
                CountExceedsInput { claimed, .. } => CountExceedsInput { claimed, left: 0 },
                TagExceedsInput { tag, claimed, .. } => TagExceedsInput { tag, claimed, left: 0 },
                FrameLength { size, left } if size > left => FrameLength { size: 1, left: 0 },
                kind => kind,
            };
            let element = error.path.ends_with(']');
            Reading::Refused(kind, Place { header, path: plain(&error.path), element, beyond_tag })
        };
        let taken = |views: &[View]| {
            let anomalies = views.iter().flat_map(|view| view.tree().anomalies());
            let mut kinds: BTreeSet<AnomalyKind> = anomalies.map(|anomaly| anomaly.kind).collect();
            // A tag that stands twice with another between is out of order to our codec, and under two rules.
            if kinds.contains(&AnomalyKind::TagsUnordered) && views.iter().any(some_path_twice) {
                kinds.insert(AnomalyKind::TagRepeated);
            }
            // A default that is sent is valid, and no more than that where something else is odd.
            match kinds.iter().any(|kind| kind.is_acceptable()) {
                true => Reading::Liberties(kinds),
                false => Reading::Valid(views.iter().map(View::value).collect()),
            }
        };
        match &self.layout {
            PartLayout::Single(layout) => match codec::decode(layout, bytes) {
                Ok(decoded) => taken(&[decoded.view()]),
                Err(error) => refused(error, false),
            },
            PartLayout::Frame(layout) => match codec::decode_frame(layout, bytes) {
                Ok(frame) => taken(&[frame.header(), frame.body()]),
                Err(error) => {
                    let header = codec::decode_prefix_into(&layout.header, bytes, 4, &mut Tree::new()).is_err();
                    refused(error, header)
                }
            },
        }
    }

    /// Returns the case as a file has it, without value and authors. The error says why the bytes make no case.
    pub fn case(&self, all: &Vectors, id: Option<String>) -> Result<Json, String> {
        let is_alike =
            |case: &&Vector| case.spec.name == self.spec.name && case.version == self.version && case.part == self.part;
        let known: Vec<&Vector> = all.cases.iter().filter(is_alike).collect();
        if let Some(case) = known.iter().find(|case| case.bytes.as_deref() == Some(&self.bytes)) {
            return Err(format!("{} has these very bytes", case.id));
        }
        let (rule, Place { header, path, .. }) = self.rule().map_err(|error| error.to_string())?;
        let rule = all.rules.get(rule).ok_or_else(|| format!("there is no rule {rule}"))?;
        let message = match (header || self.part == Part::Header, self.spec.kind == MessageKind::Request) {
            (false, _) => &self.spec.name,
            (true, true) => "RequestHeader",
            (true, false) => "ResponseHeader",
        };
        let fields = path.split('.').filter(|step| !step.is_empty());
        let cite = std::iter::once(message).chain(fields).collect::<Vec<_>>().join(".");
        let id = id.unwrap_or_else(|| {
            let place = if path.is_empty() { String::new() } else { format!("-{}", kebab(&path.replace('.', ""))) };
            let base = format!("found{place}-{}", rule.id);
            let is_free =
                |id: &String| all.cases.iter().all(|case| case.spec.name != self.spec.name || case.slug() != id);
            std::iter::once(base.clone())
                .chain((2..).map(|number| format!("{base}-{number}")))
                .find(is_free)
                .unwrap_or(base)
        });
        let version = self.version.to_string();
        let mut case = json!({
            "id": id, "rule": rule.id, "part": self.part.name(), "versions": version, "cite": [cite],
            "requires": rule.sentence, "bytes": { &version: recipe::of_bytes(&self.bytes) },
        });
        let nearest = known
            .iter()
            .filter(|other| other.rule.result == Expected::Valid && rule.result != Expected::Valid)
            .filter_map(|other| Some((change(other.bytes.as_deref()?, &self.bytes), other)))
            .min_by_key(|((_, was, with), other)| (was.len() + with.len(), &other.id));
        if let Some(((at, was, with), parent)) = nearest {
            case["parent"] = parent.slug().into();
            case["mutation"] = format!("{} (found by fuzzing)", mutation(at, was, with)).into();
        }
        Ok(case)
    }

    /// The rule that the bytes fall under, and the field where they are refused.
    fn rule(&self) -> anyhow::Result<(&'static str, Place)> {
        Ok(match self.read(&self.bytes) {
            Reading::Refused(kind, place) => (self.refusal(kind, &place)?, place),
            Reading::Liberties(kinds) => {
                let rules = kinds.iter().filter(|kind| kind.is_acceptable()).map(|kind| kind.rule());
                match rules.collect::<Vec<_>>().as_slice() {
                    [rule] => (rule, Place::default()),
                    rules => {
                        bail!("a case is about one rule; these fall under {}", rules.join(", "));
                    }
                }
            }
            Reading::Valid(values) => (valid(&values, &self.layout, &self.bytes), Place::default()),
        })
    }

    /// What our codec reads, in JSON; `None` where it refuses.
    pub fn value(&self) -> Option<serde_json::Value> {
        let decoded = self.layout.decode(&self.bytes).ok()?;
        Some(self.layout.to_json(&decoded.value))
    }

    /// The rule of what is refused.
    fn refusal(&self, kind: DecodeErrorKind, place: &Place) -> anyhow::Result<&'static str> {
        use DecodeErrorKind::*;
        let layout = match &self.layout {
            PartLayout::Single(layout) => layout,
            PartLayout::Frame(layout) if place.header => &layout.header,
            PartLayout::Frame(layout) => &layout.body,
        };
        let field = field(layout, place);
        let no_null =
            if field.is_some_and(|field| field.array) { "null-array-not-nullable" } else { "null-not-nullable" };
        // In 32 bits with a sign, where readers take one off: 2^31-1 is still there, what is above is negative.
        let negative = |claimed: u64| claimed > i32::MAX as u64;
        Ok(match kind {
            _ if place.beyond_tag => "tag-size-mismatch",
            // Of what is no array, tagged fields are counted.
            CountExceedsInput { claimed, .. } if !field.is_some_and(|field| field.array) => {
                if negative(claimed) {
                    "tag-count-negative"
                } else {
                    "truncated"
                }
            }
            LengthExceedsInput { claimed, .. } | CountExceedsInput { claimed, .. }
                if field.is_some_and(|field| field.compact) && negative(claimed) =>
            {
                if field.is_some_and(|field| field.nullable) { "negative-length-nullable" } else { no_null }
            }
            Truncated { .. } | VarintTruncated | LengthExceedsInput { .. } | CountExceedsInput { .. } => "truncated",
            TagExceedsInput { .. } => "truncated",
            // Nothing of that size is there, or it says nothing.
            FrameLength { size, left } if size > left => "truncated",
            FrameSize { .. } => "truncated",
            // What is read ends where the size says, and what is left over is not read.
            FrameLength { size, .. } => {
                let cut = self.bytes.get(..4 + size).unwrap_or_default();
                match self.read(cut) {
                    Reading::Refused(kind, place) => return self.refusal(kind, &place),
                    _ => "left-over",
                }
            }
            VarintTooLong => "uvarint-overlong",
            NegativeLength(_) | NullNotAllowed => no_null,
            TagSectionMissing => "missing-tag-section",
            InputTooLarge => bail!("no rule is about inputs of 4 GiB"),
        })
    }
}

/// Whether two nodes have one path: a tagged field that stands twice.
fn some_path_twice(view: &View) -> bool {
    let mut paths = BTreeSet::new();
    let mut twice = false;
    view.walk(&mut |path, _, _| twice |= !paths.insert(path.to_owned()));
    twice
}

/// The size that a frame states.
fn size(bytes: &[u8]) -> Option<usize> {
    usize::try_from(i32::from_be_bytes(*bytes.first_chunk()?)).ok()
}

/// A path without indexes.
fn plain(path: &str) -> String {
    let mut steps = path.split('[');
    let first = steps.next().unwrap_or_default().to_owned();
    steps.fold(first, |path, step| path + step.split_once(']').map_or("", |(_, rest)| rest))
}

/// What a field's length may be.
#[derive(Clone, Copy)]
struct Counted {
    array: bool,
    compact: bool,
    nullable: bool,
}

/// The field or element at a place.
fn field(layout: &Layout, place: &Place) -> Option<Counted> {
    let mut structure = layout.root();
    let mut found = None;
    for step in place.path.split('.') {
        let numbers = structure.fields.iter().chain(&structure.tagged);
        let field = numbers.map(|&number| layout.field(number)).find(|field| &*field.name == step)?;
        let nullable = field.wire.nullable();
        let (array, compact, inner) = match field.wire {
            WireType::Fixed(_) => (false, false, None),
            WireType::String { compact, .. } | WireType::Bytes { compact, .. } => (false, compact, None),
            WireType::Struct { id, .. } => (false, true, Some(id)),
            WireType::Array { compact, element: Element::Struct(id), .. } => (true, compact, Some(id)),
            WireType::Array { compact, .. } => (true, compact, None),
        };
        found = Some(Counted { array, compact, nullable });
        if let Some(id) = inner {
            structure = layout.structure(id);
        }
    }
    // No element may be null.
    found.map(|field| match place.element {
        true => Counted { array: false, nullable: false, ..field },
        false => field,
    })
}

/// The rule that valid bytes are about.
fn valid(values: &[Value], layout: &PartLayout, bytes: &[u8]) -> &'static str {
    fn any(value: &Value, what: &dyn Fn(&Value) -> bool) -> bool {
        what(value)
            || match value {
                Value::Array(elements) => elements.iter().any(|element| any(element, what)),
                Value::Struct(value) => value.fields.iter().any(|(_, field)| any(field, what)),
                _ => false,
            }
    }
    let some = |what: &dyn Fn(&Value) -> bool| values.iter().any(|value| any(value, what));
    let not_canonical = layout.decode(bytes).is_ok_and(|decoded| !decoded.canonical);
    if some(&|value| matches!(value, Value::Float(float) if f64::from(*float).is_nan())) {
        "nan-payload"
    } else if layout.layouts().iter().zip(values).any(|((_, layout), value)| has_tag_of_other_version(layout, 0, value))
    {
        "tag-of-other-version"
    } else if some(&|value| matches!(value, Value::Struct(value) if !value.tags.is_empty())) {
        "unknown-tags"
    } else if not_canonical {
        "known-tag-default"
    } else {
        "well-formed"
    }
}

/// Whether a struct, or one inside of it, has a tag as an unknown one that other versions of it declare.
fn has_tag_of_other_version(layout: &Layout, id: u16, value: &Value) -> bool {
    let Value::Struct(value) = value else { return false };
    let declared = |tag: u32| fields_of(layout, id).iter().any(|field| field.tag == Some(tag));
    let structure = layout.structure(id);
    let mut fields = structure.fields.iter().chain(&structure.tagged).map(|&number| layout.field(number));
    value.tags.iter().any(|&(tag, _)| declared(tag))
        || fields.any(|field| match (field.wire, value.get(&field.name)) {
            (WireType::Struct { id, .. }, Some(inner)) => has_tag_of_other_version(layout, id, inner),
            (WireType::Array { element: Element::Struct(id), .. }, Some(Value::Array(elements))) => {
                elements.iter().any(|element| has_tag_of_other_version(layout, id, element))
            }
            _ => false,
        })
}

/// Offset of the first difference, what stood there, and what stands there instead.
fn change<'a>(was: &'a [u8], is: &'a [u8]) -> (usize, &'a [u8], &'a [u8]) {
    let start = was.iter().zip(is).take_while(|(was, is)| was == is).count();
    let (was, is) = (was.get(start..).unwrap_or_default(), is.get(start..).unwrap_or_default());
    let end = was.iter().rev().zip(is.iter().rev()).take_while(|(was, is)| was == is).count();
    (start, was.get(..was.len() - end).unwrap_or_default(), is.get(..is.len() - end).unwrap_or_default())
}

/// A change of bytes in words.
fn mutation(at: usize, was: &[u8], with: &[u8]) -> String {
    let (was, with) = (codec::hex(was), codec::hex(with));
    match (was.as_str(), with.as_str()) {
        ("", with) => format!("{with} put in at offset {at}"),
        (was, "") => format!("{was} taken out at offset {at}"),
        (was, with) => format!("{was} at offset {at} made {with}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use definitions::bundled;
    use kafka_conform::catalogue::Catalogue;

    /// The bundled cases got their rules without this code.
    #[test]
    fn bundled_bytes_fall_under_their_rule() {
        let cases = Catalogue::shared().vectors.cases.iter().filter(|case| case.spec.name.contains("Configs"));
        let mut rules = BTreeSet::new();
        for (case, bytes) in cases.filter_map(|case| Some((case, case.bytes.as_ref()?))) {
            let find = Find::new(bundled(), &case.spec, case.version, case.part, bytes).unwrap();
            assert_eq!(find.rule().expect(&case.id).0, case.rule.id, "{}", case.id);
            rules.insert(&case.rule.id);
        }
        assert!(rules.len() > 15, "{rules:?}");
    }

    #[test]
    fn shrinking_keeps_the_fault_and_the_size_of_a_frame() {
        // DescribeConfigs v1 with the client id "c", the resource "ab", and the flag 2.
        let frame = codec::parse_hex("00000019 0020 0001 00000007 000163 00000001 02 00026162 ffffffff 02").unwrap();
        let spec = bundled().message("DescribeConfigsRequest").unwrap();
        let mut find = Find::new(bundled(), spec, ApiVersion(1), Part::Frame, &frame).unwrap();
        find.shrink();
        assert_eq!(find.rule().unwrap().0, "bool-other");
        assert_eq!(size(find.bytes()), Some(find.bytes().len() - 4));
        assert!(find.bytes().len() < frame.len() && !find.bytes().iter().any(u8::is_ascii_lowercase));
    }
}
