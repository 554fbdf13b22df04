//! Which answers a case expects.

use crate::judge::environment;
use crate::{Case, Step};
use base::case::expect::Expect;

/// Whether a request of one of these APIs should get this error code. With `None`, it should get no error.
pub fn has(case: &Case, apis: &[String], code: Option<i16>) -> bool {
    /// No release has a higher code.
    const HIGHEST: i64 = 200;
    let is_error = |expect: &Expect| (1..=HIGHEST).any(|code| environment::names(expect, code));
    let is_success = |expect: &Expect| environment::names(expect, 0) || !is_error(expect);
    let fits = |(index, step): (usize, &Step)| match code {
        Some(code) => case.expects(index, code),
        None => step.expect.as_ref().is_some_and(is_success),
    };
    case.steps.iter().enumerate().filter(|(_, step)| apis.is_empty() || apis.contains(&step.api)).any(fits)
}
