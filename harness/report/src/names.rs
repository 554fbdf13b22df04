//! The names under which readers know the peers.

use std::collections::HashMap;
use std::sync::LazyLock;

use base::rows::{Peer, Role};

/// The name of the product, if the suite bundles the peer under another.
pub(super) fn product(name: &str) -> Option<&'static str> {
    static TITLES: LazyLock<HashMap<String, String>> = LazyLock::new(|| {
        let manifests = base::peer::manifests(&[]).unwrap_or_default();
        manifests.iter().filter_map(|manifest| Some((manifest.name.clone(), manifest.title.clone()?))).collect()
    });
    TITLES.get(name.split('@').next()?).map(String::as_str)
}

/// Like [`product`]. Whoever certifies a peer has chosen its name.
pub(super) fn of_bundled(peer: &Peer) -> Option<&'static str> {
    match peer.role {
        _ if peer.certified => None,
        Role::Codec if peer.peer == base::rows::REFERENCE_CODEC => Some("Our own codec"),
        _ => product(&peer.peer),
    }
}

/// Whether a title only spells the peer's name in another way, as `Apache Kafka` does.
pub(super) fn is_same_name(title: &str, name: &str) -> bool {
    title.replace(' ', "-").eq_ignore_ascii_case(name)
}

/// Returns a heading for a peer, and what tells it from others with that heading: `("franz-go", "kadm 1.20.0")`.
pub(super) fn heading(peer: &Peer) -> (&str, String) {
    let (name, version) = base::pattern::name_and_version(&peer.peer);
    let version = match version {
        "unknown" => "",
        // A version of Go may end with a date and a commit.
        long if long.len() > 16 => long.split('-').next().unwrap_or(long),
        version => version,
    };
    match of_bundled(peer) {
        Some(title) if is_same_name(title, name) => (title, version.to_owned()),
        Some(title) => (title, format!("{name} {version}").trim_end().to_owned()),
        None => (name, version.to_owned()),
    }
}
