//! Every way to read a log, on logs with each kind of history.

use codec::ErrorCode;
use serde_json::json;

use super::cell::{Cell, Table};
use super::requests::{logs::*, transactions::*};
use super::step::Step;

const HISTORIES: Table = Table {
    name: "history",
    harm: Some("A consumer skips records, reads them twice, or never gets past them."),
    cite: &["guide:record-batch"],
};

/// The time of the first record after a history. It is later than those of the history's own records.
const LATER: i64 = 1_700_000_100_000;
/// The values after a history: a batch with two records, and a batch with one. They are a second apart.
const TAIL: [&str; 3] = ["x", "y", "z"];

struct History {
    name: &'static str,
    configs: &'static [(&'static str, &'static str)],
    steps: Vec<Step>,
    /// The start and the end of the log after the steps.
    start: i64,
    end: i64,
    /// A marker has the broker's time, so a search by time finds it before the tail.
    has_markers: bool,
}

fn histories() -> Vec<History> {
    let history = |name, start, end, steps| History { name, configs: &[], steps, start, end, has_markers: false };
    let own = Producer::own();
    let write = || produce(0, batch(&["a", "b", "c"]));
    let ended = |name, end: Step| {
        let stable = ends_at(0, 2).with("IsolationLevel", 1).soon();
        History {
            has_markers: true,
            ..history(name, 0, 2, vec![start(), own.add_partition(), own.write(0, "a"), end, stable])
        }
    };
    let compressed = ["gzip", "snappy", "lz4", "zstd"]
        .map(|codec| write().with("TopicData/0/PartitionData/0/Records/0/Codec", codec));
    let repeated = || produce(0, own.batch(0, &["a", "b"])).shows(BASE_OFFSET, 0);
    let again = repeated().or(ErrorCode::DUPLICATE_SEQUENCE_NUMBER.0.into(), "reported as a duplicate (46)");
    let too_large = produce(0, batch_with_value_of(2000)).gets(ErrorCode::MESSAGE_TOO_LARGE);
    vec![
        history("a partly deleted batch", 4, 6, vec![write(), write(), delete_records(4)]),
        history("only deleted records", 3, 3, vec![write(), delete_records(3)]),
        history("each codec", 0, 12, compressed.into()),
        history("a repeated batch", 0, 2, vec![start().with("TransactionalId", ()), repeated(), again]),
        history("added partitions", 0, 3, [vec![write()], grow_to(2), vec![produce(1, batch(&["d"]))]].concat()),
        History { configs: &[("segment.ms", "1")], ..history("several segments", 0, 3, vec![write()]) },
        History {
            configs: &[("max.message.bytes", "1000")],
            ..history("a refused batch", 0, 3, vec![write(), too_large])
        },
        ended("a committed transaction", own.commit()),
        ended("an aborted transaction", own.abort()),
    ]
}

pub(super) fn cells() -> Vec<Cell> {
    let cells = |history: &History| [fetches, searches, epochs].map(|reads| cell(history, reads(history)));
    histories().iter().flat_map(cells).collect()
}

fn cell(history: &History, reads: Vec<Step>) -> Cell {
    let record = |number: usize| json!({ "Value": TAIL[number], "Timestamp": LATER + 1000 * number as i64 });
    let requires = format!("{} finds the right offsets in a log with {}.", reads[0].api, history.name);
    HISTORIES
        .cell(&reads[0], &format!("of {}", history.name), requires)
        .in_topic(history.configs)
        .after(history.steps.clone())
        .then([
            produce(0, json!({ "Records": [record(0), record(1)] })).shows(BASE_OFFSET, history.end),
            produce(0, json!({ "Records": [record(2)] })).shows(BASE_OFFSET, history.end + 2),
        ])
        .then(reads)
}

/// Reads from each offset of the tail and from its end, at both isolation levels.
fn fetches(history: &History) -> Vec<Step> {
    let field = |name: &str| format!("Responses[0].Partitions[0].{name}");
    let end = history.end + 3;
    let mut steps = Vec::new();
    for level in [0, 1] {
        let read = |offset: i64| fetch(offset).with("IsolationLevel", level).shows(&field("HighWatermark"), end);
        for (offset, value) in (history.end..).zip(TAIL) {
            steps.push(read(offset).shows(&field(&format!("Records[].Records[Offset={offset}].Value")), [value]));
        }
        steps.push(read(end).with("MaxWaitMs", 0).lacks(&field(&format!("Records[].Records[Offset={end}].Value"))));
    }
    steps.push(
        fetch(history.start)
            .shows(&field("LogStartOffset"), history.start)
            .shows(&field("LastStableOffset"), end)
            .should(),
    );
    steps
}

/// Asks for both ends, and for the time of each record of the tail and the millisecond before it.
fn searches(history: &History) -> Vec<Step> {
    let end = || ends_at(0, history.end + 3);
    let mut steps = vec![starts_at(0, history.start), end(), end().with("IsolationLevel", 1)];
    if !history.has_markers {
        for number in 0..3 {
            let time = LATER + 1000 * number;
            steps.extend([time - 1, time].map(|time| list_offset(0, time).shows(OFFSET, history.end + number)));
        }
        steps.push(list_offset(0, LATER + 2001).shows(OFFSET, -1));
        steps.push(list_offset(0, 0).shows(OFFSET, history.start));
    }
    steps
}

fn epochs(history: &History) -> Vec<Step> {
    vec![end_of_epoch().shows("Topics[0].Partitions[0].EndOffset", history.end + 3).should()]
}
