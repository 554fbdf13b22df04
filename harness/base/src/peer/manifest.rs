//! Manifests: what a peer is, how it is built and run, and which of its faults are known. A peer is a folder with an
//! `adapter.toml`; no other place lists peers.

use super::embedded;
use super::known::listed;
use super::known::{Known, shared};
use super::tools::Requirement;
use super::{Handshake, Login};
use crate::files;
use crate::format::{self, Format};
use crate::rows::Role;
use crate::stored::ids;
use anyhow::{Context as _, bail};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

/// The file that makes a folder a peer.
pub(super) const FILE: &str = "adapter.toml";

/// A peer's manifest, `adapters/<peer>/adapter.toml`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Manifest {
    /// The format of the file.
    #[serde(default)]
    pub format: Format,
    /// Its name; rows are `name@version`.
    pub name: String,
    /// The name of the product, if its users know it by another.
    pub title: Option<String>,
    /// The address of the product's source code.
    pub repository: Option<String>,
    /// Where the product's maintainers take reports of vulnerabilities in private.
    pub private_channel: Option<String>,
    /// The roles in which it is judged.
    #[serde(default)]
    pub role: Vec<Role>,
    /// The language it is written in.
    pub language: String,
    /// Its versions. Each is a row of the matrix.
    pub versions: Vec<String>,
    /// The project that its codec comes from. Peers of the same family are not independent.
    #[serde(default)]
    pub family: String,
    /// The versions that a run without options judges.
    #[serde(default)]
    pub default: Vec<String>,
    /// Whether `matrix` judges it only when it is named, also with `--all`.
    #[serde(default)]
    pub only_named: bool,
    /// Whether the adapter uses internals of the library.
    #[serde(default)]
    pub internal: bool,
    /// The tools that must be installed.
    #[serde(default, deserialize_with = "super::tools::deserialize")]
    pub(super) requires: Vec<Requirement>,
    /// A build folder shared by peers with the same dependencies. By default, the folder is named after the peer.
    pub build_folder: Option<String>,
    /// Set if the build fails in a path with whitespace. Gives the cause, such as "its configure script breaks".
    pub breaks_at_spaces: Option<String>,
    /// Commands that build it; `{dir}`, `{build}` and `{version}` are filled in.
    #[serde(default)]
    pub build: Vec<Vec<String>>,
    /// The command that runs it. For a broker, [`Broker::start`](super::Broker::start) fills in more.
    pub run: Vec<String>,
    /// Files of a broker's folder that are copied to its data folder before each start, with ports and paths filled in.
    #[serde(default)]
    pub files: Vec<String>,
    /// Commands that run to completion before a broker's `run`.
    #[serde(default)]
    pub prepare: Vec<Vec<String>>,
    /// The broker that must run behind a proxy: `name@version`.
    pub behind: Option<String>,
    /// The credentials for a broker's `{sasl_port}`. If empty, the broker does not listen on that port.
    #[serde(default)]
    pub logins: Vec<Login>,
    /// Another SASL user, who has only the permissions that ACLs grant. All other users have full access.
    pub guest: Option<Login>,
    /// Whether SCRAM logins use `{scram_port}`, because a broker cannot offer them beside other mechanisms.
    #[serde(default)]
    pub scram_listener: bool,
    /// Whether a broker speaks TLS at `{tls_port}`.
    #[serde(default)]
    pub tls: bool,
    /// For mutual TLS: a PEM file with a client certificate, its key, and the CA of both sides.
    #[serde(default)]
    pub identity: Option<String>,
    /// Restart the broker after this many cases. For brokers that do not survive a whole run.
    pub cases_per_start: Option<usize>,
    /// The limit on its virtual memory in GiB, so that large allocations fail alike on every machine.
    pub reserves_gib: Option<u32>,
    /// Additional environment variables.
    #[serde(default)]
    pub env: BTreeMap<String, String>,
    /// Its known deviations, each with a proof.
    #[serde(default, deserialize_with = "super::entries::deserialize")]
    pub known: Vec<Known>,
    /// The id under which `known.txt` lists each entry of `known`.
    #[serde(skip)]
    pub(super) listed_as: Vec<Option<String>>,
    /// The gaps that its adapter may report.
    pub(super) gaps: Option<Vec<super::Gap>>,
    /// Set for a peer that only `interop --application` runs. It has no role.
    pub application: Option<Application>,
    /// How to find and build the releases that `versions` lacks.
    pub(super) releases: Option<Releases>,
    /// How a broker runs as several nodes. That makes another peer, whose name ends with `-cluster`.
    pub cluster: Option<Cluster>,
    /// For such a peer: the name of the broker whose build it uses.
    #[serde(skip)]
    pub cluster_of: Option<String>,
    /// The location of its files. `None` for an adapter that is known only by its command.
    #[serde(skip)]
    pub home: Option<Home>,
    /// The peer that `behind` names.
    #[serde(skip)]
    pub(super) broker_behind: Option<PeerVersion>,
}

/// The table `[cluster]`. A key that it lacks has the value of the single broker.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Cluster {
    nodes: usize,
    /// Whether one process serves all nodes.
    #[serde(default)]
    one_process: bool,
    versions: Option<Vec<String>>,
    files: Option<Vec<String>>,
    prepare: Option<Vec<Vec<String>>>,
    run: Option<Vec<String>>,
    /// The deviations beside those of the single broker.
    #[serde(default, deserialize_with = "super::entries::deserialize")]
    pub known: Vec<Known>,
}

/// The table `[releases]`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Releases {
    /// The command whose last line is the version that `{version}` means. It fails if none is published.
    pub find: Vec<String>,
    /// The commands that build any release, if those of the pinned ones cannot.
    pub build: Option<Vec<Vec<String>>>,
    /// The versions that were added to the manifest.
    #[serde(skip)]
    pub added: Vec<String>,
}

/// The table `[application]`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Application {
    /// Its name in reports.
    pub title: String,
    /// The APIs without which it cannot run.
    #[serde(default)]
    pub needs: Vec<String>,
    /// Whether it promises only to copy each record at least once.
    #[serde(default)]
    pub may_repeat: bool,
}

/// The largest cluster that the suite starts.
const NODES: usize = 9;

impl Manifest {
    /// The peer that the table `[cluster]` describes.
    fn as_cluster(&self) -> Option<Manifest> {
        let (cluster, single) = (self.cluster.clone()?, self.clone());
        Some(Manifest {
            name: format!("{}-cluster", self.name),
            role: vec![Role::Broker],
            default: Vec::new(),
            versions: cluster.versions.unwrap_or(single.versions),
            files: cluster.files.unwrap_or(single.files),
            prepare: cluster.prepare.unwrap_or(single.prepare),
            run: cluster.run.unwrap_or(single.run),
            known: [single.known, cluster.known].concat(),
            cluster_of: Some(single.name),
            releases: None,
            ..single
        })
    }

    /// `None` if any gap is allowed, as in a user's manifest without the key.
    pub fn allowed_gaps(&self) -> Option<&[super::Gap]> {
        let is_bundled = self.home.as_ref().is_some_and(|home| !home.is_outside);
        self.gaps.as_deref().or(is_bundled.then_some(&[]))
    }

    /// How many nodes a broker has, and how many processes serve them.
    pub fn nodes_and_processes(&self) -> (usize, usize) {
        let cluster = self.cluster.as_ref().filter(|_| self.cluster_of.is_some());
        cluster.map_or((1, 1), |cluster| (cluster.nodes, if cluster.one_process { 1 } else { cluster.nodes }))
    }

    /// Whether this is the name of its product, in any case and with hyphens for spaces.
    pub fn is_titled(&self, product: &str) -> bool {
        let plain = |title: &str| title.to_lowercase().replace(' ', "-");
        self.title.as_deref().map(plain) == Some(plain(product))
    }

    /// The name under which it is built.
    pub fn built_as(&self) -> &str {
        self.cluster_of.as_ref().unwrap_or(&self.name)
    }

    /// Derives a manifest from the handshake of an adapter that has no `adapter.toml`.
    pub fn of_stranger(handshake: &Handshake, role: Role) -> Manifest {
        Manifest {
            format: Format,
            name: handshake.peer.clone(),
            title: None,
            repository: None,
            private_channel: None,
            role: vec![role],
            language: handshake.language.clone(),
            versions: vec![handshake.version.clone()],
            family: handshake.peer.clone(),
            default: Vec::new(),
            only_named: false,
            internal: handshake.internal,
            requires: Vec::new(),
            build_folder: None,
            breaks_at_spaces: None,
            build: Vec::new(),
            run: Vec::new(),
            files: Vec::new(),
            prepare: Vec::new(),
            behind: None,
            logins: Vec::new(),
            guest: None,
            scram_listener: false,
            tls: false,
            identity: None,
            cases_per_start: None,
            reserves_gib: None,
            env: BTreeMap::new(),
            listed_as: Vec::new(),
            known: Vec::new(),
            gaps: None,
            releases: None,
            cluster: None,
            application: None,
            cluster_of: None,
            home: None,
            broker_behind: None,
        }
    }
}

/// Where a peer's files are, and where it is built.
#[derive(Clone, Debug)]
pub struct Home {
    /// The folder of its manifest.
    pub folder: PathBuf,
    /// Whether `--adapters` named it.
    pub is_outside: bool,
    /// Whether the folder is unpacked from this binary.
    pub(super) is_embedded: bool,
    /// The folder of all builds.
    builds: PathBuf,
    /// Its own folder, and those of the peers that it shares a build folder with.
    pub(super) sources: Vec<PathBuf>,
}

impl Home {
    /// The folder that this manifest is built in, at one of its versions.
    pub fn build_folder(&self, manifest: &Manifest, version: &str) -> PathBuf {
        match &manifest.build_folder {
            Some(shared) => self.builds.join(shared).join("shared"),
            None => self.builds.join(manifest.built_as()).join(version),
        }
    }
}

/// One row of the matrix: a peer at one of its versions.
#[derive(Clone, Debug)]
pub struct PeerVersion {
    /// Its manifest.
    pub manifest: Arc<Manifest>,
    /// The version.
    pub version: String,
}

/// Loads all manifests, sorted by name, from the checkout or else this binary, and from `outside`, the folders of
/// `--adapters`. A parse error names the file and line.
pub fn manifests(outside: &[PathBuf]) -> anyhow::Result<Vec<Arc<Manifest>>> {
    let mut all = bundled()?;
    for folder in outside {
        let named = || format!("--adapters {}", folder.display());
        let path = std::fs::canonicalize(folder).with_context(named)?;
        let found = read(&path, &path.join("target/peers"), true)?;
        anyhow::ensure!(!found.is_empty(), "{}: found no {FILE} here or in a folder below", named());
        // The user cannot remove a peer from the binary, so one of theirs may take its name.
        let is_embedded = |manifest: &Manifest| manifest.home.as_ref().is_some_and(|home| home.is_embedded);
        all.retain(|manifest| !is_embedded(manifest) || found.iter().all(|other| other.name != manifest.name));
        all.extend(found);
    }
    all.sort_by(|a, b| a.name.cmp(&b.name));
    if let Some([one, other]) = all.array_windows().find(|[one, other]| one.name == other.name) {
        let file =
            |manifest: &Manifest| manifest.home.as_ref().map(|home| home.folder.join(FILE).display().to_string());
        let files = [one, other].map(|manifest| file(manifest).unwrap_or_default()).join(" and ");
        bail!("two peers are called {:?}: {files}", one.name);
    }
    let brokers: Vec<PeerVersion> = all
        .iter()
        .filter(|manifest| manifest.role.contains(&Role::Broker) && manifest.behind.is_none())
        .flat_map(|manifest| {
            let manifest = Arc::new(manifest.clone());
            let peer = |version: &String| PeerVersion { manifest: manifest.clone(), version: version.clone() };
            manifest.versions.iter().map(peer).collect::<Vec<_>>()
        })
        .collect();
    for manifest in &mut all {
        if let Some(name) = &manifest.behind {
            let behind = brokers.iter().find(|broker| broker.name() == *name);
            let behind = behind.with_context(|| format!("{}: {name:?} in `behind` is not a broker", manifest.name));
            manifest.broker_behind = Some(behind?.clone());
        }
    }
    Ok(all.into_iter().map(Arc::new).collect())
}

/// Reads the manifest in `folder` or, if there is none, those in its subfolders.
fn read(folder: &Path, builds: &Path, is_outside: bool) -> anyhow::Result<Vec<Manifest>> {
    let mut folders = vec![folder.to_owned()];
    if !folder.join(FILE).is_file() {
        let entries = std::fs::read_dir(folder).and_then(|entries| entries.collect::<Result<Vec<_>, _>>());
        let entries = entries.with_context(|| format!("reading {}", folder.display()))?;
        folders = entries.iter().map(|entry| entry.path()).filter(|folder| folder.join(FILE).is_file()).collect();
    }
    let mut texts = Vec::new();
    for folder in folders {
        let path = folder.join(FILE);
        texts.push((folder, files::read_text(&path).with_context(|| format!("reading {}", path.display()))?));
    }
    at_home(texts, builds, is_outside, false)
}

/// Those of the checkout, or else those that are compiled in. A command asks for them several times.
fn bundled() -> anyhow::Result<Vec<Manifest>> {
    static READ: OnceLock<Vec<Manifest>> = OnceLock::new();
    if let Some(all) = READ.get() {
        return Ok(all.clone());
    }
    let all = match checkout() {
        Some(checkout) => read(&checkout.join("adapters"), &checkout.join("target/peers"), false)?,
        None => at_home(embedded::manifests(FILE), &embedded::cache().unwrap_or_default().join("peers"), false, true)?,
    };
    Ok(READ.get_or_init(|| all).clone())
}

/// Parses manifests, each given with its folder, and tells them where they are built.
fn at_home(
    texts: Vec<(PathBuf, String)>,
    builds: &Path,
    is_outside: bool,
    is_embedded: bool,
) -> anyhow::Result<Vec<Manifest>> {
    let parsed = texts.iter().map(|(folder, text)| {
        let mut manifest = parse(&folder.join(FILE), text, &texts)?;
        manifest.read_known_list(folder, is_embedded)?;
        Ok((manifest, folder.clone()))
    });
    let mut manifests = parsed.collect::<anyhow::Result<Vec<_>>>()?;
    let clusters = manifests.iter().filter_map(|(manifest, folder)| Some((manifest.as_cluster()?, folder.clone())));
    manifests.extend(clusters.collect::<Vec<_>>());
    let shared: Vec<_> =
        manifests.iter().map(|(manifest, folder)| (manifest.build_folder.clone(), folder.clone())).collect();
    let at_home = |(mut manifest, folder): (Manifest, PathBuf)| {
        let shares = |other: &&(Option<String>, PathBuf)| {
            other.1 == folder || other.0.is_some() && other.0 == manifest.build_folder
        };
        let sources = shared.iter().filter(shares).map(|(_, folder)| folder.clone()).collect();
        manifest.home = Some(Home { folder, is_outside, is_embedded, builds: builds.to_owned(), sources });
        manifest
    };
    Ok(manifests.into_iter().map(at_home).collect())
}

/// Reads a manifest; an error begins with the file and line. `beside` has the folder and the text of those next to it.
fn parse(path: &Path, text: &str, beside: &[(PathBuf, String)]) -> anyhow::Result<Manifest> {
    let at = |offset: usize| format!("{}:{}", path.display(), 1 + text[..offset].matches('\n').count());
    let with_shared =
        shared::resolve(text, beside).map_err(|why| anyhow::anyhow!("{}: {}", at(why.offset), why.text))?;
    let converted = with_shared.or_else(|| crate::stored::manifests::upgraded(text));
    // Most manifests have no entry with an id, and are not worth parsing twice.
    let has_id = text
        .match_indices("id")
        .any(|(at, _)| text[at + 2..].trim_start_matches(['"', '\'', ' ', '\t']).starts_with('='));
    let keys = converted.clone().or_else(|| has_id.then(|| text.parse().ok())?);
    let mut manifest: Manifest =
        converted.map_or_else(|| toml::from_str(text), toml::Table::try_into).map_err(|error| {
            let offset = error.span().map_or(0, |span| span.start.min(text.len()));
            anyhow::anyhow!("{}: {}", at(offset), format::newer_toml(text).as_deref().unwrap_or(error.message()))
        })?;
    manifest.listed_as = keys.as_ref().map(listed::ids).unwrap_or_default();
    manifest.known.iter_mut().flat_map(|entry| &mut entry.cases).for_each(|id| *id = ids::current(id));
    let wrong = |key: &str, what: &str| {
        let offset = text.match_indices(key).find(|(at, _)| *at == 0 || text[..*at].ends_with('\n'));
        anyhow::anyhow!("{}: {what}", at(offset.map_or(0, |(at, _)| at)))
    };
    if let Err(why) = super::check_name(&manifest.name) {
        return Err(wrong("name", &format!("the name {why}")));
    }
    if manifest.name.is_empty() || manifest.name.contains(['@', '/']) || manifest.name == ".." {
        return Err(wrong("name", "a peer's name must not be empty or `..`, and must not contain `@` or `/`"));
    }
    let leads_away = |name: &&String| name.contains('/') || *name == "..";
    if manifest.build_folder.as_ref().filter(leads_away).is_some() {
        return Err(wrong("build_folder", "`build_folder` must be a folder name, without `/`"));
    }
    if let Some(file) = manifest.files.iter().find(leads_away) {
        return Err(wrong("files", &format!("{file:?} must be in the folder of the manifest")));
    }
    for (key, is_empty) in [
        ("role", manifest.role.is_empty() && manifest.application.is_none()),
        ("versions", manifest.versions.is_empty()),
        ("run", manifest.run.is_empty()),
        ("find", manifest.releases.as_ref().is_some_and(|releases| releases.find.is_empty())),
    ] {
        if is_empty {
            return Err(wrong(key, &format!("`{key}` is empty")));
        }
    }
    if let Some(api) =
        manifest.application.iter().flat_map(|one| &one.needs).find(|api| crate::api::named(api).is_none())
    {
        return Err(wrong("needs", &format!("`needs` has {api:?}, which is no API")));
    }
    if manifest.releases.is_some() && manifest.build_folder.is_some() {
        return Err(wrong("[releases]", "each release needs a build folder of its own: remove `build_folder`"));
    }
    // A version is also used as a folder name.
    if manifest.versions.iter().any(|version| version.contains('/') || version == "..") {
        return Err(wrong("versions", "a version must not contain `/` or be `..`"));
    }
    if let Some(version) = manifest.default.iter().find(|version| !manifest.versions.contains(version)) {
        return Err(wrong("default", &format!("`default` has {version:?}, which `versions` lacks")));
    }
    if let Some((Cluster { nodes, .. }, peer)) = manifest.cluster.as_ref().zip(manifest.as_cluster()) {
        let unbuilt = peer.versions.iter().any(|version| !manifest.versions.contains(version));
        for (is_wrong, what) in [
            (!manifest.role.contains(&Role::Broker), "only a broker can have a cluster"),
            (!(2..=NODES).contains(nodes), &format!("a cluster has 2 to {NODES} `nodes`")),
            (peer.versions.is_empty() || unbuilt, "the `versions` of a cluster must be some of the broker's"),
            (peer.run.is_empty(), "`run` is empty"),
            (peer.files.iter().any(|file| leads_away(&file)), "`files` must be in the folder of the manifest"),
        ] {
            if is_wrong {
                return Err(wrong("[cluster]", what));
            }
        }
    }
    Ok(manifest)
}

/// Finds the checkout of this repository that contains the working directory. Falls back to the checkout in which this
/// binary was built, unless the binary was installed elsewhere.
pub fn checkout() -> Option<PathBuf> {
    let is_one = |folder: &Path| folder.join("adapters").is_dir() && folder.join("vectors/rules.json").is_file();
    let here = std::env::current_dir().ok()?;
    if let Some(found) = here.ancestors().find(|folder| is_one(folder)) {
        return Some(found.to_path_buf());
    }
    let built_in = Path::new(env!("CARGO_MANIFEST_DIR")).parent()?.parent()?;
    let is_inside = std::env::current_exe().is_ok_and(|program| program.starts_with(built_in));
    // Cargo sets this variable for `run` and `test`, wherever the target folder is.
    let is_by_cargo = std::env::var_os("CARGO_MANIFEST_DIR").is_some_and(|folder| {
        ["harness", "xtask"].iter().any(|own| Path::new(&folder).starts_with(built_in.join(own)))
    });
    (is_one(built_in) && (is_inside || is_by_cargo)).then(|| built_in.to_path_buf())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Creates a temporary folder with a manifest in a subfolder.
    fn outside(text: &str) -> tempfile::TempDir {
        let outside = tempfile::tempdir().unwrap();
        std::fs::create_dir(outside.path().join("mine")).unwrap();
        std::fs::write(outside.path().join("mine").join(FILE), text).unwrap();
        outside
    }

    const MINE: &str =
        "name = \"mine\"\nrole = [\"codec\"]\nlanguage = \"c\"\nversions = [\"1\"]\nrun = [\"{dir}/run\"]\n";

    #[test]
    fn a_peer_from_outside_is_one_more() {
        let folder = outside(MINE);
        // Both the parent folder and the peer's own folder are accepted.
        for named in [folder.path().to_owned(), folder.path().join("mine")] {
            let all = manifests(&[named]).unwrap();
            assert_eq!(all.len(), manifests(&[]).unwrap().len() + 1);
            let mine = all.iter().find(|manifest| manifest.name == "mine").unwrap();
            assert!(mine.home.as_ref().unwrap().folder.ends_with("mine"));
        }
    }

    #[test]
    fn a_cluster_is_a_peer_of_its_own_with_the_build_of_its_broker() {
        let text = MINE.replace("codec", "broker") + "[cluster]\nnodes = 3\nrun = [\"node\"]\n";
        let folder = outside(&text);
        let all = manifests(&[folder.path().to_owned()]).unwrap();
        let [single, cluster] = ["mine", "mine-cluster"].map(|name| all.iter().find(|one| one.name == name).unwrap());
        assert_eq!([single.nodes_and_processes(), cluster.nodes_and_processes()], [(1, 1), (3, 3)]);
        assert_eq!([&single.run[0], &cluster.run[0]], ["{dir}/run", "node"]);
        let build = |manifest: &Manifest| manifest.home.as_ref().unwrap().build_folder(manifest, "1");
        assert_eq!(build(single), build(cluster));
        for (to, what) in [("nodes = 1", "2 to 9"), ("nodes = 3\nversions = [\"2\"]", "some of the broker's")] {
            let wrong = outside(&text.replace("nodes = 3", to));
            assert!(manifests(&[wrong.path().to_owned()]).unwrap_err().to_string().contains(what), "{to}");
        }
    }

    #[test]
    fn a_broken_manifest_is_an_error_with_file_and_line() {
        for (from, to, line, what) in [
            ("language", "langauge", 3, "unknown field `langauge`"),
            ("[\"codec\"]", "[\"codex\"]", 2, "unknown variant `codex`"),
            ("[\"1\"]", "[]", 4, "`versions` is empty"),
            ("[\"1\"]", "[\"../../1\"]", 4, "a version must not contain `/`"),
            ("\"mine\"", "\"mi@ne\"", 1, "must not contain `@`"),
            ("run = ", "build_folder = \"../x\"\nrun = ", 5, "without `/`"),
            ("run = ", "files = [\"../x\"]\nrun = ", 5, "must be in the folder"),
            ("run\"]\n", "run\"]\n[cluster]\nnodes = 3\n", 6, "only a broker can have a cluster"),
            ("run = ", "requires = [\"jdk\"]\nrun = ", 5, "`requires` has \"jdk\": give one of c, "),
            ("run = ", "requires = [{ tool = \"a\", arg = [] }]\nrun = ", 5, "unknown field `arg`"),
            ("run = ", "default = [\"2\"]\nrun = ", 5, "`default` has \"2\""),
        ] {
            let folder = outside(&MINE.replace(from, to));
            let error = format!("{:#}", manifests(&[folder.path().to_owned()]).unwrap_err());
            assert!(error.contains(&format!("mine/{FILE}:{line}: ")) && error.contains(what), "{error}");
        }
        let taken = outside(&MINE.replace("mine", "kmsg"));
        let error = manifests(&[taken.path().to_owned()]).unwrap_err().to_string();
        assert!(error.starts_with("two peers are called \"kmsg\""), "{error}");
        let empty = tempfile::tempdir().unwrap();
        assert!(manifests(&[empty.path().to_owned()]).is_err());
    }
}
