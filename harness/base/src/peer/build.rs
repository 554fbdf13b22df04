//! One version of a peer: expands its commands, builds it and runs its proofs.

use super::manifest::{self, Home, PeerVersion};
use super::process::{run, run_to_end};
use super::tools::{self, Requirement};
use super::{Launch, embedded, longest_line};
use crate::interrupt::interrupted;
use anyhow::{Context as _, bail};
use sha2::{Digest, Sha256};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The timeout for a build command. A large peer can need half an hour while other peers use the cores.
const BUILD_DEADLINE: Duration = Duration::from_secs(60 * 60);

impl PeerVersion {
    /// `name@version`.
    pub fn name(&self) -> String {
        format!("{}@{}", self.manifest.name, self.version)
    }

    /// The broker that must run behind a proxy.
    pub(super) fn behind(&self) -> Option<&PeerVersion> {
        self.manifest.broker_behind.as_ref()
    }

    /// The release, if this is Apache Kafka's own broker: cases have variants for some releases.
    pub fn release(&self) -> Option<String> {
        (self.manifest.family == "apache").then(|| self.version.clone())
    }

    /// Names the first tool that is missing or too old, and says how to get it.
    pub fn missing_tool(&self) -> Option<String> {
        let behind = self.behind().into_iter().flat_map(|behind| &behind.manifest.requires);
        self.manifest.requires.iter().chain(behind).find_map(Requirement::lack)
    }

    /// Like `missing_tool`, for a proof or the search for a release. Those of bundled peers may need a tool that a run does not.
    pub fn missing_tool_for(&self, command: &[String]) -> Option<String> {
        let is_bundled = self.manifest.home.as_ref().is_some_and(|home| !home.is_outside);
        self.missing_tool().or_else(|| tools::lack_of(command.first().filter(|_| is_bundled)?))
    }

    /// The location of the peer's files.
    fn home(&self) -> anyhow::Result<&Home> {
        let home =
            self.manifest.home.as_ref().context("this peer has no folder, so the suite cannot build or start it")?;
        if home.is_embedded {
            embedded::unpack()?;
        }
        Ok(home)
    }

    /// Name and path of each file that goes to a broker's data folder.
    pub(super) fn files(&self) -> anyhow::Result<Vec<(&String, PathBuf)>> {
        let home = self.home()?;
        Ok(self.manifest.files.iter().map(|name| (name, home.folder.join(name))).collect())
    }

    /// The folder that it is built in.
    pub fn build_folder(&self) -> anyhow::Result<PathBuf> {
        Ok(self.home()?.build_folder(&self.manifest, &self.version))
    }

    /// Fills `{dir}`, `{build}` and `{version}` into a command.
    pub fn fill(&self, command: &[String]) -> anyhow::Result<Vec<String>> {
        let (dir, build) = (&self.home()?.folder, self.build_folder()?);
        let fill = |word: &String| {
            word.replace("{dir}", &dir.to_string_lossy())
                .replace("{build}", &build.to_string_lossy())
                .replace("{version}", &self.version)
        };
        Ok(command.iter().map(fill).collect())
    }

    /// Builds the peer. The required tools must be installed.
    fn build(&self) -> anyhow::Result<()> {
        let build = self.build_folder()?;
        if let Some(what) = &self.manifest.breaks_at_spaces
            && build.to_string_lossy().contains(char::is_whitespace)
        {
            let remedy = if self.home()?.is_embedded { "set KAFKA_CONFORM_CACHE" } else { "move this checkout" };
            bail!(
                "{} cannot be built in a path that has spaces ({what}): {remedy} to a path without spaces",
                self.name()
            );
        }
        std::fs::create_dir_all(&build).with_context(|| format!("creating the build folder {}", build.display()))?;
        for command in self.manifest.build_of(&self.version) {
            run_to_end(&self.fill(command)?, &self.home()?.folder, BUILD_DEADLINE)
                .with_context(|| format!("building {}", self.name()))?;
        }
        Ok(())
    }

    /// Whether the peer was built here before, possibly from older sources.
    pub fn is_built(&self) -> bool {
        let build = self.manifest.home.as_ref().map(|home| home.build_folder(&self.manifest, &self.version));
        build.is_some_and(|build| build.join(self.stamp()).is_file())
    }

    /// The name of the file that records a build.
    fn stamp(&self) -> String {
        format!("{}@{}.stamp", self.manifest.built_as(), self.version)
    }

    /// Like `build_if_changed`, but first says which tool is missing.
    pub fn prepare(&self) -> anyhow::Result<()> {
        match self.missing_tool() {
            Some(missing) => Err(anyhow::Error::msg(missing)),
            None => self.build_if_changed(),
        }
    }

    /// Builds the peer and the broker behind it, unless their sources are unchanged since the last build.
    pub fn build_if_changed(&self) -> anyhow::Result<()> {
        if let Some(behind) = self.behind() {
            behind.build_if_changed()?;
        }
        let stamp = self.build_folder()?.join(self.stamp());
        let source = self.source_hash()?;
        // Builds hold absolute paths, so one that was moved does not run.
        let (place, here) = (stamp.with_extension("place"), self.build_folder()?.to_string_lossy().into_owned());
        let is_moved = || std::fs::read_to_string(&place).is_ok_and(|place| place != here);
        let is_current = || std::fs::read_to_string(&stamp).is_ok_and(|built| built == source) && !is_moved();
        if is_current() {
            return Ok(());
        }
        let _lock = self.lock_build_folder()?;
        if is_current() {
            return Ok(());
        }
        self.build()?;
        self.confirm_release()?;
        let stamped = std::fs::write(&place, &here).and_then(|()| std::fs::write(&stamp, &source));
        stamped.with_context(|| format!("writing {}", stamp.display()))
    }

    /// Waits until no other run builds in this folder. Returns `None` if the folder does not exist yet and cannot be made.
    fn lock_build_folder(&self) -> anyhow::Result<Option<File>> {
        let build = self.build_folder()?;
        let Ok(folder) = std::fs::create_dir_all(&build).and_then(|()| File::open(&build)) else { return Ok(None) };
        // Not every file system has locks, so other errors are ignored.
        while matches!(folder.try_lock(), Err(std::fs::TryLockError::WouldBlock)) {
            anyhow::ensure!(!interrupted(), "the build was interrupted");
            std::thread::sleep(Duration::from_millis(200));
        }
        Ok(Some(folder))
    }

    /// SHA-256 of the build inputs: the commands, the files in the peer's folder, and the files in sibling folders that
    /// they refer to, such as `../go-client`. Nothing else in the manifest affects the build.
    fn source_hash(&self) -> anyhow::Result<String> {
        let commands = self.manifest.build_of(&self.version).concat().join("\n");
        let home = self.home()?;
        let beside = home.folder.parent().unwrap_or(&home.folder);
        let mut digest = Sha256::new_with_prefix(&commands);
        let mut folders: BTreeSet<PathBuf> = home.sources.iter().cloned().collect();
        folders.extend(named_beside(commands.as_bytes(), beside));
        let (mut left, mut files) = (folders.clone(), BTreeMap::new());
        while let Some(folder) = left.pop_first() {
            for entry in std::fs::read_dir(&folder).with_context(|| format!("reading {}", folder.display()))? {
                let entry = entry?;
                match entry.file_type()? {
                    // Skip the output of manual builds.
                    kind if kind.is_dir() && entry.file_name() != "target" => _ = left.insert(entry.path()),
                    kind if kind.is_file()
                        && ![manifest::FILE, super::known::listed::FILE]
                            .iter()
                            .any(|name| entry.file_name() == *name) =>
                    {
                        let (hash, named) = read_source(&entry.path(), beside)?;
                        files.insert(entry.path(), hash);
                        left.extend(named.into_iter().filter(|folder| folders.insert(folder.clone())));
                    }
                    _ => {}
                }
            }
        }
        for (file, hash) in files {
            digest.update(file.strip_prefix(beside).unwrap_or(&file).to_string_lossy().as_bytes());
            digest.update(hash);
        }
        Ok(codec::hex(&digest.finalize()))
    }

    /// Runs a proof in the folder of the manifest. Returns its output and its exit status, because it may prove a
    /// crash.
    pub fn run_proof(&self, command: &[String], limit: Duration) -> anyhow::Result<String> {
        let (status, text) = run(&self.fill(command)?, &self.home()?.folder, limit)?;
        Ok(format!("{text}{status}"))
    }

    /// The command and environment that start the peer.
    pub fn launch(&self) -> anyhow::Result<Launch> {
        let mut command = self.fill(&self.manifest.run)?;
        let reserves = self.manifest.reserves_gib.map(|gib| u64::from(gib) << 30);
        if let Some(bytes) = reserves {
            let limit = format!("ulimit -v {}; exec \"$0\" \"$@\"", bytes >> 10);
            command.splice(0..0, ["sh".to_owned(), "-c".to_owned(), limit]);
        }
        let longest_line = longest_line(&self.manifest.role);
        Ok(Launch { command, env: self.manifest.env.clone(), reserves, longest_line })
    }
}

/// Returns the hash of a file and the sibling folders that the file refers to.
fn read_source(file: &Path, beside: &Path) -> anyhow::Result<(Vec<u8>, BTreeSet<PathBuf>)> {
    let reading = || format!("reading {}", file.display());
    let (mut digest, mut named) = (Sha256::new(), BTreeSet::new());
    // Read in chunks: the file may not fit in memory, and the user must be able to interrupt.
    let mut content = File::open(file).with_context(reading)?;
    let mut piece = vec![0; 1 << 20];
    loop {
        anyhow::ensure!(!interrupted(), "the build was interrupted");
        match content.read(&mut piece).with_context(reading)? {
            0 => return Ok((digest.finalize().to_vec(), named)),
            read => {
                digest.update(&piece[..read]);
                named.extend(named_beside(&piece[..read], beside));
            }
        }
    }
}

/// The existing folders that `text` refers to as `../NAME`.
fn named_beside(text: &[u8], beside: &Path) -> BTreeSet<PathBuf> {
    let text = String::from_utf8_lossy(text);
    let ends = |c: char| !c.is_alphanumeric() && !"-_.".contains(c);
    let names = text.split("../").skip(1).filter_map(|rest| rest.split(ends).next());
    let names: BTreeSet<&str> = names.map(|name| name.trim_matches('.')).filter(|name| !name.is_empty()).collect();
    names.into_iter().map(|name| beside.join(name)).filter(|folder| folder.is_dir()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_is_built_from_has_a_peer_built_again() {
        let adapters = tempfile::tempdir().unwrap();
        let write = |name: &str, text: &str| {
            let file = adapters.path().join(name);
            std::fs::create_dir_all(file.parent().unwrap()).unwrap();
            std::fs::write(file, text).unwrap();
        };
        let hash = || {
            let all = super::super::manifests(&[adapters.path().to_owned()]).unwrap();
            let manifest = all.into_iter().find(|manifest| manifest.name == "some").unwrap();
            PeerVersion { manifest, version: "1".to_owned() }.source_hash().unwrap()
        };
        let manifest = "name = \"some\"\nrole = [\"client\"]\nlanguage = \"go\"\nversions = [\"1\"]\nrun = [\"true\"]\n\
                        build = [[\"cp\", \"{dir}/../list/all.txt\", \"{build}\"]]\n";
        write("some/adapter.toml", manifest);
        write("some/go.mod", "replace shared => ../shared");
        write("shared/go.mod", "replace deep => ../deep_1.0");
        for name in ["list/all.txt", "deep_1.0/main.go", "other/main.go"] {
            write(name, "");
        }
        let first = hash();
        write("other/main.go", "changed");
        write("some/adapter.toml", &format!("{manifest}# A note.\n"));
        assert_eq!(hash(), first);
        let mut seen = vec![first];
        for name in ["list/all.txt", "deep_1.0/main.go", "shared/go.mod", "some/go.mod"] {
            write(name, "changed ../shared ../deep_1.0");
            let now = hash();
            assert!(!seen.contains(&now), "{name}");
            seen.push(now);
        }
    }

    #[test]
    fn a_build_that_breaks_at_spaces_is_not_begun_there() {
        let folder = tempfile::Builder::new().prefix("a checkout").tempdir().unwrap();
        let text = "name = \"some\"\nrole = [\"client\"]\nlanguage = \"c\"\nversions = [\"1\"]\nrun = [\"true\"]\n\
                    breaks_at_spaces = \"its configure script breaks\"\n";
        std::fs::write(folder.path().join("adapter.toml"), text).unwrap();
        let all = super::super::manifests(&[folder.path().to_owned()]).unwrap();
        let manifest = all.into_iter().find(|manifest| manifest.name == "some").unwrap();
        let peer = PeerVersion { manifest, version: "1".to_owned() };
        let error = format!("{:#}", peer.build().unwrap_err());
        let says = ["has spaces", "its configure script breaks", "move this checkout"];
        assert!(says.iter().all(|text| error.contains(text)), "{error}");
        assert!(!peer.build_folder().unwrap().exists());
    }
}
