//! The list of commands in `--help`, and `completions`.

use super::{Cli, CommandResult, Exit};
use base::output;
use clap::CommandFactory as _;
use std::fmt::Write as _;

/// The commands by task, each with its summary.
const GROUPS: [(&str, &[(&str, &str)]); 5] = [
    (
        "Judge an implementation",
        &[
            ("certify", "Judge your codec, client or broker, or one bundled peer"),
            ("adapter", "Write a small program that connects your codec or client"),
            ("matrix", "Judge the bundled peers, and write the compatibility matrix"),
            ("peers", "List or build the bundled peers"),
        ],
    ),
    (
        "Look for more faults",
        &[
            ("fuzz", "Send generated and mutated input to a broker, codec or client"),
            ("diff-brokers", "Show how two brokers answer differently"),
            ("interop", "Run real clients against real brokers"),
            ("stress", "Check that a broker keeps its records under load and faults"),
            ("proxy", "Check the traffic between your client and your broker"),
            ("broker", "Run a small scriptable broker for your tests"),
        ],
    ),
    (
        "Work with results",
        &[
            ("list", "List the cases"),
            ("explain", "Show one case in full"),
            ("report", "Compare, merge and render runs"),
            ("rejudge", "Judge a recorded run again"),
            ("verify", "Check a report that someone sent you"),
        ],
    ),
    (
        "Read and write bytes",
        &[
            ("decode", "Explain the bytes of a message, a capture or a log segment"),
            ("encode", "Turn JSON into bytes"),
            ("layout", "Show what a message looks like on the wire"),
            ("compare", "Decode the same bytes with every codec"),
            ("vectors", "Export the codec cases"),
        ],
    ),
    (
        "Other",
        &[
            ("fake", "Run a peer with a deliberate fault"),
            ("completions", "Print the completions for a shell"),
            ("help", "Show the help of a command"),
        ],
    ),
];

/// The template of the first help page.
pub(super) fn template() -> String {
    let bold = anstyle::Style::new().bold();
    let (heading, mut text) = (bold.underline(), "{about-with-newline}\n{usage-heading} {usage}\n".to_owned());
    for (title, commands) in GROUPS {
        let _ = writeln!(text, "\n{heading}{title}:{heading:#}");
        commands.iter().for_each(|(name, summary)| _ = writeln!(text, "  {bold}{name:12}{bold:#}  {summary}"));
    }
    format!("{text}\n{heading}Options:{heading:#}\n{{options}}\n")
}

/// Print the script that completes commands and options in a shell
#[derive(clap::Args)]
#[command(after_help = "Examples:
  kafka-conform completions bash > ~/.local/share/bash-completion/completions/kafka-conform
  kafka-conform completions fish > ~/.config/fish/completions/kafka-conform.fish
  source <(kafka-conform completions zsh)")]
pub struct Completions {
    /// The shell
    shell: clap_complete::Shell,
}

pub(super) fn completions(args: &Completions) -> CommandResult {
    let mut script = Vec::new();
    clap_complete::generate(args.shell, &mut Cli::command(), base::rows::PROGRAM, &mut script);
    output::print_as_is(|out| out.write_all(&script))?;
    Ok(Exit::Expected)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn each_command_is_in_a_group() {
        let mut command = Cli::command();
        command.build();
        let listed: BTreeSet<&str> = GROUPS.iter().flat_map(|(_, commands)| *commands).map(|(name, _)| *name).collect();
        assert_eq!(listed, command.get_subcommands().map(clap::Command::get_name).collect());
    }
}
