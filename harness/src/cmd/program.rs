//! What a program does around its command: it may be a supervisor, and it turns an error into an exit code.

use super::{CommandResult, Exit, Failure};
use base::output;
use base::peer::process;
use show::text::visible;
use std::process::ExitCode;

/// Runs the command that `parse` reads from the arguments of this process.
pub fn program<C>(parse: fn() -> Result<C, clap::Error>, run: fn(C) -> CommandResult) -> ExitCode {
    if let Some(code) = process::supervise_if_asked() {
        return code;
    }
    // Best effort: without this, hitting the file size limit kills the process with no error message.
    let _ = process::outlive_file_limit();
    let outcome = match parse() {
        Ok(command) => run(command),
        Err(error) if error.use_stderr() => error.exit(),
        // Print --help and --version the same way as all other output.
        Err(help) => output::print(&help.render().ansi().to_string()).map(|()| Exit::Expected).map_err(Failure::from),
    };
    match outcome {
        Ok(exit) => exit.into(),
        Err(failure) => {
            // The error may quote untrusted output from a peer.
            output::tell(format_args!("error: {}", visible(&format!("{:#}", failure.error))));
            failure.exit.into()
        }
    }
}
