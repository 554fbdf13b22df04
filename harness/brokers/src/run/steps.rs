//! Sends the steps of a case, and repeats each until its response is final.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use anyhow::{anyhow, bail, ensure};
use codec::NodeRef;

use super::conversation::CaseRun;
use super::own_request::{FETCH, PRODUCE};
use super::patience::{Action, Attempts, Responses, next_action};
use super::retry::{THROTTLED, Transient, is_retriable};
use super::staging::Posted;
use super::timeout_for;
use crate::judge::environment::names;
use crate::judge::evidence::{known_secrets, shows_secret, unreadable};
use crate::judge::mismatch::has_error;
use crate::judge::{Deviation, codes, is_due};
use crate::message::{Answer, Request};
use crate::traffic::Purpose;
use crate::transcript::{Received, RoundTrip, Stopped};
use crate::{Consent, Send, Step, Token, Wrongly};
use base::api;
use base::case::expect::Expect;
use base::interrupt::interrupted;
use base::peer::time_limit::pause;
use base::rows::Verdict;
use base::timeouts::{ANSWER, LONGEST_THROTTLE, SILENCE, VISIBLE};
use base::wire::connection::Connection;
use base::wire::sasl::Tokens;

/// How long to wait for unsolicited bytes after the last step.
const LAST_LOOK: Duration = Duration::from_millis(3);

/// Steps that are sent together.
struct Group<'c> {
    /// The index of the first in its case.
    first: usize,
    steps: &'c [Step],
    requests: Vec<Request>,
    /// What is on the wire for each request whose response has not been read.
    posted: VecDeque<Posted>,
    /// Whether the steps have had their `after_ms`, which applies only to the first attempt.
    has_paused: bool,
    /// The frame of a login's request. A token is a secret, so reports show the request without it.
    with_token: Option<Vec<u8>>,
    /// How long the case allows a change to take.
    within: Duration,
}

impl CaseRun<'_, '_> {
    /// Runs the steps in order and stops at the first mismatch.
    pub(super) fn converse(&mut self, connections: &mut [Connection]) {
        let steps = &self.case.steps;
        let mut first = 0;
        while first < steps.len() {
            if self.growth().is_some_and(|growth| growth.step == first) {
                self.transcript.steps.push(RoundTrip::UNSENT);
                first += 1;
                continue;
            }
            // A group consists of any pipelined steps and the step after them.
            let length = (first..steps.len()).take_while(|index| self.is_pipelined(*index, index - first)).count() + 1;
            let end = (first + length).min(steps.len());
            if let Err(why) = self.before(first, connections) {
                return self.stop(Verdict::NotRun, why.to_string());
            }
            match self.group(connections, first, &steps[first..end]) {
                Ok(true) if self.probe_after(first, end).is_continue() => first = end,
                Ok(false) if self.has_stored_unexpectedly() => return self.probe_for_harm(),
                Ok(_) => return,
                Err(why) => return self.stop(Verdict::NotRun, why.to_string()),
            }
        }
        if let Some(failed) = self.wrong_heartbeat.take() {
            self.transcript.stopped = Some(Stopped::Unprepared("while a second member joined".to_owned(), failed));
        }
        if let Some(last) = steps.last().filter(|last| last.expect != Some(Expect::Closed)) {
            self.transcript.behind = Some(connections[last.connection].receive(LAST_LOOK));
        }
    }

    /// Whether the broker has acknowledged a write that it should have refused. That only differs, unless it does harm.
    fn has_stored_unexpectedly(&self) -> bool {
        let Some((step, last)) = self.case.steps.iter().zip(&self.transcript.steps).next_back() else { return false };
        let is_probed = self.case.probes_accepted_write();
        let (PRODUCE, Received::Frame(frame), true) = (&*step.api, &last.received, is_probed) else { return false };
        Request::named_by(self.broker.protocol, &last.sent).and_then(|sent| self.first_error(&sent, frame)) == Some(0)
    }

    /// Runs a group of steps. Returns false on a mismatch. The error says why the case gets no verdict.
    fn group(&mut self, connections: &mut [Connection], first: usize, steps: &[Step]) -> anyhow::Result<bool> {
        if steps[0].times > 1 && !self.soak(&mut connections[steps[0].connection], first, &steps[0])? {
            return Ok(false);
        }
        let request = |(offset, step)| self.request(first + offset, step);
        // The judge reports a request that cannot be encoded.
        let Some(mut requests) = steps.iter().enumerate().map(request).collect::<Option<Vec<Request>>>() else {
            return Ok(false);
        };
        if matches!(steps[0].send, Send::Malformed) {
            let id = self.case.head.id(self.version);
            self.presence = self.broker.send_malformed_requests(&id, &steps[0].api, self.real_version())?;
            self.transcript.steps.push(RoundTrip::UNSENT);
            return Ok(true);
        }
        if self.alters_external_broker() {
            // The owner may have set a config since the case began.
            requests.iter().try_for_each(|request| self.broker.spares_owner(request, self.created.changes()))?;
        }
        let consents = &self.broker.settings.consents;
        requests.iter().try_for_each(|request| self.added_groups.permit(consents, &request.frame))?;
        steps.iter().zip(&mut requests).try_for_each(|(step, request)| self.ask_for_member_id(step, request))?;
        let with_token = self.frame_with_token(first, &steps[0])?;
        let within = Duration::from_millis(steps.iter().map(|step| step.within_ms).max().unwrap_or(0));
        let posted = VecDeque::new();
        self.settle(connections, Group { first, steps, requests, posted, has_paused: false, with_token, within })
    }

    fn frame_with_token(&mut self, index: usize, step: &Step) -> anyhow::Result<Option<Vec<u8>>> {
        let Send::Token(token) = &step.send else { return Ok(None) };
        let token = self.next_token(token)?;
        let request = self.judge(&self.broker.secrets.borrow()).request_with(index, step, Some(&token));
        Ok(Some(request.map_err(anyhow::Error::msg)?.frame))
    }

    /// Sends a group until its responses are final. Returns whether they match.
    fn settle(&mut self, connections: &mut [Connection], mut group: Group) -> anyhow::Result<bool> {
        let (began, propagation) = (Instant::now(), &self.broker.quirks.propagation);
        let mut attempts = Attempts::default();
        // The change that was missing in the last response, and since when.
        let mut awaited: Option<(String, Duration)> = None;
        // The first retriable error after which a part of a write was sent again.
        let mut spoiler: Option<Transient> = None;
        loop {
            let unexpected = self.exchange(connections, &mut group)?;
            let change = unexpected.as_deref().map(|found| self.missing_change(found)).unwrap_or_default();
            let responses = match unexpected.as_deref() {
                None => Responses::Expected,
                Some(found) if let Some(transient) = self.transient(found, &group, began) => {
                    self.discard_responses(connections, &mut group);
                    spoiler = spoiler.or(transient.is_partial.then_some(transient));
                    Responses::Retriable
                }
                Some(found) => self.meaning(found, &change, &group),
            };
            if let Some(setup) = unexpected.as_deref().and_then(|found| found.needs_setup) {
                bail!("the case needs {setup}");
            }
            attempts.waited = began.elapsed();
            attempts.is_spoiled = spoiler.as_ref().is_some_and(|transient| !transient.has_lasted(self.broker));
            match next_action(responses, attempts) {
                Action::NextGroup => break,
                Action::Fail => return Ok(false),
                Action::Skip => bail!(spoiler.map(|transient| transient.spoiled()).unwrap_or_default()),
                Action::RepeatAfter(time) if responses == Responses::Retriable => pause(time),
                Action::RepeatAfter(time) => {
                    awaited = (responses != Responses::Contradictory).then_some((change, attempts.waited));
                    self.broker.release_instance_of(&group.requests[0]);
                    pause(time);
                }
                Action::AwaitNode if self.let_node_catch_up() => attempts.has_awaited_node = true,
                Action::AwaitNode | Action::TimeOut => {
                    if responses != Responses::Contradictory {
                        propagation.borrow_mut().miss(&change, &self.case.head.slug, self.version);
                    }
                    if unexpected.is_some_and(|found| found.is_contradiction()) {
                        propagation.borrow_mut().miss_agreement();
                    }
                    return Ok(false);
                }
            }
            attempts.repeats += 1;
        }
        if group.within <= VISIBLE
            && let Some((change, delay)) = awaited
        {
            propagation.borrow_mut().see(&change, delay);
        }
        Ok(true)
    }

    /// Sends a group's requests together, and reads the responses in order up to the first mismatch.
    fn exchange(
        &mut self,
        connections: &mut [Connection],
        group: &mut Group,
    ) -> anyhow::Result<Option<Box<Deviation>>> {
        let throttles = self.broker.quirks.throttles.count();
        self.send(connections, group)?;
        self.transcript.steps.truncate(group.first);
        let mut unexpected = None;
        for (index, (step, request)) in (group.first..).zip(group.steps.iter().zip(&group.requests)) {
            let Some(posted) = group.posted.pop_front() else { break };
            let is_last = group.posted.is_empty();
            let round_trip = self.round_trip(&mut connections[step.connection], index, (request, posted), is_last);
            unexpected = self.judge(&self.broker.secrets.borrow()).step(index, step, request, &round_trip).err();
            self.keep(step, request, &round_trip);
            self.transcript.steps.push(round_trip);
            if unexpected.is_some() {
                break;
            }
        }
        if let Some(last) = self.transcript.steps.pop_if(|last| matches!(last.received, Received::TooLarge(_))) {
            bail!(last.received.describe());
        }
        ensure!(!self.was_throttled(&group.requests, throttles, unexpected.as_deref()), THROTTLED);
        Ok(unexpected)
    }

    /// Writes the requests of a group. Those that follow each other on a connection without a pause go out in one write.
    fn send(&mut self, connections: &mut [Connection], group: &mut Group) -> anyhow::Result<()> {
        group.posted.clear();
        let numbered = Vec::from_iter((group.first..).zip(group.steps).zip(&group.requests));
        for piece in
            numbered.chunk_by(|((_, one), _), ((_, next), _)| one.connection == next.connection && next.after_ms == 0)
        {
            let ((first, &Step { connection, after_ms, .. }), _) = piece[0];
            let muted =
                self.muted.get_mut().remove(&connection).map(|until| until.saturating_duration_since(Instant::now()));
            ensure!(muted <= Some(LONGEST_THROTTLE), THROTTLED);
            pause(muted.unwrap_or_default());
            if !group.has_paused {
                pause(Duration::from_millis(after_ms));
            }
            if let Err(failed) = self.await_open_join(first, connections) {
                self.wrong_heartbeat.get_or_insert(failed);
            }
            let mut bytes = Vec::new();
            for ((index, _), request) in piece {
                let posted = self.post(Purpose::Step(*index), Some(connection), request);
                bytes.extend(posted.bytes());
                group.posted.push_back(posted);
            }
            connections[connection].send_as(group.with_token.as_ref().unwrap_or(&bytes), &bytes);
        }
        group.has_paused = true;
        Ok(())
    }

    /// The responses to the rest of a group precede those to its next attempt.
    fn discard_responses(&self, connections: &mut [Connection], group: &mut Group) {
        for (step, posted) in
            group.steps[self.transcript.steps.len() - group.first..].iter().zip(group.posted.drain(..))
        {
            if step.expect.as_ref().is_some_and(is_due) {
                self.receive(&mut connections[step.connection], &posted, timeout_for(&step.api));
            }
        }
    }

    /// Names what a response lacks, in the same way for all cases.
    fn missing_change(&self, found: &Deviation) -> String {
        format!("{} {}", self.case.head.api, found.expectation()).replace(&self.transcript.variables.prefix, "")
    }

    /// Says what an unexpected response may be waiting for.
    fn meaning(&self, found: &Deviation, change: &str, group: &Group) -> Responses {
        let propagation = self.broker.quirks.propagation.borrow();
        if !found.again || interrupted() || found.is_contradiction() && propagation.never_agrees() {
            Responses::Wrong
        } else if !group.within.is_zero() {
            let timeout = if propagation.broken.iter().any(|fault| found.follows_from(fault)) {
                propagation.has_met_broken.set(true);
                propagation.shortened(group.within)
            } else {
                propagation.timeout(change, &self.case.head.slug, self.version, group.within)
            };
            Responses::LackChange { timeout, is_shortened: timeout < group.within }
        } else if found.is_contradiction() && matches!(&group.requests[..], [one] if self.broker.only_reads(&one.frame))
        {
            Responses::Contradictory
        } else {
            Responses::Wrong
        }
    }

    /// Returns the retriable error in the last response of a group, if the suite still waits for it to pass.
    fn transient(&self, found: &Deviation, group: &Group, began: Instant) -> Option<Transient> {
        if found.is_always_must() || interrupted() {
            return None;
        }
        let Group { first, steps, requests, .. } = group;
        let at = self.transcript.steps.len().checked_sub(first + 1)?;
        let (step, request) = (&steps[at], &requests[at]);
        let RoundTrip { received: Received::Frame(frame), .. } = self.transcript.steps.last()? else { return None };
        let answer = Answer::read(self.broker.protocol, request, frame).ok()?;
        let is_expected = |code: &i64| step.expect.as_ref().is_some_and(|expect| names(expect, *code));
        let code = codes(&request.api, &answer).find(|code| is_retriable(&request.api, *code) && !is_expected(code))?;
        // The top-level code says nothing about the results.
        let of_results = api::named(&request.api)?.error_codes.iter().filter(|path| path.to_string().contains("[]"));
        let is_applied = of_results.flat_map(|path| path.find(answer.body())).any(|code| code.number() == Some(0));
        let writes = requests.iter().any(|request| !self.broker.only_reads(&request.frame));
        let is_partial = writes && (requests.len() > 1 || is_applied && request.api == PRODUCE);
        self.broker.waits_out(&request.api, code, began).then(|| Transient {
            api: request.api.clone(),
            code,
            is_partial,
        })
    }

    /// Whether a quota explains what a group of requests got. A broker empties the Fetch response that it throttles, and
    /// mutes a connection without notice after a request that has no response. `before` is the earlier number of throttles.
    fn was_throttled(&self, requests: &[Request], before: u64, unexpected: Option<&Deviation>) -> bool {
        let throttles = self.broker.quirks.throttles.count();
        // Version 0 has no field for a throttle time.
        let may_hide_it = |fetch: &Request| fetch.version.0 == 0 && throttles > 0 && unexpected.is_some();
        let is_emptied =
            requests.iter().any(|request| request.api == FETCH && (throttles > before || may_hide_it(request)));
        let timed_out =
            unexpected.is_some() && self.transcript.steps.last().is_some_and(|last| last.received == Received::Silent);
        let is_held_up = timed_out && self.moves_records() || unexpected.is_some() && self.has_load();
        (is_emptied || is_held_up && throttles > 0) && !unexpected.is_some_and(Deviation::is_always_must)
    }

    fn moves_records(&self) -> bool {
        self.has_load() || self.case.steps.iter().any(|step| [PRODUCE, FETCH].contains(&&*step.api))
    }

    fn has_load(&self) -> bool {
        self.further.iter().any(|(setting, _)| setting.loads())
    }

    /// How long to wait for a response. A full wait is useless if a throttle mutes the connection beyond the timeout.
    /// The suite still waits briefly, because a broker may report a throttle time and answer anyway.
    pub(super) fn wait_on(&self, connection: Option<usize>, timeout: Duration) -> Duration {
        let muted_until = connection.and_then(|number| self.muted.borrow().get(&number).copied());
        let stays_muted = muted_until > Some(Instant::now() + timeout);
        if stays_muted && self.moves_records() { timeout.min(LONGEST_THROTTLE) } else { timeout }
    }

    /// Returns the next token of the login in progress, or the first token of a new login.
    fn next_token(&mut self, token: &Token) -> anyhow::Result<Vec<u8>> {
        if let Some(next) = self.login.as_mut().and_then(Tokens::next) {
            return Ok(next);
        }
        let mut login = self.broker.login_for(token).map_err(|(_, why)| anyhow!(why))?.clone();
        match token.wrong {
            Some(Wrongly::User) => login.user = format!("{}-nobody", self.transcript.variables.prefix),
            Some(Wrongly::Password) => (login.secret, login.renew) = (format!("{}-wrong", login.secret), None),
            None => {}
        }
        let login = self.login.insert(Tokens::of(&login)?);
        login.next().ok_or_else(|| anyhow!("the mechanism has no first token"))
    }

    /// Extracts and verifies the broker's token, and redacts it in `frame`.
    fn read_token(&mut self, token: &Token, request: &Request, frame: &mut [u8]) -> anyhow::Result<()> {
        let (came, rejected) = if request.is_bare {
            (frame[4..].to_vec(), false)
        } else {
            // The judge reports a response that cannot be decoded.
            let Ok(answer) = Answer::read(self.broker.protocol, request, frame) else { return Ok(()) };
            let bytes = |node: NodeRef<'_>| node.octets().map(<[u8]>::to_vec);
            (
                answer.root().field("AuthBytes").and_then(bytes).unwrap_or_default(),
                has_error(&request.api, &answer, 0).is_err(),
            )
        };
        let shown = (0..frame.len()).find(|&at| !came.is_empty() && frame[at..].starts_with(&came));
        if let Some(at) = shown {
            frame[at..at + came.len()].fill(b'*');
        }
        match &mut self.login {
            _ if rejected => self.login = None,
            Some(login) if !login.is_over() => match login.hear(&came) {
                // An error is expected if the credentials were deliberately wrong.
                Err(what) if token.wrong.is_none() => return Err(what.into()),
                Err(_) if token.mechanism.starts_with("SCRAM-") && !came.starts_with(b"e=") => {
                    bail!("the SCRAM token is invalid, and does not report an error (RFC 5802, 7)");
                }
                _ => {}
            },
            _ if token.bare && !came.is_empty() => {
                bail!("got an unexpected token of {} bytes after the login completed", came.len());
            }
            _ => {}
        }
        Ok(())
    }

    /// Saves the response values that later steps use.
    fn keep(&mut self, step: &Step, request: &Request, round_trip: &RoundTrip) {
        if let Received::Frame(frame) = &round_trip.received
            && !step.keep.is_empty()
            && let Ok(answer) = Answer::read(self.broker.protocol, request, frame)
        {
            let kept = self.judge(&self.broker.secrets.borrow()).kept(step, request, &answer);
            self.transcript.variables.kept.extend(kept.into_iter().flatten());
        }
    }

    /// Waits for the response to one step. `is_last` says that its group has no other request in flight.
    fn round_trip(
        &mut self,
        connection: &mut Connection,
        index: usize,
        (request, posted): (&Request, Posted),
        is_last: bool,
    ) -> RoundTrip {
        let (step, sent) = (&self.case.steps[index], request.frame.clone());
        let Some(expect) = step.expect.as_ref().filter(|expect| **expect != Expect::Nothing) else {
            if step.expect.is_some() {
                connection.expect_nothing();
            }
            if step.hang_up {
                connection.hang_up();
            }
            return RoundTrip { sent, received: Received::Silent, shows_secret: false };
        };
        let timeout = match (expect, step.deadline_ms) {
            (Expect::Silent, _) => SILENCE,
            (_, Some(milliseconds)) => Duration::from_millis(milliseconds),
            // The API's own timeout does not apply to a request that the broker cannot parse.
            (Expect::Closed, _) => ANSWER,
            _ => timeout_for(&step.api),
        };
        let throttles = self.broker.quirks.throttles.count();
        let mut received = self.collect(connection, (request, posted), timeout, is_last && is_due(expect));
        // After a refusal, the case runs again without that setting.
        if is_due(expect) && !self.broker.quirks.settings.has_new_refusal() {
            if self.broker.quirks.throttles.count() == throttles {
                self.broker.waited(self.broker.staging.timeout(timeout), &received);
            }
            if !request.is_bare && self.case.consent != Consent::Hostile {
                self.broker.watch().check(&request.frame, &received);
            }
        }
        let mut shows = false;
        if let (Send::Token(token), Received::Frame(frame)) = (&step.send, &mut received)
            && let Err(what) = self.read_token(token, request, frame)
        {
            received =
                Received::Unreadable(what.to_string(), unreadable(frame, request, &self.broker.secrets.borrow()));
        }
        if let (Send::Token(Token { bare: false, .. }), Received::Frame(frame)) = (&step.send, &received) {
            // By now neither frame has its token.
            let mut tape = self.broker.staging.tape.borrow_mut();
            let time = tape.send(Purpose::Step(index), Some(step.connection), &sent);
            tape.receive(time, frame);
        }
        if let Received::Frame(frame) = &received
            && let Some(whole) = self.read_on(index, request, frame)
        {
            received = Received::Frame(whole);
        }
        if let Received::Frame(frame) = &received
            && !request.is_bare
        {
            self.added_groups.hear(&request.frame, frame);
            shows = shows_secret(frame, &known_secrets(&self.case.steps));
            match Answer::read(self.broker.protocol, request, frame) {
                Ok(answer) => {
                    self.broker.secrets.borrow_mut().shown_in(&answer);
                    if !self.case.tests_throttling() {
                        self.broker.hear_of_quota(&request.api, &answer);
                        let throttle = self.broker.hear_throttle(&request.api, &answer);
                        self.muted.get_mut().extend(throttle.map(|time| (step.connection, Instant::now() + time)));
                    }
                }
                Err(what) => {
                    received =
                        Received::Unreadable(what.into(), unreadable(frame, request, &self.broker.secrets.borrow()));
                }
            }
        }
        RoundTrip { sent, received, shows_secret: shows }
    }
}
