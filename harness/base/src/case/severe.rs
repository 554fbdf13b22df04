//! The cases whose failure is a vulnerability, from `vectors/severe.toml`.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use serde::Deserialize;

use crate::pattern::matches;
use crate::rows::{CheckId, Role};

/// The globs of one kind of vulnerability.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Cases {
    broker: Vec<String>,
    client: Vec<String>,
}

static FILE: LazyLock<BTreeMap<String, Cases>> = LazyLock::new(|| {
    toml::from_str(super::bundled::text("severe.toml")).unwrap_or_else(|error| unreachable!("it is tested: {error}"))
});

/// Whether the file lists the case with this id. A user's case with such a name counts too, because a leak costs more than
/// a withheld finding.
pub fn lists(id: &str) -> bool {
    let Some(id) = CheckId::parse(id) else { return false };
    let name = id.case();
    let roles = FILE.values().flat_map(|cases| [(Role::Broker, &cases.broker), (Role::Client, &cases.client)]);
    roles.filter(|(own, _)| *own == id.role).flat_map(|(_, globs)| globs).any(|glob| matches(glob, &name))
}
