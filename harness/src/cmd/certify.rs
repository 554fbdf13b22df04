//! `certify`: judges one codec, client, broker or application, be it the user's own or a bundled one.

use super::job::{self, Bundled, JobArgs, OwnAdapter, OwnBroker, OwnerArgs, TermArgs};
use super::like::Like;
use super::side::{is_address, named};
use super::{Adapters, CommandResult, certify_app};
use base::output;
use base::rows::Role;

/// Judge one codec, client, broker or application, and write a report.
#[derive(clap::Args)]
#[command(after_help = "Examples:
  kafka-conform certify app -- python3 invoices.py
  kafka-conform certify codec -- ./my-adapter
  kafka-conform certify client -- python3 my_adapter.py
  kafka-conform certify client --like acme.zip -- python3 my_adapter.py
  kafka-conform certify broker --start './broker --port {port} --data {dir}' --allow-writes --profile core --fail-fast
  kafka-conform certify broker 127.0.0.1:9092
  kafka-conform certify broker 127.0.0.1:9092 --allow-writes --allow-hostile
  kafka-conform certify broker 127.0.0.1:9092 --allow-writes --profile core --name acme --broker-version 1.0
  kafka-conform certify broker kafka.example.org:9093 --tls --ca ca.pem --sasl scram-sha-256 --user alice
  kafka-conform certify broker kafka.example.org:9093 --config client.properties
  kafka-conform certify broker kfake --profile core --bundle kfake.zip
  kafka-conform certify codec kafka-protocol --case codec/alter-configs-request/v2/smallest

A broker gets a sample of the cases in other settings, such as large batches; --case 'broker/**' runs all.
Your client gets each profile, and a sample of the other sessions; --case 'client/**' runs all.
A peer from `peers list` gets the same cases as in `matrix --peer`, and its known deviations apply. If you select one of
its checks, the bytes are printed too.
Only a run with --profile gives a certificate (see docs/certify.md).
An adapter is a program that speaks JSON lines on standard input and output (see docs/adapter-protocol.md).
Your broker receives only the requests that you allow. By default, these are well-formed requests that change
nothing (such as ApiVersions, Metadata and DescribeConfigs), and one SaslHandshake if the broker closes the
connection on Metadata.
If a run is killed, the next run with the same options deletes its topics, groups, ACLs and quotas, and restores the broker's configs.")]
pub struct Args {
    #[command(flatten)]
    adapters: Adapters,
    #[command(subcommand)]
    what: What,
}

#[derive(clap::Subcommand)]
enum What {
    /// Judge a bundled codec, or yours in every message that its adapter declares
    Codec(AdapterArgs),
    /// Judge a bundled client, or yours through its adapter
    Client(ClientArgs),
    /// Judge a bundled broker, the one at HOST:PORT, or the one that --start starts
    Broker(Box<BrokerArgs>),
    /// Test whether your unmodified program loses records, and whether it runs on a broker
    App(Box<certify_app::Args>),
}

#[derive(clap::Args)]
struct AdapterArgs {
    /// A peer from `peers list`
    #[arg(value_name = "NAME", conflicts_with = "command")]
    peer: Option<String>,
    #[command(flatten)]
    job: JobArgs,
    #[command(flatten)]
    terms: TermArgs,
    /// Print every line that the suite and the adapter exchange
    #[arg(long)]
    trace: bool,
    /// The command that starts your adapter
    #[arg(last = true, required_unless_present = "peer", value_name = "COMMAND")]
    command: Vec<String>,
}

#[derive(clap::Args)]
// Nobody could judge such a run again, and it certifies nothing.
#[command(mut_arg("like", |like| like.conflicts_with_all(["profile", "bundle", "record"])))]
struct ClientArgs {
    #[command(flatten)]
    adapter: AdapterArgs,
    #[command(flatten)]
    like: Like,
}

#[derive(clap::Args)]
struct BrokerArgs {
    /// A broker from `peers list`, or the address of a running one. Of a list with commas, the first node that is up is judged
    #[arg(value_name = "NAME|HOST:PORT", required_unless_present = "start", conflicts_with = "start")]
    broker: Option<String>,
    #[command(flatten)]
    job: JobArgs,
    #[command(flatten)]
    terms: TermArgs,
    #[command(flatten)]
    owner: OwnerArgs,
}

/// Runs the command for `verify --run`.
pub(super) fn run_sample(mut args: Args) -> CommandResult {
    match &mut args.what {
        What::Codec(args) | What::Client(ClientArgs { adapter: args, .. }) => args.terms.is_sample = true,
        What::Broker(args) => args.terms.is_sample = true,
        What::App(_) => {}
    }
    run(args)
}

/// Runs the command.
pub fn run(Args { adapters, what }: Args) -> CommandResult {
    match what {
        What::Codec(args) => adapter(args, Role::Codec, &adapters),
        What::Client(ClientArgs { adapter: mut args, like }) => {
            args.terms.like = like.like;
            adapter(args, Role::Client, &adapters)
        }
        What::Broker(args) => broker(*args, &adapters),
        What::App(args) => certify_app::run(*args),
    }
}

fn adapter(args: AdapterArgs, role: Role, adapters: &Adapters) -> CommandResult {
    if args.trace {
        output::trace();
    }
    match &args.peer {
        Some(name) => job::run(args.job, args.terms, &[role], &mut Bundled::only(named(name, role, adapters)?, None)),
        None => job::run(args.job, args.terms, &[role], &mut OwnAdapter::new(role, args.command)),
    }
}

fn broker(BrokerArgs { broker, job, terms, owner }: BrokerArgs, adapters: &Adapters) -> CommandResult {
    let Some(name) = broker.as_ref().filter(|broker| !is_address(broker)) else {
        return job::run(job, terms, &[Role::Broker], &mut OwnBroker::at(broker, owner)?);
    };
    let peer = named(name, Role::Broker, adapters)?;
    owner.warn_unused_on_bundled();
    job::run(job, terms, &[Role::Broker], &mut Bundled::only(peer, owner.jobs.map(usize::from)))
}
