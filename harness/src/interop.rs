//! Runs real clients against real brokers through the proxy. The suite verifies the effect of each client operation by
//! querying the broker directly. `vectors/interop.json` defines the scenarios.

// For clients:
//
// - If the suite itself cannot complete a scenario on a broker, it tries no client on that scenario.
// - Four clients run at a time. A failing client is retried alone, unless the failure is a known deviation. A new
//   failure counts only if it occurs twice. One that occurs once is listed as flaky, and its row has the key `flaky`.
// - A scenario is `not-run` if the suite cannot check its effect, for example because its own requests time out or are
//   throttled. That client and broker then do not pass, and the exit code is 3. It is also 3 if no client passed or
//   failed any scenario.
// - In a cluster, the suite must reach every node at its advertised address. It sends its own requests to the leader or
//   the coordinator, and removes its groups from every node. It names what it could not remove.
// - The suite never resends records if the outcome of a write is unknown.
// - If the suite started the broker, it kills and restarts it at the end, once for all clients. A client may then
//   report errors for 20 s, while it reconnects or holds old metadata. The suite repeats the write, as an application
//   would.
//
// For applications:
//
// - An application has stopped if it exits, or if its output stands still for 90 s. No failure is retried.
// - The named request is the first whose response deviates from the protocol, or the one that the application's
//   exception names. Otherwise it is a guess: the last API that the application began to use, or the first lasting
//   error after that. If that error comes from an ACL, a policy or a quota, the application is not judged.
// - An application is also not judged if it stops after it was denied a topic, a group or a transactional id. The line
//   names the ACL to add. Kafka Connect needs the transactional ids `connect-cluster-conform-*`.
// - An application whose APIs the broker does not advertise is not started.

pub(crate) mod application;
mod cluster;
mod host;
pub mod page;
pub(crate) mod pair;
pub(crate) mod schedule;
mod traffic;
mod trial;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;
use std::time::{Duration, Instant};

use codec::MessageKind;
use records::ReadError;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json, json};

use base::api;
use base::case::expect::{Found, Matcher, Path, map_text};
use base::driver::application::{Done, Operation};
use base::driver::{CallError, Error, NotSent};
use base::interrupt::interrupted;
use base::peer::{Answer, CLOSE, Said};
use base::rows::Level;
use brokers::Consent;
use brokers::run::{LiveBroker, Settings, Target};
use clients::calls::operations;

pub use cluster::Cluster;

/// The error code for a version that the broker does not support.
const UNSUPPORTED_VERSION: i64 = codec::UNSUPPORTED_VERSION as i64;
/// How long a broker or a client may take for an operation, in milliseconds.
pub const TIMEOUT_MS: u64 = 10_000;
/// The suite's own timeouts: for reading existing records, and for a broker's first transaction or group.
const OWN_MS: u64 = 3_000;
const FIRST_MS: u64 = 15_000;
/// Delay before a retry.
const PAUSE: Duration = Duration::from_millis(50);

/// The contents of `vectors/interop.json`.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Interop {
    /// Steps before each scenario.
    given: Vec<Step>,
    /// Steps after each scenario, whatever its outcome.
    finally: Vec<Step>,
    /// The scenarios, in the order in which they run.
    pub scenarios: Vec<Scenario>,
}

/// A task that an application performs.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Scenario {
    /// Its name.
    pub id: String,
    /// One sentence that states the correct behavior.
    pub requires: String,
    steps: Vec<Step>,
}

impl Scenario {
    /// Whether the scenario kills and restarts the broker.
    pub fn restarts(&self) -> bool {
        self.steps.iter().any(|step| step.restart)
    }

    /// Returns the maximum number of concurrent clients.
    pub fn clients(&self) -> usize {
        self.steps.iter().map(Step::clients).max().unwrap_or_default()
    }
}

/// A request from the suite to the broker, or a client operation.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Step {
    /// The API that the suite calls.
    ask: Option<String>,
    /// The request body.
    #[serde(default)]
    send: Json,
    /// The client's operation.
    drive: Option<String>,
    /// An operation that the suite performs instead of the client.
    suite: Option<String>,
    /// Whether to kill and restart the broker.
    #[serde(default)]
    restart: bool,
    /// The resources that the operation acts on.
    #[serde(default)]
    resources: Json,
    /// The rest of the message for the adapter.
    #[serde(default)]
    with: Map<String, Json>,
    /// The result fields and compression codecs that the client must support for this step.
    #[serde(default)]
    needs: Vec<String>,
    /// Paths into the response and their expected values.
    #[serde(default)]
    expect: BTreeMap<String, Json>,
    /// Whether the client must report an error.
    #[serde(default)]
    fails: bool,
    /// How long to repeat the request until the response matches, or the operation while the client reports an error.
    #[serde(default)]
    within_ms: u64,
    /// Steps that run concurrently with the operation. They use a second client of the same kind.
    #[serde(default)]
    meanwhile: Vec<Step>,
}

static INTEROP: LazyLock<Interop> = LazyLock::new(read);

fn read() -> Interop {
    let file = serde_json::from_str(base::case::bundled::text("interop.json"));
    file.unwrap_or_else(|error| unreachable!("interop.json is tested: {error}"))
}

/// All scenarios.
pub fn bundled() -> &'static Interop {
    &INTEROP
}

/// The outcome of a scenario.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(tag = "came", content = "what", rename_all = "kebab-case")]
pub enum ScenarioResult {
    /// The scenario passed.
    #[default]
    Works,
    /// The client or the broker lacks a required feature.
    Lacks(String),
    /// The scenario failed.
    Fails(String),
    /// The setup failed, the suite could not check the effect, or the user interrupted the run.
    NotRun(String),
}

impl ScenarioResult {
    /// Whether a busy machine may be the cause.
    pub fn may_be_chance(&self) -> bool {
        matches!(self, ScenarioResult::Fails(_) | ScenarioResult::NotRun(_))
    }

    /// Applies `other` to the reason.
    pub fn told(self, other: impl FnOnce(String) -> String) -> ScenarioResult {
        match self {
            ScenarioResult::Works => ScenarioResult::Works,
            ScenarioResult::Lacks(what) => ScenarioResult::Lacks(other(what)),
            ScenarioResult::Fails(what) => ScenarioResult::Fails(other(what)),
            ScenarioResult::NotRun(what) => ScenarioResult::NotRun(other(what)),
        }
    }
}

/// The result of an operation.
pub enum Shown {
    /// The operation returned results, which may contain errors.
    Value(Json),
    /// The whole operation failed.
    Failed(String),
    /// The operation or version is not supported.
    Lacks(String),
    /// The client crashed or hung.
    Lost(String),
    /// The suite's own client could not finish, for a reason that no other client can have caused.
    Blocked(String),
}

impl Shown {
    /// Converts an adapter's reply.
    pub fn of(answer: &Answer) -> Shown {
        let line = match answer {
            Answer::Line(line) => Said::of(line),
            other => return Shown::Lost(other.told()),
        };
        match line {
            Ok(Said::Value(value, _)) => Shown::Value(value.clone()),
            Ok(Said::Error(text, Some(UNSUPPORTED_VERSION)) | Said::Refused(text) | Said::Unsupported(text)) => {
                Shown::Lacks(text.to_owned())
            }
            Ok(Said::Error(text, _)) => Shown::Failed(text.to_owned()),
            Ok(Said::Gap(text)) => Shown::Lacks(format!("the adapter does not implement this: {text}")),
            Ok(Said::Panic(text)) => Shown::Lost(format!("the client panicked: {text}")),
            Ok(Said::Bytes(_)) => Shown::Lost("the adapter replied with bytes instead of a value".to_owned()),
            Err(what) => Shown::Lost(what),
        }
    }

    /// Whether the client reported an error, for the operation or for one of its resources.
    fn is_error(&self) -> bool {
        match self {
            Shown::Value(value) => !errors(value).is_empty(),
            shown => matches!(shown, Shown::Failed(_)),
        }
    }
}

/// Performs an operation, given the adapter message (without id and server) and the features that the client needs.
pub type Drive<'d> = &'d (dyn Fn(Map<String, Json>, &[String]) -> Shown + Sync);

/// The broker and the client that run a scenario.
pub struct Meeting<'m> {
    /// The suite's direct connection to the broker.
    pub broker: &'m LiveBroker<'m>,
    /// The name of the scenario's topic.
    pub topic: &'m str,
    /// Performs a client operation.
    pub drive: Drive<'m>,
    /// Kills the broker and starts it again.
    pub restart: &'m dyn Fn() -> ScenarioResult,
}

/// The settings of the suite's connections. The caller must have the owner's consent to write.
pub fn settings() -> Settings {
    Settings { seed: 1, consents: BTreeSet::from([Consent::Describe, Consent::Writes]), level: Level::Must }
}

/// Returns the suite's own client, which shows whether the broker supports a scenario. It opens a new connection for
/// each operation, because operations may run concurrently.
pub fn by_suite(target: &Target, settings: &Settings) -> impl Fn(Map<String, Json>, &[String]) -> Shown + Sync {
    move |message, _| match LiveBroker::connect(target.clone(), definitions::bundled(), settings.clone()) {
        Ok(broker) => done(&broker, message),
        Err(unreachable) => Shown::Blocked(unreachable.to_string()),
    }
}

/// Performs an operation with the suite's own client.
fn done(broker: &LiveBroker, message: Map<String, Json>) -> Shown {
    let protocol = definitions::bundled();
    let coordinated = ["group", "transactional_id"].iter().any(|key| message.contains_key(*key));
    let limit = Duration::from_millis(if coordinated { FIRST_MS } else { OWN_MS });
    let (message, deadline) = (Json::Object(message), Instant::now() + limit);
    let (api, resources) =
        (called(message["op"].as_str().unwrap_or_default()).unwrap_or_default(), &message["resources"]);
    if api::named(api).and_then(|facts| facts.operation.as_ref()).is_some_and(|operation| operation.records) {
        return transfer_records(broker, &message, deadline);
    }
    let known = api::named(api).zip(protocol.api(api, MessageKind::Request));
    let Some(((facts, request), version)) = known.zip(broker.facts().highest(protocol, api)) else {
        return Shown::Lacks(format!("the broker has no common version of {api}"));
    };
    let things = resources.as_array().map(Vec::as_slice).unwrap_or_default();
    let lists_all = facts.operation.as_ref().is_some_and(|operation| !operation.is_asked());
    let mut body = match facts.asks_in(request, version).filter(|_| lists_all) {
        Some(field) => json!({ field: null }),
        None => facts.asking(request, version, things),
    };
    // With a zero timeout, a broker may perform the operation and still report a timeout.
    for field in request.fields.iter().filter(|field| field.name.eq_ignore_ascii_case("TimeoutMs")) {
        body[&*field.name] = TIMEOUT_MS.into();
    }
    match broker.answer_to(api, &body) {
        Ok(body) => Shown::Value(body),
        Err(what) => Shown::Failed(what),
    }
}

/// Writes or reads records with the suite's own client. It never resends a batch: even with a sequence number, a broker
/// may store it twice, and the client would get the blame.
fn transfer_records(broker: &LiveBroker, message: &Json, deadline: Instant) -> Shown {
    match Operation::parse(message).and_then(|operation| operation.run(&mut broker.driver(), deadline)) {
        Ok(Done { obstacle: Some(error), .. }) | Err(error) if is_obstacle(&error) => Shown::Blocked(error.to_string()),
        Ok(Done { value, .. }) => Shown::Value(value),
        Err(error) => Shown::Failed(error.to_string()),
    }
}

/// Whether an error says nothing about the records, so that no client can have caused it.
fn is_obstacle(error: &Error) -> bool {
    match error {
        Error::Call(CallError::NotSent(NotSent::Unsupported(_))) => false,
        Error::Call(_) | Error::Records(ReadError::OverBudget(_)) => true,
        _ => error.is_transient(),
    }
}

/// The API that an operation calls.
fn called(operation: &str) -> Option<&'static str> {
    operations().find(|(name, _)| *name == operation).map(|(_, api)| api)
}

/// Returns the errors in an operation's results.
fn errors(value: &Json) -> Vec<String> {
    let results = value.as_object().into_iter().flat_map(Map::values).filter_map(Json::as_array).flatten();
    let error = |result: &Json| match (&result["error"], result["ErrorCode"].as_i64()) {
        (Json::String(text), _) => Some(text.clone()),
        (_, Some(code)) if code != 0 => Some(format!("error {code}")),
        _ => None,
    };
    results.filter_map(error).collect()
}

/// Replaces `$topic` with the topic name.
fn filled(json: &Json, topic: &str) -> Json {
    map_text(json, &|text| text.replace("$topic", topic))
}

/// Describes the first expectation that `value` does not meet.
fn mismatch(expect: &BTreeMap<String, Json>, topic: &str, value: &Json) -> Option<String> {
    expect.iter().find_map(|(path, want)| {
        let want = filled(want, topic);
        let (parsed, matcher) = (Path::parse(path).ok()?, Matcher::parse(&want).ok()?);
        matcher.check(&parsed, value).err()?;
        let due = want.get("in_order").unwrap_or(&want);
        Some(format!("{path} is {}, expected {due}", Found::at(&parsed, value).to_json()))
    })
}

impl Interop {
    /// Runs a scenario on its own topic.
    pub fn run(&self, scenario: &Scenario, meeting: &Meeting) -> ScenarioResult {
        self.play(scenario, meeting, false)
    }

    /// Runs a scenario whose client is [`by_suite`], to find out whether the broker supports it. Here it is a failure
    /// too if the broker rejects the records that the scenario starts with.
    pub fn run_control(&self, scenario: &Scenario, meeting: &Meeting) -> ScenarioResult {
        self.play(scenario, meeting, true)
    }

    fn play(&self, scenario: &Scenario, meeting: &Meeting, is_control: bool) -> ScenarioResult {
        let stage = &Stage { meeting, cluster: Cluster::of(meeting.broker, None), is_control };
        let came = self.given.iter().find_map(|step| match step.go(stage, &|| false) {
            ScenarioResult::Works => None,
            ScenarioResult::Lacks(what) | ScenarioResult::Fails(what) | ScenarioResult::NotRun(what) => {
                Some(ScenarioResult::NotRun(what))
            }
        });
        let came = came.or_else(|| {
            scenario.steps.iter().map(|step| step.go(stage, &|| false)).find(|came| *came != ScenarioResult::Works)
        });
        // Close the clients that were kept open between steps.
        let kept: BTreeSet<&str> = scenario.steps.iter().filter_map(|step| step.with.get("client")?.as_str()).collect();
        for client in kept {
            (meeting.drive)(json!({ "op": CLOSE, "client": client }).as_object().cloned().unwrap_or_default(), &[]);
        }
        for step in &self.finally {
            step.go(stage, &|| false);
        }
        match came {
            // The interrupt may have caused the failure.
            Some(_) if interrupted() => ScenarioResult::NotRun("the run was interrupted".to_owned()),
            came => came.unwrap_or(ScenarioResult::Works),
        }
    }
}

/// The context of a scenario's steps.
struct Stage<'s> {
    meeting: &'s Meeting<'s>,
    cluster: Cluster<'s>,
    /// Whether the suite is the client.
    is_control: bool,
}

impl Step {
    fn clients(&self) -> usize {
        usize::from(self.drive.is_some()) + self.meanwhile.iter().map(Step::clients).max().unwrap_or_default()
    }

    /// Runs the step. Stops retrying once `is_over` returns true.
    fn go(&self, stage: &Stage, is_over: &dyn Fn() -> bool) -> ScenarioResult {
        let &Meeting { broker, topic, drive, restart } = stage.meeting;
        if self.restart {
            return restart();
        }
        if let Some(operation) = self.drive.as_ref().or(self.suite.as_ref()) {
            let api = called(operation).unwrap_or_default();
            if broker.advertised(api).is_none() {
                return ScenarioResult::Lacks(format!("the broker does not support {api}"));
            }
            let mut message = filled(&json!(self.with), topic).as_object().cloned().unwrap_or_default();
            message.insert("op".to_owned(), operation.as_str().into());
            message.insert("resources".to_owned(), filled(&self.resources, topic));
            if self.suite.is_some() {
                return match self.shown(done(broker, message), topic) {
                    // The client is not at fault if the suite cannot write the records.
                    ScenarioResult::Fails(what) if operation == "produce" && !stage.is_control => {
                        ScenarioResult::NotRun(format!("the suite's own client failed: {what}"))
                    }
                    came => came,
                };
            }
            let (shown, other) = std::thread::scope(|scope| {
                let driven = scope.spawn(|| self.driven(drive, &message));
                let is_over = || driven.is_finished() || is_over();
                let mut beside = self.meanwhile.iter().map(|step| step.go(stage, &is_over));
                let other = beside.find(|came| *came != ScenarioResult::Works).unwrap_or(ScenarioResult::Works);
                (driven.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)), other)
            });
            return match (self.shown(shown, topic), other) {
                (ScenarioResult::Works, other) => other,
                (ScenarioResult::Fails(what), ScenarioResult::Fails(other)) => {
                    ScenarioResult::Fails(format!("{what}; meanwhile: {other}"))
                }
                // The client may have waited in vain for a step of the suite.
                (ScenarioResult::Fails(_), other @ ScenarioResult::NotRun(_)) => other,
                (came, _) => came,
            };
        }
        let (api, body) = (self.ask.as_deref().unwrap_or_default(), filled(&self.send, topic));
        if broker.advertised(api).is_none() {
            return ScenarioResult::Lacks(format!("the broker does not support {api}"));
        }
        let deadline = Instant::now() + Duration::from_millis(self.within_ms);
        loop {
            match self.ask(stage, api, &body) {
                ScenarioResult::Works => return ScenarioResult::Works,
                _ if Instant::now() < deadline && !is_over() && !interrupted() => std::thread::sleep(PAUSE),
                came => return came.told(|what| format!("the suite asked the broker for {api}: {what}")),
            }
        }
    }

    /// Lets the client perform the operation. After an error it calls again, as an application does, but not after a crash.
    fn driven(&self, drive: Drive, message: &Map<String, Json>) -> Shown {
        let deadline = Instant::now() + Duration::from_millis(self.within_ms);
        loop {
            let shown = drive(message.clone(), &self.needs);
            if !shown.is_error() || Instant::now() >= deadline || interrupted() {
                return shown;
            }
            std::thread::sleep(PAUSE);
        }
    }

    /// Sends the step's request. A step that waits for a state waits on every node, because a client may ask any.
    fn ask(&self, stage: &Stage, api: &str, body: &Json) -> ScenarioResult {
        let nodes = if self.within_ms > 0 { stage.cluster.serving(api, body) } else { Ok(vec![stage.meeting.broker]) };
        let answers = nodes
            .map_err(|error| error.to_string())
            .and_then(|nodes| nodes.iter().map(|node| node.answer_to(api, body)).collect());
        let wrong =
            |answers: Vec<Json>| answers.iter().find_map(|answer| mismatch(&self.expect, stage.meeting.topic, answer));
        match answers.map(wrong) {
            Ok(None) => ScenarioResult::Works,
            Ok(Some(what)) => ScenarioResult::Fails(what),
            Err(what) => ScenarioResult::NotRun(what),
        }
    }

    fn shown(&self, shown: Shown, topic: &str) -> ScenarioResult {
        match shown {
            Shown::Lacks(what) => ScenarioResult::Lacks(what),
            Shown::Lost(what) => ScenarioResult::Fails(what),
            Shown::Blocked(what) => ScenarioResult::NotRun(format!("the suite's own client failed: {what}")),
            Shown::Failed(_) if self.fails => ScenarioResult::Works,
            Shown::Failed(what) => ScenarioResult::Fails(format!("the operation failed: {what}")),
            Shown::Value(value) => match (errors(&value).first(), self.fails) {
                (Some(_), true) => ScenarioResult::Works,
                (None, true) => ScenarioResult::Fails(format!("expected an error, got {value}")),
                (Some(error), false) => ScenarioResult::Fails(format!("the client reported {error}")),
                (None, false) => {
                    mismatch(&self.expect, topic, &value).map_or(ScenarioResult::Works, ScenarioResult::Fails)
                }
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::proxy::Proxy;
    use crate::tester::{fake_broker, fake_client::FakeClient};
    use std::net::SocketAddr;
    use std::sync::{Arc, Mutex};

    #[test]
    fn records_outlive_a_slow_restart() {
        let configs = bundled().given[0].send["Topics"][0]["Configs"].as_array().unwrap();
        let retention = configs.iter().find(|config| config["Name"] == "retention.ms").unwrap();
        assert!(retention["Value"].as_str().unwrap().parse::<u64>().unwrap() >= 3_600_000);
    }

    #[test]
    fn an_operation_is_repeated_after_errors_until_its_time_is_over_but_not_after_a_crash() {
        let calls = |within_ms: u64, replies: &[fn(String) -> Shown]| {
            let step: Step = serde_json::from_value(json!({ "drive": "produce", "within_ms": within_ms })).unwrap();
            let count = Mutex::new(0);
            let drive = |_, _: &[String]| {
                let mut count = count.lock().unwrap();
                *count += 1;
                replies.get(*count - 1).map_or(Shown::Value(json!({})), |reply| reply("no".to_owned()))
            };
            step.driven(&drive, &Map::new());
            count.into_inner().unwrap()
        };
        assert_eq!(calls(60_000, &[Shown::Failed, Shown::Failed]), 3);
        assert_eq!(calls(60_000, &[Shown::Failed, Shown::Lost]), 2);
        assert_eq!(calls(0, &[Shown::Failed]), 1);
    }

    #[test]
    fn scenarios_ask_for_what_there_is() {
        let protocol = definitions::bundled();
        let of_scenarios = bundled().scenarios.iter().flat_map(|scenario| &scenario.steps);
        for step in bundled().given.iter().chain(&bundled().finally).chain(of_scenarios) {
            if step.restart {
                continue;
            }
            let api = match (&step.ask, step.drive.as_ref().or(step.suite.as_ref())) {
                (Some(api), None) => api,
                (None, Some(operation)) => called(operation).unwrap_or_else(|| panic!("no operation {operation}")),
                _ => panic!("a step needs either a request or an operation: {step:?}"),
            };
            let response = protocol.api(api, MessageKind::Response).unwrap();
            let is_of_records = api::named(api).and_then(|facts| facts.operation.as_ref()).is_some_and(|of| of.records);
            for (path, want) in step.expect.iter().filter(|_| !is_of_records || step.ask.is_some()) {
                Matcher::parse(want).and_then(|want| want.can_hold(&Path::parse(path)?, response)).unwrap();
            }
        }
        let names: BTreeSet<&str> = bundled().scenarios.iter().map(|scenario| &*scenario.id).collect();
        assert_eq!(names.len(), bundled().scenarios.len());
    }

    /// Returns the outcome of each scenario on a correct broker.
    fn all(name: &str, drive: &(dyn Fn(SocketAddr, Map<String, Json>) -> Shown + Sync)) -> Vec<ScenarioResult> {
        const AT_ONCE: usize = 16;
        let (address, _) = fake_broker::start(0, None).unwrap();
        // The model broker applies changes immediately, so retries are pointless.
        let mut interop = read();
        // The model broker lacks DescribeGroups. Runs against Apache Kafka cover this scenario.
        interop.scenarios.retain(|scenario| scenario.id != "share-a-group");
        let steps = interop.scenarios.iter_mut().flat_map(|scenario| &mut scenario.steps);
        steps.for_each(|step| step.within_ms = 0);
        let interop = &interop;
        let part = |first: usize| {
            let (target, settings) = (Target::new(vec![address], "fake"), settings());
            let suite = by_suite(&target, &settings);
            let broker = LiveBroker::connect(target.clone(), definitions::bundled(), settings.clone()).unwrap();
            let run = |(number, scenario): (usize, &Scenario)| {
                let meet = |topic: &str, drive: Drive| {
                    interop
                        .run(scenario, &Meeting { broker: &broker, topic, drive, restart: &|| ScenarioResult::Works })
                };
                let own = meet(&format!("{name}-{number}-suite"), &suite);
                assert_eq!(own, ScenarioResult::Works, "{}", scenario.id);
                meet(&format!("{name}-{number}"), &|message, _| drive(address, message))
            };
            interop.scenarios.iter().enumerate().skip(first).step_by(AT_ONCE).map(run).collect::<Vec<ScenarioResult>>()
        };
        std::thread::scope(|scope| {
            let parts: Vec<_> = (0..AT_ONCE).map(|first| scope.spawn(move || part(first))).collect();
            parts.into_iter().flat_map(|part| part.join().unwrap()).collect()
        })
    }

    #[test]
    fn a_right_client_passes_through_the_proxy_without_a_remark() {
        let remarks = Arc::new(Mutex::new(Vec::new()));
        let came = all("right", &|address, mut message| {
            let noted = remarks.clone();
            let listener = Box::new(move |event: crate::proxy::Event| noted.lock().unwrap().extend(event.remarks));
            let (host, listen) = (address.ip().to_string(), "127.0.0.1:0".parse().unwrap());
            let proxy = Proxy::start(
                Default::default(),
                definitions::bundled(),
                (&host, address.port()),
                listen,
                false,
                listener,
            )
            .unwrap();
            message.insert("bootstrap".to_owned(), proxy.address().to_string().into());
            message.insert("timeout_ms".to_owned(), 5000.into());
            Shown::of(&FakeClient::new("").drive(&message.into()))
        });
        assert_eq!(came.iter().find(|came| **came != ScenarioResult::Works), None);
        assert_eq!(*remarks.lock().unwrap(), []);
    }

    #[test]
    fn a_client_that_claims_success_is_found_out_in_every_scenario() {
        let came = all("liar", &|_, message| {
            let done = |resource: &Json| json!({ "ErrorCode": 0, "ResourceName": resource["ResourceName"] });
            Shown::Value(
                json!({ "Results": message.get("resources").and_then(Json::as_array).into_iter().flatten().map(done).collect::<Vec<_>>() }),
            )
        });
        assert_eq!(came.iter().find(|came| !matches!(came, ScenarioResult::Fails(_))), None);
    }
}
