//! What a release of an implementation has changed, if the run also has an earlier one.

use std::collections::BTreeSet;

use super::evident::Evident;
use super::places::peer_id;
use crate::findings::Finding;
use crate::names;
use crate::summary::{PeerSummary, RoleSummary};
use base::pattern::name_and_version;
use base::rows::Verdict;

pub(super) struct Changes<'a> {
    pub earlier: &'a str,
    pub earlier_id: String,
    /// Each `New` or `Mended`, with the id of its evidence and its title.
    pub faults: Vec<(&'static str, String, String)>,
}

pub(super) fn of<'a>(row: &PeerSummary, role: &'a RoleSummary, evident: &Evident) -> Option<Changes<'a>> {
    let is_earlier = |other: &&PeerSummary| {
        other.ran() && !other.is_submitted() && product(other) == product(row) && version(other) < version(row)
    };
    let earlier = role.rows.iter().filter(is_earlier).max_by_key(|other| version(other))?;
    let line =
        |change, row: &PeerSummary, fault: &Finding| (change, evident.link(row, fault.one()), fault.public_title());
    let new = only_in(row, earlier).into_iter().map(|fault| line("New", row, fault));
    let mended = only_in(earlier, row).into_iter().map(|fault| line("Mended", earlier, fault));
    Some(Changes { earlier: &earlier.peer.peer, earlier_id: peer_id(earlier), faults: new.chain(mended).collect() })
}

fn product<'r>(row: &'r PeerSummary) -> &'r str {
    names::heading(&row.peer).0
}

fn version(row: &PeerSummary) -> Vec<u64> {
    name_and_version(&row.peer.peer).1.split('.').map_while(|number| number.parse().ok()).collect()
}

/// The faults of one release of which the other passes a check, and fails none.
fn only_in<'a>(row: &'a PeerSummary, other: &PeerSummary) -> Vec<&'a Finding<'a>> {
    let cases = |verdicts: &[Verdict]| {
        let outcomes = other.outcomes().filter(|outcome| verdicts.contains(&outcome.verdict));
        BTreeSet::from_iter(outcomes.map(|outcome| (&outcome.case, outcome.op)))
    };
    let passed = cases(&[Verdict::Pass, Verdict::Variant, Verdict::UnexpectedPass]);
    let failed = cases(&[Verdict::Fail, Verdict::Known, Verdict::Differs, Verdict::Flaky]);
    let is_own = |fault: &Finding| {
        let checks = || fault.outcomes.iter().map(|outcome| (&outcome.case, outcome.op));
        checks().any(|check| passed.contains(&check)) && !checks().any(|check| failed.contains(&check))
    };
    row.findings.iter().filter(|fault| fault.is_violation() && is_own(fault)).collect()
}
