//! What went wrong in an outcome, apart from what varies between the checks that show one fault.

use serde_json::Value as Json;

use super::{Class, Outcome, Reason, Role, UNREADABLE};

/// A field of a broker's response that did not meet its expectation.
pub(crate) struct WrongField<'o> {
    pub path: &'o str,
    pub got: &'o Json,
    /// A value or a matcher.
    pub want: &'o Json,
}

impl WrongField<'_> {
    /// The parts of its path. A selector may have dots of its own.
    pub fn segments(&self) -> Vec<&str> {
        let mut is_in_selector = false;
        let ends_segment = |letter| {
            is_in_selector = letter == '[' || is_in_selector && letter != ']';
            letter == '.' && !is_in_selector
        };
        self.path.split(ends_segment).collect()
    }

    /// The name of the field, which is the same in versions that nest it differently.
    pub fn name(&self) -> &str {
        self.segments().pop().and_then(|last| last.split('[').next()).unwrap_or_default()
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
    /// The apparent cause: the known deviation, or what went wrong without steps, versions, names and numbers.
    pub fn cause(&self) -> String {
        if let Some(why) = &self.known {
            return why.clone();
        }
        if self.reason == Some(Reason::BrokerGone) {
            return self.symptom();
        }
        let expects_close = self.want.as_ref().is_some_and(|want| want == "closed");
        match self.invalid_input() {
            // One parser serves all APIs, and a missing rejection always looks the same. So the input tells the cause.
            Some(input) if self.class == Some(Class::TooLenient) || expects_close => {
                format!("{} ({input})", self.symptom())
            }
            Some(_) if self.class.is_some_and(|class| class.severity() == 1) => self.symptom(),
            _ if self.role == Role::Broker => format!("{}: {}", self.failed_api(), self.symptom()),
            _ => self.symptom(),
        }
    }

    /// The cause without the API.
    pub(crate) fn symptom(&self) -> String {
        if let Some(field) = self.wrong_field() {
            return match field.error() {
                Some(code) => format!("{} {code}", field.name()),
                None if field.is_error_code() && !field.wants_success() => {
                    format!("{}, expected {}", field.name(), field.want.to_string().trim_matches(['[', ']']))
                }
                None => field.name().to_owned(),
            };
        }
        let text = self.what_happened();
        let symptom = general(match self.role {
            // The rest of each of these is our decoder's error.
            Role::Codec if self.reason() == Some(Reason::MalformedOutput) => UNREADABLE,
            Role::Broker if self.class == Some(Class::WrongBytes) => text.split(": ").next().unwrap_or(text),
            Role::Codec => text.split(" at ").next().unwrap_or(text),
            Role::Broker | Role::Client => text,
        });
        // A client's code for connections and versions serves all APIs.
        if self.role == Role::Client { symptom.replace(&format!(" {} ", self.api), " # ") } else { symptom }
    }

    /// The API of the request at which a check failed. In a broker's case, it may be that of another step.
    pub(crate) fn failed_api(&self) -> &str {
        self.failed_request().0
    }

    /// The detail, without the step or call that it names.
    pub(crate) fn what_happened(&self) -> &str {
        // A setup has shorter words than a step.
        match self.failed_request().1 {
            "closed" if self.class == Some(Class::Closed) => "the broker closed the connection",
            "silent" if self.class == Some(Class::NoAnswer) => "no response before the timeout",
            text => text,
        }
    }

    /// The number of the step or call at which a check failed.
    pub(crate) fn failed_step(&self) -> usize {
        let detail = self.judged_detail();
        let rest = detail.strip_prefix("step ").or_else(|| detail.strip_prefix("call "));
        rest.and_then(|rest| rest.split([' ', ':']).next()?.parse().ok()).unwrap_or(1)
    }

    fn failed_request(&self) -> (&str, &str) {
        let detail = self.judged_detail();
        let own = self.column().0;
        let named = match self.role {
            Role::Broker if self.class.is_some() || self.rate().is_some() => after_request(detail),
            Role::Client if detail.starts_with("call ") => detail.split_once(": ").map(|(_, text)| (own, text)),
            _ => None,
        };
        named.unwrap_or((own, detail))
    }

    /// The `detail` as the judge wrote it, without the sentence that a known deviation put in front of it.
    pub(crate) fn judged_detail(&self) -> &str {
        let detail = self.detail.as_deref().unwrap_or_default();
        let seen = |why: &String| detail.strip_prefix(why)?.strip_prefix(" (")?.strip_suffix(')');
        self.known.as_ref().and_then(seen).unwrap_or(detail)
    }

    /// The wrong field that the detail of a broker's outcome names.
    pub(crate) fn wrong_field(&self) -> Option<WrongField<'_>> {
        let values = self.got.as_ref().filter(|_| self.role == Role::Broker)?.get("values")?.as_object()?;
        let is_named = |path: &str| self.what_happened().strip_prefix(path).is_some_and(|rest| rest.starts_with(' '));
        let (path, got) = values.iter().find(|(path, _)| is_named(path))?;
        Some(WrongField { path, got, want: self.want.as_ref()?.get(path)? })
    }
}

/// Splits `step 2 (Fetch version 4): TEXT`, or `LACK: Fetch version 4: TEXT` for a setup, into the API and the text.
fn after_request(detail: &str) -> Option<(&str, &str)> {
    let (before, after) = detail.split_once(" version ")?;
    let (version, text) = after.split_once(": ")?;
    version.trim_end_matches(')').parse::<i16>().ok()?;
    let api = before.rsplit([' ', '(']).next().filter(|api| api.starts_with(char::is_uppercase))?;
    Some((api, text))
}

/// Replaces what is quoted or in brackets, and each word that has a digit or is a checksum, with `#`.
fn general(text: &str) -> String {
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
