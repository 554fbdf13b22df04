//! The recording proxy between raw sockets and brokers of the tester.

mod healthy;
mod limits;
mod running;

use std::collections::BTreeSet;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use base::capture;
use brokers::run::{LiveBroker, Target, new_run_id, scratch_prefix};
use clients::server::{Reply, Script, Server};
use codec::{AbsentFields, ApiVersion, FrameLayout, MessageKind, Value, decode_frame, encode_frame};
use kafka_conform::interop::{self, Cluster, Shown};
use kafka_conform::proxy::{Event, Proxy, What};
use kafka_conform::tester::fake_broker;
use serde_json::{Value as Json, json};

use crate::binary;

/// A process that is killed when its test ends, even on failure.
struct Ending(Child);

impl Drop for Ending {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

type Events = Arc<Mutex<Vec<Event>>>;

fn proxy(broker: SocketAddr) -> (Proxy, Events) {
    let events = Events::default();
    let noted = events.clone();
    let listener = Box::new(move |event| noted.lock().unwrap().push(event));
    let host = broker.ip().to_string();
    let listen = "127.0.0.1:0".parse().unwrap();
    (
        Proxy::start(Default::default(), definitions::bundled(), (&host, broker.port()), listen, true, listener)
            .unwrap(),
        events,
    )
}

/// Waits for about `count` remarks and returns them.
fn remarks(events: &Events, count: usize) -> Vec<String> {
    let deadline = Instant::now() + Duration::from_secs(20);
    loop {
        let all: Vec<String> =
            events.lock().unwrap().iter().flat_map(|event| &event.remarks).map(|remark| remark.what.clone()).collect();
        if all.len() >= count || Instant::now() > deadline {
            return all;
        }
        std::thread::sleep(Duration::from_millis(5));
    }
}

fn layout(api: &str, version: i16, kind: MessageKind) -> FrameLayout {
    let protocol = definitions::bundled();
    protocol.frame_layout(protocol.api(api, kind).unwrap(), ApiVersion(version)).unwrap()
}

pub fn request(api: &str, version: i16, id: i32, body: Json) -> Vec<u8> {
    let layout = layout(api, version, MessageKind::Request);
    let key = layout.body.spec().api_key.unwrap().0;
    let header = json!({ "RequestApiKey": key, "RequestApiVersion": version, "CorrelationId": id, "ClientId": "test" });
    let value = |layout, json| Value::from_json(layout, json, AbsentFields::Drop).unwrap();
    encode_frame(&layout, &value(&layout.header, &header), &value(&layout.body, &body)).unwrap()
}

pub fn response(api: &str, version: i16, id: i32, body: Json) -> Vec<u8> {
    let (layout, header) = (layout(api, version, MessageKind::Response), json!({ "CorrelationId": id }));
    let value = |layout, json| Value::from_json(layout, json, AbsentFields::Drop).unwrap();
    encode_frame(&layout, &value(&layout.header, &header), &value(&layout.body, &body)).unwrap()
}

fn connect(address: SocketAddr) -> TcpStream {
    let socket = TcpStream::connect(address).unwrap();
    socket.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
    socket
}

/// The next frame, size included; empty at the end of the connection.
fn read(socket: &mut TcpStream) -> Vec<u8> {
    let mut frame = vec![0; 4];
    if socket.read_exact(&mut frame).is_err() {
        return Vec::new();
    }
    frame.resize(4 + u32::from_be_bytes(frame[..4].try_into().unwrap()) as usize, 0);
    socket.read_exact(&mut frame[4..]).unwrap();
    frame
}

fn ask(socket: &mut TcpStream, request: &[u8]) -> Vec<u8> {
    socket.write_all(request).unwrap();
    read(socket)
}

fn body(api: &str, version: i16, answer: &[u8]) -> Json {
    decode_frame(&layout(api, version, MessageKind::Response), answer).unwrap().body().value().to_json()
}

fn scripted(script: impl FnOnce(&mut Script)) -> Server {
    let mut own = Script::of_all(definitions::bundled());
    script(&mut own);
    Server::start(definitions::bundled(), own).unwrap()
}

fn replies(reply: Json) -> Server {
    scripted(|script| script.replies = vec![serde_json::from_value::<Reply>(reply).unwrap()])
}

#[test]
fn answers_are_passed_on_as_they_are() {
    let (address, _) = fake_broker::start(0, None).unwrap();
    let (proxy, events) = proxy(address);
    let (mut direct, mut through) = (connect(address), connect(proxy.address()));
    let topic = json!({ "Topics": [{ "Name": "t", "NumPartitions": 1, "ReplicationFactor": 1 }] });
    let describe = json!({ "Resources": [{ "ResourceType": 2, "ResourceName": "t", "ConfigurationKeys": null }] });
    assert_eq!(
        body("CreateTopics", 5, &ask(&mut through, &request("CreateTopics", 5, 1, topic)))["Topics"][0]["ErrorCode"],
        0
    );
    for (api, version, asked) in
        [("ApiVersions", 0, json!({})), ("DescribeConfigs", 1, describe.clone()), ("DescribeConfigs", 4, describe)]
    {
        let request = request(api, version, 7, asked);
        let answer = ask(&mut through, &request);
        assert_eq!(answer, ask(&mut direct, &request), "{api} v{version}");
        assert!(answer.len() > 100);
    }
    // A Produce request with Acks 0 has no response, so the next response belongs to the next request.
    through.write_all(&request("Produce", 9, 8, json!({ "Acks": 0 }))).unwrap();
    assert_eq!(ask(&mut through, &request("ApiVersions", 0, 9, json!({})))[4..8], [0, 0, 0, 9]);
    assert_eq!(remarks(&events, 0), [""; 0]);
}

#[test]
fn every_node_is_reached_through_the_proxy() {
    let broker = scripted(|script| script.nodes = [1, 2].into());
    let (proxy, events) = proxy(broker.address());
    for version in 0..=13 {
        let answer = ask(&mut connect(proxy.address()), &request("Metadata", version, 1, json!({ "Topics": [] })));
        let nodes = body("Metadata", version, &answer)["Brokers"].clone();
        assert_eq!((&nodes[0]["Port"], nodes.as_array().unwrap().len()), (&proxy.address().port().into(), 2));
        let port = nodes[1]["Port"].as_u64().unwrap() as u16;
        assert!(broker.addresses().values().all(|address| address.port() != port));
        ask(&mut connect(([127, 0, 0, 1], port).into()), &request("ApiVersions", 0, 2, json!({})));
        assert_eq!(broker.exchanges().last().unwrap().node, 2);
    }
    assert_eq!(remarks(&events, 0), [""; 0]);
}

#[test]
fn what_deviates_is_told() {
    let api_versions = |version| request("ApiVersions", version, 1, json!({}));
    for (reply, what) in [
        (json!({ "wrong_correlation": true }), "no request has this correlation id"),
        (json!({ "truncate": 3 }), "does not decode"),
        (json!({ "close": true }), "the broker closed the connection without a response"),
        (json!({ "cut": 9 }), "the connection closed in the middle of a frame"),
        (json!({ "hex": "00000000000000" }), "bytes after the end of the message"),
        (json!({ "frame": "80000000" }), "not a Kafka frame; the rest of the connection is not checked"),
    ] {
        let mut reply = reply;
        reply["api"] = "ApiVersions".into();
        let broker = replies(reply);
        let (proxy, events) = proxy(broker.address());
        let mut socket = connect(proxy.address());
        socket.write_all(&api_versions(0)).unwrap();
        assert_eq!(remarks(&events, 1).first().map(String::as_str), Some(what));
    }
    // Responses out of order.
    let broker = replies(json!({ "api": "ApiVersions", "hold": true, "times": 1 }));
    let (proxy, events) = self::proxy(broker.address());
    let mut socket = connect(proxy.address());
    socket.write_all(&[api_versions(0), request("ApiVersions", 0, 2, json!({}))].concat()).unwrap();
    assert_eq!([read(&mut socket)[7], read(&mut socket)[7]], [2, 1]);
    assert_eq!(remarks(&events, 1), ["answered before an older request"]);
}

#[test]
fn a_client_must_keep_to_what_is_advertised() {
    let broker = scripted(|script| script.caps = [(3, "0-1".parse().unwrap()), (18, "0-2".parse().unwrap())].into());
    let (proxy, events) = proxy(broker.address());
    let mut socket = connect(proxy.address());
    // A client may send ApiVersions at any version. Here it gets a version 0 response (KIP-511).
    let answer = ask(&mut socket, &request("ApiVersions", 4, 1, json!({ "ClientSoftwareName": "a" })));
    assert_eq!(answer[8..10], [0, 35]);
    ask(&mut socket, &request("ApiVersions", 2, 2, json!({})));
    ask(&mut socket, &request("Metadata", 1, 3, json!({ "Topics": [] })));
    assert_eq!(remarks(&events, 0), [""; 0]);
    socket.write_all(&request("Metadata", 2, 4, json!({ "Topics": [] }))).unwrap();
    let said = remarks(&events, 2);
    assert_eq!(said, ["version not advertised", "the broker closed the connection without a response"]);
    connect(proxy.address()).write_all(&request("ListGroups", 0, 5, json!({}))).unwrap();
    assert_eq!(remarks(&events, 3)[2], "API not advertised");
}

#[test]
fn tokens_without_a_header_are_known_and_blanked() {
    let (_, listeners) = fake_broker::start(0, None).unwrap();
    let (proxy, events) = proxy(listeners.sasl.unwrap().0);
    const PASSWORD: &[u8] = b"a-password";
    for version in [0, 1] {
        let mut socket = connect(proxy.address());
        let handshake = request("SaslHandshake", version, 1, json!({ "Mechanism": "PLAIN" }));
        assert_eq!(ask(&mut socket, &handshake)[8..10], [0, 0]);
        let token = b"\0conform\0a-password";
        if version == 0 {
            assert_eq!(ask(&mut socket, &[&[0, 0, 0, 19], &token[..]].concat()), [0; 4]);
        } else {
            let token = json!({ "AuthBytes": { "hex": codec::hex(token) } });
            assert_eq!(ask(&mut socket, &request("SaslAuthenticate", 1, 2, token))[8..10], [0, 0]);
        }
        assert!(
            !body("ApiVersions", 0, &ask(&mut socket, &request("ApiVersions", 0, 3, json!({}))))["ApiKeys"].is_null()
        );
    }
    // The same password elsewhere.
    let body = json!({ "Topics": [{ "Name": "a-password" }] });
    ask(&mut connect(proxy.address()), &request("Metadata", 5, 4, body));
    let events = events.lock().unwrap();
    let frames = || {
        events.iter().filter_map(|event| if let What::Frame { bytes, .. } = &event.what { Some(bytes) } else { None })
    };
    assert!(frames().count() >= 13, "{events:?}");
    assert!(frames().all(|bytes| !bytes.windows(PASSWORD.len()).any(|part| part == PASSWORD)));
    assert!(events.iter().take(14).all(|event| event.remarks.is_empty()), "{events:?}");
}

#[test]
fn damaged_frames_leave_no_secret_in_a_capture_or_on_the_screen() {
    for frame in crate::doubts::with_secrets() {
        let mut sent = crate::doubts::damaged(&frame);
        // A size that ends the frame before its secret.
        let start = frame.windows(3).position(|text| text == b"Qhu").unwrap();
        sent.push([&(start as u32 - 4).to_be_bytes(), &frame[4..]].concat());
        for bytes in sent {
            let silent = TcpListener::bind("127.0.0.1:0").unwrap();
            // A proxy remembers each secret that it has seen.
            let (proxy, events) = proxy(silent.local_addr().unwrap());
            let mut client = connect(proxy.address());
            client.write_all(&bytes).unwrap();
            silent.accept().unwrap().0.read_exact(&mut vec![0; bytes.len()]).unwrap();
            let events = events.lock().unwrap();
            let kept = events
                .iter()
                .filter_map(|event| if let What::Frame { bytes, .. } = &event.what { Some(bytes) } else { None });
            let kept = String::from_iter(kept.map(|bytes| bytes.escape_ascii().to_string()));
            assert!(!kept.is_empty() && !kept.contains("Qhu") && !kept.contains("nter"), "{kept}");
            assert!(!format!("{events:?}").contains(&i32::from_be_bytes(*b"Qhun").to_string()), "{events:?}");
        }
    }
}

#[test]
fn a_side_that_stalls_or_floods_harms_nobody_else() {
    let (address, _) = fake_broker::start(0, None).unwrap();
    let (proxy, events) = proxy(address);
    // A frame that claims 100 MiB and stalls, bytes that are not a frame, and a client that never reads.
    let mut stalls = connect(proxy.address());
    stalls.write_all(&[6, 64, 0, 0, 0, 18]).unwrap();
    let mut other = connect(proxy.address());
    other.write_all(b"GET / HTTP/1.1\r\n\r\n").unwrap();
    let floods = connect(proxy.address());
    floods.set_write_timeout(Some(Duration::from_millis(200))).unwrap();
    let many = request("ApiVersions", 0, 1, json!({})).repeat(1000);
    while (&floods).write_all(&many).is_ok() {}
    assert!(!ask(&mut connect(proxy.address()), &request("ApiVersions", 0, 2, json!({}))).is_empty());
    assert!(remarks(&events, 1).iter().any(|what| what.starts_with("not a Kafka frame")));
    // The proxy shuts down although these connections are still open.
    let started = Instant::now();
    drop(proxy);
    assert!(read(&mut stalls).is_empty());
    assert!(started.elapsed() < Duration::from_secs(10));
}

#[test]
fn an_address_that_leads_to_the_proxy_stays() {
    let listen = crate::close(TcpListener::bind("127.0.0.1:0").unwrap());
    let node = json!({ "NodeId": 1, "Host": "127.0.0.1", "Port": listen.port() });
    let broker = replies(json!({ "api": "Metadata", "value": { "Brokers": [node], "Topics": [] } }));
    let upstream = ("127.0.0.1", broker.address().port());
    let proxy =
        Proxy::start(Default::default(), definitions::bundled(), upstream, listen, false, Box::new(|_| {})).unwrap();
    let answer = ask(&mut connect(proxy.address()), &request("Metadata", 1, 1, json!({ "Topics": [] })));
    assert_eq!(body("Metadata", 1, &answer)["Brokers"][0]["Port"], listen.port());
}

#[test]
fn a_broker_is_not_to_blame_for_a_client_that_leaves() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let (proxy, events) = proxy(listener.local_addr().unwrap());
    let mut client = connect(proxy.address());
    client.write_all(&request("ApiVersions", 0, 1, json!({}))).unwrap();
    client.write_all(&request("Metadata", 1, 2, json!({ "Topics": [] }))).unwrap();
    // More than the socket buffers hold, so the proxy is still forwarding when the client disconnects.
    let batch = json!({ "Index": 0, "Records": { "hex": "00".repeat(12 << 20) } });
    let topic = json!({ "Name": "t", "PartitionData": [batch] });
    client.write_all(&request("Produce", 3, 3, json!({ "Acks": 1, "TopicData": [topic] }))).unwrap();
    let (mut broker, _) = listener.accept().unwrap();
    // Closing a socket with unread data causes a reset.
    broker.write_all(&[0, 0, 0, 10, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0]).unwrap();
    std::thread::sleep(Duration::from_millis(200));
    drop(client);
    for _ in 0..20 {
        std::thread::sleep(Duration::from_millis(20));
        if broker.write_all(&[0, 0, 0, 4, 0, 0, 0, 9]).is_err() {
            break;
        }
    }
    drop(proxy);
    let events = events.lock().unwrap();
    let remarks: Vec<&str> = events.iter().flat_map(|event| &event.remarks).map(|remark| &*remark.what).collect();
    assert!(!remarks.iter().any(|what| what.contains("closed the connection")), "{remarks:?}");
}

#[test]
fn the_command_writes_a_capture_and_ends_with_a_summary() {
    let (address, _) = fake_broker::start(0, None).unwrap();
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("trace.pcap");
    let mut command = Command::new(binary());
    command.args(["proxy", "--show", "--upstream", &address.to_string(), "--pcap"]).arg(&file);
    let mut process = Ending(command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap());
    let mut lines = BufReader::new(process.0.stdout.take().unwrap()).lines().map(Result::unwrap);
    let own = lines.next().unwrap().parse().unwrap();
    let mut socket = connect(own);
    let requests = [request("ApiVersions", 0, 1, json!({})), request("Metadata", 9, 2, json!({ "Topics": [] }))];
    let answers = requests.each_ref().map(|request| ask(&mut socket, request));
    socket.write_all(&request("ListGroups", 0, 3, json!({}))[..10]).unwrap();
    drop(socket);
    let said: Vec<String> = lines.by_ref().take(5).collect();
    assert!(said[2].starts_with("#1 Metadata v9 request {\"Topics\":[]"), "{said:?}");
    assert!(said[4].contains("DEVIATES client: the connection closed in the middle of a frame"), "{said:?}");
    let id = rustix::process::Pid::from_child(&process.0);
    rustix::process::kill_process(id, rustix::process::Signal::INT).unwrap();
    let rest: Vec<String> = lines.collect();
    assert_eq!(process.0.wait().unwrap().code(), Some(1));
    assert!(rest.contains(&"2 requests".to_owned()) && rest.contains(&"1 deviations".to_owned()), "{rest:?}");

    let file = std::fs::read(file).unwrap();
    let capture = capture::read(&file, &[], definitions::bundled()).unwrap();
    let bytes: Vec<&[u8]> = capture.messages.iter().map(|message| capture.bytes(message)).collect();
    assert_eq!(bytes[..3], [&*requests[0], &answers[0], &requests[1]]);
    // As the broker sent it, with its own address.
    assert_eq!(body("Metadata", 9, bytes[3])["Brokers"][0]["Port"], address.port());
    assert_ne!(bytes[3], answers[1]);
    assert_eq!((capture.messages[0].to, capture.messages[1].from), (address, address));
}

#[test]
fn interop_shows_where_a_client_and_a_broker_part() {
    let (address, _) = fake_broker::start(0, None).unwrap();
    for (fault, code) in [("", 0), ("hides-errors", 1)] {
        let folder = tempfile::tempdir().unwrap();
        let faulty = if fault.is_empty() { String::new() } else { format!(", \"--fault\", \"{fault}\"") };
        let manifest = format!(
            "name = \"some-client\"\nrole = [\"client\"]\nlanguage = \"rust\"\nversions = [\"1\"]\n\
             run = [{:?}, \"fake\", \"client\"{faulty}]\n",
            std::path::absolute(binary()).unwrap()
        );
        std::fs::write(folder.path().join("adapter.toml"), manifest).unwrap();
        let out = folder.path().join("out");
        let mut command = Command::new(binary());
        command.args(["interop", "--client", "some-client", "--allow-writes", "--broker", &address.to_string()]);
        command.args(["--scenario", "*-missing-topic"]);
        let output = command.arg("--adapters").arg(folder.path()).arg("--out").arg(&out).output().unwrap();
        assert_eq!(output.status.code(), Some(code), "{output:?}");
        // Runs of some pairs become one page, with their captures.
        let merged = folder.path().join("merged");
        let status = Command::new(binary()).args(["report", "merge", "--out"]).arg(&merged).arg(&out).status().unwrap();
        assert!(status.success());
        let page = std::fs::read_to_string(out.join("index.html")).unwrap();
        assert_eq!(std::fs::read_to_string(merged.join("index.html")).unwrap(), page);
        let captures = std::fs::read_dir(&merged).unwrap().count() - 2;
        assert_eq!(page.matches("<section id=").count(), captures);
        assert_eq!((captures > 0, page.contains("<td class=\"fail\"><a href=\"#")), (code == 1, code == 1), "{page}");
    }
}

/// A client that puts a secret and odd characters in its replies.
const ODD: &str = r#"while read -r line; do
    id=${line#*\"id\":}; id=${id%%[,\}]*}
    case $line in
        *\"start\"*) echo '{"protocol":1,"peer":"odd","version":"1","language":"sh","supports":{},"operations":{"list_topics":{},"create_topics":{}}}' ;;
        *\"stop\"*) exit ;;
        *list_topics*) printf '{"id":%s,"unsupported":"no %s"}\n' "$id" "$ODD_TOKEN" ;;
        *) printf '{"id":%s,"error":"\\u001b]0;title\\u0007 \\u202e"}\n' "$id" ;;
    esac
done"#;

#[test]
fn interop_shows_no_secret_and_nothing_hidden() {
    let (address, _) = fake_broker::start(0, None).unwrap();
    let folder = tempfile::tempdir().unwrap();
    let manifest = format!(
        "name = \"odd\"\nrole = [\"client\"]\nlanguage = \"sh\"\nversions = [\"1\"]\nrun = [\"sh\", \"-c\", {ODD:?}]\n"
    );
    std::fs::write(folder.path().join("adapter.toml"), manifest).unwrap();
    let out = folder.path().join("out");
    let mut command = Command::new(binary());
    command.args(["interop", "--client", "odd", "--allow-writes", "--broker", &address.to_string()]);
    command.args(["--scenario", "{list-topics,create-topic}"]);
    command.env("ODD_TOKEN", "hunter2-hunter2").arg("--adapters").arg(folder.path()).arg("--out").arg(&out);
    let said = String::from_utf8(command.output().unwrap().stdout).unwrap();
    let page = std::fs::read_to_string(out.join("index.html")).unwrap();
    assert!(said.contains("U+202E") && !said.contains(['\u{1b}', '\u{202e}']), "{said:?}");
    assert!(page.contains("list-topics: no ") && !page.contains("hunter2"), "{page}");
}

/// A client and a broker, connected through a proxy. The broker is a bare socket.
struct Wire {
    client: TcpStream,
    broker: TcpStream,
    events: Events,
    _proxy: Proxy,
}

fn wire() -> (Wire, TcpListener) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let (proxy, events) = proxy(listener.local_addr().unwrap());
    let client = connect(proxy.address());
    (Wire { client, broker: listener.accept().unwrap().0, events, _proxy: proxy }, listener)
}

impl Wire {
    fn request(&mut self, frame: &[u8]) {
        self.client.write_all(frame).unwrap();
        assert_eq!(read(&mut self.broker), frame);
    }

    fn respond(&mut self, frame: &[u8]) {
        self.broker.write_all(frame).unwrap();
        assert_eq!(read(&mut self.client), frame);
    }

    /// Closes the broker's side. Returns each remark with whether it is a deviation.
    fn close(self) -> Vec<(String, bool)> {
        drop(self.broker);
        let deadline = Instant::now() + Duration::from_secs(60);
        while !self.events.lock().unwrap().iter().any(|event| matches!(event.what, What::Closed)) {
            assert!(Instant::now() < deadline, "the proxy does not report the close");
            std::thread::sleep(Duration::from_millis(5));
        }
        let events = self.events.lock().unwrap();
        events.iter().flat_map(|event| &event.remarks).map(|one| (one.what.clone(), one.deviates)).collect()
    }
}

#[test]
fn malformed_records_deviate_but_the_suites_own_limit_does_not() {
    let batch = |batch: Json| records::write(&json!([batch])).unwrap();
    let good = batch(json!({ "Records": [{ "Value": "a" }] }));
    let malformed = || vec![("malformed records".to_owned(), true)];
    let large = batch(json!({ "Codec": "snappy", "Records": [{ "Value": "a".repeat(1 << 20) }] }));
    let huge = Vec::from_iter((0..40_i64).flat_map(|offset| [&offset.to_be_bytes(), &large[8..]].concat()));
    let unchecked = || vec![("too many records to check".to_owned(), false)];
    for (bytes, in_request, in_response) in [
        (good.clone(), vec![], vec![]),
        (batch(json!({ "Crc": 1, "Records": [{}] })), malformed(), malformed()),
        (batch(json!({ "RecordsCount": 2, "Records": [{}] })), malformed(), malformed()),
        (good[..good.len() - 1].to_vec(), malformed(), vec![]),
        (huge, unchecked(), unchecked()),
    ] {
        let partitions = json!([{ "Records": { "hex": codec::hex(&bytes) } }]);
        let (mut wire, _listener) = wire();
        wire.request(&request("Produce", 9, 1, json!({ "Acks": 0, "TopicData": [{ "PartitionData": partitions }] })));
        assert_eq!(wire.close(), in_request);
        let (mut wire, _listener) = self::wire();
        wire.request(&request("Fetch", 12, 1, json!({ "Topics": [{ "Partitions": [{}] }] })));
        let partitions = json!([{ "HighWatermark": 40, "Records": partitions[0]["Records"] }]);
        wire.respond(&response("Fetch", 12, 1, json!({ "Responses": [{ "Partitions": partitions }] })));
        assert_eq!(wire.close(), in_response);
    }
}

#[test]
fn a_response_that_breaks_an_invariant_deviates() {
    for (port, remarks) in
        [(9092, vec![]), (-1, vec![("breaks the invariant usable-address, a must".to_owned(), true)])]
    {
        let (mut wire, _listener) = wire();
        wire.request(&request("FindCoordinator", 3, 1, json!({ "Key": "g" })));
        let answer = response("FindCoordinator", 3, 1, json!({ "Host": "127.0.0.1", "Port": port }));
        wire.broker.write_all(&answer).unwrap();
        read(&mut wire.client);
        assert_eq!(wire.close(), remarks);
    }
}

#[test]
fn a_close_deviates_only_if_the_broker_stays_up_and_has_no_reason() {
    let fetch = request("Fetch", 12, 2, json!({}));
    let deviations =
        |remarks: Vec<(String, bool)>| remarks.into_iter().map(|(_, deviates)| deviates).collect::<Vec<_>>();
    for stays_up in [true, false] {
        let (mut wire, listener) = wire();
        wire.request(&fetch);
        // The client is cut off in the middle of its next request, which is not its fault.
        wire.client.write_all(&fetch[..9]).unwrap();
        wire.broker.write_all(&[0, 0, 0, 9, 0]).unwrap();
        let _listener = stays_up.then_some(listener);
        assert_eq!(deviations(wire.close()), [stays_up; 2]);
    }
    let (mut wire, _listener) = wire();
    wire.request(&request("Produce", 9, 1, json!({ "Acks": 0 })));
    wire.request(&fetch);
    assert_eq!(deviations(wire.close()), [false]);
    let (mut wire, _listener) = self::wire();
    wire.request(&request("SaslAuthenticate", 1, 1, json!({})));
    wire.respond(&response("SaslAuthenticate", 1, 1, json!({ "SessionLifetimeMs": 1 })));
    wire.request(&fetch);
    assert_eq!(deviations(wire.close()), [false]);
}

#[test]
fn no_part_of_a_malformed_or_early_login_is_kept() {
    let mut truncated = request("SaslAuthenticate", 2, 1, json!({ "AuthBytes": { "hex": "5151515151515151" } }));
    truncated.truncate(truncated.len() - 2);
    truncated[3] -= 2;
    for frame in [truncated, b"\0\0\0\x0b\0a\0QQQQQQQQ".to_vec()] {
        let (mut wire, _listener) = wire();
        wire.request(&frame);
        let events = wire.events.lock().unwrap();
        let What::Frame { bytes, .. } = &events[1].what else { panic!("{events:?}") };
        assert!(bytes.len() == frame.len() && !bytes.contains(&b'Q'), "{bytes:?}");
    }
}

#[test]
fn the_command_succeeds_only_if_it_checked_a_message() {
    let (address, _) = fake_broker::start(0, None).unwrap();
    for (sends, code) in [(false, 3), (true, 0)] {
        let mut command = Command::new(binary());
        command.args(["proxy", "--show", "--upstream", &address.to_string()]);
        let mut process = Ending(command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap());
        let mut lines = BufReader::new(process.0.stdout.take().unwrap()).lines().map(Result::unwrap);
        let own = lines.next().unwrap().parse().unwrap();
        if sends {
            ask(&mut connect(own), &request("ApiVersions", 0, 1, json!({})));
            lines.next();
        }
        let id = rustix::process::Pid::from_child(&process.0);
        rustix::process::kill_process(id, rustix::process::Signal::INT).unwrap();
        assert_eq!(process.0.wait().unwrap().code(), Some(code));
    }
}

/// Runs `interop` with the suite's fake client, outside a checkout. Returns the exit code and all output.
fn run_interop(broker: SocketAddr, arguments: &[&str], manifest: &str) -> (Option<i32>, String) {
    let folder = tempfile::tempdir().unwrap();
    let head = "name = \"some-client\"\nrole = [\"client\"]\nlanguage = \"rust\"\nversions = [\"1\"]\n";
    let manifest = manifest.replace("SUITE", &format!("{:?}", std::path::absolute(binary()).unwrap()));
    std::fs::write(folder.path().join("adapter.toml"), format!("{head}{manifest}")).unwrap();
    let mut command = Command::new(binary());
    command.args(["interop", "--client", "some-client", "--broker", &broker.to_string()]).args(arguments);
    command.env("XDG_STATE_HOME", folder.path()).arg("--adapters").arg(folder.path());
    let output = command.arg("--out").arg(folder.path().join("out")).output().unwrap();
    (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

const CORRECT_CLIENT: &str = r#"run = [SUITE, "fake", "client"]"#;

#[test]
fn interop_without_consent_sends_nothing() {
    let broker = scripted(|_| {});
    assert_eq!(run_interop(broker.address(), &[], CORRECT_CLIENT).0, Some(2));
    assert_eq!(broker.exchanges().len(), 0);
}

#[test]
fn interop_does_not_succeed_without_a_verdict() {
    let (address, _) = fake_broker::start(0, None).unwrap();
    let client = format!("run = [\"sh\", \"-c\", {ODD:?}]");
    let (code, said) = run_interop(address, &["--allow-writes", "--scenario", "delete-topic"], &client);
    assert!(code == Some(3) && said.contains("nothing was judged"), "{code:?} {said}");
}

#[test]
fn interop_does_not_blame_a_client_if_the_suite_cannot_read() {
    // The first Fetch is the control's. All later ones get NOT_LEADER_OR_FOLLOWER.
    let refusal = json!({ "Responses": [{ "Partitions": [{ "ErrorCode": 6 }] }] });
    let script = json!({ "replies": [{ "api": "Fetch", "times": 1 }, { "api": "Fetch", "value": refusal }] });
    let (address, _) = fake_broker::play(0, None, serde_json::from_value(script).unwrap()).unwrap();
    let arguments = ["--allow-writes", "--scenario", "{write-records,list-topics}"];
    let (code, said) = run_interop(address, &arguments, CORRECT_CLIENT);
    assert!(code == Some(3) && said.contains("1, incomplete") && said.contains("Fetch: error 6"), "{code:?} {said}");
}

/// The nodes that received a request of this API.
fn receivers(broker: &Server, api: &str) -> Vec<i32> {
    broker.exchanges().iter().filter(|one| one.is_of(definitions::bundled(), api)).map(|one| one.node).collect()
}

/// Three nodes. Node 1 leads topic `t`.
fn cluster(replies: Json) -> Server {
    scripted(|script| (script.nodes, script.replies) = ([1, 2, 3].into(), serde_json::from_value(replies).unwrap()))
}

#[test]
fn the_suites_own_client_writes_to_the_leader_and_only_once() {
    let result = |code| json!({ "Responses": [{ "PartitionResponses": [{ "ErrorCode": code }] }] });
    for (reply, is_written) in [
        (json!({ "api": "Produce", "value": result(0) }), true),
        (json!({ "api": "Produce", "value": result(7) }), false),
        (json!({ "api": "Produce", "close": true }), false),
    ] {
        let broker = cluster(json!([reply, { "api": "InitProducerId", "value": { "ProducerId": 5 } }]));
        let (target, settings) = (Target::new(vec![broker.addresses()[&3]], "cluster"), interop::settings());
        let resources = json!([{ "Topic": "t", "Partition": 0, "Records": [{ "Value": "a" }] }]);
        let message = json!({ "op": "produce", "idempotent": true, "resources": resources });
        let shown = interop::by_suite(&target, &settings)(message.as_object().unwrap().clone(), &[]);
        assert_eq!((matches!(shown, Shown::Value(_)), matches!(shown, Shown::Blocked(_))), (is_written, !is_written));
        assert_eq!(receivers(&broker, "Produce"), [1], "{reply}");
    }
}

#[test]
fn the_cleanup_deletes_groups_before_their_topics_and_says_why_one_stays() {
    let run = new_run_id();
    let name = scratch_prefix(Some(&run), [0; 6]);
    let replies = json!([
        { "api": "Metadata", "value": { "Topics": [{ "Name": name }] }, "unasked": true },
        { "api": "ListGroups", "value": { "Groups": [{ "GroupId": name }] } },
        { "api": "DescribeAcls", "value": {} },
        { "api": "DescribeClientQuotas", "value": {} },
        { "api": "ListTransactions", "value": {} },
        { "api": "DescribeUserScramCredentials", "value": {} },
        { "api": "DeleteGroups", "value": { "Results": [{ "GroupId": name, "ErrorCode": 30 }] } },
        { "api": "DeleteTopics", "value": { "Responses": [{ "Name": name }] } },
    ]);
    let broker = scripted(|script| script.replies = serde_json::from_value(replies).unwrap());
    let target = Target { run_id: Some(run), ..Target::new(vec![broker.addresses()[&1]], "broker") };
    let left = LiveBroker::connect(target, definitions::bundled(), interop::settings()).unwrap().clean_up();
    // This broker also goes on listing the topic that it has deleted.
    assert!(left[0].contains("could not remove 1 group, 1 topic named"), "{left:?}");
    assert!(left[0].contains("GROUP_AUTHORIZATION_FAILED"), "{left:?}");
    let first = |api| broker.exchanges().iter().position(|one| one.is_of(definitions::bundled(), api)).unwrap();
    assert!(first("DeleteGroups") < first("DeleteTopics"));
}

#[test]
fn interop_cleans_up_on_every_node_or_says_what_is_left() {
    let run = new_run_id();
    let group = scratch_prefix(Some(&run), [0; 6]);
    for (code, is_left) in [(0, false), (30, true)] {
        let broker = cluster(json!([
            { "api": "ListGroups", "node": 2, "value": { "Groups": [{ "GroupId": group }, { "GroupId": "owners" }] } },
            { "api": "ListGroups", "value": {} },
            { "api": "DescribeAcls", "value": {} },
            { "api": "DescribeClientQuotas", "value": {} },
            { "api": "ListTransactions", "value": {} },
            { "api": "DescribeUserScramCredentials", "value": {} },
            { "api": "FindCoordinator", "value": { "NodeId": 2, "Coordinators": [{ "Key": group, "NodeId": 2 }] } },
            { "api": "DeleteGroups", "value": { "Results": [{ "GroupId": group, "ErrorCode": code }] } },
        ]));
        let target = Target { run_id: Some(run.clone()), ..Target::new(vec![broker.addresses()[&1]], "cluster") };
        let bootstrap = LiveBroker::connect(target, definitions::bundled(), interop::settings()).unwrap();
        let left = Cluster::of(&bootstrap, Some(&run)).clean_up();
        assert_eq!(left.iter().any(|what| what.contains("could not remove 1 group")), is_left, "{left:?}");
        let deleters: BTreeSet<i32> = receivers(&broker, "DeleteGroups").into_iter().collect();
        assert_eq!(deleters, [2].into());
    }
}
