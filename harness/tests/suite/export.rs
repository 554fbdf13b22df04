//! Tests of `vectors export`, and of the adapters of codecs that confirm its vectors.

use base::peer::{Adapter, PeerVersion, manifests};
use definitions::bundled;
use kafka_conform::catalogue::{Catalogue, Selection};
use serde_json::{Value as Json, json};
use std::collections::BTreeSet;
use std::io::{BufRead as _, BufReader};
use std::process::{Command, Output, Stdio};
use std::sync::LazyLock;

/// A subset, because loading all cases takes ten seconds in a debug build.
const SOME: &str = "codec/describe-configs-re*/**";
static CASES: LazyLock<Catalogue> =
    LazyLock::new(|| Catalogue::select(&Selection::like([SOME])).expect("the bundled cases lint"));

fn command(arguments: &[&str]) -> Command {
    let mut command = Command::new(crate::binary());
    command.args(arguments).stdin(Stdio::null());
    command
}

fn run(arguments: &[&str]) -> Output {
    command(arguments).output().expect("the binary runs")
}

fn text(bytes: &[u8]) -> &str {
    std::str::from_utf8(bytes).expect("it prints text")
}

#[test]
fn export_has_a_line_for_every_vector_in_the_order_of_their_ids() {
    let output = run(&["vectors", "export", "--case", SOME]);
    assert_eq!(output.status.code(), Some(0), "{output:?}");
    let lines: Vec<Json> = text(&output.stdout).lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let ids: Vec<&str> = lines.iter().map(|line| line["id"].as_str().unwrap()).collect();
    assert!(ids.is_sorted());
    assert_eq!(ids, CASES.vectors.cases.iter().map(|case| case.id.as_str()).collect::<Vec<_>>());
    let known: BTreeSet<&str> = ids.iter().copied().collect();
    for (line, case) in lines.iter().zip(&CASES.vectors.cases) {
        let keys: Vec<&String> = line.as_object().unwrap().keys().collect();
        let want = [
            "id", "message", "api_key", "version", "part", "rule", "result", "level", "outcomes", "requires", "cite",
            "bytes", "value", "values", "source", "parent", "mutation", "derived",
        ];
        assert_eq!(keys, want, "{line}");
        assert_eq!(line["bytes"], case.bytes.as_deref().map_or(Json::Null, |bytes| codec::hex(bytes).into()));
        assert_eq!(line["value"], case.value().unwrap_or_default());
        assert!(line["parent"].as_str().is_none_or(|parent| known.contains(parent)), "{line}");
    }
    let null = lines.iter().find(|line| line["id"] == "codec/describe-configs-response/v4/null-documentation");
    let null = null.expect("a published case");
    assert_eq!((&null["result"], &null["version"], &null["api_key"]), (&json!("valid"), &json!(4), &json!(32)));
}

#[test]
fn export_goes_to_a_file_or_says_that_it_cannot_and_does_not_mind_a_reader_that_stops() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("vectors.jsonl");
    let output = run(&["vectors", "export", "--case", SOME, "--out", file.to_str().unwrap()]);
    assert_eq!((output.status.code(), output.stdout.len()), (Some(0), 0));
    assert_eq!(std::fs::read_to_string(&file).unwrap().lines().count(), CASES.vectors.cases.len());
    let output = run(&[
        "vectors",
        "export",
        "--case",
        SOME,
        "--out",
        folder.path().join("none/vectors.jsonl").to_str().unwrap(),
    ]);
    assert_eq!(output.status.code(), Some(3));
    assert!(text(&output.stderr).contains("cannot be written"), "{output:?}");
    let mut child =
        command(&["vectors", "export", "--case", SOME]).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let mut line = String::new();
    BufReader::new(child.stdout.take().unwrap()).read_line(&mut line).unwrap();
    let output = child.wait_with_output().unwrap();
    assert_eq!((output.status.code(), text(&output.stderr)), (Some(0), ""));
}

#[test]
#[ignore = "needs Go"]
fn a_shim_finds_every_message_that_its_library_has() {
    let manifest = manifests(&[]).unwrap().into_iter().find(|manifest| manifest.name == "kmsg").unwrap();
    let kmsg = PeerVersion { version: manifest.versions[0].clone(), manifest };
    kmsg.build_if_changed().unwrap();
    let adapter = Adapter::start(kmsg.launch().unwrap()).unwrap();
    let supports = &adapter.handshake().supports;
    let lacks: Vec<&str> =
        bundled().messages().map(|spec| &*spec.name).filter(|name| !supports.contains_key(*name)).collect();
    // kmsg has every API, and writes headers of requests only.
    assert_eq!(lacks, ["ResponseHeader"]);
}

#[test]
#[ignore = "builds an adapter"]
fn no_shim_checks_the_size_of_a_frame_for_its_library() {
    let case = "codec/describe-configs-request/v4/frame-size-past-end";
    let out = tempfile::tempdir().unwrap();
    let output = run(&["certify", "codec", "kafka-protocol", "--case", case, "--out", out.path().to_str().unwrap()]);
    let rows = std::fs::read_to_string(out.path().join("results.jsonl")).unwrap_or_else(|_| panic!("{output:?}"));
    let mut rows = rows.lines().map(|line| serde_json::from_str::<Json>(line).unwrap());
    let outcome = rows.find(|row| row["type"] == "outcome").unwrap();
    assert_eq!(outcome["verdict"], "unsupported", "{outcome}");
}
