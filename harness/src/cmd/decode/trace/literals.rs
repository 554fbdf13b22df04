//! Finds each dump, string, list and run of hex digits in a log or in source code. `show::pasted` parses them.

use show::pasted;

use super::Buffer;
use super::columns::{self, Column};
use crate::cmd::decode::reading::is_frame;

/// Fewer bytes than a size prefix are more likely numbers of the text itself.
const FEWEST: usize = 4;

/// The buffers of each form.
pub(super) struct Literals {
    pub dumps: Vec<Buffer>,
    pub strings: Vec<Buffer>,
    pub lists: Vec<Buffer>,
    /// Each way to tell the hex in a line from its words, the most cautious one first.
    pub hex: Vec<Vec<Buffer>>,
    /// The hex at the start of the lines, if most of them start with hex.
    pub annotated: Option<Vec<Buffer>>,
    /// The number of strings and runs of hex that are meant as bytes, but cannot be parsed.
    pub unreadable: usize,
}

/// Returns `None` if a dump has a gap, because the text would be misread.
pub(super) fn of(text: &str) -> Option<Literals> {
    let dumps = dumps(text)?;
    let (mut rest, mut unreadable) = (text.as_bytes().to_vec(), 0);
    let [strings, lists] = [string, list].map(|find| each(text, find, &mut rest, &mut unreadable));
    let rest = &*String::from_utf8_lossy(&rest);
    // The rows of a dump are hex too. Beside a dump, only a size prefix tells other hex from them.
    let has_dump = !dumps.is_empty() || text.split_whitespace().next().is_some_and(|word| is_zero(word, 6));
    let plain = |(place, line)| Some(Buffer::new(place, hex(line).or_else(|| base64(line))?));
    let is_kept = |buffer: &Buffer| !has_dump || is_frame(&buffer.bytes) && !is_row(&buffer.bytes, &dumps);
    let run = |place, bytes: Vec<u8>| Buffer {
        may_be_text: bytes.len() < FEWEST || bytes[0] != 0,
        ..Buffer::new(place, bytes)
    };
    let runs = |(place, line)| (place..).zip(columns::runs(line)).map(move |(place, bytes)| run(place, bytes));
    // A line with several runs has several messages, or a typo in one.
    let cautious = |(whole, rest)| {
        let is_bytes = |run: &Buffer| !run.may_be_text && run.bytes.iter().any(|byte| *byte != 0);
        let (several, one) = (Vec::from_iter(runs(rest).filter(is_bytes)), plain(whole));
        let length = several.iter().map(|run| run.bytes.len()).sum();
        let has_more = several.len() > 1 && one.as_ref().is_some_and(|one| one.bytes.len() < length);
        if has_more { several } else { Vec::from_iter(one) }
    };
    let mut hex = vec![Vec::from_iter(lines(text).zip(lines(rest)).flat_map(cautious).filter(is_kept))];
    let mut annotated = None;
    if dumps.is_empty() && !words(text).any(is_mistyped_hex) {
        let in_column = |column, (place, line)| {
            Some(Buffer::new(place, columns::bytes(line, column))).filter(|buffer| !buffer.bytes.is_empty())
        };
        for column in [Column::First, Column::Last] {
            hex.push(lines(rest).filter_map(|line| in_column(column, line).or_else(|| plain(line))).collect());
        }
        hex.push(lines(rest).flat_map(runs).collect());
        // The time at the start of a log's line is hex too.
        let has_no_time =
            |(_, line): &(usize, &str)| !line.split_whitespace().next().is_some_and(|word| word.contains(':'));
        let first = Vec::from_iter(lines(text).filter(has_no_time).filter_map(|line| in_column(Column::First, line)));
        let count = text.lines().filter(|line| !line.trim().is_empty()).count();
        let is_alone = strings.iter().chain(&lists).all(|buffer| buffer.may_be_text);
        annotated = (is_alone && first.len() > 1 && 2 * first.len() > count).then_some(first);
    }
    unreadable += words(text).filter(|word| is_broken_hex(word)).count()
        + text.lines().filter(|line| has_broken_base64(line)).count();
    Some(Literals { dumps, strings, lists, hex, annotated, unreadable })
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|mark: char| !mark.is_alphanumeric() && !".-_".contains(mark))
}

/// Whether a word is a message in hex, but for a letter or a digit too many.
fn is_broken_hex(word: &str) -> bool {
    let others = word.bytes().filter(|digit| !digit.is_ascii_hexdigit()).count();
    let is_message = word.len() > 2 * 2 * FEWEST && word.starts_with("0000") && !word.ends_with(".log");
    let ends_sentence = word.ends_with('.') && !word.ends_with("...");
    is_message && others <= 3 && (others > 0 || word.len() % 2 == 1) && !ends_sentence
}

fn has_broken_base64(line: &str) -> bool {
    let is_message = |word: &str| word.starts_with("AAA") && word.len() > 3 * FEWEST;
    let mut words = line.split(|mark: char| !mark.is_ascii_alphanumeric() && !"+/=".contains(mark));
    words.any(|word| is_message(word) && pasted::parse(word).is_err())
}

/// The length of the string at the start of the text, with its quotes. It must end in its line.
pub(super) fn string_length(text: &str) -> Option<usize> {
    let (quote, mut is_escaped) = (*text.as_bytes().first()?, false);
    for (at, byte) in text.bytes().enumerate().skip(1).take_while(|(_, byte)| *byte != b'\n') {
        if byte == quote && !is_escaped {
            return Some(at + 1);
        }
        is_escaped = byte == b'\\' && !is_escaped;
    }
    None
}

/// The bytes of a quoted string, even if it has no escapes. One more escape keeps it from being read as hex or base64.
pub(super) fn unescaped(string: &str) -> Option<Vec<u8>> {
    Some(pasted::parse(&format!(r#""\u0000" {string}"#)).ok()?.get(1..)?.to_vec())
}

/// Each line with its offset.
fn lines(text: &str) -> impl Iterator<Item = (usize, &str)> {
    text.split_inclusive('\n').scan(0, |next, line| Some((std::mem::replace(next, *next + line.len()), line)))
}

fn is_zero(word: &str, digits: usize) -> bool {
    word.len() >= digits && word.trim_start_matches("0x").bytes().all(|digit| digit == b'0')
}

/// The second row of a dump looks like a frame, because its offset is the number of its bytes.
fn is_row(frame: &[u8], dumps: &[Buffer]) -> bool {
    let row = &frame[4..];
    row.len().is_multiple_of(16) && dumps.iter().any(|dump| dump.bytes.get(row.len()..2 * row.len()) == Some(row))
}

/// A dump reaches from a row with the offset zero to the next such row.
fn dumps(text: &str) -> Option<Vec<Buffer>> {
    let first_rows = lines(text).filter(|(_, line)| has_offset_zero(line) && !pasted::dumps(line).is_empty());
    let starts = Vec::from_iter(first_rows.map(|(place, _)| place).chain([text.len()]));
    let mut buffers = Vec::new();
    for two in starts.windows(2) {
        let dumps = Some(pasted::dumps(&text[two[0]..two[1]])).filter(|dumps| !dumps.is_empty())?;
        buffers.extend(dumps.into_iter().map(|bytes| Buffer::new(two[0], bytes)));
    }
    Some(buffers)
}

/// Whether a line has a word of zeros that is not among the bytes after another offset, as in `0010: 0000 0001`.
fn has_offset_zero(line: &str) -> bool {
    let is_mark = |mark: char| !mark.is_alphanumeric();
    let is_offset = |word: &str| word.len() >= 4 && word.ends_with('0') && u64::from_str_radix(word, 16).is_ok();
    let before_colons = line.split(": ").filter_map(|before| before.rsplit(is_mark).next());
    let mut offsets = before_colons.take(line.matches(": ").count()).map(|word| word.trim_start_matches("0x"));
    match offsets.find(|word| is_offset(word)) {
        Some(offset) => is_zero(offset, 4),
        None => line.split(is_mark).any(|word| is_zero(word, 4)),
    }
}

/// What stands in quotes or brackets.
enum Literal {
    Bytes(Vec<u8>),
    /// A word or a few numbers, which may also be a part of a message.
    Text(Vec<u8>),
    /// Bytes that cannot be parsed.
    Broken,
    Other,
}

/// Looks for a literal at the second text, which follows the first. Returns the length to skip.
type Finder = fn(&str, &str) -> Option<(usize, Literal)>;

/// Returns the buffers of one form. Blanks their text in `rest`, and counts the literals that are `broken`.
fn each(text: &str, find: Finder, rest: &mut [u8], broken: &mut usize) -> Vec<Buffer> {
    let (mut buffers, mut at) = (Vec::new(), 0);
    while let Some(next) = text[at..].chars().next() {
        let (length, literal) = find(&text[..at], &text[at..]).unwrap_or((next.len_utf8(), Literal::Other));
        match literal {
            Literal::Bytes(bytes) => {
                rest[at..at + length].iter_mut().filter(|byte| **byte != b'\n').for_each(|byte| *byte = b'~');
                buffers.push(Buffer::new(at, bytes));
            }
            Literal::Text(bytes) => buffers.push(Buffer { may_be_text: true, ..Buffer::new(at, bytes) }),
            Literal::Broken => *broken += 1,
            Literal::Other => {}
        }
        at += length;
    }
    buffers
}

/// Reads a string with the pieces that continue it. Without escapes, only hex or base64 that starts with a zero
/// is known to be bytes.
fn string(before: &str, text: &str) -> Option<(usize, Literal)> {
    let is_apostrophe = text.starts_with('\'') && before.ends_with(|last: char| last.is_alphanumeric() && last != 'b');
    if !text.starts_with(['"', '\'']) || is_apostrophe || before.ends_with('\\') {
        return None;
    }
    let Some(mut end) = string_length(text) else {
        return ["\\x00", "\\0"].iter().any(|zero| text[1..].starts_with(zero)).then_some((1, Literal::Broken));
    };
    let mut pieces = vec![&text[..end]];
    loop {
        let next = after_joint(&text[end..]);
        let Some(length) = next.starts_with(&text[..1]).then(|| string_length(next)).flatten() else { break };
        pieces.push(&next[..length]);
        end = text.len() - next.len() + length;
    }
    let joined = pieces.join(" ");
    let bytes = pasted::parse(&joined).ok().filter(|bytes| joined.contains('\\') || bytes.starts_with(&[0]));
    // A message in a log of JSON may have the literal inside.
    if joined[1..].contains("b'\\") && !bytes.as_ref().is_some_and(|bytes| bytes.starts_with(&[0])) {
        return None;
    }
    let is_hex =
        pieces[0][1..pieces[0].len() - 1].bytes().all(|digit| digit.is_ascii_hexdigit()) && !before.ends_with('b');
    Some(match bytes {
        Some(bytes) if joined.contains('\\') || bytes.len() >= FEWEST => (end, Literal::Bytes(bytes)),
        None if joined.contains("\\x00") => (pieces[0].len(), Literal::Broken),
        _ => {
            let as_hex = is_hex.then(|| pasted::parse(pieces[0]).ok()).flatten();
            (pieces[0].len(), as_hex.or_else(|| unescaped(pieces[0])).map_or(Literal::Other, Literal::Text))
        }
    })
}

/// Skips what may stand between two pieces of a string: operators, a prefix `b`, and a comment at the end of a line.
fn after_joint(text: &str) -> &str {
    let is_joint = |mark: char| mark.is_whitespace() || "+\\b".contains(mark);
    let text = text.trim_start_matches(is_joint);
    comment_length(text).map_or(text, |length| text[length..].trim_start_matches(is_joint))
}

fn comment_length(text: &str) -> Option<usize> {
    /// A text full of unclosed comments would otherwise take quadratic time.
    const LONGEST: usize = 1024;
    let end = match text.as_bytes() {
        [b'/', b'*', ..] => "*/",
        [b'/', b'/', ..] | [b'#', ..] => "\n",
        _ => return None,
    };
    Some(text[..text.floor_char_boundary(LONGEST)].find(end)? + end.len())
}

/// Reads numbers and characters between brackets of any kind.
fn list(_: &str, text: &str) -> Option<(usize, Literal)> {
    const CASTS: [&str; 3] = ["(byte)", ".toByte()", ".toByte"];
    let (mut rest, mut elements) = (text.strip_prefix(['[', '{', '(', '<'])?, String::new());
    // A size starts with zeros.
    let is_message = |elements: &str| {
        let mut numbers = elements.split([',', ' ', '\n', '\t', '\r']).filter(|number| !number.is_empty());
        numbers.by_ref().take(2).all(|number| is_zero(number, 1)) && numbers.count() > FEWEST
    };
    while !rest.starts_with([']', '}', ')', '>']) {
        let cast = CASTS.iter().find(|cast| rest.starts_with(**cast)).map(|cast| cast.len());
        if let Some(length) = cast.or_else(|| comment_length(rest)) {
            elements.push(' ');
            rest = &rest[length..];
            continue;
        }
        let length = match rest.as_bytes() {
            [b'\'', one, b'\'', ..] if one.is_ascii() => 3,
            [one, ..] if one.is_ascii_alphanumeric() || one.is_ascii_whitespace() || b",-_".contains(one) => 1,
            _ => return is_message(&elements).then_some((text.len() - rest.len(), Literal::Broken)),
        };
        elements += &rest[..length];
        rest = &rest[length..];
    }
    let literal = match pasted::parse(&format!("bytes = {{{elements}}}")) {
        Ok(bytes) if bytes.len() >= FEWEST => Literal::Bytes(bytes),
        Ok(bytes) => Literal::Text(bytes),
        Err(_) if is_message(&elements) => Literal::Broken,
        Err(_) => Literal::Other,
    };
    Some((text.len() - rest.len(), literal))
}

/// Returns the hex in a line: a whole frame, or else the longest run of words that are hex.
fn hex(line: &str) -> Option<Vec<u8>> {
    // Strings with escapes and lists have their own finders.
    if line.contains("\\x") || line.contains("\\0") {
        return None;
    }
    if let Some(frame) = pasted::dumps(line).pop().filter(|bytes| is_frame(bytes)) {
        return Some(frame);
    }
    let is_hex = |word: &str| word.len().is_multiple_of(2) && word.bytes().all(|digit| digit.is_ascii_hexdigit());
    let words = Vec::from_iter(line.split(|mark: char| mark.is_whitespace() || ":=<>".contains(mark)));
    if words.iter().any(|word| is_mistyped_hex(word)) {
        return None;
    }
    let runs = words.split(|word| !is_hex(word)).map(|run| {
        // A count or a time may stand before the bytes.
        let start = run.iter().position(|word| word.len() >= 8 && word.starts_with("00"));
        run[start.filter(|start| !run[..*start].iter().any(|word| word.starts_with("00"))).unwrap_or(0)..].concat()
    });
    let is_alone = words.iter().all(|word| is_hex(word));
    let is_bytes = |digits: &String| if is_alone { !digits.is_empty() } else { digits.len() >= 2 * FEWEST };
    // Other numbers in a log do not start with a zero, and ids have no bytes of zero to speak of.
    let has_zeros = |digits: &String| is_alone || digits.starts_with("00") || digits.contains("0000");
    codec::parse_hex(&runs.filter(is_bytes).filter(has_zeros).max_by_key(String::len)?).ok()
}

/// Returns a word of base64 that starts with two bytes of zero, as a size does.
fn base64(line: &str) -> Option<Vec<u8>> {
    let word = line.split_whitespace().find_map(|word| Some(&word[word.find("AAA")?..]))?;
    pasted::parse(word).ok().filter(|bytes| bytes.len() >= FEWEST && bytes.starts_with(&[0, 0]))
}

/// Whether a word would be hex, but for one letter. To read the words around it would hide the mistake.
fn is_mistyped_hex(word: &str) -> bool {
    let others = word.chars().filter(|digit| !digit.is_ascii_hexdigit()).count();
    word.starts_with('0') && !word.starts_with("0x") && others == 1 && word.chars().all(char::is_alphanumeric)
}
