//! Picks the reading to show, and says in words how sure it is and what else could fit.

use codec::{ApiVersion, MessageKind, Protocol};
use show::text::counted;
use show::{Alone, Message, Parts};

use super::choices::{Choices, Weighed, other_content};
use super::reading::{BODY, FRAME, FRAMINGS, Reading, WITHOUT_SIZE, is_frame, key_and_version};
use super::trace::Piece;
use super::{Args, batches};

/// A reading with at most so many bits less evidence than the best one could be right too.
const CLOSE: f64 = 10.0;
/// So many other messages are listed.
const LISTED: usize = 12;
/// A guess takes milliseconds, so one input gets at most so many. Valid requests and their responses need none.
pub(super) const MOST: usize = 10_000;

/// The reading to show, and how sure it is.
pub(super) struct Guess {
    pub reading: Reading,
    /// Whether the bytes are valid in it, or are the response to a known request.
    pub is_confirmed: bool,
    pub evidence: f64,
    /// What neither the bytes nor the options state: `message`, `version`, `framing`, `header` or `bytes`.
    pub guessed: Vec<&'static str>,
    /// The options that choose each other reading that could fit.
    pub alternatives: Vec<String>,
    /// What the user should know about it, in lines. A request that has no rival needs none.
    pub notes: Vec<String>,
}

impl Guess {
    /// The API and the version are known. A mistake in the header is still only the best explanation.
    pub fn certain(reading: Reading, is_confirmed: bool) -> Guess {
        let guessed = Vec::from_iter(matches!(reading, Reading::Mistaken(..)).then_some("header"));
        Guess { reading, is_confirmed, evidence: 0.0, guessed, alternatives: Vec::new(), notes: Vec::new() }
    }

    pub fn also(mut self, guessed: &'static str) -> Guess {
        self.guessed.extend((!self.guessed.contains(&guessed)).then_some(guessed));
        self
    }
}

/// Adds the doubt about which bytes of a text belong to the message.
pub(super) fn of_piece(mut guess: Guess, piece: &Piece) -> Guess {
    if !piece.is_doubtful {
        return guess;
    }
    let length = counted(piece.bytes.len(), "byte");
    guess.notes.push(format!(
        "The {length} were picked from the text, and no size confirms them. Check that none is missing."
    ));
    guess.also("bytes")
}

/// Reads bytes whose API and version are given, by the options or by their header.
pub(super) fn given(choices: &Choices, reading: Reading, bytes: &[u8]) -> Guess {
    let numbers = reading.numbers();
    let guess = Guess::certain(choices.explained(reading, bytes), false);
    if guess.reading.numbers() == numbers { guess } else { guess.also("message").also("version") }
}

/// Returns the best reading, if any is plausible.
pub(super) fn best(choices: &Choices, bytes: &[u8]) -> Option<Guess> {
    if let Some(named) = &choices.named {
        let is_confirmed = named.read(choices.protocol, bytes).is_ok_and(|message| message.is_valid());
        return Some(Guess { is_confirmed, ..given(choices, named.clone(), bytes) });
    }
    let ranked = choices.ranked(bytes);
    let first = ranked.first()?;
    let is_close = |one: &&Weighed| one.evidence >= first.evidence - CLOSE;
    // A wrong guess must not print a password, so a reading that hides one wins when in doubt.
    let is_safer = |one: &&Weighed| {
        one.has_secrets
            && !first.reading.is_stated()
            && !matches!(first.reading, Reading::Batches | Reading::Packet | Reading::Other(_))
            && (one.is_valid || !first.is_valid)
    };
    let shown = ranked.iter().take_while(is_close).find(is_safer).unwrap_or(first);

    let mut rivals: Vec<&Weighed> = Vec::new();
    for one in ranked.iter().filter(|one| is_close(one) || one.is_valid && one.reading.parts().size) {
        let is_new = !is_same_message(one, shown) && !rivals.iter().any(|rival| is_same_message(one, rival));
        let is_message = !matches!(one.reading, Reading::Packet | Reading::Other(_));
        if is_new && is_message && (one.is_valid || !shown.is_valid || one.reading.is_stated()) {
            rivals.push(one);
        }
    }
    let described =
        |rival: &&Weighed| format!("{}{}", options(rival, &ranked), if rival.is_valid { "" } else { " (not valid)" });
    let alternatives = Vec::from_iter(rivals.iter().map(described));
    let mut notes = Vec::from_iter(introduction(choices, shown, &ranked));
    if !rivals.is_empty() {
        notes.push("These could fit too:".to_owned());
    }
    notes.extend(alternatives.iter().take(LISTED).map(|options| format!("  {options}")));
    if rivals.len() > LISTED {
        notes.push(format!("  and {} more", rivals.len() - LISTED));
    }
    let reading = &shown.reading;
    let is_stated = reading.is_stated() && reading.numbers() == key_and_version(reading.parts(), bytes);
    let is_message = reading.kind().is_some();
    let doubts = [
        ("message", !rivals.is_empty() || !is_stated && !choices.names_api && (is_message || !is_verified(shown))),
        ("version", is_message && !is_stated && choices.version.is_none()),
        ("framing", is_message && choices.framings.first() != Some(&reading.parts())),
        ("header", matches!(reading, Reading::Mistaken(..))),
    ];
    let guessed = Vec::from_iter(doubts.into_iter().filter_map(|(what, is_guessed)| is_guessed.then_some(what)));
    let (is_confirmed, evidence) = (shown.is_valid || shown.is_mended, shown.evidence);
    Some(Guess { reading: reading.clone(), is_confirmed, evidence, guessed, alternatives, notes })
}

/// Whether a checksum confirms the reading.
fn is_verified(one: &Weighed) -> bool {
    matches!(one.reading, Reading::Batches) && one.is_valid
}

/// Says why a message may be broken, if the bytes are something else or lack their end.
pub(super) fn diagnosis(args: &Args, protocol: &Protocol, reading: &Reading, message: &Message) -> Option<String> {
    let (parts, bytes) = (reading.parts(), message.bytes());
    let other_version = || {
        let Reading::Message(spec, version, _) = reading else { return None };
        Some(format!("the bytes are valid {}", show::otherwise(protocol, spec, *version, parts, bytes)?))
    };
    if message.errors().is_empty() {
        // A message of another version often just ends early.
        return (!message.rest().is_empty()).then(other_version).flatten();
    }
    if let Some(what) = other_content(bytes).filter(|_| parts.size) {
        return Some(what);
    }
    if args.has_hints() && bytes.get(16) == Some(&2) && batches::starts(bytes) {
        return Some(
            "The bytes start like record batches. To read them as a log segment, add only --as batches.".into(),
        );
    }
    let other_framing = || other_framing(Choices::of(args, protocol).ok()?, parts, bytes);
    let other_framing = args.has_hints().then(other_framing).flatten().map(|how| format!("the bytes are valid {how}"));
    let is_read_whole = message.errors().len() == 1 && message.body().is_some();
    other_framing.or_else(other_version).or_else(|| match (message.lacks_end(), is_read_whole) {
        (true, true) => Some("All fields are there, so the size is too large.".to_owned()),
        (true, false) => Some("The input is cut: it is only the start of a message.".to_owned()),
        (false, _) => None,
    })
}

/// Says that nothing is plausible, and how to see a reading anyway.
pub(super) fn nothing_fits(bytes: &[u8]) -> String {
    let length = counted(bytes.len(), "byte");
    let size = if is_frame(bytes) { ", although the size prefix is right" } else { "" };
    format!(
        "no Kafka message is a plausible reading of the {length}{size}. If you know what was sent, add --request, or \
         --response with --api and --version"
    )
}

/// Names the option with which invalid bytes are the message that the other options name.
fn other_framing(mut choices: Choices, given: Parts, bytes: &[u8]) -> Option<String> {
    choices.framings = FRAMINGS.into_iter().filter(|parts| *parts != given).collect();
    Some(match choices.ranked(bytes).iter().find(|one| one.is_valid && one.reading.kind().is_some())?.reading.parts() {
        FRAME => format!("as a whole frame: leave out{}", option_for(given)),
        WITHOUT_SIZE => "without a size prefix: add --no-size".to_owned(),
        _ => "as a body alone: add --body".to_owned(),
    })
}

fn introduction(choices: &Choices, shown: &Weighed, ranked: &[Weighed]) -> Option<String> {
    let reading = &shown.reading;
    if reading.is_stated() || is_verified(shown) {
        let lacks_size = reading.is_stated() && choices.framings.first() != Some(&reading.parts());
        return lacks_size
            .then(|| "The bytes lack the size prefix that a broker needs, so this is --no-size.".to_owned());
    }
    let fit = match &versions(shown, ranked)[..] {
        [] | [_] => String::new(),
        versions => format!(" Versions {} fit.", in_words(versions)),
    };
    Some(format!("The bytes do not say what they are. The best reading is {}.{fit}", options_of(reading, None)))
}

fn is_same_message(one: &Weighed, other: &Weighed) -> bool {
    one.name == other.name && one.reading.parts() == other.reading.parts()
}

/// The versions of a message that fit as well as this one, in their order.
fn versions(one: &Weighed, ranked: &[Weighed]) -> Vec<ApiVersion> {
    let fits = |other: &&Weighed| {
        if one.is_mended {
            other.is_mended && other.is_valid == one.is_valid
        } else {
            other.evidence >= one.evidence - 1.0
        }
    };
    let alike = ranked.iter().filter(|other| is_same_message(one, other)).filter(fits);
    let mut versions = Vec::from_iter(alike.filter_map(|other| Some(other.reading.definition()?.1)));
    versions.extend(one.reading.numbers().map(|(_, version)| version));
    versions.sort_by_key(|version| version.0);
    versions.dedup();
    versions
}

fn in_words(versions: &[ApiVersion]) -> String {
    match versions {
        [first, _, .., last] if versions.windows(2).all(|two| two[0].0 + 1 == two[1].0) => format!("{first} to {last}"),
        [others @ .., last] => {
            format!("{} and {last}", Vec::from_iter(others.iter().map(ToString::to_string)).join(", "))
        }
        [] => String::new(),
    }
}

/// The options that choose a message, with all its versions that fit.
fn options(one: &Weighed, ranked: &[Weighed]) -> String {
    options_of(&one.reading, Some(Vec::from_iter(versions(one, ranked).iter().map(ToString::to_string)).join("|")))
}

/// The options that choose a reading, at its own version or at `versions`.
pub(super) fn options_of(reading: &Reading, versions: Option<String>) -> String {
    match reading {
        Reading::Message(spec, version, _) | Reading::Mistaken(spec, version, _) => {
            let versions = versions.unwrap_or_else(|| version.to_string());
            format!("--api {}{} --version {versions}", spec.name, option_for(reading.parts()))
        }
        Reading::Unknown(unknown) if unknown.kind == MessageKind::Request => "--request".to_owned(),
        Reading::Unknown(_) | Reading::Packet | Reading::Other(_) => "bytes without a definition".to_owned(),
        Reading::Batches => "--as batches".to_owned(),
        Reading::Alone(Alone::Subscription) => "--as subscription".to_owned(),
        Reading::Alone(Alone::Assignment) => "--as assignment".to_owned(),
        Reading::Alone(Alone::OffsetsKey) => "--as offsets-key".to_owned(),
        Reading::Alone(Alone::OffsetsValue(key)) => format!("--as offsets-value --key {}", codec::hex(key)),
    }
}

fn option_for(parts: Parts) -> &'static str {
    match parts {
        WITHOUT_SIZE => " --no-size",
        BODY => " --body",
        _ => "",
    }
}
