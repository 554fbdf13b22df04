//! The second half of the operator Probe: after a step that changes state, each present and former producer and member
//! tries each request that could be its next.

use serde_json::{Value as Json, json};

use super::{Variation, end_with};
use crate::case::source::{Source, StepSource};
use crate::generate::tables::requests::groups::{self, Protocol};
use crate::generate::tables::requests::logs::produce;
use crate::generate::tables::requests::transactions::{self, Producer};
use crate::generate::tables::step::Step;
use base::rows::Operator;

const SAMPLED_ONE_IN: u32 = 8;
/// The end of a transaction takes a moment to reach its partitions.
const SETTLING_MS: u64 = 300;
/// The fields that tell two steps of one API apart in a history.
const TELLING: [&str; 4] = ["Committed", "GroupInstanceId", "InstanceId", "MemberEpoch"];

/// The producers and members of a case, with what each of them believes.
#[derive(Default)]
struct Cast {
    producers: Vec<Writer>,
    members: Vec<Member>,
    /// The number of classic members that have joined. The join or the sync of one of several waits for the others.
    joins: usize,
}

/// A producer in one epoch.
struct Writer {
    producer: Producer,
    is_transactional: bool,
    sequence: i64,
    has_added_partition: bool,
    has_added_group: bool,
}

/// A member in one generation or epoch.
struct Member {
    /// `None` for the classic protocol.
    protocol: Option<Protocol>,
    id: String,
    turn: String,
    instance: Json,
}

pub(super) fn of(base: &'static Source) -> Vec<Variation> {
    let (Some(version), true) = (base.usual_version(), uses_first_protocol(base)) else { return Vec::new() };
    let (mut cast, mut history, mut all) = (Cast::default(), Vec::new(), Vec::new());
    let steps = base.steps.iter().enumerate().take_while(|(_, step)| base.api_of(step) != "DeleteTopics");
    for (index, step) in steps.filter(|(_, step)| base.changes_state(step)) {
        let api = base.api_of(step);
        cast.hear(api, step);
        if !step.succeeds() {
            continue;
        }
        history.push(told(api, step));
        history.dedup();
        if !step.is_sent_alone() {
            continue;
        }
        let ends_transaction = ["EndTxn", "InitProducerId"].contains(&api);
        for (actor, word, request) in cast.next_requests() {
            let requires = format!(
                "If {} sends {} after step {} of the case {}, a broker answers, and keeps its data.",
                actor.replace('-', " "),
                request.api,
                index + 1,
                base.head.id
            );
            let request = if ends_transaction { request.after_ms(SETTLING_MS) } else { request };
            all.push(Variation {
                base,
                operator: Operator::Next,
                version,
                leading: index + 1,
                step: index,
                name: format!("next-{word}-by-{actor}-after-{}", index + 1),
                situation: format!("next {word} {actor} {history:?}"),
                sampled_one_in: SAMPLED_ONE_IN,
                complete: Box::new(move |check| complete(check, &requires, request.clone())),
            });
        }
    }
    all
}

/// The requests here are those of the first protocol of transactions. The table `states` has those of KIP-890.
fn uses_first_protocol(base: &Source) -> bool {
    let is_of_second = |step: &StepSource| {
        let version = base.version_of(step).map(|version| version.0);
        match base.api_of(step) {
            "EndTxn" | "TxnOffsetCommit" => version.is_none_or(|version| version >= 5),
            "Produce" => step.send["TransactionalId"].is_string() && version.is_none_or(|version| version >= 12),
            _ => false,
        }
    };
    !base.steps.iter().any(is_of_second)
}

/// What a step adds to the history of a case.
fn told(api: &str, step: &StepSource) -> String {
    // The names of variables and instances differ from case to case.
    let value = |field: &&str| match &step.send[*field] {
        Json::String(_) => "some".to_owned(),
        other => other.to_string(),
    };
    let kind = if step.send["TransactionalId"].is_string() { "transactional" } else { "" };
    format!("{api} {kind} {:?}", Vec::from_iter(TELLING.iter().map(value)))
}

fn complete(check: &mut Source, requires: &str, request: Step) {
    check.head.requires = requires.to_owned();
    let step = request.into_source();
    let text = json!(step).to_string();
    if text.contains("$topic") {
        check.given_mut().topic.get_or_insert_default();
    }
    check.given_mut().group |= text.contains("$group");
    end_with(check, step, false);
    if check.given().transaction {
        // A new producer aborts whatever is open.
        check.finally_mut().insert(0, transactions::init().into_cleanup());
    }
}

impl Cast {
    fn hear(&mut self, api: &str, step: &StepSource) {
        let body = &step.send;
        match api {
            "InitProducerId" => self.hear_init(step),
            "JoinGroup" => self.hear_join(step),
            _ if let Some(protocol) = Protocol::with_heartbeat(api) => self.hear_heartbeat(protocol, step),
            _ if step.succeeds() => self.producers.iter_mut().for_each(|writer| writer.hear(api, body)),
            _ => {}
        }
    }

    fn hear_init(&mut self, step: &StepSource) {
        let is_transactional = step.send["TransactionalId"] == "$transaction";
        let earlier = self.producers.iter().rfind(|writer| is_transactional && writer.is_transactional);
        let id = step.kept_from("ProducerId").map(Json::from);
        let id = id.or_else(|| Some(earlier?.producer.id.clone()));
        if let (Some(id), Some(epoch)) = (id, step.kept_from("ProducerEpoch"))
            && (is_transactional || step.send["TransactionalId"].is_null())
        {
            self.producers.push(Writer {
                producer: Producer { id, epoch: epoch.into() },
                is_transactional,
                sequence: 0,
                has_added_partition: false,
                has_added_group: false,
            });
        }
    }

    fn hear_join(&mut self, step: &StepSource) {
        let (body, instance) = (&step.send, &step.send["GroupInstanceId"]);
        let returns = !instance.is_null() && self.members.iter().any(|member| member.instance == *instance);
        self.joins += usize::from(body["MemberId"] == "" && !returns);
        self.add_member(None, step, "GenerationId", instance);
    }

    fn hear_heartbeat(&mut self, protocol: Protocol, step: &StepSource) {
        self.add_member(Some(protocol), step, "MemberEpoch", &step.send["InstanceId"]);
    }

    fn add_member(&mut self, protocol: Option<Protocol>, step: &StepSource, turn: &str, instance: &Json) {
        let sent = step.send["MemberId"].as_str().filter(|id| !id.is_empty()).map(str::to_owned);
        if let (Some(id), Some(turn)) = (step.kept_from("MemberId").or(sent), step.kept_from(turn))
            && step.send["GroupId"] == "$group"
        {
            self.members.push(Member { protocol, id, turn, instance: instance.clone() });
        }
    }

    /// Each request with its sender, and with its word in an id.
    fn next_requests(&self) -> Vec<(String, &'static str, Step)> {
        let of_producers =
            self.producers.iter().zip(1..).map(|(one, number)| (format!("producer-{number}"), one.next()));
        let members = self.members.iter().zip(1..);
        let of_members = members.map(|(one, number)| (format!("member-{number}"), one.next(self.joins <= 1)));
        let each = |(actor, requests): (String, Vec<_>)| {
            requests.into_iter().map(move |(word, request)| (actor.clone(), word, request))
        };
        of_producers.chain(of_members).flat_map(each).collect()
    }
}

impl Writer {
    /// Notes a request that has succeeded, if it is its own.
    fn hear(&mut self, api: &str, body: &Json) {
        let batch = &body["TopicData"][0]["PartitionData"][0]["Records"][0];
        let epochs = [&body["ProducerEpoch"], &body["V3AndBelowProducerEpoch"], &batch["ProducerEpoch"]];
        if !epochs.contains(&&self.producer.epoch) {
            return;
        }
        match api {
            "Produce" => {
                let count = batch["Records"].as_array().map_or(0, Vec::len) as i64;
                self.sequence = self.sequence.max(batch["BaseSequence"].as_i64().unwrap_or(0) + count);
            }
            "AddPartitionsToTxn" => self.has_added_partition = body["V3AndBelowTopics"][0]["Name"] == "$topic",
            "AddOffsetsToTxn" => self.has_added_group = body["GroupId"] == "$group",
            "EndTxn" => (self.has_added_partition, self.has_added_group) = (false, false),
            _ => {}
        }
    }

    /// A producer does not know that it is fenced, so that changes nothing here.
    fn next(&self) -> Vec<(&'static str, Step)> {
        let Writer { producer, sequence, .. } = self;
        if !self.is_transactional {
            let write = produce(0, producer.batch(*sequence, &["next"]));
            return vec![("write", write), ("renewal", producer.renew().with("TransactionalId", ()))];
        }
        let mut all = vec![
            // The coordinator refuses these until it has ended the last transaction.
            ("partition", producer.add_partition().soon()),
            ("group", producer.add_group().soon()),
            ("renewal", producer.renew().soon()),
        ];
        all.extend(self.has_added_partition.then(|| ("write", producer.write(*sequence, "next"))));
        all.extend(self.has_added_group.then(|| ("offset", producer.commit_offset(4242))));
        if self.has_added_partition || self.has_added_group {
            all.extend([("commit", producer.commit()), ("abort", producer.abort())]);
        }
        all
    }
}

impl Member {
    fn next(&self, is_alone: bool) -> Vec<(&'static str, Step)> {
        let (id, turn) = (&*self.id, &*self.turn);
        let as_instance = |field, request: Step| match &self.instance {
            Json::Null => request,
            instance => request.with(field, instance.clone()),
        };
        let commit = as_instance("GroupInstanceId", groups::from(groups::commit(4242), id, turn));
        let Some(protocol) = self.protocol else {
            let mut all = vec![("heartbeat", groups::heartbeat(id, turn))];
            if is_alone {
                let join = if self.instance.is_null() { groups::join(id) } else { groups::join(id).at(5) };
                all.extend([("sync", groups::sync(id, turn)), ("join", join)]);
            }
            let all = all.into_iter().map(|(word, request)| (word, as_instance("GroupInstanceId", request)));
            return all.chain([("offset", commit), ("leave", groups::leave(id))]).collect();
        };
        let all =
            [("heartbeat", protocol.heartbeat(id, turn)), ("join", protocol.join(id)), ("leave", protocol.leave(id))];
        let all = all.into_iter().map(|(word, request)| (word, as_instance("InstanceId", request)));
        all.chain((protocol != Protocol::Share).then(|| ("offset", commit.at(9)))).collect()
    }
}
