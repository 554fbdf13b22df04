//! For a cluster that chooses the leaders itself. The scratch topic gets more partitions than the case asks for, and the case
//! uses those that the node under test leads.

use serde_json::Value as Json;

use super::{MOST_PARTITIONS, TopicName, index_of, partitions_of, topic_lists};

#[derive(Clone, Debug)]
pub struct Places {
    /// The index on the broker of each partition of the case.
    pub used: Vec<i64>,
    /// The number of the other partitions.
    pub spare: i64,
}

impl Places {
    /// A partition that the case lacks is one that the broker lacks too.
    pub(super) fn on_broker(&self, index: i64) -> i64 {
        match usize::try_from(index).ok().and_then(|index| self.used.get(index)) {
            Some(used) => *used,
            None if (0..MOST_PARTITIONS).contains(&index) => index + self.spare,
            None => index,
        }
    }

    fn in_case(&self, index: i64) -> Option<i64> {
        let own = self.used.iter().position(|used| *used == index).map(|own| own as i64);
        let missing = [index - self.spare, index].into_iter().find(|own| self.on_broker(*own) == index);
        own.or(missing)
    }

    pub(super) fn to_broker(&self, own: &TopicName, body: &mut Json) -> Option<()> {
        let renumber = |topics: &mut Vec<Json>| {
            for partition in topics.iter_mut().filter(|topic| own.is_of(topic)).filter_map(partitions_of).flatten() {
                let index = index_of(partition);
                *index = self.on_broker(index.as_i64()?).into();
            }
            Some(())
        };
        body.get_mut("ForgottenTopicsData").and_then(Json::as_array_mut).into_iter().try_for_each(renumber)?;
        topic_lists(body).into_iter().try_for_each(renumber)
    }

    /// Also removes the spare partitions, which Metadata lists.
    pub(super) fn to_case(&self, own: &TopicName, body: &mut Json) {
        let topics = topic_lists(body).into_iter().flatten().filter(|topic| own.is_of(topic));
        for partitions in topics.filter_map(partitions_of) {
            partitions.retain_mut(|partition| {
                let index = index_of(partition);
                index.as_i64().and_then(|number| self.in_case(number)).map(|number| *index = number.into()).is_some()
            });
        }
    }
}
