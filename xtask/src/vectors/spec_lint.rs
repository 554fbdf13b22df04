//! Checks that the specification and the cases cover each other.
//!
//! - Each rule stands in the text once, and has a case or holds for every response.
//! - Each freedom stands in the chapter of its rule.
//! - Each row of a table of checks has a case that expects what the row says, or a reason why there is none.
//! - Each error that clients have to handle, by `client-errors.toml`, has a row for its request.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use serde::Deserialize;

use base::case::bundled;
use base::profile::Rule;
use base::spec::{self, Block, Chapter, Row, Statement};
use cases::kebab;
use kafka_conform::catalogue::Catalogue;

/// What stands before a reason, in place of a case.
const NO_CASE: &str = "none: ";
/// Any request can get it, for a fault of the broker itself.
const ANYWHERE: &str = "UNKNOWN_SERVER_ERROR";

/// A row of a table of checks.
struct Check {
    row: Row,
    /// The APIs that the heading of its section names, or else the section's first paragraph.
    apis: Vec<String>,
}

/// The broker cases with each `FOLDER/SLUG`.
type ByName<'c> = HashMap<String, Vec<&'c brokers::Case>>;

pub(crate) fn lints(cases: &Catalogue) -> Vec<String> {
    lints_of(&spec::chapters(), cases)
}

fn lints_of(chapters: &[Chapter], cases: &Catalogue) -> Vec<String> {
    let mut by_name = ByName::new();
    for case in &cases.brokers {
        by_name.entry(format!("{}/{}", kebab(&case.head.api), case.head.slug)).or_default().push(case);
    }
    let checks = Vec::from_iter(chapters.iter().flat_map(|chapter| checks_in(*chapter)));
    let of_check =
        |check: &Check| Some(format!("{}: {:?}: {}", check.row.place, check.row.condition, check.lint(&by_name)?));
    let tables =
        checks.chunk_by(|one, next| one.row.place == next.row.place).map(|table| (&table[0].row.place, table.len()));
    let uneven = tables.filter(|(place, rows)| spec::cases_at(place).len() != *rows);
    let uneven = uneven.map(|(place, rows)| format!("{place}: {} needs {rows} cases for it", spec::CASES_OF_ROWS));
    let of_rows = uneven.chain(checks.iter().filter_map(of_check)).chain(errors_without_a_row(&checks));
    of_rules(chapters, cases).into_iter().chain(of_rows).collect()
}

fn of_rules(chapters: &[Chapter], cases: &Catalogue) -> Vec<String> {
    let mut counts: BTreeMap<String, usize> = Rule::all().map(|rule| (rule.id.clone(), 0)).collect();
    let mut lints = Vec::new();
    for chapter in chapters {
        let (blocks, statements) = (chapter.blocks(), chapter.statements());
        for Statement { id, .. } in &statements {
            let quotations = blocks.iter().filter_map(Block::quoted_rule).filter(|(own, _)| own == id).count();
            *counts.entry(id.clone()).or_default() += quotations.max(1);
        }
        let strays =
            blocks.iter().flat_map(Block::freedoms).filter(|(id, _)| statements.iter().all(|one| one.id != *id));
        lints.extend(
            strays.map(|(id, _)| format!("spec/{}: it has a freedom of {id}, but not that rule", chapter.file)),
        );
    }
    let not_once = counts.iter().filter(|(_, count)| **count != 1);
    lints.extend(not_once.map(|(id, count)| format!("spec: rule {id} is stated {count} times")));

    for chapter in chapters {
        let unknown = spec::ids_in(chapter.markdown).filter(|id| Rule::named(id.as_str()).is_none());
        lints.extend(unknown.map(|id| format!("spec/{}: vectors/profiles/rules lacks {}", chapter.file, id.as_str())));
    }

    let tested =
        BTreeSet::from_iter(cases.list_with_load().iter().filter_map(|case| Some(&Rule::of_case(&case.id)?.id)));
    let holds_everywhere =
        |rule: &Rule| rule.cases.is_empty() && !(rule.invariants.is_empty() && rule.symptoms.is_empty());
    let untested = Rule::all().filter(|rule| !tested.contains(&rule.id) && !holds_everywhere(rule));
    lints.extend(untested.map(|rule| format!("spec: no case tests rule {}", rule.id)));
    lints
}

fn checks_in(chapter: Chapter) -> Vec<Check> {
    let apis_in = |text: &str| {
        let words = text.split(|letter: char| !letter.is_alphanumeric());
        Vec::from_iter(words.filter(|word| base::api::named(word).is_some()).map(str::to_owned))
    };
    let (mut checks, mut section, mut apis) = (Vec::new(), String::new(), Vec::new());
    for block in chapter.blocks() {
        match block {
            Block::Heading(title) => (apis, section) = (apis_in(&title), title),
            Block::Paragraph(text) if apis.is_empty() => apis = apis_in(&text),
            _ => checks
                .extend(chapter.rows_of(&section, &block).into_iter().map(|row| Check { row, apis: apis.clone() })),
        }
    }
    checks
}

impl Check {
    /// The name and the code of each error that the row has, as in `OFFSET_OUT_OF_RANGE (1)`.
    fn errors(&self) -> Vec<(&str, i16)> {
        let words = Vec::from_iter(self.row.answer.split([' ', ',', '.']));
        let is_name = |word: &str| word.contains('_') && !word.contains(char::is_lowercase);
        let code = |word: &str| word.strip_prefix('(')?.strip_suffix(')')?.parse().ok();
        words.windows(2).filter(|pair| is_name(pair[0])).filter_map(|pair| Some((pair[0], code(pair[1])?))).collect()
    }

    fn lint(&self, cases: &ByName) -> Option<String> {
        let errors = self.errors();
        if let Some((name, code)) = errors.iter().find(|(name, code)| show::error_name((*code).into()) != Some(name)) {
            return Some(format!("{name} does not have the code {code}"));
        }
        let case = self.row.case.filter(|case| !case.starts_with(NO_CASE))?;
        let name = match self.apis.first() {
            Some(api) if !case.contains('/') => format!("{}/{case}", kebab(api)),
            _ => case.to_owned(),
        };
        let Some(named) = cases.get(&name) else {
            return Some(format!("there is no case {name}: name one, or give a reason after {NO_CASE:?}"));
        };
        // A row without an error is about success, or about a closed connection.
        let code = errors.first().map(|(_, code)| *code);
        let shows_it = named.iter().any(|case| brokers::case::expectations::has(case, &self.apis, code));
        (!shows_it).then(|| format!("{name} does not expect this answer to {}", self.apis.join(" or ")))
    }
}

fn errors_without_a_row(checks: &[Check]) -> Vec<String> {
    #[derive(Deserialize)]
    struct File {
        request: Vec<Request>,
    }
    #[derive(Deserialize)]
    struct Request {
        api: String,
        #[serde(default)]
        errors: Vec<Error>,
    }
    #[derive(Deserialize)]
    struct Error {
        code: String,
    }
    let file: File = toml::from_str(bundled::text("client-errors.toml")).expect("the sessions are derived from it");
    let mut lints = Vec::new();
    for Request { api, errors } in file.request {
        // TxnOffsetCommit has the checks of OffsetCommit too.
        let is_about = |check: &&Check| check.apis.iter().any(|own| own == &api || api == format!("Txn{own}"));
        let with_row =
            BTreeSet::from_iter(checks.iter().filter(is_about).flat_map(Check::errors).map(|(name, _)| name));
        let missing = errors.iter().filter(|error| error.code != ANYWHERE && !with_row.contains(&*error.code));
        lints.extend(missing.map(|error| format!("spec: no row says when {api} gets {}", error.code)));
    }
    lints
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafka_conform::catalogue::{Sample, Selection};

    #[test]
    fn the_text_and_the_cases_cover_each_other_and_each_gap_is_found() {
        let cases = Catalogue::select(&Selection::of(Sample::Small)).unwrap();
        assert_eq!(lints(&cases), [""; 0]);
        for (old, new, lint) in [
            ("OFFSET_OUT_OF_RANGE (1), in that", "CORRUPT_MESSAGE (2), in that", "fetch/past-the-end does not expect"),
            (
                "| Otherwise | The batches",
                "| Otherwise | CORRUPT_MESSAGE (2)",
                "fetch/records-in-order does not expect",
            ),
            ("## DeleteRecords", "## DeleteTopics, or DeleteRecords", "needs 4 cases for it"),
            ("| B36 | The first", "| B1 | The first", "it has a freedom of B1, but not that rule"),
            ("FETCH_SESSION_ID_NOT_FOUND (70)", "FETCH_SESSION_ID_NOT_FOUND (71)", "does not have the code 71"),
            ("INCONSISTENT_TOPIC_ID (103)", "An error", "no row says when Fetch gets INCONSISTENT_TOPIC_ID"),
            ("> **B36** ", "", "rule B36 is stated 0 times"),
            ("**B36**", "**B40**", "rule B40 is stated 2 times"),
            ("| B36 |", "| B9999 |", "lacks B9999"),
        ] {
            let edited = |chapter: Chapter| Chapter { markdown: chapter.markdown.replace(old, new).leak(), ..chapter };
            let lints = lints_of(&Vec::from_iter(spec::chapters().into_iter().map(edited)), &cases);
            assert!(lints.iter().any(|found| found.contains(lint)), "{lint}: {lints:?}");
        }
    }
}
