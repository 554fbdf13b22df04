//! Judges the requests that a client sent.

use std::collections::BTreeSet;

use codec::{AbsentFields, MessageKind, Value, VersionRange, hex};
use serde_json::{Value as Json, json};

use super::Judge;
use crate::calls::compare::{Deviation, deviation, differs, error_code, without_empty_keys};
use crate::calls::{Due, OPTIONS, has_any_version};
use crate::server::{Request, ServedRequest};
use base::api::Access;
use base::case::expect::{Found, Matcher, Path};
use base::rows::{Class, Frame, Kind, Symptom};

impl Judge<'_> {
    fn name(&self, exchange: &ServedRequest) -> Option<&str> {
        let (key, _) = exchange.api?;
        self.protocol.api_by_key(key, MessageKind::Request).map(|spec| spec.api_name())
    }

    /// Checks that the requests use advertised versions, are well-formed and match the operation.
    pub(super) fn requests(&self) -> Result<(), Box<Deviation>> {
        for exchange in &self.driven.exchanges {
            self.request(exchange)?;
        }
        for api in &self.case.expect.sent_none {
            if let Some(exchange) = self.driven.exchanges.iter().find(|exchange| exchange.is_of(self.protocol, api)) {
                let what = Kind::ForbiddenRequest
                    .saying(format!("the client sends {api}, which this case does not allow"))
                    .in_request(api);
                return Err(deviation(Class::WrongBytes, what).got(evidence(exchange)));
            }
        }
        for (api, most) in &self.case.expect.at_most {
            let sent = self.driven.exchanges.iter().filter(|exchange| exchange.is_of(self.protocol, api)).count();
            if sent > *most {
                let what = Kind::TooManyRequests
                    .saying(format!("the client sends too many {api} requests: expected at most {most}"))
                    .in_request(api);
                return Err(deviation(Class::WrongBytes, what).got(sent.into()));
            }
        }
        for (api, expected) in &self.case.expect.calls {
            let of_api = self.driven.exchanges.iter().filter(|exchange| exchange.is_of(self.protocol, api));
            let mut requests = of_api.filter_map(with_request).peekable();
            if requests.peek().is_none() {
                return Err(deviation(
                    Class::WrongBytes,
                    Kind::MissingRequest.saying(format!("{api} was not sent")).in_request(api),
                ));
            }
            for (exchange, request) in requests {
                holds(expected, &request.body, &format!("{api} was sent with")).map_err(shown_in([exchange]))?;
            }
        }
        self.places()?;
        let requests = Vec::from_iter(self.called().filter_map(with_request));
        let spec = self.protocol.api(self.case.operation.api, MessageKind::Request);
        for &(exchange, request) in &requests {
            for (option, field) in OPTIONS {
                self.option(request, option, field).map_err(shown_in([exchange]))?;
            }
            let opened = spec
                .filter(|spec| records::are_in(spec))
                .and_then(|spec| records::unpacked(spec, request.body.clone()).ok());
            let body = opened.as_ref().unwrap_or(&request.body);
            holds(&self.case.expect.sent, body, "the request has").map_err(shown_in([exchange]))?;
        }
        let names_resources = self.case.operation.is_asked() && !self.case.operation.facts.records;
        if requests.is_empty() || !names_resources {
            return Ok(());
        }
        self.resources(&requests).map_err(shown_in(self.called()))?;
        self.altered_once()
    }

    /// Checks that the operation's requests go to the right node and are not sent too early.
    fn places(&self) -> Result<(), Box<Deviation>> {
        let expect = &self.case.expect;
        // A request that names no resource is harmless on any node.
        let asks = |exchange: &&ServedRequest| {
            let asked =
                exchange.decoded.as_ref().ok().and_then(|request| self.case.operation.api_facts.asked(&request.body));
            asked.is_none_or(|asked| !asked.is_empty())
        };
        if let Some(nodes) = &expect.sent_to
            && let Some(exchange) = self.called().filter(asks).find(|exchange| !nodes.contains(&exchange.node))
        {
            let what = Kind::WrongNode
                .saying(format!("the request went to node {}, expected one of {nodes:?}", exchange.node));
            return Err(deviation(Class::WrongBytes, what).got(evidence(exchange)));
        }
        // A client need not carry a throttle time over to a new connection.
        if let (Some(waits), Some(first)) = (expect.waits_ms, self.called().next())
            && let Some(before) = self.driven.last_before.filter(|(connection, _)| *connection == first.connection)
            && first.at_ms.saturating_sub(before.1) < waits
        {
            let what = Kind::IgnoresThrottle.saying(format!(
                "the broker throttled the client, but the next request arrived in less than {waits} ms"
            ));
            return Err(deviation(Class::WrongBytes, what).got(evidence(first)));
        }
        Ok(())
    }

    fn request(&self, exchange: &ServedRequest) -> Result<(), Box<Deviation>> {
        let wrong = |what: Symptom| deviation(Class::WrongBytes, what).got(evidence(exchange));
        let Some((key, version)) = exchange.api else {
            let what = exchange.decoded.as_ref().err().map_or("", String::as_str);
            return Err(wrong(Kind::MalformedRequest.saying(format!("malformed request: {what}"))));
        };
        let Some(api) = self.name(exchange) else {
            return Err(wrong(
                Kind::UnadvertisedApi.saying(format!("the client calls API {key}, which the broker did not advertise")),
            ));
        };
        let range = self.advertised.get(api).copied().unwrap_or(VersionRange::NONE);
        if !range.contains(version) {
            // KIP-511: a client may start with a newer version of ApiVersions than the broker supports.
            let above = has_any_version(api) && range.highest().is_some_and(|highest| version.0 > highest.0);
            if !above {
                return Err(wrong(
                    Kind::UnadvertisedVersion
                        .saying(format!("the client sends {api} v{version}, but the broker advertised {range}"))
                        .in_request(api),
                ));
            }
            let known = self.protocol.api_by_key(key, MessageKind::Request);
            if !known.is_some_and(|spec| spec.valid_versions.contains(version)) {
                return Ok(());
            }
        }
        match &exchange.decoded {
            Err(what) => Err(wrong(
                Kind::MalformedRequest
                    .saying(format!("{api} version {version} does not decode: {what}"))
                    .in_request(api),
            )),
            Ok(request) => {
                if let Some(anomaly) = request.anomalies.first() {
                    return Err(wrong(
                        Kind::IrregularRequest
                            .saying(format!("{api} version {version} has an anomaly: {anomaly}"))
                            .in_request(api),
                    ));
                }
                // KIP-511: real brokers reject an invalid software name or version with INVALID_REQUEST (42).
                let names = ["ClientSoftwareName", "ClientSoftwareVersion"].into_iter();
                let text = |field| request.body.get(field).and_then(Json::as_str);
                match names.filter_map(|field| Some((field, text(field)?))).find(|(_, text)| !names_software(text)) {
                    Some((field, text)) => {
                        let what = "use only letters, digits, `-` and `.`, and start and end with a letter or digit";
                        Err(wrong(
                            Kind::WrongRequestField
                                .saying(format!("{field} is {text:?}: {what} (KIP-511)"))
                                .at(field, None),
                        ))
                    }
                    None => Ok(()),
                }
            }
        }
    }

    /// Checks that an option is sent as requested, if this version has its field.
    fn option(&self, request: &Request, option: &str, field: &str) -> Result<(), Box<Deviation>> {
        let fields = request.body.as_object();
        let sent = fields.and_then(|fields| fields.iter().find(|(name, _)| name.eq_ignore_ascii_case(field)));
        let Some((_, sent)) = sent else { return Ok(()) };
        let asked = self.case.operation.option(option);
        // A client may always request these and omit them from its result.
        let harmless = option == "synonyms" || option == "documentation";
        if *sent == Json::Bool(asked) || harmless && !asked {
            return Ok(());
        }
        let what = Kind::WrongRequestField
            .saying(format!("the call has {option}: {asked}, but the client sends {field}: {sent}"));
        Err(differs(Class::WrongBytes, field, &asked.into(), sent, what))
    }

    /// Checks that the client sent the requested resources, in one request or several.
    fn resources(&self, requests: &[(&ServedRequest, &Request)]) -> Result<(), Box<Deviation>> {
        let (operation, facts) = (&self.case.operation, self.case.operation.api_facts);
        let spec = self.protocol.api(operation.api, MessageKind::Request);
        let api = requests.first().and_then(|(exchange, _)| exchange.api);
        let (Some(spec), Some((_, version))) = (spec, api) else { return Ok(()) };
        let Ok(layout) = self.protocol.layout(&spec.name, version) else { return Ok(()) };
        // Convert through the codec so that fields omitted from the case get their defaults.
        let asked = facts.asking(spec, version, operation.resources());
        let asked = Value::from_json(&layout, &asked, AbsentFields::Drop).map(|value| value.to_json());
        let list = |body: &Json| -> Vec<String> {
            let resources = facts.asked(body).unwrap_or_default();
            resources.iter().map(|resource| without_empty_keys(resource).to_string()).collect()
        };
        let json = |texts: &mut dyn Iterator<Item = &String>| -> Json {
            texts.filter_map(|text| serde_json::from_str::<Json>(text).ok()).collect()
        };
        let asked = list(&asked.unwrap_or_default());
        let wrong = |got: &[String], what: Kind| {
            let field = facts.asks_in(spec, version).unwrap_or_default();
            differs(Class::WrongBytes, field, &json(&mut asked.iter()), &json(&mut got.iter()), what)
        };
        let mut sent = BTreeSet::new();
        for (_, request) in requests {
            let resources = list(&request.body);
            let distinct: BTreeSet<&String> = resources.iter().collect();
            if distinct.len() < resources.len() {
                return Err(wrong(&resources, Kind::ResourceTwice));
            }
            sent.extend(resources);
        }
        let asked_for: BTreeSet<String> = asked.iter().cloned().collect();
        // A client that sends one request for each resource may stop at the first that fails.
        let may_stop = self.case.expect.outcome.contains(&Due::Failed);
        let is_right = match operation.facts.may_ask_more {
            true if may_stop => !sent.is_disjoint(&asked_for),
            true => sent.is_superset(&asked_for),
            // The client cannot send resources that belong to a node that is down.
            false if !self.case.down.is_empty() => sent.is_subset(&asked_for),
            false if may_stop => !sent.is_empty() && sent.is_subset(&asked_for),
            false => sent == asked_for,
        };
        if !is_right {
            let sent: Vec<String> = sent.into_iter().collect();
            return Err(wrong(&sent, Kind::OtherResources));
        }
        Ok(())
    }

    /// Checks that the client does not repeat a successful change, since operations such as append are not idempotent.
    /// Only responses that the client is known to have read count.
    fn altered_once(&self) -> Result<(), Box<Deviation>> {
        if self.case.operation.api_facts.access(None) == Access::Read {
            return Ok(());
        }
        for resource in self.case.operation.resources() {
            let operation = &self.case.operation;
            let is_it = |other: &Json| operation.identity(other) == operation.identity(resource);
            let told = |exchange: &ServedRequest| {
                let truths = self.truths(|other| std::ptr::eq(other, exchange));
                truths.iter().any(|truth| is_it(&truth.value) && error_code(truth) == 0)
            };
            let alters = |exchange: &&ServedRequest| {
                let resources =
                    exchange.decoded.as_ref().ok().and_then(|request| operation.api_facts.asked(&request.body));
                resources.iter().flatten().any(is_it)
            };
            let mut called = self.called();
            if called.any(|exchange| exchange.read && alters(&exchange) && told(exchange))
                && let Some(again) = called.find(alters)
            {
                let what = Kind::AltersAgain;
                return Err(deviation(Class::WrongBytes, what).got(evidence(again)));
            }
        }
        Ok(())
    }
}

/// Whether `text` is a valid client software name or version (KIP-511).
fn names_software(text: &str) -> bool {
    let plain = |end: Option<char>| end.is_some_and(|character| character.is_ascii_alphanumeric());
    let inside = |character: char| character.is_ascii_alphanumeric() || matches!(character, '-' | '.');
    plain(text.chars().next()) && plain(text.chars().last()) && text.chars().all(inside)
}

/// Checks that a request has the expected values at these paths.
fn holds(expected: &[(Path, Matcher)], body: &Json, what: &str) -> Result<(), Box<Deviation>> {
    expected.iter().try_for_each(|(path, matcher)| {
        let differs = |found: Found| {
            let (want, got) = (matcher.to_json(), found.to_json());
            differs(
                Class::WrongBytes,
                &path.to_string(),
                &want,
                &got,
                Kind::WrongRequestField.saying(format!("{what} the wrong value for {path}")),
            )
        };
        matcher.check(path, body).map_err(differs)
    })
}

fn with_request(exchange: &ServedRequest) -> Option<(&ServedRequest, &Request)> {
    Some((exchange, exchange.decoded.as_ref().ok()?))
}

/// Adds the bytes of these requests to a deviation whose evidence is a value.
fn shown_in<'e>(
    exchanges: impl IntoIterator<Item = &'e ServedRequest>,
) -> impl FnOnce(Box<Deviation>) -> Box<Deviation> {
    let frame = |exchange| Frame { connection: 0, sent: false, bytes: bytes(exchange), note: "request".to_owned() };
    move |deviation| Box::new(Deviation { frames: exchanges.into_iter().map(frame).collect(), ..*deviation })
}

fn evidence(exchange: &ServedRequest) -> Json {
    json!({ "request": hex(&bytes(exchange)) })
}

/// Returns a request's bytes. The client chooses the correlation id, so it is zeroed.
fn bytes(exchange: &ServedRequest) -> Vec<u8> {
    let mut request = exchange.request.clone();
    if let Some(correlation_id) = request.get_mut(8..12) {
        correlation_id.fill(0);
    }
    request
}
