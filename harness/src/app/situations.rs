//! What production does to a program. Each situation is one check.

use std::time::Duration;

use super::cluster::{NODES, Trouble};
use super::ledger::Usual;
use super::trial::{Flow, Program, Source, Trial};
use base::rows::{Basis, CaseInfo};
use clients::server::model::Change;

/// What the rows have in place of an API.
pub(super) const API: &str = "Situation";
/// The records that arrive during a trouble.
const DURING: usize = 120;
/// How long they take to arrive.
const BURST: Duration = Duration::from_millis(1_200);
/// How long a trouble goes on after that. Most clients commit every five seconds.
const LASTS: Duration = Duration::from_secs(6);
/// How long a node is away, or a write is late.
const MOMENT: Duration = Duration::from_secs(1);

/// Why a situation says nothing about a program.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(super) struct Inapplicable(pub String);

/// What a situation needs of a program.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Need {
    Writes,
    /// It can get its input again after an end.
    Restarts,
    Group,
    /// It writes outside of Kafka, where the suite cannot hold a write.
    Store,
}

pub(crate) struct Situation {
    pub name: &'static str,
    /// Completes a sentence about the application.
    pub when: &'static str,
    /// Situations of one family show the same bugs.
    pub(super) family: &'static str,
    pub(super) needs: &'static [Need],
    /// What usually ends a loss of records in it.
    pub(super) cure: &'static str,
    pub(super) play: fn(&mut Trial, &Usual) -> anyhow::Result<()>,
}

const COMMIT_LAST: &str =
    "Commit an offset only after the writes of its record are acknowledged. Automatic commits do not wait for that.";
const RETRY: &str = "Let the producer retry, with acks=all, and commit only after it has acknowledged each write.";

pub(crate) const CALM: Situation =
    Situation { name: "calm", when: "nothing disturbs it", family: "calm", needs: &[], cure: "", play: |_, _| Ok(()) };
pub(crate) const RUNS_THERE: Situation =
    Situation { name: "runs-there", when: "it uses the broker of --like or --broker", ..CALM };

pub(crate) static ALL: [Situation; 9] = [
    Situation {
        name: "killed-during-writes",
        when: "it is killed while all nodes hold its writes",
        family: "kill",
        needs: &[Need::Writes, Need::Restarts],
        cure: COMMIT_LAST,
        play: |trial, usual| kill_during(Trouble::HoldWrites, trial, usual),
    },
    Situation {
        name: "killed-during-slow-node",
        when: "it is killed while one node holds its writes",
        family: "kill",
        needs: &[Need::Writes, Need::Restarts],
        cure: COMMIT_LAST,
        play: |trial, usual| kill_during(Trouble::HoldWritesAt(None), trial, usual),
    },
    Situation {
        name: "killed-at-a-commit",
        when: "it is killed right after a commit",
        family: "kill",
        needs: &[Need::Store, Need::Group],
        cure: "Commit an offset only after its record is stored for good. Automatic commits do not wait for that.",
        play: kill_at_a_commit,
    },
    Situation {
        name: "stopped",
        when: "it gets SIGTERM, as in a deployment",
        family: "stop",
        needs: &[Need::Restarts],
        cure: "At SIGTERM, finish the records in hand and flush the producer, before the consumer commits or closes.",
        play: stop,
    },
    Situation {
        name: "writes-refused",
        when: "its writes are refused for a while",
        family: "refusal",
        needs: &[Need::Writes],
        cure: "Check the result of each write. After a failure, write again, or exit without a commit.",
        play: refuse_writes,
    },
    Situation {
        name: "second-instance",
        when: "a second instance joins and leaves",
        family: "rebalance",
        needs: &[Need::Group],
        cure: "When it loses partitions or ends, let it finish their records first, and commit only those.",
        play: add_an_instance,
    },
    Situation {
        name: "leaders-move",
        when: "leaders and coordinators move",
        family: "move",
        needs: &[],
        cure: RETRY,
        play: move_leaders,
    },
    Situation {
        name: "responses-lost",
        when: "the responses to two writes are lost",
        family: "lost response",
        needs: &[Need::Writes],
        cure: RETRY,
        play: lose_responses,
    },
    Situation {
        name: "rolling-restart",
        when: "the nodes restart in turn",
        family: "move",
        needs: &[],
        cure: RETRY,
        play: restart_nodes,
    },
];

/// The description of each check, by id.
pub(crate) fn infos() -> impl Iterator<Item = (String, CaseInfo)> {
    [&CALM, &RUNS_THERE].into_iter().chain(&ALL).map(|situation| {
        let requires = format!("The application puts out each record that it usually does when {}.", situation.when);
        let basis = Some(Basis::Harm("The users of the application do not get the right records.".to_owned()));
        (
            situation.id(),
            CaseInfo { requires, cite: vec!["docs/test-your-application.md".to_owned()], basis, ..CaseInfo::default() },
        )
    })
}

impl Situation {
    pub fn id(&self) -> String {
        format!("app/situation/v0/{}", self.name)
    }

    /// Why it does not apply to a program.
    pub(super) fn obstacle(&self, program: &Program, flow: &Flow) -> Option<&'static str> {
        let reads_a_topic = matches!(flow.source, Source::Topic { .. });
        self.needs.iter().find_map(|need| match need {
            Need::Writes if flow.written.is_empty() => Some("it writes no topic"),
            Need::Restarts if flow.source == Source::Stdin => Some("it cannot read its standard input again"),
            Need::Group if !reads_a_topic || flow.groups.is_empty() => Some("it has no group"),
            Need::Store if program.outputs.is_none() => Some("it needs --outputs"),
            _ => None,
        })
    }
}

/// Feeds the records of a trouble, and waits until it is over or has done its harm.
fn endure(trouble: Trouble, trial: &mut Trial, usual: &Usual) -> anyhow::Result<()> {
    trial.cluster().cause(trouble);
    trial.flow(DURING, BURST, |_| false)?;
    trial.wait(LASTS, |trial| !trial.committed_past(usual).is_empty()).map(drop)
}

fn kill_during(trouble: Trouble, trial: &mut Trial, usual: &Usual) -> anyhow::Result<()> {
    endure(trouble, trial, usual)?;
    trial.kill();
    trial.cluster().cause(Trouble::None);
    trial.start_again()
}

fn kill_at_a_commit(trial: &mut Trial, _: &Usual) -> anyhow::Result<()> {
    // The commit of the earlier records may still be on its way.
    trial.wait(MOMENT / 2, |_| false)?;
    trial.cluster().cause(Trouble::MuteCommits);
    trial.feed(DURING / 4)?;
    trial.flow(DURING, LASTS, |trial| trial.cluster().struck() > 0)?;
    trial.kill();
    trial.cluster().cause(Trouble::None);
    trial.start_again()
}

fn stop(trial: &mut Trial, _: &Usual) -> anyhow::Result<()> {
    trial.cluster().cause(Trouble::HoldWrites);
    trial.flow(DURING, BURST / 2, |_| false)?;
    trial.traffic().note_event("it gets SIGTERM");
    trial.ask_to_stop();
    // A program that waits for its writes gets their responses.
    if !trial.wait(2 * MOMENT, Trial::has_ended)? {
        trial.cluster().cause(Trouble::None);
    }
    trial.await_end()?;
    trial.cluster().cause(Trouble::None);
    trial.start_again()
}

fn refuse_writes(trial: &mut Trial, usual: &Usual) -> anyhow::Result<()> {
    endure(Trouble::RefuseWrites, trial, usual)?;
    trial.traffic().note_event("writes are accepted again");
    Ok(())
}

/// The members of the program's groups, unless one of those rebalances.
fn stable_members(trial: &Trial) -> Option<usize> {
    let groups = trial.traffic().groups.clone();
    trial.cluster().with_model(|model| {
        let members =
            |group: &String| if model.has_members(group) { Some(model.stable_group(group)?.1) } else { Some(0) };
        groups.iter().map(members).sum()
    })
}

fn add_an_instance(trial: &mut Trial, _: &Usual) -> anyhow::Result<()> {
    let patience = trial.patience;
    trial.wait(patience, |trial| stable_members(trial).is_some())?;
    let (members, of_first) = (stable_members(trial), trial.cluster().with_model(|model| model.identities()));
    if members == Some(0) {
        return Err(Inapplicable("it assigns its partitions itself".to_owned()).into());
    }
    trial.start_second()?;
    trial.flow(DURING, patience, |trial| stable_members(trial) > members || trial.has_second_ended())?;
    if stable_members(trial) <= members {
        let why = "no second instance joined: {port}, {dir} and {instance} can give it its own port, files and name";
        return Err(Inapplicable(why.to_owned()).into());
    }
    trial.flow(DURING / 2, BURST, |_| false)?;
    trial.stop_second(&of_first)
}

fn move_leaders(trial: &mut Trial, _: &Usual) -> anyhow::Result<()> {
    for _ in 0..NODES {
        trial.flow(DURING / NODES as usize, MOMENT, |_| false)?;
        trial.traffic().note_event("leaders and coordinators move");
        trial.cluster().with_model(|model| model.hand_over(None));
    }
    Ok(())
}

fn lose_responses(trial: &mut Trial, _: &Usual) -> anyhow::Result<()> {
    trial.cluster().cause(Trouble::LoseResponses(2));
    trial.flow(DURING, BURST, |_| false)?;
    trial.wait(LASTS, |trial| trial.cluster().struck() >= 2).map(drop)
}

/// As in Apache Kafka's controlled shutdown, a node hands its work over before it leaves.
fn restart_nodes(trial: &mut Trial, _: &Usual) -> anyhow::Result<()> {
    let go_on = |trial: &mut Trial| trial.flow(DURING / 6, MOMENT, |_| false);
    for node in 1..=NODES {
        trial.traffic().note_event(&format!("node {node} restarts"));
        trial.cluster().with_model(|model| model.hand_over(Some(node)));
        go_on(trial)?;
        for away in [Some(node), None] {
            trial.cluster().with_model(|model| model.undergo("", Change::Unlist(away)));
            trial.cluster().cause(away.map_or(Trouble::None, Trouble::Down));
            go_on(trial)?;
        }
    }
    Ok(())
}
