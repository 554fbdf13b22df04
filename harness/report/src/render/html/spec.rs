//! The specification as one page. Each rule shows its checks, and the implementations that keep it and break it.

use std::collections::{BTreeMap, BTreeSet};

use askama::Template;
use pulldown_cmark::{Event, HeadingLevel, Tag, TagEnd, html};

use crate::findings::Finding;
use crate::names;
use crate::summary::PeerSummary;
use crate::summary::score::{self, Keeping, Keepings};
use base::case::severe;
use base::profile::{Profile, Rule};
use base::rows::Outcome;
use base::spec::{self, Block, Chapter, Row};

/// How each id of the page starts.
pub(crate) const IDS: &str = "rules/";
/// Leads from one chapter to the next in the repository. The page needs no such link.
const NEXT: &str = "\nNext: [";

const RESULTS: [(Keeping, &str, &str); 3] = [
    (Keeping::Broken, "fail", "broken by"),
    (Keeping::Kept, "pass", "kept by"),
    (Keeping::Open, "not-run", "not shown for"),
];

/// Gives the address of a peer, or of an outcome that shows how it breaks a rule.
pub(crate) type Address<'a> = &'a dyn Fn(&PeerSummary, Option<&Outcome>) -> Option<String>;

/// What the page adds below a rule.
#[derive(Template)]
#[template(path = "rule.html")]
struct Facts<'a> {
    rule: &'static Rule,
    /// The number of its checks in each profile of the page.
    checks: &'a BTreeMap<&'static str, usize>,
    /// For each result that occurs: its verdict, its words and its peers.
    results: Vec<(&'static str, &'static str, Vec<Peer>)>,
}

struct Peer {
    name: String,
    address: Option<String>,
}

/// Each rule counts its checks in `profiles`.
pub fn render(rows: &[&PeerSummary], profiles: &[&'static Profile], address: Address) -> String {
    let peers = Vec::from_iter(rows.iter().map(|row| (*row, public_keepings(row))));
    let (checks, none) = (checks_of_rules(profiles), BTreeMap::new());
    let facts = |rule: &'static Rule| {
        let checks = checks.get(&*rule.id).unwrap_or(&none);
        super::rendered(&Facts { rule, checks, results: results(rule, &peers, address) })
    };
    let mut page = String::new();
    for chapter in spec::chapters() {
        let markdown = chapter.markdown.rsplit_once(NEXT).map_or(chapter.markdown, |(text, _)| text);
        html::push_html(&mut page, events(Chapter { markdown, ..chapter }, &facts).into_iter());
    }
    format!("<div class=\"spec\">{page}</div>")
}

/// Beside a withheld fault, the one rule about logins or rights that a peer does not keep would tell that fault.
fn public_keepings<'o>(row: &PeerSummary<'o>) -> Keepings<'o> {
    let (standings, findings) = (row.standings(), &row.findings);
    let mut keepings = score::keepings(&Vec::from_iter(standings), findings);
    if findings.iter().any(Finding::is_withheld) {
        let checks = standings.iter().flat_map(|standing| standing.profile.checks_with_rules());
        for rule in checks.filter(|(check, _)| severe::lists(&check.id)).filter_map(|(_, rule)| rule) {
            keepings.remove(&*rule.id);
        }
    }
    keepings
}

fn checks_of_rules(profiles: &[&'static Profile]) -> BTreeMap<&'static str, BTreeMap<&'static str, usize>> {
    let mut checks: BTreeMap<&str, BTreeMap<&str, usize>> = BTreeMap::new();
    for profile in profiles {
        for rule in profile.checks_with_rules().filter_map(|(_, rule)| rule) {
            *checks.entry(&rule.id).or_default().entry(&profile.name).or_default() += 1;
        }
    }
    checks
}

fn results(
    rule: &Rule,
    peers: &[(&PeerSummary, Keepings)],
    address: Address,
) -> Vec<(&'static str, &'static str, Vec<Peer>)> {
    let result = |(keeping, look, words)| {
        let peer = |(row, keepings): &(&PeerSummary, Keepings)| {
            let (_, example) = keepings.get(&*rule.id).filter(|(own, _)| *own == keeping)?;
            let (name, about) = names::heading(&row.peer);
            // A version that names a package, such as "kafka-clients 4.4.0", goes in brackets.
            let name = if about.contains(' ') { format!("{name} ({about})") } else { format!("{name} {about}") };
            Some(Peer { name, address: address(row, *example) })
        };
        (look, words, Vec::from_iter(peers.iter().filter_map(peer)))
    };
    RESULTS.into_iter().map(result).filter(|(.., peers)| !peers.is_empty()).collect()
}

/// The events of a chapter as a part of the page: with ids, with links within the page, and with the facts of each rule.
fn events(chapter: Chapter, facts: &dyn Fn(&'static Rule) -> String) -> Vec<Event<'static>> {
    let raw = |html: String| Event::Html(html.into());
    let blocks = chapter.blocks();
    let mut titles =
        blocks.iter().filter_map(|block| if let Block::Heading(title) = block { Some(title) } else { None });
    let mut tables = blocks.iter().filter(|block| matches!(block, Block::Table(_)));
    let quoted = Vec::from_iter(blocks.iter().filter_map(|block| Some(block.quoted_rule()?.0)));
    let mut quotations = quoted.iter();
    let start_of = |id: &str| raw(format!("<div class=\"rule\" id=\"{IDS}{id}\">"));
    let end_of = |id: &str| raw(Rule::named(id).map(facts).unwrap_or_default() + "</div>");
    let (mut events, mut section, mut rule, mut is_linked) = (Vec::new(), "", "", false);
    // The rows of the current table, if it has checks, and how many of them are done.
    let (mut rows, mut done) = (Vec::new(), 0);
    for event in chapter.events() {
        match event {
            // The page has a title of its own.
            Event::Start(Tag::Heading { level, .. }) => {
                section = titles.next().map_or("", String::as_str);
                let anchor = if level == HeadingLevel::H1 { String::new() } else { spec::anchor(section) };
                events.push(raw(format!("<{} id=\"{}\">", below(level), id_of(chapter.file, &anchor))));
            }
            Event::End(TagEnd::Heading(level)) => events.push(raw(format!("</{}>", below(level)))),
            Event::Start(Tag::BlockQuote(_)) => {
                rule = quotations.next().unwrap_or(&"");
                events.push(start_of(rule));
            }
            Event::End(TagEnd::BlockQuote(_)) => events.push(end_of(rule)),
            Event::Start(Tag::Table(_)) => {
                (rows, done) = (tables.next().map(|table| chapter.rows_of(section, table)).unwrap_or_default(), 0);
                events.extend([raw("<div class=\"wide\">".to_owned()), event]);
            }
            Event::End(TagEnd::TableHead) if !rows.is_empty() => {
                events.extend([raw("<th>case</th>".to_owned()), event])
            }
            Event::End(TagEnd::TableRow) if let Some(row) = rows.get(done) => {
                let case = Event::Text(row.case.unwrap_or_default().into());
                events.extend([raw("<td class=\"case\">".to_owned()), case, raw("</td>".to_owned()), event]);
                done += 1;
            }
            Event::End(TagEnd::Table) => {
                events.extend([event, raw("</div>".to_owned())]);
                // A rule that has only rows gets its facts below them.
                for id in BTreeSet::from_iter(rows.iter().flat_map(Row::stated).filter(|id| !quoted.contains(id))) {
                    let title = raw(format!("<p><strong>{id}</strong> is in the table.</p>"));
                    events.extend([start_of(id), title, end_of(id)]);
                }
            }
            Event::Start(Tag::Link { dest_url, .. }) => {
                let (file, section) = dest_url.split_once('#').unwrap_or((&dest_url, ""));
                // The other files of the repository are not on the page.
                is_linked = !file.starts_with("../");
                let id = id_of(if file.is_empty() { chapter.file } else { file }, section);
                events.extend(is_linked.then(|| raw(format!("<a href=\"#{id}\">"))));
            }
            Event::End(TagEnd::Link) => events.extend(is_linked.then(|| raw("</a>".to_owned()))),
            Event::Text(text) => events.extend(with_links_to_rules(&text)),
            Event::Html(_) => {}
            other => events.push(other),
        }
    }
    events
}

fn below(level: HeadingLevel) -> HeadingLevel {
    HeadingLevel::try_from(level as usize + 1).unwrap_or(level)
}

/// The id of a section. That of a whole chapter has no section.
fn id_of(file: &str, section: &str) -> String {
    format!("{IDS}{}/{section}", file.trim_end_matches(".md")).trim_end_matches('/').to_owned()
}

fn with_links_to_rules(text: &str) -> Vec<Event<'static>> {
    let plain = |text: &str| Event::Text(text.to_owned().into());
    let (mut events, mut done) = (Vec::new(), 0);
    for id in spec::ids_in(text) {
        let link = format!("<a href=\"#{IDS}{0}\">{0}</a>", id.as_str());
        events.extend([plain(&text[done..id.start()]), Event::InlineHtml(link.into())]);
        done = id.end();
    }
    events.push(plain(&text[done..]));
    events
}
