//! Runs that go wrong: `certify` against unusable adapters and brokers that exit, hang or restart, and `matrix` with no
//! runnable peer or a full disk. The brokers are small TCP servers in this file. Their bytes were written by hand from
//! the protocol guide.

use crate::{binary, close};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::process::{Command, Output, Stdio};
use std::sync::atomic::{AtomicU16, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use base::rows::{Class, Outcome, Results, Verdict};
use std::io::{Read as _, Write as _};

/// A server's reaction to a request.
enum Act {
    /// Answers ApiVersions, and supports only version 0.
    Answer,
    /// Sends these bytes.
    Send(Vec<u8>),
    /// Closes the connection.
    Close,
    /// Sends nothing and keeps the connection open.
    Silence,
    /// Closes the connection and the port. With a duration, it listens again after that time.
    End(Option<Duration>),
    /// The same, after a response.
    AnswerAndEnd(Option<Duration>),
}

/// A broker that handles one connection at a time.
struct Server {
    address: SocketAddr,
    /// Each received request, including its size.
    received: Arc<Mutex<Vec<Vec<u8>>>>,
}

impl Server {
    /// `act` is called with each request's zero-based index and frame.
    fn start(act: fn(usize, &[u8]) -> Act) -> Server {
        Server::start_losing(usize::MAX, act)
    }

    /// The same, but drops each connection whose one-based number is a multiple of `every`.
    fn start_losing(every: usize, act: fn(usize, &[u8]) -> Act) -> Server {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let address = listener.local_addr().unwrap();
        let received = Arc::new(Mutex::new(Vec::new()));
        let seen = received.clone();
        std::thread::spawn(move || {
            let mut listener = listener;
            while let Some(pause) = serve(listener, &seen, every, act) {
                std::thread::sleep(pause);
                // Somebody else may have the port for a moment.
                listener = loop {
                    match TcpListener::bind(address) {
                        Ok(listener) => break listener,
                        Err(_) => std::thread::sleep(Duration::from_millis(1)),
                    }
                };
            }
        });
        Server { address, received }
    }

    fn certify(&self, options: &[&str]) -> Certified {
        let address = self.address.to_string();
        // This server differs on this observed case, which would trigger an extra liveness check.
        let skip = ["--skip", "broker/api-versions/v0/ranges-hold-the-config-apis"];
        certify(&[&["broker", &address], &skip[..], options].concat(), &[])
    }

    fn last_received(&self) -> String {
        codec::hex(self.received.lock().unwrap().last().expect("it was asked"))
    }

    /// Asserts that the only finding is a crash on the last request received, and returns it.
    #[track_caller]
    fn the_crash<'c>(&self, certified: &'c Certified) -> &'c Outcome {
        assert_eq!(certified.code, Some(1), "{}", certified.said);
        let [crash] = certified.faults()[..] else { panic!("{:#?}", certified.faults()) };
        assert_eq!((crash.class, crash.severity), (Some(Class::Crash), Some(1)));
        assert_eq!(crash.sent.as_deref(), Some(&*self.last_received()));
        crash
    }
}

/// Serves until an action ends the server. Returns the delay before it restarts.
fn serve(
    listener: TcpListener,
    received: &Mutex<Vec<Vec<u8>>>,
    every: usize,
    act: fn(usize, &[u8]) -> Act,
) -> Option<Duration> {
    for connection in 1.. {
        let (mut stream, _) = listener.accept().unwrap();
        let mut size = [0; 4];
        while stream.read_exact(&mut size).is_ok() {
            let mut frame = size.to_vec();
            frame.resize(4 + usize::try_from(i32::from_be_bytes(size)).unwrap_or(0).min(1 << 20), 0);
            if stream.read_exact(&mut frame[4..]).is_err() {
                break;
            }
            let number = {
                let mut received = received.lock().unwrap();
                received.push(frame.clone());
                received.len() - 1
            };
            if connection % every == 0 {
                // Sometimes drop the connection in the middle of a response.
                let _ =
                    stream.write_all(if connection % every.saturating_mul(2) == 0 { &[0, 0, 0, 16, 0] } else { &[] });
                break;
            }
            // Size 16, the request's correlation id, an error code, and one API: 18, versions 0 to 0. A higher version
            // gets error 35, UNSUPPORTED_VERSION, in the same format.
            let answer = || {
                let error = if frame[6..8] == [0, 0] { 0 } else { 35 };
                let api = [0, 18, 0, 0, 0, 0];
                [&[0, 0, 0, 16], &frame[8..12], &[0, error, 0, 0, 0, 1], &api].concat()
            };
            // Keep serving if a client disconnects before its response.
            let bytes = match act(number, &frame) {
                Act::Answer => answer(),
                Act::Send(bytes) => bytes,
                Act::Silence => continue,
                Act::Close => break,
                Act::End(pause) => {
                    close(listener);
                    return pause;
                }
                Act::AnswerAndEnd(pause) => {
                    // Close the port first, so that the client cannot reconnect after the response.
                    close(listener);
                    let _ = stream.write_all(&answer());
                    return pause;
                }
            };
            if stream.write_all(&bytes).is_err() {
                break;
            }
        }
    }
    None
}

struct Certified {
    code: Option<i32>,
    said: String,
    printed: String,
    results: Option<Results>,
}

impl Certified {
    fn outcomes(&self) -> &[Outcome] {
        &self.results.as_ref().expect("there are results").outcomes
    }

    fn faults(&self) -> Vec<&Outcome> {
        self.outcomes().iter().filter(|outcome| outcome.verdict == Verdict::Fail).collect()
    }

    fn not_run(&self, beginning: &str) -> usize {
        let begins = |outcome: &&Outcome| outcome.detail.as_ref().is_some_and(|detail| detail.starts_with(beginning));
        self.outcomes().iter().filter(|outcome| outcome.verdict == Verdict::NotRun).filter(begins).count()
    }
}

fn certify(arguments: &[&str], adapter: &[&str]) -> Certified {
    certify_into(tempfile::tempdir().expect("there is a temporary folder").path(), arguments, adapter)
}

fn certify_into(out: &Path, arguments: &[&str], adapter: &[&str]) -> Certified {
    let output = run(arguments, out, adapter);
    let text = std::fs::read_to_string(out.join("results.jsonl")).ok();
    Certified {
        printed: String::from_utf8_lossy(&output.stdout).into_owned(),
        code: output.status.code(),
        said: String::from_utf8_lossy(&output.stderr).into_owned(),
        results: text.map(|text| Results::from_jsonl(text.as_bytes()).unwrap()),
    }
}

fn run(arguments: &[&str], out: &Path, adapter: &[&str]) -> Output {
    let mut command = Command::new(binary());
    // Keep the cleanup journal out of the user's home.
    let state = tempfile::tempdir().unwrap();
    command.arg("certify").args(arguments).arg("--out").arg(out).env("XDG_STATE_HOME", state.path());
    if !adapter.is_empty() {
        command.arg("--").args(adapter);
    }
    command.output().expect("the binary runs")
}

#[test]
fn a_mistyped_message_of_a_handshake_is_told() {
    let supports = r#""DescribeConfigRequest":{"decode":"0-4"},"MetadataRequest":{"decode":"0-1"}"#;
    let script = format!(
        r#"read -r line; echo '{{"id":1,"protocol":1,"peer":"p","version":"1","supports":{{{supports}}}}}'; cat >/dev/null"#
    );
    let certified = certify(&["codec", "--case", "codec/metadata-request/*"], &["sh", "-c", &script]);
    let told = "the suite does not know: DescribeConfigRequest (nearest: DescribeConfigsRequest)\n";
    assert!(certified.said.contains(told), "{}", certified.said);
}

/// Enough cases to observe a broker across several of them.
const SOME: [&str; 2] = ["--case", "broker/{api-versions,describe-configs,metadata}/v*/*"];

/// The first request of the third case. Request 0 is the initial contact with the broker.
const IN_A_CASE: usize = 3;

#[test]
fn a_broker_that_ends_within_a_case_crashed_and_the_rest_is_not_run() {
    let server = Server::start(|number, _| if number < IN_A_CASE { Act::Answer } else { Act::End(None) });
    let certified = server.certify(&[]);
    let crash = server.the_crash(&certified);
    assert!(crash.detail.as_ref().unwrap().contains("no longer accepts connections"), "{crash:?}");
    let gone = certified.not_run("the broker is gone: the broker no longer accepts connections");
    assert!(gone > 0);
    let without_consent = certified.not_run("requires --allow-");
    let not_run = certified.not_run("");
    assert_eq!(gone + without_consent, not_run);
    let listed = certified.printed.lines().filter_map(|line| line.trim().split_once("  requires --allow-"));
    assert_eq!(
        listed.map(|(count, _)| count.parse::<usize>().unwrap()).sum::<usize>(),
        without_consent,
        "{}",
        certified.printed
    );
}

#[test]
fn a_broker_that_ends_between_two_cases_crashed_by_what_was_sent_last() {
    let server = Server::start(|number, _| if number < IN_A_CASE { Act::Answer } else { Act::AnswerAndEnd(None) });
    let certified = server.certify(&[]);
    let crash = server.the_crash(&certified);
    let detail = crash.detail.as_ref().unwrap();
    assert!(detail.contains("last sent: broker/api-versions/v0/") && !detail.contains(&crash.case), "{crash:?}");
    assert!(certified.not_run("the broker is gone") > 0);
}

#[test]
fn a_broker_that_ends_once_it_was_met_crashed_by_the_suites_own_request() {
    let server = Server::start(|_, _| Act::AnswerAndEnd(None));
    let certified = server.certify(&[]);
    let crash = server.the_crash(&certified);
    assert!(crash.detail.as_ref().unwrap().contains("the suite's own request, ApiVersions version 0"), "{crash:?}");
}

#[test]
fn a_connection_that_is_lost_once_is_no_fault() {
    let verdicts = |certified: &Certified, verdict| {
        certified.outcomes().iter().filter(|outcome| outcome.verdict == verdict).cloned().collect::<Vec<_>>()
    };
    let honest = Server::start(|_, _| Act::Answer).certify(&SOME);
    let one = Server::start(|number, _| if number == IN_A_CASE { Act::Close } else { Act::Answer }).certify(&SOME);
    let bad = [2, 3].map(|every| Server::start_losing(every, |_, _| Act::Answer).certify(&SOME));
    for (certified, least) in std::iter::once((one, 1)).chain(bad.map(|certified| (certified, 2))) {
        assert_eq!((certified.code, certified.faults().len()), (Some(0), 0), "{}", certified.said);
        assert_eq!(certified.not_run("the broker is gone"), 0);
        let flaky = verdicts(&certified, Verdict::Flaky);
        assert!(flaky.len() >= least, "{flaky:#?}");
        for outcome in &flaky {
            let first = outcome.first.as_ref().expect("both judgements are kept");
            assert_eq!(first.class, Some(Class::Closed), "{outcome:?}");
        }
        // A check whose precondition is not met may lose its connection too.
        let unsupported = verdicts(&honest, Verdict::Unsupported);
        let with_verdict = flaky.iter().filter(|one| unsupported.iter().all(|other| other.case != one.case));
        let passed = verdicts(&certified, Verdict::Pass).len() + with_verdict.count();
        assert_eq!(passed, verdicts(&honest, Verdict::Pass).len());
    }
}

#[test]
fn an_interrupt_is_heard_while_a_broker_says_nothing() {
    let server = Server::start(|number, _| if number == 0 { Act::Answer } else { Act::Silence });
    let out = tempfile::tempdir().unwrap();
    // Use the longest timeout that a case can set.
    std::fs::create_dir(out.path().join("broker")).unwrap();
    let patient = r#"{ "api": "ApiVersions", "cases": [{ "id": "patient", "versions": "0", "level": "must",
        "cite": ["KIP-35"], "requires": "ApiVersions is answered within a minute.",
        "steps": [{ "send": {}, "expect": { "ErrorCode": 0 }, "deadline_ms": 60000 }] }] }"#;
    std::fs::write(out.path().join("broker/patient.json"), patient).unwrap();
    let mut command = Command::new(binary());
    command.args(["certify", "broker", &server.address.to_string(), "--case", "broker/api-versions/v0/patient"]);
    command.arg("--vectors").arg(out.path()).arg("--out").arg(out.path());
    let run = command.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    let deadline = Instant::now() + Duration::from_secs(60);
    while server.received.lock().unwrap().len() < 2 && Instant::now() < deadline {
        std::thread::sleep(Duration::from_millis(10));
    }
    let pid = rustix::process::Pid::from_raw(i32::try_from(run.id()).unwrap()).unwrap();
    rustix::process::kill_process(pid, rustix::process::Signal::TERM).unwrap();
    let asked = Instant::now();
    let output = run.wait_with_output().unwrap();
    // This takes three seconds on an idle machine.
    assert!(asked.elapsed() < Duration::from_secs(40), "{:?}", asked.elapsed());
    let said = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(3), "{said}");
    let results = Results::from_jsonl(&*std::fs::read(out.path().join("results.jsonl")).unwrap()).unwrap();
    assert!(results.run.partial, "{said}");
    assert!(results.outcomes.iter().all(|outcome| outcome.verdict != Verdict::Fail), "{:#?}", results.outcomes);
}

/// The password of a keystore, which the suite has never heard of, and the same in hex and in base64.
const PASSWORD: [&str; 3] = ["open-sesame-42", "6f70656e2d736573616d652d3432", "b3Blbi1zZXNhbWUtNDI="];

/// DescribeConfigs 1 for node 7 returns error 42 with a password in the message. If `shown`, the password is also the
/// value of a non-sensitive config and of a synonym.
fn leaks(request: &[u8], shown: bool) -> Act {
    advertise(&[[18, 0], [METADATA, 1], [32, 1]], request, |key, request| {
        if key == METADATA {
            let broker = [0, 0, 0, 7, 0, 1, b'a', 0, 0, 0, 1, 0xff, 0xff];
            return frame(request, &[&[0, 0, 0, 1], &broker[..], &[0, 0, 0, 7, 0, 0, 0, 0]].concat());
        }
        let text = |text: &str| [&u16::try_from(text.len()).unwrap().to_be_bytes(), text.as_bytes()].concat();
        let (name, value) = (text("ssl.keystore.password"), text(PASSWORD[0]));
        let message = text(&format!("{}, {} and {} are wrong", PASSWORD[0], PASSWORD[1], PASSWORD[2]));
        // No throttle time, one result.
        let start = [&[0, 0, 0, 0, 0, 0, 0, 1, 0, 42][..], &message, &[4, 0, 1, b'7', 0, 0, 0, shown.into()]].concat();
        let entry = [&name[..], &value, &[0, 4, 0, 0, 0, 0, 1], &name, &value, &[4]].concat();
        frame(request, &[start, if shown { entry } else { Vec::new() }].concat())
    })
}

#[test]
fn a_password_that_a_broker_shows_is_in_no_file_of_the_report() {
    let server = Server::start(|_, request| leaks(request, true));
    let out = tempfile::tempdir().unwrap();
    let output = run(&["broker", &server.address.to_string(), "--case", OF_THE_BROKER], out.path(), &[]);
    assert_eq!(output.status.code(), Some(1), "{}", String::from_utf8_lossy(&output.stderr));
    for name in ["results.jsonl", "index.html", "junit.xml", "matrix.md", "matrix.json"] {
        let text = std::fs::read_to_string(out.path().join(name)).unwrap();
        for form in PASSWORD.map(|form| form.trim_end_matches('=')) {
            assert!(!text.contains(form), "{name} has {form}");
            assert!(!text.contains(&codec::hex(form.as_bytes())), "{name} has {form} in hex");
        }
    }
    let results = Results::from_jsonl(&*std::fs::read(out.path().join("results.jsonl")).unwrap()).unwrap();
    let shown = results.outcomes[0].got.as_ref().unwrap()["frame"].as_str().unwrap();
    let blank = codec::hex("*".repeat(PASSWORD[0].len()).as_bytes());
    assert!(shown.contains(&codec::hex(b"ssl.keystore.password")) && shown.contains(&blank), "{shown}");
}

#[test]
fn a_password_that_is_known_late_is_in_no_row_of_a_killed_run() {
    // Some cases finish before the suite learns that the value is a secret, and some after. Each runs twice.
    const SILENT: usize = 28;
    let server = Server::start(|number, request| match number {
        SILENT.. => Act::Silence,
        _ => leaks(request, number >= SILENT / 2),
    });
    let out = tempfile::tempdir().unwrap();
    let mut command = Command::new(binary());
    command.args(["certify", "broker", &server.address.to_string(), "--case", "broker/describe-configs/v1/broker-*"]);
    let mut run = command.arg("--out").arg(out.path()).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    while server.received.lock().unwrap().len() <= SILENT {
        assert!(run.try_wait().unwrap().is_none(), "it ended before");
        std::thread::sleep(Duration::from_millis(10));
    }
    run.kill().and_then(|()| run.wait()).unwrap();
    let rows = std::fs::read_to_string(out.path().join("results.jsonl")).unwrap();
    assert!(Results::from_jsonl(rows.as_bytes()).unwrap().outcomes.len() > 2, "{rows}");
    for form in PASSWORD {
        assert!(!rows.contains(form) && !rows.contains(&codec::hex(form.as_bytes())), "{form}: {rows}");
    }
}

#[test]
fn no_broker_keeps_us_busy_with_a_login() {
    let server = Server::start(|_, request| {
        const SASL_HANDSHAKE: u8 = 17;
        const API_VERSIONS: u8 = 18;
        // Both responses are an error code and an empty list.
        if [SASL_HANDSHAKE, API_VERSIONS].contains(&request[5]) {
            return frame(request, &[0; 6]);
        }
        // Skip the header (with a 13-byte client id) and a length to get `n,,n=me,r=NONCE`.
        let first = String::from_utf8_lossy(&request[27 + 4..]).into_owned();
        let nonce = first.rsplit("r=").next().unwrap();
        let challenge = format!("r={nonce}0,s=c2FsdA==,i=4294967295");
        let length = u32::try_from(challenge.len()).unwrap().to_be_bytes();
        frame(request, &[&[0, 0, 0xff, 0xff], &length[..], challenge.as_bytes()].concat())
    });
    let folder = tempfile::tempdir().unwrap();
    let password = folder.path().join("password");
    std::fs::write(&password, "hunter2").unwrap();
    let password = password.to_str().unwrap();
    let certified = server.certify(&["--sasl", "scram-sha-256", "--user", "me", "--password-file", password]);
    let says = "the broker asks for 4294967295 SCRAM iterations";
    assert!(certified.code == Some(3) && certified.said.contains(says), "{}", certified.said);
}

#[test]
fn a_password_that_a_broker_quotes_in_its_refusal_is_not_shown() {
    const MESSAGE: &[u8] = b"no: open-sesame-42";
    let server = Server::start(|_, request| {
        const SASL_HANDSHAKE: u8 = 17;
        if request[5] == SASL_HANDSHAKE {
            return frame(request, &[0; 6]);
        }
        // SASL_AUTHENTICATION_FAILED, its message, and no bytes.
        let length = u8::try_from(MESSAGE.len()).unwrap();
        frame(request, &[&[0, 58, 0, length], MESSAGE, &[0; 4]].concat())
    });
    let folder = tempfile::tempdir().unwrap();
    let password = folder.path().join("password");
    std::fs::write(&password, PASSWORD[0]).unwrap();
    let password = password.to_str().unwrap();
    let certified = server.certify(&["--sasl", "plain", "--user", "me", "--password-file", password]);
    assert!(certified.code == Some(3) && certified.said.contains("error 58: no: ****"), "{}", certified.said);
    assert!(!certified.said.contains(PASSWORD[0]), "{}", certified.said);
}

#[test]
#[ignore = "waits for several timeouts"]
fn a_broker_that_accepts_a_connection_late_is_waited_for() {
    const PAUSE: Duration = Duration::from_millis(500);
    let always = Server::start(|_, _| Act::Answer).certify(&[]);
    assert_eq!(always.code, Some(0), "{}", always.said);
    let server = Server::start(|number, _| match number {
        IN_A_CASE => Act::AnswerAndEnd(Some(PAUSE)),
        _ => Act::Answer,
    });
    let verdicts = |certified: &Certified| {
        certified.outcomes().iter().map(|outcome| (outcome.case.clone(), outcome.verdict)).collect::<Vec<_>>()
    };
    let certified = server.certify(&[]);
    assert_eq!((certified.code, verdicts(&certified)), (Some(0), verdicts(&always)), "{}", certified.said);
}

#[test]
fn a_broker_that_is_started_again_after_it_ended_crashed_and_is_judged_on() {
    // This server exits when it receives only a negative frame size.
    let server = Server::start(|_, frame| {
        if frame == [0xff, 0xff, 0xff, 0xff] { Act::End(Some(Duration::from_secs(2))) } else { Act::Answer }
    });
    let case = |slug: &str| format!("broker/api-versions/v0/{slug}");
    let (negative, answered) = (case("frame-size-negative"), case("null-client-id"));
    let certified = server.certify(&["--allow-hostile", "--case", &negative, "--case", &answered]);
    assert_eq!(certified.code, Some(1), "{}", certified.said);
    let outcome = |id: &str| certified.outcomes().iter().find(|outcome| outcome.case == id).unwrap();
    let crash = outcome(&negative);
    assert_eq!(
        (crash.verdict, crash.class, crash.sent.as_deref()),
        (Verdict::Fail, Some(Class::Crash), Some("ffffffff"))
    );
    assert!(crash.detail.as_ref().unwrap().contains("was restarted"), "{crash:?}");
    assert_eq!(outcome(&answered).verdict, Verdict::Pass);
}

#[test]
fn what_anybody_may_ask_is_asked_before_what_is_hostile() {
    // Exits on a negative version.
    let server = Server::start(|_, frame| match frame.get(6..8) {
        Some([0xff, 0xff]) => Act::End(None),
        _ => Act::Answer,
    });
    let certified = server.certify(&["--allow-hostile", "--case", "broker/api-versions/v0/*"]);
    assert_eq!(certified.faults().first().unwrap().class, Some(Class::Crash), "{}", certified.said);
    assert!(certified.not_run("the broker is gone") > 0);
    let gentle = Server::start(|_, _| Act::Answer).certify(&["--case", "broker/api-versions/v0/*"]);
    for outcome in gentle.outcomes().iter().filter(|outcome| outcome.verdict != Verdict::NotRun) {
        let now = certified.outcomes().iter().find(|now| now.case == outcome.case).unwrap();
        assert_eq!(now.verdict, outcome.verdict, "{now:?}");
    }
}

#[test]
#[ignore = "waits for several timeouts"]
fn a_broker_that_answers_no_more_hangs_and_the_rest_is_not_run() {
    let server = Server::start(|number, _| if number < IN_A_CASE { Act::Answer } else { Act::Silence });
    let certified = server.certify(&[]);
    assert_eq!(certified.code, Some(1), "{}", certified.said);
    let faults = certified.faults();
    let [hang] = faults.as_slice() else { panic!("{faults:#?}") };
    assert_eq!((hang.class, hang.severity), (Some(Class::Hang), Some(1)));
    assert!(certified.not_run("the broker is gone: the broker no longer answers ApiVersions on") > 0);
}

/// A frame with the correlation id of `request`.
fn frame(request: &[u8], rest: &[u8]) -> Act {
    let size = u32::try_from(4 + rest.len()).unwrap().to_be_bytes();
    Act::Send([&size, &request[8..12], rest].concat())
}

/// Advertises these API keys, each with one version. Passes the key and frame of any other request to `other`.
fn advertise(apis: &[[u8; 2]], request: &[u8], other: impl Fn(u8, &[u8]) -> Act) -> Act {
    if request[5] != 18 {
        return other(request[5], request);
    }
    let entries = apis.iter().flat_map(|&[key, version]| [0, key, 0, version, 0, version]);
    let count = [0, 0, 0, 0, 0, u8::try_from(apis.len()).unwrap()];
    frame(request, &count.into_iter().chain(entries).collect::<Vec<u8>>())
}

const METADATA: u8 = 3;
const CREATE_TOPICS: u8 = 19;
/// A count with no elements after it.
const UNREADABLE: [u8; 4] = [0x7f, 0xff, 0xff, 0xff];

/// Runs one case, and checks that it fails or differs because of its setup request, which has this API key.
#[track_caller]
fn check_not_answered(act: fn(usize, &[u8]) -> Act, case: &str, key: u8, verdict: Verdict, class: Class) {
    let server = Server::start(act);
    let certified = server.certify(&["--case", case, "--allow-writes"]);
    let [outcome] = certified.outcomes() else { panic!("{:#?}", certified.outcomes()) };
    assert_eq!((outcome.verdict, outcome.class), (verdict, Some(class)), "{outcome:#?}");
    assert_eq!(certified.code, Some(i32::from(verdict == Verdict::Fail)), "{}", certified.said);
    let sent = outcome.sent.as_ref().unwrap();
    let requests = server.received.lock().unwrap().iter().map(|frame| codec::hex(frame)).collect::<Vec<_>>();
    assert!(sent[8..12] == format!("{key:04x}") && requests.contains(sent), "{outcome:#?}");
    let api = if key == METADATA { "Metadata" } else { "CreateTopics" };
    assert!(outcome.detail.as_ref().unwrap().contains(&format!("{api} version ")), "{outcome:#?}");
    assert!(outcome.want.is_some() && outcome.got.is_some(), "{outcome:#?}");
}

/// Metadata 1, whose response begins with a count of brokers, and DescribeConfigs 1, which is never reached.
fn metadata(request: &[u8], answer: impl Fn(&[u8]) -> Act) -> Act {
    advertise(&[[18, 0], [METADATA, 1], [32, 1]], request, |key, request| match key {
        METADATA => answer(request),
        _ => Act::Close,
    })
}

/// A `must` case and an `observed` case. Both describe the broker itself.
const OF_THE_BROKER: &str = "broker/describe-configs/v1/broker-all-keys";
const OF_THE_BROKER_OBSERVED: &str = "broker/describe-configs/v1/broker-each-config-once";

#[test]
#[ignore = "minutes, unless built with --release"]
fn slow_a_broker_of_the_largest_answers_takes_bounded_memory() {
    const APIS: u32 = 2_700_000;
    let server = Server::start(|_, request| {
        // The ApiVersions entry, repeated to fill nearly 16 MiB.
        let apis = [0, 18, 0, 0, 0, 0].repeat(APIS as usize);
        frame(request, &[&[0, 0][..], &APIS.to_be_bytes(), &apis].concat())
    });
    let out = tempfile::tempdir().unwrap();
    let mut command = crate::capped::capped(748, None);
    command.args(["certify", "broker", &server.address.to_string(), "--case", "broker/api-versions/v0/each-api-once"]);
    command.arg("--out").arg(out.path());
    // Each arena takes address space that is never used.
    let output = command.env("MALLOC_ARENA_MAX", "1").output().unwrap();
    assert_eq!(output.status.code(), Some(0), "{}", String::from_utf8_lossy(&output.stderr));
    let results = Results::from_jsonl(&*std::fs::read(out.path().join("results.jsonl")).unwrap()).unwrap();
    assert_eq!(results.outcomes[0].verdict, Verdict::Differs, "{results:?}");
}

#[test]
#[ignore = "waits for several timeouts"]
fn metadata_that_is_not_answered_fails_the_cases_that_stand_on_it() {
    let check = |act, class| check_not_answered(act, OF_THE_BROKER, METADATA, Verdict::Fail, class);
    check(|_, request| metadata(request, |request| frame(request, &UNREADABLE)), Class::WrongBytes);
    check(|_, request| metadata(request, |_| Act::Send(vec![0xff; 64])), Class::WrongBytes);
    check(|_, request| metadata(request, |_| Act::Close), Class::Closed);
    check(|_, request| metadata(request, |_| Act::Silence), Class::NoAnswer);
    // A wrong correlation id. The response is otherwise well-formed, but lists no brokers.
    check(|_, request| metadata(request, |_| frame(&[1; 12], &[0; 12])), Class::WrongAnswer);
    check(|_, request| metadata(request, |request| frame(request, &[0; 12])), Class::WrongAnswer);
}

#[test]
fn metadata_that_is_not_answered_fails_even_where_the_case_is_observed() {
    let check = |act, verdict, class| check_not_answered(act, OF_THE_BROKER_OBSERVED, METADATA, verdict, class);
    check(|_, request| metadata(request, |_| Act::Close), Verdict::Fail, Class::Closed);
    check(|_, request| metadata(request, |request| frame(request, &UNREADABLE)), Verdict::Fail, Class::WrongBytes);
}

#[test]
fn what_a_broker_advertises_is_judged_where_it_cannot_be_read() {
    // A response that is truncated in its API count, and a response to a request that was never sent.
    let check = |answer: fn(usize, &[u8]) -> Act, class| {
        let certified = Server::start(answer).certify(&SOME);
        assert_eq!(certified.code, Some(1), "{}", certified.said);
        let faults = certified.faults();
        let right = |fault: &&Outcome| fault.class == Some(class) && fault.case.starts_with("broker/api-versions/v0/");
        assert!(!faults.is_empty() && faults.iter().all(right), "{faults:#?}");
        assert!(certified.not_run("the broker's supported versions are unknown: ") > 50);
    };
    check(|_, request| frame(request, &[0, 0, 0, 0]), Class::WrongBytes);
    check(|_, _| frame(&[1; 12], &[0, 0, 0, 0, 0, 0]), Class::WrongAnswer);
    // A server that speaks another protocol cannot be judged.
    let server = Server::start(|_, _| Act::Send(b"HTTP/1.1 400 Bad Request\r\n\r\n".to_vec()));
    let certified = server.certify(&[]);
    assert_eq!(certified.code, Some(3), "{}", certified.said);
}

#[test]
fn metadata_that_is_refused_is_no_fault() {
    // Version 13, the first with a top-level error code: 29, with no brokers or topics.
    let server = Server::start(|_, request| {
        advertise(&[[18, 0], [METADATA, 13], [32, 1]], request, |_, request| {
            frame(request, &[0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 1, 0, 29, 0])
        })
    });
    let refused = server.certify(&["--case", OF_THE_BROKER]);
    assert_eq!(refused.not_run("the broker's node id is not known: Metadata returned error 29"), 1);
    assert_eq!(refused.code, Some(3), "{}", refused.said);
    let server = Server::start(|_, request| advertise(&[[18, 0], [32, 1]], request, |_, _| Act::Close));
    let lacking = server.certify(&["--case", OF_THE_BROKER]);
    assert_eq!(lacking.outcomes()[0].verdict, Verdict::Unsupported, "{:?}", lacking.outcomes()[0]);
}

/// The port of the server in the test below.
static ITS_PORT: AtomicU16 = AtomicU16::new(0);

/// Metadata 1 lists node 3 at port 2 and node 7 at `port` under unresolvable names (id, host, port, no rack), a
/// controller and no topics. DescribeConfigs 1 returns error 42, except for node 7.
fn one_of_two(request: &[u8], port: u16) -> Act {
    advertise(&[[18, 0], [METADATA, 1], [32, 1]], request, |key, request| {
        if key == METADATA {
            let broker = |id: u8, port: u16| {
                let [high, low] = port.to_be_bytes();
                [0, 0, 0, id, 0, 3, b'a', b'.', b'b' + id, 0, 0, high, low, 0xff, 0xff]
            };
            let brokers = [broker(3, 2), broker(7, port)].concat();
            return frame(request, &[&[0, 0, 0, 2], &brokers[..], &[0, 0, 0, 3, 0, 0, 0, 0]].concat());
        }
        // Skip the header (with a 13-byte client id), a count and a type. The response echoes the name.
        let name = &request[27 + 5..];
        let name = &name[..2 + usize::from(name[1])];
        // Name, value, read-only, source, sensitive, no synonyms.
        let config = [0, 1, b'a', 0, 1, b'b', 0, 5, 0, 0, 0, 0, 0];
        let (error, configs) = match name {
            [0, 1, b'7'] => (0, [&[0, 0, 0, 1], &config[..]].concat()),
            _ => (42, vec![0; 4]),
        };
        // No throttle time; one result: the error, no message, the type.
        let result = [&[0, 0, 0, 0, 0, 0, 0, 1, 0, error, 0xff, 0xff, 4], name].concat();
        frame(request, &[result, configs].concat())
    })
}

#[test]
fn a_broker_of_several_is_told_by_its_port_and_not_judged_for_another() {
    let found = Server::start(|_, request| one_of_two(request, ITS_PORT.load(Ordering::Relaxed)));
    ITS_PORT.store(found.address.port(), Ordering::Relaxed);
    let certified = found.certify(&["--case", OF_THE_BROKER]);
    assert_eq!(certified.outcomes()[0].verdict, Verdict::Pass, "{:?}", certified.outcomes());

    let mapped = Server::start(|_, request| one_of_two(request, 1));
    let certified = mapped.certify(&["--case", OF_THE_BROKER]);
    let why = "the broker's node id is not known: Metadata lists 2 brokers, but none clearly matches ";
    assert_eq!((certified.not_run(why), certified.code), (1, Some(3)), "{:?}", certified.outcomes());
    // The suite can still pick an unused node id.
    let certified = mapped.certify(&["--case", "broker/describe-configs/v1/other-broker-is-an-error"]);
    assert_eq!(certified.outcomes()[0].verdict, Verdict::Pass, "{:?}", certified.outcomes());
}

/// CreateTopics 0, whose response begins with a count of topics, and the APIs of the case, which are never reached.
fn create_topics(request: &[u8], answer: impl Fn(&[u8]) -> Act) -> Act {
    advertise(&[[18, 0], [CREATE_TOPICS, 0], [32, 0], [33, 0]], request, |key, request| match key {
        CREATE_TOPICS => answer(request),
        _ => Act::Close,
    })
}

const OF_A_TOPIC: &str = "broker/alter-configs/v0/alter-then-describe";

#[test]
fn a_scratch_topic_that_is_not_answered_fails_the_cases_that_stand_on_it() {
    let check = |act, class| check_not_answered(act, OF_A_TOPIC, CREATE_TOPICS, Verdict::Fail, class);
    check(|_, request| create_topics(request, |request| frame(request, &UNREADABLE)), Class::WrongBytes);
    check(|_, request| create_topics(request, |_| Act::Close), Class::Closed);
    check(|_, request| create_topics(request, |_| Act::Silence), Class::NoAnswer);
    check(|_, request| create_topics(request, |request| frame(request, &[0; 4])), Class::WrongAnswer);
}

#[test]
fn a_scratch_topic_that_is_refused_is_no_fault() {
    let server = Server::start(|_, request| {
        create_topics(request, |request| {
            // Skip the header (with a 13-byte client id) and a count. The response echoes the name.
            let name = &request[27 + 4..];
            let name = &name[..2 + usize::from(name[1])];
            frame(request, &[&[0, 0, 0, 1], name, &[0, 29]].concat())
        })
    });
    let refused = server.certify(&["--case", OF_A_TOPIC, "--allow-writes"]);
    let why = "the scratch topic could not be created: CreateTopics returned error 29";
    assert_eq!((refused.not_run(why), refused.code), (1, Some(3)), "{:?}", refused.outcomes());
    assert_eq!(refused.outcomes()[0].blocked_by, Some(29));
}

#[test]
fn what_is_denied_to_the_suite_is_not_judged() {
    // DescribeConfigs 1 denies everything: 31, the type and name repeated.
    let act = |_: usize, request: &[u8]| {
        advertise(&[[18, 0], [32, 1]], request, |_, request| {
            let name = &request[27 + 5..];
            let name = &name[..2 + usize::from(name[1])];
            let result = [&[0, 0, 0, 0, 0, 0, 0, 1, 0, 31, 0xff, 0xff, request[31]], name].concat();
            frame(request, &[&result[..], &[0; 4]].concat())
        })
    };
    // These cases expect success (must), a specific code (should), and any error (must).
    let cases = ["cluster-wide-broker-default", "unknown-topic", "unknown-topic-is-an-error"];
    for case in cases.map(|case| format!("broker/describe-configs/v1/{case}")) {
        let certified = Server::start(act).certify(&["--case", &case]);
        let why = "error 31 CLUSTER_AUTHORIZATION_FAILED: the broker denied access";
        assert_eq!((certified.not_run(why), certified.code), (1, Some(3)), "{:?}", certified.outcomes());
        assert_eq!(certified.outcomes()[0].blocked_by, Some(31));
    }
    let judged = ["--case", "broker/api-versions/v0/answered", "--case", "broker/describe-configs/v1/unknown-topic"];
    let certified = Server::start(act).certify(&judged);
    assert_eq!(certified.code, Some(0), "{}", certified.said);
    assert!(
        certified.printed.contains("1 check did not run:") && certified.printed.contains("the broker denied access: "),
        "{}",
        certified.printed
    );
}

/// DescribeConfigs 1 of node 7: num.io.threads with that value and source, not sensitive, whose one synonym has "8" and
/// source 5.
fn with_synonym(request: &[u8], value: u8, source: u8) -> Act {
    advertise(&[[18, 0], [METADATA, 1], [32, 1]], request, |key, request| {
        if key == METADATA {
            let broker = [0, 0, 0, 7, 0, 1, b'a', 0, 0, 0, 1, 0xff, 0xff];
            return frame(request, &[&[0, 0, 0, 1], &broker[..], &[0, 0, 0, 7, 0, 0, 0, 0]].concat());
        }
        let name = [&[0, 14][..], b"num.io.threads"].concat();
        let result = [0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0xff, 0xff, 4, 0, 1, b'7', 0, 0, 0, 1];
        let entry = [0, 1, value, 0, source, 0, 0, 0, 0, 1];
        frame(request, &[&result[..], &name, &entry, &name, &[0, 1, b'8', 5]].concat())
    })
}

#[test]
fn an_entry_against_its_own_synonyms_fails() {
    let judge = |act: fn(usize, &[u8]) -> Act| {
        let case = "broker/describe-configs/v1/broker-values-are-those-of-their-synonyms";
        let certified = Server::start(act).certify(&["--case", case]);
        (certified.outcomes()[0].verdict, certified.outcomes()[0].class)
    };
    assert_eq!(judge(|_, request| with_synonym(request, b'8', 5)), (Verdict::Pass, None));
    let fail = (Verdict::Fail, Some(Class::WrongValue));
    assert_eq!(judge(|_, request| with_synonym(request, b'9', 5)), fail);
    assert_eq!(judge(|_, request| with_synonym(request, b'8', 4)), fail);
}

#[test]
fn ranges_that_contradict_each_other_fail() {
    let judge = |act: fn(usize, &[u8]) -> Act, case: &str| {
        let certified = Server::start(act).certify(&["--case", case]);
        certified.outcomes()[0].verdict
    };
    // Advertises ApiVersions, and AlterConfigs with a range that may be valid, reversed or negative.
    fn ranges(request: &[u8], lowest: i8, highest: u8) -> Act {
        let [high, low] = i16::from(lowest).to_be_bytes();
        frame(request, &[0, 0, 0, 0, 0, 2, 0, 18, 0, 0, 0, 0, 0, 33, high, low, 0, highest])
    }
    const ORDER: &str = "broker/api-versions/v0/ranges-are-in-order";
    assert_eq!(judge(|_, request| ranges(request, 1, 2), ORDER), Verdict::Pass);
    assert_eq!(judge(|_, request| ranges(request, 3, 1), ORDER), Verdict::Fail);
    assert_eq!(judge(|_, request| ranges(request, -1, 1), ORDER), Verdict::Fail);

    // Supports ApiVersions 0 and 1. Version 1 adds a throttle time, and may advertise a different range.
    fn at_both(request: &[u8], highest_in_1: u8, throttle: u8) -> Act {
        let list = |highest| [0, 0, 0, 0, 0, 2, 0, 18, 0, 0, 0, 1, 0, 33, 0, 0, 0, highest];
        match request[7] {
            0 => frame(request, &list(2)),
            _ => frame(request, &[&list(highest_in_1)[..], &[throttle, 0, 0, 0]].concat()),
        }
    }
    const SAME: &str = "broker/api-versions/v1/same-ranges-at-every-version";
    assert_eq!(judge(|_, request| at_both(request, 2, 0), SAME), Verdict::Pass);
    assert_eq!(judge(|_, request| at_both(request, 1, 0), SAME), Verdict::Differs);
    const THROTTLE: &str = "broker/api-versions/v1/throttle-time-is-not-negative";
    assert_eq!(judge(|_, request| at_both(request, 2, 0), THROTTLE), Verdict::Pass);
    assert_eq!(judge(|_, request| at_both(request, 2, 0x80), THROTTLE), Verdict::Differs);
}

/// A shell adapter's handshake and its reply to the probe.
fn adapter(rest: &str) -> String {
    let handshake = r#"read -r line; echo '{"protocol":1,"peer":"shell","version":"1","supports":SUPPORTS}'"#;
    let probe = r#"read -r line; echo '{"id":1,"unsupported":"no such message"}'"#;
    let (supports, rest) = rest.split_once('|').expect("what it supports stands before a bar");
    format!("{}; {probe}; {rest}", handshake.replace("SUPPORTS", supports))
}

#[test]
fn the_command_that_repeats_a_case_works_as_it_is_printed() {
    let out = tempfile::tempdir().unwrap();
    // A name that needs shell quoting.
    let suite = out.path().join("the suite");
    std::os::unix::fs::symlink(binary(), &suite).unwrap();
    let fake = [suite.to_str().unwrap(), "fake", "codec", "--fault", "unknown-tags-refused"];
    let cases = ["codec", "--case", "codec/describe-configs-response/v4/*tag*", "--level", "should"];
    let first = run(&cases, &out.path().join("first"), &fake);
    let said = String::from_utf8_lossy(&first.stdout);
    let (_, line) = said.split_once("kafka-conform certify codec").unwrap_or_else(|| panic!("{said}"));
    let line = line.lines().next().unwrap();
    assert!(line.contains("--level should"), "{line}");
    let again = format!("\"$SUITE\" certify codec --out \"$OUT\"{line}");
    let mut shell = Command::new("sh");
    shell.args(["-c", &again]).env("SUITE", binary()).env("OUT", out.path().join("second"));
    let second = shell.output().unwrap();
    assert_eq!((first.status.code(), second.status.code()), (Some(1), Some(1)), "{again}: {second:?}");
}

#[test]
fn only_what_is_new_since_the_baseline_makes_a_run_fail() {
    let out = tempfile::tempdir().unwrap();
    let codec = binary();
    let run = |options: &[&str], fault: &str| {
        let cases = ["codec", "--case", "codec/describe-configs-response/v4/*tag*"];
        run(&[&cases, options].concat(), &out.path().join("now"), &[&codec, "fake", "codec", "--fault", fault])
    };
    // Both faults need the same peer name, and the adapter reports its own.
    let before = out.path().join("before");
    assert_eq!(run(&[], "unknown-tags-refused").status.code(), Some(1));
    std::fs::rename(out.path().join("now"), &before).unwrap();
    let baseline = ["--baseline", before.to_str().unwrap()];
    let same = run(&baseline, "unknown-tags-refused");
    assert_eq!(same.status.code(), Some(0), "{same:?}");
    assert_eq!(run(&baseline, "tags-written-descending").status.code(), Some(1));
}

#[test]
fn the_github_action_gives_summary_annotation_and_badge() {
    let here = tempfile::tempdir().unwrap();
    let codec = binary();
    let tool = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tools/action");
    for (fault, code, badge) in
        [("none", 0, "\"color\":\"lightgrey\""), ("unknown-tags-refused", 1, "\"color\":\"red\"")]
    {
        let (summary, report) = (here.path().join(fault), here.path().join("report"));
        let output = Command::new(&tool)
            .env("KAFKA_CONFORM", &codec)
            .envs([("ROLE", "codec"), ("OPTIONS", "--case codec/describe-configs-response/v4/*tag*")])
            .env("TARGET", format!("{codec} fake codec --fault {fault}"))
            .env("GITHUB_STEP_SUMMARY", &summary)
            .env("REPORT", &report)
            .output()
            .unwrap();
        assert_eq!(output.status.code(), Some(code), "{output:?}");
        let said = String::from_utf8_lossy(&output.stdout);
        assert_eq!(said.contains("::error title=Kafka protocol::"), code != 0, "{said}");
        assert!(std::fs::read_to_string(&summary).unwrap().contains("1 of 192 messages judged"));
        let written: serde_json::Value =
            serde_json::from_str(&std::fs::read_to_string(report.join("badge.json")).unwrap()).unwrap();
        assert!(written.to_string().contains(badge), "{written}");
        let message = written["message"].as_str().unwrap();
        assert!(message.contains(if code == 0 { " checks pass" } else { " fault" }), "{written}");
        assert!(said.lines().all(|line| !line.starts_with("::error") || line.ends_with(message)), "{said}");
    }
}

/// Judges the tutorial's Python codec with one mistake in it. Returns the exit code and the output.
fn tutorial_codec_with(right: &str, wrong: &str) -> (Option<i32>, String) {
    let folder = tempfile::tempdir().unwrap();
    let script = folder.path().join("my_codec.py");
    std::fs::write(&script, include_str!("../../../docs/adapters/python/my_codec.py").replace(right, wrong)).unwrap();
    let mut command = Command::new(binary());
    command.args(["certify", "codec", "--case", "codec/sasl-handshake-request/*", "--", "python3"]);
    let output = command.arg(script).current_dir(folder.path()).output().unwrap();
    (output.status.code(), String::from_utf8(output.stdout).unwrap())
}

#[test]
#[ignore = "needs Python"]
fn reading_past_the_end_and_a_harness_error_show_case_bytes_and_replay_line() {
    for (right, wrong, exit, says) in [
        ("length <= len(data) - 2", "length", 1, "invented-value: the codec read past the end of the input"),
        (": left}", ": str(left)}", 3, "harness-error: the adapter broke the protocol"),
    ] {
        let (code, said) = tutorial_codec_with(right, wrong);
        assert_eq!(code, Some(exit), "{said}");
        for part in [says, "(codec): codec/sasl-handshake-request/", "sent    0000", "again: "] {
            assert!(said.contains(part), "{part}: {said}");
        }
    }
}

#[test]
fn no_run_overwrites_the_report_of_another() {
    let here = tempfile::tempdir().unwrap();
    let run = || {
        let mut run = Command::new(binary());
        run.args(["certify", "codec", "--case", "codec/alter-configs-response/v2/*", "--"]).arg(binary());
        let output = run.args(["fake", "codec"]).current_dir(here.path()).output().unwrap();
        let said = String::from_utf8_lossy(&output.stdout).into_owned();
        said.lines().find_map(|line| line.strip_prefix("report: ")).unwrap_or_else(|| panic!("{output:?}")).to_owned()
    };
    let reports = [run(), run()].map(|report| here.path().join(report));
    assert!(reports[0] != reports[1] && reports.iter().all(|report| report.is_file()), "{reports:?}");
    let latest = here.path().join("conform-report/latest/index.html");
    assert_eq!(latest.canonicalize().unwrap(), reports[1].canonicalize().unwrap());
}

#[test]
fn why_nothing_was_judged_is_told_as_it_is() {
    let check = |certified: Certified, says: &str, not: &[&str]| {
        assert_eq!(certified.code, Some(3), "{}", certified.said);
        assert!(certified.said.contains("nothing was judged: ") && certified.said.contains(says), "{}", certified.said);
        assert!(!not.iter().any(|text| certified.said.contains(text)), "{}", certified.said);
    };
    let case = ["codec", "--case", "codec/alter-configs-response/v2/smallest"];
    let shell = |rest: &str| certify(&case, &["sh", "-c", &adapter(rest)]);
    let nothing = "the peer supports none of the selected cases";
    check(shell("{}|cat > /dev/null"), nothing, &["fault", "consent"]);
    let garbage = r#"{"AlterConfigsResponse":{"decode":"0-2"}}|echo hello; cat > /dev/null"#;
    check(shell(garbage), "the adapter broke the protocol", &[nothing, "consent"]);

    let server = Server::start(|_, _| Act::Answer);
    let hostile = server.certify(&["--case", "broker/api-versions/v0/frame-size-*"]);
    check(hostile, "need consent: --allow-hostile", &[nothing, "fault"]);
    let lacking = server.certify(&["--case", "broker/describe-configs/v4/broker-all-keys"]);
    check(lacking, "the broker does not advertise DescribeConfigs", &["consent", "fault"]);
}

#[test]
fn a_matrix_of_peers_that_cannot_run_is_no_success() {
    let out = tempfile::tempdir().unwrap();
    let mut command = Command::new(binary());
    command.args(["matrix", "--role", "broker", "--out"]).arg(out.path());
    // This PATH has no programs, not even Java.
    let output = command.env("PATH", out.path()).output().unwrap();
    let said = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(3), "{said}");
    assert!(said.contains("no peer could run") && said.contains("apache-kafka@4.4.0: java is missing"), "{said}");
    assert!(out.path().join("index.html").is_file());
}

#[test]
fn what_cannot_be_written_is_found_before_the_run() {
    let out = tempfile::tempdir().unwrap();
    let page = out.path().join("junit.xml");
    std::fs::create_dir(&page).unwrap();
    let known = out.path().join("no-such-folder/known.toml");
    let known = known.to_str().unwrap();
    let page = page.to_str().unwrap();
    let check = |options: &[&str], code: i32, says: &[&str]| {
        let mut command = Command::new(binary());
        command.args(["certify", "codec", "--out"]).arg(out.path()).args(options);
        let output = command.arg("--").arg(binary()).args(["fake", "codec"]).output().unwrap();
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(says.iter().all(|text| said.contains(text)), "{said}");
        assert!(output.status.code() == Some(code) && output.stdout.is_empty(), "{output:?}");
    };
    check(&[], 3, &[page, "a folder has this name"]);
    check(&["--write-known", known], 2, &["--write-known", known, "there is no folder"]);
    check(&["--write-known", page], 2, &["--write-known", page, "it is a folder"]);
    check(&["--known", known], 2, &["--known", known, "No such file"]);
}

#[test]
fn a_bundle_shows_every_change_and_can_be_judged_again() {
    let folder = tempfile::tempdir().unwrap();
    let bundle = folder.path().join("codec.zip");
    let run = |command: &mut Command| {
        let output = command.output().unwrap();
        (output.status.code(), String::from_utf8(output.stdout).unwrap() + &String::from_utf8_lossy(&output.stderr))
    };
    let certify = |fault: &str| {
        let mut command = Command::new(binary());
        command
            .args([
                "certify",
                "codec",
                "--case",
                "codec/describe-configs-request/v4/*tag*",
                "--skip",
                "*size*",
                "--bundle",
            ])
            .arg(&bundle);
        command.arg("--out").arg(folder.path().join("report")).arg("--").arg(folder.path().join("peer"));
        std::fs::write(folder.path().join("fault"), fault).unwrap();
        run(&mut command)
    };
    // The fault is read from a file, so that the same command can act as different codecs.
    let script = format!("#!/bin/sh\nexec {} fake codec $(cat {}/fault)\n", binary(), folder.path().display());
    std::fs::write(folder.path().join("peer"), script).unwrap();
    let executable = std::os::unix::fs::PermissionsExt::from_mode(0o755);
    std::fs::set_permissions(folder.path().join("peer"), executable).unwrap();
    let (code, judged) = certify("");
    assert_eq!(code, Some(0));

    let unpacked = folder.path().join("unpacked");
    zip::ZipArchive::new(std::fs::File::open(&bundle).unwrap()).unwrap().extract(&unpacked).unwrap();
    let (code, rejudged) = run(Command::new(binary()).args(["rejudge", "transcripts"]).current_dir(unpacked));
    assert_eq!((code, rejudged.lines().next()), (Some(0), judged.lines().next()));

    let verify = |more: &[&str]| run(Command::new(binary()).arg("verify").arg(&bundle).args(more));
    let peer = folder.path().join("peer");
    let (code, said) = verify(&[]);
    let options = "--case 'codec/describe-configs-request/v4/*tag*' --skip '*size*'";
    assert!(
        code == Some(0) && said.contains(&format!("judged by: kafka-conform certify codec {options} -- ")),
        "{said}"
    );
    let (code, said) = verify(&["--run", "5", "--", peer.to_str().unwrap()]);
    assert!(code == Some(0) && said.contains("judging 5 cases again") && said.contains("no change"), "{said}");
    assert!(
        !said.contains("next:") && said.matches("verdict:").count() == 1,
        "a sample has no verdict of its own: {said}"
    );
    std::fs::write(folder.path().join("fault"), "--fault tag-count-plus-one").unwrap();
    let (code, said) = verify(&["--run", "all", "--", peer.to_str().unwrap()]);
    assert!(code == Some(1) && said.contains("new failures"), "{said}");

    let whole = std::fs::read(&bundle).unwrap();
    for at in (0..whole.len()).step_by(whole.len() / 20).chain([whole.len() - 1]) {
        let mut changed = whole.clone();
        changed[at] ^= 1;
        std::fs::write(&bundle, changed).unwrap();
        let (code, said) = verify(&[]);
        assert!(code == Some(1) && said.contains("the file was changed"), "byte {at}: {said}");
    }
}

#[test]
fn no_bundle_is_written_that_could_not_be_read() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::File::create(folder.path().join("results.jsonl")).unwrap().set_len(65 << 20).unwrap();
    let bundle = folder.path().join("b.zip");
    let error = report::bundle::write(&bundle, folder.path(), None).unwrap_err();
    assert!(error.to_string().contains("select fewer cases") && !bundle.exists(), "{error}");
}

#[test]
fn what_a_bundle_calls_a_case_is_no_option() {
    let folder = tempfile::tempdir().unwrap();
    let (out, bundle, mine) = (folder.path().join("out"), folder.path().join("b.zip"), folder.path().join("mine"));
    let codec = binary();
    assert_eq!(run(&ONE_CASE, &out, &[&codec, "fake", "codec"]).status.code(), Some(0));
    let mut results = Results::from_jsonl(&*std::fs::read(out.join("results.jsonl")).unwrap()).unwrap();
    results.outcomes.truncate(1);
    results.outcomes[0].case += &format!(" --write-known {}", mine.display());
    // A bundle of this release would be refused earlier, because it lacks its transcripts.
    results.run.suite = "0.1.0".to_owned();
    std::fs::write(out.join("results.jsonl"), results.lines().collect::<String>()).unwrap();
    report::bundle::write(&bundle, &out, None).unwrap();
    let output = Command::new(binary())
        .arg("verify")
        .arg(bundle)
        .args(["--run", "all", "--", &codec, "fake", "codec"])
        .output()
        .unwrap();
    assert!(output.status.code() == Some(2) && !mine.exists(), "{output:?}");
    assert!(String::from_utf8_lossy(&output.stderr).contains("--write-known"), "{output:?}");
}

/// Returns a `matrix` command in a minimal, unbuilt checkout with stubs for Maven and Java. The stubs run the scripts
/// `maven` and `java`, but always answer a version query.
fn broker_matrix(folder: &Path, maven: &str, java: &str) -> Command {
    let path = |name: &str| folder.join(name);
    let ours = Path::new(env!("CARGO_MANIFEST_DIR")).join("../adapters/apache-kafka");
    std::fs::create_dir_all(path("adapters/apache-kafka")).unwrap();
    for file in std::fs::read_dir(ours).unwrap().map(|file| file.unwrap()) {
        std::fs::copy(file.path(), path("adapters/apache-kafka").join(file.file_name())).unwrap();
    }
    std::fs::create_dir(path("vectors")).unwrap();
    std::fs::write(path("vectors/rules.json"), "").unwrap();
    for (tool, does) in [("java", java), ("mvn", maven)] {
        let versions = "openjdk version \"99\", Apache Maven 99, Java version: 99";
        let version = format!("case \"$*\" in *-version*) echo '{versions}' >&2; exit 0;; esac");
        std::fs::write(path(tool), format!("#!/bin/sh\n{version}\n{does}\n")).unwrap();
        std::fs::set_permissions(path(tool), std::os::unix::fs::PermissionsExt::from_mode(0o755)).unwrap();
    }
    let tools = format!("{}:{}", folder.display(), std::env::var("PATH").unwrap());
    let mut command = Command::new(binary());
    command.args(["matrix", "--peer", "apache-kafka", "--role", "broker", "--out"]).arg(path("report"));
    command.current_dir(folder).env("PATH", tools).env("BUSY", path("busy"));
    command
}

/// Records its PID and hangs.
const BUSY: &str = r#"echo $$ > "$BUSY.new"; mv "$BUSY.new" "$BUSY"; exec sleep 600"#;

#[test]
fn an_interrupt_while_brokers_are_made_ready_is_told_and_leaves_nothing_running() {
    // While jars are fetched, and while a JVM starts.
    for (maven, java) in [(BUSY, "exit 1"), ("exit 0", BUSY)] {
        let folder = tempfile::tempdir().unwrap();
        let busy = folder.path().join("busy");
        let mut command = broker_matrix(folder.path(), maven, java);
        let run = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        let deadline = Instant::now() + Duration::from_secs(120);
        while !busy.exists() {
            assert!(Instant::now() < deadline, "nothing is made ready");
            std::thread::sleep(Duration::from_millis(10));
        }
        let pid = |number: i32| rustix::process::Pid::from_raw(number).unwrap();
        rustix::process::kill_process(pid(i32::try_from(run.id()).unwrap()), rustix::process::Signal::INT).unwrap();
        let output = run.wait_with_output().unwrap();
        let said = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(3), "{said}");
        assert!(said.contains("the run was interrupted before a peer was judged"), "{said}");
        let busy: i32 = std::fs::read_to_string(busy).unwrap().trim().parse().unwrap();
        assert!(rustix::process::test_kill_process(pid(busy)).is_err(), "{busy} runs");
        let results = std::fs::read_to_string(folder.path().join("report/results.jsonl")).unwrap();
        let results = Results::from_jsonl(results.as_bytes()).unwrap();
        assert!(results.run.partial && !results.peers.is_empty());
        for peer in &results.peers {
            assert_eq!(peer.why.as_deref(), Some("the run was interrupted"), "{peer:?}");
        }
    }
}

/// The content of all report files, except local ones.
fn published(out: &Path) -> String {
    let files = std::fs::read_dir(out).unwrap().map(|file| file.unwrap().path()).filter(|path| path.is_file());
    files.map(|path| String::from_utf8_lossy(&std::fs::read(path).unwrap()).into_owned()).collect()
}

/// An adapter script that declares decoding of AlterConfigsRequest. On a request, it runs `does` and then rejects the
/// input.
fn decoder(does: &str) -> String {
    format!(
        r#"read -r line
        echo '{{"protocol":1,"peer":"shell","version":"1","supports":{{"AlterConfigsRequest":{{"decode":"0-2"}}}}}}'
        while read -r line; do
            id=${{line#*\"id\":}}; id=${{id%%[!0-9]*}}
            case $line in
                *stop*) exit 0 ;;
                *NoSuchMessage*) echo "{{\"id\":$id,\"unsupported\":\"no such message\"}}" ;;
                *) {does}; echo "{{\"id\":$id,\"error\":\"no\"}}" ;;
            esac
        done"#
    )
}

const ONE_CASE: [&str; 3] = ["codec", "--case", "codec/alter-configs-request/v2/smallest"];

#[test]
fn last_words_are_for_the_user_and_not_for_the_report() {
    let out = tempfile::tempdir().unwrap();
    let script = decoder(r"echo first >&2; printf 'my token is hunter%s\n' 2 >&2; exit 7");
    let certified = certify_into(out.path(), &ONE_CASE, &["sh", "-c", &script]);
    assert_eq!(certified.faults()[0].detail.as_deref(), Some("the process ended: exit status: 7"));
    let local = std::fs::read_to_string(out.path().join("local/peers.log")).unwrap();
    for text in [&certified.said, &local] {
        assert!(text.contains("exit status: 7") && text.contains("first\nmy token is hunter2\n"), "{text}");
    }
    let published = published(out.path());
    assert!(published.contains("exit status: 7") && !published.contains("hunter2"));

    // The output of `matrix` may end up in a public log.
    let folder = tempfile::tempdir().unwrap();
    let output = broker_matrix(folder.path(), "echo my token is hunter2; exit 1", "exit 1").output().unwrap();
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(said.contains("local/peers.log") && !said.contains("hunter2"), "{said}");
    let report = folder.path().join("report");
    assert!(std::fs::read_to_string(report.join("local/peers.log")).unwrap().contains("hunter2"));
    let published = self::published(&report);
    assert!(published.contains("mvn ended with exit status: 1") && !published.contains("hunter2"));
}

#[test]
fn secrets_of_the_environment_are_shown_nowhere() {
    // The secret appears in the adapter's name, in a reply (also as base64), outside replies, and instead of a
    // handshake.
    let echoes = decoder(r#"echo "{\"id\":$id,\"error\":\"$API_TOKEN and aHVudGVyMg==\"}"; continue"#);
    let named = echoes.replace("\"peer\":\"shell\"", "\"peer\":\"'$API_TOKEN'\"");
    assert_ne!(echoes, named);
    let dies = decoder("echo \"it was $API_TOKEN\" >&2; exit 1");
    let no_handshake = "read -r line; echo \"no handshake for $API_TOKEN\"; echo \"$API_TOKEN\" >&2; exit 1";
    for (script, says) in [(&*named, "***"), (&dies, "it was ***"), (no_handshake, "no handshake for ***")] {
        let out = tempfile::tempdir().unwrap();
        let mut command = Command::new(binary());
        command.arg("certify").args(ONE_CASE).arg("--out").arg(out.path()).args(["--", "sh", "-c", script]);
        let output = command.env("API_TOKEN", "hunter2").output().unwrap();
        let local = std::fs::read_to_string(out.path().join("local/peers.log")).unwrap_or_default();
        let said = [output.stdout, output.stderr].map(|said| String::from_utf8_lossy(&said).into_owned()).concat();
        let shown = [said, local, published(out.path())].concat();
        assert!(shown.contains(says) && !shown.contains("hunter2") && !shown.contains("aHVudGVyMg"), "{shown}");
    }
}

#[test]
fn a_secret_that_is_a_word_of_the_protocol_changes_no_verdict() {
    let out = tempfile::tempdir().unwrap();
    let mut command = Command::new(binary());
    command.arg("certify").args(ONE_CASE).arg("--out").arg(out.path()).args(["--", "sh", "-c", &decoder(":")]);
    let output = command.env("SIGNING_KEY", "decode").output().unwrap();
    assert_eq!(output.status.code(), Some(1), "it rejects valid bytes: {output:?}");
}

#[test]
fn a_folder_that_a_peer_puts_in_place_of_the_report_is_not_touched() {
    let folder = tempfile::tempdir().unwrap();
    let [out, theirs] = ["out", "theirs"].map(|name| folder.path().join(name));
    std::fs::create_dir_all(theirs.join("local")).unwrap();
    for file in ["index.html", "results.jsonl", "local/peers.log"] {
        std::fs::write(theirs.join(file), "theirs").unwrap();
    }
    let swap = format!("rm -rf '{0}'; ln -s '{1}' '{0}'", out.display(), theirs.display());
    // Before the first row, and when there are some.
    let at_once = format!("{swap}\n{}", decoder("exit 1"));
    for script in [at_once, decoder(&format!("{swap}; exit 1"))] {
        let certified = run(&["codec", "--case", "codec/alter-configs-request/*"], &out, &["sh", "-c", &script]);
        let said = String::from_utf8_lossy(&certified.stderr);
        assert!(certified.status.code() == Some(3) && said.contains("the folder was replaced during"), "{said}");
        assert_eq!(std::fs::read_dir(&theirs).unwrap().count(), 3);
        for file in ["index.html", "results.jsonl", "local/peers.log"] {
            assert_eq!(std::fs::read_to_string(theirs.join(file)).unwrap(), "theirs", "{file}");
        }
        std::fs::remove_file(&out).unwrap();
    }
}

#[test]
fn a_run_under_nohup_outlives_its_terminal() {
    let out = tempfile::tempdir().unwrap();
    let mut command = Command::new("nohup");
    command.arg(binary()).args(["certify", "codec", "--case", "codec/alter-configs-request/v2/s*", "--out"]);
    command.arg(out.path()).args(["--", "sh", "-c", &decoder("sleep 0.5")]);
    let mut suite = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    while !out.path().join("results.jsonl").exists() {
        assert!(suite.try_wait().unwrap().is_none());
        std::thread::sleep(Duration::from_millis(10));
    }
    rustix::process::kill_process(rustix::process::Pid::from_child(&suite), rustix::process::Signal::HUP).unwrap();
    assert_eq!(suite.wait().unwrap().code(), Some(1), "it is judged to the end: it rejects valid bytes");
    let rows = std::fs::read_to_string(out.path().join("results.jsonl")).unwrap();
    assert!(!Results::from_jsonl(rows.as_bytes()).unwrap().run.partial);
}

#[test]
fn an_interrupted_run_that_nobody_listens_to_ends() {
    let folder = tempfile::tempdir().unwrap();
    let pipe = folder.path().join("pipe");
    assert!(Command::new("mkfifo").arg(&pipe).status().unwrap().success());
    let mut command = Command::new(binary());
    command.args(["certify", "codec", "--case", ONE_CASE[2], "--write-known"]).arg(&pipe).arg("--out");
    let out = folder.path().join("out");
    let script = decoder(":");
    command.arg(&out).args(["--", "sh", "-c", &script]).stdout(Stdio::null()).stderr(Stdio::null());
    let mut suite = command.spawn().unwrap();
    let deadline = Instant::now() + Duration::from_secs(120);
    while !out.join("index.html").exists() {
        assert!(Instant::now() < deadline && suite.try_wait().unwrap().is_none());
        std::thread::sleep(Duration::from_millis(20));
    }
    // The suite is blocked until the pipe has a reader.
    rustix::process::kill_process(rustix::process::Pid::from_child(&suite), rustix::process::Signal::TERM).unwrap();
    assert_eq!(suite.wait().unwrap().code(), Some(130));
}

#[test]
fn a_peer_from_outside_is_judged_without_a_rebuild() {
    let folder = tempfile::tempdir().unwrap();
    let mine = folder.path().join("mine");
    std::fs::create_dir(&mine).unwrap();
    std::fs::write(mine.join("run.sh"), decoder(":")).unwrap();
    let manifest = "name = \"mine\"\nrole = [\"codec\"]\nlanguage = \"sh\"\nversions = [\"1\"]\n\
                    run = [\"sh\", \"{dir}/run.sh\"]\n";
    std::fs::write(mine.join("adapter.toml"), manifest).unwrap();
    let run = |command: &[&str]| {
        let mut run = Command::new(binary());
        run.args(command).args(["--peer", "mine@1", "--adapters"]).arg(folder.path()).output().unwrap()
    };
    let out = folder.path().join("report");
    let output = run(&["matrix", "--case", ONE_CASE[2], "--out", out.to_str().unwrap()]);
    let said = String::from_utf8_lossy(&output.stdout);
    assert_eq!(output.status.code(), Some(1), "it rejects valid bytes: {output:?}");
    let repeat = format!("certify codec mine@1 --case {} --adapters {}", ONE_CASE[2], mine.display());
    assert!(said.contains(&format!("Repeat: kafka-conform {repeat}")), "{said}");
    let (code, again, _) = crate::promises::suite(folder.path(), &Vec::from_iter(repeat.split(' ')));
    assert!(code == Some(1) && again.contains("sent    0000"), "{again}");
}

/// Rejudges a recorded run and returns the rows.
fn rejudge(record: &Path, more: &[&str]) -> Results {
    let out = tempfile::tempdir().unwrap();
    let output =
        Command::new(binary()).arg("rejudge").arg(record).arg("--out").arg(out.path()).args(more).output().unwrap();
    let rows = std::fs::read(out.path().join("results.jsonl")).unwrap_or_else(|_| panic!("{output:?}"));
    Results::from_jsonl(&*rows).unwrap()
}

#[test]
fn a_recorded_run_is_judged_again_to_the_same_rows() {
    let folder = tempfile::tempdir().unwrap();
    let check = |name: &str, certified: Certified| {
        let results = certified.results.unwrap_or_else(|| panic!("{}", certified.said));
        assert_eq!(rejudge(&folder.path().join(name), &[]), results, "{name}");
        results.outcomes
    };
    let certify_server = |name: &str, server: &Server, options: &[&str]| {
        let record = folder.path().join(name);
        check(name, server.certify(&[&["--record", record.to_str().unwrap()], options].concat()))
    };
    certify_server("honest", &Server::start(|_, _| Act::Answer), &[&SOME[..], &["--allow-hostile"]].concat());
    let lost = certify_server("lost", &Server::start_losing(3, |_, _| Act::Answer), &SOME);
    assert!(lost.iter().any(|outcome| outcome.verdict == Verdict::Flaky));
    let ends = |number: usize, _: &[u8]| if number < IN_A_CASE { Act::Answer } else { Act::End(None) };
    let ended = certify_server("ended", &Server::start(ends), &SOME);
    assert!(ended.iter().any(|outcome| outcome.class == Some(Class::Crash)));

    let leaks = certify_server("leaks", &Server::start(|_, request| leaks(request, true)), &["--case", OF_THE_BROKER]);
    assert_eq!(leaks[0].verdict, Verdict::Fail);
    let kept = std::fs::read_to_string(folder.path().join("leaks/broker-broker@unknown.jsonl")).unwrap();
    assert!(kept.contains(&codec::hex(b"ssl.keystore.password")), "{kept}");
    for form in PASSWORD.map(|form| form.trim_end_matches('=')) {
        assert!(!kept.contains(form) && !kept.contains(&codec::hex(form.as_bytes())), "{form}");
    }

    let record = folder.path().join("codec");
    let options = ["codec", "--case", "codec/describe-configs-request/v4/*tag*", "--record", record.to_str().unwrap()];
    let fake = binary();
    let codec = certify(&options, &[&fake, "fake", "codec", "--fault", "tag-count-plus-one"]);
    assert!(check("codec", codec).iter().any(|outcome| outcome.verdict == Verdict::Fail));
}

#[test]
fn a_corrected_rule_changes_the_verdict_of_a_recorded_run() {
    let folder = tempfile::tempdir().unwrap();
    let (vectors, record) = (folder.path().join("cases"), folder.path().join("record"));
    std::fs::create_dir_all(vectors.join("broker")).unwrap();
    let write = |send: &str, code: i64| {
        let case = serde_json::json!({ "id": "mine", "versions": "0", "level": "must", "cite": ["KIP-35"],
            "requires": "ApiVersions is answered with an error.",
            "steps": [{ "send": {}, "append": send, "expect": { "ErrorCode": code } }], "consent": "hostile" });
        let file = serde_json::json!({ "api": "ApiVersions", "cases": [case] });
        std::fs::write(vectors.join("broker/mine.json"), file.to_string()).unwrap();
    };
    let vectors = ["--vectors", vectors.to_str().unwrap()];
    write("", 7);
    let server = Server::start(|_, _| Act::Answer);
    let case = ["--case", "broker/api-versions/v0/mine", "--allow-hostile", "--record", record.to_str().unwrap()];
    let certified = server.certify(&[&case[..], &vectors].concat());
    assert_eq!(certified.outcomes()[0].verdict, Verdict::Fail, "{}", certified.said);
    let asked = server.received.lock().unwrap().len();
    let verdict = || rejudge(&record, &vectors).outcomes[0].verdict;
    assert_eq!(verdict(), Verdict::Fail);
    write("", 0);
    assert_eq!(verdict(), Verdict::Pass);
    write("00", 0);
    assert_eq!(verdict(), Verdict::Fail, "it sends something else, so the recorded verdict stands");
    assert_eq!(server.received.lock().unwrap().len(), asked);
}

#[test]
fn a_case_from_outside_is_judged_without_a_rebuild() {
    let folder = tempfile::tempdir().unwrap();
    let vectors = folder.path().join("my cases");
    std::fs::create_dir_all(vectors.join("broker")).unwrap();
    let file = r#"{ "api": "ApiVersions", "cases": [{ "id": "mine", "versions": "0", "level": "must", "cite": ["KIP-35"],
        "requires": "ApiVersions is rejected for a test.", "steps": [{ "send": {}, "expect": { "ErrorCode": 7 } }] }] }"#;
    std::fs::write(vectors.join("broker/mine.json"), file).unwrap();
    let id = "broker/api-versions/v0/mine";
    let vectors = vectors.to_str().unwrap();
    let server = Server::start(|_, _| Act::Answer);
    let certified = certify(&["broker", &server.address.to_string(), "--case", id, "--vectors", vectors], &[]);
    assert_eq!(certified.code, Some(1), "{}", certified.said);
    assert_eq!(certified.faults()[0].case, id);
    let list = |folder: &str| Command::new(binary()).args(["list", id, "--vectors", folder]).output().unwrap();
    assert!(String::from_utf8_lossy(&list(vectors).stdout).contains("ApiVersions is rejected for a test."));

    // An error names the file.
    std::fs::write(Path::new(vectors).join("broker/mine.json"), file.replace("KIP-35", "me")).unwrap();
    for (folder, says) in [(vectors, "mine.json"), ("/nonexistent", "/nonexistent: found no codec/*.json")] {
        let output = list(folder);
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.code() == Some(2) && said.contains(says), "{said}");
    }
}

#[test]
fn a_codec_that_hangs_once_is_to_blame() {
    let out = tempfile::tempdir().unwrap();
    let late = out.path().join("late").display().to_string();
    let script = decoder(&format!("[ -e '{late}' ] || {{ touch '{late}'; exec sleep 600; }}"));
    let certified = certify(&ONE_CASE, &["sh", "-c", &script]);
    let [outcome] =
        certified.outcomes().iter().filter(|one| one.verdict != Verdict::Unsupported).collect::<Vec<_>>()[..]
    else {
        panic!("{:#?}", certified.outcomes())
    };
    assert_eq!((outcome.verdict, outcome.class), (Verdict::Fail, Some(Class::Hang)), "{outcome:?}");
}

#[test]
fn a_codec_that_always_answers_late_is_given_up_at_its_time_limit() {
    let cases = ["codec", "--case", "codec/alter-configs-request/*", "--time-limit", "0.02"];
    let certified = certify(&cases, &["sh", "-c", &decoder("sleep 0.1")]);
    assert!(certified.said.contains("the time limit for each peer is 1 s (--time-limit)"), "{}", certified.said);
    let why = "given up after 1 s, the time limit for all its cases (--time-limit)";
    assert!(certified.not_run(why) > 100, "{}", certified.said);
    assert_eq!(certified.results.unwrap().peers[0].why.as_deref(), Some(why));
}

#[test]
fn two_runs_do_not_write_to_one_folder() {
    let out = tempfile::tempdir().unwrap();
    let folder = std::fs::File::open(out.path()).unwrap();
    folder.lock().unwrap();
    let run = || {
        let mut command = Command::new(binary());
        let case = ["--case", "codec/alter-configs-request/v2/smallest"];
        command.args(["matrix", "--peer", "reference", "--out"]).arg(out.path()).args(case).output().unwrap()
    };
    let output = run();
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.code() == Some(3) && said.contains("another run writes to"), "{said}");
    assert!(!out.path().join("results.jsonl").exists());
    drop(folder);
    assert_eq!(run().status.code(), Some(0));
    assert_eq!(run().status.code(), Some(0));
}

/// A run that ends before its first row writes no results.
#[test]
fn a_run_that_judges_nothing_leaves_no_results() {
    // The client port of a connection has no listener, and no other process can bind it.
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let taken = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
    let (nobody, exit) = (taken.local_addr().unwrap().to_string(), ["sh", "-c", "exit 1"]);
    let attempts: [(&[&str], &[&str]); 3] = [
        (&["broker", &nobody], &[]),
        (&["codec", "--case", "codec/metadata-request/*"], &exit),
        (&["client", "--case", "client/list-groups/**"], &["/nonexistent/adapter"]),
    ];
    for (arguments, adapter) in attempts {
        let out = tempfile::tempdir().unwrap();
        let end = |out: &Path| {
            let output = run(arguments, out, adapter);
            assert_eq!(output.status.code(), Some(3), "{arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
            std::fs::read(out.join("results.jsonl")).ok()
        };
        assert_eq!(end(out.path()), None, "{arguments:?}");
    }
    // If nothing can be written, even the first row is missing.
    let out = tempfile::tempdir().unwrap();
    let mut command = Command::new("sh");
    command.args(["-c", "ulimit -f 0; exec \"$0\" \"$@\""]).arg(binary());
    command.args(["matrix", "--peer", "reference", "--case", "codec/alter-configs-request/v2/smallest", "--out"]);
    let output = command.arg(out.path()).output().unwrap();
    assert_eq!(output.status.code(), Some(3), "{}", String::from_utf8_lossy(&output.stderr));
    assert_eq!(std::fs::read_dir(out.path()).unwrap().count(), 0);
}

#[test]
fn a_run_on_a_disk_that_is_full_stops_and_says_so() {
    let out = tempfile::tempdir().unwrap();
    // Simulate a full disk with a file size limit of 100 blocks (of 512 or 1,024 bytes).
    let script = "ulimit -f 100; exec \"$0\" \"$@\"";
    let mut command = Command::new("sh");
    command
        .args(["-c", script])
        .arg(binary())
        .args(["matrix", "--peer", "reference", "--case", "codec/metadata-request/*", "--out"])
        .arg(out.path());
    let output = command.output().unwrap();
    let said = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(3), "{said}");
    assert!(said.contains("the run was stopped: cannot write results.jsonl") && said.contains("ulimit -f"), "{said}");
    // The rows written so far are kept.
    let text = std::fs::read_to_string(out.path().join("results.jsonl")).unwrap();
    assert!(text.lines().next().unwrap().contains("\"partial\":true"), "{said}");
    assert!(text.lines().count() > 50 && text.len() >= 50 * 1024, "{} bytes", text.len());
}

#[test]
fn a_codec_does_not_pass_by_what_its_adapter_leaves_out() {
    let script = decoder(r#"echo "{\"id\":$id,\"gap\":\"not written yet\"}"; continue"#);
    let certified = certify(&ONE_CASE, &["sh", "-c", &script]);
    assert_eq!(certified.code, Some(3), "{}", certified.said);
    assert!(certified.said.contains("nothing was judged"), "{}", certified.said);
}

#[test]
fn the_local_log_is_neither_a_pipe_nor_a_link_of_a_peer() {
    let (out, elsewhere) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let mine = elsewhere.path().join("peers.log");
    std::fs::write(&mine, "mine").unwrap();
    std::os::unix::fs::symlink(elsewhere.path(), out.path().join("local")).unwrap();
    let log = out.path().join("local/peers.log").display().to_string();
    let script = decoder(&format!("mkdir -p '{}/local'; mkfifo '{log}'; echo words >&2; exit 7", out.path().display()));
    let certified = certify_into(out.path(), &ONE_CASE, &["sh", "-c", &script]);
    assert_eq!(certified.code, Some(1), "{}", certified.said);
    assert_eq!(std::fs::read_to_string(&mine).unwrap(), "mine");
    assert!(std::fs::read_to_string(log).unwrap().contains("words"));
}
