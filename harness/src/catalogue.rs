//! Loads the cases of all three roles, both bundled and from external folders.

pub(crate) mod earlier;
#[cfg(test)]
mod next_release;
mod sent;

use crate::codecs::{self, Files, Vector, Vectors};
use anyhow::anyhow;
use base::case::bundled::{text, texts};
use base::case::{Lint, cite, file, repeated_keys};
use base::parallel::locked;
use base::pattern::{alternatives, is_glob, literal_start};
use base::rows::{Aspect, CaseInfo, Level, Outcome, Role};
use base::{api, files, output};
use brokers::generate::in_settings::Extent;
use brokers::generate::{harmless, oracle, tables};
use brokers::releases;
use brokers::stress;
use cases::{
    HowMany, kebab,
    ledger::{self, Ledger},
};
use clients::calls::{ClientCase, derived};
use clients::sessions;
use clients::sessions::SessionCase;
use codec::{ApiVersion, Protocol};
use serde_json::Value as Json;
use sha2::{Digest, Sha256};
use std::collections::{BTreeMap, HashMap};
use std::path::{Path, PathBuf};
use std::sync::{LazyLock, Mutex};

/// The written session cases, by [`Catalogue::sha256`]. Callers can build [`Catalogue`] as a literal, so it gains no field.
static WRITTEN_SESSIONS: Mutex<BTreeMap<String, &[SessionCase]>> = Mutex::new(BTreeMap::new());

/// All cases, loaded and linted.
pub struct Catalogue {
    /// Codec cases, one per version.
    pub vectors: Vectors,
    /// Broker cases.
    pub brokers: Vec<brokers::Case>,
    /// Client cases.
    pub clients: Vec<ClientCase>,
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

/// The contents of the files in `vectors/`.
#[derive(Clone)]
pub struct Texts<'t> {
    /// `rules.json`.
    pub rules: &'t str,
    /// `sources.json`.
    pub sources: &'t str,
    /// `citations.txt`.
    pub citations: &'t str,
    /// Head and sections of `derived.txt`.
    pub derived: Vec<&'t str>,
    /// Name and text of each file in `codec`.
    pub codec: Vec<(&'t str, &'t str)>,
    /// Name and text of each file in `broker`.
    pub broker: Vec<(&'t str, &'t str)>,
    /// Name and text of each file in `client`.
    pub client: Vec<(&'t str, &'t str)>,
}

/// Whether the patterns could match an id with this start. No pattern stands for all ids.
fn may_match(patterns: &[String], start: &str) -> bool {
    let is_near = |literal: &str| start.starts_with(literal) || literal.starts_with(start);
    let has_near = |pattern: &String| alternatives(pattern).iter().any(|one| is_near(literal_start(one)));
    patterns.is_empty() || patterns.iter().any(|pattern| is_near(literal_start(pattern)) && has_near(pattern))
}

fn described(lints: Vec<Lint>) -> Vec<String> {
    lints.iter().map(Lint::to_string).collect()
}

impl<'t> Texts<'t> {
    /// The files that are compiled in.
    pub fn bundled() -> Texts<'static> {
        Texts {
            rules: text("rules.json"),
            sources: text("sources.json"),
            citations: text("citations.txt"),
            derived: ledger::split(text(ledger::FILE)).collect(),
            codec: texts("codec"),
            broker: texts("broker"),
            client: texts("client"),
        }
    }

    /// Adds the case files of a folder that is laid out like `vectors/`. The error names the folder or file.
    fn add(&mut self, folder: &Path) -> anyhow::Result<()> {
        let found = self.codec.len() + self.broker.len() + self.client.len();
        for (role, files) in [("codec", &mut self.codec), ("broker", &mut self.broker), ("client", &mut self.client)] {
            let mut paths: Vec<PathBuf> =
                std::fs::read_dir(folder.join(role)).into_iter().flatten().flatten().map(|file| file.path()).collect();
            paths.retain(|path| path.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("json")));
            paths.sort();
            for path in paths {
                let text = files::read_text(&path).map_err(|error| anyhow!("{}: {error}", path.display()))?;
                if let Some(error) = repeated_keys::given_once(&text).err().filter(serde_json::Error::is_data) {
                    output::tell(show::text::visible_line(&format!("warning: {}: {error}", path.display())));
                }
                let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
                // Leaking is fine: a command loads its cases once and needs them until it exits.
                files.push((name.leak(), text.leak()));
            }
        }
        match self.codec.len() + self.broker.len() + self.client.len() > found {
            true => Ok(()),
            false => Err(anyhow!("{}: found no codec/*.json, broker/*.json or client/*.json", folder.display())),
        }
    }

    /// Drops the derived codec cases of APIs that have only a few, unless their message is `wanted`.
    fn without_few(mut self, wanted: fn(&str) -> bool) -> Texts<'t> {
        let mut is_head = true;
        self.derived.retain(|section| {
            let message = ledger::message(section);
            std::mem::take(&mut is_head) || api::codec_cases(message) != HowMany::Few || wanted(message)
        });
        self
    }

    /// Keeps only the files whose case ids could match `patterns`, or all files if `patterns` is empty. Adds the
    /// matching generated broker and client cases.
    pub(crate) fn with_ids_like(mut self, patterns: &[String]) -> Texts<'t> {
        let can = |start: &str| may_match(patterns, start);
        // A file that is not named after a message is kept, so that loading reports the error.
        let message = |(name, _): (&str, &str)| kebab(name.trim_start_matches("payloads/").trim_end_matches(".json"));
        let messages: Vec<String> =
            definitions::bundled_texts().chain(definitions::payload_texts()).map(message).collect();
        self.codec.retain(|(file, _)| {
            let name = file.trim_end_matches(".json");
            can(&format!("codec/{name}/")) || !messages.iter().any(|message| message == name)
        });
        let mut is_head = true;
        self.derived.retain(|section| {
            std::mem::take(&mut is_head) || can(&format!("codec/{}/", kebab(ledger::message(section))))
        });
        // An API may have several files. A file without a known API is kept, so that loading reports the error.
        let in_file = |role: &str, text: &str| {
            let known = || file::api(text).filter(|api| api::named(api).is_some());
            patterns.is_empty() || known().is_none_or(|api| can(&format!("{role}/{}/", kebab(&api))))
        };
        self.broker.retain(|(_, text)| in_file("broker", text));
        self.broker.extend(harmless::files(|api| can(&format!("broker/{api}/"))));
        self.client.retain(|(_, text)| in_file("client", text));
        self.client.extend(derived::files(|api| can(&format!("client/{api}/"))));
        self
    }

    /// Adds the cells of the broker tables and the sequences of the oracle that match `patterns`. Loading all of them takes
    /// a second.
    fn with_cells(mut self, patterns: &[String], extent: Extent) -> Texts<'t> {
        let matches = |pattern: &String, id: &str| {
            id.starts_with(literal_start(pattern)) && (!is_glob(pattern) || base::pattern::matches(pattern, id))
        };
        let select = |id: &str| patterns.is_empty() || patterns.iter().any(|pattern| matches(pattern, id));
        if tables::apis().any(|api| may_match(patterns, &format!("broker/{}/", kebab(api)))) {
            self.broker.extend(tables::files(extent, select));
            self.broker.extend(oracle::files(select));
        }
        self
    }

    /// Loads the written session cases, for [`Catalogue::sessions`].
    fn load_sessions(&self, protocol: &Protocol) -> Result<(), Vec<String>> {
        let written = sessions::load(&self.client, protocol).map_err(described)?;
        if !written.is_empty() {
            locked(&WRITTEN_SESSIONS).entry(self.sha256()).or_insert_with(|| written.leak());
        }
        Ok(())
    }

    /// The codec cases.
    fn files(&self) -> anyhow::Result<Files<'t>> {
        let ledger = Ledger::parse(&self.derived).map_err(|what| anyhow!("{}: {what}", ledger::FILE))?;
        Ok(Files::read(&self.codec).with_derived(ledger))
    }

    /// The hash that identifies these cases and definitions.
    fn sha256(&self) -> String {
        let mut digest = Sha256::new();
        let parts = [&self.codec, &self.broker, &self.client].into_iter().flatten().copied();
        let rest = [("rules.json", self.rules), ("sources.json", self.sources), ("apis.toml", api::TEXT)];
        // Derived cases are code, but ids.txt has their hashes.
        let rest = rest
            .into_iter()
            .chain([sessions::FILE, "ids.txt", "invariants.toml", "choices.toml"].map(|file| (file, text(file))));
        // An erratum changes certificates, and `verify` demands an equal one only if this hash is equal.
        let rest = rest.chain(base::case::bundled::texts_of_type("profiles", "toml"));
        let definitions: Vec<(&str, &str)> = definitions::bundled_texts().chain(definitions::payload_texts()).collect();
        let derived = self.derived.iter().map(|section| (ledger::FILE, *section));
        for (name, text) in definitions.into_iter().chain(rest).chain(derived).chain(parts) {
            // Lengths first, so that no text can run into the next.
            digest.update((name.len() as u64).to_be_bytes());
            digest.update(name);
            digest.update((text.len() as u64).to_be_bytes());
            digest.update(text);
        }
        codec::hex(&digest.finalize())
    }

    /// All JSON files, with their paths in `vectors/`.
    fn json(&self) -> impl Iterator<Item = (String, &'t str)> {
        let folders = [("codec/", &self.codec), ("broker/", &self.broker), ("client/", &self.client)];
        let files = folders
            .into_iter()
            .flat_map(|(folder, files)| files.iter().map(move |(name, text)| (format!("{folder}{name}"), *text)));
        [("rules.json".to_owned(), self.rules), ("sources.json".to_owned(), self.sources)].into_iter().chain(files)
    }

    /// Loads all cases with more lints than a run applies: duplicate keys, long hex that could be a recipe, and invalid
    /// or unused citations. Also returns the content that identifies each case. See [`codecs::Files::contents`] and
    /// [`brokers::contents`].
    pub fn lint(&self, protocol: &Protocol) -> Result<(Catalogue, BTreeMap<String, String>), Vec<String>> {
        // Syntax errors are reported with their location when the file is loaded.
        let twice = |(file, text): (String, &str)| {
            let error = repeated_keys::given_once(text).err().filter(serde_json::Error::is_data)?;
            Some(format!("{file}: {error}"))
        };
        let twice: Vec<String> = self.json().filter_map(twice).collect();
        if !twice.is_empty() {
            return Err(twice);
        }
        let files = self
            .files()
            .map_err(|error| vec![error.to_string()])?
            .with_unrecorded(&definitions::with_payloads(protocol).collect::<Vec<_>>());
        self.load_sessions(protocol)?;
        let sha256 = self.sha256();
        let cases = Catalogue::load(
            protocol,
            &self.clone().with_ids_like(&[]).with_cells(&[], Extent::All),
            &files,
            false,
            Box::new(|| sha256),
        )?;
        let mut lints: Vec<String> = files.overlong().iter().map(ToString::to_string).collect();
        let listed = cases.list_with_load();
        let cited = listed.iter().flat_map(|case| &case.info.cite);
        let cited = cited.chain(releases::all().iter().flat_map(|change| &change.cite)).map(String::as_str).collect();
        lints.extend(cite::lints(self.citations, &cited));
        let contents = || {
            let mut contents = files.contents()?;
            contents.append(&mut codecs::rule_contents(self.rules)?);
            contents.append(&mut file::contents("broker", &self.broker)?);
            contents.append(&mut file::contents("broker", &tables::files(Extent::All, |_| true))?);
            contents.append(&mut file::contents("broker", &oracle::files(|_| true))?);
            contents.append(&mut file::contents("client", &self.client)?);
            contents.append(&mut sessions::contents());
            // Their checkers are code, so only the ids are recorded.
            for (role, stress::Anomaly { slug, .. }) in stress::in_roles() {
                contents.insert(format!("{}/stress/{slug}", role.name()), base::case::ids::hash((*slug).into()));
            }
            Ok::<_, String>(contents)
        };
        match contents() {
            Ok(contents) if lints.is_empty() => Ok((cases, contents)),
            Ok(_) => Err(lints),
            Err(what) => Err(vec![what]),
        }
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

    /// Loads the cases of a selection, and perhaps others of the same APIs. Each error names its file and place.
    pub fn select(Selection { patterns, outside, sample }: &Selection) -> Result<Catalogue, Vec<String>> {
        let (protocol, mut texts) = (definitions::bundled(), Texts::bundled());
        for folder in outside {
            texts.add(folder).map_err(|error| vec![error.to_string()])?;
        }
        if may_match(patterns, "client/") || !outside.is_empty() {
            texts.load_sessions(protocol)?;
        }
        let all = texts.clone();
        let texts = texts.with_ids_like(patterns);
        let texts = match sample {
            Sample::All => texts.with_cells(patterns, Extent::All),
            Sample::Run => texts.without_few(api::is_everyday).with_cells(patterns, Extent::Sample),
            Sample::Small => texts.without_few(|_| false).with_cells(patterns, Extent::Sample),
            Sample::Comparable => texts,
        };
        let files = texts.files().map_err(|error| vec![error.to_string()])?;
        // A test lints the bundled cases.
        Catalogue::load(protocol, &texts, &files, outside.is_empty(), Box::new(move || all.sha256()))
    }

    fn load(
        protocol: &Protocol,
        texts: &Texts,
        files: &Files,
        linted: bool,
        sha256: Box<dyn FnOnce() -> String + Send + Sync>,
    ) -> Result<Catalogue, Vec<String>> {
        let vectors = Vectors::load(protocol, texts.rules, texts.sources, files).map_err(described)?;
        let (brokers, clients): (fn(&_, &_) -> _, fn(&_, &_) -> _) = match linted {
            true => (brokers::load_linted, clients::calls::load_linted),
            false => (brokers::load, clients::calls::load),
        };
        let brokers = brokers(&texts.broker, protocol).map_err(described)?;
        let clients = clients(&texts.client, protocol).map_err(described)?;
        Ok(Catalogue { vectors, brokers, clients, sha256: LazyLock::new(sha256) })
    }

    /// The ids of cases as they were recorded, `vectors/ids.txt`.
    pub fn bundled_ids() -> &'static str {
        text("ids.txt")
    }

    /// The session cases, generated and written.
    pub(crate) fn sessions(&self) -> impl Iterator<Item = &'static SessionCase> + use<> {
        // Most runs have no written one, and need not wait for the hash.
        let written =
            locked(&WRITTEN_SESSIONS).iter().find(|(hash, _)| **hash == *self.sha256).map(|(_, cases)| *cases);
        sessions::all().iter().chain(written.unwrap_or_default())
    }

    /// Every case at every version, by id.
    pub fn list(&self) -> Vec<Listed> {
        let vectors = self.vectors.cases.iter().map(|case| Listed {
            id: case.id.clone(),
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

    /// Gives the rows of earlier releases the aspect that their cases have today.
    pub(crate) fn add_aspects<'o>(&self, outcomes: impl IntoIterator<Item = &'o mut Outcome>) {
        let inputs = self.inputs();
        for outcome in outcomes.into_iter().filter(|outcome| outcome.aspect.is_none()) {
            let of_successor = || inputs.get(&base::case::history::successor(&outcome.case)?.to_string());
            outcome.input = inputs.get(&outcome.case).or_else(of_successor).map(|input| (*input).to_owned());
            outcome.aspect = Some(Aspect::of(outcome.input.as_deref()));
        }
    }

    /// The description of each case, by id.
    pub fn infos(&self) -> BTreeMap<String, CaseInfo> {
        self.list_with_load().into_iter().map(|case| (case.id, case.info)).collect()
    }

    /// The JSON source of a broker or client case.
    pub fn raw(&self, case: &Listed) -> Option<Json> {
        self.raw_with(case, &[])
    }

    /// Like [`Catalogue::raw`], also for a case in the folders `outside`.
    pub(crate) fn raw_with(&self, case: &Listed, outside: &[PathBuf]) -> Option<Json> {
        let is_it =
            |one: &&SessionCase| one.head.versions.contains(case.version) && one.head.id(case.version) == case.id;
        if let Some(session) = self.sessions().find(is_it) {
            return Some(session.to_json());
        }
        let (id, mut texts) = (std::slice::from_ref(&case.id), Texts::bundled());
        outside.iter().try_for_each(|folder| texts.add(folder)).ok()?;
        let texts = texts.with_ids_like(id).with_cells(id, Extent::All);
        let texts = if case.role == Role::Broker { texts.broker } else { texts.client };
        let slug = case.id.rsplit('/').next()?;
        texts.into_iter().find_map(|(_, text)| {
            let file: Json = serde_json::from_str(text).ok()?;
            let of_api = file["api"] == case.api;
            let has_version = |json: &Json| {
                let versions = json["versions"].as_str().and_then(|text| text.parse::<codec::VersionRange>().ok());
                versions.is_some_and(|versions| versions.contains(case.version))
            };
            let found =
                file["cases"].as_array()?.iter().find(|json| of_api && json["id"] == slug && has_version(json))?;
            Some(found.clone())
        })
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
        let all = Catalogue::select(&Selection::of(Sample::All)).unwrap().list();
        let musts = all.iter().filter(|case| case.level == Level::Must);
        let bare: Vec<&str> = musts.filter(|case| case.info.basis.is_none()).map(|case| &*case.id).collect();
        assert!(bare.is_empty(), "give `stated` or `harm` to {} cases: {:#?}", bare.len(), &bare[..bare.len().min(40)]);
    }

    #[test]
    fn only_random_damage_is_left_for_the_last_kind_of_input() {
        let inputs = Catalogue::select(&Selection::of(Sample::All)).unwrap().inputs();
        let others = inputs.iter().filter(|(id, input)| **input == "other" && !id.contains("/malformed-requests"));
        let others = Vec::from_iter(others.map(|(id, _)| id).take(40));
        assert!(others.is_empty(), "add these cases to vectors/robustness.toml: {others:#?}");
    }

    #[test]
    fn a_pattern_loads_the_files_that_can_have_such_ids_and_finds_what_all_of_them_have() {
        let all = Catalogue::select(&Selection::of(Sample::All)).unwrap().list();
        // The handwritten files, plus the one generated for the API.
        let of_api = |(_, text): &&(&str, &str)| file::api(text).as_deref() == Some("ApiVersions");
        let broker = Texts::bundled().broker.iter().filter(of_api).count() + 1;
        let client = Texts::bundled().client.len() + derived::files(|_| true).len();
        for (pattern, files) in
            [("broker/api-versions/*", broker), ("client/*/v1/*", client), ("codec/metadata-re*", 2)]
        {
            let pattern = [pattern.to_owned()];
            let texts = Texts::bundled().with_ids_like(&pattern);
            let loaded = texts.codec.len() + texts.broker.len() + texts.client.len();
            assert_eq!(loaded, files, "{pattern:?}");
            let globs = base::pattern::Globs::new(&pattern).unwrap();
            let ids = |list: &[Listed]| -> Vec<String> {
                list.iter().map(|case| case.id.clone()).filter(|id| globs.matches(id)).collect()
            };
            let found = ids(&Catalogue::select(&Selection::like(&pattern)).unwrap().list());
            assert!(!found.is_empty() && found == ids(&all), "{pattern:?}");
        }
        let of_any_role = Texts::bundled().with_ids_like(&["*/metadata*".to_owned()]);
        assert_eq!(of_any_role.codec.len(), Texts::bundled().codec.len());
    }

    #[test]
    fn each_known_deviation_is_about_cases_that_there_are() {
        let list = Catalogue::select(&Selection::of(Sample::Run)).unwrap().list_with_load();
        // A list of checks may have those that no default run has.
        let list = [list, Catalogue::select(&Selection::like(["broker/**"])).unwrap().list()].concat();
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
                let wrong = entry.lint(list.iter().map(|case| case.id.as_str()));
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
