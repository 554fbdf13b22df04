//! The question that an outcome answers, and the request that it is about.

use serde::{Deserialize, Serialize};

use super::{Kind, Outcome, Rate, Symptom};

/// The question that a case asks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum Aspect {
    /// Does it work with correct peers, also when they fail or refuse in legal ways?
    Compatibility,
    /// Does it survive what no correct peer sends?
    Robustness,
}

impl Aspect {
    /// The aspect of a case that has this kind of invalid input, or none.
    pub fn of(input: Option<&str>) -> Aspect {
        if input.is_some() { Aspect::Robustness } else { Aspect::Compatibility }
    }
}

/// An API at the version that was really sent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct About {
    /// The name of the API.
    pub api: String,
    /// Its version.
    pub version: i16,
    /// How often the fault showed, if the attempts of the check disagree or could not be finished.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) rate: Option<Rate>,
    /// What the judge found.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) symptom: Option<Box<Symptom>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) case_kind: Option<CaseKind>,
    /// Whether the API and the version are only those of the case, because the judge named no request.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub assumed: bool,
}

/// The kinds of case that reports treat apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum CaseKind {
    /// A whole session of a client, and not a single call.
    Session,
}

impl About {
    pub fn new(api: impl Into<String>, version: i16) -> About {
        About { api: api.into(), version, rate: None, symptom: None, case_kind: None, assumed: false }
    }

    pub(crate) fn of_case(api: &str, version: i16) -> About {
        About { assumed: true, ..About::new(api, version) }
    }
}

impl Outcome {
    /// What the judge found, if the row has that as data.
    pub fn symptom(&self) -> Option<&Symptom> {
        self.symptom_or_quote().filter(|symptom| symptom.kind != Kind::Quoted)
    }

    /// Also one that has only the place and the words of a fault.
    pub(super) fn symptom_or_quote(&self) -> Option<&Symptom> {
        self.about.as_ref()?.symptom.as_deref()
    }

    pub(super) fn symptom_mut(&mut self) -> Option<&mut Symptom> {
        self.about.as_mut()?.symptom.as_deref_mut()
    }

    pub(crate) fn forget_symptom(&mut self) {
        self.about.iter_mut().for_each(|about| about.symptom = None);
    }

    /// Whether the judge named the request that the outcome is about.
    pub fn names_request(&self) -> bool {
        self.about.as_ref().is_some_and(|about| !about.assumed)
    }

    /// The API and the version that get the credit or the blame.
    pub fn column(&self) -> (&str, i16) {
        self.about.as_ref().map_or((&self.api, self.version), |about| (&about.api, about.version))
    }

    /// Whether a helping step failed, so that the outcome says nothing about the API of its case.
    pub fn blames_helper(&self) -> bool {
        self.column().0 != self.api
    }

    /// The kind of invalid input that led to the outcome. A helping step is valid in every case.
    pub fn invalid_input(&self) -> Option<&str> {
        self.input.as_deref().filter(|_| !self.blames_helper())
    }
}
