//! What a server has at its start, and how it departs from the usual responses.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use codec::{MessageKind, Protocol, VersionRange};
use contract::{Deviation, Dialect, Showing};
use serde::Deserialize;
use serde_json::Value as Json;

use super::hook::Hook;
use super::model::{self, Call, Model, Move, login::Sasl, login::Stage};
use super::reply::Reply;
use super::tls::Certificate;
use base::parallel::locked;

/// The broker's configuration and scripted responses.
#[derive(Clone, Debug, Default)]
pub struct Script {
    /// The advertised versions, by API key.
    pub caps: BTreeMap<i16, VersionRange>,
    /// The topics, each with one partition.
    pub topics: Vec<String>,
    /// The node ids. If empty, there is only node 1. Each node has its own port.
    pub nodes: BTreeSet<i32>,
    /// The nodes that are down. Connections to them are refused.
    pub down: BTreeSet<i32>,
    /// The batches in each partition of the first topic. If set, the broker keeps records, groups and transactions.
    pub records: Option<BTreeMap<i64, Vec<Json>>>,
    /// The SASL settings, if clients must log in.
    pub sasl: Option<Sasl>,
    /// The TLS certificate, or `None` for plaintext.
    pub tls: Option<Certificate>,
    /// Overrides for the default responses. The first one that matches a request is used.
    pub replies: Vec<Reply>,
    /// The deviations from Apache Kafka that each response shows.
    pub showing: Option<Arc<Showing>>,
    /// Its values of [`contract::LIMITS`], if they are not the defaults.
    pub limits: BTreeMap<String, i64>,
}

impl Script {
    /// Returns a script that advertises every API and version that has a definition.
    pub fn of_all(protocol: &Protocol) -> Script {
        let requests = protocol.messages().filter(|spec| spec.kind == MessageKind::Request);
        let caps = requests.filter_map(|spec| Some((spec.api_key?.0, spec.valid_versions))).collect();
        Script { caps, topics: vec!["t".to_owned()], ..Script::default() }
    }

    /// Returns the script of a server that has this dialect.
    pub fn speaking(mut self, dialect: &Dialect) -> Script {
        for (key, range) in &mut self.caps {
            let spec = definitions::bundled().api_by_key(codec::ApiKey(*key), MessageKind::Request);
            *range = spec.map_or(*range, |spec| range.intersect(dialect.cap(spec.api_name())));
        }
        let deviations = Some(&dialect.deviations).filter(|all| !all.is_empty());
        let showing = deviations.map(|all| Arc::new(Showing::of(all.iter().cloned())));
        Script { showing, limits: dialect.limits.clone(), ..self }
    }

    pub(super) fn all_nodes(&self) -> BTreeSet<i32> {
        if self.nodes.is_empty() { [1].into() } else { self.nodes.clone() }
    }

    /// The stage in which a connection to a node starts.
    pub(super) fn stage(&self) -> Stage {
        if self.sasl.is_some() { Stage::Stranger } else { Stage::Open }
    }

    pub(super) fn up(&self) -> Vec<i32> {
        self.all_nodes().difference(&self.down).copied().collect()
    }
}

/// A script, in the format of a client case's `broker` field.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ScriptFile {
    /// The format of the file.
    pub format: base::format::Format,
    /// The versions to advertise instead of the model's, by API.
    pub caps: BTreeMap<String, String>,
    /// The topics that exist at startup. They have one partition each, unless `records` names a higher one.
    pub topics: Vec<String>,
    /// Replies that replace the model's responses. The first one that matches a request is used.
    pub replies: Vec<Reply>,
    /// The vendor that it imitates. `caps` overrides the versions.
    #[serde(skip)]
    pub like: Dialect,
    limits: BTreeMap<String, i64>,
    deviations: BTreeSet<Deviation>,
    nodes: BTreeSet<i32>,
    down: BTreeSet<i32>,
    records: BTreeMap<i64, Vec<Json>>,
    sasl: Option<Sasl>,
    tls: Option<Certificate>,
}

impl ScriptFile {
    /// A script that has this many nodes, and nothing else.
    pub fn of_nodes(count: i32) -> ScriptFile {
        ScriptFile { nodes: (1..=count).collect(), ..ScriptFile::default() }
    }

    /// Validates the script.
    pub fn check(&self) -> Result<(), String> {
        self.resolve().map(drop).map_err(|error| error.to_string())
    }

    /// Returns the script of a server that has all of the model's APIs.
    pub fn resolve(&self) -> anyhow::Result<Script> {
        use anyhow::{Context as _, anyhow, ensure};
        let key = |api: &str| {
            let spec = definitions::bundled().api(api, MessageKind::Request);
            spec.and_then(|spec| spec.api_key).with_context(|| format!("there is no API {api:?}"))
        };
        let own = Dialect { limits: self.limits.clone(), deviations: self.deviations.clone(), ..Dialect::default() };
        own.check()?;
        let script = Script {
            caps: model::versions(),
            topics: self.topics.clone(),
            nodes: self.nodes.clone(),
            down: self.down.clone(),
            records: Some(self.records.clone()),
            sasl: self.sasl.clone(),
            tls: self.tls,
            replies: self.replies.clone(),
            ..Script::default()
        };
        let mut script = script.speaking(&self.like.and(&own));
        for (api, range) in &self.caps {
            let range = range.parse().map_err(|error| anyhow!("invalid versions of {api}: {error}"));
            script.caps.insert(key(api)?.0, range?);
        }
        let nodes = script.all_nodes();
        ensure!(self.down.is_subset(&nodes) && self.down != nodes, "`down` must list only some of the `nodes`");
        for reply in &self.replies {
            key(&reply.api)?;
            let mut named = reply.moves.iter().map(Move::node).chain(reply.node);
            ensure!(named.all(|node| nodes.contains(&node)), "a reply to {} names an unknown node", reply.api);
        }
        for (partition, batches) in &self.records {
            ensure!((0..10_000).contains(partition), "`records` may have partitions 0 to 9999");
            records::write(&batches.clone().into()).map_err(|what| anyhow!("records.{partition}: {what}"))?;
        }
        Ok(script)
    }
}

/// The hook that plays the replies of a script.
#[derive(Debug)]
pub(super) struct Replies(Mutex<Played>);

#[derive(Debug)]
struct Played {
    /// Each reply, and how often it was used.
    replies: Vec<(Reply, u32)>,
    /// The APIs requested so far.
    asked: BTreeSet<&'static str>,
}

impl Replies {
    pub fn new(script: &Script) -> Replies {
        let replies = script.replies.iter().map(|reply| (reply.clone(), 0)).collect();
        Replies(Mutex::new(Played { replies, asked: BTreeSet::new() }))
    }
}

impl Hook for Replies {
    /// Returns the first matching reply that is not used up. Its `sizes` starts with the size for this response.
    fn reply(&self, model: &mut Model, call: &Call) -> Option<Reply> {
        let Played { replies, asked } = &mut *locked(&self.0);
        let was_asked = |api: &str| asked.contains(api);
        let found =
            replies.iter_mut().find(|(reply, used)| reply.fits(call.api, call.version, call.node, *used, &was_asked));
        asked.insert(call.api);
        let (reply, used) = found?;
        let mut reply = reply.clone();
        reply.sizes.drain(..reply.sizes.len().saturating_sub(1).min(*used as usize));
        *used = used.saturating_add(1);
        model.clock.advance(std::time::Duration::from_millis(reply.advance_ms.into()));
        reply.moves.iter().for_each(|change| model.apply(change));
        Some(reply)
    }
}
