//! An answer that somebody has found legal, although a case expects that of Apache Kafka. `vectors/contract/freedoms.toml` explains the keys.

use std::sync::LazyLock;

use serde::{Deserialize, Deserializer, de};
use serde_json::{Value as Json, json};

use crate::class::Class;
use crate::deviation::Deviation;
use base::api::{self, Form};
use base::case::bundled;
use base::case::expect::{Matcher, Path};

/// The answers that look the same to a client as those of Apache Kafka.
pub fn choices() -> &'static [Choice] {
    #[derive(Deserialize)]
    struct File {
        freedom: Vec<Freedom>,
    }
    #[derive(Deserialize)]
    struct Freedom {
        #[serde(default)]
        choice: Vec<Choice>,
    }
    static ALL: LazyLock<Vec<Choice>> = LazyLock::new(|| {
        let file: File = toml::from_str(bundled::text("contract/freedoms.toml")).expect("a test reads the file");
        file.freedom.into_iter().flat_map(|freedom| freedom.choice).collect()
    });
    &ALL
}

/// One such answer.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Choice {
    /// What the broker does.
    pub name: String,
    /// Why clients work with it.
    pub why: String,
    /// The APIs of the response.
    pub apis: Vec<String>,
    /// Globs of the names of cases. Without any, it concerns all.
    #[serde(default)]
    pub cases: Vec<String>,
    /// Whether it removes a precondition also in a step that is none.
    #[serde(default)]
    pub always: bool,
    /// A form that the request must have.
    pub request: Option<Form>,
    /// How the name of the field ends.
    pub field: Option<String>,
    /// The broker's value.
    #[serde(deserialize_with = "matcher")]
    pub answer: Matcher,
    /// The value that clients take it for.
    #[serde(default, deserialize_with = "api::some_json_text")]
    pub means: Option<Json>,
}

fn matcher<'de, D: Deserializer<'de>>(from: D) -> Result<Matcher, D::Error> {
    Matcher::parse(&api::json_text(from)?).map_err(de::Error::custom)
}

impl Choice {
    /// Whether it is about this field of an API.
    pub fn names(&self, api: &str, field: &str) -> bool {
        self.apis.iter().any(|own| own == api) && self.field.iter().all(|end| field.ends_with(end))
    }

    /// Whether a broker that makes this choice shows a deviation.
    pub(crate) fn covers(&self, deviation: &Deviation) -> bool {
        let value = match deviation.class {
            Class::Null => Json::Null,
            Class::Exactly(number) => number.into(),
            Class::Positive => 1.into(),
            _ => return false,
        };
        let is_answer =
            Path::parse("Value").is_ok_and(|path| self.answer.check(&path, &json!({ "Value": value })).is_ok());
        let has_its_place = !deviation.is_of_code() || self.means == Some(deviation.error.into());
        self.names(deviation.api(), deviation.name()) && is_answer && has_its_place
    }
}
