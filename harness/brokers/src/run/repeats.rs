//! Decides whether a case runs again, and how. It reads no clock and sends nothing.
//!
//! A round runs the case in its settings. If it deviates there, the round finds the fewest settings in which it does.
//! If the suite may have caused the deviation, it learns something about the broker, and a new round follows.

use std::collections::BTreeSet;

use crate::stage::Setting;
use base::rows::Level;

pub(super) type Settings = BTreeSet<Setting>;

/// The level of a deviation, and the number of editions that do not count it. The lesser is the worse.
pub(super) type Fault = (Level, usize);

/// What one attempt has shown.
#[derive(Clone, Debug, Default)]
pub(super) struct Attempt {
    pub settings: Settings,
    /// The setting that the broker could not provide.
    pub refused: Option<Setting>,
    /// Its deviation, if that is more than a legal choice.
    pub fault: Option<Fault>,
    /// Whether the broker has refused the form of the scratch topic.
    pub is_topic_refused: bool,
    /// Whether the broker's policy has kept the case from a verdict.
    pub is_against_policy: bool,
    /// The API with a malformed response, if the case only uses it, and at any version.
    pub malformed_api: Option<String>,
    pub has_used_memory: bool,
    pub is_broker_gone: bool,
    /// Whether the run cannot go on: the broker is gone, the suite has given up on it, or somebody has interrupted.
    pub is_last: bool,
}

/// A way to find out whether the suite has caused a deviation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Lesson {
    /// Find the topics that the broker allows.
    LearnPolicy,
    /// Find a version of this API with sound responses.
    AvoidVersion(String),
    /// A heap may grow on its own or with the number of connections, so only reproducible growth counts.
    ConfirmGrowth,
}

/// How a round ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Ending {
    /// The attempt with this index is the result.
    Shows(usize),
    /// The same, and the case deviates only with the settings of that attempt.
    Narrowed(usize),
    LacksSettings,
    /// The plain case reports this deviation.
    DeviatesWithoutSettings,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Next {
    Run(Settings),
    /// If the lesson changes what the suite does, a new round starts.
    Take(Lesson),
    Done(Ending),
}

/// The attempts of the current round, and the lessons of all rounds.
#[derive(Debug, Default)]
pub(super) struct History {
    /// Those settings of the case that the broker may provide. `None` if the case has none.
    pub offered: Option<Settings>,
    pub attempts: Vec<Attempt>,
    /// `None` if the suite takes no lessons.
    pub lessons: Option<Vec<Lesson>>,
}

pub(super) fn next(history: &History) -> Next {
    match ending(history) {
        Ok(ending) => lesson(history, ending).map_or(Next::Done(ending), Next::Take),
        Err(settings) => Next::Run(settings),
    }
}

/// Goes through the round from its start. The error has the settings of the first attempt that has not run yet.
fn ending(History { offered, attempts, .. }: &History) -> Result<Ending, Settings> {
    let mut unread = attempts.iter().enumerate();
    let mut run = |settings: Settings| unread.next().ok_or(settings);
    let Some(mut settings) = offered.clone() else { return run(Settings::new()).map(|_| Ending::Shows(0)) };

    let (mut shown, first) = loop {
        if settings.is_empty() {
            return Ok(Ending::LacksSettings);
        }
        let (index, attempt) = run(settings.clone())?;
        match attempt.refused.filter(|_| !attempt.is_broker_gone) {
            Some(refused) => settings.remove(&refused),
            None => break (index, attempt),
        };
    };
    let Some(fault) = first.fault.filter(|_| !first.is_last) else { return Ok(Ending::Shows(shown)) };
    let deviates = |attempt: &Attempt| attempt.fault.is_some_and(|other| other <= fault);

    let (index, mut latest) = run(Settings::new())?;
    if deviates(latest) {
        // No other check would report a death.
        return Ok(if latest.is_broker_gone { Ending::Shows(index) } else { Ending::DeviatesWithoutSettings });
    }
    for setting in &first.settings {
        let mut fewer = attempts[shown].settings.clone();
        fewer.remove(setting);
        if !fewer.is_empty() && !latest.is_last {
            let (index, attempt) = run(fewer)?;
            latest = attempt;
            if deviates(attempt) {
                shown = index;
            }
        }
    }
    Ok(Ending::Narrowed(shown))
}

/// The policy comes only first, and nothing follows the look at the memory.
fn lesson(History { attempts, lessons, .. }: &History, ending: Ending) -> Option<Lesson> {
    let taken = lessons.as_ref().filter(|taken| !taken.contains(&Lesson::ConfirmGrowth))?;
    let shown = match ending {
        Ending::Shows(index) | Ending::Narrowed(index) => Some(&attempts[index]),
        Ending::LacksSettings | Ending::DeviatesWithoutSettings => None,
    };
    let is_topic_refused = attempts.last().is_some_and(|attempt| attempt.is_topic_refused);
    if taken.is_empty() && (is_topic_refused || shown.is_some_and(|attempt| attempt.is_against_policy)) {
        return Some(Lesson::LearnPolicy);
    }
    let version = shown?.malformed_api.clone().map(Lesson::AvoidVersion).filter(|lesson| !taken.contains(lesson));
    version.or(shown?.has_used_memory.then_some(Lesson::ConfirmGrowth))
}

#[cfg(test)]
mod tests {
    use super::Ending::*;
    use super::Lesson::*;
    use super::Next::*;
    use super::*;
    use Setting::{Busy, Far};

    fn passes(settings: &[Setting]) -> Attempt {
        Attempt { settings: settings.iter().copied().collect(), ..Attempt::default() }
    }

    fn fails(settings: &[Setting]) -> Attempt {
        Attempt { fault: Some((Level::Must, 0)), ..passes(settings) }
    }

    #[test]
    fn a_round_finds_the_fewest_settings() {
        let both = &[Busy, Far];
        let [first, second] = [*both.iter().min().unwrap(), *both.iter().max().unwrap()];
        let refuses = |setting, settings| Attempt { refused: Some(setting), ..passes(settings) };
        let dies = |attempt| Attempt { is_broker_gone: true, is_last: true, ..attempt };
        let differs = Attempt { fault: Some((Level::Should, 0)), ..passes(&[]) };
        for (attempts, expected) in [
            (vec![], Run([Busy, Far].into())),
            (vec![passes(both)], Done(Shows(0))),
            (vec![refuses(Far, both)], Run([Busy].into())),
            (vec![refuses(Far, both), passes(&[Busy])], Done(Shows(1))),
            (vec![refuses(Far, both), refuses(Busy, &[Busy])], Done(LacksSettings)),
            (vec![dies(refuses(Far, both))], Done(Shows(0))),
            (vec![dies(fails(both))], Done(Shows(0))),
            (vec![fails(both)], Run([].into())),
            (vec![fails(both), fails(&[])], Done(DeviatesWithoutSettings)),
            (vec![fails(both), dies(fails(&[]))], Done(Shows(1))),
            (vec![fails(both), differs], Run([second].into())),
            (vec![fails(both), Attempt { is_last: true, ..passes(&[]) }], Done(Narrowed(0))),
            (vec![fails(both), passes(&[]), fails(&[second])], Done(Narrowed(2))),
            (vec![fails(both), passes(&[]), passes(&[second])], Run([first].into())),
            (vec![fails(both), passes(&[]), passes(&[second]), fails(&[first])], Done(Narrowed(3))),
            (vec![fails(both), passes(&[]), passes(&[second]), passes(&[first])], Done(Narrowed(0))),
        ] {
            let history = History { offered: Some([Busy, Far].into()), attempts, lessons: None };
            assert_eq!(next(&history), expected, "{history:?}");
        }
        assert_eq!(next(&History::default()), Run([].into()));
        assert_eq!(next(&History { offered: Some([].into()), ..History::default() }), Done(LacksSettings));
    }

    #[test]
    fn each_lesson_is_taken_once_and_in_its_order() {
        let avoid = |api: &str| AvoidVersion(api.to_owned());
        let refused = Attempt { is_topic_refused: true, ..passes(&[]) };
        let blocked = Attempt { is_against_policy: true, ..passes(&[]) };
        let malformed = Attempt { malformed_api: Some("one".to_owned()), ..fails(&[]) };
        let grown = Attempt { has_used_memory: true, ..fails(&[]) };
        for (attempt, lessons, expected) in [
            (&fails(&[]), Some(vec![]), Done(Shows(0))),
            (&refused, Some(vec![]), Take(LearnPolicy)),
            (&blocked, Some(vec![]), Take(LearnPolicy)),
            (&refused, None, Done(Shows(0))),
            (&refused, Some(vec![LearnPolicy]), Done(Shows(0))),
            (&refused, Some(vec![avoid("one")]), Done(Shows(0))),
            (&malformed, Some(vec![LearnPolicy, avoid("other")]), Take(avoid("one"))),
            (&malformed, Some(vec![avoid("one")]), Done(Shows(0))),
            (&malformed, Some(vec![ConfirmGrowth]), Done(Shows(0))),
            (&grown, Some(vec![avoid("one")]), Take(ConfirmGrowth)),
            (&grown, Some(vec![ConfirmGrowth]), Done(Shows(0))),
        ] {
            let history = History { offered: None, attempts: vec![attempt.clone()], lessons };
            assert_eq!(next(&history), expected, "{history:?}");
        }
    }
}
