//! Consumer groups with broker-side assignment (KIP-848). The model assigns partitions round-robin.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use codec::ErrorCode;
use messages::owned::consumer_group_heartbeat_response::{Assignment, TopicPartitions};
use messages::owned::{ConsumerGroupHeartbeatRequest as Asked, ConsumerGroupHeartbeatResponse as Answer};
use regex_lite::Regex;

use super::groups::Identity;
use super::{Call, Done, Model, TopicId, access, cluster, default, message, millis, require};
use crate::driver::group::{JOINS, LEAVES, PAUSES};

/// The default of `group.consumer.session.timeout.ms`.
const SESSION: Duration = Duration::from_secs(45);

/// A member of such a group.
#[derive(Debug, Default)]
pub(super) struct Consumer {
    pub(super) group: String,
    pub(super) id: String,
    instance: Option<String>,
    epoch: i32,
    /// The topics that it has named, and those that its pattern matched when it joined.
    named: BTreeSet<String>,
    matched: BTreeSet<String>,
    rebalance_timeout: Duration,
    /// Since when it has had to release a partition, in real time.
    owes_since: Option<Instant>,
    /// The partitions that the member was assigned and has not released.
    held: BTreeSet<(TopicId, i32)>,
    /// Its last heartbeat, in real time: the model's clock jumps for the waits of other clients.
    heard: Option<Instant>,
}

impl Consumer {
    fn topics(&self) -> impl Iterator<Item = &String> {
        self.named.union(&self.matched)
    }

    fn is_in_time(&self) -> bool {
        self.heard.is_some_and(|heard| heard.elapsed() < SESSION)
            && self.owes_since.is_none_or(|since| since.elapsed() < self.rebalance_timeout)
    }
}

fn check_fields(call: &Call, asked: &Asked) -> Done {
    let has_id = call.version.0 == 0 || !asked.member_id.is_empty();
    let has_names = [&asked.instance_id, &asked.rack_id].iter().all(|name| name.as_deref() != Some(""));
    let subscribes = asked.subscribed_topic_names.is_some() || asked.subscribed_topic_regex.is_some();
    let fits_epoch = match asked.member_epoch {
        JOINS => {
            subscribes && asked.rebalance_timeout_ms != -1 && asked.topic_partitions.as_ref().is_some_and(Vec::is_empty)
        }
        PAUSES => asked.instance_id.is_some(),
        epoch => epoch >= LEAVES,
    };
    require(has_id && has_names && fits_epoch, ErrorCode::INVALID_REQUEST)
}

impl Model {
    pub(super) fn check_consumer(&self, group: &str, id: &str, epoch: i32) -> Done {
        let member = self.consumers.iter().find(|one| one.group == group && one.id == id);
        require(member.ok_or(ErrorCode::UNKNOWN_MEMBER_ID)?.epoch == epoch, ErrorCode::STALE_MEMBER_EPOCH)
    }

    /// The topic and the index of each partition that a group's members of this protocol hold.
    pub(super) fn held_by_consumers(&self, group: &str) -> BTreeSet<(String, i32)> {
        let held = self.consumers.iter().filter(|one| one.group == group).flat_map(|one| &one.held);
        let name = |id: &TopicId| Some(self.topics.iter().find(|(_, topic)| topic.id == *id)?.0.clone());
        held.filter_map(|(id, index)| Some((name(id)?, *index))).collect()
    }

    /// Whether a member of either protocol may commit offsets.
    pub(super) fn check_member(&mut self, call: &Call, group: &str, member @ (id, _): Identity, epoch: i32) -> Done {
        self.coordinates(call, cluster::GROUP, group)?;
        match (self.clock.now(), self.check_consumer(group, id, epoch)) {
            (now, Err(ErrorCode::UNKNOWN_MEMBER_ID)) => self.group(call, group)?.check_commit(member, epoch, now),
            (_, checked) => checked,
        }
    }

    pub(super) fn consumer_heartbeat(&mut self, call: &Call, asked: &Asked) -> Answer {
        self.hear_consumer(call, asked).unwrap_or_else(|error_code| Answer {
            error_code,
            error_message: message(error_code),
            ..default()
        })
    }

    fn hear_consumer(&mut self, call: &Call, asked: &Asked) -> Done<Answer> {
        let (group, epoch) = (&asked.group_id, asked.member_epoch);
        self.coordinates(call, cluster::GROUP, group)?;
        check_fields(call, asked)?;
        let named = asked.subscribed_topic_names.clone().map(BTreeSet::from_iter);
        named.iter().flatten().try_for_each(|topic| self.may(call, access::TOPIC, topic))?;
        let is_known = |name: &String| ["uniform", "range"].contains(&&**name);
        require(asked.server_assignor.as_ref().is_none_or(is_known), ErrorCode::UNSUPPORTED_ASSIGNOR)?;
        let pattern = asked
            .subscribed_topic_regex
            .as_ref()
            .filter(|text| !text.is_empty())
            .map(|text| Regex::new(&format!("^(?:{text})$")));
        let pattern = pattern.transpose().or(Err(ErrorCode::INVALID_REGULAR_EXPRESSION))?;
        let id = if asked.member_id.is_empty() { call.member_id() } else { asked.member_id.clone() };
        self.consumers.retain(Consumer::is_in_time);
        let own = self.consumers.iter().position(|one| one.group == *group && one.id == id);
        let at = own.unwrap_or(self.consumers.len());
        if own.is_none() {
            require(epoch == JOINS, ErrorCode::UNKNOWN_MEMBER_ID)?;
            let instance = asked.instance_id.clone();
            let is_taken =
                self.consumers.iter().any(|one| one.group == *group && instance.is_some() && one.instance == instance);
            require(!is_taken, ErrorCode::UNRELEASED_INSTANCE_ID)?;
            self.group(call, group)?.is_of_kip_848 = true;
            self.consumers.push(Consumer { group: group.clone(), id: id.clone(), instance, ..default() });
        }
        let member = &mut self.consumers[at];
        member.heard = Some(Instant::now());
        match epoch {
            LEAVES | PAUSES => {
                self.consumers.remove(at);
                return Ok(Answer { member_id: Some(id), member_epoch: epoch, ..default() });
            }
            JOINS => {
                member.epoch += 1;
                member.named = named.unwrap_or_default();
                member.rebalance_timeout = millis(asked.rebalance_timeout_ms);
                // Only the topics that exist now count.
                let matches = |name: &&String| pattern.as_ref().is_some_and(|pattern| pattern.is_match(name));
                member.matched = self.topics.keys().filter(matches).cloned().collect();
            }
            _ => {
                require(epoch == member.epoch, ErrorCode::FENCED_MEMBER_EPOCH)?;
                if let Some(named) = named.filter(|named| *named != member.named) {
                    member.named = named;
                    member.epoch += 1;
                }
            }
        }
        if let Some(kept) = &asked.topic_partitions {
            member
                .held
                .retain(|(id, index)| kept.iter().any(|one| one.topic_id == *id && one.partitions.contains(index)));
        }
        let (member_epoch, heartbeat_interval_ms) = (member.epoch, self.heartbeat_ms);
        let assignment = Some(self.assign(group, at));
        Ok(Answer { member_id: Some(id), member_epoch, heartbeat_interval_ms, assignment, ..default() })
    }

    /// Gives the consumer at this index those of its partitions that nobody else holds.
    fn assign(&mut self, group: &str, at: usize) -> Assignment {
        let mut topic_partitions = Vec::new();
        for name in Vec::from_iter(self.consumers[at].topics().cloned()) {
            let Some(topic) = self.topics.get(&name) else { continue };
            let members = || self.consumers.iter().enumerate().filter(|(_, one)| one.group == group);
            let readers: Vec<_> = members().filter(|(_, one)| one.topics().any(|topic| *topic == name)).collect();
            let is_due = |index: &i32| {
                let is_free = members().all(|(other, one)| other == at || !one.held.contains(&(topic.id, *index)));
                let is_of_classic = self.groups.get(group).is_some_and(|classic| classic.has_assigned(&name, *index));
                is_free && !is_of_classic && readers[*index as usize % readers.len()].0 == at
            };
            let partitions: Vec<i32> = (0..topic.logs.len() as i32).filter(is_due).collect();
            self.consumers[at].held.extend(partitions.iter().map(|index| (topic.id, *index)));
            if !partitions.is_empty() {
                topic_partitions.push(TopicPartitions { topic_id: topic.id, partitions });
            }
        }
        let member = &mut self.consumers[at];
        let owes = member.held.len() > topic_partitions.iter().map(|topic| topic.partitions.len()).sum();
        member.owes_since = owes.then(|| member.owes_since.unwrap_or_else(Instant::now));
        Assignment { topic_partitions }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use messages::owned::Request as _;

    #[test]
    fn a_silent_member_expires_after_45_seconds() {
        for (seconds, due) in [(30, ErrorCode::NONE), (46, ErrorCode::UNKNOWN_MEMBER_ID)] {
            let mut model = Model::new([].into(), vec![1]);
            let call = Call::new(Asked::API, Asked::KEY, codec::ApiVersion(1), 1);
            let mut asked = Asked {
                group_id: "g".to_owned(),
                member_id: "m".to_owned(),
                rebalance_timeout_ms: 1000,
                subscribed_topic_names: Some(Vec::new()),
                topic_partitions: Some(Vec::new()),
                ..default()
            };
            asked.member_epoch = model.consumer_heartbeat(&call, &asked).member_epoch;
            model.consumers[0].heard = Instant::now().checked_sub(Duration::from_secs(seconds));
            assert_eq!(model.consumer_heartbeat(&call, &asked).error_code, due);
        }
    }
}
