//! The numbered rules that the checks of profiles test. `spec/` has their words, and `vectors/profiles/rules/` their cases and sources.

use std::collections::HashMap;
use std::sync::{LazyLock, Mutex};

use serde::{Deserialize, Serialize};

use crate::case::{bundled, ledger};
use crate::parallel::locked;
use crate::pattern::{alternatives, matches, without_groups};
use crate::rows::{CheckId, Contradiction, Kind, Outcome, Race, Role};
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

    /// The rule of a bundled check.
    pub fn of_case(id: &str) -> Option<&'static Rule> {
        let origin = ledger::origin(&CheckId::parse(id)?.key()).unwrap_or_default();
        Rule::of_listed(origin.listed(id)?)
    }

    /// The rule of the case that gave an outcome. A user's case has none.
    pub fn of_its_case(outcome: &Outcome) -> Option<&'static Rule> {
        Rule::of_listed(outcome.listed()?)
    }

    /// The first rule that lists a case.
    pub fn of_listed(id: CheckId) -> Option<&'static Rule> {
        // Each part of a report asks for the same cases, and most globs are about other subjects.
        static SUBJECTS: LazyLock<Mutex<HashMap<(Role, String), Listing>>> = LazyLock::new(Mutex::default);
        let mut subjects = locked(&SUBJECTS);
        let listing = subjects.entry((id.role, id.subject.to_owned())).or_insert_with(|| Listing::of(id));
        let find = |name: &String| listing.globs.iter().find(|glob| glob.matches(name)).map(|glob| glob.rule);
        *listing.found.entry(id.name.to_owned()).or_insert_with_key(find)
    }

    /// Whether the case of an outcome fails too on a peer that breaks this rule.
    pub(super) fn is_needed_by(&self, outcome: &Outcome) -> bool {
        outcome.listed().is_some_and(|id| self.needed_by.iter().any(|glob| matches(glob, &id.case())))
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
        let of_case = || Rule::of_its_case(outcome);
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

/// A glob of a rule, without groups.
struct Glob {
    subject: String,
    name: String,
    /// The parts of `name` before its first star and after its last. They rule out nearly each case.
    ends: [String; 2],
    rule: &'static Rule,
}

impl Glob {
    fn new(text: &str, rule: &'static Rule) -> Glob {
        let (subject, name) = text.split_once('/').expect("a glob of a rule is SUBJECT/NAME");
        let ends = [name.split(['*', '?']).next(), name.rsplit(['*', '?']).next()]
            .map(|end| end.unwrap_or_default().to_owned());
        Glob { subject: subject.to_owned(), name: name.to_owned(), ends, rule }
    }

    fn matches(&self, name: &str) -> bool {
        name.starts_with(&self.ends[0]) && name.ends_with(&self.ends[1]) && matches(&self.name, name)
    }
}

/// What the rules say about the cases of one subject.
struct Listing {
    /// In the order of the rules.
    globs: Vec<&'static Glob>,
    found: HashMap<String, Option<&'static Rule>>,
}

impl Listing {
    fn of(CheckId { role, subject, .. }: CheckId) -> Listing {
        static GLOBS: LazyLock<HashMap<Role, Vec<Glob>>> = LazyLock::new(|| {
            let of_rule = |rule: &'static Rule| {
                rule.cases.iter().flat_map(|glob| without_groups(glob)).map(move |glob| Glob::new(&glob, rule))
            };
            Rule::ROLES.map(|(role, _)| (role, Rule::of_role(role).iter().flat_map(of_rule).collect())).into()
        });
        let own = GLOBS.get(&role).into_iter().flatten().filter(|glob| matches(&glob.subject, subject));
        Listing { globs: own.collect(), found: HashMap::new() }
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
        let cases = Vec::from_iter(ids.iter().filter_map(|id| Some(CheckId::parse(id)?.case())));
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
