//! One kind of state, and what each event does to it.

use super::event::{Event, Subject};
use crate::generate::tables::cell::Cell;
use crate::generate::tables::requests::groups::Protocol;
use crate::generate::tables::step::Step;

// Why a pair has no cell. docs/maintainers/generated-cases.md lists each reason.
pub const CANNOT_HAPPEN: &str = "The protocol has no such request or timeout";
pub const CANNOT_BE_SEEN: &str = "No request can ask for the state afterwards";
pub const TAKES_TOO_LONG: &str = "The shortest timeout that a client can choose is too long for a case";
pub const NEEDS_A_RESTART: &str = "Each such case restarts a node, so only a few states have one";
pub const LIKE_ANOTHER: &str = "A broker stores it with another state, which meets this event";
pub const MAY_BE_DROPPED: &str = "A broker may drop a session at any time, and its client then opens another";
pub const LEAVES_A_GROUP: &str =
    "Apache Kafka 4.4.0 can fail to delete a share group whose topic has just been deleted";
pub const OUTLIVES_ITS_GROUP: &str =
    "On Apache Kafka 4.4.0, a new share group goes on where a deleted one of its name stopped";

/// What an event does to a state.
#[cfg_attr(not(test), expect(dead_code, reason = "only the tests read the named cases and the reasons"))]
pub enum Fate {
    Kept,
    Gone,
    /// Neither: these steps show what holds. `form` completes the id.
    Shown {
        form: &'static str,
        requires: &'static str,
        steps: Vec<Step>,
    },
    /// The case, such as `fetch/deleted-records`.
    JudgedBy(String),
    LeftOut(&'static str),
}

pub struct State {
    pub name: String,
    /// An event that happens to something else cannot reach the state.
    #[cfg_attr(not(test), expect(dead_code, reason = "only the test for missing pairs reads it"))]
    pub refers_to: &'static [Subject],
    /// Without it, each cell is a `should`.
    pub harm: Option<&'static str>,
    pub cite: &'static [&'static str],
    /// The protocol of its group, unless that is the classic one.
    pub protocol: Option<Protocol>,
    /// Gives a cell its topic configs, needs and consent.
    pub prepare: Box<dyn Fn(Cell) -> Cell>,
    pub set: Vec<Step>,
    /// The steps that show that it is as it was set.
    pub kept: Vec<Step>,
    /// The steps that show that it has left no trace.
    pub gone: Vec<Step>,
    pub cleanup: Vec<Step>,
    pub fates: Vec<(Event, Fate)>,
}

impl State {
    pub fn new(name: impl Into<String>, refers_to: &'static [Subject], set: impl Into<Vec<Step>>) -> State {
        State {
            name: name.into(),
            refers_to,
            harm: None,
            cite: &[],
            protocol: None,
            prepare: Box::new(|cell| cell),
            set: set.into(),
            kept: Vec::new(),
            gone: Vec::new(),
            cleanup: Vec::new(),
            fates: Vec::new(),
        }
    }

    pub fn harm(self, harm: &'static str) -> State {
        State { harm: Some(harm), ..self }
    }

    pub fn cite(self, cite: &'static [&'static str]) -> State {
        State { cite, ..self }
    }

    pub fn in_group_of(mut self, protocol: Protocol) -> State {
        self.set.insert(0, protocol.is_on());
        State { protocol: Some(protocol), ..self }
    }

    pub fn prepare(self, prepare: impl Fn(Cell) -> Cell + 'static) -> State {
        State { prepare: Box::new(prepare), ..self }
    }

    pub fn finally(self, cleanup: impl Into<Vec<Step>>) -> State {
        State { cleanup: cleanup.into(), ..self }
    }

    /// After each of these events, the probe shows that the state is kept.
    pub fn survives(self, events: &[Event], probe: impl Into<Vec<Step>>) -> State {
        State { kept: probe.into(), ..self }.meets(events, || Fate::Kept)
    }

    /// After each of these events, the probe shows that it is gone.
    pub fn ends_with(self, events: &[Event], probe: impl Into<Vec<Step>>) -> State {
        State { gone: probe.into(), ..self }.meets(events, || Fate::Gone)
    }

    /// After this event, the steps show what `requires` says.
    pub fn after(self, event: Event, requires: &'static str, steps: impl Into<Vec<Step>>) -> State {
        self.meets_in_form(event, event.name(), requires, steps)
    }

    /// Its client comes back in the way that `form` names.
    pub fn returns(self, form: &'static str, requires: &'static str, steps: impl Into<Vec<Step>>) -> State {
        self.meets_in_form(Event::Return, form, requires, steps)
    }

    /// The same for an event that has several forms.
    pub fn meets_in_form(
        mut self,
        event: Event,
        form: &'static str,
        requires: &'static str,
        steps: impl Into<Vec<Step>>,
    ) -> State {
        self.fates.push((event, Fate::Shown { form, requires, steps: steps.into() }));
        self
    }

    pub fn judged_by(self, event: Event, case: &str) -> State {
        self.meets(&[event], || Fate::JudgedBy(case.to_owned()))
    }

    pub fn left_out(self, events: &[Event], reason: &'static str) -> State {
        self.meets(events, || Fate::LeftOut(reason))
    }

    fn meets(mut self, events: &[Event], fate: impl Fn() -> Fate) -> State {
        self.fates.extend(events.iter().map(|event| (*event, fate())));
        self
    }
}
