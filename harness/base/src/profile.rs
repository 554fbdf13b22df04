//! Profiles: frozen sets of checks that a peer can be conformant to. `vectors/profiles/` has them, and docs/profiles.md the rules.

mod blame;
mod frozen;
mod rules;
mod spared;
mod stage;
mod standing;

use std::collections::{BTreeMap, HashSet};
use std::sync::{LazyLock, OnceLock};

use anyhow::{Context as _, bail, ensure};
use codec::VersionRange;
use serde::Deserialize;

use self::frozen::Frozen;
pub use self::frozen::tolerate_later_invariants;
pub use self::rules::Rule;
pub use self::stage::Stage;
pub use self::standing::{FEWEST_TOPICS, Standing, detail_of, is_by_choice, is_violation};
use crate::case::bundled;
use crate::pattern::{Globs, matches};
use crate::rows::{Outcome, Role, Run};
use crate::stored::editions::withdrawal;

/// How the name of an edition ends until it is frozen.
const DRAFT: &str = "-draft";
/// The profile that each role has, and that [`ALL`] always demands.
pub const CORE: &str = "core";
/// Stands for `core` and each profile that the peer offers.
pub(crate) const ALL: &str = "all";

/// The profiles of all roles, as they were frozen together.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Edition {
    #[serde(skip)]
    pub name: &'static str,
    #[serde(rename = "profile")]
    profiles: Vec<Profile>,
    #[serde(default, rename = "erratum")]
    pub errata: Vec<Erratum>,
    #[serde(default)]
    outside: Vec<Outside>,
    /// For a role: the faults with which a peer is conformant to this edition, and not to the next.
    #[serde(default)]
    misses: BTreeMap<Role, String>,
    #[serde(skip)]
    frozen: Frozen,
    #[serde(skip)]
    essential: OnceLock<Globs>,
}

/// Says why `must` cases are in no profile.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Outside {
    /// Globs of ids. They may also match cases that a profile has.
    cases: Vec<String>,
    why: String,
}

/// Corrects an edition. Most withdraw cases that turned out to be wrong.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Erratum {
    /// Globs of ids.
    cases: Vec<String>,
    /// Globs of the checks that stay, but do not send or demand the same in each release.
    #[serde(default)]
    changes: Vec<String>,
    /// The invariants, and the symptoms of sessions, that the edition demands although it was frozen without them.
    #[serde(default)]
    adds: Vec<String>,
    /// The invariants that are no longer a `must`, and the places at which one has a more lenient matcher.
    #[serde(default)]
    #[expect(dead_code, reason = "the test of frozen editions reads it")]
    relaxes: Vec<String>,
    pub date: String,
    pub why: String,
}

impl std::fmt::Display for Erratum {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match &self.cases[..] {
            [] => write!(f, "{}: {}", self.date, self.why),
            cases => write!(f, "{}: The edition no longer has {}. {}", self.date, cases.join(", "), self.why),
        }
    }
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Profile {
    #[serde(skip)]
    pub edition: &'static str,
    pub role: Role,
    pub name: String,
    /// What a conformant peer is good for.
    pub about: String,
    /// Globs of ids. The peer does not offer the profile if all checks of one glob are `unsupported`.
    #[serde(default)]
    offered_if: Vec<String>,
    /// For each part of `about`, the globs of ids that show it. A check of each must pass.
    #[serde(default)]
    promises: BTreeMap<String, Vec<String>>,
    /// Whether it needs a login, a right or a setting that a run may lack. A run without that has not tested it.
    #[serde(default)]
    needs_setup: bool,
    /// Globs of the checks that are not applicable if a policy of the broker forbids them.
    #[serde(default)]
    yields_to_policies: Vec<String>,
    /// Whether it has a rule about memory.
    #[serde(default)]
    needs_pid: bool,
    /// For each API, or each message of a codec: the versions at one of which a check must pass.
    #[serde(default)]
    pub versions: BTreeMap<String, String>,
    /// The workload, if it has checks of `stress`.
    pub load: Option<Load>,
    #[serde(skip)]
    checks: OnceLock<Vec<Check>>,
    #[serde(skip)]
    rules: OnceLock<Vec<Option<&'static Rule>>>,
}

/// The least work that makes a run of `stress` count.
#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Load {
    pub seconds: u64,
    pub records: u64,
    /// Whether the work leaves transactions out.
    #[serde(default)]
    pub is_plain: bool,
}

/// A case at one version.
#[derive(Debug)]
pub struct Check {
    pub id: String,
    /// Whether a peer may lack the feature that it is about.
    is_optional: bool,
    /// Whether the check of its case at a newer version can stand for it.
    is_spare: bool,
}

static BUNDLED: LazyLock<Vec<Edition>> = LazyLock::new(|| {
    let read = |name| {
        let text = bundled::text(&format!("profiles/{name}.toml"));
        let mut edition: Edition = toml::from_str(text).unwrap_or_else(|error| unreachable!("it is tested: {error}"));
        edition.profiles.iter_mut().for_each(|profile| profile.edition = name);
        Edition { name, frozen: Frozen::of(name), ..edition }
    };
    edition_names().into_iter().map(read).collect()
});

/// The oldest comes first. Only the names of files say which are drafts, so a freeze changes no code and voids no night.
fn edition_names() -> Vec<&'static str> {
    let files = bundled::texts_of_type("profiles", "toml");
    let mut names = Vec::from_iter(files.into_iter().filter_map(|(file, _)| file.strip_suffix(".toml")));
    names.sort_by_key(|name| Vec::from_iter(name.split(['.', '-']).map_while(|number| number.parse::<u32>().ok())));
    names
}

impl Edition {
    pub fn all() -> &'static [Edition] {
        &BUNDLED
    }

    /// The newest that is frozen.
    pub fn latest() -> &'static Edition {
        Edition::all().iter().rfind(|edition| !edition.is_draft()).expect("there is an edition")
    }

    /// A draft may change with any commit, so it gives no certificate.
    pub fn is_draft(&self) -> bool {
        self.name.ends_with(DRAFT)
    }

    fn named(name: &str) -> Option<&'static Edition> {
        BUNDLED.iter().find(|edition| edition.name == name)
    }

    pub fn of_role(&self, role: Role) -> impl Iterator<Item = &Profile> {
        self.profiles.iter().filter(move |profile| profile.role == role)
    }

    pub fn core(&self, role: Role) -> &Profile {
        self.of_role(role).find(|profile| profile.name == CORE).expect("each role has it")
    }

    /// The ids of the checks in all profiles of a role.
    pub fn ids(&self, role: Role) -> impl Iterator<Item = &str> {
        self.of_role(role).flat_map(Profile::checks).map(|check| &*check.id)
    }

    /// The profiles that have a check.
    pub fn with_check(&self, role: Role, id: &str) -> impl Iterator<Item = &Profile> {
        self.of_role(role).filter(move |profile| profile.checks().iter().any(|check| check.id == id))
    }

    /// Why a `must` is in none of its profiles.
    pub fn why_outside(&self, role: Role, id: &str) -> Option<&str> {
        let outside = self.outside.iter().find(|outside| outside.cases.iter().any(|glob| matches(glob, id)))?;
        self.with_check(role, id).next().is_none().then_some(&outside.why)
    }

    /// Whether a profile names this check as one that shows what it promises.
    pub fn is_essential(&self, id: &str) -> bool {
        let all = || Vec::from_iter(self.profiles.iter().flat_map(Profile::essential).cloned());
        self.essential.get_or_init(|| Globs::new(&all()).expect("a test reads them")).matches(id)
    }

    fn withdraws(&self, id: &str) -> bool {
        self.errata.iter().flat_map(|erratum| &erratum.cases).any(|glob| matches(glob, id))
    }
}

impl Profile {
    /// Its checks, without those that an erratum has withdrawn.
    pub fn checks(&self) -> &[Check] {
        self.checks.get_or_init(|| {
            let is_kept = |check: &Check| !self.own_edition().withdraws(&check.id);
            self.frozen_checks().into_iter().filter(is_kept).collect()
        })
    }

    fn frozen_checks(&self) -> Vec<Check> {
        let file = format!("profiles/{}/{}-{}.txt", self.edition, self.role.name(), self.name);
        parse(self.role, bundled::text(&file)).unwrap_or_else(|error| unreachable!("{file}: {error}"))
    }

    /// Each check with its rule. The checks of codecs have none.
    pub fn checks_with_rules(&self) -> impl Iterator<Item = (&Check, Option<&'static Rule>)> {
        let rules = self.rules.get_or_init(|| self.checks().iter().map(|check| Rule::of_case(&check.id)).collect());
        self.checks().iter().zip(rules.iter().copied())
    }

    pub fn own_edition(&self) -> &'static Edition {
        Edition::named(self.edition).expect("a profile belongs to a bundled edition")
    }

    /// Globs of ids. A check of each must pass.
    fn essential(&self) -> impl Iterator<Item = &String> {
        self.promises.values().flatten()
    }

    /// `core 2027.3`.
    pub fn title(&self) -> String {
        format!("{} {}", self.name, self.edition)
    }
}

/// Reads lines of the form `FOLDER/SLUG VERSIONS [optional] [newest]`, where the versions are ranges with commas.
fn parse(role: Role, text: &str) -> anyhow::Result<Vec<Check>> {
    let mut checks = Vec::new();
    for line in text.lines().filter(|line| !line.starts_with('#')) {
        let (case, versions, is_optional, is_spare) = match Vec::from_iter(line.split(' '))[..] {
            [case, versions] => (case, versions, false, false),
            [case, versions, "optional"] => (case, versions, true, false),
            [case, versions, "newest"] => (case, versions, false, true),
            [case, versions, "optional", "newest"] => (case, versions, true, true),
            _ => bail!("invalid line {line:?}"),
        };
        let (folder, slug) = case.split_once('/').with_context(|| format!("invalid case {case:?}"))?;
        for range in versions.split(',') {
            let range: VersionRange = range.parse()?;
            let ids = range.iter().map(|version| format!("{}/{folder}/v{version}/{slug}", role.name()));
            checks.extend(ids.map(|id| Check { id, is_optional, is_spare }));
        }
    }
    Ok(checks)
}

/// The profiles that a run of `certify` asks for.
#[derive(Clone, Debug)]
pub struct Claim {
    pub edition: &'static Edition,
    /// Each profile, and whether it is demanded even if the peer does not offer it.
    pub profiles: Vec<(&'static Profile, bool)>,
    /// The words of `--profile`, each with its edition.
    pub words: Vec<String>,
}

impl Claim {
    /// Reads words of the form `NAME` or `NAME@EDITION`, for every command. The error lists what there is to choose from.
    pub fn parse(role: Role, words: &[String]) -> anyhow::Result<Claim> {
        let mut editions = words.iter().filter_map(|word| Some(word.split_once('@')?.1));
        let chosen = editions.next().unwrap_or(Edition::latest().name);
        ensure!(editions.all(|other| other == chosen), "one run has only one edition");
        if let Some(why) = withdrawal(chosen.trim_end_matches(DRAFT)) {
            let latest = Edition::latest().name;
            bail!("{why}. Make a new run with edition {latest}, as in `--profile {CORE}@{latest}`");
        }
        // The name of a draft that is gone stands for the edition that it has become.
        let edition = Edition::named(chosen).or_else(|| Edition::named(chosen.strip_suffix(DRAFT)?));
        let edition = edition.with_context(|| {
            format!(
                "this release has no edition {chosen:?}, only {}: upgrade it if that is newer",
                edition_names().join(", ")
            )
        })?;
        ensure!(edition.of_role(role).next().is_some(), "edition {chosen} has no profile for a {}", role.name());
        let names = Vec::from_iter(words.iter().map(|word| word.split('@').next().unwrap_or_default()));
        let known = Vec::from_iter(edition.of_role(role).map(|profile| &*profile.name).chain([ALL]));
        if let Some(unknown) = names.iter().find(|name| !known.contains(name)) {
            bail!("a {} has no profile {unknown:?}; choose from {}", role.name(), known.join(", "));
        }
        let has_all = names.contains(&ALL);
        let chosen = |profile: &'static Profile| {
            let is_demanded = names.contains(&&*profile.name) || has_all && profile.name == CORE;
            (is_demanded || has_all).then_some((profile, is_demanded))
        };
        let words = known.iter().filter(|name| names.contains(name)).map(|name| format!("{name}@{}", edition.name));
        Ok(Claim { edition, profiles: edition.of_role(role).filter_map(chosen).collect(), words: words.collect() })
    }

    /// The claim of a stored run. The error is that of a withdrawn edition, of a file from a newer release, or of an
    /// edited one. A run of a draft that is gone claims nothing.
    pub fn of_run(run: &Run, role: Role) -> Option<anyhow::Result<Claim>> {
        let is_gone = |edition: &str| edition.ends_with(DRAFT) && Edition::named(edition).is_none();
        let claims_nothing =
            run.profiles.iter().all(|word| word.split_once('@').is_some_and(|(_, name)| is_gone(name)));
        (!claims_nothing).then(|| Claim::parse(role, &run.profiles))
    }

    pub fn ids(&self) -> impl Iterator<Item = &'static str> {
        self.profiles.iter().flat_map(|(profile, _)| profile.checks()).map(|check| &*check.id)
    }

    /// Says what its edition misses, if the next one tests more of this role.
    pub fn what_it_misses(&self) -> Option<String> {
        let (profile, _) = self.profiles.first()?;
        let next = Edition::all().iter().skip_while(|edition| edition.name != self.edition.name).nth(1)?;
        let what = self.edition.misses.get(&profile.role)?;
        Some(format!("Edition {} misses {what}. Edition {} tests that.", self.edition.name, next.name))
    }

    /// The checks that none of its profiles needs if their case passes at a newer version.
    pub fn spare_ids(&self) -> HashSet<&'static str> {
        let checks = || self.profiles.iter().flat_map(|(profile, _)| profile.checks());
        let ids = |is_spare| checks().filter(move |check| check.is_spare == is_spare).map(|check| &*check.id);
        &HashSet::from_iter(ids(true)) - &HashSet::from_iter(ids(false))
    }

    /// Whether the load has given this outcome on the side, and it shows nothing that a reader needs.
    pub fn has_no_use_for(&self, outcome: &Outcome) -> bool {
        outcome.is_of_load() && outcome.verdict.is_expected() && !self.ids().any(|id| id == outcome.case)
    }

    pub fn needs_pid(&self) -> bool {
        self.profiles.iter().any(|(profile, _)| profile.needs_pid)
    }

    /// The errata that withdraw or change a check of its profiles.
    pub fn errata(&self) -> impl Iterator<Item = &Erratum> {
        let concerns = |erratum: &Erratum, profile: &Profile| {
            erratum.cases.iter().any(|glob| profile.frozen_checks().iter().any(|check| matches(glob, &check.id)))
                || erratum.changes.iter().any(|glob| profile.checks().iter().any(|check| matches(glob, &check.id)))
        };
        self.edition
            .errata
            .iter()
            .filter(move |erratum| self.profiles.iter().any(|(profile, _)| concerns(erratum, profile)))
    }

    /// The longest workload that one of the profiles needs.
    pub fn load(&self) -> Option<Load> {
        self.profiles.iter().filter_map(|(profile, _)| profile.load).max_by_key(|load| load.seconds)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn claim(words: &str) -> anyhow::Result<Claim> {
        Claim::parse(Role::Broker, &Vec::from_iter(words.split(' ').map(str::to_owned)))
    }

    #[test]
    fn all_demands_core_and_the_profiles_that_are_named() {
        let claim = claim("acls all@2027.3 acls").unwrap();
        let demanded = claim.profiles.iter().filter(|(_, is_demanded)| *is_demanded).map(|(one, _)| &*one.name);
        assert_eq!(Vec::from_iter(demanded), ["core", "acls"]);
        assert_eq!(claim.words, ["acls@2027.3", "all@2027.3"]);
        assert_eq!(claim.profiles.len(), claim.edition.of_role(Role::Broker).count());
    }

    #[test]
    fn a_wrong_name_or_edition_gets_the_choices() {
        for (words, says) in
            [("cor", "choose from core, "), ("core@1999.1", "only 2027.3"), ("core@1 all@2", "one edition")]
        {
            assert!(claim(words).unwrap_err().to_string().contains(says), "{words}");
        }
    }

    #[test]
    fn a_draft_is_used_only_by_name_and_its_runs_outlive_it() {
        assert!(!claim("core").unwrap().edition.is_draft());
        let of = |word: &str| Claim::of_run(&Run { profiles: vec![word.to_owned()], ..Run::default() }, Role::Broker);
        assert!(of("core@1999.1-draft").is_none() && of("core@2027.3-draft").is_none());
        assert_eq!(claim("core@2027.3-draft").unwrap().words, ["core@2027.3"]);
        assert!(of("core@1999.1").unwrap().is_err());
    }

    #[test]
    fn a_withdrawn_edition_names_the_upgrade() {
        for words in ["core@2027.1", "groups all@2027.2", "core@2027.2-draft"] {
            let error = claim(words).unwrap_err().to_string();
            assert!(error.contains("is withdrawn") && error.contains("--profile core@2027.3"), "{error}");
        }
    }

    #[test]
    fn an_erratum_withdraws_its_checks() {
        let text =
            "profile = []\n[[erratum]]\ncases = ['broker/fetch/v{4,5}/a']\ndate = '2027-02-01'\nwhy = 'It is wrong.'";
        let edition: Edition = toml::from_str(text).unwrap();
        let mut checks = parse(Role::Broker, "# A list.\nfetch/a 4-6,9\nfetch/b 4 optional").unwrap();
        checks.retain(|check| !edition.withdraws(&check.id));
        let checks = Vec::from_iter(checks.into_iter().map(|check| (check.id, check.is_optional)));
        let due = [("broker/fetch/v6/a", false), ("broker/fetch/v9/a", false), ("broker/fetch/v4/b", true)];
        assert_eq!(checks, due.map(|(id, is_optional)| (id.to_owned(), is_optional)));
    }

    #[test]
    fn each_glob_and_version_of_a_profile_has_a_check() {
        for profile in BUNDLED.iter().flat_map(|edition| &edition.profiles) {
            let ids = || profile.checks().iter().map(|check| &*check.id);
            for glob in profile.essential().chain(&profile.offered_if) {
                assert!(ids().any(|id| matches(glob, id)), "{} {}: {glob}", profile.role.name(), profile.name);
            }
            for (name, range) in &profile.versions {
                let range: VersionRange = range.parse().unwrap();
                for version in range.iter() {
                    let start = format!("{}/{}/v{version}/", profile.role.name(), cases::kebab(name));
                    assert!(ids().any(|id| id.starts_with(&start)), "{} has no check {start}", profile.name);
                }
            }
            assert!(profile.essential().count() + profile.versions.len() > 0, "{} demands nothing", profile.name);
        }
    }

    #[test]
    fn each_part_of_a_profiles_sentence_has_its_checks() {
        for profile in BUNDLED.iter().flat_map(|edition| &edition.profiles) {
            let mut rest = profile.about.clone();
            for (words, globs) in &profile.promises {
                assert!(rest.contains(words) && !globs.is_empty(), "{}: {words}", profile.name);
                rest = rest.replacen(words, "", 1);
            }
            let mut left = rest.split(|sign: char| !sign.is_alphanumeric());
            assert!(left.all(|word| ["", "and"].contains(&word)), "{} does not show {rest:?}", profile.name);
        }
    }

    #[test]
    fn a_must_outside_the_profiles_has_its_reason() {
        let newest = BUNDLED.last().unwrap();
        assert!(newest.why_outside(Role::Broker, "broker/produce/v9/nodes-too-few-replicas").unwrap().contains("kill"));
        assert_eq!(newest.why_outside(Role::Broker, "broker/produce/v9/harmless-request"), None);
    }
}
