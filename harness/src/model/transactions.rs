//! The model broker's transactions. It does not implement transaction version 2 (KIP-890).

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use codec::ApiVersion;
use serde_json::{Value as Json, json};

use super::groups::{Committed, Place};
use super::log::{named, number};
use super::{Done, Model, access, code, elements, text};

/// The longest that a transaction may stay open, in milliseconds.
const LONGEST_MS: i64 = 900_000;
/// Error codes for a producer that another has replaced, and for a producer id that does not own the transaction.
const INVALID_PRODUCER_EPOCH: i16 = 47;
const PRODUCER_FENCED: i16 = 90;
const INVALID_PRODUCER_ID_MAPPING: i16 = 49;

/// The state of a transactional id.
#[derive(Debug)]
pub(crate) struct Transaction {
    id: i64,
    epoch: i64,
    timeout: Duration,
    /// The start time of the open transaction, if any.
    began: Option<Instant>,
    /// Whether the last transaction was committed.
    was_committed: Option<bool>,
    partitions: BTreeSet<Place>,
    /// Pending offsets with their groups. They take effect on commit.
    offsets: Vec<(String, Place, Committed)>,
}

impl Model {
    /// Assigns a new producer id. A known transactional id keeps its producer id and gets a new epoch instead.
    pub(super) fn init_producer_id(&mut self, asked: &Json) -> Json {
        let refusal = |code: i16| json!({ "ErrorCode": code, "ProducerId": -1, "ProducerEpoch": -1 });
        let new = i64::try_from(self.producers).unwrap_or(i64::MAX);
        let Some(name) = asked["TransactionalId"].as_str() else {
            self.producers += 1;
            return json!({ "ProducerId": new, "ProducerEpoch": 0 });
        };
        if name.is_empty() {
            return refusal(42);
        }
        if !self.may(access::TRANSACTION, name) {
            return refusal(53);
        }
        let timeout = number(asked, "TransactionTimeoutMs");
        if !(1..=LONGEST_MS).contains(&timeout) {
            return refusal(50);
        }
        let timeout = Duration::from_millis(timeout.unsigned_abs());
        let own = asked["ProducerId"].as_i64().filter(|id| *id != -1).map(|id| (id, number(asked, "ProducerEpoch")));
        match self.transactions.get_mut(name) {
            Some(known) if own.is_some_and(|own| own != (known.id, known.epoch)) => return refusal(PRODUCER_FENCED),
            Some(known) => {
                known.epoch += 1;
                known.timeout = timeout;
                self.end(name, false);
                self.transactions.get_mut(name).into_iter().for_each(|known| known.was_committed = None);
            }
            None => {
                self.producers += 1;
                let transaction = Transaction {
                    id: new,
                    epoch: 0,
                    timeout,
                    began: None,
                    was_committed: None,
                    partitions: BTreeSet::new(),
                    offsets: Vec::new(),
                };
                self.transactions.insert(name.to_owned(), transaction);
            }
        }
        let known = &self.transactions[name];
        json!({ "ProducerId": known.id, "ProducerEpoch": known.epoch })
    }

    /// Returns the named transaction if the producer id and epoch match.
    fn transaction(&mut self, name: &str, id: &Json, epoch: &Json) -> Done<&mut Transaction> {
        let known = self.transactions.get_mut(name).ok_or(INVALID_PRODUCER_ID_MAPPING)?;
        match (*id == known.id, *epoch == known.epoch) {
            (false, _) => Err(INVALID_PRODUCER_ID_MAPPING),
            (_, false) => Err(PRODUCER_FENCED),
            _ => Ok(known),
        }
    }

    /// Whether the producer has added the partition to its transaction.
    pub(super) fn is_in_transaction(&self, producer: i64, partition: &Place) -> bool {
        self.transactions.values().any(|known| known.id == producer && known.partitions.contains(partition))
    }

    pub(super) fn add_partitions(&mut self, version: ApiVersion, asked: &Json) -> Json {
        let name = text(asked, "V3AndBelowTransactionalId");
        let mut topics = Vec::new();
        for topic in elements(asked, "V3AndBelowTopics") {
            let exists = self.name_of(topic, "Name").map(drop);
            let known = self.transaction(name, &asked["V3AndBelowProducerId"], &asked["V3AndBelowProducerEpoch"]);
            let known = exists.and(known);
            let error = known.as_ref().err().copied().unwrap_or(0);
            // Clients know PRODUCER_FENCED only from version 2.
            let error = if error == PRODUCER_FENCED && version.0 < 2 { INVALID_PRODUCER_EPOCH } else { error };
            let partitions = elements(topic, "Partitions");
            if let Ok(known) = known {
                let named =
                    partitions.iter().map(|index| (text(topic, "Name").to_owned(), index.as_i64().unwrap_or(-1)));
                known.partitions.extend(named);
                known.began.get_or_insert_with(Instant::now);
            }
            let result = |index: &Json| json!({ "PartitionIndex": index, "PartitionErrorCode": error });
            let results: Vec<Json> = partitions.iter().map(result).collect();
            topics.push(json!({ "Name": topic["Name"], "ResultsByPartition": results }));
        }
        json!({ "ResultsByTopicV3AndBelow": topics })
    }

    pub(super) fn add_offsets(&mut self, asked: &Json) -> Json {
        let known = self.transaction(text(asked, "TransactionalId"), &asked["ProducerId"], &asked["ProducerEpoch"]);
        let done = known.map(|known| _ = known.began.get_or_insert_with(Instant::now));
        json!({ "ErrorCode": code(&done) })
    }

    pub(super) fn commit_in_transaction(&mut self, asked: &Json) -> Json {
        let (name, group) = (text(asked, "TransactionalId"), text(asked, "GroupId"));
        let generation = &asked["GenerationIdOrMemberEpoch"];
        // A producer that is not a group member commits with generation -1.
        let is_member = generation.as_i64().is_some_and(|generation| generation != -1);
        let allowed = match is_member {
            true => self.check_member(group, text(asked, "MemberId"), generation),
            false => Ok(()),
        };
        // This API reports STALE_MEMBER_EPOCH as ILLEGAL_GENERATION.
        let allowed = allowed.map_err(|code| if code == 113 { 22 } else { code });
        let known = self.transaction(name, &asked["ProducerId"], &asked["ProducerEpoch"]).map(drop);
        let mut topics = Vec::new();
        for topic in elements(asked, "Topics") {
            let found = allowed.and(known).and_then(|()| self.name_of(topic, "Name"));
            let mut results = Vec::new();
            for partition in elements(topic, "Partitions") {
                let index = number(partition, "PartitionIndex");
                if let (Ok(topic), Some(known)) = (&found, self.transactions.get_mut(name)) {
                    let committed = (partition["CommittedOffset"].clone(), partition["CommittedMetadata"].clone());
                    known.offsets.push((group.to_owned(), (topic.clone(), index), committed));
                }
                results.push(json!({ "PartitionIndex": index, "ErrorCode": found.as_ref().err().unwrap_or(&0) }));
            }
            topics.push(named(topic, json!({ "Name": topic["Name"], "Partitions": results })));
        }
        json!({ "Topics": topics })
    }

    pub(super) fn end_transaction(&mut self, asked: &Json) -> Json {
        let (name, commit) = (text(asked, "TransactionalId"), asked["Committed"] == true);
        let done = match self.transaction(name, &asked["ProducerId"], &asked["ProducerEpoch"]) {
            Err(code) => Err(code),
            // A producer that got no response may retry.
            Ok(known) if known.began.is_none() => {
                if known.was_committed == Some(commit) {
                    Ok(())
                } else {
                    Err(48)
                }
            }
            Ok(_) => {
                self.end(name, commit);
                Ok(())
            }
        };
        json!({ "ErrorCode": code(&done) })
    }

    /// Ends the transaction if it is open, and writes a marker to each of its partitions.
    fn end(&mut self, name: &str, commit: bool) {
        let Some(known) = self.transactions.get_mut(name) else { return };
        if known.began.take().is_none() {
            return;
        }
        known.was_committed = Some(commit);
        let (id, epoch) = (known.id, known.epoch);
        let (partitions, offsets) = (std::mem::take(&mut known.partitions), std::mem::take(&mut known.offsets));
        for (topic, index) in partitions {
            if let Ok(log) = self.log(&Ok(topic), index) {
                log.mark_end(id, epoch, commit);
            }
        }
        for (group, partition, committed) in offsets.into_iter().filter(|_| commit) {
            self.groups.entry(group).or_default().offsets.insert(partition, committed);
        }
    }

    /// Whether an open transaction has a pending offset for this group and partition.
    pub(super) fn is_unstable(&self, group: &str, partition: &Place) -> bool {
        let pending = self.transactions.values().flat_map(|known| &known.offsets);
        pending.into_iter().any(|(of, at, _)| of == group && at == partition)
    }

    /// Aborts transactions that have timed out and fences their producers.
    pub(super) fn abort_overdue(&mut self) {
        let is_over = |known: &Transaction| known.began.is_some_and(|began| began.elapsed() > known.timeout);
        let over: Vec<String> =
            self.transactions.iter().filter(|(_, known)| is_over(known)).map(|(name, _)| name.clone()).collect();
        for name in over {
            self.transactions.get_mut(&name).into_iter().for_each(|known| known.epoch += 1);
            self.end(&name, false);
        }
    }

    pub(super) fn describe_transactions(&self, asked: &Json) -> Json {
        let describe = |name: &Json| {
            let Some(known) = self.transactions.get(name.as_str().unwrap_or_default()) else {
                return json!({ "TransactionalId": name, "ErrorCode": 105, "ProducerId": -1, "ProducerEpoch": -1 });
            };
            let state = match (known.began, known.was_committed) {
                (Some(_), _) => "Ongoing",
                (None, None) => "Empty",
                (None, Some(true)) => "CompleteCommit",
                (None, Some(false)) => "CompleteAbort",
            };
            let names: BTreeSet<&String> = known.partitions.iter().map(|(topic, _)| topic).collect();
            let of = |name: &String| {
                known.partitions.iter().filter(|(topic, _)| topic == name).map(|(_, index)| *index).collect::<Vec<_>>()
            };
            let topics: Vec<Json> =
                names.into_iter().map(|name| json!({ "Topic": name, "Partitions": of(name) })).collect();
            json!({
                "TransactionalId": name, "TransactionState": state, "ProducerId": known.id, "ProducerEpoch": known.epoch,
                "TransactionTimeoutMs": u64::try_from(known.timeout.as_millis()).unwrap_or_default(), "Topics": topics,
            })
        };
        json!({ "TransactionStates": elements(asked, "TransactionalIds").iter().map(describe).collect::<Vec<_>>() })
    }
}
