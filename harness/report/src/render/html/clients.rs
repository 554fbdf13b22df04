//! The table of clients by brokers.

use crate::names;
use crate::summary::Summary;
use crate::summary::clients::{Forecast, Outlook};
use base::rows::{Peer, Role};

pub(super) struct Table {
    /// The heading of each, and what tells it from others.
    pub brokers: Vec<(String, String)>,
    pub lines: Vec<Line>,
    /// The reasons that the cells refer to, from 1 on.
    pub reasons: Vec<String>,
}

pub(super) struct Line {
    pub name: String,
    pub about: String,
    pub cells: Vec<Cell>,
}

pub(super) struct Cell {
    pub class: &'static str,
    pub text: String,
    pub title: String,
    /// Whether a run of `interop` says so, and not only the prediction.
    pub is_tried: bool,
}

fn heading(peer: &Peer) -> (String, String) {
    let (name, about) = names::heading(peer);
    (name.to_owned(), about)
}

impl Table {
    /// `None` unless several peers ran. `tried` says whether a client has worked on a broker in `interop`.
    pub fn of(summary: &Summary, tried: impl Fn(&str, &str) -> Option<bool>) -> Option<Table> {
        let brokers = Vec::from_iter(summary.rows().filter(|row| !row.forecasts.is_empty()));
        let clients = brokers.first().filter(|_| summary.rows().count() > 1)?.forecasts.iter().map(|one| one.client);
        let headings = brokers.iter().map(|row| heading(&row.peer)).collect();
        let mut table = Table { brokers: headings, lines: Vec::new(), reasons: Vec::new() };
        for (index, client) in clients.enumerate() {
            let (name, about) = heading(&Peer::that_ran(client.to_owned(), Role::Client));
            let cells = brokers.iter().map(|row| table.cell(&row.forecasts[index], tried(client, &row.peer.peer)));
            let cells = cells.collect();
            table.lines.push(Line { name, about, cells });
        }
        table.lines.sort_by_key(|line| line.name.to_lowercase());
        Some(table)
    }

    /// A run decides against a prediction, unless that is about a situation which the run lacks.
    fn cell(&mut self, forecast: &Forecast, works: Option<bool>) -> Cell {
        let why = &forecast.why;
        let (outlook, title, is_tried) = match (forecast.outlook, works) {
            (outlook, None) => (outlook, format!("predicted: {why}"), false),
            (Outlook::Suffers, Some(true)) => {
                (Outlook::Suffers, format!("predicted, but not met in interop: {why}"), false)
            }
            (Outlook::Suffers, Some(false)) => (Outlook::Suffers, format!("confirmed by interop: {why}"), true),
            (_, Some(true)) => (Outlook::Works, "works in interop".to_owned(), true),
            (_, Some(false)) => {
                (Outlook::Suffers, "fails in interop, for a reason that no ruling predicts".to_owned(), true)
            }
        };
        let (class, sign) = outlook.look();
        let number = (outlook == Outlook::Suffers).then(|| format!(" {}", self.number(&title)));
        Cell { class, text: format!("{sign}{}", number.unwrap_or_default()), title, is_tried }
    }

    fn number(&mut self, reason: &str) -> usize {
        let known = self.reasons.iter().position(|other| other == reason);
        1 + known.unwrap_or_else(|| {
            self.reasons.push(reason.to_owned());
            self.reasons.len() - 1
        })
    }
}
