//! Writes a packet capture without sniffing the network, by generating TCP packets for the bytes of each connection.

use std::collections::HashMap;
use std::io::{self, Write};
use std::net::{IpAddr, SocketAddr};
use std::time::{SystemTime, UNIX_EPOCH};

use etherparse::PacketBuilder;

/// Maximum payload of a packet. Payload and headers must fit in 65,535 bytes.
const SEGMENT: usize = 60_000;

/// Writes a pcap file that Wireshark and [`read`](super::read) can open.
#[derive(Debug)]
pub struct Writer<W> {
    file: W,
    /// The next sequence number of each direction of the open connections.
    next: HashMap<[SocketAddr; 2], u32>,
    clock: fn() -> SystemTime,
}

/// The TCP flag of a packet.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Flag {
    Syn,
    Data,
    Fin,
}

impl<W: Write> Writer<W> {
    /// Creates a writer and writes the file header.
    pub fn new(mut file: W) -> io::Result<Writer<W>> {
        file.write_all(crate::writer::CAPTURE_HEADER.map(u32::to_le_bytes).as_flattened())?;
        file.flush()?;
        Ok(Writer { file, next: HashMap::new(), clock: SystemTime::now })
    }

    /// Gives each packet the time zero, so that the same traffic gives the same file.
    pub fn without_times(self) -> Writer<W> {
        Writer { clock: || UNIX_EPOCH, ..self }
    }

    /// Writes the TCP handshake of a new connection.
    pub fn open(&mut self, client: SocketAddr, server: SocketAddr) -> io::Result<()> {
        self.packet([client, server], Flag::Syn, &[])?;
        self.packet([server, client], Flag::Syn, &[])?;
        self.packet([client, server], Flag::Data, &[])
    }

    /// Writes data sent on an open connection.
    pub fn data(&mut self, from: SocketAddr, to: SocketAddr, bytes: &[u8]) -> io::Result<()> {
        bytes.chunks(SEGMENT).try_for_each(|segment| self.packet([from, to], Flag::Data, segment))
    }

    /// Omits `count` sent bytes from the file. Readers see them as lost packets.
    pub fn skip(&mut self, from: SocketAddr, to: SocketAddr, count: usize) {
        // Sequence numbers wrap around.
        let next = self.next.entry([from, to]).or_default();
        *next = next.wrapping_add(count as u32);
    }

    /// Writes the FIN packets that close a connection.
    pub fn close(&mut self, client: SocketAddr, server: SocketAddr) -> io::Result<()> {
        self.packet([client, server], Flag::Fin, &[])?;
        self.packet([server, client], Flag::Fin, &[])?;
        self.next.remove(&[client, server]);
        self.next.remove(&[server, client]);
        Ok(())
    }

    fn packet(&mut self, [from, to]: [SocketAddr; 2], flag: Flag, payload: &[u8]) -> io::Result<()> {
        let seen = self.next.get(&[to, from]).copied();
        let next = self.next.entry([from, to]).or_default();
        let sequence = *next;
        *next = next.wrapping_add(payload.len() as u32 + u32::from(flag != Flag::Data));
        let ip = match (from.ip(), to.ip()) {
            (IpAddr::V4(from), IpAddr::V4(to)) => PacketBuilder::ipv4(from.octets(), to.octets(), 64),
            // The proxy may have IPv4 on one side and IPv6 on the other.
            (from, to) => PacketBuilder::ipv6(octets(from), octets(to), 64),
        };
        let mut packet = ip.tcp(from.port(), to.port(), sequence, u16::MAX);
        packet = match flag {
            Flag::Syn => packet.syn(),
            Flag::Data => packet.psh(),
            Flag::Fin => packet.fin(),
        };
        if let Some(seen) = seen {
            packet = packet.ack(seen);
        }
        let time = (self.clock)().duration_since(UNIX_EPOCH).unwrap_or_default();
        let length = packet.size(payload.len()) as u32;
        let mut record = Vec::with_capacity(16 + length as usize);
        for word in [time.as_secs() as u32, time.subsec_micros(), length, length] {
            record.extend(word.to_le_bytes());
        }
        packet.write(&mut record, payload).map_err(io::Error::other)?;
        // Write each packet in one piece, so that a concurrent reader sees only complete packets.
        self.file.write_all(&record).and_then(|()| self.file.flush())
    }
}

fn octets(address: IpAddr) -> [u8; 16] {
    match address {
        IpAddr::V4(address) => address.to_ipv6_mapped().octets(),
        IpAddr::V6(address) => address.octets(),
    }
}
