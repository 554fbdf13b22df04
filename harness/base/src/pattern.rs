//! Glob patterns for case ids and peer names.

use std::collections::{BTreeSet, HashSet};
use std::ops::Bound;

use anyhow::Context as _;

/// Splits `name@version`. A name may start with `@`, as those of npm do. The version is empty if there is none.
pub fn name_and_version(peer: &str) -> (&str, &str) {
    let separator = peer.match_indices('@').map(|(at, _)| at).find(|at| *at > 0);
    separator.map_or((peer, ""), |at| (&peer[..at], &peer[at + 1..]))
}

/// A set of globs. A pattern without wildcards matches literally, and a peer's name matches without its `@version`.
#[derive(Debug)]
pub struct Globs {
    literals: HashSet<String>,
    /// Each other pattern, as it was given and as it is matched.
    globs: Vec<(String, Vec<u8>)>,
}

impl Globs {
    /// Creates the set. Fails if a pattern is not a valid glob.
    pub fn new(patterns: &[String]) -> anyhow::Result<Globs> {
        let check = |text: &String| {
            fast_glob::validate(text).with_context(|| format!("{text:?} is not a glob"))?;
            Ok((text.clone(), without_folders(text)))
        };
        let (globs, literals): (Vec<_>, Vec<_>) =
            patterns.iter().partition(|text| is_glob(text) || text.contains(['!', '\\', '}']));
        let globs = globs.into_iter().map(check).collect::<anyhow::Result<_>>()?;
        Ok(Globs { literals: literals.into_iter().cloned().collect(), globs })
    }

    /// Returns whether any pattern matches `name`.
    pub fn matches(&self, name: &str) -> bool {
        let stem = name_and_version(name).0;
        let mut flat = None;
        let mut fits = |glob| fast_glob::glob_match(glob, flat.get_or_insert_with(|| without_folders(name)));
        self.literals.contains(name)
            || self.literals.contains(stem)
            || self.globs.iter().any(|(text, glob)| text == name || text == stem || fits(glob))
    }

    /// Returns whether the set has no patterns.
    pub fn is_empty(&self) -> bool {
        self.literals.is_empty() && self.globs.is_empty()
    }
}

/// The ids or globs by which a command chooses the cases to load. Without any, each id matches. A pattern may be invalid.
#[derive(Debug, Default)]
pub struct Patterns {
    ids: BTreeSet<String>,
    /// Split by [`alternatives`].
    globs: Vec<String>,
}

impl Patterns {
    pub fn new(patterns: &[String]) -> Patterns {
        let (globs, ids): (Vec<_>, Vec<_>) =
            patterns.iter().flat_map(|one| alternatives(one)).partition(|one| is_glob(one));
        Patterns { ids: ids.into_iter().collect(), globs }
    }

    fn is_empty(&self) -> bool {
        self.ids.is_empty() && self.globs.is_empty()
    }

    pub fn matches(&self, id: &str) -> bool {
        self.is_empty() || self.ids.contains(id) || self.globs.iter().any(|glob| matches(glob, id))
    }

    /// Whether an id with this start could match.
    pub fn may_match(&self, start: &str) -> bool {
        let is_near = |literal: &str| start.starts_with(literal) || literal.starts_with(start);
        let next_id = self.ids.range::<str, _>((Bound::Included(start), Bound::Unbounded)).next();
        self.is_empty()
            || next_id.is_some_and(|id| id.starts_with(start))
            || self.globs.iter().any(|glob| is_near(literal_start(glob)))
    }

    /// Whether each id with this start matches.
    pub fn takes_all(&self, start: &str) -> bool {
        self.is_empty()
            || self.globs.iter().any(|glob| glob.ends_with('*') && start.starts_with(glob.trim_end_matches('*')))
    }
}

/// Returns whether a valid glob matches a case id.
pub fn matches(glob: &str, id: &str) -> bool {
    if !glob.bytes().any(is_more_than_a_star) {
        return has_parts(glob, id);
    }
    // Most pairs differ in their literal start, and are not worth two copies.
    let mut start = glob.bytes().zip(id.bytes()).take_while(|(letter, _)| !b"*?[{\\!".contains(letter));
    start.all(|(letter, other)| letter == other) && fast_glob::glob_match(without_folders(glob), without_folders(id))
}

fn is_more_than_a_star(letter: u8) -> bool {
    matches!(letter, b'?' | b'[' | b'{' | b'\\' | b'!')
}

/// Matches a glob whose only wildcard is `*`. That is nearly each glob, and needs no copy.
fn has_parts(glob: &str, id: &str) -> bool {
    let Some((start, rest)) = glob.split_once('*') else { return glob == id };
    let (middle, end) = rest.rsplit_once('*').unwrap_or(("", rest));
    let Some(between) = id.strip_prefix(start).and_then(|id| id.strip_suffix(end)) else { return false };
    middle.split('*').try_fold(between, |left, part| Some(left.split_once(part)?.1)).is_some()
}

/// The globs without groups that match the same as a bundled one. A user's glob could have too many.
pub fn without_groups(glob: &str) -> Vec<String> {
    let innermost = glob.split_once('}').and_then(|(before, end)| Some((before.rsplit_once('{')?, end)));
    match innermost {
        Some(((start, group), end)) => {
            group.split(',').flat_map(|one| without_groups(&format!("{start}{one}{end}"))).collect()
        }
        None => vec![glob.to_owned()],
    }
}

/// Replaces slashes with another character, so that `*` matches across them.
fn without_folders(text: &str) -> Vec<u8> {
    text.bytes().map(|letter| if letter == b'/' { 1 } else { letter }).collect()
}

const WILDCARDS: [char; 4] = ['*', '?', '[', '{'];

/// Returns whether `text` contains wildcards.
pub fn is_glob(text: &str) -> bool {
    text.contains(WILDCARDS)
}

/// Returns the part of a pattern before its first wildcard.
pub fn literal_start(pattern: &str) -> &str {
    let end = pattern.bytes().position(|letter| WILDCARDS.contains(&letter.into()));
    &pattern[..end.unwrap_or(pattern.len())]
}

/// Splits a glob at a group that follows its literal start: `a/{b,c}/*` gives `a/b/*` and `a/c/*`, whose starts say more.
pub fn alternatives(pattern: &str) -> Vec<String> {
    let start = literal_start(pattern);
    let group = pattern[start.len()..].strip_prefix('{').filter(|_| !pattern.contains(['\\', '!']));
    match group.and_then(split_group) {
        Some((parts, end)) => parts.iter().map(|one| format!("{start}{one}{end}")).collect(),
        None => vec![pattern.to_owned()],
    }
}

/// Takes the text after an opening brace. Returns the parts of that group, and what follows it.
fn split_group(text: &str) -> Option<(Vec<&str>, &str)> {
    let (mut parts, mut from, mut depth, mut is_in_class) = (Vec::new(), 0, 0, false);
    for (at, letter) in text.char_indices() {
        match letter {
            '[' | ']' => is_in_class = letter == '[',
            '{' | ',' | '}' if is_in_class => return None,
            '{' => depth += 1,
            '}' if depth > 0 => depth -= 1,
            ',' | '}' if depth == 0 => {
                parts.push(&text[std::mem::replace(&mut from, at + 1)..at]);
                if letter == '}' {
                    return Some((parts, &text[from..]));
                }
            }
            _ => {}
        }
    }
    None
}

/// Returns the three known names most similar to `name`, best match first.
pub fn nearest<'n>(name: &str, known: impl IntoIterator<Item = &'n str>) -> Vec<&'n str> {
    // No real name is longer than this, but a peer may send megabytes.
    let name: String = name.chars().take(200).flat_map(char::to_lowercase).collect();
    let likeness = |known: &str| strsim::jaro_winkler(&name, &known.to_lowercase());
    let mut near: Vec<(f64, &str)> = known.into_iter().map(|known| (likeness(known), known)).collect();
    near.sort_by(|a, b| b.0.total_cmp(&a.0).then(a.1.cmp(b.1)));
    near.dedup();
    near.into_iter().take(3).map(|(_, known)| known).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stars_and_groups_match_as_the_library_says() {
        let ids = ["", "a", "ab", "aba", "a/b", "a/ba", "b/a/b", "abab"];
        for glob in
            ["", "*", "**", "a", "a*", "*a", "a*a", "ab*ba", "*b*a*", "a/**", "*/b", "{a,b}*{a,{b,ab}}", "a{,b}"]
        {
            let due = ids.map(|id| fast_glob::glob_match(without_folders(glob), without_folders(id)));
            assert_eq!(ids.map(|id| without_groups(glob).iter().any(|one| matches(one, id))), due, "{glob}");
        }
    }

    #[test]
    fn patterns_tell_from_the_start_of_an_id_whether_it_can_match() {
        let patterns = Patterns::new(&["a/{b,c}/*x", "d/e/f", "g/**"].map(str::to_owned));
        let starts = ["a/", "a/b/", "a/d/", "d/e/", "d/f/", "g/h/", "h/"];
        assert_eq!(starts.map(|start| patterns.may_match(start)), [true, true, false, true, false, true, false]);
        assert_eq!(starts.map(|start| patterns.takes_all(start)), [false, false, false, false, false, true, false]);
        assert_eq!(["a/c/1/x", "a/c/y", "d/e/f", "d/e/ff"].map(|id| patterns.matches(id)), [true, false, true, false]);
    }

    #[test]
    fn only_a_plain_group_after_the_literal_start_is_split() {
        assert_eq!(alternatives("a/{b,c*}/{d,e}"), ["a/b/{d,e}", "a/c*/{d,e}"]);
        assert_eq!(alternatives("a/{b/{c,d},e[1-3]}/*"), ["a/b/{c,d}/*", "a/e[1-3]/*"]);
        for whole in ["a/b", "*/{b,c}", "a/{b,{c}", "a/{[,],b}", "a/\\{b,c}", "!a/{b,c}", "a/{b"] {
            assert_eq!(alternatives(whole), [whole]);
        }
    }
}
