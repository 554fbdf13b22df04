//! Faults of the network between the clients and any broker. They strike in episodes, one kind at a time.

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use codec::{ErrorCode, hex};
use messages::owned::{EndTxnRequest, EndTxnResponse, Message as _, ProduceRequest, Request as _};

use super::{Fault, choices, in_turns};
use crate::proxy::{Fate, Proxy};
use base::driver::{CallError, Node};
use base::interrupt::{Urgency, pause};
use base::parallel::locked;
use base::rows::word;
use base::wire::header::{Header, start_of_header};
use brokers::Consent;
use brokers::run::Target;
use brokers::stress::event::{Op, Phase};
use brokers::stress::workload::{SUITE, Stage, Workload};

/// The most requests that wait for their replay.
const WAITING: usize = 64;
/// From this version of EndTxn on, each transaction has an epoch of its own (KIP-890).
const FENCED: i16 = 5;

/// A request to send again.
struct Copy {
    due: Instant,
    frame: Vec<u8>,
    broker: (String, u16),
}

/// What the proxy's threads share with those of the run.
struct State {
    episode: Option<Fault>,
    choose: Box<dyn FnMut(u64) -> u64 + Send>,
    copies: Vec<Copy>,
    /// Without idempotence, a replayed write is a legal duplicate.
    replays_writes: bool,
    /// Whether the producers keep their epoch after an EndTxn without a response. Real clients do; the suite's own do not.
    keeps_epoch: bool,
}

impl State {
    fn fate(&mut self, frame: &[u8], broker: &(String, u16)) -> Fate {
        let Some((key, version, _)) = start_of_header(frame) else { return Fate::Pass };
        // Ends of transactions are rare, and have the most to lose.
        let (is_end, choose) = (key == EndTxnRequest::KEY, &mut self.choose);
        let Some(fault) = self.episode.filter(|_| choose(if is_end { 6 } else { 60 }) == 0) else { return Fate::Pass };
        let time = Duration::from_millis(10 << choose(8));
        // If its retry overtakes it, such a request ends the next transaction. Only a copy gets into the history.
        let may_end_next = is_end && version.0 < FENCED && self.keeps_epoch;
        let (fate, copy_after) = match fault {
            Fault::Delay if choose(2) == 0 => (Fate::Delay(time), None),
            Fault::Delay if may_end_next => (Fate::Drop(Duration::ZERO), Some(time)),
            Fault::Delay => (Fate::Linger(time), None),
            Fault::Drop => (Fate::Drop(time / 2), None),
            Fault::Cut if may_end_next => (Fate::Drop(Duration::ZERO), Some(Duration::ZERO)),
            Fault::Cut => (Fate::Cut, None),
            // Only these have a sequence number or an epoch, by which a broker can know a repeat.
            _ => (Fate::Pass, (is_end || key == ProduceRequest::KEY && self.replays_writes).then_some(time / 4)),
        };
        if let Some(after) = copy_after.filter(|_| self.copies.len() < WAITING) {
            self.copies.push(Copy { due: Instant::now() + after, frame: frame.to_vec(), broker: broker.clone() });
        }
        fate
    }
}

pub struct Network {
    proxy: Proxy,
    state: Arc<Mutex<State>>,
    /// The broker, without the proxy.
    direct: Node,
}

impl Network {
    pub fn start(target: &Target, workload: &Workload) -> anyhow::Result<Network> {
        let state = Arc::new(Mutex::new(State {
            episode: None,
            choose: Box::new(choices(workload.settings.seed)),
            copies: Vec::new(),
            replays_writes: workload.is_idempotent,
            keeps_epoch: workload.settings.client.is_some(),
        }));
        let (address, listen) = (target.addresses[0], (Ipv4Addr::LOCALHOST, 0).into());
        let host = target.host.clone().unwrap_or_else(|| address.ip().to_string());
        let upstream = (&*host, address.port());
        let proxy =
            Proxy::start(target.access.clone(), definitions::bundled(), upstream, listen, false, Box::new(drop))?;
        let shared = state.clone();
        proxy.tamper(Box::new(move |frame, broker| locked(&shared).fate(frame, broker)));
        let direct = Node::new(Vec::new(), target.access.security.clone(), [Consent::Describe, Consent::Writes].into());
        Ok(Network { proxy, state, direct })
    }

    pub fn address(&self) -> SocketAddr {
        self.proxy.address()
    }

    /// Switches the faults on and off until the work is over.
    pub fn strike(&self, stage: &Stage, faults: &BTreeSet<Fault>) {
        let seed = stage.workload.settings.seed;
        let mut choose = choices(!seed);
        for fault in in_turns(faults, Fault::OF_NETWORK, seed) {
            stage.sleep(Duration::from_millis(500 + choose(2000)));
            if stage.is_over() {
                return;
            }
            let of = stage.log.note(SUITE, None, Op::Fault { what: word(fault) });
            locked(&self.state).episode = Some(fault);
            stage.sleep(Duration::from_millis(1500 + choose(2000)));
            locked(&self.state).episode = None;
            stage.log.note(SUITE, None, Op::Healed { of });
        }
    }

    /// Sends each copy when it is due, on a new connection, until the work is over.
    pub fn replay(&self, stage: &Stage) {
        while !stage.is_over() {
            let due = locked(&self.state).copies.extract_if(.., |copy| copy.due <= Instant::now()).next();
            match due {
                Some(copy) => drop(self.send(stage, &copy)),
                None => pause(Duration::from_millis(5)),
            }
        }
    }

    fn send(&self, stage: &Stage, Copy { frame, broker, .. }: &Copy) -> Option<()> {
        let ((key, version, correlation_id), mut node) =
            (start_of_header(frame)?, self.direct.sibling(&broker.0, broker.1.into()).ok()?);
        let mut send = |api| node.exchange((api, version), frame, Duration::from_secs(8), Urgency::Case);
        if key != EndTxnRequest::KEY || version.0 >= FENCED {
            return send(if key == EndTxnRequest::KEY { EndTxnRequest::API } else { ProduceRequest::API })
                .ok()
                .map(drop);
        }
        let header = Header { key, version, correlation_id };
        let request = EndTxnRequest::decode(version, header.request_body(frame).ok()?).ok()?;
        let process = stage.workload.process_of(&request.transactional_id)?;
        let of = stage.log.note(SUITE, None, Op::Replay { process, version: version.0, commits: request.committed });
        let (phase, error) = match send(EndTxnRequest::API) {
            Ok(response) => {
                let body = header.response_body(&response).and_then(|(_, body)| EndTxnResponse::decode(version, body));
                const REFUSALS: [ErrorCode; 4] = [
                    ErrorCode::PRODUCER_FENCED,
                    ErrorCode::INVALID_PRODUCER_EPOCH,
                    ErrorCode::INVALID_TXN_STATE,
                    ErrorCode::CONCURRENT_TRANSACTIONS,
                ];
                match body.map(|body| body.error_code) {
                    Ok(ErrorCode::NONE) => (Phase::Ok, String::new()),
                    Ok(code) => {
                        (if REFUSALS.contains(&code) { Phase::Failed } else { Phase::Unknown }, format!("error {code}"))
                    }
                    Err(error) => (Phase::Unknown, error.to_string()),
                }
            }
            Err(error) => {
                (if matches!(error, CallError::NotSent(_)) { Phase::Failed } else { Phase::Unknown }, error.to_string())
            }
        };
        stage.log.note(SUITE, None, Op::Done { of, phase, offset: None, error, bytes: hex(frame) });
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The fates of many EndTxn requests during a fault, each with the number of copies that it left.
    fn fates(fault: Fault, version: u8, keeps_epoch: bool) -> Vec<(Fate, usize)> {
        let frame = [0, 0, 0, 10, 0, 26, 0, version, 0, 0, 0, 1, 0xff, 0xff];
        let choose = Box::new(choices(1));
        let mut state = State { episode: Some(fault), choose, copies: Vec::new(), replays_writes: true, keeps_epoch };
        Vec::from_iter((0..300).map(|_| (state.fate(&frame, &(String::new(), 0)), state.copies.drain(..).count())))
    }

    #[test]
    fn an_end_that_can_strike_the_next_transaction_arrives_late_only_as_a_copy() {
        let outlives_connection = |(fate, _): &(Fate, usize)| matches!(fate, Fate::Linger(_) | Fate::Cut);
        for fault in [Fault::Delay, Fault::Cut] {
            let of_client = fates(fault, 4, true);
            assert!(!of_client.iter().any(outlives_connection), "{fault:?}");
            assert!(of_client.contains(&(Fate::Drop(Duration::ZERO), 1)), "{fault:?}");
            // A new epoch fences the late request, so the history needs no excuse.
            for fenced in [fates(fault, 5, true), fates(fault, 4, false)] {
                assert!(fenced.iter().any(outlives_connection), "{fault:?}");
                assert!(fenced.iter().all(|(_, copies)| *copies == 0), "{fault:?}");
            }
        }
    }
}
