//! Compares what a producer told its application with the log.

use std::collections::BTreeMap;
use std::ops::Range;

use super::Wrong;
use crate::server::model::{Change, Standing, Stored};
use crate::sessions::plan::{Plan, Who};
use crate::sessions::record::{End, Event, Offsets, Ran, Sent, name_of};
use base::peer::session::{Feature, Receipt};
use base::rows::{Class, Kind, word};

/// Each copy of a record in the cluster, with the number of its log and its partition.
type Copies<'r> = Vec<((usize, i32), &'r Stored)>;

/// A record of the application.
struct Written<'r> {
    receipt: Option<&'r Receipt>,
    /// The index of the last event about it.
    at: usize,
    copies: Copies<'r>,
    sent: &'r Sent,
}

impl Written<'_> {
    fn is_acknowledged(&self) -> bool {
        self.receipt.is_some_and(|receipt| receipt.error.is_none() && !receipt.pending)
    }

    fn is_visible(&self) -> bool {
        self.copies.iter().any(|(_, copy)| copy.standing == Standing::Committed)
    }

    /// Whether a copy lies below one of the two ends of its partition.
    fn is_below(&self, ends: &[End], end: fn(&End) -> i64) -> bool {
        self.copies.iter().any(|((_, partition), copy)| ends.get(*partition as usize).map(end) > Some(copy.offset))
    }

    /// Whether it has a copy at these offsets, and a later one.
    fn is_repeated_after(&self, partition: i32, offsets: &Range<i64>) -> bool {
        let is_there = |((_, of), copy): &((usize, i32), &Stored)| *of == partition && offsets.contains(&copy.offset);
        self.copies.first().is_some_and(is_there) && self.copies.len() > 1
    }

    fn told(&self) -> String {
        let result = match self.receipt {
            Some(Receipt { error: Some(_), .. }) => "failed".to_owned(),
            Some(Receipt { partition: Some(partition), offset: Some(offset), .. }) => {
                format!("was acknowledged at {partition}@{offset}")
            }
            Some(Receipt { pending: false, .. }) => "was acknowledged".to_owned(),
            _ => "has no result".to_owned(),
        };
        let places = self
            .copies
            .iter()
            .map(|((_, partition), copy)| format!("at {partition}@{} ({})", copy.offset, word(copy.standing)));
        let places = if self.copies.is_empty() { "nowhere".to_owned() } else { Vec::from_iter(places).join(" and ") };
        format!("{} {result}, and in the end the log has it {places}", name_of(&self.sent.key, &self.sent.value))
    }
}

#[derive(Default)]
struct Transaction {
    /// The index of its first record.
    first: usize,
    offset: Option<(i32, i64)>,
    /// Whether the commit succeeded, if the application asked for one.
    commit: Option<bool>,
    /// Whether an abort succeeded.
    is_aborted: bool,
    /// Whether the group had dropped the member for which it has an offset.
    is_of_zombie: bool,
    at: usize,
}

/// A record's key and value.
type Content<'r> = (&'r Option<String>, &'r Option<String>);

fn copies(ran: &Ran) -> BTreeMap<Content<'_>, Copies<'_>> {
    let mut copies = BTreeMap::<_, Vec<_>>::new();
    for (log, partitions) in ran.logs.iter().enumerate() {
        for (partition, record) in (0..).zip(partitions).flat_map(|(at, all)| all.iter().map(move |one| (at, one))) {
            copies.entry((&record.key, &record.value)).or_default().push(((log, partition), record));
        }
    }
    copies
}

/// The partitions when the call at this event returned. `None` if a log was replaced, or the recording does not say.
fn ends_after(ran: &Ran, at: usize) -> Option<&[End]> {
    ran.events.iter().skip(at).find_map(|event| match event {
        Event::Ends(ends) if ran.logs.len() == 1 => Some(&**ends),
        _ => None,
    })
}

pub(super) fn check(plan: &Plan, ran: &Ran) -> Result<(), Wrong> {
    let (mut records, mut flushed, mut transactions) = (Vec::new(), 0, Vec::<Transaction>::new());
    let mut offsets: Vec<&Offsets> = Vec::new();
    let (mut is_evicted, mut accepted) = (false, Vec::new());
    let all_copies = copies(ran);
    for (at, event) in ran.events.iter().enumerate() {
        match (event, transactions.last_mut()) {
            (Event::Sent(all), _) => {
                records.extend(all.iter().map(|sent| {
                    let copies = all_copies.get(&(&sent.key, &sent.value)).cloned().unwrap_or_default();
                    Written { sent, receipt: None, at, copies }
                }));
            }
            (Event::Flushed(receipts), _) => {
                for (record, receipt) in records.iter_mut().skip(flushed).zip(receipts) {
                    (record.receipt, record.at) = (Some(receipt), at);
                }
                flushed = records.len();
            }
            // The records of a closed producer never get a result.
            (Event::Call { who: Who::Producer, op, .. }, _) if op == "open" => flushed = records.len(),
            (Event::Call { op, failure: None, .. }, _) if op == "begin" => {
                transactions.push(Transaction { first: records.len(), at, ..Transaction::default() });
            }
            (Event::Call { op, failure, .. }, Some(open)) if op == "commit_transaction" => {
                (open.commit, open.at) = (Some(failure.is_none()), at);
            }
            (Event::Call { op, failure: None, .. }, Some(open)) if op == "abort_transaction" => open.is_aborted = true,
            (Event::Offset(partition, offset), Some(open)) => {
                (open.offset, open.is_of_zombie) = (Some((*partition, *offset)), is_evicted);
            }
            (Event::Changed(Change::Evict), _) => is_evicted = plan.uses(Feature::MemberOffsets),
            (Event::Committed(all), _) => offsets.push(all),
            (Event::Accepted(ranges), _) => accepted.extend((0..).zip(ranges)),
            (Event::Corrupt { .. }, _) => return Err(Wrong::new(Class::WrongValue, Kind::CorruptBatch, at)),
            _ => {}
        }
    }
    let is_idempotent = plan.is_set("idempotent") || plan.is_set("transactional_id");
    let mut last = BTreeMap::new();
    for record in &records {
        let is_once = is_idempotent || record.copies.iter().any(|(_, copy)| copy.is_idempotent);
        let wrong = |(class, what): (Class, Kind)| Wrong::new(class, what, record.at).about(record.told());
        check_record(record, is_once).map_err(wrong)?;
        if accepted.iter().any(|(partition, offsets)| record.is_repeated_after(*partition, offsets)) {
            return Err(wrong((Class::WrongValue, Kind::RepeatedBatch)));
        }
        if record.is_acknowledged()
            && ends_after(ran, record.at).is_some_and(|ends| !record.is_below(ends, |end| end.written))
        {
            return Err(wrong((Class::ErrorHidden, Kind::EarlyAcknowledgement)));
        }
        if let Some((place, copy)) = record.copies.first().filter(|_| is_once && record.is_acknowledged())
            && last.insert(*place, copy.offset) > Some(copy.offset)
        {
            return Err(wrong((Class::WrongValue, Kind::ReorderedRecords)));
        }
    }
    let ends = transactions.iter().skip(1).map(|next| next.first).chain([records.len()]);
    transactions.iter().zip(ends).try_for_each(|(transaction, end)| {
        let records = &records[transaction.first..end];
        check_transaction(transaction, records, &offsets).map_err(|(class, what)| {
            Wrong::new(class, what, ran.events.len()).about(transaction.wrong_part(records))
        })?;
        let ends = ends_after(ran, transaction.at).filter(|_| transaction.commit == Some(true));
        let open = ends.and_then(|ends| records.iter().find(|record| !record.is_below(ends, |end| end.stable)));
        let what = Kind::EarlyCommit;
        open.map_or(Ok(()), |open| Err(Wrong::new(Class::ErrorHidden, what, transaction.at).about(open.told())))
    })
}

impl Transaction {
    /// Names the first part that did not end as the application was told.
    fn wrong_part(&self, records: &[Written]) -> String {
        let record = records.iter().find(|record| record.is_visible() != (self.commit == Some(true)));
        let offset = self.offset.map(|(partition, offset)| format!("the group's offset {partition}@{offset}"));
        record.map(Written::told).or(offset).unwrap_or_default()
    }
}

fn check_record(record: &Written, is_once: bool) -> Result<(), (Class, Kind)> {
    let (copies, told) = (&record.copies, record.receipt.filter(|_| record.is_acknowledged()));
    let is_at = |partition: Option<i32>, offset: Option<i64>| {
        let is_it = |((_, of), copy): &((usize, i32), &Stored)| {
            partition.is_none_or(|partition| partition == *of) && offset.is_none_or(|offset| offset == copy.offset)
        };
        copies.iter().any(is_it)
    };
    if record.receipt.is_some_and(|receipt| receipt.pending) {
        Err((Class::ErrorHidden, Kind::EarlyFlush))
    } else if told.is_some() && copies.is_empty() {
        Err((Class::ErrorHidden, Kind::LostRecord))
    } else if !copies.is_empty() && !is_at(record.sent.partition, None) {
        Err((Class::WrongValue, Kind::WrongPartition))
    } else if is_once && copies.iter().filter(|(_, copy)| copy.standing != Standing::Aborted).count() > 1 {
        Err((Class::WrongValue, Kind::DuplicateRecord))
    // A negative offset says that the client does not know it.
    } else if told.is_some_and(|told| !is_at(told.partition, told.offset.filter(|offset| *offset >= 0))) {
        Err((Class::WrongValue, Kind::WrongOffset))
    } else {
        Ok(())
    }
}

fn check_transaction(
    transaction: &Transaction,
    records: &[Written],
    offsets: &[&Offsets],
) -> Result<(), (Class, Kind)> {
    let is_stored = |(partition, offset)| offsets.iter().any(|all| all.get(&partition) == Some(&offset));
    let parts = Vec::from_iter(records.iter().map(Written::is_visible).chain(transaction.offset.map(is_stored)));
    let (has_visible, has_hidden) = (parts.contains(&true), parts.contains(&false));
    match transaction.commit {
        Some(true) if has_hidden => Err((Class::ErrorHidden, Kind::LostTransaction)),
        None if has_visible => Err((Class::WrongValue, Kind::CommitsAborted)),
        // After a commit that fails, both outcomes are possible.
        Some(false) if has_visible && has_hidden => Err((Class::WrongValue, Kind::PartialTransaction)),
        // The application will write everything again.
        Some(false) if has_visible && transaction.is_aborted => Err((Class::ErrorHidden, Kind::FalseAbort)),
        // The partition's new owner processes the same records.
        _ if has_visible && transaction.is_of_zombie => Err((Class::WrongValue, Kind::ZombieCommit)),
        _ => Ok(()),
    }
}
