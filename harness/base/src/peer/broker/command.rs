//! The user's command that starts a broker.

use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;

use super::data::DataFolder;
use super::node::Node;
use super::ports::Ports;
use super::{Broker, Listeners, Processes};
use crate::shell;

/// The command may build the broker first.
const PATIENCE: Duration = Duration::from_secs(120);

/// A line for `sh`, with `{port}` and perhaps `{dir}`.
#[derive(Clone, Debug)]
pub struct StartCommand(String);

impl FromStr for StartCommand {
    type Err = &'static str;

    fn from_str(line: &str) -> Result<StartCommand, &'static str> {
        match line.contains("{port}") {
            true => Ok(StartCommand(line.to_owned())),
            false => Err("the command has to tell the broker its port, as in './broker --port {port} --data {dir}'"),
        }
    }
}

impl StartCommand {
    /// The option that repeats it, quoted for a shell.
    pub fn option(&self) -> String {
        format!("--start {}", shell::quote(&self.0))
    }

    /// Runs it in the current folder, with a free port and an empty folder, and waits until the broker answers.
    pub fn start(&self) -> anyhow::Result<Broker> {
        let mut processes = Processes::default();
        let mut ports = Ports::find(1, processes.links.clone()).context("finding free ports on 127.0.0.1")?;
        let data = DataFolder::new().context("creating a temporary folder for the broker's data")?;
        // The suite keeps its own files beside this one.
        let empty = data.path().join("data");
        std::fs::create_dir(&empty).context("creating a temporary folder for the broker's data")?;
        let line = ports.fill(0, &self.0)?.replace("{dir}", &shell::quote(&empty.to_string_lossy()));
        let (name, address) = ("the broker".to_owned(), ports.address(0, "port"));
        processes.addresses.push(address);
        processes.all.push(Node {
            name: name.clone(),
            command: vec!["sh".to_owned(), "-c".to_owned(), line],
            env: Default::default(),
            address,
            patience: PATIENCE,
            is_users: true,
            process: None.into(),
            data,
        });
        (processes.leases, processes.keep_data) = (ports.release(), true);
        anyhow::ensure!(processes.start()?, "the broker did not start: a port that it wants is in use");
        Ok(Broker { processes: Arc::new(processes), name, listeners: Listeners::default(), behind: None })
    }
}
