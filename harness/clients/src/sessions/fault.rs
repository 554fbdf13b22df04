//! What goes wrong with a request in a session case.

use std::time::Duration;

use codec::ErrorCode;
use messages::owned::{MetadataRequest, Request as _};
use serde::Serialize;

use super::damage::Damage;
use super::part::Part;
use super::step::Step;
use crate::server::model::Change;
use base::rows::word;

/// Longer than several polls, and shorter than any client's timeout.
pub const LATE_MS: u64 = 1_200;
/// How long a call waits for a late error.
pub const LATE_ERROR_MS: u64 = 2_000;
/// Long enough for several retries, and shorter than any client's timeout.
pub const SPELL: Duration = Duration::from_millis(1_500);

#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Effect {
    Error(i16),
    Late,
    Never,
    Close,
    /// The request waits before the cluster applies it, and the node reads no further one from that connection.
    Queued,
    Damage(Damage),
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Lasts {
    Once,
    /// From the first injection on.
    Millis(u64),
    /// Until the client reports any error.
    UntilReported,
    /// For so many requests. The change behind it happens each time.
    Times(usize),
}

impl Lasts {
    pub const SPELL: Lasts = Lasts::Millis(SPELL.as_millis() as u64);

    /// Whether it ends within a [`SPELL`]. Each response then comes at once, which shows whether the client pauses
    /// between its retries.
    pub fn is_brief(self) -> bool {
        matches!(self, Lasts::Millis(time) if Duration::from_millis(time) <= SPELL)
    }
}

#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Fault {
    pub api: String,
    pub effect: Effect,
    pub delay_ms: Option<u64>,
    /// Whether the cluster applies the request first.
    pub is_applied: bool,
    pub lasts: Lasts,
    /// The lowest version that gets it.
    pub since: i16,
    /// How many requests it lets pass.
    pub skip: u32,
    /// What happens to the cluster at the first injection.
    pub change: Option<Change>,
    /// What happens to it once the client has the response, and so waits for its retry.
    pub afterwards: Option<Change>,
    /// The index of an earlier fault that must have been injected.
    pub after: Option<usize>,
    /// Whether it starts at the node that had that fault. A request to another leader is not the retry.
    pub is_at_same_node: bool,
    /// Whether the case also counts for a client that never sends the request.
    pub is_optional: bool,
    /// The only node that has it.
    pub node: Option<i32>,
    /// What the application does at the first injection, as soon as its current call has returned.
    pub meanwhile: Vec<Step>,
    /// The only part of the request that gets the error.
    pub part: Option<Part>,
}

impl Fault {
    pub fn new(api: &str, effect: Effect) -> Fault {
        let is_late = effect == Effect::Late;
        Fault {
            api: api.to_owned(),
            effect,
            delay_ms: is_late.then_some(LATE_MS),
            is_applied: is_late || matches!(effect, Effect::Queued | Effect::Damage(_)),
            lasts: Lasts::Once,
            since: 0,
            skip: 0,
            change: None,
            afterwards: None,
            after: None,
            is_at_same_node: false,
            is_optional: false,
            node: None,
            meanwhile: Vec::new(),
            part: None,
        }
    }

    /// A request is applied and loses its connection, and its retry gets this fault.
    pub fn on_retry(self) -> Vec<Fault> {
        let lost =
            Fault { is_applied: true, since: self.since, skip: self.skip, ..Fault::new(&self.api, Effect::Close) };
        vec![lost, Fault { after: Some(0), is_at_same_node: true, is_optional: true, skip: 0, ..self }]
    }

    /// This fault, and a late response to the next request of its API.
    pub fn then_late(self) -> Vec<Fault> {
        let late = Fault { after: Some(0), is_optional: true, ..Fault::new(&self.api, Effect::Late) };
        vec![self, late]
    }

    pub fn error(&self) -> Option<ErrorCode> {
        if let Effect::Error(code) = self.effect { Some(ErrorCode(code)) } else { None }
    }

    pub fn damage(&self) -> Option<Damage> {
        if let Effect::Damage(damage) = self.effect { Some(damage) } else { None }
    }

    pub fn is_slow(&self) -> bool {
        matches!(self.effect, Effect::Never | Effect::Close | Effect::Damage(_))
            || self.api == MetadataRequest::API
            || self.change.is_some()
            || self.delay_ms > Some(LATE_MS)
    }

    pub fn describe(&self) -> String {
        let effect = match self.effect {
            Effect::Error(code) if let Some(part) = self.part => {
                format!("gets {} for one {}", error_name(code), word(part))
            }
            Effect::Error(code) => format!("gets {}", error_name(code)),
            Effect::Damage(damage) => return format!("{} gets a response {}", self.api, damage.told()),
            Effect::Late => "is answered".to_owned(),
            Effect::Queued => return format!("{} waits in a queue, and the node stops reading", self.api),
            Effect::Never => "gets no response".to_owned(),
            Effect::Close => "meets a closed connection".to_owned(),
        };
        let delay = self.delay_ms.map(|time| format!(" after {time} ms")).unwrap_or_default();
        format!("{} {}{effect}{delay}", self.api, if self.is_applied { "is applied, and " } else { "" })
    }
}

pub fn error_name(code: i16) -> String {
    ErrorCode(code).name().map_or_else(|| format!("error {code}"), str::to_owned)
}
