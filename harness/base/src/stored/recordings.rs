//! Reads the recordings of earlier releases.

use serde::de::DeserializeOwned;

use super::rows::{self, Words};
use super::{FIRST_WITH_TRUE_NUMBER, parse};
use crate::rows::Outcome;

/// Parses a line after the first.
pub fn line<T: DeserializeOwned>(format: u64, text: &str) -> serde_json::Result<T> {
    // The lines of cases are large, and have no key to upgrade.
    if text.starts_with(r#"{"type":"case""#) {
        return serde_json::from_str(text);
    }
    parse(format, text.as_bytes(), rows::upgrade)
}

/// Completes what a transcript gives. An early one says only in words why its check was skipped.
pub fn with_reason(format: u64, outcome: Outcome) -> Outcome {
    let Outcome { role, verdict, ref api, version, .. } = outcome;
    let detail = outcome.detail.as_deref().filter(|_| format < FIRST_WITH_TRUE_NUMBER);
    let reason = outcome.reason.or_else(|| Words { role, verdict, api, version, detail: detail? }.reason());
    Outcome { reason, ..outcome }
}
