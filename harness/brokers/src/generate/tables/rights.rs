//! Every API against every right that it needs. The rows follow "Operations and Resources on Protocols" in the security
//! chapter of Apache Kafka's documentation.

use codec::ErrorCode;
use serde_json::json;

use super::cell::{Cell, Table};
use super::requests::access::Kind::{Cluster, Group, Topic, Transaction};
use super::requests::access::Operation::*;
use super::requests::access::{Kind, Operation, *};
use super::requests::configs::{GROUP, LOGGERS, METRICS, NODE, TOPIC};
use super::requests::{PATIENT_MS, groups::*, logs::*, transactions::*};
use super::step::{Step, send};

const RIGHTS: Table = Table {
    name: "rights",
    harm: Some(
        "A user reads or changes what its ACLs withhold, or an application with the documented ACLs cannot work.",
    ),
    cite: &["KIP-11"],
};

/// The usual place of the error code of a partition.
const OF_PARTITION: &str = "Topics[0].Partitions[0].ErrorCode";

/// A request, and the rights that it needs.
struct Row {
    /// Tells the rows of one API apart.
    form: &'static str,
    request: Step,
    rights: Vec<(Kind, Operation)>,
    setup: Vec<Step>,
    /// The path of the refusal of a topic, if it is not that of other refusals.
    topic_code: Option<&'static str>,
    /// What a refusal must not contain.
    secret: Option<&'static str>,
    /// Shows that the request had no effect.
    untouched: Option<Step>,
    cleanup: Vec<Step>,
    alters_broker: bool,
    /// Whether the request reveals no more of the topic than its name. The documentation asks for no right on it then.
    only_names_topic: bool,
}

fn row(request: Step, rights: &[(Kind, Operation)]) -> Row {
    let (rights, setup, cleanup) = (rights.to_vec(), Vec::new(), Vec::new());
    Row {
        form: "",
        request,
        rights,
        setup,
        topic_code: None,
        secret: None,
        untouched: None,
        cleanup,
        alters_broker: false,
        only_names_topic: false,
    }
}

impl Row {
    fn form(self, form: &'static str) -> Row {
        Row { form, ..self }
    }

    fn after(mut self, setup: impl IntoIterator<Item = Step>) -> Row {
        self.setup.extend(setup);
        self
    }

    fn topic_code(self, path: &'static str) -> Row {
        Row { topic_code: Some(path), ..self }
    }

    fn hides(self, path: &'static str) -> Row {
        Row { secret: Some(path), ..self }
    }

    fn or_else(self, untouched: Step) -> Row {
        Row { untouched: Some(untouched), ..self }
    }

    fn finally(mut self, cleanup: Step) -> Row {
        self.cleanup.push(cleanup);
        self
    }

    fn alters_broker(self) -> Row {
        Row { alters_broker: true, ..self }
    }

    /// Starts a cell in which the guest has exactly these rights.
    fn cell(&self, name: &str, requires: String, rights: &[(Kind, Operation)]) -> Cell {
        let acl = |&(kind, operation): &(Kind, Operation)| {
            let (name, pattern) = if kind == Cluster { ("kafka-cluster", LITERAL) } else { ("$prefix", PREFIXED) };
            Acl { kind, pattern, principal: "User:$guest", operation, ..Acl::idle(name) }
        };
        let acls: Vec<Acl> = rights.iter().map(acl).collect();
        // The first ACL on a cluster locks everybody else out, if the broker allows all that has no ACL.
        RIGHTS
            .cell(&self.request, &format!("{name} {}", self.form), requires)
            .when(!acls.is_empty(), |cell| cell.after(establish(&acls)).finally([delete_acls(&acls)]))
            .after(self.setup.clone())
            .finally(self.cleanup.clone())
            .when(self.alters_broker, Cell::alters_broker)
            .when(acls.iter().any(|acl| acl.kind == Cluster), Cell::disruptive)
    }

    fn served(&self) -> Cell {
        let rights = Vec::from_iter(self.rights.iter().map(in_words)).join(" and ");
        let requires = format!("A broker serves {} to a user who has only {rights}.", self.request.api);
        let request = self.request.clone().by_guest().soon();
        let request = self.topic_code.into_iter().fold(request, |request, path| request.shows(path, 0));
        self.cell("suffice", requires, &self.rights).then([request])
    }

    /// The guest lacks one right. It has the row's other rights, and `instead` on the same resource.
    fn refused(&self, name: &str, right @ (kind, _): (Kind, Operation), instead: &[Operation]) -> Cell {
        let others = self.rights.iter().copied().filter(|other| *other != right);
        let rights: Vec<_> = others.chain(instead.iter().map(|operation| (kind, *operation))).collect();
        let request = self.request.clone().whatever();
        let request = match kind {
            Topic => {
                self.topic_code.into_iter().fold(request, Step::code_at).gets(ErrorCode::TOPIC_AUTHORIZATION_FAILED)
            }
            Group => request.gets(ErrorCode::GROUP_AUTHORIZATION_FAILED),
            Cluster => request.gets(ErrorCode::CLUSTER_AUTHORIZATION_FAILED),
            Transaction => request.gets(ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED),
        };
        let request = self.secret.into_iter().fold(request, Step::lacks).by_guest();
        // The request for a directory fails with the right too, so only the code shows a refusal.
        let request = if request.api == "AlterReplicaLogDirs" { request } else { request.or_another_error() };
        let request = if kind == Topic && self.only_names_topic { request.should() } else { request };
        let requires =
            format!("A broker refuses {} without {}, and the request has no effect.", request.api, in_words(&right));
        self.cell(&format!("{name} {kind:?}"), requires, &rights).then([request]).then(self.untouched.clone())
    }
}

fn in_words((kind, operation): &(Kind, Operation)) -> String {
    format!("the right {operation:?} on the {}", format!("{kind:?}").to_lowercase())
}

/// The operations that mean something for a kind of resource.
fn operations_on(kind: Kind) -> &'static [Operation] {
    match kind {
        Topic => &[Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs],
        Group => &[Read, Delete, Describe, DescribeConfigs, AlterConfigs],
        Cluster => &[Create, Alter, Describe, ClusterAction, DescribeConfigs, AlterConfigs],
        Transaction => &[Write, Describe],
    }
}

pub(super) fn cells() -> Vec<Cell> {
    let mut cells = Vec::new();
    for row in
        [of_records(), of_topics(), of_groups(), of_newer_groups(), of_transactions(), of_cluster()].iter().flatten()
    {
        cells.push(row.served());
        for &right @ (kind, needed) in &row.rights {
            let others: Vec<Operation> =
                operations_on(kind).iter().copied().filter(|other| !other.implies(needed)).collect();
            cells.push(row.refused("all others on", right, &others));
            // This one needs no ACL on the cluster, so it can run on a broker that is in use.
            cells.extend((kind == Cluster).then(|| row.refused("none on", right, &[])));
        }
    }
    cells.extend(of_missing_topic());
    cells
}

/// Only a user with rights on a name learns that no topic has it.
fn of_missing_topic() -> Vec<Cell> {
    let requests = [
        (write(), "TopicData/0/Name"),
        (fetch(0).with("MaxWaitMs", 0), "Topics/0/Topic"),
        (list_offset(0, LATEST), "Topics/0/Name"),
        (end_of_epoch(), "Topics/0/Topic"),
        (describe_producers(), "Topics/0/Name"),
        (delete_records(0), "Topics/0/Name"),
        (metadata(MISSING), "Topics/0/Name"),
        (send("DescribeTopicPartitions", json!({ "Cursor": null, "Topics": [{}] })), "Topics/0/Name"),
        (create_partitions(2), "Topics/0/Name"),
        (delete_topics(&[MISSING]), "TopicNames/0"),
        (TOPIC.describe("retention.ms"), "Resources/0/ResourceName"),
        (TOPIC.set("retention.ms", "-1"), "Resources/0/ResourceName"),
    ];
    // A broker may allow everything on a name that has no ACL at all.
    let closed = Acl::idle(MISSING);
    let open = Acl { principal: "User:$guest", operation: All, ..closed };
    let cells = requests.map(|(request, field)| {
        let requires = format!("{} reports a missing topic only to a user who has rights on its name.", request.api);
        let request = request.with(field, MISSING).by_guest();
        RIGHTS
            .cell(&request, "on a missing topic", requires)
            .should()
            .after(establish(&[closed]))
            .then([request.clone().gets(ErrorCode::TOPIC_AUTHORIZATION_FAILED)])
            .after(establish(&[open]))
            .then([request.gets(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION).soon()])
            .finally([delete_acls(&[closed, open])])
    });
    cells.into()
}

fn write() -> Step {
    produce(0, batch(&["a"]))
}

fn of_records() -> Vec<Row> {
    let read = || fetch(0).shows(VALUES, ["a"]);
    vec![
        row(write(), &[(Topic, Write)]).or_else(ends_at(0, 0)),
        row(write().at(13).with("TopicData/0/TopicId", "$topic_id"), &[(Topic, Write)])
            .form("by id")
            .or_else(ends_at(0, 0)),
        row(read(), &[(Topic, Read)]).after([write()]).hides(VALUES),
        row(read().at(13).with("Topics/0/TopicId", "$topic_id"), &[(Topic, Read)])
            .form("by id")
            .after([write()])
            .hides(VALUES),
        row(ends_at(0, 0), &[(Topic, Describe)]),
        // The partition may never have had the epoch 0.
        row(
            end_of_epoch().gets_one_of(&[
                ErrorCode::NONE,
                ErrorCode::FENCED_LEADER_EPOCH,
                ErrorCode::UNKNOWN_LEADER_EPOCH,
            ]),
            &[(Topic, Describe)],
        )
        .after([write()]),
        row(describe_producers(), &[(Topic, Read)]).after([write()]),
        row(delete_records(1), &[(Topic, Delete)]).after([write()]).or_else(starts_at(0, 0)),
    ]
}

fn of_topics() -> Vec<Row> {
    const PARTITIONS: &str = "Topics[].Partitions[].PartitionIndex";
    let (key, value) = ("retention.ms", "3600000");
    let by_id = json!([{ "Name": null, "TopicId": "$topic_id" }]);
    let delete_by_id = send("DeleteTopics", json!({ "Topics": by_id, "TimeoutMs": PATIENT_MS })).at(6);
    let partitions = send("DescribeTopicPartitions", json!({ "Topics": [{ "Name": "$topic" }], "Cursor": null }));
    let as_it_was = || has_partitions("$topic", 1);
    vec![
        row(metadata("$topic"), &[(Topic, Describe)]).hides(PARTITIONS),
        row(metadata("$topic").at(12).with("Topics", by_id), &[(Topic, Describe)]).form("by id").hides(PARTITIONS),
        row(partitions, &[(Topic, Describe)]).hides(PARTITIONS),
        row(create_topic(NEW), &[(Topic, Create)]).or_else(is_missing(NEW)).finally(delete_topics(&[NEW])),
        row(create_partitions(2), &[(Topic, Alter)]).or_else(as_it_was()),
        row(delete_topics(&["$topic"]), &[(Topic, Delete)]).or_else(as_it_was()),
        row(delete_by_id, &[(Topic, Delete)]).form("by id").or_else(as_it_was()),
        row(TOPIC.describe(key), &[(Topic, DescribeConfigs)]).hides("Results[].Configs[].Name"),
        row(TOPIC.set(key, value), &[(Topic, AlterConfigs)]).or_else(TOPIC.has_none_from(TOPIC, key)),
        row(TOPIC.replace(&[(key, value)]), &[(Topic, AlterConfigs)]).or_else(TOPIC.has_none_from(TOPIC, key)),
    ]
}

fn of_groups() -> Vec<Row> {
    let of_member = |request, operation| row(request, &[(Group, operation)]).after(form()).finally(leave("$me"));
    let commit_by_id = commit(7).at(10).with("Topics/0/TopicId", "$topic_id");
    let topics = json!([{ "Name": "$topic", "PartitionIndexes": [0] }]);
    let of_several = send("OffsetFetch", json!({ "Groups": [{ "GroupId": "$group", "Topics": topics }] })).at(8);
    vec![
        row(send("FindCoordinator", json!({ "Key": "$group" })), &[(Group, Describe)]),
        // Only a group without members accepts a commit from outside.
        row(join(""), &[(Group, Read)]).or_else(commit(7)),
        of_member(sync("$me", "$turn"), Read),
        of_member(heartbeat("$me", "$turn"), Read),
        of_member(leave("$me"), Read).or_else(heartbeat("$me", "$turn")),
        of_member(describe_group(), Describe).hides("Groups[].Members[].MemberId"),
        row(commit(7), &[(Group, Read), (Topic, Read)]).or_else(has_offset(0, -1)),
        row(commit_by_id, &[(Group, Read), (Topic, Read)]).form("by id").or_else(has_offset(0, -1)),
        row(fetch_offset(0), &[(Group, Describe), (Topic, Describe)])
            .after([commit(7)])
            .topic_code(OF_PARTITION)
            .hides("Topics[].Partitions[CommittedOffset=7].CommittedOffset"),
        row(of_several.code_at("Groups[0].ErrorCode"), &[(Group, Describe), (Topic, Describe)])
            .form("in a list")
            .after([commit(7)])
            .topic_code("Groups[0].Topics[0].Partitions[0].ErrorCode")
            .hides("Groups[].Topics[].Partitions[CommittedOffset=7].CommittedOffset"),
        row(delete_offset(), &[(Group, Delete), (Topic, Read)])
            .after([commit(7)])
            .topic_code(OF_PARTITION)
            .or_else(has_offset(0, 7)),
        row(delete_group(), &[(Group, Delete)]).after([commit(7)]).or_else(has_offset(0, 7)),
    ]
}

fn of_newer_groups() -> Vec<Row> {
    const OF_SHARE_PARTITION: &str = "Responses[0].Partitions[0].ErrorCode";
    let joined = |protocol: Protocol| vec![protocol.is_on(), protocol.join_for(FIRST, &[0])];
    let mut rows = Vec::new();
    for protocol in Protocol::ALL {
        let row = |request, rights: &[_]| Row { only_names_topic: true, ..row(request, rights) };
        let joins = row(protocol.join(FIRST), &[(Group, Read), (Topic, Describe)]).after([protocol.is_on()]);
        let describes = row(protocol.describe(), &[(Group, Describe), (Topic, Describe)]).after(joined(protocol));
        rows.push(joins.or_else(commit(7)).finally(protocol.leave(FIRST)));
        rows.push(describes.hides("Groups[].Members[].MemberId").finally(protocol.leave(FIRST)));
    }
    let share = Protocol::Share;
    let with_offsets = || vec![share.is_on(), alter_share_offsets()];
    let with_record = || [vec![write()], with_offsets(), joined(share)].concat();
    let acquire = share_fetch(FIRST, 0).shows(VALUES, ["a"]).within_ms(ASSIGNMENT_MS);
    let (key, value) = ("share.auto.offset.reset", "earliest");
    let of_config =
        |request, operation| row(request, &[(Group, operation)]).form("for a group").after([GROUP.offers(key)]);
    let alters =
        |request| of_config(request, AlterConfigs).or_else(GROUP.has_none_from(GROUP, key)).finally(GROUP.delete(key));
    let accepts = acknowledge(FIRST, 1, &[acknowledgement(0, 0, &[1])])
        .or(json!({ "ErrorCode": ErrorCode::SHARE_SESSION_NOT_FOUND.0 }), "a session belongs to its connection");
    rows.extend([
        row(share_fetch(FIRST, 0), &[(Group, Read), (Topic, Read)])
            .after(with_record())
            .topic_code(OF_SHARE_PARTITION)
            .hides(VALUES)
            .finally(share.leave(FIRST)),
        row(accepts, &[(Group, Read), (Topic, Read)])
            .after([with_record(), vec![acquire]].concat())
            .topic_code(OF_SHARE_PARTITION)
            .finally(share.leave(FIRST)),
        row(describe_share_offsets(), &[(Group, Describe), (Topic, Describe)])
            .after(with_offsets())
            .topic_code("Groups[0].Topics[0].Partitions[0].ErrorCode"),
        row(
            alter_share_offsets().or(json!({ "ErrorCode": ErrorCode::GROUP_ID_NOT_FOUND.0 }), "the group must exist"),
            &[(Group, Read), (Topic, Read)],
        )
        .after([share.is_on()])
        .topic_code(OF_SHARE_PARTITION),
        row(delete_share_offsets(), &[(Group, Delete), (Topic, Read)])
            .after(with_offsets())
            .topic_code("Responses[0].ErrorCode"),
        of_config(GROUP.describe(key), DescribeConfigs),
        alters(GROUP.set(key, value)).after([GROUP.delete(key)]).alters_broker(),
        alters(GROUP.replace(&[(key, value)])).after([GROUP.replace(&[])]).alters_broker(),
    ]);
    rows
}

fn of_transactions() -> Vec<Row> {
    let own = Producer::own();
    let open = || [start(), own.add_partition()];
    let writes = (Transaction, Write);
    let rows = [
        row(init(), &[writes]).after([start()]).or_else(own.add_partition()),
        row(own.add_partition(), &[writes, (Topic, Write)]).after([start()]).or_else(has_no_partition()),
        row(own.add_group(), &[writes, (Group, Read)]).after([start()]).or_else(has_no_partition()),
        row(own.write(0, "a"), &[writes, (Topic, Write)]).form("in a transaction").after(open()).or_else(ends_at(0, 0)),
        row(own.commit_offset(7), &[writes, (Group, Read), (Topic, Read)])
            .after([start(), own.add_group()])
            .or_else(has_offset(0, -1)),
        row(own.commit(), &[writes]).after(open()).or_else(is_in_state("Ongoing")),
        row(describe_transaction(), &[(Transaction, Describe)]).after(open()),
    ];
    let find = send("FindCoordinator", json!({ "Key": "$transaction", "KeyType": 1 }));
    let find = row(find, &[(Transaction, Describe)]).form("for a transaction");
    rows.into_iter().map(|row| row.finally(own.abort())).chain([find]).collect()
}

fn of_cluster() -> Vec<Row> {
    let needs = |operation, request| row(request, &[(Cluster, operation)]);
    let (acl, name) = (Acl::idle(NEW), "$prefix-nobody");
    let set_quota = |rate| alter_quotas([quota(&[("client-id", name)], rate)]);
    let elect = json!({ "TopicPartitions": [{ "Topic": "$topic", "Partitions": [0] }], "TimeoutMs": PATIENT_MS });
    let cancel = json!({ "Topics": [{ "Name": "$topic", "Partitions": [{ "PartitionIndex": 0, "Replicas": null }] }] });
    let move_log =
        json!({ "Dirs": [{ "Path": "/$prefix-missing", "Topics": [{ "Name": "$topic", "Partitions": [0] }] }] });
    let quorum = json!({ "Topics": [{ "TopicName": "__cluster_metadata", "Partitions": [{ "PartitionIndex": 0 }] }] });
    let mut rows = vec![
        needs(Describe, send("DescribeAcls", acl.filter()))
            .after(establish(&[acl]))
            .hides(OPERATIONS)
            .finally(delete_acls(&[acl])),
        needs(Alter, create_acls(&[acl])).or_else(acl.is_missing()).finally(delete_acls(&[acl])),
        needs(Alter, delete_acls(&[acl])).after(establish(&[acl])).or_else(acl.exists()).finally(delete_acls(&[acl])),
        needs(DescribeConfigs, send("DescribeClientQuotas", json!({ "Strict": true }))),
        needs(AlterConfigs, set_quota(Some(RATE))).or_else(has_quota("client-id", name, None)).finally(set_quota(None)),
        needs(Describe, describe_user(name).with("Users", json!([])).code_at("ErrorCode")).hides("Results[].User"),
        needs(Alter, create_user(name, ITERATIONS))
            .or_else(lacks_user(name))
            .finally(delete_user(name))
            .alters_broker(),
        needs(Describe, send("DescribeLogDirs", json!({ "Topics": [] }))),
        needs(Alter, send("AlterReplicaLogDirs", move_log).gets_not(ErrorCode::CLUSTER_AUTHORIZATION_FAILED)),
        needs(Alter, send("ElectLeaders", elect)),
        needs(Alter, send("AlterPartitionReassignments", cancel)),
        needs(Describe, send("ListPartitionReassignments", json!({ "Topics": [] }))),
        needs(Describe, send("DescribeQuorum", quorum)),
        needs(DescribeConfigs, send("ListConfigResources", json!({ "ResourceTypes": [NODE.kind] }))),
        needs(DescribeConfigs, LOGGERS.describe("root")).form("for loggers").after([LOGGERS.describe("root")]),
    ];
    for (form, resource, key) in
        [("for a node", NODE, "log.index.interval.bytes"), ("for metrics", METRICS, "interval.ms")]
    {
        let of_config = |operation, request| needs(operation, request).form(form).after([resource.offers(key)]);
        rows.push(of_config(DescribeConfigs, resource.describe(key)).hides("Results[].Configs[].Name"));
        // The owner first shows that the broker can alter such a resource by that API.
        for (idle, request) in [
            (resource.delete(key), resource.set(key, "400000")),
            (resource.replace(&[]), resource.replace(&[(key, "400000")])),
        ] {
            let alters = of_config(AlterConfigs, request).after([idle]).or_else(resource.has_none_from(resource, key));
            rows.push(alters.finally(resource.delete(key)).alters_broker());
        }
    }
    rows
}
