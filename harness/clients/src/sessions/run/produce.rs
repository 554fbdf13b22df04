//! The steps of a producer.

use std::ops::Range;
use std::time::Duration;

use serde_json::{Value as Json, json};

use super::{Over, Player};
use crate::sessions::partitioner;
use crate::sessions::plan::{
    Transaction,
    Who::{Consumer, Producer},
};
use crate::sessions::record::{End, Event, Sent, abridge};
use crate::sessions::transactions::is_declined;
use base::interrupt::pause;
use base::peer::session::{Feature, Flushed, NoValue, Produced};

impl Player<'_> {
    /// Returns the key and the value of a new record. One of the two tells it from all others.
    pub(super) fn new_record(&mut self) -> (Option<String>, Option<String>) {
        let (value, number) = (self.new_value(self.volume.bytes), self.records);
        ((number % 5 != 2).then(|| format!("key{number}")), (number % 5 != 4).then_some(value))
    }

    fn new_value(&mut self, bytes: usize) -> String {
        self.records += 1;
        format!("{:.<bytes$}", format!("value{}", self.records))
    }

    pub(super) fn send(&mut self, partitions: Range<i32>) -> Result<(), Over> {
        let count = self.volume.records;
        let records = partitions.flat_map(|partition| std::iter::repeat_n(partition, count)).map(|partition| {
            let (key, value) = self.new_record();
            Sent { partition: Some(partition), key, value }
        });
        let records = records.collect();
        self.hand_over(records)
    }

    /// A library that chooses by itself might hit a partition without a leader, which the case wants to avoid here.
    pub(super) fn send_to(&mut self, partition: i32) -> Result<(), Over> {
        let avoids_outage = !self.leaderless.is_empty() && !self.leaderless.contains(&partition);
        if avoids_outage && !self.can_choose_partition { Ok(()) } else { self.send(partition..partition + 1) }
    }

    pub(super) fn send_keys(&mut self) -> Result<(), Over> {
        self.send_by_key(partitioner::keys().map(Some), 0)
    }

    /// A sticky partitioner chooses again after 10 ms, or after at most 64 KiB.
    pub(super) fn send_anywhere(&mut self) -> Result<(), Over> {
        for _ in 0..16 {
            self.send_by_key(std::iter::repeat_n(None, 3), 24_000)?;
            if !self.results_of("flush")? {
                break;
            }
            pause(Duration::from_millis(15));
        }
        Ok(())
    }

    /// Lets the library choose the partitions.
    fn send_by_key(&mut self, keys: impl Iterator<Item = Option<String>>, bytes: usize) -> Result<(), Over> {
        let records = keys.map(|key| Sent { partition: None, key, value: Some(self.new_value(bytes)) }).collect();
        self.hand_over(records)
    }

    fn hand_over(&mut self, mut records: Vec<Sent>) -> Result<(), Over> {
        let (places, mut produced) = (self.places(), Vec::new());
        for record in &mut records {
            let number = record.partition.unwrap_or(0);
            let (topic, index) = places[number as usize].clone();
            self.unflushed.push(number - index);
            if !self.can_choose_partition {
                record.partition = None;
            }
            let Sent { partition, key, value } = record.clone();
            produced.push(Produced { topic, partition: partition.and(Some(index)), key, value, headers: Vec::new() });
            record.value.iter_mut().for_each(abridge);
        }
        let message = json!({ "records": produced });
        self.note(Event::Sent(records));
        self.call::<Json>(Producer, "send", message)?.map(drop).ok_or(Over)
    }

    /// Makes a call that waits for the records. Returns whether all succeeded.
    pub(super) fn results_of(&mut self, op: &str) -> Result<bool, Over> {
        let Flushed { mut sent } = self.call(Producer, op, json!({}))?.ok_or(Over)?;
        let firsts = std::mem::take(&mut self.unflushed);
        let due = firsts.len();
        if sent.len() != due {
            let failure = Some(NoValue::Broken(format!("`Sent` has {} elements for {due} records", sent.len())));
            self.note(Event::Call { who: Producer, op: op.to_owned(), failure });
            return Err(Over);
        }
        for (receipt, first) in sent.iter_mut().zip(firsts) {
            receipt.partition = receipt.partition.map(|index| index.saturating_add(first));
        }
        let is_written = sent.iter().all(|receipt| receipt.error.is_none());
        self.note(Event::Flushed(sent));
        self.note_ends();
        Ok(is_written)
    }

    fn note_ends(&self) {
        let partitions = self.server.with_model(|model| model.stored(&self.name));
        self.note(Event::Ends(partitions.iter().map(|records| End::of(records)).collect()));
    }

    pub(super) fn begin(&mut self, has_records: bool) -> Result<(), Over> {
        self.must(Producer, "begin", json!({}))?;
        self.transactions += 1;
        if has_records { self.send(0..self.partitions()) } else { Ok(()) }
    }

    pub(super) fn transact(&mut self, transaction: Transaction) -> Result<(), Over> {
        self.begin(transaction.has_records)?;
        let mut is_fine = self.results_of("flush")?;
        if is_fine && transaction.has_offsets {
            // The next transaction does not overwrite it, so it shows if it commits with that one.
            let (partition, offset) = (self.transactions % 2, i64::from(self.transactions));
            self.note(Event::Offset(partition, offset));
            let offsets = json!([{ "Topic": self.name, "Partition": partition, "Offset": offset }]);
            let mut message = json!({ "group": self.name, "offsets": offsets });
            if self.plan.uses(Feature::MemberOffsets) {
                message["consumer"] = Consumer.name().into();
            }
            is_fine = self.tries(Producer, "send_offsets", message)?;
        }
        self.end(is_fine && transaction.commits)
    }

    /// The first records are on their way at the end, and the others are still in the client.
    pub(super) fn transact_unflushed(&mut self, transaction: Transaction) -> Result<(), Over> {
        self.must(Producer, "begin", json!({}))?;
        self.send(0..self.partitions())?;
        pause(Duration::from_millis(100));
        self.send(0..self.partitions())?;
        self.end(transaction.commits)?;
        self.results_of("flush").map(drop)
    }

    /// Acts as an application would: it aborts after any error, and gives up its producer if that fails too.
    fn end(&mut self, commits: bool) -> Result<(), Over> {
        let has_committed = commits && self.tries(Producer, "commit_transaction", json!({}))?;
        let has_ended = has_committed || self.tries(Producer, "abort_transaction", json!({}))?;
        self.note_ends();
        self.note_offsets();
        if has_ended && !is_declined(self.plan, &self.watch.seen().versions) { Ok(()) } else { Err(Over) }
    }
}
