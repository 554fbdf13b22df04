//! What a client did in a case. A run writes it, and the judge reads it.

use std::collections::BTreeSet;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::server::{ServedRequest, changes};
use base::case::expect::map_text;
use base::peer::Answer;
use base::rows::{Reason, Verdict};

/// The record of a client's behaviour in one check.
#[derive(Debug, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Record {
    /// The case was not run. Holds the verdict and the reason.
    Unasked(Verdict, String),
    /// Like `Unasked`, for a reason that reports tell from others.
    Skipped(Verdict, String, Reason),
    /// The case was run. Holds one entry per operation, up to the first one that got no reply.
    Driven(Vec<Driven>),
}

/// The record of one operation.
#[derive(Debug, Deserialize, Serialize)]
pub struct Driven {
    /// The adapter's reply.
    pub answer: Answer,
    /// How long the operation took, less any time that the suite added to its timeout.
    pub elapsed: Duration,
    /// The exchanges that the scripted broker recorded.
    pub exchanges: Vec<ServedRequest>,
    /// Whether the client exceeded the broker's recording limits.
    pub flooded: bool,
    /// The ports of the broker's nodes, which are masked in reports.
    pub ports: BTreeSet<u16>,
    /// The result fields that the client declares. `None` means all fields.
    pub shows: Option<BTreeSet<String>>,
    /// Whether the client was ever seen to send the operation's API.
    pub sends: bool,
    /// The number of requests recorded before this operation.
    pub before: usize,
    /// The connection and arrival time of the last request before this operation.
    pub last_before: Option<(usize, u64)>,
    /// The API that the client called, if it lacks the operation of the case.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub substitute: Option<String>,
}

impl Driven {
    /// Drops the responses with a string of many MB, and shortens that string in the adapter's reply. The client only
    /// has to survive them, and a recorded run would take gigabytes.
    pub(crate) fn forget_long_strings(&mut self) {
        const KEPT: usize = 1 << 10;
        for exchange in &mut self.exchanges {
            exchange.answer.take_if(|answer| answer.len() >= changes::LONG);
        }
        if let Answer::Line(line) = &mut self.answer {
            *line = map_text(line, &|text| text.chars().take(KEPT).collect());
        }
    }
}
