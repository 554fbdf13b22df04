//! Broker cases that are derived from complete lists: every config key, every right, every state of a coordinator.
//!
//! A table is a function that returns its cells. Each cell becomes an ordinary case. The cells of `harmless` follow the definitions.
//! See docs/maintainers/generated-cases.md.

// The tables, with the level of most of their cells:
//
// - `keys`: Each config in configs.toml, by both APIs that alter configs. A cell sets, describes and deletes it, with
//   values at and beyond its bounds. For a node it also checks the cluster's default, and what a topic inherits (level
//   `must`).
// - `levels`: Each config whose effect shows in a log. After each change to the topic, the node or the cluster, a write
//   or the start of the log shows which value is in force (level `must`).
// - `rights`: Each API and each right that it needs. `rights-suffice` grants only those. `rights-all-others-on-topic`
//   grants every other right on the topic, and expects a refusal without effect. `rights-on-a-missing-topic` checks
//   that only a user with rights learns that a topic is missing (level `must`).
// - `acls`: An ACL that allows or denies, with each field varied, and ACLs that overlap by name, prefix, user or the
//   wildcard `*`. A model of the authorizer says which of seven requests are served (level `must`).
// - `limits`: Sizes, offsets, timeouts and counts, one below, at and one above their limit (level `should`).
// - `names`: Topics, groups, transactional ids, users, quotas and ACLs, with each class of character. A cell creates,
//   uses and ends the resource, and then reuses its name (level `must`).
// - `old-id`: Requests and a fetch session with the id of a deleted topic, whose name a new topic has taken (level
//   `should`).
// - `items`: Requests with three items, of which the first, second or last is wrong, and the state afterwards (level
//   `must`).
// - `states`: Each request about a group in 13 states of classic, consumer, mixed, share and streams groups. Each
//   request of a producer in five states of both transaction versions (level `must`).
// - `owners`: Each series of four events in a KIP-848 group, while one member keeps its partitions. No partition may
//   get two owners. In the id, `a` changes that member's subscription, and `b` and `c` are other members that join or
//   leave (level `must`).
// - `fences`: Each request of a member that was replaced, was too slow, or has released its partitions. The removal of
//   a member that sends heartbeats, but never syncs or releases (level `must`).
// - `changes`: A running group whose topic grows, whose subscription ends, or which gets a member within its assignment
//   interval (level `should`).
// - `queues`: Each type of acknowledgement for each part of a batch, also behind another batch, and each way in which a
//   lock of a share group ends (level `must`).
// - `refuses`: Well-formed requests with a senseless value, such as a control batch from a client, a write to an
//   internal topic, or the code UNKNOWN in each enum of an ACL or a filter (level `should`).
// - `no-wait`: Each error of a fetch or a share fetch. The broker should return it at once, although the request allows
//   a wait of 20 seconds (level `should`).
// - `turns`: Fetches with room for one batch, from several partitions with a backlog. Each partition must get a turn
//   (level `must`).
// - `lists`: Each field of a filter for ACLs or quotas, listings of one of two topics, and each listing for a user with
//   few rights (level `must`).
// - `history`: Fetch, ListOffsets and OffsetForLeaderEpoch on logs with nine histories, such as a deleted start or an
//   aborted transaction (level `must`).
// - `memory`: Each kind of state against each event, such as a producer's sequence when its topic is recreated (level
//   `must`).
// - `ordinary`: What clients do with default settings: 17 requests in flight, a backlog, many partitions, old producers
//   and members, and each request of a member in each state of a rebalance (level `must`).
// - `ladder`: Each number and name that an application's config sets, in values up to what Apache Kafka serves (level
//   `must`).
// - `soak`: Each everyday request 70,000 times, or for 30 seconds, and then the state (level `must`).
// - `after`: An expired timer or a request without a response, the next requests of its client, and new work (level
//   `must`).
// - `overlap`: Each request that creates or changes something, on several connections at once (level `must`).
// - `restart`: Records, offsets, sequences, producer ids, transactions and configs, after a stop and after a kill (level
//   `must`).
//
// How a cell is judged:
//
// - The steps that lead to a cell are preconditions. Other cases judge them. A broker that refuses a config gets
//   `unsupported` for its cell.
// - A `must` is about harm. In `keys`, `names`, `items` and `states`, a broker *should* accept and refuse what Apache
//   Kafka does. A change that it accepted *must* then be visible, and one that it refused must have no effect. The
//   first deviation ends a cell. In Fetch and ListOffsets, the good partitions beside a wrong one *must* also be
//   served.
// - An error must not wait for the request's timeout. Requests that have a timeout allow 20 seconds, but the suite
//   waits only five for the response.
// - A cell runs at one version, which most brokers have. The written cases cover the other versions.
// - `diff-brokers` leaves the tables out. Compare two reports with `report diff` instead.
// - Some cells are disruptive, and need `--allow-any-writes`.
//
// What the tables leave out, and why:
//
// - `keys`: Configs of TLS, SASL, listeners and plugins. `configs.toml` gives each reason.
// - `keys`: Configs that Apache Kafka 4.4.0 lacks. An id must mean the same for every broker.
// - `keys`: Read-only configs, and loggers. Written cases have one of each. The broker handles them all with the same
//   code.
// - `keys`: A node's configs at their bounds. Values such as `max.connections=0` would lock the suite out.
// - `keys`: AlterConfigs for the cluster. It removes all other defaults, and Apache Kafka 4 has one that it must keep.
// - `levels`: Compaction and `min.insync.replicas` above a topic. They need a cleaner's run or a dead node. Written
//   cases set them on a topic.
// - `rights`: Requests that only nodes send, and those that change the quorum or features. A broker that serves them
//   can be damaged for good.
// - `rights`: InitProducerId without a transactional id. The right to write any topic suffices, and parallel cells
//   grant that.
// - `rights`: Delegation tokens. They have their own rules, which written cases and `refuses` check.
// - `acls`: A denial on `*`, and more than Describe on it. It includes the owner's topics, and the cleanup could delete
//   the owner's own denial.
// - `states`: A transaction whose markers are being written. A client cannot hold it in that state.
// - `states`: InitProducerId with a wrong epoch in an open transaction. Apache Kafka aborts the transaction before it
//   checks the epoch.
// - `memory`: The effect of a quota for an address. It would throttle every client at the suite's address. The cells
//   set, change and remove one for an address that no client has.
// - `memory`: A transactional id whose epoch overflows. It takes 32,767 InitProducerId requests in a row. A cell checks
//   that a partition does not wrap around after the last epoch.
// - `memory`: A login with an expired token. The suite does not log in with tokens. The cells check that such a token
//   cannot be renewed.
// - `ladder`: Sizes of batches, which the settings `large`, `full` and `huge` have, and the configs of topics, which
//   `keys` has.
// - `overlap`: Requests that move replicas or leaders, and those about tokens, which only the guest's one connection can
//   send. Those about the offsets of share groups, which `queues` has with several members.

mod acl_sets;
mod aftermaths;
mod cell;
mod changes;
mod fences;
mod group_states;
pub mod harmless;
mod histories;
mod items;
mod keys;
mod ladders;
mod levels;
mod limits;
mod listings;
mod memory;
mod names;
mod old_ids;
mod ordinary;
mod overlaps;
mod owners;
mod queues;
mod refusals;
pub(super) mod requests;
mod rights;
mod serving;
mod soaks;
pub(super) mod step;
mod transaction_states;

use std::sync::OnceLock;

pub(super) use self::cell::Cell;
pub use self::step::{apis, version_of};
use super::Wanted;

type Cells = fn() -> Vec<Cell>;

/// Each with the name that the origin of its cells has.
const TABLES: [(&str, Cells); 25] = [
    ("keys", keys::cells),
    ("levels", levels::cells),
    ("rights", rights::cells),
    ("acl-sets", acl_sets::cells),
    ("limits", limits::cells),
    ("names", names::cells),
    ("old-ids", old_ids::cells),
    ("items", items::cells),
    ("group-states", group_states::cells),
    ("transaction-states", transaction_states::cells),
    ("owners", owners::cells),
    ("fences", fences::cells),
    ("changes", changes::cells),
    ("queues", queues::cells),
    ("refusals", refusals::cells),
    ("serving", serving::cells),
    ("listings", listings::cells),
    ("histories", histories::cells),
    ("memory", memory::cells),
    ("ordinary", ordinary::cells),
    ("ladders", ladders::cells),
    ("soaks", soaks::cells),
    ("aftermaths", aftermaths::cells),
    ("overlaps", overlaps::cells),
    ("restarts", memory::restarts::cells),
];

/// These vary values, time or connections themselves, so they run in no other settings.
pub(super) const WITHOUT_SETTINGS: [&str; 5] = ["ladders", "soaks", "aftermaths", "overlaps", "restarts"];

/// The cells of each table that has a wanted one.
pub(super) fn cells(wanted: &Wanted) -> impl Iterator<Item = &'static Cell> {
    // A command may load cases several times.
    static BUILT: [OnceLock<Vec<Cell>>; TABLES.len()] = [const { OnceLock::new() }; _];
    let names = wanted.tables();
    let is_wanted = move |name: &str| names.as_ref().is_none_or(|names| names.iter().any(|one| **one == *name));
    let tables = TABLES.iter().zip(&BUILT).filter(move |((name, _), _)| is_wanted(name));
    tables.flat_map(|((name, cells), built)| {
        built.get_or_init(|| cells().into_iter().map(|cell| cell.in_table(name)).collect())
    })
}
