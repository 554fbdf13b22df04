//! Checks that no partition has two owners in one group.
//!
//! A member may have been evicted without knowing it. So it counts as an owner only up to the start of a commit that
//! succeeded, which proves that it was still in the group.

use std::collections::BTreeMap;

use super::Found;
use crate::stress::event::{Phase, Time};
use crate::stress::load::SetOffset;
use crate::stress::view::View;

pub fn two_owners(view: &View) -> Found {
    // The last commit of each ownership, by its group, partition and start.
    let mut proven: BTreeMap<_, &SetOffset> = BTreeMap::new();
    for commit in view.set_offsets.iter().filter(|set| set.phase == Phase::Ok && set.transaction.is_none()) {
        let all = view.owns.get(&commit.process).map_or(&[][..], Vec::as_slice);
        let owned = all[..all.partition_point(|owns| owns.at < commit.at)].last();
        if let Some(since) = owned.and_then(|owns| owns.partitions.get(&commit.of.1)) {
            proven.insert((commit.of, *since), commit);
        }
    }
    let mut found = Found::default();
    let mut longest: Option<(Time, &SetOffset)> = None;
    for ((of, since), commit) in proven {
        longest.take_if(|(_, last)| last.of != of || last.at < since);
        if let Some((earlier, last)) = longest {
            found.add(since, 0_u32, || {
                let what = format!("a member got {} while another still owned it, and both committed", view.name(of.1));
                (what, [earlier, since, last.at, commit.at].into_iter().chain(last.done).chain(commit.done).collect())
            });
        }
        longest = longest.filter(|(_, last)| last.at > commit.at).or(Some((since, commit)));
    }
    found
}
