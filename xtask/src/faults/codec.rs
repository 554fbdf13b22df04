//! Checks that a case written for each fault of a codec catches it.

use super::titles;
use base::pattern::Globs;
use base::peer::{Answer, LINE_LIMIT, Launch};
use base::rows::{Class, Level, Outcome, Role, Verdict};
use cases::kebab;
use indicatif::ProgressDrawTarget;
use kafka_conform::catalogue::Catalogue;
use kafka_conform::codecs::Vector;
use kafka_conform::codecs::judge::{self, Observation};
use kafka_conform::record::Recorder;
use kafka_conform::session::{Plan, Session};
use kafka_conform::tester::fake_codec::{Deed, Due, Fault, Switch, act};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

/// Whether detecting the fault requires a separate process.
fn needs_a_process(fault: &Fault) -> bool {
    matches!(fault.due, Due::Adapter | Due::Case { class: Class::Crash | Class::Hang, .. })
}

/// Whether and how the suite detected a fault.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Found {
    /// A case that targets the fault caught it. Holds the case id and the class.
    By(String, Class),
    /// The suite rejected the adapter.
    Disbelieved(String),
    /// No case that targets the fault caught it. Holds another case that failed, if any.
    Nothing(Option<String>),
}

impl Found {
    /// Whether the fault was caught in the required way.
    pub fn is_caught(&self) -> bool {
        !matches!(self, Found::Nothing(_))
    }
}

impl fmt::Display for Found {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Found::By(case, class) => write!(f, "{case} ({})", kebab(&format!("{class:?}"))),
            Found::Disbelieved(why) => write!(f, "the probe ({why})"),
            Found::Nothing(None) => f.write_str("NOTHING"),
            Found::Nothing(Some(other)) => write!(f, "NOTHING that targets it, only {other}"),
        }
    }
}

/// Tests each fault. `program` is the path of this binary, which runs the faults that need a separate process.
pub fn check(faults: &[Fault], cases: &Catalogue, program: &str) -> anyhow::Result<Vec<Found>> {
    let found = |fault: &Fault| match needs_a_process(fault) {
        true => outside(fault, cases, program),
        false => within(fault, cases),
    };
    std::thread::scope(|scope| {
        // Run the separate processes concurrently, because they mostly wait for a timeout.
        let waiting: Vec<_> =
            faults.iter().map(|fault| needs_a_process(fault).then(|| scope.spawn(move || found(fault)))).collect();
        let pairs = faults.iter().zip(waiting);
        pairs
            .map(|(fault, waiting)| match waiting {
                Some(thread) => thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)),
                None => found(fault),
            })
            .collect()
    })
}

/// Returns the failures of a correct peer, which must be empty. Variants that a rule allows are not failures.
pub fn control(cases: &Catalogue, program: &str) -> anyhow::Result<Vec<String>> {
    let few = selected(&Fault { due: Due::Adapter, ..Fault::CONTROL }, cases)?;
    let outcomes = certify(&Fault::CONTROL.name(), few, cases, program)?;
    let within = cases.vectors.cases.iter().flat_map(|case| outcomes_of(case, None));
    let bad = within.chain(outcomes).filter(|outcome| !matches!(outcome.verdict, Verdict::Pass | Verdict::Variant));
    Ok(bad.map(|outcome| format!("{}: {}", outcome.case, outcome.detail.unwrap_or_default())).collect())
}

/// Tests a fault in this process, starting with the cases that target it.
fn within(fault: &Fault, cases: &Catalogue) -> anyhow::Result<Found> {
    let due = Caught::new(fault)?;
    let (about, others): (Vec<&Vector>, Vec<&Vector>) = cases.vectors.cases.iter().partition(|case| due.is_about(case));
    let mut outcomes = about.iter().flat_map(|case| outcomes_of(case, fault.switch));
    if let Some(outcome) = outcomes.find(|outcome| due.is_it(outcome)) {
        return Ok(Found::By(titles::held(&outcome)?, due.class));
    }
    let outcomes = about.iter().chain(&others).flat_map(|case| outcomes_of(case, fault.switch));
    let mut outcomes = outcomes.filter(|outcome| outcome.class.is_some());
    Ok(Found::Nothing(outcomes.next().map(|outcome| named(&outcome))))
}

fn named(outcome: &Outcome) -> String {
    let class = outcome.class.map_or_else(|| "harness-error".to_owned(), |class| kebab(&format!("{class:?}")));
    format!("{} ({class})", outcome.case)
}

/// The outcomes of a case with a peer that has this fault.
fn outcomes_of(case: &Vector, fault: Option<Switch>) -> impl Iterator<Item = Outcome> {
    judge::operations(case).iter().map(move |&op| {
        let seen = match act(definitions::bundled(), fault, judge::request(case, op), 0) {
            Deed::Answer(answer) => Observation::from(Answer::Line(answer)),
            Deed::Ends | Deed::Aborts => Observation::Crashed("simulated crash".to_owned()),
            Deed::Hangs => Observation::Hung(Duration::ZERO),
            Deed::Floods(_) => Observation::Broken("endless replies".to_owned()),
        };
        judge::judge(case, op, &seen, "fake", Level::Observed, Duration::ZERO)
    })
}

/// Tests a fault in a separate process, with a case that targets it.
fn outside(fault: &Fault, cases: &Catalogue, program: &str) -> anyhow::Result<Found> {
    let name = fault.switch.map_or_else(|| Fault::CONTROL.name(), |_| fault.name());
    let outcomes = certify(&name, selected(fault, cases)?, cases, program);
    if let Due::Adapter = fault.due {
        return Ok(match outcomes {
            Err(error) => Found::Disbelieved(format!("{error:#}")),
            Ok(outcomes) => {
                let error = outcomes.into_iter().find(|outcome| outcome.verdict == Verdict::HarnessError);
                error.map_or(Found::Nothing(None), |outcome| Found::Disbelieved(outcome.detail.unwrap_or_default()))
            }
        });
    }
    let (due, outcomes) = (Caught::new(fault)?, outcomes?);
    Ok(match outcomes.iter().find(|outcome| due.is_it(outcome)) {
        Some(outcome) => Found::By(titles::held(outcome)?, due.class),
        None => Found::Nothing(outcomes.iter().find(|outcome| outcome.verdict != Verdict::Pass).map(named)),
    })
}

/// Selects one case that targets the fault, or that every peer must pass. A hang costs one timeout per case.
fn selected(fault: &Fault, cases: &Catalogue) -> anyhow::Result<BTreeSet<String>> {
    let due = match fault.due {
        Due::Case { .. } => Caught::new(fault)?,
        Due::Adapter => Caught::new(&Fault { due: ANY, ..*fault })?,
    };
    Ok(cases.vectors.cases.iter().filter(|case| due.is_about(case)).take(1).map(|case| case.id.clone()).collect())
}

/// A case that applies to every peer.
const ANY: Due = Due::Case { rule: "well-formed", cases: "codec/describe-configs-response/*", class: Class::Crash };

fn certify(fault: &str, selected: BTreeSet<String>, cases: &Catalogue, program: &str) -> anyhow::Result<Vec<Outcome>> {
    let plan = Plan { level: Level::Must, jobs: 1, seed: 1, publish: false, time_limit: None, all_cases: false };
    let session = Session::new(cases, &plan, selected, Recorder::in_memory(), ProgressDrawTarget::hidden());
    let command = [program, "fake", "codec", "--fault", fault].map(str::to_owned).to_vec();
    let launch = Launch { command, env: BTreeMap::new(), reserves: None, longest_line: LINE_LIMIT };
    Ok(session.certify(Role::Codec, launch)?.outcomes)
}

/// A fault's [`Due::Case`], ready to be compared.
struct Caught {
    rule: &'static str,
    cases: Globs,
    class: Class,
}

impl Caught {
    fn new(fault: &Fault) -> anyhow::Result<Caught> {
        let Due::Case { rule, cases, class } = fault.due else { anyhow::bail!("{} has no case", fault.name()) };
        Ok(Caught { rule, cases: Globs::new(&[cases.to_owned()])?, class })
    }

    fn is_about(&self, case: &Vector) -> bool {
        case.rule.id == self.rule && self.cases.matches(&case.id)
    }

    /// Whether the outcome has the expected deviation. A peer that hangs after several requests passes the retry, so
    /// only its first attempt has the class.
    fn is_it(&self, outcome: &Outcome) -> bool {
        let first = outcome.first.as_ref().and_then(|first| first.class);
        outcome.class.or(first) == Some(self.class)
    }
}
