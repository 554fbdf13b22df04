//! Reads the TCP payloads in what `tshark -T json` prints. It has each under several names, among many other bytes.

use std::collections::{HashMap, HashSet};

use super::Buffer;
use super::calls::Directions;

/// Returns the traffic of each connection. It is empty if the text has no payload of tshark.
pub(super) fn connections(text: &str) -> Vec<Directions> {
    // `-x` repeats each field as `_raw`, and `-T jsonraw` has only those.
    let suffix = if fields(text, "").any(|(_, name, _)| name == "payload") { "" } else { "_raw" };
    let (mut connections, mut numbers, mut seen) = (Vec::<Directions>::new(), HashMap::new(), HashSet::new());
    let mut packet = HashMap::new();
    for (place, name, value) in fields(text, suffix) {
        if name != "payload" {
            packet.insert(name, value);
            continue;
        }
        let Ok(bytes) = codec::parse_hex(&value.replace(':', "")) else { continue };
        let [stream, from, to, sequence] =
            ["stream", "srcport", "dstport", "seq"].map(|name| packet.get(name).copied());
        // A retransmission has the same sequence number.
        if sequence.is_some() && !seen.insert((stream, from, to, sequence, value)) {
            continue;
        }
        let number = *numbers.entry((stream, from.min(to), from.max(to))).or_insert(connections.len());
        connections.resize_with(connections.len().max(number + 1), Default::default);
        connections[number][usize::from(from > to)].push(Buffer::new(place, bytes));
    }
    connections
}

/// The offset, the name and the first value of each field of TCP. `-T ek` has `_` for a dot, and `-T pdml` is XML.
fn fields<'t>(text: &'t str, suffix: &'t str) -> impl Iterator<Item = (usize, &'t str, &'t str)> {
    text.match_indices("\"tcp").filter_map(move |(place, _)| {
        let (name, rest) = text[place + 1..].split_once('"')?;
        let name =
            ["tcp.", "tcp_tcp_", "tcp_"].iter().find_map(|start| name.strip_prefix(start))?.strip_suffix(suffix)?;
        let value = match rest.strip_prefix(':') {
            Some(rest) => {
                rest.trim_start_matches(|mark: char| mark.is_whitespace() || mark == '[').strip_prefix('"')?
            }
            None => rest.lines().next()?.split_once(" show=\"")?.1,
        };
        Some((place, name, value.split_once('"')?.0))
    })
}
