//! The first screen: one line for each peer, with what works and its worst finding.

use super::evident::Evident;
use super::places::peer_id;
use crate::findings::Finding;
use crate::names;
use crate::summary::PeerSummary;
use crate::summary::cells::{Cell, Cells, Mark};
use crate::words::word;
use base::rows::Role;

/// Most visitors look for a broker or a client, so the first page has the codecs last.
pub(super) fn place_of(role: Role) -> impl Ord {
    (role == Role::Codec, role)
}

pub(super) struct Line<'a> {
    pub id: String,
    pub name: &'a str,
    pub about: String,
    pub role: String,
    /// The day of its run, in a page of several runs.
    pub date: Option<&'a str>,
    pub ran: bool,
    pub is_submitted: bool,
    /// What works with correct peers, and with invalid input.
    pub aspects: [Answer; 2],
    /// Why the peer was not judged to the end.
    pub incomplete: Option<String>,
    /// The id of the details of its worst finding, its kind and its title.
    pub finding: Option<(String, String, String)>,
    /// The number of its other findings.
    pub more: usize,
}

pub(super) struct Answer {
    pub question: &'static str,
    pub mark: Mark,
    pub text: String,
}

impl<'a> Line<'a> {
    pub fn of(row: &'a PeerSummary<'a>, evident: &Evident, date: Option<&'a str>) -> Line<'a> {
        let success = &row.success;
        let cells = Cells::of(row, success);
        let findings = &row.findings;
        // Every user can meet a fault in valid traffic.
        let is_common = |finding: &&Finding| finding.is_violation() && finding.invalid_input().is_none();
        let worst = findings.iter().find(is_common).or(findings.first());
        let (name, about) = names::heading(&row.peer);
        Line {
            id: peer_id(row),
            name,
            about,
            role: word(row.peer.role),
            date: date.and_then(|started| started.split(' ').next()),
            ran: row.ran(),
            is_submitted: row.is_submitted(),
            aspects: [
                answer("With correct peers", cells.compatibility(), cells.by_api.values()),
                answer("With invalid input", cells.robustness(), cells.by_input.values()),
            ],
            incomplete: success.incomplete.clone(),
            finding: worst.map(|finding| (evident.link(row, finding.one()), finding.kind(), finding.public_title())),
            more: findings.len().saturating_sub(1),
        }
    }
}

fn answer<'c>(question: &'static str, text: Option<String>, cells: impl Iterator<Item = &'c Cell<'c>>) -> Answer {
    let marks = Vec::from_iter(cells.map(|cell| cell.mark));
    let order = [Mark::Fails, Mark::Unclear, Mark::Passes, Mark::Differs];
    let mark = order.into_iter().find(|mark| marks.contains(mark)).unwrap_or(Mark::NotTested);
    Answer { question, mark, text: text.unwrap_or_else(|| "no result".to_owned()) }
}
