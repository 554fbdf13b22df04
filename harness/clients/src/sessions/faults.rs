//! Derives a case from each request on a client's way, and each thing that can go wrong with it.

use codec::ErrorCode;
use messages::owned::{
    AddOffsetsToTxnRequest, AddPartitionsToTxnRequest, EndTxnRequest, FetchRequest, HeartbeatRequest, JoinGroupRequest,
    LeaveGroupRequest, OffsetCommitRequest, OffsetForLeaderEpochRequest, ProduceRequest, Request as _,
    SyncGroupRequest, TxnOffsetCommitRequest,
};

use super::changes::watchful;
use super::errors::{self, Request};
use super::fault::{Effect, Fault, LATE_MS, Lasts};
use super::plan::Step::{
    Arm, AwaitFaults, AwaitRecovery, Change as Undergo, Close, Flush, Open, Pause, Send, SendTo, Subscribe,
};
use super::plan::{Due, Plan, Step, Who};
use super::troubles::{self, Trouble, with_faults};
use super::works::Work;
use super::{About, SessionCase};
use crate::server::model::Change;
use base::peer::session::Feature;
use base::rows::Level;

/// Returns a session whose faults are armed before the client first needs the API, or once it is at work. Also returns how many
/// requests the fault has to let pass.
fn armed(work: Work, api: &str) -> (Plan, u32) {
    match (api, work) {
        // Each of the two leaders has answered once.
        (FetchRequest::API, _) => (work.around(&[Arm], &[]), 2),
        (OffsetForLeaderEpochRequest::API, _) => (work.around(&[], &[Arm, Undergo(Change::MoveLeaders)]), 0),
        (
            ProduceRequest::API
            | AddPartitionsToTxnRequest::API
            | AddOffsetsToTxnRequest::API
            | TxnOffsetCommitRequest::API
            | EndTxnRequest::API,
            _,
        )
        | (HeartbeatRequest::API | OffsetCommitRequest::API | LeaveGroupRequest::API, _)
        | (_, Work::NewMember) => (work.around(&[], &[Arm]), 0),
        _ => (work.around(&[Arm], &[]), 0),
    }
}

fn with_fault(work: Work, fault: Fault, due: Due) -> Plan {
    let (plan, skip) = armed(work, &fault.api);
    with_faults(plan, vec![Fault { skip, ..fault }], due)
}

/// Returns the case in which a trouble strikes a client at its usual work.
pub fn at_work(work: Work, mut trouble: Trouble) -> SessionCase {
    trouble.faults[0].skip = armed(work, &trouble.faults[0].api).1;
    let plan = Plan { steps: usual_steps(work, &trouble.faults), ..work.blank() };
    trouble.case(work, plan)
}

/// The steps in which a client meets these faults at its usual work.
pub fn usual_steps(work: Work, faults: &[Fault]) -> Vec<Step> {
    let plans = faults.iter().filter(|fault| fault.after.is_none()).map(|fault| armed(work, &fault.api).0);
    let earliest = plans.min_by_key(|plan| plan.steps.iter().position(|step| *step == Arm));
    let mut steps = earliest.unwrap_or_else(|| work.around(&[], &[])).steps;
    // A producer that gives up soon is through its steps before the error ends.
    if work.is_producer() && faults.iter().any(|fault| matches!(fault.lasts, Lasts::Millis(_))) {
        steps.push(AwaitRecovery);
        steps.extend(work.going_on());
    }
    steps
}

/// The trouble outlasts the client's patience with its records. It must not mistake later records for those.
pub fn of_expiry() -> impl Iterator<Item = SessionCase> {
    let about = About::new(ProduceRequest::API, "KIP-98");
    let timed_out = Effect::Error(ErrorCode::REQUEST_TIMED_OUT.0);
    let effects = [("timed-out", timed_out), ("closed", Effect::Close), ("unanswered", Effect::Never)];
    let all = effects.into_iter().flat_map(|effect| [(effect, false), (effect, true)]);
    all.map(move |((slug, effect), is_applied)| {
        let fault = Fault { is_applied, lasts: Lasts::Millis(4_500), ..Fault::new(ProduceRequest::API, effect) };
        let mut plan = with_fault(Work::Idempotent, fault, Due::Either).needing(Feature::DeliveryTimeout);
        plan.steps.extend([Send, Flush]);
        let plan = plan.with("request_timeout_ms", 1_000).with("delivery_timeout_ms", 3_000);
        let slug = format!("expiry-{slug}{}", if is_applied { "-applied" } else { "" });
        Work::Idempotent.case(&about, (&slug, " after earlier records have timed out"), plan)
    })
}

/// The records of one partition expire, while those of another are written but not acknowledged. If the client sends
/// the latter again in a new epoch, the broker cannot see that they are repeats.
fn of_partial_expiry() -> SessionCase {
    let about = About::new(ProduceRequest::API, "KIP-98");
    let fault = Fault::new(ProduceRequest::API, Effect::Error(ErrorCode::REQUEST_TIMED_OUT.0));
    let fault = Fault { is_applied: true, lasts: Lasts::Millis(6_500), ..fault };
    let plan = Work::Idempotent.around(&[], &[Arm, SendTo(0), Pause(3_500), SendTo(1), Flush]);
    let plan = Plan { faults: vec![fault], due: Due::Either, ..plan.needing(Feature::DeliveryTimeout) };
    let plan = plan.with("request_timeout_ms", 1_000).with("delivery_timeout_ms", 5_000);
    Work::Idempotent.case(&about, ("expiry-in-one-partition", " after those of another partition have timed out"), plan)
}

/// One leader's part of a send fails while another's is still under way. That must not end up in the next transaction.
fn of_straggler() -> [SessionCase; 2] {
    [AddPartitionsToTxnRequest::API, ProduceRequest::API].map(|api| {
        let about = About::new(api, "KIP-98");
        let denied = Effect::Error(ErrorCode::TOPIC_AUTHORIZATION_FAILED.0);
        let plan = with_faults(armed(Work::Commit, api).0, Fault::new(api, denied).then_late(), Due::Either);
        let when = format!(" if one {api} request is denied, and the next is answered late");
        Work::Commit.case(&about, ("denied-then-late", &when), plan)
    })
}

/// Each new connection needs a login of its own.
fn of_second_login() -> impl Iterator<Item = SessionCase> {
    let requests = [
        (Work::Idempotent, ProduceRequest::API),
        (Work::Consumer, FetchRequest::API),
        (Work::Group, HeartbeatRequest::API),
    ];
    let mechanisms = [Feature::Plain, Feature::ScramSha256, Feature::ScramSha512];
    mechanisms.into_iter().flat_map(move |mechanism| {
        requests.map(|(work, api)| {
            let about = About::new(api, "guide:sasl-authentication-sequence");
            let plan = with_fault(work, Fault::new(api, Effect::Close), Due::Retry).with_login(mechanism, None);
            work.case(
                &about,
                (&format!("{}-closed", mechanism.name()), " if a connection closes after its login"),
                plan,
            )
        })
    })
}

/// A member starts a rebalance by itself, which takes longer than a poll.
fn of_own_rebalance() -> [SessionCase; 2] {
    [JoinGroupRequest::API, SyncGroupRequest::API].map(|api| {
        let about = About::new(api, "guide:network");
        let fault = Fault::new(api, Effect::Late);
        let plan = Plan { faults: vec![fault], ..watchful(Work::Group.around(&[], &[Arm, Undergo(Change::Grow)])) };
        let when = format!(" if it joins again for a new partition, and {api} is answered late");
        Work::Group.case(&about, ("new-partition-late", &when), plan)
    })
}

/// The application closes a consumer that is still joining its group.
fn of_early_close(request: &Request, work: Work) -> Option<SessionCase> {
    let (api, who) = (&*request.api, Who::Consumer);
    let plan = with_fault(work, Fault::new(api, Effect::Late), Due::Retry);
    let is_of_joining = plan.is_set("group") && plan.steps.first() == Some(&Arm) && api != FetchRequest::API;
    // The last call shows whether the process has outlived the response.
    let steps = vec![Arm, Open(who), Subscribe(who), AwaitFaults, Close(who), Pause(LATE_MS), Open(who)];
    let about = About::new(api, "guide:network");
    let (name, member) = work.named();
    let requires = format!("{member} survives a close while its first {api} request waits for a response.");
    is_of_joining.then(|| about.case((name, "late-at-close"), requires, Plan { steps, ..plan }))
}

/// No poll may report an error. No source demands that, so it is a `should`.
fn in_silence(case: SessionCase) -> SessionCase {
    let quiet = SessionCase::new(case.head, Plan { is_quiet: true, ..case.plan });
    SessionCase { only_transactions: case.only_transactions, ..quiet }.at_level(Level::Should)
}

pub fn cases() -> Vec<SessionCase> {
    let mut cases = Vec::from_iter(of_expiry().chain([of_partial_expiry()]).chain(of_second_login()));
    cases.extend(of_own_rebalance().into_iter().chain(of_straggler()));
    for request in errors::table() {
        for &work in &request.works {
            let all = troubles::of_network(request, work).chain(troubles::of_errors(request, work));
            cases.extend(all.map(|trouble| at_work(work, trouble)).chain(of_early_close(request, work)));
            cases.extend(troubles::of_retriable(request, work).map(|trouble| in_silence(at_work(work, trouble))));
        }
    }
    // The member does not join again, so its next transaction may fail too.
    for trouble in troubles::of_errors(errors::request(TxnOffsetCommitRequest::API), Work::Copy) {
        cases.push(at_work(Work::Copy, trouble.or_reported()));
    }
    cases
}
