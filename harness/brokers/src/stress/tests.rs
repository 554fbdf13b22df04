//! Small histories with one anomaly each, and generated legal ones.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;

use super::anomalies::ANOMALIES;
use super::event::{Defect, Event, Head, Op, Part, Phase, Place, Process, SECOND, Span, Time, Value};
use super::judge::{judge, tallies};
use super::load::History;
use super::view::View;
use base::rows::{Peer, Role, Run, Verdict};

/// The partition that is a copy of partition 0.
const COPY: Place = 2;

fn head() -> Head {
    Head {
        format: 3,
        run: Run::default(),
        peer: Peer::that_ran("some@1".to_owned(), Role::Broker),
        repeat: vec!["some".to_owned()],
        partitions: ["a", "b", "copy"].map(str::to_owned).into(),
        processes: Vec::new(),
        left_out: BTreeMap::new(),
        weakened_by: None,
        may_repeat: false,
        patience_seconds: 60,
    }
}

#[derive(Debug, Default)]
struct Script {
    events: Vec<Event>,
    values: Value,
    now: Time,
}

impl Script {
    fn note(&mut self, process: Process, op: Op) -> Time {
        self.now += 1;
        self.events.push(Event { at: self.now, process, node: Some(1), op });
        self.now
    }

    fn done(&mut self, of: Time, phase: Phase, offset: Option<i64>) {
        self.note(0, Op::Done { of, phase, offset, error: String::new(), bytes: String::new() });
    }

    fn start(
        &mut self,
        process: Process,
        partition: Place,
        count: u32,
        transaction: Option<Time>,
        copies: Vec<(Value, u32)>,
    ) -> (Time, Value) {
        self.values += Value::from(count);
        let first = self.values - Value::from(count);
        (self.note(process, Op::Send { partition, first, count, transaction, copies }), first)
    }

    /// Sends one value to partition 0.
    fn send(&mut self, transaction: Option<Time>, phase: Phase, offset: Option<i64>) -> &mut Script {
        let (at, _) = self.start(1, 0, 1, transaction, Vec::new());
        self.done(at, phase, offset);
        self
    }

    fn write(&mut self, offset: i64) -> &mut Script {
        self.send(None, Phase::Ok, Some(offset))
    }

    fn end(&mut self, transaction: Time, commits: bool, phase: Phase) -> &mut Script {
        let at = self.note(1, if commits { Op::Commit { transaction } } else { Op::Abort { transaction } });
        self.done(at, phase, None);
        self
    }

    fn read_in(
        &mut self,
        transaction: Option<Time>,
        partition: Place,
        (from, next): (i64, i64),
        got: &[(i64, Value)],
    ) -> &mut Script {
        let spans = got.iter().map(|(offset, value)| Span(*offset, *value, 1, 0, String::new())).collect();
        self.note(5, Op::Read { partition, from, next, seek: true, transaction, spans });
        self
    }

    /// Reads partition 0 from its start, and gets these offsets and values.
    fn read(&mut self, next: i64, got: &[(i64, Value)]) -> &mut Script {
        self.read_in(None, 0, (0, next), got)
    }

    fn set_offset(&mut self, offset: i64, phase: Phase) -> Time {
        let at = self.note(6, Op::SetOffset { group: Part::Groups, partition: 0, offset, transaction: None });
        self.done(at, phase, None);
        at
    }

    fn got_offset(&mut self, offset: i64, since: Time) -> &mut Script {
        self.note(6, Op::GotOffset { group: Part::Groups, partition: 0, offset, since });
        self
    }

    fn finish(&mut self, whole: &[Place]) -> &mut Script {
        self.note(0, Op::Finished { whole: whole.to_vec() });
        self
    }

    fn found(&self) -> Vec<&'static str> {
        found(&self.events)
    }

    fn text(&self, head: &Head) -> String {
        let events = self.events.iter().map(|event| serde_json::to_string(event).unwrap());
        std::iter::once(serde_json::to_string(head).unwrap()).chain(events).map(|line| line + "\n").collect()
    }
}

fn found(events: &[Event]) -> Vec<&'static str> {
    let mut history = History::new(&head());
    events.iter().for_each(|event| history.add(event.clone()).unwrap());
    let times: BTreeSet<Time> = events.iter().map(|event| event.at).collect();
    let all = ANOMALIES.iter().zip(tallies(&View::of(&history)));
    let proven = all.filter_map(|(anomaly, tally)| Some((anomaly.slug, tally.proof?)));
    proven
        .inspect(|(slug, proof)| assert!(proof.events.iter().all(|at| times.contains(at)), "{slug}"))
        .map(|(slug, _)| slug)
        .collect()
}

const NONE: [&str; 0] = [];

fn new() -> Script {
    Script::default()
}

#[test]
fn a_client_commits_no_unread_record_and_not_always_too_little() {
    let found = |offsets: &[i64]| {
        let mut script = Script::default();
        // Offset 1 has a marker.
        script.write(0).write(2).read(3, &[(0, 0), (2, 1)]);
        for &offset in offsets {
            script.now += 4 * SECOND;
            script.note(6, Op::ReadBack { partition: 0, offset, returned: 1, reached: 1 });
        }
        script.found()
    };
    assert!(found(&[0, 0, 0, 1, 0, 0, 2]).is_empty());
    assert_eq!(found(&[3]), ["wrong-commit"]);
    assert_eq!(found(&[0; 5]), ["wrong-commit"]);
}

#[test]
fn a_write_is_lost_only_if_it_was_acknowledged_and_a_read_passed_it() {
    assert_eq!(new().write(0).write(1).read(2, &[(1, 1)]).found(), ["lost-write"]);
    assert_eq!(new().send(None, Phase::Unknown, None).write(1).read(2, &[(1, 1)]).finish(&[0]).found(), NONE);
    assert_eq!(new().write(0).write(1).read_in(None, 0, (1, 2), &[(1, 1)]).found(), NONE);
    assert_eq!(new().send(None, Phase::Ok, None).write(0).read(1, &[(0, 1)]).finish(&[0]).found(), ["lost-write"]);
    assert_eq!(new().write(0).write(1).read(1, &[(0, 0)]).finish(&[]).found(), ["unseen-write"]);
}

#[test]
fn two_members_own_a_partition_only_if_both_commit() {
    let found = |releases: bool, late_commit: Phase, other_group: Part| {
        let mut script = new();
        script.note(6, Op::Owns { partitions: vec![0] });
        script.set_offset(1, Phase::Ok);
        script.note(6, Op::Owns { partitions: if releases { vec![1] } else { vec![0, 1] } });
        script.note(7, Op::Owns { partitions: vec![0] });
        script.set_offset(2, late_commit);
        let at = script.note(7, Op::SetOffset { group: other_group, partition: 0, offset: 2, transaction: None });
        script.done(at, Phase::Ok, None);
        script.found()
    };
    assert_eq!(found(false, Phase::Ok, Part::Groups), ["two-owners"]);
    assert_eq!(found(true, Phase::Ok, Part::Groups), NONE);
    assert_eq!(found(false, Phase::Failed, Part::Groups), NONE);
    assert_eq!(found(false, Phase::Unknown, Part::Groups), NONE);
    assert_eq!(found(false, Phase::Ok, Part::MixedGroups), NONE);
}

fn acquire(script: &mut Script, offsets: Option<(i64, i64)>) -> Time {
    script.note(8, Op::Acquired { partition: 0, since: script.now, offsets: offsets.map(|one| vec![one]) })
}

#[test]
fn a_share_group_accepts_a_record_once() {
    let found = |second: (i64, i64), is_late: bool| {
        let mut script = new();
        let first = acquire(&mut script, Some((2, 4)));
        let early = is_late.then(|| acquire(&mut script, Some(second)));
        script.note(8, Op::Accepted { of: first });
        let of = early.unwrap_or_else(|| acquire(&mut script, Some(second)));
        assert_eq!(script.found(), NONE);
        script.note(8, Op::Accepted { of });
        script.found()
    };
    assert_eq!([found((4, 6), false), found((0, 2), false)], [["accepted-twice"]; 2]);
    assert_eq!([found((5, 6), false), found((4, 6), true)], [NONE; 2]);
}

#[test]
fn a_share_group_skips_no_record_unless_a_response_was_lost() {
    let found = |fetches: &[Option<(i64, i64)>]| {
        let mut script = new();
        script.write(0).write(1).write(2).write(4).read(5, &[(0, 0), (1, 1), (2, 2), (4, 3)]);
        for offsets in fetches {
            acquire(&mut script, *offsets);
        }
        script.finish(&[0]).found()
    };
    assert_eq!(found(&[Some((0, 0)), Some((2, 2))]), ["undelivered"]);
    assert_eq!(found(&[Some((0, 0)), Some((2, 2)), Some((1, 1))]), NONE);
    assert_eq!(found(&[Some((0, 0)), None, Some((2, 2))]), NONE);
    assert_eq!(found(&[Some((1, 2)), Some((4, 4))]), NONE);
}

#[test]
fn a_partition_has_one_order() {
    assert_eq!(new().write(0).write(0).found(), ["inconsistent-offset"]);
    assert_eq!(new().write(0).write(1).read(3, &[(0, 0), (1, 1), (2, 0)]).found(), ["duplicate"]);
    assert_eq!(new().write(1).write(1).read(2, &[(0, 0), (1, 1)]).found(), ["inconsistent-offset"]);
    assert_eq!(new().write(1).read(1, &[(0, 0)]).found(), ["duplicate"]);
    assert_eq!(new().write(1).write(0).read(2, &[(0, 1), (1, 0)]).found(), ["non-monotonic-send"]);
    assert_eq!(new().send(None, Phase::Unknown, None).write(0).read(2, &[(0, 1), (1, 0)]).found(), NONE);
    let mut script = new();
    let spans = vec![Span(0, 0, 1, 2, String::new()), Span(1, 1, 1, 1, String::new())];
    script.write(0).write(1).note(5, Op::Read { partition: 0, from: 0, next: 2, seek: true, transaction: None, spans });
    assert_eq!(script.found(), ["falling-epoch"]);
}

#[test]
fn a_consumer_neither_skips_nor_goes_back() {
    assert_eq!(new().write(0).write(1).read(2, &[(1, 1)]).read(2, &[(0, 0), (1, 1)]).found(), ["poll-skip"]);
    assert_eq!(new().write(0).write(1).read(2, &[(0, 0), (1, 1)]).read(2, &[(0, 0)]).found(), ["poll-skip"]);
    assert_eq!(new().write(0).write(1).read(2, &[(1, 1), (0, 0)]).found(), ["non-monotonic-poll"]);
}

#[test]
fn only_what_was_sent_is_read() {
    assert_eq!(new().write(0).read(2, &[(0, 0), (1, 1)]).found(), ["phantom"]);
    assert_eq!(new().write(0).read_in(None, 1, (0, 1), &[(0, 0)]).found(), ["phantom"]);
    assert_eq!(new().send(None, Phase::Failed, None).read(1, &[(0, 0)]).found(), ["aborted-read"]);
    let mut script = new();
    script.note(
        5,
        Op::Defect {
            partition: 0,
            offset: 0,
            defect: Defect::Unreadable,
            count: 1,
            what: String::new(),
            bytes: String::new(),
        },
    );
    assert_eq!(script.found(), ["corruption"]);
}

/// A transaction that has written the values 0 and 1 at the offsets 0 and 1.
fn two_writes() -> (Script, Time) {
    let mut script = new();
    let transaction = script.note(1, Op::Begin);
    script.send(Some(transaction), Phase::Ok, Some(0)).send(Some(transaction), Phase::Ok, Some(1));
    (script, transaction)
}

#[test]
fn an_aborted_transaction_is_not_torn_if_its_reader_only_stopped_early() {
    let (mut script, transaction) = two_writes();
    script.end(transaction, false, Phase::Ok).read(1, &[(0, 0)]);
    script.note(6, Op::Read { partition: 0, from: 0, next: 3, seek: true, transaction: None, spans: Vec::new() });
    assert_eq!(script.finish(&[0]).found(), ["aborted-read"]);
}

#[test]
fn a_transaction_is_all_or_nothing() {
    let (both, first) = ([(0, 0), (1, 1)], [(0, 0)]);
    for (commits, phase, got, due) in [
        (true, Phase::Ok, &both[..], &[][..]),
        (true, Phase::Ok, &[], &["lost-write"]),
        (true, Phase::Unknown, &[], &[]),
        (true, Phase::Unknown, &both, &[]),
        (true, Phase::Unknown, &first, &["lost-write", "torn-transaction"]),
        (true, Phase::Failed, &both, &["aborted-read"]),
        (false, Phase::Unknown, &both, &["aborted-read"]),
        (false, Phase::Ok, &first, &["aborted-read", "torn-transaction"]),
    ] {
        let (mut script, transaction) = two_writes();
        assert_eq!(
            script.end(transaction, commits, phase).read(3, got).finish(&[0]).found(),
            due,
            "{commits} {phase:?} {got:?}"
        );
    }
    let (mut script, transaction) = two_writes();
    assert_eq!(script.read(2, &both).end(transaction, true, Phase::Ok).found(), ["precommitted-read"]);
}

#[test]
fn transactions_that_read_each_other_are_a_cycle() {
    let mut script = new();
    let [one, other] = [1, 2].map(|process| script.note(process, Op::Begin));
    script.send(Some(one), Phase::Ok, Some(0)).send(Some(other), Phase::Ok, Some(1));
    script.read_in(Some(one), 0, (1, 2), &[(1, 1)]).read_in(Some(other), 0, (0, 1), &[(0, 0)]);
    assert_eq!(
        script.end(one, true, Phase::Ok).end(other, true, Phase::Ok).found(),
        ["precommitted-read", "read-cycle"]
    );
}

#[test]
fn the_protocol_gets_the_blame_only_for_the_transaction_that_a_replay_can_have_ended() {
    for (process, phase, due) in [
        (1, Phase::Ok, "late-end-txn"),
        (1, Phase::Unknown, "late-end-txn"),
        (1, Phase::Failed, "aborted-read"),
        (2, Phase::Ok, "aborted-read"),
    ] {
        let (mut script, transaction) = two_writes();
        let replay = script.note(0, Op::Replay { process, version: 3, commits: true });
        script.done(replay, phase, None);
        assert_eq!(
            script.end(transaction, false, Phase::Ok).read(3, &[(0, 0), (1, 1)]).found(),
            [due],
            "{process} {phase:?}"
        );
    }
    let (mut script, transaction) = two_writes();
    let replay =
        script.end(transaction, false, Phase::Ok).note(0, Op::Replay { process: 1, version: 3, commits: true });
    script.done(replay, Phase::Ok, None);
    assert_eq!(script.read(3, &[(0, 0), (1, 1)]).found(), ["aborted-read"]);
}

#[test]
fn a_replay_of_the_end_that_a_transaction_has_asked_for_excuses_nothing() {
    for (commits, due) in [(false, "aborted-read"), (true, "late-end-txn")] {
        let (mut script, transaction) = two_writes();
        let abort = script.note(1, Op::Abort { transaction });
        let replay = script.note(0, Op::Replay { process: 1, version: 3, commits });
        script.done(replay, Phase::Ok, None);
        script.done(abort, Phase::Unknown, None);
        assert_eq!(script.read(3, &[(0, 0), (1, 1)]).found(), [due]);
    }
}

#[test]
fn a_copy_has_each_input_once_and_in_order() {
    for (inputs, is_right) in
        [(&[0, 1][..], true), (&[0], true), (&[1], false), (&[0, 0], false), (&[1, 0], false), (&[0, 1, 1], false)]
    {
        let mut script = new();
        script.write(0).write(1).read(2, &[(0, 0), (1, 1)]);
        let (at, first) =
            script.start(3, COPY, inputs.len() as u32, None, inputs.iter().map(|input| (*input, 1)).collect());
        script.done(at, Phase::Ok, Some(0));
        let got = Vec::from_iter((0..).zip(first..script.values));
        assert_eq!(
            script.read_in(None, COPY, (0, got.len() as i64), &got).finish(&[0, COPY]).found(),
            Vec::from_iter((!is_right).then_some("wrong-copy"))
        );
    }
}

#[test]
fn an_offset_is_that_of_a_commit_which_no_later_one_replaced() {
    for (phases, got, is_fenced, is_right) in [
        ([Phase::Ok, Phase::Ok], 20, true, true),
        ([Phase::Ok, Phase::Ok], 10, true, false),
        ([Phase::Ok, Phase::Ok], -1, true, false),
        ([Phase::Ok, Phase::Ok], 10, false, true),
        ([Phase::Ok, Phase::Ok], 15, false, false),
        ([Phase::Unknown, Phase::Ok], 10, true, true),
        ([Phase::Ok, Phase::Unknown], 10, true, true),
        ([Phase::Ok, Phase::Unknown], 20, true, true),
        ([Phase::Ok, Phase::Failed], 20, true, false),
    ] {
        let mut script = new();
        script.set_offset(10, phases[0]);
        let since = script.set_offset(20, phases[1]) * Time::from(is_fenced);
        assert_eq!(
            script.got_offset(got, since).found(),
            Vec::from_iter((!is_right).then_some("changed-offset")),
            "{phases:?} {got}"
        );
    }
}

#[test]
fn only_time_without_a_fault_counts_as_a_stall() {
    for (fault_seconds, idle_seconds, is_stalled) in [(0, 0, true), (15, 0, false), (0, 10, false)] {
        let mut script = new();
        let of = script.note(0, Op::Fault { what: "kill".to_owned() });
        for attempt in 0..2 {
            let (at, _) = script.start(1, 0, 1, None, Vec::new());
            if attempt == 0 {
                script.now += fault_seconds * SECOND;
                script.note(0, Op::Healed { of });
            }
            script.now = at + 35 * SECOND;
            script.done(at, Phase::Unknown, None);
            script.now += idle_seconds * SECOND;
        }
        assert_eq!(
            script.found(),
            Vec::from_iter(is_stalled.then_some("no-progress")),
            "{fault_seconds} {idle_seconds}"
        );
    }
}

#[test]
fn a_producer_is_forgotten_only_after_a_kill_and_a_write_that_succeeded() {
    for (fault, before, is_forgotten) in
        [("kill", Phase::Ok, true), ("pause", Phase::Ok, false), ("kill", Phase::Failed, false)]
    {
        let mut script = new();
        script.send(None, before, (before == Phase::Ok).then_some(0)).note(0, Op::Fault { what: fault.to_owned() });
        script.send(None, Phase::Failed, None).note(1, Op::Forgotten { what: "UNKNOWN_PRODUCER_ID".to_owned() });
        assert_eq!(script.found(), Vec::from_iter(is_forgotten.then_some("forgotten-producer")), "{fault} {before:?}");
    }
}

fn judged(text: &str) -> anyhow::Result<base::rows::Results> {
    let file = tempfile::NamedTempFile::new()?;
    std::fs::write(&file, text)?;
    Ok(judge(file.path())?.results)
}

fn detail(script: &Script, slug: &str) -> String {
    let mut outcomes = judged(&script.text(&head())).unwrap().outcomes.into_iter();
    outcomes.find(|outcome| outcome.case.ends_with(slug)).unwrap().detail.unwrap()
}

#[test]
fn a_stall_names_a_kill_only_if_each_stalled_read_stops_at_a_transaction_that_ended_with_one() {
    let names_kill = |fault: &str, seconds_later: Time, reached: i64, has_other_stall: bool| {
        let mut script = new();
        let transaction = script.write(0).note(1, Op::Begin);
        script.send(Some(transaction), Phase::Ok, Some(1)).end(transaction, true, Phase::Ok);
        script.now += seconds_later * SECOND;
        script.note(0, Op::Fault { what: fault.to_owned() });
        if has_other_stall {
            let (at, _) = script.start(2, 1, 1, None, Vec::new());
            script.done(at, Phase::Ok, Some(0));
        }
        script.read(reached, &[(0, 0)][..reached as usize]).finish(&[]);
        assert_eq!(script.found(), ["unseen-write"]);
        detail(&script, "/unseen-write").contains("during a kill")
    };
    assert!(names_kill("kill", 1, 1, false));
    assert!(!names_kill("pause", 1, 1, false));
    assert!(!names_kill("kill", 3, 1, false));
    assert!(!names_kill("kill", 1, 0, false));
    assert!(!names_kill("kill", 1, 1, true));
}

#[test]
fn a_wrong_end_names_a_kill_only_if_each_such_transaction_ended_with_one() {
    for (commits, slug) in [(true, "/lost-write"), (false, "/aborted-read")] {
        let names_kill = |kills: &[bool]| {
            let mut script = new();
            for (offset, is_killed) in (0..).zip(kills) {
                let transaction = script.note(1, Op::Begin);
                script.send(Some(transaction), Phase::Ok, Some(offset)).end(transaction, commits, Phase::Ok);
                script.note(0, Op::Fault { what: if *is_killed { "kill" } else { "pause" }.to_owned() });
                script.now += 5 * SECOND;
            }
            let got = if commits { &[] } else { &[(0, 0), (1, 1)][..] };
            detail(script.read(2, got).finish(&[0]), slug).contains("during a kill")
        };
        assert!(names_kill(&[true, true]), "{slug}");
        assert!(!names_kill(&[true, false]), "{slug}");
        assert!(!names_kill(&[false, true]), "{slug}");
    }
}

#[test]
fn a_wrong_copy_names_only_a_kill_that_struck_where_it_goes_wrong() {
    for killed in 0..4 {
        let mut script = new();
        script.write(0).write(1).write(2).read(3, &[(0, 0), (1, 1), (2, 2)]);
        for (offset, input) in (0..).zip([0, 1, 1, 2]) {
            let transaction = script.note(3, Op::Begin);
            let (at, _) = script.start(3, COPY, 1, Some(transaction), vec![(input, 1)]);
            script.done(at, Phase::Ok, Some(offset));
            script.end(transaction, true, Phase::Ok);
            script.note(0, Op::Fault { what: if offset == killed { "kill" } else { "pause" }.to_owned() });
            script.now += 5 * SECOND;
        }
        script.read_in(None, COPY, (0, 4), &[(0, 3), (1, 4), (2, 5), (3, 6)]).finish(&[0, COPY]);
        assert_eq!(detail(&script, "/wrong-copy").contains("during a kill"), matches!(killed, 1 | 2), "{killed}");
    }
}

#[test]
fn work_that_never_succeeded_names_its_last_different_errors() {
    let mut script = new();
    for what in ["loading", "join", "fetch", "leave", "fetch", "leave"] {
        script.note(6, Op::Trouble { part: Part::Groups, what: what.to_owned(), kind: None });
    }
    script.finish(&[0, 1, COPY]);
    assert_eq!(
        detail(&script, "/changed-offset"),
        "no committed offset was read back: leave (before that: join, then fetch)"
    );
}

#[test]
fn a_weak_setting_excuses_a_loss_and_a_cut_history_passes_nothing() {
    let mut script = new();
    script.write(0).write(1).read(2, &[(1, 1)]).finish(&[0]);
    let lost = |text: &str| {
        judged(text).unwrap().outcomes.into_iter().find(|outcome| outcome.case.ends_with("/lost-write")).unwrap()
    };
    let text = script.text(&head());
    let story = lost(&text).story.unwrap().operations.into_iter().map(|operation| operation.what).collect::<Vec<_>>();
    assert_eq!(story[0], "sends value 0 to a");
    assert!(
        story[1].ends_with("succeeded at offset 0")
            && story[2].starts_with("reads a from offset 0 to 2, and gets value 1 at"),
        "{story:?}"
    );
    assert_eq!(lost(&text).verdict, Verdict::Fail);
    assert_eq!(
        lost(&script.text(&Head { weakened_by: Some("acks 1".to_owned()), ..head() })).verdict,
        Verdict::Differs
    );
    let cut = judged(&text[..text.len() - 9]).unwrap();
    assert!(cut.run.partial && cut.outcomes.iter().all(|outcome| outcome.verdict != Verdict::Pass));
    assert_eq!(lost(&text[..text.len() - 9]).verdict, Verdict::Fail);
}

#[test]
fn a_broken_history_is_an_error_with_its_line() {
    let text = new().write(0).write(1).read(2, &[(0, 0), (1, 1)]).text(&head());
    for (from, to, what) in [
        ("\"first\":1", "\"first\":7", "line 4: the next value is 1"),
        ("\"count\":1", "\"count\":4000000000", "line 2: a batch has"),
        ("\"partition\":0", "\"partition\":9", "line 2: the first line has no partition 9"),
        ("\"of\":1", "\"of\":9", "line 3: no open operation"),
        ("\"at\":3", "\"at\":1", "line 4: the time 1"),
        ("\"format\":3", "\"format\":99", "upgrade"),
        ("\"repeat\"", "\"other\"", "line 1: not the start of a history"),
    ] {
        let error = judged(&text.replacen(from, to, 1)).unwrap_err().to_string();
        assert!(error.contains(what), "{error}");
    }
    assert!(judged(&format!("\u{feff}{}", text.replace('\n', "\r\n"))).is_ok());
}

/// A batch in a log, or a marker if it has no values.
#[derive(Clone, Copy, Debug)]
struct Stored {
    offset: i64,
    first: Value,
    count: u32,
    epoch: i32,
    transaction: Option<Time>,
}

/// A correct broker, whose responses get lost and whose requests arrive late.
#[derive(Default)]
struct Simulation {
    script: Script,
    logs: [Vec<Stored>; 3],
    epoch: i32,
    /// Sends and offsets that are still on their way.
    late_sends: Vec<(Place, Value, u32)>,
    late_offsets: Vec<i64>,
    open: BTreeMap<Process, Time>,
    committed: BTreeSet<Time>,
    positions: BTreeMap<(Process, Place), i64>,
    offset: Option<i64>,
    since: Time,
    copied: i64,
}

impl Simulation {
    fn append(&mut self, partition: Place, first: Value, count: u32, transaction: Option<Time>) -> i64 {
        let log = &mut self.logs[usize::from(partition)];
        let offset = log.last().map_or(0, |last| last.offset + i64::from(last.count.max(1)));
        log.push(Stored { offset, first, count, epoch: self.epoch, transaction });
        offset
    }

    fn send(&mut self, process: Process, partition: Place, count: u32, luck: u8) {
        let transaction = self.open.get(&process).copied();
        let (at, first) = self.script.start(process, partition, count, transaction, Vec::new());
        let offset = (luck < 6).then(|| self.append(partition, first, count, transaction));
        if luck == 0 {
            self.read(7, partition, None, 2);
        } else if luck == 6 && transaction.is_none() {
            self.late_sends.push((partition, first, count));
        }
        let phase =
            [Phase::Ok, Phase::Ok, Phase::Ok, Phase::Ok, Phase::Ok, Phase::Unknown, Phase::Unknown, Phase::Failed]
                [usize::from(luck)];
        self.script.done(at, phase, offset.filter(|_| luck < 4));
    }

    /// Returns whether the transaction committed.
    fn end(&mut self, process: Process, luck: u8) -> bool {
        let Some(transaction) = self.open.remove(&process) else { return false };
        let (asks, commits, phase) = match luck {
            0..3 => (true, true, Phase::Ok),
            3 | 4 => (true, luck == 3, Phase::Unknown),
            5 => (true, false, Phase::Failed),
            _ => (false, false, if luck == 6 { Phase::Ok } else { Phase::Unknown }),
        };
        self.script.end(transaction, asks, phase);
        self.committed.extend(commits.then_some(transaction));
        (0..3).for_each(|partition| _ = self.append(partition, 0, 0, None));
        commits
    }

    fn read(&mut self, process: Process, partition: Place, seek: Option<i64>, batches: usize) -> (Vec<Span>, i64) {
        let from = seek.or(self.positions.get(&(process, partition)).copied()).unwrap_or(0);
        let is_stable =
            |stored: &&Stored| stored.transaction.is_none_or(|one| !self.open.values().any(|open| *open == one));
        let (mut next, mut spans) = (from, Vec::new());
        let stable = self.logs[usize::from(partition)].iter().take_while(is_stable);
        for stored in stable.filter(|stored| stored.offset + i64::from(stored.count.max(1)) > from).take(batches) {
            let before = (from - stored.offset).max(0);
            if stored.count > 0 && stored.transaction.is_none_or(|one| self.committed.contains(&one)) {
                spans.push(Span(
                    stored.offset + before,
                    stored.first + before as u64,
                    stored.count - before as u32,
                    stored.epoch,
                    String::new(),
                ));
            }
            next = stored.offset + i64::from(stored.count.max(1));
        }
        self.positions.insert((process, partition), next);
        let transaction = self.open.get(&process).copied();
        self.script
            .note(process, Op::Read { partition, from, next, seek: seek.is_some(), transaction, spans: spans.clone() });
        (spans, next)
    }

    fn copy(&mut self, luck: u8) {
        let (spans, next) = self.read(9, 0, Some(self.copied), 2);
        let (copies, count) =
            (Vec::from_iter(spans.iter().map(|span| (span.1, span.2))), spans.iter().map(|span| span.2).sum());
        let transaction = self.script.note(9, Op::Begin);
        self.open.insert(9, transaction);
        if count > 0 {
            let (at, first) = self.script.start(9, COPY, count, Some(transaction), copies);
            let offset = self.append(COPY, first, count, Some(transaction));
            self.script.done(at, Phase::Ok, Some(offset));
        }
        let at = self
            .script
            .note(9, Op::SetOffset { group: Part::Copy, partition: 0, offset: next, transaction: Some(transaction) });
        self.script.done(at, Phase::Ok, None);
        if self.end(9, luck) {
            self.copied = next;
            self.script.note(9, Op::GotOffset { group: Part::Copy, partition: 0, offset: next, since: at });
        }
    }

    fn step(&mut self, (kind, who, size, luck): (u8, u8, u8, u8)) {
        let (partition, process) = (Place::from(size % 2), Process::from(who));
        match kind {
            0..4 => self.send(process, partition, 1 + u32::from(size / 2), luck),
            4 if process > 2 && !self.open.contains_key(&process) => {
                self.open.insert(process, self.script.note(process, Op::Begin));
            }
            4 => drop(self.end(process, luck)),
            5 | 6 => drop(self.read(process, partition, (luck == 0).then_some(i64::from(size) * 3), luck.into())),
            7 => self
                .late_sends
                .pop()
                .into_iter()
                .for_each(|(partition, first, count)| _ = self.append(partition, first, count, None)),
            8 => self.copy(luck),
            9 => {
                let (offset, phase) = (
                    i64::from(size),
                    [Phase::Ok, Phase::Unknown, Phase::Unknown, Phase::Failed][usize::from(luck % 4)],
                );
                let at = self.script.set_offset(offset, phase);
                self.since = if phase == Phase::Ok { at } else { self.since };
                self.offset = (luck % 4 < 2).then_some(offset).or(self.offset);
                self.late_offsets.extend((luck % 4 == 2).then_some(offset));
            }
            10 => drop(self.script.got_offset(self.offset.unwrap_or(-1), self.since)),
            _ => (self.epoch, self.offset) = (self.epoch + 1, self.late_offsets.pop().or(self.offset)),
        }
    }
}

fn legal(steps: Vec<(u8, u8, u8, u8)>) -> Vec<Event> {
    let mut simulation = Simulation::default();
    steps.into_iter().for_each(|step| simulation.step(step));
    (3..=4).for_each(|process| _ = simulation.end(process, 7));
    (0..3).for_each(|partition| _ = simulation.read(8, partition, Some(0), usize::MAX));
    simulation.script.finish(&[0, 1, COPY]);
    simulation.script.events
}

fn steps() -> impl Strategy<Value = Vec<(u8, u8, u8, u8)>> {
    prop::collection::vec((0..12_u8, 1..=4_u8, 0..8_u8, 0..8_u8), 0..200)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 500, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn a_legal_history_has_no_anomaly_wherever_it_ends(steps in steps(), end: prop::sample::Index) {
        let events = legal(steps);
        prop_assert_eq!(found(&events), NONE);
        prop_assert_eq!(found(&events[..end.index(events.len())]), NONE);
    }

    #[test]
    fn no_acknowledged_record_vanishes_unnoticed(steps in steps(), which: prop::sample::Index) {
        let mut events = legal(steps);
        let is_acknowledged = |at: Time| events.iter().any(|event| matches!(event.op, Op::Done { of, phase: Phase::Ok, .. } if of == at));
        let plain = Vec::from_iter(events.iter().filter_map(|event| match event.op {
            Op::Send { first, count, transaction: None, .. } if is_acknowledged(event.at) => Some(first..first + Value::from(count)),
            _ => None,
        }));
        if let Some(lost) = plain.get(which.index(plain.len().max(1))) {
            for event in &mut events {
                if let Op::Read { spans, .. } = &mut event.op {
                    spans.retain(|span| !lost.contains(&span.1));
                }
            }
            prop_assert!(found(&events).contains(&"lost-write"));
        }
    }

    #[test]
    fn no_offset_or_value_makes_a_checker_panic(steps in steps(), wild in prop::collection::vec((any::<prop::sample::Index>(), prop::sample::select(&[i64::MIN, -1, 0, 3, i64::MAX][..])), 1..20)) {
        let mut script = Script { events: legal(steps), ..new() };
        for (place, number) in wild {
            match &mut place.get_mut(&mut script.events).op {
                Op::Done { offset, .. } => *offset = Some(number),
                Op::Read { from, spans, .. } if spans.is_empty() => *from = number,
                Op::Read { spans, .. } if spans.len() == 1 => spans[0].0 = number,
                Op::Read { next, spans, .. } => (*next, spans[0].1) = (number, number as u64),
                _ => {}
            }
        }
        prop_assert_eq!(judged(&script.text(&head())).unwrap().outcomes.len(), super::broker_ids().count());
    }
}
