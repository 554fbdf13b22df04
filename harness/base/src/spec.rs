//! The specification in `spec/`, which is the only place with the words of the numbered rules.
//!
//! A rule is a quotation that starts with its id in bold, the rows of a table of checks that end with that, or both.
//! The last table of a chapter says what its rules leave free.

use std::collections::HashMap;
use std::sync::LazyLock;

use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd};
use regex_lite::{Match, Regex};

use crate::compiled_in;

pub const FOLDER: &str = "spec/";
const INTRODUCTION: &str = "README.md";
/// The head of a table of checks.
pub const CHECKS: [&str; 3] = ["if", "then", "rule"];
const FREEDOMS: [&str; 2] = ["rule", "freedom"];
/// For each table of checks, the case of each row.
pub const CASES_OF_ROWS: &str = "vectors/spec-rows.toml";

#[derive(Clone, Copy)]
pub struct Chapter {
    /// Its name in [`FOLDER`].
    pub file: &'static str,
    pub markdown: &'static str,
}

/// A part of a chapter that is not within another, as plain text.
#[derive(Debug, PartialEq)]
pub enum Block {
    Heading(String),
    Paragraph(String),
    Quotation(String),
    /// The cells of each row, whose bold parts keep their stars. The first row is the head.
    Table(Vec<Vec<String>>),
}

/// The words of a rule.
#[derive(Debug, PartialEq)]
pub struct Statement {
    pub id: String,
    pub says: String,
    pub free: Option<String>,
    /// The path of its chapter, and the anchor of its section.
    pub place: String,
}

/// A row of a table of checks.
#[derive(Clone, Debug, PartialEq)]
pub struct Row {
    /// The title of its section.
    pub section: String,
    pub place: String,
    pub condition: String,
    pub answer: String,
    /// The last cell.
    rules: String,
    /// The case that tests it, or `none:` and a reason.
    pub case: Option<&'static str>,
}

impl Row {
    /// The rules that it is a part of.
    pub fn stated(&self) -> impl Iterator<Item = &str> {
        self.rules.split("**").skip(1).step_by(2)
    }

    pub fn names(&self, rule: &str) -> bool {
        ids_in(&self.rules).any(|id| id.as_str() == rule)
    }

    /// Such as `In Fetch, if the session is unknown: no error.`
    pub fn sentence(&self) -> String {
        format!("In {}, if {}: {}.", self.section, within(&self.condition), within(&self.answer))
    }
}

/// A cell as a part of a sentence. The name of a field or an error keeps its capitals.
fn within(cell: &str) -> String {
    match cell.split_once(' ') {
        Some((word @ ("A" | "An" | "The" | "It" | "Its" | "No" | "That" | "From"), rest)) => {
            format!("{} {rest}", word.to_lowercase())
        }
        _ => cell.to_owned(),
    }
}

/// The cases of the table of checks at a place, in the order of its rows.
pub fn cases_at(place: &str) -> &'static [String] {
    static ALL: LazyLock<HashMap<String, Vec<String>>> = LazyLock::new(|| {
        toml::from_str(compiled_in::text(CASES_OF_ROWS)).unwrap_or_else(|error| unreachable!("it is tested: {error}"))
    });
    ALL.get(place).map_or(&[], Vec::as_slice)
}

/// The introduction, and then the chapters in their order.
pub fn chapters() -> Vec<Chapter> {
    let chapter = |file: compiled_in::File| Chapter { file: &file.path[FOLDER.len()..], markdown: file.text() };
    let mut chapters = Vec::from_iter(compiled_in::files(FOLDER).map(chapter));
    chapters.sort_by_key(|chapter| chapter.file != INTRODUCTION);
    chapters
}

impl Chapter {
    pub fn events(self) -> Parser<'static> {
        Parser::new_ext(self.markdown, Options::ENABLE_TABLES)
    }

    pub fn blocks(self) -> Vec<Block> {
        let mut blocks = Vec::new();
        let (mut text, mut parts, mut rows) = (String::new(), Vec::new(), Vec::new());
        let mut is_quoted = false;
        for event in self.events() {
            match event {
                Event::Start(Tag::Heading { .. } | Tag::Paragraph | Tag::TableCell) => text.clear(),
                Event::Start(Tag::BlockQuote(_)) => is_quoted = true,
                Event::Text(more) | Event::Code(more) => text.push_str(&more),
                Event::SoftBreak => text.push(' '),
                Event::Start(Tag::Strong) | Event::End(TagEnd::Strong) if !rows.is_empty() => text.push_str("**"),
                Event::End(TagEnd::Heading(_)) => blocks.push(Block::Heading(text.clone())),
                Event::End(TagEnd::Paragraph) if !is_quoted => blocks.push(Block::Paragraph(text.clone())),
                Event::End(TagEnd::Paragraph | TagEnd::TableCell) => parts.push(text.clone()),
                Event::End(TagEnd::TableHead | TagEnd::TableRow) => rows.push(std::mem::take(&mut parts)),
                Event::End(TagEnd::Table) => blocks.push(Block::Table(std::mem::take(&mut rows))),
                Event::End(TagEnd::BlockQuote(_)) => {
                    is_quoted = false;
                    blocks.push(Block::Quotation(std::mem::take(&mut parts).join(" ")));
                }
                _ => {}
            }
        }
        blocks
    }

    /// Each block, with the title of its section.
    fn sections(self) -> impl Iterator<Item = (String, Block)> {
        self.blocks().into_iter().scan(String::new(), |section, block| {
            if let Block::Heading(title) = &block {
                section.clone_from(title);
            }
            Some((section.clone(), block))
        })
    }

    pub fn place(self, section: &str) -> String {
        format!("{FOLDER}{}#{}", self.file, anchor(section))
    }

    /// The rows of a block in a section, if it is a table of checks.
    pub fn rows_of(self, section: &str, block: &Block) -> Vec<Row> {
        let Block::Table(rows) = block else { return Vec::new() };
        let place = self.place(section);
        let row = |(index, cells): (usize, &Vec<String>)| Row {
            section: section.to_owned(),
            place: place.clone(),
            condition: cells[0].clone(),
            answer: cells[1].clone(),
            rules: cells[2].clone(),
            case: cases_at(&place).get(index).map(String::as_str),
        };
        if rows[0] == CHECKS { rows[1..].iter().enumerate().map(row).collect() } else { Vec::new() }
    }

    pub fn rows(self) -> impl Iterator<Item = Row> {
        self.sections().flat_map(move |(section, block)| self.rows_of(&section, &block))
    }

    /// Its rules, in the order in which they start.
    pub fn statements(self) -> Vec<Statement> {
        let mut statements = Vec::<Statement>::new();
        for (section, block) in self.sections() {
            let mut say = |id: &str, says: String| match statements.iter_mut().find(|one| one.id == id) {
                Some(begun) => begun.says += &format!(" {says}"),
                None => statements.push(Statement { id: id.to_owned(), says, free: None, place: self.place(&section) }),
            };
            for row in self.rows_of(&section, &block) {
                row.stated().for_each(|id| say(id, row.sentence()));
            }
            if let Some((id, says)) = block.quoted_rule() {
                say(id, says.to_owned());
            }
            for (id, freedom) in block.freedoms() {
                let Some(Statement { free, .. }) = statements.iter_mut().find(|one| one.id == id) else { continue };
                *free = Some(free.take().map_or_else(|| freedom.to_owned(), |first| format!("{first} {freedom}")));
            }
        }
        statements
    }
}

impl Block {
    /// The id and the words, if it is a quotation.
    pub fn quoted_rule(&self) -> Option<(&str, &str)> {
        let Block::Quotation(text) = self else { return None };
        text.split_once(' ')
    }

    /// Each rule with each of its freedoms, if it is the table of those.
    pub fn freedoms(&self) -> impl Iterator<Item = (&str, &str)> {
        let rows = match self {
            Block::Table(rows) if rows[0] == FREEDOMS => &rows[1..],
            _ => &[],
        };
        rows.iter().flat_map(|cells| ids_in(&cells[0]).map(|id| (id.as_str(), &*cells[1])))
    }
}

/// The words of each rule, by its id.
pub(crate) fn statements() -> HashMap<String, Statement> {
    chapters().into_iter().flat_map(Chapter::statements).map(|statement| (statement.id.clone(), statement)).collect()
}

/// Finds each word that has the form of a rule's id.
pub fn ids_in(text: &str) -> impl Iterator<Item = Match<'_>> {
    static ID: LazyLock<Regex> = LazyLock::new(|| Regex::new(r"\b[BC][0-9]+\b").expect("it is valid"));
    ID.find_iter(text)
}

/// The anchor that GitHub gives to a heading.
pub fn anchor(title: &str) -> String {
    let kept = title.chars().filter(|letter| letter.is_alphanumeric() || " -_".contains(*letter));
    String::from_iter(kept).to_lowercase().replace(' ', "-")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rule_has_its_plain_words_its_freedoms_and_its_section() {
        let markdown = "# 3. Logs\n\n## Fetch, again\n\nText.\n\n> **B7** A [node](a.md) has `*`.\n> It *waits*.\n\n> **C1** Nothing.\n\n\
            ## Freedoms\n\n| rule | freedom |\n| --- | --- |\n| B7 | How long. |\n| B6, B7 | Where. |\n";
        let [first, second] = &Chapter { file: "03-log.md", markdown }.statements()[..] else { panic!() };
        assert_eq!((&*first.id, &*first.says), ("B7", "A node has *. It waits."));
        assert_eq!((first.free.as_deref(), &*first.place), (Some("How long. Where."), "spec/03-log.md#fetch-again"));
        assert_eq!((&*second.id, &*second.says, &second.free), ("C1", "Nothing.", &None));
    }

    #[test]
    fn a_row_is_a_part_of_the_rules_that_it_has_in_bold() {
        let markdown = "## Fetch\n\n| if | then | rule |\n| --- | --- | --- |\n| `MaxBytes` is 0 | No error | B2, **B1** |\n\
            | It is late | NOT_NOW (9) | B1 |\n\n## Other\n\n> **B1** And more.\n";
        let [only] = &Chapter { file: "03-log.md", markdown }.statements()[..] else { panic!() };
        assert_eq!((&*only.id, &*only.says), ("B1", "In Fetch, if MaxBytes is 0: no error. And more."));
        assert_eq!(only.place, "spec/03-log.md#fetch");
    }
}
