//! Drives a client through a case.

mod baseline;

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write as _;
use std::sync::Arc;
use std::time::{Duration, Instant};

use codec::{ApiVersion, MessageKind, Protocol, VersionRange};
use contract::Showing;
use messages::owned::{FindCoordinatorRequest, Request as _};
use serde_json::{Value as Json, json};

use self::baseline::Baselines;
use super::compare::is_failure;
use super::record::{Driven, Record};
use super::{ClientCase, Due, Operation, bootstrap, derived, names, operation_facts, operations as all_operations};
use crate::server::Server;
use crate::server::tls::AUTHORITY;
use crate::server::{Reply, Script};
use base::api;
use base::peer::{self, Answer, CLOSE, OperationSupport, Said};
use base::rows::{Reason, Verdict};
use base::timeouts::HANG_GRACE;

/// Probing stops after this many consecutive hangs. That saves the rest of the client's timeout budget for the cases.
const HUNG_IN_A_ROW: u32 = 3;

/// The factors for the timeout of a call that ends before our broker has sent the changed response. A busy machine can
/// cause that, and the client would then pass without having read the change. It would fail if the call ends before a
/// split response is whole, or before its own request.
const TIMEOUT_FACTORS: [u64; 3] = [1, 4, LONGEST_FACTOR];
const LONGEST_FACTOR: u64 = 16;

/// Sends a message (without an id) to the client's adapter and waits for the reply, up to the given timeout.
pub type Drive<'d> = &'d mut dyn FnMut(Json, Duration) -> Answer;

/// A probed client: the operations that it declares and the versions that it was found to support.
#[derive(Clone, Debug)]
pub struct Client {
    /// `name@version`.
    pub name: String,
    operations: BTreeMap<String, OperationSupport>,
    versions: Versions,
    /// The versions that were not probed because the client hung too often.
    unmet: Versions,
    /// The operations and APIs that it was seen to send.
    sends: BTreeSet<(&'static str, &'static str)>,
    pub(crate) baselines: Baselines,
    /// The deviations from Apache Kafka that it meets.
    pub(super) showing: Option<Arc<Showing>>,
}

impl Client {
    /// Probes a client that declares these `operations` in its handshake.
    ///
    /// The broker offers each version of each API that the operations call. Versions that the client does not refuse
    /// count as supported. The judge can then distinguish an unsupported version from a wrong refusal.
    pub fn meet(
        protocol: &'static Protocol,
        name: &str,
        operations: &BTreeMap<String, OperationSupport>,
        drive: Drive<'_>,
    ) -> anyhow::Result<Client> {
        check_operations(protocol, operations)?;
        let mut client = Client {
            name: name.to_owned(),
            operations: operations.clone(),
            versions: BTreeMap::new(),
            unmet: BTreeMap::new(),
            sends: BTreeSet::new(),
            baselines: Baselines::default(),
            showing: None,
        };
        let mut hung = 0;
        for called in all_operations().filter(|(operation, _)| operations.contains_key(*operation)) {
            let (operation, api) = called;
            let Some(spec) = protocol.api(api, MessageKind::Request) else { continue };
            if operation_facts(operation, api).is_some_and(|kind| kind.records) {
                client.sends.insert(called);
                continue;
            }
            // A client may use a different API for the same operation.
            let has_choice = all_operations().filter(|(other, _)| *other == operation).count() > 1;
            let (mut had, mut unasked) = (Vec::new(), Vec::new());
            for version in spec.valid_versions.iter() {
                if hung == HUNG_IN_A_ROW {
                    client.unmet.entry(called).or_default().push(version);
                    continue;
                }
                let Met { sent, refused, succeeds, hangs } = meet_version(protocol, operation, api, version, drive)?;
                hung = if hangs { hung + 1 } else { 0 };
                if sent {
                    client.sends.insert(called);
                }
                if if has_choice { sent && !refused } else { sent || !refused } {
                    had.push(version);
                }
                if succeeds && !sent {
                    unasked.push(version);
                }
            }
            // Success without a request means that the version is unsupported, provided the client sends other
            // versions.
            if client.sends.contains(&called) {
                had.retain(|version| !unasked.contains(version));
            }
            client.versions.insert(called, had);
        }
        Ok(client)
    }

    /// Whether the client calls this API for an operation.
    pub(crate) fn has(&self, operation: &'static str, api: &'static str) -> bool {
        self.sends.contains(&(operation, api))
    }

    /// Whether the client supports this version of the API.
    pub(crate) fn has_version(&self, operation: &str, api: &str, version: ApiVersion) -> bool {
        let is_it = |((of, called), versions): (&(&str, &str), &Vec<ApiVersion>)| {
            (*of, *called) == (operation, api) && versions.contains(&version)
        };
        self.versions.iter().any(is_it)
    }

    /// Returns another API to call in a derived case of a bootstrap API, if the client lacks the usual operation.
    fn substitute(&self, case: &ClientCase) -> Option<&'static str> {
        if case.baseline.is_none() || case.head.api == case.operation.api {
            return None;
        }
        if self.operations.contains_key(case.operation.name) {
            return None;
        }
        let sent = self.sends.iter().filter_map(|(name, api)| Some((operation_facts(name, api)?, *api)));
        let usable = sent.filter(|(kind, _)| kind.is_asked() && !kind.records);
        // A call for a partition depends on the leader in the changed response, so it is the last choice.
        usable.min_by_key(|(kind, _)| kind.within.is_some()).map(|(_, api)| api)
    }

    /// The result fields that the client declares. `None` means that it returns all fields.
    fn shows(&self, operation: &str) -> Option<&BTreeSet<String>> {
        self.operations.get(operation)?.shows.as_ref()
    }

    /// Returns why the client does not support a case at this version, based on its handshake and the probe.
    pub(crate) fn lacks(&self, case: &ClientCase, version: ApiVersion) -> Option<Record> {
        let operation = &case.operation;
        let Some(options) = self.operations.get(operation.name) else {
            return Some(Record::Unasked(
                Verdict::Unsupported,
                format!("the client's adapter does not offer {}", operation.name),
            ));
        };
        let fields = case.expect.shown.iter().map(String::as_str);
        let codecs = case.records.values().flatten().filter_map(|batch| batch["Codec"].as_str());
        let codecs = codecs.filter(|codec| *codec != "none");
        let needs = operation.needs().chain(case.tls.map(|_| "tls"));
        if let Some(lack) = options.lacks(operation.name, needs, fields.chain(codecs)) {
            return Some(Record::Unasked(Verdict::Unsupported, lack));
        }
        let had = has(&self.versions, operation, version) || has(&self.unmet, operation, version);
        let why = || format!("the client does not support version {version} of {}", operation.api);
        (forces(case) && !had).then(|| Record::Skipped(Verdict::Unsupported, why(), Reason::LacksVersion))
    }

    /// Returns a reason if the case needs a version that was not probed.
    fn unknown(&self, case: &ClientCase, version: ApiVersion) -> Option<String> {
        let api = case.operation.api;
        let hung =
            || format!("the client was not offered version {version} of {api}: it hung {HUNG_IN_A_ROW} times in a row");
        (forces(case) && has(&self.unmet, &case.operation, version)).then(hung)
    }
}

/// Whether the client must support the case's version of the operation's API. Cases about version negotiation
/// deliberately advertise versions that the client may lack.
fn forces(case: &ClientCase) -> bool {
    let is_alone = !case.caps.contains_key(case.operation.api) && !case.operation.facts.records;
    case.head.api == case.operation.api && is_alone
}

/// Versions by operation and API.
type Versions = BTreeMap<(&'static str, &'static str), Vec<ApiVersion>>;

fn has(versions: &Versions, operation: &Operation, version: ApiVersion) -> bool {
    versions.get(&(operation.name, operation.api)).is_some_and(|versions| versions.contains(&version))
}

/// Checks that the declared operations and fields exist. A typo would otherwise skip cases silently.
pub fn check_operations(protocol: &Protocol, operations: &BTreeMap<String, OperationSupport>) -> anyhow::Result<()> {
    check_declared(protocol, operations).map_err(|what| anyhow::anyhow!(peer::broke_protocol(&what.to_string())))
}

fn check_declared(protocol: &Protocol, operations: &BTreeMap<String, OperationSupport>) -> anyhow::Result<()> {
    for (name, declared) in operations {
        // Some operations choose their API depending on what the broker supports.
        let apis = all_operations().filter(|(operation, _)| operation == name).map(|(_, api)| api);
        let answers: Vec<_> = apis.filter_map(|api| protocol.api(api, MessageKind::Response)).collect();
        if answers.is_empty() {
            let names = names().collect::<Vec<_>>().join(", ");
            anyhow::bail!("unknown operation {name:?} in the handshake: expected one of {names}");
        }
        let of_answers = answers
            .iter()
            .flat_map(|answer| answer.fields.iter().chain(answer.structs.values().flat_map(|of| &of.fields)));
        let fields: BTreeSet<&str> =
            of_answers.chain(records::fields_of("Record").into_iter().flatten()).map(|field| &*field.name).collect();
        if let Some(shown) = declared.shows.iter().flatten().find(|shown| !fields.contains(shown.as_str())) {
            let answers: Vec<&str> = answers.iter().map(|answer| &*answer.name).collect();
            anyhow::bail!(
                "the handshake lists {shown:?} in `shows` of {name}, but it is not a field of {}",
                answers.join(" or ")
            );
        }
    }
    Ok(())
}

/// How a client behaved when it was offered only one version of an API.
struct Met {
    sent: bool,
    refused: bool,
    succeeds: bool,
    hangs: bool,
}

/// Offers a client exactly one version of an API.
fn meet_version(
    protocol: &'static Protocol,
    operation: &str,
    api: &str,
    version: ApiVersion,
    drive: Drive<'_>,
) -> std::io::Result<Met> {
    let kind = operation_facts(operation, api);
    let is_coordinated = kind.is_some_and(|kind| kind.needs_model());
    let mut caps: BTreeMap<i16, VersionRange> = BTreeMap::new();
    for name in bootstrap().chain([api]).chain(is_coordinated.then_some(FindCoordinatorRequest::API)) {
        if let Some(spec) = protocol.api(name, MessageKind::Request)
            && let Some(key) = spec.api_key
        {
            caps.insert(key.0, if name == api { VersionRange::new(version, version) } else { spec.valid_versions });
        }
    }
    let sample = kind.and_then(|kind| kind.sample.as_ref());
    let of_sample = |sample: &Json| {
        let mut result = json!({});
        if let Some(kind) = kind {
            kind.set(&mut result, "ErrorCode", &0.into());
            kind.same_by.iter().for_each(|field| kind.set(&mut result, field, &sample[field]));
        }
        result
    };
    let value =
        |facts: &api::ApiFacts| json!({ facts.results_in(): sample.map(of_sample).into_iter().collect::<Vec<_>>() });
    let reply = Reply { api: api.to_owned(), value: api::named(api).map(value), ..Reply::default() };
    let script = Script {
        caps,
        topics: vec!["t".to_owned()],
        replies: vec![reply],
        records: is_coordinated.then(Default::default),
        ..Script::default()
    };
    let broker = Server::start(protocol, script)?;
    let resources: Vec<&Json> = sample.into_iter().collect();
    let message = json!({
        "op": operation, "bootstrap": broker.address().to_string(), "resources": resources, "timeout_ms": 5000,
    });
    let answer = drive(message, Duration::from_secs(15) + HANG_GRACE);
    let refused = matches!(&answer, Answer::Line(line)
        if matches!(Said::of(line), Ok(Said::Refused(_) | Said::Unsupported(_))));
    let exchanges = broker.exchanges();
    let versions: Vec<ApiVersion> = exchanges
        .iter()
        .filter(|exchange| exchange.is_of(protocol, api))
        .filter_map(|exchange| Some(exchange.api?.1))
        .collect();
    // A client that sends a different version does not support this one. The version negotiation cases judge that.
    let refused = refused || versions.first().is_some_and(|sent| *sent != version);
    let shows_success = |line: &Json| {
        let results = line["value"].as_object().into_iter().flatten().filter_map(|(_, field)| field.as_array());
        line["value"].is_object() && !results.flatten().any(|result| is_failure(std::slice::from_ref(result)))
    };
    let succeeds = matches!(&answer, Answer::Line(line) if shows_success(line));
    Ok(Met { sent: versions.contains(&version), refused, succeeds, hangs: matches!(answer, Answer::Hung(_)) })
}

/// Writes the CA certificate to a temporary file, which is deleted on drop.
fn authority() -> std::io::Result<tempfile::NamedTempFile> {
    let mut file = tempfile::Builder::new().prefix("kafka-conform-ca").suffix(".pem").tempfile()?;
    file.write_all(AUTHORITY.as_bytes())?;
    Ok(file)
}

/// Drives a client through a case at one version. The broker is stopped before this function returns.
pub fn run(
    protocol: &'static Protocol,
    case: &ClientCase,
    version: ApiVersion,
    client: &Client,
    drive: Drive<'_>,
) -> Record {
    let substitute = client.substitute(case);
    let substituted = substitute.and_then(|api| derived::calling(protocol, case, api));
    let case = substituted.as_ref().unwrap_or(case);
    if let Some(lack) = case.calls().find_map(|call| client.lacks(&call, version)) {
        return lack;
    }
    if let Some(why) = client.unknown(case, version) {
        return Record::Unasked(Verdict::NotRun, why);
    }
    if let Some(blocked) = baseline::blocked(protocol, case, version, client, drive) {
        return blocked;
    }
    for factor in TIMEOUT_FACTORS {
        if let Some(record) = play(protocol, case, version, client, substitute, factor, drive) {
            return record;
        }
    }
    let why = "the call timed out before the suite had sent the response: run the case on a less busy machine";
    Record::Unasked(Verdict::NotRun, why.to_owned())
}

/// Whether a client that usually sends the request, and has to send it here, used up its timeout before it did.
fn timed_out_before_request(protocol: &Protocol, case: &ClientCase, first: &Driven) -> bool {
    let is_due = first.sends && !case.expect.outcome.iter().any(|due| matches!(due, Due::Refused | Due::Anything));
    let is_sent = first.exchanges.iter().any(|exchange| exchange.is_of(protocol, case.operation.api));
    is_due && !is_sent && !first.flooded && first.elapsed >= Duration::from_millis(case.operation.timeout_ms)
}

/// Makes the calls of a case, the first with `factor` times its timeout. Returns `None` if that call timed out, and had
/// a changed or split response for less than half of its time, or may only need more time to send its request.
fn play(
    protocol: &'static Protocol,
    case: &ClientCase,
    version: ApiVersion,
    client: &Client,
    substitute: Option<&str>,
    factor: u64,
    drive: Drive<'_>,
) -> Option<Record> {
    let mut script = Script { showing: client.showing.clone(), ..case.script(protocol, version) };
    // A response that is meant to come after the timeout must also come after the longer one.
    for reply in script.replies.iter_mut().filter(|reply| reply.delay_ms > case.operation.timeout_ms) {
        reply.delay_ms = reply.delay_ms.saturating_add((factor - 1) * case.operation.timeout_ms);
    }
    let broker = match Server::start(protocol, script) {
        Ok(broker) => broker,
        Err(error) => {
            return Some(Record::Unasked(Verdict::HarnessError, format!("the scripted broker did not start: {error}")));
        }
    };
    let ports: BTreeSet<u16> = broker.addresses().values().map(|address| address.port()).collect();
    // In a TLS case, the client receives the CA certificate as a file.
    let authority = case.tls.map(|_| authority()).transpose();
    let Ok(authority) = authority else {
        let why = "cannot write the CA certificate to a temporary file";
        return Some(Record::Unasked(Verdict::HarnessError, why.to_owned()));
    };
    // All operations of a case share one client object.
    const NAME: &str = "c";
    let mut driven: Vec<Driven> = Vec::new();
    let mut seen = 0;
    let mut change_due = None;
    // Another case may send its response too slowly on purpose.
    let needs_response = case.baseline.is_some() || case.expect.outcome == [Due::Answer];
    for operation in std::iter::once(&case.operation).chain(case.then.iter().map(|(operation, _)| operation)) {
        let mut message = operation.message.clone();
        if let Some(Json::String(bootstrap)) = message.get_mut("bootstrap") {
            *bootstrap = bootstrap.replace("$bootstrap", &broker.address().to_string());
        }
        if let Some(authority) = &authority {
            message.insert("tls".to_owned(), json!({ "ca": authority.path() }));
        }
        if !case.then.is_empty() {
            message.insert("client".to_owned(), NAME.into());
        }
        let mut timeout_ms = operation.timeout_ms;
        if driven.is_empty() && factor > 1 {
            timeout_ms *= factor;
            message.insert("timeout_ms".to_owned(), timeout_ms.into());
        }
        let timeout = Duration::from_millis(timeout_ms);
        let started = base::peer::time_limit::Stopwatch::start();
        let answer = drive(message.into(), 3 * timeout + HANG_GRACE);
        let elapsed = started.elapsed();
        if driven.is_empty() && needs_response && elapsed >= timeout {
            change_due = Some(Instant::now() - elapsed + timeout / 2);
        }
        let is_there = matches!(answer, Answer::Line(_));
        driven.push(Driven {
            answer,
            elapsed: elapsed.saturating_sub(Duration::from_millis(timeout_ms - operation.timeout_ms)),
            exchanges: Vec::new(),
            flooded: broker.is_flooded(),
            ports: ports.clone(),
            shows: client.shows(operation.name).cloned(),
            sends: client.sends.contains(&(operation.name, operation.api)),
            before: seen,
            last_before: None,
            substitute: substitute.map(str::to_owned),
        });
        seen = broker.exchanges().len();
        if !is_there {
            break;
        }
    }
    if !case.then.is_empty() && driven.iter().all(|driven| matches!(driven.answer, Answer::Line(_))) {
        let answer = drive(json!({ "op": CLOSE, "client": NAME }), Duration::from_secs(10) + HANG_GRACE);
        // An adapter that keeps no client need not support `close`. A crash or hang counts against the last operation.
        if !matches!(answer, Answer::Line(_))
            && let Some(last) = driven.last_mut()
        {
            last.answer = answer;
        }
    }
    let has_survived = driven.iter().all(|driven| matches!(driven.answer, Answer::Line(_)));
    if has_survived && !broker.is_flooded() && change_due.is_some_and(|due| broker.sent_change_after(due)) {
        return None;
    }
    let mut exchanges = broker.exchanges();
    for driven in driven.iter_mut().rev() {
        driven.exchanges = exchanges.split_off(driven.before.min(exchanges.len()));
        driven.last_before = exchanges.last().map(|exchange| (exchange.connection, exchange.at_ms));
    }
    if has_survived && factor < LONGEST_FACTOR && timed_out_before_request(protocol, case, &driven[0]) {
        return None;
    }
    if case.baseline.is_some() && case.replies.iter().any(Reply::has_long_string) {
        driven.iter_mut().take(1).for_each(Driven::forget_long_strings);
    }
    Some(Record::Driven(driven))
}
