//! The numbered rules that the checks of profiles test. `vectors/profiles/rules.toml` has them, and explains the keys.

use std::sync::LazyLock;

use serde::{Deserialize, Serialize};

use crate::case::bundled;
use crate::pattern::matches;
use crate::rows::{Kind, Outcome};

#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Rule {
    pub id: String,
    pub says: String,
    pub free: Option<String>,
    pub apis: Vec<String>,
    pub cite: Vec<String>,
    pub shown: Option<String>,
    #[serde(default)]
    pub cases: Vec<String>,
    #[serde(default)]
    pub invariants: Vec<String>,
}

#[derive(Deserialize)]
struct File {
    rule: Vec<Rule>,
}

static BUNDLED: LazyLock<File> = LazyLock::new(|| {
    toml::from_str(bundled::text("profiles/rules.toml")).unwrap_or_else(|error| unreachable!("it is tested: {error}"))
});

impl Rule {
    pub fn all() -> &'static [Rule] {
        &BUNDLED.rule
    }

    pub fn named(id: &str) -> Option<&'static Rule> {
        Rule::all().iter().find(|rule| rule.id.eq_ignore_ascii_case(id))
    }

    /// A case in other settings has the rule of the plain one.
    pub fn of_case(id: &str) -> Option<&'static Rule> {
        let ["broker", folder, _, slug] = Vec::from_iter(id.split('/'))[..] else { return None };
        let plain = slug.strip_prefix("setting-").and_then(|rest| Some(rest.split_once('-')?.1)).unwrap_or(slug);
        let case = format!("{folder}/{plain}");
        Rule::all().iter().find(|rule| rule.cases.iter().any(|glob| matches(glob, &case)))
    }

    /// The rule that a deviation breaks. An invariant has its own, whichever case has met it.
    pub fn of_outcome(outcome: &Outcome) -> Option<&'static Rule> {
        match outcome.symptom().filter(|symptom| symptom.kind == Kind::BrokenInvariant) {
            Some(symptom) => {
                let name = symptom.call.as_ref()?;
                Rule::all().iter().find(|rule| rule.invariants.contains(name))
            }
            None if outcome.blames_helper() || outcome.always_must => None,
            None => Rule::of_case(&outcome.case),
        }
    }
}

/// `rule B7: A broker ...`
impl std::fmt::Display for Rule {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "rule {}: {}", self.id, self.says)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::profile::{CORE, Edition};
    use crate::rows::Role;

    #[test]
    fn each_check_of_a_brokers_core_has_a_rule_and_each_rule_a_check() {
        let cores =
            Edition::all().iter().flat_map(|edition| edition.of_role(Role::Broker)).filter(|one| one.name == CORE);
        let rule_of = |id: &str| &Rule::of_case(id).unwrap_or_else(|| panic!("{id} has no rule")).id;
        let used = BTreeSet::from_iter(cores.flat_map(|core| core.checks()).map(|check| rule_of(&check.id)));
        for (number, rule) in (1..).zip(Rule::all()) {
            assert!(used.contains(&rule.id) || rule.cases.is_empty() && !rule.invariants.is_empty(), "{}", rule.id);
            assert_eq!(rule.id, format!("B{number}"), "a new rule goes to the end");
            assert!(!rule.cite.is_empty() && rule.says.matches(". ").count() < 2, "{}", rule.id);
        }
    }

    #[test]
    fn rules_name_existing_apis_and_invariants() {
        let invariants = bundled::text("invariants.toml");
        for rule in Rule::all() {
            assert!(rule.apis.iter().all(|api| crate::api::named(api).is_some()), "{}", rule.id);
            assert!(rule.invariants.iter().all(|name| invariants.contains(&format!("name = {name:?}"))), "{}", rule.id);
        }
    }
}
