//! One client: it sends requests, decides how each operation ended, and notes that.

use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use codec::properties::choices;
use codec::{ErrorCode, hex};
use records::{BatchHeader, BatchWriter};

use super::payload::Payloads;
use super::{Settings, Stage};
use crate::stress::event::{Op, Part, Phase, Place, Process, Time, TroubleKind, Value};
use base::driver::producer::{Producer, Transactions};
use base::driver::{CallError, Caller, Driver, Error, NotSent, Partition, Unknown};
use base::interrupt::pause;
use base::parallel::locked;
use base::wire::connection::Received;

/// The timeout of one request. It exceeds the time that the broker is given for a write.
pub const REQUEST: Duration = Duration::from_secs(8);
/// How long a step of a transaction or a group is repeated.
pub const STEP: Duration = Duration::from_secs(10);
const TRANSACTION_TIMEOUT_MS: i32 = 20_000;
/// The size of a batch before its records.
pub const BATCH_HEADER: usize = 61;

/// A broker returns these only before it appends a batch. NOT_LEADER_OR_FOLLOWER can also come after (KAFKA-13574).
const NOT_APPENDED: [ErrorCode; 10] = [
    ErrorCode::CORRUPT_MESSAGE,
    ErrorCode::INVALID_RECORD,
    ErrorCode::INVALID_TIMESTAMP,
    ErrorCode::MESSAGE_TOO_LARGE,
    ErrorCode::RECORD_LIST_TOO_LARGE,
    ErrorCode::UNSUPPORTED_COMPRESSION_TYPE,
    ErrorCode::NOT_ENOUGH_REPLICAS,
    ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER,
    ErrorCode::UNKNOWN_PRODUCER_ID,
    ErrorCode::INVALID_PRODUCER_EPOCH,
];
/// With these, the coordinator says that the transaction will not commit.
const NOT_COMMITTED: [ErrorCode; 3] =
    [ErrorCode::PRODUCER_FENCED, ErrorCode::INVALID_PRODUCER_EPOCH, ErrorCode::INVALID_TXN_STATE];
const FORGOTTEN: [ErrorCode; 2] = [ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER, ErrorCode::UNKNOWN_PRODUCER_ID];

/// Whether a request that ended like this may have taken effect. `refusals` are the codes that rule that out.
pub fn is_in_doubt(error: &Error, refusals: &[ErrorCode]) -> bool {
    !matches!(error, Error::Call(CallError::NotSent(_))) && error.code().is_none_or(|code| !refusals.contains(&code))
}

fn may_have_appended(settings: &Settings, error: &Error) -> bool {
    is_in_doubt(error, if settings.has_replays { &[] } else { &NOT_APPENDED })
}

/// What an error says about the broker. `is_external`: the suite did not start it, so a network lies between them.
fn trouble_kind(error: &Error, is_external: bool) -> Option<TroubleKind> {
    match error.origin() {
        Error::Call(CallError::Unknown(.., Unknown::Breach(..))) => Some(TroubleKind::Breach),
        Error::Call(CallError::Unknown(.., Unknown::NoFrame(Received::Cut))) => Some(TroubleKind::Cut),
        // That limit is the suite's own. Another client may read the response.
        Error::Call(CallError::Unknown(.., Unknown::NoFrame(Received::TooLarge(_)))) => Some(TroubleKind::Unreachable),
        // The link may be too slow for a whole response.
        Error::Call(CallError::Unknown(.., Unknown::NoFrame(Received::Unfinished))) if is_external => {
            Some(TroubleKind::Unreachable)
        }
        _ if is_external && error.is_unreachable() => Some(TroubleKind::Unreachable),
        _ => None,
    }
}

pub fn phase<T>(result: &Result<T, Error>, was_in_doubt: bool) -> Phase {
    match result {
        Ok(_) => Phase::Ok,
        Err(_) if was_in_doubt => Phase::Unknown,
        Err(_) => Phase::Failed,
    }
}

/// Whether the same request may succeed later.
pub fn may_pass(error: &Error) -> bool {
    match error {
        Error::Call(CallError::NotSent(NotSent::Unsupported(_) | NotSent::NoConsent(_) | NotSent::Unencodable(_))) => {
            false
        }
        Error::Call(_) => true,
        // A batch that the broker cannot read stays unreadable.
        Error::Refused(_, code) => *code != ErrorCode::CORRUPT_MESSAGE && (code.is_retriable() || error.is_transient()),
        Error::Lacking(..) | Error::Records(_) => false,
    }
}

/// How a send ended.
pub struct Sent {
    pub phase: Phase,
    pub first: Value,
    pub offset: Option<i64>,
}

/// A batch that the history has, and whose send has not ended.
struct Pending {
    at: Time,
    first: Value,
    transaction: Option<Time>,
    batch: Vec<u8>,
    /// Whether an attempt may have taken effect.
    is_in_doubt: bool,
}

pub struct Worker<'w> {
    pub stage: &'w Stage<'w>,
    pub process: Process,
    pub name: String,
    pub driver: Driver,
    pub payloads: Payloads,
    /// Whether it goes on after the others have ended.
    pub is_last: bool,
    pub part: Part,
    choices: Box<dyn FnMut(u64) -> u64>,
    last_trouble: String,
    /// Since when no request has reached an external broker.
    unreachable_since: Option<Instant>,
}

impl<'w> Worker<'w> {
    pub fn new(stage: &'w Stage<'w>, process: Process, part: Part, name: String, driver: Driver) -> Worker<'w> {
        let seed = stage.workload.settings.seed;
        let choices =
            Box::new(choices(seed.wrapping_mul(1000).wrapping_add(process.into()).wrapping_mul(0x9e37_79b9_7f4a_7c15)));
        Worker {
            stage,
            process,
            name,
            driver,
            payloads: Payloads::new(seed),
            is_last: false,
            part,
            choices,
            last_trouble: String::new(),
            unreachable_since: None,
        }
    }

    pub fn goes_on(&self) -> bool {
        !if self.is_last { self.stage.has_stopped() } else { self.stage.is_over() }
    }

    /// Returns a number below `bound`.
    pub fn choose(&mut self, bound: u64) -> u64 {
        (self.choices)(bound)
    }

    pub fn partition(&self, place: Place) -> &'w Partition {
        &self.stage.workload.partitions[usize::from(place)]
    }

    /// Notes an operation that is about to begin.
    pub fn begin(&self, op: Op) -> Time {
        self.stage.log.note(self.process, None, op)
    }

    /// Notes what the last request returned.
    pub fn note(&self, op: Op) -> Time {
        self.stage.log.note(self.process, self.driver.last_node, op)
    }

    pub fn done<T>(&self, of: Time, phase: Phase, result: &Result<T, Error>) {
        let error = result.as_ref().err().map(ToString::to_string).unwrap_or_default();
        self.note(Op::Done { of, phase, offset: None, error, bytes: String::new() });
    }

    /// Does `work` once.
    pub fn once<T>(
        &mut self,
        timeout: Duration,
        work: impl FnOnce(&mut dyn Caller) -> Result<T, Error>,
    ) -> Result<T, Error> {
        self.driver.deadline = Some(Instant::now() + timeout);
        work(&mut self.driver).inspect(|_| self.after_response()).inspect_err(|error| self.after(error))
    }

    fn after_response(&mut self) {
        self.unreachable_since = None;
        let mut unanswered = locked(&self.stage.unanswered);
        for node in [self.driver.last_node, None] {
            if unanswered.remove(&(self.process, node)).is_some() {
                // The next request without a response needs an event of its own.
                self.last_trouble.clear();
            }
        }
    }

    fn after(&mut self, error: &Error) {
        const DENIED: [ErrorCode; 2] = [ErrorCode::TOPIC_AUTHORIZATION_FAILED, ErrorCode::CLUSTER_AUTHORIZATION_FAILED];
        match error {
            Error::Call(CallError::NotSent(NotSent::Throttled(_))) => _ = self.note(Op::Throttled),
            Error::Refused(_, code) if DENIED.contains(code) => {
                self.stage.stop(format!("{error}: {}", self.stage.workload.settings.rights()));
            }
            Error::Refused(_, ErrorCode::CONCURRENT_TRANSACTIONS | ErrorCode::UNSTABLE_OFFSET_COMMIT) => {}
            _ => self.driver.ask_another(),
        }
        let kind = trouble_kind(error, self.stage.workload.settings.is_external);
        let noted = self.note_trouble(error.to_string(), kind);
        if let (Some(at), Error::Call(CallError::Unknown(api, _, Unknown::NoFrame(_)))) = (noted, error) {
            locked(&self.stage.unanswered).entry((self.process, self.driver.last_node)).or_insert((at, api.clone()));
        }
        if kind != Some(TroubleKind::Unreachable) {
            self.unreachable_since = None;
        } else if self.is_last
            && self.unreachable_since.get_or_insert_with(Instant::now).elapsed()
                > self.stage.workload.settings.patience / 2
        {
            self.stage.stop(format!("the suite cannot reach the broker or read its response: {error}"));
        }
    }

    /// Notes an error, unless it is the same as the last.
    pub fn trouble(&mut self, what: String) {
        self.note_trouble(what, None);
    }

    fn note_trouble(&mut self, what: String, kind: Option<TroubleKind>) -> Option<Time> {
        if kind.is_none() && what == self.last_trouble || base::interrupt::interrupted() {
            return None;
        }
        self.last_trouble.clone_from(&what);
        Some(self.note(Op::Trouble { part: self.part, what, kind }))
    }

    /// Repeats `work` after each error that `may_retry` allows, for a time or until the work is over.
    pub fn insist<T>(
        &mut self,
        time: Duration,
        mut may_retry: impl FnMut(&Error) -> bool,
        mut work: impl FnMut(&mut dyn Caller) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let (until, mut backoff) = (Instant::now() + time, Duration::from_millis(5));
        loop {
            match self.once(REQUEST, &mut work) {
                Err(error) if may_retry(&error) && Instant::now() < until && self.goes_on() => pause(backoff),
                done => return done,
            }
            backoff = (backoff * 2).min(Duration::from_millis(300));
        }
    }

    /// Waits a little after an error that may come again at once.
    pub fn back_off(&self) {
        pause(Duration::from_millis(100));
    }

    /// Starts a producer. With a transactional id, that ends the open transaction of the last one.
    pub fn start_producer(&mut self, transactional_id: Option<String>) -> Option<Producer> {
        let workload = self.stage.workload;
        let protocol = if transactional_id.is_some() { workload.transactions } else { Transactions::default() };
        let start = |caller: &mut dyn Caller| match workload.is_idempotent || transactional_id.is_some() {
            true => Producer::start_with(caller, transactional_id.clone(), TRANSACTION_TIMEOUT_MS),
            false => Ok(Producer::default()),
        };
        let started = self.goes_on().then(|| self.insist(workload.settings.patience, may_pass, start))?;
        let mut producer = started.inspect_err(|_| self.back_off()).ok()?;
        (producer.protocol, producer.trusts_leader) = (protocol, workload.settings.trusts_leader);
        Some(producer)
    }

    /// Sends `count` new values in one batch. Unless it succeeds or fails, the producer cannot go on.
    pub fn send(
        &mut self,
        producer: &mut Producer,
        place: Place,
        count: u32,
        transaction: Option<Time>,
        copies: Vec<(Value, u32)>,
    ) -> Sent {
        let to = self.partition(place);
        self.stage.wait_for_turn(count);
        let mut pending = self.begin_send(producer, place, count, transaction, copies);
        let sent = self.insist_on(&mut pending, producer.is_idempotent(), |caller, batch| {
            producer.send_encoded(caller, to, batch, count as i32)
        });
        self.end_send(pending, sent)
    }

    /// Sends batches of these sizes with all in flight at once, and then repeats those that failed, in order. Returns
    /// whether all succeeded. If not, the idempotent producer cannot go on.
    pub fn send_at_once(&mut self, producer: &mut Producer, place: Place, counts: &[u32]) -> bool {
        let (to, mut window) = (self.partition(place), Vec::new());
        self.stage.wait_for_turn(counts.iter().sum());
        for count in counts {
            window.push(self.begin_send(producer, place, *count, None, Vec::new()));
            producer.advance(to, *count as i32);
        }
        self.driver.deadline = Some(Instant::now() + REQUEST);
        let batches = window.iter().map(|pending| pending.batch.clone());
        let mut attempts = producer.append_at_once(&mut self.driver, to, batches).unwrap_or_default().into_iter();
        let mut goes_on = true;
        for mut pending in window {
            let attempt = attempts.next();
            if let Some(Err(error)) = &attempt {
                pending.is_in_doubt = may_have_appended(&self.stage.workload.settings, error);
                self.after(error);
            }
            let sent = match attempt {
                Some(Ok(offset)) => {
                    self.after_response();
                    Ok(offset)
                }
                _ if goes_on => self.insist_on(&mut pending, true, |caller, batch| producer.append(caller, to, batch)),
                failed => failed.unwrap_or(Err(CallError::Elsewhere.into())),
            };
            goes_on &= self.end_send(pending, sent).phase == Phase::Ok;
        }
        goes_on
    }

    fn begin_send(
        &mut self,
        producer: &Producer,
        place: Place,
        count: u32,
        transaction: Option<Time>,
        copies: Vec<(Value, u32)>,
    ) -> Pending {
        let (at, first) = self.stage.log.send(self.process, place, count, transaction, copies);
        let codecs = &self.stage.workload.codecs;
        let (mut batch, codec) = (Vec::new(), codecs[self.choose(codecs.len() as u64) as usize]);
        let mut writer = BatchWriter::new(&mut batch, BatchHeader { codec, ..producer.header(self.partition(place)) });
        self.payloads.write(&mut writer, first, count);
        writer.finish().expect("a batch of the workload is small");
        Pending { at, first, transaction, batch, is_in_doubt: false }
    }

    /// Repeats `write` for as long as that is safe and may succeed.
    fn insist_on(
        &mut self,
        pending: &mut Pending,
        is_idempotent: bool,
        mut write: impl FnMut(&mut dyn Caller, Vec<u8>) -> Result<i64, Error>,
    ) -> Result<i64, Error> {
        let settings = &self.stage.workload.settings;
        let may_retry = |error: &Error| {
            pending.is_in_doubt |= may_have_appended(settings, error);
            may_pass(error) && (is_idempotent || !pending.is_in_doubt)
        };
        let time = if pending.transaction.is_some() { STEP } else { settings.patience };
        self.insist(time, may_retry, |caller| write(caller, pending.batch.clone()))
    }

    fn end_send(&mut self, pending: Pending, sent: Result<i64, Error>) -> Sent {
        let Pending { at, first, transaction, batch, is_in_doubt } = pending;
        let (phase, offset) = (phase(&sent, is_in_doubt), sent.as_ref().ok().copied().filter(|offset| *offset >= 0));
        let error = sent.as_ref().err().map(ToString::to_string).unwrap_or_default();
        self.note(Op::Done {
            of: at,
            phase,
            offset,
            error: error.clone(),
            bytes: hex(batch.get(..BATCH_HEADER).unwrap_or_default()),
        });
        match sent {
            Ok(_) => _ = self.stage.acknowledged[usize::from(self.process)].fetch_add(1, Ordering::Relaxed),
            Err(Error::Refused(_, code)) if FORGOTTEN.contains(&code) && transaction.is_none() => {
                self.note(Op::Forgotten { what: error });
            }
            Err(_) => self.back_off(),
        }
        Sent { phase, first, offset }
    }

    /// Commits or aborts. Returns whether that succeeded, and whether the producer can go on.
    pub fn end(&mut self, producer: &mut Producer, transaction: Time, commits: bool) -> (bool, bool) {
        let at = self.begin(if commits { Op::Commit { transaction } } else { Op::Abort { transaction } });
        let (mut was_in_doubt, mut may_arrive) = (false, false);
        let may_retry = |error: &Error| {
            was_in_doubt |= is_in_doubt(error, &NOT_COMMITTED);
            may_arrive |= matches!(error, Error::Call(CallError::Unknown(..)));
            may_pass(error)
        };
        let ended = self.insist(STEP, may_retry, |caller| producer.end(caller, commits));
        self.done(at, phase(&ended, was_in_doubt), &ended);
        // Only a new epoch keeps a request without a response from ending the next transaction (KAFKA-17754).
        (ended.is_ok(), ended.is_ok() && !(may_arrive && producer.protocol == Transactions::First))
    }
}

#[cfg(test)]
mod tests {
    use codec::ApiVersion;

    use super::*;

    #[test]
    fn a_response_above_the_suites_limit_is_no_stall_of_the_broker() {
        let kind = |received| {
            let error = CallError::Unknown("Fetch".to_owned(), ApiVersion(12), Unknown::NoFrame(received));
            trouble_kind(&error.into(), false)
        };
        assert_eq!(kind(Received::TooLarge(46 << 20)), Some(TroubleKind::Unreachable));
        assert_eq!(kind(Received::Unfinished), None);
    }
}
