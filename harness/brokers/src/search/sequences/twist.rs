//! Makes a valid request nearly valid: it varies one field, which it chooses from the request's definition.

use codec::{ApiVersion, FieldSpec, FieldType, MessageKind, MessageSpec};
use messages::owned::{
    ConsumerGroupHeartbeatRequest, DescribeTopicPartitionsRequest, JoinGroupRequest, MetadataRequest, Request as _,
    ShareFetchRequest,
};
use serde_json::{Value as Json, json};

use super::scene::{NO_SUCH_ID, Scene, kind_of};
use super::{Move, Timing, groups, transactions};
use crate::generate::boundaries::{self, FIXED};
use base::api;

/// A topic that no act creates. Asking about it may.
pub(super) const NO_SUCH_TOPIC: &str = "$prefix-none";

/// The start of the year 2100.
const FAR_AHEAD: i64 = 4_102_444_800_000;

/// The values of fields that would exhaust a broker with others, or make its answers depend on the clock.
fn bounded(field: &str) -> Option<&'static [i64]> {
    Some(match field {
        "Acks" => &[1, 2, -2],
        "MaxWaitMs" => &[0, -1],
        "SessionEpoch" => &[-1, 7],
        "TimeoutMs" | "timeoutMs" | "RebalanceTimeoutMs" => &[40_000],
        "SessionTimeoutMs" => &[-1, 1_800_000, 1_800_001],
        "TransactionTimeoutMs" => &[-1, 0, 900_000, 900_001],
        "RetentionTimeMs" | "DurationFilter" => &[3_600_000],
        "CommitTimestamp" => &[FAR_AHEAD],
        "NumPartitions" | "Count" => &[-2, -1, 0, 1, 2, 5],
        "ReplicationFactor" => &[-2, -1, 0, 999],
        _ => return None,
    })
}

/// A field that can be varied: where it is, its name, and its other values.
struct Spot {
    /// A JSON pointer to the struct or array that holds it, and its key there.
    parent: String,
    key: String,
    name: String,
    values: Vec<Json>,
}

struct Search<'t, 's> {
    scene: &'t Scene<'s>,
    spec: &'t MessageSpec,
    version: ApiVersion,
    spots: Vec<Spot>,
}

/// Every third time, makes one of the steps from `first` on only nearly valid.
pub(super) fn twist(scene: &mut Scene, first: usize) -> Option<()> {
    let at = first + scene.choose(scene.moves.len() - first);
    let one = scene.moves.get(at).filter(|one| !one.is_fixed).cloned().filter(|_| scene.one_in(3))?;
    let odd = twisted(scene, &one)?;
    let is_paired = one.timing == Timing::Blocks || at > 0 && scene.moves[at - 1].timing == Timing::Blocks;
    // The valid request follows where it can, so that the state is as planned even if the other one fails.
    match one.keep.is_empty() && !is_paired {
        true => scene.moves.insert(at, odd),
        false => scene.moves[at] = odd,
    }
    Some(())
}

/// Returns the request with one other value.
fn twisted(scene: &mut Scene, plain: &Move) -> Option<Move> {
    let spec = scene.protocol.api(plain.api, MessageKind::Request)?;
    let mut search = Search { scene, spec, version: ApiVersion(plain.version), spots: Vec::new() };
    search.structure(&spec.fields, &plain.body, "");
    let mut spots = search.spots;
    // A request whose time counts keeps its wait.
    spots.retain(|spot| plain.timing != Timing::MayWait || spot.name != "MaxWaitMs");
    // Without a wait, a share fetch races with the loading of its partition.
    spots.retain(|spot| plain.api != ShareFetchRequest::API || spot.name != "MaxWaitMs");
    // The broker would draw an id for this member, and no later step could remove it.
    spots.retain(|spot| plain.api != ConsumerGroupHeartbeatRequest::API || spot.name != "MemberId");
    // Without topics it lists those of others, and its limit would cut the list anywhere.
    spots.retain(|spot| plain.api != DescribeTopicPartitionsRequest::API || spot.name != "Topics");
    for spot in spots.iter_mut().filter(|_| plain.api == JoinGroupRequest::API) {
        match &*spot.name {
            "MemberId" => spot.values.retain(|id| id != ""),
            "Protocols" => spot.values.retain(|protocols| protocols.get(1).is_none()),
            _ => {}
        }
    }
    let Spot { parent, key, name, values } = spots.get(scene.choose(spots.len()))?;
    let (mut body, value) = (plain.body.clone(), scene.pick(values));
    match body.pointer_mut(parent)? {
        Json::Array(elements) => *elements.first_mut()? = value,
        fields => fields[key] = value,
    }
    if api::named(plain.api)?.is_disruptive(Some(&body)) {
        return None;
    }
    let oddity = format!("{} varying {name}", plain.oddity).trim_start().to_owned();
    // With acks 1, consumers see the records only after the followers have them. Asking for a topic may create it.
    // The end of a share session releases its records later.
    let timing = if name == "Acks" || name == "ShareSessionEpoch" || plain.api == MetadataRequest::API {
        Timing::Lags
    } else {
        plain.timing
    };
    Some(Move { body, oddity, timing, plain: Some(plain.body.clone()), ..plain.clone() })
}

impl Search<'_, '_> {
    fn add(&mut self, (parent, key): (&str, &str), name: &str, now: &Json, mut values: Vec<Json>) {
        values.retain(|value| value != now || now.is_null() && !value.is_null());
        if !values.is_empty() {
            self.spots.push(Spot { parent: parent.to_owned(), key: key.to_owned(), name: name.to_owned(), values });
        }
    }

    fn structure(&mut self, fields: &[FieldSpec], json: &Json, at: &str) {
        let version = self.version;
        for field in fields.iter().filter(|field| field.versions.contains(version)) {
            let (name, now) = (&*field.name, json.get(&*field.name).unwrap_or_default());
            let inside = format!("{at}/{name}");
            let inner = field.field_type.struct_name().and_then(|name| self.spec.structs.get(name));
            let first = now.get(0);
            let mut values = Vec::from_iter(field.nullable_versions.contains(version).then_some(Json::Null));
            match (&field.field_type, inner) {
                (FieldType::Array(_), Some(inner)) => {
                    first.into_iter().for_each(|first| self.structure(&inner.fields, first, &format!("{inside}/0")));
                }
                _ if FIXED.contains(&name) => {}
                (FieldType::Array(element), None) => {
                    if let Some(first) = first {
                        self.add((&inside, ""), name, first, self.others(field, element, first));
                    }
                }
                (FieldType::Records, _) => {
                    first.into_iter().for_each(|batch| self.batch(batch, &format!("{inside}/0")))
                }
                (_, Some(inner)) if now.is_object() => self.structure(&inner.fields, now, &inside),
                (plain, _) => values.extend(self.others(field, plain, now)),
            }
            if let Some(first) = first {
                values.extend([json!([]), json!([first, first])]);
            }
            if !FIXED.contains(&name) {
                self.add((at, name), name, now, values);
            }
        }
    }

    /// Other values of a field that is no array and no struct. Names stay among those of the sequence.
    fn others(&self, field: &FieldSpec, kind: &FieldType, now: &Json) -> Vec<Json> {
        let texts = |texts: &[&str]| Vec::from_iter(texts.iter().map(|text| json!(text)));
        let mut values = match (field.entity_type.as_deref(), kind, bounded(&field.name)) {
            (_, _, Some(values)) => values.iter().map(|value| json!(value)).collect(),
            (Some("topicName"), ..) => texts(&[NO_SUCH_TOPIC, "$prefix-?"]),
            (Some("groupId"), ..) => texts(&groups::NAMES),
            (Some("transactionalId"), ..) => texts(&transactions::NAMES),
            (Some("producerId"), ..) => vec![json!(-1)],
            (Some(_), ..) => Vec::new(),
            (_, &FieldType::Uuid, _) => texts(&[NO_SUCH_ID, "$topic_id"]),
            (_, &FieldType::Bool, _) => vec![json!(true), json!(false)],
            (_, FieldType::String, _) => texts(&["", "$prefix-other", &"x".repeat(4097)]),
            (_, FieldType::Bytes, _) => vec![json!({ "hex": "" }), json!({ "hex": "00ff" })],
            (_, &FieldType::Int8, _) => near(now, &[-1, 0, 1, 2, 3, 4, 100]),
            (_, &FieldType::Int16, _) => near(now, &[-1, 0, 1, 5, i16::MAX.into()]),
            (_, &FieldType::Int32, _) => near(now, &[-2, -1, 0, 1, 100, i32::MAX.into()]),
            (_, &FieldType::Int64, _) => near(now, &[-7, -1, 0, 1, 100, i64::MAX]),
            _ => Vec::new(),
        };
        values.extend(self.alike(now));
        if self.scene.common.may_be_hostile && field.entity_type.is_none() && bounded(&field.name).is_none() {
            values.extend(boundaries::of_field(field).into_iter().map(|(_, number)| Json::from(number)));
        }
        if !self.scene.common.may_be_hostile
            && let Some(facts) = api::named(self.spec.api_name())
        {
            values.retain(|value| value.as_i64().is_none_or(|number| !facts.is_undefined(&field.name, number)));
        }
        values
    }

    /// The variables of the same kind, such as the epochs that a producer had before.
    fn alike(&self, now: &Json) -> Vec<Json> {
        let kind = now.as_str().and_then(kind_of);
        let known = Vec::from_iter(self.scene.state.variables.iter().take_while(|name| now != *name));
        known.into_iter().filter(|name| kind.is_some() && kind_of(name) == kind).map(|name| json!(name)).collect()
    }

    /// The header fields of a record batch.
    fn batch(&mut self, batch: &Json, at: &str) {
        let time = batch.pointer("/Records/0/Timestamp").and_then(Json::as_i64).unwrap_or_default();
        let now = |name: &str| batch.get(name).unwrap_or_default();
        let mut fields = vec![
            ("BaseOffset", json!([5, -1])),
            ("PartitionLeaderEpoch", json!([0, 7])),
            ("TimestampType", json!(["LogAppendTime"])),
            ("IsTransactional", json!([true, false])),
            ("BaseTimestamp", json!([time - 500, time + 500])),
            ("MaxTimestamp", json!([-1, time - 500, time + 50_000])),
            ("ProducerId", [vec![json!(-1)], self.alike(now("ProducerId"))].concat().into()),
            ("ProducerEpoch", [near(&json!(0), &[0, 5]), self.alike(now("ProducerEpoch"))].concat().into()),
            ("BaseSequence", near(now("BaseSequence"), &[-1, 0, 9]).into()),
        ];
        if self.scene.common.may_be_hostile {
            fields.extend([
                // The old formats have no compressed form here.
                ("Magic", if now("Codec").is_null() { json!([1]) } else { json!([]) }),
                ("Crc", json!([1])),
                ("IsControl", json!([true])),
                ("LastOffsetDelta", json!([-1, 0, 7])),
                ("RecordsCount", json!([0, 1, 7])),
                ("BatchLength", json!([49, 5000])),
            ]);
        }
        self.add(
            (&format!("{at}/Records/0"), "Timestamp"),
            "Timestamp",
            &time.into(),
            vec![json!(-1), json!(0), json!(FAR_AHEAD)],
        );
        for (name, values) in fields {
            self.add((at, name), name, now(name), values.as_array().cloned().unwrap_or_default());
        }
    }
}

/// These numbers, and the neighbours of the present one.
fn near(now: &Json, numbers: &[i64]) -> Vec<Json> {
    let neighbours = now.as_i64().filter(|now| now.abs() < 100).into_iter().flat_map(|now| [now - 1, now + 1]);
    numbers.iter().copied().chain(neighbours).map(Json::from).collect()
}
