//! How long a client may take, and whether one that takes longer is slow or stuck.

use std::time::{Duration, Instant};

use codec::ApiVersion;
use serde_json::Value as Json;

use super::{Over, Player};
use crate::sessions::damage::Damage;
use crate::sessions::fault::{Effect, Fault, Lasts};
use crate::sessions::record::Event;
use base::peer::Answer;
use base::rows::Kind;
use base::timeouts::{LONG_PATIENCE, PATIENCE};

/// How long the suite waits once a stall no longer changes the verdict.
pub const SHORT_PATIENCE: Duration = Duration::from_secs(2);
/// The age of metadata in the second try. A client that waits for this refresh is too late for `PATIENCE`, but is not stuck.
pub const METADATA_AGE_MS: u64 = 25_000;

impl Player<'_> {
    /// How long a call may take. A client that has chosen a lower version than that of the case is not judged.
    fn patience(&self) -> Duration {
        let seen = self.watch.seen();
        let is_lower =
            |(api, version): (&str, ApiVersion)| seen.versions.get(api).is_some_and(|sent| *sent < version.0);
        if self.about.is_some_and(is_lower) { SHORT_PATIENCE } else { self.usual_patience }
    }

    /// Whether a consumer that has waited since then has had its time.
    fn is_overdue(&self, since: Instant) -> bool {
        since.elapsed() > if self.may_have_ended() { SHORT_PATIENCE } else { self.patience() }
    }

    /// Whether the client has reported an error after which it need not go on.
    pub(super) fn may_have_ended(&self) -> bool {
        self.plan.due.may_end() && self.watch.seen().is_reported
    }

    /// Whether this is the second try, and nothing in the cluster holds the client up any longer.
    fn waits_longer(&self) -> bool {
        let is_reported = self.watch.seen().is_reported;
        let lasts = |fault: &Fault| match fault.effect {
            // The client waits for bytes that never come, until a timeout of its own.
            Effect::Never | Effect::Damage(Damage::Size) => true,
            Effect::Damage(_) => false,
            _ => fault.lasts == Lasts::UntilReported && !is_reported,
        };
        let is_healthy = self.leaderless.is_empty() && !self.plan.has_fault(lasts) && !self.has_closed_member();
        self.is_patient && is_healthy && !self.server.is_down() && !self.may_have_ended()
    }

    /// Whether the group still has a member that the application has closed. A close in trouble only tries to leave.
    fn has_closed_member(&self) -> bool {
        self.plan.traffic.is_some() && self.server.with_model(|model| model.group_size(&self.name)) > self.open.len()
    }

    fn note_stall(&mut self, what: &str) {
        if !std::mem::replace(&mut self.has_stalled, true) {
            self.note(Event::Stalled(what.to_owned()));
        }
    }

    /// Ends the session if the client has had its time. `what` is the finding then.
    pub(super) fn check_time(&mut self, since: Instant, what: Kind) -> Result<(), Over> {
        let what = what.sentence();
        if !self.is_overdue(since) {
            return Ok(());
        }
        self.note_stall(what);
        if !self.waits_longer() {
            return Err(Over);
        }
        if since.elapsed() > LONG_PATIENCE {
            self.stuck = Some(what.to_owned());
            return Err(Over);
        }
        Ok(())
    }

    /// Sends one call to the adapter, and waits for its reply.
    pub(super) fn ask_in_time(&mut self, op: &str, message: Json) -> Answer {
        if !self.waits_longer() {
            let patience = self.patience();
            return (self.ask)(message, patience);
        }
        let started = Instant::now();
        let answer = (self.ask)(message, LONG_PATIENCE);
        if let Answer::Hung(_) = answer {
            self.stuck = Some(format!("{op} does not return"));
        } else if started.elapsed() > PATIENCE {
            self.note_stall(&format!("{op} does not return within {} s", PATIENCE.as_secs()));
        }
        answer
    }
}
