//! Applies the rules to live traffic that is only a part of what a broker gets, as in `stress` and `proxy`.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Instant;

use super::{Checker, Early, Found, Micros, Scope, Violation, Way};
use crate::stress::Log;
use crate::stress::event::{Op, Part, TroubleKind};
use crate::stress::workload::{SUITE, noting_breaches};
use base::api;
use base::parallel::locked;
use base::rows::Level;
use base::wire::header::start_of_header;
use base::wire::watch::{Observer, Watch};

/// Several connections can share it.
pub struct Watcher {
    checker: Mutex<Checker<'static>>,
    began: Instant,
}

impl Default for Watcher {
    fn default() -> Watcher {
        Watcher {
            checker: Mutex::new(Checker::new(definitions::bundled(), Scope::Part, Early::ALL)),
            began: Instant::now(),
        }
    }
}

impl std::fmt::Debug for Watcher {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Watcher")
    }
}

impl Watcher {
    /// Judges a response that has just arrived.
    pub fn judge(&self, request: &[u8], sent: Instant, response: &[u8], way: Way) -> Found {
        let (sent, received) = (self.micros(sent), self.micros(Instant::now()));
        locked(&self.checker).receive((request, sent), (response, received), way)
    }

    pub fn micros(&self, time: Instant) -> Micros {
        time.saturating_duration_since(self.began).as_micros() as Micros
    }
}

/// Keeps the first violations of each rule in the driver's traffic.
#[derive(Debug, Default)]
struct Collector {
    watcher: Watcher,
    found: Mutex<Vec<(Violation, String)>>,
}

impl Observer for Collector {
    fn observe(&self, node: Option<SocketAddr>, request: &[u8], sent: Instant, response: &[u8]) {
        const OF_A_RULE: usize = 20;
        for violation in self.watcher.judge(request, sent, response, Way { node, ..Way::default() }).violations {
            let mut found = locked(&self.found);
            let name = start_of_header(request).and_then(|(key, ..)| api::with_key(key.0)).map_or("", |api| &api.name);
            if found.iter().filter(|(earlier, _)| earlier.rule.name == violation.rule.name).count() < OF_A_RULE {
                let what = format!("{name} breaks the invariant {}: {}", violation.rule.name, violation.what);
                found.push((violation, what));
            }
        }
    }
}

/// Runs a workload, and adds to its history each response that breaks the protocol or an invariant.
pub fn noting_violations<T>(log: &Log, watches: &[&Watch], run: impl FnOnce() -> T) -> T {
    let collector = Arc::new(Collector::default());
    watches.iter().for_each(|watch| watch.set_observer(Some(collector.clone())));
    let result = noting_breaches(log, watches, run);
    watches.iter().for_each(|watch| watch.set_observer(None));
    for (violation, what) in locked(&collector.found).drain(..) {
        let kind = if violation.rule.level == Level::Must { TroubleKind::WrongAnswer } else { TroubleKind::OddAnswer };
        log.note(SUITE, None, Op::Trouble { part: Part::Produce, what, kind: Some(kind) });
    }
    result
}
