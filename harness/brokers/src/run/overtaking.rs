//! Cases in which a new member must join before the next request, which uses another connection.
//!
//! The protocol gives no order between connections, and the broker holds the response to the join. So the suite sends
//! heartbeats of the group's first member until they show the rebalance.

use std::time::Instant;

use codec::ErrorCode;
use messages::owned::{HeartbeatRequest, Request as _};

use super::conversation::CaseRun;
use super::own_request::JOIN_GROUP;
use super::patience::back_off;
use crate::Send;
use crate::transcript::FailedRequest;
use base::driver::Error;
use base::driver::group::Member;
use base::interrupt::{interrupted, pause};
use base::timeouts::ANSWER;
use base::wire::connection::Connection;

impl CaseRun<'_, '_> {
    /// If the step before `index` is an open join on another connection, waits until it has taken effect. The error is
    /// the first wrong answer to a heartbeat.
    pub(super) fn await_open_join(&self, index: usize, connections: &[Connection]) -> Result<(), FailedRequest> {
        let [.., join, step] = &self.case.steps[..=index] else { return Ok(()) };
        if join.api != JOIN_GROUP || !join.pipelined || join.connection == step.connection {
            return Ok(());
        }
        let Some(member) = self.member_before(index) else { return Ok(()) };
        let deadline = Instant::now() + ANSWER;
        let mut repeats = 0;
        let mut result = Ok(());
        while connections[join.connection].is_quiet() && Instant::now() < deadline && !interrupted() {
            match self.is_rebalancing(&member) {
                Ok(true) => break,
                // The suite cannot ask, for example because the broker lacks the API.
                Err(failed) if failed.why.fault().is_none() => break,
                answer => result = result.and(answer.map(drop)),
            }
            pause(back_off(repeats));
            repeats += 1;
        }
        result
    }

    fn is_rebalancing(&self, member: &Member) -> Result<bool, FailedRequest> {
        self.broker.own(|broker| match member.heartbeat(broker) {
            Err(Error::Refused(_, ErrorCode::REBALANCE_IN_PROGRESS)) => Ok(true),
            Err(Error::Refused(_, code)) if code.is_retriable() => Ok(false),
            Err(Error::Refused(..)) => Err(Error::Lacking(HeartbeatRequest::API, "has another error than 27")),
            answered => answered.map(|()| false),
        })
    }

    /// The member that last named its generation.
    fn member_before(&self, index: usize) -> Option<Member> {
        self.case.steps[..index].iter().rev().find_map(|step| {
            let Send::Value(body) = &step.send else { return None };
            let body = self.transcript.variables.value(body);
            let mut member = Member::new(body["GroupId"].as_str()?, Vec::new());
            member.id = body["MemberId"].as_str()?.to_owned();
            member.generation = body["GenerationId"].as_i64()?.try_into().ok()?;
            Some(member)
        })
    }
}
