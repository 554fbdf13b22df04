//! Errors that strike one partition or one topic of a request, while the others succeed.

// In `one-partition-gets-CODE` and `one-topic-gets-CODE`, each node leads three partitions: of one topic, or one of each of
// three topics. The first request with several gets the error for the one in the middle. A client that sends only one
// in each request is `unsupported`.

use messages::owned::{
    FetchRequest, ListOffsetsRequest, MetadataRequest, OffsetCommitRequest, OffsetFetchRequest, ProduceRequest,
    Request as _,
};

use super::part::Part;
use super::plan::Plan;
use super::troubles::{self, Trouble};
use super::works::Work;
use super::{SessionCase, errors, faults};
use base::peer::session::Feature;
use base::rows::word;

const APIS: [&str; 6] = [
    MetadataRequest::API,
    ProduceRequest::API,
    FetchRequest::API,
    ListOffsetsRequest::API,
    OffsetFetchRequest::API,
    OffsetCommitRequest::API,
];

/// Whether Apache Kafka can refuse such a part of a request alone.
pub fn has(api: &str, part: Part) -> bool {
    APIS.contains(&api) && (api, part) != (MetadataRequest::API, Part::Partition)
}

fn case(work: Work, mut trouble: Trouble) -> Option<SessionCase> {
    let (api, code) = (&trouble.faults[0].api, trouble.faults[0].error()?);
    let part = errors::part_of(code).filter(|part| has(api, *part))?;
    let family = format!("{api} with an error in one {}, after which the client has to {:?}", word(part), trouble.due);
    trouble.faults[0].part = Some(part);
    trouble.slug = format!("one-{}-gets-{}", word(part), code.0);
    trouble.when = format!("{} for one {} of several", trouble.when, word(part));
    let mut case = faults::at_work(work, trouble).of_family(&family);
    case.plan = match part {
        Part::Partition => Plan { partitions: 9, ..case.plan },
        Part::Topic => Plan { topics: 3, partitions: 3, ..case.plan.needing(Feature::Topics) },
    };
    Some(case)
}

pub fn cases() -> Vec<SessionCase> {
    let mut cases = Vec::new();
    for request in APIS.map(errors::request) {
        for &work in &request.works {
            cases.extend(troubles::of_each_code(request, work).filter_map(|trouble| case(work, trouble)));
        }
    }
    cases
}
