//! A session case as a file has it. See docs/maintainers/session-cases.md.

use std::collections::{BTreeMap, BTreeSet};

use codec::{ErrorCode, Protocol};
use contract::Dialect;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Map, Value as Json, json};

use super::damage::Damage;
use super::fault::{Effect, Fault, Lasts};
use super::part::Part;
use super::plan::{Due, Login, Plan, Step, Traffic};
use super::works::Work;
use super::{HARM, SessionCase, errors, faults, lint, troubles};
use crate::server::model::Change;
use base::case::Lint;
use base::case::file::{self, Head, Wrong, at};
use base::peer::session::Feature;
use base::rows::{Basis, Origin, Role};

/// The keys beside those of a [`Head`]. One that is absent has the value that is usual for the work.
#[derive(Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
struct WrittenPlan {
    work: Work,
    faults: Option<Vec<Json>>,
    expect: Option<Due>,
    steps: Option<Vec<Json>>,
    #[serde(default)]
    settings: Map<String, Json>,
    #[serde(default)]
    needs: BTreeSet<Feature>,
    login: Option<Login>,
    work_ms: Option<u64>,
    transaction_version: Option<u8>,
    topics: Option<usize>,
    partitions: Option<i32>,
    traffic: Option<Traffic>,
    release: Option<String>,
    #[serde(default)]
    dialect: Dialect,
    #[serde(default)]
    needs_deviation: bool,
    committed: Option<BTreeMap<i32, i64>>,
    #[serde(default)]
    log: Vec<Json>,
    breaks: Option<BTreeSet<i64>>,
    #[serde(default)]
    cuts: bool,
    #[serde(default)]
    needs_version: bool,
    #[serde(default)]
    quiet: bool,
}

#[derive(Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct WrittenFault {
    api: String,
    /// A name or a number.
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<Json>,
    #[serde(default, skip_serializing_if = "is_default")]
    close: bool,
    #[serde(default, skip_serializing_if = "is_default")]
    silent: bool,
    #[serde(default, skip_serializing_if = "is_default")]
    queued: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    delay_ms: Option<u64>,
    #[serde(default, skip_serializing_if = "is_default")]
    applied: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    times: Option<usize>,
    #[serde(skip_serializing_if = "Option::is_none")]
    for_ms: Option<u64>,
    #[serde(default, skip_serializing_if = "is_default")]
    until_reported: bool,
    #[serde(default, skip_serializing_if = "is_default")]
    since_version: i16,
    #[serde(default, skip_serializing_if = "is_default")]
    skip: u32,
    /// Absent for the change that makes the error true, and null for none.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    change: Option<Option<Change>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    afterwards: Option<Change>,
    #[serde(skip_serializing_if = "Option::is_none")]
    after_fault: Option<usize>,
    #[serde(default, skip_serializing_if = "is_default")]
    same_node: bool,
    #[serde(default, skip_serializing_if = "is_default")]
    optional: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    node: Option<i32>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    meanwhile: Vec<Step>,
    #[serde(skip_serializing_if = "Option::is_none")]
    part: Option<Part>,
    #[serde(skip_serializing_if = "Option::is_none")]
    damage: Option<Damage>,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

fn present<'de, D: Deserializer<'de>, T: Deserialize<'de>>(from: D) -> Result<Option<T>, D::Error> {
    T::deserialize(from).map(Some)
}

/// Whether a client case is a session, and not a single call.
pub fn is_session(case: &Json) -> bool {
    case.get("work").is_some() || case.get("faults").is_some()
}

/// Loads and lints the sessions in files of client cases.
pub fn load(files: &[(&str, &str)], protocol: &Protocol) -> Result<Vec<SessionCase>, Vec<Lint>> {
    // Few files have one, and parsing all would slow every command.
    let may_have_one = |text: &str| text.contains("\"work\"") || text.contains("\"faults\"");
    let files = Vec::from_iter(files.iter().copied().filter(|(_, text)| may_have_one(text)));
    file::load_some(&files, protocol, is_session, &read, &|_, case| lint::of_written(protocol, case))
}

pub fn read(file: &str, api: &str, json: &Json) -> Result<SessionCase, Wrong> {
    let mut json = json.as_object().cloned().unwrap_or_default();
    let work = at("work", json.get("work").ok_or("name the kind of work, such as \"idempotent\" or \"group\""))?;
    let work = at("work", Work::deserialize(work))?;
    json.entry("requires").or_insert_with(|| format!("{} {}.", work.named().1, work.goal()).into());
    json.entry("cite").or_insert_with(|| json!(["guide:error-codes"]));
    if json.entry("level").or_insert_with(|| "must".into()) == "must" && !json.contains_key("stated") {
        json.entry("harm").or_insert_with(|| HARM.into());
    }
    let head = Head::take(Role::Client, file, api, &mut json)?;
    let plan = at("", WrittenPlan::deserialize(Json::Object(json)))?.into_plan()?;
    let of_plan = || Origin::Session { work: plan.work.named().0.into(), trouble: head.slug.as_str().into() };
    let origin = if head.origin.is_bundled() { of_plan() } else { Origin::Own };
    Ok(SessionCase::new(Head { origin, ..head }, plan).hashed())
}

/// Reads each element of a list, so that an error has its index.
fn each<T>(key: &str, list: &[Json], read: impl Fn(&Json) -> anyhow::Result<T>) -> Result<Vec<T>, Wrong> {
    list.iter().enumerate().map(|(index, json)| at(format!("{key}[{index}]"), read(json))).collect()
}

impl WrittenPlan {
    fn into_plan(self) -> Result<Plan, Wrong> {
        let faults =
            each("faults", &self.faults.unwrap_or_default(), |json| WrittenFault::deserialize(json)?.try_into())?;
        if self.expect.is_none() && !faults.is_empty() {
            return at("expect", Err("say what the client does: retry, refresh, rejoin, abort, report or either"));
        }
        if !matches!(self.transaction_version, None | Some(1 | 2)) {
            return at("transaction_version", Err("must be 1 or 2"));
        }
        let steps = match &self.steps {
            Some(steps) => each("steps", steps, |json| Ok(Step::deserialize(json)?))?,
            None => faults::usual_steps(self.work, &faults),
        };
        let usual = troubles::with_faults(self.work.blank(), faults, self.expect.unwrap_or_default());
        let runs = steps.iter().any(|step| matches!(step, Step::Run(_)));
        let mut plan = Plan {
            steps,
            topics: self.topics.unwrap_or(usual.topics),
            traffic: self.traffic.or(runs.then(Traffic::default)),
            release: self.release,
            dialect: self.dialect,
            is_about_deviation: self.needs_deviation,
            login: self.login.or(usual.login),
            work_ms: self.work_ms,
            has_new_transactions: self.transaction_version == Some(2),
            partitions: self.partitions.unwrap_or(usual.partitions),
            committed: self.committed.unwrap_or(usual.committed),
            log: self.log,
            breaks: self.breaks.unwrap_or(usual.breaks),
            cuts: self.cuts,
            is_about_version: self.needs_version,
            is_quiet: self.quiet,
            ..usual
        };
        plan.settings.extend(self.settings);
        let used = plan.used_features();
        plan.needs.extend(self.needs.into_iter().chain(used));
        Ok(plan)
    }
}

impl TryFrom<WrittenFault> for Fault {
    type Error = anyhow::Error;

    fn try_from(written: WrittenFault) -> anyhow::Result<Fault> {
        let effect = match (&written.error, written.close, written.silent, written.delay_ms) {
            (None, false, false, None) if let Some(damage) = written.damage.filter(|_| !written.queued) => {
                Effect::Damage(damage)
            }
            _ if written.damage.is_some() => anyhow::bail!("damage goes with no other fault"),
            (None, false, false, delay) if written.queued && delay.is_some() != written.for_ms.is_some() => {
                Effect::Queued
            }
            _ if written.queued => {
                anyhow::bail!("queued needs either delay_ms or for_ms, and goes with no other fault")
            }
            (Some(error), false, false, _) => Effect::Error(code_of(error)?.0),
            (None, true, false, _) => Effect::Close,
            (None, false, true, None) => Effect::Never,
            (None, false, false, Some(_)) => Effect::Late,
            _ => {
                anyhow::bail!(
                    "set one of error, close, silent, damage and delay_ms. An error or a close may also have a delay"
                )
            }
        };
        let lasts = match (written.times, written.for_ms, written.until_reported) {
            (None | Some(1), None, false) => Lasts::Once,
            (Some(times), None, false) => Lasts::Times(times),
            (None, Some(time), false) => Lasts::Millis(time),
            (None, None, true) => Lasts::UntilReported,
            _ => anyhow::bail!("set only one of times, for_ms and until_reported"),
        };
        let usual = Fault::new(&written.api, effect);
        Ok(Fault {
            delay_ms: written.delay_ms,
            is_applied: written.applied || usual.is_applied,
            lasts,
            since: written.since_version,
            skip: written.skip,
            change: written.change.unwrap_or_else(|| usual_change(&usual)),
            afterwards: written.afterwards,
            after: written.after_fault,
            is_at_same_node: written.same_node,
            is_optional: written.optional,
            node: written.node,
            meanwhile: written.meanwhile,
            part: written.part,
            ..usual
        })
    }
}

fn code_of(error: &Json) -> anyhow::Result<ErrorCode> {
    let code = error.as_str().map_or_else(|| i16::deserialize(error).ok().map(ErrorCode), errors::named);
    code.filter(|code| *code != ErrorCode::NONE)
        .ok_or_else(|| anyhow::anyhow!("{error} is no error: give a name such as \"NOT_COORDINATOR\", or a code"))
}

/// The change that makes the error of a fault true.
fn usual_change(fault: &Fault) -> Option<Change> {
    errors::find(&fault.api)?.errors.iter().find(|row| Some(row.code) == fault.error())?.behind()
}

impl From<&Fault> for WrittenFault {
    fn from(fault: &Fault) -> WrittenFault {
        WrittenFault {
            api: fault.api.clone(),
            error: fault.error().map(|code| code.name().map_or(code.0.into(), Json::from)),
            close: fault.effect == Effect::Close,
            silent: fault.effect == Effect::Never,
            queued: fault.effect == Effect::Queued,
            delay_ms: fault.delay_ms,
            applied: fault.is_applied && !matches!(fault.effect, Effect::Queued | Effect::Damage(_)),
            times: if let Lasts::Times(times) = fault.lasts { Some(times) } else { None },
            for_ms: if let Lasts::Millis(time) = fault.lasts { Some(time) } else { None },
            until_reported: fault.lasts == Lasts::UntilReported,
            since_version: fault.since,
            skip: fault.skip,
            change: fault.change.or(usual_change(fault)).map(|_| fault.change),
            afterwards: fault.afterwards,
            after_fault: fault.after,
            same_node: fault.is_at_same_node,
            optional: fault.is_optional,
            node: fault.node,
            meanwhile: fault.meanwhile.clone(),
            part: fault.part,
            damage: fault.damage(),
        }
    }
}

impl SessionCase {
    /// The case as a file would have it, with all its steps and settings.
    pub fn to_json(&self) -> Json {
        let (head, plan, usual) = (&self.head, self.plan.clone(), self.plan.work.blank());
        let written = WrittenPlan {
            work: plan.work,
            faults: Some(plan.faults.iter().map(|fault| json!(WrittenFault::from(fault))).collect()),
            expect: Some(plan.due),
            steps: Some(plan.steps.iter().map(|step| json!(step)).collect()),
            login: plan.login,
            work_ms: plan.work_ms,
            transaction_version: plan.has_new_transactions.then_some(2),
            topics: (plan.topics != usual.topics).then_some(plan.topics),
            traffic: plan.traffic,
            release: plan.release,
            dialect: plan.dialect,
            needs_deviation: plan.is_about_deviation,
            partitions: (plan.partitions != usual.partitions).then_some(plan.partitions),
            committed: (plan.committed != usual.committed).then_some(plan.committed),
            breaks: (plan.breaks != usual.breaks).then_some(plan.breaks),
            settings: plan.settings,
            needs: plan.needs,
            log: plan.log,
            cuts: plan.cuts,
            needs_version: plan.is_about_version,
            quiet: plan.is_quiet,
        };
        let head = json!({
            "id": head.slug, "versions": head.versions.to_string(), "level": head.level, "cite": head.cite,
            "requires": head.requires,
            "stated": head.basis == Some(Basis::Stated),
            "harm": if let Some(Basis::Harm(harm)) = &head.basis { Some(harm) } else { None },
        });
        let is_set = |(key, value): &(String, Json)| {
            // An empty list of these is not their default.
            let may_be_empty = ["breaks", "committed"].contains(&&**key);
            !value.is_null() && *value != false && (may_be_empty || *value != json!([]) && *value != json!({}))
        };
        [head, json!(written)].iter().filter_map(Json::as_object).flat_map(Map::clone).filter(is_set).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_generated_case_reads_back_as_it_is() {
        for case in super::super::all() {
            let read = read(&case.head.file, &case.head.api, &case.to_json()).unwrap();
            assert_eq!(
                format!("{:?}", Head { origin: case.head.origin.clone(), ..read.head }),
                format!("{:?}", case.head)
            );
            assert_eq!((json!(read.plan), &read.plan.faults), (json!(case.plan), &case.plan.faults));
        }
    }

    fn loaded(keys: Json) -> Result<SessionCase, String> {
        let mut case = json!({ "id": "session-mine", "versions": "4", "work": "commit", "expect": "retry" });
        case.as_object_mut().unwrap().extend(keys.as_object().unwrap().clone());
        let file = json!({ "api": "EndTxn", "cases": [case] }).to_string();
        let cases = load(&[("mine.json", &file)], definitions::bundled());
        cases.map(|mut cases| cases.remove(0)).map_err(|lints| lints[0].to_string())
    }

    #[test]
    fn an_error_brings_the_change_that_makes_it_true_unless_the_case_says_otherwise() {
        let faults = json!([
            { "api": "EndTxn", "error": "NOT_COORDINATOR" },
            { "api": "EndTxn", "error": 16, "change": null },
        ]);
        let changes = loaded(json!({ "faults": faults })).unwrap().plan.faults.into_iter().map(|fault| fault.change);
        assert_eq!(Vec::from_iter(changes), [Some(Change::MoveCoordinators), None]);
    }

    #[test]
    fn each_key_of_a_second_fault_is_in_the_hash() {
        let keys = json!({ "api": "Produce", "error": 14, "delay_ms": 5, "applied": true, "times": 2, "for_ms": 9,
            "until_reported": true, "since_version": 2, "skip": 1, "change": "fence", "same_node": false,
            "optional": false, "after_fault": 0, "afterwards": "fence" });
        let hash = |(key, value): (&String, &Json)| {
            let mut second =
                json!({ "api": "EndTxn", "error": 51, "after_fault": 0, "same_node": true, "optional": true });
            second[key] = value.clone();
            loaded(json!({ "faults": [{ "api": "EndTxn", "applied": true, "close": true }, second] }))
                .unwrap()
                .head
                .sends
        };
        let keys = keys.as_object().unwrap();
        assert_eq!(BTreeSet::from_iter(keys.iter().map(hash)).len(), keys.len());
    }

    #[test]
    fn a_mistake_is_named_with_its_place() {
        let open = json!({ "open": "producer" });
        let stop = json!({ "change": "stop-node" });
        let close = json!([{ "api": "EndTxn", "close": true }]);
        for (keys, words) in [
            (json!({ "id": "mine" }), "start the id"),
            (json!({ "id": "session-commit" }), "a bundled case has this id"),
            (json!({ "versions": "4+" }), "versions must lie within"),
            (json!({ "work": "nap" }), "work: unknown variant"),
            (json!({ "faults": close, "expect": null }), "expect: say what"),
            (json!({ "faults": close, "steps": [open] }), "add the step \"arm\""),
            (json!({ "faults": [{ "api": "EndTxn" }] }), "faults[0]: set one of"),
            (json!({ "faults": [{ "api": "EndTx", "close": true }] }), "faults[0]: a session has no EndTx request"),
            (json!({ "faults": [{ "api": "EndTxn", "error": "NO" }] }), "is no error"),
            (json!({ "faults": [{ "api": "EndTxn", "close": true, "after_fault": 0 }] }), "an earlier fault"),
            (
                json!({ "faults": [{ "api": "EndTxn", "close": true, "change": "recreate" }] }),
                "make this change a step",
            ),
            (json!({ "steps": [] }), "no step opens"),
            (json!({ "steps": ["flush"] }), "steps[0]: this step needs {\"open\":\"producer\"}"),
            (json!({ "steps": [open, "send"] }), "steps[1]: this work sends records only in"),
            (json!({ "steps": [open, { "pause": 60_001 }] }), "at most 60000 ms"),
            (json!({ "steps": [open, stop, stop, stop] }), "steps[3]: one node must stay"),
            (json!({ "work": "group", "steps": [{ "open": "consumer" }, "drain"] }), "\"subscribe\" before it"),
            (json!({ "settings": { "bootstrap": "elsewhere" } }), "settings.bootstrap: unknown setting"),
            (json!({ "settings": { "transactional_id": "mine" } }), "`work` decides this"),
            (json!({ "partitions": 0 }), "partitions must be"),
            (json!({ "release": "1.0.0" }), "release must be one of 2.4.1, "),
            (json!({ "release": "2.4.1" }), "versions must lie within 0-1"),
            (json!({ "steps": [open, { "volume": { "records": 20_000 } }] }), "steps[1]: a volume is"),
            (json!({ "steps": [open, { "change": { "outage": 60_001 } }] }), "steps[1]: a time must be at most"),
            (json!({ "settings": { "end_events": 1 } }), "must be true or false"),
            (json!({ "dialect": { "caps": { "Fetc": "4" } } }), "dialect: there is no API"),
            (json!({ "dialect": { "limits": { "size": 1 } } }), "is no limit"),
            (
                json!({ "dialect": { "deviations": [{ "field": "Metadata.Brokers.Port", "class": "0" }] } }),
                "cannot show",
            ),
            (json!({ "needs_deviation": true }), "needs a deviation"),
            (json!({ "faults": [{ "api": "EndTxn", "error": 15, "part": "topic" }] }), "EndTxn has no such part"),
            (json!({ "faults": [{ "api": "Produce", "close": true, "part": "topic" }] }), "part needs an error"),
            (json!({ "faults": [{ "api": "EndTxn", "damage": "magic" }] }), "only a Fetch response"),
            (json!({ "faults": [{ "api": "EndTxn", "damage": "size", "close": true }] }), "damage goes with no"),
            (json!({ "topics": 0 }), "topics must be"),
            (json!({ "traffic": { "records": 0 } }), "traffic.records must be"),
            (json!({ "traffic": { "records": 100, "bytes": 1_000_000 } }), "traffic is at most"),
            (json!({ "topics": 2, "steps": [open, { "change": "recreate" }] }), "needs a session with one topic"),
            (json!({ "settings": { "assignor": "mine" } }), "must be one of range"),
            (json!({ "faults": [{ "api": "EndTxn", "queued": true }] }), "queued needs either"),
            (json!({ "faults": [{ "api": "EndTxn", "queued": true, "delay_ms": 9 }] }), "need the step \"run\""),
            (json!({ "faults": [{ "api": "EndTxn", "close": true, "node": 4 }] }), "no node 4"),
            (
                json!({ "traffic": {}, "faults": [{ "api": "EndTxn", "close": true, "meanwhile": ["drain"] }] }),
                "meanwhile cannot have \"drain\"",
            ),
        ] {
            let error = loaded(keys).unwrap_err();
            assert!(error.contains(words), "{error}");
        }
    }
}
