//! The words by which findings and fuzzers group failures for a reader. They say less than a [`Cause`](super::Cause), because
//! one bug shows in many fields. They are a heuristic, so no verdict depends on them.

use super::cause::{field_name, general};
use super::{Class, Kind, Outcome, Reason, Role, Symptom, word};

impl Outcome {
    /// The known deviation, or what went wrong without steps, versions, names and numbers.
    pub fn clue(&self) -> String {
        if let Some(why) = &self.known {
            return why.clone();
        }
        if self.reason == Some(Reason::BrokerGone) {
            return self.clue_without_api();
        }
        let expects_close = self.want.as_ref().is_some_and(|want| want == "closed");
        match self.invalid_input() {
            // One parser serves all APIs, and a missing rejection always looks the same. So the input tells the cause.
            Some(input) if self.class == Some(Class::TooLenient) || expects_close => {
                format!("{} ({input})", self.clue_without_api())
            }
            Some(_) if self.class.is_some_and(|class| class.severity() == 1) => self.clue_without_api(),
            _ if self.role == Role::Broker => format!("{}: {}", self.failed_api(), self.clue_without_api()),
            _ => self.clue_without_api(),
        }
    }

    pub fn clue_without_api(&self) -> String {
        if let Some(field) = self.wrong_field() {
            return match field.error() {
                Some(code) => format!("{} {code}", field.name()),
                None if field.is_error_code() && !field.wants_success() => {
                    format!("{}, expected {}", field.name(), field.want.to_string().trim_matches(['[', ']']))
                }
                None => field.name().to_owned(),
            };
        }
        let clue = match self.symptom() {
            Some(symptom) => clue_of(symptom, self.role),
            None => general(self.shared_words()),
        };
        // A client's code for connections and versions serves all APIs.
        if self.role == Role::Client { clue.replace(&format!(" {} ", self.api), " # ") } else { clue }
    }
}

fn clue_of(symptom: &Symptom, role: Role) -> String {
    let mut clue = word(symptom.kind).replace('-', " ");
    clue.extend(symptom.call.as_ref().map(|call| format!(" in {call}")));
    if [Kind::WrongRequestField, Kind::WrongRecordField, Kind::UndefinedCode].contains(&symptom.kind) {
        clue.extend(symptom.fields.first().map(|path| format!(" {}", field_name(path))));
    }
    if symptom.stall.as_ref().is_some_and(|stall| stall.stuck) {
        clue += " for good";
    }
    if let Some(message) = &symptom.message {
        // A codec's error often ends with the place in the message.
        let message = if role == Role::Codec { message.split(" at ").next().unwrap_or(message) } else { message };
        clue += &format!(": {}", general(message));
    }
    clue
}
