//! What a whole run reports about a broker that dies or has a race, and that `rejudge` agrees.

use std::fs;
use std::path::Path;

use kafka_conform::tester::fake_broker;
use serde_json::Value as Json;

use super::editor::{self, Response};
use super::{start, write_manifest};

/// Enough checks for a parallel phase.
const MANY: &str = "--case broker/list-offsets/v[5-8]/{by,empty,end,harmless,leader,start,unknown}-*";

/// Returns the exit code, the screen, and the rows that have a rate.
fn run(folder: &Path, line: &str) -> (i32, String, Vec<Json>) {
    let with_rate = |report: &str| {
        let rows = fs::read_to_string(folder.join(report).join("results.jsonl")).unwrap();
        let rows = rows.lines().map(|row| serde_json::from_str::<Json>(row).unwrap());
        Vec::from_iter(rows.filter(|row| row["about"]["rate"].is_object()))
    };
    let code = start(folder, &format!("{line} --record record --out first"), "log").wait().unwrap().code().unwrap();
    start(folder, "rejudge record --out second", "again").wait().unwrap();
    let gist = |rows: Vec<Json>| {
        // `matrix` withholds the symptom of a death.
        let keys = ["/case", "/verdict", "/about/api", "/about/version", "/about/rate"];
        Vec::from_iter(rows.iter().map(|row| keys.map(|key| row.pointer(key).cloned())))
    };
    assert_eq!(gist(with_rate("first")), gist(with_rate("second")));
    (code, fs::read_to_string(folder.join("log")).unwrap(), with_rate("first"))
}

fn certify(options: &str, edit: impl FnMut(&mut Response) + Send + 'static) -> (i32, String, Vec<Json>) {
    let address = editor::start(fake_broker::start(0, None).unwrap().0, edit);
    run(tempfile::tempdir().unwrap().path(), &format!("certify broker {address} --allow-writes {options}"))
}

#[test]
fn a_race_fails_with_its_fault_and_its_rate() {
    let mut count = 0;
    let (code, screen, rows) = certify("--case broker/api-versions/v0/answered", move |response| {
        count += usize::from(response.is_of_step());
        if response.is_of_step() && count % 4 == 1 {
            response.set("ErrorCode", &[0xff; 2]);
        }
    });
    // A busy machine may run out of time before the last attempt.
    let attempts = rows[0]["about"]["rate"]["attempts"].as_u64().unwrap();
    let rate = format!("in {} of {attempts} attempts", attempts.div_ceil(4));
    let words = Vec::from_iter(screen.split_whitespace()).join(" ");
    assert!(code == 1 && words.contains("with UNKNOWN_SERVER_ERROR") && words.contains(&rate), "{screen}");
}

#[test]
fn a_death_is_a_finding_and_takes_no_other_with_it() {
    let mut count = 0;
    let (code, screen, rows) = certify(&format!("--jobs 2 {MANY}"), move |response| {
        count += usize::from(response.is_of_step());
        match count {
            ..=1 if response.is_of_step() => _ = response.set("ErrorCode", &[0xff; 2]),
            20.. => response.frame.clear(),
            _ => {}
        }
    });
    let has =
        |words: &str| rows.iter().any(|row| row["verdict"] == "fail" && row["detail"].to_string().contains(words));
    let has_other = screen.lines().any(|line| line.starts_with("2. ") && line.contains("UNKNOWN_SERVER_ERROR"));
    assert!(code == 1 && has_other && has("closes every new connection") && screen.contains("unconfirmed"), "{screen}");
}

#[test]
fn a_death_that_no_single_case_explains_fails_if_it_recurs() {
    for (deaths, expected) in [(&[5][..], (0, "flaky")), (&[5, 20], (1, "fail"))] {
        let folder = tempfile::tempdir().unwrap();
        let (pid, mut count) = (folder.path().join("pid"), 0);
        let script = format!("echo $$ >{}; exec \"$@\"", pid.display());
        let address = editor::start(fake_broker::start(0, None).unwrap().0, move |response| {
            count += usize::from(response.is_of_step());
            if response.is_of_step() && deaths.contains(&count) {
                let pid = rustix::process::Pid::from_raw(fs::read_to_string(&pid).unwrap().trim().parse().unwrap());
                rustix::process::kill_process(pid.unwrap(), rustix::process::Signal::KILL).unwrap();
                response.frame.clear();
            }
        });
        let command = format!("sh {{dir}}/start SUITE proxy --upstream {address} --listen {{port}}");
        write_manifest(folder.path(), "ours", "broker", &command);
        fs::write(folder.path().join("ours/start"), script).unwrap();
        let (code, screen, rows) = run(folder.path(), &format!("matrix --adapters ours --peer ours {MANY}"));
        assert!(code == expected.0 && rows.iter().any(|row| row["verdict"] == expected.1), "{screen}");
    }
}
