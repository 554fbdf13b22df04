//! Brings in an invented Kafka release with `tools/definitions`. It has a new version of every API, with new fields.

use std::collections::BTreeSet;
use std::fs;
use std::io::Write as _;
use std::process::Command;

use codec::MessageKind;
use messages::owned::{FetchRequest, Request as _};
use serde_json::json;

use super::*;
use base::case::bundled::texts;
use base::profile::Edition;

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");

/// The definition in the invented release. Like a real one, it has dropped the older versions.
fn next_definition(text: &str) -> Option<Json> {
    let mut definition: Json = serde_json::from_str(text).unwrap();
    let (_, apis) = definitions::releases().pop().unwrap();
    let range = apis.get(&(definition["apiKey"].as_i64()? as i16))?;
    let next = range.rsplit('-').next().unwrap().parse::<i16>().unwrap() + 1;
    let since = format!("{next}+");
    definition["validVersions"] = next.to_string().into();
    if definition["flexibleVersions"] == "none" {
        definition["flexibleVersions"] = since.clone().into();
    }
    let fields = definition["fields"].as_array_mut().unwrap();
    fields.insert(0, json!({ "name": "Invented", "type": "int32", "versions": since }));
    let tag = fields.iter().filter(|field| field.get("tag").is_some()).count();
    fields.push(
        json!({ "name": "InventedTag", "type": "string", "versions": since, "taggedVersions": since, "tag": tag }),
    );
    Some(definition)
}

/// Returns a copy of the checkout's data after the tool's run, and the cases that it did not extend.
fn checkout_with_next_release() -> (tempfile::TempDir, String) {
    let copy = tempfile::tempdir().unwrap();
    let data = ["schemas", "tools", "vectors"];
    assert!(Command::new("cp").arg("-R").args(data).arg(copy.path()).current_dir(ROOT).status().unwrap().success());
    let path = copy.path().join("kafka-clients-99.0.0.jar");
    let mut jar = zip::ZipWriter::new(fs::File::create(&path).unwrap());
    for (name, text) in definitions::bundled_texts() {
        if let Some(definition) = next_definition(text) {
            jar.start_file(format!("common/message/{name}"), zip::write::SimpleFileOptions::default()).unwrap();
            jar.write_all(definition.to_string().as_bytes()).unwrap();
        }
    }
    jar.finish().unwrap();
    let output = Command::new(copy.path().join("tools/definitions")).arg(path).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    (copy, String::from_utf8(output.stdout).unwrap())
}

/// What each check sends, by id. The ledger already holds a codec case to its bytes.
fn inputs(cases: &Catalogue, sessions: &[&SessionCase]) -> BTreeMap<String, String> {
    let heads = cases.brokers.iter().map(|case| &case.head).chain(cases.clients.iter().map(|case| &case.head));
    let heads = heads.chain(sessions.iter().map(|case| &case.head));
    let checks = heads.flat_map(|head| head.versions.iter().map(|version| (head.id(version), head.sends.clone())));
    cases.list_with_load().into_iter().map(|case| (case.id, String::new())).chain(checks).collect()
}

#[test]
#[ignore = "it builds each case twice"]
fn a_new_version_of_every_api_only_adds_checks() {
    let (copy, left_to_people) = checkout_with_next_release();
    let reread = |folder: &str, files: Vec<(&'static str, &str)>| {
        let text = |name| &*fs::read_to_string(copy.path().join(folder).join(name)).unwrap().leak();
        Vec::from_iter(files.into_iter().map(|(name, _)| (name, text(name))))
    };
    let protocol = Protocol::parse(reread("schemas", definitions::bundled_texts().collect())).unwrap();
    let protocol: &Protocol = Box::leak(protocol.into());
    let (broker, client) = (reread("vectors/broker", texts("broker")), reread("vectors/client", texts("client")));
    let (texts, patterns) = (&Texts { broker, client, ..Texts::bundled() }, &Patterns::default());
    let parts =
        Parts { protocol, texts, codec: &texts.files().unwrap(), patterns, sample: Sample::All, is_linted: false };
    let loaded = parts.load(Box::new(String::new));
    let (generated, written) = (sessions::generate(protocol), sessions::load(&texts.client, protocol).unwrap());
    let sessions = Vec::from_iter(generated.iter().chain(&written));
    let after = inputs(&loaded.unwrap_or_else(|lints| panic!("{lints:#?}")), &sessions);
    let bundled = Catalogue::all();
    let before = inputs(bundled, &Vec::from_iter(bundled.sessions()));

    let changed = before.iter().filter(|(id, input)| after.get(*id) != Some(input)).map(|(id, _)| id);
    assert_eq!(Vec::from_iter(changed.take(40)), [""; 0]);
    for role in [Role::Codec, Role::Broker, Role::Client] {
        let ids = Edition::all().iter().flat_map(|edition| edition.ids(role));
        assert_eq!(Vec::from_iter(ids.filter(|id| !after.contains_key(*id)).take(40)), [""; 0]);
    }

    let mut lacking = Vec::new();
    for spec in protocol.messages().filter(|spec| spec.fields.iter().any(|field| &*field.name == "Invented")) {
        let newest = spec.valid_versions.highest().unwrap();
        // They run once `vectors derive` has had them confirmed.
        let vectors = cases::derive(protocol, spec, newest, api::codec_cases(&spec.name)).unwrap();
        assert!(vectors.iter().any(|case| case.slug.starts_with("invented")), "{}", spec.name);
        if spec.kind == MessageKind::Request {
            let slugs = |role: &str, version: i16| {
                let start = format!("{role}/{}/v{version}/", kebab(spec.api_name()));
                BTreeSet::from_iter(after.range(start.clone()..).map_while(|(id, _)| id.strip_prefix(&start)))
            };
            assert!(slugs("broker", newest.0).contains(&*format!("malformed-requests-v{newest}")), "{}", spec.name);
            for role in ["broker", "client"] {
                // A case that runs at only one version may be about that version.
                let mut general = &slugs(role, newest.0 - 2) & &slugs(role, newest.0 - 1);
                general.retain(|slug| !slugs(role, newest.0).contains(slug));
                lacking.extend(general.iter().map(|slug| format!("{role}/{}/{slug}", spec.api_name())));
            }
        }
    }
    lacking.retain(|name| !left_to_people.lines().any(|line| line.trim() == name));
    assert_eq!(lacking, [""; 0]);
    let newest = protocol.api(FetchRequest::API, MessageKind::Request).unwrap().valid_versions.highest().unwrap();
    assert!(after.contains_key(&format!("client/fetch/v{newest}/session-consumer-closed")));
}
