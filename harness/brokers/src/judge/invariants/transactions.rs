//! The ids of producers, and how their transactions ended.

use std::collections::BTreeSet;

use messages::owned::{Request as _, *};

use super::log::Write;
use super::{Answered, Found, Micros, Sent, error_of, is_refusal, is_true};
use base::case::expect::Datum;

/// The id and the epoch of a producer.
pub(super) type Producer = (i64, i64);

#[derive(Default)]
pub(super) struct Transactions {
    ends: Vec<End>,
    assigned: BTreeSet<Producer>,
}

/// An EndTxn request that the broker has not refused.
struct End {
    producer: Producer,
    sent: Micros,
    commits: bool,
    confirmed: Option<Micros>,
}

pub(super) fn producer_of(message: Datum) -> Option<Producer> {
    message.number_of("ProducerId").zip(message.number_of("ProducerEpoch"))
}

impl Transactions {
    pub fn send(&mut self, sent: Sent) {
        if let (EndTxnRequest::API, Some(producer)) = (sent.api, producer_of(sent.body)) {
            self.ends.push(End { producer, sent: sent.at, commits: is_true(sent.body, "Committed"), confirmed: None });
        }
    }

    pub fn receive(&mut self, Answered { request, body, at, .. }: Answered, found: &mut Found) {
        match (request.api, error_of(body)) {
            (EndTxnRequest::API, 0) => {
                self.ends.iter_mut().filter(|end| end.sent == request.at).for_each(|end| end.confirmed = Some(at))
            }
            (EndTxnRequest::API, code) if is_refusal(code) => self.ends.retain(|end| end.sent != request.at),
            (InitProducerIdRequest::API, 0) => {
                // A producer that names its id may be repeating its request.
                let is_new = request.body.number_of("ProducerId").is_none_or(|id| id < 0);
                if producer_of(body).is_some_and(|producer| !self.assigned.insert(producer)) && is_new {
                    found.add(
                        "shared-producer-id",
                        "ProducerId",
                        "a new producer gets the id and epoch of another".to_owned(),
                    );
                }
            }
            _ => {}
        }
    }

    /// The requests that may have ended the transaction in which a producer sent something.
    fn ends_after(&self, producer: Option<Producer>, sent: Micros) -> impl Iterator<Item = &End> {
        let mut has_ended = false;
        let later = self.ends.iter().filter(move |end| Some(end.producer) == producer && end.sent > sent);
        later.take_while(move |end| !std::mem::replace(&mut has_ended, end.confirmed.is_some()))
    }

    /// When the broker confirmed that the transaction is committed.
    pub fn commit_time(&self, producer: Option<Producer>, sent: Micros) -> Option<Micros> {
        let ends = Vec::from_iter(self.ends_after(producer, sent));
        if ends.iter().all(|end| end.commits) { ends.last()?.confirmed } else { None }
    }

    pub fn may_commit(&self, producer: Option<Producer>, sent: Micros) -> bool {
        self.ends_after(producer, sent).any(|end| end.commits)
    }

    pub fn has_committed(&self, write: &Write) -> bool {
        self.commit_time(write.producer, write.sent).is_some()
    }

    pub fn may_have_committed(&self, write: &Write) -> bool {
        self.may_commit(write.producer, write.sent)
    }
}
