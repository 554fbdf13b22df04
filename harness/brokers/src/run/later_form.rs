//! Sends a helping step to a broker that has only later versions of its API, in which the same request has another form.
//!
//! The case keeps its own version: its request is rewritten on the way out, and the response on the way back.

use anyhow::bail;
use codec::{ApiVersion, ErrorCode, MessageKind, VersionRange};
use messages::owned::{JoinGroupRequest, OffsetCommitRequest, OffsetFetchRequest, Request as _};
use serde_json::{Value as Json, json};

use super::conversation::CaseRun;
use crate::message::{Answer, Request};
use crate::stage::Named;
use crate::transcript::Received;
use crate::{Send, Step, StepVersion};
use base::wire::frame::sized;

/// A break in the versions of an API, across which a request can still say the same.
struct Form {
    api: &'static str,
    earlier: (i16, i16),
    later: (i16, i16),
    request: fn(Json) -> Json,
    response: fn(Json) -> Json,
}

const FORMS: [Form; 3] = [
    // A new member first asks for its id (KIP-394).
    Form { api: JoinGroupRequest::API, earlier: (0, 3), later: (4, 9), request: |same| same, response: |same| same },
    Form {
        api: OffsetCommitRequest::API,
        earlier: (5, 8),
        later: (9, 9),
        request: |same| same,
        response: commit_before_9,
    },
    // A request is for several groups (KIP-709).
    Form {
        api: OffsetFetchRequest::API,
        earlier: (2, 7),
        later: (8, 9),
        request: |body| {
            let group = json!({ "GroupId": body["GroupId"], "Topics": body["Topics"] });
            json!({ "Groups": [group], "RequireStable": body["RequireStable"] == true })
        },
        response: |body| json!({ "Topics": body["Groups"][0]["Topics"], "ErrorCode": body["Groups"][0]["ErrorCode"] }),
    },
];

/// Version 9 has an error of its own for a group that does not exist.
fn commit_before_9(mut body: Json) -> Json {
    let topics = body["Topics"].as_array_mut().into_iter().flatten();
    for result in topics.filter_map(|topic| topic["Partitions"].as_array_mut()).flatten() {
        if result["ErrorCode"] == ErrorCode::GROUP_ID_NOT_FOUND.0 {
            result["ErrorCode"] = ErrorCode::ILLEGAL_GENERATION.0.into();
        }
    }
    body
}

fn range((lowest, highest): (i16, i16)) -> VersionRange {
    VersionRange::new(ApiVersion(lowest), ApiVersion(highest))
}

impl CaseRun<'_, '_> {
    /// The form and the version in which a step goes out, if the broker lacks `named`.
    fn later_form(&self, step: &Step, named: ApiVersion) -> Option<(&'static Form, ApiVersion)> {
        let is_plain = matches!(step.send, Send::Value(_)) && step.header.is_empty() && step.header_version.is_none();
        let is_helping = matches!(step.version, StepVersion::Exact(_)) && !self.case.unadvertised;
        let advertised = self.broker.advertised(&step.api);
        if !is_plain || !is_helping || step.cut > 0 || !step.append.is_empty() || advertised.contains(named) {
            return None;
        }
        let form = FORMS.iter().find(|form| form.api == step.api && range(form.earlier).contains(named))?;
        Some((form, advertised.intersect(range(form.later)).lowest()?))
    }

    pub(super) fn has_later_form(&self, step: &Step, named: ApiVersion) -> bool {
        self.later_form(step, named).is_some()
    }

    /// The request that goes out in place of a step's own.
    pub(super) fn in_later_form(&self, step: &Step, request: &Request) -> Option<Request> {
        let (form, version) = self.later_form(step, request.version).filter(|_| request.api == step.api)?;
        let body = (form.request)(request.body.clone()?);
        Request::new(self.broker.protocol, &request.api, version, request.correlation_id, &body).ok()
    }

    /// Turns the response to [`Self::in_later_form`] into one to the step's own request.
    pub(super) fn in_earlier_form(&self, step: &Step, request: &Request, frame: Vec<u8>) -> Received {
        let Some(((form, _), sent)) = self.later_form(step, request.version).zip(self.in_later_form(step, request))
        else {
            return Received::Frame(frame);
        };
        let body = match Answer::read(self.broker.protocol, &sent, &frame) {
            Ok(answer) => (form.response)(answer.body().json()),
            Err(error) => return Received::Unreadable(error.into(), frame),
        };
        let tags: &[u8] = if request.response.flexible_versions.contains(request.version) { &[0] } else { &[] };
        let named = Named { api: &request.api, version: request.version };
        match named.encode(self.broker.protocol, MessageKind::Response, &body) {
            Some(body) => Received::Frame(sized(&[&frame[4..8], tags, &body])),
            None => Received::Unreadable("the response has no result for the request".to_owned(), frame),
        }
    }

    /// Gives the join of a new member the id that a later version demands. The error says why the case gets no verdict.
    pub(super) fn ask_for_member_id(&self, step: &Step, request: &mut Request) -> anyhow::Result<()> {
        let is_new_member = |body: &&mut Json| step.api == JoinGroupRequest::API && body["MemberId"] == "";
        let Some((_, version)) = self.later_form(step, request.version) else { return Ok(()) };
        let Some(body) = request.body.as_mut().filter(is_new_member) else { return Ok(()) };
        match self.broker.answer_at(&step.api, version, body) {
            Ok(answer) if answer["ErrorCode"] == ErrorCode::MEMBER_ID_REQUIRED.0 => {
                body["MemberId"] = answer["MemberId"].clone();
                Ok(())
            }
            // The step itself will get this error too.
            Ok(answer) if answer["ErrorCode"] != 0 => Ok(()),
            _ => bail!("the case needs JoinGroup before version 4, or MEMBER_ID_REQUIRED for a new member"),
        }
    }
}
