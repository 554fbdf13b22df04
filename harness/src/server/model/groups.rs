//! Groups of the classic protocol, in which the leader assigns partitions.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use codec::ErrorCode;
use messages::owned::{delete_groups_response::*, join_group_request::*, join_group_response::*};
use messages::owned::{leave_group_response::*, *};

use super::{Call, Done, Model, Place, access, cluster, default, each, millis, require};
use crate::driver::group::{unversioned, versioned};

/// An upper bound on the wait for other members.
const WAITS: Duration = Duration::from_secs(1_800);

/// An offset, and the leader epoch and the metadata that came with it.
pub(super) type Committed = (i64, i32, Option<String>);

/// A member id, and the instance id of a static member.
pub(super) type Identity<'i> = (&'i str, &'i Option<String>);

/// A group. Its first member leads it.
#[derive(Debug, Default)]
pub(super) struct Group {
    generation: i32,
    members: Vec<Member>,
    /// The start time of the rebalance in progress, if any.
    rebalance: Option<Instant>,
    /// Whether the leader has sent the assignments of this generation.
    is_assigned: bool,
    /// Member ids that were issued but not yet used to join.
    promised: BTreeSet<String>,
    pub(super) offsets: BTreeMap<Place, Committed>,
    protocol_type: String,
    /// Whether the last member to join used the protocol of KIP-848.
    pub(super) is_of_kip_848: bool,
}

#[derive(Debug)]
struct Member {
    id: String,
    /// The instance id that identifies a static member across restarts.
    instance: Option<String>,
    protocols: Vec<JoinGroupRequestProtocol>,
    assignment: Vec<u8>,
    /// The number of its JoinGroup request. Cleared by the next rebalance.
    joined: Option<u64>,
    session: Duration,
    rebalance_timeout: Duration,
    /// The time of its last request. While a request waits, this is the end of the wait.
    heard: Instant,
}

impl Member {
    fn metadata(&self, protocol: &str) -> Option<&Vec<u8>> {
        self.protocols.iter().find(|own| own.name == protocol).map(|own| &own.metadata)
    }

    fn is_instance(&self, instance: &Option<String>) -> bool {
        instance.is_some() && self.instance == *instance
    }
}

impl Group {
    pub(super) fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    /// Whether a classic member has this partition.
    pub(super) fn has_assigned(&self, topic: &str, index: i32) -> bool {
        let all =
            self.members.iter().filter_map(|member| unversioned::<ConsumerProtocolAssignment>(&member.assignment));
        all.flat_map(|own| own.assigned_partitions).any(|one| one.topic == topic && one.partitions.contains(&index))
    }

    fn member(&mut self, id: &str) -> Done<&mut Member> {
        self.members.iter_mut().find(|member| member.id == id).ok_or(ErrorCode::UNKNOWN_MEMBER_ID)
    }

    /// Fences a static member that another has replaced.
    fn check_instance(&self, (id, instance): Identity) -> Done {
        let is_replaced = self.members.iter().any(|member| member.is_instance(instance) && member.id != id);
        require(id.is_empty() || !is_replaced, ErrorCode::FENCED_INSTANCE_ID)
    }

    /// The leader's first protocol that all members support.
    fn protocol(&self) -> Option<&String> {
        let is_shared = |name: &&String| self.members.iter().all(|member| member.metadata(name).is_some());
        self.members.first()?.protocols.iter().map(|own| &own.name).find(is_shared)
    }

    /// Validates the member id, its instance id and the generation, and renews the member's session.
    pub(super) fn check(&mut self, (id, instance): Identity, generation: i32, now: Instant) -> Done {
        self.expire(now);
        self.check_instance((id, instance))?;
        self.member(id)?.heard = now;
        require(generation == self.generation, ErrorCode::ILLEGAL_GENERATION)
    }

    /// Like `check`. A member may commit during a rebalance, but not between its end and the assignment.
    pub(super) fn check_commit(&mut self, member: Identity, generation: i32, now: Instant) -> Done {
        let exists = self.generation > 0 || self.is_of_kip_848 || !self.offsets.is_empty();
        require(exists, ErrorCode::ILLEGAL_GENERATION)?;
        self.check(member, generation, now)?;
        require(self.is_assigned || self.rebalance.is_some(), ErrorCode::REBALANCE_IN_PROGRESS)
    }

    pub(super) fn renew_sessions(&mut self, now: Instant) {
        self.members.iter_mut().for_each(|member| member.heard = now);
    }

    /// The ends of the sessions and of the rebalance.
    pub(super) fn timeouts(&self) -> impl Iterator<Item = Instant> {
        self.members.iter().map(|member| member.heard + member.session).chain(self.end_of_rebalance())
    }

    fn end_of_rebalance(&self) -> Option<Instant> {
        Some(self.rebalance? + self.members.iter().map(|member| member.rebalance_timeout).max()?)
    }

    /// Asks all members to join again.
    pub(super) fn rebalance(&mut self, now: Instant) {
        self.members.iter_mut().for_each(|member| member.joined = None);
        self.rebalance = (!self.is_empty()).then_some(now);
    }

    pub(super) fn if_stable(&mut self, now: Instant) -> Option<(i32, usize)> {
        self.expire(now);
        (self.is_assigned && self.rebalance.is_none()).then_some((self.generation, self.members.len()))
    }

    /// Removes all members.
    pub(super) fn evict(&mut self, now: Instant) {
        self.members.clear();
        self.promised.clear();
        self.rebalance(now);
    }

    /// Removes members whose session has timed out.
    fn expire(&mut self, now: Instant) {
        if self.members.extract_if(.., |member| member.heard + member.session <= now).count() > 0 {
            self.rebalance(now);
        }
    }

    /// Starts the next generation once all members have joined or the rebalance has timed out.
    fn settle(&mut self, now: Instant) {
        let Some(end) = self.end_of_rebalance() else { return };
        if self.members.iter().all(|member| member.joined.is_some()) || now >= end {
            self.members.retain(|member| member.joined.is_some());
            self.members.iter_mut().for_each(|member| member.assignment.clear());
            self.generation += 1;
            (self.rebalance, self.is_assigned) = (None, false);
        }
    }

    /// Enters a member and returns its id. It is called again while the request waits.
    fn join(&mut self, call: &Call, asked: &JoinGroupRequest, now: Instant) -> Done<String> {
        if let Some(waiting) = self.members.iter().find(|member| member.joined == Some(call.number)) {
            return Ok(waiting.id.clone());
        }
        self.expire(now);
        let agrees = |member: &Member| asked.protocols.iter().any(|own| member.metadata(&own.name).is_some());
        let has_protocol = !asked.protocol_type.is_empty() && !asked.protocols.is_empty();
        let has_type = self.is_empty() || self.protocol_type == asked.protocol_type;
        require(has_protocol && has_type && self.members.iter().all(agrees), ErrorCode::INCONSISTENT_GROUP_PROTOCOL)?;
        self.check_instance((&asked.member_id, &asked.group_instance_id))?;
        (self.protocol_type, self.is_of_kip_848) = (asked.protocol_type.clone(), false);
        let (new, instance) = (call.member_id(), &asked.group_instance_id);
        if asked.member_id.is_empty()
            && let Some(member) = self.members.iter_mut().find(|member| member.is_instance(instance))
        {
            // A restarted static member keeps its partitions.
            (member.id, member.joined) = (new.clone(), Some(call.number));
            return Ok(new);
        }
        if asked.member_id.is_empty() && call.version.0 >= 4 && instance.is_none() {
            self.promised.insert(new);
            return Err(ErrorCode::MEMBER_ID_REQUIRED);
        }
        let id = if asked.member_id.is_empty() { new } else { asked.member_id.clone() };
        if self.member(&id).is_err() {
            require(asked.member_id.is_empty() || self.promised.remove(&id), ErrorCode::UNKNOWN_MEMBER_ID)?;
            self.members.push(Member {
                id: id.clone(),
                instance: instance.clone(),
                protocols: Vec::new(),
                assignment: Vec::new(),
                joined: None,
                session: millis(asked.session_timeout_ms),
                rebalance_timeout: millis(asked.rebalance_timeout_ms.max(1)),
                heard: now,
            });
        }
        if self.rebalance.is_none() {
            self.rebalance(now);
        }
        let member = self.member(&id)?;
        (member.joined, member.protocols) = (Some(call.number), asked.protocols.clone());
        Ok(id)
    }

    /// Removes a member by its id, or a static one by its instance.
    fn leave(&mut self, id: &str, instance: &Option<String>, now: Instant) -> Done {
        self.check_instance((id, instance))?;
        let is_it = |member: &Member| if id.is_empty() { member.is_instance(instance) } else { member.id == id };
        self.members.remove(self.members.iter().position(is_it).ok_or(ErrorCode::UNKNOWN_MEMBER_ID)?);
        self.rebalance(now);
        Ok(())
    }
}

impl Call {
    /// The id for a member that joins with this request.
    pub(super) fn member_id(&self) -> String {
        format!("member-{}", self.number)
    }
}

/// Removes these partitions from a classic member's assignment. In a mixed group, each stays with its first owner.
fn without(assignment: &[u8], held: &BTreeSet<(String, i32)>) -> Vec<u8> {
    let Some(mut own) = unversioned::<ConsumerProtocolAssignment>(assignment).filter(|_| !held.is_empty()) else {
        return assignment.to_vec();
    };
    for one in &mut own.assigned_partitions {
        one.partitions.retain(|index| !held.contains(&(one.topic.clone(), *index)));
    }
    versioned(&own)
}

impl Model {
    /// Returns a group, which may be new, if the called node coordinates it.
    pub(super) fn group(&mut self, call: &Call, id: &str) -> Done<&mut Group> {
        self.coordinates(call, cluster::GROUP, id)?;
        Ok(self.groups.entry(id.to_owned()).or_default())
    }

    /// Like `group`, for the requests of members. Only commits may use the empty id.
    fn named_group(&mut self, call: &Call, id: &str) -> Done<&mut Group> {
        require(!id.is_empty(), ErrorCode::INVALID_GROUP_ID)?;
        self.group(call, id)
    }

    /// Whether a group has members of either protocol.
    pub(super) fn has_members(&self, id: &str) -> bool {
        self.groups.get(id).is_some_and(|group| !group.is_empty()) || self.has_consumers(id)
    }

    fn has_consumers(&self, id: &str) -> bool {
        self.consumers.iter().any(|member| member.group == id)
    }

    pub(super) fn join_group(&mut self, call: &mut Call, asked: &JoinGroupRequest) -> JoinGroupResponse {
        self.join(call, asked).unwrap_or_else(|error_code| {
            let member_id = if error_code == ErrorCode::MEMBER_ID_REQUIRED { call.member_id() } else { String::new() };
            JoinGroupResponse { error_code, member_id, ..default() }
        })
    }

    fn join(&mut self, call: &mut Call, asked: &JoinGroupRequest) -> Done<JoinGroupResponse> {
        self.may(call, access::GROUP, &asked.group_id)?;
        require(!asked.group_id.is_empty(), ErrorCode::INVALID_GROUP_ID)?;
        require(
            asked.protocol_type == "consumer" || !self.has_consumers(&asked.group_id),
            ErrorCode::INCONSISTENT_GROUP_PROTOCOL,
        )?;
        require((6_000..=1_800_000).contains(&asked.session_timeout_ms), ErrorCode::INVALID_SESSION_TIMEOUT)?;
        let (now, group) = (self.clock.now(), self.group(call, &asked.group_id)?);
        let member_id = group.join(call, asked, now)?;
        group.settle(now);
        call.waits = if group.rebalance.is_some() { WAITS } else { Duration::ZERO };
        group.member(&member_id)?.heard = now + call.waits;
        let (leader, protocol) = (&group.members[0], group.protocol().cloned().unwrap_or_default());
        let members = group.members.iter().filter(|_| leader.id == member_id).map(|member| {
            let metadata = member.metadata(&protocol).cloned().unwrap_or_default();
            JoinGroupResponseMember {
                member_id: member.id.clone(),
                group_instance_id: member.instance.clone(),
                metadata,
            }
        });
        Ok(JoinGroupResponse {
            skip_assignment: call.version.0 >= 9 && group.is_assigned && leader.id == member_id,
            generation_id: group.generation,
            leader: leader.id.clone(),
            members: members.collect(),
            protocol_type: Some(group.protocol_type.clone()),
            protocol_name: Some(protocol),
            member_id,
            ..default()
        })
    }

    pub(super) fn sync_group(&mut self, call: &mut Call, asked: &SyncGroupRequest) -> SyncGroupResponse {
        let now = self.clock.now();
        let held = self.held_by_consumers(&asked.group_id);
        let synced = self.named_group(call, &asked.group_id).and_then(|group| {
            group.check((&asked.member_id, &asked.group_instance_id), asked.generation_id, now)?;
            let has_type = asked.protocol_type.as_ref().is_none_or(|kind| *kind == group.protocol_type);
            let has_name = asked.protocol_name.as_ref().is_none_or(|name| Some(name) == group.protocol());
            require(has_type && has_name, ErrorCode::INCONSISTENT_GROUP_PROTOCOL)?;
            require(group.rebalance.is_none(), ErrorCode::REBALANCE_IN_PROGRESS)?;
            if group.members[0].id == asked.member_id {
                group.is_assigned = true;
                for one in &asked.assignments {
                    _ = group.member(&one.member_id).map(|member| member.assignment = without(&one.assignment, &held));
                }
            }
            call.waits = if group.is_assigned { Duration::ZERO } else { WAITS };
            let member = group.member(&asked.member_id)?;
            member.heard = now + call.waits;
            let (protocol_type, protocol_name) = (asked.protocol_type.clone(), asked.protocol_name.clone());
            Ok(SyncGroupResponse { assignment: member.assignment.clone(), protocol_type, protocol_name, ..default() })
        });
        synced.unwrap_or_else(|error_code| SyncGroupResponse { error_code, ..default() })
    }

    pub(super) fn heartbeat(&mut self, call: &Call, asked: &HeartbeatRequest) -> HeartbeatResponse {
        let now = self.clock.now();
        let done = self.named_group(call, &asked.group_id).and_then(|group| {
            let checked = group.check((&asked.member_id, &asked.group_instance_id), asked.generation_id, now);
            checked.and(require(group.rebalance.is_none(), ErrorCode::REBALANCE_IN_PROGRESS))
        });
        HeartbeatResponse { error_code: ErrorCode::of(&done), ..default() }
    }

    pub(super) fn leave_group(&mut self, call: &Call, asked: &LeaveGroupRequest) -> LeaveGroupResponse {
        let now = self.clock.now();
        let left = self.named_group(call, &asked.group_id).and_then(|group| {
            if call.version.0 < 3 {
                group.leave(&asked.member_id, &None, now)?;
            }
            Ok(each(&asked.members, |member| MemberResponse {
                member_id: member.member_id.clone(),
                group_instance_id: member.group_instance_id.clone(),
                error_code: ErrorCode::of(&group.leave(&member.member_id, &member.group_instance_id, now)),
            }))
        });
        LeaveGroupResponse { error_code: ErrorCode::of(&left), members: left.unwrap_or_default(), ..default() }
    }

    pub(super) fn list_groups(&self, call: &Call, asked: &ListGroupsRequest) -> ListGroupsResponse {
        let ids = BTreeSet::from_iter(self.groups.keys().chain(self.consumers.iter().map(|member| &member.group)));
        let listed = ids.into_iter().filter(|id| self.coordinates(call, cluster::GROUP, id).is_ok()).filter_map(|id| {
            let (protocol, state, kind) = match self.groups.get(id) {
                _ if self.has_consumers(id) => ("consumer", "Stable", "consumer"),
                Some(group) if group.rebalance.is_some() => ("consumer", "PreparingRebalance", "classic"),
                Some(group) if !group.is_empty() && group.is_assigned => ("consumer", "Stable", "classic"),
                Some(group) if !group.is_empty() => ("consumer", "CompletingRebalance", "classic"),
                Some(group) if group.generation > 0 => ("consumer", "Empty", "classic"),
                Some(group) if !group.offsets.is_empty() => ("", "Empty", "classic"),
                // It was only asked about.
                _ => return None,
            };
            let admits = |filter: &[String], word: &str| {
                filter.is_empty() || filter.iter().any(|one| one.eq_ignore_ascii_case(word))
            };
            (admits(&asked.states_filter, state) && admits(&asked.types_filter, kind)).then(|| {
                list_groups_response::ListedGroup {
                    group_id: id.clone(),
                    protocol_type: protocol.into(),
                    group_state: state.into(),
                    group_type: kind.into(),
                }
            })
        });
        ListGroupsResponse { groups: listed.collect(), ..default() }
    }

    pub(super) fn delete_groups(&mut self, call: &Call, asked: &DeleteGroupsRequest) -> DeleteGroupsResponse {
        let results = each(&asked.groups_names, |id| {
            let done = self.coordinates(call, cluster::GROUP, id).and_then(|()| {
                require(!self.has_members(id), ErrorCode::NON_EMPTY_GROUP)?;
                self.groups.remove(id).ok_or(ErrorCode::GROUP_ID_NOT_FOUND)
            });
            DeletableGroupResult { group_id: id.clone(), error_code: ErrorCode::of(&done), ..default() }
        });
        DeleteGroupsResponse { results, ..default() }
    }
}
