//! Requests about ACLs, quotas and SCRAM users.

use codec::ErrorCode;
use serde_json::{Value as Json, json};

use crate::generate::tables::step::{Step, send};

/// The operations that an ACL can name, with their codes.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Operation {
    All = 2,
    Read,
    Write,
    Create,
    Delete,
    Alter,
    Describe,
    ClusterAction,
    DescribeConfigs,
    AlterConfigs,
}

impl Operation {
    /// Whether a user who may do this may also do the other.
    pub fn implies(self, other: Operation) -> bool {
        use Operation::*;
        self == other
            || matches!(
                (self, other),
                (All, _) | (Read | Write | Delete | Alter, Describe) | (AlterConfigs, DescribeConfigs)
            )
    }
}

/// The kinds of resource that an ACL can name, with their codes.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Kind {
    Topic = 2,
    Group,
    Cluster,
    Transaction,
}

/// In a filter, the code that every value matches.
pub const ANY: i8 = 1;
pub const LITERAL: i8 = 3;
pub const PREFIXED: i8 = 4;
pub const DENY: i8 = 2;
pub const ALLOW: i8 = 3;
/// A principal under which nobody logs in.
pub const NOBODY: &str = "User:$prefix-nobody";
/// The operation of each ACL in a DescribeAcls response.
pub const OPERATIONS: &str = "Resources[].Acls[].Operation";

#[derive(Clone, Copy, PartialEq)]
pub struct Acl<'a> {
    pub kind: Kind,
    pub name: &'a str,
    pub pattern: i8,
    pub principal: &'a str,
    pub host: &'a str,
    pub operation: Operation,
    pub permission: i8,
}

impl<'a> Acl<'a> {
    /// An ACL on a topic that gives no real user any right.
    pub fn idle(name: &'a str) -> Acl<'a> {
        let (kind, operation) = (Kind::Topic, Operation::Read);
        Acl { kind, name, pattern: LITERAL, principal: NOBODY, host: "*", operation, permission: ALLOW }
    }

    pub fn creation(&self) -> Json {
        json!({
            "ResourceType": self.kind as i8, "ResourceName": self.name, "ResourcePatternType": self.pattern,
            "Principal": self.principal, "Host": self.host,
            "Operation": self.operation as i8, "PermissionType": self.permission,
        })
    }

    /// The filter that matches only this ACL.
    pub fn filter(&self) -> Json {
        json!({
            "ResourceTypeFilter": self.kind as i8, "ResourceNameFilter": self.name, "PatternTypeFilter": self.pattern,
            "PrincipalFilter": self.principal, "HostFilter": self.host,
            "Operation": self.operation as i8, "PermissionType": self.permission,
        })
    }

    pub fn exists(&self) -> Step {
        send("DescribeAcls", self.filter()).shows(OPERATIONS, [self.operation as i8]).soon()
    }

    pub fn is_missing(&self) -> Step {
        send("DescribeAcls", self.filter()).lacks(OPERATIONS).soon()
    }
}

pub fn create_acls(acls: &[Acl]) -> Step {
    let creations = Vec::from_iter(acls.iter().map(Acl::creation));
    send("CreateAcls", json!({ "Creations": creations })).shows("Results[].ErrorCode", json!({ "all": 0 }))
}

/// Creates ACLs, and waits until the broker has them.
pub fn establish(acls: &[Acl]) -> Vec<Step> {
    std::iter::once(create_acls(acls)).chain(acls.iter().map(Acl::exists)).collect()
}

pub fn delete_acls(acls: &[Acl]) -> Step {
    send("DeleteAcls", json!({ "Filters": Vec::from_iter(acls.iter().map(Acl::filter)) }))
}

/// The value of each quota in a DescribeClientQuotas response.
pub const RATES: &str = "Entries[].Values[].Value";
pub const RATE: f64 = 1_048_576.0;

/// An entry of AlterClientQuotas, for the entity with these types and names. It sets a rate, or removes it.
pub fn quota(entity: &[(&str, &str)], rate: Option<f64>) -> Json {
    json!({
        "Entity": Vec::from_iter(entity.iter().map(|(kind, name)| json!({ "EntityType": kind, "EntityName": name }))),
        "Ops": [{ "Key": "consumer_byte_rate", "Value": rate.unwrap_or_default(), "Remove": rate.is_none() }],
    })
}

pub fn alter_quotas(entries: impl IntoIterator<Item = Json>) -> Step {
    send("AlterClientQuotas", json!({ "Entries": Json::from_iter(entries) }))
}

pub fn has_quota(kind: &str, name: &str, rate: Option<f64>) -> Step {
    let components = json!([{ "EntityType": kind, "MatchType": 0, "Match": name }]);
    send("DescribeClientQuotas", json!({ "Components": components, "Strict": true }))
        .shows(RATES, Vec::from_iter(rate))
        .soon()
}

/// The least number of iterations that SCRAM allows.
pub const ITERATIONS: i64 = 4096;

/// An upsertion of AlterUserScramCredentials, with a password that nobody knows.
pub fn credential(user: &str, iterations: i64) -> Json {
    json!({ "Name": user, "Mechanism": 1, "Iterations": iterations, "Salt": { "hex": "73616c74" }, "SaltedPassword": "$secret" })
}

pub fn create_user(user: &str, iterations: i64) -> Step {
    send("AlterUserScramCredentials", json!({ "Deletions": [], "Upsertions": [credential(user, iterations)] }))
}

pub fn delete_user(user: &str) -> Step {
    send("AlterUserScramCredentials", json!({ "Deletions": [{ "Name": user, "Mechanism": 1 }], "Upsertions": [] }))
}

pub fn describe_user(user: &str) -> Step {
    send("DescribeUserScramCredentials", json!({ "Users": [{ "Name": user }] }))
}

pub fn has_user(user: &str, iterations: i64) -> Step {
    describe_user(user).shows("Results[0].CredentialInfos[].Iterations", [iterations]).soon()
}

pub fn lacks_user(user: &str) -> Step {
    describe_user(user).gets(ErrorCode::RESOURCE_NOT_FOUND).soon()
}
