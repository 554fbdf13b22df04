//! Published releases of a peer that its manifest does not pin, such as `kadm@latest`.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, ensure};

use super::Adapter;
use super::known::{Known, versions};
use super::manifest::{Manifest, PeerVersion};
use super::process::run;
use crate::rows::Role;

/// The word for the newest release.
pub const LATEST: &str = "latest";
/// How long a package manager may look for a release.
const FIND_DEADLINE: Duration = Duration::from_secs(5 * 60);

impl Manifest {
    /// Whether releases can be built that the manifest does not pin.
    pub fn follows_releases(&self) -> bool {
        self.releases.is_some()
    }

    /// The manifest with one more version.
    pub fn with_version(&self, version: &str) -> Manifest {
        let mut manifest = self.clone();
        if !self.versions.iter().any(|own| own == version) {
            manifest.known.extend(self.known_carried_to(version));
            manifest.versions.push(version.to_owned());
            manifest.releases.iter_mut().for_each(|releases| releases.added.push(version.to_owned()));
        }
        manifest
    }

    /// Asks the peer's package manager which version `wanted` means, unless that version is built.
    pub fn find_release(&self, wanted: &str) -> anyhow::Result<String> {
        let releases = self.releases.as_ref().context("its manifest has no table [releases]")?;
        ensure!(wanted == LATEST || is_version(wanted), "{wanted:?} is no version");
        let peer = PeerVersion { manifest: Arc::new(self.clone()), version: wanted.to_owned() };
        if peer.is_built() {
            return Ok(peer.version);
        }
        peer.missing_tool_for(&releases.find).map_or(Ok(()), |missing| Err(anyhow::Error::msg(missing)))?;
        let (status, text) = run(&peer.fill(&releases.find)?, &std::env::temp_dir(), FIND_DEADLINE)?;
        let last = text.lines().rfind(|line| !line.trim().is_empty()).unwrap_or_default().trim();
        ensure!(status.success() && is_version(last), "{}", if last.is_empty() { "nothing was found" } else { last });
        Ok(last.to_owned())
    }

    /// The known deviations of the nearest pinned release: the newest that is not newer, or else the oldest.
    fn known_carried_to(&self, version: &str) -> Vec<Known> {
        let pinned = || self.versions.iter().filter(|one| !self.is_added(one));
        let is_older = |one: &&String| versions::contains(&format!("<={version}"), one);
        let Some(nearest) = pinned().rfind(is_older).or_else(|| pinned().next()) else { return Vec::new() };
        let carried = self.known.iter().filter(|entry| entry.is_for(nearest) && !entry.is_for(version));
        carried.map(|entry| Known { version: version.to_owned(), ..entry.clone() }).collect()
    }

    fn is_added(&self, version: &str) -> bool {
        self.releases.iter().flat_map(|releases| &releases.added).any(|added| added == version)
    }

    /// The commands that build this version.
    pub(super) fn build_of(&self, version: &str) -> &[Vec<String>] {
        let of_releases = self.releases.as_ref().and_then(|releases| releases.build.as_ref());
        of_releases.filter(|_| self.is_added(version)).unwrap_or(&self.build)
    }
}

impl PeerVersion {
    /// Fails if a release that is not pinned has another version in its handshake. A package may hold another release of its
    /// library. An adapter that gives another name than its manifest states the version of something else.
    pub(super) fn confirm_release(&self) -> anyhow::Result<()> {
        let has_adapter = self.manifest.role.iter().any(|role| *role != Role::Broker);
        if !has_adapter || !self.manifest.is_added(&self.version) {
            return Ok(());
        }
        let adapter = Adapter::start(self.launch()?)?;
        let handshake = adapter.handshake().clone();
        adapter.stop();
        ensure!(
            handshake.peer != self.manifest.name || is_same_version(&handshake.version, &self.version),
            "the build of {} has version {}, as its adapter's handshake says",
            self.name(),
            handshake.version
        );
        Ok(())
    }
}

/// Registries and libraries spell a release candidate differently: `2.12.0rc1` and `2.12.0-RC1`.
fn is_same_version(one: &str, other: &str) -> bool {
    let plain = |version: &str| version.trim_start_matches('v').replace('-', "");
    plain(one).eq_ignore_ascii_case(&plain(other))
}

/// A version becomes the name of a folder and a word of commands, so it is neither a path nor an option.
fn is_version(text: &str) -> bool {
    let is_legal = |letter: char| letter.is_ascii_alphanumeric() || ".+-_".contains(letter);
    text.len() <= 64 && text.starts_with(|first: char| first.is_ascii_digit()) && text.chars().all(is_legal)
}
