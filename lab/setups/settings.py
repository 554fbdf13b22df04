"""Setups of Apache Kafka: the named ones, and random combinations of legal settings."""

import random
from dataclasses import dataclass, field, replace


@dataclass
class Setup:
    """What differs from one node with Apache Kafka's defaults."""

    settings: dict[str, str] = field(default_factory=dict)
    nodes: int = 1
    round_trip_ms: int = 0
    produce_delay_ms: int = 0
    # The arguments of Owner.java: "traffic", or "quota" with an entity type and its default quotas.
    owner: str | None = None
    # The least number of checks that must pass.
    passes: int = 2000
    # How the suite logs in: "plain", "token-command" or "oidc".
    login: str | None = None
    # The start of the names on which the user has the rights of the guide. Without it, the broker has no ACLs.
    granted: str | None = None
    # Further options of the suite.
    options: list[str] = field(default_factory=list)
    # The most topics that may exist at one time.
    most_topics: int | None = None


def parsed(text: str) -> dict[str, str]:
    return {key: value for key, _, value in (word.partition("=") for word in text.split())}


# With these, the cases about retention and compaction run.
CLEANUP = "log.retention.check.interval.ms=500 log.cleaner.backoff.ms=500 log.initial.task.delay.ms=500"
REPLICATED = "default.replication.factor=3 min.insync.replicas=2 auto.create.topics.enable=false"

NAMED = {
    "defaults": Setup(),
    "three-nodes": Setup(parsed(f"{REPLICATED} num.partitions=3"), nodes=3),
    "log-defaults": Setup(
        parsed(
            "log.message.timestamp.type=LogAppendTime compression.type=zstd log.cleanup.policy=compact "
            f"message.max.bytes=20971520 log.retention.ms=86400000 num.partitions=6 {CLEANUP}"
        )
    ),
    "limits": Setup(
        parsed(
            "message.max.bytes=100000 group.min.session.timeout.ms=10000 group.max.session.timeout.ms=60000 "
            "transaction.max.timeout.ms=30000 offset.metadata.max.bytes=16384 "
            "max.incremental.fetch.session.cache.slots=0 fetch.max.bytes=1024 log.segment.bytes=1048576"
        )
    ),
    # Apache Kafka 4 ignores most of these.
    "deprecated": Setup(
        parsed(
            "log.message.timestamp.difference.max.ms=86400000 log.message.format.version=2.8 log.message.downconversion.enable=true "
            "log.retention.ms=-5 log.flush.scheduler.interval.ms=60000 log.roll.hours=24 offsets.commit.required.acks=1 "
            "auto.include.jmx.reporter=false"
        )
    ),
    "quota": Setup(owner="quota client-id producer_byte_rate=1024 consumer_byte_rate=1024", passes=1000),
    # The suite creates no topic that it cannot delete.
    "no-deletion": Setup(parsed("delete.topic.enable=false"), passes=700),
    "far-away": Setup(round_trip_ms=50),
    "slow-produce": Setup(produce_delay_ms=500),
    # Retention runs often, so the owner's old records go as soon as the config that keeps them is absent.
    "in-use": Setup(parsed(CLEANUP), owner="traffic"),
}

POLICY = "create.topic.policy.class.name=TopicPolicy alter.config.policy.class.name=TopicPolicy"
EDITABLE = "cleanup.policy,compression.type,max.message.bytes,message.timestamp.type,retention.bytes,retention.ms"

# The limits of hosted services. They get only --allow-writes, and Apache Kafka must be conformant to `core` in each.
HOSTED = {
    "few-configs": Setup(parsed(f"{POLICY} policy.configs={EDITABLE} {REPLICATED} log.retention.bytes=268435456000"), nodes=3),
    # Retention runs often, so records with old timestamps go at once.
    "week-of-retention": Setup(parsed(f"{POLICY} policy.retention.ms=604800000 {CLEANUP}")),
    # This policy also refuses a request that names the nodes of a partition.
    "three-replicas": Setup(parsed(f"{POLICY} policy.replicas=3 {REPLICATED}"), nodes=3),
    "listed-acls": Setup(login="plain", granted="conform-"),
    "other-prefix": Setup(login="plain", granted="team-a.", options=["--prefix", "team-a."]),
    "eighty-ms": Setup(round_trip_ms=80, options=["--max-topics", "20"], most_topics=20),
    # A tenth of what a client may put into a batch by default.
    "small-batches": Setup(parsed("message.max.bytes=100000")),
    # A gateway closes the connection at a larger request.
    "small-requests": Setup(parsed("socket.request.max.bytes=500000")),
    # Services allow 250 creations and deletions of partitions in five minutes. These five minutes last 20 s.
    "partition-quota": Setup(
        parsed("controller.quota.window.num=20"),
        owner="quota user controller_mutation_rate=12.5",
        options=["--max-topics", "20"],
        most_topics=20,
    ),
    "few-connections": Setup(owner="quota ip connection_creation_rate=20"),
    "token-command": Setup(login="token-command"),
    "oidc": Setup(login="oidc"),
}

# Legal values of the broker configs that change what a client sees. Each line holds alternatives; the settings of one
# alternative depend on each other. Configs for TLS and logins, replication, the quorum and remote storage are left out.
LEGAL = """
auto.create.topics.enable=false
num.partitions=2 | num.partitions=5
min.insync.replicas=2
unclean.leader.election.enable=true
broker.rack=rack-a replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector
compression.type=gzip | compression.type=snappy | compression.type=lz4 | compression.type=zstd | compression.type=uncompressed
compression.gzip.level=9 compression.zstd.level=9 compression.lz4.level=17
message.max.bytes=4096 | message.max.bytes=100000 | message.max.bytes=20971520
fetch.max.bytes=1024 | fetch.max.bytes=100000
socket.request.max.bytes=500000 | socket.request.max.bytes=209715200
socket.send.buffer.bytes=8192 socket.receive.buffer.bytes=8192
queued.max.requests=5 | num.io.threads=1 num.network.threads=1
connections.max.idle.ms=20000
max.incremental.fetch.session.cache.slots=0 | max.incremental.fetch.session.cache.slots=8
max.request.partition.size.limit=1 | max.request.partition.size.limit=10
log.cleanup.policy=compact | log.cleanup.policy=compact,delete
log.message.timestamp.type=LogAppendTime
log.message.timestamp.after.max.ms=1000 | log.message.timestamp.after.max.ms=9223372036854775807
log.message.timestamp.before.max.ms=3600000
log.retention.ms=60000 | log.retention.hours=1 | log.retention.minutes=10 | log.retention.ms=-1
log.retention.bytes=1 | log.retention.bytes=1073741824
log.segment.bytes=1048576
log.roll.ms=1000 | log.roll.hours=1 log.roll.jitter.ms=60000
log.index.interval.bytes=1 | log.index.size.max.bytes=1024
log.flush.interval.messages=1 | log.flush.interval.ms=1000
log.segment.delete.delay.ms=0
log.retention.check.interval.ms=500 log.initial.task.delay.ms=500 | log.retention.check.interval.ms=1500
log.cleaner.backoff.ms=500 | log.cleaner.backoff.ms=500 log.cleaner.enable=false | log.cleaner.backoff.ms=700 log.cleaner.threads=2
log.cleaner.min.compaction.lag.ms=315360000000 | log.cleaner.max.compaction.lag.ms=1000
log.cleaner.delete.retention.ms=0 | log.cleaner.min.cleanable.ratio=0.9
group.initial.rebalance.delay.ms=0 | group.initial.rebalance.delay.ms=500 | group.initial.rebalance.delay.ms=10000
group.min.session.timeout.ms=1 | group.min.session.timeout.ms=10000 | group.min.session.timeout.ms=45000
group.max.session.timeout.ms=45000 | group.max.session.timeout.ms=2147483647
group.max.size=1 | group.max.size=5
group.consumer.max.size=1 | group.consumer.max.size=5
group.consumer.assignors=range | group.consumer.assignors=uniform
group.consumer.migration.policy=disabled | group.consumer.migration.policy=downgrade
group.consumer.session.timeout.ms=60000 | group.consumer.min.session.timeout.ms=20000 group.consumer.session.timeout.ms=30000 group.consumer.max.session.timeout.ms=40000
group.consumer.heartbeat.interval.ms=10000
group.coordinator.rebalance.protocols=classic | group.coordinator.rebalance.protocols=classic,consumer
group.coordinator.append.linger.ms=0 | group.coordinator.append.linger.ms=100
offset.metadata.max.bytes=0 | offset.metadata.max.bytes=16384 | offset.metadata.max.bytes=1048576
offsets.topic.num.partitions=1 | offsets.topic.num.partitions=5
offsets.topic.compression.codec=1 | offsets.retention.minutes=1
transaction.max.timeout.ms=5000 | transaction.max.timeout.ms=30000 | transaction.max.timeout.ms=2147483647
transaction.abort.timed.out.transaction.cleanup.interval.ms=1000 | transaction.abort.timed.out.transaction.cleanup.interval.ms=60000
transaction.partition.verification.enable=false
transaction.state.log.num.partitions=1 | transaction.state.log.num.partitions=5
transactional.id.expiration.ms=60000
producer.id.expiration.ms=60000
quota.window.num=2 | quota.window.size.seconds=10
delegation.token.secret.key=a-secret-of-the-setup
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer allow.everyone.if.no.acl.found=true
"""


def for_release(setup: Setup, release: str) -> Setup:
    """Apache Kafka 3 knows an assignor only by its class."""
    key = "group.consumer.assignors"
    if not release.startswith("3.") or key not in setup.settings:
        return setup
    assignor = f"org.apache.kafka.coordinator.group.assignor.{setup.settings[key].capitalize()}Assignor"
    return replace(setup, settings=setup.settings | {key: assignor})


def setup_named(name: str) -> Setup:
    """Returns a named setup, or for `random-N` one that changes about half of the legal settings."""
    kind, _, seed = name.partition("-")
    if kind != "random" or not seed.isdigit():
        return (NAMED | HOSTED)[name]
    draw = random.Random(int(seed))
    lines = [line.split("|") for line in LEGAL.strip().splitlines()]
    return Setup(parsed(" ".join(draw.choice(line) for line in lines if draw.random() < 0.5)))
