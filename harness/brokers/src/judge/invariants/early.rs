//! The invariants that the judge of a step applies at once, because they decide whether its case goes on. The
//! [`Checker`](super::Checker) applies the same to all other traffic.

use codec::Protocol;

use super::known_code::unlisted;
use super::one_value::{api_twice, config_twice, contradicted_synonym};
use super::results::unmatched_result;
use super::{Found, Violation};
use crate::message::{Answer, Request};

/// Pairing the results with the resources takes quadratic time.
const MOST_PAIRED_VALUES: usize = 5_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Early {
    ResultsMatch,
    OneValue,
    AgreesWithSynonyms,
    KnownCode,
}

impl Early {
    pub const ALL: &[Early] = &[Early::ResultsMatch, Early::OneValue, Early::AgreesWithSynonyms, Early::KnownCode];
    /// A response that breaks one of these ends its case. The case goes on after an unknown code.
    pub const DECISIVE: &[Early] = &[Early::ResultsMatch, Early::OneValue, Early::AgreesWithSynonyms];

    pub fn violation(self, protocol: &Protocol, request: &Request, answer: &Answer) -> Option<Violation> {
        match self {
            Early::ResultsMatch => unmatched_result(protocol, request, answer),
            Early::OneValue => config_twice(answer.body()).or_else(|| api_twice(answer.body())),
            Early::AgreesWithSynonyms => contradicted_synonym(answer.body()),
            Early::KnownCode => {
                let (path, number) = unlisted(&request.api, answer)?;
                let what = format!("{path} is {number}, which Apache Kafka does not define");
                Some(Violation::new("known-code", path.rsplit('.').next().unwrap_or_default(), what))
            }
        }
    }
}

/// Applies these rules to an exchange that was read from the wire. `body` is that of the request.
pub(super) fn check(
    rules: &[Early],
    protocol: &Protocol,
    (mut request, body): (Request, &Answer),
    answer: &Answer,
    found: &mut Found,
) {
    if body.values() + answer.values() > MOST_PAIRED_VALUES {
        found.limit = Some("the message has too many resources to pair them with their results");
    } else if rules.contains(&Early::ResultsMatch) {
        request.body = Some(body.body().json());
    }
    for rule in rules {
        match rule.violation(protocol, &request, answer) {
            // While Apache Kafka applies a change, it shows the new source with the old value.
            Some(Violation { rule: broken, field, what, .. }) if *rule == Early::AgreesWithSynonyms => {
                found.doubt(&broken.name, &field, what);
            }
            Some(violation) => found.keep(violation),
            None => {}
        }
    }
}
