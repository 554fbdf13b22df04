//! Makes the join of a static member (KIP-848, KIP-1071) safe to repeat. A step repeats it until the member has its
//! partitions, but a broker refuses the second join while the first one holds the instance id.

use serde_json::{Value as Json, json};

use super::LiveBroker;
use crate::message::Request;
use base::driver::group::{JOINS, PAUSES};

impl LiveBroker<'_> {
    /// If the request was the join of a static member, lets the member leave for a while, as before a restart.
    pub(super) fn release_instance_of(&self, request: &Request) {
        let is_static_join = |body: &&Json| body["MemberEpoch"] == JOINS && body["InstanceId"].is_string();
        let Some(join) = request.body.as_ref().filter(is_static_join) else { return };
        let pause = json!({
            "GroupId": join["GroupId"],
            "MemberId": join["MemberId"],
            "InstanceId": join["InstanceId"],
            "MemberEpoch": PAUSES,
        });
        // If this fails, the repeated join shows it.
        let _ = self.answer_at(&request.api, request.version, &pause);
    }
}
