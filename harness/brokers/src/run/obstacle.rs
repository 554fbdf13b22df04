//! Decides whether a case can run on a broker: by its versions, its nodes, its listeners and its owner's consent.

use codec::ApiVersion;

use super::conversation::CaseRun;
use super::own_request::{API_VERSIONS, CREATE_TOPICS, DELETE_TOPICS, FIND_COORDINATOR, JOIN_GROUP, METADATA, PRODUCE};
use crate::judge::negotiation;
use crate::{ANY_WRITES, Coordinated, Step, StepVersion};
use base::rows::Verdict;

impl CaseRun<'_, '_> {
    /// The version at which the requests under test are sent.
    pub(super) fn real_version(&self) -> ApiVersion {
        negotiation::of_check(self.broker.protocol, &self.broker.facts, self.case, self.version)
    }

    /// Returns the verdict and reason if the case cannot run on this broker.
    pub fn obstacle(&self) -> Option<(Verdict, String)> {
        let (case, broker) = (self.case, self.broker);
        if let Some(what) = broker
            .api_versions_fault
            .as_ref()
            .filter(|_| case.head.api != API_VERSIONS || self.version != ApiVersion(0))
        {
            return Some((Verdict::NotRun, format!("the broker's supported versions are unknown: {what}")));
        }
        let advertised = broker.advertised(&case.head.api);
        let has = advertised.contains(self.real_version());
        if case.unadvertised && has {
            let why = format!("the case tests unadvertised versions, but {} {advertised} is advertised", case.head.api);
            return Some((Verdict::Unsupported, why));
        }
        if !case.unadvertised && !has {
            let why = match advertised.is_none() {
                true => format!("the broker does not advertise {}", case.head.api),
                false => negotiation::advertises(&case.head.api, advertised),
            };
            return Some((Verdict::Unsupported, why));
        }
        let has = |step: &Step| match step.version {
            StepVersion::Case => true,
            StepVersion::Max => {
                broker.highest(&step.api).is_some_and(|version| negotiation::fits(broker.protocol, case, step, version))
            }
            StepVersion::Exact(named) => {
                let version = self.negotiated(step, named);
                case.unadvertised
                    || broker.advertised(&step.api).contains(version)
                    || self.has_later_form(step, version)
            }
        };
        // Topics with the case's prefix may stay, like its scratch topic. Other names could disturb later cases.
        let may_stay = |name: &String| name.starts_with(&self.transcript.variables.prefix);
        let is_handled = |names: Vec<String>| broker.highest(DELETE_TOPICS).is_some() || names.iter().all(may_stay);
        let cleanup = self.final_steps().filter(|step| !self.topics_deleted_by(step).is_some_and(is_handled));
        let steps = case
            .steps_without(self.growth())
            .map(|(_, step)| step)
            .chain(cleanup)
            .find(|step| !has(step))
            .map(|step| &*step.api);
        let wants_node = self.case.uses("$node") || self.case.uses("$other_node");
        let own = [
            (METADATA, wants_node),
            (CREATE_TOPICS, case.topic.is_some() && (case.cluster.is_some() || broker.highest(METADATA).is_none())),
            (PRODUCE, !case.records.is_empty()),
            (JOIN_GROUP, case.coordinated.member),
            (FIND_COORDINATOR, case.coordinated != Coordinated::default()),
        ];
        let own = own.into_iter().find(|&(api, wanted)| wanted && broker.highest(api).is_none()).map(|(api, _)| api);
        // Version 0 finds only the coordinators of groups.
        let lacks_key_type = case.coordinated.transaction && broker.highest(FIND_COORDINATOR) == Some(ApiVersion(0));
        if let Some(api) = steps.or(own).or(lacks_key_type.then_some(FIND_COORDINATOR)) {
            return Some((Verdict::Unsupported, negotiation::needs(api, broker.advertised(api))));
        }
        if let Some(lack) = self.lack_of_cluster() {
            return Some(lack);
        }
        if case.may_harm_others() && !broker.may_disrupt.get() {
            return Some((Verdict::NotRun, format!("requires {ANY_WRITES}")));
        }
        if let Some(option) = case.lacking(&broker.settings.consents).first() {
            return Some((Verdict::NotRun, format!("requires {option}")));
        }
        let no_login = || case.tokens().find_map(|token| broker.login_for(token).err());
        let no_guest = || case.guest.and_then(|_| broker.way_for_guest().err());
        if let Some(lack) = broker.way_for(case).err().or_else(no_login).or_else(no_guest) {
            return Some(lack);
        }
        if case.may_harm_others()
            && !broker.is_gone()
            && broker.given_up().is_none()
            && let Err(why) = broker.check_no_owner_records()
        {
            return Some((Verdict::NotRun, format!("the case could delete other people's records, and {why}")));
        }
        None
    }
}
