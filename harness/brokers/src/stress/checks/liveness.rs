//! Checks that the broker outlasts the work.

use super::Found;
use crate::stress::event::Loss;
use crate::stress::view::View;

pub fn crash(view: &View) -> Found {
    lost_by(view, Loss::Crash)
}

pub fn hang(view: &View) -> Found {
    lost_by(view, Loss::Hang)
}

fn lost_by(view: &View, how: Loss) -> Found {
    let mut found = Found::default();
    if let Some(lost) = view.lost.as_ref().filter(|lost| lost.how == how) {
        found.add(lost.since, 0_u32, || (lost.what.clone(), lost.events.clone()));
    }
    found
}
