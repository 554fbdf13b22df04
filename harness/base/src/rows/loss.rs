//! The faults that lose or corrupt data. A race with such a fault excuses no other check in which it recurs.

use super::{Class, Kind, Outcome, Role, Verdict};

/// The parts of a broker's responses that hold records, or decide which of them a consumer gets.
const DATA: [&str; 7] =
    ["Records", "AbortedTransactions", "Offset", "BaseOffset", "CommittedOffset", "HighWatermark", "LastStableOffset"];

pub fn is_data_field(path: &str) -> bool {
    path.split(['.', '[']).any(|name| DATA.contains(&name))
}

impl Outcome {
    /// Whether it has lost, duplicated or changed records or offsets. It reads no evidence, which a baseline may lack.
    pub(crate) fn harms_data(&self) -> bool {
        let is_silently_wrong =
            matches!(self.class, Some(Class::WrongValue | Class::InventedValue | Class::ErrorHidden));
        match self.symptom() {
            _ if self.is_of_session() || self.is_of_load() => is_silently_wrong,
            Some(symptom) if self.role == Role::Broker && symptom.kind == Kind::BrokenInvariant => is_silently_wrong,
            Some(symptom) if self.role == Role::Broker => {
                symptom.fields.first().is_some_and(|path| is_data_field(path))
            }
            _ => false,
        }
    }

    /// Whether it harms data, and its repeats have not shown that to be a single event.
    pub fn keeps_harming_data(&self) -> bool {
        let is_single =
            self.verdict == Verdict::Flaky || self.rate().is_some_and(|rate| rate.faults == 1 && rate.attempts > 1);
        self.harms_data() && !is_single
    }
}
