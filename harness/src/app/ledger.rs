//! What went into a program and what came out, and what follows from the two. It does no I/O.

use std::collections::{BTreeMap, BTreeSet};

/// How many records of a trial are judged. Later ones only keep the program busy, as production does.
pub(super) const RECORDS: usize = 300;
const KEYS: usize = 12;
/// The name of the sink that is no topic.
pub(super) const LISTING: &str = "the list of --outputs";

pub(super) fn key_of(index: usize) -> usize {
    index % KEYS
}

/// Where the suite has put a record. Lines have one partition.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Input {
    pub partition: i32,
    pub offset: i64,
}

/// A record or a line of the program that has the id of an input.
#[derive(Clone, Debug)]
pub(super) struct Output {
    pub index: usize,
    pub partition: i32,
    /// A line has none.
    pub key: Option<Vec<u8>>,
}

#[derive(Debug, Default)]
pub(super) struct Ledger {
    /// By index.
    pub inputs: BTreeMap<usize, Input>,
    /// By sink, which is a topic or [`LISTING`]. Those of one partition are in the order of its log.
    pub outputs: BTreeMap<String, Vec<Output>>,
}

/// What a program puts out if nothing disturbs it.
#[derive(Debug, Default)]
pub(super) struct Usual {
    /// By sink: the inputs that get there, and how many outputs each has at least.
    sinks: BTreeMap<String, (BTreeSet<usize>, usize)>,
    keeps_order: bool,
}

/// An input that lacks its usual output in a sink.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Gap<'u> {
    pub index: usize,
    pub sink: &'u str,
}

/// Two inputs with one key. No output of the later one follows that of the earlier one.
#[derive(Debug, PartialEq)]
pub(super) struct Swap<'l> {
    pub earlier: usize,
    pub later: usize,
    pub sink: &'l str,
}

impl Usual {
    /// The error is the number of inputs about which the two runs disagree.
    pub fn of([one, other]: [&Ledger; 2]) -> Result<Usual, usize> {
        let mut usual = Usual { keeps_order: one.swap().is_none() && other.swap().is_none(), ..Usual::default() };
        let mut disputed = BTreeSet::new();
        for sink in BTreeSet::from_iter(one.outputs.keys().chain(other.outputs.keys())) {
            let counts = [one.counts(sink), other.counts(sink)];
            let [first, second] = counts.each_ref().map(|counts| BTreeSet::from_iter(counts.keys().copied()));
            disputed.extend(&first ^ &second);
            let least = counts.iter().flat_map(BTreeMap::values).min();
            usual.sinks.extend(least.map(|least| (sink.clone(), (first, *least))));
        }
        if disputed.is_empty() { Ok(usual) } else { Err(disputed.len()) }
    }

    /// How many inputs have an output.
    pub fn inputs(&self) -> usize {
        BTreeSet::from_iter(self.sinks.values().flat_map(|(indexes, _)| indexes)).len()
    }

    pub fn sinks(&self) -> impl Iterator<Item = &str> {
        self.sinks.keys().map(String::as_str)
    }

    fn sends(&self, index: usize, sink: &str) -> bool {
        self.sinks.get(sink).is_some_and(|(indexes, _)| indexes.contains(&index))
    }
}

impl Ledger {
    /// How many outputs each judged input has in a sink, if any.
    fn counts(&self, sink: &str) -> BTreeMap<usize, usize> {
        let mut counts = BTreeMap::new();
        for output in self.outputs.get(sink).into_iter().flatten().filter(|output| output.index < RECORDS) {
            *counts.entry(output.index).or_default() += 1;
        }
        counts
    }

    /// It grows when a judged input reaches a sink for the first time.
    pub fn progress(&self) -> usize {
        self.outputs.keys().map(|sink| self.counts(sink).len()).sum()
    }

    pub fn count(&self) -> usize {
        self.outputs.values().map(Vec::len).sum()
    }

    /// Whether each sink has all judged inputs, or has gone past them in each partition.
    pub fn is_through(&self) -> bool {
        let has = |sink: &String| {
            let (counts, reached) = (self.counts(sink), self.reached(sink));
            let mut judged = self.inputs.range(..RECORDS);
            judged
                .all(|(index, input)| counts.contains_key(index) || reached.get(&input.partition) > Some(&input.offset))
        };
        self.progress() > 0 && self.outputs.iter().all(|(sink, outputs)| outputs.is_empty() || has(sink))
    }

    /// For each partition of the input, the highest offset that has an output in a sink.
    fn reached(&self, sink: &str) -> BTreeMap<i32, i64> {
        let mut reached = BTreeMap::new();
        for input in self.outputs.get(sink).into_iter().flatten().filter_map(|output| self.inputs.get(&output.index)) {
            let highest = reached.entry(input.partition).or_insert(input.offset);
            *highest = input.offset.max(*highest);
        }
        reached
    }

    /// An input that has gone to another sink than usual, such as a topic of dead letters, is not missing.
    pub fn missing<'u>(&self, usual: &'u Usual) -> Vec<Gap<'u>> {
        let outputs = self.outputs.iter().flat_map(|(sink, all)| all.iter().map(move |output| (output.index, sink)));
        let diverted =
            BTreeSet::from_iter(outputs.filter(|(index, sink)| !usual.sends(*index, sink)).map(|(index, _)| index));
        let mut gaps = Vec::new();
        for (sink, (indexes, least)) in &usual.sinks {
            let counts = self.counts(sink);
            let is_due = |index: &&usize| self.inputs.contains_key(index) && !diverted.contains(index);
            let lacking = indexes.iter().filter(is_due).filter(|index| counts.get(index) < Some(least));
            gaps.extend(lacking.map(|&index| Gap { index, sink }));
        }
        gaps.sort_by_key(|gap| gap.index);
        gaps
    }

    /// The gaps behind which a later input of the same partition has reached the sink.
    pub fn overtaken<'u>(&self, mut gaps: Vec<Gap<'u>>) -> Vec<Gap<'u>> {
        let reached = BTreeMap::from_iter(self.outputs.keys().map(|sink| (&**sink, self.reached(sink))));
        gaps.retain(|gap| {
            let input = self.inputs[&gap.index];
            reached.get(gap.sink).and_then(|reached| reached.get(&input.partition)) > Some(&input.offset)
        });
        gaps
    }

    /// The inputs that have more outputs than usual.
    pub fn repeated(&self, usual: &Usual) -> BTreeSet<usize> {
        let in_sink = |(sink, (_, least)): (&String, &(_, usize))| {
            Vec::from_iter(self.counts(sink).into_iter().filter(|(_, count)| count > least).map(|(index, _)| index))
        };
        usual.sinks.iter().flat_map(in_sink).collect()
    }

    /// A swap, if the program usually has none.
    pub fn unusual_swap(&self, usual: &Usual) -> Option<Swap<'_>> {
        self.swap().filter(|swap| usual.keeps_order && usual.sends(swap.earlier, swap.sink))
    }

    /// Only outputs with one key have an order. A program may go back and repeat some, so it is enough that the inputs
    /// occur in their order, with anything between them.
    fn swap(&self) -> Option<Swap<'_>> {
        let mut sequences: BTreeMap<_, Vec<usize>> = BTreeMap::new();
        for (sink, outputs) in &self.outputs {
            for output in outputs.iter().filter(|output| output.index < RECORDS && output.key.is_some()) {
                let sequence = (sink, output.partition, &output.key, key_of(output.index));
                sequences.entry(sequence).or_default().push(output.index);
            }
        }
        sequences.into_iter().find_map(|((sink, ..), written)| {
            let (due, mut rest) = (Vec::from_iter(BTreeSet::from_iter(&written)), written.iter());
            let at = due.iter().position(|index| !rest.any(|one| one == *index))?;
            Some(Swap { earlier: *due[at - 1], later: *due[at], sink })
        })
    }
}

/// The number of inputs that have one of these gaps.
pub(super) fn inputs_in(gaps: &[Gap]) -> usize {
    BTreeSet::from_iter(gaps.iter().map(|gap| gap.index)).len()
}
