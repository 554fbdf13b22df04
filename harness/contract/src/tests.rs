use std::collections::BTreeSet;

use codec::{AbsentFields, ApiVersion, Element, Layout, MessageKind, StructValue, Value, WireType, encode_frame};
use records::{OwnedBatch, OwnedRecord};
use serde_json::{Value as Json, json};

use super::*;
use crate::notes::NOTES;
use base::case::ledger;
use base::pattern::matches;

/// The APIs of the profile `core`.
const CORE: &str = "ApiVersions CreateTopics Metadata Produce InitProducerId Fetch ListOffsets OffsetForLeaderEpoch \
                    FindCoordinator JoinGroup SyncGroup Heartbeat LeaveGroup OffsetCommit OffsetFetch";

/// The fields that no recording has in some place, and why. The last says whether that is only so beside an error.
const UNRECORDED: [(&str, &str, bool); 5] = [
    ("InitProducerId.OngoingTxn*", "No release offers their version.", false),
    ("Metadata.*", "Only a proxy gives an error to the whole request.", true),
    ("FindCoordinator.Coordinators.*", "No case gets an error from version 4 on.", true),
    ("ListOffsets.*.OldStyleOffsets*", "No case gets an error at version 0.", true),
    ("Fetch.SessionId", "Only a fetch within a session gets an error of the whole request.", true),
];

fn frame(api: &str, kind: MessageKind, version: i16, body: impl FnOnce(&Layout) -> Value) -> Vec<u8> {
    let spec = definitions::bundled().api(api, kind).unwrap();
    let layout = definitions::bundled().frame_layout(spec, ApiVersion(version)).unwrap();
    let header = match kind {
        MessageKind::Request => json!({ "RequestApiKey": spec.api_key.unwrap().0, "RequestApiVersion": version }),
        _ => json!({}),
    };
    encode_frame(&layout, &of_json(&layout.header, &header), &body(&layout.body)).unwrap()
}

fn of_json(layout: &Layout, json: &Json) -> Value {
    Value::from_json(layout, json, AbsentFields::Drop).unwrap()
}

fn exchange(api: &str, version: i16, request: Json, response: Json) -> [Vec<u8>; 2] {
    [(MessageKind::Request, request), (MessageKind::Response, response)]
        .map(|(kind, body)| frame(api, kind, version, |layout| of_json(layout, &body)))
}

fn fetch(version: i16, isolation: i64, partition: Json) -> [Vec<u8>; 2] {
    exchange(
        "Fetch",
        version,
        json!({ "IsolationLevel": isolation }),
        json!({ "Responses": [{ "Partitions": [partition] }] }),
    )
}

fn deviations(answers: &Answers, [request, response]: &[Vec<u8>; 2]) -> Vec<Deviation> {
    let found = with_exchange(request, response, |exchange, _, frame| answers.compare(exchange, frame.body().value()));
    found.unwrap().into_iter().map(|found| found.deviation).collect()
}

fn told(answers: &Answers, frames: &[Vec<u8>; 2]) -> Vec<String> {
    deviations(answers, frames).iter().map(Deviation::to_string).collect()
}

/// The answers of a broker that has given each of these responses so many times.
fn learned(all: &[(usize, [Vec<u8>; 2])]) -> Answers {
    let mut learner = Learner::default();
    for (times, [request, response]) in all {
        (0..*times).for_each(|_| learner.hear(request, response));
    }
    Answers::parse(&learner.text()).unwrap()
}

#[test]
fn a_place_has_the_error_beside_it_and_what_the_request_asked() {
    let ending = |error: i16, end: i64| fetch(12, 0, json!({ "ErrorCode": error, "HighWatermark": end }));
    let aborting = |isolation, aborted: Json| fetch(12, isolation, json!({ "AbortedTransactions": aborted }));
    let answers = learned(&[
        (1, ending(0, 5)),
        (20, ending(1, -1)),
        (1, ending(3, 5)),
        (1, aborting(1, json!([{ "ProducerId": 1 }]))),
    ]);
    assert_eq!(told(&answers, &ending(0, 9)), [""; 0]);
    assert_eq!(told(&answers, &ending(0, -1)), ["HighWatermark in Fetch is -1"]);
    assert_eq!(told(&answers, &ending(1, 9)), ["HighWatermark in Fetch is positive beside OFFSET_OUT_OF_RANGE"]);
    // A rare error, and one that never came, may have what came beside any.
    assert_eq!([told(&answers, &ending(3, -1)), told(&answers, &ending(6, 9))], [[""; 0]; 2]);
    assert_eq!(told(&answers, &ending(2, -1)), ["ErrorCode in Fetch is 2"]);
    assert_eq!(told(&answers, &aborting(1, json!([{ "ProducerId": 9 }]))), [""; 0]);
    assert_eq!(told(&answers, &aborting(0, json!([{ "ProducerId": 9 }]))), ["AbortedTransactions in Fetch is filled"]);
}

#[test]
fn versions_differ_only_with_enough_evidence() {
    let ending = |version, end: i64| fetch(version, 0, json!({ "LastStableOffset": end }));
    for (times, count) in [(19, 0), (20, 1)] {
        let answers = learned(&[(times, ending(5, -1)), (times, ending(9, 3))]);
        assert_eq!([ending(4, 3), ending(12, -1)].map(|frames| deviations(&answers, &frames).len()), [count; 2]);
    }
}

#[test]
fn a_value_that_kafka_only_repeats_has_to_be_that_of_the_request() {
    let sync = |asked: &str, named: &str| {
        exchange("SyncGroup", 5, json!({ "ProtocolName": asked }), json!({ "ProtocolName": named }))
    };
    let answers = learned(&[(1, sync("range", "range"))]);
    assert_eq!(told(&answers, &sync("sticky", "sticky")), [""; 0]);
    assert_eq!(told(&answers, &sync("sticky", "range")), ["ProtocolName in SyncGroup is filled"]);
}

#[test]
fn the_order_of_a_list_is_a_place() {
    let aborting = |offsets: [i64; 2]| {
        let aborted = offsets.map(|offset| json!({ "FirstOffset": offset }));
        fetch(12, 1, json!({ "AbortedTransactions": aborted }))
    };
    let answers = learned(&[(1, aborting([1, 2]))]);
    assert_eq!(told(&answers, &aborting([3, 9])), [""; 0]);
    assert_eq!(told(&answers, &aborting([9, 3])), ["AbortedTransactions.IsSorted in Fetch is false"]);
    let unsorted = deviations(&answers, &aborting([9, 3]));
    let [request, mut response] = aborting([3, 9]);
    Showing::of(unsorted).change(&request, &mut response);
    assert_eq!(response, aborting([9, 3])[1]);
}

#[test]
fn a_code_is_compared_with_those_of_its_step() {
    let heartbeat = |code: i16| exchange("Heartbeat", 3, json!({}), json!({ "ErrorCode": code }));
    let mut learned = Codes::default();
    for (step, code) in [(0, 0), (1, 25), (2, 0), (2, 27)] {
        let [request, response] = heartbeat(code);
        learned.hear(step, &request, &response);
    }
    assert_eq!(learned.to_string(), " 2:25 3:0,27");
    let codes = Codes::parse(&learned.to_string()).unwrap();
    let told = |step: usize, code: i16| {
        let [request, response] = heartbeat(code);
        let found = codes.compare(step, &request, &response, |code| code == 82)?;
        assert_eq!(Deviation::of_row(&found.for_row()).as_ref(), Some(&found.deviation));
        Some(found.deviation.to_string())
    };
    assert_eq!(told(1, -1).unwrap(), "ErrorCode in Heartbeat is UNKNOWN_SERVER_ERROR in place of UNKNOWN_MEMBER_ID");
    assert_eq!([told(0, 25), told(2, 25)].map(Option::unwrap), ["ErrorCode in Heartbeat is 25"; 2]);
    // A coordinator may be loading at any step, and the case itself allows 82.
    assert_eq!([told(0, 0), told(1, 25), told(2, 27), told(1, 14), told(1, 82)], [const { None }; 5]);
}

#[test]
fn each_line_of_the_codes_is_about_a_case() {
    for case in Codes::cases() {
        assert!(
            Codes::of(case).is_some() && ledger::entry(&format!("broker/{case}")).is_some_and(|entry| entry.is_live()),
            "{case}"
        );
    }
}

#[test]
fn a_choice_is_a_ruling() {
    let field = "Fetch.Responses.Partitions.ErrorCode".to_owned();
    let instead_of =
        |error| Trials::default().ruling(&Deviation { field: field.clone(), error, class: Class::Exactly(6) });
    assert!(matches!(instead_of(3), Ruling::May(why) if why.contains("asks for metadata")));
    assert_eq!(instead_of(1), Ruling::Untried);
}

#[test]
fn no_trial_forbids_a_choice() {
    for (deviation, ..) in
        Trials::bundled().fates().filter(|(one, ..)| choices().iter().any(|choice| choice.covers(one)))
    {
        assert!(!matches!(Trials::bundled().ruling(deviation), Ruling::MustNot(_)), "{deviation}");
    }
}

fn marker() -> Vec<u8> {
    let record = OwnedRecord { key: Some(vec![0, 0, 0, 1]), value: Some(vec![0; 6]), ..OwnedRecord::default() };
    let plain = OwnedBatch { partition_leader_epoch: 0, ..OwnedBatch::new(vec![record]) };
    OwnedBatch { is_control: true, is_transactional: true, producer_id: 4, producer_epoch: 0, ..plain }
        .encode()
        .unwrap()
}

#[test]
fn records_that_are_cut_or_damaged_have_no_places() {
    let lengths = [[0xff; 4], [0x7f; 4], [0; 4], [0, 0, 0, 5]].map(|length| [&[0; 8][..], &length, &[2; 5]].concat());
    let answers = learned(&[(1, fetch(12, 0, json!({ "Records": { "hex": codec::hex(&marker()) } })))]);
    for bytes in (1..marker().len()).map(|end| marker()[..end].to_vec()).chain(lengths) {
        let frames = fetch(12, 0, json!({ "Records": { "hex": codec::hex(&bytes) } }));
        assert!(deviations(&answers, &frames).iter().all(|one| !one.field.contains("Marker")), "{bytes:?}");
    }
}

/// A struct with one element in each list. Its error codes are `error` at the depth `failing`, and else 0.
fn filled(layout: &Layout, id: u16, failing: usize, error: i16) -> Value {
    let inner = |id| filled(layout, id, failing.wrapping_sub(1), error);
    let of_field = |field: &codec::Field| match field.wire {
        _ if &*field.name == "ErrorCode" && failing == 0 => Value::Integer(error.into()),
        WireType::Struct { id, .. } => inner(id),
        WireType::Array { element: Element::Struct(id), .. } => Value::Array(vec![inner(id)]),
        WireType::Array { element: Element::Fixed(_), .. } => Value::Array(vec![Value::Integer(1)]),
        WireType::Bytes { records: true, .. } => Value::Bytes(marker()),
        _ => field.default.clone(),
    };
    let structure = layout.structure(id);
    let fields = structure.fields.iter().chain(&structure.tagged).map(|number| layout.field(*number));
    Value::Struct(StructValue {
        fields: fields.map(|field| (field.name.clone(), of_field(field))).collect(),
        tags: Vec::new(),
    })
}

/// Responses of each version of these APIs, without an error and with one at each depth.
fn filled_exchanges<'a>(apis: impl Iterator<Item = &'a str>) -> impl Iterator<Item = [Vec<u8>; 2]> {
    apis.flat_map(|api| {
        let versions = definitions::bundled().api(api, MessageKind::Response).unwrap().valid_versions;
        let shapes = versions.iter().flat_map(|version| [0, 1, 2, 3, 9].map(|failing| (version.0, failing)));
        shapes.map(move |(version, failing)| {
            let request = frame(api, MessageKind::Request, version, |layout| of_json(layout, &json!({})));
            [request, frame(api, MessageKind::Response, version, |layout| filled(layout, 0, failing, 29))]
        })
    })
}

/// Returns the response as the visits leave it.
fn walk(request: &[u8], response: &[u8], visit: place::Visit) -> Vec<u8> {
    let changed = with_exchange(request, response, |exchange, layout, frame| {
        let mut body = frame.body().value();
        exchange.walk(&mut body, visit);
        encode_frame(layout, &frame.header().value(), &body).unwrap()
    });
    changed.unwrap()
}

#[test]
fn a_trial_takes_no_content_away_and_names_no_other_address() {
    let shown = |frames: [Vec<u8>; 2]| {
        let ([request, mut response], showing) = (frames, Showing::of([in_records(Class::Null)]));
        showing.change(&request, &mut response);
        deviations(Answers::bundled(), &[request, response]).contains(&in_records(Class::Null))
    };
    assert!(shown(fetch(12, 0, json!({ "ErrorCode": 1, "Records": { "hex": "" } }))));
    assert!(!shown(fetch(12, 0, json!({ "ErrorCode": 1, "Records": { "hex": "00" } }))));
    let nothing = Showing::default();
    filled_exchanges(CORE.split_whitespace())
        .for_each(|[request, mut response]| nothing.change(&request, &mut response));
    assert!(nothing.met().len() > 100 && nothing.met().iter().all(|one| !["Host", "Port"].contains(&one.name())));
}

#[test]
fn each_field_of_core_is_reported_if_it_has_a_value_that_kafka_never_gives() {
    let (answers, mut changed, mut unrecorded) = (Answers::bundled(), BTreeSet::new(), BTreeSet::new());
    for [request, response] in filled_exchanges(CORE.split_whitespace()) {
        let mut changes = Vec::new();
        walk(&request, &response, &mut |place, _| {
            let of_example = |example| Some((answers.deviation(&place, &example)?, example));
            changes.extend(place.sort.examples().into_iter().filter_map(of_example));
        });
        // Such a batch is malformed, which the judge reports as that.
        changes.retain(|(one, _)| {
            one.to_string().split(" beside").next() != Some("Marker.LastOffsetDelta in Fetch is -1")
        });
        for (deviation, example) in changes.into_iter().filter(|(one, _)| changed.insert(one.clone())) {
            let wrong = walk(&request, &response, &mut |place, value| {
                if place.field == deviation.field {
                    value.clone_from(&example);
                }
            });
            assert!(deviations(answers, &[request.clone(), wrong]).contains(&deviation), "{deviation:?}");
        }
        let mut never_filled = Vec::new();
        walk(&request, &response, &mut |place, _| {
            let is_free = NOTES.free.iter().any(|note| note.classes.is_empty() && note.names(place.field));
            // Apache Kafka leaves a list empty beside an error, so the list deviates, and not what it holds.
            let is_in_list = never_filled.iter().any(|list| place.field.starts_with(list));
            match answers.at(&place) {
                Some(classes) if !classes.contains(&Class::Filled) => {
                    never_filled.extend([".", "["].map(|sign| format!("{}{sign}", place.field)));
                }
                None if !is_free && !is_in_list => _ = unrecorded.insert((place.field.to_owned(), place.error)),
                _ => {}
            }
        });
    }
    assert!(changed.iter().any(|one| one.to_string() == "Marker.KeyLength in Fetch is 0"));
    for (glob, why, is_beside_error) in UNRECORDED {
        let before = unrecorded.len();
        unrecorded.retain(|(field, error)| !(matches(glob, field) && (*error != 0 || !is_beside_error)));
        assert!(unrecorded.len() < before, "{glob} is recorded now, although: {why}");
    }
    assert!(unrecorded.is_empty(), "record these, or call them free: {unrecorded:#?}");
}

#[test]
fn each_note_and_each_trial_is_about_a_field() {
    let responses = definitions::bundled().messages().filter(|spec| spec.kind == MessageKind::Response);
    let mut fields = BTreeSet::new();
    for [request, response] in filled_exchanges(responses.map(|spec| spec.api_name())) {
        walk(&request, &response, &mut |place, _| _ = fields.insert(place.field.to_owned()));
    }
    for glob in [&NOTES.free, &NOTES.untried, &NOTES.overruled, &NOTES.harmful, &NOTES.forbidden]
        .into_iter()
        .flatten()
        .flat_map(|note| &note.fields)
    {
        assert!(fields.iter().any(|field| matches(glob, field)), "{glob}");
    }
    for (deviation, ..) in Trials::bundled().fates() {
        assert!(Answers::bundled().is_worth_a_trial(deviation), "run `cargo xtask contract try`: {deviation:?}");
    }
}

fn in_records(class: Class) -> Deviation {
    Deviation { field: "Fetch.Responses.Partitions.Records".to_owned(), error: 1, class }
}

#[test]
fn only_the_harm_of_a_deciding_client_from_a_single_value_forbids_it() {
    let stalls = || Fate::Suffers(Harm::Stalls, "fetch/v4/session-a".to_owned());
    let ruling = |class, fates: &[(&str, Fate)]| {
        let mut trials = Trials::default();
        fates.iter().for_each(|(client, fate)| trials.add(in_records(class), client, fate.clone()));
        assert_eq!(
            Trials::parse(&trials.to_string()).unwrap().ruling(&in_records(class)),
            trials.ruling(&in_records(class))
        );
        trials.ruling(&in_records(class))
    };
    let both = [("sarama-admin", stalls()), ("kadm", stalls())];
    assert_eq!(ruling(Class::Null, &both), Ruling::MustNot("franz-go and Sarama stall".to_owned()));
    assert_eq!(ruling(Class::Filled, &both), Ruling::Untried);
    assert_eq!(ruling(Class::Null, &both[..1]), Ruling::MayWithHarm("Sarama stalls".to_owned()));
    assert!(matches!(ruling(Class::Filled, &[("kadm", Fate::Copes)]), Ruling::May(_)));
    assert_eq!(ruling(Class::Null, &[]), Ruling::Untried);

    let start =
        Deviation { field: "Fetch.Responses.Partitions.LogStartOffset".to_owned(), error: 1, class: Class::Exactly(0) };
    let mut trials = Trials::default();
    trials.add(start.clone(), "kadm", stalls());
    assert_eq!(trials.ruling(&start), Ruling::Untried);
}

#[test]
fn no_file_says_which_client_crashes() {
    let mut trials = Trials::default();
    for client in ["librdkafka", "sarama-admin"] {
        trials.add(in_records(Class::Null), client, Fate::Suffers(Harm::Severe, "fetch/v4/session-a".to_owned()));
    }
    trials.add(in_records(Class::Null), "kadm", Fate::Copes);
    trials.forget_who_copes(&in_records(Class::Null));
    assert_eq!(trials.to_string(), "Fetch.Responses.Partitions.Records error=1 null : unnamed=severe\n");
    assert!(matches!(trials.ruling(&in_records(Class::Null)), Ruling::MustNot(_)));
}

/// KAFKA-18646 reports this harm.
#[test]
fn null_records_beside_an_error_are_forbidden_for_the_sake_of_librdkafka() {
    let ruling = Trials::bundled().ruling(&in_records(Class::Null));
    assert!(matches!(&ruling, Ruling::MustNot(who) if who.contains("librdkafka stalls")), "{ruling:?}");
}
