//! The hashes by which the ledger and recordings know a case.

use codec::hex;
use serde_json::Value as Json;
use sha2::{Digest, Sha256};

/// Returns a short hash of a case's content. Key order and whitespace in hex strings do not affect it.
pub fn hash(mut content: Json) -> String {
    content.sort_all_objects();
    close_up(&mut content, false);
    hex(&Sha256::digest(content.to_string()))[..8].to_owned()
}

/// Removes whitespace from hex strings.
fn close_up(json: &mut Json, is_hex: bool) {
    match json {
        Json::String(text) if is_hex => text.retain(|digit| !digit.is_whitespace()),
        Json::Array(elements) => elements.iter_mut().for_each(|element| close_up(element, is_hex)),
        Json::Object(members) => {
            members.iter_mut().for_each(|(name, member)| {
                close_up(member, is_hex || ["hex", "frame", "append"].contains(&name.as_str()))
            });
        }
        _ => {}
    }
}
