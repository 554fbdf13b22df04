//! A broker that somebody else runs, and what its owner allows.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use super::{Job, Subject};
use crate::catalogue::Catalogue;
use crate::cmd::access::{AccessArgs, resolved};
use crate::cmd::options::warn_unused;
use crate::cmd::start::{Running, Start};
use crate::cmd::{Failure, load};
use crate::session::{Leeway, OVERLAP, Plan, Session};
use base::peer::check_name;
use base::peer::control::ByCommand;
use base::profile::{Claim, FEWEST_TOPICS};
use base::rows::{Results, Role, Verdict};
use base::{output, system};
use brokers::run::{Access, LiveBroker, Target, new_run_id};
use brokers::{Case, Consent};

/// The scratch topics that a broker on another machine gets at a time. It may have other users, and a limit.
const REMOTE_TOPICS: usize = 20;

#[derive(clap::Args)]
pub(in crate::cmd) struct OwnerArgs {
    /// The broker's name in the report
    #[arg(long, default_value = "broker", value_name = "NAME")]
    name: String,
    /// The broker's version in the report
    #[arg(long, default_value = "unknown", value_name = "VERSION")]
    broker_version: String,
    /// Allow the suite to create, use and delete scratch topics and groups
    #[arg(long)]
    allow_writes: bool,
    /// Allow the suite to alter and restore log levels, and to create scratch users, group configs and metrics configs
    #[arg(long)]
    allow_broker_writes: bool,
    /// Also allow requests that can delete other people's records or disturb their clients, such as any change of a node's
    /// configs. The suite leaves them out while other topics hold records. Only for a broker that nobody relies on
    #[arg(long, requires_all = ["allow_writes", "allow_broker_writes"])]
    allow_any_writes: bool,
    /// Allow the suite to send malformed requests, and versions that the broker does not advertise
    #[arg(long)]
    allow_hostile: bool,
    /// The broker's process id on this machine, to check that hostile requests do not increase its memory use
    #[arg(long, value_name = "PID", requires = "allow_hostile", conflicts_with = "start")]
    pid: Option<u32>,
    /// Run N cases at once. A race shows only then, so a profile runs at least 16, and so does a sample of any large run
    /// with --allow-writes [default: 16 with --allow-writes, otherwise 1]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u8).range(1..=64))]
    pub jobs: Option<u8>,
    /// Have at most N scratch topics at a time, unless one case needs more [default: 20, or no limit on a loopback address]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    max_topics: Option<u16>,
    /// Allow the suite to stop and to kill a node with --control. That disturbs all its users
    #[arg(long, requires = "control")]
    allow_node_faults: bool,
    /// A command that ends and starts your nodes, for the cases about restarts and failover (docs/stress.md)
    #[arg(long, value_name = "COMMAND", requires = "allow_node_faults", conflicts_with = "start")]
    control: Option<String>,
    #[command(flatten)]
    pub start: Start,
    #[command(flatten)]
    access: AccessArgs,
}

impl OwnerArgs {
    /// The options that describe the broker or limit its use, each quoted for a shell. Defaults are left out.
    fn described(&self) -> Vec<String> {
        let defaults = [("--name", &self.name, "broker"), ("--broker-version", &self.broker_version, "unknown")];
        let named = defaults.iter().filter(|(_, given, default)| given != default);
        let named = named.map(|(option, given, _)| format!("{option} {}", shell_words::quote(given)));
        let limits =
            [self.pid.map(|pid| format!("--pid {pid}")), self.max_topics.map(|most| format!("--max-topics {most}"))];
        let control = self.control.iter().flat_map(|command| {
            [format!("--control {}", shell_words::quote(command)), "--allow-node-faults".to_owned()]
        });
        self.access.repeated().into_iter().chain(named).chain(limits.into_iter().flatten()).chain(control).collect()
    }

    /// A broker that the suite starts has no owner, and its manifest describes it.
    pub fn warn_unused_on_bundled(&self) {
        for given in self.described() {
            warn_unused(true, given.split(' ').next().unwrap_or_default(), "unless you give a broker by its address");
        }
    }

    fn consents(&self) -> BTreeSet<Consent> {
        let allowed = [
            (true, Consent::Describe),
            (self.allow_writes, Consent::Writes),
            (self.allow_broker_writes, Consent::BrokerWrites),
            (self.allow_hostile, Consent::Hostile),
        ];
        allowed.iter().filter(|(allowed, _)| *allowed).map(|&(_, consent)| consent).collect()
    }
}

pub(in crate::cmd) struct OwnBroker {
    /// Its address or its command, as an argument.
    reached: String,
    args: OwnerArgs,
    target: Target,
    /// Its process, if the suite has started it.
    running: Option<Running>,
}

impl OwnBroker {
    /// Without an address, `--start` is given.
    pub fn at(address: Option<String>, args: OwnerArgs) -> Result<OwnBroker, Failure> {
        for (option, text) in [("--name", &args.name), ("--broker-version", &args.broker_version)] {
            check_name(text).map_err(|why| Failure::usage(format!("{option} {why}")))?;
        }
        if let Some(pid) = args.pid.filter(|pid| !Path::new(&format!("/proc/{pid}/status")).exists()) {
            return Err(Failure::usage(format!("--pid {pid}: no such process is visible in /proc")));
        }
        let reached =
            args.start.option().unwrap_or_else(|| shell_words::quote(address.as_deref().unwrap_or_default()).into());
        let (host, addresses) =
            address.map_or(Ok(("127.0.0.1".to_owned(), Vec::new())), |address| resolved(&address))?;
        let control = args.control.as_deref().map(ByCommand::new).transpose();
        let control = control.map_err(|why| Failure::usage(format!("--control: {why}")))?.map(|own| Arc::new(own) as _);
        let access = Access::new(args.access.options()?, &host).map_err(Failure::usage)?;
        // Variants for specific Apache Kafka releases apply only to a broker named apache-kafka.
        let release = (args.name == "apache-kafka").then(|| args.broker_version.clone());
        let peer = format!("{}@{}", args.name, args.broker_version);
        let (host, run_id) = (Some(host), Some(new_run_id()));
        let target = Target { host, release, access, pid: args.pid, run_id, control, ..Target::new(addresses, peer) };
        Ok(OwnBroker { reached, args, target, running: None })
    }

    /// The target of the process that runs now.
    fn current(&self) -> Target {
        self.running.iter().fold(self.target.clone(), |target, running| running.lead(target))
    }

    /// Starts another process of `--start`.
    fn replace(&self) -> anyhow::Result<Target> {
        self.running.iter().try_for_each(Running::replace)?;
        Ok(Target { run_id: Some(new_run_id()), ..self.current() })
    }
}

impl Subject for OwnBroker {
    fn prepare(&mut self, job: &mut Job) -> Result<Plan, Failure> {
        let (args, claim) = (&self.args, job.terms.claim.as_ref());
        let is_no_server = |pid: &u32| i32::try_from(*pid).ok().and_then(system::is_server) == Some(false);
        if let Some(pid) = args.pid.filter(is_no_server).filter(|_| claim.is_some_and(Claim::needs_pid)) {
            let hint = "name the broker itself, not a script that started it";
            return Err(Failure::usage(format!("--pid {pid}: this process listens on no port: {hint}")));
        }
        // A run without writes is fast anyway.
        let usual = if args.allow_writes { OVERLAP } else { 1 };
        let (asked, fewest) = (args.jobs.map_or(usual, usize::from), if claim.is_some() { usual } else { 1 });
        warn_unused(
            asked < fewest,
            "--jobs",
            &format!("below {fewest} in a profile, because a race needs cases that overlap"),
        );
        if claim.is_some() && args.max_topics.is_some_and(|most| usize::from(most) < FEWEST_TOPICS) {
            output::tell(format_args!("warning: no broker is conformant with --max-topics below {FEWEST_TOPICS}"));
        }
        job.terms.check_peer(Role::Broker, &args.name, &args.broker_version)?;
        warn_unused(args.max_topics.is_some() && !args.allow_writes, "--max-topics", "without --allow-writes");
        self.running = args.start.run()?;
        self.target = self.current();
        if self.running.is_some() && self.target.pid.is_none() && claim.is_some_and(Claim::needs_pid) {
            output::tell(
                "warning: the suite cannot measure the broker's memory, because no process of --start listens on {port}",
            );
        }
        if self.args.control.is_some() {
            let broker = LiveBroker::connect(self.target.clone(), definitions::bundled(), crate::interop::settings())?;
            let why = |why| anyhow::anyhow!("a fault of a node could cost other people's records, and {why}");
            broker.check_no_owner_records().map_err(why)?;
        }
        Ok(job.plan(asked.max(fewest)))
    }

    fn judge(&mut self, _: &Job, session: Session) -> anyhow::Result<Results> {
        let OwnBroker { reached, args, target, running } = &*self;
        let is_remote = target.addresses.iter().any(|address| !address.ip().is_loopback());
        let most_topics = args.max_topics.map(usize::from).or(is_remote.then_some(REMOTE_TOPICS));
        let replace = || self.replace();
        let replace = running.is_some().then_some(&replace as _);
        let leeway = Leeway { may_disrupt: args.allow_any_writes, most_topics, replace };
        let reached = std::iter::once(reached.clone()).chain(args.described()).collect();
        output::tell(session.about());
        session.certify_broker(target.clone(), reached, args.consents(), leeway)
    }

    fn complete(&mut self, job: &mut Job, results: &mut Results, folder: &Path) -> Result<(), Failure> {
        let (args, claim) = (&self.args, job.terms.claim.as_ref());
        job.lacking = lacking(results, &job.cases, &args.consents(), claim.is_some() && !args.allow_any_writes);
        match claim.and_then(Claim::load) {
            Some(load) if args.allow_writes => load::add(results, load, &self.current(), folder)?,
            Some(_) if job.lacking.is_empty() => job.lacking.extend(Consent::Writes.option()),
            _ => {}
        }
        self.running = None;
        Ok(())
    }
}

/// The consents that the skipped cases lack, the mildest first. The suite suggests disruptive cases only if a profile needs them.
fn lacking(
    results: &Results,
    cases: &Catalogue,
    consents: &BTreeSet<Consent>,
    with_disruptive: bool,
) -> Vec<&'static str> {
    let skipped = results.outcomes.iter().filter(|outcome| outcome.verdict == Verdict::NotRun);
    let skipped: BTreeSet<&str> = skipped.map(|outcome| &*outcome.case).collect();
    let is_skipped = |case: &&Case| case.head.versions.iter().any(|version| skipped.contains(&*case.head.id(version)));
    let (disruptive, harmless): (Vec<&Case>, Vec<&Case>) =
        cases.brokers.iter().filter(is_skipped).partition(|case| case.may_harm_others());
    let mut needed: BTreeSet<Consent> = harmless.into_iter().flat_map(Case::needs).collect();
    let needs_any_writes = with_disruptive && !disruptive.is_empty();
    if needs_any_writes {
        needed.extend([Consent::Writes, Consent::BrokerWrites]);
    }
    let options = needed.difference(consents).filter_map(|consent| consent.option());
    options.chain(needs_any_writes.then_some(brokers::ANY_WRITES)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cmd::selection::cases_like;

    #[test]
    fn areas_name_existing_cases_and_work_without_hostile_ones() {
        let cases = cases_like(&["broker/**".to_owned()], &[]).unwrap_or_else(|failure| panic!("{:#}", failure.error));
        let harmless = cases.brokers.iter().filter(|case| !case.needs().contains(&Consent::Hostile));
        let ids: Vec<_> =
            harmless.flat_map(|case| case.head.versions.iter().map(|version| case.head.id(version))).collect();
        let ids = [ids, brokers::stress::broker_ids().collect()].concat();
        let areas = base::api::areas();
        assert!(areas.iter().flat_map(|area| &area.needs).all(|need| areas.iter().any(|area| area.name == *need)));
        for glob in base::api::areas().iter().flat_map(|area| area.essential.iter().chain(&area.cases)) {
            assert!(ids.iter().any(|id| base::pattern::matches(glob, id)), "{glob}");
        }
    }
}
