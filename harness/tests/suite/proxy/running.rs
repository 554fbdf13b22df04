//! The command `proxy`, while it runs.

use std::fs::{self, File};
use std::net::SocketAddr;
use std::process::Command;
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};

use super::Ending;

pub struct Running {
    pub address: SocketAddr,
    process: Ending,
    folder: tempfile::TempDir,
}

impl Running {
    pub fn start(broker: SocketAddr) -> Running {
        Running::after("true", broker, "")
    }

    /// The shell runs `setup` first.
    pub fn after(setup: &str, broker: SocketAddr, options: &str) -> Running {
        let folder = tempfile::tempdir().unwrap();
        let log = File::create(folder.path().join("log")).unwrap();
        let mut command = Command::new("sh");
        command.args([
            "-c",
            &format!("{setup} && exec \"$0\" proxy --show --upstream {broker} {options}"),
            &crate::binary(),
        ]);
        let process = Ending(command.stdout(log.try_clone().unwrap()).stderr(log).spawn().unwrap());
        let mut running = Running { address: broker, process, folder };
        running.wait_for("\n", 1);
        running.address = running.output().lines().next().unwrap().parse().unwrap();
        running
    }

    fn output(&self) -> String {
        fs::read_to_string(self.folder.path().join("log")).unwrap()
    }

    pub fn wait_for(&self, words: &str, times: usize) {
        let deadline = Instant::now() + Duration::from_secs(60);
        while self.output().matches(words).count() < times {
            assert!(Instant::now() < deadline, "the proxy does not say {words:?}:\n{:.3000}", self.output());
            std::thread::sleep(Duration::from_millis(10));
        }
    }

    /// Stops it once it has shown so many responses. Returns the exit code, and the lines that show no message.
    pub fn stop(mut self, responses: usize) -> (Option<i32>, String) {
        self.wait_for(" response {", responses);
        kill_process(Pid::from_child(&self.process.0), Signal::INT).unwrap();
        let code = self.process.0.wait().unwrap().code();
        let is_message = |line: &str| line.contains(" response {") || line.contains(" request {");
        (code, Vec::from_iter(self.output().lines().filter(|line| !is_message(line))).join("\n"))
    }
}
