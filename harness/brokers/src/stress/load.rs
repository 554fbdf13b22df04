//! Reads a history into memory, without the bytes and texts of its events. The file may be untrusted.

use std::collections::{BTreeMap, HashMap};
use std::io::{BufRead, Read as _};
use std::ops::Range;

use anyhow::{Context as _, anyhow, bail, ensure};
use base::stored::histories;
use records::Codec;

use super::event::{Defect, Event, Head, Loss, Op, Part, Phase, Place, Process, Span, Time, TroubleKind, Value};

/// The limits of a history.
pub const MOST_RECORDS: Value = 500_000_000;
const MOST_IN_A_BATCH: u32 = 100_000;
const LONGEST_ERROR: usize = 300;
const TROUBLES_OF_A_PART: usize = 3;
const LINE_LIMIT: u64 = 16 << 20;
/// Offsets are cut to this size, so that no sum overflows. A broker may return any number.
const LAST_OFFSET: i64 = 1 << 60;

#[derive(Debug)]
pub struct Send {
    pub at: Time,
    pub process: Process,
    pub partition: Place,
    pub first: Value,
    pub count: u32,
    pub transaction: Option<usize>,
    pub copies: Vec<(Value, u32)>,
    pub done: Option<Time>,
    pub phase: Phase,
    pub offset: Option<i64>,
}

impl Send {
    pub fn values(&self) -> Range<usize> {
        self.first as usize..self.first as usize + self.count as usize
    }
}

/// An error that says that the broker does not know a producer, or its last batches.
#[derive(Debug)]
pub struct Forgotten {
    pub at: Time,
    pub what: String,
    /// The producer's send before the refused one, and the refused one.
    pub sends: [usize; 2],
}

#[derive(Debug, Default)]
pub struct Transaction {
    pub at: Time,
    pub process: Process,
    pub sends: Vec<usize>,
    /// When its commit was first sent. Without one, it must never take effect.
    pub commit: Option<Time>,
    pub abort: Option<Time>,
    /// The end of its commit or abort.
    pub done: Option<Time>,
    pub phase: Phase,
}

/// Values of one send at consecutive offsets, as a read or an acknowledgement at `at` placed them.
#[derive(Clone, Copy, Debug)]
pub struct Placed {
    pub at: Time,
    pub offset: i64,
    pub value: Value,
    pub send: u32,
    pub count: u32,
    pub epoch: i32,
    pub partition: Place,
}

impl Placed {
    pub fn end(&self) -> i64 {
        self.offset + i64::from(self.count)
    }

    pub fn values(&self) -> Range<usize> {
        self.value as usize..self.value as usize + self.count as usize
    }
}

#[derive(Debug)]
pub struct Read {
    pub at: Time,
    pub process: Process,
    pub partition: Place,
    pub from: i64,
    pub next: i64,
    pub seek: bool,
    pub transaction: Option<usize>,
    /// Its part of [`History::read`].
    pub placed: Range<usize>,
}

#[derive(Debug)]
pub struct SetOffset {
    pub at: Time,
    pub process: Process,
    pub of: (Part, Place),
    pub offset: i64,
    pub transaction: Option<usize>,
    pub done: Option<Time>,
    pub phase: Phase,
}

#[derive(Debug)]
pub struct GotOffset {
    pub at: Time,
    pub of: (Part, Place),
    pub offset: i64,
    pub since: Time,
}

#[derive(Debug)]
pub struct Owns {
    pub at: Time,
    /// Each with the time since which the member has owned it.
    pub partitions: BTreeMap<Place, Time>,
}

/// A fetch of the share group.
#[derive(Debug)]
pub struct Acquired {
    pub at: Time,
    pub since: Time,
    pub partition: Place,
    /// `None` if its outcome is unknown.
    pub offsets: Option<Vec<Range<i64>>>,
    pub accepted: Option<Time>,
}

#[derive(Debug)]
pub struct Replay {
    pub at: Time,
    pub process: Process,
    pub commits: bool,
    pub done: Option<Time>,
    pub phase: Phase,
}

/// See [`Op::ReadBack`].
#[derive(Debug)]
pub struct ReadBack {
    pub at: Time,
    pub partition: Place,
    pub offset: i64,
    pub returned: i64,
    pub reached: i64,
}

/// Records that are not as they were sent.
#[derive(Debug)]
pub struct Odd {
    pub at: Time,
    pub partition: Place,
    pub offset: i64,
    pub defect: Defect,
    pub count: u32,
}

#[derive(Debug)]
pub struct Fault {
    pub what: String,
    pub node: Option<i32>,
    pub at: Time,
    pub healed: Option<Time>,
}

#[derive(Debug)]
pub struct Trouble {
    pub at: Time,
    pub kind: TroubleKind,
    pub what: String,
}

/// See [`Op::Lost`].
#[derive(Debug)]
pub struct Lost {
    pub how: Loss,
    pub what: String,
    /// A time just before the first error that the loss may have caused.
    pub since: Time,
    pub events: Vec<Time>,
}

/// How the batches with one compression codec fared.
#[derive(Debug, Default)]
pub struct Batches {
    pub acknowledged: u64,
    pub failed: u64,
    pub last_error: String,
}

/// Reads the codec from the header of a batch, in hex.
fn codec_in(header: &str) -> Option<&'static str> {
    const LAST_DIGIT_OF_ATTRIBUTES: usize = 45;
    let number = header.chars().nth(LAST_DIGIT_OF_ATTRIBUTES)?.to_digit(16)? & 7;
    [Codec::None, Codec::Gzip, Codec::Snappy, Codec::Lz4, Codec::Zstd].get(number as usize).map(|codec| codec.name())
}

/// An operation that has not ended.
#[derive(Debug)]
enum Open {
    Send(usize),
    End(usize),
    SetOffset(usize),
    Replay(usize),
}

/// Each list is in the order of time.
#[derive(Debug, Default)]
pub struct History {
    pub partitions: Vec<String>,
    pub sends: Vec<Send>,
    pub transactions: Vec<Transaction>,
    pub reads: Vec<Read>,
    /// What the reads returned.
    pub read: Vec<Placed>,
    pub odd: Vec<Odd>,
    pub set_offsets: Vec<SetOffset>,
    pub got_offsets: Vec<GotOffset>,
    pub owns: BTreeMap<Process, Vec<Owns>>,
    pub acquired: Vec<Acquired>,
    pub read_backs: Vec<ReadBack>,
    /// The first record that each consumer did not return in the end, if any.
    pub awaited: Vec<(Time, Option<(Place, i64)>)>,
    pub replays: Vec<Replay>,
    pub faults: Vec<Fault>,
    /// The last different troubles of each part. The very last may only follow from an earlier one.
    pub troubles: BTreeMap<Part, Vec<String>>,
    /// The troubles that have a kind.
    pub notable: Vec<Trouble>,
    /// By the name of the codec.
    pub batches: BTreeMap<&'static str, Batches>,
    pub forgotten: Vec<Forgotten>,
    pub has_idempotent_write: bool,
    pub is_throttled: bool,
    /// When the final read ended, and the partitions that it read to their end.
    pub finished: Option<(Time, Vec<Place>)>,
    pub stopped: Option<String>,
    pub lost: Option<Lost>,
    pub patience: Time,
    pub values: Value,
    pub last: Time,
    open: HashMap<Time, Open>,
    /// The last two sends of each process that have ended.
    ended: HashMap<Process, [Option<usize>; 2]>,
}

/// Calls `visit` with each line that is not blank, until it returns false. A last line without its end is dropped if
/// `visit` rejects it, because a killed run leaves one.
pub fn each_line(file: impl BufRead, mut visit: impl FnMut(&[u8]) -> anyhow::Result<bool>) -> anyhow::Result<()> {
    let (mut file, mut line) = (base::files::text_stream(file), Vec::new());
    for number in 1.. {
        line.clear();
        let length = file.by_ref().take(LINE_LIMIT).read_until(b'\n', &mut line)? as u64;
        ensure!(length < LINE_LIMIT, "line {number}: a line must be smaller than {} MiB", LINE_LIMIT >> 20);
        let text = line.trim_ascii();
        match if text.is_empty() { Ok(length > 0) } else { visit(text) } {
            Ok(true) => {}
            Err(error) if line.ends_with(b"\n") || number == 1 => bail!("line {number}: {error}"),
            _ => break,
        }
    }
    Ok(())
}

impl History {
    pub fn new(head: &Head) -> History {
        let patience = head.patience_seconds.saturating_mul(super::event::SECOND);
        History { partitions: head.partitions.clone(), patience, ..History::default() }
    }

    pub fn load(file: impl BufRead) -> anyhow::Result<(Head, History)> {
        let mut loaded: Option<(Head, History)> = None;
        each_line(file, |line| {
            match &mut loaded {
                Some((_, history)) => history.add(serde_json::from_slice(line)?)?,
                None => {
                    if let Some(why) = base::format::newer_json(line) {
                        bail!(why);
                    }
                    let head: Head =
                        histories::head(line).map_err(|error| anyhow!("not the start of a history: {error}"))?;
                    ensure!(head.partitions.len() <= Place::MAX.into(), "there are too many partitions");
                    loaded = Some((head.clone(), History::new(&head)));
                }
            }
            Ok(true)
        })?;
        loaded.context("the file is empty")
    }

    fn transaction(&self, at: Option<Time>) -> anyhow::Result<Option<usize>> {
        let find = |at| {
            self.transactions
                .binary_search_by_key(&at, |one| one.at)
                .map_err(|_| anyhow!("no transaction began at {at}"))
        };
        at.map(find).transpose()
    }

    fn place(&self, partition: Place) -> anyhow::Result<Place> {
        ensure!(usize::from(partition) < self.partitions.len(), "the first line has no partition {partition}");
        Ok(partition)
    }

    pub fn add(&mut self, Event { at, process, node, op }: Event) -> anyhow::Result<()> {
        ensure!(at > self.last && at < Time::MAX / 4, "the time {at} does not follow {}", self.last);
        self.last = at;
        let sane = |offset: i64| offset.clamp(-LAST_OFFSET, LAST_OFFSET);
        match op {
            Op::Send { partition, first, count, transaction, copies } => {
                ensure!(first == self.values, "the next value is {}, not {first}: a line is missing", self.values);
                ensure!((1..=MOST_IN_A_BATCH).contains(&count), "a batch has 1 to {MOST_IN_A_BATCH} records");
                ensure!(first < MOST_RECORDS, "a history has at most {MOST_RECORDS} records");
                let copied: u64 = copies.iter().map(|(_, count)| u64::from(*count)).sum();
                ensure!(
                    copies.is_empty() || copied == u64::from(count),
                    "the batch has {count} records, but copies {copied}"
                );
                let (partition, transaction) = (self.place(partition)?, self.transaction(transaction)?);
                self.values += Value::from(count);
                transaction.into_iter().for_each(|one| self.transactions[one].sends.push(self.sends.len()));
                self.open.insert(at, Open::Send(self.sends.len()));
                let phase = Phase::Unknown;
                self.sends.push(Send {
                    at,
                    process,
                    partition,
                    first,
                    count,
                    transaction,
                    copies,
                    done: None,
                    phase,
                    offset: None,
                });
            }
            Op::Begin => self.transactions.push(Transaction { at, process, ..Transaction::default() }),
            Op::Commit { transaction } | Op::Abort { transaction } => {
                let number = self.transaction(Some(transaction))?.unwrap_or_default();
                let one = &mut self.transactions[number];
                ensure!(one.commit.or(one.abort).is_none(), "the transaction of {transaction} ends twice");
                *(if matches!(op, Op::Commit { .. }) { &mut one.commit } else { &mut one.abort }) = Some(at);
                self.open.insert(at, Open::End(number));
            }
            Op::SetOffset { group, partition, offset, transaction } => {
                let (of, transaction) = ((group, self.place(partition)?), self.transaction(transaction)?);
                self.open.insert(at, Open::SetOffset(self.set_offsets.len()));
                self.set_offsets.push(SetOffset {
                    at,
                    process,
                    of,
                    offset,
                    transaction,
                    done: None,
                    phase: Phase::Unknown,
                });
            }
            Op::Replay { process, commits, .. } => {
                self.open.insert(at, Open::Replay(self.replays.len()));
                self.replays.push(Replay { at, process, commits, done: None, phase: Phase::Unknown });
            }
            Op::Done { of, phase, offset, error, bytes } => {
                let end = (Some(at), phase);
                match self.open.remove(&of).with_context(|| format!("no open operation began at {of}"))? {
                    Open::Send(number) => {
                        self.count_batch(&bytes, phase, error);
                        let ended = self.ended.entry(self.sends[number].process).or_default();
                        *ended = [ended[1], Some(number)];
                        let send = &mut self.sends[number];
                        ((send.done, send.phase), send.offset) = (end, offset.map(sane).filter(|_| phase == Phase::Ok));
                    }
                    Open::End(number) => (self.transactions[number].done, self.transactions[number].phase) = end,
                    Open::SetOffset(number) => (self.set_offsets[number].done, self.set_offsets[number].phase) = end,
                    Open::Replay(number) => (self.replays[number].done, self.replays[number].phase) = end,
                }
            }
            Op::Read { partition, from, next, seek, transaction, spans } => {
                let (partition, transaction, start) =
                    (self.place(partition)?, self.transaction(transaction)?, self.read.len());
                for Span(offset, value, count, epoch, _) in spans {
                    ensure!(count <= MOST_IN_A_BATCH, "a batch has at most {MOST_IN_A_BATCH} records");
                    self.add_span(Placed { at, offset: sane(offset), value, send: 0, count, epoch, partition });
                }
                let (from, next, placed) = (sane(from), sane(next), start..self.read.len());
                self.reads.push(Read { at, process, partition, from, next, seek, transaction, placed });
            }
            Op::Defect { partition, offset, defect, count, .. } => {
                self.odd.push(Odd { at, partition: self.place(partition)?, offset, defect, count });
            }
            Op::GotOffset { group, partition, offset, since } => {
                self.got_offsets.push(GotOffset { at, of: (group, self.place(partition)?), offset, since });
            }
            Op::Owns { partitions } => {
                let before = self.owns.get(&process).and_then(|all| all.last());
                let since = |place| before.and_then(|before| before.partitions.get(&place).copied()).unwrap_or(at);
                let owned = partitions.into_iter().map(|place| Ok((self.place(place)?, since(place))));
                let partitions = owned.collect::<anyhow::Result<_>>()?;
                self.owns.entry(process).or_default().push(Owns { at, partitions });
            }
            Op::Acquired { partition, since, offsets } => {
                let range = |(first, last)| sane(first)..sane(last) + 1;
                let offsets = offsets.map(|all| all.into_iter().map(range).filter(|one| !one.is_empty()).collect());
                self.acquired.push(Acquired { at, since, partition: self.place(partition)?, offsets, accepted: None });
            }
            Op::Accepted { of } => {
                let number = self.acquired.binary_search_by_key(&of, |one| one.at);
                self.acquired[number.map_err(|_| anyhow!("nothing was acquired at {of}"))?].accepted = Some(at);
            }
            Op::ReadBack { partition, offset, returned, reached } => {
                self.read_backs.push(ReadBack { at, partition: self.place(partition)?, offset, returned, reached });
            }
            Op::Awaited { missing } => {
                missing.iter().try_for_each(|(partition, _)| self.place(*partition).map(drop))?;
                self.awaited.push((at, missing.first().copied()));
            }
            Op::Fault { what } => self.faults.push(Fault { what, node, at, healed: None }),
            Op::Healed { of } => {
                let number = self.faults.binary_search_by_key(&of, |fault| fault.at);
                self.faults[number.map_err(|_| anyhow!("no fault began at {of}"))?].healed = Some(at);
            }
            Op::Trouble { part, what, kind } => {
                if let Some(kind) = kind {
                    self.notable.push(Trouble { at, kind, what: what.chars().take(LONGEST_ERROR).collect() });
                }
                let last = self.troubles.entry(part).or_default();
                last.retain(|earlier| *earlier != what);
                last.push(what);
                last.drain(..last.len().saturating_sub(TROUBLES_OF_A_PART));
            }
            Op::Forgotten { what } => {
                if let Some(&[Some(before), Some(refused)]) = self.ended.get(&process) {
                    let what = what.chars().take(LONGEST_ERROR).collect();
                    self.forgotten.push(Forgotten { at, what, sends: [before, refused] });
                }
            }
            Op::Throttled => self.is_throttled = true,
            Op::Finished { whole } => self.finished = Some((at, whole)),
            Op::Lost { how, what, open } => {
                let unreachable = self.unprovoked(TroubleKind::Unreachable).next().map(|trouble| trouble.at);
                let events = [vec![at], open].concat();
                let first = events.iter().copied().chain(unreachable).min().unwrap_or(at);
                self.stopped = Some(what.clone());
                self.lost = Some(Lost { how, what, since: first.saturating_sub(super::event::SECOND), events });
            }
            Op::Stopped { why } => drop(self.stopped.get_or_insert(why)),
        }
        Ok(())
    }

    fn count_batch(&mut self, header: &str, phase: Phase, error: String) {
        let Some(codec) = codec_in(header) else { return };
        let batches = self.batches.entry(codec).or_default();
        if phase == Phase::Ok {
            batches.acknowledged += 1;
            // The producer id is at bytes 43 to 50 of a batch, and -1 stands for none.
            self.has_idempotent_write |= header.get(2 * 43..2 * 51).is_some_and(|id| id != "ffffffffffffffff");
        } else {
            batches.failed += 1;
            batches.last_error = error;
        }
    }

    /// The troubles of one kind that no fault of the suite explains.
    pub fn unprovoked(&self, kind: TroubleKind) -> impl Iterator<Item = &Trouble> {
        // A request that a fault struck ends at its timeout.
        const AFTERMATH: Time = 10 * super::event::SECOND;
        let explains = |fault: &Fault, at| fault.at <= at && fault.healed.is_none_or(|healed| at <= healed + AFTERMATH);
        self.notable
            .iter()
            .filter(move |one| one.kind == kind && !self.faults.iter().any(|fault| explains(fault, one.at)))
    }

    /// Splits what a read returned by send. Values that nobody has sent to this partition are foreign.
    fn add_span(&mut self, mut rest: Placed) {
        while rest.count > 0 {
            let number = self.sends.partition_point(|send| send.first + Value::from(send.count) <= rest.value);
            let send = self.sends.get(number);
            let count = send.map_or(rest.count, |send| rest.count.min(send.count - (rest.value - send.first) as u32));
            if send.is_some_and(|send| send.partition == rest.partition) {
                self.read.push(Placed { send: number as u32, count, ..rest });
            } else {
                self.odd.push(Odd {
                    at: rest.at,
                    partition: rest.partition,
                    offset: rest.offset,
                    defect: Defect::Foreign,
                    count,
                });
            }
            (rest.offset, rest.value) = (rest.offset + i64::from(count), rest.value.saturating_add(count.into()));
            rest.count -= count;
        }
    }

    pub fn name(&self, partition: Place) -> &str {
        &self.partitions[usize::from(partition)]
    }

    pub fn send_of(&self, placed: &Placed) -> &Send {
        &self.sends[placed.send as usize]
    }
}
