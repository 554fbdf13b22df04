//! Gives a row of an earlier release the keys that it has only in its words.

use codec::{ApiVersion, VersionRange};
use serde::Deserialize as _;
use serde_json::{Map, Value as Json, json};

use super::sentence::Sentence;
use crate::case::ledger;
use crate::rows::{CheckId, Kind, Origin, Reason, Role, Symptom, Verdict};

/// How the detail of a row starts whose evidence was withheld. Such a row has no symptom in any format.
const WITHHELD: &str = "The report omits the bytes";

type Row = Map<String, Json>;

pub(super) fn upgrade(row: &mut Row) {
    match text(row, "type") {
        "peer" => upgrade_peer(row),
        "outcome" => upgrade_outcome(row),
        _ => {}
    }
}

pub(super) fn upgrade_peer(row: &mut Row) {
    if text(row, "why").contains("not restored") {
        row.insert("unrestored".to_owned(), true.into());
    }
}

fn upgrade_outcome(row: &mut Row) {
    // Format 1 has only the second key.
    fill(row, "blocked_by", |row| row.get("refused").cloned());
    fill(row, "known", |row| {
        (text(row, "verdict") == "known").then(|| without_last_remark(text(row, "detail")).into())
    });
    fill(row, "reason", |row| Some(json!(Words::of(row)?.reason()?)));
    fill(row, "origin", |row| Some(json!(origin(CheckId::parse(text(row, "case"))?))));
    if let Some(about) = row.get_mut("about").and_then(Json::as_object_mut) {
        about.retain(|key, value| key != "case_kind" || value != "oracle");
    }
    if let Some(symptom) = quoted_symptom(row) {
        fill(row, "about", |row| {
            Some(json!({ "api": row.get("api"), "version": row.get("version"), "assumed": true }))
        });
        row["about"].as_object_mut().map(|about| about.insert("symptom".to_owned(), json!(symptom)));
    }
}

/// The ledger has each case that a release has had, apart from the derived ones of codecs.
fn origin(id: CheckId) -> Origin {
    ledger::origin(&id.key()).unwrap_or(if id.role == Role::Codec { Origin::Bundled } else { Origin::Own })
}

fn text<'r>(row: &'r Row, key: &str) -> &'r str {
    row.get(key).and_then(Json::as_str).unwrap_or_default()
}

/// Adds a key that the row lacks, if it has a value.
fn fill(row: &mut Row, key: &str, value: impl FnOnce(&Row) -> Option<Json>) {
    if row.get(key).is_none_or(Json::is_null)
        && let Some(value) = value(row)
    {
        row.insert(key.to_owned(), value);
    }
}

/// Format 1 has the sentence of a known deviation only in the detail, which is `KNOWN (SEEN)`.
fn without_last_remark(detail: &str) -> &str {
    let mut depth = 0;
    let is_outside = |letter: char| {
        depth += i32::from(letter == ')') - i32::from(letter == '(');
        depth == 0
    };
    let start = detail.rfind(is_outside).filter(|at| detail[*at..].starts_with('('));
    start.map_or(detail, |at| detail[..at].trim_end())
}

/// The part of an outcome that says why it has its verdict.
pub(super) struct Words<'r> {
    pub role: Role,
    pub verdict: Verdict,
    pub api: &'r str,
    pub version: i16,
    pub detail: &'r str,
}

impl<'r> Words<'r> {
    fn of(row: &'r Row) -> Option<Words<'r>> {
        Some(Words {
            role: Role::deserialize(row.get("role")?).ok()?,
            verdict: Verdict::deserialize(row.get("verdict")?).ok()?,
            api: text(row, "api"),
            version: i16::deserialize(row.get("version")?).ok()?,
            detail: row.get("detail")?.as_str()?,
        })
    }

    pub fn reason(&self) -> Option<Reason> {
        let Words { role, verdict, api, version, detail } = *self;
        let is_other =
            |range: &str| range.parse().is_ok_and(|range: VersionRange| !range.contains(ApiVersion(version)));
        match (role, verdict) {
            (_, Verdict::Unsupported) if detail == format!("the broker does not advertise {api}") => {
                Some(Reason::LacksApi)
            }
            (_, Verdict::Unsupported) => {
                let of_broker = detail.strip_prefix(&format!("the broker advertises {api} ")).is_some_and(is_other);
                let of_client = detail == format!("the client does not support version {version} of {api}");
                (of_broker || of_client).then_some(Reason::LacksVersion)
            }
            (Role::Broker, _) => detail.starts_with("the broker is gone").then_some(Reason::BrokerGone),
            (Role::Client, _) => detail.starts_with("the client does not pass ").then_some(Reason::BaseFailed),
            (Role::Codec, _) => detail.starts_with("malformed output").then_some(Reason::MalformedOutput),
            (Role::App, _) => None,
        }
    }
}

/// The symptom for a fault that has none, as before format 7.
fn quoted_symptom(row: &Row) -> Option<Symptom> {
    let has = |outer: &str, key: &str| row.get(outer).is_some_and(|outer| !outer[key].is_null());
    let is_fault = !text(row, "class").is_empty() || has("about", "rate") || has("first", "class");
    let Words { role, detail, .. } = Words::of(row)?;
    if !is_fault || has("about", "symptom") || detail.starts_with(WITHHELD) {
        return None;
    }
    let seen = || detail.strip_prefix(row.get("known")?.as_str()?)?.strip_prefix(" (")?.strip_suffix(')');
    let Sentence { step, api, text } = Sentence::parse(role, seen().unwrap_or(detail));
    let values = row.get("got").filter(|_| role == Role::Broker).and_then(|got| got["values"].as_object());
    let is_named = |path: &&String| text.strip_prefix(*path).is_some_and(|rest| rest.starts_with(' '));
    let fields = Vec::from_iter(values.and_then(|values| values.keys().find(is_named)).cloned());
    Some(Symptom { step, api: api.map(str::to_owned), fields, ..Kind::Quoted.saying(text) })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rows::{Outcome, Results};

    /// Reads a broker's outcome with these keys from a file of this format.
    fn read(format: u64, keys: Json) -> Outcome {
        let run =
            json!({ "type": "run", "format": format, "suite": "0", "cases_sha256": "0", "seed": 1, "level": "must" });
        let mut row = json!({ "type": "outcome", "peer": "p@1", "role": "broker", "message": "M", "api": "Produce", "version": 9,
            "case": "c", "op": "exchange", "level": "must", "verdict": "fail", "class": null, "severity": null, "elapsed_ms": 0 });
        row.as_object_mut().unwrap().extend(keys.as_object().unwrap().clone());
        Results::from_jsonl(format!("{run}\n{row}\n").as_bytes()).unwrap().outcomes.remove(0)
    }

    #[test]
    fn a_failure_without_a_symptom_gets_one_that_quotes_its_sentence() {
        let detail = "Known. (step 3 (Fetch version 18): A[0].ErrorCode is 3, expected 0)";
        let got = json!({ "values": { "A": 1, "A[0].ErrorCode": 3 } });
        let keys =
            json!({ "verdict": "known", "known": "Known.", "class": "wrong-answer", "detail": detail, "got": got });
        let outcome = read(6, keys);
        let symptom = json!({ "kind": "quoted", "step": 3, "api": "Fetch", "fields": ["A[0].ErrorCode"],
            "text": "A[0].ErrorCode is 3, expected 0" });
        assert_eq!(
            json!(outcome.about),
            json!({ "api": "Produce", "version": 9, "assumed": true, "symptom": symptom })
        );
        assert_eq!((outcome.failed_api(), outcome.failed_step()), ("Fetch", 3));
    }

    #[test]
    fn only_an_earlier_format_gets_a_reason_from_its_words() {
        let reason = |format, detail: &str| read(format, json!({ "verdict": "unsupported", "detail": detail })).reason;
        assert_eq!(reason(3, "the broker does not advertise Produce"), Some(Reason::LacksApi));
        assert_eq!(reason(13, "the broker advertises Produce 0-8"), Some(Reason::LacksVersion));
        assert_eq!(reason(3, "the broker advertises Produce 0-9"), None);
        assert_eq!(reason(14, "the broker does not advertise Produce"), None);
    }

    #[test]
    fn a_known_deviation_of_the_first_format_gets_its_sentence() {
        let known = |detail: &str| read(1, json!({ "verdict": "known", "detail": detail })).known.unwrap();
        assert_eq!(known("It is (too) slow. (step 1 (Fetch version 4): silent)"), "It is (too) slow.");
        assert_eq!(known("It is (too) slow."), "It is (too) slow.");
    }

    #[test]
    fn an_earlier_row_gets_its_origin_from_the_ledger() {
        let origin = |case: &str| read(12, json!({ "case": case })).origin;
        let in_settings = Origin::InSettings { base: "lz4-is-read-back".into() };
        assert_eq!(origin("broker/produce/v8/aged-lz4-is-read-back"), in_settings);
        assert_eq!(origin("broker/produce/v8/lz4-is-read-back"), Origin::Bundled);
        assert_eq!(origin("broker/produce/v8/setting-1-mine"), Origin::Own);
        let about = json!({ "api": "CreateTopics", "version": 7, "case_kind": "oracle" });
        let of_oracle = read(12, json!({ "case": "broker/create-topics/v7/oracle-a7298a56", "about": about }));
        assert_eq!((of_oracle.is_of_session(), of_oracle.origin), (false, Origin::Own));
    }

    #[test]
    fn a_crafted_row_is_an_error() {
        for about in ["1", "[]", "\"text\""] {
            let row = format!(
                r#"{{"type":"outcome","role":"codec","verdict":"fail","version":0,"class":"lossy","detail":"","about":{about}}}"#
            );
            assert!(Results::from_jsonl(format!("{row}\n").as_bytes()).unwrap_err().starts_with("line 1"), "{about}");
        }
    }
}
