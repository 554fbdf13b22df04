//! `--like`: the suite's server imitates the broker of a report.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use codec::VersionRange;
use contract::{Deviation, Dialect, LIMITS, Showing};
use show::text::{counted, visible_line};

use super::{Failure, saved_run};
use base::output;
use base::rows::{Offers, Outcome, Results, Role, Verdict};
use clients::server::model;

/// How many items a line of the screen names.
const NAMED: usize = 4;

#[derive(clap::Args)]
pub(super) struct Like {
    /// Imitate the versions, limits and deviations of the broker in this report folder or bundle
    #[arg(long, value_name = "REPORT")]
    pub like: Option<PathBuf>,
}

impl Like {
    /// Says on the screen what the server imitates, and what it cannot. Without the option, it imitates nobody.
    pub fn dialect(&self) -> Result<Dialect, Failure> {
        self.like.as_deref().map_or_else(|| Ok(Dialect::default()), read)
    }
}

pub(super) fn read(path: &Path) -> Result<Dialect, Failure> {
    let vendor = Vendor::of(&saved_run::load(path)?);
    let Vendor { dialect, told } = vendor.map_err(|why| Failure::usage(format!("--like {}: {why}", path.display())))?;
    told.iter().for_each(|line| output::tell(visible_line(line)));
    Ok(dialect)
}

struct Vendor {
    dialect: Dialect,
    /// The lines for the screen.
    told: Vec<String>,
}

impl Vendor {
    fn of(results: &Results) -> Result<Vendor, String> {
        let peer = match Vec::from_iter(results.peers.iter().filter(|peer| peer.role == Role::Broker))[..] {
            [only] => only,
            [] => return Err("it has no broker; give a report of `certify broker`".to_owned()),
            _ => return Err("it has several brokers; give a report of `certify broker`".to_owned()),
        };
        let offers =
            peer.offers.as_ref().ok_or("it does not say what the broker offers; run `certify broker` again")?;
        let outcomes = Vec::from_iter(results.outcomes.iter().filter(|one| one.role == Role::Broker));
        let all = outcomes.iter().flat_map(|one| &one.unlike_kafka).filter_map(Deviation::of_row);
        let (deviations, unshown): (BTreeSet<_>, BTreeSet<_>) = all.partition(Showing::can_show);
        let (dialect, beyond) = of_offers(offers)?;
        let dialect = Dialect { deviations, ..dialect };
        dialect.check().map_err(|error| error.to_string())?;

        let (limits, shown) = (counted(dialect.limits.len(), "limit"), counted(dialect.deviations.len(), "deviation"));
        let unknown = LIMITS.iter().map(|(name, _)| *name).filter(|name| !offers.limits.contains_key(*name));
        let cannot = [
            line("the APIs and versions that this server lacks", beyond),
            line("the limits that the report lacks", unknown),
            line("the deviations that need a made-up value or are unsafe", &unshown),
            line("the behaviour in the checks that it fails", failed(&outcomes)),
            Some("cannot imitate its timing, quotas, logins and rights".to_owned()),
        ];
        let first = format!("imitating {}: its versions, {limits} and {shown}", peer.peer);
        Ok(Vendor { dialect, told: [first].into_iter().chain(cannot.into_iter().flatten()).collect() })
    }
}

/// Also returns the APIs of which the broker has more than the suite's server.
fn of_offers(offers: &Offers) -> Result<(Dialect, Vec<&str>), String> {
    let own = Vec::from_iter(model::advertised(definitions::bundled()));
    let (mut dialect, mut beyond) = (Dialect::default(), Vec::new());
    dialect.caps.extend(own.iter().map(|(api, _)| (api.clone(), VersionRange::NONE)));
    for (api, range) in &offers.versions {
        let offered: VersionRange = range.parse().map_err(|error| format!("the versions of {api:?}: {error}"))?;
        let served = own.iter().find(|(name, _)| name == api).map_or(VersionRange::NONE, |(_, range)| *range);
        if !served.includes(offered) {
            beyond.push(&**api);
        }
        if offered.includes(served) {
            dialect.caps.remove(api);
        } else {
            dialect.caps.insert(api.clone(), offered.intersect(served));
        }
    }
    let is_unusual = |(name, value): &(String, i64)| !LIMITS.contains(&(name, *value));
    dialect.limits = offers.limits.clone().into_iter().filter(is_unusual).collect();
    Ok((dialect, beyond))
}

fn failed<'r>(outcomes: &[&'r Outcome]) -> impl Iterator<Item = &'r str> {
    outcomes.iter().filter(|one| matches!(one.verdict, Verdict::Fail | Verdict::Known)).map(|one| &*one.case)
}

fn line(what: &str, items: impl IntoIterator<Item = impl ToString>) -> Option<String> {
    let mut items = Vec::from_iter(items.into_iter().map(|item| item.to_string()));
    if items.len() > NAMED {
        let more = items.split_off(NAMED - 1).len();
        items.push(format!("and {more} more"));
    }
    (!items.is_empty()).then(|| format!("cannot imitate {what}: {}", items.join("; ")))
}
