//! Checks that the broker's responses follow the protocol.

use super::Found;
use crate::history::event::TroubleKind;
use crate::history::view::View;
use crate::wire::response::CUTS;

pub fn malformed_response(view: &View) -> Found {
    let mut cuts = Vec::from_iter(view.unprovoked(TroubleKind::Cut));
    // A network that fails cuts the responses of all connections at once.
    // So does a broker that dies, but it cannot excuse the cuts before that.
    let is_cut_off = view.stopped.is_some() || view.unprovoked(TroubleKind::Unreachable).next().is_some();
    cuts.retain(|cut| view.lost.as_ref().map_or(!is_cut_off, |lost| cut.at < lost.since));
    if cuts.len() < CUTS {
        cuts.clear();
    }
    let mut found = Found::default();
    for trouble in view.notable.iter().filter(|one| one.kind == TroubleKind::Breach).chain(cuts) {
        found.add(trouble.at, 0_u32, || (trouble.what.clone(), vec![trouble.at]));
    }
    found
}

pub fn wrong_answer(view: &View) -> Found {
    of_kind(view, TroubleKind::WrongAnswer)
}

pub fn odd_answer(view: &View) -> Found {
    of_kind(view, TroubleKind::OddAnswer)
}

fn of_kind(view: &View, kind: TroubleKind) -> Found {
    let mut found = Found::default();
    for trouble in view.notable.iter().filter(|one| one.kind == kind) {
        found.add(trouble.at, 0_u32, || (trouble.what.clone(), vec![trouble.at]));
    }
    found
}
