//! The codec cases in `vectors/codec/*.json`.

mod batches;
pub mod case_of;
pub mod fuzz;
pub mod judge;
mod load;
pub mod reference;

use base::case::ledger::origin_in_file;
pub use base::case::rule::{Allowed, Expected, Rule};
use base::rows::Origin;

use base::api;
use base::case::{Lint, ids};
use base::rows::{CaseInfo, Level};
use cases::{Derived, JsonText, Part, PartLayout, kebab, ledger::Ledger, recipe};
use codec::{AbsentFields, ApiVersion, MessageSpec, Protocol, VersionRange};
use serde::Deserialize;
use serde_json::{Value as Json, json};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The families of authors.
pub fn families<'s>(sources: &'s BTreeMap<String, Source>, authors: &[String]) -> BTreeSet<&'s str> {
    authors.iter().filter_map(|author| family(sources, author)).collect()
}

/// The family of an author.
pub fn family<'s>(sources: &'s BTreeMap<String, Source>, author: &str) -> Option<&'s str> {
    Some(&sources.get(author.split('@').next()?)?.family)
}

/// An entry of `vectors/sources.json`, which cases can cite or name as an author.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Source {
    /// The name of the source.
    pub name: String,
    /// The versions of the source, if any.
    #[serde(default)]
    pub versions: Vec<String>,
    /// The project whose codec the source uses.
    pub family: String,
    /// Whether the source has its own definitions or uses Apache Kafka's, directly or indirectly.
    pub definitions: Definitions,
    /// A description of the source.
    pub what: String,
}

/// The origin of a source's definitions. Two codecs that share a definition can agree and still be wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Definitions {
    /// Apache Kafka's definitions.
    Apache,
    /// Independently written definitions.
    Own,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RawFile {
    #[serde(rename = "$schema")]
    _schema: Option<String>,
    #[serde(default, rename = "format")]
    _format: base::format::Format,
    message: String,
    cases: Vec<RawCase>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RawCase {
    id: String,
    rule: String,
    #[serde(default)]
    part: Part,
    versions: String,
    cite: Vec<String>,
    requires: String,
    #[serde(default)]
    bytes: BTreeMap<String, recipe::Bytes>,
    value: Option<Json>,
    #[serde(default)]
    values: Vec<Json>,
    #[serde(default)]
    source: Vec<String>,
    parent: Option<String>,
    mutation: Option<String>,
    level: Option<Level>,
    stated: Option<bool>,
    harm: Option<String>,
    reasoning: Option<String>,
    /// Prefix lengths, by version. Each prefix of the bytes becomes a case, and the full bytes do not.
    #[serde(default)]
    cuts: BTreeMap<String, String>,
}

impl RawCase {
    /// Hashes the content that identifies this case, with recipes expanded. Notation, authors, citations and wording do
    /// not affect the hash.
    fn content(&self) -> anyhow::Result<String> {
        let expand = |value| recipe::expand(value).map_err(anyhow::Error::msg);
        let mut content = json!({
            "rule": self.rule,
            "part": self.part.name(),
            "versions": self.versions.parse::<VersionRange>()?.to_string(),
            "bytes": {},
            "cuts": {},
            "value": self.value.as_ref().map(expand).transpose()?,
            "values": self.values.iter().map(expand).collect::<Result<Vec<_>, _>>()?,
        });
        for (version, bytes) in &self.bytes {
            content["bytes"][version] = codec::hex(&bytes.expand().map_err(anyhow::Error::msg)?).into();
        }
        for (version, cuts) in &self.cuts {
            let lengths = recipe::lengths(cuts).map_err(anyhow::Error::msg)?.into_iter().flatten().collect();
            content["cuts"][version] = recipe::of_lengths(&lengths).into();
        }
        // The level counts only if the case overrides its rule's level.
        if let Some(level) = self.level {
            content["level"] = json!(level);
        }
        Ok(ids::hash(content))
    }
}

/// One codec case at one version.
#[derive(Clone, Debug)]
pub struct Vector {
    /// `codec/describe-configs-response/v4/null-documentation`.
    pub id: String,
    /// The message.
    pub spec: Arc<MessageSpec>,
    /// The version.
    pub version: ApiVersion,
    /// The part of the frame that the case covers.
    pub part: Part,
    /// The rule that the case tests.
    pub rule: Arc<Rule>,
    /// The rule's level, or the case's own.
    pub level: Level,
    /// The bytes, or `None` if the case is a value that an encoder must reject.
    pub bytes: Option<Vec<u8>>,
    /// See [`Vector::value`].
    value: Option<JsonText>,
    /// See [`Vector::values`].
    values: Vec<JsonText>,
    /// The part's layouts.
    pub layout: PartLayout,
    /// The description for reports.
    pub info: CaseInfo,
    /// The authors of the bytes.
    pub source: Vec<String>,
    /// The case that this one mutates: an id in the same file, or a full id.
    pub parent: Option<String>,
    /// How the parent was changed.
    pub mutation: Option<String>,
    /// Whether the case is derived from the definition instead of written in a file.
    pub derived: bool,
}

impl Vector {
    /// Returns the file and slug, which are the same for all versions of the case.
    pub fn place(&self) -> (&str, &str) {
        let mut parts = self.id.split('/');
        (parts.nth(1).unwrap_or_default(), parts.nth(1).unwrap_or_default())
    }

    /// The kind of its input, if no correct peer sends that.
    pub(crate) fn input(&self) -> Option<&'static str> {
        base::case::input::Input::of_vector(self.origin().listed(&self.id), &self.rule)
    }

    /// Whether it is bundled, or a user's.
    pub fn origin(&self) -> Origin {
        let (message, slug) = self.place();
        let version = VersionRange::new(self.version, self.version);
        if self.derived { Origin::Bundled } else { origin_in_file(&format!("codec/{message}/{slug}"), version) }
    }

    /// The last part of its id.
    pub fn slug(&self) -> &str {
        self.place().1
    }

    /// The value, in JSON form.
    pub fn value(&self) -> Option<Json> {
        self.value.as_ref().map(JsonText::json)
    }

    /// The allowed values of an acceptable case that can be read in several ways.
    pub fn values(&self) -> Vec<Json> {
        self.values.iter().map(JsonText::json).collect()
    }

    /// Whether the case is about record batches. Their layout describes only the value, not the bytes.
    pub fn is_batches(&self) -> bool {
        cases::batches::are(&self.spec)
    }

    /// See [`asked`].
    fn asked(&self) -> Option<Vec<u8>> {
        asked(&self.layout, self.bytes.as_deref(), self.value.as_ref())
    }
}

/// All codec cases, with their rules and sources.
#[derive(Debug)]
pub struct Vectors {
    /// The rules, by id.
    pub rules: BTreeMap<String, Arc<Rule>>,
    /// The sources, by name.
    pub sources: BTreeMap<String, Source>,
    /// The cases, by id.
    pub cases: Vec<Vector>,
    /// The derived cases that the ledger excludes.
    pub left_out: Vec<LeftOut>,
}

/// An excluded derived case, or a ledger line that has no case.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeftOut {
    /// The message.
    pub message: String,
    /// The version.
    pub version: ApiVersion,
    /// The last part of the id that the case has or would have.
    pub slug: String,
    /// The reason for leaving it out.
    pub why: Why,
}

/// Why a derived case is left out.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Why {
    /// The ledger has no line with this content.
    Unrecorded,
    /// The ledger line matches no derived case.
    Orphan,
    /// Only these codecs confirm it.
    Unconfirmed(Vec<String>),
    /// Its parent case is left out.
    Parent,
}

/// Parsed case files with their names. They are parsed once and then shared.
pub struct Files<'t> {
    files: Vec<(&'t str, RawFile)>,
    /// Errors for the files that could not be parsed.
    unread: Vec<Lint>,
    /// The ledger that selects the derived cases.
    ledger: Ledger,
    /// Whether to look for derived cases that the ledger does not have.
    whole: bool,
}

impl<'t> Files<'t> {
    /// Parses case files, given as (name, contents).
    pub fn read(files: &[(&'t str, &str)]) -> Files<'t> {
        let files_read = Vec::with_capacity(files.len());
        let mut read = Files { files: files_read, unread: Vec::new(), ledger: Ledger::default(), whole: false };
        for (file, text) in files {
            match serde_json::from_str(text) {
                Ok(raw) => read.files.push((file, raw)),
                Err(error) => {
                    // Parse again to get the path of the error. Tracking paths is slow, so the first pass skips it.
                    let again =
                        serde_path_to_error::deserialize::<_, RawFile>(&mut serde_json::Deserializer::from_str(text));
                    let what = again.err().map_or(error.to_string(), |error| error.to_string());
                    let what = base::format::newer_json(text).unwrap_or(what);
                    read.unread.push(Lint::of(file, "", what));
                }
            }
        }
        read
    }

    /// Adds the derived cases that `ledger` records.
    pub fn with_derived(self, ledger: Ledger) -> Files<'t> {
        Files { ledger, ..self }
    }

    /// Also looks for derived cases of these messages that are missing from the ledger. This is slower, and runs do not
    /// need it.
    pub fn with_unrecorded(mut self, specs: &[&Arc<MessageSpec>]) -> Files<'t> {
        for spec in specs {
            self.ledger.sections.entry(spec.name.to_string()).or_default();
        }
        Files { whole: true, ..self }
    }

    /// Returns the content hash of each case by message and id, such as `describe-configs-request/keys-null-v0`. The
    /// lint checks ids against these hashes; runs do not need them. Fails if a case cannot be loaded.
    pub fn contents(&self) -> Result<BTreeMap<String, String>, String> {
        let mut contents = BTreeMap::new();
        for (_, raw) in &self.files {
            let slug = kebab(&raw.message);
            for case in &raw.cases {
                contents
                    .insert(format!("codec/{slug}/{}", case.id), case.content().map_err(|error| error.to_string())?);
            }
        }
        Ok(contents)
    }

    /// Finds long hex strings that could be recipes. This is slower than loading the files, and runs do not need it.
    pub fn overlong(&self) -> Vec<Lint> {
        let mut lints = Vec::new();
        for (file, raw) in &self.files {
            for case in &raw.cases {
                let overlong = case.bytes.iter().filter(|(_, bytes)| bytes.is_longer_than_needed());
                lints.extend(overlong.map(|(version, _)| {
                    Lint::of(
                        file,
                        &case.id,
                        format!("bytes of version {version}: use a recipe for repeating or incrementing bytes"),
                    )
                }));
            }
        }
        lints
    }
}

/// Returns the content hash of each rule, under a key such as `rule/truncated`. A case's meaning depends on its rule.
/// The hash excludes the level, so that a level can be corrected later.
pub fn rule_contents(rules: &str) -> Result<BTreeMap<String, String>, String> {
    let rules: Vec<Rule> = serde_json::from_str(rules).map_err(|error| error.to_string())?;
    let content = |rule: &Rule| {
        let outcomes: BTreeSet<String> = rule.outcomes.iter().map(|outcome| json!(outcome).to_string()).collect();
        ids::hash(json!({ "result": rule.result, "outcomes": outcomes }))
    };
    Ok(rules.iter().map(|rule| (format!("rule/{}", rule.id), content(rule))).collect())
}

impl Vectors {
    /// Whether one of these authors, `name@version`, has definitions of its own.
    pub fn has_own_definitions(&self, authors: &[String]) -> bool {
        let source = |author: &String| self.sources.get(author.split('@').next()?);
        authors.iter().filter_map(source).any(|source| source.definitions == Definitions::Own)
    }

    /// Returns the derived cases of a message and version that do not duplicate a loaded case.
    pub fn not_in_files(
        &self,
        protocol: &Protocol,
        spec: &Arc<MessageSpec>,
        version: ApiVersion,
    ) -> Result<Vec<Derived>, codec::SpecError> {
        let layout = PartLayout::new(protocol, spec, version, Part::Body)?;
        let of_version = |case: &&Vector| case.spec.name == spec.name && case.version == version;
        let cases = self.cases.iter().filter(of_version).filter(|case| case.part == Part::Body);
        let known: Known = cases.filter_map(|case| Some((case.asked()?, String::new()))).collect();
        let mut derived = cases::derive(protocol, spec, version, api::codec_cases(&spec.name))?;
        derived.retain(|case| !is_known(&layout, case, &known));
        Ok(derived)
    }

    /// Whether these authors cover two families and at least one has its own definitions.
    pub fn vouch(&self, authors: &[String]) -> bool {
        families(&self.sources, authors).len() >= 2 && self.has_own_definitions(authors)
    }

    /// Returns the valid cases in which no author has its own definitions. Their `reasoning` explains why.
    pub fn without_own_definitions(&self) -> impl Iterator<Item = &Vector> {
        let valid = |case: &&Vector| case.rule.result == Expected::Valid;
        self.cases.iter().filter(valid).filter(|case| !self.has_own_definitions(&case.source))
    }
}

/// Maps the input of each case (see [`asked`]) to its slug, for one message and version.
type Known = BTreeMap<Vec<u8>, String>;

/// Whether `known` already contains a derived case, or all of its prefixes if it has cuts.
fn is_known(layout: &PartLayout, case: &Derived, known: &Known) -> bool {
    match &case.bytes {
        Some(bytes) if !case.cuts.is_empty() => {
            case.cuts.iter().all(|&cut| bytes.get(..cut).is_some_and(|prefix| known.contains_key(prefix)))
        }
        bytes => asked(layout, bytes.as_deref(), case.value.as_ref()).is_some_and(|asked| known.contains_key(&asked)),
    }
}

/// Returns the input that identifies a case within its message, version and part: its bytes, or the value that an
/// encoder must reject.
fn asked(layout: &PartLayout, bytes: Option<&[u8]>, value: Option<&JsonText>) -> Option<Vec<u8>> {
    if let Some(bytes) = bytes {
        return Some(bytes.to_vec());
    }
    // Fill in the defaults of omitted fields.
    let whole = layout.from_json(&value?.json(), AbsentFields::Keep).ok()?;
    Some(layout.to_json(&whole).to_string().into_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_case_is_another_one_at_a_level_of_its_own_and_a_rule_with_other_outcomes() {
        let file = |level: &str| {
            let case = format!(r#"{{"id":"a","rule":"truncated","versions":"0","cite":[],"requires":"A."{level}}}"#);
            format!(r#"{{"message":"DescribeConfigsRequest","cases":[{case}]}}"#)
        };
        let hash = |level: &str| Files::read(&[("describe-configs-request.json", &file(level))]).contents().unwrap();
        assert_ne!(hash(""), hash(r#","level":"observed""#));
        let rule = |result: &str, outcomes: &str| {
            let rule = format!(
                r#"[{{"id":"r","sentence":"S.","result":"{result}","outcomes":{outcomes},"level":"must","authority":"a"}}]"#
            );
            rule_contents(&rule).unwrap()["rule/r"].clone()
        };
        let pinned = rule("acceptable", r#"["value","refuse"]"#);
        assert_eq!(rule("acceptable", r#"["refuse","value"]"#), pinned);
        for other in [rule("invalid", r#"["value","refuse"]"#), rule("acceptable", r#"["value"]"#)] {
            assert_ne!(other, pinned);
        }
    }
}
