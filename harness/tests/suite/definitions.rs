//! Compares the bundled definitions with Apache Kafka's. Every layout must match a released kafka-clients jar, and the
//! codec must support everything that those jars define.

use base::api;
use base::case::expect;
use codec::{
    ApiKey, ApiVersion, Element, Field, Layout, MessageKind, MessageSpec, Protocol, StructLayout, WireType, encode,
    properties,
};
use definitions::{bundled, bundled_texts};
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;
use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::{Arc, LazyLock, Mutex, PoisonError};

/// Together these have every version that a release since 2.4 has. 4.0 dropped old ones, 4.1 the first share groups.
const RELEASES: [&str; 3] = ["4.4.0", "4.0.2", "3.9.2"];

/// The definitions of each release, the newest first.
static JARS: LazyLock<Vec<(&str, Protocol)>> =
    LazyLock::new(|| RELEASES.into_iter().map(|release| (release, read(&jar(release)))).collect());

/// A kafka-clients jar of that release from Maven, kept for later runs.
fn jar(release: &str) -> PathBuf {
    jar_of("kafka-clients", release)
}

fn jar_of(artifact: &str, release: &str) -> PathBuf {
    // Two tests at once would copy one file over the other.
    static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());
    let _guard = ONE_AT_A_TIME.lock().unwrap_or_else(PoisonError::into_inner);
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("kafka-clients");
    let name = format!("{artifact}-{release}.jar");
    let jar = folder.join(&name);
    if jar.is_file() {
        return jar;
    }
    // Maven copies into a temporary folder first, so that a cached jar is always complete.
    let fresh = folder.join(format!("fresh-{release}"));
    let output = Command::new("mvn")
        .args(["-B", "-q", "org.apache.maven.plugins:maven-dependency-plugin:3.6.0:copy"])
        .arg(format!("-Dartifact=org.apache.kafka:{artifact}:{release}"))
        .arg(format!("-DoutputDirectory={}", fresh.display()))
        .stdin(Stdio::null())
        .output()
        .expect("this test needs mvn: install Maven 3.10 or newer, and Java 25");
    assert!(output.status.success(), "Maven has no {artifact} {release}: {output:?}");
    std::fs::rename(fresh.join(&name), &jar).unwrap_or_else(|error| panic!("{}: {error}", jar.display()));
    jar
}

/// The definitions in a kafka-clients jar, every API that the release knows.
fn read(jar: &Path) -> Protocol {
    let mut archive = zip::ZipArchive::new(std::fs::File::open(jar).expect("it was just made")).expect("it is a jar");
    let mut texts = BTreeMap::new();
    for index in 0..archive.len() {
        let mut entry = archive.by_index(index).expect("the jar is whole");
        let name = entry.name().expect("its names are text").into_owned();
        if let Some(name) = name.strip_prefix("common/message/").filter(|name| name.ends_with(".json")) {
            let mut text = String::new();
            entry.read_to_string(&mut text).expect("a definition is text");
            texts.insert(name.to_owned(), text);
        }
    }
    Protocol::parse(texts.iter().map(|(file, text)| (file.as_str(), text.as_str()))).expect("each is a definition")
}

fn layout(protocol: &Protocol, message: &str, version: ApiVersion) -> Arc<Layout> {
    protocol.layout(message, version).unwrap_or_else(|error| panic!("{message} v{version}: {error}"))
}

/// Returns the first difference between two layouts of a message. Field and struct indices are ignored.
fn difference(ours: &Layout, theirs: &Layout) -> Option<String> {
    Sides { ours, theirs }.structs(ours.root(), theirs.root(), &ours.spec().name)
}

struct Sides<'l> {
    ours: &'l Layout,
    theirs: &'l Layout,
}

impl Sides<'_> {
    fn structs(&self, ours: &StructLayout, theirs: &StructLayout, place: &str) -> Option<String> {
        if (&ours.name, ours.flexible) != (&theirs.name, theirs.flexible) {
            let side = |side: &StructLayout| format!("struct {}, flexible {}", side.name, side.flexible);
            return Some(format!("{place}: {}; {}", side(ours), side(theirs)));
        }
        // Untagged in wire order, then tagged by tag.
        let fields = |layout: &Layout, side: &StructLayout| -> Vec<Field> {
            side.fields.iter().chain(&side.tagged).map(|&number| layout.field(number).clone()).collect()
        };
        let (ours, theirs) = (fields(self.ours, ours), fields(self.theirs, theirs));
        let pairs = ours.iter().zip(&theirs).find_map(|(ours, theirs)| self.fields(ours, theirs, place));
        pairs.or_else(|| {
            let names = |fields: &[Field]| fields.iter().map(|field| field.name.to_string()).collect::<Vec<_>>();
            (ours.len() != theirs.len()).then(|| format!("{place}: fields {:?}; {:?}", names(&ours), names(&theirs)))
        })
    }

    fn fields(&self, ours: &Field, theirs: &Field, place: &str) -> Option<String> {
        let place = format!("{place}.{}", ours.name);
        // Compare everything except the struct's index. The struct itself is compared recursively.
        let flat = |field: &Field| {
            let wire = match field.wire {
                WireType::Struct { nullable, .. } => WireType::Struct { id: 0, nullable },
                WireType::Array { compact, nullable, element: Element::Struct(_) } => {
                    WireType::Array { compact, nullable, element: Element::Struct(0) }
                }
                other => other,
            };
            (field.name.clone(), wire, field.tag, field.default.clone())
        };
        if flat(ours) != flat(theirs) {
            return Some(format!("{place}: {:?}; {:?}", flat(ours), flat(theirs)));
        }
        let structure = |wire| match wire {
            WireType::Struct { id, .. } | WireType::Array { element: Element::Struct(id), .. } => Some(id),
            _ => None,
        };
        let (ours, theirs) = (structure(ours.wire)?, structure(theirs.wire)?);
        self.structs(self.ours.structure(ours), self.theirs.structure(theirs), &place)
    }
}

#[test]
#[ignore = "needs Maven"]
fn bundled_definitions_are_what_the_tool_makes_of_kafka_clients() {
    let jars = RELEASES.map(jar);
    let tool = concat!(env!("CARGO_MANIFEST_DIR"), "/../tools/definitions");
    let output = Command::new(tool).arg("--check").args(&jars).output().expect("this test needs python3");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

#[test]
#[ignore = "needs Maven"]
fn the_records_of_consumer_offsets_are_what_the_tool_makes_of_the_group_coordinator() {
    let tool = concat!(env!("CARGO_MANIFEST_DIR"), "/../tools/offsets-definitions");
    let jar = jar_of("kafka-group-coordinator", RELEASES[0]);
    let output = Command::new(tool).arg("--check").arg(jar).output().expect("this test needs python3");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

/// The definition of a message in the newest release that has one of its versions. Older ones may have other names.
fn released(
    spec: &MessageSpec,
    version: ApiVersion,
) -> Option<(&'static str, &'static Protocol, &'static Arc<MessageSpec>)> {
    JARS.iter().find_map(|(release, protocol)| {
        let theirs = match spec.api_key {
            Some(key) => protocol.api_by_key(key, spec.kind),
            None => protocol.message(&spec.name),
        };
        theirs.filter(|theirs| theirs.valid_versions.contains(version)).map(|theirs| (*release, protocol, theirs))
    })
}

#[test]
#[ignore = "needs Maven"]
fn bundled_messages_are_those_of_kafka_clients_at_every_version() {
    let mut differences = Vec::new();
    for spec in bundled().messages() {
        for version in spec.valid_versions.iter() {
            let (release, protocol, theirs) =
                released(spec, version).unwrap_or_else(|| panic!("no release has {} version {version}", spec.name));
            let found = difference(&layout(bundled(), &spec.name, version), &layout(protocol, &theirs.name, version));
            let marks = marked_otherwise(spec, theirs, version);
            differences.extend(found.into_iter().chain(marks).map(|found| format!("v{version}, {release}: {found}")));
        }
    }
    // These two APIs got their map keys after version 0.
    differences.retain(|found| !(found.starts_with("v0, 4.0.2: Share") && found.ends_with(" is a map key")));
    assert!(differences.is_empty(), "{differences:#?}");
}

#[test]
#[ignore = "needs Maven"]
fn bundled_definitions_have_every_version_of_every_api() {
    for (release, protocol) in &*JARS {
        for theirs in protocol.messages().filter(|theirs| theirs.api_key.is_some()) {
            let ours = theirs.api_key.and_then(|key| bundled().api_by_key(key, theirs.kind));
            let ours = ours.unwrap_or_else(|| panic!("{release}: {} is missing", theirs.name));
            assert!(
                ours.valid_versions.includes(theirs.valid_versions),
                "{release}: {} {}",
                theirs.name,
                ours.valid_versions
            );
        }
    }
}

/// Returns the differences that layouts do not show: whether a field is a map key and, if this version lacks it,
/// whether it is ignorable.
fn marked_otherwise(ours: &MessageSpec, theirs: &MessageSpec, version: ApiVersion) -> Vec<String> {
    let mut found = Vec::new();
    let mut open = vec![(ours.name.to_string(), &ours.fields, &theirs.fields)];
    while let Some((place, our_fields, their_fields)) = open.pop() {
        for our_field in our_fields {
            let Some(their_field) = their_fields.iter().find(|field| field.name == our_field.name) else { continue };
            let place = format!("{place}.{}", our_field.name);
            if !our_field.versions.contains(version) {
                if our_field.ignorable != their_field.ignorable {
                    found.push(format!("{place} is ignorable"));
                }
                continue;
            }
            if our_field.map_key != their_field.map_key {
                found.push(format!("{place} is a map key"));
            }
            if let (Some(our_struct), Some(their_struct)) =
                (our_field.field_type.struct_name(), their_field.field_type.struct_name())
            {
                open.push((place, &ours.structs[our_struct].fields, &theirs.structs[their_struct].fields));
            }
        }
    }
    found
}

#[test]
#[ignore = "needs Maven"]
fn every_definition_of_kafka_clients_lowers_and_round_trips() {
    for (release, protocol) in &*JARS {
        let mut layouts = 0;
        for spec in protocol.messages() {
            for version in spec.valid_versions.iter() {
                let layout = layout(protocol, &spec.name, version);
                for value in [layout.smallest_instance(), layout.default_value()] {
                    let bytes = encode(&layout, &value).unwrap_or_else(|error| panic!("{release}, {layout}: {error}"));
                    properties::value_round_trips(&layout, &value);
                    properties::decode_is_total(&layout, &bytes);
                }
                layouts += 1;
            }
        }
        // Each has some 190 messages, most of them in several versions.
        assert!(layouts > 500, "{release}: {layouts} layouts");
    }
}

/// Changes one thing in a bundled definition, and checks that the comparison finds it at the highest version.
fn check_caught(message: &str, change: &dyn Fn(&mut Json), place: &str) {
    let (_, text) = bundled_texts().find(|(name, _)| *name == format!("{message}.json")).expect("it is bundled");
    let plain: Vec<&str> = text.lines().filter(|line| !line.trim_start().starts_with("//")).collect();
    let mut json: Json = serde_json::from_str(&plain.join("\n")).expect("it is JSON");
    change(&mut json);
    let mutant = MessageSpec::parse(&json.to_string()).unwrap_or_else(|error| panic!("{place}: {error}"));
    let version = mutant.valid_versions.highest().expect("it has versions");
    let marks = marked_otherwise(&mutant, bundled().message(message).expect("it is bundled"), version);
    let mutant = Layout::new(&Arc::new(mutant), version).unwrap_or_else(|error| panic!("{place}: {error}"));
    let found: Vec<_> = difference(&mutant, &layout(bundled(), message, version)).into_iter().chain(marks).collect();
    assert!(matches!(&found[..], [found] if found.starts_with(place)), "{place}: {found:?}");
}

/// The field at a path of names.
fn field<'j>(json: &'j mut Json, path: &[&str]) -> &'j mut Json {
    path.iter().fold(json, |json, name| {
        let fields = json["fields"].as_array_mut().expect("it has fields");
        fields.iter_mut().find(|field| field["name"] == *name).expect("there is such a field")
    })
}

#[test]
fn a_mutated_definition_is_caught() {
    const DESCRIBE: &str = "DescribeConfigsResponse";
    let documentation = &["Results", "Configs", "Documentation"];
    check_caught(
        DESCRIBE,
        &|json| field(json, documentation)["nullableVersions"] = json!("none"),
        "DescribeConfigsResponse.Results.Configs.Documentation:",
    );
    check_caught(
        DESCRIBE,
        &|json| field(json, documentation)["type"] = json!("bytes"),
        "DescribeConfigsResponse.Results.Configs.Documentation:",
    );
    check_caught(
        DESCRIBE,
        &|json| field(json, documentation)["flexibleVersions"] = json!("none"),
        "DescribeConfigsResponse.Results.Configs.Documentation:",
    );
    check_caught(
        DESCRIBE,
        &|json| field(json, documentation)["name"] = json!("Docs"),
        "DescribeConfigsResponse.Results.Configs.Docs:",
    );
    check_caught(
        DESCRIBE,
        &|json| field(json, documentation)["versions"] = json!("0-3"),
        "DescribeConfigsResponse.Results.Configs:",
    );
    check_caught(
        DESCRIBE,
        &|json| field(json, &["Results", "ErrorCode"])["type"] = json!("int32"),
        "DescribeConfigsResponse.Results.ErrorCode:",
    );
    check_caught(
        DESCRIBE,
        &|json| field(json, &["Results", "ErrorCode"])["default"] = json!("-1"),
        "DescribeConfigsResponse.Results.ErrorCode:",
    );
    check_caught(
        DESCRIBE,
        &|json| field(json, &["Results"])["nullableVersions"] = json!("0+"),
        "DescribeConfigsResponse.Results:",
    );
    check_caught(
        DESCRIBE,
        &|json| field(json, &["Results", "ResourceName"])["mapKey"] = json!(true),
        "DescribeConfigsResponse.Results.ResourceName is a map key",
    );
    check_caught(
        DESCRIBE,
        &|json| field(json, &["Results", "Configs", "IsDefault"])["ignorable"] = json!(true),
        "DescribeConfigsResponse.Results.Configs.IsDefault is ignorable",
    );
    check_caught(DESCRIBE, &|json| json["flexibleVersions"] = json!("none"), "DescribeConfigsResponse: struct");
    let swap = |json: &mut Json| field(json, &["Results"])["fields"].as_array_mut().expect("it has fields").swap(0, 1);
    check_caught(DESCRIBE, &swap, "DescribeConfigsResponse.Results.");
    let drop_last = |json: &mut Json| {
        field(json, &["Results"])["fields"].as_array_mut().expect("it has fields").pop();
    };
    check_caught(DESCRIBE, &drop_last, "DescribeConfigsResponse.Results: fields");
    let tagged = &["FinalizedFeaturesEpoch"];
    check_caught("ApiVersionsResponse", &|json| field(json, tagged)["tag"] = json!(9), "ApiVersionsResponse.");
    check_caught(
        "ApiVersionsResponse",
        &|json| field(json, tagged)["default"] = json!("0"),
        "ApiVersionsResponse.FinalizedFeaturesEpoch:",
    );
}

#[test]
#[ignore = "needs Maven"]
fn apis_toml_has_every_api_of_kafka_clients_and_names_its_fields() {
    let facts = api::all();
    assert!(facts.iter().map(|api| api.key).eq(0..=94), "each API key once, in order");
    for (release, protocol) in &*JARS {
        for request in protocol.messages().filter(|spec| spec.kind == MessageKind::Request) {
            let key = request.api_key.expect("a request has a key");
            let known = api::with_key(key.0).unwrap_or_else(|| panic!("apis.toml has no {}", request.name));
            let renamed = key.0 == 74 && *release != "4.4.0";
            assert!(renamed || known.name == request.api_name(), "{release}: {} is {}", known.name, request.name);
        }
    }
    // A release that drops versions also drops their fields, so use the union.
    let in_some_jar = |path: &expect::Path, key: i16, kind: MessageKind| {
        JARS.iter()
            .any(|(_, protocol)| protocol.api_by_key(ApiKey(key), kind).is_some_and(|spec| path.versions(spec).is_ok()))
    };
    for api in facts {
        let of_request = api.resources.iter().map(|path| (path, MessageKind::Request));
        let of_response = api.results.iter().chain(&api.error_codes).map(|path| (path, MessageKind::Response));
        for (path, kind) in of_request.chain(of_response) {
            assert!(in_some_jar(path, api.key, kind), "{}: no {kind:?} has {path}", api.name);
        }
    }
}
