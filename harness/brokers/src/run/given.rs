//! The setup that a case's `given` describes: a scratch topic, its records, a group member.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use codec::ErrorCode;
use messages::owned::create_topics_request::{CreatableReplicaAssignment, CreatableTopic};
use messages::owned::{DescribeGroupsRequest, DescribeTransactionsRequest, MetadataRequest, Request as _};
use serde_json::{Value as Json, json};
use sha2::{Digest as _, Sha256};

use super::LiveBroker;
use super::conversation::CaseRun;
use super::own_request::{DESCRIBE_CONFIGS, JOIN_GROUP, LIST_OFFSETS, PRODUCE, unsent};
use super::policy::{ENDLESS_RETENTION, REFUSALS, as_configs};
use super::quirks::CoordinatorType;
use super::retry::is_retriable;
use super::setting_up::Staged;
use super::settings::TOPIC;
use crate::case::configs::fit;
use crate::case::{GENERATION, GROUP, GUEST, MEMBER, OTHER_GROUP, OTHER_TRANSACTION, SECRET, TRANSACTION, times};
use crate::stage::Turn;
use crate::transcript::{FailedRequest, Why};
use crate::{Coordinated, Step};
use base::api::Blocker;
use base::driver::group::Member;
use base::driver::{Caller, Error, Partition, Route, admin, producer, retrying};
use base::interrupt::{interrupted, pause};
use base::timeouts::{COORDINATOR, LOADING, VISIBLE};

impl LiveBroker<'_> {
    /// Returns the member that cases share, or creates one in a group whose name starts with `prefix`. They share it
    /// because a group takes three seconds to form with a broker's default settings.
    fn member(&self, prefix: &str) -> Result<Member, FailedRequest> {
        if let Some(member) = self.traces.member.get() {
            match self.own(|broker| member.heartbeat(broker)) {
                Err(FailedRequest { why: Why::Error(_), .. }) => {}
                heard => return heard.map(|()| member),
            }
        }
        self.traces.member.renew(|| self.join(prefix))
    }

    /// Finds a group id or a transactional id with this start and end, which this broker coordinates.
    fn coordinated(&self, prefix: &str, end: &str, route: fn(String) -> Route) -> Result<String, FailedRequest> {
        const TRIES: usize = 32;
        let own = self.nodes()?.own;
        let kind = if let Route::Group(_) = route(String::new()) {
            CoordinatorType::Group
        } else {
            CoordinatorType::Transaction
        };
        let has_waited = self.quirks.readiness.lacks_coordinator(kind);
        // The broker may still be creating the coordinator's internal topic.
        let is_missing = |error: &Error| error.code() == Some(ErrorCode::COORDINATOR_NOT_AVAILABLE);
        for name in (0..TRIES).map(|number| format!("{prefix}-{number}{end}")) {
            let mut was_missing = false;
            let found = self.patiently(
                |error| is_missing(error) && !has_waited,
                |broker| {
                    admin::coordinator(broker, &route(name.clone()))
                        .inspect_err(|error| was_missing = is_missing(error))
                },
            );
            if found.is_err() && was_missing {
                self.quirks.readiness.miss_coordinator(kind);
            }
            let coordinator = found?;
            if own.is_none_or(|own| own == i64::from(coordinator)) {
                self.await_coordinator(kind, &name);
                return Ok(name);
            }
        }
        Err(FailedRequest::unsent(format!("the broker does not coordinate any of the {TRIES} names tried")))
    }

    /// Before the first case that needs it, waits until the coordinator of a name has loaded its state. An external broker
    /// may have just started. The cases of the API judge any other answer.
    fn await_coordinator(&self, kind: CoordinatorType, name: &str) {
        if !self.is_external() || !self.quirks.readiness.begins_wait_for(kind) {
            return;
        }
        let describe = |broker: &mut dyn Caller| match kind {
            CoordinatorType::Group => {
                let request = DescribeGroupsRequest { groups: vec![name.to_owned()], ..Default::default() };
                broker.call(Route::Any, &request).map(drop)
            }
            CoordinatorType::Transaction => broker
                .call(Route::Any, &DescribeTransactionsRequest { transactional_ids: vec![name.to_owned()] })
                .map(drop),
        };
        let is_loading = |error: &Error| error.code() == Some(ErrorCode::COORDINATOR_LOAD_IN_PROGRESS);
        let _ = self.own(|broker| retrying(Instant::now() + LOADING, is_loading, || describe(broker)));
    }

    /// Repeats the driver's work after each error that `may_retry` allows, and for longer while a coordinator is loading.
    pub(super) fn patiently<T>(
        &self,
        may_retry: impl Fn(&Error) -> bool,
        mut work: impl FnMut(&mut dyn Caller) -> Result<T, Error>,
    ) -> Result<T, FailedRequest> {
        let began = Instant::now();
        let waits = |error: &Error| match *error {
            Error::Refused(api, code @ ErrorCode::COORDINATOR_LOAD_IN_PROGRESS) => {
                self.waits_out(api, code.into(), began)
            }
            _ => may_retry(error) && began.elapsed() < COORDINATOR,
        };
        self.own(|broker| retrying(began + LOADING + COORDINATOR, waits, || work(broker)))
    }

    fn join(&self, prefix: &str) -> Result<Member, FailedRequest> {
        let mut member = Member::new(&self.coordinated(prefix, "", Route::Group)?, Vec::new());
        // Some brokers make a group wait for most of the session timeout.
        let mut session = json!({ "SessionTimeoutMs": 15_000 });
        fit(JOIN_GROUP, &mut session, &self.limits([JOIN_GROUP].into_iter()), &|_| false).map_err(unsent)?;
        member.session_timeout_ms = serde_json::from_value(session["SessionTimeoutMs"].take()).unwrap_or(i32::MAX);
        let is_not_yet = |error: &Error| match *error {
            Error::Refused(JOIN_GROUP, code) => {
                code == ErrorCode::REBALANCE_IN_PROGRESS || is_retriable(JOIN_GROUP, code.into())
            }
            _ => false,
        };
        self.patiently(is_not_yet, |broker| member.join(broker)).map(|()| member)
    }

    /// Removes the shared member from its group and deletes the group.
    pub fn leave_group(&self) {
        if let Some(Member { group, id, .. }) =
            self.traces.member.take().filter(|_| !self.is_gone() && self.given_up().is_none())
        {
            let _ = self.own(|broker| admin::remove_member(broker, &group, &id));
            let _ = self.own(|broker| admin::delete_group(broker, &group));
        }
    }
}

impl CaseRun<'_, '_> {
    /// Finds the group, the member and the transactional id that the case needs.
    pub(super) fn coordinate(&mut self) -> Result<(), FailedRequest> {
        let Coordinated { group, member, transaction } = self.case.coordinated;
        let prefix = self.own_prefix.clone();
        let end = &self.case.names_end;
        let mut given = Vec::new();
        if self.case.guest.is_some() {
            given.extend(self.broker.target.access.guest().map(|guest| (GUEST, guest.user.clone().into())));
        }
        if member {
            let Member { group, id, generation, .. } = self.broker.member(&format!("{prefix}-members"))?;
            given.extend([(GROUP, group.into()), (MEMBER, id.into()), (GENERATION, generation.into())]);
        } else if group {
            given.push((GROUP, self.broker.coordinated(&format!("{prefix}-group"), end, Route::Group)?.into()));
        }
        if transaction {
            given.push((
                TRANSACTION,
                self.broker.coordinated(&format!("{prefix}-transaction"), end, Route::Transaction)?.into(),
            ));
        }
        for (name, route) in
            [(OTHER_GROUP, Route::Group as fn(String) -> Route), (OTHER_TRANSACTION, Route::Transaction)]
        {
            if self.case.examples.contains_key(name) && self.case.uses(&format!("${name}")) {
                let start = format!("{prefix}-{}", name.replace('_', "-"));
                given.push((name, self.broker.coordinated(&start, end, route)?.into()));
            }
        }
        self.transcript.variables.kept.extend(given.into_iter().map(|(name, value)| (name.to_owned(), value)));
        Ok(())
    }

    /// Gives `$secret` a random value, which no report shows.
    pub(super) fn draw_secret(&mut self) -> Result<(), getrandom::Error> {
        if let Some(secret) = self.transcript.variables.kept.get_mut(SECRET).filter(|secret| secret.is_object()) {
            let mut random = [0; 32];
            getrandom::fill(&mut random)?;
            self.broker.secrets.borrow_mut().add(&random);
            *secret = json!({ "hex": codec::hex(&random) });
        }
        Ok(())
    }

    /// The configs of the scratch topic: the case's own, and those that keep records as they are.
    pub(super) fn topic_configs(&self, own: &BTreeMap<String, String>) -> BTreeMap<String, String> {
        let mut configs = own.clone();
        if self.case.needs_log() {
            let plain = self.broker.plain_log().into_iter().flatten();
            let plain = plain.map(|(name, value)| (&**name, &**value)).chain([ENDLESS_RETENTION]);
            let sets_all = !self.broker.policy().refuses_precautions;
            for (name, value) in plain.filter(|(name, _)| sets_all || self.depends_on(name)) {
                configs.entry(name.to_owned()).or_insert_with(|| value.to_owned());
            }
        }
        configs
    }

    /// Whether the node under test has to lead the scratch topic.
    pub(super) fn needs_leader(&self) -> bool {
        let needs_leader = |step: &Step| Blocker::of(&step.api, ErrorCode::NOT_LEADER_OR_FOLLOWER.into()).is_some();
        self.case.needs_log() || self.case.cluster.is_some() || self.case.steps.iter().any(needs_leader)
    }

    /// Whether the scratch topic comes from [`CaseRun::draw_topic`].
    pub(super) fn has_drawn_topic(&self) -> bool {
        self.needs_leader() && self.case.cluster.is_none() && self.broker.policy().refuses_assignments
    }

    /// Creates the scratch topic with these configs.
    pub(super) fn create_topic(&mut self, configs: &BTreeMap<String, String>) -> Result<(), FailedRequest> {
        let knows_plain_log = self.broker.plain_log().is_some();
        if self.has_drawn_topic() {
            self.draw_topic(configs)?;
        } else {
            self.request_own_topic(configs, self.needs_leader())?;
        }
        let name = self.transcript.variables.topic();
        if self.case.needs_log()
            && !knows_plain_log
            && let Some(missing) = self.broker.learn_plain_log(&name)
            && missing.keys().any(|config| !configs.contains_key(config))
        {
            self.abandon_topic();
            return self.create_topic(configs);
        }
        self.gather(&name).map_err(unsent)?;
        if self.case.needs_log() {
            self.wait_for_log()?;
        }
        Ok(())
    }

    /// Creates topics until the node under test leads one, for a broker that chooses the leaders itself.
    fn draw_topic(&mut self, configs: &BTreeMap<String, String>) -> Result<(), FailedRequest> {
        /// So many draws for each node miss it once in a million times.
        const DRAWS: usize = 14;
        let nodes = self.broker.nodes()?;
        for _ in 0..DRAWS * nodes.count {
            self.request_own_topic(configs, false)?;
            let name = self.transcript.variables.topic();
            let leader = self.broker.own(|broker| {
                retrying(Instant::now() + VISIBLE, Error::is_transient, || admin::leader(broker, &name, 0))
            });
            // On some brokers any node serves any partition.
            let serves = || self.broker.own(|broker| admin::end_offset(broker, &self.partition())).is_ok();
            if leader.is_ok_and(|leader| Some(leader.into()) == nodes.own) || serves() || interrupted() {
                return Ok(());
            }
            self.abandon_topic();
        }
        Err(unsent("the broker gave each new topic to another node: test a node that leads partitions"))
    }

    /// Deletes the scratch topic, and gives the next one another name. A node that lags would write the records for a new
    /// topic of the same name to the deleted one.
    fn abandon_topic(&mut self) {
        self.broker.delete_topics(&[self.transcript.variables.topic()]);
        let digest = Sha256::digest(&self.transcript.variables.prefix);
        self.own_prefix = self.broker.target.scratch_prefix(std::array::from_fn(|at| digest[at]));
        self.transcript.variables.prefix.clone_from(&self.own_prefix);
    }

    /// Waits until the node under test has forgotten a deleted topic, whose name is needed again. Returns whether it has.
    pub(super) fn await_deletion(&self, name: &str) -> bool {
        let deadline = Instant::now() + VISIBLE;
        while self.broker.own(|broker| admin::configs(broker, (TOPIC, name), Some(&["cleanup.policy"]))).is_ok() {
            if Instant::now() > deadline || interrupted() {
                return false;
            }
            pause(Duration::from_millis(10));
        }
        true
    }

    fn request_own_topic(&mut self, own: &BTreeMap<String, String>, is_assigned: bool) -> Result<(), FailedRequest> {
        let partitions = self.stage.borrow().index_of(self.growth().map_or(1, |growth| growth.partitions));
        let id =
            self.request_topic(&self.transcript.variables.topic(), partitions, own, is_assigned || partitions > 1)?;
        self.transcript.variables.topic_id = (id != [0; 16]).then(|| codec::uuid_text(&id));
        Ok(())
    }

    /// Asks for a topic, waits until it shows, and returns its id. With `is_assigned`, a cluster puts it on the node under test.
    pub(super) fn request_topic(
        &mut self,
        name: &str,
        partitions: i32,
        own: &BTreeMap<String, String>,
        is_assigned: bool,
    ) -> Result<[u8; 16], FailedRequest> {
        let mut topic = CreatableTopic {
            name: name.to_owned(),
            num_partitions: partitions,
            replication_factor: self.transcript.variables.replicas.unwrap_or(1),
            assignments: Vec::new(),
            configs: as_configs(self.topic_configs(own)),
        };
        if is_assigned {
            let nodes = self.broker.nodes().ok().filter(|nodes| nodes.count > 1);
            let replicas = self.case.cluster.map_or(usize::MAX, |cluster| cluster.replicas);
            let broker_ids =
                Vec::from_iter(nodes.iter().flat_map(|nodes| &nodes.near).take(replicas).map(|node| node.id));
            let mut ids = broker_ids.iter().copied().map(i64::from);
            (self.transcript.variables.leader, self.transcript.variables.followers) = (ids.next(), ids.collect());
            if !broker_ids.is_empty() {
                (topic.num_partitions, topic.replication_factor) = (-1, -1);
                let assign =
                    |partition_index| CreatableReplicaAssignment { partition_index, broker_ids: broker_ids.clone() };
                topic.assignments.extend((0..partitions).map(assign));
            }
        }
        let mut code = None;
        let created = self.broker.own(|broker| {
            let version = self.broker.quirks.versions.of_create_topics();
            let mut create = || self.broker.at_controller(broker, |broker| admin::create_topic(broker, &topic));
            match create() {
                // The response to a higher version was malformed, but the broker had created the topic.
                Err(Error::Refused(_, ErrorCode::TOPIC_ALREADY_EXISTS))
                    if version != self.broker.quirks.versions.of_create_topics() =>
                {
                    Ok([0; 16])
                }
                // An earlier run with the same seed was killed before it cleaned up.
                Err(Error::Refused(_, ErrorCode::TOPIC_ALREADY_EXISTS)) => {
                    self.broker.delete_topics(&[name.to_owned()]);
                    self.await_deletion(name);
                    create()
                }
                created => created,
            }
            .inspect_err(|error| code = error.code())
        });
        self.broker.quirks.topics.set_refused(code.is_some_and(|code| REFUSALS.contains(&code)));
        let is_of_config = code == Some(ErrorCode::INVALID_CONFIG) && !own.is_empty();
        let id = created
            .map_err(|failed| if is_of_config { FailedRequest { why: Why::Config, ..failed } } else { failed })?;
        self.wait_for_topic(name)?;
        if id == [0; 16] { self.id_in_metadata(name) } else { Ok(id) }
    }

    /// CreateTopics returns the id only from version 7 on, and Metadata from version 10 on. All zeros stand for none.
    fn id_in_metadata(&self, topic: &str) -> Result<[u8; 16], FailedRequest> {
        let id = Cell::new([0; 16]);
        if self.broker.highest(MetadataRequest::API).is_some_and(|version| version.0 >= 10) {
            self.wait_until_ready(MetadataRequest::API, &|broker| {
                let partitions = admin::partitions(broker, &[topic])?;
                id.set(partitions.first().map_or([0; 16], |partition| partition.topic_id));
                Ok(())
            })?;
        }
        Ok(id.get())
    }

    /// Waits for the new topic, which may be reported as unknown for a few milliseconds.
    fn wait_for_topic(&self, topic: &str) -> Result<(), FailedRequest> {
        // Apache Kafka answers an empty list of keys with all configs.
        let keys = ["cleanup.policy"];
        self.wait_until_ready(DESCRIBE_CONFIGS, &|broker| admin::configs(broker, (TOPIC, topic), Some(&keys)).map(drop))
    }

    /// Waits until the scratch topic has a config that was set after its creation.
    pub(super) fn wait_for_config(&self, name: &str, value: &str) -> Result<(), FailedRequest> {
        let topic = self.transcript.variables.topic();
        self.wait_until_ready(DESCRIBE_CONFIGS, &|broker| {
            let configs = admin::configs(broker, (TOPIC, &topic), Some(&[name]))?;
            let is_set = configs.iter().any(|config| config.name == name && config.value.as_deref() == Some(value));
            if is_set { Ok(()) } else { Err(Error::Lacking(DESCRIBE_CONFIGS, "lacks the new value")) }
        })
    }

    /// Repeats a request until it succeeds, or the wait times out. The case does not need the response, so only one that
    /// belongs to no request is an error.
    fn wait_until_ready(
        &self,
        api: &str,
        ask: &dyn Fn(&mut dyn Caller) -> Result<(), Error>,
    ) -> Result<(), FailedRequest> {
        let (mut propagation, slug) = (self.broker.quirks.propagation.borrow_mut(), &self.case.head.slug);
        let (began, timeout) = (Instant::now(), propagation.timeout(api, slug, self.version, VISIBLE));
        let mut waited = Duration::ZERO;
        let mut may_lag = true;
        let is_ready = || {
            self.broker.own(|broker| match ask(broker) {
                Err(Error::Refused(..) | Error::Lacking(..)) => Ok(false),
                asked => asked.map(|()| true),
            })
        };
        loop {
            match is_ready() {
                Ok(false) => {}
                Err(failed) if failed.why == Why::OtherId => return Err(failed),
                // The cases of the API report a response that never decodes, but not one that fails only now and then.
                Err(failed) if failed.why == Why::Misread && is_ready().is_ok() => return Err(failed),
                _ => break,
            }
            waited = began.elapsed();
            if waited >= VISIBLE && may_lag && self.let_node_catch_up() {
                may_lag = false;
            } else if waited >= timeout || interrupted() {
                propagation.miss(api, slug, self.version);
                return Ok(());
            }
            // Frequent polling slows down a broker that is already busy.
            pause((waited / 2).clamp(Duration::from_millis(3), Duration::from_millis(50)));
        }
        propagation.see(api, waited);
        Ok(())
    }

    /// Waits for the new topic's leader, which may reject reads and writes for a few milliseconds.
    pub(super) fn wait_for_log(&self) -> Result<(), FailedRequest> {
        self.wait_for_partition(&self.staged_partition())
    }

    pub(super) fn wait_for_partition(&self, partition: &Partition) -> Result<(), FailedRequest> {
        self.wait_until_ready(LIST_OFFSETS, &|broker| admin::end_offset(broker, partition).map(drop))
    }

    /// Partition 0 of the scratch topic.
    pub(super) fn partition(&self) -> Partition {
        let variables = &self.transcript.variables;
        let topic_id = variables.topic_id.as_deref().and_then(codec::parse_uuid).unwrap_or_default();
        Partition { topic: variables.topic(), topic_id, index: 0 }
    }

    /// Writes the case's records to its topic, one request per batch.
    pub(super) fn produce(&self) -> Result<(), FailedRequest> {
        let mut batches = self.case.records.iter().enumerate();
        batches.try_for_each(|(number, batch)| self.write(&self.partition(), batch, Some(Turn::Setup(number))))
    }

    pub(super) fn encoded_batch(&self, batch: &Json) -> Result<Vec<u8>, FailedRequest> {
        let variables = &self.transcript.variables;
        let batch = variables.time_shift.map_or_else(|| batch.clone(), |shift| times::in_batch(batch, shift));
        records::write(&json!([variables.value(&batch)])).map_err(unsent)
    }

    /// Writes a batch in the form of cases. With a turn, it passes through the stage.
    pub(super) fn write(&self, to: &Partition, batch: &Json, turn: Option<Turn>) -> Result<(), FailedRequest> {
        let bytes = self.encoded_batch(batch)?;
        let began = Instant::now();
        let waits = |code: i64| is_retriable(PRODUCE, code) && self.broker.waits_out(PRODUCE, code, began);
        let may_retry = |error: &Error| error.code().map(i64::from).is_some_and(waits);
        let write = |broker: &mut dyn Caller| match turn {
            Some(turn) => {
                let mut staged = Staged { protocol: self.broker.protocol, stage: &self.stage, turn, broker };
                producer::append(&mut staged, to, bytes.clone(), None)
            }
            None => producer::append(broker, to, bytes.clone(), None),
        };
        self.broker.own(|broker| retrying(began + COORDINATOR, may_retry, || write(broker))).map(drop)
    }
}
