//! The forms that cases had in earlier releases, from `vectors/earlier/`. Some cases are retired, and before 0.4.0 a
//! correction could change the input of an id. Only `rejudge` and `verify` use these forms, for old recordings.

use codec::{ApiVersion, Protocol};

use crate::case::file::Head;
use crate::case::{Lint, bundled};
use crate::rows::Role;

/// How a role loads its cases from the names and the texts of files.
type Load<C> = fn(&[(&str, &str)], &Protocol) -> Result<Vec<C>, Vec<Lint>>;

/// Each file is loaded by itself, because several may have the same id.
pub fn load<C>(role: Role, load: Load<C>) -> Vec<C> {
    let files = bundled::texts(&format!("earlier/{}", role.name())).into_iter();
    let cases =
        |file| load(&[file], definitions::bundled()).unwrap_or_else(|lints| unreachable!("it is tested: {lints:?}"));
    files.flat_map(cases).collect()
}

/// The form of a check that a recording with this `sends` was made with.
pub fn find<'c, C: AsRef<Head>>(all: &'c [C], id: &str, version: ApiVersion, sends: &str) -> Option<&'c C> {
    all.iter().find(|case| case.as_ref().sends == sends && case.as_ref().id(version) == id)
}
