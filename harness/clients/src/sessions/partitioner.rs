//! Finds out which partition a client's default partitioner gives a key.

use std::collections::BTreeMap;

use messages::owned::{ProduceRequest, Request as _};
use serde_json::{Value as Json, json};

use super::plan::Step::{Flush, Open, SendKeys};
use super::plan::{Plan, Who};
use super::works::Work;
use super::{About, SessionCase};
use crate::server::model::Stored;
use base::rows::Level;

/// No power of two, so that the treatment of a hash's sign shows.
const PARTITIONS: u32 = 7;

/// Keys of each length modulo four, some of them with bytes above 127.
pub fn keys() -> impl Iterator<Item = String> {
    (0..32).map(|number| format!("{}{number}", ["", "key-", "user", "größe", "k"][number % 5]))
}

pub(super) fn murmur2(key: &[u8]) -> u32 {
    const M: u32 = 0x5bd1_e995;
    let (words, rest) = key.as_chunks::<4>();
    let mut hash = words.iter().fold(0x9747_b28c ^ key.len() as u32, |hash, word| {
        let word = u32::from_le_bytes(*word).wrapping_mul(M);
        hash.wrapping_mul(M) ^ (word ^ word >> 24).wrapping_mul(M)
    });
    if !rest.is_empty() {
        hash = (hash ^ rest.iter().rev().fold(0, |word, byte| word << 8 | u32::from(*byte))).wrapping_mul(M);
    }
    hash = (hash ^ hash >> 13).wrapping_mul(M);
    hash ^ hash >> 15
}

fn fnv1a(key: &[u8]) -> u32 {
    key.iter().fold(0x811c_9dc5, |hash, byte| (hash ^ u32::from(*byte)).wrapping_mul(0x0100_0193))
}

type Hash = fn(&[u8]) -> u32;

/// The first is that of the Java client.
const KNOWN: [(&str, Hash); 4] = [
    ("murmur2", |key| murmur2(key) & 0x7fff_ffff),
    ("CRC32", crc32fast::hash),
    ("FNV-1a, absolute value", |key| fnv1a(key).cast_signed().unsigned_abs()),
    ("FNV-1a, without its sign bit", |key| fnv1a(key) & 0x7fff_ffff),
];

/// Names the partitioner that put the keys into these partitions.
pub fn profile(partitions: &[Vec<Stored>]) -> Json {
    let mut homes: BTreeMap<&str, Vec<u32>> = BTreeMap::new();
    for (partition, records) in (0..).zip(partitions) {
        records
            .iter()
            .filter_map(|record| record.key.as_deref())
            .for_each(|key| homes.entry(key).or_default().push(partition));
    }
    let explains = |hash: Hash| {
        homes.iter().all(|(key, homes)| homes.iter().all(|home| *home == hash(key.as_bytes()) % PARTITIONS))
    };
    let is_steady = homes.values().all(|homes| homes.iter().all(|home| *home == homes[0]));
    let other = if is_steady { "another hash" } else { "ignores the key" };
    let name = KNOWN.iter().find(|(_, hash)| explains(*hash)).map_or(other, |(name, _)| name);
    json!({ "partitioner": name, "agrees_with_java": name == KNOWN[0].0 })
}

pub fn case() -> SessionCase {
    let about = About::new(ProduceRequest::API, "guide:partitioning-and-bootstrapping");
    let steps = vec![Open(Who::Producer), SendKeys, Flush, SendKeys, Flush];
    let plan = Plan { partitions: PARTITIONS as i32, steps, ..Work::Producer.blank() };
    let requires = "A producer chooses a partition for each key in any way, and the result names that way.";
    about.case(("partitioner", ""), requires.to_owned(), plan).at_level(Level::Observed)
}
