//! A finding as its product's author reads it. The screen, the pages and JUnit show the same parts.

use std::collections::BTreeMap;

use super::Finding;
use super::exchanges::{self, Line};
use super::{diagnosis, harm, shut_out, title};
use crate::summary::matrix::Row;
use base::peer::is_withheld;
use base::profile::Rule;
use base::rows::{CaseInfo, Kind, Rate, Role};
use show::text::{counted, visible_line};

pub(crate) struct BugReport {
    /// What the product does wrong, without a full stop.
    pub title: String,
    pub rule: Option<&'static Rule>,
    /// What an application suffers.
    pub harm: Option<String>,
    /// What a correct product does in these exchanges.
    pub expected: Option<String>,
    pub evidence: Vec<Line>,
    /// How many further checks it explains, and how often it shows.
    pub extent: Option<String>,
    /// The command that repeats it.
    pub repeat: Option<String>,
}

impl BugReport {
    pub fn of(row: &Row, finding: &Finding, cases: &BTreeMap<String, CaseInfo>) -> BugReport {
        let (one, bug) = (finding.one(), &finding.outcomes[..]);
        let extent = extent(finding);
        if is_withheld(one) {
            let title = finding.public_title();
            return BugReport {
                title,
                rule: None,
                harm: None,
                expected: None,
                evidence: Vec::new(),
                extent,
                repeat: None,
            };
        }
        let rule = finding.rule();
        let of_case = || cases.get(&one.case).map(|case| case.requires.clone());
        let expected = match one.role {
            // The title says all about an end of the peer, or about a request that fails in any case.
            _ if one.severity == Some(1) || rule.is_some_and(|rule| rule.symptoms.contains(&Kind::NoResponse)) => None,
            Role::Broker if !one.is_of_load() && !title::is_about_its_case(bug) => {
                one.broken_invariant().map(str::to_owned).or_else(|| Some(rule?.says.clone()))
            }
            Role::Client if !one.is_of_session() && diagnosis::is_widespread(bug) => rule.map(|rule| rule.says.clone()),
            _ => of_case(),
        };
        let clients = shut_out::locked_out(bug, &Vec::from_iter(row.outcomes()));
        BugReport {
            title: finding.title(),
            rule,
            harm: clients.or_else(|| harm::sentence(bug, cases)).map(|harm| visible_line(&harm)),
            expected: expected.map(|text| visible_line(&text)),
            evidence: exchanges::of(one),
            extent,
            repeat: Some(visible_line(&row.replay(one))),
        }
    }

    /// `The broker stores a retried batch twice (rule B33).`
    pub fn heading(&self) -> String {
        match self.rule {
            Some(rule) => format!("{} (rule {}).", self.title, rule.id),
            None if self.title.ends_with(['.', '…']) => self.title.clone(),
            None => format!("{}.", self.title),
        }
    }

    /// The lines below the heading.
    pub fn lines(&self) -> Vec<String> {
        let mut lines = Vec::from_iter(self.harm.clone());
        lines.extend(self.expected.iter().map(|expected| format!("Expected: {expected}")));
        lines.extend(exchanges::text(&self.evidence).into_iter().map(|line| format!("  {line}")));
        lines.extend(self.extent.clone());
        lines.extend(self.repeat.iter().map(|command| format!("Repeat: {command}")));
        lines
    }
}

fn extent(finding: &Finding) -> Option<String> {
    let others = finding.outcomes.len() - 1;
    let explains = (others > 0).then(|| format!("This also explains {}.", counted(others, "other check")));
    let rate = Rate::over(&finding.outcomes).map(|rate| match rate.unconfirmed {
        true => "It is unconfirmed, because the suite could not try it again.".to_owned(),
        false => format!("It shows {rate}."),
    });
    explains.into_iter().chain(rate).reduce(|first, second| format!("{first} {second}"))
}
