//! No command destroys what it did not write, and no earlier result passes for a new one.

use std::fs;
use std::net::TcpListener;
use std::path::Path;

use kafka_conform::tester::fake_broker;

use crate::promises::suite;

const RELEASES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/releases");

/// The start of a command that runs one check, which this fault fails.
fn certify(fault: Option<&str>) -> String {
    let fault = fault.map(|name| fake_broker::FAULTS.iter().find(|fault| fault.name == name).unwrap());
    let address = fake_broker::start(0, fault).unwrap().0;
    format!("certify broker {address} --allow-writes --case broker/produce/v13/same-batch-twice")
}

/// Requires an exit code, and returns standard error.
fn expect(folder: &Path, line: &str, code: i32) -> String {
    let (found, printed, said) = suite(folder, &Vec::from_iter(line.split(' ')));
    assert_eq!(found, Some(code), "{line}\n{printed}{said}");
    said
}

fn names(folder: &Path) -> Vec<String> {
    let mut names =
        Vec::from_iter(fs::read_dir(folder).unwrap().map(|one| one.unwrap().file_name().display().to_string()));
    names.sort();
    names
}

#[test]
fn a_file_of_the_user_is_refused_before_anything_happens() {
    let (good, results) = (certify(None), format!("{RELEASES}/54c00ef3/broker"));
    for (name, line) in [
        ("index.html", format!("{good} --out .")),
        ("certificate.json", format!("{good} --out .")),
        ("client.properties", format!("{good} --bundle client.properties --out new")),
        ("junit.xml", format!("report render {results} --out .")),
        ("history.jsonl", "stress 127.0.0.1:9 --allow-writes --out .".to_owned()),
        ("page.html", format!("report history {results} --out page.html")),
        ("t.pcap", "proxy --upstream 127.0.0.1:9 --pcap t.pcap".to_owned()),
        ("index.html", "layout --all --out .".to_owned()),
        ("cases.jsonl", "vectors export --case codec/api-versions-request/v0/* --out cases.jsonl".to_owned()),
    ] {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join(name), "# mine, about kafka-conform").unwrap();
        let said = expect(folder.path(), &line, 2);
        assert!(said.contains(name) && said.contains("the suite did not write it"), "{line}: {said}");
        assert_eq!(fs::read_to_string(folder.path().join(name)).unwrap(), "# mine, about kafka-conform");
        assert_eq!(names(folder.path()), [name], "{line}");
    }
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("mine"), "mine").unwrap();
    std::os::unix::fs::symlink("mine", folder.path().join("index.html")).unwrap();
    expect(folder.path(), "interop --broker 127.0.0.1:9 --allow-writes --client kadm --out .", 2);
    assert_eq!(fs::read_to_string(folder.path().join("index.html")).unwrap(), "mine");
}

#[test]
fn the_report_of_each_release_is_replaced_whole() {
    for release in ["b55bd21/bundle.zip", "certificate-5.zip", "54c00ef3/failed-certificate.zip"] {
        let folder = tempfile::tempdir().unwrap();
        let (out, bundle) = (folder.path().join("out"), format!("{RELEASES}/{release}"));
        zip::ZipArchive::new(fs::File::open(&bundle).unwrap()).unwrap().extract(&out).unwrap();
        fs::copy(format!("{RELEASES}/54c00ef3/history.jsonl"), out.join("history.jsonl")).unwrap();
        fs::copy(bundle, folder.path().join("b.zip")).unwrap();
        expect(folder.path(), &format!("{} --out out --bundle b.zip", certify(None)), 0);
        // No report folder has the first and the last of these.
        let due = "README.txt badge.json index.html junit.xml matrix.json matrix.md results.jsonl transcripts";
        assert_eq!(names(&out).join(" "), due, "{release}");
    }
}

#[test]
fn a_command_that_fails_neither_destroys_an_earlier_result_nor_leaves_it_as_new() {
    let (folder, taken) = (tempfile::tempdir().unwrap(), TcpListener::bind("127.0.0.1:0").unwrap());
    let (folder, good) = (folder.path(), certify(None));
    expect(folder, &format!("{good} --out out"), 0);
    let (report, rows) = (names(&folder.join("out")), fs::read(folder.join("out/results.jsonl")).unwrap());
    let said = expect(folder, "certify codec --case codec/api-versions-request/v0/* --out out -- false", 3);
    assert!(said.contains("is now in out/local/earlier"), "{said}");
    assert_eq!(
        (names(&folder.join("out")), names(&folder.join("out/local/earlier"))),
        (vec!["local".into()], report.clone())
    );
    assert_eq!(fs::read(folder.join("out/local/earlier/results.jsonl")).unwrap(), rows);
    expect(folder, &format!("{good} --out out"), 0);
    assert_eq!(names(&folder.join("out")), report);

    let mut capture = Vec::new();
    base::capture::Writer::new(&mut capture).unwrap();
    capture.extend(b"the traffic of the first proxy");
    fs::write(folder.join("t.pcap"), &capture).unwrap();
    let address = taken.local_addr().unwrap();
    assert!(
        expect(folder, &format!("proxy --upstream {address} --listen {address} --pcap t.pcap"), 3).contains("listen")
    );
    assert_eq!(fs::read(folder.join("t.pcap")).unwrap(), capture);
}

#[test]
fn no_run_takes_the_place_of_its_baseline() {
    let (folder, bad) = (tempfile::tempdir().unwrap(), certify(Some("duplicates-written")));
    let folder = folder.path();
    expect(folder, &format!("{} --bundle b.zip", certify(None)), 0);
    std::os::unix::fs::symlink("conform-report/latest/results.jsonl", folder.join("link")).unwrap();
    for options in [
        "--baseline conform-report/latest",
        "--baseline link",
        "--baseline conform-report/latest --out conform-report/latest",
        "--baseline b.zip --bundle ./b.zip",
    ] {
        expect(folder, &format!("{bad} {options}"), 2);
    }
    let remedy = expect(folder, &format!("{bad} --baseline conform-report/latest"), 2);
    for _ in 0..2 {
        expect(folder, &format!("{bad} {}", remedy.trim().rsplit_once("give ").unwrap().1), 1);
    }
}
