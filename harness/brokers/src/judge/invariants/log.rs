//! What was written to one partition, and the rules about its acknowledgements.

use std::collections::BTreeMap;

use records::{OwnedBatch, OwnedRecord};

use super::{Answered, Found, Micros, Queue, Sent, error_of, is_refusal};
use base::case::expect::Datum;

/// A broker knows a retry of so many batches of a producer.
const REMEMBERED: usize = 5;

#[derive(Default)]
pub(super) struct Log {
    pub writes: Vec<Write>,
    /// For each acknowledged offset: the place of its write in `writes`, and of its record in that.
    stored: BTreeMap<i64, (usize, usize)>,
    /// Requests may have deleted the records before this offset.
    pub deleted_before: i64,
    /// The highest end that a response has shown, and when.
    shown_end: Option<(i64, Micros)>,
    /// The leader epoch with which each offset was fetched.
    pub epochs: BTreeMap<i64, i32>,
}

/// The records of one request.
pub(super) struct Write {
    pub sent: Micros,
    pub records: Vec<OwnedRecord>,
    /// The id and the epoch of an idempotent producer.
    pub producer: Option<(i64, i64)>,
    sequence: i32,
    pub is_transactional: bool,
    /// Whether the records have timestamps, which the header of their batch states rightly and the broker has kept.
    pub has_times: bool,
    pub fate: Fate,
    queue: Queue,
    /// Whether the request had `Acks` 0.
    is_unanswered: bool,
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Fate {
    Unknown,
    Refused,
    /// An earlier request has stored the same batch.
    Retry,
    Stored {
        offset: i64,
        at: Micros,
        /// Whether the request had `Acks` -1, so that consumers can read the records from then on.
        is_visible: bool,
    },
}

impl Write {
    /// Whether a broker takes both for the same batch.
    pub fn is_repeated_by(&self, other: &Write) -> bool {
        let identity = |write: &Write| (write.producer, write.sequence, write.records.len());
        self.producer.is_some() && identity(self) == identity(other)
    }

    /// Whether consumers had to see it at this time.
    pub fn was_visible(&self, time: Micros) -> bool {
        matches!(self.fate, Fate::Stored { at, is_visible: true, .. } if at < time)
    }
}

impl Log {
    pub fn send(&mut self, sent: Sent, batches: &[OwnedBatch]) {
        let Some(first) = batches.first() else { return };
        let has_times = |batch: &OwnedBatch| {
            let times = || batch.records.iter().map(|record| record.timestamp);
            batch.magic >= 2 && times().all(|time| time >= 0) && times().max() == Some(batch.max_timestamp)
        };
        self.writes.push(Write {
            sent: sent.at,
            records: batches.iter().flat_map(|batch| batch.records.iter().cloned()).collect(),
            producer: (first.producer_id >= 0).then_some((first.producer_id, first.producer_epoch.into())),
            sequence: first.base_sequence,
            is_transactional: first.is_transactional,
            has_times: batches.iter().all(has_times),
            fate: Fate::Unknown,
            queue: sent.queue,
            is_unanswered: sent.body.number_of("Acks") == Some(0),
        });
    }

    /// Notes a request to delete the records before an offset. -1 is the end.
    pub fn delete(&mut self, before: i64) {
        self.deleted_before = self.deleted_before.max(if before < 0 { i64::MAX } else { before });
    }

    pub fn show_end(&mut self, end: i64, at: Micros) {
        if self.shown_end.is_none_or(|(earlier, _)| earlier < end) {
            self.shown_end = Some((end, at));
        }
    }

    /// The acknowledged record at an offset.
    pub fn at(&self, offset: i64) -> Option<(&Write, &OwnedRecord)> {
        let (write, record) = self.stored.get(&offset)?;
        Some((&self.writes[*write], &self.writes[*write].records[*record]))
    }

    /// The acknowledged records from an offset on.
    pub fn from(&self, offset: i64) -> impl DoubleEndedIterator<Item = (i64, &Write, &OwnedRecord)> {
        let stored = self.stored.range(offset..);
        stored.map(|(offset, (write, record))| (*offset, &self.writes[*write], &self.writes[*write].records[*record]))
    }

    pub fn acknowledge(&mut self, answered: Answered, result: Datum, found: &mut Found) {
        let Some(number) = self.writes.iter().rposition(|write| write.sent == answered.request.at) else { return };
        let offset = match (error_of(result), result.number_of("BaseOffset")) {
            (0, Some(offset @ 0..)) => offset,
            (code, _) if is_refusal(code) => return self.writes[number].fate = Fate::Refused,
            _ => return,
        };
        if let Some(first) = self.first_offset_of_retry(number) {
            if first != offset {
                let what = format!("a repeated batch gets offset {offset}, but it had offset {first}");
                let rule = if offset < first || self.stored.contains_key(&offset) {
                    "inconsistent-offset"
                } else {
                    "duplicate"
                };
                found.add(rule, "BaseOffset", what);
            }
            self.writes[number].fate = Fate::Retry;
            return;
        }
        if self.at(offset).is_some_and(|(earlier, _)| earlier.is_repeated_by(&self.writes[number])) {
            self.writes[number].fate = Fate::Retry;
            return;
        }
        self.check_place(number, offset, found);
        self.check_queue(number, offset, found);
        let write = &mut self.writes[number];
        let is_visible = answered.request.body.number_of("Acks") == Some(-1);
        write.fate = Fate::Stored { offset, at: answered.at, is_visible };
        write.has_times &= result.number_of("LogAppendTimeMs").is_none_or(|time| time < 0);
        let offsets = (0..write.records.len()).map(|record| (offset.saturating_add(record as i64), (number, record)));
        self.stored.extend(offsets);
    }

    /// The offset of the batch that a write repeats, if the broker has to know that batch.
    fn first_offset_of_retry(&self, number: usize) -> Option<i64> {
        let retry = &self.writes[number];
        let of_producer = self.writes[..number].iter().rev().filter(|write| write.producer == retry.producer);
        let mut last = of_producer.filter(|write| !matches!(write.fate, Fate::Retry | Fate::Refused)).take(REMEMBERED);
        match last.find(|write| write.is_repeated_by(retry))?.fate {
            // Before KIP-360, a broker forgets a producer with its records.
            Fate::Stored { offset, .. } if offset >= self.deleted_before => Some(offset),
            _ => None,
        }
    }

    /// Checks that a write leaves room for those that were ahead of it on its connection.
    fn check_queue(&self, number: usize, offset: i64, found: &mut Found) {
        let Some(queue) = self.writes[number].queue else { return };
        let mut least = 0;
        for earlier in &self.writes[..number] {
            let count = earlier.records.len() as i64;
            match earlier.fate {
                // The writes without a queue are those of the setup.
                Fate::Stored { offset, .. } if earlier.queue.is_none_or(|other| other == queue) => {
                    least = offset.saturating_add(count)
                }
                Fate::Unknown if earlier.is_unanswered && earlier.queue == Some(queue) => {
                    least = least.saturating_add(count)
                }
                _ => {}
            }
        }
        if offset < least {
            let what = format!(
                "a write gets offset {offset}, but those ahead of it on its connection need the offsets below {least}"
            );
            found.add("overtaken-write", "BaseOffset", what);
        }
    }

    /// Checks that a new write comes after all that was there when it was sent.
    fn check_place(&self, number: usize, offset: i64, found: &mut Found) {
        let write = &self.writes[number];
        // An earlier attempt may have stored it long ago.
        if self.writes[..number].iter().any(|earlier| earlier.fate == Fate::Unknown && earlier.is_repeated_by(write)) {
            return;
        }
        let end = offset.saturating_add(write.records.len() as i64);
        let was_before = |earlier: &Write| matches!(earlier.fate, Fate::Stored { at, .. } if at < write.sent);
        if let Some((taken, _)) = self.stored.range(offset..end).next() {
            found.add("inconsistent-offset", "BaseOffset", format!("a write gets offset {taken}, which another has"));
        } else if let Some((later, ..)) = self.from(offset).find(|(_, earlier, _)| was_before(earlier)) {
            let what = format!("a write gets offset {offset}, but an earlier one got offset {later}");
            found.add("non-monotonic-send", "BaseOffset", what);
        } else if let Some((shown, _)) = self.shown_end.filter(|(shown, at)| offset < *shown && *at < write.sent) {
            found.add(
                "end-behind",
                "BaseOffset",
                format!("a write gets offset {offset}, but the log ended at {shown}"),
            );
        }
    }
}
