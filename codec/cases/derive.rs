//! Derives codec cases from the definitions: boundary values of each field, malformed lengths, counts and tags, and
//! values that cannot be encoded. These supplement the case files. Other codecs confirm them in a separate step.

use crate::{JsonText, count_values, kebab};
use codec::{
    ApiVersion, Element, FieldDefault, FieldSpec, FieldType, Fixed, Layout, MessageSpec, NodeKind, NodeRef, Protocol,
    StructLayout, StructValue, Value, WireType,
};
use serde::Deserialize;
use serde_json::json;
use std::collections::BTreeSet;
use std::ops::Range;

/// Boundary lengths of strings and bytes. A compact length grows by one byte at 127 and at 16,383.
const LENGTHS: [usize; 4] = [1, 126, 127, 128];
/// Lengths used only at the last non-flexible and the last flexible version, because large cases slow every run.
const LONG_LENGTHS: [usize; 4] = [16_382, 16_383, 16_384, 32_767];
/// Slug suffixes of the cases that [`HowMany::Few`] keeps.
const FEW: [&str; 22] = [
    "smallest",
    "each-field",
    "true",
    "min",
    "max",
    "tenth",
    "ones",
    "null",
    "empty",
    "beyond-53-bits",
    "multi-byte",
    "unordered",
    "127",
    "every-byte",
    "default-sent",
    "not-in-version",
    "unknown-tag",
    "claims-past-end",
    "tags-past-end",
    "tag-size-past-end",
    "cut-at",
    "cut-before-tags",
];
/// Element counts. A compact count of 127 needs a second byte.
const COUNTS: [usize; 4] = [2, 126, 127, 128];
/// An element count above 1,000 and 1,024, where some codecs stop. Used only at the last non-flexible and the last
/// flexible version, and for only one array if all arrays hold structs.
const MANY: usize = 1_025;
/// The largest two-byte and the smallest three-byte compact count. Used only at the last flexible version, for one
/// array of small elements without a key, because keys make some codecs slow.
const VERY_MANY: [usize; 2] = [16_382, 16_383];
/// Maximum size of a [`VERY_MANY`] element, in JSON values and in bytes. An adapter's reply has room for four values
/// per element, and may include extra struct fields. Each run also reads and writes all the bytes several times.
const SMALL: [usize; 2] = [1, 4];
/// A string that a codec might wrongly normalize: leading and trailing spaces, a tab, line endings, composed and
/// decomposed accents, and letters that grow when their case changes.
const UNTIDY: &str = " \t\u{a0}e\u{301}\u{e9}\u{212b}\r\n\n\ra  \u{fb01}\u{130}\u{df}\u{200b}\"\\\u{fffd}\u{85}\r\n ";
/// The UUID with value 1.
const UUID_OF_ONE: [u8; 16] = 1_u128.to_be_bytes();
/// A string with two byte order marks. The leading one is an ordinary character too.
const MARKED: &str = "\u{feff}a\u{feff}";
/// The highest valid tag. KIP-482 excludes `i32::MAX`.
const HIGHEST_TAG: u32 = i32::MAX as u32 - 1;

/// How many codec cases are derived from the definitions of an API.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HowMany {
    /// All cases at every version.
    EveryVersion,
    /// All cases at the last non-flexible and the last flexible version.
    Edges,
    /// A few cases per field at those two versions, and two cases at every other version.
    #[default]
    Few,
}

/// A case at one version, before it has an id or authors.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Derived {
    /// The last part of the id, unless another case already uses it.
    pub slug: String,
    /// The rule.
    pub rule: &'static str,
    /// Citations.
    pub cite: Vec<String>,
    /// The behavior of a correct codec.
    pub requires: String,
    /// The bytes, or `None` if the encoder must reject the value.
    pub bytes: Option<Vec<u8>>,
    /// The value.
    pub value: Option<JsonText>,
    /// The acceptable values, if there are several.
    pub values: Vec<JsonText>,
    /// The message before the mutation.
    pub parent: Option<Vec<u8>>,
    /// A description of the mutation.
    pub mutation: Option<String>,
    /// Truncation lengths. If there are any, these prefixes are tested instead of the full bytes.
    pub cuts: BTreeSet<usize>,
}

/// Derives the cases of a message at one version. No two have the same bytes or the same value to reject.
pub fn derive(
    protocol: &Protocol,
    spec: &MessageSpec,
    version: ApiVersion,
    many: HowMany,
) -> Result<Vec<Derived>, codec::SpecError> {
    // The bytes of record batches do not follow from their definition.
    if crate::batches::are(spec) {
        return Ok(Vec::new());
    }
    let protocol = definitions::home(protocol, &spec.name);
    let layout = layout_as_of(protocol, spec, version)?;
    let spec = layout.spec();
    let layouts = spec.valid_versions.iter().map(|version| protocol.layout(&spec.name, version));
    let layouts = layouts.collect::<Result<Vec<_>, _>>()?;
    let next = layouts.iter().find(|next| next.version().0 == version.0 + 1);
    // Large cases are worth their cost only at the last version of each encoding.
    let edge = next.is_none_or(|next| next.flexible() != layout.flexible());
    // Only one request uses header version 0, which fixes two of its three fields.
    let of_one_request = &*spec.name == "RequestHeader" && version == ApiVersion(0);
    let mut maker = Maker::new(&layout, &layouts, unused_tag(spec), many);
    match many {
        _ if of_one_request => maker.header_of_one_request(),
        HowMany::EveryVersion => maker.all(edge),
        HowMany::Edges if edge || lacks_tags(spec, version) => maker.all(edge),
        HowMany::Edges => maker.between_edges(),
        HowMany::Few => {
            maker.smallest_case();
            maker.each_field();
            if edge {
                maker.all(false);
                maker.keep_few();
            }
        }
    }
    let mut made = maker.made;
    let mut bytes: BTreeSet<Vec<u8>> = BTreeSet::new();
    let mut refused: BTreeSet<Option<JsonText>> = BTreeSet::new();
    made.retain_mut(|case| match &case.bytes {
        Some(whole) if !case.cuts.is_empty() => {
            case.cuts.retain(|cut| whole.get(..*cut).is_some_and(|prefix| !bytes.contains(prefix)));
            !case.cuts.is_empty()
        }
        Some(whole) => bytes.insert(whole.clone()),
        None => refused.insert(case.value.clone()),
    });
    Ok(made)
}

/// Returns a message and all its variants with a single change, to test that a peer survives them. The cases have bytes
/// but no decoded values.
pub fn changes(
    protocol: &Protocol,
    spec: &MessageSpec,
    version: ApiVersion,
    many: HowMany,
    base: &Value,
) -> Result<Vec<Derived>, codec::SpecError> {
    let layout = layout_as_of(protocol, spec, version)?;
    let mut maker = Maker::new(&layout, &[], unused_tag(layout.spec()), many);
    maker.bytes = codec::encode(&layout, base).unwrap_or_default();
    maker.smallest = base.clone();
    maker.bytes_only = true;
    maker.all(false);
    Ok(maker.made)
}

/// The layout of a version, whose definition lacks what later releases have added.
fn layout_as_of(protocol: &Protocol, spec: &MessageSpec, version: ApiVersion) -> Result<Layout, codec::SpecError> {
    Layout::new(&crate::releases::as_of(protocol.layout(&spec.name, version)?.spec(), version), version)
}

/// Whether this version is flexible and lacks a tagged field of another version.
fn lacks_tags(spec: &MessageSpec, version: ApiVersion) -> bool {
    let structs = spec.structs.values().map(|structure| &structure.fields);
    let mut fields = structs.chain([&spec.fields]).flatten();
    spec.flexible_versions.contains(version)
        && fields.any(|field| field.tag.is_some() && !field.versions.contains(version))
}

/// Returns a struct's fields across all versions. `id` 0 is the message itself.
pub fn fields_of(layout: &Layout, id: u16) -> &[FieldSpec] {
    let spec = layout.spec();
    let inner = spec.structs.get(&layout.structure(id).name).filter(|_| id > 0);
    inner.map_or(&spec.fields, |structure| &structure.fields)
}

/// The highest tag that a struct of the message declares at any version.
pub fn highest_tag(spec: &MessageSpec) -> Option<u32> {
    let of = |fields: &[FieldSpec]| fields.iter().filter_map(|field| field.tag).max();
    spec.structs.values().filter_map(|structure| of(&structure.fields)).max().max(of(&spec.fields))
}

/// A tag that no struct of the message declares at any version.
fn unused_tag(spec: &MessageSpec) -> u32 {
    highest_tag(spec).map_or(9, |tag| tag + 10)
}

/// Unknown tagged fields by tag.
type Tags = Vec<(u32, Vec<u8>)>;

/// Builds the cases of one layout.
struct Maker<'l> {
    layout: &'l Layout,
    /// The layouts of all versions.
    others: &'l [std::sync::Arc<Layout>],
    /// A tag that no version declares.
    tag: u32,
    many: HowMany,
    /// The smallest message.
    smallest: Value,
    /// The encoding of `smallest`.
    bytes: Vec<u8>,
    /// Skip long arrays and decoded values. Computing the values takes most of the time.
    bytes_only: bool,
    made: Vec<Derived>,
}

/// A field or non-struct array element, with its path and a message that contains it.
struct Place<'l> {
    base: Value,
    path: String,
    field: &'l codec::Field,
    /// The type of the field or element.
    wire: WireType,
}

impl Place<'_> {
    /// The name used in case sentences.
    fn name(&self) -> String {
        name(&self.path, Some(self.wire))
    }

    /// The slug of a case about this place.
    fn slug(&self, what: &str) -> String {
        slug(&self.path, Some(self.wire), what)
    }

    /// The tag, if this is a tagged field.
    fn tag(&self) -> Option<u32> {
        self.field.tag.filter(|_| !self.path.ends_with(']'))
    }
}

/// A struct, with its path and a message that contains it.
struct Reached {
    base: Value,
    path: String,
    /// The struct's index in the layout.
    id: u16,
}

impl<'l> Maker<'l> {
    fn new(layout: &'l Layout, others: &'l [std::sync::Arc<Layout>], tag: u32, many: HowMany) -> Maker<'l> {
        let smallest = layout.smallest_instance();
        let bytes = codec::encode(layout, &smallest).unwrap_or_default();
        Maker { layout, others, tag, many, smallest, bytes, bytes_only: false, made: Vec::new() }
    }

    /// Adds cases for the header of ControlledShutdown version 0, in which only the correlation id can vary.
    fn header_of_one_request(&mut self) {
        for (name, number) in [("RequestApiKey", 7), ("RequestApiVersion", 0)] {
            self.smallest = with(&self.smallest, name, Value::Integer(number));
        }
        self.bytes = codec::encode(self.layout, &self.smallest).unwrap_or_default();
        let smallest = self.smallest.clone();
        let requires = "The header of ControlledShutdown version 0 ends with the correlation id.";
        self.valid("smallest", "well-formed", "", None, &smallest, requires.into());
        let (mut places, mut structs) = (Vec::new(), Vec::new());
        self.reach(0, &smallest, "", &mut places, &mut structs);
        for place in places.iter().filter(|place| place.path == "CorrelationId") {
            self.boundaries(place, true);
        }
        self.cuts();
    }

    /// Adds the few cases for a non-edge version: fields that the next version adds, and string elements, which no
    /// other case at such a version covers.
    fn between_edges(&mut self) {
        let (mut places, mut structs) = (Vec::new(), Vec::new());
        let smallest = self.smallest.clone();
        self.reach(0, &smallest, "", &mut places, &mut structs);
        let next = ApiVersion(self.layout.version().0 + 1);
        for reached in &structs {
            self.absent_fields(reached, |field| field.versions.contains(next));
        }
        let text = |place: &Place<'_>| place.path.ends_with(']') && !matches!(place.wire, WireType::Fixed(_));
        if places.iter().any(text) {
            self.smallest_case();
            self.mutations(|edit| {
                edit.slug.ends_with("-element-null") || edit.slug.ends_with("-element-claims-past-end")
            });
        }
    }

    /// Adds the smallest message, which is the parent of the mutated cases.
    fn smallest_case(&mut self) {
        let requires = "The smallest legal message has one element in each array: the codec decodes and encodes it.";
        self.valid("smallest", "well-formed", "", None, &self.smallest.clone(), requires.into());
    }

    /// Adds a message with a distinct value in every field and two elements in each array.
    fn each_field(&mut self) {
        let value = self.numbered(self.layout.root(), &mut 0);
        let requires = "Each field has its own value: the codec uses the right position, width and encoding for each.";
        self.valid("each-field", "well-formed", "", None, &value, requires.into());
    }

    /// Builds a struct whose fields hold increasing numbers, or strings that contain them.
    fn numbered(&self, structure: &StructLayout, count: &mut i64) -> Value {
        let fields = structure.fields.iter().chain(&structure.tagged).map(|&number| {
            let field = self.layout.field(number);
            (field.name.clone(), self.numbered_value(field.wire, &field.name, count))
        });
        Value::Struct(StructValue { fields: fields.collect(), tags: Vec::new() })
    }

    fn numbered_value(&self, wire: WireType, name: &str, count: &mut i64) -> Value {
        match wire {
            WireType::Struct { id, .. } => return self.numbered(self.layout.structure(id), count),
            WireType::Array { compact, element, .. } => {
                let element = element_wire(element, compact);
                return Value::Array((0..2).map(|_| self.numbered_value(element, name, count)).collect());
            }
            _ => *count += 1,
        }
        // Set the highest byte too, to test the field's width.
        let wide = |bytes: u32| Value::Integer((1 << (8 * (bytes - 1))) + *count);
        let digit = u8::try_from(*count % 127 + 1).unwrap_or(1);
        match wire {
            WireType::Fixed(Fixed::Bool) => Value::Bool(*count % 2 == 1),
            WireType::Fixed(Fixed::Int8) => Value::Integer(digit.into()),
            WireType::Fixed(Fixed::Uuid) => Value::Uuid([digit; 16]),
            WireType::Fixed(Fixed::Float64) => Value::Float((*count as f64 + 0.5).into()),
            WireType::Fixed(fixed) => wide(fixed.size().into()),
            WireType::Bytes { records: false, .. } => Value::Bytes(vec![digit; 3]),
            WireType::String { .. } => Value::String(format!("{}{count}", name.to_lowercase().get(..1).unwrap_or("x"))),
            other => self.layout.smallest_value(other),
        }
    }

    /// Keeps only the most informative cases and their parents.
    fn keep_few(&mut self) {
        let ends =
            |slug: &str, end: &str| slug.strip_suffix(end).is_some_and(|rest| rest.is_empty() || rest.ends_with('-'));
        let telling = |case: &Derived| FEW.iter().any(|end| ends(&case.slug, end));
        let changed = self.made.iter().filter(|case| telling(case)).filter_map(|case| case.parent.clone());
        let changed: BTreeSet<Vec<u8>> = changed.collect();
        self.made.retain(|case| telling(case) || case.bytes.as_ref().is_some_and(|bytes| changed.contains(bytes)));
        // Truncation inside a field finds the same bugs as truncation between fields.
        let Ok(decoded) = codec::decode(self.layout, &self.bytes) else { return };
        let mut within = BTreeSet::new();
        decoded.view().walk(&mut |_, _, node| _ = within.insert((node.node().end as usize).saturating_sub(1)));
        self.made.retain_mut(|case| {
            let is_cut = !case.cuts.is_empty();
            case.cuts.retain(|cut| within.contains(cut));
            !is_cut || !case.cuts.is_empty()
        });
    }

    fn all(&mut self, edge: bool) {
        self.smallest_case();
        let smallest = self.smallest.clone();
        let (mut places, mut structs) = (Vec::new(), Vec::new());
        self.reach(0, &smallest, "", &mut places, &mut structs);
        for place in &places {
            self.boundaries(place, edge);
        }
        for reached in &structs {
            if self.layout.structure(reached.id).flexible {
                self.unknown_tags(&reached.base, &reached.path, edge);
                self.tags_of_other_versions(reached);
            }
        }
        if edge {
            self.many_elements(&places);
            self.very_many_elements(&places);
        }
        for reached in &structs {
            self.absent_fields(reached, |_| true);
        }
        self.mutations(|_| true);
        for place in &places {
            self.tagged_mutations(place);
        }
        self.cuts();
    }

    /// Collects every field and struct of the layout, each with a message in which its path exists.
    fn reach(&self, id: u16, base: &Value, path: &str, places: &mut Vec<Place<'l>>, structs: &mut Vec<Reached>) {
        let layout = self.layout;
        let structure = layout.structure(id);
        structs.push(Reached { base: base.clone(), path: path.to_owned(), id });
        for &number in structure.fields.iter().chain(&structure.tagged) {
            let field = layout.field(number);
            let path = if path.is_empty() { field.name.to_string() } else { format!("{path}.{}", field.name) };
            places.push(Place { base: base.clone(), path: path.clone(), field, wire: field.wire });
            // The base message may already have elements. A tagged field has its default until it is set.
            let has_own = match value_at(base, &path) {
                Some(Value::Array(elements)) => !elements.is_empty(),
                found => matches!(found, Some(Value::Struct(_))),
            };
            let one = || match has_own && field.tag.is_none() {
                true => base.clone(),
                false => with(base, &path, layout.smallest_value(field.wire)),
            };
            let (inner, step) = match field.wire {
                WireType::Struct { id, .. } => (id, ""),
                WireType::Array { element: Element::Struct(id), .. } => (id, "[0]"),
                WireType::Array { compact, element, .. } => {
                    let wire = element_wire(element, compact);
                    places.push(Place { base: one(), path: format!("{path}[0]"), field, wire });
                    continue;
                }
                _ => continue,
            };
            let base = one();
            self.reach(inner, &base, &format!("{path}{step}"), places, structs);
        }
    }

    /// Adds a message over 64 KiB: three elements, each with a string of maximum length.
    fn over_64_kib(&mut self, place: &Place<'_>) {
        let Place { base, path, field, .. } = place;
        let WireType::Array { element: Element::Struct(id), .. } = field.wire else { return };
        let mut fields = self.layout.structure(id).fields.iter().map(|&number| self.layout.field(number));
        let Some(text) = fields.find(|field| matches!(field.wire, WireType::String { .. })) else { return };
        let Value::Array(one) = self.layout.smallest_value(field.wire) else { return };
        let long = |letter: &str| {
            one.iter().map(|one| with(one, &text.name, Value::String(letter.repeat(32_767)))).collect::<Vec<_>>()
        };
        let value = with(base, path, Value::Array(["a", "b", "c"].into_iter().flat_map(long).collect()));
        let requires =
            format!("A message may be larger than 64 KiB: the codec handles long strings in {}.", plain(path));
        self.valid(&format!("{}-over-64-kib", kebab_path(path)), "well-formed", path, None, &value, requires);
    }

    /// Builds `count` elements that are equal except for an increasing key, if they have one.
    fn elements(&self, wire: WireType, count: usize) -> Option<Vec<Value>> {
        let Value::Array(one) = self.layout.smallest_value(wire) else { return None };
        let one = one.into_iter().next()?;
        let WireType::Array { element: Element::Struct(id), .. } = wire else { return Some(vec![one; count]) };
        let structure = self.layout.structure(id);
        let mut fields = structure.fields.iter().map(|&number| self.layout.field(number));
        let is_key = |field: &&codec::Field| field.map_key && field.wire != WireType::Fixed(Fixed::Int8);
        let Some(key) = fields.find(is_key) else { return Some(vec![one; count]) };
        let numbered = |number: usize| {
            let text = matches!(key.wire, WireType::String { .. });
            let number = i64::try_from(number).ok()?;
            let value = if text { Value::String(number.to_string()) } else { Value::Integer(number) };
            Some(with(&one, &key.name, value))
        };
        if count == 1 {
            return Some(vec![one]);
        }
        // 126 tests nothing that 127 and 128 do not.
        (count != 126).then(|| (0..count).filter_map(numbered).collect())
    }

    /// Cites the field at `path`, and `also` if given.
    fn cite(&self, path: &str, also: Option<&str>) -> Vec<String> {
        let steps = path.split('.').map(|step| step.split('[').next().unwrap_or(step));
        let field = steps
            .filter(|step| !step.is_empty() && *step != "_tags")
            .fold(self.layout.spec().name.to_string(), |all, step| all + "." + step);
        [field].into_iter().chain(also.map(str::to_owned)).collect()
    }

    /// Adds a value that every codec must encode to the same bytes and decode again.
    fn valid(
        &mut self,
        slug: &str,
        rule: &'static str,
        path: &str,
        also: Option<&'static str>,
        value: &Value,
        requires: String,
    ) {
        let Ok(bytes) = codec::encode(self.layout, value) else { return };
        let Some(stated) = self.stated(&bytes) else { return };
        self.made.push(Derived {
            slug: slug.to_owned(),
            rule,
            cite: self.cite(path, also),
            requires,
            bytes: Some(bytes),
            value: Some(stated),
            ..Derived::default()
        });
    }

    /// Decodes bytes to JSON with every field explicit. Returns `None` if decoding fails.
    fn stated(&self, bytes: &[u8]) -> Option<JsonText> {
        if self.bytes_only {
            return Some(JsonText::from(&Value::Null));
        }
        let decoded = codec::decode(self.layout, bytes).ok()?;
        Some(JsonText::from(&decoded.view().value()))
    }

    fn boundaries(&mut self, place: &Place<'_>, edge: bool) {
        let Place { base, path, field, wire } = place;
        let name = place.name();
        let slug = |what: &str| place.slug(what);
        let as_it_is = |what: &str| format!("{name} may be {what}: the codec decodes and encodes it unchanged.");
        let long = if edge { &LONG_LENGTHS[..] } else { &[] };
        let mut put = |what: &str, value: Value, requires: String| {
            // A tagged field with its default is omitted, which the smallest message already covers.
            if place.tag().is_none() || value != field.default {
                self.valid(&slug(what), "well-formed", path, None, &with(base, path, value), requires);
            }
        };
        match *wire {
            WireType::Fixed(Fixed::Bool) => put("true", Value::Bool(true), as_it_is("true")),
            WireType::Fixed(Fixed::Uuid) => {
                put("one", Value::Uuid(UUID_OF_ONE), as_it_is("the UUID with value 1"));
                put("ones", Value::Uuid([255; 16]), as_it_is("a UUID with all bits set"));
            }
            WireType::Fixed(Fixed::Float64) => {
                for (what, number) in [
                    ("min", f64::MIN),
                    ("max", f64::MAX),
                    ("tenth", 0.1),
                    ("minus-zero", -0.0),
                    ("infinite", f64::INFINITY),
                ] {
                    put(what, Value::Float(number.into()), as_it_is(&format!("{number:e}")));
                }
            }
            WireType::Fixed(fixed) => {
                let Some((lowest, highest)) = fixed.integer_range() else { return };
                // The smallest positive integer that a double cannot hold. Some languages have only doubles.
                let beyond = ("beyond-53-bits", (1 << 53) + 1);
                let numbers = [("min", lowest), ("minus-one", -1), ("zero", 0), ("one", 1), beyond, ("max", highest)];
                for (what, number) in numbers {
                    // The smallest message already covers zero, except in tagged fields, which it omits.
                    let new = number != 0 || what == "zero" && place.tag().is_some();
                    if (lowest..=highest).contains(&number) && new {
                        put(what, Value::Integer(number), as_it_is(&number.to_string()));
                    }
                }
            }
            WireType::String { compact, nullable } => {
                if nullable {
                    put("null", Value::Null, as_it_is("null, which differs from an empty string"));
                }
                if place.tag().is_some() {
                    // For untagged fields, the smallest message covers this.
                    put("empty", Value::String(String::new()), as_it_is("empty"));
                }
                for (what, text) in [("multi-byte", "grün 水 😀"), ("nul-inside", "a\0b")] {
                    put(what, Value::String(text.into()), as_it_is("any UTF-8"));
                }
                for length in LENGTHS.iter().chain(long) {
                    put(
                        &length.to_string(),
                        Value::String("a".repeat(*length)),
                        as_it_is(&format!("of length {length}")),
                    );
                }
                let requires = format!(
                    "{name} may be any UTF-8: the codec preserves whitespace, line endings and accents, and \
                     trims nothing."
                );
                put("untidy", Value::String(UNTIDY.into()), requires);
                let requires =
                    format!("A byte order mark at the start of {name} is part of the string: the codec preserves it.");
                put("byte-order-mark", Value::String(MARKED.into()), requires);
                self.too_long(place, compact);
            }
            WireType::Bytes { nullable, records, .. } => {
                if nullable {
                    put("null", Value::Null, as_it_is("null, which differs from empty bytes"));
                }
                if !records {
                    put("every-byte", Value::Bytes((0..=255).rev().collect()), as_it_is("any bytes"));
                }
                for length in LENGTHS.iter().chain(long).filter(|_| !records) {
                    put(
                        &length.to_string(),
                        Value::Bytes(vec![0xfe; *length]),
                        as_it_is(&format!("of length {length}")),
                    );
                }
            }
            WireType::Struct { nullable, .. } => {
                if nullable {
                    put("null", Value::Null, as_it_is("null"));
                }
            }
            WireType::Array { nullable, .. } => {
                if nullable {
                    put("null", Value::Null, as_it_is("null, which differs from an empty array"));
                }
                put("empty", Value::Array(Vec::new()), as_it_is("empty"));
                // The smallest message already covers one element, except in tagged fields, which it omits.
                let one = place.tag().map(|_| 1);
                let counts = if self.bytes_only { &[][..] } else { &COUNTS[..] };
                for count in one.into_iter().chain(counts.iter().copied()) {
                    let Some(elements) = self.elements(field.wire, count) else { continue };
                    self.counted_elements(place, count, &with(base, path, Value::Array(elements)));
                }
                self.orders(place);
                if edge && !path.contains('.') {
                    self.over_64_kib(place);
                }
            }
        }
        if !wire.nullable() && !matches!(wire, WireType::Fixed(_)) {
            let value = with(base, path, Value::Null);
            let requires = format!("The encoder rejects a null {name}, which is not nullable in this version.");
            let slug = format!("encode-{}", place.slug("null"));
            self.refused(&slug, "encode-not-encodable", path, &value, requires);
        }
        if let Some(tag) = place.tag() {
            self.explicit_default(place, tag);
        }
    }

    /// Adds a case with [`MANY`] elements for each non-struct array. If there is no such array, uses the array with the
    /// smallest structs and leaves their nested arrays empty.
    fn many_elements(&mut self, places: &[Place<'_>]) {
        let lists = places.iter().filter_map(|place| {
            let WireType::Array { element, .. } = place.wire else { return None };
            let mut elements = self.elements(place.wire, MANY)?;
            elements.iter_mut().for_each(empty_lists);
            let value = with(&place.base, &place.path, Value::Array(elements));
            Some((place, matches!(element, Element::Struct(_)), value))
        });
        let (structs, plain): (Vec<_>, Vec<_>) = lists.partition(|(_, structs, _)| *structs);
        let size = |value: &Value| codec::encode(self.layout, value).map_or(usize::MAX, |bytes| bytes.len());
        let smallest = structs.into_iter().min_by_key(|(.., value)| size(value)).filter(|_| plain.is_empty());
        for (place, _, value) in plain.into_iter().chain(smallest) {
            self.counted_elements(place, MANY, &value);
        }
    }

    /// Adds cases around the three-byte compact count for the array with the smallest elements, if they are small
    /// enough.
    fn very_many_elements(&mut self, places: &[Place<'_>]) {
        if !self.layout.flexible() {
            return;
        }
        let has_key = |element: Element| match element {
            Element::Struct(id) => {
                self.layout.structure(id).fields.iter().any(|&number| self.layout.field(number).map_key)
            }
            _ => false,
        };
        let of_count = |place: &Place<'_>, count: usize| {
            let mut elements = self.elements(place.wire, count)?;
            elements.iter_mut().for_each(empty_lists);
            Some(with(&place.base, &place.path, Value::Array(elements)))
        };
        // Compare two short arrays to measure one element, in JSON values and in bytes.
        let size = |place: &Place<'_>| {
            let sizes = |count: usize| {
                let value = of_count(place, count)?;
                let bytes = codec::encode(self.layout, &value).ok()?.len();
                Some([count_values(JsonText::from(&value).as_str()), bytes])
            };
            let ([more, longer], [few, short]) = (sizes(3)?, sizes(2)?);
            Some([more - few, longer - short])
        };
        let lists = places.iter().filter(
            |place| matches!(place.wire, WireType::Array { element, .. } if !has_key(element) && place.tag().is_none()),
        );
        let sized = lists
            .filter_map(|place| Some((size(place)?, place)))
            .filter(|(size, _)| size[0] <= SMALL[0] && size[1] <= SMALL[1]);
        let Some((_, place)) = sized.min_by_key(|(size, _)| *size) else { return };
        let values = VERY_MANY.map(|count| (count, of_count(place, count)));
        for (count, value) in values {
            if let Some(value) = value {
                self.counted_elements(place, count, &value);
            }
        }
    }

    /// Adds a case for an array of `count` elements.
    fn counted_elements(&mut self, place: &Place<'_>, count: usize, value: &Value) {
        let name = place.name();
        let requires = match count {
            1 => format!("{name} may have one element: the codec decodes and encodes it."),
            _ => format!("{name} may have {count} elements: the codec decodes and encodes them all."),
        };
        self.valid(&place.slug(&count.to_string()), "well-formed", &place.path, None, value, requires);
    }

    /// Adds a case with unsorted elements and, unless they have a key, one with a duplicate.
    fn orders(&mut self, place: &Place<'_>) {
        let Place { base, path, field, .. } = place;
        let Some((elements, keyed)) = self.three_elements(field.wire) else { return };
        let name = place.name();
        let of = |numbers: &[usize]| {
            let elements = numbers.iter().filter_map(|&number| elements.get(number).cloned());
            with(base, path, Value::Array(elements.collect()))
        };
        let requires = format!("The order of {name} matters: the codec does not sort or reverse the elements.");
        self.valid(&place.slug("unordered"), "well-formed", path, None, &of(&[2, 0, 1]), requires);
        if !keyed {
            let requires = format!("{name} may have a duplicate element: the codec keeps both copies in place.");
            self.valid(&place.slug("repeated"), "well-formed", path, None, &of(&[1, 0, 1]), requires);
        }
    }

    /// Returns three distinct elements in ascending order, and whether they have a key. Structs differ in their key,
    /// else in their first string or integer, else in the length of their first array.
    fn three_elements(&self, wire: WireType) -> Option<([Value; 3], bool)> {
        let WireType::Array { compact, element, .. } = wire else { return None };
        let Element::Struct(id) = element else {
            return Some((self.three_values(element_wire(element, compact))?, false));
        };
        let one = self.layout.smallest_value(WireType::Struct { id, nullable: false });
        let fields = self.layout.structure(id).fields.iter().map(|&number| self.layout.field(number));
        let fields: Vec<&codec::Field> = fields.collect();
        let is_list = |field: &codec::Field| matches!(field.wire, WireType::Array { .. });
        let plain = |field: &codec::Field| !is_list(field) && self.three_values(field.wire).is_some();
        // An int8 key is only the type half of a (type, name) key.
        let key = fields.iter().find(|field| field.map_key && field.wire != WireType::Fixed(Fixed::Int8));
        let differs = key.or_else(|| fields.iter().find(|field| plain(field)));
        let field = differs.or_else(|| fields.iter().find(|field| is_list(field)))?;
        Some((self.three_values(field.wire)?.map(|value| with(&one, &field.name, value)), key.is_some()))
    }

    /// Returns three distinct values in ascending order (arrays by length), or `None` for an unordered type.
    fn three_values(&self, wire: WireType) -> Option<[Value; 3]> {
        Some(match wire {
            WireType::Fixed(fixed) if fixed.integer_range().is_some() => [1, 2, 3].map(Value::Integer),
            WireType::Fixed(Fixed::Uuid) => [[1; 16], [2; 16], [3; 16]].map(Value::Uuid),
            WireType::String { .. } => ["a", "b", "c"].map(|text| Value::String(text.to_owned())),
            WireType::Bytes { records: false, .. } => [1, 2, 3].map(|byte| Value::Bytes(vec![byte])),
            WireType::Array { .. } => {
                let Value::Array(one) = self.layout.smallest_value(wire) else { return None };
                [0, 1, 2].map(|count| Value::Array(one.iter().cycle().take(count).cloned().collect()))
            }
            _ => return None,
        })
    }

    /// Adds a string too long for an int16 length. A compact length can encode it, but Kafka still rejects it.
    fn too_long(&mut self, place: &Place<'_>, compact: bool) {
        let Place { base, path, .. } = place;
        let value = with(base, path, Value::String("a".repeat(32_768)));
        let name = place.name();
        if compact {
            let Ok(bytes) = codec::encode(self.layout, &value) else { return };
            let value = self.stated(&bytes);
            self.made.push(Derived {
                slug: place.slug("32768"),
                rule: "compact-string-long",
                cite: self.cite(path, Some("guide:protocol-primitive-types")),
                requires: format!(
                    "If {name} has 32768 bytes, one over the string limit, the decoder rejects it \
                 or reads it in full."
                ),
                bytes: Some(bytes),
                value,
                parent: Some(self.bytes.clone()),
                mutation: Some(format!("{name} made 32768 bytes long")),
                ..Derived::default()
            });
        } else {
            let requires =
                format!("The encoder rejects a 32768-byte {name} instead of letting the int16 length overflow.");
            let slug = format!("encode-{}", place.slug("32768"));
            self.refused(&slug, "encode-not-encodable", path, &value, requires);
        }
    }

    /// Adds a value that an encoder must reject.
    fn refused(&mut self, slug: &str, rule: &'static str, path: &str, value: &Value, requires: String) {
        self.made.push(Derived {
            slug: slug.to_owned(),
            rule,
            cite: self.cite(path, None),
            requires,
            value: Some(JsonText::from(value)),
            ..Derived::default()
        });
    }

    /// Adds a tagged field that is sent with its default.
    fn explicit_default(&mut self, place: &Place<'_>, tag: u32) {
        let Place { base, path, field, .. } = place;
        let Ok(bytes) = codec::encode(self.layout, base) else { return };
        let holder = path.rsplit_once('.').map_or("", |(holder, _)| holder);
        let Some(end) = tag_section(self.layout, &bytes, holder) else { return };
        let size = u32::try_from(field.default_bytes.len()).unwrap_or(u32::MAX);
        let section = tagged_fields(&[tagged_field(tag, size, &field.default_bytes)]);
        let Some(bytes) = replaced(&bytes, end..end + 1, &section) else { return };
        let name = plain(path);
        let value = self.stated(&bytes);
        self.made.push(Derived {
            slug: format!("{}-default-sent", kebab_path(path)),
            rule: "known-tag-default",
            cite: self.cite(path, Some("KIP-482")),
            requires: format!("The decoder accepts {name} sent with its default, although encoders omit it."),
            bytes: Some(bytes),
            value,
            parent: Some(self.bytes.clone()),
            mutation: Some(format!("{name} sent with its default")),
            ..Derived::default()
        });
    }

    /// Unknown tagged fields at the end of a struct.
    fn unknown_tags(&mut self, base: &Value, path: &str, edge: bool) {
        let tag = self.tag;
        let of = if path.is_empty() { "the message".to_owned() } else { plain(path) };
        let prefix = if path.is_empty() { "unknown".to_owned() } else { format!("{}-unknown", kebab_path(path)) };
        let mut sets: Vec<(&str, &str, Tags)> = vec![
            ("tag", "one", vec![(tag, vec![0xaa])]),
            ("tag-empty", "one with an empty payload", vec![(tag, Vec::new())]),
            ("tags", "three", vec![(tag, vec![1]), (tag + 1, Vec::new()), (200, vec![2, 3])]),
            ("tag-highest", "one with the highest valid tag", vec![(HIGHEST_TAG, vec![0xaa, 0xbb])]),
            ("tag-128", "one of 128 bytes", vec![(tag, vec![0xcc; 128])]),
        ];
        let declared = |number: u32| self.layout.fields().iter().any(|field| field.tag == Some(number));
        if !declared(0) && self.tag == 9 {
            sets.push(("tag-zero", "one with tag 0", vec![(0, vec![0xaa])]));
        }
        if edge {
            sets.push(("tag-16384", "one of 16384 bytes", vec![(tag, vec![0xcc; 16_384])]));
        }
        for (slug, what, tags) in sets {
            let requires = format!(
                "Unknown tagged fields may appear in {of} (here {what}): the decoder skips them by their size \
                 and reads the rest correctly."
            );
            let value = with_tags(base, path, tags);
            self.valid(&format!("{prefix}-{slug}"), "unknown-tags", path, Some("KIP-482"), &value, requires);
        }
        if path.is_empty() {
            let descending = with_tags(base, path, vec![(tag + 1, vec![2]), (tag, vec![1])]);
            let requires = "The encoder rejects out-of-order tagged fields or writes them in ascending order.";
            self.refused("encode-tags-descending", "encode-tags-unordered", path, &descending, requires.to_owned());
        }
    }

    /// Adds tags that only other versions declare, each with a valid payload and with an arbitrary byte.
    fn tags_of_other_versions(&mut self, reached: &Reached) {
        let Reached { base, path, id } = reached;
        let Ok(bytes) = codec::encode(self.layout, base) else { return };
        let Some(at) = tag_section(self.layout, &bytes, path) else { return };
        let declared: Vec<u32> =
            self.layout.structure(*id).tagged.iter().filter_map(|&n| self.layout.field(n).tag).collect();
        for field in fields_of(self.layout, *id) {
            let Some(tag) = field.tag.filter(|tag| !declared.contains(tag)) else { continue };
            let Some(content) = self.content_of_other_version(path, &field.name) else { continue };
            let holder = if path.is_empty() { "the message".to_owned() } else { plain(path) };
            for (slug, what, content) in
                [("", "with that version's payload", content), ("-one-byte", "with a single byte", vec![0xaa])]
            {
                let section =
                    tagged_fields(&[tagged_field(tag, u32::try_from(content.len()).unwrap_or(u32::MAX), &content)]);
                let Some(changed) = replaced(&bytes, at..at + 1, &section) else { continue };
                let value = self.stated(&changed);
                let slug = format!("tag-{tag}-of-other-version{slug}");
                self.made.push(Derived {
                    slug: if path.is_empty() { slug } else { format!("{}-{slug}", kebab_path(path)) },
                    rule: "tag-of-other-version",
                    cite: self.cite(path, Some("KIP-482")),
                    requires: format!(
                        "Only other versions declare tag {tag} of {holder}: the decoder rejects it, or skips or \
                         decodes it and reads the rest correctly."
                    ),
                    bytes: Some(changed),
                    value,
                    parent: Some(self.bytes.clone()),
                    mutation: Some(format!("tagged field {tag} of another version added to {holder}, {what}")),
                    ..Derived::default()
                });
            }
        }
    }

    /// Returns a non-default payload of a tagged field, from the first version that has the field.
    fn content_of_other_version(&self, holder: &str, name: &str) -> Option<Vec<u8>> {
        self.others.iter().find_map(|layout| {
            let field = layout.fields().iter().find(|field| *field.name == *name && field.tag.is_some())?;
            let path = if holder.is_empty() { name.to_owned() } else { format!("{holder}.{name}") };
            let value = match field.wire {
                WireType::Fixed(Fixed::Uuid) => Value::Uuid(UUID_OF_ONE),
                wire => layout.smallest_value(wire),
            };
            let bytes = codec::encode(layout, &with(&layout.smallest_instance(), &path, value)).ok()?;
            let decoded = codec::decode(layout, &bytes).ok()?;
            let node = decoded.view().get(&path)?.node();
            bytes.get(node.start as usize..node.end as usize).map(<[u8]>::to_vec)
        })
    }

    /// Adds cases that pass fields of other versions to this version's encoder.
    fn absent_fields(&mut self, reached: &Reached, wanted: impl Fn(&FieldSpec) -> bool) {
        let Reached { base, path, id } = reached;
        let version = self.layout.version();
        for field in fields_of(self.layout, *id) {
            if field.versions.contains(version) || field.ignorable || !wanted(field) {
                continue;
            }
            // Avoid the default, which an encoder may always omit.
            let value = match (&field.field_type, &field.default) {
                (FieldType::Fixed(Fixed::Bool), default) => Value::Bool(*default != FieldDefault::Integer(1)),
                (FieldType::String, default) => {
                    Value::String(if *default == FieldDefault::Text("x".into()) { "y" } else { "x" }.into())
                }
                (kind, default) if kind.integer_range().is_some() => {
                    Value::Integer(if *default == FieldDefault::Integer(7) { 8 } else { 7 })
                }
                (FieldType::Array(_), _) => match self.of_other_version(path, &field.name) {
                    Some(value) => value,
                    None => continue,
                },
                _ => continue,
            };
            let path = if path.is_empty() { field.name.to_string() } else { format!("{path}.{}", field.name) };
            let requires =
                format!("{} is not in this version: the encoder rejects it or omits it entirely.", plain(&path));
            let slug = format!("encode-{}-not-in-version", kebab_path(&path));
            self.refused(&slug, "encode-field-not-in-version", &path, &with(base, &path, value), requires);
        }
    }

    /// Returns the smallest value of a field that this version lacks, from the first version that has it.
    fn of_other_version(&self, holder: &str, name: &str) -> Option<Value> {
        self.others.iter().find_map(|layout| {
            let mut value = layout.smallest_instance();
            let Value::Struct(fields) = at(&mut value, holder)? else { return None };
            // A tagged field has its default in the smallest message, which would test nothing.
            let tagged = layout.fields().iter().find(|field| *field.name == *name && field.tag.is_some());
            tagged.map(|field| layout.smallest_value(field.wire)).or_else(|| fields.get(name).cloned())
        })
    }

    /// Adds every mutation of each length, count, boolean and tag section of the smallest message.
    fn mutations(&mut self, wanted: impl Fn(&Edit) -> bool) {
        let mut edits = Vec::new();
        if let Ok(decoded) = codec::decode(self.layout, &self.bytes) {
            let mut edit =
                |path: &str, node: NodeRef<'_>| self.edits_of(node, &self.bytes, &mut Edits::new(path, &mut edits));
            decoded.view().walk(&mut |path, _, node| edit(path, node));
        }
        let mut whole = Edits::new("", &mut edits);
        for (slug, more, mutation) in [
            ("one-byte-left-over", vec![0], "a zero byte added at the end"),
            ("bytes-left-over", vec![0xff; 4], "four ff bytes added at the end"),
        ] {
            let requires = "The decoder rejects trailing bytes, or reports them and returns the same value.";
            let end = self.bytes.len();
            whole.add(slug, "left-over", end..end, more, requires.to_owned(), mutation.to_owned());
        }
        for edit in edits.into_iter().filter(wanted) {
            let Some(changed) = replaced(&self.bytes, edit.span.clone(), &edit.with) else { continue };
            self.mutated(&self.smallest.clone(), None, edit, changed);
        }
    }

    /// Adds the mutations of a known tagged field's payload, tag and size.
    fn tagged_mutations(&mut self, place: &Place<'_>) {
        let Some(tag) = place.tag() else { return };
        let base = with(&place.base, &place.path, self.present(place));
        let holder = place.path.rsplit_once('.').map_or("", |(holder, _)| holder);
        let both = with_tags(&base, holder, vec![(self.tag, vec![0xaa])]);
        let requires = format!("{} comes before an unknown tagged field with a higher tag.", place.name());
        let slug = place.slug("and-unknown-tag");
        self.valid(&slug, "unknown-tags", &place.path, Some("KIP-482"), &both, requires);
        let Ok(bytes) = codec::encode(self.layout, &base) else { return };
        if !self.made.iter().any(|case| case.bytes.as_ref() == Some(&bytes)) {
            let requires = format!("{} is a tagged field: the encoder writes any non-default value.", place.name());
            self.valid(&place.slug("present"), "well-formed", &place.path, Some("KIP-482"), &base, requires);
        }
        let Ok(decoded) = codec::decode(self.layout, &bytes) else { return };
        let view = decoded.view();
        let Some(content) = view.get(&place.path) else { return };
        let content = content.node().start as usize..content.node().end as usize;
        let Ok(size) = u32::try_from(content.len()) else { return };
        let before = tagged_field(tag, size, &[]).len();
        let (mut inside, mut outside) = (Vec::new(), Vec::new());
        view.walk(&mut |path, _, node| {
            if path.strip_prefix(&place.path).is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '['])) {
                self.edits_of(node, &bytes, &mut Edits::new(path, &mut inside));
            }
        });
        let name = place.name();
        let mut edits = Edits::new(&place.path, &mut outside);
        let number = content.start - before;
        for (what, slug, at) in
            [("number", "known-tag-number-", number), ("size", "known-tag-size-", number + varint(tag).len())]
        {
            if let Some(&byte) = bytes.get(at).filter(|byte| **byte < 0x80) {
                edits.varint(slug, &format!("{what} of the tagged field"), &name, at, byte);
            }
        }
        // Update the field's size to match the new payload. The rest of the section is unchanged.
        let resized = |edit: &Edit| {
            let inside = replaced(bytes.get(..content.end)?, edit.span.clone(), &edit.with)?;
            let inside = inside.get(content.start..)?;
            let field = tagged_field(tag, u32::try_from(inside.len()).ok()?, inside);
            Some([bytes.get(..number)?, &field, bytes.get(content.end..)?].concat())
        };
        let inside = inside.into_iter().filter_map(|edit| resized(&edit).map(|changed| (edit, changed)));
        let outside = outside
            .into_iter()
            .filter_map(|edit| replaced(&bytes, edit.span.clone(), &edit.with).map(|changed| (edit, changed)));
        let all: Vec<(Edit, Vec<u8>)> = inside.chain(outside).collect();
        for (edit, changed) in all {
            self.mutated(&base, Some(&bytes), edit, changed);
        }
    }

    /// Returns the smallest non-default value of a tagged field.
    fn present(&self, place: &Place<'_>) -> Value {
        let smallest = self.layout.smallest_value(place.wire);
        match &place.field.default {
            default if *default != smallest => smallest,
            Value::Bool(_) => Value::Bool(true),
            Value::Integer(_) => Value::Integer(1),
            Value::Uuid(_) => Value::Uuid(UUID_OF_ONE),
            Value::Struct(fields) => {
                let number = fields.fields.iter().find(|(_, value)| matches!(value, Value::Integer(_)));
                number.map_or(smallest.clone(), |(name, _)| with(&smallest, name, Value::Integer(1)))
            }
            _ => Value::String("a".to_owned()),
        }
    }

    /// Adds a mutated message. `parent` defaults to the smallest message.
    fn mutated(&mut self, base: &Value, parent: Option<&Vec<u8>>, edit: Edit, changed: Vec<u8>) {
        let (value, values) = self.readings(base, &edit, &changed);
        let also_cite = (edit.rule.contains("tag") || edit.rule.contains("uvarint")).then_some("KIP-482");
        self.made.push(Derived {
            slug: edit.slug,
            rule: edit.rule,
            cite: self.cite(&edit.path, also_cite),
            requires: edit.requires,
            bytes: Some(changed),
            value,
            values,
            mutation: Some(edit.mutation),
            parent: Some(parent.unwrap_or(&self.bytes).clone()),
            ..Derived::default()
        });
    }

    /// Returns the values that a codec may decode from mutated bytes, or nothing if it must reject them.
    fn readings(&self, base: &Value, edit: &Edit, changed: &[u8]) -> (Option<JsonText>, Vec<JsonText>) {
        if self.bytes_only {
            return (None, Vec::new());
        }
        let json = |value: &Value| {
            let bytes = codec::encode(self.layout, value).unwrap_or_default();
            self.stated(&bytes)
        };
        let tagged = |tags: Tags| json(&with_tags(base, &edit.path, tags));
        let tag = self.tag;
        match edit.rule {
            _ if !edit.tags.is_empty() => (tagged(edit.tags.clone()), Vec::new()),
            _ if edit.null => (json(&with(base, &edit.path, Value::Null)), Vec::new()),
            "bool-other" => (json(&with(base, &edit.path, Value::Bool(true))), Vec::new()),
            "uvarint-non-minimal" | "uvarint-high-bits" | "left-over" => (json(base), Vec::new()),
            "tag-repeated" => {
                let steps = edit.path.split('.').filter(|step| !step.is_empty());
                let pointer: String = steps.map(|step| format!("/{}", step.replace("[0]", "/0"))).collect();
                let kept = |payloads: &[u8]| {
                    let tags = payloads.iter().map(|byte| json!({ "tag": tag, "hex": codec::hex(&[*byte]) }));
                    let mut whole = json(base)?.json();
                    whole.pointer_mut(&pointer)?["_tags"] = tags.collect();
                    Some(JsonText::from(whole))
                };
                (None, [kept(&[0xaa, 0xbb]), kept(&[0xaa]), kept(&[0xbb])].into_iter().flatten().collect())
            }
            "tag-reserved" | "not-utf8" | "struct-marker" | "nan-payload" => (self.stated(changed), Vec::new()),
            _ => (None, Vec::new()),
        }
    }

    /// Collects every mutation of one node.
    fn edits_of(&self, node: NodeRef<'_>, bytes: &[u8], edits: &mut Edits<'_>) {
        let (start, end) = (node.node().start as usize, node.node().end as usize);
        let left = bytes.len() - start;
        let Some(wire) = node.wire() else { return };
        let name = name(edits.path, Some(wire));
        let mut edits = edits.of(wire);
        let (counted, compact, nullable, array) = match wire {
            WireType::Fixed(Fixed::Bool) => {
                for (slug, byte) in [("2", 2u8), ("255", 255)] {
                    let requires = format!("The decoder reads {byte} in {name} as true, like any non-zero boolean.");
                    edits.add(
                        slug,
                        "bool-other",
                        start..start + 1,
                        vec![byte],
                        requires,
                        format!("{name} set to {byte}"),
                    );
                }
                return;
            }
            WireType::Struct { nullable, .. } => {
                if nullable && node.node().kind == NodeKind::Struct {
                    let requires =
                        format!("The decoder rejects an unknown presence marker of {name} or reads it as present.");
                    let mutation = format!("the marker of {name} set to 2");
                    edits.add("marker-2", "struct-marker", start..start + 1, vec![2], requires, mutation);
                }
                let flexible = node.structure().is_some_and(|structure| structure.flexible);
                // Tag sections are mutated only in the message that has no known tags.
                let empty = node.children().all(|child| child.node().kind != NodeKind::TagSection);
                if flexible && empty {
                    self.tag_edits(&name, end - 1, bytes.len(), &mut edits);
                }
                return;
            }
            WireType::Fixed(Fixed::Float64) => {
                for (slug, bits) in [
                    ("nan-payload", 0x7ff8_0000_0000_0001u64),
                    ("nan-signalling", 0x7ff0_0000_0000_0001),
                    ("nan-negative", 0xfff8_0000_0000_0000),
                ] {
                    let requires = format!("{name} may be any NaN: the decoder reads it as a NaN.");
                    let mutation = format!("{name} set to the NaN with bits {bits:016x}");
                    edits.add(slug, "nan-payload", start..start + 8, bits.to_be_bytes().to_vec(), requires, mutation);
                }
                return;
            }
            WireType::Fixed(_) => return,
            WireType::String { compact, nullable } => ("length", compact, nullable, false),
            WireType::Bytes { compact, nullable, .. } => ("length", compact, nullable, false),
            WireType::Array { compact, nullable, .. } => ("count", compact, nullable, true),
        };
        let size = node.prefix_size();
        let wide = if array || matches!(wire, WireType::Bytes { .. }) { 4 } else { 2 };
        let encoded = |number: i64| -> Vec<u8> {
            if compact {
                varint(u32::try_from(number + 1).unwrap_or(u32::MAX))
            } else {
                number.to_be_bytes()[8 - wide..].to_vec()
            }
        };
        let past = format!(
            "The decoder does not trust the {counted} of {name}: it neither reads past the end nor allocates \
             memory for it."
        );
        let one_more = i64::try_from(left - size + 1).unwrap_or(i64::MAX);
        let mut claims = vec![("past-end", one_more)];
        if compact || wide == 4 {
            claims.extend([("100-million", 100_000_000), ("2-31-minus-1", i64::from(i32::MAX))]);
        } else {
            claims.push(("highest", 32_767));
        }
        for (slug, claim) in claims {
            let mutation = format!("the {counted} of {name} set to {claim}, with {} bytes left", left - size);
            edits.add(
                &format!("claims-{slug}"),
                "truncated",
                start..start + size,
                encoded(claim),
                past.clone(),
                mutation,
            );
        }
        let no_null = if array { "null-array-not-nullable" } else { "null-not-nullable" };
        if !nullable {
            let requires = format!("The decoder rejects a null {name}, which is not nullable in this version.");
            edits.add("null", no_null, start..end, encoded(-1), requires, format!("{name} set to null"));
        }
        // The largest compact length is -2 as a signed 32-bit integer.
        let (slug, below, said) = match compact {
            true => ("claims-2-32-minus-2", i64::from(u32::MAX) - 1, "4294967294 (-2 in 32 bits)"),
            false => ("minus-2", -2, "-2"),
        };
        let requires = match nullable {
            true => format!("The decoder rejects a {counted} of {said} for {name} or reads it as null."),
            false => {
                format!("The decoder rejects a {counted} of {said} for {name}, which is not nullable in this version.")
            }
        };
        let rule = if nullable { "negative-length-nullable" } else { no_null };
        let mutation = format!("the {counted} of {name} set to {said}");
        // Replace the content too: a null has none, so it would be read as the next field.
        edits.put(slug, rule, start..end, encoded(below), requires.clone(), mutation).null = nullable;
        if compact && nullable {
            let requires = format!(
                "The decoder rejects a non-minimal varint in the {counted} of a null {name} or reads it as null."
            );
            let mutation = format!("{name} set to null, its {counted} written in five bytes");
            let with = vec![0x80, 0x80, 0x80, 0x80, 0];
            edits.put("null-five-bytes", "uvarint-non-minimal", start..end, with, requires, mutation).null = true;
        } else if !compact {
            let lowest = if wide == 4 { i64::from(i32::MIN) } else { i64::from(i16::MIN) };
            let mutation = format!("the {counted} of {name} set to {lowest}");
            let requires = requires.replace("of -2 for", &format!("of {lowest} for"));
            edits.put("lowest", rule, start..end, encoded(lowest), requires, mutation).null = nullable;
        }
        if let WireType::String { compact, .. } = wire {
            for (slug, text) in
                [("overlong-utf8", "c080"), ("surrogate", "eda080"), ("cut-utf8", "e282"), ("not-utf8", "fffe")]
            {
                let text = codec::parse_hex(text).unwrap_or_default();
                let length = i64::try_from(text.len()).unwrap_or_default();
                debug_assert_eq!(compact, size == 1);
                let requires = format!(
                    "The decoder rejects invalid UTF-8 in {name}, or returns raw bytes or replacement \
                     characters and reads the rest correctly."
                );
                let mutation = format!("{name} set to the bytes {}", codec::hex(&text));
                edits.add(slug, "not-utf8", start..end, [encoded(length), text].concat(), requires, mutation);
            }
        }
        if compact && let [first] = bytes.get(start..start + size).unwrap_or_default() {
            edits.varint("", counted, &name, start, *first);
        }
    }

    /// Collects every mutation of an empty tag section, the zero byte at `at`.
    fn tag_edits(&self, name: &str, at: usize, length: usize, edits: &mut Edits<'_>) {
        let tag = self.tag;
        let left = length - at - 1;
        let mut add =
            |slug: &str, rule, with, requires, mutation| edits.add(slug, rule, at..at + 1, with, requires, mutation);
        let past = |what: &str| {
            format!(
                "The decoder does not trust the {what} of {name}: it neither reads past the end nor allocates \
                 memory for it."
            )
        };
        let one_more = u32::try_from(left + 1).unwrap_or(u32::MAX);
        for (slug, count) in [("tags-past-end", one_more), ("tags-2-31-minus-1", i32::MAX as u32)] {
            let mutation = format!("the count of tagged fields of {name} set to {count}, with {left} bytes left");
            add(slug, "truncated", varint(count), past("count of tagged fields"), mutation);
        }
        let mutation = format!("the count of tagged fields of {name} set to 4294967295 (-1 in 32 bits)");
        let requires = past("count of tagged fields");
        add("tags-2-32-minus-1", "tag-count-negative", varint(u32::MAX), requires, mutation);
        for (slug, size) in [
            ("tag-size-past-end", one_more),
            ("tag-size-2-31-minus-1", i32::MAX as u32),
            ("tag-size-2-32-minus-1", u32::MAX),
        ] {
            let mutation = format!("a tagged field added to {name} that claims {size} bytes, with {left} left");
            let section = tagged_fields(&[tagged_field(tag, size, &[])]);
            add(slug, "truncated", section, past("size of a tagged field"), mutation);
        }
        let (first, second) = (tagged_field(tag, 1, &[0xaa]), tagged_field(tag + 1, 1, &[0xbb]));
        let requires = format!("The decoder rejects out-of-order tagged fields in {name} or reads them all.");
        let mutation = format!("tagged fields {} and {tag} added to {name} in this order", tag + 1);
        let unordered = tagged_fields(&[second, first.clone()]);
        edits.put("tags-unordered", "tags-unordered", at..at + 1, unordered, requires, mutation).tags =
            vec![(tag, vec![0xaa]), (tag + 1, vec![0xbb])];
        let mut add =
            |slug: &str, rule, with, requires, mutation| edits.add(slug, rule, at..at + 1, with, requires, mutation);
        let requires = format!(
            "The decoder rejects a duplicate tagged field in {name}, or keeps both copies, the first or the last."
        );
        let mutation = format!("tagged field {tag} added to {name} twice");
        let twice = tagged_fields(&[first, tagged_field(tag, 1, &[0xbb])]);
        add("tag-repeated", "tag-repeated", twice, requires, mutation);
        for (slug, number) in [("tag-2-31-minus-1", i32::MAX as u32), ("tag-2-32-minus-1", u32::MAX)] {
            let requires = format!("The decoder rejects or reads a reserved tag (2147483647 or above) in {name}.");
            let mutation = format!("tagged field {number} added to {name}");
            add(slug, "tag-reserved", tagged_fields(&[tagged_field(number, 1, &[0xaa])]), requires, mutation);
        }
        edits.varint("tags-", "count of tagged fields", name, at, 0);
        // For nested structs, the APIs with cases at every version are enough coverage.
        if !edits.path.is_empty() && self.many != HowMany::EveryVersion {
            return;
        }
        let number = u8::try_from(tag).unwrap_or(0x7f);
        for (prefix, what, byte) in [("unknown-tag-number-", "number", number), ("unknown-tag-size-", "size", 1)] {
            let first = edits.made.len();
            edits.varint(prefix, &format!("{what} of a tagged field"), name, at, byte);
            for edit in edits.made.iter_mut().skip(first) {
                let odd = std::mem::take(&mut edit.with);
                let field = if what == "number" { [odd, vec![1]] } else { [vec![number], odd] };
                edit.with = [vec![1], field.concat(), vec![0xaa]].concat();
                edit.mutation = format!("a tagged field {number} added, {}", edit.mutation);
                if edit.rule != "uvarint-overlong" {
                    edit.tags = vec![(number.into(), vec![0xaa])];
                }
            }
        }
    }

    /// Every proper prefix of the smallest message.
    fn cuts(&mut self) {
        let bytes = self.bytes.clone();
        let tags_due = |cut: &usize| {
            let prefix = bytes.get(..*cut).unwrap_or_default();
            let error = codec::decode(self.layout, prefix).err();
            error.is_some_and(|error| error.kind == codec::DecodeErrorKind::TagSectionMissing)
        };
        let (untagged, cut): (BTreeSet<usize>, BTreeSet<usize>) = (0..bytes.len()).partition(tags_due);
        let whole = [
            (
                "cut-at",
                "truncated",
                cut,
                "The decoder rejects a message that is truncated at any offset.",
                "truncated at this offset",
            ),
            (
                "cut-before-tags",
                "missing-tag-section",
                untagged,
                "The decoder rejects a flexible struct that ends before its count of tagged fields.",
                "truncated before the count of tagged fields",
            ),
        ];
        for (slug, rule, cuts, requires, mutation) in whole {
            if !cuts.is_empty() {
                self.made.push(Derived {
                    slug: slug.to_owned(),
                    rule,
                    cite: self.cite("", None),
                    requires: requires.to_owned(),
                    bytes: Some(bytes.clone()),
                    parent: Some(bytes.clone()),
                    mutation: Some(mutation.to_owned()),
                    cuts,
                    ..Derived::default()
                });
            }
        }
    }
}

/// Bytes changed in one place.
struct Edit {
    slug: String,
    rule: &'static str,
    path: String,
    /// The byte range to replace.
    span: Range<usize>,
    with: Vec<u8>,
    requires: String,
    mutation: String,
    /// The unknown tagged fields at `path` if a decoder accepts the edit.
    tags: Tags,
    /// Whether the value at `path` is null if a decoder accepts the edit.
    null: bool,
}

/// The changes at one path.
struct Edits<'e> {
    path: &'e str,
    /// The type at `path`.
    wire: Option<WireType>,
    made: &'e mut Vec<Edit>,
}

impl<'e> Edits<'e> {
    fn new(path: &'e str, made: &'e mut Vec<Edit>) -> Edits<'e> {
        Edits { path, wire: None, made }
    }

    /// Reborrows these edits with a known type.
    fn of(&mut self, wire: WireType) -> Edits<'_> {
        Edits { path: self.path, wire: Some(wire), made: self.made }
    }

    fn add(
        &mut self,
        slug: &str,
        rule: &'static str,
        span: Range<usize>,
        with: Vec<u8>,
        requires: String,
        mutation: String,
    ) {
        self.put(slug, rule, span, with, requires, mutation);
    }

    /// Like `add`, but returns the edit so the caller can set more fields.
    fn put(
        &mut self,
        what: &str,
        rule: &'static str,
        span: Range<usize>,
        with: Vec<u8>,
        requires: String,
        mutation: String,
    ) -> &mut Edit {
        let slug = if self.path.is_empty() { what.to_owned() } else { slug(self.path, self.wire, what) };
        let (path, tags, null) = (self.path.to_owned(), Tags::new(), false);
        self.made.push(Edit { slug, rule, path, span, with, requires, mutation, tags, null });
        let last = self.made.len() - 1;
        &mut self.made[last]
    }

    /// Adds non-canonical encodings of the one-byte varint `byte` at `at`.
    fn varint(&mut self, prefix: &str, counted: &str, name: &str, at: usize, byte: u8) {
        let more = byte | 0x80;
        let forms: [(&str, &'static str, Vec<u8>, &str); 4] = [
            ("two-bytes", "uvarint-non-minimal", vec![more, 0], "written in two bytes"),
            ("five-bytes", "uvarint-non-minimal", vec![more, 0x80, 0x80, 0x80, 0], "written in five bytes"),
            ("six-bytes", "uvarint-overlong", vec![more, 0x80, 0x80, 0x80, 0x80, 0], "written in six bytes"),
            ("bit-32", "uvarint-high-bits", vec![more, 0x80, 0x80, 0x80, 0x10], "written with bit 32 set"),
        ];
        for (slug, rule, with, how) in forms {
            let requires = match rule {
                "uvarint-non-minimal" => format!(
                    "The decoder rejects a non-minimal varint in the {counted} of {name} or reads the same number."
                ),
                "uvarint-overlong" => {
                    format!("The decoder rejects a varint of more than five bytes in the {counted} of {name}.")
                }
                _ => format!("The decoder rejects or ignores varint bits beyond the 32nd in the {counted} of {name}."),
            };
            let mutation = format!("the {counted} of {name} {how}");
            self.add(&format!("{prefix}{slug}"), rule, at..at + 1, with, requires, mutation);
        }
    }
}

/// The type of an element.
fn element_wire(element: Element, compact: bool) -> WireType {
    match element {
        Element::Struct(id) => WireType::Struct { id, nullable: false },
        Element::Fixed(fixed) => WireType::Fixed(fixed),
        Element::Bytes => WireType::Bytes { compact, nullable: false, records: false },
        Element::String => WireType::String { compact, nullable: false },
    }
}

fn varint(number: u32) -> Vec<u8> {
    let mut out = Vec::new();
    codec::wire::write_uvarint(&mut out, number);
    out
}

/// Encodes a tagged field that claims `size` bytes.
fn tagged_field(tag: u32, size: u32, payload: &[u8]) -> Vec<u8> {
    [varint(tag), varint(size), payload.to_vec()].concat()
}

/// A tag section.
fn tagged_fields(fields: &[Vec<u8>]) -> Vec<u8> {
    [varint(u32::try_from(fields.len()).unwrap_or_default()), fields.concat()].concat()
}

/// Returns the offset of the empty tag section of the struct at `path`.
fn tag_section(layout: &Layout, bytes: &[u8], path: &str) -> Option<usize> {
    let decoded = codec::decode(layout, bytes).ok()?;
    let view = decoded.view();
    let node = if path.is_empty() { view.root() } else { view.get(path)? };
    let at = (node.node().end as usize).checked_sub(1)?;
    (bytes.get(at) == Some(&0)).then_some(at)
}

fn replaced(bytes: &[u8], span: Range<usize>, with: &[u8]) -> Option<Vec<u8>> {
    Some([bytes.get(..span.start)?, with, bytes.get(span.end..)?].concat())
}

/// Removes the indexes from a path, for use in sentences.
fn plain(path: &str) -> String {
    path.replace("[0]", "")
}

/// The name of a path in case sentences. A non-struct element is `Field[]`.
fn name(path: &str, wire: Option<WireType>) -> String {
    match path {
        "" => "the message".to_owned(),
        _ if is_plain_element(path, wire) => plain(path) + "[]",
        _ => plain(path),
    }
}

/// The slug of a case about `path`.
fn slug(path: &str, wire: Option<WireType>, what: &str) -> String {
    let element = if is_plain_element(path, wire) { "-element" } else { "" };
    format!("{}{element}-{what}", kebab_path(path))
}

/// Whether `path` is a non-struct array element.
fn is_plain_element(path: &str, wire: Option<WireType>) -> bool {
    path.ends_with(']') && wire.is_some_and(|wire| !matches!(wire, WireType::Struct { .. }))
}

fn kebab_path(path: &str) -> String {
    plain(path).split('.').map(kebab).collect::<Vec<_>>().join("-")
}

/// Returns the field or element at `path` mutably, and creates absent tagged fields.
fn at<'v>(value: &'v mut Value, path: &str) -> Option<&'v mut Value> {
    path.split('.').filter(|step| !step.is_empty()).try_fold(value, |value, step| {
        let (name, element) = step.strip_suffix("[0]").map_or((step, false), |name| (name, true));
        let Value::Struct(fields) = value else { return None };
        if fields.get(name).is_none() {
            fields.fields.push((name.into(), Value::Null));
        }
        match (fields.get_mut(name)?, element) {
            (Value::Array(elements), true) => elements.first_mut(),
            (_, true) => None,
            (field, false) => Some(field),
        }
    })
}

/// Returns the field or element at `path`.
fn value_at<'v>(value: &'v Value, path: &str) -> Option<&'v Value> {
    path.split('.').try_fold(value, |value, step| {
        let (name, element) = step.strip_suffix("[0]").map_or((step, false), |name| (name, true));
        let Value::Struct(fields) = value else { return None };
        match (fields.get(name)?, element) {
            (Value::Array(elements), true) => elements.first(),
            (_, true) => None,
            (field, false) => Some(field),
        }
    })
}

/// Clears every array of a struct.
fn empty_lists(element: &mut Value) {
    let Value::Struct(element) = element else { return };
    let lists = element.fields.iter_mut().filter_map(|(_, field)| match field {
        Value::Array(elements) => Some(elements),
        _ => None,
    });
    lists.for_each(Vec::clear);
}

fn with(base: &Value, path: &str, new: Value) -> Value {
    let mut value = base.clone();
    if let Some(place) = at(&mut value, path) {
        *place = new;
    }
    value
}

fn with_tags(base: &Value, path: &str, tags: Tags) -> Value {
    let mut value = base.clone();
    if let Some(Value::Struct(place)) = at(&mut value, path) {
        place.tags = tags;
    }
    value
}
