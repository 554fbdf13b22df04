//! A peer as a separate process: its manifest, build, start and JSON-lines protocol. If a peer crashes, hangs, floods
//! the suite or exhausts memory, the result is an [`Answer`], never a failure of the suite.

mod adapter_check;
pub mod broker;
mod build;
pub mod control;
mod embedded;
mod known;
mod known_list;
mod line;
mod manifest;
pub mod process;
mod releases;
pub mod session;
pub mod time_limit;
mod tools;

pub use crate::output::cut;
pub use crate::wire::sasl::{Login, Renew};
pub use adapter_check::{check_adapter, without_definition};
pub use broker::{Broker, Listeners, StartCommand};
pub use embedded::cache;
pub use known::mark_entries;
pub use known::{Known, Proof, cause_of, known_failure, known_of, mark_known, withhold};
pub use known::{
    entries,
    gaps::{Gap, fail_unlisted_gaps},
    is_breach, is_severe, is_withheld, public_class, withhold_all, withhold_breaches,
};
pub use line::{LINE_LIMIT, Said, VALUES_LIMIT, longest_line};
pub use manifest::Application;
pub use manifest::{Manifest, PeerVersion, checkout, manifests};
pub use releases::LATEST;

use crate::interrupt::interrupted;
use crate::output;
use crate::peer::process::Guarded;
use crate::peer::time_limit::WaitsLeft;
use crate::rows::Role;
use crate::secrets::Secrets;
use anyhow::{Context as _, anyhow, bail};
use codec::VersionRange;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Value as Json, json};
use show::text::visible_line;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{BufRead, BufReader, Read, Write};
use std::path::PathBuf;
use std::process::Command;
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::sync::{PoisonError, RwLock};
use std::time::{Duration, Instant};

/// Every peer that has a manifest, at each version and in each role. See [`manifests`] for `outside`.
pub fn in_roles(outside: &[PathBuf]) -> anyhow::Result<Vec<(Role, PeerVersion)>> {
    Ok(roles_of(&manifests(outside)?))
}

/// Each of these peers at each version and in each role.
pub fn roles_of(manifests: &[std::sync::Arc<Manifest>]) -> Vec<(Role, PeerVersion)> {
    let mut all = Vec::new();
    for manifest in manifests {
        for version in &manifest.versions {
            let peer = PeerVersion { manifest: manifest.clone(), version: version.clone() };
            all.extend(manifest.role.iter().map(|&role| (role, peer.clone())));
        }
    }
    all
}

/// Each version of each peer that is an application.
pub fn applications(outside: &[PathBuf]) -> anyhow::Result<Vec<PeerVersion>> {
    let mut all = Vec::new();
    for manifest in manifests(outside)?.into_iter().filter(|manifest| manifest.application.is_some()) {
        all.extend(
            manifest
                .versions
                .iter()
                .map(|version| PeerVersion { manifest: manifest.clone(), version: version.clone() }),
        );
    }
    Ok(all)
}

/// The handshake timeout. It allows for a JVM on a busy machine.
const START_DEADLINE: Duration = Duration::from_secs(60);
/// After this time, the suite prints that it is waiting for the handshake.
const START_EXPECTED: Duration = Duration::from_secs(5);
/// The likely cause when a new adapter does not reply.
const FLUSH_HINT: &str = "does it flush standard output after each line?";
/// How long to wait for a peer to exit by itself.
const STOP_DEADLINE: Duration = Duration::from_secs(5);
/// How often a wait for a peer checks for an interrupt.
const WATCH: Duration = Duration::from_millis(50);
/// The maximum length of a peer's name, version or language, in bytes.
const NAME_LIMIT: usize = 200;
/// The reason given for requests that an interrupt cancels.
const INTERRUPTED: &str = "the run was interrupted";
/// Held shared during a normal wait for a reply, and exclusively during the extra wait after a timeout. It has the sum of
/// all extra waits.
static ALONE: RwLock<Duration> = RwLock::new(Duration::ZERO);
/// The maximum number of unsolicited lines before a reply, including blank lines.
const STRAYS: usize = 100;

/// Whether requests are held back for the extra wait after a timeout. Cores are then idle only for that reason.
pub fn is_holding_back() -> bool {
    ALONE.try_read().is_err()
}

/// A command and its environment.
#[derive(Clone, Debug)]
pub struct Launch {
    /// Program and arguments.
    pub command: Vec<String>,
    /// Additional environment variables.
    pub env: BTreeMap<String, String>,
    /// The command's own limit on virtual memory in bytes, if any. A crash at this limit has the class `memory`.
    pub reserves: Option<u64>,
    /// The maximum length of an output line, in bytes.
    pub longest_line: usize,
}

/// An adapter's reply to `start`, which describes the peer.
#[derive(Clone, Debug, Deserialize)]
pub struct Handshake {
    /// Protocol number.
    pub protocol: u32,
    /// Its name.
    pub peer: String,
    /// Its version.
    pub version: String,
    /// Its language.
    #[serde(default)]
    pub language: String,
    /// The versions that it decodes and encodes, by message.
    #[serde(default)]
    pub supports: BTreeMap<String, Supported>,
    /// The operations that it supports as a client.
    #[serde(default)]
    pub operations: BTreeMap<String, OperationSupport>,
    /// Whether the adapter uses internals of the library.
    #[serde(default)]
    pub internal: bool,
}

/// The supported versions of one message. An omitted range is [`VersionRange::NONE`]. A malformed range is an error, so
/// that a typo does not make versions `unsupported`.
#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Supported {
    /// The versions that the peer decodes.
    #[serde(default = "no_version", deserialize_with = "range")]
    pub decode: VersionRange,
    /// The versions that the peer encodes.
    #[serde(default = "no_version", deserialize_with = "range")]
    pub encode: VersionRange,
}

fn no_version() -> VersionRange {
    VersionRange::NONE
}

fn range<'de, D: Deserializer<'de>>(deserializer: D) -> Result<VersionRange, D::Error> {
    let text = Option::<String>::deserialize(deserializer)?;
    text.map_or(Ok(VersionRange::NONE), |text| text.parse().map_err(D::Error::custom))
}

/// The operation that closes a client which an adapter keeps between operations.
pub const CLOSE: &str = "close";

/// Every option that an adapter may declare for an operation.
pub const OPTIONS: [&str; 18] = [
    "plain",
    "scram-sha-256",
    "scram-sha-512",
    "tls",
    "keys",
    "synonyms",
    "documentation",
    "validate_only",
    "gzip",
    "snappy",
    "lz4",
    "zstd",
    "idempotent",
    "transactional",
    "headers",
    "timestamps",
    "read_committed",
    "group",
];

/// The options and result fields of a client operation. Unknown keys are errors, so that a typo does not skip cases.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(try_from = "BTreeMap<String, Json>")]
pub struct OperationSupport {
    /// The result fields that the client exposes. `None` means all.
    pub shows: Option<BTreeSet<String>>,
    /// Whether the client supports each option, by its name in the adapter protocol.
    pub options: BTreeMap<String, bool>,
}

impl TryFrom<BTreeMap<String, Json>> for OperationSupport {
    type Error = String;

    fn try_from(declared: BTreeMap<String, Json>) -> Result<OperationSupport, String> {
        let mut support = OperationSupport::default();
        for (name, value) in declared {
            if name == "shows" {
                support.shows = serde_json::from_value(value).map_err(|error| format!("shows: {error}"))?;
            } else {
                if !OPTIONS.contains(&name.as_str()) {
                    return Err(format!("{name}: unknown field, expected shows, {}", OPTIONS.join(", ")));
                }
                let has = value.as_bool().ok_or_else(|| format!("{name}: {value} is neither true nor false"))?;
                support.options.insert(name, has);
            }
        }
        Ok(support)
    }
}

impl OperationSupport {
    /// Describes a feature that `operation` lacks, if any: an option, a result field or a compression codec.
    pub fn lacks<'n>(
        &self,
        operation: &str,
        mut options: impl Iterator<Item = &'n str>,
        mut needed: impl Iterator<Item = &'n str>,
    ) -> Option<String> {
        // A client reads every compression codec unless it declares otherwise.
        let is_missing = |name: &&str| match self.options.get(*name) {
            Some(reads) => !reads,
            None => !OPTIONS.contains(name) && self.shows.as_ref().is_some_and(|shows| !shows.contains(*name)),
        };
        let shown = needed.find(is_missing).map(|name| {
            let verb = if OPTIONS.contains(&name) { "read" } else { "show" };
            format!("the client's {operation} does not {verb} {name}")
        });
        let has = |option: &&str| self.options.get(*option) == Some(&true);
        shown.or_else(|| {
            let option = options.find(|option| !has(option))?;
            Some(format!("the client's {operation} has no option {option}"))
        })
    }
}

impl Handshake {
    /// Parses the reply to `start`. An error names the invalid member.
    pub fn read(answer: Json) -> anyhow::Result<Handshake> {
        let mut handshake: Handshake =
            serde_path_to_error::deserialize(answer).map_err(|error| anyhow!("invalid handshake: {error}"))?;
        for name in [&mut handshake.peer, &mut handshake.version, &mut handshake.language] {
            *name = Secrets::of_environment().blanked_text(name);
        }
        anyhow::ensure!(handshake.protocol == 1, "the adapter speaks protocol {}, not 1", handshake.protocol);
        let members = [("peer", &handshake.peer), ("version", &handshake.version), ("language", &handshake.language)];
        for (what, text) in members {
            check_name(text).map_err(|why| anyhow!("the handshake's {what} {why}"))?;
        }
        Ok(handshake)
    }

    /// Versions of a message that it decodes or encodes.
    pub fn range(&self, message: &str, encode: bool) -> VersionRange {
        let supported = self.supports.get(message);
        supported.map_or(VersionRange::NONE, |supported| if encode { supported.encode } else { supported.decode })
    }
}

/// Validates the name, version or language of a peer. These appear in outcomes, pages and commands.
pub fn check_name(text: &str) -> Result<(), String> {
    if text.len() > NAME_LIMIT {
        return Err(format!("has over {NAME_LIMIT} bytes: {}", cut(text)));
    }
    if text.contains(char::is_control) {
        return Err(format!("has control characters: {text:?}"));
    }
    Ok(())
}

/// The message for a violation of the adapter protocol, in any role.
pub fn broke_protocol(what: &str) -> String {
    format!("the adapter broke the protocol: {what}")
}

/// The result of a request to an adapter.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Answer {
    /// A reply: a JSON object with the id of the request.
    Line(Json),
    /// The process exited with this status.
    Crashed(String),
    /// No reply arrived within this timeout.
    Hung(Duration),
    /// The process exceeded the memory cap.
    Memory(u64),
    /// The process died because an allocation exceeded its limit on virtual memory.
    Reserved {
        /// The size of the allocation, in bytes.
        asked: u64,
        /// The limit, in bytes.
        cap: u64,
    },
    /// The adapter wrote something other than a reply.
    Garbage(String),
    /// The request was skipped or cancelled, because the suite gave up on the peer or the run was interrupted.
    Gone(String),
}

impl Answer {
    /// Describes the result for people.
    pub fn told(&self) -> String {
        match self {
            Answer::Line(line) => cut(&line.to_string()),
            Answer::Crashed(how) => format!("the process ended: {how}"),
            Answer::Hung(limit) => format!("no reply within {} ms", limit.as_millis()),
            Answer::Memory(bytes) => format!("the process used {} MiB of memory", bytes >> 20),
            Answer::Reserved { asked, cap } => {
                format!("the process tried to allocate {} MiB of memory (limit: {} MiB)", asked >> 20, cap >> 20)
            }
            Answer::Garbage(what) => format!("the adapter wrote {what}"),
            Answer::Gone(why) => why.clone(),
        }
    }
}

/// A running peer. It is restarted after a failure, as often as the budget allows.
pub struct Adapter {
    launch: Launch,
    restarts_left: u32,
    waits_left: WaitsLeft,
    /// The reason why the suite gave up on the peer.
    given_up: Option<String>,
    running: Option<Running>,
    handshake: Handshake,
    features: BTreeSet<session::Feature>,
    next_id: u64,
}

struct Running {
    process: Guarded,
    /// The channel to the writer thread. A peer that does not read must not block the suite.
    requests: SyncSender<String>,
    lines: Receiver<anyhow::Result<String>>,
    /// [`Launch::reserves`].
    reserves: Option<u64>,
    /// Whether the user was warned about stray text on the adapter's standard output.
    prints: bool,
    /// Whether the last request has left a client open for the next.
    keeps_client: bool,
    /// `sessions` of its handshake.
    features: BTreeSet<session::Feature>,
}

impl Adapter {
    /// The maximum number of restarts per run.
    pub const RESTARTS: u32 = 500;

    /// Starts a peer and performs the handshake.
    pub fn start(launch: Launch) -> anyhow::Result<Adapter> {
        let program = launch.command.first().map_or("nothing", String::as_str);
        let (running, handshake) = Running::start(&launch).with_context(|| format!("starting {program}"))?;
        Ok(Adapter {
            launch,
            restarts_left: Adapter::RESTARTS,
            waits_left: WaitsLeft::new(),
            given_up: None,
            features: running.features.clone(),
            running: Some(running),
            handshake,
            next_id: 1,
        })
    }

    /// The peer's handshake.
    pub fn handshake(&self) -> &Handshake {
        &self.handshake
    }

    /// What the peer's sessions can do.
    pub fn features(&self) -> &BTreeSet<session::Feature> {
        &self.features
    }

    /// Whether its process has survived the last request.
    pub fn is_running(&self) -> bool {
        self.running.is_some()
    }

    /// Sets the time limit for all cases, starting now.
    pub fn limit(&mut self, limit: Duration) {
        self.waits_left.limit(limit);
    }

    /// The number of timeouts so far.
    pub fn waits(&self) -> u32 {
        self.waits_left.count()
    }

    /// The reason why the suite gave up on the peer, if it did.
    pub fn given_up(&self) -> Option<&str> {
        self.given_up.as_deref()
    }

    /// Sends `request`, which must be an object, with a new id and waits for the reply.
    pub fn ask(&mut self, request: Json, deadline: Duration) -> Answer {
        self.exchange(request, |running, waits_left, request, id| {
            let (answer, late, quiet_before) = {
                // An open client has timers, so a pause between two of its calls could change what it does.
                let quiet = if running.keeps_client {
                    ALONE.try_read().ok()
                } else {
                    Some(time_limit::holding_back(|| ALONE.read().unwrap_or_else(PoisonError::into_inner)))
                };
                let started = Instant::now();
                (running.exchange(request, deadline, id), started.elapsed() >= deadline, quiet.as_deref().copied())
            };
            running.keeps_client = request["client"].is_string() && request["op"] != CLOSE;
            if late {
                waits_left.passed(deadline);
            }
            let Answer::Hung(_) = answer else { return answer };
            // The machine may be busy, so wait longer while no other adapter gets requests.
            let mut quiet = ALONE.write().unwrap_or_else(PoisonError::into_inner);
            // The extra waits of other adapters since the timeout were as quiet.
            let shared = quiet_before.map_or(Duration::ZERO, |before| *quiet - before);
            let left = deadline.min(WaitsLeft::WAIT).saturating_sub(shared);
            let (started, later) = (Instant::now(), running.receive(left.max(WATCH * 4), id));
            *quiet += started.elapsed();
            match later {
                Answer::Hung(_) => answer,
                later => later,
            }
        })
    }

    /// Like [`Adapter::ask`], for a call of a session. Its faults make clients wait, so a timeout holds up no other adapter
    /// and uses no budget.
    pub fn call(&mut self, request: Json, deadline: Duration) -> Answer {
        self.exchange(request, |running, _, request, id| running.exchange(request, deadline, id))
    }

    fn exchange(
        &mut self,
        mut request: Json,
        wait: impl FnOnce(&mut Running, &mut WaitsLeft, &Json, Option<u64>) -> Answer,
    ) -> Answer {
        if interrupted() {
            return Answer::Gone(INTERRUPTED.to_owned());
        }
        let mut running = match time_limit::holding_back(|| self.running()) {
            Ok(running) => running,
            Err(why) => return Answer::Gone(why.to_string()),
        };
        let id = self.next_id;
        self.next_id += 1;
        request["id"] = id.into();
        let answer = wait(&mut running, &mut self.waits_left, &request, Some(id));
        if matches!(answer, Answer::Line(_)) {
            self.running = Some(running);
            return answer;
        }
        if let Answer::Gone(why) = &answer
            && !interrupted()
        {
            self.given_up = Some(why.clone());
        }
        // Whatever state it is in, the next case gets a fresh process.
        running.end(&self.launch, &answer, &request);
        answer
    }

    /// Returns the running peer, restarting it if necessary. The error is the reason for giving up on it.
    fn running(&mut self) -> anyhow::Result<Running> {
        if self.given_up.is_none() {
            self.given_up = self.waits_left.at_end();
        }
        if let Some(why) = &self.given_up {
            bail!(why.clone());
        }
        if let Some(running) = self.running.take() {
            return Ok(running);
        }
        let why = match self.restarts_left.checked_sub(1) {
            None => format!("the adapter was restarted {} times and failed each time", Adapter::RESTARTS),
            Some(left) => {
                self.restarts_left = left;
                match Running::start(&self.launch) {
                    Ok((running, _)) => return Ok(running),
                    // Do not retry: each attempt could use the whole handshake timeout.
                    Err(error) => format!("the adapter could not be restarted: {error:#}"),
                }
            }
        };
        self.given_up = Some(why.clone());
        bail!(why)
    }

    /// Asks the peer to stop. Returns whether it exited by itself with status 0.
    pub fn stop(mut self) -> bool {
        self.end_process()
    }

    /// Like `stop`, but the next request starts a fresh process.
    pub fn end_process(&mut self) -> bool {
        let Some(mut running) = self.running.take() else { return true };
        running.send(&json!({ "op": "stop" }));
        drop(running.requests);
        running.process.wait(STOP_DEADLINE).is_some_and(|status| status.success())
    }
}

impl Running {
    fn start(launch: &Launch) -> anyhow::Result<(Running, Handshake)> {
        let Some((program, arguments)) = launch.command.split_first() else { bail!("the command is empty") };
        let mut command = Command::new(program);
        // A peer's crash output must not depend on the user's backtrace setting.
        command.args(arguments).env("RUST_BACKTRACE", "0").envs(&launch.env);
        let mut process = Guarded::spawn(&command)?;
        let Some((mut stdin, stdout)) = process.pipes() else { unreachable!("both are piped") };
        let (requests, to_write) = sync_channel::<String>(4);
        std::thread::spawn(move || {
            for line in to_write {
                if stdin.write_all(line.as_bytes()).and_then(|()| stdin.flush()).is_err() {
                    return;
                }
            }
        });
        // The channel is bounded, so a flooding peer blocks instead of filling our memory. At most three lines are
        // held: one in the channel, one in the reader thread and one being judged.
        let (sender, lines) = sync_channel(1);
        let longest = launch.longest_line;
        std::thread::spawn(move || {
            let mut stdout = BufReader::new(stdout);
            loop {
                let mut line = Vec::new();
                let read = stdout.by_ref().take(longest as u64).read_until(b'\n', &mut line);
                let line = match read {
                    Ok(0) | Err(_) => return,
                    Ok(_) if line.last() != Some(&b'\n') && line.len() >= longest => {
                        Err(anyhow!("a line of over {} MiB", longest >> 20))
                    }
                    Ok(_) => String::from_utf8(line).map_err(|_| anyhow!("a line that is not UTF-8")),
                };
                let broken = line.is_err();
                if sender.send(line).is_err() || broken {
                    return;
                }
            }
        });
        let (reserves, features) = (launch.reserves, BTreeSet::new());
        let mut running = Running { process, requests, lines, reserves, prints: false, keeps_client: false, features };
        let request = json!({ "op": "start", "protocol": 1 });
        let mut answer = running.exchange(&request, START_EXPECTED, None);
        if let Answer::Hung(_) = answer {
            let limit = START_DEADLINE.as_secs();
            output::tell(visible_line(&format!("waiting {limit} s for the handshake of {program}: {FLUSH_HINT}")));
            answer = running.receive(START_DEADLINE - START_EXPECTED, None);
        }
        let handshake = match answer {
            Answer::Line(line) => {
                running.features = session::Feature::declared(&line)?;
                Handshake::read(line)?
            }
            other => {
                running.end(launch, &other, &request);
                match other {
                    Answer::Hung(_) => bail!("no handshake within {} s: {FLUSH_HINT}", START_DEADLINE.as_secs()),
                    other => bail!("no handshake: {}", other.told()),
                }
            }
        };
        Ok((running, handshake))
    }

    /// Kills a failed peer and reports its standard error, which may show the cause.
    fn end(mut self, launch: &Launch, lost: &Answer, request: &Json) {
        self.process.kill();
        if let Answer::Gone(_) = lost {
            return;
        }
        let how = format!("{}: {}; request: {}", launch.command.join(" "), lost.told(), cut(&request.to_string()));
        output::aside(&how, self.process.words());
    }

    fn exchange(&mut self, request: &Json, limit: Duration, id: Option<u64>) -> Answer {
        self.send(request);
        self.receive(limit, id)
    }

    fn send(&self, request: &Json) {
        let line = request.to_string() + "\n";
        output::traced("->", &line);
        // Sending fails if the peer has exited. `receive` detects that.
        let _ = self.requests.try_send(line);
    }

    /// Waits for the reply with this id, or for the handshake if `id` is `None`.
    fn receive(&mut self, limit: Duration, id: Option<u64>) -> Answer {
        let deadline = Instant::now() + limit;
        let (mut strays, mut meant) = (0, None);
        loop {
            // Check these first, so that a stream of lines cannot postpone an interrupt or the timeout.
            if interrupted() {
                return Answer::Gone(INTERRUPTED.to_owned());
            }
            let now = Instant::now();
            if now >= deadline {
                let wrong = |line| format!("no reply to the request within {} ms, only {line}", limit.as_millis());
                return meant.map_or(Answer::Hung(limit), |line| Answer::Garbage(wrong(line)));
            }
            let received = self.lines.recv_timeout(WATCH.min(deadline - now));
            if let Ok(Ok(line)) = &received {
                output::traced("<-", line);
            }
            let stray = match received {
                Ok(Ok(line)) if line.trim().is_empty() => "blank lines".to_owned(),
                Ok(Ok(line)) => match line::parse(&line) {
                    Ok(json) if id.is_none_or(|id| json["id"] == id) => return Answer::Line(json),
                    Ok(json) if id.is_some_and(|id| line::is_id_in_another_type(&json["id"], id)) => {
                        let why = "given up: the adapter must return the id of a request as the same integer";
                        return Answer::Gone(format!("{why}, not as {}", json["id"]));
                    }
                    // An unsolicited reply. A few are tolerated, but not a flood.
                    Ok(json) => {
                        let text = cut(&line);
                        if Said::is_meant(&json) {
                            meant = Some(text.clone());
                        }
                        text
                    }
                    // A library's log output is not a fault of its codec.
                    Err(what) if id.is_some() && !line.trim_start().starts_with('{') => {
                        if !std::mem::replace(&mut self.prints, true) {
                            let text = cut(&line);
                            let why = "the adapter prints to standard output, which is reserved for replies";
                            output::tell(visible_line(&format!("{why}; send such text to standard error: {text}")));
                        }
                        meant.insert(what.to_string()).clone()
                    }
                    Err(what) => return Answer::Garbage(what.to_string()),
                },
                Ok(Err(what)) => return Answer::Garbage(what.to_string()),
                Err(RecvTimeoutError::Disconnected) => return self.crashed(),
                Err(RecvTimeoutError::Timeout) => {
                    // If the supervisor was killed, the peer's output stays open until this call notices.
                    self.process.end(Duration::ZERO);
                    continue;
                }
            };
            strays += 1;
            if strays > STRAYS {
                return Answer::Garbage(format!("too many lines without a request: {stray}"));
            }
        }
    }

    /// Determines why the peer's output was closed.
    fn crashed(&mut self) -> Answer {
        // Wait longer: a busy machine reports exits late, and the suite gives up on a peer that still seems alive.
        let status = self.process.wait(STOP_DEADLINE * 2);
        if let Some((cap, asked)) = self.reserves.zip(asked_in_vain(self.process.words())) {
            return Answer::Reserved { asked, cap };
        }
        match (self.process.memory(), status) {
            (Some(bytes), _) => Answer::Memory(bytes),
            (None, Some(status)) => Answer::Crashed(status.to_string()),
            (None, None) if interrupted() => Answer::Gone(INTERRUPTED.to_owned()),
            (None, None) => {
                Answer::Gone("given up: the adapter closed its standard output but did not exit".to_owned())
            }
        }
    }
}

/// Extracts the size of a failed allocation from standard error. Rust prints `memory allocation of 8000 bytes failed`,
/// and Go prints `out of memory: cannot allocate 8000-byte block`.
fn asked_in_vain(words: &str) -> Option<u64> {
    let line = words.lines().find(|line| line.contains("memory") && line.contains("alloc"))?;
    let (_, asked) = line.split_once("alloc")?;
    asked.split(|letter: char| !letter.is_ascii_digit()).find(|digits| !digits.is_empty())?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_extra_wait_for_another_peer_does_not_count_against_this_one() {
        let script =
            r#"read line; echo '{"protocol":1,"peer":"p","version":"1"}'; read line; echo '{"id":1}'; read line"#;
        let command = ["sh", "-c", script].map(str::to_owned).into();
        let launch = Launch { command, env: Default::default(), reserves: None, longest_line: 1000 };
        let mut adapter = Adapter::start(launch).unwrap();
        adapter.next_id = 1;
        let (pause, alone) = (Duration::from_millis(300), ALONE.write());
        let (whole, own) = std::thread::scope(|scope| {
            let (started, has_started) = std::sync::mpsc::channel();
            let asking = scope.spawn(move || {
                let (whole, own) = (Instant::now(), time_limit::Stopwatch::start());
                started.send(()).unwrap();
                assert!(matches!(adapter.ask(json!({}), Duration::from_secs(60)), Answer::Line(_)));
                let own = own.elapsed();
                (whole.elapsed(), own)
            });
            has_started.recv().unwrap();
            std::thread::sleep(pause);
            drop(alone);
            asking.join().unwrap()
        });
        assert!(whole - own > pause / 10, "{own:?} of {whole:?}");
    }

    #[test]
    fn the_extra_wait_for_another_peer_does_not_come_between_the_calls_of_a_client() {
        let script = r#"read line; echo '{"protocol":1,"peer":"p","version":"1"}'
            for id in 1 2 3 4; do read line; echo "{\"id\":$id}"; done"#;
        let command = ["sh", "-c", script].map(str::to_owned).into();
        let launch = Launch { command, env: Default::default(), reserves: None, longest_line: 1000 };
        let (mut adapter, limit) = (Adapter::start(launch).unwrap(), Duration::from_secs(60));
        let mut call = move |op| adapter.ask(json!({ "op": op, "client": "c" }), limit);
        call("list_topics");
        let (alone, (answered, answers)) = (ALONE.write(), std::sync::mpsc::channel());
        std::thread::spawn(move || ["list_topics", CLOSE, "list_topics"].map(|op| answered.send(call(op))));
        for id in [2, 3] {
            assert_eq!(answers.recv_timeout(limit), Ok(Answer::Line(json!({ "id": id }))));
        }
        assert_eq!(answers.recv_timeout(Duration::from_millis(200)), Err(RecvTimeoutError::Timeout), "a new client");
        drop(alone);
        assert_eq!(answers.recv_timeout(limit), Ok(Answer::Line(json!({ "id": 4 }))));
    }

    #[test]
    fn last_words_tell_how_much_memory_was_refused() {
        let of = |words| asked_in_vain(words);
        assert_eq!(of("warning\nmemory allocation of 7200000000 bytes failed\n"), Some(7_200_000_000));
        let go = "runtime: out of memory: cannot allocate 7201619968-byte block (3899392 in use)\nfatal error: out of memory";
        assert_eq!(of(go), Some(7_201_619_968));
        assert_eq!(of("allocated 3 workers\nsegmentation fault"), None);
    }
}
