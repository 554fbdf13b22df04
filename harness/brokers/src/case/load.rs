//! Turns the source of a case into one that can run.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Context as _;
use cases::recipe;
use codec::{Protocol, VersionRange, parse_hex};
use serde::Deserialize as _;
use serde_json::{Value as Json, json};

use super::source::{NamedVersion, Source, StepSource, VariantSource};
use super::template::{Part, Template, VARIABLES, is_of_name, texts_in};
use super::{
    Case, Consent, Coordinated, GENERATION, GROUP, GUEST, MEMBER, OTHER_GROUP, OTHER_TRANSACTION, ROUND, Releases,
    SECRET, Send, Step, StepVersion, TRANSACTION, Token, Variant, cluster, consent, lint,
};
use base::case::Lint;
use base::case::expect::{Expect, Path};
use base::case::file::{self, Head, Wrong, at};
use base::rows::Role;

/// Loads and lints case files, given as pairs of name and contents. Returns all errors found.
pub fn load(files: &[(&str, &str)], protocol: &Protocol) -> Result<Vec<Case>, Vec<Lint>> {
    let read = |file: &str, api: &str, json: &Json| read(protocol, file, api, json);
    file::load(files, protocol, &read, &|request, case| lint::lint(protocol, case, request))
}

/// Loads case files that are already linted. Skipping the lint halves the time.
pub fn load_linted(files: &[(&str, &str)], protocol: &Protocol) -> Result<Vec<Case>, Vec<Lint>> {
    file::load(files, protocol, &|file, api, json| read(protocol, file, api, json), &|_, _| Vec::new())
}

impl Source {
    /// The case that can run. It is not linted.
    pub fn load(&self, protocol: &Protocol) -> Result<Case, Lint> {
        let mut case = read(protocol, &self.api, &self.api, &json!(self))
            .map_err(|(place, what)| Lint { place, ..Lint::of(&self.api, &self.head.id, what) })?;
        case.head.origin = self.origin.clone();
        case.is_about_growth = self.is_about_growth;
        Ok(case)
    }
}

impl Case {
    /// What [`load`] would find wrong with it.
    pub fn lints(&self, protocol: &Protocol) -> Vec<Lint> {
        let request = protocol.api(&self.head.api, codec::MessageKind::Request);
        let wrong = request.into_iter().flat_map(|request| lint::lint(protocol, self, request));
        wrong.map(|(place, what)| Lint { place, ..Lint::of(&self.head.file, &self.head.slug, what) }).collect()
    }
}

/// Recipes may stand anywhere in a case, and its hash covers what they expand to. So this takes the case as JSON.
fn read(protocol: &Protocol, file: &str, api: &str, json: &Json) -> Result<Case, Wrong> {
    let Json::Object(mut keys) = at("", recipe::expand(json))? else { return at("", Err("a case is an object")) };
    let head = Head::take(Role::Broker, file, api, &mut keys)?;
    let mut case = read_case(head, Source::without_head(keys)?)?;
    case.examples = examples(protocol, &case)?;
    let parsed = |text: &str| (text.to_owned(), Template::parse(text, &case.examples));
    case.templates = BTreeSet::from_iter(texts_in(json)).into_iter().map(parsed).collect();
    let steps = case.steps.iter().chain(&case.finally);
    case.needed = steps.flat_map(|step| consent::of_step(protocol, &case, step)).collect();
    Ok(case)
}

fn read_case(head: Head, source: Source) -> Result<Case, Wrong> {
    let read = |name: &str, list: Vec<StepSource>| {
        let step = |(index, step)| read_step(&head.api, step).map_err(inside(name, index));
        list.into_iter().enumerate().map(step).collect::<Result<Vec<Step>, Wrong>>()
    };
    let steps = read("steps", source.steps)?;
    let finally = read("finally", source.finally.unwrap_or_default())?;
    let variant = |(index, variant)| read_variant(variant, steps.len()).map_err(inside("variants", index));
    let variants: Vec<Variant> = source.variants.into_iter().enumerate().map(variant).collect::<Result<_, _>>()?;
    let has_earlier = |index: usize| index > 0 && variants[index - 1].step < variants[index].step;
    if let Some(index) = (0..variants.len()).find(|index| variants[*index].follows && !has_earlier(*index)) {
        return at(format!("variants[{index}].follows"), Err("the variant before this one must be of an earlier step"));
    }
    let given = source.given.unwrap_or_default();
    Ok(Case {
        head,
        unadvertised: source.unadvertised,
        consent: source.consent.unwrap_or(Consent::Describe),
        needed: BTreeSet::new(),
        topic: given.topic,
        listener: given.listener,
        guest: given.guest,
        other_guest: given.other_guest,
        records: given.records,
        coordinated: Coordinated { group: given.group, member: given.member, transaction: given.transaction },
        cluster: given.cluster,
        configs: source.needs,
        steps,
        finally,
        variants,
        examples: BTreeMap::new(),
        templates: BTreeMap::new(),
        is_disruptive: source.disruptive,
        is_about_growth: false,
        settings: given.settings,
        names_end: given.names_end.unwrap_or_default(),
    })
}

/// Puts an element of a list before the place of an error.
fn inside(list: &str, index: usize) -> impl FnOnce(Wrong) -> Wrong {
    move |(place, what)| (format!("{list}[{index}].{place}"), what)
}

fn read_step(case_api: &str, source: StepSource) -> Result<Step, Wrong> {
    let version = match source.version {
        Some(NamedVersion::Exact(version)) => StepVersion::Exact(version),
        None if source.api.as_deref().is_none_or(|api| api == case_api) => StepVersion::Case,
        None | Some(NamedVersion::Max) => StepVersion::Max,
    };
    let connection = source.connection.unwrap_or_default();
    if source.to.is_some() && connection != 0 {
        return at("to", Err("each node has a connection of its own: remove `connection`"));
    }
    let kept = |(name, path): (String, String)| Ok((name, at("keep", Path::parse(&path))?));
    let expect = (!source.expect.is_null()).then(|| Expect::parse(&source.expect));
    Ok(Step {
        api: source.api.unwrap_or_else(|| case_api.to_owned()),
        version,
        header: source.header,
        header_version: source.header_version,
        send: at("send", read_send(source.send))?,
        cut: source.cut,
        append: at("append", parse_hex(&source.append))?,
        pipelined: source.pipelined,
        times: source.times,
        hang_up: source.hang_up,
        connection: source.to.map_or(connection, |to| to as usize),
        to: source.to,
        before: source.before,
        keep: source.keep.into_iter().map(kept).collect::<Result<_, Wrong>>()?,
        expect: at("expect", expect.transpose())?,
        within_ms: source.within_ms.unwrap_or_default(),
        deadline_ms: source.deadline_ms,
        after_ms: source.after_ms.unwrap_or_default(),
        needs: source.needs,
        level: source.level,
    })
}

fn read_variant(source: VariantSource, steps: usize) -> Result<Variant, Wrong> {
    Ok(Variant {
        step: source.step.unwrap_or(steps.saturating_sub(1)),
        releases: at("releases", source.releases.as_deref().map(Releases::parse).transpose())?,
        expect: at("expect", Expect::parse(&source.expect))?,
        note: source.note,
        follows: source.follows,
    })
}

fn read_send(json: Json) -> anyhow::Result<Send> {
    let object = json.as_object().context("`send` must be an object")?;
    let bytes = |hex| parse_hex(hex).map_err(anyhow::Error::msg);
    if object.contains_key("token") {
        return Ok(Send::Token(Token::deserialize(&json)?));
    }
    let mut entries = object.iter();
    match (entries.next(), entries.next()) {
        (Some((key, Json::Bool(true))), None) if key == "malformed" => Ok(Send::Malformed),
        (Some((key, Json::String(hex))), None) if key == "frame" => Ok(Send::Frame(bytes(hex)?)),
        (Some((key, Json::String(hex))), None) if key == "hex" => {
            Ok(Send::Body(vec![(VersionRange::ALL, bytes(hex)?)]))
        }
        (Some((key, Json::Object(ranges))), None) if key == "hex" => {
            let mut bodies = Vec::new();
            for (range, hex) in ranges {
                bodies.push((range.parse()?, bytes(hex.as_str().context("hex must be a string")?)?));
            }
            Ok(Send::Body(bodies))
        }
        _ => Ok(Send::Value(json)),
    }
}

/// Returns an example value for each variable that steps keep, with the type of its response field.
fn examples(protocol: &Protocol, case: &Case) -> Result<BTreeMap<String, Json>, Wrong> {
    let Coordinated { group, member, transaction } = case.coordinated;
    // Only a case that names a second group, a second transaction or a secret gets one.
    let names = |name: &str| {
        let mut parts = case.steps.iter().chain(&case.finally).flat_map(|step| case.parts_in(step));
        parts.any(|part| matches!(part, Part::Unknown(word) if word.starts_with(name)))
    };
    let is_kept = |name: &str| case.steps.iter().any(|step| step.keep.keys().any(|kept| kept.starts_with(name)));
    let given = [
        (case.guest.is_some(), GUEST, "example".into()),
        (group || member, GROUP, "example".into()),
        (member, MEMBER, "example".into()),
        (member, GENERATION, 1.into()),
        (transaction, TRANSACTION, "example".into()),
        ((group || member) && names(OTHER_GROUP), OTHER_GROUP, "example".into()),
        (transaction && names(OTHER_TRANSACTION), OTHER_TRANSACTION, "example".into()),
        (case.soaks(), ROUND, 1.into()),
        (names(SECRET) && !is_kept(SECRET), SECRET, json!({ "hex": "00" })),
    ];
    let given = given.into_iter().filter(|(is_given, ..)| *is_given);
    let mut examples: BTreeMap<String, Json> = given.map(|(_, name, example)| (name.to_owned(), example)).collect();
    examples.extend(case.cluster.iter().flat_map(|_| cluster::NODES).map(|name| (name.to_owned(), 1.into())));
    for (index, step) in case.steps.iter().enumerate() {
        let place = || format!("steps[{index}].keep");
        for (name, path) in &step.keep {
            let is_taken = VARIABLES.contains(&name.as_str()) || examples.contains_key(name);
            if name.is_empty() || !name.chars().all(is_of_name) || is_taken {
                return Err((place(), format!("{name:?}: use only a-z and _, and not the name of another variable")));
            }
            let response = protocol.api(&step.api, codec::MessageKind::Response);
            let example = response.map(|response| path.example(response)).transpose();
            examples.insert(name.clone(), at(place(), example)?.unwrap_or_default());
        }
    }
    Ok(examples)
}
