//! Each deviation that a conformant broker may show is a case for clients. `vectors/contract/trials.txt` has them.

// An id is `session-freedom-FIELD-is-CLASS`, and may end with the code of the error beside the field, or of the one that
// it replaces. The cluster shows the deviation wherever a response has its place. A client that never gets such a
// response is `unsupported`.

use std::collections::{BTreeMap, BTreeSet};

use cases::kebab;
use codec::ErrorCode;
use contract::{Class, Deviation, Trials};
use messages::owned::{FetchRequest, MetadataRequest, OffsetForLeaderEpochRequest, Request as _};

use super::fault::{Effect, Fault, Lasts};
use super::plan::Plan;
use super::plan::Step::{Change as Undergo, Drain, Flush, Linger, Pause, Settle};
use super::works::Work;
use super::{About, SessionCase, errors, shapes};
use crate::server::model::Change;
use base::rows::{Level, Origin};

/// The sessions in which an error comes without a fault, by their trouble.
const NATURAL: [(&str, ErrorCode, &str); 2] = [
    (FetchRequest::API, ErrorCode::OFFSET_OUT_OF_RANGE, "overtaken"),
    (MetadataRequest::API, ErrorCode::LEADER_NOT_AVAILABLE, "leaderless-at-start"),
];

/// A session in which a client gets the field, without an error beside it.
fn calm_plan(deviation: &Deviation) -> Option<Plan> {
    let request = errors::find(deviation.api())?;
    let has = |part| deviation.field.contains(part);
    if has(".Marker.") || has(".AbortedTransactions") || has(".LastStableOffset") {
        return Some(shapes::with_transactions());
    }
    let work = *request.works.iter().find(|work| **work == Work::Idempotent).unwrap_or(&request.works[0]);
    let needs_move = request.api == OffsetForLeaderEpochRequest::API || has(".NodeEndpoints");
    let plan = work.around(&[], needs_move.then_some(Undergo(Change::MoveLeaders)).as_slice());
    // In version 0, a member learns its id from this field.
    Some(Plan { is_about_version: deviation.field == "ConsumerGroupHeartbeat.MemberId", ..plan })
}

fn slug(deviation: &Deviation) -> String {
    let number = |text: String| text.replace('-', "minus-");
    let path = Vec::from_iter(deviation.field.trim_end_matches("[]").split('.').skip(1).map(kebab)).join("-");
    let slug = format!("{path}-is-{}", number(deviation.class.to_string()));
    match deviation.error {
        0 => slug,
        error => {
            format!("{slug}-{}-{}", if deviation.is_of_code() { "for" } else { "beside" }, number(error.to_string()))
        }
    }
}

fn case(deviation: &Deviation, mut plan: Plan) -> SessionCase {
    (plan.dialect.deviations, plan.is_about_deviation) = ([deviation.clone()].into(), true);
    // A producer may then start again at sequence 0, which a broker that remembers it would take for a repeat.
    if deviation.is_of_code() && deviation.class == Class::Exactly(ErrorCode::UNKNOWN_PRODUCER_ID.0.into()) {
        plan.faults.iter_mut().for_each(|fault| fault.change = Some(Change::ForgetProducers));
    }
    let (work, api) = (plan.work, deviation.api());
    let requires = format!("{} {} if {deviation}, as a broker may answer.", work.named().1, work.goal());
    let mut case = About::new(api, "guide:network").case(("freedom", &slug(deviation)), requires, plan);
    case.only_transactions = Some(1);
    case.of_family(&format!("{} {} {}", deviation.field, deviation.class, deviation.error == 0))
}

/// The fault as the client sees it, because a deviation may replace its error.
pub fn as_shown(fault: &Fault, deviations: &BTreeSet<Deviation>) -> Fault {
    let replaces =
        |one: &&Deviation| one.is_of_code() && one.api() == fault.api && fault.error() == Some(ErrorCode(one.error));
    match deviations.iter().find(replaces).map(|one| one.class) {
        Some(Class::Exactly(code)) => Fault { effect: Effect::Error(code as i16), ..fault.clone() },
        _ => fault.clone(),
    }
}

/// The brokers and the leaders of a response may come from two sources, of which one lags. Either can catch up.
fn of_unlisted_leader(work: Work, is_replaced: bool) -> SessionCase {
    let (mut plan, wait) = (work.around(&[], &[]), if work.is_producer() { Pause(1_500) } else { Linger(1_500) });
    let (node, cure) = if is_replaced { (1, Change::MoveLeaders) } else { (2, Change::Unlist(None)) };
    let first_wait = plan.steps.iter().position(|step| matches!(step, Flush | Drain | Settle)).unwrap_or_default();
    plan.steps.splice(first_wait..first_wait, [wait, Undergo(cure)]);
    plan.steps.insert(0, Undergo(Change::Unlist(Some(node))));
    let about = About::new(MetadataRequest::API, "MetadataResponse.Brokers.NodeId");
    if is_replaced {
        let told = ("leader-unlisted-for-good", " if Metadata never lists the first leader among its brokers");
        // The error of another partition would make the client ask for Metadata.
        return work.case(&about, told, Plan { partitions: 1, ..plan }).always();
    }
    let told = ("leader-unlisted", " if Metadata at first names a leader that is not among its brokers");
    work.case(&about, told, plan).always()
}

/// Whether a session has at most one fault, and nothing else that is unusual.
fn is_plain(case: &SessionCase) -> bool {
    let is_brief = match &case.plan.faults[..] {
        [] => true,
        [only] => matches!(only.lasts, Lasts::Once | Lasts::UntilReported),
        _ => false,
    };
    is_brief && case.family.is_none() && case.only_transactions != Some(2) && case.head.level == Level::Must
}

/// `others` has the sessions with errors.
pub fn cases(others: &[SessionCase]) -> Vec<SessionCase> {
    let mut by_error = BTreeMap::new();
    for case in others.iter().filter(|case| is_plain(case)) {
        let Origin::Session { trouble, .. } = &case.head.origin else { continue };
        let natural = NATURAL.iter().filter(|(.., own)| *own == &**trouble && !case.plan.work.is_producer());
        let injected = case.plan.faults.iter().filter_map(|fault| Some((&*fault.api, fault.error()?)));
        for (api, code) in natural.map(|(api, code, _)| (*api, *code)).chain(injected) {
            by_error.entry((api, code.0)).or_insert(&case.plan);
        }
    }
    let plan_of = |deviation: &Deviation| match deviation.error {
        0 => calm_plan(deviation),
        error => by_error.get(&(deviation.api(), error)).map(|plan| Plan::clone(plan)),
    };
    let of_table = Trials::bundled().freedoms().filter_map(|deviation| Some(case(deviation, plan_of(deviation)?)));
    let listed_late = [Work::Idempotent, Work::Consumer, Work::Group].map(|work| of_unlisted_leader(work, false));
    let replaced = [Work::Idempotent, Work::Consumer].map(|work| of_unlisted_leader(work, true));
    of_table.chain(listed_late).chain(replaced).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_broker_that_calls_a_producer_unknown_has_forgotten_it_and_the_story_has_that_code() {
        let slug = "session-freedom-responses-partition-responses-error-code-is-59-for-45";
        let plan = &super::super::all().iter().find(|case| case.head.slug == slug).unwrap().plan;
        assert_eq!(plan.faults[0].change, Some(Change::ForgetProducers));
        // An imitated vendor adds its own deviations.
        let mut deviations = plan.dialect.deviations.clone();
        deviations.insert(Deviation { field: "Fetch.ThrottleTimeMs".to_owned(), error: 0, class: Class::Exactly(-1) });
        assert_eq!(as_shown(&plan.faults[0], &deviations).describe(), "Produce gets UNKNOWN_PRODUCER_ID");
    }
}
