//! The suite's own cluster of one trial, and the troubles that it causes.

use std::any::Any;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use codec::ErrorCode;
use contract::Dialect;
use messages::owned::{MetadataRequest, OffsetCommitRequest, ProduceRequest, Request as _};

use super::traffic::{Traffic, is_own};
use base::parallel::locked;
use base::wire::header::CLIENT_ID;
use clients::server::model::{AnyRequest, AnyResponse, Call, Change, Model};
use clients::server::{Hook, Reply, ScriptFile, Server};

pub(super) const NODES: i32 = 3;
/// The partitions of a topic that the program only names.
pub(super) const PARTITIONS: usize = 3;
const MOST_TOPICS: usize = 1_000;
/// Longer than any trial.
const FOR_GOOD: Duration = Duration::from_secs(3_600);

/// What the cluster does to the program. It never strikes the suite's own client.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) enum Trouble {
    #[default]
    None,
    /// Writes wait, and have no effect so far.
    HoldWrites,
    /// Likewise at one node. With `None`, that is the next one that gets a write.
    HoldWritesAt(Option<i32>),
    /// Writes get an error that no client retries, as after a wrong change of ACLs.
    RefuseWrites,
    /// So many writes have their effect, and then lose their connection.
    LoseResponses(usize),
    /// Commits have their effect, and get no response.
    MuteCommits,
    /// This node closes each connection.
    Down(i32),
}

/// Whether a framework makes this topic for itself, with configs of its own choice.
pub(super) fn is_internal(topic: &str) -> bool {
    topic.contains("__") || ["-changelog", "-repartition"].iter().any(|end| topic.ends_with(end))
}

#[derive(Debug, Default)]
struct State {
    trouble: Trouble,
    /// How many requests a trouble has struck.
    struck: usize,
    /// The numbers of the writes that wait.
    held: BTreeSet<u64>,
    /// Those of the writes that will never have an effect.
    void: BTreeSet<u64>,
    /// The topics that exist only because the program has named them.
    provided: BTreeSet<String>,
}

#[derive(Debug)]
struct Watcher {
    traffic: Arc<Mutex<Traffic>>,
    state: Mutex<State>,
}

impl State {
    /// In production, somebody has created the topics of a program.
    fn provide(&mut self, model: &mut Model, request: &MetadataRequest) {
        for name in request.topics.iter().flatten().filter_map(|topic| topic.name.as_ref()) {
            if !model.topics.contains_key(name) && !is_internal(name) && model.topics.len() < MOST_TOPICS {
                model.add_topic_from(name, PARTITIONS, 0);
                self.provided.insert(name.clone());
            }
        }
    }

    fn holds_writes_at(&mut self, node: i32) -> bool {
        match &mut self.trouble {
            Trouble::HoldWrites => true,
            Trouble::HoldWritesAt(struck) => *struck.get_or_insert(node) == node,
            _ => false,
        }
    }
}

impl Hook for Watcher {
    fn holds(&self, model: &mut Model, call: &Call, request: &dyn AnyRequest) -> Option<Instant> {
        if call.client == CLIENT_ID {
            return None;
        }
        let (mut state, mut traffic) = (locked(&self.state), locked(&self.traffic));
        traffic.note_use(call.api, call.version);
        traffic.asked(request);
        let request: &dyn Any = request;
        request.downcast_ref().into_iter().for_each(|request| state.provide(model, request));
        let write = request.downcast_ref::<ProduceRequest>().filter(|_| !state.void.contains(&call.number))?;
        if !state.holds_writes_at(call.node) {
            state.held.remove(&call.number);
            return None;
        }
        if state.held.insert(call.number) {
            state.struck += 1;
            traffic.hear_writes(write, |_, _, _| "held".to_owned());
        }
        Some(model.clock.now() + FOR_GOOD)
    }

    fn answer(&self, model: &mut Model, call: &mut Call, request: &dyn AnyRequest) -> Option<Box<dyn AnyResponse>> {
        let write = (request as &dyn Any).downcast_ref::<ProduceRequest>().filter(|_| call.client != CLIENT_ID)?;
        let mut state = locked(&self.state);
        (state.void.contains(&call.number) || state.trouble == Trouble::RefuseWrites).then_some(())?;
        state.struck += 1;
        call.is_silent = write.acks == 0;
        model.refuse(call, request, ErrorCode::TOPIC_AUTHORIZATION_FAILED)
    }

    fn delivery(&self, call: &Call) -> Option<Reply> {
        let mut state = (call.client != CLIENT_ID).then(|| locked(&self.state))?;
        let reply = match (&mut state.trouble, call.key) {
            (Trouble::Down(node), _) if *node == call.node => Reply { close: true, ..Reply::default() },
            (Trouble::LoseResponses(left @ 1..), ProduceRequest::KEY) => {
                *left -= 1;
                Reply { close: true, ..Reply::default() }
            }
            (Trouble::MuteCommits, OffsetCommitRequest::KEY) => Reply { silent: true, ..Reply::default() },
            _ => return None,
        };
        state.struck += 1;
        Some(reply)
    }

    fn exchanged(&self, call: &Call, _: usize, request: &[u8], response: Option<&[u8]>) {
        if !is_own(request) && !locked(&self.state).void.contains(&call.number) {
            locked(&self.traffic).answered(request, response);
        }
    }
}

pub(super) struct Cluster {
    server: Server,
    watcher: Arc<Watcher>,
}

impl Cluster {
    pub fn start(dialect: &Dialect, traffic: Arc<Mutex<Traffic>>) -> anyhow::Result<Cluster> {
        let mut script = ScriptFile::of_nodes(NODES);
        script.like = dialect.clone();
        let watcher = Arc::new(Watcher { traffic, state: Mutex::default() });
        let server = Server::hooked(script.resolve()?, watcher.clone())?;
        server.with_model(|model| model.heartbeat_ms = 500);
        Ok(Cluster { server, watcher })
    }

    pub fn address(&self) -> SocketAddr {
        self.server.address()
    }

    pub fn with_model<T>(&self, act: impl FnOnce(&mut Model) -> T) -> T {
        self.server.with_model(act)
    }

    /// Writes that were held go on.
    pub fn cause(&self, trouble: Trouble) {
        self.with_model(|_| locked(&self.watcher.state).trouble = trouble);
    }

    pub fn struck(&self) -> usize {
        locked(&self.watcher.state).struck
    }

    pub fn provided(&self) -> BTreeSet<String> {
        locked(&self.watcher.state).provided.clone()
    }

    /// Lets an instance that has ended time out at once. The members and transactions of others are `spared`.
    pub fn bury(&self, spared: &BTreeSet<String>) {
        self.with_model(|model| {
            let mut state = locked(&self.watcher.state);
            let held = std::mem::take(&mut state.held);
            if !held.is_empty() {
                // Further writes wait behind these, in the buffers of their connections.
                [Change::LoseConnections, Change::Disconnect].into_iter().for_each(|change| model.undergo("", change));
            }
            // A node that was only frozen still applies the write that it has begun to read.
            if !matches!(state.trouble, Trouble::HoldWritesAt(_)) {
                state.void.extend(held);
            }
            model.time_out(spared);
        });
    }

    /// The offsets in a topic of each group that has gone beyond `start` there.
    pub fn committed(&self, topic: &str, start: i64) -> Vec<BTreeMap<i32, i64>> {
        let mut groups = self.with_model(|model| model.offsets_in(topic));
        groups.retain(|offsets| offsets.values().any(|offset| *offset > start));
        groups
    }
}
