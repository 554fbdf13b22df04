//! The expected values are those of Apache Kafka 4.4.0. The broker cases and generated sequences check the rest.

mod groups;
mod logs;
mod transactions;

use codec::ErrorCode as E;
use records::{OwnedBatch, OwnedRecord};

use super::*;

/// The name of the topic, the group and the transactional id. Node 1 of three coordinates it, and leads partition 0.
const NAME: &str = "c";

impl Model {
    /// Adds the empty topic "t", and returns a Fetch request that waits for its records at node 1.
    pub(crate) fn idle_fetch(&mut self, max_wait_ms: i32) -> FetchRequest {
        self.add_topic("t", self.spread(0..1, 1));
        let topics = vec![fetch_request::FetchTopic { topic: "t".into(), partitions: vec![default()], ..default() }];
        FetchRequest { min_bytes: 1, max_wait_ms, topics, ..default() }
    }
}

struct Cluster {
    model: Model,
    /// The node that gets the next request.
    node: i32,
    /// The last call.
    call: Call,
}

impl Cluster {
    fn new(partitions: usize) -> Cluster {
        let addresses = [1, 2, 3].map(|node| (node, SocketAddr::from(([127, 0, 0, 1], 9090 + node as u16))));
        let mut model = Model::new(addresses.into(), vec![1, 2, 3]);
        model.session_slots = 10;
        model.add_topic(NAME, model.spread(0..partitions, 3));
        Cluster { model, node: 1, call: Call::new(MetadataRequest::API, MetadataRequest::KEY, ApiVersion(0), 1) }
    }

    fn ask<R: Api>(&mut self, version: i16, request: &R) -> R::Response {
        self.call = Call { number: self.call.number + 1, ..Call::new(R::API, R::KEY, ApiVersion(version), self.node) };
        request.answer(&mut self.model, &mut self.call)
    }

    fn undergo(&mut self, change: Change) {
        self.model.undergo(NAME, change);
    }

    /// Returns the offset.
    fn produce(&mut self, version: i16, index: i32, batch: &OwnedBatch) -> Done<i64> {
        let partition_data = vec![produce_request::PartitionProduceData { index, records: batch.encode().ok() }];
        let topic_data = vec![produce_request::TopicProduceData { name: NAME.into(), partition_data, ..default() }];
        let asked = ProduceRequest { transactional_id: Some(NAME.into()), acks: -1, topic_data, ..default() };
        let result = self.ask(version, &asked).responses.remove(0).partition_responses.remove(0);
        checked(result.error_code, result.base_offset)
    }

    fn init(&mut self, (producer_id, producer_epoch): (i64, i16)) -> Done<(i64, i16)> {
        let asked =
            InitProducerIdRequest { transactional_id: Some(NAME.into()), transaction_timeout_ms: 60_000, ..default() };
        let answer = self.ask(5, &InitProducerIdRequest { producer_id, producer_epoch, ..asked });
        checked(answer.error_code, (answer.producer_id, answer.producer_epoch))
    }

    /// Commits offset 5 in a transaction of the first producer, for a member and its epoch.
    fn commit_in_transaction(&mut self, version: i16, (id, epoch): (&str, i32), partition_index: i32) -> ErrorCode {
        use txn_offset_commit_request::*;
        let partitions = vec![TxnOffsetCommitRequestPartition { partition_index, committed_offset: 5, ..default() }];
        let topic = TxnOffsetCommitRequestTopic { name: NAME.into(), topic_id: self.model.topics[NAME].id, partitions };
        let asked = TxnOffsetCommitRequest {
            transactional_id: NAME.into(),
            group_id: NAME.into(),
            member_id: id.into(),
            generation_id_or_member_epoch: epoch,
            topics: vec![topic],
            ..default()
        };
        self.ask(version, &asked).topics[0].partitions[0].error_code
    }
}

fn checked<T>(code: ErrorCode, value: T) -> Done<T> {
    require(code == E::NONE, code).map(|()| value)
}

fn batch(key: &str, timestamp: i64) -> OwnedBatch {
    OwnedBatch::new(vec![OwnedRecord { key: Some(key.into()), value: Some("v".into()), timestamp, ..default() }])
}

#[test]
fn a_node_hands_over_all_its_work_and_no_other_node_does() {
    let mut cluster = Cluster::new(3);
    cluster.init((-1, -1)).unwrap();
    cluster.model.commit_all(NAME, NAME, 0);
    cluster.model.hand_over(Some(1));
    let coordinators = [cluster::GROUP, cluster::TRANSACTION].map(|kind| cluster.model.coordinator(kind, NAME));
    let leaders = Vec::from_iter(cluster.model.logs(NAME).iter().map(|log| log.leader()));
    assert_eq!((coordinators, leaders), ([2, 2], vec![2, 2, 3]));
}
