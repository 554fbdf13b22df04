//! What the suite knows about an attempt apart from the peer's answers. A recording keeps it, so that `rejudge` settles
//! the attempts as the run did.

use serde::{Deserialize, Serialize};

use super::Done;

/// Their key in the record of an attempt.
const KEY: &str = "circumstances";

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Circumstances {
    /// How long a busy or paused machine starved an attempt with a fault.
    pub starved_ms: u64,
    /// Whether the broker died beside this attempt and at another time, and no single case explains either death.
    pub death_recurs: bool,
    /// Whether connections were also lost at the plainest request, as on a bad network.
    pub bad_network: bool,
    /// Whether the broker refused a topic or a partition only while the run had many.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub at_a_limit: bool,
}

impl Done {
    pub(crate) fn set_circumstances(&mut self, circumstances: Circumstances) {
        if circumstances != Circumstances::default()
            && let Some(record) = self.record.as_object_mut()
        {
            record.insert(KEY.to_owned(), serde_json::json!(circumstances));
        }
    }

    /// Leaves only the input of the role's judge in the record.
    pub fn take_circumstances(&mut self) -> Circumstances {
        let stored = self.record.as_object_mut().and_then(|record| record.remove(KEY));
        stored.and_then(|json| serde_json::from_value(json).ok()).unwrap_or_default()
    }
}
