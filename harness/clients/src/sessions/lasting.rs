//! Troubles that do not heal, and damaged responses.

// - `damaged-PART`: One response is damaged. With `-lasting`, each response that has a batch is, as from a bad disk.
//   The client may report that and stop. It fails if it neither reports it nor goes on.
// - `connections-vanish`: The open connections are idle, and then get no further response. New ones work.
// - `another-cluster`: After an outage, another cluster is at the same addresses. Its topics have the same names, other
//   ids, lower leader epochs, and no records. The client may report that and stop.
// - `cluster-retired`: The open connections lead to a cluster that only asks for a new bootstrap. New ones work.
// - `gone-in-finish`: The cluster is gone for good when the application closes its producer in an orderly way.
// - `keyless-beside-...`: One of two partitions has no leader for good, or one that Metadata does not list. The records
//   have no key, so the other partition can take them all.

use messages::owned::{FetchRequest, MetadataRequest, ProduceRequest, Request as _};

use super::changes::watchful;
use super::damage::Damage;
use super::fault::Lasts;
use super::plan::Step::{Change as Undergo, *};
use super::plan::{Due, Plan, Who};
use super::settings::MOVED;
use super::troubles::{self, REQUEST_TIMEOUT_MS};
use super::works::Work;
use super::{About, SessionCase, errors, faults};
use crate::server::model::Change::{
    self, Leaderless, LoseConnections, MoveLeaders, ReplaceCluster, RetireConnections, StartAll, StopAll, Unlist,
};
use base::peer::session::Feature;
use base::rows::Level;

fn of_damage() -> Vec<SessionCase> {
    let mut cases = Vec::new();
    for request in errors::table() {
        let work = request.works[0];
        for damage in Damage::OF_FRAMES {
            let case = faults::at_work(work, troubles::of_damage(request, damage, Lasts::Once));
            let has_records = [ProduceRequest::API, FetchRequest::API].contains(&&*request.api);
            cases.push(if has_records { case.always() } else { case.of_family("damaged frames") });
        }
    }
    for damage in Damage::OF_BATCHES {
        for lasts in [Lasts::Once].into_iter().chain(damage.is_visible().then_some(Lasts::UntilReported)) {
            let trouble = troubles::of_damage(errors::request(FetchRequest::API), damage, lasts);
            cases.push(faults::at_work(Work::Consumer, trouble));
        }
    }
    cases
}

fn of_lost_connections(work: Work) -> SessionCase {
    let about = About::new(if work.is_producer() { ProduceRequest::API } else { FetchRequest::API }, "guide:network");
    let lost = [Pause(600), Undergo(LoseConnections)];
    let mut plan = work.around(&[], &lost).with("request_timeout_ms", REQUEST_TIMEOUT_MS);
    if matches!(work, Work::Producer | Work::Idempotent) {
        // An adapter may make its sends one after the other. The timeouts of several would add up, and look like a stall.
        plan.steps = [&work.start()[..], &lost, &[Send, Flush, Send, Flush]].concat();
    }
    work.case(&about, ("connections-vanish", " after its idle connections have vanished in silence"), plan)
}

fn of_another_cluster(work: Work) -> SessionCase {
    let replaced = [Undergo(StopAll), Pause(500), Undergo(ReplaceCluster), Undergo(StartAll), Send, Flush];
    // A broker takes any sequence from a producer that it does not know, so the first batch has to go alone.
    let replaced = &replaced[..if work.is_producer() { 6 } else { 4 }];
    let plan = Plan { due: Due::Either, ..watchful(work.around(&[Undergo(MoveLeaders); 4], replaced)) };
    let told = ("another-cluster", ", or reports an error, if another cluster appears at its addresses");
    work.case(&About::new(MetadataRequest::API, "guide:partitioning-and-bootstrapping"), told, plan)
}

/// An application may turn that recovery off, so this is a `should`. Only version 13 of Metadata can ask for it.
fn of_retired_cluster(work: Work) -> SessionCase {
    let plan = Plan { due: Due::Either, is_about_version: true, ..work.around(&[], &[Undergo(RetireConnections)]) };
    let told = (
        "cluster-retired",
        ", or reports an error, if its connections lead to a cluster that asks for a new bootstrap",
    );
    work.case(&About::new(MetadataRequest::API, "KIP-1102"), told, plan).at_level(Level::Should)
}

fn of_last_close(work: Work) -> SessionCase {
    let steps = [work.start(), vec![Undergo(StopAll), Send, Finish]].concat();
    let plan = Plan { steps, due: Due::Either, ..work.blank() }.needing(Feature::Finish);
    let plan =
        plan.needing(Feature::DeliveryTimeout).with("request_timeout_ms", 1_000).with("delivery_timeout_ms", 3_000);
    let told = ("gone-in-finish", ", and reports the others if the cluster stays away during its orderly close");
    work.case(&About::new(ProduceRequest::API, "guide:network"), told, plan)
}

/// A partitioner may ignore leaders by design, so this is a `should`.
fn of_lost_partition((slug, change, what): (&str, Change, &str)) -> SessionCase {
    let plan = Plan { steps: vec![Undergo(change), Open(Who::Producer), SendAnywhere], ..Work::Producer.blank() };
    let requires = format!("A producer gives records without a key to other partitions, if one {what}.");
    let about = About::new(MetadataRequest::API, "guide:partitioning-and-bootstrapping");
    about.case(("producer", &format!("keyless-beside-{slug}")), requires, plan).at_level(Level::Should)
}

pub fn cases() -> Vec<SessionCase> {
    let vanish = [Work::Producer].into_iter().chain(MOVED).map(of_lost_connections);
    let replaced = [Work::Producer, Work::Idempotent, Work::Consumer, Work::Group].map(of_another_cluster);
    let closes = [Work::Producer, Work::Idempotent].map(of_last_close);
    let retired = [Work::Producer, Work::Consumer].map(of_retired_cluster);
    let lost = [
        ("leaderless", Leaderless(1), "has no leader"),
        ("leader-unlisted", Unlist(Some(2)), "has a leader that Metadata does not list"),
    ];
    let all = vanish.chain(replaced).chain(retired).chain(closes).chain(lost.map(of_lost_partition));
    all.map(SessionCase::always).chain(of_damage()).collect()
}
