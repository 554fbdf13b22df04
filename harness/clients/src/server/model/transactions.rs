//! The transaction coordinator. The version of a request decides between transaction versions 1 and 2 (KIP-890).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use codec::ErrorCode;
use messages::owned::{add_partitions_to_txn_response::*, describe_transactions_response::*, *};

use super::cluster::TRANSACTION;
use super::{Call, Done, Model, Place, access, default, each, grouped, millis, require};

/// The last epoch that a producer gets. The one after it is kept for the markers that fence it.
const LAST_EPOCH: i16 = i16::MAX - 1;
const NO_PRODUCER: Producer = (-1, -1);

/// A producer's id and epoch.
pub(super) type Producer = (i64, i16);

/// What a transaction writes to.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Part {
    Partition(Place),
    /// The offsets of this group.
    Offsets(String),
}

/// The state of a transactional id.
#[derive(Debug, Default)]
pub(super) struct Transaction {
    id: i64,
    pub(super) epoch: i16,
    /// The producer before the last bump of the epoch, if it may still ask for the new one (KIP-360).
    previous: Option<Producer>,
    timeout_ms: i32,
    /// When the open transaction times out, if one is open.
    pub(super) deadline: Option<Instant>,
    /// When the last transaction began, in milliseconds since 1970.
    began_ms: Option<i64>,
    /// Whether the producer's last transaction was committed.
    was_committed: Option<bool>,
    parts: BTreeSet<Part>,
}

impl Transaction {
    fn producer(&self) -> Producer {
        (self.id, self.epoch)
    }

    fn check(&self, (id, epoch): Producer) -> Done {
        require(id == self.id, ErrorCode::INVALID_PRODUCER_ID_MAPPING)?;
        require(epoch == self.epoch, ErrorCode::PRODUCER_FENCED)
    }

    /// Starts the next epoch. After the last one, the producer gets the next of the cluster's producer ids.
    fn bump(&mut self, producers: &mut i64) {
        self.previous = Some(self.producer());
        (self.id, self.epoch) = if self.epoch < LAST_EPOCH { (self.id, self.epoch + 1) } else { issue(producers) };
    }
}

fn issue(producers: &mut i64) -> Producer {
    *producers += 1;
    (*producers - 1, 0)
}

impl Call {
    /// Whether a write joins its transaction by itself, as in transaction version 2.
    pub(super) fn joins_transaction(&self) -> bool {
        self.version.0 >= if self.key == ProduceRequest::KEY { 12 } else { 5 }
    }

    /// Returns the error code of a result, for an API that has PRODUCER_FENCED from this version on.
    fn fenced_since<T>(&self, version: i16, done: &Done<T>) -> ErrorCode {
        match ErrorCode::of(done) {
            ErrorCode::PRODUCER_FENCED if self.version.0 < version => ErrorCode::INVALID_PRODUCER_EPOCH,
            code => code,
        }
    }
}

impl Model {
    pub(super) fn init_producer_id(&mut self, call: &Call, asked: &InitProducerIdRequest) -> InitProducerIdResponse {
        let producer = self.new_producer(call, asked);
        let (producer_id, producer_epoch) = producer.unwrap_or(NO_PRODUCER);
        InitProducerIdResponse { error_code: call.fenced_since(4, &producer), producer_id, producer_epoch, ..default() }
    }

    /// Assigns a new producer id. A known transactional id keeps its producer id and gets a new epoch instead.
    fn new_producer(&mut self, call: &Call, asked: &InitProducerIdRequest) -> Done<Producer> {
        require((asked.producer_id == -1) == (asked.producer_epoch == -1), ErrorCode::INVALID_REQUEST)?;
        let Some(name) = &asked.transactional_id else { return Ok(issue(&mut self.producers)) };
        let timeout_ms = asked.transaction_timeout_ms;
        self.serves_transaction(call, name)?;
        let timeouts = 1..=self.limit("transaction.max.timeout.ms");
        require(timeouts.contains(&timeout_ms.into()), ErrorCode::INVALID_TRANSACTION_TIMEOUT)?;
        if !self.transactions.contains_key(name) {
            let (id, epoch) = issue(&mut self.producers);
            self.transactions.insert(name.clone(), Transaction { id, epoch, timeout_ms, ..default() });
            return Ok((id, epoch));
        }
        let claimed = Some((asked.producer_id, asked.producer_epoch)).filter(|producer| *producer != NO_PRODUCER);
        let known = self.restart_producer(name, claimed)?;
        known.timeout_ms = timeout_ms;
        Ok(known.producer())
    }

    /// Starts the next epoch for a new producer, or for one that says who it is.
    fn restart_producer(&mut self, name: &str, claimed: Option<Producer>) -> Done<&mut Transaction> {
        let known = self.transaction(name)?;
        let is_retry = claimed.is_some() && claimed == known.previous;
        require(is_retry || claimed.is_none_or(|(id, _)| id == known.id), ErrorCode::PRODUCER_FENCED)?;
        if known.deadline.is_some() {
            self.abort(name)?;
            return Err(ErrorCode::CONCURRENT_TRANSACTIONS);
        }
        let known = self.transactions.get_mut(name).ok_or(ErrorCode::INVALID_PRODUCER_ID_MAPPING)?;
        if !is_retry {
            claimed.map_or(Ok(()), |producer| known.check(producer))?;
            known.bump(&mut self.producers);
        }
        (known.previous, known.was_committed, known.began_ms) = (claimed, None, None);
        Ok(known)
    }

    fn serves_transaction(&self, call: &Call, name: &str) -> Done {
        self.may(call, access::TRANSACTION, name)?;
        require(!name.is_empty(), ErrorCode::INVALID_REQUEST)?;
        self.coordinates(call, TRANSACTION, name)
    }

    fn transaction(&mut self, name: &str) -> Done<&mut Transaction> {
        require(!name.is_empty(), ErrorCode::INVALID_REQUEST)?;
        self.transactions.get_mut(name).ok_or(ErrorCode::INVALID_PRODUCER_ID_MAPPING)
    }

    /// Adds to a transaction, which begins unless it is open.
    fn add(&mut self, name: &str, producer: Producer, parts: impl IntoIterator<Item = Part>) -> Done {
        let (now, now_ms, known) = (self.clock.now(), self.clock.unix_ms(), self.transaction(name)?);
        known.check(producer)?;
        if known.deadline.is_none() {
            (known.deadline, known.began_ms) = (Some(now + millis(known.timeout_ms)), Some(now_ms));
        }
        known.parts.extend(parts);
        Ok(())
    }

    /// Decides about a transaction's first Produce for a partition, or its first TxnOffsetCommit for a group.
    pub(super) fn admit(&mut self, call: &Call, name: &str, producer: Producer, part: Part) -> Done {
        let known = self.transaction(name)?;
        match known.check(producer) {
            Err(ErrorCode::PRODUCER_FENCED) => return Err(ErrorCode::INVALID_PRODUCER_EPOCH),
            checked => checked?,
        }
        match (call.key, call.version.0) {
            _ if known.parts.contains(&part) => Ok(()),
            _ if call.joins_transaction() => self.add(name, producer, [part]),
            (ProduceRequest::KEY, 11) | (TxnOffsetCommitRequest::KEY, 4) => Err(ErrorCode::TRANSACTION_ABORTABLE),
            _ => Err(ErrorCode::INVALID_TXN_STATE),
        }
    }

    pub(super) fn add_partitions(
        &mut self,
        call: &Call,
        asked: &AddPartitionsToTxnRequest,
    ) -> AddPartitionsToTxnResponse {
        let name = &asked.v3_and_below_transactional_id;
        let producer = (asked.v3_and_below_producer_id, asked.v3_and_below_producer_epoch);
        let mut places = BTreeMap::new();
        for topic in &asked.v3_and_below_topics {
            let allowed = self.may(call, access::TRANSACTION, name).and(self.may(call, access::TOPIC, &topic.name));
            for &index in &topic.partitions {
                places.insert((topic.name.clone(), index), allowed.and(self.log(&topic.name, index).map(drop)));
            }
        }
        let added = require(places.values().all(Result::is_ok), ErrorCode::OPERATION_NOT_ATTEMPTED)
            .and(self.serves_transaction(call, name))
            .and_then(|()| self.add(name, producer, places.keys().cloned().map(Part::Partition)));
        // Only a response of the coordinator repeats what the request repeats.
        let listed = match added {
            Err(ErrorCode::OPERATION_NOT_ATTEMPTED) => grouped(places.keys().cloned()),
            _ => each(&asked.v3_and_below_topics, |topic| (topic.name.clone(), topic.partitions.clone())),
        };
        let results_by_topic_v3_and_below = each(&listed, |(name, indexes)| {
            let results_by_partition = each(indexes, |&partition_index| {
                let partition_error_code = call.fenced_since(2, &places[&(name.clone(), partition_index)].and(added));
                AddPartitionsToTxnPartitionResult { partition_index, partition_error_code }
            });
            AddPartitionsToTxnTopicResult { name: name.clone(), results_by_partition }
        });
        AddPartitionsToTxnResponse { results_by_topic_v3_and_below, ..default() }
    }

    pub(super) fn add_offsets(&mut self, call: &Call, asked: &AddOffsetsToTxnRequest) -> AddOffsetsToTxnResponse {
        let (name, producer) = (&asked.transactional_id, (asked.producer_id, asked.producer_epoch));
        let allowed = self.may(call, access::TRANSACTION, name).and(self.may(call, access::GROUP, &asked.group_id));
        let served = allowed.and(self.serves_transaction(call, name));
        let added = served.and_then(|()| self.add(name, producer, [Part::Offsets(asked.group_id.clone())]));
        AddOffsetsToTxnResponse { error_code: call.fenced_since(2, &added), ..default() }
    }

    pub(super) fn end_transaction(&mut self, call: &Call, asked: &EndTxnRequest) -> EndTxnResponse {
        let next = self.end_as_asked(call, asked);
        let (producer_id, producer_epoch) = next.unwrap_or(NO_PRODUCER);
        EndTxnResponse { error_code: call.fenced_since(2, &next), producer_id, producer_epoch, ..default() }
    }

    /// Returns the producer of the next transaction.
    fn end_as_asked(&mut self, call: &Call, asked: &EndTxnRequest) -> Done<Producer> {
        let (name, producer) = (&asked.transactional_id, (asked.producer_id, asked.producer_epoch));
        self.serves_transaction(call, name)?;
        let (bumps, now_ms, known) = (call.version.0 >= 5, self.clock.unix_ms(), self.transaction(name)?);
        let is_sender_of_last = match bumps {
            true => producer == (known.id, known.epoch - 1) || Some(producer) == known.previous,
            false => producer == known.producer(),
        };
        // A producer that got no response may retry.
        if let (None, Some(outcome), true) = (known.deadline, known.was_committed, is_sender_of_last) {
            return require(outcome == asked.committed, ErrorCode::INVALID_TXN_STATE).map(|()| known.producer());
        }
        known.check(producer)?;
        if known.deadline.is_none() {
            // In version 2, a producer cannot know whether a failed write has begun a transaction. So it may abort none.
            require(bumps && !asked.committed, ErrorCode::INVALID_TXN_STATE)?;
            known.began_ms = Some(now_ms);
        }
        self.end(name, asked.committed, bumps)?;
        Ok(self.transaction(name)?.producer())
    }

    /// Ends a transaction in each of its parts. Markers with a bumped epoch fence the writes that are still on their way.
    fn end(&mut self, name: &str, commits: bool, bumps: bool) -> Done {
        let known = self.transactions.get_mut(name).ok_or(ErrorCode::INVALID_PRODUCER_ID_MAPPING)?;
        let (id, epoch, now) = (known.id, known.epoch + i16::from(bumps), self.clock.unix_ms());
        (known.deadline, known.was_committed) = (None, Some(commits));
        if bumps {
            known.bump(&mut self.producers);
        }
        for part in std::mem::take(&mut known.parts) {
            match part {
                Part::Partition((topic, index)) => {
                    self.log_to_write(&topic, index).into_iter().for_each(|log| log.mark_end(id, epoch, commits, now));
                }
                Part::Offsets(group) => {
                    self.groups.get_mut(&group).into_iter().for_each(|one| one.offsets.mark_end((id, epoch), commits));
                }
            }
        }
        Ok(())
    }

    /// The coordinator aborts a transaction in a new epoch. Only in version 2 can its producer get that epoch.
    fn abort(&mut self, name: &str) -> Done {
        self.end(name, false, true)?;
        if self.transaction_version < 2 {
            self.transaction(name)?.previous = None;
        }
        Ok(())
    }

    pub(super) fn abort_overdue(&mut self) {
        let now = self.clock.now();
        let overdue = self.transactions.iter().filter(|(_, known)| known.deadline.is_some_and(|time| time <= now));
        for name in Vec::from_iter(overdue.map(|(name, _)| name.clone())) {
            _ = self.abort(&name);
        }
    }

    /// Another producer takes over a transactional id.
    pub(super) fn fence(&mut self, name: &str) {
        // The first attempt may only abort the open transaction.
        if self.restart_producer(name, None).is_err() {
            _ = self.restart_producer(name, None);
        }
    }

    pub(super) fn describe_transactions(
        &self,
        call: &Call,
        asked: &DescribeTransactionsRequest,
    ) -> DescribeTransactionsResponse {
        let transaction_states = each(&asked.transactional_ids, |name| {
            let none = TransactionState { transactional_id: name.clone(), ..default() };
            let known = self.transactions.get(name).ok_or(ErrorCode::TRANSACTIONAL_ID_NOT_FOUND);
            let known = self.serves_transaction(call, name).and(known);
            let Ok(known) = known else { return TransactionState { error_code: ErrorCode::of(&known), ..none } };
            let state = match (known.deadline, known.was_committed) {
                (Some(_), _) => "Ongoing",
                (None, None) => "Empty",
                (None, Some(true)) => "CompleteCommit",
                (None, Some(false)) => "CompleteAbort",
            };
            let mut topics = BTreeMap::<&str, BTreeSet<i32>>::new();
            for part in &known.parts {
                match part {
                    Part::Partition((topic, index)) => topics.entry(topic).or_default().insert(*index),
                    Part::Offsets(_) => topics.entry("__consumer_offsets").or_default().insert(0),
                };
            }
            topics.retain(|topic, _| self.may(call, access::TOPIC, topic).is_ok());
            let topic = |(topic, all)| TopicData { topic: String::from(topic), partitions: Vec::from_iter(all) };
            TransactionState {
                transaction_state: state.into(),
                producer_id: known.id,
                producer_epoch: known.epoch,
                transaction_timeout_ms: known.timeout_ms,
                transaction_start_time_ms: known.began_ms.unwrap_or(-1),
                topics: topics.into_iter().map(topic).collect(),
                ..none
            }
        });
        DescribeTransactionsResponse { transaction_states, ..default() }
    }
}
