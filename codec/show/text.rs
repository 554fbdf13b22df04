//! Text helpers that make untrusted text safe to display and format counts.

use std::fmt::Display;
use std::io::{self, Write};

/// Formats a count with its noun: `1 fault`, `2 faults`.
pub fn counted<N: Display + From<u8> + PartialEq>(count: N, thing: &str) -> String {
    let plural = if count == N::from(1) { "" } else { "s" };
    format!("{count} {thing}{plural}")
}

/// Joins parts as in `a, b and c`.
pub fn listed(parts: &[&str], conjunction: &str) -> String {
    match parts.split_last() {
        Some((last, first @ [_, ..])) => format!("{} {conjunction} {last}", first.join(", ")),
        _ => parts.concat(),
    }
}

/// Replaces invisible and control characters with visible symbols such as `␛` and `⟨U+202E⟩`. Untrusted text then
/// cannot control a terminal or hide in a page. Newlines and tabs are kept.
pub fn visible(text: &str) -> String {
    let mut shown = String::with_capacity(text.len());
    for character in text.chars() {
        match character {
            '\n' | '\t' => shown.push(character),
            '\0'..='\x1f' => {
                shown.push(char::from_u32(0x2400 + u32::from(character)).expect("control pictures are characters"));
            }
            '\x7f' => shown.push('␡'),
            _ if is_invisible(character) => shown += &format!("⟨U+{:04X}⟩", u32::from(character)),
            _ => shown.push(character),
        }
    }
    shown
}

/// Like [`visible`], but keeps ANSI styles. If a caller forgets to escape untrusted text, that text can change only the
/// styles.
pub fn visible_but_colours(text: &str) -> String {
    const START: &str = "\u{1b}[";
    let mut parts = text.split(START);
    let mut shown = visible(parts.next().unwrap_or_default());
    for part in parts {
        let codes = part.find(|c: char| !c.is_ascii_digit() && c != ';').unwrap_or(part.len());
        if part[codes..].starts_with('m') {
            shown += START;
            shown += &part[..=codes];
            shown += &visible(&part[codes + 1..]);
        } else {
            shown += &visible(START);
            shown += &visible(part);
        }
    }
    shown
}

/// Escapes the invisible characters in JSON text without changing its value.
pub fn visible_json(json: &str) -> String {
    let mut shown = String::with_capacity(json.len());
    for character in json.chars() {
        if is_invisible(character) {
            // In JSON, these characters can occur only inside strings.
            for unit in character.encode_utf16(&mut [0; 2]) {
                shown += &format!("\\u{unit:04x}");
            }
        } else {
            shown.push(character);
        }
    }
    shown
}

/// Applies [`visible_json`] to JSON that is written in pieces of whole characters.
pub(super) struct VisibleJson<'o>(pub(super) &'o mut dyn Write);

impl Write for VisibleJson<'_> {
    fn write(&mut self, piece: &[u8]) -> io::Result<usize> {
        if piece.is_ascii() && !piece.contains(&0x7f) {
            self.0.write_all(piece)?;
            return Ok(piece.len());
        }
        // An escape has six times the bytes of its character.
        let mut rest = std::str::from_utf8(piece).map_err(io::Error::other)?;
        while !rest.is_empty() {
            let (part, after) = rest.split_at(rest.floor_char_boundary(64 << 10));
            self.0.write_all(visible_json(part).as_bytes())?;
            rest = after;
        }
        Ok(piece.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

/// Whether a character is DEL, or is non-ASCII and is invisible or changes the text direction. This includes Unicode
/// controls, separators, format characters, default-ignorable characters and unusual spaces.
fn is_invisible(character: char) -> bool {
    if character.is_ascii() {
        return character == '\x7f';
    }
    // The last two code points of each plane are noncharacters.
    let blank = character.is_control() || character.is_whitespace() || u32::from(character) & 0xfffe == 0xfffe;
    blank
        || matches!(character,
            '\u{ad}' | '\u{34f}' | '\u{600}'..='\u{605}' | '\u{61c}' | '\u{6dd}' | '\u{70f}' | '\u{890}' | '\u{891}' | '\u{8e2}'
            | '\u{115f}' | '\u{1160}' | '\u{17b4}' | '\u{17b5}' | '\u{180b}'..='\u{180f}' | '\u{200b}'..='\u{200f}'
            | '\u{202a}'..='\u{202e}' | '\u{2060}'..='\u{206f}' | '\u{2800}' | '\u{3164}' | '\u{fe00}'..='\u{fe0f}' | '\u{feff}'
            | '\u{ffa0}' | '\u{fff0}'..='\u{fffb}' | '\u{110bd}' | '\u{110cd}' | '\u{13430}'..='\u{1343f}'
            | '\u{e000}'..='\u{f8ff}' | '\u{fdd0}'..='\u{fdef}' | '\u{f0000}'..='\u{10ffff}' | '\u{1bca0}'..='\u{1bca3}' | '\u{1d173}'..='\u{1d17a}' | '\u{e0000}'..='\u{e0fff}')
}

/// Like [`visible`], but also replaces newlines and tabs with spaces.
pub fn visible_line(text: &str) -> String {
    visible(text).replace(['\n', '\t'], " ")
}

/// Returns the text of a file in UTF-8, or in UTF-16 with a byte order mark, as Windows tools write it. The mark is removed.
pub fn decoded(content: &[u8]) -> Option<std::borrow::Cow<'_, str>> {
    let (encoding, mark) = encoding_rs::Encoding::for_bom(content).unwrap_or((encoding_rs::UTF_8, 0));
    encoding.decode_without_bom_handling_and_without_replacement(&content[mark..])
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Hidden characters, a direction override, blanks and terminal escapes.
    const HIDDEN: &str = "a\u{200b}\u{202e}\u{3164}\u{2028}\u{e0041}\u{e000}\u{ffff}\u{9b}2J\u{7f}\u{1b}[m";

    #[test]
    fn what_nobody_sees_is_shown_by_its_number() {
        assert_eq!(visible(HIDDEN), "a⟨U+200B⟩⟨U+202E⟩⟨U+3164⟩⟨U+2028⟩⟨U+E0041⟩⟨U+E000⟩⟨U+FFFF⟩⟨U+009B⟩2J␡␛[m");
        let plain = "ä 漢字 🦀 ✗ ≠ é\n\t";
        assert_eq!(visible(plain), plain);
    }

    #[test]
    fn colours_stay_and_other_escapes_do_not() {
        let text = "\u{1b}[1;31mred\u{1b}[0m \u{1b}[2J\u{1b}]0;title\u{7} \u{202e}\u{1b}[";
        assert_eq!(visible_but_colours(text), "\u{1b}[1;31mred\u{1b}[0m ␛[2J␛]0;title␇ ⟨U+202E⟩␛[");
    }

    #[test]
    fn json_with_visible_characters_only_is_the_same_json() {
        let value = serde_json::json!({ HIDDEN: [HIDDEN, "ä\n"] });
        let text = visible_json(&serde_json::to_string(&value).unwrap());
        assert!(!text.contains(is_invisible), "{text:?}");
        assert_eq!(serde_json::from_str::<serde_json::Value>(&text).unwrap(), value);
    }
}
