//! Finds the passwords, tokens and secret configs in a message, so that they can be redacted.

use std::ops::Range;

use codec::{FieldSpec, MessageSpec, NodeKind, NodeRef};

use super::Message;
use super::signs::{after_secret_name, first_token, has_secret_inside, is_raw_token, names_secret};

/// The byte that replaces each byte of a secret.
const REDACTED: u8 = b'*';
/// Fields that are always secret: SASL tokens, delegation token keys, SCRAM credentials and embedded messages.
const FIELDS: [&str; 6] = ["AuthBytes", "Hmac", "Salt", "SaltedPassword", "RequestData", "ResponseData"];
/// The keys of the APIs whose requests have such a field.
const LOGIN_KEYS: [u8; 5] = [36, 39, 40, 51, 58];
/// The `ConfigType` of a password (KIP-569).
const PASSWORD: i64 = 9;

/// The secrets that a message can hold, according to its definition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Secrecy {
    None,
    /// An error message may quote a secret.
    Errors,
    /// Some config values are secret.
    Configs,
    /// It has credentials, or a raw token may follow it. All bytes that do not decode count as secret.
    Login,
}

impl Secrecy {
    pub(super) fn of(spec: &MessageSpec) -> Secrecy {
        let structs = || std::iter::once(&spec.fields).chain(spec.structs.values().map(|structure| &structure.fields));
        let has = |fields: &[FieldSpec], name: &str| fields.iter().any(|field| &*field.name == name);
        if spec.name.starts_with("Sasl") || structs().flatten().any(|field| FIELDS.contains(&&*field.name)) {
            Secrecy::Login
        } else if structs().any(|fields| has(fields, "Name") && has(fields, "Value")) {
            Secrecy::Configs
        } else if structs().any(|fields| has(fields, "ErrorMessage")) {
            Secrecy::Errors
        } else {
            Secrecy::None
        }
    }
}

impl<'a> Message<'a> {
    /// Returns the byte ranges of the fields that are secret. Undecoded bytes are included if they continue one.
    pub fn secret_fields(&self) -> Vec<Range<usize>> {
        let mut found = Vec::new();
        let mut is_in_secret = self.secrecy == Secrecy::Login;
        if let Some(body) = self.body().filter(|_| self.secrecy != Secrecy::None) {
            self.find_secrets(body.root(), false, &mut found, &mut is_in_secret);
        }
        let decoded = self.body.as_ref().or(self.header.as_ref()).map_or(4, |part| part.end);
        found.extend(is_in_secret.then_some(decoded..self.bytes.len()));
        found.retain(|span| !span.is_empty());
        found
    }

    /// Returns the byte ranges that may hold secrets. If the reading is damaged or guessed, a secret may have landed in
    /// any field or in none, so everything counts from the first sign of one. Records never do.
    pub fn secrets(&self) -> Vec<Range<usize>> {
        let (mut found, is_damaged) = (self.secret_fields(), !self.is_whole() || self.has_unknown_header_tags());
        if !is_damaged && !self.is_guessed {
            return found;
        }
        let mut has_met = false;
        for span in self.outside_of_records() {
            let (bytes, is_first) = (&self.bytes[span.clone()], span.start == 0);
            let raw = [4, 0].into_iter().find(|at| is_first && bytes.get(*at..).is_some_and(is_raw_token));
            let of_damage = is_damaged.then(|| {
                let is_login = self.secrecy == Secrecy::Login && self.parts.header && is_first;
                let in_header = is_login.then(|| self.stray_in_header()).flatten();
                [after_secret_name(bytes, self.secrecy == Secrecy::Configs), after_login_header(bytes), in_header]
            });
            let signs = [has_met.then_some(0), raw.filter(|_| is_damaged), first_token(bytes)];
            let first = signs.into_iter().chain(of_damage.into_iter().flatten()).flatten().min();
            has_met = first.is_some();
            found.extend(first.map(|first| span.start + first..span.end).filter(|span| !span.is_empty()));
        }
        found
    }

    fn has_unknown_header_tags(&self) -> bool {
        self.header().is_some_and(|header| !header.root().unknown_tags().is_empty())
    }

    /// Where the client id or the tags of a login's header have taken bytes of its body.
    fn stray_in_header(&self) -> Option<usize> {
        let header = self.header()?;
        let client = header.get("ClientId").and_then(|id| Some((id.octets()?, id.node().end as usize)));
        let in_client = client.and_then(|(id, end)| Some(end - id.len() + id.iter().position(u8::is_ascii_control)?));
        let tags = header.root().children().find(|child| child.node().kind == NodeKind::TagSection);
        in_client.or(tags.map(|tags| tags.node().start as usize + 1))
    }

    fn outside_of_records(&self) -> Vec<Range<usize>> {
        // A wrong length may make records of anything.
        let is_batch =
            |node: &NodeRef| node.octets().is_some_and(|bytes| bytes.get(16).is_some_and(|magic| *magic <= 2));
        let (mut spans, mut start) = (Vec::new(), 0);
        for records in self.records().into_iter().filter(is_batch) {
            spans.push(start..records.node().start as usize);
            start = records.node().end as usize;
        }
        spans.push(start..self.bytes.len());
        spans
    }

    /// Sets `stops_in_secret` if decoding stopped inside a secret config.
    fn find_secrets(&self, node: NodeRef, is_secret: bool, found: &mut Vec<Range<usize>>, stops_in_secret: &mut bool) {
        let may_be_config = self.secrecy == Secrecy::Configs && node.node().kind == NodeKind::Struct;
        let is_secret = is_secret || may_be_config && is_secret_config(node);
        *stops_in_secret |= is_secret && node.node().is_open();
        let name = node.layout_field().map_or("", |field| &field.name);
        let secret = match node.node().kind {
            NodeKind::UnknownTag if self.secrecy == Secrecy::Login => node.unknown_tag().map(|(_, payload)| payload),
            NodeKind::Leaf if FIELDS.contains(&name) || is_secret && name == "Value" => node.octets(),
            NodeKind::Leaf if name == "Value" || name == "ErrorMessage" => {
                node.octets().filter(|text| has_secret_inside(text))
            }
            _ => None,
        };
        let end = node.node().end as usize;
        found.extend(secret.map(|secret| end - secret.len()..end));
        node.children().for_each(|child| self.find_secrets(child, is_secret, found, stops_in_secret));
    }

    /// Returns the message with asterisks for its secrets. Its offsets, anomalies and errors stay the same. If the
    /// message has a secret, `buffer` receives the redacted bytes.
    pub fn redacted(self, buffer: &'a mut Vec<u8>) -> Message<'a> {
        let secrets = self.secrets();
        if secrets.is_empty() {
            return self;
        }
        self.bytes.clone_into(buffer);
        secrets.into_iter().for_each(|span| buffer[span].fill(REDACTED));
        // The tree reads its lengths from the bytes, and its offsets show them anyway.
        let mut restore = |span: Range<usize>| {
            buffer.get_mut(span.clone()).into_iter().for_each(|kept| kept.copy_from_slice(&self.bytes[span.clone()]));
        };
        [self.header(), self.body()].into_iter().flatten().for_each(|view| each_prefix(view.root(), &mut restore));
        Message { bytes: buffer, lines: None, ..self }
    }
}

/// Visits the lengths, counts and tags of a node and of those below it.
fn each_prefix(node: NodeRef, visit: &mut dyn FnMut(Range<usize>)) {
    let mut at = node.node().start as usize;
    visit(at..at + node.prefix_size());
    for child in node.children() {
        let (start, end) = (child.node().start as usize, child.node().end as usize);
        if node.node().kind == NodeKind::TagSection {
            visit(at..child.unknown_tag().map_or(start, |(_, payload)| end - payload.len()));
            at = end;
        }
        each_prefix(child, visit);
    }
}

/// Whether a struct is a config whose flag, type or name marks it as secret.
fn is_secret_config(node: NodeRef) -> bool {
    let is_value = |child: &NodeRef| child.layout_field().map_or("", |field| &field.name) == "Value";
    let is_config = node.node().is_open() || node.children().any(|child| is_value(&child));
    is_config
        && node.children().any(|child| match child.layout_field().map_or("", |field| &field.name) {
            "Name" => child.text().is_some_and(names_secret),
            "IsSensitive" => child.integer().is_some_and(|flag| flag != 0),
            "ConfigType" => child.integer() == Some(PASSWORD),
            _ => false,
        })
}

/// Returns the offset after the first header of a login, wherever it starts. Its key and version may be in any order, and
/// so may their bytes. Its client id tells it from other numbers.
fn after_login_header(bytes: &[u8]) -> Option<usize> {
    (0..bytes.len()).find_map(|at| {
        let ([0, one, 0, other, _, _, _, _, ref id @ ..] | [one, 0, other, 0, _, _, _, _, ref id @ ..]) = bytes[at..]
        else {
            return None;
        };
        let is_login = |key, version| LOGIN_KEYS.contains(&key) && version < 8;
        let is_text =
            |text: &[u8], length: u8| text.iter().take(length.into()).all(|byte| (b' '..=b'~').contains(byte));
        // Where a frame has its key, the rest of the header may be anything.
        let has_key = at == 4 && bytes[at] == 0 && LOGIN_KEYS.contains(&one);
        let length = match *id {
            _ if !has_key && !is_login(one, other) && !is_login(other, one) => return None,
            [0xff, 0xff, ..] => 2,
            // The list of a broker's APIs has the same numbers, but not at the start.
            [0, 0, ..] if at <= 4 => 2,
            [0, length @ 1..=255, ref text @ ..] | [length @ 1..=255, 0, ref text @ ..] if is_text(text, length) => {
                2 + usize::from(length)
            }
            [length @ 2..=127, ref text @ ..] if is_text(text, length - 1) => usize::from(length),
            _ if has_key => 2,
            _ => return None,
        };
        Some(at + 8 + length)
    })
}
