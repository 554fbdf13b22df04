//! The configs of a topic, a node and the cluster, as far as their effect shows in a log.

use codec::ErrorCode;

use super::event::Event::{self, *};
use super::event::Subject::Topic;
use super::logs::write;
use super::state::*;
use crate::case::configs::Need;
use crate::generate::tables::cell::Cell;
use crate::generate::tables::requests::configs::{CLUSTER, NODE, Resource, TOPIC};
use crate::generate::tables::requests::logs::*;
use crate::generate::tables::step::Step;

const LEVELS: [(&str, Resource); 3] = [("topic", TOPIC), ("node", NODE), ("cluster", CLUSTER)];
/// How often a broker has to look for old records.
const CHECK_MS: u64 = 500;

pub fn states() -> Vec<State> {
    let of_level =
        |level| [size_limit(level), retention(level, "retention.ms", 300), retention(level, "retention.bytes", 0)];
    LEVELS.into_iter().flat_map(of_level).collect()
}

/// A config at one level, and the name that it has for a topic.
#[derive(Clone, Copy)]
struct Config<'c> {
    level: Resource<'static>,
    key: &'c str,
    of_topic: &'c str,
}

impl Config<'_> {
    /// `harmless` takes the value's place in the end, because a faulty broker keeps the last value.
    fn state(self, word: &str, value: &str, harmless: &str) -> State {
        let Config { level, key, of_topic } = self;
        let offers = if level == TOPIC { TOPIC.offers(key) } else { NODE.offers(key) };
        let set = [offers, TOPIC.delete(of_topic), level.set(key, value), TOPIC.has_from(level, of_topic, value)];
        let cleanup = if level == TOPIC { Vec::new() } else { vec![level.set(key, harmless), level.delete(key)] };
        State::new(format!("{of_topic} of the {word}"), &[Topic], set)
            .cite(&["KIP-226"])
            .left_out(&[TopicDeletion], CANNOT_BE_SEEN)
            .left_out(&[Failover], NEEDS_A_RESTART)
            .left_out(&[Expiry], CANNOT_HAPPEN)
            .finally(cleanup)
    }

    /// Deletes it, with no other value in between.
    fn removal(self) -> [Step; 2] {
        [self.level.delete(self.key), TOPIC.has_none_from(self.level, self.of_topic)].map(Step::needed)
    }
}

fn size_limit((word, level): (&str, Resource<'static>)) -> State {
    const KEY: &str = "max.message.bytes";
    let config = Config { level, key: if level == TOPIC { KEY } else { "message.max.bytes" }, of_topic: KEY };
    let large = || produce(0, batch_with_value_of(2000)).soon();
    let is_refused = || large().gets(ErrorCode::MESSAGE_TOO_LARGE).or_another_error();
    let mut state = config
        .state(word, "1500", "900000")
        .harm("The broker accepts or refuses records against the config that it shows to its operator.")
        .prepare(move |cell| cell.when(level != TOPIC, Cell::disruptive))
        .after(
            Removal,
            "A deleted limit on the size of a batch has no more effect.",
            [&config.removal()[..], &[large()]].concat(),
        )
        .judged_by(Return, "incremental-alter-configs/levels-max-message-bytes-at-each-level")
        .after(
            Growth,
            "A new partition has the size limit of its topic.",
            [is_refused().with("TopicData/0/PartitionData/0/Index", 1)],
        );
    state.set.push(is_refused());
    let survives = |state: State, events: &[Event]| state.survives(events, [is_refused()]);
    // A new topic may be compacted by default.
    let with_key = large().with("TopicData/0/PartitionData/0/Records/0/Records/0/Key", "k");
    match word {
        "topic" => survives(state, &[Reconfiguration, RecordDeletion, NewLeader]).ends_with(&[Recreation], [with_key]),
        // The value of one node does not count at the next leader, and that of the cluster gets there like a topic's.
        _ => survives(state, &[Reconfiguration, Recreation]).left_out(&[RecordDeletion, NewLeader], LIKE_ANOTHER),
    }
}

/// A limit that deletes a record after at most `limit` milliseconds.
fn retention((word, level): (&str, Resource<'static>), of_topic: &'static str, limit: u64) -> State {
    let key = if level == TOPIC { of_topic.to_owned() } else { format!("log.{of_topic}") };
    let config = Config { level, key: &key, of_topic };
    let stays = [write(&["a"]).needed(), starts_at(0, 0).after_ms(limit + 2 * CHECK_MS)];
    let prepare = move |cell: Cell| {
        // With the broker's time, a record is too young for the default retention.
        cell.in_topic(&[("message.timestamp.type", "LogAppendTime")])
            .needs("log.retention.check.interval.ms", Need::AtMost(CHECK_MS as i64))
            .when(level != TOPIC, Cell::disruptive)
    };
    config
        .state(word, &limit.to_string(), "-1")
        .harm("The broker deletes records by a limit that its operator has removed.")
        .prepare(prepare)
        .after(Removal, "A deleted limit on retention deletes no more records.", [config.removal(), stays].concat())
        .left_out(&[Recreation, Growth, Reconfiguration, RecordDeletion, NewLeader, Return], LIKE_ANOTHER)
}
