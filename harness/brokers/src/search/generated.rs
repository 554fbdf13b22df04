//! Generates requests from the definitions and a seed, using strings that are meaningful to the broker.

use std::collections::BTreeSet;

use cases::HowMany;
use codec::properties::{choices, seeded_value};
use codec::{ApiVersion, MessageKind, Protocol, VersionRange};
use serde_json::Value as Json;

use crate::Consent;
use crate::message::Request;
use crate::run::LiveBroker;
use base::api::{self, ApiFacts};
use base::driver::consent;
use base::mutation::{one_of, smaller, smallest};

/// The maximum number of attempts to generate a request that may be sent.
const THROWN_AWAY: u64 = 200;

/// The selection weight of an API that the suite covers in depth. Other APIs have weight 1.
const IN_DEPTH: usize = 8;

/// Gives each field the value with which a request only reads. Random values would hardly ever have it.
fn make_read(facts: &ApiFacts, value: &mut Json) {
    for (name, field) in value.as_object_mut().into_iter().flatten() {
        match facts.value_to_read(name) {
            Some(harmless) if !harmless.is_array() => field.clone_from(harmless),
            _ => make_read(facts, field),
        }
    }
}

/// Generates requests that all the given brokers support.
pub(super) struct Generator<'p> {
    protocol: &'p Protocol,
    /// The APIs and versions that all the brokers support.
    shared: Vec<(&'static ApiFacts, VersionRange)>,
    /// The consents that limit the requests.
    consents: BTreeSet<Consent>,
    /// Strings that a broker is likely to recognize.
    words: Vec<String>,
}

impl<'p> Generator<'p> {
    /// Creates a generator for these brokers, limited by `consents`.
    pub fn new(brokers: &[&LiveBroker<'p>], consents: BTreeSet<Consent>) -> Generator<'p> {
        let protocol = brokers[0].protocol;
        let shared = |facts: &'static ApiFacts| {
            let defined = protocol.api(&facts.name, MessageKind::Request)?.valid_versions;
            let shared = brokers.iter().fold(defined, |all, broker| all.intersect(broker.advertised(&facts.name)));
            (!shared.is_none()).then_some((facts, shared))
        };
        let often = |chosen: (&'static ApiFacts, VersionRange)| {
            std::iter::repeat_n(chosen, if chosen.0.codec_cases == HowMany::EveryVersion { IN_DEPTH } else { 1 })
        };
        let topics = |broker: &&LiveBroker| {
            let all = broker.own(|broker| base::driver::admin::metadata(broker, None)).unwrap_or_default();
            all.topics.into_iter().filter_map(|topic| topic.name).collect::<BTreeSet<String>>()
        };
        let topics = brokers.iter().map(topics).reduce(|all, topics| &all & &topics).unwrap_or_default();
        let node = brokers[0].nodes().ok().and_then(|nodes| nodes.own).map(|node| node.to_string());
        let usual = ["", "retention.ms", "cleanup.policy", "consumer"].map(str::to_owned);
        let words = topics.into_iter().take(8).chain(node).chain(usual).collect();
        let shared = api::all().iter().filter_map(shared).flat_map(often).collect();
        Generator { protocol, shared, consents, words }
    }

    /// Generates a request from `number`. Returns `None` if no attempt yields one that may be sent.
    pub fn request(&self, number: u64) -> Option<Request> {
        let mut numbers = (0..THROWN_AWAY).map(|attempt| number.wrapping_mul(THROWN_AWAY).wrapping_add(attempt));
        numbers.find_map(|number| self.attempt(number))
    }

    fn attempt(&self, number: u64) -> Option<Request> {
        let choose: &mut dyn FnMut(u64) -> u64 = &mut choices(number);
        let (facts, versions) = one_of(&self.shared, choose)?;
        let version = *one_of(&versions.iter().collect::<Vec<ApiVersion>>(), choose)?;
        let request = self.protocol.api(&facts.name, MessageKind::Request)?;
        let layout = self.protocol.layout(&request.name, version).ok()?;
        let mut body = seeded_value(&layout, number).to_json();
        self.make_likely(&mut body, choose);
        if choose(4) > 0 {
            make_read(facts, &mut body);
        }
        self.encoded(&facts.name, version, body)
    }

    /// Encodes a request, if the consents allow it.
    fn encoded(&self, api: &str, version: ApiVersion, body: Json) -> Option<Request> {
        let mut request = Request::new(self.protocol, api, version, 1, &body).ok()?;
        request.body = Some(body);
        consent::of_bytes(self.protocol, &request.frame).is_subset(&self.consents).then_some(request)
    }

    /// Replaces most strings and numbers with meaningful ones, and makes all durations short.
    fn make_likely(&self, value: &mut Json, choose: &mut dyn FnMut(u64) -> u64) {
        match value {
            Json::Object(fields) => fields.iter_mut().for_each(|(name, field)| match field {
                Json::Number(_) if name.ends_with("Ms") => *field = choose(20).into(),
                _ => self.make_likely(field, choose),
            }),
            Json::Array(elements) => elements.iter_mut().for_each(|element| self.make_likely(element, choose)),
            Json::String(_) if choose(4) > 0 => *value = one_of(&self.words, choose).cloned().into(),
            Json::Number(_) if choose(4) > 0 => *value = choose(5).into(),
            _ => {}
        }
    }

    /// Minimizes a request while `shows` still holds. Stops early on Ctrl-C.
    pub fn smallest(&self, request: Request, shows: &mut dyn FnMut(&Request) -> bool) -> Request {
        let smaller = |request: &Request| {
            let bodies = request.body.as_ref().map(smaller).unwrap_or_default();
            bodies.into_iter().filter_map(|body| self.encoded(&request.api, request.version, body)).collect()
        };
        smallest(request, &smaller, shows)
    }
}
