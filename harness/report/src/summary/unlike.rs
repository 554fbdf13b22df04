//! The values of a broker that are unlike Apache Kafka's, each with its ruling. See docs/reading.md.

use std::collections::{BTreeMap, BTreeSet};

use contract::{Deviation, Ruling, Trials};
use serde::Serialize;
use show::text::counted;

use super::matrix::Row;
use base::rows::{Outcome, Unlike};

/// One class of values in one field.
#[derive(Serialize)]
pub struct Line<'a> {
    pub field: &'a str,
    /// The errors beside which it came. Empty if it came without one.
    pub errors: BTreeSet<i16>,
    pub got: &'a str,
    pub kafka: &'a [String],
    #[serde(rename = "ruling")]
    pub owner: Owner,
    /// Who suffers, or why nobody does.
    pub trials: String,
    pub checks: usize,
    /// The id of the first of those.
    pub case: &'a str,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Owner {
    MustNot,
    /// The broker may, but a less common client suffers.
    MayWithHarm,
    Untried,
    May,
}

fn ruling(unlike: &Unlike) -> (Owner, String) {
    match Deviation::of_row(unlike).map_or(Ruling::Untried, |deviation| Trials::bundled().ruling(&deviation)) {
        Ruling::MustNot(who) => (Owner::MustNot, who),
        Ruling::MayWithHarm(who) => (Owner::MayWithHarm, who),
        Ruling::May(why) => (Owner::May, why),
        Ruling::Untried => (Owner::Untried, String::new()),
    }
}

/// The worst come first.
pub(super) fn lines<'a>(row: &Row<'a>) -> Vec<Line<'a>> {
    let mut shown: BTreeMap<&Unlike, Vec<&Outcome>> = BTreeMap::new();
    for outcome in row.outcomes() {
        outcome.unlike_kafka.iter().for_each(|unlike| shown.entry(unlike).or_default().push(outcome));
    }
    let mut alike: BTreeMap<_, (BTreeSet<i16>, BTreeSet<&str>)> = BTreeMap::new();
    for (unlike @ Unlike { field, error, got, kafka }, outcomes) in shown {
        let (errors, cases) = alike.entry((ruling(unlike), field, *error != 0, got, kafka)).or_default();
        errors.extend(Some(*error).filter(|error| *error != 0));
        cases.extend(outcomes.iter().map(|outcome| &*outcome.case));
    }
    let lines = alike.into_iter().map(|(((owner, trials), field, _, got, kafka), (errors, cases))| {
        let case = cases.iter().copied().min_by_key(|case| case.len()).unwrap_or_default();
        Line { field, errors, got, kafka, owner, trials, checks: cases.len(), case }
    });
    lines.collect()
}

/// One sentence about all that fail no check.
pub fn sentence(lines: &[Line]) -> Option<String> {
    let lesser = Vec::from_iter(lines.iter().filter(|line| line.owner != Owner::MustNot));
    let fields = BTreeSet::from_iter(lesser.iter().map(|line| line.field)).len();
    let harm = match lesser.first()? {
        line if line.owner == Owner::MayWithHarm => {
            format!("That fails no check, but at {} {}", line.field, line.trials)
        }
        _ => "No client is known to suffer from that".to_owned(),
    };
    Some(format!(
        "It answers otherwise than Apache Kafka in {}. {harm}. The report has a table.",
        counted(fields, "field")
    ))
}

impl Line<'_> {
    /// `beside error 1, 3`, or nothing.
    pub fn beside(&self) -> String {
        let errors = Vec::from_iter(self.errors.iter().map(i16::to_string)).join(", ");
        if errors.is_empty() { errors } else { format!("beside error {errors}") }
    }

    pub fn ruling(&self) -> String {
        match self.owner {
            Owner::MustNot => format!("Must not: {}.", self.trials),
            Owner::MayWithHarm => format!("May, but {}.", self.trials),
            Owner::May => format!("May. {}", self.trials),
            Owner::Untried => "No trial has decided.".to_owned(),
        }
    }
}
