//! The cases that unit tests look at.

use std::sync::LazyLock;

use base::case::bundled::texts;
use base::pattern::Patterns;

use crate::generate::tables::harmless;
use crate::generate::{self, Extent, Wanted};
use crate::{Case, load_linted};

/// The bundled cases of a usual run.
pub fn cases() -> &'static Vec<Case> {
    static CASES: LazyLock<Vec<Case>> = LazyLock::new(|| {
        let (protocol, patterns) = (definitions::bundled(), &Patterns::default());
        let sources =
            [harmless::sources(protocol, patterns), generate::sources(&Wanted { extent: Extent::Sample, patterns })];
        let generated = sources.iter().flatten().map(|source| source.load(protocol).unwrap());
        load_linted(&texts("broker"), protocol).unwrap().into_iter().chain(generated).collect()
    });
    &CASES
}
