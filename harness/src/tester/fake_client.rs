//! Deliberately faulty clients that test the suite itself. A small client built on the reference codec enables one
//! fault by name. `cargo xtask faults` verifies that a case written for that fault catches it.

use std::collections::{BTreeMap, BTreeSet};
use std::panic::AssertUnwindSafe;
use std::time::{Duration, Instant};

use codec::{ErrorCode, MessageKind};
use serde_json::{Value as Json, json};

use base::api::{self, Access};
use base::driver::Driver;
use base::peer::{Answer, CLOSE};
use base::rows::Class;
use clients::calls::{OPTIONS, operations};
use show::error_name;

mod connection;
mod faults;
mod records;
mod sessions;
use connection::Connection;
pub use faults::FAULTS;
pub use sessions::FEATURES;

/// A fault, and the cases that must catch it.
#[derive(Clone, Copy, Debug)]
pub struct Fault {
    /// The fault's name on the command line.
    pub name: &'static str,
    /// A short description of the fault.
    pub what: &'static str,
    /// Public reports of such a fault.
    pub reports: &'static [&'static str],
    /// A glob of the cases that target the fault.
    pub cases: &'static str,
    /// The class of the expected deviation. `None` for permitted behavior, which no case may report.
    pub class: Option<Class>,
}

impl Fault {
    /// Whether session cases target it.
    pub fn is_of_sessions(&self) -> bool {
        self.cases.contains("/session-")
    }
}

/// Why a call has no results.
enum Stop {
    /// The call failed, possibly before anything was sent.
    Failed(String),
    /// The client refused to send the call, for example because the broker does not support it.
    Refused(String),
    /// A real process would crash or hang.
    Lost(Answer),
}

impl From<String> for Stop {
    fn from(text: String) -> Stop {
        Stop::Failed(text)
    }
}

fn failed(error: impl ToString) -> Stop {
    Stop::Failed(error.to_string())
}

/// A fake client library with its named client objects.
#[derive(Default)]
pub struct FakeClient {
    fault: &'static str,
    objects: BTreeMap<String, Object>,
    /// The named client objects that have written or read records. A driver is taken out while it works, so a panic
    /// leaves none half changed.
    drivers: AssertUnwindSafe<BTreeMap<String, Driver>>,
    sessions: AssertUnwindSafe<BTreeMap<String, sessions::Session>>,
}

/// The state that a client object keeps between calls: its connections, by address.
type Object = BTreeMap<String, Connection>;

impl FakeClient {
    /// Creates a client with the named fault. An empty name creates a correct client.
    pub fn new(fault: &'static str) -> FakeClient {
        FakeClient { fault, ..FakeClient::default() }
    }

    fn is(&self, fault: &str) -> bool {
        self.fault == fault
    }

    /// Returns the adapter handshake.
    pub fn handshake(&self) -> Json {
        let options = json!({ "keys": true, "synonyms": true, "documentation": true });
        let of_records = json!({
            "gzip": true, "snappy": true, "lz4": true, "zstd": true, "idempotent": true, "transactional": true, "headers": true,
            "timestamps": true, "read_committed": true, "group": true,
        });
        let of = |api: &str| match api {
            "Produce" | "Fetch" => of_records.clone(),
            _ if reads(api) => options.clone(),
            _ => json!({ "validate_only": true }),
        };
        let operations: BTreeMap<&str, Json> = operations().map(|(name, api)| (name, of(api))).collect();
        let mut handshake = json!({ "protocol": 1, "peer": "fake-client", "version": "1", "language": "rust", "operations": operations });
        if FAULTS.iter().any(|fault| self.is(fault.name) && fault.is_of_sessions()) {
            handshake["sessions"] = json!(sessions::FEATURES);
        }
        handshake
    }

    /// Handles a message if it is for a session.
    fn in_session(&mut self, message: &Json) -> Option<anyhow::Result<Json>> {
        let name = message["client"].as_str()?;
        if message["op"] != "open" {
            return Some(self.sessions.get_mut(name)?.perform(message));
        }
        let opened = sessions::Session::open(self.fault, message);
        Some(opened.map(|session| self.sessions.insert(name.to_owned(), session)).map(|_| json!({})))
    }

    /// Handles a message of the adapter protocol. The reply has no id.
    pub fn drive(&mut self, message: &Json) -> Answer {
        let name = message["client"].as_str().map(str::to_owned);
        if message["op"] == CLOSE {
            let name = name.unwrap_or_default();
            self.objects.remove(&name);
            self.drivers.remove(&name);
            if self.sessions.remove(&name).is_some_and(|mut session| session.dies_at_close()) {
                return Answer::Crashed("signal: 11 (SIGSEGV)".to_owned());
            }
            return Answer::Line(json!({ "value": {} }));
        } else if let Some(done) = self.in_session(message) {
            let failure = |error: anyhow::Error| json!({ "error": error.to_string() });
            return Answer::Line(done.map_or_else(failure, |value| json!({ "value": value })));
        }
        let apis = operations().filter(|(operation, _)| message["op"] == *operation).map(|(_, api)| api);
        // If two APIs implement the operation, prefer the newer one, which has the higher key.
        let apis: Vec<&str> = apis.collect::<Vec<_>>().into_iter().rev().collect();
        let Some(api) = apis.first() else { return Answer::Line(json!({ "unsupported": "no such operation" })) };
        let mut object = name.as_ref().and_then(|name| self.objects.remove(name)).unwrap_or_default();
        let is_of_records = operation_of(api, message).is_some_and(|operation| operation.records);
        let called = if is_of_records {
            self.apply(name.as_deref(), message)
        } else {
            self.find_leaders(&mut object, &apis, message)
        };
        if let Some(name) = name {
            self.objects.insert(name, object);
        }
        match called {
            Ok(value) => Answer::Line(json!({ "value": value })),
            Err(Stop::Failed(text)) if self.is("fails-with-values") => {
                let values = json!([{ "Name": "retention.ms", "Value": "666" }]);
                let of = |resource: &Json| {
                    with(identity(api, resource), [("error", json!(text)), ("Configs", values.clone())])
                };
                let results: Vec<Json> = resources(message).map(of).collect();
                Answer::Line(json!({ "value": { results_of(api, message): results } }))
            }
            Err(Stop::Failed(text)) => Answer::Line(json!({ "error": text })),
            Err(Stop::Refused(text)) => Answer::Line(json!({ "refused": text })),
            Err(Stop::Lost(answer)) => answer,
        }
    }

    /// Makes the call, and retries while a partition's leader has moved.
    fn find_leaders(&self, object: &mut Object, apis: &[&'static str], message: &Json) -> Result<Json, Stop> {
        let factor = if self.is("overruns") { 4 } else { 1 };
        let limit = Duration::from_millis(factor * message["timeout_ms"].as_u64().unwrap_or(5_000));
        let deadline = Instant::now() + limit;
        loop {
            let shown = self.call(object, apis, message, deadline)?;
            let mut results =
                shown.as_object().into_iter().flat_map(|fields| fields.values()).filter_map(Json::as_array);
            let has_moved = results
                .any(|results| results.iter().any(|result| result["ErrorCode"] == ErrorCode::NOT_LEADER_OR_FOLLOWER.0));
            let pause = Duration::from_millis(50);
            if !has_moved || self.is("keeps-old-leaders") || Instant::now() + pause > deadline {
                return Ok(shown);
            }
            std::thread::sleep(pause);
        }
    }

    /// Calls the first of `apis` that the broker supports and returns the results.
    fn call(
        &self,
        object: &mut Object,
        apis: &[&'static str],
        message: &Json,
        deadline: Instant,
    ) -> Result<Json, Stop> {
        if self.is("never-connects") {
            return Err(failed("timed out"));
        }
        let mut servers: Vec<&str> = message["bootstrap"].as_str().unwrap_or_default().split(',').collect();
        if self.is("first-server-only") {
            servers.truncate(1);
        }
        let mut metadata = Err(failed("no server"));
        let topics: BTreeSet<&str> = resources(message).filter_map(|resource| resource["Topic"].as_str()).collect();
        let topics: Vec<Json> = topics.into_iter().map(|name| json!({ "Name": name })).collect();
        for server in &servers {
            let body = json!({ "Topics": topics, "AllowAutoTopicCreation": false });
            let had_connection = object.contains_key(*server);
            metadata = self.ask(object, server, "Metadata", &body, deadline).map(|metadata| (*server, metadata));
            // The broker may have closed the connection since the last call.
            if had_connection && matches!(metadata, Err(Stop::Failed(_))) && !object.contains_key(*server) {
                metadata = self.ask(object, server, "Metadata", &body, deadline).map(|metadata| (*server, metadata));
            }
            if !matches!(metadata, Err(Stop::Failed(_))) {
                break;
            }
        }
        let (server, metadata) = metadata?;
        let has = |api: &&&str| object.get(server).is_some_and(|connection| self.version(connection, api).is_ok());
        let Some(&api) = apis.iter().find(has).or(apis.last()) else { return Err(failed("no such operation")) };
        let alters_nothing =
            resources(message).any(|resource| resource["Configs"].as_array().is_some_and(Vec::is_empty));
        if self.is("refuses-empty-alterations") && alters_nothing {
            return Err(Stop::Refused("nothing to do".to_owned()));
        }
        // Timestamp -3 needs version 7, and each lower one the next version.
        let used = object.get(server).and_then(|connection| self.version(connection, api).ok());
        let is_too_new = |resource: &Json| {
            let special = resource["Timestamp"].as_i64().filter(|timestamp| *timestamp <= -3);
            special.zip(used).is_some_and(|(timestamp, used)| i64::from(used.0) < 4 - timestamp)
        };
        if !self.is("asks-old-brokers") && resources(message).any(is_too_new) {
            return Err(Stop::Refused("the broker is too old for this".to_owned()));
        }
        if let Some(option) = self.lacking(object.get(server), api, message) {
            return Err(Stop::Refused(format!("the broker's version of {api} has no {option}")));
        }
        let nodes: BTreeMap<String, String> = metadata["Brokers"]
            .as_array()
            .into_iter()
            .flatten()
            .map(|node| {
                (node["NodeId"].to_string(), format!("{}:{}", node["Host"].as_str().unwrap_or(""), node["Port"]))
            })
            .collect();
        // APIs that can return NOT_CONTROLLER must go to the controller.
        let controls = api::named(api)
            .is_some_and(|facts| facts.blockers.iter().any(|blocker| blocker.code == ErrorCode::NOT_CONTROLLER.0));
        let controller = nodes.get(&metadata["ControllerId"].to_string()).map(String::as_str);
        let any = match controller.filter(|_| controls && !self.is("asks-no-controller")) {
            Some(controller) => controller,
            None if self.is("last-node-only") => nodes.values().last().map_or(server, String::as_str),
            None => server,
        };
        let target = |resource: &Json| {
            // A request for a broker's configs must go to that broker.
            let own = matches!(resource["ResourceType"].as_i64(), Some(4 | 8)) && !self.is("any-node");
            // A request for a partition must go to its leader.
            let find =
                |list: &Json, field: &str, of: &Json| list.as_array()?.iter().find(|one| one[field] == *of).cloned();
            let topic = find(&metadata["Topics"], "Name", &resource["Topic"]).unwrap_or_default();
            let partition = find(&topic["Partitions"], "PartitionIndex", &resource["Partition"]);
            let leader =
                partition.filter(|_| !self.is("asks-no-leader")).map(|partition| partition["LeaderId"].to_string());
            let named = resource["ResourceName"].as_str().filter(|_| own).map(str::to_owned);
            leader.or(named).and_then(|node| nodes.get(&node)).map_or(any, String::as_str)
        };
        let mut targets: Vec<(&str, Vec<Json>)> = Vec::new();
        for resource in resources(message) {
            match targets.iter_mut().find(|(address, _)| *address == target(resource)) {
                Some((_, resources)) => resources.push(resource.clone()),
                None => targets.push((target(resource), vec![resource.clone()])),
            }
        }
        let is_asked = api::named(api).and_then(|facts| facts.operation.as_ref()).is_some_and(|of| of.is_asked());
        if !is_asked {
            // Each broker lists only its own groups, but any broker lists all topics.
            let own = api::named(api).is_some_and(|facts| facts.bootstrap.is_none()) && !self.is("lists-of-one-broker");
            let all = nodes.values().map(|node| (node.as_str(), Vec::new()));
            targets.extend(if own { all.collect() } else { vec![(any, Vec::new())] });
        }
        let (mut came, mut value) = (Vec::new(), json!({}));
        let are_several = is_asked && targets.len() > 1;
        for (address, asked) in targets {
            let body = self.request(api, message, asked);
            let mut answer = self.ask(object, address, api, &body, deadline);
            // A read is safe to retry.
            if matches!(answer, Err(Stop::Failed(_))) && reads(api) && Instant::now() < deadline {
                answer = self.ask(object, address, api, &body, deadline);
            }
            if self.is("alters-twice") && !reads(api) {
                answer = self.ask(object, address, api, &body, deadline);
            }
            match answer {
                Ok(answer) if answer["ErrorCode"].as_i64().unwrap_or(0) != 0 && !self.is("empty-if-refused") => {
                    return Err(failed(format!("error {}", answer["ErrorCode"])));
                }
                Ok(answer) => {
                    came.extend(answer[results_of(api, message)].as_array().cloned().unwrap_or_default());
                    // Keep the top-level fields, which apply to all results.
                    let fields = answer.as_object().into_iter().flatten().filter(|(_, field)| !field.is_array());
                    value = fields.map(|(name, field)| (name.clone(), field.clone())).collect();
                }
                Err(Stop::Failed(_)) if self.is("success-if-broken") => {
                    came.extend(resources(message).map(|resource| identity(api, resource)));
                }
                // The other brokers may still answer.
                Err(Stop::Failed(_)) if are_several => {}
                Err(stop) => return Err(stop),
            }
        }
        if self.is("first-node-controls") && value.get("ControllerId").is_some() {
            value["ControllerId"] = nodes.keys().next().and_then(|node| node.parse().ok()).unwrap_or(-1).into();
        }
        let kind = operation_of(api, message);
        let came = came.into_iter().flat_map(|result| kind.map_or(vec![result.clone()], |kind| kind.things(&result)));
        let came = came.collect();
        value[results_of(api, message)] = self.shown(api, message, came)?.into();
        Ok(value)
    }

    /// Returns a requested option that the common version does not support, if any.
    fn lacking(&self, connection: Option<&Connection>, api: &str, message: &Json) -> Option<&'static str> {
        let goes_on = ["ignores-options", "sends-new-options", "drops-new-options"].contains(&self.fault);
        let version = self.version(connection?, api).ok().filter(|_| !goes_on)?;
        let spec = definitions::bundled().api(api, MessageKind::Request)?;
        let has = |name: &str| {
            let mut fields = spec.fields.iter();
            fields.any(|field| field.name.eq_ignore_ascii_case(name) && field.versions.contains(version))
        };
        OPTIONS.iter().find(|(option, name)| message[option] == json!(true) && !has(name)).map(|(option, _)| *option)
    }

    /// The body of the operation's request.
    fn request(&self, api: &str, message: &Json, mut resources: Vec<Json>) -> Json {
        for resource in &mut resources {
            let configs = resource.get_mut("Configs").and_then(Json::as_array_mut);
            for config in configs.into_iter().flatten().filter(|_| self.is("append-is-set")) {
                config["ConfigOperation"] = 0.into();
            }
            if self.is("earliest-is-latest") && resource["Timestamp"] == -2 {
                resource["Timestamp"] = (-1).into();
            }
            // Null asks for all.
            let has_keys = reads(api) && resource.get("ResourceType").is_some();
            if has_keys && (self.is("ignores-keys") || resource.get("ConfigurationKeys").is_none()) {
                resource["ConfigurationKeys"] = Json::Null;
            }
        }
        if self.is("repeats-resources") {
            resources.extend(resources.clone());
        }
        let (Some(facts), Some(spec)) = (api::named(api), definitions::bundled().api(api, MessageKind::Request)) else {
            return json!({});
        };
        // Merge the forms of the oldest and newest version. Encoding drops the fields that a version lacks.
        let forms = [spec.valid_versions.lowest(), spec.valid_versions.highest()].into_iter().flatten();
        let forms = forms.filter_map(|version| facts.asking(spec, version, &resources).as_object().cloned());
        let mut body = Json::Object(forms.flatten().collect());
        for (option, name) in OPTIONS {
            if let Some(field) = spec.fields.iter().find(|field| field.name.eq_ignore_ascii_case(name)) {
                body[&*field.name] = json!(message[option] == json!(true) && !self.is("ignores-options"));
            }
        }
        body
    }

    /// Returns one result per requested resource, as an application sees it.
    fn shown(&self, api: &str, message: &Json, mut came: Vec<Json>) -> Result<Vec<Json>, Stop> {
        if self.is("one-error-fails-all") && came.iter().any(|result| result["ErrorCode"] != 0) {
            return Err(failed("a resource has an error"));
        }
        let has_new_type = |config: &Json| config["ConfigType"].as_i64().is_some_and(|kind| kind > 9);
        if self.is("known-types-only")
            && came.iter_mut().flat_map(|result| each(result, "Configs")).any(|it| has_new_type(it))
        {
            return Err(failed("an unknown config type"));
        }
        let by_position = self.is("by-position") || self.is("assumes-request-order");
        let is_complete = self.is("counts-results") && came.len() == resources(message).count();
        let mut shown = Vec::new();
        if resources(message).next().is_none() {
            came.iter_mut().for_each(forget_tags);
            came.iter_mut().for_each(|result| self.spoil(result));
            came.truncate(if self.is("first-result-only") { 1 } else { came.len() });
            return Ok(came);
        }
        for (index, resource) in resources(message).enumerate() {
            let of = |result: &&Json| identity(api, result) == identity(api, resource);
            let found = if by_position { came.get(index) } else { came.iter().rfind(of) };
            let Some(mut result) = found.cloned() else {
                if self.is("dies-of-gaps") && index < came.len() {
                    return Err(Stop::Lost(Answer::Crashed("signal: 11 (SIGSEGV)".to_owned())));
                }
                shown.push(match self.is("done-if-missing") || is_complete {
                    true => identity(api, resource),
                    false => with(identity(api, resource), [("error", json!("missing from the broker's response"))]),
                });
                continue;
            };
            if by_position
                && let (Some(result), Some(identity)) = (result.as_object_mut(), identity(api, resource).as_object())
            {
                result.extend(identity.clone());
            }
            forget_tags(&mut result);
            self.spoil(&mut result);
            shown.push(result);
        }
        if self.is("first-result-only") {
            shown.truncate(1);
        }
        if self.is("shows-twice") {
            shown.extend(shown.clone());
        }
        Ok(shown)
    }

    /// Applies faults to a result that the application sees.
    fn spoil(&self, result: &mut Json) {
        match self.fault {
            "hides-errors" => result["ErrorCode"] = 0.into(),
            "known-errors-only" if error_name(result["ErrorCode"].as_i64().unwrap_or(0)).is_none() => {
                result["ErrorCode"] = 0.into()
            }
            "one-error-code" if result["ErrorCode"] != 0 => result["ErrorCode"] = (-1).into(),
            "partitions-are-fine" => {
                let partitions = result.get_mut("Partitions").and_then(Json::as_array_mut);
                partitions.into_iter().flatten().for_each(|partition| partition["ErrorCode"] = 0.into());
            }
            "loses-messages" => result["ErrorMessage"] = Json::Null,
            "no-offset-is-zero" if result["Offset"] == -1 => result["Offset"] = 0.into(),
            _ => {}
        }
        for config in result.get_mut("Configs").and_then(Json::as_array_mut).into_iter().flatten() {
            let value = config["Value"].as_str().map(str::to_owned);
            match (self.fault, value) {
                ("null-is-empty", None) => config["Value"] = "".into(),
                ("trims", Some(value)) => config["Value"] = value.trim().into(),
                ("latin-1", Some(value)) => config["Value"] = value.bytes().map(char::from).collect::<String>().into(),
                ("names-only", _) => *config = json!({ "Name": config["Name"] }),
                ("invents-fields", _) if config.get("Documentation").is_none() => {
                    config["Documentation"] = "about it".into()
                }
                ("types-from-one", _) if config.get("ConfigType").is_some() => {
                    config["ConfigType"] = (config["ConfigType"].as_i64().unwrap_or(0) + 1).into();
                }
                _ => {}
            }
        }
    }
}

fn each<'j>(json: &'j mut Json, field: &str) -> impl Iterator<Item = &'j mut Json> {
    json.get_mut(field).and_then(Json::as_array_mut).into_iter().flatten()
}

fn reads(api: &str) -> bool {
    api::named(api).is_some_and(|facts| facts.access(None) == Access::Read)
}

fn operation_of(api: &str, message: &Json) -> Option<&'static api::OperationFacts> {
    api::named(api)?.operations().find(|operation| message["op"] == *operation.name)
}

/// Returns the name of the response field that holds the results.
fn results_of(api: &str, message: &Json) -> &'static str {
    let own = operation_of(api, message).and_then(|operation| operation.results.as_ref());
    let of_api = || api::named(api).map_or("Results", |facts| facts.results_in());
    own.map_or_else(of_api, |path| path.last_field())
}

fn resources(message: &Json) -> impl Iterator<Item = &Json> {
    message["resources"].as_array().into_iter().flatten()
}

/// Returns only the fields that identify a result's resource.
fn identity(api: &str, json: &Json) -> Json {
    let operation = api::named(api).and_then(|facts| facts.operation.as_ref());
    operation.into_iter().flat_map(|of| &of.same_by).map(|field| (field.clone(), json[field].clone())).collect()
}

fn with<const N: usize>(mut json: Json, fields: [(&str, Json); N]) -> Json {
    fields.into_iter().for_each(|(name, value)| json[name] = value);
    json
}

/// Removes unknown tagged fields, which applications never see.
fn forget_tags(json: &mut Json) {
    match json {
        Json::Object(fields) => {
            fields.remove("_tags");
            fields.values_mut().for_each(forget_tags);
        }
        Json::Array(elements) => elements.iter_mut().for_each(forget_tags),
        _ => {}
    }
}
