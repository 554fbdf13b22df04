//! Tells the events that prove a finding, from a second pass over the history.

use std::collections::{BTreeMap, BTreeSet};
use std::io::BufRead;

use serde::Deserialize;
use show::text::counted;

use super::event::{Defect, Event, Head, Op, Part, Phase, Place, SECOND, Span, Time, Value};
use super::load::each_line;
use base::rows::{Operation, kept};

/// How many spans of a read are told, and how many bytes of a text or hex digits.
const SPANS: usize = 3;
const TEXT: usize = 600;

/// Finds the events at these times.
pub fn events(file: impl BufRead, wanted: &BTreeSet<Time>) -> anyhow::Result<BTreeMap<Time, Event>> {
    #[derive(Deserialize)]
    struct Timed {
        at: Option<Time>,
    }
    let mut found = BTreeMap::new();
    each_line(file, |line| {
        if let Some(at) = serde_json::from_slice::<Timed>(line)?.at.filter(|at| wanted.contains(at)) {
            found.insert(at, serde_json::from_slice(line)?);
        }
        Ok(found.len() < wanted.len())
    })?;
    Ok(found)
}

fn values(first: Value, count: u32) -> String {
    if count <= 1 {
        format!("value {first}")
    } else {
        format!("values {first} to {}", first.saturating_add(Value::from(count) - 1))
    }
}

fn time(at: Time) -> String {
    format!("{}.{:06} s", at / SECOND, at % SECOND)
}

/// Describes the events of one proof, in the order of time.
pub fn told(head: &Head, events: &[&Event], about: &str) -> Vec<Operation> {
    let name = |partition: &Place| head.partitions.get(usize::from(*partition)).map_or("?", String::as_str);
    let within = |transaction: &Option<Time>| {
        transaction.map(|at| format!(" in the transaction of {}", time(at))).unwrap_or_default()
    };
    let group = |group: &Part| match group {
        Part::Copy => "the copiers",
        Part::ConsumerGroups => "the KIP-848 group",
        Part::MixedGroups => "the mixed group",
        _ => "the group",
    };
    let process = |number: u16| head.processes.get(usize::from(number)).cloned().unwrap_or_default();
    // A read may have hundreds of batches. Those near an offset or a value in the finding's sentence matter.
    let numbers: Vec<i64> =
        about.split(|letter: char| !letter.is_ascii_digit()).filter_map(|number| number.parse().ok()).collect();
    let sent: Vec<(Value, u32)> = events
        .iter()
        .filter_map(|event| if let Op::Send { first, count, .. } = event.op { Some((first, count)) } else { None })
        .collect();
    let distance = |Span(offset, value, count, ..): &Span| {
        let is_sent = sent.iter().any(|(first, count)| (*first..first.saturating_add((*count).into())).contains(value));
        let to = |number: &i64| {
            number.abs_diff((*number).clamp(*offset, offset.saturating_add(count.saturating_sub(1).into())))
        };
        (!is_sent, numbers.iter().map(to).min())
    };
    let describe = |event: &&Event| {
        let (what, bytes) = match &event.op {
            Op::Send { partition, first, count, transaction, copies } => {
                let copy = copies
                    .first()
                    .map(|(input, _)| format!(", as a copy that starts with value {input}"))
                    .unwrap_or_default();
                (format!("sends {} to {}{}{copy}", values(*first, *count), name(partition), within(transaction)), "")
            }
            Op::Commit { transaction } => (format!("commits the transaction of {}", time(*transaction)), ""),
            Op::Abort { transaction } => (format!("aborts the transaction of {}", time(*transaction)), ""),
            Op::SetOffset { group: of, partition, offset, transaction } => {
                (format!("commits offset {offset} of {} for {}{}", name(partition), group(of), within(transaction)), "")
            }
            Op::Replay { process: of, version, commits } => {
                let kind = if *commits { "commit" } else { "abort" };
                (format!("sends an earlier {kind} of {} again, in version {version}", process(*of)), "")
            }
            Op::Done { of, phase, offset, error, bytes } => {
                let end = match (phase, offset) {
                    (Phase::Ok, Some(offset)) => format!("succeeded at offset {offset}"),
                    (Phase::Ok, None) => "succeeded".to_owned(),
                    (Phase::Failed, _) => format!("failed: {error}"),
                    (Phase::Unknown, _) => format!("has an unknown outcome: {error}"),
                };
                (format!("the request of {} {end}", time(*of)), &**bytes)
            }
            Op::Read { partition, from, next, transaction, spans, .. } => {
                let mut near: Vec<(usize, &Span)> = spans.iter().enumerate().collect();
                near.sort_by_cached_key(|(_, span)| distance(span));
                near.truncate(SPANS);
                let header = near.first().map_or("", |(_, span)| &*span.4);
                near.sort_by_key(|(number, _)| *number);
                let told = near.iter().map(|(_, Span(offset, first, count, epoch, _))| {
                    format!("{} at offset {offset} (epoch {epoch})", values(*first, *count))
                });
                let more = (spans.len() > SPANS).then(|| counted(spans.len() - SPANS, "other run") + " of values");
                let got =
                    if spans.is_empty() { "no record".to_owned() } else { Vec::from_iter(told.chain(more)).join(", ") };
                (
                    format!(
                        "reads {} from offset {from} to {next}{}, and gets {got}",
                        name(partition),
                        within(transaction)
                    ),
                    header,
                )
            }
            Op::Defect { partition, offset, defect, what, bytes, .. } => {
                let thing = if *defect == Defect::Unreadable { "batch" } else { "record" };
                (format!("gets a wrong {thing} at offset {offset} of {}: {what}", name(partition)), &**bytes)
            }
            Op::GotOffset { group: of, partition, offset, .. } => {
                (format!("gets offset {offset} of {} for {}", name(partition), group(of)), "")
            }
            Op::Owns { partitions } => (format!("owns {}", Vec::from_iter(partitions.iter().map(name)).join(", ")), ""),
            Op::Acquired { partition, offsets, .. } => {
                let offsets =
                    Vec::from_iter(offsets.iter().flatten().map(|(first, last)| format!("{first} to {last}")));
                (format!("acquires from {} the offsets {}", name(partition), offsets.join(", ")), "")
            }
            Op::Accepted { of } => (format!("has accepted what it acquired at {}", time(*of)), ""),
            Op::ReadBack { partition, offset, returned, .. } => (
                format!("reports a commit of offset {returned} in {}, and the group has {offset}", name(partition)),
                "",
            ),
            Op::Awaited { .. } => ("has polled in vain".to_owned(), ""),
            Op::Lost { what, .. } => (format!("finds that {what}"), ""),
            Op::Finished { .. } => ("ends the final read".to_owned(), ""),
            Op::Trouble { what, .. } => (format!("gets an error: {what}"), ""),
            _ => ("takes part".to_owned(), ""),
        };
        let bytes = bytes.chars().filter(char::is_ascii_hexdigit).take(TEXT).collect();
        Operation {
            result: String::new(),
            at_us: event.at,
            process: kept(process(event.process), TEXT),
            node: event.node,
            what: kept(what, TEXT),
            bytes,
        }
    };
    events.iter().map(describe).collect()
}
