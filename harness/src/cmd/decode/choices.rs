//! Weighs all the ways to read bytes against each other, as far as the options leave them open.

use std::sync::Arc;

use base::capture::{self, Foreign};
use codec::{ApiKey, ApiVersion, MessageKind, MessageSpec, Protocol};
use show::{Alone, Mistake, Mistaken, Mistakes, Parts};

use super::reading::{FRAME, FRAMINGS, Reading, WITHOUT_SIZE, is_frame, key_and_version};
use super::{Args, batches, evidence};
use crate::cmd::Failure;
use crate::cmd::layout::messages;

/// The evidence, in bits, from which on a reading is plausible.
const PLAUSIBLE: f64 = 10.0;
/// The evidence in a message that ends exactly where the bytes do.
const VALID: f64 = 12.0;
/// The least evidence in a request frame whose header is plausible, whatever follows it.
const HEADER: f64 = 22.0;
/// The price of a request frame whose header is not.
const NO_HEADER: f64 = 8.0;
/// The price of taking a size that fits for another number.
const LIKE_A_SIZE: f64 = 12.0;
/// The price of assuming that one length is wrong.
const MENDED: f64 = 22.0;
/// The price of assuming a mistake in the header, and that of one in a list of the most usual ones.
const MISTAKE: f64 = 22.0;
const USUAL_MISTAKE: f64 = 14.0;
/// The evidence in the start of another protocol, and that in the headers of IP and TCP.
const FOREIGN: f64 = 40.0;
const PACKET: f64 = 80.0;
/// The keys of `__consumer_offsets`, as far as they choose the definition of a value: they start with their type.
static RECORD_TYPES: [[u8; 2]; 32] = {
    let (mut keys, mut number) = ([[0; 2]; 32], 0);
    while number < keys.len() {
        keys[number][1] = number as u8;
        number += 1;
    }
    keys
};

/// A reading, and how the bytes fare in it.
pub(super) struct Weighed {
    pub reading: Reading,
    /// The name of its definition.
    pub name: Arc<str>,
    pub evidence: f64,
    pub is_valid: bool,
    /// Whether all fields are valid, if the header is read as its sender meant it.
    pub is_mended: bool,
    pub has_secrets: bool,
}

/// The readings that the options leave open.
pub(super) struct Choices<'p> {
    pub protocol: &'p Protocol,
    /// The one message that the options name, with its version.
    pub named: Option<Reading>,
    /// The first is the one that the options name.
    pub framings: Vec<Parts>,
    pub version: Option<ApiVersion>,
    pub names_api: bool,
    specs: Vec<&'p Arc<MessageSpec>>,
    /// Whether the bytes may be something other than a message.
    are_all: bool,
}

impl Weighed {
    /// A reading that is not weighed by its fields.
    fn flat(reading: Reading, name: &str, evidence: f64) -> Weighed {
        Weighed { reading, name: name.into(), evidence, is_valid: false, is_mended: false, has_secrets: false }
    }
}

impl<'p> Choices<'p> {
    pub fn all(protocol: &'p Protocol) -> Choices<'p> {
        let specs = protocol.messages().filter(|spec| spec.api_key.is_some()).collect();
        Choices {
            protocol,
            named: None,
            framings: FRAMINGS.to_vec(),
            specs,
            version: None,
            names_api: false,
            are_all: true,
        }
    }

    pub fn of(args: &Args, protocol: &'p Protocol) -> Result<Choices<'p>, Failure> {
        let mut specs = match &args.api {
            Some(api) => messages(protocol, api, None)?,
            None => protocol.messages().collect(),
        };
        specs.retain(|spec| match spec.kind {
            MessageKind::Request => !args.response,
            MessageKind::Response => !args.request,
            _ => false,
        });
        let framings = FRAMINGS.into_iter().skip_while(|parts| *parts != args.parts()).collect();
        let (version, names_api) = (args.version, args.api.is_some());
        let named = match (&specs[..], version) {
            ([spec], Some(version)) => Some(Reading::Message((*spec).clone(), version, args.parts())),
            _ => None,
        };
        let are_all = !names_api && version.is_none() && !args.request && !args.response;
        Ok(Choices { protocol, named, framings, specs, version, names_api, are_all })
    }

    /// The choices for bytes that are known to be this message.
    pub fn only(protocol: &'p Protocol, reading: &Reading) -> Choices<'p> {
        let (numbers, framings) = (reading.numbers(), vec![reading.parts()]);
        let specs =
            Vec::from_iter(numbers.zip(reading.kind()).and_then(|((key, _), kind)| protocol.api_by_key(key, kind)));
        let version = numbers.map(|(_, version)| version);
        Choices { protocol, named: None, framings, specs, version, names_api: true, are_all: false }
    }

    /// Leaves only the readings as a frame.
    pub fn keep_frames(&mut self) {
        self.framings = vec![FRAME];
    }

    /// Returns the plausible readings, the best one first. Of versions that read alike, the newest comes first.
    pub fn ranked(&self, bytes: &[u8]) -> Vec<Weighed> {
        if let Some(request) = self.valid_request(bytes) {
            return vec![request];
        }
        let readings = self.readings(bytes).into_iter().chain(self.mistaken(bytes));
        let mut all = Vec::from_iter(readings.filter_map(|reading| self.weigh(reading, bytes)));
        if !all.iter().any(|one| one.is_valid && one.reading.parts().size) {
            all.extend(self.with_a_wrong_length(bytes));
        }
        all.extend(self.unknown_request(bytes));
        // Nearly any bytes are the body of some message, so validity alone is enough only with a size or an option.
        let is_confirmed = |one: &Weighed| one.reading.parts().size || one.reading.is_stated() || self.names_api;
        let is_blank = evidence::is_text(bytes) || bytes.iter().all(|byte| matches!(byte, 0 | 0xff));
        all.retain(|one| {
            one.is_valid && is_confirmed(one)
                || one.is_mended && self.names_api
                || one.evidence >= PLAUSIBLE && !is_blank
        });
        all.extend(self.no_message(bytes));
        all.sort_by(|one, other| one.evidence.total_cmp(&other.evidence));
        all.reverse();
        all
    }

    /// Weighs a reading that is given. If the bytes are not valid in it, mistakes in their header may explain them better.
    pub fn explain(&self, reading: Reading, bytes: &[u8]) -> Weighed {
        let given = self.weigh(reading.clone(), bytes).unwrap_or_else(|| Weighed::flat(reading, "", f64::MIN));
        let mistaken = if given.is_valid { Vec::new() } else { self.mistaken(bytes) };
        let mut others = Vec::from_iter(mistaken.into_iter().filter_map(|reading| self.weigh(reading, bytes)));
        // Another API than the given one must be plausible by itself.
        others.retain(|other| other.reading.numbers() == given.reading.numbers() || other.evidence > HEADER);
        others.into_iter().fold(given, |best, one| if one.evidence > best.evidence { one } else { best })
    }

    /// Like [`Choices::explain`], but valid bytes are not weighed.
    pub fn explained(&self, reading: Reading, bytes: &[u8]) -> Reading {
        let is_settled = !reading.parts().size
            || reading.read(self.protocol, bytes).ok().is_none_or(|message| message.is_valid() && message.is_whole());
        if is_settled { reading } else { self.explain(reading, bytes).reading }
    }

    /// A valid request frame states what it is, so it has no rivals.
    pub fn valid_request(&self, bytes: &[u8]) -> Option<Weighed> {
        let stated = self.stated(FRAME, bytes).filter(|_| self.framings.contains(&FRAME))?;
        self.weigh(stated, bytes).filter(|request| request.is_valid)
    }

    /// Whether the bytes are a request with a valid body, even if its size is missing or its header has mistakes.
    pub fn is_request(&self, bytes: &[u8]) -> bool {
        let mut readings = self.stated(WITHOUT_SIZE, bytes).into_iter().chain(self.mistaken_requests(bytes));
        readings.any(|reading| self.weigh(reading, bytes).is_some_and(|one| one.is_mended && one.evidence >= PLAUSIBLE))
    }

    fn readings(&self, bytes: &[u8]) -> Vec<Reading> {
        let mut readings = Vec::new();
        for &parts in &self.framings {
            readings.extend(self.stated(parts, bytes));
            for &spec in self.specs.iter().filter(|spec| spec.kind == MessageKind::Response || !parts.header) {
                let versions = spec.valid_versions.iter().filter(|version| self.allows(*version));
                readings.extend(versions.map(|version| Reading::Message(spec.clone(), version, parts)));
            }
        }
        if self.are_all && self.framings != [FRAME] {
            let values = RECORD_TYPES.iter().map(|key| Alone::OffsetsValue(key));
            let others = [Alone::OffsetsKey, Alone::Subscription, Alone::Assignment];
            readings.extend(values.chain(others).map(Reading::Alone));
        }
        readings
    }

    /// The frames with each of the usual mistakes that their bytes allow.
    fn mistaken(&self, bytes: &[u8]) -> Vec<Reading> {
        let mut readings = Vec::from_iter(self.mistaken_requests(bytes));
        for spec in self.specs.iter().filter(|spec| spec.kind == MessageKind::Response) {
            for version in spec.valid_versions.iter() {
                let usual = Mistake::usual(MessageKind::Response).iter();
                readings.extend(usual.filter_map(|mistakes| self.with(mistakes, spec, version, bytes)));
            }
        }
        readings
    }

    fn mistaken_requests(&self, bytes: &[u8]) -> impl Iterator<Item = Reading> {
        Mistake::usual(MessageKind::Request).iter().filter_map(|mistakes| {
            let (key, version) = show::stated(mistakes, bytes)?;
            self.with(mistakes, self.request(key).filter(|spec| spec.valid_versions.contains(version))?, version, bytes)
        })
    }

    fn with(&self, mistakes: Mistakes, spec: &Arc<MessageSpec>, version: ApiVersion, bytes: &[u8]) -> Option<Reading> {
        let is_open = self.allows(version) && self.framings.contains(&FRAME);
        Some(Reading::Mistaken(spec.clone(), version, is_open.then(|| Mistaken::of(spec, version, mistakes, bytes))??))
    }

    /// The readings as something other than a message.
    fn no_message(&self, bytes: &[u8]) -> Vec<Weighed> {
        let has_size = self.framings.first() == Some(&FRAME);
        let stored = (has_size && self.are_all).then(|| batches::evidence(bytes)).flatten();
        let stored = stored
            .map(|(evidence, is_valid)| Weighed { is_valid, ..Weighed::flat(Reading::Batches, "batches", evidence) });
        let packet =
            (has_size && capture::payload(bytes).is_some()).then(|| Weighed::flat(Reading::Packet, "packet", PACKET));
        let other =
            other_content(bytes).filter(|_| has_size).map(|what| Weighed::flat(Reading::Other(what), "other", FOREIGN));
        [stored, packet, other].into_iter().flatten().collect()
    }

    fn allows(&self, version: ApiVersion) -> bool {
        self.version.is_none_or(|only| only == version)
    }

    /// The request that the header names, if it has a definition.
    fn stated(&self, parts: Parts, bytes: &[u8]) -> Option<Reading> {
        let (key, version) = key_and_version(parts, bytes).filter(|_| parts.header)?;
        let spec = self.request(key).filter(|spec| spec.valid_versions.contains(version) && self.allows(version))?;
        Some(Reading::Message(spec.clone(), version, parts))
    }

    fn request(&self, key: ApiKey) -> Option<&'p Arc<MessageSpec>> {
        self.specs.iter().copied().find(|spec| spec.kind == MessageKind::Request && spec.api_key == Some(key))
    }

    /// Finds the frames that would be valid if one string had the right length. A reading of the bytes as they are ends
    /// at that string, often too early to tell the APIs apart.
    fn with_a_wrong_length(&self, bytes: &[u8]) -> Vec<Weighed> {
        let mut found = Vec::new();
        for mended in with_mended_lengths(bytes) {
            let frames = self.readings(&mended).into_iter().filter(|reading| reading.parts().size);
            let valid = frames.filter_map(|reading| self.weigh(reading, &mended)).filter(|one| one.is_valid);
            found.extend(valid.map(|one| Weighed {
                evidence: one.evidence - MENDED,
                is_valid: false,
                is_mended: false,
                ..one
            }));
        }
        found
    }

    /// Recognizes a request of a vendor or of a later release.
    fn unknown_request(&self, bytes: &[u8]) -> Option<Weighed> {
        let (key, version) = key_and_version(FRAME, bytes)?;
        let is_open = self.are_all && self.framings.contains(&FRAME) && self.stated(FRAME, bytes).is_none();
        // A client tests the error for an unsupported version with any number.
        let is_known = self.request(key).is_some();
        let is_plausible = match (0..1000).contains(&version.0) {
            true => is_known || key.0 >= 0 && is_frame(bytes),
            false => is_known && is_frame(bytes),
        };
        let reading = Reading::of(self.protocol, MessageKind::Request, Some((key, version)), FRAME);
        (is_open && is_plausible && has_client_id(bytes)).then(|| Weighed::flat(reading, "request", HEADER))
    }

    fn weigh(&self, reading: Reading, bytes: &[u8]) -> Option<Weighed> {
        let message = reading.read(self.protocol, bytes).ok()?;
        // Without a size or a request header, a good start may be chance.
        if !reading.parts().size && !reading.is_stated() && !self.names_api && !evidence::explains_half(&message) {
            return None;
        }
        let (is_valid, is_mended) =
            (message.is_valid() && message.is_whole(), message.has_valid_fields() && message.is_whole());
        // A mistake explains nothing unless the body then fits, or the header shows it by itself.
        if !is_mended && matches!(&reading, Reading::Mistaken(.., header) if !is_plain_to_see(header)) {
            return None;
        }
        let mut evidence = evidence::of(&message, reading.parts().size) - self.price(&reading);
        evidence += if is_mended { VALID } else { 0.0 };
        let name = match &reading {
            Reading::Message(spec, ..) => {
                if reading.is_stated() && reading.parts().size {
                    evidence = if has_request_header(bytes) { evidence.max(HEADER) } else { evidence - NO_HEADER };
                } else if !reading.parts().size && is_frame(bytes) {
                    evidence -= LIKE_A_SIZE;
                }
                spec.name.clone()
            }
            Reading::Mistaken(spec, _, header) => {
                let is_plain = is_plain_to_see(header);
                evidence += evidence::of_header(&message, header) - price_of_mistakes(header);
                if reading.is_stated() && (is_plain || header.letters > 0) {
                    evidence = evidence.max(HEADER) + if is_plain { VALID } else { 1.0 };
                }
                spec.name.clone()
            }
            Reading::Unknown(_) => return Some(Weighed::flat(reading, "", PLAUSIBLE)),
            _ => {
                let version = bytes.first_chunk()?;
                evidence += evidence::of_number(version, i16::from_be_bytes(*version).into());
                message.body()?.layout().spec().name.clone()
            }
        };
        // Only a reading that comes into question needs the walk over all its values.
        let has_secrets = (is_valid || evidence >= PLAUSIBLE) && !message.secret_fields().is_empty();
        Some(Weighed { reading, name, evidence, is_valid, is_mended, has_secrets })
    }

    /// The bits that it takes to choose a reading. The more rarely people paste such bytes, the more evidence it needs.
    fn price(&self, reading: &Reading) -> f64 {
        let Some((key, _)) = reading.numbers() else {
            return if matches!(reading, Reading::Alone(Alone::OffsetsValue(_))) { 20.0 } else { 14.0 };
        };
        let of_api = match key.0 {
            _ if self.names_api => 0.0,
            // Produce, Fetch, ListOffsets, Metadata and ApiVersions.
            0..=3 | 18 => 6.0,
            // Groups, logins, topics, transactions and configs.
            8..=17 | 19..=26 | 28 | 32 | 36 | 68 => 9.0,
            _ => 12.0,
        };
        let of_version = if reading.is_stated() { 4.0 } else { 0.0 };
        let of_framing = match reading.parts() {
            parts if self.framings.first() == Some(&parts) => 0.0,
            WITHOUT_SIZE => 8.0,
            _ => 20.0,
        };
        of_api + of_version + of_framing
    }
}

/// Says what bytes are that are no Kafka message, if that can be told.
pub(super) fn other_content(bytes: &[u8]) -> Option<String> {
    match Foreign::of(bytes) {
        Some(other) => Some(format!("the bytes are {other}, not a Kafka message. {}", other.cause())),
        None if bytes.get(4..).is_some_and(show::is_raw_token) && bytes.starts_with(&[0, 0]) => {
            Some("the bytes look like a SASL token without a header, as it follows SaslHandshake v0".to_owned())
        }
        None if bytes.len() >= 4 && evidence::is_text(bytes) => {
            Some("the bytes are plain text, not a Kafka message".to_owned())
        }
        None => None,
    }
}

fn price_of_mistakes(header: &Mistaken) -> f64 {
    use Mistake::{CompactClientId, NoTags, SizeCountsItself, SizeLittleEndian, SurplusTags, Swapped};
    let usual = [NoTags, SurplusTags, CompactClientId, Swapped, SizeCountsItself, SizeLittleEndian];
    header.made.iter().map(|made| if usual.contains(&made.mistake) { USUAL_MISTAKE } else { MISTAKE }).sum()
}

/// Whether the header shows its mistakes, whatever the body is: a length leads to the end of a text, or the size fits.
fn is_plain_to_see(header: &Mistaken) -> bool {
    header.made.iter().all(|made| match made.mistake {
        Mistake::SizeLittleEndian => true,
        Mistake::LittleEndian => header.made[0].mistake == Mistake::SizeLittleEndian,
        Mistake::CompactClientId | Mistake::ClientIdPlusOne | Mistake::WideClientId => {
            header.letters >= 3 && header.ends_text
        }
        _ => false,
    })
}

/// Whether a frame with a known key and version goes on like a request. The key of Produce is zero, so it needs a
/// client id: any response with a small correlation id starts in the same way.
fn has_request_header(frame: &[u8]) -> bool {
    let has_text = frame.get(14..17).is_some_and(|text| text.iter().all(u8::is_ascii_graphic));
    has_client_id(frame)
        || matches!(frame, [0, 0, _, _, 0, 1..=255, _, _, _, _, _, _, 0, 0, ..])
        || has_text && is_frame(frame) && frame[5] > 0
}

/// Whether a frame has null or text where a request has its client id. The text may be cut.
fn has_client_id(frame: &[u8]) -> bool {
    match frame.get(12..) {
        Some([0xff, 0xff, ..]) => is_frame(frame) || frame.starts_with(&[0, 0]),
        Some([0, length @ 1..=255, rest @ ..]) => {
            !rest.is_empty() && rest.iter().take(usize::from(*length)).all(|letter| (b' '..=b'~').contains(letter))
        }
        _ => false,
    }
}

/// Returns copies of a small frame. In each, the byte before one text has its length, as a plain or a compact string.
fn with_mended_lengths(bytes: &[u8]) -> Vec<Vec<u8>> {
    const LARGEST: usize = 16 << 10;
    const TRIED: usize = 8;
    if bytes.len() > LARGEST || !is_frame(bytes) {
        return Vec::new();
    }
    let (mut copies, mut end) = (Vec::new(), 0);
    for run in bytes.chunk_by(|one, next| one.is_ascii_graphic() == next.is_ascii_graphic()) {
        let start = end;
        end += run.len();
        if start < 8 || !run[0].is_ascii_graphic() || !(3..127).contains(&run.len()) {
            continue;
        }
        // A length of 33 or more looks like the first letter.
        let place = if bytes[start - 1] == 0 { start } else { start - 1 };
        let plain = (end - place - 1) as u8;
        for length in [plain, plain + 1].into_iter().filter(|length| *length != bytes[place]) {
            copies.push([&bytes[..place], &[length], &bytes[place + 1..]].concat());
        }
        if copies.len() >= 2 * TRIED {
            break;
        }
    }
    copies
}
