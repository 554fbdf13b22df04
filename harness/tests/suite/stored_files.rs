//! The files that each release wrote still open. `tools/release-samples` makes them.

use std::path::{Path, PathBuf};

use base::rows::Results;
use kafka_conform::tester::fake_broker;
use serde_json::Value as Json;

use crate::profiles::verify_file;
use crate::promises::suite;
use crate::sample;

const RELEASES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/releases");

/// The file or folder `name` of each release that has it.
fn samples(name: &str) -> Vec<String> {
    let releases = std::fs::read_dir(RELEASES).unwrap().map(|entry| entry.unwrap().path().join(name));
    let mut found = Vec::from_iter(releases.filter(|path| path.exists()).map(|path| path.display().to_string()));
    found.sort();
    assert!(found.len() >= 2, "{name}");
    found
}

fn read(path: impl AsRef<Path>) -> String {
    std::fs::read_to_string(path).unwrap()
}

/// Whether `new` has every key of `old` with the same value.
fn includes(new: &Json, old: &Json) -> bool {
    match (new, old) {
        (Json::Object(new), Json::Object(old)) => {
            old.iter().all(|(key, old)| new.get(key).is_some_and(|new| key == "coverage" || includes(new, old)))
        }
        (Json::Array(new), Json::Array(old)) => {
            new.len() == old.len() && new.iter().zip(old).all(|(new, old)| includes(new, old))
        }
        _ => new == old,
    }
}

#[test]
fn results_are_rendered_whole() {
    for run in samples("codec").iter().chain(&samples("broker")) {
        let folder = tempfile::tempdir().unwrap();
        let (code, _, said) =
            suite(folder.path(), &["report", "render", "--out", "out", &format!("{run}/results.jsonl")]);
        assert_eq!(code, Some(0), "{run}: {said}");
        let of = |folder: &Path| {
            let rows =
                read(folder.join("results.jsonl")).lines().map(|line| serde_json::from_str(line).unwrap()).collect();
            let mut matrix: Json = serde_json::from_str(&read(folder.join("matrix.json"))).unwrap();
            // Sentences for people may change, but their keys stay.
            for pointer in ["/result/headline", "/peers/0/result/headline", "/peers/0/verdict"] {
                if let Some(Json::String(sentence)) = matrix.pointer_mut(pointer) {
                    sentence.clear();
                }
            }
            let mut both = Json::Array(vec![Json::Array(rows), matrix]);
            // Rendering writes today's format.
            for pointer in ["/0/0/format", "/1/format"] {
                both.pointer_mut(pointer).map(Json::take);
            }
            both
        };
        assert!(includes(&of(&folder.path().join("out")), &of(Path::new(run))), "{run}");
    }
    for runs in [samples("codec"), samples("broker")] {
        let folder = tempfile::tempdir().unwrap();
        let history = ["report", "history", "--out", "history.html"].into_iter().chain(runs.iter().map(String::as_str));
        assert_eq!(suite(folder.path(), &Vec::from_iter(history)).0, Some(0), "{runs:?}");
        for run in sample(&runs) {
            assert_eq!(suite(folder.path(), &["report", "findings", run]).0, Some(0), "{run}");
        }
    }
}

#[test]
fn the_error_that_blocked_a_check_is_read_under_both_keys() {
    for run in samples("broker/results.jsonl") {
        let results = Results::from_jsonl(read(&run).as_bytes()).unwrap();
        assert_eq!(results.outcomes.iter().filter_map(|outcome| outcome.blocked_by).collect::<Vec<_>>(), [29], "{run}");
    }
}

#[test]
fn cases_that_changed_since_a_run_are_shown_as_such() {
    let folder = tempfile::tempdir().unwrap();
    let [first, second, third] = ["b277411", "b55bd21", "0.2.0"].map(|release| format!("{RELEASES}/{release}"));
    let (code, _, said) = suite(
        folder.path(),
        &["report", "merge", "--out", "out", &format!("{second}/codec"), &format!("{first}/broker")],
    );
    assert!(code == Some(0) && said.contains("changed since this run"), "{said}");
    let page = read(folder.path().join("out/index.html"));
    assert!(page.contains("This case has changed since the run"));
    // A retired case is compared with its successor.
    let renamed =
        read(format!("{first}/broker/results.jsonl")).replace("\"verdict\":\"pass\"", "\"verdict\":\"flaky\"");
    std::fs::write(folder.path().join("old.jsonl"), renamed).unwrap();
    let (_, diff, _) = suite(folder.path(), &["report", "diff", "old.jsonl", &format!("{third}/broker")]);
    let is_marked =
        |slug: &str| diff.lines().find(|line| line.contains(slug)).map(|line| line.ends_with("(the case changed)"));
    assert_eq!(
        ["/newer-version ", "/pipelined-requests ", "/answered "].map(is_marked),
        [Some(true), Some(true), Some(false)],
        "{diff}"
    );
}

#[test]
fn known_deviations_and_baselines_still_excuse_their_failures() {
    let certify = |options: &[&str]| {
        let (folder, binary) = (tempfile::tempdir().unwrap(), crate::binary());
        let case = ["certify", "codec", "--case", "codec/describe-configs-response/v4/null-documentation"];
        suite(
            folder.path(),
            &[&case, options, &["--", &binary, "fake", "codec", "--fault", "null-text-empty"]].concat(),
        )
    };
    assert_eq!(certify(&[]).0, Some(1));
    for run in sample(samples("codec")) {
        assert_eq!(certify(&["--baseline", &run]).0, Some(0), "{run}");
    }
    for known in sample(samples("known.toml")) {
        // The first release left the proof for the user to fill in. The faulty codec has the suite's version.
        let text = read(&known).replace("run = []\nshows = \"\"", "run = [\"true\"]\nshows = \"0\"");
        let version = text.lines().find(|line| line.starts_with("version")).unwrap();
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, text.replace(version, concat!("version = \"", env!("CARGO_PKG_VERSION"), "\""))).unwrap();
        let (code, _, said) = certify(&["--known", file.path().to_str().unwrap()]);
        assert_eq!(code, Some(0), "{known}: {said}");
    }
}

#[test]
fn bundles_and_recordings_open() {
    let folder = tempfile::tempdir().unwrap();
    for bundle in samples("bundle.zip") {
        let (code, said) = verify_file(&bundle, "");
        assert!(code == 0 && said.contains("Its transcripts ") && said.contains("ignored: "), "{bundle}: {said}");
        assert!(said.contains("is unchanged") != said.contains("not checked: "), "{bundle}: {said}");
    }
    for record in sample(samples("record")) {
        suite(folder.path(), &["rejudge", &record, "--out", "out"]);
        let results = Results::from_jsonl(read(folder.path().join("out/results.jsonl")).as_bytes()).unwrap();
        let passed = results.outcomes.iter().filter(|outcome| outcome.verdict.is_expected()).count();
        assert!(results.outcomes.len() == 4 && passed >= 2, "{record}");
    }
}

#[test]
fn a_certificate_of_the_third_edition_verifies() {
    let (code, said) = verify_file(format!("{RELEASES}/54c00ef3/certificate.zip"), "");
    assert!(code == 0 && said.contains("is conformant to groups 2027.3. Rules: 0 broken, 13 kept"), "{said}");
}

#[test]
fn files_of_format_12_have_the_cause_of_a_finding() {
    let folder = tempfile::tempdir().unwrap();
    let results = format!("{RELEASES}/format-12/results.jsonl");
    let (_, printed, said) = suite(folder.path(), &["report", "findings", &results, "--format", "json"]);
    let findings = Vec::from_iter(printed.lines().filter(|line| line.contains(r#""rule":"#)));
    assert!(matches!(findings[..], [one] if one.contains(r#""rule":"B33""#)), "{printed}{said}");
}

#[test]
fn a_bundle_of_format_13_has_a_race_its_options_and_a_stand_in() {
    let (code, said) = verify_file(format!("{RELEASES}/format-13/certificate.zip"), "");
    let parts = ["fails only while other requests run", "options of the run: --jobs 1", "sample 1.0 at ADDRESS."];
    assert!(code == 1 && parts.iter().all(|part| said.contains(part)), "{said}");
}

#[test]
fn a_bundle_of_format_14_has_only_data() {
    let (code, said) = verify_file(format!("{RELEASES}/format-14/certificate.zip"), "");
    let parts = ["give the same verdict in 2 checks", "is not conformant to groups 2027.3"];
    assert!(code == 1 && parts.iter().all(|part| said.contains(part)) && !said.contains("ignored"), "{said}");
}

#[test]
fn results_of_format_18_have_the_story_of_an_application() {
    let results = Results::from_jsonl(read(format!("{RELEASES}/format-18/results.jsonl")).as_bytes()).unwrap();
    let story = results.outcomes.iter().find_map(|outcome| outcome.story.as_ref()).unwrap();
    assert!(story.cure.is_some() && story.operations.iter().any(|one| one.result == "held"));
    assert_eq!(results.peers[0].role, base::rows::Role::App);
}

#[test]
fn results_of_format_17_say_that_the_run_ended_at_its_first_finding() {
    let results = Results::from_jsonl(read(format!("{RELEASES}/format-17/results.jsonl")).as_bytes()).unwrap();
    assert!(results.run.failed_fast && results.peers[0].has_pid());
}

#[test]
fn results_of_format_16_have_what_a_broker_offers() {
    let results = Results::from_jsonl(read(format!("{RELEASES}/format-16/results.jsonl")).as_bytes()).unwrap();
    let offers = results.peers[0].offers.as_ref().unwrap();
    assert_eq!((&*offers.versions["Metadata"], offers.limits["message.max.bytes"]), ("1-9", 300_000));
}

#[test]
fn results_of_format_15_have_the_values_that_are_unlike_apache_kafkas() {
    let results = Results::from_jsonl(read(format!("{RELEASES}/format-15/results.jsonl")).as_bytes()).unwrap();
    let unlike = Vec::from_iter(results.outcomes.iter().flat_map(|outcome| &outcome.unlike_kafka));
    assert!(
        unlike
            .iter()
            .any(|one| (&*one.field, one.error, &*one.got) == ("Fetch.Responses.Partitions.Records", 1, "null"))
    );
}

#[test]
fn the_histories_and_the_client_recordings_of_releases_pass_again() {
    let folder = tempfile::tempdir().unwrap();
    for name in sample([
        "2d8ad440/history.jsonl",
        "2d8ad440/client-record",
        "1b67da34/history.jsonl",
        "1b67da34/client-record",
        "4101b4d0/history.jsonl",
        "4101b4d0/client-record",
        "54c00ef3/history.jsonl",
        "54c00ef3/client-record",
    ]) {
        let (code, printed, said) = suite(folder.path(), &["rejudge", &format!("{RELEASES}/{name}")]);
        assert_eq!(code, Some(0), "{name}: {printed}{said}");
    }
}

#[test]
fn a_history_of_format_4_has_the_groups_of_kafka_4() {
    let folder = tempfile::tempdir().unwrap();
    let sample = format!("{RELEASES}/history-4.jsonl");
    let (code, printed, said) = suite(folder.path(), &["rejudge", &sample, "--out", "again"]);
    assert_eq!(code, Some(0), "{printed}{said}");
    let results = read(folder.path().join("again/results.jsonl"));
    for slug in ["two-owners", "accepted-twice", "undelivered"] {
        assert!(results.lines().any(|line| line.contains(slug) && line.contains(r#""verdict":"pass""#)), "{slug}");
    }
}

#[test]
fn files_of_format_5_have_the_commits_and_the_frames_of_a_client() {
    let folder = tempfile::tempdir().unwrap();
    let again = |sample: &str, exit| {
        let (code, printed, said) =
            suite(folder.path(), &["rejudge", &format!("{RELEASES}/{sample}"), "--out", sample]);
        assert_eq!(code, Some(exit), "{printed}{said}");
        read(folder.path().join(sample).join("results.jsonl"))
    };
    let results = again("history-5.jsonl", 0) + &again("client-record-5", 1);
    for slug in ["stopped-consumer", "wrong-commit", "session-commit-tv2", "session-group-in-committed"] {
        assert!(results.lines().any(|line| line.contains(slug) && line.contains(r#""verdict":"pass""#)), "{slug}");
    }
    assert!(results.contains("sequences 3-5) -> no response"), "{results}");
}

#[test]
fn files_of_format_6_have_the_circumstances_of_attempts_and_a_lost_broker() {
    let folder = tempfile::tempdir().unwrap();
    for (command, sample, exit, words) in [
        ("rejudge", "race-6/recording", 0, "flaky result"),
        ("report render --out out", "race-6/results.jsonl", 0, "passed"),
        ("rejudge", "history-6.jsonl", 1, "crash"),
    ] {
        let path = format!("{RELEASES}/{sample}");
        let (code, printed, said) = suite(folder.path(), &Vec::from_iter(command.split(' ').chain([&*path])));
        assert!(code == Some(exit) && printed.contains(words), "{sample}: {printed}{said}");
    }
    assert!(read(folder.path().join("out/index.html")).contains("in 2 of 30 attempts"));
}

#[test]
fn files_of_format_7_have_symptoms_and_a_written_session() {
    let folder = tempfile::tempdir().unwrap();
    let client = "--vectors SAMPLE/vectors --case client/produce/v13/session-sample -- SUITE fake client --fault new-id-for-a-retry";
    for (command, exit, words) in [
        ("rejudge SAMPLE/recording --vectors SAMPLE/vectors", 1, "writes a record twice"),
        ("report causes SAMPLE/results.jsonl", 0, "symptom: duplicate-record"),
        (&format!("certify client --baseline SAMPLE/results.jsonl {client}"), 0, "1 baseline fault"),
        (&format!("certify client --known SAMPLE/known.toml {client}"), 0, "1 known fault"),
        ("peers list --adapters SAMPLE/adapter", 0, "sample@1"),
    ] {
        let filled = |word: &str| {
            word.replace("SAMPLE", &format!("{RELEASES}/format-7/session")).replace("SUITE", &crate::binary())
        };
        let arguments = Vec::from_iter(command.split(' ').map(filled));
        let (code, printed, said) = suite(folder.path(), &Vec::from_iter(arguments.iter().map(String::as_str)));
        assert!(code == Some(exit) && printed.contains(words), "{command}: {printed}{said}");
    }
}

#[test]
fn files_of_format_8_have_traffic_settings_and_invariants() {
    let folder = tempfile::tempdir().unwrap();
    for (command, sample, exit, words) in [
        ("rejudge", "recording", 1, "only on partition 1"),
        ("report causes", "results.jsonl", 0, "symptom: broken-invariant"),
        ("rejudge", "history.jsonl", 0, "late-fetch"),
    ] {
        let path = format!("{RELEASES}/format-8/{sample}");
        let (code, printed, said) = suite(folder.path(), &Vec::from_iter(command.split(' ').chain([&*path])));
        assert!(code == Some(exit) && printed.contains(words), "{sample}: {printed}{said}");
    }
}

#[test]
fn files_of_format_9_have_a_session_with_traffic() {
    let (folder, sample) = (tempfile::tempdir().unwrap(), format!("{RELEASES}/format-9/session"));
    let command = ["rejudge", &format!("{sample}/recording"), "--vectors", &format!("{sample}/vectors")];
    let (code, printed, said) = suite(folder.path(), &command);
    assert!(code == Some(1) && printed.contains("before its group's committed offset"), "{printed}{said}");
}

/// Runs `certify broker` with a journal of a killed run. Returns what it said, and whether the journal is left.
fn after_killed_run(journal: &str) -> (String, bool) {
    let folder = tempfile::tempdir().unwrap();
    let address = fake_broker::start(0, None).unwrap().0.to_string();
    let mut note: Json = serde_json::from_str(journal).unwrap();
    note["broker"] = format!("fake-cluster at {address}").into();
    // The broker lacks the config, so this value has to be restored.
    note["undo"][0]["Configs"][0]["Value"] = "77".into();
    note["undo"][0]["Written"].take();
    let path = folder.path().join("kafka-conform/1");
    std::fs::create_dir(path.parent().unwrap()).unwrap();
    std::fs::write(&path, note.to_string()).unwrap();
    let mut command = std::process::Command::new(crate::binary());
    command.args(["certify", "broker", &address, "--allow-broker-writes", "--case", "broker/api-versions/v0/answered"]);
    let output = command.current_dir(&folder).env("XDG_STATE_HOME", folder.path()).output().unwrap();
    (String::from_utf8(output.stderr).unwrap(), path.exists())
}

#[test]
fn journals_are_followed_and_a_newer_one_is_kept() {
    for journal in sample(samples("journal.json")) {
        let (said, is_left) = after_killed_run(&read(&journal));
        assert!(said.contains("log.flush.interval.messages") && !is_left, "{journal}: {said}");
    }
    let (said, is_left) = after_killed_run(&newer(&read(format!("{RELEASES}/0.2.0/journal.json"))));
    assert!(said.contains("newer release") && is_left, "{said}");
}

#[test]
fn manifests_cases_and_scripts_load() {
    const SAMPLES: &str = "{codec/sasl-handshake-request,broker/api-versions,client/alter-configs}/*/sample";
    let folder = tempfile::tempdir().unwrap();
    for adapter in samples("adapter") {
        let manifests = base::peer::manifests(&[adapter.clone().into()]).unwrap();
        assert!(manifests.iter().any(|manifest| manifest.name == "sample"), "{adapter}");
    }
    for vectors in sample(samples("vectors")) {
        let (_, printed, said) = suite(folder.path(), &["list", SAMPLES, "--vectors", &vectors]);
        assert!(["codec/", "broker/", "client/"].iter().all(|role| printed.contains(role)), "{vectors}: {said}");
    }
    for script in samples("script.json") {
        let script: fake_broker::Script = serde_json::from_str(&read(script)).unwrap();
        assert_eq!((script.check(), script.replies.len()), (Ok(()), 1));
    }
}

/// The same file as a later release might write it, with a key that this one does not know.
fn newer(text: &str) -> String {
    assert!(["\"format\":3", "\"format\": 3", "format = 3"].iter().any(|key| text.contains(key)), "{text}");
    let json = text.replace("\"format\": 3", "\"format\":3").replace("\"format\":3", "\"new\":1,\"format\":99");
    json.replace("format = 3", "new = 1\nformat = 99")
}

#[test]
fn a_file_of_a_newer_release_gets_an_error_that_says_so() {
    for (file, command) in [
        ("codec/results.jsonl", "report render codec/results.jsonl"),
        ("codec/results.jsonl", "matrix --peer reference --role codec --baseline codec"),
        ("codec/matrix.json", "report history --out history.html codec"),
        ("record/broker-broker@unknown.jsonl", "rejudge record"),
        ("known.toml", "certify codec --known known.toml -- true"),
        ("adapter/adapter.toml", "peers list --adapters adapter"),
        ("vectors/codec/sasl-handshake-request.json", "list codec/sasl-* --vectors vectors"),
        ("vectors/broker/api-versions.json", "list broker/api-* --vectors vectors"),
        ("script.json", "broker --script script.json"),
    ] {
        let folder = tempfile::tempdir().unwrap();
        let path: PathBuf = folder.path().join(file);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(&path, newer(&read(format!("{RELEASES}/0.2.0/{file}")))).unwrap();
        let (code, _, said) = suite(folder.path(), &command.split(' ').collect::<Vec<_>>());
        assert!(code >= Some(2) && said.contains("format 99 of a newer release"), "{command}: {said}");
    }
}

#[test]
fn a_manifest_gets_the_checks_of_its_list() {
    let all = base::peer::manifests(&[Path::new(RELEASES).join("format-11/listed")]).unwrap();
    let listed = all.iter().find(|manifest| manifest.name == "sample").unwrap();
    let expected = [0, 1, 2].map(|version| format!("broker/alter-configs/v{version}/bad-value-is-an-error"));
    assert_eq!(listed.known[0].cases, expected);
}
