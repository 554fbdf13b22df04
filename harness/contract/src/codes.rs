//! The error codes that Apache Kafka gives at each step of each bundled case, as `vectors/contract/codes.txt` stores them.
//! The place of a code is its step, because all earlier steps decide which one is right.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::fmt;
use std::sync::LazyLock;

use codec::ErrorCode;

use crate::class::Class;
use crate::deviation::{Deviation, Found};
use crate::notes::NOTES;
use crate::place::with_exchange;
use crate::rows_of;
use base::api;
use base::case::bundled;
use base::case::expect::Datum;

const SUCCESS: Class = Class::Exactly(0);

/// For each case, by its key in the ledger: the rest of its line. A command parses only the few that it needs.
static BUNDLED: LazyLock<HashMap<&str, &str>> = LazyLock::new(|| {
    rows_of(bundled::text("contract/codes.txt")).map(|line| line.split_once(' ').unwrap_or((line, ""))).collect()
});

/// The codes of one case, by the index of their step. A step that it lacks has only succeeded.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Codes(BTreeMap<usize, BTreeSet<i16>>);

/// Each error of a response with its field. A success has the code 0 in the last such field of its version.
fn errors_in(request: &[u8], response: &[u8]) -> Vec<(String, i16)> {
    let found = with_exchange(request, response, |exchange, _, frame| {
        let (name, body) = (exchange.layout.spec().api_name(), frame.body());
        let mut all = Vec::new();
        for path in api::named(name).iter().flat_map(|facts| &facts.error_codes) {
            let codes = path.find(Datum::Node(body.root())).filter_map(Datum::number).map(|code| code as i16);
            let field = || format!("{name}.{path}").replace("[]", "");
            all.extend(BTreeSet::from_iter(codes).into_iter().map(|code| (field(), code)));
        }
        all
    });
    let (mut successes, errors): (Vec<_>, Vec<_>) = found.into_iter().flatten().partition(|(_, code)| *code == 0);
    if errors.is_empty() { Vec::from_iter(successes.pop()) } else { errors }
}

impl Codes {
    /// Those of a bundled case, such as `fetch/past-the-end`. `None` if no recording has it.
    pub fn of(case: &str) -> Option<Codes> {
        BUNDLED.get(case).map(|text| Codes::parse(text).expect("a test reads the file"))
    }

    /// The key of each case that a recording has.
    pub fn cases() -> impl Iterator<Item = &'static str> {
        BUNDLED.keys().copied()
    }

    pub(crate) fn parse(text: &str) -> Option<Codes> {
        let step = |word: &str| {
            let (number, codes) = word.split_once(':')?;
            let codes = codes.split(',').map(|code| code.parse().ok()).collect::<Option<_>>()?;
            Some((number.parse::<usize>().ok()?.checked_sub(1)?, codes))
        };
        text.split_whitespace().map(step).collect::<Option<_>>().map(Codes)
    }

    /// Notes the last exchange of a step with Apache Kafka.
    pub fn hear(&mut self, step: usize, request: &[u8], response: &[u8]) {
        self.0.entry(step).or_default().extend(errors_in(request, response).into_iter().map(|(_, code)| code));
    }

    /// The first code in the response to a step that Apache Kafka does not give there, unless `is_expected` holds for it.
    pub fn compare(
        &self,
        step: usize,
        request: &[u8],
        response: &[u8],
        is_expected: impl Fn(i16) -> bool,
    ) -> Option<Found> {
        let of_kafka = match self.0.get(&step).filter(|codes| !codes.is_empty()) {
            Some(codes) => Vec::from_iter(codes.iter().map(|code| Class::Exactly((*code).into()))),
            None => vec![SUCCESS],
        };
        let error = Deviation::replaced(&of_kafka);
        let deviations = errors_in(request, response).into_iter().filter(|(_, code)| !is_expected(*code));
        let mut deviations =
            deviations.map(|(field, code)| Deviation { field, error, class: Class::Exactly(code.into()) });
        let deviation = deviations.find(|one| !of_kafka.contains(&one.class) && !may_pass(one))?;
        Some(Found { deviation, of_kafka })
    }
}

/// Whether any request may get this error for a while. A broker that does not know why it has failed has no such excuse.
fn may_pass(deviation: &Deviation) -> bool {
    let has_no_cause = [SUCCESS, Class::Exactly(ErrorCode::UNKNOWN_SERVER_ERROR.0.into())].contains(&deviation.class);
    !has_no_cause && NOTES.is_free(deviation, &[SUCCESS])
}

/// ` 2:1 4:0,27`: the number of each step that has had an error, and its codes.
impl fmt::Display for Codes {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        for (step, codes) in self.0.iter().filter(|(_, codes)| codes.iter().any(|code| *code != 0)) {
            write!(f, " {}:{}", step + 1, Vec::from_iter(codes.iter().map(i16::to_string)).join(","))?;
        }
        Ok(())
    }
}
