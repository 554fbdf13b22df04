//! The calls that the wrapper has for configs and topics.

use std::pin::pin;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use rdkafka::admin::{
    AdminClient, AdminOptions, AlterConfig, ConfigEntry, ConfigSource, NewTopic, OwnedResourceSpecifier,
    ResourceSpecifier, TopicReplication, TopicResult,
};
use rdkafka::client::DefaultClientContext;
use rdkafka::error::{KafkaError, KafkaResult};
use rdkafka::metadata::{MetadataPartition, MetadataTopic};
use rdkafka::types::RDKafkaErrorCode;
use serde_json::{Value, json};

use crate::messages;
use crate::protocol::{Api, Failure, Operation, Resource};

/// A client for these brokers. `timeout_ms` bounds each request on its socket; calls bound themselves.
pub(crate) fn connect(operation: &Operation) -> Result<AdminClient<DefaultClientContext>, Failure> {
    messages::config(operation.access.settings(operation.timeout_ms))
        .create()
        .map_err(|error| Failure::Error { text: error.to_string(), code: None })
}

/// Makes the call and waits for its future for as long as it takes.
pub(crate) fn call(client: &AdminClient<DefaultClientContext>, operation: &Operation) -> Result<Vec<Value>, Failure> {
    let options = AdminOptions::new()
        .request_timeout(Some(Duration::from_millis(operation.timeout_ms.into())))
        .validate_only(operation.validate_only);
    match operation.api {
        Api::DescribeConfigs => describe(client, operation, &options),
        Api::AlterConfigs => alter(client, operation, &options),
        Api::IncrementalAlterConfigs => Err(unsupported("the wrapper has no IncrementalAlterConfigs")),
        Api::CreateTopics => {
            let topics = operation.resources.iter().map(new_topic).collect::<Result<Vec<_>, Failure>>()?;
            Ok(wait(client.create_topics(&topics, &options))?.into_iter().map(topic).collect())
        }
        Api::DeleteTopics => {
            let names = operation.resources.iter().map(Resource::name).collect::<Result<Vec<_>, Failure>>()?;
            Ok(wait(client.delete_topics(&names, &options))?.into_iter().map(topic).collect())
        }
        Api::ListTopics => {
            let limit = Duration::from_millis(operation.timeout_ms.into());
            let metadata = client.inner().fetch_metadata(None, limit).map_err(failure)?;
            Ok(metadata.topics().iter().map(listed).collect())
        }
        Api::ListGroups => Err(unsupported("the wrapper lists groups only with their members")),
        Api::ListOffsets => Err(unsupported("the wrapper has no ListOffsets")),
    }
}

fn listed(topic: &MetadataTopic) -> Value {
    let partition = |partition: &MetadataPartition| {
        json!({
            "PartitionIndex": partition.id(), "ErrorCode": partition.error().map_or(0, |error| error as i32),
            "LeaderId": partition.leader(), "ReplicaNodes": partition.replicas(), "IsrNodes": partition.isr(),
        })
    };
    json!({
        "Name": topic.name(), "ErrorCode": topic.error().map_or(0, |error| error as i32),
        "Partitions": topic.partitions().iter().map(partition).collect::<Vec<Value>>(),
    })
}

fn new_topic(asked: &Resource) -> Result<NewTopic<'_>, Failure> {
    let replication = TopicReplication::Fixed(asked.replication_factor.into());
    let topic = NewTopic::new(asked.name()?, asked.num_partitions, replication);
    Ok(asked.configs.iter().fold(topic, |topic, config| topic.set(&config.name, config.value.as_deref().unwrap_or(""))))
}

fn topic(result: TopicResult) -> Value {
    match result {
        Ok(name) => json!({ "Name": name, "ErrorCode": 0 }),
        // The wrapper may turn an unknown code into any other, including "no error".
        Err((name, code)) if code as i32 == 0 => json!({ "Name": name, "error": "an error without a code" }),
        Err((name, code)) => json!({ "Name": name, "ErrorCode": code as i32 }),
    }
}

fn describe(
    client: &AdminClient<DefaultClientContext>,
    operation: &Operation,
    options: &AdminOptions,
) -> Result<Vec<Value>, Failure> {
    if operation.documentation || operation.synonyms {
        return Err(unsupported("the wrapper shows neither synonyms nor documentation"));
    }
    if operation.resources.iter().any(|resource| resource.configuration_keys.is_some()) {
        return Err(unsupported("the wrapper always describes all configs of a resource"));
    }
    let asked = operation.resources.iter().map(specifier).collect::<Result<Vec<_>, Failure>>()?;
    let results = wait(client.describe_configs(&asked, options))?;
    Ok(results
        .into_iter()
        .zip(&operation.resources)
        .map(|(result, asked)| match result {
            Ok(resource) => {
                let (resource_type, resource_name) = identity(&resource.specifier);
                json!({
                    "ErrorCode": 0,
                    "ResourceType": resource_type,
                    "ResourceName": resource_name,
                    "Configs": resource.entries.iter().map(config).collect::<Vec<Value>>(),
                })
            }
            // The code comes without the resource it belongs to; results are in request order.
            Err(code) => json!({
                "ErrorCode": code as i32,
                "ResourceType": asked.resource_type,
                "ResourceName": asked.resource_name,
            }),
        })
        .collect())
}

fn alter(
    client: &AdminClient<DefaultClientContext>,
    operation: &Operation,
    options: &AdminOptions,
) -> Result<Vec<Value>, Failure> {
    let asked = operation.resources.iter().map(alteration).collect::<Result<Vec<_>, Failure>>()?;
    let results = wait(client.alter_configs(&asked, options))?;
    Ok(results
        .into_iter()
        .map(|result| {
            let (specifier, code) = match result {
                Ok(specifier) => (specifier, 0),
                Err((specifier, code)) => (specifier, code as i32),
            };
            let (resource_type, resource_name) = identity(&specifier);
            json!({ "ErrorCode": code, "ResourceType": resource_type, "ResourceName": resource_name })
        })
        .collect())
}

fn specifier(asked: &Resource) -> Result<ResourceSpecifier<'_>, Failure> {
    let name = asked.resource_name.as_str();
    match asked.resource_type {
        2 => Ok(ResourceSpecifier::Topic(name)),
        // A non-canonical number, such as "01", would be sent as a different name.
        4 => match name.parse() {
            Ok(node) if i32::to_string(&node) == name => Ok(ResourceSpecifier::Broker(node)),
            _ => Err(unsupported("the wrapper takes a node id for a broker, and only an int32")),
        },
        32 => Ok(ResourceSpecifier::Group(name)),
        other => Err(Failure::Unsupported(format!("the wrapper has no resource of type {other}"))),
    }
}

fn alteration(asked: &Resource) -> Result<AlterConfig<'_>, Failure> {
    let mut alteration = AlterConfig::new(specifier(asked)?);
    for config in &asked.configs {
        let Some(value) = config.value.as_deref() else {
            return Err(unsupported("the wrapper takes no null value"));
        };
        if alteration.entries.insert(&config.name, value).is_some() {
            return Err(unsupported("the wrapper keeps configs in a map: one value per name"));
        }
    }
    Ok(alteration)
}

/// Waits for the wrapper's future without a timeout. The suite must notice if the call's own timeout does not work.
fn wait<T>(future: impl Future<Output = KafkaResult<T>>) -> Result<T, Failure> {
    let mut future = pin!(future);
    // If the wrapper refuses the call, the error is ready at the first poll, before anything is sent.
    match future.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(Err(error @ (KafkaError::AdminOpCreation(_) | KafkaError::Nul(_)))) => {
            Err(Failure::Refused(error.to_string()))
        }
        Poll::Ready(result) => result.map_err(failure),
        Poll::Pending => futures_executor::block_on(future).map_err(failure),
    }
}

/// The failure of a whole call. Local codes stay in the text: they are librdkafka's, not the broker's.
fn failure(error: KafkaError) -> Failure {
    let text = error.to_string();
    match error {
        KafkaError::AdminOp(
            RDKafkaErrorCode::UnsupportedFeature | RDKafkaErrorCode::InvalidArgument | RDKafkaErrorCode::Conflict,
        ) => Failure::Refused(text),
        KafkaError::AdminOp(code) if code as i32 >= messages::LOCAL_CODES_END => {
            Failure::Error { text, code: Some(code as i32) }
        }
        _ => Failure::Error { text, code: None },
    }
}

fn unsupported(why: &str) -> Failure {
    Failure::Unsupported(why.to_owned())
}

/// The resource type and name as on the wire.
fn identity(specifier: &OwnedResourceSpecifier) -> (i64, Value) {
    match specifier {
        OwnedResourceSpecifier::Topic(name) => (2, name.as_str().into()),
        OwnedResourceSpecifier::Broker(node) => (4, node.to_string().into()),
        OwnedResourceSpecifier::Group(name) => (32, name.as_str().into()),
    }
}

fn config(entry: &ConfigEntry) -> Value {
    let source = match entry.source {
        ConfigSource::Unknown => 0,
        ConfigSource::DynamicTopic => 1,
        ConfigSource::DynamicBroker => 2,
        ConfigSource::DynamicDefaultBroker => 3,
        ConfigSource::StaticBroker => 4,
        ConfigSource::Default => 5,
    };
    json!({
        "Name": entry.name,
        "Value": entry.value,
        "ReadOnly": entry.is_read_only,
        "IsDefault": entry.is_default,
        "ConfigSource": source,
        "IsSensitive": entry.is_sensitive,
    })
}
