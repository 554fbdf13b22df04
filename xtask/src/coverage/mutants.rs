//! Measures the coverage of the codec cases by mutation. Some case must catch each layout with a single fault.
//! Otherwise, the rule that the fault breaks is untested.

use cases::{Part, PartLayout};
use codec::mutant::{Mutant, Mutation, mutants};
use codec::{AbsentFields, ApiVersion, DecodeErrorKind, Element, FrameLayout, Layout, PathStep, Protocol, WireType};
use kafka_conform::codecs::{Allowed, Expected, Vector, Vectors};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

/// A mutant of one message at one version, and the case that caught it.
#[derive(Clone, Debug)]
pub struct Covered {
    /// The message.
    pub message: String,
    /// The version.
    pub version: ApiVersion,
    /// The mutated location, such as `DescribeConfigsResult.ErrorMessage`.
    pub place: String,
    /// The mutation.
    pub mutation: Mutation,
    /// Id of a case that catches it.
    pub caught_by: Option<String>,
}

impl fmt::Display for Covered {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} v{} {}: {}", self.message, self.version, self.place, self.mutation)
    }
}

/// How many mutants there are and how many of them a case catches.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Tally {
    /// The total number of mutants.
    pub mutants: usize,
    /// The number of mutants that a case catches.
    pub caught: usize,
}

impl Tally {
    fn count(&mut self, mutant: &Covered) {
        self.mutants += 1;
        self.caught += usize::from(mutant.caught_by.is_some());
    }
}

impl fmt::Display for Tally {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} mutants, {} caught", self.mutants, self.caught)
    }
}

/// The coverage summary for reports.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Coverage {
    /// The tally over all messages.
    #[serde(flatten)]
    pub all: Tally,
    /// The tally of each message.
    pub messages: BTreeMap<String, Tally>,
    /// The mutants that no case catches: untested rules.
    pub untested: Vec<String>,
}

impl Coverage {
    /// Summarizes the results of [`measure`].
    pub fn of(mutants: &[Covered]) -> Coverage {
        let mut coverage = Coverage::default();
        for mutant in mutants {
            coverage.all.count(mutant);
            coverage.messages.entry(mutant.message.clone()).or_default().count(mutant);
            if mutant.caught_by.is_none() {
                coverage.untested.push(mutant.to_string());
            }
        }
        coverage
    }
}

/// Returns every mutant of every message that has cases, with the case that catches it, if any.
pub fn measure(protocol: &Protocol, vectors: &Vectors) -> Result<Vec<Covered>, codec::SpecError> {
    // Group the cases by message and version. A case for a whole frame also counts for its header.
    let mut cases: BTreeMap<(String, i16), Vec<&Vector>> = BTreeMap::new();
    for case in vectors.cases.iter().filter(|case| !case.is_batches()) {
        for layout in layouts(case) {
            cases.entry((layout.spec().name.to_string(), layout.version().0)).or_default().push(case);
        }
    }
    // Try small cases first: they catch most mutants, and large cases are slow.
    for cases in cases.values_mut() {
        cases.sort_by_key(|case| case.bytes.as_ref().map_or(usize::MAX, Vec::len));
    }
    let mut covered = Vec::new();
    let tested: BTreeSet<&str> = cases.keys().map(|(name, _)| name.as_str()).collect();
    for spec in tested.into_iter().filter_map(|name| definitions::home(protocol, name).message(name)) {
        for version in spec.valid_versions.iter() {
            let layout = definitions::home(protocol, &spec.name).layout(&spec.name, version)?;
            let cases = cases.get(&(spec.name.to_string(), version.0)).map(Vec::as_slice).unwrap_or_default();
            for mutant in mutants(&layout) {
                let by = cases.iter().find(|case| catches(case, &layout, &mutant));
                covered.push(Covered {
                    message: spec.name.to_string(),
                    version,
                    place: mutant.place,
                    mutation: mutant.mutation,
                    caught_by: by.map(|case| case.id.clone()),
                });
            }
        }
    }
    Ok(covered)
}

fn layouts(case: &Vector) -> Vec<&Arc<Layout>> {
    match &case.layout {
        PartLayout::Single(layout) => vec![layout],
        PartLayout::Frame(frame) => vec![&frame.header, &frame.body],
    }
}

/// Whether the case would catch a codec that uses the mutant's layout.
fn catches(case: &Vector, right: &Arc<Layout>, mutant: &Mutant) -> bool {
    let Some(wrong) = &mutant.layout else { return refused_there(case, right, mutant) };
    let wrong = Arc::new(wrong.clone());
    let exchange = |layout: &Arc<Layout>| {
        let same = layout.spec().name == right.spec().name && layout.version() == right.version();
        if same { wrong.clone() } else { layout.clone() }
    };
    let layout = match &case.layout {
        PartLayout::Single(layout) => PartLayout::Single(exchange(layout)),
        PartLayout::Frame(frame) => {
            PartLayout::Frame(FrameLayout { header: exchange(&frame.header), body: exchange(&frame.body) })
        }
    };
    let value = case.value().map(|json| layout.from_json(&json, AbsentFields::Keep));
    let decoded = case.bytes.as_deref().map(|bytes| layout.decode(bytes));
    match (case.rule.result, decoded, value) {
        (Expected::Valid, Some(Ok(decoded)), Some(Ok(value))) => {
            let encoded = layout.encode(&value).ok();
            // An encoder may omit tags that have their default value, so such cases compare only the value.
            let same_bytes = case.rule.id != "well-formed" || encoded == case.bytes;
            decoded.left > 0 || decoded.value != value || !same_bytes
        }
        (Expected::Valid, ..) => true,
        (Expected::Invalid, decoded, _) => matches!(decoded, Some(Ok(_))),
        // A correct encoder need not reject this value.
        (Expected::Refused, ..) if case.rule.outcomes.contains(&Allowed::TagsDroppedOrKept) => false,
        (Expected::Refused, _, value) => {
            value.is_some_and(|value| value.is_ok_and(|value| layout.encode(&value).is_ok()))
        }
        // Rejecting acceptable input is allowed, so only a wrong value catches the mutant.
        (Expected::Acceptable, Some(Ok(decoded)), Some(Ok(value))) => decoded.value != value,
        (Expected::Acceptable, ..) => false,
    }
}

/// Whether the case has input that must be rejected in the mutated field or its elements: an oversized length or count,
/// or a forbidden null.
fn refused_there(case: &Vector, right: &Layout, mutant: &Mutant) -> bool {
    use DecodeErrorKind::{CountExceedsInput, LengthExceedsInput, NullNotAllowed};
    let (Expected::Invalid, Some(bytes)) = (case.rule.result, &case.bytes) else { return false };
    let Err(error) = case.layout.decode(bytes) else { return false };
    let refused = match mutant.mutation {
        Mutation::Nullable => error.kind == NullNotAllowed,
        _ => matches!(error.kind, CountExceedsInput { .. } | LengthExceedsInput { .. }),
    };
    refused
        && error.path.ends_with(']') == mutant.element
        && mutant.field.is_some()
        && field_at(right, &error.path) == mutant.field
        && (case.part == Part::Body || layouts(case).iter().any(|layout| layout.spec().name == right.spec().name))
}

/// Returns the index of the field at a decode error's path.
fn field_at(layout: &Layout, path: &str) -> Option<u16> {
    let mut structure = layout.root();
    let mut found = None;
    for step in PathStep::parse(path)? {
        let PathStep::Field(name) = step else { continue };
        let mut numbers = structure.fields.iter().chain(&structure.tagged).copied();
        let number = numbers.find(|&number| *layout.field(number).name == *name)?;
        found = Some(number);
        if let WireType::Struct { id, .. } | WireType::Array { element: Element::Struct(id), .. } =
            layout.field(number).wire
        {
            structure = layout.structure(id);
        }
    }
    found
}
