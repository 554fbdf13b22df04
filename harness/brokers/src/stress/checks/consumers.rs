//! Checks the consumers of a real client: they go on reading, and commit what they say.

use std::collections::BTreeMap;

use super::Found;
use super::progress::calm;
use crate::stress::event::{SECOND, Time};
use crate::stress::load::ReadBack;
use crate::stress::view::{Fate, View};

/// A commit may leave out a partition that a rebalance has taken away. That cannot explain so many commits in a row, over a
/// time that is longer than the session of a member.
const IN_A_ROW: usize = 5;
const LONGER_THAN_A_SESSION: Time = 15 * SECOND;

pub fn stopped_consumer(view: &View) -> Found {
    let mut found = Found::default();
    for &(at, missing) in &view.awaited {
        let Some((partition, offset)) = missing else { continue };
        found.add(at, 0_u32, || {
            let (name, seconds) = (view.name(partition), view.patience / SECOND);
            (format!("a consumer did not return offset {offset} of {name} in {seconds} s without a fault"), vec![at])
        });
    }
    found
}

pub fn wrong_commit(view: &View) -> Found {
    let mut found = Found::default();
    let mut behind: BTreeMap<_, Vec<Time>> = BTreeMap::new();
    for one @ &ReadBack { at, partition, offset, returned, .. } in &view.read_backs {
        let name = view.name(partition);
        if let Some(unread) = first_unread(view, one) {
            let what = || format!("the group's offset for {name} is {offset}, but no member has got offset {unread}");
            found.add(at, 0_u32, || (what(), vec![at]));
        }
        if offset >= returned {
            behind.remove(&partition);
            continue;
        }
        let row = behind.entry(partition).or_default();
        row.push(at);
        if row.len() >= IN_A_ROW && calm(view, row[0], at) >= LONGER_THAN_A_SESSION {
            let row = std::mem::take(row);
            found.add(at, 0_u32, || (format!("the coordinator lacks {} commits in a row for {name}", row.len()), row));
        }
    }
    found
}

/// The first record that a commit passes over. It may pass markers and aborted records.
fn first_unread(view: &View, commit: &ReadBack) -> Option<i64> {
    let order = &view.order[usize::from(commit.partition)];
    let later = &order[order.partition_point(|one| one.end() <= commit.reached)..];
    let first = later.iter().find(|one| view.fate(view.send_of(one)) != Fate::Void)?;
    Some(first.offset.max(commit.reached)).filter(|first| *first < commit.offset)
}
