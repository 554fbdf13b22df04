//! Decides which fault of a session case a request gets.

use std::time::{Duration, Instant};

use super::fault::{Effect, Fault, Lasts, SPELL};
use crate::server::model::Call;

/// How long after a fault the request may come that gets it again.
const ECHO: Duration = Duration::from_millis(200);

/// Whether a request or its response has what a fault needs.
type CanStrike<'c> = &'c dyn Fn(&Fault) -> bool;

#[derive(Debug, Default)]
pub struct Schedule {
    entries: Vec<Entry>,
    is_armed: bool,
    /// When the last of the faults so far ends.
    ends: Option<Instant>,
}

#[derive(Debug)]
struct Entry {
    fault: Fault,
    skipped: u32,
    injections: usize,
    /// The time and the node of the first injection.
    first: Option<(Instant, i32)>,
}

/// The fault that one request gets.
#[derive(Clone, Debug)]
pub struct Injection {
    pub index: usize,
    /// It has its changes and its steps only if they happen now.
    pub fault: Fault,
    pub is_first: bool,
    /// The end of the wait, if the request is queued.
    pub queued_until: Option<Instant>,
}

impl Entry {
    fn is_over(&self, is_reported: bool) -> bool {
        self.first.is_some_and(|(first, _)| match self.fault.lasts {
            Lasts::Once => true,
            Lasts::Millis(time) => first.elapsed() >= Duration::from_millis(time),
            Lasts::Times(times) => self.injections >= times,
            Lasts::UntilReported => is_reported,
        })
    }
}

impl Schedule {
    pub fn new(faults: &[Fault]) -> Schedule {
        let entry = |fault: &Fault| Entry { fault: fault.clone(), skipped: 0, injections: 0, first: None };
        Schedule { entries: faults.iter().map(entry).collect(), ..Schedule::default() }
    }

    pub fn arm(&mut self) {
        self.is_armed = true;
    }

    pub fn disarm(&mut self) {
        self.is_armed = false;
    }

    pub fn has_injected(&self) -> bool {
        self.entries.iter().any(|entry| entry.first.is_some())
    }

    /// Whether the faults that were injected so far are over.
    pub fn is_at_rest(&self) -> bool {
        self.ends.is_none_or(|ends| ends + ECHO < Instant::now())
    }

    /// The faults that the case needs, and that no request has got yet.
    pub fn pending(&self) -> impl Iterator<Item = &Fault> {
        self.entries.iter().filter(|entry| entry.first.is_none() && !entry.fault.is_optional).map(|entry| &entry.fault)
    }

    /// How long the lasting faults go on. One without a time of its own counts for a [`SPELL`].
    pub fn time_to_recovery(&self) -> Duration {
        let rest = |entry: &Entry| {
            let length = match entry.fault.lasts {
                Lasts::Once => return None,
                Lasts::Millis(time) => Duration::from_millis(time),
                Lasts::Times(_) | Lasts::UntilReported => SPELL,
            };
            Some(length.saturating_sub(entry.first?.0.elapsed()))
        };
        self.entries.iter().filter_map(rest).max().unwrap_or_default()
    }

    /// Returns the first fault that is due for a request. `is_reported` says that the client has reported an error.
    pub fn inject(&mut self, call: &Call, can_strike: CanStrike, is_reported: bool) -> Option<Injection> {
        if !self.is_armed {
            return None;
        }
        for index in 0..self.entries.len() {
            if self.entries[index].is_over(is_reported)
                || !self.has_turn(index, call)
                || !self.fits(index, call, can_strike)
            {
                continue;
            }
            let entry = &mut self.entries[index];
            if entry.skipped < entry.fault.skip {
                entry.skipped += 1;
                continue;
            }
            let is_first = entry.first.is_none();
            let (first, _) = *entry.first.get_or_insert_with(|| (Instant::now(), call.node));
            entry.injections += 1;
            let mut fault = entry.fault.clone();
            if !is_first && !matches!(fault.lasts, Lasts::Times(_)) {
                (fault.change, fault.afterwards, fault.meanwhile) = (None, None, Vec::new());
            }
            let ends = match fault.lasts {
                Lasts::Millis(time) => first + Duration::from_millis(time),
                // Nothing waits for a fault that has no end of its own.
                Lasts::UntilReported => first,
                _ => Instant::now() + Duration::from_millis(fault.delay_ms.unwrap_or(0)),
            };
            self.ends = self.ends.max(Some(ends));
            let queued_until = (fault.effect == Effect::Queued).then_some(ends);
            return Some(Injection { index, fault, is_first, queued_until });
        }
        None
    }

    fn has_turn(&self, index: usize, call: &Call) -> bool {
        let Entry { fault, first, .. } = &self.entries[index];
        let Some(earlier) = fault.after else { return true };
        let Some((_, node)) = self.entries[earlier].first else { return false };
        first.is_some() || !fault.is_at_same_node || node == call.node
    }

    /// Whether a broker could answer the request with this fault, and its retry with the fault that waits for that.
    fn fits(&self, index: usize, call: &Call, can_strike: CanStrike) -> bool {
        let fault = &self.entries[index].fault;
        let is_of_retry =
            |later: &&Fault| later.after == Some(index) && later.is_at_same_node && later.api == fault.api;
        let mut faults = self.entries.iter().map(|entry| &entry.fault).filter(is_of_retry).chain([fault]);
        call.api == fault.api
            && call.version.0 >= fault.since
            && fault.node.is_none_or(|node| node == call.node)
            && faults.all(can_strike)
    }
}
