//! Says why a rule is a `must`, in the same words in every report.

use base::judge::always_binds;
use base::rows::{Basis, CaseInfo, Class, Level, Outcome};

/// The basis of a case at `level`, as a sentence. Only a `must` needs one.
pub fn of_case(level: Level, case: &CaseInfo) -> Option<String> {
    (level == Level::Must).then(|| match &case.basis {
        Some(Basis::Stated) => "The cited source states this rule.".to_owned(),
        Some(Basis::Harm(harm)) => format!("This rule rests on harm, not on the words of a source. {harm}"),
        None => "The case does not say whether a source states this rule.".to_owned(),
    })
}

/// The same in a few words, for a list of thousands of cases.
pub(crate) fn label(level: Level, case: &CaseInfo) -> Option<&'static str> {
    case.basis.as_ref().filter(|_| level == Level::Must).map(|basis| match basis {
        Basis::Stated => "stated by its source",
        Basis::Harm(_) => "by harm",
    })
}

/// The basis of an outcome's level. A fault that is a `must` in every case has its own: the sources of the case that
/// met it are about something else. Returns `None` for other levels, and if the case's text is needed but missing.
pub fn of_outcome(outcome: &Outcome, case: Option<&CaseInfo>) -> Option<String> {
    match own_class(outcome) {
        Some(class) => Some(format!("This fault is a must in every case, because of its harm. {}", harm(class))),
        None => of_case(outcome.level, case?),
    }
}

/// The class of the outcome's fault, if that fault is a `must` in every case.
pub(crate) fn own_class(outcome: &Outcome) -> Option<Class> {
    outcome.class.filter(|&class| outcome.always_must || always_binds(class, outcome.op))
}

/// The harm of a fault that is a `must` in every case.
fn harm(class: Class) -> &'static str {
    match class {
        Class::Crash | Class::Panic => "Whoever can send this input stops the process for all its users.",
        Class::Hang => "Whoever can send this input blocks all who wait for the process.",
        Class::Memory => "Whoever can send this input can exhaust the memory of the machine.",
        Class::InventedValue => "An application acts on values that the broker never sent.",
        Class::WrongBytes => "A correct peer cannot decode these bytes, or reads another value from them.",
        Class::WrongValue | Class::ErrorHidden | Class::Lossy => {
            "A response that contradicts itself, its request or an earlier one misleads a correct client, and one with a secret leaks it."
        }
        Class::Closed => "A correct client loses all requests that it has in flight on the connection.",
        Class::WrongAnswer | Class::NoAnswer | Class::TooStrict | Class::TooLenient => {
            "A correct client cannot match this response to its request, or has to reject it."
        }
    }
}
