//! How one broker differs from Apache Kafka, as far as a client can tell.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context as _, ensure};
use codec::{MessageKind, VersionRange};
use serde::{Deserialize, Serialize};

use crate::deviation::Deviation;
use crate::showing::Showing;

/// The configs of a broker that limit what a client may send, each with Apache Kafka's default.
pub const LIMITS: [(&str, i64); 4] = [
    ("message.max.bytes", 1_048_588),
    ("group.min.session.timeout.ms", 6_000),
    ("group.max.session.timeout.ms", 1_800_000),
    ("transaction.max.timeout.ms", 900_000),
];

/// What it does not name is as on Apache Kafka.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct Dialect {
    /// The versions that it offers at most, by API.
    #[serde(skip_serializing_if = "BTreeMap::is_empty", with = "as_texts")]
    pub caps: BTreeMap<String, VersionRange>,
    /// Its values of [`LIMITS`].
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub limits: BTreeMap<String, i64>,
    /// What it shows wherever a response has the place.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub deviations: BTreeSet<Deviation>,
}

impl Dialect {
    /// Whether it is that of Apache Kafka.
    pub fn is_plain(&self) -> bool {
        *self == Dialect::default()
    }

    /// The versions of an API that it allows.
    pub fn cap(&self, api: &str) -> VersionRange {
        self.caps.get(api).copied().unwrap_or(VersionRange::ALL)
    }

    /// Returns the dialect of a broker that differs in the ways of both.
    pub fn and(&self, other: &Dialect) -> Dialect {
        let mut both = self.clone();
        both.caps.extend(other.caps.iter().map(|(api, range)| (api.clone(), range.intersect(self.cap(api)))));
        both.limits.extend(other.limits.clone());
        both.deviations.extend(other.deviations.iter().cloned());
        both
    }

    /// Finds what the suite's server cannot do.
    pub fn check(&self) -> anyhow::Result<()> {
        for api in self.caps.keys() {
            definitions::bundled()
                .api(api, MessageKind::Request)
                .with_context(|| format!("there is no API {api:?}"))?;
        }
        for (name, value) in &self.limits {
            let names = LIMITS.map(|(name, _)| name);
            ensure!(names.contains(&&**name), "{name:?} is no limit: use {}", names.join(", "));
            ensure!(i32::try_from(*value).is_ok_and(|value| value >= 0), "{name} must be 0 to {}", i32::MAX);
        }
        for deviation in &self.deviations {
            let field = &deviation.field;
            ensure!(Showing::can_show(deviation), "the server cannot show that {deviation} ({field:?})");
        }
        Ok(())
    }
}

mod as_texts {
    use std::collections::BTreeMap;

    use codec::VersionRange;
    use serde::{Deserialize as _, Deserializer, Serializer, de};

    type Caps = BTreeMap<String, VersionRange>;

    pub fn serialize<S: Serializer>(caps: &Caps, to: S) -> Result<S::Ok, S::Error> {
        to.collect_map(caps.iter().map(|(api, range)| (api, range.to_string())))
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Caps, D::Error> {
        let parsed = |(api, range): (String, String)| Ok((api, range.parse().map_err(de::Error::custom)?));
        BTreeMap::deserialize(from)?.into_iter().map(parsed).collect()
    }
}
