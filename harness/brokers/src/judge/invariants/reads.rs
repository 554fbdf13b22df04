//! Compares what a broker shows of a log with what was written to it.

use std::collections::BTreeSet;

use codec::ErrorCode;
use messages::owned::{Request as _, *};
use records::{OwnedBatch, OwnedRecord};

use super::log::{Fate, Log, Write};
use super::topics::Topics;
use super::transactions::Transactions;
use super::{Answered, Found, Item, error_of, items};
use base::driver::consumer::Aborted;

const LATEST: i64 = -1;
const EARLIEST: i64 = -2;

/// One partition of a response, beside its log.
struct Read<'r> {
    answered: Answered<'r>,
    result: Item<'r>,
    log: &'r mut Log,
    transactions: &'r Transactions,
    keeps_records: bool,
    /// Whether the broker may still show an earlier topic of this name.
    may_lag: bool,
    found: &'r mut Found,
}

pub(super) fn check(answered: Answered, topics: &mut Topics, transactions: &Transactions, found: &mut Found) {
    if ![FetchRequest::API, ShareFetchRequest::API, ListOffsetsRequest::API, DeleteRecordsRequest::API]
        .contains(&answered.request.api)
    {
        return;
    }
    let queries = items(answered.request.body);
    let session = answered.body.number_of("SessionId").filter(|session| *session != 0);
    let position = |item: &Item| Some((session?, item.topic_key(), item.index));
    let moved = queries.iter().filter_map(|query| position(query).zip(query.body.number_of("FetchOffset")));
    topics.positions.extend(moved);
    for result in items(answered.body) {
        let query = result.among(&queries).map(|query| query.body);
        let in_session = position(&result).and_then(|key| topics.positions.get(&key).copied());
        let Some(topic) = topics.get_mut(result.topic) else { continue };
        let (keeps_records, may_lag) = (topic.keeps_records, topic.is_recreated);
        let log = topic.logs.entry(result.index).or_default();
        let mut read = Read { answered, result, log, transactions, keeps_records, may_lag, found };
        let asked = |field| query.and_then(|query| query.number_of(field));
        match (answered.request.api, error_of(result.body)) {
            (FetchRequest::API, 0) => read.check_fetch(asked("FetchOffset").or(in_session)),
            (FetchRequest::API, code) if code == i64::from(ErrorCode::OFFSET_OUT_OF_RANGE) => {
                read.check_gone(asked("FetchOffset"))
            }
            (ShareFetchRequest::API, 0) => read.check_records(&result.batches().unwrap_or_default()),
            (ListOffsetsRequest::API, 0) => asked("Timestamp").into_iter().for_each(|time| read.check_search(time)),
            (DeleteRecordsRequest::API, 0) => read.check_start("LowWatermark"),
            _ => {}
        }
    }
}

impl Read<'_> {
    fn add(&mut self, rule: &str, field: &str, what: String) {
        self.found.add_unless_lag(self.may_lag, rule, field, what);
    }

    fn is_read_committed(&self) -> bool {
        self.answered.request.body.number_of("IsolationLevel") == Some(1)
    }

    /// The records from an offset on that were readable when the request was sent, and that nobody has removed.
    fn due(&self, from: i64) -> impl Iterator<Item = (i64, &Write, &OwnedRecord)> {
        let stored = self.log.from(from.max(self.log.deleted_before));
        stored.filter(|(_, write, _)| self.keeps_records && write.was_visible(self.answered.request.at))
    }

    fn check_fetch(&mut self, from: Option<i64>) {
        self.check_start("LogStartOffset");
        self.check_end("HighWatermark");
        let Some(batches) = self.result.batches() else { return };
        self.check_records(&batches);
        let (Some(first), Some(last)) = (batches.first(), batches.last()) else { return };
        let from = from.unwrap_or(first.base_offset);
        let returned = self.seen_by_application(&batches);
        let (is_filtered, transactions) = (self.is_read_committed(), self.transactions);
        let may_be_hidden = |write: &Write| is_filtered && write.is_transactional && !transactions.has_committed(write);
        let passed = self.due(from).take_while(|(offset, ..)| *offset < last.next_offset());
        let lost = passed
            .filter(|(offset, write, _)| !returned.contains(offset) && !may_be_hidden(write))
            .map(|one| one.0)
            .next();
        if let Some(offset) = lost {
            let what = format!(
                "a consumer reads past offset {offset}, and does not get the record that was acknowledged there"
            );
            self.add("lost-write", "Records", what);
        }
        let is_uncommitted =
            |(write, _): (&Write, _)| write.is_transactional && !transactions.may_have_committed(write);
        let dirty =
            returned.range(from..).find(|offset| is_filtered && self.log.at(**offset).is_some_and(is_uncommitted));
        if let Some(offset) = dirty {
            let what =
                format!("a consumer of committed records gets offset {offset}, whose transaction did not commit");
            self.add("aborted-read", "AbortedTransactions", what);
        }
    }

    /// The offsets of the records that a consumer passes on.
    fn seen_by_application(&self, batches: &[OwnedBatch]) -> BTreeSet<i64> {
        let listed = self.result.body.elements_of("AbortedTransactions").filter(|_| self.is_read_committed());
        let listed = listed.filter_map(|one| Some((one.number_of("ProducerId")?, one.number_of("FirstOffset")?)));
        let mut aborted = Aborted::of(listed);
        let admitted = batches.iter().filter(|batch| aborted.admits_batch(batch));
        admitted.flat_map(|batch| &batch.records).map(|record| record.offset).collect()
    }

    fn check_records(&mut self, batches: &[OwnedBatch]) {
        // The records without an acknowledged offset, each of which may be there once.
        let mut unplaced: Vec<OwnedRecord> = Vec::new();
        for (number, write) in self.log.writes.iter().enumerate().filter(|(_, write)| write.fate == Fate::Unknown) {
            let is_same = |other: &Write| other.is_repeated_by(write) && other.fate == Fate::Unknown;
            if !self.log.writes[..number].iter().any(is_same) {
                unplaced.extend(write.records.iter().cloned());
            }
        }
        for batch in batches.iter().filter(|batch| !batch.is_control) {
            for record in &batch.records {
                if let Some((rule, what)) = self.fault_of(batch, record, &mut unplaced) {
                    self.add(rule, "Records", format!("offset {} {what}", record.offset));
                }
                let epoch = batch.partition_leader_epoch;
                if let Some(earlier) = (epoch >= 0).then(|| self.log.epochs.insert(record.offset, epoch)).flatten()
                    && earlier != epoch
                {
                    self.add(
                        "epoch-of-the-record",
                        "Records",
                        format!("a batch of epoch {earlier} now has epoch {epoch}"),
                    );
                }
            }
        }
    }

    fn fault_of(
        &self,
        batch: &OwnedBatch,
        record: &OwnedRecord,
        unplaced: &mut Vec<OwnedRecord>,
    ) -> Option<(&'static str, &'static str)> {
        // Old formats have no headers.
        let is_it = |sent: &OwnedRecord| {
            (&sent.key, &sent.value) == (&record.key, &record.value)
                && (batch.magic < 2 || sent.headers == record.headers)
        };
        let writer = || self.log.writes.iter().find(|write| write.records.iter().any(is_it));
        if let Some((write, sent)) = self.log.at(record.offset) {
            let keeps_time = batch.magic < 2 || batch.has_log_append_time || !write.has_times;
            return match is_it(sent) {
                true if keeps_time || sent.timestamp == record.timestamp => None,
                true => Some(("changed-timestamp", "has another timestamp than was sent")),
                false if writer().is_some() => {
                    Some(("inconsistent-offset", "has another record than was acknowledged there"))
                }
                false => Some(("corruption", "has another key, value or header than was sent")),
            };
        }
        if let Some(place) = unplaced.iter().position(is_it) {
            unplaced.swap_remove(place);
            return None;
        }
        Some(match writer().map(|write| write.fate) {
            None => ("phantom", "has a record that nobody sent to this partition"),
            Some(Fate::Refused) => ("aborted-read", "has a record that the broker refused"),
            Some(_) => ("duplicate", "has a record that is also at another offset, or was acknowledged for another"),
        })
    }

    fn check_gone(&mut self, from: Option<i64>) {
        let is_due = |offset: &i64| self.due(*offset).next().is_some_and(|(first, ..)| first == *offset);
        if let Some(offset) = from.filter(is_due) {
            let what = format!("offset {offset} was acknowledged, but is out of range");
            self.found.add_unless_lag(true, "lost-write", "ErrorCode", what);
        }
    }

    /// Checks a field that names the start of the log.
    fn check_start(&mut self, field: &str) {
        let first = self.due(0).next().map(|(offset, ..)| offset);
        if let Some((first, start)) =
            first.zip(self.result.body.number_of(field)).filter(|(first, start)| start > first)
        {
            self.add("lost-write", field, format!("the log starts at {start}, but nobody deleted offset {first}"));
        }
    }

    /// Checks a field that names the end of the log.
    fn check_end(&mut self, field: &str) {
        let Some(end @ 0..) = self.result.body.number_of(field) else { return };
        let beyond = self.log.from(end).rfind(|(_, write, _)| write.was_visible(self.answered.request.at));
        if let Some((offset, ..)) = beyond {
            let what = format!("the log ends at {end}, but offset {offset} was acknowledged before");
            self.found.add_unless_lag(true, "end-behind", field, what);
        } else if !self.may_lag {
            self.log.show_end(end, self.answered.at);
        }
    }

    fn check_search(&mut self, time: i64) {
        let Some(offset) = self.result.body.number_of("Offset") else { return };
        let is_held_back = self.is_read_committed() && self.log.writes.iter().any(|write| write.is_transactional);
        match time {
            EARLIEST => self.check_start("Offset"),
            LATEST if !is_held_back => self.check_end("Offset"),
            0.. if !is_held_back => self.check_time(time, offset),
            _ => {}
        }
    }

    fn check_time(&mut self, time: i64, offset: i64) {
        let first = self.due(0).find(|(_, write, record)| write.has_times && record.timestamp >= time).map(|one| one.0);
        if let Some(first) = first.filter(|first| offset < 0 || offset > *first) {
            let what = format!("a search by time finds offset {offset}, and so skips offset {first}");
            self.found.add_unless_lag(self.may_lag || offset < 0, "search-skips", "Offset", what);
        }
        let named = self.result.body.number_of("LeaderEpoch").filter(|epoch| *epoch >= 0);
        if let Some((named, own)) =
            named.zip(self.log.epochs.get(&offset).copied()).filter(|(named, own)| *named != i64::from(*own))
        {
            self.add(
                "epoch-of-the-record",
                "LeaderEpoch",
                format!("a record of epoch {own} is found with epoch {named}"),
            );
        }
    }
}
