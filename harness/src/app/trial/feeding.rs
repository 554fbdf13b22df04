//! Gives a trial's program its records, and collects what comes out.

use std::collections::BTreeMap;
use std::fs::OpenOptions;
use std::io::Write as _;
use std::ops::Range;
use std::time::{Duration, Instant};

use anyhow::Context as _;

use super::{Source, Trial};
use crate::app::cluster::is_internal;
use crate::app::form::MOST_RECORDS;
use crate::app::ledger::{Input, LISTING, Output, RECORDS, key_of};
use base::driver::Partition;

/// The most records that go in at a time.
const BATCH: usize = 30;
/// After so long without any output, further records come.
const LULL: Duration = Duration::from_secs(1);
/// The time between two batches of those.
const FILLING: Duration = Duration::from_millis(200);

impl Trial<'_> {
    /// How many of the judged records the program has got.
    fn fed(&self) -> usize {
        self.ledger.inputs.range(..RECORDS).count()
    }

    /// Gives it so many more of the judged records, if they are left.
    pub fn feed(&mut self, count: usize) -> anyhow::Result<()> {
        let (first, end) = (self.fed(), RECORDS.min(self.fed() + count));
        (first..end).step_by(BATCH).try_for_each(|first| self.put(first..end.min(first + BATCH)))
    }

    /// Spreads `count` records over a time, unless `is_done` comes true first. Returns whether it did.
    pub fn flow(
        &mut self,
        count: usize,
        time: Duration,
        mut is_done: impl FnMut(&mut Self) -> bool,
    ) -> anyhow::Result<bool> {
        let (started, before) = (Instant::now(), self.fed());
        loop {
            let share = started.elapsed().div_duration_f64(time).min(1.0);
            self.feed((before + (count as f64 * share).ceil() as usize).saturating_sub(self.fed()))?;
            if is_done(self) {
                return Ok(true);
            } else if share >= 1.0 {
                return Ok(false);
            }
            self.tick()?;
        }
    }

    /// Gives an idle program records that are not judged.
    pub fn fill(&mut self) -> anyhow::Result<()> {
        let first = self.ledger.inputs.last_key_value().map_or(0, |(last, _)| last + 1).max(RECORDS);
        if self.stirred.elapsed() < LULL || first + BATCH > MOST_RECORDS {
            return Ok(());
        }
        self.stirred = Instant::now() - (LULL - FILLING);
        self.put(first..first + BATCH)
    }

    fn put(&mut self, indexes: Range<usize>) -> anyhow::Result<()> {
        let (form, ids) = (&self.program.form, self.ids.clone());
        let Some(Source::Topic { name, partitions, .. }) = self.source.clone() else {
            let lines =
                Vec::from_iter(indexes.clone().flat_map(|index| [form.value(&ids, index), b"\n".to_vec()]).flatten());
            match self.source {
                Some(Source::File) => {
                    OpenOptions::new().append(true).open(self.folder.path().join("input"))?.write_all(&lines)?
                }
                _ => self.first.write_input(lines),
            }
            let offsets = self.ledger.inputs.len() as i64..;
            self.ledger
                .inputs
                .extend(indexes.zip(offsets).map(|(index, offset)| (index, Input { partition: 0, offset })));
            return Ok(());
        };
        let mut batches: BTreeMap<i32, Vec<usize>> = BTreeMap::new();
        for index in indexes {
            batches.entry(partitions[key_of(index) % partitions.len()]).or_default().push(index);
        }
        for (partition, indexes) in batches {
            let to = self.partitions_of(&name).into_iter().find(|one| one.index == partition);
            let to = to.with_context(|| format!("the suite finds no partition {partition} of {name}"))?;
            // Digits are a valid key as text and as JSON.
            let contents =
                indexes.iter().map(|&index| (Some(key_of(index).to_string().into_bytes()), form.value(&ids, index)));
            let first = self.topics.write(&to, contents).context("the suite cannot write the input")?;
            self.ledger
                .inputs
                .extend(indexes.into_iter().zip(first..).map(|(index, offset)| (index, Input { partition, offset })));
        }
        Ok(())
    }

    /// It has none until the topic exists.
    fn partitions_of(&mut self, topic: &str) -> Vec<Partition> {
        if !self.partitions.contains_key(topic) {
            self.partitions.extend(self.topics.partitions(topic).ok().map(|all| (topic.to_owned(), all)));
        }
        self.partitions.get(topic).cloned().unwrap_or_default()
    }

    /// Reads the topics that the program writes. With `is_last`, it runs `--outputs` even if that is not due.
    pub(super) fn collect(&mut self, is_last: bool) -> anyhow::Result<()> {
        let before = (self.ledger.progress(), self.ledger.count());
        let mut sinks = self.traffic().written.clone();
        sinks.retain(|topic| {
            !is_internal(topic) && !matches!(&self.source, Some(Source::Topic { name, .. }) if name == topic)
        });
        for sink in sinks {
            for from in self.partitions_of(&sink) {
                for record in self.topics.read(&from).context("the suite cannot read the output")? {
                    let output = |index| Output { index, partition: from.index, key: record.key.clone() };
                    self.ledger
                        .outputs
                        .entry(sink.clone())
                        .or_default()
                        .extend(self.ids.in_record(&record).into_iter().map(output));
                }
            }
        }
        if let Some(listing) = self.listing.as_mut().filter(|listing| is_last || listing.is_due()) {
            // It may fail until the program has made its table.
            let listed = listing.list(&self.ids).map(|outputs| self.ledger.outputs.insert(LISTING.to_owned(), outputs));
            self.unlisted = listed.err();
        }
        if self.ledger.progress() > before.0 {
            self.moved = Instant::now();
            self.endings.retain(|_| self.source == Some(Source::Stdin));
        }
        if self.ledger.count() > before.1 {
            self.stirred = Instant::now();
        }
        Ok(())
    }
}
