//! Turns a judgement into an outcome. Each role determines what a peer did, but only [`outcome_of`] applies the level.

use crate::rows::{
    About, Aspect, At, CaseKind, Class, Frame, Kind, Level, Op, Origin, Outcome, Reason, Role, Symptom, Underlying,
    Unlike, Verdict,
};
use codec::ApiVersion;
use serde_json::Value as Json;
use std::time::Duration;

/// The subject of a check: one case at one version.
#[derive(Clone, Debug)]
pub struct Subject {
    /// The role that the case is for.
    pub role: Role,
    /// The case's id, `codec/describe-configs-response/v4/null-documentation`.
    pub case: String,
    pub origin: Origin,
    /// The API that the case is about.
    pub api: String,
    /// The message that the case is about; for an exchange the request under test.
    pub message: String,
    /// The API version.
    pub version: ApiVersion,
    /// The requested operation.
    pub op: Op,
    /// How binding the case is.
    pub level: Level,
}

/// A role's judgement of one check.
#[derive(Clone, Debug, PartialEq)]
pub struct Judgement {
    /// `Fail` means any deviation. [`outcome_of`] turns it into `differs` if the level is too weak to fail.
    pub verdict: Verdict,
    /// The kind of fault.
    pub class: Option<Class>,
    /// The level of the deviation, if it overrides the level of the case.
    pub level: Option<Level>,
    /// The location of the deviation in the message.
    pub at: Option<At>,
    /// The bytes sent to the peer, in hex.
    pub sent: Option<String>,
    /// The value that a codec was given to encode.
    pub given: Option<Json>,
    /// The expected result.
    pub want: Option<Json>,
    /// The actual result.
    pub got: Option<Json>,
    /// A one-sentence explanation.
    pub detail: Option<String>,
    /// What `detail` says, if reports have to tell it from other details.
    pub reason: Option<Reason>,
    /// The error code with which a broker's environment blocked the request.
    pub blocked_by: Option<i16>,
    /// The redacted conversation behind a deviation of a broker or a client's session.
    pub frames: Vec<Frame>,
    /// See [`Outcome::unlike_kafka`].
    pub unlike_kafka: Vec<Unlike>,
    /// See [`Outcome::input`].
    pub input: Option<&'static str>,
    /// See [`Outcome::about`].
    pub about: Option<About>,
}

impl Judgement {
    /// The peer did as required.
    pub fn pass() -> Judgement {
        Judgement {
            verdict: Verdict::Pass,
            class: None,
            level: None,
            at: None,
            sent: None,
            given: None,
            want: None,
            got: None,
            detail: None,
            reason: None,
            blocked_by: None,
            frames: Vec::new(),
            unlike_kafka: Vec::new(),
            input: None,
            about: None,
        }
    }

    /// A verdict with its reason.
    pub fn of(verdict: Verdict, detail: impl Into<String>) -> Judgement {
        Judgement { verdict, detail: Some(detail.into()), ..Judgement::pass() }
    }

    /// A check that the suite did not run. A recording may have been edited, so no verdict on the peer counts here.
    pub fn unasked(verdict: Verdict, why: impl Into<String>) -> Judgement {
        match verdict {
            Verdict::Unsupported | Verdict::NotRun | Verdict::AdapterGap | Verdict::HarnessError => {
                Judgement::of(verdict, why)
            }
            _ => Judgement::of(Verdict::HarnessError, "the record has a verdict without evidence"),
        }
    }

    /// The peer deviates from what the case requires.
    pub fn against(class: Class, detail: impl Into<String>) -> Judgement {
        Judgement { class: Some(class), ..Judgement::of(Verdict::Fail, detail) }
    }

    /// Like [`Judgement::against`], with what the judge found as data. The role's judge ends with [`Judgement::placed`].
    pub fn showing(class: Class, symptom: impl Into<Symptom>) -> Judgement {
        let symptom = symptom.into();
        let judgement = Judgement::against(class, symptom.sentence());
        judgement.with_symptom(Symptom { text: None, ..symptom })
    }

    pub fn with_symptom(mut self, symptom: Symptom) -> Judgement {
        self.about.get_or_insert_with(|| About::of_case("", 0)).symptom = Some(symptom.into());
        self
    }

    pub fn symptom(&self) -> Option<&Symptom> {
        self.about.as_ref()?.symptom.as_deref()
    }

    pub fn symptom_mut(&mut self) -> Option<&mut Symptom> {
        self.about.as_mut()?.symptom.as_deref_mut()
    }

    /// Notes what a check that breaks a `must` of the invariants gives otherwise, at this version.
    pub fn over(mut self, invariant: &str, otherwise: &Judgement, version: ApiVersion) -> Judgement {
        let underlying = Underlying {
            invariant: invariant.to_owned(),
            verdict: match otherwise.verdict {
                _ if otherwise.symptom().is_some_and(|one| one.kind == Kind::UnmetPrecondition) => Verdict::Unsupported,
                Verdict::Fail => Verdict::Differs,
                verdict => verdict,
            },
            version: version.0,
            kind: otherwise.symptom().map(|symptom| symptom.kind),
            reason: otherwise.reason,
            blocked_by: otherwise.blocked_by,
        };
        self.symptom_mut().into_iter().for_each(|symptom| symptom.underlying = Some(Box::new(underlying.clone())));
        self
    }

    /// Names the request that the judgement is about, if there is one.
    pub fn about_request(self, request: Option<About>) -> Judgement {
        let Some(request) = request else { return self };
        Judgement { about: Some(About { symptom: self.about.and_then(|about| about.symptom), ..request }), ..self }
    }

    /// Completes a symptom with what its case is about.
    pub fn placed(mut self, api: &str, version: ApiVersion, case_kind: Option<CaseKind>) -> Judgement {
        if let Some(about) = self.about.as_mut().filter(|about| about.symptom.is_some()) {
            about.case_kind = case_kind;
            if about.assumed {
                (about.api, about.version) = (api.to_owned(), version.0);
            }
        }
        self
    }

    /// The peer uses an alternative that the case allows.
    pub fn variant(detail: impl Into<String>) -> Judgement {
        Judgement::of(Verdict::Variant, detail)
    }
}

/// Whether class and operation alone make a fault a `must`, regardless of the case. Other faults are a `must` because of
/// their circumstances, such as a malformed response or a leaked secret: the judge of brokers sets [`Judgement::level`] for them.
pub fn always_binds(class: Class, op: Op) -> bool {
    match class {
        // No input may crash a peer, hang it or exhaust its memory.
        Class::Crash | Class::Hang | Class::Memory => true,
        // Correct peers read what an encoder writes, whatever value it was given.
        Class::WrongBytes => op == Op::Encode,
        // An application would act on values that the broker never sent.
        Class::InventedValue => op == Op::Drive,
        _ => false,
    }
}

/// Turns a judgement into an outcome. A deviation is a `fail` at the level `fails` or stricter, and otherwise
/// `differs`.
pub fn outcome_of(subject: Subject, peer: &str, judgement: Judgement, fails: Level, elapsed: Duration) -> Outcome {
    let Subject { role, case, origin, api, message, version, op, level } = subject;
    let level = match judgement.class {
        Some(class) if always_binds(class, op) => Level::Must,
        _ => judgement.level.unwrap_or(level),
    };
    let verdict = match judgement.verdict {
        Verdict::Fail if level > fails => Verdict::Differs,
        verdict => verdict,
    };
    Outcome {
        log: Vec::new(),
        peer: peer.to_owned(),
        role,
        message,
        api,
        version: version.0,
        case,
        origin,
        op,
        level,
        aspect: Some(Aspect::of(judgement.input)),
        input: judgement.input.map(str::to_owned),
        about: judgement.about.map(Box::new),
        verdict,
        class: judgement.class,
        severity: judgement.class.map(Class::severity),
        at: judgement.at,
        sent: judgement.sent,
        given: judgement.given,
        want: judgement.want,
        got: judgement.got,
        detail: judgement.detail,
        reason: judgement.reason,
        blocked_by: judgement.blocked_by,
        known: None,
        declared: None,
        always_must: role == Role::Broker && judgement.class.is_some() && judgement.level == Some(Level::Must),
        in_baseline: false,
        frames: judgement.frames,
        unlike_kafka: judgement.unlike_kafka,
        story: None,
        first: None,
        elapsed_ms: u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_deviation_fails_from_its_level_on_and_some_faults_fail_at_every_level() {
        let outcome = |op: Op, class: Class, own: Option<Level>| {
            let subject = Subject {
                role: Role::Codec,
                case: "c".to_owned(),
                origin: Origin::Own,
                api: "A".to_owned(),
                message: "M".to_owned(),
                version: ApiVersion(0),
                op,
                level: Level::Should,
            };
            let judgement = Judgement { level: own, ..Judgement::against(class, "") };
            let outcome = outcome_of(subject, "p@1", judgement, Level::Must, Duration::ZERO);
            (outcome.verdict, outcome.level)
        };
        let (fail, differs) = ((Verdict::Fail, Level::Must), (Verdict::Differs, Level::Should));
        assert_eq!(outcome(Op::Decode, Class::WrongValue, None), differs);
        assert_eq!(outcome(Op::Decode, Class::WrongValue, Some(Level::Must)), fail);
        for op in [Op::Decode, Op::Exchange, Op::Drive] {
            assert_eq!(outcome(op, Class::Crash, Some(Level::Observed)), fail);
        }
        assert_eq!(
            (outcome(Op::Encode, Class::WrongBytes, None), outcome(Op::Recode, Class::WrongBytes, None)),
            (fail, differs)
        );
        assert_eq!(
            (outcome(Op::Drive, Class::InventedValue, None), outcome(Op::Decode, Class::InventedValue, None)),
            (fail, differs)
        );
    }
}
