//! One step of a derived case: a request, and what its response must show.

use codec::{ApiVersion, ErrorCode};
use serde_json::{Value as Json, json};

use crate::case::source::{NamedVersion, StepSource, VariantSource};
use crate::{Recipient, Upset};
use base::rows::Level;

/// The connection of the user who has only the rights that a case grants.
pub(crate) const GUEST: usize = 1;

/// For each API: the version that the tables use, and the error code of the response or of its first item. The versions
/// are those that most brokers have. They are part of the ids, so they never change.
const APIS: &[(&str, i16, &str)] = &[
    ("AddOffsetsToTxn", 3, "ErrorCode"),
    ("AddPartitionsToTxn", 3, "ResultsByTopicV3AndBelow[0].ResultsByPartition[0].PartitionErrorCode"),
    ("AlterClientQuotas", 1, "Entries[0].ErrorCode"),
    ("AlterConfigs", 1, "Responses[0].ErrorCode"),
    ("AlterPartitionReassignments", 0, "ErrorCode"),
    ("AlterReplicaLogDirs", 1, "Results[0].Partitions[0].ErrorCode"),
    ("AlterShareGroupOffsets", 0, "ErrorCode"),
    ("AlterUserScramCredentials", 0, "Results[0].ErrorCode"),
    ("ApiVersions", 3, "ErrorCode"),
    ("ConsumerGroupDescribe", 0, "Groups[0].ErrorCode"),
    ("ConsumerGroupHeartbeat", 1, "ErrorCode"),
    ("CreateAcls", 1, "Results[0].ErrorCode"),
    ("CreateDelegationToken", 2, "ErrorCode"),
    ("CreatePartitions", 1, "Results[0].ErrorCode"),
    ("CreateTopics", 5, "Topics[0].ErrorCode"),
    ("DeleteAcls", 1, "FilterResults[0].ErrorCode"),
    ("DeleteGroups", 1, "Results[0].ErrorCode"),
    ("DeleteRecords", 1, "Topics[0].Partitions[0].ErrorCode"),
    ("DeleteShareGroupOffsets", 0, "ErrorCode"),
    ("DeleteTopics", 4, "Responses[0].ErrorCode"),
    ("DescribeAcls", 1, "ErrorCode"),
    ("DescribeClientQuotas", 1, "ErrorCode"),
    ("DescribeConfigs", 2, "Results[0].ErrorCode"),
    ("DescribeDelegationToken", 2, "ErrorCode"),
    ("DescribeGroups", 5, "Groups[0].ErrorCode"),
    ("DescribeLogDirs", 3, "ErrorCode"),
    ("DescribeProducers", 0, "Topics[0].Partitions[0].ErrorCode"),
    ("DescribeQuorum", 0, "ErrorCode"),
    ("DescribeShareGroupOffsets", 0, "Groups[0].ErrorCode"),
    ("DescribeTopicPartitions", 0, "Topics[0].ErrorCode"),
    ("DescribeTransactions", 0, "TransactionStates[0].ErrorCode"),
    ("DescribeUserScramCredentials", 0, "Results[0].ErrorCode"),
    ("ElectLeaders", 2, "ErrorCode"),
    ("EndTxn", 3, "ErrorCode"),
    ("ExpireDelegationToken", 2, "ErrorCode"),
    ("Fetch", 11, "Responses[0].Partitions[0].ErrorCode"),
    ("FindCoordinator", 3, "ErrorCode"),
    ("Heartbeat", 3, "ErrorCode"),
    ("IncrementalAlterConfigs", 1, "Responses[0].ErrorCode"),
    ("InitProducerId", 4, "ErrorCode"),
    ("JoinGroup", 3, "ErrorCode"),
    ("LeaveGroup", 2, "ErrorCode"),
    ("ListConfigResources", 1, "ErrorCode"),
    ("ListGroups", 4, "ErrorCode"),
    ("ListOffsets", 5, "Topics[0].Partitions[0].ErrorCode"),
    ("ListPartitionReassignments", 0, "ErrorCode"),
    ("ListTransactions", 0, "ErrorCode"),
    ("Metadata", 9, "Topics[0].ErrorCode"),
    ("OffsetCommit", 8, "Topics[0].Partitions[0].ErrorCode"),
    ("OffsetDelete", 0, "ErrorCode"),
    ("OffsetFetch", 7, "ErrorCode"),
    ("OffsetForLeaderEpoch", 3, "Topics[0].Partitions[0].ErrorCode"),
    ("Produce", 8, "Responses[0].PartitionResponses[0].ErrorCode"),
    ("RenewDelegationToken", 2, "ErrorCode"),
    ("ShareAcknowledge", 1, "ErrorCode"),
    ("ShareFetch", 1, "ErrorCode"),
    ("ShareGroupDescribe", 1, "Groups[0].ErrorCode"),
    ("ShareGroupHeartbeat", 1, "ErrorCode"),
    ("StreamsGroupDescribe", 0, "Groups[0].ErrorCode"),
    ("StreamsGroupHeartbeat", 0, "ErrorCode"),
    ("SyncGroup", 3, "ErrorCode"),
    ("TxnOffsetCommit", 3, "Topics[0].Partitions[0].ErrorCode"),
];

/// The APIs that the tables use.
pub fn apis() -> impl Iterator<Item = &'static str> {
    APIS.iter().map(|(api, ..)| *api)
}

/// The name of an API, and the version that the tables use.
pub fn version_of(api: &str) -> Option<(&'static str, i16)> {
    APIS.iter().find(|(name, ..)| *name == api).map(|(name, version, _)| (*name, *version))
}

#[derive(Clone)]
pub(crate) struct Step {
    pub api: &'static str,
    pub version: i16,
    /// The path of the error code that [`Step::gets`] is about.
    code_path: String,
    /// Without `api` and `version`.
    source: StepSource,
    /// Other responses that pass, without `step`.
    pub variants: Vec<VariantSource>,
}

/// A request that succeeds.
pub(crate) fn send(api: &'static str, body: Json) -> Step {
    let (_, version, code_path) = APIS.iter().find(|(name, ..)| *name == api).expect("the API has a row in APIS");
    let source = StepSource { send: body, ..StepSource::default() };
    Step { api, version: *version, code_path: (*code_path).to_owned(), source, variants: Vec::new() }
        .gets(ErrorCode::NONE)
}

impl Step {
    pub fn at(self, version: i16) -> Step {
        Step { version, ..self }
    }

    /// Sets a field of the request. The parts of its path are separated by slashes: `Topics/0/Name`.
    pub fn with(mut self, path: &str, value: impl Into<Json>) -> Step {
        let field = path.split('/').fold(&mut self.source.send, |json, part| match part.parse::<usize>() {
            Ok(index) => &mut json[index],
            Err(_) => &mut json[part],
        });
        *field = value.into();
        self
    }

    pub fn gets(self, code: ErrorCode) -> Step {
        let path = self.code_path.clone();
        self.shows(&path, code.0)
    }

    /// Expects any code but this one.
    pub fn gets_not(self, code: ErrorCode) -> Step {
        let path = self.code_path.clone();
        self.shows(&path, json!({ "not": code.0 }))
    }

    pub fn gets_one_of(self, codes: &[ErrorCode]) -> Step {
        let path = self.code_path.clone();
        self.shows(&path, json!({ "one_of": Vec::from_iter(codes.iter().map(|code| code.0)) }))
    }

    /// Expects that the broker closes the connection. An error in its place passes too.
    pub fn closes_or_fails(self) -> Step {
        let fails = json!({ &self.code_path: { "not": 0 } });
        self.expects("closed").or(fails, "refused with an error code")
    }

    /// Forgets all expectations.
    pub fn whatever(self) -> Step {
        self.expects(json!({}))
    }

    /// Forgets all expectations, and expects success at another path than usual.
    pub fn code_at(self, path: &str) -> Step {
        Step { code_path: path.to_owned(), ..self }.whatever().gets(ErrorCode::NONE)
    }

    pub fn shows(mut self, path: &str, matcher: impl Into<Json>) -> Step {
        self.source.expect[path] = matcher.into();
        self
    }

    /// Expects that the path selects nothing.
    pub fn lacks(self, path: &str) -> Step {
        self.shows(path, json!({ "absent": true }))
    }

    /// Also accepts the code with which these releases of Apache Kafka answer.
    pub fn or_in(mut self, releases: &str, code: ErrorCode) -> Step {
        let note = format!("error code {}, as in Apache Kafka {releases}", code.0);
        let expect = json!({ &self.code_path: code.0 });
        self.variants.push(VariantSource {
            releases: Some(releases.to_owned()),
            expect,
            note,
            ..VariantSource::default()
        });
        self
    }

    /// Also accepts any other error.
    pub fn or_another_error(self) -> Step {
        let mut expect = self.source.expect.clone();
        expect[&self.code_path] = json!({ "not": 0 });
        self.or(expect, "refused with another error code")
    }

    /// Also accepts this response.
    pub fn or(mut self, expect: Json, note: &str) -> Step {
        self.variants.push(VariantSource { expect, note: note.to_owned(), ..VariantSource::default() });
        self
    }

    pub fn keeps(mut self, variable: &str, path: &str) -> Step {
        self.source.keep.insert(variable.trim_start_matches('$').to_owned(), path.to_owned());
        self
    }

    /// Repeats the request until an earlier change has become visible.
    pub fn soon(self) -> Step {
        self.within_ms(5000)
    }

    pub fn within_ms(self, time: u64) -> Step {
        self.set(|step| step.within_ms = Some(time))
    }

    pub fn after_ms(self, time: u64) -> Step {
        self.set(|step| step.after_ms = Some(time))
    }

    /// Makes the case `unsupported` on a broker that answers otherwise.
    pub fn needed(self) -> Step {
        // The format allows no precondition among steps that are sent together.
        if self.source.pipelined { self.should() } else { self.set(|step| step.needs = true) }
    }

    pub fn is_needed(&self) -> bool {
        self.source.needs
    }

    /// Whether a deviation in this step has the level of its case.
    pub fn is_binding(&self) -> bool {
        !self.is_needed() && self.source.level.is_none()
    }

    /// A deviation in this step breaks only a `should`.
    pub fn should(self) -> Step {
        self.set(|step| step.level = Some(Level::Should))
    }

    pub fn by_guest(self) -> Step {
        self.on(GUEST)
    }

    /// Leaves the request waiting, on a connection of its own.
    pub fn left_waiting(self) -> Step {
        self.on(GUEST + 1).unanswered()
    }

    /// The request has no response.
    pub fn unanswered(self) -> Step {
        self.expects("nothing")
    }

    /// Sends the request on a connection of its own, and closes that at once.
    pub fn hung_up(self) -> Step {
        self.left_waiting().set(|step| step.hang_up = true)
    }

    /// Sends the request so often. `$round` counts from 1.
    pub fn times(self, times: u32) -> Step {
        self.set(|step| step.times = times)
    }

    pub fn by_client(self, id: &str) -> Step {
        self.set(|step| _ = step.header.insert("ClientId".to_owned(), id.into()))
    }

    /// Sends the next request before it reads the response to this one.
    pub fn pipelined(self) -> Step {
        self.set(|step| step.pipelined = true)
    }

    /// Sends the request on a connection of its own, and reads its response with that of the next step.
    pub fn beside_next(self) -> Step {
        self.beside_next_on(GUEST + 1)
    }

    pub fn beside_next_on(self, connection: usize) -> Step {
        self.on(connection).pipelined()
    }

    pub fn on_another_connection(self) -> Step {
        self.on(GUEST + 1)
    }

    /// Sends the request to another node of a cluster.
    pub fn to(self, node: Recipient) -> Step {
        self.set(|step| step.to = Some(node))
    }

    /// What happens in a cluster before the request.
    pub fn before(self, upset: Upset) -> Step {
        self.set(|step| step.before = Some(upset))
    }

    fn on(self, connection: usize) -> Step {
        self.set(|step| step.connection = Some(connection))
    }

    fn expects(self, expect: impl Into<Json>) -> Step {
        self.set(|step| step.expect = expect.into())
    }

    fn set(mut self, change: impl FnOnce(&mut StepSource)) -> Step {
        change(&mut self.source);
        self
    }

    pub fn into_source(self) -> StepSource {
        let version = Some(NamedVersion::Exact(ApiVersion(self.version)));
        StepSource { api: Some(self.api.to_owned()), version, ..self.source }
    }

    /// The request alone, for `finally`.
    pub fn into_cleanup(self) -> StepSource {
        StepSource { connection: None, ..self.into_source().request() }
    }
}

/// The name of the nth variable of a series. Names have no digits, and a case can set each only once.
pub(crate) fn variable(series: &str, number: usize) -> String {
    format!("${series}_{}", ('a'..='z').nth(number).expect("a series has at most 26 variables"))
}
