//! Requests of a transactional producer.

use codec::ErrorCode;
use serde_json::{Value as Json, json};

use super::groups::offset_of;
use super::logs::{batch, produce};
use crate::generate::tables::step::{Step, send};

pub fn init() -> Step {
    send("InitProducerId", json!({ "TransactionalId": "$transaction", "TransactionTimeoutMs": 60_000 }))
}

/// Starts the producer that [`Producer::own`] names.
pub fn start() -> Step {
    init().keeps("$producer", "ProducerId").keeps("$epoch", "ProducerEpoch")
}

pub fn describe_transaction() -> Step {
    send("DescribeTransactions", json!({ "TransactionalIds": ["$transaction"] }))
}

pub fn is_in_state(state: &str) -> Step {
    describe_transaction().shows("TransactionStates[0].TransactionState", state).soon()
}

/// No transaction is open, and no partition has joined one.
pub fn has_no_partition() -> Step {
    describe_transaction()
        .gets_one_of(&[ErrorCode::NONE, ErrorCode::TRANSACTIONAL_ID_NOT_FOUND])
        .lacks("TransactionStates[TransactionState=Ongoing]")
        .lacks("TransactionStates[].Topics[].Partitions[]")
        .soon()
}

#[derive(Clone)]
pub struct Producer {
    pub id: Json,
    pub epoch: Json,
}

impl Producer {
    pub fn own() -> Producer {
        Producer::in_epoch("$epoch")
    }

    pub fn in_epoch(epoch: impl Into<Json>) -> Producer {
        Producer { id: "$producer".into(), epoch: epoch.into() }
    }

    fn send(&self, api: &'static str) -> Step {
        send(api, json!({ "TransactionalId": "$transaction", "ProducerId": self.id, "ProducerEpoch": self.epoch }))
    }

    /// Asks for the next epoch (KIP-360).
    pub fn renew(&self) -> Step {
        self.send("InitProducerId").with("TransactionTimeoutMs", 60_000)
    }

    pub fn add_partition(&self) -> Step {
        let body = json!({
            "V3AndBelowTransactionalId": "$transaction", "V3AndBelowProducerId": self.id,
            "V3AndBelowProducerEpoch": self.epoch, "V3AndBelowTopics": [{ "Name": "$topic", "Partitions": [0] }],
        });
        send("AddPartitionsToTxn", body)
    }

    pub fn add_group(&self) -> Step {
        self.send("AddOffsetsToTxn").with("GroupId", "$group")
    }

    /// A batch of this producer, outside a transaction.
    pub fn batch(&self, sequence: i64, values: &[&str]) -> Json {
        let mut batch = batch(values);
        batch["ProducerId"] = self.id.clone();
        batch["ProducerEpoch"] = self.epoch.clone();
        batch["BaseSequence"] = sequence.into();
        batch
    }

    /// Writes one record in the transaction.
    pub fn write(&self, sequence: i64, value: &str) -> Step {
        let mut batch = self.batch(sequence, &[value]);
        batch["IsTransactional"] = true.into();
        produce(0, batch).with("TransactionalId", "$transaction")
    }

    pub fn commit_offset(&self, offset: i64) -> Step {
        let topics = json!([{ "Name": "$topic", "Partitions": [offset_of(0, offset)] }]);
        self.send("TxnOffsetCommit").with("GroupId", "$group").with("Topics", topics)
    }

    pub fn commit(&self) -> Step {
        self.send("EndTxn").with("Committed", true)
    }

    pub fn abort(&self) -> Step {
        self.send("EndTxn").with("Committed", false)
    }
}
