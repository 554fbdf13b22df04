//! Searches for sequences that two brokers answer differently. It confirms each difference at a slower pace, shrinks its
//! sequence, and makes a case of it.

use std::collections::{BTreeSet, HashSet, VecDeque};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::mpsc::{Sender, channel};
use std::time::Duration;

use anyhow::anyhow;
use codec::ApiVersion;
use codec::properties::choices;
use serde_json::Value as Json;

use super::difference::Found;
use super::duel::{Played, Reach, play};
use super::sequences::saved::{Witness, without_selectors};
use super::sequences::shapes::Shape;
use super::sequences::{Common, Sequence};
use crate::run::{LiveBroker, Settings, Target};
use base::interrupt::{interrupted, pause};
use base::parallel::locked;
use base::rows::{Level, Verdict};

/// The pause after a change while searching, while shrinking, and in the runs that confirm a difference.
pub(super) const SEARCHING_MS: u64 = 25;
/// A race costs a second run, and a pause costs a broker nothing. So each race adds this to the pause of the search, and
/// each sequence takes a millisecond off.
const PER_RACE_MS: u64 = 25;
const SHRINKING_MS: u64 = 100;
const CONFIRMING_MS: [u64; 2] = [300, 1000];
/// The most causes that are told apart at one place of a response.
const CAUSES: usize = 3;
/// After this many sequences in a row that could not start, a broker is taken to be unusable.
const FAILURES: u64 = 30;
/// The most times that a search goes on after a broker has stopped.
const RESTARTS: usize = 10;
/// More seeds than any sequence uses.
pub(super) const SEEDS: usize = 200;

/// A search.
pub struct Hunt<'h> {
    /// The first is the reference.
    pub targets: [&'h Target; 2],
    pub settings: &'h Settings,
    pub sequences: u64,
    /// The number of sequences that run at the same time. Each waits for much of its time.
    pub workers: usize,
    /// Whether a difference needs no search for its cause.
    pub is_explained: &'h (dyn Fn(&Found) -> bool + Sync),
    /// Starts the first or the second broker again. Returns whether that was possible.
    pub restart: &'h (dyn Fn(usize) -> bool + Sync),
}

/// What a search reports while it runs.
pub enum News {
    /// One more sequence has run.
    Played,
    /// The first difference at a place that is explained.
    Explained(Box<Found>),
    Cause(Box<Cause>),
}

/// The shortest sequence that shows a difference.
pub struct Cause {
    /// The differences in the response that shows it.
    pub found: Vec<Found>,
    pub sequence: Sequence,
    /// The id and the file of a case that the first broker passes and the second does not, if there is one.
    pub case: Option<(String, Json)>,
    /// Whether a broker stops serving after the sequence. Then there is no case.
    pub kills: bool,
}

/// The numbers of a search.
#[derive(Clone, Debug, Default, serde::Serialize)]
pub struct Tally {
    pub sequences: u64,
    /// The steps that were compared.
    pub steps: usize,
    /// The combinations of API, error codes and state that the first broker reached.
    pub combinations: usize,
    /// The differences that were gone at a slower pace.
    pub unsteady: usize,
    /// The sequences that could not run, and the last reason.
    pub not_run: u64,
    pub why_not_run: Option<String>,
}

/// What the workers share.
#[derive(Default)]
struct Memory {
    tally: Tally,
    reached: BTreeSet<Reach>,
    shapes: HashSet<Shape>,
    /// The seeds of the sequences that reached something new.
    corpus: Vec<Vec<u64>>,
    /// For each cause: the places of its differences, and the labels of its sequence.
    causes: Vec<(BTreeSet<String>, BTreeSet<String>)>,
    explained: HashSet<String>,
    /// The places whose cause a worker is looking for.
    claimed: HashSet<String>,
    failures_in_a_row: u64,
    /// What races have added to the pause of the search.
    slower_ms: u64,
    /// The latest sequences in which only one broker answered the last step.
    suspects: VecDeque<Sequence>,
    /// The labels of each sequence that stops a broker. No sequence that has them all runs again.
    deadly: Vec<BTreeSet<String>>,
}

impl Memory {
    /// Whether a sequence with these labels may have another cause for a difference at this place than the known ones.
    fn is_new(&self, place: &str, labels: &BTreeSet<String>) -> bool {
        let known = Vec::from_iter(self.causes.iter().filter(|(places, _)| places.contains(place)));
        known.len() < CAUSES && !known.iter().any(|(_, own)| own.is_subset(labels))
    }
}

#[derive(Default)]
struct Shared {
    memory: Mutex<Memory>,
    /// The number of sequences that have begun, and that of all runs of sequences.
    begun: AtomicU64,
    runs: AtomicU64,
    is_over: AtomicBool,
    /// The number of workers that are confirming a difference which a late change could explain. No sequence begins
    /// meanwhile, because the search can keep a broker more than a second behind.
    confirming: AtomicUsize,
}

struct Worker<'w> {
    hunt: &'w Hunt<'w>,
    shared: &'w Shared,
    brokers: [&'w LiveBroker<'static>; 2],
    common: Common,
    news: Sender<News>,
}

/// Names where a difference is: the API, and the field or the pair of error codes.
fn place(found: &Found) -> String {
    format!("{}: {}", found.request.api, without_selectors(&found.difference.about()))
}

impl Hunt<'_> {
    /// Runs the search. It ends early when `listen` returns false.
    pub fn run(&self, listen: &mut dyn FnMut(News) -> bool) -> anyhow::Result<Tally> {
        let shared = &Shared::default();
        for restarts in 0.. {
            self.search(shared, listen)?;
            let Some(side) = (0..2).find(|side| !interrupted() && self.connect(*side).is_err()) else { break };
            let suspects = std::mem::take(&mut locked(&shared.memory).suspects);
            let cause = (restarts < RESTARTS).then(|| self.autopsy(shared, side, &suspects)).flatten();
            let Some(cause) = cause else {
                let last =
                    BTreeSet::from_iter(suspects.iter().filter_map(|suspect| Some(suspect.moves.last()?.label())));
                let (peer, last) = (&self.targets[side].peer, Vec::from_iter(last).join(", "));
                if let Some(why) = self.targets[side].access.security.watch.failed_login() {
                    return Err(anyhow!("{peer}: the suite can no longer log in: {why}"));
                }
                return Err(anyhow!("{peer} stopped serving. The last requests without a response: {last}"));
            };
            let mut memory = locked(&shared.memory);
            memory.deadly.push(cause.sequence.labels());
            // The sequences that met the stopped broker are made up for.
            shared.begun.store(memory.tally.sequences, Ordering::Relaxed);
            (memory.failures_in_a_row, memory.tally.not_run) = (0, 0);
            shared.is_over.fetch_or(!listen(News::Cause(Box::new(cause))), Ordering::Relaxed);
        }
        let memory = locked(&shared.memory);
        let tally = Tally { combinations: memory.reached.len(), ..memory.tally.clone() };
        match &tally.why_not_run {
            Some(why) if !interrupted() && (memory.failures_in_a_row >= FAILURES || tally.sequences == 0) => {
                Err(anyhow!("after {} sequences, no more could run: {why}", tally.sequences))
            }
            _ => Ok(tally),
        }
    }

    pub(super) fn connect(&self, side: usize) -> anyhow::Result<LiveBroker<'static>> {
        let settings = Settings { level: Level::Observed, ..self.settings.clone() };
        Ok(LiveBroker::connect(self.targets[side].clone(), definitions::bundled(), settings)?)
    }

    /// The random numbers for the nth sequence.
    pub(super) fn choices(&self, number: u64) -> impl FnMut(u64) -> u64 + use<> {
        choices((self.settings.seed << 32 ^ number).wrapping_mul(0x9e37_79b9_7f4a_7c15))
    }

    /// Lets the workers search until all sequences have run, or none can.
    fn search(&self, shared: &Shared, listen: &mut dyn FnMut(News) -> bool) -> anyhow::Result<()> {
        let (sender, news) = channel();
        let work = |[one, other]: [LiveBroker<'static>; 2], news: Sender<News>| {
            let worker =
                Worker { hunt: self, shared, brokers: [&one, &other], common: Common::of([&one, &other]), news };
            one.deleting_in_batches(|| other.deleting_in_batches(|| worker.search()));
        };
        let pairs = (0..self.sequences).take(self.workers).map(|_| Ok([self.connect(0)?, self.connect(1)?]));
        let pairs = pairs.collect::<anyhow::Result<Vec<_>>>()?;
        std::thread::scope(|scope| {
            let senders = std::iter::repeat_n(sender, pairs.len());
            pairs.into_iter().zip(senders).for_each(|(brokers, sender)| drop(scope.spawn(|| work(brokers, sender))));
            news.into_iter().for_each(|news| _ = shared.is_over.fetch_or(!listen(news), Ordering::Relaxed));
        });
        Ok(())
    }

    /// Finds the suspect that stops a broker when it runs alone, and shrinks it. The broker runs again afterwards.
    fn autopsy(&self, shared: &Shared, side: usize, suspects: &VecDeque<Sequence>) -> Option<Cause> {
        // Two brokers of one kind may both have stopped.
        let revive = || (0..2).all(|side| self.connect(side).is_ok() || (self.restart)(side));
        revive().then_some(())?;
        let kills = |sequence: &Sequence| {
            let brokers = [self.connect(0).ok()?, self.connect(1).ok()?];
            let (brokers, number) = (brokers.each_ref(), shared.runs.fetch_add(1, Ordering::Relaxed));
            let case = sequence.case(brokers[0].protocol, &Common::of(brokers), number).ok()?;
            let found = play(brokers, sequence, &case, SHRINKING_MS).ok().and_then(|mut played| played.found.pop());
            (!interrupted() && self.connect(side).is_err() && revive()).then_some(found)?
        };
        let (step, suspect) = suspects.iter().find_map(|suspect| Some((kills(suspect)?.0, suspect)))?;
        let sequence = suspect.up_to(step).shrunk(&mut |smaller| Some(kills(smaller)?.0));
        Some(Cause { found: vec![kills(&sequence)?.1], sequence, case: None, kills: true })
    }
}

impl Worker<'_> {
    fn is_over(&self) -> bool {
        self.shared.is_over.load(Ordering::Relaxed)
            || interrupted()
            || locked(&self.shared.memory).failures_in_a_row >= FAILURES
    }

    fn search(&self) {
        let numbers =
            std::iter::from_fn(|| (!self.is_over()).then(|| self.shared.begun.fetch_add(1, Ordering::Relaxed)));
        // Those that could not run are made up for.
        let is_due = |number: &u64| *number < self.hunt.sequences + locked(&self.shared.memory).tally.not_run;
        for number in numbers.take_while(is_due) {
            while self.shared.confirming.load(Ordering::Relaxed) > 0 && !self.is_over() {
                pause(Duration::from_millis(SEARCHING_MS));
            }
            let mut seeds = self.seeds(number);
            let (sequence, used) = Sequence::generate(self.brokers[0].protocol, &self.common, &seeds);
            seeds.truncate(used);
            let sequence = self.harmless(sequence);
            let pace_ms = SEARCHING_MS + locked(&self.shared.memory).slower_ms;
            let played = match self.play(&sequence, pace_ms) {
                Ok(played) => played,
                Err(_) if interrupted() => return,
                Err(why) => {
                    base::output::verbose(format_args!("a sequence could not run: {why:#}"));
                    let tally = &mut locked(&self.shared.memory).tally;
                    (tally.not_run, tally.why_not_run) = (tally.not_run + 1, Some(format!("{why:#}")));
                    continue;
                }
            };
            {
                let mut memory = locked(&self.shared.memory);
                let known = memory.reached.len() + memory.shapes.len();
                memory.reached.extend(played.reached);
                memory.shapes.extend(played.shapes);
                let is_new = memory.reached.len() + memory.shapes.len() > known;
                memory.corpus.extend(is_new.then_some(seeds));
                memory.tally.sequences += 1;
                memory.slower_ms = memory.slower_ms.saturating_sub(1);
                memory.tally.steps += played.views.len();
            }
            self.follow_up(&sequence, played.found);
            let _ = self.news.send(News::Played);
        }
    }

    /// Ends a sequence before it has all that stopped a broker.
    fn harmless(&self, mut sequence: Sequence) -> Sequence {
        let deadly = &locked(&self.shared.memory).deadly;
        while deadly.iter().any(|labels| labels.is_subset(&sequence.labels())) && sequence.moves.pop().is_some() {}
        sequence
    }

    /// Every second sequence starts like one that reached something new, and ends differently.
    fn seeds(&self, number: u64) -> Vec<u64> {
        let mut choose = self.hunt.choices(number);
        let mut seeds = Vec::from_iter((0..SEEDS).map(|_| choose(u64::MAX)));
        let corpus = &locked(&self.shared.memory).corpus;
        // The later entries reached what is rare.
        let at = choose(corpus.len() as u64).max(choose(corpus.len() as u64));
        if let Some(old) = corpus.get(at as usize).filter(|_| number % 2 == 1) {
            let kept = 1 + choose(old.len() as u64) as usize;
            seeds[..kept].copy_from_slice(&old[..kept]);
        }
        seeds
    }

    fn play(&self, sequence: &Sequence, pace_ms: u64) -> anyhow::Result<Played> {
        let case =
            sequence.case(self.brokers[0].protocol, &self.common, self.shared.runs.fetch_add(1, Ordering::Relaxed));
        let played = case.and_then(|case| play(self.brokers, sequence, &case, pace_ms));
        let mut memory = locked(&self.shared.memory);
        if memory.failures_in_a_row < FAILURES {
            memory.failures_in_a_row = if played.is_ok() { 0 } else { memory.failures_in_a_row + 1 };
        }
        let last =
            played.iter().flat_map(|played| played.found.last()).find(|(_, found)| found.difference.path.is_empty());
        memory.suspects.extend(last.map(|(step, _)| sequence.up_to(*step)));
        let too_many = memory.suspects.len().saturating_sub(2 * self.hunt.workers);
        memory.suspects.drain(..too_many);
        played
    }

    /// Looks for the cause of each new difference.
    fn follow_up(&self, sequence: &Sequence, found: Vec<(usize, Found)>) {
        for (step, found) in found.into_iter().take_while(|_| !self.is_over()) {
            let (place, start) = (place(&found), sequence.up_to(step));
            let mut memory = locked(&self.shared.memory);
            if (self.hunt.is_explained)(&found) {
                if memory.explained.insert(format!("{} {}", found.request.api, found.difference.about())) {
                    let _ = self.news.send(News::Explained(Box::new(found)));
                }
                continue;
            }
            if !memory.is_new(&place, &start.labels()) || !memory.claimed.insert(place.clone()) {
                continue;
            }
            drop(memory);
            let cause = self.cause(start, &place);
            let mut memory = locked(&self.shared.memory);
            memory.claimed.remove(&place);
            let Some(cause) = cause else {
                base::output::verbose(format_args!("not confirmed: {place}"));
                memory.tally.unsteady += usize::from(memory.failures_in_a_row == 0 && !interrupted());
                memory.slower_ms = (memory.slower_ms + PER_RACE_MS).min(CONFIRMING_MS[0] - SEARCHING_MS);
                // What follows may be its effect.
                return;
            };
            let labels = cause.sequence.labels();
            let is_new = memory.is_new(&place, &labels);
            memory.causes.push((cause.found.iter().map(self::place).collect(), labels));
            if is_new {
                let _ = self.news.send(News::Cause(Box::new(cause)));
            }
        }
    }

    /// Plays a sequence. If it has a difference at the place, returns the step with the first, and all that was seen.
    fn shows(&self, sequence: &Sequence, wanted: &str, pace_ms: u64) -> Option<(usize, Played)> {
        let mut played = (!self.is_over()).then(|| self.play(sequence, pace_ms))?.ok()?;
        played.found.retain(|(_, found)| !(self.hunt.is_explained)(found));
        let step = played.found.iter().find(|(_, found)| place(found) == wanted)?.0;
        Some((step, played))
    }

    fn cause(&self, start: Sequence, wanted: &str) -> Option<Cause> {
        let [slow, slower] = CONFIRMING_MS;
        let start = start.up_to(self.shows(&start, wanted, slow)?.0);
        let shrunk = start.clone().shrunk(&mut |smaller| Some(self.shows(smaller, wanted, SHRINKING_MS)?.0));
        // Shrinking may have turned the difference into a race.
        let confirm = |sequence: Sequence| {
            let may_be_late = usize::from(sequence.moves.iter().rev().skip(1).any(|one| one.pause_ms(1) > 0));
            self.shared.confirming.fetch_add(may_be_late, Ordering::Relaxed);
            let shown = self.shows(&sequence, wanted, slow).and_then(|_| self.shows(&sequence, wanted, slower));
            self.shared.confirming.fetch_sub(may_be_late, Ordering::Relaxed);
            Some((shown?, sequence))
        };
        let ((step, played), sequence) = confirm(shrunk).or_else(|| confirm(start))?;
        let mut found = Vec::from_iter(played.found.into_iter().filter(|(at, _)| *at == step).map(|(_, found)| found));
        found.sort_by_key(|found| place(found) != wanted);
        let sequence = sequence.up_to(step);
        let (difference, reference) = (&found[0].difference, &*self.hunt.targets[0].peer);
        let witness = Witness { sequence: &sequence, views: &played.views, step, difference, reference };
        let version = ApiVersion(sequence.moves[step].version);
        let tells_apart = |(_, case): &(Json, crate::Case)| {
            let verdict = |side: usize| self.brokers[side].run_case(case, version).verdict;
            matches!(verdict(0), Verdict::Pass | Verdict::Variant) && verdict(1) == Verdict::Fail
        };
        let case = witness.cases(self.brokers[0].protocol, &self.common).into_iter().find(tells_apart);
        Some(Cause { found, sequence, kills: false, case: case.map(|(file, case)| (case.head.id(version), file)) })
    }
}
