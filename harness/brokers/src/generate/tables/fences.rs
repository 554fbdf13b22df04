//! Each way in which a member loses its partitions, against each request that it may still send.

use codec::ErrorCode;
use serde_json::json;

use super::cell::{Cell, Table};
use super::requests::groups::Protocol::{Consumer, Streams};
use super::requests::{groups::*, logs::*, transactions::*};
use super::step::{Step, send};
use base::driver::group::PAUSES;

const FENCES: Table = Table {
    name: "fences",
    harm: Some("A consumer that has lost its partitions goes on, and overwrites the offsets of their new owner."),
    cite: &["guide:error-codes"],
};

const INSTANCE: &str = "instance";

/// How the member `$me`, of the generation or epoch `$turn`, lost its partitions.
struct Loss {
    name: String,
    steps: Vec<Step>,
    /// Its requests, apart from commits.
    requests: Vec<Step>,
    commit_version: i16,
    /// The instance id in its commits.
    instance: Option<&'static str>,
    cleanup: Vec<Step>,
}

fn classic_is_replaced() -> Loss {
    let of_instance = |request: Step| request.with("GroupInstanceId", INSTANCE);
    let leaves = json!({ "GroupId": "$group", "Members": [{ "MemberId": "$me", "GroupInstanceId": INSTANCE }] });
    let requests = [join("$me").at(5), sync("$me", "$turn"), heartbeat("$me", "$turn")].map(of_instance);
    let requests =
        requests.into_iter().chain([send("LeaveGroup", leaves).at(3).code_at("Members[0].ErrorCode").should()]);
    Loss {
        name: "replaced classic member".to_owned(),
        steps: [join_as_me().at(5), sync("$me", "$turn"), join("").at(5).keeps("$new", "MemberId")]
            .map(of_instance)
            .into(),
        requests: requests.map(|request| request.gets(ErrorCode::FENCED_INSTANCE_ID)).collect(),
        commit_version: 8,
        instance: Some(INSTANCE),
        cleanup: vec![leave("$new")],
    }
}

fn of_newer(protocol: Protocol) -> [Loss; 2] {
    let loss = |how: &str, steps: Vec<Step>, heartbeat| Loss {
        name: format!("{how} {} member", protocol.name()),
        steps: [vec![protocol.is_on()], grow_to(2), steps].concat(),
        requests: vec![heartbeat],
        commit_version: 9,
        instance: None,
        cleanup: vec![protocol.leave(FIRST), protocol.leave(SECOND)],
    };
    let joins = || protocol.join_for(FIRST, &[0, 1]).keeps("$me", "MemberId").keeps("$turn", "MemberEpoch");
    let heartbeat = || protocol.heartbeat("$me", "$turn");
    let of_instance = |request: Step| request.with("InstanceId", INSTANCE);
    let replaced = [joins(), protocol.heartbeat(FIRST, PAUSES), protocol.join(SECOND)].map(of_instance);
    // It is told to release a partition, and lets its rebalance timeout pass.
    let slow = vec![
        joins().with("RebalanceTimeoutMs", 200),
        protocol.join(SECOND),
        heartbeat().gets_not(ErrorCode::NONE).within_ms(ASSIGNMENT_MS),
    ];
    [
        loss("replaced", replaced.into(), of_instance(heartbeat()).gets(ErrorCode::FENCED_INSTANCE_ID)),
        loss("slow", slow, heartbeat().gets(ErrorCode::UNKNOWN_MEMBER_ID)),
    ]
}

/// The member stays, but its old epoch no longer counts for a partition that it has released.
fn consumer_has_released() -> Loss {
    let heartbeat = || Consumer.heartbeat("$me", "$turn").with("SubscribedTopicNames", json!([]));
    let steps = vec![
        Consumer.is_on(),
        Consumer.join_for(FIRST, &[0]).keeps("$me", "MemberId").keeps("$turn", "MemberEpoch"),
        heartbeat()
            .with("TopicPartitions", json!([]))
            .with("RebalanceTimeoutMs", 45_000)
            .shows("Assignment.TopicPartitions", json!([]))
            .shows("MemberEpoch", json!({ "not": "$turn" }))
            .within_ms(ASSIGNMENT_MS),
    ];
    let claims = heartbeat().with("TopicPartitions", json!([{ "TopicId": "$topic_id", "Partitions": [0] }]));
    Loss {
        name: "member with an old epoch".to_owned(),
        steps,
        requests: vec![claims.gets(ErrorCode::FENCED_MEMBER_EPOCH)],
        commit_version: 9,
        instance: None,
        cleanup: vec![Consumer.leave(FIRST)],
    }
}

/// Each kind of member that sends heartbeats, but does not do its part of a rebalance.
fn removals() -> Vec<Cell> {
    let cell = |name: &str, setup: Vec<Step>, heartbeat: Step| {
        let requires = "A broker removes a member that holds up a rebalance beyond its rebalance timeout.";
        let is_removed = heartbeat.gets(ErrorCode::UNKNOWN_MEMBER_ID).within_ms(ASSIGNMENT_MS);
        FENCES.cell(&is_removed, &format!("timeout of a {name}"), requires).should().after(setup).then([is_removed])
    };
    let hasty = |joins: Step| joins.with("RebalanceTimeoutMs", 1000);
    let leaders = [
        ("new leader", vec![hasty(join_as_me())]),
        ("static leader", vec![hasty(join_as_me()).at(5).with("GroupInstanceId", INSTANCE)]),
    ];
    let classic = leaders.map(|(name, setup)| {
        cell(&format!("{name} that never syncs"), setup, heartbeat("$me", "$turn")).finally([leave("$me")])
    });
    let newer = [Consumer, Streams].map(|protocol| {
        let joins = hasty(protocol.join_for(FIRST, &[0, 1])).keeps("$turn", "MemberEpoch");
        let setup = [vec![protocol.is_on()], grow_to(2), vec![joins, protocol.join(SECOND)]].concat();
        cell("member that never releases", setup, protocol.heartbeat(FIRST, "$turn"))
            .finally([protocol.leave(FIRST), protocol.leave(SECOND)])
    });
    classic.into_iter().chain(newer).collect()
}

pub(super) fn cells() -> Vec<Cell> {
    let own = Producer::own();
    let mut cells = removals();
    for loss in
        [[classic_is_replaced(), consumer_has_released()], of_newer(Consumer), of_newer(Streams)].into_iter().flatten()
    {
        let cell = |setup: Vec<Step>, request: Step| {
            let requires = format!("A broker refuses {} from a {}.", request.api, loss.name);
            FENCES
                .cell(&request, &loss.name, requires)
                .after(loss.steps.clone())
                .after(setup)
                .then([request])
                .finally(loss.cleanup.clone())
        };
        let commits = |setup, request| {
            cell(setup, from(request, "$me", "$turn").with("GroupInstanceId", loss.instance).gets_not(ErrorCode::NONE))
                .then([has_offset(0, -1)])
        };
        cells.extend(loss.requests.iter().map(|request| cell(vec![], request.clone().or_another_error())));
        cells.push(commits(vec![], commit(7).at(loss.commit_version)));
        cells.push(commits(vec![start(), own.add_group()], own.commit_offset(7)).finally([own.abort()]));
    }
    cells
}
