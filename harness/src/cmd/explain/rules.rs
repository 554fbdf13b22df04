//! `explain` for a rule of the profiles, and for a KIP.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::path::PathBuf;

use serde_json::json;
use show::text::counted;

use crate::catalogue::Listed;
use crate::cmd::selection::cases_like;
use crate::cmd::{CommandResult, Exit, Failure};
use base::output;
use base::profile::{Edition, Profile, Rule};
use base::rows::{Basis, Origin, Role};
use base::spec::{self, Chapter};
use report::render::html::link;

/// Goes on under the value of a line.
const NEXT_LINE: &str = "\n          ";

/// Explains a word that names a rule or a KIP. Returns `None` for any other.
pub(super) fn run(word: &str, vectors: &[PathBuf]) -> Option<CommandResult> {
    let word = word.to_uppercase();
    let is_numbered = |prefix| word.strip_prefix(prefix).is_some_and(|number| number.parse::<u32>().is_ok());
    if is_numbered("KIP-") {
        return Some(kip(&word, vectors));
    }
    let (role, _) = Rule::ROLES.into_iter().find(|(_, letter)| is_numbered(letter))?;
    Some(rule(role, &word))
}

fn rule(role: Role, id: &str) -> CommandResult {
    let rules = Rule::of_role(role);
    let Some(rule) = rules.iter().find(|rule| rule.id == id) else {
        let range = format!("{} to {}", rules[0].id, rules[rules.len() - 1].id);
        return Err(Failure::usage(format!("there is no rule {id}: the rules of {}s are {range}", role.name())));
    };
    // No glob would stand for all cases.
    let globs = [rule.globs(role), vec![format!("{}/stress/*", role.name())]].concat();
    let listed = cases_like(&globs, &[])?.list_with_load();
    let cases = Vec::from_iter(listed.iter().filter(|case| Rule::of_case(&case.id).is_some_and(|of| of.id == rule.id)));
    let ids = HashSet::<&str>::from_iter(cases.iter().map(|case| &*case.id));
    let profiles = Edition::all().iter().flat_map(|edition| edition.of_role(role));
    let profiles = profiles.filter(|profile| profile.checks().iter().any(|check| ids.contains(&*check.id)));
    let profiles = Vec::from_iter(profiles.map(Profile::title));
    let symptoms = Vec::from_iter(rule.symptoms.iter().map(|kind| kind.sentence()));
    let is_stated = cases.iter().any(|case| matches!(case.info.basis, Some(Basis::Stated)));
    let plain = globs_of(cases.into_iter().filter(|case| !matches!(case.origin, Origin::InSettings { .. })));
    let rows = spec::chapters().into_iter().flat_map(Chapter::rows).filter(|row| row.names(id));
    let rows = Vec::from_iter(
        rows.map(|row| format!("{}: {} ({})", row.section, row.condition, row.case.unwrap_or_default())),
    );
    let lines = [
        ("free", rule.free.clone()),
        ("context", Some(rule.place.clone())),
        ("rows", (!rows.is_empty()).then(|| rows.join(NEXT_LINE))),
        ("APIs", Some(rule.apis.join(", "))),
        ("profiles", (!profiles.is_empty()).then(|| profiles.join(", "))),
        ("cites", Some(rule.cite.join(", "))),
        (
            "basis",
            rule.stated.clone().or(is_stated.then(|| "A source states what one of its cases demands.".to_owned())),
        ),
        ("harm", rule.shown.as_ref().map(|variant| format!("A real client suffers on the variant {variant}"))),
        ("always", (!rule.invariants.is_empty()).then(|| format!("invariant {}", rule.invariants.join(", ")))),
        ("findings", (!symptoms.is_empty()).then(|| symptoms.join(NEXT_LINE))),
        ("cases", (!plain.is_empty()).then(|| Vec::from_iter(plain.iter().cloned()).join(NEXT_LINE))),
    ];
    let mut text = format!("{}\n\n{}\n\n", rule.id, rule.says);
    text.extend(lines.iter().filter_map(|(name, value)| Some(format!("{name:10}{}\n", value.as_ref()?))));
    output::result(&text, || json!(rule))?;
    Ok(Exit::Expected)
}

fn kip(name: &str, vectors: &[PathBuf]) -> CommandResult {
    let listed = cases_like(&["{broker,client}/**".to_owned()], vectors)?.list_with_load();
    let cases = globs_of(listed.iter().filter(|case| case.info.cite.iter().any(|cite| cite == name)));
    let rules = Vec::from_iter(Rule::all().filter(|rule| rule.cite.iter().any(|cite| cite == name)));
    if cases.is_empty() && rules.is_empty() {
        return Err(Failure::usage(format!("no rule, and no case of brokers or clients, cites {name}")));
    }
    let mut by_folder: BTreeMap<&str, usize> = BTreeMap::new();
    for (folder, _) in cases.iter().filter_map(|glob| glob.split_once("/*/")) {
        *by_folder.entry(folder).or_default() += 1;
    }
    let mut text = format!("{name}: {}\n\n", link(name).unwrap_or_default());
    text.extend(rules.iter().map(|rule| format!("{rule}\n\n")));
    text += &format!("{} of brokers and clients cite it; --format json lists them:\n", counted(cases.len(), "case"));
    text.extend(by_folder.iter().map(|(folder, count)| format!("{count:6}  {folder}\n")));
    output::result(&text, || json!({ "id": name, "rules": rules, "cases": cases }))?;
    Ok(Exit::Expected)
}

/// One glob for all versions of each case.
fn globs_of<'c>(checks: impl Iterator<Item = &'c Listed>) -> BTreeSet<String> {
    checks.map(|check| check.id.replacen(&format!("/v{}/", check.version), "/*/", 1)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use base::pattern::Globs;

    #[test]
    fn the_globs_of_a_rule_match_all_its_checks() {
        let listed = cases_like(&["{broker,client}/**".to_owned()], &[]).ok().unwrap().list();
        let with_rule = Vec::from_iter(listed.iter().filter_map(|case| Some((case, Rule::of_case(&case.id)?))));
        assert!(with_rule.len() > 10_000);
        for (case, rule) in with_rule {
            assert!(Globs::new(&rule.globs(case.role)).unwrap().matches(&case.id), "{}: {}", rule.id, case.id);
        }
    }
}
