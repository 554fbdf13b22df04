//! Runs one case at one version on one broker: setup, conversation and cleanup.

mod created;

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::time::Instant;

use codec::ApiVersion;
use sha2::{Digest, Sha256};

use self::created::Created;
use super::LiveBroker;
use super::own_request::{CREATE_TOPICS, DELETE_TOPICS, LEAVE_GROUP};
use super::prepared::Prepared;
use crate::case::growth::Growth;
use crate::judge::Judge;
use crate::judge::negotiation;
use crate::message::Request;
use crate::stage::{Setting, Stage};
use crate::traffic::Purpose;
use crate::transcript::{FailedRequest, Presence, Received, RoundTrip, Stopped, Transcript, Variables, Why};
use crate::{Case, Consent, Listener, Send, Step};
use base::driver::Partition;
use base::driver::cluster::Health;
use base::driver::consent::AddedGroups;
use base::judge::Judgement;
use base::peer::control::NodeAddress;
use base::peer::time_limit::Urgency;
use base::rows::Verdict;
use base::secrets::Secrets;
use base::wire::connection::Connection;
use base::wire::sasl::Tokens;

const UNSET: &str = "a setting could not be prepared";

/// Returns the scratch names for a case, and the number of consecutive earlier attempts.
fn variables(broker: &LiveBroker, case: &Case, version: ApiVersion) -> (Variables, u32) {
    let id = case.head.id(version);
    // A retry needs new names, because the previous attempt's topic may still exist.
    let (last, times) = broker.last_case.take();
    let times = if last == id { times + 1 } else { 0 };
    let again = if times > 0 { format!("/{times}") } else { String::new() };
    let digest = Sha256::digest(format!("{}/{id}{again}", broker.settings.seed));
    broker.last_case.replace((id, times));
    let policy = broker.policy();
    // A broker that starts forgets each producer whose records are old.
    let shift =
        (policy.refuses_precautions || case.restarts()).then(|| case.shift_to(chrono::Utc::now().timestamp_millis()));
    let variables = Variables {
        prefix: broker.target.scratch_prefix(std::array::from_fn(|at| digest[at])),
        replicas: policy.replicas,
        time_shift: shift.flatten(),
        node: None,
        other_node: None,
        correlation: i32::from_be_bytes([digest[6] & 0x7f, digest[7], digest[8], digest[9]]),
        topic_id: None,
        kept: case.examples.clone(),
        ..Variables::default()
    };
    (variables, times)
}

/// One case at one version on one broker.
pub struct CaseRun<'r, 'p> {
    pub broker: &'r LiveBroker<'p>,
    pub case: &'r Case,
    pub(super) version: ApiVersion,
    /// The number of consecutive earlier attempts at this case.
    times: u32,
    /// The transcript so far.
    pub transcript: Transcript,
    /// The broker's state, if it went down during the conversation.
    pub presence: Option<Presence>,
    pub(crate) created: Created,
    /// Whether requests are changed to stay within the limits of the broker.
    pub fits_limits: bool,
    /// For each connection that the broker throttles: when it reads from it again.
    pub(super) muted: RefCell<BTreeMap<usize, Instant>>,
    pub added_groups: AddedGroups,
    /// The first wrong answer while the suite waited for a join.
    pub(super) wrong_heartbeat: Option<FailedRequest>,
    /// The login in progress.
    pub(super) login: Option<Tokens>,
    /// The node that the case killed, and the state of the cluster before.
    pub(super) killed: Option<(NodeAddress, Health)>,
    pub(super) stage: RefCell<Stage>,
    /// The partitions of the topics that settings have added.
    pub(super) further: Vec<(Setting, Partition)>,
    /// Whether the writes of `deep` and `unanswered` have been sent.
    pub(super) is_loaded: Cell<bool>,
    /// Set once its topics are ready, if other checks can use them too.
    pub(super) prepared: Option<Prepared>,
    /// The start of its group ids and transactional ids. Its topics may have that of an earlier check.
    pub(super) own_prefix: String,
}

impl<'r, 'p> CaseRun<'r, 'p> {
    /// Creates the run and chooses its scratch names.
    pub fn new(broker: &'r LiveBroker<'p>, case: &'r Case, version: ApiVersion) -> CaseRun<'r, 'p> {
        CaseRun::in_settings(broker, case, version, BTreeSet::new())
    }

    pub(super) fn in_settings(
        broker: &'r LiveBroker<'p>,
        case: &'r Case,
        version: ApiVersion,
        settings: BTreeSet<Setting>,
    ) -> CaseRun<'r, 'p> {
        broker.secrets.borrow_mut().set_by(case);
        broker.staging.tape.take();
        broker.staging.tape.borrow_mut().traffic.settings.clone_from(&settings);
        let (variables, times) = variables(broker, case, version);
        let own_prefix = variables.prefix.clone();
        let transcript = Transcript { variables, ..Transcript::default() };
        CaseRun {
            broker,
            case,
            version,
            times,
            transcript,
            presence: None,
            created: Created::default(),
            fits_limits: true,
            muted: RefCell::default(),
            added_groups: AddedGroups::default(),
            wrong_heartbeat: None,
            login: None,
            killed: None,
            stage: Stage::new(settings).into(),
            further: Vec::new(),
            is_loaded: Cell::new(false),
            prepared: None,
            own_prefix,
        }
    }

    /// The judge of this case.
    pub(crate) fn judge<'j>(&'j self, secrets: &'j Secrets) -> Judge<'j> {
        let LiveBroker { protocol, facts, .. } = self.broker;
        Judge {
            protocol,
            case: self.case,
            version: self.version,
            facts,
            variables: &self.transcript.variables,
            secrets,
        }
    }

    /// The request of a step, if it can be encoded.
    pub(super) fn request(&self, index: usize, step: &Step) -> Option<Request> {
        self.judge(&self.broker.secrets.borrow()).request(index, step).ok()
    }

    pub(super) fn negotiated(&self, step: &Step, named: ApiVersion) -> ApiVersion {
        negotiation::version(self.broker.protocol, &self.broker.facts, self.case, step, named)
    }

    /// The growth that the creation of the scratch topic replaces.
    pub(crate) fn growth(&self) -> Option<Growth> {
        self.case.growth_at_creation(self.broker.protocol, &self.broker.facts)
    }

    /// Judges the transcript so far.
    pub fn judged(&self) -> Judgement {
        self.judge(&self.broker.secrets.borrow())
            .judge_with(&self.transcript, &self.broker.staging.tape.borrow().traffic)
    }

    /// Ends the case before its conversation.
    pub fn stop(&mut self, verdict: Verdict, why: impl Into<String>) {
        self.transcript.stopped = Some(Stopped::Unasked(verdict, why.into()));
    }

    /// The steps of `finally`. On a broker without LeaveGroup, members end with their sessions.
    pub(super) fn final_steps(&self) -> impl Iterator<Item = &Step> {
        let can_leave = self.broker.highest(LEAVE_GROUP).is_some();
        self.case.finally.iter().filter(move |step| can_leave || step.api != LEAVE_GROUP)
    }

    /// The topics that a cleanup step names. Any version of DeleteTopics can delete them, so the step's own version must
    /// not make the case `unsupported`.
    pub(super) fn topics_deleted_by(&self, step: &Step) -> Option<Vec<String>> {
        let (DELETE_TOPICS, Send::Value(body)) = (&*step.api, &step.send) else { return None };
        serde_json::from_value(self.transcript.variables.value(&body["TopicNames"])).ok()
    }

    /// Runs the setup and the conversation. Returns false if connecting failed.
    pub fn attempt(&mut self) -> bool {
        match self.broker.on_one_connection(|| self.set_up()) {
            Ok(()) => {}
            Err(Stopped::Unprepared(_, FailedRequest { why: Why::NoConnection(_), .. })) => return false,
            Err(stopped) => {
                self.transcript.stopped = Some(stopped);
                return true;
            }
        }
        // A load balancer may drop every second or third connection. Each retry skips some to avoid the same slot.
        let Ok((address, access)) = self.broker.way_for(self.case) else { return false };
        let open = || access.connect(self.broker.protocol, address, Urgency::Case);
        for _ in 0..self.times {
            drop(open());
        }
        let count = self.case.steps.iter().map(|step| step.connection + 1).max().unwrap_or(1);
        let guest = self.broker.way_for_guest();
        let open = |number| match &guest {
            Ok((address, access)) if self.case.is_of_guest(number) => {
                access.connect(self.broker.protocol, *address, Urgency::Case)
            }
            _ => open(),
        };
        let connections: Result<Vec<Connection>, _> = (0..count).map(open).collect();
        let mut connections = match connections {
            Ok(connections) => connections,
            // The guest cannot log in.
            Err(error) if self.case.guest.is_some() && error.kind() == ErrorKind::PermissionDenied => {
                self.stop(Verdict::NotRun, error.to_string());
                return true;
            }
            // Up to TLS 1.2, a client without a certificate is rejected during the handshake.
            Err(error)
                if self.case.listener == Some(Listener::NoCertificate)
                    && error.kind() == ErrorKind::PermissionDenied
                    && self.connects_with_certificate() =>
            {
                let rejected = RoundTrip { sent: Vec::new(), received: Received::Closed, shows_secret: false };
                self.transcript.steps.push(rejected);
                return true;
            }
            Err(_) => return false,
        };
        if let Err(why) = self.reach_other_nodes(&mut connections) {
            self.stop(Verdict::NotRun, why.to_string());
            return true;
        }
        self.created.note_steps();
        // A wait during the setup does no harm.
        self.broker.quirks.hindrances.take();
        self.converse(&mut connections);
        let sent: Vec<&Vec<u8>> = connections.iter().flat_map(Connection::sent).collect();
        self.broker.remember(|| self.case.head.id(self.version), &sent);
        true
    }

    /// Whether the TLS handshake works with a client certificate. If not, a failure without one proves nothing.
    fn connects_with_certificate(&self) -> bool {
        let way = self.broker.target.access.to(Listener::Certificate, None, self.broker.address);
        way.is_some_and(|(address, access)| access.connect(self.broker.protocol, address, Urgency::Case).is_ok())
    }

    /// Looks up node ids and creates the topic, records and group that the case needs.
    pub(crate) fn set_up(&mut self) -> Result<(), Stopped> {
        let broker = self.broker;
        broker.staging.with_purpose(Purpose::Setup, || self.provide())
    }

    fn provide(&mut self) -> Result<(), Stopped> {
        let unasked = |why: String| Stopped::Unasked(Verdict::NotRun, why);
        let (own, other) = (self.case.uses("$node"), self.case.uses("$other_node"));
        if (own || other) && self.transcript.variables.other_node.is_none() {
            const LACK: &str = "the broker's node id is not known";
            let nodes = self.broker.nodes().map_err(|failed| Stopped::Unprepared(LACK.to_owned(), failed))?;
            if own && nodes.own.is_none() {
                return Err(unasked(format!("{LACK}: {}", self.broker.unmatched(nodes))));
            }
            self.transcript.variables.node = nodes.own;
            self.transcript.variables.other_node = Some(nodes.other);
        }
        self.name_nodes()?;
        self.draw_secret().map_err(|error| unasked(format!("there are no random numbers: {error}")))?;
        self.fit_to_settings().map_err(|unmet| unasked(unmet.to_string()))?;
        self.check_guest().map_err(|setting| unasked(setting.to_owned()))?;
        if let Some(configs) = &self.case.topic {
            self.provide_topics(configs)?;
        }
        let lack = "no coordinator could be used";
        self.coordinate().map_err(|failed| Stopped::Unprepared(lack.to_owned(), failed))?;
        self.prepare_group().map_err(|failed| Stopped::Unprepared(UNSET.to_owned(), failed))?;
        self.transcript.variables.sound_versions = self.broker.quirks.versions.all_sound();
        self.prepare().map_err(|error| unasked(error.to_string()))
    }

    /// Creates the topics and their records, unless an earlier check has left them.
    fn provide_topics(&mut self, configs: &BTreeMap<String, String>) -> Result<(), Stopped> {
        let lacks = |lack: &'static str| move |failed| Stopped::Unprepared(lack.to_owned(), failed);
        if self.prepared.is_some() {
            return self.check_topic_id();
        }
        self.created.note_topic();
        match self.broker.highest(CREATE_TOPICS) {
            Some(_) => self.create_topic(configs).map_err(lacks("the scratch topic could not be created"))?,
            None => self.create_on_demand(configs)?,
        }
        self.prepare_topic(configs).map_err(lacks(UNSET))?;
        self.check_topic_id()?;
        self.produce().map_err(lacks("records could not be written"))?;
        self.note_prepared();
        Ok(())
    }

    fn check_topic_id(&self) -> Result<(), Stopped> {
        let is_lacking = self.case.steps.iter().any(|step| self.judge(&self.broker.secrets.borrow()).lacks_id(step));
        let why = "the case needs a topic id, but the broker does not assign topic ids";
        if is_lacking { Err(Stopped::Unasked(Verdict::Unsupported, why.to_owned())) } else { Ok(()) }
    }

    /// Checks that the owner consented to all the requests and that their changes can be undone.
    fn prepare(&mut self) -> anyhow::Result<()> {
        let steps = self.case.steps.iter().enumerate();
        // Skip requests that cannot be encoded. The judge reports them at their step.
        let requests: Vec<Request> = steps.filter_map(|(index, step)| self.request(index, step)).collect();
        let framed = requests.iter().filter(|request| !request.is_bare);
        let bytes: Vec<u8> = framed.flat_map(|request| request.frame.iter().copied()).collect();
        self.broker.permit(&bytes)?;
        if self.alters_external_broker() {
            self.created.note_changes(self.broker.prepare_changes(&requests)?);
        }
        Ok(())
    }

    pub(super) fn alters_external_broker(&self) -> bool {
        self.broker.is_external() && self.case.needs().contains(&Consent::BrokerWrites)
    }

    /// Undoes the case's changes.
    pub fn clean_up(&self) {
        self.created.remove(self);
    }
}
