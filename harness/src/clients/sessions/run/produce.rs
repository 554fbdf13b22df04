//! The steps of a producer.

use std::ops::Range;

use serde_json::{Value as Json, json};

use super::{Over, Player};
use crate::clients::sessions::partitioner;
use crate::clients::sessions::plan::{Transaction, Who::Producer};
use crate::clients::sessions::record::{Event, Sent};
use crate::peer::session::{Flushed, NoValue, Produced};

impl Player<'_> {
    /// Returns the key and the value of a new record. One of the two tells it from all others.
    pub(super) fn new_record(&mut self) -> (Option<String>, Option<String>) {
        self.records += 1;
        let number = self.records;
        ((number % 5 != 2).then(|| format!("key{number}")), (number % 5 != 4).then(|| format!("value{number}")))
    }

    pub(super) fn send(&mut self, partitions: Range<i32>) -> Result<(), Over> {
        let records = partitions.flat_map(|partition| [partition; 3]).map(|partition| {
            let (key, value) = self.new_record();
            Sent { partition: Some(partition), key, value }
        });
        let records = records.collect();
        self.hand_over(records)
    }

    pub(super) fn send_keys(&mut self) -> Result<(), Over> {
        let records = partitioner::keys().map(|key| {
            self.records += 1;
            Sent { partition: None, key: Some(key), value: Some(format!("value{}", self.records)) }
        });
        let records = records.collect();
        self.hand_over(records)
    }

    fn hand_over(&mut self, records: Vec<Sent>) -> Result<(), Over> {
        let produced = |Sent { partition, key, value }| Produced {
            topic: self.name.clone(),
            partition,
            key,
            value,
            headers: Vec::new(),
        };
        let message = json!({ "records": Vec::from_iter(records.iter().cloned().map(produced)) });
        self.unflushed += records.len();
        self.note(Event::Sent(records));
        self.call::<Json>(Producer, "send", message)?.map(drop).ok_or(Over)
    }

    /// Returns whether all records succeeded.
    pub(super) fn flush(&mut self) -> Result<bool, Over> {
        let Flushed { sent } = self.call(Producer, "flush", json!({}))?.ok_or(Over)?;
        let due = std::mem::take(&mut self.unflushed);
        if sent.len() != due {
            let failure = Some(NoValue::Broken(format!("`Sent` has {} elements for {due} records", sent.len())));
            self.note(Event::Call { who: Producer, op: "flush".to_owned(), failure });
            return Err(Over);
        }
        let is_written = sent.iter().all(|receipt| receipt.error.is_none());
        self.note(Event::Flushed(sent));
        Ok(is_written)
    }

    /// Acts as an application would: it aborts after any error, and gives up its producer if that fails too.
    pub(super) fn transact(&mut self, transaction: Transaction) -> Result<(), Over> {
        self.must(Producer, "begin", json!({}))?;
        self.transactions += 1;
        if transaction.has_records {
            self.send(0..self.partitions())?;
        }
        let mut is_fine = self.flush()?;
        if is_fine && transaction.has_offsets {
            // The next transaction does not overwrite it, so it shows if it commits with that one.
            let (partition, offset) = (self.transactions % 2, i64::from(self.transactions));
            self.note(Event::Offset(partition, offset));
            let offsets = json!([{ "Topic": self.name, "Partition": partition, "Offset": offset }]);
            is_fine = self.tries(Producer, "send_offsets", json!({ "group": self.name, "offsets": offsets }))?;
        }
        let has_committed = is_fine && transaction.commits && self.tries(Producer, "commit_transaction", json!({}))?;
        let has_ended = has_committed || self.tries(Producer, "abort_transaction", json!({}))?;
        self.note_offsets();
        if has_ended { Ok(()) } else { Err(Over) }
    }
}
