//! Each thing that a judge can find, with its sentence.
//!
//! Results store the names, and users' known deviations match the sentences. So neither may change.

use serde::{Deserialize, Serialize};

macro_rules! kinds {
    ($($name:ident $sentence:literal,)*) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[serde(rename_all = "kebab-case")]
        pub enum Kind {
            $($name,)*
        }

        impl Kind {
            pub const ALL: &[Kind] = &[$(Kind::$name,)*];

            /// A judge replaces it if it has values to name.
            pub fn sentence(self) -> &'static str {
                match self {
                    $(Kind::$name => $sentence,)*
                }
            }
        }
    };
}

kinds! {
    // Any peer
    Death "the process ended",
    Panic "it panicked",
    OverMemory "it needs too much memory",
    WrongValue "a field has the wrong value",
    Anomaly "a history has an anomaly",
    UnlistedGap "the adapter reports a gap that its manifest does not list:",
    NoLongerJudged "the check passed in the baseline, but now",
    Quoted "a stored row describes the fault only in words",

    // Codecs
    NoReply "no reply",
    Rejected "rejected",
    AcceptsInvalid "decoded without an error",
    ReadsPastEnd "the codec read past the end of the input",
    LeavesBytes "the codec leaves bytes unread",
    ValueDoesNotFit "the value does not fit the definition",
    MalformedOutput "malformed output",
    WrongBytes "wrong bytes",
    WrongByteOrder "wrong byte order",
    TrailingBytes "bytes after the end of the message",
    TagsDropped "unknown tags dropped",
    TagsChanged "unknown tags changed",
    TagsUnordered "tagged fields neither in ascending order nor left out",
    DropsAbsentField "silently dropped a field that the version lacks",
    EncodesInvalid "encoded a value that has no encoding",
    WrongBatchCount "the number of batches is wrong",
    WrongRecordCount "the number of records is wrong",

    // Brokers
    ConnectionClosed "the broker closed the connection",
    ConnectionKept "the broker kept the connection open",
    NoResponse "no response before the timeout",
    UnexpectedResponse "unexpected response",
    BytesAfterResponse "the broker sent unexpected bytes after the last response",
    SecretShown "the response contains a secret in plaintext",
    NoFrame "the bytes are no frame",
    ResponseCut "the response ends early",
    MalformedResponse "the response does not decode",
    MalformedRecords "the records do not decode",
    WrongCorrelationId "the response has another correlation id",
    IncompleteResponse "the response lacks what was requested",
    ResultsDoNotMatch "the results do not match the requested resources",
    UndefinedCode "a field has a code that Apache Kafka does not define",
    ConfigTwice "a config is listed twice",
    ApiTwice "an API is listed twice",
    ContradictsSynonyms "a config contradicts its synonyms",
    StopsServing "the broker no longer serves its clients",
    RefusesSetup "the broker refuses a request of the setup",
    Unjudged "the suite cannot judge the response",
    LegalChoice "the broker answers otherwise than Apache Kafka, where the protocol leaves a choice",
    RuledOutByChoice "a legal choice of the broker removes a precondition of the case",
    UnmetPrecondition "the broker lacks a precondition of the case, which Apache Kafka meets",
    BrokenInvariant "the response breaks an invariant",
    SkipsOffsets "a transaction takes more offsets than on Apache Kafka, which consumers skip",

    // The requests of clients
    Flood "the client exceeds a limit for one operation",
    ForbiddenRequest "the client sends a request that this case does not allow",
    TooManyRequests "the client sends too many requests",
    MissingRequest "a request was not sent",
    WrongNode "the request went to another node",
    IgnoresThrottle "the client does not wait for its throttle time",
    MalformedRequest "malformed request",
    UnadvertisedApi "the client calls an API that the broker did not advertise",
    UnadvertisedVersion "the client sends a version that the broker did not advertise",
    IrregularRequest "the request has an anomaly",
    WrongRequestField "the request has a wrong value",
    ResourceTwice "the request names a resource twice",
    OtherResources "the resources, keys or configs in the request differ from those in the call",
    AltersAgain "the client alters a resource again after reading a successful response",

    // The results of clients
    CallHangs "the client did not return within three times its own timeout plus 5 s",
    SlowCall "the call took too long",
    ReadTimesOut "the call times out before the client has read all records",
    CallFails "the call fails, but it should succeed",
    CallSucceeds "the call should fail, but the client reports no error",
    FailsAfterWriting "the client reports a failure, but all records were written",
    FailsWithoutError "the call failed, but the response has no error",
    FailsResource "the client reports a failure, but the broker's result has no error",
    FailsAnsweredResource "the client reports a failure, but the broker answers every requested resource",
    FailsWithOtherCode "the call failed with an error code that differs from the broker's",
    FailsAllEntries "an error in one entry fails the whole call, so the other entries are lost",
    FailsAllResults "the whole call failed, so the successful results are lost",
    GivesUpUnsent "the client gives up before it sends the request",
    GivesUpUnasked "the client gives up without asking the broker which versions it supports",
    ErrorAsSuccess "the client reports an error as success",
    ErrorAsList "the client returns a list, but the broker answered with an error",
    SuccessAsError "the client reports success as an error",
    WrongErrorCode "the client reports the wrong error code",
    WrongResource "the client attributes a result to the wrong resource",
    WrongResult "the client's value differs from the response",
    WrongRecordField "a record has a wrong value",
    MissingRecord "a record is missing",
    MissingResult "a result is missing or does not name its resource",
    DropsResult "the client drops the broker's result for a requested resource",
    DropsAllConfigs "the client drops all configs in the result",
    DropsConfig "the client drops a config of the response",
    DropsField "the client drops a field of the response",
    DropsEntries "the client returns fewer entries than the broker sent",
    InventsEntries "the client returns more entries than the broker sent",
    InventsListEntry "the client lists an entry that the broker did not send, or duplicates one",
    InventsResult "the client returns a result for a resource that is not in the response",
    InventsExtraResult "the client returns an extra result that the broker did not send, or duplicates one",
    InventsField "the client returns a field that is not in the response",
    InventsConfig "the client returns a config that is not in the response",
    InventsRecord "there is an unexpected record",
    InventsSuccess "the client reports success without a complete response",
    InventsList "the client returns a list without a complete response",
    ValuesWithFailure "the client returns values together with a failure",
    AcceptsMalformedRecords "the client returns records from malformed bytes",
    AcceptsMalformedResponse "the client returns values from a malformed response",
    AcceptsWrongCorrelationId "the client accepts a response with the wrong correlation id",
    AcceptsMissingTags "the client accepts a response that lacks its tag section",
    AcceptsMalformedTags "the client accepts a response whose last tagged fields are malformed",
    AcceptsNull "the client accepts null in a non-nullable field",
    AcceptsNegativeLength "the client treats a negative length as null or empty",
    AcceptsLongVarint "the client accepts a varint that is too long",

    // Producers
    LostRecord "the producer acknowledges a record that the broker does not have",
    DuplicateRecord "an idempotent producer writes a record twice",
    RepeatedBatch "the producer writes a batch again that the broker has acknowledged",
    ReorderedRecords "an idempotent producer writes its records out of order",
    WrongPartition "the producer writes a record to another partition than the application chose",
    WrongOffset "the producer reports an offset at which the broker has another record, or none",
    EarlyAcknowledgement "the producer acknowledges a record before the broker has it",
    EarlyFlush "the producer's flush or close returns before a record has its result",
    EarlyCommit "a commit returns before its transaction is committed",
    LostTransaction "the producer reports a commit, but a part of the transaction is not committed",
    PartialTransaction "only a part of a transaction is committed",
    CommitsAborted "a part of a transaction that the application aborted is committed",
    FalseAbort "the producer reports an abort, but the transaction is committed",
    ZombieCommit "the producer commits offsets for a member that its group has dropped",

    CorruptBatch "the producer sends a batch that does not decode",
    // Consumers
    SkippedRecords "the consumer skips records",
    RepeatedRecord "the consumer returns a record again",
    PhantomRecord "the consumer returns a record at an offset that has none",
    ChangedRecord "the consumer returns a record with another key or value than the log has",
    AbortedRead "the consumer of committed records returns one of an aborted transaction",
    ReadBeforeCommit "the consumer returns records from before its group's committed offset",
    ReadBeforeStart "the consumer returns a record from before the offset that it was given",
    CommitAhead "the consumer commits an offset beyond the records that it returned",
    LostCommit "the consumer reports a commit that the coordinator does not have",
    WrongPosition "position is not the offset of the next record",
    WrongLookup "a look-up returns another offset than the broker has",

    TwoOwners "two members of a stable group return new records of one partition",
    RepeatsInRebalance "an orderly rebalance repeats records, although the library commits before it gives up a partition",
    // The progress and the manners of a session
    GivesUp "the client gives up",
    ErrorInPoll "the client bothers its application in poll",
    SilentError "the client does not tell its application of an error that no retry can mend",
    CallStalls "a call does not return",
    EndlessRetry "a call still asks for a retry",
    RecordsStall "the consumer does not return the last records in time",
    CommitStalls "the consumer does not get its offsets committed in time",
    JoinStalls "a member does not join in time",
    SecondMemberStalls "the second member gets no records in time",
    ReportStalls "the consumer reports no error in time",
    EndlessRecords "the consumer returns the same records again and again",
    NeedlessRebalance "a member leaves or joins its group again without a cause",
    NoBackoff "the client repeats a failed request without a pause",
    IgnoresPause "the consumer returns a record of a paused partition",
    EarlyAbort "an abort returns while its transaction is still open",
    ReadsRevoked "a member returns records of a partition that it has given up",
    LosesPartitions "a member reports its partitions as lost, although its group has kept it",
    StaysInGroup "a closed consumer stays in its group",
    NoFinalCommit "a consumer with automatic commits closes without a commit",

    // Applications
    LosesInput "the application loses records",
    StopsWorking "the application stops working",
    KeepsEnding "the application crashes for good",
    ReordersKey "the application reorders the records of a key",
    RepeatsOutput "the application repeats records",
    LacksNeed "the application does not run on the broker",
}

impl Kind {
    /// Whether it is a legal choice of a broker, and no fault.
    pub fn is_choice(self) -> bool {
        [Kind::LegalChoice, Kind::RuledOutByChoice, Kind::SkipsOffsets].contains(&self)
    }

    /// The kind that has exactly this sentence.
    pub fn of_sentence(sentence: &str) -> Option<Kind> {
        Kind::ALL.iter().copied().find(|kind| kind.sentence() == sentence)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_sentences_of_earlier_releases_stay() {
        for sentence in include_str!("../../../tests/releases/details.txt").lines() {
            assert!(Kind::of_sentence(sentence).is_some(), "{sentence}");
        }
    }
}
