//! Parses a client's configuration file, in the format of Java or of librdkafka, and the JAAS entry in it.
//!
//! The crate java-properties would unescape the raw values of librdkafka, and does not tell on which line a setting ends.

use anyhow::{Context as _, ensure};
use std::collections::HashMap;

/// The keys of librdkafka, each with the Java key of the same meaning, or with itself. Its files have no escapes,
/// except that kcat reads `\:` and `\=` as Java does.
const LIBRDKAFKA: [(&str, &str); 10] = [
    ("sasl.oauthbearer.client.secret", "sasl.oauthbearer.client.secret"),
    ("sasl.mechanisms", "sasl.mechanism"),
    ("sasl.username", "sasl.username"),
    ("sasl.password", "sasl.password"),
    ("ssl.ca.location", "ssl.ca.location"),
    ("ssl.certificate.location", "ssl.certificate.location"),
    ("ssl.key.location", "ssl.key.location"),
    ("ssl.ca.pem", "ssl.truststore.certificates"),
    ("ssl.certificate.pem", "ssl.keystore.certificate.chain"),
    ("ssl.key.pem", "ssl.keystore.key"),
];

/// A key with its value, and the lines that they take.
pub(super) struct Setting {
    pub key: String,
    pub value: String,
    pub line: usize,
    pub last_line: usize,
}

/// Returns the last value of each key in a file.
pub fn parse(content: &str) -> anyhow::Result<HashMap<String, String>> {
    Ok(by_key(&in_order(content)?))
}

pub(super) fn by_key(settings: &[Setting]) -> HashMap<String, String> {
    settings.iter().map(|setting| (setting.key.clone(), setting.value.clone())).collect()
}

/// Returns the settings of a file, as `Properties.load` and Kafka read them. Values are trimmed. Two sections
/// of an INI file must not describe different connections, or one cluster would get the password of another.
pub(super) fn in_order(content: &str) -> anyhow::Result<Vec<Setting>> {
    let text = content.replace("\r\n", "\n");
    let mut lines = text.split(['\n', '\r']).map(str::trim_start).zip(1..);
    let mut settings = Settings::default();
    while let Some((first, number)) = lines.next() {
        if first.is_empty() || first.starts_with(['#', '!']) {
            continue;
        }
        if let Some((section, _)) = first.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
            settings.section = section;
        }
        let own = |(key, value): (&str, &str)| {
            let (_, name) = LIBRDKAFKA.iter().find(|(own, _)| *own == key.trim())?;
            Some(((*name).to_owned(), value.trim().replace("\\:", ":").replace("\\=", "=")))
        };
        if let Some((key, value)) = first.split_once('=').and_then(own) {
            settings.insert(Setting { key, value, line: number, last_line: number })?;
            continue;
        }
        let (mut line, mut last_line) = (first.to_owned(), number);
        while line.bytes().rev().take_while(|byte| *byte == b'\\').count() % 2 == 1 {
            line.pop();
            if let Some((next, number)) = lines.next().filter(|(next, _)| !next.is_empty()) {
                (line, last_line) = (line + next, number);
            }
        }
        let (key, value) = split(&line);
        let unescaped = |text| {
            unescaped(text)
                .with_context(|| format!("line {number}: \\u needs four hex digits; write \\\\ for a backslash"))
        };
        let (key, value) = (unescaped(key)?, unescaped(value)?.trim().to_owned());
        settings.insert(Setting { key, value, line: number, last_line })?;
    }
    Ok(settings.in_order)
}

#[derive(Default)]
struct Settings<'t> {
    /// The current section of an INI file. It is empty before the first.
    section: &'t str,
    /// The value of each key, and the section that set it.
    values: HashMap<String, (String, &'t str)>,
    in_order: Vec<Setting>,
}

impl Settings<'_> {
    fn insert(&mut self, setting: Setting) -> anyhow::Result<()> {
        let (key, value) = (setting.key.clone(), setting.value.clone());
        const OF_CONNECTION: [&str; 6] = ["bootstrap.", "metadata.broker.list", "security.", "sasl.", "ssl.", "oauth."];
        if let Some((earlier, section)) = self.values.get(&key)
            && *section != self.section
            && *earlier != value
            && OF_CONNECTION.iter().any(|word| key.contains(word))
            && !key.starts_with(';')
        {
            let first = if section.is_empty() { "the start of the file".to_owned() } else { format!("[{section}]") };
            let second = self.section;
            anyhow::bail!("{first} and [{second}] set {key} differently: give a file with the settings of one cluster");
        }
        self.values.insert(key, (value, self.section));
        self.in_order.push(setting);
        Ok(())
    }
}

/// Splits a line at the first `=`, `:` or space without a backslash.
fn split(line: &str) -> (&str, &str) {
    let mut is_escaped = false;
    let ends_key = |letter: char| {
        let ends = !is_escaped && (letter.is_ascii_whitespace() || "=:".contains(letter));
        is_escaped = !is_escaped && letter == '\\';
        ends
    };
    let (key, rest) = line.split_at(line.find(ends_key).unwrap_or(line.len()));
    let rest = rest.trim_start();
    (key, rest.strip_prefix(['=', ':']).unwrap_or(rest))
}

fn unescaped(text: &str) -> Option<String> {
    let (mut units, mut letters) = (Vec::new(), text.chars());
    while let Some(letter) = letters.next() {
        let letter = match (letter == '\\').then(|| letters.next()).flatten() {
            Some('u') => {
                let digits: String = letters.by_ref().take(4).collect();
                units.push(u16::from_str_radix(&digits, 16).ok().filter(|_| digits.len() == 4)?);
                continue;
            }
            Some(escape) => control(escape),
            None => letter,
        };
        units.extend_from_slice(letter.encode_utf16(&mut [0; 2]));
    }
    Some(String::from_utf16_lossy(&units))
}

/// The character that a backslash and `escape` stand for.
fn control(escape: char) -> char {
    match escape {
        't' => '\t',
        'n' => '\n',
        'r' => '\r',
        'f' => '\u{c}',
        other => other,
    }
}

/// Returns the options of a JAAS entry, such as `MODULE required name="value" other='value' third=word;`.
///
/// After the first option, a word that is no option is part of a password that lacks quotes or escapes.
pub fn jaas_options(entry: &str) -> anyhow::Result<HashMap<String, String>> {
    const STRAY: &str =
        "has text that is no NAME=\"VALUE\": put each value in quotes, and write \\\\\" for a quote in it";
    let is_name = |name: &str| name.starts_with(char::is_alphabetic) && !name.contains(['"', '\'']);
    let (mut options, mut name, mut is_value) = (HashMap::new(), String::new(), false);
    let mut rest = entry.trim_start();
    while let Some(first) = rest.chars().next().filter(|first| *first != ';') {
        let (word, after) = match first {
            '/' if rest.starts_with("/*") => (None, rest.split_once("*/").map_or("", |(_, after)| after)),
            '/' if rest.starts_with("//") => (None, rest.split_once('\n').map_or("", |(_, after)| after)),
            '=' => {
                ensure!(is_name(&name) && !is_value, STRAY);
                is_value = true;
                (None, &rest[1..])
            }
            '"' | '\'' => {
                let (word, after) = quoted(&rest[1..], first).context("has a quote that is not closed")?;
                (Some(word), after)
            }
            _ => {
                let end =
                    rest.find(|letter: char| letter.is_whitespace() || "=;".contains(letter)).unwrap_or(rest.len());
                (Some(rest[..end].to_owned()), &rest[end..])
            }
        };
        match word {
            Some(word) if std::mem::take(&mut is_value) => drop(options.insert(std::mem::take(&mut name), word)),
            Some(word) => {
                ensure!(options.is_empty() || name.is_empty(), STRAY);
                name = word;
            }
            None => {}
        }
        rest = after.trim_start();
    }
    ensure!(options.is_empty() || name.is_empty(), STRAY);
    Ok(options)
}

/// Returns the text up to the closing quote, and what follows it.
fn quoted(text: &str, quote: char) -> Option<(String, &str)> {
    let (mut word, mut letters) = (String::new(), text.chars());
    loop {
        match letters.next()? {
            letter if letter == quote => return Some((word, letters.as_str())),
            '\\' => word.push(control(letters.next()?)),
            letter => word.push(letter),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_read_by_the_rules_of_properties_load() {
        for (text, value) in [
            ("a=b", "b"),
            ("  a : b  \r\n", "b"),
            ("a b", "b"),
            ("a==b", "=b"),
            ("# a=c\\\na=b\r! a=d", "b"),
            ("a=b\\\r\n   c\\\\\nd=e", "bc\\"),
            ("a=\\\"b\\\" \\u00e9\\t\\q", "\"b\" \u{e9}\tq"),
            ("a=C:\\certs", "C:certs"),
            ("a=\u{e9}", "\u{e9}"),
            ("a=c\na=b", "b"),
            ("a\\=c=d\na", ""),
        ] {
            assert_eq!(parse(text).unwrap()["a"], value, "{}", text.escape_debug());
        }
        assert!(parse("\na=C:\\users").unwrap_err().to_string().starts_with("line 2"));
    }

    #[test]
    fn sections_must_agree_on_the_connection() {
        for key in ["bootstrap.servers", "sasl.password", "sasl.jaas.config", "security.protocol", "ssl.key.location"] {
            for first in ["[test]\n", ""] {
                let text = format!("{first}{key}=hunter1\n [production] ; live\r\n{key} = hunter2");
                let error = parse(&text).unwrap_err().to_string();
                assert!(error.contains(&format!("[production] set {key}")) && !error.contains("hunter"), "{error}");
            }
        }
        let text = "[producer]\nsasl.password=a\nclient.id=p\n[consumer]\nsasl.password=a\nclient.id=c";
        assert_eq!(parse(text).unwrap()["sasl.password"], "a");
    }

    #[test]
    fn keys_of_librdkafka_have_no_escapes() {
        let settings = parse("sasl.password=a\\u\\\nsasl.mechanisms=PLAIN").unwrap();
        assert_eq!([&settings["sasl.password"], &settings["sasl.mechanism"]], ["a\\u\\", "PLAIN"]);
    }

    #[test]
    fn a_jaas_value_has_any_quotes_or_none() {
        for (options, password) in [
            (r#"password="a b=;";"#, "a b=;"),
            (r#"username='x"' password = 'a\'b' ;"#, "a'b"),
            ("password=a-b_c;", "a-b_c"),
            (r#"password="a" /* password="b" */; password="c""#, "a"),
            (r#"password="a//b\\" // password="c""#, "a//b\\"),
        ] {
            assert_eq!(
                jaas_options(&format!("a.Module required {options}")).unwrap()["password"],
                password,
                "{options}"
            );
        }
        assert!(jaas_options("a.Module required password=\"a;").unwrap_err().to_string().contains("not closed"));
    }
}
