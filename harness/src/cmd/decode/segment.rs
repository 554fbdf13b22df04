//! Prints record batches that stand alone, as in a broker's `.log` file.

use super::batches::{BEFORE, length_of};
use super::print::Screen;
use super::{Args, Format};
use crate::cmd::{CommandResult, Exit, Failure};
use base::{files, output};
use records::{Budget, ReadError};
use show::segment::Entry;
use std::io::{self, Read};

pub(super) fn print(mut file: impl Read, args: &Args, is_guessed: bool) -> CommandResult {
    let (screen, mut exit, mut unreadable) = (Screen::current(), Exit::Expected, None);
    output::print_as_is(|out| {
        let (mut position, mut bytes) = (0, Vec::new());
        loop {
            let read = match next(&mut file, &mut bytes) {
                Ok(None) => return Ok(()),
                Ok(Some(whole)) => whole.and_then(|()| records::read_each(&bytes, &mut Budget::default())),
                Err(error) => {
                    unreadable = Some(error);
                    return Ok(());
                }
            };
            match &read {
                Err(ReadError::Malformed(_)) => exit = Exit::Failed,
                Err(ReadError::OverBudget(_)) if exit == Exit::Expected => exit = Exit::Usage,
                _ => {}
            }
            let entry = Entry { position, length: bytes.len(), read, has_offsets: args.consumer_offsets, is_guessed };
            let is_valid = match args.format {
                Format::Json => entry.json(out)?,
                Format::Text => entry.headline(screen.bold(), out).and_then(|()| entry.text(out))?,
                Format::List => entry.headline(anstyle::Style::new(), out).map(|()| true)?,
            };
            exit = if is_valid { exit } else { Exit::Failed };
            position += bytes.len();
        }
    })?;
    unreadable.map_or(Ok(exit), |error| Err(Failure::usage(format!("cannot read the batches: {error}"))))
}

/// Reads the next batch into `bytes`. The inner error says why it is not whole, and nothing follows it.
fn next(file: &mut impl Read, bytes: &mut Vec<u8>) -> io::Result<Option<Result<(), ReadError>>> {
    bytes.clear();
    file.by_ref().take(BEFORE).read_to_end(bytes)?;
    let length = length_of(bytes);
    if let Some(length @ 1..=files::MESSAGE_LIMIT) = length {
        let count = file.by_ref().take(length).read_to_end(bytes)? as u64;
        let early = || ReadError::Malformed(format!("the file ends {} bytes early", length - count));
        return Ok(Some(if count == length { Ok(()) } else { Err(early()) }));
    }
    // With `log.preallocate`, zeros fill the rest of the file.
    let (mut is_zero, mut piece) = (bytes.iter().all(|byte| *byte == 0), vec![0; 64 << 10]);
    while let count @ 1.. = file.read(&mut piece)? {
        is_zero &= piece[..count].iter().all(|byte| *byte == 0);
    }
    let why = length.map_or("the file ends inside its header".to_owned(), |length| format!("its length is {length}"));
    Ok((!is_zero).then_some(Err(ReadError::Malformed(why))))
}
