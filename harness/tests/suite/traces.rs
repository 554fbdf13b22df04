//! `decode` finds each message of a trace, a log or source code, and shows it once.

use crate::inputs::{DENIED, METADATA, listed};

const BOTH: &str = "MetadataRequest v4 valid, MetadataResponse v4 valid";

fn exchange() -> [Vec<u8>; 2] {
    [METADATA, DENIED].map(|hex| codec::parse_hex(hex).unwrap())
}

/// The name, the version and the verdict of each message.
fn found(text: &str) -> String {
    let summary = |line: &str| {
        let verdict = line.split_once(": ").unwrap().1.split(';').next().unwrap();
        format!("{} {verdict}", line.split(',').next().unwrap())
    };
    Vec::from_iter(listed(&["--", text]).1.lines().map(summary)).join(", ")
}

fn each(bytes: &[u8], separator: &str, write: fn(&u8) -> String) -> String {
    Vec::from_iter(bytes.iter().map(write)).join(separator)
}

fn octal(bytes: &[u8]) -> String {
    format!("\"{}\"", each(bytes, "", |byte| format!("\\{byte:03o}")))
}

fn spaced(bytes: &[u8]) -> String {
    each(bytes, " ", |byte| format!("{byte:02x}"))
}

fn rows(bytes: &[u8], write: fn(usize, &[u8]) -> String) -> String {
    bytes.chunks(16).enumerate().map(|(index, row)| write(16 * index, row)).collect()
}

fn strace_dump(bytes: &[u8]) -> String {
    rows(bytes, |offset, row| {
        let (left, right) = row.split_at(row.len().min(8));
        format!(" | {offset:05x}  {:23}  {:23}  {:16} |\n", spaced(left), spaced(right), ".".repeat(row.len()))
    })
}

fn dump(bytes: &[u8]) -> String {
    rows(bytes, |offset, row| format!("{offset:08x}  {}\n", spaced(row)))
}

#[test]
fn the_calls_of_a_trace_are_joined() {
    let [ask, answer] = exchange();
    let (request, size, rest) = (octal(&ask), octal(&answer[..4]), octal(&answer[4..]));
    let reads = format!("recvfrom(3, {size}, 4, 0, NULL, NULL) = 4\nrecvfrom(3, {rest}, 37, 0, NULL, NULL) = 37\n");
    let write = format!("write(3, {request}, 30) = 30\n");
    for trace in [
        format!("{write}{reads}"),
        // Other descriptors, a failed call and a peek.
        format!(
            "read(4, \"\\177ELF\\2\", 5) = 5\n{write}write(1, \"sent\\n\", 5) = 5\nread(3, 0x7f00, 4) = -1 EAGAIN\n\
             recvfrom(3, {size}, 4, MSG_PEEK, NULL, NULL) = 4\n{reads}"
        ),
        // A write that takes only a part.
        format!("write(3, {request}, 30) = 9\nwrite(3, {}, 21) = 21\n{reads}", octal(&ask[9..])),
        format!(
            "writev(3, [{{iov_base={}, iov_len=4}}, {{iov_base={}, iov_len=26}}], 2) = 30\n{reads}",
            octal(&ask[..4]),
            octal(&ask[4..])
        ),
        format!(
            "[pid 8] 12:00:00.1 read(3<TCP:[127.0.0.1:5->127.0.0.1:9092]>,  <unfinished ...>\n[pid 7] 12:00:00.2 {write}\
             [pid 8] 12:00:00.3 <... read resumed>{}, 512) = 41 <0.000012>\n",
            octal(&answer)
        ),
        // A dump repeats the string, or completes it.
        format!("{write}{}read(3, {}..., 512) = 41\n{}", strace_dump(&ask), octal(&answer[..32]), strace_dump(&answer)),
    ] {
        assert_eq!(found(&trace), BOTH, "{trace}");
    }
    assert_eq!(found(&format!("{write}{}", strace_dump(&ask))), "MetadataRequest v4 valid");
    assert_eq!(found(&format!("{write}{write}")), "MetadataRequest v4 valid, MetadataRequest v4 valid");
}

#[test]
fn a_shortened_buffer_costs_only_its_own_message() {
    let [ask, answer] = exchange();
    let write = format!("write(3, {}, 30) = 30\n", octal(&ask));
    let trace = format!("{write}read(3, {}..., 512) = 41\n{write}", octal(&answer[..32]));
    assert_eq!(found(&trace), "MetadataRequest v4 valid, MetadataResponse v4 invalid, MetadataRequest v4 valid");
    assert!(listed(&[&trace]).2.contains("-s 65536"));
}

#[test]
fn literals_are_found_in_code_and_logs() {
    let forms: [fn(&[u8]) -> String; 11] = [
        |bytes| format!("static const uint8_t a[] = {{\n  {}}};\n", each(bytes, ", ", |byte| format!("{byte:#04x}"))),
        |bytes| format!("byte[] a = {{{}}}; // it's [1]\n", each(bytes, ", ", |byte| (*byte as i8).to_string())),
        |bytes| format!("val a = byteArrayOf({})\n", each(bytes, ", ", |byte| format!("{byte}.toByte()"))),
        |bytes| format!("2027/01/05 12:00:00 got [{}]\n", each(bytes, " ", u8::to_string)),
        |bytes| format!("A = <<{}>>,\n", each(bytes, ",", u8::to_string)),
        |bytes| format!("a = b'{}'\n", each(bytes, "", |byte| format!("\\x{byte:02x}"))),
        |bytes| format!("data: <Buffer {}>\n", spaced(bytes)),
        |bytes| format!("{{\"time\":1700000000,\"data\":\"{}\"}}\n", codec::hex(bytes)),
        |bytes| format!("12:00:01 DEBUG got {} {}\n", bytes.len(), codec::hex(bytes)),
        |bytes| format!("got\n{}", dump(bytes)),
        |bytes| format!("got {}\n{}", octal(bytes), dump(bytes)),
    ];
    let [ask, answer] = exchange();
    for form in forms {
        for buffers in [&[&ask[..], &answer][..], &[&ask, &answer[..4], &answer[4..]]] {
            let text: String = buffers.iter().map(|bytes| form(bytes)).collect();
            assert_eq!(found(&text), BOTH, "{text}");
        }
        let text = form(&ask[..27]) + &form(&answer);
        assert_eq!(found(&text), "MetadataRequest v4 invalid, MetadataResponse v4 valid", "{text}");
        let text = form(&answer) + &form(&ask);
        assert_eq!(found(&text), "MetadataResponse v4 valid, MetadataRequest v4 valid", "{text}");
    }
}

#[test]
fn tls_in_a_trace_is_named() {
    let alert = "read(3, \"\\25\\3\\3\\0\\2\\2P\", 512) = 7\n";
    let (code, lines, said) = listed(&[&format!("write(3, {}, 30) = 30\n{alert}", octal(&exchange()[0]))]);
    assert!(code == Some(2) && lines.starts_with("MetadataRequest") && said.contains("TLS record (alert)"), "{said}");
    let (code, _, said) = listed(&[&format!("write(3, \"\\26\\3\\1\\0\\1\\1\", 6) = 6\n{alert}")]);
    assert!(code == Some(2) && said.contains("TLS record (handshake)"), "{said}");
}

#[test]
fn a_mistake_in_a_paste_is_not_skipped() {
    let gap = dump(&exchange()[1]).replace("00000020", "00000028");
    for (text, why) in [(METADATA.replace("000000c8", "000000g8"), "'g'"), (gap, "dump")] {
        let (code, lines, said) = listed(&[&text]);
        assert!(code == Some(2) && said.contains(why), "{text}: {lines}{said}");
    }
}
