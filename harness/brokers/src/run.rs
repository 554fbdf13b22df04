//! Acts as a client of a real broker: runs broker cases over sockets and judges the responses.
//!
//! Each case opens its own connections, and every wait has a timeout. Names, correlation ids and ordering derive from
//! the seed and the case, so two runs differ only in timing.

mod access;
mod attempt;
mod cluster;
mod connection_rate;
pub(super) mod conversation;
mod deletion;
pub mod forecast;
mod given;
pub(super) mod health;
mod journal;
mod lag;
mod later_form;
pub mod lease;
mod leftovers;
mod load;
mod malformed;
mod node;
mod obstacle;
mod on_demand;
mod overtaking;
mod own_request;
mod owner_configs;
mod owner_records;
mod owner_setup;
mod patience;
mod placement;
mod policy;
mod prepared;
mod presence;
mod probe;
mod propagation;
mod quirks;
mod read_on;
mod repeating;
mod repeats;
mod retry;
mod scratch;
mod setting_up;
mod settings;
mod shared;
mod sharing;
mod soak;
mod sound_version;
mod staging;
mod static_join;
mod steps;
mod stray_members;
mod traces;
mod tunnel;

use std::cell::{Cell, OnceCell, Ref, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::io::ErrorKind;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{anyhow, bail, ensure};
use codec::{ApiVersion, ErrorCode, Protocol, VersionRange};
use messages::owned::{ApiVersionsRequest, Request as _, SaslHandshakeRequest};
use serde_json::{Value as Json, json};

pub use self::access::Access;
pub use self::deletion::USED_TOPICS;
use self::health::Health;
use self::node::Nodes;
use self::own_request::METADATA;
use self::quirks::Quirks;
use self::repeating::Conversed;
pub(crate) use self::repeating::Repeating;
pub use self::scratch::{new_run_id, scratch_prefix};
use self::staging::Staging;
use self::traces::Traces;
use crate::judge::Judge;
use crate::transcript::{Facts, FailedRequest, Why};
use crate::{Case, Consent, Listener, Token};
use base::api;
use base::driver::{self, Driver, Node, Route, timeout_for};
use base::interrupt::Cleanup;
use base::judge::outcome_of;
use base::peer::control::{Control, LastWords};
use base::peer::time_limit::Urgency;
use base::peer::{Broker, Login, PeerVersion};
use base::rows::{BROKER_GONE, Class, Done, Level, Op, Outcome, Verdict, with_retries};
use base::secrets::Secrets;
use base::wire::connection::Connection;
use base::wire::quota::Quota;
pub use base::wire::sasl::MECHANISMS;
pub use base::wire::tls::{Options, Pem};
use base::wire::watch::Watch;

/// The reason for skipping login cases on an external broker, which the suite did not start.
pub const NO_LOGIN: &str = "the case needs a login: add --sasl";
/// The reason for skipping authorization cases on an external broker.
pub const NO_GUEST: &str = "the case tests ACLs and needs a second user: add --guest as well as --sasl";

/// A broker to judge.
#[derive(Clone, Debug)]
pub struct Target {
    /// The addresses that the host resolves to. The first one that answers is used.
    pub addresses: Vec<SocketAddr>,
    /// The host name as the user gave it, if any. It identifies the broker within its cluster.
    pub host: Option<String>,
    /// `name@version`, for the outcomes.
    pub peer: String,
    /// The release, if the broker is known to be Apache Kafka. It selects the variants that apply.
    pub release: Option<String>,
    /// The TLS and login settings for the listener.
    pub access: Access,
    /// The broker's process id, if it runs on this machine. Used to measure its memory.
    pub pid: Option<u32>,
    /// Part of each scratch topic's name on an external broker, which may still have topics from earlier runs.
    pub run_id: Option<String>,
    /// The means to break its nodes.
    pub control: Option<Arc<dyn Control>>,
}

impl Target {
    /// Creates a target without TLS or login and with all optional fields unset.
    pub fn new(addresses: Vec<SocketAddr>, peer: impl Into<String>) -> Target {
        let (peer, access) = (peer.into(), Access::default());
        Target { addresses, host: None, peer, release: None, access, pid: None, run_id: None, control: None }
    }

    /// Returns the target for a broker that the suite started from `peer`.
    pub fn of_started(broker: &Broker, peer: &PeerVersion) -> Target {
        Target {
            release: peer.release(),
            access: broker.listeners().clone().into(),
            pid: broker.pid(),
            control: Some(broker.control()),
            ..Target::new(vec![broker.address()], peer.name())
        }
    }

    /// What its process has left, if the suite sees that and it has exited.
    pub fn last_words(&self) -> Option<LastWords> {
        self.control.as_ref()?.last_words()
    }

    /// Whether the suite started the broker, so that it has nobody's data.
    fn is_started(&self) -> bool {
        self.run_id.is_none() && self.control.is_some()
    }

    /// The start of the scratch names of one case. `case` distinguishes the cases of a run.
    pub fn scratch_prefix(&self, case: [u8; 6]) -> String {
        self.access.prefix.clone() + &scratch_prefix(self.run_id.as_deref(), case)
    }

    /// All scratch names, as a pattern for people.
    pub(crate) fn scratch_names(&self) -> String {
        format!("{}conform-*", self.access.prefix)
    }

    /// Returns the id of the run that has created a resource of this name.
    fn run_of<'n>(&self, name: &'n str) -> Option<&'n str> {
        scratch::run_of(name.strip_prefix(&self.access.prefix)?)
    }
}

/// Settings for running cases.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The seed for correlation ids and names.
    pub seed: u64,
    /// The consents that the broker's owner gave. `Consent::Describe` is always implied.
    pub consents: BTreeSet<Consent>,
    /// The lowest level whose deviations are a `fail`.
    pub level: Level,
}

/// Why a broker cannot be judged at all.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unreachable {
    what: String,
}

impl fmt::Display for Unreachable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.what)
    }
}

impl std::error::Error for Unreachable {}

/// A broker that answered ApiVersions, with the versions that it advertised.
#[derive(Debug)]
pub struct LiveBroker<'p> {
    pub(super) protocol: &'p Protocol,
    pub(super) target: Target,
    /// The target address that answered.
    pub(super) address: SocketAddr,
    pub(super) settings: Settings,
    pub(super) facts: Facts,
    /// The fault in the first ApiVersions response. If set, only cases for ApiVersions version 0 can run.
    api_versions_fault: Option<String>,
    /// The cluster's node ids, cached from the first successful Metadata response.
    nodes: OnceCell<Nodes>,
    pub(super) health: Health,
    quirks: Quirks,
    traces: Traces,
    pub(super) staging: Staging,
    /// Secrets to redact from outcomes.
    pub(super) secrets: RefCell<Secrets>,
    /// The last case that ran, and its number of consecutive reruns.
    last_case: RefCell<(String, u32)>,
    /// Whether the current requests belong to a case or to cleanup.
    urgency: Cell<Urgency>,
    /// Carries the suite's own requests.
    node: RefCell<Node>,
    /// Whether those requests keep their connection.
    shares_connection: Cell<bool>,
    /// Whether the last request that was lost got a TLS alert.
    wants_tls: Cell<bool>,
    /// Whether disruptive cases run: the suite has started the broker, or its owner allows them. No consent implies it.
    pub may_disrupt: Cell<bool>,
    /// The most scratch topics that the owner allows at one time.
    pub most_topics: Cell<Option<usize>>,
}

/// Runs every case at all its versions, in the order given, against one broker.
pub fn run(
    target: Target,
    protocol: &Protocol,
    cases: &[Case],
    settings: Settings,
) -> Result<Vec<Outcome>, Unreachable> {
    let broker = LiveBroker::connect(target, protocol, settings)?;
    let all = cases.iter().flat_map(|case| case.head.versions.iter().map(move |version| (case, version)));
    Ok(all.map(|(case, version)| broker.run_case(case, version)).collect())
}

impl<'p> LiveBroker<'p> {
    /// Connects to the first address that answers ApiVersions version 0, and reads the advertised versions.
    pub fn connect(target: Target, protocol: &'p Protocol, settings: Settings) -> Result<LiveBroker<'p>, Unreachable> {
        let mut tried = Vec::new();
        for &address in &target.addresses {
            let mut broker = LiveBroker {
                protocol,
                target: target.clone(),
                address,
                settings: settings.clone(),
                facts: Facts {
                    release: target.release.clone(),
                    port: address.port(),
                    advertised: BTreeMap::from([(ApiVersionsRequest::KEY.0, (0, 0))]),
                    listed: Json::Null,
                },
                api_versions_fault: None,
                nodes: OnceCell::new(),
                health: Health::new(target.pid),
                quirks: Quirks::default(),
                traces: Traces::default(),
                staging: Staging::default(),
                secrets: RefCell::new(Secrets::with(
                    target.access.logins().chain(target.access.guest()).map(|login| &*login.secret),
                )),
                last_case: RefCell::default(),
                urgency: Cell::new(Urgency::Case),
                node: Node::new(vec![address], target.access.security.clone(), settings.consents.clone()).into(),
                shares_connection: Cell::new(false),
                wants_tls: Cell::new(false),
                may_disrupt: Cell::new(target.is_started()),
                most_topics: Cell::new(None),
            };
            match broker.read_api_versions() {
                Ok(()) => return Ok(broker),
                Err(error) => tried.push((address, error.to_string())),
            }
        }
        let what = match tried.as_slice() {
            [(_, what)] => what.clone(),
            several => {
                several.iter().map(|(address, what)| format!("{address}: {what}")).collect::<Vec<_>>().join("; ")
            }
        };
        Err(Unreachable { what: format!("{}: {what}", target.peer) })
    }

    fn read_api_versions(&mut self) -> anyhow::Result<()> {
        let answer = match self.own(|broker| Ok(broker.ask(Route::Any, &ApiVersionsRequest::default())?)) {
            Ok(answer) => answer,
            Err(FailedRequest { what, why, .. }) if why.answers_api_versions() => {
                // This is a Kafka broker, so let the cases report the fault.
                self.api_versions_fault = Some(what);
                return Ok(());
            }
            Err(FailedRequest { what, why: Why::NoConnection(ErrorKind::PermissionDenied), .. }) => bail!(what),
            Err(FailedRequest { what, why: Why::NoConnection(_), .. }) => {
                bail!("{what}: is the broker up, and is the address correct?");
            }
            Err(FailedRequest { what, why, .. }) => {
                let hint = match why {
                    _ if self.wants_tls.get() => "",
                    Why::Closed if self.target.access.hides_who_we_are() => {
                        ": if the listener requires a client certificate, add --cert FILE and --key FILE"
                    }
                    _ => ": is this the listener of a Kafka broker?",
                };
                bail!("{what}{hint}");
            }
        };
        answer.error_code.ok().map_err(|code| anyhow!("ApiVersions version 0 returned error {code}"))?;
        let listed = answer.api_keys.iter().map(|api| (api.api_key, (api.min_version, api.max_version)));
        self.facts.advertised.extend(listed.clone());
        self.facts.listed =
            listed.map(|(key, (low, high))| json!({ "ApiKey": key, "MinVersion": low, "MaxVersion": high })).collect();
        ensure!(!self.wants_sasl(), "this listener requires a login: add --sasl MECHANISM --user NAME");
        Ok(())
    }

    /// Whether the listener requires SASL (KIP-43). Such a listener closes the connection on Metadata but handles
    /// SaslHandshake. A listener without SASL answers SaslHandshake with ILLEGAL_SASL_STATE.
    fn wants_sasl(&self) -> bool {
        if self.highest(METADATA).is_none() || !matches!(self.nodes(), Err(FailedRequest { why: Why::Closed, .. })) {
            return false;
        }
        let handshake = SaslHandshakeRequest { mechanism: "kafka-conform".to_owned() };
        let code = self.own(|broker| Ok(broker.ask(Route::Any, &handshake)?.error_code));
        matches!(code, Ok(ErrorCode::NONE | ErrorCode::UNSUPPORTED_SASL_MECHANISM))
    }

    /// Returns a client of this broker's cluster, with the same login and consents.
    pub fn driver(&self) -> Driver {
        Driver::new(vec![Node::new(
            vec![self.address],
            self.target.access.security.clone(),
            self.settings.consents.clone(),
        )])
    }

    /// What all connections to this broker have seen.
    pub fn watch(&self) -> &Watch {
        &self.target.access.security.watch
    }

    /// Does `work` as cleanup. On an external broker, Ctrl-C does not cut it short.
    pub(super) fn cleaning_up<T>(&self, work: impl FnOnce() -> T) -> T {
        let _cleanup = self.is_external().then(Cleanup::begin);
        let before = self.urgency.replace(Urgency::CleaningUp);
        let result = work();
        self.urgency.set(before);
        result
    }

    /// Opens a connection to the main address that is ready for requests.
    pub(super) fn open(&self, urgency: Urgency) -> std::io::Result<Connection> {
        self.target.access.connect(self.protocol, self.address, urgency)
    }

    /// Returns the address and access settings for a case, or the verdict and reason for skipping it.
    fn way_for(&self, case: &Case) -> Result<(SocketAddr, Access), (Verdict, String)> {
        let Some(listener) = case.listener else {
            // After a login, a handshake starts a reauthentication (KIP-368), which has other rules.
            let starts_login = api::named(&case.head.api).is_some_and(|facts| facts.login && facts.before_login);
            let access = &self.target.access;
            return Ok((self.address, if starts_login { access.with_login(None) } else { access.clone() }));
        };
        let mechanism = case.tokens().next().map(|token| &*token.mechanism);
        self.target.access.to(listener, mechanism, self.address).ok_or_else(|| match listener {
            Listener::Sasl if self.is_external() => (Verdict::NotRun, NO_LOGIN.to_owned()),
            Listener::Sasl => (Verdict::Unsupported, "the broker was started without a SASL listener".to_owned()),
            Listener::Tls => (Verdict::Unsupported, "no known listener uses TLS".to_owned()),
            Listener::Certificate | Listener::NoCertificate => {
                (Verdict::Unsupported, "no known listener requires a client certificate".to_owned())
            }
        })
    }

    /// Returns the address and access settings for the guest, or the verdict and reason for skipping the case.
    pub(super) fn way_for_guest(&self) -> Result<(SocketAddr, Access), (Verdict, String)> {
        self.target.access.of_guest(self.address).ok_or_else(|| match self.is_external() {
            true => (Verdict::NotRun, NO_GUEST.to_owned()),
            false => (Verdict::Unsupported, "the broker was started without ACLs".to_owned()),
        })
    }

    /// Returns the credentials for a token's mechanism, or the verdict and reason for skipping the case.
    fn login_for(&self, token: &Token) -> Result<&Login, (Verdict, String)> {
        let mechanism = &token.mechanism;
        self.target.access.logins().find(|login| login.mechanism == *mechanism).ok_or_else(|| {
            let verdict = if self.is_external() { Verdict::NotRun } else { Verdict::Unsupported };
            (verdict, format!("no credentials are configured for {mechanism}"))
        })
    }

    /// Whether the broker is external, meaning that the suite did not start it.
    pub fn is_external(&self) -> bool {
        self.target.run_id.is_some()
    }

    /// Names the API and the field of each change whose lack has failed the run. The next check does not wait long for them.
    pub fn expect_broken(&self, changes: BTreeSet<(String, String)>) {
        let mut propagation = self.quirks.propagation.borrow_mut();
        (propagation.broken, propagation.has_met_broken) = (changes, false.into());
    }

    /// Whether that check has needed one of them.
    pub fn has_met_broken(&self) -> bool {
        self.quirks.propagation.borrow().has_met_broken.get()
    }

    /// The number of expected responses that timed out.
    pub fn waits(&self) -> u32 {
        self.health.waits_left.borrow().count()
    }

    /// Limits the total time of all remaining cases. Waits for the broker's quotas do not count.
    pub fn limit(&self, limit: Duration) {
        self.health.waits_left.borrow_mut().limit(limit);
    }

    /// The secrets to redact from reports.
    pub fn secrets(&self) -> Ref<'_, Secrets> {
        self.secrets.borrow()
    }

    /// Returns why the suite gave up on a broker that is still up, or `None` if it has not.
    pub fn given_up(&self) -> Option<String> {
        let waited = self.quota().waited() + self.target.access.security.pace.waited();
        self.health.waits_left.borrow().at_end_without(waited)
    }

    /// Its quota on the partitions that are created and deleted.
    pub fn quota(&self) -> &Quota {
        &self.target.access.security.quota
    }

    /// Whether a case has left the broker unusable.
    pub fn is_gone(&self) -> bool {
        self.health.gone.get().is_some()
    }

    /// Why the broker can no longer be used, if a case has left it so.
    pub fn why_gone(&self) -> Option<String> {
        self.health.gone.get().cloned()
    }

    /// Like [`Self::why_gone`], as a whole sentence. If the suite can no longer log in, it does not blame the broker.
    pub(crate) fn why_lost(&self) -> Option<String> {
        let why = self.health.gone.get()?;
        Some(match self.watch().failed_login() {
            Some(login) => format!("the suite can no longer log in: {login}"),
            None => format!("{BROKER_GONE}: {why}"),
        })
    }

    /// Marks the broker as gone. The remaining cases are `not-run` for this reason.
    pub fn abandon(&self, why: &str) {
        let _ = self.health.gone.set(why.to_owned());
    }

    /// Whether the broker's memory grew too much in the last case and keeps growing without requests.
    pub fn runs_away(&self) -> bool {
        self.health.memory.has_grown().is_some() && {
            self.health.memory.watch();
            self.health.memory.grows_alone()
        }
    }

    /// The versions of an API that the broker advertises.
    pub fn advertised(&self, api: &str) -> VersionRange {
        self.facts.advertised(self.protocol, api)
    }

    /// Runs a case at one version, and retries it if the outcome may be accidental.
    pub fn run_case(&self, case: &Case, version: ApiVersion) -> Outcome {
        with_retries(&mut || self.judge(case, version, None))
    }

    /// Runs a case at one version and passes the transcript to `keep`. Also returns whether the broker is now unusable.
    pub fn judge(&self, case: &Case, version: ApiVersion, keep: Option<&dyn Fn(Done)>) -> (Outcome, bool) {
        let started = Instant::now();
        let Conversed { transcript, traffic, judgement } = Repeating::new(self, case, version).all_rounds();
        crate::run::shared::hear(&transcript, &traffic);
        if judgement.class == Some(Class::Memory) && !self.is_external() {
            // The growth could continue until the machine runs out of memory.
            let _ = self.health.gone.set(format!("it used too much memory after {}", case.head.id(version)));
        }
        let elapsed = started.elapsed();
        let lost = self.health.gone.get().is_some() || self.given_up().is_some();
        if let Some(keep) = keep {
            let secrets = self.secrets.borrow();
            let (protocol, facts, variables) = (self.protocol, &self.facts, &transcript.variables);
            let judge = Judge { protocol, case, version, facts, variables, secrets: &secrets };
            let kept = judge.record(&transcript, &traffic, &judgement);
            let (id, sends) = (case.head.id(version), case.head.sends.clone());
            keep(Done::new(&id, Op::Exchange, sends, elapsed, lost, &kept));
        }
        let subject = case.head.subject(self.protocol, version, Op::Exchange);
        let outcome = outcome_of(subject, &self.target.peer, judgement, self.settings.level, elapsed);
        let last_words = (outcome.class == Some(Class::Crash)).then(|| self.target.last_words()).flatten();
        (Outcome { log: last_words.map(LastWords::lines).unwrap_or_default(), ..outcome }, lost)
    }

    /// The TLS and login settings of its connections.
    pub fn access(&self) -> &Access {
        &self.target.access
    }

    /// The facts known about the broker before the first case.
    pub fn facts(&self) -> &Facts {
        &self.facts
    }

    /// Checks that the owner's consents cover these bytes. The error names the missing option.
    pub(super) fn permit(&self, bytes: &[u8]) -> Result<(), driver::NotSent> {
        driver::consent::permit(self.protocol, &self.settings.consents, bytes)
    }

    /// The highest version of an API that both sides support, and that is not known to have malformed responses.
    fn highest(&self, api: &str) -> Option<ApiVersion> {
        let sound = self.quirks.versions.sound(api);
        sound.or_else(|| self.facts.highest(self.protocol, api))
    }
}

#[cfg(test)]
mod tests {
    use super::conversation::CaseRun;
    use super::own_request::{API_VERSIONS, CORRELATION_OF_OUR_OWN};
    use super::*;
    use crate::fixture;
    use crate::judge::evidence::{known_secrets, masked, shows_secret};
    use crate::judge::invariants::{Early, unlisted};
    use crate::judge::mismatch::has_error;
    use crate::message::{Answer, Request, encode_json};
    use crate::transcript::Received;
    use base::case::expect::{Found, Path};
    use base::peer::time_limit::WaitsLeft;
    use base::wire::frame::{self, set_size};
    use codec::{MessageKind, header_version};
    use std::io::Write as _;
    use std::net::{Ipv4Addr, TcpListener, TcpStream};

    fn broker_cases() -> &'static [Case] {
        fixture::cases()
    }

    impl LiveBroker<'_> {
        /// The outcome of a case that is run once.
        fn outcome(&self, case: &Case, version: ApiVersion) -> Outcome {
            let judgement = Repeating::new(self, case, version).one_round().judgement;
            let subject = case.head.subject(self.protocol, version, Op::Exchange);
            outcome_of(subject, &self.target.peer, judgement, self.settings.level, Duration::ZERO)
        }
    }

    fn target(addresses: Vec<SocketAddr>) -> Target {
        Target::new(addresses, "some@1")
    }

    fn request(api: &str, version: i16) -> Request {
        Request::new(definitions::bundled(), api, ApiVersion(version), 9, &json!({})).unwrap()
    }

    fn answer(api: &str, version: i16, body: &Json) -> Vec<u8> {
        let protocol = definitions::bundled();
        let response = protocol.api(api, MessageKind::Response).unwrap();
        let mut frame = vec![0; 4];
        let header = header_version(response, ApiVersion(version));
        frame.extend(encode_json(protocol, "ResponseHeader", header, &json!({ "CorrelationId": 9 })).unwrap());
        frame.extend(encode_json(protocol, &response.name, ApiVersion(version), body).unwrap());
        set_size(&mut frame);
        frame
    }

    #[test]
    fn secrets_and_traces_of_the_machine_are_blanked_in_value_and_bytes() {
        let entry = |name: &str, value: &str, sensitive: bool| {
            let synonym = json!({ "Name": name, "Value": value, "Source": 4 });
            json!({ "Name": name, "Value": value, "IsSensitive": sensitive, "Synonyms": [synonym] })
        };
        let configs = [
            entry("password", "hunter2", true),
            entry("log.dirs", "/data/x", false),
            entry("listeners", "PLAINTEXT:41999", false),
            entry("retention.ms", "1000", false),
        ];
        for version in [1, 4] {
            let body = json!({ "Results": [{ "ResourceType": 4, "ResourceName": "1", "Configs": configs }] });
            let frame = answer("DescribeConfigs", version, &body);
            let answer = Answer::read(definitions::bundled(), &request("DescribeConfigs", version), &frame).unwrap();
            let masked = masked(&answer, Some(41999), &Secrets::of_broker());
            for path in ["Results[0].Configs[].Value", "Results[0].Configs[].Synonyms[].Value"] {
                let shown = Found::at(&Path::parse(path).unwrap(), answer.body_in(&masked));
                assert_eq!(shown.to_json(), json!(["*******", "*******", "***************", "1000"]), "{path}");
            }
            let bytes = String::from_utf8_lossy(&masked).into_owned();
            assert!(!["hunter2", "/data", "41999"].iter().any(|secret| bytes.contains(secret)), "{bytes}");
        }
    }

    #[test]
    fn passwords_that_are_not_flagged_are_found_and_blanked() {
        let cases = broker_cases();
        let case = cases.iter().find(|case| case.head.slug == "password-is-never-shown").unwrap();
        let secrets = known_secrets(&case.steps);
        assert_eq!(secrets, ["static-secret-never-shown", "conform-secret"]);
        let entry = |name: &str, value: &str, config_type: i8| json!({ "Name": name, "Value": value, "IsSensitive": false, "ConfigType": config_type });
        let configs = [
            entry("some", "a static-secret-never-shown", 2),
            entry("other.password", "hunter2", 9),
            entry("retention.ms", "1000", 5),
        ];
        let body = json!({ "Results": [{ "ResourceType": 4, "ResourceName": "1", "Configs": configs }] });
        let frame = answer("DescribeConfigs", 4, &body);
        assert!(shows_secret(&frame, &secrets) && !shows_secret(&frame, &secrets[1..]));
        let answer = Answer::read(definitions::bundled(), &request("DescribeConfigs", 4), &frame).unwrap();
        let bytes = String::from_utf8_lossy(&masked(&answer, Some(41999), &Secrets::of_broker())).into_owned();
        assert!(!bytes.contains("never-shown") && !bytes.contains("hunter2") && bytes.contains("1000"), "{bytes}");
    }

    #[test]
    fn very_many_secrets_are_blanked_in_time() {
        let entry = |index: usize| {
            let (name, value) = (format!("password.{index}"), format!("hunter{index}"));
            let synonym = json!({ "Name": name, "Value": value, "Source": 4 });
            json!({ "Name": name, "Value": value, "IsSensitive": true, "Synonyms": [synonym] })
        };
        let configs: Vec<Json> = (0..50_000).map(entry).collect();
        let body = json!({ "Results": [{ "ResourceType": 4, "ResourceName": "1", "Configs": configs }] });
        let frame = answer("DescribeConfigs", 4, &body);
        // This thread's CPU time in nanoseconds, which does not depend on the machine's load.
        let run =
            || std::fs::read_to_string("/proc/thread-self/schedstat").ok()?.split(' ').next()?.parse::<u64>().ok();
        let before = run();
        let answer = Answer::read(definitions::bundled(), &request("DescribeConfigs", 4), &frame).unwrap();
        let mut secrets = Secrets::of_broker();
        secrets.shown_in(&answer);
        let masked = masked(&answer, Some(41999), &secrets);
        let taken = run().zip(before).map(|(after, before)| Duration::from_nanos(after - before));
        assert!(taken.is_none_or(|taken| taken < Duration::from_secs(30)), "{taken:?}");
        assert!(!shows_secret(&masked, &["hunter".to_owned()]));
        assert_eq!(masked.len(), frame.len());
    }

    #[test]
    fn very_large_answers_are_cut_in_what_is_kept() {
        const APIS: usize = 100_000;
        let many = |frame: &[u8]| {
            if own(frame) {
                return honest(frame);
            }
            // Repeat the first entry.
            let mut answer = honest(frame)?;
            let api: [u8; 6] = answer[14..20].try_into().unwrap();
            answer.splice(10.., u32::try_from(APIS).unwrap().to_be_bytes().into_iter().chain(api.repeat(APIS)));
            set_size(&mut answer);
            Some(answer)
        };
        let target = target(vec![broker(many)]);
        let settings = Settings { seed: 1, consents: BTreeSet::new(), level: Level::Must };
        let broker = LiveBroker::connect(target, definitions::bundled(), settings).unwrap();
        let mut case = with_need(json!({ "ApiKeys[].ApiKey": [1] }));
        case.steps.remove(1);
        case.steps[0].needs = false;
        let outcome = broker.outcome(&case, ApiVersion(0));
        assert_eq!(outcome.verdict, Verdict::Fail, "{:?}", outcome.detail);
        let kept = serde_json::to_string(&outcome).unwrap();
        assert!(kept.len() < 100 * 1024, "{} bytes", kept.len());
        let got = outcome.got.unwrap();
        let values = got["values"]["ApiKeys[].ApiKey"].as_array().unwrap();
        assert_eq!((&values[0], values.last().unwrap()), (&json!(18), &json!("... (cut, 100000 values in all)")));
        // The size, correlation id, error code and count precede the entries.
        let frame = format!("... (cut, {} bytes in all)", APIS * 6 + 14);
        assert!(got["frame"].as_str().unwrap().ends_with(&frame));
    }

    #[test]
    fn an_absurd_list_of_apis_is_judged() {
        // Each entry counts as four values.
        const APIS: usize = 100_000;
        let many = |frame: &[u8]| {
            let mut answer = honest(frame)?;
            let api: [u8; 6] = answer[14..20].try_into().unwrap();
            answer.splice(10.., u32::try_from(APIS).unwrap().to_be_bytes().into_iter().chain(api.repeat(APIS)));
            set_size(&mut answer);
            Some(answer)
        };
        let settings = Settings { seed: 1, consents: BTreeSet::new(), level: Level::Must };
        let broker = LiveBroker::connect(target(vec![broker(many)]), definitions::bundled(), settings).unwrap();
        let run = |api: &str, slug: &str, version: i16| {
            let case = broker_cases().iter().find(|case| case.head.slug == slug && case.head.api == api).unwrap();
            broker.outcome(case, ApiVersion(version))
        };
        assert_eq!(run("ApiVersions", "each-api-once", 0).verdict, Verdict::Differs);
        let not_run = run("DescribeConfigs", "broker-all-keys", 1);
        let why = "values; the suite's limit is 300000";
        assert!(not_run.verdict == Verdict::NotRun && not_run.detail.as_ref().unwrap().contains(why), "{not_run:?}");
    }

    #[test]
    fn an_answer_that_comes_a_byte_at_a_time_has_a_deadline() {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let address = listener.local_addr().unwrap();
        std::thread::spawn(move || {
            let (mut stream, _) = listener.accept().unwrap();
            // The size prefix claims 1 MiB.
            let sizes = [0, 0x10, 0, 0].into_iter().chain(std::iter::repeat(0));
            for byte in sizes {
                std::thread::sleep(Duration::from_millis(20));
                if std::io::Write::write_all(&mut stream, &[byte]).is_err() {
                    return;
                }
            }
        });
        let mut connection = Access::default().connect(definitions::bundled(), address, Urgency::Case).unwrap();
        // On a busy machine the first byte may take a while.
        let came = [1, 10, 60].map(Duration::from_secs).into_iter().map(|timeout| connection.receive(timeout));
        let came = came.into_iter().find(|came| !matches!(came, Received::Silent));
        assert!(matches!(came, Some(Received::Unfinished)));
    }

    #[test]
    fn a_tls_handshake_that_comes_a_byte_at_a_time_has_a_deadline() {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let address = listener.local_addr().unwrap();
        std::thread::spawn(move || {
            let (mut stream, _) = listener.accept().unwrap();
            // An endless ServerHello.
            let hello = [0x16, 3, 3, 0x3f, 0xff].into_iter().chain(std::iter::repeat(2));
            for byte in hello {
                std::thread::sleep(Duration::from_millis(20));
                if std::io::Write::write_all(&mut stream, &[byte]).is_err() {
                    return;
                }
            }
        });
        let access = Access::new(Options { tls: true, ..Options::default() }, "localhost").unwrap();
        let error = access.connect(definitions::bundled(), address, Urgency::Case).err().unwrap();
        assert_eq!(error.to_string(), "the broker does not answer the TLS handshake");
    }

    #[test]
    fn a_case_that_is_run_again_has_names_of_its_own() {
        let settings = Settings { seed: 1, consents: BTreeSet::new(), level: Level::Must };
        let broker = LiveBroker::connect(target(vec![broker(honest)]), definitions::bundled(), settings).unwrap();
        let case = broker_cases().iter().find(|case| case.topic.is_some()).unwrap();
        let topic = || CaseRun::new(&broker, case, ApiVersion(1)).transcript.variables.topic();
        assert_ne!(topic(), topic());
    }

    #[test]
    fn secrets_are_blanked_in_every_form() {
        let secret = "pa\"ss\\w0rd/?";
        let body = json!({ "Results": [{ "ResourceType": 4, "ResourceName": "1", "Configs": [
            { "Name": "some.secret", "Value": secret, "IsSensitive": false },
            { "Name": "a", "Value": "604800000", "IsSensitive": false },
            { "Name": "b", "Value": "true", "IsSensitive": true },
        ] }] });
        let frame = answer("DescribeConfigs", 1, &body);
        let mut secrets = Secrets::of_broker();
        secrets.shown_in(&Answer::read(definitions::bundled(), &request("DescribeConfigs", 1), &frame).unwrap());
        // Output of `base64` for the secret with a prefix of zero, one and two bytes.
        let in_base64 = ["cGEic3NcdzByZC8/", "eHBhInNzXHcwcmQvPw==", "eHlwYSJzc1x3MHJkLz8="];
        let in_hex = codec::hex(secret.as_bytes());
        let forms = [secret, &json!(secret).to_string(), &in_hex, &in_hex.to_uppercase()];
        for form in forms.into_iter().chain(in_base64) {
            let blanked = secrets.blanked_text(&format!("because {form} is wrong"));
            assert_eq!(blanked.len(), format!("because {form} is wrong").len());
            let left = form
                .as_bytes()
                .windows(5)
                .any(|part| shows_secret(blanked.as_bytes(), &[String::from_utf8_lossy(part).into()]));
            assert!(!left, "{form}: {blanked}");
        }
        assert_eq!(secrets.blanked_text(&in_hex), "2a".repeat(secret.len()));
        assert_eq!(secrets.blanked_text("604800000 true"), "604800000 true");
    }

    #[test]
    fn a_config_has_one_value_in_force() {
        let judge = |names: &[(&str, Option<&str>)], other: &[(&str, Option<&str>)]| {
            let configs = |entries: &[(&str, Option<&str>)]| -> Json {
                entries.iter().map(|(name, value)| json!({ "Name": name, "Value": value })).collect()
            };
            let results = [configs(names), configs(other)].map(|configs| json!({ "Configs": configs }));
            let frame = answer("DescribeConfigs", 1, &json!({ "Results": results }));
            let answer = Answer::read(definitions::bundled(), &request("DescribeConfigs", 1), &frame).unwrap();
            Early::OneValue.violation(definitions::bundled(), &request("DescribeConfigs", 1), &answer).is_none()
        };
        assert!(judge(&[("a", Some("1")), ("b", Some("2"))], &[("a", Some("3"))]));
        assert!(judge(&[("a", Some("1")), ("a", Some("1"))], &[]), "`distinct` catches exact duplicates");
        assert!(!judge(&[], &[("a", Some("1")), ("b", None), ("a", Some("2"))]));
        assert!(!judge(&[("a", Some("1")), ("a", None)], &[]));
    }

    #[test]
    fn api_versions_refusal_is_read_in_version_0() {
        let frame = answer("ApiVersions", 0, &json!({ "ErrorCode": 35 }));
        let read = Answer::read(definitions::bundled(), &request("ApiVersions", 4), &frame).unwrap();
        assert_eq!((read.version, read.body().number_of("ErrorCode")), (ApiVersion(0), Some(35)));
        assert!(has_error("ApiVersions", &read, 35).is_ok() && has_error("ApiVersions", &read, 0).is_err());
    }

    #[test]
    fn error_code_of_results_needs_a_result() {
        let has_42 = |body: Json| {
            let frame = answer("AlterConfigs", 2, &body);
            let read = Answer::read(definitions::bundled(), &request("AlterConfigs", 2), &frame).unwrap();
            has_error("AlterConfigs", &read, 42).is_ok()
        };
        assert!(has_42(json!({ "Responses": [{ "ErrorCode": 42 }] })));
        assert!(!has_42(json!({ "Responses": [{ "ErrorCode": 42 }, { "ErrorCode": 0 }] })));
        assert!(!has_42(json!({ "Responses": [] })));
    }

    #[test]
    fn error_codes_and_types_are_looked_for_in_every_result() {
        let found = |api: &str, version: i16, body: Json| {
            let frame = answer(api, version, &body);
            unlisted(api, &Answer::read(definitions::bundled(), &request(api, version), &frame).unwrap())
        };
        let topic = |code: i64, index: i64| {
            let partitions = [json!({ "ErrorCode": 0 }), json!({ "ErrorCode": code, "PartitionIndex": index })];
            json!({ "ErrorCode": 42, "Name": "t", "Partitions": partitions })
        };
        let metadata = |code: i64, index: i64| json!({ "Topics": [topic(0, 0), topic(code, index)] });
        let path = "Topics[1].Partitions[1].ErrorCode".to_owned();
        assert_eq!(found("Metadata", 1, metadata(999, 0)), Some((path, 999)));
        assert_eq!(found("Metadata", 1, metadata(-1, 999)), None);
        // `TopicConfigErrorCode` is a tagged field.
        let created = json!({ "Topics": [{ "Name": "t", "TopicConfigErrorCode": -2 }] });
        assert_eq!(found("CreateTopics", 5, created), Some(("Topics[0].TopicConfigErrorCode".to_owned(), -2)));
        let described = |source: i64, other: i64| {
            let configs = [json!({ "ConfigSource": 8, "ConfigType": 9, "Synonyms": [{ "Source": other }] })];
            json!({ "Results": [{ "Configs": configs }, { "Configs": [{ "ConfigSource": source }] }] })
        };
        assert_eq!(found("DescribeConfigs", 4, described(0, 5)), None);
        let path = |place: &str| format!("Results{place}Source");
        assert_eq!(found("DescribeConfigs", 4, described(9, 5)), Some((path("[1].Configs[0].Config"), 9)));
        assert_eq!(found("DescribeConfigs", 4, described(0, -1)), Some((path("[0].Configs[0].Synonyms[0]."), -1)));
    }

    /// Returns the response to a request frame, or `None` to close the connection.
    type Reply = fn(&[u8]) -> Option<Vec<u8>>;

    /// Starts a broker that answers with `reply`. All requests are ApiVersions version 0.
    fn broker(reply: Reply) -> SocketAddr {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let address = listener.local_addr().unwrap();
        std::thread::spawn(move || {
            for mut stream in listener.incoming().flatten() {
                while let Ok(frame) = frame::read(&mut stream, 1 << 20) {
                    let Some(answer) = reply(&frame) else { break };
                    let _ = stream.write_all(&answer);
                }
            }
        });
        address
    }

    /// A correct response to ApiVersions version 0 that advertises only that API and version.
    fn honest(frame: &[u8]) -> Option<Vec<u8>> {
        let api = json!({ "ApiKey": 18, "MinVersion": 0, "MaxVersion": 0 });
        let mut answer = answer("ApiVersions", 0, &json!({ "ErrorCode": 0, "ApiKeys": [api] }));
        answer[4..8].copy_from_slice(&frame[8..12]);
        Some(answer)
    }

    fn judge(slug: &str, reply: Reply) -> Outcome {
        let cases = broker_cases();
        let case = cases.iter().find(|case| case.head.slug == slug && case.head.api == "ApiVersions").unwrap();
        judge_case(case, reply)
    }

    fn judge_case(case: &Case, reply: Reply) -> Outcome {
        let target = target(vec![broker(reply)]);
        let consents = BTreeSet::from([Consent::Describe, Consent::Hostile]);
        let settings = Settings { seed: 1, consents, level: Level::Must };
        let broker = LiveBroker::connect(target, definitions::bundled(), settings).unwrap();
        broker.outcome(case, ApiVersion(0))
    }

    /// Loads an ApiVersions case.
    fn case_of(json: &Json) -> Case {
        let text = json!({ "api": "ApiVersions", "cases": [json] }).to_string();
        crate::load(&[("some.json", &text)], definitions::bundled()).unwrap().remove(0)
    }

    fn level_of(slug: &str) -> Level {
        broker_cases().iter().find(|case| case.head.slug == slug && case.head.api == "ApiVersions").unwrap().head.level
    }

    /// A case with two steps. The first is a precondition.
    fn with_need(expect: Json) -> Case {
        let steps = json!([
            { "send": {}, "expect": expect, "needs": true },
            { "send": {}, "expect": { "ErrorCode": 0 } },
        ]);
        let case = json!({
            "id": "some-case", "versions": "0", "level": "must", "cite": ["KIP-35"],
            "requires": "A broker does what it should do.", "steps": steps,
        });
        case_of(&case)
    }

    /// Whether a request is the suite's own rather than a case's, judging by its correlation id.
    fn own(frame: &[u8]) -> bool {
        frame[8..12] == CORRELATION_OF_OUR_OWN.to_be_bytes()
    }

    #[test]
    fn the_baseline_of_memory_ends_when_the_broker_is_gone() {
        use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
        static REQUESTS: AtomicUsize = AtomicUsize::new(0);
        /// The broker closes the connection at these requests. It answers later ones, so that a failing test ends.
        const CLOSES: std::ops::Range<usize> = 10..40;
        let reply = |frame: &[u8]| honest(frame).filter(|_| !CLOSES.contains(&REQUESTS.fetch_add(1, SeqCst)));
        let settings = Settings { seed: 1, consents: BTreeSet::new(), level: Level::Must };
        let broker = LiveBroker::connect(target(vec![broker(reply)]), definitions::bundled(), settings).unwrap();
        broker.grow_anyway();
        assert!(CLOSES.contains(&REQUESTS.load(SeqCst)), "{REQUESTS:?}");
    }

    #[test]
    fn requests_share_a_connection_only_during_setup() {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let address = listener.local_addr().unwrap();
        let (sender, connections) = std::sync::mpsc::channel();
        std::thread::spawn(move || {
            for (number, mut stream) in listener.incoming().flatten().enumerate() {
                while let Ok(frame) = frame::read(&mut stream, 1 << 20) {
                    sender.send(number).unwrap();
                    stream.write_all(&honest(&frame).unwrap()).unwrap();
                }
            }
        });
        let settings = Settings { seed: 1, consents: BTreeSet::new(), level: Level::Must };
        let broker = LiveBroker::connect(target(vec![address]), definitions::bundled(), settings).unwrap();
        let ask_twice = || [(); 2].map(|()| broker.answer_to(API_VERSIONS, &json!({})).unwrap());
        broker.on_one_connection(ask_twice);
        ask_twice();
        assert_eq!(connections.try_iter().collect::<Vec<_>>(), [0, 1, 1, 2, 3]);
    }

    #[test]
    fn a_setup_request_gets_no_blame_for_the_response_before_it() {
        // After each response comes a stray frame with another correlation id.
        let stray = |frame: &[u8]| Some([honest(frame)?, honest(&[0; 12])?].concat());
        let settings = Settings { seed: 1, consents: BTreeSet::new(), level: Level::Must };
        let broker = LiveBroker::connect(target(vec![broker(stray)]), definitions::bundled(), settings).unwrap();
        let errors = broker.on_one_connection(|| [(); 2].map(|()| broker.answer_to(API_VERSIONS, &json!({})).err()));
        assert_eq!(errors, [None, None]);
    }

    #[test]
    fn a_crash_is_not_the_close_that_a_case_expects() {
        use std::sync::atomic::{AtomicBool, Ordering};
        static DEAD: AtomicBool = AtomicBool::new(false);
        let case = case_of(&json!({
            "id": "some-case", "versions": "0", "level": "must", "cite": ["KIP-35"],
            "requires": "A broker closes the connection.", "steps": [{ "send": {}, "expect": "closed" }],
        }));
        assert_eq!(judge_case(&case, |frame| honest(frame).filter(|_| own(frame))).verdict, Verdict::Pass);
        let dies =
            |frame: &[u8]| honest(frame).filter(|_| !DEAD.fetch_or(!own(frame), Ordering::Relaxed) && own(frame));
        assert_eq!(judge_case(&case, dies).verdict, Verdict::Fail);
    }

    #[test]
    fn a_login_starts_with_api_versions() {
        let login =
            Login { mechanism: "PLAIN".into(), user: "user".into(), secret: "a-password".into(), ..Login::default() };
        let access = Access::new(Options { login: Some(login), ..Options::default() }, "localhost").unwrap();
        let error =
            |reply| access.connect(definitions::bundled(), broker(reply), Urgency::Case).unwrap_err().to_string();
        assert!(error(|_| None).contains("closed the connection on ApiVersions"));
        assert!(
            error(|frame| honest(frame).filter(|_| frame[5] == 18)).contains("closed the connection on SaslHandshake")
        );
    }

    #[test]
    fn honest_broker_passes() {
        let outcome = judge("answered", honest);
        assert_eq!((outcome.verdict, outcome.sent), (Verdict::Pass, None));
    }

    #[test]
    fn faults_are_classed() {
        let wrong_id = |frame: &[u8]| {
            let mut answer = honest(frame)?;
            answer[7] ^= u8::from(!own(frame));
            Some(answer)
        };
        let hangs_up = |frame: &[u8]| if own(frame) { honest(frame) } else { None };
        let wrong_code = |frame: &[u8]| {
            let mut answer = honest(frame)?;
            answer[9] = if own(frame) { 0 } else { 42 };
            Some(answer)
        };
        let left_over = |frame: &[u8]| {
            let mut answer = honest(frame)?;
            if !own(frame) {
                answer.push(0);
                set_size(&mut answer);
            }
            Some(answer)
        };
        let cut_short = |frame: &[u8]| {
            let mut answer = honest(frame)?;
            if !own(frame) {
                answer.pop();
                set_size(&mut answer);
            }
            Some(answer)
        };
        let twice = |frame: &[u8]| {
            let answer = honest(frame)?;
            Some(if own(frame) { answer } else { [answer.clone(), answer].concat() })
        };
        let faults: [(Reply, Class); 6] = [
            (twice, Class::WrongAnswer),
            (wrong_id, Class::WrongAnswer),
            (hangs_up, Class::Closed),
            (wrong_code, Class::WrongAnswer),
            (left_over, Class::WrongBytes),
            (cut_short, Class::WrongBytes),
        ];
        for (reply, class) in faults {
            let outcome = judge("answered", reply);
            assert_eq!((outcome.verdict, outcome.class), (Verdict::Fail, Some(class)), "{outcome:?}");
            assert!(outcome.sent.is_some() && outcome.want.is_some() && outcome.got.is_some(), "{outcome:?}");
        }
    }

    /// The correct response, with `change` applied if the request comes from a case.
    fn changed(frame: &[u8], change: fn(&mut Vec<u8>)) -> Option<Vec<u8>> {
        let mut answer = honest(frame)?;
        if !own(frame) {
            change(&mut answer);
        }
        Some(answer)
    }

    #[test]
    fn breaches_of_the_protocol_fail_whatever_the_level() {
        let faults: [(Reply, Class); 10] = [
            (|frame| changed(frame, |answer| answer[7] ^= 1), Class::WrongAnswer),
            (|frame| changed(frame, |answer| *answer = answer.repeat(2)), Class::WrongAnswer),
            (|frame| own(frame).then(|| honest(frame))?, Class::Closed),
            // A missing byte, a trailing byte, and a count that exceeds the remaining bytes.
            (|frame| changed(frame, |answer| resize(answer, -1)), Class::WrongBytes),
            (|frame| changed(frame, |answer| resize(answer, 1)), Class::WrongBytes),
            (|frame| changed(frame, |answer| answer[10] = 0x7f), Class::WrongBytes),
            // A size that is negative, above the limit, larger than the frame, or truncated.
            (|frame| changed(frame, |answer| answer[0] = 0xff), Class::WrongBytes),
            (|frame| changed(frame, |answer| answer[0] = 0x02), Class::WrongBytes),
            (|frame| changed(frame, |answer| answer[3] += 1), Class::NoAnswer),
            (|frame| changed(frame, |answer| answer.truncate(2)), Class::NoAnswer),
        ];
        assert_eq!(level_of("each-api-once"), Level::Should);
        assert_eq!(judge("each-api-once", honest).verdict, Verdict::Pass);
        for (number, (reply, class)) in faults.into_iter().enumerate() {
            let outcome = judge("each-api-once", reply);
            let found = (outcome.level, outcome.verdict, outcome.class);
            assert_eq!(found, (Level::Must, Verdict::Fail, Some(class)), "{number}: {outcome:?}");
        }
    }

    fn resize(frame: &mut Vec<u8>, by: isize) {
        frame.resize(frame.len().checked_add_signed(by).unwrap(), 0);
        set_size(frame);
    }

    #[test]
    fn other_deviations_fail_by_the_level_of_the_case() {
        let differs: [(&str, Reply, Class); 4] = [
            ("each-api-once", |frame| changed(frame, |answer| answer[9] = 42), Class::WrongAnswer),
            // These requests have no valid header, so the protocol does not constrain the response.
            (
                "unknown-api-key",
                |frame| changed(frame, |answer| *answer = b"HTTP/1.1 400 Bad Request".to_vec()),
                Class::WrongBytes,
            ),
            ("header-without-client-id", |frame| changed(frame, |answer| answer[7] ^= 1), Class::TooLenient),
            ("header-without-client-id", |frame| changed(frame, |answer| resize(answer, -1)), Class::TooLenient),
        ];
        for (number, (slug, reply, class)) in differs.into_iter().enumerate() {
            let outcome = judge(slug, reply);
            assert_eq!((outcome.verdict, outcome.class), (Verdict::Differs, Some(class)), "{number}: {outcome:?}");
            assert_eq!(outcome.level, level_of(slug));
        }
    }

    #[test]
    fn an_api_that_is_listed_twice_fails_where_its_ranges_are_two() {
        // Lists AlterConfigs twice, with these highest versions.
        fn listing(frame: &[u8], highest: [u8; 2]) -> Option<Vec<u8>> {
            let mut answer = honest(frame)?;
            if !own(frame) {
                let entry = |highest: u8| [0, 33, 0, 0, 0, highest];
                answer[13] = 3;
                answer.extend(highest.map(entry).concat());
                set_size(&mut answer);
            }
            Some(answer)
        }
        let judge = |slug: &str, reply: Reply| {
            let outcome = judge(slug, reply);
            (outcome.level, outcome.verdict, outcome.class)
        };
        let same: Reply = |frame| listing(frame, [0, 0]);
        assert_eq!(judge("each-api-once", same), (Level::Should, Verdict::Differs, Some(Class::WrongAnswer)));
        assert_eq!(judge("answered", same), (Level::Must, Verdict::Pass, None));
        let fail = (Level::Must, Verdict::Fail, Some(Class::WrongValue));
        let others: [Reply; 2] = [|frame| listing(frame, [0, 1]), |frame| listing(frame, [1, 0])];
        for other in others {
            assert_eq!(judge("ranges-are-in-order", other), fail);
            assert_eq!(judge("answered", other), fail);
        }
    }

    #[test]
    fn a_variant_that_follows_another_applies_only_after_it() {
        let verdict = |first_code: i16| {
            let step = |code: i16| json!({ "send": {}, "expect": { "ErrorCode": code } });
            let case = case_of(&json!({
                "id": "some-case", "versions": "0", "level": "must", "cite": ["KIP-35"],
                "requires": "A broker does what it should do.", "steps": [step(first_code), step(1)],
                "variants": [
                    { "step": 0, "expect": { "ErrorCode": 0 }, "note": "The first." },
                    { "follows": true, "expect": { "ErrorCode": 0 }, "note": "The second." },
                ],
            }));
            judge_case(&case, honest).verdict
        };
        assert_eq!([verdict(1), verdict(0)], [Verdict::Variant, Verdict::Fail]);
    }

    #[test]
    fn error_codes_that_the_guide_does_not_list_differ_whatever_the_level() {
        let case = |level: &str, steps: Json| {
            case_of(&json!({
                "id": "some-case", "versions": "0", "level": level, "cite": ["KIP-35"],
                "requires": "A broker does what it should do.", "steps": steps,
                "variants": [{ "step": 0, "expect": { "ErrorCode": { "one_of": [1, 138] } }, "note": "Another code." }],
            }))
        };
        fn answering(frame: &[u8], code: i16) -> Option<Vec<u8>> {
            let mut answer = honest(frame)?;
            if !own(frame) {
                answer[8..10].copy_from_slice(&code.to_be_bytes());
            }
            Some(answer)
        }
        let judge = |level: &str, expect: &Json, reply: Reply| {
            let outcome = judge_case(&case(level, json!([{ "send": {}, "expect": expect }])), reply);
            (outcome.level, outcome.verdict, outcome.class)
        };
        let pass = |level| (level, Verdict::Pass, None);
        let differs = (Level::Should, Verdict::Differs, Some(Class::WrongAnswer));
        // The case expects any error, or ignores the error code.
        for indifferent in [json!({ "ErrorCode": { "not": 0 } }), json!({})] {
            assert_eq!(judge("must", &indifferent, |frame| answering(frame, -1)), pass(Level::Must));
            assert_eq!(judge("must", &indifferent, |frame| answering(frame, 136)), pass(Level::Must));
            assert_eq!(judge("must", &indifferent, |frame| answering(frame, 999)), differs);
            assert_eq!(judge("observed", &indifferent, |frame| answering(frame, -2)), differs);
        }
        // The case expects a different code.
        let fail = (Level::Must, Verdict::Fail, Some(Class::WrongAnswer));
        assert_eq!(judge("must", &json!(42), |frame| answering(frame, 999)), fail);
        // A client discards the values beside a fatal error.
        assert_eq!(judge("must", &json!({ "ApiKeys[].ApiKey": [18] }), |frame| answering(frame, -1)), fail);
        assert_eq!(judge("must", &json!(0), |frame| answering(frame, 999)), fail);
        // A variant may expect an unlisted code that a newer release defines.
        assert_eq!(judge("must", &json!(42), |frame| answering(frame, 138)), differs);
        assert_eq!(judge("must", &json!(42), |frame| answering(frame, 1)).1, Verdict::Variant);
        // A worse deviation in a later step is still found.
        let steps = json!([
            { "send": {}, "expect": { "ErrorCode": { "not": 0 } } }, { "send": {}, "expect": { "ErrorCode": 0 } },
        ]);
        let outcome = judge_case(&case("must", steps), |frame| answering(frame, 999));
        assert_eq!((outcome.level, outcome.verdict), (Level::Must, Verdict::Fail), "{outcome:?}");
        let outcome =
            judge_case(&case("must", json!([{ "send": {}, "expect": { "ErrorCode": { "not": 0 } } }])), |frame| {
                answering(frame, 999)
            });
        assert_eq!(outcome.at.unwrap().path, "ErrorCode");
        let what = "ErrorCode is 999, which is not an error code in the protocol guide";
        assert_eq!(outcome.detail.as_deref(), Some(what));
        assert!(outcome.got.unwrap()["frame"].is_string());
    }

    #[test]
    fn an_answer_to_a_malformed_body_is_held_to_the_protocol_too() {
        let case = json!({
            "id": "some-case", "versions": "0", "level": "observed", "consent": "hostile", "cite": ["KIP-35"],
            "requires": "A broker closes the connection.",
            "steps": [{ "send": {}, "append": "00", "expect": "closed" }],
        });
        let judge = |reply: Reply| {
            let outcome = judge_case(&case_of(&case), reply);
            (outcome.level, outcome.verdict, outcome.class.unwrap())
        };
        assert_eq!(judge(honest), (Level::Observed, Verdict::Differs, Class::TooLenient));
        let breach = |class| (Level::Must, Verdict::Fail, class);
        assert_eq!(judge(|frame| changed(frame, |answer| answer[7] ^= 1)), breach(Class::WrongAnswer));
        assert_eq!(judge(|frame| changed(frame, |answer| resize(answer, -1))), breach(Class::WrongBytes));
    }

    #[test]
    fn only_a_well_formed_answer_removes_a_precondition() {
        let judge = |expect: Json, reply: Reply| {
            let target = target(vec![broker(reply)]);
            let settings = Settings { seed: 1, consents: BTreeSet::new(), level: Level::Must };
            let broker = LiveBroker::connect(target, definitions::bundled(), settings).unwrap();
            let found = Repeating::new(&broker, &with_need(expect), ApiVersion(0)).one_round().judgement;
            (found.verdict, found.level)
        };
        let hangs_up = |frame: &[u8]| if own(frame) { honest(frame) } else { None };
        assert_eq!(judge(json!({ "ErrorCode": 0 }), honest), (Verdict::Pass, None));
        assert_eq!(judge(json!({ "ErrorCode": 1 }), honest), (Verdict::Fail, Some(Level::Observed)));
        assert_eq!(judge(json!({ "ErrorCode": 1 }), hangs_up), (Verdict::Fail, Some(Level::Must)));
    }

    #[test]
    fn a_broker_that_lets_too_many_deadlines_pass_is_given_up() {
        let silent = |frame: &[u8]| Some(if own(frame) { honest(frame)? } else { Vec::new() });
        let target = target(vec![broker(silent)]);
        let consents = BTreeSet::from([Consent::Describe, Consent::Hostile]);
        let settings = Settings { seed: 1, consents, level: Level::Must };
        let broker = LiveBroker::connect(target, definitions::bundled(), settings).unwrap();
        for _ in 1..WaitsLeft::WAITS {
            broker.health.waits_left.borrow_mut().passed(WaitsLeft::WAIT);
        }
        let run = |slug: &str| {
            let case =
                broker_cases().iter().find(|case| case.head.slug == slug && case.head.api == "ApiVersions").unwrap();
            let outcome = broker.outcome(case, ApiVersion(0));
            (outcome.verdict, outcome.class, outcome.detail.unwrap_or_default())
        };
        // A timeout does not count if no response is expected.
        assert_eq!(run("header-without-client-id").1, Some(Class::NoAnswer));
        assert_eq!((run("answered").1, broker.waits()), (Some(Class::NoAnswer), WaitsLeft::WAITS));
        let why = format!("given up after {} timeouts", WaitsLeft::WAITS);
        assert_eq!(run("answered"), (Verdict::NotRun, None, why.clone()));
        assert_eq!(broker.given_up(), Some(why));
    }

    #[test]
    fn secret_that_is_shown_fails_whatever_the_level() {
        let leaks = |frame: &[u8]| {
            let mut answer = honest(frame)?;
            if !own(frame) {
                answer.extend_from_slice(b"static-secret-never-shown");
                set_size(&mut answer);
            }
            Some(answer)
        };
        let outcome = judge("ranges-hold-the-config-apis", leaks);
        assert_eq!(level_of("ranges-hold-the-config-apis"), Level::Observed);
        let found = (outcome.level, outcome.verdict, outcome.class);
        assert_eq!(found, (Level::Must, Verdict::Fail, Some(Class::WrongValue)), "{outcome:?}");
    }

    #[test]
    fn what_is_not_advertised_is_unsupported() {
        let target = target(vec![broker(honest)]);
        let settings = Settings { seed: 1, consents: BTreeSet::new(), level: Level::Must };
        let outcomes = run(target, definitions::bundled(), broker_cases(), settings).unwrap();
        let verdict = |case: &str| outcomes.iter().find(|outcome| outcome.case == case).unwrap().verdict;
        assert_eq!(verdict("broker/alter-configs/v2/alter-then-describe"), Verdict::Unsupported);
        assert_eq!(verdict("broker/api-versions/v0/frame-size-zero"), Verdict::NotRun);
        assert_eq!(verdict("broker/api-versions/v0/answered"), Verdict::Pass);
        assert!(!outcomes.iter().any(|outcome| outcome.verdict == Verdict::HarnessError));
    }

    /// Returns an address that nothing listens on: the client end of a connection. The sockets keep the port reserved.
    fn nobody() -> (SocketAddr, (TcpListener, TcpStream)) {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let taken = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        (taken.local_addr().unwrap(), (listener, taken))
    }

    #[test]
    fn nobody_listening_is_unreachable() {
        let (address, _taken) = nobody();
        let target = target(vec![address]);
        let settings = Settings { seed: 1, consents: BTreeSet::new(), level: Level::Must };
        let error = LiveBroker::connect(target, definitions::bundled(), settings).unwrap_err();
        let says = "some@1: no connection: connection refused: is the broker up, and is the address correct?";
        assert_eq!(error.to_string(), says);
    }

    #[test]
    fn the_first_address_that_answers_is_taken() {
        let (closed, _taken) = nobody();
        let settings = || Settings { seed: 1, consents: BTreeSet::new(), level: Level::Must };
        let connect = |addresses| LiveBroker::connect(target(addresses), definitions::bundled(), settings());
        let (other, right) = (broker(|_| None), broker(honest));
        let found = connect(vec![closed, other, right]).unwrap();
        assert_eq!(found.address, right);
        assert_eq!(found.outcome(&with_need(json!({ "ErrorCode": 0 })), ApiVersion(0)).verdict, Verdict::Pass);
        let error = connect(vec![closed, other]).unwrap_err().to_string();
        assert!(
            error.contains(&format!("{closed}: no connection")) && error.contains(&format!("{other}: ApiVersions")),
            "{error}"
        );
    }
}
