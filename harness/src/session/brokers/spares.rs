//! Holds back the older versions of a case that a profile needs only at the broker's newest. They run if the case is in doubt.

use std::collections::BTreeMap;
use std::sync::Mutex;

use super::{Check, Queue};
use crate::session::Session;
use base::parallel::locked;
use base::rows::{Outcome, Reason, Verdict};
use brokers::Case;
use brokers::transcript::Facts;

/// The checks by the API and the name of their case.
#[derive(Default)]
pub(super) struct Spares<'s>(Mutex<BTreeMap<(&'s str, &'s str), Queue<'s>>>);

impl<'s> Spares<'s> {
    /// Takes its checks from a queue, and returns how many.
    pub fn take_from(&self, queue: &mut Queue<'s>, session: &Session, facts: &Facts) -> usize {
        let is_spare = |Check { case, version, .. }: &Check| {
            let offered = facts.advertised(session.protocol, &case.head.api).intersect(case.head.versions);
            let has_newer =
                || offered.iter().any(|one| one.0 > version.0 && session.selected.contains(&case.head.id(one)));
            session.spare.contains(&*case.head.id(*version)) && offered.contains(*version) && has_newer()
        };
        let (spares, others): (Queue, Queue) = queue.drain(..).partition(is_spare);
        *queue = others;
        let (count, mut held) = (spares.len(), locked(&self.0));
        for check in spares {
            let case = check.case;
            held.entry((&case.head.api, &case.head.slug)).or_default().push_front(check);
        }
        count
    }

    /// Returns the checks that have to run after this outcome of a case, the newest first.
    pub fn due_after(&self, case: &'s Case, outcome: &Outcome) -> Queue<'s> {
        let is_in_doubt = match (outcome.verdict, outcome.reason()) {
            (Verdict::Pass | Verdict::Variant, _) | (_, Some(Reason::LacksVersion)) => false,
            (_, Some(Reason::BaseFailed)) => true,
            _ => case.settings.is_empty(),
        };
        let name = case.head.origin.listed_name(&case.head.slug).filter(|_| is_in_doubt);
        name.and_then(|name| locked(&self.0).remove(&(&*case.head.api, name))).unwrap_or_default()
    }
}
