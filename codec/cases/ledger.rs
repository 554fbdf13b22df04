//! The ledger `vectors/derived.txt` lists the ids of derived cases and the codecs that confirmed each. The cases
//! themselves are computed. Runs skip a case that is not listed or that other codecs do not confirm.

use crate::{Derived, recipe};
use codec::MessageSpec;
use sha2::{Digest, Sha256};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The ledger's file name.
pub const FILE: &str = "derived.txt";
/// Replaces the hash of an id whose case no longer exists.
const RETIRED: &str = "retired";
/// The prefix of author lines in the file header.
const AUTHOR: &str = "# author ";

const HEAD: &str = "\
# `cargo xtask vectors derive` writes this file. It has a line for each case derived from the definitions:
# its id, its versions, a hash of its rule, bytes and value, and the codecs that confirmed those bytes and that value.
# A line without codecs is for bytes or a value that a codec may reject. See docs/maintainers/write-cases.md.
";

/// The file, or some of its sections.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Ledger {
    /// Authors (`name@version`) by their one-letter code.
    authors: BTreeMap<char, String>,
    /// Sections by message name.
    pub sections: BTreeMap<String, Section>,
}

/// The derived cases of a message, by slug and version.
pub type Section = BTreeMap<(String, i16), Entry>;

/// The ledger entry of a case at one version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The hash from [`content`], or `None` if the id is retired.
    pub content: Option<String>,
    /// The codecs that confirmed the case, one letter each.
    authors: String,
}

/// Hashes a derived case's rule, bytes and value.
pub fn content(case: &Derived) -> String {
    let cuts = recipe::of_lengths(&case.cuts);
    let values = case.value.iter().chain(&case.values).map(|value| value.as_str().as_bytes());
    let mut digest = Sha256::new();
    for part in
        [case.rule.as_bytes(), case.bytes.as_deref().unwrap_or_default(), cuts.as_bytes()].into_iter().chain(values)
    {
        // Lengths first, so that no part can run into the next.
        digest.update((part.len() as u64).to_be_bytes());
        digest.update(part);
    }
    codec::hex(&digest.finalize()[..4])
}

/// Splits the file into its header and sections. Each section starts with a message name.
pub fn split(text: &str) -> impl Iterator<Item = &str> {
    text.split("\n[")
}

/// The message that a section is about.
pub fn message(section: &str) -> &str {
    section.split(']').next().unwrap_or_default()
}

impl Ledger {
    /// Parses the header and any sections from [`split`]. An error names the section and the line.
    pub fn parse(parts: &[&str]) -> Result<Ledger, String> {
        let mut ledger = Ledger::default();
        let Some((head, sections)) = parts.split_first() else { return Ok(ledger) };
        for line in head.lines().filter_map(|line| line.strip_prefix(AUTHOR)) {
            let (letter, author) = line.split_once(' ').unwrap_or_default();
            let letter = letter.parse().map_err(|_| format!("{line:?} is not a letter and an author"))?;
            ledger.authors.insert(letter, author.to_owned());
        }
        for part in sections {
            let message = message(part);
            let mut section = Section::new();
            for line in part.lines().skip(1).filter(|line| !line.is_empty()) {
                ledger.line(line, &mut section).map_err(|what| format!("{message}: {line:?}: {what}"))?;
            }
            ledger.sections.insert(message.to_owned(), section);
        }
        Ok(ledger)
    }

    fn line(&self, line: &str, section: &mut Section) -> Result<(), String> {
        let mut words = line.split(' ');
        let (Some(slug), Some(versions), Some(hash)) = (words.next(), words.next(), words.next()) else {
            return Err("expected an id, versions and a hash".to_owned());
        };
        let is_hash = hash.len() == 8 && hash.bytes().all(|byte| byte.is_ascii_hexdigit());
        if !is_hash && hash != RETIRED {
            return Err(format!("expected a hash of 8 hex digits or {RETIRED:?}"));
        }
        let authors = words.next().unwrap_or_default();
        if let Some(unknown) = authors.chars().find(|letter| !self.authors.contains_key(letter)) {
            return Err(format!("no author in the header has the letter {unknown:?}"));
        }
        for version in recipe::lengths(versions)?.into_iter().flatten() {
            let version = i16::try_from(version).map_err(|error| error.to_string())?;
            let entry = Entry { content: is_hash.then(|| hash.to_owned()), authors: authors.to_owned() };
            if section.insert((slug.to_owned(), version), entry).is_some() {
                return Err(format!("version {version} is listed twice"));
            }
        }
        Ok(())
    }

    /// The sections of these messages.
    pub fn only(&self, specs: &[&Arc<MessageSpec>]) -> Ledger {
        let section = |spec: &&Arc<MessageSpec>| self.sections.get_key_value(&*spec.name);
        let sections = specs.iter().filter_map(section).map(|(name, section)| (name.clone(), section.clone()));
        Ledger { authors: self.authors.clone(), sections: sections.collect() }
    }

    /// Renders the file. Versions at which a case has the same bytes share a line.
    pub fn to_text(&self) -> String {
        let mut text = HEAD.to_owned();
        for (letter, author) in &self.authors {
            text += &format!("{AUTHOR}{letter} {author}\n");
        }
        for (message, section) in self.sections.iter().filter(|(_, section)| !section.is_empty()) {
            text += &format!("\n[{message}]\n");
            let mut lines: Vec<(&str, &Entry, BTreeSet<usize>)> = Vec::new();
            for ((slug, version), entry) in section {
                let version = usize::try_from(*version).unwrap_or_default();
                let of_slug = lines.iter_mut().rev().take_while(|(other, ..)| other == slug);
                match of_slug.into_iter().find(|(_, other, _)| *other == entry) {
                    Some((.., versions)) => _ = versions.insert(version),
                    None => lines.push((slug, entry, BTreeSet::from([version]))),
                }
            }
            for (slug, Entry { content, authors }, versions) in lines {
                let line = format!(
                    "{slug} {} {} {authors}",
                    recipe::of_lengths(&versions),
                    content.as_deref().unwrap_or(RETIRED)
                );
                text += &format!("{}\n", line.trim_end());
            }
        }
        text
    }

    /// Returns the codecs that confirmed a case.
    pub fn authors(&self, entry: &Entry) -> Vec<String> {
        let authors = entry.authors.chars().filter_map(|letter| self.authors.get(&letter).cloned());
        BTreeSet::from_iter(authors).into_iter().collect()
    }

    /// Records the codecs that confirmed a case, if the ledger lists it.
    pub fn confirm(&mut self, message: &str, slug: &str, version: i16, authors: &[String]) {
        let letters: BTreeSet<char> = authors.iter().map(|author| self.letter(author)).collect();
        let section = self.sections.get_mut(message);
        if let Some(entry) = section.and_then(|section| section.get_mut(&(slug.to_owned(), version))) {
            entry.authors = letters.into_iter().collect();
        }
    }

    /// Returns an author's letter, and assigns one if needed.
    fn letter(&mut self, author: &str) -> char {
        if let Some((letter, _)) = self.authors.iter().find(|(_, known)| *known == author) {
            return *letter;
        }
        let mut free = ('a'..='z').chain('A'..='Z').filter(|letter| !self.authors.contains_key(letter));
        let letter = free.next().expect("there are fewer than 52 versions of codecs");
        self.authors.insert(letter, author.to_owned());
        letter
    }
}

/// Assigns ids to the cases of one version. Existing ids are kept, or retired if their case is gone. A new case gets
/// its slug, with the version appended if the slug is already in `section` or `taken`.
pub fn record(section: &mut Section, version: i16, cases: &[Derived], taken: impl Fn(&str) -> bool) {
    let mut contents: BTreeMap<String, &Derived> = cases.iter().map(|case| (content(case), case)).collect();
    for (_, entry) in section.iter_mut().filter(|((_, other), _)| *other == version) {
        let kept = entry.content.as_ref().is_some_and(|content| contents.remove(content).is_some());
        if !kept {
            *entry = Entry { content: None, authors: String::new() };
        }
    }
    for (content, case) in contents {
        let names = std::iter::once(case.slug.clone());
        let mut names = names.chain((0..).map(|number| match number {
            0 => format!("{}-v{version}", case.slug),
            _ => format!("{}-v{version}-{number}", case.slug),
        }));
        let free = |slug: &String| !taken(slug) && !section.contains_key(&(slug.clone(), version));
        let slug = names.find(free).expect("there is always a higher number");
        section.insert((slug, version), Entry { content: Some(content), authors: String::new() });
    }
}
