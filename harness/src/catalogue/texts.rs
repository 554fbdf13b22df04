//! The files from which a catalogue is loaded.

use std::path::{Path, PathBuf};

use anyhow::anyhow;
use cases::ledger::{self, Ledger};
use cases::{HowMany, kebab};
use sha2::{Digest, Sha256};

use crate::codecs::Files;
use base::case::bundled::{text, texts};
use base::case::{file, repeated_keys};
use base::pattern::Patterns;
use base::{api, files, output};
use clients::sessions;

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

    /// The same with the case files of further folders.
    pub(super) fn with_folders(folders: &[PathBuf]) -> anyhow::Result<Texts<'static>> {
        let mut texts = Texts::bundled();
        folders.iter().try_for_each(|folder| texts.add(folder)).map(|()| texts)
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
    pub(super) fn without_few(mut self, wanted: fn(&str) -> bool) -> Texts<'t> {
        let mut is_head = true;
        self.derived.retain(|section| {
            let message = ledger::message(section);
            std::mem::take(&mut is_head) || api::codec_cases(message) != HowMany::Few || wanted(message)
        });
        self
    }

    /// Keeps only the files whose case ids could match `patterns`.
    pub fn with_ids_like(mut self, patterns: &Patterns) -> Texts<'t> {
        let can = |start: &str| patterns.may_match(start);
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
            patterns.takes_all(&format!("{role}/"))
                || known().is_none_or(|api| can(&format!("{role}/{}/", kebab(&api))))
        };
        self.broker.retain(|(_, text)| in_file("broker", text));
        self.client.retain(|(_, text)| in_file("client", text));
        self
    }

    /// The codec cases.
    pub(super) fn files(&self) -> anyhow::Result<Files<'t>> {
        let ledger = Ledger::parse(&self.derived).map_err(|what| anyhow!("{}: {what}", ledger::FILE))?;
        Ok(Files::read(&self.codec).with_derived(ledger))
    }

    /// The hash that identifies these cases and definitions.
    pub(super) fn sha256(&self) -> String {
        let mut digest = Sha256::new();
        let parts = [&self.codec, &self.broker, &self.client].into_iter().flatten().copied();
        let rest = [("rules.json", self.rules), ("sources.json", self.sources), ("apis.toml", api::TEXT)];
        // Derived cases are code, but ids.txt has their hashes.
        let rest = rest
            .into_iter()
            .chain([sessions::FILE, "ids.txt", "invariants.toml", "preconditions.toml"].map(|file| (file, text(file))));
        let contract = [
            "contract/answers.txt",
            "contract/codes.txt",
            "contract/trials.txt",
            "contract/notes.toml",
            "contract/freedoms.toml",
        ];
        let rest = rest.chain(contract.map(|file| (file, text(file))));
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

    /// An error for each file with a key that is given twice. Loading reports the errors of syntax.
    pub(super) fn repeated_keys(&self) -> Vec<String> {
        let folders = [("codec/", &self.codec), ("broker/", &self.broker), ("client/", &self.client)];
        let files = folders
            .into_iter()
            .flat_map(|(folder, files)| files.iter().map(move |(name, text)| (format!("{folder}{name}"), *text)));
        let files =
            [("rules.json".to_owned(), self.rules), ("sources.json".to_owned(), self.sources)].into_iter().chain(files);
        let twice = |(file, text): (String, &str)| {
            let error = repeated_keys::given_once(text).err().filter(serde_json::Error::is_data)?;
            Some(format!("{file}: {error}"))
        };
        files.filter_map(twice).collect()
    }
}
