//! Sets of ACLs on a topic. A model of the authorizer says which requests each set allows.

use codec::ErrorCode;

use super::cell::{Cell, Table};
use super::requests::access::Operation::*;
use super::requests::access::{
    ALLOW, Acl, DENY, Kind, LITERAL, NOBODY, Operation, PREFIXED, create_acls, delete_acls, establish,
};
use super::requests::configs::TOPIC;
use super::requests::logs::{LATEST, batch, create_partitions, delete_records, fetch, list_offset, produce};
use super::step::Step;

const SETS: Table = Table {
    name: "acls",
    harm: Some("A user reads or changes what an ACL denies, or cannot do what an ACL allows."),
    cite: &["KIP-11", "KIP-290"],
};

const GUEST: &str = "User:$guest";
const EVERYBODY: &str = "User:*";
const WILDCARD: &str = "*";

/// Whether the guest may do this with `$topic`. A denial wins, but only an allowance implies other operations.
fn allows(acls: &[Acl], operation: Operation) -> bool {
    let applies = |acl: &&Acl| {
        let has_name = ["$topic", WILDCARD].contains(&acl.name) || acl.pattern == PREFIXED && acl.name == "$prefix";
        acl.kind == Kind::Topic && has_name && [GUEST, EVERYBODY].contains(&acl.principal) && acl.host == "*"
    };
    let with = |permission| acls.iter().filter(applies).filter(move |acl| acl.permission == permission);
    with(ALLOW).any(|acl| acl.operation.implies(operation))
        && !with(DENY).any(|acl| [All, operation].contains(&acl.operation))
}

/// One request for each operation.
fn probes() -> [(Operation, Step); 7] {
    [
        (Write, produce(0, batch(&["a"]))),
        (Read, fetch(0).with("MaxWaitMs", 0)),
        (Describe, list_offset(0, LATEST)),
        (Delete, delete_records(0)),
        (Alter, create_partitions(2).with("ValidateOnly", true)),
        (DescribeConfigs, TOPIC.describe("flush.ms")),
        (AlterConfigs, TOPIC.set("retention.ms", "-1")),
    ]
}

/// An ACL that allows everything, and that ACL with each of its fields changed in each way.
fn variations() -> Vec<(String, Acl<'static>)> {
    let all = Acl { principal: GUEST, operation: All, ..Acl::idle("$topic") };
    let of_others = [
        ("all", all),
        ("a prefix", Acl { name: "$prefix", pattern: PREFIXED, ..all }),
        ("the name as a prefix", Acl { pattern: PREFIXED, ..all }),
        ("a longer prefix", Acl { name: "$topic-longer", pattern: PREFIXED, ..all }),
        ("a shorter name", Acl { name: "$prefix", pattern: LITERAL, ..all }),
        ("a name with a star", Acl { name: "$prefix*", ..all }),
        ("a group", Acl { kind: Kind::Group, ..all }),
        ("another user", Acl { principal: NOBODY, ..all }),
        ("another host", Acl { host: "192.0.2.1", ..all }),
        // A denial of more would keep the suite from deleting its topic.
        ("every user", Acl { principal: EVERYBODY, operation: Read, ..all }),
    ];
    let of_operations =
        probes().map(|(operation, _)| (cases::kebab(&format!("{operation:?}")), Acl { operation, ..all }));
    of_others.into_iter().map(|(name, acl)| (name.to_owned(), acl)).chain(of_operations).collect()
}

pub(super) fn cells() -> Vec<Cell> {
    let variations = variations();
    let (_, all) = variations[0];
    // A broker may allow everything on a topic that has no ACL at all.
    let idle = Acl::idle("$topic");
    let both = |(name, acl): &(String, Acl)| {
        [
            cell(&format!("allow {name}"), &[idle, *acl]),
            cell(&format!("deny {name}"), &[all, Acl { permission: DENY, ..*acl }]),
        ]
    };
    variations.iter().flat_map(both).chain(overlaps(all)).chain(wildcards(all)).collect()
}

/// Each pair of ways to cover the guest and its topic. A denial wins however wide it is, and allowances add up.
fn overlaps(all: Acl) -> Vec<Cell> {
    let reads = Acl { operation: Read, ..all };
    let scopes = [
        ("the name", reads),
        ("a short prefix", Acl { name: "$prefix", pattern: PREFIXED, ..reads }),
        ("a long prefix", Acl { pattern: PREFIXED, ..reads }),
        ("every user", Acl { principal: EVERYBODY, ..reads }),
    ];
    let mut cells = Vec::new();
    // The variations have the denials beside an allowance for the name.
    for (allowed, allowance) in &scopes[1..] {
        for (denied, denial) in scopes {
            let acls = [*allowance, Acl { permission: DENY, ..denial }];
            cells.push(cell(&format!("allow {allowed} and deny {denied}"), &acls));
        }
        cells.push(cell(&format!("allow {allowed} and the name"), &[*allowance, Acl { operation: Write, ..all }]));
    }
    cells
}

/// The wildcard includes the owner's topics, so it allows no more than to describe them.
fn wildcards(all: Acl) -> [Cell; 2] {
    let describes = Acl { operation: Describe, ..all };
    let wildcard = Acl { name: WILDCARD, ..describes };
    [
        cell("allow the wildcard", &[Acl::idle("$topic"), wildcard]),
        cell("allow the wildcard and deny the name", &[wildcard, Acl { permission: DENY, ..describes }]),
    ]
    .map(Cell::disruptive)
}

fn cell(name: &str, acls: &[Acl]) -> Cell {
    let ask = |(operation, request): (Operation, Step)| {
        let code = if allows(acls, operation) { ErrorCode::NONE } else { ErrorCode::TOPIC_AUTHORIZATION_FAILED };
        request.gets(code).by_guest().soon()
    };
    let requires =
        "A broker serves a request exactly if an ACL for its user, host and topic allows it and none denies it.";
    SETS.cell(&create_acls(acls), name, requires)
        .after(establish(acls))
        .then(probes().map(ask))
        .finally([delete_acls(acls)])
}
