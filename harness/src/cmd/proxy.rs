//! `proxy`: inspects the traffic between clients and a broker, and reports deviations.

use super::access::AccessArgs;
use super::ending::Ending;
use super::side::{OWN, Side, is_address, own_or_named};
use super::start::Start;
use super::{Adapters, CommandResult, Failure};
use crate::proxy::text::{about, lines, name};
use crate::proxy::{Event, Proxy, Remark, What, raise_file_limit};
use base::interrupt::{self, interrupted};
use base::peer::Broker;
use base::writer::{self, Kind};
use base::{capture, output};
use serde_json::json;
use show::text::{counted, visible_line};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::mpsc::{RecvTimeoutError, sync_channel};
use std::time::Duration;

/// Run a proxy between clients and a broker, and report deviations from the protocol
///
/// Prints the address that it listens on, then one line for each deviation. Point your clients at that address. Press
/// Ctrl-C to stop the proxy and print a summary.
///
/// The proxy forwards bytes unchanged, with one exception: it rewrites broker addresses in responses, so that clients
/// do not bypass it. It forwards TLS traffic but cannot inspect it. With the options for TLS and SASL, the proxy encrypts
/// and logs in itself. Its clients then connect without either, and so can every user of this machine. It prints a line
/// whenever one of its limits changes or skips traffic. docs/probing.md lists them.
#[derive(clap::Args)]
#[command(
    after_help = "The proxy reports: bytes that do not decode, or that a decoder may reject; a malformed record \
batch, such as one with a wrong CRC; a response that matches no request or arrives out of order; a version that the \
broker did not advertise; a connection that the broker closes instead of answering, unless the broker is stopping; a \
response that breaks an invariant which holds without all traffic, such as a record beyond the high watermark.

The capture contains the broker's own addresses, as if the clients had connected directly. Passwords, tokens and \
secret configs are redacted, but records are not. In Wireshark, choose \"Decode As... Kafka\" if the port is not 9092.

Examples:
  kafka-conform proxy --upstream 127.0.0.1:9092
  kafka-conform proxy --upstream broker:9092 --listen 127.0.0.1:19092 --show --pcap trace.pcap
  kafka-conform proxy --upstream apache-kafka@4.4.0 --listen 9092
  kafka-conform decode @trace.pcap --format list

Exit codes: 0 no deviation; 1 at least one; 2 usage error; 3 the proxy checked no response, refused a connection, lost its \
login or its broker, or cannot listen or write its output."
)]
pub struct Args {
    /// A broker from `peers list`, or the addresses of a running one, with commas
    #[arg(long, value_name = "NAME|HOST:PORT", required_unless_present = "start", conflicts_with = "start")]
    upstream: Option<String>,
    #[command(flatten)]
    start: Start,
    /// The address to listen on; port 0 picks a free port
    #[arg(long, value_name = "[IP:]PORT", default_value = "127.0.0.1:0", value_parser = super::options::listen)]
    listen: SocketAddr,
    /// Print every message, decoded
    #[arg(long)]
    show: bool,
    /// Write all traffic to this capture file, for Wireshark or `decode`
    #[arg(long, value_name = "FILE")]
    pcap: Option<PathBuf>,
    #[command(flatten)]
    output: super::options::Output,
    #[command(flatten)]
    adapters: Adapters,
    #[command(flatten)]
    access: AccessArgs,
}

/// The maximum number of events waiting to be printed. Each may hold a frame of several megabytes.
const QUEUE: usize = 8;

/// Runs the command.
pub fn run(args: Args) -> CommandResult {
    args.output.apply();
    args.access.warn_unused(args.upstream.as_deref().is_none_or(is_address), &["--guest", "--prefix"]);
    let Side { target, started, running: _running } =
        own_or_named(&args.start, args.upstream.as_deref(), &args.access.options()?, &args.adapters)?;
    let upstream = args.upstream.as_deref().unwrap_or(OWN);
    let (address, access) = (target.addresses[0], target.access);
    let (host, port) = (target.host.unwrap_or_else(|| address.ip().to_string()), address.port());
    if !access.is_open() {
        if !args.listen.ip().is_loopback() {
            return Err(Failure::usage(
                "the proxy would lend your login to the network: give --listen a loopback address",
            ));
        }
        access.tunnel(definitions::bundled(), &host, port).map_err(|error| anyhow::anyhow!("{upstream}: {error}"))?;
    }
    let unwritable = |error: std::io::Error| anyhow::Error::new(error).context("cannot write the capture");
    args.pcap.iter().try_for_each(|path| writer::claim(path, Kind::Capture)).map_err(unwritable)?;
    interrupt::catch_interrupts()?;
    raise_file_limit();
    let (sender, events) = sync_channel(QUEUE);
    // Sending fails during shutdown, when the receiver is gone.
    let listener = Box::new(move |event| drop(sender.send(event)));
    let keeps_frames = args.show || args.pcap.is_some();
    let watch = access.security.watch.clone();
    let proxy = Proxy::start(access, definitions::bundled(), (&host, port), args.listen, keeps_frames, listener);
    let proxy = proxy.map_err(|error| anyhow::anyhow!("cannot listen on {}: {error}", args.listen))?;
    let create = |path| capture::Writer::new(writer::write(path, Kind::Capture, "")?);
    let file = args.pcap.as_deref().map(create).transpose().map_err(unwritable)?;
    output::result(&format!("{}\n", proxy.address()), || json!({ "type": "listening", "address": proxy.address() }))?;
    let mut log = Log {
        shows: args.show,
        file,
        checked: 0,
        has_response: false,
        requests: BTreeMap::new(),
        remarks: BTreeMap::new(),
    };
    let mut told = BTreeSet::new();
    while !interrupted() {
        for (address, (host, port)) in proxy.further_nodes().into_iter().filter(|(address, _)| told.insert(*address)) {
            output::tell(visible_line(&format!("{address} leads to the node {host}:{port}")));
        }
        match events.recv_timeout(Duration::from_millis(50)) {
            Ok(event) => log.take(event)?,
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => break,
        }
    }
    drop(events);
    let (refused, stopped) = (proxy.refused(), proxy.stopped_broker());
    drop(proxy);
    started.map(Broker::stop);
    output::result(&log.summary(), || json!({ "type": "summary", "checked": log.checked, "requests": log.requests }))?;
    let mut ending = Ending::default();
    ending.has_findings = log.remarks.keys().any(|(deviates, ..)| *deviates);
    if let Some(why) = watch.failed_login() {
        ending.stop(why);
    }
    if let Some((host, port)) = stopped {
        ending.stop(format!("the broker at {host}:{port} was down when a client needed it, and still is"));
    }
    let refusal =
        format!("the proxy refused {}: raise `ulimit -n`, or use several proxies", counted(refused, "connection"));
    ending.require(refused == 0, &refusal);
    ending.require(log.checked > 0, "nothing was judged: the proxy checked no message; connect a client without TLS");
    ending.require(log.has_response, "the broker answered no request");
    ending.exit_after_ctrl_c()
}

/// Logs the traffic and counts it for the summary.
struct Log {
    shows: bool,
    file: Option<capture::Writer<File>>,
    /// The number of messages that were checked.
    checked: usize,
    has_response: bool,
    /// The number of requests for each API and version.
    requests: BTreeMap<String, usize>,
    /// The count of each remark, keyed by whether it is a deviation, its subject, and its text.
    remarks: BTreeMap<(bool, String, String), usize>,
}

impl Log {
    fn take(&mut self, event: Event) -> anyhow::Result<()> {
        if let Some(file) = &mut self.file {
            event.write(file).map_err(|error| anyhow::anyhow!("cannot write the capture: {error}"))?;
        }
        let about = about(&event.what);
        if let What::Frame { by_client: true, api: Some(api), .. } = event.what
            && let Some(name) = name(api)
        {
            *self.requests.entry(name).or_default() += 1;
        }
        let is_message = matches!(event.what, What::Frame { api: Some(_), .. });
        self.checked += usize::from(is_message && event.remarks.iter().all(|remark| remark.deviates));
        self.has_response |= matches!(event.what, What::Frame { by_client: false, .. });
        output::print(&lines(&event, self.shows))?;
        for Remark { what, deviates, detail } in event.remarks {
            if output::is_json() {
                let connection = event.connection;
                output::json(
                    &json!({ "type": "remark", "connection": connection, "about": about, "what": what, "detail": detail, "deviates": deviates }),
                )?;
            }
            *self.remarks.entry((deviates, about.clone(), what)).or_default() += 1;
        }
        Ok(())
    }

    fn summary(&self) -> String {
        let mut text = format!("\n{} requests\n", self.requests.values().sum::<usize>());
        for (name, count) in &self.requests {
            text += &format!("  {count:6}  {name}\n");
        }
        for (deviates, title) in [(true, "deviations"), (false, "not read")] {
            let of_kind = self.remarks.iter().filter(|((kind, ..), _)| *kind == deviates);
            let count: usize = of_kind.clone().map(|(_, count)| count).sum();
            if count > 0 || deviates {
                text += &format!("{count} {title}\n");
            }
            for ((_, about, what), count) in of_kind {
                text += &visible_line(&format!("  {count:6}  {about}: {what}"));
                text += "\n";
            }
        }
        text
    }
}
