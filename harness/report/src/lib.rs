//! Reports: pure functions of a run's rows and of the cases behind them.
//!
//! Nothing here names a peer: rows, columns and texts come from [`Results`], [`CaseInfo`] and the bundled data.
//!
//! Internal to `kafka-conform`: any release may change it.

#![allow(missing_docs, reason = "the crate is a part of the program, and has no API")]

pub mod bundle;
pub mod diff;
pub mod findings;
pub mod folder;
pub mod merge;
mod names;
pub mod render;
pub mod summary;
pub mod words;

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::Path;

pub use diff::diff;
pub use merge::merge;

use base::rows::{CaseInfo, Repeats, Results};
use base::stored::editions::withdrawn_in;
use base::{files, writer};
use bundle::certificate;
use render::{captures, html, junit, markdown};
use summary::{Summary, success};

#[cfg(test)]
use data as _;

/// The line on trademarks that every published page carries.
pub const NON_AFFILIATION: &str = "Apache Kafka is a trademark of the Apache Software Foundation; this is an \
                                   independent conformance report, not a certificate of the ASF.";

/// The results of a run, one row per line. Reports are generated from this file.
pub const ROWS: &str = "results.jsonl";

/// The generated reports.
const PAGES: [&str; 5] = ["matrix.json", "matrix.md", JUNIT, "index.html", BADGE];
const JUNIT: &str = "junit.xml";
const BADGE: &str = "badge.json";
/// The files that only a run with a certificate has.
const OF_CERTIFICATE: [&str; 2] = [certificate::JSON, certificate::PAGE];

/// When each peer of a merged run was judged, by its role and name.
pub type Dates = BTreeMap<String, String>;

/// What a merged report knows beside its rows.
#[derive(Default)]
pub struct Merged {
    /// When each peer was judged.
    pub dates: Dates,
    /// For a client and a broker: whether it could write, read and commit in `interop`.
    pub pairs: BTreeMap<(String, String), bool>,
}

/// Renders a page.
type Page<'p> = Box<dyn FnOnce() -> String + Send + 'p>;

/// The text of a file, in parts.
type Lines<'l> = Box<dyn Iterator<Item = String> + 'l>;

/// Writes `results.jsonl`, `matrix.json`, `matrix.md`, `junit.xml`, `index.html` and `badge.json` into the folder
/// `out`, creating it if necessary. Rows are sorted first, so equal rows produce equal files.
///
/// Also writes the evidence files of deviations, and the certificate of a run that has one.
///
/// Each page is replaced atomically, and only after all have been written. An error names the file and a remedy.
pub fn write(out: &Path, results: &Results, cases: &BTreeMap<String, CaseInfo>) -> io::Result<()> {
    write_with(out, (&results.shared(), &Repeats::default()), cases, &Merged::default()).map(drop)
}

/// Like [`write`], for results that come from a file, and of which `repeats` has a part. Returns the result of the run.
pub fn write_with(
    out: &Path,
    (results, repeats): (&Results, &Repeats),
    cases: &BTreeMap<String, CaseInfo>,
    merged: &Merged,
) -> io::Result<success::Success> {
    let results = results.sorted();
    let outcomes = repeats.with(&results);
    let summary = Summary::with(&results, outcomes.iter().copied());
    files::check_report(out).and_then(|()| fs::create_dir_all(out)).map_err(|error| explain(out, error))?;
    let (issued, success) = (certificate::Issued::of(&summary), summary.success.clone());
    let pages = pages(&summary, cases, merged, issued.as_ref(), &success);
    let pages = std::thread::scope(|scope| {
        pages
            .map(|page| scope.spawn(page))
            .map(|page| page.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
    });
    // Stream the rows, because they are most of the output.
    let rows: Lines<'_> = Box::new(results.lines_with(outcomes.iter().copied()));
    let pages = pages.into_iter().chain(issued.iter().flat_map(|issued| [issued.json(), issued.page()]));
    let pages = pages.map(|page| -> Lines<'_> { Box::new(std::iter::once(page)) });
    let names = || std::iter::once(ROWS).chain(PAGES).chain(OF_CERTIFICATE.into_iter().filter(|_| issued.is_some()));
    let draft = |(name, mut lines): (&str, Lines<'_>)| {
        folder::draft(out, name, |file| lines.try_for_each(|line| file.write_all(line.as_bytes())))
    };
    let drafts = names().zip(std::iter::once(rows).chain(pages)).map(draft).collect::<io::Result<Vec<_>>>()?;
    let mut written = captures::write(out, &summary, cases)?;
    for (name, draft) in names().zip(drafts) {
        draft.publish().map_err(|error| explain(&out.join(name), error))?;
        written.insert(name.to_owned());
    }
    // A report that is rendered again in its own folder may have had more of these.
    // Nothing could make the certificate of a withdrawn edition again, so that stays.
    let is_withdrawn = withdrawn_in(&results.run).is_some();
    let is_rendered =
        |name: &str| OF_CERTIFICATE.contains(&name) && !is_withdrawn || name.starts_with(captures::FOLDER);
    for name in folder::own_files(out).iter().filter(|name| is_rendered(name) && !written.contains(*name)) {
        folder::remove(out, name)?;
    }
    folder::finish(out).map(|()| success)
}

/// Replaces `junit.xml` in a report. CI systems decide by it, so it has to agree with the exit code.
pub fn replace_junit(out: &Path, results: &Results, cases: &BTreeMap<String, CaseInfo>) -> io::Result<()> {
    folder::write(out, JUNIT, junit::render(&Summary::of(&results.shared()), cases)).map(drop)
}

/// What renders each of [`PAGES`].
fn pages<'p>(
    summary: &'p Summary,
    cases: &'p BTreeMap<String, CaseInfo>,
    merged: &'p Merged,
    issued: Option<&'p certificate::Issued>,
    success: &'p success::Success,
) -> [Page<'p>; 5] {
    [
        Box::new(|| summary.to_json(cases)),
        Box::new(|| markdown::render(summary, cases)),
        Box::new(|| junit::render(summary, cases)),
        Box::new(|| html::render_merged(summary, cases, merged)),
        Box::new(move || issued.map_or_else(|| success.badge(), certificate::Issued::badge)),
    ]
}

/// Adds the path and a remedy to an error, and keeps its kind.
pub fn explain(path: &Path, error: io::Error) -> io::Error {
    if writer::is_refusal(&error) {
        return error;
    }
    let advice = match error.kind() {
        io::ErrorKind::FileTooLarge => "raise the file size limit (ulimit -f) or choose another folder",
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => "free some space or choose another folder",
        io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem => {
            "make it writable or choose another folder"
        }
        io::ErrorKind::IsADirectory => "a folder has this name: move it away",
        io::ErrorKind::AlreadyExists | io::ErrorKind::NotADirectory => {
            "part of the path is a file instead of a folder: move it away or choose another folder"
        }
        _ => "choose another folder",
    };
    io::Error::new(error.kind(), format!("cannot write {}: {error}: {advice}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A stored run with three passes and two failures, as the results of one of many peers. Odd peers have no row of their own.
    fn rows_of(number: usize) -> String {
        let stored = include_str!("../../tests/releases/2d8ad440/codec/results.jsonl");
        let rows = stored.lines().filter(|row| number.is_multiple_of(2) || !row.contains(r#""type":"peer""#));
        String::from_iter(rows.map(|row| row.replace("fake-null-text-empty", &format!("codec{number}")) + "\n"))
    }

    #[test]
    fn passes_that_repeat_are_not_held_and_give_the_same_files() {
        let runs = Vec::from_iter((0..20).map(rows_of));
        let whole =
            merge(Vec::from_iter(runs.iter().map(|rows| Results::from_jsonl(rows.as_bytes()).unwrap()))).unwrap();
        let mut repeats = Repeats::default();
        let read = |rows: &String| Results::from_jsonl_counting(rows.as_bytes(), &mut repeats).unwrap();
        let counted = merge(Vec::from_iter(runs.iter().map(read))).unwrap();
        // Each peer keeps its failures and its first outcome, and the first peer keeps all.
        assert!(counted.outcomes.len() <= 20 * 3 + 2 && repeats.shared.len() <= 3, "{}", counted.outcomes.len());
        assert_eq!(whole.outcomes.len(), 20 * 5);

        let folders = [tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap()];
        write(folders[0].path(), &whole, &BTreeMap::new()).unwrap();
        write_with(folders[1].path(), (&counted, &repeats), &BTreeMap::new(), &Merged::default()).unwrap();
        for name in PAGES.into_iter().chain([ROWS]) {
            let [all, of_counted] =
                folders.each_ref().map(|folder| fs::read_to_string(folder.path().join(name)).unwrap());
            assert!(all == of_counted, "{name} differs");
        }
    }

    #[test]
    fn a_peer_whose_outcomes_all_repeat_is_still_found_in_two_runs() {
        let passes =
            String::from_iter(rows_of(1).split_inclusive('\n').filter(|row| !row.contains(r#""verdict":"fail""#)));
        let mut repeats = Repeats::default();
        let runs = [(); 2].map(|()| Results::from_jsonl_counting(passes.as_bytes(), &mut repeats).unwrap());
        assert!(merge(runs.into()).unwrap_err().contains("is in two of the runs"));
    }

    #[test]
    fn many_peers_get_a_line_each_and_then_their_new_faults() {
        let runs = [0, 2, 4, 6].map(|number| Results::from_jsonl(rows_of(number).as_bytes()).unwrap());
        let screen = render::terminal::summary(&merge(runs.into()).unwrap(), &BTreeMap::new(), None);
        let (table, rest) = screen.trim_start().split_once("\n\n").unwrap();
        assert!(table.lines().count() == 5 && table.lines().skip(1).all(|line| line.ends_with(" new")), "{screen}");
        assert!(rest.contains("codec0") && rest.contains("result: failed"), "{screen}");
    }

    #[test]
    fn a_full_disk_is_named_as_such() {
        let error = explain(Path::new("index.html"), io::ErrorKind::StorageFull.into());
        assert_eq!(error.kind(), io::ErrorKind::StorageFull);
        assert!(["index.html", "free some space"].iter().all(|text| error.to_string().contains(text)), "{error}");
    }
}
