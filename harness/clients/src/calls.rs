//! Loads and lints the client cases in `vectors/client/*.json`.
//!
//! A case states the operation that the client runs, how the scripted broker answers, and the expected result. [`run`]
//! drives a client through a case and records its behaviour for the judge. [`crate::server`] is the scripted broker.

mod compare;
pub mod derived;
mod fillers;
pub mod fuzz;
pub(crate) mod judge;
mod lint;
mod record;
mod records;
mod run;
mod versions;
pub mod witness;

use std::collections::{BTreeMap, BTreeSet};

use cases::recipe;
use codec::{ApiVersion, MessageKind, Protocol, VersionRange};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json};

pub use judge::judge;
pub use record::Record;
pub use run::check_operations;
pub use run::{Client, Drive, run};

use crate::server::model::{self, login::Sasl};
use crate::server::tls::Certificate;
use crate::server::{Reply, Script};
use crate::sessions;
use base::api::{self, ApiFacts};
use base::case::Lint;
use base::case::expect::{Matcher, Path};
use base::case::file::{self, Head, Wrong, at};
use base::peer;
use base::rows::Role;

/// Returns every client operation with the API that it calls. An operation that can use either of two APIs is listed
/// once for each.
pub fn operations() -> impl Iterator<Item = (&'static str, &'static str)> {
    api::all().iter().flat_map(|api| api.operations().map(|operation| (&*operation.name, &*api.name)))
}

/// Returns the facts from `apis.toml` about an operation that calls `api`.
fn operation_facts(name: &str, api: &str) -> Option<&'static api::OperationFacts> {
    api::named(api)?.operations().find(|operation| operation.name == name)
}

/// The names of all operations.
fn names() -> impl Iterator<Item = &'static str> {
    let mut seen = BTreeSet::new();
    operations().map(|(name, _)| name).filter(move |name| seen.insert(*name))
}

/// The APIs that a client calls before any other.
fn bootstrap<'a>() -> impl Iterator<Item = &'a str> {
    api::all().iter().filter(|api| api.bootstrap.is_some()).map(|api| &*api.name)
}

/// The API versions that the broker advertises by default in cases about this operation.
fn advertised_always(protocol: &Protocol, operation: &str, called: &str) -> BTreeMap<String, VersionRange> {
    // Some clients ignore a list of APIs without Produce, which every real broker has.
    let first = api::with_key(0).map(|api| &*api.name);
    // Also advertise APIs that work on the same resources, since a client may fall back from one to another.
    let same_by = |name: &str, api: &str| operation_facts(name, api).map(|kind| &kind.same_by);
    let alike = operations().filter(|(name, api)| same_by(name, api) == same_by(operation, called));
    // Leave out alternative APIs for the same operation, or the client would call them instead.
    let alike = alike.filter(|(name, api)| *name != operation || *api == called).map(|(_, api)| api);
    let apis = bootstrap().chain(alike).chain(first);
    apis.filter_map(|api| Some((api.to_owned(), protocol.api(api, MessageKind::Request)?.valid_versions))).collect()
}

/// Whether a client may call this API at any version.
fn has_any_version(api: &str) -> bool {
    api::named(api).is_some_and(|facts| facts.any_version)
}

/// Options of an operation, and the field of the request that each sets.
pub const OPTIONS: [(&str, &str); 3] =
    [("synonyms", "IncludeSynonyms"), ("documentation", "IncludeDocumentation"), ("validate_only", "ValidateOnly")];

/// The client's default timeout for an operation, in milliseconds.
const TIMEOUT_MS: u64 = 5_000;

/// A client case, covering a range of versions.
#[derive(Clone, Debug)]
pub struct ClientCase {
    /// The fields common to all cases. The broker forces each version on the client by advertising no other. For
    /// ApiVersions, the version is the highest that the broker supports.
    pub head: Head,
    /// The operation that the client runs.
    pub operation: Operation,
    /// Versions that the broker advertises in addition to the forced ones, by API.
    pub caps: BTreeMap<String, VersionRange>,
    /// Topics that exist in addition to those that the operation names.
    pub topics: Vec<String>,
    /// The ids of the broker's nodes. If empty, the broker has one node.
    pub nodes: BTreeSet<i32>,
    /// The nodes that are down. Connections to them are refused.
    pub down: BTreeSet<i32>,
    /// The record batches in each partition of the requested topic.
    pub records: BTreeMap<i64, Vec<Json>>,
    /// The SASL settings, if the broker requires a login.
    pub sasl: Option<Sasl>,
    /// The broker's TLS certificate, or `None` for plaintext.
    pub tls: Option<Certificate>,
    /// How the broker answers.
    pub replies: Vec<Reply>,
    /// The expected behaviour.
    pub expect: Expect,
    /// Further operations on the same client object, each with its expected behaviour.
    pub then: Vec<(Operation, Expect)>,
    /// For a derived case, the response without its change.
    pub baseline: Option<derived::Baseline>,
}

/// An operation that a client is asked to run.
#[derive(Clone, Debug)]
pub struct Operation {
    /// `describe_configs`, or another of [`operations`].
    pub name: &'static str,
    /// The API it calls.
    pub api: &'static str,
    /// Facts about the API, from `apis.toml`.
    pub api_facts: &'static ApiFacts,
    /// Facts about the operation, from `apis.toml`.
    pub facts: &'static api::OperationFacts,
    /// The message for the adapter, without its id. `$bootstrap` is replaced with the broker's address.
    pub message: Map<String, Json>,
    /// The client's own timeout, in milliseconds.
    pub timeout_ms: u64,
}

impl Operation {
    /// Returns the values that identify the resource in a result or a request.
    fn identity(&self, json: &Json) -> Vec<Json> {
        self.facts.identity(json)
    }

    /// Whether the operation names specific resources instead of listing all of them.
    fn is_asked(&self) -> bool {
        self.facts.is_asked()
    }

    /// The response field that holds the results.
    fn results_in(&self) -> &'static str {
        self.facts.results.as_ref().map_or_else(|| self.api_facts.results_in(), Path::last_field)
    }

    /// The requested resources.
    pub fn resources(&self) -> &[Json] {
        self.message.get("resources").and_then(Json::as_array).map(Vec::as_slice).unwrap_or_default()
    }

    /// Whether an option is set.
    fn option(&self, name: &str) -> bool {
        self.message.get(name) == Some(&Json::Bool(true))
    }

    /// The options that a client must support to run this operation.
    fn needs(&self) -> impl Iterator<Item = &str> {
        needs(&self.message)
    }
}

/// Returns the options that a client must support to handle this adapter message.
pub fn needs(message: &Map<String, Json>) -> impl Iterator<Item = &str> {
    let resources = || message.get("resources").and_then(Json::as_array).into_iter().flatten();
    let records = || resources().filter_map(|resource| resource["Records"].as_array()).flatten();
    let others = [
        ("keys", resources().any(|resource| !resource["ConfigurationKeys"].is_null())),
        ("transactional", message.contains_key("transactional_id")),
        ("group", message.contains_key("group")),
        ("tls", message.contains_key("tls")),
        ("headers", records().any(|record| !record["Headers"].is_null())),
        ("timestamps", records().any(|record| !record["Timestamp"].is_null())),
    ];
    let others = others.into_iter().filter_map(|(option, needs)| needs.then_some(option));
    let flags = OPTIONS.iter().map(|(option, _)| *option).chain(["idempotent", "read_committed"]);
    let set = flags.filter(|option| message.get(*option) == Some(&Json::Bool(true)));
    let mechanism = message.get("sasl").and_then(|sasl| sasl["mechanism"].as_str());
    let login = peer::OPTIONS
        .iter()
        .copied()
        .filter(move |option| mechanism.is_some_and(|name| name.eq_ignore_ascii_case(option)));
    set.chain(login).chain(others).chain(message.get("codec").and_then(Json::as_str))
}

/// The behaviour expected of a client.
#[derive(Clone, Debug)]
pub struct Expect {
    /// The allowed results of the operation.
    pub outcome: Vec<Due>,
    /// Expected values in each request of the operation's API, by path. Resources and options are checked separately.
    pub sent: Vec<(Path, Matcher)>,
    /// Other APIs that the client must call, with the expected values in their requests.
    pub calls: BTreeMap<String, Vec<(Path, Matcher)>>,
    /// The maximum number of requests, by API.
    pub at_most: BTreeMap<String, usize>,
    /// APIs that the client must not call.
    pub sent_none: Vec<String>,
    /// The result fields that the case tests. The case is unsupported if the client declares that it omits them.
    pub shown: Vec<String>,
    /// Expected values in the client's result, by path. The result must also match the broker's response.
    pub reported: Vec<(Path, Matcher)>,
    /// The records that the client must read or write, by partition. For writes, the default is the operation's
    /// records.
    pub records: Option<BTreeMap<i64, Vec<Json>>>,
    /// The nodes that may receive the operation's requests. `None` allows any node.
    pub sent_to: Option<BTreeSet<i32>>,
    /// The minimum delay after the previous request, in milliseconds. Applies only if the client reuses the connection.
    pub waits_ms: Option<u64>,
    /// The time limit for the operation, in milliseconds. The default is three times the client's timeout.
    pub within_ms: u64,
    /// Whether the outcome says what a passing client did, because a report shows which of several ways it chose.
    pub observe: bool,
}

/// An allowed result of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Due {
    /// The client returns the broker's response: values as values, errors as errors.
    Answer,
    /// The client refuses the call without sending the request.
    Refused,
    /// The client reports a failure and returns no values.
    Failed,
    /// The client returns the broker's results, and a failure for each resource that the response omits.
    Partly,
    /// Any result is allowed if the client survives. Used for responses that can be read in several ways.
    Anything,
}

impl AsRef<Head> for ClientCase {
    fn as_ref(&self) -> &Head {
        &self.head
    }
}

impl ClientCase {
    /// The kind of its input, if no correct broker sends that.
    pub fn input(&self) -> Option<&'static str> {
        let is_damaged = |reply: &Reply| {
            let is_changed = reply.truncate > 0 || reply.change.is_some() || reply.tail.is_some();
            is_changed || reply.wrong_correlation || reply.stray.is_some()
        };
        base::case::input::Input::of_case(&self.head, self.replies.iter().any(is_damaged))
    }

    /// Whether the case is about the list of results or what identifies one. A client may hang if a result is missing.
    pub fn may_lack_a_result(&self) -> bool {
        let is_key = |field: &str| self.operation.facts.same_by.iter().any(|key| key == field);
        let is_it = |field: &str| field == self.operation.results_in() || is_key(field);
        let may_fail = self.expect.outcome.iter().any(|due| *due != Due::Answer);
        may_fail && self.head.cite.iter().filter_map(|path| path.rsplit_once('.')).any(|(_, field)| is_it(field))
    }

    /// The versions that the broker advertises at one version of the case, by API.
    fn advertised(&self, protocol: &Protocol, version: ApiVersion) -> BTreeMap<String, VersionRange> {
        let mut advertised = advertised_always(protocol, self.operation.name, self.operation.api);
        if self.operation.facts.needs_model() {
            // Clients call many other APIs first, and each client calls different ones.
            advertised.extend(model::advertised(protocol));
        }
        // For bootstrap and login APIs, a client picks the highest version that it supports.
        let of_login = || api::all().iter().filter(|api| api.login).map(|api| &*api.name);
        if self.sasl.is_some() {
            let known = of_login().filter_map(|api| protocol.api(api, MessageKind::Request));
            advertised.extend(known.map(|spec| (spec.api_name().to_owned(), spec.valid_versions)));
        }
        let is_before = bootstrap().chain(of_login()).any(|api| api == self.head.api);
        // Records are the same in every version.
        let takes_highest = self.operation.facts.records || self.head.api != self.operation.api && is_before;
        let lowest = if takes_highest { ApiVersion(0) } else { version };
        advertised.insert(self.head.api.clone(), VersionRange::new(lowest, version));
        advertised.extend(self.caps.clone());
        advertised
    }

    /// Returns each operation as a separate case, in the order in which the client runs them.
    pub fn calls(&self) -> impl Iterator<Item = ClientCase> {
        let alone = |(operation, expect): &(Operation, Expect)| ClientCase {
            operation: operation.clone(),
            expect: expect.clone(),
            then: Vec::new(),
            ..self.clone()
        };
        let first = (self.operation.clone(), self.expect.clone());
        std::iter::once(alone(&first)).chain(self.then.iter().map(alone))
    }

    /// The script of the broker at one version of the case.
    pub fn script(&self, protocol: &Protocol, version: ApiVersion) -> Script {
        let key =
            |(api, range): (String, VersionRange)| Some((protocol.api(&api, MessageKind::Request)?.api_key?.0, range));
        let topic = |resource: &Json| {
            let is_topic = resource.get("ResourceType").and_then(Json::as_i64) == Some(2);
            let name = resource.get("Topic").or(resource.get("ResourceName").filter(|_| is_topic));
            name?.as_str().map(str::to_owned)
        };
        Script {
            caps: self.advertised(protocol, version).into_iter().filter_map(key).collect(),
            topics: self.operation.resources().iter().filter_map(topic).chain(self.topics.clone()).collect(),
            nodes: self.nodes.clone(),
            down: self.down.clone(),
            records: self.operation.facts.needs_model().then(|| self.records.clone()),
            sasl: self.sasl.clone(),
            tls: self.tls,
            replies: self.replies.clone(),
            ..Script::default()
        }
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RawCase {
    drive: Json,
    #[serde(default)]
    broker: RawBroker,
    #[serde(default)]
    expect: Option<Json>,
    #[serde(default)]
    then: Vec<RawNext>,
    baseline: Option<derived::Baseline>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RawNext {
    drive: Option<Json>,
    expect: Option<Json>,
}

/// The message for the adapter, as a case states it.
#[derive(Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
struct RawDrive {
    op: Option<String>,
    #[serde(default = "scripted")]
    bootstrap: String,
    #[serde(default)]
    resources: Vec<Json>,
    synonyms: Option<bool>,
    documentation: Option<bool>,
    validate_only: Option<bool>,
    codec: Option<::records::Codec>,
    idempotent: Option<bool>,
    transactional_id: Option<String>,
    abort: Option<bool>,
    count: Option<u32>,
    read_committed: Option<bool>,
    group: Option<String>,
    sasl: Option<Json>,
    #[serde(default = "usual_limit")]
    timeout_ms: u64,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct RawBroker {
    caps: BTreeMap<String, String>,
    topics: Vec<String>,
    nodes: BTreeSet<i32>,
    down: BTreeSet<i32>,
    records: BTreeMap<i64, Vec<Json>>,
    sasl: Option<Sasl>,
    tls: Option<Certificate>,
    replies: Vec<Json>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct RawExpect {
    outcome: Option<RawOutcome>,
    sent: BTreeMap<String, Json>,
    calls: BTreeMap<String, BTreeMap<String, Json>>,
    at_most: BTreeMap<String, usize>,
    sent_none: Vec<String>,
    shown: Vec<String>,
    reported: BTreeMap<String, Json>,
    records: Option<BTreeMap<i64, Vec<Json>>>,
    sent_to: Option<BTreeSet<i32>>,
    waits_ms: Option<u64>,
    within_ms: Option<u64>,
    observe: bool,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum RawOutcome {
    One(Due),
    Several(Vec<Due>),
}

/// Loads and lints case files, given as (name, contents). On failure, returns every error found.
pub fn load(files: &[(&str, &str)], protocol: &Protocol) -> Result<Vec<ClientCase>, Vec<Lint>> {
    file::load_some(files, protocol, is_call, &read_case, &|request, case| lint::check(protocol, request, case))
}

/// Loads case files that are already linted. Skipping the lint halves the time.
pub fn load_linted(files: &[(&str, &str)], protocol: &Protocol) -> Result<Vec<ClientCase>, Vec<Lint>> {
    file::load_some(files, protocol, is_call, &read_case, &|_, _| Vec::new())
}

fn is_call(case: &Json) -> bool {
    !sessions::is_session(case)
}

fn read_case(file: &str, api: &str, json: &Json) -> Result<ClientCase, Wrong> {
    let mut json = at("", recipe::expand(json))?.as_object().cloned().unwrap_or_default();
    let head = Head::take(Role::Client, file, api, &mut json)?;
    let raw: RawCase = at("", RawCase::deserialize(Json::Object(json)))?;
    let operation = read_drive(api, &raw.drive)?;
    let caps = raw
        .broker
        .caps
        .iter()
        .map(|(api, range)| Ok((api.clone(), at(format!("broker.caps.{api}"), range.parse::<VersionRange>())?)));
    let replies = raw.broker.replies.iter().enumerate().map(|(index, json)| {
        let mut reply: Reply = at(format!("broker.replies[{index}]"), Reply::deserialize(json))?;
        if reply.api.is_empty() {
            reply.api = operation.api.to_owned();
        }
        Ok(reply)
    });
    let next = |(index, next): (usize, &RawNext)| {
        let place = |(place, what): Wrong| (format!("then[{index}].{place}"), what);
        let operation =
            next.drive.as_ref().map_or(Ok(operation.clone()), |drive| read_drive(api, drive)).map_err(place)?;
        let expect = read_expect(&operation, next.expect.as_ref()).map_err(place)?;
        Ok((operation, expect))
    };
    Ok(ClientCase {
        head,
        then: raw.then.iter().enumerate().map(next).collect::<Result<_, Wrong>>()?,
        baseline: raw.baseline,
        nodes: raw.broker.nodes,
        down: raw.broker.down,
        caps: caps.collect::<Result<_, Wrong>>()?,
        topics: raw.broker.topics,
        records: raw.broker.records,
        sasl: raw.broker.sasl,
        tls: raw.broker.tls,
        replies: replies.collect::<Result<_, Wrong>>()?,
        expect: read_expect(&operation, raw.expect.as_ref())?,
        operation,
    })
}

fn scripted() -> String {
    "$bootstrap".to_owned()
}

fn usual_limit() -> u64 {
    TIMEOUT_MS
}

fn read_drive(api: &str, json: &Json) -> Result<Operation, Wrong> {
    let raw: RawDrive = at("drive", RawDrive::deserialize(json))?;
    let found = match &raw.op {
        Some(op) => {
            let of_case = operations().find(|(name, called)| name == op && *called == api);
            of_case.or_else(|| operations().find(|(name, _)| name == op))
        }
        None => operations().find(|(_, called)| *called == api),
    };
    let known = names().collect::<Vec<_>>().join(", ");
    let (name, api) = at("drive.op", found.ok_or(format!("the operation must be one of {known}")))?;
    let facts = at("drive.op", operation_facts(name, api).ok_or("unknown operation"))?;
    let api_facts = at("drive.op", api::named(api).ok_or("unknown API"))?;
    let timeout_ms = raw.timeout_ms;
    let message = at("drive", serde_json::to_value(raw))?;
    let mut message: Map<String, Json> = message.as_object().cloned().unwrap_or_default();
    message.retain(|_, value| !value.is_null());
    message.insert("op".to_owned(), name.into());
    Ok(Operation { name, api, api_facts, facts, message, timeout_ms })
}

fn read_expect(operation: &Operation, json: Option<&Json>) -> Result<Expect, Wrong> {
    let raw = match json {
        Some(json) => at("expect", RawExpect::deserialize(json))?,
        None => RawExpect::default(),
    };
    let paths = |name: &str, paths: &BTreeMap<String, Json>| {
        let entry = |(path, matcher): (&String, &Json)| {
            let place = format!("expect.{name}");
            let parsed = at(&place, Path::parse(path))?;
            Ok((parsed, at(&place, Matcher::parse(matcher).map_err(|what| format!("{path}: {what}")))?))
        };
        paths.iter().map(entry).collect::<Result<Vec<_>, Wrong>>()
    };
    let outcome = match raw.outcome {
        None => vec![Due::Answer],
        Some(RawOutcome::One(due)) => vec![due],
        Some(RawOutcome::Several(due)) => due,
    };
    let calls = raw.calls.iter().map(|(api, expected)| Ok((api.clone(), paths(&format!("calls.{api}"), expected)?)));
    let mut sent_none = raw.sent_none;
    if outcome == [Due::Refused] && sent_none.is_empty() {
        sent_none.push(operation.api.to_owned());
    }
    Ok(Expect {
        outcome,
        sent: paths("sent", &raw.sent)?,
        calls: calls.collect::<Result<_, Wrong>>()?,
        at_most: raw.at_most,
        sent_none,
        shown: raw.shown,
        reported: paths("reported", &raw.reported)?,
        records: raw.records,
        sent_to: raw.sent_to,
        waits_ms: raw.waits_ms,
        within_ms: raw.within_ms.unwrap_or(operation.timeout_ms.saturating_mul(3)),
        observe: raw.observe,
    })
}

#[cfg(test)]
mod tests;
