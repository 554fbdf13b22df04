//! The findings of one peer, each as a card, and the head of a report about one product.

use std::collections::BTreeMap;

use askama::Template;

use super::evident::Evident;
use super::fields;
use crate::findings::Finding;
use crate::findings::bug_report::BugReport;
use crate::names;
use crate::summary::PeerSummary;
use crate::summary::profiles;
use crate::summary::score::Score;
use crate::summary::situations;
use crate::summary::success::State;
use crate::summary::verdict;
use base::rows::CaseInfo;

#[derive(Template)]
#[template(path = "cards.html")]
pub(super) struct Cards {
    faults: Vec<Card>,
    /// What only differs, or was not judged.
    others: Vec<Card>,
}

struct Card {
    report: BugReport,
    kind: String,
    /// Its failing exchange.
    fields: Vec<fields::Shown>,
    /// The id of its bytes.
    evidence: String,
    advice: Option<String>,
}

impl Cards {
    pub fn of(row: &PeerSummary, cases: &BTreeMap<String, CaseInfo>, evident: &Evident) -> Cards {
        let card = |finding: &Finding| Card {
            report: BugReport::of(row, finding, cases),
            kind: finding.label(),
            fields: if base::peer::is_withheld(finding.one()) { Vec::new() } else { fields::of(finding.one()) },
            evidence: evident.link(row, finding.one()),
            advice: finding.advice().filter(|_| !base::peer::is_withheld(finding.one())),
        };
        let (faults, others): (Vec<_>, Vec<_>) = row.findings.iter().partition(|one| one.is_fault());
        Cards { faults: faults.into_iter().map(card).collect(), others: others.into_iter().map(card).collect() }
    }
}

pub(super) struct Product {
    pub name: String,
    pub verdict: String,
    /// The class that colours the verdict.
    pub look: &'static str,
    pub score: Option<Score>,
    pub untested: &'static str,
    pub cards: Cards,
    /// Only an application has any.
    pub situations: Vec<situations::Line>,
}

impl Product {
    pub fn of(row: &PeerSummary, cards: Cards) -> Product {
        let (name, about) = names::heading(&row.peer);
        let score = row.score;
        // The bar below the verdict has the score.
        let verdict = verdict::sentence(row);
        let verdict =
            score.and_then(|score| verdict.strip_suffix(&format!(" {score}."))).unwrap_or(&verdict).to_owned();
        let look = match row.success.state {
            _ if !cards.faults.is_empty() => "fail",
            State::Failed => "fail",
            State::Incomplete => "flaky",
            State::Passed => "pass",
        };
        let untested = profiles::untested(row.peer.role);
        Product {
            name: format!("{name} {about}"),
            verdict,
            look,
            score,
            untested,
            cards,
            situations: situations::lines(row),
        }
    }
}
