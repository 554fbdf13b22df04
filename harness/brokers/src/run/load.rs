//! The settings `deep` and `unanswered`: writes that are in flight on a connection when the request under test is sent.

use codec::ApiVersion;
use serde_json::json;

use super::conversation::CaseRun;
use super::own_request::PRODUCE;
use crate::message::Request;
use crate::stage::Setting;
use base::driver::Partition;
use base::timeouts::GRANTED;

/// So many writes have each `Acks`.
const DEPTH: usize = 16;

/// One write to the topic of its setting.
pub(super) struct Load {
    pub frame: Vec<u8>,
    pub is_answered: bool,
}

impl CaseRun<'_, '_> {
    /// The writes that go ahead of the first request of the case's own API. More of them would take a slow broker minutes.
    pub(super) fn load_ahead_of(&self, request: &Request) -> Vec<Load> {
        if request.api != self.case.head.api || self.is_loaded.replace(true) {
            return Vec::new();
        }
        let mut writes = Vec::new();
        for (setting, partition) in &self.further {
            let all_acks = match setting {
                Setting::Deep => [[1; DEPTH], [-1; DEPTH]].concat(),
                // The offset of the last shows whether the others were stored.
                Setting::Unanswered => [&[0; DEPTH][..], &[-1]].concat(),
                _ => continue,
            };
            writes.extend(all_acks.into_iter().map(|acks| (partition, acks)));
        }
        let load = |((partition, acks), number): ((&Partition, i16), i32)| {
            let correlation_id = request.correlation_id ^ (number << 20);
            let frame = self.small_write(partition, acks, correlation_id, &format!("write {number}"))?;
            Some(Load { frame, is_answered: acks != 0 })
        };
        writes.into_iter().zip(1..).filter_map(load).collect()
    }

    fn small_write(&self, to: &Partition, acks: i16, correlation_id: i32, value: &str) -> Option<Vec<u8>> {
        let version = ApiVersion(self.broker.highest(PRODUCE)?.0.min(to.highest(12)));
        let batch = self.encoded_batch(&json!({ "Records": [{ "Key": "load", "Value": value }] })).ok()?;
        let partition = json!({ "Index": to.index, "Records": { "hex": codec::hex(&batch) } });
        let topic =
            json!({ "Name": to.topic, "TopicId": codec::uuid_text(&to.topic_id), "PartitionData": [partition] });
        let body = json!({ "Acks": acks, "TimeoutMs": GRANTED.as_millis() as i64, "TopicData": [topic] });
        Some(Request::new(self.broker.protocol, PRODUCE, version, correlation_id, &body).ok()?.frame)
    }
}
