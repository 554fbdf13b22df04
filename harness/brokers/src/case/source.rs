//! A broker case as a file has it. Tables, settings, variations and searches make the same struct. Only messages, and what a
//! step expects of them, are JSON.
//!
//! The ledger has hashes of its serialized form. So a key is left out while it has its default, and `given` and `finally`
//! may be either absent or empty.

use std::collections::{BTreeMap, BTreeSet};

use codec::ApiVersion;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json, json};

use super::configs::Need;
use super::{Cluster, Consent, Listener, Recipient, Upset};
use crate::stage::Setting;
use base::case::file::{HeadSource, Wrong, at};
use base::rows::{Level, Origin};

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Source {
    /// The API under test, which a file names once for all its cases.
    #[serde(skip)]
    pub api: String,
    #[serde(skip)]
    pub origin: Origin,
    /// Whether it is about what survives when its topic gets more partitions.
    #[serde(skip)]
    pub is_about_growth: bool,
    #[serde(flatten, skip_deserializing)]
    pub head: HeadSource,
    #[serde(default, skip_serializing_if = "is_default")]
    pub unadvertised: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub consent: Option<Consent>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub disruptive: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub given: Option<Given>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub needs: BTreeMap<String, Need>,
    pub steps: Vec<StepSource>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub variants: Vec<VariantSource>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub finally: Option<Vec<StepSource>>,
}

/// The setup of a case.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Given {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub topic: Option<BTreeMap<String, String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub listener: Option<Listener>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub guest: Option<usize>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub other_guest: Option<usize>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub records: Vec<Json>,
    #[serde(skip_serializing_if = "is_default")]
    pub group: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub member: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub transaction: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub names_end: Option<String>,
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub settings: BTreeSet<Setting>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cluster: Option<Cluster>,
}

/// [`Step`](super::Step) explains the fields.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StepSource {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub api: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<NamedVersion>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub connection: Option<usize>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub to: Option<Recipient>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub before: Option<Upset>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub after_ms: Option<u64>,
    #[serde(default, skip_serializing_if = "Map::is_empty")]
    pub header: Map<String, Json>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub header_version: Option<i16>,
    pub send: Json,
    #[serde(default, skip_serializing_if = "is_default")]
    pub cut: usize,
    #[serde(default, skip_serializing_if = "is_default")]
    pub append: String,
    #[serde(default, skip_serializing_if = "is_default")]
    pub pipelined: bool,
    #[serde(default, skip_serializing_if = "is_default")]
    pub times: u32,
    #[serde(default, skip_serializing_if = "is_default")]
    pub hang_up: bool,
    /// Null for a step that is not judged.
    #[serde(default, skip_serializing_if = "Json::is_null")]
    pub expect: Json,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub keep: BTreeMap<String, String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub within_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deadline_ms: Option<u64>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub needs: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub level: Option<Level>,
}

/// The version that a step names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "Json", into = "Json")]
pub enum NamedVersion {
    Max,
    Exact(ApiVersion),
}

/// [`Variant`](super::Variant) explains the fields.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct VariantSource {
    /// The last step, if absent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub step: Option<usize>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub releases: Option<String>,
    pub expect: Json,
    pub note: String,
    #[serde(default, skip_serializing_if = "is_default")]
    pub follows: bool,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

impl Source {
    /// Parses a case whose common keys were taken out.
    pub(super) fn without_head(case: Map<String, Json>) -> Result<Source, Wrong> {
        serde_path_to_error::deserialize(Json::Object(case)).or_else(|error| {
            let place = error.path().to_string();
            at(place.trim_matches('.'), Err(error.into_inner()))
        })
    }

    /// Parses a case of a file about `api`. Its recipes stay as they are.
    pub fn parse(api: &str, mut case: Map<String, Json>) -> Result<Source, Wrong> {
        let head = HeadSource::take(&mut case)?;
        Ok(Source { api: api.to_owned(), head, ..Source::without_head(case)? })
    }

    /// A case file with only this case.
    pub fn to_file(&self) -> Json {
        json!({ "api": self.api, "cases": [self] })
    }

    pub fn given(&self) -> &Given {
        static NOTHING: std::sync::LazyLock<Given> = std::sync::LazyLock::new(Given::default);
        self.given.as_ref().unwrap_or(&NOTHING)
    }

    pub fn given_mut(&mut self) -> &mut Given {
        self.given.get_or_insert_default()
    }

    pub fn finally_mut(&mut self) -> &mut Vec<StepSource> {
        self.finally.get_or_insert_default()
    }

    pub fn api_of<'s>(&'s self, step: &'s StepSource) -> &'s str {
        step.api.as_deref().unwrap_or(&self.api)
    }

    /// Makes it a case at a level below `must`, which needs no basis.
    pub fn lower_to(&mut self, level: Level) {
        self.head = HeadSource { level, harm: None, stated: None, ..std::mem::take(&mut self.head) };
    }
}

impl StepSource {
    pub fn exact_version(&self) -> Option<ApiVersion> {
        match self.version? {
            NamedVersion::Exact(version) => Some(version),
            NamedVersion::Max => None,
        }
    }

    /// The step without all that concerns its response or its time.
    pub fn request(&self) -> StepSource {
        let StepSource { api, version, connection, send, .. } = self.clone();
        StepSource { api, version, connection, send, ..StepSource::default() }
    }

    /// Whether it expects a response, and no error in it.
    pub fn succeeds(&self) -> bool {
        self.expects_no_error(|code| *code == 0 || code["all"] == 0)
    }

    /// Whether it expects a response, in which `is_none` holds for the matcher of each error code.
    pub fn expects_no_error(&self, is_none: impl Fn(&Json) -> bool) -> bool {
        let mut codes = self.expect.as_object().into_iter().flatten().filter(|(path, _)| path.ends_with("ErrorCode"));
        self.expect == 0 || self.expect.is_object() && codes.all(|(_, code)| is_none(code))
    }

    /// Whether its response is read before the next step is sent.
    pub fn is_sent_alone(&self) -> bool {
        !self.pipelined && !self.expect.is_string()
    }

    /// The variables that it sets, with their `$`.
    pub fn kept(&self) -> impl Iterator<Item = String> {
        self.keep.keys().map(|name| format!("${name}"))
    }

    /// The variable that it sets to this field of its response.
    pub fn kept_from(&self, field: &str) -> Option<String> {
        self.keep.iter().find(|(_, path)| *path == field).map(|(name, _)| format!("${name}"))
    }
}

impl TryFrom<Json> for NamedVersion {
    type Error = &'static str;

    fn try_from(json: Json) -> Result<NamedVersion, &'static str> {
        match json.as_i64().and_then(|number| number.try_into().ok()) {
            Some(number) => Ok(NamedVersion::Exact(ApiVersion(number))),
            None if json == "max" => Ok(NamedVersion::Max),
            None => Err("version must be a number or \"max\""),
        }
    }
}

impl From<NamedVersion> for Json {
    fn from(version: NamedVersion) -> Json {
        match version {
            NamedVersion::Max => "max".into(),
            NamedVersion::Exact(version) => version.0.into(),
        }
    }
}
