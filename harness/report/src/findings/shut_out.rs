//! Names the clients that cannot use a broker: they share no version of an API with it, or need a request that it fails.
//!
//! `tools/client-versions` writes `vectors/client-versions.toml` from runs of the bundled clients.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use serde::{Deserialize, Serialize};

use super::diagnosis;
use super::way::{Way, expected_errors};
use crate::names;
use crate::summary::cells::{Offered, is_lack};
use crate::summary::matrix::Row;
use crate::words::ranges;
use base::case::bundled;
use base::profile::Edition;
use base::rows::{Level, Outcome, Reason, Role};
use messages::owned::{ApiVersionsRequest, Request as _};
use show::text::counted;
use show::text::listed;

/// The tasks without which a client is of no use.
pub(crate) const BASIC: [&str; 4] = ["write", IDEMPOTENT, "read", "read in a group"];
const IDEMPOTENT: &str = "write idempotently";
const JAVA: &str = "kafka-admin-client@";
/// Most readers look for these first.
const COMMON: [&str; 3] = ["Java client", "librdkafka", "franz-go"];
/// How many clients a sentence names.
const NAMED: usize = 4;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Client {
    /// The versions that it sent, by API.
    speaks: BTreeMap<String, Vec<i16>>,
    /// The APIs without which a task failed, by task.
    needs: BTreeMap<String, Vec<String>>,
    /// The version of ApiVersions with which it opens a connection, before it knows the broker's.
    #[serde(default)]
    opens_with: BTreeMap<String, i16>,
}

static CLIENTS: LazyLock<BTreeMap<String, Client>> = LazyLock::new(|| {
    toml::from_str(bundled::text("client-versions.toml")).unwrap_or_else(|error| unreachable!("it is tested: {error}"))
});

/// A client that cannot use one API of a broker.
#[derive(Serialize)]
pub(crate) struct ShutOut {
    pub client: &'static str,
    pub api: &'static str,
    speaks: &'static [i16],
    pub cannot: Vec<&'static str>,
    /// Whether the broker has no version of the API at all.
    #[serde(skip)]
    pub lacks_api: bool,
}

/// A task, and the clients that a bug keeps from it.
pub(crate) type Lockout = (&'static str, Vec<&'static str>);

/// The task that comes before all others.
const CONNECT: &str = "connect";

/// Each bundled client, as `name@version`.
pub(crate) fn clients() -> impl Iterator<Item = &'static str> {
    CLIENTS.keys().map(String::as_str)
}

/// Uses only the versions that the run showed the broker to lack, so a run of some cases may name fewer clients.
pub fn of(row: &Row) -> Vec<ShutOut> {
    if row.peer.role != Role::Broker {
        return Vec::new();
    }
    let lacks = || row.outcomes().filter(|outcome| is_lack(outcome));
    let versions: BTreeSet<(&str, i16)> = lacks().map(|outcome| (&*outcome.api, outcome.version)).collect();
    let apis: BTreeSet<&str> =
        lacks().filter(|one| one.reason() == Some(Reason::LacksApi)).map(|one| &*one.api).collect();
    let mut found = Vec::new();
    for (name, client) in CLIENTS.iter() {
        for (api, speaks) in &client.speaks {
            let lacks_api = apis.contains(&**api);
            if lacks_api || speaks.iter().all(|version| versions.contains(&(api, *version))) {
                let cannot =
                    client.needs.iter().filter(|(_, apis)| apis.contains(api)).map(|(task, _)| &**task).collect();
                found.push(ShutOut { client: name, api, speaks, cannot, lacks_api });
            }
        }
    }
    found
}

/// One sentence for each API and set of tasks.
pub fn sentences(row: &Row) -> Vec<String> {
    let mut groups: BTreeMap<(bool, &str, Vec<&str>), Vec<String>> = BTreeMap::new();
    for one in of(row) {
        let name = match names::product(one.client) {
            Some(product) => format!("{product} ({})", one.client),
            None => one.client.replace('@', " "),
        };
        let name = if one.lacks_api { name } else { format!("{name} with v{}", ranges(one.speaks)) };
        groups.entry((one.lacks_api, one.api, one.cannot)).or_default().push(name);
    }
    let sentence = |((lacks_api, api, tasks), clients): ((bool, &str, Vec<&str>), Vec<String>)| {
        let why = if lacks_api { "The broker lacks" } else { "No common version of" };
        format!("{why} {api}, so these cannot {}: {}", listed(&tasks, "or"), clients.join(", "))
    };
    groups.into_iter().map(sentence).collect()
}

/// Names the clients of the basic task that most of them lose, and then those that lose a more basic one.
pub(crate) fn sentence(lockouts: &[Lockout]) -> Option<String> {
    let first = lockouts.first()?;
    let basic = lockouts.iter().rev().filter(|(task, _)| BASIC.contains(task));
    let widest = basic.max_by_key(|(_, clients)| clients.len()).unwrap_or(first);
    let told = |(task, clients): &Lockout| match *task {
        CONNECT => format!("Each connection of {} starts with this request.", products(clients)),
        IDEMPOTENT if clients.iter().any(|client| client.starts_with(JAVA)) => {
            format!("{} cannot {task}, which the Java client does by default.", products(clients))
        }
        _ => format!("{} cannot {task}.", products(clients)),
    };
    Some(if widest == first { told(first) } else { format!("{} {}", told(widest), told(first)) })
}

/// What clients cannot do with their defaults, because they share no version of an API with the broker.
pub(crate) fn without(api: &str, row: &Row) -> Vec<Lockout> {
    let mut by_task: BTreeMap<_, Vec<&str>> = BTreeMap::new();
    for one in of(row).into_iter().filter(|one| one.api == api) {
        for task in one.cannot {
            let rank = BASIC.iter().position(|basic| *basic == task).unwrap_or(BASIC.len());
            by_task.entry((rank, task)).or_default().push(one.client);
        }
    }
    by_task.into_iter().map(|((_, task), clients)| (task, clients)).collect()
}

/// What a bug keeps clients from doing with their defaults, the most basic task first. `all` has the broker's outcomes.
pub(crate) fn lockouts(bug: &[&Outcome], all: &[&Outcome]) -> Option<Vec<Lockout>> {
    let those = |task, is_meant: &dyn Fn(&Client) -> bool| {
        let clients = Vec::from_iter(CLIENTS.iter().filter(|(_, client)| is_meant(client)).map(|(name, _)| &**name));
        (!clients.is_empty()).then_some((task, clients))
    };
    let one = bug[0];
    let way = Way::of(one).filter(|_| one.level == Level::Must && one.class.is_some() && one.race().is_none())?;
    let api = one.failed_api();
    let offered = Offered::of(api, all.iter().copied().filter(|outcome| outcome.api == api));
    let is_unusable = way.is_blank() || way.is_of_framing() || matches!(way, Way::Error(_));
    let versions = if is_unusable { failing_versions(api, bug, all) } else { Vec::new() };
    if api == ApiVersionsRequest::API {
        let is_newer = |outcome: &&&Outcome| outcome.is_of_case("newer-version") && !offered.contains(outcome.version);
        // A client that gets an error can still try an older version. Without one, it reads the body at its own version.
        let is_fatal = !matches!(way, Way::Error(_)) && (is_unusable || way == Way::Accepts);
        let newer = bug.iter().filter(is_newer).map(|outcome| outcome.version).min().filter(|_| is_fatal);
        let fails = |version: &i16| versions.contains(version) || newer.is_some_and(|first| *version >= first);
        return Some(vec![those(CONNECT, &|client| client.opens_with.get(api).is_some_and(fails))?]);
    }
    let sends_it = |client: &Client| {
        let chosen = client.speaks.get(api).and_then(|own| own.iter().rfind(|version| offered.contains(**version)));
        chosen.is_some_and(|version| versions.contains(version))
    };
    let of_task = |task| {
        let needs_it = |client: &Client| client.needs.get(task).is_some_and(|apis| apis.iter().any(|one| one == api));
        those(task, &|client| sends_it(client) && needs_it(client))
    };
    Some(BASIC.into_iter().filter_map(of_task).collect())
}

/// Whether a check is the plainest use of its API, so that each client meets what it meets.
fn is_plainest(outcome: &Outcome) -> bool {
    !outcome.blames_helper() && (Edition::latest().is_essential(&outcome.case) || outcome.is_of_case("ids-differ"))
}

/// The versions of an API at which a bug fails the requests that everybody sends.
fn failing_versions(api: &str, bug: &[&Outcome], all: &[&Outcome]) -> Vec<i16> {
    let is_ordinary = |outcome: &&&Outcome| {
        let is_basic = outcome.blames_helper() || is_plainest(outcome);
        is_basic && expected_errors(outcome).is_empty() && diagnosis::settings(outcome).is_empty()
    };
    let is_refuted = |column| {
        let passes = |other: &&Outcome| other.class.is_none() && crate::summary::state::is_judged(other);
        all.iter().filter(is_ordinary).any(|other| other.column() == column && passes(other))
    };
    let mostly = diagnosis::mostly_failing(bug, all);
    let shows_it = |one: &&&Outcome| one.failed_api() == api && (is_plainest(one) || mostly.contains(&one.column()));
    let columns = bug.iter().filter(is_ordinary).filter(shows_it).map(|outcome| outcome.column());
    columns.filter(|column| column.0 == api && !is_refuted(*column)).map(|(_, version)| version).collect()
}

/// Names some clients by their products, the common ones first. One has its version if another of its releases is not among them.
pub(crate) fn product_names(meant: &[&str]) -> Vec<String> {
    let mut releases: BTreeMap<&str, Vec<(&str, bool)>> = BTreeMap::new();
    for peer in clients() {
        let (name, version) = base::pattern::name_and_version(peer);
        releases.entry(names::product(name).unwrap_or(name)).or_default().push((version, meant.contains(&peer)));
    }
    let mut named = Vec::new();
    for (product, releases) in releases {
        let meant = Vec::from_iter(releases.iter().filter(|(_, is_meant)| *is_meant).map(|(version, _)| *version));
        let name =
            if meant.len() == releases.len() { product.to_owned() } else { format!("{product} {}", meant.join(", ")) };
        named.extend(
            (!meant.is_empty()).then(|| (COMMON.iter().position(|common| *common == product).unwrap_or(NAMED), name)),
        );
    }
    named.sort();
    named.into_iter().map(|(_, name)| name).collect()
}

/// The same for a short sentence.
fn products(meant: &[&str]) -> String {
    let mut names = product_names(meant);
    if names.len() > NAMED {
        let more = names.split_off(NAMED - 1).len();
        names.push(counted(more, "other client"));
    }
    listed(&Vec::from_iter(names.iter().map(String::as_str)), "and")
}
