//! The topics whose creation the checker saw: their ids, partitions, configs and logs.

use std::collections::{BTreeMap, BTreeSet};

use messages::owned::{Request as _, *};

use super::log::Log;
use super::{Answered, Found, Item, Sent, error_of, is_true, items, topic_id, topic_key};
use crate::config_codes::{DYNAMIC_TOPIC_CONFIG, TOPIC};
use base::case::expect::Datum;

#[derive(Default)]
pub(super) struct Topics {
    by_name: BTreeMap<String, Topic>,
    /// The names in all requests to delete a topic.
    deleted: BTreeSet<String>,
    /// The next offset of each partition of a fetch session, by session, topic and partition.
    pub positions: BTreeMap<(i64, String, i64), i64>,
}

pub(super) struct Topic {
    pub name: String,
    id: Option<String>,
    /// The least number of its partitions.
    partitions: i64,
    /// Each value that a request has tried to give a config.
    configs: BTreeMap<String, Vec<Option<String>>>,
    /// Whether neither retention nor compaction removes records.
    pub keeps_records: bool,
    /// Whether its name was in use before, so that a node may show the earlier topic for a while.
    pub is_recreated: bool,
    pub logs: BTreeMap<i64, Log>,
}

impl Topics {
    /// The topic that a struct names, by its name or its id.
    pub fn get(&self, named: Datum) -> Option<&Topic> {
        let key = topic_key(named);
        self.by_name.get(&key).or_else(|| self.by_name.values().find(|topic| topic.id.as_ref() == Some(&key)))
    }

    pub fn get_mut(&mut self, named: Datum) -> Option<&mut Topic> {
        let name = self.get(named)?.name.clone();
        self.by_name.get_mut(&name)
    }

    fn log(&mut self, item: &Item) -> Option<&mut Log> {
        Some(self.get_mut(item.topic)?.logs.entry(item.index).or_default())
    }

    pub fn send(&mut self, sent: Sent) {
        match sent.api {
            ProduceRequest::API => items(sent.body).iter().for_each(|item| self.write(sent, item)),
            DeleteRecordsRequest::API => {
                for item in items(sent.body) {
                    self.log(&item).into_iter().for_each(|log| log.delete(item.body.number_of("Offset").unwrap_or(-1)));
                }
            }
            DeleteTopicsRequest::API => self.delete(sent.body),
            AlterConfigsRequest::API | IncrementalAlterConfigsRequest::API => {
                sent.body.elements_of("Resources").for_each(|resource| self.alter(sent, resource));
            }
            _ => {}
        }
    }

    fn write(&mut self, sent: Sent, item: &Item) {
        // The write may go to any topic whose id is not known, and a fetch may return it before it is acknowledged.
        if topic_id(item.topic).is_some() && self.get(item.topic).is_none() {
            self.by_name.retain(|_, topic| topic.id.is_some());
        }
        match item.batches() {
            Some(batches) => self.log(item).into_iter().for_each(|log| log.send(sent, &batches)),
            None => self.by_name.clear(),
        }
    }

    fn delete(&mut self, request: Datum) {
        let mut names = Vec::from_iter(request.elements_of("TopicNames").filter_map(Datum::text).map(str::to_owned));
        for named in request.elements_of("Topics") {
            match self.get(named) {
                Some(topic) => names.push(topic.name.clone()),
                // It may be the id of any topic.
                None if topic_id(named).is_some() => names.extend(self.by_name.keys().cloned()),
                None => names.push(topic_key(named)),
            }
        }
        self.by_name.retain(|name, _| !names.contains(name));
        self.deleted.extend(names);
    }

    fn alter(&mut self, sent: Sent, resource: Datum) {
        if resource.number_of("ResourceType") != Some(TOPIC) {
            // A topic inherits from its node.
            self.by_name.values_mut().for_each(|topic| topic.keeps_records = false);
        } else if let Some(topic) = resource.text_of("ResourceName").and_then(|name| self.by_name.get_mut(name)) {
            // AlterConfigs removes all configs that it does not name.
            topic.keeps_records &= sent.api != AlterConfigsRequest::API;
            topic.configure(resource);
        }
    }

    pub fn receive(&mut self, answered: Answered, found: &mut Found) {
        match answered.request.api {
            CreateTopicsRequest::API if !is_true(answered.request.body, "validateOnly") => self.create(answered),
            ProduceRequest::API => self.acknowledge(answered, found),
            MetadataRequest::API => {
                answered.body.elements_of("Topics").for_each(|listed| self.check_listing(listed, found))
            }
            DescribeConfigsRequest::API => {
                answered.body.elements_of("Results").for_each(|one| self.check_configs(one, found))
            }
            _ => {}
        }
    }

    fn create(&mut self, answered: Answered) {
        for result in answered.body.elements_of("Topics").filter(|result| error_of(*result) == 0) {
            let name = topic_key(result);
            let requested =
                Vec::from_iter(answered.request.body.elements_of("Topics").filter(|one| topic_key(*one) == name));
            // The cases of CreateTopics judge a broker that creates a topic twice.
            let ([requested], None) = (&requested[..], self.by_name.remove(&name)) else { continue };
            let is_endless = |config: Datum| config.text_of("Name") == Some("retention.ms");
            let mut topic = Topic {
                name: name.clone(),
                id: topic_id(result),
                partitions: requested.number_of("NumPartitions").unwrap_or(1),
                configs: BTreeMap::new(),
                keeps_records: requested.elements_of("Configs").any(is_endless),
                is_recreated: self.deleted.contains(&name),
                logs: BTreeMap::new(),
            };
            topic.configure(*requested);
            self.by_name.insert(name, topic);
        }
    }

    fn acknowledge(&mut self, answered: Answered, found: &mut Found) {
        let writes = items(answered.request.body);
        for result in items(answered.body).iter().filter(|result| result.among(&writes).is_some()) {
            self.log(result).into_iter().for_each(|log| log.acknowledge(answered, result.body, found));
        }
    }

    fn check_listing(&mut self, listed: Datum, found: &mut Found) {
        let Some(topic) = self.get_mut(listed).filter(|_| error_of(listed) == 0) else { return };
        let count = listed.elements_of("Partitions").count() as i64;
        if count < topic.partitions {
            let what = format!("a topic with {} partitions has only {count}", topic.partitions);
            found.add_unless_lag(true, "same-topic", "Partitions", what);
        }
        match (&topic.id, topic_id(listed)) {
            (Some(known), Some(id)) if *known != id => {
                found.add_unless_lag(topic.is_recreated, "same-topic", "TopicId", "a topic has another id".to_owned());
            }
            (None, id) if !topic.is_recreated => topic.id = id,
            _ => {}
        }
    }

    /// A broker may spell other values in its own way, and add configs of its own.
    fn check_configs(&self, result: Datum, found: &mut Found) {
        let topic = result.text_of("ResourceName").and_then(|name| self.by_name.get(name));
        let Some(topic) = topic.filter(|_| result.number_of("ResourceType") == Some(TOPIC)) else { return };
        let number = |text: &str| text.parse::<i64>().ok();
        for config in
            result.elements_of("Configs").filter(|one| one.number_of("ConfigSource") == Some(DYNAMIC_TOPIC_CONFIG))
        {
            let name = config.text_of("Name").unwrap_or_default();
            let Some(values) = topic.configs.get(name) else { continue };
            let numbers: Option<Vec<i64>> = values.iter().flatten().map(|text| number(text)).collect();
            if let (Some(numbers), Some(shown)) = (numbers, config.text_of("Value").and_then(number))
                && !numbers.is_empty()
                && !numbers.contains(&shown)
            {
                let what = format!("{name} is {shown}, which no request has set");
                found.add_unless_lag(topic.is_recreated, "changed-config", "Value", what);
            }
        }
    }
}

impl Topic {
    /// Notes the `Configs` of a request.
    fn configure(&mut self, resource: Datum) {
        for config in resource.elements_of("Configs") {
            let (name, value) = (config.text_of("Name").unwrap_or_default(), config.text_of("Value"));
            let is_set = config.number_of("ConfigOperation").unwrap_or(0) == 0;
            self.keeps_records &= match name {
                "retention.ms" | "retention.bytes" => is_set && value == Some("-1"),
                "cleanup.policy" => is_set && value == Some("delete"),
                _ => true,
            };
            self.configs.entry(name.to_owned()).or_default().push(value.map(str::to_owned));
        }
    }
}
