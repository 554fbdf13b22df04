//! The numbered rules that the checks of profiles test. `spec/` has their words, and `vectors/profiles/rules/` their cases and sources.

use std::collections::HashMap;
use std::sync::{LazyLock, Mutex};

use serde::{Deserialize, Serialize};

use crate::case::bundled;
use crate::parallel::locked;
use crate::pattern::{alternatives, matches};
use crate::rows::{Contradiction, Kind, Outcome, Race, Role};
use crate::spec::{self, Statement};

#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Rule {
    pub id: String,
    #[serde(skip_deserializing)]
    pub says: String,
    pub harm: Option<String>,
    #[serde(skip_deserializing)]
    pub free: Option<String>,
    /// Where the specification has it.
    #[serde(skip_deserializing)]
    pub place: String,
    pub apis: Vec<String>,
    pub cite: Vec<String>,
    pub shown: Option<String>,
    pub stated: Option<String>,
    #[serde(default)]
    pub cases: Vec<String>,
    #[serde(default)]
    pub invariants: Vec<String>,
    #[serde(default)]
    pub symptoms: Vec<Kind>,
    #[serde(default, skip_serializing)]
    in_calls: Vec<Kind>,
    #[serde(default, skip_serializing)]
    needed_by: Vec<String>,
}

#[derive(Deserialize)]
struct File {
    rule: Vec<Rule>,
}

static BUNDLED: LazyLock<[File; 2]> = LazyLock::new(|| {
    let mut statements = spec::statements();
    Rule::ROLES.map(|(role, _)| {
        let text = bundled::text(&format!("profiles/rules/{}.toml", role.name()));
        let mut file: File = toml::from_str(text).unwrap_or_else(|error| unreachable!("it is tested: {error}"));
        for rule in &mut file.rule {
            // `vectors lint` reports a rule without words.
            if let Some(Statement { says, free, place, .. }) = statements.remove(&rule.id) {
                (rule.says, rule.free, rule.place) = (says, free, place);
            }
        }
        file
    })
});

impl Rule {
    /// The roles that have numbered rules, each with the letter before its numbers.
    pub const ROLES: [(Role, &str); 2] = [(Role::Broker, "B"), (Role::Client, "C")];

    pub fn of_role(role: Role) -> &'static [Rule] {
        Rule::ROLES.iter().position(|(known, _)| *known == role).map_or(&[], |at| &BUNDLED[at].rule)
    }

    pub fn all() -> impl Iterator<Item = &'static Rule> {
        BUNDLED.iter().flat_map(|file| &file.rule)
    }

    pub fn named(id: &str) -> Option<&'static Rule> {
        Rule::all().find(|rule| rule.id == id)
    }

    /// A case in other settings has the rule of the plain one.
    pub fn of_case(id: &str) -> Option<&'static Rule> {
        // Each part of a report asks for the same cases.
        type ByCheck = HashMap<(Role, String), Option<&'static Rule>>;
        static FOUND: LazyLock<Mutex<ByCheck>> = LazyLock::new(Mutex::default);
        let (role, case) = role_and_plain_case(id)?;
        let (role, _) = Rule::ROLES.into_iter().find(|(known, _)| known.name() == role)?;
        let find = |(_, case): &(Role, String)| {
            Rule::of_role(role).iter().find(|rule| rule.cases.iter().any(|glob| matches(glob, case)))
        };
        *locked(&FOUND).entry((role, case)).or_insert_with_key(find)
    }

    /// Whether a case of another rule fails too on a peer that breaks this one.
    pub(super) fn is_needed_by(&self, id: &str) -> bool {
        role_and_plain_case(id).is_some_and(|(_, case)| self.needed_by.iter().any(|glob| matches(glob, &case)))
    }

    /// Globs that match at least the ids of its checks.
    pub fn globs(&self, role: Role) -> Vec<String> {
        let of_glob = |glob: String| match glob.split_once('/').filter(|(folder, _)| !folder.contains('{')) {
            Some((folder, slug)) => format!("{}/{folder}/*{slug}", role.name()),
            None => format!("{}/**", role.name()),
        };
        self.cases.iter().flat_map(|glob| alternatives(glob)).map(of_glob).collect()
    }

    pub fn of_invariant(name: &str) -> Option<&'static Rule> {
        Rule::of_role(Role::Broker).iter().find(|rule| rule.invariants.iter().any(|own| own == name))
    }

    pub fn of_symptom(role: Role, kind: Kind) -> Option<&'static Rule> {
        Rule::of_role(role).iter().find(|rule| rule.symptoms.contains(&kind) || rule.in_calls.contains(&kind))
    }

    /// The rule that the first wrong exchange of a check breaks, which need not be that of its case.
    pub fn of_outcome(outcome: &Outcome) -> Option<&'static Rule> {
        let of_case = || Rule::of_case(&outcome.case);
        let Some(symptom) = outcome.symptom() else {
            return of_case().filter(|_| !outcome.blames_helper() && !outcome.always_must);
        };
        let of_symptom = || Rule::of_symptom(outcome.role, symptom.kind);
        // The case passes alone, so its own rule holds.
        if symptom.race == Some(Race::InParallel) {
            return Rule::of_case("broker/stress/v0/wrong-answer");
        }
        if symptom.kind == Kind::BrokenInvariant {
            return Rule::of_invariant(symptom.call.as_ref()?);
        }
        // The plain case passes, so its rule holds if only a setting brings out the fault.
        let is_cause = |origin: &&Contradiction| origin.step < symptom.step || !symptom.only_in.is_empty();
        match (outcome.role, symptom.origin().filter(is_cause)) {
            (_, Some(origin)) => Rule::of_invariant(&origin.invariant),
            (Role::Broker, _) if outcome.blames_helper() => of_symptom(),
            // Any valid request may be open when a broker goes down.
            (Role::Broker, _) if outcome.severity == Some(1) && outcome.input.is_none() => {
                of_symptom().or_else(of_case)
            }
            (Role::Broker, _) if !symptom.only_in.is_empty() => of_symptom().or_else(of_case),
            (Role::Broker, _) => of_case(),
            // Any trouble can end in a stall, and the rule of the case says what to do about it.
            _ if symptom.stall.is_some() || symptom.kind == Kind::GivesUp => of_case().or_else(of_symptom),
            _ => of_symptom().or_else(of_case),
        }
    }

    /// The number in its id. The basic rules of a subject have the lower ones.
    pub fn number(&self) -> usize {
        self.id[1..].parse().unwrap_or(usize::MAX)
    }
}

/// The second is `FOLDER/SLUG`, as the globs of a rule have it.
fn role_and_plain_case(id: &str) -> Option<(&str, String)> {
    let [role, folder, _, slug] = Vec::from_iter(id.split('/'))[..] else { return None };
    Some((role, format!("{folder}/{}", plain_slug(slug))))
}

/// The slug of a case without the row of settings in which it runs.
pub fn plain_slug(slug: &str) -> &str {
    slug.strip_prefix("setting-").and_then(|rest| Some(rest.split_once('-')?.1)).unwrap_or(slug)
}

/// `rule B7: A broker ...`
impl std::fmt::Display for Rule {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "rule {}: {}", self.id, self.says)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::profile::Edition;

    #[test]
    fn each_check_of_a_profile_has_a_rule_and_each_rule_a_source() {
        for (role, letter) in Rule::ROLES {
            for id in Edition::all().iter().flat_map(|edition| edition.ids(role)) {
                assert!(Rule::of_case(id).is_some(), "{id} has no rule");
            }
            for (number, rule) in (1..).zip(Rule::of_role(role)) {
                assert_eq!(rule.id, format!("{letter}{number}"), "a new rule goes to the end");
                assert!(!rule.cite.is_empty(), "{}", rule.id);
            }
        }
    }

    #[test]
    fn a_rule_is_needed_only_by_existing_cases() {
        let ids = Vec::from_iter(Edition::all().iter().flat_map(|edition| edition.ids(Role::Broker)));
        let cases = Vec::from_iter(ids.iter().filter_map(|id| Some(role_and_plain_case(id)?.1)));
        for glob in Rule::all().flat_map(|rule| &rule.needed_by).flat_map(|glob| alternatives(glob)) {
            assert!(cases.iter().any(|case| matches(&glob, case)), "{glob} is in no profile");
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
