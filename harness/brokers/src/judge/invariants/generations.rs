//! The generations of classic groups: who joined with what, and what the leader assigned.

use std::collections::{BTreeMap, BTreeSet};

use messages::owned::{Request as _, *};

use super::{Answered, Found, METADATA_FIELD, Sent, bytes_of, error_of};
use base::case::expect::Datum;

/// A group, a generation and a member id. A group that was deleted counts from the start again, but with other members.
type Seat = (String, i64, String);

#[derive(Default)]
pub(super) struct Generations {
    joins: BTreeMap<Seat, Join>,
    /// What the leader was told of each member: the leader, the protocol and the metadata.
    told: BTreeMap<Seat, Join>,
    /// What the requests of the leader assign to each member.
    assignments: BTreeMap<Seat, Vec<Vec<u8>>>,
    /// The leaders that have sent such a request.
    synced: BTreeSet<Seat>,
}

struct Join {
    leader: String,
    protocol: String,
    metadata: Vec<u8>,
}

fn text(parent: Datum, field: &str) -> String {
    parent.text_of(field).unwrap_or_default().to_owned()
}

/// The seat of `member` in the group of a request.
fn seat(request: Datum, generation: Option<i64>, member: Datum) -> Seat {
    (text(request, "GroupId"), generation.unwrap_or(-1), text(member, "MemberId"))
}

impl Generations {
    pub fn send(&mut self, Sent { api, body, .. }: Sent) {
        if api != SyncGroupRequest::API {
            return;
        }
        let generation = body.number_of("GenerationId");
        let own = seat(body, generation, body);
        if self.joins.get(&own).is_some_and(|join| join.leader == own.2) {
            // The first request may count, and gives nothing to a member that it leaves out.
            let earlier = if self.synced.insert(own) { Vec::new() } else { vec![Vec::new()] };
            for assignment in body.elements_of("Assignments") {
                let assigned = self.assignments.entry(seat(body, generation, assignment)).or_insert(earlier.clone());
                assigned.push(bytes_of(assignment, "Assignment").to_vec());
            }
        }
    }

    pub fn receive(&mut self, answered: Answered, found: &mut Found) {
        let Answered { request, body, .. } = answered;
        match (request.api, error_of(body)) {
            // A static member that returns takes over its seat without a rebalance (KIP-345).
            (JoinGroupRequest::API, 0) if request.body.text_of("GroupInstanceId").is_none() => {
                self.join(answered, found)
            }
            (SyncGroupRequest::API, 0) => {
                let own = seat(request.body, request.body.number_of("GenerationId"), request.body);
                let assigned = bytes_of(body, "Assignment");
                if self.assignments.get(&own).is_some_and(|sent| sent.iter().all(|one| one != assigned)) {
                    let what = "a member gets another assignment than its leader sent".to_owned();
                    found.add("changed-assignment", "Assignment", what);
                }
            }
            _ => {}
        }
    }

    fn join(&mut self, Answered { request, body, .. }: Answered, found: &mut Found) {
        let generation = body.number_of("GenerationId");
        let own = seat(request.body, generation, body);
        if let Some((_, later, _)) =
            self.joins.keys().find(|other| (&other.0, &other.2) == (&own.0, &own.2) && other.1 > own.1)
        {
            found.add(
                "one-generation",
                "GenerationId",
                format!("a member of generation {later} joins generation {}", own.1),
            );
        }
        let (leader, protocol) = (text(body, "Leader"), text(body, "ProtocolName"));
        let join = |entry: Datum| Join {
            leader: leader.clone(),
            protocol: protocol.clone(),
            metadata: bytes_of(entry, METADATA_FIELD).to_vec(),
        };
        let offered = request.body.elements_of("Protocols").find(|offer| offer.text_of("Name") == Some(&protocol));
        let Some(offered) = offered else { return };
        self.joins.insert(own.clone(), join(offered));
        for member in body.elements_of("Members") {
            self.told.insert(seat(request.body, generation, member), join(member));
        }
        self.check_generation(&own.0, own.1, found);
    }

    /// Compares what each member of a generation sent and heard with what its leader was told.
    fn check_generation(&self, group: &str, generation: i64, found: &mut Found) {
        let members = || self.joins.iter().filter(|(seat, _)| seat.0 == group && seat.1 == generation);
        for (seat, joined) in members() {
            let has_leader_joined = members().any(|(other, _)| other.2 == joined.leader);
            match self.told.get(seat) {
                Some(told) if joined.leader != told.leader => {
                    found.add("one-generation", "Leader", "two members of a generation have other leaders".to_owned());
                }
                Some(told) if joined.protocol != told.protocol => {
                    let what = "two members of a generation have other protocols".to_owned();
                    found.add("one-generation", "ProtocolName", what);
                }
                Some(told) if joined.metadata != told.metadata => {
                    let what = "the leader has other metadata of a member than that member has sent".to_owned();
                    found.add("stale-subscription", METADATA_FIELD, what);
                }
                None if has_leader_joined => {
                    let what = "the leader is not told of a member of its generation".to_owned();
                    found.add("stale-subscription", "Members", what);
                }
                _ => {}
            }
        }
    }
}
