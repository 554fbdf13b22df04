//! The sequences in `vectors/oracle/`, which expect what Apache Kafka answered. See docs/maintainers/oracle.md.

use crate::Case;
use base::case::bundled;

/// Returns the case files whose ids `select` takes. Each has one case, and a name like `fetch.v11.oracle-0a1b2c3d.json`.
pub fn files<'t>(select: impl Fn(&str) -> bool) -> Vec<(&'t str, &'t str)> {
    let id = |name: &str| format!("broker/{}", name.trim_end_matches(".json").replace('.', "/"));
    bundled::texts("oracle").into_iter().filter(|(name, _)| select(&id(name))).collect()
}

impl Case {
    pub fn is_of_oracle(&self) -> bool {
        self.head.slug.starts_with("oracle-")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Consent, load};
    use base::rows::Level;

    #[test]
    fn the_oracle_is_small_only_observes_and_needs_only_writes() {
        let all = files(|_| true);
        assert!((1..5_000_000).contains(&all.iter().map(|(_, text)| text.len()).sum::<usize>()));
        for case in load(&all, definitions::bundled()).unwrap() {
            let id = case.head.id(case.head.versions.highest().unwrap());
            assert_eq!(files(|other| other == id).len(), 1, "{id}");
            assert!(case.is_of_oracle() && case.head.level == Level::Observed, "{id}");
            assert_eq!(case.needs().last(), Some(&Consent::Writes), "{id}");
        }
    }
}
