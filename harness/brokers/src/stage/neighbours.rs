//! The partitions that each request names beside partition 0 of the case. Only the invariants judge those.
//! In the setting `busy`, one of them is partition 0 of the case's own topic, and the case's partitions move up by one.

use messages::owned::{Request as _, *};
use serde_json::Value as Json;

use super::{MOST_PARTITIONS, Setting, TopicName, batches, index_of, partitions_of, topic_lists};

#[derive(Clone, Debug, Default)]
pub(super) struct Neighbours {
    all: Vec<Neighbour>,
}

#[derive(Clone, Debug)]
struct Neighbour {
    /// The setting that has added it.
    setting: Setting,
    topic: TopicName,
    index: i64,
    /// Lets its requests differ from those of all other partitions.
    number: u8,
    /// Where a consumer is in its log.
    position: i64,
}

impl Neighbours {
    pub fn add(&mut self, setting: Setting, topic: TopicName, index: i64) {
        self.all.push(Neighbour { setting, topic, index, number: self.all.len() as u8, position: 0 });
    }

    pub fn count(&self) -> usize {
        self.all.len()
    }

    fn in_own_topic(&self, own: &TopicName) -> Option<&Neighbour> {
        self.all.iter().find(|one| one.topic.name == own.name)
    }

    /// Puts the neighbours before the partitions of the case. Only its first write gets many records.
    pub fn add_to(&self, own: &TopicName, (api, is_first_write): (&str, bool), body: &mut Json) -> Option<()> {
        let copy = |neighbour: &Neighbour, of_case: &Json| neighbour.copy(api, is_first_write, of_case);
        let in_own_topic = self.in_own_topic(own);
        for topics in topic_lists(body) {
            let mut others = Vec::new();
            for topic in topics.iter_mut().filter(|topic| own.is_of(topic)) {
                let Some(partitions) = partitions_of(topic) else { continue };
                let first = partitions.iter_mut().position(|one| *index_of(one) == 0).map(|at| partitions[at].clone());
                if in_own_topic.is_some() {
                    partitions.iter_mut().for_each(|partition| shift(partition, 1));
                }
                // A deletion that names only one partition must spare the others.
                let Some(first) = first.filter(|_| api != OffsetDeleteRequest::API && others.is_empty()) else {
                    continue;
                };
                if let Some(neighbour) = in_own_topic {
                    partitions.insert(0, copy(neighbour, &first)?);
                }
                let by_topic = self.all.chunk_by(|one, next| one.topic.name == next.topic.name);
                for neighbours in by_topic.filter(|neighbours| neighbours[0].topic.name != own.name) {
                    let mut entry = topic.clone();
                    neighbours[0].topic.write_into(&mut entry);
                    *partitions_of(&mut entry)? =
                        neighbours.iter().map(|one| copy(one, &first)).collect::<Option<_>>()?;
                    others.push(entry);
                }
            }
            topics.splice(..0, others);
        }
        Some(())
    }

    /// Returns whether only the neighbours had records. A broker may serve one partition at a time.
    pub fn remove_from(&mut self, own: &TopicName, body: &mut Json) -> Option<bool> {
        let (mut has_moved, mut has_own_news) = (false, false);
        let is_shifted = self.in_own_topic(own).is_some();
        for topics in topic_lists(body) {
            let mut emptied = Vec::new();
            for (place, topic) in topics.iter_mut().enumerate() {
                let is_own = own.is_of(topic);
                let neighbours = Vec::from_iter(self.all.iter_mut().filter(|one| one.topic.is_of(topic)));
                let is_known = is_own || !neighbours.is_empty();
                let Some(partitions) = partitions_of(topic).filter(|list| is_known && !list.is_empty()) else {
                    continue;
                };
                for neighbour in neighbours {
                    let index = neighbour.index;
                    for removed in partitions.extract_if(.., |partition| *index_of(partition) == index) {
                        let next = batches::read(&removed)?.last().map_or(0, |batch| batch.next_offset());
                        has_moved |= next > neighbour.position;
                        neighbour.position = neighbour.position.max(next);
                    }
                }
                for partition in partitions.iter_mut() {
                    if is_shifted {
                        shift(partition, -1);
                    }
                    has_own_news |= partition["ErrorCode"] != 0 || !batches::read(partition)?.is_empty();
                }
                emptied.extend(partitions.is_empty().then_some(place));
            }
            emptied.into_iter().rev().for_each(|place| drop(topics.remove(place)));
        }
        Some(has_moved && !has_own_news)
    }
}

impl Neighbour {
    /// What a request asks of it. That differs enough to show a broker that mixes partitions up.
    fn copy(&self, api: &str, is_first_write: bool, of_case: &Json) -> Option<Json> {
        let mut copy = of_case.clone();
        *index_of(&mut copy) = self.index.into();
        match api {
            ProduceRequest::API => batches::change(&mut copy, |batches| {
                for batch in batches {
                    let values = batch.records.iter_mut().filter_map(|record| record.value.as_mut());
                    values.for_each(|value| value.insert(0, b'1' + self.number));
                    if is_first_write && self.setting == Setting::ManyRecords {
                        batches::multiply(batch);
                    }
                }
            })?,
            FetchRequest::API => {
                copy["FetchOffset"] = self.position.into();
                for field in ["CurrentLeaderEpoch", "LastFetchedEpoch"] {
                    copy.get_mut(field).into_iter().for_each(|epoch| *epoch = (-1).into());
                }
            }
            DeleteRecordsRequest::API => copy["Offset"] = 0.into(),
            OffsetCommitRequest::API | TxnOffsetCommitRequest::API => {
                let offset = copy["CommittedOffset"].as_i64().unwrap_or(0);
                copy["CommittedOffset"] = (offset.rem_euclid(1000) + 1000 * (i64::from(self.number) + 1)).into();
            }
            _ => {}
        }
        Some(copy)
    }
}

fn shift(partition: &mut Json, by: i64) {
    let index = index_of(partition);
    if let Some(number) = index.as_i64().filter(|number| (0..MOST_PARTITIONS).contains(&(*number).min(number + by))) {
        *index = (number + by).into();
    }
}
