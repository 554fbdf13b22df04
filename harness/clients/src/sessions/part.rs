//! Takes one partition or one topic out of a request, and puts its result back into the response.

use codec::{AbsentFields, ApiVersion, EncodeErrorKind, Layout, MessageKind, Value};
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use crate::server::model::{self, AnyRequest, AnyResponse, Call};

/// What the messages call their lists.
const TOPICS: [&str; 3] = ["Topics", "TopicData", "Responses"];
const PARTITIONS: [&str; 4] = ["Partitions", "PartitionData", "PartitionResponses", "PartitionIndexes"];
/// The fields that tell one topic from another.
const NAMES: [&str; 3] = ["Name", "Topic", "TopicId"];

/// It is the one in the middle of its list. So it escapes no client that reads only the first result, only the last, or
/// none after an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Part {
    Partition,
    Topic,
}

/// A request in two.
pub struct Split {
    pub part: Box<dyn AnyRequest>,
    pub rest: Box<dyn AnyRequest>,
}

struct Joined(Vec<u8>);

impl AnyResponse for Joined {
    fn bytes(&self, _: ApiVersion) -> Result<Vec<u8>, EncodeErrorKind> {
        Ok(self.0.clone())
    }
}

fn list<'j>(parent: &'j mut Json, names: &[&str]) -> Option<&'j mut Vec<Json>> {
    let mut fields = parent.as_object_mut()?.iter_mut();
    fields.find(|(name, _)| names.contains(&name.as_str()))?.1.as_array_mut()
}

fn topics(body: &mut Json) -> Option<&mut Vec<Json>> {
    // OffsetFetch has them in its group.
    let parent = if body.get("Groups").is_some() { body["Groups"].get_mut(0)? } else { body };
    list(parent, &TOPICS)
}

fn take_middle(list: &mut Vec<Json>) -> Option<Json> {
    (list.len() > 1).then(|| list.remove(list.len() / 2))
}

fn put_in_middle(list: &mut Vec<Json>, element: Json) {
    list.insert(list.len().div_ceil(2), element);
}

fn read(layout: &Layout, body: &[u8]) -> Option<Json> {
    Some(codec::decode(layout, body).ok()?.view().value().to_json())
}

fn write(layout: &Layout, body: &Json) -> Option<Vec<u8>> {
    codec::encode(layout, &Value::from_json(layout, body, AbsentFields::Drop).ok()?).ok()
}

fn layout_of(call: &Call, kind: MessageKind) -> Option<std::sync::Arc<Layout>> {
    let protocol = definitions::bundled();
    protocol.layout(&protocol.api_by_key(call.key, kind)?.name, call.version).ok()
}

impl Part {
    /// `None` if the request has nothing else.
    pub fn split(self, call: &Call, request: &dyn AnyRequest) -> Option<Split> {
        let layout = layout_of(call, MessageKind::Request)?;
        let mut rest = read(&layout, &request.body(call.version).ok()?)?;
        let mut part = rest.clone();
        let of_partition = |topic: &mut Json| {
            let (partition, mut alone) = (take_middle(list(topic, &PARTITIONS)?)?, topic.clone());
            *list(&mut alone, &PARTITIONS)? = vec![partition];
            Some(alone)
        };
        *topics(&mut part)? = vec![match self {
            Part::Topic => take_middle(topics(&mut rest)?)?,
            Part::Partition => topics(&mut rest)?.iter_mut().find_map(of_partition)?,
        }];
        let request = |body| model::decode(call.key, call.version, &write(&layout, body)?).ok();
        Some(Split { part: request(&part)?, rest: request(&rest)? })
    }

    /// Makes one response of those to the two halves of a [`Split`].
    pub fn join(self, call: &Call, part: &dyn AnyResponse, rest: &dyn AnyResponse) -> Option<Box<dyn AnyResponse>> {
        let layout = layout_of(call, MessageKind::Response)?;
        let [part, rest] = [part, rest].map(|response| read(&layout, &response.bytes(call.version).ok()?));
        let (mut topic, mut whole) = (topics(&mut part?)?.pop()?, rest?);
        let all = topics(&mut whole)?;
        let is_same = |other: &&mut Json| NAMES.iter().all(|name| other[name] == topic[name]);
        match all.iter_mut().filter(|_| self == Part::Partition).find(is_same) {
            Some(same) => put_in_middle(list(same, &PARTITIONS)?, list(&mut topic, &PARTITIONS)?.pop()?),
            None => put_in_middle(all, topic),
        }
        Some(Box::new(Joined(write(&layout, &whole)?)))
    }
}

#[cfg(test)]
mod tests {
    use codec::ErrorCode;
    use messages::owned::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
    use messages::owned::{ListOffsetsRequest, ListOffsetsResponse, Message as _, Request as _};

    use super::*;
    use crate::server::model::Model;

    /// Asks for these partitions of each topic. Returns each result, or `None` if the request has only that part.
    fn results(part: Part, topics: &[&str], partitions: i32) -> Option<String> {
        let partition = |partition_index| ListOffsetsPartition { partition_index, ..Default::default() };
        let partitions = Vec::from_iter((0..partitions).map(partition));
        let topic = |name: &&str| ListOffsetsTopic { name: (*name).to_owned(), partitions: partitions.clone() };
        let request = ListOffsetsRequest { topics: topics.iter().map(topic).collect(), ..Default::default() };
        let call = &mut Call::new(ListOffsetsRequest::API, ListOffsetsRequest::KEY, ApiVersion(7), 1);
        let split = part.split(call, &request)?;
        let mut answer =
            |request: &dyn AnyRequest, code| Model::default().refuse(call, request, ErrorCode(code)).unwrap();
        let (struck, rest) = (answer(&*split.part, 6), answer(&*split.rest, 0));
        let body = part.join(call, &*struck, &*rest).unwrap().bytes(call.version).unwrap();
        let mut told = String::new();
        for topic in ListOffsetsResponse::decode(call.version, &body).unwrap().topics {
            told += &topic.name;
            told.extend(topic.partitions.iter().map(|one| format!(" {}={} ", one.partition_index, one.error_code.0)));
        }
        Some(told)
    }

    #[test]
    fn only_the_part_in_the_middle_gets_the_error_and_keeps_its_place() {
        assert_eq!(results(Part::Partition, &["a", "b"], 3).unwrap(), "a 0=0  1=6  2=0 b 0=0  1=0  2=0 ");
        assert_eq!(results(Part::Partition, &["a"], 2).unwrap(), "a 0=0  1=6 ");
        assert_eq!(results(Part::Topic, &["a", "b", "c"], 1).unwrap(), "a 0=0 b 0=6 c 0=0 ");
        assert_eq!((results(Part::Topic, &["a"], 3), results(Part::Partition, &["a", "b"], 1)), (None, None));
    }
}
