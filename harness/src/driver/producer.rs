//! Writes records: plainly, with sequence numbers, or in transactions.

use std::collections::{BTreeMap, BTreeSet};

use codec::{EncodeErrorKind, ErrorCode};
use messages::owned::*;
use records::OwnedBatch;

use super::admin::{TIMEOUT_MS, only};
use super::call::{Caller, Error, NotSent, Partition, Route};

/// Writes encoded batches to all replicas, and returns the offset of the first record.
pub fn append(
    caller: &mut dyn Caller,
    to: &Partition,
    batches: Vec<u8>,
    transaction: Option<String>,
) -> Result<i64, Error> {
    use produce_request::{PartitionProduceData, TopicProduceData};
    let partition_data = vec![PartitionProduceData { index: to.index, records: Some(batches) }];
    let topic_data = vec![TopicProduceData { name: to.topic.clone(), topic_id: to.topic_id, partition_data }];
    let request = ProduceRequest { transactional_id: transaction, acks: -1, timeout_ms: TIMEOUT_MS, topic_data };
    let topics = caller.call_up_to(to.highest(12), to.leader(), &request)?.responses;
    let result = topics.into_iter().flat_map(|topic| topic.partition_responses).next();
    Ok(result.ok_or(Error::Lacking(ProduceRequest::API, "has no result for the partition"))?.base_offset)
}

/// A producer. The default has no id, so a broker cannot recognize a batch that it sends twice.
#[derive(Debug, Default)]
pub struct Producer {
    /// The producer's id and epoch.
    identity: Option<(i64, i16)>,
    transactional_id: Option<String>,
    sequences: BTreeMap<Partition, i32>,
    /// The partitions of the open transaction.
    added: BTreeSet<Partition>,
}

impl Producer {
    /// Starts an idempotent producer. With a transactional id, each batch belongs to a transaction.
    pub fn start(caller: &mut dyn Caller, transactional_id: Option<String>) -> Result<Producer, Error> {
        let to = transactional_id.clone().map_or(Route::Any, Route::Transaction);
        let request = InitProducerIdRequest { transactional_id, transaction_timeout_ms: 60_000, ..Default::default() };
        // Version 6 adds only two-phase commits (KIP-939).
        let started = caller.call_up_to(5, to, &request)?;
        let identity = (started.producer_id >= 0).then_some((started.producer_id, started.producer_epoch));
        Ok(Producer { identity, transactional_id: request.transactional_id, ..Producer::default() })
    }

    pub fn is_idempotent(&self) -> bool {
        self.identity.is_some()
    }

    /// Writes a batch, and returns its offset, or -1 if the broker had it already. The sequence number advances only on
    /// success. So after an error in doubt, the next batch for this partition must be the same one.
    pub fn send(&mut self, caller: &mut dyn Caller, to: &Partition, mut batch: OwnedBatch) -> Result<i64, Error> {
        self.add(caller, to)?;
        let sequence = self.sequences.get(to).copied().unwrap_or(0);
        if let Some(identity) = self.identity {
            ((batch.producer_id, batch.producer_epoch), batch.base_sequence) = (identity, sequence);
        }
        batch.is_transactional = self.transactional_id.is_some();
        let bytes = batch.encode().map_err(|what| NotSent::from(EncodeErrorKind::Text(what)))?;
        let offset = match append(caller, to, bytes, self.transactional_id.clone()) {
            Err(Error::Refused(_, ErrorCode::DUPLICATE_SEQUENCE_NUMBER)) if self.is_idempotent() => -1,
            written => written?,
        };
        // Sequence numbers wrap to 0.
        self.sequences.insert(to.clone(), sequence.wrapping_add(batch.last_offset_delta + 1) & i32::MAX);
        Ok(offset)
    }

    /// Adds a partition to the open transaction, if that is due.
    fn add(&mut self, caller: &mut dyn Caller, to: &Partition) -> Result<(), Error> {
        use add_partitions_to_txn_request::{AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction};
        let Some(id) = self.transactional_id.clone().filter(|_| !self.added.contains(to)) else { return Ok(()) };
        let (producer_id, producer_epoch) = self.identity.unwrap_or((-1, -1));
        let topics = vec![AddPartitionsToTxnTopic { name: to.topic.clone(), partitions: vec![to.index] }];
        let request = AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: id.clone(),
            v3_and_below_producer_id: producer_id,
            v3_and_below_producer_epoch: producer_epoch,
            v3_and_below_topics: topics.clone(),
            transactions: vec![AddPartitionsToTxnTransaction {
                transactional_id: id.clone(),
                producer_id,
                producer_epoch,
                verify_only: false,
                topics,
            }],
        };
        // Later versions are for brokers, and need rights on the cluster (KIP-890).
        let added = caller.call_up_to(3, Route::Transaction(id), &request)?;
        let topics = added.results_by_transaction.into_iter().flat_map(|result| result.topic_results);
        let results = topics.chain(added.results_by_topic_v3_and_below).flat_map(|topic| topic.results_by_partition);
        only::<AddPartitionsToTxnRequest, _>(results)?;
        self.added.insert(to.clone());
        Ok(())
    }

    /// Commits or aborts the open transaction, if this producer has transactions.
    pub fn end(&mut self, caller: &mut dyn Caller, committed: bool) -> Result<(), Error> {
        let Some(transactional_id) = self.transactional_id.clone() else { return Ok(()) };
        let ((producer_id, producer_epoch), to) =
            (self.identity.unwrap_or((-1, -1)), Route::Transaction(transactional_id.clone()));
        let ended = caller.call(to, &EndTxnRequest { transactional_id, producer_id, producer_epoch, committed })?;
        self.added.clear();
        // From version 5 on, each transaction gets a new epoch, whose sequence numbers start at 0 (KIP-890).
        let next = (ended.producer_id, ended.producer_epoch);
        if ended.producer_id >= 0 && self.identity.replace(next) != Some(next) {
            self.sequences.clear();
        }
        Ok(())
    }
}
