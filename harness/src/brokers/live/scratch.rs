//! Lists and deletes the topics, groups, ACLs and quotas that runs create on an external broker.
//!
//! The name of each contains the id of its run. Transactional ids are not covered: the protocol cannot delete them, and
//! the broker expires them.

use codec::{ApiVersion, VersionRange};
use serde_json::{Value as Json, json};
use show::text::counted;

use super::LiveBroker;
use super::own_request::{
    ALTER_CLIENT_QUOTAS, CONSUMER_GROUP_DESCRIBE, CONSUMER_GROUP_HEARTBEAT, DELETE_ACLS, DELETE_GROUPS, DELETE_TOPICS,
    DESCRIBE_ACLS, DESCRIBE_CLIENT_QUOTAS, DESCRIBE_GROUPS, LEAVE_GROUP, LIST_GROUPS, METADATA,
};

const UNKNOWN_TOPIC_OR_PARTITION: i64 = 3;
const NON_EMPTY_GROUP: i64 = 68;
const GROUP_ID_NOT_FOUND: i64 = 69;

/// The kinds of resource that cases create.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Topic,
    Group,
    Acl,
    Quota,
}

impl Kind {
    pub const ALL: [Kind; 4] = [Kind::Topic, Kind::Group, Kind::Acl, Kind::Quota];

    fn noun(self) -> &'static str {
        match self {
            Kind::Topic => "topic",
            Kind::Group => "group",
            Kind::Acl => "ACL",
            Kind::Quota => "quota",
        }
    }
}

/// A resource that a run created.
pub(super) struct Scratch {
    kind: Kind,
    name: String,
    /// The id of that run.
    pub run: String,
    /// Its entry in the broker's list.
    entry: Json,
}

/// Returns an id for a run that starts now: the time in milliseconds, in hex.
pub fn new_run_id() -> String {
    format!("{:x}", chrono::Utc::now().timestamp_millis())
}

/// Returns the prefix for the names of scratch resources. `case` distinguishes the cases of one run.
pub fn scratch_prefix(run: Option<&str>, case: [u8; 6]) -> String {
    format!("conform{}-{}", run.map(|id| format!("-{id}")).unwrap_or_default(), codec::hex(&case))
}

/// Returns the run id in a name that starts with a [`scratch_prefix`].
fn run_of(name: &str) -> Option<&str> {
    let (run, rest) = name.strip_prefix("conform-")?.split_once('-')?;
    let is_hex = |text: &str| text.bytes().all(|byte| byte.is_ascii_hexdigit());
    (run.len() == 11 && is_hex(run) && is_hex(rest.get(..12)?)).then_some(run)
}

/// Counts resources by kind, as in `2 topics, 1 group`.
pub(super) fn summary(resources: &[Scratch]) -> String {
    let of_kind = |kind: Kind| {
        let count = resources.iter().filter(|resource| resource.kind == kind).count();
        (count > 0).then(|| counted(count, kind.noun()))
    };
    Kind::ALL.into_iter().filter_map(of_kind).collect::<Vec<_>>().join(", ")
}

/// Returns a filter for all ACLs of the resources with this name. Null matches every name.
fn acl_filter(name: Option<&str>) -> Json {
    const ANY: i8 = 1;
    json!({
        "ResourceTypeFilter": ANY, "ResourceNameFilter": name, "PatternTypeFilter": ANY, "PrincipalFilter": null,
        "HostFilter": null, "Operation": ANY, "PermissionType": ANY,
    })
}

fn elements(list: &Json) -> impl Iterator<Item = &Json> {
    list.as_array().into_iter().flatten()
}

impl LiveBroker<'_> {
    /// Lists the scratch resources of all runs. Also returns whether the broker answered every request.
    pub(super) fn list_scratch(&self, kinds: &[Kind]) -> (Vec<Scratch>, bool) {
        // To list all topics, version 0 uses an empty list and later versions use null.
        let all_topics = if self.highest(METADATA) == Some(ApiVersion(0)) { json!([]) } else { Json::Null };
        let (mut found, mut complete) = (Vec::new(), true);
        for &kind in kinds {
            let (api, request, list, name) = match kind {
                Kind::Topic => (METADATA, json!({ "Topics": all_topics }), "Topics", "/Name"),
                Kind::Group => (LIST_GROUPS, json!({}), "Groups", "/GroupId"),
                Kind::Acl => (DESCRIBE_ACLS, acl_filter(None), "Resources", "/ResourceName"),
                Kind::Quota => (DESCRIBE_CLIENT_QUOTAS, json!({}), "Entries", "/Entity/0/EntityName"),
            };
            let response = self.response(api, &request);
            complete &= !response.is_null() || self.highest(api).is_none();
            found.extend(elements(&response[list]).filter_map(|entry| {
                let name = entry.pointer(name)?.as_str()?;
                Some(Scratch { kind, run: run_of(name)?.to_owned(), name: name.to_owned(), entry: entry.clone() })
            }));
        }
        (found, complete)
    }

    /// Deletes resources. Returns the deleted ones, and those that may still exist.
    pub(super) fn delete_scratch(&self, resources: Vec<Scratch>) -> (Vec<Scratch>, Vec<Scratch>) {
        let waits = self.waits();
        // Stop at the first timeout, because there may be hundreds of resources.
        resources.into_iter().partition(|resource| self.waits() == waits && self.delete(resource))
    }

    fn delete(&self, Scratch { kind, name, entry, .. }: &Scratch) -> bool {
        match kind {
            Kind::Topic => self.delete_topic(name),
            Kind::Group => self.delete_group(name),
            Kind::Acl => {
                let request = json!({ "Filters": [acl_filter(Some(name))] });
                self.response(DELETE_ACLS, &request)["FilterResults"][0]["ErrorCode"] == 0
            }
            Kind::Quota => {
                let remove = |value: &Json| json!({ "Key": value["Key"], "Remove": true });
                let removals: Json = elements(&entry["Values"]).map(remove).collect();
                let request = json!({ "Entries": [{ "Entity": entry["Entity"], "Ops": removals }] });
                self.response(ALTER_CLIENT_QUOTAS, &request)["Entries"][0]["ErrorCode"] == 0
            }
        }
    }

    /// Deletes the scratch topics of the cases in `work` in batches. For Apache Kafka, each deletion is an update of
    /// every group coordinator, however many topics it names.
    pub fn deleting_in_batches(&self, work: impl FnOnce()) {
        self.used_topics.replace(Some(Vec::new()));
        work();
        let rest = self.used_topics.take().unwrap_or_default();
        if !rest.is_empty() && !self.is_gone() && self.given_up().is_none() {
            self.delete_topics(&rest);
        }
    }

    /// Deletes the scratch topic of a case, now or with the next batch.
    pub(super) fn discard_topic(&self, name: String) {
        const BATCH: usize = 10;
        let Some(used) = &mut *self.used_topics.borrow_mut() else {
            self.delete_topic(&name);
            return;
        };
        used.push(name);
        if used.len() == BATCH {
            self.delete_topics(&std::mem::take(used));
        }
    }

    /// Deletes a topic, and returns whether it is gone.
    pub(super) fn delete_topic(&self, name: &str) -> bool {
        let error = self.delete_topics(&[name.to_owned()])["Responses"][0]["ErrorCode"].as_i64();
        matches!(error, Some(0 | UNKNOWN_TOPIC_OR_PARTITION))
    }

    /// Deletes topics. Returns the body of the response, or null if there is none.
    pub(super) fn delete_topics(&self, names: &[String]) -> Json {
        // Topics are a list of strings up to version 5, and a list of structs from version 6 (KIP-516).
        let by_name = VersionRange::new(ApiVersion(0), ApiVersion(5));
        let structs = || names.iter().map(|name| json!({ "Name": name })).collect::<Json>();
        let deleted = match self.advertised(DELETE_TOPICS).intersect(by_name).highest() {
            Some(version) => self.ask_at(DELETE_TOPICS, version, &json!({ "TopicNames": names, "TimeoutMs": 5000 })),
            None => self.ask(DELETE_TOPICS, &json!({ "Topics": structs(), "TimeoutMs": 5000 })),
        };
        deleted.map(|deleted| deleted.body).unwrap_or_default()
    }

    /// Deletes a group, and returns whether it is gone. Members stay until their session expires, so it removes them.
    pub(super) fn delete_group(&self, group: &str) -> bool {
        let delete =
            || self.response(DELETE_GROUPS, &json!({ "GroupsNames": [group] }))["Results"][0]["ErrorCode"].as_i64();
        let mut error = delete();
        if error == Some(NON_EMPTY_GROUP) {
            let classic = self.response(DESCRIBE_GROUPS, &json!({ "Groups": [group] }));
            for member in elements(&classic["Groups"][0]["Members"]) {
                self.remove_member(group, &member["MemberId"]);
            }
            let consumer = self.response(CONSUMER_GROUP_DESCRIBE, &json!({ "GroupIds": [group] }));
            for member in elements(&consumer["Groups"][0]["Members"]) {
                // Epoch -1 leaves the group (KIP-848). Members of the classic protocol may be in it too.
                let leave = json!({ "GroupId": group, "MemberId": member["MemberId"], "MemberEpoch": -1 });
                if self.response(CONSUMER_GROUP_HEARTBEAT, &leave)["ErrorCode"] != 0 {
                    self.remove_member(group, &member["MemberId"]);
                }
            }
            error = delete();
        }
        matches!(error, Some(0 | GROUP_ID_NOT_FOUND))
    }

    /// Removes a member of the classic group protocol from its group.
    pub(super) fn remove_member(&self, group: &str, id: &Json) {
        self.response(LEAVE_GROUP, &json!({ "GroupId": group, "MemberId": id, "Members": [{ "MemberId": id }] }));
    }

    /// Returns the body of the response to a request, or null if there is none.
    fn response(&self, api: &str, request: &Json) -> Json {
        self.ask_fitting(api, request).map(|asked| asked.body).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_scratch_names_belong_to_a_run() {
        let run = new_run_id();
        let prefix = scratch_prefix(Some(&run), [7; 6]);
        for name in [prefix.clone(), format!("{prefix}-topic"), format!("{prefix:x<249}")] {
            assert_eq!(run_of(&name), Some(&*run), "{name}");
        }
        for name in ["conform-to-this", &format!("conform-{run}-orders-europe"), &scratch_prefix(None, [7; 6])] {
            assert_eq!(run_of(name), None, "{name}");
        }
    }
}
