//! The strings of a case, parsed into literal text and variables.

use std::collections::BTreeMap;

use serde_json::Value as Json;

use base::case::expect::ADVERTISED;

/// The built-in variables that a case's strings may contain.
pub const VARIABLES: [&str; 7] = ["topic_id", "topic", "other_node", "node", "prefix", "longest_name", ADVERTISED];

/// A string that may contain variables.
#[derive(Clone, Debug)]
pub(crate) struct Template(pub Vec<Part>);

/// A piece of a [`Template`]. Names are without their `$`.
#[derive(Clone, Debug)]
pub(crate) enum Part {
    Literal(String),
    Variable(String),
    /// A `$` that starts no known name, with the word after it.
    Unknown(String),
}

impl Template {
    /// Parses a string. After a `$`, the longest name counts that is built in or a key of `kept`.
    pub fn parse(text: &str, kept: &BTreeMap<String, Json>) -> Template {
        let mut pieces = text.split('$');
        let mut parts = Vec::from_iter(pieces.next().map(|start| Part::Literal(start.to_owned())));
        for piece in pieces {
            let names = VARIABLES.into_iter().chain(kept.keys().map(String::as_str));
            let known = names.filter(|name| piece.starts_with(name)).map(str::len).max();
            let word = piece.find(|letter| !is_of_name(letter)).unwrap_or(piece.len());
            let (name, rest) = piece.split_at(known.unwrap_or(word));
            let part = if known.is_some() { Part::Variable } else { Part::Unknown };
            parts.extend([part(name.to_owned()), Part::Literal(rest.to_owned())]);
        }
        parts.retain(|part| !matches!(part, Part::Literal(text) if text.is_empty()));
        Template(parts)
    }

    /// Replaces each variable with `value(name)`.
    pub fn text(&self, value: &dyn Fn(&str) -> String) -> String {
        let text = |part: &Part| match part {
            Part::Literal(text) => text.clone(),
            Part::Variable(name) => value(name),
            Part::Unknown(word) => format!("${word}"),
        };
        self.0.iter().map(text).collect()
    }

    /// Replaces each variable with its value in `kept`, or else with `built_in(name)`. A template that is exactly one
    /// kept variable becomes its value, of any type.
    pub fn value(&self, kept: &BTreeMap<String, Json>, built_in: &dyn Fn(&str) -> String) -> Json {
        let text = |value: &Json| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        match &self.0[..] {
            [Part::Variable(name)] if kept.contains_key(name) => kept[name].clone(),
            _ => self.text(&|name| kept.get(name).map_or_else(|| built_in(name), text)).into(),
        }
    }
}

/// Whether the name of a variable may contain this character.
pub(crate) fn is_of_name(letter: char) -> bool {
    letter.is_ascii_lowercase() || letter == '_'
}

/// Returns the strings and keys in `json` that contain a `$`.
pub(crate) fn texts_in(json: &Json) -> Vec<&str> {
    let mut texts: Vec<&str> = match json {
        Json::Array(elements) => elements.iter().flat_map(texts_in).collect(),
        Json::Object(fields) => fields.keys().map(String::as_str).chain(fields.values().flat_map(texts_in)).collect(),
        other => other.as_str().into_iter().collect(),
    };
    texts.retain(|text| text.contains('$'));
    texts
}

/// Replaces each `$name` in a string with `value(name)`.
pub fn substitute(text: &str, value: &dyn Fn(&str) -> String) -> String {
    Template::parse(text, &BTreeMap::new()).text(value)
}

/// Substitutes kept variables in a string. A string that is exactly one variable becomes its value, of any type.
/// `other` substitutes the remaining variables.
pub fn with_kept(text: &str, kept: &BTreeMap<String, Json>, other: &dyn Fn(&str) -> String) -> Json {
    let whole = text.strip_prefix('$').and_then(|name| kept.get(name)).cloned();
    let rest = || Template::parse(text, kept).value(kept, &|name| format!("${name}"));
    whole.unwrap_or_else(|| other(rest().as_str().unwrap_or_default()).into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn the_longest_name_counts_and_a_value_is_not_parsed_again() {
        assert_eq!(substitute("$other_node/$node/$prefix-x", &|name| name.to_uppercase()), "OTHER_NODE/NODE/PREFIX-x");
        let kept = serde_json::from_value(json!({ "top": 7, "topics": "$node" })).unwrap();
        let value = |text| Template::parse(text, &kept).value(&kept, &str::to_uppercase);
        assert_eq!(value("$top"), 7);
        assert_eq!(value("$top $topic $topics $topic_id $topic_x $to $"), "7 TOPIC $node TOPIC_ID TOPIC_x $to $");
    }
}
