//! Error codes caused by the broker's environment: a missing ACL, a policy, a quota or a different controller. They say
//! nothing about conformance, so a case that gets one is not judged.

use std::collections::BTreeMap;

use serde_json::Value as Json;

use base::api::{self, Blocker};
use base::case::expect::{Datum, Expect, Matcher, Path};
use base::rows::Outcome;

/// Returns the first error in a response that the environment caused and that `expected` does not name.
pub(crate) fn blocker(api: &str, body: Datum<'_>, expected: &[&Expect]) -> Option<&'static Blocker> {
    let codes = api::named(api).into_iter().flat_map(|facts| &facts.error_codes).flat_map(|path| path.find(body));
    let mut blockers = codes.filter_map(Datum::number).filter_map(|code| Blocker::of(api, code));
    let expects = |code: i16| expected.iter().any(|expect| names(expect, code.into()));
    blockers.find(|blocker| !expects(blocker.code))
}

/// Whether an expectation explicitly names this code.
pub(crate) fn names(expect: &Expect, code: i64) -> bool {
    match expect {
        Expect::Error(due) => i64::from(*due) == code,
        Expect::Values(values) => values.iter().any(|(path, matcher)| {
            let of_errors = Path::parse(path).is_ok_and(|path| path.last_field().ends_with("ErrorCode"));
            of_errors && names_code(matcher, code)
        }),
        Expect::Closed | Expect::Silent | Expect::Nothing => false,
    }
}

fn names_code(matcher: &Matcher, code: i64) -> bool {
    match matcher {
        Matcher::Is(Json::Array(codes)) | Matcher::OneOf(codes) | Matcher::Includes(codes) => {
            codes.iter().any(|due| *due == code)
        }
        Matcher::Is(due) => *due == code,
        Matcher::All(inner) => names_code(inner, code),
        _ => false,
    }
}

/// Counts the cases that the environment blocked, keyed by reason and remedy.
pub fn blocked(outcomes: &[Outcome]) -> BTreeMap<&'static str, usize> {
    let mut blocked = BTreeMap::new();
    for code in outcomes.iter().filter_map(|outcome| outcome.blocked_by) {
        // The blocked request may use a different API than the one that the case tests.
        if let Some(blocker) = Blocker::with_code(code) {
            *blocked.entry(&*blocker.why).or_default() += 1;
        }
    }
    blocked
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn blocker_of(api: &str, body: Json, expect: Json) -> bool {
        let expect = Expect::parse(&expect).unwrap();
        blocker(api, (&body).into(), &[&expect]).is_some()
    }

    #[test]
    fn a_code_of_the_environment_blocks_unless_it_is_expected() {
        let denied = |name: &str| json!({ name: [{ "ErrorCode": 0 }, { "ErrorCode": 29 }] });
        assert!(blocker_of("DescribeConfigs", denied("Results"), json!({ "Results[0].ErrorCode": 0 })));
        assert!(blocker_of("AlterConfigs", denied("Responses"), json!({ "Responses[0].ErrorCode": { "not": 0 } })));
        assert!(blocker_of("Metadata", json!({ "ErrorCode": 31 }), json!(0)));
        for code in [15, 53] {
            assert!(blocker_of("FindCoordinator", json!({ "ErrorCode": code }), json!(0)));
        }
        assert!(!blocker_of("Metadata", json!({ "ErrorCode": 31 }), json!(31)));
        assert!(!blocker_of("DescribeConfigs", denied("Results"), json!({ "Results[].ErrorCode": [0, 29] })));
        assert!(!blocker_of("AlterConfigs", json!({ "Responses": [{ "ErrorCode": 42 }] }), json!(0)));
    }

    #[test]
    fn codes_that_only_some_apis_have_are_faults_of_others() {
        let not_controller = json!({ "Topics": [{ "ErrorCode": 41 }], "Responses": [{ "ErrorCode": 41 }] });
        assert!(blocker_of("CreateTopics", not_controller.clone(), json!(0)));
        assert!(!blocker_of("IncrementalAlterConfigs", not_controller, json!(0)));
    }
}
