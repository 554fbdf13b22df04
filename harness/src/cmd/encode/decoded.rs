//! Takes the JSON that `decode` printed, possibly after a user edited it.

use super::Wanted;
use crate::cmd::Failure;
use anyhow::bail;
use base::output;
use codec::{ApiVersion, MessageSpec, hex, parse_hex};
use serde_json::{Value as Json, json};
use std::sync::Arc;

/// Whether the JSON is a message from `decode`. No field of a message has a name in lower case.
pub(super) fn is_one(json: &Json) -> bool {
    ["message", "version", "value"].iter().all(|key| json.get(key).is_some())
}

/// Whether the JSON is the last line of `decode`, which counts what it did not read.
pub(super) fn is_left_out(json: &Json) -> bool {
    json.get("left_out").is_some()
}

pub(super) fn wanted(
    mut json: Json,
    named: &dyn Fn(&str) -> Result<&'static Arc<MessageSpec>, Failure>,
) -> Result<Wanted, Failure> {
    let version = json["version"].as_i64().and_then(|version| version.try_into().ok()).map(ApiVersion);
    let (Some(name), Some(version), true) = (json["message"].as_str(), version, json["value"].is_object()) else {
        return Err(Failure::usage("the JSON has no message, version or value: did its bytes decode?"));
    };
    let spec = named(name)?;
    if json["redacted"] == true {
        output::tell(format_args!("warning: the {name} has asterisks for its secrets; decode it with --show-secrets"));
    }
    if json["anomalies"].as_array().is_some_and(|anomalies| !anomalies.is_empty()) {
        output::tell(format_args!("warning: the {name} had anomalies, which its value does not keep"));
    }
    let has_size = json["nodes"].as_array().is_none_or(|nodes| nodes.iter().any(|node| node["path"] == "size"));
    let header =
        json.get_mut("header").map_or(Some(json!({})), |header| Some(header.take()).filter(|header| !header.is_null()));
    Ok(Wanted { spec, version, body: json["value"].take(), header, has_size })
}

/// Reduces each field that `decode` opened to its bytes. An edit of only one of its two forms is an error.
pub(super) fn close(json: &mut Json) -> anyhow::Result<()> {
    let Json::Object(object) = json else { return json.as_array_mut().into_iter().flatten().try_for_each(close) };
    let Some(key) =
        ["batches", "subscription", "assignment", "error"].into_iter().find(|key| object.contains_key(*key))
    else {
        return object.values_mut().try_for_each(close);
    };
    let opened = |bytes: &[u8]| match key {
        "batches" => records::read(bytes, &mut records::Budget::default()).ok(),
        _ => show::consumer::to_json(key, bytes),
    };
    let bytes = match object.get("hex").and_then(Json::as_str).map(parse_hex).transpose().map_err(anyhow::Error::msg)? {
        Some(bytes) if key == "error" || opened(&bytes).as_ref() == Some(&object[key]) => bytes,
        Some(_) => {
            let more = if key == "batches" { ". Also remove Crc and BatchLength from an edited batch" } else { "" };
            bail!("`hex` and `{key}` of a field disagree: remove the one that you did not edit{more}");
        }
        None if key == "batches" => records::write(&object[key]).map_err(anyhow::Error::msg)?,
        None => show::consumer::from_json(key, &object[key]).map_err(anyhow::Error::msg)?,
    };
    *json = json!({ "hex": hex(&bytes) });
    Ok(())
}
