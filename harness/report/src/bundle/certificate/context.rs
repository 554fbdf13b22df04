//! What a reader needs beside the results: who ran what, and what the run leaves open.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::names;
use crate::summary::matrix::Row;
use crate::summary::selection;
use base::profile::Claim;
use brokers::judge::choice_in;

#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Context {
    /// The name under which its users know the product, if the peer has another.
    pub title: Option<String>,
    pub author: Option<String>,
    pub setup: Option<String>,
    /// The legal choices that the checks have met.
    pub choices: BTreeSet<String>,
    /// The profiles of the edition that the run did not ask for.
    pub other_profiles: Vec<String>,
}

impl Context {
    pub fn of(row: &Row, claim: &Claim) -> Context {
        let [title, author, setup] = selection::STATEMENT.map(|option| selection::values(row.run, option).pop());
        let (name, _) = base::pattern::name_and_version(&row.peer.peer);
        let bundled = names::product(name).filter(|title| !names::is_same_name(title, name));
        let is_asked = |name: &String| claim.profiles.iter().any(|(profile, _)| profile.name == *name);
        let profiles = claim.edition.of_role(row.peer.role).map(|profile| profile.name.clone());
        Context {
            title: title.or(bundled.map(str::to_owned)),
            author,
            setup,
            choices: row.outcomes().filter_map(choice_in).map(str::to_owned).collect(),
            other_profiles: profiles.filter(|name| !is_asked(name)).collect(),
        }
    }
}
