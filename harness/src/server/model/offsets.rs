//! The committed offsets of groups.

use codec::ErrorCode;
use messages::owned::{offset_commit_response::*, offset_fetch_request::*, offset_fetch_response::*, *};

use super::{Call, Done, Model, access, cluster, default, each, require};

/// The maximum length of an offset's metadata.
const LONGEST: usize = 4096;

impl Model {
    pub(super) fn check_offset(&mut self, topic: &str, partition: i32, metadata: &Option<String>) -> Done {
        self.log(topic, partition)?;
        require(metadata.as_ref().map_or(0, String::len) <= LONGEST, ErrorCode::OFFSET_METADATA_TOO_LARGE)
    }

    pub(super) fn commit_offsets(&mut self, call: &Call, asked: &OffsetCommitRequest) -> OffsetCommitResponse {
        let (group, id, generation) = (&asked.group_id, &asked.member_id, asked.generation_id_or_member_epoch);
        let is_alone = self.group(call, group).is_ok() && !self.has_members(group) && id.is_empty() && generation == -1;
        let allowed =
            if is_alone { Ok(()) } else { self.check_member(call, group, (id, &asked.group_instance_id), generation) };
        let topics = each(&asked.topics, |topic| {
            let name = allowed.and(self.name_of(call, &topic.name, call.id_since(10, topic.topic_id)));
            let partitions = each(&topic.partitions, |one| {
                let (partition_index, metadata) = (one.partition_index, one.committed_metadata.clone());
                let done = name.clone().and_then(|name| {
                    self.check_offset(&name, partition_index, &metadata)?;
                    let offsets = &mut self.group(call, group)?.offsets;
                    Ok(offsets
                        .insert((name, partition_index), (one.committed_offset, one.committed_leader_epoch, metadata)))
                });
                OffsetCommitResponsePartition { partition_index, error_code: ErrorCode::of(&done) }
            });
            OffsetCommitResponseTopic { name: topic.name.clone(), topic_id: topic.topic_id, partitions }
        });
        OffsetCommitResponse { topics, ..default() }
    }

    pub(super) fn fetch_offsets(&self, call: &Call, asked: &OffsetFetchRequest) -> OffsetFetchResponse {
        if call.version.0 >= 8 {
            let groups = each(&asked.groups, |group| self.offsets_of(call, group, asked.require_stable));
            return OffsetFetchResponse { groups, ..default() };
        }
        // Earlier versions have one group, in structs of their own.
        let topic = |OffsetFetchRequestTopic { name, partition_indexes }| OffsetFetchRequestTopics {
            name,
            partition_indexes,
            ..default()
        };
        let topics = asked.topics.clone().map(|topics| topics.into_iter().map(topic).collect());
        let group = OffsetFetchRequestGroup { group_id: asked.group_id.clone(), topics, ..default() };
        let group = self.offsets_of(call, &group, asked.require_stable);
        let topics = each(&group.topics, |topic| {
            let partitions = each(&topic.partitions, |one| {
                let OffsetFetchResponsePartitions {
                    partition_index,
                    committed_offset,
                    committed_leader_epoch,
                    metadata,
                    error_code,
                } = one.clone();
                OffsetFetchResponsePartition {
                    partition_index,
                    committed_offset,
                    committed_leader_epoch,
                    metadata,
                    error_code,
                }
            });
            OffsetFetchResponseTopic { name: topic.name.clone(), partitions }
        });
        OffsetFetchResponse { topics, error_code: group.error_code, ..default() }
    }

    fn offsets_of(&self, call: &Call, asked: &OffsetFetchRequestGroup, stable: bool) -> OffsetFetchResponseGroup {
        let (id, served) = (&asked.group_id, self.coordinates(call, cluster::GROUP, &asked.group_id));
        let asker = asked.member_id.as_ref().filter(|_| self.groups.get(id).is_some_and(|group| group.is_of_kip_848));
        let served = served.and(asker.map_or(Ok(()), |member| self.check_consumer(id, member, asked.member_epoch)));
        let offsets = self.groups.get(id).filter(|_| served.is_ok()).map(|group| &group.offsets);
        let partition = |topic: &str, partition_index: i32| {
            let place = (topic.to_owned(), partition_index);
            let done = served
                .and(self.may(call, access::TOPIC, topic))
                .and(require(!stable || !self.is_unstable(id, &place), ErrorCode::UNSTABLE_OFFSET_COMMIT));
            let committed = offsets.and_then(|offsets| offsets.get(&place)).filter(|_| done.is_ok());
            let (committed_offset, committed_leader_epoch, metadata) =
                committed.cloned().unwrap_or((-1, -1, Some(String::new())));
            let error_code = ErrorCode::of(&done);
            OffsetFetchResponsePartitions {
                partition_index,
                committed_offset,
                committed_leader_epoch,
                metadata,
                error_code,
            }
        };
        let seen = offsets.into_iter().flatten().filter(|((topic, _), _)| self.may(call, access::TOPIC, topic).is_ok());
        let topics = match &asked.topics {
            // Version 1 has no error for the whole group, so each partition carries it.
            Some(_) if served.is_err() && call.version.0 > 1 => Vec::new(),
            Some(topics) => each(topics, |topic| {
                let name = self.name_of(call, &topic.name, call.id_since(10, topic.topic_id)).unwrap_or_default();
                let partitions = each(&topic.partition_indexes, |index| partition(&name, *index));
                OffsetFetchResponseTopics { name: topic.name.clone(), topic_id: topic.topic_id, partitions }
            }),
            None => each(&Vec::from_iter(seen), |((name, index), _)| {
                let topic_id = self.topics.get(name).map(|topic| topic.id).unwrap_or_default();
                OffsetFetchResponseTopics { name: name.clone(), topic_id, partitions: vec![partition(name, *index)] }
            }),
        };
        OffsetFetchResponseGroup { group_id: id.clone(), topics, error_code: ErrorCode::of(&served) }
    }
}
