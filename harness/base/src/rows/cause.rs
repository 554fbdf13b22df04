//! What went wrong in an outcome, apart from what varies between the checks that show one fault.

use std::collections::BTreeSet;
use std::fmt;

use serde_json::Value as Json;

use super::{Class, Kind, Outcome, Reason, Role, Stall, Symptom, UNREADABLE, word};

/// The identity of a fault. Two outcomes show the same one if their causes are equal. See docs/maintainers/judging.md.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Cause {
    class: Option<Class>,
    what: What,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum What {
    /// The class says all that is known.
    Class,
    Place(Place),
    /// A client gives up at an error of this API.
    GivesUp(String),
    /// The peer's own words, without amounts.
    Message(String),
    /// The judge's sentence about a row without a symptom, and for a broker the API that failed.
    Words {
        api: String,
        words: String,
    },
}

/// What went wrong and where, in the terms that all versions of an API share.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Place {
    kind: Kind,
    api: Option<String>,
    call: Option<String>,
    /// The name of the first wrong field, and its value if that is the same in each run.
    field: Option<(String, Option<String>)>,
    further_fields: BTreeSet<String>,
}

impl Cause {
    pub fn of(outcome: &Outcome) -> Cause {
        let what = match outcome.symptom() {
            None => return Cause::of_words(outcome),
            // A client's words only name the broker's error, and timing decides which error of a fault comes last.
            Some(Symptom { kind: Kind::GivesUp, value: Some(_), .. }) => What::GivesUp(outcome.api.to_string()),
            // Timing decides in which call a client reports an error, and whether it has sent its request by then.
            Some(Symptom { message: Some(message), .. }) => What::Message(without_amounts(message)),
            // Which requests a stalled client repeats is a count within a time, so a place lacks them.
            Some(symptom) => What::Place(Place::of(symptom)),
        };
        Cause::new(outcome, what)
    }

    /// The cause by which any outcome can be compared with one that has no symptom.
    pub fn of_words(outcome: &Outcome) -> Cause {
        let api = if outcome.role == Role::Broker { outcome.failed_api() } else { "" };
        Cause::new(outcome, What::Words { api: api.to_owned(), words: without_amounts(outcome.shared_words()) })
    }

    /// The cause as far as a row shows it without its words.
    pub fn of_class(outcome: &Outcome) -> Cause {
        Cause::new(outcome, What::Class)
    }

    /// A race may spoil more of a response in one attempt than in the next.
    pub(super) fn without_further_fields(mut self) -> Cause {
        if let What::Place(place) = &mut self.what {
            place.further_fields.clear();
        }
        self
    }

    fn new(outcome: &Outcome, what: What) -> Cause {
        match outcome.class.or_else(|| outcome.first.as_ref()?.class) {
            // The machine decides whether an exhausted peer crashes, hangs or runs out of memory, and with which words.
            Some(class) if class.severity() == 1 => Cause { class: Some(Class::Crash), what: What::Class },
            class => Cause { class, what },
        }
    }
}

impl Place {
    fn of(symptom: &Symptom) -> Place {
        let mut names = symptom.fields.iter().map(|path| field_name(path).to_owned());
        Place {
            kind: symptom.kind,
            api: symptom.api.clone(),
            call: symptom.call.clone(),
            field: names.next().map(|name| (name, symptom.value.clone())),
            further_fields: names.collect(),
        }
    }
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str(&word(self.kind))?;
        self.api.iter().chain(&self.call).try_for_each(|place| write!(f, " in {place}"))?;
        if let Some((name, value)) = &self.field {
            write!(f, " at {name}")?;
            value.iter().try_for_each(|value| write!(f, " = {value}"))?;
        }
        self.further_fields.iter().try_for_each(|name| write!(f, ", {name}"))
    }
}

/// The place of the cause, and then a stall and the peer's words. Known deviations match this text.
impl fmt::Display for Symptom {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        Place::of(self).fmt(f)?;
        if let Some(Stall { repeats, after, .. }) = &self.stall {
            after.iter().try_for_each(|api| write!(f, " after {api}"))?;
            if !repeats.is_empty() {
                write!(f, " repeating {}", repeats.join(", "))?;
            }
        }
        self.message.iter().try_for_each(|message| write!(f, ": {}", general(message)))
    }
}

/// The parts of a path. A selector may have dots of its own.
pub fn segments(path: &str) -> Vec<&str> {
    let mut is_in_selector = false;
    let ends_segment = |letter| {
        is_in_selector = letter == '[' || is_in_selector && letter != ']';
        letter == '.' && !is_in_selector
    };
    path.split(ends_segment).collect()
}

/// The name of a field, which is the same in versions that nest it differently.
pub fn field_name(path: &str) -> &str {
    segments(path).pop().and_then(|last| last.split('[').next()).unwrap_or_default()
}

/// A field of a broker's response that did not meet its expectation.
pub struct WrongField<'o> {
    pub path: &'o str,
    pub got: &'o Json,
    /// A value or a matcher.
    pub want: &'o Json,
}

impl<'o> WrongField<'o> {
    pub fn segments(&self) -> Vec<&'o str> {
        segments(self.path)
    }

    pub fn name(&self) -> &'o str {
        field_name(self.path)
    }

    pub fn is_error_code(&self) -> bool {
        self.name().ends_with("ErrorCode")
    }

    /// The first error that came, and that the expectation does not name.
    pub fn error(&self) -> Option<i64> {
        let listed = |json: &Json| -> Vec<i64> {
            json.as_array().map_or(std::slice::from_ref(json), Vec::as_slice).iter().filter_map(Json::as_i64).collect()
        };
        let expected = listed(self.want);
        listed(self.got).into_iter().find(|code| self.is_error_code() && *code != 0 && !expected.contains(code))
    }

    /// Whether it is an error code that had to say that all is well.
    pub fn wants_success(&self) -> bool {
        let want = self.want.to_string();
        self.is_error_code() && !want.contains(|digit| ('1'..='9').contains(&digit)) && !want.contains("not")
    }
}

impl Outcome {
    /// The API of the request at which a check failed. In a broker's case, it may be that of another step.
    pub fn failed_api(&self) -> &str {
        let api = self.symptom_or_quote().and_then(|symptom| symptom.api.as_deref());
        api.filter(|_| self.role == Role::Broker).unwrap_or(self.column().0)
    }

    /// The detail, without the step or call that it names.
    pub fn what_happened(&self) -> &str {
        self.symptom_or_quote().and_then(|symptom| symptom.text.as_deref()).unwrap_or(self.judged_detail())
    }

    /// The part of that which all checks with the same fault share.
    pub(super) fn shared_words(&self) -> &str {
        let text = self.what_happened();
        match self.role {
            // The rest of each of these is our decoder's error.
            Role::Codec if self.reason == Some(Reason::MalformedOutput) => UNREADABLE,
            Role::Broker if self.class == Some(Class::WrongBytes) => text.split(": ").next().unwrap_or(text),
            Role::Codec => text.split(" at ").next().unwrap_or(text),
            Role::Broker | Role::Client | Role::App => text,
        }
    }

    /// The sentence of the invariant that a broker broke, if that is the deviation.
    pub fn broken_invariant(&self) -> Option<&str> {
        self.symptom().filter(|symptom| symptom.kind == Kind::BrokenInvariant).and(self.want.as_ref()?.as_str())
    }

    /// The number of the step or call at which a check failed.
    pub fn failed_step(&self) -> usize {
        self.symptom_or_quote().and_then(|symptom| symptom.step).unwrap_or(1)
    }

    /// The `detail` as the judge wrote it, without the sentence that a known deviation put in front of it.
    pub(crate) fn judged_detail(&self) -> &str {
        let detail = self.detail.as_deref().unwrap_or_default();
        let seen = |why: &String| detail.strip_prefix(why)?.strip_prefix(" (")?.strip_suffix(')');
        self.known.as_ref().and_then(seen).unwrap_or(detail)
    }

    /// The wrong field that the detail of a broker's outcome names.
    pub fn wrong_field(&self) -> Option<WrongField<'_>> {
        let values = self.got.as_ref().filter(|_| self.role == Role::Broker)?.get("values")?.as_object()?;
        let (path, got) = values.get_key_value(self.symptom_or_quote()?.fields.first()?)?;
        Some(WrongField { path, got, want: self.want.as_ref()?.get(path)? })
    }
}

/// The words of a message that no count and no time can change. It drops numbers, units of time, plurals and repeated words.
pub fn without_amounts(text: &str) -> String {
    /// Messages are cut at a length, so the digits of a number decide where a long one ends.
    const WORDS: usize = 24;
    const UNITS: [&str; 12] =
        ["", "n", "u", "µ", "m", "sec", "second", "milli", "millisecond", "min", "minute", "hour"];
    let general = general(text);
    let mut words = Vec::new();
    for word in general.split(|letter: char| !letter.is_alphanumeric()).map(|word| word.trim_end_matches('s')) {
        if !UNITS.contains(&word) && !words.contains(&word) && words.len() < WORDS {
            words.push(word);
        }
    }
    words.join(" ")
}

/// Replaces what is quoted or in brackets, and each word that has a digit or is a checksum, with `#`. A stand-in has a
/// digit, so a text gives the same here as its copy in a file.
pub(super) fn general(text: &str) -> String {
    let text = crate::private::names().in_line(text.to_owned());
    let mut bare = String::new();
    let mut closer = None;
    for letter in text.chars() {
        match (closer, letter) {
            (Some(end), _) => closer = closer.filter(|_| letter != end),
            (None, '"' | '[') => {
                closer = Some(if letter == '[' { ']' } else { letter });
                bare.push('#');
            }
            (None, _) => bare.push(letter),
        }
    }
    let ends_word = |letter: char| !letter.is_alphanumeric() && !"-_".contains(letter);
    let mut general = String::new();
    for piece in bare.split_inclusive(ends_word) {
        let word = piece.trim_end_matches(ends_word);
        let is_checksum = word.len() == 8 && word.bytes().all(|byte| byte.is_ascii_hexdigit());
        general += if is_checksum || word.contains(|letter: char| letter.is_ascii_digit()) { "#" } else { word };
        general += &piece[word.len()..];
    }
    general.replace("# bytes", "# byte")
}
