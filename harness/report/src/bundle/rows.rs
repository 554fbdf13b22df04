//! Reads the rows of a bundle in bounded memory. A small bundle can unpack to rows that need gigabytes once parsed.

use crate::summary::selection;
use crate::words::deviates;
use anyhow::{Context as _, anyhow, bail};
use base::rows::PROGRAM;
use base::rows::{Outcome, Results, Role, Row};
use std::collections::HashSet;
use std::io::BufRead;

/// The memory for outcomes without their evidence, in bytes. A codec that has every message needs two thirds of it.
const OUTCOMES: usize = 144 << 20;
/// The memory for all evidence, in bytes. Later outcomes lose theirs.
const EVIDENCE: usize = 16 << 20;
/// The memory for all evidence if none may be left out, in bytes.
const WHOLE: usize = 1 << 30;
/// The size of the largest evidence that an outcome keeps, in bytes.
const ONE_EVIDENCE: usize = 16 << 10;
/// The size limit for the run's row and for the peer's row, in bytes.
pub const HEAD: usize = 256 << 10;
/// The size limit for the names and sentences of one outcome, in bytes.
const TEXT: usize = 32 << 10;
/// The maximum number of findings. A summary lists all that the owner declared.
const FINDINGS: usize = 10_000;
/// The memory for one parsed JSON value, in bytes.
const VALUE: usize = 400;

/// Returns the results of a bundle's only peer. They have every verdict, but only enough evidence for a summary.
pub fn read(rows: impl BufRead) -> anyhow::Result<Results> {
    let (mut outcomes_left, mut evidence_left) = (OUTCOMES, EVIDENCE);
    let mut causes = HashSet::new();
    let mut only: Option<(Role, String)> = None;
    Results::from_jsonl_with(rows, &mut |row| {
        let mut is_only = |role, name: &str| {
            let (first_role, first) = only.get_or_insert_with(|| (role, name.to_owned()));
            if (*first_role, &**first) == (role, name) { Ok(()) } else { Err(anyhow!("a bundle has only one peer")) }
        };
        match row {
            // Nothing that a bundle names is ever started, so only the options stay that a report shows.
            Row::Run(run) => {
                let statement =
                    [selection::quoted(run, &selection::STATEMENT), selection::deciding(run)].concat().join(" ");
                let options = format!("{} {statement}", selection::options(run));
                let options = Some(options.trim()).filter(|options| !options.is_empty());
                run.command = options.map(|options| format!("{PROGRAM} {options}"));
            }
            Row::Peer(peer) => is_only(peer.role, &peer.peer)?,
            Row::Outcome(outcome) => {
                is_only(outcome.role, &outcome.peer)?;
                outcome.frames = Vec::new();
                outcome.first.iter_mut().for_each(|first| first.got = None);
                match evidence_memory(outcome).and_then(|takes| evidence_left.checked_sub(takes)) {
                    Some(left) => evidence_left = left,
                    None => (outcome.sent, outcome.given, outcome.want, outcome.got) = (None, None, None, None),
                }
                let text = text_length(outcome);
                if text > TEXT {
                    bail!("the text of this outcome exceeds {} KiB", TEXT >> 10);
                }
                causes.extend(deviates(outcome.verdict).then(|| outcome.clue()));
                if causes.len() > FINDINGS {
                    bail!("there are more than {FINDINGS} findings");
                }
                // The estimate includes the copies that a summary makes.
                let takes = 1400 + 4 * text;
                let too_many = || format!("the outcomes need more than {} MiB of memory", OUTCOMES >> 20);
                outcomes_left = outcomes_left.checked_sub(takes).with_context(too_many)?;
                return Ok(());
            }
        }
        if row.to_line().len() > HEAD { Err(anyhow!("this row exceeds {} KiB", HEAD >> 10)) } else { Ok(()) }
    })
}

/// Returns the results with all their evidence, unless that needs too much memory.
pub fn read_whole(rows: impl BufRead) -> anyhow::Result<Results> {
    let mut left = WHOLE;
    Results::from_jsonl_with(rows, &mut |row| {
        let Row::Outcome(outcome) = row else { return Ok(()) };
        let of_first = outcome.first.iter().map(|first| &first.got);
        let evidence = [&outcome.given, &outcome.want, &outcome.got].into_iter().chain(of_first).flatten();
        let values: usize = evidence.map(|json| cases::count_values(&json.to_string())).sum();
        let too_much = || format!("the evidence needs more than {} MiB of memory", WHOLE >> 20);
        left = left.checked_sub(VALUE * values).with_context(too_much)?;
        Ok(())
    })
}

/// Estimates the memory for an outcome's evidence. Returns `None` if it is too large to keep.
fn evidence_memory(outcome: &Outcome) -> Option<usize> {
    let texts = [&outcome.given, &outcome.want, &outcome.got].into_iter().flatten().map(ToString::to_string);
    let (length, values) = texts.fold((outcome.sent.as_ref().map_or(0, String::len), 0), |(length, values), text| {
        (length + text.len(), values + cases::count_values(&text))
    });
    (length <= ONE_EVIDENCE).then_some(length + VALUE * values)
}

/// The length of an outcome's names and sentences.
fn text_length(outcome: &Outcome) -> usize {
    let Outcome { peer, message, api, case, at, detail, known, declared, input, about, .. } = outcome;
    let optional = [at.as_ref().map(|at| &at.path), detail.as_ref(), known.as_ref(), declared.as_ref()];
    let optional = optional.into_iter().flatten().chain(input).chain(about.as_ref().map(|about| &about.api));
    let origin = serde_json::to_string(&outcome.origin).map_or(0, |text| text.len());
    let unlike = outcome.unlike_kafka.iter().flat_map(|one| [&one.field, &one.got].into_iter().chain(&one.kafka));
    let optional = optional.chain(unlike);
    origin + [peer, message, api, case].into_iter().chain(optional).map(String::len).sum::<usize>()
}
