//! ACLs (KIP-11, KIP-290) and client quotas (KIP-219, KIP-546). ACLs apply only to the guest user.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use serde_json::{Value as Json, json};

use super::{Model, elements, login, text};

// Types of resources.
pub(super) const TOPIC: i64 = 2;
pub(super) const GROUP: i64 = 3;
pub(super) const CLUSTER: i64 = 4;
pub(super) const TRANSACTION: i64 = 5;

// Operations.
const ALL: i64 = 2;
const READ: i64 = 3;
const WRITE: i64 = 4;
pub(super) const CREATE: i64 = 5;
const DELETE: i64 = 6;
const ALTER: i64 = 7;
const DESCRIBE: i64 = 8;
const DESCRIBE_CONFIGS: i64 = 10;
const ALTER_CONFIGS: i64 = 11;

const ANY: i64 = 1;
const DENY: i64 = 2;
const PREFIXED: i64 = 4;

/// Quota settings and throttling state.
#[derive(Debug, Default)]
pub(crate) struct Quotas {
    /// The quotas of each entity.
    set: BTreeMap<String, BTreeMap<String, f64>>,
    /// The time until which each throttled client is muted.
    pub(crate) muted: BTreeMap<String, Instant>,
}

/// Whether a filter matches an ACL.
fn fits(filter: &Json, acl: &Json) -> bool {
    let equal =
        |asked: &str, field: &str| filter[asked].is_null() || filter[asked] == ANY || filter[asked] == acl[field];
    equal("ResourceTypeFilter", "ResourceType")
        && equal("ResourceNameFilter", "ResourceName")
        && equal("PatternTypeFilter", "PatternType")
        && equal("PrincipalFilter", "Principal")
        && equal("HostFilter", "Host")
        && equal("Operation", "Operation")
        && equal("PermissionType", "PermissionType")
}

impl Model {
    /// Whether the user is authorized to perform the current request on this resource.
    pub(super) fn may(&self, kind: i64, name: &str) -> bool {
        let needed = match &*self.api {
            "Produce" | "InitProducerId" => WRITE,
            "Fetch" | "JoinGroup" => READ,
            "DeleteTopics" => DELETE,
            "DescribeConfigs" => DESCRIBE_CONFIGS,
            "AlterConfigs" | "IncrementalAlterConfigs" => ALTER_CONFIGS,
            _ => DESCRIBE,
        };
        self.allows(needed, kind, name)
    }

    /// Whether the user is authorized to perform an operation on this resource.
    pub(super) fn allows(&self, needed: i64, kind: i64, name: &str) -> bool {
        if !self.is_guest {
            return true;
        }
        // Permission to use a resource implies permission to describe it.
        let implied_by: &[i64] = match needed {
            DESCRIBE => &[READ, WRITE, DELETE, ALTER],
            DESCRIBE_CONFIGS => &[ALTER_CONFIGS],
            _ => &[],
        };
        let user = format!("User:{}", login::GUEST);
        let is_about = |acl: &&Json| {
            let pattern = text(acl, "ResourceName");
            let fits = if acl["PatternType"] == PREFIXED { name.starts_with(pattern) } else { name == pattern };
            acl["ResourceType"] == kind && acl["Principal"] == user && fits
        };
        let (denied, allowed): (Vec<&Json>, Vec<&Json>) =
            self.acls.iter().filter(is_about).partition(|acl| acl["PermissionType"] == DENY);
        let names = |acl: &&Json| [ALL, needed].iter().any(|operation| acl["Operation"] == *operation);
        let implies = |acl: &&Json| implied_by.iter().any(|operation| acl["Operation"] == *operation);
        !denied.iter().any(names) && allowed.iter().any(|acl| names(acl) || implies(acl))
    }

    pub(super) fn create_acls(&mut self, asked: &Json) -> Json {
        let create = |acl: &Json| {
            let mut acl = acl.as_object().cloned().unwrap_or_default();
            // Responses use a different name for this field.
            let pattern = acl.remove("ResourcePatternType").unwrap_or_default();
            acl.insert("PatternType".to_owned(), pattern);
            self.acls.push(acl.into());
            json!({ "ErrorCode": 0 })
        };
        json!({ "Results": elements(asked, "Creations").iter().map(create).collect::<Vec<_>>() })
    }

    pub(super) fn describe_acls(&self, asked: &Json) -> Json {
        let resource = |acl: &Json| {
            json!({
                "ResourceType": acl["ResourceType"], "ResourceName": acl["ResourceName"], "PatternType": acl["PatternType"],
                "Acls": [{
                    "Principal": acl["Principal"], "Host": acl["Host"], "Operation": acl["Operation"],
                    "PermissionType": acl["PermissionType"],
                }],
            })
        };
        json!({ "Resources": self.acls.iter().filter(|acl| fits(asked, acl)).map(resource).collect::<Vec<_>>() })
    }

    pub(super) fn delete_acls(&mut self, asked: &Json) -> Json {
        let delete = |filter: &Json| {
            let deleted: Vec<Json> = self.acls.extract_if(.., |acl| fits(filter, acl)).collect();
            json!({ "MatchingAcls": deleted })
        };
        json!({ "FilterResults": elements(asked, "Filters").iter().map(delete).collect::<Vec<_>>() })
    }

    pub(super) fn alter_quotas(&mut self, asked: &Json) -> Json {
        let alter = |entry: &Json| {
            if asked["ValidateOnly"] != true {
                let quotas = self.quotas.set.entry(entry["Entity"].to_string()).or_default();
                for change in elements(entry, "Ops") {
                    match change["Value"].as_f64().filter(|_| change["Remove"] != true) {
                        Some(value) => quotas.insert(text(change, "Key").to_owned(), value),
                        None => quotas.remove(text(change, "Key")),
                    };
                }
            }
            json!({ "ErrorCode": 0, "Entity": entry["Entity"] })
        };
        json!({ "Entries": elements(asked, "Entries").iter().map(alter).collect::<Vec<_>>() })
    }

    /// Supports only filters that match an entity by name, or all entities of a type.
    pub(super) fn describe_quotas(&self, asked: &Json) -> Json {
        let fits = |entity: &Json| {
            elements(asked, "Components").iter().all(|filter| {
                let is_of = |one: &&Json| one["EntityType"] == filter["EntityType"];
                let named = elements(entity, "all").iter().find(is_of);
                named.is_some_and(|one| filter["Match"].is_null() || one["EntityName"] == filter["Match"])
            })
        };
        let set = self.quotas.set.iter().filter(|(_, quotas)| !quotas.is_empty());
        let entry = |(entity, quotas): (&String, &BTreeMap<String, f64>)| {
            let entity: Json = entity.parse().unwrap_or_default();
            let values = quotas.iter().map(|(key, value)| json!({ "Key": key, "Value": value }));
            fits(&json!({ "all": entity })).then(|| json!({ "Entity": entity, "Values": values.collect::<Vec<_>>() }))
        };
        json!({ "Entries": set.filter_map(entry).collect::<Vec<_>>() })
    }

    /// Applies a quota to `bytes` and mutes the client if it is exceeded. Returns the throttle time in milliseconds.
    pub(super) fn throttle(&mut self, quota: &str, bytes: usize) -> u64 {
        /// Apache Kafka's averaging window, in seconds.
        const WINDOW: f64 = 10.0;
        let entity = json!([{ "EntityType": "client-id", "EntityName": self.client }]).to_string();
        let Some(rate) = self.quotas.set.get(&entity).and_then(|quotas| quotas.get(quota)) else { return 0 };
        let over = Duration::from_secs_f64((bytes as f64 / rate - WINDOW).clamp(0.0, WINDOW));
        if !over.is_zero() {
            self.quotas.muted.insert(self.client.clone(), Instant::now() + over);
        }
        u64::try_from(over.as_millis()).unwrap_or_default()
    }

    /// Whether the client is muted because it exceeded a quota.
    pub fn is_muted(&self) -> bool {
        self.quotas.muted.get(&self.client).is_some_and(|until| Instant::now() < *until)
    }
}
