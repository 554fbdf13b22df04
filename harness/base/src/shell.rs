//! Quotes the commands that people paste into a shell.
//!
//! Files store a command as `shell_words` quotes it. Whatever shows one must quote it here, as its last step: the result
//! has nothing that a screen, a page or the GitHub action would escape or replace.

use std::fmt::Write as _;

use show::text::visible_line;

/// Quotes one word. An invisible character becomes `$'\011'`. A shell without that syntax reads it as plain text.
pub fn quote(word: &str) -> String {
    let is_plain = |letter: char| letter.is_alphanumeric() && !is_hidden(letter) || "@+:,./_-".contains(letter);
    if !word.is_empty() && word.chars().all(is_plain) && !word.contains("::") {
        return word.to_owned();
    }
    let mut quoted = "'".to_owned();
    for letter in word.chars() {
        match letter {
            // In fish, a backslash escapes even inside single quotes.
            '\'' | '\\' => quoted.extend(['\'', '\\', letter, '\'']),
            _ if is_hidden(letter) => {
                quoted += "'$'";
                letter.to_string().bytes().for_each(|byte| _ = write!(quoted, "\\{byte:03o}"));
                quoted += "''";
            }
            // GitHub's runner obeys these two, so the action puts a space into them. Empty quotes break them up first.
            _ if letter.is_ascii_alphabetic() && quoted.ends_with("::") || letter == '[' && quoted.ends_with("##") => {
                quoted.extend(['\'', '\'', letter]);
            }
            _ => quoted.push(letter),
        }
    }
    quoted + "'"
}

fn is_hidden(letter: char) -> bool {
    !letter.is_ascii_graphic() && visible_line(&letter.to_string()) != letter.to_string()
}

/// Quotes each word of a command.
pub fn join(words: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    Vec::from_iter(words.into_iter().map(|word| quote(word.as_ref()))).join(" ")
}

/// The words of a stored command. It may be untrusted, and counts as one word if a quote is not closed.
pub fn words(stored: &str) -> Vec<String> {
    shell_words::split(stored).unwrap_or_else(|_| vec![stored.to_owned()])
}

/// Quotes a stored command for people.
pub fn requote(stored: &str) -> String {
    join(words(stored))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bash_reads_each_word_back_and_no_output_needs_to_change_it() {
        let words = [
            "",
            "a`; echo ran; `b",
            "it's $(echo ran)",
            r"a\",
            "{a,b}",
            "~",
            "a!b",
            "two  spaces",
            "a\tb\nc\r",
            "\u{1b}[31m",
            "a\u{a0}\u{202e}\u{3164}\u{fffe}'",
            "[fe80::a]:9092",
            "a:::b",
            "###[error]",
        ];
        let command = join(words);
        assert_eq!(visible_line(&command), command);
        assert!(!regex_lite::Regex::new(r"::[A-Za-z]|##\[").unwrap().is_match(&command), "{command}");
        let script = format!(r"printf '%s\0' {command}");
        let printed = std::process::Command::new("bash").args(["-c", &script]).output().unwrap().stdout;
        assert_eq!(Vec::from_iter(String::from_utf8(printed).unwrap().split_terminator('\0')), words);
    }

    #[test]
    fn ordinary_words_stay_bare() {
        let command = "kafka-conform certify broker kfake@1.0+2 --case broker/fetch/v4/a_b a:1,b:2";
        assert_eq!(requote(command), command);
    }
}
