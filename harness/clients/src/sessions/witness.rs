//! Sessions in which a client meets deviations from Apache Kafka, and shows whether it suffers from them.

use std::collections::BTreeSet;
use std::time::Duration;

use contract::{Deviation, Harm};

use super::fault::Effect;
use super::record::Record;
use super::run::{Abilities, Manner, play};
use super::{SessionCase, judge};
use base::peer::session::{Ask, Feature};
use base::rows::{Class, Kind, Level, Verdict};

/// What a client does in these ways costs its application nothing.
const MANNERS: [Kind; 4] = [Kind::NeedlessRebalance, Kind::NoBackoff, Kind::StaysInGroup, Kind::ErrorInPoll];

/// A session case at its highest version.
#[derive(Clone, Copy)]
pub struct Witness(&'static SessionCase);

/// What one session has shown.
pub struct Testimony {
    /// The deviations that the client has met. If it was to meet none, those that it could have met.
    pub met: BTreeSet<Deviation>,
    pub end: End,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum End {
    Works,
    /// With the sentence of the judge.
    Suffers(Harm, String),
    /// The session has no verdict.
    Unclear,
}

/// The plain sessions without a fault, and one for each error of each request.
pub fn all() -> Vec<Witness> {
    let mut errors = BTreeSet::new();
    let is_witness = |case: &&SessionCase| {
        let plan = &case.plan;
        let is_plain =
            plan.traffic.is_none() && plan.release.is_none() && plan.login.is_none() && !plan.has_old_format();
        // A ruling binds each broker, so it must not rest on reads from followers, which few offer.
        let is_plain = is_plain && !plan.uses(Feature::Rack) && case.family.is_none() && plan.dialect.is_plain();
        let is_new = match &plan.faults[..] {
            _ if !is_plain || case.head.level != Level::Must => false,
            [] => true,
            [fault] if let Effect::Error(code) = fault.effect => errors.insert((fault.api.clone(), code)),
            _ => false,
        };
        is_new && case.head.versions.highest().is_some()
    };
    super::all().iter().filter(is_witness).map(Witness).collect()
}

impl Witness {
    /// The id of its check, without the role.
    pub fn id(self) -> String {
        self.0.head.id(self.version()).split_once('/').map(|(_, rest)| rest.to_owned()).unwrap_or_default()
    }

    /// Whether it exists for the sake of one error.
    pub fn is_about_an_error(self) -> bool {
        !self.0.plan.faults.is_empty()
    }

    fn version(self) -> codec::ApiVersion {
        self.0.head.versions.highest().expect("a witness has a version")
    }

    /// Plays the session on a cluster that shows these deviations. A call may take as long as `patience`.
    pub fn meet(self, deviations: &[Deviation], patience: Duration, abilities: &Abilities, ask: Ask) -> Testimony {
        let manner = Manner { is_patient: false, usual_patience: patience, surveys: true };
        // The client may choose any version.
        let mut case = self.0.clone();
        (case.plan.is_about_version, case.plan.dialect.deviations) = (false, deviations.iter().cloned().collect());
        let record = play(&case, self.version(), abilities, ask, manner);
        let judgement = judge(&case, self.version(), &record);
        let suffers = |harm| End::Suffers(harm, judgement.detail.clone().unwrap_or_default());
        let end = match judgement.class {
            _ if judgement.symptom().is_some_and(|symptom| MANNERS.contains(&symptom.kind)) => End::Works,
            Some(Class::Crash | Class::Panic | Class::Hang | Class::Memory) => suffers(Harm::Severe),
            Some(Class::NoAnswer | Class::ErrorHidden) => suffers(Harm::Stalls),
            Some(Class::TooStrict) => suffers(Harm::Fails),
            Some(_) => suffers(Harm::WrongData),
            None if judgement.verdict == Verdict::Pass => End::Works,
            None => End::Unclear,
        };
        Testimony { met: if let Record::Ran(ran) = record { ran.shown } else { BTreeSet::new() }, end }
    }
}
