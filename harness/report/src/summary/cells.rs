//! The result of a peer for each API with correct peers, and for each kind of invalid input.

use std::collections::{BTreeMap, BTreeSet};

use codec::{ApiVersion, MessageKind, VersionRange};

use super::matrix::Row;
use super::state::{Success, is_judged};
use crate::words::{deviates, ranges};
use base::case::input::Input;
use base::rows::{Outcome, Reason, Role, Verdict};

/// The results that a reader has to tell apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Mark {
    Passes,
    Differs,
    Fails,
    Unclear,
    Missing,
    NoAdapter,
    NotTested,
}

impl Mark {
    pub fn word(self) -> &'static str {
        match self {
            Mark::Passes => "passes",
            Mark::Differs => "differs",
            Mark::Fails => "fails",
            Mark::Unclear => "unclear",
            Mark::Missing => "missing",
            Mark::NoAdapter => "no adapter",
            Mark::NotTested => "not tested",
        }
    }

    pub fn meaning(self) -> &'static str {
        match self {
            Mark::Passes => "every check that ran",
            Mark::Differs => "breaks no binding rule, but may be lenient, give up, throw or not answer",
            Mark::Fails => "breaks a binding rule in at least one check",
            Mark::Unclear => "a check gave no clear result",
            Mark::Missing => "it offers no version that was tried",
            Mark::NoAdapter => "the test adapter does not reach it; the library may have it",
            Mark::NotTested => "no check could judge it, or the run is incomplete",
        }
    }

    /// The verdict that lends it a sign and a colour.
    pub fn looks_like(self) -> Verdict {
        match self {
            Mark::Passes => Verdict::Pass,
            Mark::Differs => Verdict::Differs,
            Mark::Fails => Verdict::Fail,
            Mark::Unclear => Verdict::Flaky,
            Mark::Missing => Verdict::Unsupported,
            Mark::NoAdapter | Mark::NotTested => Verdict::NotRun,
        }
    }

    fn of(outcome: &Outcome) -> Mark {
        match outcome.verdict {
            Verdict::Pass | Verdict::Variant => Mark::Passes,
            Verdict::Differs => Mark::Differs,
            Verdict::Fail | Verdict::Known => Mark::Fails,
            Verdict::Flaky | Verdict::UnexpectedPass | Verdict::HarnessError => Mark::Unclear,
            Verdict::AdapterGap => Mark::NoAdapter,
            Verdict::Unsupported if is_lack(outcome) => Mark::Missing,
            // An adapter's handshake does not say whether the library lacks what it leaves out.
            Verdict::Unsupported if outcome.role != Role::Broker => Mark::NoAdapter,
            Verdict::Unsupported | Verdict::NotRun => Mark::NotTested,
        }
    }
}

/// Whether the peer itself showed that it lacks this version.
pub(crate) fn is_lack(outcome: &Outcome) -> bool {
    matches!(outcome.reason(), Some(Reason::LacksApi | Reason::LacksVersion))
}

/// The versions of an API that a peer may have. Some cases send a version that it lacks, or that does not exist, and a
/// correct rejection does not count as support.
pub(crate) struct Offered {
    defined: Option<VersionRange>,
    lacking: BTreeSet<i16>,
    /// The versions that a client has sent. It is empty if its outcomes name no request.
    sent: BTreeSet<i16>,
}

impl Offered {
    /// Takes the peer's outcomes of this API.
    pub fn of<'o>(api: &str, outcomes: impl Iterator<Item = &'o Outcome>) -> Offered {
        let outcomes = Vec::from_iter(outcomes);
        let sent = outcomes.iter().filter(|one| one.role == Role::Client && one.names_request());
        Offered {
            sent: sent.map(|one| one.column().1).collect(),
            defined: definitions::bundled().api(api, MessageKind::Request).map(|spec| spec.valid_versions),
            lacking: outcomes.iter().filter(|one| is_lack(one)).map(|one| one.version).collect(),
        }
    }

    pub fn contains(&self, version: i16) -> bool {
        self.defined.is_none_or(|defined| defined.contains(ApiVersion(version))) && !self.lacking.contains(&version)
    }

    /// Whether a check that passes says something about this version. A client may pass without a request.
    pub fn is_spoken(&self, version: i16) -> bool {
        if self.sent.is_empty() { self.contains(version) } else { self.sent.contains(&version) }
    }

    /// What a page says in place of a pass at a version that was never spoken.
    pub fn why_unspoken(&self, version: i16) -> Option<String> {
        let verb = if self.contains(version) { "did not send" } else { "does not speak" };
        (!self.is_spoken(version)).then(|| format!("{verb} v{version}"))
    }
}

pub(crate) struct Cell<'a> {
    pub mark: Mark,
    /// Where the mark holds: `v3-4 of 0-4`.
    pub extent: String,
    pub outcomes: Vec<&'a Outcome>,
}

/// The cells of one peer.
pub(crate) struct Cells<'a> {
    pub by_api: BTreeMap<&'a str, Cell<'a>>,
    /// By the id of the input.
    pub by_input: BTreeMap<&'a str, Cell<'a>>,
}

impl<'a> Cells<'a> {
    pub fn of(row: &Row<'a>, success: &Success) -> Cells<'a> {
        let mut by_api: BTreeMap<&str, Vec<&Outcome>> = BTreeMap::new();
        let mut by_input: BTreeMap<&str, Vec<&Outcome>> = BTreeMap::new();
        for outcome in row.outcomes() {
            match outcome.invalid_input() {
                Some(id) => by_input.entry(&Input::named(id).id).or_default().push(outcome),
                None => by_api.entry(outcome.column().0).or_default().push(outcome),
            }
        }
        let mut cells = Cells {
            by_api: by_api.into_iter().map(|(api, outcomes)| (api, of_api(api, outcomes))).collect(),
            by_input: by_input.into_iter().map(|(id, outcomes)| (id, of_input(outcomes))).collect(),
        };
        if let Some((cell, timeline)) = cells.by_api.get_mut(brokers::stress::API).zip(row.peer.timeline.as_ref()) {
            cell.extent = format!("in {} s", timeline.seconds());
        }
        for cell in cells.by_api.values_mut().chain(cells.by_input.values_mut()) {
            if cell.mark == Mark::Passes && success.incomplete.is_some() {
                cell.mark = Mark::NotTested;
            }
        }
        cells
    }

    /// Says what works with correct peers: `fails in Metadata, Produce; no fault in the other 25 of 27 APIs`.
    pub fn compatibility(&self) -> Option<String> {
        summary(&self.by_api, ("API", "APIs"), &str::to_owned)
    }

    /// Says the same of invalid input.
    pub fn robustness(&self) -> Option<String> {
        summary(&self.by_input, ("kind of input", "kinds of input"), &|id| Input::named(id).title.to_lowercase())
    }
}

fn summary(cells: &BTreeMap<&str, Cell>, (one, many): (&str, &str), name: &dyn Fn(&str) -> String) -> Option<String> {
    const NAMED: usize = 4;
    let is_counted = |cell: &&Cell| cell.mark != Mark::Missing && cell.outcomes.iter().copied().any(is_judged);
    let judged = cells.values().filter(is_counted).count();
    let failing = Vec::from_iter(cells.iter().filter(|(_, cell)| cell.mark == Mark::Fails).map(|(key, _)| name(key)));
    let all = format!("{judged} {}", if judged == 1 { one } else { many });
    Some(match failing.len() {
        _ if judged == 0 => return None,
        0 => format!("no fault in {all}"),
        count => {
            let named = if count > NAMED { failing[..NAMED - 1].join(", ") + " and more" } else { failing.join(", ") };
            match judged - count {
                0 => format!("fails in {named}"),
                sound => format!("fails in {named}; no fault in the other {sound} of {all}"),
            }
        }
    })
}

/// The mark that says most about these outcomes.
fn mark_of<'o>(outcomes: impl IntoIterator<Item = &'o &'o Outcome>) -> Mark {
    let marks: BTreeSet<Mark> = outcomes.into_iter().map(|outcome| Mark::of(outcome)).collect();
    let order = [Mark::Fails, Mark::Differs, Mark::Unclear, Mark::Passes, Mark::NotTested, Mark::NoAdapter];
    order.into_iter().find(|mark| marks.contains(mark)).unwrap_or(Mark::Missing)
}

/// The mark of one version of an API, from the outcomes in its column. `None` if the peer has not sent or served it.
pub(crate) fn of_version(row: &Row, (api, version): (&str, i16), outcomes: &[&Outcome]) -> Option<Mark> {
    let of_api = || row.outcomes().filter(|outcome| outcome.column().0 == api);
    let knows_choices = of_api().any(|outcome| outcome.role == Role::Client && outcome.names_request());
    let sent =
        Vec::from_iter(outcomes.iter().filter(|outcome| is_judged(outcome) && has_version(outcome, knows_choices)));
    let is_offered = Offered::of(api, of_api()).contains(version) || knows_choices;
    (is_offered && !sent.is_empty()).then(|| mark_of(sent))
}

fn of_api<'a>(api: &str, outcomes: Vec<&'a Outcome>) -> Cell<'a> {
    let offered = Offered::of(api, outcomes.iter().copied());
    let is_offered = |outcome: &Outcome| offered.contains(outcome.column().1);
    let mark = mark_of(outcomes.iter().filter(|outcome| is_offered(outcome) || deviates(outcome.verdict)));
    let knows_choices = outcomes.iter().any(|outcome| outcome.role == Role::Client && outcome.names_request());
    let versions = |keep: &dyn Fn(&Outcome) -> bool| {
        let kept = outcomes
            .iter()
            .filter(|outcome| is_judged(outcome) && has_version(outcome, knows_choices) && keep(outcome));
        ranges(&Vec::from_iter(kept.map(|outcome| outcome.column().1).collect::<BTreeSet<_>>()))
    };
    let tested = versions(&is_offered);
    let marked = versions(&|outcome| is_offered(outcome) && Mark::of(outcome) == mark);
    let extent = match marked {
        marked if marked.is_empty() => marked,
        marked if marked == tested => format!("v{marked}"),
        marked => format!("v{marked} of {tested}"),
    };
    Cell { mark, extent, outcomes }
}

/// Whether its version was sent. A stored row may not note a client's choice, and a session only offers that of its id.
fn has_version(outcome: &Outcome, knows_choices: bool) -> bool {
    let is_open = knows_choices || outcome.is_of_session();
    outcome.api != brokers::stress::API && (outcome.names_request() || !is_open)
}

fn of_input(outcomes: Vec<&Outcome>) -> Cell<'_> {
    let mark = mark_of(&outcomes);
    let judged = outcomes.iter().filter(|outcome| is_judged(outcome)).count();
    let extent = match outcomes.iter().filter(|outcome| is_judged(outcome) && Mark::of(outcome) == mark).count() {
        0 => String::new(),
        marked => format!("{marked} of {judged}"),
    };
    Cell { mark, extent, outcomes }
}
