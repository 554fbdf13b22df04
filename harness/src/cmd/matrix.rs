//! `matrix`: judge every peer and write the report.

use super::baseline::{check_peers, compare_with};
use super::last_screen;
use super::only_failed::OnlyFailed;
use super::options::{Details, warn_unmatched, warn_unused};
use super::selection::{cases_like, loaded, unknown_case};
use super::{Adapters, CommandResult, Exit, Failure, globs, unknown_peer};
use crate::catalogue::{Catalogue, Listed, Sample, Selection};
use crate::record::Recorder;
use crate::report;
use crate::session::{Candidate, Plan, Session, Unwritten, left_out, open_results};
use anyhow::{Context as _, anyhow};
use base::interrupt;
use base::output;
use base::pattern::is_glob;
use base::rows::{Aspect, Level, Peer, Results, Role, Status};
use indicatif::ProgressDrawTarget;
use std::collections::BTreeSet;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Judge codecs, brokers and clients, and write a report.
///
/// Without options, this judges the peers that `peers list` marks "by default". Apache Kafka's brokers and Java codec
/// need Java and Maven. Codecs get the cases of the most used messages; `--case 'codec/**'` selects all.
/// Brokers get a sample of the cases in other settings; `--case 'broker/**'` selects all.
/// Without --peer, --all or --case, brokers get only the profiles `core` and `configs`, and clients `core` and `admin`.
/// `--peer NAME@latest`, or another version, builds a release that is not pinned, with the known deviations of the nearest
/// pinned one. That runs code which nobody has checked.
/// Peers are built on demand. A peer that cannot run is reported as `not-run`, with the reason.
#[derive(clap::Args)]
#[command(after_help = "Examples:
  kafka-conform matrix
  kafka-conform matrix --peer kafka-protocol --peer 'kafka-clients@*' --role codec
  kafka-conform matrix --peer franz-go --role client --aspect compatibility
  kafka-conform matrix --peer librdkafka@latest
  kafka-conform matrix --case 'codec/describe-configs-response/*' --out report

Exit codes: 0 as expected; 1 a failure or an unexpected pass; 2 usage error;
3 the run is incomplete or judged nothing, a peer requested by name did not run, or a
required peer has adapter-gap outcomes; 4 nothing selected.")]
pub struct Args {
    #[command(flatten)]
    select: Select,
    #[command(flatten)]
    only_failed: OnlyFailed,
    #[command(flatten)]
    details: Details,
    #[command(flatten)]
    adapters: Adapters,
    /// Judge these peers, by name, name@version, glob or product, such as java-client; repeatable
    #[arg(long, value_name = "NAME|GLOB")]
    peer: Vec<String>,
    /// Exit with 3 unless these peers ran. A peer given by name must also have no adapter-gap outcomes; repeatable
    #[arg(long, value_name = "NAME|GLOB")]
    require: Vec<String>,
    /// Judge only this role: codec, broker or client; repeatable
    #[arg(long, value_name = "ROLE", value_parser = role)]
    role: Vec<Role>,
    /// Also judge peers that do not run by default, except those that need --peer (see `peers list`)
    #[arg(long)]
    all: bool,
    /// The number of peers to judge in parallel
    #[arg(long, value_name = "N", default_value_t = std::thread::available_parallelism().map_or(2, usize::from))]
    jobs: usize,
}

/// Options shared by `matrix` and `certify`.
#[derive(clap::Args, Clone)]
pub struct Select {
    /// Output folder for the report. By default, each run gets a new folder in conform-report, and
    /// conform-report/latest links to the newest
    #[arg(long, value_name = "DIR")]
    pub out: Option<PathBuf>,
    /// Record everything the peers do in this new folder, so that `rejudge` can judge the run again without them
    #[arg(long, value_name = "DIR")]
    pub record: Option<PathBuf>,
    /// The report folder, results.jsonl or bundle of an earlier run. Only failures that are new since then make this run fail
    #[arg(long, value_name = "DIR")]
    pub baseline: Option<PathBuf>,
    /// Run these cases only, by id or glob; repeatable
    #[arg(long, value_name = "ID|GLOB", value_parser = super::selection::case_id)]
    pub case: Vec<String>,
    /// Skip these cases, by id or glob; repeatable
    #[arg(long, value_name = "ID|GLOB", value_parser = super::selection::case_id)]
    pub skip: Vec<String>,
    /// Run only the cases that ask this question
    #[arg(long, value_enum)]
    pub aspect: Option<Aspect>,
    /// The lowest level at which a deviation counts as a failure: must, should or observed
    #[arg(long, value_name = "LEVEL", default_value = "must", value_parser = level)]
    pub level: Level,
    /// Also load cases from this folder, which is laid out like vectors/; repeatable
    #[arg(long, value_name = "DIR")]
    pub vectors: Vec<PathBuf>,
    /// Seed for correlation ids, scratch names and generated requests
    #[arg(long, value_name = "N", default_value_t = 1)]
    pub seed: u64,
    /// Time limit for all cases of one peer. The default is at least ten minutes and grows with the number of cases
    #[arg(long, value_name = "MINUTES", value_parser = minutes)]
    pub time_limit: Option<Duration>,
    /// The form of the results.
    #[command(flatten)]
    pub output: super::options::Output,
}

impl Default for Select {
    /// Selects all cases, for a run without a report.
    fn default() -> Select {
        Select {
            out: None,
            record: None,
            baseline: None,
            case: Vec::new(),
            skip: Vec::new(),
            aspect: None,
            level: Level::Must,
            vectors: Vec::new(),
            seed: 1,
            time_limit: None,
            output: Default::default(),
        }
    }
}

/// The parent folder for the reports of runs without `--out`.
const REPORTS: &str = "conform-report";
/// The symlink to the latest run's folder.
pub(super) const LATEST: &str = "latest";

impl Select {
    /// Loads the cases that this run can select for `roles`, or for all roles if `roles` is empty.
    pub fn cases(&self, roles: &[Role]) -> Result<Catalogue, Failure> {
        if !self.case.is_empty() {
            return cases_like(&self.case, &self.vectors);
        }
        let of_roles: Vec<String> = roles.iter().map(|role| format!("{}/**", role.name())).collect();
        let selection = Selection { patterns: of_roles, outside: self.vectors.clone(), sample: Sample::Run };
        loaded(Catalogue::select(&selection), &self.vectors)
    }

    /// Returns the folder of a new report.
    pub(super) fn folder(&self) -> anyhow::Result<PathBuf> {
        let folder = self.out.clone().map_or_else(Select::new_folder, Ok)?;
        report::folder::begin(&folder, &[]).map(|()| folder)
    }

    /// Creates a folder for a run without `--out`, so that runs do not overwrite each other.
    fn new_folder() -> anyhow::Result<PathBuf> {
        let reports = Path::new(REPORTS);
        let cannot = || format!("{REPORTS} cannot be written here: choose another folder with --out");
        std::fs::create_dir_all(reports).with_context(cannot)?;
        let now = chrono::Utc::now().format("%Y-%m-%d_%H-%M-%S").to_string();
        let names = std::iter::once(now.clone()).chain((2..).map(|number| format!("{now}_{number}")));
        for name in names {
            match std::fs::create_dir(reports.join(&name)) {
                Err(error) if error.kind() == std::io::ErrorKind::AlreadyExists => {}
                made => {
                    made.with_context(cannot)?;
                    // Ignore errors: the report is still usable without the symlink.
                    let (link, latest) = (reports.join(format!(".{name}")), reports.join(LATEST));
                    if (latest.is_symlink() || !latest.exists()) && std::os::unix::fs::symlink(&name, &link).is_ok() {
                        let _ = std::fs::rename(&link, latest).or_else(|_| std::fs::remove_file(&link));
                    }
                    return Ok(reports.join(name));
                }
            }
        }
        unreachable!("there is always a higher number")
    }

    /// Loads the results of `--baseline`. A run that took their place would excuse its own faults when it is repeated.
    pub fn baseline(&self) -> Result<Option<Results>, Failure> {
        let Some(path) = &self.baseline else { return Ok(None) };
        let named = |failure: Failure| Failure::usage(format!("--baseline {:#}", failure.error));
        let results = super::saved_run::load(path).map_err(named)?;
        let (rows, latest) = (super::saved_run::rows_of(path), Path::new(REPORTS).join(LATEST));
        let remedy = match &self.out {
            Some(out) if report::folder::replaces(out, &rows) => "give another --out".to_owned(),
            None if leads_through(&rows, &latest) => {
                format!("give --baseline {}", Path::new(REPORTS).join(latest.read_link()?).display())
            }
            _ => return Ok(Some(results)),
        };
        Err(Failure::usage(format!("--baseline {}: this run would take its place: {remedy}", path.display())))
    }

    /// Returns the plan for a run that judges `jobs` peers in parallel.
    pub fn plan(&self, jobs: usize, publish: bool) -> Plan {
        Plan {
            level: self.level,
            jobs,
            seed: self.seed,
            publish,
            time_limit: self.time_limit,
            all_cases: self.has_all_cases(),
        }
    }

    /// Whether no option narrows the default cases.
    pub fn has_all_cases(&self) -> bool {
        self.case.is_empty() && self.skip.is_empty() && self.aspect.is_none()
    }
}

/// Whether the way to an existing file follows the symlink `link`.
fn leads_through(path: &Path, link: &Path) -> bool {
    let inode = |path: &Path| path.symlink_metadata().ok().map(|found| (found.dev(), found.ino()));
    path.ancestors().any(|part| {
        let Ok(target) = part.read_link() else { return false };
        inode(part) == inode(link) || leads_through(&part.with_file_name(target), link)
    })
}

fn minutes(text: &str) -> anyhow::Result<Duration> {
    let minutes = text.parse::<f64>().map_err(|_| anyhow!("give a number of minutes"))?;
    Ok(Duration::try_from_secs_f64(minutes * 60.0)?)
}

fn role(text: &str) -> anyhow::Result<Role> {
    serde_json::from_value(text.into()).map_err(|_| anyhow!("a role is codec, broker or client"))
}

pub(super) fn level(text: &str) -> anyhow::Result<Level> {
    serde_json::from_value(text.into()).map_err(|_| anyhow!("a level is must, should or observed"))
}

/// Ids of the cases that `--case` and `--skip` select.
pub fn select_cases(cases: &Catalogue, roles: &[Role], select: &Select) -> Result<BTreeSet<String>, Failure> {
    let list = cases.list();
    for text in select.case.iter().chain(&select.skip).filter(|text| !is_glob(text)) {
        let has = |list: &[Listed]| list.iter().any(|case| case.id == **text);
        // A skipped case may exist without having been loaded.
        if !has(&list) && !has(&cases_like(std::slice::from_ref(text), &select.vectors)?.list_with_load()) {
            return Err(unknown_case(text));
        }
    }
    let (wanted, skipped) = (globs(&select.case)?, globs(&select.skip)?);
    let mut selected: BTreeSet<String> = list
        .iter()
        .filter(|case| roles.is_empty() || roles.contains(&case.role))
        .filter(|case| (wanted.is_empty() || wanted.matches(&case.id)) && !skipped.matches(&case.id))
        .map(|case| case.id.clone())
        .collect();
    if let Some(aspect) = select.aspect {
        let inputs = cases.inputs();
        selected.retain(|id| Aspect::of(inputs.get(id).copied()) == aspect);
    }
    if selected.is_empty()
        && select.case.iter().any(|text| text.starts_with("broker/stress/") || text.starts_with("client/stress/"))
    {
        return Err(Failure::nothing_selected("only `kafka-conform stress` runs these cases"));
    }
    if selected.is_empty() {
        return Err(Failure::nothing_selected("no case is selected: `kafka-conform list` shows all cases"));
    }
    let ids =
        Vec::from_iter(list.iter().filter(|case| roles.is_empty() || roles.contains(&case.role)).map(|case| &case.id));
    for (option, patterns) in [("--case", &select.case), ("--skip", &select.skip)] {
        warn_unmatched(option, patterns, &ids, "case of this run")?;
    }
    Ok(selected)
}

/// Returns the peers that `--peer` and `--role` select, or the default peers.
fn select_peers(args: &Args, all: Vec<Candidate>) -> Result<Vec<Candidate>, Failure> {
    let is_named =
        |texts: &[String], name: &str| texts.iter().any(|text| text == name || name.split('@').next() == Some(text));
    for text in args.peer.iter().chain(&args.require).filter(|text| !is_glob(text)) {
        if !all.iter().any(|candidate| is_named(std::slice::from_ref(text), &candidate.name())) {
            return Err(unknown_peer(text, &all));
        }
    }
    let (wanted, required) = (globs(&args.peer)?, globs(&args.require)?);
    for (texts, globs) in [(&args.peer, &wanted), (&args.require, &required)] {
        if !texts.is_empty() && !all.iter().any(|candidate| globs.matches(&candidate.name())) {
            return Err(Failure::nothing_selected("no peer is selected: `kafka-conform peers list` shows all peers"));
        }
    }
    let selected: Vec<Candidate> = all
        .into_iter()
        .filter(|candidate| args.role.is_empty() || args.role.contains(&candidate.role()))
        .filter(|candidate| {
            let name = candidate.name();
            // A glob does not select peers that run only by name.
            let is_required = required.matches(&name) && (candidate.is_in_all() || is_named(&args.require, &name));
            is_required
                || match args.peer.is_empty() {
                    true => args.all && candidate.is_in_all() || candidate.is_default(),
                    false => wanted.matches(&name),
                }
        })
        .collect();
    if selected.is_empty() {
        return Err(Failure::nothing_selected("no peer is selected in these roles"));
    }
    Ok(selected)
}

/// Runs the command.
pub fn run(mut args: Args) -> CommandResult {
    args.select.output.apply();
    args.only_failed.narrow(&mut args.select.case, &args.role)?;
    args.peer = args.adapters.with_products(&args.peer, &args.role)?;
    args.require = args.adapters.with_products(&args.require, &args.role)?;
    let cases = args.select.cases(&args.role)?;
    let all = args.adapters.candidates_with(args.peer.iter_mut().chain(&mut args.require))?;
    let peers = select_peers(&args, all)?;
    let mut selected = select_cases(&cases, &args.role, &args.select)?;
    let is_default_run = !args.all && args.peer.is_empty() && args.select.case.is_empty();
    if is_default_run {
        super::sample::keep_quick(&cases, !args.select.vectors.is_empty(), &mut selected)?;
    }
    // Peers with no selected cases are left out of the report.
    let roles: BTreeSet<Role> =
        cases.list().iter().filter(|case| selected.contains(&case.id)).map(|case| case.role).collect();
    let peers: Vec<Candidate> = peers.into_iter().filter(|candidate| roles.contains(&candidate.role())).collect();
    if peers.is_empty() {
        return Err(Failure::nothing_selected("the selected cases apply to none of these peers"));
    }
    let plan = args.select.plan(args.jobs, true);
    let baseline = args.select.baseline()?;
    let names = Vec::from_iter(peers.iter().map(Candidate::name));
    if let Some(baseline) = &baseline {
        check_peers(baseline, &Vec::from_iter(peers.iter().map(Candidate::role).zip(names.clone())))?;
    }
    for (option, patterns) in [("--peer", &args.peer), ("--require", &args.require)] {
        warn_unmatched(option, patterns, &names, "peer with the selected roles and cases")?;
    }
    warn_unused(args.all && !args.peer.is_empty(), "--all", "with --peer");
    let named: Vec<String> = args.peer.iter().chain(&args.require).cloned().collect();
    let (folder, mut results) = judged(&cases, &plan, selected, &args.select, |session| {
        output::tell(session.about());
        session.run(&peers)
    })?;
    // A recording has no place for a history. Other runs leave the load to `stress`, whose results `report merge` adds.
    if is_default_run && args.select.record.is_none() {
        super::load::complete_core(&mut results, &peers, &folder)?;
    }
    mark_required(&mut results, &args.require)?;
    annotate(&mut results, &named, baseline.as_ref())?;
    let exit = last_screen::finish(&results, &cases, &folder, &args.details)?;
    if results.peers.iter().any(|peer| peer.status == Status::Ran) {
        return Ok(exit);
    }
    if results.run.partial {
        let error = anyhow!("the run was interrupted before a peer was judged");
        return Err(Failure { exit: Exit::Environment, error });
    }
    let why = |peer: &Peer| format!("  {}: {}", peer.peer, peer.why.as_deref().unwrap_or_default());
    let lines: Vec<String> = results.peers.iter().map(why).collect();
    let error = anyhow!("no peer could run; see the README for the prerequisites:\n{}", lines.join("\n"));
    Err(Failure { exit: Exit::Environment, error })
}

/// Writes the report to `folder`, prints the summary, and returns the exit status.
pub fn finish(
    results: &Results,
    cases: &Catalogue,
    folder: &Path,
    named: &[String],
    baseline: Option<&Results>,
) -> CommandResult {
    let mut results = results.clone();
    annotate(&mut results, named, baseline)?;
    last_screen::finish(&results, cases, folder, &Details::default())
}

/// Marks the peers that the user has named, and the failures that the baseline has too.
fn annotate(results: &mut Results, named: &[String], baseline: Option<&Results>) -> Result<(), Failure> {
    if !named.is_empty() {
        let globs = globs(named)?;
        results.peers.iter_mut().for_each(|peer| peer.named = globs.matches(&peer.peer));
    }
    if let Some(baseline) = baseline {
        compare_with(baseline, results);
    }
    Ok(())
}

/// Marks the peers that must have no `adapter-gap` outcomes. A glob only requires its peers to run, because some peers,
/// such as a dissector, always have gaps.
fn mark_required(results: &mut Results, required: &[String]) -> Result<(), Failure> {
    let named: Vec<String> = required.iter().filter(|name| !is_glob(name)).cloned().collect();
    let required = globs(&named)?;
    results.peers.iter_mut().for_each(|peer| peer.required = required.matches(&peer.peer));
    Ok(())
}

/// Runs a session that handles Ctrl-C and appends to `results.jsonl`. Returns the report folder and the results.
pub fn judged(
    cases: &Catalogue,
    plan: &Plan,
    selected: BTreeSet<String>,
    select: &Select,
    run: impl FnOnce(Session<'_>) -> anyhow::Result<Results>,
) -> Result<(PathBuf, Results), Failure> {
    interrupt::catch_interrupts()?;
    if let Some(taken) = select.record.as_ref().filter(|record| record.symlink_metadata().is_ok()) {
        return Err(anyhow!("--record {}: it exists: give a new folder", taken.display()).into());
    }
    let folder = select.folder()?;
    let first = plan.row(cases, true);
    output::keep_asides(&folder, !plan.publish);
    let out = folder.clone();
    let mut recorder = Recorder::appending({
        let first = first.clone();
        move || open_results(&out, &first)
    });
    if let Some(folder) = &select.record {
        std::fs::create_dir(folder).with_context(|| format!("--record {}: give a new folder", folder.display()))?;
        let is_whole = plan.all_cases && left_out(cases, &selected).is_empty();
        recorder = recorder.keeping(folder.clone(), first, is_whole);
    }
    let session = Session::new(cases, plan, selected, recorder, ProgressDrawTarget::stderr());
    let error = match run(session) {
        Ok(mut results) => {
            // The command that reproduces a case needs these options.
            let vectors =
                select.vectors.iter().map(|folder| shell_words::quote(&folder.to_string_lossy()).into_owned());
            let options: Vec<String> = vectors.map(|folder| format!("--vectors {folder}")).collect();
            for peer in &mut results.peers {
                peer.options.splice(0..0, options.iter().cloned());
            }
            return Ok((folder, results));
        }
        Err(error) => error,
    };
    match error.downcast::<Unwritten>() {
        Err(error) => Err(error.into()),
        Ok(unwritten) => {
            // Try to save the results so far. Each file is replaced atomically, so a full disk cannot corrupt it.
            let told = match report::write(&folder, &unwritten.results, &cases.infos()) {
                Ok(()) => format!("a partial report is in {}", folder.display()),
                Err(error) => format!("writing a partial report also failed: {error}"),
            };
            Err(anyhow!("{unwritten}; {told}").into())
        }
    }
}
