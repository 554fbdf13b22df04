//! Compares each field of a response with what Apache Kafka answers in its place.

use contract::{Answers, Deviation, Exchange, Ruling, Trials};

use super::{Found, Violation};
use crate::message::Answer;

/// The invariant that a deviation breaks if real clients suffer from it.
pub const HARMS_CLIENTS: &str = "harms-clients";

pub(super) fn check(request: &Answer, response: &Answer, found: &mut Found) {
    let exchange = Exchange { request: request.root(), layout: response.layout() };
    let all = Answers::bundled().compare(exchange, response.root().value());
    all.iter().filter_map(|one| harm_of(&one.deviation)).for_each(|violation| found.keep(violation));
    found.unlike_kafka = all;
}

/// The violation that a deviation is, if it is forbidden.
pub(crate) fn harm_of(deviation: &Deviation) -> Option<Violation> {
    let Ruling::MustNot(who_suffers) = Trials::bundled().ruling(deviation) else { return None };
    Some(Violation::new(HARMS_CLIENTS, deviation.name(), format!("{deviation}, so {who_suffers}")))
}
