//! Puts deviations into the responses of a server.

use std::collections::{BTreeSet, HashMap};
use std::sync::Mutex;

use codec::{Value, encode_frame};

use crate::answers::Answers;
use crate::class::Class;
use crate::deviation::Deviation;
use crate::notes::NOTES;
use crate::place::{Place, with_exchange};
use base::parallel::locked;

/// The deviations that one server shows, wherever a response has their place.
#[derive(Debug, Default)]
pub struct Showing {
    /// By field.
    wanted: HashMap<String, Vec<Deviation>>,
    met: Mutex<BTreeSet<Deviation>>,
}

impl Showing {
    /// Of several deviations in one place, it shows the first.
    pub fn of(wanted: impl IntoIterator<Item = Deviation>) -> Showing {
        let mut showing = Showing::default();
        wanted.into_iter().for_each(|one| showing.wanted.entry(one.field.clone()).or_default().push(one));
        showing
    }

    /// Whether it can show a deviation without a made-up value, and without harm to the client's machine.
    pub fn can_show(deviation: &Deviation) -> bool {
        NOTES.has_one_value(deviation) && Answers::bundled().is_worth_a_trial(deviation)
    }

    /// Changes the frame of a response.
    pub fn change(&self, request: &[u8], response: &mut Vec<u8>) {
        let changed = with_exchange(request, response, |exchange, layout, frame| {
            let (mut body, mut is_changed) = (frame.body().value(), false);
            exchange.walk(&mut body, &mut |place, value| {
                let possible = || possible_in(&place, value).into_iter();
                if self.wanted.is_empty() {
                    locked(&self.met).extend(possible().map(|(deviation, _)| deviation));
                } else if let Some(wanted) = self.wanted.get(place.field)
                    && let Some((deviation, example)) = possible().find(|(one, _)| wanted.contains(one))
                {
                    (*value, is_changed) = (example, true);
                    locked(&self.met).insert(deviation);
                }
            });
            is_changed
                .then(|| encode_frame(layout, &frame.header().value(), &body).expect("each example fits its field"))
        });
        if let Some(changed) = changed.flatten() {
            *response = changed;
        }
    }

    /// The deviations that it has shown. If it is to show none, those that it could have shown.
    pub fn met(&self) -> BTreeSet<Deviation> {
        locked(&self.met).clone()
    }
}

/// The deviations that can replace a value, each with an example.
fn possible_in(place: &Place, value: &Value) -> Vec<(Deviation, Value)> {
    let answers = Answers::bundled();
    let mut all = match *value {
        Value::Integer(error) if place.is_of_code() => {
            let (field, error) = (place.field, error as i16);
            let instead = |code: i64| {
                (Deviation { field: field.to_owned(), error, class: Class::Exactly(code) }, Value::Integer(code))
            };
            NOTES.substitutes(error).map(i64::from).map(instead).collect()
        }
        _ if has_content(value) => Vec::new(),
        _ => {
            let of_example = |example| Some((answers.deviation(place, &example)?, example));
            place.sort.examples().into_iter().filter_map(of_example).collect()
        }
    };
    all.retain(|(deviation, _)| answers.is_worth_a_trial(deviation));
    all
}

/// A client would suffer from the loss of that content, and not from the class of what replaces it.
fn has_content(value: &Value) -> bool {
    matches!(value, Value::Array(elements) if !elements.is_empty())
        || matches!(value, Value::Bytes(bytes) if !bytes.is_empty())
}
