//! What Apache Kafka answers in each place, as `vectors/contract/answers.txt` stores it.

use std::collections::{BTreeSet, HashMap};
use std::fmt;
use std::sync::LazyLock;

use anyhow::Context as _;
use codec::{Value, VersionRange};

use crate::class::Class;
use crate::deviation::{Deviation, Found};
use crate::notes::NOTES;
use crate::place::{Exchange, Place};
use crate::rows_of;
use base::case::bundled;

/// The rows of each field. The first that fits a place counts.
pub struct Answers(HashMap<String, Vec<Row>>);

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Row {
    pub versions: VersionRange,
    /// A field of the request, and its class.
    pub asked: Option<(String, Class)>,
    pub beside: Beside,
    pub classes: Vec<Class>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Beside {
    NoError,
    Errors(Vec<i16>),
    /// Each error without a row of its own, also one that no recording has.
    OtherErrors,
}

impl Beside {
    fn has(&self, error: i16) -> bool {
        match self {
            Beside::NoError => error == 0,
            Beside::Errors(codes) => codes.contains(&error),
            Beside::OtherErrors => error != 0,
        }
    }
}

impl Row {
    fn fits(&self, place: &Place) -> bool {
        let fits_request = |(name, class): &(String, Class)| place.asked(name) == Some(*class);
        self.beside.has(place.error) && self.versions.contains(place.version()) && self.asked.iter().all(fits_request)
    }

    /// Parses what follows the field on a line.
    fn parse(text: &str) -> anyhow::Result<Row> {
        let (context, classes) = text.split_once(':').context("the colon is missing")?;
        let classes = classes.split_whitespace().map(str::parse).collect::<anyhow::Result<_>>()?;
        let mut row = Row { versions: VersionRange::ALL, asked: None, beside: Beside::NoError, classes };
        for word in context.split_whitespace() {
            match word.split_once('=').context("a condition is NAME=VALUE")? {
                ("versions", range) => row.versions = range.parse()?,
                ("error", "*") => row.beside = Beside::OtherErrors,
                ("error", codes) => {
                    row.beside = Beside::Errors(codes.split(',').map(str::parse).collect::<Result<_, _>>()?)
                }
                (name, class) => row.asked = Some((name.to_owned(), class.parse()?)),
            }
        }
        Ok(row)
    }
}

impl fmt::Display for Row {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        if self.versions != VersionRange::ALL {
            write!(f, " versions={}", self.versions)?;
        }
        self.asked.iter().try_for_each(|(name, class)| write!(f, " {name}={class}"))?;
        match &self.beside {
            Beside::NoError => {}
            Beside::Errors(codes) => {
                write!(f, " error={}", Vec::from_iter(codes.iter().map(i16::to_string)).join(","))?
            }
            Beside::OtherErrors => f.write_str(" error=*")?,
        }
        f.write_str(" :")?;
        self.classes.iter().try_for_each(|class| write!(f, " {class}"))
    }
}

impl Answers {
    /// Those that are compiled in.
    pub fn bundled() -> &'static Answers {
        static BUNDLED: LazyLock<Answers> =
            LazyLock::new(|| Answers::parse(bundled::text("contract/answers.txt")).expect("a test reads the file"));
        &BUNDLED
    }

    /// Reads the text of a [`Learner`](crate::Learner).
    pub fn parse(text: &str) -> anyhow::Result<Answers> {
        let mut fields: HashMap<String, Vec<Row>> = HashMap::new();
        for line in rows_of(text) {
            let (field, rest) = line.split_once(' ').unwrap_or((line, ""));
            fields.entry(field.to_owned()).or_default().push(Row::parse(rest).with_context(|| line.to_owned())?);
        }
        Ok(Answers(fields))
    }

    /// The classes of a place. `None` if no recording has it.
    pub(crate) fn at(&self, place: &Place) -> Option<&[Class]> {
        Some(&self.0.get(place.field)?.iter().find(|row| row.fits(place))?.classes)
    }

    /// The deviation that a value would be, unless the notes call it free.
    fn unseen(&self, place: &Place, value: &Value) -> Option<Found> {
        let (of_kafka, classes) = (self.at(place)?, place.classes_of(value));
        // Only the step of a case tells in place of which error another stands.
        let error = if place.is_of_code() { 0 } else { place.error };
        let deviation = || Deviation { field: place.field.to_owned(), error, class: classes[1] };
        let found = || Found { deviation: deviation(), of_kafka: of_kafka.to_vec() };
        classes.iter().all(|class| !of_kafka.contains(class)).then(found)
    }

    /// The deviation that a value is in this place.
    pub(crate) fn deviation(&self, place: &Place, value: &Value) -> Option<Deviation> {
        self.unseen(place, value).filter(is_not_free).map(|found| found.deviation)
    }

    /// Whether any place of its field makes it a deviation, and a trial may show it.
    pub fn is_worth_a_trial(&self, deviation: &Deviation) -> bool {
        if NOTES.is_untried(deviation) {
            return false;
        }
        let mut rows = self.0.get(&deviation.field).into_iter().flatten();
        if deviation.is_of_code() {
            let is_likely =
                NOTES.substitutes(deviation.error).any(|code| deviation.class == Class::Exactly(code.into()));
            return is_likely && rows.any(|row| row.classes.contains(&Class::Exactly(deviation.error.into())));
        }
        let rows = rows.filter(|row| row.beside.has(deviation.error));
        rows.map(|row| &row.classes).any(|all| !all.contains(&deviation.class) && !NOTES.is_free(deviation, all))
    }

    /// Each deviation in the body of a response, once.
    pub fn compare(&self, exchange: Exchange, mut body: Value) -> Vec<Found> {
        let mut unseen = BTreeSet::new();
        exchange.walk(&mut body, &mut |place, value| unseen.extend(self.unseen(&place, value)));
        unseen.into_iter().filter(is_not_free).collect()
    }
}

fn is_not_free(found: &Found) -> bool {
    !NOTES.is_free(&found.deviation, &found.of_kafka)
}
