//! The protocol explorer: a static site with a page for every API and version. `layout` shows the same messages.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::fs;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;

use anyhow::{Context as _, ensure};
use askama::Template;
use base64::Engine as _;
use codec::{ApiKey, ApiVersion, FrameLayout, MessageKind, MessageSpec, Protocol, Value, header_version};
use show::{Message, Parts, error_name, message_html};

use crate::catalogue::{Catalogue, Sample, Selection};
use base::output;
use base::peer::checkout;
use base::profile::{Edition, Rule};
use base::rows::Results;
use base::writer::{self, Kind};
use report::findings::Finding;
use report::render::html::{self, link};
use report::summary::{PeerSummary, Summary};
use report::words::word;

/// The messages of one API, or one header, at a version.
pub struct Form<'p> {
    /// The definitions.
    pub protocol: &'p Protocol,
    /// The version.
    pub version: ApiVersion,
}

impl Form<'_> {
    /// Returns facts about a message's API, or about a header, as name-value pairs.
    pub fn facts(&self, spec: &Arc<MessageSpec>) -> anyhow::Result<Vec<(String, String)>> {
        let mut facts = Vec::new();
        let mut fact = |name: &str, value: String| facts.push((name.to_owned(), value));
        if let Some(key) = spec.api_key {
            fact("API key", key.to_string());
        }
        fact("encoded at", format!("v{}", self.version));
        fact("flexible versions", spec.flexible_versions.to_string());
        // The facts cover both request and response, even if only one is shown.
        let both = match spec.api_key {
            Some(key) => pair(self.protocol, key),
            None => vec![spec],
        };
        let what = |spec: &MessageSpec| match spec.kind {
            MessageKind::Request => "request ",
            MessageKind::Response => "response ",
            _ => "",
        };
        let framed = both.iter().filter(|spec| spec.api_key.is_some());
        let headers: Vec<String> =
            framed.map(|spec| format!("{}v{}", what(spec), header_version(spec, self.version))).collect();
        if !headers.is_empty() {
            fact("headers", headers.join(", "));
        }
        for spec in &both {
            let mut versions = spec.valid_versions.to_string();
            if !spec.deprecated_versions.is_none() {
                let _ = write!(versions, ", deprecated {}", spec.deprecated_versions);
            }
            if spec.latest_version_unstable {
                versions.push_str(", the highest still unstable");
            }
            fact(&format!("{}versions", what(spec)), versions);
        }
        for spec in both.iter().filter(|spec| spec.valid_versions.contains(self.version)) {
            fact(&format!("{}size", what(spec)), format!("{} bytes", self.smallest(spec)?.len()));
        }
        if !spec.listeners.is_empty() {
            fact("served by", spec.listeners.join(", "));
        }
        Ok(facts)
    }

    /// Returns the heading for a message of `length` bytes.
    pub fn title(&self, spec: &MessageSpec, length: usize) -> String {
        let version = self.version;
        match spec.kind {
            MessageKind::Request | MessageKind::Response => {
                let what = if spec.kind == MessageKind::Request { "request" } else { "response" };
                let header = header_version(spec, version);
                format!("{} v{version}, {what} header v{header}, {length} bytes on the wire", spec.name)
            }
            _ => format!("{} v{version}, {length} bytes", spec.name),
        }
    }

    /// Returns the layout of the whole frame, if the message has one.
    pub fn frame(&self, spec: &MessageSpec) -> anyhow::Result<Option<FrameLayout>> {
        let framed = parts(spec).header;
        Ok(if framed { Some(self.protocol.frame_layout(spec, self.version)?) } else { None })
    }

    /// Encodes the smallest legal instance, as a whole frame if the message has one.
    pub fn smallest(&self, spec: &MessageSpec) -> anyhow::Result<Vec<u8>> {
        let layout = self.protocol.layout(&spec.name, self.version)?;
        let body = layout.smallest_instance();
        Ok(match self.frame(spec)? {
            Some(frame) => {
                let mut header = frame.header.smallest_instance();
                name_api(&mut header, spec, self.version);
                codec::encode_frame(&frame, &header, &body)?
            }
            None => codec::encode(&layout, &body)?,
        })
    }
}

/// Returns the request and response definitions of an API.
fn pair(protocol: &Protocol, key: ApiKey) -> Vec<&Arc<MessageSpec>> {
    let kinds = [MessageKind::Request, MessageKind::Response];
    kinds.into_iter().filter_map(|kind| protocol.api_by_key(key, kind)).collect()
}

/// Returns the parts that precede the body. Only requests and responses have a size and a header.
pub fn parts(spec: &MessageSpec) -> Parts {
    let framed = matches!(spec.kind, MessageKind::Request | MessageKind::Response);
    Parts { size: framed, header: framed }
}

/// Puts API key and version into a request header.
fn name_api(header: &mut Value, spec: &MessageSpec, version: ApiVersion) {
    let Value::Struct(fields) = header else { return };
    let mut set = |name: &str, value: i16| {
        if let Some(field) = fields.get_mut(name) {
            *field = Value::Integer(value.into());
        }
    };
    set("RequestApiKey", spec.api_key.map_or(0, |key| key.0));
    set("RequestApiVersion", version.0);
}

/// Returns the bundled definition, with its version history shown as comments, as in Kafka's own files.
pub fn definition(spec: &MessageSpec) -> String {
    let file = format!("{}.json", spec.name);
    let text = definitions::bundled_texts().find(|(name, _)| *name == file).map_or("", |(_, text)| text);
    let mut lines = Vec::new();
    let mut in_history = false;
    for line in text.lines() {
        let bare = line.trim();
        if bare.starts_with("\"history\": {") {
            let told = spec.history.iter().map(|(version, what)| format!("  // Version {version}: {what}"));
            lines.extend(told);
            in_history = !bare.contains('}');
        } else if in_history {
            in_history = !bare.starts_with('}');
        } else {
            lines.push(line.to_owned());
        }
    }
    lines.join("\n") + "\n"
}

/// Builds the WebAssembly decoder from the checkout. The error names the missing prerequisite.
pub fn decoder() -> anyhow::Result<Vec<u8>> {
    const TARGET: &str = "wasm32-unknown-unknown";
    let checkout = checkout().context("the decoder can only be built from a checkout of this project")?;
    let built = checkout.join("target/decoder");
    if !built.is_dir() {
        output::tell("building the decoder for the browser (once; it takes a minute)");
    }
    let ended = Command::new("cargo")
        .current_dir(&checkout)
        .args(["build", "--quiet", "--locked", "--package", "kafka-conform-decoder", "--profile", "decoder"])
        .args(["--target", TARGET, "--target-dir"])
        .arg(&built)
        .output()
        .context("building the decoder requires cargo")?;
    let said = String::from_utf8_lossy(&ended.stderr);
    ensure!(
        ended.status.success(),
        "run `rustup target add {TARGET}`; cargo says: {}",
        said.lines().next().unwrap_or("nothing")
    );
    Ok(fs::read(built.join(TARGET).join("decoder/decoder.wasm"))?)
}

const STYLE: &str = include_str!("../templates/explorer.css");
const SCRIPT: &str = include_str!("../templates/explorer.js");

#[derive(Template)]
#[template(path = "explorer-index.html")]
struct IndexPage<'a> {
    root: &'a str,
    title: &'a str,
    has_decoder: bool,
    releases: Vec<&'a str>,
    apis: Vec<ApiLine<'a>>,
    errors: Vec<(i64, &'static str)>,
    kips: Vec<KipLine<'a>>,
}

/// An API on the index page.
struct ApiLine<'a> {
    key: i16,
    name: &'a str,
    versions: Vec<i16>,
    /// The versions that each release supports.
    by_release: Vec<&'a str>,
}

/// A KIP, its URL, and the APIs whose cases cite it.
struct KipLine<'a> {
    name: &'a str,
    link: String,
    apis: Vec<&'a str>,
}

#[derive(Template)]
#[template(path = "explorer-decode.html")]
struct DecodePage<'a> {
    root: &'a str,
    title: &'a str,
    has_decoder: bool,
    /// Name and versions of each API.
    apis: Vec<(&'a str, String)>,
}

#[derive(Template)]
#[template(path = "explorer-spec.html")]
struct SpecPage<'a> {
    root: &'a str,
    title: &'a str,
    has_decoder: bool,
    /// Safe HTML.
    body: String,
}

#[derive(Template)]
#[template(path = "explorer-api.html")]
struct ApiPage<'a> {
    root: &'a str,
    title: String,
    has_decoder: bool,
    version: i16,
    versions: Vec<i16>,
    about: &'a str,
    facts: Vec<(String, String)>,
    history: Vec<(i16, &'a str)>,
    /// For each role that has some for this API.
    rules: Vec<(&'static str, Vec<&'static Rule>)>,
    /// The number of peers judged on this API and version, if a report was given.
    judged: Option<usize>,
    deviations: Vec<Deviation<'a>>,
    messages: Vec<MessagePart<'a>>,
}

/// A peer's deviation in this API at this version.
struct Deviation<'a> {
    peer: &'a str,
    role: String,
    sentence: String,
}

struct MessagePart<'a> {
    name: &'a str,
    title: String,
    about: &'a str,
    /// Safe HTML.
    html: String,
    diagram: String,
    schema: String,
    example: String,
    definition: String,
}

/// Writes the site to `out` and returns the number of pages. If `results` is given, the pages list its deviations.
pub fn write(out: &Path, results: Option<&Results>, decoder: Option<&[u8]>) -> anyhow::Result<usize> {
    let protocol = definitions::bundled();
    let has_decoder = decoder.is_some();
    let matrix = results.map(Summary::of);
    let findings: Vec<(&PeerSummary, &[Finding])> =
        matrix.iter().flat_map(Summary::rows).map(|row| (row, &row.findings[..])).collect();
    for name in ["index.html", "spec.html", "decode.html", "explorer.css", "explorer.js", "decoder.js"] {
        writer::claim(&out.join(name), Kind::Explorer)?;
    }
    let put = |name: &str, content: &[u8]| -> anyhow::Result<()> {
        let path = out.join(name);
        path.parent().map_or(Ok(()), fs::create_dir_all)?;
        writer::write(&path, Kind::Explorer, content)
            .map(drop)
            .with_context(|| format!("cannot write {}", path.display()))
    };
    put("explorer.css", [STYLE, report::render::html::SPEC_STYLE].concat().as_bytes())?;
    put("explorer.js", SCRIPT.as_bytes())?;

    let mut apis: Vec<&Arc<MessageSpec>> =
        protocol.messages().filter(|spec| spec.kind == MessageKind::Request).collect();
    apis.sort_by_key(|spec| spec.api_key);
    let versions = |spec: &MessageSpec| spec.valid_versions.iter().map(|version| version.0).collect::<Vec<_>>();
    let mut pages = 1;
    for spec in &apis {
        for version in spec.valid_versions.iter() {
            let mut page = api_page(protocol, spec, version)?;
            (page.has_decoder, page.versions) = (has_decoder, versions(spec));
            let column = (spec.api_name(), version.0);
            if matrix.is_some() {
                page.judged = Some(findings.iter().filter(|(row, _)| row.cells.contains_key(&column)).count());
            }
            page.deviations = findings.iter().flat_map(|(row, findings)| deviations(row, findings, column)).collect();
            put(&format!("{}/v{version}.html", spec.api_name()), page.render()?.as_bytes())?;
            pages += 1;
        }
    }
    let profiles = Vec::from_iter(Rule::ROLES.into_iter().flat_map(|(role, _)| Edition::latest().of_role(role)));
    let body = html::spec::render(&Vec::from_iter(findings.iter().map(|(row, _)| *row)), &profiles, &|_, _| None);
    put("spec.html", SpecPage { root: "", title: "The behaviour of Kafka", has_decoder, body }.render()?.as_bytes())?;
    pages += 1;
    if let Some(decoder) = decoder {
        // Embed the decoder in a script, because a page opened from disk cannot fetch other files.
        let decoder = base64::engine::general_purpose::STANDARD.encode(decoder);
        put("decoder.js", format!("const DECODER = \"{decoder}\";\n").as_bytes())?;
        let apis = apis.iter().map(|spec| (spec.api_name(), spec.valid_versions.to_string())).collect();
        let page = DecodePage { root: "", title: "Decode bytes", has_decoder, apis };
        put("decode.html", page.render()?.as_bytes())?;
        pages += 1;
    }

    let releases = definitions::releases();
    let line = |spec: &&'static Arc<MessageSpec>| ApiLine {
        key: spec.api_key.map_or(-1, |key| key.0),
        name: spec.api_name(),
        versions: versions(spec),
        by_release: releases
            .iter()
            .map(|(_, apis)| spec.api_key.and_then(|key| apis.get(&key.0)).map_or("", |range| range))
            .collect(),
    };
    let cases = Catalogue::select(&Selection::of(Sample::Small))
        .map_err(|lints| anyhow::anyhow!("broken cases: {}", lints.join("; ")))?;
    let cases = cases.list();
    let mut kips: BTreeMap<(u32, &str), BTreeSet<&str>> = BTreeMap::new();
    for case in &cases {
        for cite in &case.info.cite {
            if let Some(number) = cite.strip_prefix("KIP-").and_then(|number| number.parse().ok()) {
                kips.entry((number, cite)).or_default().insert(&case.api);
            }
        }
    }
    let page = IndexPage {
        root: "",
        title: "Kafka protocol explorer",
        has_decoder,
        releases: releases.iter().map(|(release, _)| *release).collect(),
        apis: apis.iter().map(line).collect(),
        errors: (-1..).map_while(|code| Some((code, error_name(code)?))).collect(),
        kips: kips.into_iter().map(|((_, name), apis)| kip(name, apis)).collect(),
    };
    put("index.html", page.render()?.as_bytes())?;
    Ok(pages)
}

fn kip<'c>(name: &'c str, apis: BTreeSet<&'c str>) -> KipLine<'c> {
    KipLine { name, link: link(name).unwrap_or_default(), apis: apis.into_iter().collect() }
}

fn api_page<'p>(
    protocol: &'p Protocol,
    spec: &'p Arc<MessageSpec>,
    version: ApiVersion,
) -> anyhow::Result<ApiPage<'p>> {
    let form = Form { protocol, version };
    let both = spec.api_key.map_or_else(Vec::new, |key| pair(protocol, key));
    let messages =
        both.into_iter().filter(|spec| spec.valid_versions.contains(version)).map(|spec| message(&form, spec));
    Ok(ApiPage {
        root: "../",
        title: format!("{} v{version}", spec.api_name()),
        has_decoder: false,
        version: version.0,
        versions: Vec::new(),
        about: spec.about.as_deref().unwrap_or_default(),
        facts: form.facts(spec)?,
        history: spec.history.iter().map(|(version, what)| (*version, &**what)).collect(),
        rules: rules_about(spec.api_name()),
        judged: None,
        deviations: Vec::new(),
        messages: messages.collect::<anyhow::Result<_>>()?,
    })
}

fn rules_about(api: &str) -> Vec<(&'static str, Vec<&'static Rule>)> {
    let is_about = |rule: &&Rule| rule.apis.iter().any(|name| name == api);
    let by_role =
        Rule::ROLES.map(|(role, _)| (role.name(), Vec::from_iter(Rule::of_role(role).iter().filter(is_about))));
    by_role.into_iter().filter(|(_, rules)| !rules.is_empty()).collect()
}

fn message<'p>(form: &Form<'p>, spec: &'p Arc<MessageSpec>) -> anyhow::Result<MessagePart<'p>> {
    let bytes = form.smallest(spec)?;
    let layout = form.protocol.layout(&spec.name, form.version)?;
    let diagram = show::wire_diagram(&layout, form.frame(spec)?.as_ref());
    Ok(MessagePart {
        name: &spec.name,
        title: form.title(spec, bytes.len()),
        about: spec.about.as_deref().unwrap_or_default(),
        html: message_html(&Message::read(form.protocol, spec, form.version, parts(spec), &bytes)?, form.protocol),
        diagram: anstream::adapter::strip_str(&diagram).to_string(),
        schema: show::schema_text(&layout),
        example: show::json_text(&show::example_value(&layout)),
        definition: definition(spec),
    })
}

/// Returns the findings of a peer that affect one API at one version.
fn deviations<'r>(row: &'r PeerSummary, findings: &[Finding], column: (&str, i16)) -> Vec<Deviation<'r>> {
    let shows = |finding: &&Finding| finding.outcomes.iter().any(|outcome| (&*outcome.api, outcome.version) == column);
    let deviation = |finding: &Finding| Deviation {
        peer: &row.peer.peer,
        role: word(row.peer.role),
        sentence: finding.public_sentence(),
    };
    findings.iter().filter(shows).map(deviation).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use base::rows::{Class, Outcome, Verdict};
    use serde_json::json;

    /// Returns a page's internal links. Each is a file name with an optional fragment.
    fn links(page: &str) -> impl Iterator<Item = &str> {
        let links = page.split("href=\"").skip(1).chain(page.split("src=\"").skip(1));
        links.filter_map(|rest| rest.split('"').next()).filter(|link| !link.starts_with("https://"))
    }

    #[test]
    fn every_link_leads_to_a_page_of_the_site() {
        let site = tempfile::tempdir().unwrap();
        let out = site.path();
        assert!(write(out, None, Some(b"")).unwrap() > 300);
        let apis = fs::read_dir(out).unwrap().flatten().filter(|entry| entry.path().is_dir());
        let newest = apis.map(|api| fs::read_dir(api.path()).unwrap().flatten().next().unwrap().path());
        let mut seen = 0;
        for page in newest.chain(["index.html", "decode.html"].map(|name| out.join(name))) {
            let text = fs::read_to_string(&page).unwrap();
            for link in links(&text) {
                let (file, part) = link.split_once('#').unwrap_or((link, ""));
                let file = if file.is_empty() { page.clone() } else { page.parent().unwrap().join(file) };
                let target =
                    fs::read_to_string(&file).unwrap_or_else(|error| panic!("{}: {link}: {error}", page.display()));
                assert!(part.is_empty() || target.contains(&format!("id=\"{part}\"")), "{}: {link}", page.display());
                seen += 1;
            }
        }
        assert!(seen > 1000, "{seen}");
        // These sizes and offsets match those in another protocol explorer.
        let page = fs::read_to_string(out.join("AlterConfigs/v2.html")).unwrap();
        for known in [
            "request header v2, 25 bytes",
            "response header v1, 21 bytes",
            "data-span=\"23 24\" style=\"--d:2\"><th scope=\"row\">ValidateOnly<",
        ] {
            assert!(page.contains(known), "{known}");
        }
    }

    #[test]
    fn a_page_says_who_deviates_there() {
        let outcome: Outcome = serde_json::from_value(json!({ "peer": "some@1", "role": "codec", "message": "FetchRequest",
            "api": "Fetch", "version": 4, "case": "c", "op": "decode", "level": "must", "verdict": "pass", "class": null,
            "severity": null, "elapsed_ms": 0 }))
        .unwrap();
        let detail = Some("<it> is wrong".to_owned());
        let wrong =
            Outcome { version: 5, verdict: Verdict::Fail, class: Some(Class::WrongValue), detail, ..outcome.clone() };
        let results = Results { run: base::rows::Run::default(), peers: Vec::new(), outcomes: vec![outcome, wrong] };
        let matrix = Summary::of(&results);
        let found: Vec<(&PeerSummary, &[Finding])> = matrix.rows().map(|row| (row, &row.findings[..])).collect();
        let at = |version| deviations(found[0].0, found[0].1, ("Fetch", version)).len();
        assert_eq!([at(4), at(5)], [0, 1]);
    }
}
