//! The one fault of a session case.

use codec::ErrorCode;
use messages::owned::{MetadataRequest, Request as _};
use serde::Serialize;

use crate::server::model::Change;

/// Longer than several polls, and shorter than any client's timeout.
pub const LATE_MS: u64 = 1_200;

#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Effect {
    Error(i16),
    Late,
    Never,
    Close,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Lasts {
    Once,
    /// From the first strike on.
    Millis(u64),
    /// Until the client reports any error.
    UntilReported,
}

#[derive(Clone, Debug, Serialize)]
pub struct Trap {
    pub api: String,
    pub effect: Effect,
    /// Whether the cluster applies the request first.
    pub is_applied: bool,
    pub lasts: Lasts,
    /// The lowest version that it strikes.
    pub since: i16,
    /// How many requests it lets pass.
    pub skip: u32,
    /// What happens to the cluster at the first strike.
    pub change: Option<Change>,
    /// Whether the next request of its API is applied, and answered late.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub holds_next: bool,
}

impl Trap {
    pub fn new(api: &str, effect: Effect) -> Trap {
        let (api, lasts) = (api.to_owned(), Lasts::Once);
        Trap { api, effect, is_applied: false, lasts, since: 0, skip: 0, change: None, holds_next: false }
    }

    pub fn is_slow(&self) -> bool {
        matches!(self.effect, Effect::Never | Effect::Close)
            || self.api == MetadataRequest::API
            || self.change.is_some()
    }

    pub fn told(&self) -> String {
        let effect = match self.effect {
            Effect::Error(code) => format!("gets {}", ErrorCode(code).name().unwrap_or_default()),
            Effect::Late => format!("is answered after {LATE_MS} ms"),
            Effect::Never => "gets no response".to_owned(),
            Effect::Close => "meets a closed connection".to_owned(),
        };
        format!("{} {}{effect}", self.api, if self.is_applied { "is applied, and " } else { "" })
    }
}
