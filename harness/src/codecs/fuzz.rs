//! Fuzzes a codec with generated values and bytes. The results are judged by the same rules as the cases.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Instant;

use cases::{PartLayout, batches};
use codec::properties::{choices, seeded_value};
use codec::{AbsentFields, ApiVersion, Layout, MessageKind, Protocol, Value, encode};
use serde_json::Value as Json;

use super::Vector;
use super::case_of::{Rules, case_of, rules};
use super::judge::{self, Observation};
use base::mutation::{self, Ask, Cause, Fault, Input, mutate, one_of, shorter, smaller};
use base::peer::Handshake;
use base::rows::{Class, Level, Op, Verdict};
use base::secrets::Secrets;
use base::timeouts::REPLY;

/// Generates inputs and judges how a codec handles them.
pub struct Fuzzer<'h> {
    rules: Rules,
    handshake: &'h Handshake,
    /// Every message and version that the codec reads or writes.
    layouts: Vec<Arc<Layout>>,
}

impl<'h> Fuzzer<'h> {
    /// Creates a fuzzer for the messages and versions that the codec declares and `wanted` selects.
    pub fn new(protocol: &Protocol, handshake: &'h Handshake, wanted: &dyn Fn(&str, ApiVersion) -> bool) -> Fuzzer<'h> {
        let specs = definitions::with_payloads(protocol).filter(|spec| spec.kind != MessageKind::Header);
        let layouts = specs.flat_map(|spec| {
            let has =
                |version| [true, false].iter().any(|&encode| handshake.range(&spec.name, encode).contains(version));
            let versions =
                spec.valid_versions.iter().filter(move |&version| has(version) && wanted(&spec.name, version));
            versions.filter_map(|version| definitions::home(protocol, &spec.name).layout(&spec.name, version).ok())
        });
        Fuzzer { rules: rules(), handshake, layouts: layouts.collect() }
    }

    /// Whether there is nothing to fuzz.
    pub fn is_empty(&self) -> bool {
        self.layouts.is_empty()
    }
}

impl mutation::Fuzzer for Fuzzer<'_> {
    /// An even number generates a valid value. An odd number also mutates its bytes.
    fn input(&self, number: u64) -> Option<Input> {
        let choose = &mut choices(number / 2);
        let layout = one_of(&self.layouts, choose)?.clone();
        let is_batches = batches::are(layout.spec());
        let mut bytes = match is_batches {
            true => batches::write(&batches::random(layout.version(), choose)).ok()?,
            false => encode(&layout, &seeded_value(&layout, number / 2)).ok()?,
        };
        if number % 2 == 1 {
            // Most mutated batches get a checksum that fits, or the codec would look no further.
            let last = batches::entries(&bytes).0.last().filter(|_| is_batches && choose(4) > 0).map(|last| last.len());
            let mut changed = bytes.split_off(last.map_or(0, |last| bytes.len() - last));
            mutate(&mut changed, &|_| 0, choose);
            bytes.extend(if last.is_some() { batches::sealed(&changed) } else { changed });
        }
        Some(Input { layout, bytes })
    }

    fn fault(&self, input: &Input, ask: Ask) -> Option<Fault> {
        let case = case_of(&self.rules, &input.layout, input.bytes.clone());
        let mut decoded = None;
        for &op in judge::operations(&case) {
            // An encoder's wrong bytes always fail, so it gets no batch that only a mutation can make.
            let is_odd = op == Op::Encode && case.is_batches() && case.level == Level::Observed;
            if is_odd || !judge::declared(&case, op, self.handshake) || !judge::is_asked(&case, op, decoded.as_ref()) {
                continue;
            }
            let started = Instant::now();
            let seen = Observation::from(ask(judge::request(&case, op), REPLY));
            let outcome = judge::judge(&case, op, &seen, &self.handshake.peer, Level::Must, started.elapsed());
            if matches!(outcome.verdict, Verdict::Fail | Verdict::HarnessError) {
                // Redact first: `cause` replaces digits, after which a secret would no longer match.
                let outcome = outcome.without(Secrets::of_environment());
                let kind = outcome.at.as_ref().and_then(|at| type_at(&case, &at.path)).unwrap_or_default();
                let cause = Cause(outcome.class, case.rule.id.clone(), outcome.clue(), kind);
                return Some(Fault { input: input.clone(), info: case.info, outcome, cause });
            }
            decoded = decoded.or(Some(seen));
        }
        None
    }

    /// Shrinks the value if the bytes are its exact encoding. Otherwise shrinks the bytes.
    fn smaller(&self, input: &Input) -> Vec<Input> {
        let Input { layout, bytes } = input;
        let case = case_of(&self.rules, layout, bytes.clone());
        let encoded = |json: &Json| match case.is_batches() {
            true => batches::write(&batches::complete(json, layout.version()).ok()?).ok(),
            false => encode(layout, &Value::from_json(layout, json, AbsentFields::Keep).ok()?).ok(),
        };
        let of_value = case.value().filter(|value| encoded(value).as_ref() == Some(bytes));
        let all: Vec<Vec<u8>> = match of_value {
            Some(value) => smaller(&value).iter().filter_map(encoded).collect(),
            None => shorter(bytes),
        };
        let mut seen = BTreeSet::from([bytes.clone()]);
        let new = all.into_iter().filter(|bytes| seen.insert(bytes.clone()));
        new.map(|bytes| Input { layout: layout.clone(), bytes }).collect()
    }

    fn tries(&self, class: Option<Class>) -> usize {
        match class {
            // Each attempt costs a timeout or a process restart.
            Some(Class::Hang) => 3,
            Some(Class::Crash | Class::Memory) => 40,
            _ => 3_000,
        }
    }
}

/// The type of the field at a path.
fn type_at(case: &Vector, path: &str) -> Option<String> {
    let PartLayout::Single(layout) = &case.layout else { return None };
    let name = path.rsplit('.').next()?.split('[').next()?;
    let field = layout.fields().iter().find(|field| &*field.name == name)?;
    Some(layout.type_name(field.wire))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tester::fake_codec::{self, Deed, Switch};
    use base::mutation::{Fuzzer as _, smallest_fault};
    use base::peer::Answer;
    use definitions::bundled;

    fn answered(fault: Option<Switch>, request: Json) -> Answer {
        match fake_codec::act(bundled(), fault, request, 0) {
            Deed::Answer(answer) => Answer::Line(answer),
            Deed::Ends | Deed::Aborts => Answer::Crashed("it ended".to_owned()),
            Deed::Hangs | Deed::Floods(_) => Answer::Hung(std::time::Duration::ZERO),
        }
    }

    /// The causes that these inputs find in a faulty codec.
    fn causes(fault: Option<Switch>, inputs: std::ops::Range<u64>) -> BTreeSet<Cause> {
        let handshake = Handshake::read(crate::codecs::reference::handshake(bundled())).unwrap();
        let fuzzer = Fuzzer::new(bundled(), &handshake, &|_, _| true);
        let mut ask = |request: Json, _: std::time::Duration| answered(fault, request);
        let inputs = inputs.filter_map(|number| fuzzer.input(number));
        inputs.filter_map(|input| fuzzer.fault(&input, &mut ask)).map(|fault| fault.cause).collect()
    }

    #[test]
    fn nothing_is_held_against_a_codec_without_fault() {
        assert_eq!(causes(None, 0..6_000), BTreeSet::new());
    }

    #[test]
    fn faults_are_found_that_cases_are_about() {
        let found = |fault, class| causes(Some(fault), 0..1_500).iter().any(|cause| cause.0 == Some(class));
        assert!(found(Switch::NullTextEmpty, Class::WrongValue));
        assert!(found(Switch::TagSizePlusOne, Class::WrongBytes));
        assert!(found(Switch::TextPastEndCut, Class::InventedValue));
        assert!(found(Switch::UnknownTagsRefused, Class::TooStrict));
        assert!(found(Switch::OuterCountBelieved, Class::Crash));
    }

    #[test]
    fn a_fault_is_shown_by_a_small_input() {
        let handshake = Handshake::read(crate::codecs::reference::handshake(bundled())).unwrap();
        let fuzzer = Fuzzer::new(bundled(), &handshake, &|name, _| name == "DescribeConfigsResponse");
        let mut ask = |request: Json, _: std::time::Duration| answered(Some(Switch::NullTextEmpty), request);
        let found = (0..).filter_map(|number| fuzzer.fault(&fuzzer.input(number)?, &mut ask)).next().unwrap();
        let smallest = smallest_fault(&fuzzer, found, &mut ask);
        // This is enough for one resource with one config whose value is null.
        assert!(smallest.input.bytes.len() <= 40, "{:?}", smallest.input.bytes);
        let again = fuzzer.fault(&smallest.input, &mut ask).unwrap();
        assert_eq!(again.cause, smallest.cause);
    }
}
