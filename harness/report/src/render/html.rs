//! `index.html`: one file, readable offline, from the matrix down to the bytes.
//!
//! With several peers, its script shows one part at a time, as the address names it.
//!
//! Its size is bounded. Passing outcomes are only counted by case, and a list that repeats an earlier peer's becomes a
//! link. The text of a case appears once per deviating peer. It names no case of a severe fault that is not reported.

mod cards;
mod clients;
mod configs;
mod evident;
mod fields;
mod grid;
mod overview;
mod packed;
mod places;
mod profiles;
mod releases;
pub mod spec;
mod timeline;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use askama::Template;

use super::evidence::{Evidence, evidence};
use crate::findings::{self, Advised};
use crate::findings::{basis, shut_out};
use crate::summary::areas;
use crate::summary::cells::Cells;
use crate::summary::matrix::{Column, Counts};
use crate::summary::success::Success;
use crate::summary::{PeerSummary, RoleSummary, Summary};
use crate::words::{self, deviates, id_text, plural, sign, word};
use crate::{Dates, Merged, NON_AFFILIATION};
use base::case::expect::Path;
use base::case::input::Input;
use base::peer::{is_withheld, public_class};
use base::profile::Rule;
use base::rows::{CaseInfo, Class, Operation, Outcome, Role, Run, Verdict};
use cards::{Cards, Product};
use evident::{Evident, gravity, slug};
use grid::Grid;
pub use places::cell_id;
use places::{api_id, evidence_id, input_id, peer_id};
use show::text;

/// The colours of all pages.
pub const COLOURS: &str = include_str!("../../templates/colours.css");
/// The style of the specification.
pub const SPEC_STYLE: &str = include_str!("../../templates/spec.css");

/// With more peers, the page names only the checks that deviate, with one detail for each cause. All bundled peers then fit
/// into 3 MB.
const PEERS_IN_FULL: usize = 20;

/// The text of `index.html`.
pub fn render(summary: &Summary, cases: &BTreeMap<String, CaseInfo>) -> String {
    render_merged(summary, cases, &Merged::default())
}

/// Like [`render`], for a merged run.
pub(crate) fn render_merged(summary: &Summary, cases: &BTreeMap<String, CaseInfo>, merged: &Merged) -> String {
    let Merged { dates, pairs } = merged;
    let evident = Evident::of(summary);
    let (ran, not_run) = summary.ran_and_not_run();
    let outcomes = summary.rows().flat_map(|row| row.outcomes());
    let only = summary.rows().next().filter(|row| row.ran() && ran + not_run == 1);
    let product = only.map(|row| Product::of(row, Cards::of(row, cases, &evident)));
    let (is_brief, is_of_one) = (ran > PEERS_IN_FULL, only.is_some());
    let shared = Shared { cases, evident: &evident, dates, is_brief, is_of_one };
    let mut roles: Vec<RolePart> = summary.roles.iter().map(|role| role_part(role, &shared)).collect();
    let mut catalogue = rendered(&Catalogue { catalogue: catalogue(summary, cases) });
    let bodies = roles.iter_mut().flat_map(|role| &mut role.peers).map(|peer| &mut peer.body);
    packed::pack(bodies.chain([&mut catalogue]).collect());
    let date_of = |row: &PeerSummary| dates.get(&row.peer.in_role()).map(String::as_str);
    let mut rows = Vec::from_iter(summary.rows());
    rows.sort_by_key(|row| overview::place_of(row.peer.role));
    let page = Page {
        run: summary.run,
        started: summary.run.started.as_deref().filter(|_| dates.is_empty()),
        spec: specification(summary, &evident),
        product,
        forecast: only.map(|row| crate::summary::clients::lines(&row.forecasts)).unwrap_or_default(),
        clients: clients::Table::of(summary, |client, broker| {
            pairs.get(&(client.to_owned(), broker.to_owned())).copied()
        }),
        configs: configs::of(summary),
        level: word(summary.run.level),
        non_affiliation: NON_AFFILIATION,
        ran,
        not_run,
        case_count: outcomes.map(|outcome| &outcome.case).collect::<BTreeSet<_>>().len(),
        success: summary.success.clone(),
        void: crate::summary::void::sentence(summary),
        unselected: summary.unselected_messages(),
        legend: legend(&summary.counts()),
        profiles: profiles::of(summary),
        peers: rows.into_iter().map(|row| overview::Line::of(row, &evident, date_of(row))).collect(),
        faults: faults(summary),
        timelines: summary.rows().filter_map(timeline::Drawing::of).collect(),
        kip569: crate::summary::kip569::lines(summary),
        partitioners: crate::summary::partitioners::lines(summary),
        unlike_kafka: summary.rows().filter(|row| !row.unlike_kafka.is_empty()).collect(),
        roles,
        catalogue,
    };
    rendered(&page)
}

/// `None` if no peer has a role with numbered rules.
fn specification(summary: &Summary, evident: &Evident) -> Option<String> {
    let rows = Vec::from_iter(summary.rows().filter(|row| !Rule::of_role(row.peer.role).is_empty()));
    let address = |row: &PeerSummary, example: Option<&Outcome>| {
        Some(format!("#{}", example.map_or_else(|| peer_id(row), |example| evident.link(row, example))))
    };
    let tried = rows.iter().flat_map(|row| row.standings()).filter(|one| one.was_tried()).map(|one| one.profile);
    let profiles = BTreeMap::from_iter(tried.map(|profile| ((profile.role, &profile.name), profile)));
    let profiles = Vec::from_iter(profiles.into_values());
    (!rows.is_empty()).then(|| packed::packed(&spec::render(&rows, &profiles, &address)))
}

fn rendered(page: &impl Template) -> String {
    // Escape invisible characters in the whole page at once, so that no untrusted string is missed.
    text::visible(&page.render().expect("the template writes plain data into memory"))
}

#[derive(Template)]
#[template(path = "index.html")]
struct Page<'a> {
    run: &'a Run,
    /// The start of the run, unless each peer has its own.
    started: Option<&'a str>,
    /// See [`packed::packed`].
    spec: Option<String>,
    /// The verdict and the findings, if there is only one peer.
    product: Option<Product>,
    forecast: Vec<crate::summary::clients::Line<'a>>,
    clients: Option<clients::Table>,
    configs: Option<configs::Table<'a>>,
    level: String,
    non_affiliation: &'a str,
    ran: usize,
    not_run: usize,
    case_count: usize,
    success: Success,
    void: Option<String>,
    unselected: Option<String>,
    legend: Vec<LegendLine>,
    profiles: Vec<profiles::Table<'a>>,
    peers: Vec<overview::Line<'a>>,
    faults: Vec<FaultLine<'a>>,
    timelines: Vec<timeline::Drawing<'a>>,
    kip569: Vec<[String; 6]>,
    partitioners: Vec<[String; 3]>,
    unlike_kafka: Vec<&'a PeerSummary<'a>>,
    roles: Vec<RolePart<'a>>,
    /// See [`packed::pack`].
    catalogue: String,
}

#[derive(Template)]
#[template(path = "catalogue.html")]
struct Catalogue<'a> {
    catalogue: Vec<CatalogueGroup<'a>>,
}

#[derive(Template)]
#[template(path = "peer.html")]
struct PeerPage<'a> {
    peer: PeerDetails<'a>,
}

struct LegendLine {
    word: String,
    sign: &'static str,
    meaning: &'static str,
    count: usize,
}

/// All deviations of one class.
struct FaultLine<'a> {
    class: String,
    severity: u8,
    meaning: &'static str,
    /// `3 fail, 1 known`.
    counts: String,
    peers: Vec<PeerLink<'a>>,
}

#[derive(Clone)]
struct PeerLink<'a> {
    id: String,
    peer: &'a str,
}

struct RolePart<'a> {
    word: String,
    title: &'static str,
    /// What a peer in this role is.
    about: &'static str,
    grids: Vec<Grid<'a>>,
    /// The peers that did not run, each with the reason.
    absent: Vec<(&'a str, &'a str)>,
    peers: Vec<PeerPart<'a>>,
}

struct PeerPart<'a> {
    id: String,
    peer: &'a str,
    title: Option<&'static str>,
    language: &'a str,
    sentence: String,
    worst: String,
    sign: &'static str,
    /// Its [`PeerPage`]. See [`packed::pack`].
    body: String,
}

struct PeerDetails<'a> {
    peer: &'a str,
    internal: bool,
    is_complete: bool,
    date: Option<&'a String>,
    profiles: Vec<profiles::Details>,
    changes: Option<releases::Changes<'a>>,
    /// `None` if the page opens with them.
    findings: Option<Cards>,
    /// Results by application area, for brokers only.
    areas: Vec<areas::Judged<'a>>,
    /// The clients that cannot use a broker.
    shut_out: Vec<String>,
    groups: Vec<Group<'a>>,
}

/// What a cell of a table opens to: the versions of an API, or the APIs that deviate with a kind of input.
struct Group<'a> {
    id: String,
    /// Counts the checks of a kind of input, because the parts list only deviations.
    counts: Option<String>,
    cells: Vec<CellPart<'a>>,
}

/// What the parts of all peers are made from.
struct Shared<'s, 'a> {
    cases: &'a BTreeMap<String, CaseInfo>,
    evident: &'s Evident<'a>,
    dates: &'a Dates,
    /// See [`PEERS_IN_FULL`].
    is_brief: bool,
    is_of_one: bool,
}

/// What the parts of one peer are made from.
struct Source<'s, 'a> {
    shared: &'s Shared<'s, 'a>,
    row: &'a PeerSummary<'a>,
    success: &'s Success,
    advised: Advised,
}

struct CellPart<'a> {
    id: String,
    api: &'a str,
    /// Its version, or its kind of input.
    label: String,
    worst: String,
    sign: &'static str,
    sentence: String,
    deviations: Vec<CasePart<'a>>,
    notes: Vec<NotePart>,
    passing: Vec<PassingPart<'a>>,
}

/// The deviations of one case.
struct CasePart<'a> {
    id: String,
    case: &'a str,
    level: String,
    info: Option<&'a CaseInfo>,
    rule: Option<&'static Rule>,
    /// Why its deviations are a `must`.
    bases: BTreeSet<String>,
    outcomes: Vec<OutcomePart<'a>>,
    declared: Option<(&'a str, &'a str)>,
    advice: Option<String>,
    /// The path of the evidence files, without the extension.
    files: Option<String>,
    replay: String,
}

/// Outcomes grouped under one reason: `variant`, `unsupported`, `not-run`, and deviations beyond the budget.
struct NotePart {
    verdict: String,
    sign: &'static str,
    detail: String,
    cases: String,
    count: usize,
    /// True if evidence was omitted to keep the page small.
    short: bool,
    advice: BTreeSet<String>,
}

/// The passing outcomes of one message.
#[derive(Clone)]
struct PassingPart<'a> {
    message: &'a str,
    count: usize,
    list: Passing<'a>,
}

#[derive(Clone)]
enum Passing<'a> {
    /// Case names.
    Names(String),
    /// The same names as in this peer's cell of the same column.
    SameAs(PeerLink<'a>),
}

/// Maps each list written so far (column, message and text) to the first cell that shows it.
type Lists<'a> = BTreeMap<(Column<'a>, &'a str, String), PeerLink<'a>>;

struct OutcomePart<'a> {
    verdict: String,
    sign: &'static str,
    class: Option<String>,
    severity: Option<u8>,
    op: String,
    place: Option<String>,
    detail: Option<&'a str>,
    evidence: Evidence,
    operations: &'a [Operation],
}

struct CatalogueGroup<'a> {
    id: String,
    title: String,
    cases: Vec<CatalogueCase<'a>>,
}

struct CatalogueCase<'a> {
    name: String,
    versions: String,
    level: String,
    info: Option<&'a CaseInfo>,
    basis: Option<&'static str>,
    sentence: String,
}

/// Renders citations, as links if possible.
fn cited(cite: &[String]) -> String {
    let escaped =
        |text: &str| text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&#34;");
    let one = |source: &String| match link(source) {
        Some(link) => format!("<a href=\"{}\">{}</a>", escaped(&link), escaped(source)),
        None => escaped(source),
    };
    cite.iter().map(one).collect::<Vec<_>>().join("; ")
}

/// The URL of a message's definition, in the newest Apache Kafka release that has the message and the cited field.
fn definition_link(source: &str) -> Option<String> {
    static RELEASES: LazyLock<Vec<(&str, BTreeMap<i16, &str>)>> = LazyLock::new(definitions::releases);
    let (message, field) = source.split_once('.').unwrap_or((source, ""));
    let spec = definitions::home(definitions::bundled(), message)
        .message(message)
        .filter(|spec| !cases::batches::are(spec))?;
    let last = Path::parse(field).and_then(|path| path.versions(spec)).unwrap_or(spec.valid_versions).highest()?;
    let has_it = |range: &&str| {
        range.split('-').next().and_then(|first| first.parse::<i16>().ok()).is_some_and(|first| first <= last.0)
    };
    let (tag, _) =
        RELEASES.iter().rfind(|(_, apis)| spec.api_key.is_none_or(|key| apis.get(&key.0).is_some_and(has_it)))?;
    Some(format!(
        "https://github.com/apache/kafka/blob/{tag}/clients/src/main/resources/common/message/{}.json",
        spec.name
    ))
}

/// The URL of a definition, a KIP, a JIRA issue, a CVE or a GitHub issue.
pub fn link(source: &str) -> Option<String> {
    let digits = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    if source.strip_prefix("KIP-").is_some_and(digits) {
        // The URL of a KIP contains its title, so link to a search.
        return Some(format!("https://cwiki.apache.org/confluence/dosearchsite.action?queryString=%22{source}%22"));
    }
    if source.strip_prefix("KAFKA-").is_some_and(digits) {
        return Some(format!("https://issues.apache.org/jira/browse/{source}"));
    }
    if source.strip_prefix("CVE-").is_some_and(|id| digits(&id.replace('-', ""))) {
        return Some(format!("https://www.cve.org/CVERecord?id={source}"));
    }
    let Some((repository, number)) = source.split_once('#') else { return definition_link(source) };
    let names = repository.split_once('/')?;
    let is_name = |name: &str| name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte));
    (digits(number) && is_name(names.0) && is_name(names.1))
        .then(|| format!("https://github.com/{repository}/issues/{number}"))
}

fn legend(counts: &Counts) -> Vec<LegendLine> {
    let shown = [Verdict::Pass, Verdict::Variant, Verdict::Differs, Verdict::Fail, Verdict::Known];
    let rest = words::WORST_FIRST.into_iter().filter(|verdict| !shown.contains(verdict));
    let line = |verdict| LegendLine {
        word: word(verdict),
        sign: sign(verdict),
        meaning: words::meaning(verdict),
        count: counts.get(verdict),
    };
    shown.into_iter().chain(rest).map(line).collect()
}

fn faults<'a>(summary: &'a Summary) -> Vec<FaultLine<'a>> {
    let mut classes: BTreeMap<Class, (Vec<&Outcome>, BTreeMap<String, &'a str>)> = BTreeMap::new();
    for row in summary.rows() {
        for outcome in row.outcomes().filter(|outcome| deviates(outcome.verdict)) {
            let Some(class) = public_class(outcome) else { continue };
            let (outcomes, peers) = classes.entry(class).or_default();
            outcomes.push(outcome);
            peers.insert(peer_id(row), &row.peer.peer);
        }
    }
    let line = |(class, (outcomes, peers)): (Class, (Vec<&Outcome>, BTreeMap<String, &'a str>))| FaultLine {
        class: word(class),
        severity: class.severity(),
        meaning: words::class_meaning(class),
        counts: Counts::of(outcomes).sentence(),
        peers: peers.into_iter().map(|(id, peer)| PeerLink { id, peer }).collect(),
    };
    classes.into_iter().map(line).collect()
}

fn role_part<'a>(role: &'a RoleSummary<'a>, shared: &Shared<'_, 'a>) -> RolePart<'a> {
    let evident = shared.evident;
    let mut lists = Lists::new();
    let peer = |row: &'a PeerSummary<'a>| {
        let counts = Counts::of(row.outcomes());
        let findings = &row.findings;
        let success = &row.success;
        let worst = counts.worst().map(|worst| shown(success, worst));
        let source = Source { shared, row, success, advised: findings::advised(findings) };
        let details = PeerDetails {
            peer: &row.peer.peer,
            internal: row.peer.internal,
            is_complete: success.incomplete.is_none(),
            date: shared.dates.get(&row.peer.in_role()),
            profiles: profiles::details(row, findings, evident),
            changes: releases::of(row, role, evident),
            findings: (!shared.is_of_one).then(|| Cards::of(row, shared.cases, evident)),
            areas: areas::shown(row, success),
            shut_out: shut_out::sentences(row),
            groups: groups(&source, role, &mut lists),
        };
        PeerPart {
            id: peer_id(row),
            peer: &row.peer.peer,
            title: crate::names::of_bundled(&row.peer),
            language: &row.peer.language,
            sentence: success
                .incomplete
                .as_ref()
                .map_or_else(|| counts.sentence(), |why| format!("{}; {why}", counts.sentence())),
            worst: worst.map(word).unwrap_or_default(),
            sign: worst.map_or("", sign),
            body: rendered(&PeerPage { peer: details }),
        }
    };
    RolePart {
        word: word(role.role),
        title: plural(role.role),
        about: match role.role {
            Role::Codec => "Libraries that turn Kafka's messages into bytes and back.",
            Role::Broker => "Servers and proxies.",
            Role::Client => "Libraries with which applications talk to a broker.",
            Role::App => "Programs that read and write records.",
        },
        grids: Grid::of(role),
        absent: role.rows.iter().filter(|row| !row.ran()).map(|row| (&*row.peer.peer, row.why())).collect(),
        peers: role.rows.iter().filter(|row| row.ran()).map(peer).collect(),
    }
}

/// The verdict for a heading. Whether a fault is known matters only in its details.
fn shown(success: &Success, worst: Verdict) -> Verdict {
    if worst == Verdict::Known { Verdict::Fail } else { success.shown(worst) }
}

fn groups<'a>(source: &Source<'_, 'a>, role: &RoleSummary, lists: &mut Lists<'a>) -> Vec<Group<'a>> {
    let Cells { by_api, by_input } = Cells::of(source.row, source.success);
    let mut groups = Vec::new();
    for (api, mut cell) in by_api {
        let offered = crate::summary::cells::Offered::of(api, cell.outcomes.iter().copied());
        // A version that no peer has is left out.
        cell.outcomes.retain(|one| one.verdict != Verdict::Unsupported || role.columns.contains(&one.column()));
        cell.outcomes.sort_by_key(|outcome| outcome.column());
        let versions = cell.outcomes.chunk_by(|one, next| one.column() == next.column());
        let part = |outcomes: &[&'a Outcome]| {
            let part = cell_part(source, outcomes, lists);
            let passes = Counts::of(outcomes.iter().copied()).worst().is_some_and(Verdict::is_expected);
            match offered.why_unspoken(outcomes[0].column().1).filter(|_| passes && role.role != Role::Codec) {
                Some(why) => {
                    let (worst, sign) = (word(Verdict::Unsupported), sign(Verdict::Unsupported));
                    CellPart { worst, sign, sentence: format!("{why}: {}", part.sentence), ..part }
                }
                None => part,
            }
        };
        let cells = versions.map(part).collect();
        groups.push(Group { id: api_id(source.row, api), counts: None, cells });
    }
    for (input, cell) in by_input {
        let counts = format!("{}: {}", Input::named(input).title, Counts::of(cell.outcomes.iter().copied()).sentence());
        let deviations = Vec::from_iter(cell.outcomes.into_iter().filter(|outcome| deviates(outcome.verdict)));
        let apis = deviations.chunk_by(|one, next| one.api == next.api);
        let cells = apis.map(|outcomes| cell_part(source, outcomes, lists)).collect();
        groups.push(Group { id: input_id(source.row, input), counts: Some(counts), cells });
    }
    groups
}

fn cell_part<'a>(source: &Source<'_, 'a>, outcomes: &[&'a Outcome], lists: &mut Lists<'a>) -> CellPart<'a> {
    let Source { row, success, shared: &Shared { evident, is_brief, .. }, .. } = *source;
    let (api, version) = outcomes[0].column();
    let counts = Counts::of(outcomes.iter().copied());
    let worst = shown(success, counts.worst().expect("a cell is made by its first outcome"));
    let id = cell_id(row, outcomes[0]);
    let mut deviating: BTreeMap<&str, Vec<&'a Outcome>> = BTreeMap::new();
    let mut notes: BTreeMap<(usize, Option<Class>, &str), Vec<&Outcome>> = BTreeMap::new();
    let mut passing: BTreeMap<&str, Vec<&Outcome>> = BTreeMap::new();
    let mut examples = BTreeMap::new();
    for &outcome in outcomes {
        match outcome.verdict {
            Verdict::Pass if is_brief => {}
            Verdict::Pass => passing.entry(&outcome.message).or_default().push(outcome),
            verdict if is_withheld(outcome) => {
                notes.entry((words::rank(verdict), public_class(outcome), findings::SEVERE)).or_default().push(outcome);
            }
            _ if evident.has(outcome) => {
                deviating.entry(&outcome.case).or_default().push(outcome);
            }
            verdict => {
                let example =
                    if is_brief { *examples.entry((verdict, outcome.clue())).or_insert(outcome) } else { outcome };
                let detail = example.detail.as_deref().unwrap_or("no detail");
                notes.entry((words::rank(verdict), outcome.class, detail)).or_default().push(outcome);
            }
        }
    }
    let note = |((rank, class, detail), outcomes): ((usize, Option<Class>, &str), Vec<&Outcome>)| {
        let is_public = !is_withheld(outcomes[0]);
        let has_names = is_public && (!is_brief || deviates(outcomes[0].verdict));
        let advice = outcomes.iter().filter_map(|&one| source.advised.get(&std::ptr::from_ref(one)));
        NotePart {
            verdict: word(words::WORST_FIRST[rank]),
            sign: sign(words::WORST_FIRST[rank]),
            detail: class.map_or(String::new(), |class| word(class) + ": ") + detail,
            count: outcomes.len(),
            cases: if has_names { names(&outcomes) } else { String::new() },
            advice: advice.filter(|_| is_public).cloned().collect(),
            short: is_public && deviates(words::WORST_FIRST[rank]),
        }
    };
    let here = PeerLink { id: id.clone(), peer: &row.peer.peer };
    let mut passes = |(message, outcomes): (&'a str, Vec<&Outcome>)| {
        let names = names(&outcomes);
        let list = match lists.get(&((api, version), message, names.clone())) {
            Some(earlier) => Passing::SameAs(earlier.clone()),
            None => {
                lists.insert(((api, version), message, names.clone()), here.clone());
                Passing::Names(names)
            }
        };
        PassingPart { message, count: outcomes.len(), list }
    };
    let mut deviations: Vec<_> =
        deviating.into_iter().map(|(case, outcomes)| ((gravity(&outcomes), size(&outcomes)), case, outcomes)).collect();
    deviations.sort_by_key(|&(gravity, case, _)| (gravity, case));
    CellPart {
        id,
        api,
        label: match outcomes[0].invalid_input() {
            Some(input) => format!("with {}", Input::named(input).title.to_lowercase()),
            None => format!("v{version}"),
        },
        worst: word(worst),
        sign: sign(worst),
        sentence: counts.sentence(),
        deviations: deviations.into_iter().map(|(_, case, outcomes)| case_part(case, outcomes, source)).collect(),
        notes: notes.into_iter().map(note).collect(),
        passing: passing.into_iter().map(&mut passes).collect(),
    }
}

/// The size of the shortest evidence. Among equally bad cases, the shortest is shown first.
fn size(outcomes: &[&Outcome]) -> usize {
    outcomes.iter().map(|outcome| crate::findings::diagnosis::size(outcome)).min().unwrap_or_default()
}

fn case_part<'a>(case: &'a str, outcomes: Vec<&'a Outcome>, source: &Source<'_, 'a>) -> CasePart<'a> {
    let Source { row, shared: &Shared { cases, .. }, .. } = *source;
    let part = |outcome: &&'a Outcome| OutcomePart {
        verdict: word(outcome.verdict),
        sign: sign(outcome.verdict),
        class: outcome.class.map(word),
        severity: outcome.class.map(Class::severity),
        op: word(outcome.op),
        place: words::place(outcome),
        detail: outcome.detail.as_deref(),
        evidence: evidence(outcome),
        operations: outcome.story.as_ref().map_or(&[], |story| &story.operations),
    };
    CasePart {
        id: evidence_id(row, outcomes[0]),
        case,
        level: word(outcomes[0].level),
        info: cases.get(case),
        rule: Rule::of_outcome(outcomes[0]),
        bases: outcomes.iter().filter_map(|outcome| basis::of_outcome(outcome, cases.get(case))).collect(),
        outcomes: outcomes.iter().map(part).collect(),
        declared: outcomes[0].declared.as_deref().zip(outcomes[0].known.as_deref()),
        advice: source.advised.get(&std::ptr::from_ref(outcomes[0])).cloned(),
        files: super::captures::stem(outcomes[0]),
        replay: row.replay(outcomes[0]),
    }
}

/// Lists case names, with a count if a case has several outcomes: `null-documentation, truncated ×3`.
fn names(outcomes: &[&Outcome]) -> String {
    let mut counted: BTreeMap<&str, usize> = BTreeMap::new();
    for outcome in outcomes {
        *counted.entry(slug(outcome)).or_default() += 1;
    }
    let names = counted.into_iter().map(|(name, count)| match count {
        1 => name.to_string(),
        _ => format!("{name} ×{count}"),
    });
    names.collect::<Vec<_>>().join(", ")
}

fn catalogue<'a>(summary: &'a Summary, cases: &'a BTreeMap<String, CaseInfo>) -> Vec<CatalogueGroup<'a>> {
    // Cases that differ only in their version and have the same text share a line.
    type Texts<'a> = BTreeMap<(String, &'a str, &'a [String]), Vec<&'a Outcome>>;
    let mut groups: BTreeMap<(Role, &str), Texts> = BTreeMap::new();
    for outcome in summary.rows().flat_map(|row| row.outcomes()).filter(|outcome| !is_withheld(outcome)) {
        let (requires, cite) =
            cases.get(&outcome.case).map_or(("", &[][..]), |info| (info.requires.as_str(), info.cite.as_slice()));
        let group = groups.entry((outcome.role, &outcome.message)).or_default();
        group.entry((without_version(&outcome.case), requires, cite)).or_default().push(outcome);
    }
    let line = |((name, ..), outcomes): ((String, &str, &[String]), Vec<&'a Outcome>)| {
        let versions: BTreeSet<_> = outcomes.iter().map(|outcome| outcome.version).collect();
        // A fault that is a `must` in every case raises the level of its outcome, but not that of the case.
        let level = outcomes.iter().map(|outcome| outcome.level).max().unwrap_or_default();
        let is_own = outcomes.iter().any(|outcome| basis::own_class(outcome).is_none());
        let info = cases.get(&outcomes[0].case);
        CatalogueCase {
            name,
            versions: crate::words::ranges(&versions.into_iter().collect::<Vec<_>>()),
            level: word(level),
            info,
            basis: info.filter(|_| is_own).and_then(|info| basis::label(level, info)),
            sentence: Counts::of(outcomes).sentence(),
        }
    };
    let group = |((role, message), texts): ((Role, &str), Texts<'a>)| CatalogueGroup {
        id: format!("cases/{}/{}", word(role), id_text(message)),
        title: format!("{message} ({})", word(role)),
        cases: texts.into_iter().map(line).collect(),
    };
    groups.into_iter().map(group).collect()
}

/// `codec/describe-configs-response/v4/null-documentation` without its `v4`.
fn without_version(case: &str) -> String {
    let is_version = |part: &str| part.strip_prefix('v').is_some_and(|digits| digits.parse::<u16>().is_ok());
    case.split('/').filter(|part| !is_version(part)).collect::<Vec<_>>().join("/")
}
