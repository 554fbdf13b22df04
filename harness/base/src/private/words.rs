//! Tells the words that say nothing about anybody from those that may be names.

use std::collections::HashSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::LazyLock;

use crate::compiled_in;

/// What precedes the name of a user in a principal.
pub(super) const USER: &str = "User:";

/// What precedes the name of a listener in the name of a config.
pub(crate) const LISTENER: &str = "listener.name.";

/// The names that are the same in every cluster.
const COMMON: [&str; 10] = [
    "*",
    "conform",
    "localhost",
    "ANONYMOUS",
    "kafka-cluster",
    "__consumer_offsets",
    "__transaction_state",
    "__share_group_state",
    "__cluster_metadata",
    "<default>",
];

/// How much of a text may be a name.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Text {
    /// Any word, as in the value of a config.
    Value,
    /// Only a word that does not look like English, as in an error message.
    Sentence,
}

/// Whether a name is the same everywhere, or is a scratch name of some run.
pub(super) fn is_nobodys(name: &[u8]) -> bool {
    let Ok(name) = str::from_utf8(name) else { return false };
    let address = name.trim_matches(['/', '[', ']']).parse::<IpAddr>();
    name.is_empty()
        || COMMON.contains(&name)
        || is_scratch(name)
        || address.is_ok_and(|ip| ip.is_unspecified() || ip == Ipv4Addr::LOCALHOST || ip == Ipv6Addr::LOCALHOST)
}

pub(super) fn is_scratch(name: &str) -> bool {
    name.split("conform-").skip(1).any(|rest| rest.bytes().take_while(u8::is_ascii_hexdigit).count() >= 8)
}

/// Whether a word is a number, a version, or one that the suite uses itself.
pub(super) fn is_ordinary(word: &str) -> bool {
    static KNOWN: LazyLock<HashSet<&str>> = LazyLock::new(|| {
        let files = ["spec/", "vectors/broker/", "vectors/configs.toml"].into_iter().flat_map(compiled_in::files);
        let errors = (-1..).map_while(show::error_name);
        files
            .flat_map(|file| split(file.text()).map(|(_, word)| word))
            .chain(errors)
            .chain(["SASL_SSL", "SASL_PLAINTEXT"])
            .collect()
    });
    let number = word.split("-IV").next().unwrap_or(word);
    let is_number = number.parse::<f64>().is_ok() || number.split('.').all(|part| part.parse::<u16>().is_ok());
    !word.starts_with('/')
        && word.parse::<Ipv4Addr>().is_err()
        && (is_number
            || ["org.apache.kafka.", "java."].iter().any(|start| word.starts_with(start))
            || KNOWN.contains(word)
            || KNOWN.contains(&*word.to_lowercase()))
}

/// The words of a text, each with the text before it. A path and the name of a host are one word.
pub(super) fn split(text: &str) -> impl Iterator<Item = (&str, &str)> {
    let words = text.split(|letter: char| !letter.is_alphanumeric() && !matches!(letter, '.' | '_' | '-' | '/'));
    let words = words.filter(|word| !word.is_empty());
    let words = words.map(|word| word.trim_start_matches("//").trim_end_matches('.')).filter(|word| !word.is_empty());
    words.map(|word| (&text[..word.as_ptr().addr() - text.as_ptr().addr()], word))
}

/// The words of a text that may be names.
pub(super) fn names_in(text: &str, kind: Text) -> impl Iterator<Item = &str> {
    let is_compound = |word: &str| {
        let is_english = word.split(['-', '/']).all(|part| part.chars().all(char::is_alphabetic) && is_ordinary(part));
        word.starts_with('/') || word.len() >= 6 && word.contains(['.', '-', '_', '/']) && !is_english
    };
    let is_name = move |(before, word): &(&str, &str)| {
        let stands_out = kind == Text::Value || before.ends_with(['\'', '"', '`']) || is_compound(word);
        before.ends_with(USER) || word.len() > 1 && stands_out && !is_ordinary(word)
    };
    let addresses = text.split(|letter: char| !letter.is_ascii_hexdigit() && letter != ':');
    let addresses = addresses.filter(|word| word.len() > 4 && word.parse::<Ipv6Addr>().is_ok());
    split(text).filter(is_name).map(|(_, word)| word).chain(addresses)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_loses_each_unusual_word_and_a_sentence_only_what_looks_like_a_name() {
        let found = |text, kind| Vec::from_iter(names_in(text, kind));
        let listeners = "SASL_SSL://b1.zorblax.test:9093,QUUX://10.1.2.3:9094,SSL://[fd00::17]:1";
        assert_eq!(found(listeners, Text::Value), ["b1.zorblax.test", "QUUX", "10.1.2.3", "fd00", "fd00::17"]);
        assert_eq!(found("compact,delete 604800000 0.5 -1 true 4.4-IV2 CreateTime", Text::Value), [""; 0]);
        let sentence = "Flabbergasted: User:admin may not read 'zorblax' or pay-roll_7 in /srv/data. See retention.ms.";
        assert_eq!(found(sentence, Text::Sentence), ["admin", "zorblax", "pay-roll_7", "/srv/data"]);
    }

    #[test]
    fn only_a_scratch_name_passes_for_one_of_the_suite() {
        assert!(is_nobodys(b"team.conform-19b2f3a4c5d0-0123456789ab-topic") && is_nobodys(b"/127.0.0.1"));
        assert!(!is_nobodys(b"conform-payroll") && !is_nobodys(b"127.0.0.2") && !is_nobodys(b"__payroll"));
    }
}
