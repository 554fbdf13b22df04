//! The operator Grow for members: once a case has formed a group, seven more members join it, and each does its work.

use serde_json::{Value as Json, json};

use super::Variation;
use crate::case::Source;
use crate::case::configs::Need;
use crate::generate::tables::requests::groups::{self, HEARTBEAT_MS, Protocol, SESSION_MS};
use crate::generate::tables::requests::transactions::{self, Producer};
use crate::generate::tables::step::{Step, variable};
use base::driver::group::member_id;
use base::rows::Operator;

/// A case has eight connections, and a classic member needs its own while it joins.
const NEWCOMERS: usize = 7;
/// The newcomers get so long to reach the coordinator before the first member ends the rebalance.
const ARRIVAL_MS: u64 = 1000;

pub(super) fn of(base: &'static Source) -> Vec<Variation> {
    let Some(version) = base.usual_version() else { return Vec::new() };
    let alone = base.steps.iter().enumerate().take_while(|(_, step)| step.is_sent_alone());
    let mut changes = alone.filter(|(_, step)| base.changes_state(step) && step.succeeds());
    let variation = |step: usize, name: &str, kind: String, complete: Box<dyn Fn(&mut Source)>| Variation {
        base,
        operator: Operator::Crowd,
        version,
        leading: step + 1,
        step,
        name: name.to_owned(),
        situation: format!("{name} {kind}"),
        sampled_one_in: 1,
        complete,
    };
    let Some((at, first)) = changes.next().filter(|(_, step)| step.send["GroupId"] == "$group") else {
        return Vec::new();
    };
    if let Some(protocol) = Protocol::with_heartbeat(base.api_of(first)) {
        let join = first.send.clone();
        return vec![variation(at, "crowd", protocol.name(), Box::new(move |check| newer(check, protocol, &join)))];
    }
    let kept = first.kept_from("MemberId").zip(first.kept_from("GenerationId"));
    let synced = changes.next().filter(|(_, step)| base.api_of(step) == "SyncGroup");
    let (Some((id, turn)), Some((end, _)), "JoinGroup") = (kept, synced, base.api_of(first)) else { return Vec::new() };
    let kind = format!("classic {}", first.send["GroupInstanceId"].is_null());
    let of_kind = |(name, work): (&str, Work)| {
        let founder = Founder { id: id.clone(), turn: turn.clone(), joined_at: at };
        variation(end, name, kind.clone(), Box::new(move |check| founder.meet_crowd(check, work)))
    };
    let kinds = [
        ("crowd", Work::AtOnce),
        ("crowd-after-a-session-timeout", Work::Late),
        ("crowd-with-a-transaction", Work::LateInTransaction),
    ];
    kinds.map(of_kind).into()
}

/// When the members of a classic group commit, and how the first does.
#[derive(Clone, Copy, PartialEq)]
enum Work {
    AtOnce,
    /// After the first has outlived its session timeout.
    Late,
    LateInTransaction,
}

/// The first member of a classic group.
struct Founder {
    id: String,
    turn: String,
    /// The index of its join among the steps.
    joined_at: usize,
}

impl Founder {
    fn meet_crowd(&self, check: &mut Source, work: Work) {
        let is_late = work != Work::AtOnce;
        let when = if is_late { ", after its first has outlived its session timeout" } else { "" };
        check.head.requires = format!("A classic group grows to eight members{when}, and each can commit.");
        check.given_mut().topic.get_or_insert_default();
        let join = &mut check.steps[self.joined_at];
        if is_late {
            join.send["SessionTimeoutMs"] = SESSION_MS.into();
        }
        let join = join.send.clone();
        let mut steps = Vec::new();
        if is_late {
            check.needs.insert("group.min.session.timeout.ms".to_owned(), Need::AtMost(SESSION_MS as i64));
            let beat = groups::heartbeat(&self.id, &*self.turn).after_ms(HEARTBEAT_MS);
            steps.extend(vec![beat; (SESSION_MS / HEARTBEAT_MS) as usize + 1]);
        }
        let newcomers = Vec::from_iter((0..NEWCOMERS).map(|number| variable("crowd", number)));
        steps.extend(self.rebalance(&join, &newcomers));
        let members = Vec::from_iter([&self.id].into_iter().chain(&newcomers));
        for (id, offset) in members.iter().zip(1..) {
            steps.extend([groups::heartbeat(id, "$crowded"), groups::from(groups::commit(offset), id, "$crowded")]);
        }
        if work == Work::LateInTransaction {
            let own = Producer::own();
            let commit = groups::from(own.commit_offset(9), &self.id, "$crowded");
            steps.extend([transactions::start(), own.add_group(), commit, own.commit()]);
            check.given_mut().transaction = true;
            check.finally_mut().push(transactions::init().into_cleanup());
        }
        check.steps.extend(steps.into_iter().map(Step::into_source));
        let leaves = Vec::from_iter(members.iter().map(|id| groups::leave(id).into_cleanup()));
        check.finally_mut().splice(..0, leaves);
    }

    /// All members join as the first did, and it gives each another assignment.
    fn rebalance(&self, join: &Json, newcomers: &[String]) -> Vec<Step> {
        let joins = |id: &str| {
            let fields = ["SessionTimeoutMs", "ProtocolType", "Protocols"];
            fields.into_iter().fold(groups::join(id), |step, field| step.with(field, join[field].clone()))
        };
        let arrives = |(id, connection): (&String, usize)| joins("").keeps(id, "MemberId").beside_next_on(connection);
        let mut steps = Vec::from_iter(newcomers.iter().zip(1..).map(arrives));
        let returns = match &join["GroupInstanceId"] {
            Json::Null => joins(&self.id),
            instance => joins(&self.id).at(5).with("GroupInstanceId", instance.clone()),
        };
        steps.push(returns.after_ms(ARRIVAL_MS).shows("Leader", &*self.id).keeps("$crowded", "GenerationId"));
        // An assignment without partitions, whose user data tells it from the others.
        let assignment = |(id, number): (&String, usize)| json!({ "MemberId": id, "Assignment": { "hex": format!("0000 00000000 00000001 {number:02x}") } });
        let assignments = Json::from_iter([&self.id].into_iter().chain(newcomers).zip(0..).map(assignment));
        steps.push(groups::sync(&self.id, "$crowded").with("Assignments", assignments));
        steps.extend(newcomers.iter().map(|id| groups::sync(id, "$crowded").with("Assignments", json!([]))));
        steps
    }
}

/// In the protocols of KIP-848 and later, no request waits for another member.
fn newer(check: &mut Source, protocol: Protocol, join: &Json) {
    let name = protocol.name();
    check.head.requires = format!("A {name} group grows to eight members, and each stays in it.");
    let ids = Vec::from_iter((0..NEWCOMERS).map(|number| (member_id(number as u64), variable("crowd", number))));
    let joins = |(id, epoch): &(String, String)| {
        let fields = join.as_object().into_iter().flatten().filter(|(field, _)| *field != "InstanceId");
        let step = fields.fold(protocol.heartbeat(id, 0), |step, (field, value)| step.with(field, value.clone()));
        step.with("MemberId", &**id).keeps(epoch, "MemberEpoch")
    };
    let steps = ids.iter().map(joins).chain(ids.iter().map(|(id, epoch)| protocol.heartbeat(id, &**epoch)));
    check.steps.extend(steps.map(Step::into_source));
    check.finally_mut().splice(..0, ids.iter().map(|(id, _)| protocol.leave(id).into_cleanup()));
}
