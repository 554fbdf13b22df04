//! The names, symbols and descriptions of verdicts, classes and roles, shared by all reports.

use shell_words::quote;

pub use base::rows::word;
use base::rows::{Class, Outcome, PROGRAM, Peer, Role, Verdict};
use base::shell;
use show::text::{counted, visible_line};

/// Every verdict, worst first. `unsupported` is last because a missing feature is not a fault. A cell shows it only if
/// it has no other verdict.
pub const WORST_FIRST: [Verdict; 11] = [
    Verdict::Fail,
    Verdict::UnexpectedPass,
    Verdict::Known,
    Verdict::HarnessError,
    Verdict::AdapterGap,
    Verdict::Flaky,
    Verdict::Differs,
    Verdict::NotRun,
    Verdict::Variant,
    Verdict::Pass,
    Verdict::Unsupported,
];

/// The index in [`WORST_FIRST`]. 0 is the worst.
pub fn rank(verdict: Verdict) -> usize {
    WORST_FIRST.iter().position(|&each| each == verdict).expect("WORST_FIRST holds every verdict")
}

/// A one-character symbol, so that reports never rely on colour alone.
pub fn sign(verdict: Verdict) -> &'static str {
    match verdict {
        Verdict::Pass => "✓",
        Verdict::Fail => "✗",
        Verdict::Differs => "≠",
        Verdict::Variant => "~",
        Verdict::Unsupported => "–",
        Verdict::NotRun => "○",
        Verdict::Known => "K",
        Verdict::UnexpectedPass => "!",
        Verdict::Flaky => "?",
        Verdict::AdapterGap => "A",
        Verdict::HarnessError => "H",
    }
}

/// What a verdict means, for a legend.
pub fn meaning(verdict: Verdict) -> &'static str {
    match verdict {
        Verdict::Pass => "as required",
        Verdict::Fail => "violates a must: a correct peer can be harmed or misled",
        Verdict::Differs => "violates a should, or differs from the named Apache Kafka releases",
        Verdict::Variant => "an allowed alternative",
        Verdict::Unsupported => "the peer declares that it does not support this",
        Verdict::NotRun => "not judged, for the reason given",
        Verdict::Known => "a failure that is a known deviation with a proof",
        Verdict::UnexpectedPass => "a known deviation that did not occur",
        Verdict::Flaky => "a fault showed, and did not recur",
        Verdict::AdapterGap => "not judged: the library supports this, but our adapter does not expose it",
        Verdict::HarnessError => "an error in this suite or its environment",
    }
}

/// Whether reports show the evidence for this verdict instead of only counting it.
pub fn deviates(verdict: Verdict) -> bool {
    !matches!(verdict, Verdict::Pass | Verdict::Variant | Verdict::Unsupported | Verdict::NotRun)
}

/// What a class of fault means, for a legend.
pub fn class_meaning(class: Class) -> &'static str {
    match class {
        Class::Crash => "the process died",
        Class::Hang => "did not answer within the timeout",
        Class::Memory => "exceeded its memory cap",
        Class::Panic => "a panic or unchecked exception that the user must catch",
        Class::WrongValue => "silently returned a wrong value, or changed state incorrectly",
        Class::InventedValue => "returned values that are not in the input",
        Class::WrongBytes => "wrote bytes that do not match the value",
        Class::ErrorHidden => "an error reported as success",
        Class::NoAnswer => "an expected response did not arrive",
        Class::Closed => "closed the connection instead of answering",
        Class::WrongAnswer => "the response is not the expected one",
        Class::Lossy => "part of the value was dropped",
        Class::TooStrict => "rejected input that it must accept",
        Class::TooLenient => "accepted input that it must reject",
    }
}

/// Heading of a role's part of a report.
pub fn plural(role: Role) -> &'static str {
    match role {
        Role::Codec => "Codecs",
        Role::Broker => "Brokers",
        Role::Client => "Clients",
        Role::App => "Applications",
    }
}

/// The location of a deviation, if known: `Results[0].ErrorCode at offset 31, 2 bytes`.
pub fn place(outcome: &Outcome) -> Option<String> {
    let at = outcome.at.as_ref()?;
    let mut place = at.path.clone();
    if let Some(offset) = at.offset {
        place += &format!("{}offset {offset}", if place.is_empty() { "" } else { " at " });
        if let Some(length) = at.length {
            place += &format!(", {}", counted(length, "byte"));
        }
    }
    (!place.is_empty()).then_some(place)
}

/// The command that repeats the case of `outcome` against its `peer`. `program` is the path or name of this program.
pub fn replay(program: &str, outcome: &Outcome, peer: &Peer) -> String {
    if outcome.role == Role::App {
        return certify(
            program,
            peer,
            &format!("--case {}", quote(outcome.case.rsplit('/').next().unwrap_or_default())),
        );
    } else if let Some(story) = &outcome.story {
        return format!("{program} stress{}", options(&story.repeat));
    }
    let case = format!("--case {}", quote(&outcome.case));
    if peer.certified && outcome.verdict == Verdict::Differs {
        // The terminal shows bytes only for failures, so choose the level at which this deviation fails.
        let options = peer.options.iter().filter(|option| !option.starts_with("--level ")).cloned().collect();
        return certify(program, &Peer { options, ..peer.clone() }, &format!("{case} --level {}", word(outcome.level)));
    }
    certify(program, peer, &case)
}

/// The `certify` command that judged `peer`, with `more` options added.
pub fn certify(program: &str, peer: &Peer, more: &str) -> String {
    command(program, "certify", peer, more)
}

/// A command that takes the role of a peer, its name if it is a bundled one, and its options.
pub(super) fn command(program: &str, name: &str, peer: &Peer, more: &str) -> String {
    let more = if more.is_empty() { String::new() } else { format!(" {}", shell::requote(more)) };
    let bundled = if peer.certified { String::new() } else { format!(" {}", shell::quote(&peer.peer)) };
    format!("{program} {name} {}{bundled}{more}{}", word(peer.role), options(&peer.options))
}

/// Quotes the options again, because results may be untrusted and people paste these commands into a shell.
fn options(options: &[String]) -> String {
    options.iter().map(|option| format!(" {}", shell::requote(option))).collect()
}

/// Like [`replay`], for a peer from somebody's bundle. The reader fills in its own, so no word comes from the bundle.
pub(super) fn replay_submitted(outcome: &Outcome, peer: &Peer) -> String {
    let own = if peer.role == Role::Broker { "HOST:PORT" } else { "-- COMMAND" };
    match outcome.story {
        Some(_) => format!("{PROGRAM} stress --allow-writes {own}"),
        None => replay(PROGRAM, outcome, &Peer { certified: true, options: vec![own.to_owned()], ..peer.clone() }),
    }
}

/// Replaces spaces and all characters that a link would escape, for use in an HTML id or a file name.
pub fn id_text(text: &str) -> String {
    text.chars().map(|c| if c.is_ascii_alphanumeric() || "@._-".contains(c) { c } else { '_' }).collect()
}

/// Escapes text for Markdown and HTML, on one line.
pub fn markdown_text(raw: &str) -> String {
    let mut escaped = String::with_capacity(raw.len());
    for character in visible_line(raw).chars() {
        match character {
            '<' => escaped += "&lt;",
            '>' => escaped += "&gt;",
            '&' => escaped += "&amp;",
            '\\' | '`' | '*' | '_' | '[' | ']' | '|' | '#' | '~' | '$' => escaped.extend(['\\', character]),
            _ => escaped.push(character),
        }
    }
    // GitHub turns a bare address into a link.
    escaped.replace("://", "\\://").replace("www.", "www\\.")
}

/// Ascending versions as Kafka writes ranges: `0-2,4`.
pub fn ranges(versions: &[i16]) -> String {
    let runs = versions.chunk_by(|a, b| i32::from(*b) - i32::from(*a) == 1);
    let runs = runs.map(|run| match run {
        [only] => only.to_string(),
        _ => format!("{}-{}", run[0], run[run.len() - 1]),
    });
    runs.collect::<Vec<_>>().join(",")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_to_paste_starts_nothing_else() {
        let peer = |options: &[&str]| -> Peer {
            let row = serde_json::json!({ "peer": "b@1", "role": "broker", "language": "", "status": "ran", "why": null, "certified": true, "options": options });
            serde_json::from_value(row).unwrap()
        };
        let plain = ["127.0.0.1:9092", "--level should", "--user 'al ice'", "-- python3 a.py"];
        assert_eq!(
            certify("kafka-conform", &peer(&plain), ""),
            format!("kafka-conform certify broker {}", plain.join(" "))
        );
        for evil in
            ["a:1; touch x", "a:1\ntouch x", "a:1 $(touch x)", "a:1 `touch x`", "a:1 ' ; touch x", "a:1 && touch x"]
        {
            let command = certify("kafka-conform", &peer(&[evil]), "");
            let bare: String = command.replace(r"\'", "").split('\'').step_by(2).collect();
            assert!(!bare.contains([';', '\n', '$', '`', '&']), "{command}");
        }
    }
}
