//! The hash of a plan, which identifies its case in the ledger and in recordings.

use serde_json::json;

use super::plan::Plan;
use super::written::WrittenFault;
use base::case::ids;
use base::stored::sessions::hashed_form;

pub fn of(plan: &Plan) -> String {
    let faults = Vec::from_iter(plan.faults.iter().map(|fault| json!(fault)));
    let written = json!(Vec::from_iter(plan.faults.iter().map(WrittenFault::from)));
    ids::hash(hashed_form(json!(plan), &faults, written))
}
