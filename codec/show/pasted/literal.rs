//! Parses bytes as programming languages print or declare them: lists of numbers, and calls around a string.

use super::quoted;

/// Returns the string inside `bytearray(...)` and similar calls, and the digits inside quotes or Node's `<Buffer ...>`.
pub(super) fn unwrapped(text: &str) -> &str {
    let text = text.trim();
    let within = |start: &str, end: &str| text.strip_prefix(start)?.trim_end_matches([';', ',']).strip_suffix(end);
    if let Some(inner) = within("<Buffer", ">") {
        return inner;
    }
    let call = ["bytearray(", "bytes(", "bytes.fromhex(", "bytearray.fromhex(", "[]byte(", "Bytes("].into_iter();
    let of_node = ["'hex')", "\"hex\")", "'base64')", "\"base64\")"].into_iter();
    let inner = call.filter_map(|start| within(start, ")"));
    let mut inner = inner.chain(of_node.filter_map(|end| within("Buffer.from(", end)?.trim_end().strip_suffix(',')));
    if let Some(inner) = inner.next() {
        return unwrapped_string(inner.trim());
    }
    unwrapped_string(text)
}

/// Removes the quotes around hex or base64. A string with escapes keeps them.
fn unwrapped_string(text: &str) -> &str {
    let inner = ['"', '\'', '`'].into_iter().find_map(|quote| text.strip_prefix(quote)?.strip_suffix(quote));
    inner.filter(|inner| !inner.contains(['\\', '"', '\''])).unwrap_or(text)
}

/// Removes comments of the forms `// ...`, `# ...` and `/* ... */`, except inside a character such as `'#'`.
pub(super) fn without_comments(text: &str) -> String {
    let (mut kept, mut rest) = (String::with_capacity(text.len()), text);
    while let Some(at) = rest.find(['/', '#', '\'']) {
        kept += &rest[..at];
        rest = &rest[at..];
        let end = |mark: &str, more: usize| rest.find(mark).map_or(rest.len(), |at| at + more);
        let (length, is_comment) = match rest.as_bytes() {
            [b'/', b'/', ..] | [b'#', ..] => (end("\n", 0), true),
            [b'/', b'*', ..] => (end("*/", 2), true),
            [b'\'', one, b'\'', ..] if one.is_ascii() => (3, false),
            _ => (1, false),
        };
        kept += if is_comment { " " } else { &rest[..length] };
        rest = &rest[length..];
    }
    kept + rest
}

/// Returns the elements of the list in `text`, if it has one. What stands before the list is a type or a name.
pub(super) fn list_in(text: &str) -> Option<&str> {
    // Erlang and Elixir have binaries, and Kotlin and Scala have calls.
    for (open, close) in
        [("<<", ">>"), ("byteArrayOf(", ")"), ("Array[Byte](", ")"), ("Array(", ")"), ("ByteString(", ")")]
    {
        let value = text.rsplit_once("= ").map_or(text, |(_, value)| value).trim().trim_end_matches(['.', ';']);
        if let Some(elements) = value.strip_prefix(open).and_then(|rest| rest.strip_suffix(close)) {
            return Some(elements);
        }
    }
    // Node's JSON has its list in brackets inside braces. C, Go and Java have brackets in the type, before braces.
    let (open, close) = if text.contains('{') && !text.contains("\"data\"") { ('{', '}') } else { ('[', ']') };
    // A Rust declaration has brackets in its type too.
    let start = text.find("= ").filter(|at| text[*at..].contains(open) && !text[..*at].contains('\'')).unwrap_or(0);
    let start = start + text[start..].find(open)? + 1;
    Some(&text[start..text.rfind(close).filter(|end| *end >= start)?])
}

/// Parses numbers and characters. Numbers are decimal, unless one of them can only be hex, as in Rust's `{:02x?}`.
pub(super) fn list(elements: &str) -> Result<Vec<u8>, String> {
    let mut words = Vec::new();
    let mut rest = elements;
    loop {
        rest = rest.trim_start_matches(|letter: char| letter == ',' || letter.is_whitespace());
        if let Some(after) = rest.strip_prefix("(byte)") {
            rest = after;
            continue;
        }
        let length = match rest.as_bytes() {
            [] => break,
            [b'\'', one, b'\'', ..] if one.is_ascii() => 3,
            [b'b', b'\'', one, b'\'', ..] if one.is_ascii() => 4,
            _ => rest.find(|letter: char| letter == ',' || letter.is_whitespace()).unwrap_or(rest.len()),
        };
        words.push(&rest[..length]);
        rest = &rest[length..];
    }
    let is_only_hex = |word: &&str| {
        let is_padded = word.len() == 2 && word.starts_with('0');
        word.len() <= 2
            && word.bytes().all(|digit| digit.is_ascii_hexdigit())
            && (is_padded || word.parse::<u8>().is_err())
    };
    let radix = if words.iter().any(is_only_hex) { 16 } else { 10 };
    let wrong = |word: &str| match radix {
        16 => format!("{} is not a byte in hex, which other elements of the list are", quoted(word)),
        _ => format!("{} is not a byte: a list has numbers from -128 to 255", quoted(word)),
    };
    let mut bytes = Vec::new();
    for word in words {
        match word.strip_prefix("0x").or_else(|| word.strip_prefix("0X")) {
            // Leading zeros are bytes too.
            Some(digits) if digits.len() > 2 && !digits.ends_with("u8") => {
                bytes.extend(codec::parse_hex(digits).map_err(|error| format!("{}: {error}", quoted(word)))?);
            }
            _ => bytes.push(byte(word, radix).ok_or_else(|| wrong(word))?),
        }
    }
    Ok(bytes)
}

fn byte(word: &str, radix: u32) -> Option<u8> {
    if let [b'\'', one, b'\''] | [b'b', b'\'', one, b'\''] = word.as_bytes() {
        return Some(*one);
    }
    let number = word.strip_suffix("u8").map_or(word, |number| number.trim_end_matches('_'));
    match number.strip_prefix("0x").or_else(|| number.strip_prefix("0X")) {
        Some(digits) => u8::from_str_radix(digits, 16).ok(),
        // C, Go and Java read such a number as octal, and other languages as decimal.
        None if radix == 10 && number.len() > 1 && number.starts_with('0') => None,
        None => u8::from_str_radix(number, radix)
            .ok()
            .or_else(|| Some(number.parse::<i8>().ok().filter(|_| radix == 10)?.cast_unsigned())),
    }
}

#[cfg(test)]
mod tests {
    use crate::pasted::{parse, read};

    /// How each program prints or declares these bytes.
    const BYTES: [u8; 6] = [0, 7, 200, b'a', b'#', 16];
    const FORMS: &[&str] = &[
        "[0 7 200 97 35 16]",
        "[]byte{0x0, 0x7, 0xc8, 0x61, 0x23, 0x10}",
        "[6]uint8{0x0, 0x7, 0xc8, 0x61, 0x23, 0x10}",
        "frame := []byte{\n\t0x00, 7, // a [list], {too}\n\t200, 'a', '#', /* size */ 16,\n}",
        r#""\x00\a\xc8a#\x10""#,
        r#"[]byte("\x00\a\xc8a#\x10")"#,
        "[0, 7, 200, 97, 35, 16]",
        "[\n    0,\n    7,\n    200,\n    97,\n    35,\n    16,\n]",
        "[00, 07, c8, 61, 23, 10]",
        "[0, 7, C8, 61, 23, 10]",
        "{0x0007, 0xc8612310}",
        "vec![0u8, 7, 200, b'a', b'#', 0x10]",
        "let frame: [u8; 6] = [0, 7, 200, 97, 35, 16];",
        r#"b"\0\x07\xc8a#\x10""#,
        "[0, 7, -56, 97, 35, 16]",
        "byte[] frame = new byte[] {0, 7, (byte) 0xc8, 'a', 35, 16};",
        r"bytearray(b'\x00\x07\xc8a#\x10')",
        "bytes([0, 7, 200, 97, 35, 16])",
        "bytes.fromhex('0007c8 612310')",
        "'0007c8612310'",
        "<Buffer 00 07 c8 61 23 10>",
        "Uint8Array(6) [ 0, 7, 200, 97, 35, 16 ]",
        r#"{"type":"Buffer","data":[0,7,200,97,35,16]}"#,
        "Buffer.from('0007c8612310', 'hex');",
        r#""AAfIYSMQ""#,
        "00-07-C8-61-23-10",
        "<<0,7,200,97,35,16>>",
        "Frame = <<0, 7, 200,\n  97, 35, 16>>.",
        "val frame = byteArrayOf(0, 7, -56, 97, 35, 16)",
        "Array[Byte](0, 7, -56, 97, 35, 16)",
        "ByteString(0, 7, -56, 97, 35, 16)",
        r#""\000\007\310" "a#\020""#,
        r#"sendto(3, "\0\7\310a#\20", 6, MSG_NOSIGNAL, NULL, 0) = 6"#,
        r"printf '\000\007\310\141\043\020' | nc localhost 9092",
        "frame := \"\\x00\\x07\" + // the key\n\t\"\\xc8a#\\x10\"",
        "frame = (b'\\x00\\x07\\xc8'\n    b'a#\\x10')",
        r#""\u0000\u0007\u00c8a#\u0010""#,
        r#""\0\u{7}\u{c8}a#\u{10}""#,
        r#""\\x00\\x07\\xc8a#\\x10""#,
        r"\000\007\310a#\020",
        "String hex = \"0007c8\"\n    + \"612310\";",
        "0007 # the key\nc8 // a flag\n612310",
    ];

    #[test]
    fn every_form_gives_the_same_bytes_in_every_encoding() {
        for form in FORMS {
            assert_eq!(parse(form).as_deref(), Ok(&BYTES[..]), "{form}");
            let text = format!("\u{feff}{}\r\n", form.replace('\n', "\r\n"));
            let wide = |order: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(order).collect::<Vec<u8>>();
            for file in [text.clone().into(), wide(u16::to_le_bytes), wide(u16::to_be_bytes)] {
                assert_eq!(read(file).as_deref(), Ok(&BYTES[..]), "{form}");
            }
        }
    }

    #[test]
    fn a_print_that_lacks_bytes_or_has_two_readings_is_refused() {
        for (text, why) in [
            ("<Buffer 00 07 ... 12 more bytes>", "shortened"),
            ("Uint8Array(120) [ 0, 7, ... 118 more items ]", "shortened"),
            ("<<0,7,200,...>>", "shortened"),
            ("[B@1b6d3586", "Arrays.toString"),
            // Python's `hexlify` returns this, but the digits could also be the bytes.
            ("b'0007'", "not a hex digit"),
            ("[0, 256]", "-128 to 255"),
            ("[0a, 200]", "in hex"),
            ("{0, 010}", "not a byte"),
            ("[1, 2] [3]", "not a byte"),
            (r"{'\x00', 1}", "outside the quotes"),
            (r#"write(3, "\0\0\0\32"..., 30) = 30"#, "shortened"),
            (r#""\u0100""#, "not a byte"),
        ] {
            let error = parse(text).unwrap_err();
            assert!(error.contains(why), "{text}: {error}");
        }
    }
}
