//! Checks that the cases catch each faulty client, and let the correct one pass.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use codec::{ApiVersion, Protocol};

use super::titles;
use base::judge::outcome_of;
use base::parallel::in_parts;
use base::pattern::Globs;
use base::peer::OperationSupport;
use base::rows::{Level, Op, Outcome, Verdict, with_retries};
use clients::calls::{Client, ClientCase};
use clients::sessions::{self, Abilities, SessionCase};
use kafka_conform::catalogue::Catalogue;
use kafka_conform::tester::fake_client::{FAULTS, FEATURES, FakeClient, Fault};

/// Number of cases that run concurrently. They spend most of their time waiting.
const AT_ONCE: usize = 24;

/// The outcome of one case.
fn judged(
    protocol: &'static Protocol,
    case: &ClientCase,
    version: ApiVersion,
    met: &Client,
    fault: &'static str,
) -> Outcome {
    with_retries(&mut || {
        let mut client = FakeClient::new(fault);
        let record = clients::calls::run(protocol, case, version, met, &mut |message, _| client.drive(&message));
        let judgement = clients::calls::judge(protocol, case, version, &record);
        let subject = case.head.subject(protocol, version, Op::Drive);
        (outcome_of(subject, "fake-client@1", judgement, Level::Observed, Duration::ZERO), false)
    })
}

/// Runs the session cases that target a fault, side by side. Returns the case that caught it, or what was unexpected.
fn in_sessions(protocol: &Protocol, fault: &Fault, about: &Globs) -> anyhow::Result<String> {
    let abilities = Abilities { features: FEATURES.into(), ..Abilities::default() };
    let checks = Vec::from_iter(sessions::checks().filter(|(case, version)| about.matches(&case.head.id(*version))));
    let judged = |(case, version): &(&SessionCase, ApiVersion)| {
        let mut client = FakeClient::new(fault.name);
        let record = sessions::run(case, *version, &abilities, &mut |message, _| client.drive(&message));
        let (subject, judgement) =
            (case.head.subject(protocol, *version, Op::Drive), sessions::judge(case, *version, &record));
        outcome_of(subject, "fake-client@1", judgement, Level::Must, Duration::ZERO)
    };
    let outcomes = in_parts(AT_ONCE.min(checks.len()), |part| {
        Vec::from_iter(checks.iter().skip(part).step_by(AT_ONCE).map(judged))
    });
    let outcomes = outcomes.concat();
    let told =
        |one: &Outcome| anyhow::anyhow!("{}: {:?} {}", one.case, one.class, one.detail.as_deref().unwrap_or_default());
    let first = outcomes.first().ok_or_else(|| anyhow::anyhow!("no case targets this fault"))?;
    match fault.class {
        Some(class) => titles::held(outcomes.iter().find(|one| one.class == Some(class)).ok_or(told(first))?),
        // It does not try as hard as a library, so it may differ.
        None => outcomes
            .iter()
            .find(|one| one.verdict == Verdict::Fail)
            .map_or(Ok(fault.cases.to_owned()), |one| Err(told(one))),
    }
}

/// The result of [`check`].
pub struct Checked {
    /// For each fault, the case that caught it or the unexpected outcome.
    pub found: Vec<Result<String, String>>,
    /// Failures of the control, the client without a fault.
    pub control: Vec<String>,
}

/// Runs each faulty client against the cases that target its fault, and the correct client against all cases
/// of a default run.
pub fn check(cases: &Catalogue) -> anyhow::Result<Checked> {
    let protocol = definitions::bundled();
    let mut honest = FakeClient::default();
    let operations: BTreeMap<String, OperationSupport> =
        serde_json::from_value(honest.handshake()["operations"].take())?;
    let met = Client::meet(protocol, "fake-client@1", &operations, &mut |message, _| honest.drive(&message))?;
    let all: Vec<(&ClientCase, ApiVersion)> =
        cases.clients.iter().flat_map(|case| case.head.versions.iter().map(move |version| (case, version))).collect();
    let usual = met.checks(protocol, all.clone(), &mut |message, _| honest.drive(&message));
    let found = |fault: &Fault| -> anyhow::Result<Result<String, String>> {
        // Each faulty client has to pass the baselines of the derived cases itself.
        let met = met.clone();
        let about = Globs::new(&[fault.cases.to_owned()])?;
        if fault.is_of_sessions() {
            return Ok(in_sessions(protocol, fault, &about).map_err(|other| other.to_string()));
        }
        let mut other = "no case targets this fault".to_owned();
        for (case, version) in all.iter().filter(|(case, version)| about.matches(&case.head.id(*version))) {
            let outcome = judged(protocol, case, *version, &met, fault.name);
            let first = outcome.first.as_ref().and_then(|first| first.class);
            match fault.class {
                Some(class) if outcome.class.or(first) == Some(class) => return titles::held(&outcome).map(Ok),
                None if outcome.class.is_some() => return Ok(Err(format!("{}: {:?}", outcome.case, outcome.class))),
                _ => {}
            }
            if outcome.verdict != Verdict::Unsupported {
                other = format!("{}: {:?} {}", outcome.case, outcome.class, outcome.detail.unwrap_or_default());
            }
        }
        Ok(if fault.class.is_none() { Ok(fault.cases.to_owned()) } else { Err(other) })
    };
    let bad = |(case, version): &(&ClientCase, ApiVersion)| {
        let outcome = judged(protocol, case, *version, &met, "");
        // On a busy machine, the client may time out once.
        let fine = matches!(outcome.verdict, Verdict::Pass | Verdict::Variant | Verdict::Unsupported | Verdict::Flaky);
        (!fine).then(|| format!("{}: {}", outcome.case, outcome.detail.unwrap_or_default()))
    };
    let (next, of_fault) = (AtomicUsize::new(0), &found);
    std::thread::scope(|scope| {
        let faults: Vec<_> = FAULTS.iter().map(|fault| scope.spawn(move || of_fault(fault))).collect();
        let work = || std::iter::from_fn(|| usual.get(next.fetch_add(1, Ordering::Relaxed))).filter_map(bad).collect();
        let workers: Vec<_> = (0..AT_ONCE).map(|_| scope.spawn(work)).collect();
        let joined = |panic| std::panic::resume_unwind(panic);
        let found =
            faults.into_iter().map(|fault| fault.join().unwrap_or_else(joined)).collect::<anyhow::Result<_>>()?;
        let control: Vec<Vec<String>> = workers
            .into_iter()
            .map(|worker| worker.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
            .collect();
        let mut control = control.concat();
        control.sort();
        Ok(Checked { found, control })
    })
}
