//! A response must answer exactly the resources of its request, at every level of nesting. `answers` in `apis.toml` says
//! which lists belong together.

use anyhow::bail;
use codec::{AbsentFields, MessageKind, Protocol, Value};
use serde_json::Value as Json;

use super::{Violation, error_of};
use crate::config_codes::{BROKER, TOPIC};
use crate::message::{Answer, Request};
use base::api::{self, ApiFacts, List, NO_ID};
use base::case::expect::Datum;
use base::rows::Kind;

/// Checks the results of a response against the resources of a well-formed request. Their order is free.
pub(super) fn unmatched_result(protocol: &Protocol, request: &Request, answer: &Answer) -> Option<Violation> {
    let facts = api::named(&request.api).filter(|facts| !facts.answers.is_empty())?;
    let as_sent = || {
        let layout = protocol.layout(&protocol.api(&request.api, MessageKind::Request)?.name, request.version).ok()?;
        Some(Value::from_json(&layout, request.body.as_ref()?, AbsentFields::Drop).ok()?.to_json())
    };
    let sent = as_sent().filter(|sent| !facts.lists_others(sent.into()))?;
    let compared = facts.answers.iter().try_for_each(|(requested, returned)| {
        let lists: Vec<(&List, &List)> = requested.0.iter().zip(&returned.0).collect();
        compare(facts, &lists, &[&sent], &[answer.body()], "")
    });
    let what = format!("the results do not match the requested resources: {}", compared.err()?);
    Some(Violation { kind: Kind::ResultsDoNotMatch, ..Violation::new("results-match", "", what) })
}

/// The elements of a request that name one resource, and their results.
struct Resource<'v> {
    requested: Vec<&'v Json>,
    results: Vec<Datum<'v>>,
}

/// Compares the outermost of `lists` in all `requests` and `responses`, which are about one resource. A broker may split
/// or merge the entries of a resource.
fn compare(
    facts: &ApiFacts,
    lists: &[(&List, &List)],
    requests: &[&Json],
    responses: &[Datum],
    place: &str,
) -> anyhow::Result<()> {
    let Some(((requested, returned), inner)) = lists.split_first() else { return Ok(()) };
    // A null list asks for everything, and a version may lack either list.
    let elements: Option<Vec<&Vec<Json>>> = requests.iter().map(|one| one[&requested.field].as_array()).collect();
    let Some(elements) = elements.filter(|_| responses.iter().all(|one| one.field(&returned.field).is_some())) else {
        return Ok(());
    };
    let place = format!("{place}{}", returned.field);
    let key = |element: &Json| requested.keys.iter().map(|name| key_of(element, name).clone()).collect::<Vec<_>>();
    let mut resources: Vec<Resource> = Vec::new();
    for element in elements.into_iter().flatten() {
        match resources.iter_mut().find(|resource| key(resource.requested[0]) == key(element)) {
            Some(resource) => resource.requested.push(element),
            None => resources.push(Resource { requested: vec![element], results: Vec::new() }),
        }
    }
    for result in responses.iter().flat_map(|response| response.elements_of(&returned.field)) {
        let fitting = resources.iter_mut().filter(|one| is_about(&key(one.requested[0]), &returned.keys, result));
        let Some(resource) = fitting.min_by_key(|resource| resource.results.len()) else {
            bail!("{place} has a result that was not requested");
        };
        resource.results.push(result);
        if inner.is_empty() && resource.results.len() > resource.requested.len() && !facts.may_repeat_results {
            bail!("{place} has too many results for one resource");
        }
    }
    let has_error = |one: &Datum| error_of(*one) != 0;
    // A broker leaves out all results if it throttles a Fetch (KIP-219).
    let is_emptied =
        |one: &Datum| one.number_of("ThrottleTimeMs") > Some(0) && one.elements_of(&returned.field).next().is_none();
    let may_omit = returned.is_partial || responses.iter().any(|one| has_error(one) || is_emptied(one));
    for Resource { requested: elements, results } in resources {
        let names_nothing =
            |(list, _): &(&List, &List)| elements.iter().all(|one| one[&list.field] == Json::Array(Vec::new()));
        let due = if requested.keys.is_empty() { elements.len() } else { 1 };
        if results.len() < due && !may_omit && !inner.first().is_some_and(names_nothing) {
            bail!("{place} lacks a result");
        }
        if !results.is_empty() {
            compare(facts, inner, &elements, &results, &format!("{place}[]."))?;
        }
    }
    Ok(())
}

fn key_of<'j>(element: &'j Json, name: &str) -> &'j Json {
    if name == "*" { element } else { &element[name] }
}

/// Whether a result has the key of a resource. A request may name a resource by one of its keys, such as a topic by its
/// id, and the broker then fills in the others.
fn is_about(key: &[Json], names: &[String], result: Datum) -> bool {
    let is_set = |value: &Json| !value.is_null() && value != NO_ID;
    let has_other = key.iter().any(|value| is_set(value) && value.as_str().is_some_and(|text| !text.is_empty()));
    let mut given = key.iter().zip(names).filter(|(value, _)| is_set(value) && !(has_other && *value == ""));
    given.all(|(value, name)| match (result.field(name), value) {
        (None, _) => true,
        // A type that the broker does not know may come back as 0 (UNKNOWN). Every broker knows topics and brokers.
        (Some(found), _) if name == "ResourceType" && found.number() == Some(0) => *value != TOPIC && *value != BROKER,
        (Some(found), Json::Array(parts)) => {
            found.elements().count() == parts.len() && found.elements().all(|one| parts.iter().any(|part| one.is(part)))
        }
        (Some(found), _) => found.is(value),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::message::encode_json;
    use base::case::expect::Path;
    use base::wire::frame::set_size;
    use codec::{ApiVersion, header_version};
    use serde_json::json;

    fn fault(api: &str, version: i16, request: &Json, response: &Json) -> Option<String> {
        let (protocol, version) = (definitions::bundled(), ApiVersion(version));
        let mut sent = Request::new(protocol, api, version, 9, request).unwrap();
        sent.body = Some(request.clone());
        let header = header_version(&sent.response, version);
        let header = encode_json(protocol, "ResponseHeader", header, &json!({ "CorrelationId": 9 })).unwrap();
        let mut frame =
            [vec![0; 4], header, encode_json(protocol, &sent.response.name, version, response).unwrap()].concat();
        set_size(&mut frame);
        let answer = Answer::read(protocol, &sent, &frame).unwrap();
        unmatched_result(protocol, &sent, &answer)
            .map(|violation| violation.what.split_once(": ").unwrap().1.to_owned())
    }

    #[test]
    fn every_api_with_resources_and_results_says_how_they_pair() {
        // Their results are not the requested resources: a list of others, or the matches of a filter.
        let unpaired = ["ControlledShutdown", "SaslHandshake", "DescribeDelegationToken", "DescribeClientQuotas"];
        // A response lists the partitions of several requested lists, or nests them otherwise.
        let reshaped =
            ["LeaderAndIsr", "StopReplica", "AlterReplicaLogDirs", "DescribeLogDirs", "AlterUserScramCredentials"];
        for facts in api::all().iter().filter(|facts| facts.resources.is_some() && facts.results.is_some()) {
            let is_exempt = unpaired.contains(&&*facts.name) || reshaped.contains(&&*facts.name);
            assert_eq!(facts.answers.is_empty(), is_exempt, "{}", facts.name);
            for (requested, returned) in &facts.answers {
                let keys = |lists: &[List]| lists.iter().map(|list| list.keys.len()).collect::<Vec<_>>();
                assert_eq!(keys(&requested.0), keys(&returned.0), "{}", facts.name);
                for (nesting, kind) in [(requested, MessageKind::Request), (returned, MessageKind::Response)] {
                    let (spec, mut path) = (definitions::bundled().api(&facts.name, kind).unwrap(), String::new());
                    for list in &nesting.0 {
                        path += &format!("{}[].", list.field);
                        for key in list.keys.iter().filter(|key| *key != "*").map(String::as_str).chain([""]) {
                            Path::parse(format!("{path}{key}").trim_end_matches('.')).unwrap().versions(spec).unwrap();
                        }
                    }
                }
            }
        }
    }

    #[test]
    fn topics_and_partitions_must_be_the_requested_ones() {
        let topic = |name: &str, partitions: &[i32]| {
            let partitions: Json = partitions.iter().map(|index| json!({ "PartitionIndex": index })).collect();
            json!({ "Name": name, "Partitions": partitions })
        };
        let request = json!({ "Topics": [topic("a", &[0, 1]), topic("b", &[0]), topic("none", &[])] });
        let judged = |topics: Json| fault("ListOffsets", 5, &request, &json!({ "Topics": topics }));
        assert_eq!(judged(json!([topic("b", &[0]), topic("a", &[1, 0])])), None);
        assert_eq!(judged(json!([topic("a", &[0]), topic("b", &[0]), topic("a", &[1])])), None);
        for (topics, what) in [
            (json!([topic("a", &[0, 1]), topic("c", &[0])]), "Topics has a result that was not requested"),
            (json!([topic("a", &[0, 1])]), "Topics lacks a result"),
            (json!([topic("a", &[0]), topic("b", &[0])]), "Topics[].Partitions lacks a result"),
            (json!([topic("a", &[0, 1]), topic("b", &[1])]), "Topics[].Partitions has a result that was not requested"),
            (
                json!([topic("a", &[0, 1]), topic("b", &[0, 0])]),
                "Topics[].Partitions has too many results for one resource",
            ),
        ] {
            assert_eq!(judged(topics).as_deref(), Some(what));
        }
    }

    #[test]
    fn offset_delete_may_repeat_a_result_but_not_in_place_of_another() {
        let topics = |partitions: &[i32]| {
            let partitions: Json = partitions.iter().map(|index| json!({ "PartitionIndex": index })).collect();
            json!({ "Topics": [{ "Name": "a", "Partitions": partitions }] })
        };
        let judged = |returned| fault("OffsetDelete", 0, &topics(&[0, 1]), &topics(returned));
        assert_eq!(judged(&[0, 1, 0, 1]), None);
        assert_eq!(judged(&[0, 0]).as_deref(), Some("Topics[].Partitions lacks a result"));
    }

    #[test]
    fn a_response_may_differ_where_the_protocol_lets_it() {
        let id = "00000000-0000-0000-0000-000000000007";
        let listed = json!({ "Topics": [{ "Name": "t", "TopicId": id }] });
        for topics in [
            json!([{ "Name": null, "TopicId": id }]),
            json!([{ "Name": "", "TopicId": id }]),
            json!([{ "Name": "t" }]),
            json!(null),
        ] {
            assert_eq!(fault("Metadata", 12, &json!({ "Topics": topics }), &listed), None);
        }
        assert!(fault("Metadata", 12, &json!({ "Topics": [{ "Name": "" }] }), &listed).is_some());
        // An error replaces the results below it, and a fetch session returns only what changed.
        let fetch = |epoch: i32| json!({ "SessionEpoch": epoch, "Topics": [{ "Topic": "t", "Partitions": [{ "Partition": 0 }] }] });
        assert_eq!(fault("Fetch", 12, &fetch(0), &json!({ "ErrorCode": 70 })), None);
        assert_eq!(fault("Fetch", 12, &fetch(1), &json!({})), None);
        assert!(fault("Fetch", 12, &fetch(0), &json!({})).is_some());
        assert_eq!(fault("Fetch", 12, &fetch(0), &json!({ "ThrottleTimeMs": 5 })), None);
        let acls = json!({ "Creations": [{}, {}] });
        assert_eq!(fault("CreateAcls", 2, &acls, &json!({ "Results": [{}, {}] })), None);
        assert!(fault("CreateAcls", 2, &acls, &json!({ "Results": [{}] })).is_some());
    }

    #[test]
    fn config_results_pair_by_type_and_name() {
        let resource = |kind: i64, name: &str| json!({ "ResourceType": kind, "ResourceName": name });
        let (one, two, odd) = (resource(2, "a"), resource(4, "a"), resource(99, "a"));
        let asked = json!({ "Resources": [one, two, odd] });
        for (api, version, list) in [
            ("DescribeConfigs", 1, "Results"),
            ("AlterConfigs", 2, "Responses"),
            ("IncrementalAlterConfigs", 1, "Responses"),
        ] {
            let judge = |results: Json| fault(api, version, &asked, &json!({ list: results })).is_none();
            assert!(judge(json!([one, two, odd])) && judge(json!([odd, two, one])));
            assert!(judge(json!([resource(0, "a"), two, one])), "an unknown type comes back as UNKNOWN");
            for wrong in [
                json!([]),
                json!([one, odd]),
                json!([one, one, odd]),
                json!([one, two, two, odd]),
                json!([one, two, odd, resource(2, "nobody-asked")]),
                json!([one, resource(4, "b"), odd]),
                json!([resource(8, "a"), two, odd]),
                json!([one, resource(0, "a"), odd]),
                json!([one, two, resource(0, "b")]),
            ] {
                assert!(!judge(wrong.clone()), "{api}: {wrong}");
            }
        }
    }
}
