//! Faults that strike one request or batch in hundreds. No case meets them, and `stress` must catch each.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use codec::ErrorCode;
use messages::owned::*;
use records::{Budget, OwnedBatch};

use super::fault::{Fault, Wrong};
use clients::server::model::{Api as _, Call};

/// Whether a number is one of those that are picked, one in `among`.
fn is_picked(number: u64, among: u64) -> bool {
    codec::properties::choices((number + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15))(among) == 0
}

fn now_and_then(call: &Call, among: u64) -> bool {
    is_picked(call.number, among)
}

/// Counts the aborts. A run has fewer than 100, so a random choice would sometimes pick none.
fn is_twentieth_abort() -> bool {
    static ABORTS: AtomicU64 = AtomicU64::new(1);
    ABORTS.fetch_add(1, Ordering::Relaxed).is_multiple_of(20)
}

/// The same batches in every fetch.
fn is_marked(batch: &OwnedBatch, among: u64) -> bool {
    !batch.is_control && is_picked(batch.base_offset as u64, among)
}

fn change(bytes: &mut Vec<u8>, change: impl Fn(&mut Vec<OwnedBatch>)) {
    let mut batches = OwnedBatch::read_all(bytes, &mut Budget::default()).unwrap_or_default();
    let before = batches.clone();
    change(&mut batches);
    if batches != before {
        *bytes = batches.iter().flat_map(|batch| batch.encode().unwrap_or_default()).collect();
    }
}

fn fetched(answer: &mut FetchResponse, how: impl Fn(&mut Vec<OwnedBatch>)) {
    each!(answer.responses.partitions.records, |bytes| change(bytes, &how));
}

/// The request with one in 300 batches changed.
fn rarely_written(asked: &ProduceRequest, call: &Call, how: fn(&mut OwnedBatch)) -> ProduceRequest {
    let asked = &mut asked.clone();
    if now_and_then(call, 300) {
        each!(asked.topic_data.partition_data.records, |bytes| change(bytes, |batches| batches
            .iter_mut()
            .for_each(how)));
    }
    asked.clone()
}

/// Every rare fault.
pub const RARE: &[Fault] = faults! {
    ProduceRequest {
        "rare-wrong-offset": "one acknowledgement in 300 names the next offset", []
            => "stress/inconsistent-offset", Instead(|model, call, asked| {
                let answer = &mut asked.answer(model, call);
                each!(answer.responses.partition_responses, |one| one.base_offset += i64::from(now_and_then(call, 300)));
                std::mem::take(answer)
            });
        "rare-wrong-correlation": "one acknowledgement in 50 has another correlation id", []
            => "stress/malformed-response", Bytes(|frame| frame[4] ^= u8::from(is_picked(crc32fast::hash(frame).into(), 50)));
        "rare-duplicate": "one batch in 300 is stored twice", []
            => "stress/duplicate", Instead(|model, call, asked| {
                let again = rarely_written(asked, call, |batch| batch.producer_id = if batch.is_transactional { batch.producer_id } else { -1 });
                let answer = asked.answer(model, call);
                if again != *asked {
                    again.answer(model, call);
                }
                answer
            });
        "rare-reordering": "the records of one batch in 300 are stored in reverse", []
            => "stress/non-monotonic-send", Instead(|model, call, asked| rarely_written(asked, call, |batch| {
                batch.records.reverse();
                (0..).zip(&mut batch.records).for_each(|(offset, record)| record.offset = offset);
            }).answer(model, call));
        "rare-foreign-record": "one batch in 300 gets a record of somebody else", []
            => "stress/phantom", Instead(|model, call, asked| {
                rarely_written(asked, call, |batch| batch.records[0].value = Some(b"not yours".into())).answer(model, call)
            });
        "rare-flipped-bit": "one batch in 300 is stored with a flipped bit and a right checksum", []
            => "stress/corruption", Instead(|model, call, asked| rarely_written(asked, call, |batch| {
                batch.records[0].value.iter_mut().flatten().rev().take(1).for_each(|byte| *byte ^= 1);
            }).answer(model, call));
        "partition-gets-stuck": "after 2,000 requests, one partition takes no more writes", []
            => "stress/no-progress", Instead(|model, call, asked| {
                let mut asked = asked.clone();
                let is_stuck = call.number > 2000 && asked.topic_data[0].partition_data[0].index == 0;
                asked.acks = if is_stuck { 7 } else { asked.acks };
                let answer = &mut asked.answer(model, call);
                each!(answer.responses.partition_responses, |one| if is_stuck { one.error_code = ErrorCode::LEADER_NOT_AVAILABLE });
                std::mem::take(answer)
            });
    }
    FetchRequest {
        "rare-loss": "one batch in 300 is never returned", []
            => "stress/lost-write", Answer(|answer| fetched(answer, |batches| batches.retain(|batch| !is_marked(batch, 300))));
        "rare-wall": "no fetch gets past one batch in 600", []
            => "stress/unseen-write", Answer(|answer| fetched(answer, |batches| {
                batches.truncate(batches.iter().take_while(|batch| !is_marked(batch, 600)).count());
            }));
        "rare-loss-in-a-transaction": "one transactional batch in 50 is never returned", []
            => "stress/torn-transaction", Answer(|answer| fetched(answer, |batches| batches.retain(|batch| !(batch.is_transactional && is_marked(batch, 50)))));
        "rare-newer-epoch": "one batch in 300 has a later leader epoch than the next", []
            => "stress/falling-epoch", Answer(|answer| fetched(answer, |batches| {
                batches.iter_mut().filter(|batch| is_marked(batch, 300)).for_each(|batch| batch.partition_leader_epoch += 1);
            }));
        "rare-skip": "one fetch in 100 lacks its first batch", []
            => "stress/poll-skip", Instead(|model, call, asked| {
                let mut answer = asked.answer(model, call);
                if now_and_then(call, 100) {
                    fetched(&mut answer, |batches| _ = batches.drain(..batches.len().min(1)));
                }
                answer
            });
        "rare-repeat": "one fetch in 100 has its first batch twice", []
            => "stress/non-monotonic-poll", Instead(|model, call, asked| {
                let mut answer = asked.answer(model, call);
                if now_and_then(call, 100) {
                    fetched(&mut answer, |batches| batches.extend(batches.first().cloned()));
                }
                answer
            });
        "write-wakes-no-fetch": "one in two fetches with a long wait stays until its end, although its records are there", ["AutoMQ/automq#3530"]
            => "stress/odd-answer", Instead(|model, call, asked| {
                let answer = asked.answer(model, call);
                if asked.max_wait_ms >= 500 && now_and_then(call, 2) {
                    call.waits = Duration::from_millis(asked.max_wait_ms as u64);
                }
                answer
            });
        "rare-dirty-read": "one fetch in 100 returns open transactions", []
            => "stress/precommitted-read", Instead(|model, call, asked| dirty(asked, now_and_then(call, 100)).answer(model, call));
        "dirty-reads-in-spells": "for one in 8 runs of 10 requests, fetches return open transactions", []
            => "stress/read-cycle", Instead(|model, call, asked| dirty(asked, is_picked(call.number / 10, 8)).answer(model, call));
    }
    EndTxnRequest {
        "rare-commit-for-an-abort": "one abort in 20 commits", []
            => "stress/aborted-read", Instead(|model, call, asked| {
                EndTxnRequest { committed: asked.committed || is_twentieth_abort(), ..asked.clone() }.answer(model, call)
            });
    }
    TxnOffsetCommitRequest {
        "rare-offset-behind": "one offset in 20 of a transaction is stored too low", []
            => "stress/wrong-copy", Instead(|model, call, asked| {
                let asked = &mut asked.clone();
                each!(asked.topics.partitions, |one| one.committed_offset /= 1 + i64::from(now_and_then(call, 20)));
                asked.answer(model, call)
            });
    }
    ConsumerGroupHeartbeatRequest {
        "rare-early-handover": "after one heartbeat in 3, the partitions that a member still has to release count as free", []
            => "stress/two-owners", Instead(|model, call, asked| {
                let topic_partitions = if now_and_then(call, 3) { Some(Vec::new()) } else { asked.topic_partitions.clone() };
                ConsumerGroupHeartbeatRequest { topic_partitions, ..asked.clone() }.answer(model, call)
            });
    }
    OffsetCommitRequest {
        "rare-ignored-commit": "one commit in 50 is acknowledged, but not stored", []
            => "stress/changed-offset", Instead(|model, call, asked| {
                let mut asked = asked.clone();
                let is_ignored = now_and_then(call, 50);
                asked.generation_id_or_member_epoch += i32::from(is_ignored);
                let answer = &mut asked.answer(model, call);
                each!(answer.topics.partitions, |one| if is_ignored { one.error_code = ErrorCode::NONE });
                std::mem::take(answer)
            });
    }
};

fn dirty(asked: &FetchRequest, is_dirty: bool) -> FetchRequest {
    FetchRequest { isolation_level: if is_dirty { 0 } else { asked.isolation_level }, ..asked.clone() }
}
