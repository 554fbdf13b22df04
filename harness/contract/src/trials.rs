//! What real clients did when they met each deviation, as `vectors/contract/trials.txt` stores it, and the rulings that follow.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::LazyLock;

use anyhow::Context as _;
use serde::{Deserialize, Serialize};
use show::text::listed;

use crate::choice::choices;
use crate::deviation::Deviation;
use crate::notes::NOTES;
use crate::rows_of;
use base::case::bundled;

/// Stands for a deciding client whose fault is severe. Nothing public may say how to end a named client (SECURITY.md).
const UNNAMED: &str = "unnamed";

/// The clients of the trials, by their bundled names and as people call them. The first three decide.
pub const CLIENTS: [(&str, &str); 5] = [
    ("kafka-admin-client", "the Java client"),
    ("librdkafka", "librdkafka"),
    ("kadm", "franz-go"),
    ("sarama-admin", "Sarama"),
    ("kafka-python-admin", "kafka-python"),
];

/// What a client suffers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
pub enum Harm {
    /// Records or offsets are lost, repeated or wrong.
    WrongData,
    /// It makes no progress.
    Stalls,
    /// It reports an error instead of doing its work.
    Fails,
    /// It crashes, hangs or exhausts its memory.
    Severe,
}

impl Harm {
    /// What one client does, such as `stalls`.
    pub fn verb(self) -> &'static str {
        HARMS.iter().find(|(harm, ..)| *harm == self).map_or("", |(_, _, [verb, _])| verb)
    }
}

/// The word of each harm in the file, and what one client or several do.
const HARMS: [(Harm, &str, [&str; 2]); 4] = [
    (Harm::WrongData, "wrong-data", ["gets records or offsets wrong", "get records or offsets wrong"]),
    (Harm::Stalls, "stalls", ["stalls", "stall"]),
    (Harm::Fails, "fails", ["fails", "fail"]),
    (Harm::Severe, "severe", ["cannot work", "cannot work"]),
];

/// What became of a client that met a deviation.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fate {
    /// It did its work in each session.
    Copes,
    /// It suffered in the session with this id.
    Suffers(Harm, String),
}

/// The fate of each client, by its bundled name.
type Fates = BTreeMap<String, Fate>;

/// The deviations that clients have met.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Trials(BTreeMap<Deviation, Fates>);

/// Who owns a deviation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Ruling {
    /// The broker must not. The text says which clients suffer, and how.
    MustNot(String),
    /// The broker may, although a client suffers that does not decide. The text says which, and how.
    MayWithHarm(String),
    /// The broker may. The text is a sentence that says why.
    May(String),
    /// No trial decides, so it is a lesser deviation.
    Untried,
}

impl Trials {
    /// Those that are compiled in.
    pub fn bundled() -> &'static Trials {
        static BUNDLED: LazyLock<Trials> =
            LazyLock::new(|| Trials::parse(bundled::text("contract/trials.txt")).expect("a test reads the file"));
        &BUNDLED
    }

    /// Reads what `Display` writes.
    pub fn parse(text: &str) -> anyhow::Result<Trials> {
        let mut trials = Trials::default();
        for line in rows_of(text) {
            trials.add_line(line).with_context(|| line.to_owned())?;
        }
        Ok(trials)
    }

    fn add_line(&mut self, line: &str) -> anyhow::Result<()> {
        let (place, fates) = line.split_once(" :").context("the colon is missing")?;
        let (field, errors, class) = match Vec::from_iter(place.split(' '))[..] {
            [field, class] => (field, "0", class),
            [field, errors, class] => (field, errors.trim_start_matches("error="), class),
            _ => anyhow::bail!("a line starts with a field, its errors and a class"),
        };
        let fates: Fates = fates.split_whitespace().map(parse_fate).collect::<anyhow::Result<_>>()?;
        for error in errors.split(',') {
            self.0.insert(
                Deviation { field: field.to_owned(), error: error.parse()?, class: class.parse()? },
                fates.clone(),
            );
        }
        Ok(())
    }

    /// Notes the fate of a client. A severe one keeps neither its name nor its session.
    pub fn add(&mut self, deviation: Deviation, client: &str, fate: Fate) {
        let fates = self.0.entry(deviation).or_default();
        match fate {
            Fate::Suffers(Harm::Severe, _) if !decides(client) => {}
            Fate::Suffers(Harm::Severe, _) => {
                _ = fates.insert(UNNAMED.to_owned(), Fate::Suffers(Harm::Severe, String::new()))
            }
            fate => _ = fates.insert(client.to_owned(), fate),
        }
    }

    /// Leaves out who copes with a deviation, because the one that is missing would stand out.
    pub fn forget_who_copes(&mut self, deviation: &Deviation) {
        self.0.get_mut(deviation).into_iter().for_each(|fates| fates.retain(|_, fate| *fate != Fate::Copes));
    }

    /// Each deviation with the fate of each client.
    pub fn fates(&self) -> impl Iterator<Item = (&Deviation, &str, &Fate)> {
        self.0
            .iter()
            .flat_map(|(deviation, fates)| fates.iter().map(move |(client, fate)| (deviation, &**client, fate)))
    }

    /// The deviations that clients have met, and that a conformant broker may show. Each client has to cope with them.
    pub fn freedoms(&self) -> impl Iterator<Item = &Deviation> {
        let is_allowed = |one: &&Deviation| matches!(self.ruling(one), Ruling::May(_) | Ruling::MayWithHarm(_));
        self.0.keys().filter(|one| NOTES.has_one_value(one) && !NOTES.is_forbidden(one)).filter(is_allowed)
    }

    /// What became of a client that met a deviation, unless the trial had to make up a value.
    pub fn fate(&self, deviation: &Deviation, client: &str) -> Option<&Fate> {
        self.0.get(deviation).filter(|_| NOTES.has_one_value(deviation))?.get(client)
    }

    /// The ruling on a deviation.
    pub fn ruling(&self, deviation: &Deviation) -> Ruling {
        if let Some(who) = NOTES.harm(deviation) {
            return Ruling::MustNot(who.to_owned());
        }
        let chosen = choices().iter().find(|choice| choice.covers(deviation)).map(|choice| choice.why.clone());
        let Some(fates) = self.0.get(deviation).filter(|fates| !fates.is_empty()) else {
            return chosen.map_or(Ruling::Untried, Ruling::May);
        };
        let harms_deciding = fates.iter().any(|(client, fate)| decides(client) && *fate != Fate::Copes);
        match (who_suffers(fates), NOTES.overruling(deviation)) {
            (None, _) => Ruling::May("Each client that met it copes.".to_owned()),
            (Some(_), _) if !NOTES.has_one_value(deviation) => chosen.map_or(Ruling::Untried, Ruling::May),
            (Some(_), Some(why)) => Ruling::May(why.to_owned()),
            (Some(who), None) if harms_deciding => Ruling::MustNot(who),
            (Some(who), None) => Ruling::MayWithHarm(who),
        }
    }
}

fn decides(client: &str) -> bool {
    client == UNNAMED || CLIENTS[..3].iter().any(|(name, _)| *name == client)
}

/// `librdkafka and Sarama stall, and franz-go fails`
fn who_suffers(fates: &Fates) -> Option<String> {
    let of_harm = |(harm, _, verbs): &(Harm, &str, [&str; 2])| {
        let suffers = |name: &str| matches!(fates.get(name), Some(Fate::Suffers(own, _)) if own == harm);
        let all = CLIENTS.iter().chain(&[(UNNAMED, "a common client")]);
        let titles = Vec::from_iter(all.filter(|(name, _)| suffers(name)).map(|(_, title)| *title));
        (!titles.is_empty()).then(|| format!("{} {}", listed(&titles, "and"), verbs[usize::from(titles.len() > 1)]))
    };
    HARMS.iter().filter_map(of_harm).reduce(|text, more| format!("{text}, and {more}"))
}

fn parse_fate(word: &str) -> anyhow::Result<(String, Fate)> {
    let Some((client, rest)) = word.split_once('=') else { return Ok((word.to_owned(), Fate::Copes)) };
    let (harm, session) = rest.split_once('@').unwrap_or((rest, ""));
    let (harm, ..) = HARMS.iter().find(|(_, own, _)| *own == harm).context("the harm is unknown")?;
    Ok((client.to_owned(), Fate::Suffers(*harm, session.to_owned())))
}

/// A line for each field and class. Errors with the same fates share one.
impl fmt::Display for Trials {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let mut lines: BTreeMap<_, Vec<String>> = BTreeMap::new();
        for (Deviation { field, error, class }, fates) in self.0.iter().filter(|(_, fates)| !fates.is_empty()) {
            lines.entry((field, *error != 0, class, fates)).or_default().push(error.to_string());
        }
        for ((field, has_error, class, fates), errors) in lines {
            let errors = if has_error { format!(" error={}", errors.join(",")) } else { String::new() };
            write!(f, "{field}{errors} {class} :")?;
            for (client, fate) in fates {
                write!(f, " {client}")?;
                if let Fate::Suffers(harm, session) = fate {
                    HARMS.iter().filter(|(own, ..)| own == harm).try_for_each(|(_, word, _)| write!(f, "={word}"))?;
                    write!(f, "{}{session}", if session.is_empty() { "" } else { "@" })?;
                }
            }
            writeln!(f)?;
        }
        Ok(())
    }
}
