//! Compares a client's results with the broker's response.

use std::collections::BTreeMap;

use codec::{FrameLayout, decode_frame};
use serde_json::{Map, Value as Json, json};

use base::api::NO_ID;
use base::rows::{At, Class, Frame, Kind, Reason, Symptom};
use show::error_name;

/// The source of a value that is Kafka's own default (KIP-226).
const DEFAULT_CONFIG: i64 = 5;

/// A difference between a client's behaviour and the expected behaviour.
pub(crate) struct Deviation {
    /// The class of the deviation.
    pub class: Class,
    /// The path in the response or the request.
    pub at: Option<At>,
    /// The expected value.
    pub want: Option<Json>,
    /// The actual value.
    pub got: Option<Json>,
    /// What went wrong.
    pub symptom: Symptom,
    /// What programs need to know about it.
    pub reason: Option<Reason>,
    /// The requests that have the wrong value.
    pub frames: Vec<Frame>,
}

impl Deviation {
    /// Sets the actual value.
    pub(crate) fn got(mut self: Box<Self>, got: Json) -> Box<Deviation> {
        self.got = Some(got);
        self
    }
}

/// A deviation without evidence.
pub(crate) fn deviation(class: Class, symptom: impl Into<Symptom>) -> Box<Deviation> {
    let symptom = symptom.into();
    Box::new(Deviation { class, at: None, want: None, got: None, symptom, reason: None, frames: Vec::new() })
}

/// A deviation at a path.
pub(crate) fn differs(
    class: Class,
    path: &str,
    want: &Json,
    got: &Json,
    symptom: impl Into<Symptom>,
) -> Box<Deviation> {
    let at = Some(At { path: path.to_owned(), offset: None, length: None });
    Box::new(Deviation {
        at,
        want: Some(want.clone()),
        got: Some(got.clone()),
        ..*deviation(class, symptom.into().at(path, Some(got)))
    })
}

/// One result from the broker: its path and value, with the bytes and layout of the response.
pub(crate) struct Truth<'a> {
    pub path: String,
    pub value: Json,
    pub frame: &'a [u8],
    pub layout: FrameLayout,
}

/// Whether there are results and all of them are errors without values.
pub(crate) fn is_failure(results: &[Json]) -> bool {
    let failed = |result: &Json| result.get("error").is_some() || error_code_shown(result) != 0;
    !results.is_empty() && results.iter().all(|result| failed(result) && !has_configs(result))
}

/// Whether a result holds values.
fn has_configs(result: &Json) -> bool {
    result.get("Configs").is_some_and(|configs| configs.as_array().is_none_or(|configs| !configs.is_empty()))
}

pub(crate) fn error_code_shown(result: &Json) -> i64 {
    result.get("ErrorCode").and_then(Json::as_i64).unwrap_or(0)
}

pub(crate) fn error_code(truth: &Truth<'_>) -> i64 {
    error_code_shown(&truth.value)
}

/// Compares one of the client's results with the broker's. `must_show` selects the fields that the client must return.
/// `is_identity` selects those that identify the resource.
pub(crate) fn result_of(
    truth: &Truth<'_>,
    shown: &Json,
    must_show: &dyn Fn(&str) -> bool,
    is_identity: &dyn Fn(&str) -> bool,
) -> Result<(), Box<Deviation>> {
    let (due, got) = (error_code(truth), error_code_shown(shown));
    let path = format!("{}.ErrorCode", truth.path);
    let wrong = |class, what: Kind| Err(truth.place(differs(class, &path, &due.into(), &got.into(), what)));
    if let Some(text) = shown.get("error") {
        // The broker itself may send values with an error.
        if has_configs(shown) && !(due != 0 && has_configs(&truth.value)) {
            let what = Kind::ValuesWithFailure;
            return Err(truth.place(differs(Class::InventedValue, &truth.path, &Json::Null, &shown["Configs"], what)));
        }
        // A client may report the broker's error in its own words.
        if due != 0 {
            return Ok(());
        }
        let what = Kind::FailsResource;
        return Err(truth.place(differs(Class::TooStrict, &truth.path, &Json::Null, text, what)));
    }
    if shown.is_null() {
        let what = Kind::DropsResult;
        return Err(truth.place(differs(Class::Lossy, &truth.path, &in_fixed_order(&truth.value), shown, what)));
    }
    match (due, got) {
        (0, 0) => {}
        (_, 0) => return wrong(Class::ErrorHidden, Kind::ErrorAsSuccess),
        (0, _) => return wrong(Class::WrongValue, Kind::SuccessAsError),
        // A client may map an unknown error code to any error.
        _ if error_name(due).is_none() => {}
        _ if due != got => return wrong(Class::WrongValue, Kind::WrongErrorCode),
        _ => {}
    }
    let configs = |json: &Json| json.get("Configs").and_then(Json::as_array).is_some_and(|configs| !configs.is_empty());
    if configs(&truth.value) && shown.get("Configs").is_none() && must_show("Configs") {
        let path = format!("{}.Configs", truth.path);
        let what = Kind::DropsAllConfigs;
        return Err(truth.place(differs(Class::Lossy, &path, &truth.value["Configs"], &Json::Null, what)));
    }
    let comparable = |(name, value): &(&String, &Json)| match name.as_str() {
        "ErrorCode" => false,
        // A client may supply its own message if the broker sends none, and may drop the message on success.
        "ErrorMessage" => due != 0 && value.as_str().is_some_and(|text| !text.is_empty()),
        _ => value.as_str() != Some(NO_ID),
    };
    let came: Map<String, Json> = truth
        .value
        .as_object()
        .into_iter()
        .flatten()
        .filter(comparable)
        .map(|(name, value)| (name.clone(), value.clone()))
        .collect();
    let mut shown = shown.as_object().cloned().unwrap_or_default();
    shown.retain(|name, _| came.contains_key(name) || name != "ErrorMessage" && name != "ErrorCode");
    // A client may omit an empty list. For a failure, it need only return the resource and the error.
    let is_optional = |name: &str| name == "Configs" || due != 0 && name != "ErrorMessage" && !is_identity(name);
    let must_show = |name: &str| !is_optional(name) && must_show(name);
    compare(&truth.path, &came.into(), &shown.into(), &must_show).map_err(|deviation| truth.place(deviation))
}

/// Whether a client may return a field that the response lacks: as a placeholder, or derived from another field.
fn may_stand(name: &str, shown: &Json, came: &Map<String, Json>) -> bool {
    let came = |name: &str| came.get(name);
    match name {
        "IsDefault" if came("ConfigSource").is_some() => {
            shown.is_null() || shown.as_bool() == came("ConfigSource").map(|source| *source == DEFAULT_CONFIG)
        }
        // Version 0 only states whether the source is the default.
        "ConfigSource" if came("IsDefault") == Some(&Json::Bool(false)) => *shown != DEFAULT_CONFIG,
        "ConfigSource" if *shown == DEFAULT_CONFIG => came("IsDefault") == Some(&Json::Bool(true)),
        _ => match shown {
            Json::Null | Json::Bool(false) => true,
            Json::Number(number) => matches!(number.as_i64(), Some(-1 | 0)),
            Json::String(text) => text.is_empty() || text == NO_ID,
            Json::Array(entries) => entries.is_empty(),
            Json::Bool(true) | Json::Object(_) => false,
        },
    }
}

/// Compares the client's value with the broker's. Fields are matched by name, and so are configs with unique names.
fn compare(path: &str, want: &Json, got: &Json, must_show: &dyn Fn(&str) -> bool) -> Result<(), Box<Deviation>> {
    match (want, got) {
        (Json::Object(want), Json::Object(got)) => {
            for (name, value) in want {
                let path = format!("{path}.{name}");
                match got.get(name) {
                    Some(shown) => compare(&path, value, shown, must_show)?,
                    None if must_show(name) => {
                        let what = Kind::DropsField;
                        return Err(differs(Class::Lossy, &path, value, &Json::Null, what));
                    }
                    None => {}
                }
            }
            match got.iter().find(|(name, shown)| !want.contains_key(*name) && !may_stand(name, shown, want)) {
                Some((name, shown)) => {
                    let what = Kind::InventsField;
                    Err(differs(Class::InventedValue, &format!("{path}.{name}"), &Json::Null, shown, what))
                }
                None => Ok(()),
            }
        }
        (Json::Array(want), Json::Array(got)) => match by_name(want).zip(by_name(got)) {
            Some((want, got)) if path.ends_with(".Configs") => {
                for (name, value) in &want {
                    let path = format!("{path}[Name={name}]");
                    let Some(shown) = got.get(name) else {
                        return Err(differs(Class::Lossy, &path, value, &Json::Null, Kind::DropsConfig));
                    };
                    compare(&path, value, shown, must_show)?;
                }
                match got.iter().find(|(name, _)| !want.contains_key(*name)) {
                    Some((_, shown)) => {
                        let what = Kind::InventsConfig;
                        Err(differs(Class::InventedValue, path, &Json::Null, shown, what))
                    }
                    None => Ok(()),
                }
            }
            _ if want.len() != got.len() => {
                let (class, what) = match want.len() > got.len() {
                    true => (Class::Lossy, Kind::DropsEntries),
                    false => (Class::InventedValue, Kind::InventsEntries),
                };
                Err(differs(class, path, &want.clone().into(), &got.clone().into(), what))
            }
            _ => {
                let mut pairs = want.iter().zip(got).enumerate();
                pairs.try_for_each(|(index, (want, got))| compare(&format!("{path}[{index}]"), want, got, must_show))
            }
        },
        _ if want == got || is_long_number(want, got) => Ok(()),
        _ if is_unknown_kind(path, want) && [json!(0), Json::Null].contains(got) => Ok(()),
        // No source defines a negative kind, so a client may keep it in an unsigned type.
        _ if is_unknown_kind(path, want) && want.as_i64() < Some(0) && is_unknown_kind(path, got) => Ok(()),
        _ if path.ends_with("ErrorCode") && *want != json!(0) => match got.as_i64().unwrap_or(0) {
            0 => Err(differs(Class::ErrorHidden, path, want, got, Kind::ErrorAsSuccess)),
            _ if want.as_i64().and_then(error_name).is_none() => Ok(()),
            _ => Err(differs(Class::WrongValue, path, want, got, Kind::WrongErrorCode)),
        },
        // A client may convert invalid UTF-8 to any string.
        _ if want.get("hex").is_some() && got.is_string() => Ok(()),
        _ => Err(differs(Class::WrongValue, path, want, got, Kind::WrongResult)),
    }
}

/// Whether `got` is the same integer as `want`, which the suite writes as a string because it exceeds 2^53.
fn is_long_number(want: &Json, got: &Json) -> bool {
    let want = want.as_str().and_then(|digits| digits.parse::<i64>().ok());
    want.is_some_and(|want| want.unsigned_abs() > 1 << 53 && got.as_i64() == Some(want))
}

/// Whether a number is a config type or source that no release defines. All defined values are between 0 and 9.
fn is_unknown_kind(path: &str, number: &Json) -> bool {
    let is_kind = ["ConfigSource", "ConfigType", "Source"].iter().any(|field| path.ends_with(&format!(".{field}")));
    is_kind && number.as_i64().is_some_and(|number| !(0..=9).contains(&number))
}

/// Indexes the entries of a list by name, if all names are unique.
fn by_name(entries: &[Json]) -> Option<BTreeMap<String, &Json>> {
    let named: BTreeMap<String, &Json> =
        entries.iter().map(|entry| Some((entry.get("Name")?.as_str()?.to_owned(), entry))).collect::<Option<_>>()?;
    (named.len() == entries.len()).then_some(named)
}

/// Sorts a resource and drops `ConfigurationKeys` if it is null or empty, since both request all configs.
pub(crate) fn without_empty_keys(resource: &Json) -> Json {
    let mut resource = in_fixed_order(resource);
    if let Some(fields) = resource.as_object_mut() {
        let all = |keys: &Json| keys.as_array().is_none_or(Vec::is_empty);
        fields.retain(|name, value| name != "ConfigurationKeys" || !all(value));
    }
    resource
}

/// Sorts every list in a value, by name if the entries have one. A client may send or return configs in hash map order.
pub(crate) fn in_fixed_order(value: &Json) -> Json {
    match value {
        Json::Object(fields) => fields.iter().map(|(name, value)| (name.clone(), in_fixed_order(value))).collect(),
        Json::Array(entries) => {
            let mut entries: Vec<Json> = entries.iter().map(in_fixed_order).collect();
            entries.sort_by_cached_key(|entry| match entry.get("Name") {
                Some(name) => format!("{name} {entry}"),
                None => entry.to_string(),
            });
            entries.into()
        }
        other => other.clone(),
    }
}

impl Truth<'_> {
    /// Adds the offset and length of the affected value in the response frame.
    fn place(&self, mut deviation: Box<Deviation>) -> Box<Deviation> {
        if let Some(at) = &mut deviation.at
            && let Ok(decoded) = decode_frame(&self.layout, self.frame)
            && let Some(node) = decoded.body().get(&at.path)
        {
            at.offset = Some(node.node().start.into());
            at.length = Some(u64::from(node.node().end - node.node().start));
        }
        deviation
    }
}
