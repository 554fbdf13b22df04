//! Files as people have them.

use std::io::Write as _;

use std::path::Path;

use serde_json::{Value as Json, json};

use crate::promises::suite;
use crate::proxy::{request, response};

#[test]
fn decode_reads_a_gzipped_file_and_suggests_the_at_sign() {
    let folder = tempfile::tempdir().unwrap();
    let mut zipped = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    zipped.write_all(b"000000100012000300000001ffff000278023100").unwrap();
    let zipped = zipped.finish().unwrap();
    std::fs::write(folder.path().join("whole.gz"), &zipped).unwrap();
    std::fs::write(folder.path().join("cut.gz"), &zipped[..zipped.len() - 9]).unwrap();
    let decode = |bytes| suite(folder.path(), &["decode", "--request", bytes]);
    assert!(decode("@whole.gz").1.starts_with("ApiVersionsRequest v3"));
    assert!(decode("@cut.gz").2.contains("cannot decompress"));
    assert!(decode("whole.gz").2.contains("did you mean @whole.gz?"));
}

#[test]
fn decode_says_what_another_file_is() {
    let folder = tempfile::tempdir().unwrap();
    for (name, content, says) in [
        ("00000000000000000000.log", &b""[..], "is empty"),
        ("00000000000000000007.log", &[0; 4096], "only zeros"),
        (
            "00000000000000000002.snapshot",
            b"\0\x01\x48\x67\x4b\xc7\0\0\0\0",
            "producer snapshot: the records are in the .log",
        ),
        ("00000000000000000000.timeindex.deleted", b"", "a time index"),
        ("00000000000000000000.index", &[0; 64], "an offset index"),
        ("leader-epoch-checkpoint", b"0\n1\n0 0\n", "leader epochs"),
        ("trace", b"PK\x03\x04\x14\0", "zip archive: unpack it"),
        ("trace.cap", b"GMBU\0\x02", "editcap"),
        ("server.log", b"[2026-01-31 12:00:00,000] INFO Started (kafka.Kafka)\n", "text log"),
        ("value", b"{\n  \"Topics\": null\n}\n", "`encode`"),
    ] {
        std::fs::write(folder.path().join(name), content).unwrap();
        let (code, _, said) = suite(folder.path(), &["decode", &format!("@{name}")]);
        assert!(code == Some(2) && said.contains(says), "{name}: {said}");
    }
    // A message may have any name, and a body may be empty.
    std::fs::write(folder.path().join("my.index"), "000000100012000300000001ffff000278023100").unwrap();
    assert_eq!(suite(folder.path(), &["decode", "--request", "@my.index"]).0, Some(0));
    let body = ["decode", "--request", "--api", "18", "--version", "0", "--body", "@00000000000000000000.log"];
    assert_eq!(suite(folder.path(), &body).0, Some(0));
}

pub(crate) const METADATA: &str = "0000001a 0003 0004 000000c8 0003617070 00000001 00066f7264657273 01";
/// The response to it, with TOPIC_AUTHORIZATION_FAILED.
pub(crate) const DENIED: &str =
    "00000025 000000c8 00000000 00000000 ffff 00000001 00000001 001d 00066f7264657273 00 00000000";

pub(crate) fn listed(arguments: &[&str]) -> (Option<i32>, String, String) {
    suite(Path::new("."), &[&["decode", "--format", "list"], arguments].concat())
}

#[test]
fn decode_tries_the_readings_of_unknown_bytes() {
    for bytes in [METADATA, &METADATA[9..]] {
        let (code, line, said) = listed(&[bytes]);
        assert!(code == Some(0) && line.starts_with("MetadataRequest v4"), "{line}{said}");
    }
    let (code, _, said) = listed(&[DENIED]);
    assert!(code == Some(0) && said.contains("MetadataResponse") && said.contains("Versions 3 "), "{said}");
    let (_, line, _) = listed(&["--api", "Metadata", "--version", "4", DENIED]);
    assert!(line.ends_with(": valid; reports TOPIC_AUTHORIZATION_FAILED\n"), "{line}");
    let (code, _, said) = listed(&["--request", &METADATA[9..]]);
    assert!(code == Some(1) && said.contains("add --no-size"), "{said}");
}

#[test]
fn decode_shows_the_whole_elements_in_the_start_of_a_message() {
    let start = "00000172 00000001 0000 0000003c 000000000009 000100000009 000200000009";
    let (code, text, said) =
        suite(Path::new("."), &["decode", "--api", "ApiVersionsResponse", "--version", "0", start]);
    assert!(code == Some(1) && text.contains("(ListOffsets)") && said.contains("is cut"), "{text}{said}");
    assert!(!text.contains("--no-size") && !said.contains("--no-size"));
}

#[test]
fn decode_pairs_the_dumps_in_a_text_and_skips_the_api_of_a_vendor() {
    let vendor = ["0000000d 2710 0001 000000c7 0003617070", "00000008 000000c7 00000000"];
    let mut sent = [0_u32; 2];
    let mut packets = String::new();
    for (index, frame) in [vendor[0], vendor[1], METADATA, DENIED].into_iter().enumerate() {
        let (payload, side) = (codec::parse_hex(frame).unwrap(), index % 2);
        let ports = [40_000, 9092];
        let builder = etherparse::PacketBuilder::ipv4([127, 0, 0, 1], [127, 0, 0, 1], 64);
        let mut packet = Vec::new();
        builder.tcp(ports[side], ports[1 - side], sent[side], 512).write(&mut packet, &payload).unwrap();
        sent[side] += payload.len() as u32;
        packets += "12:00:01.000001 IP localhost > localhost: Flags [P.]\n";
        for (row, bytes) in packet.chunks(16).enumerate() {
            let words = Vec::from_iter(bytes.chunks(2).map(codec::hex));
            packets += &format!("\t0x{:04x}:  {}\n", 16 * row, words.join(" "));
        }
    }
    let log = format!("DEBUG sent {}\nDEBUG got {}\n", METADATA.replace(' ', ""), DENIED.replace(' ', ""));
    for (text, exit) in [(packets, 2), (log, 0)] {
        let (code, lines, said) = listed(&[&text]);
        assert!(code == Some(exit) && lines.lines().count() == 2, "{lines}{said}");
        assert!(lines.contains("MetadataRequest v4") && lines.contains("MetadataResponse v4"), "{lines}");
    }
}

#[test]
fn encode_takes_a_frame_with_its_header() {
    let frame = r#"{"header":{"CorrelationId":200,"ClientId":"a"},"body":{"Topics":[{"Name":"t"}]}}"#;
    let (_, hex, said) = suite(Path::new("."), &["encode", "--request", "--api", "Metadata", "--version", "1", frame]);
    assert_eq!(hex.trim_end(), "00000012 0003 0001 000000c8 000161 00000001 000174".replace(' ', ""), "{said}");
}

#[test]
fn encode_takes_record_batches() {
    let value = r#"{"TopicData":[{"PartitionData":[{"Records":[{"Records":[{"Key":"k","Value":"v"}]}]}]}]}"#;
    let (_, hex, said) =
        suite(std::path::Path::new("."), &["encode", "--request", "--api", "Produce", "--version", "7", value]);
    // One record of 8 bytes: attributes, two deltas, the key, the value and no headers. Lengths are zigzag varints.
    assert!(hex.trim_end().ends_with("0000000110000000026b027600"), "{hex}{said}");
}

fn decode(arguments: &[&str]) -> (Option<i32>, String, String) {
    suite(Path::new("."), &[&["decode"], arguments].concat())
}

#[test]
fn frames_in_a_row_and_followed_streams_are_paired() {
    let [ask, again] = [200, 201].map(|id| codec::hex(&request("Metadata", 4, id, json!({}))));
    let answer = codec::hex(&response("Metadata", 4, 200, json!({})));
    let followed = format!("=====\nFollow: tcp,raw\nFilter: a\nNode 0: a\nNode 1: b\n{answer}\n\t{ask}\n=====\n");
    let names = |arguments: &[&str]| {
        let (code, text, said) = decode(&[&["--format", "list"], arguments].concat());
        assert_eq!(code, Some(0), "{said}");
        text.lines().map(|line| line.split(' ').next().unwrap().replace("Metadata", "")).collect::<Vec<_>>().join(" ")
    };
    assert_eq!(names(&["--request", &ask, &again]), "Request Request");
    assert_eq!(names(&[&ask, &answer, &again]), "Request Response Request");
    assert_eq!(names(&["--api", "metadata-response", "--version", "4", &answer, &answer]), "Response Response");
    assert_eq!(names(&["--request", &followed]), "Request");
    // Bytes after a frame that are no frame stay an error.
    assert_eq!(decode(&["--request", &ask, "0000000400000009"]).0, Some(1));
}

#[test]
fn a_log_segment_is_read_to_its_end() {
    let batch = |offset: i64, codec| json!({ "BaseOffset": offset, "Codec": codec, "Records": [{ "Value": "a" }, { "Value": "b" }] });
    let log = records::write(&json!([batch(0, "none"), batch(2, "zstd")])).unwrap();
    let read = |bytes: &[u8]| decode(&[&codec::hex(bytes)]);
    for whole in [log.clone(), [&log[..], &[0; 100]].concat()] {
        let (code, text, _) = read(&whole);
        assert!(
            code == Some(0) && text.contains(r#"{"Offset":3,"Timestamp":1700000000000,"Key":null,"Value":"b""#),
            "{text}"
        );
    }
    let (code, text, _) = read(&log[..log.len() - 3]);
    assert!(code == Some(1) && text.contains("the file ends 3 bytes early"), "{text}");
    let mut flipped = log.clone();
    flipped[65] ^= 1;
    let (code, text, _) = read(&flipped);
    assert!(
        code == Some(1) && text.contains("its CRC is") && text.contains("2 records from offset 2: valid"),
        "{text}"
    );
}

#[test]
fn encode_takes_what_decode_printed_and_edits_of_it() {
    let records = records::write(&json!([{ "Records": [{ "Key": "k1", "Value": "hello" }] }])).unwrap();
    let produce = json!({ "TopicData": [{ "PartitionData": [{ "Records": { "hex": codec::hex(&records) } }] }] });
    // Version 0, one topic "t" with partition 3, and no user data.
    let assignment =
        json!({ "Assignments": [{ "Assignment": { "hex": "0000 00000001 000174 00000001 00000003 ffffffff" } }] });
    for (frame, field, opened, leaf, value) in [
        (
            request("Produce", 7, 1, produce),
            "/value/TopicData/0/PartitionData/0/Records",
            "batches",
            "/0/Records/0/Key",
            "k1",
        ),
        (
            request("SyncGroup", 3, 1, assignment),
            "/value/Assignments/0/Assignment",
            "assignment",
            "/AssignedPartitions/0/Topic",
            "t",
        ),
    ] {
        let (hex, leaf) = (codec::hex(&frame), format!("{field}/{opened}{leaf}"));
        let json_of =
            |hex: &str| serde_json::from_str::<Json>(&decode(&["--request", "--format", "json", hex]).1).unwrap();
        let encode = |text: &str| suite(Path::new("."), &["encode", text]);
        let mut json = json_of(&hex);
        assert_eq!(json.pointer(&leaf).unwrap(), value);
        assert!(decode(&["--request", &hex]).1.contains(&format!("\"{value}\"")));
        assert_eq!(encode(&format!("{json}\n{json}\n")).1, format!("{hex}\n{hex}\n"));
        *json.pointer_mut(&leaf).unwrap() = "edited".into();
        assert!(encode(&format!("{json:#}")).2.contains("disagree"));
        json.pointer_mut(field).unwrap().as_object_mut().unwrap().remove("hex");
        if let Some(Json::Object(batch)) = json.pointer_mut(&format!("{field}/batches/0")) {
            batch.retain(|key, _| key != "Crc" && key != "BatchLength");
        }
        assert_eq!(json_of(&encode(&json.to_string()).1).pointer(&leaf).unwrap(), "edited");
    }
}

#[test]
fn results_are_json_alone_on_request() {
    let folder = tempfile::tempdir().unwrap();
    let [one, other] = [(); 2].map(|()| kafka_conform::tester::fake_broker::start(0, None).unwrap().0.to_string());
    let case = "broker/api-versions/v0/answered";
    for (command, key) in [
        (format!("certify broker {one} --case {case} --out a"), "/peers/0/verdict"),
        (format!("diff-brokers {one} {other} --inputs 1 --case {case}"), "/unexplained"),
        (format!("fuzz broker {one} --allow-hostile --inputs 2"), "/faults"),
        (format!("list {case}"), "/requires"),
        (format!("explain {case}"), "/case/id"),
        ("peers list".to_owned(), "/language"),
        (
            "compare --api sasl_handshake_request --version 0 --peer reference 0000".to_owned(),
            "/readings/0/value/Mechanism",
        ),
        ("report diff a a".to_owned(), "/new_fails"),
        ("report findings a".to_owned(), "/findings"),
    ] {
        let (_, text, said) = suite(folder.path(), &command.split(' ').chain(["--format", "json"]).collect::<Vec<_>>());
        let lines: Vec<Json> = text.lines().map(|line| serde_json::from_str(line).expect(line)).collect();
        assert!(lines.last().is_some_and(|last| last.pointer(key).is_some()), "{command}: {text}{said}");
    }
    assert_eq!(suite(folder.path(), &["report", "history", "a"]).0, Some(0));
}

#[test]
fn no_part_of_a_case_file_is_dropped_silently() {
    let broker = r#"{ "api": "ApiVersions", "cases": [{ "id": "mine", "versions": "0", "level": "should", "cite": ["KIP-35"],
        "requires": "A broker answers this request without an error.", "steps": [{ "send": {}, "expect": { "ErrorCode": 0 } }] }] }"#;
    let twice = broker.replace(r#""ErrorCode": 0"#, r#""ErrorCode": 0, "ErrorCode": 35"#);
    for (name, text, exit, says) in [
        ("broker/MINE.JSON", broker, 0, "broker/api-versions/v0/mine"),
        ("broker/mine.json", &broker.replace("KIP-35", "KIP-99999"), 0, "broker/api-versions/v0/mine"),
        ("broker/mine.json", &broker.replace("KIP-35", "https://example.org/spec"), 0, "broker/api-versions/v0/mine"),
        ("broker/mine.json", &twice, 0, "warning: mine/broker/mine.json: "),
        ("broker/mine.json", &broker.replace("ApiVersions", "apiversions"), 2, "apiversions"),
        ("codec/mine.json", r#"{ "message": "ApiVersionsRequest", "cases": [] }"#, 2, "api-versions-request.json"),
    ] {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("mine").join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
        // The pattern also selects bundled cases, so the command has a result without the file.
        let (code, text, said) = suite(folder.path(), &["list", "broker/api-versions/v0/*", "--vectors", "mine"]);
        assert!(code == Some(exit) && format!("{text}{said}").contains(says), "{name}: {code:?} {said}");
    }
}
