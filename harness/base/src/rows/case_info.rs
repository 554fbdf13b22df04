//! What reports show of a case beside its outcomes.

use serde::{Deserialize, Serialize};

use super::Basis;

/// The description of a case that reports show with its outcomes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CaseInfo {
    /// One sentence: what a correct implementation does.
    pub requires: String,
    /// Definition fields, KIPs, guide sections, public reports.
    pub cite: Vec<String>,
    /// What justifies its level, if the case says so.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub basis: Option<Basis>,
    /// What a story needs beside the frames.
    #[serde(skip)]
    pub events: Events,
}

/// What the frames of a case do not show, each with its step. Steps count from 1, and 0 is the setup.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Events {
    /// What happens before the step, such as a pause.
    pub before: Vec<(usize, String)>,
    /// The API of each request on another connection that goes out while the step waits for its response.
    pub meanwhile: Vec<(usize, String)>,
}
