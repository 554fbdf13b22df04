//! Checks that the broker's responses follow the protocol.

use super::Found;
use crate::stress::event::TroubleKind;
use crate::stress::view::View;
use base::profile::Edition;
use base::wire::response::CUTS;

const WRONG_ANSWER: &str = "broker/stress/v0/wrong-answer";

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

/// The invariant that the sentence of a `wrong-answer` names.
pub fn invariant_in(what: &str) -> Option<&str> {
    Some(what.split_once(" breaks the invariant ")?.1.split_once(':')?.0)
}

pub fn wrong_answer(view: &View) -> Found {
    of_kind(view, TroubleKind::WrongAnswer)
}

pub fn odd_answer(view: &View) -> Found {
    of_kind(view, TroubleKind::OddAnswer)
}

fn of_kind(view: &View, kind: TroubleKind) -> Found {
    let mut found = Found::default();
    let mut troubles = Vec::from_iter(view.notable.iter().filter(|one| one.kind == kind));
    // The first becomes the proof, and a later invariant must not hide one that an edition demands.
    troubles.sort_by_cached_key(|one| invariant_in(&one.what).map(|name| Edition::count_without(name, WRONG_ANSWER)));
    for trouble in troubles {
        found.add(trouble.at, 0_u32, || (trouble.what.clone(), vec![trouble.at]));
    }
    found
}
