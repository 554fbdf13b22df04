//! The ids of the parts of the page. Each starts with that of its peer, so that the script knows what to unpack.

use crate::summary::matrix::Row;
use crate::words::{id_text, word};
use base::case::input::Input;
use base::profile::Profile;
use base::rows::Outcome;

pub(super) fn peer_id(row: &Row) -> String {
    format!("{}/{}", word(row.peer.role), id_text(&row.peer.peer))
}

pub(super) fn api_id(row: &Row, api: &str) -> String {
    format!("{}/{}", peer_id(row), id_text(api))
}

pub(super) fn input_id(row: &Row, input: &str) -> String {
    format!("{}/input-{}", peer_id(row), Input::named(input).id)
}

/// The part that shows an outcome.
pub fn cell_id(row: &Row, outcome: &Outcome) -> String {
    let (api, version) = outcome.column();
    match outcome.invalid_input() {
        Some(input) => format!("{}/{}", input_id(row, input), id_text(api)),
        None => format!("{}/{version}", api_id(row, api)),
    }
}

/// The evidence of an outcome, if the page has it.
pub(super) fn evidence_id(row: &Row, outcome: &Outcome) -> String {
    format!("{}/{}", cell_id(row, outcome), id_text(outcome.case.splitn(2, '/').last().unwrap_or_default()))
}

pub(super) fn profile_id(row: &Row, profile: &Profile) -> String {
    format!("{}/profile-{}", peer_id(row), profile.name)
}
