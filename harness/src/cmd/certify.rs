//! `certify`: judges the user's own codec, client or broker.

use super::access::{AccessArgs, resolved};
use super::baseline::{check_peers, compare_with, decide_alone, has_one_peer};
use super::last_screen::{conclude, show};
use super::matrix::{Select, judged, select_cases};
use super::only_failed::OnlyFailed;
use super::options::{Details, warn_unused};
use super::selection::cases_like;
use super::{CommandResult, Exit, Failure};
use crate::catalogue::Catalogue;
use crate::codecs::Vector;
use crate::report;
use crate::report::certificate::{self, Product};
use crate::report::matrix::Matrix;
use crate::report::success::{self, is_judged};
use crate::report::{findings, verdict};
use crate::session::{Leeway, OVERLAP, Plan, Session};
use anyhow::{Context as _, anyhow, bail};
use base::format::{self, Format};
use base::pattern::name_and_version;
use base::peer::{Handshake, Known, Launch, check_name, longest_line, mark_entries, mark_known};
use base::profile::{Claim, FEWEST_TOPICS, tolerate_later_invariants};
use base::rows::{Results, Role, Verdict};
use base::writer::{self, Kind};
use base::{api, files, output, procfs};
use brokers::run::{Access, Target, new_run_id};
use brokers::{Case, Consent};
use cases::HowMany;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// Judge your own codec, client or broker, and write a report.
#[derive(clap::Args)]
#[command(after_help = "Examples:
  kafka-conform certify codec -- ./my-adapter
  kafka-conform certify client -- python3 my_adapter.py
  kafka-conform certify broker 127.0.0.1:9092
  kafka-conform certify broker 127.0.0.1:9092 --allow-writes --allow-hostile
  kafka-conform certify broker 127.0.0.1:9092 --allow-writes --profile core --name acme --broker-version 1.0
  kafka-conform certify broker kafka.example.org:9093 --tls --ca ca.pem --sasl scram-sha-256 --user alice
  kafka-conform certify broker kafka.example.org:9093 --config client.properties

A broker gets a sample of the cases in other settings, such as large batches; --case 'broker/**' runs all.
A client gets a covering sample of the sessions; --case 'client/**' runs all.
Only a run with --profile gives a certificate (see docs/certify.md).
An adapter is a program that speaks JSON lines on standard input and output (see docs/adapter-protocol.md).
A broker receives only the requests that you allow. By default, these are well-formed requests that change
nothing (such as ApiVersions, Metadata and DescribeConfigs), and one SaslHandshake if the broker closes the
connection on Metadata.
If a run is killed, the next run with the same options deletes its topics, groups, ACLs and quotas, and restores the broker's configs.")]
pub struct Args {
    #[command(subcommand)]
    what: What,
}

#[derive(clap::Subcommand)]
enum What {
    /// Judge a codec through the adapter that COMMAND starts, in every message that it declares
    Codec(AdapterArgs),
    /// Judge a client through the adapter that COMMAND starts
    Client(AdapterArgs),
    /// Judge the broker at HOST:PORT
    Broker(Box<BrokerArgs>),
}

#[derive(clap::Args)]
struct AdapterArgs {
    #[command(flatten)]
    select: Select,
    #[command(flatten)]
    files: FileArgs,
    /// Print every line that the suite and the adapter exchange
    #[arg(long)]
    trace: bool,
    /// The command that starts the adapter
    #[arg(last = true, required = true, value_name = "COMMAND")]
    command: Vec<String>,
}

#[derive(clap::Args)]
struct BrokerArgs {
    /// The broker's address. Of a list with commas, the first node that is up is judged
    #[arg(value_name = "HOST:PORT")]
    address: String,
    #[command(flatten)]
    select: Select,
    #[command(flatten)]
    files: FileArgs,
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
    #[arg(long, value_name = "PID", requires = "allow_hostile")]
    pid: Option<u32>,
    /// Run N cases at once. A race shows only then, so a profile runs at least 16, and so does a sample of any large run
    /// with --allow-writes [default: 16 with --allow-writes, otherwise 1]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u8).range(1..=64))]
    jobs: Option<u8>,
    /// Have at most N scratch topics at a time, unless one case needs more [default: 20, or no limit on a loopback address]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    max_topics: Option<u16>,
    #[command(flatten)]
    access: AccessArgs,
}

#[derive(clap::Args)]
struct FileArgs {
    #[command(flatten)]
    only_failed: OnlyFailed,
    #[command(flatten)]
    details: Details,
    /// Whether `verify` repeats some cases of a bundle. Its user needs no verdict on them, and no next step.
    #[arg(skip)]
    is_sample: bool,
    /// Run the checks of this profile, and exit with 0 only if the peer is conformant; repeatable. Each role has `core`.
    /// `all` demands `core` and whatever else the peer offers. NAME@EDITION chooses an edition (see docs/profiles.md)
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    profile: Vec<String>,
    /// Let --baseline alone decide the exit code
    #[arg(long, requires_all = ["profile", "baseline"])]
    exit_by_baseline: bool,
    #[command(flatten)]
    statement: Statement,
    /// Read known deviations from this file of [[known]] entries (see docs/known-deviations.md)
    #[arg(long, value_name = "FILE")]
    known: Option<PathBuf>,
    /// Add this run's failures to a file that you can edit and pass to --known. Its entries and comments stay
    #[arg(long, value_name = "FILE")]
    write_known: Option<PathBuf>,
    /// Pack the report and the transcripts into one file that others can check with `verify`. Stand-ins replace
    /// your names, addresses and paths
    #[arg(long, value_name = "FILE")]
    bundle: Option<PathBuf>,
}

/// The certificate reads these from the command line that the results keep.
#[derive(Default, clap::Args)]
struct Statement {
    /// For the certificate: the product as its users know it
    #[arg(long, value_name = "TEXT", requires = "profile", value_parser = one_line)]
    product: Option<String>,
    /// For the certificate: who ran the suite
    #[arg(long, value_name = "TEXT", requires = "profile", value_parser = one_line)]
    author: Option<String>,
    /// For the certificate: the nodes and their settings
    #[arg(long, value_name = "TEXT", requires = "profile", value_parser = one_line)]
    setup: Option<String>,
}

fn one_line(text: &str) -> Result<String, &'static str> {
    let fits = !text.trim().is_empty() && text.chars().count() <= 300 && !text.contains(char::is_control);
    // The stored command line is read again, where such a text would look like an option.
    let is_text = fits && !text.starts_with('-');
    if is_text { Ok(text.to_owned()) } else { Err("give one line of 1 to 300 characters that does not start with `-`") }
}

#[derive(Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
struct KnownFile {
    #[serde(default)]
    format: Format,
    #[serde(default, deserialize_with = "base::peer::entries::deserialize")]
    known: Vec<Known>,
}

/// The scratch topics that a broker on another machine gets at a time. It may have other users, and a limit.
const REMOTE_TOPICS: usize = 20;

impl FileArgs {
    fn claim(&self, role: Role) -> Result<Option<Claim>, Failure> {
        let claim = (!self.profile.is_empty()).then(|| Claim::parse(role, &self.profile));
        claim.transpose().map_err(|why| Failure::usage(format!("--profile: {why}")))
    }

    /// Reads `--known`. Also checks the output paths, so that a bad path fails before a long run.
    fn load(&self, select: &Select) -> Result<Vec<Known>, Failure> {
        let written = [("--write-known", &self.write_known), ("--bundle", &self.bundle)];
        for (option, path) in written.iter().filter_map(|(option, path)| Some((option, path.as_ref()?))) {
            let wrong = |what: &str| Failure::usage(format!("{option} {}: {what}", path.display()));
            let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
            if path.is_dir() {
                return Err(wrong("it is a folder; give the name of a file"));
            }
            if !folder.is_dir() {
                return Err(wrong(&format!("there is no folder {}: create it first", folder.display())));
            }
        }
        if let Some(path) = &self.write_known {
            earlier_known(path)?;
        }
        if let Some(path) = &self.bundle {
            let wrong = |what: &dyn std::fmt::Display| Failure::usage(format!("--bundle {}: {what}", path.display()));
            writer::claim(path, Kind::Bundle).map_err(|error| wrong(&error))?;
            let real = |path: &Path| path.canonicalize().ok();
            if select.baseline.as_deref().and_then(real).is_some_and(|baseline| Some(baseline) == real(path)) {
                return Err(wrong(&"it is the baseline of this run: choose another file"));
            }
        }
        let Some(path) = &self.known else { return Ok(Vec::new()) };
        let wrong = |what: anyhow::Error| Failure::usage(format!("--known {}: {what}", path.display()));
        let mut known = parse_known(path).map_err(wrong)?;
        known.iter_mut().flat_map(|entry| &mut entry.cases).for_each(|id| *id = base::case::history::current(id));
        let named: Vec<String> = known.iter().flat_map(|entry| entry.cases.clone()).collect();
        if !named.is_empty() {
            let ids: Vec<String> =
                cases_like(&named, &select.vectors)?.list_with_load().into_iter().map(|case| case.id).collect();
            check_known(&known, &ids).map_err(wrong)?;
        }
        Ok(known)
    }

    fn write(&self, results: &Results) -> Result<(), Failure> {
        let Some(path) = &self.write_known else { return Ok(()) };
        let entry = |finding: &findings::Finding| {
            let outcome = finding.outcomes[0];
            let cases: BTreeSet<String> = finding.outcomes.iter().map(|outcome| outcome.case.clone()).collect();
            let (_, version) = name_and_version(&outcome.peer);
            Some(Known {
                cases: cases.into_iter().collect(),
                cause: base::peer::cause_of(finding.outcomes.iter().copied()),
                count: finding.outcomes.len(),
                count_all: None,
                interop: Vec::new(),
                version: version.to_owned(),
                class: outcome.class?,
                why: outcome.detail.clone().unwrap_or_default(),
                reported: "never".to_owned(),
                declared: None,
                varies: false,
                severe: false,
                proof: None,
            })
        };
        let (earlier_text, earlier) = earlier_known(path)?;
        let mut results = results.clone();
        for peer in results.peers.clone() {
            mark_known(&mut results, name_and_version(&peer.peer).0, &earlier, false);
        }
        // People commit this file. A pattern has a wildcard where its text has a stand-in.
        let results = results.shared();
        let fails = results.outcomes.iter().filter(|outcome| outcome.verdict == Verdict::Fail);
        // An entry has one class, and a finding may have several.
        let classes = BTreeSet::from_iter(fails.clone().map(|outcome| outcome.class));
        let of_class = |class| findings::among(fails.clone().filter(move |outcome| outcome.class == class));
        let mut known: Vec<Known> =
            Vec::from_iter(classes.into_iter().flat_map(of_class)).iter().filter_map(entry).collect();
        known.sort_by(|one, other| one.cases.cmp(&other.cases));
        let text = match earlier_text {
            Some(_) if known.is_empty() => return Ok(()),
            Some(text) => format!("{text}\n{}", toml::to_string(&BTreeMap::from([("known", known)]))?),
            None => {
                let entries = toml::to_string(&KnownFile { format: Format, known })?;
                format!("# Each entry is one finding. Describe its cause in `why`.\n\n{entries}")
            }
        };
        writer::edit(path, &text).with_context(|| format!("--write-known {}", path.display()))?;
        Ok(())
    }
}

/// Reads the file of `--write-known`, if it exists. Returns its text, ready for more entries, and those that it has.
fn earlier_known(path: &Path) -> Result<(Option<String>, Vec<Known>), Failure> {
    if !path.metadata().is_ok_and(|file| file.is_file() && file.len() > 0) {
        return Ok((None, Vec::new()));
    }
    let read = || {
        let known = parse_known(path)?;
        let text = files::read_text(path)?;
        let text: String = text.split_inclusive('\n').filter(|line| line.trim() != "known = []").collect();
        let takes_more = format!("{text}\n[[known]]").parse::<toml::Table>().is_ok();
        anyhow::ensure!(takes_more, "its entries are not [[known]] tables");
        Ok((Some(text), known))
    };
    let advice = "the suite cannot add to this file, so mend it or choose another";
    read().map_err(|why| Failure::usage(format!("--write-known {}: {advice}: {why}", path.display())))
}

/// Parses a file of known deviations.
fn parse_known(path: &Path) -> anyhow::Result<Vec<Known>> {
    let text = files::read_text(path)?;
    let wrong = |error: toml::de::Error| anyhow!(format::newer_toml(&text).unwrap_or_else(|| error.to_string()));
    Ok(toml::from_str::<KnownFile>(&text).map_err(wrong)?.known)
}

/// Checks that each entry is complete and refers to existing cases.
fn check_known(known: &[Known], ids: &[String]) -> anyhow::Result<()> {
    for (number, entry) in (1..).zip(known) {
        if let Some(what) = entry.lint(ids.iter().map(String::as_str)).first() {
            bail!("entry {number}: {what}");
        }
    }
    Ok(())
}

/// Runs the command for `verify --run`.
pub(super) fn run_sample(mut args: Args) -> CommandResult {
    match &mut args.what {
        What::Codec(args) | What::Client(args) => args.files.is_sample = true,
        What::Broker(args) => args.files.is_sample = true,
    }
    run(args)
}

/// Runs the command.
pub fn run(mut args: Args) -> CommandResult {
    let (role, select, files) = match &mut args.what {
        What::Codec(args) => (Role::Codec, &mut args.select, &args.files),
        What::Client(args) => (Role::Client, &mut args.select, &args.files),
        What::Broker(args) => (Role::Broker, &mut args.select, &args.files),
    };
    select.output.apply();
    files.only_failed.narrow(&mut select.case, &[role])?;
    // A bundle needs transcripts, even without --record.
    let scratch = (files.bundle.is_some() && select.record.is_none()).then(tempfile::tempdir).transpose()?;
    if let Some(scratch) = &scratch {
        select.record = Some(scratch.path().join("record"));
    }
    match args.what {
        What::Codec(args) => adapter(args, Role::Codec),
        What::Client(args) => adapter(args, Role::Client),
        What::Broker(args) => broker(*args),
    }
}

fn adapter(args: AdapterArgs, role: Role) -> CommandResult {
    if args.trace {
        output::trace();
    }
    let terms = Terms::read(role, &args.select, &args.files)?;
    // The handshake or the profile decides which messages are judged, so the cases of all messages are loaded.
    let has_all_messages = role == Role::Codec && args.select.case.is_empty();
    let by_handshake = has_all_messages && terms.claim.is_none();
    let cases = match has_all_messages {
        true => cases_like(&["codec/**".to_owned()], &args.select.vectors)?,
        false => args.select.cases(&[role])?,
    };
    let mut selected = terms.narrowed(select_cases(&cases, &[role], &args.select)?);
    if role == Role::Client && args.select.case.is_empty() && terms.claim.is_none() {
        super::sample::keep_covering(&cases, &terms.known, &mut selected)?;
    }
    let plan = terms.plan(&args.select, 1);
    let launch =
        Launch { command: args.command, env: BTreeMap::new(), reserves: None, longest_line: longest_line(&[role]) };
    let mut checked = Ok(());
    let select = |session: &mut Session, handshake: &Handshake| {
        checked = terms.check_peer(role, &handshake.peer, &handshake.version);
        if checked.is_err() {
            return session.selected.clear();
        }
        if by_handshake {
            let is_undeclared = |case: &&Vector| !handshake.supports.contains_key(&*case.spec.name);
            let left_out = cases.vectors.cases.iter().filter(is_undeclared).filter(|case| !is_default(case));
            left_out.for_each(|case| _ = session.selected.remove(&case.id));
        }
        // A run with excuses guards a client, and gets no more attempts than the run that found them. A profile has none.
        if terms.baseline.is_none() && terms.known.is_empty() || terms.claim.is_some() && !args.files.exit_by_baseline {
            session.recorder.make_baseline();
        }
        output::tell(session.about());
    };
    let (folder, results) =
        judged(&cases, &plan, selected, &args.select, |session| session.certify_after(role, launch, select))?;
    checked?;
    end(&folder, results, &cases, &args.select, &args.files, &terms, &[])
}

/// Whether the `count` of a known deviation includes this case.
fn is_default(case: &Vector) -> bool {
    !case.derived || api::codec_cases(&case.spec.name) != HowMany::Few
}

fn broker(args: BrokerArgs) -> CommandResult {
    let named = [("--name", &args.name), ("--broker-version", &args.broker_version)];
    for (option, text) in named {
        check_name(text).map_err(|why| Failure::usage(format!("{option} {why}")))?;
    }
    if let Some(pid) = args.pid.filter(|pid| !Path::new(&format!("/proc/{pid}/status")).exists()) {
        return Err(Failure::usage(format!("--pid {pid}: no such process is visible in /proc")));
    }
    let (host, addresses) = resolved(&args.address)?;
    let access = Access::new(args.access.options()?, &host).map_err(Failure::usage)?;
    let terms = Terms::read(Role::Broker, &args.select, &args.files)?;
    let is_no_server = |pid: &u32| i32::try_from(*pid).ok().and_then(procfs::is_server) == Some(false);
    if let Some(pid) = args.pid.filter(is_no_server).filter(|_| terms.claim.as_ref().is_some_and(Claim::needs_pid)) {
        let hint = "name the broker itself, not a script that started it";
        return Err(Failure::usage(format!("--pid {pid}: this process listens on no port: {hint}")));
    }
    // A profile may have cases that the sample lacks.
    let cases = match terms.claim.is_some() && args.select.case.is_empty() {
        true => cases_like(&["broker/**".to_owned()], &args.select.vectors)?,
        false => args.select.cases(&[Role::Broker])?,
    };
    let selected = terms.narrowed(select_cases(&cases, &[Role::Broker], &args.select)?);
    let allowed = [
        (true, Consent::Describe),
        (args.allow_writes, Consent::Writes),
        (args.allow_broker_writes, Consent::BrokerWrites),
        (args.allow_hostile, Consent::Hostile),
    ];
    let consents: BTreeSet<Consent> =
        allowed.iter().filter(|(allowed, _)| *allowed).map(|&(_, consent)| consent).collect();
    // A run without writes is fast anyway.
    let usual = if args.allow_writes { OVERLAP } else { 1 };
    let (asked, fewest) = (args.jobs.map_or(usual, usize::from), if terms.claim.is_some() { usual } else { 1 });
    warn_unused(
        asked < fewest,
        "--jobs",
        &format!("below {fewest} in a profile, because a race needs cases that overlap"),
    );
    let plan = terms.plan(&args.select, asked.max(fewest));
    if terms.claim.is_some() && args.max_topics.is_some_and(|most| usize::from(most) < FEWEST_TOPICS) {
        output::tell(format_args!("warning: no broker is conformant with --max-topics below {FEWEST_TOPICS}"));
    }
    let is_remote = addresses.iter().any(|address| !address.ip().is_loopback());
    let most_topics = args.max_topics.map(usize::from).or(is_remote.then_some(REMOTE_TOPICS));
    let leeway = Leeway { may_disrupt: args.allow_any_writes, most_topics };
    // Variants for specific Apache Kafka releases apply only to a broker named apache-kafka.
    let release = (args.name == "apache-kafka").then(|| args.broker_version.clone());
    let peer = format!("{}@{}", args.name, args.broker_version);
    terms.check_peer(Role::Broker, &args.name, &args.broker_version)?;
    warn_unused(args.max_topics.is_some() && !args.allow_writes, "--max-topics", "without --allow-writes");
    let (host, run_id) = (Some(host), Some(new_run_id()));
    let target = Target { host, release, access, pid: args.pid, run_id, ..Target::new(addresses, peer) };
    let defaults = [("--name", &args.name, "broker"), ("--broker-version", &args.broker_version, "unknown")];
    let named = defaults.iter().filter(|(_, given, default)| given != default);
    let named = named.map(|(option, given, _)| format!("{option} {}", shell_words::quote(given)));
    let address = shell_words::quote(&args.address).into_owned();
    let limits =
        [args.pid.map(|pid| format!("--pid {pid}")), args.max_topics.map(|most| format!("--max-topics {most}"))];
    let reached = std::iter::once(address)
        .chain(args.access.repeated())
        .chain(named)
        .chain(limits.into_iter().flatten())
        .collect();
    let given = consents.clone();
    let (folder, mut results) = judged(&cases, &plan, selected, &args.select, |session| {
        output::tell(session.about());
        session.certify_broker(target.clone(), reached, given, leeway)
    })?;
    let mut lacking = lacking(&results, &cases, &consents, terms.claim.is_some() && !args.allow_any_writes);
    match terms.claim.as_ref().and_then(Claim::load) {
        Some(load) if args.allow_writes => super::load::add(&mut results, load, &target, &folder)?,
        Some(_) if lacking.is_empty() => lacking.extend(Consent::Writes.option()),
        _ => {}
    }
    end(&folder, results, &cases, &args.select, &args.files, &terms, &lacking)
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

/// What the run has to show, and the deviations that do not fail it.
struct Terms {
    /// The profiles of `--profile`. Nothing excuses a deviation from those.
    claim: Option<Claim>,
    /// The entries of `--known`.
    known: Vec<Known>,
    /// The results of `--baseline`. Checks that already failed there do not count.
    baseline: Option<Results>,
}

impl Terms {
    fn read(role: Role, select: &Select, files: &FileArgs) -> Result<Terms, Failure> {
        Ok(Terms { claim: files.claim(role)?, known: files.load(select)?, baseline: select.baseline()? })
    }

    /// Keeps the selected checks that the profiles have.
    fn narrowed(&self, selected: BTreeSet<String>) -> BTreeSet<String> {
        let Some(claim) = &self.claim else { return selected };
        claim.ids().filter(|id| selected.contains(*id)).map(str::to_owned).collect()
    }

    fn plan(&self, select: &Select, jobs: usize) -> Plan {
        Plan { all_cases: self.has_all_cases(select), ..select.plan(jobs, false) }
    }

    fn has_all_cases(&self, select: &Select) -> bool {
        select.has_all_cases() && self.claim.is_none()
    }

    /// Says before the run if the peer's name does not fit the certificate or the baseline.
    fn check_peer(&self, role: Role, name: &str, version: &str) -> Result<(), Failure> {
        let peer = format!("{name}@{version}");
        if self.claim.is_some() && (name.trim().is_empty() || name_and_version(&peer) != (name, version)) {
            let rule = "it must not be empty, and may have `@` only at its start. Give the version separately";
            return Err(Failure::usage(format!("a certificate cannot have the name {name:?}: {rule}")));
        }
        if let Some(claim) = self.claim.as_ref().filter(|claim| claim.edition.is_draft()) {
            output::tell(format_args!(
                "note: edition {} may still change, so it gives no certificate",
                claim.edition.name
            ));
        } else if self.claim.is_some() && Product::of(role, &peer).is_none() {
            let remedy = match role {
                Role::Broker => "add --name and --broker-version",
                Role::Codec | Role::Client => "give `peer` and `version` in the adapter's handshake",
            };
            output::tell(format_args!("warning: a certificate needs the product's name and version: {remedy}"));
        }
        match &self.baseline {
            Some(baseline) if !has_one_peer(baseline, role) => check_peers(baseline, &[(role, peer)]),
            _ => Ok(()),
        }
    }
}

fn end(
    folder: &Path,
    mut results: Results,
    cases: &Catalogue,
    select: &Select,
    files: &FileArgs,
    terms: &Terms,
    lacking: &[&str],
) -> CommandResult {
    results.run.profiles = terms.claim.iter().flat_map(|claim| claim.words.clone()).collect();
    results.outcomes.retain(|outcome| !terms.claim.as_ref().is_some_and(|claim| claim.has_no_use_for(outcome)));
    let run = results.run.clone();
    tolerate_later_invariants(&mut results, &run);
    let peer = results.peers.first().map(|peer| peer.peer.clone()).unwrap_or_default();
    let (name, version) = name_and_version(&peer);
    // `count_all` is the number for a run with more than the default cases.
    let more =
        cases.vectors.cases.iter().filter(|case| !is_default(case)).map(|case| &case.id).collect::<BTreeSet<_>>();
    let has_more = results.outcomes.iter().any(|outcome| more.contains(&outcome.case));
    let has_all = terms.has_all_cases(select) && !results.run.partial;
    mark_entries(&mut results, name, &terms.known, &|entry| has_all && !(has_more && entry.count_all.is_some()));
    let others = terms.known.iter().filter(|entry| !entry.is_for(version)).count();
    if others > 0 {
        output::tell(format_args!(
            "--known: {others} entries are ignored: their version is not {version}. `version` may be a range, such as \">=1.2, <2\""
        ));
    }
    if let Some(baseline) = &terms.baseline {
        compare_with(baseline, &mut results);
    }
    let exit = show(&results, cases, folder, &files.details)?;
    let certificate = Some(folder.join(certificate::PAGE)).filter(|page| page.is_file());
    if let Some(page) = &certificate {
        output::print(&format!("certificate: {}\n", page.display()))?;
    }
    files.write(&results)?;
    if let Some(bundle) = &files.bundle {
        report::bundle::write(bundle, folder, select.record.as_deref(), &cases.infos())
            .with_context(|| format!("--bundle {}", bundle.display()))?;
        output::print(&format!("bundle: {}\n", bundle.display()))?;
    }
    if !results.outcomes.iter().any(is_judged) {
        if !files.is_sample {
            conclude(&results)?;
        }
        let is_stopped = results.run.partial || results.peers.iter().any(|peer| peer.why.is_some());
        let why = match !lacking.is_empty() && !is_stopped {
            true => format!("all cases for the broker's versions need consent: {}", lacking.join(", ")),
            false => success::of(&Matrix::of(&results)).incomplete.unwrap_or_default(),
        };
        let why = why.strip_prefix(success::NOTHING_JUDGED).unwrap_or(&why);
        return Err(Failure { exit, error: anyhow!("{}{why}", success::NOTHING_JUDGED) });
    }
    for row in Matrix::of(&results).rows().filter(|_| !files.is_sample) {
        // The link to the latest report stays the same from run to run.
        let report = select.out.clone().unwrap_or_else(|| folder.with_file_name(super::matrix::LATEST));
        let next = match terms.claim.is_some() && exit == Exit::Expected {
            true => verdict::next_when_conformant(row, files.bundle.as_deref()),
            false => verdict::after_a_fix(row, &report).unwrap_or_else(|| verdict::next(row, lacking.first().copied())),
        };
        if terms.claim.is_none() && exit == Exit::Expected {
            output::print("This run is no certificate: only a run with --profile gives one.\n")?;
        }
        let arguments = Vec::from_iter(std::env::args_os().map(|word| word.to_string_lossy().into_owned()));
        output::print(&format!("next: {}\n", super::next::with_options(&next, row.peer.role, &arguments)))?;
        conclude(&results)?;
    }
    match terms.baseline.as_ref().zip(terms.claim.as_ref()).filter(|_| files.exit_by_baseline) {
        Some((baseline, claim)) => {
            let guarded = claim.ids().filter(|_| select.has_all_cases()).collect();
            decide_alone(baseline, results, &guarded, cases, folder)
        }
        None => Ok(exit),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use base::rows::{Class, Run};

    #[test]
    fn deviations_that_were_written_are_read_again_whatever_they_say() {
        let folder = tempfile::tempdir().expect("there is a temporary folder");
        let file = folder.path().join("known.toml");
        let files = FileArgs {
            only_failed: OnlyFailed::default(),
            details: Details::default(),
            is_sample: false,
            profile: Vec::new(),
            exit_by_baseline: false,
            statement: Statement::default(),
            known: None,
            write_known: Some(file.clone()),
            bundle: None,
        };
        let run = Run::default();
        let details = ["plain", "\u{0}\u{1b}[2J\u{7f}\u{9b}\r\n\t", "\"\"\" ''' \\ # [[known]]", "\u{fffe}\u{1f980}"];
        let outcome = |(number, detail): (usize, &&str)| {
            let row = serde_json::json!({ "peer": format!("peer@1\u{1b}{number}"), "role": "codec", "message": "", "api": "",
                "version": 0, "case": format!("codec/m/v0/\"{number}\u{7}"), "op": "decode", "level": "must",
                "verdict": "fail", "class": "wrong-value", "severity": 2, "detail": detail, "elapsed_ms": 0 });
            serde_json::from_value(row).unwrap()
        };
        let results = Results { run, peers: Vec::new(), outcomes: details.iter().enumerate().map(outcome).collect() };
        files.write(&results).expect("the folder is writable");
        let read = parse_known(&file).unwrap_or_else(|what| panic!("{what}"));
        let ids: Vec<String> = results.outcomes.iter().map(|outcome| outcome.case.clone()).collect();
        check_known(&read, &ids).unwrap();
        let told: Vec<_> = read.iter().map(|known| (known.why.as_str(), known.class, known.count)).collect();
        assert_eq!(told, details.map(|detail| (detail, Class::WrongValue, 1)));
        let places: Vec<_> = read.iter().map(|known| (known.version.clone(), known.cases.clone())).collect();
        let due = |number| (format!("1\u{1b}{number}"), vec![format!("codec/m/v0/\"{number}\u{7}")]);
        assert_eq!(places, (0..details.len()).map(due).collect::<Vec<_>>());
    }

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

    #[test]
    fn an_entry_that_is_mistyped_is_refused() {
        let folder = tempfile::tempdir().expect("there is a temporary folder");
        let path = folder.path().join("known.toml");
        let ids = ["codec/m/v0/a".to_owned(), "codec/m/v0/b".to_owned()];
        let read = |from: &str, to: &str| {
            let entry = "[[known]]\ncases = [\"codec/m/v0/a\"]\ncount = 1\nversion = \"1\"\nclass = \"crash\"\nwhy = \"w\"\n\
                         reported = \"never\"\nproof = { run = [\"./proof\"], shows = \"bad\" }\n";
            assert!(entry.contains(from));
            std::fs::write(&path, entry.replace(from, to)).expect("it is ours");
            parse_known(&path).and_then(|known| check_known(&known, &ids).map(|()| known.len()))
        };
        for (from, to) in [
            ("v0/a", "v0/*"),
            ("\"never\"", "2026-11-30\ndeclared = 2026-01-31"),
            ("never", "2026-11-30"),
            ("never", "https://example.org/issues/1"),
        ] {
            assert_eq!(read(from, to).ok(), Some(1), "{to}");
        }
        let refused = [
            ("v0/a", "v0/c", "no case has an id like \"codec/m/v0/c\""),
            ("v0/a", "v9/*", "no case has an id like"),
            ("v0/a", "[", "is not a glob"),
            ("[\"codec/m/v0/a\"]", "[]", "cases is empty"),
            ("count = 1", "count = 0", "count is 0"),
            ("count = 1", "count = -1", "count = -1"),
            ("never", "soon", "reported is \"soon\""),
            ("never", "2026-11-3", "reported is"),
            ("count = 1", "count = 1\ndeclared = \"soon\"", "declared needs a date"),
            ("crash", "crushed", "unknown variant"),
            ("[\"./proof\"]", "[]", "proof is not filled in"),
            ("\"bad\"", "\"\"", "proof is not filled in"),
        ];
        for (from, to, says) in refused {
            let what = read(from, to).expect_err(to).to_string();
            assert!(what.contains(says), "{to}: {what}");
        }
    }
}
