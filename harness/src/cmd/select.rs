//! The options that choose the cases of a run, and the place of its results.

use super::options::warn_unmatched;
use super::selection::{cases_like, loaded, unknown_case};
use super::{Failure, globs};
use crate::catalogue::{Catalogue, Listed, Sample, Selection};
use crate::session::Plan;
use ::report;
use anyhow::{Context as _, anyhow};
use base::pattern::is_glob;
use base::rows::{Aspect, Level, Results, Role};
use base::stored::ids::is_retired;
use std::collections::BTreeSet;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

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

pub(super) fn level(text: &str) -> anyhow::Result<Level> {
    serde_json::from_value(text.into()).map_err(|_| anyhow!("a level is must, should or observed"))
}

/// Ids of the cases that `--case` and `--skip` select.
pub fn select_cases(cases: &Catalogue, roles: &[Role], select: &Select) -> Result<BTreeSet<String>, Failure> {
    let list = cases.list();
    let skipped = select.skip.iter().filter(|text| !is_retired(text));
    for text in select.case.iter().chain(skipped).filter(|text| !is_glob(text)) {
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
