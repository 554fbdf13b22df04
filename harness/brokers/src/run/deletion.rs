//! Deletes scratch topics, and keeps count of those that stay.
//!
//! A topic counts against the owner's limit until it is gone. The suite believes a broker's word on that only after it has seen
//! one topic vanish.

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard};
use std::time::{Duration, Instant};

use codec::{ApiVersion, ErrorCode};
use show::text::counted;

use super::LiveBroker;
use super::own_request::DELETE_TOPICS;
use crate::Case;
use crate::transcript::{FailedRequest, Why};
use base::driver::admin;
use base::interrupt::{interrupted, pause};
use base::parallel::locked;
use base::timeouts::{DELETION, VISIBLE};

/// The most scratch topics that wait for their deletion, for each of the cases that run side by side.
pub const USED_TOPICS: usize = 10;
/// The most topics that one request deletes.
pub(super) const TOPICS_AT_ONCE: usize = 20;
/// The most topics that may stay on a broker whose owner has set no limit.
const MOST_STAYING: usize = 20;
/// The time that a busy broker gets to write the markers of a transaction.
const MARKERS_WAIT: Duration = Duration::from_secs(1);
/// How often the suite tries the other versions of DeleteTopics without success. Each may cost a timeout.
const VAIN_SEARCHES: u32 = 2;
const STILL_LISTED: &str = "the broker acknowledges their deletion, but still lists them";

/// What all threads of a run know about deletions on an external broker.
#[derive(Debug, Default)]
pub(super) struct Deletions {
    state: Mutex<State>,
    /// Locked while a thread makes room. It holds why there is none.
    lack_of_room: Mutex<Option<String>>,
}

#[derive(Debug, Default)]
struct State {
    /// The version that works, if the usual one does not.
    version: Option<i16>,
    vain_searches: u32,
    /// Whether a scratch topic has vanished after its deletion.
    is_trusted: bool,
    /// The scratch topics of cases that are deleted, but not known to be gone.
    unconfirmed: BTreeSet<String>,
    /// The topics whose deletion has failed. Some may never have existed.
    undeleted: BTreeSet<String>,
    /// Whether one has failed since the suite last listed the topics.
    has_new_failure: bool,
}

impl State {
    fn staying(&self) -> Vec<String> {
        self.unconfirmed.union(&self.undeleted).cloned().collect()
    }
}

impl LiveBroker<'_> {
    fn deletions(&self) -> MutexGuard<'_, State> {
        locked(&self.target.access.deletions.state)
    }

    /// Deletes the scratch topics of the cases in `work` in batches. For Apache Kafka, each deletion is an update of
    /// every group coordinator, however many topics it names.
    pub fn deleting_in_batches(&self, work: impl FnOnce()) {
        self.traces.used_topics.set_batching(true);
        work();
        self.delete_used_topics();
        self.traces.used_topics.set_batching(false);
    }

    /// Deletes the topics that wait for their batch.
    pub fn delete_used_topics(&self) {
        let used = self.traces.used_topics.take();
        if used.is_empty() || self.is_gone() || self.given_up().is_some() {
            return;
        }
        // A transaction's markers are written after its end. Deleting its topic before that can delay other transactions.
        if let Some(ended) = self.traces.used_topics.take_end_of_transaction() {
            pause(MARKERS_WAIT.saturating_sub(ended.elapsed()));
        }
        self.delete_scratch_topics(&used);
    }

    /// Deletes the scratch topic of a case, now or with the next batch.
    pub(super) fn discard_topic(&self, name: String) {
        let used = &self.traces.used_topics;
        if !used.is_batching() {
            return self.delete_scratch_topics(&[name]);
        }
        // Batches would only add to what stays, or to the time that Ctrl-C takes.
        let is_urgent = self.is_external() && !self.deletions().is_trusted || self.quota().is_felt();
        if used.add(name) == USED_TOPICS || is_urgent {
            self.delete_used_topics();
        }
    }

    fn delete_scratch_topics(&self, names: &[String]) {
        self.delete_topics(names);
        let mut state = self.deletions();
        if self.is_external() && !state.is_trusted {
            let acknowledged = Vec::from_iter(names.iter().filter(|name| !state.undeleted.contains(*name)).cloned());
            state.unconfirmed.extend(acknowledged);
        }
    }

    /// Deletes topics. The cleanup at the end of the run reports those that stay.
    pub fn delete_topics(&self, names: &[String]) {
        if self.cleaning_up(|| self.request_deletion(names)).is_err() && self.is_external() {
            let own = names.iter().filter(|name| self.target.run_of(name).is_some());
            let mut state = self.deletions();
            state.undeleted.extend(own.cloned());
            state.has_new_failure = true;
        }
    }

    /// Asks the broker to delete topics. If an external one fails at that, it gets the other versions of the request.
    pub(super) fn request_deletion(&self, names: &[String]) -> Result<(), FailedRequest> {
        let Err(failed) = self.request_deletion_at(self.deletion_version(), names) else { return Ok(()) };
        if failed.is_of_version && self.finds_version(|version| self.request_deletion_at(version, names).is_ok()) {
            return Ok(());
        }
        Err(failed.request)
    }

    fn deletion_version(&self) -> i16 {
        self.deletions().version.unwrap_or(admin::DELETE_TOPICS_VERSION)
    }

    fn request_deletion_at(&self, version: i16, names: &[String]) -> Result<(), Failure> {
        let mut code = None;
        let deleted = self.own(|broker| {
            self.at_controller(broker, |broker| admin::delete_topics(broker, version, names))
                .inspect_err(|error| code = error.code())
        });
        deleted.map_err(|request| {
            let is_of_topic = code == Some(ErrorCode::INVALID_TOPIC_EXCEPTION);
            let is_of_setup = matches!(request.why, Why::Unsent | Why::NoConnection(_) | Why::Error(Some(_)));
            Failure { request, is_of_version: !is_of_topic && !is_of_setup }
        })
    }

    /// Tries the other versions of DeleteTopics, and keeps the first that works.
    fn finds_version(&self, works: impl Fn(i16) -> bool) -> bool {
        let Some(highest) = self.facts.highest(self.protocol, DELETE_TOPICS) else { return false };
        if !self.is_external() || self.deletions().vain_searches >= VAIN_SEARCHES {
            return false;
        }
        let all = (0..=highest.0).rev().filter(|version| self.advertised(DELETE_TOPICS).contains(ApiVersion(*version)));
        let tried = all.clone().find(|version| *version <= self.deletion_version()).unwrap_or(highest.0);
        let waits = self.waits();
        // A broker that has stopped answering would use up all timeouts.
        let mut others =
            all.filter(|version| *version != tried).take_while(|_| self.waits() <= waits + 3 && !self.is_gone());
        let found = others.find(|version| works(*version));
        let mut state = self.deletions();
        state.vain_searches += u32::from(found.is_none());
        state.version = found.or(state.version);
        found.is_some()
    }

    /// Waits until the broker lists none of these topics, and returns those that it still lists. `None` if it gives no list.
    fn still_listed(&self, names: &[String], patience: Duration) -> Option<Vec<String>> {
        let began = Instant::now();
        loop {
            // Some brokers create a topic that Metadata names, whatever the request says.
            let listed = self.own(|broker| admin::metadata(broker, None)).ok()?;
            let listed = BTreeSet::from_iter(listed.topics.into_iter().filter_map(|topic| topic.name));
            let left = Vec::from_iter(names.iter().filter(|name| listed.contains(*name)).cloned());
            if left.is_empty() || began.elapsed() >= patience || interrupted() {
                return Some(left);
            }
            pause((began.elapsed() / 2).clamp(Duration::from_millis(20), Duration::from_secs(2)));
        }
    }

    /// Makes sure that topics vanish whose deletion the broker has acknowledged. The error has those that stay, and why.
    pub(super) fn confirm_deletion(&self, names: &[String]) -> Result<(), (Vec<String>, &'static str)> {
        if names.is_empty() {
            return Ok(());
        }
        let left = self.still_listed(names, VISIBLE).unwrap_or_default();
        let vanish_at = |version| {
            left.chunks(TOPICS_AT_ONCE).all(|batch| self.request_deletion_at(version, batch).is_ok())
                && self.still_listed(&left, Duration::from_secs(1)).is_some_and(|left| left.is_empty())
        };
        if left.is_empty() || self.finds_version(vanish_at) { Ok(()) } else { Err((left, STILL_LISTED)) }
    }

    /// The room that a case needs. Its setup may replace its first topic, and that one stays if deletions do not work.
    pub fn room_for(&self, case: &Case) -> usize {
        case.topics(self.most_topics.get()) + usize::from(case.topic.is_some() && !self.deletions().is_trusted)
    }

    /// The number of topics that are not known to be gone, although their cases have ended.
    pub fn staying_topics(&self) -> usize {
        self.deletions().staying().len()
    }

    /// Why the run creates no further topics, if it has come to that.
    pub fn lack_of_room(&self) -> Option<String> {
        self.target.access.deletions.lack_of_room.try_lock().ok()?.clone()
    }

    /// Makes sure that the topics of a case fit beside those that stay. The error says why they do not.
    pub(super) fn make_room_for(&self, case: &Case) -> Result<(), String> {
        let needed = self.room_for(case);
        let most_staying = match self.most_topics.get() {
            _ if needed == 0 || self.staying_topics() == 0 => return Ok(()),
            Some(most) => most.saturating_sub(needed),
            // All topics are meant to stay.
            None if self.highest(DELETE_TOPICS).is_none() => return Ok(()),
            None => MOST_STAYING - 1,
        };
        let mut lack = locked(&self.target.access.deletions.lack_of_room);
        let has_room = || self.staying_topics() <= most_staying;
        let has_new_failure = std::mem::take(&mut self.deletions().has_new_failure);
        if lack.is_none() && (has_new_failure || !self.deletions().unconfirmed.is_empty()) {
            self.forget_vanished(Duration::ZERO);
        }
        if lack.is_none() && !has_room() {
            let why = self.delete_staying();
            if !has_room() && !interrupted() {
                let staying = counted(self.staying_topics(), "topic");
                *lack = Some(format!(
                    "the suite creates no more topics, because {staying} could not be deleted ({why}): mend that, or let more stay with --max-topics"
                ));
            }
        }
        lack.clone().filter(|_| !has_room()).map_or(Ok(()), Err)
    }

    /// Tries once more to delete the topics that stay. Returns why some may still do.
    fn delete_staying(&self) -> String {
        let staying = self.deletions().staying();
        let mut failures =
            Vec::from_iter(staying.chunks(TOPICS_AT_ONCE).filter_map(|batch| self.request_deletion(batch).err()));
        // Some services delete a topic long after they have acknowledged that.
        let is_late = failures.is_empty() && self.confirm_deletion(&staying).is_err();
        self.forget_vanished(if is_late { DELETION } else { Duration::ZERO });
        failures.pop().map_or(STILL_LISTED.to_owned(), |failed| failed.what)
    }

    fn forget_vanished(&self, patience: Duration) {
        let staying = self.deletions().staying();
        let left = self.still_listed(&staying, patience);
        let mut state = self.deletions();
        // Without a list, the broker's word is all there is.
        state.is_trusted |= left.is_none();
        for name in staying.iter().filter(|name| left.as_ref().is_some_and(|left| !left.contains(name))) {
            state.is_trusted |= state.unconfirmed.remove(name);
            state.undeleted.remove(name);
        }
        if state.is_trusted {
            state.unconfirmed.clear();
        }
    }
}

/// A deletion that has failed.
struct Failure {
    request: FailedRequest,
    /// Whether another version of the request may work.
    is_of_version: bool,
}
