//! Prepares requests and responses for an outcome: redacts secrets, masks machine- and time-dependent values, and
//! truncates.

use codec::{NodeRef, hex};
use serde_json::Value as Json;

use crate::message::{Answer, Request};
use crate::{Case, Send, Step};
use base::case::expect::Datum;
use base::interrupt::interrupted;
use base::rows::cut_short;
use base::secrets::{HasSecrets, Secrets, names_secret, own_secrets};

/// The maximum number of bytes of a frame that an outcome shows.
const FRAME_SHOWN: usize = 4096;
/// The `ConfigType` of passwords (KIP-569).
const PASSWORD: i64 = 9;
/// The field with which anybody can log in as the owner of a delegation token.
const TOKEN_KEY: &str = "Hmac";
/// Fields that identify a machine.
const MACHINE_FIELDS: &[&str] = &["Host", "Port", "ClusterId"];
/// Fields that differ from run to run. Frames omit them too, but a deviation in one shows its value.
pub(crate) const VARYING_FIELDS: &[&str] = &["TopicId", "FinalizedFeaturesEpoch", "ThrottleTimeMs"];

/// The values that no response may contain: the passwords of the suite's own broker, and those that a case sets.
pub fn known_secrets(steps: &[Step]) -> Vec<String> {
    let mut secrets = own_secrets(is_password);
    for step in steps {
        if let Send::Value(body) = &step.send {
            set_values(body, is_password, &mut secrets);
        }
    }
    secrets
}

/// Collects the values that a request sets for configs whose names satisfy `named`.
fn set_values(body: &Json, named: fn(&str) -> bool, found: &mut Vec<String>) {
    if let (Some(name), Some(value)) = (body["Name"].as_str(), body["Value"].as_str())
        && named(name)
        && !value.is_empty()
    {
        found.push(value.to_owned());
    }
    let fields = body.as_object().into_iter().flat_map(|fields| fields.values());
    fields.chain(body.as_array().into_iter().flatten()).for_each(|part| set_values(part, named, found));
}

/// Whether a config's name marks it as a password. This covers all of Kafka's single-line password configs.
fn is_password(config: &str) -> bool {
    config.ends_with(".password")
}

/// Whether `bytes` contain any of these secrets in plaintext.
pub fn shows_secret(bytes: &[u8], secrets: &[String]) -> bool {
    secrets.iter().any(|secret| bytes.windows(secret.len()).any(|window| window == secret.as_bytes()))
}

impl HasSecrets for Case {
    fn add_to(&self, secrets: &mut Secrets) {
        let mut found = Vec::new();
        for step in self.steps.iter().chain(&self.finally) {
            if let Send::Value(body) = &step.send {
                set_values(body, names_secret, &mut found);
            }
        }
        let of_topic = self.topic.iter().flatten().filter(|(name, _)| names_secret(name)).map(|(_, value)| value);
        found.iter().chain(of_topic).for_each(|text| secrets.add(text.as_bytes()));
    }
}

impl HasSecrets for Answer<'_> {
    fn add_to(&self, secrets: &mut Secrets) {
        if !self.has_field("Value") && !self.has_field(TOKEN_KEY) {
            return;
        }
        each_leaf(self.root(), false, &mut |node, secret| {
            if secret {
                secrets.add(node.octets().unwrap_or_default());
            }
        });
    }
}

/// Returns a response's bytes with secrets redacted. For a report, pass the run's `port` to also mask values that
/// identify a machine, a port or a time. All lengths are preserved.
pub(crate) fn masked(answer: &Answer, port: Option<u16>, secrets: &Secrets) -> Vec<u8> {
    let port = port.map(|port| port.to_string());
    let mut masked = answer.frame().to_vec();
    each_leaf(answer.root(), false, &mut |node, secret| {
        let of_machine = port.as_ref().is_some_and(|port| {
            node.layout_field().is_some_and(|field| MACHINE_FIELDS.iter().chain(VARYING_FIELDS).any(|name| **name == *field.name))
                // File paths, addresses, or this run's port.
                || node.text().is_some_and(|text| text.contains('/') || text.contains(port))
        });
        let left_out = secrets.is_full() && node.octets().is_some();
        if (of_machine || secret || left_out) && !node.is_null() {
            let (start, end) = (node.node().start as usize + node.prefix_size(), node.node().end as usize);
            let blank = if node.octets().is_some() { b'*' } else { 0 };
            let is_message = node.layout_field().is_some_and(|field| field.name.ends_with("ErrorMessage"));
            match port.as_ref().filter(|_| is_message && !secret && !left_out) {
                Some(port) => mask_places(&mut masked[start..end], port),
                None => masked[start..end].fill(blank),
            }
        }
    });
    secrets.blanked(masked)
}

/// Masks the paths and the addresses in a sentence. Its other words often name the cause of a fault.
/// A path may have blanks, so the mask runs from the first such word to the colon after the last, or else to the end.
fn mask_places(sentence: &mut [u8], port: &str) {
    let is_place = |at: &usize| sentence[*at] == b'/' || sentence[*at..].starts_with(port.as_bytes());
    let mut places = (0..sentence.len()).filter(is_place);
    let first = places.next().unwrap_or(0);
    let last = places.next_back().unwrap_or(first);
    let start = sentence[..first].iter().rposition(|byte| *byte == b' ').map_or(0, |blank| blank + 1);
    let end = sentence[last..].windows(2).position(|pair| pair == b": ").map_or(sentence.len(), |colon| last + colon);
    sentence[start..end].fill(b'*');
}

/// Redacts the strings in an undecodable response, because any of them may be a secret. Strings that also appear in the
/// request are kept.
pub(crate) fn unreadable(frame: &[u8], request: &Request, secrets: &Secrets) -> Vec<u8> {
    /// A shorter run of bytes may be a number, and is not treated as a secret.
    const SHORTEST: usize = 4;
    let is_text = |byte: u8| matches!(byte, b' '..=b'~' | 0x80..=0xf4);
    let is_asked = |text: &[u8]| request.frame.windows(text.len()).any(|asked| asked == text);
    let mut shown = frame.to_vec();
    for run in shown.chunk_by_mut(|one, next| is_text(*one) == is_text(*next)) {
        // The length prefix of a long string can look like its first character.
        if is_text(run[0]) && run.len() >= SHORTEST && !is_asked(run) && !is_asked(&run[1..]) {
            run.fill(b'*');
        }
    }
    secrets.blanked(shown)
}

/// Calls `visit` with each leaf value, and with whether it is the secret value of a config or of its synonym.
pub fn each_leaf<'a>(node: NodeRef<'a>, within_secret: bool, visit: &mut dyn FnMut(NodeRef<'a>, bool)) {
    let secret = within_secret || node.structure().is_some() && is_secret_entry(Datum::Node(node));
    let mut children = node.children().peekable();
    if children.peek().is_none() {
        let is = |name: &str| node.layout_field().is_some_and(|field| &*field.name == name);
        visit(node, secret && is("Value") || is(TOKEN_KEY));
    }
    children.take_while(|_| !interrupted()).for_each(|child| each_leaf(child, secret, visit));
}

/// Whether a config entry's value is a secret, judging by its sensitive flag, its type or its name.
fn is_secret_entry(entry: Datum<'_>) -> bool {
    entry.field("Value").is_some()
        && (entry.number_of("IsSensitive").is_some_and(|flag| flag != 0)
            || entry.number_of("ConfigType") == Some(PASSWORD)
            || entry.text_of("Name").is_some_and(names_secret))
}

/// Formats bytes as hex for an outcome, and truncates long input.
pub fn evidence(bytes: &[u8]) -> String {
    match bytes.get(..FRAME_SHOWN) {
        Some(beginning) if bytes.len() > FRAME_SHOWN => cut_short(&hex(beginning), bytes.len()),
        _ => hex(bytes),
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn an_error_message_keeps_its_cause_and_no_part_of_a_path_with_blanks() {
        for (sentence, kept) in [
            ("rename /a/b.tmp /a/b: no such file", "rename : no such file"),
            ("cannot write /srv/one two three/data now", "cannot write "),
            ("open /srv/secret project name: denied", "open : denied"),
            ("dial db:9092: refused", "dial : refused"),
        ] {
            let mut masked = sentence.as_bytes().to_vec();
            super::mask_places(&mut masked, "9092");
            assert_eq!(String::from_utf8(masked).unwrap().replace('*', ""), kept);
        }
    }
}
