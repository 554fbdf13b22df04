//! ACLs (KIP-11, KIP-290) and client quotas (KIP-219, KIP-546). ACLs apply only to the guest user.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use codec::ErrorCode;
use messages::owned::{create_acls_request::*, create_acls_response::*, delete_acls_request::*};
use messages::owned::{delete_acls_response::*, describe_acls_response::*, *};

use super::{Call, Done, Model, default, each, login, require};

// Types of resources.
pub(super) const TOPIC: i8 = 2;
pub(super) const GROUP: i8 = 3;
pub(super) const CLUSTER: i8 = 4;
pub(super) const TRANSACTION: i8 = 5;

// Operations.
const ALL: i8 = 2;
const READ: i8 = 3;
const WRITE: i8 = 4;
pub(super) const CREATE: i8 = 5;
const DELETE: i8 = 6;
const ALTER: i8 = 7;
const DESCRIBE: i8 = 8;
const DESCRIBE_CONFIGS: i8 = 10;
const ALTER_CONFIGS: i8 = 11;

const ANY: i8 = 1;
const DENY: i8 = 2;
const PREFIXED: i8 = 4;

/// The type and the name of each part of an entity.
type Entity = Vec<(String, Option<String>)>;

/// Quota settings and throttling state.
#[derive(Debug, Default)]
pub struct Quotas {
    set: BTreeMap<Entity, BTreeMap<String, f64>>,
    /// The time until which each throttled client is muted.
    pub muted: BTreeMap<String, Instant>,
}

/// Whether a filter matches an ACL.
fn fits(filter: &DeleteAclsFilter, acl: &AclCreation) -> bool {
    let number = |asked: i8, own: i8| asked == ANY || asked == own;
    let text = |asked: &Option<String>, own: &str| asked.as_ref().is_none_or(|asked| asked == own);
    number(filter.resource_type_filter, acl.resource_type)
        && text(&filter.resource_name_filter, &acl.resource_name)
        && number(filter.pattern_type_filter, acl.resource_pattern_type)
        && text(&filter.principal_filter, &acl.principal)
        && text(&filter.host_filter, &acl.host)
        && number(filter.operation, acl.operation)
        && number(filter.permission_type, acl.permission_type)
}

impl Model {
    /// Checks that the user may send this request for this resource.
    pub(super) fn may(&self, call: &Call, kind: i8, name: &str) -> Done {
        let needed = match call.key {
            ProduceRequest::KEY | InitProducerIdRequest::KEY => WRITE,
            FetchRequest::KEY | JoinGroupRequest::KEY => READ,
            DeleteTopicsRequest::KEY => DELETE,
            DescribeConfigsRequest::KEY => DESCRIBE_CONFIGS,
            AlterConfigsRequest::KEY | IncrementalAlterConfigsRequest::KEY => ALTER_CONFIGS,
            _ => DESCRIBE,
        };
        self.allows(call, needed, kind, name)
    }

    /// Checks that the user may perform an operation on this resource.
    pub(super) fn allows(&self, call: &Call, needed: i8, kind: i8, name: &str) -> Done {
        // Permission to use a resource implies permission to describe it.
        let implied_by: &[i8] = match needed {
            _ if !call.is_guest => return Ok(()),
            DESCRIBE => &[READ, WRITE, DELETE, ALTER],
            DESCRIBE_CONFIGS => &[ALTER_CONFIGS],
            _ => &[],
        };
        let is_about = |acl: &&AclCreation| {
            let fits = name == acl.resource_name
                || acl.resource_pattern_type == PREFIXED && name.starts_with(&acl.resource_name);
            acl.resource_type == kind && acl.principal.strip_prefix("User:") == Some(login::GUEST) && fits
        };
        let (denied, allowed): (Vec<_>, Vec<_>) =
            self.acls.iter().filter(is_about).partition(|acl| acl.permission_type == DENY);
        let names = |acl: &&AclCreation| [ALL, needed].contains(&acl.operation);
        let is_allowed = allowed.iter().any(|acl| names(acl) || implied_by.contains(&acl.operation));
        let denial = match kind {
            TOPIC => ErrorCode::TOPIC_AUTHORIZATION_FAILED,
            GROUP => ErrorCode::GROUP_AUTHORIZATION_FAILED,
            TRANSACTION => ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
            _ => ErrorCode::CLUSTER_AUTHORIZATION_FAILED,
        };
        require(is_allowed && !denied.iter().any(names), denial)
    }

    pub(super) fn create_acls(&mut self, call: &Call, asked: &CreateAclsRequest) -> CreateAclsResponse {
        let done = require(!call.is_guest, ErrorCode::CLUSTER_AUTHORIZATION_FAILED);
        let error_code = ErrorCode::of(&done.map(|()| self.acls.extend_from_slice(&asked.creations)));
        let results = each(&asked.creations, |_| AclCreationResult { error_code, ..default() });
        CreateAclsResponse { results, ..default() }
    }

    pub(super) fn describe_acls(&self, call: &Call, asked: &DescribeAclsRequest) -> DescribeAclsResponse {
        if call.is_guest {
            return DescribeAclsResponse { error_code: ErrorCode::CLUSTER_AUTHORIZATION_FAILED, ..default() };
        }
        let filter = DeleteAclsFilter {
            resource_type_filter: asked.resource_type_filter,
            resource_name_filter: asked.resource_name_filter.clone(),
            pattern_type_filter: asked.pattern_type_filter,
            principal_filter: asked.principal_filter.clone(),
            host_filter: asked.host_filter.clone(),
            operation: asked.operation,
            permission_type: asked.permission_type,
        };
        let resources = self.acls.iter().filter(|acl| fits(&filter, acl)).cloned().map(|acl| {
            let AclCreation { resource_type, resource_name, principal, host, operation, permission_type, .. } = acl;
            let acls = vec![AclDescription { principal, host, operation, permission_type }];
            DescribeAclsResource { resource_type, resource_name, pattern_type: acl.resource_pattern_type, acls }
        });
        DescribeAclsResponse { resources: resources.collect(), ..default() }
    }

    pub(super) fn delete_acls(&mut self, _: &Call, asked: &DeleteAclsRequest) -> DeleteAclsResponse {
        let filter_results = each(&asked.filters, |filter| {
            let deleted = self.acls.extract_if(.., |acl| fits(filter, acl)).map(|acl| {
                let AclCreation { resource_type, resource_name, principal, host, operation, permission_type, .. } = acl;
                let rest = DeleteAclsMatchingAcl { pattern_type: acl.resource_pattern_type, ..default() };
                DeleteAclsMatchingAcl {
                    resource_type,
                    resource_name,
                    principal,
                    host,
                    operation,
                    permission_type,
                    ..rest
                }
            });
            DeleteAclsFilterResult { matching_acls: deleted.collect(), ..default() }
        });
        DeleteAclsResponse { filter_results, ..default() }
    }

    pub(super) fn alter_quotas(&mut self, _: &Call, asked: &AlterClientQuotasRequest) -> AlterClientQuotasResponse {
        use alter_client_quotas_response::{EntityData, EntryData};
        let entries = each(&asked.entries, |entry| {
            let entity = each(&entry.entity, |part| (part.entity_type.clone(), part.entity_name.clone()));
            let quotas = self.quotas.set.entry(entity.clone()).or_default();
            let are_known =
                entry.ops.iter().all(|change| ["_rate", "_percentage"].iter().any(|end| change.key.ends_with(end)));
            let error_code = if are_known { ErrorCode::NONE } else { ErrorCode::INVALID_REQUEST };
            for change in entry.ops.iter().filter(|_| are_known && !asked.validate_only) {
                match change.remove || !change.value.is_finite() {
                    true => quotas.remove(&change.key),
                    false => quotas.insert(change.key.clone(), change.value),
                };
            }
            let parts = entity.into_iter().map(|(entity_type, entity_name)| EntityData { entity_type, entity_name });
            EntryData { entity: parts.collect(), error_code, error_message: super::message(error_code) }
        });
        AlterClientQuotasResponse { entries, ..default() }
    }

    /// Supports only filters that match an entity by name, or all entities of a type.
    pub(super) fn describe_quotas(
        &self,
        _: &Call,
        asked: &DescribeClientQuotasRequest,
    ) -> DescribeClientQuotasResponse {
        use describe_client_quotas_response::{EntityData, EntryData, ValueData};
        let fits = |entity: &Entity| {
            asked.components.iter().all(|filter| {
                let part = entity.iter().find(|(kind, _)| *kind == filter.entity_type);
                part.is_some_and(|(_, name)| filter.r#match.is_none() || *name == filter.r#match)
            })
        };
        let set = self.quotas.set.clone().into_iter().filter(|(entity, quotas)| !quotas.is_empty() && fits(entity));
        let entries = set.map(|(parts, quotas)| EntryData {
            entity: parts
                .into_iter()
                .map(|(entity_type, entity_name)| EntityData { entity_type, entity_name })
                .collect(),
            values: quotas.into_iter().map(|(key, value)| ValueData { key, value }).collect(),
        });
        DescribeClientQuotasResponse { entries: Some(entries.collect()), ..default() }
    }

    /// Applies a quota to `bytes` and mutes the client if it is exceeded. Returns the throttle time in milliseconds.
    pub(super) fn throttle(&mut self, call: &Call, quota: &str, bytes: usize) -> i32 {
        /// Apache Kafka's averaging window, in seconds.
        const WINDOW: f64 = 10.0;
        let entity = vec![("client-id".to_owned(), Some(call.client.clone()))];
        let Some(rate) = self.quotas.set.get(&entity).and_then(|quotas| quotas.get(quota)) else { return 0 };
        let over = Duration::try_from_secs_f64((bytes as f64 / rate - WINDOW).clamp(0.0, WINDOW)).unwrap_or_default();
        if !over.is_zero() {
            self.quotas.muted.insert(call.client.clone(), self.clock.now() + over);
        }
        over.as_millis() as i32
    }

    /// If the client is muted because it exceeded a quota, returns when that ends.
    pub fn muted_until(&self, client: &str) -> Option<Instant> {
        self.quotas.muted.get(client).copied().filter(|until| self.clock.now() < *until)
    }
}
