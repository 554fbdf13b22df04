//! Client cases derived from the definitions. Each applies the change of one derived codec case to a response. The
//! client must survive, report no false success and handle the next call. They exist at every version, and
//! [`Client::checks`](super::Client::checks) chooses the versions for a client.

mod several;

use std::collections::BTreeMap;

use cases::kebab;
use codec::{AbsentFields, ApiVersion, MessageKind, MessageSpec, Protocol, Value, VersionRange};
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use super::fillers::realistic;
use super::{ClientCase, advertised_always, bootstrap, has_any_version, operation_facts, operations};
use super::{read_case, read_drive};
use crate::server::changes::{is_long, known};
use crate::server::{Reply, Script, honest};
use base::api;
use base::case::rule::{Expected, Rule};

/// The unchanged response from which a case is derived. The case counts only if the client passes that response.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub enum Baseline {
    /// The response to a call for one resource, or for a list.
    #[serde(rename = "answer-unchanged")]
    One,
    /// The response to a call for several resources.
    #[serde(rename = "answer-several-unchanged")]
    Several,
}

impl Baseline {
    /// The last part of the ids of its case.
    pub const fn slug(self) -> &'static str {
        match self {
            Baseline::One => "answer-unchanged",
            Baseline::Several => "answer-several-unchanged",
        }
    }
}

/// Returns case files in the format of `vectors/client/`, as (name, contents). `select` filters the APIs by their names
/// in case ids.
pub fn files(protocol: &'static Protocol, select: impl Fn(&str) -> bool) -> Vec<(&'static str, &'static str)> {
    let called = operations().filter(|(name, api)| operation_facts(name, api).is_some_and(|kind| !kind.needs_model()));
    let called = called.map(|(_, api)| api).filter(|api| bootstrap().all(|first| first != *api));
    let apis = bootstrap().chain(called).map(|api| (kebab(api), api));
    let file = |(name, api): (String, &str)| {
        let text = json!({ "api": api, "cases": cases(protocol, api) }).to_string();
        // Leaking is fine: a command loads its cases once and needs them until it exits.
        (&*name.leak(), &*text.leak())
    };
    apis.filter(|(name, _)| select(name)).map(file).collect()
}

/// The operation that these cases run, and its response. Cases for a bootstrap API use a read operation.
pub(crate) struct Call {
    pub operation: &'static str,
    pub api: &'static str,
    pub drive: Json,
    pub answer: Json,
}

impl Call {
    /// Returns the call with a timeout.
    fn within(&self, timeout_ms: u64) -> Json {
        let mut drive = self.drive.clone();
        drive["timeout_ms"] = timeout_ms.into();
        drive
    }
}

pub(crate) fn call(protocol: &Protocol, api: &str) -> Option<Call> {
    let stands_for = api::named(api)?.bootstrap.as_deref();
    let is_it = |(operation, called): &(&str, &str)| stands_for.map_or(*called == api, |name| *operation == name);
    let (operation, called) = operations().find(is_it)?;
    let (facts, kind) = (api::named(called)?, operation_facts(operation, called)?);
    let spec = protocol.api(called, MessageKind::Response)?;
    // The fields of later releases keep their defaults, so that the cases of earlier versions stay as they are.
    let layout = protocol.layout(&spec.name, *cases::once_newest(spec).first()?).ok()?;
    let mut answer = realistic(layout.smallest_instance().to_json());
    let result = &mut answer[facts.results_in()][0];
    for field in kind.same_by.iter().filter(|_| kind.is_asked()) {
        kind.set(result, field, &kind.sample.as_ref()?[field]);
    }
    for (field, value) in kind.usual.iter().filter_map(Json::as_object).flatten() {
        kind.set(result, field, value);
    }
    // Version 0 returns a list of offsets instead.
    if let Some(partition) = kind.within.as_ref().map(|within| &mut result[within][0])
        && let Some(offset) = partition.get("Offset").cloned()
    {
        partition["OldStyleOffsets"] = json!([offset]);
    }
    let drive = json!({ "op": operation, "resources": kind.sample.iter().collect::<Vec<_>>() });
    Some(Call { operation, api: called, drive, answer })
}

/// The broker's script in these cases. Using the same one here lets most changed responses come from the cache.
pub(crate) fn script(protocol: &Protocol, call: &Call) -> Script {
    let key =
        |(api, range): (String, VersionRange)| Some((protocol.api(&api, MessageKind::Request)?.api_key?.0, range));
    let caps = advertised_always(protocol, call.operation, call.api).into_iter().filter_map(key).collect();
    Script { caps, topics: vec!["t".to_owned()], ..Script::default() }
}

/// Returns the case that has the unchanged response of a baseline.
pub(crate) fn unchanged(
    protocol: &'static Protocol,
    api: &str,
    baseline: Baseline,
    version: ApiVersion,
) -> Option<ClientCase> {
    let (spec, call) = (protocol.api(api, MessageKind::Response)?, call(protocol, api)?);
    let mut case = match baseline {
        Baseline::One => Response::new(protocol, spec, &call, version).unchanged(),
        Baseline::Several => {
            several::cases(&call, &spec.name).into_iter().find(|case| case["id"] == baseline.slug())?
        }
    };
    case["versions"] = version.to_string().into();
    read_case("", api, &case).ok()
}

/// Returns a derived case of a bootstrap API that calls `api` instead, for a client that lacks the usual operation.
pub(crate) fn calling(protocol: &Protocol, case: &ClientCase, api: &str) -> Option<ClientCase> {
    let (call, mut case) = (call(protocol, api)?, case.clone());
    *case.replies.last_mut()? =
        Reply { api: call.api.to_owned(), value: Some(call.answer.clone()), ..Reply::default() };
    for operation in std::iter::once(&mut case.operation).chain(case.then.iter_mut().map(|(operation, _)| operation)) {
        *operation = read_drive(api, &call.within(operation.timeout_ms)).ok()?;
    }
    Some(case)
}

fn cases(protocol: &'static Protocol, api: &str) -> Vec<Json> {
    let (Some(spec), Some(call)) = (protocol.api(api, MessageKind::Response), call(protocol, api)) else {
        return Vec::new();
    };
    let several = if call.api == api { several::cases(&call, &spec.name) } else { Vec::new() };
    // By id: each form of the case, with its lowest and highest version.
    let mut forms: BTreeMap<String, Vec<(Json, ApiVersion, ApiVersion)>> = BTreeMap::new();
    for version in spec.valid_versions.iter() {
        let response = Response::new(protocol, spec, &call, version);
        for case in response.changed(protocol).into_iter().chain([response.unchanged()]).chain(several.clone()) {
            let forms = forms.entry(case["id"].as_str().unwrap_or_default().to_owned()).or_default();
            match forms.last_mut() {
                Some((form, _, highest)) if highest.0 + 1 == version.0 && *form == case => *highest = version,
                _ => forms.push((case, version, version)),
            }
        }
    }
    let case = |(mut case, lowest, highest): (Json, ApiVersion, ApiVersion)| {
        case["versions"] = format!("{lowest}-{highest}").into();
        with_harm(case)
    };
    forms.into_values().flatten().map(case).collect()
}

/// Adds the basis of a `must`. The sources define the response, but do not say what a client does with it.
fn with_harm(mut case: Json) -> Json {
    if case["level"] == "must" {
        case["harm"] = match case["expect"]["outcome"] == "answer" || case["expect"]["outcome"] == json!(["answer"]) {
            true => "An application gets an error or a wrong value for a response that a correct broker may send.",
            false => "After one such response, an application crashes, acts on a false success, or loses its client.",
        }
        .into();
    }
    case
}

/// The response that the cases of one version change.
struct Response<'a> {
    spec: &'a MessageSpec,
    call: &'a Call,
    version: ApiVersion,
    body: Json,
}

impl<'a> Response<'a> {
    fn new(protocol: &'static Protocol, spec: &'a MessageSpec, call: &'a Call, version: ApiVersion) -> Response<'a> {
        let body = match call.api == spec.api_name() {
            true => call.answer.clone(),
            false => honest(protocol, script(protocol, call), spec, version).unwrap_or_default(),
        };
        Response { spec, call, version, body }
    }

    fn is_bootstrap(&self) -> bool {
        self.call.api != self.spec.api_name()
    }

    /// Returns a case of two calls with these outcomes. Only the response to the first has the change.
    fn case(&self, change: Option<&str>, first: Json, next: Json) -> Json {
        // Use a short timeout if failure is allowed, since a client may fail only when its timeout expires.
        let in_time = |due: &Json| self.call.within(if *due == json!("answer") { 5_000 } else { 1_000 });
        let mut changed = json!({ "api": self.spec.api_name(), "times": 1 });
        if let Some(change) = change {
            changed["change"] = change.into();
        }
        if !self.is_bootstrap() {
            changed["value"] = self.body.clone();
        } else if has_any_version(self.spec.api_name()) {
            // A newer request gets an error. The change is for the response that follows.
            changed["versions"] = format!("0-{}", self.version).into();
        } else if let Some(field) = api::named(self.spec.api_name()).map(|facts| facts.results_in()) {
            // Most clients ask for no topic at first. Send one anyway, or changes to a topic would have no effect.
            (changed["value"], changed["unasked"]) = (json!({ field: self.body[field] }), true.into());
        }
        json!({
            "baseline": Baseline::One,
            "drive": in_time(&first),
            "broker": { "replies": [changed, { "api": self.call.api, "value": self.call.answer }] },
            "expect": { "outcome": first },
            "then": [{ "drive": in_time(&next), "expect": { "outcome": next } }],
        })
    }

    fn unchanged(&self) -> Json {
        let mut case = self.case(None, json!("answer"), json!("answer"));
        case["id"] = Baseline::One.slug().into();
        (case["level"], case["cite"]) = (json!("must"), json!([&*self.spec.name]));
        case["requires"] = "The client handles an ordinary response, and then the next call.".into();
        case
    }

    /// Returns a case for each change.
    fn changed(&self, protocol: &Protocol) -> Vec<Json> {
        let layout = protocol.layout(&self.spec.name, self.version).ok();
        let value = layout.and_then(|layout| Value::from_json(&layout, &self.body, AbsentFields::Drop).ok());
        let Some((value, kind)) = value.zip(operation_facts(self.call.operation, self.call.api)) else {
            return Vec::new();
        };
        let mut cases = Vec::new();
        for (change, (derived, _)) in known(protocol, self.spec, self.version, &value).iter() {
            // A client that honours the throttle time may not finish the next call in time.
            if derived.cite.iter().any(|path| path.ends_with(".ThrottleTimeMs")) {
                continue;
            }
            let Some(rule) = Rule::bundled(derived.rule) else { continue };
            let is_valid = rule.result == Expected::Valid;
            // A future release may add a config type, but none will be negative.
            let is_negative = change.ends_with("-min") || change.ends_with("-minus-one");
            // A change at or above the result's own fields may leave the requested resource without a result.
            let within = derived.cite.first().map_or(0, |path| path.split('.').count());
            let of_result = if kind.within.is_some() { 4 } else { 3 };
            let any = json!(["answer", "failed", "refused"]);
            let (first, next) = match (self.is_bootstrap(), is_valid) {
                // A client that accepts the host has no broker to send the next call to.
                (true, _)
                    if rule.result == Expected::Acceptable
                        && derived.cite.iter().any(|path| path.ends_with(".Host")) =>
                {
                    (json!("anything"), any)
                }
                // A broker may not know the requested resource type, and a client may take the type from its request.
                _ if rule.result == Expected::Acceptable || change.contains("-resource-type-") => {
                    (json!("anything"), json!("answer"))
                }
                (true, true) => (any.clone(), any),
                (true, false) => (any, json!("answer")),
                (false, true) if within > of_result && !is_negative => (json!("answer"), json!("answer")),
                (false, _) => (json!(["answer", "failed"]), json!("answer")),
            };
            let said = match &derived.mutation {
                Some(mutation) => format!("The response has one fault, {mutation}"),
                None => derived.requires.split(':').next().unwrap_or_default().trim_end_matches('.').to_owned(),
            };
            let mut case = self.case(Some(change), first, next);
            if is_long(change) {
                // A busy machine needs time to move so many bytes.
                case["drive"]["timeout_ms"] = 3_000.into();
            }
            case["id"] = format!("answer-{change}").into();
            (case["level"], case["cite"]) = (json!(rule.level), json!(derived.cite));
            case["requires"] =
                format!("{said}: the client survives, reports no false success and handles the next call.").into();
            cases.push(case);
        }
        cases
    }
}
