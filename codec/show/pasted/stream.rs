//! Parses both directions of a connection, as Wireshark's "Follow TCP Stream" and `tshark -z follow` print them.

use base64::Engine as _;

use super::{follows, literal, offset, row};

/// Bytes that one end sent without an interruption.
#[derive(Debug, PartialEq, Eq)]
pub struct Part {
    /// Whether the second end sent them. That is usually the server.
    pub is_second: bool,
    /// The bytes.
    pub bytes: Vec<u8>,
}

/// Returns the parts of a followed stream, or `None` if the text is not one. It knows the forms "Hex Dump", "C Arrays"
/// and "YAML", and tshark's "raw".
pub fn stream(text: &str) -> Option<Result<Vec<Part>, String>> {
    let lines = text.lines().filter(|line| !line.trim().is_empty());
    // Elsewhere in a line, such words may be data: in a string, or in the text column of a dump.
    let has_line = |start: &str| text.contains(start) && lines.clone().any(|line| line.trim_start().starts_with(start));
    if has_line("char peer0_0[]") || has_line("char peer1_0[]") {
        return Some(arrays(text));
    }
    if has_line("data: !!binary") && text.contains("peer:") {
        return Some(yaml(text));
    }
    if let Some(mode) = lines.clone().take(2).find_map(|line| line.trim().strip_prefix("Follow: ")) {
        let rows = lines.skip_while(|line| !line.trim_start().starts_with("Node 1:")).skip(1);
        let rows: Vec<&str> = rows.take_while(|line| !line.starts_with("===")).collect();
        return Some(match mode.rsplit(',').next() {
            Some("hex") => dump(&rows, 0),
            Some("raw") => rows
                .iter()
                .map(|line| Ok(Part { is_second: indent(line) > 0, bytes: codec::parse_hex(line)? }))
                .collect(),
            _ => Err(format!("tshark's {mode} loses bytes: use follow,tcp,hex")),
        });
    }
    // The offsets of each direction start at zero.
    let mut starts =
        lines.clone().filter(|line| offset(line).is_some_and(|(digits, ..)| digits == "00000000")).map(indent);
    let (one, other) = (starts.next()?, starts.next()?);
    (one != other).then(|| dump(&lines.collect::<Vec<_>>(), one.min(other)))
}

fn indent(line: &str) -> usize {
    line.len() - line.trim_start().len()
}

/// Parses a hex dump in which the rows of the second end are indented beyond `margin`.
fn dump(rows: &[&str], margin: usize) -> Result<Vec<Part>, String> {
    let (mut parts, mut lengths): (Vec<Part>, _) = (Vec::new(), [0, 0]);
    for (index, line) in rows.iter().enumerate() {
        let place = |error: &str| format!("row {} of the stream: {error}", index + 1);
        let (digits, _, rest) = offset(line).ok_or_else(|| place("the offset is missing"))?;
        let is_second = indent(line) > margin;
        let (length, mut bytes) = (&mut lengths[usize::from(is_second)], Vec::new());
        if !follows("0", digits, *length) {
            return Err(place(&format!("offset {digits} after {length} bytes; give the whole stream")));
        }
        row(rest, &mut bytes).map_err(|error| place(&error))?;
        *length += bytes.len();
        match parts.last_mut().filter(|last| last.is_second == is_second) {
            Some(last) => last.bytes.append(&mut bytes),
            None => parts.push(Part { is_second, bytes }),
        }
    }
    Ok(parts)
}

/// Parses `char peer0_0[] = { ... };` and the arrays after it.
fn arrays(text: &str) -> Result<Vec<Part>, String> {
    let part = |array: &str| {
        let elements = literal::without_comments(array);
        let bytes = literal::list(literal::list_in(&elements).ok_or("an array of the stream is not complete")?)?;
        Ok(Part { is_second: array.starts_with('1'), bytes })
    };
    text.split("char peer").skip(1).map(part).collect()
}

/// Parses the list of packets, each with `peer` and `data` in base64.
fn yaml(text: &str) -> Result<Vec<Part>, String> {
    let part = |packet: &str| {
        let (keys, data) = packet.split_once("!!binary |").ok_or("a packet of the stream has no data")?;
        let data: String = data.split_whitespace().take_while(|word| !word.starts_with("=====")).collect();
        let bytes = base64::engine::general_purpose::STANDARD
            .decode(data)
            .map_err(|error| format!("invalid base64: {error}"))?;
        Ok(Part { is_second: keys.contains("peer: 1"), bytes })
    };
    text.split("- packet:").skip(1).map(part).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn data_that_has_the_words_of_a_stream_is_no_stream() {
        for text in [r"b'\x00 peer: 1 data: !!binary |'", "0000: 6368 6172 2070 6565 7230 5f30 5b5d  char peer0_0[]"] {
            assert_eq!(stream(text), None, "{text}");
        }
    }

    #[test]
    fn each_form_of_a_followed_stream_gives_the_same_parts() {
        let tshark = |mode: &str, rows: &str| {
            format!(
                "\n=====\nFollow: tcp,{mode}\nFilter: tcp.stream eq 0\nNode 0: 127.0.0.1:5\nNode 1: 127.0.0.1:9092\n{rows}=====\n"
            )
        };
        let hex = "00000000  00 61      .a\n\t00000000  62 63      bc\n00000002  ff         .\n";
        for form in [
            hex.to_owned(),
            hex.replace('\t', "    ").replace('\n', "\r\n"),
            format!("  {}", hex.replace('\n', "\n  ")),
            tshark("hex", hex),
            tshark("raw", "0061\n\t6263\nff\n"),
            "char peer0_0[] = { /* Packet 4 */\n0x00, 0x61 };\nchar peer1_0[] = { /* Packet 6 */\n0x62, 0x63 };\nchar peer0_1[] = {\n0xff };".to_owned(),
            [(0, "AGE="), (1, "YmM="), (0, "/w==")].iter().fold("peers:\n  - peer: 0\n  - peer: 1\npackets:\n".to_owned(), |text, (peer, data)| {
                format!("{text}  - packet: 1\n    peer: {peer}\n    timestamp: 1.5\n    data: !!binary |\n      {data}\n")
            }),
        ] {
            let parts: Vec<_> = stream(&form).unwrap().unwrap().into_iter().map(|part| (part.is_second, part.bytes)).collect();
            assert_eq!(parts, [(false, b"\0a".to_vec()), (true, b"bc".to_vec()), (false, vec![255])], "{form}");
        }
        assert!(stream(&tshark("ascii", "2\n.a\n")).unwrap().unwrap_err().contains("loses bytes"));
        assert!(stream(&hex.replace("00000002", "00000005")).unwrap().unwrap_err().contains("whole stream"));
    }
}
