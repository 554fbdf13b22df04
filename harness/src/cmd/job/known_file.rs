//! The file of `--known` and `--write-known`.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, anyhow, bail};
use serde::{Deserialize, Serialize};

use crate::cmd::Failure;
use crate::cmd::selection::cases_like;
use base::case::ledger;
use base::format::{self, Format};
use base::pattern::name_and_version;
use base::peer::{Known, mark_known};
use base::rows::{Results, Verdict};
use base::{files, writer};
use report::findings;

#[derive(Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
struct KnownFile {
    #[serde(default)]
    format: Format,
    #[serde(default, deserialize_with = "base::peer::entries::deserialize")]
    known: Vec<Known>,
}

/// Reads the entries of `--known`. They may name the cases in the folders `vectors`.
pub(super) fn read(path: &Path, vectors: &[PathBuf]) -> Result<Vec<Known>, Failure> {
    let wrong = |what: anyhow::Error| Failure::usage(format!("--known {}: {what}", path.display()));
    let mut known = parse_known(path).map_err(wrong)?;
    known.iter_mut().flat_map(|entry| &mut entry.cases).for_each(|id| *id = base::stored::ids::current(id));
    let named: Vec<String> = known.iter().flat_map(|entry| entry.cases.clone()).collect();
    if !named.is_empty() {
        let ids = cases_like(&named, vectors)?.list_with_load().into_iter().map(|case| case.id);
        // A case may have been retired without a successor since the file was written.
        let ids = Vec::from_iter(ids.chain(ledger::retired_ids()));
        check_known(&known, &ids).map_err(wrong)?;
    }
    Ok(known)
}

/// Adds an entry for each finding that the file does not explain yet.
pub(super) fn write(path: &Path, results: &Results) -> Result<(), Failure> {
    let entry = |finding: &findings::Finding| {
        let outcome = finding.outcomes[0];
        let cases: BTreeSet<String> = finding.outcomes.iter().map(|outcome| outcome.case.clone()).collect();
        let (_, version) = name_and_version(&outcome.peer);
        Some(Known {
            cases: cases.into_iter().collect(),
            cause: base::peer::cause_of(finding.outcomes.iter().copied()),
            count: finding.outcomes.len(),
            count_all: None,
            interop: Vec::new(),
            version: version.to_owned(),
            class: outcome.class?,
            why: outcome.detail.clone().unwrap_or_default(),
            reported: "never".to_owned(),
            declared: None,
            varies: false,
            severe: false,
            proof: None,
            is_listed: false,
        })
    };
    let (earlier_text, earlier) = earlier_known(path)?;
    let mut results = results.clone();
    for peer in results.peers.clone() {
        mark_known(&mut results, name_and_version(&peer.peer).0, &earlier, false);
    }
    // People commit this file. A pattern has a wildcard where its text has a stand-in.
    let results = results.shared();
    let fails = results.outcomes.iter().filter(|outcome| outcome.verdict == Verdict::Fail);
    // An entry has one class, and a finding may have several.
    let classes = BTreeSet::from_iter(fails.clone().map(|outcome| outcome.class));
    let of_class = |class| findings::among(fails.clone().filter(move |outcome| outcome.class == class));
    let mut known: Vec<Known> =
        Vec::from_iter(classes.into_iter().flat_map(of_class)).iter().filter_map(entry).collect();
    known.sort_by(|one, other| one.cases.cmp(&other.cases));
    let text = match earlier_text {
        Some(_) if known.is_empty() => return Ok(()),
        Some(text) => format!("{text}\n{}", toml::to_string(&BTreeMap::from([("known", known)]))?),
        None => {
            let entries = toml::to_string(&KnownFile { format: Format, known })?;
            format!("# Each entry is one finding. Describe its cause in `why`.\n\n{entries}")
        }
    };
    writer::edit(path, &text).with_context(|| format!("--write-known {}", path.display()))?;
    Ok(())
}

/// Reads the file of `--write-known`, if it exists. Returns its text, ready for more entries, and those that it has.
pub(super) fn earlier_known(path: &Path) -> Result<(Option<String>, Vec<Known>), Failure> {
    if !path.metadata().is_ok_and(|file| file.is_file() && file.len() > 0) {
        return Ok((None, Vec::new()));
    }
    let read = || {
        let known = parse_known(path)?;
        let text = files::read_text(path)?;
        let text: String = text.split_inclusive('\n').filter(|line| line.trim() != "known = []").collect();
        let takes_more = format!("{text}\n[[known]]").parse::<toml::Table>().is_ok();
        anyhow::ensure!(takes_more, "its entries are not [[known]] tables");
        Ok((Some(text), known))
    };
    let advice = "the suite cannot add to this file, so mend it or choose another";
    read().map_err(|why| Failure::usage(format!("--write-known {}: {advice}: {why}", path.display())))
}

/// Parses a file of known deviations.
fn parse_known(path: &Path) -> anyhow::Result<Vec<Known>> {
    let text = files::read_text(path)?;
    let wrong = |error: toml::de::Error| anyhow!(format::newer_toml(&text).unwrap_or_else(|| error.to_string()));
    Ok(toml::from_str::<KnownFile>(&text).map_err(wrong)?.known)
}

/// Checks that each entry is complete and refers to existing cases.
fn check_known(known: &[Known], ids: &[String]) -> anyhow::Result<()> {
    for (number, entry) in (1..).zip(known) {
        if let Some(what) = entry.lint(ids.iter().map(String::as_str)).first() {
            bail!("entry {number}: {what}");
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use base::rows::{Class, Run};

    #[test]
    fn deviations_that_were_written_are_read_again_whatever_they_say() {
        let folder = tempfile::tempdir().expect("there is a temporary folder");
        let file = folder.path().join("known.toml");
        let run = Run::default();
        let details = ["plain", "\u{0}\u{1b}[2J\u{7f}\u{9b}\r\n\t", "\"\"\" ''' \\ # [[known]]", "\u{fffe}\u{1f980}"];
        let outcome = |(number, detail): (usize, &&str)| {
            let row = serde_json::json!({ "peer": format!("peer@1\u{1b}{number}"), "role": "codec", "message": "", "api": "",
                "version": 0, "case": format!("codec/m/v0/\"{number}\u{7}"), "op": "decode", "level": "must",
                "verdict": "fail", "class": "wrong-value", "severity": 2, "detail": detail, "elapsed_ms": 0 });
            serde_json::from_value(row).unwrap()
        };
        let results = Results { run, peers: Vec::new(), outcomes: details.iter().enumerate().map(outcome).collect() };
        write(&file, &results).expect("the folder is writable");
        let read = parse_known(&file).unwrap_or_else(|what| panic!("{what}"));
        let ids: Vec<String> = results.outcomes.iter().map(|outcome| outcome.case.clone()).collect();
        check_known(&read, &ids).unwrap();
        let told: Vec<_> = read.iter().map(|known| (known.why.as_str(), known.class, known.count)).collect();
        assert_eq!(told, details.map(|detail| (detail, Class::WrongValue, 1)));
        let places: Vec<_> = read.iter().map(|known| (known.version.clone(), known.cases.clone())).collect();
        let due = |number| (format!("1\u{1b}{number}"), vec![format!("codec/m/v0/\"{number}\u{7}")]);
        assert_eq!(places, (0..details.len()).map(due).collect::<Vec<_>>());
    }

    #[test]
    fn an_entry_that_is_mistyped_is_refused() {
        let folder = tempfile::tempdir().expect("there is a temporary folder");
        let path = folder.path().join("known.toml");
        let ids = ["codec/m/v0/a".to_owned(), "codec/m/v0/b".to_owned()];
        let read = |from: &str, to: &str| {
            let entry = "[[known]]\ncases = [\"codec/m/v0/a\"]\ncount = 1\nversion = \"1\"\nclass = \"crash\"\nwhy = \"w\"\n\
                         reported = \"never\"\nproof = { run = [\"./proof\"], shows = \"bad\" }\n";
            assert!(entry.contains(from));
            std::fs::write(&path, entry.replace(from, to)).expect("it is ours");
            parse_known(&path).and_then(|known| check_known(&known, &ids).map(|()| known.len()))
        };
        for (from, to) in [
            ("v0/a", "v0/*"),
            ("\"never\"", "2026-11-30\ndeclared = 2026-01-31"),
            ("never", "2026-11-30"),
            ("never", "https://example.org/issues/1"),
        ] {
            assert_eq!(read(from, to).ok(), Some(1), "{to}");
        }
        let refused = [
            ("v0/a", "v0/c", "no case has an id like \"codec/m/v0/c\""),
            ("v0/a", "v9/*", "no case has an id like"),
            ("v0/a", "[", "is not a glob"),
            ("[\"codec/m/v0/a\"]", "[]", "cases is empty"),
            ("count = 1", "count = 0", "count is 0"),
            ("count = 1", "count = -1", "count = -1"),
            ("never", "soon", "reported is \"soon\""),
            ("never", "2026-11-3", "reported is"),
            ("count = 1", "count = 1\ndeclared = \"soon\"", "declared needs a date"),
            ("crash", "crushed", "unknown variant"),
            ("[\"./proof\"]", "[]", "proof is not filled in"),
            ("\"bad\"", "\"\"", "proof is not filled in"),
        ];
        for (from, to, says) in refused {
            let what = read(from, to).expect_err(to).to_string();
            assert!(what.contains(says), "{to}: {what}");
        }
    }
}
