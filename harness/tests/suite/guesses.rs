//! `decode` without options shows the most plausible reading. The messages here are written by field from the definitions.

use std::path::Path;

use crate::inputs::{DENIED, METADATA, listed};
use crate::promises::suite;

/// Frames without their size. Each has the string `orders`.
const MESSAGES: [(&str, &str); 7] = [
    ("MetadataRequest", "0003 0004 000000c8 0003617070 00000001 00066f7264657273 01"),
    ("HeartbeatRequest", "000c 0004 00000009 0003617070 00 076f7264657273 00000003 046d2d31 00 00"),
    ("DeleteTopicsRequest", "0014 0003 00000002 ffff 00000001 00066f7264657273 00007530"),
    (
        "ListOffsetsRequest",
        "0002 0001 00000005 0003617070 ffffffff 00000001 00066f7264657273 00000001 00000000 fffffffffffffffe",
    ),
    ("ProduceResponse", PRODUCED),
    (
        "MetadataResponse",
        "00000021 00000001 00000001 00056e6f646531 00002384 ffff 00000001 \
         00000001 0000 00066f7264657273 00 00000001 0000 00000000 00000001 0000000100000001 0000000100000001",
    ),
    (
        "OffsetFetchResponse",
        "00000030 00000000 00000001 00066f7264657273 00000001 00000002 0000000000001234 00046e6f7465 0000 0000",
    ),
];
/// Versions 9 to 12, with the base offset 41.
const PRODUCED: &str = "00000007 00 02 076f7264657273 02 00000000 0000 0000000000000029 ffffffffffffffff 0000000000000000 01 00 00 00 00000000 00";

fn framed(content: &[u8]) -> Vec<u8> {
    [&(content.len() as u32).to_be_bytes(), content].concat()
}

fn bytes(hex: &str) -> Vec<u8> {
    codec::parse_hex(hex).unwrap()
}

fn decode(bytes: &[u8]) -> (Option<i32>, String, String) {
    suite(Path::new("."), &["decode", &codec::hex(bytes)])
}

#[test]
fn a_damaged_message_keeps_its_name() {
    for (name, hex) in MESSAGES {
        let content = bytes(hex);
        let frame = framed(&content);
        let mut long_string = frame.clone();
        long_string[frame.windows(6).position(|text| text == b"orders").unwrap() - 1] += 20;
        for (damage, input, verdict) in [
            ("none", frame.clone(), ": valid"),
            ("no size", content.clone(), ": valid"),
            ("cut", frame[..frame.len() - 1].to_vec(), ": invalid"),
            ("a wrong length", long_string, ": invalid"),
            ("extra bytes", framed(&[&content[..], &[0xde, 0xad]].concat()), ": acceptable, not valid"),
            ("a size that counts itself", [&(frame.len() as u32).to_be_bytes(), &content[..]].concat(), ": invalid"),
        ] {
            let (code, text, said) = decode(&input);
            let headline = text.lines().next().unwrap_or_default();
            assert!(headline.starts_with(name) && headline.ends_with(verdict), "{name}, {damage}: {headline}{said}");
            assert_eq!(code, Some((verdict != ": valid").into()), "{name}, {damage}");
        }
    }
}

#[test]
fn a_damaged_request_is_shown_as_with_the_option() {
    let hex = METADATA.replace("00066f", "00096f");
    let guessed = suite(Path::new("."), &["decode", &hex]);
    assert_eq!(guessed, suite(Path::new("."), &["decode", "--request", &hex]));
    assert!(guessed.1.contains("Topics[0].Name at 0x15: claims 9 bytes"), "{}", guessed.1);
}

#[test]
fn a_wrong_or_unknown_version_is_named() {
    for (header, code, says) in [
        // Version 4 adds a flag, and version 8 adds two more.
        ("0003 0001", 1, "valid as MetadataRequest v4"),
        ("0003 0008", 1, "valid as MetadataRequest v7"),
        ("0003 0063", 2, "99"),
        ("2710 0001", 2, "10000"),
    ] {
        let (got, _, said) = listed(&[&METADATA.replace("0003 0004", header)]);
        assert!(got == Some(code) && said.contains(says), "{header}: {got:?} {said}");
    }
}

#[test]
fn a_response_shows_its_fields_and_what_else_fits() {
    let (_, text, said) = decode(&framed(&bytes(PRODUCED)));
    assert!(text.lines().any(|line| line.contains("BaseOffset") && line.contains("= 41")), "{text}");
    assert!(said.contains("Versions 9 to 12 fit"), "{said}");
    // A throttle time and an error code are all that several APIs return.
    let (code, _, said) = decode(&framed(&bytes("00000101 00000000 001b")));
    assert!(code == Some(0) && said.contains("could fit too") && said.contains("HeartbeatResponse"), "{said}");
    let (code, line, _) = listed(&["--api", "Metadata", DENIED]);
    assert!(code == Some(0) && line.starts_with("MetadataResponse"), "{line}");
}

#[test]
fn bytes_that_are_no_frame_are_recognized() {
    for (hex, option) in [
        ("0001 00000001 00066f7264657273 00000002 00000000 00000001 ffffffff", "--as assignment"),
        ("0000 00000002 00066f7264657273 00046c6f6773 ffffffff", "--as subscription"),
        ("0001 000762696c6c696e67 00066f7264657273 00000005", "--as offsets-key"),
        ("0003 000000000000002a ffffffff 00046e6f7465 0000018bcfe56800", "--as offsets-value"),
        (&PRODUCED[12..], "--api ProduceResponse --body"),
    ] {
        let (code, line, said) = listed(&[hex]);
        assert!(code == Some(0) && said.lines().next().unwrap_or_default().contains(option), "{option}: {line}{said}");
    }
}

#[test]
fn other_protocols_are_named_without_advice_about_options() {
    for (start, name) in [
        (&b"\x14\x03\x03\x00\x01\x01"[..], "TLS record (change_cipher_spec)"),
        (b"\x15\x03\x03\x00\x02\x02\x50", "TLS record (alert)"),
        (b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03", "TLS record (handshake)"),
        (b"\x17\x03\x03\x00\x02ab", "TLS record (application_data)"),
        (b"\x18\x03\x02\x00\x03\x01\x00\x00", "TLS record (heartbeat)"),
        (b"GET /metrics HTTP/1.1\r\nHost: a\r\n\r\n", "HTTP request"),
        (b"POST", "HTTP request"),
        (b"HTTP/1.1 400 Bad Request\r\n\r\n", "HTTP response"),
        (b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", "HTTP/2"),
    ] {
        let (code, _, said) = decode(start);
        assert!(code == Some(2) && said.contains(name) && !said.contains("--"), "{name}: {said}");
        assert!(listed(&["--request", &codec::hex(start)]).2.contains(name), "{name}");
        if start.ends_with(b"\r\n") {
            assert!(listed(&[str::from_utf8(start).unwrap()]).2.contains(name), "{name}");
        }
    }
}

#[test]
fn noise_gets_no_reading() {
    let mut state = 1_u64;
    let mut random = || {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (state >> 56) as u8
    };
    let mut inputs = vec![b"The quick brown fox jumps over the lazy dog.\n".to_vec(), vec![0; 64], vec![0xff; 64]];
    inputs.push([&b"\x05"[..], &b"{\"case\": \"a line of a report\", \"verdict\": \"pass\"}\n".repeat(40)].concat());
    for length in (12..200).step_by(9) {
        let noise = Vec::from_iter((0..length).map(|_| random()));
        inputs.extend([framed(&noise), noise]);
    }
    for input in inputs {
        let (code, text, _) = decode(&input);
        assert!(code == Some(2) && text.is_empty(), "{}: {text}", codec::hex(&input));
    }
}

#[test]
fn a_guess_prints_no_password() {
    let login = framed(&bytes("0024 0001 00000002 0003617070 0000000e 00616c69636500 68756e74657232"));
    let mut wrong_length = login.clone();
    wrong_length[20] += 1;
    for input in [&login[..], &login[4..], &login[..login.len() - 1], &wrong_length, &framed(&login[21..])] {
        let (_, text, said) = decode(input);
        assert!(!(text.clone() + &said).contains("hunt") && !text.contains("68 75"), "{text}");
    }
}

#[test]
fn a_login_that_needs_the_code_of_a_vendor_names_the_token_command() {
    let folder = tempfile::tempdir().unwrap();
    for (login, is_named) in [
        ("sasl.mechanism=AWS_MSK_IAM", true),
        ("sasl.mechanism=OAUTHBEARER\nsasl.login.callback.handler.class=a.GcpLoginCallbackHandler", true),
        ("sasl.mechanisms=OAUTHBEARER\nsasl.oauthbearer.metadata.authentication.type=azure_imds", true),
        ("sasl.mechanism=OAUTHBEARER", true),
        ("sasl.mechanism=GSSAPI", false),
    ] {
        std::fs::write(folder.path().join("client"), format!("security.protocol=SASL_SSL\n{login}\n")).unwrap();
        // Without a terminal, there is no prompt for a token.
        let mut command = std::process::Command::new("setsid");
        command.arg("-w").arg(crate::binary()).args(["certify", "broker", "127.0.0.1:0", "--config", "client"]);
        let output = command.current_dir(folder.path()).env_remove("KAFKA_CONFORM_PASSWORD").output().unwrap();
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.code() == Some(2) && said.contains("--token-command") == is_named, "{login}: {said}");
    }
}
