//! Reads the TCP segments of a pcap or pcapng file, one packet at a time.

use anyhow::{Context as _, anyhow, bail};
use etherparse::{EtherType, LaxNetSlice, LaxSlicedPacket, TransportSlice};
use pcap_parser::Linktype;
use pcap_parser::pcapng::Block;
use pcap_parser::traits::PcapNGPacketBlock as _;
use std::io::{self, Read};
use std::net::SocketAddr;

/// No capture tool writes a larger packet or block.
const LARGEST: usize = 32 << 20;
const SECTION: [u8; 4] = [0x0a, 0x0d, 0x0d, 0x0a];

pub(super) struct Segment<'c> {
    pub from: SocketAddr,
    pub to: SocketAddr,
    pub sequence: u32,
    pub syn: bool,
    pub ack: bool,
    /// Whether it closes or resets the connection.
    pub ends: bool,
    pub payload: &'c [u8],
}

pub(super) struct Packet<'c> {
    pub link: Linktype,
    pub bytes: &'c [u8],
    /// Whether the capture tool kept only the start of the packet.
    pub is_cut: bool,
}

/// Receives a packet, and returns whether to read on.
pub(super) type Visit<'v> = &'v mut dyn FnMut(Packet) -> bool;

/// Whether a file is a capture: pcap in either byte order, with micro- or nanoseconds, or pcapng.
pub fn is_capture(bytes: &[u8]) -> bool {
    const MAGIC: [u32; 5] = [0xa1b2_c3d4, 0xd4c3_b2a1, 0xa1b2_3c4d, 0x4d3c_b2a1, 0x0a0d_0d0a];
    bytes.first_chunk().is_some_and(|first| MAGIC.contains(&u32::from_be_bytes(*first)))
}

/// The payload, if the bytes are one TCP packet from its Ethernet or IP header on, as Wireshark and `tcpdump -x` show it.
pub fn payload(bytes: &[u8]) -> Option<&[u8]> {
    let packets = [LaxSlicedPacket::from_ethernet(bytes).ok(), LaxSlicedPacket::from_ip(bytes).ok()];
    packets.into_iter().flatten().find_map(|packet| {
        // Other bytes are unlikely to have a correct checksum and length by chance.
        let genuine = match packet.net? {
            LaxNetSlice::Ipv4(ip) => {
                let header = ip.header().to_header();
                header.header_checksum == header.calc_header_checksum() && !ip.payload().incomplete
            }
            LaxNetSlice::Ipv6(ip) => !ip.payload().incomplete,
            _ => false,
        };
        match packet.transport? {
            TransportSlice::Tcp(tcp) if genuine => Some(tcp.payload()),
            _ => None,
        }
    })
}

/// Visits each packet. Returns true if the last packet is truncated.
pub(super) fn each(file: &mut dyn Read, visit: Visit) -> anyhow::Result<bool> {
    let mut input = Input { file, bytes: Vec::new() };
    if !input.fill(12)? {
        bail!("the header is truncated");
    }
    if input.bytes.starts_with(&SECTION) { pcapng(input, visit) } else { pcap(input, visit) }
}

/// A file, and the bytes of its current header, packet or block.
struct Input<'f> {
    file: &'f mut dyn Read,
    bytes: Vec<u8>,
}

impl Input<'_> {
    /// Reads on until there are `length` bytes. Returns false if the file ends first.
    fn fill(&mut self, length: usize) -> anyhow::Result<bool> {
        if length > LARGEST {
            bail!("a packet claims to have {length} bytes");
        }
        let missing = length.saturating_sub(self.bytes.len());
        match self.file.take(missing as u64).read_to_end(&mut self.bytes) {
            Ok(count) => Ok(count == missing),
            // A gzipped file that was cut.
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {
                self.bytes.push(0);
                Ok(false)
            }
            Err(error) => Err(error.into()),
        }
    }

    fn number(&self, at: usize, is_big_endian: bool) -> usize {
        let bytes = self.bytes[at..].first_chunk().copied().unwrap_or_default();
        (if is_big_endian { u32::from_be_bytes(bytes) } else { u32::from_le_bytes(bytes) }) as usize
    }
}

fn text(error: pcap_parser::nom::Err<pcap_parser::PcapError<&[u8]>>) -> anyhow::Error {
    match error {
        pcap_parser::nom::Err::Incomplete(_) => anyhow!("a header is truncated"),
        pcap_parser::nom::Err::Error(error) | pcap_parser::nom::Err::Failure(error) => anyhow!("{error}"),
    }
}

fn pcap(mut input: Input, visit: Visit) -> anyhow::Result<bool> {
    const HEADER: usize = 16;
    input.fill(24)?;
    let (_, file) = pcap_parser::parse_pcap_header(&input.bytes).map_err(text)?;
    loop {
        input.bytes.clear();
        if !input.fill(HEADER)? {
            return Ok(!input.bytes.is_empty());
        }
        let [kept, whole] = [8, 12].map(|at| input.number(at, file.is_bigendian()));
        if !input.fill(HEADER + kept)? {
            return Ok(true);
        }
        if !visit(Packet { link: file.network, bytes: &input.bytes[HEADER..], is_cut: kept < whole }) {
            return Ok(false);
        }
    }
}

fn pcapng(mut input: Input, visit: Visit) -> anyhow::Result<bool> {
    let (mut links, mut is_big_endian) = (Vec::new(), false);
    while input.fill(12)? {
        if input.bytes.starts_with(&SECTION) {
            is_big_endian = input.bytes[8] == 0x1a;
        }
        if !input.fill(input.number(4, is_big_endian))? {
            break;
        }
        let parse = if is_big_endian { pcap_parser::parse_block_be } else { pcap_parser::parse_block_le };
        let packet = match parse(&input.bytes).map_err(text)?.1 {
            Block::SectionHeader(_) => {
                links.clear();
                None
            }
            Block::InterfaceDescription(interface) => {
                links.push(interface.linktype);
                None
            }
            Block::EnhancedPacket(packet) => Some((packet.if_id, packet.data, packet.caplen, packet.orig_len())),
            Block::SimplePacket(packet) => Some((0, packet.data, packet.orig_len(), packet.orig_len())),
            _ => None,
        };
        if let Some((interface, data, kept, whole)) = packet {
            let link = *links.get(interface as usize).context("a packet names an unknown interface")?;
            let bytes = data.get(..kept as usize).unwrap_or(data);
            if !visit(Packet { link, bytes, is_cut: bytes.len() < whole as usize }) {
                return Ok(false);
            }
        }
        input.bytes.clear();
    }
    Ok(!input.bytes.is_empty())
}

/// The TCP segment in a packet, if there is one; an error says why it cannot be read.
pub(super) fn segment(link: Linktype, packet: &[u8]) -> anyhow::Result<Option<Segment<'_>>> {
    // `named` is the offset of the protocol field in a cooked capture header, and `end` is the header's length.
    let cooked = |named: usize, end: usize| {
        let protocol = packet.get(named..)?.first_chunk().map(|two| EtherType(u16::from_be_bytes(*two)))?;
        Some(LaxSlicedPacket::from_ether_type(protocol, packet.get(end..)?))
    };
    let ip = |start: usize| LaxSlicedPacket::from_ip(packet.get(start..)?).ok();
    let sliced = match link {
        Linktype::ETHERNET => LaxSlicedPacket::from_ethernet(packet).ok(),
        Linktype::NULL | Linktype::LOOP => ip(4),
        // 12 and 14 are raw IP on some systems.
        Linktype::RAW | Linktype::IPV4 | Linktype::IPV6 | Linktype(12 | 14) => ip(0),
        Linktype::LINUX_SLL => cooked(14, 16),
        Linktype::LINUX_SLL2 => cooked(0, 20),
        Linktype(number) => {
            bail!("link type {number} is not supported; capture on an Ethernet or loopback interface");
        }
    };
    let Some(LaxSlicedPacket { net: Some(net), transport, .. }) = sliced else { return Ok(None) };
    let (from, to, fragmented) = match &net {
        LaxNetSlice::Ipv4(ip) => {
            let header = ip.header();
            (header.source_addr().into(), header.destination_addr().into(), ip.is_payload_fragmented())
        }
        LaxNetSlice::Ipv6(ip) => {
            let header = ip.header();
            (header.source_addr().into(), header.destination_addr().into(), ip.is_payload_fragmented())
        }
        _ => return Ok(None),
    };
    if fragmented {
        bail!("IP fragments");
    }
    let Some(TransportSlice::Tcp(tcp)) = transport else { return Ok(None) };
    Ok(Some(Segment {
        from: SocketAddr::new(from, tcp.source_port()),
        to: SocketAddr::new(to, tcp.destination_port()),
        sequence: tcp.sequence_number(),
        syn: tcp.syn(),
        ack: tcp.ack(),
        ends: tcp.fin() || tcp.rst(),
        payload: tcp.payload(),
    }))
}
