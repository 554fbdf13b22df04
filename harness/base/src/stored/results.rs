//! Reads a whole `results.jsonl` of any format.

use std::collections::HashSet;
use std::hash::{BuildHasher as _, RandomState};
use std::io::{BufRead, Read as _};

use anyhow::{Context as _, anyhow};

use super::{format_of, parse, rows};
use crate::format;
use crate::rows::{Outcome, Peer, Repeats, Results, Row, Run};

/// The size limit for a row of `results.jsonl`, in bytes. Stored results of clients have rows of 40 MB.
const ROW_LIMIT: u64 = 48 << 20;
/// The maximum number of JSON values in a row. Evidence with too many values is stored as a string.
const ROW_VALUES: usize = 1 << 17;

type Admit<'a> = &'a mut dyn FnMut(&mut Row) -> anyhow::Result<()>;

impl Results {
    /// Reads `results.jsonl` row by row. A truncated last line, as after a kill or a full disk, is dropped and marks
    /// the run as partial. An invalid row or a duplicate run, peer or outcome is an error with a line number.
    pub fn from_jsonl(rows: impl BufRead) -> Result<Results, String> {
        Results::from_jsonl_with(rows, &mut |_| Ok(())).map_err(|error| error.to_string())
    }

    /// Like [`Results::from_jsonl`]. `admit` may shorten or reject each row before it is kept.
    pub fn from_jsonl_with(rows: impl BufRead, admit: Admit) -> anyhow::Result<Results> {
        Results::read(rows, admit, &mut Some)
    }

    /// Like [`Results::from_jsonl`], but leaves the outcomes that repeat earlier ones to `repeats`.
    pub fn from_jsonl_counting(rows: impl BufRead, repeats: &mut Repeats) -> anyhow::Result<Results> {
        Results::from_jsonl_counting_with(rows, &mut |_| Ok(()), repeats)
    }

    /// Like [`Results::from_jsonl_counting`]. `admit` may shorten or reject each row first.
    pub fn from_jsonl_counting_with(
        rows: impl BufRead,
        admit: Admit,
        repeats: &mut Repeats,
    ) -> anyhow::Result<Results> {
        // The first outcome of each peer stays, because a killed run names a peer only in its outcomes.
        let mut named = HashSet::new();
        let mut keep = |outcome: Outcome| {
            let is_first = named.insert((outcome.role, outcome.peer.clone()));
            if is_first { Some(outcome) } else { repeats.count(outcome) }
        };
        Results::read(rows, admit, &mut keep)
    }

    fn read(
        lines: impl BufRead,
        admit: Admit,
        keep: &mut dyn FnMut(Outcome) -> Option<Outcome>,
    ) -> anyhow::Result<Results> {
        let (mut lines, mut run, mut format) = (crate::files::text_stream(lines), None, 1);
        let (mut peers, mut outcomes): (Vec<Peer>, Vec<Outcome>) = (Vec::new(), Vec::new());
        let (mut seen_peers, mut seen_outcomes, mut cut) = (HashSet::new(), HashSet::new(), false);
        let hashers = [RandomState::new(), RandomState::new()];
        let mut line = Vec::new();
        for number in 1.. {
            let here = |what: String| anyhow!("line {number}: {what}");
            line.clear();
            let read = lines.by_ref().take(ROW_LIMIT).read_until(b'\n', &mut line);
            match read.map_err(|error| here(error.to_string()))? as u64 {
                0 => break,
                ROW_LIMIT => return Err(here(format!("a row must be smaller than {} MiB", ROW_LIMIT >> 20))),
                _ => {}
            }
            if line.trim_ascii().is_empty() {
                continue;
            }
            if std::str::from_utf8(&line).is_ok_and(|text| cases::count_values(text) > ROW_VALUES) {
                return Err(here(format!("a row may have at most {ROW_VALUES} JSON values")));
            }
            let mut row = parse(format, &line, rows::upgrade);
            row.iter_mut().try_for_each(&mut *admit).map_err(|error| here(error.to_string()))?;
            match row {
                Ok(Row::Run(_)) if run.is_some() => {
                    return Err(here("a second run: use `report merge` to combine runs".to_owned()));
                }
                Ok(Row::Run(row)) => (run, format) = (Some(row), format_of(&line)),
                Ok(Row::Peer(row)) => {
                    if !seen_peers.insert((row.role, row.peer.clone())) {
                        return Err(here(format!("duplicate peer {:?}", row.peer)));
                    }
                    peers.push(row);
                }
                Ok(Row::Outcome(row)) => {
                    // Outcomes are most of a report's memory, so 128 bits stand for a key, and their room is not doubled.
                    if !seen_outcomes.insert(hashers.each_ref().map(|hasher| hasher.hash_one(row.key()))) {
                        return Err(here(format!("duplicate outcome of {:?} for {:?}", row.case, row.peer)));
                    }
                    if outcomes.len() == outcomes.capacity() {
                        outcomes.reserve_exact(outcomes.len() / 8 + 1024);
                    }
                    outcomes.extend(keep(row));
                }
                // A truncated row never parses, so a row that lacks only its newline was accepted above.
                Err(_) if !line.ends_with(b"\n") => cut = true,
                Err(error) => {
                    return Err(format::newer_json(&line).map_or_else(|| here(error.to_string()), anyhow::Error::msg));
                }
            }
        }
        let mut run: Run = run.context("no line of type \"run\": is this a results.jsonl?")?;
        run.partial |= cut;
        Ok(Results { run, peers, outcomes })
    }
}
