//! The suite on an external broker: nothing happens without the owner's consent, and the next run cleans up after a
//! killed one. The test broker dispatches on the API key alone, and does whatever a request could make any broker do.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::{Arc, Mutex, MutexGuard};
use std::thread::sleep;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use base::case::expect::Expect;
use base::rows::{Class, Level, Outcome, Results, Verdict};
use brokers::run::{self, Settings, Target};
use brokers::{Case, Consent};
use codec::{AbsentFields, ApiKey, ApiVersion, MessageKind, Value, decode_frame, encode_frame};
use definitions::bundled;
use kafka_conform::catalogue::Catalogue;
use serde_json::{Value as Json, json};

/// The broker's state.
#[derive(Clone, Debug, Default, PartialEq)]
struct State {
    topics: BTreeMap<String, BTreeMap<String, String>>,
    /// Configs of other resources, by type and name.
    configs: BTreeMap<(i64, String), BTreeMap<String, String>>,
    /// Other side effects of requests.
    harm: Vec<String>,
    /// Whether IncrementalAlterConfigs fails with REQUEST_TIMED_OUT.
    times_out: bool,
    /// Whether IncrementalAlterConfigs fails with POLICY_VIOLATION.
    has_policy: bool,
    /// Configs of the node that its owner sets as soon as the suite has altered it.
    meanwhile: BTreeMap<String, String>,
    /// After a request with this API key, the broker closes every connection.
    dies_at: Option<ApiKey>,
    dead: bool,
    /// The API that the broker still answers when it is dead.
    still_answers: Option<ApiKey>,
    /// Fixed responses by API key. They replace the broker's own.
    fixed: BTreeMap<i16, Json>,
    /// Whether DescribeTopicPartitions and ShareFetch have null for an empty list.
    has_nulls: bool,
    /// How often a new config of the node is still described with its default value, as while Apache Kafka applies it.
    torn_reads: usize,
}

struct Stranger {
    address: SocketAddr,
    state: Arc<Mutex<State>>,
    /// The broker applies a change to this value but never answers.
    silent_at: Arc<Mutex<Option<&'static str>>>,
}

impl Stranger {
    fn start(state: State) -> Stranger {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let address = listener.local_addr().unwrap();
        let stranger = Stranger { address, state: Arc::new(Mutex::new(state)), silent_at: Arc::default() };
        let (state, silent_at) = (stranger.state.clone(), stranger.silent_at.clone());
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let (state, silent_at) = (state.clone(), silent_at.clone());
                std::thread::spawn(move || serve(stream, &state, &silent_at));
            }
        });
        stranger
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }
}

fn serve(mut stream: TcpStream, state: &Mutex<State>, silent_at: &Mutex<Option<&'static str>>) {
    let mut size = [0; 4];
    while stream.read_exact(&mut size).is_ok() {
        let length = usize::try_from(i32::from_be_bytes(size)).unwrap_or(0).min(1 << 20);
        let mut frame = [&size[..], &vec![0; length]].concat();
        if stream.read_exact(&mut frame[4..]).is_err() {
            return;
        }
        let Some(answer) = answer(&mut state.lock().unwrap(), &frame) else { return };
        let is_silent = silent_at
            .lock()
            .unwrap()
            .is_some_and(|value| frame.windows(value.len()).any(|window| window == value.as_bytes()));
        if !is_silent && stream.write_all(&answer).is_err() {
            return;
        }
    }
}

const NODE: &str = "1";
const TOPIC: i64 = 2;
const TOPIC_ID: &str = "00000000-0000-0000-0000-000000000007";
/// A config of the broker that has its default.
const UNSET: &str = "log.flush.interval.messages";
/// The start of each config value that the owner has set.
const OWNED: &str = "owned";
/// A config that the broker drops when it creates a topic.
const LOST: &str = "lost.key";

/// Fetch, ListOffsets, OffsetFetch, DescribeGroups, ListGroups, OffsetForLeaderEpoch, DescribeAcls, DescribeLogDirs,
/// SaslAuthenticate, DescribeDelegationToken, ListPartitionReassignments, DescribeClientQuotas, DescribeUserScramCredentials,
/// DescribeQuorum, FetchSnapshot, DescribeCluster, DescribeProducers, DescribeTransactions, ListTransactions,
/// ConsumerGroupDescribe, GetTelemetrySubscriptions, ListConfigResources, DescribeTopicPartitions, ShareGroupDescribe,
/// ReadShareGroupStateSummary, StreamsGroupDescribe and DescribeShareGroupOffsets ask, and change nothing.
const READS: [i16; 27] =
    [1, 2, 9, 15, 16, 23, 29, 35, 36, 41, 46, 48, 50, 55, 59, 60, 61, 65, 66, 69, 71, 74, 75, 77, 87, 89, 90];

fn elements<'j>(json: &'j Json, name: &str) -> impl Iterator<Item = &'j Json> {
    json[name].as_array().into_iter().flatten()
}

fn text(json: &Json, name: &str) -> String {
    json[name].as_str().unwrap_or_default().to_owned()
}

/// Executes a request, with every possible side effect. Returns `None` for a malformed request.
fn answer(state: &mut State, frame: &[u8]) -> Option<Vec<u8>> {
    let number = |at: usize| i16::from_be_bytes([frame[at], frame[at + 1]]);
    if frame.len() < 12 {
        state.harm.push(format!("{frame:?} is not a request"));
        return None;
    }
    let (key, mut version) = (ApiKey(number(4)), ApiVersion(number(6)));
    state.dead |= state.dies_at == Some(key);
    if state.dead && state.still_answers != Some(key) {
        return None;
    }
    const HIGHEST_API_VERSIONS: i16 = 4;
    let refused = key == ApiKey(18) && version.0 > HIGHEST_API_VERSIONS;
    let request = bundled().api_by_key(key, MessageKind::Request);
    let layout = request.and_then(|spec| bundled().frame_layout(spec, version).ok());
    let body = layout.as_ref().and_then(|layout| {
        let decoded = decode_frame(layout, frame).ok().filter(|decoded| decoded.end == frame.len())?;
        Some(decoded.body().value().to_json())
    });
    if body.is_none() && !refused {
        state.harm.push(format!("{frame:?} is not a request"));
        return None;
    }
    let body = body.unwrap_or_default();
    let answer = match key.0 {
        key if state.fixed.contains_key(&key) => state.fixed[&key].clone(),
        75 => {
            let partition =
                json!({ "EligibleLeaderReplicas": (!state.has_nulls).then_some([0; 0]), "LastKnownElr": [] });
            let topic = |topic: &Json| json!({ "Name": topic["Name"], "Partitions": [partition] });
            json!({ "Topics": elements(&body, "Topics").map(topic).collect::<Json>() })
        }
        3 => metadata(state, &body, version),
        17 => json!({ "ErrorCode": 34 }),
        18 => {
            version = if refused { ApiVersion(0) } else { version };
            let range = |spec: &codec::MessageSpec| {
                let highest = if spec.api_key == Some(ApiKey(18)) { HIGHEST_API_VERSIONS } else { i16::MAX };
                let highest = spec.valid_versions.highest().map_or(0, |version| version.0.min(highest));
                let mut range = json!({ "ApiKey": spec.api_key.unwrap().0, "MinVersion": 0, "MaxVersion": highest });
                if version.0 >= 3 {
                    // Flexible versions get a vendor-specific tagged field.
                    range["_tags"] = json!([{ "tag": 9, "hex": "01" }]);
                }
                range
            };
            let requests = bundled().messages().filter(|spec| spec.kind == MessageKind::Request);
            json!({ "ErrorCode": if refused { 35 } else { 0 }, "ApiKeys": requests.map(|spec| range(spec)).collect::<Vec<_>>() })
        }
        19 => {
            let made = elements(&body, "Topics").map(|topic| {
                let configs = elements(topic, "Configs").map(|config| (text(config, "Name"), text(config, "Value")));
                let kept = configs.filter(|(name, _)| name != LOST);
                state.topics.insert(text(topic, "Name"), kept.collect());
                json!({ "Name": topic["Name"], "TopicId": TOPIC_ID })
            });
            json!({ "Topics": made.collect::<Vec<_>>() })
        }
        20 => {
            let structures = elements(&body, "Topics").map(|topic| &topic["Name"]);
            let names = elements(&body, "TopicNames").chain(structures);
            let gone = names.map(|name| {
                let error = if state.topics.remove(name.as_str().unwrap_or_default()).is_some() { 0 } else { 3 };
                json!({ "Name": name, "ErrorCode": error })
            });
            json!({ "Responses": gone.collect::<Vec<_>>() })
        }
        32 => {
            json!({ "Results": elements(&body, "Resources").map(|resource| describe(state, resource)).collect::<Vec<_>>() })
        }
        44 if state.times_out => json!({ "Responses": [{ "ErrorCode": 7 }] }),
        44 if state.has_policy => json!({ "Responses": [{ "ErrorCode": 44 }] }),
        33 | 44 => {
            let before = state.configs.clone();
            let results: Json =
                elements(&body, "Resources").map(|resource| alter(state, resource, key.0 == 33)).collect();
            for (resource, configs) in before {
                let is_lost = |(name, value): &(&String, &String)| {
                    value.starts_with(OWNED) && state.configs[&resource].get(*name) != Some(value)
                };
                let lost: Vec<String> =
                    configs.iter().filter(is_lost).map(|(name, _)| format!("{name} was lost")).collect();
                state.harm.extend(lost);
            }
            let meanwhile = std::mem::take(&mut state.meanwhile);
            state.configs.entry((4, NODE.to_owned())).or_default().extend(meanwhile);
            state.configs.retain(|_, configs| !configs.is_empty());
            json!({ "Responses": results })
        }
        1 if body["ReplicaId"].as_i64().or(body["ReplicaState"]["ReplicaId"].as_i64()) != Some(-1) => {
            state.harm.push("a Fetch posed as a follower".to_owned());
            json!({})
        }
        90 if elements(&body, "Groups").next().is_some() => {
            state.harm.push("the topic of share groups was created".to_owned());
            json!({})
        }
        50 => {
            json!({ "Results": elements(&body, "Users").map(|user| json!({ "User": user["Name"] })).collect::<Json>() })
        }
        55 => json!({ "Topics": body["Topics"] }),
        key if READS.contains(&key) => json!({}),
        other => {
            state.harm.push(format!("API {other} was called"));
            json!({})
        }
    };
    let response = bundled().api_by_key(key, MessageKind::Response).unwrap();
    let layout = bundled().frame_layout(response, version).unwrap();
    let value = |layout, json: &Json| Value::from_json(layout, json, AbsentFields::Drop).unwrap();
    let correlation = i32::from_be_bytes(frame[8..12].try_into().unwrap());
    let header = value(&layout.header, &json!({ "CorrelationId": correlation }));
    let mut frame = encode_frame(&layout, &header, &value(&layout.body, &answer)).unwrap();
    if key.0 == 78 && state.has_nulls {
        // The encoder refuses this null. Two empty arrays and three empty tag sections follow the length of the records.
        let at = frame.len() - 6;
        assert_eq!(std::mem::replace(&mut frame[at], 0), 1);
    }
    Some(frame)
}

/// Creates every requested topic and ignores AllowAutoTopicCreation, as some real brokers do.
fn metadata(state: &mut State, body: &Json, version: ApiVersion) -> Json {
    let mut names: Vec<String> = elements(body, "Topics").map(|topic| text(topic, "Name")).collect();
    for name in &names {
        state.topics.entry(name.clone()).or_default();
    }
    if body["Topics"].is_null() || version == ApiVersion(0) && names.is_empty() {
        names = state.topics.keys().cloned().collect();
    }
    let topics: Vec<Json> = names.iter().map(|name| json!({ "Name": name })).collect();
    let broker = json!({ "NodeId": NODE, "Host": "127.0.0.1", "Port": 9092 });
    json!({ "Brokers": [broker], "ClusterId": "stranger", "Topics": topics })
}

fn describe(state: &mut State, resource: &Json) -> Json {
    let (kind, name) = (resource["ResourceType"].as_i64().unwrap(), text(resource, "ResourceName"));
    let own = if kind == TOPIC { state.topics.get(&name) } else { state.configs.get(&(kind, name.clone())) };
    let source = if kind == TOPIC {
        1
    } else if name.is_empty() {
        3
    } else {
        2
    };
    let mut configs: Vec<Json> = own
        .into_iter()
        .flatten()
        .map(|(name, value)| json!({ "Name": name, "Value": value, "ConfigSource": source }))
        .collect();
    if name == NODE && !own.is_some_and(|own| own.contains_key(UNSET)) {
        configs.push(json!({ "Name": UNSET, "Value": "9", "ConfigSource": 5 }));
    }
    if name == NODE && own.is_some_and(|own| own.contains_key(UNSET)) && state.torn_reads > 0 {
        state.torn_reads -= 1;
        configs[0]["Value"] = "9".into();
    }
    let error = match kind {
        TOPIC if own.is_none() => 3,
        TOPIC | 4 | 8 | 16 | 32 => 0,
        _ => 42,
    };
    json!({ "ErrorCode": error, "ResourceType": kind, "ResourceName": name, "Configs": configs })
}

fn alter(state: &mut State, resource: &Json, replaces: bool) -> Json {
    let (kind, name) = (resource["ResourceType"].as_i64().unwrap(), text(resource, "ResourceName"));
    if elements(resource, "Configs").any(|config| config["ConfigOperation"].as_i64().is_some_and(|number| number > 3)) {
        return json!({ "ErrorCode": 42, "ResourceType": kind, "ResourceName": name });
    }
    let configs = match kind {
        TOPIC => state.topics.entry(name.clone()).or_default(),
        _ => state.configs.entry((kind, name.clone())).or_default(),
    };
    if replaces {
        configs.clear();
    }
    for config in elements(resource, "Configs") {
        match config["Value"].as_str() {
            Some(value) => drop(configs.insert(text(config, "Name"), value.to_owned())),
            None => drop(configs.remove(&text(config, "Name"))),
        }
    }
    json!({ "ResourceType": kind, "ResourceName": name })
}

/// A broker with something to lose.
fn owned() -> State {
    let configs = |pairs: &[(&str, &str)]| -> BTreeMap<String, String> {
        pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
    };
    State {
        topics: BTreeMap::from([("orders".to_owned(), configs(&[("retention.ms", "1")]))]),
        configs: BTreeMap::from([
            ((4, NODE.to_owned()), configs(&[("log.cleaner.threads", OWNED)])),
            ((4, String::new()), configs(&[("num.io.threads", OWNED)])),
        ]),
        ..State::default()
    }
}

/// A broker whose owner has set no config on it.
fn plain() -> State {
    State { configs: BTreeMap::new(), ..owned() }
}

fn broker_cases() -> Vec<Case> {
    Catalogue::shared().brokers.clone()
}

fn judge(stranger: &Stranger, cases: &[Case], consents: &[Consent]) -> Vec<Outcome> {
    let target = Target::new(vec![stranger.address], "stranger@1");
    let settings = Settings { seed: 1, consents: consents.iter().copied().collect(), level: Level::Must };
    run::run(target, bundled(), cases, settings).unwrap()
}

#[test]
fn a_null_that_stops_the_java_client_fails() {
    for (has_nulls, due) in [(false, Verdict::Pass), (true, Verdict::Fail)] {
        let partition = json!({ "Records": { "hex": "" } });
        let fixed = [
            (2, json!({ "Topics": [{ "Partitions": [{}] }] })),
            (10, json!({ "Coordinators": [{ "NodeId": 1 }] })),
            (78, json!({ "Responses": [{ "TopicId": TOPIC_ID, "Partitions": [partition] }] })),
        ];
        let stranger = Stranger::start(State { has_nulls, fixed: fixed.into(), ..plain() });
        let mut cases = broker_cases();
        cases.retain(|case| ["lists-of-replicas-are-not-null", "no-records-are-not-null"].contains(&&*case.head.slug));
        // The broker will not change its mind.
        cases.iter_mut().flat_map(|case| &mut case.steps).for_each(|step| step.within_ms = 0);
        let outcomes = judge(&stranger, &cases, &[Consent::Describe, Consent::Writes]);
        assert_eq!(Vec::from_iter(outcomes.iter().map(|outcome| outcome.verdict)), [due; 3], "{outcomes:#?}");
    }
}

#[test]
fn cases_that_need_no_consent_change_nothing() {
    let stranger = Stranger::start(owned());
    // Accept any response, so that each case runs to the end.
    let mut cases = broker_cases();
    for case in &mut cases {
        case.variants.clear();
        for step in &mut case.steps {
            (step.needs, step.within_ms) = (false, 0);
            step.keep.clear();
            if let Some(Expect::Values(_) | Expect::Error(_)) = step.expect {
                step.expect = Some(Expect::Values(BTreeMap::new()));
            }
        }
    }
    let outcomes = judge(&stranger, &cases, &[Consent::Describe]);
    assert_eq!(*stranger.state(), owned());
    let passed = outcomes.iter().filter(|outcome| outcome.verdict == Verdict::Pass).count();
    let others =
        |outcome: &&Outcome| !matches!(outcome.verdict, Verdict::Pass | Verdict::NotRun | Verdict::Unsupported);
    // The invariants hold whatever a case expects, and this broker knows nothing but its configs.
    let by_the_case = |outcome: &&Outcome| json!(outcome.about)["symptom"]["kind"] != "broken-invariant";
    assert!(passed > 200, "{passed} passed");
    assert_eq!(outcomes.iter().filter(by_the_case).find(others), None);
}

#[test]
fn what_a_case_forgets_to_ask_for_is_not_sent() {
    let stranger = Stranger::start(owned());
    let case = |api: &str, slug: &str| {
        let mut case = broker_cases().into_iter().find(|case| case.head.api == api && case.head.slug == slug).unwrap();
        (case.consent, case.topic) = (Consent::Describe, None);
        case.needed.clear();
        case
    };
    let cases = [
        (case("CreateTopics", "create-with-configs-then-describe"), "--allow-writes"),
        (case("Metadata", "missing-topic"), "--allow-writes"),
        (case("IncrementalAlterConfigs", "logger-unknown"), "--allow-broker-writes"),
        (case("DescribeConfigs", "body-cut-by-one-byte"), "--allow-hostile"),
    ];
    for (case, option) in cases {
        let outcomes = judge(&stranger, std::slice::from_ref(&case), &[Consent::Describe]);
        let refused = outcomes.iter().filter(|outcome| outcome.detail == Some(format!("requires {option}"))).count();
        assert_eq!(refused, outcomes.len(), "{outcomes:#?}");
    }
    assert_eq!(*stranger.state(), owned());
}

#[test]
fn a_broker_that_does_better_than_apache_kafka_passes() {
    let stranger = Stranger::start(owned());
    for (api, slug) in [
        ("IncrementalAlterConfigs", "undefined-operation-is-an-invalid-request"),
        ("DescribeConfigs", "unknown-type-beside-good-broker"),
    ] {
        let mut cases = broker_cases();
        cases.retain(|case| case.head.api == api && case.head.slug == slug);
        assert!(!cases[0].variants.is_empty(), "{slug}: Apache Kafka passes as well");
        let outcomes = judge(&stranger, &cases, &[Consent::Describe, Consent::Writes, Consent::Hostile]);
        assert!(outcomes.iter().all(|outcome| outcome.verdict == Verdict::Pass), "{outcomes:#?}");
    }
}

#[test]
fn a_broker_is_not_blamed_for_what_no_definition_obliges_it_to_have() {
    let stranger = Stranger::start(owned());
    let case = |api: &str, slug: &str| {
        broker_cases()
            .into_iter()
            .find(|case| case.head.api == api && case.head.slug == slug)
            .unwrap_or_else(|| panic!("{slug}"))
    };
    let verdicts = |case: &Case| {
        let outcomes = judge(&stranger, std::slice::from_ref(case), &[Consent::Describe, Consent::Writes]);
        outcomes.into_iter().map(|outcome| outcome.verdict).collect::<BTreeSet<_>>()
    };
    // An unknown tagged field in each element of the list, from version 3 on; version 5 is not there.
    let listed = verdicts(&case("ApiVersions", "same-ranges-at-every-version"));
    assert_eq!(listed, BTreeSet::from([Verdict::Pass, Verdict::Unsupported]));
    // The broker has no message.max.bytes.
    assert_eq!(verdicts(&case("DescribeConfigs", "broker-documentation-on")), BTreeSet::from([Verdict::Unsupported]));
    // The broker has this config, but no synonyms for it.
    let mut synonyms = case("DescribeConfigs", "broker-synonyms-on");
    let path = format!("Results[0].Configs[Name={UNSET}].Synonyms[].Source");
    synonyms.steps[0].expect = Some(Expect::parse(&json!({ path: { "includes": [5] } })).unwrap());
    assert_eq!(verdicts(&synonyms), BTreeSet::from([Verdict::Differs]));
    // A topic config is either kept or dropped.
    let mut set = case("DescribeConfigs", "topic-all-keys");
    assert_eq!(verdicts(&set), BTreeSet::from([Verdict::Pass]));
    set.topic = Some(BTreeMap::from([(LOST.to_owned(), "1".to_owned())]));
    let path = format!("Results[0].Configs[Name={LOST}].Value");
    set.steps[0].expect = Some(Expect::parse(&json!({ path: "1" })).unwrap());
    assert_eq!(verdicts(&set), BTreeSet::from([Verdict::Fail]));
}

/// `certify broker` for one case, with run files in a separate folder.
fn certify(stranger: &Stranger, folder: &Path, case: &str, options: &[&str]) -> Command {
    let mut command = Command::new(crate::binary());
    command.args(["certify", "broker", &stranger.address.to_string(), "--case", case]).args(options);
    command.arg("--out").arg(folder.join("report")).env("XDG_STATE_HOME", folder).stdout(Stdio::null());
    command
}

const ANY_WRITES: [&str; 3] = ["--allow-writes", "--allow-broker-writes", "--allow-any-writes"];
const ANY: &str = "broker/api-versions/v0/answered";

/// Runs one harmless case and returns the output.
fn said(stranger: &Stranger, folder: &Path, options: &[&str]) -> String {
    let output = certify(stranger, folder, ANY, options).output().unwrap();
    String::from_utf8(output.stderr).unwrap()
}

/// Runs a case until the broker was changed to `value`, and kills the run there.
fn kill_at(stranger: &Stranger, folder: &Path, case: &str, options: &[&str], value: &'static str) {
    *stranger.silent_at.lock().unwrap() = Some(value);
    let mut run = certify(stranger, folder, case, options).stderr(Stdio::null()).spawn().unwrap();
    let deadline = Instant::now() + Duration::from_secs(60);
    let is_changed = || {
        let state = stranger.state();
        state.topics.values().chain(state.configs.values()).any(|configs| configs.values().any(|it| it == value))
    };
    while !is_changed() {
        assert!(Instant::now() < deadline, "{case} changes nothing to {value}");
        sleep(Duration::from_millis(5));
    }
    run.kill().unwrap();
    run.wait().unwrap();
    *stranger.silent_at.lock().unwrap() = None;
}

#[test]
fn the_next_run_puts_right_what_a_killed_one_left() {
    let folder = tempfile::tempdir().unwrap();
    let stranger = Stranger::start(plain());
    let case = |slug: &str| format!("broker/alter-configs/v2/{slug}");
    kill_at(&stranger, folder.path(), &case("broker-alter-then-describe"), &ANY_WRITES, "1000001");
    kill_at(&stranger, folder.path(), &case("alter-then-describe"), &["--allow-writes"], "1000");
    assert_eq!(stranger.state().topics.len(), 2);

    let left = stranger.state().clone();
    let mentioned = said(&stranger, folder.path(), &[]);
    assert!(mentioned.contains("earlier runs left 1 topic on this broker: --allow-writes removes them"), "{mentioned}");
    assert!(mentioned.contains("log.flush.interval.messages): --allow-broker-writes restores them"), "{mentioned}");
    assert_eq!(*stranger.state(), left);

    let removed = said(&stranger, folder.path(), &["--allow-writes", "--allow-broker-writes"]);
    assert!(removed.contains("removed 1 topic that earlier runs had left"), "{removed}");
    assert!(removed.contains("restored configs that a killed run had changed: "), "{removed}");
    assert_eq!(*stranger.state(), plain());
    assert_eq!(std::fs::read_dir(folder.path().join("kafka-conform")).unwrap().count(), 0);
}

#[test]
fn a_restore_that_fails_is_reported_and_repeated_by_the_next_run() {
    for state in [State { times_out: true, ..plain() }, State { has_policy: true, ..plain() }] {
        let folder = tempfile::tempdir().unwrap();
        let stranger = Stranger::start(state);
        // The broker accepts the bad value.
        let (case, consent) = ("broker/alter-configs/v2/broker-bad-value", ANY_WRITES);
        let first = certify(&stranger, folder.path(), case, &consent).output().unwrap();
        let command = format!("--entity-type brokers --entity-name 1 --delete-config {UNSET}");
        assert!(String::from_utf8_lossy(&first.stderr).contains(&command), "{first:?}");
        assert_eq!(first.status.code(), Some(3));
        let mut state = stranger.state();
        (state.times_out, state.has_policy) = (false, false);
        assert_ne!(*state, plain());
        drop(state);
        said(&stranger, folder.path(), &["--allow-broker-writes"]);
        assert_eq!(*stranger.state(), plain());
    }
}

/// Runs a case that sets a config and has a `finally` step to delete it. Returns the verdict.
fn set_config(stranger: &Stranger, resource: (i8, &str), mut case: Json, options: &[&str]) -> Verdict {
    let alter = |operation: i8, value: Option<&str>| {
        let configs = json!([{ "Name": UNSET, "ConfigOperation": operation, "Value": value }]);
        json!({ "Resources": [{ "ResourceType": resource.0, "ResourceName": resource.1, "Configs": configs }] })
    };
    let rest = json!({
        "id": "own", "versions": "1", "level": "should", "cite": ["KIP-339"], "requires": "The broker accepts the config.",
        "steps": [{ "send": alter(0, Some("7")), "expect": 0 }], "finally": [{ "send": alter(1, None) }],
    });
    case.as_object_mut().unwrap().extend(rest.as_object().unwrap().clone());
    let folder = tempfile::tempdir().unwrap();
    std::fs::create_dir(folder.path().join("broker")).unwrap();
    let file = json!({ "api": "IncrementalAlterConfigs", "cases": [case] });
    std::fs::write(folder.path().join("broker/own.json"), file.to_string()).unwrap();
    let mut run = certify(stranger, folder.path(), "broker/incremental-alter-configs/v1/own", options);
    run.arg("--vectors").arg(folder.path()).output().unwrap();
    let rows = std::fs::read_to_string(folder.path().join("report/results.jsonl")).unwrap();
    let verdict = |row: &str| serde_json::from_value(serde_json::from_str::<Json>(row).ok()?["verdict"].take()).ok();
    rows.lines().find_map(verdict).unwrap()
}

#[test]
fn a_config_that_the_broker_is_still_applying_is_not_taken_for_the_owners() {
    let stranger = Stranger::start(State { torn_reads: 3, ..plain() });
    let verdict = set_config(&stranger, (4, NODE), json!({ "consent": "broker-writes" }), &ANY_WRITES);
    assert_eq!((verdict, &*stranger.state()), (Verdict::Pass, &plain()));
}

#[test]
fn the_config_of_a_scratch_group_is_deleted() {
    let stranger = Stranger::start(plain());
    let verdict = set_config(&stranger, (32, "$prefix-group"), json!({ "consent": "writes" }), &["--allow-writes"]);
    assert_eq!((verdict, &*stranger.state()), (Verdict::Pass, &plain()));
}

#[test]
fn a_disruptive_case_needs_its_own_option() {
    let stranger = Stranger::start(plain());
    let run = |last| {
        let case = json!({ "consent": "broker-writes" });
        set_config(&stranger, (4, NODE), case, &["--allow-writes", "--allow-broker-writes", last])
    };
    assert_eq!(["--allow-hostile", "--allow-any-writes"].map(run), [Verdict::NotRun, Verdict::Pass]);
    assert_eq!(*stranger.state(), plain());
    // A program that uses the library cannot give that option.
    let mut cases = broker_cases();
    cases.retain(|case| case.head.slug == "keys-node-log-retention-ms");
    let details =
        Vec::from_iter(judge(&stranger, &cases, &Consent::ALL).into_iter().filter_map(|outcome| outcome.detail));
    assert_eq!(details, ["requires --allow-any-writes"; 2]);
}

#[test]
fn a_config_that_the_owner_has_set_under_a_synonym_is_not_overridden() {
    for (synonym, slug) in [
        ("log.retention.hours", "log-retention-ms"),
        ("log.retention.minutes", "log-retention-ms"),
        ("log.roll.hours", "log-roll-ms"),
        ("log.flush.scheduler.interval.ms", "log-flush-interval-ms"),
    ] {
        let config = json!({ "Name": synonym, "Value": "-1", "ConfigSource": 4, "ReadOnly": true });
        let fixed = [(32, json!({ "Results": [{ "Configs": [config] }] }))].into();
        let stranger = Stranger::start(State { fixed, ..plain() });
        let folder = tempfile::tempdir().unwrap();
        let case = format!("broker/incremental-alter-configs/v1/keys-node-{slug}");
        certify(&stranger, folder.path(), &case, &ANY_WRITES).output().unwrap();
        let rows = std::fs::read_to_string(folder.path().join("report/results.jsonl")).unwrap();
        assert!(rows.contains(&format!("could override {synonym}, which the owner has set")), "{rows}");
    }
}

#[test]
fn nothing_disruptive_is_sent_if_the_owners_records_cannot_be_counted() {
    let node = json!({ "NodeId": NODE, "Host": "127.0.0.1", "Port": 9092 });
    let metadata = json!({ "Brokers": [node], "Topics": [{ "Name": "orders", "ErrorCode": 29 }] });
    let stranger = Stranger::start(State { fixed: [(3, metadata)].into(), ..plain() });
    assert_eq!(set_config(&stranger, (4, NODE), json!({ "consent": "broker-writes" }), &ANY_WRITES), Verdict::NotRun);
}

#[test]
fn what_the_owner_sets_during_a_run_stays() {
    for (name, case) in
        [(UNSET, "incremental-alter-configs/v1/broker-set-and-delete"), ("other", "alter-configs/v2/broker-*")]
    {
        let folder = tempfile::tempdir().unwrap();
        let set = BTreeMap::from([(name.to_owned(), OWNED.to_owned())]);
        let stranger = Stranger::start(State { meanwhile: set.clone(), ..plain() });
        certify(&stranger, folder.path(), &format!("broker/{case}"), &ANY_WRITES).output().unwrap();
        assert_eq!(*stranger.state(), State { configs: [((4, NODE.to_owned()), set)].into(), ..plain() });
    }
}

#[test]
fn generated_requests_change_nothing_without_consent() {
    let stranger = Stranger::start(owned());
    let address = stranger.address.to_string();
    let mut diff = Command::new(crate::binary());
    let output = diff.args(["diff-brokers", &address, &address, "--inputs", "1500", "--case", ANY]).output().unwrap();
    assert_eq!(output.status.code(), Some(0), "{output:?}");
    assert_eq!(*stranger.state(), owned());
}

#[test]
fn parallel_cases_give_the_same_verdicts_and_share_the_blame_for_a_crash() {
    let folder = tempfile::tempdir().unwrap();
    let cases = "broker/{api-versions,describe-groups,list-groups,list-offsets}/**";
    let run = |state: State, cases: &str, jobs: &str| {
        let stranger = Stranger::start(state);
        let status = certify(&stranger, folder.path(), cases, &["--jobs", jobs]).output().unwrap().status;
        assert_eq!(State { dies_at: None, dead: false, ..stranger.state().clone() }, owned());
        let rows = std::fs::read(folder.path().join("report/results.jsonl")).unwrap();
        let results = Results::from_jsonl(&*rows).unwrap();
        let verdicts: Vec<Verdict> = results.outcomes.iter().map(|outcome| outcome.verdict).collect();
        (status.code(), verdicts, results.peers[0].why.clone())
    };
    assert_eq!(run(owned(), cases, "4"), run(owned(), cases, "1"));
    let mortal = || State { dies_at: Some(ApiKey(16)), ..owned() };
    let (code, verdicts, why) = run(mortal(), cases, "4");
    assert!(verdicts.contains(&Verdict::Pass) && verdicts.contains(&Verdict::Fail));
    assert_eq!(code, Some(1));
    // The suggested options find the case.
    let why = why.unwrap();
    let suspects = why.split_once("--jobs 1 --case ").unwrap().1.trim_matches('\'');
    assert!(run(mortal(), suspects, "1").1.contains(&Verdict::Fail), "{why}");
}

#[test]
fn only_the_case_that_wedges_a_broker_fails() {
    let stranger = Stranger::start(State { dies_at: Some(ApiKey(16)), still_answers: Some(ApiKey(18)), ..owned() });
    let mut cases = broker_cases();
    cases.retain(|case| case.head.api == "ListGroups" && case.head.slug == "harmless-request");
    let outcomes = judge(&stranger, &cases, &[Consent::Describe]);
    assert_eq!((outcomes[0].verdict, outcomes[0].class), (Verdict::Fail, Some(Class::Hang)));
    assert_eq!(outcomes[1].verdict, Verdict::NotRun);
}

#[test]
fn batched_deletion_keeps_fewer_than_ten_topics_and_leaves_none() {
    let stranger = Stranger::start(owned());
    let settings = Settings { seed: 1, consents: [Consent::Describe, Consent::Writes].into(), level: Level::Must };
    let target = Target::new(vec![stranger.address], "stranger@1");
    let broker = run::LiveBroker::connect(target, bundled(), settings).unwrap();
    let case = broker_cases().into_iter().find(|case| case.head.slug == "topic-all-keys").unwrap();
    broker.deleting_in_batches(|| {
        for cases in 1..=13 {
            assert_eq!(broker.run_case(&case, ApiVersion(4)).verdict, Verdict::Pass);
            assert_eq!(stranger.state().topics.len() - owned().topics.len(), cases % 10);
        }
    });
    assert_eq!(*stranger.state(), owned());
}

#[test]
fn a_shared_topic_goes_before_the_next_is_created_and_at_the_end() {
    let stranger = Stranger::start(owned());
    let settings = Settings { seed: 1, consents: [Consent::Describe, Consent::Writes].into(), level: Level::Must };
    let broker =
        run::LiveBroker::connect(Target::new(vec![stranger.address], "stranger@1"), bundled(), settings).unwrap();
    let scratch_topics_after = |slug: &str, version| {
        let case = broker_cases().into_iter().find(|case| case.head.slug == slug).unwrap();
        assert_eq!(broker.run_case(&case, ApiVersion(version)).verdict, Verdict::Pass);
        stranger.state().topics.len() - owned().topics.len()
    };
    broker.sharing_topics(|| {
        assert_eq!([scratch_topics_after("topic-all-keys", 4), scratch_topics_after("topic-all-keys", 3)], [1, 1]);
        assert_eq!([scratch_topics_after("answered", 0), scratch_topics_after("topic-all-keys", 2)], [0, 1]);
    });
    assert_eq!(*stranger.state(), owned());
}

#[test]
fn verify_samples_only_cases_that_ran() {
    let folder = tempfile::tempdir().unwrap();
    let stranger = Stranger::start(owned());
    let bundle = folder.path().join("broker.zip");
    // The cases of Produce lack consent.
    let options = ["--case", "broker/produce/**", "--bundle", bundle.to_str().unwrap()];
    certify(&stranger, folder.path(), ANY, &options).output().unwrap();
    let mut verify = Command::new(crate::binary());
    verify.arg("verify").arg(&bundle).args(["--run", "5", "--", &stranger.address.to_string()]);
    let output = verify.envs([("TMPDIR", folder.path()), ("XDG_STATE_HOME", folder.path())]).output().unwrap();
    assert!(String::from_utf8_lossy(&output.stderr).contains("judging 1 case again"), "{output:?}");
}

#[test]
fn no_config_of_the_owner_is_ever_missing() {
    let folder = tempfile::tempdir().unwrap();
    let mut state = owned();
    state.configs.get_mut(&(4, NODE.to_owned())).unwrap().insert(UNSET.to_owned(), OWNED.to_owned());
    let stranger = Stranger::start(state.clone());
    // These replace all configs of the broker or of all brokers, or set the owner's key.
    let cases = "broker/{alter-configs/v2/{broker-*,whole-*,cluster-*},incremental-alter-configs/v1/broker-*}";
    certify(&stranger, folder.path(), cases, &ANY_WRITES).output().unwrap();
    assert_eq!(*stranger.state(), state);
    let rows = std::fs::read_to_string(folder.path().join("report/results.jsonl")).unwrap();
    assert!(rows.contains("the case could remove log.cleaner.threads, which the owner has set"), "{rows}");
    assert!(rows.contains(&format!("the case could override {UNSET}")), "{rows}");
}

#[test]
fn topics_of_a_run_that_may_live_stay() {
    let folder = tempfile::tempdir().unwrap();
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis();
    let topic = |began: u128| format!("conform-{began:x}-0123456789ab-topic");
    // One of this machine, one that began elsewhere a minute ago, one from a month ago; and one of the owner's.
    let (here, elsewhere, old) = (topic(now), topic(now - 60_000), topic(now - 30 * 24 * 3_600_000));
    let mut state = owned();
    for name in [&here, &elsewhere, &old, "conform-to-this"] {
        state.topics.insert(name.to_owned(), BTreeMap::new());
    }
    let stranger = Stranger::start(state.clone());
    let runs = folder.path().join("kafka-conform");
    std::fs::create_dir(&runs).unwrap();
    let file = File::create(runs.join(format!("{now:x}"))).unwrap();
    file.lock().unwrap();

    let first = said(&stranger, folder.path(), &["--allow-writes"]);
    assert!(first.contains("removed 1 topic") && first.contains("a run on another machine created 1 topic"), "{first}");
    state.topics.remove(&old);
    assert_eq!(*stranger.state(), state);
}
