//! Logs with every kind of batch. Each kind comes first, last and alone in a response, at each version of Fetch.

use messages::owned::{FetchRequest, Request as _};
use serde_json::{Value as Json, json};

use super::plan::Step::{Append, Assign, Drain, Open};
use super::plan::{Plan, Who};
use super::works::Work;
use super::{About, SessionCase};
use base::peer::session::Feature;

/// A log under construction.
#[derive(Default)]
struct Log {
    batches: Vec<Json>,
    end: i64,
}

impl Log {
    /// Adds a batch that spans so many offsets, with a record at each of these deltas.
    fn batch(&mut self, span: i64, deltas: &[i64], fields: Json) -> &mut Json {
        let record = |delta: &i64| {
            let offset = self.end + delta;
            json!({ "Offset": offset, "Key": format!("k{offset}"), "Value": format!("v{offset}") })
        };
        let mut batch = json!({
            "BaseOffset": self.end, "LastOffsetDelta": span - 1, "PartitionLeaderEpoch": 0,
            "Records": deltas.iter().map(record).collect::<Json>(),
        });
        fields.as_object().into_iter().flatten().for_each(|(name, value)| batch[name] = value.clone());
        self.end += span;
        self.batches.push_mut(batch)
    }

    fn plain(&mut self, fields: Json) {
        self.batch(2, &[0, 1], fields);
    }

    /// The fields of a batch in a transaction of a producer that is new in the log.
    fn producer(&self) -> Json {
        json!({ "IsTransactional": true, "ProducerId": 1_000 + self.end, "ProducerEpoch": 0, "BaseSequence": 0 })
    }

    /// Adds a marker. Compaction may have removed its record.
    fn marker(&mut self, mut producer: Json, commits: Option<bool>) {
        let record = |commits| {
            let key = format!("0000000{}", u8::from(commits));
            json!({ "Offset": self.end, "Key": { "hex": key }, "Value": { "hex": "000000000000" } })
        };
        producer["Records"] = commits.map(record).into_iter().collect();
        (producer["IsControl"], producer["BaseSequence"]) = (true.into(), (-1).into());
        self.batch(1, &[], producer);
    }

    fn transaction(&mut self, commits: bool) {
        let producer = self.producer();
        self.plain(producer.clone());
        self.marker(producer, Some(commits));
    }

    fn legacy(&mut self, magic: i8) {
        let record = json!({ "Offset": self.end, "Key": "k", "Value": format!("v{}", self.end) });
        self.batches.push(json!({ "Magic": magic, "BaseOffset": self.end, "Records": [record] }));
        self.end += 1;
    }
}

/// Whether a batch is of a kind at which many consumers stall: in an old format, or without records.
pub(super) fn is_rare(batch: &Json) -> bool {
    batch.get("Magic").is_some() || batch["Records"] == json!([])
}

/// The end of an id, the words for a kind of batch, whether the consumer reads committed records, and how to add one.
type Kind = (&'static str, &'static str, bool, fn(&mut Log));

const KINDS: [Kind; 18] = [
    ("gzip", "gzip batches", false, |log| log.plain(json!({ "Codec": "gzip" }))),
    ("snappy", "snappy batches", false, |log| log.plain(json!({ "Codec": "snappy" }))),
    ("lz4", "lz4 batches", false, |log| log.plain(json!({ "Codec": "lz4" }))),
    ("zstd", "zstd batches", false, |log| log.plain(json!({ "Codec": "zstd" }))),
    ("tombstones", "records without a value", false, |log| {
        log.batch(1, &[0], json!({}))["Records"][0]["Value"] = Json::Null
    }),
    ("gaps", "gaps in and between batches", false, |log| {
        log.end += 2;
        log.batch(5, &[1, 4], json!({}));
    }),
    ("last-removed", "batches whose last records were compacted away", false, |log| _ = log.batch(4, &[0], json!({}))),
    ("empty", "batches without records", false, |log| {
        log.batch(3, &[], json!({ "ProducerId": 7, "ProducerEpoch": 0, "BaseSequence": log.end }));
    }),
    ("append-time", "batches with the broker's time", false, |log| {
        log.plain(json!({ "TimestampType": "LogAppendTime" }))
    }),
    ("magic-0", "messages in format 0", false, |log| log.legacy(0)),
    ("magic-1", "messages in format 1", false, |log| log.legacy(1)),
    ("committed", "committed transactions", true, |log| log.transaction(true)),
    ("aborted", "aborted transactions", true, |log| log.transaction(false)),
    ("aborted-shown", "aborted transactions, which it asks to see", false, |log| log.transaction(false)),
    ("interleaved", "transactions that overlap", true, |log| {
        let first = log.producer();
        log.plain(first.clone());
        log.transaction(true);
        log.marker(first, Some(false));
    }),
    ("commit-marker", "commit markers without records", true, |log| log.marker(log.producer(), Some(true))),
    ("abort-marker", "abort markers without records", true, |log| log.marker(log.producer(), Some(false))),
    ("empty-marker", "markers whose own record was compacted away", true, |log| log.marker(log.producer(), None)),
];

fn plan((_, _, read_committed, add): Kind) -> Plan {
    let (mut log, mut breaks) = (Log::default(), Vec::new());
    let usual: fn(&mut Log) = |log| log.plain(json!({}));
    for response in [&[add, usual][..], &[usual, add], &[add], &[usual], &[add]] {
        let first = log.batches.len();
        response.iter().for_each(|add| add(&mut log));
        breaks.extend(log.batches[first]["BaseOffset"].as_i64());
    }
    // The log ends with that kind until the client has read it.
    let steps = vec![Open(Who::Consumer), Assign(0), Drain, Append, Drain];
    let plan =
        Plan { partitions: 1, log: log.batches, breaks: breaks.into_iter().collect(), steps, ..Work::Consumer.blank() };
    let plan = Plan { is_about_version: true, ..plan.with("read_committed", read_committed) };
    if read_committed { plan.needing(Feature::ReadCommitted) } else { plan }
}

/// A session whose responses have both kinds of markers, and aborted transactions of one producer and of several.
pub(super) fn with_transactions() -> Plan {
    let kind: Kind = ("", "", true, |log| {
        let producer = log.producer();
        for commits in [false, true, false] {
            log.plain(producer.clone());
            log.marker(producer.clone(), Some(commits));
        }
        log.transaction(false);
    });
    Plan { is_about_version: false, ..plan(kind) }
}

pub fn cases() -> Vec<SessionCase> {
    let case = |slug: &str, what: &str, plan| {
        let cite = if slug.starts_with("magic") { "guide:message-format" } else { "guide:record-batch" };
        let about = About { api: FetchRequest::API, since: Some(if slug == "zstd" { 10 } else { 4 }), cite };
        about.case(("log", slug), format!("A consumer returns the right records from a log with {what}."), plan)
    };
    let mut cases = Vec::from_iter(KINDS.map(|kind| case(kind.0, kind.1, plan(kind))));
    let plain: Kind = ("", "", false, |log| log.plain(json!({})));
    cases.push(case("cut", "responses that end inside a batch", Plan { cuts: true, ..plan(plain) }));
    let mut inside = plan(KINDS[0]);
    inside.steps[1] = Assign(1);
    cases.push(case("start-inside", "a compressed batch that starts before its offset", inside));
    let mut split = plan(("", "", true, |log| log.transaction(false)));
    split.breaks = split.log.iter().filter_map(|batch| batch["BaseOffset"].as_i64()).collect();
    cases.push(case("aborted-apart", "aborted records whose marker comes in the next response", split));
    cases
}
