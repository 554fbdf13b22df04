//! Asks another codec about a new case.

use crate::vectors::attest::{Standing, judged, standing};
use base::peer::{Adapter, PeerVersion};
use base::rows::{Outcome, Verdict};
use codec::Protocol;
use kafka_conform::codecs::{Vector, judge};

/// What one codec does with a case.
pub struct Opinion {
    /// `name@version`.
    pub author: String,
    /// The project that its codec comes from.
    pub family: String,
    /// One outcome for each operation of the case.
    pub outcomes: Vec<Outcome>,
    /// Whether it confirms a valid case as an author would, or does what the rule asks with any other.
    pub confirms: bool,
    /// Whether it crashed, hung or ran out of memory in a way that its maintainers were not told of.
    pub is_unreported: bool,
}

/// Runs a case through a codec that is built.
pub fn opinion(protocol: &Protocol, peer: &PeerVersion, case: &Vector) -> anyhow::Result<Opinion> {
    let (mut adapter, author) = (Adapter::start(peer.launch()?)?, peer.name());
    let outcomes: Vec<Outcome> =
        judge::operations(case).iter().map(|op| judged(protocol, &author, &mut adapter, case, *op)).collect();
    adapter.stop();
    let confirms = match &outcomes[..] {
        [decode, encode, _] => matches!(standing(case, decode, encode), Standing::Confirmed(_)),
        outcomes => outcomes.iter().all(|outcome| matches!(outcome.verdict, Verdict::Pass | Verdict::Variant)),
    };
    let is_reported = |outcome: &Outcome| {
        let mut known = peer.manifest.known.iter();
        known.any(|known| {
            known.version == peer.version && Some(known.class) == outcome.class && known.reported != "never"
        })
    };
    let is_unreported = outcomes.iter().any(|outcome| outcome.severity == Some(1) && !is_reported(outcome));
    Ok(Opinion { author, family: peer.manifest.family.clone(), outcomes, confirms, is_unreported })
}
