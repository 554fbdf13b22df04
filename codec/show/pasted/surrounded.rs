//! Finds bytes among other text, as logs and bug reports have them: with heads, prefixes and frames.

use codec::{FRAME_SIZE_LIMIT, parse_hex, split_frame};

use super::{follows, is_text_of, literal};

/// What separates the offset, the bytes and the text of a row in a table.
const BARS: [char; 3] = ['|', '│', '║'];
/// An offset is among this many words at the start of its line.
const SEARCHED: usize = 64;
/// A row has at most this many bytes.
const WIDEST: usize = 64;

/// Returns the bytes of each dump in a text, or else of each whole frame in a line. If a dump has a gap, it returns none.
pub fn dumps(text: &str) -> Vec<Vec<u8>> {
    let mut dumps: Vec<Vec<u8>> = Vec::new();
    // The digits of the previous row's offset. Those of the next row are as many.
    let mut width = 0;
    for line in text.lines() {
        let length = dumps.last().map_or(0, Vec::len);
        let rows = Vec::from_iter(rows_in(line));
        let is_next = |offset: &str| length > 0 && offset.len() == width && follows("0", offset, length);
        let first_rows = rows.iter().filter(|(offset, _)| offset.bytes().all(|digit| digit == b'0'));
        if let Some(((_, bytes), dump)) = rows.iter().find(|(offset, _)| is_next(offset)).zip(dumps.last_mut()) {
            dump.extend(bytes);
        } else if let Some((offset, bytes)) = first_rows.max_by_key(|(_, bytes)| bytes.len()) {
            width = offset.len();
            dumps.push(bytes.clone());
        } else if length > 0 && (rows.iter().any(|(offset, _)| offset.len() == width) || line.ends_with('*')) {
            return Vec::new();
        }
    }
    if dumps.is_empty() {
        text.lines().filter_map(|line| frame_in(line).or_else(|| list_in(line))).collect()
    } else {
        dumps
    }
}

/// Each way to read a line as a row: the digits of an offset, and the bytes after it.
fn rows_in(line: &str) -> impl Iterator<Item = (&str, Vec<u8>)> {
    words(line).take(SEARCHED).filter_map(|(word, rest)| {
        let offset = word.strip_prefix("0x").unwrap_or(word);
        let is_offset = (4..=16).contains(&offset.len()) && offset.bytes().all(|digit| digit.is_ascii_hexdigit());
        let bytes = rest.trim_start_matches(|mark: char| mark.is_whitespace() || ":-]".contains(mark));
        let bytes = bytes.strip_prefix(BARS).unwrap_or(bytes);
        // A time or an address has no space after its colon.
        let is_apart = rest[..rest.len() - bytes.trim_start().len()].contains(char::is_whitespace);
        if !is_offset || !is_apart {
            return None;
        }
        Some((offset, bytes_of_row(bytes, rest.starts_with(':'))?))
    })
}

/// Each run of letters and digits, with the text after it.
fn words(line: &str) -> impl Iterator<Item = (&str, &str)> {
    let mut rest = line;
    std::iter::from_fn(move || {
        let start = &rest[rest.find(char::is_alphanumeric)?..];
        let (word, after) = start.split_at(start.find(|mark: char| !mark.is_alphanumeric()).unwrap_or(start.len()));
        rest = after;
        Some((word, after))
    })
}

/// Reads up to the column of text, or to the first word that is not hex. Without a colon after the offset or such a
/// column, a word of several bytes may have them swapped.
fn bytes_of_row(mut rest: &str, has_colon: bool) -> Option<Vec<u8>> {
    let (mut bytes, mut is_in_order) = (Vec::new(), true);
    while bytes.len() <= WIDEST {
        let next = rest.trim_start_matches([' ', '\t', '-', '┊']);
        let text = rest.trim_start();
        let column = text.char_indices().nth(bytes.len()).map_or(text, |(end, _)| &text[..end]);
        if !bytes.is_empty() && !text.is_empty() && rest.starts_with("  ") && is_text_of(column, &bytes) {
            return Some(bytes);
        }
        let word = &next[..next.find(|mark: char| !mark.is_alphanumeric()).unwrap_or(next.len())];
        match parse_hex(word) {
            Ok(more) if (1..=4).contains(&more.len()) => bytes.extend(more),
            _ => break,
        }
        is_in_order &= word.len() == 2 || has_colon;
        rest = &next[word.len()..];
    }
    (is_in_order && (1..=WIDEST).contains(&bytes.len())).then_some(bytes)
}

/// Finds hex digits without offsets. Only their size prefix tells them from the other numbers in the line.
fn frame_in(line: &str) -> Option<Vec<u8>> {
    words(line).take(SEARCHED).find_map(|(first, mut rest)| {
        let mut bytes = parse_hex(first).ok()?;
        while let Some((word, after)) = words(rest).next()
            && rest.trim_start_matches([' ', ':']).starts_with(word)
            && let Ok(more) = parse_hex(word)
        {
            bytes.extend(more);
            rest = after;
        }
        is_frame(&bytes).then_some(bytes)
    })
}

/// Finds a frame in the last brackets of a line.
fn list_in(line: &str) -> Option<Vec<u8>> {
    let (elements, _) = line.rsplit_once('[')?.1.split_once(']')?;
    literal::list(elements).ok().filter(|bytes| is_frame(bytes))
}

fn is_frame(bytes: &[u8]) -> bool {
    /// The size, and a correlation id.
    const SMALLEST: usize = 8;
    bytes.len() >= SMALLEST && matches!(split_frame(bytes, FRAME_SIZE_LIMIT), Ok(Some((_, []))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_dump_starts_at_the_offset_zero() {
        let text = "sent\n> 0000: 0001 0203\n> 0004: 04\nreceived 2 bytes\n< 0000: 0506  ..\n";
        assert_eq!(dumps(text), [vec![0, 1, 2, 3, 4], vec![5, 6]]);
    }

    #[test]
    fn a_dump_that_may_be_read_wrongly_is_not_found() {
        for text in [
            "log: 0000: 00 01 02 03\nlog: 0008: 08 09 0a 0b",
            "log: 0000: 00 01 02 03\nlog: *\nlog: 0040",
            "log: 0000000 0000 1d00 2100 0200",
            "12:00:00 0000:0000:00 is an address",
        ] {
            assert_eq!(dumps(text), Vec::<Vec<u8>>::new(), "{text}");
        }
    }
}
