//! Finds the legal settings of an external broker that no config shows, and that would make a case fail.

use std::time::Instant;

use codec::ErrorCode;
use messages::owned::create_acls_request::AclCreation;
use messages::owned::{CreateAclsRequest, DescribeClientQuotasRequest};

use super::LiveBroker;
use super::conversation::CaseRun;
use super::settings::TOPIC;
use base::driver::{Driver, Node, Route, admin, retrying};
use base::judge::Judgement;
use base::timeouts::VISIBLE;

/// Codes of an ACL (KIP-140).
const LITERAL: i8 = 3;
const DESCRIBE: i8 = 8;
const ALLOW: i8 = 3;

impl CaseRun<'_, '_> {
    /// Checks that the guest has no rights but those that the case grants. The error names the setting to change.
    pub(super) fn check_guest(&self) -> Result<(), &'static str> {
        let broker = self.broker;
        if self.case.guest.is_none() || !broker.is_external() {
            return Ok(());
        }
        let topic = format!("{}-without-acls", self.transcript.variables.prefix);
        broker.quirks.probes.setting_against_guest(|| broker.setting_against_guest(&topic)).map_or(Ok(()), Err)
    }

    /// Whether the case has missed the throttle time of its own quota, because the quota of a user takes precedence (KIP-55).
    pub(super) fn is_overruled_by_quota(&self, judgement: &Judgement) -> bool {
        let broker = self.broker;
        let misses_throttle = judgement.at.as_ref().is_some_and(|at| at.path == "ThrottleTimeMs");
        if !misses_throttle || !self.case.tests_throttling() || !broker.is_external() {
            return false;
        }
        let listed = broker.own(|node| node.call(Route::Any, &DescribeClientQuotasRequest::default()));
        let entities = listed.into_iter().flat_map(|listed| listed.entries).flatten().flat_map(|entry| entry.entity);
        let mut users = entities.filter(|entity| entity.entity_type == "user").map(|user| user.entity_name);
        users.any(|name| name.is_none_or(|name| broker.target.run_of(&name).is_none()))
    }
}

impl LiveBroker<'_> {
    /// A broker that is open by choice serves the guest only until a topic has an ACL. One that ignores its ACLs goes on, and
    /// the cases report that.
    fn setting_against_guest(&self, topic: &str) -> Option<&'static str> {
        let (address, access) = self.way_for_guest().ok()?;
        let mut guest = Driver::new(vec![Node::new(vec![address], access.security, self.settings.consents.clone())]);
        let mut look_up = || admin::partitions(&mut guest, &[topic]);
        look_up().err().filter(|error| error.code() == Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION))?;
        let acl = AclCreation {
            resource_type: TOPIC,
            resource_name: topic.to_owned(),
            resource_pattern_type: LITERAL,
            principal: format!("User:{topic}"),
            host: "*".to_owned(),
            operation: DESCRIBE,
            permission_type: ALLOW,
        };
        let request = CreateAclsRequest { creations: vec![acl] };
        if self.own(|node| node.call(Route::Any, &request)).is_err() {
            return Some(
                "the broker serves --guest without ACLs, and the suite could not create one: enable an authorizer, and add --allow-writes to run this case",
            );
        }
        let is_denied = |code| code == Some(ErrorCode::TOPIC_AUTHORIZATION_FAILED);
        let last = retrying(Instant::now() + VISIBLE, |error| !is_denied(error.code()), look_up);
        let _ = self.cleaning_up(|| self.own(|node| admin::delete_acls(node, topic)));
        last.is_err_and(|error| is_denied(error.code())).then_some(
            "the broker serves each user where it has no ACL: set allow.everyone.if.no.acl.found=false to run this case",
        )
    }
}
