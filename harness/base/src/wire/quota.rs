//! A broker's quota on the partitions that are created and deleted (KIP-599), as all threads of a run share it.
//!
//! The broker keeps a bucket of tokens. It takes a request while the bucket is not in debt, and otherwise answers with
//! error 89 and the time until the debt is paid. Nothing here waits or takes turns before the first such error.

use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread::{self, ThreadId};
use std::time::{Duration, Instant};

use codec::ErrorCode;

use crate::interrupt::{HEARD, interrupted, pause};
use crate::output;
use crate::parallel::locked;
use crate::timeouts::QUOTA;

/// The wait after a refusal that names a shorter time, or none.
const SHORTEST_WAIT: Duration = Duration::from_millis(10);
/// The user hears of a wait that is longer than this.
const LONG_WAIT: Duration = Duration::from_secs(30);
/// After so many refusals in a row, waiting does not help. Other clients may take the tokens now and then.
const MOST_REFUSALS: u32 = 30;
/// The median of so many measurements ignores those that a topic with several partitions has spoiled.
const SAMPLES: usize = 9;

/// Clones share one quota.
#[derive(Clone, Debug, Default)]
pub struct Quota(Arc<(Mutex<State>, Condvar)>);

#[derive(Debug, Default)]
struct State {
    /// The thread that may spend the quota.
    holder: Option<ThreadId>,
    /// The throttle time of the last refusal, and when it ended.
    refusal: Option<(Duration, Instant)>,
    /// When the last throttle time ends, also one that came without a refusal.
    free_at: Option<Instant>,
    /// The topics that the broker has taken since the last refusal.
    taken: u32,
    /// The last measurements of the time for one partition.
    samples: Vec<Duration>,
    waited: Duration,
    /// Whether a wait was in vain, and the broker has taken nothing since.
    is_hopeless: bool,
}

/// What the response to a request that creates or deletes partitions says about the quota.
#[derive(Clone, Copy, Debug)]
pub struct Reply {
    throttle: Duration,
    taken: u32,
    pub is_refused: bool,
}

impl Reply {
    /// `codes` has the error code of each topic.
    pub fn new(throttle: Duration, codes: impl IntoIterator<Item = ErrorCode>) -> Reply {
        let codes = Vec::from_iter(codes);
        let taken = codes.iter().map(|code| u32::from(*code == ErrorCode::NONE)).sum();
        Reply { throttle, taken, is_refused: codes.contains(&ErrorCode::THROTTLING_QUOTA_EXCEEDED) }
    }
}

impl State {
    fn hear(&mut self, reply: Reply, now: Instant) {
        self.taken += reply.taken;
        self.is_hopeless &= reply.taken == 0;
        if reply.throttle > QUOTA {
            self.is_hopeless |= reply.is_refused;
            return;
        }
        if reply.is_refused {
            let throttle = reply.throttle.max(SHORTEST_WAIT);
            // The bucket is empty at the end of each throttle time, so what came in between has paid for what was taken.
            let earlier = self.refusal.replace((throttle, now + throttle));
            if let (Some((_, end)), taken @ 1..) = (earlier, std::mem::take(&mut self.taken)) {
                self.samples.insert(0, (now + throttle).saturating_duration_since(end) / taken);
                self.samples.truncate(SAMPLES);
            }
        }
        if let Some((_, end)) = self.refusal {
            self.free_at = self.free_at.max(Some(end.max(now + reply.throttle)));
        }
    }

    fn time_per_partition(&self) -> Option<Duration> {
        let mut samples = self.samples.clone();
        samples.sort();
        (samples.len() == SAMPLES).then(|| samples[SAMPLES / 2])
    }
}

/// The right to spend the quota. Without turns, the threads would take each other's tokens. It is empty if the thread
/// has that right already.
pub struct Turn<'q>(Option<&'q Quota>);

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        if let Some(quota) = self.0 {
            quota.state().holder = None;
            quota.0.1.notify_all();
        }
    }
}

impl Quota {
    fn state(&self) -> MutexGuard<'_, State> {
        locked(&self.0.0)
    }

    /// Whether the broker has refused a request for its quota, and waiting helps.
    pub fn is_felt(&self) -> bool {
        let state = self.state();
        state.refusal.is_some() && !state.is_hopeless
    }

    /// How long the broker takes to allow one more partition, once that is measured.
    pub fn time_per_partition(&self) -> Option<Duration> {
        self.state().time_per_partition()
    }

    /// For how long the run has waited for the quota.
    pub fn waited(&self) -> Duration {
        self.state().waited
    }

    pub fn hear(&self, reply: Reply) {
        self.state().hear(reply, Instant::now());
    }

    /// Repeats a request until the quota lets it through. A refused request has no effect, so that is safe.
    pub fn spend<T, E>(&self, mut send: impl FnMut() -> Result<(T, Reply), E>) -> Result<T, E> {
        let mut turn = self.is_felt().then(|| self.save_for(0)).flatten();
        let (mut refusals, mut waited) = (0, Duration::ZERO);
        loop {
            let (response, reply) = send()?;
            self.hear(reply);
            (refusals, waited) =
                if reply.taken > 0 { (0, reply.throttle) } else { (refusals + 1, waited + reply.throttle) };
            self.state().is_hopeless |= reply.is_refused && (refusals >= MOST_REFUSALS || waited > QUOTA);
            // The broker does not read from the connection for the throttle time, also if it has taken the request.
            if reply.is_refused || !reply.throttle.is_zero() {
                let again = self.save_for(0);
                turn = turn.or(again);
            }
            if !reply.is_refused || !self.is_felt() || interrupted() {
                return Ok(response);
            }
        }
    }

    /// Takes the turn, and waits until the bucket has tokens for so many partitions. `None` if no quota is felt.
    pub fn save_for(&self, partitions: u32) -> Option<Turn<'_>> {
        let turn = self.is_felt().then(|| self.take_turn())?;
        let wait = {
            let state = self.state();
            let (throttle, _) = state.refusal.filter(|_| !state.is_hopeless)?;
            let debt = state.free_at?.saturating_duration_since(Instant::now());
            (debt + state.time_per_partition().unwrap_or(throttle) * partitions).min(QUOTA)
        };
        if wait > LONG_WAIT {
            output::tell(format_args!("waiting {} s for the broker's quota on partitions", wait.as_secs()));
        }
        self.state().waited += wait;
        pause(wait);
        Some(turn)
    }

    fn take_turn(&self) -> Turn<'_> {
        let (own, mut state) = (thread::current().id(), self.state());
        while state.holder.is_some_and(|holder| holder != own) && !interrupted() {
            state = self.0.1.wait_timeout(state, HEARD).unwrap_or_else(PoisonError::into_inner).0;
        }
        let is_free = state.holder.is_none();
        state.holder.get_or_insert(own);
        Turn(is_free.then_some(self))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const REFUSED: ErrorCode = ErrorCode::THROTTLING_QUOTA_EXCEEDED;

    #[test]
    fn refusals_show_the_rate_despite_large_topics_and_slow_responses() {
        let (ms, start, mut state) = (Duration::from_millis, Instant::now(), State::default());
        // The broker allows one partition in 1,200 ms. Each refusal comes 300 ms after the bucket was empty.
        let mut empty = start;
        for partitions in [1, 1, 15, 1, 1, 2, 1, 1, 1, 1] {
            assert_eq!(state.time_per_partition(), None);
            state.hear(Reply::new(ms(0), [ErrorCode::NONE]), empty);
            state.hear(Reply::new(ms(1200 * partitions - 300), [REFUSED]), empty + ms(300));
            empty += ms(1200 * partitions);
        }
        assert_eq!((state.time_per_partition(), state.free_at), (Some(ms(1200)), Some(empty)));
    }

    #[test]
    fn a_request_is_repeated_only_while_waiting_may_help() {
        let sends = |quota: &Quota, throttle: Duration, refusals: u32| {
            let mut count = 0;
            let Ok(()) = quota.spend::<_, std::convert::Infallible>(|| {
                count += 1;
                Ok(((), Reply::new(throttle, [if count <= refusals { REFUSED } else { ErrorCode::NONE }])))
            });
            count
        };
        let quota = Quota::default();
        assert_eq!((sends(&quota, QUOTA / 2, 0), quota.waited()), (1, Duration::ZERO), "only error 89 shows a quota");
        assert_eq!(sends(&quota, Duration::ZERO, 3), 4);
        assert_eq!(sends(&quota, Duration::ZERO, u32::MAX), MOST_REFUSALS);
        assert_eq!(sends(&quota, Duration::ZERO, u32::MAX), 1);
        assert_eq!([0, 2].map(|refusals| sends(&quota, Duration::ZERO, refusals)), [1, 3]);
        assert_eq!(sends(&Quota::default(), QUOTA * 2, 1), 1);
    }
}
