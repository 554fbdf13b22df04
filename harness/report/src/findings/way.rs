//! The way in which a broker's response is wrong, apart from the names and numbers of one case.

use codec::MessageKind;
use serde_json::Value as Json;

use super::gist::Gist;
use base::rows::{Class, Kind, Outcome, Role, WrongField};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Way<'a> {
    /// It has an error that the step does not expect.
    Error(i64),
    /// It has no error, although the step expects one.
    Accepts,
    LacksResult,
    FewerRecords,
    MoreRecords,
    /// The field with this name is wrong.
    Value(&'a str),
    /// The response as a whole is missing or wrong.
    Whole(Kind),
}

impl<'a> Way<'a> {
    /// `None` for other roles, and for a row that has only words.
    pub fn of(outcome: &'a Outcome) -> Option<Way<'a>> {
        if let Some(field) = outcome.wrong_field() {
            return Some(Way::of_field(&field));
        }
        let symptom = outcome.symptom().filter(|_| outcome.role == Role::Broker && !outcome.is_of_load())?;
        let refusal = symptom.value.as_ref().filter(|_| symptom.kind == Kind::RefusesSetup);
        if let Some(code) = refusal.and_then(|code| code.parse().ok()) {
            return Some(Way::Error(code));
        }
        Some(match symptom.fields.first() {
            Some(field) if symptom.kind == Kind::BrokenInvariant => Way::Value(field),
            _ => Way::Whole(symptom.kind),
        })
    }

    /// For a reader, the error of a whole response says more than the results that it lacks.
    pub fn to_tell(outcome: &'a Outcome) -> Option<Way<'a>> {
        match Way::of(outcome)? {
            Way::LacksResult => Some(error_of_response(outcome).map_or(Way::LacksResult, Way::Error)),
            way => Some(way),
        }
    }

    fn of_field(field: &WrongField<'a>) -> Way<'a> {
        let (got, wanted) = (length(field.got), length(field.want));
        let is_short = got == Some(0) || got.zip(wanted).is_some_and(|(got, wanted)| got < wanted);
        let is_long = got.zip(wanted).is_some_and(|(got, wanted)| got > wanted);
        let counts_records = field.path.contains(".Records[].Records[]") && !field.path.contains("Headers");
        match field.error() {
            Some(code) => Way::Error(code),
            None if field.is_error_code() && (is_short || numbers(field.got).is_empty()) => Way::LacksResult,
            None if field.is_error_code() && !field.wants_success() => Way::Accepts,
            None if counts_records && is_short => Way::FewerRecords,
            None if counts_records && is_long => Way::MoreRecords,
            None => Way::Value(field.name()),
        }
    }

    /// Whether any bug could end so, because it says nothing about what the broker has done.
    pub fn is_blank(self) -> bool {
        const UNKNOWN_SERVER_ERROR: i64 = -1;
        matches!(self, Way::Whole(Kind::ConnectionClosed | Kind::NoResponse) | Way::Error(UNKNOWN_SERVER_ERROR))
    }

    /// Whether the bytes are no response to the request.
    pub fn is_of_framing(self) -> bool {
        const KINDS: [Kind; 5] = [
            Kind::WrongCorrelationId,
            Kind::BytesAfterResponse,
            Kind::MalformedResponse,
            Kind::NoFrame,
            Kind::ResponseCut,
        ];
        matches!(self, Way::Whole(kind) if KINDS.contains(&kind))
    }
}

fn error_of_response(outcome: &Outcome) -> Option<i64> {
    let request = Gist::of_request(&codec::parse_hex(outcome.sent.as_ref()?).ok()?)?;
    let frame = codec::parse_hex(outcome.got.as_ref()?["frame"].as_str()?).ok()?;
    Gist::of(&request.api, MessageKind::Response, request.version, &frame)?.error_of_whole()
}

fn length(list: &Json) -> Option<usize> {
    list.get("in_order").unwrap_or(list).as_array().map(Vec::len)
}

/// The integers in a value or a matcher, without those that it rules out.
pub(crate) fn numbers(json: &Json) -> Vec<i64> {
    match json {
        Json::Array(elements) => elements.iter().flat_map(numbers).collect(),
        Json::Object(members) => {
            members.iter().filter(|(name, _)| *name != "not").flat_map(|(_, inner)| numbers(inner)).collect()
        }
        _ => Vec::from_iter(json.as_i64()),
    }
}

/// The errors of which the failed step expects one. It is empty for a success, and if any error will do.
pub(crate) fn expected_errors(outcome: &Outcome) -> Vec<i64> {
    let mut codes = match &outcome.want {
        Some(Json::Object(fields)) => {
            let of_codes = fields.iter().filter(|(path, _)| path.ends_with("ErrorCode"));
            let may_succeed = |matcher: &Json| {
                ["one_of", "subset_of"]
                    .iter()
                    .any(|choice| matcher[choice].as_array().is_some_and(|codes| codes.contains(&0.into())))
            };
            of_codes.filter(|(_, matcher)| !may_succeed(matcher)).flat_map(|(_, matcher)| numbers(matcher)).collect()
        }
        Some(code) => Vec::from_iter(code.as_i64()),
        None => Vec::new(),
    };
    codes.retain(|code| *code != 0);
    codes.dedup();
    codes
}

/// An invariant that a check has broken, or an anomaly of `stress`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Broken<'a> {
    pub name: &'a str,
    /// The API and the field, unless the invariant is about data. What is stored wrongly shows in many responses.
    pub place: Option<(&'a str, &'a str)>,
}

impl<'a> Broken<'a> {
    pub fn of(outcome: &'a Outcome) -> Option<Broken<'a>> {
        if outcome.is_of_load() {
            let anomaly = outcome.case.rsplit('/').next()?;
            return Some(Broken { name: outcome.broken_must_invariant().unwrap_or(anomaly), place: None });
        }
        let symptom = outcome.symptom()?;
        if symptom.kind == Kind::BrokenInvariant {
            let place = (outcome.failed_api(), symptom.fields.first().map_or("", String::as_str));
            let is_about_data = outcome.class == Some(Class::WrongValue);
            return Some(Broken { name: symptom.call.as_deref()?, place: (!is_about_data).then_some(place) });
        }
        let origin = symptom.origin()?;
        let place = (!origin.is_about_data).then_some((&*origin.api, &*origin.field));
        Some(Broken { name: &origin.invariant, place })
    }
}
