//! Says who is affected by a broker's deviation, and what they can do. The sentences are in `vectors/advice.toml`.

use std::sync::LazyLock;

use serde::Deserialize;

use super::words::deviates;
use crate::case::bundled;
use crate::pattern::matches;
use crate::rows::{Class, Outcome, Role};
use show::text::visible_line;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    advice: Vec<Advice>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Advice {
    /// Globs of `API/SLUG`.
    cases: Vec<String>,
    effect: String,
    who: String,
    remedy: String,
}

static FILE: LazyLock<File> = LazyLock::new(|| {
    toml::from_str(bundled::text("advice.toml")).unwrap_or_else(|error| unreachable!("advice.toml is tested: {error}"))
});

/// Each glob with its entry, in the order of the file.
fn globs() -> impl Iterator<Item = (&'static str, &'static Advice)> {
    FILE.advice.iter().flat_map(|advice| advice.cases.iter().map(move |glob| (&**glob, advice)))
}

/// The first glob that matches the id of a broker case, with its entry.
fn find(id: &str) -> Option<(&'static str, &'static Advice)> {
    let [_, api, _, slug] = id.split('/').collect::<Vec<_>>()[..] else { return None };
    let name = format!("{api}/{slug}");
    globs().find(|(glob, _)| matches(glob, &name))
}

/// Says what a deviation does, such as `drops or changes record headers`. The peer is the subject.
pub fn effect(outcome: &Outcome) -> Option<String> {
    let (class, api) = (outcome.class?, visible_line(&outcome.api));
    let general = match class {
        Class::Crash => "crashes",
        Class::Hang => "hangs",
        Class::Memory => "runs out of memory",
        Class::Panic => "panics",
        Class::WrongValue => "returns a wrong value",
        Class::InventedValue => "invents a value",
        Class::WrongBytes => "writes wrong bytes",
        Class::ErrorHidden => "reports an error as success",
        Class::NoAnswer => "answers late or never",
        Class::Closed => "closes the connection",
        Class::WrongAnswer => "gives a wrong answer",
        Class::Lossy => "drops data",
        Class::TooStrict => "rejects valid input",
        Class::TooLenient => "accepts invalid input",
    };
    Some(match find(&outcome.case) {
        // Such a fault may be in any step, and then says nothing about the subject of the case.
        _ if outcome.role != Role::Broker || class.severity() == 1 => general.to_owned(),
        _ if class == Class::WrongBytes => "sends a malformed response".to_owned(),
        _ if outcome.always_must && !matches!(class, Class::NoAnswer | Class::Closed) => general.to_owned(),
        Some((_, advice)) => advice.effect.clone(),
        None => format!("{general} in {api}"),
    })
}

/// Returns two sentences for a broker's deviation, or `None` for other outcomes.
pub fn advice(outcome: &Outcome) -> Option<String> {
    let class = outcome.class.filter(|_| outcome.role == Role::Broker && deviates(outcome.verdict))?;
    let callers = format!("programs that call {}", visible_line(&outcome.api));
    let (who, remedy) = match find(&outcome.case) {
        _ if class.severity() == 1 => {
            ("every user of the broker", "Let only trusted clients connect, and tell the vendor privately.")
        }
        // The format of a response is not the subject of the case, so the case's advice would mislead.
        _ if class == Class::WrongBytes => (
            "clients that receive this response, because they may fail to decode it",
            "Use a client that sends another version of the request, if the checks of that version pass.",
        ),
        Some((_, Advice { who, remedy, .. })) => (&**who, &**remedy),
        // The case is one of the user's own.
        None => (&*callers, "Do not rely on the behaviour that the case requires."),
    };
    Some(format!("This affects {who}. {remedy}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::all_cases::Cases;
    use std::collections::BTreeSet;

    #[test]
    fn each_case_has_advice_and_each_glob_has_a_case() {
        let ids = Cases::shared().brokers.iter().filter_map(|case| Some(case.head.id(case.head.versions.lowest()?)));
        let ids = ids.chain(crate::history::ANOMALIES.iter().map(|anomaly| anomaly.id()));
        let (advised, others): (Vec<_>, Vec<_>) = ids.partition(|id| find(id).is_some());
        assert!(others.is_empty(), "add these cases to vectors/advice.toml: {others:#?}");
        let used: BTreeSet<&str> = advised.iter().filter_map(|id| Some(find(id)?.0)).collect();
        let unused: Vec<&str> = globs().map(|(glob, _)| glob).filter(|glob| !used.contains(glob)).collect();
        assert!(unused.is_empty(), "no case reaches these globs of vectors/advice.toml: {unused:#?}");
    }
}
