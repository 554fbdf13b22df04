//! The kinds of input that no correct peer sends, from `vectors/robustness.toml`. They decide the aspect of a case.

use std::sync::LazyLock;

use cases::kebab;
use serde::Deserialize;

use super::file::Head;
use super::rule::{Expected, Rule};
use crate::pattern::matches;
use crate::rows::{CheckId, Role};

/// A kind of invalid input.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Input {
    pub id: String,
    pub title: String,
    pub guards_area: bool,
    rules: Vec<String>,
    codec: Vec<String>,
    broker: Vec<String>,
    client: Vec<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    legal: Input,
    input: Vec<Input>,
}

static FILE: LazyLock<File> = LazyLock::new(|| {
    toml::from_str(super::bundled::text("robustness.toml"))
        .unwrap_or_else(|error| unreachable!("it is tested: {error}"))
});

impl Input {
    pub fn all() -> &'static [Input] {
        &FILE.input
    }

    /// The kind with this id. Results of a later release may have kinds that this one lacks.
    pub fn named(id: &str) -> &'static Input {
        Input::all().iter().find(|input| input.id == id).unwrap_or_else(Input::other)
    }

    fn other() -> &'static Input {
        Input::all().last().expect("the file has entries")
    }

    /// The id of the input of a codec case, or `None` if a correct peer may send it.
    pub fn of_vector(listed: Option<CheckId>, rule: &Rule) -> Option<&'static str> {
        if rule.result == Expected::Valid {
            return None;
        }
        let by_name = listed.and_then(|id| Input::listing(Role::Codec, &id.case()));
        let by_rule = || Input::all().iter().find(|input| input.rules.contains(&rule.id));
        Some(&by_name.or_else(by_rule).unwrap_or_else(Input::other).id)
    }

    /// Likewise for a case of a broker or a client. `is_hostile` decides if the file does not name the case.
    pub fn of_case(head: &Head, is_hostile: bool) -> Option<&'static str> {
        let name = head.origin.listed_name(&head.slug).map(|name| format!("{}/{name}", kebab(&head.api)));
        if name.as_ref().is_some_and(|name| FILE.legal.lists(head.role, name)) {
            return None;
        }
        let listing = name.and_then(|name| Input::listing(head.role, &name));
        Some(&listing.or_else(|| is_hostile.then(Input::other))?.id)
    }

    /// Whether the file lists a broker case as one with invalid input.
    pub fn lists_broker_case(api: &str, slug: &str) -> bool {
        let name = format!("{}/{slug}", kebab(api));
        !FILE.legal.lists(Role::Broker, &name) && Input::listing(Role::Broker, &name).is_some()
    }

    fn listing(role: Role, name: &str) -> Option<&'static Input> {
        Input::all().iter().find(|input| input.lists(role, name))
    }

    fn lists(&self, role: Role, name: &str) -> bool {
        let globs = match role {
            Role::Codec => &self.codec,
            Role::Broker => &self.broker,
            Role::Client => &self.client,
            Role::App => return false,
        };
        globs.iter().any(|glob| matches(glob, name))
    }
}
