//! Fuzzes a client with generated responses. The client must survive, report no false success and handle the next call.

use std::sync::Arc;
use std::time::Instant;

use codec::properties::{choices, seeded_value};
use codec::{AbsentFields, ApiVersion, Layout, MessageKind, Protocol, Value, decode, encode, hex};
use serde_json::json;

use super::derived::{self, Call};
use super::{Client, ClientCase, bootstrap, judge, operations, read_case, run};
use crate::server::{behind_addresses, honest};
use base::judge::outcome_of;
use base::mutation::{self, Ask, Cause, Fault, Input, mutate, one_of, shorter};
use base::rows::{Class, Level, Op, Outcome, Verdict};
use base::secrets::Secrets;

/// Generates responses and judges how a client handles them. An input is the part of a response after its last address,
/// so that the client is never sent to another machine.
pub struct Fuzzer {
    protocol: &'static Protocol,
    client: Client,
    answers: Vec<Usual>,
}

/// A normal response, and the call that triggers it.
struct Usual {
    call: Call,
    layout: Arc<Layout>,
    body: Vec<u8>,
    /// The length of the body up to the end of its last address.
    fixed: usize,
}

impl Fuzzer {
    /// Creates a fuzzer for a probed client. It covers the APIs and versions that the client supports and `wanted`
    /// selects.
    pub fn new(protocol: &'static Protocol, client: Client, wanted: &dyn Fn(&str, ApiVersion) -> bool) -> Fuzzer {
        let called = operations().map(|(_, api)| api).filter(|api| bootstrap().all(|first| first != *api));
        let mut answers = Vec::new();
        for api in bootstrap().chain(called) {
            let Some(spec) = protocol.api(api, MessageKind::Response) else { continue };
            for version in spec.valid_versions.iter().filter(|version| wanted(&spec.name, *version)) {
                let Some(call) = derived::call(protocol, api).filter(|call| client.has(call.operation, call.api))
                else {
                    continue;
                };
                let is_bootstrap = call.api != api;
                // For bootstrap APIs, clients pick the highest version that they support.
                let is_had = if is_bootstrap {
                    spec.valid_versions.highest() == Some(version)
                } else {
                    client.has_version(call.operation, api, version)
                };
                let Ok(layout) = protocol.layout(&spec.name, version) else { continue };
                let answer = match is_bootstrap {
                    true => honest(protocol, derived::script(protocol, &call), spec, version).unwrap_or_default(),
                    false => call.answer.clone(),
                };
                let body =
                    Value::from_json(&layout, &answer, AbsentFields::Drop).and_then(|value| encode(&layout, &value));
                if let (true, Ok(body)) = (is_had, body) {
                    let fixed = behind_addresses(&layout, &body);
                    answers.push(Usual { call, layout, body, fixed });
                }
            }
        }
        Fuzzer { protocol, client, answers }
    }

    /// Whether there is nothing to fuzz.
    pub fn is_empty(&self) -> bool {
        self.answers.is_empty()
    }

    fn usual(&self, layout: &Layout) -> Option<&Usual> {
        let is_it = |usual: &&Usual| {
            usual.layout.spec().name == layout.spec().name && usual.layout.version() == layout.version()
        };
        self.answers.iter().find(is_it)
    }

    /// Returns the full response body for an input, and whether it decodes. Returns `None` if it throttles the client.
    fn whole(usual: &Usual, input: &[u8]) -> Option<(Vec<u8>, bool)> {
        let bytes = [&usual.body[..usual.fixed], input].concat();
        let read = decode(&usual.layout, &bytes).ok();
        let waits = read.as_ref().and_then(|read| read.view().get("ThrottleTimeMs")?.integer()).unwrap_or_default();
        let is_read = read.is_some();
        (waits == 0).then_some((bytes, is_read))
    }

    /// Builds the case for an input.
    fn case(&self, usual: &Usual, input: &[u8]) -> Option<ClientCase> {
        let (_, is_read) = Fuzzer::whole(usual, input)?;
        let Call { operation, api: called, drive, answer } = &usual.call;
        let api = usual.layout.spec().api_name();
        // A response that decodes may contain anything, even a result for a different resource.
        let due = match (is_read, api == *called) {
            (true, _) => json!("anything"),
            (false, true) => json!(["answer", "failed"]),
            (false, false) => json!(["answer", "failed", "refused"]),
        };
        let drive = |timeout: u64| {
            let mut drive = drive.clone();
            drive["timeout_ms"] = timeout.into();
            drive
        };
        let mut replies = vec![json!({ "api": api, "times": 1, "tail": hex(input) })];
        if api == *called {
            replies[0]["value"] = answer.clone();
        }
        replies.push(json!({ "api": called, "value": answer }));
        let json = json!({
            "id": "generated-answer", "versions": usual.layout.version().to_string(), "level": "must",
            "cite": [format!("{}.{operation}", usual.layout.spec().name)],
            "requires": "The client survives, reports no false success and handles the next call.",
            "drive": drive(1_000), "broker": { "replies": replies }, "expect": { "outcome": due },
            "then": [{ "drive": drive(5_000), "expect": { "outcome": "answer" } }],
        });
        read_case("", api, &json).ok()
    }

    fn judged(&self, case: &ClientCase, version: ApiVersion, ask: Ask) -> Outcome {
        let started = Instant::now();
        let record = run(self.protocol, case, version, &self.client, ask);
        let judgement = judge(self.protocol, case, version, &record);
        let subject = case.head.subject(self.protocol, version, Op::Drive);
        outcome_of(subject, &self.client.name, judgement, Level::Must, started.elapsed())
    }
}

impl mutation::Fuzzer for Fuzzer {
    /// An even number generates a value, if the response has no address. Otherwise, a normal response is mutated.
    fn input(&self, number: u64) -> Option<Input> {
        let choose = &mut choices(number / 2);
        let usual = one_of(&self.answers, choose)?;
        let layout = usual.layout.clone();
        let bytes = if number.is_multiple_of(2) && usual.fixed == 0 {
            let mut value = seeded_value(&layout, number / 2);
            if let Value::Struct(fields) = &mut value
                && let Some(waits) = fields.get_mut("ThrottleTimeMs")
            {
                *waits = Value::Integer(0);
            }
            encode(&layout, &value).ok()?
        } else {
            let mut bytes = usual.body[usual.fixed..].to_vec();
            mutate(&mut bytes, &|_| 0, choose);
            bytes
        };
        Fuzzer::whole(usual, &bytes).map(|_| Input { layout, bytes })
    }

    /// A fault counts only if it occurs twice.
    fn fault(&self, input: &Input, ask: Ask) -> Option<Fault> {
        let case = self.case(self.usual(&input.layout)?, &input.bytes)?;
        let version = input.layout.version();
        let is_fault = |outcome: &Outcome| matches!(outcome.verdict, Verdict::Fail | Verdict::HarnessError);
        let first = self.judged(&case, version, ask);
        if !is_fault(&first) {
            return None;
        }
        let outcome = self.judged(&case, version, ask).without(Secrets::of_environment());
        let cause = Cause(outcome.class, String::new(), outcome.clue(), String::new());
        (is_fault(&outcome) && outcome.class == first.class).then(|| Fault {
            input: input.clone(),
            info: case.head.info(),
            outcome,
            cause,
        })
    }

    fn smaller(&self, input: &Input) -> Vec<Input> {
        shorter(&input.bytes).into_iter().map(|bytes| Input { layout: input.layout.clone(), bytes }).collect()
    }

    fn tries(&self, class: Option<Class>) -> usize {
        match class {
            // Each attempt costs up to half a minute or a process restart.
            Some(Class::Hang) => 2,
            Some(Class::Crash | Class::Memory) => 40,
            _ => 200,
        }
    }
}
