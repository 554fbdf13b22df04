//! Checks that transactions are isolated and atomic. Their writes may interleave in any order (G0).

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

use super::Found;
use super::visibility::Missing;
use crate::stress::event::{Place, Process};
use crate::stress::load::{Placed, Read};
use crate::stress::view::{Fate, Suspects, View};

/// A commit is noted before it is sent, and a read after its response.
pub fn precommitted_read(view: &View) -> Found {
    let mut found = Found::default();
    for (number, (transaction, read)) in view.transactions.iter().zip(&view.first_read).enumerate() {
        let Some(read) = read.filter(|read| transaction.commit.is_some_and(|commit| read.at < commit)) else {
            continue;
        };
        found.blame(view, view.suspects(Some(number)), read.at, read.count, || {
            let (value, name) = (read.value, view.name(read.partition));
            let what = format!(
                "value {value} was read at offset {} of {name} before its transaction asked to commit",
                read.offset
            );
            (what, [view.events_of(view.send_of(&read)), vec![read.at]].concat())
        });
    }
    found
}

/// The reads of each consumer. One may stop halfway through an aborted transaction while another correctly skips it.
struct Readers<'v> {
    of_transaction: Vec<BTreeSet<Process>>,
    reads: BTreeMap<(Process, Place), Vec<&'v Read>>,
}

impl<'v> Readers<'v> {
    fn of(view: &'v View) -> Readers<'v> {
        let (mut of_transaction, mut reads) = (vec![BTreeSet::new(); view.transactions.len()], BTreeMap::new());
        for read in &view.reads {
            reads.entry((read.process, read.partition)).or_insert_with(Vec::new).push(read);
            for number in view.read[read.placed.clone()].iter().filter_map(|placed| view.send_of(placed).transaction) {
                of_transaction[number].insert(read.process);
            }
        }
        Readers { of_transaction, reads }
    }

    /// Whether a consumer that got a record of the transaction has passed this offset.
    fn have_passed(&self, transaction: usize, partition: Place, offset: i64) -> bool {
        let reads =
            self.of_transaction[transaction].iter().filter_map(|process| self.reads.get(&(*process, partition)));
        reads.flatten().any(|read| (read.from..read.next).contains(&offset))
    }
}

pub fn torn_transaction(view: &View) -> Found {
    let (mut found, readers) = (Found::default(), LazyCell::new(|| Readers::of(view)));
    for (number, (transaction, read)) in view.transactions.iter().zip(&view.first_read).enumerate() {
        let (Some(read), mut sends) = (read, transaction.sends.iter().map(|send| &view.sends[*send])) else { continue };
        let lacking = match view.fate_of_transaction(number) {
            Fate::Void => sends.find_map(|send| {
                let is_passed = |offset| readers.have_passed(number, send.partition, offset);
                (!view.seen[send.values().start] && send.offset.is_some_and(is_passed))
                    .then_some((send, send.values().start))
            }),
            _ => sends
                .filter_map(|send| Missing::of(view, send))
                .find(|missing| missing.is_lost)
                .map(|missing| (missing.send, missing.value)),
        };
        let Some((send, value)) = lacking else { continue };
        found.blame(view, view.suspects(Some(number)), transaction.at, send.count, || {
            let what =
                format!("one transaction wrote the values {} and {value}, but only the first took effect", read.value);
            (what, [view.events_of(view.send_of(read)), view.events_of(send), vec![read.at]].concat())
        });
    }
    found
}

/// A depth-first search for committed transactions each of which read a value of the next.
pub fn read_cycle(view: &View) -> Found {
    let is_committed = |number: &usize| view.fate_of_transaction(*number) == Fate::Committed;
    let mut sources: Vec<Vec<(usize, &Placed)>> = vec![Vec::new(); view.transactions.len()];
    for (read, reader) in view.reads.iter().filter_map(|read| Some((read, read.transaction.filter(is_committed)?))) {
        for placed in &view.read[read.placed.clone()] {
            let writer = view.send_of(placed).transaction.filter(|writer| *writer != reader && is_committed(writer));
            sources[reader].extend(writer.map(|writer| (writer, placed)));
        }
    }
    let (mut found, mut is_visited) = (Found::default(), vec![false; sources.len()]);
    // The place of each transaction on the path, and the path with the number of edges that each has tried.
    let (mut depth, mut path): (Vec<Option<usize>>, Vec<(usize, usize)>) = (vec![None; sources.len()], Vec::new());
    for root in 0..sources.len() {
        if !std::mem::replace(&mut is_visited[root], true) {
            (depth[root], path) = (Some(0), vec![(root, 0)]);
        }
        while let Some((reader, tried)) = path.last_mut() {
            let Some(&(writer, placed)) = sources[*reader].get(*tried) else {
                depth[*reader] = None;
                path.pop();
                continue;
            };
            *tried += 1;
            if let Some(start) = depth[writer] {
                let cycle = &path[start..];
                let replay = cycle.iter().find_map(|(one, _)| view.exposure(Some(*one)));
                found.blame(view, Suspects { replay, kill: None }, placed.at, placed.count, || {
                    let reads = cycle.iter().map(|(one, tried)| sources[*one][tried - 1].1);
                    let events = reads.flat_map(|read| [view.send_of(read).at, read.at]).collect();
                    (
                        format!("each of {} committed transactions read a value that the next one wrote", cycle.len()),
                        events,
                    )
                });
            } else if !std::mem::replace(&mut is_visited[writer], true) {
                depth[writer] = Some(path.len());
                path.push((writer, 0));
            }
        }
    }
    found
}
