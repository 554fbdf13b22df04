//! Tests of how record batches are judged.

use crate::binary;
use base::peer::Handshake;
use base::rows::{Class, Level, Op, Verdict};
use codec::{hex, parse_hex};
use kafka_conform::catalogue::Catalogue;
use kafka_conform::codecs::families;
use kafka_conform::codecs::judge::{self, Observation};
use kafka_conform::codecs::{Expected, Vector};
use serde_json::{Value as Json, json};
use std::process::Command;
use std::time::Duration;

fn case(id: &str) -> &'static Vector {
    Catalogue::shared().vector(&format!("codec/record-batch/{id}")).unwrap_or_else(|| panic!("no case {id}"))
}

fn judged(id: &str, op: Op, seen: Observation) -> (Verdict, Option<Class>) {
    let outcome = judge::judge(case(id), op, &seen, "peer@1", Level::Must, Duration::ZERO);
    (outcome.verdict, outcome.class)
}

fn read(id: &str, batches: Json) -> (Verdict, Option<Class>) {
    judged(id, Op::Decode, Observation::Value(json!({ "Batches": batches }), 0))
}

fn wrote(id: &str, bytes: Vec<u8>) -> (Verdict, Option<Class>) {
    judged(id, Op::Encode, Observation::Bytes(bytes))
}

fn bytes(id: &str) -> Vec<u8> {
    case(id).bytes.clone().unwrap()
}

/// The case's first batch, written with one field changed.
fn changed(id: &str, field: &str, value: Json) -> Vec<u8> {
    let mut batch = judge::request(case(id), Op::Encode)["value"]["Batches"][0].clone();
    batch[field] = value;
    records::write(&json!([batch])).unwrap()
}

const PASS: (Verdict, Option<Class>) = (Verdict::Pass, None);
const VARIANT: (Verdict, Option<Class>) = (Verdict::Variant, None);
const WRONG_BYTES: (Verdict, Option<Class>) = (Verdict::Fail, Some(Class::WrongBytes));

#[test]
fn there_are_hundreds_of_cases_and_two_families_confirm_the_valid_ones() {
    let vectors = &Catalogue::shared().vectors;
    let all: Vec<&Vector> = vectors.cases.iter().filter(|case| case.is_batches()).collect();
    assert!(all.len() >= 300, "{}", all.len());
    for case in all.iter().filter(|case| case.rule.result == Expected::Valid) {
        assert!(families(&vectors.sources, &case.source).len() >= 2, "{}: {:?}", case.id, case.source);
    }
}

#[test]
fn an_encoder_is_judged_by_what_its_bytes_hold() {
    // These are other bytes than those of kafka-clients, with the same records.
    for (id, other) in [("v2/gzip", "v2/gzip-stored"), ("v2/snappy", "v2/snappy-raw"), ("v2/zstd", "v2/zstd-checksum")]
    {
        assert_ne!(bytes(id), bytes(other));
        assert_eq!(wrote(id, bytes(other)), PASS, "{id}");
    }
    for other in ["v2/lz4-linked-blocks", "v2/lz4-old-header-checksum", "v2/gzip", "v2/one-record", "v2/no-batch"] {
        assert_eq!(wrote("v2/lz4", bytes(other)), WRONG_BYTES, "{other}");
    }
    let one = bytes("v2/one-record");
    assert_eq!(wrote("v2/one-record", [&one[..], &[0]].concat()), WRONG_BYTES);
    assert_eq!(wrote("v2/one-record", bytes("v2/crc-32")), WRONG_BYTES);
    assert_eq!(wrote("v2/empty-alone", Vec::new()), WRONG_BYTES);
    assert_eq!(wrote("v2/commit-marker", changed("v2/commit-marker", "Records", json!([]))), WRONG_BYTES);
}

#[test]
fn an_encoder_may_choose_only_what_no_reader_depends_on() {
    let with = |id: &str, field: &str, value: Json| wrote(id, changed(id, field, value));
    assert_eq!(with("v2/gzip", "Codec", json!("none")), VARIANT);
    for field in ["BaseTimestamp", "PartitionLeaderEpoch", "ProducerEpoch", "BaseSequence"] {
        assert_eq!(with("v2/one-record", field, json!(0)), VARIANT, "{field}");
    }
    for field in ["PartitionLeaderEpoch", "ProducerEpoch", "BaseSequence", "ProducerId", "MaxTimestamp"] {
        assert_eq!(with("v2/each-field", field, json!(0)), WRONG_BYTES, "{field}");
    }
    assert_eq!(with("v2/one-record", "Codec", json!("gzip")), WRONG_BYTES);
    assert_eq!(with("v2/one-record", "LastOffsetDelta", json!(1)), WRONG_BYTES);
}

#[test]
fn a_decoder_may_hide_markers_and_stop_at_another_format_but_lose_no_record() {
    let at = |offset: i64| json!({ "Records": [{ "Offset": offset, "Value": { "hex": "76" } }] });
    let lost = (Verdict::Fail, Some(Class::WrongValue));
    assert_eq!(read("v2/record-after-marker", json!([at(1)])), VARIANT);
    assert_eq!(read("v2/record-after-marker", json!([])), lost);
    assert_eq!(read("v2/old-message-before-a-batch", json!([at(0), at(1)])), PASS);
    assert_eq!(read("v2/old-message-before-a-batch", json!([at(0)])), VARIANT);
    assert_eq!(read("v2/old-message-before-a-batch", json!([at(1)])), lost);
    assert_eq!(read("v2/old-message-before-a-batch", json!([])), lost);
    assert_eq!(read("v2/each-magic", json!([at(0), at(1), at(2)])), VARIANT);
    assert_eq!(read("v2/each-magic", json!([at(0), at(1)])), lost);
    assert_eq!(read("v2/gap-between-batches", json!([at(3)])), lost);
    assert_eq!(read("v2/one-record", json!([{ "Records": {} }])), (Verdict::HarnessError, None));
}

#[test]
fn only_a_record_from_beyond_its_batch_is_invented() {
    let one = json!([{ "Records": [{ "Value": { "hex": "76" } }] }]);
    assert_eq!(read("v2/value-past-end-by-1", one.clone()), (Verdict::Fail, Some(Class::InventedValue)));
    assert_eq!(read("v2/value-past-end-by-1", json!([])), VARIANT);
    assert_eq!(read("v2/crc-wrong", one), (Verdict::Differs, Some(Class::TooLenient)));
}

#[test]
fn a_codec_gets_only_the_formats_that_it_declares() {
    let declares = |supports: Json, id: &str| {
        let handshake = json!({ "protocol": 1, "peer": "p", "version": "1", "supports": supports });
        judge::declared(case(id), Op::Decode, &serde_json::from_value::<Handshake>(handshake).unwrap())
    };
    assert!(!declares(json!({ "FetchResponse": { "decode": "0+" } }), "v2/one-record"));
    assert!(declares(json!({ "RecordBatch": { "decode": "2" } }), "v2/one-record"));
    assert!(!declares(json!({ "RecordBatch": { "decode": "2" } }), "v2/each-magic"));
    assert!(declares(json!({ "RecordBatch": { "decode": "0-2" } }), "v2/each-magic"));
}

fn run(args: &[&str]) -> (Option<i32>, String) {
    let output = Command::new(binary()).args(args).output().unwrap();
    (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

#[test]
fn the_commands_about_codecs_take_batches() {
    let sent = hex(&bytes("v2/gap-in-the-middle"));
    let (code, text) =
        run(&["compare", "--api", "record-batch", "--version", "2", "--peer", "reference", "--format", "json", &sent]);
    assert_eq!(code, Some(0), "{text}");
    let compared: Json = serde_json::from_str(&text).unwrap();
    assert_eq!(compared["readings"][0]["value"]["Batches"][0]["Records"][1]["Offset"], 13);

    let (_, text) = run(&["vectors", "export", "--case", "codec/record-batch/v2/gap-in-the-middle"]);
    let exported: Json = serde_json::from_str(&text).unwrap();
    assert_eq!(parse_hex(exported["bytes"].as_str().unwrap()).unwrap(), bytes("v2/gap-in-the-middle"));

    let (code, text) = run(&["explain", "codec/record-batch/v2/crc-zero"]);
    assert!(code == Some(0) && text.contains("its CRC is 00000000"), "{text}");

    let folder = tempfile::tempdir().unwrap();
    let out = folder.path().join("out");
    let case = "codec/record-batch/v2/one-record";
    let (code, text) = run(&["matrix", "--peer", "reference", "--case", case, "--out", out.to_str().unwrap()]);
    assert!(code == Some(0) && text.contains("(record batches judged)"), "{text}");

    let fuzz = |fault: &str| {
        run(&[
            "fuzz",
            "codec",
            "--api",
            "RecordBatch",
            "--inputs",
            "600",
            "--",
            &binary(),
            "fake",
            "codec",
            "--fault",
            fault,
        ])
    };
    assert_eq!(fuzz("none").0, Some(0));
    for fault in ["timestamp-delta-int32", "null-record-value-empty", "first-batch-only", "max-timestamp-of-last"] {
        let (code, text) = fuzz(fault);
        assert!(code == Some(1) && text.contains("--api RecordBatch --version"), "{fault}: {text}");
    }
}
