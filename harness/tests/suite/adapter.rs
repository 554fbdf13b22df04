//! Misbehaving peers, as real processes. The suite must report each misbehaviour in time, use bounded memory, and leave
//! no process running.

use crate::binary;
use base::peer::time_limit::WaitsLeft;
use base::peer::{Adapter, Answer, LINE_LIMIT, Launch, PeerVersion, manifests};
use rustix::process::{Pid, Signal};
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};
use tempfile::TempDir;

/// Long enough for any expected event, even on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(120);
/// The handshake of a shell peer.
const HANDSHAKE: &str = r#"echo '{"protocol":1,"peer":"shell","version":"1","supports":{}}'"#;

/// A command whose process and descendants write their PIDs to a file.
struct Peer {
    launch: Launch,
    folder: TempDir,
}

impl Peer {
    /// A shell script; `$PIDS` is the file.
    fn shell(script: &str) -> Peer {
        let script = format!("echo $$ >> \"$PIDS\"; {script}");
        Peer::new(["sh", "-c", &script].map(str::to_owned).to_vec())
    }

    /// A shell script that completes the handshake first.
    fn polite_shell(script: &str) -> Peer {
        Peer::shell(&format!("read -r line; {HANDSHAKE}; {script}"))
    }

    /// Our own codec with a fault.
    fn fake(fault: &str) -> Peer {
        let note = "echo $$ >> \"$PIDS\"; exec \"$@\"";
        let binary = binary();
        Peer::new(["sh", "-c", note, "peer", &binary, "fake", "codec", "--fault", fault].map(str::to_owned).to_vec())
    }

    fn new(command: Vec<String>) -> Peer {
        let folder = tempfile::tempdir().expect("there is a temporary folder");
        let pids = folder.path().join("pids").to_string_lossy().into_owned();
        let env = BTreeMap::from([("PIDS".to_owned(), pids)]);
        Peer { launch: Launch { command, env, reserves: None, longest_line: LINE_LIMIT }, folder }
    }

    fn start(&self) -> Adapter {
        Adapter::start(self.launch.clone()).unwrap_or_else(|error| panic!("{error:#}"))
    }

    /// Returns the error from starting the peer.
    fn start_error(&self) -> String {
        match Adapter::start(self.launch.clone()) {
            Ok(_) => panic!("it started"),
            Err(error) => format!("{error:#}"),
        }
    }

    /// Counts the peer's files whose names have this prefix.
    fn files(&self, beginning: &str) -> usize {
        let files = std::fs::read_dir(self.folder.path()).expect("the folder is there");
        files
            .filter(|file| file.as_ref().is_ok_and(|file| file.file_name().to_string_lossy().starts_with(beginning)))
            .count()
    }

    /// Counts the processes that recorded their start.
    fn begun(&self) -> usize {
        std::fs::read_to_string(self.folder.path().join("pids")).unwrap_or_default().lines().count()
    }

    /// Returns the processes whose command or environment names the folder. The recorded PIDs may be from another
    /// namespace.
    fn running(&self) -> Vec<String> {
        let folder = self.folder.path().to_string_lossy().into_owned();
        let processes = std::fs::read_dir("/proc").expect("this is Linux").flatten();
        let names = |process: std::fs::DirEntry| {
            let said = ["cmdline", "environ"].map(|file| std::fs::read(process.path().join(file)).unwrap_or_default());
            let said = String::from_utf8_lossy(&said.concat()).replace('\0', " ");
            said.contains(&folder).then_some(said)
        };
        processes.filter_map(names).collect()
    }

    /// Asserts that `count` processes started and that all have exited.
    #[track_caller]
    fn check_gone(&self, count: usize) {
        assert_eq!(self.begun(), count);
        wait_until("all processes are gone", || self.running().is_empty());
    }
}

/// Waits until the condition holds.
#[track_caller]
fn wait_until(what: &str, is_so: impl Fn() -> bool) {
    let deadline = Instant::now() + TIMEOUT;
    while !is_so() {
        assert!(Instant::now() < deadline, "still waiting until {what}");
        std::thread::sleep(Duration::from_millis(10));
    }
}

/// Reruns a test in its own process, so that other tests do not affect its memory use. Returns true in that process.
fn is_alone(test: &str) -> bool {
    if std::env::var_os("ALONE").is_some() {
        return true;
    }
    let program = std::env::current_exe().expect("it runs");
    let output = Command::new(program).args(["--exact", test, "--nocapture"]).env("ALONE", "1").output();
    let output = output.expect("the test runs again");
    let said = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success() && said.contains("1 passed"), "{said}{}", String::from_utf8_lossy(&output.stderr));
    false
}

/// A request that our codec answers with a value.
fn request() -> Json {
    json!({ "op": "decode", "message": "AlterConfigsResponse", "version": 2, "part": "body", "bytes": "0000000002000001000100 00" })
}

#[track_caller]
fn check_value(answer: Answer) {
    let Answer::Line(line) = &answer else { panic!("{answer:?}") };
    assert!(line.get("value").is_some(), "{line}");
}

/// Returns the fake's reply to its third request.
fn third(adapter: &mut Adapter, deadline: Duration) -> Answer {
    check_value(adapter.ask(request(), TIMEOUT));
    check_value(adapter.ask(request(), TIMEOUT));
    adapter.ask(request(), deadline)
}

#[test]
fn a_good_peer_answers_and_stops_by_itself() {
    let peer = Peer::fake("none");
    let mut adapter = peer.start();
    assert_eq!(adapter.handshake().protocol, 1);
    assert!(!adapter.handshake().range("DescribeConfigsResponse", false).is_none());
    for _ in 0..5 {
        check_value(adapter.ask(request(), TIMEOUT));
    }
    assert!(adapter.stop(), "it ends with status 0");
    peer.check_gone(1);
}

/// Asserts that the probe rejects the peer with this message.
#[track_caller]
fn check_refused(peer: &Peer, role: &str, says: &str) {
    let out = tempfile::tempdir().expect("there is a temporary folder");
    let output = Command::new(binary())
        .args(["certify", role, "--out"])
        .arg(out.path())
        .arg("--")
        .args(&peer.launch.command)
        .envs(&peer.launch.env)
        .output()
        .expect("the binary runs");
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.code() == Some(3) && said.contains(says), "{output:?}");
    // Once for its handshake, once to be probed.
    peer.check_gone(2);
}

#[test]
fn an_echo_is_refused_by_the_probe() {
    check_refused(&Peer::fake("echo"), "codec", "echoes");
}

#[test]
fn bytes_that_are_handed_back_unread_are_no_recode() {
    // Decodes the probe correctly, but echoes the input of recode.
    let script = r#"read -r line
        echo '{"protocol":1,"peer":"shell","version":"1","supports":{"AlterConfigsRequest":{"decode":"0-2","encode":"1-2"}}}'
        while read -r line; do
            id=${line#*\"id\":}; id=${id%%[!0-9]*}; bytes=${line#*\"bytes\":\"}; bytes=${bytes%%\"*}
            case $line in
                *NoSuchMessage*) echo "{\"id\":$id,\"unsupported\":\"no such message\"}" ;;
                *recode*) echo "{\"id\":$id,\"bytes\":\"$bytes\"}" ;;
                *) echo "{\"id\":$id,\"error\":\"no\"}" ;;
            esac
        done"#;
    check_refused(
        &Peer::shell(script),
        "codec",
        "the adapter returned a truncated AlterConfigsRequest version 1 unchanged",
    );
}

#[test]
fn what_a_client_declares_must_be_there_to_be_declared() {
    for (operations, says) in [
        (r#"{"describe_config":{}}"#, r#""describe_config" in the handshake: expected one of produce"#),
        (
            r#"{"alter_configs":{"shows":["ErrorMesage"]}}"#,
            r#""ErrorMesage" in `shows` of alter_configs, but it is not a field of AlterConfigsResponse"#,
        ),
    ] {
        let script = format!(
            "read -r line; echo '{{\"protocol\":1,\"peer\":\"shell\",\"version\":\"1\",\"operations\":{operations}}}'; \
             read -r line; echo '{{\"id\":1,\"unsupported\":\"no such message\"}}'; read -r line"
        );
        check_refused(&Peer::shell(&script), "client", says);
    }
}

#[test]
fn a_crash_is_an_answer_and_the_next_case_gets_a_fresh_process() {
    let peer = Peer::fake("crasher");
    let mut adapter = peer.start();
    assert_eq!(third(&mut adapter, TIMEOUT), Answer::Crashed("exit status: 1".to_owned()));
    assert_eq!(third(&mut adapter, TIMEOUT), Answer::Crashed("exit status: 1".to_owned()));
    drop(adapter);
    peer.check_gone(2);
}

#[test]
fn a_signal_is_told() {
    let peer = Peer::polite_shell("read -r line; kill -s SEGV $$");
    let answer = peer.start().ask(request(), TIMEOUT);
    assert!(matches!(&answer, Answer::Crashed(how) if how.contains("signal: 11")), "{answer:?}");
    peer.check_gone(1);
}

#[test]
fn a_sleeper_is_hung_at_its_deadline() {
    let deadline = Duration::from_millis(300);
    let peer = Peer::fake("sleeper");
    let mut adapter = peer.start();
    assert_eq!(third(&mut adapter, deadline), Answer::Hung(deadline));
    // The peer is killed immediately, not at the end of the run.
    peer.check_gone(1);
    check_value(adapter.ask(request(), TIMEOUT));
    drop(adapter);
    peer.check_gone(2);
}

#[test]
fn an_answer_that_comes_late_counts() {
    // The reply arrives just after the timeout, which may fire late on a busy machine.
    let ask = |deadline: u64| {
        let script = format!(r#"read -r line; sleep {deadline}.1; echo '{{"id":1,"error":"late"}}'; read -r line"#);
        let mut adapter = Peer::polite_shell(&script).start();
        (adapter.ask(request(), Duration::from_secs(deadline)), adapter.waits())
    };
    let (answer, waits) =
        [1, 2, 5].into_iter().map(ask).find(|(answer, _)| !matches!(answer, Answer::Hung(_))).expect("it comes");
    assert!(matches!(&answer, Answer::Line(line) if line["error"] == "late"), "{answer:?}");
    assert_eq!(waits, 1, "such a peer is given up in the end");
}

#[test]
fn a_flood_of_answers_is_garbage() {
    let peer = Peer::fake("flooder");
    let mut adapter = peer.start();
    let answer = third(&mut adapter, TIMEOUT);
    assert!(matches!(&answer, Answer::Garbage(what) if what.contains("lines without a request")), "{answer:?}");
    peer.check_gone(1);
}

#[test]
fn blank_lines_without_end_are_garbage() {
    let peer = Peer::fake("blank-lines");
    let mut adapter = peer.start();
    let answer = third(&mut adapter, TIMEOUT);
    assert!(matches!(&answer, Answer::Garbage(what) if what.contains("without a request: blank lines")), "{answer:?}");
    peer.check_gone(1);
}

#[test]
fn no_line_puts_the_deadline_off() {
    let deadline = Duration::from_millis(500);
    for line in ["", r#"{"level":"info"}"#] {
        // The peer writes more often than the suite polls.
        let peer = Peer::polite_shell(&format!("read -r line; while :; do echo '{line}'; sleep 0.02; done"));
        let answer = peer.start().ask(request(), deadline);
        // If this process stalls for seconds, the queued lines exceed the limit.
        let is_flood = matches!(&answer, Answer::Garbage(what) if what.contains("lines without a request"));
        assert!(answer == Answer::Hung(deadline) || is_flood, "{answer:?}");
        peer.check_gone(1);
    }
}

#[test]
fn an_answer_with_another_id_is_garbage_and_no_hang() {
    // The suite can only report output that arrives before the timeout, and a busy peer may take longer.
    let ask = |peer: &Peer| {
        let mut adapter = peer.start();
        let mut answers =
            [300, 3_000, 30_000].map(Duration::from_millis).into_iter().map(|limit| adapter.ask(request(), limit));
        answers.find(|answer| !matches!(answer, Answer::Hung(_))).expect("something comes in time")
    };
    let answer = ask(&Peer::fake("wrong-ids"));
    let says = |what: &str| what.contains("no reply to the request within ") && what.contains("\"id\":");
    assert!(matches!(&answer, Answer::Garbage(what) if says(what)), "{answer:?}");
    for id in [r#""id":null,"#, r#""id":-1,"#, r#""id":1e400,"#, ""] {
        let answer = ask(&Peer::polite_shell(&format!("read -r line; echo '{{{id}\"error\":\"no\"}}'; read -r line")));
        assert!(matches!(&answer, Answer::Garbage(_)), "{id}: {answer:?}");
    }
}

/// The peak resident memory of this process, in bytes.
fn highest_resident() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    line.and_then(|line| line.trim().trim_end_matches("kB").trim().parse::<u64>().ok()).unwrap_or(0) * 1024
}

#[test]
fn a_line_without_end_is_garbage_and_does_not_fill_our_memory() {
    if !is_alone("adapter::a_line_without_end_is_garbage_and_does_not_fill_our_memory") {
        return;
    }
    let before = highest_resident();
    let peer = Peer::polite_shell("read -r line; exec cat /dev/zero");
    let mut adapter = peer.start();
    let answer = adapter.ask(request(), TIMEOUT);
    assert!(matches!(&answer, Answer::Garbage(what) if what.contains("over 4 MiB")), "{answer:?}");
    peer.check_gone(1);
    let grown = highest_resident().saturating_sub(before);
    assert!(grown < 64 << 20, "{} MiB more than before", grown >> 20);
}

#[test]
fn a_flood_of_errors_does_not_block_the_peer_nor_fill_our_memory() {
    if !is_alone("adapter::a_flood_of_errors_does_not_block_the_peer_nor_fill_our_memory") {
        return;
    }
    let before = highest_resident();
    let script = "read -r line; head -c 100000000 /dev/zero >&2; echo >&2; echo last words >&2; exit 3";
    let peer = Peer::polite_shell(script);
    let mut adapter = peer.start();
    assert_eq!(adapter.ask(request(), TIMEOUT), Answer::Crashed("exit status: 3".to_owned()));
    let grown = highest_resident().saturating_sub(before);
    assert!(grown < 64 << 20, "{} MiB more than before", grown >> 20);
    peer.check_gone(1);
}

#[test]
fn a_peer_that_eats_memory_is_ended() {
    // `tail` buffers an endless line.
    let peer = Peer::polite_shell("read -r line; exec tail /dev/zero");
    let mut adapter = peer.start();
    let answer = adapter.ask(request(), TIMEOUT);
    assert!(matches!(answer, Answer::Memory(bytes) if bytes > 1 << 30), "{answer:?}");
    peer.check_gone(1);
}

#[test]
fn who_dies_of_the_memory_that_it_may_reserve_did_not_crash() {
    // Reports its limit. On the second request, it dies like a Rust program whose allocation failed.
    let script = "read -r line; echo \"{\\\"id\\\":1,\\\"error\\\":\\\"$(ulimit -v)\\\"}\"; read -r line; \
                  echo memory allocation of 7200000000 bytes failed >&2; kill -ABRT $$";
    let peer = Peer::polite_shell(script);
    let mut adapter = peer.start();
    assert!(matches!(adapter.ask(request(), TIMEOUT), Answer::Line(_)));
    let answer = adapter.ask(request(), TIMEOUT);
    assert!(matches!(&answer, Answer::Crashed(how) if how.contains("SIGABRT")), "without a limit: {answer:?}");

    let handshake = adapter.handshake().clone();
    // Strings and lists are written in TOML as in JSON.
    let (run, pids) = (json!(peer.launch.command), json!(peer.launch.env["PIDS"]));
    let text = format!(
        "name = \"shell\"\nrole = [\"codec\"]\nlanguage = \"sh\"\nversions = [\"1\"]\nrun = {run}\nreserves_gib = 4\n\
         env = {{ PIDS = {pids} }}\n"
    );
    std::fs::write(peer.folder.path().join("adapter.toml"), text).unwrap();
    let manifests = manifests(&[peer.folder.path().to_owned()]).unwrap();
    let manifest = manifests.into_iter().find(|manifest| manifest.name == "shell").unwrap();
    let limited = PeerVersion { version: handshake.version, manifest };
    let mut adapter = Adapter::start(limited.launch().unwrap()).unwrap();
    let Answer::Line(line) = adapter.ask(request(), TIMEOUT) else { panic!("it answers") };
    assert_eq!(line["error"], "4194304");
    let due = Answer::Reserved { asked: 7_200_000_000, cap: 4 << 30 };
    assert_eq!(adapter.ask(request(), TIMEOUT), due);
    peer.check_gone(2);
}

#[test]
fn memory_counts_wherever_it_is_taken_and_whatever_is_said_meanwhile() {
    for eater in ["tail /dev/zero", "setsid tail /dev/zero"] {
        let peer = Peer::polite_shell(&format!("read -r line; {eater} & sleep 600"));
        let answer = peer.start().ask(request(), TIMEOUT);
        assert!(matches!(answer, Answer::Memory(bytes) if bytes > 1 << 30), "{eater}: {answer:?}");
        peer.check_gone(1);
    }
}

#[test]
fn memory_counts_while_answers_come_fast() {
    // Stops at 1.5 GiB even if nothing kills it.
    let eater = "{ head -c 1610612736 /dev/zero; sleep 600; } | tail > /dev/null &";
    let answers =
        r#"while read -r line; do id=${line#*\"id\":}; echo "{\"id\":${id%%[!0-9]*},\"error\":\"no\"}"; done"#;
    let peer = Peer::polite_shell(&format!("{eater} {answers}"));
    let mut adapter = peer.start();
    let deadline = Instant::now() + TIMEOUT;
    let lost = loop {
        match adapter.ask(request(), TIMEOUT) {
            Answer::Line(_) => assert!(Instant::now() < deadline, "nobody notices"),
            lost => break lost,
        }
    };
    assert!(matches!(lost, Answer::Memory(bytes) if bytes > 1 << 30), "{lost:?}");
    peer.check_gone(1);
}

/// The suite's address space limit in bytes. It is less than the total size of the replies below.
const ADDRESS_SPACE: u64 = 410 << 20;

#[test]
#[ignore = "minutes, unless built with --release"]
fn slow_a_run_of_the_largest_answers_takes_bounded_memory() {
    let out = tempfile::tempdir().expect("there is a temporary folder");
    // About 100 replies of 4 MiB.
    let output = crate::capped::capped(ADDRESS_SPACE as usize / 1_024_000, None)
        .args(["certify", "codec", "--case", "codec/describe-configs-request/v4/*", "--out"])
        .arg(out.path())
        .args(["--", &binary(), "fake", "codec", "--fault", "bloated"])
        // Each arena takes address space that is never used.
        .env("MALLOC_ARENA_MAX", "1")
        .output()
        .expect("the binary runs");
    assert_eq!(output.status.code(), Some(1), "{}", String::from_utf8_lossy(&output.stderr));
    let rows = std::fs::read_to_string(out.path().join("results.jsonl")).expect("there are results");
    let cut = rows.lines().filter(|row| row.contains("bytes in all)")).count();
    assert!(cut as u64 * (4 << 20) > ADDRESS_SPACE, "{cut} answers were large: too few to tell");
    assert!(rows.len() < 64 << 20, "{} bytes of results", rows.len());
}

#[test]
fn what_is_not_json_is_garbage() {
    let peer = Peer::polite_shell("read -r line; echo '{\"id\":1,\"value\":NaN}'; read -r line");
    let answer = peer.start().ask(request(), TIMEOUT);
    assert!(matches!(&answer, Answer::Garbage(what) if what.contains("not JSON")), "{answer:?}");
    let peer = Peer::polite_shell("read -r line; printf '\\377\\n'; read -r line");
    let answer = peer.start().ask(request(), TIMEOUT);
    assert!(matches!(&answer, Answer::Garbage(what) if what.contains("not UTF-8")), "{answer:?}");
    peer.check_gone(1);
}

#[test]
fn what_a_library_prints_is_passed_over() {
    let peer = Peer::polite_shell(r#"read -r line; echo '[debug] 7'; echo '{"id":1,"error":"mine"}'; read -r line"#);
    assert_eq!(peer.start().ask(request(), TIMEOUT), Answer::Line(json!({ "id": 1, "error": "mine" })));
    let peer = Peer::polite_shell("read -r line; echo hello; read -r line");
    let answer = peer.start().ask(request(), Duration::from_millis(100));
    assert!(matches!(&answer, Answer::Garbage(what) if what.ends_with("hello")), "{answer:?}");
}

#[test]
fn who_can_never_answer_is_given_up_at_once() {
    let check = |answer: &str, says: &str| {
        let peer = Peer::polite_shell(&format!("read -r line; {answer}; exec sleep 600"));
        let mut adapter = peer.start();
        let answer = adapter.ask(request(), TIMEOUT);
        assert!(matches!(&answer, Answer::Gone(why) if why.contains(says)), "{answer:?}");
        assert!(adapter.given_up().is_some_and(|why| why.contains(says)));
        drop(adapter);
        peer.check_gone(1);
    };
    check(r#"echo '{"id":"1","error":"mine"}'"#, r#"as the same integer, not as "1""#);
    check(r#"echo '{"id":1.0,"error":"mine"}'"#, "as the same integer, not as 1.0");
    check("exec >&-", "closed its standard output");
}

#[test]
fn answers_to_earlier_requests_are_passed_over() {
    let answer = r#"read -r line; echo '{"id":7,"error":"late"}'; echo; echo '{"id":1,"error":"mine"}'; read -r line"#;
    let peer = Peer::polite_shell(answer);
    assert_eq!(peer.start().ask(request(), TIMEOUT), Answer::Line(json!({ "id": 1, "error": "mine" })));
}

#[test]
fn a_peer_that_never_reads_does_not_block_us() {
    let peer = Peer::shell(&format!("{HANDSHAKE}; exec sleep 600"));
    let mut adapter = peer.start();
    // Far more than a pipe holds.
    let mut large = request();
    large["bytes"] = "00".repeat(4 << 20).into();
    let deadline = Duration::from_millis(300);
    assert_eq!(adapter.ask(large, deadline), Answer::Hung(deadline));
    drop(adapter);
    peer.check_gone(1);
}

#[test]
fn a_missing_program_is_named() {
    let error = Peer::new(vec!["/no/such/adapter".to_owned()]).start_error();
    assert!(error.contains("starting /no/such/adapter") && error.contains("No such file"), "{error}");
    let error = Peer::new(Vec::new()).start_error();
    assert!(error.contains("the command is empty"), "{error}");
}

#[test]
fn who_gives_no_handshake_is_told_what_may_be_missing() {
    let peer = Peer::shell("exec sleep 600");
    let out = tempfile::tempdir().expect("there is a temporary folder");
    let mut suite = certifying(&peer, &out);
    let mut said = BufReader::new(suite.stderr.take().expect("it is piped")).lines().map_while(Result::ok);
    let hint = said.find(|line| line.contains("does it flush standard output after each line?"));
    assert!(hint.is_some_and(|line| line.contains("waiting 60 s for the handshake of sh")));
    signal(&suite, Signal::TERM);
    assert_eq!(suite.wait().expect("it is ours").code(), Some(3));
    assert!(said.any(|line| line.contains("no handshake: the run was interrupted")));
    peer.check_gone(1);
}

#[test]
fn what_is_no_handshake_is_an_error_that_says_so() {
    let check = |script: &str, says: &[&str]| {
        let peer = Peer::shell(script);
        let error = peer.start_error();
        assert!(says.iter().all(|text| error.contains(text)), "{error}");
        peer.check_gone(1);
    };
    check("read -r line; exit 7", &["no handshake: the process ended: exit status: 7"]);
    check("read -r line; echo hello; read -r line", &["no handshake", "not JSON"]);
    check("read -r line; echo '{}'; read -r line", &["invalid handshake"]);
    let shakes = |with: &str| {
        format!("read -r line; echo '{{\"protocol\":1,\"peer\":\"p\",\"version\":\"1\",{with}}}'; read -r line")
    };
    for range in ["0..4", "4-0", "", " 0-4", "0-99999", "-1"] {
        let script = shakes(&format!("\"supports\":{{\"M\":{{\"decode\":\"0-4\",\"encode\":\"{range}\"}}}}"));
        check(&script, &["supports.M.encode", &format!("{range:?} is not a version range")]);
    }
    for (with, says) in [
        (r#""supports":{"M":{"decode":3}}"#, "supports.M.decode: invalid type: integer `3`"),
        (r#""supports":{"M":{"decodes":"0-4"}}"#, "supports.M.decodes: unknown field"),
        (r#""operations":{"describe_configs":true}"#, "operations.describe_configs: invalid type"),
        (
            r#""operations":{"describe_configs":{"keys":"yes"}}"#,
            "operations.describe_configs: keys: \"yes\" is neither true nor false",
        ),
        (
            r#""operations":{"describe_configs":{"synonym":true}}"#,
            "operations.describe_configs: synonym: unknown field",
        ),
        (r#""operations":{"describe_configs":{"shows":"Value"}}"#, "operations.describe_configs: shows: invalid type"),
        (r#""language":"a\u001b[2J""#, "language has control characters"),
    ] {
        check(&shakes(with), &["invalid handshake", says][usize::from(with.contains("language"))..]);
    }
    check(&shakes(&format!("\"language\":\"{}\"", "x".repeat(1000))), &["language has over 200 bytes"]);
    check(
        r#"read -r line; echo '{"protocol":2,"peer":"p","version":"1"}'; read -r line"#,
        &["the adapter speaks protocol 2, not 1"],
    );
}

#[test]
#[ignore = "starts 500 processes"]
fn one_that_crashes_each_time_is_given_up() {
    let peer = Peer::polite_shell("read -r line; exit 1");
    let mut adapter = peer.start();
    for _ in 0..=Adapter::RESTARTS {
        assert!(matches!(adapter.ask(request(), TIMEOUT), Answer::Crashed(_)));
    }
    let answer = adapter.ask(request(), TIMEOUT);
    assert!(matches!(&answer, Answer::Gone(why) if why.contains(&Adapter::RESTARTS.to_string())), "{answer:?}");
    assert!(adapter.stop(), "there is nothing to stop");
    peer.check_gone(1 + Adapter::RESTARTS as usize);
}

#[test]
fn one_that_does_not_start_again_is_given_up_at_once() {
    let once = "[ $(wc -l < \"$PIDS\") -gt 1 ] && exit 9";
    let peer = Peer::shell(&format!("{once}; read -r line; {HANDSHAKE}; read -r line; exit 1"));
    let mut adapter = peer.start();
    assert!(matches!(adapter.ask(request(), TIMEOUT), Answer::Crashed(_)));
    for _ in 0..3 {
        let answer = adapter.ask(request(), TIMEOUT);
        let says = |why: &str| why.contains("could not be restarted") && why.contains("exit status: 9");
        assert!(matches!(&answer, Answer::Gone(why) if says(why)), "{answer:?}");
    }
    peer.check_gone(2);
}

#[test]
fn one_that_hangs_each_time_is_given_up_sooner() {
    let peer = Peer::polite_shell("exec sleep 600");
    let mut adapter = peer.start();
    let deadline = Duration::from_millis(10);
    for _ in 0..WaitsLeft::WAITS {
        assert_eq!(adapter.ask(request(), deadline), Answer::Hung(deadline));
    }
    let answer = adapter.ask(request(), deadline);
    let says = format!("given up after {} timeouts", WaitsLeft::WAITS);
    assert!(matches!(&answer, Answer::Gone(why) if why.contains(&says)), "{answer:?}");
    peer.check_gone(WaitsLeft::WAITS as usize);
}

#[test]
fn stopping_tells_status_0_from_others() {
    let peer = Peer::polite_shell("read -r line; exit 3");
    assert!(!peer.start().stop());
    peer.check_gone(1);
    // The peer ignores `stop` and EOF, so it is killed.
    let peer = Peer::polite_shell("trap '' TERM INT HUP; sleep 600");
    assert!(!peer.start().stop());
    peer.check_gone(1);
}

#[test]
fn what_a_peer_started_ends_with_it() {
    let peer = Peer::shell(&format!("sleep 600 & echo $! >> \"$PIDS\"; read -r line; {HANDSHAKE}; exec sleep 600"));
    let deadline = Duration::from_millis(200);
    assert_eq!(peer.start().ask(request(), deadline), Answer::Hung(deadline));
    peer.check_gone(2);
}

#[test]
fn what_a_crashed_peer_started_ends_too() {
    let peer = Peer::polite_shell("sleep 600 > /dev/null 2>&1 & echo $! >> \"$PIDS\"; read -r line; exit 1");
    let answer = peer.start().ask(request(), TIMEOUT);
    assert_eq!(answer, Answer::Crashed("exit status: 1".to_owned()));
    peer.check_gone(2);
}

/// Escapes its parent, process group, session and environment, and records its PID.
const RUNAWAY: &str = r#"( env -i setsid sh -c 'echo $$ >> "$0"; exec sleep 600' "$PIDS" > /dev/null 2>&1 & ); while [ $(($(wc -l < "$PIDS") % 2)) = 1 ]; do sleep 0.01; done"#;

#[test]
fn what_hides_from_us_ends_too() {
    let deadline = Duration::from_millis(200);
    let peer = Peer::shell(&format!("{RUNAWAY}; read -r line; {HANDSHAKE}; exec sleep 600"));
    assert_eq!(peer.start().ask(request(), deadline), Answer::Hung(deadline));
    peer.check_gone(2);
    // The same, but the process keeps its dead parent's output open.
    let held = RUNAWAY.replace("> /dev/null 2>&1", "");
    let peer = Peer::polite_shell(&format!("{held}; read -r line; exit 1"));
    assert_eq!(peer.start().ask(request(), TIMEOUT), Answer::Crashed("exit status: 1".to_owned()));
    peer.check_gone(2);
}

#[test]
fn what_the_systems_loader_says_is_not_taken_for_a_peer() {
    let out = tempfile::tempdir().expect("there is a temporary folder");
    let mut suite = Command::new(binary());
    suite.args(["certify", "codec", "--case", "codec/alter-configs-request/v2/smallest", "--out"]).arg(out.path());
    suite.arg("--").arg(binary()).args(["fake", "codec"]).env("LD_PRELOAD", "/nonexistent/library.so");
    let output = suite.output().expect("the binary runs");
    assert_eq!(output.status.code(), Some(0), "{output:?}");
}

#[test]
#[ignore = "keeps a core busy for seconds"]
fn one_that_attacks_its_supervisor_is_ended_too() {
    let trace = if cfg!(target_arch = "x86_64") { 101 } else { 117 };
    let attacks = [
        "kill -s KILL $PPID",
        "(while kill -s STOP $PPID; do :; done) & :",
        // The supervisor can no longer open files.
        "prlimit --pid $PPID --nofile=0:0",
        // PTRACE_ATTACH.
        &format!("exec perl -e 'syscall({trace}, 16, getppid, 0, 0); sleep 600'"),
    ];
    for attack in attacks {
        let peer = Peer::polite_shell(&format!("{RUNAWAY}; {attack}; exec sleep 600"));
        let out = tempfile::tempdir().expect("there is a temporary folder");
        // Run the suite as a separate process, because it adopts the orphans.
        let suite = certifying(&peer, &out);
        wait_until("it is there", || peer.begun() >= 2);
        signal(&suite, Signal::TERM);
        let output = suite.wait_with_output().expect("it is ours");
        assert_eq!(output.status.code(), Some(3), "{attack}: {output:?}");
        wait_until(&format!("nothing is left of {attack}"), || peer.running().is_empty());
    }
}

#[test]
fn one_that_forks_on_and_on_is_caught() {
    // Each process lives only briefly, in its own session. The chain stops by itself after a minute.
    let chain = r#"use POSIX; open(my $pids, ">", $ENV{PIDS} . ".chain"); my $end = time + 60;
        while (time < $end) { exit if fork; setsid; seek($pids, 0, 0); syswrite($pids, "$$ \n"); }"#;
    let peer =
        Peer::shell(&format!("perl -e '{chain}' > /dev/null 2>&1; read -r line; {HANDSHAKE}; read -r line; exit 1"));
    assert_eq!(peer.start().ask(request(), TIMEOUT), Answer::Crashed("exit status: 1".to_owned()));
    let last = || std::fs::read_to_string(peer.folder.path().join("pids.chain")).expect("it wrote its id");
    let (before, started) = (last(), Instant::now());
    while started.elapsed() < Duration::from_millis(50) {
        assert_eq!(before, last(), "it goes on");
    }
}

#[test]
fn one_that_joins_another_group_is_ended() {
    let peer = Peer::polite_shell("exec perl -e 'setpgrp(0, getpgrp(getppid())) or die $!; sleep 600'");
    let deadline = Duration::from_millis(500);
    assert_eq!(peer.start().ask(request(), deadline), Answer::Hung(deadline));
    peer.check_gone(1);
}

#[test]
fn a_peer_has_no_terminal_of_ours() {
    let peer = Peer::polite_shell("read -r line; echo $(ps -o sid= -o tty= -p $$) > \"$PIDS.session\"; exit 1");
    assert_eq!(peer.start().ask(request(), TIMEOUT), Answer::Crashed("exit status: 1".to_owned()));
    let noted = std::fs::read_to_string(peer.folder.path().join("pids.session")).expect("it noted its session");
    let (session, terminal) = noted.trim().split_once(' ').expect("it noted its terminal too");
    // A terminal belongs to one session. `getsid` panics in a PID namespace that does not hold our session's leader.
    let ours =
        Command::new("ps").args(["-o", "sid=", "-p", &std::process::id().to_string()]).output().expect("ps runs");
    let ours = String::from_utf8(ours.stdout).expect("it is a number");
    assert!(session != ours.trim() && terminal == "?", "{noted}, and ours is {ours}");
}

/// Starts a suite that certifies a peer.
fn certifying(peer: &Peer, out: &TempDir) -> Child {
    let mut suite = Command::new(binary());
    suite.args(["certify", "codec", "--out"]).arg(out.path()).arg("--").args(&peer.launch.command);
    suite.envs(&peer.launch.env).stdout(Stdio::null()).stderr(Stdio::piped()).spawn().expect("the binary runs")
}

fn signal(suite: &Child, signal: Signal) {
    rustix::process::kill_process(Pid::from_child(suite), signal).expect("it runs");
}

#[test]
fn a_peer_that_goes_on_talking_does_not_hold_up_an_interrupt() {
    // The first start is only for the handshake. The second gets a request.
    let ends = "read -r line; case $line in *stop*) exit 0 ;; esac";
    let peer = Peer::polite_shell(&format!("{ends}; touch \"$PIDS.asked.$$\"; while :; do echo; sleep 0.04; done"));
    for attempt in 0.. {
        let out = tempfile::tempdir().expect("there is a temporary folder");
        let suite = certifying(&peer, &out);
        wait_until("it is asked", || peer.files("pids.asked.") > attempt);
        signal(&suite, Signal::INT);
        let output = suite.wait_with_output().expect("it is ours");
        assert_eq!(output.status.code(), Some(3));
        peer.check_gone(2 * (attempt + 1));
        // On a busy machine the signal may arrive after the timeout.
        if String::from_utf8_lossy(&output.stderr).contains("the run was interrupted") {
            return;
        }
        assert!(attempt < 10, "{output:?}");
    }
}

#[test]
fn two_signals_at_once_are_one_wish() {
    // Behaves correctly until the first case.
    let script = r#"read -r line
        echo '{"protocol":1,"peer":"shell","version":"1","supports":{"AlterConfigsRequest":{"decode":"0-2"}}}'
        read -r line; echo '{"id":1,"unsupported":"no such message"}'; read -r line || exit 0; touch "$PIDS.asked"; sleep 600"#;
    let peer = Peer::shell(script);
    let out = tempfile::tempdir().expect("there is a temporary folder");
    let suite = certifying(&peer, &out);
    wait_until("it is asked a case", || peer.files("pids.asked") > 0);
    // Imitate `timeout`, which signals its child and then its group. Stopping the suite delivers both signals at once.
    [Signal::STOP, Signal::TERM, Signal::INT, Signal::CONT].into_iter().for_each(|one| signal(&suite, one));
    let output = suite.wait_with_output().expect("it is ours");
    assert_eq!(output.status.code(), Some(3), "{output:?}");
    assert!(out.path().join("index.html").is_file(), "there is a partial report");
    peer.check_gone(2);
}

#[test]
fn nothing_outlives_a_suite_that_is_killed() {
    let peer = Peer::polite_shell(&format!("{RUNAWAY}; read -r line; sleep 600"));
    let out = tempfile::tempdir().expect("there is a temporary folder");
    let mut suite = certifying(&peer, &out);
    // Each start records two PIDs.
    wait_until("it is started twice", || peer.begun() >= 3);
    suite.kill().and_then(|()| suite.wait()).expect("it is ours");
    wait_until("all processes are gone", || peer.running().is_empty());
}
