//! Shows fields, values and matchers in a few characters.

use serde_json::Value as Json;
use show::error_name;

use base::rows::WrongField;

/// How many characters a value has.
const LONGEST: usize = 60;

/// `OFFSET_OUT_OF_RANGE or NOT_LEADER_OR_FOLLOWER`.
pub(crate) fn error_names(codes: &[i64]) -> String {
    let name = |code: &i64| match error_name(*code) {
        _ if *code == 0 => "no error".to_owned(),
        Some(name) => name.to_string(),
        None => format!("error {code}"),
    };
    Vec::from_iter(codes.iter().map(name)).join(" or ")
}

/// The name of a field, with what selects its entry: `Value of retention.ms`.
pub(crate) fn label(field: &WrongField) -> String {
    let selector = field.path.rsplit_once('=').and_then(|(_, rest)| rest.split(']').next());
    let selector =
        selector.filter(|_| !["TopicId=", "=false]", "=true]"].iter().any(|other| field.path.contains(other)));
    let name = if field.path.contains(".Headers") { "Headers" } else { field.name() };
    match selector {
        Some(selected) if field.path.ends_with(&format!("={selected}]")) => format!("entry {}", scratch_name(selected)),
        Some(selected) => format!("{name} of {}", scratch_name(selected)),
        None => name.to_owned(),
    }
}

/// Describes a value or a matcher. Error codes get their names.
pub(crate) fn value(json: &Json, is_code: bool) -> String {
    let matcher = json.as_object().filter(|members| members.len() == 1).and_then(|members| members.iter().next());
    let joined = |values: &[Json], by| Vec::from_iter(values.iter().map(|one| value(one, is_code))).join(by);
    match (json, matcher) {
        (_, Some((name, Json::Bool(true)))) if name.starts_with(char::is_lowercase) => name.clone(),
        (_, Some((name, Json::String(hex)))) if name == "hex" && hex.is_empty() => "empty".to_owned(),
        (_, Some((name, Json::String(hex)))) if name == "hex" => short(&format!("0x{hex}")),
        (_, Some((name, Json::Array(values)))) if name == "one_of" => short(&joined(values, " or ")),
        (_, Some((name, inner))) if name == "not" && is_code && *inner == 0 => "an error".to_owned(),
        (_, Some((name, inner))) if name == "includes" => format!("to include {}", value(inner, is_code)),
        (_, Some((name, inner))) if name == "in_order" => value(inner, is_code),
        (_, Some((name, inner))) if name.starts_with(char::is_lowercase) => {
            format!("{} {}", name.replace('_', " "), value(inner, is_code))
        }
        (Json::Array(codes), _) if is_code && codes.len() == 1 => value(&codes[0], true),
        (Json::Array(values), _) => short(&format!("[{}]", joined(values, ", "))),
        (Json::String(text), _) => short(&Json::from(scratch_name(text)).to_string()),
        _ => json.as_i64().filter(|_| is_code).map_or_else(|| short(&json.to_string()), |code| error_names(&[code])),
    }
}

/// Shortens the random start of a name that the suite has made up.
pub(crate) fn scratch_name(text: &str) -> String {
    let Some(rest) = text.strip_prefix("conform-") else { return text.to_owned() };
    let mut parts = rest.split('-').peekable();
    while parts.next_if(|part| part.len() >= 8 && part.bytes().all(|byte| byte.is_ascii_hexdigit())).is_some() {}
    format!("…{}", Vec::from_iter(parts).join("-"))
}

pub(crate) fn short(text: &str) -> String {
    cut(text, LONGEST)
}

/// At most so many characters, and an ellipsis if there are more.
pub(crate) fn cut(text: &str, most: usize) -> String {
    match text.char_indices().nth(most) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}
