//! The proxy says so whenever one of its limits changes or skips traffic.

use std::net::TcpListener;

use super::running::Running;
use super::*;

/// Opens so many connections, and keeps them. Returns how many get a response.
fn served(proxy: &Running, connections: usize) -> usize {
    let (mut open, mut count) = (Vec::new(), 0);
    for _ in 0..connections {
        let mut socket = connect(proxy.address);
        let _ = socket.write_all(&request("ApiVersions", 0, 1, json!({})));
        count += usize::from(!read(&mut socket).is_empty());
        open.push(socket);
    }
    count
}

#[test]
fn three_hundred_connections_are_served() {
    // The other tests share this process, and its limit of open files.
    let mut command = Command::new(binary());
    let mut broker = Ending(command.arg("broker").stdout(Stdio::piped()).spawn().unwrap());
    let address = BufReader::new(broker.0.stdout.take().unwrap()).lines().next().unwrap().unwrap();
    let proxy = Running::after("ulimit -S -n 256", address.parse().unwrap(), "");
    assert_eq!(served(&proxy, 300), 300);
    assert_eq!(proxy.stop(300).0, Some(0));
}

#[test]
fn a_refused_connection_is_told_and_makes_the_run_incomplete() {
    let proxy = Running::after("ulimit -n 160", fake_broker::start(0, None).unwrap().0, "");
    let count = served(&proxy, 50);
    assert!((1..50).contains(&count));
    proxy.wait_for("the proxy refused it", 50 - count);
    let (code, output) = proxy.stop(count);
    assert!(code == Some(3) && output.contains(&format!("the proxy refused {} connections", 50 - count)), "{output}");
}

#[test]
fn a_node_that_the_proxy_cannot_serve_is_named() {
    let nodes = Json::from_iter((1..=120).map(|id| json!({ "NodeId": id, "Host": "127.0.0.1", "Port": id })));
    let broker = replies(json!({ "api": "Metadata", "value": { "Brokers": nodes, "Topics": [] } }));
    let proxy = Running::start(broker.address());
    ask(&mut connect(proxy.address), &request("Metadata", 1, 1, json!({ "Topics": [] })));
    let (_, output) = proxy.stop(1);
    assert!(output.contains("clients reach a node without the proxy: 127.0.0.1:120"), "{output}");
}

#[test]
fn a_response_of_more_than_100_mib_reaches_its_client_also_with_a_login() {
    const SIZE: usize = 101 << 20;
    for options in ["", "--sasl plain --user conform"] {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        std::thread::spawn(move || {
            for mut socket in listener.incoming().flatten() {
                std::thread::spawn(move || {
                    while let Some(&[_, _, _, _, _, key, _, _, a, b, c, d]) = read(&mut socket).first_chunk() {
                        let id = i32::from_be_bytes([a, b, c, d]);
                        let answer = match key {
                            17 => response("SaslHandshake", 1, id, json!({})),
                            18 => response("ApiVersions", 0, id, json!({})),
                            36 => response("SaslAuthenticate", 0, id, json!({})),
                            _ => [&(SIZE as u32 + 4).to_be_bytes()[..], &[a, b, c, d], &vec![0; SIZE]].concat(),
                        };
                        socket.write_all(&answer).unwrap();
                    }
                });
            }
        });
        let proxy = Running::after("export KAFKA_CONFORM_PASSWORD=a-password", address, options);
        let answer = ask(&mut connect(proxy.address), &request("Fetch", 4, 1, json!({})));
        assert_eq!(answer.len(), SIZE + 8, "{options}");
        proxy.wait_for("too large to decode", 1);
        let (_, output) = proxy.stop(0);
        assert!(output.contains("\n0 deviations"), "{output}");
    }
}

#[test]
fn a_message_that_is_too_large_for_the_invariants_is_named() {
    for groups in [6_000, 250_000] {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let proxy = Running::start(listener.local_addr().unwrap());
        let mut client = connect(proxy.address);
        let mut broker = listener.accept().unwrap().0;
        client.write_all(&request("DeleteGroups", 0, 1, json!({ "GroupsNames": vec!["g"; groups] }))).unwrap();
        read(&mut broker);
        broker.write_all(&response("DeleteGroups", 0, 1, json!({ "Results": [{ "GroupId": "g" }] }))).unwrap();
        read(&mut client);
        let (_, output) = proxy.stop(1);
        assert!(output.contains("DeleteGroups v0 response: some invariants were not applied"), "{output}");
    }
}
