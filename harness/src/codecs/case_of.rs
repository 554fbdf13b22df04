//! Builds a case from arbitrary message bytes. The reference codec decodes them to determine which rule applies.

use std::collections::BTreeMap;
use std::sync::Arc;

use cases::{Part, PartLayout, kebab};
use codec::{AnomalyKind, DecodeErrorKind, Fixed, Layout, Tree, View, WireType, decode_into, response_version};
use serde_json::Value as Json;

use super::{Rule, Vector};
use base::case::bundled;
use base::rows::{CaseInfo, Level};

/// The wire format rules, by id.
pub type Rules = BTreeMap<String, Arc<Rule>>;

/// Loads the rules from `vectors/rules.json`.
pub fn rules() -> Rules {
    let rules: Vec<Rule> = serde_json::from_str(bundled::text("rules.json")).expect("the lint checks rules.json");
    rules.into_iter().map(|rule| (rule.id.clone(), Arc::new(rule))).collect()
}

/// Builds the case for a message body. If codecs may read the bytes differently, the only `must` is to survive them.
pub fn case_of(rules: &Rules, layout: &Arc<Layout>, bytes: Vec<u8>) -> Vector {
    if cases::batches::are(layout.spec()) {
        // A mutation can leave readable bytes that no broker would serve.
        let (id, value) = super::batches::rule_of(&bytes, layout.version());
        let is_clear = value.as_ref().is_some_and(|value| cases::batches::is_ordinary(value, &bytes, layout.version()));
        return vector(rules[id].clone(), layout, bytes, value, is_clear);
    }
    let mut tree = Tree::new();
    let decoded = decode_into(layout, &bytes, 0, &mut tree);
    let view = View::new(layout, &bytes, &tree);
    let odd = tree.anomalies().iter().find(|anomaly| anomaly.kind.is_acceptable());
    let (id, is_clear) = match (&decoded, odd) {
        (_, Some(anomaly)) => (anomaly.kind.rule(), false),
        (Ok(_), None) => {
            let has_tags = has_unknown_tags(view);
            let has_default = tree.anomalies().iter().any(|anomaly| anomaly.kind == AnomalyKind::TagWithDefault);
            let id = match (has_tags, has_default) {
                (true, _) => "unknown-tags",
                (_, true) => "known-tag-default",
                _ => "well-formed",
            };
            (id, has_one_reading(view) && !(has_tags && has_default))
        }
        (Err(error), None) => {
            use DecodeErrorKind::*;
            // A larger length or count is negative as a signed 32-bit integer.
            let is_signed = |claimed: u64| claimed <= i32::MAX as u64;
            let (id, is_clear) = match error.kind {
                VarintTooLong => ("uvarint-overlong", true),
                NegativeLength(_) | NullNotAllowed => ("null-not-nullable", true),
                TagSectionMissing => ("missing-tag-section", true),
                LengthExceedsInput { claimed, .. } | CountExceedsInput { claimed, .. } => {
                    ("truncated", is_signed(claimed))
                }
                _ => ("truncated", true),
            };
            // A codec may read a declared tagged field by its content and ignore its size.
            let is_tagged = |field: &codec::Field| field.tag.is_some() && names(&error.path, &field.name);
            (id, is_clear && has_one_reading(view) && !layout.fields().iter().any(is_tagged))
        }
    };
    // A response that rejects the request's version uses the layout of a different version.
    let is_clear = is_clear && response_version(layout.spec(), layout.version(), &bytes) == layout.version();
    let value = decoded.is_ok().then(|| view.value().to_json());
    vector(rules[id].clone(), layout, bytes, value, is_clear)
}

fn vector(rule: Arc<Rule>, layout: &Arc<Layout>, bytes: Vec<u8>, value: Option<Json>, is_clear: bool) -> Vector {
    let level = if is_clear { rule.level } else { Level::Observed };
    let (requires, cite) = match is_clear {
        true => (rule.sentence.clone(), rule.authority.clone()),
        false => ("A codec must survive any input, however it reads it.".to_owned(), "protocol guide".to_owned()),
    };
    Vector {
        id: format!("codec/{}/v{}/{}", kebab(&layout.spec().name), layout.version(), rule.id),
        spec: layout.spec().clone(),
        version: layout.version(),
        part: Part::Body,
        info: CaseInfo {
            requires,
            cite: vec![cite],
            basis: rule.basis().filter(|_| is_clear),
            events: Default::default(),
        },
        rule,
        level,
        bytes: Some(bytes),
        value: value.map(Into::into),
        values: Vec::new(),
        layout: PartLayout::Single(layout.clone()),
        source: Vec::new(),
        parent: None,
        mutation: None,
        derived: true,
    }
}

/// Whether a path goes through a field.
fn names(path: &str, field: &str) -> bool {
    path.split(['.', '[']).any(|step| step == field)
}

fn has_unknown_tags(view: View) -> bool {
    let mut has_tags = false;
    view.walk(&mut |_, _, node| has_tags |= node.unknown_tag().is_some());
    has_tags
}

/// Whether all codecs should read this message the same way. They differ on invalid records, NaN payloads and tags that
/// other versions declare.
fn has_one_reading(view: View) -> bool {
    let (declared, batch) = (cases::highest_tag(view.layout().spec()), codec::empty_record_batch());
    let mut is_clear = true;
    view.walk(&mut |_, _, node| {
        is_clear &= match node.wire() {
            Some(WireType::Bytes { records: true, .. }) => node.octets().is_none_or(|records| records == batch),
            Some(WireType::Fixed(Fixed::Float64)) => !node.float().is_some_and(f64::is_nan),
            _ => node.unknown_tag().is_none_or(|(tag, _)| Some(tag) > declared),
        };
    });
    is_clear
}
