//! The covering sample of the sessions. It has each fault of each request, and each kind of work with each reaction.

use std::collections::BTreeSet;
use std::mem::discriminant;

use serde_json::json;

use super::SessionCase;
use base::rows::Origin;

impl SessionCase {
    pub fn has_traffic(&self) -> bool {
        self.plan.traffic.is_some()
    }

    /// A number that depends only on its id.
    fn lot(&self) -> u32 {
        crc32fast::hash(format!("{}/{}", self.head.api, self.head.slug).as_bytes())
    }

    /// What a covering sample must have in one case at least.
    fn traits(&self) -> Vec<String> {
        let (plan, api) = (&self.plan, &self.head.api);
        if let Some(family) = &self.family {
            return vec![format!("{family} {:?}", plan.work)];
        }
        let faults = plan.faults.iter();
        let forms = Vec::from_iter(faults.clone().map(|one| (one.effect, one.lasts, one.is_applied, one.delay_ms)));
        let kinds = Vec::from_iter(faults.map(|one| (discriminant(&one.effect), one.change)));
        let work = json!([plan.work, plan.has_new_transactions, plan.needs, plan.work_ms, plan.steps, plan.due]);
        vec![format!("{api} {forms:?}"), format!("{api} {kinds:?} {work}")]
    }
}

/// Returns those of the cases that the sample leaves out. It has all that a user wrote.
pub fn outside_of_sample<'c>(cases: impl Iterator<Item = &'c SessionCase>) -> Vec<&'c SessionCase> {
    let mut cases = Vec::from_iter(cases.filter(|case| case.head.origin != Origin::Own));
    cases.sort_by_key(|case| case.lot());
    let mut covered = BTreeSet::new();
    let mut is_in = |case: &SessionCase| {
        let before = covered.len();
        covered.extend(case.traits());
        case.family.is_none() && (case.has_traffic() || case.plan.faults.is_empty()) || covered.len() > before
    };
    cases.retain(|case| !is_in(case));
    cases
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sessions::all;

    #[test]
    fn the_covering_sample_has_one_case_of_a_family_for_each_work() {
        let left_out = outside_of_sample(all().iter());
        let kind = |case: &SessionCase| Some((case.family.clone()?, case.plan.work));
        let sampled = all().iter().filter(|case| !left_out.iter().any(|other| std::ptr::eq(*other, *case)));
        let mut sampled = Vec::from_iter(sampled.filter_map(kind));
        sampled.sort();
        assert_eq!(sampled, Vec::from_iter(BTreeSet::from_iter(all().iter().filter_map(kind))));
    }

    #[test]
    fn the_covering_sample_has_each_error_of_each_request() {
        let left_out = outside_of_sample(all().iter());
        let is_in = |case: &&SessionCase| !left_out.iter().any(|other| std::ptr::eq(*other, *case));
        let errors = |case: &SessionCase| {
            Vec::from_iter(case.plan.faults.iter().map(|fault| (fault.api.clone(), fault.error())))
        };
        let sampled = BTreeSet::from_iter(all().iter().filter(is_in).flat_map(errors));
        assert_eq!(sampled, all().iter().flat_map(errors).collect());
        assert!(!left_out.is_empty());
    }
}
