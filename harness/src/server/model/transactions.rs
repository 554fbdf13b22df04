//! Producer ids and transactions, without transaction version 2 (KIP-890).

use std::collections::BTreeSet;
use std::time::Instant;

use codec::ErrorCode;
use messages::owned::{add_partitions_to_txn_response::*, describe_transactions_response::*};
use messages::owned::{txn_offset_commit_response::*, *};

use super::cluster::{GROUP, TRANSACTION};
use super::groups::Committed;
use super::{Call, Done, Model, Place, access, default, each, millis, require};

/// The longest that a transaction may stay open, in milliseconds.
const LONGEST_MS: i32 = 900_000;

/// A producer's id and epoch.
type Producer = (i64, i16);

/// The state of a transactional id.
#[derive(Debug, Default)]
pub(super) struct Transaction {
    id: i64,
    epoch: i16,
    timeout_ms: i32,
    /// When the open transaction times out, if one is open.
    pub(super) deadline: Option<Instant>,
    /// When the last transaction began, in milliseconds since 1970.
    began_ms: i64,
    /// Whether the last transaction was committed.
    was_committed: Option<bool>,
    partitions: BTreeSet<Place>,
    /// Pending offsets with their groups. They take effect on commit.
    offsets: Vec<(String, Place, Committed)>,
}

impl Model {
    pub(super) fn init_producer_id(&mut self, call: &Call, asked: &InitProducerIdRequest) -> InitProducerIdResponse {
        let producer = self.new_producer(call, asked);
        let (producer_id, producer_epoch) = producer.unwrap_or((-1, -1));
        InitProducerIdResponse { error_code: ErrorCode::of(&producer), producer_id, producer_epoch, ..default() }
    }

    /// Assigns a new producer id. A known transactional id keeps its producer id and gets a new epoch instead.
    fn new_producer(&mut self, call: &Call, asked: &InitProducerIdRequest) -> Done<Producer> {
        let (id, timeout_ms) = (self.producers, asked.transaction_timeout_ms);
        if let Some(name) = &asked.transactional_id {
            require(!name.is_empty(), ErrorCode::INVALID_REQUEST)?;
            require((asked.producer_id == -1) == (asked.producer_epoch == -1), ErrorCode::INVALID_REQUEST)?;
            self.coordinates(call, TRANSACTION, name)?;
            require((1..=LONGEST_MS).contains(&timeout_ms), ErrorCode::INVALID_TRANSACTION_TIMEOUT)?;
            if let Some(known) = self.transactions.get_mut(name) {
                let is_current = (asked.producer_id, asked.producer_epoch) == (known.id, known.epoch);
                require(asked.producer_id == -1 || is_current, ErrorCode::PRODUCER_FENCED)?;
                (known.epoch, known.timeout_ms) = (known.epoch.saturating_add(1), timeout_ms);
                let producer = (known.id, known.epoch);
                self.end(name, None);
                return Ok(producer);
            }
            self.transactions.insert(name.clone(), Transaction { id, timeout_ms, ..default() });
        }
        self.producers += 1;
        Ok((id, 0))
    }

    /// Returns the named transaction if the producer id and epoch match.
    fn transaction(&mut self, name: &str, (id, epoch): Producer) -> Done<&mut Transaction> {
        require(!name.is_empty(), ErrorCode::INVALID_REQUEST)?;
        let known = self.transactions.get_mut(name).filter(|known| known.id == id);
        let known = known.ok_or(ErrorCode::INVALID_PRODUCER_ID_MAPPING)?;
        require(known.epoch == epoch, ErrorCode::PRODUCER_FENCED).map(|()| known)
    }

    /// Opens a transaction on its coordinator, unless it is open.
    fn begin(&mut self, call: &Call, name: &str, producer: Producer) -> Done<&mut Transaction> {
        self.coordinates(call, TRANSACTION, name)?;
        let (now, now_ms, known) = (self.clock.now(), self.clock.unix_ms(), self.transaction(name, producer)?);
        if known.deadline.is_none() {
            (known.deadline, known.began_ms) = (Some(now + millis(known.timeout_ms)), now_ms);
        }
        Ok(known)
    }

    /// Whether the producer has added the partition to its transaction.
    pub(super) fn is_in_transaction(&self, producer: i64, partition: &Place) -> bool {
        self.transactions.values().any(|known| known.id == producer && known.partitions.contains(partition))
    }

    pub(super) fn add_partitions(
        &mut self,
        call: &Call,
        asked: &AddPartitionsToTxnRequest,
    ) -> AddPartitionsToTxnResponse {
        let producer = (asked.v3_and_below_producer_id, asked.v3_and_below_producer_epoch);
        let results_by_topic_v3_and_below = each(&asked.v3_and_below_topics, |topic| {
            let done = self.name_of(call, &topic.name, None).and_then(|name| {
                topic.partitions.iter().try_for_each(|index| self.log(&name, *index).map(drop))?;
                let known = self.begin(call, &asked.v3_and_below_transactional_id, producer)?;
                known.partitions.extend(topic.partitions.iter().map(|index| (name.clone(), *index)));
                Ok(())
            });
            let partition_error_code = match ErrorCode::of(&done) {
                // Clients know PRODUCER_FENCED only from version 2.
                ErrorCode::PRODUCER_FENCED if call.version.0 < 2 => ErrorCode::INVALID_PRODUCER_EPOCH,
                code => code,
            };
            let result = |&partition_index| {
                let is_spared = done == Err(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)
                    && self.log(&topic.name, partition_index).is_ok();
                let partition_error_code =
                    if is_spared { ErrorCode::OPERATION_NOT_ATTEMPTED } else { partition_error_code };
                AddPartitionsToTxnPartitionResult { partition_index, partition_error_code }
            };
            AddPartitionsToTxnTopicResult {
                name: topic.name.clone(),
                results_by_partition: each(&topic.partitions, result),
            }
        });
        AddPartitionsToTxnResponse { results_by_topic_v3_and_below, ..default() }
    }

    pub(super) fn add_offsets(&mut self, call: &Call, asked: &AddOffsetsToTxnRequest) -> AddOffsetsToTxnResponse {
        let known = self
            .may(call, access::GROUP, &asked.group_id)
            .and_then(|()| self.begin(call, &asked.transactional_id, (asked.producer_id, asked.producer_epoch)));
        AddOffsetsToTxnResponse { error_code: ErrorCode::of(&known), ..default() }
    }

    pub(super) fn commit_in_transaction(
        &mut self,
        call: &Call,
        asked: &TxnOffsetCommitRequest,
    ) -> TxnOffsetCommitResponse {
        let (group, producer) = (&asked.group_id, (asked.producer_id, asked.producer_epoch));
        let allowed = match asked.generation_id_or_member_epoch {
            // The producer is no member of the group.
            -1 => self.coordinates(call, GROUP, group),
            generation => {
                match self.check_member(call, group, (&asked.member_id, &asked.group_instance_id), generation) {
                    Err(ErrorCode::STALE_MEMBER_EPOCH) => Err(ErrorCode::ILLEGAL_GENERATION),
                    Err(ErrorCode::REBALANCE_IN_PROGRESS) => Ok(()),
                    checked => checked,
                }
            }
        };
        let allowed = self.may(call, access::TRANSACTION, &asked.transactional_id).and(allowed);
        let topics = each(&asked.topics, |topic| {
            let name = self.name_of(call, &topic.name, call.id_since(6, topic.topic_id));
            let partitions = each(&topic.partitions, |one| {
                let (partition_index, committed) = (
                    one.partition_index,
                    (one.committed_offset, one.committed_leader_epoch, one.committed_metadata.clone()),
                );
                let done = allowed.and(name.clone()).and_then(|name| {
                    self.check_offset(&name, partition_index, &one.committed_metadata)?;
                    let known = self.transaction(&asked.transactional_id, producer)?;
                    known.offsets.push((group.clone(), (name, partition_index), committed));
                    Ok(())
                });
                TxnOffsetCommitResponsePartition { partition_index, error_code: ErrorCode::of(&done) }
            });
            TxnOffsetCommitResponseTopic { name: topic.name.clone(), topic_id: topic.topic_id, partitions }
        });
        TxnOffsetCommitResponse { topics, ..default() }
    }

    pub(super) fn end_transaction(&mut self, call: &Call, asked: &EndTxnRequest) -> EndTxnResponse {
        let (name, outcome) = (&asked.transactional_id, Some(asked.committed));
        let done = self.coordinates(call, TRANSACTION, name).and_then(|()| {
            let known = self.transaction(name, (asked.producer_id, asked.producer_epoch))?;
            // A producer that got no response may retry.
            require(known.deadline.is_some() || known.was_committed == outcome, ErrorCode::INVALID_TXN_STATE)
        });
        EndTxnResponse { error_code: ErrorCode::of(&done.map(|()| self.end(name, outcome))), ..default() }
    }

    /// Ends the transaction if it is open, and writes a marker to each of its partitions. `None` aborts it for a new producer.
    fn end(&mut self, name: &str, commit: Option<bool>) {
        let Some(known) = self.transactions.get_mut(name) else { return };
        known.was_committed = commit;
        if known.deadline.take().is_none() {
            return;
        }
        let (id, epoch, commit, now) = (known.id, known.epoch, commit == Some(true), self.clock.unix_ms());
        let (partitions, offsets) = (std::mem::take(&mut known.partitions), std::mem::take(&mut known.offsets));
        for (topic, index) in partitions {
            self.log(&topic, index).into_iter().for_each(|log| log.mark_end(id, epoch, commit, now));
        }
        for (group, partition, committed) in offsets.into_iter().filter(|_| commit) {
            self.groups.entry(group).or_default().offsets.insert(partition, committed);
        }
    }

    /// Whether an open transaction has a pending offset for this group and partition.
    pub(super) fn is_unstable(&self, group: &str, partition: &Place) -> bool {
        self.transactions.values().flat_map(|known| &known.offsets).any(|(of, at, _)| of == group && at == partition)
    }

    /// Aborts transactions that have timed out and fences their producers.
    pub(super) fn abort_overdue(&mut self) {
        let now = self.clock.now();
        let is_over = |known: &Transaction| known.deadline.is_some_and(|deadline| deadline <= now);
        while let Some((name, _)) = self.transactions.iter().find(|(_, known)| is_over(known)) {
            self.fence(&name.clone());
        }
    }

    /// Aborts the open transaction in a new epoch.
    pub(super) fn fence(&mut self, name: &str) {
        self.transactions.get_mut(name).into_iter().for_each(|known| known.epoch = known.epoch.saturating_add(1));
        self.end(name, Some(false));
    }

    pub(super) fn describe_transactions(
        &self,
        call: &Call,
        asked: &DescribeTransactionsRequest,
    ) -> DescribeTransactionsResponse {
        let transaction_states = each(&asked.transactional_ids, |name| {
            let none =
                TransactionState { transactional_id: name.clone(), producer_id: -1, producer_epoch: -1, ..default() };
            let known = self.transactions.get(name).ok_or(ErrorCode::TRANSACTIONAL_ID_NOT_FOUND);
            let known = self.coordinates(call, TRANSACTION, name).and(known);
            let Ok(known) = known else { return TransactionState { error_code: ErrorCode::of(&known), ..none } };
            let state = match (known.deadline, known.was_committed) {
                (Some(_), _) => "Ongoing",
                (None, None) => "Empty",
                (None, Some(true)) => "CompleteCommit",
                (None, Some(false)) => "CompleteAbort",
            };
            let topic = |all: &[&Place]| TopicData { topic: all[0].0.clone(), partitions: each(all, |place| place.1) };
            let seen = known.partitions.iter().filter(|(topic, _)| self.may(call, access::TOPIC, topic).is_ok());
            TransactionState {
                transaction_state: state.into(),
                producer_id: known.id,
                producer_epoch: known.epoch,
                transaction_timeout_ms: known.timeout_ms,
                transaction_start_time_ms: known.began_ms,
                topics: Vec::from_iter(seen).chunk_by(|a, b| a.0 == b.0).map(topic).collect(),
                ..none
            }
        });
        DescribeTransactionsResponse { transaction_states, ..default() }
    }
}
