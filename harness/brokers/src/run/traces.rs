//! What a run has on a broker until its cleanup.

use std::cell::{Cell, OnceCell, RefCell};
use std::time::Instant;

use super::journal::Journal;
use super::prepared::Prepared;
use crate::transcript::{FailedRequest, Why};
use base::driver::group::Member;

#[derive(Debug, Default)]
pub(super) struct Traces {
    pub member: SharedMember,
    pub used_topics: UsedTopics,
    /// Whether a check may leave its topics to the next.
    pub shares_topics: Cell<bool>,
    /// The topics that the last check has left.
    pub prepared: RefCell<Option<Prepared>>,
    unrestored: OnceCell<String>,
    journal: OnceCell<Journal>,
}

impl Traces {
    pub fn start_journal(&self, journal: Journal) {
        self.journal.get_or_init(|| journal);
    }

    /// The journal that lets the next run clean up if this one is killed. Only for an external broker.
    pub fn journal(&self) -> Option<&Journal> {
        self.journal.get()
    }

    pub fn note_unrestored(&self, what: String) {
        self.unrestored.get_or_init(|| what);
    }

    /// The first thing that the suite could not undo, and that the owner has to repair.
    pub fn unrestored(&self) -> Option<String> {
        self.unrestored.get().cloned()
    }
}

/// The group member that cases share.
#[derive(Debug, Default)]
pub(super) struct SharedMember {
    member: RefCell<Option<Member>>,
    malformed_join: OnceCell<FailedRequest>,
}

impl SharedMember {
    pub fn get(&self) -> Option<Member> {
        self.member.borrow().clone()
    }

    pub fn take(&self) -> Option<Member> {
        self.member.take()
    }

    /// A join can take seconds, so none follows one whose response could not be decoded.
    pub fn renew(&self, join: impl FnOnce() -> Result<Member, FailedRequest>) -> Result<Member, FailedRequest> {
        if let Some(failed) = self.malformed_join.get() {
            return Err(failed.clone());
        }
        let joined = join();
        match &joined {
            Ok(member) => drop(self.member.replace(Some(member.clone()))),
            Err(failed) if failed.why == Why::Misread => drop(self.malformed_join.set(failed.clone())),
            Err(_) => {}
        }
        joined
    }
}

/// Scratch topics that wait to be deleted together.
#[derive(Debug, Default)]
pub(super) struct UsedTopics {
    is_batching: Cell<bool>,
    names: RefCell<Vec<String>>,
    last_transaction: Cell<Option<Instant>>,
}

impl UsedTopics {
    pub fn set_batching(&self, is_batching: bool) {
        self.is_batching.set(is_batching);
    }

    pub fn is_batching(&self) -> bool {
        self.is_batching.get()
    }

    /// Returns how many topics wait now.
    pub fn add(&self, name: String) -> usize {
        self.names.borrow_mut().push(name);
        self.names.borrow().len()
    }

    pub fn take(&self) -> Vec<String> {
        self.names.take()
    }

    pub fn note_end_of_transaction(&self) {
        self.last_transaction.set(Some(Instant::now()));
    }

    pub fn take_end_of_transaction(&self) -> Option<Instant> {
        self.last_transaction.take()
    }
}
