//! Says what a trial has shown, and picks the few exchanges that prove it.

use std::collections::BTreeSet;
use std::time::Duration;

use codec::ApiVersion;
use show::text::counted;

use super::instance::in_words;
use super::ledger::{Gap, RECORDS, Swap, Usual, inputs_in};
use super::situations::{API, Inapplicable, Need, Situation};
use super::traffic::{About, Seen};
use super::trial::{Ending, Source, Trial};
use base::judge::{Judgement, Subject, outcome_of};
use base::rows::{Class, Kind, Level, Op, Operation, Origin, Outcome, Role, Story, Symptom, Verdict};
use base::secrets::Secrets;

/// The most events of a story, and the most lines of a log.
const SHOWN: usize = 6;

pub(super) struct Judged {
    judgement: Judgement,
    story: Option<Story>,
    log: String,
    /// Whether a busy machine, or a state that trials share, could explain it.
    pub is_doubtful: bool,
}

/// One thing that a program does wrong.
pub(super) struct Fault {
    pub kind: Kind,
    pub class: Class,
    /// What it costs, in whole sentences.
    pub detail: String,
    pub cure: &'static str,
    pub story: Vec<Operation>,
}

impl Judged {
    pub fn of(verdict: Verdict, detail: impl Into<String>) -> Judged {
        Judged { judgement: Judgement::of(verdict, detail), story: None, log: String::new(), is_doubtful: false }
    }

    pub fn calm(usual: &Usual) -> Judged {
        let sinks = show::text::listed(&Vec::from_iter(usual.sinks()), "and");
        Judged::of(Verdict::Pass, format!("{} of {RECORDS} records come out in {sinks}", usual.inputs()))
    }

    pub fn unplayed(error: anyhow::Error) -> Judged {
        match error.is::<Inapplicable>() {
            true => Judged::of(Verdict::Unsupported, error.to_string()),
            false => Judged { is_doubtful: true, ..Judged::of(Verdict::NotRun, format!("{error:#}")) },
        }
    }

    /// `title` is the finding's sentence, without a full stop.
    pub fn faulty(Fault { kind, class, detail, cure, story }: Fault, title: String, family: &str) -> Judged {
        let judgement = Judgement::against(class, detail).with_symptom(kind.saying(title).in_call(family));
        let story = Some(Story { repeat: Vec::new(), operations: story, cure: Some(cure.to_owned()) });
        Judged { judgement, story, log: String::new(), is_doubtful: false }
    }

    pub fn with_log(self, log: String) -> Judged {
        Judged { log, ..self }
    }

    pub fn verdict(&self) -> Verdict {
        self.judgement.verdict
    }

    pub fn detail(&self) -> &str {
        self.judgement.detail.as_deref().unwrap_or_default()
    }

    pub fn outcome(self, situation: &Situation, peer: &str, elapsed: Duration) -> Outcome {
        let (api, message, version) = (API.to_owned(), API.to_owned(), ApiVersion(0));
        let (case, origin, level) = (situation.id(), Origin::Bundled, Level::Must);
        let subject = Subject { role: Role::App, case, origin, api, message, version, op: Op::Drive, level };
        let outcome = outcome_of(subject, peer, self.judgement.placed(API, version, None), level, elapsed);
        Outcome { story: self.story.map(Box::new), log: last_lines(&self.log), ..outcome }
            .without(Secrets::of_environment())
    }
}

/// The end of a log, without the lines of stack traces.
pub(crate) fn last_lines(log: &str) -> Vec<String> {
    let lines =
        Vec::from_iter(log.lines().filter(|line| !line.trim().is_empty() && !line.starts_with(char::is_whitespace)));
    lines[lines.len().saturating_sub(SHOWN)..].iter().map(|line| base::rows::kept((*line).to_owned(), 300)).collect()
}

/// Judges a trial whose program has stopped.
pub(super) fn of_trial(
    trial: &Trial,
    situation: &Situation,
    usual: &Usual,
    ending: Ending,
    is_exactly_once: bool,
) -> Judged {
    let (missing, lost, repeated) = (trial.ledger.missing(usual), trial.lost(usual), trial.ledger.repeated(usual));
    let judged = |fault: Fault| {
        let title = format!("{} when {}", fault.kind.sentence().replacen("the", "The", 1), situation.when);
        Judged::faulty(fault, title, situation.family)
    };
    if let Ending::Failed(status) = ending {
        let status = in_words(status);
        return Judged::of(Verdict::Pass, format!("it ends with {status}, so its caller knows of a failure"));
    }
    let has_stages = trial.traffic().has_stages();
    if !lost.is_empty() && (lost == missing || !has_stages) {
        if let Some(file) = trial.file_with(&lost) {
            let why =
                format!("the missing records are in {}. If that keeps them, list it with --outputs", file.display());
            return Judged::of(Verdict::NotRun, why);
        }
        let is_doubtful = !has_read(trial, lost[0].index) || has_stages;
        return Judged { is_doubtful, ..judged(loss(trial, situation, &lost)) };
    }
    if !missing.is_empty() {
        return Judged { is_doubtful: true, ..judged(standstill(trial, &missing, ending)).with_log(trial.log()) };
    }
    if let Some(swap) = trial.ledger.unusual_swap(usual) {
        return judged(disorder(trial, &swap));
    }
    match repeated.first() {
        Some(first) if is_exactly_once => judged(repeats(trial, *first, repeated.len())),
        Some(_) => {
            let Judged { judgement, .. } =
                Judged::of(Verdict::Pass, format!("it repeats {}", counted(repeated.len(), "record")));
            Judged {
                judgement: judgement.with_symptom(Symptom::from(Kind::RepeatsOutput)),
                ..Judged::of(Verdict::Pass, "")
            }
        }
        None if situation.needs.contains(&Need::Writes) && trial.cluster().struck() == 0 => {
            Judged::of(Verdict::Unsupported, "it wrote nothing meanwhile")
        }
        None => Judged::of(Verdict::Pass, "each record comes out once"),
    }
}

/// `offset 41 of orders/1`, or `line 42`.
fn place_of(trial: &Trial, index: usize) -> String {
    let input = trial.ledger.inputs[&index];
    match &trial.source {
        Some(Source::Topic { name, .. }) => format!("offset {} of {name}/{}", input.offset, input.partition),
        _ => format!("line {}", input.offset + 1),
    }
}

/// What an exchange does with one input.
#[derive(Clone, Copy, PartialEq)]
enum Touch {
    Reads,
    Writes,
    CommitsPast,
}

fn touch(trial: &Trial, index: usize, seen: &Seen) -> Option<Touch> {
    let input = trial.ledger.inputs[&index];
    let is_its = |(topic, partition): &(String, i32)| {
        *partition == input.partition && matches!(&trial.source, Some(Source::Topic { name, .. }) if name == topic)
    };
    match &seen.about {
        About::Read(place, offsets) if is_its(place) && offsets.contains(&input.offset) => Some(Touch::Reads),
        About::Write(indexes) if indexes.contains(&index) => Some(Touch::Writes),
        About::Commit(place, offset) if is_its(place) && *offset > input.offset => Some(Touch::CommitsPast),
        _ => None,
    }
}

fn has_read(trial: &Trial, index: usize) -> bool {
    trial.traffic().seen.iter().any(|seen| touch(trial, index, seen).is_some_and(|touch| touch != Touch::CommitsPast))
}

/// The first and the last exchange of each kind that is about one of these inputs, with the events from the first on.
fn story_of(trial: &Trial, indexes: &[usize], kinds: &[Touch]) -> Vec<Operation> {
    let (traffic, mut chosen) = (trial.traffic(), BTreeSet::new());
    let seen = &traffic.seen;
    for (&index, &kind) in indexes.iter().flat_map(|index| kinds.iter().map(move |kind| (index, kind))) {
        let is_it = |seen: &Seen| touch(trial, index, seen) == Some(kind);
        chosen.extend(seen.iter().position(is_it));
        chosen.extend(seen.iter().rposition(is_it).filter(|_| kind != Touch::CommitsPast));
    }
    let events = (0..seen.len()).filter(|at| seen[*at].about == About::Event);
    let (before, after): (Vec<_>, Vec<_>) = events.partition(|at| Some(at) < chosen.first());
    chosen.extend(before.last().into_iter().chain(after.iter().take(SHOWN)));
    chosen.into_iter().map(|at| seen[at].told.clone()).collect()
}

/// The last events and exchanges.
pub(super) fn last_of(trial: &Trial) -> Vec<Operation> {
    let seen = &trial.traffic().seen;
    let last = |is_meant: fn(&About) -> bool, count| {
        (0..seen.len()).rev().filter(move |at| is_meant(&seen[*at].about)).take(count)
    };
    let exchanges =
        last(|about| matches!(about, About::Read(..)), 1).chain(last(|about| matches!(about, About::Write(_)), 1));
    let chosen = BTreeSet::from_iter(exchanges.chain(last(|about| *about == About::Event, SHOWN - 2)));
    chosen.into_iter().map(|at| seen[at].told.clone()).collect()
}

fn loss(trial: &Trial, situation: &Situation, lost: &[Gap]) -> Fault {
    let Gap { index, sink } = lost[0];
    let (count, place) = (inputs_in(lost), place_of(trial, index));
    let story = story_of(trial, &[index], &[Touch::Reads, Touch::Writes, Touch::CommitsPast]);
    let has_committed = trial.traffic().seen.iter().any(|seen| touch(trial, index, seen) == Some(Touch::CommitsPast));
    let past = if has_committed { "it committed past" } else { "it went on after" };
    let detail =
        format!("It lost {count} of {RECORDS} records. For example, {past} {place}, whose id never reached {sink}.");
    let cure = match trial.source {
        Some(Source::Topic { .. }) => situation.cure,
        _ => "Check the result of each write, and count a line as done only once it is acknowledged.",
    };
    Fault { kind: Kind::LosesInput, class: Class::Lossy, detail, cure, story }
}

fn standstill(trial: &Trial, missing: &[Gap], ending: Ending) -> Fault {
    let (story, rest) = (last_of(trial), counted(inputs_in(missing), "record"));
    if let Ending::Crashing(status) = ending {
        let status = in_words(status);
        let detail = format!("After the trouble, it ended with {status} at each start, and never put out {rest}.");
        let cure =
            "Let it start from what an end at any point leaves behind, such as a lock or a record that it gets again.";
        return Fault { kind: Kind::KeepsEnding, class: Class::TooStrict, detail, cure, story };
    }
    let detail = format!("It stayed alive, but did not put out {rest} within {} s.", trial.patience.as_secs());
    let cure = "If it cannot go on after an error, let the process exit, so that it is started again.";
    Fault { kind: Kind::StopsWorking, class: Class::NoAnswer, detail, cure, story }
}

fn disorder(trial: &Trial, &Swap { earlier, later, sink }: &Swap) -> Fault {
    let (first, second) = (place_of(trial, earlier), place_of(trial, later));
    Fault {
        kind: Kind::ReordersKey,
        class: Class::WrongValue,
        detail: format!("In {sink}, the output of {first} comes after that of {second}, which has the same key."),
        cure: "Use an idempotent producer. After a failed write, go back to that record, and write all later ones again.",
        story: story_of(trial, &[earlier, later], &[Touch::Writes]),
    }
}

fn repeats(trial: &Trial, first: usize, count: usize) -> Fault {
    Fault {
        kind: Kind::RepeatsOutput,
        class: Class::WrongValue,
        detail: format!("It repeated {count} of {RECORDS} records, such as {}.", place_of(trial, first)),
        cure: "Commit the offsets in the transaction that has the outputs, or make a second write of a record harmless.",
        story: story_of(trial, &[first], &[Touch::Reads, Touch::Writes]),
    }
}
