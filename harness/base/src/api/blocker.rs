//! Error codes that say nothing about conformance.

use std::sync::LazyLock;

use codec::ErrorCode;
use serde::Deserialize;
use show::error_name;

/// An error code caused by a broker's environment: an authoriser, a policy, a quota or another controller.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Blocker {
    /// The code.
    pub code: i16,
    /// The cause and the remedy.
    pub why: String,
}

const DENIED: &str =
    "the broker denied access: grant ACLs to the suite's user (without SASL it is User:ANONYMOUS), or use --prefix";

/// The codes that any API may return.
static OF_ANY_API: LazyLock<[Blocker; 6]> = LazyLock::new(|| {
    let forbidden = "a broker policy forbids the request: test a broker without that policy";
    let used_up = "a broker quota is exceeded: test a broker without that quota";
    [
        (ErrorCode::TOPIC_AUTHORIZATION_FAILED, DENIED),
        (ErrorCode::GROUP_AUTHORIZATION_FAILED, DENIED),
        (ErrorCode::CLUSTER_AUTHORIZATION_FAILED, DENIED),
        (ErrorCode::POLICY_VIOLATION, forbidden),
        (ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED, DENIED),
        (ErrorCode::THROTTLING_QUOTA_EXCEEDED, used_up),
    ]
    .map(|(code, why)| Blocker { code: code.0, why: why.to_owned() })
});

impl Blocker {
    /// Looks up an API's error code. Returns `None` if the code is not caused by the environment.
    pub fn of(api: &str, code: i64) -> Option<&'static Blocker> {
        let own = super::named(api).into_iter().flat_map(|facts| &facts.blockers);
        own.chain(&*OF_ANY_API).find(|blocker| i64::from(blocker.code) == code)
    }

    /// Looks up an error code in all APIs.
    pub fn with_code(code: i16) -> Option<&'static Blocker> {
        let own = super::all().iter().flat_map(|facts| &facts.blockers);
        own.chain(&*OF_ANY_API).find(|blocker| blocker.code == code)
    }

    /// Whether it depends on who asks. The others come from the state or the settings of a cluster.
    pub fn is_of_user(&self) -> bool {
        OF_ANY_API.iter().any(|blocker| blocker.code == self.code)
    }

    /// The text for reports: `error 29 TOPIC_AUTHORIZATION_FAILED: ` followed by the remedy.
    pub fn text(&self) -> String {
        format!("error {} {}: {}", self.code, error_name(self.code.into()).unwrap_or_default(), self.why)
    }
}
