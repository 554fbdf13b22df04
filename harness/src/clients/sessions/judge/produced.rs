//! Compares what a producer told its application with the log.

use std::collections::BTreeMap;

use super::Wrong;
use crate::clients::sessions::plan::Plan;
use crate::clients::sessions::record::{Event, Offsets, Ran, Sent};
use crate::peer::session::Receipt;
use crate::rows::Class;
use crate::server::model::{Standing, Stored};

/// A record of the application.
struct Written<'r> {
    receipt: Option<&'r Receipt>,
    /// The index of the last event about it.
    at: usize,
    /// Each copy in the cluster, with the number of its log and its partition.
    copies: Vec<((usize, i32), &'r Stored)>,
    sent: &'r Sent,
}

impl Written<'_> {
    fn is_acknowledged(&self) -> bool {
        self.receipt.is_some_and(|receipt| receipt.error.is_none())
    }

    fn is_visible(&self) -> bool {
        self.copies.iter().any(|(_, copy)| copy.standing == Standing::Committed)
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
    at: usize,
}

fn copies<'r>(ran: &'r Ran, sent: &Sent) -> Vec<((usize, i32), &'r Stored)> {
    let partitions =
        ran.logs.iter().enumerate().flat_map(|(log, all)| (0..).zip(all).map(move |(at, of)| ((log, at), of)));
    let all = partitions.flat_map(|(place, records)| records.iter().map(move |record| (place, record)));
    all.filter(|(_, record)| (&record.key, &record.value) == (&sent.key, &sent.value)).collect()
}

pub(super) fn check(plan: &Plan, ran: &Ran) -> Result<(), Wrong> {
    let (mut records, mut flushed, mut transactions) = (Vec::new(), 0, Vec::<Transaction>::new());
    let mut offsets: Vec<&Offsets> = Vec::new();
    for (at, event) in ran.events.iter().enumerate() {
        match (event, transactions.last_mut()) {
            (Event::Sent(all), _) => {
                records.extend(all.iter().map(|sent| Written { sent, receipt: None, at, copies: copies(ran, sent) }));
            }
            (Event::Flushed(receipts), _) => {
                for (record, receipt) in records.iter_mut().skip(flushed).zip(receipts) {
                    (record.receipt, record.at) = (Some(receipt), at);
                }
                flushed = records.len();
            }
            (Event::Call { op, failure: None, .. }, _) if op == "begin" => {
                transactions.push(Transaction { first: records.len(), at, ..Transaction::default() });
            }
            (Event::Call { op, failure, .. }, Some(open)) if op == "commit_transaction" => {
                (open.commit, open.at) = (Some(failure.is_none()), at);
            }
            (Event::Call { op, failure: None, .. }, Some(open)) if op == "abort_transaction" => open.is_aborted = true,
            (Event::Offset(partition, offset), Some(open)) => open.offset = Some((*partition, *offset)),
            (Event::Committed(all), _) => offsets.push(all),
            _ => {}
        }
    }
    let is_idempotent = plan.is_set("idempotent") || plan.is_set("transactional_id");
    let mut last = BTreeMap::new();
    for record in &records {
        let is_once = is_idempotent || record.copies.iter().any(|(_, copy)| copy.is_idempotent);
        let wrong = |(class, what): (Class, &str)| Wrong { class, what: what.to_owned(), at: record.at };
        check_record(record, is_once).map_err(wrong)?;
        if let Some((place, copy)) = record.copies.first().filter(|_| is_once && record.is_acknowledged())
            && last.insert(*place, copy.offset) > Some(copy.offset)
        {
            return Err(wrong((Class::WrongValue, "an idempotent producer writes its records out of order")));
        }
    }
    let ends = transactions.iter().skip(1).map(|next| next.first).chain([records.len()]);
    transactions.iter().zip(ends).try_for_each(|(transaction, end)| {
        let wrong = |(class, what): (Class, &str)| Wrong { class, what: what.to_owned(), at: ran.events.len() };
        check_transaction(transaction, &records[transaction.first..end], &offsets).map_err(wrong)
    })
}

fn check_record(record: &Written, is_once: bool) -> Result<(), (Class, &'static str)> {
    let (copies, told) = (&record.copies, record.receipt.filter(|_| record.is_acknowledged()));
    let is_at = |partition: Option<i32>, offset: Option<i64>| {
        let is_it = |((_, of), copy): &((usize, i32), &Stored)| {
            partition.is_none_or(|partition| partition == *of) && offset.is_none_or(|offset| offset == copy.offset)
        };
        copies.iter().any(is_it)
    };
    if told.is_some() && copies.is_empty() {
        Err((Class::ErrorHidden, "the producer acknowledges a record that the broker does not have"))
    } else if !copies.is_empty() && !is_at(record.sent.partition, None) {
        Err((Class::WrongValue, "the producer writes a record to another partition than the application chose"))
    } else if is_once && copies.iter().filter(|(_, copy)| copy.standing != Standing::Aborted).count() > 1 {
        Err((Class::WrongValue, "an idempotent producer writes a record twice"))
    // A negative offset says that the client does not know it.
    } else if told.is_some_and(|told| !is_at(told.partition, told.offset.filter(|offset| *offset >= 0))) {
        Err((Class::WrongValue, "the producer reports an offset at which the broker has another record, or none"))
    } else {
        Ok(())
    }
}

fn check_transaction(
    transaction: &Transaction,
    records: &[Written],
    offsets: &[&Offsets],
) -> Result<(), (Class, &'static str)> {
    let is_stored = |(partition, offset)| offsets.iter().any(|all| all.get(&partition) == Some(&offset));
    let parts = Vec::from_iter(records.iter().map(Written::is_visible).chain(transaction.offset.map(is_stored)));
    let (has_visible, has_hidden) = (parts.contains(&true), parts.contains(&false));
    match transaction.commit {
        Some(true) if has_hidden => {
            Err((Class::ErrorHidden, "the producer reports a commit, but a part of the transaction is not committed"))
        }
        None if has_visible => {
            Err((Class::WrongValue, "a part of a transaction that the application aborted is committed"))
        }
        // After a commit that fails, both outcomes are possible.
        Some(false) if has_visible && has_hidden => {
            Err((Class::WrongValue, "only a part of a transaction is committed"))
        }
        // The application will write everything again.
        Some(false) if has_visible && transaction.is_aborted => {
            Err((Class::ErrorHidden, "the producer reports an abort, but the transaction is committed"))
        }
        _ => Ok(()),
    }
}
