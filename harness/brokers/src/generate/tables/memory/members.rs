//! What a coordinator remembers about a member: that it is one, its settings, and its partitions.

use codec::ErrorCode;
use serde_json::{Value as Json, json};

use super::event::Event::{self, *};
use super::event::Subject::{self, Group, Topic};
use super::state::*;
use crate::case::configs::Need;
use crate::generate::tables::cell::Cell;
use crate::generate::tables::requests::groups::Protocol::{Consumer, Share};
use crate::generate::tables::requests::groups::*;
use crate::generate::tables::requests::logs::*;
use crate::generate::tables::step::Step;
use base::driver::group::{PAUSES, subscription};

const UNREAD: &str = "Nobody in the group reads a partition that a member subscribes to.";
const INSTANCE: &str = "instance";
/// A time after which the shortest session has ended.
const SILENCE_MS: u64 = 8000;
const OF_TOPIC: [Event; 6] = [TopicDeletion, Recreation, Growth, Reconfiguration, RecordDeletion, NewLeader];

pub fn states() -> Vec<State> {
    let classic = [classic_member(), static_member(), classic_leader(), classic_follower(), session_timeout()];
    let newer = [Consumer, Share].into_iter().flat_map(|protocol| [assignment(protocol), topics(protocol)]);
    classic.into_iter().chain(newer).chain(settings()).collect()
}

/// A coordinator stores all about a member in one record, so the plain member stands for its settings.
fn of_a_member(state: State) -> State {
    state.left_out(&[GroupDeletion, Failover], LIKE_ANOTHER)
}

fn allow_short_session(cell: Cell) -> Cell {
    cell.needs("group.min.session.timeout.ms", Need::AtMost(SESSION_MS as i64))
        .needs("connections.max.idle.ms", Need::AtLeast(10_000))
}

/// A broker may ask a member to join again at any time.
fn is_member(generation: &str) -> Step {
    heartbeat("$me", generation).gets_one_of(&[ErrorCode::NONE, ErrorCode::REBALANCE_IN_PROGRESS])
}

fn rejoin() -> Step {
    join("$me").keeps("$later", "GenerationId")
}

fn classic_member() -> State {
    let is_removed = heartbeat("$me", "$later").gets(ErrorCode::UNKNOWN_MEMBER_ID).within_ms(ASSIGNMENT_MS);
    let protocols =
        ["roundrobin", "range"].map(|name| json!({ "Name": name, "Metadata": { "subscription": ["$topic"] } }));
    let starts_anew = [
        leave("$me").needed(),
        join("$me").gets(ErrorCode::UNKNOWN_MEMBER_ID),
        join("").shows("Members[].MemberId", json!({ "all": { "not": "$me" } })).keeps("$new", "MemberId"),
        leave("$new"),
    ];
    State::new("classic member", &[Topic, Group], form())
        .survives(&[&OF_TOPIC[..], &[Failover]].concat(), [is_member("$turn")])
        .returns(
            "with another assignor",
            "A group uses the protocol that its only member prefers when it joins again.",
            [rejoin().with("Protocols", protocols).shows("ProtocolName", "roundrobin")],
        )
        .returns(
            "with another rebalance timeout",
            "A member that joins again has the rebalance timeout of that request.",
            [rejoin().with("RebalanceTimeoutMs", 1000).needed(), is_removed],
        )
        .after(Removal, "A member that was removed can join again, but only with a new id.", starts_anew)
        .judged_by(GroupDeletion, "delete-groups/group-with-a-member")
        .judged_by(Rebalance, "heartbeat/second-member-joins")
        .judged_by(Expiry, "heartbeat/silent-member-is-removed")
        .finally([leave("$me")])
}

fn static_member() -> State {
    let of_instance = |join: Step| join.at(5).with("GroupInstanceId", INSTANCE);
    let set = [of_instance(join_as_me()).with("SessionTimeoutMs", SESSION_MS), sync("$me", "$turn")];
    let is_gone = heartbeat("$me", "$turn").with("GroupInstanceId", INSTANCE).gets(ErrorCode::UNKNOWN_MEMBER_ID);
    let is_refused = join("$me").at(5).with("GroupInstanceId", "another").gets_not(ErrorCode::NONE);
    let restarts = subscribing(of_instance(join("")), &BOTH).keeps("$new", "MemberId");
    let is_described = describe_group().shows("Groups[0].Members[].MemberMetadata", [metadata_of(&BOTH)]);
    of_a_member(State::new("static member", &[Group], set))
        .harm(UNREAD)
        .cite(&["JoinGroupRequest.GroupInstanceId"])
        .prepare(allow_short_session)
        .after(
            Expiry,
            "A broker removes a static member that sends no heartbeat within its session timeout.",
            [is_gone.or_another_error().after_ms(SILENCE_MS)],
        )
        .returns("with another instance id", "A member id belongs to one instance id.", [is_refused.should()])
        .returns(
            "with one more topic",
            "A static member that restarts has the subscription of its new JoinGroup.",
            [restarts.needed(), is_described.should(), leave("$new").whatever().should()],
        )
        .judged_by(Removal, "leave-group/static-member-by-its-instance-id")
        .judged_by(Rebalance, "join-group/static-member-comes-back")
        .finally([leave("$me")])
}

/// Only the leader reads a classic subscription, so its topics need not exist.
const ONE: [&str; 1] = ["conform-first"];
const BOTH: [&str; 2] = ["conform-first", "conform-second"];

fn metadata_of(topics: &[&str]) -> Json {
    json!({ "hex": codec::hex(&subscription(topics.iter().map(|topic| (*topic).to_owned()).collect())) })
}

fn subscribing(join: Step, topics: &[&str]) -> Step {
    join.with("Protocols/0/Metadata", metadata_of(topics))
}

/// The response to the leader's JoinGroup has this subscription of a member.
fn tells(join: Step, member: &str, topics: &[&str]) -> Step {
    join.shows(&format!("Members[MemberId={member}].Metadata"), json!({ "one_of": [metadata_of(topics)] }))
}

fn of_classic_subscription(name: &str, set: Vec<Step>, changes: impl Fn(&[&str]) -> Vec<Step>) -> State {
    const REQUIRES: &str = "The leader gets the subscription with which a member has joined again.";
    of_a_member(State::new(name, &[Group], set))
        .harm(UNREAD)
        .returns("with one more topic", REQUIRES, changes(&BOTH))
        .returns("with another topic", REQUIRES, changes(&BOTH[1..]))
        .judged_by(Rebalance, "join-group/protocol-that-all-members-have")
        .left_out(&[Removal, Expiry], LIKE_ANOTHER)
}

fn classic_leader() -> State {
    let set = vec![subscribing(join_as_me(), &ONE), sync("$me", "$turn")];
    let changes = |topics: &[&str]| vec![tells(subscribing(join("$me"), topics), "$me", topics)];
    of_classic_subscription("subscription of a leader", set, changes).finally([leave("$me")])
}

fn classic_follower() -> State {
    let leads = || subscribing(join("$me"), &ONE).shows("Leader", "$me");
    let set = vec![
        subscribing(join_as_me(), &ONE),
        sync("$me", "$turn"),
        subscribing(join(""), &ONE).keeps("$second", "MemberId").beside_next(),
        leads().keeps("$later", "GenerationId"),
        sync("$me", "$later"),
        sync("$second", "$later").with("Assignments", json!([])),
    ];
    let changes = |topics: &[&str]| {
        let rebalances = subscribing(join("$second"), topics).shows("GenerationId", json!({ "not": "$later" }));
        // A broker may choose another leader.
        let is_told = tells(leads(), "$second", topics)
            .or(json!({ "ErrorCode": 0, "Leader": "$second" }), "the other member leads");
        vec![rebalances.beside_next(), is_told]
    };
    of_classic_subscription("subscription of a follower", set, changes).finally([leave("$me"), leave("$second")])
}

fn session_timeout() -> State {
    let set = [join_as_me().with("SessionTimeoutMs", SESSION_MS), sync("$me", "$turn")];
    of_a_member(State::new("session timeout", &[Group], set))
        .prepare(|cell| allow_short_session(cell).needs("group.max.session.timeout.ms", Need::AtLeast(30_000)))
        .returns(
            "with a longer one",
            "A member that joins again has the session timeout of that request.",
            [rejoin().needed(), sync("$me", "$later").needed(), is_member("$later").after_ms(SILENCE_MS)],
        )
        .judged_by(Expiry, "heartbeat/silent-member-is-removed")
        .left_out(&[Rebalance, Removal], LIKE_ANOTHER)
        .finally([leave("$me")])
}

/// The state of the member `FIRST`, which has joined with this request and is in the epoch `$turn`.
fn of_newer(protocol: Protocol, name: &str, refers_to: &'static [Subject], joins: Step) -> State {
    State::new(format!("{name} of a {} member", protocol.name()), refers_to, [joins.keeps("$turn", "MemberEpoch")])
        .in_group_of(protocol)
        .cite(if protocol == Share { &["KIP-932"] } else { &["KIP-848"] })
        .left_out(&[Expiry], TAKES_TOO_LONG)
        .finally([protocol.leave(FIRST), delete_group()])
}

fn assignment(protocol: Protocol) -> State {
    let (api, joins) = (cases::kebab(protocol.join(FIRST).api), || protocol.join_for(FIRST, &[0]));
    let is_assigned = protocol.describe().shows("Groups[0].Members[].Assignment.TopicPartitions[].Partitions[]", [0]);
    let is_fenced = protocol.heartbeat(FIRST, 99).gets_not(ErrorCode::NONE);
    let state = of_newer(protocol, "assignment", &[Topic, Group], joins())
        .harm(UNREAD)
        .survives(
            &[Reconfiguration, RecordDeletion, NewLeader],
            [protocol.heartbeat(FIRST, "$turn").should(), is_assigned.should()],
        )
        .after(Rebalance, "A member has all partitions again when the only other member has left.", [joins()])
        .after(
            Removal,
            "A member that has left gets its partitions when it joins again.",
            [protocol.leave(FIRST).needed(), joins()],
        )
        .returns(
            "after it was fenced",
            "A fenced member gets its partitions when it joins again.",
            [is_fenced.needed(), joins()],
        )
        .judged_by(Growth, &format!("{api}/changes-when-a-topic-grows"))
        .judged_by(GroupDeletion, &format!("delete-groups/states-stable-{}-group", protocol.name()))
        .left_out(&[Failover], NEEDS_A_RESTART);
    if protocol == Share {
        return state.left_out(&[TopicDeletion, Recreation], LEAVES_A_GROUP);
    }
    let finds_id = metadata("$topic").at(12).keeps("$new", "Topics[0].TopicId");
    state
        .after(
            TopicDeletion,
            "A member loses the partitions of a deleted topic.",
            [protocol.join_for(FIRST, &[]).should()],
        )
        .after(
            Recreation,
            "A member gets the partitions of a new topic with the name that it subscribes to.",
            [finds_id.needed(), joins().shows("Assignment.TopicPartitions[].TopicId", ["$new"])],
        )
}

/// The member subscribes to a topic that does not exist.
fn topics(protocol: Protocol) -> State {
    const REQUIRES: &str = "A member gets the partitions of a topic that it adds to its subscription.";
    let adds = || protocol.join_for(FIRST, &[0]).with("SubscribedTopicNames", [MISSING, "$topic"]);
    // A step cannot follow the member's epoch while it repeats its request.
    let fenced = [ErrorCode::FENCED_MEMBER_EPOCH.0, ErrorCode::UNKNOWN_MEMBER_ID.0];
    let in_heartbeat = adds()
        .with("MemberEpoch", "$turn")
        .or(json!({ "ErrorCode": { "one_of": fenced } }), "the member's epoch has changed meanwhile");
    let joins = protocol.join(FIRST).with("SubscribedTopicNames", [MISSING]);
    let is_kept = protocol.describe().shows("Groups[0].Members[].SubscribedTopicNames[]", [MISSING]);
    let state = of_a_member(of_newer(protocol, "subscription", &[Group], joins))
        .harm(UNREAD)
        .survives(&[Rebalance], [protocol.heartbeat(FIRST, "$turn").should(), is_kept.should()])
        .returns("with one more topic in a heartbeat", REQUIRES, [in_heartbeat])
        .returns("with one more topic in a join", REQUIRES, [adds()])
        .left_out(&[Removal], LIKE_ANOTHER);
    if protocol == Share {
        return state;
    }
    let by_pattern =
        protocol.join_for(FIRST, &[0]).with("SubscribedTopicNames", [MISSING]).with("SubscribedTopicRegex", "$topic");
    state.returns("with a pattern", REQUIRES, [by_pattern])
}

/// Each optional setting that a broker describes. A heartbeat without the field leaves it as it is.
fn settings() -> Vec<State> {
    let rows = [
        (Consumer, "rack", "RackId", "Members[].RackId", ["rack-a", "rack-b"]),
        (Share, "rack", "RackId", "Members[].RackId", ["rack-a", "rack-b"]),
        (Consumer, "pattern", "SubscribedTopicRegex", "Members[].SubscribedTopicRegex", ["$prefix-a", "$prefix-b"]),
        (Consumer, "assignor", "ServerAssignor", "AssignorName", ["range", "uniform"]),
    ];
    let setting = |(protocol, name, field, path, [first, second]): (Protocol, &str, &str, &str, [&str; 2])| {
        const REQUIRES: &str = "A broker describes a member with the last value that it sent for a setting.";
        let path = format!("Groups[0].{path}");
        let has = |value: &str| protocol.describe().shows(&path, json!({ "includes": [value] })).soon();
        let changes = |request: Step| [request.with(field, second).needed(), has(second)];
        let beats = || protocol.heartbeat(FIRST, "$turn");
        let starts_anew = [protocol.leave(FIRST).needed(), protocol.join_for(FIRST, &[0]).needed()];
        let lacks = protocol.describe().shows(&path, json!({ "all": { "not": first } })).soon();
        let state = of_a_member(of_newer(protocol, name, &[Group], protocol.join_for(FIRST, &[0]).with(field, first)))
            .survives(&[Rebalance], [beats().needed(), has(first)])
            .returns("changed in a heartbeat", REQUIRES, changes(beats()))
            .returns("changed in a join", REQUIRES, changes(protocol.join(FIRST)));
        // Without a member's choice, the assignor is the broker's.
        match field {
            "ServerAssignor" => state.left_out(&[Removal], LIKE_ANOTHER),
            _ => state.ends_with(&[Removal], [&starts_anew[..], &[lacks]].concat()),
        }
    };
    rows.into_iter().map(setting).chain([rebalance_timeout(), instance_id()]).collect()
}

fn rebalance_timeout() -> State {
    let beats = || Consumer.heartbeat(FIRST, "$turn");
    let mut state = of_a_member(of_newer(Consumer, "rebalance timeout", &[Group], Consumer.join_for(FIRST, &[0, 1])));
    state.set.splice(1..1, grow_to(2));
    state.cleanup.insert(0, Consumer.leave(SECOND));
    let is_removed = beats().gets_not(ErrorCode::NONE).within_ms(ASSIGNMENT_MS);
    state
        .returns(
            "changed in a heartbeat",
            "A member has to release its partitions within the last rebalance timeout that it sent.",
            [beats().with("RebalanceTimeoutMs", 200).needed(), Consumer.join(SECOND).needed(), is_removed],
        )
        .judged_by(Rebalance, "consumer-group-heartbeat/fences-timeout-of-a-member-that-never-releases")
        .left_out(&[Removal], LIKE_ANOTHER)
}

fn instance_id() -> State {
    let joins = |member| Consumer.join_for(member, &[0]).with("InstanceId", INSTANCE);
    let pauses = Consumer.heartbeat(FIRST, PAUSES).with("InstanceId", INSTANCE);
    let has_rack = Consumer.describe().shows("Groups[0].Members[].RackId", ["rack-b"]).soon();
    let is_kept = Consumer.describe().shows("Groups[0].Members[].InstanceId", [INSTANCE]).soon();
    let mut state = of_a_member(of_newer(Consumer, "instance id", &[Group], joins(FIRST).with("RackId", "rack-a")));
    state.cleanup.insert(0, Consumer.leave(SECOND));
    state
        .survives(&[Rebalance], [is_kept])
        .ends_with(&[Removal], [Consumer.leave(FIRST).with("InstanceId", INSTANCE).needed(), joins(SECOND)])
        .returns(
            "with another rack",
            "A static member that restarts has the settings of its new heartbeat.",
            [pauses.needed(), joins(SECOND).with("RackId", "rack-b").needed(), has_rack],
        )
}
