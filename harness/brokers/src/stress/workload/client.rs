//! The work of a real client. Each process of the history is one process of its adapter, with one session at a time.

mod consumers;

use std::collections::BTreeSet;
use std::time::Instant;

use anyhow::{anyhow, bail};
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::{Value as Json, json};

pub use self::consumers::{consume, follow};
use super::PARTITIONS;
use super::worker::Worker;
use crate::stress::event::{Op, Part, Phase, Place, Time};
use base::peer::session::{Feature, Flushed, NoValue, Produced, Receipt, value_of};
use base::peer::{Adapter, Answer, CLOSE, Launch, broke_protocol};

/// A client whose adapter has sessions.
#[derive(Clone, Debug)]
pub struct Client {
    pub launch: Launch,
    pub features: BTreeSet<Feature>,
}

impl Client {
    pub fn has(&self, feature: Feature) -> bool {
        self.features.contains(&feature)
    }
}

struct Session<'s, 'w> {
    worker: &'s mut Worker<'w>,
    adapter: Adapter,
    /// Whether the adapter still has the client.
    is_open: bool,
}

/// Opens a client with these settings, and again whenever `work` has given it up.
fn sessions(worker: &mut Worker, mut settings: Json, work: impl Fn(&mut Session) -> Option<()>) {
    let Some(client) = &worker.stage.workload.settings.client else { return };
    let adapter = match Adapter::start(client.launch.clone()) {
        Ok(adapter) => adapter,
        Err(error) => return worker.stage.stop(format!("{error:#}")),
    };
    settings["bootstrap"] = worker.stage.workload.bootstrap.clone().into();
    let mut session = Session { worker, adapter, is_open: false };
    while session.worker.goes_on() {
        session.is_open = true;
        if session.call::<IgnoredAny>("open", settings.clone()).is_ok() {
            work(&mut session);
        }
        if session.is_open {
            _ = session.call::<IgnoredAny>(CLOSE, json!({}));
        }
        session.worker.back_off();
    }
    session.adapter.stop();
}

impl Session<'_, '_> {
    /// Makes a call, and again while the library asks for that. The error is for the history.
    fn call<T: DeserializeOwned>(&mut self, op: &str, mut message: Json) -> anyhow::Result<T> {
        let (stage, started) = (self.worker.stage, Instant::now());
        let patience = stage.workload.settings.patience;
        (message["op"], message["client"]) = (op.into(), "c".into());
        let fatal = loop {
            match value_of(self.adapter.call(message.clone(), patience)) {
                Ok(value) => return Ok(value),
                Err(NoValue::Failed(reported)) if reported.retriable && started.elapsed() < patience => {
                    self.worker.back_off()
                }
                Err(NoValue::Failed(reported)) => return Err(self.trouble(format!("{op}: {}", reported.error))),
                Err(NoValue::Unsupported(why)) if op == CLOSE => bail!(why),
                Err(NoValue::Lost(lost @ Answer::Hung(_))) => {
                    self.is_open = false;
                    return Err(self.trouble(format!("{op}: {}", lost.told())));
                }
                Err(NoValue::Lost(lost)) => break lost.told(),
                Err(NoValue::Broken(what)) => break broke_protocol(&what),
                Err(NoValue::Panic(what) | NoValue::Unsupported(what) | NoValue::Gap(what)) => break what,
            }
        };
        self.is_open = false;
        if !base::interrupt::interrupted() {
            stage.stop(format!("the client cannot go on after {op}: {fatal}"));
        }
        bail!(fatal)
    }

    fn trouble(&mut self, what: String) -> anyhow::Error {
        self.worker.trouble(what.clone());
        anyhow!(what)
    }

    /// Sends a few runs of records without waiting, and then flushes. Returns `None` unless all succeed.
    fn write(&mut self, transaction: Option<Time>) -> Option<()> {
        let (stage, mut begun, mut handed) = (self.worker.stage, Vec::new(), Ok(IgnoredAny));
        for _ in 0..=self.worker.choose(6) {
            let (place, count) = (self.worker.choose(PARTITIONS.into()) as Place, 1 + self.worker.choose(40) as u32);
            stage.wait_for_turn(count);
            // The client chooses its own batches, so each record is a send of its own.
            let records = Vec::from_iter((0..count).map(|_| {
                let (at, value) = stage.log.send(self.worker.process, place, 1, transaction, Vec::new());
                begun.push(at);
                let topic = stage.workload.settings.name.clone();
                Produced { topic, partition: Some(place.into()), ..self.worker.payloads.produced(value) }
            }));
            handed = self.call("send", json!({ "records": records }));
            if handed.is_err() {
                break;
            }
        }
        let flushed = handed.and_then(|_| self.call("flush", json!({}))).and_then(|Flushed { sent }| {
            let wrong = broke_protocol(&format!("`Sent` has {} elements for {} records", sent.len(), begun.len()));
            if sent.len() != begun.len() {
                stage.stop(wrong.clone());
                bail!(wrong);
            }
            if sent.iter().any(|receipt| receipt.pending) {
                bail!("flush returned before each record had its result");
            }
            Ok(sent)
        });
        let receipts = flushed.unwrap_or_else(|error| {
            vec![Receipt { error: Some(error.to_string()), ..Receipt::default() }; begun.len()]
        });
        for (of, Receipt { offset, error, .. }) in begun.into_iter().zip(&receipts) {
            self.done(of, offset.filter(|offset| *offset >= 0), error.clone());
        }
        match receipts.into_iter().find_map(|receipt| receipt.error) {
            Some(error) => Err(self.trouble(format!("send: {error}"))).ok(),
            None => Some(()),
        }
    }

    /// A client does not say whether what failed may still take effect.
    fn done(&self, of: Time, offset: Option<i64>, error: Option<String>) {
        let phase = if error.is_some() { Phase::Unknown } else { Phase::Ok };
        self.worker.begin(Op::Done { of, phase, offset, error: error.unwrap_or_default(), bytes: String::new() });
    }

    fn one_transaction(&mut self) -> Option<()> {
        self.call::<IgnoredAny>("begin", json!({})).ok()?;
        let transaction = self.worker.begin(Op::Begin);
        let commits = self.write(Some(transaction)).is_some() && self.worker.choose(5) > 0;
        self.is_open.then_some(())?;
        let (op, end) = match commits {
            true => ("commit_transaction", Op::Commit { transaction }),
            false => ("abort_transaction", Op::Abort { transaction }),
        };
        let (of, ended) = (self.worker.begin(end), self.call::<IgnoredAny>(op, json!({})));
        self.done(of, None, ended.as_ref().err().map(ToString::to_string));
        ended.ok().map(drop)
    }
}

pub fn produce(worker: &mut Worker) {
    let mut settings = json!({ "kind": "producer" });
    if worker.stage.workload.is_idempotent {
        settings["idempotent"] = true.into();
    }
    sessions(worker, settings, |session| {
        // An application goes on after a failed record, but not for ever.
        let mut failures = 0;
        while session.worker.goes_on() && session.is_open && failures < 3 {
            failures = if session.write(None).is_some() { 0 } else { failures + 1 };
        }
        None
    });
}

pub fn transact(worker: &mut Worker) {
    let id = worker.stage.workload.named(&worker.name);
    sessions(worker, json!({ "kind": "producer", "transactional_id": id }), |session| {
        while session.worker.goes_on() {
            session.one_transaction()?;
        }
        None
    });
}

/// The parts of the work that a client cannot take part in, each with the reason.
pub fn left_out(client: &Client) -> impl Iterator<Item = (Part, String)> {
    let lacks = |part, feature: Feature| {
        (!client.has(feature)).then(|| (part, format!("the client's sessions lack {}", feature.name())))
    };
    let copy = (Part::Copy, "only the suite's own clients copy".to_owned());
    [Some(copy), lacks(Part::Transactions, Feature::ReadCommitted), lacks(Part::Groups, Feature::Group)]
        .into_iter()
        .flatten()
        .chain(Part::OF_OWN_CLIENTS.map(|part| (part, "only the suite's own clients do this work".to_owned())))
}
