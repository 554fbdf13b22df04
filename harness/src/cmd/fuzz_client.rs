//! `fuzz client`: sends a client generated responses, and searches its sessions.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, OnceLock};
use std::time::{Duration, Instant};

use indicatif::{ProgressBar, ProgressStyle};
use serde_json::json;
use show::text::{counted, visible};

use super::ending::Ending;
use super::fuzz_peer::{self, Fuzzed};
use super::like::Like;
use super::{CommandResult, Failure};
use base::interrupt::{self, interrupted};
use base::output;
use base::parallel::{cores, in_parts, locked};
use base::peer::{Adapter, check_adapter};
use base::rows::{Role, Verdict};
use base::secrets::Secrets;
use clients::sessions::search::{Finding, Search, Totals};
use clients::sessions::{Abilities, warm_up};
use contract::Dialect;
use report::render::failure;

/// Options of `fuzz client`.
#[derive(clap::Args)]
pub struct Args {
    #[command(flatten)]
    common: fuzz_peer::Args,
    /// Fuzz only this. By default, responses get a fifth of the time, and sessions the rest. With --api or --inputs, the
    /// default is responses. With --like, it is sessions
    #[arg(long, value_name = "WHAT")]
    only: Option<Part>,
    /// Write a case file for each finding in sessions to this folder, for `certify --vectors`
    #[arg(long, value_name = "DIR", default_value = "conform-cases")]
    out: PathBuf,
    /// Run up to N sessions at once, each in a process of its own [default: 6 for each core, up to 24]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u8).range(1..=64))]
    jobs: Option<u8>,
    #[command(flatten)]
    like: Like,
}

#[derive(Clone, Copy, PartialEq, clap::ValueEnum)]
enum Part {
    Responses,
    Sessions,
}

/// Runs the command.
pub fn run(args: &Args) -> CommandResult {
    let common = &args.common;
    let only = args.only.or(args.like.like.as_ref().map(|_| Part::Sessions));
    if args.like.like.is_some() && (only == Some(Part::Responses) || common.message.is_some()) {
        return Err(Failure::usage("--like applies to sessions, so it goes with neither --only responses nor --api"));
    } else if only == Some(Part::Sessions) && common.message.is_some() {
        return Err(Failure::usage("--api selects responses, so it does not go with --only sessions"));
    }
    let is_narrowed = common.message.is_some() || common.inputs.is_some();
    if only.map_or(is_narrowed, |only| only == Part::Responses) {
        return fuzz_peer::run(common, Role::Client);
    }
    let vendor = args.like.dialect()?;
    if args.out.exists() && !args.out.is_dir() {
        return Err(Failure::usage(format!("--out {}: it is a file; give a folder", args.out.display())));
    }
    interrupt::catch_interrupts()?;
    let peer = fuzz_peer::launch(common, Role::Client)?;
    let mut first = Adapter::start(peer.launch.clone())?;
    check_adapter(definitions::bundled(), &mut first)?;
    let (features, name) = (first.features().clone(), first.handshake().peer.clone());
    first.stop();
    let (mut ending, mut time) = (Ending::default(), Duration::from_secs(common.seconds));
    if only.is_none() && features.is_empty() {
        output::tell(
            "note: with sessions in its adapter, the fuzzer would also search those (see docs/session-protocol.md)",
        );
        return fuzz_peer::run(common, Role::Client);
    } else if only.is_none() && fuzz_peer::fuzz_if_able(common, &peer, time / 5, &mut ending)? {
        time -= time / 5;
    }
    search(args, &peer, (&name, Abilities { features, ..Abilities::default() }), vendor, time, &mut ending)?;
    ending.exit()
}

fn search(
    args: &Args,
    peer: &Fuzzed,
    (name, abilities): (&str, Abilities),
    vendor: Dialect,
    time: Duration,
    ending: &mut Ending,
) -> anyhow::Result<()> {
    let workers = args.jobs.map_or((6 * cores()).min(24), usize::from);
    // The clock starts at the first session, because some clients take seconds to start.
    let (began, drawn) = (OnceLock::new(), AtomicU64::new(0));
    let since = || began.get_or_init(Instant::now).elapsed();
    let is_over = || interrupted() || args.common.inputs.is_none() && since() >= time;
    let has_turn = || !is_over() && args.common.inputs.is_none_or(|most| drawn.fetch_add(1, Ordering::Relaxed) < most);
    let Some(search) = Search::new(abilities.clone(), name, args.common.seed.into(), workers, &is_over) else {
        ending.stop("the adapter declares neither `producer` nor `consumer` in `sessions`".to_owned());
        return Ok(());
    };
    let search = search.imitating(vendor);
    let bar = base::progress::counting(ProgressBar::new_spinner(), "sessions");
    bar.set_style(ProgressStyle::with_template("{elapsed} {pos} sessions").expect("the template is valid"));
    let verdicts = Mutex::new(Vec::new());
    let report = |finding: Finding| {
        locked(&verdicts).push(finding.outcome.verdict);
        bar.suspend(|| report(finding, &args.out, peer))
    };
    // Processes that all start at once would starve the first sessions.
    let turns = Vec::from_iter((0..cores()).map(|_| Mutex::new(())));
    let ended = in_parts(workers, |part| -> anyhow::Result<Option<String>> {
        let turn = locked(&turns[part % turns.len()]);
        if began.get().is_some() && is_over() {
            return Ok(None);
        }
        let mut adapter = Adapter::start(peer.launch.clone())?;
        warm_up(&abilities, &mut |message, limit| adapter.call(message, limit));
        drop(turn);
        while adapter.given_up().is_none() && has_turn() {
            search.explore(&mut |message, limit| adapter.call(message, limit));
            bar.inc(1);
            while !is_over()
                && let Some(finding) = search.examine(&mut |message, limit| adapter.call(message, limit))
            {
                report(finding)?;
            }
        }
        let given_up = adapter.given_up().map(str::to_owned);
        adapter.stop();
        Ok(given_up)
    });
    let (totals, unexamined) = search.finish();
    unexamined.into_iter().try_for_each(report)?;
    bar.finish_and_clear();
    if let Some(why) = ended.into_iter().collect::<anyhow::Result<Vec<_>>>()?.into_iter().flatten().next() {
        ending.stop(format!("the suite gave up on the peer: {why}"));
    }
    summarize(&totals, &locked(&verdicts), ending)
}

/// Writes the case of a finding, and shows it.
fn report(Finding { case, outcome, rate }: Finding, folder: &Path, peer: &Fuzzed) -> anyhow::Result<()> {
    let path = folder.join(Role::Client.name()).join(format!("{}.json", case.head.slug));
    let text = serde_json::to_string_pretty(&json!({ "api": case.head.api, "cases": [case.to_json()] }))? + "\n";
    super::saved_case::save(&path, &text)?;
    let outcome = outcome.without(Secrets::of_environment());
    let (command, folder) = (if peer.is_named { "matrix" } else { "certify client" }, folder.to_string_lossy());
    let selection = format!("--vectors {} --case {}", base::shell::quote(&folder), outcome.case);
    let evidence = failure::text(
        &outcome,
        Some(&case.head.info()),
        &format!("kafka-conform {command} {selection} {}", base::shell::requote(&peer.again)),
    );
    let verdict = if outcome.verdict == Verdict::Fail { "fails" } else { "differs" };
    let text = format!("{evidence}  it {verdict} {rate}; the case is in {}\n\n", path.display());
    Ok(output::result(
        &visible(&text),
        || json!({ "type": "session", "file": path, "rate": rate, "outcome": outcome }),
    )?)
}

fn summarize(totals: &Totals, verdicts: &[Verdict], ending: &mut Ending) -> anyhow::Result<()> {
    let Totals { judged, sequences, unconfirmed, broken } = totals;
    let faults = verdicts.iter().filter(|verdict| **verdict == Verdict::Fail).count();
    let lesser = verdicts.len() - faults;
    let mut text = format!(
        "{} and {} in {}, with {} of three requests\n",
        counted(faults, "fault"),
        counted(lesser, "lesser deviation"),
        counted(*judged, "session"),
        counted(*sequences, "sequence"),
    );
    if *unconfirmed > 0 {
        text += &format!("{} did not recur, or came too late for a repeat\n", counted(*unconfirmed, "other deviation"));
    }
    output::result(&text, || {
        json!({ "type": "sessions", "faults": faults, "differs": lesser, "sessions": judged, "sequences": sequences,
            "unconfirmed": unconfirmed })
    })?;
    ending.has_findings |= faults > 0;
    if let Some(why) = broken {
        ending.stop(why.clone());
    }
    ending.require(*judged > 0, "nothing was judged: the client got through no session");
    Ok(())
}
