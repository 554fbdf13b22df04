//! A finding as its product's author reads it. The screen, the pages and JUnit show the same parts.

use std::collections::BTreeMap;

use super::Finding;
use super::exchanges::{self, Line};
use super::shut_out::Lockout;
use super::{diagnosis, harm, shut_out, title};
use crate::summary::matrix::Row;
use base::peer::is_withheld;
use base::profile::Rule;
use base::rows::{CaseInfo, Kind, Rate, Role};
use show::text::{counted, listed, visible_line};

#[derive(Default)]
pub(crate) struct BugReport {
    /// What the product does wrong, without a full stop.
    pub title: String,
    pub rule: Option<&'static Rule>,
    /// What an application suffers.
    pub harm: Option<String>,
    pub lockouts: Vec<Lockout>,
    /// What a correct product does in these exchanges.
    pub expected: Option<String>,
    pub evidence: Vec<Line>,
    /// What usually mends such a fault of an application.
    pub cure: Option<String>,
    /// The end of the log of a broker that has died, or of an application. No file has it.
    pub log: Vec<String>,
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
            return BugReport { title: finding.public_title(), extent, ..BugReport::default() };
        }
        let (title, repeat) = (finding.title(), Some(visible_line(&row.replay(one))));
        if let Some(missing) = finding.missing {
            let (lockouts, expected) = (shut_out::without(missing.api, row), Some(missing.expected()));
            let repeat = Some(visible_line(&row.replay_api(missing.api)));
            return BugReport {
                title,
                harm: shut_out::sentence(&lockouts),
                lockouts,
                expected,
                repeat,
                ..BugReport::default()
            };
        }
        let rule = finding.rule();
        let of_case = || cases.get(&one.case).map(|case| case.requires.clone());
        let expected = match one.role {
            // The title says all about an end of the peer, or about a request that fails in any case.
            _ if one.severity == Some(1) || rule.is_some_and(|rule| rule.symptoms.contains(&Kind::NoResponse)) => None,
            Role::App => None,
            Role::Broker if !one.is_of_load() && !title::is_about_its_case(bug) => {
                one.broken_invariant().map(str::to_owned).or_else(|| Some(rule?.says.clone()))
            }
            Role::Client if !one.is_of_session() && diagnosis::is_widespread(bug) => rule.map(|rule| rule.says.clone()),
            _ => of_case(),
        };
        let lockouts = shut_out::lockouts(bug, &Vec::from_iter(row.outcomes())).unwrap_or_default();
        let log = bug.iter().map(|outcome| &outcome.log).find(|log| !log.is_empty());
        let harm = match one.role {
            Role::App => one.detail.clone(),
            _ => shut_out::sentence(&lockouts).or_else(|| harm::sentence(bug, cases)),
        };
        BugReport {
            title,
            rule,
            harm: harm.map(|harm| visible_line(&harm)),
            cure: one.story.as_ref().and_then(|story| story.cure.as_deref()).map(visible_line),
            lockouts,
            expected: expected.map(|text| visible_line(&text)),
            evidence: exchanges::of(one, cases.get(&one.case)),
            log: log.into_iter().flatten().map(|line| visible_line(line)).collect(),
            extent,
            repeat,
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
        lines.extend(self.log.first().map(|_| "Its log ends with:".to_owned()));
        lines.extend(self.log.iter().map(|line| format!("  {line}")));
        lines.extend(self.cure.iter().map(|cure| format!("The usual cure: {cure}")));
        lines.extend(self.extent.clone());
        lines.extend(self.repeat.iter().map(|command| format!("Repeat: {command}")));
        lines
    }
}

fn extent(finding: &Finding) -> Option<String> {
    let others = finding.outcomes.len() - 1;
    let explains = (others > 0).then(|| match finding.one().role {
        Role::App => {
            let names = finding.outcomes[1..].iter().filter_map(|other| other.case.rsplit('/').next());
            format!("It also shows in {}.", visible_line(&listed(&Vec::from_iter(names), "and")))
        }
        _ => format!("This also explains {}.", counted(others, "other check")),
    });
    let rate = Rate::over(&finding.outcomes).map(|rate| match rate.unconfirmed {
        true => "It is unconfirmed, because the suite could not try it again.".to_owned(),
        false => format!("It shows {rate}."),
    });
    explains.into_iter().chain(rate).reduce(|first, second| format!("{first} {second}"))
}
