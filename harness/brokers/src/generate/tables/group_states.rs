//! Every request about a group, in every state of a group of each protocol.
//!
//! The codes are those of Apache Kafka's group coordinator, and a broker should use them. Its offsets must agree with its
//! answers.

mod ordinary;

use codec::ErrorCode;
use serde_json::{Value as Json, json};

use super::cell::{Cell, Table};
use super::requests::groups::Protocol::{Consumer, Share, Streams};
use super::requests::{groups::*, transactions::*};
use super::step::{Step, send};
use crate::case::configs::Need;

const STATES: Table = Table {
    name: "states",
    harm: Some("A consumer goes on at another offset than the broker has told it, and skips or repeats records."),
    cite: &["guide:error-codes"],
};

const NONE: ErrorCode = ErrorCode::NONE;
const NO_GROUP: ErrorCode = ErrorCode::GROUP_ID_NOT_FOUND;
const NO_MEMBER: ErrorCode = ErrorCode::UNKNOWN_MEMBER_ID;
/// A generation or an epoch that no group of these cells reaches.
const TO_COME: i32 = 99;

#[derive(Clone, Copy, PartialEq)]
enum State {
    Unknown,
    /// It has offsets, and never had a member.
    OnlyOffsets,
    /// The four states of the classic protocol.
    Empty,
    Completing,
    Stable,
    Preparing,
    /// A group of a newer protocol, with one member or after that member has left.
    Active(Protocol),
    Left(Protocol),
    /// A classic member in a group that a member of KIP-848 has upgraded.
    Mixed,
}

use State::*;

impl State {
    fn all() -> impl Iterator<Item = State> {
        let newer = Protocol::ALL.into_iter().flat_map(|protocol| [Active(protocol), Left(protocol)]);
        [Unknown, OnlyOffsets, Empty, Completing, Stable, Preparing, Mixed].into_iter().chain(newer)
    }

    fn name(self) -> String {
        match self {
            Unknown => "unknown group".to_owned(),
            OnlyOffsets => "group with only offsets".to_owned(),
            Empty => "empty classic group".to_owned(),
            Completing => "completing rebalance".to_owned(),
            Stable => "stable classic group".to_owned(),
            Preparing => "preparing rebalance".to_owned(),
            Active(protocol) => format!("stable {} group", protocol.name()),
            Left(protocol) => format!("empty {} group", protocol.name()),
            Mixed => "mixed group".to_owned(),
        }
    }

    /// Leads to the state. A group that can have offsets has 3. A member is `$me`, in the generation or epoch `$turn`.
    fn setup(self) -> Vec<Step> {
        let rebalances = || heartbeat("$me", "$turn").gets(ErrorCode::REBALANCE_IN_PROGRESS).within_ms(ASSIGNMENT_MS);
        let (before, steps) = match self {
            Unknown => return Vec::new(),
            OnlyOffsets => (Unknown, vec![commit(3)]),
            Completing => (OnlyOffsets, vec![join_as_me()]),
            Stable => (Completing, vec![sync("$me", "$turn")]),
            Empty => (Stable, vec![leave("$me")]),
            Preparing => (Stable, vec![join("").left_waiting(), rebalances()]),
            Mixed => (
                Stable,
                vec![Consumer.is_on(), Consumer.join(SECOND), described(Consumer.describe(), Mixed), rebalances()],
            ),
            Active(protocol) => {
                let joins = protocol.join_for(FIRST, &[0]).keeps("$me", "MemberId").keeps("$turn", "MemberEpoch");
                (if protocol == Share { Unknown } else { OnlyOffsets }, vec![protocol.is_on(), joins])
            }
            Left(protocol) => (Active(protocol), vec![protocol.leave(FIRST)]),
        };
        [before.setup(), steps].concat()
    }

    fn cleanup(self) -> Vec<Step> {
        match self {
            Completing | Stable | Preparing => vec![leave("$me")],
            Mixed => vec![leave("$me"), Consumer.leave(SECOND)],
            Active(protocol) => vec![protocol.leave(FIRST)],
            _ => Vec::new(),
        }
    }

    fn protocol(self) -> Option<Protocol> {
        match self {
            Active(protocol) | Left(protocol) => Some(protocol),
            Mixed => Some(Consumer),
            _ => None,
        }
    }

    fn has_classic_member(self) -> bool {
        matches!(self, Completing | Stable | Preparing | Mixed)
    }

    fn has_member(self) -> bool {
        self.has_classic_member() || matches!(self, Active(_))
    }

    fn is_share(self) -> bool {
        self.protocol() == Some(Share)
    }

    fn offset(self) -> i64 {
        if self == Unknown || self.is_share() { -1 } else { 3 }
    }

    /// The state as a broker describes it.
    fn word(self) -> &'static str {
        match self {
            Unknown => "Dead",
            OnlyOffsets | Empty | Left(_) => "Empty",
            Completing => "CompletingRebalance",
            Preparing => "PreparingRebalance",
            Stable | Active(_) => "Stable",
            Mixed => "Reconciling",
        }
    }

    /// The cell for the API of the first request, after more steps of setup. Only the offsets that it reads back are a `must`.
    fn cell_after(self, setup: Vec<Step>, requests: Vec<Step>) -> Cell {
        let requires =
            format!("A broker answers {} as Apache Kafka does in this state: {}.", requests[0].api, self.name());
        let tested = requests[0].api;
        let judged = |step: Step| if step.api == "OffsetFetch" && step.api != tested { step } else { step.should() };
        STATES
            .cell(&requests[0], &self.name(), requires)
            .after(setup)
            .after(self.setup())
            .then(requests.into_iter().map(judged))
            .finally(self.cleanup())
            .when(self == Mixed, allows_migration)
    }

    fn cell(self, requests: Vec<Step>) -> Cell {
        self.cell_after(Vec::new(), requests)
    }
}

fn allows_migration(cell: Cell) -> Cell {
    cell.needs_value("group.consumer.migration.policy", "bidirectional")
}

pub(super) fn cells() -> Vec<Cell> {
    let requests = [
        joins,
        syncs,
        heartbeats,
        leaves,
        commits,
        commits_in_transaction,
        fetches_offsets,
        deletes_offsets,
        deletes,
        describes,
        lists,
        alters_share_offsets,
    ];
    let mut cells = ordinary::cells();
    for state in State::all() {
        cells.extend(requests.map(|request| request(state)));
        for protocol in Protocol::ALL {
            cells.extend([newer_heartbeats(state, protocol), newer_describes(state, protocol)]);
        }
    }
    cells
}

fn joins(state: State) -> Cell {
    let inconsistent = ErrorCode::INCONSISTENT_GROUP_PROTOCOL;
    let is_taken = state.is_share() || state == Active(Streams);
    let stranger = join(STRANGER).gets(if is_taken { inconsistent } else { NO_MEMBER });
    // A group of KIP-848 does not remember which ids it has issued, so it takes any.
    let mut steps = Vec::from_iter((!matches!(state, Mixed | Active(Consumer))).then_some(stranger));
    if state.has_member() || is_taken {
        steps.push(join("").with("ProtocolType", "connect").gets(inconsistent));
    }
    if state.has_classic_member() {
        steps.extend([
            join("").with("Protocols/0/Name", "other").gets(inconsistent),
            join("$me").shows("MemberId", "$me"),
        ]);
    } else if !is_taken {
        let joins = join("").keeps("$new", "MemberId").keeps("$next", "GenerationId");
        steps.extend([joins, sync("$new", "$next"), leave("$new")]);
    }
    state.cell(steps).then([has_offset(0, state.offset())]).when(state == Active(Consumer), allows_migration)
}

/// A request of the classic protocol from a stranger, from a member in a wrong generation, and in the right one.
fn of_classic_member(state: State, request: fn(&str, Json) -> Step) -> Vec<Step> {
    let mut steps = vec![request(STRANGER, 1.into()).gets(NO_MEMBER)];
    if state.has_classic_member() {
        let code = if matches!(state, Preparing | Mixed) { ErrorCode::REBALANCE_IN_PROGRESS } else { NONE };
        steps.extend([0, TO_COME].map(|wrong| request("$me", wrong.into()).gets(ErrorCode::ILLEGAL_GENERATION)));
        steps.push(request("$me", "$turn".into()).gets(code));
    } else if !matches!(state, Unknown | OnlyOffsets) {
        steps.push(request("$me", "$turn".into()).gets(NO_MEMBER));
    }
    steps
}

fn syncs(state: State) -> Cell {
    let sync = |member: &str, generation: Json| {
        sync(member, generation).at(5).with("ProtocolType", "consumer").with("ProtocolName", "range")
    };
    let wrong =
        |field| sync("$me", "$turn".into()).with(field, "other").gets(ErrorCode::INCONSISTENT_GROUP_PROTOCOL).should();
    state
        .cell(of_classic_member(state, sync))
        .when(state.has_classic_member(), |cell| cell.then(["ProtocolType", "ProtocolName"].map(wrong)))
}

fn heartbeats(state: State) -> Cell {
    state.cell(of_classic_member(state, heartbeat))
}

fn leaves(state: State) -> Cell {
    let mut steps = vec![leave(STRANGER).gets(NO_MEMBER)];
    if state.has_classic_member() {
        steps.extend([leave("$me"), leave("$me").gets(NO_MEMBER)]);
    }
    state.cell(steps).then([has_offset(0, state.offset())])
}

fn commits(state: State) -> Cell {
    let commit = |offset| commit(offset).at(if state.protocol().is_some() { 9 } else { 8 });
    let (of_stranger, of_outsider) = match state {
        Unknown => (ErrorCode::ILLEGAL_GENERATION, NONE),
        _ if state.is_share() => (NO_GROUP, NO_GROUP),
        _ if state.has_member() => (NO_MEMBER, NO_MEMBER),
        _ => (NO_MEMBER, NONE),
    };
    let mut attempts = vec![(STRANGER, json!(1), of_stranger), ("", json!(-1), of_outsider)];
    if state.has_member() && !state.is_share() {
        let stale =
            if state.has_classic_member() { ErrorCode::ILLEGAL_GENERATION } else { ErrorCode::STALE_MEMBER_EPOCH };
        let of_member = if state == Completing { ErrorCode::REBALANCE_IN_PROGRESS } else { NONE };
        attempts.extend([("$me", json!(TO_COME), stale), ("$me", json!(0), stale), ("$me", json!("$turn"), of_member)]);
    }
    let mut committed = state.offset();
    let mut steps = Vec::new();
    for (offset, (member, generation, code)) in (10..).zip(attempts) {
        if code == NONE {
            committed = offset;
        }
        steps.extend([from(commit(offset), member, generation).gets(code), has_offset(0, committed)]);
    }
    state.cell(steps)
}

/// The group fences a transaction that names a member (KIP-447), and accepts one that names none.
fn commits_in_transaction(state: State) -> Cell {
    let own = Producer::own();
    let illegal = ErrorCode::ILLEGAL_GENERATION;
    let mut steps = vec![from(own.commit_offset(10), STRANGER, 1).gets_not(NONE), has_offset(0, state.offset())];
    if !state.is_share() {
        steps.push(own.commit_offset(11));
        if state.has_member() {
            steps.push(from(own.commit_offset(12), "$me", "$turn"));
            steps.push(from(own.commit_offset(13), "$me", TO_COME).gets(illegal));
        }
        steps.extend([own.commit(), has_offset(0, if state.has_member() { 12 } else { 11 })]);
    }
    state.cell_after(vec![start(), own.add_group()], steps).finally([own.abort()])
}

/// Only the newer protocols check who asks.
fn fetches_offsets(state: State) -> Cell {
    let fetch = |member: Json, epoch: Json| {
        let group = json!({ "GroupId": "$group", "MemberId": member, "MemberEpoch": epoch, "Topics": null });
        send("OffsetFetch", json!({ "Groups": [group] })).at(9).code_at("Groups[0].ErrorCode")
    };
    let offsets = Vec::from_iter(Some(state.offset()).filter(|offset| *offset >= 0));
    let served = |step: Step| step.shows("Groups[0].Topics[].Partitions[].CommittedOffset", offsets.clone());
    let mut steps = vec![served(fetch(Json::Null, json!(-1)))];
    if matches!(state.protocol(), Some(Consumer | Streams)) {
        steps.push(fetch(STRANGER.into(), json!(1)).gets(NO_MEMBER));
    }
    if matches!(state, Active(Consumer | Streams)) {
        steps.push(fetch("$me".into(), TO_COME.into()).gets(ErrorCode::STALE_MEMBER_EPOCH));
        steps.push(served(fetch("$me".into(), "$turn".into())));
    }
    state.cell(steps)
}

fn deletes_offsets(state: State) -> Cell {
    let of_partition = |code: ErrorCode| delete_offset().shows("Topics[0].Partitions[0].ErrorCode", code.0);
    state.cell(match state {
        _ if state.offset() < 0 => vec![delete_offset().gets(NO_GROUP)],
        _ if state.has_member() => {
            vec![of_partition(ErrorCode::GROUP_SUBSCRIBED_TO_TOPIC), has_offset(0, state.offset())]
        }
        _ => vec![of_partition(NONE), has_offset(0, -1)],
    })
}

fn deletes(state: State) -> Cell {
    state.cell(match state {
        Unknown => vec![delete_group().gets(NO_GROUP)],
        _ if state.has_member() => vec![delete_group().gets(ErrorCode::NON_EMPTY_GROUP), has_offset(0, state.offset())],
        _ => vec![delete_group(), has_offset(0, -1), delete_group().gets(NO_GROUP)],
    })
}

fn described(request: Step, state: State) -> Step {
    let members = if state.has_member() { json!({ "includes": ["$me"] }) } else { json!([]) };
    request.shows("Groups[0].GroupState", state.word()).shows("Groups[0].Members[].MemberId", members).soon()
}

fn describes(state: State) -> Cell {
    state.cell(vec![described(describe_group(), if state.protocol().is_some() { Unknown } else { state })])
}

/// Each filter lists the group exactly if it names the group's state.
fn lists(state: State) -> Cell {
    const LISTED: &str = "Groups[GroupId=$group].GroupState";
    let list = |filter: &[&str]| match list_groups().with("StatesFilter", filter) {
        step if state != Unknown && (filter.is_empty() || filter.contains(&state.word())) => {
            step.shows(LISTED, state.word()).soon()
        }
        step => step.lacks(LISTED),
    };
    let filters: [&[&str]; 5] =
        [&[], &["Empty"], &["Stable"], &["PreparingRebalance", "Reconciling"], &["Dead", "CompletingRebalance"]];
    state.cell(filters.map(list).into())
}

fn alters_share_offsets(state: State) -> Cell {
    let code = match state {
        Unknown | Left(Share) => NONE,
        Active(Share) => ErrorCode::NON_EMPTY_GROUP,
        _ => NO_GROUP,
    };
    state.cell_after(vec![Share.is_on()], vec![alter_share_offsets().gets(code), delete_share_offsets().gets(code)])
}

fn newer_heartbeats(state: State, protocol: Protocol) -> Cell {
    let mut steps = vec![protocol.heartbeat(STRANGER, 1).gets_not(NONE)];
    if state == Active(protocol) {
        steps.push(protocol.heartbeat("$me", TO_COME).gets(ErrorCode::FENCED_MEMBER_EPOCH));
        steps.push(protocol.heartbeat("$me", "$turn"));
    }
    let is_upgrade = protocol == Consumer && state.protocol().is_none() && state.has_member();
    let may_join = match state {
        Unknown => true,
        OnlyOffsets | Empty => protocol != Share,
        _ => is_upgrade || state.protocol() == Some(protocol),
    };
    steps.push(protocol.join(THIRD).gets(if may_join { NONE } else { NO_GROUP }));
    steps.extend(may_join.then(|| protocol.leave(THIRD)));
    state
        .cell_after(vec![protocol.is_on()], steps)
        .then([has_offset(0, state.offset())])
        .when(is_upgrade, allows_migration)
        // If the two classic members exceed the limit, Kafka says that it finds no group, and not that the group is full.
        .when(is_upgrade && state == Preparing, |cell| cell.needs("group.consumer.max.size", Need::AtLeast(3)))
}

fn newer_describes(state: State, protocol: Protocol) -> Cell {
    let request = protocol.describe();
    let request = if state.protocol() == Some(protocol) { described(request, state) } else { request.gets(NO_GROUP) };
    state.cell_after(vec![protocol.is_on()], vec![request])
}
