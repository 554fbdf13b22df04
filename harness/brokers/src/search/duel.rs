//! Plays one sequence on two brokers, step by step, each time on new scratch resources.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use anyhow::{anyhow, bail};
use serde_json::Value as Json;

use super::difference::{Difference, Found, in_views};
use super::sequences::saved::{TIMES, WHEN};
use super::sequences::shapes::Shape;
use super::sequences::view::{Names, level};
use super::sequences::{
    ASSIGNMENT_INTERVAL, AT_ONCE_MS, CLEANER, Common, DEADLINE_MS, GUEST, Move, Sequence, Timing, VERSION,
};
use crate::Case;
use crate::judge::invariants::Early;
use crate::judge::invariants::{Micros, Violation};
use crate::message::{Answer, Request};
use crate::run::LiveBroker;
use crate::run::conversation::CaseRun;
use crate::traffic::Purpose;
use crate::transcript::{Received, Stopped};
use crate::{Consent, Step};
use base::api::{self, Waiter};
use base::case::expect::Datum;
use base::interrupt::{Urgency, interrupted, pause};
use base::rows::Level;
use base::wire::connection::Connection;

/// How long a request is repeated while the broker is not ready for it.
const PATIENCE: Duration = Duration::from_secs(2);

/// An API, its error codes, and the state in which it returned them.
pub(super) type Reach = (&'static str, BTreeSet<i64>, u8);

/// What a sequence showed. It ends at the first step after which the brokers may be in different states.
#[derive(Default)]
pub(super) struct Played {
    /// The views of both responses to each step that was compared.
    pub views: Vec<[Json; 2]>,
    /// The differences, each after its step.
    pub found: Vec<(usize, Found)>,
    /// What the first broker reached.
    pub reached: Vec<Reach>,
    pub shapes: BTreeSet<Shape>,
}

/// One broker's side of a sequence.
struct Player<'r, 'p> {
    run: CaseRun<'r, 'p>,
    connections: [Option<Connection>; GUEST + 1],
    names: Names,
    /// When each step was last sent.
    sent: BTreeMap<usize, Micros>,
}

/// A broker advertises KIP-848 even if that is switched off.
fn is_usable(broker: &LiveBroker, api: &str) -> bool {
    let is_on = || broker.config("group.coordinator.rebalance.protocols").is_none_or(|all| all.contains("consumer"));
    !api.starts_with("ConsumerGroup") || is_on() && broker.config(ASSIGNMENT_INTERVAL).is_none_or(|time| time == "0")
}

impl Common {
    pub(super) fn of(brokers: [&LiveBroker; 2]) -> Common {
        let versions = |facts: &api::ApiFacts| {
            let defined = brokers[0].protocol.api(&facts.name, codec::MessageKind::Request)?.valid_versions;
            let both = brokers.iter().fold(defined, |range, broker| range.intersect(broker.advertised(&facts.name)));
            brokers.iter().all(|broker| is_usable(broker, &facts.name)).then(|| (facts.name.clone(), both))
        };
        let cleans = |broker: &LiveBroker| {
            let pause = broker.config(CLEANER.0).and_then(|pause| pause.parse::<u64>().ok());
            pause.is_some_and(|pause| pause <= CLEANER.1)
        };
        Common {
            versions: api::all().iter().filter_map(versions).collect(),
            compacts: brokers.into_iter().all(cleans),
            may_be_hostile: brokers.iter().all(|broker| broker.settings.consents.contains(&Consent::Hostile)),
            has_guest: brokers.iter().all(|broker| broker.way_for_guest().is_ok()),
            are_ours: brokers.iter().all(|broker| broker.target.run_id.is_none()),
            releases: brokers.iter().filter_map(|broker| broker.facts().release.clone()).collect(),
        }
    }
}

/// Plays a sequence as this case, and removes what it created. Brokers get `pace_ms` for a change to take effect.
pub(super) fn play(
    brokers: [&LiveBroker; 2],
    sequence: &Sequence,
    case: &Case,
    pace_ms: u64,
) -> anyhow::Result<Played> {
    let mut players = brokers.map(|broker| Player {
        run: CaseRun::new(broker, case, VERSION),
        sent: BTreeMap::new(),
        connections: Default::default(),
        names: Names::default(),
    });
    let played = players.iter_mut().try_for_each(Player::set_up).and_then(|()| steps(&mut players, sequence, pace_ms));
    if played.is_err() {
        // Later sequences then fail at once, and do not wait for timeouts.
        for broker in brokers {
            broker.is_out_of_reach("a sequence");
        }
    }
    for Player { run, .. } in &players {
        if !run.broker.is_gone() {
            run.broker.cleaning_up(|| run.broker.on_one_connection(|| run.clean_up()));
        }
    }
    played
}

fn steps(players: &mut [Player; 2], sequence: &Sequence, pace_ms: u64) -> anyhow::Result<Played> {
    let moves = &sequence.moves;
    let mut played = Played::default();
    'sequence: while played.views.len() < moves.len() {
        let together = sequence.sent_with(played.views.len());
        let mut sent = Vec::new();
        for index in together.clone() {
            pause(Duration::from_millis(moves[..index].last().map_or(0, |before| before.pause_ms(pace_ms))));
            // A varied request may leave the choice of nodes to a cluster, and moving a leader would change its epoch.
            if moves[..index].last().is_some_and(|before| before.plain.is_none()) {
                players.iter().try_for_each(|player| player.run.gather_before(index))?;
            }
            let requests = [players[0].request(index)?, players[1].request(index)?];
            if !players.iter_mut().zip(&requests).all(|(player, request)| player.may_send(request)) {
                break 'sequence;
            }
            for (player, request) in players.iter_mut().zip(&requests) {
                player.send(index, request)?;
            }
            sent.push(requests);
        }
        let (began, mut goes_on) = (Instant::now(), true);
        for (index, requests) in together.zip(sent) {
            goes_on &= compare(players, (index, &moves[index]), requests, began, &mut played);
        }
        if !goes_on || interrupted() {
            break;
        }
    }
    // An interrupt ends all waits early.
    played.found.retain(|_| !interrupted());
    Ok(played)
}

/// Reads both responses to a step. Returns whether the brokers are still in the same state.
fn compare(
    players: &mut [Player; 2],
    (index, asked): (usize, &Move),
    requests: [Request; 2],
    began: Instant,
    played: &mut Played,
) -> bool {
    if asked.is_unanswered() {
        for player in players {
            if let Some(connection) = &mut player.connections[player.run.case.steps[index].connection] {
                connection.expect_nothing();
            }
        }
        played.views.push(Default::default());
        return true;
    }
    let until = |milliseconds| began + Duration::from_millis(milliseconds);
    let soon = (asked.timing == Timing::MayWait).then(|| until(AT_ONCE_MS));
    let early = players
        .each_mut()
        .map(|player| soon.map(|soon| player.receive(index, soon)).filter(|got| *got != Received::Silent));
    let times = early.each_ref().map(|early| Some(TIMES[usize::from(early.is_none())].into()));
    let mut early = early.into_iter();
    let received = [0, 1].map(|side| {
        let first = early.next().flatten().unwrap_or_else(|| players[side].receive(index, until(DEADLINE_MS)));
        players[side].insist(index, asked, &requests[side], first)
    });
    let mut views = [0, 1].map(|side| players[side].view(index, asked, &requests[side], &received[side]));
    level(asked, &mut views);
    let broker = players[0].run.broker;
    let is_routed = (0..2).any(|side| players[side].run.broker.sends_on(&requests[side], &received[side]));
    let is_comparable = !is_routed && !received.iter().any(|one| matches!(one, Received::TooLarge(_)));
    let mut differences = if is_comparable { in_views(&views[0], &views[1]) } else { Vec::new() };
    if differences.is_empty() && is_comparable && times[0] != times[1] {
        differences.push(Difference { path: WHEN.to_owned(), values: times });
    }
    let codes = views.each_ref().map(|view| codes(asked.api, view));
    let is_alike = codes[0] == codes[1] || broker.only_reads(&requests[0].frame);
    let goes_on = is_comparable && is_alike && views.iter().all(Json::is_object);
    let found = |difference| (index, Found::new(broker.protocol, requests[0].clone(), difference, received.each_ref()));
    played.found.extend(differences.into_iter().map(found));
    let of_first = codes[0].iter().copied().collect();
    played.shapes.extend(asked.shapes(&of_first));
    played.reached.push((asked.api, of_first, asked.state));
    played.views.push(views);
    goes_on
}

/// The sorted error codes in the view of a response.
fn codes(api: &str, view: &Json) -> Vec<i64> {
    let mut codes = Vec::from_iter(api::codes(api, view.into()));
    codes.sort_unstable();
    codes
}

impl Player<'_, '_> {
    fn set_up(&mut self) -> anyhow::Result<()> {
        let broker = self.run.broker;
        if let Some(why) = broker.why_lost() {
            bail!("{}: {why}", broker.target.peer);
        }
        self.run.fits_limits = false;
        match broker.on_one_connection(|| self.run.set_up()) {
            Ok(()) => self.run.created.note_steps(),
            Err(Stopped::Unasked(_, why)) => bail!("{}: {why}", broker.target.peer),
            Err(Stopped::Unprepared(lack, failed)) => bail!("{}: {lack}: {}", broker.target.peer, failed.what),
        }
        let variables = &self.run.transcript.variables;
        let given =
            variables.kept.iter().filter_map(|(name, value)| Some((value.as_str()?.to_owned(), format!("${name}"))));
        let given = given.chain([(variables.topic(), "$topic".to_owned())]);
        let near = broker.nodes().map_or(&[][..], |nodes| &nodes.near);
        self.names = Names {
            prefix: variables.prefix.clone(),
            given: given.filter(|(value, _)| value.starts_with(&variables.prefix)).collect(),
            ids: variables.topic_id.iter().map(|id| ("$topic_id".to_owned(), id.as_str().into())).collect(),
            node: broker.nodes().ok().and_then(|nodes| nodes.own),
            port: near.first().map(|own| own.port),
            nodes: near.iter().map(|node| node.id.into()).collect(),
            now: chrono::Utc::now().timestamp_millis(),
        };
        Ok(())
    }

    fn step(&self, index: usize) -> &Step {
        &self.run.case.steps[index]
    }

    fn request(&self, index: usize) -> anyhow::Result<Request> {
        self.run.judge(&self.run.broker.secrets.borrow()).request(index, self.step(index)).map_err(anyhow::Error::msg)
    }

    /// Whether the owner's consents cover a request, after the responses so far.
    fn may_send(&mut self, request: &Request) -> bool {
        self.run.added_groups.permit(&self.run.broker.settings.consents, &request.frame).is_ok()
    }

    fn send(&mut self, index: usize, request: &Request) -> anyhow::Result<()> {
        let broker = self.run.broker;
        let number = self.step(index).connection;
        let open = || match broker.way_for_guest() {
            Ok((address, access)) if number == GUEST => access.connect(broker.protocol, address, Urgency::Case),
            _ => broker.open(Urgency::Case),
        };
        let connection = &mut self.connections[number];
        let opened = connection.take().map_or_else(open, Ok);
        let opened = opened.map_err(|error| anyhow!("{}: no connection: {error}", broker.target.peer))?;
        self.sent
            .insert(index, broker.staging.tape.borrow_mut().send(Purpose::Step(index), Some(number), &request.frame));
        connection.insert(opened).send_as(&request.frame, &[]);
        Ok(())
    }

    fn receive(&mut self, index: usize, until: Instant) -> Received {
        // The other broker may have used up the time, while this one's response has arrived.
        let timeout = until.saturating_duration_since(Instant::now()).max(Duration::from_millis(5));
        let connection = self.connections[self.step(index).connection].as_mut();
        connection.map_or(Received::Closed, |connection| connection.receive(timeout))
    }

    /// Sends a request again while the broker is not ready for it.
    fn insist(&mut self, index: usize, asked: &Move, request: &Request, mut received: Received) -> Received {
        let (protocol, began) = (self.run.broker.protocol, Instant::now());
        let is_not_yet = |received: &Received| {
            let Received::Frame(frame) = received else { return false };
            let is_waited = |code| Waiter::Sequence.waits_for(code);
            Answer::read(protocol, request, frame)
                .is_ok_and(|answer| crate::judge::codes(asked.api, &answer).any(is_waited))
        };
        // The response to a repeated request would come after those that are in flight.
        while asked.timing != Timing::Pipelined
            && is_not_yet(&received)
            && began.elapsed() < PATIENCE
            && !interrupted()
            && self.send(index, request).is_ok()
        {
            received = self.receive(index, Instant::now() + Duration::from_millis(DEADLINE_MS));
            pause(Duration::from_millis(10));
        }
        received
    }

    /// The `must` of the invariants that the response to a step breaks, if there is one. The sequence does not wait for a
    /// broker that is only behind, so that counts as a difference at most.
    fn violation(&self, index: usize, frame: &[u8]) -> Option<Violation> {
        let (sent, mut tape) = (*self.sent.get(&index)?, self.run.broker.staging.tape.borrow_mut());
        tape.receive(sent, frame);
        let all = tape.traffic.review(self.run.broker.protocol, self.run.case, Early::ALL).violations.into_iter();
        let own = all.filter(|(number, _)| tape.traffic.exchanges[*number].sent_us == sent);
        own.map(|(_, violation)| violation)
            .find(|violation| violation.rule.level == Level::Must && !violation.may_be_lag)
    }

    /// Keeps the variables of a response, and returns its view. Anything but a message becomes a text.
    fn view(&mut self, index: usize, asked: &Move, request: &Request, received: &Received) -> Json {
        if let Some(breach) = self.run.broker.watch().check(&request.frame, received) {
            return breach.to_string().into();
        }
        let Received::Frame(frame) = received else { return received.describe().into() };
        let answer = match Answer::read(self.run.broker.protocol, request, frame) {
            Ok(answer) => answer,
            Err(error) => return error.to_string().into(),
        };
        if let Some(violation) = self.violation(index, frame) {
            return format!("a response that breaks the invariant {}", violation.rule.name).into();
        }
        self.run.added_groups.hear(&request.frame, frame);
        for (name, path) in &self.run.case.steps[index].keep {
            if let Some(value) = path.find(answer.body()).next().map(Datum::json) {
                self.names.ids.push((format!("${name}"), value.clone()));
                self.run.transcript.variables.kept.insert(name.clone(), value);
            }
        }
        match records::try_unpacked(&request.response, answer.body().json()) {
            Ok(body) => self.names.view(asked, body),
            Err(error) => format!("unreadable records: {error}").into(),
        }
    }
}
