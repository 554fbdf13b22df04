//! Deliberately faulty brokers that test the suite itself. The model broker passes every case, and a fault alters the
//! requests or responses of one API. [`check`] verifies that the case written for that fault catches it.

mod faults;
mod script;

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::{Duration, Instant};

use codec::{AbsentFields, ApiKey, ApiVersion, MessageKind, Value, decode_frame, encode_frame};
use rustls::{ServerConnection, StreamOwned};
use serde_json::{Value as Json, json};
use tempfile::NamedTempFile;

pub use faults::FAULTS;
pub use script::Script;

use crate::model::login::{GUEST, Heard, MECHANISMS, PASSWORD, Sasl, Stage, USER};
use crate::parallel::locked;

use crate::api;
use crate::brokers::live::{Access, LiveBroker, Settings, Target};
use crate::brokers::{Case, Consent};
use crate::clients::scripted_broker::{Reply, replied};
use crate::clients::tls::{AUTHORITY, Certificate};
use crate::model::{self, Model};
use crate::peer::{Listeners, Login};
use crate::rows::{Level, Outcome, Verdict};

/// The maximum request size, which is Apache Kafka's default.
const FRAME_LIMIT: i32 = 100 << 20;

/// A TLS listener's response to plaintext: a fatal `internal_error` alert (RFC 8446, 6).
const ALERT: [u8; 7] = [21, 3, 3, 0, 2, 2, 80];

/// The first byte of a TLS handshake (RFC 8446, 5.1).
const HANDSHAKE: u8 = 22;

/// The client's certificate, its key and its CA.
const CLIENT: &str = include_str!("../../bundled/adapters/apache-kafka/client.pem");

/// Number of brokers tested concurrently. Most of the time is spent waiting to confirm that nothing arrives.
const PARTS: usize = 32;

/// A fault and the case that must catch it.
#[derive(Clone, Copy, Debug)]
pub struct Fault {
    /// The fault's name on the command line.
    pub name: &'static str,
    /// A short description of the fault.
    pub what: &'static str,
    /// Public reports of such a fault.
    pub reports: &'static [&'static str],
    /// The case, such as `metadata/missing-topic`.
    case: &'static str,
    /// The affected API.
    api: &'static str,
    wrong: Wrong,
}

/// How a fault is injected.
#[derive(Clone, Copy, Debug)]
enum Wrong {
    /// Modify the request before it is handled.
    Asked(fn(&mut Json)),
    /// Modify the response body.
    Answer(fn(&mut Json)),
    /// Replace the request handler.
    Instead(fn(&mut Model, ApiVersion, &Json) -> Json),
    /// Modify the response bytes. An empty response closes the connection.
    Bytes(fn(&mut Vec<u8>)),
    /// Serve the request without the login or TLS that the listener requires.
    Served,
    /// Verify client certificates with this CA, or not at all.
    Trusts(Option<&'static str>),
    /// Run this function on a malformed request.
    Unreadable(fn(&mut Model, &[u8])),
    /// Modify the response to a raw SASL token.
    Token(fn(&mut Vec<u8>)),
}

/// Starts a broker with an optional fault on 127.0.0.1. Port 0 selects a free port. The other listeners always use free
/// ports. The broker runs until the process exits.
pub fn start(port: u16, fault: Option<&'static Fault>) -> io::Result<(SocketAddr, Listeners)> {
    play(port, fault, Script::default())
}

/// Like [`start`], with a script that overrides the broker's behavior.
pub fn play(port: u16, fault: Option<&'static Fault>, script: Script) -> io::Result<(SocketAddr, Listeners)> {
    let bind = |port| {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port))?;
        Ok::<_, io::Error>((listener.local_addr()?, listener))
    };
    let [(address, open), (sasl, login), (tls, secure)] = [bind(port)?, bind(0)?, bind(0)?];
    let mut model = Model::new(address.port());
    // Apache Kafka's default.
    model.session_slots = 1000;
    script.topics.iter().for_each(|topic| model.add_topic(topic, 1));
    let (model, script) = (Arc::new(Mutex::new(model)), Arc::new(script));
    for (listener, stage) in [(open, Stage::Open), (login, Stage::Stranger), (secure, Stage::Tls)] {
        let (model, script) = (model.clone(), script.clone());
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let (model, script, stage) = (model.clone(), script.clone(), stage.clone());
                if has_ended(&model) {
                    return;
                }
                thread::spawn(move || {
                    accept(&stream, stage, &model, fault, &script);
                    // Simulate a process exit: the listener must be gone before this connection closes.
                    while has_ended(&model) && TcpStream::connect(address).is_ok() {}
                });
            }
        });
    }
    let login = |mechanism: &str, user: &str| Login {
        mechanism: mechanism.to_owned(),
        user: user.to_owned(),
        secret: PASSWORD.to_owned(),
        ..Login::default()
    };
    let logins = MECHANISMS.map(|mechanism| login(mechanism, USER)).to_vec();
    let listeners = Listeners {
        sasl: Some((sasl, logins)),
        guest: Some(login("PLAIN", GUEST)),
        tls: Some(tls),
        ..Listeners::default()
    };
    Ok((address, listeners))
}

/// The SASL listener offers every mechanism. Sessions are short, because some cases wait for them to expire.
fn sasl() -> Sasl {
    Sasl {
        mechanisms: MECHANISMS.map(str::to_owned).to_vec(),
        wrong: None,
        binary_salt: false,
        session: Some(Duration::from_secs(3)),
    }
}

fn has_ended(model: &Mutex<Model>) -> bool {
    locked(model).has_ended
}

/// Serves a connection, over TLS if the client starts a handshake on the TLS listener.
fn accept(
    stream: &TcpStream,
    stage: Stage,
    model: &Mutex<Model>,
    fault: Option<&Fault>,
    script: &Script,
) -> Option<()> {
    stream.set_nodelay(true).ok()?;
    let mut first = [0];
    if stage != Stage::Tls || stream.peek(&mut first).is_err() || first != [HANDSHAKE] {
        return serve(stream, stage, model, fault, script);
    }
    let clients = match fault.map(|fault| fault.wrong) {
        Some(Wrong::Trusts(other)) => other,
        _ => Some(CLIENT),
    };
    let connection = ServerConnection::new(Certificate::Right.listener(clients).ok()?).ok()?;
    serve(StreamOwned::new(connection, stream), Stage::Open, model, fault, script)
}

/// Answers requests in order until the client disconnects or a request closes the connection.
fn serve(
    mut stream: impl Read + Write,
    mut stage: Stage,
    model: &Mutex<Model>,
    fault: Option<&Fault>,
    script: &Script,
) -> Option<()> {
    loop {
        let mut size = [0; 4];
        stream.read_exact(&mut size).ok()?;
        let length = Some(i32::from_be_bytes(size)).filter(|length| (1..=FRAME_LIMIT).contains(length))?;
        let length = u64::try_from(length).ok()?;
        // Grow the buffer as bytes arrive, instead of trusting the size prefix.
        let mut frame = size.to_vec();
        let read = (&mut stream).take(length).read_to_end(&mut frame).ok()?;
        let whole = u64::try_from(read).ok()? == length;
        if !whole {
            return None;
        }
        let (started, request) = (Instant::now(), model::next_request());
        let reply = script.reply(&frame);
        let answer = loop {
            let mut model = locked(model);
            model.request = request;
            let answer = answer(&mut model, &mut stage, fault, (script, reply.as_ref()), &frame)?;
            if started.elapsed() >= Duration::from_millis(model.waits_ms) {
                break answer;
            }
            drop(model);
            thread::sleep(Duration::from_millis(2));
        };
        match (answer, reply) {
            (answer, Some(reply)) => script::send(&mut stream, &answer.unwrap_or_default(), &reply)?,
            (Some(answer), None) => stream.write_all(&answer).ok().filter(|()| !answer.is_empty())?,
            (None, None) => {}
        }
    }
}

/// Returns the response frame, `Some(None)` if there is no response, or `None` to close the connection.
fn answer(
    model: &mut Model,
    stage: &mut Stage,
    fault: Option<&Fault>,
    (script, reply): (&Script, Option<&Reply>),
    frame: &[u8],
) -> Option<Option<Vec<u8>>> {
    model.waits_ms = 0;
    if stage.takes_bare_token() {
        let mut bytes = stage.hear_token(&sasl(), &frame[4..])?;
        if let Some(Wrong::Token(change)) = fault.map(|fault| fault.wrong) {
            change(&mut bytes);
        }
        return Some(Some(bytes));
    }
    let number = |at: usize| Some(i16::from_be_bytes(*frame.get(at..)?.first_chunk()?));
    let (key, version) = (number(4)?, ApiVersion(number(6)?));
    let correlation = i32::from_be_bytes(*frame.get(8..)?.first_chunk()?);
    let (_, lowest, highest) = *model::APIS.iter().find(|(api, ..)| *api == key)?;
    let protocol = definitions::bundled();
    let request = protocol.api_by_key(ApiKey(key), MessageKind::Request)?;
    let api = request.api_name();
    let is_advertised = script.has(api, version).unwrap_or((lowest..=highest).contains(&version.0));
    let wrong = fault.filter(|fault| fault.api == api).map(|fault| fault.wrong);
    let mut asked = match is_advertised {
        true => {
            let layout = protocol.frame_layout(request, version).ok()?;
            match (decode_frame(&layout, frame), wrong) {
                (Ok(frame), _) => frame.body().value().to_json(),
                (Err(_), Some(Wrong::Unreadable(act))) => {
                    act(model, frame);
                    return None;
                }
                (Err(_), _) => return None,
            }
        }
        false if api == "ApiVersions" => json!({}),
        false => return None,
    };
    if let Some(Wrong::Asked(change)) = wrong {
        change(&mut asked);
    }
    let heard = match stage.hear(&sasl(), api, version, &asked) {
        Heard::Closed if matches!(wrong, Some(Wrong::Served)) => Heard::Served,
        heard => heard,
    };
    (model.client, model.is_guest) = (client_of(frame), stage.is_guest());
    if model.is_muted() {
        model.waits_ms = u64::MAX;
        return Some(None);
    }
    let mut body = match (heard, wrong) {
        (Heard::Closed, _) if *stage == Stage::Tls => return Some(Some(ALERT.to_vec())),
        (Heard::Closed, _) => return None,
        (Heard::Answered(body), _) => body,
        // A request with a scripted response has no effect. For bootstrap APIs, the script only overrides some fields.
        _ if reply.is_some_and(Reply::has_body) && api::named(api).is_some_and(|facts| facts.bootstrap.is_none()) => {
            json!({})
        }
        (_, Some(Wrong::Instead(other))) => other(model, version, &asked),
        _ => model.answer(api, version, &asked),
    };
    if let Some(Wrong::Answer(change)) = wrong {
        change(&mut body);
    }
    if body.is_null() {
        return Some(None);
    }
    if api == "ApiVersions" {
        body = script.advertised(body);
    }
    let version = if is_advertised { version } else { ApiVersion(0) };
    let response = protocol.api_by_key(ApiKey(key), MessageKind::Response)?;
    let body = records::packed(response, body).ok()?;
    if let Some(reply) = reply {
        return Some(replied(protocol, response, (version, correlation), asked, &body, reply));
    }
    let layout = protocol.frame_layout(response, version).ok()?;
    let header = Value::from_json(&layout.header, &json!({ "CorrelationId": correlation }), AbsentFields::Drop).ok()?;
    let mut bytes =
        encode_frame(&layout, &header, &Value::from_json(&layout.body, &body, AbsentFields::Drop).ok()?).ok()?;
    if let Some(Wrong::Bytes(change)) = wrong {
        change(&mut bytes);
    }
    Some(Some(bytes))
}

/// Returns the client id, which follows the correlation id in the request header.
fn client_of(frame: &[u8]) -> String {
    let length = frame.get(12..14).map_or(0, |length| usize::from(u16::from_be_bytes([length[0], length[1]])));
    String::from_utf8_lossy(frame.get(14..14 + length).unwrap_or_default()).into_owned()
}

/// Returns the id of the case that caught each fault, or `None` if the designated case missed it.
pub fn check(faults: &'static [Fault], cases: &[Case]) -> anyhow::Result<Vec<Option<String>>> {
    let cases = &at_once(cases);
    let next = AtomicUsize::new(0);
    let work = || {
        let numbers =
            std::iter::from_fn(|| Some(next.fetch_add(1, Ordering::Relaxed)).filter(|number| *number < faults.len()));
        numbers.map(|number| Ok((number, caught(&faults[number], cases)?))).collect::<anyhow::Result<Vec<_>>>()
    };
    let found = thread::scope(|scope| {
        let workers: Vec<_> = (0..PARTS).map(|_| scope.spawn(work)).collect();
        workers.into_iter().map(joined).collect::<anyhow::Result<Vec<_>>>()
    })?;
    let found: BTreeMap<usize, Option<String>> = found.into_iter().flatten().collect();
    Ok(found.into_values().collect())
}

/// Disables retries, because the model applies changes immediately. Steps that wait for a timeout keep theirs.
fn at_once(cases: &[Case]) -> Vec<Case> {
    let mut cases = cases.to_vec();
    let steps = cases.iter_mut().flat_map(|case| &mut case.steps);
    steps.filter(|step| step.within_ms <= 10_000).for_each(|step| step.within_ms = 0);
    cases
}

fn joined<T>(thread: thread::ScopedJoinHandle<'_, T>) -> T {
    thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

/// Runs the case that targets a fault, newest version first.
fn caught(fault: &'static Fault, cases: &[Case]) -> anyhow::Result<Option<String>> {
    let (broker, _identity) = meet(Some(fault))?;
    let (api, slug) = fault.case.split_once('/').unwrap_or_default();
    let about = cases.iter().filter(|case| case.head.slug == slug);
    let versions = about.flat_map(|case| case.head.versions.iter().map(move |version| (case, version)));
    let mut versions: Vec<_> = versions
        .filter(|(case, version)| case.head.id(*version) == format!("broker/{api}/v{version}/{slug}"))
        .collect();
    versions.reverse();
    let mut outcomes = versions.into_iter().map(|(case, version)| broker.run_case(case, version));
    Ok(outcomes.find(|outcome| outcome.class.is_some()).map(|outcome| outcome.case))
}

/// Returns the failures of a correct broker, which must be empty.
pub fn control(cases: &[Case]) -> anyhow::Result<Vec<Outcome>> {
    // Run malformed-request cases separately: their hundreds of concurrent requests would delay the other cases.
    let (malformed, others): (Vec<Case>, Vec<Case>) = cases.iter().cloned().partition(Case::is_malformed);
    Ok([held_against(&others)?, held_against(&malformed)?].concat())
}

fn held_against(cases: &[Case]) -> anyhow::Result<Vec<Outcome>> {
    let run = |part: usize| -> anyhow::Result<Vec<Outcome>> {
        let (broker, _identity) = meet(None)?;
        let of_part = cases.iter().skip(part).step_by(PARTS);
        let all = of_part.flat_map(|case| case.head.versions.iter().map(move |version| (case, version)));
        let outcomes = all.map(|(case, version)| broker.run_case(case, version));
        // On a busy machine, a broker may time out once.
        let good = [Verdict::Pass, Verdict::Variant, Verdict::Unsupported, Verdict::Flaky];
        Ok(outcomes.filter(|outcome| !good.contains(&outcome.verdict)).collect())
    };
    thread::scope(|scope| {
        let parts: Vec<_> = (0..PARTS).map(|part| scope.spawn(move || run(part))).collect();
        let outcomes: anyhow::Result<Vec<Vec<Outcome>>> = parts.into_iter().map(joined).collect();
        Ok(outcomes?.concat())
    })
}

/// Starts a new broker and connects to it. Also returns the client's PEM file, which must outlive the cases.
fn meet(fault: Option<&'static Fault>) -> anyhow::Result<(LiveBroker<'static>, NamedTempFile)> {
    let (address, listeners) = start(0, fault)?;
    let mut identity = NamedTempFile::new()?;
    write!(identity, "{CLIENT}{AUTHORITY}")?;
    let target = Target {
        access: Access::from(Listeners { identity: Some(identity.path().to_owned()), ..listeners }),
        pid: fault.filter(|fault| matches!(fault.wrong, Wrong::Unreadable(_))).map(|_| std::process::id()),
        ..Target::new(vec![address], "fake")
    };
    let consents = BTreeSet::from([Consent::Describe, Consent::Writes, Consent::BrokerWrites, Consent::Hostile]);
    let settings = Settings { seed: 1, consents, level: Level::Observed };
    Ok((LiveBroker::connect(target, definitions::bundled(), settings)?, identity))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::all_cases::Cases;

    /// Runs a case at version 1 on a broker whose responses to `api` are changed.
    fn verdict(slug: &str, api: &'static str, change: fn(&mut Json)) -> Verdict {
        let fault = Fault { name: "", what: "", reports: &[], case: "", api, wrong: Wrong::Answer(change) };
        let (broker, _identity) = meet(Some(Box::leak(Box::new(fault)))).unwrap();
        let case = Cases::shared().brokers.iter().find(|case| case.head.slug == slug).unwrap();
        broker.run_case(case, ApiVersion(1)).verdict
    }

    #[test]
    fn a_broker_may_report_a_wrong_password_in_its_scram_token() {
        let in_token = |answer: &mut Json| {
            if answer["ErrorCode"] == 58 {
                *answer = json!({ "AuthBytes": { "hex": codec::hex(b"e=invalid-proof") } });
            }
        };
        assert_eq!(verdict("scram-sha-256-with-wrong-proof", "SaslAuthenticate", in_token), Verdict::Variant);
    }

    #[test]
    fn the_version_of_a_cleanup_step_does_not_skip_a_case() {
        let old_delete_topics = |answer: &mut Json| {
            let apis = answer["ApiKeys"].as_array_mut().unwrap();
            apis.iter_mut().find(|api| api["ApiKey"] == 20).unwrap()["MaxVersion"] = 3.into();
        };
        assert_eq!(verdict("old-versions-create-a-topic", "ApiVersions", old_delete_topics), Verdict::Pass);
    }
}
