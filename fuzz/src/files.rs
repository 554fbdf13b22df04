//! The properties of the parsers of what users give us. The tests of the harness include this file too.

use std::collections::BTreeMap;
use std::io::{Cursor, Write as _};
use std::net::SocketAddr;

use base::capture::{self, Capture};
use base::rows::Results;
use codec::{MessageKind, hex};
use kafka_conform::cmd::properties;
use report::bundle;
use report::summary::Summary;
use serde_json::Value as Json;
use sha2::{Digest as _, Sha256};
use show::{Alone, Message, Parts, pasted};

/// The first byte of an input is an index into this list. `tools/fuzz-seeds` has the same order.
const PARSERS: [fn(&[u8]); 11] = [
    any_capture,
    written_capture,
    any_paste,
    written_paste,
    any_properties,
    written_properties,
    any_results,
    any_bundle,
    written_bundle,
    any_offsets_record,
    any_consumer_bytes,
];

/// The fuzz target `files`. Each parser gets any bytes, and most also get a valid file that is made of the bytes.
pub fn parsers_are_total(input: &[u8]) {
    if let Some((parser, rest)) = input.split_first() {
        PARSERS[usize::from(*parser) % PARSERS.len()](rest);
    }
}

/// The memory that [`parsers_are_total`] may use. The constant covers the definitions, which are parsed on first use.
pub fn memory_limit(input: &[u8]) -> usize {
    let expanded = match input.first().map(|parser| usize::from(*parser) % PARSERS.len()) {
        // Compressed records, the repeated rows of a dump, and compressed rows.
        Some(0) => 5 * (32 << 20),
        Some(2) if input.contains(&b'*') => 3 * pasted::LIMIT as usize,
        Some(7) => 256 << 20,
        _ => 0,
    };
    (8 << 20) + 1000 * input.len() + expanded
}

/// Each format of `decode` works, and its JSON is JSON.
fn is_shown(message: Message<'_>) {
    let (protocol, mut redacted) = (definitions::bundled(), Vec::new());
    let message = message.redacted(&mut redacted).abridged().remembering_lines(protocol);
    let length = message.bytes().len();
    message
        .each_line(None, &mut |line| assert!(line.span.start <= line.span.end && line.span.end <= length, "{line:?}"));
    show::byte_rows(&message, &mut std::io::sink()).expect("a sink takes all");
    show::object_tree(&message, Some(protocol), 100, &mut std::io::sink()).expect("a sink takes all");
    if let Some(body) = message.body().filter(|_| message.errors().is_empty()) {
        let mut json = Cursor::new([0; 32 << 10]);
        if message.write_opened(body, &mut json).is_ok() {
            parsed(&json.get_ref()[..json.position() as usize]);
        }
    }
}

fn parsed(json: &[u8]) -> Json {
    serde_json::from_slice(json).unwrap_or_else(|error| panic!("{error}: {}", json.escape_ascii()))
}

/// Returns the messages with their kinds. Each must be one whole frame.
fn frames(capture: &Capture) -> Vec<(MessageKind, Vec<u8>)> {
    assert!(capture.messages.is_sorted_by_key(|message| message.packet), "the messages are not in order");
    let frame = |message: &capture::Captured| {
        let bytes = capture.bytes(message);
        assert_eq!(bytes[..4], (bytes.len() as u32 - 4).to_be_bytes(), "a message is not one frame");
        (message.spec.kind, bytes.to_vec())
    };
    capture.messages.iter().map(frame).collect()
}

/// Returns the messages of a capture that is read in windows of this size, and whether it is valid.
fn in_windows(mut file: &[u8], size: usize) -> (Vec<(MessageKind, Vec<u8>)>, bool) {
    let (mut found, length) = (Vec::new(), file.len());
    let read = capture::windows(&mut file, &[], definitions::bundled(), size, &mut |part| {
        found.extend(frames(part));
        true
    });
    assert!(found.iter().map(|(_, frame)| frame.len()).sum::<usize>() <= length, "messages were made up");
    (found, read.is_ok())
}

/// The input is the size of a window, and a capture.
fn any_capture(input: &[u8]) {
    let Some((size, file)) = input.split_first() else { return };
    let protocol = definitions::bundled();
    assert!(capture::payload(file).is_none_or(|payload| payload.len() < file.len()));
    let whole = capture::read(file, &[], protocol);
    assert_eq!(in_windows(file, 8 * usize::from(*size)).1, whole.is_ok(), "the window decides whether it is valid");
    let Ok(whole) = whole else { return };
    for (message, (_, bytes)) in whole.messages.iter().zip(frames(&whole)) {
        let read = Message::read(protocol, &message.spec, message.version, Parts { size: true, header: true }, &bytes);
        is_shown(read.expect("a captured message has a definition").with_offsets());
    }
}

/// A conversation comes back however its segments are cut, repeated and swapped. The input is the size of a window, that
/// of a segment, and for each exchange a line with the bodies.
fn written_capture(input: &[u8]) {
    let [window, segment, lines @ ..] = input else { return };
    let ends: [SocketAddr; 2] = [([127, 0, 0, 1], 50_000).into(), ([127, 0, 0, 1], 9092).into()];
    let (mut file, mut sent) = (Vec::new(), Vec::new());
    let mut writer = capture::Writer::new(&mut file).expect("a vector takes all");
    writer.open(ends[0], ends[1]).expect("a vector takes all");
    for (id, body) in (0_i32..16).zip(lines.split(|byte| *byte == b'\n')) {
        // Heartbeat v0 without a client id.
        let request = [&[0, 12, 0, 0][..], &id.to_be_bytes(), &[0xff, 0xff], body].concat();
        let response = [&id.to_be_bytes()[..], body].concat();
        for (from, kind, content) in [(0, MessageKind::Request, request), (1, MessageKind::Response, response)] {
            let frame = [&(content.len() as u32).to_be_bytes()[..], &content].concat();
            for piece in frame.chunks(usize::from(*segment).max(1 + frame.len() / 16)) {
                writer.data(ends[from], ends[1 - from], piece).expect("a vector takes all");
            }
            sent.push((kind, frame));
        }
    }
    writer.close(ends[0], ends[1]).expect("a vector takes all");
    let (header, mut rest) = file.split_at(24);
    let mut packets = Vec::new();
    while let Some(length) = rest.get(8..).and_then(<[u8]>::first_chunk).map(|length| u32::from_le_bytes(*length)) {
        packets.extend(rest.split_off(..16 + length as usize));
    }
    let joined = |packets: &[&[u8]]| [header, &packets.concat()].concat();
    let repeated = packets.iter().zip(lines.iter().chain([0].iter().cycle()));
    let repeated: Vec<&[u8]> = repeated.flat_map(|(packet, byte)| vec![*packet; 1 + usize::from(byte & 1)]).collect();
    assert_eq!(in_windows(&joined(&repeated), 8 * usize::from(*window)), (sent.clone(), true));
    // The handshake stays in place.
    let data = &mut packets[3..];
    lines.iter().take(data.len()).enumerate().for_each(|(at, byte)| data.swap(at, usize::from(*byte) % data.len()));
    let (mut found, is_valid) = in_windows(&joined(&packets), usize::MAX);
    for frames in [&mut found, &mut sent] {
        frames.sort_by_key(|(kind, frame)| (*kind == MessageKind::Request, frame.clone()));
    }
    assert_eq!((found, is_valid), (sent, true), "segments out of order");
}

fn any_paste(content: &[u8]) {
    if let Ok(bytes) = pasted::read(content.to_vec()) {
        // Only `*` in a dump stands for more bytes than it has.
        let most = if content.contains(&b'*') { pasted::LIMIT as usize } else { 0 };
        assert!(bytes.len() <= content.len() + most, "bytes were made up");
    }
    if let Some(Ok(parts)) = pasted::text_of(content).and_then(|text| pasted::stream(&text)) {
        assert!(parts.iter().map(|part| part.bytes.len()).sum::<usize>() <= content.len(), "bytes were made up");
        frames(&capture::of_parts(&parts, definitions::bundled()));
    }
}

/// Bytes come back from the forms in which programs print them.
fn written_paste(bytes: &[u8]) {
    let each = |form: fn(&u8) -> String, between: &str| bytes.iter().map(form).collect::<Vec<_>>().join(between);
    let text = |row: &[u8]| -> String {
        row.iter().map(|byte| if matches!(byte, b' '..=b'~') { char::from(*byte) } else { '.' }).collect()
    };
    let dump = |form: &dyn Fn(usize, &[u8]) -> String| -> String {
        bytes.chunks(16).enumerate().map(|(row, bytes)| form(16 * row, bytes)).collect()
    };
    let words = |row: &[u8], size| row.chunks(size).map(hex).collect::<Vec<_>>().join(" ");
    let forms = [
        hex(bytes),
        each(|byte| format!("{byte:02x}"), " "),
        each(|byte| format!("{byte:02X}"), ":"),
        format!("{bytes:?}"),
        format!("[{}]", each(|byte| byte.cast_signed().to_string(), ", ")),
        format!("[]byte{{{}}}", each(|byte| format!("{byte:#x}"), ", ")),
        // The size of a frame starts with a zero. Without any `\x`, a string counts as hex or base64.
        format!("b\"\\x00{}\"", bytes.escape_ascii()),
        // `xxd`, and `hexdump -C`.
        dump(&|at, row| format!("{at:08x}: {:39}  {}\n", words(row, 2), text(row))),
        dump(&|at, row| format!("{at:08x}  {:48}  |{}|\n", words(row, 1), text(row))),
    ];
    for form in forms {
        let expected = [&[0][..usize::from(form.starts_with("b\""))], bytes].concat();
        assert_eq!(pasted::parse(&form), Ok(expected), "{form}");
    }
}

fn any_properties(content: &[u8]) {
    let entry = String::from_utf8_lossy(content).into_owned();
    let settings = properties::parse(&entry).unwrap_or_default();
    // A key of librdkafka may become a longer one.
    assert!(settings.iter().map(|(key, value)| key.len() + value.len()).sum::<usize>() <= 3 * entry.len());
    for entry in settings.values().chain([&entry]) {
        let options = properties::jaas_options(entry).unwrap_or_default();
        assert!(options.iter().map(|(name, value)| name.len() + value.len()).sum::<usize>() <= entry.len());
    }
}

/// A key and a password come back from a file as `Properties.store` writes it, with a JAAS entry inside.
fn written_properties(input: &[u8]) {
    let text = String::from_utf8_lossy(input);
    let (key, password) = text.split_once('\0').unwrap_or(("", &text));
    let stored = |text: &str| -> String {
        let unit = |unit: u16| match char::from_u32(unit.into()) {
            Some(letter @ (' ' | '=' | ':' | '#' | '!' | '\\')) => format!("\\{letter}"),
            Some(letter @ '!'..='~') => letter.to_string(),
            _ => format!("\\u{unit:04X}"),
        };
        text.encode_utf16().map(unit).collect()
    };
    let quoted = password.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n").replace('\r', "\\r");
    let (key, entry) = (format!("{key}."), format!("a.Module required username=u password=\"{quoted}\";"));
    let file = format!("#comment\n{}={}\n", stored(&key), stored(&entry));
    let settings = properties::parse(&file).unwrap_or_else(|error| panic!("{error}: {file}"));
    assert_eq!(Vec::from_iter(&settings), [(&key, &entry)], "{file}");
    let options = properties::jaas_options(&entry).unwrap_or_else(|error| panic!("{error}: {entry}"));
    assert_eq!((options.len(), &*options["username"], &*options["password"]), (2, "u", password), "{entry}");
}

/// Rows that are accepted can be stored again, and every report can be made of them.
fn any_results(rows: &[u8]) {
    let Ok(results) = Results::from_jsonl(rows) else { return };
    let stored: String = results.lines().collect();
    let again = Results::from_jsonl(stored.as_bytes()).unwrap_or_else(|error| panic!("{error}: {stored}"));
    assert_eq!(again.lines().collect::<String>(), stored, "the rows changed in a round trip");
    is_summarized(&results);
    let (results, cases) = (results.sorted(), BTreeMap::new());
    let matrix = Summary::of(&results);
    parsed(matrix.to_json(&Default::default()).as_bytes());
    parsed(matrix.success.badge().as_bytes());
    report::render::markdown::render(&matrix, &cases);
    report::render::junit::render(&matrix, &cases);
    let page = report::render::html::render(&matrix, &cases);
    assert!(!page.contains("<hostile"), "text of the rows became markup");
    assert!(report::diff(&results, &results).is_empty(), "a run differs from itself");
}

/// What `verify` does with a bundle's rows.
fn is_summarized(results: &Results) {
    report::render::terminal::shown_cases(results);
    report::render::terminal::summary(results, &BTreeMap::new(), None);
    Summary::of(results);
}

/// Appends the hash to an archive whose comment is missing, and reads the bundle.
fn read_bundle(archive: &[u8]) -> Option<Results> {
    let hash = hex(&Sha256::new().chain_update(archive).chain_update([b'0'; 64]).finalize());
    let mut file = tempfile::NamedTempFile::new().expect("there is a temporary folder");
    file.write_all(&[archive, hash.as_bytes()].concat()).expect("it is writable");
    bundle::read(file.path()).ok()
}

fn any_bundle(archive: &[u8]) {
    read_bundle(archive).iter().for_each(is_summarized);
}

/// A bundle has the verdicts of the rows in it.
fn written_bundle(rows: &[u8]) {
    let mut archive = zip::ZipWriter::new(Cursor::new(Vec::new()));
    let options = zip::write::SimpleFileOptions::default().compression_method(zip::CompressionMethod::Stored);
    archive.start_file("results.jsonl", options).expect("a vector takes all");
    archive.write_all(rows).expect("a vector takes all");
    archive.set_raw_comment(Box::new([b'0'; 64])).expect("the comment is short");
    let bytes = archive.finish().expect("a vector takes all").into_inner();
    let Some(read) = read_bundle(&bytes[..bytes.len() - 64]) else { return };
    let plain = Results::from_jsonl(rows).unwrap_or_else(|error| panic!("only a bundle accepts the rows: {error}"));
    let verdicts =
        |results: &Results| -> Vec<_> { results.outcomes.iter().map(|one| (one.case.clone(), one.verdict)).collect() };
    assert_eq!((verdicts(&read), &read.peers), (verdicts(&plain), &plain.peers));
    is_summarized(&read);
}

/// The input is the length of a key, the key, and the value. A record opens exactly if its halves decode alone.
fn any_offsets_record(input: &[u8]) {
    let Some((key, value)) = input.split_first().and_then(|(length, rest)| rest.split_at_checked((*length).into()))
    else {
        return;
    };
    let (record, mut json) =
        (show::offsets::Record { offset: 0, timestamp: 0, key: Some(key), value: Some(value) }, Vec::new());
    let is_valid = record.write(&mut json).expect("a vector takes all");
    let json = parsed(&json);
    assert_eq!(is_valid, json.get("Error").is_none(), "{json}");
    for (name, what, bytes) in [("Key", Alone::OffsetsKey, key), ("Value", Alone::OffsetsValue(key), value)] {
        let message = Message::read_alone(what, bytes).ok();
        let decodes = message.as_ref().is_some_and(|message| message.errors().is_empty());
        assert_eq!(json[name]["hex"] == hex(bytes), !decodes, "{name}: {json}");
        message.into_iter().for_each(is_shown);
    }
}

/// A subscription or an assignment that opens is encoded to the same bytes.
fn any_consumer_bytes(bytes: &[u8]) {
    for (name, what) in [("subscription", Alone::Subscription), ("assignment", Alone::Assignment)] {
        let message = Message::read_alone(what, bytes).ok();
        if let Some(json) = show::consumer::to_json(name, bytes) {
            assert_eq!(show::consumer::from_json(name, &json).as_deref(), Ok(bytes), "{json}");
            assert!(message.as_ref().is_some_and(Message::is_valid), "it is not valid alone: {json}");
        }
        message.into_iter().for_each(is_shown);
    }
}
