//! Deliberately faulty brokers that test the suite itself. The model broker passes every case, and a fault alters the
//! requests or responses of one API. `cargo xtask faults` verifies that the case written for that fault catches it.

#[macro_use]
mod fault;
mod access;
mod cluster;
mod configs;
mod groups;
pub mod legal;
mod multiplied;
#[cfg(test)]
mod pairs;
mod races;
mod rare;
mod records;
#[cfg(test)]
mod restarts;
mod topics;
mod transactions;
mod valid;
mod varied;

use std::collections::BTreeSet;
use std::io::{self, Write};
use std::net::SocketAddr;

use messages::owned::{InitProducerIdRequest, MetadataRequest, Request as _};
use tempfile::NamedTempFile;

pub use clients::server::ScriptFile as Script;
pub use fault::Fault;
pub use legal::legal_variants;
pub use races::RACES;
pub use rare::RARE;

use base::peer::{Listeners, Login};
use base::rows::Level;
use brokers::run::{Access, LiveBroker, Settings, Target};
use brokers::{Case, Consent};
use clients::server::Server;
use clients::server::model::login::{GUEST, MECHANISMS, PASSWORD, Stage, USER};
use clients::server::tls::{AUTHORITY, CLIENT};

/// Every fault.
pub const FAULTS: &[Fault] = all_of![
    records::LOGS,
    transactions::TRANSACTIONS,
    records::OFFSETS,
    access::ACLS,
    transactions::PRODUCER_IDS,
    groups::GROUPS,
    topics::PARTITIONS,
    cluster::VERSIONS,
    cluster::OLD_VERSIONS,
    access::LOGINS,
    cluster::NODES,
    cluster::SEVERAL,
    topics::TOPICS,
    multiplied::BY_INVARIANTS,
    multiplied::BY_SETTINGS,
    varied::BY_VARIATIONS,
    valid::BY_VALID_INPUT,
    configs::CONFIGS
];

/// Starts a broker with an optional fault on 127.0.0.1. Port 0 selects a free port. The other listeners always use free
/// ports. The broker runs until the process exits.
pub fn start(port: u16, fault: Option<&'static Fault>) -> io::Result<(SocketAddr, Listeners)> {
    play(port, fault, Script::default())
}

/// Like [`start`], with a script that overrides the broker's behavior.
pub fn play(port: u16, fault: Option<&'static Fault>, script: Script) -> io::Result<(SocketAddr, Listeners)> {
    let mut server = Server::model(&script, port, fault.map(|fault| fault.hook))?;
    let (address, sasl, tls) =
        (server.address(), server.add_listener(Stage::Stranger)?, server.add_listener(Stage::Tls)?);
    std::mem::forget(server);
    let login = |mechanism: &str, user: &str| Login {
        mechanism: mechanism.to_owned(),
        user: user.to_owned(),
        secret: PASSWORD.to_owned(),
        ..Login::default()
    };
    let logins = MECHANISMS.map(|mechanism| login(mechanism, USER)).to_vec();
    let listeners = Listeners {
        sasl: Some((sasl, logins)),
        guest: Some(login("PLAIN", GUEST)),
        tls: Some(tls),
        ..Listeners::default()
    };
    Ok((address, listeners))
}

/// Disables retries, because the model applies changes immediately. Steps that wait for a timeout keep theirs.
pub fn at_once(cases: &[Case]) -> Vec<Case> {
    let mut cases = cases.to_vec();
    let steps = cases.iter_mut().flat_map(|case| &mut case.steps);
    for step in steps.filter(|step| step.within_ms <= 10_000) {
        // These succeed only at the second attempt if they abort a transaction or create a topic.
        let may_repeat = [InitProducerIdRequest::API, MetadataRequest::API].contains(&step.api.as_str());
        step.within_ms = if may_repeat { step.within_ms.min(1_000) } else { 0 };
    }
    cases
}

/// Starts a new broker and connects to it. Also returns the client's PEM file, which must outlive the cases.
pub fn meet(fault: Option<&'static Fault>, is_cluster: bool) -> anyhow::Result<(LiveBroker<'static>, NamedTempFile)> {
    meet_with(fault, Script::of_nodes(if is_cluster { 3 } else { 1 }))
}

fn meet_with(fault: Option<&'static Fault>, script: Script) -> anyhow::Result<(LiveBroker<'static>, NamedTempFile)> {
    let (address, listeners) = play(0, fault, script)?;
    let mut identity = NamedTempFile::new()?;
    write!(identity, "{CLIENT}{AUTHORITY}")?;
    let target = Target {
        access: Access::from(Listeners { identity: Some(identity.path().to_owned()), ..listeners }),
        pid: fault.filter(|fault| fault.case.ends_with("/malformed-requests")).map(|_| std::process::id()),
        ..Target::new(vec![address], "fake")
    };
    let consents = BTreeSet::from([Consent::Describe, Consent::Writes, Consent::BrokerWrites, Consent::Hostile]);
    let settings = Settings { seed: 1, consents, level: Level::Observed };
    let broker = LiveBroker::connect(target, definitions::bundled(), settings)?;
    broker.may_disrupt.set(true);
    Ok((broker, identity))
}

#[cfg(test)]
mod tests {
    use base::rows::{Outcome, Verdict};
    use codec::{ApiVersion, ErrorCode};
    use messages::owned::create_topics_response::CreatableTopicResult;
    use messages::owned::*;

    use super::fault::Wrong;
    use super::*;
    use crate::catalogue::Catalogue;
    use clients::server::model::Api;

    /// Runs a case at version 1 on a broker whose responses to one API are changed.
    fn verdict<R: Api>(slug: &str, change: fn(&mut R::Response)) -> Verdict {
        let hook = Box::leak(Box::new(Wrong::<R>::Answer(change)));
        let fault = Fault { name: "", what: "", reports: &[], case: "", hook };
        let (broker, _identity) = meet(Some(Box::leak(Box::new(fault))), false).unwrap();
        let case = Catalogue::shared().brokers.iter().find(|case| case.head.slug == slug).unwrap();
        broker.run_case(case, ApiVersion(1)).verdict
    }

    #[test]
    fn a_broker_may_report_a_wrong_password_in_its_scram_token() {
        let verdict = verdict::<SaslAuthenticateRequest>("scram-sha-256-with-wrong-proof", |answer| {
            if answer.error_code == ErrorCode::SASL_AUTHENTICATION_FAILED {
                *answer = SaslAuthenticateResponse { auth_bytes: b"e=invalid-proof".into(), ..Default::default() };
            }
        });
        assert_eq!(verdict, Verdict::Variant);
    }

    /// Runs a case at its last version on three nodes that cannot move a leader.
    fn on_a_cluster<R: Api>(id: &str, wrong: Wrong<R>) -> Outcome {
        let fault = Fault { name: "", what: "", reports: &[], case: "", hook: Box::leak(Box::new(wrong)) };
        let mut script = Script::of_nodes(3);
        script.caps.insert(AlterPartitionReassignmentsRequest::API.to_owned(), "none".to_owned());
        let (broker, _identity) = meet_with(Some(Box::leak(Box::new(fault))), script).unwrap();
        let case = Catalogue::shared().brokers.iter().find(|case| case.head.slug == id).unwrap();
        broker.run_case(case, case.head.versions.iter().last().unwrap())
    }

    #[test]
    fn a_topic_on_another_node_fails_no_case() {
        for slug in ["allowed-user-is-served", "nodes-bystander-refuses", "records-in-order"] {
            let misplaces = Wrong::<CreateTopicsRequest>::Asked(|asked| {
                asked
                    .topics
                    .iter_mut()
                    .flat_map(|topic| &mut topic.assignments)
                    .for_each(|one| one.broker_ids.reverse())
            });
            let outcome = on_a_cluster(slug, misplaces);
            assert_eq!(outcome.verdict, Verdict::NotRun, "{outcome:?}");
            assert!(outcome.detail.unwrap().contains("the leader did not move"));
        }
    }

    #[test]
    fn a_broker_may_use_up_the_timeout_for_a_scratch_topic() {
        let is_slow = Wrong::<CreateTopicsRequest>::Asked(|asked| {
            std::thread::sleep(std::time::Duration::from_millis(asked.timeout_ms as u64 + 200));
        });
        assert_eq!(on_a_cluster("records-in-order", is_slow).verdict, Verdict::Pass);
    }

    #[test]
    fn a_probe_that_times_out_still_shows_the_policy() {
        let demands_three = Wrong::<CreateTopicsRequest>::Instead(|model, call, asked| {
            let topic = &asked.topics[0];
            let refusal = CreatableTopicResult { error_code: ErrorCode::POLICY_VIOLATION, ..Default::default() };
            if topic.replication_factor != 3 && topic.assignments.iter().all(|one| one.broker_ids.len() != 3) {
                let topics = vec![CreatableTopicResult { name: topic.name.clone(), ..refusal }];
                return CreateTopicsResponse { topics, ..Default::default() };
            }
            let mut answer = asked.answer(model, call);
            if topic.name.ends_with("factor3") && answer.topics[0].error_code == ErrorCode::NONE {
                answer.topics[0].error_code = ErrorCode::REQUEST_TIMED_OUT;
            }
            answer
        });
        let outcome = on_a_cluster("good-topic-beside-missing-topic", demands_three);
        assert_eq!(outcome.verdict, Verdict::Pass, "{outcome:?}");
    }

    #[test]
    fn a_scratch_topic_with_other_configs_gets_another_name() {
        // To a node that lags, the deleted topic still exists.
        let mut script = Script::default();
        script.replies.push(serde_json::from_str(r#"{"api": "DeleteTopics", "value": {}}"#).unwrap());
        let needs_precautions = Box::leak(Box::new(Wrong::<DescribeConfigsRequest>::Answer(|answer| {
            let configs = answer.results.iter_mut().flat_map(|result| &mut result.configs);
            configs.filter(|one| one.name == "min.insync.replicas").for_each(|one| one.value = Some("2".into()));
        })));
        let fault = Fault { name: "", what: "", reports: &[], case: "", hook: needs_precautions };
        let (broker, _identity) = meet_with(Some(Box::leak(Box::new(fault))), script).unwrap();
        let case = Catalogue::shared().brokers.iter().find(|case| case.head.slug == "records-in-order").unwrap();
        let outcome = broker.run_case(case, ApiVersion(11));
        assert_eq!(outcome.verdict, Verdict::Pass, "{outcome:?}");
    }

    #[test]
    fn too_few_replicas_are_no_fault_of_an_acl() {
        let refuses = Wrong::<ProduceRequest>::Answer(|answer| {
            let results = answer.responses.iter_mut().flat_map(|topic| &mut topic.partition_responses);
            results.for_each(|one| one.error_code = ErrorCode::NOT_ENOUGH_REPLICAS);
        });
        assert_eq!(on_a_cluster("allowed-user-is-served", refuses).verdict, Verdict::NotRun);
    }

    #[test]
    fn the_version_of_a_cleanup_step_does_not_skip_a_case() {
        let verdict = verdict::<ApiVersionsRequest>("old-versions-create-a-topic", |answer| {
            answer.api_keys.iter_mut().find(|api| api.api_key == DeleteTopicsRequest::KEY.0).unwrap().max_version = 3;
        });
        assert_eq!(verdict, Verdict::Pass);
    }
}
