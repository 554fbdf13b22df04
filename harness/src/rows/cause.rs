//! Takes the `detail` of an outcome apart.

use super::{Outcome, Role};

impl Outcome {
    /// The API of the request at which a check failed. In a broker's case, it may be that of another step.
    pub(crate) fn failed_api(&self) -> &str {
        self.failed_request().0
    }

    /// The API of the request at which a check failed, and what the detail says after naming it.
    fn failed_request(&self) -> (&str, &str) {
        let detail = self.detail.as_deref().unwrap_or_default();
        let named = after_request(detail).filter(|_| self.role == Role::Broker);
        named.unwrap_or((&self.api, detail))
    }
}

/// Splits `step 2 (Fetch version 4): TEXT`, or `LACK: Fetch version 4: TEXT` for a setup, into the API and the text.
fn after_request(detail: &str) -> Option<(&str, &str)> {
    let (before, after) = detail.split_once(" version ")?;
    let (version, text) = after.split_once(": ")?;
    version.trim_end_matches(')').parse::<i16>().ok()?;
    let api = before.rsplit([' ', '(']).next().filter(|api| api.starts_with(char::is_uppercase))?;
    Some((api, text))
}
