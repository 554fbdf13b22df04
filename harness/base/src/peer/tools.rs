//! The tools that a peer needs, and what to tell a user who lacks one. `tools.toml` has those that manifests share.

use super::process::run;
use crate::parallel::locked;
use serde::de::value::MapAccessDeserializer;
use serde::de::{Error, MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{LazyLock, Mutex};
use std::time::{Duration, Instant};

/// The timeout for checking that a tool is installed.
const DEADLINE: Duration = Duration::from_secs(60);

static NAMED: LazyLock<BTreeMap<String, Vec<Requirement>>> = LazyLock::new(|| {
    toml::from_str(include_str!("tools.toml")).unwrap_or_else(|error| unreachable!("it is tested: {error}"))
});

/// A tool that a peer needs. The head of `tools.toml` explains the keys.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Requirement {
    tool: String,
    args: Vec<String>,
    hint: String,
    version_after: Option<String>,
    at_least: Option<String>,
    check: Option<Vec<String>>,
    title: Option<String>,
}

/// How a tool ended.
#[derive(Clone, Debug, PartialEq)]
enum Ending {
    Missing,
    Failed,
    Printed(String),
}

impl Requirement {
    /// Says what is wrong with the tool, and how to mend that. The tool's own words stay out, because they may have local paths.
    pub(super) fn lack(&self) -> Option<String> {
        self.lack_by(|command| {
            static ASKED: Mutex<BTreeMap<Vec<String>, Ending>> = Mutex::new(BTreeMap::new());
            locked(&ASKED).entry(command.to_vec()).or_insert_with(|| ask(command, DEADLINE)).clone()
        })
    }

    fn lack_by(&self, ask: impl Fn(&[String]) -> Ending) -> Option<String> {
        let command = |args: &[String]| [std::slice::from_ref(&self.tool), args].concat();
        let fails = |args| format!("`{}` fails", crate::shell::join(command(args)));
        let wrong = match ask(&command(&self.args)) {
            Ending::Missing => format!("{} is missing", self.tool),
            Ending::Failed => fails(&self.args),
            Ending::Printed(text) => {
                let found = self.version_after.as_ref().and_then(|before| version_in(&text, before));
                let is = |found| format!("{} is version {found}", self.title.as_ref().unwrap_or(&self.tool));
                match found.zip(self.at_least.as_ref()).filter(|(found, least)| numbers(found) < numbers(least)) {
                    Some((found, least)) => format!("{}, but this peer needs {least} or newer", is(found)),
                    None => {
                        let check = self.check.as_ref().filter(|check| ask(&command(check)) == Ending::Failed)?;
                        found.map_or_else(|| fails(check), |found| format!("{}, and {}", is(found), fails(check)))
                    }
                }
            }
        };
        Some(format!("{wrong}: {}", self.hint))
    }
}

/// What the user lacks to start a program of `tools.toml`, such as the `python3` of a bundled proof.
pub(super) fn lack_of(program: &str) -> Option<String> {
    NAMED.values().flatten().find(|required| required.tool == program && required.title.is_none())?.lack()
}

/// A tool that runs for longer than `limit` is installed, and the machine is busy.
fn ask(command: &[String], limit: Duration) -> Ending {
    let began = Instant::now();
    match run(command, Path::new("."), limit) {
        Ok((status, text)) if status.success() => Ending::Printed(text),
        Ok(_) => Ending::Failed,
        Err(_) if began.elapsed() >= limit => Ending::Printed(String::new()),
        Err(_) => Ending::Missing,
    }
}

/// The first version that directly follows `before`.
fn version_in<'t>(text: &'t str, before: &str) -> Option<&'t str> {
    let rests = text.match_indices(before).map(|(at, _)| &text[at + before.len()..]);
    let mut versions = rests.filter_map(|rest| rest.split(|c: char| !c.is_ascii_digit() && c != '.').next());
    versions.find(|version| version.starts_with(|c: char| c.is_ascii_digit())).map(|one| one.trim_end_matches('.'))
}

fn numbers(version: &str) -> Vec<u64> {
    version.split('.').map_while(|number| number.parse().ok()).collect()
}

/// Reads `requires`, whose elements are names in `tools.toml` or tables.
pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<Requirement>, D::Error> {
    Ok(Vec::<Element>::deserialize(from)?.into_iter().flat_map(|element| element.0).collect())
}

struct Element(Vec<Requirement>);

impl<'de> Deserialize<'de> for Element {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Element, D::Error> {
        from.deserialize_any(ElementVisitor)
    }
}

/// An untagged enum would not name a mistyped key.
struct ElementVisitor;

impl<'de> Visitor<'de> for ElementVisitor {
    type Value = Element;

    fn expecting(&self, f: &mut std::fmt::Formatter) -> std::fmt::Result {
        f.write_str("the name of a tool, or a table with `tool`, `args` and `hint`")
    }

    fn visit_str<E: Error>(self, name: &str) -> Result<Element, E> {
        NAMED.get(name).cloned().map(Element).ok_or_else(|| {
            let names = Vec::from_iter(NAMED.keys().map(String::as_str)).join(", ");
            E::custom(format!(
                "`requires` has {name:?}: give one of {names}, or a table with `tool`, `args` and `hint`"
            ))
        })
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Element, A::Error> {
        Ok(Element(vec![Requirement::deserialize(MapAccessDeserializer::new(map))?]))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What a user is told whose tool prints this, and whose further check ends like that.
    fn told(name: &str, printed: &str, check: &Ending) -> Option<String> {
        NAMED[name].iter().find_map(|one| {
            one.lack_by(
                |command| if command[1..] == one.args { Ending::Printed(printed.into()) } else { check.clone() },
            )
        })
    }

    #[test]
    fn an_old_tool_is_named_with_its_version_and_the_needed_one() {
        let maven =
            |own: &str, java: &str| format!("\x1b[1mApache Maven {own}\x1b[m\nJava version: {java}, vendor: Debian");
        let picked_up = "Picked up JAVA_TOOL_OPTIONS: -Dhost=127.0.0.1\n";
        for (name, old, new, says) in [
            ("java", "openjdk version \"17.0.15\" 2025-04-15", "openjdk version \"25\" 2025-09-16", "java 17.0.15 25"),
            ("java", "java version \"1.8.0_402\"", "openjdk version \"26-ea\"", "java 1.8.0 25"),
            ("javac", &format!("{picked_up}javac 21.0.2"), &format!("{picked_up}javac 25.0.3"), "javac 21.0.2 25"),
            ("maven", &maven("3.9.15", "25.0.3"), &maven("4.0.0-rc-4", "25"), "mvn 3.9.15 3.10"),
            ("maven", &maven("3.10.3", "17.0.9"), &maven("3.10.3", "25.0.3"), "uses 17.0.9 25"),
            ("rust", "cargo 1.99.0 (abc 2026-10-01)", "cargo 1.100.0-nightly", "cargo 1.99.0 1.100"),
            ("go", "go version go1.9.7 linux/amd64", "go version go1.27rc1 linux/amd64", "go 1.9.7 1.27"),
            ("node", "v24.24.0\n", "v26.0.0\n", "node 24.24.0 26"),
            ("python", "Python 3.9.2", "Python 3.15.0rc1", "python3 3.9.2 3.14"),
            ("python-venv", "Python 3.13.5", "Python 3.14.8", "python3 3.13.5 3.14"),
            ("pip", "pip 20.3.4 from /usr/lib (python 3.14)", "pip 22.3 from /usr/lib", "pip 20.3.4 22.3"),
        ] {
            let [tool, found, least] = Vec::from_iter(says.split(' '))[..] else { unreachable!() };
            let passes = Ending::Printed(String::new());
            let said = told(name, old, &passes).unwrap();
            assert!(
                said.contains(&format!("{tool} is version {found}, but this peer needs {least} or newer: ")),
                "{said}"
            );
            assert_eq!(told(name, new, &passes), None);
        }
    }

    #[test]
    fn a_tool_that_is_there_is_never_called_missing() {
        let said = told("c23", "13\n", &Ending::Failed).unwrap();
        assert!(said.starts_with("cc is version 13, and `cc ") && said.ends_with("C23, such as GCC 16"), "{said}");
        let said = told("python-venv", "Python 3.14.4", &Ending::Failed).unwrap();
        assert!(said.starts_with("python3 is version 3.14.4, and `python3 -c ") && said.ends_with("venv"), "{said}");
        for one in NAMED.values().flatten() {
            assert!(one.lack_by(|_| Ending::Failed).unwrap().contains("` fails: "), "{one:?}");
            assert!(one.lack_by(|_| Ending::Missing).unwrap().starts_with(&format!("{} is missing: ", one.tool)));
            assert!(one.at_least.as_ref().is_none_or(|least| one.hint.contains(least) && one.version_after.is_some()));
        }
    }

    #[test]
    fn a_slow_tool_is_not_missing() {
        let ending = |tool: &str| ask(&[tool.to_owned(), "60".to_owned()], Duration::from_secs(2));
        let expected = [Ending::Printed(String::new()), Ending::Failed, Ending::Missing];
        assert_eq!(["sleep", "false", "no-such-tool"].map(ending), expected);
    }
}
