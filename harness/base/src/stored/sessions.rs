//! The form in which the hashes of sessions cover their plans.
//!
//! Recordings and editions know a session by its hash, so that must not change. The first sessions had one fault, with a
//! switch for each second one. A plan that this form can express is still hashed in it.

use serde_json::{Value as Json, json};

/// Steps, and the names that they had then.
const STEPS: [(&str, &str); 2] = [("await-faults", "await-trap"), ("await-recovery", "await-calm")];
/// The times that the form implies, in milliseconds.
const LATE_RESPONSE: u64 = 1200;
const LATE_ERROR: u64 = 2000;
const SPELL: u64 = 1500;

/// Adds the faults to the JSON of a plan. `faults` has each of their fields, and `written` has them as a case file does.
pub fn hashed_form(mut plan: Json, faults: &[Json], written: Json) -> Json {
    for step in plan["steps"].as_array_mut().into_iter().flatten() {
        if let Some((_, name)) = STEPS.iter().find(|(today, _)| step == today) {
            *step = json!(name);
        }
    }
    match trap(faults) {
        Some(trap) => plan["trap"] = trap,
        None => plan["faults"] = written,
    }
    plan
}

/// `None` if the first form cannot express the faults.
fn trap(faults: &[Json]) -> Option<Json> {
    let (mut trap, switch) = match faults {
        [] => return Some(Json::Null),
        [only] if has_order(only, None, false) => (fields(only)?, None),
        [first, second] if has_order(first, None, false) => {
            let (first, mut trap, api) = (fields(first)?, fields(second)?, &first["api"]);
            if has_order(second, Some(0), false) && trap == simple(api, "late", &json!(0), &json!(0)) {
                (first, Some("holds_next"))
            } else if has_order(second, Some(0), true)
                && trap["skip"] == 0
                && first == simple(&trap["api"], "close", &trap["since"], &first["skip"])
            {
                trap["skip"] = first["skip"].clone();
                (trap, Some("is_on_retry"))
            } else {
                return None;
            }
        }
        _ => return None,
    };
    switch.into_iter().for_each(|switch| trap[switch] = true.into());
    Some(trap)
}

/// Whether a fault waits for this earlier one, and only then is optional.
fn has_order(fault: &Json, after: Option<usize>, is_at_same_node: bool) -> bool {
    fault["after"] == json!(after)
        && fault["is_optional"] == after.is_some()
        && fault["is_at_same_node"] == is_at_same_node
}

/// One fault in the first form, if it has no field that came later.
fn fields(fault: &Json) -> Option<Json> {
    let has_later_field =
        ["node", "afterwards", "part"].iter().any(|key| !fault[key].is_null()) || fault["meanwhile"] != json!([]);
    let is_late = fault["delay_ms"] == LATE_ERROR;
    let has_usual_delay = fault["delay_ms"].as_u64() == (fault["effect"] == "late").then_some(LATE_RESPONSE);
    let kept = ["api", "effect", "is_applied", "lasts", "since", "skip", "change"];
    let mut form = Json::from_iter(kept.map(|key| (key, fault[key].clone())));
    if form["lasts"] == json!({ "millis": SPELL }) {
        form["lasts"] = json!("spell");
    }
    if is_late {
        form["is_late"] = true.into();
    }
    (!has_later_field && (is_late || has_usual_delay)).then_some(form)
}

/// A request that is applied once, and gets no error.
fn simple(api: &Json, effect: &str, since: &Json, skip: &Json) -> Json {
    json!({ "api": api, "effect": effect, "is_applied": true, "lasts": "once", "since": since, "skip": skip, "change": null })
}
