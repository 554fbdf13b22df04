//! Finds the broker or the client that an argument names.

use super::access::resolved;
use super::peers::build_one;
use super::{Adapters, Failure, globs};
use crate::session::Candidate;
use base::output;
use base::peer::{self, PeerVersion};
use base::rows::Role;
use brokers::run::{Access, Options, Target, new_run_id};

/// A broker, with its process if the suite started it.
pub(super) struct Side {
    pub target: Target,
    pub started: Option<peer::Broker>,
}

/// Starts a broker from its manifest, or resolves the address of a running broker.
pub(super) fn side(text: &str, options: &Options, adapters: &Adapters) -> Result<Side, Failure> {
    if text.contains(':') {
        let (host, addresses) = resolved(text)?;
        let access = Access::new(options.clone(), &host).map_err(Failure::usage)?;
        let target = Target { host: Some(host), access, run_id: Some(new_run_id()), ..Target::new(addresses, text) };
        return Ok(Side { target, started: None });
    }
    let peer = &built(text, Role::Broker, adapters)?;
    let started = peer::Broker::start(peer)?;
    let target = Target { peer: text.to_owned(), ..Target::of_started(&started, peer) };
    Ok(Side { target, started: Some(started) })
}

/// Finds the one peer in a role that `text` names, and builds it.
pub(super) fn built(text: &str, role: Role, adapters: &Adapters) -> Result<PeerVersion, Failure> {
    let mut text = text.to_owned();
    let candidates = adapters.candidates_with([&mut text])?;
    let text = &*text;
    let of_product = Vec::from_iter(candidates.iter().filter(|one| one.is_product(text)).map(Candidate::name));
    let peers: Vec<PeerVersion> = candidates
        .into_iter()
        .filter_map(|candidate| match candidate {
            Candidate::Manifest(peer, of) if of == role => Some(peer),
            _ => None,
        })
        .collect();
    let names: Vec<String> = peers.iter().map(PeerVersion::name).collect();
    let meant = globs(&[text.to_owned()])?;
    let mut named: Vec<&PeerVersion> = peers.iter().filter(|peer| meant.matches(&peer.name())).collect();
    if named.is_empty() {
        named.extend(peers.iter().filter(|peer| of_product.contains(&peer.name())));
    }
    let [peer] = named.as_slice() else {
        return Err(match named.is_empty() {
            true => Failure::unknown(role.name(), text, names.iter().map(String::as_str)),
            false => {
                let versions: Vec<String> = named.iter().map(|peer| peer.name()).collect();
                Failure::usage(format!("{text} is ambiguous: choose one of {}", versions.join(", ")))
            }
        });
    };
    if !peer.is_built() {
        output::tell(format_args!("building {} (once; it may take minutes)", peer.name()));
    }
    build_one(peer)?;
    Ok((*peer).clone())
}
