//! A healthy broker behind the gateway of a hosted service, which has quotas and limits.

use std::fs;
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use base::wire::header::{Header, start_of_header};
use codec::{ApiVersion, ErrorCode};
use kafka_conform::tester::fake_broker;
use messages::owned::create_topics_response::CreatableTopicResult;
use messages::owned::delete_topics_response::DeletableTopicResult;
use messages::owned::*;
use serde_json::Value as Json;

use super::relay::{read_frame, write_frame};
use super::{count_resources, editor, start};

/// Enough checks for a parallel phase, most with a topic of their own.
const MANY: &str = "--case broker/{produce/v[3-9]/{*-is-read-back,headers-are-kept},list-offsets/v[5-9]/by-time}";

enum Action {
    Forward,
    Answer(Vec<u8>),
    Close,
}

/// Starts a gateway. `decide` sees each request, and whether it is the first of its connection.
fn gateway(broker: SocketAddr, decide: impl FnMut(&[u8], bool) -> Action + Send + 'static) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let (address, decide) = (listener.local_addr().unwrap(), Arc::new(Mutex::new(decide)));
    std::thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let (upstream, decide) = (TcpStream::connect(broker).unwrap(), decide.clone());
            let (mut answers, mut back) = (upstream.try_clone().unwrap(), client.try_clone().unwrap());
            [&client, &upstream].into_iter().for_each(|socket| _ = socket.set_nodelay(true));
            std::thread::spawn(move || (std::io::copy(&mut answers, &mut back), back.shutdown(Shutdown::Both)));
            std::thread::spawn(move || {
                for (number, request) in std::iter::from_fn(|| read_frame(&client)).enumerate() {
                    let action = decide.lock().unwrap()(&request, number == 0);
                    match action {
                        Action::Forward => write_frame(&upstream, request),
                        Action::Answer(frame) => write_frame(&client, frame),
                        Action::Close => break,
                    };
                }
                upstream.shutdown(Shutdown::Both)
            });
        }
    });
    address
}

fn decoded<R: Request>(frame: &[u8]) -> Option<(ApiVersion, R)> {
    let (key, version, correlation_id) = start_of_header(frame).filter(|(key, ..)| *key == R::KEY)?;
    Some((version, R::decode(version, Header { key, version, correlation_id }.request_body(frame).ok()?).ok()?))
}

/// Answers a request whose API has tagged fields from the version `flexible` on.
fn answer(request: &[u8], flexible: i16, response: &impl Message) -> Action {
    let (_, version, id) = start_of_header(request).unwrap();
    let tags = if version.0 >= flexible { &[0][..] } else { &[] };
    Action::Answer([&[0; 4][..], &id.to_be_bytes(), tags, &response.encode(version).unwrap()].concat())
}

fn answer_deletion(request: &[u8], names: &[String], error_code: ErrorCode, throttle_time_ms: i32) -> Action {
    let result = |name: &String| DeletableTopicResult { name: Some(name.clone()), error_code, ..Default::default() };
    answer(request, 4, &DeleteTopicsResponse { throttle_time_ms, responses: names.iter().map(result).collect() })
}

struct Ended {
    code: i32,
    screen: String,
    outcomes: Vec<Json>,
    /// The topics and groups that the run has left.
    left: usize,
}

impl Ended {
    fn count(&self, verdict: &str) -> usize {
        self.outcomes.iter().filter(|row| row["verdict"] == verdict).count()
    }

    fn assert_all_pass(&self, least: usize) {
        let counts = (self.code, self.count("pass") + self.count("variant"), self.left);
        assert!(self.outcomes.len() >= least, "{}", self.screen);
        assert_eq!(counts, (0, self.outcomes.len(), 0), "{}", self.screen);
    }
}

fn certify(options: &str, front: impl FnOnce(SocketAddr) -> SocketAddr) -> Ended {
    let (folder, broker) = (tempfile::tempdir().unwrap(), fake_broker::start(0, None).unwrap().0);
    let before = count_resources(broker);
    let line = format!("certify broker {} --allow-writes --out out {options}", front(broker));
    let code = start(folder.path(), &line, "log").wait().unwrap().code().unwrap();
    let read = |file| fs::read_to_string(folder.path().join(file)).unwrap();
    let rows = Vec::from_iter(read("out/results.jsonl").lines().map(|row| serde_json::from_str::<Json>(row).unwrap()));
    let outcomes = rows.into_iter().filter(|row| row["type"] == "outcome").collect();
    Ended { code, screen: read("log"), outcomes, left: count_resources(broker) - before }
}

#[test]
fn a_run_waits_for_a_quota_on_partitions_and_says_how_long() {
    const EACH: Duration = Duration::from_millis(40);
    let most = Arc::new(Mutex::new(0));
    let (seen, mut topics, mut empty_at) = (most.clone(), std::collections::BTreeSet::new(), Instant::now());
    // The token bucket of KIP-599, with room for ten partitions.
    let quota = move |request: &[u8], _| {
        let now = Instant::now();
        empty_at = empty_at.max(now - 10 * EACH);
        let throttle_time_ms = empty_at.saturating_duration_since(now).as_millis() as i32;
        let error_code = ErrorCode::THROTTLING_QUOTA_EXCEEDED;
        if let Some((_, asked)) = decoded::<CreateTopicsRequest>(request) {
            let names = asked.topics.into_iter().map(|topic| topic.name);
            if throttle_time_ms > 0 {
                let topics =
                    names.map(|name| CreatableTopicResult { name, error_code, ..Default::default() }).collect();
                return answer(request, 5, &CreateTopicsResponse { throttle_time_ms, topics });
            }
            empty_at += EACH * names.len() as u32;
            topics.extend(names);
        } else if let Some((_, asked)) = decoded::<DeleteTopicsRequest>(request) {
            if throttle_time_ms > 0 {
                return answer_deletion(request, &asked.topic_names, error_code, throttle_time_ms);
            }
            empty_at += EACH * asked.topic_names.len() as u32;
            topics.retain(|name| !asked.topic_names.contains(name));
        }
        let mut most = seen.lock().unwrap();
        *most = topics.len().max(*most);
        Action::Forward
    };
    let options =
        format!("{MANY} --case broker/{{create,delete}}-topics/v5/{{create-existing,delete*}} --max-topics 8");
    let ended = certify(&options, |broker| gateway(broker, quota));
    ended.assert_all_pass(32);
    assert!(*most.lock().unwrap() <= 8 && ended.screen.contains("partitions a minute"), "{}", ended.screen);
    assert!(ended.screen.lines().any(|line| line.starts_with("next: ") && line.contains("--max-topics 8")));
}

#[test]
fn a_wait_for_a_quota_does_not_count_against_the_time_limit() {
    let mut is_first = true;
    let quota = move |request: &[u8], _| match decoded::<DeleteTopicsRequest>(request) {
        Some((_, asked)) if std::mem::take(&mut is_first) => {
            answer_deletion(request, &asked.topic_names, ErrorCode::THROTTLING_QUOTA_EXCEEDED, 6500)
        }
        _ => Action::Forward,
    };
    certify("--case broker/list-offsets/v[56]/by-time --time-limit 0.1", |broker| gateway(broker, quota))
        .assert_all_pass(2);
}

#[test]
fn connections_that_are_refused_for_their_rate_are_no_fault() {
    let mut recent = std::collections::VecDeque::new();
    let limit = move |_: &[u8], is_new| {
        recent.retain(|at: &Instant| at.elapsed() < Duration::from_secs(1));
        if is_new && recent.len() >= 30 {
            return Action::Close;
        }
        recent.extend(is_new.then(Instant::now));
        Action::Forward
    };
    certify(MANY, |broker| gateway(broker, limit)).assert_all_pass(30);
}

#[test]
fn a_connection_that_closes_only_at_a_grown_request_is_a_limit() {
    let cases = "--case broker/{produce/*/setting-{6,8,11}-headers-are-kept,fetch/*/setting-8-records-in-order}";
    let limit =
        |most: usize| move |request: &[u8], _| if request.len() > most { Action::Close } else { Action::Forward };
    let ended = certify(cases, |broker| gateway(broker, limit(500_000)));
    let (passed, without_verdict) = (ended.count("pass"), ended.count("unsupported"));
    // Row 6 has no other setting than its huge batch. Row 11 still has its producer.
    assert!(passed > 0 && without_verdict > 0 && passed + without_verdict == 4, "{}", ended.screen);
    // A producer's default batch has 16 KiB, so no broker may stop there.
    let ended =
        certify("--case broker/produce/*/setting-1-timestamps-are-kept", |broker| gateway(broker, limit(17_000)));
    assert_eq!((ended.code, ended.count("fail")), (1, 1), "{}", ended.screen);
}

/// A gateway that answers the versions of DeleteTopics below `sound` itself. It has no result, or says that all is well.
fn without_deletion(broker: SocketAddr, sound: i16, acknowledges: bool) -> SocketAddr {
    gateway(broker, move |request, _| match decoded::<DeleteTopicsRequest>(request) {
        Some((version, asked)) if version.0 < sound => {
            answer_deletion(request, if acknowledges { &asked.topic_names } else { &[] }, ErrorCode::NONE, 0)
        }
        _ => Action::Forward,
    })
}

#[test]
fn the_cleanup_tries_the_other_versions_of_delete_topics() {
    for acknowledges in [false, true] {
        certify(MANY, |broker| without_deletion(broker, 6, acknowledges)).assert_all_pass(30);
    }
}

#[test]
fn a_run_stops_creating_topics_that_it_cannot_delete() {
    for (options, most) in [("--jobs 2", 23), ("--max-topics 5", 5)] {
        let ended = certify(&format!("{MANY} {options}"), |broker| without_deletion(broker, i16::MAX, false));
        assert!((1..=most).contains(&ended.left) && ended.code == 3, "{}: {}", ended.left, ended.screen);
        assert!(
            ended.screen.contains("creates no more topics") && ended.screen.contains("no result"),
            "{}",
            ended.screen
        );
    }
}

#[test]
fn a_run_waits_for_a_coordinator_that_is_loading() {
    let began = std::cell::LazyCell::new(Instant::now);
    let loading = move |response: &mut editor::Response| {
        if ["DescribeGroups", "OffsetFetch"].contains(&response.api) && began.elapsed() < Duration::from_secs(13) {
            response.set("ErrorCode", &ErrorCode::COORDINATOR_LOAD_IN_PROGRESS.0.to_be_bytes());
        }
    };
    let ended = certify("--case broker/offset-fetch/v5/nothing-committed", |broker| editor::start(broker, loading));
    ended.assert_all_pass(1);
}

#[test]
fn a_legal_setting_is_no_deviation() {
    let quota_of_a_user = |request: &[u8], _| {
        use describe_client_quotas_response::{EntityData, EntryData, ValueData};
        let Some((_, asked)) = decoded::<DescribeClientQuotasRequest>(request) else { return Action::Forward };
        let entry = EntryData {
            entity: vec![EntityData { entity_type: "user".into(), entity_name: Some("alice".into()) }],
            values: vec![ValueData { key: "producer_byte_rate".into(), value: 1e6 }],
        };
        let entries = Some(Vec::from_iter((!asked.components.is_empty()).then_some(entry)));
        answer(request, 1, &DescribeClientQuotasResponse { entries, ..Default::default() })
    };
    let with_quota =
        certify("--case broker/produce/v9/rate-above-the-quota", |broker| gateway(broker, quota_of_a_user));

    let login = fake_broker::start(0, None).unwrap().1.sasl.unwrap().0;
    let endless = editor::start(login, |response| {
        if response.api == "SaslAuthenticate" {
            response.set("SessionLifetimeMs", &[0; 8]);
        }
    });
    let options = "--sasl plain --user conform --case broker/sasl-authenticate/v1/session-ends";
    for (ended, setting) in
        [(with_quota, "no user has a quota"), (certify(options, |_| endless), "connections.max.reauth.ms")]
    {
        let detail = ended.outcomes[0]["detail"].as_str().unwrap();
        assert!(ended.count("not-run") == 1 && detail.contains(setting), "{}", ended.screen);
    }
}

#[test]
fn a_broker_without_an_authorizer_is_not_accused_of_serving_the_guest() {
    let without_authorizer = |response: &mut editor::Response| {
        let code = match response.api {
            "Metadata" if response.frame.windows(7).any(|name| name == b"conform") => {
                ErrorCode::UNKNOWN_TOPIC_OR_PARTITION
            }
            "CreateAcls" => ErrorCode::SECURITY_DISABLED,
            "DescribeClientQuotas" => ErrorCode::NONE,
            _ => return,
        };
        response.set("ErrorCode", &code.0.to_be_bytes());
    };
    let address = editor::start(fake_broker::start(0, None).unwrap().1.sasl.unwrap().0, without_authorizer);
    let password = tempfile::NamedTempFile::new().unwrap();
    fs::write(&password, super::relay::PASSWORD).unwrap();
    let logins =
        format!("--sasl plain --user conform --guest guest --guest-password-file {}", password.path().display());
    let ended =
        certify(&format!("{logins} --case broker/describe-client-quotas/v1/rights-none-on-cluster"), |_| address);
    assert!(ended.count("not-run") == 1 && ended.screen.contains("enable an authorizer"), "{}", ended.screen);
}
