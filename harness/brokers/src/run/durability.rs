//! Checks that a killed broker keeps every acknowledged record, exactly once and in order: the workload and the checkers of
//! `stress`, with producers and kills only.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::anyhow;
use codec::properties::choices;

use super::Target;
use crate::Consent;
use crate::stress::event::{Op, Part};
use crate::stress::workload::{SUITE, Settings, Stage, Workload, noting_breaches};
use crate::stress::{self, Log};
use base::driver::{Driver, Node};
use base::interrupt::interrupted;
use base::rows::{Peer, Role, Run, Verdict};
use base::timeouts::RESTART;

/// The records that all producers together send in a second.
const RATE: u64 = 4000;

/// The result of a durability test.
#[derive(Debug)]
pub struct Kept {
    /// The number of acknowledged records.
    pub acknowledged: u64,
    /// One sentence for each fault found.
    pub faults: Vec<String>,
}

/// Creates a topic, writes to it while `kill` kills and restarts the broker `kills` times, and reads it back. Returns
/// an error if the test could not be completed.
pub fn durability(
    target: &Target,
    topic: &str,
    kills: u32,
    seed: u64,
    kill: &mut dyn FnMut() -> anyhow::Result<()>,
) -> anyhow::Result<Kept> {
    durability_with_history(target, topic, kills, seed, kill, &tempfile::tempdir()?.path().join(stress::FILE))
}

/// Like [`durability`], and leaves the history at `path`.
pub fn durability_with_history(
    target: &Target,
    topic: &str,
    kills: u32,
    seed: u64,
    kill: &mut dyn FnMut() -> anyhow::Result<()>,
    path: &Path,
) -> anyhow::Result<Kept> {
    let consents = [Consent::Describe, Consent::Writes];
    let connect =
        || Driver::new(vec![Node::new(target.addresses.clone(), target.access.security.clone(), consents.into())]);
    let settings = Settings { parts: [Part::Produce].into(), ..Settings::new(topic, seed, RATE, RESTART) };
    let workload =
        Workload::prepare(settings, &mut connect()).map_err(|error| anyhow!("{}: {error:#}", target.peer))?;
    let mut killed = Ok(());
    let peer = Peer::that_ran(target.peer.clone(), Role::Broker);
    let log = Log::create(path, &workload.head(Run::default(), peer, Vec::new()))?;
    let meanwhile = |stage: &Stage| {
        killed = kill_repeatedly(stage, kills, kill).inspect_err(|why| stage.stop(why.to_string()));
    };
    noting_breaches(&log, &[&target.access.security.watch], || workload.run(&log, &connect, &connect, meanwhile));
    killed.and(log.close().map_err(Into::into))?;
    anyhow::ensure!(!interrupted(), "the run was interrupted");
    let judged = stress::judge(path)?;
    let found = judged
        .results
        .outcomes
        .into_iter()
        .filter(|outcome| matches!(outcome.verdict, Verdict::Fail | Verdict::Differs));
    let found = found.map(|outcome| {
        format!("{}: {}", outcome.case.rsplit('/').next().unwrap_or_default(), outcome.detail.unwrap_or_default())
    });
    let forgotten = judged.forgotten.map(|what| format!("a producer cannot continue: {what}"));
    let plain =
        (!workload.is_idempotent).then(|| "a producer cannot continue: the broker assigned no producer id".to_owned());
    let faults: Vec<String> = found.chain(forgotten).chain(plain).collect();
    match judged.results.peers.iter().find_map(|peer| peer.why.as_ref()) {
        Some(why) if faults.is_empty() => Err(anyhow!("{}: {why}", target.peer)),
        _ => Ok(Kept { acknowledged: judged.acknowledged, faults }),
    }
}

fn kill_repeatedly(stage: &Stage, kills: u32, kill: &mut dyn FnMut() -> anyhow::Result<()>) -> anyhow::Result<()> {
    let mut choose = choices(stage.workload.settings.seed);
    for _ in 0..kills {
        // Wait until every producer has written something since the last kill.
        let (before, began) = (stage.acknowledged(), Instant::now());
        while stage.acknowledged().iter().zip(&before).any(|(now, before)| now == before) {
            stage.sleep(Duration::from_millis(5));
            if stage.is_over() || began.elapsed() > RESTART {
                return Ok(());
            }
        }
        stage.sleep(Duration::from_millis(choose(500)));
        let of = stage.log.note(SUITE, None, Op::Fault { what: "kill".to_owned() });
        kill()?;
        stage.log.note(SUITE, None, Op::Healed { of });
    }
    Ok(())
}
