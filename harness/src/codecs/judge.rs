//! Judges how a codec handled a case. The verdict is a pure function of the case and the observation.

use crate::codecs::{Allowed, Expected, Vector, batches};
use base::case::expect::Path;
use base::judge::{Judgement, Subject, outcome_of};
use base::peer::{self, Answer, Said};
use base::rows::{At, Class, Kind, Level, Op, Outcome, Reason, Role, Symptom, UNREADABLE, Verdict, word};
use cases::Part;
use codec::{AbsentFields, EncodeError, EncodeErrorKind, Value};
use serde_json::{Value as Json, json};
use show::text::counted;
use std::time::Duration;

/// The result of one request to a codec.
#[derive(Clone, Debug, PartialEq)]
pub enum Observation {
    /// The decoded value and the number of unread bytes, which is negative if the codec read past the end.
    Value(Json, i64),
    /// The encoded bytes.
    Bytes(Vec<u8>),
    /// The codec rejected the input.
    Rejected(String),
    /// The codec panicked, and the adapter caught the panic.
    Panicked(String),
    /// The codec reports that it does not support this message, version, part or operation.
    Unsupported(String),
    /// The request was not sent, because the codec does not declare support for it.
    Undeclared(String),
    /// The process crashed.
    Crashed(String),
    /// The request timed out.
    Hung(Duration),
    /// The process exceeded its memory cap.
    Memory,
    /// The process died because a single allocation exceeded its limit.
    Reserved {
        /// The size of the allocation, in bytes.
        asked: u64,
        /// The limit, in bytes.
        cap: u64,
    },
    /// The library supports the request, but its adapter does not.
    Gap(String),
    /// The adapter violated the adapter protocol.
    Broken(String),
    /// The peer is no longer running.
    Gone(String),
}

/// Converts an adapter's reply, or the reason why the request was not sent.
impl From<Result<Answer, String>> for Observation {
    fn from(answer: Result<Answer, String>) -> Observation {
        answer.map_or_else(Observation::Undeclared, Observation::from)
    }
}

impl From<Answer> for Observation {
    fn from(answer: Answer) -> Observation {
        let line = match answer {
            Answer::Line(line) => line,
            Answer::Crashed(how) => return Observation::Crashed(how),
            Answer::Hung(limit) => return Observation::Hung(limit),
            Answer::Memory(_) => return Observation::Memory,
            Answer::Reserved { asked, cap } => return Observation::Reserved { asked, cap },
            Answer::Garbage(what) => return Observation::Broken(what),
            Answer::Gone(why) => return Observation::Gone(why),
        };
        match Said::of(&line) {
            Ok(Said::Value(value, left)) => {
                let mut value = value.clone();
                restore_integers(&mut value);
                Observation::Value(value, left)
            }
            Ok(Said::Bytes(hex)) => codec::parse_hex(hex).map_or_else(Observation::Broken, Observation::Bytes),
            Ok(Said::Error(why, _)) => Observation::Rejected(why.to_owned()),
            Ok(Said::Panic(what)) => Observation::Panicked(what.to_owned()),
            Ok(Said::Unsupported(why)) => Observation::Unsupported(why.to_owned()),
            Ok(Said::Gap(why)) => Observation::Gap(why.to_owned()),
            Ok(Said::Refused(_)) => Observation::Broken("only a client adapter may reply with `refused`".to_owned()),
            Err(what) => Observation::Broken(what),
        }
    }
}

/// From 2^53 upwards, a double holds only even integers. Some JSON writers print these only in floating-point notation.
const INTEGERS_END: f64 = (1_u64 << 53) as f64;

/// Converts large doubles to integers, so that the notation of a number does not affect the comparison.
fn restore_integers(json: &mut Json) {
    match json {
        Json::Number(number) if number.is_f64() => {
            let double = number.as_f64().unwrap_or_default();
            // The cast is exact: a double of this size is an integer, and this one fits in an int64.
            if double.abs() >= INTEGERS_END && (i64::MIN as f64..-(i64::MIN as f64)).contains(&double) {
                *number = (double as i64).into();
            }
        }
        Json::Array(elements) => elements.iter_mut().for_each(restore_integers),
        Json::Object(fields) => fields.values_mut().for_each(restore_integers),
        _ => {}
    }
}

/// Returns the operations to run for a case.
pub fn operations(case: &Vector) -> &'static [Op] {
    match case.rule.result {
        _ if case.rule.id == batches::WELL_FORMED => &[Op::Decode, Op::Encode],
        _ if case.is_batches() => &[Op::Decode],
        Expected::Valid => &[Op::Decode, Op::Encode, Op::Recode],
        // `Recode` runs only if the codec accepted the bytes: see `is_asked`.
        Expected::Acceptable => &[Op::Decode, Op::Recode],
        Expected::Invalid => &[Op::Decode],
        Expected::Refused => &[Op::Encode],
    }
}

/// Whether to run `op`, given the result of decoding. A codec that rejects acceptable bytes has nothing to recode.
pub fn is_asked(case: &Vector, op: Op, decoded: Option<&Observation>) -> bool {
    let took = matches!(decoded, Some(Observation::Value(..)));
    took || op != Op::Recode || case.rule.result != Expected::Acceptable
}

/// Builds the adapter request for an operation.
pub fn request(case: &Vector, op: Op) -> Json {
    let mut request = json!({ "message": &*case.spec.name, "version": case.version.0, "part": case.part.name() });
    request["op"] = word(if matches!(op, Op::Encode | Op::Recode) { op } else { Op::Decode }).into();
    match op {
        Op::Encode => request["value"] = stated(case),
        _ => request["bytes"] = codec::hex(case.bytes.as_deref().unwrap_or_default()).into(),
    }
    if op == Op::Encode && case.is_batches() {
        request["unusual"] = cases::batches::unusual(&request["value"]).into();
    }
    request
}

/// Returns the case's value with every field of this version filled in. Other fields that the case states are kept.
fn stated(case: &Vector) -> Json {
    let json = case.value().unwrap_or(Json::Null);
    match case.layout.from_json(&json, AbsentFields::Keep) {
        Ok(value) => case.layout.to_json(&value),
        _ => json,
    }
}

/// Returns the subject of the outcome for a case and an operation.
pub fn subject(case: &Vector, op: Op) -> Subject {
    Subject {
        role: Role::Codec,
        case: case.id.clone(),
        origin: case.origin(),
        api: case.spec.api_name().to_owned(),
        message: case.spec.name.to_string(),
        version: case.version,
        op,
        level: case.level,
    }
}

/// Returns the outcome of one observation. `fails` is the lowest level at which a deviation is a `fail`.
pub fn judge(case: &Vector, op: Op, seen: &Observation, peer: &str, fails: Level, elapsed: Duration) -> Outcome {
    outcome_of(subject(case, op), peer, judgement(case, op, seen), fails, elapsed)
}

/// Judges one observation.
pub fn judgement(case: &Vector, op: Op, seen: &Observation) -> Judgement {
    let mut judgement = judge_observation(case, op, seen);
    if let Some(path) = judgement.at.as_ref().map(|at| at.path.clone()) {
        let value = value_at(seen, &path);
        if let Some(symptom) = judgement.symptom_mut() {
            *symptom = symptom.clone().at(&path, value.as_ref());
        }
    }
    Judgement { input: case.input(), ..judgement.placed(case.spec.api_name(), case.version, None) }
}

/// The value that a decoder gave a field.
fn value_at(seen: &Observation, path: &str) -> Option<Json> {
    let Observation::Value(value, _) = seen else { return None };
    Path::parse(path).ok()?.find(value).next().map(|found| found.json())
}

fn judge_observation(case: &Vector, op: Op, seen: &Observation) -> Judgement {
    let found = find(case, op, seen);
    let shows = !matches!(found.verdict, Verdict::Pass | Verdict::Unsupported | Verdict::AdapterGap | Verdict::NotRun);
    let (sent, given) = match op {
        _ if !shows => (None, None),
        Op::Encode => (None, Some(stated(case))),
        _ => (case.bytes.as_deref().map(codec::hex), None),
    };
    let (want, got) = if shows { (want(case, op), got(seen)) } else { (None, None) };
    Judgement { sent, given, want: found.want.or(want), got: found.got.or(got), ..found }
}

/// The expected result, for the evidence.
fn want(case: &Vector, op: Op) -> Option<Json> {
    match (case.rule.result, op) {
        (Expected::Invalid | Expected::Refused, _) => Some("refuse".into()),
        (Expected::Acceptable, _) | (_, Op::Decode) => case.value(),
        _ => case.bytes.as_deref().map(|bytes| codec::hex(bytes).into()),
    }
}

fn got(seen: &Observation) -> Option<Json> {
    Some(match seen {
        Observation::Value(value, 0) => value.clone(),
        Observation::Value(value, left) => json!({ "value": value, "left": left }),
        Observation::Bytes(bytes) => codec::hex(bytes).into(),
        Observation::Rejected(why) => json!({ "error": why }),
        Observation::Panicked(what) => json!({ "panic": what }),
        Observation::Crashed(how) => json!({ "crashed": how }),
        Observation::Hung(limit) => json!({ "no answer within ms": limit.as_millis() as u64 }),
        Observation::Memory => json!({ "over the memory cap": true }),
        Observation::Reserved { asked, .. } => json!({ "asked for bytes": asked }),
        Observation::Unsupported(_)
        | Observation::Undeclared(_)
        | Observation::Gap(_)
        | Observation::Broken(_)
        | Observation::Gone(_) => return None,
    })
}

/// Whether a peer that declares this message and version must support the operation on this case.
///
/// These are optional: headers, frames, recoding, encoding unknown tags or invalid values, and tagged fields added
/// after the version was released. So is any record batch, because a library may lack its compression.
fn must_have(case: &Vector, op: Op) -> bool {
    if case.is_batches() {
        return false;
    }
    // Kafka adds tagged fields to released versions, and an older library treats them as unknown tags.
    if case.layout.layouts().iter().any(|(_, layout)| layout.fields().iter().any(|field| field.tag.is_some())) {
        return false;
    }
    let plain =
        |json: &Json| case.layout.from_json(json, AbsentFields::Drop).is_ok_and(|v| v.iter().all(|v| tags(v) == 0));
    case.part == Part::Body
        && match op {
            Op::Decode => true,
            Op::Encode => case.rule.result == Expected::Valid && case.value().as_ref().is_some_and(plain),
            _ => false,
        }
}

fn find(case: &Vector, op: Op, seen: &Observation) -> Judgement {
    match seen {
        // The codec only receives requests for messages and versions that it declares.
        Observation::Unsupported(why) if must_have(case, op) => {
            let (message, version) = (&case.spec.name, case.version);
            let what =
                format!("it declares {} for {message} version {version}, but replies `unsupported`: {why}", word(op));
            Judgement::of(Verdict::HarnessError, peer::broke_protocol(&what))
        }
        Observation::Unsupported(why) => Judgement::of(Verdict::Unsupported, why),
        Observation::Undeclared(why) => {
            Judgement { reason: Some(Reason::OtherVersions), ..Judgement::of(Verdict::Unsupported, why) }
        }
        Observation::Gap(why) => Judgement::of(Verdict::AdapterGap, why),
        Observation::Gone(why) => Judgement::of(Verdict::NotRun, why),
        Observation::Broken(what) => Judgement::of(Verdict::HarnessError, peer::broke_protocol(what)),
        Observation::Crashed(how) => Judgement::showing(Class::Crash, Symptom::from(Kind::Death).quoting(how)),
        Observation::Hung(limit) => {
            Judgement::showing(Class::Hang, Kind::NoReply.saying(format!("no reply within {} ms", limit.as_millis())))
        }
        Observation::Memory => {
            Judgement::showing(Class::Memory, Kind::OverMemory.saying("the codec exceeded its memory cap"))
        }
        Observation::Reserved { asked, cap } => {
            let input = match (&case.bytes, op) {
                (Some(bytes), Op::Decode | Op::Recode) => format!(" for {} bytes", bytes.len()),
                _ => String::new(),
            };
            let (asked, cap) = (*asked as f64 / 1e9, cap >> 30);
            Judgement::showing(
                Class::Memory,
                Kind::OverMemory.saying(format!("the codec allocates {asked:.1} GB{input} (cap: {cap} GiB)")),
            )
        }
        Observation::Panicked(what) => {
            Judgement::showing(Class::Panic, Kind::Panic.saying("the codec panicked").quoting(what))
        }
        Observation::Rejected(why) => refused(case, why),
        Observation::Value(value, _) if op == Op::Decode && case.is_batches() => {
            batches::decoded(case, value).unwrap_or_else(|error| misfit(value, &error))
        }
        Observation::Bytes(bytes) if op == Op::Encode && case.is_batches() => batches::encoded(case, bytes),
        Observation::Value(value, left) if op == Op::Decode => decoded(case, value, *left),
        Observation::Bytes(bytes) if op != Op::Decode => encoded(case, op, bytes),
        Observation::Value(..) | Observation::Bytes(_) => {
            let what = peer::broke_protocol("the reply does not match the requested operation");
            Judgement::of(Verdict::HarnessError, what)
        }
    }
}

fn allows(case: &Vector, allowed: Allowed) -> bool {
    case.rule.outcomes.contains(&allowed)
}

fn refused(case: &Vector, why: &str) -> Judgement {
    match case.rule.result {
        Expected::Invalid | Expected::Refused => Judgement::pass(),
        Expected::Acceptable if allows(case, Allowed::Refuse) => Judgement::variant("rejected, which the rule allows"),
        Expected::Acceptable | Expected::Valid => {
            Judgement::showing(Class::TooStrict, Symptom::from(Kind::Rejected).quoting(why))
        }
    }
}

fn decoded(case: &Vector, json: &Json, left: i64) -> Judgement {
    let past_end = || Kind::ReadsPastEnd.saying(format!("the codec read past the end of the input (`left` is {left})"));
    if case.rule.result == Expected::Invalid {
        // A value decoded from missing bytes is invented. A missing tag section holds no value, so that is only
        // leniency.
        let class = if case.rule.id == "truncated" { Class::InventedValue } else { Class::TooLenient };
        return Judgement::showing(class, if left < 0 { past_end() } else { Kind::AcceptsInvalid.into() });
    }
    let Ok(left) = u64::try_from(left) else { return Judgement::showing(Class::WrongValue, past_end()) };
    let got = match case.layout.from_json(json, AbsentFields::Drop) {
        // Peers return unknown tags in wire order or sorted. The adapter chooses the order, so ignore it.
        Ok(got) => by_tag(got),
        Err(error) => return misfit(json, &error),
    };
    let Some(bytes) = &case.bytes else { unreachable!("a case to decode has bytes") };
    // Valid bytes must be read completely.
    let due = match case.rule.result {
        Expected::Valid => Some(0),
        _ => case.layout.decode(bytes).ok().map(|ours| ours.left as u64),
    };
    if let Some(due) = due
        && left != due
        && !allows(case, Allowed::EitherReading)
    {
        return Judgement::showing(
            Class::WrongValue,
            Kind::LeavesBytes.saying(format!("the codec leaves {} unread, expected {due}", counted(left, "byte"))),
        );
    }
    read(case, &got)
}

/// Judges a value that does not fit the definition.
fn misfit(json: &Json, error: &EncodeError) -> Judgement {
    // The adapter writes the JSON, so a wrong JSON type is not the library's fault.
    if matches!(error.kind, EncodeErrorKind::Type(_) | EncodeErrorKind::Text(_)) && !is_other_number(json, &error.path)
    {
        let what = format!("the value has the wrong JSON form: {error}");
        return Judgement::of(Verdict::HarnessError, peer::broke_protocol(&what));
    }
    Judgement::showing(
        Class::WrongValue,
        Kind::ValueDoesNotFit.saying(format!("the value does not fit the definition: {error}")).at(&error.path, None),
    )
}

/// Whether the value at `path` is a number or numeric string that is not an int64 and so is wrong in any notation.
fn is_other_number(json: &Json, path: &str) -> bool {
    let Ok(path) = Path::parse(path) else { return false };
    let number: Option<f64> = path.find(json).next().and_then(|found| match found.json() {
        Json::String(digits) => digits.parse().ok(),
        found => found.as_f64(),
    });
    number.is_some_and(|number| number.is_finite() && (number.fract() != 0.0 || number.abs() >= INTEGERS_END))
}

/// Judges the value that a codec read from valid or acceptable bytes.
fn read(case: &Vector, got: &[Value]) -> Judgement {
    let listed = |json: &Json| case.layout.from_json(json, AbsentFields::Keep).ok().map(by_tag);
    let values = case.values();
    if values.iter().any(|json| listed(json).as_deref() == Some(got)) {
        return Judgement::pass();
    }
    let ours = || Some(by_tag(case.layout.decode(case.bytes.as_deref()?).ok()?.value));
    let stated = case.value().as_ref().or(values.first()).and_then(listed);
    let Some(want) = stated.or_else(ours) else {
        // Our codec rejects these acceptable bytes, and they have no single correct reading.
        return Judgement::variant("accepted bytes that a codec may reject");
    };
    let Some(path) = case.layout.first_difference(&want, got) else { return Judgement::pass() };
    let may_drop = allows(case, Allowed::TagsDroppedOrKept) || case.rule.result == Expected::Acceptable;
    let dropped = may_drop && got.iter().all(|value| tags(value) == 0);
    if dropped && without_tags(&want) == got {
        // The codec may have read the tag into a field that this version lacks. Such fields are not compared.
        let of_other_version = case.rule.id == "tag-of-other-version";
        return Judgement::variant(match of_other_version {
            true => "not returned as an unknown tag: it was skipped, or read as in the versions that declare it",
            false => "unknown tags dropped",
        });
    }
    if allows(case, Allowed::ReplacementChar) && with_replacements(&want) == with_replacements(got) {
        return Judgement::variant("invalid UTF-8 replaced with U+FFFD");
    }
    // Dropping the tags is allowed, so the fault is in another field.
    let path = if dropped { case.layout.first_difference(&without_tags(&want), got).unwrap_or(path) } else { path };
    let span = span_of(case, &path);
    Judgement {
        at: Some(At {
            offset: span.map(|(start, _)| start as u64),
            length: span.map(|(_, length)| length as u64),
            path: path.clone(),
        }),
        ..Judgement::showing(Class::WrongValue, Kind::WrongValue.saying(format!("wrong value at {path}")))
    }
}

/// Offset and length of the field at a path, in the case's bytes.
fn span_of(case: &Vector, path: &str) -> Option<(usize, usize)> {
    use cases::PartLayout;
    let bytes = case.bytes.as_deref()?;
    let span = |view: codec::View, path: &str| {
        let node = view.get(path)?.node();
        Some((node.start as usize, (node.end - node.start) as usize))
    };
    match &case.layout {
        PartLayout::Single(layout) => span(codec::decode(layout, bytes).ok()?.view(), path),
        PartLayout::Frame(layout) => {
            let frame = codec::decode_frame(layout, bytes).ok()?;
            match path.split_once('.')? {
                ("header", path) => span(frame.header(), path),
                (_, path) => span(frame.body(), path),
            }
        }
    }
}

fn encoded(case: &Vector, op: Op, bytes: &[u8]) -> Judgement {
    match case.rule.result {
        Expected::Refused => return must_refuse(case, bytes),
        Expected::Acceptable => return recoded(case, bytes),
        Expected::Valid | Expected::Invalid => {}
    }
    let Some(want) = &case.bytes else { unreachable!("a case to encode has bytes") };
    if bytes == want {
        return Judgement::pass();
    }
    let (Ok(ours), Ok(theirs)) = (case.layout.decode(want), case.layout.decode(bytes)) else {
        return wrong_bytes(case, want, bytes, Kind::MalformedOutput);
    };
    if theirs.left > 0 {
        // If the value differs too, the rest is only a symptom, for example of a wrong length.
        return match ours.value == theirs.value {
            true => wrong_bytes(case, want, bytes, Kind::TrailingBytes),
            false => wrong_bytes(case, want, bytes, Kind::MalformedOutput),
        };
    }
    if ours.value == theirs.value && theirs.valid {
        // Only a tagged field with its default value has two valid encodings.
        return Judgement::variant(match theirs.canonical {
            true => "a tagged field is left out at its default",
            false => "a tagged field is written with its default",
        });
    }
    if without_tags(&ours.value) == without_tags(&theirs.value) && theirs.valid {
        let dropped = theirs.value.iter().all(|value| tags(value) == 0);
        return match (dropped, allows(case, Allowed::TagsDroppedOrKept), op) {
            (true, true, _) => Judgement::variant("unknown tags dropped"),
            (true, false, _) => at_difference(case, want, bytes, Class::Lossy, Kind::TagsDropped),
            _ => at_difference(case, want, bytes, Class::WrongBytes, Kind::TagsChanged),
        };
    }
    wrong_bytes(case, want, bytes, Kind::WrongBytes)
}

fn malformed(judgement: Judgement) -> Judgement {
    Judgement { reason: Some(Reason::MalformedOutput), ..judgement }
}

/// Like [`at_difference`], but does not blame unknown tags that the codec was allowed to drop.
fn wrong_bytes(case: &Vector, want: &[u8], got: &[u8], what: Kind) -> Judgement {
    let agreeing = |want: &[u8]| want.iter().zip(got).take_while(|(want, got)| want == got).count();
    if allows(case, Allowed::TagsDroppedOrKept)
        && let Ok(ours) = case.layout.decode(want)
        && let Ok(bare) = case.layout.encode(&without_tags(&ours.value))
        && agreeing(&bare) > agreeing(want)
    {
        let found = at_difference(case, &bare, got, Class::WrongBytes, what);
        // Offsets refer to the case's bytes, and these are other bytes.
        let at = found.at.map(|at| At { offset: None, length: None, ..at });
        return Judgement { at, want: Some(codec::hex(&bare).into()), ..found };
    }
    at_difference(case, want, got, Class::WrongBytes, what)
}

/// Judges the result of recoding acceptable bytes. The output must mean the same as the input.
fn recoded(case: &Vector, bytes: &[u8]) -> Judgement {
    if case.bytes.as_deref() == Some(bytes) {
        return Judgement::pass();
    }
    match case.layout.decode(bytes) {
        Err(error) => malformed(Judgement::showing(
            Class::WrongBytes,
            Kind::MalformedOutput.saying(format!("{UNREADABLE}: {error}")),
        )),
        Ok(theirs) if theirs.left > 0 => Judgement::showing(Class::WrongBytes, Kind::TrailingBytes),
        Ok(theirs) => match read(case, &by_tag(theirs.value)) {
            wrong @ Judgement { class: Some(_), .. } => Judgement { class: Some(Class::WrongBytes), ..wrong },
            finding => finding,
        },
    }
}

/// Judges an encoder that accepted a value that has no encoding.
fn must_refuse(case: &Vector, bytes: &[u8]) -> Judgement {
    let json = case.value().unwrap_or(Json::Null);
    let given = case.layout.from_json(&json, AbsentFields::Drop).map(by_tag).unwrap_or_default();
    let written = case.layout.decode(bytes).ok().filter(|written| written.valid && written.left == 0);
    let is = |value: &[Value]| written.as_ref().is_some_and(|written| written.value == value);
    if allows(case, Allowed::TagsDroppedOrKept) {
        return match (is(&given), is(&without_tags(&given))) {
            (true, _) => Judgement::variant("tagged fields written in ascending order"),
            (_, true) => Judgement::variant("unknown tags dropped"),
            _ => Judgement::showing(Class::WrongBytes, Kind::TagsUnordered),
        };
    }
    match (is(&given), allows(case, Allowed::Value)) {
        (true, true) => Judgement::variant("omitted a field that the version lacks"),
        (true, false) => Judgement::showing(Class::TooLenient, Kind::DropsAbsentField),
        (false, _) => Judgement::showing(Class::WrongBytes, Kind::EncodesInvalid),
    }
}

/// Names the field of the first difference, with its bytes: `wrong byte order at Name: got 05 00, want 00 05`.
fn at_difference(case: &Vector, want: &[u8], got: &[u8], class: Class, what: Kind) -> Judgement {
    const SHOWN: usize = 8;
    let first = want.iter().zip(got).take_while(|(want, got)| want == got).count();
    let place = case.layout.locate(want, got);
    let (field, start, length) = match &place {
        Some(place) if !place.0.is_empty() => place.clone(),
        _ => (format!("offset {first}"), first, want.len().max(got.len()) - first),
    };
    // A reversed length has different symptoms for different values. Naming the cause keeps them in one finding.
    let reversed =
        [2, 4, 8].into_iter().filter(|width| *width <= length).map(|width| start..start + width).find(|span| {
            let both = want.get(span.clone()).zip(got.get(span.clone()));
            want.len() == got.len()
                && span.contains(&first)
                && both.is_some_and(|(want, got)| want.iter().rev().eq(got))
        });
    let (what, span) = match reversed {
        Some(span) => (Kind::WrongByteOrder, span),
        None => (what, if first - start < SHOWN { start } else { first }..start + length),
    };
    let [got, want] = [got, want].map(|bytes| {
        let bytes = &bytes[span.start..span.end.min(bytes.len())];
        let digits: Vec<String> = bytes.iter().take(SHOWN).map(|byte| format!("{byte:02x}")).collect();
        let (before, after) =
            (if span.start > start { "... " } else { "" }, if bytes.len() > SHOWN { " ..." } else { "" });
        if bytes.is_empty() { "nothing".to_owned() } else { format!("{before}{}{after}", digits.join(" ")) }
    });
    let detail = what.saying(format!("{} at {field}: got {got}, want {want}", what.sentence()));
    let at = place.map(|(path, offset, length)| At { path, offset: Some(offset as u64), length: Some(length as u64) });
    let judgement = Judgement { at, ..Judgement::showing(class, detail) };
    if what == Kind::MalformedOutput { malformed(judgement) } else { judgement }
}

/// Returns the values without their unknown tags.
pub fn without_tags(values: &[Value]) -> Vec<Value> {
    rewritten(values.to_vec(), &|value| {
        if let Value::Struct(value) = value {
            value.tags.clear();
        }
    })
}

/// Returns the values with their unknown tags sorted by number.
pub fn by_tag(values: Vec<Value>) -> Vec<Value> {
    rewritten(values, &|value| {
        if let Value::Struct(value) = value {
            value.tags.sort_by_key(|&(tag, _)| tag);
        }
    })
}

/// Returns the values with invalid UTF-8 replaced by U+FFFD.
fn with_replacements(values: &[Value]) -> Vec<Value> {
    rewritten(values.to_vec(), &|value| {
        // Codecs may replace a run of invalid bytes with any number of U+FFFD.
        let text = match value {
            Value::Bytes(bytes) => String::from_utf8_lossy(bytes).into_owned(),
            Value::String(text) if text.contains(char::REPLACEMENT_CHARACTER) => text.clone(),
            _ => return,
        };
        let mut chars: Vec<char> = text.chars().collect();
        chars.dedup_by(|next, last| (*next, *last) == (char::REPLACEMENT_CHARACTER, char::REPLACEMENT_CHARACTER));
        *value = Value::String(chars.into_iter().collect());
    })
}

/// Applies `change` recursively to every value.
fn rewritten(mut values: Vec<Value>, change: &dyn Fn(&mut Value)) -> Vec<Value> {
    values.iter_mut().for_each(|value| rewrite(value, change));
    values
}

fn rewrite(value: &mut Value, change: &dyn Fn(&mut Value)) {
    change(value);
    match value {
        Value::Array(elements) => elements.iter_mut().for_each(|element| rewrite(element, change)),
        Value::Struct(fields) => fields.fields.iter_mut().for_each(|(_, field)| rewrite(field, change)),
        _ => {}
    }
}

/// How many unknown tags a value holds.
fn tags(value: &Value) -> usize {
    match value {
        Value::Array(elements) => elements.iter().map(tags).sum(),
        Value::Struct(value) => value.tags.len() + value.fields.iter().map(|(_, field)| tags(field)).sum::<usize>(),
        _ => 0,
    }
}

/// Whether the peer's handshake declares this operation, message and version. Only declared ones are judged.
pub fn declared(case: &Vector, op: Op, handshake: &base::peer::Handshake) -> bool {
    let has = |encode| handshake.range(&case.spec.name, encode).contains(case.version);
    let has_magic = |magic| handshake.range(&case.spec.name, op == Op::Encode).contains(magic);
    has(op == Op::Encode)
        && (op != Op::Recode || has(true))
        && (!case.is_batches() || cases::batches::magics(&batches::value(case)).all(has_magic))
}
