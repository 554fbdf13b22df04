//! The offsets that groups have committed for the known topics.

use std::collections::BTreeMap;

use messages::owned::{Request as _, *};

use super::topics::Topics;
use super::transactions::{Producer, Transactions, producer_of};
use super::{Answered, Found, Item, METADATA_FIELD, Micros, Sent, error_of, is_refusal, is_true, items};
use base::case::expect::Datum;

const RULE: &str = "changed-offset";

/// A group, the name of a topic, and a partition.
type Key = (String, String, i64);

#[derive(Default)]
pub(super) struct Commits {
    /// Those that the broker has not refused, in the order in which they were sent.
    by_partition: BTreeMap<Key, Vec<Commit>>,
    /// Whether a request may have removed offsets, or has put them where the checker cannot follow.
    may_have_removed: bool,
    /// Whether an offset may be there that the checker does not know.
    has_missed_some: bool,
}

struct Commit {
    sent: Micros,
    confirmed: Option<Micros>,
    offset: Option<i64>,
    leader_epoch: i64,
    metadata: String,
    /// Its producer, if it is a part of a transaction.
    producer: Option<Producer>,
}

fn key(group: Datum, item: &Item, topics: &Topics) -> Option<Key> {
    Some((group.text_of("GroupId")?.to_owned(), topics.get(item.topic)?.name.clone(), item.index))
}

impl Commits {
    pub fn send(&mut self, sent: Sent, topics: &Topics) {
        match sent.api {
            OffsetCommitRequest::API | TxnOffsetCommitRequest::API => {
                self.may_have_removed |= sent.body.number_of("RetentionTimeMs").is_some_and(|time| time != -1)
                    || sent.api == OffsetCommitRequest::API && sent.version < 2;
                items(sent.body).iter().for_each(|item| self.add(sent, item, topics));
            }
            OffsetDeleteRequest::API | DeleteGroupsRequest::API | DeleteTopicsRequest::API => {
                self.may_have_removed = true
            }
            _ => {}
        }
    }

    fn add(&mut self, sent: Sent, item: &Item, topics: &Topics) {
        let Some(key) = key(sent.body, item, topics) else { return self.has_missed_some = true };
        self.by_partition.entry(key).or_default().push(Commit {
            sent: sent.at,
            confirmed: None,
            offset: item.body.number_of("CommittedOffset"),
            leader_epoch: item.body.number_of("CommittedLeaderEpoch").unwrap_or(-1),
            metadata: item.body.text_of("CommittedMetadata").unwrap_or_default().to_owned(),
            producer: producer_of(sent.body),
        });
    }

    pub fn receive(&mut self, answered: Answered, topics: &Topics, transactions: &Transactions, found: &mut Found) {
        match answered.request.api {
            OffsetCommitRequest::API | TxnOffsetCommitRequest::API => self.confirm(answered, topics),
            // Version 0 reads from another store.
            OffsetFetchRequest::API if answered.request.version > 0 && !self.has_missed_some => {
                // Before version 8, only the request names the group.
                let groups = answered.body.elements_of("Groups").map(|group| (group, group));
                for (named, group) in groups.chain([(answered.request.body, answered.body)]) {
                    for item in items(group).iter().filter(|item| error_of(group) == 0 && error_of(item.body) == 0) {
                        let Some(key) = key(named, item, topics) else { continue };
                        let commits = self.by_partition.get(&key).map_or(&[][..], Vec::as_slice);
                        self.check(commits, item.body, answered.request, transactions, found);
                    }
                }
            }
            _ => {}
        }
    }

    fn confirm(&mut self, Answered { request, body, at, .. }: Answered, topics: &Topics) {
        let asked = items(request.body);
        for result in items(body).iter().filter(|result| result.among(&asked).is_some()) {
            let Some(commits) = key(request.body, result, topics).and_then(|key| self.by_partition.get_mut(&key))
            else {
                continue;
            };
            match error_of(result.body) {
                0 => commits.iter_mut().filter(|one| one.sent == request.at).for_each(|one| one.confirmed = Some(at)),
                code if is_refusal(code) => commits.retain(|one| one.sent != request.at),
                _ => {}
            }
        }
    }

    fn check(&self, commits: &[Commit], result: Datum, request: Sent, transactions: &Transactions, found: &mut Found) {
        let Some(offset) = result.number_of("CommittedOffset") else { return };
        let may_count =
            |commit: &&Commit| commit.producer.is_none() || transactions.may_commit(commit.producer, commit.sent);
        let same = Vec::from_iter(commits.iter().filter(may_count).filter(|commit| commit.offset == Some(offset)));
        // Without RequireStable, a broker may answer before it has the marker of a transaction.
        let counts_since = |commit: &Commit| match commit.producer {
            None => commit.confirmed,
            Some(_) if is_true(request.body, "RequireStable") => {
                commit.confirmed.and(transactions.commit_time(commit.producer, commit.sent))
            }
            Some(_) => None,
        };
        let last = commits.iter().rfind(|commit| counts_since(commit).is_some_and(|time| time < request.at));
        let last = last.filter(|_| !self.may_have_removed);
        // A transaction that ends later, or a request that was still open, may have replaced it.
        let is_outdated = |commit: &&Commit| {
            commit.producer.is_none() && last.is_some_and(|last| commit.confirmed.is_some_and(|time| time < last.sent))
        };
        if same.is_empty() && offset != -1 {
            found.add(RULE, "CommittedOffset", format!("the group has offset {offset}, which nobody committed"));
        } else if let Some(due) = last.and_then(|last| last.offset).filter(|_| same.iter().all(is_outdated)) {
            let what = format!("the group has offset {offset}, but it committed {due}");
            found.add_unless_lag(true, RULE, "CommittedOffset", what);
        } else if offset != -1 {
            let epoch = result.number_of("CommittedLeaderEpoch").unwrap_or(-1);
            if epoch != -1 && same.iter().all(|commit| commit.leader_epoch != epoch) {
                found.add(
                    RULE,
                    "CommittedLeaderEpoch",
                    format!("the offset has leader epoch {epoch}, which nobody committed"),
                );
            } else if same.iter().all(|commit| commit.metadata != result.text_of(METADATA_FIELD).unwrap_or_default()) {
                found.add(RULE, METADATA_FIELD, "the offset has other metadata than was committed".to_owned());
            }
        }
    }
}
