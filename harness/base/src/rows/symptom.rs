//! What a judge found, as data. Titles, groups, baselines and known deviations read it.

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use super::{Kind, Underlying};

/// The key `about.symptom` of a row. See docs/formats.md.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Symptom {
    pub kind: Kind,
    /// The step or call of its case, counted from 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub step: Option<usize>,
    /// The API of the request that went wrong.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub api: Option<String>,
    /// The call of a session that went wrong, or the name of an anomaly.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub call: Option<String>,
    /// The path of each wrong field. The sentence names the first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub fields: Vec<String>,
    /// The value of the first, as JSON, if it is the same in each run: an error code, a bool, null or an empty one.
    /// In a session, the error code that the client passed on.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
    /// The peer's own words.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stall: Option<Stall>,
    /// What the request that went wrong has, and an ordinary one lacks. Each is the word of a [`When`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub when: Vec<String>,
    /// The settings without which the broker passed the case.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub only_in: Vec<String>,
    /// The sentence, if the `detail` of the row has a place in front of it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub text: Option<String>,
    /// What the check gives otherwise, if it breaks a `must` of the invariants.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub underlying: Option<Box<Underlying>>,
    /// The invariants that a broker had broken when a step failed, in the order of time.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub contradictions: Vec<Contradiction>,
    /// Set if the check passed its retries, but other checks of the broker had the same wrong answer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub race: Option<Race>,
    /// Whether the step waited for a change, and the response is that of a broker which has not applied it yet. Only the
    /// search for races asks, so no file has it.
    #[serde(skip)]
    pub lacks_change: bool,
    /// For a client: the API and the version of the request that the bytes in `sent` answer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reply_to: Option<(String, i16)>,
}

/// When a broker's race shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Race {
    /// Only while other cases run.
    InParallel,
    AtTimes,
}

/// The first response of a check that breaks one invariant.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Contradiction {
    pub invariant: String,
    /// `None` in the setup.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub step: Option<usize>,
    pub api: String,
    /// The name of the wrong field.
    pub field: String,
    pub text: String,
    /// Whether the invariant is about what the broker has stored.
    pub is_about_data: bool,
}

/// What sets a request to a broker apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum When {
    #[serde(rename = "after-acks-0")]
    AfterAcks0,
    Repeat,
    Pipelined,
    Session,
    ReadCommitted,
    Soak,
}

impl When {
    /// Completes a sentence about the request.
    pub fn phrase(self) -> &'static str {
        match self {
            When::AfterAcks0 => "right after a write with acks=0, which must get no response",
            When::Repeat => "when the request is a repeat",
            When::Pipelined => "when pipelined",
            When::Session => "in a fetch session",
            When::ReadCommitted => "with read_committed",
            When::Soak => "when the request comes very often",
        }
    }
}

/// What a client did while it made no progress.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stall {
    /// Whether it outlasted the longer try.
    pub stuck: bool,
    /// The APIs that it kept calling, in alphabetical order.
    pub repeats: Vec<String>,
    /// The API of its last request, if it fell silent. For a member, only those about its membership count.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub after: Option<String>,
    /// The error that it had reported last, if it has done no work since.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

impl From<Kind> for Symptom {
    fn from(kind: Kind) -> Symptom {
        Symptom {
            kind,
            step: None,
            api: None,
            call: None,
            fields: Vec::new(),
            value: None,
            message: None,
            stall: None,
            when: Vec::new(),
            only_in: Vec::new(),
            text: None,
            underlying: None,
            contradictions: Vec::new(),
            race: None,
            lacks_change: false,
            reply_to: None,
        }
    }
}

impl Kind {
    /// A symptom whose sentence has values in it.
    pub fn saying(self, text: impl Into<String>) -> Symptom {
        Symptom { text: Some(text.into()), ..self.into() }
    }
}

impl Symptom {
    pub fn sentence(&self) -> &str {
        self.text.as_deref().unwrap_or(self.kind.sentence())
    }

    /// The first contradiction that may have made the step fail. A response of the setup that is only odd does not.
    pub fn origin(&self) -> Option<&Contradiction> {
        self.contradictions.iter().find(|one| one.step.is_some() || one.is_about_data)
    }

    /// Adds the peer's own words, also to the sentence.
    pub fn quoting(self, message: &str) -> Symptom {
        Symptom { text: Some(format!("{}: {message}", self.sentence())), message: Some(message.to_owned()), ..self }
    }

    /// Notes the broker's error code that a client has passed on to its application, if it tells one.
    pub fn passing_on(self, code: Option<i64>) -> Symptom {
        Symptom { value: code.map(|code| code.to_string()), ..self }
    }

    pub fn in_request(self, api: &str) -> Symptom {
        Symptom { api: Some(api.to_owned()), ..self }
    }

    pub fn in_call(self, call: &str) -> Symptom {
        Symptom { call: Some(call.to_owned()), ..self }
    }

    /// Names the wrong field, with the value that the peer gave it.
    pub fn at(self, path: &str, got: Option<&Json>) -> Symptom {
        let is_code = path.ends_with("ErrorCode");
        let value = got.filter(|got| match got {
            Json::Null | Json::Bool(_) => true,
            Json::Number(_) => is_code,
            Json::String(text) => text.is_empty(),
            Json::Array(elements) => elements.is_empty(),
            Json::Object(_) => false,
        });
        Symptom { fields: vec![path.to_owned()], value: value.map(Json::to_string), ..self }
    }

    /// Changes each text that may have a part from the peer.
    pub fn map_texts(&mut self, change: impl Fn(String) -> String) {
        let error = self.stall.iter_mut().flat_map(|stall| &mut stall.error);
        let others = self.contradictions.iter_mut().map(|one| &mut one.text).chain(error);
        for text in self.fields.iter_mut().chain(&mut self.message).chain(&mut self.text).chain(others) {
            *text = change(std::mem::take(text));
        }
    }
}
