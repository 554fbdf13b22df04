//! Breaks and heals the nodes of a cluster: those that the suite started, or the user's through a command.

use std::collections::BTreeSet;
use std::fmt::Debug;
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::Mutex;
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};

use crate::parallel::locked;
use crate::{files, output};

/// How long the user's command may take.
const COMMAND_DEADLINE: Duration = Duration::from_secs(120);

/// A way to take a node out of service.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outage {
    /// End its process without warning.
    Kill,
    /// Let its process end in order.
    Stop,
    /// Freeze its process.
    Pause,
    /// Cut its links to the other nodes. Clients may still reach it.
    Isolate,
}

impl Outage {
    /// The words for starting and for ending it, as the user's command gets them.
    pub fn words(self) -> [&'static str; 2] {
        match self {
            Outage::Kill => ["kill", "start"],
            Outage::Stop => ["stop", "start"],
            Outage::Pause => ["pause", "resume"],
            Outage::Isolate => ["isolate", "rejoin"],
        }
    }
}

/// A node, as Metadata lists it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeAddress {
    /// Its node id.
    pub id: i32,
    /// The host that it advertises.
    pub host: String,
    /// The port that it advertises.
    pub port: i32,
}

/// The end of a process that has exited by itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LastWords {
    /// Its exit status or its signal.
    pub how: String,
    /// The tail of its output.
    pub log: String,
}

impl LastWords {
    /// The last lines of the log, and then the exit status. Go prints the cause of a panic first, so those lines start there.
    pub fn lines(self) -> Vec<String> {
        const LINES: usize = 12;
        let lines = Vec::from_iter(self.log.lines().filter(|line| !line.trim().is_empty()));
        let cause = lines.iter().rposition(|line| line.starts_with("panic: ") || line.starts_with("fatal error: "));
        let last = lines[cause.unwrap_or(lines.len().saturating_sub(LINES))..]
            .iter()
            .take(LINES)
            .map(|line| output::cut(line));
        last.chain([format!("({})", self.how)]).collect()
    }
}

/// Acts on nodes.
pub trait Control: Debug + Send + Sync + std::panic::RefUnwindSafe {
    /// Whether it can do this to one node, and leave the others alone.
    fn can(&self, outage: Outage) -> bool;

    /// Starts an outage.
    fn cause(&self, outage: Outage, node: &NodeAddress) -> anyhow::Result<()>;

    /// Ends an outage. The node may need more time before it serves again.
    fn heal(&self, outage: Outage, node: &NodeAddress) -> anyhow::Result<()>;

    /// The command with which a person ends an outage that outlives the suite.
    fn remedy(&self, _: Outage, _: &NodeAddress) -> Option<String> {
        None
    }

    /// What the node under test has left, if the suite sees its process and that has exited.
    fn last_words(&self) -> Option<LastWords> {
        None
    }
}

/// The user's command. It gets four more arguments: the action, and the node's id, host and port.
#[derive(Debug)]
pub struct ByCommand {
    command: Vec<String>,
    /// The remedies that the log has.
    told: Mutex<BTreeSet<String>>,
}

impl ByCommand {
    /// Splits the command into words as a shell does.
    pub fn new(command: &str) -> anyhow::Result<ByCommand> {
        let words = shell_words::split(command)?;
        anyhow::ensure!(!words.is_empty(), "the command is empty");
        Ok(ByCommand { command: words, told: Mutex::default() })
    }

    fn words(&self, action: &str, node: &NodeAddress) -> anyhow::Result<Vec<String>> {
        // The broker chose the host, and the command may pass it to a shell.
        let is_plain = node.host.chars().all(|letter| letter.is_ascii_alphanumeric() || ".-_:[]".contains(letter));
        anyhow::ensure!(
            is_plain && !node.host.starts_with('-'),
            "node {} advertises the host {:?}",
            node.id,
            node.host
        );
        let more = [action.to_owned(), node.id.to_string(), node.host.clone(), node.port.to_string()];
        Ok(self.command.iter().cloned().chain(more).collect())
    }

    /// Ctrl-C does not end the command, because a half-done action may not be reversible. The command has no supervisor,
    /// which would kill the node that `start` leaves running.
    fn run(&self, action: &str, node: &NodeAddress) -> anyhow::Result<()> {
        let (words, log) = (self.words(action, node)?, tempfile::NamedTempFile::new()?);
        let command = shell_words::join(&words);
        let output = log.reopen()?;
        let mut process = Command::new(&words[0]);
        process.args(&words[1..]).process_group(0).stdin(Stdio::null()).stdout(output.try_clone()?).stderr(output);
        match wait_for(process.spawn().with_context(|| format!("starting {command}"))?)? {
            Some(status) if status.success() => Ok(()),
            Some(status) => {
                let said = files::end_of_log(log.path()).unwrap_or_default();
                let last = said.lines().rfind(|line| !line.trim().is_empty()).map(|line| format!(": {line}"));
                bail!("{command} ended with {status}{}", last.unwrap_or_default())
            }
            None => bail!("{command} did not finish within {} s, and is still running", COMMAND_DEADLINE.as_secs()),
        }
    }
}

/// Returns `None` if the command outlasts its time. It then lives on, because it may have become the user's node.
fn wait_for(mut command: Child) -> std::io::Result<Option<ExitStatus>> {
    let started = Instant::now();
    while command.try_wait()?.is_none() && started.elapsed() < COMMAND_DEADLINE {
        std::thread::sleep(Duration::from_millis(20));
    }
    command.try_wait()
}

impl Control for ByCommand {
    fn can(&self, _: Outage) -> bool {
        true
    }

    fn cause(&self, outage: Outage, node: &NodeAddress) -> anyhow::Result<()> {
        // A machine that vanishes takes its files with it, but not the log of its job.
        if let Some(remedy) = self.remedy(outage, node).filter(|remedy| locked(&self.told).insert(remedy.clone())) {
            output::tell(format_args!(
                "if the suite is killed while node {} is out of service, run: {remedy}",
                node.id
            ));
        }
        self.run(outage.words()[0], node)
    }

    fn heal(&self, outage: Outage, node: &NodeAddress) -> anyhow::Result<()> {
        self.run(outage.words()[1], node)
    }

    fn remedy(&self, outage: Outage, node: &NodeAddress) -> Option<String> {
        self.words(outage.words()[1], node).ok().map(crate::shell::join)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_that_the_command_starts_lives_on() {
        let folder = tempfile::tempdir().unwrap();
        let sign = folder.path().join("alive");
        let control = ByCommand::new(&format!("sh -c '(sleep 1; touch \"$0\") &' '{}'", sign.display())).unwrap();
        control.heal(Outage::Kill, &NodeAddress { id: 1, host: "localhost".to_owned(), port: 1 }).unwrap();
        let started = Instant::now();
        while !sign.exists() {
            assert!(started.elapsed() < Duration::from_secs(30), "the process was killed");
            std::thread::sleep(Duration::from_millis(20));
        }
    }

    #[test]
    fn a_host_that_a_shell_would_run_reaches_no_command() {
        let control = ByCommand::new("./control 'my cluster'").unwrap();
        let node = |host: &str| NodeAddress { id: 2, host: host.to_owned(), port: 9092 };
        assert_eq!(
            control.remedy(Outage::Pause, &node("b-2.local")).unwrap(),
            "./control 'my cluster' resume 2 b-2.local 9092"
        );
        for host in ["a;reboot", "$(id)", "a b", "--all"] {
            assert!(control.cause(Outage::Kill, &node(host)).unwrap_err().to_string().contains("advertises the host"));
        }
    }
}
