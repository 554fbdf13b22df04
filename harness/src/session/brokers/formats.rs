//! Gives a verdict to the responses that break the protocol outside the steps of a case, such as during its cleanup.
//!
//! One check of each API and version is about the format of its responses. Its pass waits for the end of the run, where such a
//! response becomes a further attempt of that check.

use std::sync::Mutex;
use std::time::Duration;

use codec::ApiVersion;

use crate::brokers::Case;
use crate::brokers::judge::judge;
use crate::brokers::transcript::{Facts, Transcript};
use crate::judge::outcome_of;
use crate::parallel::locked;
use crate::rows::attempts::{self, Attempt, Ran};
use crate::rows::{Done, Level, Op, Outcome};
use crate::secrets::Secrets;
use crate::wire::watch::{Watch, Witnessed};

/// A check with all that the recorder needs.
pub(super) struct Finished<'c> {
    pub case: &'c Case,
    pub facts: Facts,
    pub outcome: Outcome,
    pub transcripts: Vec<Done>,
}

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
        if check.case.is_about_format() && check.outcome.verdict.is_expected() {
            locked(&self.waiting).push(check);
            return None;
        }
        if check.outcome.breaks_protocol() {
            locked(&self.reports).push(check.outcome.clone().bounded(0).0);
        }
        Some(check)
    }

    /// Returns the checks that waited, and the breaches for which the run has no check.
    pub fn settle(&self, secrets: &Secrets, level: Level) -> (Vec<Finished<'c>>, Vec<Witnessed>) {
        let mut breaches: Vec<Witnessed> = locked(&self.watches).iter().flat_map(Watch::breaches).collect();
        breaches.sort_by_key(|breach| breach.api);
        breaches.dedup_by_key(|breach| breach.api);
        breaches.retain(|breach| breach.kind.is_some() && !self.is_reported(breach.api));
        let mut waiting = std::mem::take(&mut *locked(&self.waiting));
        for check in &mut waiting {
            let Outcome { api, version, .. } = &check.outcome;
            if let Some(at) = breaches.iter().position(|one| one.api == api && one.version.0 == *version) {
                check.add_attempt(&Transcript::of_breach(&breaches.remove(at), secrets), secrets, level);
            }
        }
        (waiting, breaches)
    }

    fn is_reported(&self, api: &str) -> bool {
        locked(&self.reports).iter().any(|outcome| outcome.failed_api() == api)
    }
}

impl Finished<'_> {
    fn add_attempt(&mut self, transcript: &Transcript, secrets: &Secrets, level: Level) {
        let protocol = definitions::bundled();
        let version = ApiVersion(self.outcome.version);
        let judgement = judge(protocol, &self.facts, secrets, self.case, version, transcript);
        let subject = self.case.head.subject(protocol, version, Op::Exchange);
        let breached = outcome_of(subject, &self.outcome.peer, judgement, level, Duration::ZERO);
        let attempt = |outcome| Attempt { outcome, ran: Ran::Alone, is_lost: false };
        self.outcome = attempts::settle(&[self.outcome.clone(), breached].map(attempt));
        let sends = self.case.head.sends.clone();
        self.transcripts.push(Done::new(&self.outcome.case, Op::Exchange, sends, Duration::ZERO, false, transcript));
    }
}
