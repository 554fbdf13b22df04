//! Compares each field of a response with what Apache Kafka answers in its place.

use contract::{Answers, Exchange, Ruling, Trials};

use super::Found;
use crate::message::Answer;

/// The invariant that a deviation breaks if real clients suffer from it.
pub const HARMS_CLIENTS: &str = "harms-clients";

pub(super) fn check(request: &Answer, response: &Answer, found: &mut Found) {
    let exchange = Exchange { request: request.root(), layout: response.layout() };
    let all = Answers::bundled().compare(exchange, response.root().value());
    for contract::Found { deviation, .. } in &all {
        if let Ruling::MustNot(who_suffers) = Trials::bundled().ruling(deviation) {
            found.add(HARMS_CLIENTS, deviation.name(), format!("{deviation}, so {who_suffers}"));
        }
    }
    found.unlike_kafka = all;
}
