use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use codec::{ApiVersion, FieldSpec, FieldType, MessageKind, VersionRange};
use messages::owned::*;
use serde_json::{Value as Json, json};

use super::fence::{APIS, Barred, Fence};
use super::form::{Form, Ids};
use super::ledger::{Gap, Input, Ledger, Output, Swap, Usual};
use super::needs;
use super::traffic::Traffic;
use super::trial::{Flow, Source};
use crate::proxy::Gate as _;
use base::parallel::locked;

/// The inputs 0 to 29 in one partition, and these outputs. Outputs of the sink `keyed` have a key.
fn ledger(sinks: &[(&str, &[usize])]) -> Ledger {
    let inputs = (0..30).map(|index| (index, Input { partition: 0, offset: index as i64 })).collect();
    let sink = |&(name, indexes): &(&str, &[usize])| {
        let key = (name == "keyed").then(Vec::new);
        (name.to_owned(), indexes.iter().map(|&index| Output { index, partition: 0, key: key.clone() }).collect())
    };
    Ledger { inputs, outputs: sinks.iter().map(sink).collect() }
}

fn usual(sinks: &[(&str, &[usize])]) -> Usual {
    Usual::of([&ledger(sinks), &ledger(sinks)]).unwrap()
}

fn indexes(gaps: &[Gap]) -> Vec<usize> {
    gaps.iter().map(|gap| gap.index).collect()
}

#[test]
fn only_a_record_that_usually_comes_out_can_be_missing() {
    let usual = usual(&[("a", &[1, 3, 5, 7]), ("b", &[3, 3, 5, 5])]);
    let missing = |sinks| indexes(&ledger(sinks).missing(&usual));
    assert_eq!(missing(&[("a", &[1, 3, 5, 7]), ("b", &[3, 3, 5, 5])]), [0; 0]);
    assert_eq!(missing(&[("a", &[1, 3, 5]), ("b", &[3, 5, 5])]), [3, 7]);
    assert_eq!(missing(&[("a", &[1, 3, 5]), ("b", &[3, 3, 5, 5]), ("dead-letters", &[7])]), [0; 0]);
    assert_eq!(ledger(&[("a", &[1, 1]), ("b", &[3, 3, 5, 5, 5])]).repeated(&usual), [1, 5].into());
}

#[test]
fn a_record_is_left_behind_only_if_a_later_one_has_come_out() {
    let (usual, ledger) = (usual(&[("a", &[1, 3, 5, 7])]), ledger(&[("a", &[1, 5])]));
    assert_eq!(indexes(&ledger.overtaken(ledger.missing(&usual))), [3]);
}

#[test]
fn calm_runs_must_have_the_same_records_but_may_repeat_some() {
    assert_eq!(Usual::of([&ledger(&[("a", &[1, 2, 4])]), &ledger(&[("a", &[1, 3, 4])])]).err(), Some(2));
    assert_eq!(Usual::of([&ledger(&[("a", &[1, 2, 1])]), &ledger(&[("a", &[2, 1])])]).unwrap().inputs(), 2);
}

#[test]
fn a_key_is_out_of_order_unless_the_later_records_come_again() {
    // These three have one key.
    let (ordered, unordered) = (usual(&[("keyed", &[0, 12, 24])]), usual(&[("keyed", &[12, 0, 24])]));
    for written in [&[0, 12, 0, 12, 24][..], &[12, 0, 12, 24], &[0, 24], &[1, 0, 12, 24]] {
        assert_eq!(ledger(&[("keyed", written)]).unusual_swap(&ordered), None, "{written:?}");
    }
    let swapped = ledger(&[("keyed", &[0, 24, 12])]);
    assert_eq!(swapped.unusual_swap(&ordered), Some(Swap { earlier: 12, later: 24, sink: "keyed" }));
    assert_eq!(swapped.unusual_swap(&unordered), None);
    assert_eq!(ledger(&[("a", &[12, 0])]).unusual_swap(&usual(&[("a", &[0, 12])])), None);
}

#[test]
fn an_id_is_found_again_only_in_its_own_trial() {
    let (ids, other) = (Ids::new(5, 1), Ids::new(5, 2));
    let value = Form::template("<{id}|{n}|{id}>").unwrap().value(&ids, 41);
    assert_eq!(value, b"<100050010041|42|100050010041>");
    assert_eq!((ids.found_in(&value), other.found_in(&value)), ([41].into(), [].into()));
    let samples = Form::samples(&format!("\n18 {} 02\r\n0a0c{}\n", "30".repeat(12), "30".repeat(12))).unwrap();
    assert_eq!([samples.value(&ids, 2), samples.value(&ids, 3)], [b"\x18100050010002\x02", b"\x0a\x0c100050010003"]);
}

#[test]
fn a_form_without_an_id_is_refused() {
    assert!(Form::template("{n}").unwrap_err().to_string().contains("{id}"));
    for (text, says) in
        [("", "no sample"), ("\n3030", "line 2: the sample's id"), ("{\"id\":1}", "line 1: give each sample in hex")]
    {
        let error = format!("{:#}", Form::samples(text).unwrap_err());
        assert!(error.contains(says), "{error}");
    }
}

fn frame(api: &str, kind: MessageKind, version: i16, body: Json) -> Vec<u8> {
    let protocol = definitions::bundled();
    let spec = protocol.api(api, kind).unwrap();
    let layout = protocol.frame_layout(spec, ApiVersion(version)).unwrap();
    let header = match kind {
        MessageKind::Request => {
            json!({ "RequestApiKey": spec.api_key.unwrap().0, "RequestApiVersion": version, "ClientId": "c" })
        }
        _ => json!({}),
    };
    let value = |layout, json| codec::Value::from_json(layout, json, codec::AbsentFields::Drop).unwrap();
    codec::encode_frame(&layout, &value(&layout.header, &header), &value(&layout.body, &body)).unwrap()
}

fn request(api: &str, version: i16, body: Json) -> Vec<u8> {
    frame(api, MessageKind::Request, version, body)
}

fn response(api: &str, version: i16, body: Json) -> Vec<u8> {
    frame(api, MessageKind::Response, version, body)
}

#[test]
fn a_program_has_stages_if_it_reads_a_topic_that_it_writes() {
    let mut traffic = Traffic::new(Ids::new(0, 0));
    let mut has_stages_after = |key, body| {
        let spec = definitions::bundled().api_by_key(key, MessageKind::Request).unwrap();
        let frame = request(spec.api_name(), 8, body);
        traffic.asked(&*clients::server::model::decode(key, ApiVersion(8), &frame[15..]).unwrap());
        traffic.has_stages()
    };
    let fetch = |topic| json!({ "Topics": [{ "Topic": topic, "Partitions": [{}] }] });
    assert!(!has_stages_after(FetchRequest::KEY, fetch("orders")));
    assert!(!has_stages_after(ProduceRequest::KEY, json!({ "TopicData": [{ "Name": "app-repartition" }] })));
    assert!(has_stages_after(FetchRequest::KEY, fetch("app-repartition")));
}

fn fence() -> Fence {
    Fence::new("own-".to_owned(), Arc::new(Mutex::new(Traffic::new(Ids::new(0, 0)))))
}

#[test]
fn the_fence_shows_a_program_only_its_own_topics_under_their_plain_names() {
    let (fence, [own, foreign]) =
        (fence(), ["1", "2"].map(|last| format!("00000000-0000-0000-0000-00000000000{last}")));
    fence.pass(1, true, &request("Metadata", 12, json!({ "Topics": null }))).unwrap();
    let topics =
        json!({ "Topics": [{ "Name": "orders", "TopicId": foreign }, { "Name": "own-orders", "TopicId": own }] });
    let shown = response("Metadata", 12, json!({ "Topics": [{ "Name": "orders", "TopicId": own }] }));
    assert_eq!(fence.pass(1, false, &response("Metadata", 12, topics)), Some(shown));
    let by_id = |id: &str| {
        fence.pass(1, true, &request("DeleteTopics", 6, json!({ "Topics": [{ "Name": null, "TopicId": id }] })))
    };
    assert!(by_id(&own).is_some() && by_id(&foreign).is_none());
}

#[test]
fn the_fence_renames_each_resource_of_a_request() {
    for (api, version, body) in [
        ("OffsetCommit", 8, r#"{"GroupId": "@", "MemberId": "m", "Topics": [{"Name": "@t"}]}"#),
        ("FindCoordinator", 3, r#"{"Key": "@g"}"#),
        ("FindCoordinator", 4, r#"{"CoordinatorKeys": ["@g", "@h"]}"#),
        ("InitProducerId", 4, r#"{"TransactionalId": "@x"}"#),
        ("DeleteTopics", 4, r#"{"TopicNames": ["@t"]}"#),
        (
            "AlterConfigs",
            2,
            r#"{"Resources": [{"ResourceType": 2, "ResourceName": "@t", "Configs": [{"Name": "n"}]}]}"#,
        ),
        ("DescribeConfigs", 4, r#"{"Resources": [{"ResourceType": 4, "ResourceName": "1"}]}"#),
    ] {
        let [sent, passed] =
            ["", "own-"].map(|prefix| request(api, version, body.replace('@', prefix).parse().unwrap()));
        assert_eq!(fence().pass(1, true, &sent), Some(passed), "{api} v{version}");
    }
}

#[test]
fn the_fence_stops_what_it_cannot_confine() {
    let cut = request("DeleteTopics", 4, json!({ "TopicNames": ["t"] }));
    for (frame, why) in [
        (request("DeleteAcls", 2, json!({})), Barred::Request),
        (request("IncrementalAlterConfigs", 1, json!({ "Resources": [{ "ResourceType": 4 }] })), Barred::Request),
        (request("DeleteGroups", 1, json!({ "GroupsNames": [{ "hex": "ff" }] })), Barred::Request),
        (request("ConsumerGroupHeartbeat", 1, json!({ "SubscribedTopicRegex": ".*" })), Barred::Pattern),
        (cut[..cut.len() - 1].to_vec(), Barred::Request),
    ] {
        let fence = fence();
        assert_eq!((fence.pass(1, true, &frame), *locked(&fence.barred)), (None, Some(why)));
    }
}

/// A new version of an API may name a resource in a new field.
#[test]
fn each_text_of_a_request_that_passes_the_fence_is_renamed_or_names_no_resource() {
    let handled = "Key CoordinatorKeys ResourceName SubscribedTopicRegex ClientSoftwareName ClientSoftwareVersion ClusterId \
                   CommittedMetadata ConfigurationKeys GroupInstanceId InstanceId MemberId Name ProtocolName ProtocolType RackId \
                   Reason ServerAssignor StatesFilter TypesFilter Value";
    let is_text = |field: &&FieldSpec| {
        [FieldType::String, FieldType::Array(FieldType::String.into())].contains(&field.field_type)
    };
    let specs = APIS.map(|key| definitions::bundled().api_by_key(key, MessageKind::Request).unwrap());
    let fields =
        specs.iter().flat_map(|spec| spec.fields.iter().chain(spec.structs.values().flat_map(|one| &one.fields)));
    let unnamed = fields.filter(is_text).filter(|field| field.entity_type.is_none()).map(|field| &*field.name);
    assert_eq!(BTreeSet::from_iter(unnamed), handled.split(' ').collect());
}

fn flow(used: &[(&'static str, i16)]) -> Flow {
    let (unfed, groups, written, provided, refusals, startup) = Default::default();
    let used = used.iter().map(|(api, version)| (*api, ApiVersion(*version))).collect();
    Flow { source: Source::File, unfed, groups, written, provided, used, refusals, startup }
}

#[test]
fn a_refusal_names_the_config_or_the_limit_unless_it_has_passed() {
    let mut there = Traffic::new(Ids::new(0, 0));
    let topic = json!({ "Topics": [{ "Name": "t", "Configs": [{ "Name": "cleanup.policy", "Value": "compact" }] }] });
    for (api, asked, answered) in [
        ("JoinGroup", json!({ "SessionTimeoutMs": 45_000 }), json!({ "ErrorCode": 26 })),
        ("CreateTopics", topic, json!({ "Topics": [{ "Name": "t", "ErrorCode": 44 }] })),
        ("Heartbeat", json!({}), json!({ "ErrorCode": 16 })),
        ("Heartbeat", json!({}), json!({})),
    ] {
        there.answered(&request(api, 3, asked), Some(&response(api, 3, answered))).unwrap();
    }
    let needs = Vec::from_iter(needs::refused(&there, &flow(&[])).into_iter().map(|need| need.what));
    assert!(needs.len() == 2 && needs[0] == "topics with cleanup.policy=compact", "{needs:?}");
    assert!(needs[1].starts_with("a session timeout of 45000 ms (group."), "{needs:?}");
}

#[test]
fn a_lower_version_is_a_need_only_if_the_program_never_sends_that_api() {
    let flow = flow(&[
        (MetadataRequest::API, 12),
        (InitProducerIdRequest::API, 5),
        (FetchRequest::API, 16),
        (ProduceRequest::API, 12),
    ]);
    let mut there = Traffic::new(Ids::new(0, 0));
    there.note_use(MetadataRequest::API, ApiVersion(3));
    let needs = |lacking: &str| {
        let offered = |api: &str| if api == lacking { VersionRange::NONE } else { "0-5".parse().unwrap() };
        Vec::from_iter(needs::unoffered(&there, &flow, &offered, true).into_iter().map(|need| need.what))
    };
    assert_eq!([needs("InitProducerId"), needs("")], [["InitProducerId"], ["Fetch v16"]]);
}
