//! The ledger of the bundled cases, `vectors/ids.txt`. Results of different releases are compared by id, so an id must never
//! change its meaning. A case whose requests change gets a new id, and the old one is retired.
//!
//! It is also the index of the cases: it tells the versions and the origin of each without building it.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::LazyLock;

use codec::{ApiVersion, VersionRange};

use super::bundled;
use crate::rows::{CheckId, Origin};

pub const FILE: &str = "ids.txt";

const HEAD: &str = "\
# Each case has a line: its id without the version, a hash of its content, its origin, and what it sends.
# A retired id has `retired` or `retired:SUCCESSOR` in place of the hash. A hyphen stands for no hash, and for the usual origin.
# What it sends is VERSIONS:HASH. A broker case then also has each hash by which recordings know these requests.
# Never change that part if a release has it. See docs/maintainers/write-cases.md.
";
const RETIRED: &str = "retired";
const NONE: &str = "-";
const NOT_RECORDED: &str = "this id is not recorded: run `cargo xtask vectors lint --record`";

/// The key and the rest of each bundled line, in ascending order. A command parses only the few that it needs.
static BUNDLED: LazyLock<Vec<(&str, &str)>> = LazyLock::new(|| {
    bundled::text(FILE).lines().filter(|line| !line.starts_with('#')).filter_map(|line| line.split_once(' ')).collect()
});

/// The entry of each case by its key, such as `broker/fetch/at-the-end`. Rules of codecs have the key `rule/NAME`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Ledger(pub BTreeMap<String, Entry>);

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Entry {
    pub content: Content,
    pub origin: Origin,
    /// By version.
    pub sent: BTreeMap<i16, Sent>,
}

/// All that a case sends and expects.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Content {
    /// The case follows the definitions or another case, so only its requests are fixed.
    #[default]
    Unhashed,
    Hash(String),
    /// With the name of the case that replaces it.
    Retired(Option<String>),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sent {
    pub hash: String,
    /// The values of `sends` in recordings. That hash also covers the timeouts of a case, which a correction may change.
    pub recorded_as: Vec<String>,
}

fn line(key: &str) -> Option<&'static str> {
    BUNDLED.binary_search_by_key(&key, |(key, _)| key).ok().map(|at| BUNDLED[at].1)
}

/// The bundled entry with this key.
pub fn entry(key: &str) -> Option<Entry> {
    Entry::parse(line(key)?).ok()
}

/// The origin of the bundled or retired case with this key.
pub fn origin(key: &str) -> Option<Origin> {
    parse_origin(line(key)?.split(' ').nth(1)?).ok()
}

fn parse_origin(text: &str) -> Result<Origin, String> {
    match text {
        NONE => Ok(Origin::Bundled),
        json => serde_json::from_str(json).map_err(|error| format!("invalid origin: {error}")),
    }
}

/// The bundled keys with this start.
pub fn keys(start: &str) -> impl Iterator<Item = &'static str> {
    let first = BUNDLED.partition_point(|(key, _)| *key < start);
    BUNDLED[first..].iter().map(|(key, _)| *key).take_while(move |key| key.starts_with(start))
}

/// The key of each retired case, with its entry.
pub fn retired() -> impl Iterator<Item = (&'static str, Entry)> {
    let lines = BUNDLED.iter().filter(|(_, rest)| rest.starts_with(RETIRED));
    lines.filter_map(|(key, rest)| Some((*key, Entry::parse(rest).ok()?)))
}

/// The id of each bundled check with this start, apart from those of `stress` and the derived ones of codecs.
pub fn ids(start: &str) -> impl Iterator<Item = String> {
    let of_key = |key| Some(Vec::from_iter(entry(key).filter(Entry::is_live)?.ids(key)));
    keys(start).filter_map(of_key).flatten()
}

/// Whether a bundled or retired case has this check.
pub fn has(id: CheckId) -> bool {
    entry(&id.key()).is_some_and(|entry| entry.sent.contains_key(&id.version.0))
}

/// The id of each check that a retired case had.
pub fn retired_ids() -> impl Iterator<Item = String> {
    retired().flat_map(|(key, entry)| Vec::from_iter(entry.ids(key)))
}

/// The origin of a case that a file has. It is bundled only if the ledger has it at one of these versions.
pub fn origin_in_file(key: &str, versions: VersionRange) -> Origin {
    let has_version = |entry: &Entry| entry.sent.keys().any(|version| versions.contains(ApiVersion(*version)));
    let is_bundled = entry(key).is_some_and(|entry| entry.is_live() && has_version(&entry));
    if is_bundled { Origin::Bundled } else { Origin::Own }
}

/// Whether a recording with this `sends` has the requests that the check still has.
pub fn is_unchanged(id: &str, sends: &str) -> bool {
    let sent = CheckId::parse(id).and_then(|id| entry(&id.key())?.sent.remove(&id.version.0));
    sent.is_some_and(|sent| sent.recorded_as.iter().any(|known| known == sends))
}

impl Entry {
    fn parse(text: &str) -> Result<Entry, String> {
        let [content, origin, ref sent @ ..] = Vec::from_iter(text.split(' '))[..] else {
            return Err("expected an id, a hash and an origin".to_owned());
        };
        let content = match content.split_once(':') {
            Some((RETIRED, successor)) => Content::Retired(Some(successor.to_owned())),
            None if content == RETIRED => Content::Retired(None),
            None if content == NONE => Content::Unhashed,
            None if content.len() == 8 && content.bytes().all(|byte| byte.is_ascii_hexdigit()) => {
                Content::Hash(content.to_owned())
            }
            _ => return Err(format!("expected 8 hex digits, {NONE:?} or {RETIRED:?} after the id")),
        };
        let mut entry = Entry { content, origin: parse_origin(origin)?, sent: BTreeMap::new() };
        sent.iter().try_for_each(|part| entry.add_sent(part)).map(|()| entry)
    }

    fn add_sent(&mut self, part: &str) -> Result<(), String> {
        let [versions, hash, ref recorded_as @ ..] = Vec::from_iter(part.split(':'))[..] else {
            return Err(format!("expected VERSIONS:HASH, not {part:?}"));
        };
        let versions: VersionRange = versions.parse().map_err(|_| format!("invalid versions {versions:?}"))?;
        let sent = Sent { hash: hash.to_owned(), recorded_as: recorded_as.iter().map(|&one| one.to_owned()).collect() };
        for version in versions.iter() {
            if self.sent.insert(version.0, sent.clone()).is_some() {
                return Err(format!("version {version} is listed twice"));
            }
        }
        Ok(())
    }

    pub fn is_live(&self) -> bool {
        !matches!(self.content, Content::Retired(_))
    }

    /// The ids of its checks.
    pub fn ids<'e>(&'e self, key: &'e str) -> impl Iterator<Item = String> {
        let (folder, name) = key.rsplit_once('/').unwrap_or_default();
        self.sent.keys().map(move |version| format!("{folder}/v{version}/{name}"))
    }

    /// Adds what is new in `now`. A hash that has changed stays as it is.
    fn record(&mut self, now: &Entry) {
        if self.content == Content::Unhashed {
            self.content = now.content.clone();
        }
        self.origin = now.origin.clone();
        for (version, sent) in &now.sent {
            let known = self.sent.entry(*version).or_insert_with(|| sent.clone());
            for sends in &sent.recorded_as {
                if known.hash == sent.hash && !known.recorded_as.contains(sends) {
                    known.recorded_as.push(sends.clone());
                }
            }
        }
    }

    /// What is wrong if the case has this entry today, and how to mend that.
    fn lint(&self, now: &Entry) -> Option<&'static str> {
        let has_changed =
            |(version, sent): (&i16, &Sent)| self.sent.get(version).is_some_and(|one| one.hash != sent.hash);
        match self.content {
            Content::Retired(_) => Some("this id is retired: give the case a new one"),
            _ if now.sent.iter().any(has_changed) => {
                Some("the case sends other requests than before: give it a new id, and retire the old one")
            }
            Content::Hash(_) if self.content != now.content => Some(
                "the case has changed since this id was recorded: \
                 give the case a new id, and replace the old id's hash with \"retired\"",
            ),
            _ => {
                let mut recorded = self.clone();
                recorded.record(now);
                (recorded != *self).then_some(NOT_RECORDED)
            }
        }
    }
}

impl fmt::Display for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.content {
            Content::Unhashed => f.write_str(NONE)?,
            Content::Hash(hash) => f.write_str(hash)?,
            Content::Retired(None) => f.write_str(RETIRED)?,
            Content::Retired(Some(successor)) => write!(f, "{RETIRED}:{successor}")?,
        }
        match &self.origin {
            Origin::Bundled => write!(f, " {NONE}")?,
            origin => write!(f, " {}", serde_json::json!(origin))?,
        }
        let all = Vec::from_iter(&self.sent);
        for run in all.chunk_by(|(one, sent), (next, same)| **one + 1 == **next && sent == same) {
            let ((first, sent), (last, _)) = (run[0], run[run.len() - 1]);
            write!(f, " {}:{}", VersionRange::new(ApiVersion(*first), ApiVersion(*last)), sent.hash)?;
            sent.recorded_as.iter().try_for_each(|sends| write!(f, ":{sends}"))?;
        }
        Ok(())
    }
}

impl Ledger {
    /// The error names the line.
    pub fn parse(text: &str) -> Result<Ledger, String> {
        let mut entries: BTreeMap<String, Entry> = BTreeMap::new();
        for (number, line) in (1..).zip(text.lines()).filter(|(_, line)| !line.starts_with('#')) {
            let (key, rest) = line.split_once(' ').unwrap_or((line, ""));
            let entry = Entry::parse(rest).map_err(|what| format!("line {number}: {what}"))?;
            if entries.last_key_value().is_some_and(|(last, _)| last.as_str() >= key) {
                return Err(format!("line {number}: ids must be unique and in ascending order"));
            }
            entries.insert(key.to_owned(), entry);
        }
        Ok(Ledger(entries))
    }

    pub fn to_text(&self) -> String {
        self.0.iter().fold(HEAD.to_owned(), |text, (key, entry)| text + &format!("{key} {entry}\n"))
    }

    /// Adds what is new in `current`, and returns the number of new ids.
    pub fn record(&mut self, current: &Ledger) -> usize {
        let before = self.0.len();
        for (key, now) in &current.0 {
            self.0.entry(key.clone()).or_default().record(now);
        }
        self.0.len() - before
    }

    /// A line for each case in which `current` differs from this ledger.
    pub fn lints(&self, current: &Ledger) -> Vec<String> {
        let lint =
            |(key, now)| Some((key, self.0.get(key).map_or(Some(NOT_RECORDED), |known: &Entry| known.lint(now))?));
        let gone = self.0.iter().filter(|(key, _)| !current.0.contains_key(*key));
        let gone = gone.filter(|(_, entry)| matches!(entry.content, Content::Hash(_)));
        let gone = gone.map(|(key, _)| (key, "no case has this id any more: replace its hash with \"retired\""));
        current.0.iter().filter_map(lint).chain(gone).map(|(key, what)| format!("{FILE}: {key}: {what}")).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ledger(text: &str) -> Ledger {
        Ledger::parse(text).unwrap()
    }

    #[test]
    fn recording_adds_versions_and_timeouts_but_no_other_requests() {
        let mut known = ledger(
            "broker/fetch/a - - 4-5:aaaa:1111\nbroker/fetch/b - - 4:bbbb:2222\nbroker/fetch/c retired:a - 4:cccc",
        );
        let current =
            ledger("broker/fetch/a 0000aaaa {\"table\":\"keys\"} 4-6:aaaa:4444\nbroker/fetch/b - - 4:dddd:5555");
        assert_eq!(known.lints(&current).len(), 2);
        assert_eq!(known.record(&current), 0);
        let lines = "broker/fetch/a 0000aaaa {\"table\":\"keys\"} 4-5:aaaa:1111:4444 6:aaaa:4444\n\
                     broker/fetch/b - - 4:bbbb:2222\nbroker/fetch/c retired:a - 4:cccc\n";
        assert_eq!(known.to_text(), format!("{HEAD}{lines}"));
        let [lint] = &known.lints(&current)[..] else { panic!("not one lint") };
        assert!(lint.contains("broker/fetch/b: the case sends other requests"), "{lint}");
    }

    #[test]
    fn an_id_keeps_its_content_and_is_not_used_again() {
        let lints = |known: &str, current: &str| ledger(known).lints(&ledger(current)).concat();
        assert_eq!(lints("rule/a 0000aaaa -\nrule/b retired -", "rule/a 0000aaaa -"), "");
        assert!(lints("rule/a 0000aaaa -", "rule/a 0000bbbb -").contains("has changed"));
        assert!(lints("rule/a retired -", "rule/a 0000aaaa -").contains("is retired"));
        assert!(lints("rule/a 0000aaaa -", "").contains("no case has this id"));
        assert!(lints("", "rule/a 0000aaaa -").contains("not recorded"));
    }

    #[test]
    fn names_the_line_that_is_wrong() {
        for line in ["b", "b 12 -", "b - nowhere", "b - - 4", "b - - 4-5:aaaa 5:bbbb", "a - -", ""] {
            let error = Ledger::parse(&format!("a - -\n{line}\n")).unwrap_err();
            assert!(error.starts_with("line 2"), "{line}: {error}");
        }
    }

    #[test]
    fn a_case_of_a_file_is_bundled_only_with_a_bundled_id() {
        let origin = |key, versions: &str| origin_in_file(key, versions.parse().unwrap());
        assert_eq!(origin("broker/fetch/from-within-a-batch", "11"), Origin::Bundled);
        assert_eq!(origin("broker/fetch/from-within-a-batch", "0"), Origin::Own);
        assert_eq!(origin("broker/fetch/next-offset-from-a-retry", "11"), Origin::Own);
        assert_eq!(origin("broker/api-versions/above-maximum", "6"), Origin::Own);
    }
}
