//! The one way in which a command without `results.jsonl` ends. It succeeds only if it did its work to the end, and found
//! nothing.

use anyhow::anyhow;
use codec::hex;
use serde_json::json;
use show::text::visible;

use super::{CommandResult, Exit};
use base::interrupt::interrupted;
use base::output;
use base::rows::kept;
use base::wire::watch::Witnessed;
use brokers::run::lease::{Lease, Left};
use report::summary::success::{self, State};

/// The maximum length of a printed request, in hex digits.
const SHOWN: usize = 4000;

/// What decides the exit code.
#[derive(Default)]
pub(super) struct Ending {
    pub has_findings: bool,
    /// The first reason why the work was not done.
    incomplete: Option<String>,
    /// What the owner of a broker has to repair.
    unrestored: Option<String>,
}

/// Shows a line of a lease.
pub(super) fn tell(line: &str) {
    output::tell(visible(line));
}

impl Ending {
    /// Makes the run incomplete unless it has this evidence of its work.
    pub fn require(&mut self, evidence: bool, otherwise: &str) {
        if !evidence {
            self.stop(otherwise.to_owned());
        }
    }

    /// Makes the run incomplete.
    pub fn stop(&mut self, why: String) {
        self.incomplete.get_or_insert(why);
    }

    /// Closes a lease, and takes over what it found. Returns the number of its findings.
    pub fn leave(&mut self, lease: Lease) -> std::io::Result<usize> {
        self.leave_excusing(lease, &|_| false)
    }

    /// Like [`Ending::leave`], without the breaches of the APIs that are `excused`.
    pub fn leave_excusing(&mut self, lease: Lease, excused: &dyn Fn(&str) -> bool) -> std::io::Result<usize> {
        let name = lease.target().peer.clone();
        let has_answered = lease.broker().watch().has_answered();
        let is_empty = lease.broker().lists_no_node();
        let given_up = lease.broker().given_up();
        let Left { breaches, lost, unrestored } = lease.close();
        if let Some(why) = unrestored {
            self.unrestored = Some(format!("{name}: {why}"));
        }
        if let Some(why) = lost.or(given_up) {
            self.stop(format!("{name}: {why}"));
        }
        self.require(has_answered, &format!("nothing was judged: {name} answered only ApiVersions"));
        self.require(!is_empty, &format!("{name} lists no node in Metadata, so no client can use it"));
        let mut count = 0;
        for Witnessed { api, version, what, sent, .. } in breaches.into_iter().filter(|breach| !excused(breach.api)) {
            let text = format!(
                "{name} breaks the protocol in {api} version {version}: {what}\n  sent {}\n\n",
                kept(hex(&sent), SHOWN)
            );
            output::result(
                &visible(&text),
                || json!({ "type": "breach", "broker": name, "api": api, "version": version.0, "what": what, "sent": hex(&sent) }),
            )?;
            count += 1;
        }
        self.has_findings |= count > 0;
        Ok(count)
    }

    /// Ends work that Ctrl-C leaves incomplete.
    pub fn exit(mut self) -> CommandResult {
        if interrupted() {
            self.incomplete = Some("the run was interrupted".to_owned());
        }
        self.exit_after_ctrl_c()
    }

    /// Ends work that runs until Ctrl-C.
    pub fn exit_after_ctrl_c(self) -> CommandResult {
        let is_unrestored = self.unrestored.is_some();
        let why = self.unrestored.or(self.incomplete);
        match (success::decide(self.has_findings, why.is_some(), is_unrestored), why) {
            (State::Passed, _) => Ok(Exit::Expected),
            (State::Failed, None) => Ok(Exit::Failed),
            (State::Failed, Some(why)) => {
                tell(&format!("the run is also incomplete: {why}"));
                Ok(Exit::Failed)
            }
            (State::Incomplete, why) => Err(anyhow!(why.unwrap_or_default()).into()),
        }
    }
}
