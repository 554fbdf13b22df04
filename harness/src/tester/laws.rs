//! Properties of the code that reads untrusted bytes, shared by tests and fuzz targets. Each function panics with a
//! description if its property is violated. The codec's properties are in [`codec::properties`].

use std::sync::{Arc, LazyLock};

use codec::properties::{Messages, decode_is_total, value_round_trips};
use codec::{AbsentFields, ApiVersion, Layout, MessageKind, MessageSpec, Protocol, Value};
use serde_json::Value as Json;

use crate::catalogue::{Catalogue, Selection};
use crate::codecs::{Files, Vectors};
use base::case::bundled;
use clients::calls::ClientCase;
use clients::server::{Script, converse};

/// The fuzz target `json`. The first byte selects a loader and the rest is its input. Definitions, rules, sources,
/// cases and values must either be rejected or load into something usable.
pub fn loaders_are_total(input: &[u8]) {
    let Some((loader, text)) = input.split_first() else { return };
    let protocol = definitions::bundled();
    if loader % 7 == 6 {
        return value_is_total(text);
    }
    let Ok(text) = std::str::from_utf8(text) else { return };
    let (rules, sources) = (bundled::text("rules.json"), bundled::text("sources.json"));
    match loader % 7 {
        0 => definition_is_total(text),
        1 => drop(Vectors::load(protocol, rules, sources, &Files::read(&[("describe-configs-response.json", text)]))),
        2 => drop(Vectors::load(protocol, text, sources, &Files::read(&[]))),
        3 => drop(Vectors::load(protocol, rules, text, &Files::read(&[]))),
        4 => drop(brokers::load(&[("describe-configs.json", text)], protocol)),
        _ => drop(clients::calls::load(&[("describe-configs.json", text)], protocol)),
    }
}

/// A definition that parses must round-trip its default value and decode any bytes without panicking.
fn definition_is_total(text: &str) {
    let Ok(spec) = MessageSpec::parse(text).map(Arc::new) else { return };
    let versions = spec.valid_versions;
    let ends = [versions.lowest(), versions.highest()];
    for version in versions.iter().take(4).chain(ends.into_iter().flatten()) {
        let Ok(layout) = Layout::new(&spec, version) else { continue };
        value_round_trips(&layout, &layout.default_value());
        for byte in [0, 1, 0xff] {
            decode_is_total(&layout, &[byte; 24]);
        }
    }
}

/// A JSON value must be rejected or parsed, and must round-trip if it encodes. The input names the message in the same
/// way as for the codec's fuzz targets.
fn value_is_total(input: &[u8]) {
    static MESSAGES: LazyLock<Messages> =
        LazyLock::new(|| Messages::new(definitions::bundled_texts().map(|(_, text)| text)));
    let Some((layout, text)) = MESSAGES.named(input) else { return };
    let Ok(json) = serde_json::from_slice::<Json>(text) else { return };
    let dropped = Value::from_json(layout, &json, AbsentFields::Drop);
    if let Ok(value) = &dropped {
        value_round_trips(layout, value);
    }
    // An ignorable field of another version may be in the value, but must not be written.
    let Ok(kept) = Value::from_json(layout, &json, AbsentFields::Keep) else { return };
    if let Ok(bytes) = codec::encode(layout, &kept) {
        let dropped = dropped.unwrap_or_else(|error| panic!("{layout}: parses with Keep, not with Drop: {error}"));
        assert_eq!(codec::encode(layout, &dropped).as_ref(), Ok(&bytes), "{layout}: an ignored field was written");
    }
}

/// With the cases of the other roles, or with a copy of a case for each version, the fuzz target would pass its limit
/// on memory.
static CLIENT_CASES: LazyLock<Vec<(&ClientCase, ApiVersion)>> = LazyLock::new(|| {
    let cases = Catalogue::select(&Selection::like(["client/**"])).expect("a test lints the cases");
    let cases: &[ClientCase] = cases.clients.leak();
    cases.iter().flat_map(|case| case.head.versions.iter().map(move |version| (case, version))).collect()
});

/// An input can ask for a response dozens of times, and the property holds several copies of each.
const LONGEST_REPLY: usize = 100_000;

/// Returns the numbered script without its delays and its longest replies. Script 0 is a correct broker that supports
/// every API. The others come from the client cases.
fn script(protocol: &Protocol, number: usize) -> Script {
    let mut script = match CLIENT_CASES.get(number.wrapping_sub(1) % CLIENT_CASES.len().max(1)) {
        Some((case, version)) if number > 0 => case.script(protocol, *version),
        _ => Script::of_all(protocol),
    };
    script.replies.retain(|reply| reply.longest() <= LONGEST_REPLY);
    for reply in &mut script.replies {
        (reply.delay_ms, reply.split) = (0, None);
    }
    script
}

/// The fuzz target `scripted_broker`. The input is a uint16 script number, a chunk size, and the client's bytes.
///
/// The broker must record exactly the received bytes, however they are chunked. With script 0, it must answer each
/// request in order, with the request's correlation id and version, and without anomalies.
pub fn scripted_broker_keeps_to_its_script(input: &[u8]) {
    let [high, low, piece, sent @ ..] = input else { return };
    let number = usize::from(u16::from_be_bytes([*high, *low]));
    let protocol = definitions::bundled();
    let (exchanges, answers) = converse(protocol, script(protocol, number), sent, usize::MAX);
    let again = converse(protocol, script(protocol, number), sent, (*piece).into());
    assert!(again == (exchanges.clone(), answers.clone()), "chunked input was handled differently");
    let mut rest = sent;
    for exchange in &exchanges {
        rest = rest.strip_prefix(exchange.request.as_slice()).expect("the record must match the input, in order");
    }
    if number > 0 {
        return;
    }
    let mut answers = answers.as_slice();
    for exchange in exchanges.iter().filter(|exchange| exchange.delivered) {
        let answer = exchange.answer.as_deref().unwrap_or_default();
        answers = answers.strip_prefix(answer).expect("delivered responses must be sent, in order");
        assert_eq!(exchange.request.get(8..12), answer.get(4..8), "the correlation id of the response");
        let (key, version) = exchange.api.expect("an answered request has a header");
        let spec = protocol.api_by_key(key, MessageKind::Response).expect("an answered request has a definition");
        let body = answer.get(8..).unwrap_or_default();
        let layout = protocol.frame_layout(spec, codec::response_version(spec, version, body));
        let layout = layout.unwrap_or_else(|error| panic!("{error}"));
        let frame = codec::decode_frame(&layout, answer).unwrap_or_else(|error| panic!("{}: {error}", layout.body));
        let anomalies = frame.header.anomaly_count() + frame.body.anomaly_count();
        assert_eq!(anomalies, 0, "{}: anomalies in a response", layout.body);
    }
    assert!(answers.is_empty(), "the broker sent more than it recorded");
}
