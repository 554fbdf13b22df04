//! Attestation: the independent codecs that authored the valid vectors encode and decode them again.
//!
//! An author confirms a vector if it encodes the value to exactly these bytes and decodes the bytes to the value. Some
//! libraries support only one direction, and the output says so.

use base::interrupt::interrupted;
use base::output;
use base::parallel::locked;
use base::peer::{self, Adapter, PeerVersion};
use base::progress::spinner;
use base::rows::{Level, Op, Outcome, Role, Verdict};
use base::timeouts::REPLY;
use cases::Part;
use codec::{ApiKey, ApiVersion, MessageKind, Protocol};
use indicatif::{MultiProgress, ProgressBar};
use kafka_conform::codecs::judge::{self, Observation};
use kafka_conform::codecs::{Allowed, Expected, Source, Vector, Vectors, families, family};
use serde_json::{Value as Json, json};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};
use std::time::Instant;

/// An author's result for one vector.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Standing {
    /// The bytes and the value match. If only one direction was confirmed, the string says which and why.
    Confirmed(Option<String>),
    /// The author returned different bytes or a different value, or rejected the input.
    Disagrees(String),
    /// The author cannot run here or does not support the vector. Holds the reason.
    NotRun(String),
    /// The author is not a runnable codec. Its bytes were recorded once.
    Recorded,
}

/// A valid vector and the results of its authors.
#[derive(Debug)]
pub struct Attested<'c> {
    /// The vector.
    pub case: &'c Vector,
    /// The result of each author, and of any other codec that was run, by name.
    pub authors: BTreeMap<String, Standing>,
}

/// The result of an attestation.
#[derive(Debug)]
pub struct Attestation<'c> {
    /// The valid vectors, by id.
    pub vectors: Vec<Attested<'c>>,
    /// Authors that did not run at all, and what to do about it.
    pub not_run: BTreeMap<String, String>,
    /// `sources.json`, for the families.
    pub sources: &'c BTreeMap<String, Source>,
}

/// The counts in the summary line.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Valid vectors.
    pub valid: usize,
    /// Vectors with confirming or recorded authors from two families.
    pub two_families: usize,
    /// Vectors with an author that disagrees.
    pub disagree: usize,
    /// Vectors for which no author was re-run, or that lack a second family because an author was not re-run.
    pub not_rerun: usize,
}

impl std::fmt::Display for Counts {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Counts { valid, two_families, disagree, not_rerun } = self;
        write!(f, "{valid} valid, {two_families} by >= 2 families, {disagree} disagree, {not_rerun} not re-run")
    }
}

/// A proposed change to the `source` of a case.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    /// The file name in `vectors/codec`.
    pub file: String,
    /// The id of the case in that file.
    pub case: String,
    /// The current `source`.
    pub was: Vec<String>,
    /// Codecs that confirm every version of the case but are not listed yet.
    pub add: Vec<String>,
    /// Authors that disagree at any version of the case.
    pub remove: Vec<String>,
    /// Whether the change removes no author, or leaves authors from two families.
    pub sound: bool,
}

impl Change {
    /// Returns the new `source`.
    pub fn source(&self) -> Vec<String> {
        let kept = self.was.iter().filter(|author| !self.remove.contains(author));
        let mut source: Vec<String> = kept.chain(&self.add).cloned().collect();
        source.sort();
        source
    }
}

impl Attested<'_> {
    /// Returns the codecs that confirm the vector now, and the listed authors that could not be re-run.
    pub fn confirming(&self) -> Vec<String> {
        let confirms = |(author, standing): &(&String, &Standing)| match standing {
            Standing::Confirmed(_) => true,
            Standing::Disagrees(_) => false,
            Standing::NotRun(_) | Standing::Recorded => self.case.source.contains(author),
        };
        self.authors.iter().filter(confirms).map(|(author, _)| author.clone()).collect()
    }

    /// The authors that `source` names.
    fn named(&self) -> impl Iterator<Item = (&String, &Standing)> {
        self.authors.iter().filter(|(author, _)| self.case.source.contains(author))
    }

    /// Returns the families of the listed authors whose result satisfies `holds`.
    fn families<'s>(
        &'s self,
        sources: &'s BTreeMap<String, Source>,
        holds: impl Fn(&Standing) -> bool,
    ) -> BTreeSet<&'s str> {
        let holding = self.named().filter(|(_, standing)| holds(standing));
        holding.filter_map(|(author, _)| family(sources, author)).collect()
    }
}

impl Attestation<'_> {
    /// Returns the counts for the summary line.
    pub fn counts(&self) -> Counts {
        let mut counts = Counts { valid: self.vectors.len(), ..Counts::default() };
        for vector in &self.vectors {
            counts.two_families += usize::from(self.proven(vector).len() >= 2);
            let disagrees = |(_, standing): (_, &Standing)| matches!(standing, Standing::Disagrees(_));
            counts.disagree += usize::from(vector.named().any(disagrees));
            counts.not_rerun += usize::from(self.not_rerun(vector));
        }
        counts
    }

    /// Families that vouch for a vector: confirmed now, or recorded.
    fn proven<'s>(&'s self, vector: &'s Attested<'_>) -> BTreeSet<&'s str> {
        vector.families(self.sources, |standing| matches!(standing, Standing::Confirmed(_) | Standing::Recorded))
    }

    fn not_rerun(&self, vector: &Attested<'_>) -> bool {
        let asked = |(_, standing): (_, &Standing)| matches!(standing, Standing::Confirmed(_) | Standing::Disagrees(_));
        let proven = self.proven(vector).len();
        let unasked = vector.families(self.sources, |standing| !matches!(standing, Standing::Disagrees(_))).len();
        !vector.named().any(asked) || proven < 2 && unasked > proven
    }

    /// Returns one line per problem, with the case, the author and a description.
    pub fn problems(&self) -> Vec<String> {
        let mut lines: Vec<String> =
            self.not_run.iter().map(|(author, why)| format!("{author}: not re-run: {why}")).collect();
        for vector in &self.vectors {
            let id = &vector.case.id;
            let not_rerun = self.not_rerun(vector);
            for (author, standing) in vector.named() {
                match standing {
                    Standing::Disagrees(what) => lines.push(format!("{id}: {author}: {what}")),
                    Standing::NotRun(why) if not_rerun && !self.not_run.contains_key(author) => {
                        lines.push(format!("{id}: {author}: not re-run: {why}"));
                    }
                    _ => {}
                }
            }
            if vector.named().all(|(_, standing)| *standing == Standing::Recorded) {
                lines.push(format!("{id}: not re-run: all of its authors are recordings"));
            }
            let proven = self.proven(vector);
            if proven.len() < 2 && !not_rerun {
                let names: Vec<&str> = proven.into_iter().collect();
                let families =
                    if names.is_empty() { "by none".to_owned() } else { format!("by {} alone", names.join(", ")) };
                lines.push(format!("{id}: not vouched for by two families: {families}"));
            }
        }
        lines
    }

    /// Returns notes on confirmations that are partial but not a problem, counted by author and reason.
    pub fn notes(&self) -> Vec<String> {
        let mut partly: BTreeMap<(&str, &str), usize> = BTreeMap::new();
        let mut recorded = 0;
        for vector in &self.vectors {
            for (author, standing) in vector.named() {
                match standing {
                    Standing::Confirmed(Some(how)) => *partly.entry((author, how)).or_default() += 1,
                    Standing::NotRun(why) if !self.not_rerun(vector) && !self.not_run.contains_key(author) => {
                        *partly.entry((author, why)).or_default() += 1;
                    }
                    _ => {}
                }
            }
            let now = vector.families(self.sources, |standing| matches!(standing, Standing::Confirmed(_)));
            recorded += usize::from(now.len() < 2 && self.proven(vector).len() >= 2);
        }
        let mut notes: Vec<String> =
            partly.iter().map(|((author, how), count)| format!("note: {author}: {count} vectors: {how}")).collect();
        if recorded > 0 {
            notes.push(format!("note: {recorded} vectors have their second family from recorded bytes"));
        }
        notes
    }

    /// Returns the disagreements of codecs that are not listed as authors.
    pub fn dissent(&self) -> Vec<String> {
        let unnamed = self.vectors.iter().flat_map(|vector| {
            vector.authors.iter().filter_map(|(author, standing)| match standing {
                Standing::Disagrees(what) if !vector.case.source.contains(author) => {
                    Some(format!("{}: {author}, which is not named as author: {what}", vector.case.id))
                }
                _ => None,
            })
        });
        unnamed.collect()
    }

    /// Proposes changes to the `source` of cases in files. Considers only cases that were attested at every version.
    pub fn changes(&self, all: &Vectors) -> Vec<Change> {
        let mut versions: BTreeMap<(&str, &str), usize> = BTreeMap::new();
        for case in all.cases.iter().filter(|case| !case.derived) {
            *versions.entry(case.place()).or_default() += 1;
        }
        let mut groups: BTreeMap<(&str, &str), Vec<&Attested<'_>>> = BTreeMap::new();
        for vector in self.vectors.iter().filter(|vector| !vector.case.derived) {
            groups.entry(vector.case.place()).or_default().push(vector);
        }
        groups.retain(|place, group| versions.get(place) == Some(&group.len()));
        let change = |(&(message, slug), group): (&(&str, &str), &Vec<&Attested<'_>>)| {
            let was = &group[0].case.source;
            let says = |author: &String, what: &dyn Fn(&Standing) -> bool| {
                group.iter().filter(|vector| vector.authors.get(author).is_some_and(what)).count()
            };
            let confirms = |author: &String| says(author, &|it| matches!(it, Standing::Confirmed(_))) == group.len();
            let disagrees = |author: &String| says(author, &|it| matches!(it, Standing::Disagrees(_))) > 0;
            let asked: BTreeSet<&String> = group.iter().flat_map(|vector| vector.authors.keys()).collect();
            let add = asked.iter().filter(|author| !was.contains(author) && confirms(author));
            let mut change = Change {
                file: format!("{message}.json"),
                case: slug.to_owned(),
                was: was.clone(),
                add: add.map(|author| (*author).clone()).collect(),
                remove: was.iter().filter(|author| disagrees(author)).cloned().collect(),
                sound: true,
            };
            change.sound = change.remove.is_empty() || families(self.sources, &change.source()).len() >= 2;
            change
        };
        groups.iter().map(change).filter(|change| !change.add.is_empty() || !change.remove.is_empty()).collect()
    }
}

/// Runs the selected valid vectors through their authors. With `others`, runs them through every codec in
/// `sources.json`. Returns an error if the user interrupts.
pub fn attest<'c>(
    protocol: &Protocol,
    all: &'c Vectors,
    selected: &BTreeSet<String>,
    others: bool,
    progress: &MultiProgress,
) -> anyhow::Result<Attestation<'c>> {
    let valid = |case: &&Vector| case.rule.result == Expected::Valid && selected.contains(&case.id);
    let cases: Vec<&Vector> = all.cases.iter().filter(valid).collect();
    let mut codecs: Vec<PeerVersion> =
        peer::in_roles(&[])?.into_iter().filter(|(role, _)| *role == Role::Codec).map(|(_, peer)| peer).collect();
    codecs.sort_by_key(PeerVersion::name);
    let listed = |peer: &&PeerVersion| {
        all.sources.get(&peer.manifest.name).is_some_and(|source| source.versions.contains(&peer.version))
    };
    let mut not_run = BTreeMap::new();
    let mut ready = Vec::new();
    for peer in codecs.iter().filter(listed) {
        let wanted = |case: &&Vector| others || case.source.contains(&peer.name());
        let questions: Vec<&Vector> = cases.iter().copied().filter(wanted).collect();
        if questions.is_empty() || interrupted() {
            continue;
        }
        match prepare(peer, progress) {
            Ok(launch) => ready.push((peer.name(), launch, questions)),
            Err(error) => _ = not_run.insert(peer.name(), one_line(&error)),
        }
    }
    let said = Mutex::new(Vec::new());
    std::thread::scope(|scope| {
        for (name, launch, questions) in ready {
            let said = &said;
            scope.spawn(move || {
                let bar = spinner(progress, format!("asking {name}"));
                let standings = examine(protocol, &name, launch, &questions, &bar);
                bar.finish_and_clear();
                locked(said).push((name, standings));
            });
        }
    });
    anyhow::ensure!(!interrupted(), "interrupted: nothing was changed");
    let mut standings = BTreeMap::new();
    for (name, said) in said.into_inner().unwrap_or_else(PoisonError::into_inner) {
        match said {
            Ok(said) => _ = standings.insert(name, said),
            Err(error) => _ = not_run.insert(name, one_line(&error)),
        }
    }
    let is_codec = |author: &str| codecs.iter().any(|peer| author.split('@').next() == Some(&peer.manifest.name));
    let vectors = cases.into_iter().map(|case| {
        let asked = standings.iter().filter_map(|(name, said)| Some((name.clone(), said.get(&*case.id)?.clone())));
        let mut authors: BTreeMap<String, Standing> = asked.collect();
        for author in &case.source {
            authors.entry(author.clone()).or_insert_with(|| match not_run.get(author) {
                Some(why) => Standing::NotRun(why.clone()),
                None if is_codec(author) => Standing::NotRun("this version cannot be run here".to_owned()),
                None => Standing::Recorded,
            });
        }
        Attested { case, authors }
    });
    Ok(Attestation { vectors: vectors.collect(), not_run, sources: &all.sources })
}

/// Builds a codec if necessary. The error says what is missing.
fn prepare(peer: &PeerVersion, progress: &MultiProgress) -> anyhow::Result<peer::Launch> {
    if let Some(missing) = peer.missing_tool() {
        anyhow::bail!(missing);
    }
    if !peer.is_built() && progress.is_hidden() {
        output::tell(format_args!("building {} (once; it may take minutes)", peer.name()));
    }
    let bar = spinner(progress, format!("building {}", peer.name()));
    let built = peer.build_if_changed();
    bar.finish_and_clear();
    built.and_then(|()| peer.launch())
}

/// Formats an error on one line.
fn one_line(error: &anyhow::Error) -> String {
    let text = format!("{error:#}");
    peer::cut(&text.lines().map(str::trim).filter(|line| !line.is_empty()).collect::<Vec<_>>().join(" | "))
}

/// Runs vectors through one codec. Stops early if the user interrupts.
fn examine<'c>(
    protocol: &Protocol,
    peer: &str,
    launch: peer::Launch,
    cases: &[&'c Vector],
    bar: &ProgressBar,
) -> anyhow::Result<BTreeMap<&'c str, Standing>> {
    let mut adapter = Adapter::start(launch)?;
    let mut found = BTreeMap::new();
    for case in cases {
        if interrupted() {
            break;
        }
        bar.set_message(format!("asking {peer}: {}", case.id));
        let decode = judged(protocol, peer, &mut adapter, case, Op::Decode);
        let encode = match judge::operations(case).contains(&Op::Encode) {
            true => judged(protocol, peer, &mut adapter, case, Op::Encode),
            false => decode.clone(),
        };
        found.insert(case.id.as_str(), standing(case, &decode, &encode));
    }
    adapter.stop();
    Ok(found)
}

/// Sends one request to a codec and judges the reply.
pub(super) fn judged(protocol: &Protocol, peer: &str, adapter: &mut Adapter, case: &Vector, op: Op) -> Outcome {
    let started = Instant::now();
    let mut seen = if judge::declared(case, op, adapter.handshake()) {
        Observation::from(adapter.ask(judge::request(case, op), REPLY))
    } else {
        Observation::Undeclared(format!("the codec does not support {} version {}", case.spec.name, case.version))
    };
    if op == Op::Encode && matches!(seen, Observation::Unsupported(_) | Observation::Undeclared(_)) {
        let mut ask = |request: Json| Observation::from(adapter.ask(request, REPLY));
        seen = header_in_frame(protocol, case, &mut ask).unwrap_or(seen);
    }
    judge::judge(case, op, &seen, peer, Level::Must, started.elapsed())
}

/// Gets a header from a library that writes headers only as part of a frame. Encodes a frame and its body separately,
/// and returns the bytes between the size and the body. Returns `None` if that fails too.
fn header_in_frame(
    protocol: &Protocol,
    case: &Vector,
    ask: &mut dyn FnMut(Json) -> Observation,
) -> Option<Observation> {
    let header = judge::request(case, Op::Encode)["value"].clone();
    let number = |name: &str| i16::try_from(header.get(name)?.as_i64()?).ok();
    let (spec, version) = match case.part {
        Part::Header => (&case.spec, case.version),
        Part::Body if &*case.spec.name == "RequestHeader" => {
            let spec = protocol.api_by_key(ApiKey(number("RequestApiKey")?), MessageKind::Request)?;
            (spec, ApiVersion(number("RequestApiVersion")?))
        }
        _ => return None,
    };
    let layout = protocol.frame_layout(spec, version).ok()?;
    if spec.kind != MessageKind::Request || (case.part == Part::Body && layout.header.version() != case.version) {
        return None;
    }
    let body = layout.body.default_value().to_json();
    let mut encode = |part: &str, value: Json| {
        let request =
            json!({ "op": "encode", "message": &*spec.name, "version": version.0, "part": part, "value": value });
        match ask(request) {
            Observation::Bytes(bytes) => Some(bytes),
            _ => None,
        }
    };
    let frame = encode("frame", json!({ "header": header, "body": body }))?;
    let body = encode("body", body)?;
    let (size, rest) = frame.split_first_chunk()?;
    let header = match u32::from_be_bytes(*size) as usize {
        size if size == rest.len() => rest.strip_suffix(body.as_slice())?,
        // kmsg stops after a version 0 header, before it has filled in the size.
        0 if layout.header.version() == ApiVersion(0) => rest,
        _ => return None,
    };
    Some(Observation::Bytes(header.to_vec()))
}

/// The result of one direction: decoding or encoding.
enum Way {
    Same,
    /// The library does not support this direction, or drops the data that the case tests.
    Lacks(String),
    NotRun(String),
    Other(String),
}

impl Way {
    fn of(outcome: &Outcome) -> Way {
        let detail = outcome.detail.clone().unwrap_or_default();
        match outcome.verdict {
            Verdict::Pass => Way::Same,
            Verdict::Variant | Verdict::Unsupported => Way::Lacks(detail),
            Verdict::NotRun | Verdict::HarnessError | Verdict::AdapterGap => Way::NotRun(detail),
            _ => {
                let op = serde_json::to_value(outcome.op).unwrap_or_default();
                let got = outcome.got.as_ref().map(|got| format!("; got {}", peer::cut(&got.to_string())));
                Way::Other(format!("{}: {detail}{}", op.as_str().unwrap_or_default(), got.unwrap_or_default()))
            }
        }
    }
}

/// Combines the results of both directions. An author must normally write the exact bytes. Unknown tags and tagged
/// fields with their default may be omitted, so for those cases decoding is enough. The same holds for record
/// batches, whose bytes differ by encoder.
pub(super) fn standing(case: &Vector, decode: &Outcome, encode: &Outcome) -> Standing {
    let leaves_out = [Allowed::DefaultKeptOrDropped, Allowed::TagsDroppedOrKept];
    let may_leave_out = case.is_batches() || leaves_out.iter().any(|allowed| case.rule.outcomes.contains(allowed));
    match (Way::of(decode), Way::of(encode)) {
        (Way::Other(decode), Way::Other(encode)) if decode != encode => {
            Standing::Disagrees(format!("{decode}; {encode}"))
        }
        (Way::Other(what), _) | (_, Way::Other(what)) => Standing::Disagrees(what),
        (Way::NotRun(why), _) | (_, Way::NotRun(why)) => Standing::NotRun(why),
        (Way::Same, Way::Same) => Standing::Confirmed(None),
        (Way::Lacks(why), Way::Same) if case.is_batches() => Standing::NotRun(why),
        (Way::Lacks(why), Way::Same) => Standing::Confirmed(Some(format!("encoded only: {why}"))),
        (Way::Same, Way::Lacks(why)) if may_leave_out => Standing::Confirmed(Some(format!("decoded only: {why}"))),
        (Way::Same, Way::Lacks(why)) => Standing::NotRun(format!("decodes these bytes but does not write them: {why}")),
        (Way::Lacks(why), Way::Lacks(_)) => Standing::NotRun(why),
    }
}

/// Replaces the authors in the text of a case file and changes nothing else. Fails if `id` and `source` are not on
/// their own lines, as in the other files, or if `source` differs from the one that was attested.
pub fn rewrite(text: &str, changes: &[Change]) -> Result<String, String> {
    const INDENT: &str = "      ";
    let member = |line: &str, name: &str| -> Option<(Json, bool)> {
        let value = line.strip_prefix(INDENT)?.strip_prefix(&format!("\"{name}\": "))?;
        let (value, comma) = value.strip_suffix(',').map_or((value, false), |value| (value, true));
        Some((serde_json::from_str(value).ok()?, comma))
    };
    let mut due: BTreeMap<&str, &Change> = changes.iter().map(|change| (change.case.as_str(), change)).collect();
    let mut current = String::new();
    let mut lines = Vec::new();
    for line in text.split('\n') {
        if let Some((Json::String(id), _)) = member(line, "id") {
            current = id;
        }
        match member(line, "source") {
            Some((was, comma)) if due.get(current.as_str()).is_some_and(|change| was == json!(change.was)) => {
                let source = due.remove(current.as_str()).map(Change::source).unwrap_or_default();
                let source = source.iter().map(|author| format!("{author:?}")).collect::<Vec<_>>().join(", ");
                lines.push(format!("{INDENT}\"source\": [{source}]{}", if comma { "," } else { "" }));
            }
            _ => lines.push(line.to_owned()),
        }
    }
    if let Some(case) = due.keys().next() {
        return Err(format!("{case}: its source is not on a line of its own, or changed since this binary was built"));
    }
    let new = lines.join("\n");
    let parse = |text: &str| serde_json::from_str::<Json>(text).map_err(|error| error.to_string());
    let mut want = parse(text)?;
    for case in want["cases"].as_array_mut().into_iter().flatten() {
        if let Some(change) = changes.iter().find(|change| case["id"] == change.case.as_str()) {
            case["source"] = json!(change.source());
        }
    }
    if parse(&new)? != want {
        return Err("cannot update the file: format it like the other case files".to_owned());
    }
    Ok(new)
}
