//! Groups of the classic protocol, in which the leader assigns partitions.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use codec::ErrorCode;
use messages::owned::{join_group_request::*, join_group_response::*, leave_group_request::*, *};

use super::{Call, Done, Identity, default, each, millis, refused_join, require};

#[derive(Debug, Default)]
pub(super) struct ClassicGroup {
    pub state: State,
    pub generation: i32,
    /// The first one leads the group.
    pub members: Vec<ClassicMember>,
    pub protocol_type: String,
    /// The protocol of this generation.
    pub protocol: String,
    /// When the members must have joined, or after a rebalance, when they must have synced.
    deadline: Option<Instant>,
    /// Member ids that were issued but not yet used to join, and when each expires. A rebalance waits for them.
    promised: BTreeMap<String, Instant>,
    /// The JoinGroup requests that wait, by their numbers, with each response that is ready.
    responses: BTreeMap<u64, Option<JoinGroupResponse>>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) enum State {
    #[default]
    Empty,
    PreparingRebalance,
    CompletingRebalance,
    Stable,
}

#[derive(Debug, Default)]
pub(super) struct ClassicMember {
    pub id: String,
    /// The instance id that identifies a static member across restarts.
    pub instance: Option<String>,
    pub client: String,
    pub protocols: Vec<JoinGroupRequestProtocol>,
    pub assignment: Vec<u8>,
    pub session: Duration,
    pub rebalance_timeout: Duration,
    /// The number of its JoinGroup request, while that waits.
    pub join: Option<u64>,
    /// The end of its session. There is none while one of its requests waits.
    pub expires: Option<Instant>,
    /// Whether it has yet to send SyncGroup in this generation.
    pub owes_sync: bool,
    /// Whether it was in no generation so far.
    pub is_new: bool,
}

impl State {
    pub fn name(self) -> &'static str {
        match self {
            State::Empty => "Empty",
            State::PreparingRebalance => "PreparingRebalance",
            State::CompletingRebalance => "CompletingRebalance",
            State::Stable => "Stable",
        }
    }
}

impl ClassicMember {
    pub fn metadata(&self, protocol: &str) -> Option<&[u8]> {
        self.protocols.iter().find(|own| own.name == protocol).map(|own| &*own.metadata)
    }

    fn update(&mut self, call: &Call, asked: &JoinGroupRequest) {
        self.client = call.client.clone();
        self.protocols = asked.protocols.clone();
        self.session = millis(asked.session_timeout_ms);
        self.rebalance_timeout = rebalance_timeout(call, asked);
    }

    fn start_session(&mut self, now: Instant) {
        self.expires = Some(now + self.session);
    }

    fn renew_session(&mut self, now: Instant) {
        self.expires = self.expires.and(Some(now + self.session));
    }
}

/// Version 0 has one timeout for sessions and rebalances.
pub(super) fn rebalance_timeout(call: &Call, asked: &JoinGroupRequest) -> Duration {
    millis(if call.version.0 == 0 { asked.session_timeout_ms } else { asked.rebalance_timeout_ms })
}

/// Whether a new member first gets an id, and then has to join again (KIP-394).
pub(super) fn needs_id(call: &Call, asked: &JoinGroupRequest) -> bool {
    call.version.0 >= 4 && asked.member_id.is_empty() && asked.group_instance_id.is_none()
}

/// The response to a JoinGroup request that fails without an error code of its own.
fn failure() -> JoinGroupResponse {
    refused_join(ErrorCode::UNKNOWN_SERVER_ERROR, "")
}

impl ClassicGroup {
    /// Enters a member. Returns the response, unless the request has to wait for the end of a rebalance.
    pub fn join(&mut self, call: &Call, asked: &JoinGroupRequest, now: Instant) -> Done<Option<JoinGroupResponse>> {
        let has_type = match self.state {
            State::Empty => !asked.protocol_type.is_empty(),
            _ => asked.protocol_type == self.protocol_type,
        };
        let has_protocol = asked.protocols.iter().any(|own| self.is_shared(&own.name));
        require(has_type && has_protocol, ErrorCode::INCONSISTENT_GROUP_PROTOCOL)?;
        if needs_id(call, asked) {
            self.promised.insert(call.member_id(), now + millis(asked.session_timeout_ms));
            return Ok(Some(refused_join(ErrorCode::MEMBER_ID_REQUIRED, &call.member_id())));
        }
        let at = if self.promised.contains_key(&asked.member_id) {
            if asked.group_instance_id.is_some() {
                return Ok(Some(failure()));
            }
            self.add(asked.member_id.clone(), asked)
        } else if !asked.member_id.is_empty() {
            let at = self.find((&asked.member_id, &asked.group_instance_id))?;
            // The member may have missed its response. But a leader joins again to assign anew.
            let may_repeat = self.state == State::CompletingRebalance || self.state == State::Stable && at > 0;
            if may_repeat && self.members[at].protocols == asked.protocols {
                return Ok(Some(self.response(at)));
            }
            at
        } else if let Some(at) = self.find_static(&asked.group_instance_id) {
            if let Some(answer) = self.restart(at, call, asked, now) {
                return Ok(Some(answer));
            }
            at
        } else {
            self.add(call.member_id(), asked)
        };
        self.await_generation(at, call, asked, now);
        Ok(None)
    }

    fn await_generation(&mut self, at: usize, call: &Call, asked: &JoinGroupRequest, now: Instant) {
        let member = &mut self.members[at];
        member.update(call, asked);
        (member.join, member.expires) = (Some(call.number), None);
        self.responses.insert(call.number, None);
        if self.state == State::Empty {
            return self.start_generation(now);
        }
        self.rebalance(now);
        if self.have_all_joined() && self.vote().is_none() {
            self.responses.insert(call.number, Some(failure()));
        }
    }

    fn add(&mut self, id: String, asked: &JoinGroupRequest) -> usize {
        self.promised.remove(&id);
        self.protocol_type = asked.protocol_type.clone();
        self.members.push(ClassicMember { id, instance: asked.group_instance_id.clone(), is_new: true, ..default() });
        self.members.len() - 1
    }

    /// Gives a static member a new id. Returns the response if it keeps its partitions without a rebalance.
    fn restart(&mut self, at: usize, call: &Call, asked: &JoinGroupRequest, now: Instant) -> Option<JoinGroupResponse> {
        self.refuse(at, ErrorCode::FENCED_INSTANCE_ID);
        let (leader, member) = (self.members[0].id.clone(), &mut self.members[at]);
        member.id = call.member_id();
        member.update(call, asked);
        member.start_session(now);
        let winner = self.vote();
        let stays = self.state == State::Stable && winner.as_ref().is_none_or(|name| *name == self.protocol);
        stays.then(|| match call.version.0 {
            _ if winner.is_none() => failure(),
            // Before KIP-814, the old id keeps a leader from assigning.
            ..9 => JoinGroupResponse { leader, members: Vec::new(), ..self.response(at) },
            _ => JoinGroupResponse { skip_assignment: at == 0, ..self.response(at) },
        })
    }

    fn response(&self, at: usize) -> JoinGroupResponse {
        let members = self.members.iter().filter(|_| at == 0).map(|member| JoinGroupResponseMember {
            member_id: member.id.clone(),
            group_instance_id: member.instance.clone(),
            metadata: member.metadata(&self.protocol).unwrap_or_default().to_vec(),
        });
        JoinGroupResponse {
            generation_id: self.generation,
            leader: self.members[0].id.clone(),
            member_id: self.members[at].id.clone(),
            members: members.collect(),
            protocol_type: Some(self.protocol_type.clone()),
            protocol_name: Some(self.protocol.clone()),
            ..default()
        }
    }

    /// Answers a member's JoinGroup request, if one waits.
    fn respond(&mut self, at: usize, response: JoinGroupResponse) {
        self.responses.extend(self.members[at].join.take().map(|number| (number, Some(response))));
    }

    fn refuse(&mut self, at: usize, code: ErrorCode) {
        self.respond(at, refused_join(code, &self.members[at].id));
    }

    /// Whether this JoinGroup request has taken effect, and waits.
    pub fn has_heard(&self, call: &Call) -> bool {
        self.responses.contains_key(&call.number)
    }

    pub fn take_response(&mut self, call: &Call) -> Option<JoinGroupResponse> {
        self.responses.get(&call.number)?.as_ref()?;
        self.responses.remove(&call.number)?
    }

    /// Returns the member's assignment, once the leader has sent it.
    pub fn sync(&mut self, asked: &SyncGroupRequest, now: Instant) -> Done<Option<Vec<u8>>> {
        let at = self.check((&asked.member_id, &asked.group_instance_id), asked.generation_id)?;
        let has_type = asked.protocol_type.as_ref().is_none_or(|kind| *kind == self.protocol_type);
        let has_name = asked.protocol_name.as_ref().is_none_or(|name| *name == self.protocol);
        require(has_type && has_name, ErrorCode::INCONSISTENT_GROUP_PROTOCOL)?;
        require(self.state != State::PreparingRebalance, ErrorCode::REBALANCE_IN_PROGRESS)?;
        self.members[at].owes_sync = false;
        if self.state == State::CompletingRebalance {
            self.members[at].expires = None;
            if at > 0 {
                return Ok(None);
            }
            self.assign(&asked.assignments, now);
            self.state = State::Stable;
        }
        Ok(Some(self.members[at].assignment.clone()))
    }

    /// Replaces all assignments, which ends the wait of each SyncGroup request.
    fn assign(&mut self, assignments: &[sync_group_request::SyncGroupRequestAssignment], now: Instant) {
        for member in &mut self.members {
            let own = assignments.iter().rfind(|one| one.member_id == member.id);
            member.assignment = own.map(|own| own.assignment.clone()).unwrap_or_default();
            if member.expires.is_none() && member.join.is_none() {
                member.start_session(now);
            }
        }
    }

    pub fn hear(&mut self, identity: Identity, generation: i32, now: Instant) -> Done {
        let at = self.check(identity, generation)?;
        self.members[at].renew_session(now);
        require(self.state != State::PreparingRebalance, ErrorCode::REBALANCE_IN_PROGRESS)
    }

    /// A member may commit during a rebalance, but not between its end and the assignment.
    pub fn hear_commit(&mut self, identity: Identity, generation: i32, now: Instant) -> Done {
        let at = self.check(identity, generation)?;
        require(self.state != State::CompletingRebalance, ErrorCode::REBALANCE_IN_PROGRESS)?;
        self.members[at].renew_session(now);
        Ok(())
    }

    /// Removes members by their ids, or static ones by their instances.
    pub fn leave(&mut self, leaving: &[MemberIdentity], now: Instant) -> Vec<ErrorCode> {
        let codes = each(leaving, |one| {
            let at = match &*one.member_id {
                "" => self.find_static(&one.group_instance_id).ok_or(ErrorCode::UNKNOWN_MEMBER_ID),
                id if self.promised.remove(id).is_some() => return ErrorCode::NONE,
                id => self.find((id, &one.group_instance_id)),
            };
            ErrorCode::of(&at.map(|at| self.remove(at)))
        });
        if codes.contains(&ErrorCode::NONE) {
            self.rebalance(now);
        }
        codes
    }

    fn remove(&mut self, at: usize) {
        self.respond(at, refused_join(ErrorCode::UNKNOWN_MEMBER_ID, ""));
        self.members.remove(at);
    }

    /// Returns the index of a member of this generation.
    pub fn check(&self, identity: Identity, generation: i32) -> Done<usize> {
        let at = self.find(identity)?;
        require(generation == self.generation, ErrorCode::ILLEGAL_GENERATION).map(|()| at)
    }

    fn find(&self, (id, instance): Identity) -> Done<usize> {
        let at = match instance {
            Some(_) => self.find_static(instance),
            None => self.members.iter().position(|member| member.id == id),
        };
        let at = at.ok_or(ErrorCode::UNKNOWN_MEMBER_ID)?;
        require(self.members[at].id == id, ErrorCode::FENCED_INSTANCE_ID).map(|()| at)
    }

    fn find_static(&self, instance: &Option<String>) -> Option<usize> {
        self.members.iter().position(|member| instance.is_some() && member.instance == *instance)
    }

    /// Whether the members have this protocol in common.
    fn is_shared(&self, protocol: &str) -> bool {
        let all = self.members.iter().flat_map(|member| &member.protocols);
        all.filter(|own| own.name == protocol).count() == self.members.len()
    }

    /// Each member votes for its first protocol that all have. The leader breaks a tie.
    pub fn vote(&self) -> Option<String> {
        let firsts = self.members.iter().filter_map(|one| one.protocols.iter().find(|own| self.is_shared(&own.name)));
        let votes = Vec::from_iter(firsts.map(|protocol| &*protocol.name));
        let winner = votes.iter().rev().max_by_key(|name| votes.iter().filter(|other| other == name).count());
        winner.map(|name| (*name).to_owned())
    }

    /// Asks all members to join again, unless it has.
    pub fn rebalance(&mut self, now: Instant) {
        if self.state == State::CompletingRebalance {
            self.assign(&[], now);
        }
        if matches!(self.state, State::CompletingRebalance | State::Stable) {
            self.state = State::PreparingRebalance;
            self.members.iter_mut().for_each(|member| member.owes_sync = false);
            self.set_deadline(now);
        }
        self.settle(now);
    }

    fn set_deadline(&mut self, now: Instant) {
        let longest = self.members.iter().map(|member| member.rebalance_timeout).max();
        self.deadline = Some(now + longest.unwrap_or_default());
    }

    fn is_late(&self, now: Instant) -> bool {
        self.deadline.is_some_and(|deadline| deadline <= now)
    }

    fn have_all_joined(&self) -> bool {
        self.promised.is_empty() && self.members.iter().all(|member| member.join.is_some())
    }

    /// Ends a rebalance once all members have joined or its time is up.
    fn settle(&mut self, now: Instant) {
        if self.state != State::PreparingRebalance || !self.have_all_joined() && !self.is_late(now) {
            return;
        }
        // A static member stays until its session ends, but cannot lead.
        self.members.retain(|member| member.join.is_some() || member.instance.is_some());
        match self.members.iter().position(|member| member.join.is_some()) {
            Some(leader) => self.members.swap(0, leader),
            None if self.members.is_empty() => {}
            None => return self.set_deadline(now),
        }
        self.start_generation(now);
    }

    fn start_generation(&mut self, now: Instant) {
        self.generation += 1;
        let Some(protocol) = self.vote().or(self.members.is_empty().then(String::new)) else {
            // Without a winner, the members that wait get no response.
            (self.state, self.deadline) = (State::PreparingRebalance, None);
            return;
        };
        self.protocol = protocol;
        self.state = if self.members.is_empty() { State::Empty } else { State::CompletingRebalance };
        self.set_deadline(now);
        for at in 0..self.members.len() {
            self.respond(at, self.response(at));
            let member = &mut self.members[at];
            (member.owes_sync, member.is_new) = (true, false);
            member.start_session(now);
        }
    }

    pub fn timeouts(&self) -> impl Iterator<Item = Instant> {
        let of_sessions = self.members.iter().filter_map(|member| member.expires);
        of_sessions.chain(self.promised.values().copied()).chain(self.deadline)
    }

    /// Removes the members that were silent for a session, or have not joined or synced in time.
    pub fn expire(&mut self, now: Instant) {
        let is_late = self.is_late(now);
        let is_overdue =
            |member: &mut ClassicMember| member.expires.is_some_and(|end| end <= now) || is_late && member.owes_sync;
        let unused_ids = self.promised.extract_if(.., |_, end| *end <= now).count();
        if self.members.extract_if(.., is_overdue).count() > 0 {
            self.rebalance(now);
        } else if is_late || unused_ids > 0 {
            self.settle(now);
        }
    }

    pub fn evict(&mut self, now: Instant) {
        (0..self.members.len()).rev().for_each(|at| self.remove(at));
        self.promised.clear();
        self.rebalance(now);
    }

    /// Forgets what a coordinator keeps only in memory.
    pub fn reload(&mut self, now: Instant) {
        (0..self.members.len()).for_each(|at| self.refuse(at, ErrorCode::NOT_COORDINATOR));
        self.promised.clear();
        self.members.retain(|member| !member.is_new);
        self.members.iter_mut().for_each(|member| member.start_session(now));
        self.set_deadline(now);
    }

    /// Gives way to a consumer group.
    pub fn dissolve(&mut self) {
        (0..self.members.len()).for_each(|at| self.refuse(at, ErrorCode::REBALANCE_IN_PROGRESS));
        *self = ClassicGroup { responses: std::mem::take(&mut self.responses), ..default() };
    }
}
