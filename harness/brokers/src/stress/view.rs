//! What several checkers need to know about a history: who read what, what counts as committed, and the order of each
//! partition.

use std::ops::{Deref, Range};

use super::event::{Phase, Place, SECOND, Time};
use super::load::{History, Placed, Send};

/// Whether something must, must not, or may take effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate {
    Committed,
    Void,
    Open,
}

impl From<Phase> for Fate {
    fn from(phase: Phase) -> Fate {
        match phase {
            Phase::Ok => Fate::Committed,
            Phase::Failed => Fate::Void,
            Phase::Unknown => Fate::Open,
        }
    }
}

/// What may have upset the end of a transaction.
#[derive(Clone, Copy, Debug, Default)]
pub struct Suspects {
    /// The number of a replay that may have ended it.
    pub replay: Option<usize>,
    /// The start of a kill that struck as it ended.
    pub kill: Option<Time>,
}

pub struct View<'h> {
    history: &'h History,
    /// Whether anybody read each value.
    pub seen: Vec<bool>,
    /// For each transaction: the first read of one of its values.
    pub first_read: Vec<Option<Placed>>,
    /// For each transaction: a replay that may have ended it (KAFKA-17754).
    exposed: Vec<Option<usize>>,
    /// For each partition: what was read there, by offset. The first read of an offset counts.
    pub order: Vec<Vec<Placed>>,
    /// For each partition: the offsets that a read has passed, in ascending order.
    passed: Vec<Vec<Range<i64>>>,
}

impl Deref for View<'_> {
    type Target = History;

    fn deref(&self) -> &History {
        self.history
    }
}

impl<'h> View<'h> {
    pub fn of(history: &'h History) -> View<'h> {
        let (mut seen, mut first_read) = (vec![false; history.values as usize], vec![None; history.transactions.len()]);
        let (mut order, mut passed) =
            (vec![Vec::new(); history.partitions.len()], vec![Vec::new(); history.partitions.len()]);
        for placed in &history.read {
            seen[placed.values()].fill(true);
            history.send_of(placed).transaction.into_iter().for_each(|one| _ = first_read[one].get_or_insert(*placed));
            order[usize::from(placed.partition)].push(*placed);
        }
        order.iter_mut().for_each(without_overlaps);
        history.reads.iter().for_each(|read| passed[usize::from(read.partition)].push(read.from..read.next));
        for ranges in &mut passed {
            ranges.sort_unstable_by_key(|range: &Range<i64>| range.start);
            ranges.dedup_by(|next, kept| {
                let touches = next.start <= kept.end;
                kept.end = if touches { kept.end.max(next.end) } else { kept.end };
                touches
            });
        }
        View { history, seen, first_read, exposed: exposed(history), order, passed }
    }

    /// An unknown commit counts once a consumer reads any of its records.
    pub fn fate_of_transaction(&self, number: usize) -> Fate {
        let transaction = &self.transactions[number];
        match transaction.commit.map(|_| Fate::from(transaction.phase)) {
            None => Fate::Void,
            Some(Fate::Open) if self.first_read[number].is_some() => Fate::Committed,
            Some(fate) => fate,
        }
    }

    pub fn fate(&self, send: &Send) -> Fate {
        match (Fate::from(send.phase), send.transaction.map(|number| self.fate_of_transaction(number))) {
            (Fate::Void, _) | (_, Some(Fate::Void)) => Fate::Void,
            (Fate::Committed, None | Some(Fate::Committed)) => Fate::Committed,
            _ => Fate::Open,
        }
    }

    /// The replay that may have ended this transaction.
    pub fn exposure(&self, transaction: Option<usize>) -> Option<usize> {
        self.exposed[transaction?]
    }

    /// The start of a kill that struck as this transaction ended.
    pub fn kill_at_end(&self, transaction: Option<usize>) -> Option<Time> {
        /// A kill takes effect after it is noted, and a broker writes the markers of a transaction after its response.
        const NEAR: Time = 2 * SECOND;
        let transaction = &self.transactions[transaction?];
        let end = transaction.commit.or(transaction.abort)?;
        self.faults
            .iter()
            .filter(|fault| fault.what == "kill")
            .map(|fault| fault.at)
            .find(|at| at.abs_diff(end) <= NEAR)
    }

    pub fn suspects(&self, transaction: Option<usize>) -> Suspects {
        Suspects { replay: self.exposure(transaction), kill: self.kill_at_end(transaction) }
    }

    pub fn has_passed(&self, partition: Place, offset: i64) -> bool {
        let ranges = &self.passed[usize::from(partition)];
        ranges.get(ranges.partition_point(|range| range.end <= offset)).is_some_and(|range| range.contains(&offset))
    }

    /// Whether the final read reached the end of a partition.
    pub fn is_whole(&self, partition: Place) -> bool {
        self.finished.as_ref().is_some_and(|(_, whole)| whole.contains(&partition))
    }

    /// The events of a send, and those that end its transaction.
    pub fn events_of(&self, send: &Send) -> Vec<Time> {
        let transaction = send.transaction.map(|number| &self.transactions[number]);
        let end = transaction.into_iter().flat_map(|one| [one.commit, one.abort, one.done]);
        [Some(send.at), send.done].into_iter().chain(end).flatten().collect()
    }
}

fn without_overlaps(order: &mut Vec<Placed>) {
    order.sort_by_key(|placed| placed.offset);
    let mut end = i64::MIN;
    order.retain_mut(|placed| {
        let known = (end.max(placed.offset) - placed.offset).min(placed.count.into());
        (placed.offset, placed.value) = (placed.offset + known, placed.value + known as u64);
        placed.count -= known as u32;
        end = end.max(placed.end());
        placed.count > 0
    });
    order.shrink_to_fit();
}

/// A replay may end each transaction of its producer that was open while the broker could act on it. It does no
/// harm to one that has already asked for the same end.
fn exposed(history: &History) -> Vec<Option<usize>> {
    let mut exposed = vec![None; history.transactions.len()];
    let mut by_process =
        Vec::from_iter(history.transactions.iter().enumerate().map(|(number, one)| (one.process, one.at, number)));
    by_process.sort_unstable();
    for (number, replay) in history.replays.iter().enumerate().filter(|(_, replay)| replay.phase != Phase::Failed) {
        let until = replay.done.filter(|_| replay.phase == Phase::Ok).unwrap_or(Time::MAX);
        let next = by_process.partition_point(|(process, at, _)| (*process, *at) < (replay.process, replay.at));
        for (process, at, transaction) in &by_process[next.saturating_sub(1)..] {
            let one = &history.transactions[*transaction];
            let is_open = one.phase != Phase::Ok || one.done > Some(replay.at);
            let is_wanted = if replay.commits { one.commit } else { one.abort }.is_some_and(|asked| asked < replay.at);
            if (*process, *at) > (replay.process, until) {
                break;
            } else if *process == replay.process && is_open && !is_wanted {
                exposed[*transaction].get_or_insert(number);
            }
        }
    }
    exposed
}
