//! Gives the command after `next:` the options of the run that it follows.

use clap::CommandFactory as _;

use super::Cli;
use base::rows::Role;
use base::shell;

/// Each names a new folder, so it cannot be used twice.
const USED_UP: [&str; 1] = ["record"];
const SELECTION: [&str; 2] = ["case", "only-failed"];
const NARROWING: [&str; 2] = ["skip", "aspect"];
/// These are about a whole run. A few of its checks give no certificate, and must not replace its files.
const OF_WHOLE_RUN: [&str; 8] =
    ["profile", "product", "author", "setup", "exit-by-baseline", "out", "bundle", "write-known"];

/// Adds each option of `arguments` to a command that runs `certify`, unless the command has that option or has no use for it.
pub(super) fn with_options(next: &str, role: Role, arguments: &[String]) -> String {
    let start = format!(" certify {} ", role.name());
    let Some((program, rest)) = next.split_once(&start) else { return next.to_owned() };
    let (given, suggested) = (options(role, arguments), options(role, &shell::words(rest)));
    let has = |options: &[(String, Vec<String>)], name: &str| options.iter().any(|(one, _)| one == name);
    let mut dropped = USED_UP.to_vec();
    if SELECTION.iter().any(|name| has(&suggested, name)) {
        dropped.extend(SELECTION.iter().chain(&OF_WHOLE_RUN));
    } else if has(&suggested, "profile") && !has(&given, "profile") {
        dropped.extend(SELECTION.iter().chain(&NARROWING));
    }
    let kept = given.iter().filter(|(name, _)| !dropped.contains(&&**name) && !has(&suggested, name));
    let kept: String = kept.map(|(_, words)| shell::join(words) + " ").collect();
    format!("{program}{start}{kept}{rest}")
}

/// The long options among the arguments of `certify`, each with its name and its words.
fn options(role: Role, arguments: &[String]) -> Vec<(String, Vec<String>)> {
    let mut cli = Cli::command();
    cli.build();
    let command = cli.find_subcommand("certify").and_then(|certify| certify.find_subcommand(role.name()));
    let command = command.expect("certify has each role");
    let mut words = arguments.iter().take_while(|word| *word != "--");
    let mut options = Vec::new();
    while let Some(word) = words.next() {
        let Some(option) = word.strip_prefix("--") else { continue };
        let (name, value) = option.split_once('=').map_or((option, None), |(name, value)| (name, Some(value)));
        let Some(argument) = command.get_arguments().find(|one| one.get_long() == Some(name)) else { continue };
        let value = (value.is_none() && argument.get_action().takes_values()).then(|| words.next()).flatten();
        let name = name.to_owned();
        options.push((name, std::iter::once(word).chain(value).cloned().collect()));
    }
    options
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_keeps_each_option_that_it_has_a_use_for() {
        let given = "certify broker h:1 --allow-writes --baseline 'last night' --max-topics=5 --known k.toml --details \
                     --case a --skip b --out site --record kept";
        let kept = "--baseline 'last night' '--max-topics=5' --known k.toml --details";
        for (more, added) in [
            ("", format!("{kept} --case a --skip b --out site")),
            ("--only-failed site ", format!("{kept} --skip b")),
            ("--profile core ", format!("{kept} --out site")),
        ] {
            let next = |added: &str| format!("kc certify broker {added}{more}h:1 --allow-writes  # it's why");
            assert_eq!(with_options(&next(""), Role::Broker, &shell::words(given)), next(&format!("{added} ")));
        }
    }

    #[test]
    fn the_options_of_an_adapter_and_other_commands_stay_as_they_are() {
        let given = shell::words("certify codec --trace -- adapter --seed 4");
        let next = |command| with_options(command, Role::Codec, &given);
        assert_eq!(next("kc certify codec -- adapter --trace"), "kc certify codec --trace -- adapter --trace");
        assert_eq!(next("kc verify a.zip  # checks it"), "kc verify a.zip  # checks it");
    }
}
