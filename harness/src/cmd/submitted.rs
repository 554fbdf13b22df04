//! Turns somebody's bundle into results that a public page may show.

use std::path::Path;

use anyhow::anyhow;

use super::audit::audit;
use super::{Exit, Failure};
use base::peer::{is_withheld, withhold_all};
use base::rows::{Level, Outcome, Peer, Results, Role, Run, Verdict};
use base::secrets::Secrets;

/// Replaces the author's reason, which is free text.
const UNFINISHED: &str = "the submitted run did not reach its end; `verify` of its bundle says why";

/// Returns what the transcripts of a bundle give today. Nothing that its author chose can excuse a fault or affect another peer.
pub(super) fn load(file: &Path) -> Result<Results, Failure> {
    let refused = |why: &str| Failure { exit: Exit::Failed, error: anyhow!("{}: {why}", file.display()) };
    let mut results =
        audit(file)?.judged.ok_or_else(|| refused("it has no transcripts that this release can judge"))?;
    if results.run.partial {
        return Err(refused("its run was interrupted: ask for a whole run"));
    }
    for outcome in results.outcomes.iter_mut().filter(|one| one.verdict == Verdict::Fail && one.level > Level::Must) {
        outcome.verdict = Verdict::Differs;
    }
    // The author's edition may have tolerated a later invariant.
    for outcome in results.outcomes.iter_mut().filter(|one| one.broken_must_invariant().is_some()) {
        outcome.verdict = Verdict::Fail;
    }
    withhold_all(&mut results);
    let addresses = addresses(&results.peers);
    results.outcomes = results.outcomes.into_iter().map(|outcome| without_setup(outcome, &addresses)).collect();
    for peer in &mut results.peers {
        let why = peer.why.as_ref().map(|_| UNFINISHED.to_owned());
        // The options name the author's hosts and programs.
        let own = Peer { why, options: Vec::new(), ..peer.clone() };
        *peer = Peer { certified: true, apache: false, named: false, required: false, ..own };
    }
    let submitted = results.peers.iter().map(Peer::in_role).collect();
    let (profiles, claimed) = Default::default();
    results.run = Run { level: Level::Must, command: None, profiles, claimed, submitted, ..results.run };
    Ok(results)
}

/// The addresses that the author gave for a broker, and their hosts. A host of one word would match other text.
fn addresses(peers: &[Peer]) -> Secrets {
    let options = peers.iter().filter(|peer| peer.role == Role::Broker).flat_map(|peer| &peer.options);
    let lists = options.filter(|option| !option.starts_with('-')).flat_map(|option| base::shell::words(option));
    let mut addresses = Secrets::default();
    for list in lists {
        for address in list.split(',') {
            let host = address.rsplit_once(':').map_or("", |(host, _)| host.trim_matches(['[', ']']));
            let names = [address, host].into_iter().filter(|name| name.contains(['.', ':']));
            names.for_each(|name| addresses.add(name.as_bytes()));
        }
    }
    addresses
}

/// Removes the author's command and addresses from an outcome.
fn without_setup(mut outcome: Outcome, addresses: &Secrets) -> Outcome {
    if let Some(story) = &mut outcome.story {
        story.repeat.clear();
        story.operations.iter_mut().for_each(|operation| operation.what = addresses.blanked_text(&operation.what));
    }
    if is_withheld(&outcome) || addresses.count() == 0 { outcome } else { outcome.without(addresses) }
}
