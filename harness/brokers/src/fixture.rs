//! The cases that unit tests look at.

use std::sync::LazyLock;

use base::case::bundled::texts;

use crate::generate::in_settings::Extent;
use crate::generate::tables;
use crate::generate::{harmless, oracle};
use crate::{Case, load_linted};

/// The bundled cases of a usual run.
pub fn cases() -> &'static Vec<Case> {
    static CASES: LazyLock<Vec<Case>> = LazyLock::new(|| {
        let mut files = texts("broker");
        files.extend(harmless::files(|_| true));
        files.extend(tables::files(Extent::Sample, |_| true));
        files.extend(oracle::files(|_| true));
        load_linted(&files, definitions::bundled()).unwrap()
    });
    &CASES
}
