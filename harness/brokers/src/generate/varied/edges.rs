//! The operator Edges: a request that succeeds in a case, with one field at a boundary value.

use std::collections::HashSet;
use std::sync::LazyLock;

use codec::{ApiVersion, FieldDefault, FieldSpec, FieldType, Fixed, MessageKind, MessageSpec};
use serde_json::{Value as Json, json};

use super::{Variation, end_with};
use crate::case::source::{Source, StepSource};
use crate::generate::boundaries::{self, FIXED, is_no_other_producer};
use base::api::{self, Access, ApiFacts};
use base::case::bundled;
use base::case::expect::map;
use base::rows::Operator;

/// The sample has one in so many of the hostile values, in an API that not every client uses.
const SAMPLED_ONE_IN: u32 = 4;
/// A fetch that finds nothing at its edge waits for its whole time.
const LONGEST_WAIT_MS: i64 = 1000;
const SCRATCH_NAMES: [&str; 4] = ["$topic", "$group", "$transaction", "$prefix"];
const RESOURCE_TYPES: [&str; 3] = ["topicName", "groupId", "transactionalId"];
/// With the scratch prefix, a name of so many more bytes still fits a string.
const LONGEST_SUFFIX: usize = 32_000;

/// The shapes of real traffic, such as `Fetch request: MaxBytes: 0`.
static SHAPES: LazyLock<HashSet<&str>> =
    LazyLock::new(|| bundled::text("shapes.txt").lines().filter_map(|line| Some(line.split_once("  ")?.1)).collect());

/// One value of one field.
#[derive(Clone)]
struct Edge {
    /// The names of the fields down to it, with dots between them.
    path: String,
    /// Its place in the body, as a JSON pointer.
    pointer: String,
    word: &'static str,
    value: Value,
}

#[derive(Clone, Copy, PartialEq)]
enum Value {
    Number(i64),
    Null,
    NoElement,
    Empty,
    LongestText,
    LongestScratchName,
}

pub(super) fn of(base: &'static Source) -> Vec<Variation> {
    let mut all = Vec::new();
    // An edge may end a request that others wait for.
    let alone = base.steps.iter().enumerate().take_while(|(_, step)| step.is_sent_alone());
    for (index, step) in alone.filter(|(index, step)| can_be_varied(step) && !may_wait(base, *index)) {
        let api = base.api_of(step);
        let (Some(facts), Some(spec)) = (api::named(api), definitions::bundled().api(api, MessageKind::Request)) else {
            continue;
        };
        let only_reads = facts.access(Some(&step.send)) == Access::Read;
        for (of_case, version) in versions(base, step) {
            let mut search = Search { spec, version, only_reads, edges: Vec::new() };
            search.structure(&spec.fields, &step.send, "", "");
            let variations = search.edges.into_iter().map(|edge| edge.variation(base, of_case, index, facts));
            all.extend(variations.flatten());
        }
    }
    all
}

fn can_be_varied(step: &StepSource) -> bool {
    // Only its response names a token, so the cleanup could not remove that of a varied request.
    let keeps_token = step.kept_from("Hmac").is_some();
    step.succeeds() && !step.needs && step.send["MaxWaitMs"].as_i64() <= Some(LONGEST_WAIT_MS) && !keeps_token
}

/// Whether a step is the join or the sync of one of several members, which a broker may hold until the others have come.
fn may_wait(base: &Source, index: usize) -> bool {
    let is_new_member = |step: &&StepSource| base.api_of(step) == "JoinGroup" && step.send["MemberId"] == "";
    ["JoinGroup", "SyncGroup"].contains(&base.api_of(&base.steps[index]))
        && base.steps[..=index].iter().filter(is_new_member).count() > 1
}

/// Pairs a version of the case with that of its step. A step at the broker's highest version has unknown fields.
fn versions(base: &Source, step: &StepSource) -> Vec<(ApiVersion, ApiVersion)> {
    if base.sets_version_of(step) {
        return base.usual_and_highest_version().map(|version| (version, version)).collect();
    }
    Vec::from_iter(base.usual_version().zip(step.exact_version()))
}

/// Finds the edges of a request.
struct Search<'s> {
    spec: &'s MessageSpec,
    version: ApiVersion,
    only_reads: bool,
    edges: Vec<Edge>,
}

impl Search<'_> {
    fn structure(&mut self, fields: &[FieldSpec], json: &Json, path: &str, pointer: &str) {
        let version = self.version;
        for field in fields.iter().filter(|field| field.versions.contains(version) && !FIXED.contains(&&*field.name)) {
            let (path, pointer) = (format!("{path}{}", field.name), format!("{pointer}/{}", field.name));
            let now = &json[&*field.name];
            if field.nullable_versions.contains(version) && !now.is_null() && self.may_lose_name(field, now) {
                self.add(&path, &pointer, "null", Value::Null);
            }
            let is_list = matches!(field.field_type, FieldType::Array(_) | FieldType::Records);
            if is_list && now.get(0).is_some() {
                self.add(&path, &pointer, "none", Value::NoElement);
            }
            let (first, pointer) = if is_list { (&now[0], format!("{pointer}/0")) } else { (now, pointer) };
            match field.field_type.struct_name().and_then(|name| self.spec.structs.get(name)) {
                _ if is_list && first.is_null() => {}
                Some(inner) if first.is_object() => self.structure(&inner.fields, first, &format!("{path}."), &pointer),
                Some(_) => {}
                None if field.field_type == FieldType::Records => self.batch(first, &path, &pointer),
                None => self.value(field, first, &path, &pointer),
            }
        }
    }

    fn value(&mut self, field: &FieldSpec, now: &Json, path: &str, pointer: &str) {
        let present = match field.default {
            FieldDefault::Integer(default) => now.as_i64().or(now.is_null().then_some(default)),
            _ => now.as_i64().or(now.is_null().then_some(0)),
        };
        for (word, number) in boundaries::of_field(field).into_iter().filter(|(_, number)| present != Some(*number)) {
            self.add(path, pointer, word, Value::Number(number));
        }
        let of_element = if let FieldType::Array(element) = &field.field_type { element } else { &field.field_type };
        if *of_element != FieldType::String {
            return;
        }
        let longest = if names_resource(field, now) { Value::LongestScratchName } else { Value::LongestText };
        self.add(path, pointer, "longest", longest);
        if now != "" && self.may_lose_name(field, now) {
            self.add(path, pointer, "empty", Value::Empty);
        }
    }

    /// A write without a name is about no scratch resource. For a missing member id, a broker draws one that no cleanup knows.
    fn may_lose_name(&self, field: &FieldSpec, now: &Json) -> bool {
        self.only_reads || !names_resource(field, now) && &*field.name != "MemberId"
    }

    /// The header of a record batch, and the time of its first record.
    fn batch(&mut self, batch: &Json, path: &str, pointer: &str) {
        let mut fields = vec![("BaseOffset", Fixed::Int64), ("PartitionLeaderEpoch", Fixed::Int32)];
        if !batch["ProducerId"].is_null() {
            fields.extend([
                ("ProducerId", Fixed::Int64),
                ("ProducerEpoch", Fixed::Int16),
                ("BaseSequence", Fixed::Int32),
            ]);
        }
        // The times of further records are stored as differences, which would overflow.
        if batch["Records"].as_array().is_some_and(|records| records.len() == 1) {
            fields.push(("Records/0/Timestamp", Fixed::Int64));
        }
        for (place, kind) in fields {
            let name = place.rsplit('/').next().unwrap_or(place);
            let is_other =
                |number: i64| batch[name] != number && (name != "ProducerId" || is_no_other_producer(number));
            for (word, number) in boundaries::of_number(kind).into_iter().filter(|(_, number)| is_other(*number)) {
                self.add(&format!("{path}.{name}"), &format!("{pointer}/{place}"), word, Value::Number(number));
            }
        }
    }

    fn add(&mut self, path: &str, pointer: &str, word: &'static str, value: Value) {
        self.edges.push(Edge { path: path.to_owned(), pointer: pointer.to_owned(), word, value });
    }
}

fn names_resource(field: &FieldSpec, now: &Json) -> bool {
    field.entity_type.as_deref().is_some_and(|kind| RESOURCE_TYPES.contains(&kind))
        || now.as_str().is_some_and(|name| SCRATCH_NAMES.iter().any(|scratch| name.contains(scratch)))
}

impl Edge {
    fn variation(
        self,
        base: &'static Source,
        version: ApiVersion,
        index: usize,
        facts: &'static ApiFacts,
    ) -> Option<Variation> {
        let (api, step) = (&*facts.name, &base.steps[index]);
        let is_hostile = !self.is_in_real_traffic(api);
        // Source cases and the codec's cases have the other nulls and empty lists.
        if is_hostile && [Value::Null, Value::NoElement].contains(&self.value) {
            return None;
        }
        // These depend on few fields, and none on the length of a text.
        if ![Value::LongestText, Value::LongestScratchName].contains(&self.value) {
            let body = self.applied_to(&step.send);
            let is_spared = !facts.is_disruptive(Some(&body)) && facts.access(Some(&body)) != Access::BrokerWrite;
            if !is_spared || !facts.is_answered((&body).into()) {
                return None;
            }
        }
        let is_everyday = api::is_everyday(&format!("{api}Request"));
        // The id names the field with the struct that holds it, because several structs may have a `Name`.
        let mut words = Vec::from_iter(self.path.rsplit('.').take(2).chain((api != base.api).then_some(api)));
        words.reverse();
        let field = Vec::from_iter(words.into_iter().map(cases::kebab)).join("-");
        Some(Variation {
            base,
            operator: Operator::Edge,
            version,
            // A step that waits for a state goes first, unless it changes that state.
            leading: index + usize::from(step.within_ms.is_some() && facts.access(Some(&step.send)) == Access::Read),
            step: index,
            name: format!("edge-{field}-{}", self.word),
            situation: format!("edge {api} {} {}", self.path, self.word),
            sampled_one_in: if is_hostile && !is_everyday { SAMPLED_ONE_IN } else { 1 },
            complete: Box::new(move |check| self.complete(check, api, step, is_hostile)),
        })
    }

    fn is_in_real_traffic(&self, api: &str) -> bool {
        let class = match self.value {
            Value::Number(-1) if self.path == "Acks" => "-1",
            Value::Number(-1) => "negative",
            _ => self.word,
        };
        SHAPES.contains(&*format!("{api} request: {}: {class}", self.path))
    }

    fn json(&self) -> Json {
        match self.value {
            Value::Number(number) => number.into(),
            Value::Null => Json::Null,
            Value::NoElement => json!([]),
            Value::Empty => "".into(),
            Value::LongestText => json!({ "repeat": i16::MAX, "text": "x" }),
            Value::LongestScratchName => format!("$prefix-{}", "x".repeat(LONGEST_SUFFIX)).into(),
        }
    }

    fn applied_to(&self, body: &Json) -> Json {
        let mut body = body.clone();
        let place = self.pointer.split('/').skip(1).fold(&mut body, |json, part| match part.parse::<usize>() {
            Ok(index) => &mut json[index],
            Err(_) => &mut json[part],
        });
        *place = self.json();
        body
    }

    fn complete(&self, check: &mut Source, api: &str, step: &StepSource, is_hostile: bool) {
        let Edge { path, word, .. } = self;
        let value = match self.value {
            Value::Number(number) => number.to_string(),
            Value::NoElement => "an empty list".to_owned(),
            Value::LongestText | Value::LongestScratchName => "a text of about 32 kB".to_owned(),
            Value::Null | Value::Empty => (*word).to_owned(),
        };
        check.head.requires = format!("If {path} of {api} is {value}, a broker answers, and keeps its data.");
        end_with(check, StepSource { send: self.applied_to(&step.send), ..step.request() }, is_hostile);
        // A broker may have created something under the other name, so the cleanup is repeated with that.
        if let Some(old) = step.send.pointer(&self.pointer).and_then(Json::as_str).filter(|old| !old.is_empty())
            && [Value::LongestText, Value::LongestScratchName].contains(&self.value)
        {
            let rename = |text: &str| if text == old { self.json() } else { text.into() };
            let renamed = |step: &StepSource| StepSource { send: map(&step.send, &rename), ..step.clone() };
            let cleanup = check.finally_mut();
            cleanup.extend(Vec::from_iter(cleanup.iter().map(renamed).filter(|one| !cleanup.contains(one))));
        }
    }
}
