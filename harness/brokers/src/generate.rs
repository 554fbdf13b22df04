//! The cases that nobody wrote: the cells of tables, cases in other settings, and variations. Each is a [`Source`].
//! See docs/maintainers/generated-cases.md.

pub(crate) mod boundaries;
pub(crate) mod configs;
mod in_settings;
pub mod tables;
pub mod varied;
mod wanted;
pub(crate) mod written;

pub use self::wanted::{Extent, Wanted};
use crate::case::Source;

/// The wanted cases that tables list, and those that are derived from others.
pub fn sources(wanted: &Wanted) -> Vec<Source> {
    let mut all = Vec::new();
    for cell in tables::cells(wanted) {
        let in_settings = in_settings::of_cell(cell, wanted);
        all.extend(wanted.has(cell.id()).then(|| cell.to_source()).into_iter().chain(in_settings));
    }
    for api in tables::apis().filter(|api| wanted.may_have(api)) {
        all.extend(written::of(api).iter().flat_map(|case| in_settings::of_written_case(case, wanted)));
    }
    all.extend(varied::sources(wanted));
    // A run takes the cases of one API together.
    all.sort_by(|one, other| one.api.cmp(&other.api));
    all
}

fn id(api: &str, version: impl std::fmt::Display, name: &str) -> String {
    format!("broker/{}/v{version}/{name}", cases::kebab(api))
}
