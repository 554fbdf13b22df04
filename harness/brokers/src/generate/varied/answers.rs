//! What Apache Kafka has answered to the last step of each check, from `vectors/answers.txt`.

use std::collections::HashMap;
use std::sync::LazyLock;

use serde_json::{Map, Value as Json, json};

use base::api;
use base::case::bundled;

const CLOSED: &str = "closed";
const ANY: &str = "any";

static ANSWERS: LazyLock<HashMap<&str, &str>> = LazyLock::new(|| {
    let lines = bundled::text("answers.txt").lines().filter(|line| !line.starts_with('#'));
    lines.filter_map(|line| line.split_once(' ')).collect()
});

/// The responses that pass, in the form of `expect`. Without a recorded answer, that is any.
///
/// No client sends hostile input, so none needs its success or a particular error. A broker should only refuse it if
/// Apache Kafka does.
pub(super) fn expectations(key: &str, api: &str, is_hostile: bool) -> Vec<Json> {
    let mut answers = Vec::from_iter(ANSWERS.get(key).into_iter().flat_map(|answers| answers.split(' ')));
    if answers.contains(&ANY) {
        answers.clear();
    }
    if !is_hostile {
        return answers.into_iter().map(|answer| exactly(answer, api)).collect();
    }
    let is_refused = !answers.contains(&"0");
    let place = answers.iter().find_map(|answer| answer.split_once('=')).filter(|_| is_refused);
    let answered = place.map_or(json!({}), |(path, _)| json!({ path: { "not": 0 } }));
    vec![answered, CLOSED.into()]
}

/// The checks that have an answer.
#[cfg(test)]
pub(super) fn keys() -> impl Iterator<Item = &'static str> {
    ANSWERS.keys().copied()
}

fn exactly(answer: &str, api: &str) -> Json {
    if answer == CLOSED {
        return CLOSED.into();
    }
    match answer.split_once('=') {
        Some((path, code)) => json!({ path: code.parse::<i16>().ok() }),
        None => {
            let paths = api::named(api).into_iter().flat_map(|facts| &facts.error_codes);
            Map::from_iter(paths.map(|path| (path.to_string(), json!({ "all": 0 })))).into()
        }
    }
}
