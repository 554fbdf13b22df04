//! Semantic checks for a broker case: it must be possible to send, judge and trace it, and it must declare the consent
//! it needs.

use std::collections::BTreeSet;

use codec::{MessageKind, MessageSpec, Protocol};

use super::{Part, consent};
use crate::judge::{is_due, packed};
use crate::message::{Request, encode_json};
use crate::run::MECHANISMS;
use crate::{Case, Consent, Listener, Recipient, Send, Step, Upset, VARIABLES};
use base::case::cite;
use base::case::expect::{Expect, Path};
use base::case::file::LONGEST_MS;
use base::case::file::Wrong;
use base::rows::Level;

/// The highest connection index.
const MOST_CONNECTIONS: usize = 7;
/// The highest `times` of a step. The correlation id has room for so many rounds.
const MOST_TIMES: u32 = 1_000_000;

struct Lint<'l> {
    protocol: &'l Protocol,
    case: &'l Case,
    wrong: Vec<Wrong>,
}

/// Returns the errors in a parsed case. `request` is the definition of the API under test.
pub(crate) fn lint(protocol: &Protocol, case: &Case, request: &MessageSpec) -> Vec<Wrong> {
    let mut lint = Lint { protocol, case, wrong: Vec::new() };
    lint.case(request);
    lint.wrong
}

impl Lint<'_> {
    fn wrong(&mut self, place: impl Into<String>, what: impl Into<String>) {
        self.wrong.push((place.into(), what.into()));
    }

    fn case(&mut self, request: &MessageSpec) {
        let case = self.case;
        if case.head.versions.is_none() || case.head.versions.is_open() {
            self.wrong("versions", "the version range must have a lower and an upper bound");
            return;
        }
        if !case.unadvertised && !request.valid_versions.includes(case.head.versions) {
            self.wrong("versions", format!("{} has versions {}", case.head.api, request.valid_versions));
            return;
        }
        let apis = case.steps.iter().chain(&case.finally).map(|step| step.api.as_str());
        let apis: BTreeSet<&str> = apis.chain([case.head.api.as_str()]).collect();
        // An unadvertised version may have no definition.
        let own = (!case.unadvertised).then_some((case.head.api.as_str(), case.head.versions));
        self.wrong.extend(case.head.lint(self.protocol, &|spec| cite::in_conversation(spec, &apis, own)));
        if case.steps.is_empty() {
            self.wrong("steps", "a case must have at least one step");
        }
        if case.is_disruptive && case.consent != Consent::BrokerWrites {
            self.wrong("disruptive", "a disruptive case needs consent \"broker-writes\"");
        }
        if case.steps.iter().any(|step| step.level == Some(Level::Must)) {
            self.wrong("steps", "the level of a step is \"should\" or \"observed\": only a whole case is a must");
        }
        if case.topic.is_none() && !case.records.is_empty() {
            self.wrong("given.records", "records without a topic");
        }
        if !case.settings.is_empty() && (case.topic.is_none() || case.cluster.is_some() || case.listener.is_some()) {
            self.wrong("given.settings", "settings need a topic, and no cluster or listener");
        }
        if let Err(what) = records::write(&case.example(&case.records.clone().into())) {
            self.wrong("given.records", what);
        }
        if case.other_guest.is_some() && case.guest.is_none() {
            self.wrong("given.other_guest", "it needs `guest`");
        }
        if case.guest.is_some_and(|guest| case.steps.iter().all(|step| step.connection != guest)) {
            self.wrong("given.guest", "no step uses the guest's connection");
        }
        if case.cluster.is_some_and(|cluster| !(1..=2).contains(&cluster.replicas)) {
            self.wrong("given.cluster.replicas", "the scratch topic has 1 or 2 replicas");
        }
        if case.steps.iter().filter(|step| step.before.is_some()).count() > 1 && case.cluster.is_some() {
            self.wrong("steps", "only one step may have `before`");
        }
        if case.steps.iter().filter(|step| step.times > 1).count() > 1 {
            self.wrong("steps", "only one step may have `times`");
        }
        for (index, step) in case.steps.iter().enumerate() {
            let place = format!("steps[{index}]");
            let is_alone = !step.pipelined && (index == 0 || !case.steps[index - 1].pipelined);
            let is_plain = matches!(step.send, Send::Value(_)) && step.expect.as_ref().is_some_and(is_due);
            if step.times > 1 && !(is_alone && is_plain && case.settings.is_empty() && step.times <= MOST_TIMES) {
                let what = format!(
                    "`times` is at most {MOST_TIMES}, and needs a value with a response, no `pipelined` and no settings"
                );
                self.wrong(place.as_str(), what);
            }
            let is_last_on_connection = case.steps[index + 1..].iter().all(|later| later.connection != step.connection);
            if step.hang_up && !(step.expect == Some(Expect::Nothing) && is_last_on_connection) {
                self.wrong(
                    place.as_str(),
                    "a step with `hang_up` expects \"nothing\", and is the last on its connection",
                );
            }
            if (step.to.is_some() || step.before.is_some_and(|upset| !upset.restarts())) && case.cluster.is_none() {
                self.wrong(place.as_str(), "`to` and `before` need `given.cluster`");
            }
            if case.cluster.is_some() && (step.pipelined || step.to.is_none() && step.connection > 0) {
                self.wrong(place.as_str(), "a case for a cluster cannot use `pipelined` or `connection`");
            }
            if step.to == Some(Recipient::Successor) && case.steps[..=index].iter().all(|step| step.before.is_none()) {
                self.wrong(place.as_str(), "there is a successor only after a step with `before`");
            }
            if step.before == Some(Upset::MoveLeader) && case.topic.is_none() {
                self.wrong(place.as_str(), "`move-leader` needs a topic in `given`");
            }
            if step.expect.is_none() {
                self.wrong(place.as_str(), "a step must have `expect`");
            }
            if step.pipelined && (step.within_ms > 0 || index + 1 == case.steps.len()) {
                self.wrong(place.as_str(), "a pipelined step must be followed by another and cannot use `within_ms`");
            }
            if step.within_ms > 0 && index > 0 && case.steps[index - 1].pipelined {
                self.wrong(place.as_str(), "a step after a pipelined step cannot use `within_ms`");
            }
            if step.connection > MOST_CONNECTIONS {
                self.wrong(place.as_str(), format!("`connection` must be at most {MOST_CONNECTIONS}"));
            }
            if step.needs && (step.pipelined || index + 1 == case.steps.len()) {
                self.wrong(place.as_str(), "a step with `needs` cannot be the last step or be pipelined");
            }
            self.step(&place, step);
        }
        for (index, step) in case.finally.iter().enumerate() {
            let place = format!("finally[{index}]");
            if step.to.is_some() || step.before.is_some() {
                self.wrong(place.as_str(), "a `finally` step goes to the node under test: remove `to` and `before`");
            }
            if step.expect.is_some() || step.pipelined {
                self.wrong(place.as_str(), "a `finally` step is not judged: remove `expect` and `pipelined`");
            }
            self.step(&place, step);
        }
        for (index, variant) in case.variants.iter().enumerate() {
            let place = format!("variants[{index}]");
            match case.steps.get(variant.step) {
                Some(step) => self.expect(&format!("{place}.expect"), step, &variant.expect),
                None => self.wrong(place, format!("there is no step {}", variant.step)),
            }
        }
    }

    fn step(&mut self, place: &str, step: &Step) {
        let Some(request) = self.protocol.api(&step.api, MessageKind::Request) else {
            self.wrong(format!("{place}.api"), format!("there is no definition of {:?}", step.api));
            return;
        };
        self.consent(place, step);
        if let Send::Token(token) = &step.send {
            let known = MECHANISMS.contains(&token.mechanism.as_str());
            if !known || self.case.listener != Some(Listener::Sasl) || step.pipelined || step.within_ms > 0 {
                let what =
                    "a token needs a supported mechanism and listener `sasl`, and cannot be pipelined or retried";
                self.wrong(format!("{place}.send"), what);
            }
            let is_allowed = match &step.expect {
                Some(Expect::Values(values)) => values.is_empty(),
                expect => *expect == Some(Expect::Closed),
            };
            if token.bare && !is_allowed {
                self.wrong(format!("{place}.expect"), "a bare token must expect {} or \"closed\"");
            }
        }
        let times = [
            ("within_ms", step.within_ms),
            ("deadline_ms", step.deadline_ms.unwrap_or(1)),
            ("after_ms", step.after_ms),
        ];
        for (name, time) in times.into_iter().filter(|(_, time)| *time > LONGEST_MS) {
            self.wrong(format!("{place}.{name}"), format!("at most {LONGEST_MS} ms, not {time}"));
        }
        if step.deadline_ms == Some(0) {
            self.wrong(format!("{place}.deadline_ms"), "the timeout must be greater than 0");
        }
        let wrong = |part| match part {
            Part::Unknown(word) => {
                let built_in = VARIABLES.join(" $");
                Some(format!("unknown variable ${word}: no step keeps it, and it is not one of ${built_in}"))
            }
            Part::Variable(name) if ["topic", "topic_id"].contains(&&*name) && self.case.topic.is_none() => {
                Some("$topic without a topic in `given`".to_owned())
            }
            _ => None,
        };
        let wrong: BTreeSet<String> = self.case.parts_in(step).into_iter().filter_map(wrong).collect();
        wrong.into_iter().for_each(|what| self.wrong(place, what));
        for version in self.case.versions_of(step, request) {
            let send_place = || format!("{place}.send");
            match &step.send {
                Send::Value(json) => {
                    let example = packed(self.protocol, &step.api, self.case.example(json));
                    let encoded =
                        example.and_then(|body| Ok(encode_json(self.protocol, &request.name, version, &body)?));
                    if let Err(what) = encoded {
                        self.wrong(send_place(), format!("version {version}: {what}"));
                    }
                }
                Send::Body(bodies) if !bodies.iter().any(|(range, _)| range.contains(version)) => {
                    self.wrong(send_place(), format!("no bytes for version {version}"));
                }
                Send::Token(token) => {
                    let shown = Request::with_token(self.protocol, &step.api, version, 0, step, (token, b""));
                    if let Err(what) = shown {
                        self.wrong(send_place(), format!("version {version}: {what}"));
                    }
                }
                Send::Body(_) | Send::Frame(_) | Send::Malformed => {}
            }
        }
        if let Some(expect) = &step.expect {
            self.expect(&format!("{place}.expect"), step, expect);
        }
    }

    fn expect(&mut self, place: &str, step: &Step, expect: &Expect) {
        let Expect::Values(paths) = expect else { return };
        let (Some(request), Some(response)) =
            (self.protocol.api(&step.api, MessageKind::Request), self.protocol.api(&step.api, MessageKind::Response))
        else {
            return;
        };
        let mut compared = Vec::new();
        for (text, matcher) in paths {
            // A variable has the type of the value that it keeps.
            let example = |text: &str| match text.strip_prefix('$').and_then(|name| self.case.examples.get(name)) {
                Some(example) => example.clone(),
                None if text == "$topic_id" => self.case.example(&text.into()),
                None => text.into(),
            };
            let holds = |path: Path| {
                matcher.map(&example).can_hold(&path, response)?;
                path.versions(response)
            };
            match Path::parse(text).and_then(holds) {
                Ok(versions) => compared.push(versions),
                Err(what) => self.wrong(place, what),
            }
        }
        for version in self.case.versions_of(step, request) {
            // The response to a version without a definition uses version 0 (KIP-511).
            let known = response.valid_versions.contains(version);
            if known && !compared.is_empty() && !compared.iter().any(|versions| versions.contains(version)) {
                self.wrong(place, format!("version {version} has none of these fields"));
            }
        }
    }

    /// A case must declare the strictest consent that its requests need. The others follow from `apis.toml`.
    fn consent(&mut self, place: &str, step: &Step) {
        let needed = consent::of_step(self.protocol, self.case, step).last().copied();
        if let Some(option) = needed.filter(|needed| *needed > self.case.consent).and_then(Consent::option) {
            self.wrong(place, format!("this step needs consent {:?}", option.trim_start_matches("--allow-")));
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::fixture;
    use crate::{Send, load};
    use base::case::Lint as Error;
    use base::rows::Level;
    use serde_json::{Value as Json, json};
    use std::collections::BTreeSet;

    fn lint(case: Json) -> Vec<String> {
        let text = json!({ "api": "DescribeConfigs", "cases": [case] }).to_string();
        match load(&[("some.json", &text)], definitions::bundled()) {
            Ok(_) => Vec::new(),
            Err(errors) => errors.iter().map(Error::to_string).collect(),
        }
    }

    fn good() -> Json {
        json!({
            "id": "some-case", "versions": "0-4", "level": "must", "cite": ["DescribeConfigsRequest.Resources"],
            "requires": "A broker does what it should do.",
            "steps": [{
                "send": { "Resources": [{ "ResourceType": 2, "ResourceName": "$prefix-x" }] },
                "expect": { "Results[0].ErrorCode": 3 },
            }],
        })
    }

    fn changed(pointer: &str, value: Json) -> Vec<String> {
        let mut case = good();
        let (parent, key) = pointer.rsplit_once('/').unwrap();
        case.pointer_mut(parent).unwrap()[key] = value;
        lint(case)
    }

    #[test]
    fn good_case_has_no_errors() {
        assert_eq!(lint(good()), Vec::<String>::new());
    }

    #[test]
    fn a_kept_name_may_begin_like_another_name() {
        let mut case = good();
        let mut second = case["steps"][0].clone();
        second["send"]["Resources"][0] = json!({ "ResourceType": "$pre", "ResourceName": "$prefix-$nodes" });
        case["steps"][0]["keep"] = json!({ "pre": "Results[0].ResourceType", "nodes": "ThrottleTimeMs" });
        case["steps"] = json!([case["steps"][0], second]);
        assert_eq!(lint(case), Vec::<String>::new());
    }

    #[test]
    fn errors_say_file_case_place_and_fault() {
        let errors = changed("/steps/0/expect", json!({ "Results[0].ErrorCod": 3 }));
        let want = "some.json: some-case: steps[0].expect: path Results[0].ErrorCod: DescribeConfigsResponse has no field ErrorCod there";
        assert_eq!(errors, [want]);
        let errors = changed("/steps/0/send", json!({ "Resources": [{ "ResourceTyp": 2 }] }));
        assert_eq!(errors.len(), 5);
        assert!(errors[0].starts_with("some.json: some-case: steps[0].send: version 0: Resources[0]"), "{}", errors[0]);
    }

    #[test]
    fn unknown_keys_are_refused() {
        assert!(changed("/retries", json!(1))[0].contains("unknown field `retries`"));
        let errors = changed("/steps/0/wihtin_ms", json!(1));
        assert!(
            errors[0].starts_with("some.json: some-case: steps[0].wihtin_ms: unknown field `wihtin_ms`"),
            "{}",
            errors[0]
        );
        assert!(changed("/level", json!("may"))[0].contains("unknown variant `may`"));
        let errors = load(&[("some.json", "{\"api\":")], definitions::bundled()).unwrap_err();
        assert!(errors[0].to_string().starts_with("some.json: EOF while parsing"), "{}", errors[0]);
    }

    #[test]
    fn each_fault_is_found() {
        for (pointer, value, what) in [
            ("/id", json!("Some Case"), "hyphens in an id"),
            ("/versions", json!("0-9"), "DescribeConfigs has versions 0-4"),
            ("/versions", json!("0+"), "an upper bound"),
            ("/versions", json!("a"), "not a version range"),
            ("/cite", json!([]), "cite a source"),
            ("/cite", json!(["apache/kafka#9046"]), "needs a binding one"),
            ("/cite", json!(["KIP-482", "somewhere"]), "not a field of a definition"),
            ("/cite", json!(["DescribeConfigsRequest.Nothing"]), "has no field Nothing"),
            ("/requires", json!("It works"), "one sentence"),
            ("/steps", json!([]), "at least one step"),
            ("/steps/0/expect", json!("open"), "expected \"closed\""),
            ("/steps/0/expect", json!({ "Results[0].ErrorCode": { "is": 1 } }), "unknown matcher"),
            ("/steps/0/api", json!("Describe"), "no definition"),
            ("/steps/0/version", json!("min"), "version must be"),
            ("/steps/0/send", json!({ "hex": "0" }), "steps[0].send"),
            ("/steps/0/send", json!({ "hex": { "0-3": "00" } }), "no bytes for version 4"),
            ("/steps/0/send", json!({ "hex": "00000000" }), "hostile"),
            ("/steps/0/cut", json!(1), "hostile"),
            ("/steps/0/deadline_ms", json!(60_001), "steps[0].deadline_ms: at most 60000 ms"),
            ("/steps/0/deadline_ms", json!(u64::MAX), "steps[0].deadline_ms: at most 60000 ms"),
            ("/steps/0/deadline_ms", json!(0), "steps[0].deadline_ms"),
            ("/steps/0/within_ms", json!(60_001), "steps[0].within_ms: at most 60000 ms"),
            ("/steps/0/after_ms", json!(60_001), "steps[0].after_ms: at most 60000 ms"),
            ("/steps/0/expect", json!({ "Results[0].ErrorCode": "three" }), "\"three\" cannot occur here"),
            ("/steps/0/expect", json!({ "Results[0].ErrorMessage": 3 }), "3 cannot occur here"),
            ("/steps/0/expect", json!({ "Results.ErrorCode": { "absent": true } }), "element with brackets"),
            ("/cite", json!(["DescribeConfigsRequest", "MetadataResponse.Topics"]), "does not use MetadataResponse"),
            ("/steps/0/pipelined", json!(true), "followed by another"),
            ("/steps/0/needs", json!(true), "cannot be the last step"),
            ("/steps/0/level", json!("must"), "only a whole case is a must"),
            ("/disruptive", json!(true), "needs consent \"broker-writes\""),
            ("/steps/0/connection", json!(8), "`connection` must be at most 7"),
            ("/steps/0/keep", json!({ "results": "Results" }), "a single value can be kept"),
            ("/steps/0/keep", json!({ "topic": "ThrottleTimeMs" }), "the name of another variable"),
            ("/given", json!({ "records": [{ "Records": [] }] }), "records without a topic"),
            ("/given", json!({ "topic": {}, "records": [{ "Record": [] }] }), "unknown field `Record`"),
            ("/steps/0/send", json!({ "Resources": [{ "ResourceName": "$tpoic" }] }), "unknown variable"),
            ("/steps/0/send", json!({ "Resources": [{ "ResourceName": "$topic" }] }), "without a topic"),
            ("/steps/0/send", json!({ "Resources": [], "IncludeSynonyms": true }), "version 0"),
            ("/steps/0/expect", json!({ "Results[0].Configs[].ConfigType": 1 }), "version 2 has none"),
            ("/variants", json!([{ "follows": true, "expect": 3, "note": "n" }]), "must be of an earlier step"),
            ("/variants", json!([{ "step": 3, "expect": 3, "note": "n" }]), "no step 3"),
            (
                "/variants",
                json!([{ "expect": { "ThrottleTimeMs": "0" }, "note": "n" }]),
                "variants[0].expect: path Throt",
            ),
            ("/variants", json!([{ "releases": "new", "expect": 3, "note": "n" }]), "releases \"new\""),
        ] {
            let errors = changed(pointer, value.clone());
            assert!(errors.iter().any(|error| error.contains(what)), "{pointer} {value}: {errors:?}");
        }
    }

    #[test]
    fn a_config_that_a_broker_may_lack_is_asked_for_first_or_may_be_refused() {
        let common = ["retention.ms", "max.message.bytes", "cleanup.policy"].map(str::to_owned);
        let cases = fixture::cases();
        for case in cases.iter().filter(|case| case.head.level != Level::Observed) {
            let mut known = BTreeSet::from(common.clone());
            known.extend(case.topic.iter().flatten().map(|(name, _)| name.clone()));
            for step in &case.steps {
                let Send::Value(json) = &step.send else { continue };
                let expect = step.expect.as_ref().unwrap().to_json().to_string();
                let may_be_refused = step.needs || ["40", "{\"not\":0}"].iter().any(|code| expect.contains(code));
                let is_known = |resource: &&Json| resource["ResourceType"] == 2 || resource["ResourceType"] == 4;
                for resource in json["Resources"].as_array().into_iter().flatten().filter(is_known) {
                    let texts = |field: &str| resource[field].as_array().cloned().unwrap_or_default();
                    for config in texts("Configs") {
                        let name = config["Name"].as_str().unwrap();
                        assert!(may_be_refused || known.contains(name), "{} {}: {name}", case.head.api, case.head.slug);
                        // The broker has accepted it.
                        known.extend(step.needs.then(|| name.to_owned()));
                    }
                    let asked = texts("ConfigurationKeys").into_iter().filter(|_| step.needs);
                    known.extend(asked.filter_map(|name| name.as_str().map(str::to_owned)));
                }
            }
        }
    }

    #[test]
    fn writes_need_their_consent() {
        let alter = json!({ "Resources": [{ "ResourceType": 4, "ResourceName": "$node", "Configs": [] }] });
        let mut case = good();
        case["steps"] = json!([{ "api": "AlterConfigs", "send": alter, "expect": 0 }]);
        assert!(lint(case.clone()).iter().any(|error| error.contains("\"broker-writes\"")));
        case["consent"] = json!("broker-writes");
        assert_eq!(lint(case), Vec::<String>::new());
    }
}
