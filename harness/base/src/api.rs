//! `apis.toml`: facts about each API that its definitions do not state.

mod blocker;
mod nesting;
mod not_ready;
mod versions;

use std::collections::BTreeMap;
use std::sync::LazyLock;

use cases::HowMany;
use codec::{ApiVersion, MessageSpec};
use serde::{Deserialize, Deserializer, de};
use serde_json::{Map, Value as Json, json};

use crate::case::expect::{Datum, Expect, Matcher, Path};

pub use blocker::Blocker;
pub use nesting::{List, Nesting};
pub use not_ready::Waiter;

/// The all-zero UUID, which means "no id".
pub const NO_ID: &str = "00000000-0000-0000-0000-000000000000";

/// The contents of `apis.toml`.
pub const TEXT: &str = include_str!("../bundled/apis.toml");

/// The worst that a successful request can do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Access {
    /// It changes nothing that outlives the connection.
    Read,
    /// It changes the resources that it names, such as a topic.
    Write,
    /// It changes a broker or the cluster, or only brokers send it.
    BrokerWrite,
}

/// One API.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ApiFacts {
    /// Its name in the definitions.
    pub name: String,
    /// Its key.
    pub key: i16,
    access: Access,
    #[serde(default)]
    read_if: Vec<Form>,
    #[serde(default)]
    broker_write_if: Vec<Form>,
    #[serde(default)]
    changes: Vec<Path>,
    #[serde(default)]
    disruptive_if: Vec<Form>,
    #[serde(default)]
    unanswered_if: Vec<Form>,
    #[serde(default)]
    lists_others_if: Vec<Form>,
    /// Pairs lists of the request with the lists of the response that hold their results.
    #[serde(default)]
    pub answers: BTreeMap<Nesting, Nesting>,
    /// Whether clients accept several results for one resource.
    #[serde(default)]
    pub may_repeat_results: bool,
    #[serde(default, deserialize_with = "ranges")]
    alike: Vec<codec::VersionRange>,
    #[serde(default)]
    bound: Vec<versions::Bound>,
    #[serde(default)]
    new_errors: Vec<versions::NewError>,
    /// Error codes after which a request may be sent again, beside those of a leader or coordinator that is not ready.
    #[serde(default)]
    pub retriable: Vec<i64>,
    /// Whether a client discards the values beside a fatal error.
    #[serde(default)]
    pub values_need_success: bool,
    /// Error codes that a broker gives until an earlier change has taken effect.
    #[serde(default)]
    pub earlier_errors: Vec<i64>,
    /// Whether a broker may accept any request while its coordinator loads.
    #[serde(default)]
    pub succeeds_while_loading: bool,
    /// The request fields that a broker config bounds.
    #[serde(default)]
    pub limits: Vec<Limit>,
    /// The body of a request that shows whether a broker answers.
    #[serde(default = "defaults", deserialize_with = "json_text")]
    pub harmless_request: Json,
    /// The lowest version at which `harmless_request` may be sent.
    #[serde(default)]
    pub harmless_request_from: i16,
    /// The path of the resources in a request.
    pub resources: Option<Path>,
    /// The path of the per-resource results in a response.
    pub results: Option<Path>,
    /// The paths of all error codes in a response, top-level code first.
    pub error_codes: Vec<Path>,
    /// Response fields that are enums starting at 0, each with its highest value in Apache Kafka.
    #[serde(default)]
    pub highest: BTreeMap<String, i64>,
    /// Like `highest`, for the request.
    #[serde(default)]
    request_highest: BTreeMap<String, i64>,
    /// The adapter operation that makes a client call this API.
    pub operation: Option<OperationFacts>,
    /// Another such operation.
    pub also: Option<OperationFacts>,
    /// Set if every client calls this API before other APIs. Names the operation that cases about its responses use.
    pub bootstrap: Option<String>,
    /// Whether a broker answers it before a login.
    #[serde(default)]
    pub before_login: bool,
    /// Whether a client sends it to log in.
    #[serde(default)]
    pub login: bool,
    /// The version after whose exchange SASL tokens are sent without a header.
    pub bare_tokens: Option<i16>,
    /// Whether a client may send any version, because it does not know the broker's versions yet.
    #[serde(default)]
    pub any_version: bool,
    /// The response timeout, if it is longer than the default.
    pub answer_ms: Option<u64>,
    /// Error codes that result from a broker's environment and say nothing about its conformance.
    #[serde(default)]
    pub blockers: Vec<Blocker>,
    /// How many codec cases are derived.
    #[serde(default)]
    pub codec_cases: HowMany,
    #[serde(default)]
    everyday: bool,
}

/// An operation that the suite can request from a client.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OperationFacts {
    /// Its name in the adapter protocol.
    pub name: String,
    /// The fields that identify the resource of a result. A request has the same fields.
    pub same_by: Vec<String>,
    /// A sample element of `resources`. Without it, the operation lists all resources.
    #[serde(default, deserialize_with = "some_json_text")]
    pub sample: Option<Json>,
    /// The request field that holds only the names, in older versions.
    pub names: Option<Path>,
    /// The field values of an ordinary result. A client may omit results with other values.
    #[serde(default, deserialize_with = "some_json_text")]
    pub usual: Option<Json>,
    /// Whether it writes or reads records. The broker stores them, and cases specify them.
    #[serde(default)]
    pub records: bool,
    /// Whether a client first looks for a coordinator.
    #[serde(default)]
    pub coordinated: bool,
    /// The list in a result that every client shows.
    pub entries: Option<String>,
    /// The path of the results in a response, if it differs from the API's `results`.
    pub results: Option<Path>,
    /// Fields that clients know by another name.
    #[serde(default)]
    pub shown_as: BTreeMap<String, String>,
    /// The nested list in each element, if the requested and returned items are the elements of that list.
    pub within: Option<String>,
    /// Fields of a request that a client fills by itself.
    #[serde(default)]
    own: Vec<String>,
    /// Whether a client may request more than the operation asked for.
    #[serde(default)]
    pub may_ask_more: bool,
}

impl OperationFacts {
    /// The values that identify a result or a requested item.
    pub fn identity(&self, json: &Json) -> Vec<Json> {
        self.same_by.iter().map(|field| json.get(field).cloned().unwrap_or_default()).collect()
    }

    /// Whether the broker of its cases answers other requests as a cluster would.
    pub fn needs_model(&self) -> bool {
        self.records || self.coordinated
    }

    /// Whether the operation names specific items instead of listing all.
    pub fn is_asked(&self) -> bool {
        self.sample.is_some()
    }

    /// Converts an element of a message to the items that clients see: the element itself, or each entry of its
    /// `within` list. Fields get the names that clients use.
    pub fn things(&self, element: &Json) -> Vec<Json> {
        let Json::Object(fields) = element else { return vec![element.clone()] };
        let shown = |name: &String| self.shown_as.get(name).unwrap_or(name).clone();
        let named = |fields: &Map<String, Json>| -> Map<String, Json> {
            fields.iter().map(|(name, value)| (shown(name), value.clone())).collect()
        };
        let mut whole = named(fields);
        let Some(within) = &self.within else { return vec![whole.into()] };
        let inner = whole.remove(within).unwrap_or_default();
        let inner = inner.as_array().into_iter().flatten().filter_map(Json::as_object);
        inner.map(|fields| whole.clone().into_iter().chain(named(fields)).collect()).collect()
    }

    /// Sets a field of an item in an element of a message. `field` is the name that clients use.
    pub fn set(&self, element: &mut Json, field: &str, value: &Json) {
        let name = self.shown_as.iter().find(|(_, shown)| *shown == field).map_or(field, |(name, _)| name);
        match &self.within {
            // The first field of `same_by` belongs to the outer element.
            Some(within) if self.same_by.first().is_none_or(|first| first != field) => {
                if !element[within].is_array() {
                    element[within] = json!([{}]);
                }
                element[within][0][name] = value.clone();
            }
            _ => element[name] = value.clone(),
        }
    }

    /// Builds an element of a message that contains only this item.
    fn element(&self, thing: &Json) -> Json {
        let mut element = json!({});
        thing.as_object().into_iter().flatten().for_each(|(field, value)| self.set(&mut element, field, value));
        element
    }

    /// Keeps only the results whose identity satisfies `keep`.
    pub fn retain(&self, results: &mut Vec<Json>, keep: impl Fn(Vec<Json>) -> bool) {
        let Some(within) = &self.within else { return results.retain(|result| keep(self.identity(result))) };
        for result in results.iter_mut() {
            let mut kept = self.things(result).into_iter().map(|thing| keep(self.identity(&thing)));
            if let Some(inner) = result[within].as_array_mut() {
                inner.retain(|_| kept.next().unwrap_or_default());
            }
        }
        results.retain(|result| result[within].as_array().is_none_or(|inner| !inner.is_empty()));
    }

    /// Builds an item from its name alone.
    fn named(&self, name: &Json) -> Json {
        self.same_by.iter().map(|field| (field.clone(), name.clone())).collect()
    }
}

/// A request field that a broker config bounds: a number by its value, a string by its length.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Limit {
    /// The field, at any depth.
    pub field: String,
    /// The config that holds the lower bound.
    pub min: Option<String>,
    /// The config that holds the upper bound.
    pub max: String,
    /// The error code for a value outside the bounds.
    pub error: i16,
    /// Whether a broker may have no such limit.
    #[serde(default)]
    pub optional: bool,
}

/// How many codec cases are derived for the named message. Headers get the full set.
pub fn codec_cases(message: &str) -> HowMany {
    let api = message.strip_suffix("Request").or_else(|| message.strip_suffix("Response"));
    api.map_or(HowMany::EveryVersion, |api| named(api).map_or(HowMany::Few, |facts| facts.codec_cases))
}

/// Whether `matrix` runs the few codec cases of this message by default, because applications use it all the time.
pub fn is_everyday(message: &str) -> bool {
    let api = message.strip_suffix("Request").or_else(|| message.strip_suffix("Response"));
    api.and_then(named).is_some_and(|facts| facts.everyday)
}

/// A pattern for requests, in the syntax of a case's `expect`.
#[derive(Clone, Debug, Deserialize)]
#[serde(try_from = "String")]
pub struct Form(BTreeMap<String, Matcher>);

impl TryFrom<String> for Form {
    type Error = anyhow::Error;

    fn try_from(text: String) -> anyhow::Result<Form> {
        match Expect::parse(&serde_json::from_str(&text)?).map_err(anyhow::Error::msg)? {
            Expect::Values(values) => Ok(Form(values)),
            _ => anyhow::bail!("a request pattern must be an object of paths and values"),
        }
    }
}

impl Form {
    pub fn fits<'v>(&'v self, request: impl Into<Datum<'v>>) -> bool {
        let request = request.into();
        let fits = |(path, matcher): (&String, &Matcher)| {
            Path::parse(path).is_ok_and(|path| matcher.check(&path, request).is_ok())
        };
        self.0.iter().all(fits)
    }
}

fn defaults() -> Json {
    Json::Object(Map::new())
}

pub fn json_text<'de, D: Deserializer<'de>>(from: D) -> Result<Json, D::Error> {
    serde_json::from_str(&String::deserialize(from)?).map_err(de::Error::custom)
}

pub fn some_json_text<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Json>, D::Error> {
    json_text(from).map(Some)
}

/// The error codes in the body of a response.
pub fn codes<'v>(api: &str, body: Datum<'v>) -> impl Iterator<Item = i64> + use<'v> {
    let paths = named(api).into_iter().flat_map(|facts| &facts.error_codes);
    paths.flat_map(move |path| path.find(body)).filter_map(Datum::number)
}

fn ranges<'de, D: serde::Deserializer<'de>>(from: D) -> Result<Vec<codec::VersionRange>, D::Error> {
    Vec::<String>::deserialize(from)?.iter().map(|range| range.parse().map_err(serde::de::Error::custom)).collect()
}

impl ApiFacts {
    /// Whether `field` is an enum of the request that has no such value.
    pub fn is_undefined(&self, field: &str, value: i64) -> bool {
        self.request_highest.get(field).is_some_and(|highest| !(0..=*highest).contains(&value))
    }

    /// The request field that lists the requested items at `version`.
    pub fn asks_in(&self, request: &MessageSpec, version: ApiVersion) -> Option<&str> {
        let names = self.operation.as_ref().and_then(|operation| operation.names.as_ref());
        let fields = self.resources.iter().chain(names);
        let has = |path: &&Path| path.versions(request).is_ok_and(|versions| versions.contains(version));
        fields.filter(has).map(Path::last_field).next()
    }

    /// Builds the body of a request for these items.
    pub fn asking(&self, request: &MessageSpec, version: ApiVersion, things: &[Json]) -> Json {
        let Some(field) = self.asks_in(request, version) else { return defaults() };
        if self.operation.as_ref().is_some_and(|operation| !operation.is_asked()) {
            return json!({ field: null });
        }
        let first = self.operation.as_ref().and_then(|operation| operation.same_by.first());
        let name = |thing: &Json| first.and_then(|first| thing.get(first)).cloned().unwrap_or_default();
        let names = self.operation.as_ref().and_then(|operation| operation.names.as_ref());
        let has_names = names.is_some_and(|path| path.last_field() == field);
        let element = |thing: &Json| match &self.operation {
            Some(operation) => operation.element(thing),
            None => thing.clone(),
        };
        let elements =
            if has_names { things.iter().map(name).collect() } else { things.iter().map(element).collect::<Vec<_>>() };
        json!({ field: elements })
    }

    /// The items that a request asks for, or `None` if it has no list of items.
    pub fn asked(&self, body: &Json) -> Option<Vec<Json>> {
        let operation = self.operation.as_ref()?;
        let fields = self.resources.iter().chain(&operation.names).map(Path::last_field);
        let things = fields.filter_map(|field| body.get(field)?.as_array()).next()?;
        let whole =
            |thing: &Json| if thing.is_object() { operation.things(thing) } else { vec![operation.named(thing)] };
        let mut things: Vec<Json> = things.iter().flat_map(whole).collect();
        let asked = |thing: &mut Json| {
            if let Some(fields) = thing.as_object_mut() {
                fields.retain(|field, _| !operation.own.contains(field));
            }
        };
        things.iter_mut().for_each(asked);
        Some(things)
    }

    /// The field of a response that has the results.
    pub fn results_in(&self) -> &str {
        self.results.as_ref().map_or("Results", Path::last_field)
    }

    /// Every operation for which clients call it.
    pub fn operations(&self) -> impl Iterator<Item = &OperationFacts> {
        self.operation.iter().chain(&self.also)
    }

    /// The access that a request needs. `body` must have every field, or be `None` if the request cannot be decoded.
    pub fn access(&self, body: Option<&Json>) -> Access {
        let has = |forms: &[Form]| body.is_some_and(|body| forms.iter().any(|form| form.fits(body)));
        if has(&self.broker_write_if) {
            Access::BrokerWrite
        } else if has(&self.read_if) {
            Access::Read
        } else {
            self.access
        }
    }

    /// Whether a request of a case could harm other users on a faulty broker. `body` still has its variables, which stand
    /// for scratch names. It is `None` for raw or malformed bytes.
    pub fn is_disruptive(&self, body: Option<&Json>) -> bool {
        if self.access == Access::BrokerWrite && self.read_if.is_empty() {
            return true;
        }
        let Some(body) = body else { return !self.changes.is_empty() };
        let is_foreign = |name: Datum| name.json().as_str().is_some_and(|name| !name.starts_with('$'));
        self.changes.iter().flat_map(|path| path.find(body)).any(is_foreign)
            || self.disruptive_if.iter().any(|form| form.fits(body))
    }

    /// Whether clients send the request again after this error.
    pub fn is_retriable(&self, code: i64) -> bool {
        i16::try_from(code).is_ok_and(|code| codec::ErrorCode(code).is_retriable()) || self.retriable.contains(&code)
    }

    /// Whether the access depends on the body of the request.
    pub(crate) fn access_varies(&self) -> bool {
        !self.broker_write_if.is_empty() || !self.read_if.is_empty()
    }

    /// The value of a field in requests that only read, if `read_if` prescribes one.
    pub fn value_to_read(&self, field: &str) -> Option<&Json> {
        let (_, matcher) = self.read_if.first()?.0.iter().find(|(path, _)| path.rsplit('.').next() == Some(field))?;
        match if let Matcher::All(inner) = matcher { inner } else { matcher } {
            Matcher::Is(value) => Some(value),
            _ => None,
        }
    }

    /// Whether the response to this request may list resources that the request does not name.
    pub fn lists_others(&self, body: Datum<'_>) -> bool {
        self.lists_others_if.iter().any(|form| form.fits(body))
    }

    /// Whether a broker answers a request with this body.
    pub fn is_answered(&self, body: Datum<'_>) -> bool {
        !self.unanswered_if.iter().any(|form| form.fits(body))
    }
}

/// An application area: one way in which applications use a broker.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Area {
    /// A short name for the activity.
    pub name: String,
    /// The names of the APIs that it needs.
    pub apis: Vec<String>,
    /// The cases that belong to it, whatever their API.
    #[serde(default)]
    pub cases: Vec<String>,
    /// It works only if a case of each glob passes.
    pub essential: Vec<String>,
    /// The names of the areas that it cannot work without.
    #[serde(default)]
    pub needs: Vec<String>,
    /// Whether it is the first in the matrix.
    #[serde(default)]
    pub leads: bool,
    /// Whether a report has it only if the run could test it.
    #[serde(default)]
    pub optional: bool,
    /// The users who rely on it.
    pub who: String,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    area: Vec<Area>,
    api: Vec<ApiFacts>,
}

static FACTS: LazyLock<File> = LazyLock::new(|| {
    let file: Result<File, toml::de::Error> = toml::from_str(TEXT);
    file.unwrap_or_else(|error| unreachable!("apis.toml is tested: {error}"))
});

/// Every API, by key.
pub fn all() -> &'static [ApiFacts] {
    &FACTS.api
}

/// All application areas, the most basic first.
pub fn areas() -> &'static [Area] {
    &FACTS.area
}

/// The area that claims a case, or else the area of its API.
pub fn area_of(case: &str, api: &str) -> Option<&'static Area> {
    let claims = |area: &&Area| area.cases.iter().any(|glob| crate::pattern::matches(glob, case));
    areas().iter().find(claims).or_else(|| areas().iter().find(|area| area.apis.iter().any(|own| own == api)))
}

/// Looks up an API by name.
pub fn named(name: &str) -> Option<&'static ApiFacts> {
    all().iter().find(|api| api.name == name)
}

/// Looks up an API by key.
pub fn with_key(key: i16) -> Option<&'static ApiFacts> {
    all().iter().find(|api| api.key == key)
}

#[cfg(test)]
mod tests {
    use super::*;
    use codec::{AbsentFields, MessageKind, Value, encode};

    #[test]
    fn every_api_with_a_definition_has_true_facts() {
        let protocol = definitions::bundled();
        let requests = protocol.messages().filter(|spec| spec.kind == MessageKind::Request);
        for spec in requests {
            let facts = named(spec.api_name()).unwrap_or_else(|| panic!("apis.toml has no {}", spec.api_name()));
            assert_eq!(Some(facts.key), spec.api_key.map(|key| key.0), "{}", facts.name);
            for form in [&facts.read_if, &facts.broker_write_if, &facts.unanswered_if, &facts.lists_others_if]
                .into_iter()
                .flatten()
            {
                for (path, matcher) in &form.0 {
                    Path::parse(path).and_then(|path| matcher.can_hold(&path, spec)).unwrap();
                }
            }
            let response = protocol.api(&facts.name, MessageKind::Response).unwrap();
            let of_response = facts.results.iter().chain(&facts.error_codes).map(|path| path.versions(response));
            let fields = facts.resources.iter().map(|path| path.versions(spec)).chain(of_response);
            assert_eq!(fields.filter_map(Result::err).next(), None);
            for version in spec.valid_versions.iter() {
                let layout = protocol.layout(&spec.name, version).unwrap();
                let harmless = Value::from_json(&layout, &facts.harmless_request, AbsentFields::Drop).unwrap();
                encode(&layout, &harmless).unwrap_or_else(|error| panic!("{} version {version}: {error}", facts.name));
            }
        }
    }

    #[test]
    fn an_api_is_in_one_area_at_most() {
        let mut seen = std::collections::BTreeSet::new();
        for api in areas().iter().flat_map(|area| &area.apis) {
            assert!(named(api).is_some() && seen.insert(api), "{api}");
        }
    }

    #[test]
    fn a_request_that_can_change_something_does_not_count_as_reading() {
        let access = |api: &str, body: Json| named(api).unwrap().access(Some(&body));
        // A broker may create the topic, even if the request forbids it.
        let named_topic = json!([{ "Name": "t" }]);
        assert_eq!(access("Metadata", json!({ "Topics": named_topic })), Access::Write);
        assert_eq!(
            access("Metadata", json!({ "Topics": named_topic, "AllowAutoTopicCreation": false })),
            Access::Write
        );
        assert_eq!(access("Metadata", json!({ "Topics": null })), Access::Read);
        assert_eq!(access("Metadata", json!({ "Topics": [] })), Access::Read);
        assert_eq!(access("FindCoordinator", json!({ "Key": "g" })), Access::Write);
        let resources = |types: &[i8]| -> Json {
            let resource = |kind: &i8| json!({ "ResourceType": kind, "ResourceName": "1", "Configs": [] });
            json!({ "Resources": types.iter().map(resource).collect::<Vec<_>>(), "ValidateOnly": true })
        };
        assert_eq!(access("AlterConfigs", resources(&[2])), Access::Write);
        assert_eq!(access("AlterConfigs", resources(&[2, 4])), Access::BrokerWrite);
        assert_eq!(access("IncrementalAlterConfigs", resources(&[8])), Access::BrokerWrite);
        assert_eq!(access("DescribeConfigs", resources(&[4])), Access::Read);
        assert_eq!(named("AlterConfigs").unwrap().access(None), Access::Write);
        assert_eq!(access("Fetch", json!({ "ReplicaId": -1, "SessionId": 0, "SessionEpoch": -1 })), Access::Read);
        assert_eq!(access("Fetch", json!({ "ReplicaId": -1, "SessionId": 7, "SessionEpoch": -1 })), Access::Write);
        assert_eq!(access("Fetch", json!({ "ReplicaId": 2 })), Access::BrokerWrite);
        assert_eq!(access("Fetch", json!({ "ReplicaState": { "ReplicaId": 0 } })), Access::BrokerWrite);
        assert_eq!(access("DescribeShareGroupOffsets", json!({ "Groups": [{ "GroupId": "g" }] })), Access::Write);
    }
}
