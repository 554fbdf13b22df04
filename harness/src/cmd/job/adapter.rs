//! The user's own codec or client, which a command starts.

use std::collections::BTreeMap;
use std::path::Path;

use super::{Job, Subject};
use crate::cmd::{Failure, sample};
use crate::codecs::Vector;
use crate::session::{Plan, Session};
use base::output;
use base::peer::{Handshake, Launch, longest_line};
use base::rows::{Results, Role};

pub(in crate::cmd) struct OwnAdapter {
    role: Role,
    launch: Launch,
    /// What is wrong with the name in its handshake.
    refusal: Option<Failure>,
}

impl OwnAdapter {
    pub fn new(role: Role, command: Vec<String>) -> OwnAdapter {
        let launch = Launch { command, env: BTreeMap::new(), reserves: None, longest_line: longest_line(&[role]) };
        OwnAdapter { role, launch, refusal: None }
    }
}

impl Subject for OwnAdapter {
    fn declares_its_cases(&self) -> bool {
        self.role == Role::Codec
    }

    fn prepare(&mut self, job: &mut Job) -> Result<Plan, Failure> {
        if self.role == Role::Client && job.is_by_default() {
            sample::keep_covering(&job.cases, &job.terms.known, &mut job.selected)?;
        }
        Ok(job.plan(1))
    }

    fn judge(&mut self, job: &Job, session: Session) -> anyhow::Result<Results> {
        let (role, terms) = (self.role, &job.terms);
        let select = |session: &mut Session, handshake: &Handshake| {
            self.refusal = terms.check_peer(role, &handshake.peer, &handshake.version).err();
            if self.refusal.is_some() {
                return session.selected.clear();
            }
            if role == Role::Codec && job.is_by_default() {
                let is_undeclared = |case: &&Vector| !handshake.supports.contains_key(&*case.spec.name);
                let left_out =
                    job.cases.vectors.cases.iter().filter(is_undeclared).filter(|case| !super::is_default(case));
                left_out.for_each(|case| _ = session.selected.remove(&case.id));
            }
            // A run with excuses guards a client, and gets no more attempts than the run that found them.
            if terms.baseline.is_none() && terms.known.is_empty() || terms.is_strict() {
                session.recorder.make_baseline();
            }
            output::tell(session.about());
        };
        session.certify_after(role, self.launch.clone(), select)
    }

    fn complete(&mut self, _: &mut Job, _: &mut Results, _: &Path) -> Result<(), Failure> {
        self.refusal.take().map_or(Ok(()), Err)
    }
}
