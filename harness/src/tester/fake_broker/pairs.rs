//! Two unrelated faults in one broker give two findings.

use std::collections::BTreeSet;

use codec::ApiKey;

use super::{FAULTS, Fault, at_once, meet};
use crate::catalogue::Catalogue;
use base::parallel::in_parts;
use base::profile::{Edition, Rule, is_violation};
use base::rows::Role;
use clients::server::Hook;
use clients::server::model::{AnyRequest, AnyResponse, Call, Model};
use report::findings::{self, Finding};

/// The faults of each pair are in different APIs.
const PAIRS: [[&str; 2]; 10] = [
    ["headers-dropped", "rebalance-hidden"],
    ["past-the-end-hidden", "unknown-member-commits"],
    ["asking-creates", "greatest-is-last"],
    ["one-producer-id", "metadata-forgotten"],
    ["null-as-empty", "any-protocol-taken"],
    ["producer-sets-leader-epoch", "first-group-for-all"],
    ["one-assignment-for-all", "zero-without-records"],
    ["default-counts-refused", "unknown-partition-taken"],
    ["first-partition-hogs", "last-generation-commits"],
    ["unlisted-controller", "wrong-base-offset"],
];
/// The brokers that share the cases of one pair.
const PARTS: usize = 8;

#[derive(Debug)]
struct Both([&'static dyn Hook; 2]);

impl Hook for Both {
    fn answer(&self, model: &mut Model, call: &mut Call, request: &dyn AnyRequest) -> Option<Box<dyn AnyResponse>> {
        self.0.iter().find_map(|hook| hook.answer(model, call, request))
    }

    fn frame(&self, key: ApiKey, request: &[u8], frame: &mut Vec<u8>) {
        self.0.iter().for_each(|hook| hook.frame(key, request, frame));
    }
}

#[test]
fn two_unrelated_faults_give_two_findings_with_their_rules() {
    let core = BTreeSet::from_iter(Edition::latest().core(Role::Broker).checks().iter().map(|check| &*check.id));
    let cases = at_once(&Catalogue::shared().brokers);
    let newest =
        |case: &brokers::Case| case.head.versions.iter().filter(|one| core.contains(&*case.head.id(*one))).last();
    let checks = Vec::from_iter(cases.iter().filter_map(|case| Some((case, newest(case)?))));
    let pairs = Vec::from_iter(crate::tester::sample(PAIRS));
    let wrong = in_parts(pairs.len(), |pair| {
        let faults = pairs[pair].map(|name| FAULTS.iter().find(|fault| fault.name == name).unwrap());
        let hook = Box::leak(Box::new(Both(faults.map(|fault| fault.hook))));
        let both: &'static Fault = Box::leak(Box::new(Fault { hook, ..*faults[0] }));
        let outcomes = in_parts(PARTS, |part| {
            let (broker, _identity) = meet(Some(both), false).unwrap();
            Vec::from_iter(
                checks.iter().skip(part).step_by(PARTS).map(|(case, version)| broker.run_case(case, *version)),
            )
        })
        .concat();
        let mut found = findings::among(outcomes.iter());
        found.retain(|finding| is_violation(finding.one()));
        let mut rules = Vec::from_iter(found.iter().map(|finding| finding.rule().map(|rule| &rule.id)));
        let mut planted = faults
            .map(|fault| Rule::of_case(&format!("broker/{}", fault.case.replace('/', "/v0/"))).map(|rule| &rule.id));
        rules.sort();
        planted.sort();
        (rules != planted).then(|| (pairs[pair], rules, Vec::from_iter(found.iter().map(Finding::sentence))))
    });
    let wrong = Vec::from_iter(wrong.into_iter().flatten());
    assert!(wrong.is_empty(), "{wrong:#?}");
}
