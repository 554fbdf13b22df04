//! Apache Kafka reads some fields of one response at different moments, such as the leaders and then the live nodes. A change
//! in between makes them disagree once. So where others can change the cluster, only a second response proves a fault.

use std::collections::BTreeMap;

use super::{Answered, Found, Micros, Node};

/// A rule, and the field that breaks it.
type Doubt = (&'static str, String);

#[derive(Default)]
pub(super) struct Doubts {
    /// What the last response of each node to each API had, and since when.
    open: BTreeMap<(Node, String), BTreeMap<Doubt, Micros>>,
}

impl Doubts {
    /// Turns a doubt into a violation if the node's previous response to this API had it before this request was sent.
    pub fn settle(&mut self, Answered { request, way, at, .. }: Answered, found: &mut Found) {
        let key = (way.node, request.api.to_owned());
        let (earlier, mut open) = (self.open.remove(&key).unwrap_or_default(), BTreeMap::new());
        for violation in std::mem::take(&mut found.doubts) {
            let doubt = (violation.rule.name.as_str(), violation.field.clone());
            let since = earlier.get(&doubt).copied().unwrap_or(at);
            if since < request.at {
                found.keep(violation);
            }
            open.insert(doubt, since);
        }
        if !open.is_empty() {
            self.open.insert(key, open);
        }
    }
}
