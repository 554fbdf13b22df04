//! Loads the cases of all three roles, both bundled and from external folders.

pub(crate) mod earlier;
mod ledger;
#[cfg(test)]
mod next_release;
mod texts;

pub use self::texts::Texts;
use crate::codecs::{Files, Vector, Vectors};
use base::api;
use base::case::{Lint, cite, file};
use base::parallel::{beside, cores, in_parts};
use base::pattern::Patterns;
use base::rows::{CaseInfo, CheckId, Level, Origin, Role};
use brokers::case::Source;
use brokers::generate::tables::harmless;
use brokers::generate::{self, Extent, Wanted};
use brokers::{releases, stress};
use cases::kebab;
use clients::calls::{self, ClientCase, derived};
use clients::sessions::{self, SessionCase};
use codec::{ApiVersion, Protocol, VersionRange};
use contract::Dialect;
use serde_json::{Value as Json, json};
use std::collections::{BTreeMap, HashMap};
use std::path::PathBuf;
use std::sync::LazyLock;

/// All cases, loaded and linted.
pub struct Catalogue {
    /// Codec cases, one per version.
    pub vectors: Vectors,
    /// Broker cases.
    pub brokers: Vec<brokers::Case>,
    /// Client cases.
    pub clients: Vec<ClientCase>,
    /// The sessions that files have.
    written_sessions: &'static [SessionCase],
    /// The other sessions of the selection.
    generated_sessions: &'static [SessionCase],
    /// SHA-256 over definitions and all cases, loaded or not, in hex.
    pub sha256: LazyLock<String, Box<dyn FnOnce() -> String + Send + Sync>>,
}

/// The cases that a command needs.
#[derive(Clone, Debug, Default)]
pub struct Selection {
    /// Ids or globs. Without any, each id matches.
    pub patterns: Vec<String>,
    /// Folders with further cases, each laid out like `vectors/`.
    pub outside: Vec<PathBuf>,
    /// The part of the generated cases.
    pub sample: Sample,
}

/// Which of the generated cases a selection has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Sample {
    /// Each one.
    #[default]
    All,
    /// Those of a default run. It has a sample of the broker cases in other settings and of the variations. Of the messages
    /// with only a few derived codec cases, it has the everyday ones.
    Run,
    /// The same without any of those messages.
    Small,
    /// No broker case of a table, and none that is derived from another. Those check each answer themselves, so
    /// `diff-brokers` has nothing to add.
    Comparable,
}

impl Selection {
    /// Each bundled case that matches one of these ids or globs.
    pub fn like(patterns: impl IntoIterator<Item = impl AsRef<str>>) -> Selection {
        let patterns = patterns.into_iter().map(|pattern| pattern.as_ref().to_owned()).collect();
        Selection { patterns, ..Selection::default() }
    }

    /// The bundled cases of a sample.
    pub fn of(sample: Sample) -> Selection {
        Selection { sample, ..Selection::default() }
    }
}

/// A case as `list` and the reports show it.
#[derive(Clone, Debug)]
pub struct Listed {
    /// Its id.
    pub id: String,
    /// Where it comes from.
    pub origin: Origin,
    /// Its role.
    pub role: Role,
    /// The API it is about.
    pub api: String,
    /// The version.
    pub version: ApiVersion,
    /// How binding it is.
    pub level: Level,
    /// Requirement and citations.
    pub info: CaseInfo,
}

fn described(lints: Vec<Lint>) -> Vec<String> {
    lints.iter().map(Lint::to_string).collect()
}

/// The generated broker cases of a sample that may match `patterns`.
fn broker_sources(protocol: &Protocol, patterns: &Patterns, sample: Sample) -> Vec<Source> {
    let of_extent = |extent| generate::sources(&Wanted { extent, patterns });
    let mut sources = harmless::sources(protocol, patterns);
    sources.extend(match sample {
        Sample::All => of_extent(Extent::All),
        Sample::Run | Sample::Small => of_extent(Extent::Sample),
        Sample::Comparable => Vec::new(),
    });
    sources
}

/// What a catalogue is made of.
struct Parts<'p> {
    protocol: &'static Protocol,
    texts: &'p Texts<'p>,
    codec: &'p Files<'p>,
    patterns: &'p Patterns,
    sample: Sample,
    /// A test lints the bundled cases, so a run need not.
    is_linted: bool,
}

impl Parts<'_> {
    fn load(&self, sha256: Box<dyn FnOnce() -> String + Send + Sync>) -> Result<Catalogue, Vec<String>> {
        let Parts { protocol, texts, patterns, .. } = *self;
        let vectors = || Vectors::load(protocol, texts.rules, texts.sources, self.codec);
        let (vectors, (clients, brokers)) = beside(vectors, || (self.clients(), self.brokers()));
        Ok(Catalogue {
            vectors: vectors.map_err(described)?,
            brokers: brokers.map_err(described)?,
            clients: clients.map_err(described)?,
            // Leaking is fine: a command loads its cases once and needs them until it exits.
            written_sessions: sessions::load(&texts.client, protocol).map_err(described)?.leak(),
            generated_sessions: sessions::like(patterns),
            sha256: LazyLock::new(sha256),
        })
    }

    fn clients(&self) -> Result<Vec<ClientCase>, Vec<Lint>> {
        let derived = derived::files(self.protocol, |api| self.patterns.may_match(&format!("client/{api}/")));
        let load = if self.is_linted { calls::load_linted } else { calls::load };
        load(&[&self.texts.client[..], &derived].concat(), self.protocol)
    }

    fn brokers(&self) -> Result<Vec<brokers::Case>, Vec<Lint>> {
        let protocol = self.protocol;
        let load = if self.is_linted { brokers::load_linted } else { brokers::load };
        let mut cases = load(&self.texts.broker, protocol)?;
        let (sources, written) = (broker_sources(protocol, self.patterns, self.sample), cases.len());
        let parts = Vec::from_iter(sources.chunks(sources.len().div_ceil(cores()).max(100)));
        let load = |part: usize| Vec::from_iter(parts[part].iter().map(|source| source.load(protocol)));
        for case in in_parts(parts.len(), load).into_iter().flatten() {
            cases.push(case.map_err(|lint| vec![lint])?);
        }
        let unlinted = cases[written..].iter().filter(|_| !self.is_linted);
        let lints = Vec::from_iter(unlinted.flat_map(|case| case.lints(protocol)).chain(file::duplicates(&cases)));
        if lints.is_empty() { Ok(cases) } else { Err(lints) }
    }
}

impl Texts<'_> {
    /// Loads all cases with more lints than a run applies: duplicate keys, long hex that could be a recipe, and invalid
    /// or unused citations.
    pub fn lint(&self) -> Result<Catalogue, Vec<String>> {
        let (protocol, twice) = (definitions::bundled(), self.repeated_keys());
        if !twice.is_empty() {
            return Err(twice);
        }
        let specs = Vec::from_iter(definitions::with_payloads(protocol));
        let codec = &self.files().map_err(|error| vec![error.to_string()])?.with_unrecorded(&specs);
        let (sha256, patterns) = (self.sha256(), &Patterns::default());
        let parts = Parts { protocol, texts: self, codec, patterns, sample: Sample::All, is_linted: false };
        let cases = parts.load(Box::new(|| sha256))?;
        let listed = cases.list_with_load();
        let cited = listed.iter().flat_map(|case| &case.info.cite);
        let cited = cited.chain(releases::all().iter().flat_map(|change| &change.cite)).map(String::as_str).collect();
        let lints = [described(codec.overlong()), cite::lints(self.citations, &cited)].concat();
        if lints.is_empty() { Ok(cases) } else { Err(lints) }
    }
}

impl Catalogue {
    /// The bundled cases of [`Sample::Small`], loaded once. Many tests need them.
    pub fn shared() -> &'static Catalogue {
        static CASES: LazyLock<Catalogue> = LazyLock::new(|| {
            Catalogue::select(&Selection::of(Sample::Small)).unwrap_or_else(|lints| panic!("{}", lints.join("\n")))
        });
        &CASES
    }

    /// Each bundled case, loaded once.
    #[cfg(test)]
    pub(crate) fn all() -> &'static Catalogue {
        static ALL: LazyLock<Catalogue> = LazyLock::new(|| Catalogue::select(&Selection::default()).unwrap());
        &ALL
    }

    /// Loads the cases of a selection, and perhaps others of the same APIs. Each error names its file and place.
    pub fn select(Selection { patterns, outside, sample }: &Selection) -> Result<Catalogue, Vec<String>> {
        let (all, patterns) =
            (Texts::with_folders(outside).map_err(|error| vec![error.to_string()])?, &Patterns::new(patterns));
        let texts = &match sample {
            Sample::All | Sample::Comparable => all.clone(),
            Sample::Run => all.clone().without_few(api::is_everyday),
            Sample::Small => all.clone().without_few(|_| false),
        }
        .with_ids_like(patterns);
        let codec = &texts.files().map_err(|error| vec![error.to_string()])?;
        let (protocol, is_linted) = (definitions::bundled(), outside.is_empty());
        Parts { protocol, texts, codec, patterns, sample: *sample, is_linted }.load(Box::new(move || all.sha256()))
    }

    /// The session cases, generated and written.
    pub fn sessions(&self) -> impl Iterator<Item = &'static SessionCase> + use<> {
        self.generated_sessions.iter().chain(self.written_sessions)
    }

    /// Lets the cluster of each session imitate a vendor.
    pub fn imitate(&mut self, vendor: &Dialect) {
        for sessions in [&mut self.generated_sessions, &mut self.written_sessions] {
            let cases = sessions.to_vec().leak();
            cases.iter_mut().for_each(|case| case.plan.imitate(vendor));
            *sessions = cases;
        }
    }

    /// Every case at every version, by id.
    pub fn list(&self) -> Vec<Listed> {
        let vectors = self.vectors.cases.iter().map(|case| Listed {
            id: case.id.clone(),
            origin: case.origin(),
            role: Role::Codec,
            api: case.spec.api_name().to_owned(),
            version: case.version,
            level: case.level,
            info: case.info.clone(),
        });
        let heads = self.brokers.iter().map(|case| &case.head).chain(self.clients.iter().map(|case| &case.head));
        let others = heads.chain(self.sessions().map(|case| &case.head)).flat_map(|head| {
            head.versions.iter().map(|version| Listed {
                id: head.id(version),
                origin: head.origin.clone(),
                role: head.role,
                api: head.api.clone(),
                version,
                level: head.level,
                info: head.info(),
            })
        });
        let mut list: Vec<Listed> = vectors.chain(others).collect();
        list.sort_by(|a, b| a.id.cmp(&b.id));
        list
    }

    /// Like [`Catalogue::list`], with the cases that only `stress` runs.
    pub fn list_with_load(&self) -> Vec<Listed> {
        let version = ApiVersion(0);
        let listed = |(role, one): (Role, &stress::Anomaly)| Listed {
            id: one.id_in(role),
            origin: Origin::Bundled,
            role,
            api: stress::API.to_owned(),
            version,
            level: one.level(),
            info: one.info(),
        };
        let mut list = self.list();
        list.extend(stress::in_roles().map(listed));
        list.sort_by(|a, b| a.id.cmp(&b.id));
        list
    }

    /// The kind of input of each case about robustness, by id.
    pub(crate) fn inputs(&self) -> HashMap<String, &'static str> {
        let mut inputs = HashMap::new();
        inputs.extend(self.vectors.cases.iter().filter_map(|case| Some((case.id.clone(), case.input()?))));
        let brokers = self.brokers.iter().filter_map(|case| Some((&case.head, case.input()?)));
        let clients = self.clients.iter().filter_map(|case| Some((&case.head, case.input()?)));
        for (head, input) in brokers.chain(clients) {
            inputs.extend(head.versions.iter().map(|version| (head.id(version), input)));
        }
        inputs
    }

    /// The description of each case, by id.
    pub fn infos(&self) -> BTreeMap<String, CaseInfo> {
        let mut infos = BTreeMap::from_iter(self.list_with_load().into_iter().map(|case| (case.id, case.info)));
        infos.extend(crate::app::situations::infos());
        for (case, events) in
            self.brokers.iter().map(|case| (case, case.events())).filter(|(_, all)| *all != Default::default())
        {
            for version in case.head.versions.iter() {
                infos.entry(case.head.id(version)).and_modify(|info| info.events.clone_from(&events));
            }
        }
        infos
    }

    /// A broker's or a client's case as a file would have it. `outside` are the folders of the selection.
    pub fn source(&self, case: &Listed, outside: &[PathBuf]) -> Option<Json> {
        let is_it =
            |one: &&SessionCase| one.head.versions.contains(case.version) && one.head.id(case.version) == case.id;
        if let Some(session) = self.sessions().find(is_it) {
            return Some(session.to_json());
        }
        let (protocol, id) = (definitions::bundled(), CheckId::parse(&case.id)?);
        let patterns = &Patterns::new(std::slice::from_ref(&case.id));
        let texts = Texts::with_folders(outside).ok()?.with_ids_like(patterns);
        let derived = derived::files(protocol, |api| patterns.may_match(&format!("client/{api}/")));
        let files = [texts.broker, texts.client, derived].into_iter().flatten().flat_map(file::cases_in);
        let written = files.filter(|(api, _)| kebab(api) == id.subject).flat_map(|(_, cases)| cases);
        let generated = broker_sources(protocol, patterns, Sample::All).into_iter().map(|source| json!(source));
        let versions = |json: &Json| json["versions"].as_str()?.parse::<VersionRange>().ok();
        written
            .chain(generated)
            .find(|json| json["id"] == id.name && versions(json).is_some_and(|own| own.contains(id.version)))
    }

    /// A codec case by its id.
    pub fn vector(&self, id: &str) -> Option<&Vector> {
        self.vectors.cases.iter().find(|case| case.id == id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_bundled_must_has_a_basis() {
        let all = Catalogue::all().list();
        let musts = all.iter().filter(|case| case.level == Level::Must);
        let bare: Vec<&str> = musts.filter(|case| case.info.basis.is_none()).map(|case| &*case.id).collect();
        assert!(bare.is_empty(), "give `stated` or `harm` to {} cases: {:#?}", bare.len(), &bare[..bare.len().min(40)]);
    }

    #[test]
    fn only_random_damage_is_left_for_the_last_kind_of_input() {
        let inputs = Catalogue::all().inputs();
        let others = inputs.iter().filter(|(id, input)| **input == "other" && !id.contains("/malformed-requests"));
        let others = Vec::from_iter(others.map(|(id, _)| id).take(40));
        assert!(others.is_empty(), "add these cases to vectors/robustness.toml: {others:#?}");
    }

    #[test]
    fn a_pattern_loads_the_files_that_can_have_such_ids_and_finds_what_all_of_them_have() {
        let all = Catalogue::all().list();
        let of_api = |(_, text): &&(&str, &str)| file::api(text).as_deref() == Some("ApiVersions");
        let (broker, client) = (Texts::bundled().broker.iter().filter(of_api).count(), Texts::bundled().client.len());
        for (pattern, files) in
            [("broker/api-versions/*", broker), ("client/*/v1/*", client), ("codec/metadata-re*", 2)]
        {
            let pattern = [pattern.to_owned()];
            let texts = Texts::bundled().with_ids_like(&Patterns::new(&pattern));
            let loaded = texts.codec.len() + texts.broker.len() + texts.client.len();
            assert_eq!(loaded, files, "{pattern:?}");
            let globs = base::pattern::Globs::new(&pattern).unwrap();
            let ids = |list: &[Listed]| -> Vec<String> {
                list.iter().map(|case| case.id.clone()).filter(|id| globs.matches(id)).collect()
            };
            let found = ids(&Catalogue::select(&Selection::like(&pattern)).unwrap().list());
            assert!(!found.is_empty() && found == ids(&all), "{pattern:?}");
        }
        let of_any_role = Texts::bundled().with_ids_like(&Patterns::new(&["*/metadata*".to_owned()]));
        assert_eq!(of_any_role.codec.len(), Texts::bundled().codec.len());
    }

    #[test]
    fn each_known_deviation_is_about_cases_that_there_are() {
        let list = Catalogue::select(&Selection::of(Sample::Run)).unwrap().list_with_load();
        // A list of checks may have those that no default run has.
        let list = [list, Vec::from_iter(Catalogue::all().list().into_iter().filter(|case| case.role == Role::Broker))]
            .concat();
        let mut sorted = Vec::from_iter(list.iter().map(|case| case.id.as_str()));
        sorted.sort_unstable();
        // Matching each glob against all ids takes a minute.
        let candidates = |glob: &String| {
            let start = glob.split(['*', '?', '[', '{', '!']).next().unwrap();
            let from = sorted.partition_point(|id| *id < start);
            sorted[from..from + sorted[from..].partition_point(|id| id.starts_with(start))].to_vec()
        };
        let all = base::peer::manifests(&[]).unwrap();
        let peers =
            all.iter().flat_map(|peer| peer.versions.iter().map(move |version| format!("{}@{version}", peer.name)));
        let scenarios = &crate::interop::bundled().scenarios;
        let ids = || scenarios.iter().map(|one| &*one.id).chain([crate::interop::application::SCENARIO]);
        let met: Vec<_> = peers.flat_map(|peer| ids().map(move |id| format!("{peer}/{id}"))).collect();
        for manifest in &all {
            // A cluster has the entries of its single broker, which may be about other versions.
            let own = manifest.cluster.as_ref().filter(|_| manifest.cluster_of.is_some());
            for entry in own.map_or(&manifest.known, |cluster| &cluster.known) {
                for pattern in &entry.interop {
                    let globs = base::pattern::Globs::new(std::slice::from_ref(pattern)).unwrap();
                    assert!(met.iter().any(|id| globs.matches(id)), "{}: {pattern}", manifest.name);
                }
                let wrong = entry.lint(Vec::from_iter(entry.cases.iter().flat_map(candidates)).into_iter());
                assert!(wrong.is_empty(), "{}: {}: {wrong:?}", manifest.name, entry.why);
                assert!(
                    manifest.versions.iter().any(|version| entry.is_for(version)),
                    "{}: {}",
                    manifest.name,
                    entry.version
                );
                assert!(
                    entry.proof.is_some() || entry.withholds_proof(),
                    "{}: {}: there is no proof",
                    manifest.name,
                    entry.why
                );
            }
        }
    }
}
