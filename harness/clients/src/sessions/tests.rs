use std::collections::BTreeSet;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use codec::ErrorCode;
use messages::owned::{FetchRequest, HeartbeatRequest, Request as _};
use serde_json::json;

use super::fault::{Effect, Fault};
use super::plan::{Due, Who};
use super::record::{Event, Ran, Record, Sent};
use super::watch::Watch;
use super::*;
use crate::server::Hook as _;
use crate::server::model::{Call, Change, Model, Standing, Stored};
use base::driver::consent::Consent;
use base::driver::group::Member;
use base::driver::{Driver, Node, admin, consumer};
use base::judge::outcome_of;
use base::peer::Answer;
use base::peer::session::{Feature, Polled, value_of};
use base::rows::{Class, Level, Op, Verdict};

#[test]
fn each_case_has_its_own_id_a_sentence_and_a_source() {
    for case in all() {
        let lints = lint::check(definitions::bundled(), case);
        assert_eq!(lints, [], "{}", case.head.slug);
    }
    assert_eq!(BTreeSet::from_iter(checks().map(|(case, version)| case.head.id(version))).len(), checks().count());
}

#[test]
fn the_guide_is_cited_only_for_what_it_says() {
    for request in errors::table() {
        for row in request.errors.iter().filter(|row| row.cite.is_none()) {
            let is_right = match row.client {
                Due::Retry | Due::Refresh => row.code.is_retriable(),
                Due::Report | Due::Abort | Due::Rejoin => !row.code.is_retriable(),
                Due::Either => true,
            };
            assert!(is_right, "{} {:?}", request.api, row.code.name());
        }
        let codes: BTreeSet<ErrorCode> = request.errors.iter().map(|row| row.code).collect();
        assert_eq!(codes.len(), request.errors.len(), "{}", request.api);
        assert!(!request.listed_in.is_empty(), "{}", request.api);
        for name in request.never.keys() {
            assert!(errors::named(name).is_some_and(|code| !codes.contains(&code)), "{} {name}", request.api);
        }
    }
}

/// A Fetch request that the model holds for ten seconds.
fn idle_fetch(model: &mut Model) -> (Call, FetchRequest) {
    let call = Call::new(FetchRequest::API, FetchRequest::KEY, ApiVersion(11), 1);
    (call, model.idle_fetch(10_000))
}

#[test]
fn a_fetch_hardly_waits_while_the_last_client_closes() {
    let (watch, mut model) = (Watch::new("t", &Plan::default()), Model::new([].into(), vec![1]));
    let waits = [false, true].map(|is_closing| {
        let (mut call, fetch) = idle_fetch(&mut model);
        watch.seen().is_closing = is_closing;
        watch.answer(&mut model, &mut call, &fetch);
        call.waits.as_millis()
    });
    assert_eq!(waits, [500, 20]);
}

#[test]
fn only_a_flood_of_requests_is_slowed_down() {
    let (watch, mut model) = (Watch::new("t", &Plan::default()), Model::new([].into(), vec![1]));
    let (call, _) = idle_fetch(&mut model);
    let first_delayed = (1..1_000).find(|_| {
        watch.reply(&mut model, &call);
        watch.delivery(&call).is_some_and(|reply| reply.delay_ms > 0)
    });
    assert_eq!(first_delayed, Some(401));
}

#[test]
fn only_the_next_request_of_the_struck_api_is_held() {
    let delays = |holds_next| {
        let fault = Fault { skip: 1, ..Fault::new(FetchRequest::API, Effect::Close) };
        let faults = if holds_next { fault.then_late() } else { vec![fault] };
        let (watch, mut model) = (Watch::new("t", &Plan { faults, ..Plan::default() }), Model::new([].into(), vec![1]));
        watch.seen().schedule.arm();
        let apis = [FetchRequest::API, FetchRequest::API, "Metadata", FetchRequest::API, FetchRequest::API];
        let delay = |(number, api)| {
            let (call, fetch) = idle_fetch(&mut model);
            let mut call = Call { api, number, ..call };
            watch.answer(&mut model, &mut call, &fetch);
            watch.delivery(&call).map(|reply| reply.delay_ms)
        };
        Vec::from_iter((0..).zip(apis).map(delay))
    };
    assert_eq!(delays(true), [None, Some(0), None, Some(1_200), None]);
    assert_eq!(delays(false), [None, Some(0), None, None, None]);
}

#[test]
fn an_error_on_a_retry_waits_for_the_node_that_lost_the_response() {
    let faults = Fault::new(HeartbeatRequest::API, Effect::Error(30)).on_retry();
    let (watch, mut model) = (Watch::new("t", &Plan { faults, ..Plan::default() }), Model::new([].into(), vec![1, 2]));
    watch.seen().schedule.arm();
    for (number, node) in (0..).zip([1, 2, 1, 1]) {
        let mut call = Call { number, ..Call::new(HeartbeatRequest::API, HeartbeatRequest::KEY, ApiVersion(4), node) };
        watch.answer(&mut model, &mut call, &HeartbeatRequest::default());
    }
    assert_eq!(
        Vec::from_iter(watch.seen().events.iter().map(Event::told)),
        [
            "FAULT at node 1: Heartbeat is applied, and meets a closed connection",
            "FAULT at node 1: Heartbeat gets GROUP_AUTHORIZATION_FAILED"
        ]
    );
}

#[test]
fn a_client_gets_less_time_only_below_the_version_that_is_judged() {
    // Fetch version 4 without a client id, a wait or a topic.
    const FETCH: &[u8] =
        b"\0\0\0\x1f\0\x01\0\x04\0\0\0\x07\xff\xff\xff\xff\xff\xff\0\0\0\0\0\0\0\0\0\0\0\x09\0\0\0\0\0";
    let abilities = Abilities { features: [Feature::Consumer].into(), ..Abilities::default() };
    let time_for_a_poll = |id: &str| {
        let (case, version) = checks().find(|(case, version)| case.head.id(*version) == id).unwrap();
        let mut time = None;
        run(case, version, &abilities, &mut |message, limit| {
            if let Some(nodes) = message["bootstrap"].as_str() {
                let mut node = TcpStream::connect(nodes.split(',').next().unwrap()).unwrap();
                node.write_all(FETCH).unwrap();
                node.read_exact(&mut [0; 4]).unwrap();
            } else if message["op"] == "poll" {
                time = Some(limit.as_secs());
                return Answer::Hung(limit);
            }
            Answer::Line(json!({ "value": {} }))
        });
        time.unwrap()
    };
    let ids = ["v4/session-consumer", "v5/session-consumer", "v18/session-consumer-closed"];
    assert_eq!(ids.map(|id| time_for_a_poll(&format!("client/fetch/{id}"))), [15, 2, 15]);
}

/// Returns our own client for the cluster that an `open` names.
fn driver_of(message: &serde_json::Value) -> Driver {
    let address = message["bootstrap"].as_str().unwrap().split(',').next().unwrap().parse().unwrap();
    Driver::new(vec![Node::new(vec![address], Default::default(), Consent::ALL.into())])
}

/// Returns our own client as the member that an `open` asks for.
fn opened(message: &serde_json::Value) -> (Driver, Member) {
    let name = message["group"].as_str().unwrap();
    (driver_of(message), Member::new(name, vec![name.to_owned()]))
}

#[test]
fn a_member_that_keeps_its_position_in_a_rebalance_gets_something_to_commit() {
    let steps = vec![Step::Append, Step::Open(Who::Consumer), Step::Settle];
    let plan = Plan { steps, partitions: 1, committed: [].into(), ..works::Work::Group.blank() };
    let abilities = Abilities { features: plan.needs.clone(), ..Abilities::default() };
    let case = About::new("Heartbeat", "").case(("settles", ""), String::new(), plan);
    let (mut client, mut position, mut uncommitted) = (None, 0, None);
    let record = run(&case, ApiVersion(4), &abilities, &mut |message, _| {
        let (driver, member) = client.get_or_insert_with(|| opened(&message));
        let partition = &admin::partitions(driver, &[&member.group]).unwrap()[0];
        let mut value = json!({});
        if message["op"] == "open" {
            member.join(driver).unwrap();
        } else if message["op"] == "poll" {
            let end = admin::end_offset(driver, partition).unwrap();
            value["Records"] = (position..end).map(|offset| json!({ "Partition": 0, "Offset": offset })).collect();
            if position == 0 {
                value["Rebalances"] =
                    json!([{ "revoked": [{ "Partition": 0 }] }, { "assigned": [{ "Partition": 0 }] }]);
            } else if position < end {
                uncommitted = Some(end);
            }
            position = end;
        } else if let Some(offset) = uncommitted.take() {
            member.commit(driver, &[(partition, offset)]).unwrap();
        }
        Answer::Line(json!({ "value": value }))
    });
    let Record::Ran(Ran { events, .. }) = record else { panic!("the case did not run") };
    assert!(!events.iter().any(|event| matches!(event, Event::Stalled(_))));
    let committed = events.iter().rev().find(|event| matches!(event, Event::Committed(_)));
    assert_eq!(committed.unwrap().told(), "the group's offsets are {0: 6}");
}

#[test]
fn a_member_that_is_away_when_the_watch_starts_is_watched_once_it_is_back() {
    let plan = Plan { steps: vec![Step::Open(Who::Consumer), Step::Stay(300)], ..works::Work::Group.blank() };
    let abilities = Abilities { features: plan.needs.clone(), ..Abilities::default() };
    let case = About::new("Heartbeat", "").case(("stays", ""), String::new(), plan);
    // The member leaves at its first poll. After two seconds, it joins in each of so many polls.
    let detail = |mut joins: u32| {
        let (mut client, mut left) = (None, None::<Instant>);
        let record = run(&case, ApiVersion(4), &abilities, &mut |message, _| {
            let (driver, member) = client.get_or_insert_with(|| opened(&message));
            match left {
                None if message["op"] == "open" => member.join(driver).unwrap(),
                None => {
                    admin::remove_member(driver, &member.group, &member.id).unwrap();
                    (member.id, left) = (String::new(), Some(Instant::now()));
                }
                Some(left) if joins > 0 && left.elapsed() > Duration::from_secs(2) => {
                    member.join(driver).unwrap();
                    joins -= 1;
                }
                Some(_) => {}
            }
            Answer::Line(json!({ "value": { "Records": [] } }))
        });
        judge(&case, ApiVersion(4), &record).detail
    };
    assert_eq!(detail(1), None);
    assert_eq!(detail(2).unwrap(), "a member leaves or joins its group again without a cause");
}

/// Judges these events as those of a case with a fault.
fn detail_of(events: Vec<Event>) -> String {
    let case = all().iter().find(|case| case.head.api == "Metadata" && case.head.slug == "session-group-closed");
    judge(case.unwrap(), ApiVersion(13), &Record::Ran(Ran { events, ..Ran::default() })).detail.unwrap()
}

fn strike() -> Event {
    Event::Struck { node: 1, fault: 0, what: String::new(), body: None }
}

#[test]
fn a_stall_before_the_fault_is_not_put_down_to_it() {
    let stall = || Event::Stalled("it stalls".to_owned());
    assert_eq!(detail_of(vec![strike(), stall()]), "it stalls");
    assert_eq!(detail_of(vec![stall(), strike()]), "it stalls, before the fault of this case");
    assert_eq!(detail_of(vec![stall()]), "it stalls, before the fault of this case");
}

#[test]
fn a_client_that_asks_for_a_retry_has_not_given_up() {
    let details = [true, false].map(|retriable| {
        let failure = value_of::<()>(Answer::Line(json!({ "error": "closed", "retriable": retriable }))).err();
        detail_of(vec![strike(), Event::Call { who: Who::Consumer, op: "subscribe".to_owned(), failure }])
    });
    assert_eq!(details, ["subscribe still asks for a retry after 15 s", "the client gives up in subscribe: closed"]);
}

#[test]
fn a_consumer_whose_polls_keep_failing_has_given_up_and_is_not_stuck() {
    let case = all().iter().find(|case| case.head.api == "Metadata" && case.head.slug == "session-group-closed");
    let failed = |who: Who| {
        let failure = value_of::<()>(Answer::Line(json!({ "error": "the stream has ended" }))).err();
        Event::Call { who, op: "poll".to_owned(), failure }
    };
    let judged = |polls: Vec<(u64, Event)>| {
        let stall = (15_000, Event::Stalled("it stalls".to_owned()));
        let (times, events) = [(0, strike())].into_iter().chain(polls).chain([stall]).unzip();
        let ran = Ran { events, times, stuck: Some("it stalls".to_owned()), ..Ran::default() };
        let judgement = judge(case.unwrap(), ApiVersion(13), &Record::Ran(ran));
        (judgement.level, judgement.detail.unwrap())
    };
    let failing = |who: Who, times: &[u64]| Vec::from_iter(times.iter().map(|time| (*time, failed(who))));
    let gives_up = (Some(Level::Should), "the client gives up in poll: the stream has ended".to_owned());
    for who in [Who::Consumer, Who::Second, Who::Third] {
        assert_eq!(judged(failing(who, &[14_700, 14_900])), gives_up);
    }

    let stuck = (None, "stuck for 60 s on a healthy cluster: it stalls".to_owned());
    // One failure, failures that stop, and failures with empty polls between them.
    for times in [&[14_900][..], &[100, 300], &[9_000, 9_200], &[9_000, 14_900]] {
        assert_eq!(judged(failing(Who::Consumer, times)), stuck, "{times:?}");
    }
    assert_eq!(judged(vec![(14_700, failed(Who::Consumer)), (14_900, failed(Who::Second))]), stuck);
    let mut recovers = failing(Who::Consumer, &[14_500, 14_700]);
    recovers.push((14_900, Event::Polled(Who::Consumer, Polled::default())));
    assert_eq!(judged(recovers), stuck);
}

/// Runs a check with a client that `reply` plays, and returns its verdict and detail at the default level.
fn judged_with(id: &str, reply: &mut dyn FnMut(&serde_json::Value) -> serde_json::Value) -> (Verdict, String) {
    let (case, version) = checks().find(|(case, version)| case.head.id(*version) == id).unwrap();
    let abilities = Abilities { features: case.plan.needs.clone(), ..Abilities::default() };
    let record = run(case, version, &abilities, &mut |message, _| Answer::Line(reply(&message)));
    let subject = case.head.subject(definitions::bundled(), version, Op::Drive);
    let outcome = outcome_of(subject, "p@1", judge(case, version, &record), Level::Must, Duration::ZERO);
    (outcome.verdict, outcome.detail.unwrap_or_default())
}

/// Judges these events as those of a check. The client has sent the requests among them.
fn judged_events(id: &str, events: Vec<Event>) -> base::judge::Judgement {
    let (case, version) = checks().find(|(case, version)| case.head.id(*version) == id).unwrap();
    let sent = |event: &Event| match event {
        Event::Request { api, version, .. } => Some((api.clone(), *version)),
        _ => None,
    };
    judge(
        case,
        version,
        &Record::Ran(Ran { versions: events.iter().filter_map(sent).collect(), events, ..Ran::default() }),
    )
}

fn call_with(op: &str, answer: Answer) -> Event {
    Event::Call { who: Who::Consumer, op: op.to_owned(), failure: value_of::<serde_json::Value>(answer).err() }
}

#[test]
fn a_client_may_refuse_only_an_old_release_and_only_without_guessing_versions() {
    let judged = |check: &str, api: &str, version| {
        let request = Event::Request { api: api.to_owned(), version, node: 1 };
        let refusal = call_with("subscribe", Answer::Line(json!({ "error": "no" })));
        judged_events(&format!("client/offset-commit/{check}"), vec![request, refusal])
    };
    let (old, new) = ("v8/session-group-on-kafka-2-4-1", "v9/session-group-on-kafka-4-0-0");
    assert_eq!(judged(old, "JoinGroup", 6).verdict, Verdict::Unsupported);
    assert_eq!(judged(old, "ApiVersions", 4).verdict, Verdict::Unsupported);
    for (check, api, version) in [(old, "JoinGroup", 7), (old, "OffsetCommit", 8), (new, "JoinGroup", 6)] {
        assert_eq!(judged(check, api, version).class, Some(Class::TooStrict), "{check} {api}");
    }
    let timeline = judged(new, "JoinGroup", 1).got.unwrap().to_string();
    assert!(timeline.contains("it sends JoinGroup v1, and Apache Kafka 4.0.0 has the versions 2-9"), "{timeline}");
}

#[test]
fn only_the_close_has_to_return_while_the_cluster_stays_down() {
    let judged = |changes: &[Change], op: &str| {
        let hang = call_with(op, Answer::Hung(Duration::from_secs(63)));
        let events = [strike()].into_iter().chain(changes.iter().copied().map(Event::Changed)).chain([hang]);
        judged_events("client/fetch/v18/session-consumer-outage-until-close", events.collect())
    };
    assert_eq!(judged(&[Change::StopAll], "poll").verdict, Verdict::Unsupported);
    assert_eq!(judged(&[Change::StopAll, Change::StartAll], "poll").class, Some(Class::NoAnswer));
    assert_eq!(judged(&[Change::StopAll], "close").detail.unwrap(), "close does not return within 63 s");
}

#[test]
fn an_event_of_a_backoff_comes_only_after_the_error_and_only_once() {
    let case = all().iter().find(|case| case.head.slug == "session-consumer-reconnect-backoff-while-connections-close");
    let (watch, mut model) = (Watch::new("t", &case.unwrap().plan), Model::new([].into(), vec![1]));
    watch.seen().schedule.arm();
    let disconnects = [0, 1].map(|number| {
        let (call, fetch) = idle_fetch(&mut model);
        let mut call = Call { number, ..call };
        watch.answer(&mut model, &mut call, &fetch);
        let before = model.is_disconnecting;
        watch.delivered(&mut model, &call);
        (before, std::mem::take(&mut model.is_disconnecting))
    });
    assert_eq!(disconnects, [(false, true), (false, false)]);
}

#[test]
fn a_full_batch_exceeds_the_limits_of_librdkafka() {
    let sent = |limit: &str| {
        let mut values = Vec::new();
        judged_with(&format!("client/produce/v13/session-idempotent-with-{limit}-batches"), &mut |message| {
            let records = message["records"].as_array().into_iter().flatten();
            let lengths = Vec::from_iter(records.map(|record| record["Value"].as_str().map_or(0, str::len)));
            let count = values.last().map_or(0, Vec::len);
            values.push(lengths);
            json!({ "value": { "Sent": vec![json!({}); count] } })
        });
        values.into_iter().max_by_key(Vec::len).unwrap()
    };
    // `batch.size` and `batch.num.messages` in its CONFIGURATION.md.
    assert!(sent("large").iter().sum::<usize>() > 2 * 1_000_000);
    assert!(sent("long").len() > 10_000);
}

#[test]
fn a_client_that_does_nothing_fails_each_kind_of_work() {
    for case in works::cases() {
        let id = case.head.id(case.head.versions.highest().unwrap());
        assert_eq!(judged_with(&id, &mut |_| json!({ "error": "no" })).0, Verdict::Fail, "{id}");
    }
}

#[test]
fn a_call_that_never_returns_fails_only_in_the_longer_try_on_a_healthy_cluster() {
    for (slug, seconds, level) in [("closed", 63, None), ("unanswered", 15, Some(Level::Should))] {
        let id = format!("client/produce/v13/session-producer-{slug}");
        let (case, version) = checks().find(|(case, version)| case.head.id(*version) == id).unwrap();
        let abilities = Abilities { features: case.plan.needs.clone(), ..Abilities::default() };
        let first = run(case, version, &abilities, &mut |_, limit| Answer::Hung(limit));
        assert_eq!(judge(case, version, &first).level, Some(Level::Should));
        let second = run_patiently(case, version, &abilities, &mut |message, limit| {
            assert_eq!((&message["metadata_age_ms"], limit.as_secs()), (&json!(25_000), seconds));
            Answer::Hung(limit)
        });
        assert_eq!(judge(case, version, &second).level, level, "{id}");
    }
}

#[test]
fn a_consumer_that_jumps_to_the_end_has_skipped_and_not_stalled() {
    let mut driver = None;
    let mut position = None;
    let judged = judged_with("client/fetch/v18/session-consumer", &mut |message| {
        let driver = driver.get_or_insert_with(|| driver_of(message));
        let mut records = Vec::new();
        if let Some(topic) = message["partitions"][0]["Topic"].as_str() {
            let partition = admin::partitions(driver, &[topic]).unwrap().remove(0);
            position = Some((admin::end_offset(driver, &partition).unwrap(), partition));
        } else if let Some((offset, partition)) = &mut position {
            let fetched = consumer::fetch(driver, partition, *offset, false).unwrap();
            *offset = fetched.next;
            let text = |bytes: Option<Vec<u8>>| bytes.map(|bytes| String::from_utf8(bytes).unwrap());
            for one in fetched.records {
                records.push(
                    json!({ "Partition": 0, "Offset": one.offset, "Key": text(one.key), "Value": text(one.value) }),
                );
            }
        }
        json!({ "value": { "Records": records } })
    });
    assert_eq!(judged, (Verdict::Fail, "the consumer skips records".to_owned()));
}

#[test]
fn a_failed_commit_may_take_effect_unless_an_abort_succeeds() {
    let case = all().iter().find(|case| case.head.slug == "session-commit").unwrap();
    let call = |op: &str, reply| Event::Call {
        who: Who::Producer,
        op: op.to_owned(),
        failure: value_of::<serde_json::Value>(Answer::Line(reply)).err(),
    };
    let classes = [json!({ "value": {} }), json!({ "error": "no" })].map(|abort| {
        let key = Some("key1".to_owned());
        let events = vec![
            call("begin", json!({ "value": {} })),
            Event::Sent(vec![Sent { partition: Some(0), key: key.clone(), value: None }]),
            Event::Flushed(serde_json::from_value(json!([{ "Partition": 0, "Offset": 0 }])).unwrap()),
            call("commit_transaction", json!({ "error": "no" })),
            call("abort_transaction", abort),
            Event::Committed([].into()),
        ];
        let stored = Stored { offset: 0, key, value: None, is_idempotent: true, standing: Standing::Committed };
        judge(case, ApiVersion(4), &Record::Ran(Ran { events, logs: vec![vec![vec![stored]]], ..Ran::default() })).class
    });
    assert_eq!(classes, [Some(Class::ErrorHidden), Some(Class::TooStrict)]);
}

#[test]
fn a_partitioner_is_named_by_where_its_keys_are() {
    let profile = |home: &dyn Fn(usize, &str) -> u32| {
        let mut partitions = vec![Vec::new(); 7];
        for (number, key) in partitioner::keys().chain(partitioner::keys()).enumerate() {
            let at = home(number, &key) as usize % 7;
            let standing = Standing::Committed;
            partitions[at].push(Stored { offset: 0, key: Some(key), value: None, is_idempotent: false, standing });
        }
        partitioner::profile(&partitions)
    };
    assert_eq!(
        profile(&|_, key| crc32fast::hash(key.as_bytes())),
        json!({ "partitioner": "CRC32", "agrees_with_java": false })
    );
    assert_eq!(profile(&|_, key| key.len() as u32)["partitioner"], "another hash");
    assert_eq!(profile(&|number, _| number as u32)["partitioner"], "ignores the key");
}

#[test]
fn murmur2_has_the_values_of_the_java_client() {
    // From Utils.murmur2 of kafka-clients 4.4.0.
    for (key, hash) in [
        ("", 275646681),
        ("a", -1563381124),
        ("ab", 316155434),
        ("kafka-7", -686822058),
        ("four", 299630654),
        ("gr\u{f6}\u{df}e", 588164084),
    ] {
        assert_eq!(partitioner::murmur2(key.as_bytes()).cast_signed(), hash, "{key}");
    }
}
