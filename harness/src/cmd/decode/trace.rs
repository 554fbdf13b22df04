//! Finds the messages in a text that has several buffers: a trace of system calls, a log, or source code.

mod calls;
mod columns;
mod literals;
mod stream;
mod tshark;

use base::capture::Foreign;
use codec::{ApiKey, MessageKind};

use super::choices::Choices;
use super::reading::is_frame;

/// Bytes that a text has in one place.
#[derive(Clone)]
struct Buffer {
    /// The offset in the text, which orders the buffers.
    place: usize,
    bytes: Vec<u8>,
    /// How many more bytes it had, which the text leaves out.
    missing: usize,
    /// Whether it may be just a word or a number of the text. Then it counts only as a part of a message.
    may_be_text: bool,
}

impl Buffer {
    fn new(place: usize, bytes: Vec<u8>) -> Buffer {
        Buffer { place, bytes, missing: 0, may_be_text: false }
    }
}

/// A frame, or bytes that stand between frames. It may be a damaged message, or none at all.
#[derive(Default)]
pub(super) struct Piece {
    place: usize,
    /// A response belongs to a request with the same number.
    pub connection: usize,
    pub bytes: Vec<u8>,
    /// Whether the text leaves out its end.
    pub is_shortened: bool,
    /// Whether it was joined from several places, and no size confirms that.
    pub is_doubtful: bool,
}

impl Piece {
    pub fn of(bytes: Vec<u8>) -> Piece {
        Piece { bytes, ..Piece::default() }
    }

    pub fn whole(bytes: &[u8]) -> Piece {
        Piece::of(bytes.to_vec())
    }
}

/// What a text has.
pub(super) struct Found {
    pub pieces: Vec<Piece>,
    /// The number of places with bytes that cannot be parsed.
    pub unreadable: usize,
}

/// Returns the pieces of a trace that tells its connections apart, as those of strace and tshark do.
pub(super) fn of_connections(text: &str) -> Option<Found> {
    let of_tshark = tshark::connections(text);
    let is_network = !of_tshark.is_empty();
    let mut connections = Vec::new();
    for (connection, directions) in
        if is_network { of_tshark } else { calls::connections(text) }.into_iter().enumerate()
    {
        let starts_with_size = directions[0].first().is_some_and(|sent| sent.bytes.starts_with(&[0, 0]));
        let pieces = directions.into_iter().flat_map(|buffers| stream::pieces(buffers, true));
        connections.push((starts_with_size, Vec::from_iter(pieces.map(|piece| Piece { connection, ..piece }))));
    }
    // A program also reads files and writes logs.
    let is_sign = |piece: &Piece| {
        starts_like_request(&piece.bytes) || is_frame(&piece.bytes) || Foreign::of(&piece.bytes).is_some()
    };
    let is_traffic =
        |(starts_with_size, pieces): &(bool, Vec<Piece>)| is_network || *starts_with_size || pieces.iter().any(is_sign);
    if connections.iter().any(is_traffic) {
        connections.retain(is_traffic);
    } else {
        connections.retain(|(_, pieces)| pieces.iter().any(|piece| piece.bytes.starts_with(&[0, 0])));
    }
    let mut pieces = Vec::from_iter(connections.into_iter().flat_map(|(_, pieces)| pieces));
    pieces.sort_by_key(|piece| piece.place);
    (!pieces.is_empty()).then_some(Found { pieces, unreadable: 0 })
}

/// Joins all bytes of a text that is known to be one message without a size.
pub(super) fn of_one_message(text: &str) -> Option<Found> {
    let literals = literals::of(text)?;
    let buffers = literals.annotated.or_else(|| Some(literals.strings).filter(|strings| strings.len() > 1))?;
    Some(Found { pieces: vec![joined(&buffers)?], unreadable: literals.unreadable })
}

/// Joins the buffers from the first to the last that is no text.
fn joined(buffers: &[Buffer]) -> Option<Piece> {
    let is_bytes = |buffer: &Buffer| !buffer.may_be_text;
    let buffers = &buffers[buffers.iter().position(is_bytes)?..=buffers.iter().rposition(is_bytes)?];
    let bytes = Vec::from_iter(buffers.iter().flat_map(|buffer| buffer.bytes.iter().copied()));
    Some(Piece { place: buffers[0].place, is_doubtful: buffers.len() > 1 && !is_frame(&bytes), ..Piece::of(bytes) })
}

/// The ways to make pieces of buffers, the most cautious one first.
fn ways(buffers: Vec<Buffer>) -> Vec<Vec<Piece>> {
    /// A message that starts with fewer bytes than the start of a request is written in parts.
    const START: usize = 12;
    let certain = Vec::from_iter(buffers.iter().filter(|buffer| !buffer.may_be_text).cloned());
    let whole = certain.first().filter(|first| first.bytes.len() < START).and_then(|_| joined(&buffers));
    let with_text = (certain.len() < buffers.len()).then(|| stream::pieces(buffers, false));
    [Some(stream::pieces(certain, false)), with_text, whole.map(|piece| vec![piece])].into_iter().flatten().collect()
}

/// How well pieces explain a text: the bytes in whole messages count twice, and those in damaged requests once.
fn worth(pieces: &[Piece]) -> usize {
    let choices = Choices::all(definitions::bundled());
    let weight = |bytes: &[u8]| {
        if is_frame(bytes) || choices.is_request(bytes) { 2 } else { usize::from(starts_like_request(bytes)) }
    };
    pieces.iter().map(|piece| weight(&piece.bytes) * piece.bytes.len()).sum()
}

/// The first of the ways that are worth the most.
fn best(ways: impl IntoIterator<Item = Vec<Piece>>) -> Vec<Piece> {
    ways.into_iter().min_by_key(|pieces| std::cmp::Reverse(worth(pieces))).unwrap_or_default()
}

/// Returns the pieces in the dumps, strings, lists and hex digits of a text. A message in two forms counts once.
pub(super) fn of_literals(text: &str) -> Found {
    let Some(literals) = literals::of(text) else { return Found { pieces: Vec::new(), unreadable: 0 } };
    let mut mixed = [&literals.strings[..], &literals.lists].concat();
    mixed.sort_by_key(|buffer| buffer.place);
    let (mut strings, mut lists, mixed) = (best(ways(literals.strings)), best(ways(literals.lists)), best(ways(mixed)));
    if worth(&mixed) > worth(&strings) + worth(&lists) {
        (strings, lists) = (mixed, Vec::new());
    }
    let mut hex = best(literals.hex.into_iter().flat_map(ways));
    if let Some(annotated) = literals.annotated.filter(|_| worth(&hex) == 0) {
        hex = Vec::from_iter(joined(&annotated));
    }
    let forms = [stream::pieces(literals.dumps, false), strings, lists, hex].into_iter().enumerate();
    let mut all = Vec::from_iter(forms.flat_map(|(form, pieces)| pieces.into_iter().map(move |piece| (form, piece))));
    all.sort_by_key(|(_, piece)| piece.place);
    // Each piece with a bit for each form in which it was seen. The same form again is another message, such as a retry.
    let mut kept: Vec<(u8, Piece)> = Vec::new();
    for (form, piece) in all {
        /// The second form of a message follows within so many messages.
        const NEAR: usize = 8;
        let is_repeated = |(forms, earlier): &&mut (u8, Piece)| forms & (1 << form) == 0 && are_same(earlier, &piece);
        match kept.iter_mut().rev().take(NEAR).find(is_repeated) {
            Some((forms, earlier)) => {
                *forms |= 1 << form;
                if piece.bytes.len() > earlier.bytes.len() {
                    *earlier = piece;
                }
            }
            None => kept.push((1 << form, piece)),
        }
    }
    Found { pieces: kept.into_iter().map(|(_, piece)| piece).collect(), unreadable: literals.unreadable }
}

/// Whether two pieces are equal, or one is the start of the other, as a preview in a log is.
fn are_same(one: &Piece, other: &Piece) -> bool {
    one.bytes.starts_with(&other.bytes) || other.bytes.starts_with(&one.bytes)
}

/// Whether the bytes start with a size, a known API, a small version, a correlation id and the length of a client id.
fn starts_like_request(bytes: &[u8]) -> bool {
    let [0, _, _, _, 0, key, 0, 0..100, _, _, _, _, 0 | 0xff, _, ..] = *bytes else { return false };
    bytes[..4] != [0; 4] && definitions::bundled().api_by_key(ApiKey(key.into()), MessageKind::Request).is_some()
}
