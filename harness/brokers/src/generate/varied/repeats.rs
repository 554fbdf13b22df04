//! A producer or a fetch session goes on with its next requests, until it is as old as after a minute of work.

use codec::ErrorCode;
use serde_json::{Value as Json, json};

use super::Variation;
use crate::case::source::{Source, StepSource};
use crate::generate::tables::requests::logs::OLD_AGE;
use base::rows::{Level, Operator};

/// The most requests that an idempotent producer has in flight.
const OF_A_PRODUCER: usize = 5;
const HARM_OF_AGE: &str =
    "Each application fails soon after its start, because every producer and consumer gets this old.";
const BATCH: &str = "/TopicData/0/PartitionData/0/Records/0";

#[derive(Clone, Copy, Debug)]
enum Way {
    /// Each batch has the sequence number after the last, which has so many records.
    NextBatches(usize),
    NextInSession,
}

pub(super) fn of(base: &'static Source) -> Vec<Variation> {
    let Some(version) = base.usual_version() else { return Vec::new() };
    let alone = base.steps.iter().enumerate().take_while(|(_, step)| step.is_sent_alone());
    let own = alone.filter(|(_, step)| base.api_of(step) == base.api && step.succeeds());
    let variation = |(index, step): (usize, &'static StepSource)| {
        let way = Way::of(step)?;
        Some(Variation {
            base,
            operator: Operator::Again,
            version,
            leading: index + 1,
            step: index,
            name: format!("again-{OLD_AGE}-in-a-row"),
            situation: format!("again {} {}", base.api, step.send["TransactionalId"].is_string()),
            sampled_one_in: 1,
            complete: Box::new(move |check| way.complete(check, &base.api, step)),
        })
    };
    own.filter_map(variation).collect()
}

impl Way {
    fn of(step: &StepSource) -> Option<Way> {
        let body = &step.send;
        if let Some(batch) = body.pointer(BATCH) {
            return batch["BaseSequence"]
                .as_i64()
                .and(batch["Records"].as_array())
                .map(|all| Way::NextBatches(all.len()));
        }
        (body["SessionEpoch"].as_i64() > Some(0)).then_some(Way::NextInSession)
    }

    fn expectation(self) -> Json {
        match self {
            Way::NextBatches(_) => json!(0),
            // A broker may drop a session at any time.
            Way::NextInSession => json!({
                "ErrorCode": { "one_of": [0, ErrorCode::FETCH_SESSION_ID_NOT_FOUND.0] },
                "Responses[].Partitions[].ErrorCode": { "all": 0 },
            }),
        }
    }

    fn complete(self, check: &mut Source, api: &str, step: &StepSource) {
        check.head.requires =
            format!("A broker answers {OLD_AGE} {api} requests that follow each other, and keeps its data.");
        (check.head.level, check.head.harm) = (Level::Must, Some(HARM_OF_AGE.to_owned()));
        for number in 1..=OLD_AGE {
            let mut again = step.request();
            let (body, is_last) = (&mut again.send, number == OLD_AGE);
            if !body["MaxWaitMs"].is_null() {
                body["MaxWaitMs"] = 0.into();
            }
            let (counter, is_pipelined) = match self {
                Way::NextBatches(records) => {
                    let sequence = body.pointer_mut(&format!("{BATCH}/BaseSequence"));
                    (sequence.map(|counter| (counter, number * records)), number % OF_A_PRODUCER != 0)
                }
                Way::NextInSession => (Some((&mut body["SessionEpoch"], number)), false),
            };
            if let Some((counter, added)) = counter {
                *counter = (counter.as_i64().unwrap_or(0) + added as i64).into();
            }
            again.expect = self.expectation();
            again.pipelined = is_pipelined && !is_last;
            check.steps.push(again);
        }
    }
}
