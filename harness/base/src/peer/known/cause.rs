//! What went wrong in an outcome, and the patterns with which a known deviation matches it.
//!
//! A pattern is `TEXT`, `TEXT => GOT instead of WANT`, or `symptom: CAUSE`. `*` matches any text and `{a,b}` either text.
//! Everything else is literal, because field paths are full of the other characters that globs treat specially.

use crate::case::expect::Path;
use crate::rows::{Class, Kind, Outcome, Role, Stall, Symptom, word};
use serde_json::Value as Json;
use std::collections::BTreeSet;

/// Begins a pattern for the cause that baselines compare, in place of the words of `detail`.
const SYMPTOM: &str = "symptom: ";
/// Separates the text from the values in a pattern.
const VALUES: &str = " => ";
/// Begins the text of each further wrong value in a broker's response.
const FURTHER: &str = "also ";
/// The length in bytes up to which a value is compared, and up to which a derived pattern quotes a text.
const QUOTED: usize = 200;
/// The parts of a `detail` that say which request ended a broker.
const TRIGGERS: [&str; 2] = ["; the request had this fault", "; last sent"];

/// One thing that went wrong.
#[derive(Debug, PartialEq)]
pub(super) struct Sentence {
    text: String,
    /// The actual and the expected value. `None` if the outcome has none, or if its evidence was truncated.
    values: Option<(String, String)>,
}

impl Sentence {
    pub(super) fn of_text(text: &str) -> Sentence {
        Sentence { text: text.to_owned(), values: None }
    }

    fn of_values(text: &str, got: Option<&Json>, want: Option<&Json>) -> Sentence {
        let quoted = |json: Option<&Json>| {
            let text = json.map_or_else(|| "nothing".to_owned(), Json::to_string);
            text[..text.floor_char_boundary(QUOTED)].to_owned()
        };
        Sentence { text: text.to_owned(), values: Some((quoted(got), quoted(want))) }
    }

    pub(super) fn matches(&self, pattern: &str) -> bool {
        let (text, values) = pattern.split_once(VALUES).unwrap_or((pattern, "*"));
        is_like(text, &self.text)
            && self.values.as_ref().is_none_or(|(got, want)| is_like(values, &format!("{got} instead of {want}")))
    }

    /// Returns a pattern that also matches the same fault in another run, version or position.
    fn pattern(&self, may_end_peer: bool) -> String {
        let (step, text) = match self.text.split_once("): ") {
            Some((_, rest)) if self.text.starts_with("step ") => ("*", rest),
            _ => ("", self.text.as_str()),
        };
        let triggers = TRIGGERS.iter().filter_map(|trigger| text.find(trigger));
        let end = triggers.chain(text.find(VALUES)).chain(text.find('\n')).min().unwrap_or(text.len());
        let kept = &text[..text.floor_char_boundary(end.min(QUOTED))];
        let rest = if kept.len() < text.len() { "*" } else { "" };
        let mut pattern = format!("{step}{}{rest}", generalized(kept, may_end_peer));
        // Other values may hold the names and times of this run.
        let is_stable = |got: &str| ["null", "true", "false", "nothing", "\"\"", "[]", "0", "-1"].contains(&got);
        if let Some((got, _)) = self.values.as_ref().filter(|(got, _)| !may_end_peer && is_stable(got)) {
            pattern += &format!("{VALUES}{got} instead of *");
        }
        while pattern.contains("**") || pattern.contains("* *") {
            pattern = pattern.replace("**", "*").replace("* *", "*");
        }
        pattern
    }
}

/// Replaces numbers, bytes and braces with `*`. Error codes stay, unless the text must not help to reproduce the fault.
fn generalized(text: &str, may_end_peer: bool) -> String {
    let mut pattern = String::new();
    for piece in text.split_inclusive(|letter: char| !letter.is_ascii_alphanumeric()) {
        let word = piece.trim_end_matches(|letter: char| !letter.is_ascii_alphanumeric());
        let is_code =
            !may_end_peer && ["ErrorCode is ", "ErrorCode is -", "error "].iter().any(|s| pattern.ends_with(s));
        let is_bytes = may_end_peer && is_hex(word) && word.len() % 2 == 0;
        let varies = !is_code && (is_bytes || word.contains(|letter: char| letter.is_ascii_digit()));
        pattern += if varies { "*" } else { word };
        pattern += &piece[word.len()..].replace(['{', '}'], "*");
    }
    pattern
}

fn is_hex(word: &str) -> bool {
    !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_hexdigit())
}

pub(super) fn is_like(pattern: &str, text: &str) -> bool {
    crate::pattern::matches(&as_glob(pattern), text)
}

pub(super) fn names_symptom(pattern: &str) -> bool {
    pattern.starts_with(SYMPTOM)
}

pub(super) fn matches_symptom(pattern: &str, outcome: &Outcome) -> bool {
    names_symptom(pattern) && outcome.symptom().is_some_and(|symptom| is_like(pattern, &format!("{SYMPTOM}{symptom}")))
}

fn as_glob(pattern: &str) -> String {
    let mut glob = String::new();
    for letter in pattern.chars() {
        if matches!(letter, '[' | ']' | '?' | '!' | '\\') {
            glob.push('\\');
        }
        glob.push(letter);
    }
    glob
}

/// Returns everything that went wrong in an outcome. The first sentence is its `detail`.
pub(super) fn sentences(outcome: &Outcome) -> Vec<Sentence> {
    let detail = outcome.judged_detail();
    let with_values = || {
        let (path, got, want) = (&outcome.at.as_ref()?.path, outcome.got.as_ref()?, outcome.want.as_ref()?);
        match outcome.role {
            Role::Client | Role::App => Some(vec![Sentence::of_values(detail, Some(got), Some(want))]),
            Role::Codec => {
                let path = Path::parse(path).ok()?;
                let at = |message: &Json| path.find(message).next().map(|found| found.json());
                let got = if got.get("left").is_some() { got.get("value")? } else { got };
                let are_messages = got.is_object() && want.is_object();
                are_messages.then(|| vec![Sentence::of_values(detail, at(got).as_ref(), at(want).as_ref())])
            }
            // The detail names only one of the wrong values, and a new fault may be behind any other.
            Role::Broker => {
                let (got, want) = (got.get("values")?.as_object()?, want.as_object()?);
                let is_told = |path: &&String| detail.contains(&format!("{path} "));
                // Users' patterns were derived by this rule. The symptom's first field is not always the one that it finds.
                let told = got.keys().filter(is_told).max_by_key(|path| path.len())?;
                let of = |text: &str, path: &String| Sentence::of_values(text, got.get(path), want.get(path));
                let further = got.keys().filter(|path| *path != told).map(|path| of(&format!("{FURTHER}{path}"), path));
                Some(std::iter::once(of(detail, told)).chain(further).collect())
            }
        }
    };
    with_values().unwrap_or_else(|| vec![Sentence::of_text(detail)])
}

/// Derives the `cause` of a known deviation that matches these outcomes.
pub fn cause_of<'o>(outcomes: impl IntoIterator<Item = &'o Outcome>) -> Vec<String> {
    outcomes.into_iter().flat_map(patterns_of).collect::<BTreeSet<_>>().into_iter().collect()
}

/// A typed cause holds when the suite rewords a sentence. A fault that can end the peer keeps its words, without numbers,
/// bytes and values, because a symptom would say how to trigger it.
fn patterns_of(outcome: &Outcome) -> Vec<String> {
    let may_end_peer = outcome.class.is_some_and(can_end_peer);
    match outcome.symptom().filter(|_| !may_end_peer) {
        Some(symptom) => vec![typed_pattern(symptom)],
        None => sentences(outcome).iter().map(|sentence| sentence.pattern(may_end_peer)).collect(),
    }
}

/// It leaves open what varies between runs: what a stalled client repeats and reports, the last request of one that was
/// only slow, and the end of a long message.
fn typed_pattern(symptom: &Symptom) -> String {
    let is_stall = symptom.stall.is_some();
    let stall = symptom.stall.clone().filter(|stall| stall.stuck).map(|stall| Stall { repeats: Vec::new(), ..stall });
    let message = symptom.message.clone().filter(|_| !is_stall);
    let text = Symptom { stall, message, ..symptom.clone() }.to_string();
    let end = text.floor_char_boundary(text.find(['\n', '{', '}']).unwrap_or(usize::MAX).min(QUOTED));
    let rest = if is_stall || end < text.len() { "*" } else { "" };
    format!("{SYMPTOM}{}{rest}", &text[..end])
}

/// Whether bytes that cause a fault of this class are an exploit.
pub(super) fn can_end_peer(class: Class) -> bool {
    class.severity() == 1 || class == Class::Panic
}

/// Checks a pattern. With `is_private`, it must not say how to trigger the fault.
pub(super) fn lint(pattern: &str, is_private: bool) -> Option<String> {
    let (text, values) = pattern.split_once(VALUES).unwrap_or((pattern, "*"));
    if [text, values].iter().any(|part| fast_glob::validate(as_glob(part)).is_err()) {
        return Some(format!("cause: {pattern:?} has an unclosed `{{`, or more than ten; use `*` for a literal brace"));
    }
    if let Some(kind) = pattern.strip_prefix(SYMPTOM).and_then(|rest| rest.split([' ', ':', '*']).next())
        && Kind::ALL.iter().all(|known| word(known) != kind)
    {
        return Some(format!(
            "cause: {pattern:?} starts with no kind of symptom; `report causes` shows those of a run"
        ));
    }
    let words: Vec<&str> = pattern.split(|letter: char| !letter.is_ascii_alphanumeric()).collect();
    let has_bytes = words.iter().any(|word| word.len() >= 8 && is_hex(word.trim_start_matches("0x")))
        || words.windows(3).any(|bytes| bytes.iter().all(|byte| byte.len() == 2 && is_hex(byte)));
    (is_private && (has_bytes || TRIGGERS.iter().any(|trigger| pattern.contains(trigger)))).then(|| {
        format!(
            "cause: {pattern:?} shows how to trigger a severe fault that is not reported; replace that part with `*`"
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn outcome(role: &str, class: &str, detail: &str, evidence: Json) -> Outcome {
        let mut row = json!({ "peer": "p@1", "role": role, "message": "M", "api": "M", "version": 0, "case": "c",
            "op": "decode", "level": "must", "verdict": "fail", "class": class, "severity": null, "elapsed_ms": 0,
            "detail": detail });
        row.as_object_mut().unwrap().extend(evidence.as_object().cloned().unwrap_or_default());
        serde_json::from_value(row).unwrap()
    }

    fn matches(outcome: &Outcome, patterns: &[impl AsRef<str>]) -> bool {
        sentences(outcome).iter().all(|sentence| patterns.iter().any(|pattern| sentence.matches(pattern.as_ref())))
    }

    #[test]
    fn only_stars_and_braces_are_special() {
        let sentence = Sentence::of_text("Topics[0].Name is a/b?, expected \"\\n\"!");
        assert!(sentence.matches("Topics[0].Name is a/b?, expected \"\\n\"!"));
        assert!(sentence.matches("{Groups,Topics}[*].Name is *"));
        for other in ["Topics0.Name *", "Topics[1].Name *", "Topics[0].Name", "!Groups*", "Topics[0].Nam? *"] {
            assert!(!sentence.matches(other), "{other}");
        }
    }

    #[test]
    fn values_tell_two_faults_of_a_codec_in_one_field_apart() {
        let read = |got: Json| {
            let evidence = json!({ "at": { "path": "Configs[0].Value" }, "want": { "Configs": [{ "Value": null }] },
                "got": got });
            outcome("codec", "wrong-value", "wrong value at Configs[0].Value", evidence)
        };
        let as_text = |text: &str| read(json!({ "Configs": [{ "Value": text }] }));
        let cause = ["wrong value at * => \"\" instead of null"];
        assert!(matches(&as_text(""), &cause) && !matches(&as_text("null"), &cause));
        assert!(matches(&read("truncated".into()), &cause), "without values, the text decides");
        assert_eq!(cause_of([&as_text("")]), ["wrong value at Configs[*].Value => \"\" instead of *"]);
    }

    #[test]
    fn every_wrong_value_in_a_response_needs_a_pattern() {
        let answered = |values: Json| {
            let evidence = json!({ "at": { "path": "A[0].ErrorCode" }, "want": { "A[0].ErrorCode": 0, "A[0].B": 1 },
                "got": { "values": values } });
            outcome("broker", "wrong-answer", "step 2 (M version 3): A[0].ErrorCode is 42 NAME, expected 0", evidence)
        };
        let (one, two) =
            (answered(json!({ "A[0].ErrorCode": 42 })), answered(json!({ "A[0].ErrorCode": 42, "A[0].B": 7 })));
        assert_eq!(cause_of([&one]), ["*A[*].ErrorCode is 42 NAME, expected *"]);
        assert!(matches(&one, &cause_of([&one])) && !matches(&two, &cause_of([&one])));
        assert!(matches(&two, &cause_of([&two])));
    }

    #[test]
    fn a_typed_cause_matches_its_fault_in_other_words_and_no_other_fault() {
        let with = |detail: &str, symptom: Json| {
            outcome(
                "client",
                "wrong-value",
                detail,
                json!({ "about": { "api": "M", "version": 0, "symptom": symptom } }),
            )
        };
        let wrong = |path: &str| json!({ "kind": "wrong-value", "api": "M", "fields": [path] });
        let cause = cause_of([&with("one sentence", wrong("A[0].B"))]);
        assert_eq!(cause, ["symptom: wrong-value in M at B"]);
        assert!(matches_symptom(&cause[0], &with("another sentence", wrong("C[3].B"))));
        assert!(!matches_symptom(&cause[0], &with("one sentence", wrong("A[0].C"))));

        let stall =
            |repeats: &[&str]| json!({ "kind": "records-stall", "stall": { "stuck": true, "repeats": repeats } });
        let cause = cause_of([&with("", stall(&["Fetch"]))]);
        assert!(matches_symptom(&cause[0], &with("", stall(&["Fetch", "Metadata"]))), "{cause:?}");
        let silent = |after: &str| {
            with("", json!({ "kind": "records-stall", "stall": { "stuck": true, "repeats": [], "after": after } }))
        };
        let cause = cause_of([&silent("SyncGroup")]);
        assert!(matches_symptom(&cause[0], &silent("SyncGroup")) && !matches_symptom(&cause[0], &silent("Fetch")));

        let quoting = with("", json!({ "kind": "wrong-value", "message": "no {a/b\n" }));
        let cause = cause_of([&quoting]);
        assert!(matches_symptom(&cause[0], &quoting) && lint(&cause[0], false).is_none(), "{cause:?}");
    }

    #[test]
    fn the_cause_of_a_crash_does_not_say_how_to_trigger_it() {
        let detail = "the broker died at ff ff 7f of 0x7fffffff; the request had this fault: a count of -2";
        let crash = outcome("broker", "crash", detail, Json::Null);
        assert_eq!(cause_of([&crash]), ["the broker died at * of *"]);
        assert!(matches(&crash, &cause_of([&crash])));
        for pattern in ["* ff ff 7f *", "*0x7fffffff*", "*; the request had this fault: a count*"] {
            assert!(lint(pattern, true).is_some() && lint(pattern, false).is_none(), "{pattern}");
        }
        assert!(lint("a {brace", false).is_some());
    }

    #[test]
    fn a_pattern_of_an_earlier_release_matches_if_the_name_of_the_api_ends_like_a_field() {
        let symptom = serde_json::json!({ "kind": "wrong-value", "fields": ["ErrorCode", "ProducerId"] });
        let row = serde_json::json!({ "peer": "p@1", "role": "broker", "message": "M", "api": "M", "version": 0,
            "case": "c", "op": "exchange", "level": "must", "verdict": "fail", "elapsed_ms": 0,
            "detail": "step 1 (InitProducerId version 0): ErrorCode is -1, expected 0", "at": { "path": "ErrorCode" },
            "want": { "ErrorCode": 0, "ProducerId": 0 }, "got": { "values": { "ErrorCode": -1, "ProducerId": -1 } },
            "about": { "api": "M", "version": 0, "symptom": symptom } });
        let patterns = ["*ErrorCode is -1, expected 0", "also ErrorCode"];
        let found = sentences(&serde_json::from_value(row).unwrap());
        assert!(found.iter().all(|sentence| patterns.iter().any(|pattern| sentence.matches(pattern))), "{found:?}");
    }
}
