//! A check of a broker that has had its attempts, and is not yet recorded.

use std::time::Duration;

use codec::ApiVersion;

use base::judge::outcome_of;
use base::rows::attempts::{self, Attempt, Ran};
use base::rows::{Done, Level, Op, Outcome};
use base::secrets::Secrets;
use brokers::Case;
use brokers::judge::judge;
use brokers::transcript::{Facts, Transcript};

pub(super) struct Finished<'c> {
    pub case: &'c Case,
    pub facts: Facts,
    pub outcome: Outcome,
    pub attempts: Vec<Attempt>,
    /// One for each attempt, if the run is recorded.
    pub transcripts: Vec<Done>,
}

/// Judges what the suite saw of a broker outside the conversation of a case.
pub(super) struct LateJudge<'j> {
    pub peer: &'j str,
    pub facts: &'j Facts,
    pub secrets: &'j Secrets,
    pub level: Level,
}

impl LateJudge<'_> {
    /// Returns a check whose only attempt is this transcript.
    pub fn check<'c>(
        &self,
        case: &'c Case,
        version: ApiVersion,
        transcript: &Transcript,
        is_lost: bool,
    ) -> Finished<'c> {
        let protocol = definitions::bundled();
        let judgement = judge(protocol, self.facts, self.secrets, case, version, transcript);
        let subject = case.head.subject(protocol, version, Op::Exchange);
        let outcome = outcome_of(subject, self.peer, judgement, self.level, Duration::ZERO);
        let kept = transcript.clone().shared();
        let record = Done::new(&outcome.case, Op::Exchange, case.head.sends.clone(), Duration::ZERO, is_lost, &kept);
        let attempt = Attempt { is_lost, ..Attempt::new(outcome.clone(), Ran::Alone) };
        Finished { case, facts: self.facts.clone(), outcome, attempts: vec![attempt], transcripts: vec![record] }
    }
}

impl Finished<'_> {
    /// Puts earlier attempts of the same check in front, and settles it again.
    pub fn prepend(&mut self, attempts: impl IntoIterator<Item = Attempt>, transcripts: Vec<Done>) {
        self.attempts.splice(..0, attempts);
        self.transcripts.splice(..0, transcripts);
        self.outcome = attempts::settle(&self.attempts);
    }
}
