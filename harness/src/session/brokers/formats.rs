//! Gives a verdict to the responses that break the protocol outside the steps of a case, such as during its cleanup.
//!
//! One check of each API and version is about the format of its responses. It waits for the end of the run, where such a
//! response becomes a further attempt of that check. A run that did not select the check gains it.

use std::sync::Mutex;

use super::finished::{Finished, LateJudge};
use base::parallel::locked;
use base::rows::Outcome;
use base::wire::watch::{Watch, Witnessed};
use brokers::generate::tables::harmless::format_check;
use brokers::transcript::Transcript;

#[derive(Default)]
pub(super) struct Formats<'c> {
    watches: Mutex<Vec<Watch>>,
    waiting: Mutex<Vec<Finished<'c>>>,
    /// The outcomes that report a breach.
    reports: Mutex<Vec<Outcome>>,
}

impl<'c> Formats<'c> {
    pub fn follow(&self, watch: &Watch) {
        locked(&self.watches).push(watch.clone());
    }

    /// Returns a check if its outcome is final, and keeps it otherwise.
    pub fn pass_on(&self, check: Finished<'c>) -> Option<Finished<'c>> {
        if check.case.is_about_format() && !check.outcome.breaks_protocol() && check.outcome.severity != Some(1) {
            locked(&self.waiting).push(check);
            return None;
        }
        if check.outcome.breaks_protocol() || check.case.is_about_format() {
            locked(&self.reports).push(check.outcome.clone().bounded(0).0);
        }
        Some(check)
    }

    /// Returns the checks that waited, and those that the run gains.
    pub fn settle(&self, judge: &LateJudge) -> Vec<Finished<'c>> {
        let mut breaches: Vec<Witnessed> = locked(&self.watches).iter().flat_map(Watch::breaches).collect();
        breaches.sort_by_key(|breach| breach.api);
        breaches.dedup_by_key(|breach| breach.api);
        breaches.retain(|breach| breach.kind.is_some() && !self.is_reported(breach.api));
        let mut waiting = std::mem::take(&mut *locked(&self.waiting));
        for breach in breaches {
            let Some((case, version)) = format_check(breach.api, breach.version) else { continue };
            let mut check = judge.check(case, version, &Transcript::of_breach(&breach, judge.secrets), false);
            if let Some(at) = waiting.iter().position(|earlier| earlier.outcome.case == check.outcome.case) {
                let earlier = waiting.remove(at);
                check.prepend(earlier.attempts, earlier.transcripts);
            }
            waiting.push(check);
        }
        waiting
    }

    fn is_reported(&self, api: &str) -> bool {
        locked(&self.reports).iter().any(|outcome| outcome.failed_api() == api)
    }
}
