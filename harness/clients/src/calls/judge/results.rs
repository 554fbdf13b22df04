//! Judges what a client returned to its caller, by what the broker sent.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::time::Duration;

use codec::{DecodeErrorKind, FrameLayout, MessageKind, decode_frame};
use serde_json::{Value as Json, json};

use super::{Judge, Shown};
use crate::calls::compare::{
    Deviation, Truth, deviation, differs, error_code, error_code_shown, in_fixed_order, is_failure, result_of,
};
use crate::calls::{Due, OPTIONS};
use crate::server::ServedRequest;
use crate::server::tls::Certificate;
use base::rows::{Class, Kind, Reason};
use show::error_name;

impl<'a> Judge<'a> {
    /// Judges the records that the client read or wrote.
    fn records(&self, shown: &Shown<'_>) -> Result<(), Box<Deviation>> {
        let due = &self.case.expect.outcome;
        let request = self.protocol.api(self.case.operation.api, MessageKind::Request);
        let reads = !request.is_some_and(|request| records::are_in(request));
        let called = self.called().next().is_some();
        let (records, error) = match shown {
            Shown::Results(results) => crate::calls::records::shown(results),
            Shown::Refused(text) | Shown::Failed { text, .. } if !called => return self.not_sent((*text).into()),
            Shown::Refused(text) | Shown::Failed { text, .. } if !due.contains(&Due::Failed) => {
                return Err(deviation(Class::TooStrict, Kind::CallFails).got((*text).into()));
            }
            Shown::Refused(_) | Shown::Failed { .. } => return Ok(()),
        };
        let may_fail = due.contains(&Due::Failed);
        match error {
            Some(error) if !called => return self.not_sent(error.clone()),
            None if *due == [Due::Failed] => {
                return Err(deviation(Class::ErrorHidden, Kind::CallSucceeds));
            }
            _ => {}
        }
        let judged = match reads {
            true => crate::calls::records::read(self.case, self.driven, &records, error.is_some() && may_fail),
            false if error.is_some() && may_fail => Ok(()),
            false => crate::calls::records::written(self.protocol, self.case, self.driven),
        };
        match (judged, error) {
            // A consumer may report an error and carry on. A producer must not report one for records that it wrote.
            (Ok(()), Some(error)) if !reads && !may_fail => {
                Err(deviation(Class::TooStrict, Kind::FailsAfterWriting).got(error.clone()))
            }
            (Err(_), Some(error)) if !may_fail => Err(deviation(Class::TooStrict, Kind::CallFails).got(error.clone())),
            // A case that allows failure has malformed bytes.
            (Err(shown), _) if may_fail && shown.class == Class::InventedValue => {
                let symptom = Kind::AcceptsMalformedRecords.into();
                Err(Box::new(Deviation { class: Class::TooLenient, symptom, ..*shown }))
            }
            (Err(lack), _) if reads && self.driven.elapsed >= Duration::from_millis(self.case.operation.timeout_ms) => {
                Err(self.after_timeout(lack))
            }
            (judged, _) => judged,
        }
    }

    /// The last records may be missing only because the client was slow. One that has fetched past them has dropped them
    /// or still holds them, and only a retry can tell which.
    fn after_timeout(&self, mut lack: Box<Deviation>) -> Box<Deviation> {
        let missing = lack.want.as_ref().filter(|_| lack.class == Class::Lossy && lack.got == Some(Json::Null));
        let Some(offset) = missing.and_then(|record| record["Offset"].as_i64()) else { return lack };
        lack.reason = Some(Reason::TimedOut);
        if !self.called().any(|exchange| crate::calls::records::fetches_past(exchange, offset)) {
            lack.class = Class::NoAnswer;
            lack.symptom = Kind::ReadTimesOut.into();
        }
        lack
    }

    /// Judges the client's result.
    pub(super) fn shown(&self, shown: &Shown<'_>) -> Result<(), Box<Deviation>> {
        if self.case.operation.facts.records {
            return self.records(shown);
        }
        let due = &self.case.expect.outcome;
        let called = self.called().next().is_some();
        match shown {
            // It only matters that nothing was sent: a client may have no distinct error for a refusal.
            Shown::Refused(text) | Shown::Failed { text, .. } if !called => self.not_sent((*text).into()),
            Shown::Results(results) if !called && is_failure(results) => {
                self.identities(results)?;
                self.not_sent(results.iter().map(in_fixed_order).collect())
            }
            Shown::Refused(_) | Shown::Failed { .. } if due.contains(&Due::Failed) => Ok(()),
            Shown::Refused(text) => self.failed(text, None),
            Shown::Failed { text, code } => self.failed(text, *code),
            Shown::Results(results) if due.contains(&Due::Answer) || due.contains(&Due::Partly) => {
                match self.results(results) {
                    Err(_) if due.contains(&Due::Failed) && self.all_failed(results) => self.only_failures(results),
                    judged => judged,
                }
            }
            Shown::Results(results) if self.all_failed(results) => self.only_failures(results),
            Shown::Results(results) => {
                let other = self.case.replies.iter().any(|reply| reply.wrong_correlation || reply.stray.is_some());
                let (class, what) = if other {
                    (Class::WrongValue, Kind::AcceptsWrongCorrelationId)
                } else {
                    self.made_up(Kind::InventsSuccess)
                };
                Err(deviation(class, what).got(results.iter().map(in_fixed_order).collect()))
            }
        }
    }

    /// Whether the client reports a failure for every requested resource.
    fn all_failed(&self, shown: &[Json]) -> bool {
        let asked = self.case.operation.resources().len();
        is_failure(shown.get(..asked).filter(|asked| !asked.is_empty()).unwrap_or(shown))
    }

    /// Checks a result in which every resource failed. Each must be listed, and extra results must match the response.
    fn only_failures(&self, shown: &[Json]) -> Result<(), Box<Deviation>> {
        self.identities(shown)?;
        if self.case.operation.is_asked() { self.unasked(shown) } else { Ok(()) }
    }

    /// Judges a client that refused the call or failed before it sent the request.
    fn not_sent(&self, got: Json) -> Result<(), Box<Deviation>> {
        let due = &self.case.expect.outcome;
        if !due.contains(&Due::Refused) {
            return Err(deviation(Class::TooStrict, Kind::GivesUpUnsent).got(got));
        }
        // A client must ask the broker to learn which versions it supports. It may refuse an operation at once, but
        // that proves nothing if it never sends this operation at all.
        let of_the_broker = !self.case.caps.is_empty() || self.case.head.api != self.case.operation.api;
        // A client must send nothing to a broker with an invalid certificate.
        let is_impostor = self.case.tls.is_some_and(|certificate| certificate != Certificate::Right);
        let asked_nothing = self.driven.exchanges.is_empty() && self.driven.before == 0 && !is_impostor;
        if asked_nothing && (of_the_broker || !self.driven.sends) {
            let what = Kind::GivesUpUnasked;
            return Err(deviation(Class::TooStrict, what).got(got));
        }
        Ok(())
    }

    /// Checks that there is one result per resource, in the requested order, and that each names its resource.
    fn identities(&self, shown: &[Json]) -> Result<(), Box<Deviation>> {
        for (index, resource) in self.case.operation.resources().iter().enumerate() {
            let absent = Json::Null;
            let result = shown.get(index).unwrap_or(&absent);
            for name in &self.case.operation.facts.same_by {
                let (path, want) = (format!("[{index}].{name}"), &resource[name]);
                match result.get(name) {
                    Some(got) if got == want => {}
                    Some(got) => {
                        let what = Kind::WrongResource;
                        return Err(differs(Class::WrongValue, &path, want, got, what));
                    }
                    None => {
                        let what = Kind::MissingResult;
                        return Err(differs(Class::Lossy, &path, want, &Json::Null, what));
                    }
                }
            }
        }
        Ok(())
    }

    /// Whether the client must return this field of a result that it received.
    fn must_show(&self, field: &str) -> bool {
        let operation = &self.case.operation;
        // A client need not return a field that the operation did not request.
        let option = OPTIONS.iter().find(|(option, _)| match field {
            "Synonyms" => *option == "synonyms",
            "Documentation" => *option == "documentation",
            _ => false,
        });
        let asked = option.is_none_or(|(option, _)| operation.option(option));
        // No client has to return unknown tagged fields.
        let known = field != "_tags";
        let of_kind = operation.facts.same_by.iter().chain(&operation.facts.entries).any(|always| always == field);
        let always = field == "Name" || of_kind;
        known && asked && (always || self.driven.shows.as_ref().is_none_or(|shows| shows.contains(field)))
    }

    /// Classifies a result that no valid response explains. The client accepted a malformed response or invented it.
    fn made_up(&self, what: Kind) -> (Class, Kind) {
        let responses = self.called().filter_map(|exchange| self.response(exchange));
        let errors: Vec<_> = responses.filter_map(|(layout, frame)| decode_frame(&layout, frame).err()).collect();
        let what = if errors.is_empty() { what } else { Kind::AcceptsMalformedResponse };
        let mut taken = errors.into_iter().filter_map(|error| match error.kind {
            DecodeErrorKind::TagSectionMissing => Some(Kind::AcceptsMissingTags),
            // The error is located after all results.
            _ if error.path.is_empty() || error.path.starts_with("_tags") => Some(Kind::AcceptsMalformedTags),
            DecodeErrorKind::NullNotAllowed | DecodeErrorKind::NegativeLength(_) => Some(Kind::AcceptsNull),
            // These values are negative as signed 32-bit integers.
            DecodeErrorKind::LengthExceedsInput { claimed, .. }
            | DecodeErrorKind::CountExceedsInput { claimed, .. }
                if claimed > i32::MAX as u64 =>
            {
                Some(Kind::AcceptsNegativeLength)
            }
            DecodeErrorKind::VarintTooLong => Some(Kind::AcceptsLongVarint),
            _ => None,
        });
        taken.next().map_or((Class::InventedValue, what), |what| (Class::TooLenient, what))
    }

    /// Judges a call that failed when results were expected. It passes if the broker sent an error for every resource.
    fn failed(&self, text: &str, code: Option<i64>) -> Result<(), Box<Deviation>> {
        let truths = self.truths(|exchange| exchange.delivered);
        let resources = self.case.operation.resources().iter();
        let codes: Vec<i64> = match self.case.operation.is_asked() {
            true => resources.filter_map(|r| self.find(&truths, r)).map(error_code).collect(),
            false => self.list().as_ref().map(error_code_shown).into_iter().collect(),
        };
        let got = json!({ "error": text, "code": code });
        if !self.case.operation.is_asked() && codes == [0] && code.is_some_and(|code| code > 0) {
            let what = Kind::FailsAllEntries;
            return Err(deviation(Class::Lossy, what).got(got));
        }
        if codes.is_empty() || codes.iter().all(|code| *code == 0) {
            return Err(deviation(Class::TooStrict, Kind::FailsWithoutError).got(got));
        }
        if codes.contains(&0) {
            let what = Kind::FailsAllResults;
            return Err(deviation(Class::Lossy, what).got(got));
        }
        // A client may map an unknown error code to any error.
        let is_other = |code: &i64| !codes.contains(code) && codes.iter().all(|code| error_name(*code).is_some());
        match code.filter(is_other) {
            Some(_) => {
                let what = Kind::FailsWithOtherCode;
                Err(differs(Class::WrongValue, "ErrorCode", &codes.into(), &got, what))
            }
            None => Ok(()),
        }
    }

    /// Returns the response of an exchange, with its layout.
    fn response<'e>(&self, exchange: &'e ServedRequest) -> Option<(FrameLayout, &'e [u8])> {
        let (frame, (key, version)) = exchange.answer.as_deref().zip(exchange.api)?;
        let spec = self.protocol.api_by_key(key, MessageKind::Response)?;
        Some((self.protocol.frame_layout(spec, version).ok()?, frame))
    }

    /// Returns the broker's result for each resource in these exchanges, newest first.
    pub(super) fn truths(&self, of: impl Fn(&ServedRequest) -> bool) -> Vec<Truth<'a>> {
        let mut truths = Vec::new();
        for exchange in self.called().filter(|exchange| of(exchange)) {
            let Some((layout, frame)) = self.response(exchange) else { continue };
            let Ok(decoded) = decode_frame(&layout, frame) else { continue };
            let body = decoded.body().value().to_json();
            let name = self.case.operation.results_in();
            let kind = self.case.operation.facts;
            for (index, element) in body.get(name).and_then(Json::as_array).into_iter().flatten().enumerate() {
                for (inner, value) in kind.things(element).into_iter().enumerate() {
                    let within = kind.within.as_ref().map_or(String::new(), |within| format!(".{within}[{inner}]"));
                    let path = format!("{name}[{index}]{within}");
                    truths.push(Truth { path, value, frame, layout: layout.clone() });
                }
            }
        }
        truths.reverse();
        truths
    }

    /// The broker's result for a resource.
    fn find<'t>(&self, truths: &'t [Truth<'a>], resource: &Json) -> Option<&'t Truth<'a>> {
        let identity = |json| self.case.operation.identity(json);
        truths.iter().find(|truth| identity(&truth.value) == identity(resource))
    }

    /// Returns the body of the last complete response. If several nodes answered, a response with an error is
    /// preferred.
    fn list(&self) -> Option<Json> {
        let body = |exchange: &ServedRequest| {
            let (layout, frame) = self.response(exchange)?;
            Some(decode_frame(&layout, frame).ok()?.body().value().to_json())
        };
        let delivered = self.called().filter(|exchange| exchange.delivered);
        let last: BTreeMap<i32, &ServedRequest> = delivered.map(|exchange| (exchange.node, exchange)).collect();
        let bodies: Vec<Json> = last.values().filter_map(|exchange| body(exchange)).collect();
        bodies.iter().find(|body| error_code_shown(body) != 0).or(bodies.last()).cloned()
    }

    /// The identity of a result's resource, as a string.
    fn key(&self, result: &Json) -> String {
        Json::from(self.case.operation.identity(result)).to_string()
    }

    /// Compares the result of a list operation with the broker's list.
    fn listed(&self, shown: &[Json]) -> Result<(), Box<Deviation>> {
        let Some(list) = self.list() else {
            let (class, what) = self.made_up(Kind::InventsList);
            return Err(deviation(class, what).got(shown.iter().map(in_fixed_order).collect()));
        };
        let code = error_code_shown(&list);
        if code != 0 {
            let what = Kind::ErrorAsList;
            return Err(differs(Class::ErrorHidden, "ErrorCode", &code.into(), &0.into(), what));
        }
        let must_show = |field: &str| self.must_show(field);
        // A client that lists only names returns no errors for individual entries.
        let shows_errors = must_show("ErrorCode");
        let mut truths = self.truths(|exchange| exchange.delivered);
        for truth in truths.iter_mut().filter(|_| !shows_errors) {
            truth.value["ErrorCode"] = 0.into();
        }
        let usual = self.case.operation.facts.usual.as_ref().and_then(Json::as_object);
        let is_usual = |truth: &Truth<'_>| {
            let mut usual = usual.into_iter().flatten();
            usual.all(|(field, value)| {
                ["", value.as_str().unwrap_or("")].contains(&truth.value[field].as_str().unwrap_or(""))
            })
        };
        // Use hash maps, since a list can have tens of thousands of entries.
        let (mut by_key, mut left): (HashMap<String, &Json>, HashMap<String, usize>) = Default::default();
        shown.iter().for_each(|result| _ = by_key.entry(self.key(result)).or_insert(result));
        for truth in &truths {
            let key = self.key(&truth.value);
            let result = by_key.get(&key).copied();
            *left.entry(key).or_default() += 1;
            if result.is_none() && !is_usual(truth) {
                continue;
            }
            result_of(truth, result.unwrap_or(&Json::Null), &must_show, &|_| false)?;
        }
        let mut came = |result: &&Json| match left.get_mut(&self.key(result)) {
            Some(left @ 1..) => {
                *left -= 1;
                true
            }
            _ => false,
        };
        match shown.iter().find(|result| !came(result)) {
            Some(more) => {
                let what = Kind::InventsListEntry;
                Err(deviation(Class::InventedValue, what).got(in_fixed_order(more)))
            }
            None => Ok(()),
        }
    }

    /// Whether a request asks only for more than the call needs, such as the other end of a partition.
    fn is_extra(&self, exchange: &ServedRequest) -> bool {
        let operation = &self.case.operation;
        let request = exchange.decoded.as_ref().ok().filter(|_| operation.facts.may_ask_more);
        let Some(sent) = request.and_then(|request| operation.api_facts.asked(&request.body)) else { return false };
        let is_sent = |fields: &serde_json::Map<String, Json>| {
            sent.iter().any(|sent| fields.iter().all(|(name, value)| sent[name] == *value))
        };
        !operation.resources().iter().filter_map(Json::as_object).any(is_sent)
    }

    /// Compares the client's results with the broker's.
    fn results(&self, shown: &[Json]) -> Result<(), Box<Deviation>> {
        if !self.case.operation.is_asked() {
            return self.listed(shown);
        }
        let truths = self.truths(|exchange| exchange.delivered && !self.is_extra(exchange));
        let must_show = |field: &str| self.must_show(field);
        let is_identity = |field: &str| self.case.operation.facts.same_by.iter().any(|by| by == field);
        let asked = self.case.operation.resources();
        let may_fail = self.case.expect.outcome.contains(&Due::Failed);
        for (index, resource) in asked.iter().enumerate() {
            let absent = Json::Null;
            let result = shown.get(index).unwrap_or(&absent);
            match self.find(&truths, resource) {
                // If the whole call may fail, the client may also give up halfway through the results.
                Some(_) if may_fail && result.get("error").is_some() && is_failure(std::slice::from_ref(result)) => {}
                Some(truth) => result_of(truth, result, &must_show, &is_identity)?,
                None if is_failure(std::slice::from_ref(result)) && self.case.expect.outcome.contains(&Due::Partly) => {
                }
                None if is_failure(std::slice::from_ref(result)) => {
                    let what = Kind::FailsAnsweredResource;
                    return Err(deviation(Class::TooStrict, what).got(in_fixed_order(result)));
                }
                None => {
                    let what = match shown.get(index) {
                        Some(_) => Kind::InventsResult,
                        None => Kind::InventsSuccess,
                    };
                    let (class, what) = self.made_up(what);
                    return Err(deviation(class, what).got(in_fixed_order(result)));
                }
            }
        }
        self.identities(shown)?;
        self.unasked(shown)
    }

    /// Checks that any results for unrequested resources match the broker's.
    fn unasked(&self, shown: &[Json]) -> Result<(), Box<Deviation>> {
        let truths = self.truths(|exchange| exchange.delivered);
        let must_show = |field: &str| self.must_show(field);
        let is_identity = |field: &str| self.case.operation.facts.same_by.iter().any(|by| by == field);
        let mut by_key: HashMap<String, VecDeque<&Truth>> = HashMap::new();
        truths.iter().for_each(|truth| by_key.entry(self.key(&truth.value)).or_default().push_back(truth));
        for (index, result) in shown.iter().enumerate() {
            let came = by_key.get_mut(&self.key(result)).and_then(VecDeque::pop_front);
            if index < self.case.operation.resources().len() {
                continue;
            }
            match came {
                Some(truth) => result_of(truth, result, &must_show, &is_identity)?,
                None => {
                    let what = Kind::InventsExtraResult;
                    let (class, what) = self.made_up(what);
                    return Err(deviation(class, what).got(in_fixed_order(result)));
                }
            }
        }
        Ok(())
    }
}
