//! `diff-brokers`: sends the same requests to two brokers and compares the responses.

mod sequences;

use super::access::AccessArgs;
use super::ending::{Ending, tell};
use super::select::{Select, select_cases};
use super::selection::loaded;
use super::side::{OWN, Side, is_address, own_or_named};
use super::start::Start;
use super::{Adapters, CommandResult, Failure};
use crate::catalogue::{Catalogue, Sample, Selection};
use crate::record::{self, Line};
use base::interrupt::{self, interrupted};
use base::output;
use base::rows::{Done, Level, Role, kept};
use base::secrets::Secrets;
use brokers::judge::Judge;
use brokers::message::Request;
use brokers::releases::{self, Change};
use brokers::run::lease::Lease;
use brokers::run::{LiveBroker, Options, Settings, new_run_id};
use brokers::search::difference::{Difference, Found, advertised, in_case, of_versions};
use brokers::search::pair::{Pair, persistent};
use brokers::transcript::{Facts, Transcript};
use brokers::{Case, Consent};
use codec::{ApiVersion, Protocol, VersionRange, hex};
use indicatif::ProgressBar;
use serde::Deserialize as _;
use serde_json::{Value as Json, json};
use show::text::{counted, visible};
use std::cell::{Cell, RefCell};
use std::collections::{BTreeSet, HashMap};
use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};

/// Send the same requests to two brokers and show how the responses differ.
///
/// Some requests are generated from the definitions, and the rest come from the cases. The comparison ignores the order
/// of results, and values that a broker chooses itself (ids, timestamps, addresses, human-readable messages). A
/// difference is reported only if it can be reproduced.
///
/// With --sequences, it sends generated sequences instead, which write, read, join groups and commit. It shrinks each
/// difference, and saves it as a case that expects what the first broker answered.
///
/// Either broker, or both, can be a folder written by `certify broker --record`, for example before an upgrade. The
/// comparison then covers only the recorded cases, and generates no requests.
///
/// Between two releases of Apache Kafka, differences with a known cause come last, grouped by KIP or issue.
#[derive(clap::Args)]
#[command(after_help = "Examples:
  kafka-conform diff-brokers apache-kafka@3.9.2 apache-kafka@4.4.0
  kafka-conform diff-brokers apache-kafka@4.4.0 127.0.0.1:9092 --inputs 10000 --seed 7
  kafka-conform diff-brokers apache-kafka@4.4.0 127.0.0.1:9092 --sequences 500 --allow-writes
  kafka-conform diff-brokers before after
  kafka-conform diff-brokers before 127.0.0.1:9092 --allow-writes

Exit codes: 0 no unexplained difference; 1 at least one, or a response that breaks the protocol; 2 usage error;
3 a broker did not run, or the run is incomplete.")]
pub struct Args {
    /// The first broker: a name from `peers list`, an address, or a folder written by --record
    #[arg(value_name = "NAME|HOST:PORT|DIR")]
    one: String,
    /// The second broker
    #[arg(value_name = "NAME|HOST:PORT|DIR", required_unless_present = "start", conflicts_with = "start")]
    #[arg(default_value = OWN, hide_default_value = true)]
    other: String,
    #[command(flatten)]
    start: Start,
    /// The number of requests to generate. They change nothing on a broker
    #[arg(long = "inputs", value_name = "N", default_value_t = 1000)]
    generated: u64,
    /// Send the requests of these cases, by id or glob; repeatable. Defaults to all cases
    #[arg(long, value_name = "ID|GLOB", value_parser = super::selection::case_id)]
    case: Vec<String>,
    /// Send this many generated sequences of about 30 steps, in place of single requests and cases
    #[arg(long, value_name = "N", conflicts_with_all = ["generated", "case"], value_parser = clap::value_parser!(u64).range(1..))]
    sequences: Option<u64>,
    /// The folder for the cases that --sequences finds
    #[arg(long, value_name = "DIR", default_value = "conform-cases", requires = "sequences")]
    out: PathBuf,
    /// Allow the suite to create, use and delete scratch topics and groups on brokers that it did not start
    #[arg(long)]
    allow_writes: bool,
    /// Seed for generated requests and names
    #[arg(long, value_name = "N", default_value_t = 1)]
    seed: u64,
    #[command(flatten)]
    output: super::options::Output,
    #[command(flatten)]
    adapters: Adapters,
    #[command(flatten)]
    access: AccessArgs,
}

/// Whether an argument stands for a running broker of the user.
fn is_users(name: &str) -> bool {
    name == OWN || is_address(name) && !Path::new(name).is_dir()
}

impl Args {
    fn side(&self, name: &str, options: &Options) -> Result<Side, Failure> {
        own_or_named(&self.start, (name != OWN || !self.start.is_given()).then_some(name), options, &self.adapters)
    }

    /// `is_ours` says that the suite started every live broker, so that it needs no consent to write.
    fn settings(&self, is_ours: bool) -> Settings {
        let mut consents = BTreeSet::from([Consent::Describe]);
        consents.extend((is_ours || self.allow_writes).then_some(Consent::Writes));
        // Sequences leave a broker's configs alone, but may break their batches.
        consents.extend(is_ours.then_some(if self.sequences.is_some() {
            Consent::Hostile
        } else {
            Consent::BrokerWrites
        }));
        Settings { seed: self.seed, consents, level: Level::Must }
    }
}

/// The maximum length of a printed value, in bytes.
const SHOWN: usize = 2000;
/// The maximum length of a printed value if the difference is explained.
const SHOWN_SHORT: usize = 80;

/// Runs the command.
pub fn run(args: Args) -> CommandResult {
    args.output.apply();
    let protocol = definitions::bundled();
    let select = Select { case: args.case.clone(), seed: args.seed, ..Select::default() };
    // The request generator takes strings from all cases, not only from the selected ones.
    let cases =
        loaded(Catalogue::select(&Selection { sample: Sample::Comparable, ..Selection::like(["broker/**"]) }), &[])?;
    let selected = select_cases(&cases, &[Role::Broker], &select)?;
    let folders = [&args.one, &args.other].map(Path::new);
    if args.sequences.is_some() {
        if let Some(folder) = folders.iter().find(|folder| folder.is_dir()) {
            return Err(Failure::usage(format!(
                "--sequences needs two live brokers, but {} is a folder",
                folder.display()
            )));
        }
        if let Some(address) = [&args.one, &args.other].into_iter().find(|name| is_users(name) && !args.allow_writes) {
            return Err(Failure::usage(format!(
                "sequences write to {address}: add --allow-writes, and use a test broker"
            )));
        }
    }
    args.access.warn_unused([&args.one, &args.other].iter().any(|name| is_users(name)), &[]);
    if folders.iter().any(|folder| folder.is_dir()) {
        super::options::warn_unused(![0, 1000].contains(&args.generated), "--inputs", "with a recorded run");
        return compare_with_record(&args, &cases.brokers, &selected);
    }
    interrupt::catch_interrupts()?;
    let options = args.access.options()?;
    args.sequences.into_iter().for_each(sequences::keep_files_in_memory);
    let mut sides = [args.side(&args.one, &options)?, args.side(&args.other, &options)?];
    let is_ours = sides.iter().all(|side| side.started.is_some());
    if !is_ours {
        // Scratch topic names must be the same on both brokers, but differ between runs.
        let run_id = new_run_id();
        sides.iter_mut().for_each(|side| side.target.run_id = Some(run_id.clone()));
        // Sequences do not compare names, and each broker needs a cleanup journal of its own.
        if args.sequences.is_some() {
            sides[1].target.run_id = Some(new_run_id());
        }
    }
    if sides[0].target.peer == sides[1].target.peer {
        sides.iter_mut().zip(["first", "second"]).for_each(|(side, which)| side.target.peer += &format!(" ({which})"));
    }
    let settings = args.settings(is_ours);
    let connect = |side: &Side| {
        let met = Lease::open_node(side.target.clone(), settings.clone(), &tell);
        let both_are_addresses = [&args.one, &args.other].iter().all(|name| name.contains(':'));
        met.map_err(|error| match both_are_addresses {
            true => anyhow::anyhow!(
                "{error}\nBoth brokers are reached with the same options. If they need different ones, run `certify broker \
                 --record DIR` for each, and compare the two folders."
            ),
            false => error.into(),
        })
    };
    let leases = [connect(&sides[0])?, connect(&sides[1])?];
    for (side, lease) in sides.iter_mut().zip(&leases) {
        side.target = lease.target().clone();
    }
    let brokers = leases.each_ref().map(Lease::broker);
    let names = sides.each_ref().map(|side| side.target.peer.clone());
    let names = [&*names[0], &*names[1]];
    if Pair::are_one_cluster(brokers) {
        let why = "both addresses are nodes of one cluster, so they differ in what each leads and coordinates";
        return Err(anyhow::anyhow!("nothing was compared: {why}. Compare brokers of two clusters").into());
    }

    let blanked = |text: String| brokers.iter().fold(text, |text, broker| broker.secrets().blanked_text(&text));
    let known = Known::new(names, [brokers[0].facts(), brokers[1].facts()], &blanked);
    known.tell_versions(protocol)?;
    let done = match args.sequences {
        Some(count) => sequences::run(&mut sides, &settings, count, &args.out, &known).map(Some),
        None => Ok(requests_and_cases(&args, brokers, &settings, &cases.brokers, &selected, &known)?),
    };
    let mut ending = Ending::default();
    ending.has_findings = known.unexplained.get() > 0;
    let summary = done.as_ref().ok().map(|done| known.summary(done.as_deref().unwrap_or("0 requests and cases")));
    let has_compared = matches!(done, Ok(Some(_)));
    if let Err(why) = done {
        ending.stop(format!("{why:#}"));
    }
    for lease in leases {
        ending.leave(lease)?;
    }
    ending.require(has_compared, "nothing was compared: the selected cases need --allow-writes");
    if let Some((text, json)) = summary {
        output::result(&text, || json)?;
    }
    for broker in sides.into_iter().filter_map(|side| side.started) {
        broker.stop();
    }
    ending.exit()
}

/// Compares the responses to generated requests and to the selected cases. Returns what was compared, if anything was.
fn requests_and_cases(
    args: &Args,
    brokers: [&LiveBroker; 2],
    settings: &Settings,
    cases: &[Case],
    selected: &BTreeSet<String>,
    known: &Known,
) -> std::io::Result<Option<String>> {
    let mut of_generated = BTreeSet::from([Consent::Describe]);
    if !brokers.iter().any(|broker| broker.is_external()) {
        // They may then have undefined enum values.
        of_generated.insert(Consent::Hostile);
    }
    let mut pair = Pair::new(brokers, cases, of_generated);
    let is_new = |request: &Request, difference: &Difference| !known.has(request, difference);
    let checks = cases.iter().filter(|case| case.needs().is_subset(&settings.consents) && !case.kills());
    let checks = checks.flat_map(|case| case.head.versions.iter().map(move |version| (case, version)));
    let checks: Vec<_> = checks.filter(|(case, version)| selected.contains(&case.head.id(*version))).collect();
    let bar = base::progress::counting(ProgressBar::new(args.generated + checks.len() as u64), "requests and cases");
    let goes_on = || !interrupted() && !brokers.iter().any(|broker| broker.is_gone());
    for number in (0..args.generated).take_while(|_| goes_on()) {
        let found = pair.generated(args.seed.wrapping_mul(1 << 32).wrapping_add(number), &is_new);
        bar.suspend(|| known.tell(found, None))?;
        bar.inc(1);
    }
    for (case, version) in checks.into_iter().take_while(|_| goes_on()) {
        let found = pair.case(case, version, &is_new);
        bar.suspend(|| known.tell(found, Some(&case.head.id(version))))?;
        bar.inc(1);
    }
    let done = format!("{} requests and cases", bar.position());
    bar.finish_and_clear();
    if pair.unrouted() > 0 {
        let requests = counted(pair.unrouted(), "request");
        output::tell(format_args!("not compared: {requests} that only another node of the cluster can answer"));
    }
    Ok((bar.position() > 0).then_some(done))
}

/// The differences found so far, and their known causes.
struct Known<'k> {
    names: [&'k str; 2],
    facts: [&'k Facts; 2],
    /// Redacts secrets.
    blanked: &'k dyn Fn(String) -> String,
    /// Whether the first broker is the newer one.
    newer_first: bool,
    /// The locations of the differences, in the notation of `releases.toml`.
    places: RefCell<BTreeSet<String>>,
    /// The changes between the two releases, if both are known, each with the differences that it explains.
    changes: Vec<(&'static Change, RefCell<Vec<String>>)>,
    unexplained: Cell<usize>,
}

impl<'k> Known<'k> {
    fn new(names: [&'k str; 2], facts: [&'k Facts; 2], blanked: &'k dyn Fn(String) -> String) -> Known<'k> {
        let releases = facts.map(|facts| facts.release.as_deref());
        let newer_first = matches!(releases, [Some(one), Some(other)] if releases::is_older(other, one));
        let changes = match releases {
            [Some(newer), Some(older)] if newer_first => releases::between(older, newer).collect(),
            [Some(older), Some(newer)] => releases::between(older, newer).collect(),
            _ => Vec::new(),
        };
        let changes = changes.into_iter().map(|change| (change, RefCell::default())).collect();
        Known { names, facts, blanked, newer_first, places: RefCell::default(), changes, unexplained: Cell::default() }
    }

    /// Orders a pair of per-broker values so that the older release comes first.
    fn in_order<T>(&self, mut both: [T; 2]) -> [T; 2] {
        if self.newer_first {
            both.reverse();
        }
        both
    }

    fn place(&self, asked: &str, difference: &Difference) -> String {
        place(asked, difference, self.newer_first)
    }

    fn has(&self, request: &Request, difference: &Difference) -> bool {
        self.places.borrow().contains(&self.place(&asked(request, difference), difference))
    }

    /// Returns a function that says whether a change between the releases explains a difference.
    fn explainer(&self) -> impl Fn(&Found) -> bool + Sync + use<> {
        let (changes, newer_first) = (Vec::from_iter(self.changes.iter().map(|(change, _)| *change)), self.newer_first);
        move |Found { request, difference, .. }| {
            let place = place(&asked(request, difference), difference, newer_first);
            changes.iter().any(|change| change.shows_at(&place))
        }
    }

    /// Records a difference. Returns whether it is new and unexplained.
    fn is_open(&self, asked: &str, difference: &Difference) -> bool {
        let place = self.place(asked, difference);
        if !self.places.borrow_mut().insert(place.clone()) {
            return false;
        }
        let [older, newer] = self.in_order(difference.values.each_ref().map(|value| match value {
            Some(Json::Object(_)) => "{...}".to_owned(),
            _ => kept(text_of(value.as_ref()), SHOWN_SHORT),
        }));
        let example = if place.contains(" | ") { place.clone() } else { format!("{place} {older} | {newer}") };
        let causes: Vec<_> = self.changes.iter().filter(|(change, _)| change.shows_at(&place)).collect();
        causes.iter().for_each(|(_, shown)| shown.borrow_mut().push(example.clone()));
        self.unexplained.update(|count| count + usize::from(causes.is_empty()));
        causes.is_empty()
    }

    /// Prints the new, unexplained differences. One response may contain the same difference several times.
    fn tell(&self, found: Vec<Found>, case: Option<&str>) -> std::io::Result<()> {
        let is_open = |found: &Found| self.is_open(&asked(&found.request, &found.difference), &found.difference);
        let mut open = found.into_iter().filter(is_open);
        open.try_for_each(|found| {
            let Found { request, difference, .. } = &found;
            output::result(&visible(&(self.blanked)(described(&found, self.names, case))), || {
                self.without_secrets(&json!({
                    "type": "difference", "api": request.api, "version": request.version.0, "path": difference.path,
                    "case": case, "sent": hex(&request.frame), "values": difference.values,
                }))
            })
        })
    }

    fn without_secrets(&self, json: &Json) -> Json {
        base::case::expect::map_text(json, &|text| (self.blanked)(text.to_owned()))
    }

    /// Prints one line for each API whose advertised versions differ.
    fn tell_versions(&self, protocol: &Protocol) -> std::io::Result<()> {
        let advertised = advertised(protocol, self.facts);
        if advertised.is_empty() {
            return Ok(());
        }
        let wide = advertised.iter().map(|(api, _)| api.len()).max().unwrap_or_default();
        let line = |(api, ranges): &(&str, [VersionRange; 2])| {
            let open = of_versions(*ranges).iter().filter(|difference| self.is_open(api, difference)).count();
            let mark = if open > 0 && !self.changes.is_empty() { "  unexplained" } else { "" };
            format!("  {api:wide$}  {} | {}{mark}\n", ranges[0], ranges[1])
        };
        let lines: String = advertised.iter().map(line).collect();
        output::result(&format!("advertised versions that differ, {}:\n{lines}\n", self.names.join(" | ")), || {
            let apis = advertised.iter().map(|(api, ranges)| (*api, json!(ranges.map(|range| range.to_string()))));
            json!({ "type": "versions", "apis": apis.collect::<Json>() })
        })
    }

    /// Formats each change that explains a difference, with its release, its citations and an example.
    fn causes(&self) -> String {
        let cause = |(change, shown): &(&Change, RefCell<Vec<String>>)| {
            let (release, shown) = (change.release.as_deref().unwrap_or_default(), shown.borrow());
            let example = shown.first()?;
            let places = if shown.len() > 1 { format!("{} places, such as ", shown.len()) } else { String::new() };
            Some(format!("{release:5}  {} ({})\n       {places}{example}\n", change.what, change.cite.join(", ")))
        };
        self.changes.iter().filter_map(cause).collect()
    }

    /// Returns the known causes and the number of differences, as text and as JSON.
    fn summary(&self, compared: &str) -> (String, Json) {
        let mut causes = self.causes();
        if !causes.is_empty() {
            let text = format!("explained by the release, {}:\n{causes}\n", self.in_order(self.names).join(" | "));
            causes = visible(&(self.blanked)(text)).to_string();
        }
        let (count, open) = (self.places.borrow().len(), self.unexplained.get());
        let explained = match self.changes.is_empty() {
            true => String::new(),
            false => format!(", {} of them explained", count - open),
        };
        let stopped = if interrupted() { "interrupted: " } else { "" };
        let differences = show::text::counted(count, "difference");
        let text = format!("{causes}{stopped}{differences} in the responses to {compared}{explained}\n");
        let changes = self.changes.iter().filter(|(_, shown)| !shown.borrow().is_empty());
        let change = |(change, shown): &(&Change, RefCell<Vec<String>>)| json!({ "release": change.release, "what": change.what, "cite": change.cite, "places": *shown.borrow() });
        let json = json!({
            "type": "summary", "brokers": self.names, "differences": count, "unexplained": open,
            "explained": changes.map(change).collect::<Json>(), "interrupted": interrupted(),
        });
        (text, self.without_secrets(&json))
    }
}

/// The location of a difference, in the notation of `releases.toml`.
fn place(asked: &str, difference: &Difference, newer_first: bool) -> String {
    let mut older_first = difference.clone();
    if newer_first {
        older_first.values.reverse();
    }
    format!("{asked}: {}", older_first.about())
}

/// Names the request. Includes the version if the whole response differs, because the version decides whether a broker
/// answers at all.
fn asked(request: &Request, difference: &Difference) -> String {
    match difference.path.is_empty() {
        true => format!("{} version {}", request.api, request.version),
        false => request.api.clone(),
    }
}

/// A broker run recorded with `--record`.
struct Kept {
    peer: String,
    facts: Facts,
    /// The last transcript of each case, by case id.
    said: HashMap<String, (String, Transcript)>,
}

impl Kept {
    fn read(folder: &Path) -> Result<Kept, Failure> {
        let wrong = |what: &str| Failure::usage(format!("{}: {what}", folder.display()));
        let mut files: Vec<PathBuf> = fs::read_dir(folder)?.flatten().map(|entry| entry.path()).collect();
        files.retain(|path| path.file_name().is_some_and(|name| name.to_string_lossy().starts_with("broker-")));
        let [file] = files.as_slice() else {
            return Err(wrong("expected the record of one broker: give a folder written by `certify broker --record`"));
        };
        let mut kept = Kept { peer: String::new(), facts: Facts::default(), said: HashMap::new() };
        for line in record::lines(file)? {
            // Only the last line can be truncated, which happens if the run was killed.
            match serde_json::from_str(&line?) {
                Ok(Line::Run { peer, .. }) => kept.peer = peer,
                Ok(Line::Met { facts }) => kept.facts = Facts::deserialize(facts)?,
                Ok(Line::Case(done)) => {
                    kept.said.insert(done.case, (done.sends, Transcript::deserialize(done.record)?));
                }
                Ok(Line::Peer { .. }) => {}
                Err(_) => break,
            }
        }
        Ok(kept)
    }
}

/// Compares a record with another record or with a live broker, in the cases that both have.
fn compare_with_record(args: &Args, cases: &[Case], selected: &BTreeSet<String>) -> CommandResult {
    let protocol = definitions::bundled();
    let given = [&*args.one, &*args.other];
    let [one, other] = given.map(Path::new).map(|folder| folder.is_dir().then(|| Kept::read(folder)).transpose());
    let records = [one?, other?];
    interrupt::catch_interrupts()?;
    let start = |at: usize| args.side(given[at], &args.access.options()?);
    let side = records.iter().position(Option::is_none).map(start).transpose()?;
    let open = |side: &Side| Lease::open_node(side.target.clone(), args.settings(side.started.is_some()), &tell);
    let lease = side.as_ref().map(open).transpose()?;
    let live = lease.as_ref().map(Lease::broker);
    let broker = || live.expect("a side without a record is live");
    let facts = records.each_ref().map(|kept| kept.as_ref().map_or_else(|| broker().facts(), |kept| &kept.facts));
    let names = match &records {
        [Some(one), Some(other)] if one.peer != other.peer => [&*one.peer, &*other.peer],
        _ => given,
    };
    let blanked = |text: String| live.iter().fold(text, |text, broker| broker.secrets().blanked_text(&text));
    let known = Known::new(names, facts, &blanked);
    known.tell_versions(protocol)?;
    let (secrets, mut compared) = (Secrets::of_broker(), BTreeSet::new());
    let checks = cases.iter().flat_map(|case| case.head.versions.iter().map(move |version| (case, version)));
    let told = checks.take_while(|_| !interrupted()).try_for_each(|(case, version)| {
        let id = case.head.id(version);
        // A transcript cannot be interpreted if the case's requests have changed since it was recorded.
        let has_it = |kept: &Kept| {
            kept.said.get(&id).is_some_and(|(sends, said)| *sends == case.head.sends && !said.steps.is_empty())
        };
        if !selected.contains(&id) || !records.iter().flatten().all(has_it) {
            return Ok(());
        }
        let mut compare = || {
            let [one, other] = records.each_ref().map(|kept| match kept {
                Some(kept) => kept.said[&id].1.clone(),
                None => as_recorded(broker(), case, version),
            });
            if one.steps.is_empty() || other.steps.is_empty() || interrupted() {
                return Vec::new();
            }
            compared.insert(id.clone());
            let judge =
                Judge { protocol, case, version, facts: facts[0], variables: &one.variables, secrets: &secrets };
            let mut found = in_case(&judge, [&one, &other]);
            found.retain(|found| !known.has(&found.request, &found.difference));
            found
        };
        known.tell(if live.is_some() { persistent(compare) } else { compare() }, Some(&id))
    });
    told?;
    let is_lost = live.is_some_and(|broker| broker.is_gone() || broker.given_up().is_some());
    if compared.is_empty() && !is_lost && !interrupted() {
        return Err(Failure::nothing_selected(
            "the two sides have no case in common; cases that write need --allow-writes",
        ));
    }
    let mut ending = Ending::default();
    ending.has_findings = known.unexplained.get() > 0;
    let (text, json) = known.summary(&format!("{} cases", compared.len()));
    if let Some(lease) = lease {
        ending.leave(lease)?;
    }
    if let Some(started) = side.and_then(|side| side.started) {
        started.stop();
    }
    output::result(&text, || json)?;
    ending.exit()
}

/// Runs a case if the consents allow it. The transcript is redacted like a record, so that secrets do not differ.
fn as_recorded(broker: &LiveBroker, case: &Case, version: ApiVersion) -> Transcript {
    let said = Cell::default();
    broker.judge(case, version, Some(&|done: Done| said.set(Transcript::deserialize(done.record).unwrap_or_default())));
    said.into_inner()
}

/// Formats a value for display.
fn text_of(value: Option<&Json>) -> String {
    value.map_or_else(|| "nothing".to_owned(), Json::to_string)
}

/// Formats a difference: the request, and the value that each broker returned.
fn described(found: &Found, names: [&str; 2], case: Option<&str>) -> String {
    let Found { request, difference, bytes } = found;
    let path = if difference.path.is_empty() { "the response" } else { &difference.path };
    let mut text = format!("{} version {}: {path}\n", request.api, request.version);
    // Writing to a `String` cannot fail.
    let _ = match (case, &request.body) {
        (Some(case), _) => writeln!(text, "  in {case}"),
        (None, body) => writeln!(text, "  asked {}", body.as_ref().unwrap_or(&Json::Null)),
    };
    let _ = writeln!(text, "  sent {}", hex(&request.frame));
    for (side, name) in names.into_iter().enumerate() {
        let value = kept(text_of(difference.values[side].as_ref()), SHOWN);
        let place =
            bytes[side].as_ref().map(|(start, bytes)| format!(", from byte {start}: {}", kept(hex(bytes), SHOWN)));
        let _ = writeln!(text, "  {name}: {value}{}", place.unwrap_or_default());
    }
    text + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn differences_between_known_releases_are_explained() {
        let facts = |release: Option<&str>| Facts { release: release.map(str::to_owned), ..Facts::default() };
        let [old, new, other] = [facts(Some("4.0.0")), facts(Some("4.1.0")), facts(None)];
        let config = |name: &str, values: [i64; 2]| Difference {
            path: format!("Results[ResourceName=t].Configs[Name={name}].ConfigSource"),
            values: values.map(|value| Some(json!(value))),
        };
        let error = |values: [i64; 2]| Difference {
            path: "Responses[ResourceName=].ErrorCode".to_owned(),
            values: values.map(|value| Some(json!(value))),
        };
        let blanked = |text| text;
        for (facts, [older, newer]) in [([&old, &new], [0, 1]), ([&new, &old], [1, 0])] {
            let known = Known::new(["one", "other"], facts, &blanked);
            let is_open = |api: &str, difference: Difference| known.is_open(api, &difference);
            let [source, code] = [[5, 3], [0, 40]].map(|values| [values[older], values[newer]]);
            assert!(!is_open("DescribeConfigs", config("min.insync.replicas", source)));
            assert!(!is_open("AlterConfigs", error(code)));
            // Neither an undocumented change nor the reverse of a documented one is explained.
            assert!(is_open("DescribeConfigs", config("retention.ms", source)));
            assert!(is_open("AlterConfigs", error([code[1], code[0]])));
            // Each difference is reported only once.
            assert!(!is_open("DescribeConfigs", config("retention.ms", source)));
            assert_eq!((known.places.borrow().len(), known.unexplained.get()), (4, 2));
            let example =
                "2 places, such as DescribeConfigs: Results[].Configs[Name=min.insync.replicas].ConfigSource 5 | 3\n";
            assert!(known.causes().starts_with("4.1    New clusters") && known.causes().ends_with(example));
        }
        let known = Known::new(["one", "other"], [&old, &other], &blanked);
        assert!(known.is_open("DescribeConfigs", &config("min.insync.replicas", [5, 3])) && known.causes().is_empty());
    }
}
