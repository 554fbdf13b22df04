use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use codec::parse_hex;
use serde_json::json;

use super::*;
use base::judge::outcome_of;
use base::peer::{Answer, OperationSupport};
use base::rows::{Class, Level, Op, Outcome, Verdict, with_retries};

/// Runs a case and judges its record after a round trip through JSON.
fn run(
    protocol: &'static Protocol,
    case: &ClientCase,
    version: ApiVersion,
    client: &Client,
    fails: Level,
    drive: Drive<'_>,
) -> Outcome {
    let record = serde_json::to_string(&super::run(protocol, case, version, client, drive)).unwrap();
    let record = serde_json::from_str(&record).unwrap();
    let subject = case.head.subject(protocol, version, Op::Drive);
    outcome_of(subject, &client.name, judge(protocol, case, version, &record), fails, Duration::ZERO)
}

fn lint(case: Json) -> Vec<String> {
    let text = json!({ "api": "DescribeConfigs", "cases": [case] }).to_string();
    match load(&[("some.json", &text)], definitions::bundled()) {
        Ok(_) => Vec::new(),
        Err(errors) => errors.iter().map(Lint::to_string).collect(),
    }
}

fn good() -> Json {
    let config = json!({ "Name": "k", "Value": "v", "ReadOnly": true, "ConfigSource": 1, "Synonyms": [] });
    json!({
        "id": "some-case", "versions": "1", "level": "must", "cite": ["DescribeConfigsResponse.Results"],
        "requires": "A client does what it should do.",
        "drive": { "resources": [{ "ResourceType": 2, "ResourceName": "t" }] },
        "broker": { "replies": [{ "value": { "Results": [
            { "ErrorCode": 0, "ResourceType": 2, "ResourceName": "t", "Configs": [config] },
        ] } }] },
    })
}

fn changed(pointer: &str, value: Json) -> Json {
    let mut case = good();
    let (parent, key) = pointer.rsplit_once('/').unwrap();
    match case.pointer_mut(parent).unwrap() {
        Json::Array(elements) => elements[key.parse::<usize>().unwrap()] = value,
        parent => parent[key] = value,
    }
    case
}

/// Name and text of each case file.
fn files() -> Vec<(String, String)> {
    let folder = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../../vectors/client");
    let entries = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap());
    let read = |entry: std::fs::DirEntry| {
        (entry.file_name().into_string().unwrap(), std::fs::read_to_string(entry.path()).unwrap())
    };
    entries.map(read).collect()
}

fn bundled() -> Vec<ClientCase> {
    let files = files();
    let files: Vec<(&str, &str)> = files.iter().map(|(name, text)| (name.as_str(), text.as_str())).collect();
    load(&files, definitions::bundled()).unwrap_or_else(|errors| {
        panic!("{}", errors.iter().map(Lint::to_string).collect::<Vec<_>>().join("\n"));
    })
}

fn config_operations() -> impl Iterator<Item = (&'static str, &'static str)> {
    operations().filter(|(name, _)| name.ends_with("_configs"))
}

#[test]
fn every_version_of_the_config_apis_has_cases() {
    let cases = bundled();
    for (_, api) in config_operations() {
        let spec = definitions::bundled().api(api, MessageKind::Request).unwrap();
        for version in spec.valid_versions.iter() {
            let count =
                cases.iter().filter(|case| case.head.api == api && case.head.versions.contains(version)).count();
            assert!(count >= 15, "{api} {version}: {count} cases");
        }
    }
}

#[test]
fn errors_say_file_case_place_and_fault() {
    assert_eq!(lint(good()), Vec::<String>::new());
    let errors = lint(changed("/expect", json!({ "reported": { "Results[0].ErrorCod": 3 } })));
    let want = "some.json: some-case: expect.reported: path Results[0].ErrorCod: DescribeConfigsResponse has no field \
                ErrorCod there";
    assert_eq!(errors, [want]);
    let errors = lint(changed("/broker/replies/0", json!({ "value": { "Results": [{ "Errorcode": 0 }] } })));
    assert!(
        errors[0].starts_with("some.json: some-case: broker.replies[0].value: version 1: Results[0]"),
        "{errors:?}"
    );
    let errors = load(&[("some.json", "{\"api\":")], definitions::bundled()).unwrap_err();
    assert!(errors[0].to_string().starts_with("some.json: EOF while parsing"), "{}", errors[0]);
    let two = json!({ "api": "DescribeConfigs", "cases": [good(), good()] }).to_string();
    let errors = load(&[("some.json", &two)], definitions::bundled()).unwrap_err();
    assert_eq!(
        errors[0].to_string(),
        "some.json: some-case: id: there is another case of DescribeConfigs with this id"
    );
}

#[test]
fn each_fault_of_a_case_is_found() {
    for (pointer, value, what) in [
        ("/id", json!("Some Case"), "hyphens in an id"),
        ("/versions", json!("0-9"), "DescribeConfigs has versions 0-4"),
        ("/versions", json!("0+"), "DescribeConfigs has versions 0-4"),
        ("/versions", json!("a"), "not a version range"),
        ("/level", json!("may"), "unknown variant `may`"),
        ("/cite", json!([]), "cite a source"),
        ("/cite", json!(["KAFKA-18659"]), "needs a binding one"),
        ("/cite", json!(["KIP-482", "somewhere"]), "not a field of a definition"),
        ("/requires", json!("It works"), "one sentence"),
        ("/retries", json!(1), "unknown field `retries`"),
        ("/drive/op", json!("describe"), "drive.op: the operation must be one of"),
        ("/drive/key", json!("k"), "drive: unknown field `key`"),
        ("/drive/resources", json!([]), "at least one resource"),
        ("/drive/resources", json!([{ "ResourceTyp": 2 }]), "drive.resources: version 1"),
        ("/drive/timeout_ms", json!(0), "1 to 60000"),
        ("/broker/caps", json!({ "Describe": "0" }), "broker.caps.Describe: there is no definition"),
        ("/broker/caps", json!({ "Metadata": "x" }), "broker.caps.Metadata"),
        ("/broker/replies", json!([]), "add a reply for DescribeConfigs"),
        ("/broker/replies/0/api", json!("Describe"), "broker.replies[0]: there is no definition"),
        ("/broker/replies/0/hex", json!("00"), "only one of value, hex and frame"),
        ("/broker/replies/0", json!({ "hex": "0" }), "broker.replies[0]: an odd number"),
        ("/broker/replies/0/split", json!(0), "at least 1"),
        ("/broker/replies/0/later", json!(0), "broker.replies[0]: unknown field `later`"),
        ("/broker/replies/0/delay_ms", json!(70_000), "at most 60000 ms"),
        ("/drive/timeout_ms", json!(u64::MAX), "1 to 60000"),
        ("/expect", json!({ "within_ms": 15_001 }), "expect.within_ms: must be 1 to 15000 ms"),
        ("/expect", json!({ "within_ms": 0 }), "expect.within_ms: must be 1 to"),
        ("/expect", json!({ "reported": { "Results[0].ErrorCode": "three" } }), "\"three\" cannot occur here"),
        ("/expect", json!({ "sent": { "Resources[0].ResourceType": "TOPIC" } }), "\"TOPIC\" cannot occur here"),
        ("/expect", json!({ "sent": { "Resources.ResourceType": { "absent": true } } }), "element with brackets"),
        ("/cite", json!(["DescribeConfigsRequest", "AlterConfigsResponse"]), "does not use AlterConfigsResponse"),
        ("/expect", json!({ "outcome": "open" }), "expect: "),
        ("/expect", json!({ "outcome": [] }), "list at least one outcome"),
        ("/expect", json!({ "sent": { "Resources": { "is": 1 } } }), "unknown matcher"),
        ("/expect", json!({ "sent": { "Results": 1 } }), "has no field Results"),
        ("/broker/replies/0/versions", json!("5+"), "broker.replies[0].versions: DescribeConfigs has versions 0-4"),
        ("/expect", json!({ "shown": ["Valu"] }), "have no field \"Valu\""),
        ("/expect", json!({ "sent_none": ["Describe"] }), "no definition of \"Describe\""),
    ] {
        let errors = lint(changed(pointer, value.clone()));
        assert!(errors.iter().any(|error| error.contains(what)), "{pointer} {value}: {errors:?}");
    }
    let mut case = changed("/broker/caps", json!({ "DescribeConfigs": "2-4" }));
    case["versions"] = "1-2".into();
    assert!(lint(case)[0].contains("must have exactly one version"));
}

/// A minimal client: it calls ApiVersions, sends the hand-written `request` and replies with `shows`.
struct Fake<'a> {
    request: &'a str,
    shows: Answer,
}

const APIVERSIONS: &str = "0000000a 0012 0000 00000001 0000";
/// DescribeConfigs v1 of topic "t", all keys, no synonyms.
const DESCRIBE: &str = "00000017 0020 0001 00000002 0000 00000001 02 0001 74 ffffffff 00";

fn shows(configs: Json) -> Answer {
    let result = json!({ "ErrorCode": 0, "ResourceType": 2, "ResourceName": "t", "Configs": configs });
    Answer::Line(json!({ "id": 1, "value": { "Results": [result] } }))
}

fn config() -> Json {
    json!({ "Name": "k", "Value": "v", "ReadOnly": true, "ConfigSource": 1, "IsSensitive": false })
}

fn config_with(field: &str, value: Json) -> Json {
    let mut config = config();
    config[field] = value;
    config
}

fn right() -> Answer {
    shows(json!([config()]))
}

fn exchange(bootstrap: &str, request: &str) {
    let mut socket = TcpStream::connect(bootstrap).unwrap();
    socket.set_read_timeout(Some(Duration::from_secs(120))).unwrap();
    socket.write_all(&parse_hex(request).unwrap()).unwrap();
    socket.shutdown(std::net::Shutdown::Write).unwrap();
    // Wait for one response, or for the connection to close.
    let mut size = [0; 4];
    if socket.read_exact(&mut size).is_ok() {
        let _ = socket.read_exact(&mut vec![0; u32::from_be_bytes(size) as usize]);
    }
}

fn judged(case: Json, fake: Fake<'_>) -> Outcome {
    judged_at(case, fake, json!({ "keys": true }), Level::Must)
}

fn judged_at(case: Json, fake: Fake<'_>, options: Json, fails: Level) -> Outcome {
    let text = json!({ "api": "DescribeConfigs", "cases": [case] }).to_string();
    let protocol = definitions::bundled();
    let case = load(&[("some.json", &text)], protocol).unwrap().remove(0);
    let operations = BTreeMap::from([("describe_configs".to_owned(), serde_json::from_value(options).unwrap())]);
    let version = case.head.versions.lowest().unwrap();
    // An error is not a refusal, so the probe concludes that the client supports every version.
    let client = Client::meet(protocol, "fake@1", &operations, &mut |_, _| line(json!({ "error": "no" }))).unwrap();
    run(protocol, &case, version, &client, fails, &mut |message, _| {
        let bootstrap = message["bootstrap"].as_str().unwrap();
        exchange(bootstrap, APIVERSIONS);
        if !fake.request.is_empty() {
            exchange(bootstrap, fake.request);
        }
        fake.shows.clone()
    })
}

#[track_caller]
fn check(case: Json, request: &str, shows: Answer, class: Option<Class>) -> Outcome {
    let outcome = judged(case, Fake { request, shows });
    assert_eq!(outcome.class, class, "{outcome:?}");
    assert_eq!(outcome.verdict, if class.is_some() { Verdict::Fail } else { Verdict::Pass }, "{outcome:?}");
    outcome
}

fn line(json: Json) -> Answer {
    Answer::Line(json)
}

#[test]
fn a_client_that_shows_what_came_passes() {
    check(good(), DESCRIBE, right(), None);
    // A client may return placeholders for fields that this version lacks, and values derived from other fields.
    for (field, value) in [("IsDefault", json!(false)), ("ConfigType", json!(0)), ("Documentation", Json::Null)] {
        check(good(), DESCRIBE, shows(json!([config_with(field, value)])), None);
    }
    // It may also omit fields that it does not declare in `shows`.
    let shown = || Fake { request: DESCRIBE, shows: shows(json!([{ "Name": "k", "Value": "v" }])) };
    let outcome = judged_at(good(), shown(), json!({ "shows": ["Value"] }), Level::Must);
    assert_eq!(outcome.verdict, Verdict::Pass, "{outcome:?}");
    let outcome = judged_at(good(), shown(), json!({ "shows": ["Value", "ReadOnly"] }), Level::Must);
    assert_eq!((outcome.verdict, outcome.class), (Verdict::Fail, Some(Class::Lossy)), "{outcome:?}");
    let about = changed("/expect", json!({ "shown": ["ReadOnly"] }));
    let outcome = judged_at(about, shown(), json!({ "shows": ["Value"] }), Level::Must);
    assert_eq!(outcome.verdict, Verdict::Unsupported);
}

/// An ApiVersions v3 request with this software name and version. Each must be shorter than 127 bytes.
fn api_versions_3(name: &str, version: &str) -> String {
    let text = |text: &str| format!("{:02x}{}", text.len() + 1, codec::hex(text.as_bytes()));
    let rest = format!("0012 0003 00000001 0000 00 {} {} 00", text(name), text(version));
    let size = parse_hex(&rest).unwrap().len();
    format!("{size:08x} {rest}")
}

#[test]
fn a_software_name_that_no_broker_lets_in_is_a_fault() {
    let with = |name, software| {
        let mut case = good();
        case["broker"]["caps"] = json!({ "ApiVersions": "0-4" });
        let text = json!({ "api": "DescribeConfigs", "cases": [case] }).to_string();
        let protocol = definitions::bundled();
        let case = load(&[("some.json", &text)], protocol).unwrap().remove(0);
        let operations = BTreeMap::from([("describe_configs".to_owned(), OperationSupport::default())]);
        let client = Client::meet(protocol, "fake@1", &operations, &mut |_, _| line(json!({ "error": "no" }))).unwrap();
        let version = case.head.versions.lowest().unwrap();
        run(protocol, &case, version, &client, Level::Must, &mut |message, _| {
            let bootstrap = message["bootstrap"].as_str().unwrap();
            exchange(bootstrap, &api_versions_3(name, software));
            exchange(bootstrap, DESCRIBE);
            right()
        })
    };
    for (name, version) in [("a", "1"), ("apache-kafka-java", "4.4.0-SNAPSHOT"), ("x.y-z", "v1.0")] {
        assert_eq!(with(name, version).verdict, Verdict::Pass, "{name} {version}");
    }
    for (name, version) in
        [("", "1"), ("a", ""), ("my client", "1"), ("a!", "1"), ("a-", "1"), (".a", "1"), ("a", "v_1")]
    {
        let outcome = with(name, version);
        assert_eq!((outcome.verdict, outcome.class), (Verdict::Fail, Some(Class::WrongBytes)), "{outcome:?}");
    }
}

#[test]
fn fields_that_did_not_come_are_invented() {
    for (field, value) in [
        ("IsDefault", json!(true)),
        ("ConfigType", json!(9)),
        ("Documentation", json!("made up")),
        ("NoSuchField", json!({})),
    ] {
        check(good(), DESCRIBE, shows(json!([config_with(field, value)])), Some(Class::InventedValue));
    }
    let mut case = good();
    case["versions"] = "0".into();
    let describe = "00000016 0020 0000 00000002 0000 00000001 02 0001 74 ffffffff";
    let of_v0 = |source: i64| {
        let mut config = config_with("IsDefault", json!(false));
        config["ConfigSource"] = source.into();
        shows(json!([config]))
    };
    check(case.clone(), describe, of_v0(0), None);
    check(case.clone(), describe, of_v0(1), None);
    check(case, describe, of_v0(5), Some(Class::InventedValue));
}

#[test]
fn a_result_says_whose_it_is_and_comes_once() {
    let with = |change: &dyn Fn(&mut Vec<Json>)| {
        let Answer::Line(mut line) = right() else { unreachable!() };
        change(line["value"]["Results"].as_array_mut().unwrap());
        Answer::Line(line)
    };
    let nameless = with(&|results| drop(results[0].as_object_mut().unwrap().remove("ResourceName")));
    check(good(), DESCRIBE, nameless, Some(Class::Lossy));
    check(good(), DESCRIBE, with(&|results| results[0]["ResourceName"] = "u".into()), Some(Class::WrongValue));
    check(good(), DESCRIBE, with(&|results| results.push(results[0].clone())), Some(Class::InventedValue));
}

#[test]
fn nothing_is_shown_of_what_was_not_asked_for() {
    let error = |more: Json| {
        let mut result = json!({ "ResourceType": 2, "ResourceName": "t", "error": "timed out" });
        result.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        line(json!({ "value": { "Results": [result] } }))
    };
    let values = || error(json!({ "Configs": [{ "Name": "k", "Value": "w" }] }));
    check(good(), "", error(json!({})), Some(Class::TooStrict));
    check(good(), "", values(), Some(Class::InventedValue));
    check(good(), DESCRIBE, values(), Some(Class::InventedValue));
    for due in ["failed", "refused"] {
        let case = changed("/expect", json!({ "outcome": due, "sent_none": [] }));
        check(case, "", values(), Some(Class::InventedValue));
    }
    check(changed("/expect", json!({ "outcome": "refused" })), "", error(json!({})), None);
    let mut cut = changed("/broker/replies/0/cut", json!(20));
    cut["expect"] = json!({ "outcome": "failed" });
    check(cut.clone(), DESCRIBE, error(json!({})), None);
    check(cut.clone(), DESCRIBE, values(), Some(Class::InventedValue));
    check(cut, "", error(json!({})), Some(Class::TooStrict));
}

#[test]
fn the_level_decides_what_fails() {
    let case = changed("/level", json!("should"));
    let lossy = || Fake { request: DESCRIBE, shows: shows(json!([])) };
    let verdict = |level: Level| judged_at(case.clone(), lossy(), json!({}), level).verdict;
    assert_eq!(
        [Level::Must, Level::Should, Level::Observed].map(verdict),
        [Verdict::Differs, Verdict::Fail, Verdict::Fail]
    );
    let invented = Fake { request: "", shows: right() };
    let outcome = judged_at(case.clone(), invented, json!({}), Level::Must);
    assert_eq!((outcome.level, outcome.verdict), (Level::Must, Verdict::Fail), "an invented value always fails");
}

#[test]
fn another_value_is_wrong_and_located() {
    let outcome = check(good(), DESCRIBE, shows(json!([config_with("Value", json!("w"))])), Some(Class::WrongValue));
    assert_eq!((outcome.want, outcome.got), (Some(json!("v")), Some(json!("w"))));
    let at = outcome.at.unwrap();
    assert_eq!(at.path, "Results[0].Configs[Name=k].Value");
    let sent = parse_hex(&outcome.sent.unwrap()).unwrap();
    let (offset, length) = (at.offset.unwrap() as usize, at.length.unwrap() as usize);
    assert_eq!(codec::hex(&sent[offset..offset + length]), "000176");
    assert_eq!(sent[4..8], [0; 4], "the correlation id is the client's");
}

#[test]
fn entries_that_are_lost_or_made_up_are_found() {
    check(good(), DESCRIBE, shows(json!([])), Some(Class::Lossy));
    let more = json!([config(), config_with("Name", json!("l"))]);
    check(good(), DESCRIBE, shows(more), Some(Class::InventedValue));
    check(good(), "", right(), Some(Class::InventedValue));
    check(good(), DESCRIBE, line(json!({ "value": { "Results": [] } })), Some(Class::Lossy));
}

#[test]
fn errors_are_shown_as_errors() {
    let failing = || {
        let mut case = changed("/broker/replies/0/value/Results/0/ErrorCode", json!(3));
        case["broker"]["replies"][0]["value"]["Results"][0]["Configs"] = json!([]);
        case
    };
    let result = |name: &str, value: Json| {
        line(json!({ "value": { "Results": [{ "ResourceType": 2, "ResourceName": "t", name: value }] } }))
    };
    let code = |code: i16| result("ErrorCode", code.into());
    check(failing(), DESCRIBE, code(3), None);
    check(failing(), DESCRIBE, code(0), Some(Class::ErrorHidden));
    check(failing(), DESCRIBE, code(40), Some(Class::WrongValue));
    check(good(), DESCRIBE, code(3), Some(Class::WrongValue));
    check(failing(), DESCRIBE, line(json!({ "error": "no such topic", "code": 3 })), None);
    check(failing(), DESCRIBE, line(json!({ "error": "no such topic", "code": 4 })), Some(Class::WrongValue));
    check(failing(), DESCRIBE, result("error", "no such topic".into()), None);
    check(good(), DESCRIBE, result("error", "no".into()), Some(Class::TooStrict));
}

#[test]
fn giving_up_is_too_strict() {
    check(good(), DESCRIBE, line(json!({ "error": "timed out" })), Some(Class::TooStrict));
    check(good(), "", line(json!({ "refused": "no" })), Some(Class::TooStrict));
    let refusing = changed("/expect", json!({ "outcome": "refused" }));
    check(refusing.clone(), "", line(json!({ "refused": "no" })), None);
    check(refusing, DESCRIBE, line(json!({ "refused": "no" })), Some(Class::WrongBytes));
}

#[test]
fn bytes_that_were_not_due_are_wrong() {
    let outcome = check(good(), &DESCRIBE.replace("0020 0001", "0020 0002"), right(), Some(Class::WrongBytes));
    assert_eq!(outcome.detail.as_deref(), Some("the client sends DescribeConfigs v2, but the broker advertised 1"));
    let evidence = outcome.got.unwrap();
    assert_eq!(evidence["request"], "000000170020000200000000000000000001020001 74ffffffff00".replace(' ', ""));
    for request in [
        &DESCRIBE.replace("ffffffff 00", "ffffffff 02"), // an anomaly
        &DESCRIBE.replace("00000001 02", "00000009 02"), // a count that is too large
        &DESCRIBE.replace("0001 74", "0001 75"),         // another topic
        "0000000a 0021 0000 00000002 0000",              // AlterConfigs v0 without a body
        "0000000a 0999 0000 00000002 0000",              // an unknown API
        "00000002 0020",                                 // no header
        "ffffffff",                                      // no frame
        "00000017 0020",                                 // half a frame
    ] {
        check(good(), request, right(), Some(Class::WrongBytes));
    }
}

#[test]
fn a_wrong_value_in_a_request_is_shown_in_that_request() {
    let with_sent = || changed("/expect", json!({ "sent": { "IncludeSynonyms": true } }));
    for (case, topic) in [(good(), "75"), (with_sent(), "74")] {
        let request = DESCRIBE.replace("0001 74", &format!("0001 {topic}"));
        let outcome = check(case, &request, right(), Some(Class::WrongBytes));
        let wanted = parse_hex(&format!("00000017 0020 0001 00000000 0000 00000001 02 0001 {topic} ffffffff 00"));
        assert_eq!(Vec::from_iter(outcome.frames.iter().map(|frame| &frame.bytes)), [&wanted.unwrap()]);
    }
}

#[test]
fn synonyms_and_documentation_may_be_asked_for_unasked() {
    check(good(), &DESCRIBE.replace("ffffffff 00", "ffffffff 01"), right(), None);
    let mut case = good();
    case["versions"] = "3".into();
    let describe = "00000018 0020 0003 00000002 0000 00000001 02 0001 74 ffffffff 00 01";
    check(case, describe, shows(json!([config_with("ConfigType", json!(0))])), None);
}

#[test]
fn a_failure_must_be_told() {
    let cut = || {
        let mut case = changed("/broker/replies/0/cut", json!(20));
        case["expect"] = json!({ "outcome": "failed" });
        case
    };
    check(cut(), DESCRIBE, line(json!({ "error": "closed" })), None);
    check(cut(), DESCRIBE, right(), Some(Class::InventedValue));
    check(cut(), "", line(json!({ "error": "closed" })), Some(Class::TooStrict));
    let mut either = cut();
    either["expect"] = json!({ "outcome": ["answer", "failed"] });
    let nothing = check(either, DESCRIBE, line(json!({ "value": { "Results": [] } })), Some(Class::InventedValue));
    assert_eq!(nothing.detail.as_deref(), Some("the client reports success without a complete response"));
    let mut without_tags = changed("/broker/replies/0/truncate", json!(1));
    without_tags["versions"] = "4".into();
    without_tags["expect"] = json!({ "outcome": "failed" });
    let describe = "00000014 0020 0004 00000002 0000 00 02 02 0274 00 00 00 00 00";
    let taken = judged(without_tags, Fake { request: describe, shows: right() });
    assert_eq!(taken.class, Some(Class::TooLenient));
    assert_eq!(taken.detail.as_deref(), Some("the client accepts a response that lacks its tag section"));
    let mut other = changed("/broker/replies/0/wrong_correlation", json!(true));
    other["expect"] = json!({ "outcome": "failed" });
    check(other, DESCRIBE, right(), Some(Class::WrongValue));
}

#[test]
fn crash_hang_memory_and_panic_are_told_apart() {
    check(good(), DESCRIBE, Answer::Crashed("signal: 11".into()), Some(Class::Crash));
    check(good(), DESCRIBE, Answer::Hung(Duration::from_secs(20)), Some(Class::Hang));
    check(good(), DESCRIBE, Answer::Memory(1 << 31), Some(Class::Memory));
    check(good(), DESCRIBE, line(json!({ "panic": "index out of bounds" })), Some(Class::Panic));
    let observed = changed("/level", json!("observed"));
    let crash = check(observed.clone(), DESCRIBE, Answer::Crashed("signal: 11".into()), Some(Class::Crash));
    assert_eq!(crash.level, Level::Must, "no input may crash a client");
    let differs = judged(observed, Fake { request: DESCRIBE, shows: shows(json!([])) });
    assert_eq!(differs.verdict, Verdict::Differs);
}

#[test]
fn what_a_client_does_not_have_is_unsupported() {
    for drive in [
        json!({ "op": "alter_configs", "resources": [{ "ResourceType": 2, "ResourceName": "t" }] }),
        json!({ "resources": [{ "ResourceType": 2, "ResourceName": "t" }], "synonyms": true }),
    ] {
        let mut case = changed("/drive", drive);
        case["broker"] = json!({});
        case["expect"] = json!({ "outcome": "failed" });
        let outcome = judged(case, Fake { request: "", shows: right() });
        assert_eq!(outcome.verdict, Verdict::Unsupported, "{outcome:?}");
    }
    let unsupported = Fake { request: "", shows: line(json!({ "unsupported": "no such thing" })) };
    assert_eq!(judged(good(), unsupported).verdict, Verdict::Unsupported);
    let gap = Fake { request: "", shows: line(json!({ "gap": "no way to it" })) };
    assert_eq!(judged(good(), gap).verdict, Verdict::AdapterGap);
    let gone = Fake { request: "", shows: Answer::Gone("lost".into()) };
    assert_eq!(judged(good(), gone).verdict, Verdict::NotRun);
    let broken = [Answer::Garbage("no JSON".into()), line(json!({ "id": 1 }))];
    for shows in broken {
        assert_eq!(judged(good(), Fake { request: "", shows }).verdict, Verdict::HarnessError);
    }
}

#[test]
fn an_adapter_that_breaks_the_protocol_is_no_fault_of_the_client_nor_a_case_not_run() {
    let value = || json!({ "Results": [] });
    for broken in [
        Answer::Garbage("a line that is not JSON".into()),
        line(json!({ "id": 1 })),
        line(json!({ "id": 1, "error": null })),
        line(json!({ "id": 1, "value": value(), "error": "no" })),
        line(json!({ "id": 1, "value": value(), "unsupported": "no" })),
        line(json!({ "id": 1, "value": [] })),
        line(json!({ "id": 1, "bytes": "00" })),
        line(json!({ "id": 1, "error": 29 })),
        line(json!({ "id": 1, "error": "no", "code": "29" })),
    ] {
        let outcome = judged(good(), Fake { request: "", shows: broken.clone() });
        assert_eq!((outcome.verdict, outcome.class), (Verdict::HarnessError, None), "{broken:?}");
        let detail = outcome.detail.unwrap_or_default();
        assert!(detail.starts_with("the adapter broke the protocol: "), "{detail}");
    }
}

#[test]
fn a_version_that_was_refused_when_met_is_unsupported() {
    let text = json!({ "api": "DescribeConfigs", "cases": [good()] }).to_string();
    let protocol = definitions::bundled();
    let case = load(&[("some.json", &text)], protocol).unwrap().remove(0);
    let operations = BTreeMap::from([("describe_configs".to_owned(), OperationSupport::default())]);
    let refuse = &mut |_: Json, _: Duration| line(json!({ "refused": "no common version" }));
    let client = Client::meet(protocol, "fake@1", &operations, refuse).unwrap();
    let outcome =
        run(protocol, &case, ApiVersion(1), &client, Level::Must, &mut |_, _| unreachable!("it is not asked"));
    assert_eq!(outcome.verdict, Verdict::Unsupported);
    assert_eq!(outcome.detail.as_deref(), Some("the client does not support version 1 of DescribeConfigs"));
}

#[test]
fn details_hold_nothing_that_changes_from_run_to_run() {
    let outcome =
        judged(good(), Fake { request: DESCRIBE, shows: line(json!({ "error": "failed: 127.0.0.1:80: after 12ms" })) });
    assert_eq!(outcome.got.unwrap()["error"], "failed: 127.0.0.1:80: after Nms");
}

#[test]
fn ids_hold_role_api_version_and_slug() {
    let cases = bundled();
    let case =
        cases.iter().find(|case| case.head.slug == "resource-error" && case.head.api == "DescribeConfigs").unwrap();
    assert_eq!(case.head.id(ApiVersion(1)), "client/describe-configs/v1/resource-error");
}

#[test]
fn no_source_sets_a_time_limit_for_clients() {
    for case in bundled().iter().filter(|case| ["closed", "cut-off", "no-answer"].contains(&case.head.slug.as_str())) {
        assert_eq!(case.head.level, Level::Should, "{}", case.head.file);
    }
}

/// A client that never sends a request proves nothing about the protocol, however it words its reply.
#[test]
fn a_client_that_never_sends_passes_nothing() {
    let protocol = definitions::bundled();
    let operations = operations().map(|(operation, _)| (operation.to_owned(), OperationSupport::default())).collect();
    for answer in [json!({ "error": "no" }), json!({ "refused": "no" })] {
        let drive = &mut |_: Json, _: Duration| line(answer.clone());
        let client = Client::meet(protocol, "mute@1", &operations, drive).unwrap();
        for case in bundled() {
            for version in case.head.versions.iter() {
                let outcome = run(protocol, &case, version, &client, Level::Must, drive);
                assert_ne!(outcome.verdict, Verdict::Pass, "{answer}: {outcome:?}");
            }
        }
    }
}

/// After the client hangs at three versions, probing stops and the remaining versions are not judged.
#[test]
fn a_client_that_hangs_is_met_in_part_only() {
    let protocol = definitions::bundled();
    let operations =
        config_operations().map(|(operation, _)| (operation.to_owned(), OperationSupport::default())).collect();
    let mut offered = 0;
    let mut hang = |_: Json, limit: Duration| {
        offered += 1;
        Answer::Hung(limit)
    };
    let client = Client::meet(protocol, "deaf@1", &operations, &mut hang).unwrap();
    let cases = bundled();
    let mut judge = |api: &str, version: i16| {
        let case = cases.iter().find(|case| case.head.api == api && case.head.slug == "topic").unwrap();
        let outcome = run(protocol, case, ApiVersion(version), &client, Level::Must, &mut hang);
        (outcome.verdict, outcome.class, outcome.detail.unwrap())
    };
    assert_eq!((judge("DescribeConfigs", 0).0, judge("DescribeConfigs", 2).1), (Verdict::Fail, Some(Class::Hang)));
    for (api, version) in [("DescribeConfigs", 3), ("AlterConfigs", 0)] {
        let (verdict, _, detail) = judge(api, version);
        let why = format!("the client was not offered version {version} of {api}: it hung 3 times in a row");
        assert_eq!((verdict, detail), (Verdict::NotRun, why));
    }
    assert_eq!(offered, 3 + 2);
    // If it never hangs three times in a row, all versions are offered.
    let mut offered = 0;
    let mut once = |_: Json, limit: Duration| {
        offered += 1;
        if offered % 3 == 0 { line(json!({ "error": "no" })) } else { Answer::Hung(limit) }
    };
    Client::meet(protocol, "slow@1", &operations, &mut once).unwrap();
    assert_eq!(offered, 5 + 3 + 2);
}

#[test]
fn a_version_at_which_nothing_is_asked_is_none_that_the_client_has() {
    let protocol = definitions::bundled();
    let operations = BTreeMap::from([("describe_configs".to_owned(), OperationSupport::default())]);
    let has = |asks_at: Option<i16>| {
        let mut offered = -1;
        let mut drive = |message: Json, _| {
            offered += 1;
            if Some(offered) == asks_at {
                exchange(message["bootstrap"].as_str().unwrap(), DESCRIBE);
            }
            right()
        };
        let client = Client::meet(protocol, "some@1", &operations, &mut drive).unwrap();
        let is_had = |version: &i16| client.has_version("describe_configs", "DescribeConfigs", ApiVersion(*version));
        (0..5).filter(is_had).collect::<Vec<i16>>()
    };
    assert_eq!(has(Some(1)), [1]);
    // A client that never sends the request keeps all versions, so that the cases catch its invented results.
    assert_eq!(has(None), [0, 1, 2, 3, 4]);
}

#[test]
fn every_operation_is_documented() {
    let (protocol, cases) = (
        include_str!("../../../../docs/adapter-protocol.schema.json"),
        include_str!("../../../../vectors/client.schema.json"),
    );
    let page = include_str!("../../../../docs/client-operations.md");
    for (operation, _) in operations() {
        let quoted = format!("\"{operation}\"");
        assert!(protocol.contains(&quoted) && cases.contains(&quoted), "{operation} is in both schemas");
        assert!(page.contains(&format!("`{operation}`")), "{operation} is in the manual");
    }
}

#[test]
fn a_consumer_that_runs_out_of_time_has_dropped_no_record_unless_it_fetches_past_it_twice() {
    let case = json!({
        "id": "some-case", "versions": "4", "level": "must", "cite": ["FetchRequest.IsolationLevel"],
        "requires": "A client does what it should do.",
        "drive": { "resources": [{ "Topic": "t", "Partition": 0, "Offset": 0 }], "count": 1 },
        "broker": { "records": { "0": [{ "Records": [{ "Value": "a" }] }] } },
        "expect": { "records": { "0": [{ "Offset": 0, "Value": "a" }] } },
    });
    let (text, protocol) = (json!({ "api": "Fetch", "cases": [case] }).to_string(), definitions::bundled());
    let (case, version) = (load(&[("some.json", &text)], protocol).unwrap().remove(0), ApiVersion(4));
    let operations = BTreeMap::from([("consume".to_owned(), OperationSupport::default())]);
    let client = Client::meet(protocol, "fake@1", &operations, &mut |_, _| unreachable!()).unwrap();
    let attempt = |offset: Option<i64>, seconds, records: &[Json]| {
        let mut record = super::run(protocol, &case, version, &client, &mut |message, _| {
            if let Some(offset) = offset {
                // Fetch version 4 for partition 0 of `t`, without a wait.
                let start = "00000036 0001 0004 00000007 ffff ffffffff 00000000 00000000 00010000 00";
                let fetch = format!("{start} 00000001 000174 00000001 00000000 {offset:016x} 00010000");
                exchange(message["bootstrap"].as_str().unwrap(), &fetch);
            }
            line(json!({ "value": { "Responses": [{ "Topic": "t", "Partition": 0, "Records": records }] } }))
        });
        let Record::Driven(driven) = &mut record else { panic!("{record:?}") };
        driven[0].elapsed = Duration::from_secs(seconds);
        let judgement = judge(protocol, &case, version, &record);
        outcome_of(case.head.subject(protocol, version, Op::Drive), "fake@1", judgement, Level::Must, Duration::ZERO)
    };
    let class = |offset, seconds| attempt(offset, seconds, &[]).class.unwrap();
    assert_eq!([class(None, 5), class(Some(0), 5)], [Class::NoAnswer; 2]);
    assert_eq!([class(Some(1), 5), class(Some(0), 4)], [Class::Lossy; 2]);

    let verdict = |attempts: [&Outcome; 2]| {
        let mut attempts = attempts.into_iter();
        let last = attempts.clone().next_back().unwrap();
        with_retries(&mut || (attempts.next().unwrap_or(last).clone(), false)).verdict
    };
    let (late, right) = (attempt(Some(1), 5, &[]), attempt(Some(0), 1, &[json!({ "Offset": 0, "Value": "a" })]));
    assert_eq!(right.verdict, Verdict::Pass);
    assert_eq!([verdict([&late, &right]), verdict([&late, &late])], [Verdict::Flaky, Verdict::Fail]);
    // No delay explains a call that ends early, or a later record in place of this one.
    let (early, gap) = (attempt(Some(1), 4, &[]), attempt(Some(1), 5, &[json!({ "Offset": 1, "Value": "b" })]));
    assert_eq!([verdict([&early, &right]), verdict([&gap, &right])], [Verdict::Fail; 2]);
}
