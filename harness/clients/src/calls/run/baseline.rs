//! Runs the unchanged response before the cases that are derived from it. A client that fails the unchanged response
//! would fail all of them for that one reason.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use codec::{ApiVersion, Protocol};

use super::{Client, Drive, Record, run};
use crate::calls::derived::{self, Baseline};
use crate::calls::{ClientCase, judge};
use base::judge::{Judgement, outcome_of};
use base::parallel::locked;
use base::rows::{Level, Op, Reason, UNPASSED_BASE, Verdict, with_retries};

/// The verdict and the reason for the cases that a baseline blocks, or `None` if the client passes it.
type Blocked = Option<(Verdict, String, Option<Reason>)>;

/// The baselines that a client has run, by case id. A clone starts empty, because it may drive another client.
#[derive(Debug, Default)]
pub(crate) struct Baselines(Mutex<BTreeMap<String, Arc<OnceLock<Blocked>>>>);

impl Clone for Baselines {
    fn clone(&self) -> Baselines {
        Baselines::default()
    }
}

/// Returns the record of a derived case whose baseline the client does not pass. Each baseline runs once.
pub(super) fn blocked(
    protocol: &'static Protocol,
    case: &ClientCase,
    version: ApiVersion,
    client: &Client,
    drive: Drive<'_>,
) -> Option<Record> {
    let baseline: Baseline = case.baseline.filter(|baseline| baseline.slug() != case.head.slug)?;
    let unchanged = derived::unchanged(protocol, &case.head.api, baseline, version)?;
    let id = unchanged.head.id(version);
    let once = locked(&client.baselines.0).entry(id.clone()).or_default().clone();
    let blocked = once.get_or_init(|| {
        let mut last = Judgement::pass();
        with_retries(&mut || {
            last = judge(protocol, &unchanged, version, &run(protocol, &unchanged, version, client, drive));
            let subject = unchanged.head.subject(protocol, version, Op::Drive);
            (outcome_of(subject, &client.name, last.clone(), Level::Must, Duration::ZERO), false)
        });
        match last.verdict {
            Verdict::Pass => None,
            Verdict::Fail => {
                let why = format!("{UNPASSED_BASE}{id}, which has the response without the change");
                Some((Verdict::NotRun, why, Some(Reason::BaseFailed)))
            }
            other => Some((other, last.detail.unwrap_or_default(), last.reason)),
        }
    });
    blocked.clone().map(|(verdict, why, reason)| match reason {
        Some(reason) => Record::Skipped(verdict, why, reason),
        None => Record::Unasked(verdict, why),
    })
}
