//! Parses strings with escapes, as languages and tools print them: whole, in pieces, or inside a line of code.

use std::str::Chars;

const QUOTES: [char; 2] = ['"', '\''];

pub(super) fn has_escapes(text: &str) -> bool {
    text.split('\\').skip(1).any(|rest| rest.starts_with(|code| matches!(code, 'x' | 'u' | '0'..='7')))
}

/// Joins the pieces of a string that has no escapes, such as hex digits over several lines of code.
pub(super) fn joined(text: &str) -> Option<String> {
    pieces(text).ok().filter(|pieces| pieces.len() > 1).map(|pieces| pieces.concat())
}

pub(super) fn parse(text: &str) -> Result<Vec<u8>, String> {
    // A log in JSON has each backslash twice.
    let halved = text.replace(r"\\", "\0");
    let text = if halved.contains('\\') { text.trim().to_owned() } else { halved.trim().replace('\0', "\\") };
    let is_quoted = text.find(QUOTES).is_some_and(|quote| !text[..quote].contains('\\'));
    let pieces = if is_quoted { pieces(&text)? } else { words(&text)? };
    // Rust prints a zero before a digit as `\01`. It has no other escape with a digit, and prints other bytes in hex.
    let has_digit = |rest: &str| rest.starts_with(|digit| ('1'..='7').contains(&digit));
    let has_octal = !text.contains("\\x") || text.replace(r"\\", "").split('\\').skip(1).any(has_digit);
    let mut bytes = Vec::new();
    for piece in pieces {
        let mut characters = piece.chars();
        while let Some(character) = characters.next() {
            bytes.push(match character {
                '\\' => escape(&mut characters, has_octal)?,
                ' '..='~' => character as u8,
                _ => return Err(format!("{character:?} is not ASCII")),
            });
        }
    }
    Ok(bytes)
}

/// Without quotes, a space could be a byte or a separator. So it may only stand between single escapes.
fn words(text: &str) -> Result<Vec<&str>, String> {
    if text.contains(' ') && text.split_whitespace().any(|word| word.len() != 4) {
        return Err("a space may be a byte: keep the quotes around the string".to_owned());
    }
    Ok(text.split_whitespace().collect())
}

/// Returns what stands between the quotes. The code before and after the string must hold no further bytes.
fn pieces(text: &str) -> Result<Vec<&str>, String> {
    let (mut pieces, mut rest) = (Vec::new(), &text[text.find(QUOTES).unwrap_or(text.len())..]);
    let from_first_escape = text.find('\\').map_or(usize::MAX, |first| text.len() - first);
    while let Some(quote) = rest.chars().next().filter(|first| QUOTES.contains(first)) {
        let mut is_escaped = false;
        let closes = |character| {
            let closes = character == quote && !is_escaped;
            is_escaped = character == '\\' && !is_escaped;
            closes
        };
        let end = 1 + rest[1..].find(closes).ok_or("the closing quote is missing")?;
        pieces.push(&rest[1..end]);
        if rest[end + 1..].starts_with("...") {
            return Err("the print is shortened: print the whole string, as with strace -s 65536".to_owned());
        }
        rest = after_joint(&rest[end + 1..]);
        // A line of a log may have other strings before the bytes.
        if let Some(next) = rest.find(QUOTES).filter(|next| *next > 0 && rest.len() - next > from_first_escape) {
            (pieces, rest) = (Vec::new(), &rest[next..]);
        }
    }
    match rest.chars().find(|character| "\"'\\{}[]".contains(*character)) {
        Some(character) => Err(format!("{character:?} is outside the quotes: give only the string")),
        None => Ok(pieces),
    }
}

/// Skips what may stand between two pieces: operators, a prefix `b`, the continuation of a line, and comments.
fn after_joint(mut text: &str) -> &str {
    loop {
        text = text.trim_start_matches(|character: char| character.is_whitespace() || "+.&\\b".contains(character));
        let end = match text.as_bytes() {
            [b'/', b'*', ..] => "*/",
            [b'/', b'/', ..] | [b'#', ..] => "\n",
            _ => return text,
        };
        text = text.split_once(end).map_or("", |(_, after)| after);
    }
}

/// Reads what follows a backslash.
fn escape(characters: &mut Chars, has_octal: bool) -> Result<u8, String> {
    let text = characters.as_str();
    let count = |from: &str, radix, most| from.chars().take(most).take_while(|digit| digit.is_digit(radix)).count();
    let (digits, radix, length) = match characters.next() {
        Some('x') if count(&text[1..], 16, 2) == 2 => (&text[1..3], 16, 3),
        Some('x') => return Err("\\x needs two hex digits".to_owned()),
        Some('u') if count(&text[1..], 16, 4) == 4 => (&text[1..5], 16, 5),
        Some('u') if text.starts_with("u{") => {
            let end = 2 + count(&text[2..], 16, 6);
            (&text[2..end], 16, end + usize::from(text[end..].starts_with('}')))
        }
        Some('0'..='7') => {
            let length = count(text, 8, if has_octal { 3 } else { 1 });
            (&text[..length], 8, length)
        }
        letter => {
            let unknown = || format!("unknown escape \\{}", letter.map(String::from).unwrap_or_default());
            return letter.and_then(named).ok_or_else(unknown);
        }
    };
    *characters = text[length..].chars();
    u8::from_str_radix(digits, radix).map_err(|_| format!("\\{} is not a byte", &text[..length]))
}

fn named(letter: char) -> Option<u8> {
    Some(match letter {
        'a' => 7,
        'b' => 8,
        't' => b'\t',
        'n' => b'\n',
        'v' => 11,
        'f' => 12,
        'r' => b'\r',
        'e' => 27,
        '\\' | '\'' | '"' | '?' | '/' | '#' | '$' => letter as u8,
        _ => return None,
    })
}
