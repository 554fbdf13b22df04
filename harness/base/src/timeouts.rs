//! The times after which a peer gets a finding, or a check cannot be judged. A case may state its own, and `apis.toml` has
//! those of APIs that wait by design.

use std::time::Duration;

// Codecs.

/// How long an adapter may take for one reply that needs no network.
pub const REPLY: Duration = Duration::from_secs(5);

// Brokers.

/// How long a broker may take to accept a connection, or to answer.
pub const ANSWER: Duration = Duration::from_secs(5);
/// The same for a request that is much work, or megabytes long. That is the request timeout of most clients.
pub const HEAVY_ANSWER: Duration = Duration::from_secs(30);
/// The timeout that the suite's own requests state, if their API has one.
pub const GRANTED: Duration = Duration::from_secs(5);
/// How long the broker must stay silent if a step expects silence.
pub const SILENCE: Duration = Duration::from_millis(300);
/// How long a response may contradict itself while a change of configs propagates inside the broker.
pub const SETTLED: Duration = Duration::from_millis(500);
/// The time that a change may take to become visible.
pub const VISIBLE: Duration = Duration::from_secs(5);
/// How long a broker may take to learn its leaders and coordinators.
pub const READY: Duration = Duration::from_secs(10);
/// The timeout for a broker's first group, for which the broker has to create its internal topic.
pub const COORDINATOR: Duration = Duration::from_secs(20);
/// How long a coordinator that has just started may take to load its state.
pub const LOADING: Duration = Duration::from_secs(60);
/// How long one request waits for a quota on partitions. Hosted services count those over five minutes.
pub const QUOTA: Duration = Duration::from_secs(600);
/// How long a broker may refuse all connections after too many have come. Apache Kafka counts them over 11 s.
pub const ADMISSION: Duration = Duration::from_secs(15);
/// How long a run that has no room for more topics waits for the deleted ones to vanish.
pub const DELETION: Duration = Duration::from_secs(60);
/// The longest throttle time that a case waits for.
pub const LONGEST_THROTTLE: Duration = Duration::from_secs(1);
/// How long the suite keeps asking an unresponsive broker, which may only be slow.
pub const UNRESPONSIVE: Duration = Duration::from_secs(4);
/// How long a coordinator may take to write the markers of a transaction.
pub const MARKERS: Duration = Duration::from_secs(10);

// Clusters.

/// How long the leader of one partition may take to move.
pub const MOVE: Duration = Duration::from_secs(10);
/// How long a cluster may take to replace a node or to take it back, and how long a node may lag behind it.
pub const FAILOVER: Duration = Duration::from_secs(90);
/// How long a cluster under load may take to be whole again.
pub const RECOVERY: Duration = Duration::from_secs(300);

// Clients.

/// A client counts as hung after three times its own timeout plus this grace period.
pub const HANG_GRACE: Duration = Duration::from_secs(5);
/// How long the suite waits for a call, or for a consumer to make progress. A lost JoinGroup costs Java 11 s.
pub const PATIENCE: Duration = Duration::from_secs(15);
/// A client that makes no progress for so long is stuck. That outlasts the usual request timeout of 30 s, and the session
/// timeout of 45 s.
pub const STUCK: Duration = Duration::from_secs(60);
/// How long the suite waits in the second try. Several libraries give up after exactly 60 s, and must have time to say so.
pub const LONG_PATIENCE: Duration = Duration::from_secs(63);
/// How long the suite waits for a request that a client sends in the background, if it sends it at all.
pub const BACKGROUND: Duration = Duration::from_secs(4);
/// How long the suite waits for a member to redeliver uncommitted records after a rebalance.
pub const REPLAY: Duration = Duration::from_secs(2);
/// How long the output of an application may stand still. A streams group waits 45 s for a member that was killed.
pub const STANDSTILL: Duration = Duration::from_secs(90);
