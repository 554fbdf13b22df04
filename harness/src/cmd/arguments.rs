//! Reads the command line, and finds the values in it that no shared file may have.

use std::ffi::OsString;

use clap::error::ErrorKind;
use clap::{ArgMatches, Command, CommandFactory as _, FromArgMatches as _};

use super::{Cli, short_help};
use base::private::arguments::{Arguments, expanded};

impl Cli {
    /// Parses the arguments of this process. The error may be a text of help.
    pub fn of_arguments() -> Result<Cli, clap::Error> {
        let words: Vec<OsString> =
            expanded(std::env::args_os()).map_err(|why| clap::Error::raw(ErrorKind::InvalidValue, why + "\n"))?;
        let mut command = Cli::command();
        let matches = command.try_get_matches_from_mut(words).map_err(short_help::if_asked)?;
        let mut private = Arguments::default();
        collect(&command, &matches, &mut private);
        private.apply();
        Cli::from_arg_matches(&matches).map_err(|error| error.format(&mut command))
    }
}

/// An argument is private by the name that the help gives to its value. So a new option needs no entry here.
fn collect(command: &Command, matches: &ArgMatches, private: &mut Arguments) {
    for argument in command.get_arguments() {
        let (Some([name]), Some(values)) = (argument.get_value_names(), matches.get_raw(argument.get_id().as_str()))
        else {
            continue;
        };
        let values = Vec::from_iter(values.map(|value| value.to_string_lossy().into_owned()));
        let kinds = ["FILE", "DIR", "REPORT", "USER", "COMMAND", "TEMPLATE", "TOPIC"];
        match (kinds.into_iter().find(|kind| name == kind), argument.get_long()) {
            (Some(kind), Some(long)) => private.options.extend([(format!("--{long}"), kind)]),
            (Some(kind), None) => private.has_program |= kind == "COMMAND",
            _ if name.contains("HOST:PORT") => {
                private.addresses.extend(values.iter().filter(|value| value.contains(':')).cloned());
            }
            // Such a value may have a password.
            _ if name == "NAME=VALUE" || name == "PEER" => {}
            _ => continue,
        }
        private.words.extend(values);
    }
    if let Some((name, matches)) = matches.subcommand() {
        collect(command.find_subcommand(name).expect("it has matched"), matches, private);
    }
}
