//! Which settings leave the meaning of a case as it is.

use codec::ApiVersion;
use serde_json::Value as Json;

use crate::case::source::{Source, StepSource};
use crate::stage::{RENUMBERED, Setting};

const READERS: [&str; 5] = ["Fetch", "ListOffsets", "OffsetForLeaderEpoch", "DescribeProducers", "ShareFetch"];
const OFFSET_APIS: [&str; 3] = ["OffsetCommit", "TxnOffsetCommit", "OffsetFetch"];
const CHANGERS: [&str; 6] = ["Produce", "DeleteRecords", "OffsetCommit", "TxnOffsetCommit", "OffsetDelete", "EndTxn"];
const HAS_TIMERS: [&str; 4] = ["JoinGroup", "ConsumerGroupHeartbeat", "ShareGroupHeartbeat", "StreamsGroupHeartbeat"];
/// After these a case has a second log, whose offsets start at 0.
const CREATORS: [&str; 3] = ["CreateTopics", "CreatePartitions", "DeleteTopics"];
/// The topic of the first refuses old records. In the second, Apache Kafka finds the greatest timestamp in a deleted one.
const NOT_FAR: [&str; 2] = ["timestamp-too-far-back", "time-in-an-empty-topic"];

/// A case from which others are derived.
pub(super) struct Base<'c> {
    pub version: ApiVersion,
    pub case: &'c Source,
    text: String,
}

impl<'c> Base<'c> {
    pub fn new(version: ApiVersion, case: &'c Source) -> Base<'c> {
        Base { version, case, text: case.text() }
    }

    fn steps_of(&self, api: &'c str) -> impl Iterator<Item = &'c StepSource> {
        self.case.steps.iter().filter(move |step| self.case.api_of(step) == api)
    }

    fn sends(&self, apis: &[&str]) -> bool {
        self.case.steps.iter().any(|step| apis.contains(&self.case.api_of(step)))
    }

    fn mentions(&self, words: &[&str]) -> bool {
        words.iter().any(|word| self.text.contains(word))
    }

    /// Whether a step of an API names a version below this one.
    fn is_below(&self, api: &'c str, version: i16) -> bool {
        let named = |step| if self.case.sets_version_of(step) { Some(self.version) } else { step.exact_version() };
        self.steps_of(api).any(|step| named(step).is_some_and(|named| named.0 < version))
    }

    fn writes(&self) -> bool {
        self.sends(&["Produce"]) || !self.case.given().records.is_empty()
    }

    /// Whether it is about the records or the offsets of its topic.
    pub fn has_data(&self) -> bool {
        self.case.given().topic.is_some() && (self.writes() || self.sends(&READERS) || self.sends(&OFFSET_APIS))
    }

    /// A compacted topic refuses DeleteRecords, and retention would race with it.
    fn cleans_itself(&self) -> bool {
        let mut configs = self.case.given().topic.iter().flatten();
        configs.any(|(name, _)| ["cleanup.policy", "retention.ms", "retention.bytes"].contains(&name.as_str()))
    }

    /// Whether it is a short conversation of a correct client about its own topic, group or transaction.
    fn is_ordinary(&self) -> bool {
        let given = self.case.given();
        (given.topic.is_some() || given.group || given.member || given.transaction) && self.case.is_ordinary()
    }

    /// Whether the size of a batch or of a response decides an answer.
    fn counts_bytes(&self) -> bool {
        let is_limited = |fetch: &Json| {
            let partitions =
                fetch["Topics"].as_array().into_iter().flatten().flat_map(|topic| topic["Partitions"].as_array());
            let limits =
                partitions.flatten().map(|partition| &partition["PartitionMaxBytes"]).chain([&fetch["MaxBytes"]]);
            fetch["MinBytes"].as_i64() > Some(1) || limits.filter_map(Json::as_i64).any(|limit| limit < 1 << 20)
        };
        self.mentions(&[".bytes", "Length", "Size\"", "\"repeat\""])
            || self.steps_of("Fetch").chain(self.steps_of("ShareFetch")).any(|step| is_limited(&step.send))
    }

    /// Whether each fetch can be repeated and changed: none is in a session of the case, or waits beside another request.
    fn has_plain_fetches(&self) -> bool {
        let is_plain = |step: &StepSource| step.is_sent_alone() && step.deadline_ms.is_none();
        !self.mentions(&["\"SessionEpoch"]) && self.steps_of("Fetch").all(is_plain)
    }

    /// Whether each write succeeds, and none belongs to a producer of the case.
    pub fn has_plain_writes(&self) -> bool {
        self.has_successful_writes() && !self.mentions(&["Producer", "Sequence"])
    }

    /// Whether its first write can grow. A later batch of the same producer would then have the wrong sequence number.
    fn has_growable_write(&self) -> bool {
        self.has_plain_writes() || self.has_successful_writes() && self.steps_of("Produce").count() == 1
    }

    fn has_successful_writes(&self) -> bool {
        let is_plain = |step: &StepSource| {
            step.expects_no_error(|code| *code == 0) && step.send["Acks"] == -1 && step.within_ms.is_none()
        };
        self.steps_of("Produce").all(is_plain)
    }

    fn fits(&self, setting: Setting) -> bool {
        let has_topic = self.case.given().topic.is_some();
        let has_batches =
            self.has_data() && self.writes() && !self.is_below("Produce", 3) && !self.is_below("Fetch", 4);
        match setting {
            Setting::Pipelined | Setting::Repeated => true,
            Setting::Reused => !self.sends(&["CreateTopics"]),
            // The topic of that case would refuse the records of the neighbours.
            Setting::ManyPartitions | Setting::ManyTopics => {
                self.fits(Setting::Busy) && self.case.head.id != NOT_FAR[0]
            }
            Setting::Busy => {
                self.has_data()
                    && (has_batches || !self.writes())
                    && self.case.steps.iter().all(|step| RENUMBERED.contains(&self.case.api_of(step)))
                    && self.has_plain_fetches()
                    && !self.counts_bytes()
            }
            Setting::Far => {
                self.has_data()
                    && !self.cleans_itself()
                    && !self.sends(&CREATORS)
                    && NOT_FAR.iter().all(|slug| self.case.head.id != *slug)
                    && !self.mentions(&[".bytes", "timestamp.before", "timestamp.difference"])
                    // Apache Kafka finds nothing if the first segment with such a time has only deleted records.
                    && !self.mentions(&["\"Timestamp\":0}", "\"Timestamp\":0,"])
            }
            Setting::Large => has_batches && !self.counts_bytes(),
            Setting::Huge => self.case.api == "Produce" && self.fits(Setting::Large) && self.has_plain_writes(),
            // A session decides which partition gets the bytes of a small response.
            Setting::Session => {
                has_topic
                    && self.sends(&["Fetch"])
                    && !self.is_below("Fetch", 7)
                    && self.has_plain_fetches()
                    && !self.counts_bytes()
            }
            // Before KIP-360, a broker forgets a producer with its records.
            Setting::Idempotent => {
                has_batches
                    && self.has_plain_writes()
                    && !self.cleans_itself()
                    && !self.sends(&["DeleteRecords", "DeleteTopics"])
            }
            Setting::Compressed => {
                has_batches && !self.counts_bytes() && !self.mentions(&["Codec", "compression.type"])
            }
            Setting::ReadCommitted => {
                has_topic && self.sends(&["Fetch", "ListOffsets"]) && !self.mentions(&["IsolationLevel", "Transaction"])
            }
            // A probe of a deleted topic may create it again.
            Setting::Probed => self.has_data() && self.sends(&CHANGERS) && !self.sends(&["DeleteTopics"]),
            // Only the first write grows. One of the setup would be the same in many cases.
            Setting::ManyRecords | Setting::Full if !self.case.given().records.is_empty() => false,
            Setting::ManyRecords => self.fits(Setting::ManyTopics) && has_batches && self.has_growable_write(),
            Setting::Full => {
                ["Produce", "EndTxn"].contains(&&*self.case.api)
                    && self.fits(Setting::Large)
                    && self.has_growable_write()
            }
            // On a slow broker, the writes of these settings would hold up a member or a step with a deadline.
            Setting::Deep | Setting::Unanswered => {
                self.has_data()
                    && self.has_plain_fetches()
                    && !self.case.given().member
                    && !self.sends(&["DeleteTopics"])
                    && !self.sends(&HAS_TIMERS)
                    && self.case.steps.iter().all(|step| step.deadline_ms.is_none())
            }
        }
    }

    /// The settings of a row that fit.
    pub fn fitting(&self, row: &[Setting]) -> Vec<Setting> {
        let is_ordinary = self.is_ordinary();
        let mut settings = Vec::from_iter(row.iter().copied().filter(|setting| is_ordinary && self.fits(*setting)));
        settings.sort();
        settings
    }
}
