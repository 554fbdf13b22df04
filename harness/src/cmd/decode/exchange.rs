//! Names each of several pasted messages. A response has the API and the version of the open request that it fits.

use std::collections::{HashMap, VecDeque};

use codec::{ApiKey, ApiVersion, FRAME_SIZE_LIMIT, MessageKind, response_version, split_frame};

use super::choices::{Choices, Weighed};
use super::guess::{self, Guess};
use super::reading::{FRAME, Reading, WITHOUT_SIZE};
use super::trace::Piece;

/// The evidence in a correlation id that an open request has.
const ASKED: f64 = 20.0;

/// What a response shares with its request. A log does not tell its connections apart, so several requests may share it.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct Id {
    connection: usize,
    correlation: [u8; 4],
    has_size: bool,
}

type Api = (ApiKey, ApiVersion);

/// The requests with one id that may lack their response.
#[derive(Default)]
struct Open {
    /// Each API, the oldest first, with the number of its requests that got no response.
    apis: Vec<(Api, usize)>,
    /// Whether an earlier response fitted several. Then any of them may still be open.
    is_unclear: bool,
}

impl Open {
    fn ask(&mut self, api: Api) {
        match self.apis.iter_mut().find(|(own, _)| *own == api) {
            Some((_, count)) => *count += 1,
            None => self.apis.push((api, 1)),
        }
    }

    fn answer(&mut self, api: Api, is_unclear: bool) {
        self.is_unclear |= is_unclear;
        // If that API has none left, the earlier response was given to the wrong request.
        let own = self.apis.iter().position(|(own, count)| *own == api && *count > 0);
        if let Some(index) = own.or_else(|| self.apis.iter().position(|(_, count)| *count > 0)) {
            self.apis[index].1 -= 1;
        }
        self.is_unclear &= self.apis.iter().any(|(_, count)| *count > 0);
        self.apis.retain(|(_, count)| *count > 0 || self.is_unclear);
        self.apis.sort_by_key(|(_, count)| *count == 0);
    }
}

/// Cuts bytes into frames, if they start with a whole one and go on. The last piece is whatever follows the last frame.
pub(super) fn in_a_row(bytes: &[u8]) -> Option<Vec<Piece>> {
    let (mut pieces, mut rest) = (Vec::new(), bytes);
    while !rest.is_empty() {
        let frame = split_frame(rest, FRAME_SIZE_LIMIT).ok().flatten().filter(|(frame, _)| frame.len() >= 8);
        let (frame, after) = frame.unwrap_or((rest, &[]));
        pieces.push(Piece::whole(frame));
        rest = after;
    }
    (pieces.len() > 1).then_some(pieces)
}

/// Returns the reading of each piece, or why it has none.
pub(super) fn readings(choices: &Choices, pieces: &[Piece]) -> Vec<Result<Guess, String>> {
    let requests = Vec::from_iter(pieces.iter().map(|piece| Some(choices.valid_request(&piece.bytes)?.reading)));
    // Source code may have a response before its request.
    let mut coming: HashMap<Id, VecDeque<Api>> = HashMap::new();
    for (id, api) in pieces.iter().zip(&requests).filter_map(|(piece, request)| asks(piece, request.as_ref()?)) {
        coming.entry(id).or_default().push_back(api);
    }
    let (mut open, mut budget) = (HashMap::<Id, Open>::new(), 0..guess::MOST);
    let mut reading = |piece: &Piece, request: Option<Reading>| {
        if let Some(request) = request {
            if let Some((id, api)) = asks(piece, &request) {
                coming.get_mut(&id).and_then(VecDeque::pop_front);
                open.entry(id).or_default().ask(api);
            }
            return Ok(Guess::certain(request, true));
        }
        let due = |id: Id| {
            let of_open = open.get(&id).map(|open| Vec::from_iter(open.apis.iter().map(|(api, _)| *api)));
            Some((id, of_open.filter(|apis| !apis.is_empty()).or_else(|| Some(vec![*coming.get(&id)?.front()?]))?))
        };
        let due = [(4, true), (0, false)].into_iter().find_map(|(offset, has_size)| due(id(piece, offset, has_size)?));
        let mut guess = || {
            let limit = || {
                format!(
                    "the limit is {} guesses: name the messages with --api and --version, or split the input",
                    guess::MOST
                )
            };
            let is_free = choices.named.is_some() || budget.next().is_some();
            is_free
                .then(|| guess::best(choices, &piece.bytes))
                .ok_or_else(limit)?
                .ok_or_else(|| "no known Kafka message".to_owned())
        };
        let other = match due.map(|(id, apis)| (id, as_response(choices, id, &apis, &piece.bytes, &mut guess))) {
            Some((id, Found::Response(api, response))) => {
                open.entry(id).or_default().answer(api, !response.alternatives.is_empty());
                return Ok(response);
            }
            Some((_, Found::Other(other))) => other,
            None => guess()?,
        };
        if let Some((id, api)) = asks(piece, &other.reading) {
            open.entry(id).or_default().ask(api);
        }
        Ok(other)
    };
    pieces.iter().zip(requests).map(|(piece, request)| reading(piece, request)).collect()
}

/// What bytes are that have the correlation id of an open request.
enum Found {
    Response(Api, Guess),
    Other(Guess),
}

/// Reads the bytes as the response to one of `apis`, unless `guess` finds that they are rather something else.
fn as_response(
    choices: &Choices,
    id: Id,
    apis: &[Api],
    bytes: &[u8],
    guess: &mut dyn FnMut() -> Result<Guess, String>,
) -> Found {
    let (protocol, parts) = (choices.protocol, if id.has_size { FRAME } else { WITHOUT_SIZE });
    let weigh = |&(key, version): &Api| {
        let body = bytes.get(if id.has_size { 8 } else { 4 }..).unwrap_or_default();
        let spec = protocol.api_by_key(key, MessageKind::Response);
        let own = spec
            .map(|spec| response_version(spec, version, body))
            .filter(|_| spec.is_some_and(|spec| !spec.valid_versions.contains(version)));
        let reading = Reading::of(protocol, MessageKind::Response, Some((key, own.unwrap_or(version))), parts);
        ((key, version), Choices::only(protocol, &reading).explain(reading, bytes))
    };
    let mut all = Vec::from_iter(apis.iter().map(weigh));
    // Any bytes may be the response to a request without a definition.
    let rank = |one: &Weighed| (one.is_valid, one.is_mended, matches!(one.reading, Reading::Unknown(_)));
    let best = all.iter().map(|(_, one)| rank(one)).max().unwrap_or_default();
    all.retain(|(_, one)| rank(one) == best);
    if !best.0 {
        all.sort_by(|(_, one), (_, other)| other.evidence.total_cmp(&one.evidence));
    }
    let (api, first) = all.remove(0);
    let mut alternatives = Vec::from_iter(all.iter().map(|(_, one)| guess::options_of(&one.reading, None)));
    if best == (false, false, false)
        && let Ok(mut other) = guess()
        && other.reading.numbers().is_none_or(|(key, _)| key != api.0 || other.reading.is_stated())
    {
        let margin = if other.reading.is_stated() { 0.0 } else { ASKED };
        if (other.is_confirmed || other.reading.is_stated()) && other.evidence > first.evidence + margin {
            if !other.reading.is_stated() {
                other
                    .notes
                    .push("An open request has the same correlation id, but the bytes do not fit it.".to_owned());
                other.alternatives.push(format!("{} (not valid)", guess::options_of(&first.reading, None)));
            }
            return Found::Other(other);
        }
        // The log may lack the request of another connection.
        if other.is_confirmed && other.evidence > first.evidence {
            alternatives.push(guess::options_of(&other.reading, None));
        }
    }
    let mut response = Guess::certain(first.reading, true);
    if !alternatives.is_empty() {
        let why = match best.0 {
            true => "Several open requests have this correlation id, and the response fits each of them.",
            false => "The response is not valid for any open request with its correlation id.",
        };
        response.notes.push(format!("{why} It could also be:"));
        response.notes.extend(alternatives.iter().map(|options| format!("  {options}")));
        response.guessed.extend(["message", "version"]);
        response.alternatives.append(&mut alternatives);
    }
    Found::Response(api, response)
}

fn id(piece: &Piece, offset: usize, has_size: bool) -> Option<Id> {
    Some(Id { connection: piece.connection, correlation: *piece.bytes.get(offset..)?.first_chunk()?, has_size })
}

/// The id and the API of a request.
fn asks(piece: &Piece, reading: &Reading) -> Option<(Id, Api)> {
    let has_size = reading.parts().size;
    id(piece, if has_size { 8 } else { 4 }, has_size).filter(|_| reading.is_stated()).zip(reading.numbers())
}
