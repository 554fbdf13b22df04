//! Faults of nodes. One node is out of service at a time, and the next only after the cluster is whole again.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, anyhow};

use super::{Entry, Fault, choices, in_turns};
use base::driver::Driver;
use base::driver::cluster::{Health, move_leader};
use base::files;
use base::peer::control::{Control, NodeAddress, Outage};
use base::rows::word;
use base::secrets::Secrets;
use base::timeouts::RECOVERY;
use base::writer::{self, Kind};
use base::{interrupt, output};
use brokers::run::Target;
use brokers::stress::event::{Op, Part};
use brokers::stress::workload::{SUITE, Stage};

/// The file that has the command which ends the current outage, in case the suite is killed.
const UNHEALED: &str = "unhealed.txt";

pub struct Nodes<'n> {
    entry: &'n Entry,
    control: Option<Arc<dyn Control>>,
    report: PathBuf,
}

impl<'n> Nodes<'n> {
    pub fn new(target: &Target, entry: &'n Entry, folder: &Path) -> anyhow::Result<Nodes<'n>> {
        for unhealed in base::stored::releases::places_of_local(folder, UNHEALED) {
            anyhow::ensure!(
                !unhealed.exists(),
                "an earlier run may have left a node out of service: run the command in {}, and delete that file",
                unhealed.display()
            );
        }
        Ok(Nodes { entry, control: target.control.clone(), report: folder.to_owned() })
    }

    fn unhealed(&self) -> PathBuf {
        self.report.join(files::LOCAL).join(UNHEALED)
    }

    /// Causes and heals faults until the work is over. An error stops the run.
    pub fn strike(&self, stage: &Stage, faults: &BTreeSet<Fault>) {
        if let Err(why) = self.in_turns(stage, faults)
            && !interrupt::interrupted()
        {
            stage.stop(format!("{why:#}"));
        }
    }

    fn in_turns(&self, stage: &Stage, faults: &BTreeSet<Fault>) -> anyhow::Result<()> {
        let (seed, mut whole) = (stage.workload.settings.seed, None);
        let (mut choose, mut drivers) = (
            choices(seed ^ 1 << 40),
            Vec::from_iter(self.entry.each_node().into_iter().map(|node| Driver::new(vec![node]))),
        );
        let count = self.entry.nodes.len().max(1) as u64;
        let mut victim = choose(count);
        // Without groups and transactions, nothing has to time out during an outage, and the number of restarts counts.
        let is_rapid = *faults == [Fault::Kill].into() && stage.workload.settings.parts == [Part::Produce].into();
        // A new topic may lag for a moment, so the state to come back to is that from before the first fault.
        stage.sleep(Duration::from_secs(if is_rapid { 0 } else { 2 }));
        for fault in in_turns(faults, Fault::OF_NODES, seed) {
            if is_rapid {
                await_writes(stage);
            }
            stage.sleep(Duration::from_millis(if is_rapid { choose(500) } else { 1000 + choose(2000) }));
            if stage.is_over() {
                break;
            }
            let whole = match whole {
                Some(whole) => whole,
                None => *whole.insert(self.is_fit()?),
            };
            // Another node each time.
            victim = (victim + 1 + choose(count - 1)) % count;
            let node = &self.entry.nodes[victim as usize];
            let of = stage.log.note(SUITE, fault.outage().map(|_| node.id), Op::Fault { what: word(fault) });
            let mut recover = || self.await_recovery(&mut drivers, whole, fault);
            match (fault.outage(), &self.control) {
                (Some(outage), Some(control)) => {
                    let meanwhile =
                        || stage.sleep(Duration::from_millis(if is_rapid { 0 } else { 1000 + choose(11_000) }));
                    self.break_and_heal(&**control, outage, node, meanwhile, recover)?;
                }
                _ => {
                    self.move_leaders(stage, &mut choose);
                    recover()?;
                }
            }
            stage.log.note(SUITE, None, Op::Healed { of });
        }
        Ok(())
    }

    /// Waits until the cluster is whole again. For a node of the user, it also waits after Ctrl-C.
    fn await_recovery(&self, drivers: &mut [Driver], whole: Health, fault: Fault) -> anyhow::Result<()> {
        let _cleanup = self.unhealed().exists().then(interrupt::Cleanup::begin);
        let is_whole = Health::wait(drivers, Instant::now() + RECOVERY, |now| now.is_as_whole_as(whole));
        let seconds = RECOVERY.as_secs();
        anyhow::ensure!(is_whole, "the cluster was not whole again {seconds} s after the fault `{}`", word(fault));
        Ok(())
    }

    /// Refuses a cluster that is already short of a replica, because one more outage could stop its other users.
    fn is_fit(&self) -> anyhow::Result<Health> {
        let (mut drivers, nodes) = ([self.entry.driver()], self.entry.nodes.len());
        let whole = Health { nodes, lagging: 0, displaced: 0 };
        let is_whole =
            Health::wait(&mut drivers, Instant::now() + Duration::from_secs(30), |now| now.is_as_whole_as(whole));
        is_whole.then_some(whole).context("a node is down or a replica is out of sync, so the suite breaks no node")
    }

    /// Heals the node even if causing the outage failed halfway, and after Ctrl-C. The remedy stays on file until the
    /// node is back.
    fn break_and_heal(
        &self,
        control: &dyn Control,
        outage: Outage,
        node: &NodeAddress,
        meanwhile: impl FnOnce(),
        recover: impl FnOnce() -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        let remedy = control.remedy(outage, node);
        let unhealed = self.unhealed();
        if let Some(remedy) = &remedy {
            let remedy = Secrets::of_environment().blanked_command(remedy) + "\n";
            files::local_folder(&self.report)
                .and_then(|_| writer::write(&unhealed, Kind::New, remedy))
                .with_context(|| format!("writing {}", unhealed.display()))?;
        }
        let _hold = remedy.as_ref().map(|_| interrupt::Hold::new());
        let caused = control.cause(outage, node).map(|()| meanwhile());
        match (control.heal(outage, node).and_then(|()| recover()), remedy) {
            (Ok(()), _) => drop(std::fs::remove_file(&unhealed)),
            (Err(why), Some(remedy)) => {
                output::tell(format_args!("node {} may still be out of service. To heal it, run: {remedy}", node.id));
                return Err(caused.err().unwrap_or(why));
            }
            (Err(why), None) => return Err(why),
        }
        caused.map_err(|why| anyhow!("the fault `{}` failed: {why:#}", outage.words()[0]))
    }

    /// Moves the leaders of some of the run's own partitions.
    fn move_leaders(&self, stage: &Stage, choose: &mut dyn FnMut(u64) -> u64) {
        let (mut driver, partitions) = (self.entry.driver(), &stage.workload.partitions);
        for _ in 0..partitions.len() {
            let (partition, until) =
                (&partitions[choose(partitions.len() as u64) as usize], Instant::now() + Duration::from_secs(5));
            if let Err(why) = move_leader(&mut driver, partition, until) {
                return output::tell(format_args!("a leader did not move: {why}"));
            }
            stage.sleep(Duration::from_millis(choose(300)));
        }
    }
}

/// Waits until each producer has had another batch acknowledged, or the work is over.
fn await_writes(stage: &Stage) {
    let before = stage.acknowledged();
    while !stage.is_over() && stage.acknowledged().iter().zip(&before).any(|(now, before)| now == before) {
        stage.sleep(Duration::from_millis(5));
    }
}
