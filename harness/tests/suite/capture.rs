//! `decode` on packet captures. The capture in `tests/captures` is of Apache Kafka 3.9.2 and its Java client on loopback; the
//! others are made of its packets.

use base::capture::{self, Capture};
use etherparse::{PacketBuilder, SlicedPacket, TcpHeader, TransportSlice};
use serde_json::{Value as Json, json};
use std::process::{Command, Output};

use crate::binary;
use crate::proxy::{request, response};

const FILE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/captures/alter-client-quotas.pcap");
const BROKER: u16 = 46357;
/// The output of `tshark -T fields -e frame.number -e kafka.api_key -e kafka.api_version -e kafka.len` for the capture.
/// Each response has the key and version of its request.
const MESSAGES: [(usize, i16, i16, usize); 6] =
    [(4, 18, 4, 49), (6, 18, 4, 518), (8, 48, 1, 43), (9, 48, 1, 14), (10, 49, 1, 74), (11, 49, 1, 31)];

/// A TCP segment.
#[derive(Clone)]
struct Segment {
    header: TcpHeader,
    payload: Vec<u8>,
}

fn packets() -> Vec<Vec<u8>> {
    let file = std::fs::read(FILE).expect("the capture is there");
    let (mut rest, mut packets) = (&file[24..], Vec::new());
    while let Some((header, after)) = rest.split_first_chunk::<16>() {
        let length = u32::from_le_bytes([header[8], header[9], header[10], header[11]]) as usize;
        packets.push(after[..length].to_vec());
        rest = &after[length..];
    }
    packets
}

fn segments() -> Vec<Segment> {
    let segment = |packet: &Vec<u8>| match SlicedPacket::from_ethernet(packet).expect("a packet").transport {
        Some(TransportSlice::Tcp(tcp)) => Segment { header: tcp.to_header(), payload: tcp.payload().to_vec() },
        _ => panic!("no TCP"),
    };
    packets().iter().map(segment).collect()
}

/// A pcap file.
fn pcap(link: u32, packets: &[Vec<u8>]) -> Vec<u8> {
    let words = |words: &[u32]| words.iter().flat_map(|word| word.to_le_bytes()).collect::<Vec<u8>>();
    let mut file = words(&[0xa1b2_c3d4, 0x0004_0002, 0, 0, 0xffff, link]);
    for packet in packets {
        file.extend(words(&[0, 0, packet.len() as u32, packet.len() as u32]));
        file.extend(packet);
    }
    file
}

fn packet(segment: &Segment) -> Vec<u8> {
    let mut packet = Vec::new();
    let (from, to) = if segment.header.source_port == BROKER { ([1; 16], [2; 16]) } else { ([2; 16], [1; 16]) };
    let builder = PacketBuilder::ipv6(from, to, 64).tcp_header(segment.header.clone());
    builder.write(&mut packet, &segment.payload).expect("written");
    packet
}

fn read(file: &[u8]) -> Capture {
    capture::read(file, &[], definitions::bundled()).expect("a capture")
}

fn read_segments(segments: &[Segment]) -> Capture {
    read(&pcap(101, &segments.iter().map(packet).collect::<Vec<_>>()))
}

/// API key, version and bytes of each message, in an order that does not depend on packets.
fn messages(capture: &Capture) -> Vec<(i16, i16, Vec<u8>)> {
    let message = |message| (capture.bytes(message).to_vec(), message);
    let mut messages: Vec<_> = capture.messages.iter().map(message).collect();
    messages.sort_by_key(|(bytes, message)| (message.spec.api_key, message.spec.kind as u8, bytes.clone()));
    messages.into_iter().map(|(bytes, message)| (message.spec.api_key.unwrap().0, message.version.0, bytes)).collect()
}

fn left_out(capture: &Capture) -> Vec<(&str, &str, usize)> {
    let known = capture.left_out.iter().filter(|((why, _), _)| !why.contains("no definition"));
    known.map(|((why, what), count)| (why.as_str(), *what, *count)).collect()
}

#[test]
fn the_messages_are_those_that_wireshark_finds() {
    let capture = read(&std::fs::read(FILE).expect("the capture is there"));
    let found: Vec<_> = capture
        .messages
        .iter()
        .map(|one| (one.packet, one.spec.api_key.unwrap().0, one.version.0, capture.bytes(one).len() - 4))
        .collect();
    let known = |key| definitions::bundled().messages().any(|spec| spec.api_key == Some(codec::ApiKey(key)));
    let (expected, unknown): (Vec<_>, Vec<_>) = MESSAGES.into_iter().partition(|&(_, key, ..)| known(key));
    assert_eq!(found, expected);
    assert_eq!(capture.left_out.values().sum::<usize>(), unknown.len(), "{:?}", capture.left_out);
    assert!(found.len() >= 4);
}

#[test]
fn every_kind_of_file_and_link_gives_the_same_messages() {
    let expected = messages(&read(&std::fs::read(FILE).unwrap()));
    let packets = packets();
    let after = |header: &[u8], skip: usize| -> Vec<Vec<u8>> {
        packets.iter().map(|packet| [header, &packet[skip..]].concat()).collect()
    };
    let cooked = [&[0; 14][..], &[8, 0]].concat();
    let cooked_2 = [&[8, 0][..], &[0; 18]].concat();
    let vlan: Vec<Vec<u8>> =
        packets.iter().map(|packet| [&packet[..12], &[0x81, 0, 0, 7], &packet[12..]].concat()).collect();
    // The shortest Ethernet frame has 60 bytes: what follows the IP packet is padding.
    let padded = packets.iter().map(|packet| [&packet[..], &[0x17; 6]].concat()).collect::<Vec<_>>();
    for (name, link, packets) in [
        ("raw", 101, after(&[], 14)),
        ("loopback of BSD", 0, after(&[2, 0, 0, 0], 14)),
        ("Linux cooked", 113, after(&cooked, 14)),
        ("Linux cooked 2", 276, after(&cooked_2, 14)),
        ("VLAN", 1, vlan),
        ("padding", 1, padded),
    ] {
        assert_eq!(messages(&read(&pcap(link, &packets))), expected, "{name}");
    }
    // Big-endian, with nanoseconds.
    let words = |words: &[u32]| words.iter().flat_map(|word| word.to_be_bytes()).collect::<Vec<u8>>();
    let mut file = words(&[0xa1b2_3c4d, 0x0002_0004, 0, 0, 0xffff, 1]);
    for packet in &packets {
        file.extend([words(&[0, 0, packet.len() as u32, packet.len() as u32]), packet.clone()].concat());
    }
    assert_eq!(messages(&read(&file)), expected, "big-endian");
    // pcapng: a section, an interface, and one block per packet.
    let block = |kind: u32, body: &[u8]| {
        let length = 12 + body.len().next_multiple_of(4) as u32;
        let padding = vec![0; body.len().next_multiple_of(4) - body.len()];
        [&kind.to_le_bytes(), &length.to_le_bytes(), body, &padding, &length.to_le_bytes()].concat()
    };
    let mut file = block(0x0a0d_0d0a, &[0x4d, 0x3c, 0x2b, 0x1a, 1, 0, 0, 0, 255, 255, 255, 255, 255, 255, 255, 255]);
    file.extend(block(1, &[1, 0, 0, 0, 0, 0, 4, 0]));
    for packet in &packets {
        let length = (packet.len() as u32).to_le_bytes();
        file.extend(block(6, &[&[0; 12][..], &length, &length, packet].concat()));
    }
    assert_eq!(messages(&read(&file)), expected, "pcapng");
}

/// Puts a packet into UDP, and that into Ethernet.
fn in_udp(port: u16, inner: &[u8]) -> Vec<u8> {
    let mut packet = Vec::new();
    let builder = PacketBuilder::ethernet2([1; 6], [2; 6]).ipv4([10, 0, 0, 1], [10, 0, 0, 2], 64).udp(50_000, port);
    builder.write(&mut packet, inner).unwrap();
    packet
}

/// An IPv4 packet that starts with its header. `fragment` is its identification, its offset and whether more follow.
fn in_ip(hosts: [[u8; 4]; 2], protocol: u8, (id, offset, has_more): (usize, usize, bool), payload: &[u8]) -> Vec<u8> {
    let mut header =
        etherparse::Ipv4Header::new(payload.len() as u16, 64, protocol.into(), hosts[0], hosts[1]).unwrap();
    (header.identification, header.dont_fragment, header.more_fragments) = (id as u16, false, has_more);
    header.fragment_offset = (offset as u16 / 8).try_into().unwrap();
    header.header_checksum = header.calc_header_checksum();
    [&header.to_bytes()[..], payload].concat()
}

/// Each header follows its specification. With `KEEP_CAPTURES=DIR`, the test leaves the files there for tshark.
#[test]
fn every_tunnel_and_unusual_link_gives_the_same_messages() {
    let expected = messages(&read(&std::fs::read(FILE).unwrap()));
    let hex = |text: &str| codec::parse_hex(text).unwrap();
    let after = |header: &str, rest: &[u8]| [&hex(header), rest].concat();
    let outer = |protocol, payload: &[u8]| in_ip([[10, 0, 0, 1], [10, 0, 0, 2]], protocol, (0, 0, false), payload);
    let macs = "020000000001 020000000002";
    let ethernet = |kind: &str, rest: &[u8]| after(&format!("{macs} {kind}"), rest);
    let sized = |length: usize| format!("{length:04x}");
    type Wrap<'w> = &'w dyn Fn(&[u8]) -> Vec<u8>;
    let kinds: [(&str, u32, Wrap); 16] = [
        ("vxlan", 1, &|frame| in_udp(4789, &after("08000000 00000100", frame))),
        ("vxlan-of-linux", 1, &|frame| in_udp(8472, &after("08000000 00000100", frame))),
        ("geneve", 1, &|frame| in_udp(6081, &after("02006558 00000100 01080101 00000007", frame))),
        ("geneve-in-vxlan", 1, &|frame| {
            in_udp(4789, &after("08000000 00000100", &in_udp(6081, &after("00006558 00000100", frame))))
        }),
        ("gtp", 1, &|frame| in_udp(2152, &after(&format!("30ff {} 00000001", sized(frame.len() - 14)), &frame[14..]))),
        ("gre", 101, &|frame| outer(47, &after("20000800 00000001", &frame[14..]))),
        ("erspan", 101, &|frame| outer(47, &after("100088be 00000001 10000001 00000000", frame))),
        ("ip-in-ip", 101, &|frame| outer(4, &frame[14..])),
        ("mpls", 1, &|frame| ethernet("8847 00010040 00020140", &frame[14..])),
        ("pppoe", 1, &|frame| ethernet(&format!("8864 11000001 {} 0021", sized(frame.len() - 12)), &frame[14..])),
        ("four-vlans", 1, &|frame| ethernet("88a8 0001 8100 0002 8100 0003 8100 0004 0800", &frame[14..])),
        ("ppp", 9, &|frame| after("ff03 0021", &frame[14..])),
        ("cisco-hdlc", 104, &|frame| after("0f00 0800", &frame[14..])),
        ("wifi", 105, &|frame| after(&format!("08010000 {macs} 020000000003 0000 aaaa03000000 0800"), &frame[14..])),
        ("nflog", 239, &|frame| {
            let attribute = [&(frame.len() as u16 - 10).to_le_bytes()[..], &[9, 0], &frame[14..]].concat();
            after(
                "02000000",
                &[&attribute[..], &[0; 3][..attribute.len().next_multiple_of(4) - attribute.len()]].concat(),
            )
        }),
        ("pflog", 117, &|frame| after(&format!("3d02{}", "00".repeat(62)), &frame[14..])),
    ];
    for (name, link, wrap) in kinds {
        let file = pcap(link, &Vec::from_iter(packets().iter().map(|frame| wrap(frame))));
        if let Some(folder) = std::env::var_os("KEEP_CAPTURES") {
            std::fs::write(std::path::Path::new(&folder).join(format!("{name}.pcap")), &file).unwrap();
        }
        assert_eq!(messages(&read(&file)), expected, "{name}");
    }
    let of_version_6 = Vec::from_iter(segments().iter().map(|segment| outer(41, &packet(segment))));
    assert_eq!(messages(&read(&pcap(101, &of_version_6))), expected);
    // An ICMP error quotes a packet that nobody got.
    let quoted = Vec::from_iter(packets().iter().map(|frame| outer(1, &after("03040000 000005dc", &frame[14..]))));
    assert_eq!(messages(&read(&pcap(101, &quoted))), []);
    let unknown = read(&pcap(147, &[vec![7; 80]]));
    assert_eq!(left_out(&unknown), [("no TCP over IP was found in link type 147", "packets", 1)]);
}

#[test]
fn ip_fragments_are_joined_in_any_order() {
    let expected = messages(&read(&std::fs::read(FILE).unwrap()));
    let halves = |protocol, payloads: Vec<Vec<u8>>| {
        let split = |(id, payload): (usize, Vec<u8>)| {
            let part = |at, has_more, bytes| in_ip([[127, 0, 0, 1]; 2], protocol, (id, at, has_more), bytes);
            [part(16, false, &payload[16..]), part(0, true, &payload[..16])]
        };
        Vec::from_iter(payloads.into_iter().enumerate().flat_map(split))
    };
    let tcp = halves(6, packets().iter().map(|frame| frame[34..].to_vec()).collect());
    let vxlan = |frame: &Vec<u8>| in_udp(4789, &[&[8, 0, 0, 0, 0, 0, 1, 0], &frame[..]].concat())[34..].to_vec();
    for fragments in [&tcp, &halves(17, packets().iter().map(vxlan).collect())] {
        assert_eq!(messages(&read(&pcap(101, fragments))), expected);
    }
    let half = read(&pcap(101, &tcp[..1]));
    assert_eq!(left_out(&half), [("some of their IP fragments are missing", "packets", 1)]);
}

#[test]
fn the_header_of_a_load_balancer_is_skipped() {
    let expected = messages(&read(&std::fs::read(FILE).unwrap()));
    let binary = [&b"\r\n\r\n\0\r\nQUIT\n\x21\x11\x00\x0c"[..], &[7; 12]].concat();
    for header in [&b"PROXY TCP4 192.0.2.1 192.0.2.2 50000 9092\r\n"[..], &binary] {
        // The third packet ends the handshake, and the fourth has the first request.
        for carrier in [2, 3] {
            let mut all = segments();
            let later = all[carrier + 1..].iter_mut().filter(|one| one.header.source_port != BROKER);
            later.for_each(|one| {
                one.header.sequence_number = one.header.sequence_number.wrapping_add(header.len() as u32)
            });
            all[carrier].payload.splice(..0, header.iter().copied());
            let capture = read_segments(&all);
            assert_eq!((messages(&capture), capture.messages[0].packet), (expected.clone(), 4));
        }
    }
}

#[test]
fn segments_are_put_in_order_and_repeats_dropped() {
    let expected = messages(&read(&std::fs::read(FILE).unwrap()));
    let (opening, data): (Vec<_>, Vec<_>) = segments().into_iter().partition(|segment| segment.header.syn);
    // Pieces of seven bytes, each with two bytes of the next one.
    let mut pieces = Vec::new();
    for segment in &data {
        for start in (0..segment.payload.len()).step_by(7) {
            let mut piece = segment.clone();
            piece.header.sequence_number = piece.header.sequence_number.wrapping_add(start as u32);
            piece.payload = segment.payload[start..segment.payload.len().min(start + 9)].to_vec();
            pieces.push(piece);
        }
    }
    let backwards = pieces.iter().rev().chain(&pieces).cloned();
    let shuffled: Vec<Segment> = opening.iter().cloned().chain(backwards).collect();
    assert_eq!(messages(&read_segments(&shuffled)), expected);
    // Sequence numbers that wrap around in each direction, at every byte of a message.
    for distance in [1, 30, 60, 100, 300, 540] {
        let mut wrapped = shuffled.clone();
        for segment in &mut wrapped {
            let start =
                opening.iter().find(|opening| opening.header.source_port == segment.header.source_port).unwrap();
            let offset = segment.header.sequence_number.wrapping_sub(start.header.sequence_number);
            segment.header.sequence_number = offset.wrapping_sub(distance);
        }
        assert_eq!(messages(&read_segments(&wrapped)), expected, "{distance}");
    }
    // The same ports once more.
    let mut second = segments();
    second.iter_mut().for_each(|one| one.header.sequence_number = one.header.sequence_number.wrapping_add(1 << 30));
    let twice = read_segments(&[segments(), second].concat());
    assert_eq!(twice.messages.len(), 2 * expected.len());
    assert_eq!(left_out(&twice), []);
}

#[test]
fn what_is_not_in_the_capture_is_counted() {
    let whole = read_segments(&segments()).messages.len();
    // The capture starts after the first request.
    let late = read_segments(&segments()[4..]);
    assert_eq!(late.messages.len(), whole - 2);
    let [(why, "bytes", 522)] = left_out(&late)[..] else { panic!("{:?}", left_out(&late)) };
    assert!(why.starts_with("earlier packets are missing from the capture") && why.contains(":46357 to "), "{why}");
    // The capture starts inside the first request and the first response.
    let mut cut = segments()[3..].to_vec();
    for at in [0, 2] {
        cut[at].payload.drain(..20);
        cut[at].header.sequence_number = cut[at].header.sequence_number.wrapping_add(20);
    }
    let cut = read_segments(&cut);
    assert_eq!(cut.messages.len(), whole - 2);
    let counts: Vec<usize> = left_out(&cut).iter().map(|&(.., count)| count).collect();
    assert_eq!(counts.iter().sum::<usize>(), 33 + 502, "{:?}", left_out(&cut));
    assert!(left_out(&cut).iter().all(|(why, ..)| why.starts_with("earlier packets are missing from the capture")));
    // A packet is missing.
    let mut gap = segments();
    let lost = gap.remove(5).payload.len();
    assert_eq!(lost, 522);
    assert_eq!(read_segments(&gap).messages.len(), whole - 1);
    // The capture ends inside the last response.
    let mut end = segments();
    end[10].payload.truncate(30);
    let end = read_segments(&end[..11]);
    assert_eq!(end.messages.len(), whole - 1);
    let [(why, "bytes", 30)] = left_out(&end)[..] else { panic!("{:?}", left_out(&end)) };
    assert!(why.starts_with("the end of the message is not in the capture"), "{why}");
    // The file itself ends within a packet.
    let file = std::fs::read(FILE).unwrap();
    let cut = read(&file[..file.len() - 1]);
    assert_eq!(left_out(&cut), [("the last packet is truncated", "packets", 1)]);
    // Other protocols.
    for (start, why) in [(&b"\x16\x03\x01\x02\x00\x01"[..], "TLS on "), (b"GET / HTTP/1.1\r\n", "not Kafka on ")] {
        let mut other = segments();
        other[3].payload[..start.len()].copy_from_slice(start);
        let other = read_segments(&other);
        assert_eq!(other.messages.len(), 0);
        let [(found, "connections", 1)] = left_out(&other)[..] else { panic!("{:?}", left_out(&other)) };
        assert!(found.starts_with(why) && found.contains(":46357"), "{found}");
        assert_eq!(found.contains("an HTTP request"), start.starts_with(b"GET"), "{found}");
    }
}

#[test]
fn cut_and_changed_files_are_no_crash() {
    let file = std::fs::read(FILE).unwrap();
    for at in 0..file.len() {
        let _ = capture::read(&file[..at], &[], definitions::bundled());
        let mut changed = file.clone();
        changed[at] ^= 0xff;
        let _ = capture::read(&changed, &[], definitions::bundled());
    }
}

fn decode(arguments: &[&str]) -> Output {
    Command::new(binary()).arg("decode").args(arguments).output().expect("the binary runs")
}

#[test]
fn a_capture_needs_no_options_and_takes_filters() {
    let file = format!("@{FILE}");
    let output = decode(&[&file, "--format", "list", "--filter", "AlterClientQuotas", "--filter", "46357"]);
    // The times are those that tshark shows.
    let expected = "packet 10, 127.0.0.1:47198 to 127.0.0.1:46357: AlterClientQuotasRequest v1, header v2, 78 bytes, at 2026-12-17T21:45:35.807842Z: valid\n\
                    packet 11, 127.0.0.1:46357 to 127.0.0.1:47198: AlterClientQuotasResponse v1, header v1, 35 bytes, at 2026-12-17T21:45:35.849083Z: valid\n";
    assert_eq!((output.status.code(), String::from_utf8_lossy(&output.stdout).as_ref()), (Some(0), expected));
    let output = decode(&[&file, "--format", "json", "--filter", "AlterClientQuotas", "--response"]);
    let json: serde_json::Value = serde_json::from_slice(&output.stdout).expect("one line of JSON");
    assert_eq!((&json["packet"], &json["header"]["CorrelationId"]), (&11.into(), &4.into()));
    assert_eq!(json["time"], "2026-12-17T21:45:35.849083Z");
    let text = decode(&[&file, "--request"]);
    assert!(String::from_utf8_lossy(&text.stdout).contains("consumer_byte_rate"));
    for (arguments, code, why) in [
        (&[&*file, "--filter", "1"][..], 4, "no Kafka message"),
        (&[&file, "--filter", "AlterClientQuota"], 2, "AlterClientQuotas"),
        (&[&file, "--response", "--api", "49", "--version", "1"], 2, "--filter"),
        (&["00", "--request", "--filter", "9092"], 2, "captures"),
    ] {
        let output = decode(arguments);
        assert_eq!(output.status.code(), Some(code), "{arguments:?}");
        assert!(String::from_utf8_lossy(&output.stderr).contains(why), "{output:?}");
    }
}

#[test]
fn the_dump_of_a_whole_packet_is_its_message() {
    let packet = &packets()[9];
    let of_any_interface = [&[8, 0][..], &[0; 18], &packet[14..]].concat();
    for bytes in [&packet[..], &packet[14..], &of_any_interface, &in_udp(4789, &[&[0; 8], &packet[..]].concat())] {
        let output = decode(&["--request", "--format", "list", &codec::hex(bytes)]);
        let line = String::from_utf8_lossy(&output.stdout);
        assert_eq!(line, "AlterClientQuotasRequest v1, header v2, 78 bytes: valid\n");
        assert!(String::from_utf8_lossy(&output.stderr).contains("network packet"));
    }
}

const SECRET: &str = "Qhunter2";

/// Whether the output shows the start of [`SECRET`], as text or in hex.
fn shows_secret(output: &Output) -> bool {
    let text = String::from_utf8_lossy(&output.stdout);
    ["Qhu", "516875", "51 68 75", "ter2"].iter().any(|form| text.contains(form))
}

fn login(token: &str) -> Vec<u8> {
    request("SaslAuthenticate", 2, 1, json!({ "AuthBytes": { "hex": codec::hex(token.as_bytes()) } }))
}

#[test]
fn decode_redacts_secrets_unless_asked() {
    let (plain, bytes) = (format!("\0alice\0{SECRET}"), json!({ "hex": codec::hex(SECRET.as_bytes()) }));
    let raw = |token: &str| [&u32::try_from(token.len()).unwrap().to_be_bytes(), token.as_bytes()].concat();
    let configs = json!([{ "Name": "ssl.key.password", "Value": SECRET }, { "Name": "retention.ms", "Value": "1" }]);
    let alter = request("AlterConfigs", 2, 1, json!({ "Resources": [{ "Configs": configs }] }));
    let without_last = |frame: &[u8], count: usize| frame[..frame.len() - count].to_vec();
    let at_version = |mut frame: Vec<u8>, version| {
        frame[7] = version;
        frame
    };
    let handshake = request("SaslHandshake", 0, 1, json!({ "Mechanism": "PLAIN" }));
    for frame in [
        login(&plain),
        login(&format!("c=biws,r=nonce,p={SECRET}")),
        login(&format!("n,,\x01auth=Bearer {SECRET}\x01\x01")),
        without_last(&login(SECRET), 3),
        at_version(login(&plain), 0),
        at_version(login(&plain), 99),
        login(&plain)[4..].to_vec(),
        raw(&plain),
        raw(&format!("n,,\x01auth=Bearer {SECRET}\x01\x01")),
        [handshake, raw(&plain)].concat(),
        [request("ApiVersions", 0, 1, json!({})), login(&plain)].concat(),
        request("RenewDelegationToken", 2, 1, json!({ "Hmac": bytes })),
        request("AlterUserScramCredentials", 0, 1, json!({ "Upsertions": [{ "SaltedPassword": bytes }] })),
        request("Envelope", 0, 1, json!({ "RequestData": bytes })),
        without_last(&alter, 22),
        alter.clone(),
    ] {
        let hex = codec::hex(&frame);
        let (hidden, shown) = (decode(&["--request", &hex]), decode(&["--request", "--show-secrets", &hex]));
        assert!(!shows_secret(&hidden) && shows_secret(&shown), "{hidden:?}");
        assert!(String::from_utf8_lossy(&hidden.stderr).contains("--show-secrets"), "{hidden:?}");
        assert_eq!(hidden.status.code(), shown.status.code(), "{hex}");
        assert!(!shows_secret(&decode(&["--request", "--format", "json", &hex])), "{hex}");
    }
    let json: Json =
        serde_json::from_slice(&decode(&["--request", "--format", "json", &codec::hex(&alter)]).stdout).unwrap();
    let values = json["value"]["Resources"][0]["Configs"].as_array().unwrap().iter().map(|config| &config["Value"]);
    assert_eq!(values.collect::<Vec<_>>(), ["********", "1"]);
}

#[test]
fn decode_redacts_logins_and_sensitive_configs_in_a_capture() {
    let config = json!({ "Name": "harmless", "Value": SECRET, "IsSensitive": true, "Synonyms": [{ "Value": SECRET }] });
    let file = tempfile::NamedTempFile::new().unwrap();
    let (client, broker) = ("127.0.0.1:50000".parse().unwrap(), "127.0.0.1:9092".parse().unwrap());
    let mut writer = capture::Writer::new(file.as_file()).unwrap();
    writer.open(client, broker).unwrap();
    writer.data(client, broker, &login(&format!("\0alice\0{SECRET}"))).unwrap();
    writer.data(client, broker, &request("DescribeConfigs", 4, 2, json!({}))).unwrap();
    writer
        .data(broker, client, &response("DescribeConfigs", 4, 2, json!({ "Results": [{ "Configs": [config] }] })))
        .unwrap();
    let file = format!("@{}", file.path().display());
    for (api, format) in [
        ("SaslAuthenticate", "text"),
        ("SaslAuthenticate", "json"),
        ("DescribeConfigs", "text"),
        ("DescribeConfigs", "json"),
    ] {
        let hidden = decode(&[&file, "--filter", api, "--format", format]);
        assert!(hidden.status.success() && !shows_secret(&hidden), "{hidden:?}");
        assert!(shows_secret(&decode(&[&file, "--filter", api, "--format", format, "--show-secrets"])));
    }
}

#[test]
fn packets_that_the_capture_tool_cut_are_named_as_such() {
    let words = |words: &[usize]| words.iter().flat_map(|word| (*word as u32).to_le_bytes()).collect::<Vec<u8>>();
    let mut file = pcap(1, &[]);
    for packet in packets() {
        let kept = &packet[..packet.len().min(128)];
        file.extend([&words(&[0, 0, kept.len(), packet.len()]), kept].concat());
    }
    let cut = read(&file);
    let [(why, "bytes", _), (_, "responses", 1)] = left_out(&cut)[..] else { panic!("{:?}", left_out(&cut)) };
    assert!(why.contains("cut at 128 bytes") && why.contains("-s 0"), "{why}");
}

#[test]
fn a_long_capture_comes_in_parts_and_loses_nothing() {
    let (broker, mut file) = ("127.0.0.1:9092".parse().unwrap(), Vec::new());
    let mut writer = capture::Writer::new(&mut file).unwrap();
    let clients = [50000, 50001].map(|port| ([127, 0, 0, 1], port).into());
    clients.iter().for_each(|client| writer.open(*client, broker).unwrap());
    for (id, size) in (0..).zip([5_000_000, 10, 900_000, 900_000, 900_000, 10]) {
        let header = request("ApiVersions", 0, id, json!({}));
        let frame = [&(size + header.len() as u32 - 4).to_be_bytes(), &header[4..], &vec![0; size as usize]].concat();
        writer.data(clients[id as usize % 2], broker, &frame).unwrap();
        writer.data(broker, clients[id as usize % 2], &response("ApiVersions", 0, id, json!({}))).unwrap();
    }
    let (mut parts, mut found) = (0, Vec::new());
    let left_out = capture::stream(&mut &file[..], &[], definitions::bundled(), &mut |part| {
        parts += 1;
        found.extend(part.messages.iter().map(|message| (message.packet, part.bytes(message).len())));
        true
    });
    let whole = read(&file);
    assert!(parts > 2 && left_out.unwrap().is_empty() && found.len() == 12);
    assert_eq!(
        found,
        Vec::from_iter(whole.messages.iter().map(|message| (message.packet, whole.bytes(message).len())))
    );
}
