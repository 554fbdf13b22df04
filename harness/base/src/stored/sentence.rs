//! Splits the `detail` of a fault into its place and the rest.

use crate::rows::Role;

pub(super) struct Sentence<'d> {
    /// The step or call, counted from 1.
    pub step: Option<usize>,
    /// The API of a broker's request.
    pub api: Option<&'d str>,
    pub text: &'d str,
}

impl<'d> Sentence<'d> {
    pub fn parse(role: Role, detail: &'d str) -> Sentence<'d> {
        let (api, text) = match role {
            Role::Broker if let Some((api, text)) = after_request(detail) => (Some(api), text),
            Role::Client if detail.starts_with("call ") => {
                (None, detail.split_once(": ").map_or(detail, |(_, text)| text))
            }
            _ => (None, detail),
        };
        // A setup has shorter words than a step.
        let text = match text {
            "closed" => "the broker closed the connection",
            "silent" => "no response before the timeout",
            text => text,
        };
        Sentence { step: step(detail), api, text }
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

fn step(detail: &str) -> Option<usize> {
    let rest = detail.strip_prefix("step ").or_else(|| detail.strip_prefix("call "))?;
    rest.split([' ', ':']).next()?.parse().ok()
}
