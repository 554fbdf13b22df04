//! Judges a history file: one outcome for each anomaly.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::BufReader;
use std::path::Path;
use std::time::Duration;

use codec::ApiVersion;
use show::text::counted;

use super::anomalies::{
    ANOMALIES, API, Anomaly, FORGOTTEN_PRODUCER, LATE_END, ODD_ANSWER, STOPPED_CONSUMER, TWO_OWNERS, WRONG_ANSWER,
    WRONG_COMMIT,
};
use super::checks::{Tally, responses};
use super::event::{Head, Part, Phase, Place, SECOND, TroubleKind};
use super::load::History;
use super::view::{Fate, View};
use super::{story, timeline};
use base::judge::{Judgement, Subject, outcome_of};
use base::rows::{Kind, Level, Op, Outcome, Peer, Reason, Results, Role, Run, Story, Verdict, word};
use base::stored::histories::has_invariants;

/// The most events that a finding shows.
const EVENTS: usize = 20;

pub struct Judged {
    pub results: Results,
    /// What the run did, in one sentence.
    pub summary: String,
}

/// Runs all checkers. Returns the occurrences of each anomaly, in the order of [`ANOMALIES`].
pub(super) fn tallies(view: &View) -> Vec<Tally> {
    let mut late = Tally::default();
    let mut own = |anomaly: &Anomaly| {
        let found = (anomaly.check)(view);
        // One transaction shows as several anomalies.
        if found.late.count > late.count {
            late = found.late;
        }
        found.own
    };
    let mut all: Vec<Tally> = ANOMALIES.iter().map(&mut own).collect();
    all[ANOMALIES.iter().position(|anomaly| anomaly.slug == LATE_END).expect("it is listed")] = late;
    all
}

pub fn judge(path: &Path) -> anyhow::Result<Judged> {
    let open = || File::open(path).map(|file| BufReader::with_capacity(1 << 20, file));
    let (head, history) = History::load(open()?)?;
    let view = View::of(&history);
    let tallies = tallies(&view);
    let times = |tally: &Tally| {
        BTreeSet::from_iter(tally.proof.iter().flat_map(|proof| proof.events.iter().copied().take(EVENTS)))
    };
    let wanted: BTreeSet<_> = tallies.iter().flat_map(times).collect();
    let events = if wanted.is_empty() { Default::default() } else { story::events(open()?, &wanted)? };
    let role = if head.peer.role == Role::Client { Role::Client } else { Role::Broker };
    let outcome = |(anomaly, tally): (&Anomaly, &Tally)| {
        let (api, message, case) = (API.to_owned(), API.to_owned(), anomaly.id_in(role));
        let subject = Subject {
            role,
            case,
            origin: base::rows::Origin::Bundled,
            api,
            message,
            version: ApiVersion(0),
            op: Op::Exchange,
            level: anomaly.level(),
        };
        let judgement = judgement(&head, &view, anomaly, tally);
        let story = tally.proof.as_ref().filter(|_| judgement.verdict == Verdict::Fail).map(|proof| {
            let events = Vec::from_iter(times(tally).iter().filter_map(|at| events.get(at)));
            Box::new(Story {
                repeat: head.repeat.clone(),
                operations: story::told(&head, &events, &proof.what),
                cure: None,
            })
        });
        Outcome { story, ..outcome_of(subject, &head.peer.peer, judgement, head.run.level, Duration::ZERO) }
    };
    let outcomes = ANOMALIES.iter().zip(&tallies).filter(|(anomaly, _)| anomaly.is_of(role)).map(outcome).collect();
    let drawn = ANOMALIES.iter().zip(&tallies).filter(|(anomaly, _)| !(head.may_repeat && anomaly.needs_idempotence()));
    let timeline = Some(timeline::of(&history, drawn.map(|(anomaly, tally)| (anomaly.slug, tally))));
    let partial = history.finished.is_none() && history.stopped.is_none();
    let undone = if partial { Vec::new() } else { undone_work(&head, &view, &tallies) };
    let why = history.stopped.clone().or_else(|| (!undone.is_empty()).then(|| undone.join("; ")));
    let peer = Peer { why, timeline, role, ..head.peer };
    let mut results = Results { run: Run { partial, ..head.run }, peers: vec![peer], outcomes };
    results.sort();
    let acknowledged =
        history.sends.iter().filter(|send| send.phase == Phase::Ok).map(|send| u64::from(send.count)).sum();
    Ok(Judged { results, summary: summary(&view, acknowledged) })
}

/// How often a part of the work had an effect that a checker could see.
fn successes(head: &Head, view: &View, part: Part) -> usize {
    // The suite's last writes say nothing about a client.
    let last = u16::try_from(head.processes.len().saturating_sub(1)).ok().filter(|_| head.peer.role == Role::Client);
    let is_copy =
        |number: usize| view.transactions[number].sends.iter().any(|send| !view.sends[*send].copies.is_empty());
    let committed =
        || (0..view.transactions.len()).filter(|number| view.fate_of_transaction(*number) == Fate::Committed);
    match part {
        Part::Produce => view.sends.iter().filter(|send| send.phase == Phase::Ok && Some(send.process) != last).count(),
        Part::Transactions => committed().count(),
        Part::Copy => committed().filter(|number| is_copy(*number)).count(),
        Part::Groups => {
            let classic = view.got_offsets.iter().filter(|got| matches!(got.of.0, Part::Groups | Part::Copy));
            classic.filter(|got| got.offset >= 0).count()
        }
        Part::Pipeline => pipelined(view),
        Part::ConsumerGroups | Part::MixedGroups => {
            view.set_offsets.iter().filter(|set| set.of.0 == part && set.phase == Phase::Ok).count()
        }
        Part::ShareGroups => view.acquired.iter().filter(|fetch| fetch.accepted.is_some()).count(),
    }
}

/// The number of acknowledged writes that began before the last one of their producer had ended.
fn pipelined(view: &View) -> usize {
    let mut ends = BTreeMap::new();
    let early = view.sends.iter().filter(|send| ends.insert(send.process, send.done).flatten() > Some(send.at));
    early.filter(|send| send.phase == Phase::Ok).count()
}

fn judgement(head: &Head, view: &View, anomaly: &Anomaly, tally: &Tally) -> Judgement {
    if head.may_repeat && anomaly.needs_idempotence() {
        return Judgement::of(Verdict::Unsupported, "the client's producers are not idempotent");
    } else if let Some(proof) = &tally.proof {
        let precedes_loss = view.lost.as_ref().is_some_and(|lost| {
            !view.is_throttled
                && tally
                    .seconds
                    .first()
                    .is_some_and(|began| ((began + 1) * SECOND).saturating_add(view.patience) <= lost.since)
        });
        if let Some(why) =
            own_delay(view).filter(|_| anomaly.is_about_time() && !(anomaly.slug == "no-progress" && precedes_loss))
        {
            return Judgement::of(Verdict::NotRun, why);
        }
        let records = if tally.records > 1 { format!(", {}", counted(tally.records, "record")) } else { String::new() };
        let weakness = head.weakened_by.as_ref().filter(|_| !anomaly.is_never_legal());
        let excuse = match weakness {
            _ if anomaly.slug == LATE_END => {
                ". An earlier EndTxn arrived again, which its version cannot tell from a new one".to_owned()
            }
            Some(setting) => format!(". Kafka allows that with {setting}"),
            None => String::new(),
        };
        let detail = format!("{} ({}{records}){excuse}", proof.what, counted(tally.count, "time"));
        let found = Judgement::showing(anomaly.class, Kind::Anomaly.saying(detail).in_call(anomaly.slug));
        let found = match responses::invariant_in(&proof.what).filter(|_| anomaly.slug == WRONG_ANSWER) {
            Some(invariant) => found.over(invariant, &judgement(head, view, anomaly, &Tally::default()), ApiVersion(0)),
            None => found,
        };
        return Judgement { level: weakness.map(|_| Level::Observed), ..found.placed(API, ApiVersion(0), None) };
    }
    let is_replayed = view.faults.iter().any(|fault| fault.what == "replay");
    if head.peer.role == Role::Client && anomaly.slug.contains("poll") && !has_client_read(head, view) {
        let why = last_troubles(view, Part::Produce);
        return Judgement::of(Verdict::NotRun, format!("the client's consumers returned no record: {why}"));
    }
    let parts = if anomaly.slug == TWO_OWNERS {
        &[Part::Groups, Part::ConsumerGroups, Part::MixedGroups]
    } else {
        &[anomaly.needs][..]
    };
    let done: usize = parts.iter().map(|part| successes(head, view, *part)).sum();
    match (head.left_out.get(&anomaly.needs), done) {
        (Some(why), 0) => Judgement::of(Verdict::Unsupported, why.clone()),
        (_, 0) => Judgement::of(Verdict::NotRun, never_succeeded(view, anomaly.needs)),
        _ if anomaly.slug == TWO_OWNERS && view.owns.is_empty() => {
            Judgement::of(Verdict::Unsupported, "the history does not say who owned a partition")
        }
        _ if [WRONG_ANSWER, ODD_ANSWER].contains(&anomaly.slug) && !has_invariants(head.format) => {
            Judgement::of(Verdict::Unsupported, "the history is from before the invariants")
        }
        _ if anomaly.slug == FORGOTTEN_PRODUCER && !view.faults.iter().any(|fault| fault.what == "kill") => {
            Judgement::of(Verdict::Unsupported, "no node was killed: that needs --faults kill")
        }
        _ if anomaly.slug == FORGOTTEN_PRODUCER && !view.has_idempotent_write => {
            Judgement::of(Verdict::Unsupported, "no write of an idempotent producer succeeded")
        }
        _ if view.finished.is_none() => Judgement::of(Verdict::NotRun, "the run ended before the final read"),
        _ if anomaly.slug == STOPPED_CONSUMER && view.awaited.is_empty() => {
            Judgement::of(Verdict::Unsupported, "no consumer of the client was at work in the end")
        }
        _ if anomaly.slug == WRONG_COMMIT && view.read_backs.is_empty() => {
            Judgement::of(Verdict::Unsupported, "no commit of the client was read back")
        }
        _ if let Some(why) = unread(view) => Judgement::of(Verdict::NotRun, why),
        _ if anomaly.slug == LATE_END && !is_replayed => {
            let why = "no request was sent again: that needs --faults replay, and some seconds";
            Judgement { reason: Some(Reason::LacksFault), ..Judgement::of(Verdict::NotRun, why) }
        }
        _ => Judgement::pass(),
    }
}

/// Says what the run had to do, and did not. Without that work, the lack of an anomaly proves nothing.
fn undone_work(head: &Head, view: &View, tallies: &[Tally]) -> Vec<String> {
    /// So many batches must fail before their codec counts as refused.
    const REFUSALS: u64 = 3;
    let has_delay = ANOMALIES.iter().zip(tallies).any(|(anomaly, tally)| anomaly.is_about_time() && tally.count > 0);
    let mut undone = Vec::from_iter(own_delay(view).filter(|_| has_delay));
    undone.extend(unread(view));
    for part in Part::all() {
        let is_judged = head.peer.role == Role::Broker
            || ANOMALIES.iter().any(|anomaly| anomaly.needs == part && anomaly.is_of(head.peer.role));
        // A share group needs seconds to start, and an internal topic that a small cluster cannot create by default.
        let is_due = part != Part::ShareGroups || head.repeat.iter().any(|option| option.contains(&word(part)));
        if is_judged && is_due && !head.left_out.contains_key(&part) && successes(head, view, part) == 0 {
            undone.push(never_succeeded(view, part));
        }
    }
    if successes(head, view, Part::Produce) > 0 {
        let refused =
            view.batches.iter().filter(|(_, batches)| batches.acknowledged == 0 && batches.failed >= REFUSALS);
        undone
            .extend(refused.map(|(codec, batches)| {
                format!("no write with compression {codec} succeeded: {}", batches.last_error)
            }));
    }
    undone
}

/// Names trouble on the suite's side that can hold up writes and reads.
fn own_delay(view: &View) -> Option<String> {
    match view.unprovoked(TroubleKind::Unreachable).last() {
        Some(trouble) => Some(format!("the suite could not reach the broker or read its response: {}", trouble.what)),
        None => view.is_throttled.then(|| "a quota throttled the suite: raise it, or lower --rate".to_owned()),
    }
}

/// Names the first partition that the final read did not finish.
fn unread(view: &View) -> Option<String> {
    let place = (0..view.partitions.len() as Place).find(|place| !view.is_whole(*place))?;
    Some(format!("the final read did not reach the end of {}", view.name(place)))
}

fn never_succeeded(view: &View, part: Part) -> String {
    let what = match part {
        Part::Produce => "no write succeeded",
        Part::Transactions => "no transaction committed",
        Part::Copy => "no copy committed",
        Part::Groups => "no committed offset was read back",
        Part::Pipeline => "no pipelined write succeeded",
        Part::ConsumerGroups => "no member of the KIP-848 group committed",
        Part::MixedGroups => "no member of the mixed group committed",
        Part::ShareGroups => "the share group accepted no record",
    };
    format!("{what}: {}", last_troubles(view, part))
}

fn last_troubles(view: &View, part: Part) -> String {
    match view.troubles.get(&part).and_then(|all| all.split_last()) {
        None => "the run may be too short".to_owned(),
        Some((last, [])) => last.clone(),
        Some((last, earlier)) => format!("{last} (before that: {})", earlier.join(", then ")),
    }
}

/// Whether a process has read that is not the last, which is the suite's own final reader.
fn has_client_read(head: &Head, view: &View) -> bool {
    view.reads.iter().any(|read| usize::from(read.process) + 1 < head.processes.len())
}

fn summary(view: &View, acknowledged: u64) -> String {
    let ended = |fate| (0..view.transactions.len()).filter(|number| view.fate_of_transaction(*number) == fate).count();
    let unknown = view.sends.iter().filter(|send| send.phase == Phase::Unknown).count() + ended(Fate::Open);
    format!(
        "{} acknowledged, {} of them committed; {} committed and {} not; {} read back; {}; {}",
        counted(acknowledged, "record"),
        view.sends
            .iter()
            .filter(|send| view.fate(send) == Fate::Committed)
            .map(|send| u64::from(send.count))
            .sum::<u64>(),
        counted(ended(Fate::Committed), "transaction"),
        ended(Fate::Void),
        counted(view.got_offsets.len() + view.read_backs.len(), "offset"),
        counted(view.faults.len(), "fault"),
        counted(unknown, "unknown outcome"),
    )
}
