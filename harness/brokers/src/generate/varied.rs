//! Checks that follow a written case up to one of its steps, and then send something else.
//! See docs/maintainers/generated-cases.md.
//!
//! Each operator proposes variations of each case. Many of them show the same situation, so only one for each situation
//! becomes a check. An id is permanent, so that is the one that `ids.txt` already has, or else the shortest.

// The boundary values:
//
// - A number, also in the header of a batch: The lowest of its type, -1, 0, and the highest.
// - A string: The empty one, and one of about 32 kB.
// - A list, or a field that may be null: No element and null, if real clients send that.
//
// What the variations leave out, and why:
//
// - Fields that select a replica, a session, a principal or the resource of a config, and the producer id 0: Another
//   value could reach other users' data.
// - An empty name of a resource in a request that writes: A faulty broker may take it for all resources.
// - The highest number of partitions, and the longest wait: A broker that obeys would fill its disk, or would be right
//   not to answer.
// - Numbers of one byte: They are codes. The table `refuses` has their undefined values.
// - Cases with a cluster, a login, a shared member, invalid input or long pauses: They need a setup of their own, or
//   take too long.
//
// `next-` has only the first protocol of transactions. The table `states` has the requests of KIP-890.

mod answers;
mod crowds;
mod edges;
mod next;
mod repeats;

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashSet};
use std::sync::LazyLock;

use codec::{ApiVersion, VersionRange};
use serde_json::{Value as Json, json};

use super::in_settings::Extent;
use super::tables::step::version_of;
use super::written::{self, Written};
use crate::case::template::texts_in;
use crate::case::varied::FROM;
use base::case::bundled;

/// A way to go on after the first steps of a case.
struct Variation {
    base: &'static Written,
    version: ApiVersion,
    /// The number of steps of the case that lead to it.
    leading: usize,
    /// The index of the step that it varies or follows.
    step: usize,
    /// The start of its id.
    name: String,
    /// Variations with the same situation show the same.
    situation: String,
    /// The sample has one in so many of its kind.
    sampled_one_in: u32,
    /// Completes the check, which has the leading steps so far.
    complete: Box<dyn Fn(&mut Check) + Send + Sync>,
}

/// A check while an operator writes it.
struct Check {
    /// The case as a file has it.
    case: Json,
    /// Its id without role and version.
    key: String,
}

static CHOSEN: LazyLock<Vec<Variation>> = LazyLock::new(|| {
    let recorded = bundled::text("ids.txt").lines().filter_map(|line| line.split(' ').next()?.strip_prefix("broker/"));
    let recorded = HashSet::<&str>::from_iter(recorded);
    let mut by_situation: BTreeMap<String, Vec<Variation>> = BTreeMap::new();
    for base in written::all().iter().filter(|base| base.can_be_varied()) {
        for variation in [edges::of(base), next::of(base), crowds::of(base), repeats::of(base)].into_iter().flatten() {
            by_situation.entry(variation.situation.clone()).or_default().push(variation);
        }
    }
    let choose = |mut alike: Vec<Variation>| {
        alike.sort_by_cached_key(|one| (!recorded.contains(&*one.key()), one.rank()));
        alike.into_iter().next()
    };
    by_situation.into_values().filter_map(choose).collect()
});

/// Returns each check with its API.
pub(crate) fn cases(extent: Extent, select: &dyn Fn(&str) -> bool) -> Vec<(&'static str, Json)> {
    let is_taken = |one: &&Variation| {
        let is_sampled = crc32fast::hash(one.key().as_bytes()).is_multiple_of(one.sampled_one_in);
        (extent == Extent::All || is_sampled) && select(&written::id(one.base.api, one.version, &one.slug()))
    };
    CHOSEN.iter().filter(is_taken).map(|one| (one.base.api, one.to_case())).collect()
}

impl Variation {
    fn slug(&self) -> String {
        format!("{}{FROM}{}", self.name, self.base.slug())
    }

    fn key(&self) -> String {
        format!("{}/{}", cases::kebab(self.base.api), self.slug())
    }

    /// The best is about the API of its step, and has the version that most brokers have, something to lose, and few
    /// steps. A step that expects much has much to return.
    fn rank(&self) -> impl Ord + use<> {
        let usual = version_of(self.base.api).map_or(0, |(_, version)| version);
        let (earlier, step) = (&self.base.steps()[..self.step], &self.base.steps()[self.step]);
        let has_state = self.base.case["given"]["records"].is_array()
            || earlier.iter().any(|step| self.base.changes_state(step) && written::succeeds(step));
        let is_aside = self.base.api_of(step) != self.base.api;
        let expected = Reverse(step["expect"].as_object().map_or(0, |paths| paths.len()));
        (is_aside, self.version.0.abs_diff(usual), !has_state, self.leading, expected, self.base.slug())
    }

    fn to_case(&self) -> Json {
        let base = &self.base.case;
        let mut case = json!({
            "id": self.slug(),
            "versions": VersionRange::new(self.version, self.version).to_string(),
            "level": "observed",
            "consent": "writes",
            "cite": [format!("{}Request", self.base.api)],
            "given": base.get("given").cloned().unwrap_or_else(|| json!({})),
            "needs": base.get("needs").cloned().unwrap_or_else(|| json!({})),
            "steps": Json::from_iter(self.base.steps()[..self.leading].iter().map(as_precondition)),
            "variants": self.leading_variants(),
            "finally": base.get("finally").cloned().unwrap_or_else(|| json!([])),
        });
        case["given"].as_object_mut().map(|given| given.remove("settings"));
        let mut check = Check { case, key: self.key() };
        (self.complete)(&mut check);
        check.drop_cleanup_without_values(self.base);
        check.case
    }

    fn leading_variants(&self) -> Json {
        let last = self.base.steps().len() - 1;
        let with_step = |variant: &Json| {
            let (step, mut variant) = (variant["step"].as_u64().map_or(last, |step| step as usize), variant.clone());
            variant["step"] = step.into();
            (step < self.leading).then_some(variant)
        };
        self.base.case["variants"].as_array().into_iter().flatten().filter_map(with_step).collect()
    }
}

/// The written case judges its own steps.
fn as_precondition(step: &Json) -> Json {
    let mut step = step.clone();
    if step["pipelined"] != true {
        step["needs"] = true.into();
    }
    step
}

impl Check {
    fn list(&mut self, key: &str) -> &mut Vec<Json> {
        self.case[key].as_array_mut().expect("a check has this list")
    }

    /// Gives the check a scratch topic or group, if the case has none.
    fn provide(&mut self, resource: &str, plain: Json) {
        if self.case["given"][resource].is_null() {
            self.case["given"][resource] = plain;
        }
    }

    /// Adds the last step, which expects what Apache Kafka has answered.
    fn end_with(&mut self, mut step: Json, api: &str, is_hostile: bool) {
        let mut expected = answers::expectations(&self.key, api, is_hostile).into_iter();
        step["expect"] = expected.next().unwrap_or_else(|| json!({}));
        self.list("steps").push(step);
        let others = expected.map(|expect| json!({ "expect": expect, "note": "another answer that is right" }));
        self.list("variants").extend(others);
        if is_hostile {
            self.case["consent"] = "hostile".into();
        }
    }

    /// Drops each cleanup step that needs a value from a step that the check lacks.
    fn drop_cleanup_without_values(&mut self, base: &Written) {
        let own = Vec::from_iter(self.list("steps").iter().flat_map(written::kept_by));
        let lost = Vec::from_iter(base.steps().iter().flat_map(written::kept_by).filter(|name| !own.contains(name)));
        self.list("finally").retain(|step| texts_in(step).iter().all(|text| lost.iter().all(|name| name != text)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_answer_is_of_a_check_and_few_checks_lack_one() {
        let keys = HashSet::<String>::from_iter(CHOSEN.iter().map(Variation::key));
        assert_eq!(keys.len(), CHOSEN.len(), "two variations have one id");
        assert_eq!(answers::keys().find(|key| !keys.contains(*key)), None);
        // Apache Kafka answers a few only with a retriable error, or late.
        let due = keys.iter().filter(|key| key.contains("/edge-") || key.contains("/next-")).count();
        assert!(due - answers::keys().count() < due / 50, "run tools/answers");
    }

    #[test]
    fn a_producer_commits_offsets_only_inside_its_transaction() {
        // Any other such commit can leave a transaction open for ever in a partition that all groups share.
        for one in CHOSEN.iter().filter(|one| one.name.starts_with("next-offset-by-producer")) {
            let apis = one.base.steps()[..one.leading].iter().map(|step| one.base.api_of(step));
            assert!(apis.into_iter().any(|api| api == "AddOffsetsToTxn"), "{}", one.key());
        }
        assert!(CHOSEN.iter().any(|one| one.name.starts_with("next-offset-by-producer")));
    }
}
