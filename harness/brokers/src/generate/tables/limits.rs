//! Limits and sizes, each below, at and above its value.

use codec::ErrorCode;
use serde_json::json;

use super::cell::{Cell, Table};
use super::requests::{PATIENT_MS, access::*, groups::*, logs::*, transactions::*};
use super::step::{Step, send};
use crate::case::configs::Need;

const LIMITS: Table = Table { name: "limits", harm: None, cite: &["guide:error-codes"] };

/// What a batch adds to one value of 64 to 8,000 bytes: its header of 61 bytes, and 9 of the record.
const OVERHEAD: i64 = 70;
/// The size of the batches in the cells about sizes.
const SIZE: i64 = 1000;

/// Where a cell's value lies, seen from its limit.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Side {
    Below = -1,
    At,
    Above,
}

impl Side {
    fn of(self, limit: i64) -> i64 {
        limit + self as i64
    }

    /// The code for a limit that refuses this side with this error.
    fn code(self, refused: Side, error: ErrorCode) -> ErrorCode {
        if self == refused { error } else { ErrorCode::NONE }
    }

    /// The cell in which the first of `steps` meets a limit.
    fn cell(self, limit: &str, setup: Vec<Step>, steps: Vec<Step>) -> Cell {
        let requires = format!("A broker applies the {limit} exactly: the limit itself is within it.");
        LIMITS.cell(&steps[0], &format!("{self:?} {limit}"), requires).after(setup).then(steps)
    }
}

pub(super) fn cells() -> Vec<Cell> {
    let families = [of_sizes, of_offsets, of_producers, of_groups, of_administration];
    [Side::Below, Side::At, Side::Above]
        .into_iter()
        .flat_map(|side| families.map(|family| family(side)))
        .flatten()
        .collect()
}

fn of_sizes(side: Side) -> Vec<Cell> {
    const BATCHES: &str = "Responses[0].Partitions[0].Records[].BaseOffset";
    let write = |size| produce(0, batch_with_value_of(size - OVERHEAD));
    let written = write(side.of(SIZE)).gets(side.code(Side::Above, ErrorCode::MESSAGE_TOO_LARGE));
    let stored = ends_at(0, (side != Side::Above).into());
    // A broker may return less than fits.
    let fitting: &[i64] = if side == Side::Above { &[0] } else { &[0, 1] };
    let read = |field| fetch(0).with(field, 2 * SIZE).shows(BATCHES, json!({ "subset_of": fitting }));
    let log = || vec![write(SIZE), write(side.of(SIZE)), write(SIZE)];
    let mut cells = vec![
        side.cell("largest batch", vec![], vec![written, stored]).in_topic(&[("max.message.bytes", &SIZE.to_string())]),
        side.cell("size of a response", log(), vec![read("MaxBytes")]),
        side.cell("size of a partition", log(), vec![read("Topics/0/Partitions/0/PartitionMaxBytes")]),
    ];
    // The written case `fewer-bytes-than-the-minimum` has the side below.
    if side != Side::Below {
        let enough = fetch(0).with("MinBytes", SIZE).with("MaxWaitMs", PATIENT_MS).shows(BATCHES, [0]);
        cells.push(side.cell("least size of a response", vec![write(side.of(SIZE))], vec![enough]));
    }
    cells
}

fn of_offsets(side: Side) -> Vec<Cell> {
    const START: i64 = 2;
    const END: i64 = 5;
    let log = || vec![produce(0, batch(&["a", "b", "c", "d", "e"])), delete_records(START)];
    let outside = |refused| side.code(refused, ErrorCode::OFFSET_OUT_OF_RANGE);
    let read = |offset| fetch(side.of(offset)).with("MaxWaitMs", 0);
    let new_start = if side == Side::Above { START } else { side.of(END) };
    vec![
        side.cell("start of the log", log(), vec![read(START).gets(outside(Side::Below))]),
        side.cell("end of the log", log(), vec![read(END).gets(outside(Side::Above))]),
        side.cell(
            "start of the log",
            log(),
            vec![delete_records(side.of(START)), starts_at(0, side.of(START).max(START))],
        ),
        side.cell(
            "end of the log",
            log(),
            vec![delete_records(side.of(END)).gets(outside(Side::Above)), starts_at(0, new_start)],
        ),
    ]
}

fn of_producers(side: Side) -> Vec<Cell> {
    const REMEMBERED: i64 = 5;
    const LONGEST_MS: i64 = 900_000;
    let write = |sequence| produce(0, Producer::own().batch(sequence, &["a"]));
    let count = side.of(REMEMBERED);
    let log = std::iter::once(start().with("TransactionalId", ())).chain((0..count).map(write)).collect();
    // A broker may remember more batches. In no case does it store one twice.
    let again = if side == Side::Above { write(0).whatever() } else { write(0).shows(BASE_OFFSET, 0) };
    let timeout = init().with("TransactionTimeoutMs", side.of(LONGEST_MS));
    vec![
        side.cell("number of remembered batches", log, vec![again, ends_at(0, count)]),
        side.cell(
            "longest transaction",
            vec![],
            vec![timeout.gets(side.code(Side::Above, ErrorCode::INVALID_TRANSACTION_TIMEOUT))],
        )
        .needs_value("transaction.max.timeout.ms", LONGEST_MS),
    ]
}

fn of_groups(side: Side) -> Vec<Cell> {
    const METADATA: i64 = 4096;
    let session = |limit, config, value, refused| {
        let code = side.code(refused, ErrorCode::INVALID_SESSION_TIMEOUT);
        let joins = join_as_me().with("SessionTimeoutMs", side.of(value)).gets(code);
        side.cell(limit, vec![], vec![joins]).needs_value(config, value).finally([leave("$me")])
    };
    let metadata = |setup, commit: Step, end: Option<Step>| {
        let commit = commit
            .with("Topics/0/Partitions/0/CommittedMetadata", json!({ "repeat": side.of(METADATA), "text": "m" }))
            .gets(side.code(Side::Above, ErrorCode::OFFSET_METADATA_TOO_LARGE));
        side.cell("longest metadata", setup, vec![commit])
            .then(end)
            .then([has_offset(0, if side == Side::Above { -1 } else { 7 })])
            .needs_value("offset.metadata.max.bytes", METADATA)
    };
    let own = Producer::own();
    vec![
        session("shortest session", "group.min.session.timeout.ms", 6000, Side::Below),
        session("longest session", "group.max.session.timeout.ms", 1_800_000, Side::Above),
        metadata(vec![], commit(7), None),
        metadata(vec![start(), own.add_group()], own.commit_offset(7), Some(own.commit())).finally([own.abort()]),
    ]
}

fn of_administration(side: Side) -> Vec<Cell> {
    const USER: &str = "$prefix-user";
    const PAGE: i64 = 3;
    let iterations = |limit, value, refused| {
        let creates = create_user(USER, side.of(value)).gets(side.code(refused, ErrorCode::UNACCEPTABLE_CREDENTIAL));
        let state = if side == refused { lacks_user(USER) } else { has_user(USER, side.of(value)) };
        side.cell(limit, vec![], vec![creates, state]).finally([delete_user(USER)]).alters_broker()
    };
    let count = side.of(PAGE) as i32;
    let page = send(
        "DescribeTopicPartitions",
        json!({ "Topics": [{ "Name": "$topic" }], "ResponsePartitionLimit": PAGE, "Cursor": null }),
    )
    .shows("Topics[0].Partitions[].PartitionIndex", Vec::from_iter(0..side.of(PAGE).min(PAGE)));
    let page =
        if side == Side::Above { page.shows("NextCursor.PartitionIndex", PAGE) } else { page.shows("NextCursor", ()) };
    vec![
        iterations("fewest iterations", ITERATIONS, Side::Below),
        iterations("most iterations", 16_384, Side::Above),
        side.cell("size of a page", grow_to(count), vec![page])
            .needs("max.request.partition.size.limit", Need::AtLeast(PAGE)),
    ]
}
