//! Runs a case as often as [`next`] says.

use codec::{ApiVersion, ErrorCode};
use messages::owned::*;

use super::LiveBroker;
use super::policy::Policy;
use super::repeats::{Attempt, Ending, Fault, History, Lesson, Next, Settings, next};
use crate::generate::written;
use crate::stage::{FurtherTopic, Setting};
use crate::traffic::Traffic;
use crate::transcript::{Stopped, Transcript};
use crate::{Case, StepVersion};
use base::interrupt::interrupted;
use base::judge::Judgement;
use base::profile::Edition;
use base::rows::{Class, Kind, Level, Reason, Verdict, word};

/// One attempt at a case.
pub(crate) struct Conversed {
    pub transcript: Transcript,
    pub traffic: Traffic,
    pub judgement: Judgement,
}

impl Conversed {
    /// The level of its deviation, if it has one that is more than a legal choice, and the number of editions that do not count it.
    fn fault(&self, case: &Case, version: ApiVersion) -> Option<Fault> {
        let underlying = self.judgement.symptom().and_then(|symptom| symptom.underlying.as_ref());
        let editions = underlying.map_or(0, |one| Edition::count_without(&one.invariant, &case.head.id(version)));
        let is_choice =
            self.judgement.symptom().is_some_and(|one| one.kind.is_choice() || one.kind == Kind::UnmetPrecondition);
        let level = self.judgement.level.unwrap_or(case.head.level);
        (self.judgement.verdict == Verdict::Fail && !is_choice).then_some((level, editions))
    }
}

/// One check on one broker, with all its repeats.
pub(crate) struct Repeating<'r, 'p> {
    broker: &'r LiveBroker<'p>,
    case: &'r Case,
    version: ApiVersion,
    /// The broker's policy as the suite knew it at the start. Another thread may learn it meanwhile.
    policy: Policy,
}

impl<'r, 'p> Repeating<'r, 'p> {
    pub fn new(broker: &'r LiveBroker<'p>, case: &'r Case, version: ApiVersion) -> Repeating<'r, 'p> {
        Repeating { broker, case, version, policy: broker.policy() }
    }

    /// Runs the case in its settings, and learns nothing from a deviation.
    pub fn one_round(&self) -> Conversed {
        self.round(None)
    }

    /// Runs the case until the suite cannot be the cause of a deviation.
    pub fn all_rounds(&self) -> Conversed {
        let conversed = match self.case.way_to_variation() {
            Some(way) => self.variation(&way),
            None => self.round(Some(Vec::new())),
        };
        self.broker.health.memory.grows_anyway.set(0);
        conversed
    }

    /// Runs a check that varies a written case. A fault that the written case has too is left to that.
    fn variation(&self, way: &str) -> Conversed {
        let dead_ends = &self.broker.quirks.dead_ends;
        let unjudged = || self.skip(Verdict::Unsupported, self.case.why_not_varied(), Some(Reason::BaseFailed));
        if dead_ends.has(way) {
            return unjudged();
        }
        let conversed = self.round(Some(Vec::new()));
        if conversed.judgement.reason == Some(Reason::BaseFailed) {
            dead_ends.note(way, 1);
        } else if self.has_fault_unvaried(&conversed) {
            dead_ends.note(way, 2);
            return unjudged();
        }
        conversed
    }

    fn has_fault_unvaried(&self, varied: &Conversed) -> bool {
        let Repeating { broker, case, version, .. } = *self;
        let fault_of = |one: &Conversed| {
            let symptom = one.judgement.symptom().filter(|_| one.judgement.verdict == Verdict::Fail)?;
            Some((symptom.kind, symptom.api.clone(), symptom.call.clone()))
        };
        // Another error code is the variation's own matter, and no other check would report a death.
        let is_harm = varied.fault(case, version).is_some_and(|(level, _)| level != Level::Observed);
        let has_died = varied.transcript.after.as_ref().is_some_and(|after| after.fault().is_some());
        if !is_harm || has_died || broker.is_gone() || broker.given_up().is_some() || interrupted() {
            return false;
        }
        let written =
            case.base_name().and_then(|name| written::case(&case.head.api, name)).filter(|one| !one.may_harm_others());
        written.is_some_and(|one| fault_of(&Repeating::new(broker, &one, version).one_round()) == fault_of(varied))
    }

    fn round(&self, lessons: Option<Vec<Lesson>>) -> Conversed {
        let Repeating { broker, case, .. } = *self;
        let offered = Settings::from_iter(case.settings.iter().copied().filter(|setting| self.offers(*setting)));
        let stalls = |setting: &&Setting| broker.quirks.settings.stalls_others(**setting, &case.head.slug);
        if let Some(setting) = offered.iter().find(stalls) {
            let why = format!("the broker has stalled in other cases with the setting {}", word(setting));
            return self.skip(Verdict::NotRun, why, None);
        }
        let offered = (!case.settings.is_empty()).then_some(offered);
        let (mut history, mut results) = (History { offered, attempts: Vec::new(), lessons }, Vec::new());
        loop {
            match next(&history) {
                Next::Run(settings) => {
                    let conversed = broker.converse_in(case, self.version, &settings);
                    history.attempts.push(self.summary(&conversed));
                    results.push(conversed);
                }
                Next::Take(lesson) => {
                    let has_learned = self.learn(&lesson);
                    history.lessons.get_or_insert_default().push(lesson);
                    if has_learned {
                        return self.round(history.lessons);
                    }
                }
                Next::Done(ending) => return self.end(ending, results),
            }
        }
    }

    fn offers(&self, setting: Setting) -> bool {
        let broker = self.broker;
        let has = |apis: &[&str]| apis.iter().all(|api| broker.highest(api).is_some());
        // The suite cannot bring a second partition or a new topic of the same name to the node under test.
        let places_topics =
            || !broker.policy().refuses_assignments || broker.nodes().is_ok_and(|nodes| nodes.count == 1);
        let has_room = || FurtherTopic::fit(&self.case.settings, broker.most_topics.get());
        // It would hold up the cases that follow.
        let uses_up_quota = setting.grows() && broker.quirks.throttles.count() > 0;
        !broker.quirks.settings.is_refused(setting)
            && !uses_up_quota
            && match setting {
                Setting::Busy => has(&[CreateTopicsRequest::API]) && places_topics(),
                Setting::ManyPartitions | Setting::ManyTopics | Setting::ManyRecords => {
                    has(&[CreateTopicsRequest::API]) && places_topics() && has_room()
                }
                Setting::Deep | Setting::Unanswered => {
                    let has_batches = broker.highest(ProduceRequest::API).is_some_and(|version| version.0 >= 3);
                    has(&[CreateTopicsRequest::API]) && has_batches && places_topics() && has_room()
                }
                Setting::Reused => has(&[CreateTopicsRequest::API, DeleteTopicsRequest::API]) && places_topics(),
                Setting::Far => has(&[DeleteRecordsRequest::API]),
                Setting::Idempotent => has(&[InitProducerIdRequest::API]),
                _ => true,
            }
    }

    fn summary(&self, conversed: &Conversed) -> Attempt {
        let (Repeating { broker, case, .. }, judgement) = (self, &conversed.judgement);
        let last_step = conversed.transcript.steps.len().checked_sub(1).map(|index| &case.steps[index]);
        let malformed_step = last_step.filter(|step| {
            judgement.class == Some(Class::WrongBytes) && step.version == StepVersion::Max && step.api != case.head.api
        });
        Attempt {
            settings: conversed.traffic.settings.clone(),
            refused: broker.quirks.settings.take_refusal(),
            fault: conversed.fault(case, self.version),
            is_topic_refused: broker.quirks.topics.take_refusal(),
            is_against_policy: judgement.blocked_by == Some(ErrorCode::POLICY_VIOLATION.0),
            malformed_api: malformed_step.map(|step| step.api.clone()),
            has_used_memory: judgement.class == Some(Class::Memory),
            is_broker_gone: broker.is_gone(),
            is_last: broker.is_gone() || broker.given_up().is_some() || interrupted(),
        }
    }

    /// Returns whether another round may end otherwise.
    fn learn(&self, lesson: &Lesson) -> bool {
        let broker = self.broker;
        match lesson {
            Lesson::LearnPolicy => {
                broker.learn_policy();
                broker.policy() != self.policy
            }
            Lesson::AvoidVersion(api) => broker.avoid_malformed_versions(api),
            Lesson::ConfirmGrowth => {
                broker.health.memory.watch();
                let has_stopped = !broker.health.memory.grows_alone();
                if has_stopped {
                    broker.grow_anyway();
                }
                has_stopped
            }
        }
    }

    fn end(&self, ending: Ending, mut results: Vec<Conversed>) -> Conversed {
        match ending {
            Ending::Shows(index) => results.swap_remove(index),
            Ending::Narrowed(index) => {
                let shown = results.swap_remove(index);
                self.note_stall(&shown);
                shown
            }
            Ending::LacksSettings => {
                let names = Vec::from_iter(self.case.settings.iter().map(word));
                let has_room = FurtherTopic::fit(&self.case.settings, self.broker.most_topics.get());
                let why = if has_room { "the broker cannot provide" } else { "--max-topics has no room for" };
                self.skip(Verdict::Unsupported, format!("{why} the settings {}", names.join(", ")), None)
            }
            Ending::DeviatesWithoutSettings => {
                let why = "the broker deviates in this case also without its settings".to_owned();
                self.skip(Verdict::Unsupported, why, Some(Reason::BaseFailed))
            }
        }
    }

    fn note_stall(&self, shown: &Conversed) {
        let is_must = matches!(shown.fault(self.case, self.version), Some((Level::Must, _)));
        let stalls = is_must && shown.judgement.class == Some(Class::NoAnswer);
        if let (true, [setting]) = (stalls, &Vec::from_iter(shown.traffic.settings.iter().copied())[..]) {
            self.broker.quirks.settings.note_stall(*setting, &self.case.head.slug);
        }
    }

    fn skip(&self, verdict: Verdict, why: String, reason: Option<Reason>) -> Conversed {
        let Repeating { broker, case, version, .. } = *self;
        let transcript = Transcript { stopped: Some(Stopped::Unasked(verdict, why)), reason, ..Transcript::default() };
        let judgement =
            crate::judge::judge(broker.protocol, &broker.facts, &broker.secrets(), case, version, &transcript);
        Conversed { transcript, traffic: Traffic::default(), judgement }
    }
}
