//! Removes the members of classic groups that the last steps of a case do not remove.
//!
//! One kind has only received its id (KIP-394). A rebalance waits for such a member, so its group cannot be deleted before
//! that times out. No listing shows the member, and only the traffic of its case has the id. For another kind, the case
//! has ended before the response to its join, so only a listing has the id.

use std::collections::{BTreeMap, BTreeSet};

use codec::ErrorCode;
use messages::owned::{JoinGroupRequest, JoinGroupResponse, Message as _, Request as _};

use super::conversation::CaseRun;
use super::own_request::LEAVE_GROUP;
use crate::traffic::Exchange;
use base::driver::admin;
use base::wire::header::{Header, start_of_header};

/// What the JoinGroup requests of a case have begun.
#[derive(Default)]
struct Joins {
    /// The group and the id of each member, and whether it has joined with that id.
    members: BTreeMap<(String, String), bool>,
    /// The groups that have a join without a response.
    unanswered: BTreeSet<String>,
}

impl CaseRun<'_, '_> {
    /// Lets each member leave that has not joined with its id, or whose id is in no variable of the case.
    /// It ignores failures, because the cleanup at the end of the run reports a group that stays.
    pub(super) fn remove_stray_members(&self) {
        let (broker, variables) = (self.broker, &self.transcript.variables.kept);
        if broker.highest(LEAVE_GROUP).is_none() {
            return;
        }
        let Joins { mut members, unanswered } = Joins::in_traffic(&broker.staging.tape.borrow().traffic.exchanges);
        for group in unanswered {
            for id in broker.own(|broker| admin::classic_members(broker, &group)).unwrap_or_default() {
                members.insert((group.clone(), id), true);
            }
        }
        for ((group, id), has_joined) in members {
            if !has_joined || variables.values().all(|value| *value != *id) {
                let _ = broker.own(|broker| admin::remove_member(broker, &group, &id));
            }
        }
    }
}

impl Joins {
    fn in_traffic(exchanges: &[Exchange]) -> Joins {
        let mut joins = Joins::default();
        for (group, response) in exchanges.iter().filter_map(join_in) {
            match response.map(|response| (response.error_code, response.member_id)) {
                Some((ErrorCode::NONE, id)) => _ = joins.members.insert((group, id), true),
                Some((ErrorCode::MEMBER_ID_REQUIRED, id)) => _ = joins.members.insert((group, id), false),
                Some(_) => {}
                None => _ = joins.unanswered.insert(group),
            }
        }
        joins
    }
}

/// The group that an exchange joins, and the response if there is one that decodes.
fn join_in(exchange: &Exchange) -> Option<(String, Option<JoinGroupResponse>)> {
    let (key, version, correlation_id) =
        start_of_header(&exchange.request).filter(|(key, ..)| *key == JoinGroupRequest::KEY)?;
    let header = Header { key, version, correlation_id };
    let request = JoinGroupRequest::decode(version, header.request_body(&exchange.request).ok()?).ok()?;
    let body = exchange.received_us.and_then(|_| header.response_body(&exchange.response).ok());
    Some((request.group_id, body.and_then(|(_, body)| JoinGroupResponse::decode(version, body).ok())))
}
