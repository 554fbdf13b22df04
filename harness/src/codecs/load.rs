//! Expands the codec cases of the files and of the ledger to one case per version, and lints them.

use super::{
    Allowed, Definitions, Expected, Files, Known, LeftOut, RawCase, RawFile, Rule, Source, Vector, Vectors, Why, asked,
    is_known,
};
use anyhow::{Context as _, bail};
use base::api;
use base::case::Lint;
use base::case::cite::{About, Authority};
use base::rows::{Basis, CaseInfo};
use cases::ledger::{self, Entry, Ledger};
use cases::{JsonText, Part, PartLayout, kebab, recipe};
use codec::{AbsentFields, ApiVersion, MessageKind, MessageSpec, Protocol, VersionRange};
use serde::Deserialize;
use serde_json::json;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

#[derive(Deserialize)]
struct SourcesFile {
    sources: Vec<Source>,
}

impl Vectors {
    /// Loads and lints `rules.json`, `sources.json` and the case files.
    pub fn load(protocol: &Protocol, rules: &str, sources: &str, files: &Files) -> Result<Vectors, Vec<Lint>> {
        let rules: Vec<Rule> = serde_json::from_str(rules).map_err(|error| vec![Lint::of("rules.json", "", error)])?;
        let sources: SourcesFile =
            serde_json::from_str(sources).map_err(|error| vec![Lint::of("sources.json", "", error)])?;
        let mut lints = Vec::new();
        let ids = rules.iter().map(|rule| rule.id.as_str());
        lints.extend(twice(ids).map(|id| Lint::of("rules.json", id, "duplicate id")));
        let names = sources.sources.iter().map(|source| source.name.as_str());
        lints.extend(twice(names).map(|name| Lint::of("sources.json", name, "duplicate name")));
        for rule in &rules {
            if let Err((key, what)) = Basis::of_keys(rule.stated, rule.harm.as_deref()) {
                lints.push(Lint::of("rules.json", &rule.id, format!("{key}: {what}")));
            }
            let outcomes: Vec<String> = rule.outcomes.iter().map(|outcome| json!(outcome).to_string()).collect();
            let again = twice(outcomes.iter().map(String::as_str));
            lints.extend(
                again.map(|outcome| Lint::of("rules.json", &rule.id, format!("outcomes: {outcome} is listed twice"))),
            );
        }
        for source in &sources.sources {
            let again = twice(source.versions.iter().map(String::as_str));
            lints.extend(
                again.map(|version| {
                    Lint::of("sources.json", &source.name, format!("version {version} is listed twice"))
                }),
            );
        }
        if !lints.is_empty() {
            return Err(lints);
        }
        let rules = rules.into_iter().map(|rule| (rule.id.clone(), Arc::new(rule))).collect();
        let sources = sources.sources.into_iter().map(|source| (source.name.clone(), source)).collect();
        let vectors = Vectors { rules, sources, cases: Vec::new(), left_out: Vec::new() };
        Loading { protocol, vectors, lints: Vec::new(), parents: Vec::new(), authors: true, written: 0 }.load(files)
    }

    /// Loads cases that are not attested yet, using these rules and sources. Lints everything except authors and
    /// parents.
    pub fn unasked(&self, protocol: &Protocol, files: &Files) -> Result<Vectors, Vec<Lint>> {
        let (rules, sources) = (self.rules.clone(), self.sources.clone());
        let vectors = Vectors { rules, sources, cases: Vec::new(), left_out: Vec::new() };
        Loading { protocol, vectors, lints: Vec::new(), parents: Vec::new(), authors: false, written: 0 }.load(files)
    }
}

/// Returns the duplicates, in order.
fn twice<'t>(texts: impl Iterator<Item = &'t str>) -> impl Iterator<Item = &'t str> {
    let mut seen = BTreeSet::new();
    texts.filter(move |text| !seen.insert(*text))
}

struct Loading<'p> {
    protocol: &'p Protocol,
    vectors: Vectors,
    lints: Vec<Lint>,
    /// File, case and parent of each case that has one.
    parents: Vec<(String, String, String)>,
    /// Whether authors and parents are required.
    authors: bool,
    /// The expanded size of all cases so far, in bytes.
    written: usize,
}

/// The maximum expanded size of all cases in files, including values. A short recipe can expand to megabytes.
const WRITTEN_LIMIT: usize = 64 << 20;

impl Loading<'_> {
    fn load(mut self, files: &Files) -> Result<Vectors, Vec<Lint>> {
        self.lints.extend(files.unread.iter().cloned());
        for (file, raw) in &files.files {
            self.file(file, raw);
        }
        self.derived(files);
        self.duplicates();
        if self.authors {
            self.parents();
        }
        let Loading { mut vectors, mut lints, .. } = self;
        vectors.cases.sort_by(|a, b| a.id.cmp(&b.id));
        lints.sort_by(|a, b| (&a.file, &a.case).cmp(&(&b.file, &b.case)));
        if lints.is_empty() { Ok(vectors) } else { Err(lints) }
    }

    fn file(&mut self, file: &str, raw: &RawFile) {
        let lint = |what: String| Lint::of(file, "", what);
        let Some(spec) = definitions::home(self.protocol, &raw.message).message(&raw.message).cloned() else {
            return self.lints.push(lint(format!("unknown message {:?}", raw.message)));
        };
        let slug = kebab(&spec.name);
        if file.trim_end_matches(".json") != slug {
            self.lints.push(lint(format!("the file for {} must be named {slug}.json", spec.name)));
        }
        let mut slugs = BTreeSet::new();
        for case in &raw.cases {
            self.parents.extend(case.parent.iter().map(|parent| (file.to_owned(), case.id.clone(), parent.clone())));
            let mut whats = Vec::new();
            if !slugs.insert(case.id.clone()) {
                whats.push("duplicate id".to_owned());
            }
            self.case(&spec, &slug, case, &mut whats);
            self.lints.extend(whats.into_iter().map(|what| Lint::of(file, &case.id, what)));
        }
    }

    fn case(&mut self, spec: &Arc<MessageSpec>, slug: &str, case: &RawCase, whats: &mut Vec<String>) {
        if case.id.is_empty()
            || !case.id.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-')
        {
            whats.push("an id must consist of lower-case letters, digits and hyphens".to_owned());
        }
        if case.requires.trim().len() < 2 || !case.requires.ends_with('.') {
            whats.push("requires: say what a correct codec does, in one sentence with a full stop".to_owned());
        }
        let Some(rule) = self.vectors.rules.get(&case.rule).cloned() else {
            return whats.push(format!("unknown rule {:?}", case.rule));
        };
        let versions: VersionRange = match case.versions.parse() {
            Ok(versions) => versions,
            Err(error) => return whats.push(format!("versions: {error}")),
        };
        if !spec.valid_versions.includes(versions) {
            whats.push(format!("versions {versions} are not all in {}", spec.valid_versions));
            return;
        }
        let basis = match Basis::of_keys(case.stated, case.harm.as_deref()) {
            Ok(own) => own.or_else(|| rule.basis()),
            Err((key, what)) => return whats.push(format!("{key}: {what}")),
        };
        let info =
            CaseInfo { requires: case.requires.clone(), cite: case.cite.clone(), basis, events: Default::default() };
        self.citations(spec, versions, &rule, case.part, &info, whats);
        let authors = case.source.iter().map(String::as_str);
        whats.extend(twice(authors).map(|author| format!("source: {author:?} is listed twice")));
        if self.authors {
            self.authors(&rule, case, whats);
        }
        for name in case.bytes.keys() {
            if !name.parse().is_ok_and(|version| versions.contains(ApiVersion(version))) {
                whats.push(format!("bytes for {name:?}, which is not in versions {versions}"));
            }
        }
        let expanded = case.value.as_ref().map(recipe::expand).transpose();
        let several = case.values.iter().map(recipe::expand).collect::<Result<Vec<_>, _>>();
        let (value, values) = match (expanded, several) {
            (Ok(value), Ok(values)) => {
                (value.map(JsonText::from), values.into_iter().map(JsonText::from).collect::<Vec<_>>())
            }
            (Err(error), _) => return whats.push(format!("value: {error}")),
            (_, Err(error)) => return whats.push(format!("values: {error}")),
        };
        self.written += value.iter().chain(&values).map(|value| value.as_str().len()).sum::<usize>();
        for version in versions.iter() {
            if self.written > WRITTEN_LIMIT {
                return whats.push(format!("the cases expand to more than {} MiB in total", WRITTEN_LIMIT >> 20));
            }
            let layout = match PartLayout::new(self.protocol, spec, version, case.part) {
                Ok(layout) => layout,
                Err(error) => return whats.push(error.to_string()),
            };
            let bytes = match case.bytes.get(&version.to_string()).map(recipe::Bytes::expand).transpose() {
                Ok(bytes) => bytes,
                Err(error) => {
                    whats.push(format!("bytes of version {version}: {error}"));
                    continue;
                }
            };
            self.written += bytes.as_ref().map_or(0, Vec::len);
            let id = format!("codec/{slug}/v{version}/{}", case.id);
            let vector = Vector {
                id,
                spec: spec.clone(),
                version,
                part: case.part,
                level: case.level.unwrap_or(rule.level),
                rule: rule.clone(),
                bytes,
                value: value.clone(),
                values: values.clone(),
                layout,
                info: info.clone(),
                source: case.source.clone(),
                parent: case.parent.clone(),
                mutation: case.mutation.clone(),
                derived: false,
            };
            let Some(cuts) = case.cuts.get(&version.to_string()) else {
                shape(&vector, whats);
                self.vectors.cases.push(vector);
                continue;
            };
            match prefixes(&vector, cuts) {
                Ok(prefixes) => {
                    prefixes.iter().for_each(|prefix| shape(prefix, whats));
                    self.vectors.cases.extend(prefixes);
                }
                Err(error) => whats.push(format!("cuts of version {version}: {error}")),
            }
        }
    }

    /// Adds the derived cases that the ledger records and other codecs have confirmed.
    fn derived(&mut self, files: &Files) {
        let mut known: BTreeMap<(Arc<str>, i16), Known> = BTreeMap::new();
        for case in self.vectors.cases.iter().filter(|case| case.part == Part::Body) {
            let Some(key) = case.asked() else { continue };
            known.entry((case.spec.name.clone(), case.version.0)).or_default().insert(key, case.slug().to_owned());
        }
        for (message, section) in &files.ledger.sections {
            let Some(spec) = definitions::home(self.protocol, message).message(message).cloned() else {
                let what = format!("unknown message {message:?}");
                self.lints.push(Lint::of(ledger::FILE, "", what));
                continue;
            };
            for version in spec.valid_versions.iter() {
                let lines = section.iter().filter(|((_, of), entry)| *of == version.0 && entry.content.is_some());
                let lines: BTreeMap<&str, (&str, &Entry)> = lines
                    .filter_map(|((slug, _), entry)| Some((entry.content.as_deref()?, (slug.as_str(), entry))))
                    .collect();
                if lines.is_empty() && !files.whole {
                    continue;
                }
                let known = known.remove(&(spec.name.clone(), version.0)).unwrap_or_default();
                let from = self.vectors.cases.len();
                if let Err(error) = self.derived_at(&spec, version, &files.ledger, lines, known) {
                    self.lints.push(Lint::of(ledger::FILE, message, error));
                }
                if files.whole {
                    self.lint_derived(&spec, version, from);
                }
            }
        }
    }

    /// Lints the derived cases, starting at index `from`.
    fn lint_derived(&mut self, spec: &MessageSpec, version: ApiVersion, from: usize) {
        let versions = VersionRange::new(version, version);
        let mut lints = Vec::new();
        for case in self.vectors.cases.iter().skip(from) {
            let mut whats = Vec::new();
            self.citations(spec, versions, &case.rule, case.part, &case.info, &mut whats);
            shape(case, &mut whats);
            lints.extend(whats.into_iter().map(|what| Lint::of(ledger::FILE, &case.id, what)));
        }
        self.lints.extend(lints);
    }

    /// Adds the derived cases of one version. `lines` holds the ledger lines by hash, and `known` the cases from files.
    fn derived_at(
        &mut self,
        spec: &Arc<MessageSpec>,
        version: ApiVersion,
        ledger: &Ledger,
        mut lines: BTreeMap<&str, (&str, &Entry)>,
        mut known: Known,
    ) -> Result<(), codec::SpecError> {
        let file = kebab(&spec.name);
        let layout = PartLayout::new(self.protocol, spec, version, Part::Body)?;
        let left_out =
            |slug: &str, why| LeftOut { message: spec.name.to_string(), version, slug: slug.to_owned(), why };
        for case in cases::derive(self.protocol, spec, version, api::codec_cases(&spec.name))? {
            if is_known(&layout, &case, &known) {
                continue;
            }
            let Some((slug, entry)) = lines.remove(ledger::content(&case).as_str()) else {
                self.vectors.left_out.push(left_out(&case.slug, Why::Unrecorded));
                continue;
            };
            let Some(rule) = self.vectors.rules.get(case.rule).cloned() else { continue };
            let source = ledger.authors(entry);
            let parent = case.parent.and_then(|parent| known.get(&parent).cloned());
            let why = match rule.result {
                _ if !self.authors => None,
                Expected::Valid => (!self.vectors.vouch(&source)).then(|| Why::Unconfirmed(source.clone())),
                Expected::Acceptable | Expected::Invalid => parent.is_none().then_some(Why::Parent),
                Expected::Refused => None,
            };
            if let Some(why) = why {
                self.vectors.left_out.push(left_out(slug, why));
                continue;
            }
            if let Some(asked) = asked(&layout, case.bytes.as_deref(), None).filter(|_| case.cuts.is_empty()) {
                known.insert(asked, slug.to_owned());
            }
            let vector = Vector {
                id: format!("codec/{file}/v{version}/{slug}"),
                spec: spec.clone(),
                version,
                part: Part::Body,
                level: rule.level,
                info: CaseInfo {
                    requires: case.requires,
                    cite: case.cite,
                    basis: rule.basis(),
                    events: Default::default(),
                },
                rule,
                bytes: case.bytes,
                value: case.value,
                values: case.values,
                layout: layout.clone(),
                source,
                parent,
                mutation: case.mutation,
                derived: true,
            };
            match case.cuts.is_empty() {
                true => self.vectors.cases.push(vector),
                false => {
                    let cuts = case.cuts.into_iter().filter_map(|length| prefix(&vector, length));
                    let new = |cut: &Vector| cut.bytes.as_ref().is_some_and(|bytes| !known.contains_key(bytes));
                    self.vectors.cases.extend(cuts.filter(new));
                }
            }
        }
        self.vectors.left_out.extend(lines.into_values().map(|(slug, _)| left_out(slug, Why::Orphan)));
        Ok(())
    }

    /// Checks that a case cites only messages that it uses: its own message, and its header if the case includes one. A
    /// case for a header may cite any message that uses the header.
    fn citations(
        &self,
        spec: &MessageSpec,
        versions: VersionRange,
        rule: &Rule,
        part: Part,
        CaseInfo { cite, basis, .. }: &CaseInfo,
        whats: &mut Vec<String>,
    ) {
        let header = |of: &MessageSpec, version| {
            let layout = self.protocol.frame_layout(of, version).ok()?.header;
            Some((layout.spec().name.clone(), layout.version()))
        };
        let about = |cited: &MessageSpec| {
            let is_header = spec.kind == MessageKind::Header;
            // These rules test a field that the case's version lacks.
            let lacks = matches!(rule.id.as_str(), "encode-field-not-in-version" | "tag-of-other-version");
            if cited.name == spec.name {
                if lacks { About::Message } else { About::Each(versions.iter().collect()) }
            } else if is_header {
                let goes = |version| header(cited, version).is_some_and(|(name, _)| name == spec.name);
                if cited.valid_versions.iter().any(goes) { About::Message } else { About::Nothing }
            } else if part != Part::Body {
                let headers = versions.iter().filter_map(|version| header(spec, version));
                let own: Vec<_> = headers.filter(|(name, _)| *name == cited.name).map(|(_, version)| version).collect();
                if own.is_empty() { About::Nothing } else { About::Each(own) }
            } else {
                About::Nothing
            }
        };
        if cite.is_empty() {
            whats.push("cite: list at least one source".to_owned());
        }
        whats.extend(twice(cite.iter().map(String::as_str)).map(|cite| format!("cite: {cite:?} is listed twice")));
        let protocol = definitions::home(self.protocol, &spec.name);
        let checked: Vec<_> = cite.iter().map(|cite| base::case::cite::check(protocol, cite, &about)).collect();
        let needs_binding = !matches!(basis, Some(Basis::Harm(_)));
        if needs_binding && !checked.is_empty() && checked.iter().all(|found| *found == Ok(Authority::Report)) {
            whats.push("cite: a bug report is not enough: also cite a binding source, or give `harm`".to_owned());
        }
        whats.extend(checked.into_iter().filter_map(|found| Some(format!("cite: {}", found.err()?))));
    }

    /// Checks the authors of a case. A valid case needs authors from two families. One must have its own definitions,
    /// unless a `reasoning` says why none has. Our codec never counts.
    /// An acceptable or invalid case needs a source, or a parent and a mutation.
    fn authors(&self, rule: &Rule, case: &RawCase, whats: &mut Vec<String>) {
        let mut families = BTreeSet::new();
        let mut own = false;
        for author in &case.source {
            let (name, version) = author.split_once('@').unwrap_or((author, ""));
            match self.vectors.sources.get(name) {
                None => whats.push(format!("source: {author:?} is not in sources.json")),
                Some(source) if !source.versions.iter().any(|known| known == version) => {
                    whats.push(format!("source: {name} has no version {version:?} in sources.json"));
                }
                Some(source) => {
                    families.insert(source.family.as_str());
                    own |= source.definitions == Definitions::Own;
                }
            }
            if name == "reference" || name == "kafka-conform" {
                whats.push("source: the suite's own codec does not count as an author".to_owned());
            }
        }
        let derived = case.parent.is_some() || case.mutation.is_some();
        match rule.result {
            Expected::Valid if families.len() < 2 => {
                whats.push("source: a valid case needs authors from two families".to_owned());
            }
            Expected::Valid if !own && case.reasoning.is_none() => {
                let what =
                    "source: a valid case needs an author with its own definitions, or a `reasoning` for having none";
                whats.push(what.to_owned());
            }
            Expected::Acceptable | Expected::Invalid
                if case.source.is_empty() && !(case.parent.is_some() && case.mutation.is_some()) =>
            {
                whats.push("add either `source`, or `parent` and `mutation`".to_owned());
            }
            _ if derived && case.mutation.is_none() => whats.push("mutation: say how the parent changed".to_owned()),
            _ => {}
        }
    }

    fn duplicates(&mut self) {
        let mut seen: BTreeMap<_, &str> = BTreeMap::new();
        let mut lints = Vec::new();
        for case in &self.vectors.cases {
            let (what, content) = match (&case.bytes, &case.value) {
                (Some(bytes), _) => ("bytes", Cow::from(bytes)),
                // A value that an encoder must reject has no bytes.
                (None, Some(value)) => ("value", value.as_str().as_bytes().into()),
                (None, None) => continue,
            };
            let key = (&*case.spec.name, case.version.0, case.part.name(), content);
            if let Some(first) = seen.insert(key, &case.id) {
                lints.push(Lint::of(
                    &format!("{}.json", kebab(&case.spec.name)),
                    &case.id,
                    format!("the same {what} as {first}"),
                ));
            }
        }
        self.lints.extend(lints);
    }

    /// Checks that each parent exists and leads to a source. A parent is an id in the same file, or a full id.
    fn parents(&mut self) {
        let ids: BTreeSet<&str> = self.vectors.cases.iter().map(|case| case.id.as_str()).collect();
        let places: BTreeSet<(&str, &str)> = self.vectors.cases.iter().map(Vector::place).collect();
        let exists = |file: &str, parent: &str| {
            ids.contains(parent) || places.contains(&(file.trim_end_matches(".json"), parent))
        };
        let unfounded = self.without_a_source();
        let mut lints = Vec::new();
        for (file, case, parent) in &self.parents {
            let what = if !exists(file, parent) {
                format!("parent: there is no case {parent:?}")
            } else if unfounded.contains(&(file.trim_end_matches(".json"), case)) {
                "parent: no ancestor of this case has a source".to_owned()
            } else {
                continue;
            };
            lints.push(Lint::of(file, case, what));
        }
        self.lints.extend(lints);
    }

    /// Returns the file and slug of each mutated case that has no source and no ancestor with one.
    fn without_a_source(&self) -> BTreeSet<(&str, &str)> {
        let by_place: BTreeMap<(&str, &str), &Vector> =
            self.vectors.cases.iter().map(|case| (case.place(), case)).collect();
        let by_id: BTreeMap<&str, &Vector> = self.vectors.cases.iter().map(|case| (case.id.as_str(), case)).collect();
        let parent = |case: &Vector| {
            let parent = case.parent.as_deref()?;
            by_id.get(parent).or_else(|| by_place.get(&(case.place().0, parent))).copied()
        };
        // A chain longer than the number of cases must be a cycle.
        let founded = |case| {
            let mut ancestry = std::iter::successors(Some(case), |case: &&Vector| parent(case)).take(by_place.len());
            ancestry.any(|case: &Vector| !case.source.is_empty())
        };
        self.vectors.cases.iter().filter(|case| case.parent.is_some() && !founded(case)).map(Vector::place).collect()
    }
}

/// Builds one case for each prefix length in `cuts`, such as `0-12,14`. The case `ID-N` has the first N bytes.
fn prefixes(whole: &Vector, cuts: &str) -> anyhow::Result<Vec<Vector>> {
    let bytes = whole.bytes.as_deref().context("the case has no bytes to cut")?;
    let (mut prefixes, mut made) = (Vec::new(), 0);
    for range in recipe::lengths(cuts).map_err(anyhow::Error::msg)? {
        let (lowest, highest) = range.into_inner();
        if highest >= bytes.len() {
            bail!("cannot cut at {highest}: a prefix must be shorter than {} bytes", bytes.len());
        }
        made = (lowest..=highest).fold(made, usize::saturating_add);
        if made > recipe::EXPANDED_LIMIT {
            bail!(recipe::too_large());
        }
        prefixes.extend((lowest..=highest).filter_map(|length| prefix(whole, length)));
    }
    Ok(prefixes)
}

/// Builds the case `ID-LENGTH` from the first `length` bytes of `whole`. Returns `None` if `whole` is shorter.
fn prefix(whole: &Vector, length: usize) -> Option<Vector> {
    let bytes = whole.bytes.as_ref()?.get(..length)?.to_vec();
    Some(Vector { id: format!("{}-{length}", whole.id), bytes: Some(bytes), ..whole.clone() })
}

/// Checks that a case has the fields that its rule requires, and that its bytes and value agree with the rule.
fn shape(vector: &Vector, whats: &mut Vec<String>) {
    let version = vector.version;
    if vector.is_batches() != vector.rule.id.starts_with("batch-") || vector.is_batches() && vector.part != Part::Body {
        return whats.push("the rules batch-* are for the body of RecordBatch, which has no others".to_owned());
    } else if vector.is_batches() {
        return whats.extend(super::batches::contradiction(vector).map(|what| format!("version {version}: {what}")));
    }
    let value = vector.value().map(|json| vector.layout.from_json(&json, AbsentFields::Keep));
    let decoded = vector.bytes.as_ref().map(|bytes| vector.layout.decode(bytes));
    match (vector.rule.result, value, decoded) {
        (Expected::Valid, Some(Ok(value)), Some(Ok(decoded))) => {
            if !decoded.valid || decoded.left > 0 {
                whats.push(format!("version {version}: the bytes are only acceptable, but the rule says valid"));
            } else if let Some(path) = vector.layout.first_difference(&value, &decoded.value) {
                whats.push(format!("version {version}: value and bytes differ at {path}"));
            }
        }
        (Expected::Valid | Expected::Invalid | Expected::Acceptable, _, None) => {
            whats.push(format!("bytes for version {version} are missing"));
        }
        (Expected::Valid, None, _) => whats.push("a valid case needs a value".to_owned()),
        (Expected::Valid, _, Some(Err(error))) => whats.push(format!("version {version}: {error}")),
        (Expected::Invalid, _, Some(Ok(_))) => {
            whats.push(format!("version {version}: the bytes decode, but the rule says invalid"))
        }
        (Expected::Acceptable, value, Some(Ok(decoded))) => {
            // Under these rules, the decoder sees no anomaly in the bytes.
            let by_definition = matches!(vector.rule.id.as_str(), "nan-payload" | "tag-of-other-version");
            if decoded.valid && decoded.left == 0 && !by_definition {
                whats.push(format!("version {version}: the bytes are valid, but the rule says acceptable"));
            }
            let ways = vector.values().into_iter().map(|json| vector.layout.from_json(&json, AbsentFields::Keep));
            match ways.collect::<Result<Vec<_>, _>>() {
                Err(error) => whats.push(format!("values: {error}")),
                Ok(ways) if !ways.is_empty() && !ways.contains(&decoded.value) => {
                    whats.push(format!("version {version}: `values` lacks the value that the reference codec reads"));
                }
                Ok(_) => {}
            }
            let several = vector.rule.outcomes.contains(&Allowed::TagsAnyOfRepeated);
            if several && vector.values.is_empty() {
                whats.push("values: list every allowed reading of the bytes".to_owned());
            }
            // JSON cannot represent a NaN payload.
            let read = match vector.rule.outcomes.contains(&Allowed::AnyNan) {
                true => vector.layout.from_json(&vector.layout.to_json(&decoded.value), AbsentFields::Keep),
                false => Ok(decoded.value),
            };
            if let (Some(Ok(value)), Ok(read)) = (value, read)
                && let Some(path) = vector.layout.first_difference(&value, &read)
            {
                whats.push(format!("version {version}: value and bytes differ at {path}"));
            }
        }
        (Expected::Refused, None, _) => whats.push("a `refused` case needs a value".to_owned()),
        (Expected::Refused, _, Some(_)) => whats.push("a `refused` case must not have bytes".to_owned()),
        // Our encoder sorts tags, so it accepts this value.
        (Expected::Refused, Some(Ok(_)), None) if vector.rule.outcomes.contains(&Allowed::TagsDroppedOrKept) => {}
        (Expected::Refused, Some(Ok(value)), None) if vector.layout.encode(&value).is_ok() => {
            whats.push(format!("version {version}: the value encodes, but the rule says refused"));
        }
        (Expected::Valid | Expected::Acceptable, Some(Err(error)), _) => whats.push(format!("value: {error}")),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use base::case::bundled::text;
    use definitions::bundled;
    use serde_json::Value as Json;

    /// Without a limit, expanding these recipes would exhaust memory or never finish.
    #[test]
    fn recipes_of_too_much_are_said_to_be_that() {
        let million = 1 << 20;
        let case = json!({
            "id": "a", "rule": "truncated", "versions": "4", "cite": ["DescribeConfigsResponse"], "requires": "A.",
            "bytes": { "4": [{ "repeat": million, "bytes": "00" }] }, "cuts": { "4": "0-1000000" },
            "parent": "a", "mutation": "b",
        });
        let file = json!({ "message": "DescribeConfigsResponse", "cases": [case] }).to_string();
        let files = [("describe-configs-response.json", file.as_str())];
        let lints =
            Vectors::load(bundled(), text("rules.json"), text("sources.json"), &Files::read(&files)).unwrap_err();
        assert!(lints.iter().any(|lint| lint.what == "cuts of version 4: more than 4 MiB"), "{lints:?}");
    }

    /// Returns the lints for a file with these DescribeConfigsRequest cases.
    fn lints(cases: Json) -> Vec<String> {
        let file = json!({ "message": "DescribeConfigsRequest", "cases": cases }).to_string();
        let files = [("describe-configs-request.json", file.as_str())];
        let loaded = Vectors::load(bundled(), text("rules.json"), text("sources.json"), &Files::read(&files));
        loaded.err().into_iter().flatten().map(|lint| format!("{}: {}", lint.case, lint.what)).collect()
    }

    #[test]
    fn a_case_has_its_own_basis_or_that_of_its_rule() {
        let harm = "A reader acts on half a message.";
        let basis = |of_rule: &str, of_case: &str, cite: &str| {
            let rules = format!(
                r#"[{{"id":"r","sentence":"S.","result":"invalid","outcomes":["refuse"],"level":"must","authority":"a"{of_rule}}}]"#
            );
            let file = format!(
                r#"{{"message":"DescribeConfigsRequest","cases":[{{"id":"a","rule":"r","versions":"0","cite":["{cite}"],
                "requires":"A.","bytes":{{"0":"00"}},"source":["kmsg@1.15.1"]{of_case}}}]}}"#
            );
            let files = Files::read(&[("describe-configs-request.json", &file)]);
            let loaded = Vectors::load(bundled(), &rules, text("sources.json"), &files);
            loaded.map(|vectors| vectors.cases[0].info.basis.clone()).ok()
        };
        let (stated, harms) = (r#","stated":true"#, &*format!(r#","harm":"{harm}""#));
        assert_eq!(basis("", "", "KIP-482"), Some(None));
        assert_eq!(basis(stated, "", "KIP-482"), Some(Some(Basis::Stated)));
        assert_eq!(basis(stated, harms, "KAFKA-14935"), Some(Some(Basis::Harm(harm.to_owned()))));
        assert_eq!(basis(harms, stated, "KAFKA-14935"), None);
        assert_eq!(basis(&format!("{stated}{harms}"), "", "KIP-482"), None);
    }

    #[test]
    fn a_chain_of_parents_ends_at_a_source() {
        let case = |id: &str, bytes: &str, parent: &str| {
            json!({
                "id": id, "rule": "truncated", "versions": "0", "cite": ["DescribeConfigsRequest"],
                "requires": "Bytes that end before the message does are refused.",
                "bytes": { "0": bytes }, "parent": parent, "mutation": "Bytes are missing.",
            })
        };
        let unfounded = |id: &str| format!("{id}: parent: no ancestor of this case has a source");
        assert_eq!(lints(json!([case("a", "00", "a")])), [unfounded("a")]);
        let circle = json!([case("a", "00", "b"), case("b", "0000", "c"), case("c", "000000", "a")]);
        assert_eq!(lints(circle), ["a", "b", "c"].map(unfounded));
        let mut founded = case("c", "000000", "a");
        founded["source"] = json!(["kmsg@1.15.1"]);
        assert_eq!(lints(json!([case("a", "00", "b"), case("b", "0000", "c"), founded])), [""; 0]);
    }

    #[test]
    fn bytes_that_are_none_are_said_with_their_place_and_what_is_due() {
        let case = |bytes: Json| {
            json!([{
                "id": "a", "rule": "truncated", "versions": "0", "cite": ["DescribeConfigsRequest"],
                "requires": "Bytes that end before the message does are refused.", "bytes": { "0": bytes },
                "source": ["kmsg@1.15.1"],
            }])
        };
        assert_eq!(lints(case(json!([{ "repeat": 2, "bytes": "00" }]))), [""; 0]);
        let wrong = [
            json!(null),
            json!({ "repeat": 2, "bytes": "00" }),
            json!([["00"]]),
            json!([{ "bytes": "00" }]),
            json!([{ "repeat": -1, "bytes": "00" }]),
            json!([{ "repeat": 2, "bytes": "00", "from": "1" }]),
            json!([{ "repeat": 2, "value": "00" }]),
        ];
        for bytes in wrong {
            let lints = lints(case(bytes.clone()));
            let [lint] = &lints[..] else { panic!("{bytes}: {lints:?}") };
            assert!(
                lint.contains("cases[0].bytes.0: ") && lint.contains("of hex and {\"repeat\": n"),
                "{bytes}: {lint}"
            );
        }
    }
}
