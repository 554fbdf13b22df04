//! Each kind of state that a broker remembers, against each event that could change it.
//!
//! A [`State`] has the steps that set it, and those that show whether it is kept or gone. An [`Event`] has its own steps.
//! Each pair of the two is a cell, or names the case that judges it, or has a reason.

mod access;
mod configs;
mod event;
mod logs;
mod members;
mod offsets;
mod producers;
pub(super) mod restarts;
mod sessions;
mod state;

use self::event::Event;
use self::state::{Fate, State};
use super::cell::{Cell, Table};
use super::step::Step;

fn states() -> impl Iterator<Item = State> {
    [
        logs::states,
        producers::states,
        offsets::states,
        members::states,
        sessions::states,
        configs::states,
        access::states,
    ]
    .into_iter()
    .flat_map(|family| family())
}

pub(super) fn cells() -> Vec<Cell> {
    let of_state =
        |state: State| Vec::from_iter(state.fates.iter().filter_map(|(event, fate)| cell(&state, *event, fate)));
    states().flat_map(of_state).collect()
}

fn cell(state: &State, event: Event, fate: &Fate) -> Option<Cell> {
    let (name, when) = (&state.name, event.clause());
    let (form, requires, probe) = match fate {
        Fate::Kept => (event.name(), format!("A broker keeps the {name} when {when}."), &state.kept),
        Fate::Gone => (event.name(), format!("The {name} has no more effect when {when}."), &state.gone),
        Fate::Shown { form, requires, steps } => (*form, (*requires).to_owned(), steps),
        Fate::JudgedBy(_) | Fate::LeftOut(_) => return None,
    };
    let about = probe.iter().find(|step| !step.is_needed()).expect("a probe judges a step");
    let harm = state.harm.filter(|_| probe.iter().any(Step::is_binding));
    let cell = Table { name: "memory", harm, cite: state.cite }.cell(about, &format!("{name} {form}"), requires);
    let cell = (state.prepare)(cell).after(state.set.clone());
    Some(event.happen(cell, state.protocol, probe).finally(state.cleanup.clone()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture;

    #[test]
    fn each_state_meets_each_event_that_can_reach_it() {
        for state in states() {
            for event in Event::ALL {
                let is_listed = state.fates.iter().any(|(listed, _)| *listed == event);
                let can_reach = event.subject().is_none_or(|subject| state.refers_to.contains(&subject));
                assert_eq!(is_listed, can_reach, "{} {}", state.name, event.name());
            }
        }
    }

    #[test]
    fn each_named_case_exists_and_each_reason_is_documented() {
        let manual = include_str!("../../../../../docs/maintainers/generated-cases.md");
        let cases = fixture::cases();
        let names =
            Vec::from_iter(cases.iter().map(|case| format!("{}/{}", cases::kebab(&case.head.api), case.head.slug)));
        for (_, fate) in states().flat_map(|state| state.fates) {
            match fate {
                Fate::JudgedBy(case) => assert!(names.contains(&case), "{case}"),
                Fate::LeftOut(reason) => assert!(manual.contains(reason), "{reason}"),
                _ => {}
            }
        }
    }
}
