//! The records that share groups have finished (KIP-932).

use std::collections::BTreeMap;

use messages::owned::{Request as _, *};

use super::{Answered, Found, Micros, Sent, error_of, items};
use base::case::expect::Datum;

const ACCEPT: i64 = 1;

/// The first and the last offset of an acknowledgement, and when the broker confirmed it.
type Accepted = (i64, i64, Micros);

#[derive(Default)]
pub(super) struct Shares {
    /// For each group, topic id and partition: the first and the last offset of each accepted range, and when.
    accepted: BTreeMap<(String, String, i64), Vec<Accepted>>,
    /// Whether a request may have moved a group back.
    may_have_rewound: bool,
}

fn range(of: Datum) -> Option<(i64, i64)> {
    of.number_of("FirstOffset").zip(of.number_of("LastOffset"))
}

impl Shares {
    pub fn send(&mut self, sent: Sent) {
        self.may_have_rewound |=
            [AlterShareGroupOffsetsRequest::API, DeleteShareGroupOffsetsRequest::API, DeleteGroupsRequest::API]
                .contains(&sent.api);
    }

    pub fn receive(&mut self, Answered { request, body, at, .. }: Answered, found: &mut Found) {
        if ![ShareFetchRequest::API, ShareAcknowledgeRequest::API].contains(&request.api)
            || self.may_have_rewound
            || error_of(body) != 0
        {
            return;
        }
        let (group, asked) = (request.body.text_of("GroupId").unwrap_or_default(), items(request.body));
        for result in items(body).iter().filter(|result| error_of(result.body) == 0) {
            let accepted = self.accepted.entry((group.to_owned(), result.topic_key(), result.index)).or_default();
            for (first, last) in result.body.elements_of("AcquiredRecords").filter_map(range) {
                let again =
                    accepted.iter().find(|(from, to, when)| first <= *to && *from <= last && *when < request.at);
                if let Some((from, ..)) = again {
                    let what = format!("offset {} is acquired again after it was accepted", first.max(*from));
                    found.add("accepted-twice", "AcquiredRecords", what);
                }
            }
            let is_confirmed = result.body.number_of("AcknowledgeErrorCode").unwrap_or(0) == 0;
            let Some(acknowledged) = result.among(&asked).filter(|_| is_confirmed) else { continue };
            let accepts = |batch: &Datum| {
                let mut types = batch.elements_of("AcknowledgeTypes").peekable();
                types.peek().is_some() && types.all(|kind| kind.number() == Some(ACCEPT))
            };
            let ranges = acknowledged.body.elements_of("AcknowledgementBatches").filter(accepts).filter_map(range);
            accepted.extend(ranges.map(|(first, last)| (first, last, at)));
        }
    }
}
