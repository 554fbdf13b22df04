//! The option `--start`, which takes the place of an address in each command that tests a broker.

use std::sync::Mutex;

use super::Failure;
use base::interrupt;
use base::parallel::locked;
use base::peer::{Broker, StartCommand};
use brokers::run::Target;

#[derive(clap::Args)]
pub(super) struct Start {
    /// Start your broker with this shell command, and stop it at the end. It has to listen on 127.0.0.1:{port}, and
    /// may keep its data in the empty folder {dir}. It needs the same --allow options as a broker at an address
    #[arg(long, value_name = "COMMAND")]
    start: Option<StartCommand>,
}

/// The user's broker. Dropping it stops it.
pub(super) struct Running {
    command: StartCommand,
    broker: Mutex<Option<Broker>>,
}

impl Start {
    pub fn is_given(&self) -> bool {
        self.start.is_some()
    }

    /// The option that repeats it.
    pub fn option(&self) -> Option<String> {
        self.start.as_ref().map(StartCommand::option)
    }

    /// Starts the broker, if the option is given.
    pub fn run(&self) -> Result<Option<Running>, Failure> {
        let Some(command) = self.start.clone() else { return Ok(None) };
        interrupt::catch_interrupts()?;
        let running = Running { command, broker: Mutex::default() };
        running.replace()?;
        Ok(Some(running))
    }
}

impl Running {
    fn with<T>(&self, ask: impl FnOnce(&Broker) -> T) -> T {
        ask(locked(&self.broker).as_ref().expect("only its drop takes it"))
    }

    /// Starts a process with a new port and a new folder. The last one ends first, because both may want another port.
    pub fn replace(&self) -> anyhow::Result<()> {
        let mut broker = locked(&self.broker);
        broker.iter().for_each(Broker::discard);
        let bar =
            base::progress::in_lines(indicatif::ProgressBar::hidden(), |_| "waiting for the broker to answer".into());
        let started = self.command.start();
        bar.finish();
        *broker = Some(started?);
        Ok(())
    }

    pub fn address(&self) -> String {
        self.with(|broker| broker.address().to_string())
    }

    pub fn has_exited(&self) -> bool {
        self.with(Broker::has_exited)
    }

    /// Gives a target the address of this process, and the means to watch it and to end it.
    pub fn lead(&self, target: Target) -> Target {
        self.with(|broker| Target {
            addresses: vec![broker.address()],
            pid: broker.pid(),
            control: Some(broker.control()),
            ..target
        })
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        locked(&self.broker).take().map(Broker::stop);
    }
}
