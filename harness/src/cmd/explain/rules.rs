//! `explain` for a rule of the profiles, and for a KIP.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use serde_json::json;
use show::text::counted;

use crate::all_cases::Listed;
use crate::cmd::selection::cases_like;
use crate::cmd::{CommandResult, Exit, Failure};
use crate::output;
use crate::profile::Rule;
use crate::report::html::link;
use crate::rows::Basis;

/// Explains a word that names a rule or a KIP. Returns `None` for any other.
pub(super) fn run(word: &str, vectors: &[PathBuf]) -> Option<CommandResult> {
    let word = word.to_uppercase();
    let is_numbered = |prefix| word.strip_prefix(prefix).is_some_and(|number| number.parse::<u32>().is_ok());
    if is_numbered("KIP-") { Some(kip(&word, vectors)) } else { is_numbered("B").then(|| rule(&word)) }
}

fn rule(id: &str) -> CommandResult {
    let unknown =
        || Failure::usage(format!("there is no rule {id}: the rules of brokers are B1 to B{}", Rule::all().len()));
    let rule = Rule::named(id).ok_or_else(unknown)?;
    let listed = cases_like(&["broker/**".to_owned()], &[])?.catalogue();
    let cases = Vec::from_iter(listed.iter().filter(|case| Rule::of_case(&case.id).is_some_and(|of| of.id == rule.id)));
    let is_stated = cases.iter().any(|case| matches!(case.info.basis, Some(Basis::Stated)));
    let plain = globs_of(cases.into_iter().filter(|case| !case.id.contains("/setting-")));
    let lines = [
        ("free", rule.free.clone()),
        ("APIs", Some(rule.apis.join(", "))),
        ("cites", Some(rule.cite.join(", "))),
        ("basis", is_stated.then(|| "A source states what one of its cases demands.".to_owned())),
        ("harm", rule.shown.as_ref().map(|variant| format!("A real client suffers on the variant {variant}"))),
        ("always", (!rule.invariants.is_empty()).then(|| format!("invariant {}", rule.invariants.join(", ")))),
        ("cases", (!plain.is_empty()).then(|| Vec::from_iter(plain.iter().cloned()).join("\n          "))),
    ];
    let mut text = format!("{}\n\n{}\n\n", rule.id, rule.says);
    text.extend(lines.iter().filter_map(|(name, value)| Some(format!("{name:10}{}\n", value.as_ref()?))));
    output::result(&text, || json!(rule))?;
    Ok(Exit::Expected)
}

fn kip(name: &str, vectors: &[PathBuf]) -> CommandResult {
    let listed = cases_like(&["{broker,client}/**".to_owned()], vectors)?.catalogue();
    let cases = globs_of(listed.iter().filter(|case| case.info.cite.iter().any(|cite| cite == name)));
    let rules = Vec::from_iter(Rule::all().iter().filter(|rule| rule.cite.iter().any(|cite| cite == name)));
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
