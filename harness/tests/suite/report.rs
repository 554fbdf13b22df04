//! Tests the reports on realistic rows: all verdicts, a peer that did not run, hostile text, long bytes.
//!
//! `index.html` of the sample stays in cargo's `tmp` folder for a look with a browser.

use std::collections::BTreeMap;

use base::rows::{At, Basis, CaseInfo, Class, Level, Op, Outcome, Peer, Reason, Results, Role, Run, Status, Verdict};
use report::render::terminal;
use serde_json::{Value as Json, json};

const HOSTILE: &str = "<script>alert('x')</script> & \"quoted\" | `tick` \u{1b}[31mred\u{0} ]]>\u{ffff}";

fn peer(name: &str, role: Role, language: &str) -> Peer {
    let status = Status::Ran;
    Peer {
        measured: false,
        peer: name.into(),
        role,
        language: language.into(),
        status,
        why: None,
        internal: false,
        certified: false,
        apache: false,
        unrestored: false,
        named: false,
        required: false,
        timeline: None,
        offers: None,
        options: Vec::new(),
    }
}

fn absent(name: &str, role: Role, language: &str, why: &str) -> Peer {
    Peer { status: Status::NotRun, why: Some(why.into()), ..peer(name, role, language) }
}

/// A passing decode of `DescribeConfigsResponse`. Tests override fields as needed.
fn pass(name: &str, version: i16, slug: &str) -> Outcome {
    Outcome {
        log: Vec::new(),
        origin: Default::default(),
        peer: name.into(),
        role: Role::Codec,
        message: "DescribeConfigsResponse".into(),
        api: "DescribeConfigs".into(),
        version,
        case: format!("codec/describe-configs-response/v{version}/{slug}"),
        op: Op::Decode,
        level: Level::Must,
        aspect: None,
        input: None,
        about: None,
        verdict: Verdict::Pass,
        class: None,
        severity: None,
        at: None,
        sent: None,
        given: None,
        want: None,
        got: None,
        detail: None,
        reason: None,
        blocked_by: None,
        known: None,
        declared: None,
        always_must: false,
        in_baseline: false,
        unlike_kafka: Vec::new(),
        frames: Vec::new(),
        story: None,
        first: None,
        elapsed_ms: 3,
    }
}

fn judged(outcome: Outcome, verdict: Verdict, class: Option<Class>, detail: &str) -> Outcome {
    let reasons = [
        ("the broker does not advertise", Reason::LacksApi),
        ("the broker advertises", Reason::LacksVersion),
        ("malformed output", Reason::MalformedOutput),
    ];
    let reason = reasons.into_iter().find(|(words, _)| detail.starts_with(words)).map(|(_, reason)| reason);
    Outcome { verdict, class, severity: class.map(Class::severity), detail: Some(detail.into()), reason, ..outcome }
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// The bytes of a response: throttle, one result, topic "orders", two configs.
fn response_bytes() -> Vec<u8> {
    let mut bytes = vec![0, 0, 0, 0, 2, 0, 0, 1, 2, 7];
    bytes.extend(b"orders");
    bytes.push(3);
    for (name, value) in [("cleanup.policy", "compact"), ("retention.ms", "604800000")] {
        bytes.push(name.len() as u8 + 1);
        bytes.extend(name.as_bytes());
        bytes.push(value.len() as u8 + 1);
        bytes.extend(value.as_bytes());
        bytes.extend([0, 1, 0, 1, 2, 0, 0]);
    }
    bytes.extend([0, 0]);
    bytes
}

fn run() -> Run {
    let cases_sha256 = "3f9a6c0d51b2e4778899aabbccddeeff00112233445566778899aabbccddeeff".into();
    Run {
        format: Default::default(),
        suite: "0.1.0".into(),
        cases_sha256,
        seed: 1,
        level: Level::Must,
        started: None,
        command: None,
        ..Run::default()
    }
}

fn sample() -> Results {
    let slugs = ["well-formed", "null-documentation", "unknown-tags", "truncated", "two-synonyms"];
    let mut outcomes = Vec::new();
    for name in ["reference", "kafka-clients@4.4.0", "kmsg@1.15.1", "kio@0.6.5", "kafka-node@5.0.0"] {
        for version in 0..=4 {
            for slug in slugs {
                for op in [Op::Decode, Op::Encode, Op::Recode] {
                    outcomes.push(Outcome { op, ..pass(name, version, slug) });
                }
            }
        }
        for version in 0..=1 {
            let case = format!("codec/incremental-alter-configs-request/v{version}/subtract");
            outcomes.push(Outcome {
                message: "IncrementalAlterConfigsRequest".into(),
                api: "IncrementalAlterConfigs".into(),
                case,
                ..pass(name, version, "-")
            });
        }
    }
    let mut set = |name: &str, version: i16, slug: &str, op: Op, new: &dyn Fn(Outcome) -> Outcome| {
        let place = outcomes.iter().position(|outcome| {
            (outcome.peer.as_str(), outcome.version, outcome.op) == (name, version, op)
                && outcome.case.ends_with(&format!("/{slug}"))
        });
        let place = place.unwrap_or_else(|| panic!("no {slug} v{version} of {name}"));
        outcomes[place] = new(outcomes[place].clone());
    };
    let sent = response_bytes();
    let mut got = sent.clone();
    got[9] = 0x2a;
    got.splice(60..62, []);
    let at = |path: &str, offset, length| Some(At { path: path.into(), offset, length });
    set("kmsg@1.15.1", 4, "truncated", Op::Decode, &|outcome| Outcome {
        at: at("Results[0].Configs[1].Value", Some(46), Some(10)),
        sent: Some(hex(&sent[..50])),
        want: Some(json!("refused")),
        got: Some(json!({"ThrottleTimeMs": 0, "Results": [{"ResourceName": HOSTILE}]})),
        ..judged(outcome, Verdict::Fail, Some(Class::InventedValue), HOSTILE)
    });
    set("kmsg@1.15.1", 4, "well-formed", Op::Recode, &|outcome| Outcome {
        at: at("Results[0].ResourceName", Some(9), Some(7)),
        sent: Some(hex(&sent)),
        want: Some(json!(hex(&sent))),
        got: Some(json!({ "bytes": hex(&got) })),
        ..judged(outcome, Verdict::Fail, Some(Class::WrongBytes), "The name's length is 41 where the name has 6 bytes.")
    });
    set("kmsg@1.15.1", 3, "unknown-tags", Op::Recode, &|outcome| {
        judged(outcome, Verdict::Variant, None, "unknown tags dropped")
    });
    set("kmsg@1.15.1", 2, "null-documentation", Op::Decode, &|outcome| Outcome {
        level: Level::Should,
        sent: Some(hex(&sent)),
        want: Some(json!({"Results": [{"ErrorCode": 0, "Configs": [{"Name": "retention.ms", "Value": null}]}]})),
        got: Some(json!({"Results": [{"ErrorCode": 0, "Configs": [{"Name": "retention.ms", "Value": ""}]}]})),
        ..judged(outcome, Verdict::Differs, Some(Class::WrongValue), "A null value came back as an empty one.")
    });
    set("kafka-clients@4.4.0", 4, "unknown-tags", Op::Encode, &|outcome| Outcome {
        want: Some(json!(hex(&[0x5a; 5000]))),
        got: Some(json!(hex(&[&[0x5a; 300][..], &[0x5b]].concat()))),
        known: Some("It refuses to write a tag twice; KAFKA-00000.".to_owned()),
        ..judged(outcome, Verdict::Known, Some(Class::TooStrict), "It refuses to write a tag twice; KAFKA-00000.")
    });
    set("kio@0.6.5", 1, "well-formed", Op::Decode, &|outcome| {
        judged(outcome, Verdict::UnexpectedPass, None, "The entry for DescribeConfigs v1 matches nothing.")
    });
    set("kio@0.6.5", 2, "well-formed", Op::Decode, &|outcome| {
        judged(outcome, Verdict::Flaky, None, "pass, then no-answer")
    });
    set("kio@0.6.5", 3, "well-formed", Op::Decode, &|outcome| {
        judged(outcome, Verdict::HarnessError, None, "The adapter's answer had no id.")
    });
    set("kio@0.6.5", 4, "well-formed", Op::Decode, &|outcome| {
        judged(outcome, Verdict::NotRun, None, "The deadline of the whole run had passed.")
    });
    for outcome in &mut outcomes {
        if outcome.peer.starts_with("kafka-node") && (outcome.op == Op::Encode || outcome.version > 2) {
            *outcome = judged(outcome.clone(), Verdict::Unsupported, None, "decodes responses v0-2 only");
        }
    }
    outcomes.push(Outcome {
        role: Role::Broker,
        message: "DescribeConfigsRequest".into(),
        case: "broker/describe-configs/v4/unknown-topic".into(),
        op: Op::Exchange,
        ..pass("apache-kafka@3.9.2", 4, "-")
    });
    let mut peers: Vec<_> = [
        ("reference", "rust"),
        ("kafka-clients@4.4.0", "java"),
        ("kmsg@1.15.1", "go"),
        ("kio@0.6.5", "python"),
        ("kafka-node@5.0.0", "javascript"),
    ]
    .map(|(name, language)| peer(name, Role::Codec, language))
    .to_vec();
    peers[4].internal = true;
    peers.push(absent("tshark@4.0.17", Role::Codec, "c", "tshark is not installed: apt install tshark."));
    peers.push(peer("apache-kafka@3.9.2", Role::Broker, "java"));
    peers.push(absent("apache-kafka@4.4.0", Role::Broker, "java", "Maven is missing: install it <or> set MVN."));
    let mut results = Results { run: run(), peers, outcomes };
    results.sort();
    results
}

fn cases(results: &Results) -> BTreeMap<String, CaseInfo> {
    let info = |case: &str| CaseInfo {
        events: Default::default(),
        requires: format!("A correct peer does what {} says.", case.rsplit('/').next().unwrap()),
        cite: vec!["DescribeConfigsResponse.Results.Configs.Documentation".into(), "KIP-569".into()],
        basis: None,
    };
    results.outcomes.iter().map(|outcome| (outcome.case.clone(), info(&outcome.case))).collect()
}

/// Writes the reports of `results` and returns one of them.
fn written(results: &Results, file: &str) -> String {
    let out = tempfile::tempdir().unwrap();
    report::write(out.path(), results, &cases(results)).unwrap();
    std::fs::read_to_string(out.path().join(file)).unwrap()
}

fn areas(results: &Results) -> String {
    let matrix = report::summary::Summary::of(results);
    let areas = report::summary::areas::of(matrix.rows().next().unwrap());
    areas.iter().map(|one| format!("{}: {}\n", one.area.name, one.sentence())).collect()
}

fn summary(results: &Results) -> String {
    terminal::summary(results, &cases(results), None)
}

fn without_ansi(text: &str) -> String {
    anstream::adapter::strip_str(text).to_string()
}

#[test]
fn every_report_shows_the_basis_of_a_must() {
    let harm = "A consumer skips <b>records</b>.";
    let shown = |class, always_must, basis: Option<Basis>| {
        let outcome = judged(pass("some@1", 4, "a"), Verdict::Fail, Some(class), "it is wrong");
        let outcomes = vec![Outcome { always_must, ..outcome }];
        let results = Results { run: run(), peers: vec![peer("some@1", Role::Codec, "c")], outcomes };
        let mut cases = cases(&results);
        cases.values_mut().for_each(|case| case.basis = basis.clone());
        let out = tempfile::tempdir().unwrap();
        report::write(out.path(), &results, &cases).unwrap();
        let pages = ["index.html", "matrix.md", "junit.xml"];
        let mut texts = pages.map(|name| std::fs::read_to_string(out.path().join(name)).unwrap()).to_vec();
        assert!(texts.iter().all(|text| !text.contains("<b>records")));
        texts.push(report::render::failure::text(&results.outcomes[0], cases.values().next(), ""));
        texts.push(report::render::issues::render(&report::summary::Summary::of(&results), &cases, &[], false));
        texts
    };
    let says = ["source states this rule.", "A consumer skips", "does not say whether", "a must in every case"];
    for (texts, due) in [
        (shown(Class::WrongValue, false, Some(Basis::Stated)), [true, false, false, false]),
        (shown(Class::WrongValue, false, Some(Basis::Harm(harm.to_owned()))), [false, true, false, false]),
        (shown(Class::WrongValue, false, None), [true, false, true, false]),
        (shown(Class::Crash, false, Some(Basis::Stated)), [false, false, false, true]),
        (shown(Class::WrongBytes, true, Some(Basis::Harm(harm.to_owned()))), [false, false, false, true]),
    ] {
        texts.iter().for_each(|text| assert_eq!(says.map(|words| text.contains(words)), due, "{text}"));
    }
}

#[test]
fn six_files_and_nothing_else_are_written() {
    let out = tempfile::tempdir().unwrap();
    report::write(out.path(), &sample(), &BTreeMap::new()).unwrap();
    let mut names: Vec<_> =
        out.path().read_dir().unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    names.sort();
    assert_eq!(names, ["badge.json", "index.html", "junit.xml", "matrix.json", "matrix.md", "results.jsonl"]);
}

#[test]
fn results_jsonl_reads_back() {
    let text = written(&sample(), "results.jsonl");
    assert_eq!(Results::from_jsonl(text.as_bytes()).unwrap(), sample());
}

#[test]
fn reports_do_not_depend_on_the_order_of_rows() {
    let mut reversed = sample();
    reversed.outcomes.reverse();
    reversed.peers.reverse();
    for file in ["results.jsonl", "matrix.json", "matrix.md", "junit.xml", "index.html"] {
        assert_eq!(written(&sample(), file), written(&reversed, file), "{file}");
    }
}

#[test]
fn a_folder_that_cannot_be_made_is_named_with_advice() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let error = report::write(&file.path().join("out"), &sample(), &BTreeMap::new()).unwrap_err().to_string();
    assert!(error.contains(&file.path().join("out").display().to_string()), "{error}");
    assert!(error.contains("choose another folder"), "{error}");
}

#[test]
fn a_file_that_cannot_be_replaced_is_named_and_leaves_nothing_partial() {
    let out = tempfile::tempdir().unwrap();
    std::fs::create_dir_all(out.path().join("matrix.md/in-the-way")).unwrap();
    let error = report::write(out.path(), &sample(), &BTreeMap::new()).unwrap_err().to_string();
    assert!(error.contains("matrix.md"), "{error}");
    assert_eq!(out.path().read_dir().unwrap().count(), 1);
}

#[test]
fn what_stands_in_the_folder_is_neither_followed_nor_waited_for() {
    let (out, elsewhere) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let mine = elsewhere.path().join("mine");
    std::fs::write(&mine, "mine").unwrap();
    for name in ["results.jsonl", "junit.xml"] {
        std::os::unix::fs::symlink(&mine, out.path().join(name)).unwrap();
    }
    for name in ["index.html", "matrix.json"] {
        assert!(std::process::Command::new("mkfifo").arg(out.path().join(name)).status().unwrap().success());
    }
    drop(kafka_conform::session::open_results(out.path(), &run()).unwrap());
    report::write(out.path(), &sample(), &BTreeMap::new()).unwrap();
    assert_eq!(std::fs::read_to_string(&mine).unwrap(), "mine");
    let files = out.path().read_dir().unwrap().map(|entry| entry.unwrap().file_type().unwrap());
    assert_eq!(files.map(|file| assert!(file.is_file())).count(), 6);
}

#[test]
fn matrix_json_counts_every_verdict_by_peer_api_and_version() {
    let document: Json = serde_json::from_str(&written(&sample(), "matrix.json")).unwrap();
    assert_eq!(document["suite"], "0.1.0");
    assert_eq!(document["cases_sha256"], run().cases_sha256);
    let peers = document["peers"].as_array().unwrap();
    assert_eq!(peers.len(), 8);
    let find = |name: &str| peers.iter().find(|peer| peer["peer"] == name).unwrap();
    let kmsg = find("kmsg@1.15.1");
    assert_eq!((&kmsg["role"], &kmsg["status"], &kmsg["language"]), (&json!("codec"), &json!("ran"), &json!("go")));
    // 5 cases x 3 operations. Two fail at version 4.
    let expected = json!({"pass": 13, "fail": 2, "differs": 0, "variant": 0, "unsupported": 0, "not-run": 0, "known": 0,
        "unexpected-pass": 0, "flaky": 0, "adapter-gap": 0, "harness-error": 0});
    assert_eq!(kmsg["apis"]["DescribeConfigs"]["4"], expected);
    assert_eq!(kmsg["apis"]["DescribeConfigs"]["3"]["variant"], 1);
    let versions: Vec<_> = kmsg["apis"]["DescribeConfigs"].as_object().unwrap().keys().collect();
    assert_eq!(versions, ["0", "1", "2", "3", "4"]);
    let tshark = find("tshark@4.0.17");
    assert_eq!(tshark["status"], "not-run");
    assert_eq!(tshark["why"], "tshark is not installed: apt install tshark.");
    assert_eq!(tshark["apis"], json!({}));
    assert_eq!(find("kafka-node@5.0.0")["internal"], true);
}

#[test]
fn versions_past_nine_stay_in_numeric_order() {
    let outcomes = [10, 9, 2].map(|version| pass("kmsg@1.15.1", version, "a")).to_vec();
    let results = Results { run: run(), peers: vec![peer("kmsg@1.15.1", Role::Codec, "go")], outcomes };
    let text = written(&results, "matrix.md");
    assert!(text.contains("| DescribeConfigs v2 | DescribeConfigs v9 | DescribeConfigs v10 |"), "{text}");
    assert!(written(&results, "matrix.md").contains("3/3 v2,9-10"));
}

#[test]
fn the_markdown_tables_have_a_row_a_peer_with_worst_verdict_and_numbers() {
    let text = written(&sample(), "matrix.md");
    let rows = |name: &str| text.lines().filter(|line| line.starts_with(&format!("| {name}"))).collect::<Vec<_>>();
    let row = |name: &str| rows(name).last().unwrap().to_string();
    // The profiles, the summary with one column per API, then the table by version.
    assert_eq!(rows("kmsg@1.15.1")[0], "| kmsg@1.15.1 | incomplete |");
    assert_eq!(rows("kmsg@1.15.1")[1], "| kmsg@1.15.1 | go | 72/75 v0-4<br>✗ 2 fail v4 | 2/2 v0-1 |");
    assert_eq!(
        row("kmsg@1.15.1"),
        "| kmsg@1.15.1 | go | ✓ 15/15 | ✓ 15/15 | ≠ differs 14/15 | ~ variant 15/15 | ✗ fail 13/15 | ✓ 1/1 | ✓ 1/1 |"
    );
    // This codec does not declare encoding, which leaves 10 of the 15 checks.
    assert!(row("kafka-node@5.0.0 (internals)").contains("| ✓ 10/10 | ✓ 10/10 | ✓ 10/10 | – unsupported |"));
    assert!(row("tshark@4.0.17").contains("○ not-run") && !row("tshark@4.0.17").contains('✓'));
    assert!(text.contains("- tshark@4.0.17 (codec): tshark is not installed: apt install tshark."));
    assert!(text.contains("is a trademark of the Apache Software Foundation"));
    assert!(text.contains("not a certificate of the ASF"));
}

#[test]
fn the_markdown_lists_each_finding_with_its_requirement_and_source() {
    let text = written(&sample(), "matrix.md");
    let findings = text.split_once("## Findings").unwrap().1;
    assert_eq!(findings.matches("\n### ").count(), 3, "kafka-clients, kio, kmsg");
    for due in [
        "- Expected: A correct peer does what truncated says.",
        "- Source of its case: DescribeConfigsResponse.",
        "- Checks: `codec/describe-configs-response/v4/truncated`",
        "recode DescribeConfigsResponse: The name's length is 41",
        "It refuses to write a tag twice; KAFKA-00000.** (known fault, wrong answer)",
        "(lesser deviation)",
        "`kafka-conform certify codec kmsg@1.15.1 --case codec/describe-configs-response/v4/truncated`",
    ] {
        assert!(findings.contains(due), "{due}: {findings}");
    }
}

#[test]
fn hostile_text_is_escaped_everywhere() {
    for file in ["matrix.md", "junit.xml", "index.html"] {
        let text = written(&sample(), file);
        assert!(!text.contains("<script>alert"), "{file}");
        assert!(text.contains("alert("), "{file} must still show it");
        assert!(!text.contains(['\u{1b}', '\u{0}']), "{file}");
    }
    let xml = written(&sample(), "junit.xml");
    assert!(!xml.contains('\u{ffff}'));
    let mut shown = sample();
    shown.peers[0].why = Some("\u{1b}[2J gone\u{7}".into());
    shown.peers[0].status = Status::NotRun;
    assert!(!summary(&shown).contains("\u{1b}[2J"));
}

#[test]
fn junit_fails_what_fails_and_skips_what_was_not_judged() {
    let xml = written(&sample(), "junit.xml");
    // Eight peers, and the run itself: its harness error leaves it incomplete.
    assert_eq!((xml.matches("<testsuite ").count(), xml.matches("<error ").count()), (9, 1));
    // Two fails, one unexpected pass, one harness error.
    assert_eq!(xml.matches("<failure ").count(), 4);
    assert!(xml.contains("<failure message=\"decode DescribeConfigsResponse: The entry"));
    assert!(xml.contains("<failure message=\"decode DescribeConfigsResponse: The adapter"));
    assert!(xml.contains(
        "<skipped message=\"It refuses to write a tag twice; KAFKA-00000 (known fault, wrong answer; 1 check)\"/>"
    ));
    assert!(xml.contains("<skipped message=\"not run: tshark is not installed: apt install tshark.\"/>"));
    // One known, one flaky, two absent peers.
    assert_eq!(xml.matches("<skipped ").count(), 4);
    // Besides these and the one that differs, there is a test case per API version with a pass: 7 each for 4 codecs, 5
    // for kafka-node, 1 for the broker.
    assert_eq!(xml.matches("<testcase ").count(), 1 + 4 + 4 + 1 + 4 * 7 + 5 + 1);
}

#[test]
fn the_page_is_one_file_that_needs_no_other() {
    let page = written(&sample(), "index.html");
    for outside in ["http://", "src=", "@import", "url(", "<link"] {
        assert!(!page.contains(outside), "{outside}");
    }
    // External URLs appear only as links.
    assert_eq!(page.matches("https://").count(), page.matches("<a href=\"https://").count());
    assert!(page.contains("not a certificate of the ASF"));
    assert!(page.contains("prefers-color-scheme: dark"));
}

#[test]
fn every_link_of_the_page_leads_to_an_id() {
    let page = written(&sample(), "index.html");
    let ids: Vec<_> = page.split(" id=\"").skip(1).map(|rest| rest.split('"').next().unwrap()).collect();
    let unique: std::collections::BTreeSet<_> = ids.iter().collect();
    assert_eq!(unique.len(), ids.len(), "ids are unique");
    let links: Vec<_> = page.split("href=\"#").skip(1).map(|rest| rest.split('"').next().unwrap()).collect();
    // One link per cell (7 each for the 5 codecs that ran, 1 for the broker), plus links to peers and sections.
    assert!(links.len() > 36);
    for link in links {
        assert!(ids.contains(&link), "#{link}");
    }
}

#[test]
fn a_failing_cell_opens_to_its_evidence() {
    let page = written(&sample(), "index.html");
    let cell = page.split("id=\"codec/kmsg@1.15.1/DescribeConfigs/4\"").nth(1).unwrap();
    let cell = cell.split("id=\"codec/kmsg@1.15.1/IncrementalAlterConfigs/0\"").next().unwrap();
    for part in [
        "A correct peer does what truncated says.",
        "Level must. Source: <a href=",
        "/DescribeConfigsResponse.json\">DescribeConfigsResponse.Results.Configs.Documentation</a>; <a href=\"https://",
        "<b>invented-value</b> <span class=\"soft\">(severity 2)</span>",
        "<code>Results[0].Configs[1].Value at offset 46, 10 bytes</code>",
        "first difference at 0x09; 2 bytes fewer than wanted",
        "kafka-conform certify codec kmsg@1.15.1 --case codec/describe-configs-response/v4/well-formed",
        // Row 0 of the expected bytes: the name's length differs, and the deviation points at it.
        "<i>0000</i>  00 00 00 00 02 00 00 01 02 <b><u>07 6f 72 64 65 72 73</u></b>  ·········<b><u>·orders</u></b>  ",
        "<i>ThrottleTimeMs Results ErrorCode ErrorMessage ResourceType ResourceName</i>\n",
        "<b>DescribeConfigsResponse</b>: null-documentation ×3, truncated ×2",
    ] {
        assert!(cell.contains(part), "{part}\n{cell}");
    }
}

#[test]
fn differing_values_are_listed_by_path() {
    let page = written(&sample(), "index.html");
    assert!(page.contains("<td>Results[0].Configs[0].Value</td><td>null</td><td>&#34;&#34;</td>"), "{page}");
}

#[test]
fn long_hex_is_cut_with_a_note() {
    let page = written(&sample(), "index.html");
    assert!(page.contains("5000 bytes, truncated: the first 2048 are shown"));
    assert!(page.contains("<i>07f0</i>") && !page.contains("<i>0800</i>"));
}

#[test]
fn a_peer_that_did_not_run_stands_in_the_page_with_the_reason() {
    let page = written(&sample(), "index.html");
    let row = page.lines().find(|line| line.contains("tshark@4.0.17")).unwrap();
    let reason = page.lines().find(|line| line.contains("tshark is not installed")).unwrap();
    assert!(reason.contains("tshark") && !reason.contains("✓") && !row.contains("class=\"pass"));
    assert!(page.contains("Maven is missing: install it &#60;or&#62; set MVN."));
}

#[test]
#[ignore = "renders 90,000 outcomes"]
fn thirty_peers_with_three_thousand_outcomes_each_stay_below_a_few_megabytes() {
    let mut results = Results { run: run(), peers: vec![], outcomes: vec![] };
    let sent = response_bytes();
    for number in 0..30 {
        let name = format!("some-client-library@1.{number}.0");
        results.peers.push(peer(&name, Role::Codec, "go"));
        for case in 0..3000_i16 {
            let (api, version) = (case % 12, case % 5);
            let mut outcome = pass(&name, version, &format!("some-requirement-number-{}", case / 3));
            outcome.api = format!("SomeApi{api}");
            outcome.message = format!("SomeApi{api}Response");
            outcome.case = format!("codec/some-api-{api}-response/v{version}/some-requirement-number-{}", case / 3);
            outcome.op = [Op::Decode, Op::Encode, Op::Recode][case as usize % 3];
            // One in ten fails, with bytes: 9,000 outcomes.
            if case % 10 == 0 {
                outcome.sent = Some(hex(&sent));
                outcome.want = Some(json!(hex(&sent)));
                outcome.got = Some(json!(hex(&sent[1..])));
                outcome = judged(outcome, Verdict::Fail, Some(Class::WrongBytes), "The first byte is missing.");
            }
            results.outcomes.push(outcome);
        }
    }
    let page = report::render::html::render(&report::summary::Summary::of(&results), &cases(&results));
    assert!(page.len() < 3_000_000, "{} bytes", page.len());
    let unpack = |rest: &str| {
        use base64::Engine as _;
        let (packed, rest) = rest.split_once('"').unwrap();
        let zipped = base64::engine::general_purpose::STANDARD.decode(packed).unwrap();
        std::io::read_to_string(flate2::read::GzDecoder::new(&zipped[..])).unwrap() + rest
    };
    let (plain, packed) = page.split_once("data-packed=\"").unwrap();
    let page = plain.to_owned() + &packed.split("data-packed=\"").map(unpack).collect::<String>();
    assert!(page.contains("shortened to keep the page small"));
    // Failures that do not fit are abbreviated, not dropped: each peer's section names all 300.
    for number in 0..30 {
        let part =
            page.split(&format!("<div class=\"body\" id=\"codec/some-client-library@1.{number}.0\"")).nth(1).unwrap();
        let part = part.split("<details><summary><b>some-client-library@").next().unwrap();
        assert!(part.contains(" --case codec/some-api-"), "some of it in full");
        for fail in (0..3000).step_by(10) {
            assert!(part.contains(&format!("some-requirement-number-{}", fail / 3)), "{number} {fail}");
        }
    }
}

#[test]
fn the_summary_has_a_line_for_each_peer_and_tells_what_is_new() {
    let text = without_ansi(&summary(&sample()));
    let place = |part: &str| text.find(part).unwrap_or_else(|| panic!("{part}: {text}"));
    let line = |start: &str| text.lines().find(|line| line.trim_start().starts_with(start)).unwrap();
    // A variant is allowed, which leaves two failures and one difference.
    assert!(line("Our own codec").ends_with(" 0") && line("franz-go kmsg").ends_with("2, 2 new"), "{text}");
    let new = place("franz-go (codec, kmsg 1.15.1): recode DescribeConfigsResponse: The name's length is 41");
    assert!(new < place("It refuses to write a tag twice"), "new faults come before known ones: {text}");
    assert_eq!(
        line("tshark 4.0.17 (codec)"),
        "tshark 4.0.17 (codec) did not run: tshark is not installed: apt install tshark."
    );
    // The expected and actual bytes, the field, and where they differ.
    for due in [
        "Expected: A correct peer does what well-formed says.",
        "in Results[0].ResourceName",
        "wanted  0009  07 6f 72 64",
        "got     0009  2a 6f 72 64",
        "                ^^\n",
        "Repeat: kafka-conform certify codec kmsg@1.15.1 --case codec/describe-configs-response/v4/well-formed",
    ] {
        assert!(text[new..].contains(due), "{due}: {text}");
    }
    assert!(place("verdict: 2 of ") > new && text.contains("so the run fails."), "{text}");
}

#[test]
fn fails_with_one_cause_are_one_finding() {
    let fail = |number: i16, detail: String| {
        let outcome = pass("kmsg@1.15.1", number % 5, &format!("case-{number}"));
        judged(outcome, Verdict::Fail, Some(Class::WrongBytes), &detail)
    };
    let mut outcomes: Vec<Outcome> =
        (0..9).map(|number| fail(number, format!("other bytes at Results[{number}].Name: got 0a, want 0b"))).collect();
    outcomes.push(fail(9, "other bytes at Results[9].Name".to_owned()));
    for detail in ["malformed output", "malformed output: at 0x2: claims 1 elements"] {
        outcomes.push(fail(12 + outcomes.len() as i16, detail.to_owned()));
    }
    outcomes.push(fail(10, "the frame's size is 3 less".to_owned()));
    outcomes.push(fail(11, "the frame's size is 12 less".to_owned()));
    let results = Results { run: run(), peers: vec![peer("kmsg@1.15.1", Role::Codec, "go")], outcomes };
    let text = without_ansi(&summary(&results));
    assert!(text.contains("explains 9 other checks") && text.matches("explains 1 other check").count() == 2, "{text}");
    assert_eq!(text.matches("Repeat: ").count(), 3, "{text}");
}

/// An outcome of the broker `mine@1`.
fn of_broker(api: &str, slug: &str, verdict: Verdict, detail: &str) -> Outcome {
    let case = format!("broker/{}/v0/{slug}", cases::kebab(api));
    let class = matches!(verdict, Verdict::Fail | Verdict::Differs).then_some(Class::WrongAnswer);
    judged(Outcome { role: Role::Broker, api: api.into(), case, ..pass("mine@1", 0, "-") }, verdict, class, detail)
}

fn certified_broker(outcomes: Vec<Outcome>) -> Results {
    Results { run: run(), peers: vec![Peer { certified: true, ..peer("mine@1", Role::Broker, "") }], outcomes }
}

fn broker_page(results: &Results) -> String {
    report::render::html::render(&report::summary::Summary::of(results), &BTreeMap::new())
}

#[test]
fn an_area_works_only_if_its_essential_cases_pass() {
    for (verdict, why, due) in [
        (Verdict::Pass, "", "works\n"),
        (Verdict::NotRun, "add --sasl", "was judged in part: add --sasl\n"),
        (Verdict::Unsupported, "no SASL listener", "was judged in part: no SASL listener\n"),
        (Verdict::Unsupported, "the broker does not advertise SaslHandshake", "is not available"),
    ] {
        let text = areas(&certified_broker(vec![
            of_broker("DescribeUserScramCredentials", "harmless-request", Verdict::Pass, ""),
            of_broker("CreateDelegationToken", "request-cut-short", Verdict::NotRun, "requires --allow-hostile"),
            of_broker("SaslAuthenticate", "plain", verdict, why),
            of_broker("SaslHandshake", "metadata-before-login", verdict, why),
            of_broker("Metadata", "refused-before-login", verdict, why),
            of_broker("SaslAuthenticate", "plain-by-unknown-user", verdict, why),
        ]));
        assert!(text.contains(&format!("Log in: {due}")), "{text}");
    }
}

#[test]
fn an_area_claims_cases_of_other_apis_and_only_bundled_cases_have_advice() {
    let results = certified_broker(vec![
        of_broker("Produce", "rate-above-the-quota", Verdict::Fail, "not throttled"),
        of_broker("UpdateFeatures", "case-of-the-user", Verdict::Fail, "closed"),
    ]);
    let (text, page) = (areas(&results), broker_page(&results));
    assert!(text.contains("Limit clients: is broken") && !text.contains("Write records"), "{text}");
    assert!(page.contains("This affects operators who share bandwidth"));
    assert_eq!(page.matches("For its users:").count(), 1, "{page}");
}

#[test]
fn the_verdict_names_the_broker_and_its_fault() {
    let essential = ["committed-records-are-read", "aborted-records-are-marked", "offsets-wait-for-the-end"];
    let mut outcomes = essential.map(|slug| of_broker("EndTxn", slug, Verdict::Pass, "")).to_vec();
    outcomes.push(of_broker("Fetch", "at-the-end", Verdict::NotRun, "requires --allow-hostile"));
    let told = |more: Outcome| {
        let mut results = certified_broker([&outcomes[..], &[more]].concat());
        results.peers[0].options = vec!["--vectors mine".into(), "host:9092".into()];
        let matrix = report::summary::Summary::of(&results);
        let row = matrix.rows().next().unwrap();
        (
            report::summary::verdict::sentence(row),
            report::summary::verdict::next(row, Some("--allow-hostile")),
            summary(&results),
        )
    };
    let (sentence, next, text) = told(of_broker("Produce", "headers-are-kept", Verdict::Fail, "Headers is []"));
    assert_eq!(sentence, "mine 1 at host:9092 has 1 fault in 4 checks.");
    assert!(next.contains("--case broker/produce/v0/headers-are-kept"), "{next}");
    assert!(
        text.contains("1 check did not run:\n       1  requires --allow-hostile\n") && !text.contains('≠'),
        "{text}"
    );
    let (sentence, next, _) = told(of_broker("Produce", "wrong-crc", Verdict::Differs, "accepted"));
    assert!(
        sentence.ends_with("has no proven fault in 4 checks, but 1 lesser deviation.")
            && next.contains("host:9092 --allow-hostile"),
        "{sentence} {next}"
    );
}

fn verdict_of(results: &Results) -> String {
    report::summary::verdict::sentence(report::summary::Summary::of(results).rows().next().unwrap())
}

#[test]
fn the_verdict_counts_faults_outside_all_areas_and_an_incomplete_run() {
    let inside = of_broker("Produce", "headers-are-kept", Verdict::Fail, "Headers is []");
    let outside = of_broker("UpdateFeatures", "case-of-the-user", Verdict::Fail, "no result");
    for (outcomes, due) in
        [(vec![outside.clone()], "1 fault in 1 check"), (vec![inside, outside], "2 faults in 2 checks")]
    {
        let mut results = certified_broker(outcomes);
        assert_eq!(verdict_of(&results), format!("mine 1 (broker) has {due}."));
        results.run.partial = true;
        assert_eq!(verdict_of(&results), format!("mine 1 (broker) has {due}, and the run is incomplete."));
    }
    let mut results = certified_broker(vec![of_broker("Produce", "wrong-crc", Verdict::Flaky, "")]);
    assert_eq!(verdict_of(&results), "mine 1 (broker) has no proven fault in 1 check, but 1 flaky result.");
    results.run.partial = true;
    assert!(verdict_of(&results).ends_with("has no verdict, because the run is incomplete."));
}

#[test]
fn an_area_names_the_broken_areas_that_it_depends_on() {
    let essential = ["committed-records-are-read", "aborted-records-are-marked", "offsets-wait-for-the-end"];
    let mut outcomes = essential.map(|slug| of_broker("EndTxn", slug, Verdict::Pass, "")).to_vec();
    for (api, due) in [("Produce", r#""Write records""#), ("Fetch", r#""Write records" and "Read records""#)] {
        outcomes.push(of_broker(api, "case-of-the-user", Verdict::Fail, "no result"));
        let text = areas(&certified_broker(outcomes.clone()));
        assert!(text.contains(&format!("Write in transactions: works; its users also need {due}\n")), "{text}");
    }
}

#[test]
fn the_matrix_has_a_row_for_each_api_and_a_cell_with_its_versions() {
    let page = written(&sample(), "index.html");
    let row = page.lines().find(|line| line.contains("scope=\"row\">Describe<wbr>Configs</th>")).unwrap();
    let cell = row.split("<td").find(|cell| cell.contains("#codec/kmsg@1.15.1/DescribeConfigs\"")).unwrap();
    assert!(cell.contains("<span>fails</span><small>v4 of 0-4</small>") && row.matches("<td").count() == 5, "{row}");
}

#[test]
fn to_reject_a_version_is_no_support_for_it() {
    let at = |version, api, slug, verdict, why| Outcome { version, ..of_broker(api, slug, verdict, why) };
    let page = broker_page(&certified_broker(vec![
        at(0, "DescribeConfigs", "unadvertised-version-0", Verdict::Pass, ""),
        at(0, "DescribeConfigs", "topic", Verdict::Unsupported, "the broker does not advertise DescribeConfigs"),
        at(3, "ApiVersions", "answered", Verdict::Pass, ""),
        at(4, "ApiVersions", "answered", Verdict::Unsupported, "the broker advertises ApiVersions 0-3"),
        at(4, "ApiVersions", "newer-version", Verdict::Pass, ""),
        at(127, "ApiVersions", "far-newer-version", Verdict::Pass, ""),
    ]));
    for (api, cell) in [
        ("Describe<wbr>Configs", "missing</span><small></small>"),
        ("Api<wbr>Versions", "passes</span><small>v3</small>"),
    ] {
        assert!(page.lines().any(|line| line.contains(&format!(">{api}</th>")) && line.contains(cell)), "{api}");
    }
}

#[test]
fn a_new_broker_finding_names_its_case() {
    let text = summary(&certified_broker(vec![of_broker("Fetch", "at-the-end", Verdict::Fail, "silent")]));
    assert!(text.contains("Repeat: kafka-conform certify broker --case broker/fetch/v0/at-the-end"), "{text}");
}

#[test]
fn a_declared_deviation_is_never_hidden() {
    let entry = json!([{ "cases": ["*/mine"], "count": 1, "version": "1", "class": "wrong-answer",
        "why": "By design", "reported": "never", "declared": "2026-01-31" }]);
    let entries: Vec<base::peer::Known> = serde_json::from_value(entry).unwrap();
    for verdict in [Verdict::Fail, Verdict::Differs] {
        let worse = ('a'..='z').map(String::from).map(|name| of_broker("Fetch", &name, Verdict::Fail, &name));
        let mut results = certified_broker(worse.chain([of_broker("Fetch", "mine", verdict, "seen")]).collect());
        base::peer::mark_known(&mut results, "mine", &entries, true);
        // The page has it among the findings and in its area.
        for (text, times) in [(summary(&results), 1), (broker_page(&results), 2)] {
            assert!(text.contains("By design ("), "{text}");
            assert_eq!(text.matches(", declared on 2026-01-31").count(), times, "{text}");
        }
    }
}

#[test]
fn a_check_that_no_apache_kafka_passes_is_void() {
    use Verdict::*;
    for (old, new, always_must, due, is_void) in [
        (Unsupported, Fail, false, NotRun, true),
        (Known, Differs, false, NotRun, true),
        (Fail, Fail, true, Fail, true),
        (Variant, Fail, false, Fail, false),
        (Unsupported, NotRun, false, Fail, false),
    ] {
        let runs = [("old@3", old), ("new@4", new), ("apache-kafka-fork@1", Fail)].map(|(name, verdict)| {
            let peer = Peer { apache: !name.contains("fork"), ..peer(name, Role::Broker, "java") };
            let outcome = Outcome { peer: name.into(), always_must, ..of_broker("Fetch", "some", verdict, "seen") };
            Results { run: run(), peers: vec![peer], outcomes: vec![outcome] }
        });
        let merged = report::merge(runs.into()).unwrap();
        assert_eq!(merged.outcomes.iter().map(|outcome| outcome.verdict).collect::<Vec<_>>(), [due, new, old]);
        assert_eq!(broker_page(&merged).contains("1 void check"), is_void);
        assert_eq!(summary(&merged).contains("1 check in which Apache Kafka deviates too"), due == NotRun);
    }
}

#[test]
fn a_finding_is_shown_by_the_case_about_its_field() {
    let wrong = |slug: &str, op, sent: &str| {
        let at = Some(At { path: "Resources[0].ConfigurationKeys".into(), offset: None, length: None });
        let outcome = Outcome { op, at, sent: Some(sent.into()), ..pass("mine@1", 0, slug) };
        judged(outcome, Verdict::Fail, Some(Class::WrongBytes), "other bytes")
    };
    let outcomes = vec![
        wrong("broker-default", Op::Encode, "00"),
        wrong("keys-null", Op::Recode, "0000"),
        wrong("keys-null", Op::Encode, "000000"),
    ];
    let results = Results { run: run(), peers: vec![peer("mine@1", Role::Codec, "")], outcomes };
    let summary = summary(&results);
    assert!(summary.contains("1. encode ") && summary.contains("v0/keys-null\n"), "{summary}");
}

#[test]
fn a_diff_tells_new_fails_fixes_what_vanished_and_new_peers() {
    let before = sample();
    let mut after = sample();
    let find = |results: &Results, verdict| {
        results.outcomes.iter().position(|outcome| outcome.verdict == verdict).expect("the sample has it")
    };
    let fixed = find(&after, Verdict::Differs);
    after.outcomes[fixed].verdict = Verdict::Pass;
    after.outcomes[fixed].class = None;
    let reference = after.outcomes.iter().position(|outcome| outcome.peer == "reference").unwrap();
    after.outcomes[reference].verdict = Verdict::Fail;
    after.outcomes[reference].class = Some(Class::Lossy);
    let gone = after.outcomes.iter().rposition(|outcome| outcome.peer == "reference").unwrap();
    after.outcomes.remove(gone);
    after.peers.push(peer("sarama@1.61.1", Role::Codec, "go"));
    after.outcomes.push(pass("sarama@1.61.1", 4, "well-formed"));
    after.peers.retain(|peer| peer.role == Role::Codec);
    after.outcomes.retain(|outcome| outcome.role == Role::Codec);
    let diff = report::diff(&before, &after);
    assert_eq!((diff.new_fails.len(), diff.fixed.len(), diff.vanished.len(), diff.added), (1, 1, 1, 1), "{diff}");
    assert_eq!(diff.new_fails[0].key.peer, "reference");
    assert_eq!(diff.peers.len(), 3, "{diff}");
    let text = diff.to_string();
    assert!(text.contains("new peer: sarama@1.61.1 (codec)"), "{text}");
    assert!(text.contains("peer vanished: apache-kafka@3.9.2 (broker)"), "{text}");
    assert!(text.contains("v0 decode: pass -> fail (lossy)"), "{text}");
    assert!(text.contains("v2 decode: differs (wrong-value) -> pass"), "{text}");
    assert_eq!(report::diff(&before, &before).to_string(), "no change\n");
}

#[test]
fn a_peer_is_compared_with_its_version_before_an_upgrade() {
    let before = sample();
    let mut after = before.clone();
    let upgrade = |peer: &mut String| *peer = peer.replace("kmsg@1.15.1", "kmsg@1.16.0");
    after.peers.iter_mut().for_each(|row| upgrade(&mut row.peer));
    after.outcomes.iter_mut().for_each(|outcome| upgrade(&mut outcome.peer));
    let said = "note: kmsg@1.16.0 is compared with kmsg@1.15.1\nno change\n";
    assert_eq!(report::diff(&before, &after).to_string(), said);
    // With both versions there, each is compared with itself.
    after.peers.extend(before.peers.iter().filter(|row| row.peer == "kmsg@1.15.1").cloned());
    assert!(report::diff(&before, &after).to_string().contains("new peer: kmsg@1.16.0"));
}

#[test]
fn a_diff_of_different_cases_says_so() {
    let mut other = sample();
    other.run.cases_sha256 = "00".into();
    assert!(report::diff(&sample(), &other).to_string().starts_with("note: the runs used different cases"));
}

#[test]
fn merging_joins_peers_and_refuses_what_cannot_be_compared() {
    let split = |keep: fn(Role) -> bool| {
        let mut results = sample();
        results.peers.retain(|peer| keep(peer.role));
        results.outcomes.retain(|outcome| keep(outcome.role));
        results
    };
    let codecs = split(|role| role == Role::Codec);
    let brokers = split(|role| role == Role::Broker);
    assert_eq!(report::merge(vec![brokers.clone(), codecs.clone()]), Ok(sample()));
    let twice = report::merge(vec![sample(), brokers.clone()]).unwrap_err();
    assert!(twice.contains("apache-kafka@3.9.2 (broker) is in two of the runs"), "{twice}");
    let mut other = brokers.clone();
    other.run.cases_sha256 = "00".into();
    assert!(report::merge(vec![codecs.clone(), other]).unwrap_err().contains("different cases"));
    let mut stricter = brokers;
    stricter.run.level = Level::Should;
    assert!(report::merge(vec![codecs, stricter]).unwrap_err().contains("different levels (must and should)"));
    assert!(report::merge(vec![]).is_err());
}

#[test]
fn no_peers_and_no_outcomes_give_reports_all_the_same() {
    let empty = Results { run: Run { partial: true, ..run() }, peers: vec![], outcomes: vec![] };
    assert!(written(&empty, "index.html").contains("The run was interrupted"));
    assert!(summary(&empty).contains("The run was interrupted"));
}

#[test]
fn a_killed_run_is_read_as_far_as_it_went() {
    let whole = Results { run: Run { partial: false, ..run() }, ..sample() };
    let text: String = whole.lines().collect();
    let lines: Vec<&str> = text.lines().collect();
    let last = lines[lines.len() - 1];
    let cut_to = |length: usize| &text.as_bytes()[..text.len() - 1 - last.len() + length];
    // Earlier rows survive wherever the last row is truncated, even inside a character.
    for length in 1..last.len() {
        let results = Results::from_jsonl(cut_to(length)).unwrap_or_else(|error| panic!("{length}: {error}"));
        assert!(results.run.partial, "{length}");
        assert_eq!(results.outcomes, whole.outcomes[..whole.outcomes.len() - 1]);
    }
    // Truncation between rows or just before the newline loses no row. The first row says whether more are missing.
    assert_eq!(Results::from_jsonl(cut_to(last.len())), Ok(whole.clone()));
    assert_eq!(Results::from_jsonl(cut_to(0)).unwrap().outcomes.len(), whole.outcomes.len() - 1);
    // A malformed row in the middle is an error, not a truncation.
    let broken = text.replacen(lines[9], &lines[9][..20], 1);
    assert!(Results::from_jsonl(broken.as_bytes()).unwrap_err().starts_with("line 10: "));
    assert!(Results::from_jsonl(&text.as_bytes()[..30]).unwrap_err().contains("is this a results.jsonl?"));
}

#[test]
fn one_case_is_judged_once() {
    let text: String = sample().lines().collect();
    let outcome = text.lines().find(|line| line.contains("\"outcome\"")).unwrap();
    let again = Results::from_jsonl(format!("{text}{outcome}\n").as_bytes()).unwrap_err();
    assert!(again.contains("duplicate outcome"), "{again}");
    let peer = text.lines().nth(1).unwrap();
    assert!(Results::from_jsonl(format!("{text}{peer}\n").as_bytes()).unwrap_err().contains("duplicate peer"));
    assert!(Results::from_jsonl(format!("{text}{text}").as_bytes()).unwrap_err().contains("report merge"));
    // A killed run has no row of the peer that was being judged.
    let mut killed = sample();
    killed.run.partial = true;
    killed.peers.retain(|peer| peer.peer != "reference");
    let mut codecs = sample();
    codecs.peers.retain(|peer| peer.peer == "reference");
    codecs.outcomes.retain(|outcome| outcome.peer == "reference");
    for runs in [vec![killed.clone(), codecs.clone()], vec![codecs, killed]] {
        let refused = report::merge(runs).unwrap_err();
        assert!(refused.contains("reference (codec) is in two of the runs"), "{refused}");
    }
}

#[test]
fn a_report_that_cannot_be_written_leaves_the_earlier_one_whole() {
    let out = tempfile::tempdir().unwrap();
    report::write(out.path(), &sample(), &cases(&sample())).unwrap();
    let before = |name: &str| std::fs::read(out.path().join(name)).unwrap();
    let earlier = ["results.jsonl", "matrix.json", "matrix.md", "junit.xml"].map(before);
    std::fs::write(out.path().join("index.html"), "somebody's page").unwrap();
    let mut other = sample();
    other.outcomes.truncate(1);
    report::write(out.path(), &other, &cases(&other)).unwrap_err();
    assert_eq!(["results.jsonl", "matrix.json", "matrix.md", "junit.xml"].map(before), earlier);
}

#[test]
fn no_text_of_a_peer_steers_a_terminal_or_a_page() {
    const STEERING: &str = "\u{1b}[2J\u{1b}]0;title\u{7}\u{9b}1A\u{7f}\r\u{202e}";
    let mut hostile = sample();
    for (number, peer) in hostile.peers.iter_mut().enumerate() {
        peer.peer = format!("{STEERING}{number}@{STEERING}");
        peer.language = STEERING.into();
        peer.why = Some(STEERING.into());
    }
    hostile.peers[0].status = Status::NotRun;
    for (number, outcome) in hostile.outcomes.iter_mut().enumerate() {
        outcome.peer = hostile.peers[1 + number % 3].peer.clone();
        outcome.role = hostile.peers[1 + number % 3].role;
        outcome.api = STEERING.into();
        outcome.case = format!("{STEERING}{number}");
        outcome.detail = Some(STEERING.into());
    }
    hostile.outcomes[0].verdict = Verdict::Fail;
    let steers =
        |text: &str| text.contains(['\u{7}', '\u{9b}', '\u{7f}', '\r', '\u{202e}']) || text.contains("\u{1b}]");
    // Our own escape sequences must only set colours, and the remaining text must be harmless.
    let summary = summary(&hostile);
    assert!(!steers(&summary) && !summary.contains("\u{1b}[2J"), "{summary:?}");
    assert!(!without_ansi(&summary).contains('\u{1b}'));
    for name in ["index.html", "matrix.md", "matrix.json", "junit.xml", "results.jsonl"] {
        let page = written(&hostile, name);
        let line = page.lines().find(|line| steers(line) || line.contains('\u{1b}'));
        assert_eq!(line, None, "{name}");
    }
    for (before, after) in [(&sample(), &hostile), (&hostile, &sample())] {
        let diff = report::diff(before, after).to_string();
        assert!(!steers(&diff) && !diff.contains('\u{1b}'), "{diff:?}");
    }
    let mut changed = hostile.clone();
    changed.outcomes.iter_mut().for_each(|outcome| outcome.verdict = Verdict::Flaky);
    let diff = report::diff(&hostile, &changed).to_string();
    assert!(diff.lines().count() > 100 && !steers(&diff) && !diff.contains('\u{1b}'), "{diff:?}");
}

#[test]
fn the_value_that_an_encoder_was_given_is_shown() {
    let given = Some(json!({ "ResourceName": "given-to-encode" }));
    let bad = Outcome { op: Op::Encode, given, verdict: Verdict::Fail, ..pass("kmsg@1.15.1", 0, "case") };
    let peers = vec![peer("kmsg@1.15.1", Role::Codec, "go")];
    let results = Results { run: run(), peers, outcomes: vec![bad] };
    for name in ["index.html", "junit.xml"] {
        assert!(written(&results, name).contains("given-to-encode"), "{name}");
    }
    assert_eq!(Results::from_jsonl(results.lines().collect::<String>().as_bytes()), Ok(results));
}

#[test]
fn a_command_to_paste_names_this_program_as_it_was_called_and_no_other() {
    let called = |command: &str| Run { command: Some(command.into()), ..run() }.program();
    assert_eq!(called("target/release/kafka-conform matrix"), "target/release/kafka-conform");
    assert_eq!(called("'my tools/kafka-conform' matrix"), "'my tools/kafka-conform'");
    for other in ["eval x", "sh -c x", "kafka-conform/sh", "", "'"] {
        assert_eq!(called(other), "kafka-conform", "{other}");
    }
}

#[test]
fn a_certified_peer_is_replayed_by_its_own_command_whatever_it_calls_itself() {
    let bad = Outcome { verdict: Verdict::Fail, peer: "kmsg@1.15.1".into(), ..pass("kmsg@1.15.1", 0, "case") };
    let judged = |certified| {
        let options = if certified { vec!["-- python3 my.py".to_owned()] } else { Vec::new() };
        let peer = Peer { certified, options, ..peer("kmsg@1.15.1", Role::Codec, "go") };
        Results { run: run(), peers: vec![peer], outcomes: vec![bad.clone()] }
    };
    let ours = format!("kafka-conform certify codec kmsg@1.15.1 --case {}", bad.case);
    let theirs = format!("kafka-conform certify codec --case {} -- python3 my.py", bad.case);
    for (certified, due, other) in [(false, &ours, &theirs), (true, &theirs, &ours)] {
        let results = judged(certified);
        let mut texts: Vec<String> =
            ["index.html", "matrix.md", "junit.xml"].map(|name| written(&results, name)).to_vec();
        texts.push(summary(&results));
        for text in texts {
            let text = text.replace("&gt;", ">");
            assert!(text.contains(due.as_str()) && !text.contains(other.as_str()), "{certified}: {text}");
        }
    }
}

#[test]
fn a_certified_peer_is_replayed_with_the_options_that_judging_depends_on() {
    for (role, due) in [(Role::Broker, "certify broker --case"), (Role::Client, "certify client --case")] {
        let options = vec!["--level should".to_owned(), "--allow-writes".to_owned()];
        let peer = Peer { certified: true, options, ..peer("own@1", role, "unknown") };
        let bad = Outcome { verdict: Verdict::Fail, role, ..pass("own@1", 0, "case") };
        let results = Results { run: run(), peers: vec![peer], outcomes: vec![bad.clone()] };
        let text = summary(&results);
        let due = format!("kafka-conform {due} {} --level should --allow-writes", bad.case);
        assert!(text.contains(&due), "{due}: {text}");
        // And after it was written and read again.
        let row = serde_json::to_string(&results.peers[0]).expect("it is JSON");
        assert_eq!(serde_json::from_str::<Peer>(&row).expect("it is a peer"), results.peers[0]);
    }
}

#[test]
fn any_elapsed_time_gives_a_report() {
    // The sum of more than a thousand of these overflows a `Duration`.
    let outcome = |number| Outcome { elapsed_ms: u64::MAX, ..pass("reference", 0, &format!("case-{number}")) };
    let outcomes = (0..2_000).map(outcome).collect();
    let long = Results { run: run(), peers: vec![peer("reference", Role::Codec, "rust")], outcomes };
    assert_eq!(written(&long, "junit.xml").matches("<testcase ").count(), 1);
}

#[test]
fn many_fails_with_one_reason_are_summed_up() {
    let closed = "the broker's node id is not known: Metadata version 13: the connection is closed";
    let fail = |peer: &str, number: usize, detail: &str| {
        let outcome = pass(peer, 4, &format!("case-{number}"));
        judged(outcome, Verdict::Fail, Some(Class::Closed), detail)
    };
    let mut results = sample();
    let peers = ["cut@1", "other@1"];
    results.peers = peers.map(|name| peer(name, Role::Codec, "c")).into();
    results.outcomes = (0..12).map(|number| fail("cut@1", number, closed)).collect();
    // A second failure of a counted case, two failures that share another reason, and one from another peer.
    results.outcomes.push(Outcome { op: Op::Recode, ..fail("cut@1", 3, closed) });
    results.outcomes.extend([20, 21].map(|number| fail("cut@1", number, "another reason")));
    results.outcomes.push(fail("other@1", 0, closed));
    results
        .outcomes
        .extend((30..33).map(|number| fail("other@1", number, &format!("{HOSTILE}\n{}", "x".repeat(9_000)))));
    let text = without_ansi(&summary(&results));
    let lines: Vec<&str> = text.lines().filter(|line| line.starts_with(['1', '2', '3'])).collect();
    assert_eq!(lines[0], format!("1. cut 1 (codec): decode DescribeConfigsResponse: {closed}."));
    assert!(lines[1].ends_with("another reason.") && text.contains("explains 12 other checks"), "{text}");
    assert!(lines[3].contains(": <script>") && lines.len() == 4, "{lines:?}");
    assert!(lines[3].len() < 600 && lines[3].ends_with("bytes in all)."), "{}", lines[3]);
    let page = written(&results, "index.html");
    assert!(
        page.contains(
            "\">decode DescribeConfigsResponse: the broker&#39;s node id is not known: Metadata version 13: "
        ),
        "{page}"
    );
    assert!(!page.contains("<script>alert"));
}

#[test]
fn history_shows_each_run_in_a_column_the_earliest_first() {
    let folder = tempfile::tempdir().unwrap();
    let run = |name: &str, started: &str, fails: usize| {
        let mut results = Results { run: run(), peers: vec![peer("kmsg@1.15.1", Role::Codec, "go")], outcomes: vec![] };
        results.run.started = Some(started.into());
        for number in 0..4 {
            let outcome = pass("kmsg@1.15.1", 4, &format!("case-{number}"));
            let verdict = if number < fails { Verdict::Fail } else { Verdict::Variant };
            results.outcomes.push(Outcome { verdict, ..outcome });
        }
        report::write(&folder.path().join(name), &results, &BTreeMap::new()).unwrap();
    };
    run("a", "2026-02-02 10:00 UTC", 0);
    run("b", "2026-02-01 10:00 UTC", 1);
    std::fs::create_dir(folder.path().join("no-report")).unwrap();
    let page = folder.path().join("history.html");
    let output =
        std::process::Command::new(crate::binary()).args(["report", "history", "--out"]).arg(&page).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let page = std::fs::read_to_string(page).unwrap();
    let row = page.lines().find(|line| line.contains("kmsg@1.15.1")).unwrap();
    let cells: Vec<&str> = row.split("<td").skip(1).collect();
    assert!(cells[0].contains("class=\"fail\"") && cells[0].contains("b/index.html\"") && cells[0].contains("3 of 4"));
    assert!(cells[1].contains("class=\"pass\"") && cells[1].contains("a/index.html\"") && cells[1].contains("all 4"));
    assert_eq!(cells.len(), 2);
}

#[test]
fn a_definition_links_to_a_release_that_has_it() {
    use report::render::html::link;
    let newest = definitions::releases().last().unwrap().0;
    // Apache Kafka 4.0 removed LeaderAndIsr and version 0 of DescribeConfigs, the only one with IsDefault.
    for (message, field, tag) in [
        ("RequestHeader", "", newest),
        ("FetchRequest", ".MaxBytes", newest),
        ("LeaderAndIsrRequest", "", "3.9.2"),
        ("DescribeConfigsResponse", ".Results.Configs.IsDefault", "3.9.2"),
    ] {
        let folder = format!("https://github.com/apache/kafka/blob/{tag}/clients/src/main/resources/common/message");
        assert_eq!(link(&format!("{message}{field}")), Some(format!("{folder}/{message}.json")));
    }
    assert!(definitions::bundled().messages().all(|spec| link(&spec.name).is_some()));
    assert_eq!(link("NoSuchRequest.Name"), None);
}

#[test]
fn a_dump_names_the_fields_of_a_request_that_decodes() {
    // FindCoordinator version 1 for the group "g", as a step of a case about Fetch.
    let frame = "0000000f000a00010000000700017400016700";
    for (sent, is_named) in [(frame, true), (&frame[..34], false)] {
        let failed = of_broker("Fetch", "some", Verdict::Fail, "got 00 01 ...");
        let results = certified_broker(vec![Outcome { sent: Some(sent.into()), ..failed }]);
        for text in [report::render::failure::text(&results.outcomes[0], None, ""), broker_page(&results)] {
            assert_eq!(text.contains("CorrelationId ClientId Key"), is_named, "{text}");
            assert!(text.contains("got 00 01 ..."), "{text}");
        }
    }
}

#[test]
fn a_stored_reason_counts_whatever_the_words_are() {
    let success = |broker: Peer, verdict, reason| {
        let first = Outcome { role: Role::Broker, op: Op::Exchange, ..pass("b@1", 0, "a") };
        let second = Outcome { case: "b".into(), reason, ..judged(first.clone(), verdict, None, "other words") };
        let results = Results { run: run(), peers: vec![broker], outcomes: vec![first, second] };
        let stored = Results::from_jsonl(results.lines().collect::<String>().as_bytes()).unwrap();
        report::summary::Summary::of(&stored).success.state
    };
    use report::summary::success::State::{Failed, Incomplete, Passed};
    let broker = || peer("b@1", Role::Broker, "go");
    assert_eq!(success(broker(), Verdict::NotRun, None), Passed);
    assert_eq!(success(broker(), Verdict::NotRun, Some(Reason::BrokerGone)), Incomplete);
    // A config that was not restored outweighs a failure.
    let stopped = || Peer { why: Some("other words".into()), ..broker() };
    assert_eq!(success(stopped(), Verdict::Fail, None), Failed);
    assert_eq!(success(Peer { unrestored: true, ..stopped() }, Verdict::Fail, None), Incomplete);
}
