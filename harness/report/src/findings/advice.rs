//! Says what a broker does wrong in a case, who is affected, and what they can do.
//! The sentences are in `vectors/advice.toml`.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use serde::Deserialize;

use crate::words::deviates;
use base::case::bundled;
use base::pattern::matches;
use base::peer::is_withheld;
use base::rows::CheckId;
use base::rows::{Class, Kind, Outcome, Role, field_name};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    advice: Vec<Advice>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Advice {
    /// Globs of `API/SLUG`.
    cases: Vec<String>,
    /// The ways to fail of which it is true. `None` stands for all.
    fits: Option<Vec<String>>,
    effect: Option<String>,
    /// By a glob of `API/SLUG`.
    #[serde(default)]
    effects: BTreeMap<String, Effect>,
    who: String,
    remedy: String,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Effect {
    fits: Vec<String>,
    says: String,
}

static FILE: LazyLock<File> = LazyLock::new(|| {
    toml::from_str(bundled::text("advice.toml")).unwrap_or_else(|error| unreachable!("advice.toml is tested: {error}"))
});

/// Each glob with its entry, in the order of the file.
pub fn globs() -> impl Iterator<Item = (&'static str, &'static Advice)> {
    FILE.advice.iter().flat_map(|advice| advice.cases.iter().map(move |glob| (&**glob, advice)))
}

/// The first glob that matches a broker case, with its entry.
pub fn find(id: CheckId) -> Option<(&'static str, &'static Advice)> {
    let name = id.case();
    globs().find(|(glob, _)| matches(glob, &name))
}

/// Completes "The broker". `None` if no sentence fits what went wrong.
pub(crate) fn effect(outcome: &Outcome) -> Option<&'static str> {
    let (_, advice) = find(outcome.listed()?).filter(|(_, advice)| advice.fits(outcome))?;
    let (name, way) = (outcome.listed()?.case(), way_to_fail(outcome));
    let fits = |ways: &[String]| ways.iter().any(|one| one == way);
    let exact = advice.effects.iter().find(|(glob, effect)| matches(glob, &name) && fits(&effect.fits));
    let general = advice.effect.as_ref().filter(|_| advice.fits.as_deref().is_some_and(fits));
    exact.map(|(_, effect)| &effect.says).or(general).map(String::as_str)
}

/// One of the words of `fits`.
fn way_to_fail(outcome: &Outcome) -> &str {
    match outcome.wrong_field() {
        None => {
            outcome.symptom().and_then(|symptom| symptom.fields.first()).map_or("exchange", |path| field_name(path))
        }
        Some(field) if field.wants_success() => "refusal",
        Some(field) if field.is_error_code() => "error",
        Some(field) => field.name(),
    }
}

impl Advice {
    fn fits(&self, outcome: &Outcome) -> bool {
        let way = way_to_fail(outcome);
        // These say nothing about the subject of the case.
        const ASIDE: [Kind; 5] = [
            Kind::BrokenInvariant,
            Kind::UnmetPrecondition,
            Kind::SkipsOffsets,
            Kind::WrongCorrelationId,
            Kind::BytesAfterResponse,
        ];
        let is_aside = outcome.symptom().is_some_and(|symptom| ASIDE.contains(&symptom.kind));
        !is_aside && !outcome.blames_helper() && self.fits.as_ref().is_none_or(|ways| ways.iter().any(|one| one == way))
    }
}

/// Says who suffers from a broker's deviation, and what they can do. `None` if no advice fits what went wrong.
pub(crate) fn advice(outcome: &Outcome) -> Option<String> {
    let class = outcome.class.filter(|_| outcome.role == Role::Broker && deviates(outcome.verdict))?;
    // These two may come at any step, and then say nothing about the subject of the case.
    let (who, remedy) = if class.severity() == 1 {
        ("every user of the broker", "Let only trusted clients connect, and tell the vendor privately.")
    } else if is_withheld(outcome) {
        // The advice of its case would tell the fault.
        return None;
    } else if class == Class::WrongBytes {
        (
            "clients that receive this response, because they may fail to decode it",
            "Use a client that sends another version of the request, if the checks of that version pass.",
        )
    } else {
        let (_, Advice { who, remedy, .. }) = find(outcome.listed()?).filter(|(_, advice)| advice.fits(outcome))?;
        (&**who, &**remedy)
    };
    Some(format!("This affects {who}. {remedy}"))
}
