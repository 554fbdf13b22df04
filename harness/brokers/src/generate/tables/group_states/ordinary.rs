//! The requests that every consumer sends, in each state of a classic group in which it can send them.
//!
//! The table `states` compares each code with that of Apache Kafka. This one demands only what a consumer needs: a
//! success, or an error after which it joins again.

use codec::ErrorCode;
use serde_json::json;

use super::State::{self, *};
use crate::case::configs::Need;
use crate::generate::tables::cell::{Cell, Table};
use crate::generate::tables::requests::groups::*;
use crate::generate::tables::step::{Step, send};

const ORDINARY: Table = Table {
    name: "ordinary",
    harm: Some("A consumer fails in an ordinary rebalance, or loses its partitions or its offsets."),
    cite: &["guide:error-codes"],
};

const REBALANCES: ErrorCode = ErrorCode::REBALANCE_IN_PROGRESS;
const OLD_GENERATION: ErrorCode = ErrorCode::ILLEGAL_GENERATION;
const NO_MEMBER: ErrorCode = ErrorCode::UNKNOWN_MEMBER_ID;
/// A request that meets a rebalance is served, or tells its member to join again.
const IN_A_REBALANCE: [ErrorCode; 4] = [ErrorCode::NONE, REBALANCES, OLD_GENERATION, NO_MEMBER];

pub(super) fn cells() -> Vec<Cell> {
    let (beat, syncs) = (|| heartbeat("$me", "$turn"), || sync("$me", "$turn"));
    let mut cells = vec![
        cell(Completing, "can join again", vec![join("$me").shows("MemberId", "$me")]),
        cell(Completing, "can send a heartbeat", vec![beat().gets_one_of(&IN_A_REBALANCE)]),
        cell(Completing, "can try to commit", vec![commits(4, "$turn").gets_one_of(&IN_A_REBALANCE)]),
        cell(Stable, "can ask for its assignment again", vec![syncs()]),
        cell(Preparing, "can ask for its assignment", vec![syncs().gets_one_of(&IN_A_REBALANCE)]),
        old_member(),
    ];
    cells.extend(with_newer_fields());
    for state in [Completing, Stable, Preparing] {
        cells.push(cell(state, "can leave", vec![leave("$me"), is_gone("$turn")]));
    }
    for state in [Empty, Completing, Stable, Preparing] {
        cells.push(cell(state, "can read the committed offsets", vec![reads(state.offset())]));
    }
    cells
}

fn cell(state: State, ability: &str, steps: Vec<Step>) -> Cell {
    let requires = format!("A consumer {ability} in this state: {}.", state.name());
    in_state(state, &state.name(), &requires, steps)
}

fn in_state(state: State, name: &str, requires: &str, steps: Vec<Step>) -> Cell {
    ORDINARY.cell(&steps[0], name, requires).after(state.setup()).then(steps).finally(state.cleanup())
}

/// The Java client and franz-go fill these fields, which change nothing in a classic group.
fn with_newer_fields() -> [Cell; 3] {
    let joins = |reason: &str| join("$me").at(8).with("Reason", reason).shows("MemberId", "$me");
    let leaving = json!([{ "MemberId": "$me", "Reason": "the consumer is being closed" }]);
    let leaves = send("LeaveGroup", json!({ "GroupId": "$group", "Members": leaving })).at(5);
    let topics = json!([{ "Name": "$topic", "PartitionIndexes": [0] }]);
    let groups = json!([{ "GroupId": "$group", "MemberId": "$me", "MemberEpoch": "$turn", "Topics": topics }]);
    let asks = send("OffsetFetch", json!({ "Groups": groups })).at(9);
    let gets_offset = asks.shows("Groups[0].Topics[0].Partitions[0].CommittedOffset", Stable.offset()).soon();
    [
        in_state(
            Stable,
            "reason",
            "A member can join again with any reason.",
            vec![joins("need to re-join"), joins("")],
        ),
        in_state(Stable, "reason", "A member can leave with a reason.", vec![leaves, is_gone("$turn")]),
        in_state(
            Stable,
            "classic member",
            "A member of a classic group can name itself in OffsetFetch.",
            vec![gets_offset],
        ),
    ]
}

fn commits(offset: i64, generation: &str) -> Step {
    from(commit(offset), "$me", generation)
}

fn is_gone(generation: &str) -> Step {
    heartbeat("$me", generation).gets_one_of(&[NO_MEMBER, OLD_GENERATION])
}

/// Asks in a way that each version can express.
fn reads(offset: i64) -> Step {
    has_offset(0, offset).with("RequireStable", false)
}

/// Nearly every real member is older than its session timeout when another one joins.
fn old_member() -> Cell {
    let joins = |member: &str| join(member).with("SessionTimeoutMs", SESSION_MS);
    let beat = |generation: &str| heartbeat("$me", generation);
    let start = [joins("").keeps("$me", "MemberId").keeps("$turn", "GenerationId"), sync("$me", "$turn")];
    let ages = vec![beat("$turn").after_ms(HEARTBEAT_MS); (SESSION_MS / HEARTBEAT_MS) as usize + 1];
    let alone = [commits(4, "$turn"), reads(4), joins("$me").keeps("$again", "GenerationId"), sync("$me", "$again")];
    let rebalance = [
        joins("").keeps("$other", "MemberId").beside_next(),
        beat("$again").gets(REBALANCES).pipelined(),
        commits(5, "$again").pipelined(),
        joins("$me").shows("Leader", "$me").keeps("$next", "GenerationId"),
        sync("$me", "$next"),
        sync("$other", "$next").with("Assignments", json!([])),
    ];
    let work = [beat("$next"), reads(5), commits(6, "$next"), reads(6), leave("$me"), is_gone("$next")];
    let requires = "A member that is older than its session timeout commits, rebalances and leaves as a new one does.";
    ORDINARY
        .cell(&beat("$turn"), "old member", requires)
        .needs("group.min.session.timeout.ms", Need::AtMost(SESSION_MS as i64))
        .after(start)
        .then(ages.into_iter().chain(alone).chain(rebalance).chain(work))
        .finally([leave("$me"), leave("$other")])
}
