//! The names of a user, and their stand-ins.
//!
//! A stand-in is as long as its name, so each length and offset in a message stays right. It holds only a serial number,
//! so no guess can be checked against it. Two names never share one, so a judge finds the same things equal.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::ops::Range;

use aho_corasick::{AhoCorasick, AhoCorasickKind};
use base64::Engine as _;
use codec::{hex, parse_hex};
use serde_json::Value as Json;

use super::words::{self, LISTENER, Text, USER};

#[derive(Default)]
pub struct Names {
    stand_ins: BTreeMap<Vec<u8>, StandIn>,
    /// How many names of each length there are.
    counts: HashMap<usize, usize>,
    /// The strings that the suite has sent, and their words.
    sent: HashSet<Vec<u8>>,
    /// Finds the keys of `stand_ins`. It is built on first use.
    finder: Option<AhoCorasick>,
}

struct StandIn {
    bytes: Vec<u8>,
    /// Whether the name is also an ordinary word. Only quotes or a length then show that the name is meant.
    is_ordinary: bool,
}

impl Names {
    /// Gives a name its stand-in.
    pub fn learn(&mut self, name: &[u8]) {
        if self.stand_ins.contains_key(name) || words::is_nobodys(name) {
            return;
        }
        let text = String::from_utf8_lossy(name);
        let bytes = self.next_stand_in(name);
        self.add(name.to_vec(), bytes, name.len() < 3 || words::is_ordinary(&text));
        // A sentence may show a name with escapes.
        for quoted in
            [Json::from(&*text).to_string(), format!("{text:?}"), format!("'{}'", show::text::visible_line(&text))]
        {
            let escaped = &quoted.as_bytes()[1..quoted.len() - 1];
            if !self.stand_ins.contains_key(escaped) {
                let bytes = self.next_stand_in(escaped);
                self.add(escaped.to_vec(), bytes, false);
            }
        }
    }

    /// Gives an id a stand-in, in bytes and in both forms of text.
    pub(crate) fn learn_id(&mut self, id: [u8; 16]) {
        // Apache Kafka reserves the lowest ids.
        if u128::from_be_bytes(id) < 100 || self.stand_ins.contains_key(&id[..]) {
            return;
        }
        let forms = |id: &[u8]| {
            let dashed = [0..4, 4..6, 6..8, 8..10, 10..16].map(|part| hex(&id[part])).join("-");
            [id.to_vec(), dashed.into(), base64::engine::general_purpose::URL_SAFE_NO_PAD.encode(id).into()]
        };
        for (form, bytes) in forms(&id).into_iter().zip(forms(&self.next_stand_in(&[0; 16]))) {
            self.add(form, bytes, false);
        }
    }

    fn add(&mut self, name: Vec<u8>, bytes: Vec<u8>, is_ordinary: bool) {
        self.stand_ins.insert(name, StandIn { bytes, is_ordinary });
        self.finder = None;
    }

    /// Returns `xxxxxx7`, or `/xxxxx7` for a path. Capitals number the names that are too short for that.
    fn next_stand_in(&mut self, name: &[u8]) -> Vec<u8> {
        let (length, count) = (name.len(), self.counts.entry(name.len()).or_default());
        *count += 1;
        if count.to_string().len() >= length {
            return (0..length as u32).map(|place| b'A' + (*count / 26_usize.pow(place) % 26) as u8).collect();
        }
        let digits = count.to_string();
        let mut bytes = [&vec![b'x'; length - digits.len()], digits.as_bytes()].concat();
        if name.contains(&b'/') {
            bytes[0] = b'/';
        }
        bytes
    }

    /// Notes a string of a request. A broker that repeats it reveals nothing.
    pub(crate) fn note_sent(&mut self, string: &[u8]) {
        if !words::is_nobodys(string) && !self.sent.contains(string) {
            let text = String::from_utf8_lossy(string);
            self.sent.extend(words::split(&text).map(|(_, word)| word.into()).chain([string.to_vec()]));
        }
    }

    /// Learns a name that a broker has sent, unless the suite sent it first. Returns whether it is the user's.
    pub(crate) fn hear(&mut self, name: &[u8]) -> bool {
        if !self.sent.contains(name) {
            self.learn(name);
        }
        self.stand_ins.contains_key(name)
    }

    /// Learns the names within a text that a broker has sent.
    pub(crate) fn hear_text(&mut self, text: &[u8], kind: Text) {
        if !self.sent.contains(text) {
            words::names_in(&String::from_utf8_lossy(text), kind).for_each(|name| _ = self.hear(name.as_bytes()));
        }
    }

    /// Replaces bytes that are a name as a whole. Returns whether they are.
    pub(crate) fn in_whole(&self, bytes: &mut [u8]) -> bool {
        self.stand_ins.get(bytes).inspect(|stand_in| bytes.copy_from_slice(&stand_in.bytes)).is_some()
    }

    /// Replaces a string that is a name, or else the names within it.
    pub(crate) fn in_name(&mut self, string: &mut [u8]) {
        if !self.in_whole(string) {
            self.in_bytes(string);
        }
    }

    /// Replaces each name that stands out from the bytes around it.
    pub(crate) fn in_bytes(&mut self, bytes: &mut [u8]) {
        self.replace(bytes, true);
    }

    /// Replaces only the names that are no ordinary words. That is safe in any text, such as a whole line of JSON.
    pub fn in_line(&mut self, line: String) -> String {
        let mut bytes = line.into_bytes();
        self.replace(&mut bytes, false);
        String::from_utf8_lossy(&bytes).into_owned()
    }

    fn replace(&mut self, bytes: &mut [u8], with_ordinary: bool) {
        let Names { stand_ins, finder, .. } = self;
        let finder = finder.get_or_insert_with(|| {
            let built = AhoCorasick::builder().kind(Some(AhoCorasickKind::ContiguousNFA)).build(stand_ins.keys());
            built.expect("the names fit into memory")
        });
        let is_meant = |place: &Range<usize>| match stand_ins[&bytes[place.clone()]].is_ordinary {
            true => with_ordinary && is_framed(bytes, place),
            false => is_framed(bytes, place) || is_word(bytes, place),
        };
        let mut places = Vec::from_iter(finder.find_overlapping_iter(&*bytes).map(|one| one.range()).filter(is_meant));
        places.sort_by_key(|place| (place.start, usize::MAX - place.end));
        let mut done = 0;
        for place in places {
            if place.start >= done {
                done = place.end;
                let stand_in = &stand_ins[&bytes[place.clone()]];
                bytes[place].copy_from_slice(&stand_in.bytes);
            }
        }
    }

    /// Replaces the start of a name at the end of bytes that were cut.
    fn in_cut_end(&self, bytes: &mut [u8]) {
        for start in bytes.len().saturating_sub(300)..bytes.len().saturating_sub(2) {
            let end = &mut bytes[start..];
            let next = self.stand_ins.range(end.to_vec()..).next();
            if let Some((_, stand_in)) = next.filter(|(name, _)| name.starts_with(end)) {
                return end.copy_from_slice(&stand_in.bytes[..end.len()]);
            }
        }
    }

    /// Replaces the names in a text, in its hex, and where it was cut.
    pub fn in_text(&mut self, text: &str) -> String {
        const SHORTEST_HEX: usize = 8;
        if self.stand_ins.is_empty() {
            return text.to_owned();
        }
        let mut shown = text.as_bytes().to_vec();
        self.in_bytes(&mut shown);
        let cuts = Vec::from_iter(text.match_indices("...").chain(text.match_indices('…')).map(|(at, _)| at));
        let mut start = 0;
        for run in shown.chunk_by_mut(|one, next| one.is_ascii_hexdigit() == next.is_ascii_hexdigit()) {
            start += run.len();
            let even = run.len() & !1;
            let digits =
                str::from_utf8(&run[..even]).ok().filter(|_| even >= SHORTEST_HEX && run[0].is_ascii_hexdigit());
            let Some(held) = digits.and_then(|digits| parse_hex(digits).ok()) else { continue };
            let mut replaced = held.clone();
            self.in_bytes(&mut replaced);
            if cuts.contains(&start) {
                self.in_cut_end(&mut replaced);
            }
            if replaced != held {
                run[..even].copy_from_slice(hex(&replaced).as_bytes());
            }
        }
        cuts.into_iter().for_each(|at| self.in_cut_end(&mut shown[..at]));
        String::from_utf8_lossy(&shown).into_owned()
    }

    /// Replaces the names in the keys and the strings of JSON.
    pub fn in_json(&mut self, json: Json) -> Json {
        let inner =
            |names: &mut Names, json: Json| match json.as_str().and_then(|text| names.stand_ins.get(text.as_bytes())) {
                Some(stand_in) => String::from_utf8_lossy(&stand_in.bytes).into(),
                None => names.in_json(json),
            };
        match json {
            Json::String(text) => self.in_text(&text).into(),
            Json::Array(elements) => elements.into_iter().map(|one| inner(self, one)).collect(),
            Json::Object(fields) => {
                fields.into_iter().map(|(key, one)| (self.in_text(&key), inner(self, one))).collect()
            }
            other => other,
        }
    }

    /// Puts those names back whose stand-ins nothing else looks like.
    pub(super) fn revealed(&self, text: &str) -> String {
        let mut inverse = Names::default();
        for (name, stand_in) in
            self.stand_ins.iter().filter(|(name, _)| name.len() > 3 && name.iter().all(u8::is_ascii_graphic))
        {
            inverse.add(stand_in.bytes.clone(), name.clone(), false);
        }
        inverse.in_line(text.to_owned())
    }
}

fn is_word(bytes: &[u8], place: &Range<usize>) -> bool {
    let is_edge =
        |inner: u8, outer: Option<&u8>| !inner.is_ascii_alphanumeric() || !outer.is_some_and(u8::is_ascii_alphanumeric);
    let (before, name, after) = (&bytes[..place.start], &bytes[place.clone()], &bytes[place.end..]);
    // A plain word between dots is a part of something else, such as the name of a config.
    let is_part = matches!(before, [.., b'a'..=b'z', b'.']) || matches!(after, [b'.', b'a'..=b'z', ..]);
    // The owner's `topic-1` is not meant in the suite's `conform-...-topic-1`.
    let is_of_name = |byte: &&u8| byte.is_ascii_alphanumeric() || b"._-".contains(byte);
    let [left, right] = [
        before.iter().rev().take(250).take_while(is_of_name).count(),
        after.iter().take(250).take_while(is_of_name).count(),
    ];
    let whole = String::from_utf8_lossy(&bytes[place.start - left..place.end + right]);
    if is_part && name.iter().all(u8::is_ascii_lowercase) || words::is_scratch(&whole) {
        return false;
    }
    // An id is no text.
    !name.is_ascii() || is_edge(name[0], before.last()) && is_edge(name[name.len() - 1], after.first())
}

/// Whether the bytes around a name mark it as one: its length, quotes, a principal's type, or the syntax of a login or a path.
fn is_framed(bytes: &[u8], place: &Range<usize>) -> bool {
    let (before, length, next) = (&bytes[..place.start], place.len(), bytes.get(place.end));
    let ends = !next.is_some_and(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(byte));
    let compact = [(length + 1) as u8 | 0x80, ((length + 1) >> 7) as u8];
    before.ends_with(&(length as u16).to_be_bytes())
        || if length < 127 { before.ends_with(&[length as u8 + 1]) } else { before.ends_with(&compact) }
        || before.last().is_some_and(|mark| b"\"'`".contains(mark) && next == Some(mark))
        || length >= 3 && ends && before.last().is_some_and(|mark| b"\0=".contains(mark))
        || ends && [USER, LISTENER].iter().any(|start| before.ends_with(start.as_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn knowing(all: &[&str]) -> Names {
        let mut names = Names::default();
        all.iter().for_each(|name| names.learn(name.as_bytes()));
        names
    }

    #[test]
    fn a_name_is_replaced_in_text_in_hex_and_where_it_is_cut() {
        let mut names = knowing(&["zorblax", "zorblax-of-quux", "/srv/quux"]);
        let text = "zorblax-of-quux-0, zorblax and /srv/quux/log, but not zorblaxes; then zorblax-of-q...";
        let shown = names.in_text(text);
        assert!(
            shown.starts_with("xxxxxxxxxxxxxx1-0, xxxxxx1 and /xxxxxxx1/log, but not zorblaxes; then x"),
            "{shown}"
        );
        assert_eq!(names.in_text(&hex(b"\0\x07zorblax\x01")), hex(b"\0\x07xxxxxx1\x01"));
        assert_eq!(names.in_text(&(hex(b"\x08zorbl") + "... (cut)")), hex(b"\x08xxxxx") + "... (cut)");
        assert_eq!(names.in_text("listener.name.zorblax.ssl.zorblax"), "listener.name.xxxxxx1.ssl.zorblax");
        assert_eq!(names.in_text("conform-0123abcd-zorblax"), "conform-0123abcd-zorblax");
        assert_eq!(names.revealed("at xxxxxx1."), "at zorblax.");
    }

    #[test]
    fn an_ordinary_word_is_replaced_only_where_it_is_a_name() {
        let mut names = knowing(&["topic", "t"]);
        assert_eq!(names.in_text("the topic \"topic\" of User:topic"), "the topic \"xxxx1\" of User:xxxx1");
        assert_eq!(names.in_json(json!({ "topic": ["topic", "t", "a t"] })), json!({ "topic": ["xxxx1", "B", "a t"] }));
        assert_eq!(names.in_line("{\"topic\":1}".to_owned()), "{\"topic\":1}");
    }

    #[test]
    fn no_two_names_share_a_stand_in_and_what_the_suite_sent_has_none() {
        let mut names = Names::default();
        (0..500).for_each(|number| names.learn(format!("q{number}").as_bytes()));
        assert_eq!(HashSet::<&[u8]>::from_iter(names.stand_ins.values().map(|one| &*one.bytes)).len(), 500);
        names.note_sent(b"zorblax");
        assert!(!names.hear(b"zorblax") && names.hear(b"quux"));
    }
}
