//! How each peer stands in the profiles, and what lies between it and each of them.

use std::collections::{BTreeMap, BTreeSet};

use show::text::{counted, visible_line};

use super::matrix::Row;
use super::selection;
use base::profile::{Claim, Edition, Standing, detail_of};
use base::rows::{Conformance, Role, Run, Verdict, kept};
use base::stored::editions::withdrawn_in;

/// What a profile does not show about a conformant peer of any role. Certificates keep these sentences, so the list only grows.
pub(crate) const UNTESTED: [(Role, &str); 4] = [
    (
        Role::Broker,
        "No profile kills a node or cuts the network, so none shows that a broker keeps its records and transactions through a crash. None measures speed.",
    ),
    (
        Role::Client,
        "The profiles run a client against the suite's own server, for seconds at a time. None runs it against a real broker, or measures its speed.",
    ),
    (
        Role::Codec,
        "The profiles of codecs have only the most used messages, and only chosen values of each. None measures speed.",
    ),
    (Role::App, "Each situation lasts seconds and has 300 records, so a pass proves little. It gives no certificate."),
];
/// How much of a peer's text is shown, in bytes.
const SHOWN: usize = 300;

/// The standings of a peer whose run asked for profiles.
pub struct Claimed<'a> {
    pub claim: Claim,
    pub standings: Vec<Standing<'a>>,
}

impl<'a> Claimed<'a> {
    /// `None` for a run without `--profile`. The error is that of an edition which this release lacks.
    pub fn of(row: &Row<'a>) -> Option<anyhow::Result<Claimed<'a>>> {
        Some(Claim::of_run(row.run, row.peer.role)?.map(|claim| {
            let profiles = claim.profiles.iter().map(|(profile, _)| *profile);
            let standings = Standing::in_each(profiles, (row.run, &row.peer), row.outcomes());
            Claimed { claim, standings }
        }))
    }

    /// The standings that decide the result: all but those of profiles that are neither named nor offered.
    pub fn demanded(&self) -> impl Iterator<Item = &Standing<'a>> {
        let all = self.standings.iter().zip(&self.claim.profiles);
        let demanded = all.filter(|(one, (_, is_named))| *is_named || !one.conformance().is_absent());
        demanded.map(|(one, _)| one)
    }

    pub fn is_met(&self) -> bool {
        self.demanded().all(|one| one.conformance() == Conformance::Conformant)
    }

    pub fn is_refuted(&self) -> bool {
        self.demanded().any(|one| one.conformance().refutes())
    }

    pub fn why_incomplete(&self) -> Option<String> {
        let open = self.demanded().find(|one| one.conformance() == Conformance::Incomplete)?;
        Some(format!("{}: {}", open.profile.title(), gaps(open, &BTreeSet::new()).swap_remove(0)))
    }

    /// `conformant to core, configs; not conformant to acls`. It has no text of the peer.
    pub fn summary(&self) -> String {
        summary(&Vec::from_iter(self.demanded().map(|one| (&*one.profile.name, one.conformance()))))
    }
}

/// Like [`Claimed::summary`], for these profiles and results.
fn summary(results: &[(&str, Conformance)]) -> String {
    let mut parts = Vec::new();
    for (conformance, start) in [
        (Conformance::Conformant, "conformant to"),
        (Conformance::NotConformant, "not conformant to"),
        (Conformance::NotOffered, "does not offer"),
        (Conformance::NotTested, "not tested in"),
        (Conformance::Incomplete, "incomplete in"),
    ] {
        let names = Vec::from_iter(results.iter().filter(|(_, result)| *result == conformance).map(|(name, _)| *name));
        if !names.is_empty() {
            parts.push(format!("{start} {}", names.join(", ")));
        }
    }
    parts.join("; ")
}

/// What the certificate of a withdrawn edition has claimed. It follows the name of the peer in a sentence.
pub(crate) fn withdrawn_claim(run: &Run) -> Option<String> {
    let edition = withdrawn_in(run).filter(|_| !run.claimed.is_empty())?;
    let results = summary(&Vec::from_iter(run.claimed.iter().map(|(name, result)| (&**name, *result))));
    Some(format!("had this result in the withdrawn edition {edition}: {}", kept(visible_line(&results), SHOWN)))
}

/// The standings in these editions of a peer whose run asked for no profile. A run of `certify` has none, unless it came as
/// a checked bundle.
pub(crate) fn unclaimed<'a>(row: &Row<'a>, editions: impl IntoIterator<Item = &'static Edition>) -> Vec<Standing<'a>> {
    if !row.ran() || row.peer.certified && !row.is_submitted() {
        return Vec::new();
    }
    let profiles = editions.into_iter().flat_map(|edition| edition.of_role(row.peer.role));
    Standing::in_each(profiles, (row.run, &row.peer), row.outcomes())
}

/// What the profiles miss in this run: a later invariant that the peer breaks, checks that a fault in another profile has
/// spoiled, and what the options have made easier.
pub fn notes(row: &Row, standings: &[Standing]) -> Vec<String> {
    let later = standings.iter().flat_map(|standing| {
        standing.later.iter().map(|(invariant, checks)| {
            let (invariant, checks) = (kept(visible_line(invariant), SHOWN), counted(*checks, "check"));
            let title = standing.profile.title();
            format!("The broker breaks the invariant {invariant} in {checks}. That is newer than {title}, and does not decide it.")
        })
    });
    let left_out = standings.iter().filter(|one| !one.conformance().is_absent()).flat_map(|standing| {
        standing.left_out.iter().map(|(why, checks)| {
            let (checks, why) = (counted(*checks, "optional check"), kept(visible_line(why), SHOWN));
            format!("The options of the run left out {checks} of {}: {why}.", standing.profile.name)
        })
    });
    let (name, version) = base::pattern::name_and_version(&row.peer.peer);
    let as_apache = (row.peer.role == Role::Broker && name == "apache-kafka").then(|| {
        format!(
            "Under the name {name}, the broker may answer as release {} does, and may lack what some cases need.",
            kept(visible_line(version), SHOWN)
        )
    });
    later.chain(spoiled(standings)).chain(left_out).chain(as_apache).collect()
}

/// One sentence for each profile whose faults have spoiled checks of the others.
fn spoiled(standings: &[Standing]) -> impl Iterator<Item = String> + use<> {
    let mut by_culprit = BTreeMap::<&'static str, Vec<String>>::new();
    for standing in standings {
        for (culprit, checks) in &standing.not_shown {
            let part = format!("{} of {}", counted(*checks, "check"), standing.profile.name);
            by_culprit.entry(culprit).or_default().push(part);
        }
    }
    by_culprit.into_iter().map(|(culprit, parts)| {
        format!("A fault in {culprit} has spoiled {}. It counts only against {culprit}.", parts.join(", "))
    })
}

/// What no profile of this role tests.
pub(crate) fn untested(role: Role) -> &'static str {
    UNTESTED.iter().rfind(|(own, _)| *own == role).map_or("", |(_, sentence)| sentence)
}

/// What keeps a peer from a profile, apart from its findings. It names none of the `withheld` cases.
pub fn gaps(standing: &Standing, withheld: &BTreeSet<&str>) -> Vec<String> {
    let shown = |text: &str| kept(visible_line(text), SHOWN);
    let such_as = |id: &str| if withheld.contains(id) { String::new() } else { format!(", such as {}", shown(id)) };
    if let Some(absence) = &standing.absence {
        return vec![shown(detail_of(absence))];
    }
    let mut lines = Vec::from_iter(standing.lacks.iter().map(|lack| format!("it lacks {}", shown(lack))));
    // Beside a fault, a doubt mostly repeats that the check of the fault does not pass.
    lines.extend(standing.doubt.as_deref().filter(|_| standing.violations.is_empty()).map(shown));
    let mut gaps = Vec::from_iter(&standing.gaps);
    gaps.sort_by_key(|(_, ids)| std::cmp::Reverse(ids.len()));
    for (why, ids) in gaps {
        let first = such_as(ids.first().copied().unwrap_or_default());
        lines.push(format!("no verdict in {}{first}: {}", counted(ids.len(), "check"), shown(why)));
    }
    lines
}

/// The result in a table. A run that has no check of a profile says nothing about it.
pub fn result(standing: &Standing) -> (Verdict, &'static str) {
    match standing.conformance() {
        Conformance::Incomplete if !standing.was_tried() => (Verdict::NotRun, "not run"),
        _ if standing.fails_only_at_times() => (Verdict::Flaky, "fails at times"),
        conformance => (look(conformance), conformance.words()),
    }
}

/// The verdict whose sign and colour stand for a result.
pub fn look(conformance: Conformance) -> Verdict {
    match conformance {
        Conformance::Conformant => Verdict::Pass,
        Conformance::NotConformant => Verdict::Fail,
        Conformance::NotOffered | Conformance::NotTested => Verdict::Unsupported,
        Conformance::Incomplete => Verdict::Flaky,
    }
}

/// The options of `certify` that ask for the same profiles again, with the same statement.
pub fn options(row: &Row) -> Option<String> {
    let claim = Claim::of_run(row.run, row.peer.role)?.ok()?;
    let profiles = claim.words.iter().map(|word| format!("--profile {word}"));
    Some(Vec::from_iter(profiles.chain(selection::quoted(row.run, &selection::STATEMENT))).join(" "))
}
