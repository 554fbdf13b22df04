//! The published JSON Schemas must match what the suite accepts.

use crate::binary;
use crate::commands::{run, stderr};
use crate::judge::{ROOT, lints};
use serde_json::{Value as Json, json};

#[test]
fn files_obey_their_published_schemas() {
    let read = |path: &str| -> Json {
        let text = std::fs::read_to_string(path).unwrap_or_else(|error| panic!("{path}: {error}"));
        serde_json::from_str(&text).unwrap()
    };
    let in_folder = |folder: &str| -> Vec<String> {
        let entries = std::fs::read_dir(format!("{ROOT}/vectors/{folder}")).unwrap();
        entries.map(|entry| entry.unwrap().path().display().to_string()).collect()
    };
    let one = |file: &str| vec![format!("{ROOT}/vectors/{file}")];
    let wrong_case = json!({ "cases": [{ "id": 1 }] });
    let wrong_rule = |result: &str, outcomes: Json| {
        let (sentence, level, authority) = ("As above.", "must", "KIP-482");
        json!([{ "id": "a", "sentence": sentence, "result": result, "outcomes": outcomes, "level": level, "authority": authority }])
    };
    let wrong_source =
        json!({ "sources": [{ "name": "a", "versions": [], "family": "a", "definitions": "own", "what": "A." }] });
    for (name, files, wrong) in [
        ("codec", in_folder("codec"), vec![wrong_case.clone()]),
        ("broker", in_folder("broker"), vec![wrong_case.clone()]),
        ("client", in_folder("client"), vec![wrong_case]),
        (
            "rules",
            one("rules.json"),
            vec![wrong_rule("valid", json!(["refuse"])), wrong_rule("invalid", json!(["value"]))],
        ),
        ("sources", one("sources.json"), vec![wrong_source]),
    ] {
        let schema = read(&format!("{ROOT}/vectors/{name}.schema.json"));
        let validator = jsonschema::validator_for(&schema).unwrap();
        assert!(!files.is_empty());
        for path in files {
            let json = read(&path);
            let errors = validator.iter_errors(&json);
            let wrong: Vec<String> = errors.map(|error| format!("{} at {}", error, error.instance_path())).collect();
            assert!(wrong.is_empty(), "{path}: {wrong:?}");
        }
        assert!(wrong.iter().all(|wrong| !validator.is_valid(wrong)), "{name}.schema.json must reject bad input");
    }
}

/// The schema and the loader must agree on which keys the manual makes optional in a codec case.
#[test]
fn schema_and_lint_take_the_same_codec_cases() {
    let schema: Json = serde_json::from_str(base::case::bundled::text("codec.schema.json")).unwrap();
    let validator = jsonschema::validator_for(&schema).unwrap();
    let valid = json!({
        "id": "no-resources", "rule": "well-formed", "versions": "4", "cite": ["DescribeConfigsRequest.Resources"],
        "requires": "No resources is an empty array.", "bytes": { "4": "01 00 00 00" },
        "value": { "Resources": [], "IncludeSynonyms": false, "IncludeDocumentation": false },
        "source": ["kafka-clients@4.4.0", "kmsg@1.15.1"],
    });
    let invalid = json!({
        "id": "cut", "rule": "truncated", "versions": "4", "cite": ["DescribeConfigsRequest.Resources"],
        "requires": "A truncated array is rejected.", "bytes": { "4": "02" }, "source": ["kmsg@1.15.1"],
    });
    let with = |case: &Json, key: &str, value: Json| {
        let mut case = case.clone();
        case[key] = value;
        case
    };
    let recipe = |repeat: u64, bytes: &str| json!({ "4": ["01000000", { "repeat": repeat, "bytes": bytes }] });
    for (case, taken) in [
        (valid.clone(), true),
        (with(&valid, "part", "body".into()), true),
        (with(&valid, "part", "all".into()), false),
        (with(&valid, "requires", "No full stop".into()), false),
        (with(&valid, "source", json!(["kmsg@1.15.1"])), false),
        (with(&with(&valid, "source", json!(["kmsg@1.15.1"])), "reasoning", "Nobody else.".into()), false),
        (with(&valid, "source", json!(["kmsg@1.15.1", "kafka-clients@4.4.0", "kmsg@1.15.1"])), false),
        (invalid.clone(), true),
        (with(&invalid, "source", json!([])), false),
        (with(&invalid, "bytes", recipe(0, "00")), false),
    ] {
        let file = json!({ "message": "DescribeConfigsRequest", "cases": [case] });
        let lints = lints(case.clone());
        assert_eq!((validator.is_valid(&file), lints.is_empty()), (taken, taken), "{case}: {lints:?}");
    }
    // Only the lint can catch these.
    let empty = lints(with(&invalid, "bytes", recipe(1_000_000_000_000, "")));
    assert!(empty.iter().any(|lint| lint.contains("must repeat a non-empty unit")), "{empty:?}");
}

#[test]
fn traced_lines_are_as_the_schema_of_the_protocol_says() {
    let schema = serde_json::from_str(include_str!("../../../docs/adapter-protocol.schema.json")).unwrap();
    let validator = jsonschema::validator_for(&schema).unwrap();
    let out = tempfile::tempdir().unwrap();
    let folder = out.path().to_str().unwrap();
    let case = "codec/api-versions-request/v3/*";
    let certify = ["certify", "codec", "--trace", "--out", folder, "--case", case, "--"];
    let output = run(&[&certify[..], &[&binary(), "fake", "codec", "--fault", "none"]].concat());
    let lines = |arrow| stderr(&output).lines().filter_map(move |line| line.strip_prefix(arrow)).map(str::to_owned);
    // The protocol's documentation has one example of each operation.
    let page = [include_str!("../../../docs/adapter-protocol.md"), include_str!("../../../docs/client-operations.md")]
        .concat();
    let documented = page.lines().filter_map(|line| line.strip_prefix("-> ").or(line.strip_prefix("<- ")));
    let documented = documented.filter(|line| !line.contains("...")).map(str::to_owned);
    let (asked, answered): (Vec<_>, Vec<_>) = (lines("-> ").collect(), lines("<- ").collect());
    let due = asked.iter().filter(|line| !line.contains(r#""op":"stop""#)).count();
    assert!(due > 50 && answered.len() == due, "{due} and {}", answered.len());
    for line in asked.into_iter().chain(answered).chain(documented) {
        let json: Json = serde_json::from_str(&line).unwrap_or_else(|error| panic!("{error}: {line}"));
        assert!(validator.is_valid(&json), "{:?}: {line}", validator.iter_errors(&json).next());
    }
    for wrong in [
        json!({ "id": 1 }),
        json!({ "id": "1", "bytes": "00" }),
        json!({ "id": 1, "bytes": "00", "error": "no" }),
        json!({ "id": 1, "bytes": "0" }),
        json!({ "protocol": 1, "peer": "p" }),
        json!({ "protocol": 1, "peer": "p", "version": "1", "supports": { "A": { "decode": "0..1" } } }),
        json!({ "op": "restart" }),
    ] {
        assert!(!validator.is_valid(&wrong), "{wrong}");
    }
}
