//! Many cases get their partitions with CreatePartitions. Applications do without that API, so on a broker that lacks it
//! the scratch topic has them from the start.

use codec::Protocol;
use messages::owned::{CreatePartitionsRequest, CreateTopicsRequest, ProduceRequest, Request as _};

use crate::transcript::Facts;
use crate::{Case, Send, Step};

/// A step that only gives the empty scratch topic its partitions.
#[derive(Clone, Copy)]
pub(crate) struct Growth {
    pub step: usize,
    pub partitions: i32,
}

impl Case {
    pub(crate) fn growth(&self) -> Option<Growth> {
        let grows = |step: &Step| step.api == CreatePartitionsRequest::API;
        let step = self.steps.iter().position(grows)?;
        let Send::Value(body) = &self.steps[step].send else { return None };
        let [topic] = &body["Topics"].as_array()?[..] else { return None };
        // In a case about what survives a growth, the state comes first.
        let has_state = !self.records.is_empty()
            || self.steps[..step].iter().any(|one| one.api == ProduceRequest::API || !one.keep.is_empty());
        let is_about_growth = self.head.api == CreatePartitionsRequest::API
            || self.is_about_growth
            || self.steps[step + 1..].iter().any(grows);
        let partitions = topic["Count"].as_i64()?.try_into().ok()?;
        (topic["Name"] == "$topic" && !has_state && !is_about_growth).then_some(Growth { step, partitions })
    }

    /// The growth that the creation of the topic replaces on this broker.
    pub(crate) fn growth_at_creation(&self, protocol: &Protocol, facts: &Facts) -> Option<Growth> {
        let has = |api| facts.highest(protocol, api).is_some();
        self.growth().filter(|_| !has(CreatePartitionsRequest::API) && has(CreateTopicsRequest::API))
    }

    /// Its steps, without this one.
    pub(crate) fn steps_without(&self, growth: Option<Growth>) -> impl Iterator<Item = (usize, &Step)> {
        self.steps.iter().enumerate().filter(move |(index, _)| growth.is_none_or(|growth| growth.step != *index))
    }
}
