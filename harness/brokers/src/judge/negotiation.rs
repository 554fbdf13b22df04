//! Chooses another version for a case or a step if the broker lacks the one that the case names.

use codec::{ApiVersion, FieldDefault, FieldSpec, MessageKind, MessageSpec, Protocol, VersionRange};
use messages::owned::{FindCoordinatorRequest, Request as _};
use serde_json::Value as Json;

use super::mismatch::ERROR_CODE;
use crate::message::encode_json;
use crate::transcript::Facts;
use crate::{Case, Send, Step, StepVersion};
use base::api;
use base::case::expect::{Expect, Matcher, Path};
use base::rows::{Origin, Reason};

/// The key of unknown tagged fields in a header or a struct.
const TAGS: &str = "_tags";

/// The version at which the check `at` of a case runs. If the broker has none of the case's versions, the nearest check
/// runs at one that can express it. Each other check keeps its version.
pub(crate) fn of_check(protocol: &Protocol, facts: &Facts, case: &Case, at: ApiVersion) -> ApiVersion {
    let advertised = facts.advertised(protocol, &case.head.api);
    let is_nearest = |lowest: ApiVersion| {
        let versions = case.head.versions;
        Some(at) == if at.0 < lowest.0 { versions.highest() } else { versions.lowest() }
    };
    let has_none = advertised.intersect(case.head.versions).is_none();
    if !has_none || !advertised.lowest().is_some_and(is_nearest) || !is_about_a_rule(case) {
        return at;
    }
    let own = case.steps.iter().chain(&case.finally).filter(|step| follows_check(case, step, at));
    let common = own.map(|step| as_good(protocol, case, step, at)).fold(advertised, VersionRange::intersect);
    common.highest().unwrap_or(at)
}

/// The version at which a step that names `named` is sent. That is `named` unless the broker lacks it and has one that
/// is as good.
pub(crate) fn version(protocol: &Protocol, facts: &Facts, case: &Case, step: &Step, named: ApiVersion) -> ApiVersion {
    let advertised = facts.advertised(protocol, &step.api);
    if advertised.contains(named) || case.unadvertised {
        return named;
    }
    if step.api == case.head.api {
        if case.head.versions.contains(named) && advertised.intersect(case.head.versions).is_none() {
            return of_check(protocol, facts, case, named);
        }
        if step.version == StepVersion::Case || !is_about_a_rule(case) {
            return named;
        }
    }
    as_good(protocol, case, step, named).intersect(advertised).highest().unwrap_or(named)
}

/// Whether a step is sent at the version of the check.
fn follows_check(case: &Case, step: &Step, at: ApiVersion) -> bool {
    step.api == case.head.api && [StepVersion::Case, StepVersion::Exact(at)].contains(&step.version)
}

/// Whether the case holds beyond its versions. `apis.toml` says where a bundled rule ends, but knows no case of a user.
fn is_about_a_rule(case: &Case) -> bool {
    case.head.origin != Origin::Own && !case.unadvertised && !case.is_about_its_version()
}

/// Says which of the advertised versions kept a case from running, if any did. `why` is the reason that the run gave.
pub(crate) fn lack(protocol: &Protocol, facts: &Facts, case: &Case, at: ApiVersion, why: &str) -> Option<Reason> {
    let own = facts.advertised(protocol, &case.head.api);
    let is_unfit = |step: &Step| {
        let advertised = facts.advertised(protocol, &step.api);
        // The run says whether it missed an API. In a recording, it may also have missed a version that is no longer needed.
        why == needs(&step.api, advertised)
            || !advertised.is_none()
                && match step.version {
                    StepVersion::Case => false,
                    StepVersion::Max => {
                        facts.highest(protocol, &step.api).is_none_or(|max| !fits(protocol, case, step, max))
                    }
                    StepVersion::Exact(named) => !advertised.contains(version(protocol, facts, case, step, named)),
                }
    };
    if case.unadvertised {
        own.contains(at).then_some(Reason::OtherVersions)
    } else if own.is_none() {
        Some(Reason::LacksApi)
    } else if !own.contains(of_check(protocol, facts, case, at)) || why == advertises(&case.head.api, own) {
        Some(Reason::LacksVersion)
    } else {
        let lacks_coordinator =
            why == needs(FindCoordinatorRequest::API, VersionRange::new(ApiVersion(0), ApiVersion(0)));
        (lacks_coordinator || case.steps.iter().chain(&case.finally).any(is_unfit)).then_some(Reason::OtherVersions)
    }
}

/// The reason to skip a check whose version the broker lacks.
pub(crate) fn advertises(api: &str, advertised: VersionRange) -> String {
    format!("the broker advertises {api} {advertised}")
}

/// The reason to skip a check with a step whose version the broker lacks.
pub(crate) fn needs(api: &str, advertised: VersionRange) -> String {
    format!("the case needs {api} (advertised versions: {advertised})")
}

/// Whether a step fits a version. One that the lint did not try may lack a field that the step sends or keeps.
pub(crate) fn fits(protocol: &Protocol, case: &Case, step: &Step, version: ApiVersion) -> bool {
    let response = protocol.api(&step.api, MessageKind::Response);
    let mut kept = step.keep.values().filter_map(|path| path.versions(response?).ok()?.lowest());
    if kept.any(|since| version.0 < since.0) {
        return false;
    }
    let (Send::Value(body), Some(request)) = (&step.send, protocol.api(&step.api, MessageKind::Request)) else {
        return true;
    };
    let encodes = |body| encode_json(protocol, &request.name, version, &body).is_ok();
    request.valid_versions.highest() == Some(version) || records::packed(request, case.example(body)).is_ok_and(encodes)
}

/// The versions that behave like `named`, and have each field that the step sends, expects or keeps.
fn as_good(protocol: &Protocol, case: &Case, step: &Step, named: ApiVersion) -> VersionRange {
    let specs = [MessageKind::Request, MessageKind::Response].map(|kind| protocol.api(&step.api, kind));
    let [Some(request), Some(response)] = specs else { return VersionRange::NONE };
    let body = match &step.send {
        Send::Value(body) if step.cut == 0 && step.append.is_empty() && step.header_version.is_none() => body,
        Send::Malformed => return request.valid_versions,
        _ => return VersionRange::NONE,
    };
    let alike = api::named(&step.api).and_then(|facts| facts.alike(named, case.base_name(), body));
    // A version without a field for errors can still show a success.
    let is_success = |path: &str, matcher: &Matcher| path == ERROR_CODE && *matcher == Matcher::Is(0.into());
    let mut expected = Vec::new();
    if let Some(Expect::Values(values)) = &step.expect {
        let telling = values.iter().filter(|(path, matcher)| !is_success(path, matcher));
        expected.extend(telling.filter_map(|(path, _)| Path::parse(path).ok()));
    }
    let mut used = sent(request, &request.fields, body);
    used.extend(step.header.contains_key(TAGS).then_some(request.flexible_versions));
    used.extend(expected.iter().chain(step.keep.values()).filter_map(|path| path.versions(response).ok()));
    let of_named = used.into_iter().filter(|versions| versions.contains(named));
    of_named.fold(alike.unwrap_or(VersionRange::NONE), VersionRange::intersect)
}

/// For each value of a body that is not a default: the versions that can carry it.
fn sent(spec: &MessageSpec, fields: &[FieldSpec], json: &Json) -> Vec<VersionRange> {
    let mut all = Vec::from_iter(json.get(TAGS).map(|_| spec.flexible_versions));
    for (field, value) in fields.iter().filter_map(|field| Some((field, json.get(&*field.name)?))) {
        if !is_default(field, value) {
            all.push(field.versions);
            all.extend(value.is_null().then_some(field.nullable_versions));
        }
        if let Some(inner) = field.field_type.struct_name().and_then(|name| spec.structs.get(name)) {
            let values = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
            all.extend(values.iter().flat_map(|value| sent(spec, &inner.fields, value)));
        }
    }
    all
}

fn is_default(field: &FieldSpec, value: &Json) -> bool {
    let number = value.as_i64().or(value.as_bool().map(i64::from));
    match &field.default {
        FieldDefault::Zero => number == Some(0) || value == "" || value.as_array().is_some_and(Vec::is_empty),
        FieldDefault::Null => value.is_null() && field.nullable_versions.includes(field.versions),
        FieldDefault::Integer(default) => number == Some(*default),
        FieldDefault::Float(default) => value == default,
        FieldDefault::Text(default) => value == default,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::fixture;
    use crate::judge::packed;

    /// The version of an OffsetFetch v7 on a broker with these versions.
    fn chosen(case_api: &str, advertised: (i16, i16), send: Json, expect: Json) -> i16 {
        let step = json!({ "api": "OffsetFetch", "version": 7, "send": send, "expect": expect });
        let case =
            json!({ "id": "a", "versions": "1", "level": "should", "cite": [], "requires": "", "steps": [step] });
        let file = json!({ "api": case_api, "cases": [case] }).to_string();
        let case = &crate::load_linted(&[("a", &file)], definitions::bundled()).unwrap()[0];
        let facts = Facts { advertised: [(9, advertised)].into(), ..Facts::default() };
        version(definitions::bundled(), &facts, case, &case.steps[0], ApiVersion(7)).0
    }

    #[test]
    fn a_helping_step_takes_a_version_that_loses_nothing() {
        let (plain, offset) = (json!({ "GroupId": "g" }), json!({ "Topics[0].Partitions[0].CommittedOffset": 1 }));
        assert_eq!(chosen("Fetch", (0, 9), plain.clone(), offset.clone()), 7);
        assert_eq!(chosen("Fetch", (0, 4), plain.clone(), offset.clone()), 4);
        assert_eq!(chosen("Fetch", (0, 6), plain.clone(), json!(16)), 6);
        assert_eq!(chosen("Fetch", (0, 6), json!({ "RequireStable": false }), offset.clone()), 6);
        let epoch = json!({ "Topics[0].Partitions[0].CommittedLeaderEpoch": 1 });
        assert_eq!(chosen("Fetch", (0, 5), plain.clone(), epoch.clone()), 5);
        // The case stays `unsupported`: a field would be lost, the versions differ, or a user's case tests this version.
        assert_eq!(chosen("Fetch", (0, 4), plain.clone(), epoch), 7);
        assert_eq!(chosen("Fetch", (0, 6), json!({ "RequireStable": true }), offset.clone()), 7);
        assert_eq!(chosen("Fetch", (8, 9), plain.clone(), offset.clone()), 7);
        assert_eq!(chosen("OffsetFetch", (0, 4), plain, offset), 7);
    }

    #[test]
    fn only_the_nearest_check_of_a_rule_moves() {
        let runs_at = |slug: &str, advertised: (i16, i16)| {
            let mut cases = fixture::cases().iter();
            let case = cases.find(|case| case.head.api == "Produce" && case.head.slug == slug).unwrap();
            let facts = Facts { advertised: [(0, advertised)].into(), ..Facts::default() };
            Vec::from_iter(case.head.versions.iter().map(|at| of_check(definitions::bundled(), &facts, case, at).0))
        };
        assert_eq!(runs_at("sequences-are-per-producer", (3, 7)), [7, 9]);
        assert_eq!(runs_at("sequences-are-per-producer", (10, 13)), [8, 11]);
        assert_eq!(runs_at("sequences-are-per-producer", (3, 8)), [8, 9]);
        assert_eq!(runs_at("sequences-are-per-producer", (0, 2)), [8, 9]);
        assert_eq!(runs_at("malformed-requests", (3, 7)), [7]);
        assert_eq!(runs_at("sequence-begins-again", (3, 7)), [8, 9]);
        assert_eq!(runs_at("invalid-record-is-named", (3, 7)), [8, 9]);
        assert_eq!(runs_at("zstd-before-version-7", (7, 13)), [3, 4, 5, 6]);
    }

    #[test]
    fn a_step_does_not_fit_a_version_without_the_field_that_it_keeps() {
        let case = fixture::cases().iter().find(|case| case.head.slug == "batches-have-their-leader-epoch").unwrap();
        let fits_metadata = |version| fits(definitions::bundled(), case, &case.steps[0], ApiVersion(version));
        assert_eq!([6, 7].map(fits_metadata), [false, true]);
    }

    #[test]
    fn each_step_can_be_encoded_at_each_version_that_it_may_take() {
        let protocol = definitions::bundled();
        for case in fixture::cases() {
            for step in case.steps.iter().chain(&case.finally).filter(|_| !case.unadvertised) {
                let Send::Value(body) = &step.send else { continue };
                let request = protocol.api(&step.api, MessageKind::Request).unwrap();
                let ends = |range: VersionRange| range.lowest().into_iter().chain(range.highest());
                let named = match step.version {
                    StepVersion::Exact(named) => vec![named],
                    StepVersion::Case => ends(case.head.versions).collect(),
                    StepVersion::Max => continue,
                };
                let body = packed(protocol, &step.api, case.example(body)).unwrap();
                for other in named.into_iter().flat_map(|named| ends(as_good(protocol, case, step, named))) {
                    let encoded = encode_json(protocol, &request.name, other, &body);
                    assert!(encoded.is_ok(), "{}: {} v{other}: {encoded:?}", case.head.slug, step.api);
                }
            }
        }
    }

    #[test]
    fn each_bound_case_exists() {
        for glob in base::api::all().iter().flat_map(|facts| facts.bound_cases()) {
            assert!(fixture::cases().iter().any(|case| base::pattern::matches(glob, &case.head.slug)), "{glob}");
        }
    }
}
