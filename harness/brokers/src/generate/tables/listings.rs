//! A listing has exactly what exists, what its filter asks for, and what its user may see.

use serde_json::{Value as Json, json};

use super::cell::{Cell, Table};
use super::requests::access::Operation::*;
use super::requests::{access::*, groups::*, logs::*, transactions::*};
use super::step::{Step, send};

const LISTINGS: Table = Table {
    name: "lists",
    harm: Some("A tool overlooks or deletes the wrong entries, or a user learns names that its ACLs withhold."),
    cite: &[],
};

pub(super) fn cells() -> Vec<Cell> {
    [of_acls(), of_quotas(), of_topics(), of_guest()].into_iter().flatten().collect()
}

/// Each field of a filter, in DescribeAcls and DeleteAcls. Each ACL has an operation of its own, which identifies it.
fn of_acls() -> Vec<Cell> {
    const MATCH: i8 = 2;
    let plain = Acl::idle("$prefix-name");
    let acls = [
        plain,
        Acl { kind: Kind::Group, operation: Describe, ..plain },
        Acl { pattern: PREFIXED, operation: Write, ..plain },
        Acl { name: "$prefix", pattern: PREFIXED, operation: Create, ..plain },
        Acl { name: "$prefix", operation: Delete, ..plain },
        Acl { host: "192.0.2.1", operation: Alter, ..plain },
        Acl { permission: DENY, operation: All, ..plain },
        Acl { principal: "User:$prefix-other", operation: AlterConfigs, ..plain },
    ];
    // Each filter names our resource and a kind of pattern, or our principal. So it matches no ACL of the owner.
    let filters: [(&str, &str, Json, &[Operation]); 8] = [
        ("name", "PatternTypeFilter", ANY.into(), &[Read, Describe, Write, Alter, All]),
        ("kind", "ResourceTypeFilter", (Kind::Group as i8).into(), &[Describe]),
        ("pattern", "PatternTypeFilter", PREFIXED.into(), &[Write]),
        ("match", "PatternTypeFilter", MATCH.into(), &[Read, Describe, Write, Create, Alter, All]),
        ("any principal", "PrincipalFilter", Json::Null, &[Read, Describe, Write, Alter, All, AlterConfigs]),
        ("host", "HostFilter", "192.0.2.1".into(), &[Alter]),
        ("operation", "Operation", (Read as i8).into(), &[Read]),
        ("permission", "PermissionType", DENY.into(), &[All]),
    ];
    let mut cells = Vec::new();
    for (name, field, value, matching) in filters {
        let mut filter = json!({
            "ResourceTypeFilter": ANY, "ResourceNameFilter": plain.name, "PatternTypeFilter": ANY,
            "PrincipalFilter": NOBODY, "HostFilter": null, "Operation": ANY, "PermissionType": ANY,
        });
        filter[field] = value;
        let codes = Vec::from_iter(matching.iter().map(|operation| *operation as i8));
        let describes = send("DescribeAcls", filter.clone()).shows(OPERATIONS, codes.clone());
        let deletes = send("DeleteAcls", json!({ "Filters": [filter] }))
            .shows("FilterResults[0].MatchingAcls[].Operation", codes);
        let (gone, left): (Vec<Acl>, Vec<Acl>) = acls.iter().partition(|acl| matching.contains(&acl.operation));
        // A broker that misreads the filter fails at DescribeAcls, before it could delete too much.
        let cell = LISTINGS
            .cell(
                &describes,
                &format!("ACLs by {name}"),
                "A filter describes and deletes exactly the ACLs that match each of its fields.",
            )
            .after(establish(&acls))
            .then([describes, deletes])
            .then(gone.iter().map(Acl::is_missing))
            .then(left.iter().map(Acl::exists));
        cells.push(cell.finally([delete_acls(&acls)]));
    }
    cells
}

/// Each kind of filter, strict and not. Each quota has a rate of its own, which identifies it.
fn of_quotas() -> Vec<Cell> {
    let (user, client) = (("user", "$prefix-user"), ("client-id", "$prefix-client"));
    let entities: [&[(&str, &str)]; 4] = [&[user], &[client], &[user, client], &[user, ("client-id", "$prefix-other")]];
    let rate = |number: usize| RATE + number as f64;
    let exact = |(kind, name): (&str, &str)| json!({ "EntityType": kind, "MatchType": 0, "Match": name });
    let of_type = |match_type: i8| json!({ "EntityType": "client-id", "MatchType": match_type, "Match": null });
    let filters: [(&str, Json, [&[usize]; 2]); 5] = [
        ("user", json!([exact(user)]), [&[0, 2, 3], &[0]]),
        ("client", json!([exact(client)]), [&[1, 2], &[1]]),
        ("user and client", json!([exact(user), exact(client)]), [&[2], &[2]]),
        ("user and default client", json!([exact(user), of_type(1)]), [&[], &[]]),
        ("user and any client", json!([exact(user), of_type(2)]), [&[2, 3], &[2, 3]]),
    ];
    let cells = filters.map(|(name, components, [loosely, strictly])| {
        let lists = [(false, loosely), (true, strictly)].map(|(strict, numbers)| {
            let rates = Vec::from_iter(numbers.iter().copied().map(rate));
            send("DescribeClientQuotas", json!({ "Components": components, "Strict": strict }))
                .shows(RATES, rates)
                .soon()
        });
        LISTINGS
            .cell(
                &lists[0],
                &format!("quotas by {name}"),
                "A filter lists exactly the quotas that match each of its components.",
            )
            .after([alter_quotas(
                entities.iter().enumerate().map(|(number, entity)| quota(entity, Some(rate(number)))),
            )
            .shows("Entries[].ErrorCode", json!({ "all": 0 }))])
            .after([has_quota(user.0, user.1, Some(rate(0)))])
            .then(lists)
            .finally([alter_quotas(entities.map(|entity| quota(entity, None)))])
    });
    cells.into()
}

/// Each listing by topics, while it has as much to say about a second topic.
fn of_topics() -> Vec<Cell> {
    let log_dirs = send("DescribeLogDirs", json!({ "Topics": [{ "Topic": "$topic", "Partitions": [0] }] }));
    let partitions = send("DescribeTopicPartitions", json!({ "Topics": [{ "Name": "$topic" }], "Cursor": null }));
    let share_offsets =
        vec![Protocol::Share.is_on(), alter_share_offsets(), alter_share_offsets().with("Topics/0/TopicName", NEW)];
    let listings = [
        (log_dirs, "Results[].Topics[].Name", vec![]),
        (metadata("$topic"), "Topics[].Name", vec![]),
        (partitions, "Topics[].Name", vec![]),
        (describe_producers(), "Topics[].Name", vec![]),
        (list_offset(0, LATEST), "Topics[].Name", vec![]),
        (fetch_offset(0), "Topics[].Name", vec![commit(7), commit(7).with("Topics/0/Name", NEW)]),
        (describe_share_offsets(), "Groups[].Topics[].TopicName", share_offsets),
    ];
    let cells = listings.map(|(request, path, setup)| {
        let requires = format!("{} lists the topic that was asked for, and no other.", request.api);
        LISTINGS
            .cell(&request, "one of two topics", requires)
            .should()
            .after([create_topic(NEW), ends_at(0, 0).with("Topics/0/Name", NEW).soon()])
            .after(setup)
            .then([request.shows(path, ["$topic"]).soon()])
            .finally([delete_topics(&[NEW])])
    });
    cells.into()
}

/// Each listing that leaves out what its user may not describe.
fn of_guest() -> Vec<Cell> {
    let own = Producer::own();
    let may_see = |kind, name| Acl { kind, principal: "User:$guest", operation: Describe, ..Acl::idle(name) };
    let [topic, group, transaction] =
        [may_see(Kind::Topic, "$topic"), may_see(Kind::Group, "$group"), may_see(Kind::Transaction, "$transaction")];
    let cell = |request: Step, path: &str, hidden: Acl, others: &[Acl], setup: Vec<Step>| {
        let closed = [others, &[Acl { principal: NOBODY, ..hidden }]].concat();
        let request = request.whatever().by_guest();
        LISTINGS
            .cell(&request, "what a user may see", format!("{} lists exactly what its user may describe.", request.api))
            .after(setup)
            .after(establish(&closed))
            .then([request.clone().shows(path, json!({ "all": { "not": hidden.name } }))])
            .after(establish(&[hidden]))
            .then([request.shows(path, json!({ "includes": [hidden.name] })).soon()])
            .finally([delete_acls(&[closed, vec![hidden]].concat())])
    };
    let all_share_offsets = describe_share_offsets().with("Groups/0/Topics", ());
    vec![
        cell(send("Metadata", json!({ "Topics": null })), "Topics[].Name", topic, &[], vec![]),
        cell(
            send("DescribeTopicPartitions", json!({ "Cursor": { "TopicName": "$topic" } })),
            "Topics[].Name",
            topic,
            &[],
            vec![],
        ),
        cell(list_groups(), "Groups[].GroupId", group, &[], vec![commit(7)]),
        cell(fetch_offset(0).with("Topics", ()), "Topics[].Name", topic, &[group], vec![commit(7)]),
        cell(
            all_share_offsets,
            "Groups[].Topics[].TopicName",
            topic,
            &[group],
            vec![Protocol::Share.is_on(), alter_share_offsets()],
        ),
        cell(
            send("ListTransactions", json!({})),
            "TransactionStates[].TransactionalId",
            transaction,
            &[],
            vec![start()],
        ),
        cell(
            describe_transaction(),
            "TransactionStates[].Topics[].Topic",
            topic,
            &[transaction],
            vec![start(), own.add_partition()],
        )
        .finally([own.abort()]),
    ]
}
