//! Each thing that an application does meets each event, and each state in which its client waits.

// An id ends with `ACTION-meets-SITUATION`. An action has two halves, and the situation begins between them:
//
// - `flush`, `finish`, `close`: A producer has records. It then flushes, closes in an orderly way, or closes at once.
// - `commit`, `abort`: A transaction ends without a flush.
// - `pause`: A consumer pauses a partition that gets records, and resumes it later. With `-alone`, it has no other.
// - `seek`, `position`, `close`: A consumer has records waiting, and then makes this call.
//
// Each situation ends by itself:
//
// - `new-leaders`, `new-coordinators`, `lost-node`, `disconnect`, `restart`, `grown-topic`: The cluster changes.
// - `rebalance`, `eviction`, `newcomer`: The group rebalances or drops the member, or a second one joins and leaves.
// - `backoff`, `slow-response`: The client's writes or reads get a retriable error for 1.5 s, or one is answered late.
// - `backlog`: Before the action begins, the consumer has fetched more records than one poll returns.
// - `linger`, `long-linger`: The producer would wait 4 s or 30 s for more records.

use codec::ErrorCode;
use messages::owned::{FetchRequest, ProduceRequest, Request as _};

use super::changes::watchful;
use super::fault::{Effect, Fault, Lasts};
use super::plan::Step::{self, Change as Undergo, *};
use super::plan::{Lookup, Plan, Who};
use super::works::{ABORT, COMMIT, Work};
use super::{About, SessionCase};
use crate::server::model::Change::*;
use base::peer::session::Feature;
use base::rows::Level;

/// Longer than a client takes to close, and shorter than the suite waits for that.
const LINGER_MS: u64 = 4_000;
/// Longer than the suite waits.
const LONG_LINGER_MS: u64 = 30_000;

struct Action {
    name: &'static str,
    before: Vec<Step>,
    after: Vec<Step>,
}

struct Situation {
    name: &'static str,
    told: &'static str,
    /// It has only what the situation needs.
    plan: Plan,
}

fn actions(work: Work) -> Vec<Action> {
    let action =
        |name, before: &[Step], after: &[&[Step]]| Action { name, before: before.to_vec(), after: after.concat() };
    let (going_on, consumer) = (&*work.going_on(), Who::Consumer);
    if work.has_transactions() {
        let end = |name, transaction| action(name, &[], &[&[TransactUnflushed(transaction), Transact(COMMIT)]]);
        return vec![end("commit", COMMIT), end("abort", ABORT)];
    } else if work.is_producer() {
        return vec![
            action("flush", &[Send], &[&[Send, Flush]]),
            action("finish", &[Send], &[&[Send, Finish]]),
            action("close", &[Send], &[&[Send, Pause(100)], &work.restart(), &[Send, Flush]]),
        ];
    }
    // A member can resume only a partition that it has.
    let wait = if work.is_member() { Stay(0) } else { Linger(300) };
    let pause = action("pause", &[SetPaused(true), Append, Drain], &[&[wait, SetPaused(false)], going_on]);
    if work.is_member() {
        // The closed member may have failed to leave, and its successor is not to wait for its timeout.
        let restart = [Close(consumer), Undergo(Evict), Join(consumer)];
        return vec![pause, action("close", &[Append], &[&restart, going_on])];
    }
    vec![
        pause,
        action("seek", &[Append], &[&[Seek(1), Drain], going_on]),
        action("position", &[Append], &[&[LookUp(Lookup::Position)], going_on]),
        action("close", &[Append], &[&work.restart(), going_on]),
    ]
}

fn situations(work: Work) -> Vec<Situation> {
    let api = main_api(work);
    let with = |steps: &[Step]| Plan { steps: steps.to_vec(), ..work.blank() };
    let change = |name, told, change| Situation { name, told, plan: with(&[Undergo(change)]) };
    let waits = |name, told, fault| {
        let steps: &[Step] = if work.is_producer() { &[Arm] } else { &[Arm, Append, AwaitFaults] };
        Situation { name, told, plan: Plan { faults: vec![fault], ..with(steps) } }
    };
    let mut all = vec![
        change("new-leaders", "the leaders move", MoveLeaders),
        change("lost-node", "a node stops", StopNode),
        change("disconnect", "all connections close", Disconnect),
        change("restart", "the whole cluster restarts", Outage(1_000)),
        waits("slow-response", "a response is late", Fault::new(api, Effect::Late)),
    ];
    let code = if work.is_producer() { ErrorCode::NOT_ENOUGH_REPLICAS } else { ErrorCode::OFFSET_NOT_AVAILABLE };
    all.push(waits(
        "backoff",
        "it waits to retry",
        Fault { lasts: Lasts::SPELL, ..Fault::new(api, Effect::Error(code.0)) },
    ));
    if work.is_member() || work.has_transactions() {
        all.push(change("new-coordinators", "the coordinators move", MoveCoordinators));
    }
    if work.is_member() {
        let visit = [Join(Who::Second), Stay(0), Close(Who::Second)];
        all.extend([
            change("rebalance", "its group rebalances", Rebalance),
            change("eviction", "its group drops it", Evict),
            Situation { name: "newcomer", told: "a second member joins and leaves", plan: with(&visit) },
            Situation {
                name: "grown-topic",
                told: "its topic grows",
                plan: watchful(with(&[Undergo(Grow), Linger(2_500)])),
            },
        ]);
    }
    if work.is_producer() {
        let plan = with(&[Pause(300)]).needing(Feature::Linger).with("linger_ms", LINGER_MS);
        all.push(Situation { name: "linger", told: "it lingers for more records", plan });
    }
    all
}

/// The client holds records that it has fetched, and has returned only a part of them.
fn of_backlog(work: Work, action: Action) -> SessionCase {
    let plan = Plan { steps: [work.start(), vec![Backlog], action.before, action.after].concat(), ..work.blank() };
    meeting(work, action.name, Situation { name: "backlog", told: "it holds more records than one poll returns", plan })
}

/// The plan of the situation has all steps.
fn meeting(work: Work, action: &str, Situation { name, told, mut plan }: Situation) -> SessionCase {
    plan.needs.extend(plan.used_features());
    let when = format!(", and keeps the promise of the call \"{action}\" while {told}");
    work.case(&About::new(main_api(work), "guide:network"), (&format!("{action}-meets-{name}"), &when), plan).always()
}

fn main_api(work: Work) -> &'static str {
    if work.is_producer() { ProduceRequest::API } else { FetchRequest::API }
}

/// Only the close can send these records in time. No source says that it must not wait, so this is a `should`.
fn of_long_linger(work: Work) -> SessionCase {
    let plan = Plan { steps: vec![Open(Who::Producer), Send, Pause(300), Finish], ..work.blank() };
    let plan = plan.needing(Feature::Finish).needing(Feature::Linger).with("linger_ms", LONG_LINGER_MS);
    let told = ("finish-meets-long-linger", ", and does not wait for the end of a long linger in its orderly close");
    work.case(&About::new(ProduceRequest::API, "guide:network"), told, plan).always().at_level(Level::Should)
}

pub fn cases() -> Vec<SessionCase> {
    let mut cases = Vec::from([Work::Producer, Work::Idempotent].map(of_long_linger));
    for work in [Work::Producer, Work::Idempotent, Work::Commit, Work::Consumer, Work::Group, Work::NewMember] {
        // A new consumer would return the backlog again, and so count as one that never ends.
        let with_backlog = actions(work).into_iter().filter(|action| !work.is_producer() && action.name != "close");
        cases.extend(with_backlog.map(|action| of_backlog(work, action)));
        for Situation { name, told, plan } in situations(work) {
            for action in actions(work) {
                let steps = [&*work.start(), &action.before, &plan.steps, &action.after].concat();
                let case = meeting(work, action.name, Situation { name, told, plan: Plan { steps, ..plan.clone() } });
                // A consumer that has nothing left to fetch takes other paths.
                if work.is_member() && case.plan.uses(Feature::Pause) {
                    cases.push(
                        case.varied("alone", "no other partition", Plan { partitions: 1, ..case.plan.clone() })
                            .always(),
                    );
                }
                cases.push(case);
            }
        }
    }
    cases
}
