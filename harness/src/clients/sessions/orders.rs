//! Orders of events: one request of a workload is held, and something else happens meanwhile.

use messages::owned::{
    AddPartitionsToTxnRequest, ConsumerGroupHeartbeatRequest, EndTxnRequest, FetchRequest, FindCoordinatorRequest,
    HeartbeatRequest, InitProducerIdRequest, JoinGroupRequest, LeaveGroupRequest, ListOffsetsRequest, MetadataRequest,
    OffsetCommitRequest, OffsetFetchRequest, ProduceRequest, Request as _, SyncGroupRequest,
};
use serde::Serialize;

use super::changes::watchful;
use super::fault::{Effect, Fault, LATE_MS, Lasts};
use super::plan::{Plan, Step, Who};
use super::workloads::Phase::{self, End, Middle, Start};
use super::works::Work;
use super::{About, SessionCase, errors};
use crate::peer::session::Feature;
use crate::rows::word;
use crate::server::model::Change;

/// What happens while a request is held.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Meanwhile {
    /// The application works as usual, and the next requests of that API are held too.
    WorkGoesOn,
    MemberJoins,
    MemberLeaves,
    MemberRestarts,
    LeadersMove,
    CoordinatorsMove,
    TopicAppears,
    ConnectionsClose,
    ReadingStops,
    ApplicationSeeks,
    ApplicationPauses,
    ApplicationFlushes,
}

impl Meanwhile {
    pub fn in_work(work: Work) -> Vec<Meanwhile> {
        use Meanwhile::*;
        let own: &[Meanwhile] = match work {
            _ if work.is_member() => &[MemberJoins, MemberLeaves, MemberRestarts, CoordinatorsMove, TopicAppears],
            _ if work.has_transactions() => &[CoordinatorsMove],
            _ if work.is_producer() => &[TopicAppears, ApplicationFlushes],
            _ => &[ApplicationSeeks, ApplicationPauses],
        };
        [&[WorkGoesOn, LeadersMove, ConnectionsClose, ReadingStops], own].concat()
    }

    /// Whether the assignor decides what the group does about it.
    fn depends_on_assignor(self) -> bool {
        use Meanwhile::*;
        [WorkGoesOn, MemberJoins, MemberLeaves, MemberRestarts].contains(&self)
    }

    /// Adds a fault to a plan, with this event at its injection.
    pub fn add(self, mut plan: Plan, mut fault: Fault) -> Plan {
        let mut next = None;
        match self {
            Meanwhile::WorkGoesOn => (fault.lasts, fault.delay_ms) = (Lasts::Times(5), Some(LATE_MS / 2)),
            Meanwhile::MemberJoins => fault.meanwhile = vec![Step::Join(Who::Third)],
            Meanwhile::MemberLeaves => fault.meanwhile = vec![Step::Close(Who::Second)],
            Meanwhile::MemberRestarts => fault.meanwhile = vec![Step::Close(Who::Consumer), Step::Join(Who::Consumer)],
            Meanwhile::LeadersMove => fault.change = Some(Change::MoveLeaders),
            Meanwhile::CoordinatorsMove => fault.change = Some(Change::MoveCoordinators),
            Meanwhile::TopicAppears => {
                fault.change = Some(Change::AddTopic);
                if plan.work.is_member() {
                    plan = watchful(plan).needing(Feature::Pattern).needing(Feature::NewTopics);
                }
            }
            Meanwhile::ConnectionsClose => fault.change = Some(Change::Disconnect),
            Meanwhile::ReadingStops => {
                let api = if plan.work.is_producer() { ProduceRequest::API } else { FetchRequest::API };
                let (after, lasts) = (Some(plan.faults.len()), Lasts::SPELL);
                next = Some(Fault { after, lasts, is_optional: true, ..Fault::new(api, Effect::Queued) });
            }
            Meanwhile::ApplicationSeeks => fault.meanwhile = vec![Step::Seek(1)],
            Meanwhile::ApplicationPauses => {
                fault.meanwhile = vec![Step::SetPaused(true), Step::Linger(300), Step::SetPaused(false)]
            }
            Meanwhile::ApplicationFlushes => fault.meanwhile = vec![Step::Flush],
        }
        plan.faults.extend([fault].into_iter().chain(next));
        plan.needs.extend(plan.used_features());
        plan
    }
}

/// Whether a correct client can get through.
pub fn is_fair(plan: &Plan) -> bool {
    // A request that still waits when its connection closes is applied after its retry. Only sequence numbers guard against
    // that: an old EndTxn, for example, ends the next transaction (KIP-890).
    let has_stale_request = plan.has_fault(|fault| fault.effect == Effect::Queued && fault.api != FetchRequest::API)
        && plan.has_fault(|fault| fault.change == Some(Change::Disconnect));
    // A library may ignore a seek in a partition that it has not begun to read.
    let seeks_early = plan.steps.first() == Some(&Step::Arm)
        && plan.has_fault(|fault| fault.meanwhile.iter().any(|step| matches!(step, Step::Seek(_))));
    !seeks_early && (!has_stale_request || matches!(plan.work, Work::Producer | Work::Idempotent))
}

/// The steps of a workload whose faults begin with this phase.
pub fn armed_in(work: Work, phase: Phase) -> Vec<Step> {
    let mut steps = Vec::new();
    for one in [Start, Middle, End].into_iter().filter(|one| *one != End || phase == End) {
        steps.extend((one == phase).then_some(Step::Arm));
        steps.extend(work.phase(one));
    }
    [steps, vec![Step::AwaitFaults], work.wind_up()].concat()
}

/// The requests that the bundled cases hold, each with the phase in which clients send it. `fuzz client` takes them from the
/// client instead.
fn usual_requests(work: Work) -> Vec<(&'static str, Phase)> {
    let of_members = [
        (FindCoordinatorRequest::API, Middle),
        (MetadataRequest::API, Middle),
        (OffsetFetchRequest::API, Middle),
        (ListOffsetsRequest::API, Start),
        (FetchRequest::API, Middle),
        (OffsetCommitRequest::API, Middle),
    ];
    let classic = [
        (JoinGroupRequest::API, Middle),
        (SyncGroupRequest::API, Middle),
        (HeartbeatRequest::API, Middle),
        (LeaveGroupRequest::API, End),
    ];
    match work {
        Work::Group => [&of_members[..], &classic].concat(),
        Work::NewMember => [&of_members[..], &[(ConsumerGroupHeartbeatRequest::API, Middle)]].concat(),
        Work::Consumer => vec![(MetadataRequest::API, Start), (FetchRequest::API, Middle)],
        Work::Commit => vec![
            (InitProducerIdRequest::API, Start),
            (AddPartitionsToTxnRequest::API, Middle),
            (ProduceRequest::API, Middle),
            (EndTxnRequest::API, Middle),
        ],
        _ => vec![(MetadataRequest::API, Start), (InitProducerIdRequest::API, Start), (ProduceRequest::API, Middle)],
    }
}

fn of_request(work: Work, api: &'static str, phase: Phase, meanwhile: Meanwhile) -> SessionCase {
    let held = |effect| {
        let plan = Plan { steps: armed_in(work, phase), ..work.with_traffic(&[]) };
        meanwhile.add(plan, Fault { delay_ms: Some(LATE_MS), ..Fault::new(api, effect) })
    };
    // A write meets the changed cluster. Any other response is out of date when it arrives.
    let queued = held(Effect::Queued);
    let waits = errors::request(api).writes && queued.faults[0].change.is_some() && is_fair(&queued);
    let name = word(meanwhile);
    let when = format!(" under traffic, if {api} is held and meanwhile: {}", name.replace('-', " "));
    let plan = if waits { queued } else { held(Effect::Late) };
    work.case(&About::new(api, "guide:network"), (&format!("held-while-{name}"), &when), plan)
}

pub fn cases() -> Vec<SessionCase> {
    let mut cases = Vec::new();
    for work in [Work::Idempotent, Work::Commit, Work::Consumer, Work::Group, Work::NewMember] {
        for (api, phase) in usual_requests(work) {
            let is_possible = |one: &Meanwhile| *one != Meanwhile::MemberLeaves || phase == Middle;
            for meanwhile in Meanwhile::in_work(work).into_iter().filter(is_possible) {
                let case = of_request(work, api, phase, meanwhile);
                if work == Work::Group && meanwhile.depends_on_assignor() {
                    let both = [Feature::Roundrobin, Feature::CooperativeSticky];
                    cases.extend(both.map(|assignor| case.clone().with_assignor(Some(assignor))));
                } else {
                    cases.push(case);
                }
            }
        }
    }
    cases.retain(|case| is_fair(&case.plan));
    cases
}
