//! Success means that the suite judged what the user asked for, to the end.

use std::path::Path;
use std::process::{Command, Stdio};

use base::rows::{Results, Verdict};
use kafka_conform::catalogue::{Catalogue, Selection};
use report::bundle;
use serde_json::{Value as Json, json};

use crate::binary;

/// Runs the suite in `folder`, without a terminal. Returns its exit code and all that it printed.
fn suite(folder: &Path, arguments: &[&str]) -> (i32, String) {
    let mut command = Command::new(binary());
    command.args(arguments).current_dir(folder).envs([("TMPDIR", folder), ("XDG_STATE_HOME", folder)]);
    finished(&mut command)
}

fn finished(command: &mut Command) -> (i32, String) {
    let output = command.stdin(Stdio::null()).output().unwrap();
    let said = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
    (output.status.code().unwrap_or_else(|| panic!("{}: {said}", output.status)), said.into_owned())
}

fn read(folder: &Path, name: &str) -> String {
    std::fs::read_to_string(folder.join(name)).unwrap()
}

fn with(mut row: Json, more: Json) -> Json {
    row.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    row
}

fn run_row() -> Json {
    let cases = Catalogue::select(&Selection::like(["none/"])).unwrap();
    json!({ "type": "run", "suite": "0.1.0", "cases_sha256": *cases.sha256, "seed": 1, "level": "must" })
}

fn peer_row() -> Json {
    json!({ "type": "peer", "peer": "mine@1", "role": "broker", "language": "", "status": "ran", "why": null,
        "certified": true })
}

fn outcome_row(slug: &str, more: Json) -> Json {
    let row = json!({ "type": "outcome", "peer": "mine@1", "role": "broker", "message": "ApiVersionsRequest",
        "api": "ApiVersions", "version": 0, "case": format!("broker/api-versions/v0/{slug}"), "op": "exchange",
        "level": "must", "verdict": "pass", "class": null, "severity": null, "elapsed_ms": 0 });
    with(row, more)
}

/// The essential cases of the area "Connect", which pass.
fn connects() -> Vec<Json> {
    ["answered", "brokers-are-listed"].map(|slug| outcome_row(slug, json!({}))).to_vec()
}

fn lines(rows: impl IntoIterator<Item = Json>) -> String {
    rows.into_iter().map(|row| format!("{row}\n")).collect()
}

/// Packs rows into `b.zip` as a stranger would, without the suite's checks.
fn craft_bundle(folder: &Path, rows: &str) {
    use sha2::Digest as _;
    use std::io::Write as _;
    let mut archive = zip::ZipWriter::new(std::io::Cursor::new(Vec::new()));
    archive.start_file("results.jsonl", zip::write::SimpleFileOptions::default()).unwrap();
    archive.write_all(rows.as_bytes()).unwrap();
    archive.set_raw_comment(Box::new([b'0'; 64])).unwrap();
    let mut bytes = archive.finish().unwrap().into_inner();
    let hash = codec::hex(&sha2::Sha256::digest(&bytes));
    bytes.splice(bytes.len() - 64.., hash.bytes());
    std::fs::write(folder.join("b.zip"), bytes).unwrap();
}

/// Asserts that every output of these rows shows the result with this exit code. Returns the terminal's summary.
#[track_caller]
fn all_outputs_agree(rows: Vec<Json>, exit: i32) -> String {
    let folder = tempfile::tempdir().unwrap();
    let (folder, rows) = (folder.path(), lines(rows));
    std::fs::write(folder.join("rows"), &rows).unwrap();
    let state = ["passed", "failed", "", "incomplete"][exit as usize];
    for command in ["render", "merge"] {
        let (code, said) = suite(folder, &["report", command, "--out", "out", "rows"]);
        assert!(code == 0 && said.contains(&format!("result: {state}")), "{command}: {code} {said}\n{rows}");
    }
    let out = &folder.join("out");
    let results = Results::from_jsonl(rows.as_bytes()).unwrap();
    let terminal = report::render::terminal::summary(&results, &Default::default(), None);
    let terminal = anstream::adapter::strip_str(&terminal).to_string();
    assert!(terminal.contains(&format!("result: {state}")), "{terminal}");
    let (page, markdown, junit) = (read(out, "index.html"), read(out, "matrix.md"), read(out, "junit.xml"));
    assert!(page.contains(&format!("Result:</strong> {state}")) && markdown.contains(&format!("**Result: {state}")));
    assert_eq!(junit.contains("<failure") || junit.contains("<error"), exit != 0, "{junit}");
    assert!(read(out, "badge.json").contains(if exit == 0 { "lightgrey" } else { "\"red\"" }));
    assert_eq!(serde_json::from_str::<Json>(&read(out, "matrix.json")).unwrap()["result"]["state"], state);
    if results.peers.len() > 1 {
        return terminal;
    }
    bundle::write(&folder.join("b.zip"), out, None).unwrap();
    let (code, verified) = suite(folder, &["verify", "b.zip"]);
    assert!(code == if exit == 3 { 3 } else { 0 } && verified.contains(&format!("result: {state}")), "{verified}");
    if exit == 3 {
        assert_eq!(suite(folder, &["report", "history", "--out", "history.html"]).0, 0);
        // The legends explain the tick.
        let is_legend = |line: &&str| ["Symbols: ", "all verdicts", "as required"].iter().any(|it| line.contains(it));
        for text in [&terminal, &verified, &page, &markdown, &read(folder, "history.html")] {
            let tick = text.lines().filter(|line| !is_legend(line)).find(|line| line.contains('✓'));
            assert_eq!(tick, None);
        }
        assert!(!terminal.contains("has no fault"), "{terminal}");
    }
    terminal
}

#[test]
fn an_incomplete_run_has_no_tick_anywhere() {
    let run = |run: Json, peer: Json, last: Json| {
        [vec![with(run_row(), run), with(peer_row(), peer)], connects(), vec![outcome_row("last", last)]].concat()
    };
    let none = || json!({});
    let complete = all_outputs_agree(run(none(), none(), json!({ "verdict": "not-run", "detail": "no consent" })), 0);
    assert!(complete.contains("has no fault in 2 checks"), "{complete}");
    let failure = json!({ "verdict": "fail", "class": "wrong-value" });
    all_outputs_agree(run(none(), none(), failure.clone()), 1);
    all_outputs_agree(run(none(), none(), with(failure.clone(), json!({ "in_baseline": true }))), 0);
    all_outputs_agree(run(json!({ "partial": true }), none(), none()), 3);
    all_outputs_agree(run(none(), json!({ "why": "it stopped serving" }), none()), 3);
    all_outputs_agree(run(none(), json!({ "why": "a config was not restored" }), failure), 3);
    for verdict in ["harness-error", "adapter-gap"] {
        all_outputs_agree(run(none(), none(), json!({ "verdict": verdict })), 3);
    }
    // The crash is a known deviation, but the checks after it did not run.
    let mut rows = run(none(), none(), json!({ "verdict": "not-run", "detail": "the broker is gone: it crashed" }));
    rows.push(outcome_row("crashes", json!({ "verdict": "known", "class": "crash", "known": "It crashes." })));
    all_outputs_agree(rows, 3);
}

#[test]
fn a_run_that_judged_nothing_is_no_success() {
    all_outputs_agree(vec![run_row()], 3);
    let unsupported = outcome_row("answered", json!({ "verdict": "unsupported" }));
    all_outputs_agree(vec![run_row(), with(peer_row(), json!({ "certified": false })), unsupported], 3);
}

#[test]
fn a_missing_peer_or_a_gap_counts_only_if_the_user_asked_for_that_peer() {
    let run = |mine: Json, other: Json| {
        let mine = with(with(peer_row(), json!({ "certified": false })), mine);
        let other = with(with(mine.clone(), json!({ "peer": "other@1", "status": "not-run" })), other);
        [vec![run_row(), mine, other, outcome_row("gap", json!({ "verdict": "adapter-gap" }))], connects()].concat()
    };
    all_outputs_agree(run(json!({}), json!({})), 0);
    all_outputs_agree(run(json!({}), json!({ "named": true })), 3);
    all_outputs_agree(run(json!({ "required": true }), json!({})), 3);
}

#[test]
fn the_verdict_counts_findings_and_says_how_much_was_judged() {
    let rows = || [vec![run_row(), peer_row()], connects()].concat();
    let text = all_outputs_agree(rows(), 0);
    assert!(text.contains("verdict: mine 1 (broker) has no fault in 2 checks.\n"), "{text}");
    let one_cause = json!({ "verdict": "fail", "class": "wrong-value", "detail": "one cause" });
    let failures = (0..686).map(|number| outcome_row(&format!("derived-{number}"), one_cause.clone()));
    let text = all_outputs_agree(rows().into_iter().chain(failures).collect(), 1);
    assert!(text.contains("mine 1 (broker) has 1 fault in 688 checks."), "{text}");
}

#[test]
fn a_baseline_excuses_only_the_same_failure() {
    let results = |verdict: &str, class: Json| {
        let outcome = outcome_row("answered", json!({ "verdict": verdict, "class": class }));
        Results::from_jsonl(lines([run_row(), peer_row(), outcome]).as_bytes()).unwrap()
    };
    for (verdict, class, is_excused) in
        [("fail", json!("hang"), true), ("fail", json!("too-strict"), false), ("harness-error", json!(null), false)]
    {
        let mut now = results("fail", json!("memory"));
        report::diff::mark_baseline(&results(verdict, class), &mut now);
        assert_eq!(now.outcomes[0].in_baseline, is_excused, "{verdict}");
    }
}

/// Writes an adapter `peer` that declares `supports` and gives `reply` to each request about a declared message.
fn write_adapter(folder: &Path, supports: Json, reply: &str) {
    let message = supports.as_object().unwrap().keys().next().unwrap();
    let script = format!(
        r#"touch started
while read -r line; do
  id=${{line##*\"id\":}}; id=${{id%%[!0-9]*}}
  case $line in
    *'"op":"stop"'*) exit ;;
    *'"op":"start"'*) reply='"protocol":1,"peer":"mine","version":"1","supports":{supports}' ;;
    *'"{message}"'*) reply='{reply}' ;;
    *) reply='"unsupported":"no"' ;;
  esac
  printf '{{"id":%s,%s}}\n' "${{id:-0}}" "$reply"
done"#
    );
    std::fs::write(folder.join("peer"), script).unwrap();
}

#[test]
fn certify_judges_every_declared_message_and_matrix_says_that_it_judges_fewer() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    write_adapter(folder, json!({ "HeartbeatResponse": { "decode": "0" } }), r#""value":{"ErrorCode":12345}"#);
    let (code, said) = suite(folder, &["certify", "codec", "--out", "out", "--", "sh", "peer"]);
    assert!(code == 1 && said.contains("codec/heartbeat-response/v0/"), "{said}");
    let results = Results::from_jsonl(read(folder, "out/results.jsonl").as_bytes()).unwrap();
    assert!(!results.outcomes.iter().any(|outcome| outcome.message == "HeartbeatRequest"));
    let case = "codec/alter-configs-response/v2/smallest";
    let (code, said) = suite(folder, &["matrix", "--peer", "reference", "--case", case, "--out", "out"]);
    let says = "This run has the codec cases of 1 of ";
    assert!(code == 0 && said.contains(says), "{said}");
    assert!(["out/index.html", "out/matrix.md"].iter().all(|page| read(folder, page).contains(says)));
}

#[test]
fn no_command_succeeds_after_judging_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    write_adapter(folder, json!({ "HeartbeatResponse": { "decode": "0" } }), r#""gap":"not exposed""#);
    let manifest = "name = 'mine'\nlanguage = 'sh'\nrole = ['codec']\nversions = ['1']\nrun = ['sh', '{dir}/peer']\n";
    std::fs::create_dir(folder.join("mine")).unwrap();
    std::fs::write(folder.join("mine/adapter.toml"), manifest).unwrap();
    std::fs::copy(folder.join("peer"), folder.join("mine/peer")).unwrap();
    let (case, binary) = ("codec/alter-configs-response/v2/smallest", binary());
    let mine = ["--adapters", "mine", "--peer", "mine"];
    let commands: [&[&str]; 8] = [
        &[&["matrix", "--case", case, "--out", "out", "--record", "kept"], &mine[..]].concat(),
        &["rejudge", "kept", "--adapters", "mine"],
        &["report", "diff", "out", "out"],
        &["report", "findings", "out"],
        &["certify", "codec", "mine", "--adapters", "mine", "--case", case],
        &["fuzz", "codec", "--inputs", "20", "--", "sh", "peer"],
        &["fuzz", "codec", "--inputs", "0", "--", &binary, "fake", "codec"],
        &[&["compare", "--api", "MetadataRequest", "--version", "0", "--peer", "reference", "00"], &mine[..]].concat(),
    ];
    for arguments in commands {
        let (code, said) = suite(folder, arguments);
        assert!(code == 3 && said.contains("nothing was "), "{arguments:?}: {code} {said}");
    }
    assert_eq!(suite(folder, &["report", "findings", "--peer", "nobody", "out"]).0, 4);
}

#[test]
fn rejudge_is_incomplete_if_it_skips_a_recorded_check() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let cases = "codec/alter-configs-response/v2/{smallest,*tag*}";
    assert_eq!(suite(folder, &["matrix", "--peer", "reference", "--case", cases, "--record", "kept"]).0, 0);
    assert_eq!(suite(folder, &["rejudge", "kept"]).0, 0);
    let record = "kept/codec-reference.jsonl";
    let mut files = [(record.to_owned(), read(folder, record).replace("/smallest", "/retired"))].into();
    // Formats before 11 have no outcomes.
    crate::profiles::edit(&mut files, record, |line| {
        line.get_mut("record").and_then(|record| record.as_object_mut()?.remove("outcome"));
        true
    });
    std::fs::write(folder.join(record), &files[record]).unwrap();
    let (code, said) = suite(folder, &["rejudge", "kept"]);
    assert!(code == 3 && !said.contains('✓') && said.contains("record a new run"), "{said}");
}

#[test]
fn a_bundle_starts_nothing_and_connects_nowhere() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let case = "codec/heartbeat-response/v0/smallest";
    let codec = json!({ "role": "codec", "options": ["-- touch started"] });
    let outcome = outcome_row("", json!({ "role": "codec", "op": "decode", "case": case }));
    craft_bundle(folder, &lines([run_row(), with(peer_row(), codec), outcome]));
    let (code, said) = suite(folder, &["verify", "b.zip", "--run", "1"]);
    assert!(code == 2 && said.contains("-- touch started") && said.contains("--run N -- COMMAND"), "{said}");
    suite(folder, &["verify", "b.zip", "--run", "1", "--", &binary(), "fake", "codec"]);
    assert!(!folder.join("started").exists());
    assert_eq!(suite(folder, &["verify", "b.zip", "--run", "0", "--", "true"]).0, 4);

    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    listener.set_nonblocking(true).unwrap();
    let options = json!({ "options": [listener.local_addr().unwrap().to_string(), "--allow-writes"] });
    craft_bundle(folder, &lines([vec![run_row(), with(peer_row(), options)], connects()].concat()));
    let (code, said) = suite(folder, &["verify", "b.zip", "--run", "all"]);
    assert!(code == 2 && said.contains("--run N -- HOST:PORT"), "{said}");
    // The user's peer replaces all that the bundle names, including its consent.
    let (_, said) = suite(folder, &["verify", "b.zip", "--run", "all", "--", "no-port"]);
    let again = said.lines().find(|line| line.starts_with("judging 2 cases again")).unwrap();
    assert!(again.ends_with(" no-port") && !again.contains("--allow") && !again.contains("127.0.0.1"), "{said}");
    assert!(listener.accept().is_err());
}

#[test]
fn a_small_bundle_cannot_exhaust_memory() {
    let folder = tempfile::tempdir().unwrap();
    let failure = |number: usize, more| {
        let row = outcome_row(&format!("case-{number}"), json!({ "verdict": "fail", "class": "wrong-value" }));
        with(row, more)
    };
    let verify = |rows: String| {
        craft_bundle(folder.path(), &(lines([run_row(), peer_row()]) + &rows));
        finished(crate::capped::capped(262, None).args(["verify", "b.zip"]).current_dir(&folder))
    };
    // Each row takes about 15 MiB once it is parsed.
    let row = lines([failure(0, json!({ "got": vec![json!({ "a": 0 }); 30_000] }))]);
    let (code, said) = verify((0..30).map(|number| row.replace("case-0", &format!("case-{number}"))).collect());
    assert!(code == 0 && said.contains("in 30 checks"), "{said}");
    let (code, said) = verify(lines((0..1300).map(|number| failure(number, json!({ "detail": "x".repeat(30_000) })))));
    assert!(code == 1 && said.contains("MiB of memory"), "{said:.1000}");
}

const MARKUP: &str = "<img src=x> [link](https://example.org) www.example.org ``` ##[warning]x ::error::y";

#[test]
fn findings_quote_a_peer_as_text() {
    let hostile = json!({ "verdict": "fail", "class": "wrong-value", "peer": MARKUP, "api": MARKUP, "detail": MARKUP });
    let results = Results::from_jsonl(lines([run_row(), outcome_row(MARKUP, hostile)]).as_bytes()).unwrap();
    assert_eq!(results.outcomes[0].verdict, Verdict::Fail);
    let text = report::render::issues::render(&report::summary::Summary::of(&results), &Default::default(), &[], false);
    // The fence of a code span is longer than each run of backticks in it.
    assert!(text.matches("````").count() == 2 && !text.contains("`````"), "{text}");
    let outside_code: String = text.split("````").step_by(2).collect();
    assert!(outside_code.contains("&lt;img"), "{text}");
    assert!(!["<img", "[link]", "https://", "www."].iter().any(|markup| outside_code.contains(markup)), "{text}");
}

#[test]
fn the_action_obeys_no_text_of_a_peer_and_reports_name_no_local_path() {
    let folder = tempfile::tempdir().unwrap();
    let folder = &folder.path().canonicalize().unwrap();
    write_adapter(folder, json!({ "HeartbeatResponse": { "decode": "0" } }), &format!(r#""panic":"{MARKUP}""#));
    let action = |target: &str| {
        let mut command = Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join("../tools/action"));
        let options =
            format!("--case codec/heartbeat-response/v0/* --record {}/kept-{}", folder.display(), target.len());
        command.envs([("ROLE", "codec"), ("TARGET", target), ("OPTIONS", &options), ("REPORT", "out")]);
        let (code, said) =
            finished(command.env("KAFKA_CONFORM", binary()).env("GITHUB_STEP_SUMMARY", "summary").current_dir(folder));
        let commands: Vec<&str> =
            said.lines().filter(|line| line.contains("##[") || line.contains("::error")).collect();
        assert!(said.contains("warning]x") && commands.len() == 1, "{said}");
        assert!(commands[0].starts_with("::error title=Kafka protocol::") && !commands[0].contains("warning"));
        assert!(read(folder, "out/badge.json").contains("\"red\""));
        code
    };
    assert_eq!(action(&format!("sh {}/peer", folder.display())), 1);
    assert!(read(folder, "summary").lines().all(|line| line.is_empty() || line.starts_with("    ")));
    let program = Path::new(&binary()).parent().unwrap().display().to_string();
    for text in ["results.jsonl", "index.html", "matrix.md", "junit.xml"].map(|name| read(&folder.join("out"), name)) {
        assert!(!text.contains(folder.to_str().unwrap()) && !text.contains(&program));
    }
    // The suite repeats the standard error of an adapter that dies.
    std::fs::write(folder.join("dies"), "echo '::error::y ##[warning]x' >&2").unwrap();
    assert_eq!(action("sh dies"), 3);
}

#[test]
fn the_action_takes_quoted_options_on_several_lines() {
    let folder = tempfile::tempdir().unwrap();
    let program = folder.path().join("words");
    let made = Command::new("sh")
        .args(["-c", r#"printf '#!/bin/sh\nprintf "<%%s>" "$@"\n' >"$0" && chmod +x "$0""#])
        .arg(&program)
        .status();
    assert!(made.unwrap().success());
    let run = |options: &str| {
        let mut command = Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join("../tools/action"));
        command.env("KAFKA_CONFORM", &program).env("GITHUB_STEP_SUMMARY", folder.path().join("summary"));
        let inputs = [("ROLE", "codec"), ("TARGET", "python3 'my codec.py'"), ("OPTIONS", options), ("REPORT", "out")];
        let output = command.envs(inputs).current_dir(&folder).output().unwrap();
        (output.status.code(), String::from_utf8(output.stdout).unwrap().trim().to_owned())
    };
    let words = |options: &str| (Some(0), format!("<certify><codec><--out><out>{options}<--><python3><my codec.py>"));
    assert_eq!(run(""), words(""));
    assert_eq!(
        run("--case 'codec/*' \\\n  --level \"$(x) y\"\n--trace\n"),
        words("<--case><codec/*><--level><$(x) y><--trace>")
    );
    assert_eq!(run("--case 'open").0, Some(2));
}
