//! Finds the peer that an argument names.

use super::access::resolved;
use super::start::{Running, Start};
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
    /// The process of `--start`. It is still the user's broker, and needs the user's consent.
    pub running: Option<Running>,
}

impl Side {
    /// Whether a process that the suite started has exited by itself.
    pub fn has_exited(&self) -> bool {
        self.started.as_ref().is_some_and(peer::Broker::has_exited)
            || self.running.as_ref().is_some_and(Running::has_exited)
    }
}

/// How messages call the broker of `--start`.
pub(super) const OWN: &str = "your broker";

/// Runs the command of `--start`, if no broker is named.
pub(super) fn own_or_named(
    start: &Start,
    name: Option<&str>,
    options: &Options,
    adapters: &Adapters,
) -> Result<Side, Failure> {
    if let Some(name) = name {
        return side(name, options, adapters);
    }
    let running = start.run()?.expect("the arguments have a broker or --start");
    let Side { target, .. } = side(&running.address(), options, adapters)?;
    Ok(Side { target: running.lead(Target { peer: OWN.to_owned(), ..target }), started: None, running: Some(running) })
}

/// Whether an argument is `HOST:PORT`, and no name of a bundled broker.
pub(super) fn is_address(text: &str) -> bool {
    text.contains(':')
}

/// Resolves the address of a running broker.
pub(super) fn at_address(text: &str, options: &Options) -> Result<Target, Failure> {
    let (host, addresses) = resolved(text)?;
    let access = Access::new(options.clone(), &host).map_err(Failure::usage)?;
    Ok(Target { host: Some(host), access, run_id: Some(new_run_id()), ..Target::new(addresses, text) })
}

/// Starts a broker from its manifest, or resolves the address of a running broker.
fn side(text: &str, options: &Options, adapters: &Adapters) -> Result<Side, Failure> {
    if is_address(text) {
        return Ok(Side { target: at_address(text, options)?, started: None, running: None });
    }
    let peer = &built(text, Role::Broker, adapters)?;
    let started = peer::Broker::start(peer)?;
    let target = Target { peer: text.to_owned(), ..Target::of_started(&started, peer) };
    Ok(Side { target, started: Some(started), running: None })
}

/// Finds the one peer in a role that `text` names.
pub(super) fn named(text: &str, role: Role, adapters: &Adapters) -> Result<Candidate, Failure> {
    let mut text = text.to_owned();
    let mut all = adapters.candidates_with([&mut text])?;
    all.retain(|candidate| candidate.role() == role);
    let meant = globs(std::slice::from_ref(&text))?;
    let mut named = Vec::from_iter(all.iter().filter(|one| meant.matches(&one.name())));
    if named.is_empty() {
        named.extend(all.iter().filter(|one| one.is_product(&text)));
    }
    match named[..] {
        [only] => Ok(only.clone()),
        [] => {
            let names = Vec::from_iter(all.iter().map(Candidate::name));
            let unknown = Failure::unknown(role.name(), &text, names.iter().map(String::as_str)).error;
            let own = match role {
                Role::Broker => "give HOST:PORT, such as 127.0.0.1:9092",
                Role::Codec | Role::Client | Role::App => "give its command after `--`",
            };
            Err(Failure::usage(format!("{unknown}. For your own, {own}")))
        }
        _ => {
            let versions = Vec::from_iter(named.iter().map(|peer| peer.name()));
            Err(Failure::usage(format!("{text} is ambiguous: choose one of {}", versions.join(", "))))
        }
    }
}

/// Finds a broker or a client, and builds it.
pub(super) fn built(text: &str, role: Role, adapters: &Adapters) -> Result<PeerVersion, Failure> {
    let Candidate::Manifest(peer, _) = named(text, role, adapters)? else {
        unreachable!("only a codec can lack a manifest")
    };
    if !peer.is_built() {
        output::tell(format_args!("building {} (once; it may take minutes)", peer.name()));
    }
    peer.prepare()?;
    Ok(peer)
}
