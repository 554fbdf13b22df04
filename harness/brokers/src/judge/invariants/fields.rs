//! The rules about one response and its request. They hold without any other traffic.

use std::collections::BTreeSet;

use codec::ApiVersion;
use messages::owned::{Request as _, *};
use records::{Batches, Budget};
use serde_json::Value as Json;

use super::one_value::stale_synonym;
use super::rules::{EXPECTATIONS, Expectation};
use super::{Answered, Found, Item, bytes_of, error_of, is_true, items};
use base::case::expect::{Datum, Matcher};

pub(super) fn check(answered: Answered, found: &mut Found) {
    let expectations = EXPECTATIONS.get(answered.request.api).into_iter().flatten();
    for expectation in expectations.filter(|one| one.versions.contains(ApiVersion(answered.request.version))) {
        check_each(expectation, &expectation.place, answered.body, found);
    }
    if let Some(what) = stale_synonym(answered.body) {
        found.doubt("stale-synonym", "Synonyms", what);
    }
    if error_of(answered.body) != 0 {
        return;
    }
    match answered.request.api {
        MetadataRequest::API => check_partitions(answered.body, found),
        CreateTopicsRequest::API => answered.body.elements_of("Topics").for_each(|topic| check_new_topic(topic, found)),
        JoinGroupRequest::API => {
            check_protocol(answered, found);
            check_skip(answered, found);
        }
        SyncGroupRequest::API => check_protocol(answered, found),
        FetchRequest::API => {
            check_session(answered, found);
            check_size(answered, found);
            items(answered.body).into_iter().for_each(|item| check_batches(item, found));
        }
        ShareFetchRequest::API => items(answered.body).into_iter().for_each(|item| check_batches(item, found)),
        ListOffsetsRequest::API => check_times(answered, found),
        DeleteRecordsRequest::API => check_start(answered, found),
        ConsumerGroupHeartbeatRequest::API | ShareGroupHeartbeatRequest::API | StreamsGroupHeartbeatRequest::API => {
            check_member(answered, found)
        }
        _ => {}
    }
}

/// Applies an expectation to each struct at `place` below `parent`.
fn check_each(expectation: &Expectation, place: &[&str], parent: Datum, found: &mut Found) {
    let has_error = |field| parent.number_of(field).is_some_and(|code| code != 0);
    if ["ErrorCode", "TopicConfigErrorCode"].into_iter().any(has_error) {
        return;
    }
    let Some((next, rest)) = place.split_first() else { return check_one(expectation, parent, found) };
    match next.strip_suffix("[]") {
        Some(list) => parent.elements_of(list).for_each(|child| check_each(expectation, rest, child, found)),
        None => parent.field(next).into_iter().for_each(|child| check_each(expectation, rest, child, found)),
    }
}

fn check_one(expectation: &Expectation, parent: Datum, found: &mut Found) {
    let (rule, matcher) = (&expectation.rule.name, &expectation.matcher);
    match (&expectation.path, matcher) {
        (Some(path), _) if path.find(parent).next().is_some() => {
            let Err(value) = matcher.check(path, parent) else { return };
            let what = match matcher {
                Matcher::Distinct => "has a value twice".to_owned(),
                Matcher::Among(others) => format!("has a value that is not in {others}"),
                _ => format!("is {}", value.to_json()),
            };
            let what = format!("{} {what}", expectation.fields()[0]);
            match matcher {
                Matcher::Among(_) => found.doubt(rule, path.last_field(), what),
                _ => found.add(rule, path.last_field(), what),
            }
        }
        (None, Matcher::Ascending(names)) => {
            let values = Vec::from_iter(names.iter().filter_map(|name| Some((name, parent.number_of(name)?))));
            if let Some([(low, above), (high, below)]) = values.windows(2).find(|pair| pair[0].1 > pair[1].1) {
                found.doubt(rule, low, format!("{low} is {above}, but {high} is only {below}"));
            }
        }
        _ => {}
    }
}

fn check_partitions(metadata: Datum, found: &mut Found) {
    const RULE: &str = "partitions-from-zero";
    let nodes = BTreeSet::from_iter(metadata.elements_of("Brokers").filter_map(|node| node.number_of("NodeId")));
    for topic in metadata.elements_of("Topics").filter(|topic| error_of(*topic) == 0) {
        let count = topic.elements_of("Partitions").count() as i64;
        for partition in topic.elements_of("Partitions") {
            let index = partition.number_of("PartitionIndex").unwrap_or(0);
            if !(0..count).contains(&index) {
                found.add(RULE, "PartitionIndex", format!("partition {index} is one of only {count}"));
            }
            let leader = partition.number_of("LeaderId").unwrap_or(-1);
            if error_of(partition) == 0 && leader >= 0 && !nodes.contains(&leader) {
                found.doubt(RULE, "LeaderId", format!("the leader {leader} is not among the nodes"));
            }
        }
    }
}

/// kafka-clients reads the configs of a new topic if the result has its number of partitions.
fn check_new_topic(topic: Datum, found: &mut Found) {
    let is_described = error_of(topic) == 0
        && topic.number_of("TopicConfigErrorCode").unwrap_or(0) == 0
        && topic.number_of("NumPartitions").is_some_and(|count| count != -1);
    if is_described && topic.field("Configs").is_some_and(|configs| configs.is(&Json::Null)) {
        found.add("value-is-present", "Configs", "Topics[].Configs is null".to_owned());
    }
}

/// A static leader that comes back keeps the assignment of its generation (KIP-814). Any other leader has to make one.
fn check_skip(Answered { request, body, .. }: Answered, found: &mut Found) {
    if is_true(body, "SkipAssignment") && request.body.text_of("GroupInstanceId").is_none() {
        found.add(
            "needless-skip",
            "SkipAssignment",
            "a member without an instance id is to skip the assignment".to_owned(),
        );
    }
}

fn check_protocol(Answered { request, body, .. }: Answered, found: &mut Found) {
    let listed = request.body.elements_of("Protocols").filter_map(|protocol| protocol.text_of("Name"));
    let names = Vec::from_iter(listed.chain(request.body.text_of("ProtocolName")));
    for (field, offered) in
        [("ProtocolName", names), ("ProtocolType", Vec::from_iter(request.body.text_of("ProtocolType")))]
    {
        if body.text_of(field).is_some_and(|chosen| !offered.is_empty() && !offered.contains(&chosen)) {
            found.add("offered-protocol", field, format!("{field} is none that the member has offered"));
        }
    }
}

fn check_session(Answered { request, body, .. }: Answered, found: &mut Found) {
    let (asked, epoch) = (request.body.number_of("SessionId"), request.body.number_of("SessionEpoch"));
    let Some(session) = body.number_of("SessionId").filter(|session| *session != 0) else { return };
    if epoch == Some(-1) {
        found.add("fits-its-request", "SessionId", "a fetch without a session gets one".to_owned());
    } else if epoch > Some(0) && asked != Some(session) {
        found.add("fits-its-request", "SessionId", "a fetch in a session gets another one".to_owned());
    }
}

/// One partition may exceed the limit, so that a consumer gets on. A broker may also notice the limit only after a partition.
fn check_size(Answered { request, body, .. }: Answered, found: &mut Found) {
    let Some(limit @ 1..) = request.body.number_of("MaxBytes").filter(|_| request.version >= 3) else { return };
    let sizes = Vec::from_iter(items(body).iter().map(|item| bytes_of(item.body, "Records").len() as i64));
    let size: i64 = sizes.iter().sum();
    if size - sizes.iter().max().unwrap_or(&0) > limit {
        let what = format!("several partitions have {size} bytes of records together, although MaxBytes is {limit}");
        found.add("beyond-max-bytes", "Records", what);
    }
}

fn check_member(Answered { request, body, .. }: Answered, found: &mut Found) {
    let [asked, named] = [request.body, body].map(|message| message.text_of("MemberId").filter(|id| !id.is_empty()));
    if asked.is_some() && named.is_some() && asked != named {
        found.add("fits-its-request", "MemberId", "the response names another member".to_owned());
    }
}

fn check_times(answered: Answered, found: &mut Found) {
    let queries = items(answered.request.body);
    for result in items(answered.body).into_iter().filter(|result| error_of(result.body) == 0) {
        let wanted = result.among(&queries).and_then(|query| query.body.number_of("Timestamp"));
        if let (Some(wanted @ 0..), Some(time @ 0..)) = (wanted, result.body.number_of("Timestamp"))
            && time < wanted
        {
            found.add("fits-its-request", "Timestamp", format!("a search for {wanted} finds a record from {time}"));
        }
    }
}

fn check_start(answered: Answered, found: &mut Found) {
    let deletions = items(answered.request.body);
    for result in items(answered.body).into_iter().filter(|result| error_of(result.body) == 0) {
        let offset = result.among(&deletions).and_then(|deletion| deletion.body.number_of("Offset"));
        if let (Some(offset), Some(start @ 0..)) = (offset, result.body.number_of("LowWatermark"))
            && start < offset
        {
            let what = format!("the log starts at {start} after a deletion up to {offset}");
            found.add("start-moves", "LowWatermark", what);
        }
    }
}

/// Checks the order of the batches of one partition.
fn check_batches(item: Item, found: &mut Found) {
    let (mut last_offset, mut last_epoch, mut budget) = (-1, -1, Budget::default());
    // Legacy messages and damaged batches end the loop. Other checks read those.
    for batch in Batches::new(bytes_of(item.body, "Records"), &mut budget).map_while(Result::ok) {
        let epoch = batch.partition_leader_epoch;
        if (0..last_epoch).contains(&epoch) {
            found.add("falling-epoch", "Records", format!("the leader epoch falls from {last_epoch} to {epoch}"));
        }
        last_epoch = last_epoch.max(epoch);
        for offset in batch.records().map(|record| record.offset) {
            if offset <= last_offset {
                found.add("non-monotonic-poll", "Records", format!("offset {offset} comes after offset {last_offset}"));
            }
            last_offset = offset;
        }
    }
}
