//! Code that the cases of all three roles share, and the bundled case files.

pub mod bundled;
pub mod cite;
pub mod expect;
pub mod file;
pub mod ids;
pub mod input;
pub mod ledger;
pub mod repeated_keys;
pub mod rule;
pub mod severe;

/// An error in a file of `vectors/`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Lint {
    /// The file.
    pub file: String,
    /// The case's slug, or its index if it has no slug. Empty if the error concerns the whole file.
    pub case: String,
    /// The location in the case, such as `steps[1].expect`. May be empty.
    pub place: String,
    /// The error message.
    pub what: String,
}

impl Lint {
    /// An error without a place in the case.
    pub fn of(file: &str, case: &str, what: impl ToString) -> Lint {
        Lint { file: file.to_owned(), case: case.to_owned(), place: String::new(), what: what.to_string() }
    }
}

impl std::fmt::Display for Lint {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        for place in [&self.file, &self.case, &self.place].into_iter().filter(|place| !place.is_empty()) {
            write!(f, "{place}: ")?;
        }
        f.write_str(&self.what)
    }
}
