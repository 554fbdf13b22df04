//! Prints messages one after another, and keeps the account of what was not read. That account is the exit code.

use std::io;

use base::capture::{self, LeftOut};
use base::output;
use codec::{MessageKind, Protocol};
use records::ReadError;
use serde_json::json;
use show::Message;

use super::choices::Choices;
use super::guess::{self, Guess};
use super::print::{Output, Place, Screen, Undefined};
use super::reading::Reading;
use super::{Args, Format, segment};
use crate::cmd::layout::messages;
use crate::cmd::{CommandResult, Exit, Failure};

pub(super) struct Printer<'a> {
    pub args: &'a Args,
    pub protocol: &'a Protocol,
    /// The ports of `--filter`.
    pub ports: Vec<u16>,
    pub left_out: LeftOut,
    /// What to tell the user about the messages that were printed last.
    notes: Vec<String>,
    screen: Screen,
    /// The messages of `--filter`.
    names: Vec<&'a str>,
    count: usize,
    has_failed: bool,
    /// Why a message was printed only in part.
    unread: Option<String>,
    hides_secrets: bool,
    hides_lines: bool,
}

impl<'a> Printer<'a> {
    pub fn new(args: &'a Args, protocol: &'a Protocol) -> Result<Printer<'a>, Failure> {
        let (mut ports, mut names) = (Vec::new(), Vec::new());
        for filter in &args.filter {
            match filter.parse() {
                Ok(port) => ports.push(port),
                Err(_) => names.extend(messages(protocol, filter, None)?.iter().map(|spec| &*spec.name)),
            }
        }
        Ok(Printer {
            args,
            protocol,
            ports,
            left_out: LeftOut::new(),
            notes: Vec::new(),
            screen: Screen::current(),
            names,
            count: 0,
            has_failed: false,
            unread: None,
            hides_secrets: false,
            hides_lines: false,
        })
    }

    pub fn leave_out(&mut self, why: String, unit: &'static str, count: usize) {
        *self.left_out.entry((why, unit)).or_default() += count;
    }

    /// Notes that the rest of the input cannot be read.
    pub fn stop(&mut self, why: String) {
        self.leave_out(why, "file ends", 1);
        self.unread = Some("the rest of the file was not read".to_owned());
    }

    /// Whether the options select a message.
    fn selects(&self, reading: &Reading) -> bool {
        let is_other_kind = match reading.kind() {
            Some(MessageKind::Request) => self.args.response,
            Some(MessageKind::Response) => self.args.request,
            _ => false,
        };
        let is_named = || reading.definition().is_some_and(|(spec, _)| self.names.contains(&&*spec.name));
        !is_other_kind && (self.names.is_empty() || is_named())
    }

    /// Prints what the bytes are taken for, and then what the user should know about that.
    pub fn pasted(&mut self, guess: Guess, bytes: &[u8]) -> Result<(), Failure> {
        match &guess.reading {
            Reading::Other(why) => self.leave_out(why.clone(), "bytes", bytes.len()),
            Reading::Packet => {
                let payload = capture::payload(bytes).unwrap_or_default();
                match guess::best(&Choices::all(self.protocol), payload) {
                    Some(inner) => self.pasted(inner.also("framing"), payload)?,
                    None => self.leave_out("a packet without a known Kafka message".to_owned(), "bytes", bytes.len()),
                }
            }
            Reading::Batches if self.selects(&guess.reading) => {
                match segment::print(bytes, self.args, !guess.guessed.is_empty())? {
                    Exit::Expected => {}
                    Exit::Failed => self.has_failed = true,
                    _ => self.unread = Some("some batches exceed a limit".to_owned()),
                }
                self.count += 1;
                self.notes.extend(guess.notes);
            }
            _ => output::print_as_is(|out| self.one(&guess, bytes, None, out))?,
        }
        self.tell_notes();
        Ok(())
    }

    pub fn tell_notes(&mut self) {
        self.notes.drain(..).for_each(output::tell);
    }

    /// Prints one message.
    pub fn one(
        &mut self,
        guess: &Guess,
        bytes: &[u8],
        place: Option<Place>,
        out: &mut dyn io::Write,
    ) -> io::Result<()> {
        if !self.selects(&guess.reading) {
            return Ok(());
        }
        match guess.reading.read(self.protocol, bytes) {
            Ok(message) => {
                let about = place.as_ref().map(|place| format!("packet {}: ", place.packet)).unwrap_or_default();
                let diagnosis = guess::diagnosis(self.args, self.protocol, &guess.reading, &message);
                self.notes.extend(diagnosis.map(|text| about + &text).into_iter().chain(guess.notes.clone()));
                self.message(guess, message, place, out)
            }
            Err(why) => {
                self.leave_out(why.to_string(), "messages", 1);
                self.unread = Some("a message exceeds a limit".to_owned());
                Ok(())
            }
        }
    }

    pub fn message(
        &mut self,
        guess: &Guess,
        message: Message,
        place: Option<Place>,
        out: &mut dyn io::Write,
    ) -> io::Result<()> {
        let (args, mut redacted) = (self.args, Vec::new());
        // JSON holds the records of a message in memory, and so has a limit on their number.
        let records = message.check_records(args.format == Format::Json).err();
        let undefined = Undefined::of(self.protocol, &guess.reading);
        let is_malformed = matches!(records, Some((_, ReadError::Malformed(_))));
        self.has_failed |= !message.errors().is_empty()
            || !message.mistakes().is_empty()
            || !message.rest().is_empty()
            || is_malformed;
        let limit = records.as_ref().filter(|_| !is_malformed).map(|(_, why)| why.to_string());
        self.unread = self.unread.take().or(undefined.as_ref().map(|undefined| undefined.text.clone())).or(limit);

        let mut message = if guess.guessed.is_empty() { message } else { message.guessed() };
        let is_redacted = !args.show_secrets && args.format != Format::List && !message.secrets().is_empty();
        if is_redacted {
            self.hides_secrets = true;
            message = message.redacted(&mut redacted);
        }
        if args.consumer_offsets {
            message = message.with_offsets();
        }
        if args.format == Format::Text {
            message = if args.all { message } else { message.abridged() }.remembering_lines(self.protocol);
            self.hides_lines |= !args.all && message.is_cut();
            if self.count > 0 {
                writeln!(out)?;
            }
        }
        self.count += 1;
        let message = if self.screen.has_colours { message } else { message.unstyled() };
        Output { guess, message, undefined, records, place, is_redacted }.print(
            args.format,
            self.screen,
            self.protocol,
            out,
        )
    }

    /// Says what was left out, and returns the exit code.
    pub fn end(self) -> CommandResult {
        for ((why, unit), count) in &self.left_out {
            let unit = if *count == 1 { &unit[..unit.len() - 1] } else { unit };
            output::tell(format_args!("left out: {count} {unit}: {why}"));
        }
        if self.args.format == Format::Json && !self.left_out.is_empty() {
            let each =
                self.left_out.iter().map(|((why, unit), count)| json!({ "count": count, "unit": unit, "why": why }));
            output::print(&format!("{}\n", json!({ "left_out": Vec::from_iter(each) })))?;
        }
        if self.hides_secrets {
            output::tell("Asterisks replace what may be secret. Add --show-secrets to print it.");
        }
        if self.hides_lines {
            output::tell("Parts of a huge message are not shown. Add --all to print them.");
        }
        match self.unread {
            Some(why) if self.has_failed => Err(Failure { exit: Exit::Failed, ..Failure::usage(why) }),
            Some(why) => Err(Failure::usage(why)),
            None if self.count == 0 => Err(Failure::nothing_selected(
                "found no Kafka message; check --filter, and capture whole packets of a listener without TLS",
            )),
            None if self.has_failed => Ok(Exit::Failed),
            None if self.left_out.is_empty() => Ok(Exit::Expected),
            None => Ok(Exit::Usage),
        }
    }
}
