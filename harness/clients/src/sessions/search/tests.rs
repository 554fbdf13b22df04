use super::*;
use crate::sessions::fault::{Effect, Fault};
use crate::sessions::record::{Event, Ran};
use crate::sessions::{lint, written};
use base::peer::session::Feature;

fn all_features() -> BTreeSet<Feature> {
    crate::sessions::all().iter().flat_map(|case| case.plan.needs.clone()).collect()
}

/// A run in which the client sends these requests in each step.
fn ran(plan: &Plan, apis: &[&str]) -> Ran {
    let request = |api: &&str| Event::Request { api: (*api).to_owned(), version: 0, node: 1 };
    let events = Vec::from_iter(plan.steps.iter().flat_map(|_| apis.iter().map(request)));
    Ran { events, steps: (0..plan.steps.len()).map(|step| step * apis.len()).collect(), ..Ran::default() }
}

fn drawn(features: &BTreeSet<Feature>, seed: u64, apis: &[&str], count: usize) -> Vec<Plan> {
    let mut drawer = Drawer::new(features, seed).unwrap();
    let draw = |_| {
        let plan = drawer.next(&|_| false);
        drawer.learn(&plan, &ran(&plan, apis), true);
        plan
    };
    (0..count).map(draw).collect()
}

#[test]
fn each_request_that_the_client_sent_is_held_and_no_other() {
    let plans = drawn(&[Feature::Producer].into(), 1, &["Metadata", "Produce"], 2_000);
    let held = plans.iter().filter_map(|plan| plan.faults.first()).filter(|fault| fault.effect == Effect::Late);
    let held = BTreeSet::from_iter(held.map(|fault| (&*fault.api, fault.skip)));
    assert_eq!(held, ["Metadata", "Produce"].into_iter().flat_map(|api| [(api, 0), (api, 1)]).collect());
    assert!(plans.iter().all(|plan| plan.needs == [Feature::Producer].into()));
    assert!(plans.iter().any(|plan| plan.faults.len() >= 3));
}

#[test]
fn a_seed_decides_the_sessions() {
    let hashes = |seed| Vec::from_iter(drawn(&all_features(), seed, &["Fetch", "Metadata"], 50).iter().map(hash::of));
    assert_eq!(hashes(1), hashes(1));
    assert_ne!(hashes(1), hashes(2));
}

#[test]
fn each_drawn_or_shrunk_session_is_a_valid_case_file() {
    let apis = Vec::from_iter(errors::table().iter().map(|request| &*request.api));
    for plan in drawn(&all_features(), 7, &apis, 300) {
        for plan in shrink::smaller(&plan).into_iter().chain([plan]) {
            let case = plan.work.case(&About::new("Metadata", "guide:network"), ("found", ""), plan);
            let read = written::read("", "Metadata", &case.to_json()).unwrap();
            assert_eq!(lint::check(definitions::bundled(), &read), [], "{}", case.to_json());
            assert_eq!(read.head.sends, hash::of(&case.plan), "{}", case.to_json());
        }
    }
}

#[test]
fn only_a_session_with_a_new_sequence_gets_further_faults() {
    let mut drawer = Drawer::new(&[Feature::Producer].into(), 1).unwrap();
    let calm = drawer.next(&|_| false);
    drawer.learn(&calm, &ran(&calm, &["Produce"]), true);
    for (skip, apis) in [(8, ["Metadata", "Produce"]), (9, ["Metadata", "Produce"])] {
        let plan = Plan { faults: vec![Fault { skip, ..Fault::new("Produce", Effect::Close) }], ..calm.clone() };
        let mut ran = ran(&plan, &apis);
        ran.events.insert(0, Event::Struck { node: 1, fault: 0, what: String::new(), body: None });
        drawer.learn(&plan, &ran, true);
    }
    let skips = BTreeSet::from_iter((0..200).filter_map(|_| Some(drawer.next(&|_| false).faults.first()?.skip)));
    assert!(skips.contains(&8) && !skips.contains(&9), "{skips:?}");
}
