//! `decode` shows no guess as a fact, names the mistakes in headers, and exits with 0 only if it read everything.
//! The messages here are written by field from the protocol guide.

use std::path::Path;

use serde_json::{Value as Json, json};

use crate::inputs::{DENIED, METADATA, listed};
use crate::promises::suite;
use crate::proxy::request;

/// The bodies of ApiVersions v3 and Metadata v4, and those of their responses at v3 and v9.
const SOFTWARE: &str = "05 64656d6f 04 312e30 00";
const TOPICS: &str = "00000001 00066f7264657273 01";
const APIS: &str = "0000 03 0003 0000 000c 00 0012 0000 0004 00 00000000 00";
const NODES: &str = "00000000 02 00000001 066e6f646531 00002384 00 00 036331 00000001 01 80000000 00";

fn bytes(hex: &str) -> Vec<u8> {
    codec::parse_hex(hex).unwrap()
}

fn framed(content: &str) -> String {
    format!("{:08x}{}", bytes(content).len(), content.replace(' ', ""))
}

fn lines(arguments: &[&str]) -> (Option<i32>, Vec<Json>) {
    let (code, text, _) = suite(Path::new("."), &[&["decode", "--format", "json"], arguments].concat());
    (code, text.lines().map(|line| line.parse().unwrap()).collect())
}

/// The exit code, and the message of each line with a `?` if it is guessed.
fn names(text: &str) -> String {
    let (code, lines) = lines(&["--", text]);
    let name = |line: &Json| match line["message"].as_str() {
        Some(name) => format!(" {name}{}{}", line["version"], if line["guessed"].is_array() { "?" } else { "" }),
        None => " left-out".to_owned(),
    };
    code.unwrap().to_string() + &String::from_iter(lines.iter().map(name))
}

fn escaped(hex: &str) -> String {
    bytes(hex).iter().map(|byte| format!("\\x{byte:02x}")).collect()
}

fn log(frames: &[&str]) -> String {
    frames.iter().map(|frame| format!("DEBUG b'{}'\n", escaped(frame))).collect()
}

#[test]
fn the_usual_mistakes_in_a_header_are_named() {
    let asks = |header: &str| framed(&format!("{header} {SOFTWARE}"));
    let sized = |size: &str| format!("{size} {}", &METADATA[9..]);
    for (frame, message, kind, offset) in [
        (asks("0012 0003 00000001 04617070 00"), "ApiVersionsRequest", "client-id-compact", 12),
        (asks("0012 0003 00000001 04617070"), "ApiVersionsRequest", "client-id-compact", 12),
        (framed("0012 0003 00000001 000764656d6f2d31 00 00"), "ApiVersionsRequest", "client-id-plus-one", 12),
        (asks("0012 0003 00000001 00000003617070 00"), "ApiVersionsRequest", "client-id-int32", 12),
        (asks("0012 0003 00000001 0003617070"), "ApiVersionsRequest", "tags-missing", 17),
        (asks("0012 0003 00000001 0003617070 01"), "ApiVersionsRequest", "tags-plus-one", 17),
        (asks("0003 0012 00000001 0003617070 00"), "ApiVersionsRequest", "key-version-swapped", 4),
        (asks("00000012 00000003 00000001 0003617070 00"), "ApiVersionsRequest", "key-version-int32", 4),
        (framed(&format!("0003 0004 00000001 0003617070 00 {TOPICS}")), "MetadataRequest", "tags-surplus", 17),
        (framed(&format!("0003 0004 00000001 {TOPICS}")), "MetadataRequest", "client-id-missing", 12),
        (framed(METADATA), "MetadataRequest", "size-twice", 4),
        (sized("0000001e"), "MetadataRequest", "size-counts-itself", 0),
        (sized("0000000d"), "MetadataRequest", "size-omits-header", 0),
        (sized("00000000"), "MetadataRequest", "size-zero", 0),
        (
            "1a000000 0300 0400 01000000 0300617070 01000000 06006f7264657273 01".into(),
            "MetadataRequest",
            "size-little-endian",
            0,
        ),
        (framed(&format!("00000005 {NODES}")), "MetadataResponse", "tags-missing", 8),
        (framed(&format!("00000005 00 {APIS}")), "ApiVersionsResponse", "tags-surplus", 8),
        (framed(&format!("00 {NODES}")), "MetadataResponse", "correlation-id-missing", 4),
        (framed(&format!("0003 0009 00000005 00 {NODES}")), "MetadataResponse", "key-in-response", 4),
    ] {
        let (code, lines) = lines(&[&frame]);
        let found = (code, &lines[0]["message"], &lines[0]["error"]["kind"], &lines[0]["error"]["offset"]);
        assert_eq!(found, (Some(1), &json!(message), &json!(kind), &json!(offset)), "{frame}");
    }
    // The options, or the request, say what the response is.
    let (ask, answer) = (asks("0012 0003 00000005 0003617070 00"), framed(&format!("00000005 00 {APIS}")));
    for arguments in [&["--api", "ApiVersionsResponse", "--version", "3", &answer][..], &[&log(&[&ask, &answer])]] {
        let (code, text, _) = suite(Path::new("."), &[&["decode"], arguments].concat());
        assert!(
            code == Some(1) && text.contains("invalid: header._tags at 0x8: the header has a tag section"),
            "{text}"
        );
    }
}

#[test]
fn a_capture_names_mistakes_and_counts_what_it_skips() {
    let read = |headers: &[&str]| {
        let file = tempfile::NamedTempFile::new().unwrap();
        let (client, broker) = ("127.0.0.1:50000".parse().unwrap(), "127.0.0.1:9092".parse().unwrap());
        let mut writer = base::capture::Writer::new(file.as_file()).unwrap();
        writer.open(client, broker).unwrap();
        headers
            .iter()
            .for_each(|header| writer.data(client, broker, &bytes(&framed(&format!("{header} {SOFTWARE}")))).unwrap());
        lines(&[&format!("@{}", file.path().display())])
    };
    let (code, json) =
        read(&["0012 0003 00000001 04617070 00", "0012 0003 00000002 0003617070", "0003 0012 00000003 0003617070 00"]);
    let kinds = Json::from_iter(json.iter().map(|line| line["error"]["kind"].clone()));
    assert_eq!((code, kinds), (Some(1), json!(["client-id-compact", "tags-missing", "key-version-swapped"])));
    let (code, json) = read(&["0012 0003 00000001 0003617070 00", "0012 5a21 00000002 0003617070 00"]);
    assert_eq!(
        (code, &json[1]["left_out"][0]["why"]),
        (Some(2), &json!("ApiVersionsRequest v23073 has no definition here"))
    );
}

#[test]
fn a_guess_is_marked_in_text_and_in_json() {
    let answer = framed("00000101 00000000 001b");
    let (_, json) = lines(&[&answer]);
    assert_eq!(json[0]["guessed"], json!(["message", "version"]));
    assert!(json[0]["alternatives"].as_array().unwrap().len() > 1);
    assert!(listed(&[&answer]).1.contains("guessed: valid"));
    assert_eq!(lines(&["--api", "Heartbeat", "--response", &answer]).1[0]["guessed"], json!(["version"]));
    assert_eq!(lines(&[&METADATA[9..]]).1[0]["guessed"], json!(["framing"]));
    assert_eq!(names(&format!("{METADATA} {DENIED}")), "0 MetadataRequest4 MetadataResponse4");
}

#[test]
fn a_response_goes_with_the_open_request_that_it_fits() {
    let beat = framed("000c 0001 000000c8 0003617070 000167 00000003 00016d");
    let leave = framed("000d 0001 000000c8 0003617070 000167 00016d");
    let short = framed("000000c8 00000000 001b");
    for (frames, due) in [
        (
            [METADATA, &beat, DENIED, &short],
            "0 MetadataRequest4 HeartbeatRequest1 MetadataResponse4 HeartbeatResponse1",
        ),
        (
            [METADATA, &beat, &short, DENIED],
            "0 MetadataRequest4 HeartbeatRequest1 HeartbeatResponse1 MetadataResponse4",
        ),
        (
            [&beat, &leave, &short, &short],
            "0 HeartbeatRequest1 LeaveGroupRequest1 HeartbeatResponse1? LeaveGroupResponse1?",
        ),
        (
            [&beat, &short, &leave, &short],
            "0 HeartbeatRequest1 HeartbeatResponse1 LeaveGroupRequest1 LeaveGroupResponse1",
        ),
    ] {
        assert_eq!(names(&log(&frames)), due);
    }
}

#[test]
fn a_message_in_pieces_or_beside_words_is_read_whole() {
    let fields = ["0000001a", "0003", "0004", "000000c8", "0003", "617070", "00000001", "0006", "6f7264657273", "01"];
    let spaced = |field: &str| Vec::from_iter(bytes(field).iter().map(|byte| format!("{byte:02x}"))).join(" ");
    let forms: [&dyn Fn(&str) -> String; 7] = [
        &|field| format!("\"{}\".as_bytes(),\n", escaped(field)),
        &|field| format!("out.write(b'{}')\n", bytes(field).escape_ascii()),
        &|field| format!("frame.extend({:?});\n", bytes(field)),
        &|field| format!("{}   a field\n", spaced(field)),
        &|field| format!("{}   10 more\n", spaced(field)),
        &|field| format!("next field: {field}\n"),
        &|field| format!("12:00:01 wrote {field}\n"),
    ];
    for form in forms {
        let text = String::from_iter(fields.map(form));
        assert_eq!(listed(&["--", &text]).1, "MetadataRequest v4, header v1, 30 bytes: valid\n", "{text}");
    }
    let body = String::from_iter(fields[6..].iter().map(|field| forms[3](field)));
    assert_eq!(
        lines(&["--api", "MetadataRequest", "--version", "4", "--body", &body]).1[0]["guessed"],
        json!(["bytes"])
    );
}

#[test]
fn a_body_that_starts_like_a_batch_is_weighed_against_it() {
    let batch = codec::hex(&records::write(&json!([{ "Records": [{ "Key": "k", "Value": "hello" }] }])).unwrap());
    let partition = "00000001 00000000 0000 0000000000000001 0000000000000001 ffffffff";
    let body = format!("00000000 00000001 00046c6f6773 {partition} {}", framed(&batch));
    assert_eq!(names(&body), "0 FetchResponse4?");
    let (code, json) = lines(&[&batch[..batch.len() - 6]]);
    assert_eq!((code, &json[0]["position"], &json[0]["guessed"]), (Some(1), &json!(0), &json!(["message"])));
}

#[test]
fn a_version_without_a_definition_is_named_wherever_it_stands() {
    let newer = METADATA.replace("0003 0004", "0003 0063");
    assert_eq!(
        names(&log(&[METADATA, DENIED, &newer, DENIED])),
        "2 MetadataRequest4 MetadataResponse4 MetadataRequest99 MetadataResponse99"
    );
    let probe = framed(&format!("0012 5a21 0000004d 000464656d6f 00 {SOFTWARE}"));
    assert_eq!(names(&probe), "2 ApiVersionsRequest23073");
    assert_eq!(
        names(&(probe + &framed("0000004d 0023 00000001 0012 0000 0004"))),
        "2 ApiVersionsRequest23073 ApiVersionsResponse0"
    );
}

#[test]
fn the_exit_code_is_0_only_if_all_was_read() {
    let (ask, answer) = (METADATA.replace(' ', ""), DENIED.replace(' ', ""));
    for (text, due) in [
        (log(&[METADATA, "9f3c51d27b8e4a16"]), "2 MetadataRequest4 left-out"),
        (format!("sent {ask}\ngot {}\n", answer.replace("c8", "cx")), "2 MetadataRequest4 left-out"),
        (format!("sent {:?}\ngot [0, 0, 0, 37, 0, 0, 0, 200, ...]\n", bytes(&ask)), "2 MetadataRequest4 left-out"),
        (format!("12:00:01 sent={ask} got={answer}\n"), "0 MetadataRequest4 MetadataResponse4"),
        (format!("{ask}{answer}9f3c"), "2 MetadataRequest4 MetadataResponse4 left-out"),
        (framed(&format!("{} dead", &METADATA[9..])), "1 MetadataRequest4"),
    ] {
        assert_eq!(names(&text), due, "{text}");
    }
    // `encode` takes these lines.
    let (_, json, _) = suite(Path::new("."), &["decode", "--format", "json", &log(&[METADATA, "9f3c51d27b8e4a16"])]);
    assert_eq!(suite(Path::new("."), &["encode", &json]).1.trim(), ask);
}

#[test]
fn a_thousand_responses_are_all_shown() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, format!("{}\n", framed("00000101 00000000 001b")).repeat(1000)).unwrap();
    let (code, text, _) = listed(&[&format!("@{}", file.path().display())]);
    assert_eq!((code, text.matches(": valid").count()), (Some(0), 1000));
}

#[test]
fn the_json_of_tshark_has_each_message_once() {
    let packet = |ports: [u16; 2], sequence: usize, payload: &[u8]| {
        let hex = Vec::from_iter(payload.iter().map(|byte| format!("{byte:02x}"))).join(":");
        let [from, to] = ports.map(|port| port.to_string());
        let tcp = json!({
            "tcp.srcport": from, "tcp.dstport": to, "tcp.stream": "0", "tcp.seq": sequence.to_string(),
            "tcp.payload": hex, "tcp.segment_data": hex,
        });
        json!({ "_source": { "layers": { "eth": { "eth.dst": "00:00:00:00:00:00" }, "tcp": tcp, "data": { "data.data": hex } } } })
    };
    let (ask, answer, there, back) = (bytes(METADATA), bytes(DENIED), [50_000, 9092], [9092, 50_000]);
    let packets =
        [packet(there, 1, &ask), packet(there, 1, &ask), packet(back, 1, &answer[..9]), packet(back, 10, &answer[9..])];
    assert_eq!(names(&format!("{:#}", json!(packets))), "0 MetadataRequest4 MetadataResponse4");
}

/// Frames with the secret `Qhunter2`.
pub(crate) fn with_secrets() -> Vec<Vec<u8>> {
    let octets = |text: &str| json!({ "hex": codec::hex(text.as_bytes()) });
    let login = |version, token| request("SaslAuthenticate", version, 1, json!({ "AuthBytes": octets(token) }));
    let config = |name: &str, value: &str| {
        let resource = json!({ "Configs": [{ "Name": name, "Value": value }] });
        request("IncrementalAlterConfigs", 1, 1, json!({ "Resources": [resource] }))
    };
    vec![
        login(1, "\0alice\0Qhunter2"),
        login(2, "c=biws,r=nonce,p=Qhunter2"),
        login(0, "n,,\x01auth=Bearer Qhunter2\x01\x01"),
        request("RenewDelegationToken", 1, 1, json!({ "Hmac": octets("Qhunter2") })),
        config("cloud_storage_secret_key", "Qhunter2"),
        config("tiered.login", "a.PlainLoginModule required user_alice=\"Qhunter2\";"),
        config("sink.url", "postgres://alice:Qhunter2@db"),
    ]
}

/// Each has its right size.
pub(crate) fn damaged(frame: &[u8]) -> Vec<Vec<u8>> {
    let sized = |parts: &[&[u8]]| bytes(&framed(&codec::hex(&parts.concat())));
    vec![
        frame.to_vec(),
        sized(&[&frame[6..8], &frame[4..6], &frame[8..]]),
        sized(&[&frame[4..7], &[77], &frame[8..]]),
        sized(&[&frame[4..13], &[frame.len() as u8 - 14], &frame[14..]]),
        sized(&[&frame[4..12], &[5], &frame[14..]]),
        sized(&[&frame[4..18], &[0, 0], &frame[18..]]),
        sized(&[&frame[4..frame.len() - 1]]),
        sized(&[&bytes(METADATA)[4..], frame]),
    ]
}

#[test]
fn damaged_bytes_show_no_secret() {
    let frames = Vec::from_iter(with_secrets().iter().flat_map(|frame| damaged(frame)).map(|frame| codec::hex(&frame)));
    let all = log(&Vec::from_iter(frames.iter().map(String::as_str)));
    let shown = |arguments: &[&str]| {
        let (_, text, said) = suite(Path::new("."), &[&["decode"], arguments].concat());
        ["Qhu", "516875", "51 68 75", "nter", "6e 74 65 72"]
            .iter()
            .any(|form| text.contains(form) || said.contains(form))
    };
    assert!(shown(&["--show-secrets", &all]));
    for options in [&[][..], &["--format", "json"], &["--api", "MetadataResponse", "--version", "1"]] {
        assert!(!shown(&[options, &[&all]].concat()), "{options:?}");
    }
    // The text column of a dump that has a typo.
    assert!(!shown(&["00000000  00 61 00 51 68 75 6e 74 65 72 33  |.a.Qhunter2|"]));
}
