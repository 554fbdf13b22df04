//! What recordings and trials cannot show. `vectors/contract/notes.toml` explains the keys.

use std::collections::{BTreeMap, HashMap};
use std::sync::{LazyLock, Mutex};

use serde::Deserialize;

use crate::class::Class;
use crate::deviation::Deviation;
use base::case::bundled;
use base::parallel::locked;
use base::pattern::matches;

pub(crate) static NOTES: LazyLock<Notes> =
    LazyLock::new(|| toml::from_str(bundled::text("contract/notes.toml")).expect("a test reads the file"));

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Notes {
    depends_on: BTreeMap<String, String>,
    pub free: Vec<Note>,
    pub untried: Vec<Note>,
    #[serde(default)]
    pub overruled: Vec<Note>,
    #[serde(default)]
    pub forbidden: Vec<Note>,
    #[serde(default)]
    pub harmful: Vec<Note>,
    any_error: Vec<i16>,
    alike_errors: Vec<Vec<i16>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Note {
    pub why: String,
    pub fields: Vec<String>,
    #[serde(default)]
    pub classes: Vec<Class>,
    /// Whether `fields` has each field that was asked for so far. The same ones come again in each response.
    #[serde(skip)]
    named: Mutex<HashMap<String, bool>>,
}

impl Note {
    fn has(&self, class: Class) -> bool {
        self.classes.is_empty() || self.classes.contains(&class)
    }

    pub fn names(&self, field: &str) -> bool {
        let mut named = locked(&self.named);
        named.get(field).copied().unwrap_or_else(|| {
            *named.entry(field.to_owned()).or_insert(self.fields.iter().any(|glob| matches(glob, field)))
        })
    }

    fn covers(&self, Deviation { field, class, .. }: &Deviation) -> bool {
        self.has(*class) && self.names(field)
    }
}

impl Notes {
    /// The errors that a broker is likely to give in place of this one.
    pub fn substitutes(&self, error: i16) -> impl Iterator<Item = i16> {
        let alike = self.alike_errors.iter().filter(move |family| family.contains(&error)).flatten();
        self.any_error.iter().chain(alike).copied().filter(move |other| error != 0 && *other != error)
    }

    /// The field of the request that decides what Apache Kafka answers in this one.
    pub fn deciding(&self, field: &str) -> Option<&str> {
        self.depends_on.iter().find(|(glob, _)| matches(glob, field)).map(|(_, asked)| &**asked)
    }

    /// Whether Apache Kafka could answer so too, although its recordings have only these classes.
    pub fn is_free(&self, deviation: &Deviation, of_kafka: &[Class]) -> bool {
        self.free.iter().any(|note| of_kafka.iter().any(|class| note.has(*class)) && note.covers(deviation))
    }

    /// Whether its value is the same whatever the truth is. An offset of 0 is not: in a trial it is a lie, and elsewhere true.
    pub fn has_one_value(&self, deviation: &Deviation) -> bool {
        deviation.is_of_code() || deviation.class.is_one_value() && !self.free.iter().any(|note| note.covers(deviation))
    }

    /// Whether a trial would be unfair or unsafe.
    pub fn is_untried(&self, deviation: &Deviation) -> bool {
        self.untried.iter().any(|note| note.covers(deviation))
    }

    /// Whether it is no freedom of a broker, although the clients of the trials cope.
    pub fn is_forbidden(&self, deviation: &Deviation) -> bool {
        deviation.error == 0 && self.forbidden.iter().any(|note| note.covers(deviation))
    }

    /// Who suffers from it, although that client has coped in the trials.
    pub fn harm(&self, deviation: &Deviation) -> Option<&str> {
        self.harmful.iter().find(|note| note.covers(deviation)).map(|note| &*note.why)
    }

    /// Why a broker may deviate so, although a client has suffered in a trial.
    pub fn overruling(&self, deviation: &Deviation) -> Option<&str> {
        self.overruled.iter().find(|note| note.covers(deviation)).map(|note| &*note.why)
    }
}
