//! What a case can ask of a cluster: the node that gets a request, and what happens to a node before it.

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use messages::owned::{FetchRequest, ListOffsetsRequest, ProduceRequest, Request as _};

use base::driver::Route;
use base::peer::control::Outage;

/// The variables for the ids of three nodes. The first is the node under test.
pub(crate) const NODES: [&str; 3] = ["leader", "follower", "bystander"];

/// `given.cluster`: the case needs several nodes.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Cluster {
    /// The replicas of the scratch topic: 1 for the leader, or 2 for the follower too.
    #[serde(default = "two", skip_serializing_if = "is_two")]
    pub replicas: usize,
}

impl Default for Cluster {
    fn default() -> Cluster {
        Cluster { replicas: two() }
    }
}

fn two() -> usize {
    2
}

fn is_two(replicas: &usize) -> bool {
    *replicas == two()
}

/// The node that gets a step's request, if that is not the node under test. Its number is that of its connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Recipient {
    /// A second node. It coordinates none of the case's groups and transactions.
    Follower = 1,
    /// A third node, which has no replica of the scratch topic.
    Bystander,
    /// The node that leads or coordinates what the request names, once the node under test no longer does.
    Successor,
}

/// What happens before a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Upset {
    /// The node under test is killed.
    KillLeader,
    /// The second node is killed.
    KillFollower,
    /// The follower becomes the leader of the scratch topic.
    MoveLeader,
    /// The node under test is stopped in order, and started again. It needs no cluster.
    Restart,
    /// The same, but it is killed.
    Crash,
}

impl Upset {
    /// The position in [`NODES`] of the node whose process it ends, and how.
    pub(crate) fn outage(self) -> Option<(usize, Outage)> {
        match self {
            Upset::KillLeader | Upset::Crash => Some((0, Outage::Kill)),
            Upset::KillFollower => Some((1, Outage::Kill)),
            Upset::Restart => Some((0, Outage::Stop)),
            Upset::MoveLeader => None,
        }
    }

    pub(crate) fn told(self) -> &'static str {
        match self {
            Upset::KillLeader => "the node under test is killed",
            Upset::KillFollower => "the follower is killed",
            Upset::MoveLeader => "the follower becomes the leader",
            Upset::Restart => "the broker is stopped in order, and started again",
            Upset::Crash => "the broker is killed, and started again",
        }
    }

    /// Whether the node is back before the step.
    pub(crate) fn restarts(self) -> bool {
        matches!(self, Upset::Restart | Upset::Crash)
    }
}

/// The route of a request in JSON that names one partition, group or transactional id.
pub fn route_of(api: &str, body: &Json) -> Route {
    let (topic, partition) = match api {
        ProduceRequest::API => ("/TopicData/0/Name", "/TopicData/0/PartitionData/0/Index"),
        FetchRequest::API => ("/Topics/0/Topic", "/Topics/0/Partitions/0/Partition"),
        ListOffsetsRequest::API => ("/Topics/0/Name", "/Topics/0/Partitions/0/PartitionIndex"),
        _ => ("/", "/"),
    };
    let text = |place: &str| body.pointer(place)?.as_str().map(str::to_owned);
    let index = body.pointer(partition).and_then(|index| index.as_i64()?.try_into().ok()).unwrap_or(0);
    let group = || text("/GroupId").or_else(|| text("/Groups/0")).map(Route::Group);
    let transaction =
        || text("/TransactionalId").or_else(|| text("/V3AndBelowTransactionalId")).map(Route::Transaction);
    text(topic).map(|topic| Route::Leader(topic, index)).or_else(group).or_else(transaction).unwrap_or(Route::Any)
}
