//! Searches for sequences that run new code in an instrumented broker, shrinks them, and records its answers as cases.
//!
//! The broker counts how often it takes each branch, in a file of 32-bit numbers. The counters do not say which request
//! raised them. So sequences run together, and a batch that shows something new is halved until one is left.

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::{Context as _, ensure};
use codec::ApiVersion;
use serde_json::Value as Json;

use super::duel::{Played, play};
use super::hunt::{Hunt, SEARCHING_MS, SEEDS};
use super::sequences::saved::PACE_MS;
use super::sequences::{Common, Sequence};
use crate::run::LiveBroker;
use base::interrupt::interrupted;
use base::rows::Verdict;

/// The sequences that run together.
const BATCH: usize = 16;

/// The positions of some counters.
type Branches = BTreeSet<usize>;

/// A case that adds coverage.
pub struct Crop {
    pub id: String,
    pub file: Json,
    pub branches: usize,
}

pub struct Harvest<'h> {
    hunt: &'h Hunt<'h>,
    counters: &'h Path,
    /// A connection to both brokers for each sequence of a batch.
    pairs: Vec<[LiveBroker<'static>; 2]>,
    common: Common,
    /// The branches that were taken before the search, or that it is done with.
    known: Branches,
    /// The branches that a sequence took once, but that gave no case. A timer or a race may be the cause.
    doubted: Branches,
    runs: u64,
    /// The number of sequences so far.
    pub generated: u64,
}

pub fn read_counters(file: &Path) -> anyhow::Result<Vec<[u8; 4]>> {
    let bytes = std::fs::read(file).with_context(|| format!("cannot read {}", file.display()))?;
    let (counters, rest) = bytes.as_chunks();
    ensure!(!counters.is_empty() && rest.is_empty(), "{} is not a list of 32-bit counters", file.display());
    Ok(counters.to_vec())
}

impl<'h> Harvest<'h> {
    pub fn new(hunt: &'h Hunt<'h>, counters: &'h Path) -> anyhow::Result<Harvest<'h>> {
        let pairs = (0..BATCH).map(|_| Ok([hunt.connect(0)?, hunt.connect(1)?])).collect::<anyhow::Result<Vec<_>>>()?;
        let common = Common::of(pairs[0].each_ref());
        let taken = read_counters(counters)?.into_iter().enumerate().filter(|(_, count)| *count != [0; 4]);
        let known = taken.map(|(branch, _)| branch).collect();
        Ok(Harvest { hunt, counters, pairs, common, known, doubted: Branches::new(), runs: 0, generated: 0 })
    }

    /// Tries the next sequences.
    pub fn next_batch(&mut self) -> anyhow::Result<Vec<Crop>> {
        let generate = |number| {
            let mut choose = self.hunt.choices(number);
            let seeds = Vec::from_iter((0..SEEDS).map(|_| choose(u64::MAX)));
            Sequence::generate(definitions::bundled(), &self.common, &seeds).0
        };
        let batch = Vec::from_iter((self.generated..self.hunt.sequences).take(BATCH).map(generate));
        self.generated += batch.len() as u64;
        self.sift(&batch)
    }

    fn sift(&mut self, batch: &[Sequence]) -> anyhow::Result<Vec<Crop>> {
        let (new, _) = self.play(batch, SEARCHING_MS)?;
        let mut crops = Vec::new();
        for half in batch.chunks(batch.len().div_ceil(2)) {
            match batch {
                _ if new.is_subset(&self.known) || interrupted() => break,
                [sequence] => crops.extend(self.reap(sequence, &new)),
                _ => crops.extend(self.sift(half)?),
            }
        }
        if batch.len() == BATCH {
            self.known.extend(&new & &self.doubted);
            self.doubted.extend(new);
        }
        Ok(crops)
    }

    /// Plays sequences at the same time. Returns the new branches, and what each sequence showed.
    fn play(&mut self, batch: &[Sequence], pace_ms: u64) -> anyhow::Result<(Branches, Vec<Played>)> {
        let (before, common) = (read_counters(self.counters)?, &self.common);
        let played = std::thread::scope(|scope| {
            let threads = self.pairs.iter_mut().zip(batch).zip(self.runs..).map(|((brokers, sequence), number)| {
                scope.spawn(move || {
                    play(brokers.each_ref(), sequence, &sequence.case(definitions::bundled(), common, number)?, pace_ms)
                })
            });
            let ended = Vec::from_iter(threads).into_iter().map(|thread| thread.join());
            ended
                .map(|played| played.unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
                .collect::<anyhow::Result<_>>()
        });
        self.runs += batch.len() as u64;
        let after = read_counters(self.counters)?;
        let raised = (0..after.len()).filter(|branch| before.get(*branch) != after.get(*branch));
        Ok((raised.filter(|branch| !self.known.contains(branch)).collect(), played?))
    }

    /// Plays one sequence. Returns `None` unless both brokers give the same answer to each step.
    fn agreed(&mut self, sequence: &Sequence, pace_ms: u64) -> Option<(Branches, Played)> {
        let (new, mut played) = self.play(std::slice::from_ref(sequence), pace_ms).ok()?;
        let is_answered = |played: &Played| played.views.iter().all(|[view, _]| !view.is_string());
        let is_whole = |played: &Played| played.found.is_empty() && played.views.len() == sequence.moves.len();
        Some((new, played.pop().filter(is_whole).filter(is_answered)?))
    }

    /// Makes a case of a sequence that has taken the branches `seen`.
    fn reap(&mut self, sequence: &Sequence, seen: &Branches) -> Option<Crop> {
        let (again, mut played) = self.play(std::slice::from_ref(sequence), PACE_MS / 3).ok()?;
        let (wanted, length) = (seen & &again, played.pop()?.views.len());
        wanted.first()?;
        let mut takes = |part: &Sequence| {
            self.play(std::slice::from_ref(part), SEARCHING_MS).is_ok_and(|(new, _)| wanted.is_subset(&new))
        };
        let last = Vec::from_iter(0..length.checked_sub(1)?).partition_point(|step| !takes(&sequence.up_to(*step)));
        let shrunk = sequence.up_to(last).shrunk(&mut |smaller| takes(smaller).then(|| smaller.moves.len() - 1));
        self.doubted.extend(&wanted);
        let (new, played) = self.agreed(&shrunk, PACE_MS).filter(|(new, _)| !new.is_disjoint(&wanted))?;
        let reference = &self.hunt.targets[0].peer;
        let (file, case) = shrunk.recorded(definitions::bundled(), &self.common, &played.views, reference).ok()?;
        let version = ApiVersion(shrunk.moves.last()?.version);
        (self.pairs[0][0].run_case(&case, version).verdict == Verdict::Pass).then(|| {
            self.known.extend(&new);
            Crop { id: case.head.id(version), file, branches: new.len() }
        })
    }
}
