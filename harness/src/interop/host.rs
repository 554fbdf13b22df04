//! `interop --application`: runs real applications, and finds the request at which one stopped.

use std::collections::BTreeMap;
use std::path::Path;

use codec::{ErrorCode, MessageKind};
use serde_json::Value as Json;
use show::{Message, Parts};

use super::application::{SCENARIO, Trial, Trouble};
use super::pair::{Pair, Tried};
use super::traffic::{self, Traffic};
use super::{ScenarioResult, settings};
use crate::proxy::text::{about, lines};
use crate::proxy::{Event, What};
use base::api::{self, Blocker};
use base::interrupt::interrupted;
use base::peer::{Application, PeerVersion, known_failure};
use brokers::run::{LiveBroker, Target};

/// The maximum number of events kept for an application.
const EVENTS: usize = 100_000;
/// How many events up to the decisive one a failure shows.
const SHOWN: usize = 12;

/// The broker on which applications run.
pub(super) struct Host<'h> {
    pub name: &'h str,
    /// Its manifest, if the suite started it.
    pub peer: Option<&'h PeerVersion>,
    pub target: &'h Target,
    pub out: &'h Path,
}

impl Host<'_> {
    /// Runs an application, whose resources get names that start with `prefix`.
    pub fn run(&self, peer: &PeerVersion, prefix: &str) -> Pair {
        let application = peer.manifest.application.as_ref().expect("only applications are selected");
        let title = Some(application.title.clone());
        let mut pair = Pair { client: peer.name(), broker: self.name.to_owned(), title, ..Pair::default() };
        match self.judge(peer, application, prefix, &mut pair) {
            Ok(tried) => pair.scenarios.push(tried),
            Err(why) => pair.not_run = Some(format!("{why:#}")),
        }
        pair
    }

    fn judge(
        &self,
        peer: &PeerVersion,
        application: &Application,
        prefix: &str,
        pair: &mut Pair,
    ) -> anyhow::Result<Tried> {
        anyhow::ensure!(!interrupted(), "the run was interrupted");
        let connect = || LiveBroker::connect(self.target.clone(), definitions::bundled(), settings());
        let broker = connect()?;
        let tried = |came: ScenarioResult| {
            let came = came.told(|what| broker.secrets().blanked_text(&what).replace(prefix, "$name"));
            Tried { id: SCENARIO.to_owned(), came, ..Tried::default() }
        };
        if let Some(api) = application.needs.iter().find(|api| broker.advertised(api).is_none()) {
            return Ok(tried(ScenarioResult::Lacks(format!("the broker does not advertise {api}"))));
        }
        peer.prepare()?;
        let (traffic, folder) = (Traffic::start(self.target, EVENTS)?, tempfile::tempdir()?);
        let (launch, may_repeat, bootstrap) = (peer.launch()?, application.may_repeat, traffic.bootstrap());
        let ran = Trial { launch, may_repeat, bootstrap, name: prefix, folder: folder.path() }.run(broker.driver());
        let events = traffic.take();
        pair.remarks.extend(traffic::remarks(&events));
        let trouble = match ran {
            Ok(()) => return Ok(tried(ScenarioResult::Works)),
            Err(Trouble::Blocked(why)) => return Ok(tried(ScenarioResult::NotRun(format!("{why:#}")))),
            Err(trouble) => trouble,
        };
        if let Some(why) = denial(&events).filter(|_| !matches!(trouble, Trouble::Wrong(_))) {
            return Ok(tried(ScenarioResult::NotRun(why)));
        }
        let (what, end) = match (&trouble, stop(&events, &trouble.to_string())) {
            (Trouble::Wrong(_), _) => (format!("ends with a wrong result: {trouble}"), events.len()),
            (_, None) => return Ok(tried(ScenarioResult::NotRun(format!("it sent no request: {trouble}")))),
            (_, Some(Stop { blocker: Some(blocker), .. })) => return Ok(tried(ScenarioResult::NotRun(blocker.text()))),
            (_, Some(stop)) => (format!("stops at {}: {trouble}", stop.request), stop.index + 1),
        };
        let mut tried = tried(ScenarioResult::Fails(what));
        // Bytes that hang an application or crash a broker must be disclosed to its maintainers first.
        if !matches!(trouble, Trouble::Stalled(_)) && connect().is_ok() {
            tried.said = events[end.saturating_sub(SHOWN)..end].iter().map(|event| lines(event, true)).collect();
            tried.capture = Some(traffic::save(self.out, [&pair.client, self.name, SCENARIO], &events)?);
        }
        if let ScenarioResult::Fails(what) = &tried.came {
            let of_broker = |broker| known_failure(broker, &pair.client, SCENARIO, what);
            tried.known = known_failure(peer, self.name, SCENARIO, what).or_else(|| self.peer.and_then(of_broker));
        }
        Ok(tried)
    }
}

/// The event at which an application stopped.
struct Stop {
    index: usize,
    /// The API and version, with the error that the broker returned.
    request: String,
    /// Set if that error comes from the broker's environment.
    blocker: Option<&'static Blocker>,
}

/// How an application used one API, as indexes of events.
struct Use {
    asked: usize,
    answered: Option<usize>,
    /// The first of the errors with which it ended.
    failed: Option<(usize, ErrorCode)>,
}

impl Use {
    /// The last thing about it that was new.
    fn news(&self) -> (usize, Option<ErrorCode>) {
        self.failed.map_or((self.answered.unwrap_or(self.asked), None), |(index, code)| (index, Some(code)))
    }
}

/// Finds the first response that deviates from the protocol, or else the API that the application's last words name. Without
/// either, it finds the last API that was new, or the first of the errors that came after it.
fn stop(events: &[Event], last_words: &str) -> Option<Stop> {
    let at = |(index, code): (usize, Option<ErrorCode>)| {
        let about = about(&events[index].what);
        let request = about.rsplit_once(' ').map_or(&*about, |(request, _)| request);
        let error =
            code.map(|code| format!(" (error {} {})", code.0, code.name().unwrap_or_default())).unwrap_or_default();
        Stop {
            index,
            request: format!("{request}{error}"),
            blocker: code.and_then(|code| Blocker::of("", code.into())),
        }
    };
    let mut uses: BTreeMap<i16, Use> = BTreeMap::new();
    for (index, event) in events.iter().enumerate() {
        let What::Frame { by_client, api: Some((key, _)), .. } = &event.what else { continue };
        let own = uses.entry(key.0).or_insert(Use { asked: index, answered: None, failed: None });
        if *by_client {
            continue;
        }
        if event.remarks.iter().any(|remark| remark.deviates) {
            return Some(at((index, None)));
        }
        own.answered.get_or_insert(index);
        // Every new member gets this one.
        if error_in(event) == Some(ErrorCode::MEMBER_ID_REQUIRED) {
            (own.answered, own.failed) = (Some(index), None);
            continue;
        }
        own.failed =
            error_in(event).map(|code| own.failed.filter(|(_, first)| *first == code).unwrap_or((index, code)));
    }
    let is_named =
        |key: &i16| api::with_key(*key).is_some_and(|api| last_words.contains(&format!(".{}Response", api.name)));
    if let Some((_, named)) = uses.iter().find(|(key, _)| is_named(key)) {
        return Some(at(named.news()));
    }
    let mut news = Vec::from_iter(uses.values().map(Use::news));
    news.sort_unstable_by_key(|(index, _)| *index);
    news.iter().rev().take_while(|(_, code)| code.is_some()).last().or(news.last()).copied().map(at)
}

/// Names the ACL that the application lacks. It may go on with other requests for long, so the denial need not be its last error.
fn denial(events: &[Event]) -> Option<String> {
    events.iter().enumerate().find_map(|(index, response)| {
        let code = error_in(response)?;
        let kind = match code {
            ErrorCode::TOPIC_AUTHORIZATION_FAILED => "topic",
            ErrorCode::GROUP_AUTHORIZATION_FAILED => "group",
            ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED => "transactional id",
            _ => return None,
        };
        let mut earlier = events[..index].iter().rev().filter(|event| event.connection == response.connection);
        let (_, request) = earlier.find_map(|event| body_of(event, MessageKind::Request))?;
        let request = request.to_string();
        // The application may put its own words before the name that it was given.
        let own_words = request.split('"').find_map(|text| Some(text.split_once("conform-")?.0))?;
        Some(format!("error {code}: allow the suite's user each {kind} that starts with {own_words}conform-"))
    })
}

/// The API and the body of a message of this kind.
fn body_of(event: &Event, kind: MessageKind) -> Option<(&'static str, Json)> {
    let What::Frame { by_client, api: Some((key, version)), bytes } = &event.what else { return None };
    let protocol = definitions::bundled();
    let spec = protocol.api_by_key(*key, kind).filter(|_| *by_client == (kind == MessageKind::Request))?;
    let message = Message::read(protocol, spec, *version, Parts { size: true, header: true }, bytes).ok()?;
    Some((spec.api_name(), message.body()?.value().to_json()))
}

/// The first error code of a response.
fn error_in(event: &Event) -> Option<ErrorCode> {
    let (api, body) = body_of(event, MessageKind::Response)?;
    let mut codes = api::codes(api, (&body).into());
    codes.find(|code| *code != 0).and_then(|code| i16::try_from(code).ok()).map(ErrorCode)
}
