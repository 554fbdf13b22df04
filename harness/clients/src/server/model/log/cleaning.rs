//! Retention and compaction.

use std::collections::{BTreeMap, BTreeSet};

use records::{Codec, OwnedRecord};

use super::{Kept, Log, Standing, can_rebuild, encoded, set_attribute};
use crate::server::model::Settings;

/// The attribute of a batch whose base timestamp says when its tombstones or its marker may go (KIP-534).
const HAS_DELETE_HORIZON: u8 = 1 << 6;
/// The default of `delete.retention.ms`.
const TOMBSTONE_MS: i64 = 86_400_000;

impl Log {
    /// Applies the topic's retention and compaction settings.
    pub(crate) fn tidy(&mut self, settings: &Settings, now: i64) {
        let set = |name: &str| settings.get(name)?.parse().ok().filter(|value: &i64| *value >= 0);
        let policy = settings.get("cleanup.policy").map_or("delete", String::as_str);
        if policy.contains("delete") {
            set("retention.ms").into_iter().for_each(|age| self.retain_since(now.saturating_sub(age)));
            set("retention.bytes").into_iter().for_each(|most| self.retain_bytes(most));
        }
        if policy.contains("compact") {
            self.compact(now.saturating_add(set("delete.retention.ms").unwrap_or(TOMBSTONE_MS)));
        }
    }

    fn retain_since(&mut self, time: i64) {
        let first = self.batches.iter().find(|kept| kept.batch.max_timestamp >= time);
        self.start = self.start.max(first.map_or(self.end, |kept| kept.batch.base_offset));
    }

    fn retain_bytes(&mut self, most: i64) {
        let mut left: usize = self.batches.iter().map(|kept| kept.bytes.len()).sum();
        for kept in &self.batches {
            left -= kept.bytes.len();
            if left as i64 >= most {
                self.start = self.start.max(kept.end());
            }
        }
    }

    /// Keeps the last record of each key, in the segments that are closed and before any open transaction. They become one.
    fn compact(&mut self, horizon: i64) {
        let (first, limit) = (self.segment(self.start).start, self.segment(self.stable_end()).start);
        if limit <= self.compacted.max(self.start) {
            return;
        }
        let latest = self.latest_offsets(limit);
        let is_latest = |one: &OwnedRecord| one.key.is_some() && latest.get(&one.key) <= Some(&one.offset);
        if self.within(first..limit).any(|kept| kept.stops_cleaner(is_latest)) {
            return;
        }
        // The producers whose current transaction has a batch here.
        let mut writing = BTreeSet::new();
        for mut kept in std::mem::take(&mut self.batches) {
            let (id, offset) = (kept.batch.producer_id, kept.batch.base_offset);
            if !(first..limit).contains(&offset) {
                self.batches.push(kept);
                continue;
            }
            if !kept.batch.is_control {
                writing.extend(kept.batch.is_transactional.then_some(id));
                let counts = self.standing(&kept.batch) == Standing::Committed;
                kept.retain(|record| counts && is_latest(record), horizon);
            } else if !writing.remove(&id) {
                self.aborted.retain(|(.., marker)| *marker != offset);
                kept.rewrite(Some(horizon));
            }
            // The last batch of a producer holds its sequence number.
            if !kept.batch.records.is_empty() || self.producers.get(&id).is_some_and(|one| one.wrote_last(offset)) {
                self.batches.push(kept);
            }
        }
        self.segments.retain(|base| *base <= first || *base >= limit);
        self.indexed.retain(|offset| *offset >= limit);
        self.compacted = limit;
    }

    /// The offset of each key's last committed record before a limit.
    fn latest_offsets(&self, limit: i64) -> BTreeMap<Option<Vec<u8>>, i64> {
        let batches = self.within(self.start..limit).map(|kept| &kept.batch);
        let committed = batches.filter(|batch| !batch.is_control && self.standing(batch) == Standing::Committed);
        let records = committed.flat_map(|batch| &batch.records).filter(|record| record.offset >= self.start);
        records.map(|record| (record.key.clone(), record.offset)).collect()
    }
}

impl Kept {
    fn stops_cleaner(&self, stays: impl Fn(&OwnedRecord) -> bool) -> bool {
        let records = &self.batch.records;
        let is_intact = records.iter().all(|record| stays(record) && record.value.is_some());
        !can_rebuild(&self.batch) && !is_intact && records.iter().any(stays)
    }

    fn retain(&mut self, stays: impl Fn(&OwnedRecord) -> bool, horizon: i64) {
        let removed = self.batch.records.extract_if(.., |record| !stays(record)).count();
        let has_tombstone = self.batch.records.iter().any(|record| record.value.is_none());
        if removed > 0 || has_tombstone {
            self.rewrite(has_tombstone.then_some(horizon));
        }
    }

    fn rewrite(&mut self, horizon: Option<i64>) {
        let batch = &mut self.batch;
        let times = || batch.records.iter().map(|record| record.timestamp);
        batch.base_timestamp = horizon.or(times().next()).unwrap_or(-1);
        match times().max() {
            Some(latest) => batch.max_timestamp = latest,
            None => batch.codec = Codec::None,
        }
        self.bytes = encoded(batch);
        if horizon.is_some() && batch.magic == 2 {
            set_attribute(&mut self.bytes, HAS_DELETE_HORIZON, true);
        }
    }
}
