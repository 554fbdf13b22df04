//! Reads what `strace` prints about the system calls that send and receive.

use std::collections::HashMap;

use super::{Buffer, literals};

const SENDS: [&str; 5] = ["write", "writev", "send", "sendto", "sendmsg"];
const RECEIVES: [&str; 5] = ["read", "readv", "recv", "recvfrom", "recvmsg"];
/// After these calls, the number of a descriptor stands for another connection.
const RENEWS: [&str; 2] = ["close", "connect"];
/// The mark of a call that another thread has interrupted. Its rest follows in a line with "<... NAME resumed>".
const UNFINISHED: &str = "<unfinished ...>";

/// The buffers that were sent on a descriptor, and those that were received.
pub(super) type Directions = [Vec<Buffer>; 2];

/// A system call, with the dump that `-e read=` or `-e write=` prints below it.
struct Call {
    place: usize,
    name: String,
    /// The arguments and the result.
    rest: String,
    dump: Vec<u8>,
}

/// Returns the traffic of each descriptor.
pub(super) fn connections(text: &str) -> Vec<Directions> {
    let (mut connections, mut open): (Vec<Directions>, _) = (Vec::new(), HashMap::new());
    for call in calls(text) {
        let descriptor = call.rest.split(|digit: char| !digit.is_ascii_digit()).next().unwrap_or_default().to_owned();
        if RENEWS.contains(&&*call.name) {
            open.remove(&descriptor);
        } else if let Some(buffer) = call.buffer() {
            let index = *open.entry(descriptor).or_insert(connections.len());
            connections.resize_with(connections.len().max(index + 1), Default::default);
            connections[index][usize::from(RECEIVES.contains(&&*call.name))].push(buffer);
        }
    }
    connections
}

fn calls(text: &str) -> Vec<Call> {
    let (mut calls, mut unfinished): (Vec<Call>, HashMap<&str, Call>) = Default::default();
    // Whether a dump would belong to the last of `calls`.
    let mut may_have_dump = false;
    for (place, line) in text.lines().enumerate() {
        if let Some(bytes) = dump_row(line) {
            calls.last_mut().filter(|_| may_have_dump).into_iter().for_each(|call| call.dump.extend(&bytes));
            continue;
        }
        let call = match (started(line), line.split_once(" resumed>")) {
            (Some((name, rest)), _) => Some(Call { place, name: name.into(), rest: rest.into(), dump: Vec::new() }),
            (_, Some((_, rest))) => unfinished.remove(thread(line)).map(|call| call.resumed(place, rest)),
            // The heading of one buffer in the dump of several.
            _ if line.trim_start().starts_with("* ") => continue,
            _ => None,
        };
        may_have_dump = call.is_some();
        match call {
            Some(call) if call.rest.trim_end().ends_with(UNFINISHED) => drop(unfinished.insert(thread(line), call)),
            call => calls.extend(call),
        }
    }
    calls.extend(unfinished.into_values());
    calls.sort_by_key(|call| call.place);
    calls
}

/// Splits a line after the name of a call whose first argument is a descriptor.
fn started(line: &str) -> Option<(&str, &str)> {
    let (before, rest) = line.split_once('(')?;
    let name = before.rsplit(' ').next()?;
    let is_known = SENDS.contains(&name) || RECEIVES.contains(&name) || RENEWS.contains(&name);
    let after_descriptor = rest.trim_start_matches(|digit: char| digit.is_ascii_digit());
    let has_descriptor = after_descriptor.len() < rest.len() && after_descriptor.starts_with([',', '<', ')', ' ']);
    (is_known && has_descriptor).then_some((name, rest))
}

/// The number at the start of a line, which `-f` prints as `[pid 7]` or as `7`.
fn thread(line: &str) -> &str {
    let first = line.trim_start().trim_start_matches("[pid").split_whitespace().next().unwrap_or_default();
    Some(first.trim_end_matches(']')).filter(|word| word.parse::<u32>().is_ok()).unwrap_or_default()
}

/// Reads a row such as ` | 00000  00 00 00 1a 00 03 00 04  00 00 00 c8 00 03 61 70  ..............ap |`.
fn dump_row(line: &str) -> Option<Vec<u8>> {
    /// The width of 16 bytes in hex.
    const WIDTH: usize = 48;
    let (offset, rest) = line.trim_start().strip_prefix("| ")?.split_once("  ")?;
    u64::from_str_radix(offset, 16).ok()?;
    codec::parse_hex(rest.get(..WIDTH)?).ok()
}

impl Call {
    /// A request counts from the start of its call, and a response from the end.
    fn resumed(self, place: usize, rest: &str) -> Call {
        let place = if RECEIVES.contains(&&*self.name) { place } else { self.place };
        Call { place, rest: self.rest.replace(UNFINISHED, "") + rest, ..self }
    }

    /// The bytes that the call has moved. It may have taken fewer than it was given, or have failed.
    fn buffer(&self) -> Option<Buffer> {
        let after_strings = self.rest.rsplit('"').next()?;
        if after_strings.contains("MSG_PEEK") {
            return None;
        }
        let result = after_strings.rsplit_once(" = ").and_then(|(_, result)| result.split_whitespace().next());
        let moved = match result {
            Some(number) => Some(number.parse::<u32>().ok()? as usize),
            None => None,
        };
        let mut bytes = if self.dump.is_empty() { self.strings()? } else { self.dump.clone() };
        let moved = moved.unwrap_or(bytes.len());
        bytes.truncate(moved);
        Some(Buffer { missing: moved - bytes.len(), ..Buffer::new(self.place, bytes) })
    }

    /// Joins the data in the arguments, up to the first string that is shortened. Other strings are addresses.
    fn strings(&self) -> Option<Vec<u8>> {
        let is_vector = self.rest.contains("iov_base=");
        let (mut bytes, mut rest) = (Vec::new(), &*self.rest);
        while let Some(start) = if is_vector { rest.find("iov_base=\"").map(|at| at + 9) } else { rest.find('"') } {
            let (string, after) = rest[start..].split_at(literals::string_length(&rest[start..])?);
            bytes.extend(literals::unescaped(string)?);
            if !is_vector || after.starts_with("...") {
                break;
            }
            rest = after;
        }
        Some(bytes)
    }
}
