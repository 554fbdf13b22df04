//! The configs that a request can alter, from `vectors/configs.toml`. That file explains the fields.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use serde::Deserialize;

use base::case::bundled;

pub(crate) static CATALOGUE: LazyLock<Catalogue> =
    LazyLock::new(|| toml::from_str(bundled::text("configs.toml")).expect("vectors/configs.toml is valid"));

#[derive(Deserialize)]
pub(crate) struct Catalogue {
    pub topic: BTreeMap<String, Key>,
    pub group: BTreeMap<String, Key>,
    pub metrics: BTreeMap<String, Key>,
    pub node: BTreeMap<String, Key>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Key {
    pub r#type: Type,
    #[serde(default = "booleans")]
    pub values: Vec<String>,
    least: Option<i64>,
    most: Option<i64>,
    #[serde(default)]
    pub bounded_by: Vec<String>,
    #[serde(default)]
    tied: bool,
    #[serde(default)]
    invalid: Vec<String>,
    pub lenient: Option<String>,
    pub since: Option<String>,
    pub inherits: Option<String>,
    #[serde(default)]
    pub wider_at_node: bool,
}

fn booleans() -> Vec<String> {
    vec!["true".to_owned(), "false".to_owned()]
}

#[derive(Clone, Copy, PartialEq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Type {
    Boolean,
    Int,
    Long,
    Double,
    String,
    List,
}

impl Key {
    /// The least and the greatest value of a number.
    pub fn bounds(&self) -> Option<[i128; 2]> {
        let (least, most) = match self.r#type {
            Type::Int => (i32::MIN.into(), i32::MAX.into()),
            Type::Long => (i64::MIN, i64::MAX),
            _ => self.least.zip(self.most)?,
        };
        Some([self.least.unwrap_or(least).into(), self.most.unwrap_or(most).into()])
    }

    pub fn at_bounds(&self) -> Vec<String> {
        let fraction = if self.r#type == Type::Double { ".0" } else { "" };
        self.bounds().filter(|_| !self.tied).into_iter().flatten().map(|bound| format!("{bound}{fraction}")).collect()
    }

    pub fn beyond_bounds(&self) -> Vec<String> {
        self.bounds()
            .into_iter()
            .flat_map(|[least, most]| [most + 1, least - 1])
            .map(|value| value.to_string())
            .collect()
    }

    pub fn invalid(&self) -> impl Iterator<Item = &str> {
        let of_other_type: &[&str] = match self.r#type {
            Type::Boolean => &["1"],
            Type::Int | Type::Long => &["1.5"],
            Type::Double => &["half"],
            Type::String | Type::List => &[],
        };
        self.invalid.iter().map(String::as_str).chain(of_other_type.iter().copied())
    }
}
