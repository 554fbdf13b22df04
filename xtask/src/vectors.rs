//! `vectors`: lints, derives and attests cases.

pub mod attest;
mod promote;
mod spec_lint;

use self::attest::{Attestation, Change};
use crate::coverage::mutants::{Coverage, measure};
use anyhow::Context as _;
use base::case::bundled;
use base::interrupt;
use base::rows::Role;
use base::writer;
use base::{case, output, peer};
use brokers::generate::varied;
use cases::{
    kebab,
    ledger::{self, Ledger},
};
use codec::MessageSpec;
use indicatif::{MultiProgress, ProgressDrawTarget};
use kafka_conform::catalogue::{Catalogue, Texts};
use kafka_conform::cmd::select::{Select, select_cases};
use kafka_conform::cmd::selection::{bundled_cases, cases_like};
use kafka_conform::cmd::{CommandResult, Exit, Failure};
use kafka_conform::codecs::{Expected, Files, LeftOut, Vector, Vectors, Why};
use show::text::visible;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

/// Lint the cases, or confirm them with other codecs
#[derive(clap::Args)]
pub struct Args {
    #[command(subcommand)]
    what: What,
}

#[derive(clap::Subcommand)]
enum What {
    Lint(Lint),
    Derive(Derive),
    Attest(Attest),
    Promote(promote::Args),
}

/// Load every case and report errors with their file, case and location
///
/// Also checks that each id still identifies the same case as when it was recorded in `vectors/ids.txt`. Authors,
/// citations and wording may change. The requests of an id never change. The rules
/// and the tables of the specification have to fit the cases.
#[derive(clap::Args)]
#[command(after_help = "Exit codes: 0 no errors; 1 at least one error.")]
struct Lint {
    /// Add new ids to vectors/ids.txt and vectors/variations.txt in the checkout, and update vectors/coverage.json. Existing ids are not changed
    #[arg(long)]
    record: bool,
}

/// Record the cases derived from the definitions, and the codecs that confirm them
///
/// Derived cases cover the boundary values of each field, each kind of malformed length, count, flag and tag, and each
/// value that cannot be encoded. They are computed at run time. `vectors/derived.txt` in the checkout lists their ids
/// and the codecs that confirmed them. This command adds new cases to that file and checks them with every codec in
/// `sources.json`. Runs skip a case unless two codec families have confirmed it.
#[derive(clap::Args)]
#[command(after_help = "Examples:
  cargo xtask vectors derive
  cargo xtask vectors derive --check DescribeConfigsResponse

Exit codes: 0 all cases are recorded; 1 the file is out of date (--check); 3 an author could not run.")]
struct Derive {
    /// Derive cases only for these messages
    #[arg(value_name = "MESSAGE")]
    messages: Vec<String>,
    /// Only report new and removed cases, without changing files or running codecs
    #[arg(long)]
    check: bool,
}

/// Encode and decode the valid codec vectors with their authors again, and record which authors confirm them
///
/// An author is a third-party codec listed in a vector's `source`. Authors that are available as peers are built and
/// run. Brokers were recorded once and are not run again. Without --check, the command rewrites the `source` lists in
/// the checkout. It adds codecs that confirm a case, and removes authors that disagree, provided that two families
/// remain.
#[derive(clap::Args)]
#[command(after_help = "Examples:
  cargo xtask vectors attest --check
  cargo xtask vectors attest --check --case 'codec/describe-configs-response/*'

Exit codes: 0 two families confirm every vector; 1 an author disagrees, or a vector lacks two families;
3 an author could not run, or the run was interrupted.")]
struct Attest {
    /// Change no files, and run only the authors that are already listed
    #[arg(long)]
    check: bool,
    /// Attest only these cases, by id or glob; repeatable
    #[arg(long, value_name = "ID|GLOB")]
    case: Vec<String>,
}

/// Runs the command.
pub fn run(args: Args) -> CommandResult {
    match args.what {
        What::Lint(args) => lint(args),
        What::Derive(args) => derive(args),
        What::Attest(args) => attest(args),
        What::Promote(args) => promote::run(args),
    }
}

fn lint(args: Lint) -> CommandResult {
    let listed = text_of(varied::FILE, args.record)?;
    let variations = varied::renewed(&listed);
    // The cases of new variations come with the next build.
    if let Some(lint) = renew(varied::FILE, &variations, args.record)? {
        return said(&[lint]);
    } else if variations != listed {
        return said(&[format!("{}: renewed: record again", varied::FILE)]);
    }
    let texts = Texts::bundled();
    let cases = match texts.lint() {
        Ok(cases) => cases,
        Err(lints) => return said(&lints),
    };
    let coverage = Coverage::of(&measure(definitions::bundled(), &bundled_cases()?.vectors)?);
    let mut lints = lint_ids(&texts, &cases, args.record)?;
    lints.extend(renew(bundled::COVERAGE, &(serde_json::to_string_pretty(&coverage)? + "\n"), args.record)?);
    lints.extend(stale(&cases.vectors).into_iter().chain(spec_lint::lints(&cases)));
    if !lints.is_empty() {
        return said(&lints);
    }
    for line in unconfirmed(&cases.vectors) {
        output::print(&format!("{line}\n"))?;
    }
    let exceptions = cases.vectors.without_own_definitions().count();
    if exceptions > 0 {
        output::print(&format!("{exceptions} valid vectors without an author that has definitions of its own\n"))?;
    }
    output::print(&format!(
        "{} vectors, 0 errors\n{} broker cases, 0 errors\n{} client cases, 0 errors\n",
        cases.vectors.cases.len(),
        cases.brokers.len(),
        cases.clients.len() + cases.sessions().count()
    ))?;
    Ok(Exit::Expected)
}

fn in_checkout(file: &str) -> anyhow::Result<PathBuf> {
    let checkout = peer::checkout().context("ids are recorded in a checkout of this repository: run it there")?;
    Ok(checkout.join("vectors").join(file))
}

/// A file of `vectors/`. With `record` it comes from the checkout, which may have edits that this program lacks.
fn text_of(file: &str, record: bool) -> anyhow::Result<String> {
    if !record {
        return Ok(bundled::text(file).to_owned());
    }
    let path = in_checkout(file)?;
    std::fs::read_to_string(&path).with_context(|| format!("reading {}", path.display()))
}

/// With `record`, writes a file of `vectors/` that follows from the cases. Otherwise says if it has another text.
fn renew(file: &str, text: &str, record: bool) -> anyhow::Result<Option<String>> {
    if record {
        let path = in_checkout(file)?;
        writer::edit(&path, text).with_context(|| format!("writing {}", path.display()))?;
    }
    let is_stale = !record && text != bundled::text(file);
    Ok(is_stale.then(|| format!("{file}: out of date: run `cargo xtask vectors lint --record`")))
}

/// Returns a line for each case that is not as the ledger says. With `record`, adds the new cases first.
fn lint_ids(texts: &Texts, cases: &Catalogue, record: bool) -> anyhow::Result<Vec<String>> {
    use base::case::ledger::{FILE, Ledger};
    let (mut ledger, current) = match (Ledger::parse(&text_of(FILE, record)?), texts.ledger(cases)) {
        (Ok(ledger), Ok(current)) => (ledger, current),
        (Err(what), _) | (_, Err(what)) => return Ok(vec![format!("{FILE}: {what}")]),
    };
    if record {
        output::print(&format!("{} ids recorded\n", ledger.record(&current)))?;
        renew(FILE, &ledger.to_text(), true)?;
    }
    Ok(ledger.lints(&current))
}

/// Prints lint errors and their count.
fn said(lints: &[String]) -> CommandResult {
    let lines: String = lints.iter().map(|lint| format!("{lint}\n")).collect();
    output::print(&format!("{lines}{} errors\n", lints.len()))?;
    Ok(Exit::Failed)
}

fn derive(args: Derive) -> CommandResult {
    let protocol = definitions::bundled();
    for name in &args.messages {
        kafka_conform::cmd::message(definitions::home(protocol, name), name)?;
    }
    let wanted = |name: &str| args.messages.is_empty() || args.messages.iter().any(|wanted| wanted == name);
    let specs: Vec<&Arc<MessageSpec>> =
        definitions::with_payloads(protocol).filter(|spec| wanted(&spec.name)).collect();
    let like: Vec<String> = specs.iter().map(|spec| format!("codec/{}/**", kebab(&spec.name))).collect();
    let texts = Texts::bundled().with_ids_like(&base::pattern::Patterns::new(&like));
    let broken = |lints: Vec<case::Lint>| {
        let lines: Vec<String> = lints.iter().map(ToString::to_string).collect();
        anyhow::anyhow!("broken cases:\n{}", lines.join("\n"))
    };
    let load = |ledger: &Ledger| {
        let files = Files::read(&texts.codec).with_derived(ledger.only(&specs)).with_unrecorded(&specs);
        Vectors::load(protocol, texts.rules, texts.sources, &files).map_err(broken)
    };
    if args.check {
        let ledger = Ledger::parse(&texts.derived).map_err(anyhow::Error::msg)?;
        let stale = stale(&load(&ledger)?);
        return if stale.is_empty() { Ok(Exit::Expected) } else { said(&stale) };
    }
    interrupt::catch_interrupts()?;
    let path = ledger_file()?;
    let text = std::fs::read_to_string(&path).with_context(|| format!("reading {}", path.display()))?;
    let mut ledger = Ledger::parse(&ledger::split(&text).collect::<Vec<_>>()).map_err(anyhow::Error::msg)?;
    // A hand-written case may have a derived case as its parent.
    let none = Vectors::load(protocol, texts.rules, texts.sources, &Files::read(&[])).map_err(broken)?;
    let files = none.unasked(protocol, &Files::read(&texts.codec)).map_err(broken)?;
    for spec in &specs {
        let file = kebab(&spec.name);
        let section = ledger.sections.entry(spec.name.to_string()).or_default();
        for version in spec.valid_versions.iter() {
            let cases = files.not_in_files(protocol, spec, version)?;
            ledger::record(section, version.0, &cases, |slug| {
                case::ledger::entry(&format!("codec/{file}/{slug}"))
                    .is_some_and(|entry| entry.content != case::ledger::Content::Unhashed)
            });
        }
    }
    let files_read = Files::read(&texts.codec).with_derived(ledger.only(&specs));
    let all = files.unasked(protocol, &files_read).map_err(broken)?;
    let new = |case: &&Vector| case.derived && case.rule.result == Expected::Valid && !all.vouch(&case.source);
    let new: BTreeSet<String> = all.cases.iter().filter(new).map(|case| case.id.clone()).collect();
    let progress = MultiProgress::with_draw_target(ProgressDrawTarget::stderr());
    let attestation = attest::attest(protocol, &all, &new, true, &progress)?;
    confirm(&mut ledger, &attestation);
    writer::edit(&path, &ledger.to_text()).with_context(|| format!("writing {}", path.display()))?;
    let recorded = load(&ledger)?;
    let mut lines: Vec<String> =
        attestation.not_run.iter().map(|(author, why)| format!("{author} was not asked: {why}")).collect();
    lines.extend(attestation.dissent());
    lines.extend(unconfirmed(&recorded));
    let derived = recorded.cases.iter().filter(|case| case.derived).count();
    lines.push(format!("{derived} derived cases, {} of them submitted for confirmation", new.len()));
    output::print(&(visible(&lines.join("\n")) + "\n"))?;
    Ok(if attestation.not_run.is_empty() { Exit::Expected } else { Exit::Environment })
}

/// Returns the path of the ledger of derived cases in the checkout.
fn ledger_file() -> anyhow::Result<PathBuf> {
    let checkout =
        peer::checkout().context("derived cases are recorded in a checkout of this repository: run it there")?;
    Ok(checkout.join("vectors").join(ledger::FILE))
}

/// Records which codecs confirmed each derived case in the attestation.
fn confirm(ledger: &mut Ledger, attestation: &Attestation<'_>) {
    for vector in attestation.vectors.iter().filter(|vector| vector.case.derived) {
        let Vector { spec, version, .. } = vector.case;
        ledger.confirm(&spec.name, vector.case.slug(), version.0, &vector.confirming());
    }
}

/// Returns a line for each message whose derived cases differ from the ledger.
fn stale(vectors: &Vectors) -> Vec<String> {
    let what = |why: &Why| match why {
        Why::Unrecorded => Some("new"),
        Why::Orphan => Some("recorded, but no derived case has their content"),
        Why::Unconfirmed(_) | Why::Parent => None,
    };
    let mut slugs: BTreeMap<(&str, &str), BTreeSet<&str>> = BTreeMap::new();
    for LeftOut { message, slug, why, .. } in &vectors.left_out {
        if let Some(what) = what(why) {
            slugs.entry((message, what)).or_default().insert(slug);
        }
    }
    let line = |((message, what), slugs): (&(&str, &str), &BTreeSet<&str>)| {
        let few: Vec<&str> = slugs.iter().take(3).copied().collect();
        let more =
            if slugs.len() > few.len() { format!(" and {} more", slugs.len() - few.len()) } else { String::new() };
        let todo = format!("run `cargo xtask vectors derive {message}`");
        format!("{}: {message}: {}{more}: {what}: {todo}", ledger::FILE, few.join(", "))
    };
    slugs.iter().map(line).collect()
}

/// Counts the derived cases that runs skip. Returns one line for each message and reason.
fn unconfirmed(vectors: &Vectors) -> Vec<String> {
    let mut counts: BTreeMap<(&str, String), usize> = BTreeMap::new();
    for LeftOut { message, why, .. } in &vectors.left_out {
        let why = match why {
            Why::Unconfirmed(authors) if authors.is_empty() => "no codec confirms them".to_owned(),
            Why::Unconfirmed(authors) => format!("confirmed by {} alone", authors.join(", ")),
            Why::Parent => "their parent case is left out".to_owned(),
            Why::Unrecorded | Why::Orphan => continue,
        };
        *counts.entry((message, why)).or_default() += 1;
    }
    counts.iter().map(|((message, why), count)| format!("{message}: {count} derived cases left out: {why}")).collect()
}

fn attest(args: Attest) -> CommandResult {
    let cases = cases_like(&args.case, &[])?;
    let select = Select { case: args.case, ..Select::default() };
    let mut selected = select_cases(&cases, &[Role::Codec], &select)?;
    let valid = |case: &&Vector| case.rule.result == Expected::Valid;
    let ids: BTreeSet<&str> = cases.vectors.cases.iter().filter(valid).map(|case| case.id.as_str()).collect();
    selected.retain(|id| ids.contains(id.as_str()));
    if selected.is_empty() {
        return Err(Failure::nothing_selected("no valid codec case is selected: only valid cases have authors"));
    }
    interrupt::catch_interrupts()?;
    let progress = MultiProgress::with_draw_target(ProgressDrawTarget::stderr());
    let protocol = definitions::bundled();
    let attestation = attest::attest(protocol, &cases.vectors, &selected, !args.check, &progress)?;
    let mut lines = attestation.problems();
    if !args.check {
        lines.extend(attestation.dissent());
        lines.extend(record(&attestation, &cases.vectors)?);
    }
    lines.extend(attestation.notes());
    let counts = attestation.counts();
    lines.push(counts.to_string());
    output::print(&(visible(&lines.join("\n")) + "\n"))?;
    Ok(if counts.disagree > 0 {
        Exit::Failed
    } else if counts.not_rerun > 0 || !attestation.not_run.is_empty() {
        Exit::Environment
    } else if counts.two_families < counts.valid {
        Exit::Failed
    } else {
        Exit::Expected
    })
}

/// Rewrites outdated `source` lists. Returns a description of each change.
fn record(attestation: &Attestation<'_>, vectors: &Vectors) -> anyhow::Result<Vec<String>> {
    let (sound, unsound): (Vec<Change>, Vec<Change>) =
        attestation.changes(vectors).into_iter().partition(|change| change.sound);
    let mut lines = Vec::new();
    for change in unsound {
        let authors = change.remove.join(", ");
        lines.push(format!(
            "{}: {}: not changed: without {authors}, fewer than two families confirm it: add an author",
            change.file, change.case
        ));
    }
    let mut files: BTreeMap<String, Vec<Change>> = BTreeMap::new();
    for change in sound {
        files.entry(change.file.clone()).or_default().push(change);
    }
    let folder = match peer::checkout() {
        Some(checkout) => checkout.join("vectors/codec"),
        None => return Ok(lines),
    };
    let path = ledger_file()?;
    let text = std::fs::read_to_string(&path).with_context(|| format!("reading {}", path.display()))?;
    let mut ledger = Ledger::parse(&ledger::split(&text).collect::<Vec<_>>()).map_err(anyhow::Error::msg)?;
    confirm(&mut ledger, attestation);
    writer::edit(&path, &ledger.to_text()).with_context(|| format!("writing {}", path.display()))?;
    for (file, changes) in files {
        let path = folder.join(&file);
        let text = std::fs::read_to_string(&path).with_context(|| format!("reading {}", path.display()))?;
        match attest::rewrite(&text, &changes) {
            Ok(text) => {
                writer::edit(&path, &text).with_context(|| format!("writing {}", path.display()))?;
                for Change { case, add, remove, .. } in changes {
                    lines.extend(add.iter().map(|author| format!("{file}: {case}: + {author}")));
                    lines.extend(remove.iter().map(|author| format!("{file}: {case}: - {author}")));
                }
            }
            Err(why) => lines.push(format!("{file}: not rewritten: {why}")),
        }
    }
    Ok(lines)
}
