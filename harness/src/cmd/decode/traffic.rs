//! Prints many messages: those of a capture, of a pasted conversation or trace, or of several frames in a row.

use super::choices::Choices;
use super::exchange;
use super::guess::{self, Guess};
use super::print::Place;
use super::printer::Printer;
use super::reading::{FRAME, Reading, key_and_version};
use super::trace::Piece;
use crate::cmd::Failure;
use base::capture::{self, Capture, Captured, LeftOut};
use base::output;
use codec::MessageKind;
use show::pasted::Part;
use std::io::{self, Read};

pub(super) const SHORTENED: &str = "The trace shortens long buffers. To see whole messages, run strace with -s 65536.";

fn check_traffic(printer: &Printer) -> Result<(), Failure> {
    if printer.args.api.is_some() || printer.args.version.is_some() {
        return Err(Failure::usage("a capture needs no --api or --version; choose messages with --filter"));
    }
    Ok(())
}

fn check_pasted(printer: &Printer) -> Result<(), Failure> {
    if !printer.ports.is_empty() {
        return Err(Failure::usage("pasted bytes have no ports: give --filter the name of an API"));
    }
    Ok(())
}

fn all(printer: &mut Printer, capture: &Capture, has_places: bool, out: &mut dyn io::Write) -> io::Result<()> {
    capture.messages.iter().try_for_each(|message| {
        let (&Captured { packet, time, from, to, version, .. }, bytes) = (message, capture.bytes(message));
        let reading = Reading::Message(message.spec.clone(), version, FRAME);
        let stated =
            key_and_version(FRAME, bytes).filter(|stated| reading.is_stated() && Some(*stated) != reading.numbers());
        let guess = match stated {
            // The capture has taken the key for the version.
            Some(_) => guess::given(
                &Choices::all(printer.protocol),
                Reading::of(printer.protocol, MessageKind::Request, stated, FRAME),
                bytes,
            ),
            None => Guess::certain(Choices::only(printer.protocol, &reading).explained(reading, bytes), true),
        };
        printer.one(&guess, bytes, has_places.then_some(Place { packet, time, from, to }), out)
    })?;
    out.flush().map(|()| printer.tell_notes())
}

pub(super) fn capture(printer: &mut Printer, mut file: impl Read) -> Result<(), Failure> {
    check_traffic(printer)?;
    let (ports, mut left_out) = (printer.ports.clone(), Ok(LeftOut::new()));
    output::print_as_is(|out| {
        let mut written = Ok(());
        left_out = capture::stream(&mut file, &ports, printer.protocol, &mut |part| {
            written = all(printer, part, true, out);
            written.is_ok()
        });
        written
    })?;
    match left_out {
        Ok(left_out) => printer.left_out.extend(left_out),
        Err(why) => printer.stop(why),
    }
    Ok(())
}

pub(super) fn conversation(printer: &mut Printer, parts: &[Part]) -> Result<(), Failure> {
    check_traffic(printer).and_then(|()| check_pasted(printer))?;
    let capture = capture::of_parts(parts, printer.protocol);
    output::print_as_is(|out| all(printer, &capture, false, out))?;
    printer.left_out.extend(capture.left_out);
    Ok(())
}

/// The readings of several messages. `--request` and `--response` alone only select among them.
fn choices<'p>(printer: &Printer<'p>) -> Result<Choices<'p>, Failure> {
    match printer.args.api.is_some() || printer.args.version.is_some() {
        true => Choices::of(printer.args, printer.protocol),
        false => Ok(Choices::all(printer.protocol)),
    }
}

/// Prints the messages of a trace, a log or source code.
pub(super) fn trace(printer: &mut Printer, pieces: Vec<Piece>) -> Result<(), Failure> {
    let guesses = exchange::readings(&choices(printer)?, &pieces);
    let why = |guess: &Result<Guess, String>| match guess {
        Ok(Guess { reading: Reading::Other(why), .. }) => Some(why.clone()),
        _ => None,
    };
    if guesses.iter().all(|guess| guess.is_err() || why(guess).is_some()) {
        let why = guesses.iter().find_map(why);
        return Err(Failure::usage(why.unwrap_or_else(|| "no buffer in the text is a Kafka message".to_owned())));
    }
    guessed(printer, pieces, guesses)
}

/// Prints the bytes as several frames, if they are that. Returns whether they are.
pub(super) fn in_a_row(printer: &mut Printer, bytes: &[u8]) -> Result<bool, Failure> {
    let Some(pieces) = exchange::in_a_row(bytes) else { return Ok(false) };
    let mut choices = choices(printer)?;
    choices.keep_frames();
    // Without its size, a response starts with a small number too, so a doubtful reading does not prove a frame.
    let is_message = |guess: &Result<Guess, String>| {
        guess
            .as_ref()
            .is_ok_and(|guess| guess.reading.parts() == FRAME && (guess.is_confirmed || guess.reading.is_stated()))
    };
    let guesses = exchange::readings(&choices, &pieces);
    let are_frames = guesses.iter().filter(|guess| is_message(guess)).count() >= 2;
    if are_frames {
        guessed(printer, pieces, guesses)?;
    }
    Ok(are_frames)
}

fn guessed(printer: &mut Printer, pieces: Vec<Piece>, guesses: Vec<Result<Guess, String>>) -> Result<(), Failure> {
    check_pasted(printer)?;
    let is_shortened = pieces.iter().any(|piece| piece.is_shortened);
    for (piece, guess) in pieces.into_iter().zip(guesses) {
        match guess {
            Ok(guess) => printer.pasted(guess::of_piece(guess, &piece), &piece.bytes)?,
            Err(why) => printer.leave_out(why, "bytes", piece.bytes.len()),
        }
    }
    if is_shortened {
        output::tell(SHORTENED);
    }
    Ok(())
}
