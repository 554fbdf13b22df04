//! Lints for client cases.

use codec::{AbsentFields, ApiVersion, MessageKind, MessageSpec, Protocol, Value, VersionRange, encode, parse_hex};
use serde_json::{Value as Json, json};

use std::collections::BTreeSet;

use super::{ClientCase, Due, Wrong};
use crate::server::fitting_value;
use crate::server::model;
use base::case::cite;
use base::case::file::LONGEST_MS;

/// Returns every error in a case, with its location. `request` is the request definition of the API under test.
pub(crate) fn check(protocol: &Protocol, request: &MessageSpec, case: &ClientCase) -> Vec<Wrong> {
    let mut lint = Lint { protocol, case, wrong: Vec::new() };
    lint.case(request);
    for (index, call) in case.calls().enumerate().skip(1) {
        let mut next = Lint { protocol, case: &call, wrong: Vec::new() };
        next.drive();
        next.expect();
        lint.wrong.extend(next.wrong.into_iter().map(|(place, what)| (format!("then[{}].{place}", index - 1), what)));
    }
    lint.wrong
}

struct Lint<'a> {
    protocol: &'a Protocol,
    case: &'a ClientCase,
    wrong: Vec<Wrong>,
}

impl Lint<'_> {
    fn wrong(&mut self, place: impl Into<String>, what: impl Into<String>) {
        self.wrong.push((place.into(), what.into()));
    }

    fn case(&mut self, request: &MessageSpec) {
        let case = self.case;
        if case.head.versions.is_none()
            || case.head.versions.is_open()
            || !request.valid_versions.includes(case.head.versions)
        {
            let what = format!("{} has versions {}: use a closed subrange", case.head.api, request.valid_versions);
            return self.wrong("versions", what);
        }
        if case.caps.contains_key(&case.head.api) && case.head.versions.lowest() != case.head.versions.highest() {
            self.wrong("versions", "a case that sets broker.caps for its own API must have exactly one version");
        }
        let apis = case.replies.iter().map(|reply| reply.api.as_str());
        let apis: BTreeSet<&str> =
            apis.chain([case.head.api.as_str(), case.operation.api]).chain(super::bootstrap()).collect();
        let others = if case.operation.facts.records { model::advertised(self.protocol).collect() } else { Vec::new() };
        let apis: BTreeSet<&str> = apis.into_iter().chain(others.iter().map(|(api, _)| api.as_str())).collect();
        let own = Some((case.head.api.as_str(), case.head.versions));
        self.wrong.extend(case.head.lint(self.protocol, &|spec| cite::in_conversation(spec, &apis, own)));
        self.drive();
        self.broker();
        self.expect();
    }

    /// The versions of an API that the broker may speak in this case.
    fn spoken(&self, spec: &MessageSpec) -> Vec<ApiVersion> {
        let advertised = |version| {
            let range = self.case.advertised(self.protocol, version).get(spec.api_name()).copied();
            range.unwrap_or(VersionRange::NONE).intersect(spec.valid_versions)
        };
        let ranges: Vec<VersionRange> = self.case.head.versions.iter().map(advertised).collect();
        spec.valid_versions.iter().filter(|version| ranges.iter().any(|range| range.contains(*version))).collect()
    }

    /// Checks that a message can be encoded at each version that it may be sent in.
    fn encodes(&mut self, place: &str, spec: &MessageSpec, json: &Json) {
        match records::packed(spec, json.clone()) {
            Ok(json) => self.encode(place, spec, &|_| json.clone()),
            Err(what) => self.wrong(place, what),
        }
    }

    fn encode(&mut self, place: &str, spec: &MessageSpec, json: &dyn Fn(ApiVersion) -> Json) {
        for version in self.spoken(spec) {
            let encoded = self.protocol.layout(&spec.name, version).map_err(|error| error.to_string());
            let encoded = encoded.and_then(|layout| {
                let value = match spec.kind {
                    MessageKind::Request => Value::from_json(&layout, &json(version), AbsentFields::Keep),
                    _ => fitting_value(&layout, &json(version)),
                };
                value.and_then(|value| encode(&layout, &value)).map_err(|error| error.to_string())
            });
            if let Err(what) = encoded {
                return self.wrong(place, format!("version {version}: {what}"));
            }
        }
    }

    fn drive(&mut self) {
        let operation = &self.case.operation;
        if !(1..=LONGEST_MS).contains(&operation.timeout_ms) {
            self.wrong("drive.timeout_ms", format!("must be 1 to {LONGEST_MS} ms"));
        }
        match (operation.is_asked(), operation.resources().is_empty()) {
            (true, true) => self.wrong("drive.resources", "list at least one resource"),
            (false, false) => self.wrong("drive.resources", format!("must be empty for {}", operation.name)),
            _ => {}
        }
        let api = operation.api;
        let Some(spec) = self.protocol.api(api, MessageKind::Request).cloned() else {
            return self.wrong("drive.op", format!("there is no definition of {api}"));
        };
        if operation.facts.records || !operation.is_asked() {
            return;
        }
        self.encode("drive.resources", &spec, &|version| {
            operation.api_facts.asking(&spec, version, operation.resources())
        });
    }

    fn broker(&mut self) {
        let case = self.case;
        for api in case.caps.keys().filter(|api| self.protocol.api(api, MessageKind::Request).is_none()) {
            self.wrong(format!("broker.caps.{api}"), "there is no definition of this API");
        }
        let some_are_down = case.down.is_subset(&case.nodes) && case.down.len() < case.nodes.len();
        if !case.down.is_empty() && !some_are_down {
            self.wrong("broker.down", "list only nodes from broker.nodes, and leave at least one up");
        }
        for (index, reply) in case.replies.iter().enumerate() {
            let place = format!("broker.replies[{index}]");
            if reply.node.is_some_and(|node| !case.nodes.contains(&node)) {
                self.wrong(format!("{place}.node"), "the broker has no such node");
            }
            if reply.after.as_ref().is_some_and(|api| self.protocol.api(api, MessageKind::Request).is_none()) {
                self.wrong(format!("{place}.after"), "there is no definition of this API");
            }
            if !reply.sizes.is_empty()
                && !reply.value.as_ref().is_some_and(|value| value.to_string().contains("\"$fill\""))
            {
                self.wrong(format!("{place}.sizes"), "requires a \"$fill\" string in `value`");
            }
            let Some(spec) = self.protocol.api(&reply.api, MessageKind::Response).cloned() else {
                self.wrong(place, format!("there is no definition of {:?}", reply.api));
                continue;
            };
            let forms = [reply.value.is_some(), reply.hex.is_some(), reply.frame.is_some()];
            if forms.into_iter().filter(|form| *form).count() > 1 {
                self.wrong(&place, "set only one of value, hex and frame");
            }
            for hex in [&reply.hex, &reply.frame].into_iter().flatten() {
                if let Err(what) = parse_hex(hex) {
                    self.wrong(&place, what);
                }
            }
            for (name, body) in [("value", &reply.value), ("stray", &reply.stray)] {
                if let Some(body) = body {
                    self.encodes(&format!("{place}.{name}"), &spec, body);
                }
            }
            if reply.delay_ms > LONGEST_MS {
                self.wrong(format!("{place}.delay_ms"), format!("must be at most {LONGEST_MS} ms"));
            }
            if reply.versions.is_some_and(|versions| versions.intersect(spec.valid_versions).is_none()) {
                let what = format!("{} has versions {}", spec.api_name(), spec.valid_versions);
                self.wrong(format!("{place}.versions"), what);
            }
            if reply.split == Some(0) || reply.times == Some(0) {
                self.wrong(&place, "split and times must be at least 1");
            }
        }
        let is_honest = case.operation.facts.records || case.operation.api_facts.bootstrap.is_some();
        let answered = case.replies.iter().any(|reply| reply.api == case.operation.api);
        for (partition, batches) in &case.records {
            if let Err(what) = records::write(&json!(batches)) {
                self.wrong(format!("broker.records.{partition}"), what);
            }
        }
        if case.expect.outcome.contains(&Due::Answer) && !answered && !is_honest {
            self.wrong("broker.replies", format!("add a reply for {}", case.operation.api));
        }
    }

    fn expect(&mut self) {
        let case = self.case;
        if case.expect.outcome.is_empty() {
            self.wrong("expect.outcome", "list at least one outcome");
        }
        let longest = case.operation.timeout_ms.saturating_mul(3);
        if !(1..=longest).contains(&case.expect.within_ms) {
            self.wrong(
                "expect.within_ms",
                format!("must be 1 to {longest} ms (at most three times the client's timeout)"),
            );
        }
        if case.expect.sent_to.as_ref().is_some_and(|nodes| !nodes.is_subset(&case.nodes)) {
            self.wrong("expect.sent_to", "the broker has no such node");
        }
        let none = case.expect.sent_none.iter().map(|api| ("expect.sent_none", api));
        for (place, api) in none.chain(case.expect.at_most.keys().map(|api| ("expect.at_most", api))) {
            if self.protocol.api(api, MessageKind::Request).is_none() {
                self.wrong(place, format!("there is no definition of {api:?}"));
            }
        }
        for field in &case.expect.shown {
            let spec = self.protocol.api(case.operation.api, MessageKind::Response);
            let of_records =
                records::fields_of("Record").filter(|_| case.operation.facts.records).into_iter().flatten();
            let fields = spec.into_iter().flat_map(|spec| spec.structs.values()).flat_map(|of| &of.fields);
            let mut fields = fields.chain(of_records);
            if !fields.any(|shown| *shown.name == **field) {
                self.wrong("expect.shown", format!("results of {} have no field {field:?}", case.operation.api));
            }
        }
        for (api, expected) in &case.expect.calls {
            let place = format!("expect.calls.{api}");
            match self.protocol.api(api, MessageKind::Request).cloned() {
                Some(spec) => expected
                    .iter()
                    .filter_map(|(path, matcher)| matcher.can_hold(path, &spec).err())
                    .for_each(|what| self.wrong(&place, what)),
                None => self.wrong(place, "there is no definition of this API"),
            }
        }
        let lists = [
            ("sent", MessageKind::Request, &case.expect.sent),
            ("reported", MessageKind::Response, &case.expect.reported),
        ];
        for (name, kind, paths) in lists {
            let Some(spec) = self.protocol.api(case.operation.api, kind).cloned() else { continue };
            for (path, matcher) in paths {
                if let Err(what) = matcher.can_hold(path, &spec) {
                    self.wrong(format!("expect.{name}"), what);
                }
            }
        }
    }
}
