//! No partition has two owners (KIP-848), whatever happens to a group while one member holds on to its partitions.

use serde_json::json;

use super::cell::{Cell, Table};
use super::requests::groups::Protocol::Consumer;
use super::requests::groups::{ASSIGNED, FIRST, SECOND, THIRD};
use super::requests::logs::grow_to;
use super::step::{Step, variable};

const OWNERS: Table = Table {
    name: "owners",
    harm: Some("Two consumers process the same records, and overwrite each other's offsets."),
    cite: &["KIP-848", "KAFKA-16147"],
};

/// A story has one letter for each event. With `a` the holder drops its subscription, or takes it up again. With `b` and
/// `c` another member joins, or leaves.
const EVENTS: [char; 3] = ['a', 'b', 'c'];
const LENGTH: usize = 4;

pub(super) fn cells() -> Vec<Cell> {
    let longer = |stories: Vec<String>, _| {
        stories.iter().flat_map(|story| EVENTS.map(|event| format!("{story}{event}"))).collect()
    };
    let stories = (0..LENGTH).fold(vec![String::new()], longer);
    // The two other members are alike, so `b` is always the first to join.
    stories.iter().filter(|story| story.trim_start_matches('a').starts_with('b')).map(|story| cell(story)).collect()
}

/// The members of a group. Each has the variable that holds its epoch while it is in the group.
#[derive(Default)]
struct Group {
    epochs: [Option<String>; 3],
    is_unsubscribed: bool,
    steps: Vec<Step>,
}

const IDS: [&str; 3] = [FIRST, SECOND, THIRD];
const HOLDER: usize = 0;

impl Group {
    fn send(&mut self, member: usize, heartbeat: Step) {
        let epoch = variable("epoch", self.steps.len());
        self.steps.push(heartbeat.keeps(&epoch, "MemberEpoch"));
        self.epochs[member] = Some(epoch);
    }

    fn happen(&mut self, event: char) {
        match EVENTS.iter().take_while(|other| **other != event).count() {
            HOLDER => self.is_unsubscribed = !self.is_unsubscribed,
            member if self.epochs[member].take().is_some() => self.steps.push(Consumer.leave(IDS[member])),
            member => self.send(member, Consumer.join(IDS[member]).lacks(ASSIGNED)),
        }
    }

    /// The holder says that it still has both partitions, so nobody else may get one.
    fn hear_everybody(&mut self) {
        let topics: &[&str] = if self.is_unsubscribed { &[] } else { &["$topic"] };
        for (member, epoch) in self.epochs.clone().into_iter().enumerate() {
            let Some(epoch) = epoch else { continue };
            let heartbeat = Consumer.heartbeat(IDS[member], epoch);
            let heartbeat = match member {
                HOLDER => heartbeat
                    .with("SubscribedTopicNames", topics)
                    .with("TopicPartitions", json!([{ "TopicId": "$topic_id", "Partitions": [0, 1] }]))
                    .should(),
                _ => heartbeat.lacks(ASSIGNED),
            };
            self.send(member, heartbeat);
        }
    }
}

fn cell(story: &str) -> Cell {
    let mut group = Group::default();
    group.send(HOLDER, Consumer.join_for(FIRST, &[0, 1]).needed());
    group.hear_everybody();
    for event in story.chars() {
        group.happen(event);
        group.hear_everybody();
    }
    let requires =
        "While members come, go and change their subscriptions, none gets a partition that another has not released.";
    // Every broker with the protocol has version 0.
    let oldest = |step: Step| step.at(0);
    OWNERS
        .cell(&oldest(Consumer.is_on()), story, requires)
        .after([oldest(Consumer.is_on())])
        .after(grow_to(2))
        .then(group.steps.into_iter().map(oldest))
        .finally(IDS.map(|id| oldest(Consumer.leave(id))))
}
