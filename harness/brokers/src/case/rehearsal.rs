//! Passes the requests of a case through its settings without a broker, so that a lint notices if a setting changes.

use codec::{AbsentFields, ApiVersion, MessageKind, Protocol, Value};
use messages::owned::{FetchRequest, ProduceRequest, Request as _};
use serde_json::{Value as Json, json};

use crate::generate::tables;
use crate::judge::packed;
use crate::stage::{FurtherTopic, Named, OffsetMap, Setting, Stage, TopicName, Turn};
use crate::{Case, Send, StepVersion};

/// A new release of a compression library may change a size by a few bytes.
const SIZE_STEP: usize = 4096;

/// The value and the rough size of each request on the wire. The error names the request that cannot be encoded.
pub fn requests(protocol: &Protocol, case: &Case, version: ApiVersion) -> Result<Vec<Json>, String> {
    let usual = |api: &str| tables::version_of(api).map(|(_, version)| ApiVersion(version));
    let write =
        |batch: &Json| json!({ "TopicData": [{ "Name": "$topic", "PartitionData": [{ "Records": [batch] }] }] });
    let setup = case.records.iter().enumerate();
    let setup =
        setup.map(|(index, batch)| (Turn::Setup(index), ProduceRequest::API, usual(ProduceRequest::API), write(batch)));
    let steps = case.steps.iter().enumerate().filter_map(|(index, step)| {
        let Send::Value(body) = &step.send else { return None };
        let version = match step.version {
            StepVersion::Case => Some(version),
            StepVersion::Exact(version) => Some(version),
            // The highest version grows with the definitions.
            StepVersion::Max => usual(&step.api),
        };
        Some((Turn::Step(index), &*step.api, version, body.clone()))
    });
    let mut stage = stage_of(case);
    let staged = |(turn, api, version, body): (Turn, &str, Option<ApiVersion>, Json)| {
        let Some(version) = version else { return Ok(Json::Null) };
        on_the_wire(protocol, &mut stage, Named { api, version }, turn, case.example(&body))
            .map_err(|what| format!("{}, {turn:?}: {what}", case.head.slug))
    };
    setup.chain(steps).map(staged).collect()
}

/// The stage as the setup of a run leaves it.
fn stage_of(case: &Case) -> Stage {
    let example = |variable: &str| case.example(&variable.into()).as_str().map(str::to_owned);
    let mut stage = Stage::new(case.settings.clone());
    stage.topic = TopicName { name: example("$topic").unwrap_or_default(), id: example("$topic_id") };
    if stage.has(Setting::Idempotent) {
        stage.write_as(7, 0);
    }
    if stage.has(Setting::Far) {
        stage.offsets.insert(0, OffsetMap::starting_at(1000));
    }
    for (number, topic) in FurtherTopic::all(&case.settings).into_iter().enumerate() {
        let id = Some(format!("00000000-0000-0000-0000-{:012}", number + 2));
        if !topic.setting.loads() {
            stage.add_neighbours(topic.setting, &TopicName { name: topic.name, id }, topic.partitions);
        }
    }
    stage
}

fn on_the_wire(protocol: &Protocol, stage: &mut Stage, named: Named, turn: Turn, body: Json) -> anyhow::Result<Json> {
    let spec = |kind| protocol.api(named.api, kind).ok_or_else(|| anyhow::anyhow!("no definition of {}", named.api));
    let layout = |kind| anyhow::Ok(protocol.layout(&spec(kind)?.name, named.version)?);
    let encode = |kind, body: &Json| {
        let layout = layout(kind)?;
        anyhow::Ok(codec::encode(&layout, &Value::from_json(&layout, body, AbsentFields::Drop)?)?)
    };
    let own = encode(MessageKind::Request, &packed(protocol, named.api, body).map_err(anyhow::Error::msg)?)?;
    let sent = stage.request(protocol, named, turn, &own).unwrap_or(own);
    if named.api == FetchRequest::API {
        // The broker opens the session, so that the next fetch is an incremental one.
        stage.response(protocol, named, &encode(MessageKind::Response, &json!({ "SessionId": 1 }))?);
    }
    let layout = layout(MessageKind::Request)?;
    let value = codec::decode(&layout, &sent)?.view().root().value().to_json();
    // Some cases send damaged batches.
    let value = records::unpacked(spec(MessageKind::Request)?, value.clone()).unwrap_or(value);
    Ok(json!([value, sent.len() / SIZE_STEP]))
}
