//! Parses bytes that users paste: common hex formats, dumps with offsets and text, escaped strings, lists, and base64.

mod escaped;
mod literal;
mod stream;
mod surrounded;

pub use stream::{Part, stream};
pub use surrounded::dumps;

use base64::Engine as _;
use codec::parse_hex;
use std::borrow::Cow;

/// The maximum size of a message from a user. Without a limit, a dump's offsets could claim any size.
pub const LIMIT: u64 = 256 << 20;

/// Parses a file's content if it is text, and otherwise returns it unchanged. A raw frame is never mistaken for text,
/// because its size prefix contains control characters.
pub fn read(content: Vec<u8>) -> Result<Vec<u8>, String> {
    if content.starts_with(&[0x1f, 0x8b, 8]) {
        return Err("the input is compressed; decompress it first with gunzip".to_owned());
    }
    match text_of(&content) {
        Some(text) => parse(&text),
        None => Ok(content),
    }
}

/// Returns a file's content as text, unless it is raw bytes.
pub fn text_of(content: &[u8]) -> Option<Cow<'_, str>> {
    // A raw body may start like a byte order mark.
    let is_text = |text: &Cow<str>| text.len() == content.len() || text.starts_with(|first: char| first.is_ascii());
    let is_control = |letter: char| letter.is_control() && !letter.is_whitespace();
    // An escape counts as text only where it starts a terminal's colour.
    let has_no_controls = |text: &Cow<str>| text.split("\u{1b}[").all(|part| !part.contains(is_control));
    crate::text::decoded(content).filter(is_text).filter(has_no_controls).map(plain)
}

/// Removes a terminal's colours, and turns the line ends of old Macs into the usual ones.
fn plain(text: Cow<'_, str>) -> Cow<'_, str> {
    if !text.contains(['\u{1b}', '\r']) {
        return text;
    }
    anstream::adapter::strip_str(&text).to_string().replace("\r\n", "\n").replace('\r', "\n").into()
}

/// Detects the format of `text` and returns the bytes that it represents.
pub fn parse(text: &str) -> Result<Vec<u8>, String> {
    match stream(text).transpose()? {
        Some(parts) if parts.iter().all(|part| part.is_second == parts[0].is_second) => {
            return Ok(parts.into_iter().flat_map(|part| part.bytes).collect());
        }
        Some(_) => return Err("the text has both directions of a connection: give one message".to_owned()),
        None => {}
    }
    if is_dump(text) {
        return dump(text).or_else(|error| only_dump(text).unwrap_or(Err(error)));
    }
    let bare = literal::unwrapped(text);
    if bare.starts_with("[B@") {
        Err("this is the address of a Java array: print it with Arrays.toString".to_owned())
    } else if bare.contains("... ") && bare.contains(" more ") && !escaped::has_escapes(bare) {
        Err("the print is shortened: print the whole buffer with toString('hex')".to_owned())
    } else if bare.ends_with("...>>") {
        Err("the print is shortened: print the whole binary with binary:encode_hex or Base.encode16".to_owned())
    } else if let Some(bytes) =
        digits(bare).ok().filter(|bytes| !bytes.is_empty()).or_else(|| digits(&escaped::joined(bare)?).ok())
    {
        Ok(bytes)
    } else if escaped::has_escapes(bare) {
        escaped::parse(bare).or_else(|error| only_dump(text).unwrap_or(Err(error)))
    } else if let Some(bytes) = only_dump(text) {
        bytes
    } else {
        literal::list_in(&literal::without_comments(bare)).map_or_else(|| digits(bare), literal::list)
    }
}

/// The bytes of the one dump among other text, if there is any.
fn only_dump(text: &str) -> Option<Result<Vec<u8>, String>> {
    let mut dumps = dumps(text);
    let last = dumps.pop()?;
    Some(if dumps.is_empty() { Ok(last) } else { Err(format!("there are {} dumps: give one dump", dumps.len() + 1)) })
}

/// Parses base64, or hex with comments.
fn digits(text: &str) -> Result<Vec<u8>, String> {
    if !is_base64(text) {
        return hex(&literal::without_comments(text));
    }
    let text: String = text.split_whitespace().collect();
    base64::engine::general_purpose::STANDARD.decode(text).map_err(|error| format!("invalid base64: {error}"))
}

/// Parses hex digits with arbitrary white space, or whole bytes that are separated by colons or hyphens, or prefixed with `0x`.
fn hex(text: &str) -> Result<Vec<u8>, String> {
    let marked = text.contains("0x") || text.contains("0X");
    if !marked && !text.contains([':', '-']) {
        return parse_hex(text);
    }
    let apart = |character: char| character.is_whitespace() || ":-".contains(character) || marked && character == ',';
    let mut bytes = Vec::new();
    for word in text.split(apart).filter(|word| !word.is_empty()) {
        match word.strip_prefix("0x").or_else(|| word.strip_prefix("0X")) {
            Some(digit) if digit.len() == 1 => bytes.extend(parse_hex(&format!("0{digit}"))?),
            digits => {
                bytes.extend(parse_hex(digits.unwrap_or(word)).map_err(|error| format!("{}: {error}", quoted(word)))?)
            }
        }
    }
    Ok(bytes)
}

/// Names a word in an error. A long one may be a password, as text or in hex.
fn quoted(word: &str) -> String {
    match word.chars().count() {
        ..=5 => format!("{word:?}"),
        count => format!("a word of {count} characters"),
    }
}

/// Distinguishes base64 from hex with a typo: base64 must have padding or three distinct non-hex characters.
fn is_base64(text: &str) -> bool {
    let text = text.trim_end();
    let mut others: Vec<u8> = Vec::new();
    for byte in text.bytes().filter(|byte| !byte.is_ascii_hexdigit() && !matches!(byte, b'\r' | b'\n')) {
        if !byte.is_ascii_alphanumeric() && !matches!(byte, b'+' | b'/' | b'=') {
            return false;
        }
        if others.len() < 3 && !others.contains(&byte) {
            others.push(byte);
        }
    }
    others.len() == 3 || text.ends_with('=')
}

/// Splits a dump row into the digits of its offset, whether a colon follows them, and the rest.
fn offset(row: &str) -> Option<(&str, bool, &str)> {
    let row = row.trim_start();
    let (word, rest) = row.split_at(row.find(char::is_whitespace).unwrap_or(row.len()));
    let digits = word.strip_suffix(':').unwrap_or(word);
    let colon = digits.len() < word.len();
    let digits = digits.strip_prefix("0x").unwrap_or(digits);
    // Each row is compared with the first offset, so that must be short.
    let valid = (4..=22).contains(&digits.len()) && digits.bytes().all(|digit| digit.is_ascii_hexdigit());
    valid.then_some((digits, colon, rest))
}

/// Whether the offset `digits` equals `first` + `length` in hex, decimal or octal (which `od` uses).
fn follows(first: &str, digits: &str, length: usize) -> bool {
    let number = |digits, radix| u64::from_str_radix(digits, radix).ok();
    [16, 8, 10].into_iter().any(|radix| {
        number(first, radix).is_some_and(|first| number(digits, radix) == first.checked_add(length as u64))
    })
}

/// Whether the first word is an offset. It could also be data, such as a frame size, so this requires evidence.
fn is_dump(text: &str) -> bool {
    let mut rows = text.lines().filter(|row| !row.trim().is_empty());
    let Some((first, colon, rest)) = rows.next().and_then(offset) else { return false };
    let mut bytes = Vec::new();
    let has_text = row(rest, &mut bytes);
    colon
        || has_text == Ok(true)
        || first.len() % 2 == 1 && first.bytes().all(|digit| digit == b'0') && !rest.is_empty()
        || !bytes.is_empty() && rest.starts_with("   ")
        || !bytes.is_empty() && rows.next().and_then(offset).is_some_and(|(next, ..)| follows(first, next, bytes.len()))
}

/// Parses the output of `xxd`, `hexdump -C`, `od -tx1`, `tcpdump -x` and Wireshark, with or without a text column.
fn dump(text: &str) -> Result<Vec<u8>, String> {
    let (mut bytes, mut first, mut width, mut repeated) = (Vec::new(), None, 0, false);
    for (index, line) in text.lines().enumerate().filter(|(_, line)| !line.trim().is_empty()) {
        let place = |error: &str| format!("line {} of the dump: {error}", index + 1);
        if line.trim() == "*" {
            repeated = true;
            continue;
        }
        let (digits, colon, rest) = offset(line).ok_or_else(|| place("the offset is missing"))?;
        let first = *first.get_or_insert(digits);
        if std::mem::take(&mut repeated) {
            // An eight-digit offset is hexadecimal. The offsets of `od` may be octal or decimal.
            let number = |digits: &str| u64::from_str_radix(digits, 16).ok().filter(|_| digits.len() == 8);
            let end = number(digits).zip(number(first)).and_then(|(end, first)| end.checked_sub(first));
            let end = end.filter(|&end| end <= LIMIT && width > 0);
            let end = end.ok_or_else(|| place("repeated rows were omitted (*); dump all rows, e.g. with od -v"))?;
            let (from, end) = (bytes.len() - width, end as usize);
            while bytes.len() < end {
                bytes.extend_from_within(from..bytes.len().min(from + end - bytes.len()));
            }
        }
        if !follows(first, digits, bytes.len()) {
            let before = bytes.len();
            return Err(place(&format!("offset {digits} after {before} bytes; give one dump, without gaps")));
        }
        let start = bytes.len();
        let has_text = row(rest, &mut bytes).map_err(|error| place(&error))?;
        if !colon && !has_text && rest.split_whitespace().any(|word| word.len() > 2) {
            return Err(place("words may have their bytes swapped; dump single bytes with hexdump -C or od -tx1"));
        }
        width = bytes.len() - start;
    }
    Ok(bytes)
}

/// Appends the bytes of a row, and returns whether the row has a text column. That column may look like hex, so it is
/// recognized by comparing it with the bytes.
fn row(row: &str, bytes: &mut Vec<u8>) -> Result<bool, String> {
    /// `xxd` has at most this many bytes in a row. The comparison after each word of a longer one would take quadratic time.
    const WIDEST: usize = 256;
    let (start, mut left) = (bytes.len(), row);
    loop {
        let rest = left.trim_start();
        if rest.is_empty() {
            return Ok(false);
        }
        if left.len() - rest.len() > 1
            && (1..=WIDEST).contains(&(bytes.len() - start))
            && is_text_of(rest, &bytes[start..])
        {
            return Ok(true);
        }
        let (word, after) = rest.split_at(rest.find(char::is_whitespace).unwrap_or(rest.len()));
        bytes.extend(parse_hex(word).map_err(|error| format!("{}: {error}", quoted(word)))?);
        left = after;
    }
}

/// Whether `text` is the text column for `bytes`. Spaces and dots are ignored, because `tcpdump` shows a space as a dot
/// and some tools trim spaces.
fn is_text_of(text: &str, bytes: &[u8]) -> bool {
    let counts = |character: &char| !matches!(character, ' ' | '.' | '·');
    let shown = || bytes.iter().filter(|byte| byte.is_ascii_graphic()).map(|&byte| char::from(byte)).filter(counts);
    let same = |text: &str| text.chars().filter(counts).eq(shown());
    let between = |open, close| text.trim_end().strip_prefix(open).and_then(|text| text.strip_suffix(close));
    same(text.trim_end()) || between('|', '|').or_else(|| between('>', '<')).is_some_and(same)
}

#[cfg(test)]
mod tests {
    use super::*;

    const BYTES: &[u8] = b"\x00\x00\x00\x1d\x00\x21\x00\x02\x00\x00\x00\x07\x00\x07\x61\x64\x6d\x69\x6e\x2d\x31\x00\x02\x02\x00\x03\x74\x31\x7c\x01\x01\x20\x00";

    /// The same bytes as each tool prints them.
    const FORMS: &str = r#"
== xxd
00000000: 0000 001d 0021 0002 0000 0007 0007 6164  .....!........ad
00000010: 6d69 6e2d 3100 0202 0003 7431 7c01 0120  min-1.....t1|.. 
00000020: 00                                       .

== xxd -p
0000001d0021000200000007000761646d696e2d31000202000374317c01
012000

== hexdump -C
00000000  00 00 00 1d 00 21 00 02  00 00 00 07 00 07 61 64  |.....!........ad|
00000010  6d 69 6e 2d 31 00 02 02  00 03 74 31 7c 01 01 20  |min-1.....t1|.. |
00000020  00                                                |.|
00000021

== od -tx1
0000000 00 00 00 1d 00 21 00 02 00 00 00 07 00 07 61 64
0000020 6d 69 6e 2d 31 00 02 02 00 03 74 31 7c 01 01 20
0000040 00
0000041

== od -Ad -tx1
0000000 00 00 00 1d 00 21 00 02 00 00 00 07 00 07 61 64
0000016 6d 69 6e 2d 31 00 02 02 00 03 74 31 7c 01 01 20
0000032 00
0000033

== od -Ax -tx1z
000000 00 00 00 1d 00 21 00 02 00 00 00 07 00 07 61 64  >.....!........ad<
000010 6d 69 6e 2d 31 00 02 02 00 03 74 31 7c 01 01 20  >min-1.....t1|.. <
000020 00                                               >.<
000021

== od -An -tx1
 00 00 00 1d 00 21 00 02 00 00 00 07 00 07 61 64
 6d 69 6e 2d 31 00 02 02 00 03 74 31 7c 01 01 20
 00

== Wireshark, hex dump
0000   00 00 00 1d 00 21 00 02 00 00 00 07 00 07 61 64
0010   6d 69 6e 2d 31 00 02 02 00 03 74 31 7c 01 01 20
0020   00

== Wireshark, hex and ASCII dump
0000   00 00 00 1d 00 21 00 02 00 00 00 07 00 07 61 64   .....!........ad
0010   6d 69 6e 2d 31 00 02 02 00 03 74 31 7c 01 01 20   min-1.....t1|.. 
0020   00                                                .

== Wireshark, packet bytes with middle dots
0000   00 00 00 1d 00 21 00 02 00 00 00 07 00 07 61 64   ·····!········ad
0010   6d 69 6e 2d 31 00 02 02 00 03 74 31 7c 01 01 20   min-1·····t1|·· 
0020   00                                                ·

== Wireshark, escaped string
"\x00\x00\x00\x1d\x00\x21\x00\x02\x00\x00\x00\x07\x00\x07\x61\x64" \
"\x6d\x69\x6e\x2d\x31\x00\x02\x02\x00\x03\x74\x31\x7c\x01\x01\x20\x00"

== Netty
12:06:01 DEBUG [id: 0x1f, L:/127.0.0.1:47198 - R:/127.0.0.1:9092] WRITE: 33B
         +-------------------------------------------------+
         |  0  1  2  3  4  5  6  7  8  9  a  b  c  d  e  f |
+--------+-------------------------------------------------+----------------+
|00000000| 00 00 00 1d 00 21 00 02 00 00 00 07 00 07 61 64 |.....!........ad|
|00000010| 6d 69 6e 2d 31 00 02 02 00 03 74 31 7c 01 01 20 |min-1.....t1|.. |
|00000020| 00                                              |.               |
+--------+-------------------------------------------------+----------------+

== a log with a prefix in each line
12:00:01 DEBUG [conn-4] 0000 | 00 00 00 1d 00 21 00 02 00 00 00 07 00 07 61 64 | .....!........ad
12:00:01 DEBUG [conn-4] 0010 | 6d 69 6e 2d 31 00 02 02 00 03 74 31 7c 01 01 20 | min-1.....t1|.. 
12:00:01 INFO  [main] 1000 records wait
12:00:01 DEBUG [conn-4] 0020 | 00                                              | .

== a quote in a bug report
The broker gets this:
```
> 00000000  00 00 00 1d 00 21 00 02  00 00 00 07 00 07 61 64  |.....!........ad|
> 00000010  6d 69 6e 2d 31 00 02 02  00 03 74 31 7c 01 01 20  |min-1.....t1|.. |
> 00000020  00                                                |.|
```

== a log of JSON lines, from a container
app-1  | {"time":"2026-01-31 12:00:01","msg":"0000: 0000 001d 0021 0002 0000 0007 0007 6164  .....!........ad"}
app-1  | {"time":"2026-01-31 12:00:01","msg":"0010: 6d69 6e2d 3100 0202 0003 7431 7c01 0120  min-1.....t1|.. "}
app-1  | {"time":"2026-01-31 12:00:01","msg":"0020: 00                                       ."}

== hexyl
┌────────┬─────────────────────────┬─────────────────────────┬────────┬────────┐
│00000000│ 00 00 00 1d 00 21 00 02 ┊ 00 00 00 07 00 07 61 64 │000•0!0•┊000•0•ad│
│00000010│ 6d 69 6e 2d 31 00 02 02 ┊ 00 03 74 31 7c 01 01 20 │min-10••┊0•t1|•• │
│00000020│ 00                      ┊                         │0       ┊        │
└────────┴─────────────────────────┴─────────────────────────┴────────┴────────┘

== OpenSSL
write to 0x55d0 [0x55d1] (33 bytes => 33 (0x21))
0000 - 00 00 00 1d 00 21 00 02-00 00 00 07 00 07 61 64   .....!........ad
0010 - 6d 69 6e 2d 31 00 02 02-00 03 74 31 7c 01 01 20   min-1.....t1|.. 
0020 - 00                                                .

== a frame in a line of a log
[2026-01-31 12:00:01] TRACE [7] sent=0000001d0021000200000007000761646d696e2d31000202000374317c01012000 in 12 ms

== a comment in code
/*
 * 0x0000:  0000 001d 0021 0002 0000 0007 0007 6164
 * 0x0010:  6d69 6e2d 3100 0202 0003 7431 7c01 0120
 * 0x0020:  00
 */

== a list in a line of a log
12:00 DEBUG [main] sent [0, 0, 0, 29, 0, 33, 0, 2, 0, 0, 0, 7, 0, 7, 97, 100, 109, 105, 110, 45, 49, 0, 2, 2, 0, 3, 116, 49, 124, 1, 1, 32, 0]

== a string after other strings
level=debug msg="write" data="\x00\x00\x00\x1d\x00!\x00\x02\x00\x00\x00\a\x00\aadmin-1\x00\x02\x02\x00\x03t1|\x01\x01 \x00"

== tshark, fields
00:00:00:1d:00:21:00:02:00:00:00:07:00:07:61:64:6d:69:6e:2d:31:00:02:02:00:03:74:31:7c:01:01:20:00

== base64
AAAAHQAhAAIAAAAHAAdhZG1pbi0xAAICAAN0MXwBASAA

== Python
b'\x00\x00\x00\x1d\x00!\x00\x02\x00\x00\x00\x07\x00\x07admin-1\x00\x02\x02\x00\x03t1|\x01\x01 \x00'

== escapes
\x00 \x00 \x00 \x1d \x00 \x21 \x00 \x02 \x00 \x00 \x00 \x07 \x00 \x07 \x61 \x64 \x6d \x69 \x6e \x2d \x31 \x00 \x02 \x02 \x00 \x03 \x74 \x31 \x7c \x01 \x01 \x20 \x00

== escapes without quotes
\x00\x00\x00\x1d\x00\x21\x00\x02\x00\x00\x00\x07\x00\x07\x61\x64\x6d\x69\x6e\x2d\x31\x00\x02\x02\x00\x03\x74\x31\x7c\x01\x01\x20\x00

== xxd -i
unsigned char f_bin[] = {
  0x00, 0x00, 0x00, 0x1d, 0x00, 0x21, 0x00, 0x02, 0x00, 0x00, 0x00, 0x07,
  0x00, 0x07, 0x61, 0x64, 0x6d, 0x69, 0x6e, 0x2d, 0x31, 0x00, 0x02, 0x02,
  0x00, 0x03, 0x74, 0x31, 0x7c, 0x01, 0x01, 0x20, 0x00
};
unsigned int f_bin_len = 33;

== tcpdump -X
12:06:01.000001 IP 127.0.0.1.47198 > 127.0.0.1.9092: Flags [P.], seq 1:34, ack 1, win 512, length 33
	0x0000:  0000 001d 0021 0002 0000 0007 0007 6164  .....!........ad
	0x0010:  6d69 6e2d 3100 0202 0003 7431 7c01 0120  min-1.....t1|...
	0x0020:  00                                       .

== 0x, spaces
0x00 0x00 0x00 0x1D 0x00 0x21 0x00 0x02 0x00 0x00 0x00 0x07 0x00 0x07 0x61 0x64 0x6D 0x69 0x6E 0x2D 0x31 0x00 0x02 0x02 0x00 0x03 0x74 0x31 0x7C 0x01 0x01 0x20 0x00

== 0x, short
0x0, 0x0, 0x0, 0x1d, 0x0, 0x21, 0x0, 0x2, 0x0, 0x0, 0x0, 0x7, 0x0, 0x7, 0x61, 0x64, 0x6d, 0x69, 0x6e, 0x2d, 0x31, 0x0, 0x2, 0x2, 0x0, 0x3, 0x74, 0x31, 0x7c, 0x1, 0x1, 0x20, 0x0

== 0x, one word
0x0000001d0021000200000007000761646d696e2d31000202000374317c01012000
"#;

    #[test]
    fn every_form_gives_the_same_bytes() {
        for form in FORMS.split("\n== ").skip(1) {
            let (name, text) = form.split_once('\n').unwrap();
            assert_eq!(parse(text).as_deref(), Ok(BYTES), "{name}");
            for end in ["\r\n", "\r", "\u{1b}[1;32m\u{1b}[m\n"] {
                assert_eq!(read(text.replace('\n', end).into()).as_deref(), Ok(BYTES), "{name}");
            }
        }
        assert_eq!(read(BYTES.to_vec()).as_deref(), Ok(BYTES), "raw bytes");
        assert_eq!(read(vec![0xff, 0xfe, 0, 1]), Ok(vec![0xff, 0xfe, 0, 1]));
        assert!(read(b"\x1f\x8b\x08\x00".to_vec()).unwrap_err().contains("gunzip"));
    }

    #[test]
    fn bytes_are_not_taken_for_offsets_nor_offsets_for_bytes() {
        for (text, bytes) in [
            ("00000000 00", "0000000000"),
            ("0000  00 01", "00000001"),
            ("0000 0010 0012 0003", "0000001000120003"),
            ("0000   00 01", "0001"),
            ("0000 00 01\n0002 02", "000102"),
            ("0000  61 62  ab", "6162"),
            ("0000: 6162 6162  abab", "61626162"),
            ("000000 61 62\n000002", "6162"),
            // Repeated rows.
            ("00000000  00 61  |.a|\n*\n00000006  01  |.|\n00000007", "00610061006101"),
        ] {
            assert_eq!(parse(text).map(|bytes| codec::hex(&bytes)).as_deref(), Ok(bytes), "{text}");
        }
    }

    #[test]
    fn a_megabyte_of_any_dump_is_read_in_linear_time() {
        let started = std::time::Instant::now();
        assert_eq!(parse(&format!("0000:{}", "  00".repeat(250_000))), Ok(vec![0; 250_000]));
        let rows: String = (1..50_000).map(|row| format!("{row:04x}: 00\n")).collect();
        assert!(parse(&format!("{}: 00\n{rows}z", "0".repeat(500_000))).is_err());
        // Quadratic time takes minutes.
        assert!(started.elapsed().as_secs() < 20);
    }

    #[test]
    fn what_may_be_read_in_two_ways_is_refused() {
        for (text, why) in [
            // `hexdump` without -C prints words of 16 bits, with their bytes swapped.
            ("0000000 0000 1d00 2100 0200\n0000008", "swapped"),
            ("00000000 0001\n00000002 0003", "swapped"),
            ("0000000 00 01\n*\n0000040", "od -v"),
            ("00000000: 0001  ..\n00000004: 0203  ..", "without gaps"),
            ("00000000: 0001  ..\n00000000: 0203  ..", "give one dump"),
            ("00000000  00  |.|\n*\nffffffff", "od -v"),
            ("00000000: 00zz", "line 1 of the dump"),
            ("\t0x0000:  0001\n12:06:01 IP\n\t0x0000:  0001", "one dump"),
            (r"\x00\x00 \x00", "keep the quotes"),
            (r"'\x00", "closing quote"),
            (r"\x0", "two hex digits"),
            ("00:0:00", "odd number"),
            ("0000001g00120003", "'g' at character 7"),
            ("AAAA=", "base64"),
            ("not hex", "'n' at character 0"),
        ] {
            let error = parse(text).unwrap_err();
            assert!(error.contains(why), "{text}: {error}");
        }
    }
}
