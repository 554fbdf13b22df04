//! Checks read-process-write: the committed copy of a partition is a start of that partition.

use std::collections::BTreeMap;

use super::Found;
use crate::stress::event::{Time, Value};
use crate::stress::load::{Placed, Send};
use crate::stress::view::{Suspects, View};

/// The input that each value of a send stands for.
fn inputs(send: &Send) -> impl Iterator<Item = Value> {
    send.copies.iter().flat_map(|(first, count)| *first..first.saturating_add((*count).into()))
}

/// A kill at the end of a transaction that wrote to the copy, from the last right send to the first wrong one.
fn kill_between(view: &View, right: Option<&Send>, wrong: &Send) -> Option<Time> {
    let times = right.map_or(0, |right| right.at)..=wrong.at;
    let sends = view.sends.iter().filter(|send| send.partition == wrong.partition && times.contains(&send.at));
    sends.filter_map(|send| view.kill_at_end(send.transaction)).next()
}

/// After the first difference all later records differ too, so each partition counts once.
pub fn wrong_copy(view: &View) -> Found {
    let mut found = Found::default();
    // Each partition of the copy, with its source and the first replay that may have torn one of its transactions.
    let mut sources = BTreeMap::new();
    for send in view.sends.iter().filter(|send| !send.copies.is_empty()) {
        let source =
            view.sends.get(view.sends.partition_point(|one| one.first + Value::from(one.count) <= send.copies[0].0));
        let (source, replay) =
            (source.map(|source| source.partition), view.exposure(send.transaction).map(|replay| (send.at, replay)));
        let known = sources.entry(send.partition).or_insert((source, replay));
        *known = (known.0.or(source), known.1.or(replay));
    }
    for (partition, (source, replay)) in sources {
        // Only a final read shows all of both.
        let Some(source) = source.filter(|source| view.is_whole(*source) && view.is_whole(partition)) else { continue };
        let mut due =
            view.order[usize::from(source)].iter().flat_map(|one| one.values().map(move |value| (one, value as Value)));
        let outputs = view.order[usize::from(partition)].iter().flat_map(|one| {
            let send = view.send_of(one);
            inputs(send).skip((one.value - send.first) as usize).take(one.count as usize).map(move |input| (one, input))
        });
        let mut previous: Option<&Placed> = None;
        for (output, input) in outputs {
            let wanted = due.next();
            if wanted.is_none_or(|(_, value)| value != input) {
                let (send, names) = (view.send_of(output), [partition, source].map(|place| view.name(place)));
                let replay = replay.filter(|(at, _)| *at <= send.at).map(|(_, replay)| replay);
                found.blame(
                    view,
                    Suspects { replay, kill: kill_between(view, previous.map(|one| view.send_of(one)), send) },
                    send.at,
                    1_u32,
                    || {
                        let wanted_text =
                            wanted.map_or_else(|| "nothing more".to_owned(), |(_, value)| format!("value {value}"));
                        let what = format!(
                            "{} goes on with a copy of value {input}, but {} goes on with {wanted_text}",
                            names[0], names[1]
                        );
                        let before = previous.map(|one| view.events_of(view.send_of(one))).unwrap_or_default();
                        let offset = view
                            .got_offsets
                            .iter()
                            .rfind(|got| got.at < send.at && got.of == (crate::stress::event::Part::Copy, source));
                        let others = offset
                            .map(|got| got.at)
                            .into_iter()
                            .chain(wanted.map(|(one, _)| one.at))
                            .chain([output.at]);
                        (what, before.into_iter().chain(view.events_of(send)).chain(others).collect())
                    },
                );
                break;
            }
            previous = Some(output);
        }
    }
    found
}
