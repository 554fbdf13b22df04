//! What `-h` shows: the common options of a command, and an example. `--help` shows all.

use clap::error::ErrorKind;
use clap::{Command, CommandFactory as _};

use super::Cli;
use base::rows::PROGRAM;

/// For each command: its common options, or `*` for all, and the rest of an example.
const COMMANDS: &[(&str, &str, &str)] = &[
    ("adapter new", "*", "--role client --language python"),
    ("broker", "*", "--listen 9092 --topic orders"),
    (
        "certify app",
        "record samples outputs exactly-once like broker allow-writes case baseline out",
        "-- python3 invoices.py",
    ),
    (
        "certify broker",
        "start allow-writes profile fail-fast bundle name broker-version config baseline case out",
        "127.0.0.1:9092 --allow-writes --profile core",
    ),
    ("certify client", "profile bundle baseline case out trace", "-- python3 my_client.py"),
    ("certify codec", "profile bundle baseline case out trace", "-- python3 my_codec.py"),
    ("compare", "api version peer", "--api MetadataRequest --version 1 00000001 0001 61"),
    ("completions", "*", "bash"),
    ("decode", "request response api version filter format", "@trace.pcapng --format list"),
    ("diff-brokers", "inputs sequences case allow-writes config", "apache-kafka@3.9.2 apache-kafka@4.4.0"),
    ("encode", "*", "--response --api AlterConfigs --version 2 --body '{}'"),
    ("explain", "*", "codec/alter-configs-request/v2/smallest"),
    ("fake broker", "*", "--fault wrong-crc-taken"),
    ("fake client", "*", "--list"),
    ("fake codec", "*", "--fault liar"),
    ("fuzz broker", "allow-hostile seconds seed pid config", "127.0.0.1:9092 --allow-hostile --seconds 60"),
    ("fuzz client", "peer seconds seed api", "--seconds 60 -- python3 my_client.py"),
    ("fuzz codec", "peer seconds seed api", "--seconds 60 -- python3 my_codec.py"),
    ("interop", "client broker application allow-writes config out", "--client kadm --broker apache-kafka@4.4.0"),
    ("layout", "*", "DescribeConfigs 4 --response"),
    ("list", "*", "'codec/describe-configs-response/v4/*'"),
    ("matrix", "peer role all case baseline out", "--peer kafka-protocol --role codec"),
    ("peers build", "*", "librdkafka"),
    ("peers list", "*", "--format json"),
    ("proxy", "upstream listen show pcap config", "--upstream 127.0.0.1:9092 --show"),
    ("rejudge", "*", "kept --out report"),
    ("report causes", "*", "conform-report/latest"),
    ("report diff", "*", "before after"),
    ("report findings", "*", "conform-report/latest"),
    ("report history", "*", "--out conform-report/history.html"),
    ("report merge", "*", "--out both first second"),
    ("report render", "*", "acme.zip --out report"),
    ("stress", "allow-writes seconds faults client config out", "127.0.0.1:9092 --allow-writes --seconds 60"),
    ("vectors export", "*", "--out vectors.jsonl"),
    ("verify", "*", "acme.zip --profile core"),
];

/// Replaces the long help with the short one, if that is what the user asked for.
pub(super) fn if_asked(error: clap::Error) -> clap::Error {
    let asks_for_short_help = std::env::args_os().find(|word| word == "-h" || word == "--help");
    if error.kind() == ErrorKind::DisplayHelp && asks_for_short_help.is_some_and(|word| word == "-h") {
        shortened(Cli::command(), "").try_get_matches().err().unwrap_or(error)
    } else {
        error
    }
}

/// `path` has the words that name the command.
fn shortened(command: Command, path: &str) -> Command {
    let Some((_, common, example)) = COMMANDS.iter().find(|(own, ..)| *own == path) else {
        return command.mut_subcommands(|below| {
            let path = format!("{path} {}", below.get_name());
            shortened(below, path.trim_start())
        });
    };
    let is_rare = |option: &str| *common != "*" && !common.split(' ').any(|one| one == option);
    let command = command.mut_args(|argument| {
        let is_hidden = argument.get_long().is_some_and(is_rare);
        argument.hide_short_help(is_hidden)
    });
    command.after_help(format!("Example:\n  {PROGRAM} {path} {example}\n\n--help shows all options and examples."))
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser as _;

    fn leaves(command: &Command, path: &str) -> Vec<(String, Command)> {
        let below = |one: &Command| leaves(one, format!("{path} {}", one.get_name()).trim_start());
        match command.has_subcommands() {
            true => command.get_subcommands().flat_map(below).collect(),
            false => vec![(path.to_owned(), command.clone())],
        }
    }

    #[test]
    fn each_command_has_existing_options_and_a_valid_example() {
        for (path, command) in leaves(&Cli::command(), "").into_iter().filter(|(_, one)| !one.is_hide_set()) {
            let (_, common, example) = COMMANDS.iter().find(|(own, ..)| *own == path).expect(&path);
            for option in common.split(' ').filter(|option| *option != "*") {
                assert!(command.get_arguments().any(|one| one.get_long() == Some(option)), "{path} --{option}");
            }
            let words = shell_words::split(&format!("{PROGRAM} {path} {example}")).unwrap();
            assert_eq!(Cli::try_parse_from(words).err().map(|error| error.to_string()), None, "{path}");
        }
    }

    #[test]
    fn the_short_help_lacks_the_rare_options() {
        let help = shortened(Cli::command(), "").try_get_matches_from([PROGRAM, "certify", "broker", "-h"]);
        let help = help.unwrap_err().to_string();
        assert!(help.contains("--allow-writes ") && help.contains("Example:") && !help.contains("--guest"), "{help}");
    }
}
