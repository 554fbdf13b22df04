//! Finds out what a broker supports, and creates the topics of a run.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Context as _, anyhow, bail};
use codec::ErrorCode;
use messages::owned::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use messages::owned::*;
use records::Codec;

use super::{PARTITIONS, Settings, Workload, client};
use crate::stress::event::Part;
use base::driver::group::{Member, member_id};
use base::driver::producer::{Producer, Transactions};
use base::driver::{Caller, Driver, Error, Partition, Route, admin, cluster, retrying, share};
use base::peer::session::Feature;

/// How long a new topic or a first producer id may take.
const READY: Duration = Duration::from_secs(30);
const TOPIC: i8 = 2;
const UNCLEAN: &str = "unclean.leader.election.enable";
const MINIMUM: &str = "min.insync.replicas";

/// An API, and its lowest version that will do.
type Need = (&'static str, i16, i16);

const fn need<R: Request>(lowest: i16) -> Need {
    (R::API, R::KEY.0, lowest)
}

const RECORDS: &[Need] = &[need::<ProduceRequest>(3), need::<FetchRequest>(4), need::<CreateTopicsRequest>(0)];
const TRANSACTIONS: &[Need] = &[
    need::<InitProducerIdRequest>(0),
    need::<FindCoordinatorRequest>(1),
    need::<AddPartitionsToTxnRequest>(0),
    need::<EndTxnRequest>(0),
];
const GROUPS: &[Need] = &[
    need::<FindCoordinatorRequest>(0),
    need::<JoinGroupRequest>(0),
    need::<SyncGroupRequest>(0),
    need::<HeartbeatRequest>(0),
    need::<OffsetCommitRequest>(1),
    need::<OffsetFetchRequest>(1),
];
/// These versions fence old members, and wait for pending offsets.
const COPY: &[Need] =
    &[need::<AddOffsetsToTxnRequest>(0), need::<TxnOffsetCommitRequest>(3), need::<OffsetFetchRequest>(7)];

const CONSUMERS: &[Need] = &[
    need::<FindCoordinatorRequest>(0),
    need::<ConsumerGroupHeartbeatRequest>(0),
    need::<OffsetCommitRequest>(9),
    need::<OffsetFetchRequest>(1),
];
const SHARERS: &[Need] = &[
    need::<FindCoordinatorRequest>(0),
    need::<ShareGroupHeartbeatRequest>(1),
    need::<ShareFetchRequest>(1),
    need::<ShareAcknowledgeRequest>(1),
];

impl Workload {
    pub fn prepare(settings: Settings, driver: &mut Driver) -> anyhow::Result<Workload> {
        let caller: &mut dyn Caller = driver;
        let listed = caller.call_up_to(0, Route::Any, &ApiVersionsRequest::default())?.api_keys;
        let lack = |needs: &[&[Need]]| {
            let is_met =
                |(_, key, lowest): &&Need| listed.iter().any(|api| api.api_key == *key && api.max_version >= *lowest);
            let (api, _, lowest) = needs.iter().copied().flatten().find(|need| !is_met(need))?;
            Some(format!(
                "the broker does not advertise {api}{}",
                if *lowest > 0 { format!(" from version {lowest} on") } else { String::new() }
            ))
        };
        if let Some(why) = lack(&[RECORDS]) {
            bail!(why);
        }
        let mut left_out = BTreeMap::new();
        for (part, needs) in [
            (Part::Transactions, &[TRANSACTIONS][..]),
            (Part::Copy, &[TRANSACTIONS, GROUPS, COPY]),
            (Part::Groups, &[GROUPS]),
            (Part::Pipeline, &[]),
            (Part::ConsumerGroups, &[CONSUMERS]),
            (Part::MixedGroups, &[GROUPS, CONSUMERS]),
            (Part::ShareGroups, &[SHARERS]),
        ] {
            let unchosen = (!settings.parts.contains(&part)).then(|| "--work does not list it".to_owned());
            let why = unchosen.or_else(|| lack(needs)).or_else(|| {
                is_switched_off(caller, part, &settings.name).then(|| "the broker has switched them off".to_owned())
            });
            left_out.extend(why.map(|why| (part, why)));
        }
        left_out.extend(settings.client.iter().flat_map(client::left_out));
        let mut notes = Vec::new();
        let started = retrying(Instant::now() + READY, Error::is_transient, || Producer::start(caller, None));
        let is_idempotent = started.as_ref().is_ok_and(Producer::is_idempotent);
        if !is_idempotent {
            let why =
                started.err().map_or_else(|| "the broker assigns no producer id".to_owned(), |error| error.to_string());
            notes.push(format!("the producers are not idempotent, and never retry a write in doubt: {why}"));
            left_out.insert(Part::Pipeline, "only an idempotent producer keeps its order".to_owned());
        }
        let has = |feature| settings.client.as_ref().is_none_or(|client| client.has(feature));
        let is_idempotent = is_idempotent && has(Feature::Idempotent);
        let has_new_groups = settings.seed.is_multiple_of(2)
            && has(Feature::ConsumerProtocol)
            && lack(&[&[need::<ConsumerGroupHeartbeatRequest>(1)]]).is_none();
        let mut codecs = vec![Codec::None, Codec::None, Codec::None, Codec::Gzip, Codec::Snappy, Codec::Lz4];
        codecs.extend(lack(&[&[need::<ProduceRequest>(7), need::<FetchRequest>(10)]]).is_none().then_some(Codec::Zstd));
        let has_versions =
            lack(&[&[need::<ProduceRequest>(12), need::<EndTxnRequest>(5), need::<TxnOffsetCommitRequest>(5)]])
                .is_none();
        let is_second = has_versions && !settings.old_transactions && has_transaction_version_2(caller);
        let transactions = if is_second { Transactions::Second } else { Transactions::First };
        let (partitions, replicas, weakened_by) = (Vec::new(), cluster::nodes(caller)?.len().clamp(1, 3), None);
        let mut workload = Workload {
            settings,
            partitions,
            replicas,
            is_idempotent,
            notes,
            bootstrap: String::new(),
            has_new_groups,
            transactions,
            codecs,
            left_out,
            weakened_by,
        };
        workload.create_topics(caller)?;
        Ok(workload)
    }

    fn create_topics(&mut self, caller: &mut dyn Caller) -> anyhow::Result<()> {
        // With these, every record stays, and an acknowledged one is on a majority. The least needed come last.
        let mut own = vec![("cleanup.policy", "delete"), ("retention.ms", "604800000"), ("retention.bytes", "-1")];
        own.extend([(MINIMUM, "2"), (UNCLEAN, "false")].into_iter().filter(|_| self.replicas > 1));
        let with = |own: &[(&str, &str)]| {
            let own = own.iter().map(|(name, value)| (name.to_string(), value.to_string()));
            BTreeMap::from_iter(own.chain(self.settings.topic_configs.clone()))
        };
        let count = if self.has(Part::Copy) { 2 } else { 1 };
        for name in self.settings.topics().into_iter().take(count) {
            let created = loop {
                match self.create_topic(caller, &name, &with(&own)) {
                    Err(Error::Refused(_, ErrorCode::INVALID_CONFIG | ErrorCode::POLICY_VIOLATION))
                        if own.pop().is_some() => {}
                    created => break created,
                }
            };
            if let Err(error @ Error::Refused(_, ErrorCode::TOPIC_AUTHORIZATION_FAILED)) = &created {
                bail!("cannot create the topic {name}: {error}: {}", self.settings.rights());
            }
            self.partitions.extend(created.with_context(|| format!("cannot create the topic {name}"))?);
        }
        // A default that the suite could not replace counts too. A config that the broker accepted is a promise.
        let described = admin::configs(caller, (TOPIC, &self.settings.name), None).unwrap_or_default();
        let described = described.into_iter().filter_map(|config| Some((config.name, config.value?)));
        let configs: BTreeMap<String, String> = described.chain(with(&own)).collect();
        let number = |name: &str| configs.get(name).and_then(|value| value.parse::<i64>().ok());
        let deletes = [
            ("cleanup.policy", configs.get("cleanup.policy").is_some_and(|policy| policy.contains("compact"))),
            ("retention.ms", number("retention.ms").is_some_and(|age| (0..3_600_000).contains(&age))),
            ("retention.bytes", number("retention.bytes").is_some_and(|size| size >= 0)),
        ];
        if let Some((name, _)) = deletes.into_iter().find(|(_, deletes)| *deletes) {
            return Err(anyhow!("with {name}={}, the broker may delete records that the checks need", configs[name]));
        }
        let weaknesses = [
            (self.settings.trusts_leader, "acks 1"),
            (self.replicas > 1 && configs.get(UNCLEAN).is_some_and(|value| value == "true"), "unclean elections"),
            (self.replicas > 1 && number(MINIMUM) == Some(1), "min.insync.replicas=1"),
        ];
        let weaknesses = Vec::from_iter(weaknesses.into_iter().filter(|(has, _)| *has).map(|(_, what)| what));
        self.weakened_by = (!weaknesses.is_empty()).then(|| weaknesses.join(" and "));
        self.notes.extend(
            self.weakened_by.iter().map(|what| format!("Kafka may lose records with {what}, so a loss is no failure")),
        );
        let left_out = self.left_out.iter().filter(|(part, _)| self.settings.parts.contains(part));
        self.notes.extend(left_out.map(|(part, why)| format!("left out {}: {why}", base::rows::word(part))));
        Ok(())
    }

    fn create_topic(
        &self,
        caller: &mut dyn Caller,
        name: &str,
        configs: &BTreeMap<String, String>,
    ) -> Result<Vec<Partition>, Error> {
        let configs =
            configs.iter().map(|(name, value)| CreatableTopicConfig { name: name.clone(), value: Some(value.clone()) });
        let topic = CreatableTopic {
            name: name.to_owned(),
            num_partitions: PARTITIONS.into(),
            replication_factor: self.replicas as i16,
            assignments: Vec::new(),
            configs: configs.collect(),
        };
        match admin::create_topic(caller, &topic) {
            // The topic may still appear.
            Err(error) if !error.is_in_doubt() => return Err(error),
            _ => {}
        }
        retrying(
            Instant::now() + READY,
            |error| error.is_transient() || matches!(error, Error::Lacking(..)),
            || {
                let partitions = admin::partitions(caller, &[name])?;
                let is_whole = partitions.iter().map(|one| one.index).eq(0..PARTITIONS.into());
                is_whole
                    .then_some(partitions)
                    .ok_or(Error::Lacking(MetadataRequest::API, "does not list the partitions of the new topic"))
            },
        )
    }
}

/// A broker advertises the APIs of a group protocol even if that is switched off. A stranger's heartbeat creates no group.
fn is_switched_off(caller: &mut dyn Caller, part: Part, name: &str) -> bool {
    let mut stranger = Member::new(name, vec![name.to_owned()]);
    (stranger.id, stranger.generation) = (member_id(0), 1);
    let heard = retrying(Instant::now() + READY, Error::is_transient, || match part {
        Part::ConsumerGroups | Part::MixedGroups => stranger.report(caller, &[]),
        Part::ShareGroups => share::heartbeat(caller, &mut stranger),
        _ => Ok(None),
    });
    heard.is_err_and(|error| error.code() == Some(ErrorCode::UNSUPPORTED_VERSION))
}

/// Whether the cluster has switched to the protocol of KIP-890. Clients decide by this feature, not by versions alone.
fn has_transaction_version_2(caller: &mut dyn Caller) -> bool {
    let (client_software_name, client_software_version) =
        (base::rows::PROGRAM.to_owned(), env!("CARGO_PKG_VERSION").to_owned());
    let request = ApiVersionsRequest { client_software_name, client_software_version, ..Default::default() };
    let features = caller.call_up_to(4, Route::Any, &request).unwrap_or_default().finalized_features;
    features.iter().any(|feature| feature.name == "transaction.version" && feature.max_version_level >= 2)
}
