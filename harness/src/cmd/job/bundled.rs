//! Peers that the suite builds and starts.

use std::collections::BTreeSet;
use std::path::Path;

use super::{Job, Subject};
use crate::cmd::baseline::check_peers;
use crate::cmd::options::{Details, warn_unmatched};
use crate::cmd::{Failure, globs, load, sample};
use crate::session::{Candidate, OVERLAP, Plan, Session};
use base::output;
use base::pattern::{is_glob, name_and_version};
use base::peer::Known;
use base::profile::Claim;
use base::rows::{Results, Role};

pub(in crate::cmd) struct Bundled {
    pub peers: Vec<Candidate>,
    /// The names and globs of `--peer`.
    pub named: Vec<String>,
    /// Those of `--require`.
    pub required: Vec<String>,
    /// Whether brokers and clients get only the quick sample, unless the user selects cases.
    pub is_quick: bool,
    /// Whether the report may be published, and so omits the bytes of unreported severe faults.
    pub is_public: bool,
    /// The number of peers that are judged at once.
    pub jobs: usize,
    /// The number of cases that run at once on a broker, if the user has chosen it.
    pub overlap: Option<usize>,
}

impl Bundled {
    /// One peer, for its owner's eyes.
    pub fn only(peer: Candidate, overlap: Option<usize>) -> Bundled {
        let (named, required) = Default::default();
        Bundled { peers: vec![peer], named, required, is_quick: false, is_public: false, jobs: 1, overlap }
    }
}

impl Subject for Bundled {
    fn known(&self) -> Option<&[Known]> {
        match &self.peers[..] {
            _ if self.is_public => None,
            [Candidate::Manifest(peer, _)] => Some(&peer.manifest.known),
            _ => Some(&[]),
        }
    }

    fn prepare(&mut self, job: &mut Job) -> Result<Plan, Failure> {
        self.is_quick &= job.select.case.is_empty();
        if self.is_quick {
            sample::keep_quick(&job.cases, !job.select.vectors.is_empty(), &mut job.selected)?;
        }
        // Peers with no selected cases are left out of the report.
        let selected = job.cases.list().into_iter().filter(|case| job.selected.contains(&case.id));
        let roles: BTreeSet<Role> = selected.map(|case| case.role).collect();
        self.peers.retain(|candidate| roles.contains(&candidate.role()));
        if self.peers.is_empty() {
            return Err(Failure::nothing_selected("the selected cases apply to none of these peers"));
        }
        let names = Vec::from_iter(self.peers.iter().map(Candidate::name));
        if let Some(baseline) = &job.terms.baseline {
            check_peers(baseline, &Vec::from_iter(self.peers.iter().map(Candidate::role).zip(names.clone())))?;
        }
        for (option, patterns) in [("--peer", &self.named), ("--require", &self.required)] {
            warn_unmatched(option, patterns, &names, "peer with the selected roles and cases")?;
        }
        if job.terms.claim.is_some() {
            let (name, version) = name_and_version(&names[0]);
            job.terms.check_peer(self.peers[0].role(), name, version)?;
            self.overlap = self.overlap.max(Some(OVERLAP));
        }
        // Whoever repeats a finding wants its bytes, also those of a known deviation.
        if !self.is_public && job.selected.len() == 1 {
            job.details = Details::ALL;
        }
        Ok(Plan { publish: self.is_public, ..job.plan(self.jobs) })
    }

    fn judge(&mut self, job: &Job, mut session: Session) -> anyhow::Result<Results> {
        if job.terms.is_strict() {
            session.recorder.make_baseline();
        }
        session.overlap = self.overlap.unwrap_or(session.overlap);
        output::tell(session.about());
        session.run(&self.peers)
    }

    fn complete(&mut self, job: &mut Job, results: &mut Results, folder: &Path) -> Result<(), Failure> {
        // A recording has no place for a history. Other runs leave the load to `stress`, whose results `report merge` adds.
        if self.is_quick && job.select.record.is_none() {
            load::complete_core(results, &self.peers, folder)?;
        }
        if let Some(load) = job.terms.claim.as_ref().and_then(Claim::load) {
            load::add_on_new_process(results, load, &self.peers[0], folder, false)?;
        }
        // A glob only requires its peers to run, because some peers, such as a dissector, always have gaps.
        let without_gaps = globs(&Vec::from_iter(self.required.iter().filter(|name| !is_glob(name)).cloned()))?;
        let named = globs(&[&self.named[..], &self.required].concat())?;
        for peer in &mut results.peers {
            (peer.named, peer.required) = (named.matches(&peer.peer), without_gaps.matches(&peer.peer));
        }
        Ok(())
    }
}
