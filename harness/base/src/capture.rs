//! Extracts Kafka messages from a packet capture. It reassembles TCP streams and reads each response at the version of
//! its request. [`Writer`] does the reverse and writes connections as a capture.

use anyhow::anyhow;
use chrono::{DateTime, Utc};
use codec::{ApiVersion, MessageSpec, Protocol};
use std::collections::BTreeMap;
use std::io::Read;
use std::net::{Ipv4Addr, SocketAddr};
use std::ops::Range;
use std::sync::Arc;

use connection::Connection;
use layers::{Layers, Segment};

pub use foreign::Foreign;
pub use layers::payload;
pub use packets::is_capture;
pub use write::Writer;

mod connection;
mod foreign;
mod layers;
mod packets;
mod write;

/// A capture is read in windows of this many bytes, which bounds the memory. A missing segment may come one window late.
const WINDOW: usize = 2 << 20;
/// Beyond this number of open connections, the older half is given up.
const CONNECTIONS: usize = 40_000;
/// Beyond this number of reasons for skipped data, further ones are counted together.
const REASONS: usize = 200;

/// The messages of a capture, by packet.
#[derive(Debug, Default)]
pub struct Capture {
    streams: Vec<Vec<u8>>,
    /// The messages, in the order in which they were sent.
    pub messages: Vec<Captured>,
    /// Counts of skipped data, by reason and unit, such as bytes or connections.
    pub left_out: LeftOut,
}

/// Counts of skipped data, by reason and unit.
pub type LeftOut = BTreeMap<(String, &'static str), usize>;

/// A whole frame.
#[derive(Debug)]
pub struct Captured {
    /// Number of the packet in which it starts, from 1, as Wireshark counts.
    pub packet: usize,
    /// When that packet was captured.
    pub time: Option<DateTime<Utc>>,
    /// The sender.
    pub from: SocketAddr,
    /// The receiver.
    pub to: SocketAddr,
    /// Its definition.
    pub spec: Arc<MessageSpec>,
    /// Its version. A response has the version of its request.
    pub version: ApiVersion,
    stream: usize,
    span: Range<usize>,
}

/// The number and the time of a packet.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Stamp {
    number: usize,
    time: Option<DateTime<Utc>>,
}

impl Capture {
    /// The bytes of a message, size included.
    pub fn bytes(&self, message: &Captured) -> &[u8] {
        &self.streams[message.stream][message.span.clone()]
    }
}

/// The messages of the current window.
struct Window<'p> {
    protocol: &'p Protocol,
    capture: Capture,
    /// Whether the addresses are made up.
    is_pasted: bool,
}

impl Window<'_> {
    fn leave_out(&mut self, why: impl Into<String>, what: &'static str, count: usize) {
        let (mut key, left_out) = ((why.into(), what), &mut self.capture.left_out);
        if left_out.len() >= REASONS && !left_out.contains_key(&key) {
            key.0 = "other reasons or addresses".to_owned();
        }
        *left_out.entry(key).or_default() += count;
    }

    fn sort(&mut self) {
        self.capture.messages.sort_by_key(|message| (message.packet, message.span.start));
    }
}

/// A connection that may get more segments.
struct Open {
    connection: Connection,
    /// The number of the window with its latest segment.
    active_in: usize,
    is_closed: bool,
}

/// The state between packets.
struct Reader<'p> {
    window: Window<'p>,
    number: usize,
    open: BTreeMap<[SocketAddr; 2], Open>,
    /// The connections that the end of this window has to look at.
    due: Vec<[SocketAddr; 2]>,
}

impl Reader<'_> {
    fn add(&mut self, segment: &Segment, packet: Stamp, cut_at: Option<usize>) {
        let ends = if segment.from < segment.to { [segment.from, segment.to] } else { [segment.to, segment.from] };
        let side = usize::from(segment.from != ends[0]);
        let first = segment.sequence.wrapping_add(segment.syn.into());
        let new = || Open { connection: Connection::between(ends), active_in: 0, is_closed: false };
        let open = self.open.entry(ends).or_insert_with(new);
        // A later connection may reuse the same ports.
        let half = &open.connection.halves[side];
        if segment.syn && half.start != Some(first) && (half.start.is_some() || half.has_data()) {
            std::mem::replace(open, new()).connection.drain(true, &mut self.window);
        }
        if std::mem::replace(&mut open.active_in, self.number) != self.number {
            self.due.push(ends);
        }
        open.is_closed |= segment.ends;
        let (connection, has_data) = (&mut open.connection, !segment.payload.is_empty());
        if segment.syn {
            connection.halves[side].start = Some(first);
            connection.client = Some(if segment.ack { 1 - side } else { side });
        }
        if has_data && !connection.is_foreign {
            let half = &mut connection.halves[side];
            half.cut_at = half.cut_at.or(cut_at);
            half.add(first, packet, segment.payload);
        }
    }

    /// Collects the complete messages, and forgets each closed connection that was silent for a whole window.
    fn end_window(&mut self, is_last: bool) {
        let mut due = std::mem::take(&mut self.due);
        due.sort_unstable();
        due.dedup();
        for ends in due {
            let Some(open) = self.open.get_mut(&ends) else { continue };
            let is_over = is_last || open.is_closed && open.active_in < self.number;
            open.connection.drain(is_over, &mut self.window);
            if is_over {
                self.open.remove(&ends);
            } else if open.is_closed || open.connection.has_gap() {
                self.due.push(ends);
            }
        }
        if is_last || self.open.len() > CONNECTIONS {
            let mut ages: Vec<usize> = self.open.values().map(|open| open.active_in).collect();
            ages.sort_unstable();
            let median = ages.get(ages.len() / 2).copied().unwrap_or_default();
            for (_, mut open) in self.open.extract_if(.., |_, open| is_last || open.active_in <= median) {
                open.connection.drain(true, &mut self.window);
            }
        }
        self.window.sort();
        self.number += 1;
    }
}

/// Reads a whole capture into memory. If `ports` is not empty, connections on other ports are skipped.
pub fn read(mut file: &[u8], ports: &[u16], protocol: &Protocol) -> Result<Capture, String> {
    windows(&mut file, ports, protocol, usize::MAX, &mut |_| true).map_err(|error| error.to_string())
}

/// Like [`read`], with bounded memory: `visit` gets the messages in several parts, and returns whether to read on.
pub fn stream(
    file: &mut dyn Read,
    ports: &[u16],
    protocol: &Protocol,
    visit: &mut dyn FnMut(&Capture) -> bool,
) -> Result<LeftOut, String> {
    windows(file, ports, protocol, WINDOW, visit).map(|last| last.left_out).map_err(|error| error.to_string())
}

/// Visits each window, and returns the last one. An invalid packet ends the capture with an error, after those before it.
pub fn windows(
    file: &mut dyn Read,
    ports: &[u16],
    protocol: &Protocol,
    size: usize,
    visit: &mut dyn FnMut(&Capture) -> bool,
) -> anyhow::Result<Capture> {
    let window = Window { protocol, capture: Capture::default(), is_pasted: false };
    let mut reader = Reader { window, number: 1, open: BTreeMap::new(), due: Vec::new() };
    let (mut number, mut filled, mut goes_on) = (0, 0_usize, true);
    let is_wanted = |segment: &Segment| {
        ports.is_empty() || [segment.from, segment.to].iter().any(|end| ports.contains(&end.port()))
    };
    let mut layers = Layers::default();
    let is_truncated = packets::each(file, &mut |packet| {
        number += 1;
        match layers.segment(&packet) {
            Ok(Some(segment)) if is_wanted(&segment) => {
                filled += packet.bytes.len();
                reader.add(&segment, Stamp { number, time: packet.time }, packet.is_cut.then_some(packet.bytes.len()));
            }
            Ok(_) => {}
            Err(why) => reader.window.leave_out(why, "packets", 1),
        }
        if filled >= size {
            reader.end_window(false);
            let capture = &mut reader.window.capture;
            (filled, goes_on) = (0, visit(capture));
            capture.messages.clear();
            capture.streams.clear();
        }
        goes_on
    });
    if goes_on {
        reader.end_window(true);
        visit(&reader.window.capture);
    }
    if layers.unjoined() > 0 {
        reader.window.leave_out("some of their IP fragments are missing", "packets", layers.unjoined());
    }
    if is_truncated.map_err(|error| anyhow!("invalid capture: {error}"))? {
        reader.window.leave_out("the last packet is truncated", "packets", 1);
    }
    Ok(reader.window.capture)
}

/// Puts packets into a capture, if each is TCP from any of its headers on.
pub fn of_packets(packets: &[Vec<u8>]) -> Option<Vec<u8>> {
    packets.iter().all(|packet| payload(packet).is_some()).then(|| packets::pcapng_of(packets))
}

/// Reads a connection that is known only by the bytes of its two ends. The addresses of the messages are made up.
pub fn of_parts(parts: &[show::pasted::Part], protocol: &Protocol) -> Capture {
    let mut connection = Connection::between([2, 1].map(|port| (Ipv4Addr::LOCALHOST, port).into()));
    let mut sent = [0_u32; 2];
    for (index, part) in parts.iter().enumerate() {
        let side = usize::from(part.is_second);
        connection.halves[side].add(sent[side], Stamp { number: index + 1, time: None }, &part.bytes);
        sent[side] = sent[side].wrapping_add(part.bytes.len() as u32);
    }
    let mut window = Window { protocol, capture: Capture::default(), is_pasted: true };
    connection.drain(true, &mut window);
    window.sort();
    window.capture
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_size_of_a_window_does_not_change_what_is_found() {
        let file = include_bytes!("../../tests/captures/alter-client-quotas.pcap");
        let found = |size| {
            let mut found = Vec::new();
            let last = windows(&mut &file[..], &[], definitions::bundled(), size, &mut |part| {
                found.extend(part.messages.iter().map(|message| (message.packet, part.bytes(message).to_vec())));
                true
            });
            (found, last.unwrap().left_out)
        };
        assert_eq!(found(usize::MAX).0.len(), 6);
        for size in [1, 100, 300, 1000] {
            assert_eq!(found(size), found(usize::MAX), "{size}");
        }
    }
}
