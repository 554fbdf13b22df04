//! `matrix`: judge every peer and write the report.

use super::job::{self, Bundled, JobArgs, TermArgs};
use super::{Adapters, CommandResult, Failure, globs, unknown_peer};
use crate::session::Candidate;
use anyhow::anyhow;
use base::pattern::is_glob;
use base::rows::Role;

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
    job: JobArgs,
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

fn role(text: &str) -> anyhow::Result<Role> {
    serde_json::from_value(text.into()).map_err(|_| anyhow!("a role is codec, broker or client"))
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
    args.peer = args.adapters.with_products(&args.peer, &args.role)?;
    args.require = args.adapters.with_products(&args.require, &args.role)?;
    let all = args.adapters.candidates_with(args.peer.iter_mut().chain(&mut args.require))?;
    let peers = select_peers(&args, all)?;
    super::options::warn_unused(args.all && !args.peer.is_empty(), "--all", "with --peer");
    let mut subject = Bundled {
        peers,
        is_quick: !args.all && args.peer.is_empty(),
        named: args.peer,
        required: args.require,
        jobs: args.jobs,
        is_public: true,
        overlap: None,
    };
    job::run(args.job, TermArgs::default(), &args.role, &mut subject)
}
