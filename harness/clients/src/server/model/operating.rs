//! What an operator or the passing of time does to all topics and groups, whatever their names.

use std::collections::{BTreeMap, BTreeSet};

use super::cluster::{GROUP, TRANSACTION};
use super::{Model, Move};

impl Model {
    /// Adds a topic whose earlier records are deleted.
    pub fn add_topic_from(&mut self, name: &str, partitions: usize, start: i64) {
        let mut logs = self.spread(0..partitions, usize::MAX);
        logs.iter_mut().for_each(|log| (log.start, log.end) = (start, start));
        self.add_topic(name, logs);
    }

    /// Gives a group one offset in each partition of a topic.
    pub fn commit_all(&mut self, group: &str, topic: &str, offset: i64) {
        for partition in (0..).take(self.logs(topic).len()) {
            let offsets = &mut self.groups.entry(group.to_owned()).or_default().offsets;
            offsets.write(None, (topic.to_owned(), partition), (offset, -1, String::new()));
        }
    }

    /// The offsets of each group in a topic, by partition.
    pub fn offsets_in(&self, topic: &str) -> Vec<BTreeMap<i32, i64>> {
        self.groups.values().map(|group| group.offsets.of_topic(topic)).collect()
    }

    /// The ids of all members, and the transactional ids.
    pub fn identities(&self) -> BTreeSet<String> {
        self.groups.values().flat_map(|group| group.member_ids()).chain(self.transactions.keys().cloned()).collect()
    }

    /// Removes the members, and aborts the open transactions, as their timeouts would.
    pub fn time_out(&mut self, spared: &BTreeSet<String>) {
        let now = self.clock.now();
        self.groups.values_mut().for_each(|group| group.keep_only(spared, &self.topics, now));
        for (_, transaction) in self.transactions.iter_mut().filter(|(id, _)| !spared.contains(*id)) {
            transaction.deadline = transaction.deadline.and(Some(now));
        }
        self.abort_overdue();
    }

    /// Moves the leaders and coordinators of one node, or of each, to the next node.
    pub fn hand_over(&mut self, from: Option<i32>) {
        let up = self.up.clone();
        let next = |node: i32| {
            let next = up.iter().copied().find(|other| *other > node).unwrap_or(up[0]);
            from.is_none_or(|from| from == node).then_some(next)
        };
        for log in self.topics.values_mut().flat_map(|topic| &mut topic.logs) {
            next(log.leader()).into_iter().for_each(|to| log.elect(to));
        }
        let of_group =
            |group: &String| Some(Move::Group { group: group.clone(), to: next(self.coordinator(GROUP, group))? });
        let of_transaction = |id: &String| {
            Some(Move::Transaction { transaction: id.clone(), to: next(self.coordinator(TRANSACTION, id))? })
        };
        let moves = self.groups.keys().filter_map(of_group).chain(self.transactions.keys().filter_map(of_transaction));
        Vec::from_iter(moves).iter().for_each(|one| self.apply(one));
    }
}
