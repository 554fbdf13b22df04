//! Removes the members of classic groups that the last steps of a case do not remove.
//!
//! One kind has only received its id (KIP-394). A rebalance waits for such a member, so its group cannot be deleted before
//! that times out. No listing shows the member, and only the traffic of its case has the id.

use std::collections::BTreeMap;

use codec::ErrorCode;
use messages::owned::{JoinGroupRequest, JoinGroupResponse, Message as _, Request as _};

use super::conversation::CaseRun;
use super::own_request::LEAVE_GROUP;
use crate::brokers::traffic::Exchange;
use crate::driver::admin;
use crate::wire::header::{Header, start_of_header};

impl CaseRun<'_, '_> {
    /// Lets each member leave that has not joined with its id, or whose id is in no variable of the case.
    pub(super) fn remove_stray_members(&self) {
        let (broker, variables) = (self.broker, &self.transcript.variables.kept);
        let members = members_in(&broker.staging.tape.borrow().traffic.exchanges);
        for ((group, id), has_joined) in members.into_iter().filter(|_| broker.highest(LEAVE_GROUP).is_some()) {
            if !has_joined || variables.values().all(|value| *value != *id) {
                // The cleanup at the end of the run reports a group that stays.
                let _ = broker.own(|broker| admin::remove_member(broker, &group, &id));
            }
        }
    }
}

/// The group and the id of each member, and whether it has joined with that id.
fn members_in(exchanges: &[Exchange]) -> BTreeMap<(String, String), bool> {
    let joins = exchanges.iter().filter_map(join_in);
    joins
        .filter(|(_, response)| [ErrorCode::NONE, ErrorCode::MEMBER_ID_REQUIRED].contains(&response.error_code))
        .map(|(request, response)| ((request.group_id, response.member_id), response.error_code == ErrorCode::NONE))
        .collect()
}

fn join_in(exchange: &Exchange) -> Option<(JoinGroupRequest, JoinGroupResponse)> {
    let (key, version, correlation_id) =
        start_of_header(&exchange.request).filter(|(key, ..)| *key == JoinGroupRequest::KEY)?;
    let header = Header { key, version, correlation_id };
    exchange.received_us?;
    let request = JoinGroupRequest::decode(version, header.request_body(&exchange.request).ok()?).ok()?;
    Some((request, JoinGroupResponse::decode(version, header.response_body(&exchange.response).ok()?.1).ok()?))
}
