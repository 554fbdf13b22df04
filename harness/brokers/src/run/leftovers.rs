//! Cleans up an external broker at the end of a run, and after earlier runs that were killed.
//!
//! A scratch name contains the id of its run, and the run's journal says whether it is still alive.

use std::collections::BTreeSet;
use std::fs;
use std::time::{Duration, Instant};

use rustix::process::geteuid;
use serde_json::json;
use show::text::counted;

use super::LiveBroker;
use super::journal::{Change, Journal, Note, Run, folder, runs};
use super::scratch::{Deletion, Kind, Listing, Scratch, age, summary};
use crate::Consent;
use base::driver::admin;
use base::driver::transactions::{self, OFFSETS_TOPIC};
use base::interrupt::pause;
use base::rows::NOT_RESTORED;
use base::timeouts::MARKERS;

/// A run without a local journal belongs to another machine. It is assumed to have ended after this time.
const LONGEST_RUN: Duration = Duration::from_secs(24 * 60 * 60);

impl LiveBroker<'_> {
    /// Cleans up after killed runs on an external broker, within the owner's consents, and then starts this run's
    /// journal. Returns a message for each action that was taken or is still needed.
    pub fn clean_up_after_killed_runs(&self) -> Vec<String> {
        let Some(run) = &self.target.run_id else { return Vec::new() };
        let cluster = self.own(|broker| admin::metadata(broker, Some(&[]))).unwrap_or_default();
        let address = self.address.to_string();
        let broker = cluster.cluster_id.map_or_else(|| address.clone(), |id| format!("{id} at {address}"));
        let (folder, mut told) = (folder(), Vec::new());
        let mut runs = runs(&folder, geteuid().as_raw());
        for run in runs.extract_if(.., |run| run.newer.is_some() && !run.lives) {
            told.push(format!("{} was not cleaned up: {}", run.path.display(), run.newer.unwrap_or_default()));
        }
        let is_clean = self.remove_scratch_of_killed_runs(&broker, &runs, &mut told);
        // Most test brokers never come back, so drop old journals. Their scratch topics are still recognized by age.
        let forgotten = |run: &&Run| !run.lives && run.note.changes().is_empty() && age(&run.id) > LONGEST_RUN;
        runs.iter().filter(forgotten).for_each(|run| _ = fs::remove_file(&run.path));
        for run in runs.iter().filter(|run| !run.lives && run.note.broker == broker) {
            if !self.set_back_configs_of(run, &mut told) {
                continue;
            }
            if !is_clean {
                let _ = fs::write(&run.path, json!(Note::new(&broker, &[])).to_string());
            } else {
                let _ = fs::remove_file(&run.path);
            }
        }
        if self.may(Consent::Writes) || self.may(Consent::BrokerWrites) {
            match Journal::begin(&folder, run, broker) {
                Ok(journal) => self.traces.start_journal(journal),
                Err(error) => told.push(format!("cannot write the cleanup journal in {}: {error}", folder.display())),
            }
        }
        told
    }

    pub(crate) fn may(&self, consent: Consent) -> bool {
        self.settings.consents.contains(&consent)
    }

    /// Deletes the scratch resources of ended runs, if the owner consented. Returns whether none remain.
    fn remove_scratch_of_killed_runs(&self, broker: &str, runs: &[Run], told: &mut Vec<String>) -> bool {
        let local = |resource: &Scratch| runs.iter().find(|run| run.id == resource.run);
        // Do not list a broker's groups, ACLs and quotas without a reason.
        let Listing { mut found, mut gap } = self.list_scratch(&[Kind::Topic]);
        if !found.is_empty() || runs.iter().any(|run| !run.lives && run.note.broker == broker) {
            Listing { found, gap } = self.list_scratch(&Kind::ALL);
        }
        found.retain(|resource| local(resource).is_none_or(|run| !run.lives));
        let (elsewhere, dead): (Vec<_>, Vec<_>) =
            found.into_iter().partition(|resource| local(resource).is_none() && age(&resource.run) < LONGEST_RUN);
        let may = self.may(Consent::Writes);
        let Deletion { deleted, left, why } =
            if may { self.delete_scratch(dead) } else { Deletion { left: dead, ..Deletion::default() } };
        if !deleted.is_empty() {
            told.push(format!("removed {} that earlier runs had left", summary(&deleted)));
        }
        if !left.is_empty() {
            // The cases of the same command may have left them, so the first sentence does not say "earlier runs".
            told.push(match why {
                Some(why) => {
                    format!("this broker still has {} of the suite, which cannot be removed ({why})", summary(&left))
                }
                None => format!("earlier runs left {} on this broker: --allow-writes removes them", summary(&left)),
            });
        }
        if !elsewhere.is_empty() {
            told.push(format!("a run on another machine created {} and may still be active", summary(&elsewhere)));
        }
        gap.is_none() && left.is_empty()
    }

    /// Restores the broker configs that a killed run changed, if the owner consented. Returns false if changes remain.
    fn set_back_configs_of(&self, run: &Run, told: &mut Vec<String>) -> bool {
        let changes: Vec<Change> = run.note.changes().into_iter().filter(|change| self.remains(change)).collect();
        if changes.is_empty() {
            return true;
        }
        let names = names(&changes);
        if !self.may(Consent::BrokerWrites) {
            told.push(format!(
                "a killed run changed configs of this broker ({names}): --allow-broker-writes restores them"
            ));
            return false;
        }
        let left = self.set_back(&changes);
        told.push(match left.is_empty() {
            true => format!("restored configs that a killed run had changed: {names}"),
            false => self.not_restored(&left),
        });
        left.is_empty()
    }

    /// Returns the message for changes that remain, with the commands that undo them. The run then counts as incomplete.
    fn not_restored(&self, changes: &[Change]) -> String {
        let what = format!("could not restore the broker's configs ({})", names(changes));
        self.traces.note_unrestored(format!("configs of the broker were {NOT_RESTORED}: {}", names(changes)));
        let commands: BTreeSet<String> =
            changes.iter().map(|change| change.command(&self.address.to_string())).collect();
        let commands = Vec::from_iter(commands).join("\n  ");
        format!("{what}. The next run with --allow-broker-writes tries again. To restore them yourself:\n  {commands}")
    }

    /// Says what the owner has to repair: configs with a value of the suite, or hanging transactions. Call it after [`Self::clean_up`].
    pub fn unrestored(&self) -> Option<String> {
        self.traces.unrestored()
    }

    /// Removes everything that this run created on an external broker, and returns a message for anything that remains.
    /// The journal stays if the next run has to finish the job.
    pub fn clean_up(&self) -> Vec<String> {
        let Some(run) = &self.target.run_id else { return Vec::new() };
        self.cleaning_up(|| self.remove_traces_of(run))
    }

    /// Undoes the changes whose undo the broker has not confirmed. Returns the message for those that remain.
    pub(super) fn restore_configs(&self) -> Option<String> {
        let mut left = self.traces.journal().map(|journal| journal.unconfirmed.take()).unwrap_or_default();
        if !self.is_gone() {
            left.retain(|change| self.remains(change));
            left = self.set_back(&left);
        }
        (!left.is_empty()).then(|| self.not_restored(&left))
    }

    fn remove_traces_of(&self, run: &str) -> Vec<String> {
        let mut told = Vec::from_iter(self.restore_configs());
        let names = format!("{}conform-{run}-*", self.target.access.prefix);
        if self.is_gone() {
            let what =
                format!("topics and groups named {names} may be left: the next run with --allow-writes removes them");
            told.extend(self.may(Consent::Writes).then_some(what));
            return told;
        }
        self.leave_group();
        let Listing { found: mut own, gap } =
            self.list_scratch(if self.may(Consent::Writes) { &Kind::ALL } else { &[] });
        own.retain(|resource| resource.run == *run);
        if let Deletion { left, why: Some(why), .. } = self.delete_scratch(own) {
            told.push(format!("could not remove {} named {names} ({why})", summary(&left)));
        }
        if let Some(why) = gap {
            told.push(format!("could not list the broker's resources: some named {names} may be left ({why})"));
        }
        if self.may(Consent::Writes) && !self.is_gone() {
            told.extend(self.report_hanging_transactions(run));
        }
        if let Some(journal) = self.traces.journal().filter(|_| told.is_empty()) {
            let _ = fs::remove_file(&journal.path);
        }
        told
    }

    /// Looks for transactions of this run that stay open in the shared topic of offsets. Returns a message with the commands
    /// that abort them. The run then counts as incomplete.
    fn report_hanging_transactions(&self, run: &str) -> Option<String> {
        let mut listed = self.own(transactions::list).ok()?;
        listed.extend(self.on_other_nodes(|node| transactions::list(node)).into_iter().flatten().flatten());
        listed.retain(|one| self.target.run_of(&one.transactional_id) == Some(run));
        let producers: BTreeSet<i64> = listed.iter().map(|one| one.producer_id).collect();
        if producers.is_empty() {
            return None;
        }
        let deadline = Instant::now() + MARKERS;
        let hanging = loop {
            let mut open = self.own(|broker| transactions::open_in_offsets(broker, &producers)).ok()?;
            open.extend(
                self.on_other_nodes(|node| transactions::open_in_offsets(node, &producers))
                    .into_iter()
                    .flatten()
                    .flatten(),
            );
            if open.is_empty() {
                return None;
            } else if Instant::now() >= deadline {
                break open;
            }
            pause(Duration::from_millis(200));
        };
        let what = format!("the run left {} in {OFFSETS_TOPIC}", counted(hanging.len(), "hanging transaction"));
        self.traces.note_unrestored(what.clone());
        let abort = format!("kafka-transactions.sh --bootstrap-server {} abort --topic {OFFSETS_TOPIC}", self.address);
        let command = |(partition, offset)| format!("\n  {abort} --partition {partition} --start-offset {offset}");
        let commands: String = hanging.into_iter().map(command).collect();
        Some(format!("{what}, which stops its compaction. To repair that, run:{commands}"))
    }
}

fn names(changes: &[Change]) -> String {
    Vec::from_iter(changes.iter().map(|change| &*change.name).collect::<BTreeSet<_>>()).join(", ")
}
