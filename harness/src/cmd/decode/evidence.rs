//! Weighs how well a reading explains the bytes.
//!
//! Each value that was read speaks for the reading or against it. A weight is roughly the number of bits by which the
//! value is likelier in its field than at any other place of Kafka's traffic. Bytes that were not read weigh nothing.

use codec::{AnomalyKind, DecodeErrorKind, Fixed, NodeKind, NodeRef, View, WireType};
use show::{Message, Mistaken};

/// Values after this offset are not weighed, which bounds the time for a huge message.
const WEIGHED: u32 = 16 << 10;
/// The price of an error in the bytes, and of each anomaly.
const DAMAGE: f64 = 12.0;
/// The most that a damaged message loses after its best start.
const SPOILED: f64 = 22.0;

/// Returns the evidence in the size, the values and the faults of a message.
pub(super) fn of(message: &Message, has_size: bool) -> f64 {
    let bytes = message.bytes();
    let size = bytes.first_chunk().filter(|_| has_size);
    let mut weights = Vec::from_iter(size.map(|size| match message.mistakes() {
        [] => of_size(size, bytes.len() - size.len()),
        // Right or mistaken, it follows from the length.
        _ => anywhere(size),
    }));
    let mut anomalies = 0;
    for view in [message.header(), message.body()].into_iter().flatten() {
        weigh(view.root(), view, &mut weights);
        anomalies += view.tree().anomalies().iter().filter(|anomaly| anomaly.kind.is_acceptable()).count();
    }
    weights.extend([of_last_string(message), -DAMAGE * anomalies as f64 - price_of_errors(message)]);
    let (mut sum, mut peak) = (0.0, 0.0_f64);
    for weight in weights {
        sum += weight;
        peak = peak.max(sum);
    }
    // One wrong byte spoils all values after it, so their loss is limited.
    if message.has_valid_fields() { sum } else { sum.max(peak - SPOILED) }
}

/// Returns the evidence in the part of a mistaken header that is not decoded.
pub(super) fn of_header(message: &Message, header: &Mistaken) -> f64 {
    let is_decoded = message.header().is_some_and(|header| header.get("ClientId").is_some());
    if is_decoded || header.letters == 0 { 0.0 } else { of_text(header.letters) }
}

/// Whether a reading gets through half of the bytes.
pub(super) fn explains_half(message: &Message) -> bool {
    let anomalies = message.body().map_or(&[][..], |body| body.tree().anomalies());
    let rest = anomalies.iter().find(|anomaly| anomaly.kind == AnomalyKind::LeftOver);
    let end = message.errors().first().map(|error| error.offset).or(rest.map(|rest| rest.start as usize));
    end.is_none_or(|end| end >= message.bytes().len() / 2)
}

/// Returns the evidence in a number of which only small values are usual.
pub(super) fn of_number(bytes: &[u8], value: i64) -> f64 {
    anywhere(bytes) - price_of_number(value)
}

fn of_size(size: &[u8; 4], left: usize) -> f64 {
    match i64::from(i32::from_be_bytes(*size)) {
        claimed if claimed == left as i64 => anywhere(size),
        claimed if (left / 2..=left * 2).contains(&(claimed as usize)) => anywhere(size) - 8.0,
        claimed => of_number(size, claimed) - 4.0,
    }
}

/// Weighs a string that breaks off, which has no node. Its start is still text.
fn of_last_string(message: &Message) -> f64 {
    let errors = message.errors();
    let error = errors.iter().find(|error| matches!(error.kind, DecodeErrorKind::LengthExceedsInput { .. }));
    match error.and_then(|error| message.bytes().get(error.offset..)) {
        Some([0, _, text @ ..] | [1..b' ', text @ ..]) if text.get(..3).is_some_and(is_text) => 8.0,
        _ => 0.0,
    }
}

/// A frame whose size is wrong has paid for that, so it may end in the middle of a field for free.
fn price_of_errors(message: &Message) -> f64 {
    let errors = message.errors();
    let longest = errors.iter().find_map(|error| match error.kind {
        DecodeErrorKind::FrameLength { size, left } => Some(size.max(left) as u64),
        _ => None,
    });
    let is_free = |kind| match kind {
        DecodeErrorKind::FrameLength { .. } => true,
        DecodeErrorKind::Truncated { .. } | DecodeErrorKind::VarintTruncated | DecodeErrorKind::TagSectionMissing => {
            longest.is_some()
        }
        DecodeErrorKind::LengthExceedsInput { claimed, .. } | DecodeErrorKind::CountExceedsInput { claimed, .. } => {
            longest.is_some_and(|longest| claimed <= longest)
        }
        _ => false,
    };
    DAMAGE * errors.iter().filter(|error| !is_free(error.kind)).count() as f64
}

/// Appends the weights of a node and of those below it, in the order of their bytes.
fn weigh(node: NodeRef, view: View, weights: &mut Vec<f64>) {
    let (kind, start) = (node.node().kind, node.node().start as usize);
    weights.push(match (kind, node.wire()) {
        (NodeKind::Null, _) => anywhere(node.bytes()) - 2.0,
        (NodeKind::UnknownTag, _) => -DAMAGE,
        (_, Some(WireType::Fixed(fixed))) => of_fixed(node, fixed),
        (_, Some(WireType::String { .. })) => of_string(node, view),
        (_, Some(WireType::Bytes { records, compact, .. })) => of_bytes(node, records, compact),
        (_, Some(WireType::Array { compact, .. })) => of_count(view.bytes().get(start..).unwrap_or_default(), compact),
        _ => 0.0,
    });
    let fields = node.children().take_while(|_| kind != NodeKind::Array);
    for child in node.elements().chain(fields).take_while(|child| child.node().start < WEIGHED) {
        weigh(child, view, weights);
    }
    // An empty tag section has no node.
    if kind == NodeKind::Struct && view.layout().flexible() && !node.node().is_open() {
        weights.push(anywhere(&[0]));
    }
}

fn of_fixed(node: NodeRef, fixed: Fixed) -> f64 {
    let (bytes, name) = (node.bytes(), node.layout_field().map_or("", |field| &field.name));
    let Some(value) = node.integer() else {
        let zeros = bytes.iter().filter(|byte| **byte == 0).count();
        return match fixed {
            Fixed::Uuid if zeros == bytes.len() => 8.0,
            // Ids are random.
            Fixed::Uuid if zeros > 2 || is_text(bytes) => -DAMAGE,
            Fixed::Uuid => 4.0,
            _ => 0.0,
        };
    };
    let price = match name {
        // They have chosen the reading, which pays for that.
        "RequestApiKey" | "RequestApiVersion" => 0.0,
        "ThrottleTimeMs" if value == 0 => 0.0,
        "ThrottleTimeMs" => 8.0 + price_of_number(value),
        _ if name.ends_with("ErrorCode") && value == 0 => 0.5,
        _ if name.ends_with("ErrorCode") => show::error_name(value).map_or(32.0, |_| 9.0),
        // The protocol's mark for operations that nobody asked for.
        _ if name.ends_with("AuthorizedOperations") && value == i64::from(i32::MIN) => 1.0,
        _ => price_of_number(value),
    };
    anywhere(bytes) - price
}

/// The evidence is that the length leads to the very end of a text. A longer text adds little to that.
fn of_string(node: NodeRef, view: View) -> f64 {
    let text = node.octets().unwrap_or_default();
    let next = view.bytes().get(node.node().end as usize);
    let goes_on = next.is_some_and(u8::is_ascii_graphic);
    let is_inside_text = is_text(node.bytes()) && next.is_some_and(|next| is_text(&[*next]));
    let controls = text.iter().take(64).filter(|byte| byte.is_ascii_control() && **byte != b'\n').count();
    match text.len() {
        0 => anywhere(node.bytes()) - 3.5,
        _ if !is_text(text) => -DAMAGE - 2.0 * controls as f64,
        // In the middle of any text, a letter is the length of a text.
        _ if is_inside_text => -1.0,
        _ if goes_on => 3.0,
        length => of_text(length),
    }
}

fn of_text(length: usize) -> f64 {
    match length {
        ..=2 => 7.0,
        3..=5 => 12.0,
        _ => 15.0,
    }
}

fn of_bytes(node: NodeRef, are_records: bool, compact: bool) -> f64 {
    /// The offset of the format's number in a batch.
    const MAGIC: usize = 16;
    match node.octets().unwrap_or_default() {
        [] => anywhere(node.bytes()) - 3.0,
        batches if are_records && batches.get(MAGIC).is_some_and(|magic| *magic <= 2) => 24.0,
        _ if are_records => -DAMAGE,
        _ if compact => 0.0,
        // Four bytes are rarely a length that fits.
        _ => 6.0,
    }
}

/// Weighs the count at the start of the bytes. The array may have broken off, so its elements do not tell it.
fn of_count(bytes: &[u8], compact: bool) -> f64 {
    let (prefix, count) = match (bytes.first_chunk::<4>(), bytes) {
        (_, [first, ..]) if compact => (&bytes[..1], i64::from(*first) - 1),
        (Some(four), _) => (&four[..], i32::from_be_bytes(*four).into()),
        _ => return 0.0,
    };
    let price = if count <= 0 { 4.0 } else { 1.0 + 2.0 * (count as f64).log2() };
    anywhere(prefix) - price
}

fn price_of_number(value: i64) -> f64 {
    let digits = f64::from(value.unsigned_abs().max(1).ilog2());
    match value {
        0 => 1.5,
        -1 => 3.0,
        1.. => 3.0 + digits + 2.0 * (digits + 1.0).log2(),
        _ => 16.0 + 2.0 * digits,
    }
}

/// The bits that these bytes need at an unknown place in a message, where zeros and small numbers are common.
fn anywhere(bytes: &[u8]) -> f64 {
    let bits = |byte: &u8| match byte {
        0 => 1.5,
        0xff => 4.0,
        1..=8 => 5.5,
        b' '..=b'~' => 8.0,
        _ => 9.5,
    };
    bytes.iter().map(bits).sum()
}

/// Whether the bytes are UTF-8 without control characters, apart from white space.
pub(super) fn is_text(bytes: &[u8]) -> bool {
    str::from_utf8(bytes).is_ok_and(|text| text.chars().all(|letter| !letter.is_control() || letter.is_whitespace()))
}
