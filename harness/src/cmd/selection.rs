//! Loads the cases that a command needs.

use super::{Exit, Failure};
use crate::catalogue::{Catalogue, Sample, Selection};
use base::case::ledger;
use base::pattern::{is_glob, nearest};
use base::rows::{CaseInfo, CheckId, Results, Role};
use base::stored::{ids, releases::Release};
use base::{api, output};
use cases::kebab;
use show::text::counted;
use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::path::PathBuf;

/// Loads the bundled cases that a run uses by default. Errors include the file and the location.
pub fn bundled_cases() -> Result<Catalogue, Failure> {
    loaded(Catalogue::select(&Selection::of(Sample::Small)), &[])
}

/// Loads at least the cases whose ids match `patterns`, or all cases if `patterns` is empty. Looks in the bundled cases
/// and in the `outside` folders.
pub fn cases_like(patterns: &[String], outside: &[PathBuf]) -> Result<Catalogue, Failure> {
    // Each glob costs a millisecond, and a file of known deviations may contain any number of them.
    const MOST_GLOBS: usize = 1000;
    let patterns = if patterns.iter().filter(|text| is_glob(text)).count() > MOST_GLOBS { &[] } else { patterns };
    loaded(Catalogue::select(&Selection { outside: outside.to_vec(), ..Selection::like(patterns) }), outside)
}

/// Returns a catalogue that has only the hash of the cases.
pub fn no_cases() -> Result<Catalogue, Failure> {
    cases_like(&["none/".to_owned()], &[])
}

/// Loads the bundled cases that a run used. The result may include other cases too.
pub fn cases_of(results: &Results) -> Result<Catalogue, Failure> {
    let patterns: BTreeSet<String> = results.outcomes.iter().map(|outcome| pattern_for(&outcome.case)).collect();
    if patterns.is_empty() { no_cases() } else { cases_like(&Vec::from_iter(patterns), &[]) }
}

/// Returns the description of each case. If the case has changed since the run, the description says so.
pub fn infos_of(results: &Results, cases: &Catalogue) -> BTreeMap<String, CaseInfo> {
    let mut infos = cases.infos();
    // A response that breaks the protocol adds a check that the run may not have selected.
    let added = results.outcomes.iter().filter(|one| one.breaks_protocol() && !infos.contains_key(&one.case));
    let added = Vec::from_iter(added.map(|outcome| outcome.case.clone()));
    if !added.is_empty() {
        infos.extend(cases_like(&added, &[]).map(|cases| cases.infos()).unwrap_or_default());
    }
    if results.run.cases_sha256 == *cases.sha256 {
        return infos;
    }
    let (then, now) = (Release::of(&results.run), Release::current());
    let rules: BTreeMap<&str, &str> = cases.vectors.cases.iter().map(|case| (&*case.id, &*case.rule.id)).collect();
    for id in results.outcomes.iter().map(|outcome| &outcome.case).collect::<BTreeSet<_>>() {
        let of_rule = rules.get(&**id).is_some_and(|rule| then.differs_in(&now, &format!("rule/{rule}")));
        let requires = match (infos.get(id), ids::successor(id)) {
            (None, Some(successor)) => {
                format!("This case has been retired since the run. Its successor is {successor}.")
            }
            (None, None) => "This release of the suite does not have this case.".to_owned(),
            (Some(info), _) if of_rule || then.differs_in(&now, id) => {
                format!("This case has changed since the run. Today it says: {}", info.requires)
            }
            (Some(_), _) => continue,
        };
        infos.entry(id.clone()).or_default().requires = requires;
    }
    infos
}

/// Tells the user how many cases of a run from an earlier release were corrected or retired since.
pub fn tell_changes(results: &Results) {
    let (then, now) = (Release::of(&results.run), Release::current());
    let ids: BTreeSet<&str> = results.outcomes.iter().map(|outcome| &*outcome.case).collect();
    let mut changed = ids.into_iter().filter(|id| ids::changed(&then, &now, id).is_some());
    if let Some(first) = changed.next() {
        let count = counted(1 + changed.count(), "case");
        output::tell(format_args!("note: {count} changed since this run, such as {}", show::text::visible_line(first)));
    }
}

/// Parses a case id or glob on the command line. A retired id stands for its successor.
pub fn case_id(text: &str) -> Result<String, Infallible> {
    Ok(ids::current(text))
}

/// The pattern that loads the case of a stored check. Only the generated cases of brokers are built one by one. Any other
/// comes with its folder, so that a file cannot lead to more patterns than it has folders.
pub fn pattern_for(id: &str) -> String {
    match CheckId::parse(id) {
        Some(check) if check.role == Role::Broker && ledger::has(check) => check.to_string(),
        Some(check) if check.role == Role::Client => format!("client/{:.100}/*", check.subject),
        Some(check) => format!("{}/{:.100}/", check.role.name(), check.subject),
        None => "none/".to_owned(),
    }
}

/// Returns the glob of all cases that have the same role and the same message or API as `case`.
pub fn folder_of(case: &str) -> String {
    case.match_indices('/').nth(1).map_or(case.to_owned(), |(end, _)| case[..end].to_owned() + "/**")
}

/// Converts the errors from loading case files into a [`Failure`].
pub fn loaded(cases: Result<Catalogue, Vec<String>>, outside: &[PathBuf]) -> Result<Catalogue, Failure> {
    cases.map_err(|lints| Failure {
        exit: if outside.is_empty() { Exit::Environment } else { Exit::Usage },
        error: anyhow::anyhow!("broken cases:\n{}", lints.join("\n")),
    })
}

/// Returns the error for an unknown case id, and suggests the most similar ids.
pub fn unknown_case(id: &str) -> Failure {
    if ids::is_retired(id) {
        return Failure::usage(format!("the case {id:?} is retired, and has no successor"));
    }
    let of_messages =
        definitions::with_payloads(definitions::bundled()).map(|spec| format!("codec/{}", kebab(&spec.name)));
    let apis = api::all().iter().map(|facts| kebab(&facts.name));
    let of_peers = apis.flat_map(|api| ["broker", "client"].map(|role| format!("{role}/{api}")));
    let folders: Vec<String> = of_messages.chain(of_peers).collect();
    let folder = id.match_indices('/').nth(1).map_or(id, |(end, _)| &id[..end]);
    let nearest = nearest(folder, folders.iter().map(String::as_str));
    // Loading all cases would take seconds.
    match cases_like(&Vec::from_iter(nearest.iter().map(|folder| format!("{folder}/**"))), &[]) {
        Ok(cases) => Failure::unknown("case", id, cases.list().iter().map(|case| case.id.as_str())),
        Err(failure) => failure,
    }
}
