//! `verify`: checks a report bundle from someone else.

use super::audit::{Audit, audit};
use super::options::warn_unused;
use super::rejudge::{FEW, some_of};
use super::selection::{cases_like, infos_of, tell_changes};
use super::{Cli, Command, CommandResult, Exit, Failure, certify, saved_run};
use anyhow::anyhow;
use base::output;
use base::pattern::{is_glob, name_and_version};
use base::profile::{Claim, Edition, Standing, tolerate_later_invariants};
use base::rows::{PROGRAM, Peer, Repeats, Results, Role, Run, Verdict};
use base::stored::editions::{withdrawal, withdrawn_in};
use base::stored::releases::lacked_overlap;
use clap::Parser as _;
use report::bundle::certificate::{self, SELF_CERTIFIED};
use report::render::terminal;
use report::summary::Summary;
use report::summary::profiles::Claimed;
use report::summary::success;
use report::{Merged, words};
use show::text::{counted, visible_line};
use std::collections::BTreeSet;
use std::io::IsTerminal as _;
use std::path::{Path, PathBuf};

/// Check that the results and the certificate of a bundle follow from its transcripts. Optionally render its pages, or repeat a sample.
///
/// A bundle comes from `certify --bundle`. It is self-certified: only --run shows how the product itself behaves.
#[derive(clap::Args)]
#[command(after_help = "Examples:
  kafka-conform certify broker 127.0.0.1:9092 --bundle broker.zip
  kafka-conform verify broker.zip
  kafka-conform verify certificate.zip --profile core --out report
  kafka-conform verify broker.zip --run 100 -- 127.0.0.1:9092 --allow-writes
  kafka-conform verify codec.zip --run 100 -- python3 my_codec.py

A bundle never starts a program or connects to an address by itself. Give the peer after `--`. Without that, `--run`
shows the bundle's command on a terminal and asks you first.

Exit codes: 0 the bundle is verified; 1 it was modified, it does not meet a profile, or the new results differ;
2 usage error, or `--run` has no peer; 3 the bundle's run or the new one is incomplete, or its edition is withdrawn.")]
pub struct Args {
    /// The bundle
    file: PathBuf,
    /// Exit with 0 only if the bundle certifies this profile, and its transcripts confirm that; repeatable. NAME
    /// means the newest edition, as for `certify`. NAME@EDITION names another [default: the profiles of the bundle's run]
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    profile: Vec<String>,
    /// Render the report and the certificate's page from the bundle's data into this folder
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Run N of the bundle's cases again, or `all`
    #[arg(long, value_name = "N|all", value_parser = sample)]
    run: Option<usize>,
    /// Seed for choosing the cases to run again
    #[arg(long, value_name = "N", default_value_t = 1)]
    seed: u64,
    #[command(flatten)]
    output: super::options::Output,
    /// The peer for --run: the command that starts the adapter, or HOST:PORT and options of `certify broker`
    #[arg(last = true, value_name = "PEER", requires = "run")]
    peer: Vec<String>,
}

/// The longest command that a user is asked to confirm, in bytes. A longer one could scroll its start off the screen.
const CONFIRMED: usize = 1000;

fn sample(text: &str) -> anyhow::Result<usize> {
    if text == "all" { Ok(usize::MAX) } else { text.parse().map_err(|_| anyhow!("give a number of cases, or all")) }
}

/// A bundle that follows from its transcripts.
pub struct Verified {
    /// Whether it is complete, and meets the profiles that are demanded.
    pub exit: Exit,
    /// What was checked, the findings, and the certificate.
    pub text: String,
    audit: Audit,
    has_same_cases: bool,
}

/// Checks a bundle, and demands these profiles, or else its own. The error says why the bundle is refused.
pub fn check(file: &Path, profiles: &[String]) -> Result<Verified, Failure> {
    let audit = audit(file)?;
    // A bundle may truly report failures, but an incomplete one vouches for nothing.
    let results = audit.shown();
    let exit = [&audit.stated, results]
        .into_iter()
        .map(|results| Exit::of_reading(&Summary::of(results).success))
        .find(|exit| *exit != Exit::Expected)
        .unwrap_or(Exit::Expected);
    let (exit, demanded) = if profiles.is_empty() { demand_own(&audit, exit) } else { demand(&audit, profiles)? };
    // The summary describes only a few cases. A glob, or no pattern at all, would load every case.
    let is_id = |case: &&str| case.matches('/').count() == 3 && !is_glob(case);
    let shown = terminal::shown_cases(results).into_iter().filter(is_id).chain(["none/"]).map(str::to_owned);
    let cases = cases_like(&shown.collect::<Vec<_>>(), &[])?;
    let summary = terminal::summary(results, &infos_of(results, &cases), None);
    let claim = results.peers.first().and_then(|peer| Claim::of_run(&results.run, peer.role)?.ok());
    let misses = claim.and_then(|claim| claim.what_it_misses()).map(|note| note + "\n").unwrap_or_default();
    let text = [what_was_checked(file, &audit), summary, of_certificate(&audit), misses, demanded].concat();
    Ok(Verified { exit, text, has_same_cases: audit.stated.run.cases_sha256 == *cases.sha256, audit })
}

/// Runs the command.
pub fn run(args: Args) -> CommandResult {
    args.output.apply();
    warn_unused(args.seed != 1 && args.run.is_none(), "--seed", "without --run");
    let Verified { exit, mut text, audit, has_same_cases } = check(&args.file, &args.profile)?;
    if let Some(out) = &args.out {
        text += &render(&audit, out)?;
    }
    let json = || {
        let (results, unchecked) = (audit.shown(), audit.unchecked.values().flatten().chain(&audit.ignored));
        serde_json::json!({ "type": "bundle", "peers": results.peers, "result": Summary::of(results).success,
            "unconfirmed": audit.unconfirmed.len(), "unconfirmed_cases": BTreeSet::from_iter(&audit.unconfirmed),
            "unchecked": BTreeSet::from_iter(unchecked), "certificate": audit.certificate,
            "withdrawn": withdrawn_in(&results.run).is_some(), "report": args.out.as_deref().map(Path::to_string_lossy) })
    };
    output::result(&text, json)?;
    let before = audit.stated;
    if !has_same_cases {
        let suite = visible_line(&before.run.suite);
        output::tell(format_args!("the bundle was made with different cases, by kafka-conform {suite}"));
        tell_changes(&before);
    }
    let peer = before.peers.first().cloned();
    match (peer, args.run) {
        (Some(peer), Some(wanted)) => Ok(run_again(before, &peer, wanted, &args)?.unwrap_or(exit)),
        (Some(peer), None) => {
            let command = words::certify(PROGRAM, &peer, &report::bundle::selection(&before.run));
            output::print(&format!("judged by: {}\n", visible_line(&command)))?;
            Ok(exit)
        }
        (None, Some(_)) => Err(anyhow!("nothing was judged: the bundle names no peer").into()),
        (None, None) => Ok(exit),
    }
}

/// Writes the pages into `out`. Returns the lines that name them.
fn render(audit: &Audit, out: &Path) -> Result<String, Failure> {
    saved_run::render(out, &[], (&mut audit.for_pages()?, &mut Repeats::default()), &Merged::default())?;
    let pages =
        [("report", "index.html"), ("certificate", certificate::PAGE)].map(|(what, name)| (what, out.join(name)));
    let written = pages.iter().filter(|(_, page)| page.is_file());
    Ok(written.map(|(what, page)| format!("{what}: {}\n", page.display())).collect())
}

/// The first lines, which say how far the bundle's word was taken.
fn what_was_checked(file: &Path, audit: &Audit) -> String {
    let (name, all) = (file.display(), audit.stated.outcomes.len());
    let evidence = match (&audit.judged, audit.unconfirmed.len()) {
        (None, _) => {
            "It has no transcripts that this release can judge, so its results are its author's word.".to_owned()
        }
        (Some(_), 0) => format!("Its transcripts give the same verdict in {}.", counted(all, "check")),
        (Some(_), some) => format!(
            "Its transcripts do not confirm {some} of its {all} verdicts: a transcript with a secret is not kept, and cases change \
             between releases."
        ),
    };
    let mut text = match (audit.unchecked.is_empty(), audit.ignored.is_empty()) {
        (true, true) => format!("{name} is unchanged. {evidence}\n"),
        (true, false) => format!("The data of {name} is unchanged. {evidence}\n"),
        (false, _) => format!("{name} is verified only in part. {evidence}\n"),
    };
    for (why, files) in &audit.unchecked {
        text += &format!("  not checked: {} ({})\n", files.join(", "), visible_line(why));
    }
    if audit.judged.is_some() && !audit.unconfirmed.is_empty() {
        text += &format!("  not confirmed: {}\n", some_of(&audit.unconfirmed, FEW));
    }
    if !audit.ignored.is_empty() {
        let (evidence, mut named): (Vec<_>, Vec<_>) =
            audit.ignored.iter().cloned().partition(|file| file.starts_with("evidence/"));
        named.extend((!evidence.is_empty()).then(|| format!("{} in evidence/", counted(evidence.len(), "file"))));
        text += &format!("  ignored: {} (anybody can edit a page, so do not trust these)\n", named.join(", "));
    }
    if audit.judged.is_some() && !(audit.unchecked.is_empty() && audit.ignored.is_empty()) {
        let file = base::shell::quote(&name.to_string());
        text += &format!("  To read pages that follow from the transcripts, run: {PROGRAM} verify {file} --out DIR\n");
    }
    text
}

/// Says why a bundle of a withdrawn edition meets no profile, and what to do.
fn withdrawal_of(audit: &Audit) -> Option<String> {
    let why = withdrawal(withdrawn_in(&audit.stated.run)?)?;
    Some(format!("{why}. Ask for a new run with edition {}", Edition::latest().name))
}

/// Like [`demand`], for the profiles that the bundle's run has asked for. `otherwise` is the status apart from those.
fn demand_own(audit: &Audit, otherwise: Exit) -> (Exit, String) {
    if let Some(why) = withdrawal_of(audit) {
        let was_refuted = audit.stated.run.claimed.iter().any(|(_, result)| result.refutes());
        let (exit, what) = if was_refuted { (Exit::Failed, "not met") } else { (Exit::Environment, "undecided") };
        let words = visible_line(&audit.stated.run.profiles.join(","));
        return (exit, format!("the bundle's own profiles, {words}: {what}; {why}\n"));
    }
    let matrix = audit.judged.as_ref().map(Summary::of);
    let Some(claimed) = matrix.iter().flat_map(Summary::rows).find_map(|row| row.claimed.as_ref()) else {
        return (otherwise, "It claims no profile, so a failed check does not decide the exit code.\n".to_owned());
    };
    let (exit, what) = decide(claimed);
    let line = format!("the bundle's own profiles, {}: {what}\n", claimed.claim.words.join(","));
    (if exit == Exit::Expected { otherwise } else { exit }, line)
}

/// Decides `--profile` from the transcripts. Returns the exit status, and the line that explains it.
fn demand(audit: &Audit, words: &[String]) -> Result<(Exit, String), Failure> {
    let line = |exit, what: &str| Ok((exit, format!("--profile {}: {what}\n", words.join(","))));
    let parse =
        |role, words: &[String]| Claim::parse(role, words).map_err(|why| Failure::usage(format!("--profile: {why}")));
    let peer = audit.stated.peers.first();
    let claim = peer.map(|peer| parse(peer.role, words)).transpose()?;
    if let Some(why) = withdrawal_of(audit) {
        return line(Exit::Failed, &format!("not met; {why}"));
    }
    let matrix = audit.judged.as_ref().filter(|_| audit.certificate.is_some()).map(Summary::of);
    let row = matrix.iter().flat_map(Summary::rows).next();
    let (Some(claim), Some(row), Some(own)) = (claim, row, row.and_then(|row| row.claimed.as_ref())) else {
        return line(Exit::Failed, "not met, because the bundle has no certificate");
    };
    if claim.edition.name != own.claim.edition.name {
        let (held, asked) = (own.claim.edition.name, claim.edition.name);
        let why = format!("not met, because the certificate is for edition {held}, not {asked}");
        let named = Vec::from_iter(words.iter().map(|word| format!("{}@{held}", name_and_version(word).0))).join(",");
        return line(Exit::Failed, &format!("{why}. To accept that edition, name it: --profile {named}"));
    }
    let is_certified = |name: &str| own.claim.profiles.iter().any(|(profile, _)| profile.name == name);
    if let Some((profile, _)) = claim.profiles.iter().find(|(profile, _)| !is_certified(&profile.name)) {
        return line(Exit::Failed, &format!("not met, because the certificate is not for {}", profile.title()));
    }
    let profiles = claim.profiles.iter().map(|(profile, _)| *profile);
    let claimed = Claimed { standings: Standing::in_each(profiles, (row.run, &row.peer), row.outcomes()), claim };
    let (exit, what) = decide(&claimed);
    line(exit, &what)
}

fn decide(claimed: &Claimed) -> (Exit, String) {
    match (claimed.is_met(), claimed.is_refuted()) {
        (true, _) => (Exit::Expected, "met".to_owned()),
        (_, true) => (Exit::Failed, format!("not met ({})", claimed.summary())),
        _ => (Exit::Environment, format!("undecided ({})", claimed.summary())),
    }
}

/// The last lines: the certificate as the transcripts give it.
fn of_certificate(audit: &Audit) -> String {
    let (Some(certificate), Some(judged)) = (&audit.certificate, &audit.judged) else {
        return "This bundle has no certificate.\n".to_owned();
    };
    if withdrawn_in(&judged.run).is_some() {
        return String::new();
    }
    let matrix = Summary::of(judged);
    let sentence: String = matrix.rows().map(report::summary::verdict::sentence).collect();
    let mut limits: String = matrix.rows().map(|row| row.limits()).collect();
    let options = report::summary::selection::deciding(&audit.stated.run).join(" ");
    limits.extend((!options.is_empty()).then(|| format!("options of the run: {}\n", visible_line(&options))));
    let values = |option: &str| report::summary::selection::values(&audit.stated.run, option);
    if certificate["role"] == Role::Broker.name() && lacked_overlap(&audit.stated.run, values) {
        limits +=
            "note: With these options, that release let too few cases overlap to show a race. Ask for a new run.\n";
    }
    let digest = certificate["verdicts_sha256"].as_str().unwrap_or_default();
    format!("\ncertificate, computed again: {sentence}\n{limits}digest of the verdicts: {digest}\n{SELF_CERTIFIED}\n")
}

/// Judges a sample again. Returns `None` if the results are the same.
fn run_again(mut before: Results, peer: &Peer, wanted: usize, args: &Args) -> Result<Option<Exit>, Failure> {
    // A sample of skipped cases would prove nothing.
    let judged = before.outcomes.iter().filter(|outcome| success::is_judged(outcome)).map(|outcome| &*outcome.case);
    let chosen = choose(judged.collect::<BTreeSet<_>>().into_iter().collect(), wanted, args.seed);
    if chosen.is_empty() {
        return Err(Failure::nothing_selected("nothing was judged: --run selects no case that the bundle judged"));
    }
    let options = if args.peer.is_empty() { confirmed(peer)? } else { given(&before.run, peer, &args.peer) };
    // The run prints the path of its report, so the folder has to stay. That report has no stand-ins, and is not for sharing.
    let out = tempfile::Builder::new().prefix("kafka-conform-verify-").tempdir()?.keep().join(base::files::LOCAL);
    let command = [PROGRAM, "certify", peer.role.name()].map(str::to_owned);
    let shown = base::shell::join(command.iter().chain(&options));
    output::tell(format_args!("judging {} again: {}", counted(chosen.len(), "case"), visible_line(&shown)));
    // Each id is one word with its option, so a crafted id cannot add options.
    let select = patterns(&chosen, peer.role).into_iter().map(|case| format!("--case={case}"));
    let words = command.into_iter().chain(select).chain([format!("--out={}", out.display())]).chain(options);
    let parsed = Cli::try_parse_from(words).map_err(|error| Failure::usage(error.to_string()))?;
    let Command::Certify(sample) = parsed.command else { unreachable!("the words start with `certify`") };
    certify::run_sample(sample)?;
    let mut after = saved_run::load(&out)?;
    tolerate_later_invariants(&mut after, &before.run);
    let exit = Exit::of_reading(&Summary::of(&after).success);
    // The user may have given less consent than the bundle's author.
    let skipped = after.outcomes.iter().filter(|outcome| outcome.verdict == Verdict::NotRun);
    let skipped: BTreeSet<String> = skipped.filter_map(|outcome| chosen.get(&outcome.case)).cloned().collect();
    for results in [&mut before, &mut after] {
        results.outcomes.retain(|outcome| chosen.contains(&outcome.case) && !skipped.contains(&outcome.case));
    }
    // A bundle does not contain the file of `--known`.
    before.outcomes.iter_mut().for_each(|outcome| outcome.verdict = outcome.verdict.without_known());
    let diff = report::diff(&before, &after);
    output::result(&format!("{diff}\n"), || serde_json::json!({ "type": "diff", "diff": diff }))?;
    if !skipped.is_empty() {
        let cases = counted(skipped.len(), "case");
        output::tell(format_args!(
            "the new run did not judge {cases} of the sample, and says why above. If it names options, add them after `--`"
        ));
    } else if diff.is_empty() {
        output::tell(format_args!("the peer has the same verdicts as the bundle in {}", counted(chosen.len(), "case")));
    }
    Ok(if diff.is_empty() {
        (exit != Exit::Expected || !skipped.is_empty()).then_some(Exit::Environment)
    } else {
        Some(Exit::Failed)
    })
}

/// The arguments of `certify` for a peer that the user gave. The bundle adds only the level, the seed and the broker's
/// name: no consent, no file and no address.
fn given(run: &Run, peer: &Peer, words: &[String]) -> Vec<String> {
    let mut defaults = vec![("--level", words::word(run.level)), ("--seed", run.seed.to_string())];
    let is_broker = peer.role == Role::Broker;
    if is_broker {
        let (name, version) = name_and_version(&peer.peer);
        defaults.extend([("--name", name.to_owned()), ("--broker-version", version.to_owned())]);
        defaults.retain(|(option, _)| !words.iter().any(|word| word.split('=').next() == Some(option)));
    }
    let defaults = defaults.into_iter().map(|(option, value)| format!("{option}={value}"));
    defaults.chain((!is_broker).then(|| "--".to_owned())).chain(words.iter().cloned()).collect()
}

/// The bundle's own arguments of `certify`, if the user confirms them on a terminal.
fn confirmed(peer: &Peer) -> Result<Vec<String>, Failure> {
    let command = base::private::revealed(&words::certify(PROGRAM, peer, ""));
    let shown = visible_line(&command);
    output::tell(format_args!("the bundle names this command:\n  {shown}"));
    let (what, how) = match peer.role {
        Role::Broker if command.contains("--token-command") => (
            "starts a program that the bundle names, with your rights, and connects to its address",
            "HOST:PORT [OPTIONS]",
        ),
        Role::Broker => ("connects to the address that the bundle names, with its options", "HOST:PORT [OPTIONS]"),
        Role::Codec | Role::Client | Role::App => {
            ("starts a program that the bundle names, with your rights", "COMMAND")
        }
    };
    if std::io::stdin().is_terminal() && std::io::stderr().is_terminal() && shown.len() <= CONFIRMED {
        output::tell(format_args!("It {what}. Type yes to run it:"));
        let mut answer = String::new();
        std::io::stdin().read_line(&mut answer)?;
        if answer.trim() == "yes" {
            let bundled = (!peer.certified).then(|| peer.peer.clone());
            let options = peer.options.iter().flat_map(|option| base::shell::words(option));
            let words = bundled.into_iter().chain(options).map(Into::into);
            let words = base::private::arguments::expanded(words).map_err(Failure::usage)?;
            return Ok(words.iter().map(|word| word.to_string_lossy().into_owned()).collect());
        }
    }
    Err(Failure::usage(format!("nothing was run: give the peer yourself, as in `verify FILE --run N -- {how}`")))
}

/// Patterns that select at least the `chosen` cases. Thousands of patterns are slower than a codec's other cases.
fn patterns(chosen: &BTreeSet<String>, role: Role) -> BTreeSet<String> {
    if role != Role::Codec || chosen.len() <= 1000 {
        return chosen.clone();
    }
    chosen.iter().map(|case| super::selection::folder_of(case)).collect()
}

/// Picks `wanted` ids pseudo-randomly, based on `seed`.
fn choose(mut ids: Vec<&str>, wanted: usize, seed: u64) -> BTreeSet<String> {
    use std::hash::{DefaultHasher, Hash as _, Hasher as _};
    ids.sort_by_cached_key(|id| {
        let mut hasher = DefaultHasher::new();
        (seed, id).hash(&mut hasher);
        hasher.finish()
    });
    ids.into_iter().take(wanted).map(str::to_owned).collect()
}
