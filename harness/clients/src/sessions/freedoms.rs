//! Each deviation that a conformant broker may show is a case for clients. `vectors/contract/trials.txt` has them.

// An id is `session-freedom-FIELD-is-CLASS`, and may end with the code of the error beside the field, or of the one that
// it replaces. The cluster shows the deviation wherever a response has its place. A client that never gets such a
// response is `unsupported`.

use std::collections::BTreeMap;

use cases::kebab;
use codec::{ApiVersion, ErrorCode, VersionRange};
use contract::{Deviation, Trials};
use messages::owned::{FetchRequest, MetadataRequest, OffsetForLeaderEpochRequest, Request as _};

use super::plan::Plan;
use super::plan::Step::Change as Undergo;
use super::works::Work;
use super::{About, SessionCase, errors, shapes, witness};
use crate::server::model::Change;
use base::rows::Origin;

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
    Some(work.around(&[], needs_move.then_some(Undergo(Change::MoveLeaders)).as_slice()))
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
    let (work, api) = (plan.work, deviation.api());
    let requires = format!("{} {} if {deviation}, as a broker may answer.", work.named().1, work.goal());
    let mut case = About::new(api, "guide:network").case(("freedom", &slug(deviation)), requires, plan);
    let version = ApiVersion(errors::request(api).version);
    case.head.versions = VersionRange::new(version, version);
    case.only_transactions = Some(1);
    case.of_family(&format!("{} {} {}", deviation.field, deviation.class, deviation.error == 0))
}

/// `others` has the sessions with errors.
pub fn cases(others: &[SessionCase]) -> Vec<SessionCase> {
    let mut by_error = BTreeMap::new();
    for case in witness::among(others).filter(|case| case.only_transactions != Some(2)) {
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
    Trials::bundled().freedoms().filter_map(|deviation| Some(case(deviation, plan_of(deviation)?))).collect()
}
