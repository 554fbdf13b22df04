//! Finds the harmful ones among many deviations. A session shows all at once, and only one that goes wrong is divided.

use std::collections::BTreeSet;
use std::time::Duration;

use base::timeouts::PATIENCE;
use clients::sessions::witness::{End, Testimony};
use contract::Deviation;

use super::journal::Entry;

/// How long a call may take under several deviations. A stall that is none only costs further sessions.
const HASTE: Duration = Duration::from_secs(4);
/// Into how many parts a set is divided. The parts run side by side.
const PARTS: usize = 4;

/// Plays one session with some deviations.
pub(super) type Meet<'m> = &'m mut dyn FnMut(&[Deviation], Duration) -> Testimony;

/// Tries a set. Returns what that has settled, and the smaller sets that have to follow.
pub(super) fn step(wanted: &[Deviation], meet: Meet) -> (Option<Entry>, Vec<Vec<Deviation>>) {
    let Testimony { met, end } = meet(wanted, if wanted.len() == 1 { PATIENCE } else { HASTE });
    // Another deviation may have taken their place, or ended the session before it.
    let unmet = Vec::from_iter(wanted.iter().filter(|one| !met.contains(one)).cloned());
    let unclear = || Entry::Unclear(BTreeSet::from_iter(wanted.iter().cloned()));
    match (end, wanted) {
        _ if met.is_empty() => (Some(unclear()), Vec::new()),
        (End::Works, _) => (Some(Entry::Copes(met)), vec![unmet]),
        (End::Suffers(harm, detail), [one]) => {
            // A busy machine would not spare the session in between.
            let is_confirmed =
                meet(&[], PATIENCE).end == End::Works && matches!(meet(wanted, PATIENCE).end, End::Suffers(..));
            (Some(if is_confirmed { Entry::Suffers(one.clone(), harm, detail) } else { unclear() }), Vec::new())
        }
        (End::Unclear, [_]) => (Some(unclear()), Vec::new()),
        _ => {
            let met = Vec::from_iter(met);
            (None, met.chunks(met.len().div_ceil(PARTS)).map(<[_]>::to_vec).chain([unmet]).collect())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::journal::Journal;
    use super::*;
    use contract::{Class, Fate, Harm};

    fn deviation(number: i16) -> Deviation {
        Deviation { field: "Fetch.Responses".to_owned(), error: number, class: Class::Empty }
    }

    /// The numbers of the deviations that harm, and of those with which the client copes.
    fn fates(meet: Meet) -> [Vec<i16>; 2] {
        let (mut journal, mut sets) = (Journal::default(), vec![Vec::from_iter((0..20).map(deviation))]);
        while let Some(wanted) = sets.pop() {
            let (entry, further) = step(&wanted, meet);
            entry.into_iter().for_each(|entry| journal.add("session", entry).unwrap());
            sets.extend(further.into_iter().filter(|set| !set.is_empty()));
        }
        let with = |copes| journal.fates.iter().filter(move |(_, fate)| (**fate == Fate::Copes) == copes);
        [false, true].map(|copes| with(copes).map(|(deviation, _)| deviation.error).collect())
    }

    fn ending(suffers: bool) -> End {
        if suffers { End::Suffers(Harm::Stalls, String::new()) } else { End::Works }
    }

    #[test]
    fn it_finds_a_harmful_deviation_that_another_hides() {
        let [harmful, harmless] = fates(&mut |wanted, _| {
            let is_met = |one: &&Deviation| one.error != 19 && (one.error != 7 || !wanted.contains(&deviation(6)));
            let met = BTreeSet::from_iter(wanted.iter().filter(is_met).cloned());
            Testimony { end: ending(met.iter().any(|one| [7, 12].contains(&one.error))), met }
        });
        assert_eq!(harmful, [7, 12]);
        assert_eq!(harmless, Vec::from_iter((0..19).filter(|number| ![7, 12].contains(number))));
    }

    #[test]
    fn a_client_that_fails_anyway_decides_nothing() {
        let found = fates(&mut |wanted, _| Testimony { met: wanted.iter().cloned().collect(), end: ending(true) });
        assert_eq!(found, [[0; 0]; 2]);
    }
}
