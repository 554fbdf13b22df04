//! Prints what `--as` names: bytes that are not a message.

use super::guess::Guess;
use super::printer::Printer;
use super::reading::Reading;
use super::{Args, As, Format, input, segment};
use crate::cmd::{CommandResult, Exit, Failure};
use base::output;
use show::{Alone, Closed, Message};

/// The most bytes to dump if they have no fields.
const ROWS: usize = 2 << 20;

pub(super) fn print(args: &Args, what: As) -> CommandResult {
    let (argument, key) = (args.bytes.join(" "), args.key.as_deref().map(input).transpose()?);
    let what = match (what, key) {
        (As::OffsetsValue, Some(key)) => Alone::OffsetsValue(key.leak()),
        (As::OffsetsValue, _) | (_, Some(_)) => {
            return Err(Failure::usage("--as offsets-value and --key need each other"));
        }
        (As::Batches, _) => return segment::print(input::batches(&argument)?, args, false),
        (As::Subscription, _) => Alone::Subscription,
        (As::Assignment, _) => Alone::Assignment,
        (As::OffsetsKey, _) => Alone::OffsetsKey,
    };
    let bytes = &input(&argument)?;
    let message = match Message::read_alone(what, bytes) {
        Ok(message) => message,
        Err(why) => {
            if args.format == Format::Text {
                output::print(&show::hex_rows(&bytes[..bytes.len().min(ROWS)]))?;
            }
            let exit = if matches!(why, Closed::Malformed(_)) { Exit::Failed } else { Exit::Usage };
            return Err(Failure { exit, error: why.into() });
        }
    };
    let (mut printer, guess) =
        (Printer::new(args, definitions::bundled())?, Guess::certain(Reading::Alone(what), true));
    output::print_as_is(|out| printer.message(&guess, message, None, out))?;
    printer.end()
}
