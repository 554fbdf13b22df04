//! Reads committed records, checks their bytes, and notes which values are where.

use std::time::{Duration, Instant};

use codec::hex;
use records::{Batches, Budget, ReadError};

use super::Stage;
use super::worker::{BATCH_HEADER, REQUEST, Worker};
use crate::stress::event::{Defect, Op, Phase, Place, Span, Time, Value};
use base::driver::consumer::{Encoded, Limits, MOST, fetch_encoded};
use base::driver::{Caller, admin};
use base::interrupt::pause;

pub const LARGE: Limits = Limits { read_committed: true, bytes: MOST, wait_ms: 20 };
pub const SMALL: Limits = Limits { read_committed: true, bytes: 64 << 10, wait_ms: 0 };
/// How many bytes of a wrong record or batch the history keeps.
const SHOWN: usize = 128;
/// The most values that a span may have.
const LONGEST_SPAN: u32 = 10_000;
/// A node that has had nothing new for this long may be cut off.
const QUIET: Duration = Duration::from_secs(2);

/// Waits at the end of a partition, as an idle consumer does. The other readers never wait so long that the invariants could
/// tell when their records come. Nothing of it is in the history.
pub fn follow_end(stage: &Stage, driver: &mut dyn Caller) {
    const LIMITS: Limits = Limits { read_committed: false, bytes: MOST, wait_ms: 600 };
    let (partition, mut position) = (&stage.workload.partitions[0], None);
    while !stage.is_over() && stage.workload.settings.client.is_none() {
        let from = position.map_or_else(|| admin::end_offset(driver, partition), Ok);
        let fetched = from.and_then(|from| fetch_encoded(driver, partition, from, LIMITS));
        position = fetched.as_ref().ok().and_then(|fetched| fetched.high_watermark);
        if !fetched.is_ok_and(|fetched| !fetched.batches.is_empty()) {
            stage.sleep(Duration::from_millis(50));
        }
    }
}

/// Where a consumer is in a partition.
pub struct Position {
    pub place: Place,
    pub offset: i64,
    /// Whether it chose the offset.
    seek: bool,
    /// The offset at which the last read met an unreadable batch.
    unreadable: Option<i64>,
    moved: Instant,
    high_watermark: Option<i64>,
}

impl Position {
    pub fn new(place: Place, offset: i64) -> Position {
        Position { place, offset, seek: true, unreadable: None, moved: Instant::now(), high_watermark: None }
    }
}

/// What one response holds.
#[derive(Default)]
struct Checked {
    spans: Vec<Span>,
    next: i64,
    defect: Option<Op>,
    /// The offset after an unreadable batch, as its header states it.
    after_unreadable: Option<i64>,
}

impl Checked {
    fn add_defect(
        &mut self,
        partition: Place,
        offset: i64,
        defect: Defect,
        what: impl FnOnce() -> String,
        bytes: &[u8],
    ) {
        let first = || Op::Defect {
            partition,
            offset,
            defect,
            count: 0,
            what: what(),
            bytes: hex(&bytes[..bytes.len().min(SHOWN)]),
        };
        if let Op::Defect { count, .. } = self.defect.get_or_insert_with(first) {
            *count += 1;
        }
    }
}

fn check(worker: &mut Worker, position: &Position, mut fetched: Encoded) -> Checked {
    let (mut checked, mut budget) = (Checked { next: position.offset, ..Checked::default() }, Budget::default());
    let mut batches = Batches::new(&fetched.batches, &mut budget);
    while let (bytes, Some(batch)) = (batches.rest(), batches.next()) {
        let batch = match batch {
            Ok(batch) => batch,
            // The next fetch has a new budget.
            Err(ReadError::OverBudget(_)) if checked.next > position.offset => break,
            Err(error) => {
                let base = bytes.first_chunk().map_or(0, |base| i64::from_be_bytes(*base));
                let delta = bytes.get(23..).and_then(<[u8]>::first_chunk).map_or(0, |delta| i32::from_be_bytes(*delta));
                checked.add_defect(position.place, base, Defect::Unreadable, || error.to_string(), bytes);
                checked.after_unreadable = Some(base.saturating_add(i64::from(delta) + 1));
                break;
            }
        };
        checked.next = checked.next.max(batch.base_offset.saturating_add(i64::from(batch.last_offset_delta) + 1));
        let control = batch.is_control().then(|| batch.records().next()?.control_type);
        if !fetched.aborted.admits(batch.base_offset, batch.producer_id, batch.is_transactional(), control) {
            continue;
        }
        let earlier = checked.spans.len();
        // The broker returns a whole batch even if the offset points inside it.
        for record in batch.records().filter(|record| record.offset >= position.offset) {
            let (number, defect) = worker.payloads.check(&record);
            if let Some(defect) = defect {
                let what = || {
                    number.map_or_else(
                        || "it has no number".to_owned(),
                        |number| format!("its key, value or headers are not those of value {number}"),
                    )
                };
                checked.add_defect(position.place, record.offset, defect, what, record.value.unwrap_or_default());
            }
            let Some(number) = number else { continue };
            let follows = |Span(offset, first, count, ..): &&mut Span| {
                *count < LONGEST_SPAN
                    && (offset.wrapping_add((*count).into()), first.wrapping_add((*count).into()))
                        == (record.offset, number)
            };
            match checked.spans[earlier..].last_mut().filter(follows) {
                Some(span) => span.2 += 1,
                None => checked.spans.push(Span(
                    record.offset,
                    number,
                    1,
                    batch.partition_leader_epoch,
                    hex(&bytes[..BATCH_HEADER]),
                )),
            }
        }
    }
    checked
}

/// Checks the bytes of these batches, and returns the offsets of their records, each run with its first and its last.
pub fn offsets_in(worker: &mut Worker, place: Place, batches: Vec<u8>) -> Vec<(i64, i64)> {
    let Checked { spans, defect, .. } =
        check(worker, &Position::new(place, 0), Encoded { batches, ..Encoded::default() });
    if let Some(defect) = defect {
        worker.note(defect);
    }
    spans.iter().map(|Span(first, _, count, ..)| (*first, first.saturating_add(i64::from(*count) - 1))).collect()
}

/// Fetches once, and moves the position. Returns the values, each as the first and their number, or `None` if the position
/// stays.
pub fn read(
    worker: &mut Worker,
    position: &mut Position,
    limits: Limits,
    transaction: Option<Time>,
) -> Option<Vec<(Value, u32)>> {
    let (partition, from) = (worker.partition(position.place), position.offset);
    let fetched = worker
        .once(REQUEST, |caller| fetch_encoded(caller, partition, from, limits))
        .inspect_err(|_| worker.back_off())
        .ok()?;
    if fetched.is_throttled && fetched.high_watermark.is_none() {
        worker.note(Op::Throttled);
    }
    position.high_watermark = fetched.high_watermark.or(position.high_watermark);
    let Checked { spans, next, defect, after_unreadable } = check(worker, position, fetched);
    defect.into_iter().for_each(|defect| _ = worker.note(defect));
    let values = (next > from).then(|| spans.iter().map(|Span(_, first, count, ..)| (*first, *count)).collect());
    if values.is_some() {
        worker.note(Op::Read { partition: position.place, from, next, seek: position.seek, transaction, spans });
        (position.offset, position.seek, position.moved) = (next, false, Instant::now());
    } else if position.moved.elapsed() > QUIET {
        worker.driver.ask_another();
        position.moved = Instant::now();
    }
    // A batch that stays unreadable must not hide all later ones.
    let was_unreadable = std::mem::replace(&mut position.unreadable, after_unreadable.map(|_| next)) == Some(next);
    if let Some(after) = after_unreadable.filter(|after| was_unreadable && *after > next) {
        *position = Position::new(position.place, after);
    }
    values
}

/// Reads from each partition in turn, and waits a little if none had anything.
pub fn read_each(worker: &mut Worker, positions: &mut [Position]) {
    let moved = positions
        .iter_mut()
        .filter_map(|position| worker.goes_on().then(|| read(worker, position, LARGE, None))?)
        .count();
    pause(Duration::from_millis(if moved == 0 { 50 } else { 10 }));
}

/// Follows all partitions.
pub fn follow(worker: &mut Worker) {
    let mut positions =
        Vec::from_iter((0..).take(worker.stage.workload.partitions.len()).map(|place| Position::new(place, 0)));
    while worker.goes_on() {
        read_each(worker, &mut positions);
    }
}

/// Writes a last record to a partition, and reads from its start. Returns whether it got to that record.
/// After `limit`, it stops the run.
pub fn finish(worker: &mut Worker, place: Place, limit: Duration) -> bool {
    let (patience, began, mut last) = (worker.stage.workload.settings.patience, Instant::now(), None);
    // Some more time, so that the attempts span the whole patience.
    while last.is_none() && worker.goes_on() && began.elapsed() < patience + Duration::from_millis(500) {
        // Without a producer id, one record is still safe, because it is never sent twice.
        let mut producer = base::driver::producer::Producer::default();
        last = Some(worker.send(&mut producer, place, 1, None, Vec::new())).filter(|sent| sent.phase == Phase::Ok);
    }
    let (mut position, mut moved) = (Position::new(place, 0), Instant::now());
    while worker.goes_on() && moved.elapsed() < patience {
        if began.elapsed() > limit {
            let seconds = limit.as_secs();
            worker.stage.stop(format!("the final read took more than {seconds} s: lower --rate, or raise --patience"));
            break;
        }
        match (read(worker, &mut position, LARGE, None), &last) {
            (Some(values), Some(last))
                if values
                    .iter()
                    .any(|(first, count)| (*first..first.saturating_add((*count).into())).contains(&last.first)) =>
            {
                return true;
            }
            (Some(_), _) => moved = Instant::now(),
            (None, Some(last))
                if last.offset.is_some_and(|offset| position.offset > offset)
                    && position.high_watermark == Some(position.offset) =>
            {
                return true;
            }
            (None, None) if position.high_watermark == Some(position.offset) => return false,
            (None, _) => pause(Duration::from_millis(50)),
        }
    }
    false
}
