//! The report of `interop`: a table of clients and brokers, their failures, and the messages of each failure.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::io::{self, BufRead as _, BufReader};
use std::path::{Path, PathBuf};

use askama::Template;
use comfy_table::{Table, presets};
use show::text::visible;

pub use crate::interop::pair::{Pair, SUITE, Tried};
use crate::interop::{ScenarioResult, application, bundled};
pub use crate::proxy::text::is_marked;
use base::rows::kept;
use base::writer::{self, Kind};
use report::{NON_AFFILIATION, folder};

/// The input of the page: one pair per line.
const ROWS: &str = "interop.jsonl";
const PAGE: &str = "index.html";
/// The maximum displayed length of a reason, in bytes.
const SHOWN: usize = 300;
/// How many scenarios are named per fault.
const FIRST: usize = 2;
/// How many requests and responses are shown per failure.
const LINES: usize = 12;

impl Pair {
    fn shown(&self) -> (&'static str, String) {
        let works = self.scenarios.iter().filter(|tried| tried.came == ScenarioResult::Works).count();
        match (works, self.failures().count()) {
            (0, 0) if self.is_incomplete() => ("none", "not run".to_owned()),
            (0, 0) => ("none", "\u{2013}".to_owned()),
            (_, 0) if self.is_incomplete() => ("none", format!("{works}, incomplete")),
            (_, 0) => ("pass", format!("\u{2713} {works}")),
            (_, fails) => ("fail", format!("\u{2717} {fails} of {}", works + fails)),
        }
    }
}

/// For each broker, how each application fared: the class, a sentence such as `Flink: runs`, and a link to a failure.
fn applications(pairs: &[Pair]) -> BTreeMap<&str, Vec<Cell>> {
    let mut all: BTreeMap<&str, Vec<Cell>> = BTreeMap::new();
    for (pair, title) in pairs.iter().filter_map(|pair| Some((pair, pair.title.as_ref()?))) {
        let tried = pair.scenarios.first();
        let fate = match tried.map(|tried| &tried.came) {
            Some(ScenarioResult::Works) => "runs".to_owned(),
            Some(ScenarioResult::Fails(what)) => what.clone(),
            Some(ScenarioResult::Lacks(what)) => format!("cannot run: {what}"),
            Some(ScenarioResult::NotRun(why)) => format!("was not judged: {why}"),
            None => format!("was not judged: {}", pair.not_run.as_deref().unwrap_or_default()),
        };
        let link =
            pair.failures().next().map(|(tried, _)| place(&pair.client, &pair.broker, &tried.id)).unwrap_or_default();
        let text = format!("{title}: {}", kept(fate, SHOWN));
        all.entry(&pair.broker).or_default().push(Cell { class: pair.shown().0, text, link });
    }
    all
}

/// Whether any client passed or failed a scenario.
pub fn has_verdict(pairs: &[Pair]) -> bool {
    let mut tried = pairs.iter().filter(|pair| pair.client != SUITE).flat_map(|pair| &pair.scenarios);
    tried.any(|tried| matches!(tried.came, ScenarioResult::Works | ScenarioResult::Fails(_)))
}

/// Writes `interop.jsonl` and `index.html`.
pub fn write(out: &Path, pairs: &[Pair]) -> io::Result<()> {
    let pairs = Vec::from_iter(pairs.iter().cloned().map(Pair::shared));
    let rows: String = pairs.iter().map(|pair| serde_json::json!(pair).to_string() + "\n").collect();
    for (name, text) in [(ROWS, rows), (PAGE, render(&pairs))] {
        folder::write(out, name, text)?;
    }
    folder::finish(out)
}

/// Finds the `interop.jsonl` of a run, given its folder or the file itself. Returns `None` for other kinds of run.
pub fn rows_of(path: &Path) -> Option<PathBuf> {
    let path = if path.is_dir() { path.join(ROWS) } else { path.to_owned() };
    (path.file_name()? == ROWS && path.is_file()).then_some(path)
}

/// Reads an `interop.jsonl`.
pub fn read(path: &Path) -> io::Result<Vec<Pair>> {
    let lines = BufReader::new(std::fs::File::open(path)?).lines();
    lines.map(|line| base::format::from_json(&line?).map_err(io::Error::other)).collect()
}

/// Merges several runs into one page and copies their captures. If a pair occurs twice, the last file wins.
pub fn merge(out: &Path, files: &[PathBuf]) -> io::Result<()> {
    let mut pairs: Vec<Pair> = Vec::new();
    for path in files {
        for pair in read(path)? {
            for name in pair.scenarios.iter().filter_map(|tried| Path::new(tried.capture.as_ref()?).file_name()) {
                writer::write(&out.join(name), Kind::Capture, std::fs::read(path.with_file_name(name))?)?;
            }
            pairs.retain(|other| (&other.client, &other.broker) != (&pair.client, &pair.broker));
            pairs.push(pair);
        }
    }
    if pairs.is_empty() {
        return Err(io::Error::other("nothing was judged: the runs have no results"));
    }
    write(out, &pairs)
}

/// All clients that are no applications, and all brokers. The suite itself is first.
fn sides(pairs: &[Pair]) -> (Vec<&str>, Vec<&str>) {
    let all = |side: fn(&Pair) -> &String| pairs.iter().map(|pair| side(pair).as_str()).collect::<BTreeSet<_>>();
    let mut clients = Vec::from_iter(all(|pair| &pair.client));
    clients.retain(|client| pairs.iter().any(|pair| pair.client == *client && pair.title.is_none()));
    clients.sort_by_key(|client| *client != SUITE);
    (clients, all(|pair| &pair.broker).into_iter().collect())
}

/// Groups brokers by the keys that `of` returns, so that each key is reported once.
fn alike<'p, K: Ord>(pairs: &'p [Pair], of: impl Fn(&'p Pair) -> Vec<K>) -> BTreeMap<K, BTreeSet<&'p str>> {
    let mut alike: BTreeMap<K, BTreeSet<&str>> = BTreeMap::new();
    for pair in pairs {
        of(pair).into_iter().for_each(|key| _ = alike.entry(key).or_default().insert(&pair.broker));
    }
    alike
}

/// Groups failures by client and cause. The cause is the known deviation, or else the reason for the failure.
fn faults(pairs: &[Pair]) -> BTreeMap<(&str, &str), Vec<(&str, &Tried)>> {
    let mut faults: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for pair in pairs {
        for (tried, what) in pair.failures() {
            let cause = tried.known.as_deref().unwrap_or(what);
            faults.entry((&*pair.client, cause)).or_default().push((&*pair.broker, tried));
        }
    }
    faults
}

/// Joins the first few sentences and counts the rest.
fn some<'t>(all: impl Iterator<Item = &'t str>) -> String {
    let all: BTreeSet<&str> = all.collect();
    let first: Vec<&str> = all.iter().copied().take(FIRST).collect();
    let rest = all.len() - first.len();
    first.join(" ") + &if rest > 0 { format!(" And {rest} more.") } else { String::new() }
}

/// Formats the report for a terminal.
pub fn terminal(pairs: &[Pair], out: &Path) -> String {
    let (clients, brokers) = sides(pairs);
    let mut table = Table::new();
    table.load_style(presets::NOTHING).set_header(std::iter::once("").chain(brokers.iter().copied()));
    for &client in &clients {
        let cell = |broker: &&str| pairs.iter().find(|pair| (&*pair.client, &*pair.broker) == (client, *broker));
        let cells = brokers.iter().map(|broker| cell(broker).map(|pair| pair.shown().1).unwrap_or_default());
        table.add_row(std::iter::once(client.to_owned()).chain(cells));
    }
    let mut page = if clients.is_empty() { String::new() } else { format!("{table}\n\n") };
    for (broker, fates) in applications(pairs) {
        let _ =
            writeln!(page, "{broker}\n{}", fates.iter().map(|fate| format!("  {}\n", fate.text)).collect::<String>());
    }
    for ((client, cause), shown) in faults(pairs) {
        let _ = writeln!(page, "{client}: {}", kept(cause.to_owned(), SHOWN));
        for (broker, tried) in shown {
            let _ = writeln!(page, "  {broker}, {}", tried.id);
        }
    }
    for pair in pairs.iter().filter(|pair| pair.title.is_none()) {
        let _ =
            pair.not_run.as_ref().map(|why| writeln!(page, "{} with {} did not run: {why}", pair.client, pair.broker));
        for (client, what) in flaky(pair) {
            let _ = writeln!(page, "{client} with {} is flaky: {what}", pair.broker);
        }
        let mut by_reason: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        pair.unjudged().for_each(|(tried, why)| by_reason.entry(why).or_default().push(&tried.id));
        for (why, ids) in by_reason {
            let (ids, why) = (ids.join(", "), kept(why.to_owned(), SHOWN));
            let _ = writeln!(page, "{} with {} did not run {ids}: {why}", pair.client, pair.broker);
        }
    }
    if !has_verdict(pairs) {
        let _ = writeln!(page, "nothing was judged: no client could run a selected scenario");
    }
    let _ = writeln!(page, "{}", out.join(PAGE).display());
    visible(&page)
}

#[derive(Template)]
#[template(path = "interop.html")]
struct Page<'a> {
    non_affiliation: &'a str,
    brokers: Vec<&'a str>,
    rows: Vec<(&'a str, Vec<Cell>)>,
    scenarios: usize,
    applications: BTreeMap<&'a str, Vec<Cell>>,
    faults: Vec<Fault<'a>>,
    parted: Vec<Parted<'a>>,
    /// The flaky scenarios, the proxy's remarks and the skipped scenarios.
    lists: [(&'static str, Vec<Line<'a>>); 3],
}

/// The table cell of one pair.
struct Cell {
    class: &'static str,
    text: String,
    link: String,
}

/// A fault that occurs with one or more brokers, with a link to the details for each.
struct Fault<'a> {
    client: &'a str,
    requires: String,
    cause: String,
    is_known: bool,
    brokers: BTreeMap<&'a str, String>,
}

/// A failure with the expected behaviour and the messages. Lines with an error or a deviation are marked.
struct Parted<'a> {
    id: String,
    client: &'a str,
    broker: &'a str,
    scenario: &'a str,
    requires: &'a str,
    what: &'a str,
    said: Vec<(bool, &'a str)>,
    capture: &'a str,
}

struct Line<'a> {
    client: &'a str,
    what: String,
    brokers: String,
}

/// The behaviour that a scenario requires.
fn requires(id: &str) -> &'static str {
    let other = if id == application::SCENARIO { application::REQUIRES } else { "" };
    bundled().scenarios.iter().find(|scenario| scenario.id == id).map_or(other, |scenario| &scenario.requires)
}

/// The HTML id of a failure.
fn place(client: &str, broker: &str, scenario: &str) -> String {
    let plain = |text: char| if text.is_ascii_alphanumeric() { text } else { '-' };
    format!("{client}--{broker}--{scenario}").chars().map(plain).collect()
}

/// The scenarios of a pair that worked only in their retry.
fn flaky(pair: &Pair) -> Vec<(&str, String)> {
    let line = |tried: &Tried| Some(format!("{} failed at first: {}", tried.id, kept(tried.flaky.clone()?, SHOWN)));
    pair.scenarios.iter().filter_map(line).map(|what| (&*pair.client, what)).collect()
}

/// The skipped scenarios of a pair, grouped by reason, such as a feature that the client or the broker lacks.
fn lacks(pair: &Pair) -> Vec<(&str, String)> {
    let mut all: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for tried in &pair.scenarios {
        if let ScenarioResult::Lacks(what) | ScenarioResult::NotRun(what) = &tried.came {
            all.entry(what).or_default().push(&tried.id);
        }
    }
    let all = all.into_iter().map(|(what, ids)| format!("{}: {}", ids.join(", "), kept(what.to_owned(), SHOWN)));
    all.chain(pair.not_run.clone()).map(|what| (&*pair.client, what)).collect()
}

fn render<'p>(pairs: &'p [Pair]) -> String {
    let (clients, brokers) = sides(pairs);
    let cell = |client: &str, broker: &str| {
        let pair = pairs.iter().find(|pair| (&*pair.client, &*pair.broker) == (client, broker));
        let (class, text) = pair.map_or(("none", String::new()), Pair::shown);
        let first = pair.and_then(|pair| pair.failures().next());
        Cell { class, text, link: first.map(|(tried, _)| place(client, broker, &tried.id)).unwrap_or_default() }
    };
    let fault = |((client, cause), shown): ((_, &str), Vec<(&'p str, &'p Tried)>)| Fault {
        client,
        requires: some(shown.iter().map(|(_, tried)| requires(&tried.id))),
        cause: kept(cause.to_owned(), SHOWN),
        is_known: shown.iter().all(|(_, tried)| tried.known.is_some()),
        brokers: shown.iter().rev().map(|(broker, tried)| (*broker, place(client, broker, &tried.id))).collect(),
    };
    let parted = pairs.iter().flat_map(|pair| pair.failures().map(move |failure| (pair, failure))).map(
        |(pair, (tried, what))| {
            let said: Vec<_> = tried.said.lines().map(|line| (is_marked(line), line)).collect();
            Parted {
                id: place(&pair.client, &pair.broker, &tried.id),
                client: &pair.client,
                broker: &pair.broker,
                scenario: &tried.id,
                requires: requires(&tried.id),
                what,
                said: said[said.len().saturating_sub(LINES)..].to_vec(),
                capture: tried.capture.as_deref().unwrap_or_default(),
            }
        },
    );
    let lines = |of: fn(&Pair) -> Vec<(&str, String)>| {
        let line = |((client, what), with): (_, BTreeSet<&str>)| Line {
            client,
            what,
            brokers: match with.len() == brokers.len() {
                true => "all brokers".to_owned(),
                false => with.into_iter().collect::<Vec<_>>().join(", "),
            },
        };
        alike(pairs, of).into_iter().map(line).collect()
    };
    let page = Page {
        non_affiliation: NON_AFFILIATION,
        rows: clients
            .into_iter()
            .map(|client| (client, brokers.iter().map(|broker| cell(client, broker)).collect()))
            .collect(),
        scenarios: bundled().scenarios.len(),
        applications: applications(pairs),
        faults: faults(pairs).into_iter().map(fault).collect(),
        parted: parted.collect(),
        lists: [
            ("Flaky scenarios", lines(flaky)),
            (
                "Remarks from the proxy",
                lines(|pair| pair.remarks.iter().map(|one| (&*pair.client, one.clone())).collect()),
            ),
            ("Skipped scenarios", lines(lacks)),
        ],
        brokers: brokers.clone(),
    };
    visible(&page.render().expect("the template writes plain data into memory"))
}
