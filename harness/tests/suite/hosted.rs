//! The limits and the logins of hosted brokers. `tools/kafka-setups --hosted` has them on Apache Kafka.

use std::io::{Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::path::Path;

use kafka_conform::tester::fake_broker;
use serde_json::{Value as Json, json};

use crate::logins::guarded_broker;
use crate::promises::suite;

fn model() -> String {
    fake_broker::start(0, None).unwrap().0.to_string()
}

/// A relay that misspells `retention.ms`, so that the broker refuses each topic with that config.
fn without_retention(broker: String) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    std::thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            let mut upstream = TcpStream::connect(&broker).unwrap();
            let (mut answers, mut back) = (upstream.try_clone().unwrap(), client.try_clone().unwrap());
            std::thread::spawn(move || std::io::copy(&mut answers, &mut back));
            std::thread::spawn(move || {
                let mut size = [0; 4];
                while client.read_exact(&mut size).is_ok() {
                    let mut request = vec![0; u32::from_be_bytes(size) as usize];
                    client.read_exact(&mut request).unwrap();
                    if let Some(at) = request.windows(12).position(|name| name == b"retention.ms") {
                        request[at] = b'x';
                    }
                    upstream.write_all(&[&size[..], &request].concat()).unwrap();
                }
            });
        }
    });
    address
}

/// A relay that puts a throttle time of 1 ms into each response to Produce v8, where it is the last field.
fn throttling(broker: String) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let read = |from: &mut TcpStream| {
        let mut size = [0; 4];
        from.read_exact(&mut size).ok()?;
        let mut frame = vec![0; u32::from_be_bytes(size) as usize];
        from.read_exact(&mut frame).ok()?;
        Some([&size[..], &frame].concat())
    };
    std::thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            let mut upstream = TcpStream::connect(&broker).unwrap();
            std::thread::spawn(move || {
                while let Some(request) = read(&mut client) {
                    upstream.write_all(&request).ok()?;
                    let mut response = read(&mut upstream)?;
                    if request[4..8] == [0, 0, 0, 8] {
                        *response.last_mut()? = 1;
                    }
                    client.write_all(&response).ok()?;
                }
                Some(())
            });
        }
    });
    address
}

/// Certifies some cases, and returns what the run said and the variables of each transcript.
fn certify(folder: &Path, broker: &str, more: &[&str]) -> (String, Vec<Json>) {
    let arguments =
        [&["certify", "broker", broker, "--allow-writes", "--out", "out", "--record", "kept"], more].concat();
    let (code, printed, said) = suite(folder, &arguments);
    assert_eq!(code, Some(0), "{printed}{said}");
    assert_eq!(suite(folder, &["rejudge", "kept", "--out", "again"]).0, Some(0));
    let record = std::fs::read_to_string(folder.join("kept/broker-broker@unknown.jsonl")).unwrap();
    let lines = record.lines().map(|line| serde_json::from_str::<Json>(line).unwrap());
    (said, lines.map(|line| line["record"]["variables"].clone()).filter(Json::is_object).collect())
}

#[test]
fn a_broker_that_refuses_endless_retention_gets_records_of_today() {
    let broker = without_retention(model());
    let folder = tempfile::tempdir().unwrap();
    let cases = "broker/{list-offsets/v5/by-time,produce/v9/timestamps-are-kept,fetch/v11/records-in-order}";
    let (_, variables) = certify(folder.path(), &broker, &["--case", cases]);
    let now = chrono::Utc::now().timestamp_millis();
    let ages =
        Vec::from_iter(variables.iter().map(|one| now - 1_700_000_000_000 - one["time_shift"].as_i64().unwrap()));
    assert!(ages.len() == 3 && ages.iter().all(|age| (0..3_600_000).contains(age)), "{ages:?}");
}

#[test]
fn nothing_grows_once_a_broker_has_throttled_the_suite() {
    let (folder, broker) = (tempfile::tempdir().unwrap(), throttling(model()));
    let cases = "broker/produce/v8/{,setting-8-,setting-9-,setting-10-}headers-are-kept";
    certify(folder.path(), &broker, &["--case", cases, "--jobs", "1"]);
    let rows = std::fs::read_to_string(folder.path().join("out/results.jsonl")).unwrap();
    assert_eq!(rows.lines().filter(|row| row.contains("cannot provide the settings")).count(), 3, "{rows}");
}

#[test]
fn scratch_names_start_with_the_prefix_and_the_run_says_what_it_needs() {
    let (folder, broker) = (tempfile::tempdir().unwrap(), model());
    let options = [
        "--case",
        "broker/{fetch/*/*-order,offset-commit/*/old-*,produce/*/null-*}",
        "--prefix",
        "team-a.",
        "--max-topics",
        "3",
    ];
    let (said, variables) = certify(folder.path(), &broker, &options);
    let (without_room, prefixes): (Vec<_>, Vec<_>) =
        variables.iter().map(|one| one["prefix"].as_str().unwrap()).partition(|prefix| prefix.is_empty());
    assert!(prefixes.len() > 30 && prefixes.iter().all(|prefix| prefix.starts_with("team-a.conform-")));
    let rows = std::fs::read_to_string(folder.path().join("out/results.jsonl")).unwrap();
    let told = rows.lines().filter(|row| row.contains("--max-topics has no room for the settings"));
    assert_eq!((without_room.len(), told.count()), (2, 2), "rows 9 and 10 have more than three topics");
    assert!(said.contains("the cases take about") && said.contains("up to 3 topics at a time"), "{said}");
    assert!(!said.contains("could not"), "{said}");
    for wrong in ["a b", "__a", &"a".repeat(101)] {
        assert_eq!(suite(folder.path(), &["certify", "broker", &broker, "--prefix", wrong]).0, Some(2), "{wrong}");
    }
}

#[test]
fn a_command_supplies_each_new_token() {
    let (folder, broker) = (tempfile::tempdir().unwrap(), guarded_broker());
    let run = |lifetime: u32| {
        let token = json!({ "access_token": "a-password", "expires_in": lifetime });
        std::fs::write(folder.path().join("token"), token.to_string()).unwrap();
        let command = format!("sh -c 'echo >>calls-{lifetime}; cat token'");
        let (code, printed, said) =
            suite(folder.path(), &["certify", "broker", &broker, "--token-command", &command, "--case", "*/answered"]);
        assert_eq!(code, Some(0), "{printed}{said}");
        std::fs::read(folder.path().join(format!("calls-{lifetime}"))).unwrap().len()
    };
    assert!(run(3600) == 1 && run(0) > 3);
    let (code, _, said) = suite(folder.path(), &["certify", "broker", &broker, "--token-command", "false"]);
    assert!(code == Some(2) && said.contains("--token-command: false ended with"), "{said}");
}

#[test]
fn a_provider_is_asked_again_unless_its_status_is_final() {
    let with_statuses = |statuses: &'static [u16]| {
        let provider = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}/token", provider.local_addr().unwrap());
        std::thread::spawn(move || {
            for (number, mut client) in provider.incoming().flatten().enumerate() {
                let mut request = Vec::new();
                while !request.ends_with(b"client_credentials") {
                    let mut byte = [0];
                    client.read_exact(&mut byte).unwrap();
                    request.extend(byte);
                }
                let status = statuses[number.min(statuses.len() - 1)];
                let body = if status == 200 { r#"{"access_token":"a-password"}"# } else { "<h1>No</h1>" };
                write!(client, "HTTP/1.0 {status} X\r\nContent-Length: {}\r\n\r\n{body}", body.len()).unwrap();
            }
        });
        let settings = format!(
            "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url={url}\n\
             sasl.oauthbearer.client.id=id\nsasl.oauthbearer.client.secret=secret\nsasl.login.retry.backoff.max.ms=3000"
        );
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("file"), settings).unwrap();
        let (code, _, said) = suite(
            folder.path(),
            &["certify", "broker", &guarded_broker(), "--config", "file", "--case", "*/v0/answered"],
        );
        (code, said)
    };
    assert_eq!(with_statuses(&[503, 429, 200]).0, Some(0));
    for (statuses, says) in [(&[401, 200][..], "HTTP 401"), (&[503], "HTTP 503")] {
        let (code, said) = with_statuses(statuses);
        assert!(code == Some(2) && said.contains(says), "{said}");
    }
}
