//! Derives a case from each request on a client's way, and each thing that can go wrong with it.

use codec::ErrorCode;
use messages::owned::{
    AddOffsetsToTxnRequest, AddPartitionsToTxnRequest, EndTxnRequest, FetchRequest, HeartbeatRequest, JoinGroupRequest,
    LeaveGroupRequest, OffsetCommitRequest, OffsetForLeaderEpochRequest, ProduceRequest, Request as _,
    SyncGroupRequest, TxnOffsetCommitRequest,
};
use serde::Deserialize;

use super::changes::watchful;
use super::plan::Step::{Arm, AwaitTrap, Change as Undergo, Close, Flush, Open, Pause, Send, SendTo, Subscribe};
use super::plan::{Due, Plan, Who};
use super::trap::{Effect, LATE_MS, Lasts, Trap};
use super::works::Work;
use super::{About, SessionCase};
use crate::case::bundled;
use crate::peer::session::Feature;
use crate::server::model::Change;

pub const FILE: &str = "client-errors.toml";

/// The client's timeout where a response never comes. The defaults of 30 s and more would take too long.
const REQUEST_TIMEOUT_MS: u64 = 2_000;
const GUIDE: &str = "guide:error-codes";

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Table {
    request: Vec<Request>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Request {
    pub api: String,
    version: i16,
    #[serde(rename = "in")]
    works: Vec<Work>,
    #[serde(default)]
    writes: bool,
    #[serde(default)]
    pub errors: Vec<Row>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Row {
    #[serde(deserialize_with = "by_name")]
    pub code: ErrorCode,
    pub client: Due,
    #[serde(default)]
    after: bool,
    #[serde(default)]
    since: i16,
    only: Option<Vec<Work>>,
    pub cite: Option<String>,
}

fn by_name<'de, D: serde::Deserializer<'de>>(from: D) -> Result<ErrorCode, D::Error> {
    let name = String::deserialize(from)?;
    let found = (-1..1_000).map(ErrorCode).find(|code| code.name() == Some(&name));
    found.ok_or_else(|| serde::de::Error::custom(format!("there is no error {name}")))
}

pub(super) fn table() -> Vec<Request> {
    toml::from_str::<Table>(bundled::text(FILE)).expect("a test reads the table").request
}

/// The state of the cluster that makes an error true. A client that only sends its request again gets nowhere.
fn behind(row: &Row) -> Option<Change> {
    use ErrorCode as E;
    Some(match row.code {
        E::NOT_COORDINATOR | E::COORDINATOR_NOT_AVAILABLE if row.client == Due::Refresh => Change::MoveCoordinators,
        _ if row.client == Due::Refresh => Change::MoveLeaders,
        E::UNKNOWN_MEMBER_ID | E::FENCED_MEMBER_EPOCH => Change::Evict,
        E::ILLEGAL_GENERATION | E::REBALANCE_IN_PROGRESS => Change::Rebalance,
        E::PRODUCER_FENCED | E::INVALID_PRODUCER_EPOCH => Change::Fence,
        E::FETCH_SESSION_ID_NOT_FOUND | E::INVALID_FETCH_SESSION_EPOCH => Change::ForgetFetchSessions,
        E::UNKNOWN_PRODUCER_ID => Change::ForgetProducers,
        _ => return None,
    })
}

/// Returns a session whose trap is set before the client first needs the API, or once it is at work.
fn trapped(work: Work, trap: Trap, due: Due) -> Plan {
    let (plan, skip) = match (&*trap.api, work) {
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
    };
    let plan = if trap.effect == Effect::Never { plan.with("request_timeout_ms", REQUEST_TIMEOUT_MS) } else { plan };
    Plan { trap: Some(Trap { skip, ..trap }), due, ..plan }
}

fn of_network(request: &Request, work: Work) -> impl Iterator<Item = SessionCase> {
    let api = &*request.api;
    let about = About { api, versions: request.version..=request.version, cite: "guide:network" };
    let all = [
        ("late", Effect::Late, true, "is answered late"),
        ("unanswered", Effect::Never, false, "gets no response"),
        ("closed", Effect::Close, false, "meets a closed connection"),
        ("unanswered-applied", Effect::Never, true, "is applied but gets no response"),
        ("closed-applied", Effect::Close, true, "is applied, and then the connection closes"),
    ];
    // A client cannot tell a closed connection during a login from a rejected login.
    let due = if work == Work::Login || api == LeaveGroupRequest::API { Due::Either } else { Due::Retry };
    all.into_iter().take(if request.writes { 5 } else { 3 }).map(move |(slug, effect, is_applied, what)| {
        let plan = trapped(work, Trap { is_applied, ..Trap::new(api, effect) }, due);
        work.case(&about, (slug, &format!(" if one {api} request {what}")), plan)
    })
}

fn of_error(request: &Request, work: Work, row: &Row, is_applied: bool) -> SessionCase {
    let (api, name) = (&*request.api, row.code.name().unwrap_or_default());
    let about = About { api, versions: request.version..=request.version, cite: row.cite.as_deref().unwrap_or(GUIDE) };
    let lasts = if row.client == Due::Report { Lasts::UntilReported } else { Lasts::Once };
    let trap = Trap::new(api, Effect::Error(row.code.0));
    let trap = Trap { is_applied, lasts, since: row.since, change: behind(row), ..trap };
    let deed = match row.client {
        Due::Retry => "retries",
        Due::Refresh => "finds the new leader or coordinator",
        Due::Rejoin => "joins again",
        Due::Abort => "can abort and go on",
        Due::Report => "reports the error",
        Due::Either => "retries or reports the error",
    };
    let (applied, although) = if is_applied { ("-applied", " is applied but") } else { ("", "") };
    let slug = format!("{}{applied}", name.to_lowercase().replace('_', "-"));
    let when = format!(", and {deed} if {api}{although} gets {name}");
    // An application can do nothing about a coordinator that is not ready.
    let is_quiet = row.code == ErrorCode::COORDINATOR_LOAD_IN_PROGRESS;
    work.case(&about, (&slug, &when), Plan { is_quiet, ..trapped(work, trap, row.client) })
}

/// The trouble outlasts the client's patience with its records. It must not mistake later records for those.
fn of_expiry() -> impl Iterator<Item = SessionCase> {
    let about = About { api: ProduceRequest::API, versions: 13..=13, cite: "KIP-98" };
    let timed_out = Effect::Error(ErrorCode::REQUEST_TIMED_OUT.0);
    let effects = [("timed-out", timed_out), ("closed", Effect::Close), ("unanswered", Effect::Never)];
    let all = effects.into_iter().flat_map(|effect| [(effect, false), (effect, true)]);
    all.map(move |((slug, effect), is_applied)| {
        let trap = Trap { is_applied, lasts: Lasts::Millis(4_500), ..Trap::new(ProduceRequest::API, effect) };
        let mut plan = trapped(Work::Idempotent, trap, Due::Either).needing(Feature::DeliveryTimeout);
        plan.steps.extend([Send, Flush]);
        let plan = plan.with("request_timeout_ms", 1_000).with("delivery_timeout_ms", 3_000);
        let slug = format!("expiry-{slug}{}", if is_applied { "-applied" } else { "" });
        Work::Idempotent.case(&about, (&slug, " after earlier records have timed out"), plan)
    })
}

/// The records of one partition expire, while those of another are written but not acknowledged. If the client sends
/// the latter again in a new epoch, the broker cannot see that they are repeats.
fn of_partial_expiry() -> SessionCase {
    let about = About { api: ProduceRequest::API, versions: 13..=13, cite: "KIP-98" };
    let trap = Trap::new(ProduceRequest::API, Effect::Error(ErrorCode::REQUEST_TIMED_OUT.0));
    let trap = Trap { is_applied: true, lasts: Lasts::Millis(6_500), ..trap };
    let plan = Work::Idempotent.around(&[], &[Arm, SendTo(0), Pause(3_500), SendTo(1), Flush]);
    let plan = Plan { trap: Some(trap), due: Due::Either, ..plan.needing(Feature::DeliveryTimeout) };
    let plan = plan.with("request_timeout_ms", 1_000).with("delivery_timeout_ms", 5_000);
    Work::Idempotent.case(&about, ("expiry-in-one-partition", " after those of another partition have timed out"), plan)
}

/// One leader's part of a send fails while another's is still under way. That must not end up in the next transaction.
fn of_straggler() -> [SessionCase; 2] {
    [(AddPartitionsToTxnRequest::API, 3), (ProduceRequest::API, 13)].map(|(api, version)| {
        let about = About { api, versions: version..=version, cite: "KIP-98" };
        let denied = Effect::Error(ErrorCode::TOPIC_AUTHORIZATION_FAILED.0);
        let plan = trapped(Work::Commit, Trap { holds_next: true, ..Trap::new(api, denied) }, Due::Either);
        let when = format!(" if one {api} request is denied, and the next is answered late");
        Work::Commit.case(&about, ("denied-then-late", &when), plan)
    })
}

/// Each new connection needs a login of its own.
fn of_second_login() -> impl Iterator<Item = SessionCase> {
    let requests = [
        (Work::Idempotent, ProduceRequest::API, 13),
        (Work::Consumer, FetchRequest::API, 18),
        (Work::Group, HeartbeatRequest::API, 4),
    ];
    let mechanisms = [Feature::Plain, Feature::ScramSha256, Feature::ScramSha512];
    mechanisms.into_iter().flat_map(move |mechanism| {
        requests.map(|(work, api, version)| {
            let about = About { api, versions: version..=version, cite: "guide:sasl-authentication-sequence" };
            let plan = trapped(work, Trap::new(api, Effect::Close), Due::Retry).with_login(mechanism, None);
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
    [(JoinGroupRequest::API, 9), (SyncGroupRequest::API, 5)].map(|(api, version)| {
        let about = About { api, versions: version..=version, cite: "guide:network" };
        let trap = Trap { is_applied: true, ..Trap::new(api, Effect::Late) };
        let plan = Plan { trap: Some(trap), ..watchful(Work::Group.around(&[], &[Arm, Undergo(Change::Grow)])) };
        let when = format!(" if it joins again for a new partition, and {api} is answered late");
        Work::Group.case(&about, ("new-partition-late", &when), plan)
    })
}

/// The application closes a consumer that is still joining its group.
fn of_early_close(request: &Request, work: Work) -> Option<SessionCase> {
    let (api, who) = (&*request.api, Who::Consumer);
    let plan = trapped(work, Trap { is_applied: true, ..Trap::new(api, Effect::Late) }, Due::Retry);
    let is_of_joining = plan.is_set("group") && plan.steps.first() == Some(&Arm) && api != FetchRequest::API;
    // The last call shows whether the process has outlived the response.
    let steps = vec![Arm, Open(who), Subscribe(who), AwaitTrap, Close(who), Pause(LATE_MS), Open(who)];
    let about = About { api, versions: request.version..=request.version, cite: "guide:network" };
    let (name, member) = work.named();
    let requires = format!("{member} survives a close while its first {api} request waits for a response.");
    is_of_joining.then(|| about.case(&format!("{name}-late-at-close"), requires, Plan { steps, ..plan }))
}

pub fn cases() -> Vec<SessionCase> {
    let mut cases = Vec::from_iter(of_expiry().chain([of_partial_expiry()]).chain(of_second_login()));
    cases.extend(of_own_rebalance().into_iter().chain(of_straggler()));
    for request in &table() {
        for &work in &request.works {
            cases.extend(of_network(request, work).chain(of_early_close(request, work)));
            for row in request.errors.iter().filter(|row| row.only.as_ref().is_none_or(|only| only.contains(&work))) {
                cases.push(of_error(request, work, row, false));
                cases.extend(row.after.then(|| of_error(request, work, row, true)));
            }
        }
    }
    cases
}
