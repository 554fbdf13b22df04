use std::sync::LazyLock;

use messages::owned::{
    CreateAclsRequest, DeleteAclsRequest, FetchRequest, JoinGroupRequest, MetadataRequest, ProduceRequest,
    ShareAcknowledgeRequest,
};
use serde_json::json;

use super::view::Names;
use super::*;
use crate::Consent;
use crate::search::difference::in_views;

static SAMPLES: LazyLock<Vec<Sequence>> = LazyLock::new(|| samples(definitions::bundled(), 1500).collect());

/// Each value of a body that is no struct and no array, after its field.
fn leaves<'j>(field: &'j str, json: &'j Json) -> Vec<(&'j str, &'j Json)> {
    match json {
        Json::Object(fields) => fields.iter().flat_map(|(name, value)| leaves(name, value)).collect(),
        Json::Array(elements) => elements.iter().flat_map(|element| leaves(field, element)).collect(),
        _ => vec![(field, json)],
    }
}

#[test]
fn sequences_name_only_their_own_resources() {
    let protocol = definitions::bundled();
    let common = Common::all(protocol);
    for sequence in &*SAMPLES {
        for one in sequence.moves.iter().chain(&sequence.cleanup(protocol, &common)) {
            let spec = protocol.api(one.api, codec::MessageKind::Request).unwrap();
            let fields = spec.fields.iter().chain(spec.structs.values().flat_map(|inner| &inner.fields));
            let named = fields.filter(|field| field.entity_type.is_some() && field.name.as_ref() != "Name");
            let named = Vec::from_iter(named.map(|field| &*field.name));
            for (field, value) in leaves("", &one.body) {
                let is_own = value.as_str().is_some_and(|text| text.trim_start_matches("User:").starts_with('$'));
                let must_be_own = field.starts_with("ResourceName") || field.starts_with("Principal");
                assert!(is_own || !must_be_own, "{one:?}");
                assert!(is_own || !named.contains(&field) || value.is_null() || *value == -1, "{field} in {one:?}");
            }
            let topics = ["/Topics", "/TopicData"].into_iter().filter_map(|key| one.body.pointer(key)?.as_array());
            let mut names = topics.flatten().filter_map(|topic| topic["Name"].as_str());
            assert!(names.all(|name| name.starts_with('$')), "{one:?}");
        }
        if sequence.moves.iter().any(|one| one.api == CreateAclsRequest::API) {
            assert!(sequence.cleanup(protocol, &common).iter().any(|one| one.api == DeleteAclsRequest::API));
        }
    }
}

#[test]
fn joins_vary_within_their_bounds() {
    let all = &*SAMPLES;
    let joins = all.iter().flat_map(|sequence| &sequence.moves).filter(|one| one.api == JoinGroupRequest::API);
    let varied = Vec::from_iter(joins.filter(|one| one.oddity.contains("Protocols")).map(|one| &one.body["Protocols"]));
    assert!(
        !varied.is_empty() && varied.iter().all(|all| all.get(1).is_none_or(|second| *second != all[0])),
        "{varied:?}"
    );
}

#[test]
fn without_the_consent_no_batch_is_broken() {
    let protocol = definitions::bundled();
    let common = Common { may_be_hostile: false, ..Common::all(protocol) };
    for number in 0..300 {
        let (sequence, _) = Sequence::generate(protocol, &common, &Vec::from_iter(number << 8..(number + 1) << 8));
        let case = sequence.case(protocol, &common, number).unwrap();
        assert!(case.needed.iter().all(|consent| *consent <= Consent::Writes), "{sequence:?}");
    }
}

#[test]
fn sequences_reach_each_protocol_the_guest_and_each_config() {
    let all = &*SAMPLES;
    let moves = || all.iter().flat_map(|sequence| &sequence.moves);
    assert!(all.iter().any(|sequence| sequence.sends(JoinGroupRequest::API) && sequence.sends(ConsumerGroupHeartbeatRequest::API)));
    assert!(moves().any(|one| one.api == ShareAcknowledgeRequest::API && one.is_of_guest));
    assert!(moves().any(|one| one.timing == Timing::Pipelined));
    let configs = moves().filter_map(|one| one.body["Resources"][0]["Configs"].as_array()).flatten();
    let sent = BTreeSet::from_iter(configs.filter_map(|config| config["Name"].as_str()));
    let catalogue = &crate::generate::configs::CATALOGUE;
    assert_eq!(catalogue.topic.keys().chain(catalogue.group.keys()).find(|key| !sent.contains(key.as_str())), None);
}

#[test]
fn sequences_have_the_shapes_of_real_traffic() {
    let all = &SAMPLES[..300];
    let partitions = |one: &Move, topics: &str, list: &str| one.body[topics][0][list].as_array().map_or(0, Vec::len);
    let fills = |sequence: &&Sequence| {
        sequence.moves.iter().take(3).any(|one| partitions(one, "TopicData", "PartitionData") > 1)
    };
    assert!(all.iter().filter(fills).count() > all.len() / 2);
    let has = |shows: &dyn Fn(&[Move]) -> bool, length| all.iter().any(|one| one.moves.windows(length).any(shows));
    assert!(has(&|moves| moves.iter().all(|one| one.body["Acks"] == 0), 9));
    let is_probe = |one: &Move| one.api == FetchRequest::API && partitions(one, "Topics", "Partitions") > 2;
    assert!(has(&|moves| moves[0].api == ProduceRequest::API && is_probe(&moves[1]), 2));
    assert!(has(&|moves| leaves("", &moves[0].body).contains(&("repeat", &json!(300_000))), 1));
    assert!(has(&|moves| leaves("", &moves[0].body).iter().any(|(_, value)| **value == i64::MIN), 1));
}

#[test]
fn two_known_shapes_are_new_together() {
    let shapes = |body| Move { api: FetchRequest::API, body, ..Move::default() }.shapes(&[0].into());
    let apart = &shapes(json!({ "MaxBytes": 0, "Topics": [1] })) | &shapes(json!({ "MaxBytes": 5, "Topics": [1, 2] }));
    assert!(shapes(json!({ "MaxBytes": 7, "Topics": [1, 2, 3] })).is_subset(&apart));
    assert!(!shapes(json!({ "MaxBytes": 0, "Topics": [1, 2] })).is_subset(&apart));
}

#[test]
fn seeds_with_the_same_start_give_the_same_first_steps() {
    let protocol = definitions::bundled();
    let bodies = |seeds: &[u64]| {
        let moves = Sequence::generate(protocol, &Common::all(protocol), seeds).0.moves;
        Vec::from_iter(moves.into_iter().map(|one| one.body))
    };
    let (short, long) = (bodies(&[1, 2, 3, 4, 5]), bodies(&[1, 2, 3, 4, 5, 6, 7, 8]));
    assert!(!short.is_empty() && long.len() > short.len() && long.starts_with(&short));
}

#[test]
fn shrinking_keeps_the_cause_and_the_steps_that_it_needs() {
    let step = |api, body, keep: &[&str]| Move {
        api,
        body,
        keep: keep.iter().map(|name| (name.to_string(), "")).collect(),
        ..Move::default()
    };
    let mut moves = vec![step(MetadataRequest::API, json!({}), &[]); 12];
    moves[2] = step(MetadataRequest::API, json!({}), &["id_a"]);
    moves[7] = step(ProduceRequest::API, json!({ "TopicId": "$id_a" }), &[]);
    moves[11] = Move {
        oddity: "varying MinBytes".into(),
        plain: Some(json!({})),
        ..step(FetchRequest::API, json!({ "MinBytes": 0 }), &[])
    };
    let sequence = Sequence { configs: [("segment.ms".to_owned(), "1".to_owned())].into(), moves };
    let shrunk = sequence.shrunk(&mut |smaller| {
        smaller.moves.iter().any(|one| one.api == ProduceRequest::API).then(|| smaller.moves.len() - 1)
    });
    assert_eq!(Vec::from_iter(shrunk.moves.iter().map(Move::label)), ["Metadata", "Produce", "Fetch"]);
    assert!(shrunk.configs.is_empty() && shrunk.moves[0].keep.len() == 1);
}

#[test]
fn ids_may_differ_but_one_that_is_used_again_shows() {
    let view = |first: i64, second: i64| {
        let ids = vec![("$producer_a".to_owned(), first.into()), ("$producer_b".to_owned(), second.into())];
        Names { prefix: "conform-1".to_owned(), ids, ..Names::default() }
            .view(&Move::default(), json!({ "ProducerId": second }))
    };
    assert_eq!(in_views(&view(0, 1), &view(7000, 9000)), []);
    assert_eq!(
        in_views(&view(0, 1), &view(7000, 7000))[0].values,
        ["$producer_b", "$producer_a"].map(|name| Some(name.into()))
    );
}

#[test]
fn a_listing_keeps_only_the_entries_of_the_sequence() {
    let names = Names { prefix: "conform-1".to_owned(), ..Names::default() };
    let listed = json!({ "Topics": [{ "Name": "orders" }, { "Name": "conform-1-plain" }] });
    let asked =
        |topics| Move { api: MetadataRequest::API, version: 9, body: json!({ "Topics": topics }), ..Move::default() };
    assert_eq!(names.view(&asked(Json::Null), listed.clone()), json!({ "Topics": [{ "Name": "$prefix-plain" }] }));
    assert_eq!(names.view(&asked(json!([])), listed)["Topics"][0]["Name"], "orders");
}

#[test]
fn a_broker_may_return_fewer_batches_but_not_none() {
    let view = |count: i64| {
        let batches = Json::from_iter((0..count).map(|offset| json!({ "BaseOffset": offset })));
        json!({ "Responses": [{ "Topic": "$topic", "Partitions": [{ "PartitionIndex": 0, "Records": batches }] }] })
    };
    let differs = |limit: i32, counts: [i64; 2]| {
        let mut views = counts.map(view);
        view::level(
            &Move { api: FetchRequest::API, body: json!({ "MaxBytes": limit }), ..Move::default() },
            &mut views,
        );
        !in_views(&views[0], &views[1]).is_empty()
    };
    assert_eq!([differs(1 << 20, [1, 3]), differs(1 << 20, [3, 0]), differs(1, [1, 3])], [false, true, true]);
}

#[test]
fn an_emptied_batch_is_optional_only_after_compaction() {
    let view = |batches: &[(i64, i32)]| {
        let batches =
            Json::from_iter(batches.iter().map(|(at, count)| json!({ "BaseOffset": at, "RecordsCount": count })));
        json!({ "Responses": [{ "Topic": "t", "Partitions": [{ "PartitionIndex": 0, "Records": batches }] }] })
    };
    let differs = |oddity: &str, limit: i32, batches: [&[(i64, i32)]; 2]| {
        let (body, mut views) = (json!({ "MaxBytes": limit }), batches.map(view));
        view::level(&Move { api: FetchRequest::API, body, oddity: oddity.to_owned(), ..Move::default() }, &mut views);
        !in_views(&views[0], &views[1]).is_empty()
    };
    assert!(!differs(logs::COMPACTED, 1 << 20, [&[(0, 0), (1, 2)], &[(1, 2)]]));
    assert!(!differs(logs::COMPACTED, 1, [&[(0, 0)], &[(1, 2)]]));
    assert!(differs(logs::COMPACTED, 1 << 20, [&[(0, 1), (1, 2)], &[(1, 2)]]));
    assert!(!differs(logs::COMPACTED, 1 << 20, [&[(0, 0)], &[(1, 2)]]));
    assert!(differs(logs::COMPACTED, 1 << 20, [&[(0, 0), (1, 2)], &[]]));
    assert!(differs("", 1 << 20, [&[(0, 0), (1, 2)], &[(1, 2)]]));
}
