//! The file `known.txt` beside a manifest, which lists the checks that show each known deviation.
//!
//! People explain a fault in an entry with an `id` and a `cause`, and without `cases`. The suite writes this list.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use anyhow::{Context as _, bail};
use toml::{Table, Value};

use super::{Known, is_severe};
use crate::rows::{Outcome, Verdict};

pub const FILE: &str = "known.txt";

const HEAD: &str = "\
# The checks that show each known deviation of adapter.toml.
# `kafka-conform report causes REPORT --write-known` writes this file.
";

/// The ids of checks, by the id of their entry.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct List(BTreeMap<String, BTreeSet<String>>);

/// What [`List::refresh`] has done.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Changes {
    pub added: usize,
    pub removed: usize,
    /// The failed checks that it has left out, each with the entries that fit it.
    pub unassigned: Vec<(String, Vec<String>)>,
}

impl List {
    /// The error starts with the number of the line.
    pub(in crate::peer) fn parse(text: &str) -> anyhow::Result<List> {
        let mut list = List::default();
        for (number, line) in (1..).zip(text.lines().map(str::trim)) {
            if !line.is_empty() && !line.starts_with('#') {
                list.add_line(line).with_context(|| number.to_string())?;
            }
        }
        Ok(list)
    }

    fn add_line(&mut self, line: &str) -> anyhow::Result<()> {
        let [id, pattern] = Vec::from_iter(line.split_whitespace())[..] else {
            bail!("a line has the id of an entry, a space and a check");
        };
        let checks = match pattern.split_once('{').and_then(|(start, rest)| Some((start, rest.split_once('}')?))) {
            Some((start, (versions, end))) => versions.split(',').map(|one| format!("{start}{one}{end}")).collect(),
            None => vec![pattern.to_owned()],
        };
        if checks.iter().any(|check| crate::pattern::is_glob(check)) {
            bail!("{pattern} is a glob: only versions may be grouped, as in v{{0,1}}");
        }
        self.0.entry(id.to_owned()).or_default().extend(checks);
        Ok(())
    }

    /// Gives each entry that has an id in `ids` its checks.
    pub(in crate::peer) fn fill(&self, known: &mut [Known], ids: &[Option<String>]) {
        for (entry, id) in known.iter_mut().zip(ids) {
            if let Some(id) = id {
                entry.cases = self.0.get(id).into_iter().flatten().cloned().collect();
                entry.is_listed = true;
            }
        }
    }

    /// Returns the list of these entries after a run of their peer. Checks that did not run stay as they are.
    pub(in crate::peer) fn refresh(entries: &[(&str, &Known)], outcomes: &[&Outcome]) -> (List, Changes) {
        let (mut list, mut changes) = (List::default(), Changes::default());
        for (id, entry) in entries {
            list.0.entry((*id).to_owned()).or_default().extend(entry.cases.iter().cloned());
        }
        // A codec's case has several outcomes, and so has a case in a run of several versions.
        let mut by_case: BTreeMap<&str, Vec<&Outcome>> = BTreeMap::new();
        outcomes.iter().for_each(|outcome| by_case.entry(&outcome.case).or_default().push(outcome));
        for (case, outcomes) in by_case {
            let mut has_moved = false;
            for failure in outcomes.iter().filter(|outcome| outcome.verdict == Verdict::Fail) {
                let fitting = fitting(entries, failure);
                match Vec::from_iter(fitting.iter().copied())[..] {
                    _ if fitting.iter().any(|id| list.checks_of(id).contains(case)) => {}
                    [id] => {
                        list.checks_of(id).insert(case.to_owned());
                        (changes.added, has_moved) = (changes.added + 1, true);
                    }
                    _ => changes.unassigned.push((case.to_owned(), fitting.into_iter().map(str::to_owned).collect())),
                }
            }
            if has_moved || outcomes.iter().all(|outcome| passes(outcome)) {
                let shown = outcomes.iter().filter(|outcome| !passes(outcome));
                let shown = BTreeSet::from_iter(shown.flat_map(|outcome| fitting(entries, outcome)));
                let gone = entries
                    .iter()
                    .filter(|(id, entry)| !shown.contains(id) && outcomes.iter().any(|one| is_about(entry, one)));
                changes.removed += gone.filter(|(id, _)| list.checks_of(id).remove(case)).count();
            }
        }
        changes.unassigned.dedup();
        (list, changes)
    }

    fn checks_of(&mut self, id: &str) -> &mut BTreeSet<String> {
        self.0.entry(id.to_owned()).or_default()
    }
}

pub(super) fn passes(outcome: &Outcome) -> bool {
    matches!(outcome.verdict, Verdict::Pass | Verdict::Variant | Verdict::UnexpectedPass)
}

fn is_about(entry: &Known, outcome: &Outcome) -> bool {
    entry.is_for(crate::pattern::name_and_version(&outcome.peer).1)
}

/// The ids of the entries that may list a failure.
fn fitting<'e>(entries: &[(&'e str, &Known)], failure: &Outcome) -> BTreeSet<&'e str> {
    // A race may pass in the next run. The list is public, and would name the request that causes a severe fault.
    let may_be_listed = !failure.is_unsteady() && !is_severe(failure);
    let fits = |entry: &Known| may_be_listed && is_about(entry, failure) && entry.explains(failure);
    entries.iter().filter(|(_, entry)| fits(entry)).map(|(id, _)| *id).collect()
}

/// One line for all versions of a case.
impl fmt::Display for List {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(HEAD)?;
        for (id, checks) in self.0.iter().filter(|(_, checks)| !checks.is_empty()) {
            let mut versions: BTreeMap<(&str, &str), BTreeSet<i16>> = BTreeMap::new();
            writeln!(f)?;
            for check in checks {
                match split_version(check) {
                    Some((folder, version, slug)) => _ = versions.entry((folder, slug)).or_default().insert(version),
                    None => writeln!(f, "{id}  {check}")?,
                }
            }
            for ((folder, slug), versions) in versions {
                let numbers = Vec::from_iter(versions.iter().map(i16::to_string)).join(",");
                let numbers = if versions.len() > 1 { format!("{{{numbers}}}") } else { numbers };
                writeln!(f, "{id}  {folder}/v{numbers}/{slug}")?;
            }
        }
        Ok(())
    }
}

/// Splits `broker/fetch/v4/slug`.
fn split_version(check: &str) -> Option<(&str, i16, &str)> {
    let (rest, slug) = check.rsplit_once('/')?;
    let (folder, version) = rest.rsplit_once("/v")?;
    Some((folder, version.parse().ok()?, slug))
}

/// Returns the id under which the file lists each [`Known`] of a manifest, or `None` for one that names its cases itself.
pub(in crate::peer) fn ids(manifest: &Table) -> Vec<Option<String>> {
    let mut ids = Vec::new();
    for entry in manifest.get("known").and_then(Value::as_array).into_iter().flatten() {
        let symptoms = entry.get("symptoms").and_then(Value::as_array);
        for symptom in symptoms.map_or(std::slice::from_ref(entry), Vec::as_slice) {
            let get = |key: &str| symptom.get(key).or(entry.get(key));
            let is_listed =
                get("cause").is_some() && ["cases", "count", "count_all"].into_iter().all(|key| get(key).is_none());
            ids.push(get("id").and_then(Value::as_str).filter(|_| is_listed).map(str::to_owned));
        }
    }
    ids
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::rows::Class;

    fn entry(cause: &str, checks: &[&str]) -> Known {
        let keys = json!({ "cases": checks, "cause": [cause], "version": "1", "class": "wrong-answer",
            "why": "It is wrong.", "reported": "never" });
        Known { is_listed: true, ..serde_json::from_value(keys).unwrap() }
    }

    fn outcome(case: &str, verdict: Verdict, detail: &str) -> Outcome {
        let plain = crate::rows::tests::outcome(json!(null), detail.to_owned());
        Outcome { case: case.to_owned(), verdict, class: Some(Class::WrongAnswer), ..plain }
    }

    #[test]
    fn a_list_is_written_as_it_is_read() {
        let lines = "\na  broker/fetch/v{2,4,11}/one\na  broker/fetch/v2/two\n\nb  broker/stress/lost-write\n";
        let list = List::parse(&lines.replace('\n', "\r\n").replace("  ", "\t")).unwrap();
        assert_eq!(Vec::from_iter(list.0.values().map(BTreeSet::len)), [4, 1]);
        assert_eq!(list.to_string(), format!("{HEAD}{lines}"));
        for (line, expected) in
            [("a", "2: a line has"), ("a b c", "2: a line has"), ("a broker/*", "2: broker/* is a glob")]
        {
            let error = format!("{:#}", List::parse(&format!("# A note.\n{line}")).unwrap_err());
            assert!(error.starts_with(expected), "{error}");
        }
    }

    #[test]
    fn a_refresh_assigns_a_failure_only_to_the_one_entry_that_fits() {
        let (late, slow) = (entry("late*", &["fixed", "absent", "flaky", "moved", "partly"]), entry("*slow", &[]));
        let crash = Outcome { severity: Some(1), ..outcome("severe", Verdict::Fail, "late") };
        let outcomes = [
            outcome("fixed", Verdict::UnexpectedPass, ""),
            outcome("flaky", Verdict::Flaky, ""),
            outcome("new", Verdict::Fail, "late"),
            outcome("moved", Verdict::Fail, "slow"),
            outcome("both", Verdict::Fail, "late and slow"),
            outcome("neither", Verdict::Fail, "wrong"),
            Outcome { peer: "p@2".to_owned(), ..outcome("absent", Verdict::Pass, "") },
            outcome("partly", Verdict::Known, "late"),
            outcome("partly", Verdict::Pass, ""),
            crash,
        ];
        let (list, changes) = List::refresh(&[("late", &late), ("slow", &slow)], &Vec::from_iter(&outcomes));
        assert_eq!(list, List::parse("late absent\nlate flaky\nlate new\nlate partly\nslow moved").unwrap());
        let unassigned = vec![
            ("both".into(), vec!["late".into(), "slow".into()]),
            ("neither".into(), vec![]),
            ("severe".into(), vec![]),
        ];
        assert_eq!(changes, Changes { added: 2, removed: 2, unassigned });
    }

    #[test]
    fn only_an_entry_with_an_id_and_a_cause_and_without_cases_is_listed() {
        let manifest = r#"known = [
            { id = "a", cause = ["x"] },
            { id = "b", cause = ["x"], cases = ["broker/**"] },
            { id = "c", symptoms = [{ cause = ["x"] }, { cause = ["x"], count = 1 }, { id = "d", cause = ["x"] }, {}] },
            { cause = ["x"] },
        ]"#;
        let ids = ids(&manifest.parse().unwrap());
        assert_eq!(
            Vec::from_iter(ids.iter().map(Option::as_deref)),
            [Some("a"), None, Some("c"), None, Some("d"), None, None]
        );
    }
}
