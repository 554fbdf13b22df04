//! Commands stay within their limits on large input.

use std::process::Output;

use codec::wire::write_uvarint;

use crate::capped::capped;

/// Decodes a DeleteGroups body with `count` empty names and then `last`, in less than 1 GB of address space.
fn decode_names(count: usize, last: &[u8], options: &[&str]) -> Output {
    let mut body = Vec::new();
    write_uvarint(&mut body, u32::try_from(count + 2).unwrap());
    body.extend(vec![1; count]);
    body.extend(last);
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, body).unwrap();
    let mut command = capped(962, None);
    command.args(["decode", "--request", "--body"]);
    command.args(["--api", "DeleteGroups", "--version", "2"]).args(options).arg(format!("@{}", file.path().display()));
    command.output().unwrap()
}

#[test]
fn decode_abridges_a_huge_message_but_shows_its_anomaly_and_its_error() {
    const COUNT: usize = 8 << 20;
    for (last, code, what) in [(&b"\x02\xff\0"[..], 0, "UTF-8"), (b"\x7f", 1, "claims 126 bytes")] {
        let output = decode_names(COUNT, last, &[]);
        let text = String::from_utf8(output.stdout).unwrap();
        assert_eq!(output.status.code(), Some(code));
        assert!(text.lines().count() < 110_000 && text.contains(" elements not shown"));
        let marked = |start: &str| text.lines().any(|line| line.contains(start) && line.contains(what));
        assert!(marked(&format!("+-- GroupsNames[{COUNT}]")) && marked("^^"), "{what}");
        assert!(String::from_utf8_lossy(&output.stderr).contains("--all"));
    }
}

#[test]
fn decode_omits_nothing_from_json_or_on_request() {
    const COUNT: usize = 101_000;
    let json: serde_json::Value =
        serde_json::from_slice(&decode_names(COUNT, b"\x02z\0", &["--format", "json"]).stdout).unwrap();
    assert_eq!(json["value"]["GroupsNames"][COUNT], "z");
    // The body, the array and its length come first.
    assert_eq!(json["nodes"][COUNT + 3]["path"], format!("GroupsNames[{COUNT}]"));
    let text = String::from_utf8(decode_names(COUNT, b"\x02z\0", &["--all"]).stdout).unwrap();
    assert!(text.contains(&format!("GroupsNames[{COUNT}]")) && !text.contains("not shown"));
}

#[test]
fn decode_refuses_a_message_whose_values_would_exhaust_memory() {
    let output = decode_names(64 << 20, b"\x01\0", &[]);
    assert_eq!(output.status.code(), Some(2), "{output:?}");
    assert!(String::from_utf8_lossy(&output.stderr).contains("values; the limit is"));
}
