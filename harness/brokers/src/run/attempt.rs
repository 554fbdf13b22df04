//! Makes one attempt at a case, and checks the broker afterwards.
//!
//! A healthy broker may hinder an attempt: with a quota on partitions, a limit on the rate of connections, or a coordinator
//! that is still loading. A wait inside the conversation would let sessions and transactions expire. So such an attempt does
//! not count, and the case starts again.

use std::collections::BTreeSet;

use codec::ApiVersion;

use super::LiveBroker;
use super::conversation::CaseRun;
use super::repeating::Conversed;
use crate::stage::Setting;
use crate::transcript::{Presence, Received};
use crate::{Case, Consent};
use base::interrupt::interrupted;
use base::output::verbose;
use base::rows::{Class, Reason, Verdict};

/// The last of so many repeats counts, whatever has hindered it.
const MOST_REPEATS: u32 = 5;

impl LiveBroker<'_> {
    /// Runs a case's conversation until nothing hinders it.
    pub(super) fn converse_in(&self, case: &Case, version: ApiVersion, settings: &BTreeSet<Setting>) -> Conversed {
        for repeats in 0.. {
            let mut run = CaseRun::in_settings(self, case, version, settings.clone());
            let is_hindered = run.is_possible() && run.is_hindered_in_attempt(repeats);
            if !is_hindered || repeats == MOST_REPEATS || self.is_gone() || self.given_up().is_some() || interrupted() {
                let judgement = run.judged();
                return Conversed { transcript: run.transcript, traffic: self.staging.tape.take().traffic, judgement };
            }
            self.quirks.settings.forget_refusal();
            verbose(format_args!(
                "{}: starting again, because a limit of the broker hindered it",
                case.head.id(version)
            ));
        }
        unreachable!("the last repeat always returns")
    }
}

impl CaseRun<'_, '_> {
    /// Stops the case if it cannot run.
    fn is_possible(&mut self) -> bool {
        let broker = self.broker;
        let gone = || Some((Verdict::NotRun, broker.why_lost()?));
        let obstacle = self
            .obstacle()
            .or_else(|| gone().inspect(|_| self.transcript.reason = Some(Reason::BrokerGone)))
            .or_else(|| Some((Verdict::NotRun, broker.given_up()?)))
            .or_else(|| Some((Verdict::NotRun, broker.make_room_for(self.case).err()?)));
        obstacle.map(|(verdict, why)| self.stop(verdict, why)).is_none()
    }

    /// Makes the attempt with its cleanup, and returns whether the broker has hindered it.
    fn is_hindered_in_attempt(&mut self, repeats: u32) -> bool {
        let (broker, case) = (self.broker, self.case);
        let (quota, slowdowns) = (broker.quota(), broker.slowdowns());
        self.inherit_topics();
        // The steps of a case cannot wait for the quota, so it saves up for them first.
        let mutates = case.partitions_of_steps() > 0;
        let turn = (mutates || repeats > 0).then(|| quota.save_for((case.partitions() + 1) << repeats)).flatten();
        broker.quirks.hindrances.take();
        let is_attempted = self.attempt_and_look(slowdowns);
        let met = broker.quirks.hindrances.take();
        let judgement = self.judged();
        let passes = matches!(judgement.verdict, Verdict::Pass | Verdict::Variant);
        if passes {
            self.hand_topics_on();
        }
        if broker.is_gone() {
            broker.traces.journal().into_iter().for_each(|journal| self.created.leave_to(journal));
        } else {
            broker.cleaning_up(|| self.clean_up());
        }
        if interrupted() && !judgement.verdict.is_expected() {
            // The interrupt ended all waits early, so the verdict is unreliable.
            self.transcript.after = None;
            self.stop(Verdict::NotRun, "the run was interrupted");
        }
        // Old versions have no field for the time for which the quota mutes their connection.
        let may_be_muted = mutates && repeats == 0 && judgement.class == Some(Class::NoAnswer);
        let lacked_quota = met.is_throttled || may_be_muted || (mutates || met.has_mutated) && turn.is_none();
        let has_refused = broker.slowdowns() != slowdowns;
        let is_hindered = !passes && (met.is_loading || lacked_quota && quota.is_felt() || has_refused)
            || has_refused && (self.was_closed() || !is_attempted);
        is_hindered && !self.has_harmed_broker()
    }

    fn was_closed(&self) -> bool {
        self.transcript.steps.iter().any(|step| matches!(step.received, Received::Closed))
    }

    fn has_harmed_broker(&self) -> bool {
        self.transcript.after.as_ref().is_some_and(|after| after.fault().is_some())
    }

    /// Runs the setup and the conversation. After a hostile or failed case, checks that the broker is still up. Returns false
    /// if connecting failed.
    fn attempt_and_look(&mut self, slowdowns: u32) -> bool {
        let (broker, case) = (self.broker, self.case);
        broker.health.memory.watch();
        broker.health.unreported.take();
        let (mut is_attempted, mut presence) = (self.attempt(), None);
        if !is_attempted && !broker.has_refused_since(slowdowns) {
            // The broker may be slow to accept a connection, or it may be restarting.
            match broker.presence() {
                gone @ Presence::Gone(_) => presence = Some(gone),
                _ => is_attempted = self.attempt(),
            }
        }
        if !is_attempted {
            self.stop(Verdict::NotRun, "the broker did not accept the case's connection");
        }
        self.heal();
        let judgement = self.judged();
        // No input may crash or hang a broker, at any level. Hostile input can do so even if the case passed.
        // A crash also closes connections, which must not pass for the close that a case expects.
        let (was_closed, is_unexpected_close) = (self.was_closed(), judgement.class == Some(Class::Closed));
        if case.consent == Consent::Hostile && was_closed {
            broker.health.let_settle();
        }
        if is_unexpected_close {
            broker.has_refused_since(slowdowns);
        }
        if case.consent == Consent::Hostile || was_closed || !judgement.verdict.is_expected() {
            let mut presence = presence.or(self.presence).unwrap_or_else(|| broker.presence());
            if was_closed && matches!(presence, Presence::There) && broker.has_stopped_serving() {
                presence = Presence::Wedged;
            }
            if judgement.class == Some(Class::NoAnswer) {
                // An unanswered request may start to consume memory only after the connection is closed.
                broker.health.memory.grows_alone();
            }
            self.transcript.after = Some(broker.after(presence, &case.head.id(self.version)));
        }
        if is_unexpected_close && !self.has_harmed_broker() {
            self.excuse_large_request();
        }
        if self.is_overruled_by_quota(&judgement) && !self.has_harmed_broker() {
            self.stop(
                Verdict::NotRun,
                "the case needs a broker on which no user has a quota: remove the quotas of users",
            );
        }
        if let Some(why) = broker.watch().failed_login().and(broker.why_lost()) {
            self.transcript.after = None;
            self.transcript.reason = Some(Reason::BrokerGone);
            self.stop(Verdict::NotRun, why);
        }
        is_attempted
    }

    /// A broker refuses a request above its limit by closing the connection. The case then runs again without the setting
    /// that has grown the request, or gets no verdict.
    fn excuse_large_request(&mut self) {
        use Setting::{Busy, Full, Huge, Large, ManyPartitions, ManyRecords, ManyTopics};
        const LIMIT: &str = "socket.request.max.bytes";
        /// Any broker must take a request of this size, unless it describes a lower limit. A gateway describes none.
        const SMALL: usize = 128 << 10;
        /// The default `max.request.size` of the Java client.
        const USUAL: usize = 1 << 20;
        let broker = self.broker;
        let size = broker.staging.tape.borrow().largest_unanswered();
        let is_above_limit =
            || broker.config(LIMIT).and_then(|limit| limit.parse().ok()).is_some_and(|limit| size > limit);
        if size <= SMALL && (size <= 1024 || !is_above_limit()) {
            return;
        }
        let by_growth = [Huge, Full, ManyRecords, Large, ManyPartitions, ManyTopics, Busy];
        let mut causes = (size > USUAL).then_some(ManyPartitions).into_iter().chain(by_growth);
        if let Some(setting) = causes.find(|setting| self.stage.borrow().has(*setting)) {
            broker.quirks.settings.forget_refusal();
            broker.quirks.settings.note_refusal(setting);
        }
        let why =
            format!("the broker closes the connection at a request of {size} bytes: raise {LIMIT} to run this case");
        self.stop(Verdict::NotRun, why);
    }
}
