//! Every kind of name with each class of legal character, through its whole life and a second one.

use serde_json::json;

use super::cell::{Cell, Table};
use super::requests::configs::{Resource, TOPIC};
use super::requests::{access::*, groups::*, logs::*, transactions::*};
use super::step::{Step, send};

const NAMES: Table = Table {
    name: "names",
    harm: Some(
        "An application or a tool cannot find what it created, or finds the state of something that was deleted.",
    ),
    cite: &["KAFKA-15243"],
};

/// Ends of a topic's name. Brokers use the last two themselves, for the folders of partitions.
const OF_TOPICS: [(&str, &str); 6] = [
    ("capitals", "-Aa"),
    ("dots", ".a..b."),
    ("underscores", "_a__b_"),
    ("hyphens", "--a-"),
    ("a number", "-0"),
    ("the word delete", "-delete"),
];

/// Ends of any other name, which may have any character. Each class means something in a store or an encoding.
const OF_OTHERS: [(&str, &str); 8] = [
    ("capitals", "-Aa"),
    ("spaces", " a b"),
    ("an at sign", "@a.b"),
    ("escapes", "%40+a"),
    ("separators", "/a:b,c=d"),
    ("wildcards", "*?_(a"),
    ("quotes", "\"a'b\\c"),
    ("other scripts", "-ä日本🙂"),
];

pub(super) fn cells() -> Vec<Cell> {
    let kinds = [group, transaction, user, quota_of_user, quota_of_client, acl];
    let others = OF_OTHERS.into_iter().flat_map(|(class, end)| kinds.map(|kind| kind(class, end)));
    OF_TOPICS.into_iter().map(|(class, end)| topic(class, end)).chain(others).collect()
}

/// A broker should accept the name in the first step. Once it has, it must serve all others.
fn cell(kind: &str, class: &str, lives: impl IntoIterator<Item = Vec<Step>>) -> Cell {
    let mut steps = lives.into_iter().flatten();
    let first = steps.next().expect("a life has steps");
    let requires = format!("Each {kind} with {class} in its name keeps that name, and a second one starts afresh.");
    NAMES.cell(&first, &format!("{kind} with {class}"), requires).then([first.should()]).then(steps)
}

fn topic(class: &str, end: &str) -> Cell {
    let name = &*format!("$prefix{end}");
    // In a cluster, `$topic` draws this topic to the node under test. The configs let it take a record whatever the defaults.
    let stamped = ("message.timestamp.type", "LogAppendTime");
    let configs = json!([{ "Name": stamped.0, "Value": stamped.1 }, { "Name": "retention.bytes", "Value": "-1" }]);
    let life = |value| {
        [
            create_topic(name).with("Topics/0/Configs", configs.clone()).soon().should(),
            has_partitions(name, 1),
            Resource { name, ..TOPIC }.has(stamped.0, stamped.1),
            ends_at(0, 0).with("Topics/0/Name", name).soon(),
            produce(0, batch(&[value])).with("TopicData/0/Name", name).with("Acks", 1).shows(BASE_OFFSET, 0),
            fetch(0).with("Topics/0/Topic", name).shows(VALUES, [value]).soon(),
            delete_topics(&[name]),
            is_missing(name),
        ]
    };
    let requires = format!("A topic with {class} in its name keeps that name, and a second one starts afresh.");
    NAMES
        .cell(&metadata(name), &format!("topic with {class}"), requires)
        .in_topic(&[(stamped.0, stamped.1)])
        .then(["first", "second"].into_iter().flat_map(life))
        .finally([delete_topics(&[name])])
}

fn group(class: &str, end: &str) -> Cell {
    const LISTED: &str = "Groups[].GroupId";
    let life = |offset| {
        vec![
            commit(offset),
            has_offset(0, offset),
            list_groups().at(2).shows(LISTED, json!({ "includes": ["$group"] })).soon(),
            delete_group(),
            has_offset(0, -1),
            list_groups().at(2).shows(LISTED, json!({ "all": { "not": "$group" } })).soon(),
        ]
    };
    cell("group", class, [7, 3].map(life)).given(|given| given.names_end = Some(end.to_owned()))
}

fn transaction(class: &str, end: &str) -> Cell {
    let life = |start: Step, producer: Producer, end| {
        let stable = ends_at(0, end).with("IsolationLevel", 1).soon();
        vec![start, producer.add_partition().soon(), producer.write(0, "a"), producer.commit(), stable]
    };
    let successor = Producer { id: "$successor".into(), epoch: "$next".into() };
    let again = init().keeps("$successor", "ProducerId").keeps("$next", "ProducerEpoch").soon();
    let listed = send("ListTransactions", json!({ "ProducerIdFilters": ["$successor"] }))
        .shows("TransactionStates[].TransactionalId", json!({ "includes": ["$transaction"] }));
    cell("transactional id", class, [life(start(), Producer::own(), 2), life(again, successor, 4)])
        .then([is_in_state("CompleteCommit").should(), listed.should()])
        .given(|given| given.names_end = Some(end.to_owned()))
}

fn user(class: &str, end: &str) -> Cell {
    let name = &*format!("$prefix{end}");
    let all = send("DescribeUserScramCredentials", json!({ "Users": null })).code_at("ErrorCode");
    let life = |iterations| {
        let listed = all.clone().shows("Results[].User", json!({ "includes": [name] }));
        vec![create_user(name, iterations), has_user(name, iterations), listed, delete_user(name), lacks_user(name)]
    };
    cell("user", class, [ITERATIONS, 2 * ITERATIONS].map(life)).finally([delete_user(name)]).alters_broker()
}

fn quota_of_user(class: &str, end: &str) -> Cell {
    quota_of("user", class, end)
}

fn quota_of_client(class: &str, end: &str) -> Cell {
    quota_of("client-id", class, end)
}

fn quota_of(kind: &str, class: &str, end: &str) -> Cell {
    let name = &*format!("$prefix{end}");
    let set = |rate| alter_quotas([quota(&[(kind, name)], rate)]);
    let all =
        send("DescribeClientQuotas", json!({ "Components": [{ "EntityType": kind, "MatchType": 2, "Match": null }] }));
    let life = |rate| {
        let listed = all.clone().shows("Entries[].Entity[].EntityName", json!({ "includes": [name] }));
        vec![set(Some(rate)), has_quota(kind, name, Some(rate)), listed, set(None), has_quota(kind, name, None)]
    };
    cell(kind, class, [RATE, 2.0 * RATE].map(life)).finally([set(None)])
}

fn acl(class: &str, end: &str) -> Cell {
    let (name, principal) = (&*format!("$prefix{end}"), &*format!("{NOBODY}{end}"));
    let acl = Acl { kind: Kind::Group, principal, ..Acl::idle(name) };
    let described =
        acl.exists().shows("Resources[].ResourceName", [name]).shows("Resources[].Acls[].Principal", [principal]);
    // A broker without an authorizer refuses every ACL.
    let life = vec![create_acls(&[acl]).needed(), described, delete_acls(&[acl]), acl.is_missing()];
    cell("ACL", class, [life.clone(), life]).finally([delete_acls(&[acl])])
}
