//! Predicts which bundled clients work on a broker, from its versions, its deviations and its faults. See docs/reading.md.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use codec::VersionRange;
use contract::{Deviation, Fate, Harm, Ruling, Trials};
use serde::{Deserialize, Serialize};
use show::text::listed;

use super::matrix::Row;
use crate::findings::Finding;
use crate::findings::shut_out::{self, BASIC};
use base::case::bundled;
use base::pattern::{matches, name_and_version};
use base::profile::{Edition, Standing};
use base::rows::{Conformance, Role};

/// The clients that share their code with one that takes part in the trials.
const BUILT_ON: [(&str, &str); 3] =
    [("confluent-kafka-go", "librdkafka"), ("confluent-kafka-python", "librdkafka"), ("rust-rdkafka", "librdkafka")];

/// The worst comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outlook {
    /// Something is known to stop it or to harm it.
    Suffers,
    /// The broker has a fault, but none that is known to harm this client.
    AtRisk,
    /// The run lacks checks of `core`.
    Unknown,
    Works,
}

/// What becomes of one client.
#[derive(Debug, Serialize)]
pub struct Forecast {
    pub client: &'static str,
    pub outlook: Outlook,
    /// A sentence without its subject, such as `cannot commit: ...`.
    pub why: String,
}

/// The clients that have one forecast.
pub struct Line<'f> {
    pub outlook: Outlook,
    pub why: &'f str,
    pub clients: String,
}

/// `vectors/client-limits.toml` explains the keys.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Limits {
    mix: Vec<Mix>,
    freedom: Vec<Freedom>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Mix {
    clients: String,
    ends: BTreeMap<String, String>,
    harm: String,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Freedom {
    clients: String,
    deviations: Vec<Deviation>,
    harm: Harm,
}

static LIMITS: LazyLock<Limits> =
    LazyLock::new(|| toml::from_str(bundled::text("client-limits.toml")).expect("a test reads it"));

impl Outlook {
    /// The verdict whose colour it has, and its sign.
    pub fn look(self) -> (&'static str, &'static str) {
        match self {
            Outlook::Suffers => ("fail", "\u{2717}"),
            Outlook::AtRisk => ("flaky", "!"),
            Outlook::Unknown => ("unsupported", "?"),
            Outlook::Works => ("pass", "\u{2713}"),
        }
    }
}

/// A client, and what stops it.
type Obstacle = (&'static str, String);

fn of_versions(row: &Row) -> impl Iterator<Item = Obstacle> {
    shut_out::of(row).into_iter().filter_map(|one| {
        let tasks = Vec::from_iter(BASIC.into_iter().filter(|task| one.cannot.contains(task)));
        let why = if one.lacks_api { "the broker lacks" } else { "it speaks none of the broker's versions of" };
        (!tasks.is_empty()).then(|| (one.client, format!("cannot {}: {why} {}", listed(&tasks, "or"), one.api)))
    })
}

fn of_faults(row: &Row, findings: &[Finding]) -> Vec<Obstacle> {
    let (all, mut obstacles) = (Vec::from_iter(row.outcomes()), Vec::new());
    for finding in findings.iter().filter(|finding| !finding.is_withheld() && !finding.is_missing()) {
        for (task, clients) in shut_out::lockouts(&finding.outcomes, &all).unwrap_or_default() {
            let why = format!("cannot {task}: the broker fails its {} requests", finding.one().failed_api());
            obstacles.extend(clients.into_iter().map(|client| (client, why.clone())));
        }
    }
    obstacles
}

fn of_mixes(row: &Row) -> Vec<Obstacle> {
    let highest = |api: &str| row.peer.offers.as_ref()?.versions.get(api)?.parse::<VersionRange>().ok()?.highest();
    let told = |(api, range): (&String, &String)| {
        let end = highest(api).filter(|end| range.parse().is_ok_and(|range: VersionRange| range.contains(*end)))?;
        Some(format!("{api} ends at v{end}"))
    };
    let mut obstacles = Vec::new();
    for mix in &LIMITS.mix {
        let Some(ends) = mix.ends.iter().map(told).collect::<Option<Vec<_>>>() else { continue };
        let clients = shut_out::clients().filter(|client| matches(&mix.clients, client));
        obstacles.extend(clients.map(|client| (client, format!("{}: {}", mix.harm, ends.join(", and ")))));
    }
    obstacles
}

/// The client of the trials that stands for this one.
fn in_trials(client: &str) -> &str {
    let (name, _) = name_and_version(client);
    BUILT_ON.iter().find(|(own, _)| *own == name).map_or(name, |(_, library)| library)
}

/// What a client has suffered from a deviation, in the trials or in the session of that freedom.
fn harm_to(client: &str, deviation: &Deviation) -> Option<Harm> {
    let trials = Trials::bundled();
    if let Some(Fate::Suffers(harm, _)) = trials.fate(deviation, in_trials(client)) {
        return matches!(trials.ruling(deviation), Ruling::MustNot(_) | Ruling::MayWithHarm(_)).then_some(*harm);
    }
    let is_meant = |one: &&Freedom| one.deviations.contains(deviation) && matches(&one.clients, client);
    LIMITS.freedom.iter().find(is_meant).map(|one| one.harm)
}

fn of_deviations(row: &Row) -> Vec<Obstacle> {
    let unlike = BTreeSet::from_iter(row.outcomes().flat_map(|outcome| &outcome.unlike_kafka));
    let mut obstacles = Vec::new();
    for deviation in unlike.into_iter().filter_map(Deviation::of_row) {
        let obstacle = |client| Some((client, format!("{} when {deviation}", harm_to(client, &deviation)?.verb())));
        obstacles.extend(shut_out::clients().filter_map(obstacle));
    }
    obstacles
}

/// Nothing for a run that says nothing about any client.
pub(super) fn forecasts(row: &Row, findings: &[Finding]) -> Vec<Forecast> {
    if row.peer.role != Role::Broker || !row.ran() {
        return Vec::new();
    }
    let all = of_versions(row).chain(of_faults(row, findings)).chain(of_mixes(row)).chain(of_deviations(row));
    let obstacles = Vec::from_iter(all);
    let core = Edition::latest().core(Role::Broker);
    let standing = Standing::in_each([core].into_iter(), (row.run, &row.peer), row.outcomes()).remove(0);
    let (outlook, why) = match standing.conformance() {
        Conformance::Conformant => (Outlook::Works, "works"),
        Conformance::NotConformant if standing.is_whole() => {
            (Outlook::AtRisk, "has no known obstacle, but may meet the broker's faults in core")
        }
        _ if obstacles.is_empty() => return Vec::new(),
        _ => (Outlook::Unknown, "has no known obstacle, but the run lacks checks of core"),
    };
    let forecast = |client| match obstacles.iter().find(|(own, _)| *own == client) {
        Some((_, why)) => Forecast { client, outlook: Outlook::Suffers, why: why.clone() },
        None => Forecast { client, outlook, why: why.to_owned() },
    };
    shut_out::clients().map(forecast).collect()
}

/// The worst come first.
pub fn lines(forecasts: &[Forecast]) -> Vec<Line<'_>> {
    let mut alike: BTreeMap<_, Vec<&str>> = BTreeMap::new();
    for Forecast { client, outlook, why } in forecasts {
        alike.entry((*outlook, &**why)).or_default().push(client);
    }
    let line = |((outlook, why), clients): (_, Vec<&str>)| Line {
        outlook,
        why,
        clients: shut_out::product_names(&clients).join("; "),
    };
    alike.into_iter().map(line).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_listed_freedom_is_one_and_harms_a_bundled_client_that_had_no_trial() {
        let freedoms = BTreeSet::from_iter(Trials::bundled().freedoms());
        for Freedom { clients, deviations, harm } in &LIMITS.freedom {
            let client = shut_out::clients().find(|client| matches(clients, client)).expect(clients);
            for deviation in deviations {
                assert!(freedoms.contains(deviation), "{deviation}");
                assert_eq!(harm_to(client, deviation), Some(*harm));
                assert_eq!(Trials::bundled().fate(deviation, in_trials(client)), None);
            }
        }
    }
}
